#!/usr/bin/env tests/python
"""The server service (Nova v2.1): what needs no guest to run; the rows of docs/api/server.md, by plain HTTP and by the stock client."""
import base64
import json
import os
import time

from testkit import stock
from testkit.cloud import Cloud, Report, check, until, until_seen
from testkit.nova import Api, image

report = Report()


def test_versions(cloud, admin):
    with report.test('nova: versions are found as clients look for them'):
        nobody = {'X-Auth-Token': ''}
        versions = admin.ok(200, 'GET', '//', headers=nobody)['versions']
        check([v['id'] for v in versions] == ['v2.0', 'v2.1'] and versions[1]['min_version'] == '2.1', versions)
        for v in versions:
            path = v['links'][0]['href'].split('/', 3)[3]
            one = admin.ok(200, 'GET', '//' + path, headers=nobody)['version']
            check(one['id'] == v['id'] and one['links'] == v['links'], one)
        check(admin.ok(200, 'GET', '', headers=nobody)['version']['id'] == 'v2.1')
        url = [s['endpoints'][0]['url'] for s in admin.catalog if s['type'] == 'compute']
        check(url == ['http://127.0.0.1:%d/v2.1' % (cloud.base + 5)], url)
    with report.test('nova: microversions by either header, and errors in words'):
        admin.ok(200, 'GET', '/extensions')
        check(admin.headers['X-OpenStack-Nova-API-Version'] == '2.1' and admin.headers['OpenStack-API-Version'] == 'compute 2.1')
        check(admin.headers['X-Openstack-Request-Id'].startswith('req-'))
        admin.ok(200, 'GET', '/extensions', headers={'X-OpenStack-Nova-API-Version': '2.60'})
        check(admin.headers['X-OpenStack-Nova-API-Version'] == '2.60')
        admin.ok(200, 'GET', '/%s/extensions/os-consoles' % admin.project, version='2.42')
        check(admin.headers['X-OpenStack-Nova-API-Version'] == '2.42')
        for version, status in (('2.0', 406), ('2.999', 406), ('3.1', 406), ('two', 400)):
            answer = admin.ok(status, 'GET', '/extensions', version=version)
            check(next(iter(answer.values()))['code'] == status, answer)
        admin.ok(200, 'GET', '//v2/extensions', version='2.42')   # Has none.
        check(admin.headers['X-OpenStack-Nova-API-Version'] == '2.1')
        admin.ok(401, 'GET', '/extensions', headers={'X-Auth-Token': 'no'})
        check('itemNotFound' in admin.ok(404, 'GET', '/nothing'))


def demo_of(cloud):
    """The demo user, who is no admin."""
    with open(os.path.join(cloud.data, 'openrc-demo')) as f:
        return Api(cloud, 'demo', [line.split('=', 1)[1].strip().strip("'") for line in f if 'OS_PASSWORD=' in line][0])


def fault(answer, name, *words):
    check(list(answer) == [name] and all(w in answer[name]['message'] for w in words), answer)


def volume(api, **fields):
    v = api.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 1, **fields}}, service='volume')['volume']['id']
    until('the volume is not ready', lambda: api.ok(200, 'GET', '//v3/volumes/' + v, service='volume')['volume']['status'] == 'available',
          seconds=0, looks=600, pause=0.02)
    return v


def server(api, body, status=202, beside=None, **options):
    answer = api.ok(status, 'POST', '/servers', {'server': {'name': 'one', 'flavorRef': 'm', **body}, **(beside or {})}, **options)
    return answer['server']['id'] if status == 202 else answer


def settled(api, s):
    """As it is when nobody works on it: there is no hypervisor here, so it is in ERROR, and says why."""
    return until_seen('nobody looks after it', lambda: api.ok(200, 'GET', '/servers/' + s)['server'],
                      lambda server: server['status'] != 'BUILD', seconds=0, looks=600, pause=0.02)


def test_creation(admin, demo, disk):
    ok = {'imageRef': disk}
    with report.test('nova: a server is made as it was asked for'):
        answer = demo.ok(202, 'POST', '/servers', {'server': dict(ok, name='Front End', flavorRef='m', adminPass='secret', metadata={'a': 'b'}, tags=['x'],
                                                                   description='of the house', accessIPv4='10.0.0.9', networks='none',
                                                                   user_data=base64.b64encode(b'#!/bin/sh').decode())}, version='2.79')['server']
        check(set(answer) == {'id', 'links', 'OS-DCF:diskConfig', 'security_groups', 'adminPass'} and answer['adminPass'] == 'secret', answer)
        check(demo.headers['Location'].endswith('/v2.1/servers/' + answer['id']))
        s = demo.ok(200, 'GET', '/servers/' + answer['id'], version='2.79')['server']
        check((s['name'], s['description'], s['metadata'], s['tags'], s['accessIPv4'], s['image']['id'], s['tenant_id']) ==
              ('Front End', 'of the house', {'a': 'b'}, ['x'], '10.0.0.9', disk, demo.project), s)
        check(s['flavor'] == {'vcpus': 1, 'ram': 64, 'disk': 1, 'ephemeral': 0, 'swap': 0, 'original_name': 'small', 'extra_specs': {}}, s['flavor'])
        check('OS-EXT-SRV-ATTR:host' not in s and 'secret' not in str(s))
        old = admin.ok(200, 'GET', '/servers/' + answer['id'])['server']
        check(old['flavor']['id'] == 'm' and 'tags' not in old and old['OS-EXT-SRV-ATTR:instance_name'], old)
        check(admin.ok(200, 'GET', '/servers/' + answer['id'], version='2.3')['server']['OS-EXT-SRV-ATTR:hostname'] == 'front-end')
        for version, name, status in (('2.89', 'web', 400), ('2.90', 'web', 200), ('2.93', 'www.example.org', 400), ('2.94', 'www.example.org', 200), ('2.94', 'www..org', 400)):
            demo.ok(status, 'PUT', '/servers/' + answer['id'], {'server': {'hostname': name}}, version=version)
        s = demo.ok(200, 'GET', '/servers/' + answer['id'], version='2.96')['server']
        check(s['OS-EXT-SRV-ATTR:hostname'] == 'www.example.org' and s['pinned_availability_zone'] is None, s)
        demo.ok(204, 'DELETE', '/servers/' + answer['id'])
    with report.test('nova: what cannot be is refused at once, in words'):
        big, gone = image(admin, 'big', 1 << 20, min_disk=5), '00000000-0000-4000-8000-000000000000'
        for body, words in (({'imageRef': gone}, 'requested image'), ({'imageRef': big}, "Flavor's disk"), ({'flavorRef': 'x'}, 'Flavor x'), ({'name': ''}, 'too short'),
                            ({'name': 'n' * 256}, 'too long'), ({'name': 5}, "'string'"), ({'key_name': 'no'}, 'key_name'), ({'user_data': 'x'}, 'base 64'),
                            ({'metadata': {'k' * 256: 'v'}}, 'characters'), ({'metadata': {'a/b': 'v'}}, 'a/b'), ({'accessIPv4': '1.2.3'}, 'ipv4'), ({'moon': 1}, 'moon'),
                            ({'networks': [{'uuid': gone}]}, gone), ({'networks': [{'port': gone}]}, gone), ({'networks': [{'uuid': 'x'}]}, 'uuid'), ({'networks': 5}, 'networks'),
                            ({'security_groups': [{'name': 'no'}]}, 'Security group no'), ({'min_count': 3, 'max_count': 2}, 'min_count'), ({'min_count': 1001}, '1000'),
                            ({'personality': [{'path': '/a', 'contents': '???'}]}, 'base64'), ({'availability_zone': 'a:b:c:d'}, '')):
            answer = server(admin, dict(ok, **body), 400)
            fault(answer, 'badRequest', words)
        fault(server(demo, {}, 400), 'badRequest', 'imageRef')
        fault(server(demo, dict(ok, availability_zone='nova:host'), 403), 'forbidden')
        fault(server(demo, dict(ok, personality=[{'path': '/%d' % i, 'contents': ''} for i in range(6)]), 403), 'forbidden', 'limit')
        fault(server(demo, ok, 400, version='2.37'), 'badRequest', "'networks'")
        fault(server(demo, dict(ok, networks='none', personality=[]), 400, version='2.57'), 'badRequest', 'personality')
        fault(server(demo, ok, 400, beside={'os:scheduler_hints': {'group': gone}}), 'badRequest', 'group')
        server(demo, dict(ok, flavorRef='http://cloud/v2.1/flavors/m', max_count=0), 400)
    with report.test('nova: disks, as block_device_mapping has them'):
        root, data = volume(demo, imageRef=disk), volume(demo)
        def mapping(*entries):
            return {'block_device_mapping_v2': [dict({'boot_index': i - 1, 'destination_type': 'volume'}, **e) for i, e in enumerate(entries, 1)]}
        for body, words in ((mapping({'uuid': data, 'source_type': 'volume'}), 'not bootable'), (mapping({'uuid': root, 'source_type': 'volume', 'boot_index': 1}), 'Boot sequence'),
                            (mapping({'source_type': 'image', 'uuid': disk}), 'non-zero'), (mapping({'source_type': 'volume', 'uuid': disk}), 'get volume'),
                            (mapping({'source_type': 'volume', 'uuid': root, 'disk_bus': 'moon'}), 'moon'), (mapping({'source_type': 'moon', 'uuid': root}), 'not one of'),
                            (dict(ok, **mapping({'source_type': 'blank', 'destination_type': 'local', 'volume_size': 9, 'boot_index': -1})), 'Ephemeral'),
                            (dict(mapping({'uuid': root, 'source_type': 'volume'}), min_count=2), 'multiple'),
                            (dict(mapping({'uuid': root, 'source_type': 'volume'}), block_device_mapping=[{'volume_id': root, 'device_name': 'vda'}]), 'syntaxes')):
            fault(server(demo, body, 400), 'badRequest', words)
        s = server(demo, mapping({'uuid': root, 'source_type': 'volume', 'delete_on_termination': True}, {'uuid': data, 'source_type': 'volume', 'boot_index': None}))
        shown = demo.ok(200, 'GET', '/servers/' + s, version='2.3')['server']
        check(shown['image'] == '', shown)
        demo.ok(204, 'DELETE', '/servers/' + s)
    with report.test('nova: several at once, within the quotas'):
        fault(server(demo, dict(ok, min_count=11), 403), 'forbidden', 'instances', '10')
        check(list(admin.ok(202, 'POST', '/servers', {'server': dict(ok, name='many', flavorRef='m', min_count=2, return_reservation_id=True)})) == ['reservation_id'])
        names = [s['name'] for s in admin.ok(200, 'GET', '/servers?name=^many')['servers']]
        check(sorted(names) == ['many-1', 'many-2'], names)
    with report.test('nova: within the unified limits of the project'):
        nova = admin.ok(200, 'GET', '//v3/services?name=nova', service='identity')['services'][0]['id']
        for name, limit, words in ('servers', 2, 'instances'), ('class:DISK_GB', 0, 'disk'):
            limit = {'service_id': nova, 'resource_name': name, 'default_limit': limit}
            limit = admin.ok(201, 'POST', '//v3/registered_limits', {'registered_limits': [limit]}, service='identity')['registered_limits'][0]['id']
            fault(server(demo, dict(ok, min_count=3), 403), 'forbidden', words)
            admin.ok(204, 'DELETE', '//v3/registered_limits/' + limit, service='identity')


def test_history(demo, disk):
    with report.test('nova: a server keeps its newest 500 actions'):
        path = '/servers/' + settled(demo, server(demo, {'imageRef': disk}))['id']
        for _ in range(251):
            for action in ('lock', 'unlock'):
                demo.ok(202, 'POST', path + '/action', {action: None})
        actions = [a['action'] for a in demo.ok(200, 'GET', path + '/os-instance-actions')['instanceActions']]
        check(actions == ['unlock', 'lock'] * 250)
        demo.ok(204, 'DELETE', path)
        until('it is gone', lambda: demo.call('GET', path)[0] == 404)


def test_one(admin, demo, disk):
    s = server(demo, {'imageRef': disk})
    path = '/servers/' + s
    with report.test('nova: without a hypervisor a server says that there is no host'):
        answer = settled(demo, s)
        check(answer['status'] == 'ERROR' and 'No valid host' in answer['fault']['message'], answer)
        actions = demo.ok(200, 'GET', path + '/os-instance-actions')['instanceActions']
        check([(a['action'], a['message']) for a in actions] == [('create', 'Error')], actions)
        one = admin.ok(200, 'GET', path + '/os-instance-actions/' + actions[0]['request_id'])['instanceAction']
        check(one['events'] and one['events'][-1]['result'] == 'Error', one)
        fault(demo.ok(404, 'GET', path + '/os-instance-actions/req-none'), 'itemNotFound')
    with report.test('nova: one server: seen, renamed, and nobody else\'s'):
        check(demo.ok(200, 'PUT', path, {'server': {'name': 'other', 'accessIPv6': '::1'}})['server'].items() >= {'name': 'other', 'accessIPv6': '::1'}.items())
        fault(demo.ok(400, 'PUT', path, {'server': {'description': 'x'}}), 'badRequest', 'description')
        check(demo.ok(200, 'PUT', path, {'server': {'description': 'x'}}, version='2.19')['server']['description'] == 'x')
        other = server(admin, {'imageRef': disk})
        for method, tail, body in (('GET', '', None), ('PUT', '', {'server': {'name': 'x'}}), ('DELETE', '', None), ('POST', '/action', {'pause': None}), ('GET', '/ips', None)):
            fault(demo.ok(404, method, '/servers/' + other + tail, body), 'itemNotFound', other)
        check(demo.ok(200, 'GET', path + '/ips') == {'addresses': {}} and demo.ok(200, 'GET', path + '/os-server-password') == {'password': ''})
        check(demo.ok(200, 'GET', path + '/topology', version='2.78') == {'nodes': [], 'pagesize_kb': None})
        admin.ok(204, 'DELETE', '/servers/' + other)
    with report.test('nova: states are a table: 409 says what is in the way'):
        fault(demo.ok(409, 'POST', path + '/action', {'pause': None}), 'conflictingRequest', "Cannot 'pause'", 'vm_state error')
        fault(demo.ok(409, 'POST', path + '/action', {'reboot': {'type': 'HARD'}}), 'conflictingRequest', 'invalid state')   # It never ran.
        fault(demo.ok(400, 'POST', path + '/action', {'reboot': {'type': 'x'}}), 'badRequest')
        fault(demo.ok(400, 'POST', path + '/action', {'moon': None}), 'badRequest', 'moon')
        fault(demo.ok(403, 'POST', path + '/action', {'os-resetState': {'state': 'active'}}), 'forbidden')
        demo.ok(202, 'POST', path + '/action', {'lock': {'locked_reason': 'mine'}}, version='2.73')
        check(demo.ok(200, 'GET', path, version='2.73')['server'].items() >= {'locked': True, 'locked_reason': 'mine'}.items())
        fault(demo.ok(409, 'DELETE', path), 'conflictingRequest', 'locked')
        demo.ok(202, 'POST', path + '/action', {'unlock': None})
        admin.ok(202, 'POST', path + '/action', {'lock': None})
        fault(demo.ok(403, 'POST', path + '/action', {'unlock': None}), 'forbidden')
        admin.ok(202, 'POST', path + '/action', {'unlock': None})
        admin.ok(202, 'POST', path + '/action', {'os-resetState': {'state': 'active'}})
        check(demo.ok(200, 'GET', path)['server']['status'] == 'ACTIVE')
        fault(demo.ok(409, 'POST', path + '/action', {'os-getConsoleOutput': {}}), 'conflictingRequest', 'not ready')
        fault(demo.ok(409, 'GET', path + '/counters'), 'conflictingRequest', 'not ready')
        demo.ok(403, 'GET', path + '/diagnostics')
    with report.test('nova: tags; metadata of a server that never ran is left alone'):
        check(demo.ok(200, 'PUT', path + '/tags', {'tags': ['a', 'b', 'a']}, version='2.26') == {'tags': ['a', 'b']})
        demo.ok(201, 'PUT', path + '/tags/c', version='2.26')
        demo.ok(204, 'PUT', path + '/tags/c', version='2.26')
        demo.ok(204, 'GET', path + '/tags/a', version='2.26')
        demo.ok(204, 'DELETE', path + '/tags/a', version='2.26')
        demo.ok(404, 'DELETE', path + '/tags/a', version='2.26')
        check(demo.ok(200, 'GET', path + '/tags', version='2.26') == {'tags': ['b', 'c']})
        demo.ok(400, 'PUT', path + '/tags', {'tags': ['x' * 61]}, version='2.26')
        demo.ok(400, 'PUT', path + '/tags', {'tags': [str(i) for i in range(51)]}, version='2.26')
        demo.ok(204, 'DELETE', path + '/tags', version='2.26')
        demo.ok(404, 'GET', path + '/tags')
        demo.ok(409, 'POST', path + '/metadata', {'metadata': {'a': 'b'}})
        demo.ok(404, 'GET', path + '/metadata/a')
    with report.test('nova: a deleted server is gone, and what was done to it is known'):
        demo.ok(204, 'DELETE', path)
        for _ in range(600):
            if demo.call('GET', path)[0] == 404:
                break
            time.sleep(0.02)
        demo.ok(404, 'GET', path)
        demo.ok(404, 'GET', path + '/os-instance-actions')
        check(demo.ok(200, 'GET', path + '/os-instance-actions', version='2.21')['instanceActions'][0]['action'] == 'delete')
        check([x['status'] for x in demo.ok(200, 'GET', '/servers/detail?changes-since=2020-01-01T00:00:00Z')['servers'] if x['id'] == s] == ['DELETED'])
        fault(demo.ok(403, 'GET', '/servers?status=deleted'), 'forbidden')
        check(s in [x['id'] for x in admin.ok(200, 'GET', '/servers?deleted=True&all_tenants=1')['servers']])


def test_lists(admin, demo, disk):
    with report.test('nova: lists: filters, order, pages'):
        ids = {name: server(demo, {'imageRef': disk, 'name': name}) for name in ('web-1', 'web-2', 'mail')}
        for s in ids.values():
            settled(demo, s)
        def found(query, api=demo, **options):
            return [s['name'] for s in api.ok(200, 'GET', '/servers?' + query, **options)['servers']]
        check(found('') == ['mail', 'web-2', 'web-1'])
        for query, names in (('name=web', ['web-2', 'web-1']), ('name=^web-[2-9]$', ['web-2']), ('status=error&name=mail', ['mail']), ('status=active', []), ('status=moon', []),
                             ('flavor=m&sort_key=display_name&sort_dir=asc', ['mail', 'web-1', 'web-2']), ('flavor=1', []), ('image=' + disk + '&limit=1', ['mail']),
                             ('marker=' + ids['mail'], ['web-2', 'web-1']), ('host=moon', ['mail', 'web-2', 'web-1']), ('moon=1&limit=2', ['mail', 'web-2']), ('limit=0', [])):
            check(found(query) == names, (query, found(query)))
        check(found('all_tenants=1&host=moon', admin) == [] and found('all_tenants=1&name=mail', admin) == ['mail'])
        for query, status in (('name=(', 400), ('name=(.%3F)%7B60%7D[XY]', 400), ('marker=moon', 400), ('limit=-1', 400), ('changes-since=x', 400), ('all_tenants=1', 403)):
            demo.ok(status, 'GET', '/servers?' + query)
        demo.ok(400, 'GET', '/servers?status=moon', version='2.38')
        demo.ok(400, 'GET', '/servers?moon=1', version='2.75')
        admin.ok(202, 'POST', '/servers/%s/action' % ids['mail'], {'os-resetState': {'state': 'active'}})   # In error it takes no tags.
        demo.ok(200, 'PUT', '/servers/%s/tags' % ids['mail'], {'tags': ['a', 'b']}, version='2.26')
        for query, names in (('tags=a,b', ['mail']), ('tags=a,c', []), ('tags-any=a,c', ['mail']), ('not-tags=a,b', ['web-2', 'web-1']), ('not-tags-any=c', ['mail', 'web-2', 'web-1'])):
            check(found(query, version='2.26') == names, query)
        page = demo.ok(200, 'GET', '/servers/detail?limit=2')
        rest = demo.ok(200, 'GET', '//' + page['servers_links'][0]['href'].split('/', 3)[3])
        check([s['name'] for s in page['servers'] + rest['servers']] == ['mail', 'web-2', 'web-1'] and 'servers_links' not in rest)


def test_old(demo, disk):
    with report.test('nova: old clients ask it for images and volumes, up to 2.35'):
        shown = demo.ok(200, 'GET', '/images/' + disk)['image']
        check((shown['status'], shown['progress'], shown['metadata']) == ('ACTIVE', 100, {'mine': 'yes'}), shown)
        check([i['id'] for i in demo.ok(200, 'GET', '/images?name=disk')['images']] == [disk])
        check(demo.ok(200, 'GET', '/images/%s/metadata/mine' % disk, version='2.38') == {'meta': {'mine': 'yes'}})
        demo.ok(404, 'GET', '/images/' + disk, version='2.36')
        own = image(demo, 'own', visibility='private')
        meta = '/images/%s/metadata' % own
        check(demo.ok(200, 'PUT', meta, {'metadata': {'a': '1', 'b/c~': '2'}}) == {'metadata': {'a': '1', 'b/c~': '2'}})
        check(demo.ok(200, 'POST', meta, {'metadata': {'a': '3'}}) == {'metadata': {'a': '3', 'b/c~': '2'}})
        demo.ok(204, 'DELETE', meta + '/b%2Fc~')
        demo.ok(404, 'DELETE', meta + '/moon')
        demo.ok(200, 'PUT', meta + '/d', {'meta': {'d': '4'}})
        check(demo.ok(200, 'GET', meta) == {'metadata': {'a': '3', 'd': '4'}})
        demo.ok(204, 'DELETE', '/images/' + own)
        v = demo.ok(200, 'POST', '/os-volumes', {'volume': {'size': 1, 'display_name': 'old'}})['volume']
        check(v['displayName'] == 'old' and v['attachments'] == [{}], v)
        check(v['id'] in [x['id'] for x in demo.ok(200, 'GET', '/os-volumes')['volumes']])
        demo.ok(400, 'POST', '/os-volumes', {'volume': {'size': 0}})
        demo.ok(404, 'GET', '/os-volumes/' + disk)
        fault(demo.ok(403, 'POST', '/os-server-external-events', {'events': []}), 'forbidden')


def test_client(cloud, disk):
    with report.test('nova: the stock client makes, finds and deletes a server'):
        def run(*args):
            done = stock.openstack(['--os-cloud', 'ringstack', *args], text=True,
                                   env={'PATH': '/usr/bin:/bin', 'HOME': cloud.dir, 'OS_CLIENT_CONFIG_FILE': os.path.join(cloud.data, 'clouds.yaml')})
            check(done.returncode == 0, done.stderr)
            return json.loads(done.stdout) if done.stdout else None
        made = run('server', 'create', '--image', disk, '--flavor', 'small', '-f', 'json', 'by-client')
        check(made['name'] == 'by-client' and made['image'].startswith('disk'), made)
        check('by-client' in [s['Name'] for s in run('server', 'list', '-f', 'json')])
        run('server', 'delete', 'by-client')


if __name__ == '__main__':
    with Cloud('--no-compute') as cloud:
        admin = Api(cloud)
        demo = demo_of(cloud)
        test_versions(cloud, admin)
        admin.ok(200, 'POST', '/flavors', {'flavor': {'name': 'small', 'id': 'm', 'ram': 64, 'vcpus': 1, 'disk': 1}})
        disk = image(admin, mine='yes')
        test_creation(admin, demo, disk)
        test_one(admin, demo, disk)
        test_history(demo, disk)
        test_lists(admin, demo, disk)
        test_old(demo, disk)
        test_client(cloud, disk)
    report.exit()
