#!/usr/bin/env tests/python
"""The API of firewalls and of DSCP rules. network_filters_test.py sends the packets."""
import json
import os

from testkit.cases import run_each
from testkit.cloud import PASSWORD, Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import ResourceApi as Base
from testkit.stock import openstack

RULE, POLICY, GROUP = 'firewall_rule', 'firewall_policy', 'firewall_group'
report = Report()


class Api(Base):
    @staticmethod
    def at(what):
        return 'fwaas/' + Base.at(what).replace('-', '_') if what.startswith('firewall') else Base.at(what)

    def list(self, what, query=''):
        return self.get(f'{self.at(what)}?{query}')[self.at(what).split('/')[-1]]

    def interface(self):
        subnet = self.make('subnet', network_id=self.make('network')['id'], ip_version=4, cidr='10.3.0.0/24')
        path = f'/v2.0/routers/{self.make("router")["id"]}/'
        return self.ok(200, 'PUT', path + 'add_router_interface', {'subnet_id': subnet['id']})


def test_rules(admin, demo):
    """rules are validated, on creation and on update"""
    rule = demo.make(RULE, protocol='TCP', destination_port=80, source_port='01:9')
    check((rule['action'], rule['protocol'], rule['destination_port'], rule['source_port'], rule['source_ip_address'])
          == ('deny', 'tcp', '80', '1:9', None), rule)
    for fields, error in [
            ({'protocol': 'icmp'}, 'FirewallRuleInvalidICMPParameter'),
            ({'protocol': None}, 'FirewallRuleWithPortWithoutProtocolInvalid'),
            ({'protocol': 'tcp accept'}, 'FirewallRuleInvalidProtocol'),
            ({'source_ip_address': '::1'}, 'FirewallIpAddressConflict'),
            ({'destination_ip_address': '10.0.0.1 }\n'}, 'InvalidInput'),
            ({'ip_version': 5}, 'InvalidInput'),
            *(({'source_port': port}, 'FirewallRuleInvalidPortValue')
              for port in (-1, 65536, '9:1', '1:', '1"{', [1]))]:
        check(demo.set(RULE, rule, 400, **fields)['type'] == error, fields)
    demo.make(RULE, 400, action='accept')
    check('source_firewall_group_id' in demo.make(RULE, 501, source_firewall_group_id=rule['id'])['message'])
    check(demo.one(RULE, rule['id']) == rule)
    cleared = demo.set(RULE, rule, protocol='any', source_port='0', destination_port=None, source_ip_address='')
    check([cleared[field] for field in ('protocol', 'source_port', 'destination_port')] == [None] * 3, cleared)


def test_order(admin, demo):
    """insert_rule and remove_rule keep the order, and any change ends the audit"""
    a, b, c, d = (demo.make(RULE)['id'] for _ in range(4))
    policy = demo.make(POLICY, firewall_rules=[a], audited=True)

    def call(action, rule, status=200, **where):
        answer = demo.ok(status, 'PUT', f'/v2.0/fwaas/firewall_policies/{policy["id"]}/{action}_rule',
                         dict(where, firewall_rule_id=rule))
        return answer['firewall_rules'] if status == 200 else answer['NeutronError']['type']

    demo.set(RULE, {'id': a}, enabled=False)
    check(policy['audited'] and not demo.one(POLICY, policy['id'])['audited'])
    check(call('insert', b) == [b, a] and call('insert', c, insert_after=a, insert_before='') == [b, a, c])
    check(call('insert', b, 409) == 'FirewallRuleAlreadyAssociated')
    check(call('remove', d, 400) == call('insert', d, 400, insert_after=d) == 'FirewallRuleNotAssociatedWithPolicy')
    check(call('insert', d, insert_before=a) == [b, d, a, c] and call('remove', a) == [b, d, c])
    check(demo.one(RULE, b)['firewall_policy_id'] == [policy['id']])
    check(demo.drop(RULE, {'id': b}, 409)['type'] == 'FirewallRuleInUse')
    demo.drop(POLICY, policy)
    demo.drop(RULE, {'id': b})


def test_sharing(admin, demo):
    """shared rules and policies can be used by others, and stay shared while they are"""
    rule = admin.make(RULE)
    demo.make(RULE, 403, shared=True)
    demo.make(POLICY, 404, firewall_rules=[rule['id']])
    check(admin.make(POLICY, 409, shared=True, firewall_rules=[rule['id']])['type'] == 'FirewallRuleSharingConflict')
    admin.set(RULE, rule, shared=True)
    policy = admin.make(POLICY, shared=True, firewall_rules=[rule['id']])
    check(policy in demo.list(POLICY))
    demo.set(POLICY, policy, 404, name='mine')
    group = demo.make(GROUP, ingress_firewall_policy_id=policy['id'])
    check(admin.set(POLICY, policy, 409, shared=False)['type'] == 'FirewallPolicyInUse')
    admin.set(RULE, rule, 409, shared=False)
    admin.drop(POLICY, policy, 409)
    demo.drop(GROUP, group)
    admin.set(POLICY, policy, shared=False)
    demo.one(POLICY, policy['id'], 404)


def test_groups(admin, demo):
    """a router interface has one group, which is not ACTIVE without a host"""
    interface, policy = demo.interface(), demo.make(POLICY)
    ports = [interface['port_id']]
    plain = demo.make('port', network_id=interface['network_id'])
    check(demo.make(GROUP, 409, ports=[plain['id']])['type'] == 'FirewallGroupPortInvalid')
    demo.ok(409, 'POST', '/v2.0/fwaas/firewall_groups', {'firewall_groups': [{'ports': ports}] * 2})
    group = demo.make(GROUP, ports=ports)
    check(group['status'] == 'INACTIVE' and demo.make(GROUP, 409, ports=ports)['type'] == 'FirewallGroupPortInUse')
    group = demo.set(GROUP, group, egress_firewall_policy_id=policy['id'])
    check((group['status'], group['status_reason']) == ('DOWN', 'A router has no live host.'), group)
    check(demo.drop(GROUP, group, 409)['type'] == 'FirewallGroupInUse')
    demo.ok(200, 'PUT', f'/v2.0/routers/{interface["id"]}/remove_router_interface', {'port_id': ports[0]})
    check(demo.one(GROUP, group['id'])['ports'] == [])
    demo.drop(GROUP, group)
    default, = demo.list(GROUP, 'name=default')
    check(len(demo.one(POLICY, default['egress_firewall_policy_id'])['firewall_rules']) == 2)
    demo.make(GROUP, 409, name='default')
    demo.set(GROUP, default, 409, name='other')
    demo.drop(GROUP, default, 409)


def test_quota(admin, demo):
    """rules count against a quota, and a policy holds 1,000"""
    path, many = '/v2.0/fwaas/firewall_rules', {'firewall_rules': [{'action': 'allow'}] * 1000}
    check(admin.ok(409, 'POST', path, many)['NeutronError']['type'] == 'OverQuota')
    admin.ok(200, 'PUT', '/v2.0/quotas/' + admin.project, {'quota': {RULE: -1}})
    policy = admin.make(POLICY, firewall_rules=[r['id'] for r in admin.ok(201, 'POST', path, many)['firewall_rules']])
    admin.set(POLICY, policy, 409, '/insert_rule', firewall_rule_id=admin.make(RULE)['id'])


def test_client(admin, demo):
    """openstack firewall"""
    env = {'PATH': os.environ['PATH'], 'OS_AUTH_URL': f'http://127.0.0.1:{admin.cloud.base}/v3', 'OS_USERNAME': 'admin',
           'OS_PASSWORD': PASSWORD, 'OS_PROJECT_NAME': 'admin', 'OS_USER_DOMAIN_NAME': 'Default',
           'OS_PROJECT_DOMAIN_NAME': 'Default'}
    port = admin.interface()['port_id']
    for command in ('rule create --name ssh --protocol tcp --destination-port 22 --action allow', 'policy create in',
                    'policy add rule in ssh', f'create --name wall --ingress-firewall-policy in --port {port}',
                    'show wall -f json'):
        done = openstack(['firewall', 'group', *command.split()], env, text=True)
        check(done.returncode == 0, command + ': ' + done.stderr)
    check(json.loads(done.stdout)['Ports'] == [port], done.stdout)


def test_dscp(admin, demo):
    """a QoS policy has one DSCP rule, apart from its bandwidth limits"""
    policy = '/v2.0/qos/policies/' + admin.ok(201, 'POST', '/v2.0/qos/policies', {'policy': {}})['policy']['id']
    path, member = policy + '/dscp_marking_rules', 'dscp_marking_rule'
    for body in {}, {'dscp_mark': 7}, {'dscp_mark': 64}:
        admin.ok(400, 'POST', path, {member: body})
    rule = admin.ok(201, 'POST', path, {member: {'dscp_mark': 26}})[member]
    admin.ok(409, 'POST', path, {member: {'dscp_mark': 8}})
    check(admin.ok(200, 'GET', path)[member + 's'] == [rule])
    check(admin.ok(200, 'GET', policy + '/bandwidth_limit_rules')['bandwidth_limit_rules'] == [])
    alias = f'/v2.0/qos/alias_{member}s/{rule["id"]}'
    demo.ok(404, 'GET', alias)
    admin.ok(200, 'PUT', alias, {'alias_' + member: {'dscp_mark': 0}})
    shown, = admin.ok(200, 'GET', policy)['policy']['rules']
    check((shown['type'], shown['dscp_mark']) == ('dscp_marking', 0), shown)
    admin.ok(204, 'DELETE', f'{path}/{rule["id"]}')
    admin.ok(404, 'GET', alias)


def main():
    with Cloud('--no-compute') as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_each(report, [test_rules, test_order, test_sharing, test_groups, test_client, test_quota, test_dscp], admin,
                 demo)
    report.exit()


if __name__ == '__main__':
    main()
