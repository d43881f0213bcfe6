#!/usr/bin/env tests/python
"""A host replaces a dnsmasq or an HAProxy that hangs, and leaves the sound ones alone."""
import os
import signal

from testkit.balancer_lab import Octavia, listener, serve
from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.failover_lab import Routed, form
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, namespaces


def processes(machine, kind):
    """Those in the machine's namespaces of that kind: 'dhcp', 'router' or 'lb'."""
    spaces = namespaces(f'{machine.taps()}-{kind}-')
    return sorted(int(pid) for space in spaces for pid in run('ip', 'netns', 'pids', space).stdout.split())


class Lab(Octavia):
    def __init__(self, site):
        self.machines = form(site, 'none', 'control storage proxy compute', 'compute')
        first = self.machines[0]
        self.routed = routed = Routed(site, first, first)
        super().__init__(routed.neutron)
        six = routed.neutron.create('subnet', network_id=routed.network['id'], ip_version=6, cidr='fd00:5::/64',
                                    ipv6_ra_mode='slaac', ipv6_address_mode='slaac')
        routed.neutron(routed.path + '/add_router_interface', 'PUT', {'subnet_id': six['id']})
        serve(site, routed.guest, 'a')
        members = [{'address': routed.guest.ip, 'protocol_port': 80, 'subnet_id': routed.subnet['id']}]
        self.address = self.create('loadbalancers', 'loadbalancer', listeners=[listener('HTTP', 80, members)],
                                   vip_network_id=routed.neutron.network('public')['id'])['vip_address']
        until('no answer', self.answers, 30)
        until('the router has no dnsmasq', lambda: self.all('router'), 30)

    def answers(self):
        return run('curl', '-s', '--noproxy', '*', '-m', '1', f'http://{self.address}/').stdout == 'a'

    def all(self, kind):
        return [pid for machine in self.machines for pid in processes(machine, kind)]

    def host(self):
        name = until('it is between two hosts', lambda: self.state()['host'], 30)
        return next(machine for machine in self.machines if machine.host == name)

    def await_new(self, kind, old):
        until(f'the process in the {kind} namespace stays', lambda: self.all(kind) and old not in self.all(kind), 90)

    def test_hangs(self):
        """dnsmasq and HAProxy are replaced when they hang, and not before"""
        (dhcp,), (haproxy,), (sound,) = self.all('dhcp'), self.all('lb'), self.all('router')
        os.kill(dhcp, signal.SIGSTOP)
        os.kill(haproxy, signal.SIGSTOP)
        check(not self.answers())
        self.await_new('lb', haproxy)
        until('no answer', self.answers, 30)
        self.await_new('dhcp', dhcp)
        check(self.routed.guest.dhcp(10).get('ip') == self.routed.guest.ip)
        check(self.all('router') == [sound])

    def test_hangs_at_start(self):
        """so are those that a starting node finds hanging"""
        host, sound = self.host(), self.all('dhcp')
        (haproxy,), (advertiser,) = self.all('lb'), self.all('router')
        host.process.kill()
        os.kill(haproxy, signal.SIGSTOP)
        os.kill(advertiser, signal.SIGSTOP)
        host.process.start()
        self.await_new('lb', haproxy)
        until('no answer', self.answers, 30)
        self.await_new('router', advertiser)
        check(len(self.all('lb')) == 1 and self.all('dhcp') == sound)


def main():
    report = Report()
    require(report, 'hangs of network services', usable())
    with Switch() as site:
        lab = Lab(site)
        run_each(report, [lab.test_hangs, lab.test_hangs_at_start])
    report.exit()


main()
