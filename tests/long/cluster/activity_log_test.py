#!/usr/bin/env tests/python
"""Goal: the activity log is kept for its time, reaches the target, and is forwarded by syslog and webhook."""
import calendar
import json
import os
import socket
import socketserver
import ssl
import struct
import subprocess
import time
from pathlib import Path

from testkit.cloud import PROGRAM, Nodes, Report, check, make_ca, openssl, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.kept_backups import admin_api
from testkit.personas import Keystone
from testkit.receivers import calls, serve, webhook_server

TOKEN = 'token-of-the-webhook'
report, clock, messages = Report(), Clock(), []
s3 = FakeS3(clock.now)
vault = s3.make('vault', versioning='Enabled', lock_days=1)


class Syslog(socketserver.BaseRequestHandler):
    """While the server `crashes`, it resets each connection with the bytes unread. While it `refuses`, it ends its
    side first, as one that dislikes the client does, and drops the bytes."""

    def handle(self):
        with self.server.tls.wrap_socket(self.request, server_side=True) as connection:
            if self.server.refuses:
                time.sleep(0.05)  # The way through a network.
                connection.shutdown(socket.SHUT_WR)
                while connection.recv(65536):
                    pass
                self.server.refuses -= 1
                return
            if self.server.crashes:
                connection.recv(1)
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
                self.server.crashed += 1
                return
            rest = b''.join(iter(lambda: connection.recv(65536), b''))
            while rest:
                size, rest = rest.split(b' ', 1)
                messages.append(rest[:int(size)].decode())
                rest = rest[int(size):]


def syslog_server(directory):
    make_ca(directory, 'ca')
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=logs',
            '-addext', 'subjectAltName=IP:127.0.0.1', '-CA', 'ca.pem', '-CAkey', 'ca-key.pem',
            '-keyout', 'logs-key.pem', '-out', 'logs.pem', cwd=directory)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(Path(directory, 'logs.pem'), Path(directory, 'logs-key.pem'))
    return serve(socketserver.ThreadingTCPServer, Syslog, '127.0.0.1', tls=tls, crashes=True, crashed=0, refuses=1)


def settings(*words):
    return json.loads(site.run('activity-log', *words, '--json'))


def entries(*words):
    return json.loads(site.run('activity', '--json', '--limit', '10000', *words))['entries']


def archived(status=0):
    paths = [Path(site.cloud.dir, key.replace('/', '_')) for key in vault.current('activity/')]
    for path, version in zip(paths, vault.current('activity/').values()):
        path.write_bytes(version.body)
    done = subprocess.run([PROGRAM, 'activity-log', 'read', '--recovery-key', site.key, *paths], capture_output=True)
    check(not paths or done.returncode == status, done)
    return [json.loads(line) for line in done.stdout.splitlines()]


def days_left():
    dates = {key.split('/')[-2] for key in vault.current('activity/')}
    return sorted(calendar.timegm(time.strptime(date, '%Y-%m-%d')) // DAY_S - int(clock.now()) // DAY_S - 1
                  for date in dates)


def locked_to_its_date(key):
    date = calendar.timegm(time.strptime(key.split('/')[-2], '%Y-%m-%d'))
    return vault.current('activity/')[key].locked_until == date


def starts():
    return sorted(entry['node'] for call in calls for entry in call if entry['action'] == 'cloud.starting')


with faulty_site(clock, s3) as site:
    directory = Path(site.cloud.data, 'activity')
    with report.test('the settings have safe defaults, refuse bad values, and are out of reach of tokens'):
        check(settings('show') == {'keep_days': 365})
        for bad in ('--syslog', 'udp://127.0.0.1'), ('--syslog', 'tcp://127.0.0.1/x'), ('--webhook', 'file:///x'), \
                ('--ca', site.key):
            site.run('activity-log', 'set', *bad, status=1)
        site.run('activity-log', 'set', '--keep-days', '0', status=2)
        check(admin_api(site, '/activity-log/set', keep_days=1)[0] == 404 and settings('show') == {'keep_days': 365})
    with report.test('receivers that are down lose nothing, also over a crash of the cloud'):
        syslog, hook = syslog_server(site.cloud.dir), webhook_server()
        hook.status, origin = 503, f'http://127.0.0.1:{hook.server_address[1]}'
        shown = settings('set', '--syslog', f'tls://127.0.0.1:{syslog.server_address[1]}',
                         '--webhook', f'{origin}/{TOKEN}', '--ca', os.path.join(site.cloud.dir, 'ca.pem'))
        check(shown['webhook'] == origin, shown)
        admin = Keystone(site.cloud)
        for number in range(40):
            admin.make('group', f'clerks-{number}')
        until('nothing is tried', lambda: syslog.crashed and 'receiver=webhook' in site.cloud.log(), 30)
        check('activity log to the webhook' in until('health does not warn', lambda: (
            cause := site.warnings().get('action_needed', '')).count('cannot send') == 2 and cause, 120, pause=2))
        wanted = {entry['id']: entry for entry in entries()}
        site.cloud.process.kill()
        hook.status, syslog.crashes = 200, False
        site.cloud.start()
        until('the webhook lacks entries', lambda: wanted.keys() <= {e['id'] for call in calls for e in call}, 30)
        until('syslog lacks entries', lambda: len(messages) >= len(wanted), 30)
        got = [json.loads(message[message.index('{'):]) for message in messages]
        check(wanted.items() <= {e['id']: e for e in got}.items() and messages[0].startswith('<110>1 20'), messages[0])
        check(TOKEN not in json.dumps(got) + site.cloud.log())
    with report.test('the log goes to the target of the plan, sealed, with a keep-until date'):
        site.login()
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--all')
        until('the target lacks entries', lambda: wanted.keys() <= {entry['id'] for entry in archived()}, 30)
        check(days_left() == [365] and settings('show')['target'] == 'far', days_left())
        check(not any(b'clerks' in version.body for version in vault.current('activity/').values()))
    with report.test('Object Lock lasts until that date'):
        check(vault.current('activity/'))
        until('a lock ends early', lambda: all(map(locked_to_its_date, vault.current('activity/'))), 10)
    with report.test('a target that refuses the longer lock gets the entries, and health warns until it allows it'):
        s3.denied.add('retention')
        site.run('protect', 'now')
        until('health does not warn', lambda: 'Lock of the activity log' in str(site.warnings()), 60, pause=2)
        check(any('protection/now' in entry['action'] for entry in archived()))
        s3.denied.clear()
        site.run('protect', 'now')
        until('the warning stays', lambda: 'Lock of the activity log' not in str(site.warnings()), 60, pause=2)
    with report.test('what was sent is not sent again'):
        until('syslog lacks the next entry', lambda: any('protection/start' in m for m in messages), 30)
        check(len(set(messages)) == len(messages))
        check(settings('set', '--syslog', '', '--webhook', '') == {'keep_days': 365, 'target': 'far'})
    with report.test('a shorter time removes old entries from the node, and none from the target before its date'):
        for number, age in (1, 3), (2, 1), (3, 0):
            path = directory / 'copy.9' / f'changes.{number}'
            path.parent.mkdir(exist_ok=True)
            path.write_text(json.dumps({'id': f'{number:024}', 'name': 'ancient'}, separators=(',', ':')) + '\n')
            os.utime(path, (clock.now() - age * DAY_S,) * 2)
        settings('set', '--keep-days', '2')
        check([int(entry['id']) for entry in entries('ancient')] == [3, 2])
        site.run('protect', 'now')
        until('the new date is missing', lambda: days_left() == [2, 365], 30)
        site.pass_time(4 * DAY_S)
        site.run('protect', 'now')
        until('the expired day stays', lambda: days_left() == [2, 361], 30)
    with report.test('a damaged object is named, and the others are read'):
        first = next(iter(vault.current('activity/').values()))
        first.body = first.body[:-1]
        check(archived(status=1))

with Nodes() as nodes, report.test("a storage node's entries are forwarded too, also from before its restart"):
    hook = webhook_server()
    calls.clear()
    nodes.processes[3].stop()
    subprocess.run([PROGRAM, 'activity-log', 'set', '--webhook', f'http://127.0.0.1:{hook.server_address[1]}/',
                    '--data', nodes.dir + '/node1'], check=True, capture_output=True)
    until('a silent node holds up the others', lambda: starts() == [1, 2, 4], 60)
    nodes.processes[3].start()
    until('its entries are missing', lambda: starts() == [1, 2, 3, 3, 4], 60)
report.exit()
