#!/usr/bin/env tests/python
"""Projects get no address of the cluster's machines, and hosts take tunnel packets only from members."""
import functools
import json
import os
import re
import shlex
import shutil
import urllib.error

from testkit import stock
from testkit.advice import findings, following, ringstack
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import usable
from testkit.network_lab import NetworkHost, Neutron, Switch, sh
from testkit.tunnel_packets import send_tunnel_packet, tunnel_packet_arrives

report = Report()
INIT = ['init', '--etcd', 'none', '--roles', 'control storage proxy compute', '--external-interface', 'eth1',
        '--external-cidr', '192.0.2.240/28', '--external-gateway', '192.0.2.254', '--public-address', '10.9.0.9']


def form(site):
    """The first has the manual's bridge. The third only stores, and so has no network agent."""
    one, two, three = (NetworkHost(site, number) for number in (1, 2, 3))
    sh(one.space, 'ip link set eth1 name wire; ip link add eth1 up type bridge; ip link set wire master eth1 up; '
                  'ip addr add 192.0.2.241/28 dev eth1; ip addr add 2001:db8::1/64 dev eth1 nodad')
    init = INIT + [f'--drive={site.dir}/drive{i}' for i in range(3)]
    sh(three.space, 'ip link set eth1 up; ip addr add 192.0.2.243/28 dev eth1')
    with report.test('a subnet with few other machines gets a range without them, and a shared one needs a range'):
        done = two.cluster(*INIT, *(f'--drive={site.dir}/trial{i}' for i in range(3)))
        check(done.returncode == 0 and ' 192.0.2.244-192.0.2.253,' in done.stderr, done.stderr)
        shutil.rmtree(two.data)
        os.unlink(two.config)
        crowd = [f'192.0.2.{n}/28 dev eth1' for n in range(245, 253)]
        sh(three.space, '; '.join('ip addr add ' + address for address in crowd))
        done = one.cluster(*init)
        check(done.returncode == 1 and '--external-range' in done.stderr, done.stderr)
        sh(three.space, '; '.join('ip addr del ' + address for address in crowd))
    sh(three.space, 'ip link set eth1 down')
    token = one.form(*init)['token']
    one.start()
    sh(three.space, 'ip link set eth1 up')
    two.form('join', token, '--roles', 'compute')
    three.form('join', token, '--roles', 'storage', f'--drive={site.dir}/drive3')
    two.start()
    three.start()
    return one, two, three


def try_to_create(neutron, kind, **fields):
    """None: no such address is free."""
    try:
        return neutron.create(kind, **fields)
    except urllib.error.HTTPError as error:
        check(error.code == 409 and json.load(error)['NeutronError']['type'].startswith('IpAddress'))
        return None


def is_free(neutron, network, address):
    port = try_to_create(neutron, 'port', network_id=network['id'], fixed_ips=[{'ip_address': address}])
    if port:
        neutron.delete('ports/' + port['id'])
    return bool(port)


def take_all(neutron, kind, **fields):
    return list(iter(lambda: try_to_create(neutron, kind, **fields), None))


def test_pools(neutron, one, three):
    public = neutron.network('public')
    with report.test('floating IPs pass over the nodes and the gateway'):
        until('the storage node has told its address', lambda: not is_free(neutron, public, '192.0.2.243'), 30)
        taken = take_all(neutron, 'floatingip', floating_network_id=public['id'])
        check({ip['floating_ip_address'] for ip in taken} == {f'192.0.2.{n}' for n in (242, *range(244, 254))})
        check(not try_to_create(neutron, 'router', external_gateway_info={'network_id': public['id']}))
        for ip in taken:
            neutron.delete('floatingips/' + ip['id'])
    with report.test('nobody gets them by name'):
        for address in '192.0.2.241', '192.0.2.243', '192.0.2.254':
            check(not is_free(neutron, public, address))
            check(not try_to_create(neutron, 'floatingip', floating_network_id=public['id'],
                                    floating_ip_address=address))
    with report.test('so it is on a provider network, with the public address and IPv6, but not on a private one'):
        for provider, lacks in (({'provider:network_type': 'flat', 'provider:physical_network': 'inner'}, True),
                                ({}, False)):
            network = neutron.create('network', **provider)
            for version, cidr, first, last, ours, other in (
                    (4, '10.9.0.0/24', '10.9.0.1', '10.9.0.4', {'10.9.0.1', '10.9.0.2', '10.9.0.3'}, '10.9.0.4'),
                    (6, '2001:db8::/64', '2001:db8::1', '2001:db8::2', {'2001:db8::1'}, '2001:db8::2')):
                subnet = neutron.create('subnet', network_id=network['id'], ip_version=version, cidr=cidr,
                                        gateway_ip=None, enable_dhcp=False,
                                        allocation_pools=[{'start': first, 'end': last}])
                ports = take_all(neutron, 'port', network_id=network['id'], fixed_ips=[{'subnet_id': subnet['id']}])
                check({port['fixed_ips'][0]['ip_address'] for port in ports} == {other} | (set() if lacks else ours))
            check(is_free(neutron, network, '10.9.0.9') != lacks)
        until('set-address refuses', lambda: 'belongs to port' in ringstack(
            one, 'cluster', 'set-address', '10.9.0.4').stderr, 30)
        check('address_conflict' not in {found['name'] for found in findings(one)})
    with report.test("health names a project's address that a node gets, and its advice works"):
        held = [neutron.create('floatingip', floating_network_id=public['id'], floating_ip_address='192.0.2.250'),
                neutron.create('port', network_id=public['id'],
                               fixed_ips=[{'ip_address': '192.0.2.251'}, {'ip_address': '192.0.2.249'}]),
                neutron.create('router', external_gateway_info={
                    'network_id': public['id'], 'enable_snat': False,
                    'external_fixed_ips': [{'ip_address': '192.0.2.252'}]})]
        sh(three.space, '; '.join(f'ip addr add 192.0.2.{n}/28 dev eth1' for n in (250, 251, 252)))

        def conflicts():
            return [found for found in findings(one) if found['name'] == 'address_conflict']
        with following(one, address_conflict='openstack '):
            until('all are named', lambda: len(conflicts()) == len(held), 30)
            check(json.loads(ringstack(one, 'health', '--json').stdout)['status'] == 'ERROR')
            login = sh(one.space, f'. {one.data}/openrc; env | grep ^OS_')
            for found in conflicts():
                done = stock.openstack(shlex.split(re.search("'openstack (.*)'", found['fix'])[1]),
                                       dict(line.split('=', 1) for line in login.splitlines()), text=True)
                check(done.returncode == 0, done.stderr)
        check('192.0.2.249' in {ip['ip_address'] for ip in neutron('ports/' + held[1]['id'])['port']['fixed_ips']})
        check(not neutron('routers/' + held[2]['id'])['router']['external_gateway_info']['enable_snat'])
    with report.test('an address that a node gives up is free again'):
        sh(three.space, 'ip addr del 192.0.2.250/28 dev eth1')
        until('it is free', lambda: is_free(neutron, public, '192.0.2.250'), 30)


def test_tunnels(site, neutron, one, two, three):
    network = neutron.create('network')
    neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/16')
    near, far = site.guest(neutron, one, network), site.guest(neutron, two, network)
    arrives = functools.partial(tunnel_packet_arrives, one, network, near)

    def stranger_arrives():
        return arrives(site.switch, '10.9.0.254')

    with report.test("a host's tunnel packets arrive, and no other machine's"):
        check(arrives(two.space, two.ip))
        check(not stranger_arrives() and not arrives(three.space, three.ip))
    with report.test("the machine's own tunnels are left alone"):
        sh(one.space, 'ip link add own up type vxlan id 7 dstport 4789 ttl 64 nolearning')
        send_tunnel_packet(site.switch, '10.9.0.254', one, 7, b'\xff' * 6 + b'\2' * 54)
        until('it has arrived', lambda: sh(one.space, 'cat /sys/class/net/own/statistics/rx_packets') == '1\n', 30)
    with report.test('the rules return after a flush'):
        sh(one.space, 'nft flush ruleset')
        until('they are back', lambda: not stranger_arrives(), 30)
    with report.test('they hold while the node and the control store are stopped, and after its start'):
        one.process.stop()
        check(arrives(two.space, two.ip) and not stranger_arrives() and far.ping(near.ip))
        one.process.start()
        check(arrives(two.space, two.ip) and not stranger_arrives())
    with report.test('they follow a new tunnel address'):
        two.process.stop()
        sh(two.space, 'ip addr add 10.9.0.22/24 dev eth0')
        sh(two.space, rf"sed -i 's/^\[self\]/&\ntunnel-address = 10.9.0.22/' {two.config}")
        two.process.start()
        until('the guests reach each other', lambda: arrives(two.space, '10.9.0.22') and far.ping(near.ip), 30)
        check(not arrives(two.space, two.ip))
    with report.test('a host that has left is a stranger'):
        done = ringstack(two, 'cluster', 'leave', '--config', two.config)
        check(done.returncode == 0, done.stderr)
        until('it is shut out', lambda: not arrives(two.space, '10.9.0.22'), 30)


def main():
    require(report, 'machines', usable())
    with Switch() as site:
        one, two, three = form(site)
        neutron = Neutron(one)
        test_pools(neutron, one, three)
        test_tunnels(site, neutron, one, two, three)
    report.exit()


if __name__ == '__main__':
    main()
