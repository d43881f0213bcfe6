#!/usr/bin/env tests/python
"""Goal: a day's routine on three machines sends no alert. Each failure sends one message, and one when it clears.
Arguments pick cases."""
import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from testkit import fake_s3
from testkit.cloud import Report, check, payload, until
from testkit.hosts import DRIVE_MIB, enclose, run
from testkit.lab import settle
from testkit.rack import Rack, mount_drive
from testkit.rack_data import MIB, cinder, fill_volume
from testkit.rack_holdings import CINDER, await_available, call as request, create
from testkit.receivers import calls, webhook_server
from testkit.targets import add_target

HERE = '10.77.0.254'
DELAY_S = 20            # A restart of a node takes less.
QUIET_S = DELAY_S + 15  # A change of health reaches the webhook within this time.
FORGED = 'x\nERROR forged: <!channel>\n  fix: rm\x1b[2J\u202e'
report = Report()


def summary(call):
    return [f"{p['name']} {p['cause']}" for p in call['problems']], call['cleared'], call['recovered']


def expect_silence():
    time.sleep(QUIET_S)
    check(not calls, list(map(summary, calls)))


def one_message(member, name, subject=None, seconds=180):
    """Waits for a message that has this check and subject in its list 'member'. No other message may come."""
    until(f'{name} is not among the {member}', lambda: calls, seconds)
    time.sleep(QUIET_S)
    check(len(calls) == 1, list(map(summary, calls)))
    call = calls.pop()
    check(any(one['name'] == name and subject in (None, one['subject']) for one in call[member]), summary(call))
    return call


def clears(name, subject=None):
    call = one_message('resolved', name, subject)
    check(not call['problems'], summary(call))
    return call


def put(machine, container, name='o'):
    with contextlib.closing(machine.client()) as client:
        path = '/' + container
        check(client.call('PUT', path)[0] in (201, 202))
        check(client.call('PUT', f'{path}/{name}', payload(name, MIB))[0] == 201)


def restart(rack, machine):
    rack.others(machine)[0].command('cluster', 'ok-to-stop', '--node', machine.node, '--wait', timeout=300)
    machine.stop()
    put(rack.others(machine)[0], 'photos', f'while-{machine.node}-is-away')
    machine.start()
    rack.in_service()


def test_routine(rack, a, b, c):
    """new and deleted resources, backups, restores, a rolling restart and an added drive send nothing"""
    volumes = [create(a, 'volume', size=1) for _ in range(2)]
    for volume in volumes:
        with fill_volume(a, volume)[0]:
            pass
    put(b, 'photos')
    backup = create(b, 'backup', volume_id=volumes[0])
    restored = cinder(c, 'POST', f'/backups/{backup}/restore', {'restore': {}})['restore']['volume_id']
    await_available(c, 'volume', restored)
    a.command('protect', 'status', status=None)
    expect_silence()
    a.command('protect', 'now', timeout=300)
    with contextlib.closing(a.client()) as client:
        check(client.call('PUT', '/scratch')[0] == 201 and client.call('DELETE', '/scratch')[0] == 204)
    path = '/v3/' + client.path.rpartition('_')[2]
    for kind, name in ('backups', backup), ('volumes', volumes[1]):
        request(a, CINDER, 'DELETE', f'{path}/{kind}/{name}')
    until('the log does not say that the backup was deleted', lambda: any(
        (entry['action'], entry.get('step')) == ('backup.done', 'delete')
        for entry in json.loads(a.command('activity', backup, '--json').stdout)['entries']))
    for machine in rack.machines:
        restart(rack, machine)
    c.drives.append(c.drive(len(c.drives)))
    mount_drive(c.drives[-1], DRIVE_MIB, False)
    c.command('cluster', 'add-drive', c.drives[-1])
    rack.in_service()
    a.command('ring', 'add', sum(len(m.drives) for m in rack.machines) - 1)
    a.command('ring', 'apply')
    settle(a)
    expect_silence()


def test_drives(rack, a, b, c):
    """each failed drive has its own message and its own end"""
    for drive in 2, 3:
        b.command('cluster', 'fail-drive', drive)
        began = time.time()
        call = one_message('problems', 'drive_down', f'drive {drive}')
        check([p['subject'] for p in call['problems'] if p['name'] == 'drive_down'] == [f'drive {drive}'], call)
        check(call['time'] >= began + DELAY_S - 3, 'it has not waited for the delay')
    for path in b.drives:
        subprocess.run(['umount', '--lazy', path], check=True)
        os.rmdir(path)
        mount_drive(path, DRIVE_MIB, False)
    for drive in 2, 3:
        if 'reload' in b.command('repair', 'replace', drive).stdout:
            b.renew()
        check(('drive_down' in clears('drive_down', f'drive {drive}')['cleared']) == (drive == 3))


def test_machine(rack, a, b, c):
    """a dead machine is one message, also if it was the sender"""
    a.kill()
    one_message('problems', 'node_down', 'node 1')
    a.start()
    clears('node_down', 'node 1')


def fill(path, percent):
    with contextlib.suppress(FileNotFoundError):
        os.truncate(path + '/filler', 0)
    room = os.statvfs(path)
    size = room.f_bavail * room.f_frsize - room.f_blocks * room.f_frsize * (100 - percent) // 100
    with open(path + '/filler', 'wb') as file:
        os.posix_fallocate(file.fileno(), 0, size)


def test_pool(rack, a, b, c):
    """a pool that fills drive by drive is one message for each worsening"""
    drives = [path for machine in rack.machines for path in machine.drives]
    for percent, name in (87, 'drive_nearly_full'), (97, 'drive_full'):
        for path in drives:
            fill(path, percent)
            time.sleep(DELAY_S / 4)
        one_message('problems', name)
    for path in drives:
        os.unlink(path + '/filler')
    check({'drive_full', 'drive_nearly_full'} <= set(clears('drive_full')['cleared']))


def test_backup(rack, a, b, c):
    """a backup that fails is told, and the name of its container forges nothing"""
    far.refuse = lambda method, key, query: method == 'PUT' and 'bucket' in key and (403, 'AccessDenied')
    put(a, FORGED)
    a.command('protect', 'now', status=None, timeout=300)
    call = one_message('problems', 'unprotected')
    shown = a.command('health', status=1).stdout + a.command('activity').stdout + a.log()
    check('x?ERROR forged' in call['text'] and 'x?ERROR forged' in shown, call)
    for text in call['text'], shown:
        check(not any(part in text for part in ('\nERROR forged', '\n  fix: rm', '\x1b', '\u202e')), text)
    far.refuse = None
    a.command('protect', 'now', timeout=300)
    clears('unprotected')


def test_clock(rack, a, b, c):
    """a wrong clock is one message"""
    b.shift_clock(3)
    one_message('problems', 'clock_skew', 'node 2')
    b.shift_clock(0)
    clears('clock_skew', 'node 2')


def test_checksums(rack, a, b, c):
    """a drive with corrupt chunks is one message"""
    bodies = [payload(f'o{i}', 40000) for i in range(80)]
    with contextlib.closing(a.client()) as client:
        check(client.call('PUT', '/rotting')[0] == 201)
        for i, body in enumerate(bodies):
            check(client.call('PUT', f'/rotting/o{i}', body)[0] == 201)
    for path in Path(a.drives[0], 'volumes').iterdir():
        data = path.read_bytes()
        with open(path, 'r+b') as file:
            for at in filter(lambda at: at >= 0, (data.find(body[1000:1032]) for body in bodies)):
                os.pwrite(file.fileno(), bytes([data[at] ^ 0xff]), at)
    a.command('scrub', 'start')
    one_message('problems', 'drive_errors', 'drive 0')
    a.command('cluster', 'clear-errors', 0)
    clears('drive_errors', 'drive 0')


def test_packets(rack, a, b, c):
    """a path that drops large packets is one message"""
    a.command('alerts', 'set', '--delay', 60)   # The default. A probe takes longer than this drill's delay.
    for source, target in (b, c), (c, b):
        run('nft', f'add rule bridge faults loss iifname {source.link} oifname {target.link} ip length > 1400 drop')
    try:
        one_message('problems', 'large_packets_dropped', 'path 2-3', 240)
    finally:
        rack.heal()
    clears('large_packets_dropped', 'path 2-3')


CASES = (test_routine, test_pool, test_backup, test_clock, test_machine, test_drives, test_checksums, test_packets)

enclose()
far = fake_s3.FakeS3(host=HERE)
far.make('vault')
with Rack(drives=2, policies='replicated-3', logs='alerts-drill',
          settings={'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false'}) as three:
    first = three.machines[0]
    add_target(first.data, 'far', far.url, fake_s3.KEYS, '--bucket', 'vault', '--all-projects')
    first.command('protect', 'start', 'far', '--all', timeout=300)
    first.command('alerts', 'set', '--webhook', f'http://{HERE}:{webhook_server(HERE).server_address[1]}/',
                  '--delay', DELAY_S)
    for case in CASES:
        if not sys.argv[1:] or any(word in case.__name__ for word in sys.argv[1:]):
            calls.clear()
            with report.test(case.__doc__):
                case(three, *three.machines)
    if report.failed:
        three.keep_logs()
report.exit()
