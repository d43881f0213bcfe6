#!/usr/bin/env tests/python
"""Goal: health names a path that drops large packets, and no path that is slow or lossy or leads to a dead machine.
Method: three machines with all roles, on a bridge that makes the faults. With the argument `mixed`, the third runs the
previous release."""
import sys
import time

from testkit import older
from testkit.advice import following
from testkit.cloud import PROGRAM, until, until_seen
from testkit.hosts import Report, check, enclose, run
from testkit.rack import Rack

ROUND_S = 25   # Every node probes both of its peers meanwhile.
report = Report()


def causes(machine):
    return [c['cause'] for c in machine.health()['checks'] if c['name'] == 'large_packets_dropped']


def set_mtu(machine, mtu):
    run('ip', '-n', machine.link, 'link', 'set', 'eth0', 'mtu', str(mtu))


def drop_above(size, a, b):
    for source, target in (a, b), (b, a):
        run('nft', f'add rule bridge faults loss iifname {source.link} oifname {target.link} ip length > {size} drop')


def stays_quiet(rack):
    """That nothing happens takes time to see."""
    time.sleep(ROUND_S)
    check(not any('event=cloud.path' in machine.log() for machine in rack.machines))


def test_no_alarm(rack):
    a, b, c = rack.machines
    with report.test('interfaces with different MTUs are no fault, and the probes leave no line in a log'):
        set_mtu(c, 1400)
        before = [machine.log().count('rpc.refused') for machine in rack.machines]
        stays_quiet(rack)
        check([machine.log().count('rpc.refused') for machine in rack.machines] == before)
        set_mtu(c, 9000)
    with report.test('nor are a slow link, lost packets and a frozen machine'):
        run('tc', 'qdisc', 'add', 'dev', b.link, 'root', 'tbf', 'rate', '128kbit', 'burst', '10k', 'limit', '20k')
        rack.lose(10)
        c.freeze()
        stays_quiet(rack)
        c.thaw()
        rack.heal()
        run('tc', 'qdisc', 'del', 'dev', b.link, 'root')
    with report.test('nor are a dead machine and a cut link'):
        c.kill()
        rack.cut([a], [b])
        stays_quiet(rack)
        rack.heal()
        c.start()
        rack.in_service()


def test_alarm(rack):
    a, b, c = rack.machines
    with report.test('a switch without jumbo frames is one finding on every node, and the advised MTU ends it'):
        drop_above(1500, a, b)
        with following(c, large_packets_dropped='ip link set INTERFACE mtu 1500'):
            for machine in rack.machines:
                until('every node knows', lambda: causes(machine), pause=0.5)
                cause, = causes(machine)
                check(a.address in cause and b.address in cause and 'of 9000 bytes' in cause, cause)
            set_mtu(a, 1500)
            set_mtu(b, 1500)
        rack.in_service()
        check(a.client().call('PUT', '/c')[0] == 201)
        check(a.client().call('PUT', '/c/o', bytes(4 << 20))[0] == 201)
    with report.test('a node that such paths keep from starting says why, and repairing the switch ends it'):
        c.stop()
        drop_above(576, c, a)
        drop_above(576, c, b)
        start = c.launch()
        until('it names the path to the node that it asks', lambda: causes(c), pause=0.5)
        until_seen('the others do not name both paths', lambda: causes(a), lambda seen: len(seen) == 2, pause=0.5)
        rack.heal()
        c.await_ready(start)
        until('it ends', lambda: not causes(c) and not causes(a), pause=0.5)


def main():
    program = [PROGRAM, PROGRAM, older.build(older.PREVIOUS_RELEASE)] if 'mixed' in sys.argv else PROGRAM
    enclose()
    rack = Rack(drives=1, policies='replicated-3', logs='large_packets', program=program)
    for machine in rack.machines:
        run('ip', 'link', 'set', machine.link, 'mtu', '9000')
        set_mtu(machine, 9000)
    with rack:
        test_no_alarm(rack)
        if 'mixed' not in sys.argv:
            test_alarm(rack)
    report.exit()


main()
