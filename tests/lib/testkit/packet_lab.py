"""Two hosts, and probes that show which packets reach which guest. For the tests of firewalls, policy and the trace."""
import collections
import contextlib
import itertools
import select
import socket
import struct
import time

from testkit.cloud import check, until
from testkit.failover_lab import form
from testkit.guest_net import enter
from testkit.network_lab import Neutron

OUTSIDE = '192.0.2.254'
ETH_P_ALL = 3
STRAGGLERS_S = 0.1
Probe = collections.namedtuple('Probe', 'source address protocol port')


def checksum(data):
    total = sum(struct.unpack(f'!{len(data) // 2}H', data))
    return ~(total % 0xffff or 0xffff) & 0xffff


def parse(packet):
    """(source port or echo ID, DSCP) of a TCP SYN, a datagram or an echo request; else None."""
    if packet[0] >> 4 == 4:
        protocol, dscp, payload = packet[9], packet[1] >> 2, packet[(packet[0] & 15) * 4:]
    elif packet[0] >> 4 == 6:
        protocol, dscp, payload = packet[6], (packet[0] & 15) << 2 | packet[1] >> 6, packet[40:]
    else:
        return None
    if protocol == 17 or (protocol == 6 and payload[13] & 0x12 == 0x02):
        return int.from_bytes(payload[:2], 'big'), dscp
    if (protocol, payload[:1]) in ((1, b'\x08'), (58, b'\x80')):
        return int.from_bytes(payload[4:6], 'big'), dscp
    return None


class PacketLab:
    """By default the second host has only the compute role. The guest None is on the external network."""

    def __init__(self, site, machines=None):
        self.site = site
        self.one, self.two = machines or form(site, 'none', 'control storage proxy compute', 'compute')
        self.neutron = Neutron(self.one)
        self.tags = itertools.cycle(range(20000, 30000))
        self.sniffers = {}
        self.sniff(None)

    def public(self):
        return self.neutron.network('public')['id']

    def create(self, path, member, **fields):
        return self.neutron(path, 'POST', {member: fields})[member]

    def update(self, path, member, thing, **fields):
        return self.neutron(f'{path}/{thing["id"]}', 'PUT', {member: fields})[member]

    def socket(self, guest, *args):
        enter('/run/netns/' + (guest.name if guest else self.site.switch))
        try:
            return socket.socket(*args)
        finally:
            enter('/run/netns/' + self.site.switch)

    def sniff(self, guest):
        sniffer = self.site.enter_context(self.socket(guest, socket.AF_PACKET, socket.SOCK_DGRAM, 0))
        sniffer.setsockopt(socket.SOL_SOCKET, 33, 1 << 22)   # SO_RCVBUFFORCE
        sniffer.bind(('eth0' if guest else 'outer', ETH_P_ALL))
        self.sniffers[sniffer] = guest
        return guest

    def send(self, probe, tag):
        v6 = ':' in probe.address
        family = socket.AF_INET6 if v6 else socket.AF_INET
        if probe.protocol == 'icmp':
            sender = self.socket(probe.source, family, socket.SOCK_RAW, 58 if v6 else 1)
            kind = 128 if v6 else 8
            sender.sendto(struct.pack('!BxHHH', kind, checksum(struct.pack('!BxHH', kind, tag, 1)), tag, 1),
                          (probe.address, 0))
            return sender
        sender = self.socket(probe.source, family, socket.SOCK_STREAM if probe.protocol == 'tcp' else socket.SOCK_DGRAM)
        sender.bind(('', tag))
        sender.setblocking(False)
        if probe.protocol == 'tcp':
            sender.connect_ex((probe.address, probe.port))
        else:
            sender.sendto(b'probe', (probe.address, probe.port))
        return sender

    def arrivals(self, probes, expected=(), seconds=0.5):
        """{probe: DSCP} of those that reach anybody. Listens until the expected ones have, and a little longer."""
        sent, arrived = {next(self.tags): probe for probe in probes}, {}
        with contextlib.ExitStack() as senders:
            for tag, probe in sent.items():
                senders.enter_context(self.send(probe, tag))
            end = time.monotonic() + seconds
            while ready := select.select(list(self.sniffers), [], [], max(end - time.monotonic(), 0))[0]:
                for sniffer in ready:
                    packet, (_, _, kind, *_) = sniffer.recvfrom(2048)
                    tag, dscp = (kind == socket.PACKET_HOST and parse(packet)) or (None, None)
                    if tag in sent:
                        arrived[sent[tag]] = dscp
                if arrived.keys() >= set(expected):
                    end = min(end, time.monotonic() + STRAGGLERS_S)
        return arrived

    def expect(self, passing, blocked, seconds=20):
        """Waits until exactly `passing` arrive: hosts apply a change one by one."""
        end = time.monotonic() + seconds
        while wrong := self.arrivals([*passing, *blocked], passing).keys() ^ set(passing):
            check(time.monotonic() < end, '; '.join(
                f'{"lost" if p in passing else "arrived"}: {p.source.ip if p.source else OUTSIDE} {p[1:]}'
                for p in wrong))

    def move(self, router, machine):
        for agent in self.neutron(f'routers/{router["id"]}/l3-agents')['agents']:
            self.neutron.delete(f'agents/{agent["id"]}/l3-routers/{router["id"]}')
        query = f'agents?agent_type=L3%20agent&host={machine.host}'
        until('the host has no agent', lambda: self.neutron(query)['agents'], 30)
        self.neutron(f'agents/{self.neutron(query)["agents"][0]["id"]}/l3-routers', 'POST', {'router_id': router['id']})


class Routed:
    """Guests `a` and `b`, with IPv4 and IPv6, on two networks and hosts. A router on the second host joins them.

    `a` has a floating IP. Each has a security group of its own, which allows everything."""

    def __init__(self, lab, external=True):
        self.lab, neutron = lab, lab.neutron
        self.router = neutron.create('router', external_gateway_info={'network_id': lab.public()} if external else None)
        lab.move(self.router, lab.two)
        self.a, self.b = self.guest(lab.one, 1), self.guest(lab.two, 2)
        if external:
            self.floating = neutron.create('floatingip', floating_network_id=lab.public(),
                                           port_id=self.a.port['id'])['floating_ip_address']

    def set_snat(self, on):
        gateway = {'network_id': self.lab.public(), 'enable_snat': on}
        self.lab.update('routers', 'router', self.router, external_gateway_info=gateway)

    def guest(self, machine, number):
        neutron = self.lab.neutron
        network, interfaces = neutron.create('network'), []
        for version, cidr in (4, f'10.5.{number}.0/24'), (6, f'fd00:{number}::/64'):
            subnet = neutron.create('subnet', network_id=network['id'], ip_version=version, cidr=cidr)
            interfaces.append(neutron(f'routers/{self.router["id"]}/add_router_interface', 'PUT',
                                      {'subnet_id': subnet['id']})['port_id'])
        guest = self.lab.sniff(self.lab.site.guest(neutron, machine, network))
        guest.interfaces, guest.ip6 = interfaces, guest.port['fixed_ips'][1]['ip_address']
        guest('ip', 'addr', 'add', guest.ip6 + '/64', 'dev', 'eth0', 'nodad')
        guest('ip', '-6', 'route', 'add', 'default', 'via', f'fd00:{number}::1', 'metric', '1')
        guest.group = neutron.create('security_group')
        for ethertype in 'IPv4', 'IPv6':
            neutron.create('security_group_rule', security_group_id=guest.group['id'], direction='ingress',
                           ethertype=ethertype)
        self.lab.update('ports', 'port', guest.port, security_groups=[guest.group['id']])
        return guest


class Firewall:
    """A group on the router's interfaces in a guest's network, with a policy each way."""

    def __init__(self, lab, guest):
        self.lab = lab
        self.policies = {way: lab.create('fwaas/firewall_policies', 'firewall_policy') for way in ('ingress', 'egress')}
        self.group = lab.create('fwaas/firewall_groups', 'firewall_group', ports=guest.interfaces,
                                **{way + '_firewall_policy_id': policy['id'] for way, policy in self.policies.items()})

    def rule(self, action, **fields):
        return self.lab.create('fwaas/firewall_rules', 'firewall_rule', action=action, **fields)['id']

    def set(self, way, *rules):
        self.lab.update('fwaas/firewall_policies', 'firewall_policy', self.policies[way], firewall_rules=rules)

    def change(self, **fields):
        self.lab.update('fwaas/firewall_groups', 'firewall_group', self.group, **fields)

    def status(self):
        return self.lab.neutron('fwaas/firewall_groups/' + self.group['id'])['firewall_group']['status']

    def settle(self, status='ACTIVE'):
        until('the firewall is not ' + status, lambda: self.status() == status, 30)


class Tiers:
    """Group-based policy: web may call app on port 8080, and app the database on 5432.

    web and the database share a network, and web has a guest on each host."""

    def __init__(self, lab):
        self.lab = lab
        self.allow = self.make('policy_action')['id']
        self.api, self.sql = self.contract(8080), self.contract(5432)
        web = self.make('policy_target_group', consumed_policy_rule_sets={self.api['id']: ''})
        self.web, self.web2 = self.guest(web, lab.one), self.guest(web, lab.two)
        self.app = self.guest(self.make('policy_target_group', provided_policy_rule_sets={self.api['id']: ''},
                                        consumed_policy_rule_sets={self.sql['id']: ''}), lab.two)
        self.db = self.guest(self.make('policy_target_group', provided_policy_rule_sets={self.sql['id']: ''},
                                       l2_policy_id=web['l2_policy_id']), lab.one)

    def make(self, member, **fields):
        return self.lab.create(f'grouppolicy/{member}s', member, **fields)

    def contract(self, port):
        classifier = self.make('policy_classifier', protocol='tcp', port_range=port, direction='in')
        rule = self.make('policy_rule', policy_classifier_id=classifier['id'], policy_actions=[self.allow])
        return self.make('policy_rule_set', policy_rules=[rule['id']])

    def guest(self, group, machine):
        lab, target = self.lab, self.make('policy_target', policy_target_group_id=group['id'])
        port = lab.update('ports', 'port', {'id': target['port_id']}, device_owner='compute:nova',
                          **{'binding:host_id': machine.host})
        network = lab.neutron('networks/' + port['network_id'])['network']
        return lab.sniff(lab.site.guest_at(lab.neutron, machine, network, port))
