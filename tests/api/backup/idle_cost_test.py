#!/usr/bin/env tests/python
"""The search for filled volumes reads only those that have changed. tests/long/backup/idle_cloud_test.py has the
rounds that take minutes."""
import json

from testkit import idle_cloud
from testkit.cloud import Report, check, counter, until_seen
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site

COUNT = 8
report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
s3.make('vault')


def unprotected():
    """A status begins with that search."""
    return [gap['id'] for gap in json.loads(site.run('protect', 'status', '--json'))['unprotected']]


def rows_read_by_status():
    before = counter(site.cloud, 'row_reads')
    check(unprotected() == [])
    return counter(site.cloud, 'row_reads') - before


with faulty_site(clock, s3) as site:
    with report.test('unchanged volumes are not read', essential=True):
        volumes = idle_cloud.fill(site.cloud, COUNT)
        site.run('protect', 'start', 'far', '--project', 'admin')
        site.pass_time(100)   # A point counts for some seconds, whatever is written.
        until_seen('fewer reads than volumes', rows_read_by_status, lambda reads: reads < COUNT / 2, 20)
    with report.test('a volume that was passed over is noticed as soon as it is filled'):
        site.fill({'id': volumes[3]}, 17 << 20)
        check(unprotected() == [volumes[3]])
report.exit()
