#!/usr/bin/env tests/python
"""Two rooms meet drive classes, a kept policy, a cut link, a silent member of etcd, and the loss of a room for good.
Four machines have an SSD and a hard disk each."""
import json
import os
import signal
from pathlib import Path

from testkit.advice import findings
from testkit.cloud import until, until_seen
from testkit.hosts import ROOM, Report, check, enclose
from testkit.rack import Rack
from testkit.rooms import MIB, add_witness, await_tolerance, check_stored, commands_of, join, new_machine, store

IN_PART = 'tolerated in part'


def class_of(machine, ring):
    return next(r['class'] for r in machine.status()['drive_classes']['rings'] if r['name'].endswith(ring))


def test_classes(rack):
    a = rack.machines[0]
    check(a.client().call('PUT', '/c')[0] == 201)
    store(a, 'blob', 3 * MIB)
    a.command('cluster', 'bind', 'replicated-3', 'hdd')
    a.command('cluster', 'bind', 'ec-2-1', 'ssd')
    a.command('cluster', 'set-zone', 2, 3, 4)
    add_witness(rack, 5)
    check('ec-2-1 would leave its drive class ssd' in a.command('cluster', 'two-rooms', status=1).stdout)
    said = a.command('cluster', 'two-rooms', '--keep', 'ec-2-1', '--yes', timeout=300).stdout
    check('replicated-4 uses the drive class hdd' in said, said)
    await_tolerance(a, IN_PART)
    check(class_of(a, 'replicated-4') == 'hdd')
    check([f['subject'] for f in findings(commands_of(a)) if f['name'] == 'zone_needed'] == ['policy ec-2-1'])
    a.command('cluster', 'bind', 'ec-2-1', 'any')
    a.command('cluster', 'two-rooms', '--yes', timeout=300)
    await_tolerance(a)
    check_stored(a)


def test_silent_member(rack):
    a, witness = rack.machines[0], rack.machines[4]
    (member,) = (pid for pid in witness.pids() if Path(f'/proc/{pid}/comm').read_text() == 'etcd\n')
    os.kill(member, signal.SIGSTOP)
    until_seen('health tolerates the loss of a room', a.health, lambda report: 'room_loss' not in report, 30)
    os.kill(member, signal.SIGCONT)
    await_tolerance(a)


def test_cut(rack):
    first, second = rack.machines[:2], rack.machines[2:4]
    behind = second[0].client()
    rack.cut(first, second)
    rack.cut(second, first)
    store(first[0], 'behind-the-cut', 3 * MIB)
    until('the second room refuses clients', lambda: behind.call('PUT', '/c/small', b'x')[0] == 503, 10)
    check(behind.call('HEAD', '/c/blob')[0] == 503)
    rack.heal()
    await_tolerance(first[0])


def replace(rack, dead, node, *options, status=0):
    machine = new_machine(node, 2)
    drives = [
        word
        for path, kind in zip(machine.drives, rack.classes)
        for word in ('--drive', path, f'--drive-class={path}={kind}')
    ]
    done = join(rack, machine, '--replace', dead.node, *drives, *options, status=status)
    if status:
        return done.stderr
    machine.configure({'admin-password-file': ROOM + '/password'})
    rack.machines.append(machine)
    machine.start()
    return machine


def test_replacement(rack):
    a, b, c, d = rack.machines[:4]
    c.kill()
    d.kill()
    store(a, 'without-the-room', 3 * MIB)
    check('control node 4 is down too' in replace(rack, c, 6, status=1))
    first = replace(rack, c, 7, '--roles', 'storage proxy')
    replace(rack, d, 8)
    token = json.loads(a.command('cluster', 'token', '--json').stdout)['token']
    until(
        'the first replacement is a control node',
        lambda: first.command(
            'cluster',
            'set-roles',
            'control',
            'storage',
            'proxy',
            '--token',
            token,
            '--config',
            first.dir + '/conf',
            status=None,
        ).returncode
        == 0,
        pause=2,
    )
    first.process.stop()
    first.start()
    await_tolerance(a)
    a.kill()
    b.kill()
    store(first, 'in-the-new-room', 3 * MIB)
    check_stored(first)


def main():
    report = Report()
    enclose()
    with Rack(
        machines=4, policies='replicated-3 ec-2-1', classes=('ssd', 'hdd'), logs='room-care', report=report
    ) as rack:
        until('the version is stored', lambda: all(m.status()['version'] == '0.6' for m in rack.machines))
        with report.test('the conversion keeps drive classes, and health names a policy that was kept', essential=True):
            test_classes(rack)
        with report.test('no loss of a room is tolerated while a member of etcd is silent'):
            test_silent_member(rack)
        with report.test('behind a cut, the room that is out refuses its clients'):
            test_cut(rack)
        with report.test('a room with two control nodes is replaced as the manual says, and can then go on alone'):
            test_replacement(rack)
    report.exit()


if __name__ == '__main__':
    main()
