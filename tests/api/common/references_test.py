#!/usr/bin/env tests/python
"""Random requests to the network, load balancer and identity APIs keep two invariants: a refused request changes no
record, and no record refers to something that was deleted. SEED and STEPS choose another run."""
import collections
import json
import os
import random
import re

from testkit.cloud import Cloud, Report, check, until
from testkit.keystone import Session
from testkit.tenant import Caller

SEED, STEPS = int(os.environ.get('SEED', 1)), int(os.environ.get('STEPS', 400))
ID = re.compile(r'[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}')
GBP, LB = '/v2.0/grouppolicy/', '/v2/lbaas/'
# Kind: service, collection, and the bodies that make one. '$KIND' is the ID of a random record; '#' a small number.
KINDS = {
    'network': ('neutron', '/v2.0/networks', {}),
    'subnet': ('neutron', '/v2.0/subnets', {'network_id': '$network', 'ip_version': 4, 'cidr': '172.20.#.0/24'}),
    'port': ('neutron', '/v2.0/ports', {'network_id': '$network'},
             {'network_id': '$network', 'security_groups': ['$security_group']}),
    'router': ('neutron', '/v2.0/routers', {}, {'external_gateway_info': {'network_id': '$public'}}),
    'floatingip': ('neutron', '/v2.0/floatingips', {'floating_network_id': '$public', 'port_id': '$port'},
                   {'floating_network_id': '$public'}),
    'security_group': ('neutron', '/v2.0/security-groups', {'name': 'g#'}),
    'security_group_rule': ('neutron', '/v2.0/security-group-rules', {
        'security_group_id': '$security_group', 'direction': 'ingress', 'remote_group_id': '$security_group'}),
    'l3_policy': ('neutron', GBP + 'l3_policies', {'ip_pool': '192.168.#.0/24', 'subnet_prefix_length': 26},
                  {'ip_pool': '192.168.#.0/24', 'subnet_prefix_length': 26, 'routers': ['$router']}),
    'l2_policy': ('neutron', GBP + 'l2_policies', {'l3_policy_id': '$l3_policy'}, {'network_id': '$network'}),
    'policy_target_group': ('neutron', GBP + 'policy_target_groups', {}, {'l2_policy_id': '$l2_policy'}),
    'policy_target': ('neutron', GBP + 'policy_targets', {'policy_target_group_id': '$policy_target_group'}),
    'loadbalancer': ('octavia', LB + 'loadbalancers', {'vip_subnet_id': '$subnet'}, {'vip_port_id': '$port'},
                     {'vip_port_id': '$target_port'}),
    'listener': ('octavia', LB + 'listeners', {'loadbalancer_id': '$loadbalancer', 'protocol': 'TCP',
                                               'protocol_port': 80}),
    'pool': ('octavia', LB + 'pools', {'listener_id': '$listener', 'protocol': 'TCP', 'lb_algorithm': 'ROUND_ROBIN'}),
    'user': ('keystone', '/v3/users', {'name': 'u#'}),
    'group': ('keystone', '/v3/groups', {'name': 'g#'}),
    'role': ('keystone', '/v3/roles', {'name': 'r#'}),
    'credential': ('keystone', '/v3/credentials', {'type': 'cert', 'blob': 'x', 'user_id': '$user'}),
}
CHANGES = [
    ('neutron', 'PUT', '/v2.0/routers/$router/add_router_interface', {'subnet_id': '$subnet'}),
    ('neutron', 'PUT', '/v2.0/routers/$router/add_router_interface', {'port_id': '$port'}),
    ('neutron', 'PUT', '/v2.0/routers/$router/remove_router_interface', {'subnet_id': '$subnet'}),
    ('neutron', 'PUT', '/v2.0/floatingips/$floatingip', {'floatingip': {'port_id': '$port'}}),
    ('neutron', 'PUT', '/v2.0/ports/$port', {'port': {'security_groups': ['$security_group']}}),
    ('octavia', 'POST', LB + 'pools/$pool/members',
     {'member': {'address': '172.20.#.9', 'protocol_port': 80, 'subnet_id': '$subnet'}}),
    ('octavia', 'DELETE', LB + 'loadbalancers/$loadbalancer?cascade=true', None),
    ('keystone', 'PUT', '/v3/groups/$group/users/$user', None),
    ('keystone', 'PUT', '/v3/domains/default/groups/$group/roles/$role', None),
    ('keystone', 'PUT', '/v3/domains/default/users/$user/roles/$role', None),
    ('keystone', 'PUT', '/v3/roles/$role/implies/$role', None),
]


class World:
    def __init__(self, cloud):
        self.api, self.rng = Caller(cloud, Session(cloud).token), random.Random(SEED)
        self.born = {}  # By ID, so that a seed picks the same records whatever their IDs are.
        self.records = self.read()
        self.given = set(self.born)
        self.public = next(n['id'] for n in self.records['network'] if n['router:external'])

    def list(self, service, path):
        return next(value for value in self.api.do(service, 'GET', path).values() if isinstance(value, list))

    def read(self):
        records = {kind: self.list(service, path) for kind, (service, path, *_) in KINDS.items()}
        for kind in records.values():
            for record in sorted(kind, key=lambda record: record.get('created_at', '')):
                self.born.setdefault(record['id'], len(self.born))
        records['member'] = [member for pool in records['pool']
                             for member in self.list('octavia', f'{LB}pools/{pool["id"]}/members')]
        for name in 'role_assignments', 'role_inferences':
            records[name] = self.list('keystone', '/v3/' + name)
        return records

    def pick(self, found):
        if found[1] == 'public':
            return self.public
        kind, field = ('policy_target', 'port_id') if found[1] == 'target_port' else (found[1], 'id')
        own = sorted((r for r in self.records[kind] if r['id'] not in self.given), key=lambda r: self.born[r['id']])
        return (own and self.rng.choice(own)[field]) or '00000000-0000-4000-8000-000000000000'

    def draw(self):
        kind = self.rng.choice(list(KINDS))
        service, path, *bodies = KINDS[kind]
        request = self.rng.choices([(service, 'POST', path, {kind: self.rng.choice(bodies)}),
                                    (service, 'DELETE', f'{path}/${kind}', None), self.rng.choice(CHANGES)], (4, 4, 3))
        text = json.dumps(request[0]).replace('#', str(self.rng.randrange(9)))
        return json.loads(re.sub(r'\$(\w+)', self.pick, text))

    def dangling(self):
        deleted = set(self.born) - {record.get('id') for kind in self.records.values() for record in kind}
        return [(kind, record, gone) for kind, records in self.records.items() for record in records
                if (gone := deleted.intersection(ID.findall(json.dumps(record))))]

    def step(self, request):
        before, (status, answer) = self.records, self.api.send(*request)
        self.records = self.read()
        check(status < 500, (request, status, answer))
        if status >= 400:
            check(self.records == before, (request, [kind for kind in before if before[kind] != self.records[kind]]))
        check(not self.dangling(), (request, self.dangling()))
        return status, answer


report = Report()
with Cloud('--no-compute') as cloud:
    world = World(cloud)
    with report.test("a policy target stays while a load balancer uses its port", essential=True):
        def make(kind, **fields):
            return json.loads(world.step((KINDS[kind][0], 'POST', KINDS[kind][1], {kind: fields}))[1])[kind]
        target = make('policy_target', policy_target_group_id=make('policy_target_group')['id'])
        balancer = make('loadbalancer', vip_port_id=target['port_id'])
        deletion = 'neutron', 'DELETE', GBP + 'policy_targets/' + target['id']
        check(world.step(deletion)[0] == 409)
        world.step(('octavia', 'DELETE', LB + 'loadbalancers/' + balancer['id']))
        check(world.step(deletion)[0] == 204)

    with report.test('what a policy is mapped to stays, and a target forgets its deleted port'):
        l3 = make('l3_policy', ip_pool='192.168.200.0/24')
        twin = make('l3_policy', ip_pool='192.168.201.0/24', routers=l3['routers'])
        l2 = make('l2_policy', l3_policy_id=l3['id'])
        for path in 'routers/' + l3['routers'][0], 'networks/' + l2['network_id']:
            check(world.step(('neutron', 'DELETE', '/v2.0/' + path))[0] == 409)
        group = make('policy_target_group', l2_policy_id=l2['id'])
        target = make('policy_target', policy_target_group_id=group['id'])
        check(world.step(('neutron', 'DELETE', '/v2.0/ports/' + target['port_id']))[0] == 204)
        world.step(('neutron', 'PUT', f'/v2.0/routers/{l3["routers"][0]}/remove_router_interface',
                    {'subnet_id': group['subnets'][0]}))
        check(world.step(('neutron', 'DELETE', '/v2.0/subnets/' + group['subnets'][0]))[0] == 409)
        for kind, record in (('policy_target', target), ('policy_target_group', group), ('l2_policy', l2),
                             ('l3_policy', l3), ('l3_policy', twin)):
            check(world.step(('neutron', 'DELETE', f'{KINDS[kind][1]}/{record["id"]}'))[0] == 204, kind)
        check(world.step(('neutron', 'GET', '/v2.0/routers/' + l3['routers'][0]))[0] == 404)

    with report.test('an implicit network goes with the last policy that is mapped to it'):
        l3 = make('l3_policy', ip_pool='192.168.202.0/24')
        owner = make('l2_policy', l3_policy_id=l3['id'])
        heir = make('l2_policy', l3_policy_id=l3['id'], network_id=owner['network_id'])
        for l2, status in (owner, 200), (heir, 404):
            check(world.step(('neutron', 'DELETE', GBP + 'l2_policies/' + l2['id']))[0] == 204)
            check(world.step(('neutron', 'GET', '/v2.0/networks/' + owner['network_id']))[0] == status)
        check(world.step(('neutron', 'DELETE', GBP + 'l3_policies/' + l3['id']))[0] == 204)

    with report.test("a network stays while a share has a port on it, and so does that port"):
        network = make('network')['id']
        make('subnet', network_id=network, ip_version=4, cidr='172.21.0.0/24')
        share = world.api.do('manila', 'POST', '/v2/shares', {'share': {'size': 1, 'share_network_id': network}})
        path, ports = '/v2/shares/' + share['share']['id'], '/v2.0/ports?device_owner=manila:share'
        until('no host takes it', lambda: world.api.do('manila', 'GET', path)['share']['status'] == 'error')
        world.records = world.read()
        port, = world.list('neutron', ports)
        for held in 'networks/' + network, 'ports/' + port['id'], 'security-groups/' + port['security_groups'][0]:
            check(world.step(('neutron', 'DELETE', '/v2.0/' + held))[0] == 409, held)
        world.api.do('manila', 'DELETE', path)
        until('its port stays', lambda: not world.list('neutron', ports))
        check(world.step(('neutron', 'DELETE', '/v2.0/networks/' + network))[0] == 204)

    with report.test(f'{STEPS} random requests of seed {SEED}'):
        outcomes = collections.Counter()
        for _ in range(STEPS):
            request = world.draw()
            outcomes[request[1], world.step(request)[0]] += 1
        check(outcomes['DELETE', 204] > STEPS / 20 and outcomes['DELETE', 409] > STEPS / 100, outcomes)
report.exit()
