#!/usr/bin/env tests/python
"""Work on a volume without attachments does not need the machine that died while it wrote there."""
import re

from testkit.clocks import CINDER, NBD, SETTINGS, User
from testkit.cloud import until, until_seen
from testkit.hosts import Report, check, enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack

DATA = b'kept' * 1024


def call(status, method, path, body=None):
    return user.api(witness, CINDER, status, method, path, body)


def settle(kind, **fields):
    """Creates one, and returns its ID once it is available."""
    return available(kind, call(202, 'POST', f'/{kind}s', {kind: fields})[kind]['id'])


def available(kind, id):
    seen = until_seen(kind, lambda: call(200, 'GET', f'/{kind}s/{id}')[kind],
                      lambda seen: not seen['status'].endswith(('ing', 'ing-up', 'ing-backup')))
    check(seen['status'] == 'available', seen)
    return id


def check_data(volume):
    with Disk(NBD, volume, witness.address) as disk:
        check(disk.read(0, len(DATA)) == DATA)


def snapshot(volume):
    check_data(settle('volume', snapshot_id=settle('snapshot', volume_id=volume)))


def clone(volume):
    check_data(settle('volume', source_volid=volume))


def extension(volume):
    call(202, 'POST', f'/volumes/{volume}/action', {'os-extend': {'new_size': 2}})
    check(call(200, 'GET', '/volumes/' + available('volume', volume))['volume']['size'] == 2)
    check_data(volume)


def backup(volume):
    made = settle('backup', volume_id=volume)
    restore = call(202, 'POST', f'/backups/{made}/restore', {'restore': {}})['restore']
    check_data(available('volume', restore['volume_id']))


def deletion(volume):
    call(202, 'DELETE', '/volumes/' + volume)
    until('it is gone', lambda: volume not in [v['id'] for v in call(200, 'GET', '/volumes')['volumes']])


def reclaimed():
    return {name for machine in rack.others(victim) for name in re.findall(r'disk.reclaimed disk=(\w+)', machine.log())}


enclose()
report = Report()
with Rack(policies='replicated-3', logs='dead_writer', settings=SETTINGS) as rack:
    victim, witness, _ = rack.machines
    user = User(witness)
    volumes = {case: settle('volume', size=1) for case in (snapshot, clone, extension, backup, deletion)}
    attached = settle('volume', size=1)
    call(202, 'POST', f'/volumes/{attached}/action', {'os-attach': {'host_name': 'outside', 'mountpoint': '/dev/vdb'}})
    disks = [Disk(NBD, volume, victim.address) for volume in (*volumes.values(), attached)]
    for each in disks:
        each.write(0, DATA)
    victim.kill()
    held = call(202, 'POST', '/snapshots', {'snapshot': {'volume_id': attached, 'force': True}})['snapshot']['id']
    for case, volume in volumes.items():
        with report.test(case.__name__):
            case(volume)
    with report.test('an attached volume keeps its writer, which may only be cut off'):
        check(reclaimed() >= {volume.replace('-', '') for volume in volumes.values()}, reclaimed())
        check(attached.replace('-', '') not in reclaimed())
        check(call(200, 'GET', '/snapshots/' + held)['snapshot']['status'] != 'available')
report.exit()
