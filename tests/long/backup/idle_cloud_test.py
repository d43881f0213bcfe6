#!/usr/bin/env tests/python
"""The rounds of a protected cloud read no volume or bucket that has not changed, and still notice every change."""
import time
from pathlib import Path

from testkit import idle_cloud
from testkit.bucket_series import catalog
from testkit.cloud import Report, check, counter, payload, until, until_seen
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site

COUNT = 100
ROUND_S = 65    # Holds a scan of the buckets, and several passes over the disks.
NOTICE_S = 200  # The documented three minutes, and the backup.
report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
vault = s3.make('vault')


def rows_read_in_a_round():
    """Health's probes read about 40."""
    def total():
        return counter(site.cloud, 'row_reads') + counter(site.cloud, 'row_scan_rows')
    before = total()
    time.sleep(ROUND_S)
    return total() - before


def snapshots():
    """How many each bucket has at the target."""
    key = Path(site.cloud.data, 'recovery-key').read_bytes()
    bodies = {name: version.body for name, version in vault.current('bucket-catalog/').items()}
    return {name: len(record.each(7)) for name, record in catalog(key, bodies).items()}


with faulty_site(clock, s3) as site:
    with report.test('an idle round reads fewer rows than there are volumes or buckets', essential=True):
        volumes = idle_cloud.fill(site.cloud, COUNT)
        site.run('protect', 'start', 'far', '--project', 'admin')
        until_seen('an idle round', rows_read_in_a_round, lambda rows: rows < COUNT, 0, 4)
    with report.test('a new object, a deletion, a setting and a new bucket are backed up, and nothing else'):
        had, swift = snapshots(), site.cloud.client()
        check(swift.call('PUT', '/bucket-1/new', b'new')[0] == 201)
        check(swift.call('DELETE', '/bucket-2/object')[0] == 204)
        check(swift.call('POST', '/bucket-3', headers={'X-Container-Meta-Colour': 'red'})[0] == 204)
        check(swift.call('PUT', '/late')[0] == 201)
        wanted = had | {f'bucket-{number}': 2 for number in (1, 2, 3)} | {'late': 1}
        until_seen('the changes are at the target', snapshots, lambda now: now == wanted, NOTICE_S)
    with report.test('a change is backed up while the account stays the same'):
        check(site.cloud.client().call('PUT', '/bucket-4/new', b'new')[0] == 201)
        until('the change is at the target', lambda: snapshots()['bucket-4'] == 2, NOTICE_S)
    with report.test('the totals of disks follow a new volume'):
        needed = counter(site.cloud, 'disk_needed_bytes')
        site.filled(payload(1, 8 << 20))
        until('the volume counts', lambda: counter(site.cloud, 'disk_needed_bytes') >= needed + (8 << 20), 90)
report.exit()
