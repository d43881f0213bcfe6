#!/usr/bin/env tests/python
"""An agent that is killed at any step converges: network_kill_test.py [balancer] [firewall] [vpn] [group_policy]

Each service is created, changed and deleted while the agent is frozen. The agent then runs and is killed before its
first change to the host (kill_at_step.c); in the next round before its second, and so on until it gets through.
After each restart packets must do what the records say, and after each round nothing may be left over."""
import glob
import itertools
import mmap
import os
import signal
import ssl
import subprocess
import sys

from testkit.balancer_lab import Client, Octavia, listener, serve
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, namespaces, sh
from testkit.packet_lab import Firewall, PacketLab, Probe, Routed, Tiers
from testkit.vpn_lab import CHARON, PSK, Vpn

HERE = os.path.dirname(os.path.abspath(__file__))
report = Report()


class Drill:
    """The second host carries the router and the load balancers, and is the one that is killed.

    A service is a generator that changes records and yields a function, which says whether the host has caught up."""

    def __init__(self, site):
        self.lab = lab = PacketLab(site)
        self.net, self.host = Routed(lab), lab.two
        agent, = lab.neutron(f'agents?agent_type=L3%20agent&host={lab.one.host}')['agents']
        lab.update('agents', 'agent', agent, admin_state_up=False)
        library, counter = site.dir + '/kill_at_step.so', site.dir + '/steps'
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, HERE + '/kill_at_step.c'], check=True)
        with open(counter, 'w+b') as f:
            f.truncate(8)
            self.left = memoryview(mmap.mmap(f.fileno(), 8)).cast('q')
        self.host.process.kill()
        self.host.process.env = {'LD_PRELOAD': library, 'RINGSTACK_KILL_AT': counter}
        self.host.process.start()

    def dead(self):
        return self.host.process.process.poll() is not None

    def footprint(self):
        """The host's namespaces with their links and processes, and its daemons' directories."""
        found = {os.path.basename(path) for path in glob.glob(self.host.data + '/network/*/')}
        for space in namespaces(self.host.taps()):
            links = run('ip', '-n', space, '-br', 'link').stdout.splitlines()
            found |= {f'{space} {link.split()[0].split("@")[0]}' for link in links}
            found.add(f'{space} has {len(run("ip", "netns", "pids", space).stdout.split())} processes')
        return found

    def round(self, service, steps):
        """`steps` has the step at which to kill for each change, 0 for none. Returns those at which it was killed."""
        changes, killed = service(), []
        for number in itertools.count():
            self.host.process.process.send_signal(signal.SIGSTOP)
            try:
                converged = next(changes, None)
                self.left[0] = step = steps[number] if number < len(steps) else 0
            finally:
                self.host.process.process.send_signal(signal.SIGCONT)
            if not converged:
                return killed
            what = f'change {number + 1} does not converge after step {step}'
            until(what, lambda: self.dead() or converged(), 30)
            fired, self.left[0] = step and self.left[0] <= 0, 0
            if fired:
                self.host.process.process.wait()
                self.host.process.start()
                until(what, converged, 30)
            killed.append(step if fired else 0)

    def run(self, service):
        self.round(service, [])
        steps, kills = [1, 1, 1], 0
        while any(steps):
            steps = [step and step + 1 for step in self.round(service, steps)]
            kills += sum(map(bool, steps))
        print(f'# killed {kills} times')
        check(kills >= 2, 'the agent is not killed')

    def is_clean(self, before):
        return lambda: self.footprint() == before

    def passes(self, passing, blocked):
        return self.lab.arrivals([*passing, *blocked], passing).keys() == set(passing)

    def balancer(self):
        net, octavia, directory = self.net, Octavia(self.lab.neutron), self.lab.site.dir
        members = {name: [{'address': guest.ip, 'protocol_port': 80,
                           'subnet_id': guest.port['fixed_ips'][0]['subnet_id']}]
                   for name, guest in (('a', net.a), ('b', net.b))}
        serve(self.lab.site, net.a, 'a')
        serve(self.lab.site, net.b, 'b')
        certificate, before = octavia.certificate(directory, 'web'), self.footprint()
        context = ssl.create_default_context(cafile=directory + '/ca.pem')
        client = Client(self.lab, '10.5.1.99', net.a)

        def serves(name, path):
            space = f'{self.host.taps()}-lb-{path.split("/")[1]}'
            return lambda: (octavia(path)['loadbalancer']['provisioning_status'] == 'ACTIVE'
                            and client.get(443, '/', 1, context, 'web') == client.ask(80, 1) == name
                            and len(run('ip', 'netns', 'pids', space).stdout.split()) == 1
                            and not glob.glob(self.host.data + '/network/balancer-*/*.pem'))

        def changes():
            made = octavia('loadbalancers', 'POST', {'loadbalancer': {
                'vip_subnet_id': members['a'][0]['subnet_id'], 'vip_address': client.address, 'listeners': [
                    listener('TERMINATED_HTTPS', 443, members['a'], 'HTTP', default_tls_container_ref=certificate),
                    listener('UDP', 80, members['a'])]}})['loadbalancer']
            path = 'loadbalancers/' + made['id']
            sh(net.a.name, 'ip neighbour flush all')
            yield serves('a', path)
            for pool in made['pools']:
                octavia(f'pools/{pool["id"]}/members', 'PUT', {'members': members['b']})
            yield serves('b', path)
            octavia(path + '?cascade=true', 'DELETE')
            yield self.is_clean(before)

        return changes

    def firewall(self):
        net = self.net
        one, two = ([Probe(net.b, address, 'udp', port) for address in (net.a.ip, net.a.ip6)] for port in (1, 2))
        wall = Firewall(self.lab, net.a)
        rules = [[wall.rule('allow', protocol='udp', destination_port=port, ip_version=version) for version in (4, 6)]
                 for port in (1, 2)]
        wall.change(ports=[])

        def changes():
            wall.set('ingress', *rules[0])
            wall.change(ports=net.a.interfaces)
            yield lambda: wall.status() == 'ACTIVE' and self.passes(one, two)
            wall.set('ingress', *rules[1])
            yield lambda: wall.status() == 'ACTIVE' and self.passes(two, one)
            wall.change(ports=[])
            yield lambda: self.passes(one + two, [])

        return changes

    def vpn(self):
        before, vpn = self.footprint(), Vpn(self.lab, self.net)
        vpn.await_traffic()
        fields = {key: vpn.connection[key] for key in (
            'vpnservice_id', 'ikepolicy_id', 'ipsecpolicy_id', 'local_ep_group_id', 'peer_ep_group_id', 'peer_address',
            'peer_id')}
        vpn.disconnect()

        def changes():
            vpn.connection = self.lab.create('vpn/ipsec-site-connections', 'ipsec_site_connection', psk=PSK, **fields)
            yield lambda: vpn.status().startswith('ACTIVE') and vpn.carries() and len(vpn.daemons(self.host)) == 1
            vpn.change(psk='another')
            yield lambda: vpn.status().startswith('DOWN Authentication') and not vpn.carries()
            vpn.disconnect()
            yield self.is_clean(before)

        return changes

    def group_policy(self):
        lab, tiers = self.lab, Tiers(self.lab)
        allowed, denied = Probe(tiers.web, tiers.app.ip, 'tcp', 8080), Probe(tiers.web2, tiers.db.ip, 'tcp', 5432)
        lab.expect([allowed], [denied])
        rules, before = tiers.api['policy_rules'], self.footprint()

        def set_rules(rules):
            lab.update('grouppolicy/policy_rule_sets', 'policy_rule_set', tiers.api, policy_rules=rules)

        def changes():
            group = tiers.make('policy_target_group', provided_policy_rule_sets={tiers.api['id']: ''})
            target = tiers.make('policy_target', policy_target_group_id=group['id'])
            port = lab.update('ports', 'port', {'id': target['port_id']}, device_owner='compute:nova',
                              **{'binding:host_id': self.host.host})
            gateway = lab.neutron('subnets/' + group['subnets'][0])['subnet']['gateway_ip']
            yield lambda: (lab.neutron.status(port) == 'ACTIVE' and tiers.web.ping(gateway, wait=1)
                           and self.passes([allowed], [denied]))
            set_rules([])
            yield lambda: self.passes([], [allowed, denied])
            set_rules(rules)
            lab.update('ports', 'port', port, device_owner='', **{'binding:host_id': ''})
            lab.neutron.delete('grouppolicy/policy_targets/' + target['id'])
            lab.neutron.delete('grouppolicy/policy_target_groups/' + group['id'])
            yield lambda: self.footprint() == before and self.passes([allowed], [denied])

        return changes


def main():
    require(report, 'killed agents', usable() or (not os.path.exists(CHARON) and 'strongSwan is not installed'))
    for name in sys.argv[1:] or ('firewall', 'group_policy', 'vpn', 'balancer'):
        with Switch() as site, report.test(name + ': an agent that is killed at any step converges'):
            drill = Drill(site)
            drill.lab.expect([Probe(drill.net.b, drill.net.a.ip, 'icmp', 0)], [])
            try:
                drill.run(getattr(drill, name)())
            except AssertionError:
                print(*sorted(drill.footprint()), *drill.host.logged('event=network')[-10:], sep='\n# ')
                raise
    report.exit()


if __name__ == '__main__':
    main()
