#!/usr/bin/env tests/python
"""Goal: destinations get each alert once, beside proxies of 0.4, from a very slow mail server, and when it is long."""
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from testkit import older
from testkit.chats import KEY, SERVICES, chat_server, incidents, shown
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.members import Machine, start, wait
from testkit.receivers import mail_server, mailed, told, webhook_server

OLD = older.build('a145e6fa')
ROLES = '--roles', 'control storage proxy'
RECEIPT_S = 130   # Longer than libcurl waits by itself.
report, chats = Report(), chat_server()


def alerts(program, data, *words):
    done = subprocess.run([program, 'alerts', *words, '--data', data], capture_output=True, text=True, timeout=120)
    check(done.returncode == 0, done)
    return done.stdout


def saw(name, words):
    return [text for text in shown[name] if words in text]


def mixed_releases(a, b, c):
    token = a.init('--machines', '3', *ROLES)
    started = [start(a)]
    until('the first one serves', lambda: 'for=machines' in a.log())
    for machine in b, c:
        machine.join(token, *ROLES)
        started.append(start(machine))
        until('it has no vote', lambda: 'has all changes, and a vote' in machine.log(), 60)
    for one in started:
        wait(one)
    alerts(OLD, a.data, 'set', '--webhook', f'http://127.0.0.1:{webhook_server().server_address[1]}/')
    b.process.stop()
    b.process.program = PROGRAM
    wait(start(b))
    with report.test('a proxy of 0.4 keeps the list, and shows none of its secrets'):
        alerts(PROGRAM, b.data, 'add', 'team', '--webhook', chats.origin + SERVICES['slack'][2])
        check(KEY not in alerts(OLD, a.data, 'set', '--delay', '3', '--json'))
        check(alerts(PROGRAM, b.data, 'test') == 'webhook: sent\nteam: sent\n')
    with report.test('the first proxy, of 0.4, sends to the webhook, and the upgraded one to the list'):
        c.process.stop()
        until('nothing is sent', lambda: told('node_down') and saw('slack', 'node_down: node 3'), 90)
        wait(start(c))
        until('it does not clear', lambda: told('node_down', 'cleared') and saw('slack', 'cleared: node_down'), 420)
        check([call['node'] for call in told('node_down')] == [1], told('node_down'))
        check(len(saw('slack', 'node_down: node 3')) == 1, shown['slack'])


def missing_drives(cloud):
    receipts = []
    smtp = mail_server(None, before_receipt=lambda: receipts.append(time.sleep(RECEIPT_S)))
    with report.test('a long alert reaches every service, and an error pages'):
        alerts(PROGRAM, cloud.data, 'set', '--delay', '3', '--mail', 'ops@example.com', '--from', 'cloud@example.com',
               '--smtp', smtp, '--plain')
        for name, (_, _, path) in SERVICES.items():
            alerts(PROGRAM, cloud.data, 'add', name, '--webhook', chats.origin + path)
        alerts(PROGRAM, cloud.data, 'add', 'pagerduty', '--severity', 'error')
        cloud.process.stop()
        for drive in (Path(cloud.data, f'drive{number}') for number in range(1, 15)):
            drive.rename(Path(cloud.dir, drive.name))
        cloud.start()
        until(lambda: f'a service has no error: {shown["discord"]}',
              lambda: all(saw(name, 'ERROR') for name in SERVICES), 60)
        check(incidents['pagerduty'] and all(key.endswith('-ERROR') for key in incidents['pagerduty']), incidents)
    with report.test('a mail server that confirms after minutes gets the alert once'):
        report.needs('a long alert reaches every service, and an error pages')
        until('the mail is not confirmed', lambda: receipts, RECEIPT_S + 60)
        first = mailed('ERROR')[0][2]
        check(len(mailed(first)) == 1 and 'alerts.failed' not in cloud.log())


with Cloud('--no-compute', '--drives', '24') as dev:
    missing_drives(dev)
shown.clear()
top = tempfile.mkdtemp(prefix='ringstack-test-')
machines = [Machine(top, name, OLD) for name in 'abc']
try:
    mixed_releases(*machines)
finally:
    for each in machines:
        each.process.stop()
    shutil.rmtree(top)
report.exit()
