#!/usr/bin/env tests/python
"""Tunnels and the machines' addresses during a rolling upgrade from 0.5."""
from testkit import cloud, network_lab, older
from testkit.advice import following
from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.failover_lab import EXTERNAL
from testkit.guest_net import run, usable
from testkit.network_lab import NetworkHost, Neutron, Switch, sh
from testkit.tunnel_packets import tunnel_packet_arrives

report = Report()


def upgrade(machine):
    machine.process.stop()
    machine.process.program = PROGRAM
    machine.process.start()


def test_upgrade(site):
    one, two, three = (NetworkHost(site, number) for number in (1, 2, 3))
    token = one.form('init', '--etcd', 'none', '--roles', 'control storage proxy compute', *EXTERNAL,
                     *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    one.start()
    two.form('join', token, '--roles', 'compute')
    two.start()
    neutron = Neutron(one)
    network = neutron.create('network')
    neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/16')
    far, near = site.guest(neutron, one, network), site.guest(neutron, two, network)
    held = neutron.create('floatingip', floating_network_id=neutron.network('public')['id'])
    sh(two.space, f'ip addr add {held["floating_ip_address"]}/32 dev eth0')

    def arrives(space, source):
        return tunnel_packet_arrives(two, network, near, space, source)

    with report.test('an upgraded host under a control node of 0.5 admits the old hosts, and no stranger'):
        check(arrives(site.switch, '10.9.0.254'))
        upgrade(two)
        until('the stranger is shut out', lambda: not arrives(site.switch, '10.9.0.254'), 30)
        check(far.ping(near.ip) and not arrives(three.space, three.ip))
    with report.test('it admits a host of 0.5 that joins, until that leaves'):
        three.form('join', token, '--roles', 'compute')
        three.start()
        until('it is admitted', lambda: arrives(three.space, three.ip), 30)
        done = run(network_lab.PROGRAM, 'cluster', 'leave', '--config', three.config, '--data', three.data, timeout=120)
        check(done.returncode == 0, done.stderr)
        until('it is shut out', lambda: not arrives(three.space, three.ip), 30)
    with report.test("after the last upgrade, health names the node's address that a project has"):
        upgrade(one)
        with following(one, address_conflict='floating ip delete ' + held['id']):
            neutron.delete('floatingips/' + held['id'])
        check(far.ping(near.ip))


require(report, 'machines in an upgrade', usable())
cloud.PROGRAM = network_lab.PROGRAM = older.build(older.PREVIOUS_RELEASE)
with Switch() as lab:
    test_upgrade(lab)
report.exit()
