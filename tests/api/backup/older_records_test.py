#!/usr/bin/env tests/python
"""A restore of an older control store loses no protected backup, and moves no keep-until date back."""
import tarfile
from pathlib import Path

from testkit.bucket_series import catalog
from testkit.cloud import TOP, Report, check, until_seen
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.kept_backups import new_volume, switch_backups
from testkit.recovery import answer, points
from testkit.restores import newest, restore

BUCKETS = 'known', 'newer', 'deleted'
report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
vault = s3.make('vault')


def swift(method, path, body=None):
    status, _, data = site.cloud.client().call(method, '/' + path, body)
    check(status < 300, path)
    return data


def dates():
    return {one['id']: one['keep_until'] or '' for one in answer(site.nova, 'backup', 'list')}


def buckets_in_catalog(recovery_key, objects):
    return tuple(name for name in BUCKETS if name in catalog(recovery_key, objects))


def await_run(volume, condition):
    until_seen('the run', lambda: points(site.nova, 'source_id=' + volume['id'])[0], condition)


with faulty_site(clock, s3) as site:
    swift('PUT', 'known')
    volume = new_volume(site.nova, 'gone')
    site.run('protect', 'start', 'far', '--project', 'admin')
    older = site.save_store()
    site.api.delete('/volumes/' + volume['id'])
    for bucket in BUCKETS:
        swift('PUT', bucket)
        swift('PUT', bucket + '/object', b'good')
    site.run('protect', 'now')
    good, promised = [newest(site.nova, bucket) for bucket in BUCKETS], dates()
    for bucket in BUCKETS:
        swift('DELETE', bucket + '/object')
    swift('DELETE', 'deleted')
    with report.test('the catalog has the format of its sample'):
        with tarfile.open(Path(TOP, 'tests/compat/bucket-catalog.tar.gz')) as archive:
            sample = {member.name: archive.extractfile(member).read() for member in archive}
        written = {name: version.body for name, version in vault.current().items()}
        check(buckets_in_catalog(sample['recovery-key'], sample) == BUCKETS)
        check(buckets_in_catalog(Path(site.key).read_bytes(), written) == BUCKETS)
    for version in vault.current('bucket-catalog/').values():
        version.listed = False
    site.restore_store(older)
    with report.test('while the listing of the catalog is empty, new backups push out no earlier one'):
        site.run('protect', 'now')
        check(good[0]['id'] in dates() and good[1]['id'] in dates())
    with report.test('every backup is listed again, with at least its date'):
        s3.catch_up()
        site.run('protect', 'now', '--detach')
        until_seen('the dates', dates, lambda now: all(now.get(name, '') >= date for name, date in promised.items()))
    with report.test('the newer backups of buckets restore'):
        for backup in good:
            check(swift('GET', restore(site.nova, backup)['name'] + '/object') == b'good')
    with report.test('an erased bucket leaves the catalog'):
        site.run('protect', 'stop', '--all')
        site.run('protect', 'erase', '--project', 'admin', '--yes')
        check(not vault.current('bucket-'))
    with report.test('a run that the older store knows as unfinished gets a date when it fails'):
        volume = new_volume(site.nova, 'unfinished')
        site.run('protect', 'start', 'far', '--project', 'admin')
        switch_backups(site, 'disable')
        site.run('protect', 'now', '--detach')
        await_run(volume, lambda point: point['fail_reason'])
        site.restore_store(site.save_store())
        site.api.delete('/volumes/' + volume['id'])
        await_run(volume, lambda point: point['status'] == 'error' and point['keep_until'])
report.exit()
