#!/usr/bin/env tests/python
"""A multi-attach volume is one disk through all proxies, whatever happens to its writer."""
import errno
import os
import signal
import subprocess

from testkit.cinder import Api
from testkit.cinder_lab import LUKS, MIB
from testkit.cloud import Report, check
from testkit.full_hosts import FullHost, enclose, export_name, form, settle
from testkit.nbd_client import Disk
from testkit.network_lab import BASE, Switch, sh

report = Report()


def attach(host: FullHost) -> Disk:
    """The last to attach for writing is the writer."""
    return Disk(BASE + 9, name, host.ip)


def agree(*disks: Disk, size: int = 4096, offset: int = 512) -> bytes:
    for writer in disks:
        data = os.urandom(size)
        writer.write(offset, data)
        check(all(disk.read(offset, size) == data for disk in disks), 'an attachment reads old data')
    return data


enclose()
with Switch() as site:
    one, two, three = hosts = form(site)
    api = Api(one)
    kind = api.ok(200, 'POST', '/types', {'volume_type': {'name': 's', 'extra_specs': {'multiattach': '<is> True'}}})
    api.ok(200, 'POST', f'/types/{kind["volume_type"]["id"]}/encryption', {'encryption': LUKS})
    volume = api.volume(volume_type='s')['id']
    name, path = export_name(api, volume), '/volumes/' + volume

    a, b = attach(one), attach(two)
    with report.test('all see writes and trims, and the writer stays', essential=True):
        opens = [host.logged('event=disk.open') for host in hosts]
        agree(a, b, size=3 * MIB + 512)
        a.trim(0, MIB)
        check(b.read(0, MIB) == bytes(MIB))
        check([host.logged('event=disk.open') for host in hosts] == opens)
    with report.test('the writer detaches'):
        with attach(three) as c:
            agree(a, b, c)
        agree(a, b)
    with report.test('the writer freezes'):
        c = attach(three)
        agree(a, b, c)
        three.process.process.send_signal(signal.SIGSTOP)
        last = agree(a, b)
        three.process.process.send_signal(signal.SIGCONT)
        check(c.read(512, 4096) == last == a.read(512, 4096))
        settle(hosts)
    with report.test('the writer is cut off'):
        c = attach(three)
        agree(a, b, c)
        sh(site.switch, 'ip link set i3 nomaster')
        last = agree(a, b)
        sh(site.switch, 'ip link set i3 master inner')
        check(c.read(512, 4096) == last == a.read(512, 4096))
        settle(hosts)
    with report.test('the writer dies'):
        c = attach(three)
        last = agree(a, b, c)
        three.process.kill()
        check(a.read(512, 4096) == last)
        agree(a, b)
        three.process.start()
        settle(hosts)
    with report.test('it grows through a proxy whose writer was deposed'):
        a, b = attach(one), attach(two)
        api.action(path, 'os-extend', {'new_size': 2})
        api.until(path, 'available')
        agree(attach(one), attach(two), offset=1500 * MIB)
    with report.test('a read-only attachment sees later writes'):
        api.action(path, 'os-update_readonly_flag', {'readonly': True})
        reader = attach(one)
        api.action(path, 'os-update_readonly_flag', {'readonly': False})
        check(agree(b) == reader.read(512, 4096))
        extents = subprocess.check_output(['nbdinfo', '--map', f'nbd://{one.ip}:{BASE + 9}/{name}'], text=True)
        check(extents.split()[:4] == ['0', '8192', '0', 'data'] and 'hole' in extents, extents)
        try:
            reader.write(0, bytes(512))
            check(False, 'it wrote')
        except OSError as error:
            check(error.errno == errno.EPERM, error)
report.exit()
