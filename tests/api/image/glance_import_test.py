#!/usr/bin/env tests/python
"""Imports of images: staged, from a URL, from another image, into further stores; and what a URL may not reach."""
import contextlib
import hashlib
import http.server
import os
import ssl
import tempfile
import threading

from testkit.cloud import Cloud, Report, check, openssl, payload, until, until_seen
from testkit.glance import DATA, MIB, Api as Glance
from testkit.keystone import demo_password

report = Report()
FILE = payload(11, 5 * MIB + 321)
SIGNED = '/file?X-Amz-Credential=a%2Fb@c&X-Amz-Signature=' + 'secret' * 2000


class Web(http.server.BaseHTTPRequestHandler):
    """/file, /chunked, /cut, /flaky, /replaced, /stall, /slow, /headers, the redirects, all else 404."""
    protocol_version = 'HTTP/1.1'
    asked = []
    slow = []
    redirects = {}

    def do_GET(self):
        Web.asked.append(self.path)
        if self.path in Web.redirects:
            status, to = Web.redirects[self.path]
            self.send_response(status)
            self.send_header('Location', to)
            self.send_header('Content-Length', '0')
            self.end_headers()
        elif self.path in ('/file', SIGNED, '/cut', '/chunked'):
            self.send_response(200)
            if self.path == '/chunked':
                self.send_header('Transfer-Encoding', 'chunked')
                self.end_headers()
                for at in range(0, len(FILE), 100000):
                    part = FILE[at:at + 100000]
                    self.wfile.write(b'%x\r\n%s\r\n' % (len(part), part))
                self.wfile.write(b'0\r\n\r\n')
                return
            self.send_header('Content-Length', str(len(FILE)))
            self.end_headers()
            self.wfile.write(FILE if self.path != '/cut' else FILE[:100])
            self.close_connection = True
        elif self.path in ('/flaky', '/replaced'):
            self.send_half()
        elif self.path == '/stall':
            self.rfile.read()
        elif self.path == '/slow':
            Web.slow.append(self)
            self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n')
            with contextlib.suppress(OSError):
                self.rfile.read()
            Web.slow.remove(self)
        elif self.path == '/headers':
            self.wfile.write(b'HTTP/1.1 200 OK\r\n' + (b'A: ' + b'b' * 1000 + b'\r\n') * 2000)
        else:
            self.send_error(404)

    def send_half(self):
        start = int(self.headers.get('Range', 'bytes=0-')[6:-1])
        self.send_response(206 if start else 200)
        self.send_header('ETag', '"2"' if start and self.path == '/replaced' else '"1"')
        self.send_header('Content-Range', f'bytes {start}-{len(FILE) - 1}/{len(FILE)}')
        self.send_header('Content-Length', str(len(FILE) - start))
        self.end_headers()
        with contextlib.suppress(OSError):
            self.wfile.write(FILE[start:start + 3 * MIB])
        self.close_connection = True

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    forbidden = None   # One that is no --image-source.

    def __init__(self, certificate=None):
        super().__init__(('127.0.0.1', 0), Web)
        self.connections = 0
        self.origin = '127.0.0.1:%d' % self.server_port
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, certificate + '.key')
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def verify_request(self, *_):
        self.connections += 1
        return True

    def handle_error(self, *_):
        pass   # The importer hangs up on bad answers.


def start(api, image, name, status=202, **more):
    return api.ok(status, 'POST', image['self'] + '/import', {'method': {'name': name, **more.pop('method', {})}, **more})


def finished(api, image):
    return until_seen('the import does not end', lambda: api.ok(200, 'GET', image['self']),
                      lambda now: 'os_glance_import_task' not in now, seconds=0, looks=3000, pause=0.01)


def stage(api, data, **headers):
    image = api.image()
    check(api.raw('PUT', image['self'] + '/stage', data, {**DATA, **headers})[0] == 204)
    image = api.ok(200, 'GET', image['self'])
    check(image['status'] == 'uploading' and image['size'] == len(data) and image['checksum'] is None, image)
    return image


def test_direct(cloud, admin, demo, web):
    check('glance-direct' in demo.ok(200, 'GET', '/v2/info/import')['import-methods']['value'])
    data = payload(1, 3 * MIB + 7)
    image = stage(demo, data)
    check(demo.raw('GET', image['file'])[0] == 204)
    start(demo, image, 'glance-direct', all_stores=True)
    request = demo.headers['X-Openstack-Request-Id']
    image = finished(demo, image)
    check(image['status'] == 'active' and image['stores'] == 'ec-4-2,replicated-3' and image['os_glance_failed_import'] == '', image)
    check(image['checksum'] == hashlib.md5(data).hexdigest() and demo.raw('GET', image['file'])[2] == data)
    task, = demo.ok(200, 'GET', image['self'] + '/tasks')['tasks']
    check(task['status'] == 'success' and task['request_id'] == request and task['input']['import_req']['method']['name'] == 'glance-direct', task)
    start(demo, image, 'glance-direct', 409)
    start(demo, demo.image(), 'glance-direct', 409)
    start(demo, stage(demo, b'x'), 'nothing', 400)
    start(demo, stage(demo, b'x'), 'glance-direct', 409, stores=['none'])
    one = stage(demo, b'one')
    start(demo, one, 'glance-direct', stores=['ec-4-2'])
    check(finished(demo, one)['stores'] == 'ec-4-2' and demo.raw('GET', one['file'])[2] == b'one')

    demo.ok(204, 'DELETE', '/v2/stores/replicated-3/' + image['id'])   # The other one has it still.
    check(demo.ok(200, 'GET', image['self'])['stores'] == 'ec-4-2' and demo.raw('GET', image['file'])[2] == data)
    demo.ok(404, 'DELETE', '/v2/stores/replicated-3/' + image['id'])
    demo.ok(403, 'DELETE', '/v2/stores/ec-4-2/' + image['id'])
    start(demo, image, 'copy-image', 403, all_stores=True)
    start(admin, image, 'copy-image', all_stores=True)
    check(sorted(finished(admin, image)['stores'].split(',')) == ['ec-4-2', 'replicated-3'])
    start(admin, image, 'copy-image', 400, stores=['ec-4-2'])


def test_web(cloud, admin, demo, web):
    start(demo, demo.image(), 'web-download', method={'uri': web + 'stall'})   # Holds up neither the others nor the shutdown.
    for path in ('file#part', 'chunked', 'flaky', 'moved', 'a/b/relative', 'secure', SIGNED[1:]):
        image = demo.image()
        start(demo, image, 'web-download', method={'uri': web + path})
        image = finished(demo, image)
        check(image['status'] == 'active' and image['size'] == image['virtual_size'] == len(FILE) and image['checksum'] == hashlib.md5(FILE).hexdigest(), image)
        check(demo.raw('GET', image['file'])[2] == FILE)


def test_checksums_are_verified_or_refused(cloud, admin, demo, web):
    listed = {'import_checksums_url': web + 'none'}
    image = demo.image(**listed)
    for path in ('/file', '/stage'):
        status, _, body = demo.raw('PUT', image['self'] + path, b'x', DATA)
        check(status == 400 and b'import_checksums_url' in body, body)
    there = {'glance_image_id': demo.image(b'x')['id'], 'glance_region': 'RegionOne'}
    start(demo, image, 'glance-download', 400, method=there)
    start(demo, image, 'web-download', method={'uri': web + 'file'})
    check(finished(demo, image)['status'] == 'queued')


def test_refused(cloud, admin, demo, web):
    """Only this test's servers are named; tests/base/conn_address_test.c has the address ranges."""
    port = Server.forbidden.server_port
    Web.asked.clear()
    cases = {'http://%s:%d/file?secret' % (host, port): 'not allowed' for host in ('127.0.0.1', 'localhost', '[::ffff:127.0.0.1]', '2130706433', '0x7f.1')}
    cases.update({web.replace('127.0.0.1', 'localhost') + 'file': 'not allowed', web.replace('//', '//a@') + 'file': 'user name',
                  web + 'far': 'not allowed', web + 'loop': 'redirects', web + 'cut': 'partial', web + 'none': '404', web + 'headers': web[7:-1],
                  web + 'replaced': 'same file', web + 'untrusted': 'certificate', web + 'ftp': 'protocol', web + 'local': 'malformed'})
    for url, why in cases.items():
        image = demo.image()
        start(demo, image, 'web-download', method={'uri': url})
        image = finished(demo, image)
        check(image['status'] == 'queued' and image['os_glance_failed_import'] == 'replicated-3' and image['size'] is None, '%s %s' % (url, image))
        task, = demo.ok(200, 'GET', image['self'] + '/tasks')['tasks']
        check(task['status'] == 'failure' and why in task['message'] and 'secret' not in task['message'], task)
    check('/file' not in Web.asked and Web.asked.count('/loop') == 11 and Server.forbidden.connections == 0, Web.asked)
    for url in ('file:///etc/passwd', 'gopher://x/', '', 'http://' + 'x' * 17000):
        start(demo, demo.image(), 'web-download', 400, method={'uri': url})


def test_glance(cloud, admin, demo, web):
    source = demo.image(b'bytes', hw_disk_bus='scsi', speed='1', os_distro='rhel')
    image = demo.image(disk_format='iso', os_distro='windows', own='x')
    there = {'glance_image_id': source['id'], 'glance_region': 'RegionOne'}
    start(demo, image, 'glance-download', method=there)
    image = finished(demo, image)
    check(image['status'] == 'active' and image['disk_format'] == 'raw' and image['os_distro'] == 'rhel' and image['hw_disk_bus'] == 'scsi' and
          image['own'] == 'x' and 'speed' not in image, image)
    check(demo.raw('GET', image['file'])[2] == b'bytes')
    hidden = admin.image(b'x', visibility='private')
    for change in ({'glance_image_id': hidden['id']}, {'glance_region': 'nowhere'}, {'glance_service_interface': 'none'}):
        image = demo.image(a='b')
        start(demo, image, 'glance-download', method={**there, **change})
        image = finished(demo, image)
        check(image['status'] == 'queued' and image['a'] == 'b', image)
    start(demo, demo.image(), 'glance-download', 400, method={**there, 'glance_image_id': 'x'})


def test_slow_downloads_hold_up_no_other_project(cloud, admin, demo, web):
    for image in demo.ok(200, 'GET', '/v2/images?status=importing')['images']:
        demo.ok(204, 'DELETE', image['self'])
    slow = [demo.image() for _ in range(6)]
    for image in slow:
        start(demo, image, 'web-download', method={'uri': web + 'slow'})
    until('four downloads run', lambda: len(Web.slow) == 4, 30)
    first = list(Web.slow)
    image = admin.image()
    start(admin, image, 'web-download', method={'uri': web + 'file'})
    check(finished(admin, image)['status'] == 'active')
    check(Web.slow == first, 'the slow downloads ended first')
    for image in reversed(slow):
        demo.ok(204, 'DELETE', image['self'])
    until('the downloads of deleted images end', lambda: not Web.slow, 30)


def main():
    tests = {n[5:]: f for n, f in globals().items() if n.startswith('test_')}
    keys = tempfile.TemporaryDirectory()
    for name in ('trusted', 'untrusted'):
        openssl('req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=' + name, '-addext', 'subjectAltName=IP:127.0.0.1',
                '-keyout', name + '.key', '-out', name, cwd=keys.name)
    plain, secure, untrusted = (s.origin for s in (Server(), Server(keys.name + '/trusted'), Server(keys.name + '/untrusted')))
    Server.forbidden = Server()
    os.environ.update(SSL_CERT_FILE=keys.name + '/trusted', http_proxy='http://' + Server.forbidden.origin, no_proxy='')
    Web.redirects = {
        '/moved': (302, '/file'), '/a/b/relative': (303, '../next'), '/a/next': (308, '//%s/file' % plain),
        '/secure': (301, 'https://%s/sign' % secure), '/sign': (307, SIGNED), '/loop': (302, '/loop'),
        '/far': (302, 'http://%s/file' % Server.forbidden.origin), '/untrusted': (302, 'https://%s/file' % untrusted),
        '/ftp': (302, 'ftp://%s/file' % plain), '/local': (302, 'file://%s/trusted' % keys.name),
    }
    web = 'http://%s/' % plain
    with keys, Cloud('--image-source', ','.join((plain, secure, untrusted))) as cloud:
        admin, demo = Glance(cloud), Glance(cloud, 'demo', demo_password(cloud))
        for name in os.environ.get('ONLY', '').split() or list(tests):
            with report.test(name):
                tests[name](cloud, admin, demo, web)
    report.exit()


if __name__ == '__main__':
    main()
