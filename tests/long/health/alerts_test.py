#!/usr/bin/env tests/python
"""Goal: each problem reaches everybody who can be reached, once, while receivers and the network fail by halves."""
import shutil
import socket
import ssl
import time

from testkit.clocks import HOUR_S, findings, shift_all
from testkit.cloud import Report, check, make_ca, openssl, until
from testkit.hosts import ROOM, enclose, run
from testkit.rack import Rack
from testkit.receivers import PASSWORD, calls, greylisted, mail_server, mailed, told, unknown, webhook_server

HERE = '10.77.0.254'
QUIET_S = 30   # Six times the interval at which a proxy reads what the others have sent.
GREETING_S = 300   # What RFC 5321 allows a mail server.
report = Report()


def server_tls(ca):
    make_ca(ROOM, ca)
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '9',
            '-subj', '/CN=receiver', '-addext', 'subjectAltName=IP:' + HERE, '-CA', ca + '.pem',
            '-CAkey', ca + '-key.pem', '-keyout', 'server-key.pem', '-out', 'server.pem', cwd=ROOM)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(ROOM + '/server.pem', ROOM + '/server-key.pem')
    return tls


def set_up(a):
    with report.test("a private authority is trusted besides the system's"):
        hook = webhook_server(HERE, server_tls('public'))
        run('mount', '-t', 'tmpfs', 'none', '/etc/ssl/certs')
        shutil.copy(ROOM + '/public.pem', '/etc/ssl/certs/ca-certificates.crt')
        run('openssl', 'rehash', '/etc/ssl/certs')
        smtp = mail_server(server_tls('private'), HERE)
        with open(ROOM + '/smtp-password', 'w') as file:
            file.write(PASSWORD)
        a.command('alerts', 'set', '--mail', 'left@example.com', '--mail', 'ops@example.com', '--smtp', smtp,
                  '--from', 'cloud@example.com', '--user', 'cloud', '--password-file', ROOM + '/smtp-password',
                  '--ca-file', ROOM + '/private.pem', '--webhook', f'https://{HERE}:{hook.server_address[1]}/',
                  '--delay', 3)
        a.command('alerts', 'test')
    a.command('alerts', 'set', '--webhook', f'http://{HERE}:{webhook_server(HERE).server_address[1]}/')


def refused_address(a, b):
    with report.test('an address that has ceased to exist silences nobody, and health warns until a test passes'):
        unknown.add('left@example.com')
        a.command('repair', 'pause')
        try:
            until('the other address has no mail', lambda: mailed('repair_paused'), 60)
            until('the address is not named', lambda: mailed('refused <left@example.com>'), 60)
            time.sleep(QUIET_S)
            check(len(mailed('WARN repair_paused')) == 1 and 'alerts_failing' in findings(b))
        finally:
            unknown.clear()
        b.command('alerts', 'test')
        until('the warning stays', lambda: told('alerts_failing', 'cleared'), 60)


def a_day_passes():
    with report.test('a problem is sent again after a day, and once when it clears'):
        check(len(told('repair_paused')) == 1)
        shift_all(rack.machines, 25 * HOUR_S)
        until('it is not sent again', lambda: len(told('repair_paused')) == 2, 60)
        rack.machines[0].command('repair', 'resume')
        until('it does not clear', lambda: told('repair_paused', 'cleared'), 60)
        check(len(told('repair_paused')) == 2)


def deferred_address(a):
    with report.test('an address that the server defers gets its mail later, and the other gets it once'):
        def reached():
            return [mail[0] for mail in mailed('WARN repair_paused')[before:]]
        before = len(mailed('WARN repair_paused'))
        greylisted.add('ops@example.com')
        a.command('repair', 'pause')
        until('the other address has no mail', reached, 60)
        greylisted.clear()
        until('the deferred address has no mail', lambda: len(reached()) > 1, 90)
        check(reached() == [['left@example.com'], ['ops@example.com']], reached())
        a.command('repair', 'resume')
        until('it does not clear', lambda: len(told('repair_paused', 'cleared')) == 2, 60)


def two_senders(a):
    with report.test('proxies that reach the store but not each other do not tell a problem in turn'):
        nft = 'ip', 'netns', 'exec', a.link, 'nft'
        calls.clear()
        run(*nft, 'add table ip t; add chain ip t o { type filter hook output priority 0; }; '
                  'add rule ip t o tcp dport 6200 drop; add rule ip t o tcp sport 6200 drop')
        try:
            until('one side is silent', lambda: len({call['node'] for call in told('node_down')}) > 1, 60)
            time.sleep(QUIET_S)
            calls.clear()
            time.sleep(QUIET_S)
            check(not told('node_down') and not any(call['cleared'] or call['recovered'] for call in calls), calls)
        finally:
            run(*nft, 'delete table ip t')
        until('it does not clear', lambda: told('node_down', 'cleared'), 90)


def hung_mail_server(a, c):
    with report.test('a mail server that hangs holds up no webhook, and is reported'):
        with socket.create_server((HERE, 0)) as silent:
            a.command('alerts', 'set', '--smtp', f'smtp://{HERE}:{silent.getsockname()[1]}',
                      '--password-file', ROOM + '/smtp-password')
            calls.clear()
            c.kill()
            until('nothing is sent', lambda: told('node 3'), 120)
            until('it is not reported', lambda: told('the mail does not go out'), GREETING_S + 60)
    with report.test('the open problems go out when the mail works again'):
        before = len(mailed('node_down: node 3'))
        a.command('alerts', 'set', '--smtp', mail_server(None, HERE), '--plain', '--user', '', '--password-file', '')
        until('no mail is sent', lambda: len(mailed('node_down: node 3')) > before, 90)
        until('the warning stays', lambda: told('alerts_failing', 'cleared'), 90)


enclose()
with Rack(drives=1, policies='replicated-3', logs='alerts', report=report) as rack:
    first, second, third = rack.machines
    set_up(first)
    refused_address(first, second)
    a_day_passes()
    deferred_address(first)
    two_senders(first)
    hung_mail_server(first, third)
report.exit()
