"""A project's networks, routers and security groups, for tests that compare a restored server with its original."""
from testkit.server_points import port_of

RULE_FIELDS = 'direction', 'ethertype', 'protocol', 'port_range_min', 'port_range_max', 'remote_ip_prefix'


class Networking:
    """`api` is a testkit.nova.Api, and a `kind` is a word such as 'security_group'."""

    def __init__(self, api):
        self.api = api

    def call(self, status, method, kind, path='', body=None):
        return self.api.ok(status, method, f'//v2.0/{kind}s'.replace('_', '-') + path, body, service='network')

    def make(self, kind, **fields):
        return self.call(201, 'POST', kind, body={kind: fields})[kind]['id']

    def show(self, kind, thing):
        return self.call(200, 'GET', kind, '/' + thing)[kind]

    def own(self, kind):
        return self.call(200, 'GET', kind, '?project_id=' + self.api.project)[kind + 's']

    def change(self, kind, thing, **fields):
        self.call(200, 'PUT', kind, '/' + thing, {kind: fields})

    def delete(self, kind, thing):
        self.call(204, 'DELETE', kind, '/' + thing)

    def network(self, name, cidr, **fields):
        """Returns the network and its subnet."""
        network = self.make('network', name=name, **fields)
        return network, self.make('subnet', network_id=network, cidr=cidr, ip_version=4, name=name + '-v4')

    def connect(self, router, subnet, action='add'):
        self.call(200, 'PUT', 'router', f'/{router}/{action}_router_interface', {'subnet_id': subnet})

    def allow(self, group, port, **fields):
        return self.make('security_group_rule', security_group_id=group, direction='ingress', protocol='tcp',
                         port_range_min=port, port_range_max=port, **fields)

    def closed_group(self, name):
        group = self.make('security_group', name=name)
        for rule in self.show('security_group', group)['security_group_rules']:
            self.delete('security_group_rule', rule['id'])
        return group

    def rules(self, group):
        """A rule's remote group is given by its name, without the suffix of a copy."""
        def remote(rule):
            named = rule['remote_group_id'] and self.show('security_group', rule['remote_group_id'])['name']
            return named and named.removesuffix('-restored')
        return {(*(rule[name] for name in RULE_FIELDS), remote(rule))
                for rule in self.show('security_group', group)['security_group_rules']}

    def routers_of(self, network):
        ports = self.call(200, 'GET', 'port', f'?network_id={network}&device_owner=network:router_interface')['ports']
        return [self.show('router', port['device_id']) for port in ports]

    def exposure(self, server):
        """All that decides whom the server's one port can talk to."""
        port = port_of(self.api, server)
        return {'rules': set().union(*(self.rules(group) for group in port['security_groups'])),
                'port_security': port['port_security_enabled'], 'up': port['admin_state_up'],
                'gateways': [bool(router['external_gateway_info']) for router in self.routers_of(port['network_id'])]}
