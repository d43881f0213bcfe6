#!/usr/bin/env tests/python
"""Guests on two hosts and in two routed networks resolve each other's names and those of a mock of the world."""
import contextlib
import socket
import struct
import subprocess

from testkit.cases import require
from testkit.cloud import Report, check, until, until_seen
from testkit.guest_net import usable
from testkit.network_lab import Switch
from testkit.packet_lab import OUTSIDE, PacketLab, Routed

WORLD, LONG = '198.51.100.7', 'database-with-a-name-of-many-letters-1'
A, TXT, AAAA = 1, 16, 28
TRUNCATED = 0x02
report = Report()


def resolve(lab, guest, name, kind=A, server=None):
    """By default asks the lease's name server. The number of answers if that is not one, and None without a reply."""
    question = b''.join(bytes([len(label)]) + label.encode() for label in (name + '.').split('.'))
    query = struct.pack('!3H6x', 7, 0x100, 1) + question + struct.pack('!2H', kind, 1)
    server = server or guest.lease['dns']
    family = socket.AF_INET6 if ':' in server else socket.AF_INET
    with lab.socket(guest, family, socket.SOCK_DGRAM) as udp, contextlib.suppress(OSError):
        udp.settimeout(1)
        udp.connect((server, 53))
        udp.send(query)
        reply = udp.recv(512)
        check(not reply[2] & TRUNCATED, name + ': the answer is truncated')
        count, data = reply[7], reply[len(query) + 12:]
        if count != 1:
            return count
        return data[1:] if kind == TXT else socket.inet_ntop(socket.AF_INET if kind == A else socket.AF_INET6, data)
    return None


def everything(site):
    lab = PacketLab(site)
    net = Routed(lab)
    a, b = net.a, net.b

    def serve(address, *before):
        world = site.enter_context(subprocess.Popen([
            *before, '/usr/sbin/dnsmasq', '-k', '--conf-file=/dev/null', '--pid-file', '--no-resolv', '--no-hosts',
            '--bind-interfaces', '--listen-address=' + address, '--address=/#/' + WORLD,
            '--txt-record=web.shop.test,x']))
        site.callback(world.terminate)
    serve(OUTSIDE)

    def expect(guest, name, wanted, kind=A, server=None):
        until_seen(name, lambda: resolve(lab, guest, name, kind, server), lambda answer: answer == wanted, 30)

    def use_world(guest, subnet):
        lab.update('subnets', 'subnet', {'id': subnet}, dns_nameservers=[OUTSIDE])
        until('the lease has another name server', lambda: guest.dhcp().get('dns') == OUTSIDE, 30)

    with report.test("without name servers, a guest knows the names in the project's routed networks"):
        lab.update('ports', 'port', a.port, dns_name='web')
        lab.update('ports', 'port', b.port, dns_name=LONG)
        check(a.dhcp() and b.dhcp())
        expect(a, LONG, b.ip)
        expect(b, 'web.openstacklocal', a.ip)

    with report.test("with a name server, it knows those and the world's"):
        use_world(a, a.port['fixed_ips'][0]['subnet_id'])
        for name in LONG, LONG + '.openstacklocal', LONG.upper() + '.OpenStackLocal':
            expect(a, name, b.ip)
        expect(a, LONG, b.ip6, AAAA)
        for name in 'example.test', 'web.example.test', 'wec', LONG[:-1] + '2':
            expect(a, name, WORLD)

    with report.test('the same holds for a name server with an IPv6 address'):
        for number, guest in enumerate((a, b), 1):   # A new lease has flushed them.
            guest('ip', 'addr', 'replace', guest.ip6 + '/64', 'dev', 'eth0', 'nodad')
            guest('ip', '-6', 'route', 'replace', 'default', 'via', f'fd00:{number}::1', 'metric', '1')
        serve(b.ip6, 'ip', 'netns', 'exec', b.name)
        lab.update('subnets', 'subnet', {'id': a.port['fixed_ips'][1]['subnet_id']}, dns_nameservers=[b.ip6])
        expect(a, LONG, b.ip, server=b.ip6)
        expect(a, 'web.openstacklocal', a.ip6, AAAA, b.ip6)
        expect(a, 'example.test', WORLD, server=b.ip6)

    with report.test('and in a network without IPv4'):
        network = lab.neutron.create('network')
        subnet = lab.neutron.create('subnet', network_id=network['id'], ip_version=6, cidr='fd00:3::/112',
                                    dns_nameservers=[b.ip6])
        lab.neutron(f'routers/{net.router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet['id']})
        port = lab.neutron.create('port', network_id=network['id'], device_owner='compute:nova',
                                  **{'binding:host_id': lab.one.host})
        c = site.guest_at(lab.neutron, lab.one, network, port, dhcp=False)
        c('ip', 'addr', 'add', c.ip + '/112', 'dev', 'eth0', 'nodad')
        c('ip', '-6', 'route', 'add', 'default', 'via', 'fd00:3::1', 'metric', '1')
        expect(c, LONG, b.ip6, AAAA, b.ip6)
        expect(c, 'example.test', WORLD, server=b.ip6)

    with report.test("a subnet inherits the external one's name server, which keeps the rest of a shared domain"):
        use_world(b, lab.neutron.network('public')['subnets'][0])
        lab.update('networks', 'network', {'id': a.port['network_id']}, dns_domain='shop.test.')
        expect(b, 'web.shop.test', a.ip)
        expect(b, 'www.shop.test', WORLD)
        expect(b, 'web.shop.test', b'x', TXT)

    with report.test('names come and go with their ports, and those of another project do not count'):
        lab.neutron.create('port', network_id=b.port['network_id'], dns_name='foreign', project_id='f' * 32)
        port = lab.neutron.create('port', network_id=b.port['network_id'], dns_name='cache')
        for guest in a, b:
            expect(guest, 'cache', port['fixed_ips'][0]['ip_address'])
            expect(guest, 'foreign', WORLD)
        lab.neutron.create('port', network_id=b.port['network_id'], dns_name='cache', project_id='f' * 32)
        expect(b, 'cache', WORLD)
        expect(a, 'cache', port['fixed_ips'][0]['ip_address'])
        lab.neutron.delete('ports/' + port['id'])
        expect(a, 'cache', WORLD)

    with report.test('a name with many addresses gets an answer that needs no second try over TCP'):
        ports = [{'network_id': b.port['network_id'], 'dns_name': name} for name in ['many'] * 35 + ['last']]
        last = lab.neutron('ports', 'POST', {'ports': ports})['ports'][-1]
        expect(a, 'last', last['fixed_ips'][0]['ip_address'])
        expect(a, 'many.openstacklocal', 28)
        expect(a, 'many.openstacklocal', 15, AAAA)

    with report.test('a network that leaves the router takes its names along, and no host found its rules wrong'):
        for interface in b.interfaces:
            lab.neutron(f'routers/{net.router["id"]}/remove_router_interface', 'PUT', {'port_id': interface})
        expect(a, LONG, WORLD)
        until('it keeps the name server', lambda: b.dhcp().get('dns', OUTSIDE) != OUTSIDE, 30)
        expect(b, LONG, b.ip)
        expect(b, 'web', 0)
        logged = [line for host in (lab.one, lab.two) for event in ('network.delta', 'network.repaired')
                  for line in host.logged(event)]
        check(not logged, logged)


if __name__ == '__main__':
    require(report, 'DNS for guests', usable())
    with Switch() as made:
        everything(made)
    report.exit()
