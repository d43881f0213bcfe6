#!/usr/bin/env tests/python
"""`cluster recover --as-of` from buckets with Object Lock in MinIO and in Ringstack, after everything in them was
overwritten or deleted. Needs `tools/install-deps migration`."""
import json
import tempfile
import types

from testkit import s3_client
from testkit.cloud import Report, check, payload
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.protection import Shop, ProtectedCloud, moment
from testkit.replication import Minio
from testkit.targets import endpoint_of
from testkit.whole_cloud import differences

LARGE = payload('in a multipart upload', 6 << 20)
LOCK = {'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 30}}}
report = Report()


def versions(s3):
    return {one['VersionId'] for page in s3.get_paginator('list_object_versions').paginate(Bucket='vault')
            for one in page.get('Versions', []) + page.get('DeleteMarkers', [])}


def wreck(s3):
    objects = s3.list_objects_v2(Bucket='vault')['Contents']
    for i, one in enumerate(objects):
        if i % 3:
            s3.put_object(Bucket='vault', Key=one['Key'], Body=bytes(one['Size']))
        if i % 3 != 1:
            s3.delete_object(Bucket='vault', Key=one['Key'])
    buried = max(one['Key'] for one in objects if 'control-store/' in one['Key'])
    for _ in range(1010):   # Its genuine version is on a later page of the listing.
        s3.put_object(Bucket='vault', Key=buried, Body=b'x')


def protect(old, safe, server, keys):
    shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
    shop.add_objects()
    shop.volume = shop.add_volume('volume', imageRef=shop.add_image('image'))
    with Disk(old.base + 9, shop.volume) as disk:
        disk.write(0, LARGE)
    shop.records_picture()   # The first look makes the default security group.
    recover = old.add_target(types.SimpleNamespace(url=endpoint_of(server)), safe, keys)
    old.run('protect', 'start', 'far', '--all')
    shop.write(shop.volume, 'second')
    old.run('protect', 'now')
    return shop, recover


def drill(name, server, s3, keys, safe):
    s3.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
    s3.put_object_lock_configuration(Bucket='vault', ObjectLockConfiguration=LOCK)
    s3.create_bucket(Bucket='plain')
    with ProtectedCloud() as old:
        shop, recover = protect(old, safe, server, keys)
        had, then = shop.picture(), moment()
        shop.write(shop.volume, 'spoiled')
        shop.s3.put_object(Bucket='photos', Key='spoiled', Body=bytes(9999))
        old.run('protect', 'now')
    wreck(s3)
    with ProtectedCloud() as stage, report.test(name + ': a rehearsal reads the earlier time, and changes nothing'):
        before = versions(s3)
        check('--as-of' in stage.run(*recover, status=1))
        elsewhere = ['plain' if word == 'vault' else word for word in recover]
        check('keeps no versions' in stage.run(*elsewhere, '--as-of', then, status=1))
        stage.run(*recover, '--rehearsal', '--as-of', then)
        check(differences(had, shop.at(stage).picture()) == [] and versions(s3) == before)
    with ProtectedCloud() as new, \
            report.test(name + ': after a recovery, the older backups are whole and new ones are made'):
        new.run(*recover, '--as-of', then)
        there = shop.at(new)
        check(differences(had, there.picture()) == [])
        there.write(there.volume, 'afterwards')
        there.s3.put_object(Bucket='photos', Key='afterwards', Body=bytes(9999))
        check(json.loads(new.run('protect', 'now', '--json'))['unprotected'] == [])
        new.run('cluster', 'volume-backup', 'verify', '--target', 'far')
        had = there.picture()
    with ProtectedCloud() as third, report.test(name + ': the next recovery needs no earlier time'):
        third.run(*recover)
        check(differences(had, shop.at(third).picture()) == [])


with tempfile.TemporaryDirectory() as folder:
    with Minio(folder + '/minio') as minio:
        drill('MinIO', minio, minio.s3, minio.keys, folder)
    with ProtectedCloud() as far:
        client = s3_client.clients(far)[0]
        drill('Ringstack', far, client, client.keys, folder)
report.exit()
