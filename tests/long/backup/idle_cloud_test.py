#!/usr/bin/env tests/python
"""The rounds of a protected cloud read no volume or bucket that has not changed, and still notice every change."""
import time
from pathlib import Path

from testkit import idle_cloud
from testkit.bucket_series import catalog
from testkit.cinder import Api
from testkit.cloud import Report, check, counter, payload, until, until_seen
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.keystone import demo_password

COUNT = 40
PASSES_S = 25   # Holds two passes over the disks, and two searches for filled ones.
report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
vault = s3.make('vault')


def count(name):
    return counter(site.cloud, name)


def await_scan():
    """Returns how many buckets the next scan reads."""
    scans, reads = count('protection_scans'), count('protection_scan_reads')
    until('a scan', lambda: count('protection_scans') > scans, 180)
    return count('protection_scan_reads') - reads


def rows_read_in_passes():
    """Health's probes read about 10."""
    before = count('row_reads')
    time.sleep(PASSES_S)
    return count('row_reads') - before


def swift(method, path, body=None, **headers):
    client = site.cloud.client()
    status = client.raw(method, '/v1/AUTH_' + path, body, {'X-Auth-Token': client.token, **headers})[0]
    check(status // 100 == 2)


def snapshots():
    """How many each bucket has at the target."""
    key = Path(site.cloud.data, 'recovery-key').read_bytes()
    bodies = {name: version.body for name, version in vault.current('bucket-catalog/').items()}
    return {name: len(record.each(7)) for name, record in catalog(key, bodies).items()}


with faulty_site(clock, s3) as site:
    admin, demo = site.api.project, Api(site.cloud, 'demo', demo_password(site.cloud)).project
    with report.test('passes over the disks read fewer rows than there are volumes', essential=True):
        idle_cloud.fill(site.cloud, COUNT)
        for name in 'quiet', 'changed':
            swift('PUT', f'{demo}/{name}')
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--all')
        site.pass_time(600)   # Past the pause between two backups of a bucket.
        check(await_scan() >= COUNT)   # Their backups have changed them.
        until_seen('idle passes', rows_read_in_passes, lambda rows: rows < COUNT, 0, 3)
    with report.test('a scan reads only the buckets that have changed, and they are backed up'):
        had, needed = snapshots(), count('disk_needed_bytes')
        swift('PUT', admin + '/bucket-1/new', body=b'new')
        swift('DELETE', admin + '/bucket-2/object')
        swift('POST', admin + '/bucket-3', **{'X-Container-Meta-Colour': 'red'})
        swift('PUT', demo + '/changed/new', body=b'new')
        swift('PUT', demo + '/late')
        site.filled(payload(1, 8 << 20))
        check(await_scan() < COUNT / 4)
        wanted = {name: had[name] + 1 for name in ('bucket-1', 'bucket-2', 'bucket-3', 'changed')} | {'late': 1}
        until_seen('the changes are at the target', snapshots, lambda now: wanted.items() <= now.items(), 90)
    with report.test('the totals of disks follow a new volume'):
        until('the volume counts', lambda: count('disk_needed_bytes') >= needed + (8 << 20), 90)
report.exit()
