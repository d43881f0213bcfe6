#!/usr/bin/env tests/python
"""The protection of a project over months: what is kept, deleted, repaired and locked, and that it can be recovered."""
import concurrent.futures
import json
import subprocess
import tempfile
from pathlib import Path

from testkit import protection
from testkit.cloud import PROGRAM, check, payload, until, until_seen
from testkit.fake_s3 import DAY_S, KEYS, Bucket, FakeS3
from testkit.faulty_site import flip, run_cases
from testkit.nova import demo_of, image
from testkit.recovery import points, stored

SIZE = 50000


def chunks(vault):
    return {key: version for key, version in vault.current('bucket-backups/').items() if len(version.body) > SIZE}


def put(site, path, body=None):
    check(site.cloud.client().call('PUT', path, body)[0] in (201, 202))


def next_day(site, days=1):
    site.pass_time(days * DAY_S + 60)
    site.run('protect', 'now')


def rehearsed(site, s3, path):
    """The backup is named, since it is from that cloud's future."""
    with tempfile.TemporaryDirectory() as safe, protection.ProtectedCloud() as stage:
        Path(safe, 'secret').write_text(KEYS['secret'])
        newest = max(s3.buckets['vault'].current('control-store/')).split('/')[-1]
        stage.run('cluster', 'recover', newest, '--rehearsal', '--recovery-key', site.key, '--endpoint', s3.url,
                  '--bucket', 'vault', '--prefix', 'site', '--access-key', KEYS['access'],
                  '--secret-key-file', safe + '/secret')
        return stage.client().call('GET', path)[2]


def test_rotation(site, s3, vault):
    """A bucket that is overwritten daily keeps a month at the target, whatever the listings lack"""
    put(site, '/c')
    put(site, '/c/stays', payload('stays', SIZE))
    site.run('protect', 'start', 'far', '--project', 'admin')
    stays, = chunks(vault)
    for day in range(50):
        s3.lagging = day % 10 > 6
        if not s3.lagging:
            s3.catch_up()
        put(site, '/c/changes', payload(day, SIZE))
        next_day(site)
        second = int(site.clock.now())   # A sweep waits for records from a later second than the bucket's backup.
        until('the second is over', lambda: int(site.clock.now()) > second)
        site.run('cluster', 'backups', '--now')
        check(stays in chunks(vault) and len(chunks(vault)) >= min(day + 2, 31), day)
    s3.catch_up()
    check(len(chunks(vault)) < 48)
    check(rehearsed(site, s3, '/c/changes') == payload(49, SIZE))


def test_repair(site, s3, vault):
    """Damage at the target is sent again without a command, and an outage is named and deletes nothing"""
    put(site, '/repaired')
    site.run('protect', 'start', 'far', '--project', 'admin')
    before = chunks(vault)
    put(site, '/repaired/o', payload('o', SIZE))
    site.run('protect', 'now')
    key, = chunks(vault).keys() - before.keys()
    damaged = chunks(vault)[key]
    flip(damaged)
    s3.outage, kept = (404, 'NoSuchBucket'), set(vault.current())
    site.pass_time(22 * DAY_S)
    until('health names the bucket', lambda: "bucket 'repaired'" in site.warnings().get('unprotected', ''), 150)
    check(set(vault.current()) == kept)
    s3.outage = None
    until('it is sent again', lambda: chunks(vault)[key] is not damaged)
    site.warns('unprotected', False)
    site.run('protect', 'now')
    check(rehearsed(site, s3, '/repaired/o') == payload('o', SIZE))


def test_failing(site, s3, vault):
    """Backups that fail for days lose nothing that they have sent, and a stale listing stands for no chunk"""
    site.run('protect', 'start', 'far', '--project', 'admin')
    next_day(site, 31)
    before = chunks(vault).keys()
    put(site, '/failing')
    site.run('protect', 'now')
    known, refused = set(vault.current('bucket-backups/')), []

    def sent():
        return {key: version for key, version in chunks(vault).items() if key not in before}

    def refuse_pages(method, key, query):
        if method == 'PUT' and 'bucket-backups/' in key and key not in known | sent().keys() and len(sent()) == 2:
            refused.append(key)
            return 403, 'AccessDenied'

    def fail_twice():
        """The command itself would wait a minute for the retries."""
        refused.clear()
        with subprocess.Popen([PROGRAM, 'protect', 'now', '--json', '--data', site.cloud.data]) as command:
            until('the backup fails', lambda: len(refused) > 1, 90)
            command.kill()
    s3.refuse = refuse_pages
    put(site, '/failing/o', payload('o', (4 << 20) + SIZE))
    fail_twice()
    (kept, version), (lost, _) = sent().items()
    site.run('cluster', 'backups', '--now')
    site.pass_time(3 * DAY_S)
    fail_twice()
    check(sent()[kept] is version)
    with s3.lock:
        stale = Bucket(keys=dict(vault.keys))
        s3.listing = lambda bucket, query: FakeS3.listing(s3, stale, query)
        del vault.keys[lost]
        s3.refuse = None
    site.run('protect', 'now')
    del s3.listing
    check(sent().keys() == {kept, lost})


def test_verify(site, s3, vault):
    """A backup that is deleted while all at the target are verified is no failure"""
    volume = site.filled(b'data' * 1024)
    backups = [site.send(volume)['id'] for _ in range(2)]
    reading = []

    def hold_reads(method, key, query):
        if method == 'GET' and '/part-' in key:
            reading.append(key)
            return 503, 'SlowDown'
    s3.refuse = hold_reads
    with concurrent.futures.ThreadPoolExecutor() as pool:
        verifying = pool.submit(site.command, 'verify', '--target', 'far')
        until('the first is being read', lambda: reading)
        deleted, = (backup for backup in backups if backup not in reading[0])
        site.api.ok(202, 'DELETE', '/backups/' + deleted)
        s3.refuse = None
        check(deleted not in [backup['id'] for backup in verifying.result()[0]])
    site.command('verify', deleted, status=1)
    site.api.delete('/volumes/' + volume['id'])


def test_deleted(site, s3, vault):
    """The backups of what was deleted stay for 30 days, and then go"""
    site.run('protect', 'start', 'far', '--project', 'admin')
    before = set(chunks(vault))
    put(site, '/gone')
    put(site, '/gone/o', payload('gone', SIZE))
    volume, picture = site.filled(b'data' * 1024), image(site.nova)
    site.run('protect', 'now')
    key, = chunks(vault).keys() - before
    for path in '/gone/o', '/gone':
        check(site.cloud.client().call('DELETE', path)[0] == 204)
    site.api.ok(202, 'DELETE', '/volumes/' + volume['id'])
    site.nova.ok(204, 'DELETE', '//v2/images/' + picture, service='image')
    until('the volume is gone', lambda: not stored(site.nova, 'volumes'))
    site.run('protect', 'now')
    made = len(points(site.nova))   # Two, if the new volume's own first run came before 'protect now'.
    check(made in (1, 2), made)
    next_day(site, 29)
    check(key in chunks(vault) and len(points(site.nova)) == made and len(stored(site.nova, 'backups')) == made + 1)
    next_day(site, 2)
    until_seen('what is left', lambda: (key in chunks(vault), points(site.nova), stored(site.nova, 'backups'),
                                        site.nova.ok(200, 'GET', '/backup-schedules')['schedules']),
               lambda left: not any(left))


def test_removal(site, s3, vault):
    """A protected project can be removed, and after 30 days leaves no schedule, backup or warning"""
    demo = demo_of(site.cloud)
    site.run('target', 'set', 'far', '--all-projects')
    demo.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 1}}, service='volume')
    image(demo, visibility='private')
    until('the volume is made', lambda: stored(demo, 'volumes')[0]['status'] == 'available')
    site.run('protect', 'start', 'far', '--project', 'demo')
    check(len(stored(demo, 'backups')) == 2)
    site.run('project', 'remove', 'demo', '--yes')
    site.run('protect', 'start', 'far', '--all')
    next_day(site, 31)
    until_seen('what is left', lambda: json.dumps([
        site.nova.ok(200, 'GET', '/backup-schedules?all_tenants=1'), points(site.nova, 'all_tenants=1'),
        site.api.ok(200, 'GET', '/backups/detail?all_tenants=1'), site.run('protect', 'status', '--json'),
        site.warnings()]), lambda left: demo.project not in left, 90)


def test_lock(site, s3, vault):
    """What the newest backup of a bucket needs stays locked for the retention period"""
    vault.versioning, vault.lock_days = 'Enabled', 30
    site.run('protect', 'start', 'far', '--project', 'admin')
    before = set(chunks(vault))
    put(site, '/locked')
    put(site, '/locked/first', payload('first', SIZE))
    site.run('protect', 'now')
    for step, days in enumerate((1, 1, 1, 29, 40)):
        if step < 3:
            put(site, f'/locked/{step}', payload(step, SIZE))
        next_day(site, days)
        ends = [(version.locked_until - site.clock.now()) / DAY_S
                for key, version in chunks(vault).items() if key not in before]
        check(len(ends) == min(step, 2) + 2 and 30 < min(ends) and max(ends) < 36, ends)


def test_lock_unchanged(site, s3, vault):
    """An image and a bucket that never change stay locked, also if the default retention is set after their backups"""
    vault.versioning = 'Enabled'
    site.run('protect', 'start', 'far', '--project', 'admin')
    before = set(vault.current())
    put(site, '/unchanged')
    put(site, '/unchanged/o', payload('o', SIZE))
    picture = site.nova.ok(201, 'POST', '//v2/images', {'disk_format': 'raw', 'container_format': 'bare'},
                           service='image')['id']
    site.nova.ok(204, 'PUT', f'//v2/images/{picture}/file', raw=payload('image', SIZE), service='image',
                 headers={'Content-Type': 'application/octet-stream'})
    site.run('protect', 'now')
    backup, = (one['id'] for one in stored(site.nova, 'backups') if picture in one['name'])
    needed = set(vault.current(backup)) | chunks(vault).keys() - before
    check(len(needed) == 4, needed)   # The image's manifest, document and part, and the bucket's chunk.
    vault.lock_days = 30
    for days in 1, 1, 29, 40:
        site.pass_time(days * DAY_S + 60)
        until_seen('the days until the locks end',
                   lambda: [(vault.current()[key].locked_until - site.clock.now()) / DAY_S for key in needed],
                   lambda ends: 30 < min(ends) and max(ends) < 36, 150)
    s3.now = lambda: site.clock.now() + 10 * DAY_S   # A cloud whose clock is behind locks no longer for that.
    site.run('protect', 'now')
    site.pass_time(DAY_S + 60)
    until_seen('the days until the locks end, by the target',
               lambda: [(vault.current()[key].locked_until - s3.now()) / DAY_S for key in needed],
               lambda ends: 30 < min(ends) and max(ends) < 36, 150)
    s3.now = site.clock.now
    s3.denied = {'retention'}
    site.pass_time(15 * DAY_S)
    until('health names the image', lambda: picture in site.warnings().get('unprotected', ''))
    s3.denied = set()
    until('it is locked without a command', lambda: picture not in site.warnings().get('unprotected', ''))


run_cases(test_verify, test_rotation, test_repair, test_failing, test_deleted, test_removal, test_lock,
          test_lock_unchanged)
