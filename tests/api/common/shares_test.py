#!/usr/bin/env tests/python
"""A project that takes all the places that it can get shuts no other out. Strangers use up no project's rate."""
import contextlib
import hmac
import http.client
import resource
import socket
from concurrent.futures import ThreadPoolExecutor

from testkit import cinder, glance
from testkit.cloud import Client, Cloud, Report, check, until
from testkit.keystone import demo_password, keystone
from testkit.nbd_client import Disk

NBD_CONNECTIONS, NBD_SHARE, UPLOADS = 1024, 960, 48


def test_uploads(stack):
    greedy = glance.Api(cloud)
    for _ in range(UPLOADS):
        image = greedy.image()
        upload = stack.enter_context(contextlib.closing(http.client.HTTPConnection('127.0.0.1', greedy.port)))
        upload.request('PUT', image['file'], b'x', {**glance.DATA, 'X-Auth-Token': greedy.token, 'Content-Length': 2})
        glance.await_status(greedy, image, 'saving')
    check(glance.Api(cloud, 'demo', demo_password(cloud)).image(b'data')['status'] == 'active')
    check(len(greedy.names('status=saving&limit=100')) == UPLOADS)


def test_nbd(stack):
    greedy, modest, opened = admin.volume()['id'], demo.volume()['id'], 0
    with contextlib.suppress(EOFError, ConnectionError):
        while opened <= NBD_CONNECTIONS:
            stack.enter_context(Disk(cloud.base + 9, greedy).socket)
            opened += 1
    check(opened == NBD_SHARE)
    for _ in range(2 * (NBD_CONNECTIONS - NBD_SHARE)):   # These never name an export.
        check(stack.enter_context(socket.create_connection(('127.0.0.1', cloud.base + 9), 60)).recv(1))
    with Disk(cloud.base + 9, modest) as disk:
        check(disk.read(0, 512) == bytes(512))


def burst(path, count=30, headers=None):
    def get(_):
        with contextlib.closing(Client(cloud.base)) as client:
            return client.raw('GET', path, headers=headers)[0]
    with ThreadPoolExecutor(count) as pool:
        return set(pool.map(get, range(count)))


def test_rate(stack):
    swift = Client(cloud.base).login('demo:demo', demo_password(cloud))
    check(swift.call('PUT', '/c', headers={'X-Container-Meta-Temp-URL-Key': 'key'})[0] == 201)
    path, expires = swift.path + '/c/o', 4000000000
    signature = hmac.new(b'key', f'GET\n{expires}\n{path}'.encode(), 'sha256').hexdigest()
    signed = f'{path}?temp_url_expires={expires}&temp_url_sig='
    services = keystone(cloud, 'GET', '/services', token=admin.token)[0]['services']
    limit = {'service_id': next(s['id'] for s in services if s['name'] == 'swift'), 'region_id': 'RegionOne',
             'resource_name': 'requests_per_second', 'default_limit': 2}
    keystone(cloud, 'POST', '/registered_limits', {'registered_limits': [limit]}, admin.token)
    for anonymous in path, f'/{demo.project}/o':   # The second is an S3 bucket that has the project's ID as its name.
        until('strangers meet the limit', lambda: 503 in burst(anonymous), 60)
    check(burst(path, 6, {'X-Auth-Token': swift.token}) == {404})   # A whole allowance: three seconds' worth.
    check(burst(signed + '0' * 64) == {401})
    until('a right signature counts', lambda: burst(signed + signature) == {404, 503}, 60)


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
report = Report()
with Cloud('--no-compute') as cloud:
    admin, demo = cinder.Api(cloud), cinder.Api(cloud, 'demo', demo_password(cloud))
    for name, test in ('NBD connections', test_nbd), ('rate limits', test_rate), ('image uploads', test_uploads):
        with report.test(name), contextlib.ExitStack() as held:
            test(held)
report.exit()
