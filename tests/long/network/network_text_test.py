#!/usr/bin/env tests/python
"""Quotes, newlines and braces in every field of load balancers, firewalls, VPNs and group-based policy.

Each is either refused with 4xx or 501 and changes nothing, or the hosts apply it and it is no syntax to them."""
import collections
import copy
import glob
import json
import re
import sys
from pathlib import Path

from testkit.balancer_lab import QUICK, Octavia
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, namespaces, sh
from testkit.packet_lab import PacketLab, Routed
from testkit.vpn_lab import PEER

MARK = 'zqzq'
SUFFIXES = [text + MARK for text in ('"', "'", '\n', '\r\n ', ' ', '}', '{', '#', '$', '\\', ',', ')', ';', '%[', '\0')]
NAMED = {'name': 'n', 'description': 'd'}
report = Report()


def variants(value):
    """Each copy with a suffix at one leaf or key."""
    if isinstance(value, (dict, list)):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            for variant in variants(value[key]):
                changed = copy.copy(value)
                changed[key] = variant
                yield changed
        if isinstance(value, dict) and value:
            yield from ({key + suffix: item for key, item in value.items()} for suffix in SUFFIXES)
    else:
        yield from ((value if isinstance(value, str) else json.dumps(value)) + suffix for suffix in SUFFIXES)


class Texts(Octavia):
    def __init__(self, site):
        self.lab = PacketLab(site)
        self.net, self.counts = Routed(self.lab), collections.Counter()
        self.subnet = self.net.a.port['fixed_ips'][0]['subnet_id']
        super().__init__(self.lab.neutron)

    def send(self, path, method='GET', body=None):
        return self(path, method, body, 'v2.0/', 7 if path.startswith('lbaas/') else 4)

    def listed(self, path):
        return next(items for key, items in self.send(path).items() if not key.endswith('_links'))

    def stored(self, path):
        return [{key: value for key, value in item.items() if 'status' not in key} for item in self.listed(path)]

    def statuses(self):
        paths = 'lbaas/loadbalancers', 'fwaas/firewall_groups', 'vpn/ipsec-site-connections'
        return ' '.join(f'{item.get("provisioning_status") or item["status"]} {item.get("status_reason")}'
                        for path in paths for item in self.listed(path))

    def inspect(self, body):
        until(f'pending after {body}', lambda: 'PENDING' not in self.statuses(), 30)
        check('ERROR' not in self.statuses(), (body, self.statuses()))
        for host in self.lab.one, self.lab.two:
            for path in glob.glob(host.data + '/network/*/*.c*'):
                try:
                    text = Path(path).read_text()
                except FileNotFoundError:   # It was replaced.
                    continue
                self.counts['escaped'] += MARK in text
                check(not re.search(r'(?<!\\x[0-9a-f]{2})' + MARK, text), (body, text))
            for space in (name for name in namespaces(host.taps()) if '-dhcp-' not in name):
                check(MARK not in run('ip', 'netns', 'exec', space, 'nft', 'list', 'ruleset').stdout, body)

    def attempt(self, collection, path, method, body):
        before = self.stored(collection)
        answer = self.send(path, method, body)
        self.counts['refused' if isinstance(answer, int) else 'accepted'] += 1
        if isinstance(answer, int):
            check(answer < 500 or answer == 501, (body, self.refusal))
            check(self.stored(collection) == before, body)
            return None
        self.inspect(body)
        return answer

    def exercise(self, path, member, **fields):
        """Tries each field in a creation and in an update, and leaves a valid resource."""
        for name, value in fields.items():
            for variant in variants(value):
                if made := self.attempt(path, path, 'POST', {member: fields | {name: variant}}):
                    if 'ports' in fields:
                        self.send(f'{path}/{made[member]["id"]}', 'PUT', {member: {'ports': []}})
                    check(self.send(f'{path}/{made[member]["id"]}', 'DELETE') is None, self.refusal)
        made = self.send(path, 'POST', {member: fields})
        check(isinstance(made, dict), self.refusal)
        own = f'{path}/{made[member]["id"]}'
        for name, value in fields.items():
            for variant in variants(value):
                self.attempt(path, own, 'PUT', {member: {name: variant}})
            self.send(own, 'PUT', {member: {name: value}})
        return made[member]['id']

    def test_balancers(self):
        """load balancers"""
        def exercise(path, member, **fields):
            return self.exercise('lbaas/' + path, member, tags=['t'], admin_state_up=True, **fields)

        certificate = self.certificate(self.lab.site.dir, 'web')
        balancer = exercise('loadbalancers', 'loadbalancer', vip_subnet_id=self.subnet, vip_address='10.5.1.99',
                            vip_network_id=self.net.a.port['network_id'], vip_port_id='', vip_qos_policy_id='',
                            provider='ringstack', flavor_id='', availability_zone='', **NAMED)
        listener = exercise(
            'listeners', 'listener', loadbalancer_id=balancer, protocol='TERMINATED_HTTPS', protocol_port=443,
            connection_limit=9, timeout_client_data=9, timeout_member_connect=9, timeout_member_data=9,
            timeout_tcp_inspect=9, allowed_cidrs=['10.0.0.0/8'], insert_headers={'X-Forwarded-For': 'true'},
            default_tls_container_ref=certificate, sni_container_refs=[certificate], tls_ciphers='ECDHE+AESGCM:',
            tls_versions=['TLSv1.2'], alpn_protocols=['h2'], default_pool_id='', **NAMED)
        pool = exercise('pools', 'pool', listener_id=listener, protocol='HTTP', lb_algorithm='SOURCE_IP',
                        session_persistence={'type': 'APP_COOKIE', 'cookie_name': 'c'}, **NAMED)
        exercise(f'pools/{pool}/members', 'member', name='n', address=self.net.a.ip, protocol_port=80, weight=1,
                 subnet_id=self.subnet, monitor_address=self.net.a.ip6, monitor_port=81, backup=False)
        exercise('healthmonitors', 'healthmonitor', name='n', pool_id=pool, type='HTTPS', http_method='GET',
                 http_version='1.1', url_path='/', expected_codes='200', domain_name='web', **QUICK)
        for action, target in ('REDIRECT_TO_URL', 'redirect_url'), ('REDIRECT_PREFIX', 'redirect_prefix'):
            policy = exercise('l7policies', 'l7policy', listener_id=listener, action=action, position=1,
                              redirect_http_code=301, redirect_pool_id='', **{target: 'http://web/'}, **NAMED)
        exercise(f'l7policies/{policy}/rules', 'rule', type='HEADER', compare_type='EQUAL_TO', key='k', value='v',
                 invert=False)
        for fields in ({'type': 'COOKIE', 'key': 'k'}, {'type': 'HOST_NAME'}, {'type': 'FILE_TYPE'}, {'type': 'PATH'}):
            self.exercise(f'lbaas/l7policies/{policy}/rules', 'rule', compare_type='REGEX', value='v', **fields)
        check(self.counts['escaped'], 'no text reached a configuration')

    def test_firewalls(self):
        """firewalls"""
        policy = self.exercise('fwaas/firewall_policies', 'firewall_policy', audited=False, shared=False, **NAMED)
        self.exercise('fwaas/firewall_groups', 'firewall_group', ports=self.net.b.interfaces, admin_state_up=True,
                      ingress_firewall_policy_id=policy, egress_firewall_policy_id=policy, **NAMED)
        fields = dict(NAMED, action='allow', protocol='tcp', ip_version=4, enabled=True, source_port='1:2',
                      destination_port='3', source_ip_address='10.0.0.0/8', destination_ip_address='10.0.0.1')
        rule = self.exercise('fwaas/firewall_rules', 'firewall_rule', **fields)
        self.exercise('fwaas/firewall_policies', 'firewall_policy', firewall_rules=[rule])
        self.lab.update('fwaas/firewall_policies', 'firewall_policy', {'id': policy}, firewall_rules=[rule])
        for variant in variants(fields):   # Now that a router has it.
            self.attempt('fwaas/firewall_rules', 'fwaas/firewall_rules/' + rule, 'PUT', {'firewall_rule': variant})

    def test_vpns(self):
        """VPNs"""
        def exercise(path, member, **fields):
            return self.exercise('vpn/' + path, member, **fields, **NAMED)

        common = {'auth_algorithm': 'sha256', 'encryption_algorithm': 'aes-256', 'pfs': 'group14',
                  'lifetime': {'units': 'seconds', 'value': 600}}
        exercise('ipsec-site-connections', 'ipsec_site_connection', peer_address=PEER, peer_id='peer', local_id='us',
                 psk='key', mtu=1400, initiator='response-only', dpd={'action': 'hold', 'interval': 5, 'timeout': 20},
                 vpnservice_id=exercise('vpnservices', 'vpnservice', router_id=self.net.router['id']),
                 ikepolicy_id=exercise('ikepolicies', 'ikepolicy', ike_version='v2', phase1_negotiation_mode='main',
                                       **common),
                 ipsecpolicy_id=exercise('ipsecpolicies', 'ipsecpolicy', transform_protocol='esp',
                                         encapsulation_mode='tunnel', **common),
                 local_ep_group_id=exercise('endpoint-groups', 'endpoint_group', type='subnet',
                                            endpoints=[self.subnet]),
                 peer_ep_group_id=exercise('endpoint-groups', 'endpoint_group', type='cidr',
                                           endpoints=['10.77.0.0/24']))
        self.inspect('the valid connection')
        directory = f'{self.lab.two.data}/network/vpn-{self.net.router["id"]}'
        listed = sh(self.lab.two.space, f'cd {directory} && swanctl --list-conns --uri unix://vici')
        check(listed.count('IKEv2') == 1 and MARK not in listed, listed)

    def test_group_policy(self):
        """group-based policy"""
        def exercise(member, **fields):
            path = 'grouppolicy/' + member.replace('_policy', '_policie') + 's'
            return self.exercise(path, member, **fields, **NAMED)

        rule = exercise('policy_rule', enabled=True, policy_actions=[exercise('policy_action', action_type='allow')],
                        policy_classifier_id=exercise('policy_classifier', protocol='tcp', port_range='80',
                                                      direction='in'))
        contract = exercise('policy_rule_set', policy_rules=[rule])
        l2 = exercise('l2_policy', l3_policy_id=exercise('l3_policy', ip_pool='10.8.0.0/16', ip_version=4,
                                                         subnet_prefix_length=24))
        group = exercise('policy_target_group', l2_policy_id=l2, provided_policy_rule_sets={contract: ''},
                         consumed_policy_rule_sets={contract: ''})
        exercise('policy_target', policy_target_group_id=group, fixed_ips=[{'ip_address': '10.8.0.9'}])


def main():
    require(report, 'text in fields', usable())
    with Switch() as site:
        texts = Texts(site)
        for name in sys.argv[1:] or ('firewalls', 'vpns', 'balancers', 'group_policy'):
            test = getattr(texts, 'test_' + name)
            with report.test('text stays text in ' + test.__doc__):
                test()
        print('#', dict(texts.counts))
    report.exit()


if __name__ == '__main__':
    main()
