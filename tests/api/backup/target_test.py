#!/usr/bin/env tests/python
"""`ringstack target`: what is registered works, what cannot is refused with its reason, and secrets stay sealed."""
import email.utils
import http.server
import json
import os
import ssl
import subprocess
import threading
import time

from testkit import s3_client
from testkit.cloud import PROGRAM, Cloud, Report, check, make_ca, openssl
from testkit.targets import add_target, endpoint_of, target


class Scripted(http.server.BaseHTTPRequestHandler):
    """Answers with the server's script, and then with 200."""

    def do_GET(self):
        self.server.seen.append(self.headers)
        status, code, headers = self.server.script.pop(0) if self.server.script else (200, '', {})
        body = ('<Error><Code>%s</Code><Message>no\x7f</Message></Error>' % code).encode() if code else b''
        self.send_response_only(status)
        for name, value in {'Content-Length': len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def serve(context=None):
    server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Scripted)
    server.seen, server.script = [], []
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True)
    server.url = '%s://127.0.0.1:%d' % ('https' if context else 'http', server.server_port)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def listed(cloud):
    return {t['name']: t for t in json.loads(target(cloud.data, 'list', '--json').stdout)['targets']}


def refused(done, *words, status=1):
    check(done.returncode == status and all(word in done.stderr for word in words), (done.returncode, done.stderr))


report = Report()
with Cloud() as cloud:
    admin, demo, _ = s3_client.clients(cloud)
    admin.create_bucket(Bucket='vault')
    here, keys = endpoint_of(cloud), admin.keys

    def add(name, *options, endpoint=here, secret=keys['secret']):
        return target(cloud.data, 'add', name, '--endpoint', endpoint, '--access-key', keys['access'], *options,
                      secret=secret)

    with report.test('a target is tried, saved and listed', essential=True):
        done = add('far', '--bucket', 'vault', '--prefix', 'site/a', '--project', 'Default/demo', '--limit', '50M',
                   endpoint=here + '/', secret='\ufeff' + keys['secret'] + ' \r\n')
        check(done.returncode == 0, done.stderr)
        far = listed(cloud)['far']
        check((far['endpoint'], far['prefix'], far['bytes_per_s']) == (here, 'site/a/', 50 << 20), far)
        check([p['id'] for p in far['projects']] == [demo.project] and not far['all_projects'], far)
        check(admin.list_objects_v2(Bucket='vault')['KeyCount'] == 0)

    with report.test('settings that cannot work are refused with the reason, and not saved'):
        refused(add('bad', secret='wrong'), 'SignatureDoesNotMatch')
        refused(add('bad', '--bucket', 'missing'), 'NoSuchBucket')
        refused(add('bad', '--project', 'nobody'), "no project 'nobody'")
        refused(add('bad', '--bucket', 's3://vault'), 'bare name')
        refused(add('bad', '--bucket', 'vault', '--prefix', '../up'), 'prefix')
        refused(add('bad', '--limit', '10'), 'at least')
        refused(add('bad', '--limit', 'fast'), '--limit', status=2)
        refused(add('bad', '--project', 'demo', '--all-projects'), 'only one', status=2)
        refused(add('Bad'), 'lower-case')
        refused(add('bad', secret='\n'), 'empty')
        for endpoint in ('127.0.0.1:9', 'ftp://127.0.0.1', 'http://me:pw@127.0.0.1', here + '/?x=1', ''):
            refused(add('bad', endpoint=endpoint), 'endpoint must be')
        refused(add('far'), 'exists')
        refused(target(cloud.data, 'set', 'far', secret='wrong'), 'SignatureDoesNotMatch')
        refused(target(cloud.data, 'set', 'other', '--limit', 'none'), "no target 'other'")
        check(list(listed(cloud)) == ['far'])

    with report.test('a change keeps what it does not name'):
        check(target(cloud.data, 'set', 'far', '--all-projects', '--limit', 'none').returncode == 0)
        far = listed(cloud)['far']
        check((far['all_projects'], far['projects'], far['bytes_per_s'], far['bucket']) == (True, [], 0, 'vault'), far)
        check(target(cloud.data, 'set', 'far', '--operator-only').returncode == 0)
        check(not listed(cloud)['far']['all_projects'])

    with report.test('the secret key is sealed, and opens after a restart'):
        add_target(cloud.data, 'idle', here, {'access': 'id', 'secret': 'only-the-target-has-this'}, '--skip-check')
        dump = os.path.join(cloud.dir, 'control.dump')
        subprocess.run([PROGRAM, 'cluster', 'backup', dump, '--data', cloud.data], check=True, capture_output=True)
        with open(dump, 'rb') as f:
            stored = f.read()
        check(b'target/record/idle' in stored and b'only-the-target-has-this' not in stored)
        check('only-the-target' not in cloud.log() + target(cloud.data, 'list', '--json').stdout)
        cloud.process.kill()
        cloud.start()
        check(target(cloud.data, 'check', 'far').returncode == 0)
        refused(target(cloud.data, 'check', 'idle'), 'InvalidAccessKeyId')

    mock = serve()
    with report.test('transient failures get three attempts, and others one'):
        mock.script = [(503, 'SlowDown', {}), (400, 'RequestTimeout', {})]
        check(add('mock', endpoint=mock.url).returncode == 0 and len(mock.seen) == 3)
        mock.script, mock.seen = [(500, 'InternalError', {})] * 4, []
        refused(target(cloud.data, 'check', 'mock'), '500 InternalError: no?')
        check(len(mock.seen) == 3)
        mock.script, mock.seen = [(307, '', {'Location': mock.url + '/elsewhere'})], []
        refused(target(cloud.data, 'check', 'mock'), '307')
        check(len(mock.seen) == 1)

    with report.test('a server that says 200 to everything takes no backups'):
        refused(add('bad', '--bucket', 'vault', endpoint=mock.url), 'S3 listing')

    with report.test("a request is signed again by the target's clock"):
        theirs = time.time() + 3 * 365 * 86400
        date = email.utils.formatdate(theirs, usegmt=True)
        mock.script, mock.seen = [(403, 'RequestTimeTooSkewed', {'Date': date})], []
        check(target(cloud.data, 'check', 'mock').returncode == 0)
        check(int(mock.seen[1]['x-amz-date'][:4]) >= time.gmtime(theirs).tm_year, mock.seen[1])

    with report.test('TLS is verified, against the given authority if there is one'):
        make_ca(cloud.dir, 'ca')
        make_ca(cloud.dir, 'other')
        openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=far',
                '-addext', 'subjectAltName=IP:127.0.0.1', '-CA', 'ca.pem', '-CAkey', 'ca-key.pem',
                '-keyout', 'far-key.pem', '-out', 'far.pem', cwd=cloud.dir)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(cloud.dir + '/far.pem', cloud.dir + '/far-key.pem')
        secure = serve(context)
        refused(add('tls', '--ca-file', cloud.dir + '/other.pem', endpoint=secure.url), 'certificate')
        refused(add('tls', '--ca-file', cloud.dir + '/ca-key.pem', endpoint=secure.url), 'PEM certificates')
        check(secure.seen == [])
        check(add('tls', '--ca-file', cloud.dir + '/ca.pem', endpoint=secure.url).returncode == 0)

    with report.test('a removed target is gone'):
        check(target(cloud.data, 'remove', 'far').returncode == 0)
        refused(target(cloud.data, 'remove', 'far'), "no target 'far'")
        check('far' not in listed(cloud))
report.exit()
