#!/usr/bin/env tests/python
"""Edits of versions that were brought back from a replica reach that replica, and nothing else.
With the argument 'minio', the replica is at MinIO. That needs `tools/install-deps migration`."""
import datetime
import json
import subprocess
import sys
import tempfile

from testkit import s3_client
from testkit.cloud import PROGRAM, TOP, Cloud, Report, check, until
from testkit.replication import ON, Minio, agree, history, reaches, replicate, rule, versioned
from testkit.targets import add_target, endpoint_of

UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)


def locked(s3):
    return versioned(s3, ObjectLockEnabledForBucket=True)


def make_replica():
    """Its versions have the same content, so only their IDs tell them apart."""
    source, replica = locked(here), locked(there)
    replicate(here, source, 'far', rule(replica))
    for _ in range(3):
        here.put_object(Bucket=source, Key='k', Body=b'same')
    reaches('COMPLETED', here, source, 'k')
    here.delete_bucket_replication(Bucket=source)
    return replica


def by_rule(replica, bucket=None):
    bucket = bucket or locked(here)
    replicate(there, replica, 'near', rule(bucket, ExistingObjectReplication=ON))
    agree(here, bucket, there, replica)
    there.delete_bucket_replication(Bucket=replica)
    return bucket


def by_migration(replica):
    bucket, env = locked(here), {}
    for prefix, end, s3 in ('OLD', far, there), ('AWS', near, here):
        env |= {prefix + '_ENDPOINT_URL': endpoint_of(end), prefix + '_ACCESS_KEY_ID': s3.keys['access'],
                prefix + '_SECRET_ACCESS_KEY': s3.keys['secret']}
    subprocess.run([TOP + '/tools/migrate', 'versions', f'{replica}:{bucket}'], env=env, check=True,
                   stdout=subprocess.DEVNULL)
    return bucket


def edit(bucket, hold='ON'):
    new, middle, old = ({'Bucket': bucket, 'Key': 'k', 'VersionId': version['VersionId']}
                        for version in here.list_object_versions(Bucket=bucket)['Versions'])
    here.put_object_legal_hold(**old, LegalHold={'Status': hold})
    here.put_object_retention(**middle, Retention={'Mode': 'GOVERNANCE', 'RetainUntilDate': UNTIL})
    here.put_object_tagging(**new, Tagging={'TagSet': [{'Key': 'hold', 'Value': hold}]})
    return [where['VersionId'] for where in (new, middle, old)]


def edits_of(s3, bucket):
    return [(v['tags'], v['ObjectLockRetainUntilDate'], v['hold']) for v in history(s3, bucket)['k', 'Versions']]


def arrive(replica, hold='ON'):
    wanted = [({'hold': hold}, None, False), ({}, UNTIL, False), ({}, None, hold == 'ON')]
    until('the edits arrive', lambda: edits_of(there, replica) == wanted, 60)


def settle(bucket, versions, way):
    for version in versions:
        reaches('REPLICA' if way is by_rule else None, here, bucket, 'k', VersionId=version)


def test_edits(way):
    """a hold, a retention and a tag reach their versions, and so do later changes"""
    replica = make_replica()
    bucket = way(replica)
    replicate(here, bucket, 'far', rule(replica))
    for hold in 'ON', 'OFF':
        edit(bucket, hold)
        arrive(replica, hold)
    reaches('REPLICA' if way is by_rule else 'COMPLETED', here, bucket, 'k')


def test_elsewhere(way):
    """another destination gets nothing, and a resync sends the edits that the replica has missed"""
    replica, other = make_replica(), locked(there)
    bucket = way(replica)
    replicate(here, bucket, 'far', rule(other))
    settle(bucket, edit(bucket), way)
    check(history(there, other) == {})
    replicate(here, bucket, 'far', rule(replica))
    subprocess.run([PROGRAM, 'replication', 'resync', bucket, '--project', 'admin', '--data', near.data], check=True,
                   stdout=subprocess.DEVNULL)
    arrive(replica)


def deny_reads(replica):
    there.put_bucket_policy(Bucket=replica, Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Deny', 'Principal': '*', 'Action': ['s3:GetObject', 's3:GetObjectVersion'],
         'Resource': f'arn:aws:s3:::{replica}/*'}]}))
    s3_client.fails(403, there.head_object, Bucket=replica, Key='k')


def test_denied(way):
    """in a bucket that has kept its rules, the edits are FAILED while HEAD is denied, and arrive afterwards"""
    replica, bucket = make_replica(), locked(here)
    replicate(here, bucket, 'far', rule(replica))
    way(replica, bucket)
    deny_reads(replica)
    for version in edit(bucket):
        reaches('FAILED', here, bucket, 'k', VersionId=version)
    there.delete_bucket_policy(Bucket=replica)
    arrive(replica)
    reaches('REPLICA', here, bucket, 'k')


def test_write_only(way):
    """the edits arrive by a key that may not read"""
    replica = make_replica()
    bucket = way(replica)
    replicate(here, bucket, 'far', rule(replica))
    deny_reads(replica)
    settle(bucket, edit(bucket), way)
    there.delete_bucket_policy(Bucket=replica)
    arrive(replica)


def test_original(way):
    """without ReplicaModifications, the edits of a replica do not reach its original"""
    original = locked(there)
    for _ in range(3):
        there.put_object(Bucket=original, Key='k', Body=b'same')
    bucket = way(original)
    replicate(here, bucket, 'far', rule(original))
    settle(bucket, edit(bucket), way)
    check(edits_of(there, original) == [({}, None, False)] * 3)


report, minio = Report(), sys.argv[1:] == ['minio']
with (tempfile.TemporaryDirectory() as folder, Cloud('--no-compute') as near,
      Minio(folder) if minio else Cloud('--no-compute') as far):
    here = s3_client.clients(near)[0]
    cases = [(test_edits, by_migration), (test_elsewhere, by_migration)]
    if minio:
        there = far.s3
        there.keys = far.keys
    else:
        there = s3_client.clients(far)[0]
        add_target(far.data, 'near', endpoint_of(near), here.keys, '--all-projects')
        cases += [(case, by_rule) for case in (test_edits, test_elsewhere, test_write_only, test_denied, test_original)]
    add_target(near.data, 'far', endpoint_of(far), there.keys, '--all-projects')
    for case, way in cases:
        with report.test(f'{way.__name__}: {case.__doc__}'):
            case(way)
report.exit()
