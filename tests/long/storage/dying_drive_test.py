#!/usr/bin/env tests/python
"""Goal: health warns of a dying drive, and names its machine, device, model and serial number whatever has happened.
Method: three machines with all roles. The test has a sysfs of its own with invented disks, and a mock smartctl."""
import json
import os
import shutil
import stat
import urllib.request
from pathlib import Path

from testkit.advice import following
from testkit.cloud import TOP, payload, until, until_seen
from testkit.hosts import BASE, ROOM, Report, check, enclose, run
from testkit.rack import Rack

SAMPLES, MOCK = Path(TOP, 'tests/fuzz/corpus/smart'), Path(ROOM, 'mock')
MAJOR = 240   # For local use. No device of this number is ever opened.
SMARTCTL = f'''#!/bin/sh
echo "$@" >>{MOCK}/calls
for word; do type=$device; device=$word; done
answer={MOCK}/$(basename -- "$device")
case $type in *,*) answer=$answer.$type;; esac
[ -e "$answer.hangs" ] && exec sleep 1000
cat "$answer"
'''
report = Report()


class Disk:
    """A SATA disk with one partition. The drive is a tmpfs that has the partition as its source."""
    made = 0

    def __init__(self, path):
        Disk.made += 1
        self.path, self.minor, self.serial = path, Disk.made, f'SN{Disk.made:04}'
        self.attach('sd' + chr(ord('a') + self.minor))
        source = f'{MOCK}/node{self.minor}'
        os.mknod(source, stat.S_IFBLK, os.makedev(MAJOR, self.minor))
        run('umount', '--lazy', path)
        run('mount', '-t', 'tmpfs', '-o', 'size=256m', source, path)

    def attach(self, name):
        self.name, self.directory = name, Path('/sys/block', name)
        files = {'device/vendor': 'ATA     \n', 'device/model': 'EXAMPLE HD16000-\n', 'part1/partition': '1\n',
                 'device/vpd_pg80': '\0\0\0\0    ' + self.serial}
        for file, text in files.items():
            (self.directory / file).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / file).write_text(text)
        os.symlink(self.directory / 'part1', f'/sys/dev/block/{MAJOR}:{self.minor}')
        self.says('ata-healthy')

    def pull(self):
        shutil.rmtree(self.directory)
        os.unlink(f'/sys/dev/block/{MAJOR}:{self.minor}')

    def says(self, sample):
        answer = json.loads((SAMPLES / f'{sample}.json').read_text())
        answer.update(model_name='EXAMPLE HD16000-2KK103', serial_number=self.serial)
        (MOCK / 'new').write_text(json.dumps(answer))
        (MOCK / 'new').rename(MOCK / self.name)

    def label(self):
        return f'/dev/{self.name}, EXAMPLE HD16000-2KK103, serial {self.serial}'


def causes(machine, name):
    return [c['cause'] for c in machine.health()['checks'] if c['name'] == name]


def await_cause(machine, name, *parts):
    until_seen(f'{name} does not say {parts}', lambda: causes(machine, name),
               lambda seen: len(seen) == 1 and all(part in seen[0] for part in parts), 60, pause=0.5)


def entry(machine, path):
    return next(d for d in machine.status()['devices'] if d['path'] == path)


def await_ok(machine):
    until_seen('health is not OK', machine.health, lambda health: health['status'] == 'OK', 120, pause=0.5)


def rot(machine, drive, bodies):
    """Damages these objects on the drive, and returns how many it had."""
    count = 0
    for path in Path(drive, 'volumes').iterdir():
        data = path.read_bytes()
        with open(path, 'r+b') as file:
            for at in filter(lambda at: at >= 0, (data.find(body[1000:1032]) for body in bodies)):
                os.pwrite(file.fileno(), bytes([data[at] ^ 0xff]), at)
                count += 1
    before = machine.counter('blob_chunks_quarantined')
    machine.command('scrub', 'start')
    until('the scrub has found them', lambda: machine.counter('blob_chunks_quarantined') == before + count)
    return count


def test_names(rack, disks):
    a, b, c = rack.machines
    with report.test('the commands that list drives name each disk, and smartctl is told to let disks sleep'):
        until('all were asked', lambda: all(k['smart'] == 'ok' for d in a.status()['devices'] for k in d['disks']) and
              sum(len(d['disks']) for d in a.status()['devices']) == len(disks))
        for words in ('cluster', 'status'), ('ring', 'status'), ('scrub', 'status'):
            lines = [line.split() for line in a.command(*words).stdout.splitlines()]
            for disk in disks.values():
                drive = entry(a, disk.path)
                check(['drive', str(drive['id']), drive['machine'], '/dev/' + disk.name, 'EXAMPLE', 'HD16000-2KK103',
                       disk.serial, 'ok'] in lines, lines)
        check(all('-n standby,3 -d sat' in call for call in (MOCK / 'calls').read_text().splitlines()))
        await_ok(a)


def test_checksums(rack, disks):
    a, b, c = rack.machines
    client, disk = a.client(), disks[b.drives[0]]
    bodies = [payload(f'o{i}', 40000) for i in range(80)]
    check(client.call('PUT', '/c')[0] == 201)
    for i, body in enumerate(bodies):
        check(client.call('PUT', f'/c/o{i}', body)[0] == 201)
    stored = b''.join(path.read_bytes() for path in Path(disk.path, 'volumes').iterdir())
    bodies = [body for body in bodies if body[1000:1032] in stored]
    with report.test('one healed chunk is counted, and is no alarm'):
        check(rot(b, disk.path, bodies[:1]) == 1)
        until('it is counted', lambda: entry(a, disk.path)['checksum_errors'] == 1)
        await_ok(a)
    with report.test('many corrupt chunks are a finding on every node, with the label of the disk'):
        count = 1 + rot(b, disk.path, bodies[1:])
        for machine in rack.machines:
            await_cause(machine, 'drive_errors', f'{count} checksum errors', disk.label(),
                        'machine ' + entry(a, disk.path)['machine'])
        check('replace this drive' in b.log())
        metrics = urllib.request.urlopen(f'http://{a.address}:{BASE + 12}/metrics').read().decode()
        check(f'serial="{disk.serial}"' in metrics and f'}} {count}\n' in metrics.split('device_checksum_errors', 1)[1])
    with report.test('it stays while the machine is down, also on a node that has restarted'):
        b.kill()
        a.stop()
        a.start()
        await_cause(a, 'drive_errors', f'{count} checksum errors', 'last seen as ' + disk.label())
    with report.test('it stays after a boot that gives the disk another name'):
        disk.pull()
        disk.attach('sdz')
        b.start()
        await_cause(a, 'drive_errors', f'{count} checksum errors', ': ' + disk.label())
        rack.in_service()
    with report.test('clearing the errors ends it'):
        with following(b, drive_errors=f"ringstack cluster clear-errors {entry(a, disk.path)['id']}") as advice:
            elsewhere = a.command('cluster', 'clear-errors', entry(a, disk.path)['id'], status=1)
            check('run the command there' in elsewhere.stderr)
            advice.run()
        await_ok(a)


def test_io_errors(rack, disks):
    a, b, c = rack.machines
    disk = disks[c.drives[1]]
    with report.test('a drive that dies of an I/O error is one finding, and is not forgotten when it returns'):
        c.fail_reads(disk.path + '/device.id')
        await_cause(a, 'drive_down', disk.label())
        check(not causes(a, 'drive_errors'))
        c.fail_reads('')
        c.stop()
        c.start()
        await_cause(a, 'drive_errors', '1 I/O error, and has dropped out of service', disk.label())
        rack.in_service()
        c.command('cluster', 'clear-errors', entry(a, disk.path)['id'])
        await_ok(a)


def test_smart(rack, disks):
    a, b, c = rack.machines
    hung, dying, worn = disks[c.drives[0]], disks[c.drives[1]], disks[a.drives[0]]
    with report.test('a smartctl that hangs on one disk hides no other, and a sleeping disk keeps its finding'):
        (MOCK / f'{hung.name}.hangs').touch()
        until('it is killed', lambda: 'device.smart_unread' in c.log())
        dying.says('ata-bad-sectors')
        await_cause(a, 'drive_errors', '24 unreadable', dying.label())
        dying.says('ata-failing')
        await_cause(a, 'drive_failing', 'Reallocated_Sector_Ct', dying.label())
        check(not causes(a, 'drive_errors'))
        await_cause(a, 'action_needed', 'SMART', hung.name)
        dying.says('ata-asleep')
        c.stop()
        (MOCK / f'{hung.name}.hangs').unlink()
        c.start()
        rack.in_service()
        await_cause(c, 'drive_failing', dying.label())
    with report.test('a pulled disk keeps its name, and replacing it ends the findings'):
        number = entry(a, dying.path)['id']
        steps = [f'ringstack cluster fail-drive {number}', f'ringstack repair replace {number}']
        with following(c, drive_failing=steps):
            c.command(*steps[0].split()[1:])
            dying.pull()
            run('umount', '--lazy', dying.path)
            run('mount', '-t', 'tmpfs', 'none', dying.path)
            c.stop()
            c.start()
            await_cause(a, 'drive_down', 'last seen as ' + dying.label())
            new = Disk(dying.path)
            c.command(*steps[1].split()[1:])
        until('the new disk is listed', lambda: [d['serial'] for d in entry(a, new.path)['disks']] == [new.serial])
        rack.in_service()
        await_ok(a)
    with report.test('a worn SSD is replaced as advised'):
        worn.says('nvme-worn')
        number = entry(a, worn.path)['id']
        with following(a, drive_worn=[f'cluster fail-drive {number}', f'repair replace {number}']):
            await_cause(b, 'drive_worn', '97%', worn.label())
            a.command('cluster', 'fail-drive', number)
            Disk(worn.path)
            a.command('repair', 'replace', number)
        a.renew()
        rack.in_service()
        await_ok(b)


def member_says(address, sample, serial):
    answer = json.loads((SAMPLES / f'{sample}.json').read_text())
    (MOCK / 'new').write_text(json.dumps({**answer, 'serial_number': serial}))
    (MOCK / 'new').rename(MOCK / address)


def test_raid(rack, disks):
    a, b, c = rack.machines
    first, second = (disks[path] for path in b.drives[:2])
    number = entry(a, first.path)['id']

    def become_logical(disk, host, sample):
        address = disk.directory / f'{host}:2:{disk.minor}:0'
        shutil.copytree(disk.directory / 'device', address)
        (disk.directory / 'device').rename(disk.directory / 'old')
        (disk.directory / 'device').symlink_to(address)
        shutil.copy(SAMPLES / f'{sample}.json', MOCK / disk.name)

    with report.test('a RAID controller whose disks cannot be found is a finding, until the operator takes over'):
        become_logical(first, 1, 'raid-refused')
        with following(b, drive_unwatched=f'ringstack cluster clear-errors {number}') as advice:
            await_cause(a, 'drive_unwatched', 'is not watched', first.label())
            advice.run()
        await_ok(a)
    with report.test('a failing member is named once, and no drive is blamed for it'):
        member_says('1.megaraid,0', 'sas-healthy', 'MEMBER0')
        member_says('1.sat+megaraid,1', 'ata-failing', 'MEMBER1')
        member_says('11.megaraid,0', 'sas-failing', 'ELSEWHERE')
        found = [('sda', 'scsi'), ('bus/1', 'megaraid,0'), ('bus/1', 'sat+megaraid,1'), ('bus/11', 'megaraid,0')]
        (MOCK / '--scan').write_text(json.dumps({'devices': [{'name': '/dev/' + n, 'type': t} for n, t in found]}))
        become_logical(second, 1, 'raid-refused')
        until('both are logical', lambda: entry(a, second.path)['disks'][0]['smart'] == 'unknown')
        await_cause(a, 'drive_failing', '/dev/bus/1 -d sat+megaraid,1', 'MEMBER1', 'Reallocated_Sector_Ct')
        finding, = a.health()['checks']
        check(finding['subject_kind'] == 'device' and 'fail-drive' not in finding['fix'], finding)
        member_says('1.sat+megaraid,1', 'ata-healthy', 'SPARE')
        await_ok(a)
    with report.test('the members of a controller that the scan leaves out are asked by number'):
        disk = disks[c.drives[0]]
        member_says(f'{disk.name}.cciss,0', 'sas-healthy', 'BAY0')
        member_says(f'{disk.name}.cciss,3', 'sas-failing', 'BAY3')
        become_logical(disk, 2, 'raid-volume')
        await_cause(a, 'drive_failing', '-d cciss,3', 'BAY3')
        member_says(f'{disk.name}.cciss,3', 'sas-healthy', 'BAY3NEW')
        await_ok(a)


def test_actions(rack):
    a, b, c = rack.machines
    with report.test('a file that a node cannot write is a finding on the other nodes, until the advice is followed'):
        obstacle = Path(b.data, 'cluster-time.new')
        b.stop()
        Path(b.data, 'cluster-time').unlink()
        obstacle.mkdir()
        b.start()
        with following(c, action_needed='systemctl reload ringstack'):
            await_cause(c, 'action_needed', 'node 2 cannot write cluster-time')
            obstacle.rmdir()
            b.renew()
            rack.in_service()
        await_ok(b)


def main():
    enclose()
    MOCK.mkdir()
    (MOCK / 'smartctl').write_text(SMARTCTL)
    (MOCK / 'smartctl').chmod(0o755)
    os.environ.update(PATH=f"{MOCK}:{os.environ['PATH']}", RINGSTACK_TIMERS='smart=2')
    rack = Rack(policies='replicated-3', uring=False, logs='dying_drive')
    for directory in '/sys/block', '/sys/dev/block':
        run('mount', '-t', 'tmpfs', 'none', directory)
    disks = {path: Disk(path) for machine in rack.machines for path in machine.drives}
    with rack:
        test_names(rack, disks)
        test_checksums(rack, disks)
        test_io_errors(rack, disks)
        test_smart(rack, disks)
        test_raid(rack, disks)
        test_actions(rack)
    report.exit()


main()
