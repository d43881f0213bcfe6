"""A router with a floating IP on compute hosts that can be cut off, for the tests of failover."""
import time

from testkit.cloud import check, until
from testkit.guest_net import run
from testkit.network_lab import NetworkHost, Neutron, namespaces, sh
from testkit.undo import on_failure

EXTERNAL = ['--external-interface', 'eth1', '--external-cidr', '192.0.2.0/24', '--external-gateway', '192.0.2.254',
            '--external-range', '192.0.2.100-192.0.2.150']


def reachable(address):
    return run('ping', '-c1', '-W0.2', address).returncode == 0


def move_router(neutron, router, machine):
    path = f'routers/{router["id"]}/l3-agents'
    for agent in neutron(path)['agents']:
        neutron.delete(f'agents/{agent["id"]}/l3-routers/{router["id"]}')
    agent, = neutron(f'agents?agent_type=L3%20agent&host={machine.host}')['agents']
    neutron(f'agents/{agent["id"]}/l3-routers', 'POST', {'router_id': router['id']})


def form(site, etcd, *roles):
    """One machine for each of `roles`, the first with the drives."""
    machines = [NetworkHost(site, number + 1) for number in range(len(roles))]
    token = machines[0].form('init', '--etcd', etcd, '--roles', roles[0], *EXTERNAL,
                             *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    machines[0].start()
    for machine, its_roles in zip(machines[1:], roles[1:]):
        machine.form('join', token, '--roles', its_roles)
        machine.start()
        if 'control' in its_roles:
            until('it has no vote in etcd', lambda: machine.logged('has all changes, and a vote'), 30)
    return machines


def set_links(machine, state, links='io'):
    """'i' is its link to the other machines, 'o' that to the external network."""
    if state == 'down':
        on_failure(lambda: set_links(machine, 'up', links))
    number = machine.ip.split('.')[3]
    sh(machine.site.switch, '; '.join(f'ip link set {link}{number} {state}' for link in links))


class Routed:
    """A guest on `machine` behind a router. The API is used there too."""

    def __init__(self, site, machine, first):
        self.neutron = neutron = Neutron(machine, first)
        public, self.network = neutron.network('public'), neutron.create('network')
        self.subnet = neutron.create('subnet', network_id=self.network['id'], ip_version=4, cidr='10.5.0.0/24')
        self.guest = site.guest(neutron, machine, self.network)
        self.router = neutron.create('router', external_gateway_info={'network_id': public['id']})
        self.path = 'routers/' + self.router['id']
        neutron(self.path + '/add_router_interface', 'PUT', {'subnet_id': self.subnet['id']})
        group = neutron.create('security_group')['id']
        neutron.create('security_group_rule', security_group_id=group, direction='ingress')
        neutron('ports/' + self.guest.port['id'], 'PUT', {'port': {'security_groups': [group]}})
        self.address = neutron.create('floatingip', floating_network_id=public['id'],
                                      port_id=self.guest.port['id'])['floating_ip_address']

    def hosts(self):
        return [agent['host'] for agent in self.neutron(self.path + '/l3-agents')['agents']]

    def runs_on(self, machine):
        return bool(namespaces(f'{machine.taps()}-router-{self.router["id"]}'))

    def move_to(self, machine, *others):
        """`others` may have it now. An old copy that still answers must not pass for the new one."""
        for agent in self.neutron(self.path + '/l3-agents')['agents']:
            self.neutron.delete(f'agents/{agent["id"]}/l3-routers/{self.router["id"]}')
        until('it stays on its host', lambda: not any(self.runs_on(m) for m in (machine, *others)), 30)
        query = f'agents?agent_type=L3%20agent&host={machine.host}'
        until('the host is not alive', lambda: self.neutron(query)['agents'][0]['alive'], 30)
        agent, = self.neutron(query)['agents']
        self.neutron(f'agents/{agent["id"]}/l3-routers', 'POST', {'router_id': self.router['id']})
        until('no traffic through ' + machine.host, lambda: self.runs_on(machine) and reachable(self.address), 30)

    def seconds_until_reachable(self):
        began = time.monotonic()
        check(not reachable(self.address), 'the fault stopped nothing')
        until('the floating IP does not come back', lambda: reachable(self.address), 30)
        return time.monotonic() - began
