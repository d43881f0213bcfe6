#!/usr/bin/env tests/python
"""Replicas at MinIO are lost, or their versioning is suspended. Needs `tools/install-deps migration`."""
import subprocess
import tempfile

from testkit import s3_client
from testkit.cloud import PROGRAM, Cloud, Report, check, counter, until
from testkit.replication import ON, Minio, agree, gauge, history, reaches, replicate, rule, versioned
from testkit.targets import add_target, endpoint_of


def resync():
    subprocess.run([PROGRAM, 'replication', 'resync', source, '--project', 'admin', '--data', cloud.data], check=True)
    until('the comparison has ended', lambda: gauge(cloud, 'backlog', 'far') == 0)


def upload_parts(s3, bucket, key, **checksum):
    where = {'Bucket': bucket, 'Key': key}
    where['UploadId'] = s3.create_multipart_upload(**where, **checksum)['UploadId']
    parts = [s3.upload_part(**where, **checksum, PartNumber=number, Body=body) | {'PartNumber': number}
             for number, body in ((1, bytes(5 << 20)), (2, b'end'))]
    listed = [{name: part[name] for name in ('PartNumber', 'ETag', 'ChecksumCRC32') if name in part} for part in parts]
    s3.complete_multipart_upload(**where, MultipartUpload={'Parts': listed})


def empty_replica():
    listed = minio.s3.list_object_versions(Bucket=replica)
    for version in listed['Versions'] + listed['DeleteMarkers']:
        minio.s3.delete_object(Bucket=replica, Key=version['Key'], VersionId=version['VersionId'])


report = Report()
with tempfile.TemporaryDirectory() as folder, Minio(folder) as minio, Cloud('--no-compute') as cloud:
    here = s3_client.clients(cloud)[0]
    add_target(cloud.data, 'far', endpoint_of(minio), minio.keys, '--all-projects')
    source, replica = versioned(here), versioned(minio.s3)
    replicate(here, source, 'far', rule(replica))
    with report.test('a comparison sends nothing that the replica has', essential=True):
        for n in range(9):
            here.put_object(Bucket=source, Key='key %d' % (n % 3), Body=b'%d' % n)
        here.delete_object(Bucket=source, Key='key 0')
        here.put_object(Bucket=source, Key='key 3', Body=b'summed', ChecksumAlgorithm='SHA256')
        upload_parts(here, source, 'key 4')
        upload_parts(here, source, 'key 5', ChecksumAlgorithm='CRC32')
        for n in range(6):
            reaches('COMPLETED', here, source, 'key %d' % n)
        resync()
        check(counter(cloud, 'replication_compared') >= 13 and counter(cloud, 'replication_lost') == 0)
        agree(here, source, minio.s3, replica, ids=False)
    with report.test('a bucket that was made again gets every version, in order'):
        empty_replica()
        minio.s3.delete_bucket(Bucket=replica)
        minio.s3.create_bucket(Bucket=replica)
        minio.s3.put_bucket_versioning(Bucket=replica, VersioningConfiguration=ON)
        replicate(here, source, 'far', rule(replica, ExistingObjectReplication=ON))
        agree(here, source, minio.s3, replica, ids=False, seconds=60)
    with report.test('while versioning is suspended, the replica stays as it is'):
        before = history(minio.s3, replica)
        minio.s3.put_bucket_versioning(Bucket=replica, VersioningConfiguration={'Status': 'Suspended'})
        here.delete_object(Bucket=source, Key='key 1')
        reaches('FAILED', here, source, 'key 1')
        here.put_object(Bucket=source, Key='key 2', Body=b'later')
        reaches('FAILED', here, source, 'key 2')
        check(history(minio.s3, replica) == before)
        minio.s3.put_bucket_versioning(Bucket=replica, VersioningConfiguration=ON)
        agree(here, source, minio.s3, replica, ids=False, seconds=60)
report.exit()
