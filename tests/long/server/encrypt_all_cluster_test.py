#!/usr/bin/env tests/python
"""The setting that encrypts all new data, on three machines. The drives and the images' bytes are the judge."""
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from testkit import guest_vm, images
from testkit.cases import require
from testkit.cinder_lab import allocated
from testkit.cloud import PROGRAM, Client, Report, check, md5, payload, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.full_hosts import enclose, form, settle
from testkit.keystone import request
from testkit.network_lab import BASE, Switch
from testkit.recovery import answer, command
from testkit.server_lab import ServerLab, missing
from testkit.server_shell import Shell
from testkit.targets import add_target

MIB = 1 << 20
SECRET = b'K3' * 200
# A guest that fills its second sector with K3 and the time, at its first boot only.
WRITER = bytes.fromhex('31c0 8ec0 8ed8 b80102 bb007e b90200 ba8000 cd13'   # int 13h: read it to 0:7e00
                       '803e007e00 7520'                                   # not empty: skip two lines
                       'fc bf007e b84b33 b90001 f3ab 0f31 66a3fc7f'        # rep stosw; rdtsc
                       'b80103 bb007e b90200 ba8000 cd13'                  # int 13h: write it
                       'baf803 b040 ee f4 ebfd')                           # '@' to the serial port; hlt
report = Report()


def run(host, *args):
    return subprocess.check_output([*host.inside, PROGRAM, *args, '--data', host.data], text=True, timeout=120)


def findings_of(host):
    return json.loads(run(host, 'exposure', '--json'))['findings']


def on_drives(needle):
    return any(needle in data for pattern in ('drive*/**/*', 'data*/**/*') for path in Path(site.dir).glob(pattern)
               if path.is_file() for data in allocated(path))


def put(path, data=b''):
    headers = {'X-Auth-Token': lab.api.token}
    check(Client(BASE).raw('PUT', f'/v1/AUTH_{lab.api.project}/{path}', data, headers)[0] < 300)


def root_bytes(server):
    body = {'createImage': {'name': 'look'}}
    image = lab.api.ok(202, 'POST', f'/servers/{server}/action', body, '2.60')['image_id']
    lab.reach(server, 'ACTIVE', 'SHUTOFF')
    with request(f'http://127.0.0.1:{BASE + 2}/v2/images/{image}/file', token=lab.api.token) as download:
        return download.read()


def copying_server():
    """Returns once the copy of its root disk has begun, and before it ends."""
    def written():
        return sum(path.stat().st_blocks * 512 for path in Path(site.dir).glob('drive*/**/*') if path.is_file())
    before, server = written(), lab.create(imageRef=large, networks='none')
    until('no copy begins', lambda: written() > before + 24 * MIB, pause=0.02)
    shown = lab.show(server)
    check(shown['status'] == 'BUILD', 'the copy was too quick')
    return server, next(host for host in hosts if host.name == shown['OS-EXT-SRV-ATTR:host'])


require(report, 'encrypt_all_cluster', missing())
enclose()
with Switch() as site:
    hosts = form(site)
    lab, far = ServerLab(hosts[0], None), FakeS3(host=hosts[0].ip)
    far.make('vault')
    add_target(hosts[0].data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
    lab.new_flavor('s', disk=0)
    lab.new_flavor('more', disk=0, ram=160)
    contents = guest_vm.small_image() + b'plain-in-the-image'.ljust(MIB) + payload(1, 96 * MIB)
    Path(site.dir, 'large').write_bytes(contents)
    large = lab.new_image('large', site.dir + '/large', os_shutdown_timeout='0')
    linux_image = lab.new_image('linux', images.path('guest.qcow2'), disk_format='qcow2')
    Path(site.dir, 'writer').write_bytes((WRITER.ljust(510, b'\0') + b'\x55\xaa').ljust(MIB, b'\0'))
    lab.image, lab.network = lab.new_image('writer', site.dir + '/writer', os_shutdown_timeout='0'), None
    with report.test('another proxy obeys the setting at once'):
        put('files')
        for turn in range(5):
            for word in 'off', 'on':
                run(hosts[1 + turn % 2], 'encryption', word, '--project', 'admin')
                put(f'files/{word}{turn}', SECRET if word == 'on' else b'plain-object')
                made = lab.api.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 1}}, service='volume')['volume']
                check(made['encrypted'] == (word == 'on'), (turn, word))
    writer = lab.create(networks='none')
    lab.reach(writer, 'ACTIVE')
    with report.test('a server is deleted while its disk is half copied'):
        lab.delete(copying_server()[0])
    with report.test('what a guest writes survives resize, rescue, shelving, and a restore after a rebuild'):
        lab.says(writer, '@', 60)
        lab.act(writer, 'os-stop', 'SHUTOFF')
        written = root_bytes(writer)
        check(SECRET in written)
        point = answer(lab.api, 'backup', 'create', '--server', writer, '--target', 'far')
        lab.act(writer, 'resize', 'VERIFY_RESIZE', {'flavorRef': 'more'})
        lab.act(writer, 'confirmResize', 'SHUTOFF', status=204)
        lab.act(writer, 'rescue', 'RESCUE', {}, 200)
        lab.act(writer, 'unrescue', 'ACTIVE')
        lab.act(writer, 'shelve', 'SHELVED_OFFLOADED')
        lab.act(writer, 'unshelve', 'ACTIVE')
        lab.act(writer, 'os-stop', 'SHUTOFF')
        check(root_bytes(writer) == written)
        lab.act(writer, 'rebuild', 'SHUTOFF', {'imageRef': lab.image})
        check(SECRET not in root_bytes(writer))
        command(lab.api, 'backup', 'restore', point['id'], '--in-place')
        check(root_bytes(writer) == written)
    with report.test('Linux boots from its encrypted disk, and reads after a power cut what it wrote'):
        lab.new_flavor('linux')
        linux = lab.create(imageRef=linux_image, flavorRef='linux', networks='none')
        lab.reach(linux, 'ACTIVE')
        lab.says(linux, 'login:')
        with Shell(lab, linux) as shell:
            shell('yes K3 | tr -d "\\n" | head -c 2097152 >/secret')
            first_boot = shell.boot_id()
        lab.act(linux, 'reboot', 'ACTIVE', {'type': 'HARD'})
        lab.says(linux, 'login:')
        with Shell(lab, linux) as shell:
            check(shell.boot_id() != first_boot and md5(b'K3' * MIB) in shell('md5sum /secret'))
    with report.test('a node is killed while a disk is half copied'):
        server, victim = copying_server()
        victim.process.kill()
        victim.process.start()
        settle(hosts)
        lab.reach(server, 'ACTIVE')
        check(root_bytes(server) == contents)
    with report.test('the drives have nothing of the guest in the clear, and the report lists no server'):
        check(on_drives(b'plain-in-the-image') and on_drives(b'plain-object') and not on_drives(SECRET))
        kinds = [f['kind'] for f in findings_of(hosts[2])]
        check('plain_server' not in kinds and kinds.count('plain_volume') == 5, kinds)
    with report.test('a report of several pages lists each bucket once'):
        run(hosts[0], 'encryption', 'off', '--project', 'admin')
        names = [f'b{i}' for i in range(510)]
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(put, names))
        listed = [f['name'] for f in findings_of(hosts[2]) if f['kind'] == 'plain_bucket']
        check(sorted(listed) == sorted([*names, 'files', 'volumebackups']))
report.exit()
