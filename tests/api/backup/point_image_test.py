#!/usr/bin/env tests/python
"""Protection sends the image of a snapshot point to the target only if the point lasts."""
import json

from testkit import nova
from testkit.cloud import Cloud, Report, check, counter, until
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, FaultySite
from testkit.hosts import FAULTS
from testkit.recovery import reaches, stored

POINTS = 14
STEPS_PER_POINT = 15    # A status takes about 10. A search through all points would add 9.


def new_server():
    flavor = site.nova.ok(200, 'POST', '/flavors', {'flavor': {'name': 'min', 'vcpus': 1, 'ram': 64, 'disk': 1}})
    body = {'name': 'web', 'flavorRef': flavor['flavor']['id'], 'imageRef': nova.image(site.nova), 'networks': 'none'}
    server = site.nova.ok(202, 'POST', '/servers', {'server': body}, version='2.37')['server']['id']
    reaches(site.nova, '/servers/' + server, 'ACTIVE')
    return server


def new_point(name):
    body = {'recovery_point': {'server_id': server, 'method': 'snapshot', 'name': name}}
    point = site.nova.ok(202, 'POST', '/recovery-points', body)['recovery_point']['id']
    reaches(site.nova, '/recovery-points/' + point, 'available')


def backup_status(name):
    return [backup['status'] for backup in stored(site.nova, 'backups') if (backup['name'] or '').startswith(name)]


def steps_of_status():
    before = counter(cloud, 'control_index_steps')
    site.run('protect', 'status')
    return counter(cloud, 'control_index_steps') - before


report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
s3.make('vault')
cloud = Cloud()
cloud.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': clock.file.name}
with cloud:
    with report.test('a project with a server is protected', essential=True):
        site = FaultySite(cloud, clock, s3)
        server = new_server()
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--all')
    with report.test("a new point's image gets no backup, and does not count as unprotected"):
        new_point('first')
        nova.image(site.nova, 'later')
        until('a later image has its backup', lambda: backup_status('later') == ['available'])
        check(backup_status('first') == [])
        check('first' not in str(json.loads(site.run('protect', 'status', '--json'))['unprotected']))
    with report.test('protect now includes the image'):
        site.run('protect', 'now')
        check(backup_status('first') == ['available'])
    with report.test('the image of a point that has lasted an hour gets a backup'):
        new_point('second')
        site.pass_time(3660)
        until('it has its backup', lambda: backup_status('second') == ['available'])
    with report.test('a new image costs the same however many points its project has'):
        for number in range(POINTS):
            new_point(f'many {number}')
        steps = min(steps_of_status() for _ in range(5))
        check(steps < POINTS * STEPS_PER_POINT)
report.exit()
