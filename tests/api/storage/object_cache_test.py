#!/usr/bin/env tests/python
"""The read cache of objects spares the drives, never serves old bytes, and gives way to volumes."""
import os
import re

from testkit.cinder import Api
from testkit.cloud import Cloud, Nodes, Report, check, payload, until
from testkit.full_hosts import reload
from testkit.nbd_client import Disk
from testkit.small_drives import metrics

MIB = 1 << 20
SHARED_BYTES = (512 - 192) * MIB * 9 // 10
report = Report()


def metric(name):
    return int(re.search(rf'^ringstack_{name} (\d+)$', metrics(cloud.base), re.M)[1])


def put(name, data):
    check(client.call('PUT', '/c/' + name, data)[0] == 201)


def get(name, data, **headers):
    """Returns the cache's hits."""
    before = metric('object_cache_hits_total')
    status, _, body = client.call('GET', '/c/' + name, headers=headers)
    check(status in (200, 206) and body == data, f'GET {name}: {status}')
    return metric('object_cache_hits_total') - before


with Cloud('--no-compute', '--memory', '512M', '--loops', '3', '--policy', 'ec-4-2') as cloud:
    client = cloud.client()
    check(client.call('PUT', '/c')[0] == 201)

    with report.test('a second GET is served from memory, on any loop'):
        data = payload(1, 2 * MIB + 99)
        put('o', data)
        check(get('o', data) == 0)
        for client in [cloud.client() for _ in range(4)]:
            check(get('o', data) == 3)
        check(get('o', data[5:], Range='bytes=5-') == 2)

    with report.test('an overwrite and a delete show at once'):
        data = payload(2, 2 * MIB + 99)
        put('o', data)
        check(get('o', data) == 0 and get('o', data) == 3)
        check(client.call('DELETE', '/c/o')[0] == 204 and client.call('GET', '/c/o')[0] == 404)

    with report.test("a backup's verification reads the drives every time"):
        api = Api(cloud)
        volume = api.volume()['id']
        with Disk(cloud.base + 9, volume) as disk:
            disk.write(0, payload(5, MIB))
        backup = '/backups/' + api.ok(202, 'POST', '/backups', {'backup': {'volume_id': volume}})['backup']['id']
        until('the backup is made', lambda: api.ok(200, 'GET', backup)['backup']['status'] == 'available')
        before = metric('object_cache_misses_total'), metric('object_cache_hits_total')
        api.ok(202, 'POST', backup + '/action', {'ringstack-verify': {}})
        until('it is verified', lambda: api.ok(200, 'GET', backup)['backup'].get('ringstack:verified_at'))
        check((metric('object_cache_misses_total'), metric('object_cache_hits_total')) == before)

    with report.test('an object above 32 MiB is not cached'):
        data, before = payload(3, 32 * MIB + 1), metric('object_cache_bytes')
        put('large', data)
        check(get('large', data) == 0 and get('large', data) == 0 and metric('object_cache_bytes') == before)

    with report.test("it borrows the share of the volumes' cache until they need it"):
        data = payload(4, 24 * MIB)
        for name in 'ab':
            put(name, data)
            get(name, data)
        check(SHARED_BYTES * .10 < metric('object_cache_bytes') <= SHARED_BYTES * .13, metric('object_cache_bytes'))
        volume = Api(cloud).volume()['id']
        with Disk(cloud.base + 9, volume) as disk:
            for at in range(0, 40 * MIB, MIB):
                disk.write(at, data[:MIB])
        with Disk(cloud.base + 9, volume) as disk:
            for at in range(0, 40 * MIB, MIB // 8):
                disk.read(at, MIB // 8)
            until('objects give way', lambda: metric('object_cache_bytes') <= SHARED_BYTES * .04, 30)
        get('b', data)

os.environ['RINGSTACK_OBJECT_CACHE'] = 'yes'
with Nodes() as cloud, report.test('fragments from other nodes are cached, and read anew after a reload'):
    client, data = cloud.client(), payload(6, 3 * MIB)
    check(client.call('PUT', '/c', headers={'X-Storage-Policy': 'ec-4-2'})[0] == 201)
    put('o', data)
    check(get('o', data) == 0 and get('o', data) == 3)
    reload(cloud.processes[1])
    client = cloud.client()
    check(get('o', data) == 0)
    cloud.processes[2].kill()
    check(get('o', data) == 3)

report.exit()
