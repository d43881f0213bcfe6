#!/usr/bin/env tests/python
"""A copy that takes longer than the client's read timeout keeps its connection, its headers and its errors."""
import concurrent.futures
import contextlib
import hashlib
import json
import subprocess

from testkit.cloud import PROGRAM, Cloud, Report, check, counter, payload, until
from testkit.s3_client import client, clients, new_bucket

SEGMENT, COUNT = payload('segment', 4 << 20), 400
report = Report()


def make_source(cloud, s3):
    """A large object of Swift, whose bytes no copy can share."""
    bucket, swift = new_bucket(s3), cloud.client()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
    s3.put_object(Bucket=bucket, Key='segment', Body=SEGMENT)
    check(swift.raw('PUT', f'{swift.path}/{bucket}/source?multipart-manifest=put',
                    json.dumps([{'path': f'/{bucket}/segment'}] * COUNT), {'X-Auth-Token': swift.token})[0] == 201)
    return {'Bucket': bucket, 'Key': 'source'}


@contextlib.contextmanager
def slow(cloud, call, **arguments):
    """Enters once the reply has begun."""
    before = counter(cloud, 's3_kept_alive')
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(call, **arguments)
        until('the reply begins', lambda: counter(cloud, 's3_kept_alive') > before or future.done())
        check(counter(cloud, 's3_kept_alive') > before, 'the copy was too quick for this test')
        yield future


def everything(cloud):
    s3 = clients(cloud)[0]
    impatient = client(cloud, s3.keys['access'], s3.keys['secret'], read_timeout=4, retries={'total_max_attempts': 1})
    source, md5 = make_source(cloud, s3), hashlib.md5()
    for _ in range(COUNT):
        md5.update(SEGMENT)
    at = {'Bucket': source['Bucket'], 'Key': 'copy'}
    with report.test('CopyObject announces the version and the encryption that it then stores'):
        with slow(cloud, impatient.copy_object, **at, CopySource=source, ServerSideEncryption='AES256') as future:
            answer = future.result()
        head = s3.head_object(**at)
        check((answer['VersionId'], answer['ServerSideEncryption']) == (head['VersionId'], 'AES256'), answer)
        check(answer['CopyObjectResult']['ETag'].strip('"') == md5.hexdigest(), answer)
        check(answer['CopySourceVersionId'] == s3.head_object(**source)['VersionId'], answer)
    with report.test('a copy that a newer version overtakes fails in its body'):
        replies = []
        impatient.meta.events.register('after-call', lambda http_response, **_: replies.append(http_response.content))
        with slow(cloud, impatient.copy_object, **at, CopySource=source) as future:
            newer = s3.put_object(**at, Body=b'newer')['VersionId']
            check(future.exception() and b' <Error><Code>ServiceUnavailable<' in replies[0], replies)
        check(s3.head_object(**at)['VersionId'] == newer)
        health = subprocess.run([PROGRAM, 'health', '--data', cloud.data], capture_output=True, text=True).stdout
        check('got 503 in its body' in health, health)
    with report.test('UploadPartCopy'):
        at['UploadId'] = s3.create_multipart_upload(**at)['UploadId']
        with slow(cloud, impatient.upload_part_copy, **at, PartNumber=1, CopySource=source) as future:
            check(future.result()['CopyPartResult']['ETag'].strip('"') == md5.hexdigest())


if __name__ == '__main__':
    with Cloud('--no-compute', '--policy', 'ec-4-2') as running:
        everything(running)
    report.exit()
