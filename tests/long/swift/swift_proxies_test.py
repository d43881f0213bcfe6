#!/usr/bin/env tests/python
"""The Swift API through three proxies."""
import itertools
import json
import time

from testkit.cloud import Client, check, until
from testkit.front import three_proxies
from testkit.lab import Lab
from testkit.swift_features import Swift, report, run_portable


class AnyProxy:
    """Each request goes to the next proxy."""

    def __init__(self, clients):
        self.clients, self.path, self.token = itertools.cycle(clients), clients[0].path, clients[0].token

    def raw(self, *request):
        return next(self.clients).raw(*request)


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

    s.put('/c')
    s.put('/c/o', b'data')
    s.put('/c/link', b'', {'X-Symlink-Target': 'c/o'})
    s.put('/c/inline?multipart-manifest=put', json.dumps([{'path': '/c/o'}, {'data': 'QQ=='}]))
    slow = Swift(Client(s.client.base), s.token)
    slow.path = s.path
    headers, body = slow(200, 'POST', '?bulk-delete', {'Accept': 'application/json'}, names())
    check(headers['transfer-encoding'] == 'chunked' and body.startswith(b' \r\n\r\n'), (headers, body))
    check(json.loads(body)['Number Deleted'] == 2, body)


def main():
    with Lab() as lab:
        machines = three_proxies(lab, '')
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
