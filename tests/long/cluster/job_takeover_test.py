#!/usr/bin/env tests/python
"""Another proxy finishes a rename whose proxy dies within a large encrypted object."""
import json
import os
import tempfile

from testkit.cloud import Client, Report, check, until
from testkit.members import Machine, run, start, wait

PARTS = 24
PART = os.urandom(5 << 20)
report = Report()


def ok(method, path, body=None, headers=()):
    status, _, answer = client.raw(method, path, body, {**auth, **dict(headers)})
    check(status < 300, answer)
    return answer


def between(text, tag):
    return text.decode().split(f'<{tag}>')[1].split(f'</{tag}>')[0]


def put_parts(path):
    begun = ok('POST', path + '?uploads', headers={'x-amz-server-side-encryption': 'AES256'})
    upload = f'{path}?uploadId={between(begun, "UploadId")}'
    for number in range(1, PARTS + 1):
        ok('PUT', f'{upload}&partNumber={number}', PART)
    etag = between(ok('GET', upload), 'ETag')
    parts = ''.join(f'<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>' for n in range(1, PARTS + 1))
    ok('POST', upload, f'<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>')


def is_copying():
    return b'<Upload>' in ok('GET', '/box?uploads')


def join_proxy(machine):
    machine.drives = []
    token = json.loads(run('token', '--json', '--roles', 'proxy', '--data', store.data))['token']
    machine.join(token, '--roles', 'proxy')
    wait(start(machine))
    return Client(machine.base)


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
    store, first, second = (Machine(top, name) for name in ('store', 'first', 'second'))
    store.drives.append(top + '/third-drive')
    try:
        store.init('--etcd', 'none', '--roles', 'control storage')
        wait(start(store))
        client = join_proxy(first)
        login = {'X-Auth-User': 'admin:admin', 'X-Auth-Key': first.password()}
        auth = {'X-Auth-Token': client.raw('GET', '/auth/v1.0', None, login)[1]['x-auth-token']}
        with report.test('a rename outlives the proxy that runs it, and leaves no upload'):
            ok('PUT', '/box')
            put_parts('/box/old/big')
            ok('PUT', '/box/old/small', b'small')
            rename = {'action': 'rename-folder', 'bucket': 'box', 'name': 'old/', 'to': 'new/'}
            job = '/v1/jobs/' + json.loads(ok('POST', '/v1/jobs', json.dumps(rename)))['job']['id']
            until('the copy begins', is_copying, pause=0.01)
            first.process.kill()
            client = join_proxy(second)
            check(is_copying())
            until('the job is done', lambda: json.loads(ok('GET', job))['job']['state'] == 'done')
            check(ok('GET', '/box/new/big') == PART * PARTS and ok('GET', '/box/new/small') == b'small')
            check(ok('GET', '/box').count(b'<Key>') == 2 and not is_copying())
    finally:
        for machine in first, second, store:
            machine.process.stop()
report.exit()
