#!/usr/bin/env tests/python
"""QoS policies: who may have them, and, as root, what guests notice of a bandwidth limit."""
import os
import subprocess

from testkit.agent_lab import GuestLab
from testkit.cloud import Cloud, Report, check, until
from testkit.guest_net import usable
from testkit.keystone import demo_password
from testkit.neutron import ResourceApi as Base

report = Report()


class Api(Base):
    def policy(self, status=201, **fields):
        answer = self.ok(status, 'POST', '/v2.0/qos/policies', {'policy': fields})
        return answer['policy'] if status == 201 else answer['NeutronError']

    def rule(self, policy, status=201, **fields):
        answer = self.ok(status, 'POST', '/v2.0/qos/policies/%s/bandwidth_limit_rules' % policy['id'], {'bandwidth_limit_rule': fields})
        return answer['bandwidth_limit_rule'] if status == 201 else answer['NeutronError']

    def gone(self, policy, status=204):
        return self.ok(status, 'DELETE', '/v2.0/qos/policies/' + policy['id'])


def test_policies(admin, demo):
    demo.policy(403, name='p')
    policy = admin.policy(name='p', description='d')
    demo.get('qos/policies/' + policy['id'], 404)
    rule = admin.rule(policy, max_kbps=1000, max_burst_kbps=100)
    check(rule['direction'] == 'egress' and admin.rule(policy, 409, max_kbps=5)['type'] == 'QoSRulesConflict', rule)
    admin.rule(policy, 400, max_kbps=-1, direction='ingress')
    shown = admin.get('qos/policies/' + policy['id'])['policy']
    check(shown['rules'] == [dict(rule, type='bandwidth_limit', qos_policy_id=policy['id'])] and shown['shared'] is False, shown)
    path = 'qos/policies/%s/bandwidth_limit_rules' % policy['id']
    check(admin.get(path)['bandwidth_limit_rules'] == [rule] and admin.get(path + '/' + rule['id'])['bandwidth_limit_rule'] == rule)
    alias = '/v2.0/qos/alias_bandwidth_limit_rules/' + rule['id']
    changed = admin.ok(200, 'PUT', alias, {'alias_bandwidth_limit_rule': {'max_kbps': 2000}})['alias_bandwidth_limit_rule']
    check(changed['max_kbps'] == 2000 and changed['max_burst_kbps'] == 100, changed)
    check(admin.ok(200, 'PUT', '/v2.0/qos/policies/' + policy['id'], {'policy': {'shared': True}})['policy']['shared'] is True)
    demo.ok(403, 'PUT', '/v2.0/qos/policies/' + policy['id'], {'policy': {'name': 'x'}})
    check(demo.get('qos/rule-types')['rule_types'] == [{'type': 'bandwidth_limit'}, {'type': 'dscp_marking'}] and admin.get('qos/rule-types/bandwidth_limit')['rule_type']['drivers'])

    network = demo.make('network', qos_policy_id=policy['id'])
    port = demo.make('port', network_id=network['id'])
    check(port['qos_policy_id'] is None and port['qos_network_policy_id'] == network['qos_policy_id'] == policy['id'], port)
    admin.gone(policy, 409)
    admin.ok(409, 'PUT', '/v2.0/qos/policies/' + policy['id'], {'policy': {'shared': False}})
    demo.set('network', network, qos_policy_id=None)
    demo.make('port', 404, network_id=network['id'], qos_policy_id=network['id'])
    hidden = admin.policy(name='hidden')
    admin.set('port', port, qos_policy_id=hidden['id'])
    check(demo.set('port', port, 403, qos_policy_id=None)['type'] == 'PolicyRemoveAuthorizationError')
    demo.drop('port', port)
    demo.drop('network', network)
    admin.ok(204, 'DELETE', alias)
    admin.gone(policy)
    admin.gone(hidden)

    usual = admin.policy(name='usual', is_default=True, project_id=demo.project)
    check(admin.policy(409, is_default=True, project_id=demo.project)['type'] == 'QosPolicyDefaultAlreadyExists')
    demo.ok(403, 'PUT', '/v2.0/qos/policies/' + usual['id'], {'policy': {'name': 'x'}})
    network = demo.make('network')
    check(network['qos_policy_id'] == usual['id'], network)
    demo.drop('network', network)
    admin.gone(usual)


SERVE = '''import socket, time
l = socket.socket(); l.setsockopt(1, 2, 1); l.bind(('', 5001)); l.listen(); print('on', flush=True)
c, n, t = l.accept()[0], 0, 0
while True:
    d = c.recv(65536)
    if not d: break
    t, n = t or time.time(), n + len(d)
print(n * 8 / 1000 / (time.time() - t))'''
SEND = '''import socket, sys, time
c = socket.create_connection((sys.argv[1], 5001)); end = time.time() + 2
while time.time() < end: c.send(bytes(8192))'''


def kbps(sender, receiver):
    """What a TCP connection carries in two seconds."""
    server = subprocess.Popen(['ip', 'netns', 'exec', receiver.name, 'python3', '-c', SERVE], stdout=subprocess.PIPE, text=True)
    server.stdout.readline()
    sender('python3', '-c', SEND, receiver.ip)
    return float(server.communicate(timeout=60)[0])


def test_limits(admin, demo, cloud):
    lab = GuestLab(cloud)
    try:
        network, _ = lab.network('n', '10.1.0.0/24')
        one, two = [lab.guest(lab.port(network, port_security_enabled=False)) for _ in range(2)]
        check(one.dhcp() and two.dhcp(), 'leases')
        free = kbps(one, two)
        policy = admin.policy(name='slow')
        admin.rule(policy, max_kbps=2000)
        admin.rule(policy, max_kbps=4000, direction='ingress')
        admin.set('port', one.port, qos_policy_id=policy['id'])
        lab.active(one.port)
        limits = lambda: subprocess.run(['tc', '-n', lab.space(), 'qdisc'], capture_output=True, text=True).stdout.count('tbf')
        until('limits are there', lambda: limits() == 2, 20)
        out, into = kbps(one, two), kbps(two, one)
        print('# free %.0f, sends %.0f of 2000, gets %.0f of 4000 kbit/s' % (free, out, into))
        check(free > 8000 and 1200 < out < 2400 and 2400 < into < 4800, (free, out, into))
        admin.set('port', one.port, qos_policy_id=None)
        check(until('the limits are gone', lambda: limits() == 0, 20) and kbps(one, two) > 8000, 'free again')
    finally:
        lab.stop()


def main():
    only = os.environ.get('ONLY', 'policies limits').split()
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        if 'policies' in only:
            with report.test('policies'):
                test_policies(admin, demo)
        why = usable()
        if 'limits' in only and why:
            report.skip('limits', why)
        elif 'limits' in only:
            with report.test('limits'):
                test_limits(admin, demo, cloud)
    report.exit()


if __name__ == '__main__':
    main()
