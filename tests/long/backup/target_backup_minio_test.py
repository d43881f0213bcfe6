#!/usr/bin/env tests/python
"""Backups of volumes and of the control store to a MinIO bucket with Object Lock, while the cloud and MinIO are killed
at random.

Needs `tools/install-deps migration`. SEED repeats the choices of a run."""
import contextlib
import hashlib
import json
import os
import random
import shutil
import subprocess
import tempfile
import time

from testkit.cinder import Api
from testkit.cinder_lab import MIB
from testkit.cloud import PROGRAM, Cloud, Report, check, until_seen
from testkit.keystone import demo_password
from testkit.minio import KEYS, Minio
from testkit.target_backups import TargetLab

ROUNDS, AREA = 6, 16 * MIB
OFFSETS = (0, 300 * MIB, 900 * MIB)  # In three parts.
SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
rng, report = random.Random(SEED), Report()


def digest(site, volume):
    return [hashlib.sha256(site.read(volume, AREA, offset)).hexdigest() for offset in OFFSETS]


def disturb(site, minio, path, status):
    """Kills either end once or twice while the job runs, and waits for its end. Returns how many kills hit it."""
    hits = 0
    for _ in range(rng.randint(1, 2)):
        time.sleep(rng.uniform(0, 0.6))
        hits += next(iter(site.api.call('GET', path)[1].values())).get('status') in ('creating', 'restoring-backup')
        if rng.random() < 0.5:
            site.restart()
        else:
            minio.kill()
            time.sleep(rng.uniform(0, 3))
            minio.start()
    site.api.until(path, status, looks=15000)
    return hits


def check_locks(minio, backup):
    """Every later backup needs the full one's objects."""
    def lock_ends(key):
        return minio.s3.get_object_retention(Bucket='vault', Key=key)['Retention']['RetainUntilDate']
    keys = [o['Key'] for o in minio.s3.list_objects_v2(Bucket='vault', Prefix='site/volume-backups/')['Contents']]
    manifest, = (key for key in keys if key.endswith(backup['id']))
    series = manifest.split('/')[-2]
    needed = [key for key in keys if f'/data/{series}/{series}/' in key or f'/{backup["id"]}/' in key]
    check('ringstack:lock_failure' not in backup and needed, backup)
    check(min(map(lock_ends, needed)) >= lock_ends(manifest))


def make_backups(site, minio):
    """Returns the contents of the backups that are kept, by path."""
    volume, kept, hits = site.api.volume(), {}, 0
    for number in range(ROUNDS):
        for offset in OFFSETS:
            size = AREA // 2 if number else AREA
            site.fill(volume, size, offset + 4096 * rng.randrange(1024), rng.getrandbits(32))
        site.scatter(volume, AREA, rng.getrandbits(32))
        contents, path = digest(site, volume), site.begin(volume, incremental=number > 0)
        hits += disturb(site, minio, path, 'available')
        check(site.show(path)['is_incremental'] == (number > 0), site.show(path))
        check_locks(minio, site.show(path))
        kept[path] = contents
        if len(kept) > 3:
            path = rng.choice(list(kept)[:-1])
            site.api.ok(202, 'DELETE', path)
            del kept[path]
            disturb(site, minio, path, None)
    print('# %d kills hit a running backup' % hits)
    check(hits > 0)
    return kept


def ringstack(cloud, *words):
    done = subprocess.run([PROGRAM, *words, '--data', cloud.data], input=KEYS['secret'], capture_output=True, text=True)
    check(done.returncode == 0, done)
    return done.stdout


def keys_of(minio, kind, prefix):
    return minio.s3.list_object_versions(Bucket='vault', Prefix='site/' + prefix).get(kind, [])


def back_up_records(cloud, minio):
    """Extra runs push out no backup before its keep-until date. Of three old ones, the first and the last stay."""
    def back_up():
        time.sleep(1)   # Names count seconds.
        listed = json.loads(ringstack(cloud, 'cluster', 'backups', '--now', '--json'))['destinations'][1]
        check(listed['error'] is None, listed)
        return [backup['name'] for backup in listed['backups']]
    made = [back_up()[0] for _ in range(8)]
    check(len(set(made)) == 8 and not keys_of(minio, 'DeleteMarkers', 'control-store/'), made)
    cluster, _, key = made[0].split('-')
    day = time.strftime('%Y%m%d', time.gmtime(time.time() - 3 * 86400))
    first, middle, last = (f'{cluster}-{day}T12000{second}Z-{key}' for second in range(3))
    for name in first, middle, last:
        minio.s3.copy_object(Bucket='vault', Key='site/control-store/' + name,
                             CopySource='vault/site/control-store/' + made[0])
    check({first, last, *made} <= set(back_up()))
    deleted = [marker['Key'] for marker in keys_of(minio, 'DeleteMarkers', 'control-store/')]
    check(deleted == ['site/control-store/' + middle], deleted)


def take_over(cloud, minio, key):
    cloud.process.stop()
    ringstack(cloud, 'cluster', 'restore', '--import', '--replace', '--reset-admin', '--recovery-key', key,
              '--endpoint', minio.url, '--bucket', 'vault', '--prefix', 'site', '--access-key', KEYS['access'],
              '--secret-key-file', '-')
    cloud.start()
    until_seen('the comparison', lambda: json.loads(ringstack(cloud, 'cluster', 'restore-report', '--json')),
               lambda seen: not seen['restore']['pending'])


def undo_deletion(cloud, minio, key, kept):
    """Somebody with the target's key deletes everything, and the operator removes the delete markers."""
    def statuses():
        ringstack(cloud, 'cluster', 'volume-backup', 'import', 'far', '--recovery-key', key, '--take-over')
        return {api.ok(200, 'GET', path)['backup']['status'] for path in kept}
    api = Api(cloud)
    names = [o['Key'] for o in minio.s3.list_objects_v2(Bucket='vault', Prefix='site/volume-backups/')['Contents']]
    for name in names:
        minio.s3.delete_object(Bucket='vault', Key=name)
    check(statuses() == {'error'})
    for marker in keys_of(minio, 'DeleteMarkers', 'volume-backups/'):
        minio.s3.delete_object(Bucket='vault', Key=marker['Key'], VersionId=marker['VersionId'])
    check(statuses() == {'available'})
    check(ringstack(cloud, 'cluster', 'volume-backup', 'verify', '--target', 'far').count('is intact') >= len(kept))


def main():
    print('# SEED=%d' % SEED)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix='ringstack-minio-'))
        minio, key = Minio(folder), folder + '/recovery-key'
        stack.callback(minio.kill)
        minio.start()
        minio.s3.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
        minio.s3.put_object_lock_configuration(Bucket='vault', ObjectLockConfiguration={
            'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 1}}})
        with Cloud() as cloud:
            with report.test('backups and deletions outlast kills of both ends', essential=True):
                site, password = TargetLab(cloud, minio.url, KEYS), demo_password(cloud)
                shutil.copy(site.key, key)
                kept = make_backups(site, minio)
                check(len(site.command('verify', '--target', 'far')[0]) == len(kept))
                left = minio.s3.list_multipart_uploads(Bucket='vault').get('Uploads')
                check(not left, left)
            with report.test('backups of the control store are made and expired under the lock'):
                back_up_records(cloud, minio)
        with report.test('every object is locked'):
            for version in minio.s3.list_object_versions(Bucket='vault')['Versions']:
                head = minio.s3.head_object(Bucket='vault', Key=version['Key'], VersionId=version['VersionId'])
                check(head['ObjectLockMode'] == 'COMPLIANCE', head)
        with Cloud() as cloud, report.test('a new cloud restores those that were kept, under kills'):
            site = TargetLab(cloud, minio.url, KEYS)
            found, _ = site.command('import', 'far', '--recovery-key', key)
            check({'/backups/' + b['id'] for b in found} == set(kept), found)
            for path, contents in kept.items():
                volume = {'id': site.api.ok(202, 'POST', path + '/restore', {'restore': {}})['restore']['volume_id']}
                disturb(site, minio, '/volumes/' + volume['id'], 'available')
                check(digest(site, volume) == contents, path)
        with Cloud() as cloud:
            with report.test('another takes over the users and records', essential=True):
                take_over(cloud, minio, key)
                Api(cloud, 'demo', password)
            with report.test('backups that were deleted at the target come back from under the lock'):
                undo_deletion(cloud, minio, key, kept)
    report.exit()


if __name__ == '__main__':
    main()
