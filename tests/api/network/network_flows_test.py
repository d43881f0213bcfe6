#!/usr/bin/env tests/python
"""Changes of rules and of NAT apply to flows that already exist, and a gateway hides private addresses."""
import contextlib
import errno
import itertools
import json
import select
import socket
import struct

from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, sh
from testkit.packet_lab import OUTSIDE, PacketLab, Probe, Routed, checksum
from testkit.trace_checks import trace

SILENCE_S = 0.3
INTERFACE = '10.5.1.1'
report = Report()
serials = itertools.count()


def udp(lab, guest, port=0, family=socket.AF_INET):
    end = lab.site.enter_context(lab.socket(guest, family, socket.SOCK_DGRAM))
    end.bind(('', port))
    return end


def deliver(sender, address, receiver):
    """The source with which one datagram arrives, or None."""
    body = b'%d' % next(serials)
    sender.sendto(body, address)
    while select.select([receiver], [], [], SILENCE_S)[0]:
        got, source = receiver.recvfrom(100)
        if got == body:
            return source
    return None


def await_answer(client, address, server):
    def answered():
        source = deliver(client, address, server)
        return source and (deliver(server, source, client) or ())[:2] == address and source
    return until(f'no answer from {address}', answered, 20)


def await_source(sender, receiver, wanted):
    address = OUTSIDE, receiver.getsockname()[1]
    until('the source is not ' + wanted, lambda: (deliver(sender, address, receiver) or [None])[0] == wanted, 20)


def answers_ping(address, seconds=10):
    return run('ping', '-c1', f'-W{seconds}', address).returncode == 0


def gateway(net):
    return net.router['external_gateway_info']['external_fixed_ips'][0]['ip_address']


def associate(lab, net, guest):
    floating = lab.neutron('floatingips?floating_ip_address=' + net.floating)['floatingips'][0]
    lab.update('floatingips', 'floatingip', floating, port_id=guest and guest.port['id'])


@contextlib.contextmanager
def only_rules(lab, guest):
    """Yields a function that adds a rule to an otherwise empty group, and returns its path."""
    group = lab.neutron.create('security_group')
    for rule in group['security_group_rules']:
        lab.neutron.delete('security-group-rules/' + rule['id'])
    lab.update('ports', 'port', guest.port, security_groups=[group['id']])
    try:
        yield lambda **fields: 'security-group-rules/' + lab.neutron.create(
            'security_group_rule', security_group_id=group['id'], **fields)['id']
    finally:
        lab.update('ports', 'port', guest.port, security_groups=[guest.group['id']])


def test_rule_removed(lab, net):
    """a removed rule stops its stream of replies, and no other"""
    for guest, way, family, address, ethertype in ((net.a, 'ingress', socket.AF_INET, net.a.ip, 'IPv4'),
                                                   (net.b, 'egress', socket.AF_INET6, net.a.ip6, 'IPv6')):
        with only_rules(lab, guest) as allow:
            client, servers = udp(lab, net.b, 0, family), [udp(lab, net.a, 0, family) for _ in range(2)]
            ports = [server.getsockname()[1] for server in servers]
            peer = net.b if guest is net.a else net.a
            rules = [allow(direction=way, ethertype=ethertype, protocol='udp', port_range_min=port, port_range_max=port,
                           remote_group_id=peer.group['id']) for port in ports]
            if way == 'ingress':
                allow(direction='egress', ethertype=ethertype)
            lab.expect([Probe(net.b, address, 'udp', port) for port in ports], [Probe(net.b, address, 'udp', 9)])
            sources = [await_answer(client, (address, port), server) for port, server in zip(ports, servers)]
            lab.neutron.delete(rules[0])
            until('the stream goes on', lambda: not deliver(servers[0], sources[0], client), 20)
            until('the other stream has stopped', lambda: deliver(servers[1], sources[1], client), 5)
            check(not deliver(servers[0], sources[0], client), 'the stream is back')


def test_echo(lab, net):
    """a rule for echo requests admits their replies"""
    with only_rules(lab, net.a) as allow:
        for ethertype, request, address in ('IPv4', 8, net.a.ip), ('IPv6', 128, net.a.ip6):
            allow(direction='ingress', ethertype=ethertype, protocol='icmp', port_range_min=request, port_range_max=0)
            lab.expect([Probe(net.b, address, 'icmp', 0)], [Probe(net.b, address, 'udp', 9)])
            sh(net.b.name, 'ping -c1 -W5 ' + address)


def test_floating_again(lab, net):
    """a peer that keeps sending is answered when the floating IP is back"""
    peer, server, address = udp(lab, None), udp(lab, net.a, 5000), (net.floating, 5000)
    await_answer(peer, address, server)
    associate(lab, net, None)
    until('the floating IP stays', lambda: not deliver(peer, address, server), 20)
    await_source(server, peer, gateway(net))
    associate(lab, net, net.a)
    check(await_answer(peer, address, server)[0] == OUTSIDE)


def test_floating_moved(lab, net):
    """datagrams follow a new floating IP, and TCP keeps its connection"""
    peer, sender = udp(lab, None), udp(lab, net.b)
    await_source(sender, peer, gateway(net))
    with lab.socket(None) as listener, lab.socket(net.b) as client:
        listener.listen()
        client.settimeout(10)
        client.connect((OUTSIDE, listener.getsockname()[1]))
        with listener.accept()[0] as server:
            associate(lab, net, net.b)
            await_source(sender, peer, net.floating)
            server.send(b'x')
            check(client.recv(1) == b'x')
    associate(lab, net, net.a)
    await_source(sender, peer, gateway(net))


def test_forwarding(lab, net):
    """a flow follows its port forwarding beside another to the same guest"""
    floating = lab.neutron.create('floatingip', floating_network_id=lab.public())
    path, outer = f'floatingips/{floating["id"]}/port_forwardings', floating['floating_ip_address']
    peer, servers = udp(lab, None), [udp(lab, net.b, port) for port in (6000, 6001, 6002)]

    def forward(port):
        return lab.create(path, 'port_forwarding', protocol='udp', external_port=port, internal_port=port,
                          internal_port_id=net.b.port['id'], internal_ip_address=net.b.ip)
    forward(6000)
    await_answer(peer, (outer, 6000), servers[0])
    check(not deliver(peer, (outer, 6001), servers[1]))
    second = forward(6001)
    await_answer(peer, (outer, 6001), servers[1])
    lab.update(path, 'port_forwarding', second, internal_port=6002)
    await_answer(peer, (outer, 6001), servers[2])
    lab.neutron.delete(f'{path}/{second["id"]}')
    until('the forwarding stays', lambda: not deliver(peer, (outer, 6001), servers[2]), 20)


def test_private_addresses(lab, net):
    """the gateway leads to private addresses only while SNAT is off"""
    sh(lab.site.switch, 'ip route add 10.5.0.0/16 via ' + gateway(net))
    probe = Probe(None, net.b.ip, 'udp', 9)
    peer, server, sender = udp(lab, None), udp(lab, net.b, 7000), udp(lab, net.b)
    await_source(sender, peer, gateway(net))
    lab.expect([], [probe], seconds=0)
    check(trace(lab, probe)['verdict'] == 'drop')
    check(answers_ping(gateway(net)) and not answers_ping(INTERFACE, SILENCE_S), "the router's own addresses")
    net.set_snat(False)
    await_source(sender, peer, net.b.ip)
    await_answer(peer, (net.b.ip, 7000), server)
    check(trace(lab, probe)['verdict'] == 'pass' and answers_ping(INTERFACE))
    net.set_snat(True)
    await_source(sender, peer, gateway(net))
    check(not deliver(peer, (net.b.ip, 7000), server), 'a flow from outside goes on')
    await_source(server, peer, gateway(net))


def test_inside_source(lab, net):
    """a packet from outside cannot pass for a guest's"""
    server, address = udp(lab, net.a, 7001), (net.floating, 7001)
    await_answer(udp(lab, None), address, server)
    with lab.socket(None, socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
        sender.bind((net.b.ip, 0))
        check(not deliver(sender, address, server))


def test_extra_route(lab, net):
    """a subnet behind an extra route gets SNAT, and clients of floating IPs keep their address"""
    lab.update('ports', 'port', net.b.port, allowed_address_pairs=[{'ip_address': '10.7.0.0/24'}])
    net.b('ip', 'addr', 'add', '10.7.0.5/32', 'dev', 'eth0')
    peer = udp(lab, None, 8000)
    for destination in '10.7.0.0/24', '0.0.0.0/0':
        with lab.socket(net.b, socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.bind(('10.7.0.5', 0))
            lab.update('routers', 'router', net.router, routes=[{'destination': destination, 'nexthop': net.b.ip}])
            await_source(client, peer, gateway(net))
            await_answer(client, (OUTSIDE, 8000), peer)
        steps = lab.neutron(f'network-trace?source={net.b.port["id"]}&source_ip=10.7.0.5&destination={OUTSIDE}'
                            '&protocol=udp&port=8000')['network_trace']['steps']
        check(steps[-1]['verdict'] == 'pass' and any(gateway(net) in step['reason'] for step in steps), steps)
    check(await_answer(peer, (net.floating, 8001), udp(lab, net.a, 8001))[0] == OUTSIDE)


def add_pods(lab, guest, number):
    """As Kubernetes' route controller does. Returns the routes."""
    guest.pods = f'10.8.{number}.5', f'fd08:{number}::5'
    cidrs = f'10.8.{number}.0/24', f'fd08:{number}::/64'
    lab.update('ports', 'port', guest.port, allowed_address_pairs=[{'ip_address': cidr} for cidr in cidrs])
    guest('ip', 'addr', 'add', guest.pods[0], 'dev', 'eth0')
    guest('ip', 'addr', 'add', guest.pods[1], 'dev', 'eth0', 'nodad')
    return [{'destination': cidr, 'nexthop': hop} for cidr, hop in zip(cidrs, (guest.ip, guest.ip6))]


def add_neighbour(lab, guest, machine):
    network = lab.neutron('networks/' + guest.port['network_id'])['network']
    other = lab.site.guest(lab.neutron, machine, network)
    other.ip6 = other.port['fixed_ips'][1]['ip_address']
    other('ip', 'addr', 'add', other.ip6 + '/64', 'dev', 'eth0', 'nodad')
    other('ip', '-6', 'route', 'add', 'default', 'via', 'fd00:1::1', 'metric', '1')
    lab.update('ports', 'port', other.port, security_groups=[guest.group['id']])
    return other


def test_closed_port(lab, net):
    """a closed port refuses a connection over extra routes, wherever the guests and the router run"""
    nodes = net.nodes = [net.a, *(add_neighbour(lab, net.a, machine) for machine in (lab.one, lab.two, lab.two))]
    for node in nodes:   # A node forwards for its pods, so it ignores the router's hints of a shorter way.
        sh(node.name, 'for f in /proc/sys/net/ipv*/conf/*/accept_redirects; do echo 0 >$f; done')
    lab.update('routers', 'router', net.router,
               routes=[route for number, node in enumerate(nodes, 1) for route in add_pods(lab, node, number)])
    for (client, server), v6 in itertools.product(itertools.permutations(nodes, 2), (False, True)):
        family = socket.AF_INET6 if v6 else socket.AF_INET
        with lab.socket(client, family, socket.SOCK_DGRAM) as near, lab.socket(server, family, near.type) as far:
            near.bind((client.pods[v6], 0))
            far.bind((server.pods[v6], 0))
            await_answer(near, far.getsockname()[:2], far)
        for source, target in itertools.product(*((g.pods[v6], g.ip6 if v6 else g.ip) for g in (client, server))):
            with lab.socket(client, family, socket.SOCK_STREAM) as end:
                end.bind((source, 0))
                end.settimeout(10)
                check(end.connect_ex((target, 9)) == errno.ECONNREFUSED, f'from {source} to {target}')


def fill_reset_set(machine, guest):
    """As a port scan in the guest's network does, but for longer."""
    nft = 'ip', 'netns', 'exec', machine.taps(), 'nft'
    name = 'resets4-rsb-' + guest.port['network_id'][:11]
    listed = json.loads(run(*nft, '-j', 'list set inet rs ' + name).stdout)['nftables'][1]['set']
    path = machine.data + '/resets.nft'
    with open(path, 'w') as script:
        keys = ', '.join(f'10.5.9.1 . 10.5.9.2 . 1 . {port} timeout 1h' for port in range(listed['size']))
        script.write(f'flush set inet rs {name}\nadd element inet rs {name} {{ {keys} }}\n')
    check(run(*nft, '-f', path).returncode == 0)


def test_scan_elsewhere(lab, net):
    """refusals in another network take no room from this one's"""
    fill_reset_set(lab.two, net.b)
    with lab.socket(net.nodes[2], socket.AF_INET, socket.SOCK_STREAM) as end:
        end.bind((net.nodes[2].pods[0], 0))
        end.settimeout(10)
        check(end.connect_ex((net.nodes[3].pods[0], 9)) == errno.ECONNREFUSED)


def test_stray_reset(lab, net):
    """a reset that answers no connection is dropped, also when it is repeated"""
    syn, rst, ack = 0x02, 0x04, 0x10
    source, target = net.nodes[:2]
    kind = socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP
    with lab.socket(source, *kind) as sender, lab.socket(target, *kind) as receiver:
        for flags in rst, rst, rst | ack, rst | ack, syn:
            header = struct.pack('!HHIIBBH', 4000, 4001, 1, 0, 5 << 4, flags, 1000)
            pseudo = socket.inet_aton(source.ip) + socket.inet_aton(target.ip) + struct.pack('!HH', kind[2], 20)
            sender.sendto(header + struct.pack('!HH', checksum(pseudo + header), 0), (target.ip, 0))
        receiver.settimeout(10)
        check(receiver.recv(100)[20:36] == header, 'a reset has arrived before the SYN')


def main():
    require(report, 'flows', usable())
    with Switch() as site:
        lab = PacketLab(site)
        net = Routed(lab)
        lab.expect([Probe(net.b, address, 'icmp', 0) for address in (net.a.ip, net.a.ip6, net.floating)], [])
        for test in (test_rule_removed, test_echo, test_floating_again, test_floating_moved, test_forwarding,
                     test_private_addresses, test_inside_source, test_extra_route, test_closed_port,
                     test_scan_elsewhere, test_stray_reset):
            with report.test(test.__doc__):
                test(lab, net)
            associate(lab, net, net.a)
            net.set_snat(True)
    report.exit()


if __name__ == '__main__':
    main()
