#!/usr/bin/env tests/python
"""A bucket's backup starts no backup of the control store, and a recovery still finds it. Alerts come back too."""
import http.server
import json
import tempfile
import threading

from testkit.cloud import Report, check, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock
from testkit.hosts import FAULTS
from testkit.protection import ProtectedCloud

BACKUP_S = 200   # A bucket is looked at every minute.


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        received.append((self.path, self.rfile.read(int(self.headers['Content-Length']))))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class TimedCloud(ProtectedCloud):
    """The node and its commands have the test's clock."""

    def __init__(self):
        super().__init__()
        self.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': clock.file.name}

    def command(self, *args):
        return ['env', *map('='.join, self.process.env.items()), *super().command(*args)]


def swift(cloud, method, path, body=None, headers=None):
    return cloud.client().call(method, path, body, headers)


def dumps():
    return sorted(vault.current('control-store/'))


def change(cloud, body, headers=()):
    """Returns when the catalog has the new backup."""
    before = {key: version.body for key, version in vault.current('bucket-catalog/').items()}
    client = cloud.client()
    check(client.raw('PUT', '/notes/o', body, {'X-Auth-Token': client.token, **dict(headers)})[0] == 200)
    clock.advance(300)
    until('the bucket is backed up', lambda: before != {
        key: version.body for key, version in vault.current('bucket-catalog/').items()}, BACKUP_S)


def recovered(*options, status=0):
    """What the command says, and the object."""
    with TimedCloud() as cloud:
        return cloud.run(*recover, *options, status=status), swift(cloud, 'GET', '/notes/o')[2]


report, clock, received = Report(), Clock(), []
clock.advance(DAY_S - clock.now() % DAY_S + 3600)
far, hook = FakeS3(clock.now), http.server.ThreadingHTTPServer(('127.0.0.1', 0), Hook)
threading.Thread(target=hook.serve_forever, daemon=True).start()
vault = far.make('vault')
with tempfile.TemporaryDirectory() as safe:
    with TimedCloud() as old:
        with report.test('a bucket is protected', essential=True):
            swift(old, 'PUT', '/notes')
            swift(old, 'PUT', '/notes/o', b'first')
            old.run('alerts', 'add', 'team', '--webhook', f'http://127.0.0.1:{hook.server_port}/team')
            recover = old.add_target(far, safe)
            old.run('protect', 'start', 'far', '--all')
            change(old, b'second')
            old.run('cluster', 'backups', '--now')
        with report.test('its backups start no backup of the records'):
            had = dumps()
            for body in b'third', b'fourth':
                change(old, body)
            check(dumps() == had)
        with report.test('a rehearsal finds the newest, unless the records are named'):
            said, body = recovered('--rehearsal')
            check('everything has returned' in said and body == b'fourth', (said, body))
            check(recovered('--rehearsal', had[-1].split('/')[-1])[1] == b'second')
        with report.test('the first change of a day does start one'):
            clock.advance(DAY_S - clock.now() % DAY_S + 60)
            change(old, b'fifth')
            until('the records are backed up', lambda: dumps()[-1] != had[-1], 60)
            change(old, b'sixth')
        with report.test('a backup under a key that no records have is passed over'):
            far.refuse = lambda method, key, _: method == 'PUT' and 'control-store/' in key and (403, 'AccessDenied')
            change(old, b'seventh', {'x-amz-server-side-encryption': 'aws:kms'})
            old.process.kill()
            far.refuse = None
            check(recovered('--rehearsal')[1] == b'sixth')
    with report.test('a lost catalog is reported'):
        catalog = {key: vault.keys.pop(key) for key in vault.current('bucket-catalog/')}
        said, _ = recovered('--rehearsal', status=3)
        vault.keys.update(catalog)
        check('the list of its backups could not be read' in said, said)
    with report.test('a rehearsal has no alerts, and the recovered cloud sends them where the lost one did'):
        with TimedCloud() as stage:
            stage.run(*recover, '--rehearsal')
            check(json.loads(stage.run('alerts', 'show', '--json'))['destinations'] == [])
        with TimedCloud() as new:
            check('alerts go where the lost cloud sent them' in new.run(*recover))
            received.clear()
            new.run('alerts', 'test')
            check([path for path, _ in received] == ['/team'])
report.exit()
