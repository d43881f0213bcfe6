#!/usr/bin/env tests/python
"""The calls of terraform-provider-openstack 3.4 for openstack_fw_rule_v2, _policy_v2 and _group_v2, and its plan.

The provider that opentofu_test.py can install is older than these resources, so this replays the newer one's requests.
A plan is empty when each attribute reads back as it is configured."""
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import usable
from testkit.network_lab import Switch
from testkit.packet_lab import PacketLab, Probe, Routed

INGRESS, EGRESS = 'ingress_firewall_policy_id', 'egress_firewall_policy_id'
report = Report()


class Resource:
    """`defaults` has each attribute with the value that it has when the configuration omits it."""

    def __init__(self, lab, **config):
        self.lab, self.config = lab, self.defaults | config
        body = self.creation({key: value for key, value in self.config.items() if value})
        self.id = lab.create('fwaas/' + self.collection, self.member, **body)['id']
        self.path = f'fwaas/{self.collection}/{self.id}'
        self.wait('PENDING_CREATE')

    def creation(self, body):
        return body

    def update(self, body):
        return body

    def wait(self, *pending):
        pass

    def read(self):
        return self.lab.neutron(self.path)[self.member]

    def put(self, **body):
        self.lab.neutron(self.path, 'PUT', {self.member: body})

    def apply(self, **config):
        self.config |= config
        self.put(**self.update(config))
        self.wait('PENDING_CREATE', 'PENDING_UPDATE')

    def drift(self):
        """Go reads null as the empty value, and refuses a value of another type."""
        shown = self.read()
        state = {key: type(value)() if shown[key] is None else shown[key] for key, value in self.config.items()}
        state |= {'protocol': 'any'} if state.get('protocol') == '' else {}
        state |= {'ports': sorted(state['ports'])} if 'ports' in state else {}
        return {key: (value, state[key]) for key, value in self.config.items() if repr(value) != repr(state[key])}

    def destroy(self):
        self.lab.neutron.delete(self.path)


class Rule(Resource):
    collection, member = 'firewall_rules', 'firewall_rule'
    defaults = {'name': '', 'description': '', 'protocol': 'any', 'action': 'deny', 'ip_version': 4, 'shared': False,
                'source_ip_address': '', 'destination_ip_address': '', 'source_port': '', 'destination_port': '',
                'enabled': True}

    def creation(self, body):
        return body | {'protocol': None} if body['protocol'] == 'any' else body

    def update(self, body):
        ports = {key: value or '0' for key, value in body.items() if key.endswith('_port')}
        also = ['protocol'] * bool(ports) + ['ip_version'] * any(key.endswith('_address') for key in body)
        return body | ports | {key: self.config[key] for key in also}

    def destroy(self):
        for policy in self.read()['firewall_policy_id'] or []:
            self.lab.neutron(f'fwaas/firewall_policies/{policy}/remove_rule', 'PUT', {'firewall_rule_id': self.id})
        super().destroy()


class Policy(Resource):
    collection, member = 'firewall_policies', 'firewall_policy'
    defaults = {'name': '', 'description': '', 'audited': False, 'shared': False, 'firewall_rules': []}


class Group(Resource):
    collection, member = 'firewall_groups', 'firewall_group'
    defaults = {'name': '', 'description': '', INGRESS: '', EGRESS: '', 'admin_state_up': True, 'ports': [],
                'shared': False}

    def wait(self, *pending):
        def settled():
            status = self.read()['status']
            check(status in (*pending, 'ACTIVE', 'INACTIVE', 'DOWN'), 'unexpected state ' + status)
            return status not in pending

        until('it stays pending', settled, 30)

    def update(self, body):
        removed = [key for key in (INGRESS, EGRESS) if body.get(key) == '']
        for key in removed:
            self.wait('PENDING_CREATE', 'PENDING_UPDATE')
            self.put(**{key: None})
        return {key: value for key, value in body.items() if key not in removed}

    def destroy(self):
        self.put(ports=[])
        self.update({key: '' for key in (INGRESS, EGRESS) if self.config[key]})
        super().destroy()


def exercise(lab, net):
    def plan():
        drift = [found for each in resources if (found := each.drift())]
        check(not drift, drift)

    ssh, dns = Probe(net.b, net.a.ip, 'tcp', 22), Probe(net.b, net.a.ip6, 'udp', 53)
    rules = [Rule(lab, name='ssh', action='allow', protocol='tcp', destination_port='22', source_ip_address=net.b.ip),
             Rule(lab, action='allow', protocol='udp', ip_version=6, destination_port='54:55', source_port='1:65535',
                  destination_ip_address='fd00:1::/64'),
             Rule(lab, description='rest', source_ip_address='0.0.0.0/0', destination_ip_address='10.5.1.1/24')]
    policy = Policy(lab, name='edge', firewall_rules=[rule.id for rule in rules], audited=True)
    group = Group(lab, name='edge', ports=sorted(net.a.interfaces), **{INGRESS: policy.id, EGRESS: policy.id})
    resources = [*rules, policy, group]
    with report.test('the plan after apply is empty'):
        plan()
        lab.expect([ssh], [dns])
    with report.test('the plan after changes in place is empty'):
        rules[0].apply(source_ip_address='', destination_port='22:22', description='second')
        rules[1].apply(protocol='any', source_port='', destination_port='')
        rules[2].apply(action='reject', destination_ip_address=net.a.ip + '/32')
        policy.apply(firewall_rules=[rule.id for rule in reversed(rules)], audited=False)
        group.apply(name='renamed', **{EGRESS: ''})
        plan()
        lab.expect([dns], [ssh])
    with report.test('destroy leaves nothing'):
        for each in rules[0], group, policy, *rules[1:]:
            each.destroy()
        left = [item['id'] for each in resources for item in lab.neutron('fwaas/' + each.collection)[each.collection]]
        check(not {each.id for each in resources} & set(left))
        lab.expect([ssh, dns], [])


def main():
    require(report, 'the firewall resources of OpenTofu', usable())
    with Switch() as site:
        lab = PacketLab(site)
        exercise(lab, Routed(lab))
    report.exit()


if __name__ == '__main__':
    main()
