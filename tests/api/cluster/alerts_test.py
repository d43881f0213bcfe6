#!/usr/bin/env tests/python
"""Alerts by mail and webhook from three machines, also when the sender and then the control store fail."""
import json
import ssl
from pathlib import Path

from testkit.cloud import TOP, Report, check, make_ca, make_cert, until
from testkit.lab import Lab, on
from testkit.members import start, wait
from testkit.receivers import PASSWORD, calls, mail_server, mailed, mails, told, unknown, webhook_server

report = Report()


def test_settings(top, a):
    make_ca(top, 'ca')
    make_cert(top, 'ca', '127.0.0.1')
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(top + '/127.0.0.1.pem', top + '/127.0.0.1-key.pem')
    secure, plain = mail_server(tls), mail_server(None)
    Path(top, 'password').write_text(PASSWORD + '\n')
    login = '--user', 'cloud', '--password-file', top + '/password'
    with report.test('alerts: settings that cannot work or are unsafe are refused'):
        check('no alerts' in on(a, 'alerts', 'test', status=1))
        for why, options in (('needs --smtp', ['--mail', 'a@b']), ('mail address', ['--from', 'a@b\r\nBcc: c@d']),
                             ('http://', ['--webhook', 'file:///etc/passwd']),
                             ('without TLS', ['--smtp', plain, '--plain', *login])):
            check(why in on(a, 'alerts', 'set', *options, status=1), options)
    with report.test('alerts: mail goes only over TLS to a server that is trusted', essential=True):
        on(a, 'alerts', 'set', '--mail', 'a@example.com', '--mail', 'b@example.com',
           '--from', 'c@example.com', '--smtp', plain)
        check('STARTTLS' in on(a, 'alerts', 'test', status=1))
        on(a, 'alerts', 'set', '--smtp', secure, *login)
        check('certificate' in on(a, 'alerts', 'test', status=1) and not mails)
        check('again' in on(a, 'alerts', 'set', '--smtp', plain, status=1))
        on(a, 'alerts', 'set', '--ca-file', top + '/ca.pem')
        on(a, 'alerts', 'test')
        check(mails[0][0] == ['a@example.com', 'b@example.com'] and mails[0][1].endswith(': test'), mails)
        check(mails[0][3].endswith('@example.com>'))
    with report.test('alerts: an address that the server refuses is named, and the others get the mail'):
        unknown.add('a@example.com')
        check('refused <a@example.com> with status 550' in on(a, 'alerts', 'test', status=1))
        check(mails[-1][0] == ['b@example.com'])
        unknown.clear()


def test_faults(a, b, c):
    hook = webhook_server()
    url = f'http://127.0.0.1:{hook.server_address[1]}'
    with report.test('alerts: the heartbeat goes out, and no secret is shown', essential=True):
        shown = on(b, 'alerts', 'set', '--webhook', url + '/token', '--heartbeat', url + '/beat',
                   '--delay', '3', '--json')
        check(PASSWORD not in shown and 'token' not in shown, shown)
        until('nothing is sent', lambda: '/beat' in calls)
        copies = [Path(machine.data, 'alerts.json') for machine in (a, b, c)]
        until('a proxy has no copy', lambda: all(copy.exists() and 'webhook' in copy.read_text() for copy in copies))
        until('the changes of the first proxy are not copied', lambda: any(
            'alerts/set' in path.read_text() for path in Path(b.data, 'activity').glob('copy.1/changes.*')))
    with report.test('alerts: the next proxy tells of the sender', essential=True):
        a.process.kill()
        until('nothing is sent', lambda: [call for call in told('node_down') if call['node'] != 1])
        until('no mail is sent', lambda: mailed('node_down: node 1'))
        check('fix: ' in mailed('node_down: node 1')[0][2])
    with report.test('activity: the changes of a machine that is down are found in a copy'):
        found = json.loads(on(b, 'activity', 'alerts/set', '--json').split('\nringstack activity')[0])
        check(found['silent_nodes'] == [1] and {entry['node'] for entry in found['entries']} == {1, 2}, found)
    with report.test('alerts: they go out without the control store, and again when all is well'):
        b.process.stop()
        until('nothing is sent', lambda: told('control_store_down') and mailed('control_store_down'))
        wait(start(a, b))
        until('nothing has cleared', lambda: told('node_down', 'cleared') and mailed('cleared: control_store_down'))
    with report.test('alerts: a webhook that fails is reported by mail'):
        hook.status = 500
        c.process.stop()
        until('nothing is sent', lambda: mailed('the webhook does not go out'))
        until('the failure is not shown', lambda: 'status 500' in on(a, 'alerts', 'show'))
        until('no other proxy tries', lambda: all('alerts.failed channel=webhook' in m.log() for m in (a, b)))
    with report.test('alerts: the stored password is sealed'):
        stored = [path.read_bytes() for path in Path(a.data, 'etcd').rglob('*.wal')]
        check(any(b'sealed_password' in data for data in stored))
        check(not any(PASSWORD.encode() in data for data in stored))
    with report.test('alerts: a proxy that starts without the control store uses its copy'):
        sample = json.loads(Path(TOP, 'tests/compat/alerts.json').read_text())
        for machine in a, b:
            machine.process.stop()
        Path(a.data, 'alerts.json').write_text(json.dumps({**sample, 'smtp': mail_server(None)}))
        start(a)
        until('nothing is sent', lambda: any(mail[0] == sample['mail'] for mail in mails))


def main():
    with Lab() as lab:
        a, b, c = machines = [lab.machine(name, None, None) for name in 'abc']
        lab.form(machines, roles='control storage proxy')
        test_settings(lab.top, a)
        test_faults(a, b, c)
        for machine in machines:
            machine.process.stop()
    report.exit()


main()
