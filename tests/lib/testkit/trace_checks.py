"""Compares the trace's verdicts with real packets. network_filters_test.py runs these; SEED and ROUNDS vary them."""
import json
import os
import random
import select
import socket
import subprocess
import urllib.parse

from testkit.cloud import PROGRAM, check, until
from testkit.packet_lab import OUTSIDE, Probe

PORTS = 22, 80, 81, 443


def trace(lab, probe):
    query = {'source': probe.source.port['id'] if probe.source else OUTSIDE, 'destination': probe.address,
             'protocol': probe.protocol, **({'port': probe.port} if probe.port else {})}
    return lab.neutron('network-trace?' + urllib.parse.urlencode(query))['network_trace']


def command(lab, *args):
    script = f'. {lab.one.data}/openrc; exec "$0" network trace "$@"'
    return subprocess.run(['sh', '-c', script, PROGRAM, *args], capture_output=True, text=True, timeout=60,
                          env={'PATH': os.environ['PATH']})


def random_prefix(rng, net, version):
    if version == 6:
        return rng.choice([None, None, net.a.ip6, net.b.ip6, 'fd00:1::/64', 'fd00::/16'])
    return rng.choice([None, None, None, net.a.ip, net.b.ip, net.floating, '10.5.0.0/16', '192.0.2.0/24'])


def random_match(rng):
    """(IP version, protocol, first and last port or None)"""
    protocol = rng.choice([None, None, 'tcp', 'udp', 'icmp'])
    ports = sorted(rng.choices(PORTS, k=2)) if protocol in ('tcp', 'udp') and rng.random() < 0.7 else None
    return rng.choice([4, 4, 6]), protocol, ports


def shuffle_firewall(rng, net, wall):
    for way in wall.policies:
        rules = []
        for _ in range(4):
            version, protocol, ports = random_match(rng)
            rules.append(dict(action=rng.choice(['allow', 'deny', 'reject']), ip_version=version, protocol=protocol,
                              enabled=rng.random() < 0.9, destination_port=ports and '%d:%d' % tuple(ports),
                              source_ip_address=random_prefix(rng, net, version),
                              destination_ip_address=random_prefix(rng, net, version)))
        rules += [{'action': 'allow', 'ip_version': version} for version in (4, 6) if rng.random() < 0.8]
        made = wall.lab.neutron('fwaas/firewall_rules', 'POST', {'firewall_rules': rules})['firewall_rules']
        wall.set(way, *(rule['id'] for rule in made))


def shuffle_security_group(rng, net, guest):
    neutron, rules = net.lab.neutron, {}
    group = neutron.create('security_group')
    neutron.delete('security-group-rules/' + rng.choice(group['security_group_rules'])['id'])
    for _ in range(14):
        version, protocol, ports = random_match(rng)
        remote = rng.choice([{'remote_group_id': rng.choice([net.a, net.b]).label['id']},
                             {'remote_ip_prefix': random_prefix(rng, net, version)}])
        rule = dict(remote, security_group_id=group['id'], direction=rng.choice(['ingress', 'egress']),
                    ethertype=f'IPv{version}', protocol=protocol, port_range_min=ports and ports[0],
                    port_range_max=ports and ports[1])
        if protocol or any(remote.values()) or rule['direction'] == 'ingress':   # Else it may be there already.
            rules[repr(rule)] = rule
    neutron('security-group-rules', 'POST', {'security_group_rules': list(rules.values())})
    net.lab.update('ports', 'port', guest.port, security_groups=[group['id'], guest.label['id']])


def test_trace_random(lab, net, wall):
    """the trace agrees with real packets under random firewalls and security groups"""
    seed = int(os.environ.get('SEED', 1))
    rng, deciders = random.Random(seed), set()
    project = net.router['project_id']
    lab.neutron('quotas/' + project, 'PUT',
                {'quota': dict.fromkeys(['firewall_rule', 'security_group', 'security_group_rule'], -1)})
    forwarder = lab.neutron.create('floatingip', floating_network_id=lab.public())
    lab.create(f'floatingips/{forwarder["id"]}/port_forwardings', 'port_forwarding', protocol='tcp', external_port=443,
               internal_port=80, internal_port_id=net.b.port['id'], internal_ip_address=net.b.ip)
    for guest in net.a, net.b:
        guest.label = lab.neutron.create('security_group')   # Only for rules to name.
        for rule in guest.label['security_group_rules']:
            lab.neutron.delete('security-group-rules/' + rule['id'])
    forwarded = forwarder['floating_ip_address']
    ways = [(net.a, net.b.ip), (net.a, net.b.ip6), (net.a, OUTSIDE), (net.a, forwarded), (net.a, net.floating),
            (net.b, net.a.ip), (net.b, net.a.ip6), (net.b, net.floating), (net.b, OUTSIDE), (None, net.floating),
            (None, forwarded)]
    probes = [Probe(*way, protocol, port) for way in ways
              for protocol, port in [('icmp', 0), *((protocol, port) for protocol in ('tcp', 'udp') for port in PORTS)]]
    wall.change(ports=net.a.interfaces)
    for _ in range(int(os.environ.get('ROUNDS', 6))):
        shuffle_firewall(rng, net, wall)
        shuffle_security_group(rng, net, net.a)
        shuffle_security_group(rng, net, net.b)
        traces = {probe: trace(lab, probe) for probe in probes}
        deciders |= {(t['verdict'], t['steps'][-1]['stage']) for t in traces.values()}
        wall.settle()
        lab.expect([p for p in probes if traces[p]['verdict'] == 'pass'],
                   [p for p in probes if traces[p]['verdict'] != 'pass'])
    check(deciders >= {('pass', 'delivery'), ('drop', 'firewall'), ('drop', 'security_group'), ('drop', 'nat')},
          deciders)


def test_trace_routes(lab, net, wall):
    """the trace finds no route to a guest behind a second router, then follows extra routes, and finds a loop"""
    neutron = lab.neutron
    far_router, network = neutron.create('router'), neutron.create('network')
    subnet = neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.6.0.0/24')
    link = neutron.create('port', network_id=net.a.port['network_id'])
    for interface in {'subnet_id': subnet['id']}, {'port_id': link['id']}:
        neutron(f'routers/{far_router["id"]}/add_router_interface', 'PUT', interface)
    far = lab.sniff(lab.site.guest(neutron, lab.two, network))
    for guest in far, net.b:
        lab.update('ports', 'port', guest.port, security_groups=[net.b.group['id']])
    wall.set('ingress', wall.rule('allow'))
    wall.set('egress', wall.rule('allow'))
    probe = Probe(net.b, far.ip, 'udp', 9)
    listener = lab.site.enter_context(lab.socket(far, socket.AF_INET, socket.SOCK_DGRAM))
    listener.bind(('', 9))
    for snat, verdict in (False, 'unknown'), (True, 'drop'):
        lab.update('routers', 'router', far_router,
                   external_gateway_info={'network_id': lab.public(), 'enable_snat': snat})
        check(trace(lab, probe)['verdict'] == verdict, trace(lab, probe))
    lab.expect([probe], [])
    check(not select.select([listener], [], [], 0)[0], 'it is the outside that gets the packet')
    for destination in far.ip, far.port['id']:
        done = command(lab, net.b.ip, destination, '--protocol', 'udp', '--port', '9')
        check(done.returncode == 3 and 'no route to ' + far.ip in done.stdout, done)
    lab.update('routers', 'router', far_router, external_gateway_info=None)
    check(trace(lab, probe)['steps'][-1]['cause'] == 'no_route')
    for router, nexthop in (net.router, link['fixed_ips'][0]['ip_address']), (far_router, '10.5.1.1'):
        lab.update('routers', 'router', router, routes=[{'destination': '10.6.0.0/16', 'nexthop': nexthop}])
    until('the guest gets no packet',
          lambda: lab.arrivals([probe], [probe]) and select.select([listener], [], [], 0)[0], 20)
    check(trace(lab, probe)['steps'][-1]['resources'] == {'port_id': far.port['id']})
    check('loop' in trace(lab, probe._replace(address='10.6.9.9'))['steps'][-1]['reason'])


def test_trace_same_addresses(lab, net, _):
    """a packet that reaches the same address on another network has not reached its destination"""
    network = lab.neutron.create('network')
    lab.neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/16')
    for address in net.a.ip, net.b.ip, '10.5.1.1':
        twin = lab.neutron.create('port', network_id=network['id'], fixed_ips=[{'ip_address': address}])
        done = command(lab, net.b.port['id'], twin['id'], '--port', '80')
        check(done.returncode == 3 and 'uses the same addresses' in done.stdout, done)
        lab.neutron.delete('ports/' + twin['id'])


def test_trace_rules(lab, net, _):
    """the trace names the groups that it checked, and the rule that allows or nearly does"""
    web, empty = (lab.neutron.create('security_group', name=name) for name in ('web %s 한', 'empty'))

    def rule(protocol, port, **more):
        return lab.neutron.create('security_group_rule', security_group_id=web['id'], direction='ingress',
                                  protocol=protocol, port_range_min=port, port_range_max=port, **more)['id']

    rule(None, None, remote_group_id=empty['id'])
    http, dns, six = rule('tcp', 80), rule('udp', 53), rule('tcp', 25, ethertype='IPv6')
    sql = rule('tcp', 82, remote_ip_prefix='10.99.0.0/16')
    lab.update('ports', 'port', net.a.port, security_groups=[web['id'], empty['id']])
    for port, nearest, differs in ((81, http, 'port'), (53, dns, 'protocol'), (25, six, 'ethertype'),
                                   (82, sql, 'remote')):
        step = trace(lab, Probe(net.b, net.a.ip, 'tcp', port))['steps'][-1]
        check(step['nearest_rule'] == {'id': nearest, 'security_group_id': web['id'], 'differs': differs}, step)
        check({g['id']: g['name'] for g in step['security_groups']} == {g['id']: g['name'] for g in (web, empty)}, step)
    said = command(lab, net.b.ip, net.a.ip, '--port', '82').stdout
    check('"empty"' in said and 'in "web %s 한", allows IPv4 tcp 82 from 10.99.0.0/16' in said, said)
    said = command(lab, net.b.ip, net.a.ip, '--port', '80').stdout
    check('allows ingress: IPv4 tcp 80 from anywhere' in said and f'{web["id"]} {web["name"]}' in said, said)


def test_trace_command(lab, net, wall):
    """the command names what decides, and its exit status follows the verdict"""
    for guest in net.a, net.b:
        lab.update('ports', 'port', guest.port, security_groups=[guest.group['id']])
    lab.update('ports', 'port', net.a.port, name='a "&b')
    deny = wall.rule('deny', protocol='tcp', destination_port=22)
    wall.set('ingress', deny, wall.rule('allow'))
    done = command(lab, net.b.ip, 'a "&b', '--port', '22')
    check(done.returncode == 3 and 'firewall_rule_id ' + deny in done.stdout, done)
    lab.update('ports', 'port', net.a.port, name='a\x1b[2K')
    done = command(lab, net.b.ip, net.a.ip, '--port', '80')
    check('a?[2K' in done.stdout and '\x1b' not in done.stdout, done)
    done = command(lab, OUTSIDE, net.a.port['id'], '--protocol', 'icmp', '--json')
    check(done.returncode == 0 and [step['stage'] for step in json.loads(done.stdout)['steps']] ==
          ['nat', 'route', 'firewall', 'security_group', 'delivery'], done)
    done = command(lab, net.b.ip, net.a.ip, '--port', '80', '--source-ip', '10.5.2.250', '--json')
    check(json.loads(done.stdout)['steps'][-1]['stage'] == 'port_security', done)
    for args, error in [((net.b.ip, 'nobody', '--port', '1'), 'HTTP 404'), ((net.b.ip, net.a.ip), 'needs a port')]:
        done = command(lab, *args)
        check(done.returncode == 1 and error in done.stderr, done)
