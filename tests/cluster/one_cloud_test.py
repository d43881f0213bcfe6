#!/usr/bin/env tests/python
"""Goal: three machines are one cloud, whichever proxy answers.

tests/long/cluster/public_address_test.py and revocation_test.py have more faults."""
from pathlib import Path

from testkit.cloud import Report, check, until
from testkit.hosts import enclose
from testkit.one_cloud import KEYSTONE, NEUTRON, OBJECTS, PUBLIC, await_holder, call, is_ready, isolated
from testkit.rack import RackMachine, Rack

report = Report()


def revoke(machine: RackMachine, token: str) -> None:
    answer = call(machine.address, KEYSTONE, 'DELETE', '/v3/auth/tokens', token, headers={'X-Subject-Token': token})
    check(answer[0] == 204, answer)


def agreement(rack: Rack, token: str, account: str) -> None:
    _, a, b = rack.machines
    with report.test('a proxy shows what another has just acknowledged'):
        for writer, reader in [(a, b), (b, a)] * 6:
            made = call(writer.address, NEUTRON, 'POST', '/v2.0/networks', token, {'network': {}})[1]
            path = '/v2.0/networks/' + made['network']['id']
            check(call(reader.address, NEUTRON, 'DELETE', path, token)[0] == 204)
            check(call(writer.address, NEUTRON, 'GET', path, token)[0] == 404)
    with report.test('a revoked token is refused by the others at once'):
        doomed = a.client().token
        check(call(b.address, OBJECTS, 'HEAD', account, doomed)[0] == 204)
        revoke(a, doomed)
        check(call(b.address, OBJECTS, 'HEAD', account, doomed)[0] == 401)
        check(call(b.address, NEUTRON, 'GET', '/v2.0/networks', doomed)[0] == 401)
    with report.test('the catalog and credential files have the public address'):
        catalog = call(b.address, KEYSTONE, 'GET', '/v3/auth/catalog', token)[1]['catalog']
        check({e['url'].split(':')[1] for service in catalog for e in service['endpoints']} == {'//' + PUBLIC}, catalog)
        for name in 'openrc', 'clouds.yaml', 's3.env':
            text, = [path.read_text() for m in rack.machines if (path := Path(m.data, name)).exists()]
            check(text.count('http://') == text.count('http://%s:' % PUBLIC) > 0, name)
    with report.test('an address that a neighbour has is refused'):
        check('in use' in a.command('cluster', 'set-address', '10.77.0.254', status=1).stderr)


def isolation(rack: Rack, token: str, account: str) -> None:
    lost = await_holder(rack)
    other = rack.others(lost)[-1]
    with isolated(rack, lost):
        with report.test('the others go on writing while a machine is cut off'):
            revoke(other, token)
            check(call(lost.address, OBJECTS, 'HEAD', account, token)[0] == 503, 'it takes a revoked token')
            until('objects', lambda: call(other.address, OBJECTS, 'HEAD', account, token)[0] == 401, 60)
        with report.test('a proxy alone is unready, and refuses what it cannot know'):
            check(call(lost.address, NEUTRON, 'GET', '/v2.0/networks', token)[0] == 503)
            until('it is unready', lambda: not is_ready(lost), 60)
            until('the other is ready', lambda: is_ready(other), 60)
            for rank, path in (OBJECTS, account), (OBJECTS, '/healthcheck'), (KEYSTONE, '/v3/auth/projects'):
                status, body = call(lost.address, rank, 'GET', path, token)
                check(status == 503 and 'control store' in body['error']['message'], (path, status, body))
        with report.test('the public address moves'):
            await_holder(rack, but=lost)
            until('it answers', lambda: call(PUBLIC, OBJECTS, 'HEAD', account, token, timeout=5)[0] == 401, 60)
            until('status has it', lambda: other.status()['public_address']['node'] == await_holder(rack).node, 60)


def main() -> None:
    enclose()
    with Rack(drives=1, policies='replicated-3', init=['--public-address', PUBLIC], logs='one_cloud',
              report=report) as rack:
        client = rack.machines[1].client()
        agreement(rack, client.token, client.path)
        isolation(rack, client.token, client.path)
    report.exit()


main()
