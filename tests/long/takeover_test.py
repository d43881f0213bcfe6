#!/usr/bin/env tests/python
"""A router and a load balancer change hosts in time, and their addresses never have two owners.
Method: two hosts, which have no leases, so no gate helps. The first has the control store."""
import socket
import subprocess
import sys
import time

from testkit.balancer_lab import Octavia, listener, serve
from testkit.cloud import Report, check, until
from testkit.failover_lab import Routed, form, reachable, set_links
from testkit.guest_net import run, usable
from testkit.network_lab import Site, namespaces, sh
from testkit.wire import ETH_P_ALL, Wire

LINK_S = 5   # As the manual promises it.
WATCH_S = 2   # Twenty requests for each address.
RARP = bytes.fromhex('8035')
REVISION = slice(46, 54)   # Of a claim.
SEND_AS_GUEST = '''
import os, sys, time
from testkit.guest_net import open_tap
tap = open_tap(*sys.argv[1:3])
for _ in range(20):   # Its bridge takes a moment to notice the carrier.
    time.sleep(0.1)
    for frame in sys.argv[3:]:
        os.write(tap, bytes(10) + bytes.fromhex(frame))
'''


class Lab(Octavia):
    def __init__(self, site):
        self.one, self.two = form(site, 'none', 'control storage proxy compute', 'compute')
        self.routed = routed = Routed(site, self.one, self.one)
        super().__init__(routed.neutron)
        serve(site, routed.guest, 'a')
        members = [{'address': routed.guest.ip, 'protocol_port': 80, 'subnet_id': routed.subnet['id']}]
        self.address = self.create('loadbalancers', 'loadbalancer', listeners=[listener('HTTP', 80, members)],
                                   vip_network_id=routed.neutron.network('public')['id'])['vip_address']
        until('no answer', self.answers, 30)

    def answers(self):
        return run('curl', '-s', '--noproxy', '*', '-m', '0.3', f'http://{self.address}/').stdout == 'a'

    def has_balancer(self, machine):
        return bool(namespaces(machine.taps() + '-lb-'))

    def wire(self):
        return Wire({self.address: 'outer', self.routed.address: 'outer'})

    def await_links(self):
        """A host gets nothing until its link has been back for ten seconds."""
        time.sleep(12)

    def pull_cable(self, lost):
        """Returns the seconds for which the load balancer did not answer."""
        set_links(lost, 'down', 'o')
        began = time.monotonic()
        check(not self.answers(), 'the fault stopped nothing')
        until('no answer', self.answers, 30, pause=0.05)
        took = time.monotonic() - began
        check(not self.has_balancer(lost))
        set_links(lost, 'up', 'o')
        self.await_links()
        return took

    def gather_on_second(self):
        if self.has_balancer(self.one):
            self.pull_cable(self.one)
        self.routed.move_to(self.two, self.one)
        check(self.has_balancer(self.two) and self.answers())

    def await_takeover(self):
        until('they stay', lambda: self.routed.runs_on(self.one) and self.has_balancer(self.one), 30)
        until('no answer', lambda: self.answers() and reachable(self.routed.address), 30)
        check(self.routed.runs_on(self.two) and self.has_balancer(self.two), 'something removed the old copies')

    def bring_back(self):
        set_links(self.two, 'up')
        self.two.process.start()
        until('the old copies stay', lambda: not self.routed.runs_on(self.two) and not self.has_balancer(self.two), 30)

    def test_link(self):
        """a load balancer answers again within 5 s after its host's external cable is pulled"""
        for _ in range(2):
            with self.wire().watch():
                took = self.pull_cable(self.one if self.has_balancer(self.one) else self.two)
            print(f'# it answered after {took:.1f} s', flush=True)
            check(took < LINK_S, took)

    def test_dead_and_cut_off(self):
        """the kernel of a host whose node is dead gives the addresses up when another host takes them"""
        self.gather_on_second()
        with self.wire().watch() as owners:
            self.two.process.kill()
            set_links(self.two, 'down', 'i')
            self.await_takeover()
            time.sleep(WATCH_S)
        check(all(hosts == ['host2', 'host1'] for hosts in owners.values()), owners)
        check(yielded(self.two) == 2)
        self.bring_back()

    def test_late_link(self):
        """it also does when its external link returns only afterwards"""
        self.gather_on_second()
        self.two.process.kill()
        set_links(self.two, 'down')
        self.await_takeover()
        set_links(self.two, 'up', 'o')
        until('it has heard no claim', lambda: yielded(self.two) == 2, LINK_S)
        with self.wire().watch() as owners:
            time.sleep(WATCH_S)
        check(all(hosts == ['host1'] for hosts in owners.values()), owners)
        self.bring_back()

    def forge_as_guest(self, claim):
        """The guest has no port security, and is on the first host."""
        neutron = self.routed.neutron
        public = neutron.network('public')
        port = neutron.create('port', network_id=public['id'], device_owner='compute:nova',
                              port_security_enabled=False, **{'binding:host_id': self.one.host})
        until('the port is not ACTIVE', lambda: neutron.status(port) == 'ACTIVE', 30)
        announcement = claim[:REVISION.start] + bytes(len(claim) - REVISION.start)
        announcement[6:12] = bytes.fromhex(port['mac_address'].replace(':', ''))
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
            wire.bind(('outer', 0))
            wire.settimeout(30)
            subprocess.run([sys.executable, '-c', SEND_AS_GUEST, self.one.taps(), 'rst-' + port['id'][:11],
                            claim.hex(), announcement.hex()], check=True, env={'PYTHONPATH': ':'.join(sys.path)})
            for frame in iter(lambda: wire.recv(64), bytes(announcement)):
                check(frame != claim, 'the claim has left its host')
        check(yielded(self.two) == 0)
        neutron.delete('ports/' + port['id'])

    def test_false_claim(self):
        """an old claim or a guest's disconnects nothing, and a running node overrules a false one"""
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
            wire.bind(('outer', 0))
            wire.settimeout(30)
            self.routed.move_to(self.two, self.one)
            port, = self.routed.neutron('ports?device_owner=network:router_gateway')['ports']
            head = b'\xff' * 6 + bytes.fromhex(port['mac_address'].replace(':', '')) + RARP
            claim = bytearray(next(frame for frame in iter(lambda: wire.recv(64), b'') if frame.startswith(head)))
            wire.send(claim)
            until('no traffic', lambda: reachable(self.routed.address), 30)
            check(yielded(self.two) == 0)
            claim[REVISION] = (1 << 40).to_bytes(8, 'big')
            self.forge_as_guest(claim)
            wire.send(claim)
        until('it is not overruled', lambda: self.two.logged('network.false_claim'), 30)
        until('no traffic', lambda: yielded(self.two) == 0 and reachable(self.routed.address), 30)
        check(not self.two.logged('network.repaired'), self.two.logged('network.repaired'))


def yielded(machine):
    """How many routers and load balancers its kernel has given up."""
    return sh(machine.taps(), 'nft list set bridge rs yielded').count('0x')


def main():
    report = Report()
    if why := usable():
        report.skip('takeovers', why)
        report.exit()
    with Site() as site:
        lab = Lab(site)
        for test in lab.test_link, lab.test_dead_and_cut_off, lab.test_late_link, lab.test_false_claim:
            with report.test(test.__doc__):
                test()
    report.exit()


main()
