#!/usr/bin/env tests/python
"""A GET of several ranges delivers them all, although the object is deleted while the first one is sent."""
import http.client

from testkit.cloud import Report, check, payload, until
from testkit.hosts import enclose
from testkit.rack import Rack

MIB = 1 << 20
DATA = payload(1, MIB) * 65   # Two blobs.

enclose()
report = Report()
with Rack(policies='ec-4-2', settings={'gc-grace': '5'}, logs='ranges_overwrite') as rack:
    def total(name):
        return sum(machine.counter(name) for machine in rack.machines)

    client = rack.machines[0].client()
    check(client.call('PUT', '/c')[0] == client.call('PUT', '/c/o', DATA)[0] == 201)
    with report.test('the blobs of later ranges stay'):
        reader = http.client.HTTPConnection(client.host, client.port, 60)
        reader.request('GET', client.path + '/c/o',
                       headers={'X-Auth-Token': client.token, 'Range': f'bytes=0-{60 * MIB},{64 * MIB}-'})
        answer = reader.getresponse()
        check(client.call('DELETE', '/c/o')[0] == 204)
        until('garbage collection has met a pin', lambda: total('gc_blobs_pinned') > 0)
        check(DATA[-MIB:] in answer.read()[-MIB - 100:])
report.exit()
