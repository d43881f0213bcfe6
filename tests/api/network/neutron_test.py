#!/usr/bin/env tests/python
"""The network service (Neutron v2.0): the rows of docs/api/network.md, by plain HTTP and by the stock client."""
import concurrent.futures
import http.client
import json
import os
import random

from testkit import stock
from testkit.cases import run_named
from testkit.cloud import PASSWORD, Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import Api

report = Report()


def test_discovery(admin, demo):
    connection = http.client.HTTPConnection('127.0.0.1', admin.port)
    connection.request('GET', '/')
    answer = connection.getresponse()
    versions = json.load(answer)['versions']
    check(answer.status == 200 and [v['id'] for v in versions] == ['v2.0'], versions)
    connection.request('GET', '/v2.0/')
    resources = json.load(connection.getresponse())['resources']
    check({'network'} <= {r['name'] for r in resources}, resources)
    for extension in admin.get('extensions')['extensions']:
        check(admin.get('extensions/' + extension['alias'])['extension'] == extension, extension)
    admin.get('extensions/nothing', 404)
    check(admin.get('networks/x', 404)['NeutronError']['type'] == 'NetworkNotFound', 'type of an error')


def test_networks(admin, demo):
    check(admin.names('router:external=True') == demo.names('router:external=True') == ['public'], 'the external network')
    network = demo.make('network', name='one', description='d')
    check(network['mtu'] == 1450 and network['status'] == 'ACTIVE' and network['project_id'] == demo.project, network)
    check('provider:network_type' not in network, 'for admins only')
    check(demo.names('name=one&name=two') == ['one'] and demo.names('tenant_id=' + demo.project) == ['one'], 'filters')
    demo.get('networks?nonsense=1', 400)
    check(list(demo.get('networks/%s?fields=id' % network['id'])['network']) == ['id'], 'fields')
    changed = demo.set('network', network, name='two', headers={'If-Match': 'revision_number=1'})
    check(changed['name'] == 'two' and changed['revision_number'] == 2, changed)
    demo.set('network', network, status=412, name='three', headers={'If-Match': 'revision_number=1'})
    check(demo.make('network', status=403, shared=True), 'only admins share')
    tunnel = admin.make('network', name='t', **{'provider:network_type': 'vxlan', 'provider:segmentation_id': 77})
    same = admin.make('network', status=409, **{'provider:network_type': 'vxlan', 'provider:segmentation_id': 77})
    check(same['type'] == 'TunnelIdInUse', same)
    demo.get('networks/' + tunnel['id'], 404)
    admin.drop('network', tunnel)
    demo.drop('network', network)


def test_many_and_pages(admin, demo):
    made = demo.ok(201, 'POST', '/v2.0/networks', {'networks': [{'name': 'n%d' % i} for i in range(5)]})['networks']
    demo.ok(400, 'POST', '/v2.0/networks', {'networks': [{'name': 'x'}, {'name': 7}]})
    check(demo.names('sort_key=name&sort_dir=desc&shared=False&router:external=False') == ['n4', 'n3', 'n2', 'n1', 'n0'], 'order')
    path, seen = '/v2.0/networks?limit=2&sort_key=name&router:external=False', []
    while path:
        page = demo.ok(200, 'GET', path)
        seen += [n['name'] for n in page['networks']]
        links = {link['rel']: link['href'].split(str(demo.port))[1] for link in page.get('networks_links', [])}
        path = links.get('next')
    check(seen == ['n0', 'n1', 'n2', 'n3', 'n4'], seen)
    back = demo.ok(200, 'GET', links['previous'])['networks']
    check([n['name'] for n in back] == ['n2', 'n3'], back)
    for network in made:
        demo.drop('network', network)


def test_subnets(admin, demo):
    network = demo.make('network', name='s')
    subnet = demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.1.0.0/24', dns_nameservers=['9.9.9.9'],
                       host_routes=[{'destination': '10.9.0.0/16', 'nexthop': '10.1.0.9'}])
    check(subnet['gateway_ip'] == '10.1.0.1' and subnet['enable_dhcp'], subnet)
    check(subnet['allocation_pools'] == [{'start': '10.1.0.2', 'end': '10.1.0.254'}], subnet)
    for cidr in '10.1.0.0/24', '10.0.0.0/8', '10.1.0.128/25':
        error = demo.make('subnet', status=400, network_id=network['id'], ip_version=4, cidr=cidr)
        check('overlaps with another subnet' in error['message'], error)
    for wrong in ({'cidr': '10.2.0.0/33'}, {'cidr': '2001:db8::/64'}, {'cidr': '10.2.0.0/31'}, {},
                  {'cidr': '10.2.0.0/24', 'gateway_ip': '10.2.0.255'}, {'cidr': '10.2.0.0/24', 'ipv6_ra_mode': 'slaac'},
                  {'cidr': '10.2.0.0/24', 'allocation_pools': [{'start': '10.2.0.9', 'end': '10.3.0.9'}]},
                  {'cidr': '10.2.0.0/24', 'dns_nameservers': ['x']}, {'cidr': '10.2.0.0/24', 'dns_nameservers': ['1.1.1.%d' % i for i in range(6)]}):
        demo.make('subnet', status=400, network_id=network['id'], ip_version=4, **wrong)
    clash = demo.make('subnet', status=409, network_id=network['id'], ip_version=4, cidr='10.2.0.0/24', gateway_ip='10.2.0.9',
                      allocation_pools=[{'start': '10.2.0.5', 'end': '10.2.0.10'}])
    check(clash['type'] == 'GatewayConflictWithAllocationPools', clash)
    changed = demo.set('subnet', subnet, name='new', gateway_ip=None, enable_dhcp=False)
    check(changed['gateway_ip'] is None and changed['dns_nameservers'] == ['9.9.9.9'] and changed['revision_number'] == 2, changed)
    check(demo.get('networks/' + network['id'])['network']['subnets'] == [subnet['id']], 'the network has it')
    many = demo.ok(201, 'POST', '/v2.0/subnets', {'subnets': [{'network_id': network['id'], 'ip_version': 4, 'cidr': '10.%d.0.0/16' % i} for i in (5, 6)]})
    check(len(many['subnets']) == 2, many)
    demo.ok(400, 'POST', '/v2.0/subnets', {'subnets': [{'network_id': network['id'], 'ip_version': 4, 'cidr': '10.7.0.0/16'}] * 2})
    admin.get('subnets/' + subnet['id'])
    demo.drop('network', network)
    demo.get('subnets/' + subnet['id'], 404)
    public = admin.get('networks?name=public')['networks'][0]
    check([s['id'] for s in demo.get('subnets?network_id=' + public['id'])['subnets']] == public['subnets'], 'members see an external network\'s subnets')


def test_subnet_pools(admin, demo):
    pool = demo.make('subnetpool', name='p', prefixes=['10.8.1.0/24', '10.8.0.0/24', '10.8.0.7/32'], default_prefixlen=26, default_quota=192)
    check(pool['prefixes'] == ['10.8.0.0/23'] and pool['min_prefixlen'] == '8', pool)
    network = demo.make('network')
    taken = [demo.make('subnet', network_id=network['id'], ip_version=4, subnetpool_id=pool['id'], **how)['cidr']
             for how in ({}, {'prefixlen': 27}, {'cidr': '10.8.1.0/27'}, {})]
    check(taken == ['10.8.0.0/26', '10.8.0.64/27', '10.8.1.0/27', '10.8.0.128/26'], taken)
    over = demo.make('subnet', status=409, network_id=network['id'], ip_version=4, subnetpool_id=pool['id'])
    check(over['type'] == 'SubnetPoolQuotaExceeded', over)
    demo.make('subnet', status=400, network_id=network['id'], ip_version=4, cidr='10.20.0.0/24')   # Not of the pool.
    demo.make('subnet', status=409, network_id=demo.make('network', name='other')['id'], ip_version=4, subnetpool_id=pool['id'], cidr='10.8.0.0/28')
    demo.drop('subnetpool', pool, 400)
    demo.set('subnetpool', pool, status=400, prefixes=['10.8.0.0/24'])
    more = demo.ok(200, 'PUT', '/v2.0/subnetpools/%s/add_prefixes' % pool['id'], {'prefixes': ['10.9.0.0/24']})
    check(more['prefixes'] == ['10.8.0.0/23', '10.9.0.0/24'], more)
    demo.ok(409, 'PUT', '/v2.0/subnetpools/%s/remove_prefixes' % pool['id'], {'prefixes': ['10.8.0.0/23']})
    demo.ok(200, 'PUT', '/v2.0/subnetpools/%s/remove_prefixes' % pool['id'], {'prefixes': ['10.9.0.0/24']})
    standard = admin.make('subnetpool', name='d', prefixes=['2001:db8::/48'], is_default=True, shared=True)
    admin.make('subnetpool', status=400, name='d2', prefixes=['2001:db9::/48'], is_default=True)
    check(demo.get('subnetpools/' + standard['id'])['subnetpool']['shared'], 'shared')
    six = demo.make('subnet', network_id=network['id'], ip_version=6, use_default_subnetpool=True)
    check(six['cidr'] == '2001:db8::/64' and six['subnetpool_id'] == standard['id'], six)
    for name in '', 'other':
        demo.drop('network', demo.get('networks?name=%s&tenant_id=%s' % (name, demo.project))['networks'][0])
    demo.drop('subnetpool', pool)
    admin.drop('subnetpool', standard)


def test_ports(admin, demo):
    network = demo.make('network')
    subnet = demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.1.0.0/29')
    port = demo.make('port', network_id=network['id'], name='a', fixed_ips=[{'ip_address': '10.1.0.4'}], mac_address='FA-16-3E-00-00-01',
                     allowed_address_pairs=[{'ip_address': '10.0.0.0/8'}], extra_dhcp_opts=[{'opt_name': 'mtu', 'opt_value': '1400'}])
    check(port['fixed_ips'] == [{'subnet_id': subnet['id'], 'ip_address': '10.1.0.4'}] and port['mac_address'] == 'fa:16:3e:00:00:01', port)
    check(port['allowed_address_pairs'] == [{'ip_address': '10.0.0.0/8', 'mac_address': 'fa:16:3e:00:00:01'}], port)
    check(len(port['security_groups']) == 1 and port['status'] == 'DOWN' and 'binding:host_id' not in port, port)
    for wrong, status, kind in (({'fixed_ips': [{'ip_address': '10.1.0.4'}]}, 409, 'IpAddressAlreadyAllocated'),
                                ({'fixed_ips': [{'ip_address': '10.2.0.4'}]}, 400, 'InvalidIpForNetwork'),
                                ({'fixed_ips': [{'subnet_id': subnet['id'], 'ip_address': '10.1.0.7'}]}, 400, 'InvalidIpForSubnet'),
                                ({'mac_address': port['mac_address']}, 409, 'MacAddressInUse'), ({'mac_address': '01:00:5e:00:00:01'}, 400, 'InvalidInput'),
                                ({'security_groups': ['x']}, 404, 'SecurityGroupNotFound'),
                                ({'device_owner': 'network:router_interface'}, 403, 'PolicyNotAuthorized'),
                                ({'binding:host_id': 'h'}, 403, 'PolicyNotAuthorized')):
        error = demo.make('port', status=status, network_id=network['id'], **wrong)
        check(error['type'] == kind, (wrong, error))
    rest = [demo.make('port', network_id=network['id'])['fixed_ips'][0]['ip_address'] for _ in range(4)]
    check(sorted(rest) == ['10.1.0.2', '10.1.0.3', '10.1.0.5', '10.1.0.6'], rest)
    check(demo.make('port', status=409, network_id=network['id'])['type'] == 'IpAddressGenerationFailure', 'full')
    check(len(demo.get('ports?fixed_ips=ip_address=10.1.0.4&network_id=' + network['id'])['ports']) == 1, 'found by its address')
    check(len(demo.get('ports?fixed_ips=ip_address_substr=1.0.&fixed_ips=subnet_id=' + subnet['id'])['ports']) == 5, 'found by a part of it')
    demo.drop('subnet', subnet, 409)
    demo.drop('network', network, 409)
    admin.set('port', port, status=409, **{'binding:host_id': 'host-1'})   # A guest would need DHCP, and that an address.
    ports = demo.get('ports?network_id=' + network['id'])['ports']
    demo.drop('port', next(p for p in ports if p['id'] != port['id']))
    bound = admin.set('port', port, **{'binding:host_id': 'host-1'})
    check(bound['binding:vif_type'] == 'bridge', bound)
    check(len(demo.get('ports?device_owner=network:dhcp&network_id=' + network['id'])['ports']) == 1, 'a port for DHCP')
    moved = demo.set('port', port, fixed_ips=[{'subnet_id': subnet['id']}], name='b', extra_dhcp_opts=[{'opt_name': 'mtu', 'opt_value': None}])
    check(moved['fixed_ips'] == port['fixed_ips'] and moved['extra_dhcp_opts'] == [], moved)
    demo.set('port', port, status=409, port_security_enabled=False)
    demo.set('port', port, port_security_enabled=False, security_groups=[], allowed_address_pairs=[])
    for p in ports:
        demo.ok(204, 'DELETE', '/v2.0/ports/' + p['id']) if demo.call('GET', '/v2.0/ports/' + p['id'])[0] == 200 else None
    demo.drop('network', network)   # With the port of DHCP.


def test_dhcp(admin, demo):
    """The port of DHCP has an address in each subnet with DHCP, whatever comes first."""
    network = demo.make('network')

    def served():
        ports = demo.get('ports?device_owner=network:dhcp&network_id=' + network['id'])['ports']
        return sorted(ip['subnet_id'] for p in ports for ip in p['fixed_ips'])
    quiet = demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.1.0.0/24', enable_dhcp=False)
    port = demo.make('port', network_id=network['id'])
    admin.set('port', port, **{'binding:host_id': 'host-1'})
    check(served() == [], 'nobody needs it')
    demo.set('subnet', quiet, enable_dhcp=True)
    check(served() == [quiet['id']], served())
    second = demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.2.0.0/24')
    check(served() == sorted([quiet['id'], second['id']]), served())
    demo.set('subnet', quiet, enable_dhcp=False)
    demo.set('subnet', quiet, enable_dhcp=True)
    check(served() == sorted([quiet['id'], second['id']]), served())
    demo.drop('subnet', second)
    check(served() == [quiet['id']], served())
    demo.drop('port', port)
    demo.drop('network', network)


def test_ports_at_once(admin, demo):
    """Many requests at the same moment, each with its own address."""
    network = demo.make('network')
    demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.1.0.0/26')

    def one(_):
        return Api.call(demo, 'POST', '/v2.0/ports', {'port': {'network_id': network['id']}})
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        answers = list(pool.map(one, range(70)))
    ips = [a['port']['fixed_ips'][0]['ip_address'] for status, a in answers if status == 201]
    check(len(ips) == len(set(ips)) == 61, '%d addresses, %d different' % (len(ips), len(set(ips))))
    check({status for status, _ in answers} == {201, 409}, {status for status, _ in answers})
    for port in demo.get('ports?network_id=' + network['id'])['ports']:
        demo.drop('port', port)
    demo.drop('network', network)


def test_ipv6(admin, demo):
    network = demo.make('network')
    port = demo.make('port', network_id=network['id'], mac_address='fa:16:3e:00:00:02')
    check(port['fixed_ips'] == [], port)
    slaac = demo.make('subnet', network_id=network['id'], ip_version=6, cidr='2001:db8::/64', ipv6_ra_mode='slaac', ipv6_address_mode='slaac')
    port = demo.get('ports/' + port['id'])['port']
    check(port['fixed_ips'] == [{'subnet_id': slaac['id'], 'ip_address': '2001:db8::f816:3eff:fe00:2'}], port)
    stateful = demo.make('subnet', network_id=network['id'], ip_version=6, cidr='2001:db8:1::/64', ipv6_address_mode='dhcpv6-stateful')
    both = demo.make('port', network_id=network['id'])
    check({ip['subnet_id'] for ip in both['fixed_ips']} == {slaac['id'], stateful['id']}, both)
    available = admin.get('network-ip-availabilities/' + network['id'])['network_ip_availability']
    check(available['total_ips'] == 2 ** 65 - 4 and available['used_ips'] == 3, available)
    demo.drop('subnet', slaac)   # What guests make up themselves does not hold it.
    demo.drop('subnet', stateful, 409)
    check([ip['subnet_id'] for ip in demo.get('ports/' + both['id'])['port']['fixed_ips']] == [stateful['id']], 'one is left')
    for p in port, both:
        demo.drop('port', p)
    demo.drop('network', network)


def test_names_and_macs(admin, demo):
    network = demo.make('network', dns_domain='blue.example.')
    demo.make('subnet', network_id=network['id'], ip_version=4, cidr='10.1.0.0/29')
    port = demo.make('port', network_id=network['id'], fixed_ips=[{'ip_address': '10.1.0.4'}])
    check(port['dns_assignment'] == [{'ip_address': '10.1.0.4', 'hostname': 'host-10-1-0-4', 'fqdn': 'host-10-1-0-4.blue.example.'}], port)
    changed = demo.set('port', port, dns_name='web', mac_address=None)
    check(changed['dns_assignment'][0]['fqdn'] == 'web.blue.example.' and changed['mac_address'] != port['mac_address'], changed)
    check([p['id'] for p in demo.get('ports?security_groups=' + port['security_groups'][0])['ports']] == [port['id']], 'found by its group')
    demo.make('port', status=409, network_id=network['id'], mac_address=changed['mac_address'])
    other = demo.make('port', network_id=network['id'], mac_address=port['mac_address'])   # It is free again.
    for p in port, other:
        demo.drop('port', p)
    demo.drop('network', network)


def test_limits(admin, demo):
    """Each limit of docs/api/network.md, at it and past it."""
    network = demo.make('network')
    subnets = [{'network_id': network['id'], 'ip_version': 4, 'cidr': '10.%d.0.0/24' % i} for i in range(33)]
    subnets[0]['cidr'] = '10.0.0.7/24'   # Host bits are cleared.
    demo.ok(201, 'POST', '/v2.0/subnets', {'subnets': subnets})
    first = demo.get('subnets?cidr=10.0.0.0/24')['subnets'][0]
    many = {'fixed_ips': ([{'subnet_id': first['id']}] * 17, 16), 'allowed_address_pairs': ([{'ip_address': '10.9.0.%d' % i} for i in range(65)], 64),
            'extra_dhcp_opts': ([{'opt_name': str(i), 'opt_value': 'x'} for i in range(65)], 64)}
    for name, (values, limit) in many.items():
        demo.make('port', status=400, network_id=network['id'], **{name: values})
        port = demo.make('port', network_id=network['id'], **{name: values[:limit]})
        check(len(port[name]) == limit, port)
        demo.drop('port', port)
    routes = [{'destination': '10.%d.0.0/16' % i, 'nexthop': '10.0.0.9'} for i in range(21)]
    demo.set('subnet', first, status=400, host_routes=routes)
    demo.set('subnet', first, host_routes=routes[:20], dns_nameservers=['9.9.9.%d' % i for i in range(5)])
    path = '/v2.0/networks/%s/tags' % network['id']
    demo.ok(400, 'PUT', path, {'tags': [str(i) for i in range(129)]})
    demo.ok(200, 'PUT', path, {'tags': [str(i) for i in range(128)]})
    demo.ok(400, 'PUT', path + '/more')
    prefixes = ['10.%d.0.0/24' % i for i in range(128)]
    demo.make('subnetpool', status=400, name='p', prefixes=['11.%d.%d.0/24' % divmod(2 * i, 256) for i in range(257)])
    demo.drop('subnetpool', demo.make('subnetpool', name='p', prefixes=prefixes))
    demo.drop('network', network)


def test_races(admin, demo):
    """Networks, subnets and ports come and go at the same time: what is left fits together."""
    networks = [demo.make('network', name='race%d' % i) for i in range(3)]
    allowed = {'POST': {201, 400, 404, 409}, 'DELETE': {204, 404, 409}}

    def work(seed):
        dice = random.Random(seed)
        for _ in range(25):
            network = dice.choice(networks)['id']
            if dice.random() < 0.5:
                call = 'POST', '/v2.0/ports', {'port': {'network_id': network}}
            elif dice.random() < 0.5:
                call = 'POST', '/v2.0/subnets', {'subnet': {'network_id': network, 'ip_version': 4, 'cidr': '10.%d.0.0/28' % dice.randrange(3)}}
            else:
                kind = dice.choice(['subnets', 'ports', 'ports', 'networks'])
                things = demo.ok(200, 'GET', '/v2.0/%s?%s=%s' % (kind, 'id' if kind == 'networks' else 'network_id', network))[kind]
                if not things:
                    continue
                call = 'DELETE', '/v2.0/%s/%s' % (kind, dice.choice(things)['id'])
            status, answer = Api.call(demo, *call)
            check(status in allowed[call[0]], (call, status, answer))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(8)))
    there = {n['id'] for n in demo.get('networks?tenant_id=' + demo.project)['networks']}
    subnets = {s['id']: s for s in demo.get('subnets?router:external=false')['subnets']}
    ports = demo.get('ports')['ports']
    ips = [(p['network_id'], ip['ip_address']) for p in ports for ip in p['fixed_ips']]
    check({s['network_id'] for s in subnets.values()} | {p['network_id'] for p in ports} <= there, 'nothing is on a network that is gone')
    check(all(ip['subnet_id'] in subnets for p in ports for ip in p['fixed_ips']), 'nor has an address of a subnet that is gone')
    check(len(ips) == len(set(ips)), ips)
    used = sum(n['used_ips'] for n in admin.get('network-ip-availabilities?tenant_id=' + demo.project)['network_ip_availabilities'])
    check(used == len(ips), '%d addresses are taken, and ports have %d' % (used, len(ips)))
    for port in ports:
        demo.drop('port', port)
    for network in there:
        demo.ok(204, 'DELETE', '/v2.0/networks/' + network)


def test_quotas(admin, demo):
    path = '/v2.0/quotas/' + demo.project
    check(demo.ok(200, 'GET', path)['quota']['network'] == 100, 'default')
    demo.ok(403, 'PUT', path, {'quota': {'network': 1000}})
    admin.ok(400, 'PUT', path, {'quota': {'nothing': 1}})
    check(admin.ok(200, 'PUT', path, {'quota': {'network': 1, 'port': -1}})['quota']['network'] == 1, 'changed')
    check([q['project_id'] for q in admin.get('quotas')['quotas']] == [demo.project], 'listed')
    network = demo.make('network')
    over = demo.make('network', status=409)
    check(over['type'] == 'OverQuota' and "Quota exceeded for resources: ['network']" in over['message'], over)
    admin.ok(400, 'PUT', path, {'quota': {'network': 0, 'check_limit': True}})
    check(demo.ok(200, 'GET', path + '/details.json')['quota']['network'] == {'limit': 1, 'used': 1, 'reserved': 0}, 'details')
    demo.drop('network', network)
    admin.ok(204, 'DELETE', path)


def test_tags(admin, demo):
    network = demo.make('network', name='tagged')
    path = '/v2.0/networks/%s/tags' % network['id']
    check(demo.ok(200, 'PUT', path, {'tags': ['red', 'blue', 'red']})['tags'] == ['red', 'blue'], 'replaced')
    demo.ok(201, 'PUT', path + '/a.b')
    demo.ok(204, 'DELETE', path + '/blue')
    demo.ok(404, 'GET', path + '/blue')
    demo.ok(204, 'GET', path + '/red')
    check(demo.names('tags=red,a.b') == demo.names('tags-any=red,x') == ['tagged'], 'found by tags')
    check(demo.names('not-tags=red,x&name=tagged') == ['tagged'] and demo.names('not-tags-any=red,x&name=tagged') == [], 'and by none')
    demo.ok(204, 'DELETE', path)
    check(demo.get('networks/' + network['id'])['network']['tags'] == [], 'all gone')
    demo.drop('network', network)


def test_sdk(admin, demo):
    """The stock SDK, which is what Horizon and Ansible use as well."""
    import openstack
    cloud = admin.cloud
    sdk = openstack.connect(auth_url='http://127.0.0.1:%d/v3' % cloud.base, username='admin', password=PASSWORD, project_name='admin', user_domain_name='Default',
                            project_domain_name='Default', region_name='RegionOne', load_yaml_config=False, load_envvars=False)
    net = sdk.network
    network = net.create_network(name='sdk', is_port_security_enabled=True)
    check(net.find_network('sdk').id == network.id and net.find_network('none') is None, 'found by name')
    subnet = net.create_subnet(network_id=network.id, ip_version=4, cidr='10.5.0.0/24', name='sdk')
    port = net.create_port(network_id=network.id, fixed_ips=[{'subnet_id': subnet.id}], allowed_address_pairs=[{'ip_address': '10.5.0.99'}])
    port = net.update_port(port, name='p', if_revision=port.revision_number)
    check(port.name == 'p' and [p.id for p in net.ports(network_id=network.id)] == [port.id], port)
    many = [net.create_network(name='page%d' % i) for i in range(3)]
    check(len([n for n in net.networks(limit=1, paginated=True) if n.name.startswith('page')]) == 3, 'pages are followed')
    net.set_tags(network, ['a', 'b'])
    check([n.id for n in net.networks(tags='a,b')] == [network.id], 'found by tags')
    check(net.get_network_ip_availability(network.id).used_ips == 1 and net.get_quota(admin.project, details=True).networks['used'] == 4, 'numbers')
    net.update_subnet(subnet, gateway_ip=None, dns_nameservers=['9.9.9.9'])
    check(net.get_subnet(subnet.id).gateway_ip is None, 'no gateway')
    net.delete_port(port)
    for n in [network] + many:
        net.delete_network(n, ignore_missing=False)
    check(sdk.list_networks({'name': 'sdk'}) == [], 'gone')


def test_client(admin, demo):
    """`openstack network ...`"""
    env = dict(os.environ, OS_CLIENT_CONFIG_FILE=os.path.join(admin.cloud.data, 'clouds.yaml'), OS_CLOUD='ringstack-demo', PATH='/usr/bin:/bin')

    def openstack(*args):
        run = stock.openstack(args, env, text=True)
        check(run.returncode == 0, '%s: %s' % (args, run.stderr))
        return run.stdout
    openstack('network', 'create', 'blue')
    subnet = json.loads(openstack('subnet', 'create', '--network', 'blue', '--use-default-subnet-pool', '--dns-nameserver', '9.9.9.9', 'blue', '-f', 'json'))
    check(subnet['cidr'].startswith('10.'), subnet)
    port = json.loads(openstack('port', 'create', '--network', 'blue', '--fixed-ip', 'subnet=blue', '--tag', 'x', 'web', '-f', 'json'))
    check(port['status'] == 'DOWN' and port['tags'] == ['x'], port)
    check('web' in openstack('port', 'list', '--network', 'blue', '--fixed-ip', 'subnet=blue'), 'listed')
    openstack('port', 'delete', 'web')
    openstack('network', 'delete', 'blue')


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_named(report, globals(), admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
