#!/usr/bin/env tests/python
"""What filters do to real packets, across two hosts."""
import errno
import select

from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.guest_net import usable
from testkit.network_lab import Switch
from testkit.packet_lab import OUTSIDE, Firewall, PacketLab, Probe, Routed, Tiers
from testkit.trace_checks import (test_trace_command, test_trace_random, test_trace_routes, test_trace_rules,
                                  test_trace_same_addresses, trace)

report = Report()


def test_firewall_rules(lab, net, wall):
    """a firewall drops by default, and its first matching rule decides, once it is ACTIVE"""
    web, web6 = (Probe(net.b, address, 'tcp', 80) for address in (net.a.ip, net.a.ip6))
    other = [Probe(net.b, net.a.ip, 'tcp', 81), Probe(net.b, net.a.ip, 'udp', 80), Probe(net.a, net.b.ip, 'icmp', 0)]
    wall.settle()
    lab.expect([], [web, web6, *other], seconds=0)
    allow = wall.rule('allow', protocol='tcp', destination_port='80', name='"}\n{ accept')
    wall.set('ingress', allow, wall.rule('allow', protocol='tcp', destination_port='70:80', ip_version=6))
    lab.expect([web, web6], other)
    deny = {'firewall_rule_id': wall.rule('deny', source_ip_address=net.b.ip)}
    path = 'fwaas/firewall_policies/' + wall.policies['ingress']['id']
    lab.neutron(path + '/insert_rule', 'PUT', dict(deny, insert_before=allow))
    wall.settle()
    check(web not in lab.arrivals([web, web6], [web6]))
    lab.neutron(path + '/remove_rule', 'PUT', deny)
    lab.neutron(path + '/insert_rule', 'PUT', dict(deny, insert_after=allow))
    lab.expect([web, web6], other)
    lab.update('fwaas/firewall_rules', 'firewall_rule', {'id': allow}, enabled=False)
    lab.expect([web6], [web])


def test_firewall_reject(lab, net, wall):
    """reject answers at once"""
    wall.set('ingress', wall.rule('reject'))
    wall.settle()
    with lab.socket(net.b) as client:
        client.settimeout(10)
        check(client.connect_ex((net.a.ip, 80)) == errno.ECONNREFUSED)
    lab.expect([], [Probe(net.b, net.a.ip, 'tcp', 80)], seconds=0)


def test_firewall_floating(lab, net, wall):
    """rules see the fixed address behind a floating IP"""
    inward, outward = Probe(None, net.floating, 'tcp', 22), Probe(net.a, OUTSIDE, 'udp', 53)
    wall.set('ingress', wall.rule('allow', source_ip_address=OUTSIDE, destination_ip_address=net.a.ip))
    lab.expect([inward], [outward])
    wall.set('ingress', wall.rule('allow', destination_ip_address=net.floating))
    wall.set('egress', wall.rule('allow', source_ip_address=net.a.ip))
    lab.expect([outward], [inward])


def test_firewall_established(lab, net, wall):
    """a change keeps the connections that it allows, and stops the others in both directions"""
    def carries(sender, receiver, seconds):
        sender.send(b'x')
        return bool(select.select([receiver], [], [], seconds)[0] and receiver.recv(100))

    allow = wall.rule('allow', protocol='tcp', destination_ip_address=net.a.ip, destination_port=7000)
    wall.set('egress')
    wall.set('ingress', allow)
    wall.settle()
    with lab.socket(net.a) as listener, lab.socket(None) as client:
        listener.bind(('', 7000))
        listener.listen()
        client.settimeout(10)
        client.connect((net.floating, 7000))
        with listener.accept()[0] as server:
            wall.set('ingress', wall.rule('deny', protocol='udp'), allow)
            wall.settle()
            check(carries(client, server, 10) and carries(server, client, 10), 'an allowed connection broke')
            wall.set('ingress')
            wall.settle()
            check(not carries(server, client, 0.2) and not carries(client, server, 0.2), 'a denied connection goes on')


def test_firewall_restart(lab, net, wall):
    """a killed agent keeps filtering and catches up, and the firewall moves with its router"""
    old, new = (Probe(net.b, net.a.ip, 'udp', port) for port in (1, 2))
    wall.set('ingress', wall.rule('allow', protocol='udp', destination_port=1))
    wall.settle()
    lab.two.process.kill()
    wall.set('ingress', wall.rule('allow', protocol='udp', destination_port=2))
    check(wall.status() != 'ACTIVE')
    lab.expect([old], [new])
    lab.two.process.start()
    wall.settle()
    lab.expect([new], [old])
    lab.move(net.router, lab.one)
    lab.expect([new], [old])
    wall.settle()
    wall.change(admin_state_up=False)
    wall.settle('DOWN')
    lab.expect([], [old, new], seconds=0)
    wall.change(admin_state_up=True, ports=[])
    lab.expect([old, new], [])
    check(wall.status() == 'INACTIVE')


def test_dscp(lab, net, _):
    """a DSCP rule marks what a port sends, in IPv4 and IPv6"""
    probes = [Probe(net.a, net.b.ip, 'udp', 9), Probe(net.a, net.b.ip6, 'tcp', 9), Probe(net.b, net.a.ip, 'udp', 9)]

    def await_mark(mark):
        until(f'no mark {mark}', lambda: lab.arrivals(probes, probes) == dict(zip(probes, (mark, mark, 0))), 30)

    policy = lab.create('qos/policies', 'policy')
    path = f'qos/policies/{policy["id"]}/dscp_marking_rules'
    rule = lab.create(path, 'dscp_marking_rule', dscp_mark=26)
    lab.update('networks', 'network', {'id': net.a.port['network_id']}, qos_policy_id=policy['id'])
    await_mark(26)
    lab.update(path, 'dscp_marking_rule', rule, dscp_mark=46)
    await_mark(46)
    lab.neutron.delete(f'{path}/{rule["id"]}')
    await_mark(0)


def test_group_policy(lab, *_):
    """in a web, app and database policy, web cannot reach the database"""
    tiers = Tiers(lab)
    sql = Probe(tiers.app, tiers.db.ip, 'tcp', 5432)
    passing = [Probe(tiers.web, tiers.app.ip, 'tcp', 8080), Probe(tiers.web, tiers.web2.ip, 'udp', 1)]
    blocked = [Probe(tiers.web, tiers.db.ip, 'tcp', 5432), Probe(tiers.web2, tiers.db.ip, 'icmp', 0),
               Probe(tiers.app, tiers.web.ip, 'tcp', 8080), Probe(tiers.app, tiers.db.ip, 'tcp', 22)]
    lab.expect([sql, *passing], blocked)
    check(trace(lab, sql)['steps'][-2]['resources']['policy_rule_set_id'] == tiers.sql['id'])
    check({(t['verdict'], t['steps'][-1]['stage']) for t in (trace(lab, p) for p in blocked)} == {('drop', 'contract')})
    lab.update('grouppolicy/policy_rule_sets', 'policy_rule_set', tiers.sql, policy_rules=[])
    lab.expect(passing, [sql, *blocked])


TESTS = [test_firewall_rules, test_firewall_reject, test_firewall_floating, test_firewall_established,
         test_firewall_restart, test_dscp, test_group_policy, test_trace_random, test_trace_routes,
         test_trace_same_addresses, test_trace_rules, test_trace_command]


def main():
    require(report, 'filters', usable())
    with Switch() as site:
        lab = PacketLab(site)
        net = Routed(lab)
        lab.expect([Probe(net.b, address, 'icmp', 0) for address in (net.a.ip, net.a.ip6, net.floating)], [])
        wall = Firewall(lab, net.a)
        run_each(report, TESTS, lab, net, wall)
    report.exit()


if __name__ == '__main__':
    main()
