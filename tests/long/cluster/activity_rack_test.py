#!/usr/bin/env tests/python
"""Goal: on three machines, an auditor gets readable answers from any of them, and forwarding outlives its proxy."""
import json
import os
import socketserver
import time
from pathlib import Path

from testkit.activity_entries import text_of
from testkit.cloud import Report, check, until
from testkit.hosts import DRIVE_MIB, address, enclose
from testkit.one_cloud import KEYSTONE, call
from testkit.rack import Rack, mount_drive
from testkit.receivers import calls, serve, webhook_server

ODD = 'mal"lory\n<110>1 forged\x1b[2J\u202e\\'
SEGMENT_BYTES, CHANGE_SEGMENTS, DASHBOARD = 1024 * 1024, 1024, 11
report, messages = Report(), []


class Syslog(socketserver.StreamRequestHandler):
    def handle(self):
        rest = self.rfile.read()
        while rest:
            size, rest = rest.split(b' ', 1)
            messages.append(rest[:int(size)].decode('ascii'))
            rest = rest[int(size):]


def keystone(machine, method, path, body=None):
    status, answer = call(machine.address, KEYSTONE, method, '/v3/' + path, token, body)[:2]
    check(status < 300, (path, status, answer))
    return answer


def make(machine, kind, name, **fields):
    return keystone(machine, 'POST', kind + 's', {kind: {'name': name, **fields}})[kind]['id']


def answer(machine, *words):
    def shown():
        text = machine.command('activity', *words).stdout
        return 'identity:' in text or 'container.' in text, text
    return until(f'no entry has {words}', lambda: (found := shown())[0] and found[1], 20)


def groups_in(entries):
    return {e['name'] for e in entries if e['action'] == 'identity:create_group'}


def advice(machine):
    return json.dumps(machine.health())


enclose()
with Rack(drives=1, policies='replicated-3', report=report) as rack:
    a, b, c = rack.machines
    swift = b.client()
    token = swift.token
    with report.test('each machine answers for what was done at the others'):
        bob, project = make(a, 'user', 'bob'), make(a, 'project', 'payroll')
        role = keystone(a, 'GET', 'roles?name=admin')['roles'][0]['id']
        keystone(b, 'PUT', f'projects/{project}/users/{bob}/roles/{role}')
        keystone(c, 'DELETE', 'users/' + bob)
        check(swift.call('PUT', '/site')[0] == 201)
        check(swift.call('POST', '/site', None, {'X-Container-Read': '.r:*'})[0] == 204)
        for machine, words, wanted in (c, ('grant', 'bob', 'create'), 'role_ids: admin ('), \
                (a, ('delete', 'bob'), 'delete user bob'), (c, ('site', '.r:*'), 'read_acl: - -> .r:*'):
            check(wanted in (text := answer(machine, *words)), text)
    with report.test('the entry of a call that another machine carries out has its values'):
        mount_drive(path := b.drive(1), DRIVE_MIB, False)
        status, added = call(a.address, DASHBOARD, 'POST', '/api/cluster/drives/add', token,
                             {'node': b.node, 'path': path})[:2]
        check(status == 200 and 'changed_records' not in added, added)
        entry, = json.loads(a.command('activity', '--json', 'cluster:drives/add').stdout)['entries']
        check(entry['user'] == 'admin' and f'path: - -> {path}' in text_of(entry), entry)
    with report.test('an odd name stays one harmless line, also in syslog'):
        syslog = serve(socketserver.ThreadingTCPServer, Syslog, address(254))
        b.command('activity-log', 'set', '--syslog', f'tcp://{address(254)}:{syslog.server_address[1]}')
        make(b, 'project', 'odd', description=ODD)
        check(swift.call('PUT', '/' + ODD)[0] == 201)
        until('syslog lacks them', lambda: sum('forged' in message for message in messages) == 2, 30)
        text = answer(a, 'forged')
        check('name: mal"lory <110>1 forged?[2J?' in text, text)
        check(all(line.isprintable() and not line.startswith('<') for line in text.split('\n')), text)
        check(all(m.isprintable() and json.loads(m[m.index('{'):]) for m in messages))
    with report.test('the proxy that forwards dies while the receiver is down, and nothing is lost'):
        hook = webhook_server(address(254))
        hook.status = 503
        c.command('activity-log', 'set', '--webhook', f'http://{address(254)}:{hook.server_address[1]}/')
        names = [f'clerks-{number}' for number in range(30)]
        for number, name in enumerate(names):
            make(rack.machines[number % 3], 'group', name)
        until('nothing is tried', lambda: 'receiver=webhook' in a.log(), 30)
        answer(a, 'clerks-27')
        a.kill()
        hook.status = 200
        until('no proxy takes over', lambda: len(groups_in(sum(calls, []))) >= 20, 60)
        a.start()
        until('entries are missing', lambda: groups_in(sum(calls, [])) == set(names), 60)
    with report.test("a full log keeps taking entries, and health's advice ends the warning"):
        directory = Path(c.data, 'activity')
        for number in range(2, CHANGE_SEGMENTS + 1):
            (directory / f'changes.{number}').touch()
        (directory / f'changes.{CHANGE_SEGMENTS}').write_text('\n' * SEGMENT_BYTES)
        make(c, 'group', 'late')
        check('create group late' in answer(b, 'late', 'group'))
        until('health does not warn', lambda: '--keep-days' in advice(b), 60)
        for path in directory.glob('changes.*'):
            os.utime(path, (time.time() - 3 * 86400,) * 2)
        b.command('activity-log', 'set', '--keep-days', '2')
        until('the warning stays', lambda: '--keep-days' not in advice(b), 45, pause=2)
report.exit()
