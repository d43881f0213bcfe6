#!/usr/bin/env tests/python
"""The API of group-based policy and of the trace. network_filters_test.py sends the packets."""
from concurrent.futures import ThreadPoolExecutor

from testkit.cases import run_each
from testkit.cloud import Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import ResourceApi as Base

GROUP, TARGET, SET = 'policy_target_group', 'policy_target', 'policy_rule_set'
report = Report()


class Api(Base):
    @staticmethod
    def at(what):
        return 'grouppolicy/' + what.replace('_policy', '_policie') + 's' if 'policy' in what else Base.at(what)

    def list(self, what, query=''):
        return self.get(f'{self.at(what)}?{query}')[self.at(what).split('/')[-1].replace('-', '_')]

    def inventory(self):
        return {what: sorted(thing['id'] for thing in self.list(what))
                for what in ('network', 'subnet', 'router', 'port', 'security_group', 'l2_policy', 'l3_policy')}

    def ingress(self, group):
        rules = self.one('security_group', group['id'])['security_group_rules']
        return [(r['remote_group_id'], r['protocol'], r['port_range_min']) for r in rules
                if r['direction'] == 'ingress' and r['remote_group_id'] != group['id']]


def test_implicit(admin, demo):
    """a group brings its subnet, network, router and policies, and takes them along"""
    before = demo.inventory()
    first = demo.make(GROUP, name='"{\n')
    second = demo.make(GROUP, l2_policy_id=first['l2_policy_id'])
    subnets = [demo.one('subnet', group['subnets'][0]) for group in (first, second)]
    check([s['cidr'] for s in subnets] == ['10.0.0.0/24', '10.0.1.0/24'] and first['status'] == 'ACTIVE', subnets)
    l3 = demo.one('l3_policy', demo.one('l2_policy', first['l2_policy_id'])['l3_policy_id'])
    check(l3['name'] == 'default' and len(demo.list('port', 'device_id=' + l3['routers'][0])) == 2, l3)
    target = demo.make(TARGET, policy_target_group_id=first['id'], fixed_ips=[{'ip_address': '10.0.0.9'}])
    check(demo.one('port', target['port_id'])['security_groups'] == [first['id']])
    check(demo.drop(GROUP, first, 400)['type'] == 'PolicyTargetGroupInUse')
    check(demo.drop('l3_policy', l3, 409)['type'] == 'L3PolicyInUse')
    demo.make('security_group_rule', 409, security_group_id=first['id'], direction='ingress')
    port = demo.make('port', network_id=subnets[1]['network_id'], fixed_ips=[{'subnet_id': subnets[1]['id']}])
    check(demo.make(TARGET, 400, policy_target_group_id=first['id'], port_id=port['id'])['type'] == 'InvalidPortForPTG')
    adopted = demo.make(TARGET, policy_target_group_id=second['id'], port_id=port['id'])
    demo.set('port', port, security_groups=[])
    check(demo.one(TARGET, adopted['id'])['status'] == 'ERROR')
    demo.drop(TARGET, adopted)
    check(demo.drop(GROUP, second, 409)['type'] == 'SubnetInUse')
    for what, thing in ('port', port), (TARGET, target), (GROUP, first), (GROUP, second):
        demo.drop(what, thing)
    check(demo.inventory() == before, demo.inventory())


def test_contracts(admin, demo):
    """every change of a contract reaches the security groups of both sides"""
    classifier = demo.make('policy_classifier', protocol='TCP', port_range=80, direction='in')
    action = demo.make('policy_action')
    rule = demo.make('policy_rule', policy_classifier_id=classifier['id'], policy_actions=[action['id']])
    contract = demo.make(SET, policy_rules=[rule['id']])
    server = demo.make(GROUP, provided_policy_rule_sets={contract['id']: ''})
    client = demo.make(GROUP, consumed_policy_rule_sets={contract['id']: None})
    check((demo.ingress(server), demo.ingress(client)) == ([(client['id'], 'tcp', 80)], []))
    demo.set('policy_classifier', classifier, direction='out', port_range='81:82')
    check((demo.ingress(server), demo.ingress(client)) == ([], [(server['id'], 'tcp', 81)]))
    demo.set('policy_rule', rule, policy_actions=[])
    check(demo.ingress(client) == [])
    demo.set('policy_rule', rule, policy_actions=[action['id']])
    for what, thing in (SET, contract), ('policy_rule', rule), ('policy_action', action):
        demo.drop(what, thing, 409)
    admin.make(GROUP, 400, consumed_policy_rule_sets={contract['id']: ''})
    demo.drop(GROUP, server)
    check(demo.ingress(client) == [] and demo.one(SET, contract['id'])['providing_policy_target_groups'] == [])
    demo.drop(GROUP, client)


def test_parallel(admin, demo):
    """groups that are created at the same time share one default L3 policy and get different subnets"""
    before = demo.inventory()
    with ThreadPoolExecutor(8) as pool:
        groups = list(pool.map(lambda _: demo.make(GROUP), range(8)))
        check(len({demo.one('subnet', group['subnets'][0])['cidr'] for group in groups}) == 8)
        check(len(demo.list('l3_policy')) == 1)
        list(pool.map(lambda group: demo.drop(GROUP, group), groups))
    check(demo.inventory() == before, demo.inventory())


def test_refusals(admin, demo):
    """what is wrong or not supported is refused by name, and leaves nothing behind"""
    l3 = demo.make('l3_policy', ip_pool='10.9.0.0/24')
    l2 = demo.make('l2_policy', l3_policy_id=l3['id'])
    demo.make(GROUP, l2_policy_id=l2['id'])
    before = demo.inventory()
    check(demo.make(GROUP, 409, l2_policy_id=l2['id'])['type'] == 'NoSubnetAvailable')
    check(demo.make(GROUP, 400)['type'] == 'OverlappingIPPoolsInSameTenantNotAllowed')
    for fields in {'protocol': 'tcp"}'}, {'protocol': 256}, {'port_range': 80}, {'protocol': 6, 'port_range': '1\n2'}:
        demo.make('policy_classifier', 400, **fields)
    for what, member, value in [('policy_action', 'action_type', 'redirect'), (GROUP, 'shared', True),
                                (SET, 'child_policy_rule_sets', ['x']), ('l3_policy', 'ip_version', 6)]:
        check(member in demo.make(what, 501, **{member: value})['message'])
    check('servicechain_specs' in demo.get('servicechain/servicechain_specs', 501)['NeutronError']['message'])
    check(demo.inventory() == before)


def test_trace_access(admin, demo):
    """a trace finds only the caller's ports, and validates its parameters"""
    network = admin.make('network', shared=True)
    admin.make('subnet', network_id=network['id'], ip_version=4, cidr='10.77.0.0/24')
    theirs, own = (who.make('port', network_id=network['id'])['id'] for who in (admin, demo))
    demo.get(f'network-trace?source={theirs}&destination={own}&port=1', 404)
    demo.get(f'network-trace?source={own}&destination={theirs}&port=1', 404)
    for query in 'port=0', 'port=1&protocol=icmp', 'protocol=x', 'port=1&colour=red', 'port=1&ip_version=6':
        demo.get(f'network-trace?source={own}&destination=10.77.0.99&{query}', 400)
    step, = demo.get(f'network-trace?source={own}&destination=10.77.0.99&port=1')['network_trace']['steps']
    check(step['reason'] == 'The port is not bound to a host.', step)


def main():
    with Cloud('--no-compute') as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_each(report, [test_implicit, test_contracts, test_parallel, test_refusals, test_trace_access], admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
