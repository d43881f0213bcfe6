#!/usr/bin/env tests/python
"""A compute host of release 3adf6de beside a new one: nothing that it would ignore is accepted or called ACTIVE."""
import urllib.error

from testkit import cloud, network_lab
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import configure
from testkit.guest_net import run, usable
from testkit.network_lab import NetworkHost, Switch
from testkit.older import build
from testkit.packet_lab import Firewall, PacketLab, Probe, Routed, Tiers

report = Report()


def restart(machine, program):
    machine.process.stop()
    machine.process.program = program
    machine.process.start()


def take_down(machine):
    configure(machine, 'keep-guests = false')
    restart(machine, PROGRAM)


def is_refused(request):
    try:
        request()
    except urllib.error.HTTPError as error:
        return error.code == 409 and b'UpgradeInProgress' in error.read()
    return False


def test_upgrade(site, older):
    cloud.PROGRAM = network_lab.PROGRAM = older
    one, two = NetworkHost(site, 1), NetworkHost(site, 2)
    token = one.form('init', '--etcd', 'none', '--roles', 'control storage proxy compute',
                     *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    one.start()
    two.form('join', token, '--roles', 'proxy compute')
    for machine in one, two:
        configure(machine, 'tunnel-address = ' + machine.ip)
    configure(one, 'own-namespace = true', 'external-interface = none')   # Else both hosts use the same names.
    restart(one, PROGRAM)
    two.host = 'old'   # That release goes by the machine's name.
    two.start(before=['unshare', '--uts', 'sh', '-c', 'hostname old; exec "$@"', '-'])
    site.callback(take_down, two)
    lab = PacketLab(site, (one, two))
    net = Routed(lab, external=False)
    probe = Probe(net.b, net.a.ip, 'udp', 9)
    lab.expect([probe], [])
    policy = lab.create('qos/policies', 'policy')
    marks = f'qos/policies/{policy["id"]}/dscp_marking_rules'
    with report.test('firewalls and DSCP rules wait for the last host'):
        check(is_refused(lambda: Firewall(lab, net.a)))
        check(is_refused(lambda: lab.create(marks, 'dscp_marking_rule', dscp_mark=8)))
    with report.test('an old host enforces group-based policy'):
        tiers = Tiers(lab)
        lab.expect([Probe(tiers.web, tiers.app.ip, 'tcp', 8080)], [Probe(tiers.web, tiers.app.ip, 'tcp', 22)])
    restart(lab.two, PROGRAM)
    with report.test('after the upgrade they work'):
        until('still refused', lambda: not is_refused(lambda: lab.create(marks, 'dscp_marking_rule', dscp_mark=8)), 30)
        wall = Firewall(lab, net.a)
        wall.settle()
        lab.expect([], [probe])
        wall.set('ingress', wall.rule('allow'))
        lab.expect([probe], [])
    with report.test('a host that is rolled back shows as ERROR, gets no such router, and limits no bandwidth'):
        restart(lab.two, older)
        wall.settle('ERROR')
        check(is_refused(lambda: lab.move(net.router, lab.two)))
        lab.move(net.router, lab.one)
        wall.settle()
        lab.update('networks', 'network', {'id': net.b.port['network_id']}, qos_policy_id=policy['id'])
        site.guest(lab.neutron, lab.two, lab.neutron('networks/' + net.b.port['network_id'])['network'])
        check('rsi-' not in run('ip', '-n', lab.two.taps(), 'link').stdout)


if __name__ == '__main__':
    if why := usable():
        report.skip('filters_upgrade', why)
        report.exit()
    release = build('3adf6de')
    with Switch() as here:
        test_upgrade(here, release)
    report.exit()
