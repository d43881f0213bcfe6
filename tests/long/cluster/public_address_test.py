#!/usr/bin/env tests/python
"""Goal: the public address is set, changed and removed under HTTPS, outlives the control store and its holder, and
is never on two machines."""
import http.client
import signal
import ssl
import time
from pathlib import Path

from testkit.cloud import Client, Report, check, until
from testkit.hosts import BASE, enclose
from testkit.one_cloud import OBJECTS, PUBLIC, await_holder, holders, is_ready, isolated, signal_store, without_store
from testkit.rack import Rack

FIRST = '10.77.0.101'
LONGER_THAN_ANY_VERDICT_S = 11
report = Report()


def login(rack: Rack, host: str = PUBLIC) -> Client:
    client, trust = Client(BASE), ssl.create_default_context(cafile=rack.machines[0].data + '/tls/ca.pem')
    client.connection = http.client.HTTPSConnection(host, BASE + OBJECTS, timeout=60, context=trust)
    return client.login()


def files(rack: Rack) -> str:
    names = 'openrc', 'clouds.yaml', 's3.env'
    return ''.join(path.read_text() for m in rack.machines for name in names if (path := Path(m.data, name)).exists())


def setting(rack: Rack) -> None:
    a, b, _ = rack.machines
    with report.test('bad addresses are refused'):
        for bad, why in (b.address, 'node 2'), ('10.78.0.1', 'subnet'), ('10.77.0.255', 'subnet'), ('::1', 'IPv4'):
            check(why in a.command('cluster', 'set-address', bad, status=1).stderr, bad)
        check(a.status()['public_address'] is None)
    with report.test('it is set and changed, with certificates and credential files', essential=True):
        for address in FIRST, PUBLIC:
            check(address + ', on node' in b.command('cluster', 'set-address', address).stdout)
            check(login(rack, address).call('PUT', '/c')[0] in (201, 202))
            until('the files have it', lambda: files(rack).count('https://%s:' % address) == 3, 30)
        check(not holders(rack, FIRST))


def faults(rack: Rack) -> None:
    with report.test('without the control store, proxies are ready and objects reachable'):
        client, end = login(rack), time.monotonic() + LONGER_THAN_ANY_VERDICT_S
        signal_store(rack, signal.SIGSTOP)
        while time.monotonic() < end:
            check(client.call('PUT', '/c/o', b'x')[0] == 201 and all(map(is_ready, rack.machines)))
            time.sleep(0.2)
    with report.test('it leaves a frozen holder, still without the control store'):
        old = await_holder(rack)
        old.freeze()
        await_holder(rack, but=old)
        check(login(rack).call('GET', '/c/o')[2] == b'x')
    for machine in rack.machines:
        machine.thaw()
    for name in 'kill', 'stop':
        with report.test('it leaves a holder after a ' + name):
            until('all are ready', lambda: all(map(is_ready, rack.machines)))
            old = await_holder(rack)
            getattr(old, name)()
            check(name == 'kill' or old not in holders(rack), 'a stop leaves it behind')
            await_holder(rack, but=old)
            check(login(rack).call('GET', '/c/o')[2] == b'x')
            old.start()
    with report.test('it leaves a holder that is cut off, which refuses its clients'):
        until('all are ready', lambda: all(map(is_ready, rack.machines)))
        old = await_holder(rack)
        client = login(rack, old.address)
        with isolated(rack, old):
            await_holder(rack, but=old)
            until('it is unready', lambda: not is_ready(old), 60)
            check(b'control store' in client.call('GET', '/c/o')[2])
            check(login(rack).call('GET', '/c/o')[2] == b'x')
        until('it is ready again', lambda: is_ready(old))
        rack.in_service()
    with report.test('a proxy that alone has lost the control store refuses its clients'):
        last = rack.machines[-1]
        client = login(rack, last.address)
        with without_store(last):
            until('it is unready', lambda: not is_ready(last), 60)
            until('it refuses', lambda: b'control store' in client.call('GET', '/c/o')[2], 60)
        until('it is ready again', lambda: is_ready(last))
    with report.test('it is served after a reload of each node'):
        for machine in rack.machines:
            machine.renew()
            await_holder(rack)
            check(login(rack).call('GET', '/c/o')[2] == b'x')


def main() -> None:
    enclose()
    with Rack(drives=1, policies='replicated-3', init=['--https'], logs='public_address', report=report) as rack:
        before = files(rack)
        setting(rack)
        faults(rack)
        with report.test('it is removed'):
            rack.machines[0].command('cluster', 'set-address', 'none')
            until('all is as before', lambda: not holders(rack) and files(rack) == before, 30)
    report.exit()


main()
