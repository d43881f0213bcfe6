#!/usr/bin/env tests/python
"""Metering labels; and, as root, what routers count under them."""
import os
import re
import urllib.request

from testkit.agent_lab import GuestLab
from testkit.cloud import Cloud, Report, check, until
from testkit.guest_net import usable
from testkit.keystone import demo_password
from testkit.neutron import RouterApi as Api

report = Report()
LABELS, RULES = '/v2.0/metering/metering-labels', '/v2.0/metering/metering-label-rules'


def label(admin, **fields):
    return admin.ok(201, 'POST', LABELS, {'metering_label': fields})['metering_label']


def rule(admin, owner, prefix, direction, status=201, **fields):
    body = dict(fields, metering_label_id=owner['id'], remote_ip_prefix=prefix, direction=direction)
    return admin.ok(status, 'POST', RULES, {'metering_label_rule': body}).get('metering_label_rule')


def test_labels(admin, demo):
    demo.ok(403, 'GET', LABELS)
    made = label(admin, name='l', description='d')
    check(made['shared'] is False and admin.ok(200, 'GET', LABELS + '/' + made['id'])['metering_label'] == made, made)
    one = rule(admin, made, '10.0.0.1/24', 'ingress')
    check(one['remote_ip_prefix'] == '10.0.0.0/24' and one['excluded'] is False and one['metering_label_id'] == made['id'], one)
    rule(admin, made, '10.0.0.128/25', 'ingress', 409)
    rule(admin, made, '10.0.0.128/25', 'ingress', excluded=True)
    rule(admin, made, 'nonsense', 'ingress', 400)
    check(admin.ok(200, 'GET', RULES + '?id=' + one['id'])['metering_label_rules'] == [one] == [admin.ok(200, 'GET', RULES + '/' + one['id'])['metering_label_rule']])
    admin.ok(204, 'DELETE', RULES + '/' + one['id'])
    admin.ok(404, 'GET', RULES + '/' + one['id'])
    admin.ok(204, 'DELETE', LABELS + '/' + made['id'])
    check(not admin.ok(200, 'GET', RULES)['metering_label_rules'])


def metered(cloud, owner, direction):
    """Bytes; None: nothing counts."""
    text = urllib.request.urlopen('http://127.0.0.1:%d/metrics' % (cloud.base + 12)).read().decode()
    found = re.search(r'ringstack_network_metered_bytes_total\{label="%s",router="[^"]*",direction="%s"\} (\d+)' % (owner['id'], direction), text)
    return int(found[1]) if found else None


def test_counts(admin, demo, cloud):
    lab = GuestLab(cloud)
    everything, other = label(admin, name='all', shared=True), label(admin, name='other', shared=True)
    for way in ('ingress', 'egress'):
        rule(admin, everything, '0.0.0.0/0', way)
        rule(admin, other, '192.0.2.0/24', way)
    try:
        network, subnet = lab.network('n', '10.1.0.0/24')
        router = lab.make('router', external_gateway_info={'network_id': admin.public()})
        lab.put('routers/%s/add_router_interface' % router['id'], {'subnet_id': subnet})
        guest = lab.guest(lab.port(network))
        outside, = admin.list('subnet', 'network_id=' + admin.public())
        check(guest.dhcp() and until('it reaches the machine', lambda: guest.ping(outside['gateway_ip']), 20), 'it reaches the machine')
        until('there are counters', lambda: metered(cloud, everything, 'egress') is not None, 30)
        before = metered(cloud, everything, 'egress')
        guest('busybox', 'ping', '-c', '20', '-s', '1000', '-i', '0.05', outside['gateway_ip'])
        for way in ('egress', 'ingress'):
            until(lambda: (way, before, metered(cloud, everything, way)), lambda: metered(cloud, everything, way) >= before + 20 * 1028, 30)
        check(metered(cloud, other, 'egress') == 0, 'not outside its prefix')
        # Another label does not make the counters begin anew.
        was, more = metered(cloud, everything, 'egress'), label(admin, name='more', shared=True)
        check(until('the new label counts', lambda: metered(cloud, more, 'egress') == 0, 30) and metered(cloud, everything, 'egress') >= was)
        admin.ok(204, 'DELETE', LABELS + '/' + more['id'])
        lab.put('routers/%s/remove_router_interface' % router['id'], {'subnet_id': subnet})
        check('network.delta' not in cloud.log(), 'changes of rules are taken')
    finally:
        lab.stop()


def main():
    only = os.environ.get('ONLY', 'labels counts').split()
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        if 'labels' in only:
            with report.test('labels'):
                test_labels(admin, demo)
        why = usable()
        if 'counts' in only and why:
            report.skip('counts', why)
        elif 'counts' in only:
            with report.test('counts'):
                test_counts(admin, demo, cloud)
    report.exit()


if __name__ == '__main__':
    main()
