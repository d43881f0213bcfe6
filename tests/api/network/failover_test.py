#!/usr/bin/env tests/python
"""Routers fail over between two hosts, a host that is cut off stops them, and the control store's outage does not.

tests/bench/failover_bench.py measures how long it takes."""
import signal
import time

from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.failover_lab import Routed, form, reachable, set_links
from testkit.guest_net import usable
from testkit.network_lab import Switch, sh

LONGER_THAN_ANY_VERDICT_S = 3.5
report = Report()


def links_down(machine):
    return sh(machine.space, f'{PROGRAM} health --json --data {machine.data} || true').count('"link_down"')


def return_in_the_worst_order(routed, machine):
    """The others hear it first, then it reaches the control store, and the replies to its own probes come last.

    On a real network ARP and the timers decide that order."""
    sh(machine.space, """nft 'add table inet late
                              add chain inet late store { type filter hook input priority 0; }
                              add rule inet late store meta l4proto tcp drop
                              add chain inet late probes { type filter hook input priority 0; }
                              add rule inet late probes icmp type echo-reply drop'""")
    set_links(machine, 'up')
    until('it is not heard', lambda: routed.neutron('agents?host=' + machine.host)['agents'][0]['alive'], 30)
    sh(machine.space, 'nft flush chain inet late store')
    until('it stays fenced', lambda: machine.logged('unfenced'), 30)
    sh(machine.space, 'nft delete table inet late')


def everything(site):
    one, two = form(site, 'none', 'control storage proxy compute', 'compute')
    routed = Routed(site, one, one)
    routed.move_to(two, one)
    with report.test('failover: an outage of the control store stops no traffic and moves nothing'):
        one.process.process.send_signal(signal.SIGSTOP)
        try:
            end = time.monotonic() + LONGER_THAN_ANY_VERDICT_S
            while time.monotonic() < end:
                check(routed.runs_on(two), 'the router has gone')
                until('no traffic', lambda: reachable(routed.address), 2)
                time.sleep(0.1)
        finally:
            one.process.process.send_signal(signal.SIGCONT)
        check(routed.hosts() == [two.host] and not two.logged('network.fenced'))
    with report.test('failover: a router leaves a host whose external cable is pulled, if another host has a link'):
        set_links(one, 'down', 'o')
        until('the first cable is not missed', lambda: one.logged('network.carrier'), 30)
        set_links(two, 'down', 'o')
        until('health is silent', lambda: links_down(one) == 2, 30)
        check(routed.hosts() == [two.host])
        set_links(one, 'up', 'o')
        until('the floating IP does not come back', lambda: reachable(routed.address), 30)
        check(routed.hosts() == [one.host])
        set_links(two, 'up', 'o')
        until('health still warns', lambda: links_down(one) == 0, 30)
        routed.move_to(two, one)
    with report.test('failover: a host that is cut off stops answering, and the other takes over'):
        set_links(two, 'down', 'i')
        routed.seconds_until_reachable()
        check(routed.hosts() == [one.host], routed.hosts())
        until('both hosts have the router', lambda: not routed.runs_on(two), 30)
        check(not any(agent['alive'] for agent in routed.neutron('agents?host=' + two.host)['agents']))
    with report.test('failover: the host returns without the router, and can carry it again'):
        report.needs('failover: a host that is cut off stops answering, and the other takes over')
        moves = one.logged('router.host')
        return_in_the_worst_order(routed, two)
        end = time.monotonic() + LONGER_THAN_ANY_VERDICT_S
        while time.monotonic() < end:
            check(not routed.runs_on(two), 'it came back with the router')
            time.sleep(0.05)
        check(one.logged('router.host') == moves and routed.hosts() == [one.host], one.logged('router.host'))
        routed.move_to(two, one)
    with report.test('failover: a router without ha is neither fenced nor moved'):
        check(routed.neutron(routed.path, 'PUT', {'router': {'ha': False}})['router']['ha'] is False)
        site.guest(routed.neutron, two, routed.network)   # Its host has seen that change.
        set_links(two, 'down', 'i')
        until('not fenced', lambda: len(two.logged('network.fenced')) == 2, 30)
        until('not noticed', lambda: not routed.neutron('agents?host=' + two.host)['agents'][0]['alive'], 30)
        check(routed.hosts() == [two.host] and routed.runs_on(two))
        set_links(two, 'up')


def main():
    require(report, 'failover', usable())
    with Switch() as site:
        everything(site)
    report.exit()


if __name__ == '__main__':
    main()
