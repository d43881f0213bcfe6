#!/usr/bin/env tests/python
"""The placement service: the rows of docs/api/placement.md, by plain HTTP and by the stock client."""
import json
import os
import uuid

from testkit import stock
from testkit.cloud import PASSWORD, Cloud, Report, check
from testkit.nova import Api, demo_of

Api.RANKS['placement'] = 6
report = Report()


class Placement:
    """Requests in the newest microversion, unless one is named."""

    def __init__(self, api):
        self.api = api

    def ok(self, status, method, path, body=None, version='1.39', **options):
        return self.api.ok(status, method, '//' + path.lstrip('/'), body, version=version, service='placement', **options)

    def provider(self, name, parent=None, aggregates=(), traits=(), **inventories):
        body = {'name': name, 'uuid': str(uuid.uuid4())}
        if parent:
            body['parent_provider_uuid'] = parent
        p = self.ok(200, 'POST', '/resource_providers', body)
        path = '/resource_providers/' + p['uuid']
        if inventories:
            self.ok(200, 'PUT', path + '/inventories', {'resource_provider_generation': 0, 'inventories': {
                k: v if isinstance(v, dict) else {'total': v, 'max_unit': v} for k, v in inventories.items()}})
        if traits:
            self.ok(200, 'PUT', path + '/traits', {'resource_provider_generation': self.generation(p['uuid']), 'traits': list(traits)})
        if aggregates:
            self.ok(200, 'PUT', path + '/aggregates', {'resource_provider_generation': self.generation(p['uuid']), 'aggregates': list(aggregates)})
        return p['uuid']

    def generation(self, provider):
        return self.ok(200, 'GET', '/resource_providers/' + provider)['generation']

    def candidates(self, query, **options):
        return self.ok(200, 'GET', '/allocation_candidates?' + query, **options)


def error(answer, status, code='placement.undefined_code', *words):
    e = answer['errors'][0]
    check(e['status'] == status and e['code'] == code and e['request_id'].startswith('req-') and all(w in e['detail'] for w in words), answer)


def test_http(p, demo):
    with report.test('placement: versions, errors, methods and types are told apart'):
        v = p.ok(200, 'GET', '/', version=None, headers={'X-Auth-Token': ''})['versions'][0]
        check((v['id'], v['min_version'], v['max_version']) == ('v1.0', '1.0', '1.39'), v)
        check([s['endpoints'][0]['url'] for s in p.api.catalog if s['type'] == 'placement'] == ['http://127.0.0.1:%d' % (p.api.cloud.base + 6)])
        error(p.ok(404, 'GET', '/barnabas'), 404)
        check('code' not in p.ok(404, 'GET', '/barnabas', version='1.22')['errors'][0])
        error(p.ok(405, 'DELETE', '/resource_providers'), 405)
        check(p.api.headers['Allow'] == 'GET, POST')
        p.ok(406, 'GET', '/resource_providers', headers={'Accept': 'text/plain'})
        p.ok(415, 'POST', '/resource_providers', raw=b'x', headers={'Content-Type': 'text/plain'})
        check(p.ok(406, 'GET', '/resource_providers', version='1.40')['errors'][0]['max_version'] == '1.39')
        p.ok(404, 'GET', '/traits', version='1.5')
        p.ok(401, 'GET', '/resource_providers', headers={'X-Auth-Token': 'x'})
        Placement(demo).ok(403, 'GET', '/resource_providers')


def test_providers(p, demo):
    with report.test('placement: providers are a tree, with names of their own'):
        root = p.provider('root', VCPU=8)
        child = p.provider('child', parent=root)
        one = p.ok(200, 'GET', '/resource_providers/' + child)
        check(one['parent_provider_uuid'] == root and one['root_provider_uuid'] == root and len(one['links']) == 6, one)
        check('Last-Modified' in p.api.headers and p.api.headers['Cache-Control'] == 'no-cache')
        check(set(p.ok(200, 'GET', '/resource_providers/' + child, version='1.0')) == {'uuid', 'name', 'generation', 'links'})
        check([r['uuid'] for r in p.ok(200, 'GET', '/resource_providers?in_tree=%s&name=child' % root)['resource_providers']] == [child])
        check([r['uuid'] for r in p.ok(200, 'GET', '/resource_providers?resources=VCPU:8')['resource_providers']] == [root])
        error(p.ok(409, 'POST', '/resource_providers', {'name': 'root'}), 409, 'placement.duplicate_name', 'name: root')
        error(p.ok(400, 'POST', '/resource_providers', {'name': 'x', 'parent_provider_uuid': str(uuid.uuid4())}), 400)
        error(p.ok(400, 'PUT', '/resource_providers/' + root, {'name': 'root', 'parent_provider_uuid': child}), 400, 'placement.undefined_code', 'loop')
        error(p.ok(409, 'DELETE', '/resource_providers/' + root), 409, 'placement.resource_provider.cannot_delete_parent')
        moved = p.ok(200, 'PUT', '/resource_providers/' + child, {'name': 'grown', 'parent_provider_uuid': None})
        check(moved['root_provider_uuid'] == child and moved['name'] == 'grown', moved)
        for bad in ('?moon=1', '?uuid=x', '?resources=VCPU', '?resources=MOON:1', '?required=', '?required=MOON', '?member_of=x'):
            p.ok(400, 'GET', '/resource_providers' + bad)
        p.ok(204, 'DELETE', '/resource_providers/' + child)
        p.ok(404, 'DELETE', '/resource_providers/' + child)
        p.ok(204, 'DELETE', '/resource_providers/' + root)


def test_allocations(p, demo):
    with report.test('placement: inventories and allocations, guarded by generations'):
        a = p.provider('a', VCPU={'total': 4, 'allocation_ratio': 2.0}, MEMORY_MB={'total': 1000, 'reserved': 100, 'step_size': 10, 'min_unit': 10})
        path, consumer, other = '/resource_providers/' + a, str(uuid.uuid4()), str(uuid.uuid4())
        error(p.ok(409, 'PUT', path + '/inventories', {'resource_provider_generation': 0, 'inventories': {}}), 409, 'placement.concurrent_update')
        p.ok(400, 'POST', path + '/inventories', {'resource_class': 'DISK_GB', 'total': 0})
        p.ok(400, 'POST', path + '/inventories', {'resource_class': 'MOON', 'total': 1})
        p.ok(201, 'POST', path + '/inventories', {'resource_class': 'DISK_GB', 'total': 10})
        p.ok(409, 'POST', path + '/inventories', {'resource_class': 'DISK_GB', 'total': 10})

        def body(generation=None, **resources):
            return {'allocations': {a: {'resources': resources}} if resources else {}, 'project_id': demo.project, 'user_id': demo.user,
                    'consumer_generation': generation, 'consumer_type': 'INSTANCE'}
        p.ok(204, 'PUT', '/allocations/' + consumer, body(VCPU=8, MEMORY_MB=500))
        mine = p.ok(200, 'GET', '/allocations/' + consumer)
        check(mine['allocations'][a]['resources'] == {'VCPU': 8, 'MEMORY_MB': 500} and mine['consumer_type'] == 'INSTANCE', mine)
        error(p.ok(409, 'PUT', '/allocations/' + consumer, body(VCPU=1)), 409, 'placement.concurrent_update', 'consumer generation conflict')
        for resources, word in (({'VCPU': 1}, 'exceed the capacity'), ({'MEMORY_MB': 15}, 'violate'), ({'VGPU': 1}, 'invalid'), ({'MEMORY_MB': 410}, 'exceed')):
            error(p.ok(409, 'PUT', '/allocations/' + other, body(**resources)), 409, 'placement.undefined_code', word)
        error(p.ok(409, 'DELETE', path + '/inventories/VCPU'), 409, 'placement.concurrent_update', 'in use')
        error(p.ok(409, 'DELETE', path), 409, 'placement.resource_provider.inuse')
        check(p.ok(200, 'GET', path + '/usages')['usages'] == {'VCPU': 8, 'MEMORY_MB': 500, 'DISK_GB': 0})
        check(list(p.ok(200, 'GET', path + '/allocations')['allocations']) == [consumer])
        check(p.ok(200, 'GET', '/usages?project_id=' + demo.project)['usages'] == {'INSTANCE': {'consumer_count': 1, 'VCPU': 8, 'MEMORY_MB': 500}})
        check(Placement(demo).ok(200, 'GET', '/usages?project_id=' + demo.project, version='1.9')['usages'] == {'VCPU': 8, 'MEMORY_MB': 500})
        Placement(demo).ok(403, 'GET', '/usages?project_id=' + p.api.project)
        # Two exchange all that there is, in one request.
        p.ok(204, 'POST', '/allocations', {consumer: body(mine['consumer_generation'], MEMORY_MB=400), other: body(VCPU=8, MEMORY_MB=500)})
        check(p.ok(200, 'GET', path + '/usages')['usages'] == {'VCPU': 8, 'MEMORY_MB': 900, 'DISK_GB': 0})
        p.ok(204, 'PUT', '/allocations/' + consumer, body(mine['consumer_generation'] + 1))
        check(p.ok(200, 'GET', '/allocations/' + consumer) == {'allocations': {}})
        p.ok(204, 'DELETE', '/allocations/' + other)
        p.ok(404, 'DELETE', '/allocations/' + other)
        old = {'allocations': [{'resource_provider': {'uuid': a}, 'resources': {'VCPU': 1}}]}
        p.ok(204, 'PUT', '/allocations/' + consumer, old, version='1.7')
        p.ok(400, 'PUT', '/allocations/' + consumer, old, version='1.8')
        p.ok(204, 'DELETE', '/allocations/' + consumer)
    with report.test('placement: the reshaper moves an inventory with what is taken of it'):
        b = p.provider('b', parent=a)
        p.ok(204, 'PUT', '/allocations/' + consumer, body(VCPU=2, MEMORY_MB=100))
        generation = p.ok(200, 'GET', '/allocations/' + consumer)['consumer_generation']
        left = {k: v for k, v in p.ok(200, 'GET', path + '/inventories')['inventories'].items() if k != 'VCPU'}
        inventories = {a: {'resource_provider_generation': p.generation(a), 'inventories': left},
                       b: {'resource_provider_generation': p.generation(b), 'inventories': {'VCPU': {'total': 4}}}}
        error(p.ok(409, 'POST', '/reshaper', {'inventories': inventories, 'allocations': {}}), 409, 'placement.inventory.inuse')
        moved = dict(body(generation), allocations={a: {'resources': {'MEMORY_MB': 100}}, b: {'resources': {'VCPU': 2}}})
        p.ok(204, 'POST', '/reshaper', {'inventories': inventories, 'allocations': {consumer: moved}})
        check(p.ok(200, 'GET', '/resource_providers/%s/usages' % b)['usages'] == {'VCPU': 2})
        p.ok(204, 'DELETE', '/allocations/' + consumer)
        for provider in (b, a):
            p.ok(204, 'DELETE', '/resource_providers/' + provider)


def test_names(p, demo):
    with report.test('placement: traits and resource classes'):
        check('HW_CPU_X86_AVX2' in p.ok(200, 'GET', '/traits')['traits'])
        p.ok(201, 'PUT', '/traits/CUSTOM_GOLD')
        p.ok(204, 'PUT', '/traits/CUSTOM_GOLD')
        check(p.ok(200, 'GET', '/traits?name=startswith:CUSTOM')['traits'] == ['CUSTOM_GOLD'])
        check(p.ok(200, 'GET', '/traits?name=in:CUSTOM_GOLD,MOON,COMPUTE_NODE')['traits'] == ['COMPUTE_NODE', 'CUSTOM_GOLD'])
        a = p.provider('gold', traits=['CUSTOM_GOLD'])
        check(p.ok(200, 'GET', '/traits?associated=true')['traits'] == ['CUSTOM_GOLD'])
        p.ok(409, 'DELETE', '/traits/CUSTOM_GOLD')
        p.ok(400, 'DELETE', '/traits/COMPUTE_NODE')
        p.ok(400, 'PUT', '/traits/custom_gold')
        p.ok(204, 'DELETE', '/resource_providers/%s/traits' % a)
        p.ok(204, 'DELETE', '/traits/CUSTOM_GOLD')
        p.ok(404, 'GET', '/traits/CUSTOM_GOLD')
        p.ok(201, 'POST', '/resource_classes', {'name': 'CUSTOM_IRON'}, version='1.2')
        check('CUSTOM_IRON' in [c['name'] for c in p.ok(200, 'GET', '/resource_classes')['resource_classes']])
        p.ok(200, 'PUT', '/resource_classes/CUSTOM_IRON', {'name': 'CUSTOM_STEEL'}, version='1.6')
        p.ok(204, 'PUT', '/resource_classes/CUSTOM_STEEL')
        p.ok(400, 'DELETE', '/resource_classes/VCPU')
        p.ok(204, 'DELETE', '/resource_classes/CUSTOM_STEEL')
        p.ok(204, 'DELETE', '/resource_providers/' + a)


def test_candidates(p, demo):
    with report.test('placement: candidates from trees, from shared storage, in groups'):
        aggregate, made = str(uuid.uuid4()), []
        one = p.provider('one', aggregates=[aggregate], traits=['HW_CPU_X86_AVX2'], VCPU=8, MEMORY_MB=1000)
        cards = [p.provider('card%d' % i, parent=one, VGPU=2) for i in range(2)]
        two = p.provider('two', VCPU=4, MEMORY_MB=1000, DISK_GB=100)
        shared = p.provider('shared', aggregates=[aggregate], traits=['MISC_SHARES_VIA_AGGREGATE'], DISK_GB=1000)
        made += cards + [one, two, shared]
        answer = p.candidates('resources=VCPU:1,DISK_GB:10')
        ways = [c['allocations'] for c in answer['allocation_requests']]
        check(len(ways) == 2 and {one: {'resources': {'VCPU': 1}}, shared: {'resources': {'DISK_GB': 10}}} in ways and
              {two: {'resources': {'VCPU': 1, 'DISK_GB': 10}}} in ways, ways)
        check(set(answer['provider_summaries']) == {one, two, shared, *cards}, answer)
        check(answer['provider_summaries'][one]['resources']['VCPU'] == {'capacity': 8, 'used': 0})

        def count(query, **options):
            return len(p.candidates(query, **options)['allocation_requests'])
        check(count('resources=VCPU:1,DISK_GB:10&limit=1') == 1 and count('resources=VCPU:5') == 1 and count('resources=VCPU:9') == 0)
        check(count('resources=VCPU:1&required=HW_CPU_X86_AVX2') == 1 and count('resources=VCPU:1&required=!HW_CPU_X86_AVX2') == 1)
        check(count('resources=VCPU:1&in_tree=' + cards[0]) == 1 and count('resources=VCPU:1&member_of=' + aggregate) == 1)
        check(count('resources=VCPU:1,VGPU:1') == 2 and count('resources=VCPU:1,VGPU:1', version='1.28') == 0)
        groups = 'resources=VCPU:1&resources1=VGPU:1&resources2=VGPU:1&group_policy='
        check(count(groups + 'none') == 4 and count(groups + 'isolate') == 2)
        check(count('resources_A=VCPU:1&resources_B=VGPU:2&group_policy=none&same_subtree=_A,_B') == 2)
        check(count('resources_A=VGPU:1&resources_B=VGPU:1&group_policy=isolate&same_subtree=_A,_B') == 0)
        check(p.candidates('resources_A=VGPU:1&limit=1')['allocation_requests'][0]['mappings'].keys() == {'_A'})
        check(isinstance(p.candidates('resources=VCPU:1', version='1.10')['allocation_requests'][0]['allocations'], list))
        for bad in ('', 'resources=MOON:1', 'resources=VCPU:0', 'required=COMPUTE_NODE', 'resources1=VCPU:1&resources2=VCPU:1', 'resources=VCPU:1&limit=0',
                    'resources=VCPU:1&required=COMPUTE_NODE,!COMPUTE_NODE', 'resources=VCPU:1&same_subtree=_X', 'resources=VCPU:1&moon=1', 'resources=VCPU:1&in_tree=x'):
            p.ok(400, 'GET', '/allocation_candidates?' + bad)
        for provider in made:
            p.ok(204, 'DELETE', '/resource_providers/' + provider)


def test_client(p, demo):
    if stock.openstack(['resource', 'provider', '--help'], dict(os.environ)).returncode:
        report.skip('placement: the stock client', 'python3-osc-placement is not installed')
        return
    with report.test('placement: the stock client'):
        env = dict(os.environ, OS_AUTH_URL='http://127.0.0.1:%d/v3' % p.api.cloud.base, OS_USERNAME='admin', OS_PASSWORD=PASSWORD, OS_PROJECT_NAME='admin',
                   OS_USER_DOMAIN_NAME='Default', OS_PROJECT_DOMAIN_NAME='Default', OS_IDENTITY_API_VERSION='3', OS_PLACEMENT_API_VERSION='1.29')

        def run(*command):
            done = stock.openstack([*command, '-f', 'json'], env, text=True)
            check(done.returncode == 0, '%s: %s%s' % (' '.join(command), done.stdout, done.stderr))
            return json.loads(done.stdout) if done.stdout.strip() else None
        host = run('resource', 'provider', 'create', 'host')['uuid']
        run('resource', 'provider', 'inventory', 'set', host, '--resource', 'VCPU=4', '--resource', 'MEMORY_MB=1000')
        found = run('allocation', 'candidate', 'list', '--resource', 'VCPU=2')
        check([(c['resource provider'], c['allocation']) for c in found] == [(host, 'VCPU=2')], found)
        run('resource', 'provider', 'allocation', 'set', str(uuid.uuid4()), '--allocation', 'rp=%s,VCPU=2' % host, '--project-id', demo.project, '--user-id', demo.user)
        check({u['resource_class']: u['usage'] for u in run('resource', 'provider', 'usage', 'show', host)} == {'VCPU': 2, 'MEMORY_MB': 0})


if __name__ == '__main__':
    only = os.environ.get('ONLY', '').split()
    with Cloud('--no-compute') as cloud:   # Its own provider would be a candidate, too.
        p, demo = Placement(Api(cloud)), demo_of(cloud)
        for name, test in list(globals().items()):
            if name.startswith('test_') and (not only or name[5:] in only):
                test(p, demo)
    report.exit()
