#!/usr/bin/python3
"""The order of the source folders: code may include or call only its own folder and those listed before it.

  tools/layers.py BUILD     checks the symbols of the object files in BUILD/obj; exit 1 on a finding

tools/tidy checks the includes. Symbols are checked too, because a low header can declare a higher folder's function.
In cluster/ and admin/, no variable but a counter may be static, because the simulator runs
several nodes in one process."""
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator

ORDER = '''
    proto base base/http ring
    storage/device storage/row storage/blob storage/disk_log storage/node storage/gc storage/repair
    control cluster cluster/members cluster/drives
    identity identity/api
    proxy/rest proxy/web proxy/object proxy/aws proxy/backup/target proxy/iam proxy/kms proxy/secret
    proxy/replication proxy/s3 proxy/swift proxy/object_job
    proxy/block/disk proxy/block/nbd proxy/backup/volume proxy/block/api proxy/backup/bucket
    compute/image compute/network compute/network/balancer compute/network/agent compute/placement
    compute/server/hypervisor compute/server compute/server/guest_data compute/server/console compute/server/life
    compute/server/api compute/share/host compute/share compute/backup compute/recycle compute/import
    admin admin/acme
    admin/backup/control admin/backup/protect admin/backup/recover
    admin/policies admin/projects admin/health admin/alerts
    admin/activity admin/history admin/top admin/usage admin/api admin/node
    tools/sim cmd/node cmd
'''.split()
STATELESS = ('cluster/', 'admin/')
WRITABLE = re.compile(r'\.t?(data|bss)(?!\.rel\.ro)')
RANK = {folder: rank for rank, folder in enumerate(ORDER)}
# These subfolders group files of their parents. Each and its parent may use one another.
PARTS = '''
    base/schedule
    proxy/block/disk/bundle proxy/block/disk/lazy proxy/block/disk/scan proxy/block/disk/shared
    compute/network/firewall compute/network/gbp compute/network/saved compute/network/trace compute/network/vpn
    compute/backup/files
    cmd/backup cmd/cluster cmd/doctor
'''.split()
RANK |= {folder: RANK[os.path.dirname(folder)] for folder in PARTS}
ROOTS = list(dict.fromkeys(folder if folder.startswith('tools/') else folder.split('/')[0] for folder in ORDER))


def may_use(user: str, used: str) -> bool:
    """Takes the paths of two source files. A file in a folder without a rank may not be used."""
    return RANK.get(os.path.dirname(used), len(ORDER)) <= RANK.get(os.path.dirname(user), -1)


def sources() -> list[str]:
    return sorted(os.path.join(folder, name) for root in ROOTS for folder, _, names in os.walk(root) for name in names
                  if name.endswith('.c'))


def symbols(build: str, files: Iterable[str]) -> Iterator[tuple[str, str, bool]]:
    """Yields (source file, global symbol, whether that file defines it)."""
    source_of = {f'{build}/obj/{file[:-2]}.o': file for file in files}
    listing = subprocess.run(['nm', '--portability', '--print-file-name', '--extern-only', *source_of], check=True,
                             stdout=subprocess.PIPE, text=True).stdout
    for line in listing.splitlines():
        path, name, kind = line.split()[:3]
        yield source_of[path.rstrip(':')], name, kind != 'U'


def static_state(build: str, files: Iterable[str]) -> Iterator[str]:
    """Yields a finding for each writable variable outside of functions' frames."""
    source_of = {f'{build}/obj/{file[:-2]}.o': file for file in files}
    if not source_of:
        return
    listing = subprocess.run(['nm', '--format=sysv', '--print-file-name', '--defined-only', *source_of], check=True,
                             stdout=subprocess.PIPE, text=True).stdout
    for line in listing.splitlines():
        fields = [field.strip() for field in line.split('|')]
        path, _, name = fields[0].partition(':')
        if path in source_of and WRITABLE.match(fields[-1]) and not name.startswith('counter_'):
            yield f'{source_of[path]}: state: {name} is static; keep it in a part of struct cloud'


def main() -> int:
    if len(sys.argv) != 2 or sys.argv[1].startswith('-'):
        print(__doc__)
        return 2
    found = list(symbols(sys.argv[1], sources()))
    home = {name: file for file, name, defined in found if defined}
    findings = [f'{file}: layer: {name} is in {home[name]}, a higher folder' for file, name, defined in found
                if not defined and name in home and not may_use(file, home[name])]
    findings += static_state(sys.argv[1], [file for file in sources() if file.startswith(STATELESS)])
    print(*findings, f'layers: {len(home)} symbols, {len(findings)} findings', sep='\n')
    return 1 if findings else 0


if __name__ == '__main__':
    sys.exit(main())
