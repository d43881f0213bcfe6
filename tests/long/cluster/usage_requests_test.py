#!/usr/bin/env tests/python
"""On three machines, S3's requests and bytes count for the right project, and usage outlives the control store."""
import http.client
import json
import os
import shutil
import socket
import time
import urllib.parse

from testkit import cinder
from testkit.cloud import Report, check, payload, until_seen
from testkit.keystone import Session, add_demo, demo_password, keystone
from testkit.lab import Lab, on
from testkit.members import run, start, wait
from testkit.s3_client import client, fails

os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
MIB, GIB, HEAD_BYTES = 1 << 20, 1 << 30, 1500
BIG, OBJECTS, VOLUME = 64 * MIB, 'object:replicated-3', 'volume:replicated-3'
report = Report()


def amounts(machine):
    projects = json.loads(on(machine, 'usage', '--month', 'this', '--json'))['projects']
    return {'admin': {}, 'demo': {}, **{p['name']: p['amounts'] for p in projects}}


def s3_of(machine, name, password):
    me = Session(machine, name, password)
    key = keystone(machine, 'POST', f'/users/{me.user}/credentials/OS-EC2', {'tenant_id': me.project},
                   me.token)[0]['credential']
    return client(machine, key['access'], key['secret'], signature_version='s3v4')


class Counts:
    """Compares the growth of the meters with what the test has asked for and received."""

    def __init__(self, machine):
        self.machine, self.before = machine, amounts(machine)

    def grown(self):
        self.now = amounts(self.machine)
        return {name: [self.now[name].get(m, 0) - self.before[name].get(m, 0) for m in ('requests', 'sent')]
                for name in self.now}

    def expect(self, slack=0, **wanted):
        """By project: its requests, and the bytes of their bodies."""
        wanted = {'admin': (0, 0), 'demo': (0, 0), **wanted}
        try:
            grown = until_seen(f'requests {wanted}', self.grown,
                               lambda seen: all(seen[name][0] == wanted[name][0] for name in wanted), 15)
        finally:
            self.before = self.now
        for name, (requests, size) in wanted.items():
            check(size <= grown[name][1] * GIB <= size + requests * HEAD_BYTES + slack, (name, size, grown))


def object_gib(machine, meter=OBJECTS):
    """The level of demo's objects, from their growth beside that of its volume of 2 GiB."""
    before = amounts(machine)['demo']
    after = until_seen('a step', lambda: amounts(machine)['demo'], lambda seen: seen.get(VOLUME) != before.get(VOLUME))
    return 2 * (after.get(meter, 0) - before.get(meter, 0)) / (after[VOLUME] - before.get(VOLUME, 0))


def get(connection, url, **headers):
    parts = urllib.parse.urlsplit(url)
    connection.request('GET', parts.path + (parts.query and '?' + parts.query), headers=headers)
    answer = connection.getresponse()
    return answer.status, len(answer.read())


with Lab() as lab:
    a, b, c = machines = [lab.machine(name, 1024) for name in 'abc']
    lab.form(machines, '--policies', 'replicated-3', roles='control storage proxy')
    add_demo(a, lab.password)
    began = time.monotonic()
    cinder.Api(a, 'demo', demo_password(a)).volume(size=2)
    made = time.monotonic()
    demo, admin, counts = s3_of(b, 'demo', demo_password(a)), s3_of(c, 'admin', lab.password), Counts(a)

    with report.test('uploads, also in parts, and whole and ranged reads', True):
        demo.create_bucket(Bucket='box')
        demo.put_bucket_versioning(Bucket='box', VersioningConfiguration={'Status': 'Enabled'})
        for _ in range(2):
            demo.put_object(Bucket='box', Key='small', Body=payload(1, MIB))
        where = {'Bucket': 'box', 'Key': 'big'}
        where['UploadId'] = demo.create_multipart_upload(**where)['UploadId']
        parts = [{'PartNumber': n, 'ETag': demo.upload_part(PartNumber=n, Body=payload(n, BIG // 2), **where)['ETag']}
                 for n in (1, 2)]
        demo.complete_multipart_upload(MultipartUpload={'Parts': parts}, **where)
        demo.get_object(Bucket='box', Key='small')['Body'].read()
        demo.get_object(Bucket='box', Key='big', Range='bytes=1000000-3999999')['Body'].read()
        demo.head_object(Bucket='box', Key='big')
        counts.expect(demo=(11, MIB + 3000000))
    with report.test('old versions count, and parts count once'):
        until_seen('the objects', lambda: object_gib(a) * 1024, lambda mib: abs(mib - 66) < 0.01, 60)
    with report.test('presigned and anonymous reads count for the owner, and refused ones do not'):
        connection = http.client.HTTPConnection('127.0.0.1', b.base + 1)
        url = demo.generate_presigned_url('get_object', {'Bucket': 'box', 'Key': 'small'})
        check(get(connection, url) == (200, MIB) and get(connection, url + '0')[0] == 403)
        check(get(connection, '/box/small')[0] == 403 and get(connection, '/no-such-bucket/a')[0] == 404)
        fails(403, admin.get_object, Bucket='box', Key='small')
        demo.put_bucket_policy(Bucket='box', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::box/*'}]}))
        counts.expect(demo=(2, MIB), admin=(1, 0))
    with report.test("a stranger's malformed request does not count for the owner"):
        check(get(connection, '/box/small', Authorization='AWS4-HMAC-SHA256 x')[0] == 400)
        admin.list_buckets()
        demo.list_buckets()
        counts.expect(demo=(1, 0), admin=(1, 0))
    with report.test("a request on a kept connection does not count for the bucket of the one before"):
        nobody = http.client.HTTPConnection('127.0.0.1', c.base + 1)
        until_seen('it is public', lambda: get(nobody, '/box/small'), lambda seen: seen == (200, MIB))
        check(get(nobody, '/no-such-bucket/a')[0] == 404)
        admin.get_object(Bucket='box', Key='small')['Body'].read()
        admin.list_buckets()
        admin.create_bucket(Bucket='own')
        admin.copy_object(Bucket='own', Key='copy', CopySource='box/small')
        counts.expect(demo=(2, 2 * MIB), admin=(3, 0))
    with report.test('a download that is cut off counts as far as it has left'):
        with socket.create_connection(('127.0.0.1', c.base + 1)) as cut:
            cut.sendall(b'GET /box/big HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
            received = len(cut.makefile('rb').read(5 * MIB))
        counts.expect(slack=16 * MIB, demo=(1, received))  # The sockets' buffers.
    with report.test('bytes that move to another meter are noticed, although the total stays'):
        for bucket in 'plain', 'volumebackups':
            demo.create_bucket(Bucket=bucket)
        demo.put_object(Bucket='plain', Key='a', Body=bytes(MIB))
        until_seen('the object', lambda: object_gib(a) * 1024, lambda mib: abs(mib - 67) < 0.01, 60)
        demo.delete_object(Bucket='plain', Key='a')
        demo.put_object(Bucket='volumebackups', Key='a', Body=bytes(MIB))
        until_seen('the move', lambda: object_gib(a, 'backup:replicated-3') * 1024, lambda mib: abs(mib - 1) < 0.01, 30)
        counts.expect(demo=(5, 0))

    with report.test('a restore of the control store brings back usage and prices, and the hours go on'):
        on(a, 'prices', 'requests=2')
        backup, before = lab.top + '/backup', amounts(a)['demo']
        run('backup', backup, '--data', a.data)
        for machine in machines:
            machine.process.kill()
        for machine in b, c:
            shutil.rmtree(machine.data + '/etcd')
        run('restore', backup, '--data', a.data, '--config', a.config, '--replace')
        wait(start(*machines))
        object_gib(b)
        least = time.monotonic() - made
        check(abs(object_gib(b) * 1024 - 66) < 0.01)
        after = amounts(c)['demo']
        check((after['requests'], after['sent']) == (before['requests'], before['sent']), (before, after))
        check(least - 3 < after[VOLUME] * 3600 / 2 < time.monotonic() - began, (least, after))
        check(json.loads(on(c, 'prices', '--json'))['prices'] == {'requests': 2})
report.exit()
