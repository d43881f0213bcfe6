#!/usr/bin/env tests/python
"""Goal: health shows requests that fail and data that is lost, and raises no alarm for what nobody needs.
Method: three machines with all roles. Drives fill up, records in an index rot, a proxy dies in the middle of a volume
write, and at last a volume really loses a segment."""
import ctypes
import glob
import json
import os
import struct
import time
import urllib.request
from pathlib import Path

from testkit.cloud import payload, until
from testkit.hosts import BASE, Report, check, enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack, flip_in_file

MIB = 1 << 20
IN_FLIGHT_S = 6   # Repair takes a younger blob for one that is still being written.
ROW_NAME_AT = 1 + 16   # In a key of the index: kind, shard.
report = Report()


def findings(machine, name):
    return [c for c in machine.health()['checks'] if c['name'] == name]


def lost(machine):
    entries = json.loads(machine.command('repair', 'lost', '--json').stdout)['entries']
    return [(e['cause'], e['kind'], e['name']) for e in entries]


def total(rack, counter):
    return sum(m.counter(counter) for m in rack.machines)


def make_volume(client):
    def post(path, body):
        url = 'http://%s:%d/v3/%s%s' % (client.host, BASE + 3, client.path.split('_')[-1], path)
        headers = {'X-Auth-Token': client.token, 'Content-Type': 'application/json'}
        with urllib.request.urlopen(urllib.request.Request(url, body and json.dumps(body).encode(), headers)) as answer:
            return json.load(answer)
    post('/types', {'volume_type': {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}})
    volume = post('/volumes', {'volume': {'size': 1, 'volume_type': 'coded'}})['volume']['id']
    until('the volume is available', lambda: post('/volumes/' + volume, None)['volume']['status'] == 'available')
    return volume


def scan(rack):
    """Waits until every drive has looked at all its blobs again."""
    drives = sum(len(m.drives) for m in rack.machines)
    before = total(rack, 'mend_walks')
    rack.machines[0].command('repair', 'start')
    until('a scan of all drives', lambda: total(rack, 'mend_walks') >= before + drives)


def fill(rack):
    """Brings every drive below its reserve. One that is full gives its ballast back, so this is repeated."""
    for drive in (d for machine in rack.machines for d in machine.drives):
        room = os.statvfs(drive)
        spare = room.f_bavail * room.f_frsize - 12 * MIB
        with open(drive + '/filler', 'ab') as f:
            os.posix_fallocate(f.fileno(), f.tell(), max(spare, 1))


def flip(pattern, needle):
    """Damages the needle wherever these files have it, and returns how often."""
    return sum(flip_in_file(path, needle) for path in glob.glob(pattern))


def holding(pattern, needle):
    """The files that have the needle."""
    return [path for path in glob.glob(pattern) if needle in Path(path).read_bytes()]


def spoil_records(drive, names):
    """Overwrites, in a stopped drive's index, the heads of these rows and the record of their shard."""
    lib = ctypes.CDLL('librocksdb.so')

    def call(name, *args):
        function = getattr(lib, 'rocksdb_' + name)
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*args))
    error, size, keys = ctypes.c_char_p(), ctypes.c_size_t(), []
    db = call('open', call('options_create'), (drive + '/index').encode(), ctypes.byref(error))
    check(error.value is None, error.value)
    cursor = call('create_iterator', db, call('readoptions_create'))
    call('iter_seek', cursor, b'r', ctypes.c_size_t(1))
    while (call('iter_valid', cursor).value or 0) & 0xff:
        key = call('iter_key', cursor, ctypes.byref(size))
        keys.append(ctypes.string_at(key, size.value))
        call('iter_next', cursor)
    call('iter_destroy', cursor)
    heads = [k for k in keys if k[:1] == b'r' and k[ROW_NAME_AT:] in names]
    for key in heads + [b's' + k[1:ROW_NAME_AT] for k in heads[:1]]:
        call('put', db, call('writeoptions_create'), key, ctypes.c_size_t(len(key)), b'\1' * 99, ctypes.c_size_t(99),
             ctypes.byref(error))
    call('flush', db, call('flushoptions_create'), ctypes.byref(error))
    check(error.value is None, error.value)
    call('close', db)
    return len(heads)


def test_probes(rack):
    a, b, c = rack.machines
    client = a.client()
    with report.test('probes run on every proxy, raise no alarm at the start, and tenants see nothing of them'):
        until('probes', lambda: all(m.counter('health_probes') >= 3 for m in rack.machines))
        check('server=object' not in b.log(), 'the access log')
        check(total(rack, 'health_probes_failed') == 0)
        headers = client.call('HEAD', '')[1]
        check(headers['x-account-container-count'] == headers['x-account-bytes-used'] == '0', headers)
        check(a.health()['status'] == 'OK', a.health())
    with report.test("a client's mistakes are no failures"):
        check(client.call('GET', '/no/such')[0] == 404)
        check(client.call('PUT', '/c', headers={'Transfer-Encoding': 'gzip'})[0] == 501)
        check(client.call('PUT', '/c')[0] == 201)
        check(a.health()['status'] == 'OK', a.health())
    with report.test('requests and probes that fail show on every node within 30 s, with the cause'):
        fill(rack)
        until('a refusal', lambda: fill(rack) or client.call('PUT', '/c/o', payload('o', 40000))[0] == 507)
        cause, = [f['cause'] for f in findings(c, 'requests_failing')]
        check('object service on node 1' in cause and 'No space left' in cause, cause)
        until('every probe of a policy fails', lambda: fill(rack) or len(findings(b, 'probe_failing')) == 2 * 3, 30)
        check(all(f['status'] == 'ERROR' and 'writing data' in f['cause'] for f in findings(c, 'probe_failing')))
    for drive in (d for machine in rack.machines for d in machine.drives):
        os.unlink(drive + '/filler')
    until('the drives have room', lambda: not findings(a, 'drive_full'))


def test_damaged_records(rack):
    a, b, c = rack.machines
    client = a.client()
    bodies = {'head': payload('head', 100), 'inline': payload('inline', 4000), 'whole': payload('whole', 40000)}
    check(client.call('PUT', '/rot')[0] == 201)
    for name, body in bodies.items():
        check(client.call('PUT', '/rot/' + name, body)[0] == 201)
    bodies['long'], note = payload('long', 100), payload('note', 120).hex()
    notes = {'X-Object-Meta-%d' % i: payload('note%d' % i, 120).hex() for i in range(12)}
    check(client.call('PUT', '/rot/long', bodies['long'], {**notes, 'X-Object-Meta-Note': note})[0] == 201)
    with report.test('damaged metadata records come back from their replicas, and their drive stays in service'):
        b.stop()
        check(sum(spoil_records(drive, [b'head']) for drive in b.drives) == 1)
        check(sum(flip(drive + '/index/*.blob', bodies['inline'][2000:2032]) for drive in b.drives) == 1)
        pieces = (note[at:at + 8].encode() for at in range(0, len(note), 8))   # The file may be compressed.
        check(any(flip(drive + '/index/*.blob', piece) for piece in pieces for drive in b.drives))
        b.start()
        check(b.client().listing('rot') == sorted(bodies))
        a.command('scrub', 'start')
        until('all are restored', lambda: b.counter('row_restored') == 3 and b.counter('row_damaged') == 0)
        rack.in_service()
        check('device.failed' not in b.log())
    with report.test('a flipped byte in a table of the index is repaired, and its drive stays in service'):
        bodies['table'] = payload('table', 300)
        check(client.call('PUT', '/rot/table', bodies['table'])[0] == 201)
        needle = bodies['table'][100:132]
        accepted = [drive + '/journal/*' for drive in b.drives]
        until('its replica has it', lambda: any(holding(pattern, needle) for pattern in accepted))
        b.stop()
        tables = [path for drive in b.drives for path in holding(drive + '/index/*.sst', needle)]
        check(len(tables) == 1 and flip(tables[0], needle) == 1, tables)
        b.start()
        a.command('scrub', 'start')
        until('it is repaired', lambda: b.counter('kv_sectors_repaired') == 1)
        check(b.client().call('GET', '/rot/table')[2] == bodies['table'])
        rack.in_service()
        check('device.failed' not in b.log() and 'index.repaired' in b.log())
        check(b.counter('row_damage_found') == 0)
    with report.test('the failures have cleared meanwhile, and the restart raised none'):
        until('health is OK', lambda: c.health()['status'] == 'OK', 30)
    return bodies


def test_volumes(rack, bodies):
    a, b, c = rack.machines
    client = a.client()
    volume = make_volume(client)
    first, second = payload('first', MIB), payload('second', MIB)
    disk = Disk(BASE + 9, volume, a.address)
    disk.write(0, first)
    named = time.monotonic()
    with report.test('a proxy killed in the middle of a write leaves no alarm, and an intact volume'):
        before = a.counter('volume_bytes')   # Probes write too, but only a few bytes.
        b.freeze()
        c.freeze()
        disk.socket.sendall(struct.pack('>IHHQQI', 0x25609513, 0, 1, 7, 8 * MIB, MIB) + second)
        until('its own drives have fragments', lambda: a.counter('volume_bytes') - before >= 2 * MIB // 4)
        for machine in rack.machines:   # What is on its way to the others must never arrive.
            machine.kill()
        for start in [m.launch() for m in rack.machines]:
            start.result()
        rack.in_service()
        until('the segment is old enough to be judged', lambda: time.monotonic() > named + IN_FLIGHT_S)
        scan(rack)
        check(total(rack, 'mend_blobs_short') > 0, 'the half-written segment was seen')
        check(lost(b) == [], lost(b))
        check(not findings(c, 'data_unavailable'), c.health())
    with report.test('with a machine down nothing is listed, and the restored replica makes a quorum'):
        c.kill()
        check(lost(a) == [], 'before the others know')
        until('it is down', lambda: findings(a, 'node_down'))
        check(lost(a) == [], lost(a))
        client = b.client()
        for name, body in bodies.items():
            check(client.call('GET', '/rot/' + name)[2] == body, name)
        headers = client.call('HEAD', '/rot')[1]
        check(int(headers['x-container-bytes-used']) == sum(map(len, bodies.values())), headers)
        c.start()
        rack.in_service()
    with report.test('a volume that has lost an acknowledged segment is reported'):
        for at in range(0, 3 * MIB // 4, MIB // 4):
            check(sum(flip(d + '/volumes/*', first[at + 64:at + 96]) for m in rack.machines for d in m.drives) == 1)
        a.command('scrub', 'start')
        until('it is listed', lambda: lost(a) == [('lost', 'volume', volume)])
        scan(rack)
        until('it is an error', lambda: findings(c, 'data_unavailable'))


def main():
    enclose()
    settings = {'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false'}
    with Rack(drive_mib=256, settings=settings, logs='health_truth') as rack:
        test_probes(rack)
        test_volumes(rack, test_damaged_records(rack))
    report.exit()


main()
