#!/usr/bin/env tests/python
"""A cluster of 0.5 with plain HTTP keeps its clients through a rolling upgrade, serves HTTPS too, and ends HTTP."""
import http.client
import json
import ssl
from pathlib import Path

from testkit import older
from testkit.cloud import PROGRAM, Client, Report, check, until
from testkit.hosts import BASE, enclose
from testkit.rack import Rack

PUBLIC = '10.77.0.100'


def connect(host, ca=None):
    client = Client(BASE)
    client.host = host
    if ca:
        trust = ssl.create_default_context(cafile=ca)
        client.connection = http.client.HTTPSConnection(host, client.port, timeout=60, context=trust)
    return client


def reads(host, ca=None):
    try:
        return connect(host, ca).login().call('GET', '/c/o')[2] == b'kept'
    except (OSError, RuntimeError):
        return False


def warnings(machine):
    return [found for found in machine.health()['checks'] if 'plain HTTP' in found['cause']]


old = older.build('8b7ba77e')
enclose()
report = Report()
with Rack(drives=1, policies='replicated-3', program=old, logs='https-upgrade') as rack:
    first, ca = rack.machines[0], rack.machines[0].data + '/tls/ca.pem'
    hosts = [machine.address for machine in rack.machines] + [PUBLIC]
    first.command('cluster', 'set-address', PUBLIC)
    first.client().call('PUT', '/c')
    first.client().call('PUT', '/c/o', b'kept')
    with report.test('plain HTTP works at each step, and cannot be ended before the last', essential=True):
        for machine in rack.machines:
            if machine is not first:
                check('finish the upgrade' in first.command('cluster', 'plain-http', 'end', status=1).stderr)
            machine.stop()
            machine.install(PROGRAM)
            machine.start()
            rack.in_service()
            until('all serve plain HTTP', lambda: all(map(reads, hosts)))
    with report.test('all serve HTTPS too, health warns, and the client is listed'):
        until('all serve HTTPS', lambda: all(reads(host, ca) for host in hosts))
        until('each proxy is named', lambda: len(warnings(first)) == 3)
        proxies = json.loads(first.command('cluster', 'plain-http', '--json').stdout)['proxies']
        check(all(('10.77.0.254', 'admin') in [(c['address'], c['user']) for c in p['clients']] for p in proxies))
    with report.test('one command ends HTTP, also for a proxy that is down meanwhile'):
        last = rack.machines[-1]
        last.stop()
        check('node 3 is down' in first.command('cluster', 'plain-http', 'end').stdout)
        last.start()
        until('all serve HTTPS', lambda: all(reads(host, ca) for host in hosts))
        check(all(connect(host).raw('GET', '/info')[0] == 400 for host in hosts))
        until('the warning ends', lambda: not warnings(first))
        openrc, = [path.read_text() for m in rack.machines if (path := Path(m.data, 'openrc')).exists()]
        check(f'OS_AUTH_URL=https://{PUBLIC}:' in openrc and '\nexport OS_CACERT=' in openrc)
    if report.failed:
        rack.keep_logs()
report.exit()
