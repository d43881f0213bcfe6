#!/usr/bin/env tests/python
"""A backup whose keep-until date passes during its restore stays until the restore has ended."""
from testkit import nova
from testkit.cloud import Report, check, until
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.recovery import answer, reaches
from testkit.restores import newest, restore


def backups():
    return [one for one in answer(site.nova, 'backup', 'list') if one['source_name'].startswith(('held', 'free'))]


def await_sources(*wanted):
    site.run('protect', 'now', status=None)
    until(backups, lambda: sorted(one['source_name'] for one in backups()) == list(wanted), pause=1)


report, clock = Report(), Clock()
far = FakeS3(clock.now)
far.make('vault')
with faulty_site(clock, far) as site, report.test('only the backups that are being restored outlast their dates'):
    swift = site.cloud.client().login()
    for path in '/held', '/held/a', '/free', '/free/a':
        swift.call('PUT', path, b'data' if path.endswith('a') else None)
    images = [nova.image(site.nova, name) for name in ('held image', 'free image')]
    site.run('target', 'set', 'far', '--all-projects')
    site.run('protect', 'start', 'far', '--all')
    for path in '/held/a', '/held', '/free/a', '/free':
        check(swift.call('DELETE', path)[0] == 204)
    for image in images:
        site.nova.ok(204, 'DELETE', '//v2/images/' + image, service='image')
    swift.call('PUT', '/into')
    site.run('protect', 'now')
    until('the deletions are noticed', lambda: all(one['source_deleted_at'] for one in backups()))
    image = newest(site.nova, 'held image')
    far.refuse = lambda method, key, query: (
        method == 'GET' and ('bucket-backups/' in key or image['id'] in key) and (503, 'ServiceUnavailable'))
    begun = [restore(site.nova, newest(site.nova, 'held'), '--in-place', '--name', 'into', '--detach'),
             restore(site.nova, image, '--detach')]
    site.pass_time(40 * 86400)
    await_sources('held', 'held image')
    far.refuse = None
    for one in begun:
        check(reaches(site.nova, '/restores/' + one['id'], 'completed', 'error')['status'] == 'completed')
    check(site.cloud.client().login().call('GET', '/into/a')[2] == b'data')
    until(backups, lambda: not any(one['source_deleted_at'] for one in backups()), pause=1)
report.exit()
