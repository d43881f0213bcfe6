#!/usr/bin/env tests/python
"""The network pages. No guest runs: ports stand in for servers, and the cloud's own routers and balancers for peers."""
import json
from pathlib import Path

from harness import awkward, check, main
from tenant import Office, Things, create, do, follow, neutron, only_looks, remove, run_trace
from testkit.cloud import make_ca
from testkit.keystone import request


def octavia(site, path, key):
    return Things(site, 'load-balancer', '/v2/lbaas/' + path, key)


def networks_and_routers(site):
    browser, net, gate = site.browser, awkward('net'), awkward('gate')
    networks, subnets = neutron(site, 'networks', 'network'), neutron(site, 'subnets', 'subnet')
    routers, ports = neutron(site, 'routers', 'router'), neutron(site, 'ports', 'port')
    browser.open('networks')
    browser.press('@networks.create')
    browser.fill(network='broken', cidr='10.7.0.0/99')
    browser.refused('cidr')
    check(not networks.named('broken'), 'a network without its subnet was left')
    create(browser, '@networks.create', network='inner', cidr='10.7.0.0/24')
    follow(browser, 'As a list')
    check(not browser.offered('public'), "another project's network can be changed")
    do(browser, 'inner', '@networks.rename', name=net)
    do(browser, net, '@networks.addSubnet', subnet='six', cidr='fd00:7::/64')
    network = networks.named(net)
    check(len(network['subnets']) == 2)
    browser.audit('network-list')

    browser.open('routers')
    create(browser, '@routers.create', name='gate')
    do(browser, 'gate', '@routers.rename', name=gate)
    do(browser, gate, '@routers.setOutside', outside='public')
    for cidr in '10.7.0.0/24', 'fd00:7::/64':
        do(browser, gate, '@routers.addSubnet', subnet=cidr)
    router = routers.named(gate)
    browser.row_says(gate, 'fd00:7::/64')
    browser.act(gate, '@routers.addSubnet')
    browser.find('dialog select[aria-busy=false]')
    check('10.7.0.0/24' not in browser.find('dialog').text, 'a connected subnet is offered')
    browser.cancel()
    check(router['external_gateway_info'] and len(ports.all('?device_id=' + router['id'])) == 3)
    browser.audit('routers')
    browser.open('networks')
    browser.until('the router in the drawing', lambda: 'gate' in browser.find('.topology svg').text)
    browser.audit('topology')
    browser.open('routers')
    follow(browser, gate)
    browser.row(f'{net}, fd00:7::/64')
    browser.audit('router')
    remove(browser, f'{net}, fd00:7::/64', '@routers.disconnect')
    check(len(ports.all('?device_id=' + router['id'])) == 2)
    browser.gone(f'{net}, fd00:7::/64')
    remove(browser, None, '@routers.delete', gate, '10.7.0.0/24')
    routers.goes(router)

    port = ports.create(network_id=network['id'], fixed_ips=[{'ip_address': '10.7.0.9'}])
    browser.open('networks')
    follow(browser, 'As a list')
    follow(browser, net)
    do(browser, '10.7.0.0/24', '@networks.editSubnet', dns='10.7.0.53')
    check(subnets.all('?cidr=10.7.0.0/24')[0]['dns_nameservers'] == ['10.7.0.53'])
    browser.audit('network')
    browser.act('10.7.0.9', '@networks.deletePort')
    browser.confirm('10.7.0.9')
    ports.goes(port)
    remove(browser, 'six (fd00:7::/64)', '@networks.deleteSubnet')
    check(not subnets.named('six'))
    remove(browser, None, '@networks.delete', net, '10.7.0.0/24')
    networks.goes(network)


def router_in_use(site):
    browser, office = site.browser, Office(site, 'busy', 19)
    routers, ports = neutron(site, 'routers', 'router'), neutron(site, 'ports', 'port')
    path = '/routers/' + office.router['id']
    for cidr in '10.19.1.0/24', '10.19.2.0/24', 'fd00:19::/64':
        subnet = neutron(site, 'subnets', 'subnet').create(
            network_id=office.network['id'], cidr=cidr, ip_version=6 if ':' in cidr else 4
        )
        site.api.call('PUT', 'network', path + '/add_router_interface', {'subnet_id': subnet['id']})
    route = {'destination': '10.99.0.0/24', 'nexthop': '10.19.1.9'}
    site.api.call('PUT', 'network', path, {'router': {'routes': [route]}})
    outside = office.router['external_gateway_info']['network_id']
    floating = neutron(site, 'floatingips', 'floatingip').create(floating_network_id=outside, port_id=office.port['id'])
    browser.open('routers')
    browser.act('busy', '@routers.delete')
    browser.refused('floating IP')
    check(len(ports.all('?device_id=' + office.router['id'])) == 5 and routers.get(office.router)['routes'] == [route])
    site.api.call('DELETE', 'network', '/floatingips/' + floating['id'])
    for query, status in ('', 409), ('?cascade=false', 409), ('?cascade=perhaps', 400):
        check(site.api.send('DELETE', 'network', path + query)[0] == status)
    remove(browser, 'busy', '@routers.delete')
    check(not routers.named('busy') and not ports.all('?device_id=' + office.router['id']))
    site.api.call('DELETE', 'network', '/ports/' + office.port['id'])
    site.api.call('DELETE', 'network', '/networks/' + office.network['id'])


def snat(site):
    browser, routers = site.browser, neutron(site, 'routers', 'router')
    site.log_in('admin')
    outside = {'network_id': neutron(site, 'networks', 'network').named('public')['id']}
    router = routers.create(name='border', external_gateway_info=outside)
    browser.open('routers')
    for on in False, True:
        do(browser, 'border', '@routers.setOutside', snat=on)
        routers.becomes(router, external_gateway_info=router['external_gateway_info'] | {'enable_snat': on})
    site.api.call('DELETE', 'network', '/routers/' + router['id'])


def floating_ips(site):
    browser, office, floating = (
        site.browser,
        Office(site, awkward('front'), 20),
        neutron(site, 'floatingips', 'floatingip'),
    )
    browser.open('floating')
    create(browser, '@floating.create')
    [made] = floating.all()
    address = made['floating_ip_address']
    island = neutron(site, 'networks', 'network').create(name='island')
    neutron(site, 'subnets', 'subnet').create(network_id=island['id'], cidr='10.18.0.0/24', ip_version=4)
    neutron(site, 'ports', 'port').create(network_id=island['id'], name='unrouted')
    browser.act(address, '@floating.connect')
    browser.fill(port=office.address)
    check('unrouted' not in browser.find('dialog').text, 'a port without a router is offered')
    browser.submit()
    check(floating.get(made)['port_id'] == office.port['id'])
    browser.row_says(address, 'front')
    browser.audit('floating')
    remove(browser, address, '@floating.disconnect')
    check(floating.get(made)['port_id'] is None)
    remove(browser, address, '@floating.release')
    floating.goes(made)


def security_groups(site):
    browser, name, groups = site.browser, awkward('web'), neutron(site, 'security-groups', 'security_group')

    def ingress():
        return {
            (r['protocol'], r['port_range_min'], r['port_range_max'], r['ethertype'], r['remote_group_id'])
            for r in groups.named(name)['security_group_rules']
            if r['direction'] == 'ingress'
        }

    browser.open('security')
    create(browser, '@security.create', name='web', description=awkward('about'))
    do(browser, 'web', '@security.rename', name=name)
    browser.audit('security-groups')
    follow(browser, name)
    create(browser, '@security.addRule', first=443, last=444, **{'from': 'fd00::/8'})
    create(browser, '@security.addRule', protocol='all', group=name)
    peers = (None, None, None, 'IPv4', groups.named(name)['id'])
    check(ingress() == {('tcp', 443, 444, 'IPv6', None), peers}, ingress())
    browser.audit('security-group')
    remove(browser, 'in tcp 443 - 444 (IPv6, fd00::/8)', '@security.deleteRule')
    check(ingress() == {peers})
    browser.open('security')
    remove(browser, name, '@security.delete', 'in all')
    check(not groups.named(name))


def load_balancers(site):
    browser, name, office = site.browser, awkward('lb'), Office(site, 'shop', 21)
    balancers, listeners, pools = (octavia(site, key + 's', key) for key in ('loadbalancer', 'listener', 'pool'))
    monitors = octavia(site, 'healthmonitors', 'healthmonitor')
    living = balancers.create(
        name='living', vip_subnet_id=office.subnet['id'], listeners=[{'protocol': 'HTTP', 'protocol_port': 80}]
    )
    browser.open('balancers')
    create(browser, '@balancers.create', name='web', subnet=office.cidr, protocol='TCP', port=8000)
    do(browser, 'web', '@balancers.rename', name=name)
    do(browser, name, '@balancers.float')
    made, pool = balancers.named(name), pools.named('web')
    check(neutron(site, 'floatingips', 'floatingip').all('?port_id=' + made['vip_port_id']))
    browser.audit('balancers')

    follow(browser, name)
    members = octavia(site, f'pools/{pool["id"]}/members', 'member')
    good, bad = f'{living["vip_address"]}:80', f'{office.address}:81'
    browser.find('h2', 'Pool: web')
    in_pool(browser, 'web', '@balancers.check')
    browser.fill(delay=1, timeout=1, max_retries_down=1)
    browser.submit()
    check(monitors.all()[0]['delay'] == 1)
    for member in good, bad:
        address, port = member.split(':')
        create(browser, '@balancers.addMember', server='Another address', address=address, port=port)
    browser.row_says(good, 'healthy', 120)
    browser.row_says(bad, 'failed', 120)
    browser.sees('1 of 2 healthy')
    browser.audit('balancer')
    [failing] = members.all('?protocol_port=81')
    do(browser, bad, '@balancers.editMember', weight=5, backup=True)
    browser.act(bad, '@balancers.disableMember')
    members.becomes(failing, weight=5, backup=True, admin_state_up=False)
    browser.act(bad, '@balancers.enableMember')
    members.becomes(failing, admin_state_up=True)
    remove(browser, bad, '@balancers.removeMember')
    members.goes(failing)
    in_pool(browser, 'web', '@balancers.removeCheck')
    browser.confirm('TCP')
    check(not monitors.all())

    create(browser, '@balancers.addPool', name='other', protocol='HTTP')
    in_pool(browser, 'other', '@balancers.editPool')
    browser.fill(algorithm='Least connections', tls=True)
    browser.submit()
    check(pools.named('other')['lb_algorithm'] == 'LEAST_CONNECTIONS' and pools.named('other')['tls_enabled'])
    browser.sees('TLS to members, not verified')
    make_ca(site.cloud.dir, 'members')
    secret = {'payload': Path(site.cloud.dir, 'members.pem').read_text(), 'payload_content_type': 'text/plain'}
    with request(f'http://127.0.0.1:{site.cloud.base + 7}/key-manager/v1/secrets', 'POST', secret,
                 site.api.token) as answer:
        authority = json.load(answer)['secret_ref']
    in_pool(browser, 'other', '@balancers.editPool')
    browser.fill(ca=authority)
    browser.submit()
    pools.becomes('other', ca_tls_container_ref=authority, tls_enabled=True)
    browser.until('members are verified', lambda: 'not verified' not in browser.text())
    request(authority, 'DELETE', token=site.api.token).close()
    in_pool(browser, 'other', '@balancers.editPool')
    browser.fill(algorithm='Round robin')
    browser.submit()
    pools.becomes('other', ca_tls_container_ref=authority, lb_algorithm='ROUND_ROBIN')
    create(browser, '@balancers.addListener', name=awkward('http'), port=81, pool='other')
    do(browser, awkward('http'), '@balancers.editListener', allowed=office.cidr)
    listeners.becomes(awkward('http'), default_pool_id=pools.named('other')['id'], allowed_cidrs=[office.cidr])
    remove(browser, awkward('http'), '@balancers.deleteListener')
    in_pool(browser, 'web', '@balancers.deletePool')
    browser.confirm('web', good)
    check(not listeners.named(awkward('http')) and not pools.named('web'))
    remove(browser, None, '@balancers.off', name)
    balancers.becomes(made, admin_state_up=False)
    browser.act(None, '@balancers.on')
    balancers.becomes(made, admin_state_up=True, provisioning_status='ACTIVE')
    browser.open('balancers')
    check('@balancers.failover' not in browser.offered(name), 'a member is offered a failover')
    remove(browser, name, '@balancers.delete', 'tcp-8000', 'other')
    balancers.goes(made)


def in_pool(browser, pool, action):
    def attempt():
        closed = browser.js(
            'return document.querySelector(`[aria-label="Actions of ${arguments[0]}"][aria-expanded=false]`)', pool
        )
        if closed:
            browser.hit(closed)
        entry = browser.js('return test.find(arguments[0], null)', f'[data-action="{action}"]')
        return entry and browser.hit(entry)

    browser.until(action, attempt)


def firewalls(site):
    browser, wall, name, office = site.browser, awkward('wall'), awkward('policy'), Office(site, 'guarded', 22)
    groups, policies = neutron(site, 'fwaas/firewall_groups', 'firewall_group'), neutron(
        site, 'fwaas/firewall_policies', 'firewall_policy'
    )
    rules = neutron(site, 'fwaas/firewall_rules', 'firewall_rule')

    def order():
        return [rules.get({'id': rule})['name'] for rule in policies.named(name)['firewall_rules']]

    browser.open('firewalls')
    create(browser, '@firewalls.createPolicy', name='policy')
    do(browser, 'policy', '@firewalls.renamePolicy', name=name)
    follow(browser, name)
    create(browser, '@firewalls.addRule', name='ssh', port=22)
    create(browser, '@firewalls.addRule', name='web', port='80:81', source='10.0.0.0/8')
    create(browser, '@firewalls.addRule', name='rest', action='Reject', protocol='all')
    check(order() == ['ssh', 'web', 'rest'])
    browser.act('web', '@firewalls.ruleUp')
    browser.row_says('web', '1.')
    browser.act('ssh', '@firewalls.ruleDown')
    site.until('the order', lambda: order() == ['web', 'rest', 'ssh'])
    do(browser, 'web', '@firewalls.editRule', action='Deny')
    browser.act('web', '@firewalls.ruleOff')
    rules.becomes('web', action='deny', enabled=False, destination_port='80:81', source_ip_address='10.0.0.0/8')
    browser.audit('firewall-policy')
    browser.act('web', '@firewalls.ruleOn')
    rules.becomes('web', enabled=True)
    remove(browser, 'ssh', '@firewalls.deleteRule')
    check(order() == ['web', 'rest'] and not rules.named('ssh'))

    browser.open('firewalls')
    create(browser, '@firewalls.create', name=wall, ingress=name)
    do(browser, wall, '@firewalls.edit', ports=['guarded, 10.22.0.1'])
    groups.becomes(
        wall, ports=[office.interface], ingress_firewall_policy_id=policies.named(name)['id'], status='ACTIVE'
    )
    browser.row_says(wall, 'active')
    browser.audit('firewalls')

    neutron(site, 'floatingips', 'floatingip').create(
        floating_network_id=office.router['external_gateway_info']['network_id'], port_id=office.port['id']
    )
    verdict = run_trace(
        browser, source='Another address', sourceAddress='203.0.113.7', destination='guarded port', port=443
    )
    check('rejected' in verdict, browser.text())
    browser.audit('trace')
    follow(browser, 'Firewall policy')
    browser.find('h1', name)

    browser.open('firewalls')
    remove(browser, wall, '@firewalls.off')
    groups.becomes(wall, admin_state_up=False)
    browser.act(wall, '@firewalls.on')
    groups.becomes(wall, admin_state_up=True)
    guarding = groups.named(wall)
    check(guarding['ports'] and site.api.send('DELETE', 'network', f'{groups.path}/{guarding["id"]}')[0] == 409)
    remove(browser, wall, '@firewalls.delete')
    remove(browser, name, '@firewalls.deletePolicy', 'web', 'rest')
    check(not groups.named(wall) and not policies.named(name) and not rules.named('web'))


def vpn(site):
    browser, name, key = site.browser, awkward('east'), awkward('key')
    east, west = Office(site, 'east router', 23), Office(site, 'west router', 24)
    connections = neutron(site, 'vpn/ipsec-site-connections', 'ipsec_site_connection')
    parts = [
        neutron(site, 'vpn/' + path, None)
        for path in ('ikepolicies', 'ipsecpolicies', 'endpoint-groups', 'vpnservices')
    ]

    def ask(title, here, there, cidrs):
        browser.press('@vpn.create')
        browser.fill(
            name=title,
            router=here.name,
            subnets=[f'{here.name}, {here.cidr}'],
            peer=there.gateway,
            cidrs=cidrs,
            psk=key,
        )

    browser.open('vpn')
    ask('overlapping', east, west, east.cidr)
    browser.refused('overlap')
    check(not any(part.all() for part in parts), 'parts were left')
    ask(name, east, west, '10.99.0.0/24')
    browser.submit()
    do(browser, name, '@vpn.edit', cidrs=west.cidr)
    ask('west', west, east, east.cidr)
    browser.submit()
    connections.becomes(name, status='ACTIVE', psk=key)
    check([len(part.all()) for part in parts] == [2, 2, 4, 2])
    browser.row_says(name, 'active')
    browser.audit('vpn')
    follow(browser, name)
    browser.sees('aes-256')
    browser.audit('vpn-connection')
    browser.act(None, '@vpn.showKey')
    browser.find('dialog code', key)
    browser.dismiss()
    remove(browser, None, '@vpn.off', name)
    connections.becomes(name, admin_state_up=False)
    browser.act(None, '@vpn.on')
    connections.becomes(name, admin_state_up=True)
    browser.open('vpn')
    remove(browser, name, '@vpn.delete', 'IKE policy')
    remove(browser, east.name, '@vpn.deleteService')
    check([len(part.all()) for part in parts] == [1, 1, 2, 1])


def foreign_vpn_service(site):
    """An admin edits a connection whose VPN service belongs to another project."""
    north = Office(site, 'north router', 29)
    owner = site.api.call('POST', 'identity', '/projects', {'project': {'name': 'vpn owner'}})['project']
    service = neutron(site, 'vpn/vpnservices', 'vpnservice').create(
        router_id=north.router['id'], project_id=owner['id']
    )
    groups = neutron(site, 'vpn/endpoint-groups', 'endpoint_group')
    connections = neutron(site, 'vpn/ipsec-site-connections', 'ipsec_site_connection')
    connections.create(
        name='north',
        vpnservice_id=service['id'],
        ikepolicy_id=neutron(site, 'vpn/ikepolicies', 'ikepolicy').create(name='north')['id'],
        ipsecpolicy_id=neutron(site, 'vpn/ipsecpolicies', 'ipsecpolicy').create(name='north')['id'],
        local_ep_group_id=groups.create(type='subnet', endpoints=[north.subnet['id']])['id'],
        peer_ep_group_id=groups.create(type='cidr', endpoints=['10.98.0.0/24'])['id'],
        peer_address=north.gateway.rsplit('.', 1)[0] + '.250',
        peer_id='north-peer',
        psk='north key',
    )
    site.log_in('admin')
    site.browser.open('vpn')
    do(site.browser, 'north', '@vpn.edit', name='northern', subnets=[f'{north.name}, {north.cidr}'])
    check(connections.named('northern'))
    remove(site.browser, 'northern', '@vpn.delete')


def policy_groups(site):
    browser, app, sql = site.browser, awkward('app'), awkward('sql')
    groups, contracts, targets, rules = (
        neutron(site, f'grouppolicy/policy_{key}s', 'policy_' + key)
        for key in ('target_group', 'rule_set', 'target', 'rule')
    )
    browser.open('policy')
    create(browser, '@policy.createContract', name='sql', port=5432)
    do(browser, 'sql', '@policy.renameContract', name=sql)
    do(browser, sql, '@policy.addRule', protocol='udp', port='53')
    create(browser, '@policy.createGroup', name='db', provides=[sql])
    create(browser, '@policy.createGroup', name=app)
    do(browser, app, '@policy.editGroup', consumes=[sql])
    ids = [groups.named(app)['id'], contracts.named(sql)['id'], groups.named('db')['id']]
    edges = '''return [...document.querySelectorAll("polyline[marker-end]:not([marker-start])")]
               .map(e => [e.dataset.from, e.dataset.to])'''
    browser.until('app → sql → db', lambda: browser.js(edges) == [ids[:2], ids[1:]])
    browser.audit('policy-groups')
    do(browser, sql, '@policy.removeRule', rule='udp 53')
    check([len(contracts.named(sql)['policy_rules']), len(rules.all())] == [1, 1])

    member = targets.create(policy_target_group_id=ids[0])
    browser.driver.refresh()
    title = browser.until(
        'the member',
        lambda: browser.js(
            'return document.querySelector(`tr[data-id="${arguments[0]}"]`)?.dataset.title', member['id']
        ),
    )
    remove(browser, title, '@policy.removeMember')
    targets.goes(member)
    for group in app, 'db':
        remove(browser, group, '@policy.deleteGroup', 'Subnet')
    remove(browser, sql, '@policy.deleteContract', 'tcp 5432')
    check(not groups.all() and not contracts.all() and not rules.all())


def reader(site):
    browser, office = site.browser, Office(site, 'read', 25)
    balancer = octavia(site, 'loadbalancers', 'loadbalancer').create(
        name='read',
        vip_subnet_id=office.subnet['id'],
        listeners=[
            {'protocol': 'TCP', 'protocol_port': 80, 'default_pool': {'protocol': 'TCP', 'lb_algorithm': 'ROUND_ROBIN'}}
        ],
    )
    neutron(site, 'grouppolicy/policy_target_groups', 'policy_target_group').create(name='read')
    policy = neutron(site, 'fwaas/firewall_policies', 'firewall_policy').create(name='read')
    group = neutron(site, 'security-groups', 'security_group').create(name='read')
    site.log_in('reader')
    for path, seen in (
        ('networks/list', 'read'),
        ('networks/' + office.network['id'], office.cidr),
        ('routers', 'read'),
        ('routers/' + office.router['id'], office.cidr),
        ('floating', 'Leads to'),
        ('security', 'read'),
        ('security/' + group['id'], 'IPv6'),
        ('balancers', 'read'),
        ('balancers/' + balancer['id'], 'Round robin'),
        ('firewalls', 'read'),
        ('firewalls/' + policy['id'], 'first rule'),
        ('vpn', 'Site connections'),
        ('policy', 'Arrows'),
    ):
        browser.js('location.hash = "#/" + arguments[0]', path)
        browser.sees(seen)
        only_looks(browser)
    check(
        '10.25.0.1'
        in run_trace(browser, source='read port', destination='Another address', destinationAddress='10.25.0.1')
    )


if __name__ == '__main__':
    main(
        [
            networks_and_routers, router_in_use,
            snat,
            floating_ips,
            security_groups,
            load_balancers,
            firewalls,
            vpn,
            foreign_vpn_service,
            policy_groups,
            reader,
        ],
        role='member',
    )
