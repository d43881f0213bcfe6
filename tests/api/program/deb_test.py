#!/usr/bin/env tests/python
"""Goal: what `make deb` makes installs a program that runs, and units that systemd takes.
Method: the package's files in a root of their own; the program from there forms a cluster of one machine."""
import json
import os
import re
import shutil
import subprocess
import tempfile

from testkit import pages
from testkit.cloud import TOP, Report, check, free_base


def run(*args):
    return subprocess.run(args, check=True, capture_output=True, text=True, cwd=TOP).stdout.strip()


def main():
    report = Report()
    missing = [t for t in ('dpkg-deb', 'dpkg-shlibdeps', 'strip') if not shutil.which(t)]
    if missing:
        report.skip('deb', missing[0] + ' is not installed (packages dpkg-dev, binutils)')
        report.exit()
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
        root = top + '/root'
        with report.test('deb__has_what_it_needs'):
            package = run('tools/deb/build', top)
            run('dpkg-deb', '--extract', package, root)
            run('dpkg-deb', '--control', package, top + '/control')
            depends = run('dpkg-deb', '--field', package, 'Depends')
            check(re.search(r'\blibuv1 ', depends) and re.search(r'\blibc6 ', depends), depends)
            check(run('dpkg-deb', '--field', package, 'Recommends').startswith('ca-certificates, '), 'what hosts of servers need')
            for name in ('preinst', 'postinst', 'prerm', 'postrm'):
                run('sh', '-n', top + '/control/' + name)
        with report.test('deb__builds_on_debian_13_and_recommends_its_firmware_tool'):
            with open(top + '/os-release', 'w') as f:
                f.write('VERSION_CODENAME=trixie\n')
            newer = run('unshare', '--mount', 'sh', '-ec',
                        'mount --bind "$0/os-release" /etc/os-release; exec tools/deb/build "$0/trixie"', top)
            check('python3-virt-firmware' in run('dpkg-deb', '--field', newer, 'Recommends').split(', '))
        with report.test('deb__program_is_hardened'):
            elf = run('readelf', '--wide', '--dynamic', '--program-headers', '--dyn-syms', root + '/usr/bin/ringstack')
            for mark in ('BIND_NOW', r'Flags:.* PIE', 'GNU_RELRO', r'GNU_STACK.* RW ', '__stack_chk_fail', '__snprintf_chk'):
                check(re.search(mark, elf), mark)
        with report.test('deb__has_every_page_that_its_docs_link_to'):
            broken = pages.broken_links(pages.below(root + '/usr/share/doc/ringstack'))
            check(not broken, broken)
        with report.test('deb__has_man_pages'):
            for command in re.findall(r'^  ([a-z]+) ', run(root + '/usr/bin/ringstack', '--help'), re.M):
                shown = subprocess.run(['man', '--warnings', '-l', '%s/usr/share/man/man1/ringstack-%s.1.gz' % (root, command)], capture_output=True, text=True)
                check(shown.returncode == 0 and not shown.stderr and 'ringstack ' + command in shown.stdout, shown)
                check(command != 'cluster' or '--etcd-cert FILE' in shown.stdout, shown.stdout)
        with report.test('deb__has_bash_completion'):
            script = '. "$0"; COMP_WORDS=(ringstack "$@"); COMP_CWORD=$#; _ringstack; echo "${COMPREPLY[@]}"'
            for typed, offered in (('clu', 'cluster'), ('cluster j', 'join'), ('cluster init --json --etcd-c', '--etcd-ca --etcd-cert'),
                                   ('repair pa', 'pause'), ('dev --no-com', '--no-compute'), ('dev --data ', '')):
                got = run('bash', '-c', script, root + '/usr/share/bash-completion/completions/ringstack', *typed.split(' '))
                check(got == offered, (typed, got))
        with report.test('deb__its_program_forms_a_cluster'):
            check(os.stat(root + '/var/lib/ringstack').st_mode & 0o777 == 0o700, 'data is private')
            config = root + '/etc/ringstack/node.conf'
            out = run(root + '/usr/bin/ringstack', 'cluster', 'init', '--json', '--etcd', 'none', '--data', root + '/var/lib/ringstack', '--config', config,
                      '--address', '127.0.0.1:%d' % free_base())
            check(json.loads(out)['config'] == config, out)
        if not shutil.which('systemd-analyze'):
            report.skip('deb__unit', 'systemd-analyze is not installed (package systemd)')
            report.exit()
        with report.test('deb__unit'):
            with open(root + '/lib/systemd/system/ringstack.service') as f:
                unit = f.read()
            check('--config /etc/ringstack/node.conf' in unit, unit)
            with open(top + '/ringstack.service', 'w') as f:   # It looks for the program where the unit says.
                f.write(unit.replace('/usr/bin/ringstack', root + '/usr/bin/ringstack').replace('/usr/lib/ringstack', root + '/usr/lib/ringstack'))
            done = subprocess.run(['systemd-analyze', 'verify', top + '/ringstack.service'], capture_output=True, text=True)
            complaints = [line for line in (done.stdout + done.stderr).splitlines() if 'ringstack' in line]
            check(done.returncode == 0 and not complaints, complaints or done.stderr)
        with report.test('deb__unit_follows_local_mounts_with_nofail'):
            with open(top + '/fstab', 'w') as f:
                f.write('LABEL=root / ext4 defaults 0 1\nLABEL=a /srv/drive0 xfs noatime,nofail 0 2\n'
                        '/dev/sdc /srv/my\\040drive-1/ ext4 nofail 0 2\n/dev/sdd none swap nofail\n'
                        'bucket /mnt/s3 fuse.s3fs nofail\n/dev/nbd0 /mnt/volume ext4 nofail\nb:/x /mnt/x nfs nofail\n')
            subprocess.run([root + '/lib/systemd/system-generators/ringstack-mounts', top], check=True,
                           env=dict(os.environ, SYSTEMD_FSTAB=top + '/fstab'))
            with open(top + '/ringstack.service.d/mounts.conf') as f:
                made = f.read()
            check(made == '[Unit]\nAfter=srv-drive0.mount\nAfter=srv-my\\x20drive\\x2d1.mount\n', made)
            check(os.listdir(top + '/dev-disk-by\\x2dlabel-a.device.wants') == ['srv-drive0.mount'], os.listdir(top))
            done = subprocess.run(['systemd-analyze', 'verify', top + '/ringstack.service'], capture_output=True, text=True)
            check(done.returncode == 0 and 'ringstack' not in done.stdout + done.stderr, done)
    report.exit()


main()
