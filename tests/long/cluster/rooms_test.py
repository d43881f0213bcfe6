#!/usr/bin/env tests/python
"""Goal: a running cloud becomes one of two rooms, health tells the truth about them, and either room can go on.
Method: one machine is each room, and the second has small drives. two_rooms_test.py has guests."""
import json
import os

from testkit.advice import findings, following, names
from testkit.cloud import until
from testkit.hosts import Report, check, enclose, missing
from testkit.rack import Rack, mount_drive
from testkit.rooms import MIB, add_witness, await_tolerance, check_stored, commands_of, join, new_machine, store

SMALL_DRIVE_MIB = 160


def test_needs(rack):
    a, _ = rack.machines
    check(a.client().call('PUT', '/c')[0] == 201)
    store(a, 'row', 100)
    store(a, 'blob', 3 * MIB)
    check('zone_needed' not in names(commands_of(a)))
    needs = a.command('cluster', 'two-rooms', '--yes', status=1).stdout
    check('two zones' in needs and 'a witness must join' in needs, needs)
    check('no policy' in a.command('cluster', 'two-rooms', '--keep', 'ec-9-9', status=1).stderr)
    check([policy['name'] for policy in a.status()['policies']] == ['replicated-3'])


def test_conversion(rack):
    a, b = rack.machines
    a.command('cluster', 'set-zone', 2, b.node)
    with following(commands_of(a), zone_needed='ringstack cluster two-rooms') as advice:
        check(
            {f['subject'] for f in findings(commands_of(a)) if f['name'] == 'zone_needed'} == {'zone 1/1', 'zone 1/2'}
        )
        add_witness(rack, 3)
        check('all data of policy replicated-3 moves to replicated-4' in advice.run())
        a.command('cluster', 'two-rooms', '--yes')
        await_tolerance(a)
    check([policy['name'] for policy in a.status()['policies']] == ['replicated-4'])
    check('Nothing is left' in b.command('cluster', 'two-rooms', '--yes').stdout)
    check_stored(b)


def test_witness(rack):
    a, _, witness = rack.machines
    check(a.status()['devices'][-1]['blob_bytes'] == 0)
    check(os.path.exists(a.data + '/tls/ca-key.pem') and not os.path.exists(witness.data + '/tls/ca-key.pem'))
    check(
        'witness'
        in witness.command(
            'cluster', 'set-roles', 'storage', 'proxy', '--config', witness.dir + '/conf', status=1
        ).stderr
    )
    other = new_machine(4)
    check('node 3 is the witness' in join(rack, other, '--witness', status=1).stderr)
    check('give --zone 1 or --zone 2' in join(rack, other, '--drive', other.drives[0], status=1).stderr)


def test_loss(left, lost):
    lost.kill()
    with following(commands_of(left), room_out='bring that room or its link back'):
        store(left, f'without-{lost.node}', 3 * MIB)
        check_stored(left)
        check('room_loss' not in left.health())
        lost.start()
    await_tolerance(left)


def test_space(a, b):
    b.kill()
    client, filler = a.client(), bytes(SMALL_DRIVE_MIB * MIB)
    store(a, 'first', MIB)
    check(client.call('PUT', '/c/filler', filler)[0] == 201)
    with following(commands_of(a), zone_capacity='add drives to that room') as advice:
        check(advice.found['zone_capacity']['subject'] == 'zone 1/2', advice.found)
        check(client.call('DELETE', '/c/filler')[0] == 204)
        b.start()
        until(
            'the room is not back',
            lambda: {'room_out', 'control_store_down', 'starting'}.isdisjoint(names(commands_of(b))),
        )
        b.drives.append(b.drive(len(b.drives)))
        mount_drive(b.drives[-1], 400, False)
        added = json.loads(b.command('cluster', 'add-drive', b.drives[-1], '--json').stdout)['drives'][0]['id']
        until(
            'the drive does not join the rings',
            lambda: a.command('ring', 'add', added, status=None).returncode == 0,
            60,
        )
        a.command('ring', 'apply')


def main():
    report = Report()
    if missing():
        report.skip('two rooms', 'needs ' + missing())
        report.exit()
    enclose()
    with Rack(
        machines=2, policies='replicated-3', drive_mib=[400, SMALL_DRIVE_MIB], logs='rooms', report=report
    ) as rack:
        a, b = rack.machines
        until('the version is stored', lambda: all(m.status()['version'] == '0.6' for m in rack.machines))
        with report.test('the conversion says what it needs, and changes nothing without it'):
            test_needs(rack)
        with report.test('health names both zones until the cloud is converted', essential=True):
            test_conversion(rack)
        with report.test('the witness holds no blob and no CA key, and other machines must name their room'):
            test_witness(rack)
        with report.test('each room goes on without the other, and has what was written while it was out'):
            test_loss(a, b)
            test_loss(b, a)
        with report.test('health names a room that lacks the space for what the other holds'):
            test_space(a, b)
    report.exit()


if __name__ == '__main__':
    main()
