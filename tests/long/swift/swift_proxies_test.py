#!/usr/bin/env tests/python
"""The Swift API through three proxies: during a rolling upgrade from release 3adf6de, and after it.

The release is built from git, unless OLD_RINGSTACK names its program."""
import itertools
import json
import os
import time

from testkit.cloud import PROGRAM, Client, check, until
from testkit.front import three_proxies
from testkit.lab import Lab
from testkit.older import build
from testkit.swift_features import Swift, report, run_portable

NEW_DATA = (
    ('/c/link', {'X-Symlink-Target': 'c/o'}, b''),
    ('/stack', {'X-Versions-Location': 'c'}, b''),
    ('/c/inline?multipart-manifest=put', {}, json.dumps([{'path': '/c/o'}, {'data': 'QQ=='}])),
)


class AnyProxy:
    """Each request goes to the next proxy."""

    def __init__(self, clients):
        self.clients, self.path, self.token = itertools.cycle(clients), clients[0].path, clients[0].token

    def raw(self, *request):
        return next(self.clients).raw(*request)


def restart(machine, program):
    machine.process.stop()
    machine.process.program = program
    machine.process.start()


def accepts_links(client):
    return client.call('PUT', '/c/probe', b'', {'X-Symlink-Target': 'c/o'})[0] == 201


def test_upgrade(lab, machines):
    for machine in machines[:2]:
        restart(machine, PROGRAM)
    s = Swift(lab.client(machines[0]))
    s.put('/c')
    s.put('/c/o', b'data')
    for target, headers, body in NEW_DATA:
        check(b'upgraded' in s(409, 'PUT', target, headers, body)[1], target)
        s(404, 'HEAD', target.split('?')[0])
    s.put('/c/slo?multipart-manifest=put', json.dumps([{'path': '/c/o'}]))
    check(Swift(lab.client(machines[2])).get('/c/slo') == b'data')
    restart(machines[2], PROGRAM)
    until('the upgrade is noticed', lambda: accepts_links(s.client))
    for target, headers, body in NEW_DATA:
        s.put(target, body, headers)
    s(204, 'DELETE', '/stack')


def test_node_down(lab, machines):
    machines[2].process.stop()
    restart(machines[1], PROGRAM)
    until('symlinks are accepted', lambda: accepts_links(lab.client(machines[1])), 20)
    machines[2].process.start()


def test_settings(one, other):
    anonymous = Swift(other.client, '')
    one.put('/site')
    one.put('/site/index.html', b'page')
    anonymous(401, 'GET', '/site/index.html')
    one(204, 'POST', '/site', {'X-Container-Read': '.r:*'})
    check(anonymous.get('/site/index.html') == b'page')
    one(204, 'POST', '/site', {'X-Container-Meta-Web-Index': 'index.html', 'X-Container-Rfc-Compliant-Etags': 'on'})
    headers, body = anonymous(200, 'GET', '/site/')
    check(body == b'page' and headers['etag'].startswith('"'), headers)
    one(204, 'POST', '/site', {'X-Remove-Container-Read': 'x', 'X-Container-Rfc-Compliant-Etags': ''})
    anonymous(401, 'GET', '/site/index.html')
    for value in 'on', '':
        one(204, 'POST', '', {'X-Account-Rfc-Compliant-Etags': value})
        until('the setting arrives', lambda: other(200, 'HEAD', '/site/index.html')[0]['etag'].startswith('"')
              == bool(value), 10)


def test_s3_settings(one, other):
    def s3(client, method, path, body=None):
        return client.raw(method, path, body, {'X-Auth-Token': client.token})

    def batch_is_denied():
        batch = '<Delete><Object><Key>k</Key></Object></Delete>'
        return b'AccessDenied' in s3(other, 'POST', '/cached?delete', batch)[2]

    deny = {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:DeleteObject', 'Resource': 'arn:aws:s3:::cached/*'}
    check(s3(one, 'PUT', '/cached')[0] == 200)
    check(s3(one, 'PUT', '/cached?policy', json.dumps({'Statement': [deny]}))[0] < 300 and batch_is_denied())
    check(s3(one, 'DELETE', '/cached?policy')[0] == 204 and not batch_is_denied())
    check(s3(other, 'HEAD', '/cached')[0] == 200 and s3(one, 'DELETE', '/cached')[0] == 204)
    check(s3(other, 'HEAD', '/cached')[0] == 404)


def test_heartbeat(s):
    """A slow body makes the request older than the heartbeat interval."""
    def names():
        yield b'/c/link\n'
        time.sleep(json.loads(s.client.raw('GET', '/info')[2])['slo']['yield_frequency'] + 0.5)
        yield b'/c/inline\n'

    slow = Swift(Client(s.client.base), s.token)
    slow.path = s.path
    headers, body = slow(200, 'POST', '?bulk-delete', {'Accept': 'application/json'}, names())
    check(headers['transfer-encoding'] == 'chunked' and body.startswith(b' \r\n\r\n'), (headers, body))
    check(json.loads(body)['Number Deleted'] == 2, body)


def main():
    older = os.environ.get('OLD_RINGSTACK') or build('3adf6de')
    with Lab() as lab:
        machines = three_proxies(lab, '', program=older)
        with report.test('nothing is stored that an older proxy would misread'):
            test_upgrade(lab, machines)
        with report.test('after the upgrade, a node that is down does not hold the new features back'):
            test_node_down(lab, machines)
        clients = [lab.client(machine) for machine in machines]
        run_portable(Swift(AnyProxy(clients)), Swift(AnyProxy(clients), ''))
        with report.test('a setting made through one proxy binds the others'):
            test_settings(Swift(clients[0]), Swift(clients[1]))
            test_s3_settings(clients[0], clients[1])
        with report.test('a long bulk delete sends a heartbeat'):
            test_heartbeat(Swift(clients[0]))
    report.exit()


if __name__ == '__main__':
    main()
