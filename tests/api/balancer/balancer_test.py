#!/usr/bin/env tests/python
"""Load balancers with real packets, on two hosts in namespaces. The second host has only the compute role."""
import http.client
import os
import signal
import socket
import ssl
import threading
import time

from testkit.balancer_lab import QUICK, Octavia, serve
from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.failover_lab import EXTERNAL, set_links
from testkit.guest_net import run, usable
from testkit.network_lab import NetworkHost, Neutron, Switch, namespaces

NASTY = '''a" 'b' } { # $X \\ %[src]'''
report = Report()


def haproxies(directory):
    """Those that serve load balancers of the nodes below a directory."""
    return run('pgrep', '-af', f'haproxy .*{directory}.*/network/balancer-').stdout.splitlines()


class Lab(Octavia):
    def __init__(self, site):
        self.site, self.machines = site, [NetworkHost(site, 1), NetworkHost(site, 2)]
        first, second = self.machines
        token = first.form('init', '--roles', 'control,proxy,storage,compute', *EXTERNAL,
                           *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
        first.start()
        second.form('join', token, '--roles', 'compute')
        second.start()
        self.neutron = neutron = Neutron(first)
        super().__init__(neutron)
        self.public, network = neutron.network('public')['id'], neutron.create('network')
        self.subnet = neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/24')['id']
        router = neutron.create('router', external_gateway_info={'network_id': self.public})
        neutron(f'routers/{router["id"]}/add_router_interface', 'PUT', {'subnet_id': self.subnet})
        self.guests = [site.guest(neutron, machine, network) for machine in self.machines]
        group = neutron.create('security_group')['id']
        neutron.create('security_group_rule', security_group_id=group, direction='ingress')
        for guest in self.guests:
            neutron('ports/' + guest.port['id'], 'PUT', {'port': {'security_groups': [group]}})
        self.servers = [serve(site, guest, name) for guest, name in zip(self.guests, 'ab')]
        self.members = [{'address': g.ip, 'protocol_port': 80, 'subnet_id': self.subnet} for g in self.guests]

    def get(self, port=80, path='/', **headers):
        connection = http.client.HTTPConnection(self.address, port, timeout=2)
        try:
            connection.request('GET', path, headers=headers)
            answer = connection.getresponse()
            return answer.read().decode() if answer.status == 200 else answer.getheader('Location', answer.status)
        except OSError as error:
            return repr(error)
        finally:
            connection.close()

    def ask(self):
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.settimeout(2)
            udp.sendto(b'?', (self.address, 80))
            return udp.recv(10).decode()

    def test_service(self):
        """a fully populated load balancer gives TCP, HTTP and UDP through a floating IP"""
        check(self('', root='')['versions'][-1]['id'] == 'v2.22' and not self('loadbalancers?name=k')['loadbalancers'])
        listeners = [{'name': NASTY + '\n', 'protocol': protocol, 'protocol_port': port, 'connection_limit': -1,
                      'allowed_cidrs': ['0.0.0.0/0'], 'tags': ['k'], 'default_pool': {
                          'protocol': protocol, 'lb_algorithm': 'ROUND_ROBIN', 'members': self.members,
                          'healthmonitor': {'type': kind, **QUICK}}}
                     for protocol, port, kind in (('HTTP', 80, 'HTTP'), ('TCP', 81, 'TCP'), ('UDP', 80, 'UDP-CONNECT'))]
        self.lb = self.create('loadbalancers', 'loadbalancer', name='k', provider='amphora', listeners=listeners,
                              vip_subnet_id=self.subnet, tags=['k'])
        self.listener, self.pool = self.lb['listeners'][0]['id'], self.lb['listeners'][0]['default_pool_id']
        check(len(self('listeners?loadbalancer_id=' + self.lb['id'])['listeners']) == 3)
        self.address = self.neutron.create('floatingip', floating_network_id=self.public,
                                           port_id=self.lb['vip_port_id'])['floating_ip_address']
        until('no answer', lambda: self.get() in ('a', 'b'), 30)
        for fetch in self.get, lambda: self.get(81), self.ask:
            until('not balanced', lambda: {fetch(), fetch()} == {'a', 'b'}, 5)
        self.change('pools/' + self.lb['listeners'][2]['default_pool_id'], 'PUT',
                    {'pool': {'lb_algorithm': 'LEAST_CONNECTIONS', 'session_persistence': {'type': 'SOURCE_IP'}}})
        check(len({self.ask() for _ in range(4)}) == 1, 'not persistent')

    def test_policies(self):
        """L7 policies match in order, and their text stays text"""
        header = {'type': 'HEADER', 'key': 'X-$#', 'compare_type': 'EQUAL_TO', 'value': NASTY}
        url = 'http://example.org/"\'{}#$%20%[src]'
        for fields in ({'action': 'REDIRECT_TO_URL', 'redirect_url': url, 'rules': [header]},
                       {'action': 'REJECT', 'rules': [
                           {'type': 'FILE_TYPE', 'compare_type': 'EQUAL_TO', 'value': 'jpg'},
                           {'type': 'HOST_NAME', 'compare_type': 'ENDS_WITH', 'value': '.org'}]}):
            policy = self.create('l7policies', 'l7policy', listener_id=self.listener, **fields)
        check(self.get(80, '/a.b.jpg', Host='x.org:80', **{'X-$#': NASTY}) == url)
        check(self.get(80, '/a.b.jpg', Host='x.org:80') == 403 and self.get(80, '/jpg', Host='x.org') in ('a', 'b'))
        check(self(f'l7policies/{policy["id"]}/rules', 'POST', {'rule': header | {'value': 'a\nb'}}) == 400)

    def test_tls(self):
        """a compute-only host terminates TLS with a certificate of the key manager"""
        ref = self.certificate(self.site.dir, 'web')
        self.create('listeners', 'listener', loadbalancer_id=self.lb['id'], protocol='TERMINATED_HTTPS',
                    protocol_port=443, default_pool_id=self.pool, default_tls_container_ref=ref)
        context = ssl.create_default_context(cafile=self.site.dir + '/ca.pem')
        context.check_hostname = False
        while self.state()['host'] != self.machines[1].host:
            self(self.path + '/failover', 'PUT')
            self.settle()
        until('no answer after the move', lambda: self.get() in ('a', 'b'), 30)
        connection = http.client.HTTPSConnection(self.address, timeout=5, context=context)
        connection.request('GET', '/')
        check(connection.getresponse().read() in (b'a', b'b'))

    def test_reconfiguration(self):
        """reconfigurations under load fail no request"""
        self('pools/' + self.pool, 'PUT', {'pool': {'lb_algorithm': 'SOURCE_IP_PORT'}})
        answers, done = set(), threading.Event()

        def load():
            while not done.is_set():
                answers.update((self.get(), self.get(81)))

        client = threading.Thread(target=load)
        client.start()
        try:
            for i in range(10):
                self(f'pools/{self.pool}/members', 'PUT', {'members': [m | {'weight': i + 2} for m in self.members]})
                self.settle()
        finally:
            done.set()
            client.join()
        check(answers == {'a', 'b'}, answers)

    def test_dead_member(self):
        """traffic avoids a dead member, also in a new HAProxy after it and its agent were killed"""
        self.servers[0].kill()
        members = [f'pools/{pool["id"]}/members?operating_status=ERROR' for pool in self.lb['pools']]
        until('it is not seen to be dead', lambda: all(len(self(path)['members']) == 1 for path in members), 30)
        check(self.state()['operating_status'] == 'DEGRADED')
        host = self.machines[1]
        host.process.kill()
        check(self.get() == 'b', 'no traffic without the agent')
        for pid in run('ip', 'netns', 'pids', f'{host.taps()}-lb-{self.lb["id"]}').stdout.split():
            os.kill(int(pid), signal.SIGKILL)
        sticky = {'session_persistence': {'type': 'APP_COOKIE', 'cookie_name': '$#'}}
        self('pools/' + self.pool, 'PUT', {'pool': sticky})
        host.process.start()
        self.settle()
        until('no answer', lambda: self.get() == 'b', 30)
        check({answer for _ in range(6) for answer in (self.get(), self.get(81), self.ask())} == {'b'})
        until('no statistics', lambda: self(self.path + '/stats')['stats']['total_connections'] > 0, 30)

    def test_host_failure(self):
        """it resumes on the other host when its own is cut off, and that one stops"""
        lost = self.machines[1]
        check(haproxies(lost.data) and self.get() == 'b')   # So it has statistics to report.
        set_links(lost, 'down')
        self.servers[0] = serve(self.site, self.guests[0], 'a')
        began = time.monotonic()
        until('it does not move',
              lambda: self.state()['host'] != lost.host and self.state()['provisioning_status'] == 'ACTIVE', 30)
        print(f'# ACTIVE on the other host after {time.monotonic() - began:.1f} s')
        until('the host is not fenced', lambda: not namespaces(lost.taps() + '-lb-'), 30)
        until('its HAProxy waits for the control store', lambda: not haproxies(lost.data), 5)
        set_links(lost, 'up')
        until('no answer', lambda: self.get() == 'a', 30)

    def test_delete(self):
        """only a cascade deletes it with its parts, its port and its namespace"""
        check(self(self.path, 'DELETE') == 400 and self(self.path + '?cascade=true', 'DELETE') is None)
        check(not self('pools')['pools'] and not self.neutron('ports?device_owner=Octavia')['ports'])
        until('it stays', lambda: not [name for name in os.listdir('/run/netns') if self.lb['id'] in name], 30)
        until('its HAProxy stays', lambda: not haproxies(self.site.dir), 30)


def main():
    require(report, 'load balancers', usable())
    with Switch() as site:
        lab = Lab(site)
        run_each(report, (test for name, test in vars(Lab).items() if name.startswith('test_')), lab)
        if report.failed:
            print(*('# ' + line for m in lab.machines for line in m.logged('warn')[-10:]), sep='')
    with report.test('no HAProxy is left behind'):
        check(not haproxies(site.dir), haproxies(site.dir))
    report.exit()


if __name__ == '__main__':
    main()
