#!/usr/bin/env tests/python
"""Goal: "tolerates 1 host" is true of every acknowledged byte, on three machines with all roles on each.
Method: repair is paused, so only the layout of the write counts. Objects and a volume are written while one machine
is slow, or stopped; then another machine goes and everything is read. At the end repair restores the normal code.

DRIVES=N sets the drives of each machine (default 3)."""
import concurrent.futures
import contextlib
import json
import os
import time

from testkit.cloud import Client, Report, check, md5, payload, until
from testkit.hosts import BASE, address, enclose, missing
from testkit.nbd_client import Disk
from testkit.rack import Rack

MIB = 1 << 20
POLICIES = ('ec-4-2', 'replicated-3')
SIZES = (100, 20000, 70000, 20000, 300000, 20000, 70000, 2 * MIB + 1)   # Inline, one segment, several.
WRITERS = 16
NBD_PORT = BASE + 9


def fill(machine, prefix, count, pause_s=0):
    """Writes so many objects of each policy. Their sums, by path."""
    def write(first):
        sums = {}
        with contextlib.closing(machine.client()) as client:
            for i in range(first, count, WRITERS):
                for policy in POLICIES:
                    path = '/%s/%s%d' % (policy, prefix, i)
                    body = payload(path, SIZES[(i // WRITERS + first) % len(SIZES)])
                    time.sleep(pause_s)
                    status, _, answer = client.call('PUT', path, body)
                    check(status == 201, 'PUT %s: %d %r' % (path, status, answer))
                    sums[path] = md5(body)
        return sums
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        return {path: digest for sums in pool.map(write, range(WRITERS)) for path, digest in sums.items()}


def read_back(machine, sums):
    with contextlib.closing(machine.client()) as client:
        answers = ((path, client.call('GET', path)) for path in sums)
        bad = [path for path, (status, _, body) in answers if status != 200 or md5(body) != sums[path]]
    check(not bad, '%d of %d objects are unreadable: %s' % (len(bad), len(sums), bad[:3]))


def cinder(machine, method, path, body=None):
    with contextlib.closing(machine.client()) as swift, contextlib.closing(Client(BASE + 2)) as client:
        client.host = machine.address
        status, _, answer = client.raw(method, '/v3/' + swift.path.rpartition('_')[2] + path, body and json.dumps(body),
                                       {'X-Auth-Token': swift.token, 'Content-Type': 'application/json'})
    check(status < 300, '%s %s: %d %r' % (method, path, status, answer))
    return json.loads(answer)


def new_volume(machine):
    volume = cinder(machine, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': 'coded'}})['volume']['id']
    until('the volume is made', lambda: cinder(machine, 'GET', '/volumes/' + volume)['volume']['status'] == 'available')
    return volume


def fill_volume(machine, volume):
    """Large writes go into segments. The small ones stay in the journals, since the disk is left open."""
    disk = Disk(NBD_PORT, volume, machine.address)
    sizes = [MIB] * 6 + [3 * MIB, 4096, 8192]
    blocks = {4 * MIB * i: payload('%s%d' % (volume, i), size) for i, size in enumerate(sizes)}
    for at, body in blocks.items():
        disk.write(at, body)
    return disk, blocks


def read_volume(machine, volume, blocks):
    with Disk(NBD_PORT, volume, machine.address) as disk:
        for at, body in blocks.items():
            check(disk.read(at, len(body)) == body, 'the volume at %d' % at)


def in_service(machine):
    return sum(d['state'] == 'in service' for d in machine.status()['devices'])


def degraded(machine):
    return sum(node['blobs_degraded'] for node in machine.status('repair')['nodes'])


def slow_machine(report, rack):
    a, b, c = rack.machines
    volume = new_volume(a)
    sums = fill(a, 'before', 32)

    def found_slow():
        # The pause makes most writes meet the machine stopped, rather than crowd into the time that it runs.
        sums.update(fill(a, 'slow%d-' % len(sums), WRITERS, pause_s=0.15))
        return a.counter('pace_slow_devices') >= len(c.drives)
    with c.slowed():
        until('the proxy finds the drives slow', found_slow, 60)
        sums.update(fill(a, 'avoided', 32))
        disk, blocks = fill_volume(a, volume)
    b.kill()
    with report.test('placement__objects_written_beside_a_slow_machine_survive_another'):
        read_back(a, sums)
    with report.test('placement__a_volume_written_beside_a_slow_machine_survives_another'), disk:
        for at, body in blocks.items():
            check(disk.read(at, len(body)) == body, 'the volume at %d' % at)
    b.start()
    rack.in_service()


def rolling_restart(report, rack):
    a, b, c = rack.machines
    volume, drives = new_volume(a), len(b.drives)
    b.stop()
    sums = fill(a, 'early', 8)   # Before the others know.
    until('its drives are out', lambda: in_service(a) == in_service(c) == 2 * drives)
    sums.update(fill(a, 'away', 48))
    disk, blocks = fill_volume(c, volume)
    b.start()
    until('its drives are in service', lambda: in_service(a) == in_service(b) == 3 * drives)
    c.kill()
    disk.socket.close()
    with report.test('placement__objects_written_while_a_machine_is_away_survive_the_next'):
        read_back(a, sums)
        read_back(b, sums)
    with report.test('placement__a_volume_written_while_a_machine_is_away_survives_the_next'):
        read_volume(b, volume, blocks)
    c.start()
    rack.in_service()
    with report.test('placement__repair_restores_the_normal_code'):
        until('the blobs are counted', lambda: degraded(a) > 0, 60)
        a.command('repair', 'resume')
        a.command('repair', 'start')
        until('second copies go', lambda: sum(m.counter('mend_fragments_dropped') for m in rack.machines) > 0, 60)
        until('nothing is degraded', lambda: degraded(a) == 0, 60)
        a.kill()
        read_back(b, sums)
        read_volume(b, volume, blocks)


def main():
    report = Report()
    if missing():
        report.skip('placement', 'needs ' + missing())
        report.exit()
    enclose()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    settings[0]['loops'] = 1   # Each loop judges for itself which drives are slow.
    with Rack(drives=int(os.environ.get('DRIVES', 3)), settings=settings, logs='placement') as rack:
        first = rack.machines[0]
        first.command('repair', 'pause')
        with contextlib.closing(first.client()) as client:
            for policy in POLICIES:
                check(client.call('PUT', '/' + policy, headers={'X-Storage-Policy': policy})[0] == 201, policy)
        coded = {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
        cinder(first, 'POST', '/types', {'volume_type': coded})
        slow_machine(report, rack)
        rolling_restart(report, rack)
        if report.failed:
            rack.keep_logs()
    report.exit()


main()
