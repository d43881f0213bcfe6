#!/usr/bin/env tests/python
"""Three proxies keep one ledger of usage through the death of each, and it has the meters that need more than `dev`."""
import json
import os
import time
import urllib.request

from testkit.cinder import Api
from testkit.cloud import Report, check, payload, until, until_seen
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.lab import Lab, on
from testkit.members import start, wait

os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
VOLUME, MIB = 'volume:replicated-3', 1 << 20
report = Report()


def amounts(machine):
    projects = json.loads(on(machine, 'usage', '--month', 'this', '--json'))['projects']
    return projects[0]['amounts'] if projects else {}


def levels(machine, gib):
    """Each meter's level, from its growth beside that of volumes of this size."""
    before = until_seen('the volume', lambda: amounts(machine), lambda seen: VOLUME in seen)
    after = until_seen('a step', lambda: amounts(machine), lambda seen: seen[VOLUME] > before[VOLUME])
    hours = (after[VOLUME] - before[VOLUME]) / gib
    return {meter: (after[meter] - before.get(meter, 0)) / hours for meter in after}


with Lab() as lab, report.test('hours and requests are counted once, whichever proxy dies'):
    machines = [lab.machine(name, 512) for name in 'abc']
    lab.form(machines, '--policies', 'replicated-3', roles='control storage proxy')
    began, requests = time.monotonic(), 0
    Api(machines[0], password=lab.password).volume(size=2)
    made = time.monotonic()
    for dying, witness in zip(machines, machines[1:] + machines[:1]):
        for machine in machines:
            client = lab.client(machine)
            check(all(client.call('HEAD')[0] == 204 for _ in range(9)))
            requests += 10
        until_seen('the requests', lambda: amounts(witness), lambda seen: seen.get('requests') == requests)
        dying.process.kill()
        until('the others store a record', lambda: on(witness, 'prices', 'cpu=1'))
        levels(witness, 2)
        wait(start(dying))
    least = time.monotonic() - made
    levels(machines[0], 2)
    seen = amounts(machines[0])
    check(least - 3 < seen[VOLUME] * 3600 / 2 < time.monotonic() - began and seen['requests'] == requests, seen)

clock = Clock()
s3 = FakeS3(clock.now)
s3.make('vault')
with faulty_site(clock, s3) as site:
    volume = site.filled(payload(1, 4 * MIB))
    gib = volume['size']

    def await_level(meter, low, high):
        until_seen(meter, lambda: levels(site.cloud, gib), lambda seen: low < seen.get(meter, 0) < high, 90)

    with report.test('snapshots and shares count with their sizes'):
        site.api.snapshot(volume['id'])
        await_level('snapshot', gib - 0.001, gib + 0.001)
        urllib.request.urlopen(urllib.request.Request(
            site.api.base + '/share/v2/shares', json.dumps({'share': {'size': 3, 'share_proto': 'NFS'}}).encode(),
            {'X-Auth-Token': site.api.token, 'Content-Type': 'application/json'})).close()
        await_level('share:replicated-3', 2.999, 3.001)
    with report.test('backups of volumes and buckets count under their target'):
        site.send(volume)
        await_level('target-backup:far', 3.9 / 1024, 4.2 / 1024)
        swift = site.cloud.client()
        check(swift.call('PUT', '/box')[0] == swift.call('PUT', '/box/a', payload(2, 16 * MIB))[0] == 201)
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--all')
        await_level('target-backup:far', 19.9 / 1024, 24.5 / 1024)  # Protection backs the volume up again.
report.exit()
