#!/usr/bin/env tests/python
"""A real cloud's usage by month agrees with the test's own counts, across a kill and the deletion of a project."""
import csv
import io
import json
import os
import subprocess
import time

from testkit import cinder
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until, until_seen
from testkit.glance import Api
from testkit.keystone import demo_password

os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
MIB, GIB = 1 << 20, 1 << 30
VOLUME = 'volume:replicated-3'
report = Report()


def run(cloud, *args):
    done = subprocess.run([PROGRAM, *args, '--data', cloud.data], capture_output=True, text=True, timeout=120)
    check(done.returncode == 0, done.stderr)
    return done.stdout


def project(cloud, name):
    """A test that runs across the end of a month fails."""
    found = json.loads(run(cloud, 'usage', '--month', 'this', '--json'))['projects']
    return next((p for p in found if p['name'] == name), {'amounts': {}})


def levels(cloud, name, meter, level):
    """The growth of each meter, in the time in which `meter` grows by `level` hours."""
    before = project(cloud, name)['amounts']
    after = until_seen('a step', lambda: project(cloud, name)['amounts'], lambda now: now[meter] > before[meter])
    hours = (after[meter] - before[meter]) / level
    return {m: round((after[m] - before.get(m, 0)) / hours, 6) for m in after if after[m] != before.get(m)}


def await_levels(cloud, name, meter, wanted):
    until('the meter runs', lambda: meter in project(cloud, name)['amounts'])
    until_seen('the levels', lambda: levels(cloud, name, meter, wanted[meter]), lambda seen: seen == wanted, 30)


def await_requests(cloud, name, count):
    return until_seen('the requests', lambda: project(cloud, name)['amounts'],
                      lambda amounts: amounts.get('requests') == count, 30)


def test_counts(cloud, password):
    began = time.monotonic()
    cinder.Api(cloud, 'demo', password).volume(size=7)
    made = time.monotonic()
    swift = cloud.client().login('demo:demo', password)
    with report.test("requests and bytes count for the bucket's project, but not those that it refuses", True):
        check(swift.call('PUT', '/box', headers={'X-Container-Read': '.r:*', 'X-Storage-Policy': 'ec-4-2'})[0] == 201)
        check(swift.call('PUT', '/box/a', payload(1, 4 * MIB))[0] == 201)
        check(swift.call('PUT', '/volumebackups')[0] == swift.call('PUT', '/volumebackups/a', bytes(MIB))[0] == 201)
        for _ in range(5):
            check(len(swift.raw('GET', swift.path + '/box/a')[2]) == 4 * MIB)
            check(swift.raw('GET', '/info')[0] == 200 and swift.raw('GET', swift.path + '/volumebackups/a')[0] == 401)
        sent = await_requests(cloud, 'demo', 10)['sent'] * GIB  # With the login.
        check(20 * MIB < sent < 20.2 * MIB, sent)
    with report.test('each resource counts with its size, and under its policy'):
        neutron = Api(cloud, 'demo', password, rank=4)
        public, = neutron.ok(200, 'GET', '/v2.0/networks?name=public')['networks']
        neutron.ok(201, 'POST', '/v2.0/floatingips', {'floatingip': {'floating_network_id': public['id']}})
        await_levels(cloud, 'demo', VOLUME, {VOLUME: 7, 'floating-ip': 1, 'object:ec-4-2': round(4 / 1024, 6),
                                             'backup:replicated-3': round(1 / 1024, 6)})
    with report.test('a stop books the last requests, and the hours go on across a kill'):
        check(swift.call('HEAD', '/box')[0] == 204)
        cloud.process.stop()
        cloud.start()
        cloud.process.kill()
        cloud.start()
        levels(cloud, 'demo', VOLUME, 7)
        least = time.monotonic() - made
        levels(cloud, 'demo', VOLUME, 7)
        amounts = project(cloud, 'demo')['amounts']
        seconds = amounts[VOLUME] * 3600 / 7
        check(least - 3 < seconds < time.monotonic() - began + 1 and amounts['requests'] == 11, (least, amounts))


def test_payer(cloud):
    with report.test("a read of a link counts for the link's project, whatever other bucket it opens"):
        admin, demo = cloud.client(), 'AUTH_' + project(cloud, 'demo')['id']
        link = {'X-Symlink-Target': 'box/a', 'X-Symlink-Target-Account': demo}
        check(admin.call('PUT', '/box')[0] == admin.call('PUT', '/box/link', b'', link)[0] == 201)
        check(len(admin.call('GET', '/box/link')[2]) == 4 * MIB)
        until_seen('the bytes', lambda: project(cloud, 'admin')['amounts'],
                   lambda amounts: amounts.get('sent', 0) * GIB > 4 * MIB, 15)


def test_prices(cloud):
    admin = Api(cloud, rank=11)
    with report.test('prices give costs, and hold from their month on'):
        check(project(cloud, 'demo')['cost'] is None and 'COST' not in run(cloud, 'usage', '--month', 'this'))
        run(cloud, 'prices', '--month', 'last', '--currency', 'EUR', 'volume=7300/month', 'requests=1', 'sent=5')
        run(cloud, 'prices', 'requests=500/1000', 'sent=none', 'device:Tesla_T4=2')
        check(admin.ok(200, 'GET', '/api/cluster/prices')['prices'] ==
              {'volume': 10, 'requests': 0.5, 'device:tesla-t4': 2})
        check(json.loads(run(cloud, 'prices', '--month', 'last', '--json'))['prices']['requests'] == 1)
        demo = project(cloud, 'demo')
        check(abs(demo['cost'] - 10 * demo['amounts'][VOLUME] - 5.5) < 1e-9, demo)
        table = run(cloud, 'usage', '--month', time.strftime('%b %Y', time.gmtime()))
        lines = [line.split() for line in table.splitlines()]
        check(['requests', '11', 'requests', '5.50', 'Default/demo'] in lines, lines)


def test_deleted_project(cloud):
    with report.test('a deleted project keeps its usage and its last name, which is text in CSV'):
        identity = Api(cloud, rank=0)
        demo = project(cloud, 'demo')['id']
        identity.ok(200, 'PATCH', '/v3/projects/' + demo, {'project': {'name': '=1+1'}})
        until('it is renamed', lambda: 'id' in project(cloud, '=1+1'))
        run(cloud, 'project', 'remove', demo, '--yes')
        gone = project(cloud, '=1+1')
        check(gone['deleted'] and gone['amounts']['requests'] == 11, gone)
        rows = list(csv.DictReader(io.StringIO(run(cloud, 'usage', '--month', 'this', '--csv', '--project', '=1+1'))))
        check({(row['project'], row['project_id']) for row in rows[-1:]} == {("'=1+1", demo)}, rows)
        check(sum(float(row['cost']) for row in rows if row['meter'] == 'requests') == 5.5, rows)


def main():
    with Cloud() as cloud:
        password = demo_password(cloud)
        test_counts(cloud, password)
        test_payer(cloud)
        test_prices(cloud)
        test_deleted_project(cloud)
    report.exit()


if __name__ == '__main__':
    main()
