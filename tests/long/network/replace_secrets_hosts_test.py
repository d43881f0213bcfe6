#!/usr/bin/env tests/python
"""Goal: shares, a VPN and a load balancer's certificate work during and after `cluster replace-secrets`.
Method: the second host has only the compute role. It carries the router, the load balancer and one of the shares."""
import os
import signal
import ssl
import subprocess
from pathlib import Path

from testkit.balancer_lab import Client, Octavia, listener, serve
from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.network_lab import Switch
from testkit.packet_lab import PacketLab, Routed
from testkit.share_lab import ShareLab, missing
from testkit.vpn_lab import CHARON, Vpn

report = Report()


def replace(machine, *options):
    done = subprocess.run([*machine.inside, PROGRAM, 'cluster', 'replace-secrets', *options, '--timeout', '90',
                           '--data', machine.data], capture_output=True, text=True)
    check(done.returncode == 0, done.stdout + done.stderr)


class Balancer:
    def __init__(self, lab, net):
        self.api, subnet = Octavia(lab.neutron), net.b.port['fixed_ips'][0]['subnet_id']
        serve(lab.site, net.b, 'b')
        members = [{'address': net.b.ip, 'protocol_port': 80, 'subnet_id': subnet}]
        secure = listener('TERMINATED_HTTPS', 443, members, 'HTTP',
                          default_tls_container_ref=self.api.certificate(lab.site.dir, 'web'))
        made = self.api.create('loadbalancers', 'loadbalancer', vip_subnet_id=subnet, listeners=[secure])
        self.client = Client(lab, made['vip_address'], net.b)
        self.context = ssl.create_default_context(cafile=lab.site.dir + '/ca.pem')
        self.context.check_hostname = False

    def move_to(self, machine):
        while self.api.state()['host'] != machine.host:
            self.api.change(self.api.path + '/failover')
        until('the load balancer does not answer', self.answers, 30)

    def answers(self):
        return self.client.get(443, context=self.context, name='web') == 'b'


def drill(site):
    shares = ShareLab(site)
    lab = PacketLab(site, shares.machines)
    net = Routed(lab)
    vpn, balancer = Vpn(lab, net), Balancer(lab, net)
    made = [shares.create(share_network_id=shares.network['id']) for _ in range(2)]
    check({shares.host_of(share) for share in made} == {lab.one, lab.two})
    for share in made:
        shares.allow(share, '0.0.0.0/0')
    balancer.move_to(lab.two)
    vpn.await_traffic()
    written = []

    def check_services(name):
        written.append(name)
        check(vpn.carries() and balancer.answers())
        for client in map(shares.client, made):
            check(client.write(name, name) == '' and [client.read(one) for one in written] == written)

    check_services('before')
    old = Path(lab.two.data, 'tls/ca.pem').read_text()
    with report.test('all works in the period', essential=True):
        replace(lab.one)
        check_services('period')
    with report.test('all works after the finish', essential=True):
        replace(lab.one, '--finish')
        check(old not in Path(lab.two.data, 'tls/ca.pem').read_text())
        shares.token = balancer.api.token = lab.neutron.token = type(lab.neutron)(lab.one).token
        check_services('finished')
    with report.test('the restarted host opens the sealed key and certificate again'):
        lab.two.process.kill()
        daemon, = vpn.daemons(lab.two)
        os.kill(daemon, signal.SIGKILL)
        lab.two.start()
        vpn.await_traffic()
        for machine in lab.one, lab.two:
            balancer.move_to(machine)
        check_services('restarted')
    if report.failed:
        shares.print_logs()


def main():
    require(report, 'replace secrets', missing() or (not os.path.exists(CHARON) and 'strongSwan is not installed'))
    with Switch() as site:
        drill(site)
    report.exit()


main()
