#!/usr/bin/env tests/python
"""The calls that cloud-provider-openstack makes for Services of type LoadBalancer, with traffic after each change.

Controller sends what pkg/openstack/loadbalancer.go and loadbalancer_sg.go send, in their order."""
import dataclasses
import ssl

from testkit.balancer_lab import QUICK, Client, Octavia, serve
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import usable
from testkit.network_lab import Switch
from testkit.packet_lab import OUTSIDE, PacketLab

TIMEOUTS = {'timeout_client_data': 50000, 'timeout_member_connect': 5000, 'timeout_member_data': 50000,
            'timeout_tcp_inspect': 0}
report = Report()


@dataclasses.dataclass
class Service:
    name: str
    ports: list   # (protocol, port, node port)
    sources: tuple = ('0.0.0.0/0',)
    method: str = 'ROUND_ROBIN'
    health_port: int = 0   # externalTrafficPolicy: Local
    proxy: str = ''
    certificate: str = ''
    affinity: bool = False
    forwarded: bool = False
    balancer: str = ''   # The annotation with the load balancer's ID.

    @property
    def tag(self):
        return 'kube_service_kubernetes_default_' + self.name


class Controller(Octavia):
    """With create-monitor and manage-security-groups. `writes` counts what it changes in Octavia."""

    def __init__(self, lab, subnet, nodes):
        super().__init__(lab.neutron)
        self.lab, self.neutron, self.subnet, self.nodes, self.writes = lab, lab.neutron, subnet, nodes, 0

    def settle(self):
        self.writes += 1
        super().settle()

    @staticmethod
    def listener_body(service, index):
        protocol, port, _ = service.ports[index]
        body = {'name': f'listener_{index}_{service.tag}', 'protocol': protocol, 'protocol_port': port,
                'connection_limit': -1, 'tags': [service.tag], 'allowed_cidrs': list(service.sources), **TIMEOUTS}
        if service.forwarded:
            body |= {'protocol': 'HTTP', 'insert_headers': {'X-Forwarded-For': 'true'}}
        if service.certificate:
            body |= {'protocol': 'TERMINATED_HTTPS', 'default_tls_container_ref': service.certificate}
        return body

    @staticmethod
    def pool_body(service, index):
        protocol = 'HTTP' if service.forwarded or service.certificate else service.ports[index][0]
        return {'name': f'pool_{index}_{service.tag}', 'protocol': service.proxy or protocol,
                'lb_algorithm': service.method,
                **({'session_persistence': {'type': 'SOURCE_IP'}} if service.affinity else {})}

    @staticmethod
    def monitor_body(service, index):
        body = {'name': f'monitor_{index}_{service.tag}', **QUICK,
                'type': 'UDP-CONNECT' if service.ports[index][0] == 'UDP' else 'TCP'}
        http = {'type': 'HTTP', 'url_path': '/health', 'http_method': 'GET', 'expected_codes': '200'}
        return body | http if service.health_port else body

    def members(self, service, index):
        return [{'name': name, 'address': node.ip, 'protocol_port': service.ports[index][2], 'subnet_id': self.subnet,
                 **({'monitor_port': service.health_port} if service.health_port else {})}
                for name, node in self.nodes.items()]

    def listeners(self, service):
        return self('listeners?loadbalancer_id=' + service.balancer)['listeners']

    def pool_of(self, service, listener):
        pools = self('pools?loadbalancer_id=' + service.balancer)['pools']
        return next((pool for pool in pools if {'id': listener['id']} in pool['listeners']), None)

    def ensure(self, service):
        """Returns a client of the Service's external address."""
        check(self('', root='')['versions'][-1]['id'] >= 'v2.16')
        if service.certificate:
            check(self('secrets/' + service.certificate.split('/')[-1], root='key-manager/v1/')['status'] == 'ACTIVE')
        if service.balancer:
            self.path = 'loadbalancers/' + service.balancer
            self.reconcile(service)
        else:
            check(self('loadbalancers?name=' + service.tag)['loadbalancers'] == [])
            listeners = [self.listener_body(service, i) | {'default_pool': self.pool_body(service, i) | {
                'members': self.members(service, i), 'healthmonitor': self.monitor_body(service, i)}}
                for i in range(len(service.ports))]
            service.balancer = self.create('loadbalancers', 'loadbalancer', name=service.tag, provider='amphora',
                                           description='Kubernetes external service default/' + service.name,
                                           tags=[service.tag], vip_subnet_id=self.subnet, listeners=listeners)['id']
        balancer = self.state()
        floating = self.neutron('floatingips?port_id=' + balancer['vip_port_id'])['floatingips'] or [
            self.neutron.create('floatingip', floating_network_id=self.lab.public(), port_id=balancer['vip_port_id'],
                                description='Floating IP for Kubernetes external service')]
        if service.tag not in balancer['tags']:
            self.change(self.path, 'PUT', {'loadbalancer': {'tags': [*balancer['tags'], service.tag]}})
        self.ensure_group(service)
        return Client(self.lab, floating[0]['floating_ip_address'])

    def reconcile(self, service):
        present = {(each['protocol'], each['protocol_port']): each for each in self.listeners(service)}
        for index in range(len(service.ports)):
            body = self.listener_body(service, index)
            listener = present.pop((body['protocol'], body['protocol_port']), None) or self.create(
                'listeners', 'listener', loadbalancer_id=service.balancer, **body)
            if changes := {key: value for key, value in body.items() if key != 'name' and listener[key] != value}:
                self.change('listeners/' + listener['id'], 'PUT', {'listener': changes})
            self.ensure_monitor(service, index, self.ensure_pool(service, index, listener))
        for listener in present.values():
            if service.tag in listener['tags']:
                self.delete_listener(service, listener)

    def ensure_pool(self, service, index, listener):
        def keys(members):
            return {(m['name'], m['address'], m['protocol_port'], m.get('monitor_port')) for m in members}

        body, pool = self.pool_body(service, index), self.pool_of(service, listener)
        if pool and pool['protocol'] != body['protocol']:
            pool = self.change('pools/' + pool['id'], 'DELETE')
        if pool and pool['lb_algorithm'] != service.method:
            self.change('pools/' + pool['id'], 'PUT', {'pool': {'lb_algorithm': service.method}})
        pool = pool or self.create('pools', 'pool', listener_id=listener['id'], **body)
        path = f'pools/{pool["id"]}/members'
        if keys(self(path)['members']) != keys(self.members(service, index)):
            self.change(path, 'PUT', {'members': self.members(service, index)})
        return pool

    def ensure_monitor(self, service, index, pool):
        body = self.monitor_body(service, index)
        if pool['healthmonitor_id']:
            path = 'healthmonitors/' + pool['healthmonitor_id']
            monitor = self(path)['healthmonitor']
            if monitor['type'] == body['type']:
                settings = {key: body[key] for key in ('name', *QUICK)}
                if not settings.items() <= monitor.items():
                    self.change(path, 'PUT', {'healthmonitor': settings})
                return
            self.change(path, 'DELETE')
        self.create('healthmonitors', 'healthmonitor', pool_id=pool['id'], **body)

    def ensure_group(self, service):
        name = 'lb-sg-' + service.name
        group = (self.neutron('security-groups?name=' + name)['security_groups']
                 or [self.neutron.create('security_group', name=name)])[0]['id']
        cidr = self.neutron('subnets/' + self.subnet)['subnet']['cidr']
        wanted = {(protocol.lower(), port) for protocol, _, port in service.ports}
        wanted |= {('tcp', service.health_port)} if service.health_port else set()
        rules = {(rule['protocol'], rule['port_range_min']): rule['id']
                 for rule in self.neutron('security-group-rules?security_group_id=' + group)['security_group_rules']}
        for protocol, port in wanted - rules.keys():
            self.neutron.create('security_group_rule', security_group_id=group, direction='ingress', ethertype='IPv4',
                                protocol=protocol, port_range_min=port, port_range_max=port, remote_ip_prefix=cidr)
        for key in rules.keys() - wanted:
            self.neutron.delete('security-group-rules/' + rules[key])
        for node in self.nodes.values():
            groups = self.neutron('ports/' + node.port['id'])['port']['security_groups']
            if group not in groups:
                self.lab.update('ports', 'port', node.port, security_groups=[*groups, group])

    def delete_listener(self, service, listener):
        self.change('pools/' + self.pool_of(service, listener)['id'], 'DELETE')
        self.change('listeners/' + listener['id'], 'DELETE')

    def delete(self, service, cascade=True):
        self.path = 'loadbalancers/' + service.balancer
        balancer = self.state()
        others = [tag for tag in balancer['tags'] if tag != service.tag]
        stays = any(tag.startswith('kube_service_') for tag in others) or not balancer['name'].startswith('kube_')
        for floating in [] if stays else self.neutron('floatingips?port_id=' + balancer['vip_port_id'])['floatingips']:
            self.neutron.delete('floatingips/' + floating['id'])
        for listener in self.listeners(service) if stays or not cascade else []:
            if service.tag in listener['tags']:
                self.change('healthmonitors/' + self.pool_of(service, listener)['healthmonitor_id'], 'DELETE')
                self.delete_listener(service, listener)
        if stays:
            self.change(self.path, 'PUT', {'loadbalancer': {'tags': others or ['']}})
        else:
            check(self(self.path + '?cascade=true' * cascade, 'DELETE') is None and self(self.path) == 404)
        group = self.neutron('security-groups?name=lb-sg-' + service.name)['security_groups'][0]['id']
        for port in self.neutron('ports?security_groups=' + group)['ports']:
            self.lab.update('ports', 'port', port, security_groups=[g for g in port['security_groups'] if g != group])
        self.neutron.delete('security-groups/' + group)


def await_answers(names, *fetches):
    for fetch in fetches:
        until(f'{fetch} is not answered by {names}',
              lambda: all(fetch() in tuple(names) for _ in range(4)) and {fetch() for _ in range(8)} == set(names), 30)


def ensure(controller, service, **changes):
    """A second pass must find nothing to change, or the controller would rewrite it for ever."""
    vars(service).update(changes)
    client, writes = controller.ensure(service), controller.writes
    controller.ensure(service)
    check(controller.writes == writes, 'the controller finds a difference')
    return client


def test_life(controller, site):
    """a Service is created, follows its nodes, ports, source ranges and traffic policy, and is deleted"""
    service = Service('web', [('TCP', 80, 80), ('UDP', 80, 80)])
    client = ensure(controller, service)
    await_answers('ab', client.get, client.ask)
    node = controller.nodes.pop('b')
    ensure(controller, service, method='LEAST_CONNECTIONS')
    await_answers('a', client.get, client.ask)
    controller.nodes['b'] = node
    ensure(controller, service, method='ROUND_ROBIN', ports=[('UDP', 80, 80), ('TCP', 8080, 80)])
    await_answers('ab', lambda: client.get(8080), client.ask)
    check(client.get(80) == 'ConnectionRefusedError')
    ensure(controller, service, sources=['10.0.0.0/8'])
    check(client.get(8080, seconds=0.5) == client.ask(seconds=0.5) == 'TimeoutError')
    Client(controller.lab, node.ip, node).get(80, '/health/503')
    ensure(controller, service, sources=[OUTSIDE + '/32'], health_port=80)
    await_answers('a', lambda: client.get(8080), client.ask)
    ensure(controller, service, health_port=0)
    await_answers('ab', lambda: client.get(8080), client.ask)
    controller.delete(service)


def test_annotations(controller, site):
    """the annotations for the PROXY protocol, X-Forwarded-For and TLS, and session affinity"""
    service = Service('ingress', [('TCP', 80, 80)], affinity=True)
    client = ensure(controller, service)
    until('no affinity', lambda: {client.get() for _ in range(8)} in ({'a'}, {'b'}), 30)
    for proxy, version in ('PROXY', 'v1'), ('PROXYV2', 'v2'):
        ensure(controller, service, proxy=proxy, ports=[('TCP', 80, 81)], affinity=False)
        await_answers('ab', client.get)
        check(client.headers['Seen-Client'] == f'{version} {OUTSIDE}')
    ensure(controller, service, proxy='', forwarded=True, ports=[('TCP', 443, 80)],
           certificate=controller.certificate(site.dir, 'web.example'))
    context = ssl.create_default_context(cafile=site.dir + '/ca.pem')
    await_answers('ab', lambda: client.get(443, context=context, name='web.example'))
    check(client.headers['Seen-For'] == OUTSIDE)
    controller.delete(service, cascade=False)


def test_sharing(controller, site):
    """two Services share a load balancer that was made outside the cluster, which outlives them"""
    balancer = controller.create('loadbalancers', 'loadbalancer', name='ours', vip_subnet_id=controller.subnet)['id']
    one, two = (Service(f'shared{port}', [('TCP', port, 80)], balancer=balancer) for port in (80, 81))
    ensure(controller, one)
    client = ensure(controller, two)
    await_answers('ab', client.get, lambda: client.get(81))
    controller.delete(one)
    await_answers('ab', lambda: client.get(81))
    controller.delete(two)
    check([(each['id'], each['listeners']) for each in controller('loadbalancers')['loadbalancers']]
          == [(balancer, [])])


def main():
    require(report, 'Kubernetes Services', usable())
    with Switch() as site:
        lab = PacketLab(site)
        network = lab.neutron.create('network')
        subnet = lab.neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/24')['id']
        router = lab.neutron.create('router', external_gateway_info={'network_id': lab.public()})
        lab.neutron(f'routers/{router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet})
        nodes = {name: site.guest(lab.neutron, host, network) for name, host in zip('ab', (lab.one, lab.two))}
        for name, node in nodes.items():
            serve(site, node, name)
        for test in test_life, test_annotations, test_sharing:
            with report.test(test.__doc__):
                test(Controller(lab, subnet, dict(nodes)), site)
    report.exit()


if __name__ == '__main__':
    main()
