#!/usr/bin/env tests/python
"""Goal: `cluster set-zone` changes the failure zone of running machines, in every process and in the rings.
Method: four machines in zone 1 become three zones. The last one is a proxy without the control role."""
from testkit.cloud import until
from testkit.hosts import Report, check, enclose, missing
from testkit.rack import Rack

ROLES = ['control storage proxy', 'storage', 'storage', 'storage proxy']


def zones(machine):
    return [device['zone'] for device in machine.status()['devices']]


def test_refusals(a, b):
    check('not a zone' in a.command('cluster', 'set-zone', 0, 2, status=2).stderr)
    check('not a zone' in a.command('cluster', 'set-zone', 65536, 2, status=2).stderr)
    check('not a node id' in a.command('cluster', 'set-zone', 2, 'b', status=2).stderr)
    check('there is no node 9' in a.command('cluster', 'set-zone', 2, 2, 9, status=1).stderr)
    check('control node or a proxy' in b.command('cluster', 'set-zone', 2, 2, status=1).stderr)
    check(zones(a) == [1, 1, 1, 1])


def test_change(rack):
    a, _, _, d = rack.machines
    client = a.client()
    check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', b'kept')[0] == 201)
    check(a.status()['policies'][0]['ring_tolerates']['zones'] == 0)
    check('background' not in a.command('cluster', 'set-zone', 2, 2).stdout)
    check('background' not in d.command('cluster', 'set-zone', 3, 3, 4).stdout)
    for machine in rack.machines:
        until('each process has the zones', lambda: zones(machine) == [1, 2, 3, 3], 10)
    until('the copies are in three zones', lambda: a.status()['policies'][0]['ring_tolerates']['zones'] == 1, 60)
    check(d.client().call('GET', '/c/o')[2] == b'kept')


def main():
    report = Report()
    if missing():
        report.skip('set-zone', 'needs ' + missing())
        report.exit()
    enclose()
    with Rack(machines=4, drives=1, policies='replicated-3', roles=ROLES, logs='zone', report=report) as rack:
        until('the version is stored', lambda: all(m.status()['version'] == '0.6' for m in rack.machines))
        with report.test('bad input changes no zone'):
            test_refusals(*rack.machines[:2])
        with report.test('a control node and a proxy change zones, and the data follows'):
            test_change(rack)
    report.exit()


if __name__ == '__main__':
    main()
