#!/usr/bin/env tests/python
"""Goal: destinations get each alert once, during an upgrade, from a very slow mail server, and when it is long.
The argument 'upgrade' leaves the last two out."""
import json
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from testkit import older
from testkit.chats import SERVICES, chat_server, incidents, shown
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.members import Machine, start, wait
from testkit.receivers import calls, mail_server, mailed, told, webhook_server

OLD = older.build(older.PREVIOUS_RELEASE)
ROLES = '--roles', 'control storage proxy'
DELAY = '3'       # Shorter than a proxy that starts may take to read what was told.
QUIET_S = 30      # A proxy that has started sends what is due within this time.
RECEIPT_S = 130   # Longer than libcurl waits by itself.
report, chats = Report(), chat_server()


def alerts(program, data, *words):
    done = subprocess.run([program, 'alerts', *words, '--data', data], capture_output=True, text=True, timeout=120)
    check(done.returncode == 0, done)
    return done.stdout


def saw(name, words):
    return [text for text in shown[name] if words in text]


def restart(machine, program):
    machine.process.stop()
    machine.process.program = program
    wait(start(machine))


def run_repair(machine, verb):
    subprocess.run([machine.process.program, 'repair', verb, '--data', machine.data], check=True, timeout=120,
                   stdout=subprocess.DEVNULL)


def list_paused(member):
    return [one for call in calls for one in call[member] if one['name'] == 'repair_paused']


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
    alerts(OLD, a.data, 'set', '--webhook', f'http://127.0.0.1:{webhook_server().server_address[1]}/',
           '--delay', DELAY)
    alerts(OLD, a.data, 'add', 'team', '--webhook', chats.origin + SERVICES['slack'][2])
    run_repair(a, 'pause')
    until('nothing is sent', lambda: told('repair_paused') and saw('slack', 'WARN repair_paused'), 90)
    time.sleep(QUIET_S)
    with report.test('both releases show the same settings, whichever has stored them', essential=True):
        restart(a, PROGRAM)
        before = json.loads(alerts(OLD, b.data, 'show', '--json'))
        check(json.loads(alerts(PROGRAM, a.data, 'set', '--delay', DELAY, '--json')) == before, before)
        check(json.loads(alerts(OLD, b.data, 'show', '--json')) == before, before)
    with report.test('this release ends an alert that the previous one has sent, and repeats nothing'):
        time.sleep(QUIET_S)
        run_repair(a, 'resume')
        until('it does not clear', lambda: list_paused('resolved') and saw('slack', 'cleared: repair_paused'), 90)
        check(len(list_paused('problems')) == len(saw('slack', 'WARN repair_paused')) == 1, calls)
    with report.test('the previous release ends an alert that this one has sent, in the same JSON'):
        run_repair(a, 'pause')
        until('nothing is sent', lambda: len(list_paused('problems')) == 2, 90)
        time.sleep(QUIET_S)
        restart(a, OLD)
        time.sleep(QUIET_S)
        run_repair(a, 'resume')
        # A problem that has returned so soon must stay away for ten delays.
        until('it does not clear', lambda: len(list_paused('resolved')) == 2, 10 * int(DELAY) + 90)
        for member in 'problems', 'resolved':
            first, second = list_paused(member)
            check(first == second, calls)
        check(all(call.keys() == calls[0].keys() for call in calls), calls)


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


if 'upgrade' not in sys.argv:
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
