#!/usr/bin/env tests/python
"""`cluster roll` on three hosts with real guests of one sector: the drain, the spread, a server that cannot move,
the operator's own drain, and the reboot of the machine that runs the roll."""
from pathlib import Path

from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.full_hosts import enclose, form, settle
from testkit.guest_vm import small_image
from testkit.network_lab import Switch
from testkit.rolls import Roll
from testkit.server_lab import SLOW_S, ServerLab, missing

report = Report()


def roll(*options, **more):
    return Roll([*one.inside, PROGRAM], one.data, '--settle', 1, *options, **more)


def places():
    return sorted(lab.reach(server, 'ACTIVE')['OS-EXT-SRV-ATTR:host'] for server in servers)


def closed():
    return sorted(host['name'] for host in one.command('drain')['hosts'] if host['disabled'])


def marked():
    return one.command('maintenance')['maintenance']


def restart(host):
    check(host.process.stop() == 0)
    host.process.start()


require(report, 'roll with servers', missing())
enclose()
with Switch() as site:
    one, two, three = hosts = form(site)
    Path(site.dir, 'guest').write_bytes(small_image())
    lab = ServerLab(one, site.dir + '/guest')
    lab.image = lab.new_image('hasty', site.dir + '/guest', os_shutdown_timeout='0')
    servers = [lab.create() for _ in range(3)]
    places()

    with report.test('each host is empty for its command, and the servers are spread at the end', essential=True):
        rolling = roll('--reboot')
        for host in two, three, one:
            rolling.says(f'node {host.number}: waiting 1 s', SLOW_S)
            check(host.name not in places() and closed() == [host.name] and marked() == [host.number])
            restart(host)
        rolling.ends(0, SLOW_S)
        lab.login()
        check(places() == [host.name for host in hosts] and closed() == [] and marked() == [])
    with report.test('a host that the operator has disabled stays so', essential=True):
        path = '/os-services/' + lab.api.ok(200, 'GET', f'/os-services?binary=nova-compute&host={three.name}',
                                            version='2.53')['services'][0]['id']
        lab.api.ok(200, 'PUT', path, {'status': 'disabled'}, version='2.53')
        roll('--node', 3).ends(0, SLOW_S)
        check(closed() == [three.name] and marked() == [])
        lab.api.ok(200, 'PUT', path, {'status': 'enabled'}, version='2.53')
    with report.test("the operator's drain stays", essential=True):
        one.command('drain', three.name)
        roll('--node', 3).ends(0, SLOW_S)
        check(closed() == [three.name] and marked() == [])
    with report.test('a server that cannot move stops the roll before the command', essential=True):
        one.command('drain', one.name)
        rolling = roll('--node', 2)
        rolling.ends(1, SLOW_S)
        check(not rolling.calls() and places() == [two.name] * 3 and marked() == [2])
        check(rolling.advice()[0].startswith(f'ringstack cluster drain {two.name} --undo'))
        for host in hosts:
            one.command('drain', host.name, '--undo')
        one.command('maintenance', 'off', '--node', '2')
    with report.test('the reboot of its own machine ends the roll, and leaves no drain and no mark'):
        rolling = roll('--reboot', '--node', 1)
        rolling.says('node 1: waiting 1 s', SLOW_S)
        rolling.process.terminate()
        rolling.ends(1)
        check(closed() == [one.name] and marked() == [1])
        restart(one)
        settle(hosts)
        until('the node undoes both', lambda: closed() == [] and marked() == [])
    with report.test("the note of an earlier roll does not end a later one's turn"):
        rolling = roll('--reboot', '--node', 1)
        rolling.says('node 1: waiting 1 s', SLOW_S)
        rolling.process.terminate()
        rolling.ends(1)
        one.command('drain', one.name, '--undo')
        one.command('maintenance', 'off', '--node', '1')
        rolling = Roll([*two.inside, PROGRAM], two.data, '--settle', 1, '--node', 1, hold=True)
        until('the command runs', rolling.calls, SLOW_S)
        restart(one)
        until('the node drops the note', lambda: not Path(one.data, 'roll-note').exists())
        check(closed() == [one.name] and marked() == [1])
        rolling.release()
        rolling.ends(0, SLOW_S)
    lab.login()
    for server in servers:
        lab.delete(server)
report.exit()
