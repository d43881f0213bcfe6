#!/usr/bin/env tests/python
"""`ringstack health` on real processes: each fault is named with its fix, everywhere alike, until it is over."""
import contextlib
import http.client
import json
import os
import re
import struct
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

from testkit.cloud import PROGRAM, TOP, Client, Cloud, Report, check, make_ca, make_cert, payload, until, until_seen
from testkit.members import Machine, start, wait

FAULTS = os.path.join(TOP, os.environ.get('B', 'build'), 'tests/cluster/faults.so')
DAY_S = 24 * 3600
LEVELS = ['OK', 'WARN', 'ERROR']
report = Report()


def ringstack(node, *args):
    return subprocess.run([PROGRAM, *args, '--data', node.data], capture_output=True, text=True, timeout=60)


def health(node):
    """Check name -> its worst finding."""
    done = ringstack(node, 'health', '--json')
    answer = json.loads(done.stdout)
    check(done.returncode == LEVELS.index(answer['status']), done)
    check(done.returncode == max((LEVELS.index(c['status']) for c in answer['checks']), default=0), answer)
    check(all(c['cause'] and c['fix'] for c in answer['checks']), answer)
    return {c['name']: c for c in reversed(answer['checks'])}


def await_health(node, **wanted):
    """Waits for exactly these checks to fail, at these levels."""
    return until_seen(f'wanted {wanted}, got', lambda: health(node),
                      lambda found: {name: c['status'] for name, c in found.items()} == wanted, 90)


def get(node, rank, path, token=''):
    request = urllib.request.Request(f'http://127.0.0.1:{node.base + rank}{path}', headers={'X-Auth-Token': token})
    with urllib.request.urlopen(request) as answer:
        return answer.read().decode()


def failing_metrics(node):
    found = re.findall(r'^ringstack_health_check{check="(\w+)"} ([12])$', get(node, 12, '/metrics'), re.M)
    return {name: LEVELS[int(level)] for name, level in found}


def mount_tmpfs(stack, path, mib):
    os.makedirs(path, exist_ok=True)
    subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={mib}m', 'none', path], check=True)
    stack.callback(subprocess.run, ['umount', '--lazy', path], check=True)


def shiftable_clock(process, path):
    """Returns a function that puts the process's clock so many seconds ahead."""
    Path(path).write_bytes(bytes(4096))
    process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': path}

    def shift(seconds):
        with open(path, 'r+b') as f:
            f.write(struct.pack('q', seconds * 10**9))
    return shift


def fill(drive, leave_percent):
    room = os.statvfs(drive)
    with open(f'{drive}/filler{leave_percent}', 'wb') as f:
        os.posix_fallocate(f.fileno(), 0, (room.f_bavail - room.f_blocks * leave_percent // 100) * room.f_frsize)


def readable(client, path):
    try:
        return client.call('GET', path)[0] == 200
    except (OSError, http.client.HTTPException):
        return False


def test_failures(a, b, c):
    client = Client(a.base).login(password=a.password())
    names = [f'/{policy}/{i}' for policy in ('replicated-3', 'ec-4-2') for i in range(10)]
    for policy in 'replicated-3', 'ec-4-2':
        check(client.call('PUT', '/' + policy, headers={'X-Storage-Policy': policy})[0] == 201)
    for name in names:
        check(client.call('PUT', name, payload(name, 40000))[0] == 201)
    with report.test('health: with a machine down it is WARN, everything is readable, and all views agree'):
        c.process.kill()
        wanted = dict(node_down='WARN', data_degraded='WARN', data_endangered='WARN')
        found = await_health(a, **wanted)
        check('node 3' in found['node_down']['cause'] and '--replace 3' in found['node_down']['fix'], found)
        check(all(readable(client, name) for name in names))
        check(failing_metrics(a) == wanted, failing_metrics(a))
        for other in a.status()['health'], json.loads(get(a, 11, '/api/cluster/health', client.token)):
            check(other['status'] == 'WARN' and {c['name'] for c in other['checks']} == wanted.keys(), other)
        for command in ['health'], ['cluster', 'status']:
            check(re.search(r'^health: WARN$.*node_down.*fix: ', ringstack(a, *command).stdout, re.S | re.M), command)
    with report.test('health: with two machines down the metrics say ERROR by themselves, and reads fail'):
        b.process.kill()
        wanted = dict(node_down='WARN', data_degraded='WARN', data_unavailable='ERROR', control_store_down='ERROR',
                      probe_failing='ERROR')
        until('the metrics follow', lambda: failing_metrics(a) == wanted, 90)
        check(not readable(client, names[0]))
    with report.test('health: a node that does not run is an ERROR'):
        check(health(b)['no_answer']['status'] == 'ERROR')
    with report.test('health: it is OK again when the machines are back'):
        wait(start(b, c))
        await_health(a)


def test_cluster(stack, top):
    a, b, c = machines = [Machine(top, name) for name in 'abc']
    for machine in machines:
        for drive in machine.drives:
            mount_tmpfs(stack, drive, 1024)
    for machine in machines:
        stack.callback(machine.process.stop)
    shift_clock = shiftable_clock(b.process, top + '/faults')
    token = a.init('--machines', '3', '--policies', 'replicated-3 ec-4-2')
    started = [start(a)]
    with report.test('health: a node that waits for the others says so'):
        await_health(a, starting='ERROR')
    for machine in b, c:
        machine.join(token, '--roles', 'control storage proxy')
        started.append(start(machine))
        until('it votes', lambda: 'and a vote' in machine.log())
    for each in started:
        wait(each)
    until('the credentials', lambda: any(os.path.exists(m.data + '/openrc') for m in machines))
    a.password = next(m for m in machines if os.path.exists(m.data + '/openrc')).password
    with report.test('health: three complete machines are OK'):
        await_health(a)
        check('ringstack_health_status 0\n' in get(a, 12, '/metrics'))
    with report.test('health: a paused repair'):
        ringstack(b, 'repair', 'pause')
        fix = await_health(a, repair_paused='WARN')['repair_paused']['fix']
        ringstack(b, *fix.split()[1:])
        await_health(a)
    with report.test('health: maintenance mode'):
        ringstack(b, 'cluster', 'maintenance', 'on')
        ringstack(b, *await_health(a, maintenance='WARN')['maintenance']['fix'].split()[1:])
    with report.test("health: another machine's drive fills up"):
        fill(c.drives[0], 12)
        check(c.drives[0] in await_health(a, drive_nearly_full='WARN')['drive_nearly_full']['cause'])
        fill(c.drives[0], 2)
        await_health(a, drive_full='ERROR')
        for filler in Path(c.drives[0]).glob('filler*'):
            filler.unlink()
        await_health(a)
    with report.test('health: a clock that is off'):
        shift_clock(3)
        await_health(a, clock_skew='WARN')
        shift_clock(0)
    test_failures(a, b, c)


def test_time_passing(stack, top):
    make_ca(top, 'ca')
    make_cert(top, 'ca', 'public')   # Valid for two days.
    cloud = Cloud('--no-compute', '--drives', '3', '--tls-cert', top + '/public.pem',
                  '--tls-key', top + '/public-key.pem')
    mount_tmpfs(stack, cloud.data, 1024)
    shift_clock = shiftable_clock(cloud.process, top + '/dev-faults')
    stack.enter_context(cloud)
    with report.test('health: a certificate that expires soon'):
        check('public.pem' in await_health(cloud, certificate_expiry='WARN')['certificate_expiry']['cause'])
    with report.test('health: after 40 days it has expired, and a scrub and a backup are overdue until they are done'):
        until('a scrub', lambda: all(drive['round_began'] for drive in json.loads(
            ringstack(cloud, 'scrub', 'status', '--json').stdout)['nodes'][0]['scrub']))
        ringstack(cloud, 'scrub', 'pause')
        until('the pause', lambda: json.loads(
            ringstack(cloud, 'scrub', 'status', '--json').stdout)['nodes'][0]['scrub_paused'])
        shift_clock(40 * DAY_S)
        found = await_health(cloud, certificate_expiry='ERROR', scrub_overdue='WARN', backup_overdue='WARN')
        ringstack(cloud, *found['scrub_overdue']['fix'].split()[1:])
        ringstack(cloud, 'cluster', 'backup', top + '/backup')
        await_health(cloud, certificate_expiry='ERROR')


def test_single_points(stack, top):
    one, two = Machine(top, 'one'), Machine(top, 'two')
    for machine in one, two:
        for drive in machine.drives:
            mount_tmpfs(stack, drive, 1024)
        stack.callback(machine.process.stop)
    token = one.init('--machines', '2', '--etcd', 'none')
    started = start(one)
    two.join(token)
    wait(start(two))
    wait(started)
    with report.test('health: a single control node and a single proxy'):
        await_health(two, single_control_node='WARN', single_proxy='WARN')


def main():
    # Drives are file systems in memory, so that the machine's own disk does not enter the verdict.
    if sys.argv[1:] != ['--private-mounts']:
        os.execvp('unshare', ['unshare', '--mount', TOP + '/tests/python', __file__, '--private-mounts'])
    for test in test_cluster, test_time_passing, test_single_points:
        with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top, contextlib.ExitStack() as stack:
            test(stack, top)
    report.exit()


main()
