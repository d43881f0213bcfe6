#!/usr/bin/env tests/python
"""A change of a bucket's settings fails no other request, and one that changes nothing writes nothing."""
import concurrent.futures
import contextlib
import json
import re
import socket
import threading
from pathlib import Path

from testkit.cloud import Report, check, counter, md5, payload, until
from testkit.lab import Lab
from testkit.s3_client import client, kms_client, new_bucket

WRITERS, CHANGES = 16, 20
report = Report()


class Cluster:
    """Three proxies, since the requests of a single one reach all replicas in the same order."""

    def __init__(self, lab):
        self.lab, self.machines = lab, [lab.machine(name, 0, 0) for name in 'abc']
        lab.form(self.machines, '--etcd', 'none', roles='storage proxy')
        env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(self.machines[0].data, 's3.env').read_text()))
        self.keys = {'access': env['AWS_ACCESS_KEY_ID'], 'secret': env['AWS_SECRET_ACCESS_KEY']}
        self.s3 = [client(machine, *self.keys.values(), retries={'total_max_attempts': 1}, signature_version='s3v4')
                   for machine in self.machines]

    def swift(self, proxy=0):
        return self.lab.client(self.machines[proxy % 3])


def beside(work, change):
    """Makes the changes while each writer repeats work(writer, round). Any exception fails the test."""
    stop, rounds = threading.Event(), [0] * WRITERS

    def write(writer):
        while not stop.is_set():
            work(writer, rounds[writer])
            rounds[writer] += 1

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, writer) for writer in range(WRITERS)]
        try:
            until('all write', lambda: all(rounds) or any(writer.done() for writer in writers))
            for number in range(CHANGES):
                change(number)
        finally:
            stop.set()
        for writer in writers:
            writer.result()


def swift_writes(cloud, bucket):
    swifts = [cloud.swift(writer) for writer in range(WRITERS)]

    def work(writer, number):
        """Half of the writers share one key. Every other body is too large for a row."""
        swift, body = swifts[writer], payload(writer, 20000 if number % 2 else 100)
        path = f'/{bucket}/{writer}-{number}' if writer % 2 else f'/{bucket}/shared'
        steps = [('PUT', body, {'If-None-Match': '*'} if writer % 4 == 1 else {}, 201)]
        if writer % 2:
            steps += [('POST', None, {'X-Object-Meta-A': 'b'}, 202), ('DELETE', None, {}, 204)]
        for method, data, headers, wanted in steps:
            answer = swift.call(method, path, data, headers)
            check(answer[0] == wanted, (method, path, answer))
    return work


def tag(s3, bucket, value):
    s3.put_bucket_tagging(Bucket=bucket, Tagging={'TagSet': [{'Key': 'n', 'Value': str(value)}]})


def encrypt(s3, bucket, **default):
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        'Rules': [{'ApplyServerSideEncryptionByDefault': default}]})


def test_container_puts(cloud, s3):
    bucket, swift = new_bucket(s3), cloud.swift()
    beside(swift_writes(cloud, bucket), lambda _: check(swift.call('PUT', '/' + bucket)[0] == 202))


def test_tagging(cloud, s3):
    bucket = new_bucket(s3)
    beside(swift_writes(cloud, bucket), lambda number: tag(s3, bucket, number))


def test_versioning_and_uploads(cloud, s3):
    bucket = new_bucket(s3)

    def work(writer, number):
        mine = cloud.s3[writer % 3]
        where, body = {'Bucket': bucket, 'Key': str(writer // 2)}, payload(number, 20000)
        if writer % 4 == 0:
            where['UploadId'] = mine.create_multipart_upload(**where)['UploadId']
            etag = mine.upload_part(PartNumber=1, Body=body, **where)['ETag']
            mine.complete_multipart_upload(MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]}, **where)
        else:
            version = mine.put_object(Body=body, **where).get('VersionId')
            mine.delete_object(**where, **({'VersionId': version} if version else {}))

    beside(work, lambda number: s3.put_bucket_versioning(
        Bucket=bucket, VersioningConfiguration={'Status': 'Suspended' if number % 2 else 'Enabled'}))


def test_encryption_during_an_upload(cloud, s3):
    bucket, swift, kms = new_bucket(s3), cloud.swift(), kms_client(cloud.machines[0], cloud.keys)
    defaults = [{'SSEAlgorithm': 'AES256'}] + [
        {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': kms.create_key()['KeyMetadata']['Arn']} for _ in range(2)]
    for default in defaults:
        with contextlib.ExitStack() as stack:
            uploads = []
            for size in (0, 100, 16380, 3000000):
                link = s3.generate_presigned_url('put_object', {'Bucket': bucket, 'Key': f's3-{size}'}).split('/', 3)[3]
                for key, target in ((f's3-{size}', link), (f'swift-{size}', f'{swift.path[1:]}/{bucket}/swift-{size}')):
                    token = f'X-Auth-Token: {swift.token}\r\n' if key.startswith('swift') else ''
                    peer = stack.enter_context(socket.create_connection((swift.host, swift.port), 60))
                    replies = stack.enter_context(peer.makefile('rb'))
                    peer.sendall(f'PUT /{target} HTTP/1.1\r\nHost: {swift.host}:{swift.port}\r\n{token}'
                                 f'Content-Length: {size + 1}\r\nExpect: 100-continue\r\n\r\n'.encode())
                    check(b' 100 ' in replies.readline() and replies.readline() == b'\r\n')
                    uploads.append((key, payload(size, size + 1), peer, replies))
            encrypt(s3, bucket, **default)
            for key, body, peer, replies in uploads:
                peer.sendall(body)
                status = replies.readline()
                check(status.split()[1] in (b'200', b'201'), (key, status))
                got = s3.get_object(Bucket=bucket, Key=key)
                check(got['Body'].read() == body and got['ETag'].strip('"') == md5(body), key)
                check((got['ServerSideEncryption'], got.get('SSEKMSKeyId')) ==
                      (default['SSEAlgorithm'], default.get('KMSMasterKeyID')), key)


def test_no_change_writes_nothing(cloud, s3):
    bucket, swift = new_bucket(s3), cloud.swift()
    policy = json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': f'arn:aws:s3:::{bucket}/x'}]})

    def set_all(value):
        check(swift.call('PUT', '/' + bucket)[0] == 202)
        check(swift.call('POST', '/' + bucket, None, {'X-Container-Meta-A': value})[0] == 204)
        check(swift.call('POST', '', None, {'X-Account-Meta-A': value})[0] == 204)
        tag(s3, bucket, value)
        encrypt(s3, bucket, SSEAlgorithm='AES256')
        s3.put_bucket_acl(Bucket=bucket, ACL='private')
        s3.put_bucket_policy(Bucket=bucket, Policy=policy)
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
        s3.delete_bucket_cors(Bucket=bucket)
        return [swift.call('HEAD', path)[1]['x-put-timestamp'] for path in ('', '/' + bucket)]

    def repeats_without_writing():
        before = counter(cloud.machines[0], 'row_updates')
        check(set_all('1') == times)
        return counter(cloud.machines[0], 'row_updates') == before

    times = set_all('1')
    until('background work leaves a quiet moment', repeats_without_writing, 20)
    check(all(new > old for new, old in zip(set_all('2'), times)))


TESTS = [test_no_change_writes_nothing, test_container_puts, test_tagging, test_versioning_and_uploads,
         test_encryption_during_an_upload]

if __name__ == '__main__':
    with Lab() as lab:
        cloud = Cluster(lab)
        for test in TESTS:
            with report.test('settings_beside_writes.' + test.__name__[5:]):
                test(cloud, cloud.s3[0])
    report.exit()
