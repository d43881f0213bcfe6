#!/usr/bin/env tests/python
"""ringstack-migrate versions, from one bucket of a cloud to another."""
import datetime
import io
import subprocess

from testkit.cloud import TOP, Cloud, Report, check, payload
from testkit.s3_client import clients

UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)
ODD = 'a b//ü+%/'
FIELDS = ('ContentType', 'CacheControl', 'ObjectLockMode', 'ObjectLockRetainUntilDate', 'ServerSideEncryption')
report = Report()


def migrate(cloud, old, new, *buckets):
    url = f'http://127.0.0.1:{cloud.base + 1}'
    env = {}
    for prefix, s3 in ('OLD', old), ('AWS', new):
        env |= {prefix + '_ENDPOINT_URL': url, prefix + '_ACCESS_KEY_ID': s3.keys['access'],
                prefix + '_SECRET_ACCESS_KEY': s3.keys['secret']}
    done = subprocess.run([TOP + '/tools/migrate', 'versions', *buckets], env=env, text=True, capture_output=True)
    check(done.returncode == bool(done.stderr), done)
    return done.stderr.splitlines()


def history(s3, bucket):
    """A page of one entry keeps versions and delete markers in their order."""
    entries = []
    for page in s3.get_paginator('list_object_versions').paginate(Bucket=bucket, PaginationConfig={'PageSize': 1}):
        entries += [(marker['Key'], 'deleted') for marker in page.get('DeleteMarkers', [])]
        for version in page.get('Versions', []):
            at = {'Bucket': bucket, 'Key': version['Key'], 'VersionId': version['VersionId']}
            got = s3.get_object(**at)
            got['Metadata'].pop('migrated-from', None)
            entries.append((version['Key'], hash(got['Body'].read()), got['Metadata'], *map(got.get, FIELDS),
                            got.get('ObjectLockLegalHoldStatus') == 'ON', s3.get_object_tagging(**at)['TagSet']))
    return entries


def same(old, new, source, target):
    before, after = history(old, source), history(new, target)
    check(before and before == after, (before, after))


with Cloud('--no-compute') as cloud:
    old, new, _ = clients(cloud)
    with report.test('versions and delete markers arrive in order, with all that they carry', essential=True):
        old.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
        old.delete_object(Bucket='vault', Key='k')
        first = old.put_object(Bucket='vault', Key='k', Body=b'1', Tagging='a=b%20c', ObjectLockLegalHoldStatus='ON',
                               Metadata={'colour': 'dark  red'}, ContentType='text/x-note', CacheControl='no-store')
        old.delete_object(Bucket='vault', Key='k')
        old.put_object(Bucket='vault', Key='k', Body=b'2', ObjectLockMode='COMPLIANCE', ServerSideEncryption='AES256',
                       ObjectLockRetainUntilDate=UNTIL)
        old.put_object(Bucket='vault', Key=ODD)
        old.delete_object(Bucket='vault', Key=ODD)
        old.upload_fileobj(io.BytesIO(payload(1, 17 << 20)), 'vault', 'k-large')
        check(migrate(cloud, old, new, 'vault:vault2') == [])
        same(old, new, 'vault', 'vault2')
    with report.test('a second run adds what is new, and updates tags and locks'):
        at = {'Bucket': 'vault', 'Key': 'k', 'VersionId': first['VersionId']}
        old.put_object_tagging(**at, Tagging={'TagSet': [{'Key': 'c', 'Value': 'd'}]})
        old.put_object_legal_hold(**at, LegalHold={'Status': 'OFF'})
        old.put_object_retention(**at, Retention={'Mode': 'GOVERNANCE', 'RetainUntilDate': UNTIL})
        old.delete_object(Bucket='vault', Key='k')
        old.put_object(Bucket='vault', Key=ODD, Body=b'again')
        check(migrate(cloud, old, new, 'vault:vault2') == [])
        same(old, new, 'vault', 'vault2')
    with report.test('a key that was written here, or undeleted there, is named and left alone'):
        new.put_object(Bucket='vault2', Key=ODD, Body=b'newer')
        old.put_object(Bucket='vault', Key=ODD, Body=b'older')
        marker = old.list_object_versions(Bucket='vault', Prefix='k')['DeleteMarkers'][0]
        old.delete_object(Bucket='vault', Key='k', VersionId=marker['VersionId'])
        named = sorted(line.split(': ')[1] for line in migrate(cloud, old, new, 'vault:vault2'))
        check(named == ['object vault/' + ODD, 'object vault/k'], named)
        check(new.get_object(Bucket='vault2', Key=ODD)['Body'].read() == b'newer')
    with report.test('a bucket without versioning follows overwrites'):
        old.create_bucket(Bucket='plain')
        for body in b'1', b'2':
            old.put_object(Bucket='plain', Key='k', Body=body)
            check(migrate(cloud, old, new, 'plain:plain2') == [])
            same(old, new, 'plain', 'plain2')
report.exit()
