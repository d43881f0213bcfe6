#!/usr/bin/env tests/python
"""Security groups and their rules, address groups and scopes, and policies that let other projects use things."""

from testkit.cases import run_named
from testkit.cloud import Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import ResourceApi as Api

report = Report()


def brief(rule):
    return rule['direction'], rule['ethertype'], rule['protocol'], rule['remote_group_id']


def test_default_group(admin, demo):
    """Every project has one, from the first time that anybody looks."""
    group = demo.default()
    check(group == demo.one('security_group', group['id']) and group['stateful'] is True and group['shared'] is False, group)
    check(sorted(map(brief, group['security_group_rules']), key=str) == [
        ('egress', 'IPv4', None, None), ('egress', 'IPv6', None, None), ('ingress', 'IPv4', None, group['id']), ('ingress', 'IPv6', None, group['id'])],
        group['security_group_rules'])
    check(demo.make('security_group', 409, name='Default')['type'] == 'SecurityGroupDefaultAlreadyExists')
    check(demo.set('security_group', group, 409, name='x')['type'] == 'SecurityGroupCannotUpdateDefault')
    check(demo.set('security_group', group, description='mine')['description'] == 'mine')
    check(demo.drop('security_group', group, 409)['type'] == 'SecurityGroupCannotRemoveDefault')
    admin.drop('security_group', group)
    seen = admin.list('security_group', 'name=default&tenant_id=' + demo.project)
    check(len(seen) == 1 and seen[0]['description'] != 'mine', 'an admin who looks at the project makes a new one')


def test_rules(admin, demo):
    group = demo.make('security_group', name='web', description='d')
    check(group['name'] == 'web' and len(group['security_group_rules']) == 2 and group['project_id'] == demo.project, group)
    new = lambda status=201, **f: demo.make('security_group_rule', status, **{'security_group_id': group['id'], 'direction': 'ingress', **f})
    rule = new(protocol='TCP', port_range_min=80, port_range_max='80', remote_ip_prefix='10.1.2.3/8', description='http')
    check((rule['protocol'], rule['port_range_min'], rule['port_range_max'], rule['remote_ip_prefix'], rule['ethertype']) == ('tcp', 80, 80, '10.1.2.3/8', 'IPv4'), rule)
    check(rule['normalized_cidr'] == '10.0.0.0/8', rule)
    check(demo.one('security_group_rule', rule['id']) == rule and rule in demo.one('security_group', group['id'])['security_group_rules'], 'shown alike')
    same = new(409, protocol=6, port_range_min=80, port_range_max=80, remote_ip_prefix='10.0.0.0/8')
    check(same['type'] == 'SecurityGroupRuleExists' and rule['id'] in same['message'], same)
    for bad in ({'protocol': 'nonsense'}, {'protocol': 'tcp', 'port_range_min': 2, 'port_range_max': 1}, {'direction': 'up'}, {'ethertype': 'IPv5'},
                {'remote_ip_prefix': '::/0'}, {'remote_ip_prefix': '1.2.3.4/33'}, {'protocol': 300}, {'protocol': True}, {'protocol': 'ipv6-icmp'}):
        new(400, **bad)
    new(404, remote_group_id='nothing')
    new(404, security_group_id=admin.default()['id'])
    own = new(ethertype='IPv6', protocol='icmp', remote_group_id=group['id'])
    check(own['protocol'] == 'ipv6-icmp' and own['port_range_min'] is None, own)
    check([r['id'] for r in demo.list('security_group_rule', 'protocol=tcp&security_group_id=' + group['id'])] == [rule['id']], 'filters')
    check(len(demo.list('security_group_rule', 'security_group_id=%s&limit=3' % group['id'])) == 3, 'pages')
    many = demo.ok(201, 'POST', '/v2.0/security-group-rules', {'security_group_rules': [
        {'security_group_id': group['id'], 'direction': 'ingress', 'protocol': 'udp', 'port_range_min': p, 'port_range_max': p} for p in (53, 123)]})
    check(len(many['security_group_rules']) == 2 and len(demo.one('security_group', group['id'])['security_group_rules']) == 6, many)
    demo.drop('security_group_rule', rule)
    demo.one('security_group_rule', rule['id'], 404)
    other = demo.make('security_group', name='other')
    demo.make('security_group_rule', security_group_id=other['id'], direction='ingress', remote_group_id=group['id'])
    demo.drop('security_group', group)
    check(len(demo.one('security_group', other['id'])['security_group_rules']) == 2, 'a rule ends with the group that it names')
    check(not demo.list('security_group_rule', 'security_group_id=' + group['id']))
    demo.drop('security_group', other)


def test_quotas(admin, demo):
    have = len(demo.list('security_group'))
    made = [demo.make('security_group', name='g') for _ in range(10 - have)]
    over = demo.make('security_group', 409, name='g')
    check(over['type'] == 'OverQuota' and over['message'].startswith("Quota exceeded for resources: ['security_group']"), over)
    for group in made[1:]:
        demo.drop('security_group', group)
    limit = len(demo.list('security_group_rule')) + 3
    admin.ok(200, 'PUT', f'/v2.0/quotas/{demo.project}', {'quota': {'security_group_rule': limit}})
    for count, status in ((4, 409), (3, 201), (1, 409)):
        demo.ok(status, 'POST', '/v2.0/security-group-rules', {'security_group_rules': [
            {'security_group_id': made[0]['id'], 'direction': 'ingress', 'protocol': 'tcp', 'port_range_min': 100 * count + i, 'port_range_max': 100 * count + i}
            for i in range(count)]})
    check(len(demo.list('security_group_rule')) == limit, 'many at once keep to the quota')
    admin.ok(204, 'DELETE', f'/v2.0/quotas/{demo.project}')
    demo.drop('security_group', made[0])


def test_address_groups(admin, demo):
    group = demo.make('address_group', name='a', addresses=['10.10.10.3/32', '192.168.0.10/24', '2001:db8::f00/64', '192.168.0.0/24'])
    check(group['addresses'] == ['10.10.10.3/32', '192.168.0.0/24', '2001:db8::/64'], group)
    for bad in ('10.20.30.40', 'nonsense', 7):
        demo.make('address_group', 400, addresses=[bad])
    more = demo.set('address_group', group, action='/add_addresses', addresses=['10.20.30.40/32'])
    check(more['addresses'][-1] == '10.20.30.40/32' and more['revision_number'] == 2, more)
    demo.set('address_group', group, 400, action='/add_addresses', addresses=['10.20.30.40/32'])
    demo.set('address_group', group, 404, action='/remove_addresses', addresses=['10.200.200.200'])
    less = demo.set('address_group', group, action='/remove_addresses', addresses=['10.20.30.40', '10.10.10.3/32'])
    check(less['addresses'] == ['192.168.0.0/24', '2001:db8::/64'], less)
    web = demo.make('security_group', name='web')
    rule = demo.make('security_group_rule', security_group_id=web['id'], direction='ingress', remote_address_group_id=group['id'])
    check(demo.drop('address_group', group, 409)['type'] == 'AddressGroupInUse')
    demo.drop('security_group_rule', rule)
    demo.drop('address_group', group)
    demo.drop('security_group', web)


def test_address_scopes(admin, demo):
    scope = demo.make('address_scope', name='s', ip_version=4)
    check(scope['shared'] is False and scope['ip_version'] == 4, scope)
    demo.make('address_scope', 400, ip_version=5)
    demo.make('address_scope', 403, ip_version=4, shared=True)
    demo.set('address_scope', scope, 403, shared=False)
    check(demo.set('address_scope', scope, name='t')['name'] == 't')
    shared = admin.make('address_scope', name='all', ip_version=6, shared=True)
    check(shared['shared'] and demo.one('address_scope', shared['id'])['shared'] and demo.list('address_scope', 'shared=True')[0]['id'] == shared['id'])
    admin.set('address_scope', shared, 400, shared=False)
    demo.drop('address_scope', shared, 404)
    admin.drop('address_scope', shared)
    demo.drop('address_scope', scope)
    check(not admin.list('rbac_policy', 'object_id=' + shared['id']), 'its policy went with it')


def test_policies(admin, demo):
    """Who may use what is another's."""
    network = admin.make('network', name='ours')
    demo.one('network', network['id'], 404)
    new = lambda api, status=201, **f: api.make('rbac_policy', status, **{'object_type': 'network', 'action': 'access_as_shared', 'object_id': network['id'], **f})
    policy = new(admin, target_tenant=demo.project)
    check(set(policy) == {'id', 'tenant_id', 'project_id', 'object_type', 'object_id', 'action', 'target_tenant'}, policy)
    check(demo.one('network', network['id'])['name'] == 'ours' and admin.list('rbac_policy', 'id=' + policy['id']) == [policy])
    check(not demo.list('rbac_policy'), 'policies are seen by who made them')
    check(new(admin, 409, target_tenant=demo.project)['type'] == 'DuplicatePolicyError')
    check('do not own' in new(demo, 400, target_tenant=demo.project)['message'])
    check(admin.one('rbac_policy', policy['id']) == policy)
    moved = admin.set('rbac_policy', policy, target_tenant='another')
    check(moved['target_tenant'] == 'another', moved)
    demo.one('network', network['id'], 404)
    admin.drop('rbac_policy', policy)

    everybody = new(admin, action='access_as_external', target_tenant='*')
    check(admin.one('network', network['id'])['router:external'] is True and demo.one('network', network['id'])['router:external'] is True)
    admin.drop('rbac_policy', everybody)
    check(admin.one('network', network['id'])['router:external'] is False)
    admin.set('network', network, **{'router:external': True})
    check(len(admin.list('rbac_policy', 'action=access_as_external&target_tenant=*&object_id=' + network['id'])) == 1, 'both ways')
    admin.drop('network', network)

    group = admin.make('security_group', name='ours')
    mine = demo.make('security_group', name='mine')
    demo.make('security_group_rule', 404, security_group_id=mine['id'], direction='ingress', remote_group_id=group['id'])
    new(admin, 400, object_type='security_group', object_id=group['id'], action='access_as_external', target_tenant=demo.project)
    policy = new(admin, object_type='security_group', object_id=group['id'], target_tenant=demo.project)
    check(demo.one('security_group', group['id'])['shared'] is True)
    demo.make('security_group_rule', 404, security_group_id=group['id'], direction='ingress')
    rule = demo.make('security_group_rule', security_group_id=mine['id'], direction='ingress', remote_group_id=group['id'])
    check(admin.drop('rbac_policy', policy, 409)['type'] == 'RbacPolicyInUse')
    demo.drop('security_group_rule', rule)
    admin.drop('rbac_policy', policy)
    new(demo, 403, object_type='security_group', object_id=mine['id'], target_tenant='*')
    demo.drop('security_group', mine)
    admin.drop('security_group', group)


def test_many_rules(admin, demo):
    groups = [demo.make('security_group', name='many')['id'] for _ in range(2)]
    quota = '/v2.0/quotas/' + demo.project

    def add(status, ports):
        rules = [{'security_group_id': groups[port % 8 == 0], 'direction': 'ingress', 'protocol': 'tcp', 'port_range_min': port, 'port_range_max': port,
                  'remote_ip_prefix': '10.0.0.0/8'} for port in ports]
        return demo.ok(status, 'POST', '/v2.0/security-group-rules', {'security_group_rules': rules})

    def counts():
        return [len(demo.one('security_group', group)['security_group_rules']) - 2 for group in groups]
    check('OverQuota' in str(add(409, range(1, 101))) and counts() == [0, 0])
    admin.ok(200, 'PUT', quota, {'quota': {'security_group_rule': -1}})
    check([r['port_range_min'] for r in add(201, range(1, 1001))['security_group_rules']] == list(range(1, 1001)))
    add(201, range(1001, 1025))
    add(409, [2000, 2001, 2000])
    check('at most 1000' in str(add(409, range(3000, 3200))) and counts() == [896, 128], counts())
    add(400, range(4000, 5001))
    for group in groups:
        demo.drop('security_group', {'id': group})
    admin.ok(204, 'DELETE', quota)


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_named(report, globals(), admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
