#!/usr/bin/env tests/python
"""Routers, their interfaces and routes; floating IPs and port forwardings; agents: plain requests, and the stock client."""
import os
import time
from concurrent.futures import ThreadPoolExecutor

from testkit import stock
from testkit.cases import run_named
from testkit.cloud import PASSWORD, Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import RouterApi as Api

report = Report()


def test_routers(admin, demo):
    public, address = demo.public(), admin.outside(99)
    router = demo.make('router', name='r', description='d')
    check(router['admin_state_up'] and router['status'] == 'ACTIVE' and router['external_gateway_info'] is None and router['routes'] == [], router)
    check(demo.one('router', router['id']) == router and demo.list('router', 'name=r') == [router])
    router = demo.set('router', router, external_gateway_info={'network_id': public}, name='s')
    outside = router['external_gateway_info']
    check(outside['network_id'] == public and outside['enable_snat'] is True and len(outside['external_fixed_ips']) == 1 and router['name'] == 's', router)
    gateway = admin.ports('device_owner=network:router_gateway&device_id=' + router['id'])
    check(len(gateway) == 1 and gateway[0]['fixed_ips'] == outside['external_fixed_ips'] and gateway[0]['project_id'] == '', gateway)
    check(not demo.ports('device_id=' + router['id']), 'the port outside is not theirs')
    admin.drop('port', gateway[0], 409)
    demo.set('router', router, 403, external_gateway_info={'network_id': public, 'enable_snat': False})
    moved = admin.set('router', router, external_gateway_info={'network_id': public, 'enable_snat': False, 'external_fixed_ips': [{'ip_address': address}]})
    outside = moved['external_gateway_info']
    check(outside['enable_snat'] is False and outside['external_fixed_ips'][0]['ip_address'] == address, outside)
    taken = admin.make('router', 409, external_gateway_info={'network_id': public, 'external_fixed_ips': [{'ip_address': address}]})
    check(taken['type'] == 'IpAddressAlreadyAllocated', taken)
    check(demo.set('router', router, external_gateway_info={})['external_gateway_info'] is None)
    check(not admin.ports('device_id=' + router['id']), 'the port went')
    own = demo.make('network', name='own')
    demo.set('router', router, 400, external_gateway_info={'network_id': own['id']})
    demo.set('router', router, 404, external_gateway_info={'network_id': router['id']})
    demo.make('router', 403, distributed=True)
    admin.make('router', 501, distributed=True)
    demo.drop('network', own)
    demo.drop('router', router)
    demo.one('router', router['id'], 404)


def test_interfaces(admin, demo):
    router = demo.make('router', name='r')
    one, subnet = demo.net('10.1.0.0/24')
    added = demo.change(router, 'add_router_interface', subnet_id=subnet['id'])
    check(added['id'] == router['id'] and added['subnet_id'] == subnet['id'] and added['subnet_ids'] == [subnet['id']] and added['network_id'] == one['id'], added)
    port = demo.one('port', added['port_id'])
    check(port['device_id'] == router['id'] and port['device_owner'] == 'network:router_interface' and port['fixed_ips'][0]['ip_address'] == '10.1.0.1', port)
    check('already has a port' in demo.change(router, 'add_router_interface', 400, subnet_id=subnet['id'])['message'])
    check(demo.drop('router', router, 409)['type'] == 'RouterInUse')
    demo.drop('port', port, 409)
    two, overlap = demo.net('10.1.0.128/25')
    check('overlaps' in demo.change(router, 'add_router_interface', 400, subnet_id=overlap['id'])['message'])
    three, other = demo.net('10.3.0.0/24')
    own = demo.make('port', network_id=three['id'])
    check(demo.change(router, 'add_router_interface', port_id=own['id'])['subnet_id'] == other['id'])
    check(demo.change(router, 'add_router_interface', 409, port_id=own['id'])['type'] == 'PortInUse')
    demo.change(router, 'add_router_interface', 400, port_id='nonsense')
    demo.change(router, 'add_router_interface', 400)
    admin_net, theirs = admin.net('10.9.0.0/24')
    demo.change(router, 'add_router_interface', 404, subnet_id=theirs['id'])

    # Routes lead to neighbours, and keep their interface.
    routes = [{'destination': '10.50.0.0/16', 'nexthop': '10.1.0.200'}, {'destination': '10.51.0.0/16', 'nexthop': '10.3.0.200'}]
    check(demo.set('router', router, routes=routes)['routes'] == routes)
    demo.set('router', router, 400, routes=[{'destination': '10.50.0.0/16', 'nexthop': '10.77.0.9'}])
    demo.set('router', router, 400, routes=[{'destination': '10.50.0.0/16', 'nexthop': '10.1.0.1'}])
    check(demo.change(router, 'remove_router_interface', 409, subnet_id=subnet['id'])['type'] == 'RouterInterfaceInUseByRoute')
    more = demo.change(router, 'add_extraroutes', router={'routes': [routes[0], {'destination': '10.52.0.0/16', 'nexthop': '10.1.0.201'}]})['router']
    check(len(more['routes']) == 3, more)
    less = demo.change(router, 'remove_extraroutes', router={'routes': [routes[0], {'destination': '1.0.0.0/8', 'nexthop': '1.1.1.1'}]})['router']
    check(len(less['routes']) == 2, less)
    check(demo.set('router', router, routes=None)['routes'] == [])

    # IPv6 subnets of a network share a port.
    six = [demo.make('subnet', network_id=one['id'], ip_version=6, cidr='2001:db8:%d::/64' % i) for i in (1, 2)]
    ports = [demo.change(router, 'add_router_interface', subnet_id=s['id'])['port_id'] for s in six]
    check(ports[0] == ports[1] != port['id'] and len(demo.one('port', ports[0])['fixed_ips']) == 2, ports)
    demo.change(router, 'remove_router_interface', subnet_id=six[0]['id'])
    check([ip['subnet_id'] for ip in demo.one('port', ports[0])['fixed_ips']] == [six[1]['id']])
    demo.change(router, 'remove_router_interface', subnet_id=six[1]['id'])

    check(demo.change(router, 'remove_router_interface', subnet_id=subnet['id'])['subnet_id'] == subnet['id'])
    check(demo.change(router, 'remove_router_interface', 404, subnet_id=subnet['id'])['type'] == 'RouterInterfaceNotFoundForSubnet')
    demo.change(router, 'remove_router_interface', port_id=own['id'])
    demo.one('port', own['id'], 404)
    demo.drop('router', router)
    for network in (one, two, three):
        demo.drop('network', network)
    admin.drop('network', admin_net)


def behind(demo, cidr):
    """A network that has a way outside, and a port there."""
    network, subnet = demo.net(cidr)
    router = demo.make('router', external_gateway_info={'network_id': demo.public()})
    demo.change(router, 'add_router_interface', subnet_id=subnet['id'])
    return network, subnet, router, demo.make('port', network_id=network['id'], name='p')


def away(demo, network, subnet, router):
    demo.change(router, 'remove_router_interface', subnet_id=subnet['id'])
    demo.drop('router', router)
    demo.drop('network', network)


def test_floating_ips(admin, demo):
    public, address = demo.public(), admin.outside(77)
    network, subnet, router, port = behind(demo, '10.1.0.0/24')
    ip = demo.make('floatingip', floating_network_id=public, description='d')
    check(ip['port_id'] is None and ip['fixed_ip_address'] is None and ip['router_id'] is None and ip['status'] == 'DOWN' and ip['port_details'] is None, ip)
    check(demo.list('floatingip', 'floating_ip_address=' + ip['floating_ip_address']) == [ip] and demo.one('floatingip', ip['id']) == ip)
    set_to = demo.set('floatingip', ip, port_id=port['id'])
    check(set_to['router_id'] == router['id'] and set_to['fixed_ip_address'] == port['fixed_ips'][0]['ip_address'] and set_to['port_details']['name'] == 'p', set_to)
    second = demo.make('floatingip', floating_network_id=public)
    check(demo.set('floatingip', second, 409, port_id=port['id'])['type'] == 'FloatingIPPortAlreadyAssociated')
    check(demo.set('floatingip', ip, description='e')['port_id'] == port['id'])
    check(demo.change(router, 'remove_router_interface', 409, subnet_id=subnet['id'])['type'] == 'RouterInterfaceInUseByFloatingIP')
    check(demo.set('router', router, 409, external_gateway_info=None)['type'] == 'RouterExternalGatewayInUseByFloatingIp')
    check(demo.set('floatingip', ip)['port_id'] is None, 'an empty change frees it')
    demo.set('floatingip', ip, port_id=port['id'], fixed_ip_address=port['fixed_ips'][0]['ip_address'])
    demo.set('floatingip', ip, 400, port_id=port['id'], fixed_ip_address='10.1.0.250')
    demo.set('floatingip', ip, 400, fixed_ip_address='10.1.0.250')
    demo.drop('port', port)
    check(demo.one('floatingip', ip['id'])['port_id'] is None, 'its port went')

    alone, _ = demo.net('10.2.0.0/24')
    lonely = demo.make('port', network_id=alone['id'])
    check(demo.set('floatingip', ip, 404, port_id=lonely['id'])['type'] == 'ExternalGatewayForFloatingIPNotFound')
    demo.make('floatingip', 400, floating_network_id=alone['id'])
    demo.make('floatingip', 404, floating_network_id=ip['id'])
    demo.make('floatingip', 403, floating_network_id=public, floating_ip_address=address)
    chosen = admin.make('floatingip', floating_network_id=public, floating_ip_address=address, project_id=demo.project)
    check(chosen['floating_ip_address'] == address and demo.one('floatingip', chosen['id'])['project_id'] == demo.project)
    admin.make('port', 409, network_id=public, fixed_ips=[{'ip_address': address}])
    check([p['network_id'] for p in demo.get('floatingip_pools')['floatingip_pools']] == [public])
    demo.drop('port', lonely)
    demo.drop('network', alone)
    for each in (ip, second, chosen):
        demo.drop('floatingip', each)
    check(not admin.ports('device_owner=network:floatingip'))
    away(demo, network, subnet, router)


def test_port_forwardings(admin, demo):
    network, subnet, router, port = behind(demo, '10.1.0.0/24')
    other = demo.make('port', network_id=network['id'])
    ip = demo.make('floatingip', floating_network_id=demo.public())
    path = '/v2.0/floatingips/%s/port_forwardings' % ip['id']
    def new(status=201, **fields):
        body = {'internal_port_id': port['id'], 'internal_port': 22, 'external_port': 2222, 'protocol': 'tcp', **fields}
        return demo.ok(status, 'POST', path, {'port_forwarding': body})
    made = new()['port_forwarding']
    check(made['internal_ip_address'] == port['fixed_ips'][0]['ip_address'] and demo.ok(200, 'GET', path + '/' + made['id'])['port_forwarding'] == made, made)
    check(demo.ok(200, 'GET', path)['port_forwardings'] == [made] and demo.one('floatingip', ip['id'])['port_forwardings'][0]['external_port'] == 2222)
    new(400, internal_port_id=other['id'])
    new(400, external_port=2223)
    new(400, external_port=70000)
    new(400, protocol='gre')
    changed = demo.ok(200, 'PUT', path + '/' + made['id'], {'port_forwarding': {'internal_port': 23}})['port_forwarding']
    check(changed['internal_port'] == 23 and changed['external_port'] == 2222, changed)
    check(demo.set('floatingip', ip, 409, port_id=other['id'])['type'] == 'FipInUseByPortForwarding')
    check(demo.drop('floatingip', ip, 409)['type'] == 'FipInUseByPortForwarding')
    whole = demo.make('floatingip', floating_network_id=demo.public(), port_id=other['id'])
    new(409, internal_port_id=other['id'], external_port=5)
    demo.change(router, 'remove_router_interface', 409, subnet_id=subnet['id'])
    demo.drop('port', port)
    check(demo.ok(200, 'GET', path)['port_forwardings'] == [] and demo.one('floatingip', ip['id'])['router_id'] is None, 'they went with the port')
    demo.ok(404, 'DELETE', path + '/' + made['id'])
    demo.drop('floatingip', ip)
    demo.drop('floatingip', whole)
    demo.drop('port', other)
    away(demo, network, subnet, router)


def test_outside_by_policy(admin, demo):
    """Networks outside are for whom a policy names."""
    network, subnet = admin.net('192.0.2.0/24')
    demo.one('subnet', subnet['id'], 404)
    demo.make('router', 404, external_gateway_info={'network_id': network['id']})
    policy = admin.make('rbac_policy', object_type='network', object_id=network['id'], action='access_as_external', target_tenant=demo.project)
    router = demo.make('router', external_gateway_info={'network_id': network['id']})
    check(admin.drop('rbac_policy', policy, 409)['type'] == 'RbacPolicyInUse')
    seen, = demo.list('subnet', 'router:external=true&network_id=' + network['id'])
    check(seen == demo.one('subnet', subnet['id']) and seen['router:external'] is True, seen)
    check(seen in demo.list('subnet') and seen not in demo.list('subnet', 'router:external=false'))
    demo.set('subnet', subnet, 404, name='mine')
    demo.drop('subnet', subnet, 404)
    demo.ok(404, 'PUT', '/v2.0/subnets/%s/tags/mine' % subnet['id'])
    demo.make('port', 403, network_id=network['id'])
    demo.ok(400, 'POST', '/v2.0/vpn/endpoint-groups', {'endpoint_group': {'type': 'subnet', 'endpoints': [subnet['id']]}})
    demo.drop('router', router)
    ip = demo.make('floatingip', floating_network_id=network['id'], subnet_id=seen['id'])
    admin.drop('network', network)
    demo.one('floatingip', ip['id'], 404)


def test_auto_topology(admin, demo):
    """A project that has nothing asks for a network, and gets one that leads outside."""
    path = 'auto-allocated-topology/None'
    check(demo.get(path + '?fields=dry-run')['auto_allocated_topology']['id'] == 'dry-run=pass')
    with ThreadPoolExecutor(4) as pool:
        ids = {a['auto_allocated_topology']['id'] for a in pool.map(lambda _: demo.get(path), range(4))}
    check(len(ids) == 1 and demo.get('auto-allocated-topology/' + demo.project)['auto_allocated_topology']['id'] in ids, ids)
    network = demo.one('network', ids.pop())
    router, = demo.list('router', 'name=auto_allocated_router')
    check(len(network['subnets']) == 1 and router['external_gateway_info']['network_id'] == demo.public(), router)
    check([p['device_id'] for p in demo.ports('device_owner=network:router_interface&network_id=' + network['id'])] == [router['id']])
    demo.get('auto-allocated-topology/' + admin.project, 404)
    demo.ok(204, 'DELETE', '/v2.0/' + path)
    check(not demo.list('network', 'name=auto_allocated_network') and not demo.list('router', 'name=auto_allocated_router'))
    demo.ok(404, 'DELETE', '/v2.0/' + path)


def test_agents(admin, demo):
    """What a host shows: only with root is there one."""
    check(demo.get('agents')['agents'] == [] and demo.get('agents/nothing', 403))
    agents = admin.get('agents')['agents']
    admin.get('agents/nothing', 404)
    check(len(agents) % 3 == 0, agents)
    if not agents:
        return
    l3, = [a for a in agents if a['agent_type'] == 'L3 agent']
    dhcp, = [a for a in agents if a['agent_type'] == 'DHCP agent']
    check(l3['alive'] and l3['availability_zone'] == 'nova' and admin.get('agents/' + l3['id'])['agent']['host'] == l3['host'], l3)
    check({z['resource'] for z in demo.get('availability_zones')['availability_zones'] if z['name'] == 'nova'} == {'network', 'router'})
    admin.ok(409, 'DELETE', '/v2.0/agents/' + l3['id'])
    changed = admin.ok(200, 'PUT', '/v2.0/agents/' + l3['id'], {'agent': {'description': 'x', 'admin_state_up': False}})['agent']
    check(changed['description'] == 'x' and changed['admin_state_up'] is False and admin.get('agents/' + dhcp['id'])['agent']['admin_state_up'] is True, changed)
    router = admin.make('router')
    check(admin.get('routers/%s/l3-agents' % router['id'])['agents'] == [], 'its host takes no more')
    admin.ok(200, 'PUT', '/v2.0/agents/' + l3['id'], {'agent': {'admin_state_up': True}})
    admin.ok(201, 'POST', '/v2.0/agents/%s/l3-routers' % l3['id'], {'router_id': router['id']})
    check([a['id'] for a in admin.get('routers/%s/l3-agents' % router['id'])['agents']] == [l3['id']])
    check(router['id'] in [r['id'] for r in admin.get('agents/%s/l3-routers' % l3['id'])['routers']])
    admin.ok(204, 'DELETE', '/v2.0/agents/%s/l3-routers/%s' % (l3['id'], router['id']))
    check(admin.get('routers/%s/l3-agents' % router['id'])['agents'] == [], 'it stays without')
    admin.drop('router', router)
    inner, subnet, router, port = behind(admin, '10.3.0.0/24')
    ip = admin.make('floatingip', floating_network_id=admin.public(), port_id=port['id'])
    for _ in range(200):
        if admin.one('floatingip', ip['id'])['status'] == 'ACTIVE':
            break
        time.sleep(0.1)
    check(admin.one('floatingip', ip['id'])['status'] == 'ACTIVE')
    admin.ok(204, 'DELETE', '/v2.0/agents/%s/l3-routers/%s' % (l3['id'], router['id']))
    check(admin.one('floatingip', ip['id'])['status'] == 'DOWN', 'no host has its router')
    admin.drop('floatingip', ip)
    admin.drop('port', port)
    away(admin, inner, subnet, router)
    network = admin.make('network')
    has = lambda: network['id'] in [n['id'] for n in admin.get('agents/%s/dhcp-networks' % dhcp['id'])['networks']]
    check(has() and [a['id'] for a in admin.get('networks/%s/dhcp-agents' % network['id'])['agents']] == [dhcp['id']])
    admin.ok(204, 'DELETE', '/v2.0/agents/%s/dhcp-networks/%s' % (dhcp['id'], network['id']))
    check(not has())
    admin.ok(201, 'POST', '/v2.0/agents/%s/dhcp-networks' % dhcp['id'], {'network_id': network['id']})
    check(has())
    admin.drop('network', network)


def test_stock_client(admin, demo):
    """`openstack`, as people type it."""
    env = dict(os.environ, OS_AUTH_URL='http://127.0.0.1:%d/v3' % (admin.port - 4), OS_USERNAME='admin', OS_PASSWORD=PASSWORD, OS_PROJECT_NAME='admin',
               OS_USER_DOMAIN_NAME='Default', OS_PROJECT_DOMAIN_NAME='Default', OS_IDENTITY_API_VERSION='3')
    def run(line):
        done = stock.openstack(line.split(), env, text=True)
        check(done.returncode == 0, '%s: %s' % (line, done.stderr))
        return done.stdout.strip()
    network, subnet = admin.net('10.66.0.0/24')
    port = admin.make('port', network_id=network['id'], name='guest')
    run('router create way')
    run('router set --external-gateway public way')
    run('router add subnet way ' + subnet['id'])
    check(run('floating ip create --port guest public -f value -c status') in ('ACTIVE', 'DOWN'), 'by whether a host carries the router')
    admin.drop('floatingip', admin.list('floatingip', 'port_id=' + port['id'])[0])
    admin.drop('port', port)
    router, = admin.list('router', 'name=way')
    away(admin, network, subnet, router)


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_named(report, globals(), admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
