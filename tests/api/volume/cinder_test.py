#!/usr/bin/env tests/python
"""The volume service (Cinder v3): the rows of docs/api/volume.md, by plain HTTP and by the stock clients."""
import json
import os
import subprocess
import time

from testkit import stock
from testkit.cinder import Api, fault
from testkit.cloud import Cloud, Report, check
from testkit.keystone import demo_password

report = Report()
LATEST = 'latest'


def test_versions(admin, demo):
    status, answer = admin.call('GET', admin.base + '/')
    check(status == 300 and answer['versions'][0]['id'] == 'v3.0', answer)
    newest = answer['versions'][0]['version']
    check(admin.ok(200, 'GET', admin.base + '/v3/')['versions'][0]['id'] == 'v3.0')
    admin.ok(200, 'GET', '/volumes', version=newest)
    check(admin.headers['OpenStack-API-Version'] == 'volume ' + newest and admin.headers['x-openstack-request-id'].startswith('req-'))
    for service in 'volumev3', 'block-storage':
        admin.ok(200, 'GET', '/volumes', headers={'OpenStack-API-Version': service + ' 3.42'})
        check(admin.headers['OpenStack-API-Version'] == 'volume 3.42', service)
    fault(admin.ok(406, 'GET', '/volumes', version='3.999'), 'computeFault')
    check(admin.ok(200, 'GET', admin.base + '/v3/volumes') == {'volumes': []})   # The project need not be in the path.
    fault(demo.ok(400, 'GET', demo.base + '/v3/%s/volumes' % admin.project), 'badRequest', 'Malformed request url')
    names = {e['alias'] for e in admin.ok(200, 'GET', '/extensions')['extensions']}
    check('os-hosts' in names and 'backups' in names and 'os-volume-manage' not in names, names)
    admin.ok(200, 'GET', '/extensions/os-hosts')
    admin.ok(404, 'GET', '/extensions/os-volume-manage')


def test_volumes(admin, demo):
    v = demo.volume(name=' mine ', description='é', metadata={'a': 'b'}, availability_zone='nova')
    check(v['name'] == 'mine' and v['size'] == 1 and v['volume_type'] == '__DEFAULT__' and v['bootable'] == 'false', v)
    check('os-vol-host-attr:host' not in v and v['os-vol-tenant-attr:tenant_id'] == demo.project)
    path = '/volumes/' + v['id']
    check(admin.ok(200, 'GET', path)['volume']['os-vol-host-attr:host'] == 'ringstack@ring#replicated-3')
    other = admin.volume()
    fault(demo.ok(404, 'GET', '/volumes/' + other['id']), 'itemNotFound', other['id'])
    check(demo.ok(200, 'PUT', path, {'volume': {'name': 'new', 'description': None}})['volume']['name'] == 'new')
    check(demo.ok(200, 'GET', path)['volume']['description'] is None)
    for body in ({'size': 0}, {'size': 'x'}, {'size': -1}, {}, {'size': 1, 'metadata': {'a': 1}}, {'size': 1, 'availability_zone': 'moon'},
                 {'size': 1, 'multiattach': True}, {'size': 1, 'snapshot_id': 'x'}):
        fault(demo.ok(400, 'POST', '/volumes', {'volume': body}), 'badRequest')
    for body in ({'volume_type': 'none'}, {'snapshot_id': v['id']}, {'source_volid': other['id']}):
        fault(demo.ok(404, 'POST', '/volumes', {'volume': {'size': 1, **body}}), 'itemNotFound')
    fault(demo.ok(404, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': v['id']}}), 'itemNotFound')
    demo.ok(202, 'POST', '/volumes', {'volume': {'size': 1, 'unknown': 1}}, version='3.52')
    demo.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'unknown': 1}}, version='3.53')
    late = demo.ok(200, 'GET', path, version=LATEST)['volume']
    check({'group_id', 'shared_targets', 'volume_type_id', 'consumes_quota'} <= set(late) and 'provider_id' not in late, late)
    summary = demo.ok(200, 'GET', '/volumes/summary', version='3.36')['volume-summary']
    check(summary == {'total_count': 2, 'total_size': 2, 'metadata': {'a': ['b']}}, summary)
    demo.delete(path)
    admin.delete('/volumes/' + other['id'])
    for v in demo.ok(200, 'GET', '/volumes')['volumes']:
        demo.until('/volumes/' + v['id'], 'available')
        demo.delete('/volumes/' + v['id'])


def test_lists(admin, demo):
    ids = {n: demo.volume(name=n, metadata={'n': n})['id'] for n in 'bca'}
    names = lambda query, **o: [v['name'] for v in demo.ok(200, 'GET', '/volumes?' + query, **o)['volumes']]
    check(names('') == ['a', 'c', 'b'] and names('sort=name:asc') == ['a', 'b', 'c'] and names('sort_key=name&sort_dir=desc') == ['c', 'b', 'a'])
    check(names('name=b') == ['b'] and names('status=error') == [] and names("metadata={'n': 'a'}".replace(' ', '%20')) == ['a'])
    check(names('bootable=false&sort=name:asc') == ['a', 'b', 'c'] and names('bootable=true') == [])
    demo.ok(400, 'GET', '/volumes?bootable=maybe', version='3.2')
    page, seen = demo.ok(200, 'GET', '/volumes/detail?limit=2&sort=name:asc'), []
    while page['volumes']:
        seen += [v['name'] for v in page['volumes']]
        if 'volumes_links' not in page:
            break
        page = demo.ok(200, 'GET', page['volumes_links'][0]['href'])
    check(seen == ['a', 'b', 'c'], seen)
    check(demo.ok(200, 'GET', '/volumes?limit=1&with_count=True', version='3.45')['count'] == 3)
    demo.ok(400, 'GET', '/volumes?limit=-1')
    demo.ok(404, 'GET', '/volumes?marker=' + admin.project)
    fault(demo.ok(400, 'GET', '/volumes?nothing=1', version='3.31'), 'badRequest', 'nothing')
    check(len(names('nothing=1')) == 3 and names('name~=a', version='3.34') == ['a'])
    check(len(names('created_at=gt:2020-01-01T00:00:00', version='3.60')) == 3 and names('created_at=lt:2020-01-01T00:00:00', version='3.60') == [])
    check(len(names('created_at=lt:2020-01-01T00:00:00')) == 3 and names('group_id=x', version='3.13') == [])
    check(len(admin.ok(200, 'GET', '/volumes?all_tenants=1&project_id=' + demo.project)['volumes']) == 3)
    check(admin.ok(200, 'GET', '/volumes')['volumes'] == [])
    filters = demo.ok(200, 'GET', '/resource_filters?resource=volume', version='3.33')['resource_filters']
    check('metadata' in filters[0]['filters'], filters)
    for i in ids.values():
        demo.delete('/volumes/' + i)


def test_actions(admin, demo):
    v = demo.volume()
    path = '/volumes/' + v['id']
    for size in (0, 1, 'x', None):
        fault(demo.action(path, 'os-extend', {'new_size': size}, 400), 'badRequest')
    demo.action(path, 'os-extend', {'new_size': 3})
    check(demo.until(path, 'available')['size'] == 3)
    for yes in (True, 'false'):
        demo.action(path, 'os-update_readonly_flag', {'readonly': yes})
        demo.action(path, 'os-set_bootable', {'bootable': yes}, 200)
        got = demo.ok(200, 'GET', path)['volume']
        check(got['metadata'] == {'readonly': str(yes).capitalize()} and got['bootable'] == str(yes).lower(), got)
    fault(demo.action(path, 'os-reset_status', {'status': 'error'}, 403), 'forbidden')
    for status in ('error', 'maintenance', 'creating'):
        admin.action(path, 'os-reset_status', {'status': status})
        check(demo.ok(200, 'GET', path)['volume']['status'] == status)
    fault(demo.ok(400, 'DELETE', path), 'badRequest', 'Invalid volume')
    fault(demo.action(path, 'os-nothing', status=400), 'badRequest', 'There is no such action')
    fault(demo.action(path, 'os-force_delete', status=403), 'forbidden')
    admin.action(path, 'os-force_delete')
    demo.until(path, None)


def test_metadata(admin, demo):
    v = demo.volume(metadata={'a': '1'})
    s = demo.snapshot(v['id'], metadata={'a': '1'})
    for path in ('/volumes/' + v['id'], '/snapshots/' + s['id']):
        check(demo.ok(200, 'GET', path + '/metadata') == {'metadata': {'a': '1'}})
        check(demo.ok(200, 'POST', path + '/metadata', {'metadata': {'b': '<&é>'}})['metadata'] == {'a': '1', 'b': '<&é>'})
        check(demo.ok(200, 'PUT', path + '/metadata/b', {'meta': {'b': '2'}}) == {'meta': {'b': '2'}})
        check(demo.ok(200, 'GET', path + '/metadata/b') == {'meta': {'b': '2'}})
        demo.ok(400, 'PUT', path + '/metadata/b', {'meta': {'c': '2'}})
        demo.ok(200, 'DELETE', path + '/metadata/b')
        fault(demo.ok(404, 'DELETE', path + '/metadata/b'), 'itemNotFound')
        check(demo.ok(200, 'PUT', path + '/metadata', {'metadata': {'c': '3'}})['metadata'] == {'c': '3'})
        demo.ok(400, 'POST', path + '/metadata', {'metadata': {'x' * 256: ''}})
    path = '/volumes/%s/metadata' % v['id']
    demo.ok(200, 'GET', path, version='3.15')
    tag = demo.headers['ETag']
    demo.ok(200, 'PUT', path, {'metadata': {}}, version='3.15', headers={'If-Match': tag})
    demo.ok(412, 'PUT', path, {'metadata': {'late': '1'}}, version='3.15', headers={'If-Match': tag})
    demo.delete('/snapshots/' + s['id'])
    demo.delete('/volumes/' + v['id'])


def test_snapshots(admin, demo):
    v = demo.volume(size=2, name='source')
    s = demo.snapshot(v['id'], name='s', description='d')
    check(s['size'] == 2 and s['os-extended-snapshot-attributes:progress'] == '100%', s)
    path = '/snapshots/' + s['id']
    fault(demo.ok(404, 'POST', '/snapshots', {'snapshot': {'volume_id': admin.project[:8] + '-0000-4000-8000-' + admin.project[:12]}}), 'itemNotFound')
    fault(demo.ok(400, 'DELETE', '/volumes/' + v['id']), 'badRequest', 'have snapshots')
    check(demo.ok(200, 'PUT', path, {'snapshot': {'name': 't'}})['snapshot']['name'] == 't')
    check([x['id'] for x in demo.ok(200, 'GET', '/snapshots/detail?name=t&volume_id=' + v['id'])['snapshots']] == [s['id']])
    check(demo.ok(200, 'GET', '/snapshots?status=error')['snapshots'] == [])
    admin.action('/volumes/' + v['id'], 'os-reset_status', {'status': 'maintenance'})
    demo.ok(400, 'POST', '/snapshots', {'snapshot': {'volume_id': v['id']}})
    admin.action('/volumes/' + v['id'], 'os-reset_status', {'status': 'available'})
    clone = demo.volume(size=None, snapshot_id=s['id'])
    check(clone['size'] == 2 and clone['snapshot_id'] == s['id'], clone)
    larger = demo.volume(size=3, source_volid=v['id'])
    check(larger['size'] == 3 and larger['source_volid'] == v['id'])
    demo.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'snapshot_id': s['id']}})
    demo.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'source_volid': v['id']}})
    admin.action(path, 'os-reset_status', {'status': 'creating'})
    demo.action(path, 'os-update_snapshot_status', {'status': 'error', 'progress': '80%'})
    check(demo.ok(200, 'GET', path)['snapshot']['os-extended-snapshot-attributes:progress'] == '80%')
    admin.action(path, 'os-force_delete')                       # Clones live on without it,
    demo.until(path, None)
    last = demo.snapshot(v['id'])
    fault(demo.action('/volumes/' + v['id'], 'revert', {'snapshot_id': s['id']}, 400, version='3.40'), 'badRequest')
    demo.action('/volumes/' + v['id'], 'revert', {'snapshot_id': last['id']}, version='3.40')
    demo.until('/volumes/' + v['id'], 'available')
    demo.until('/snapshots/' + last['id'], 'available')
    demo.ok(202, 'DELETE', '/volumes/%s?cascade=True' % v['id'])   # and without their source.
    demo.until('/volumes/' + v['id'], None)
    demo.ok(404, 'GET', '/snapshots/' + last['id'])
    demo.delete('/volumes/' + clone['id'])
    demo.delete('/volumes/' + larger['id'])


def test_types(admin, demo):
    fast = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'fast', 'description': 'd', 'extra_specs': {'ringstack:compression': 'True'}}})['volume_type']
    path = '/types/' + fast['id']
    check(fast['is_public'] and fast['os-volume-type-access:is_public'] and fast['extra_specs'] == {'ringstack:compression': 'True'}, fast)
    fault(admin.ok(409, 'POST', '/types', {'volume_type': {'name': 'fast'}}), 'conflictingRequest')
    fault(demo.ok(403, 'POST', '/types', {'volume_type': {'name': 'x'}}), 'forbidden')
    admin.ok(400, 'POST', '/types', {'volume_type': {'name': ''}})
    admin.ok(400, 'POST', '/types', {'volume_type': {'name': 'x', 'extra_specs': {'ringstack:storage_policy': 'none'}}})
    check(demo.ok(200, 'GET', path)['volume_type']['extra_specs'] == {})      # Not his to see.
    check(demo.ok(200, 'GET', '/types/default')['volume_type']['name'] == '__DEFAULT__')
    admin.ok(200, 'POST', path + '/extra_specs', {'extra_specs': {'ringstack:storage_policy': 'ec-4-2', 'x:y': 'z'}})
    check(admin.ok(200, 'GET', path + '/extra_specs/x:y') == {'x:y': 'z'})
    check(admin.ok(200, 'PUT', path + '/extra_specs/x:y', {'x:y': 'w'}) == {'x:y': 'w'})
    admin.ok(400, 'PUT', path + '/extra_specs/x:y', {'other': 'w'})
    admin.ok(202, 'DELETE', path + '/extra_specs/x:y')
    admin.ok(404, 'GET', path + '/extra_specs/x:y')
    v = demo.volume(volume_type='fast')
    check(admin.ok(200, 'GET', '/volumes/' + v['id'])['volume']['os-vol-host-attr:host'].endswith('#ec-4-2'))
    fault(admin.ok(400, 'DELETE', path), 'badRequest', 'in use')
    admin.ok(400, 'POST', path + '/extra_specs', {'extra_specs': {'a:b': 'c'}})
    fault(demo.action('/volumes/' + v['id'], 'os-retype', {'new_type': '__DEFAULT__'}, 400), 'badRequest', 'on-demand')
    twin = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'twin', 'extra_specs': {'volume_backend_name': 'ec-4-2', 'ringstack:compression': '<is> True'}}})['volume_type']
    demo.action('/volumes/' + v['id'], 'os-retype', {'new_type': 'twin', 'migration_policy': 'never'})
    check(demo.until('/volumes/' + v['id'], 'available')['volume_type'] == 'twin')
    demo.delete('/volumes/' + v['id'])
    check(admin.ok(200, 'PUT', path, {'volume_type': {'name': 'quick', 'is_public': False}})['volume_type']['name'] == 'quick')
    fault(demo.ok(404, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': 'quick'}}), 'itemNotFound')
    admin.action(path, 'addProjectAccess', {'project': demo.project})
    admin.action(path, 'addProjectAccess', {'project': demo.project}, 409)
    check(admin.ok(200, 'GET', path + '/os-volume-type-access')['volume_type_access'] == [{'volume_type_id': fast['id'], 'project_id': demo.project}])
    check('quick' in [t['name'] for t in demo.ok(200, 'GET', '/types')['volume_types']])
    admin.ok(200, 'PUT', '/default-types/' + demo.project, {'default_type': {'volume_type': 'quick'}}, version='3.62')
    v = demo.volume()
    check(v['volume_type'] == 'quick')
    demo.delete('/volumes/' + v['id'])
    admin.ok(400, 'DELETE', path)
    admin.ok(204, 'DELETE', '/default-types/' + demo.project, version='3.62')
    admin.action(path, 'removeProjectAccess', {'project': demo.project})
    # What no pool has ends in an error, as with Cinder's scheduler.
    odd = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'odd', 'extra_specs': {'vendor_name': 'Somebody'}}})['volume_type']
    v = demo.volume(wait='error', volume_type='odd')
    demo.delete('/volumes/' + v['id'])
    check(admin.ok(200, 'GET', path + '/encryption') == {})
    for t in (fast, twin, odd):
        admin.ok(202, 'DELETE', '/types/' + t['id'])
    standard = admin.ok(200, 'GET', '/types/default')['volume_type']['id']
    fault(admin.ok(400, 'DELETE', '/types/' + standard), 'badRequest', 'default')


def test_qos(admin, demo):
    q = admin.ok(200, 'POST', '/qos-specs', {'qos_specs': {'name': 'slow', 'consumer': 'front-end', 'total_iops_sec': '100'}})['qos_specs']
    path = '/qos-specs/' + q['id']
    check(q['consumer'] == 'front-end' and q['specs'] == {'total_iops_sec': '100'}, q)
    admin.ok(409, 'POST', '/qos-specs', {'qos_specs': {'name': 'slow'}})
    admin.ok(400, 'POST', '/qos-specs', {'qos_specs': {'name': 'x', 'consumer': 'nobody'}})
    demo.ok(403, 'GET', '/qos-specs')
    admin.ok(200, 'PUT', path, {'qos_specs': {'read_iops_sec': '50'}})
    admin.ok(202, 'PUT', path + '/delete_keys', {'keys': ['total_iops_sec']})
    admin.ok(404, 'PUT', path + '/delete_keys', {'keys': ['total_iops_sec']})
    check(admin.ok(200, 'GET', path)['qos_specs']['specs'] == {'read_iops_sec': '50'})
    t = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'slow'}})['volume_type']
    admin.ok(202, 'GET', path + '/associate?vol_type_id=' + t['id'])
    check(admin.ok(200, 'GET', path + '/associations')['qos_associations'] == [{'association_type': 'volume_type', 'name': 'slow', 'id': t['id']}])
    check(admin.ok(200, 'GET', '/types/' + t['id'])['volume_type']['qos_specs_id'] == q['id'])
    admin.ok(400, 'DELETE', path)
    admin.ok(202, 'GET', path + '/disassociate?vol_type_id=' + t['id'])
    admin.ok(202, 'GET', path + '/associate?vol_type_id=' + t['id'])
    admin.ok(202, 'GET', path + '/disassociate_all')
    check([x['name'] for x in admin.ok(200, 'GET', '/qos-specs')['qos_specs']] == ['slow'])
    admin.ok(202, 'DELETE', path)
    admin.ok(404, 'GET', path)
    admin.ok(202, 'DELETE', '/types/' + t['id'])


def test_quotas(admin, demo):
    path = '/os-quota-sets/' + demo.project
    admin.ok(200, 'PUT', path, {'quota_set': {'volumes': 1, 'gigabytes': 3, 'snapshots': 1, 'per_volume_gigabytes': 2}})
    fault(demo.ok(413, 'POST', '/volumes', {'volume': {'size': 3}}), 'overLimit', 'maximum allowed limit')
    v = demo.volume(size=1)
    fault(demo.ok(413, 'POST', '/volumes', {'volume': {'size': 1}}), 'overLimit', 'Maximum number of volumes')
    demo.snapshot(v['id'])
    fault(demo.ok(413, 'POST', '/snapshots', {'snapshot': {'volume_id': v['id']}}), 'overLimit', 'Maximum number of snapshots')
    usage = demo.ok(200, 'GET', path + '?usage=True')['quota_set']
    check(usage['gigabytes'] == {'limit': 3, 'in_use': 2, 'reserved': 0} and usage['volumes___DEFAULT__']['in_use'] == 1, usage)
    absolute = demo.ok(200, 'GET', '/limits')['limits']['absolute']
    check(absolute['totalGigabytesUsed'] == 2 and absolute['maxTotalVolumes'] == 1, absolute)
    admin.ok(200, 'PUT', path, {'quota_set': {'gigabytes': 2}})
    fault(demo.action('/volumes/' + v['id'], 'os-extend', {'new_size': 2}, 413), 'overLimit', 'consumed')
    fault(admin.ok(400, 'PUT', path, {'quota_set': {'gigabytes': 1}}), 'badRequest')
    demo.ok(403, 'PUT', path, {'quota_set': {'gigabytes': 100}})
    check(demo.ok(200, 'GET', path + '/defaults')['quota_set']['volumes'] == 10)
    admin.ok(200, 'DELETE', path)
    check(demo.ok(200, 'GET', path)['quota_set']['volumes'] == 10)
    admin.ok(200, 'PUT', '/os-quota-class-sets/default', {'quota_class_set': {'volumes': 11}})
    check(admin.ok(200, 'GET', '/os-quota-class-sets/default')['quota_class_set']['volumes'] == 11)
    demo.ok(202, 'DELETE', '/volumes/%s?cascade=1' % v['id'])
    demo.until('/volumes/' + v['id'], None)


def test_services(admin, demo):
    demo.ok(403, 'GET', '/os-services')
    services = {s['binary']: s for s in admin.ok(200, 'GET', '/os-services')['services']}
    host = services['cinder-volume']['host']
    check(services['cinder-scheduler']['state'] == 'up' and host == 'ringstack@ring')
    why = admin.ok(200, 'PUT', '/os-services/disable-log-reason', {'host': host, 'binary': 'cinder-volume', 'disabled_reason': 'full'})
    check(why['status'] == 'disabled' and why['disabled_reason'] == 'full')
    v = demo.volume(wait='error')                                # Nobody takes it.
    admin.ok(200, 'PUT', '/os-services/enable', {'host': host, 'binary': 'cinder-volume'})
    admin.ok(404, 'PUT', '/os-services/enable', {'host': 'none', 'binary': 'cinder-volume'})
    admin.ok(200, 'PUT', '/os-services/freeze', {'host': host})
    fault(demo.ok(400, 'DELETE', '/volumes/' + v['id']), 'badRequest', 'frozen')
    admin.ok(200, 'PUT', '/os-services/thaw', {'host': host})
    demo.delete('/volumes/' + v['id'])
    check(len(admin.ok(200, 'GET', '/os-hosts')['hosts']) == 3)
    check(admin.ok(200, 'GET', '/os-hosts/' + host)['host'][0]['resource']['project'] == '(total)')
    pools = admin.ok(200, 'GET', '/scheduler-stats/get_pools?detail=True')['pools']
    check({p['name'] for p in pools} == {host + '#replicated-3', host + '#ec-4-2'} and pools[0]['capabilities']['storage_protocol'] == 'nbd')
    admin.ok(200, 'GET', '/scheduler-stats/get_pools?volume_type=none')
    admin.ok(404, 'GET', '/scheduler-stats/get_pools?volume_type=none', version='3.35')
    only = admin.ok(200, 'GET', '/scheduler-stats/get_pools?volume_type=__DEFAULT__', version='3.35')['pools']
    check([p['name'] for p in only] == [host + '#replicated-3'], only)
    check(admin.ok(200, 'GET', '/capabilities/' + host)['vendor_name'] == 'Ringstack')
    check(demo.ok(200, 'GET', '/os-availability-zone')['availabilityZoneInfo'] == [{'zoneName': 'nova', 'zoneState': {'available': True}}])


def test_data(cloud, admin, demo):
    """What qemu writes to a volume is in its snapshots and clones, and only it."""
    def qemu(volume, *commands, status=0):
        args = ['qemu-io', '-f', 'raw', 'nbd://127.0.0.1:%d/%s' % (cloud.base + 9, volume)] + [a for c in commands for a in ('-c', c)]
        p = subprocess.run(args, capture_output=True, text=True, timeout=60)
        check((p.returncode != 0) == bool(status) and 'Pattern verification failed' not in p.stdout, '%s: %s%s' % (commands, p.stdout, p.stderr))
        return p.stdout

    v = demo.volume()
    qemu(v['id'], 'write -P 0x5a 0 1M')
    s = demo.snapshot(v['id'])
    qemu(v['id'], 'write -P 0x11 0 64k')
    old, new = demo.volume(snapshot_id=s['id']), demo.volume(source_volid=v['id'], size=2)
    qemu(old['id'], 'read -P 0x5a 0 1M', 'write -P 0x22 0 1M')
    check('2 GiB' in qemu(new['id'], 'read -P 0x11 0 64k', 'read -P 0x5a 64k 960k', 'read -P 0 1M 1M', 'length'))
    demo.action('/volumes/' + v['id'], 'revert', {'snapshot_id': s['id']}, version='3.40')
    demo.until('/volumes/' + v['id'], 'available')
    qemu(v['id'], 'read -P 0x5a 0 1M')
    demo.action('/volumes/' + v['id'], 'os-update_readonly_flag', {'readonly': True})
    qemu(v['id'], 'write -P 0x33 0 64k', status=1)
    # QoS specs: 4 MiB at 8 MiB a second.
    q = admin.ok(200, 'POST', '/qos-specs', {'qos_specs': {'name': 'slow', 'total_bytes_sec_per_gb': str(4 << 20)}})['qos_specs']
    t = admin.ok(200, 'GET', '/types/default')['volume_type']
    admin.ok(202, 'GET', '/qos-specs/%s/associate?vol_type_id=%s' % (q['id'], t['id']))
    began = time.monotonic()
    qemu(new['id'], *['write -P 0x44 %dM 1M' % i for i in range(5)])
    check(time.monotonic() - began > 0.35)
    admin.ok(202, 'DELETE', '/qos-specs/%s?force=True' % q['id'])
    demo.ok(202, 'DELETE', '/volumes/%s?cascade=True' % v['id'])
    demo.until('/volumes/' + v['id'], None)
    qemu(v['id'], 'read 0 4k', status=1)
    for v in (old, new):
        qemu(v['id'], 'read -P %s 0 1M' % ('0x22' if v is old else '0x44'))
        demo.delete('/volumes/' + v['id'])


def test_crash(cloud, admin, demo):
    """A process that dies in the middle of its work does the rest when it is back."""
    kept = demo.volume(name='kept')
    going = demo.volume(name='going')
    made = [demo.ok(202, 'POST', '/volumes', {'volume': {'size': 1, 'name': 'made'}})['volume']['id'] for _ in range(5)]
    demo.ok(202, 'DELETE', '/volumes/' + going['id'])
    demo.action('/volumes/' + kept['id'], 'os-extend', {'new_size': 2})
    cloud.process.kill()
    cloud.process.start()
    check(demo.until('/volumes/' + kept['id'], 'available')['size'] == 2)
    demo.until('/volumes/' + going['id'], None)
    for i in made:
        demo.until('/volumes/' + i, 'available')
    for i in made + [kept['id']]:
        demo.delete('/volumes/' + i)


def test_clients(cloud, admin, demo):
    """python3-openstackclient and python3-cinderclient."""
    run = stock.as_demo(cloud, {'PATH': '/usr/bin:/bin', 'HOME': cloud.dir, 'PYTHONWARNINGS': 'ignore'})
    show = lambda *command: json.loads(run('openstack', 'volume', *command, '-f', 'json'))
    run('cinder', 'create', '1', '--name', 'cli', '--metadata', 'a=b', '--poll')   # `openstack volume create` needs an image service.
    check([v['Name'] for v in show('list')] == ['cli'])
    run('openstack', 'volume', 'set', '--name', 'cli2', '--property', 'c=d', '--size', '2', 'cli')
    volume = show('show', 'cli2')
    check(demo.until('/volumes/' + volume['id'], 'available')['size'] == 2 and volume['properties'] == {'a': 'b', 'c': 'd'}, volume)
    snapshot = show('snapshot', 'create', '--volume', 'cli2', 'snap')
    demo.until('/snapshots/' + snapshot['id'], 'available')
    run('cinder', 'delete', '--cascade', 'cli2')
    demo.until('/volumes/' + volume['id'], None)


ONLY = os.environ.get('ONLY', '').split()   # Names of tests, for who works on one.


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', demo_password(cloud))
        for test in (test_versions, test_volumes, test_lists, test_actions, test_metadata, test_snapshots, test_types, test_qos, test_quotas,
                     test_services, test_data, test_crash, test_clients):
            name = test.__name__[5:]
            if ONLY and name not in ONLY:
                continue
            with report.test(name):
                test(*([cloud] if test in (test_data, test_crash, test_clients) else []), admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
