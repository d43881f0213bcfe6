#!/usr/bin/env tests/python
"""A node starts before its drives are mounted: they return by themselves, and their mount points stay empty."""
import json
import os
import subprocess
import tempfile
from pathlib import Path

from testkit import private_mounts
from testkit.cloud import PROGRAM, Client, Report, check, payload, until
from testkit.members import Machine, run
from testkit.private_mounts import bind, unmount

report = Report()
DATA = payload(1, 100000)


def ringstack(machine, *args):
    return subprocess.run([PROGRAM, *args, '--data', machine.data], capture_output=True, text=True, timeout=120)


def down(machine):
    """What health says of drives."""
    return [c for c in json.loads(ringstack(machine, 'health', '--json').stdout)['checks'] if c['name'] == 'drive_down']


def await_opened(machine, count):
    until('the drives return', lambda: machine.log().count('event=device.opened') == count and not down(machine), 60)


def everything(top, machine):
    points = machine.drives = [f'{top}/mnt {i}' for i in range(3)]
    disks = [f'{top}/disk{i}' for i in range(3)]
    for directory in points + disks:
        os.mkdir(directory)
    fstab = Path(top, 'fstab')
    fstab.write_text(''.join('LABEL=x %s/ xfs nofail 0 2\n' % p.replace(' ', r'\040') for p in points))
    bind(fstab, '/etc/fstab')

    with report.test('init refuses a mount point that fstab lists, and a directory below it', essential=True):
        for path in points[0], points[0] + '/below':
            refusal = run('init', '--etcd', 'none', '--data', top + '/other', '--config', top + '/other.conf',
                          '--address', '127.0.0.1:6200', '--drive', path, status=1)
            check('is not mounted' in refusal, refusal)
        check(not os.listdir(points[0]))
        for disk, point in zip(disks, points):
            bind(disk, point)
        machine.init('--etcd', 'none')

    with report.test('a new drive is not made in its mount point', essential=True):
        unmount(points[2])
        machine.process.start()
        [finding] = down(machine)
        check('not mounted' in finding['cause'] and finding['fix'].startswith('mount it,'), finding)
        refusal = ringstack(machine, 'repair', 'replace', '2')
        check(refusal.returncode == 1 and 'is not mounted' in refusal.stderr, refusal)
        check(not os.listdir(points[2]))
        bind(disks[2], points[2])
        await_opened(machine, 1)
        client = Client(machine.base).login(password=machine.password())
        check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', DATA)[0] == 201)

    with report.test('without fstab, health still advises mounting; not so for an empty file system', essential=True):
        check(machine.process.stop() == 0)
        fstab.write_text('')
        unmount(points[1])
        unmount(points[2])
        machine.process.start()
        check([f['fix'].startswith('mount it,') for f in down(machine)] == [True, True], down(machine))
        os.mkdir(top + '/blank')
        bind(top + '/blank', points[1])
        until('it is noticed', lambda: down(machine)[0]['fix'].startswith('mount an empty drive'), 60)
        until('it can be unmounted', lambda: subprocess.run(['umount', '-n', points[1]]).returncode == 0, 60)
        check(not os.listdir(top + '/blank') and not os.listdir(points[1]) and not os.listdir(points[2]))

    with report.test('drives that are mounted late return, also in swapped places'):
        bind(disks[1], points[2])
        bind(disks[2], points[1])
        await_opened(machine, 3)
        client = Client(machine.base).login(password=machine.password())
        check(client.call('GET', '/c/o')[2] == DATA)
        check(machine.process.stop() == 0)


def main():
    private_mounts.enter(report, 'late drives')
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
        machine = Machine(top, 'a')
        try:
            everything(top, machine)
        finally:
            machine.process.stop()
            for point in filter(os.path.exists, machine.drives):
                subprocess.run(['umount', '-nq', point])
    report.exit()


main()
