#!/usr/bin/env tests/python
"""A router and a load balancer change hosts in time, and their addresses never have two owners.
Method: two hosts, which have no leases, so no gate helps. The first has the control store."""
import concurrent.futures
import contextlib
import os
import re
import signal
import socket
import time

from testkit.address_owners import ETH_P_ALL, Wire, in_background
from testkit.balancer_lab import Octavia, listener, serve
from testkit.cases import require, run_each
from testkit.cloud import PROGRAM, Report, check, until
from testkit.failover_lab import Routed, form, reachable, set_links
from testkit.guest_net import open_tap, run, usable
from testkit.network_lab import Switch, namespaces, sh
from testkit.package_hosts import dropping

LINK_S = 5   # As the manual promises it.
WATCH_S = 2   # Twenty requests for each address.
RARP = bytes.fromhex('8035')
REVISION = slice(46, 54)   # Of a claim.
FRAME_MAX = 1514
VLAN = 7
VNET_HEADER = bytes(10)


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

    def health(self):
        return sh(self.one.space, f'{PROGRAM} health --json --data {self.one.data} || true')

    def moves(self):
        return self.one.logged('router.host') + self.one.logged('balancer.host') + self.two.logged('network.blocked')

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

    def test_blocked(self):
        """both answer again within 5 s when a link keeps its carrier and passes nothing, and health names the link"""
        self.gather_on_second()
        lost = self.two
        for hook, side in ('prerouting', 'iifname'), ('postrouting', 'oifname'):
            with self.wire().watch(), dropping(lost.site.switch, 'bridge', hook, f'{side} {port_of(lost)}'):
                began = time.monotonic()
                check(not reachable(self.routed.address), 'the fault stopped nothing')
                until('no answer', lambda: self.answers() and reachable(self.routed.address), 30, pause=0.05)
                took = time.monotonic() - began
                print(f'# they answered after {took:.1f} s', flush=True)
                check(took < LINK_S, took)
                check(not self.routed.runs_on(lost) and not self.has_balancer(lost))
                check(f'link of host {lost.host} to the physical network public' in self.health())
            until('health still warns', lambda: 'link_down' not in self.health(), 30)
            self.await_links()
            check(not self.routed.runs_on(lost) and not self.has_balancer(lost), 'they have come back')
            lost = self.one

    def test_doubt(self):
        """a gateway that answers nobody, a flapping link, a flooded link and a stalled node move nothing"""
        self.gather_on_second()
        switch, before = self.two.site.switch, self.moves()
        with dropping(switch, 'bridge', 'input', 'ether type arp iifname "o*"'):
            time.sleep(2 * LINK_S)
            check('link_down' not in self.health())
        self.await_links()
        for _ in range(4):
            with dropping(switch, 'bridge', 'prerouting', 'iifname o2'):
                time.sleep(1.2)
            time.sleep(0.6)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as flood:
            def send():
                flood.sendto(b'x', (self.routed.address, 9))
                time.sleep(0.001)
            with in_background(send), dropping(switch, 'bridge', 'input', 'iifname o2 arp operation request'):
                time.sleep(LINK_S + 1)
        self.two.process.process.send_signal(signal.SIGSTOP)
        time.sleep(LINK_S)
        self.two.process.process.send_signal(signal.SIGCONT)
        time.sleep(LINK_S)
        check(self.moves() == before and self.routed.runs_on(self.two) and self.has_balancer(self.two))

    def test_wrong_vlan(self):
        """a switch port that lacks one VLAN loses only the router on that VLAN"""
        neutron = self.routed.neutron
        network = neutron.create('network', **{'router:external': True, 'provider:network_type': 'vlan',
                                               'provider:physical_network': 'public', 'provider:segmentation_id': VLAN})
        subnet = neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='198.51.100.0/24')
        with tagged_gateway(subnet['gateway_ip']):
            router = neutron.create('router', external_gateway_info={'network_id': network['id']})

            def hosts():
                return [m for m in (self.one, self.two) if namespaces(f'{m.taps()}-router-{router["id"]}')]
            lost, = until('it has no host', hosts, 30)
            self.routed.move_to(lost, self.one, self.two)
            with dropping(lost.site.switch, 'bridge', 'prerouting', f'iifname {port_of(lost)} vlan id {VLAN}'):
                until('it stays', lambda: hosts() and lost not in hosts(), 30)
                check(network['id'] in self.health() and self.routed.runs_on(lost))
            until('health still warns', lambda: 'link_down' not in self.health(), 30)
        neutron.delete('routers/' + router['id'])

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
        with concurrent.futures.ThreadPoolExecutor(1) as pool:   # Its thread stays in the namespace.
            tap = pool.submit(open_tap, self.one.taps(), 'rst-' + port['id'][:11]).result()

        def send():
            time.sleep(0.1)
            for frame in claim, announcement:
                os.write(tap, VNET_HEADER + frame)
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
            wire.bind(('o1', 0))
            wire.settimeout(30)
            with in_background(send):
                for _ in range(3):
                    for frame in iter(lambda: wire.recv(FRAME_MAX), bytes(announcement)):
                        check(frame != claim, 'the claim has left its host')
        os.close(tap)
        check(yielded(self.two) == 0)
        neutron.delete('ports/' + port['id'])

    def test_false_claim(self):
        """a used claim, an altered one or a guest's disconnects nothing, and a running node overrules a false one"""
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
            wire.bind(('outer', 0))
            wire.settimeout(30)
            self.routed.move_to(self.two, self.one)
            port, = self.routed.neutron('ports?device_owner=network:router_gateway')['ports']
            head = b'\xff' * 6 + bytes.fromhex(port['mac_address'].replace(':', '')) + RARP
            frames = iter(lambda: wire.recv(FRAME_MAX), b'')
            claim = bytearray(next(frame for frame in frames if frame.startswith(head)))
            wire.send(claim)
            claim[REVISION] = (1 << 40).to_bytes(8, 'big')
            wire.send(claim)
            until('no traffic', lambda: reachable(self.routed.address), 30)
            check(yielded(self.two) == 0 and not self.two.logged('network.false_claim'))
            add_tag(claim, self.two, port)
            self.forge_as_guest(claim)
            wire.send(claim)
        until('it is not overruled', lambda: self.two.logged('network.false_claim'), 30)
        until('no traffic', lambda: yielded(self.two) == 0 and reachable(self.routed.address), 30)
        check(not self.two.logged('network.repaired'), self.two.logged('network.repaired'))


@contextlib.contextmanager
def tagged_gateway(address):
    """Answers ARP requests on the VLAN. The kernel may have no VLAN interfaces."""
    mac, ip = bytes.fromhex('020000000007'), socket.inet_aton(address)
    head = bytes.fromhex(f'8100 {VLAN:04x} 0806 0001080006040002')

    def answer():
        with contextlib.suppress(TimeoutError):
            frame = wire.recv(64)   # Without its tag.
            if frame[12:22] == bytes.fromhex('0806 0001080006040001') and frame[38:42] == ip:
                wire.send(frame[6:12] + mac + head + mac + ip + frame[22:32])
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
        wire.bind(('outer', 0))
        wire.settimeout(0.1)
        with in_background(answer):
            yield


def port_of(machine):
    """Its external port on the switch."""
    return 'o' + machine.ip.split('.')[3]


def add_tag(claim, machine, port):
    """Makes the claim valid, with a tag from the rules of the port's host."""
    rules = sh(machine.taps(), 'nft list chain bridge rs z-rsr-' + port['id'][:11])
    bit, tag = re.search(r'@nh,(\d+),64 (\w+)', rules).groups()
    at = 14 + int(bit) // 8
    claim[at:at + 8] = int(tag, 0).to_bytes(8, 'big')


def yielded(machine):
    """How many routers and load balancers its kernel has given up."""
    return sh(machine.taps(), 'nft list set bridge rs yielded').count('0x')


def main():
    report = Report()
    require(report, 'takeovers', usable())
    with Switch() as site:
        lab = Lab(site)
        run_each(report, [lab.test_link, lab.test_blocked, lab.test_doubt, lab.test_dead_and_cut_off,
                          lab.test_late_link, lab.test_false_claim, lab.test_wrong_vlan])
    report.exit()


main()
