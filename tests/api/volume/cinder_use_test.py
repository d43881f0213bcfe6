#!/usr/bin/env tests/python
"""Who uses volumes: attachments in both APIs, transfers, groups and their snapshots, messages."""
import os

from testkit import stock
from testkit.cases import run_named
from testkit.cinder import Api, fault
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.keystone import demo_password
from testkit.nbd_client import Disk

report = Report()
SERVER, OTHER = '11111111-2222-3333-4444-555555555555', '11111111-2222-3333-4444-666666666666'


def status(api, volume):
    return api.ok(200, 'GET', '/volumes/' + volume['id'])['volume']['status']


def test_attachments(cloud, admin, demo):
    """/attachments: reserved, connected, complete; and the connection leads to the volume."""
    new = lambda api, code=200, version='3.54', **fields: api.ok(code, 'POST', '/attachments', {'attachment': fields}, version=version)
    v = demo.volume()
    demo.ok(404, 'GET', '/attachments', version='3.26')
    a = new(demo, volume_uuid=v['id'], instance_uuid=SERVER)['attachment']
    check(a['status'] == 'reserved' and a['instance'] == SERVER and a['connection_info'] == {} and status(demo, v) == 'reserved', a)
    fault(new(demo, 400, volume_uuid=v['id'], instance_uuid=OTHER), 'badRequest', 'status must be available or downloading to reserve')
    fault(new(demo, 404, volume_uuid=SERVER), 'itemNotFound')
    fault(demo.ok(400, 'PUT', '/attachments/' + a['id'], {'attachment': {'connector': {}}}, version='3.27'), 'badRequest')
    connector = {'host': 'h1', 'ip': '10.0.0.1', 'mountpoint': '/dev/vdb'}
    a = demo.ok(200, 'PUT', '/attachments/' + a['id'], {'attachment': {'connector': connector}}, version='3.27')['attachment']
    info = a['connection_info']
    check(info['driver_volume_type'] == 'nbd' and info['name'] == v['id'] and info['attachment_id'] == a['id'] and info['access_mode'] == 'rw', a)
    check(status(demo, v) == 'attaching' and a['attach_mode'] == 'rw')
    with Disk(int(info['ports'][0]), info['name'], info['hosts'][0]) as d:
        d.write(0, payload(1, 4096))
    demo.ok(204, 'POST', '/attachments/%s/action' % a['id'], {'os-complete': None}, version='3.44')
    v = demo.until('/volumes/' + v['id'], 'in-use')
    seen = v['attachments'][0]
    check(len(v['attachments']) == 1 and seen['server_id'] == SERVER and seen['device'] == '/dev/vdb' and seen['attachment_id'] == a['id'], v)
    check(seen['host_name'] is None and admin.ok(200, 'GET', '/volumes/' + v['id'])['volume']['attachments'][0]['host_name'] == 'h1')
    fault(demo.ok(400, 'DELETE', '/volumes/' + v['id']), 'badRequest', 'attached')
    listed = lambda query: [x['id'] for x in demo.ok(200, 'GET', '/attachments' + query, version='3.27')['attachments']]
    check(listed('') == listed('?instance_id=' + SERVER) == listed('?volume_id=' + v['id']) == [a['id']] and listed('?instance_id=' + OTHER) == [])

    # A server that moves is at two places for a while.
    second = new(demo, volume_uuid=v['id'], instance_uuid=SERVER, connector={'host': 'h2'})['attachment']
    check(second['connection_info'] and status(demo, v) == 'in-use', second)
    left = demo.ok(200, 'DELETE', '/attachments/' + a['id'], version='3.27')['attachments']
    check([x['id'] for x in left] == [second['id']] and status(demo, v) == 'attaching', left)
    check(demo.ok(200, 'DELETE', '/attachments/' + second['id'], version='3.27') == {'attachments': []} and status(demo, v) == 'available')

    a = new(demo, volume_uuid=v['id'], mode='ro', connector={'host': 'h1'})['attachment']
    with Disk(cloud.base + 9, v['id']) as d:
        check(d.flags & 2 and d.read(0, 4096) == payload(1, 4096), 'it is read-only')
    admin.action('/volumes/' + v['id'], 'os-force_delete')
    demo.until('/volumes/' + v['id'], None)
    check(listed('') == [])


def test_multiattach(cloud, admin, demo):
    """Several servers, when the type says so."""
    t = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'shared', 'extra_specs': {'multiattach': '<is> True'}}})['volume_type']
    v = demo.volume(volume_type='shared')
    check(v['multiattach'] is True)
    ids = []
    for server in (SERVER, OTHER):
        body = {'attachment': {'volume_uuid': v['id'], 'instance_uuid': server, 'connector': {'host': server}}}
        ids.append(demo.ok(200, 'POST', '/attachments', body, version='3.27')['attachment']['id'])
        demo.ok(204, 'POST', '/attachments/%s/action' % ids[-1], {'os-complete': {}}, version='3.44')
    check(len(demo.until('/volumes/' + v['id'], 'in-use')['attachments']) == 2)
    fault(demo.ok(400, 'POST', '/volumes/%s/action' % v['id'], {'os-detach': {}}), 'badRequest', 'More than one attachment')
    demo.action('/volumes/' + v['id'], 'os-detach', {'attachment_id': ids[0]})
    check(status(demo, v) == 'in-use')
    demo.action('/volumes/' + v['id'], 'os-detach')
    demo.delete('/volumes/' + v['id'])
    admin.ok(202, 'DELETE', '/types/' + t['id'])


def test_actions(cloud, admin, demo):
    """The old way, by actions of the volume."""
    v = demo.volume()
    path = '/volumes/' + v['id']
    demo.action(path, 'os-reserve')
    fault(demo.ok(400, 'POST', path + '/action', {'os-reserve': {}}), 'badRequest', 'must be available to reserve')
    demo.action(path, 'os-unreserve')
    check(status(demo, v) == 'available')
    demo.action(path, 'os-reserve')
    info = demo.action(path, 'os-initialize_connection', {'connector': {'host': 'h'}}, status=200)['connection_info']
    check(info['driver_volume_type'] == 'nbd' and info['data']['name'] == v['id'] and info['data']['ports'] == [str(cloud.base + 9)], info)
    fault(demo.ok(400, 'POST', path + '/action', {'os-attach': {'mountpoint': '/dev/vdc'}}), 'badRequest')
    demo.action(path, 'os-attach', {'instance_uuid': SERVER, 'mountpoint': '/dev/vdc'})
    check(demo.until(path, 'in-use')['attachments'][0]['device'] == '/dev/vdc')
    fault(demo.ok(400, 'POST', path + '/action', {'os-attach': {'instance_uuid': OTHER, 'mountpoint': '/dev/vdc'}}), 'badRequest', 'already attached')
    demo.action(path, 'os-begin_detaching')
    check(status(demo, v) == 'detaching')
    demo.action(path, 'os-roll_detaching')
    check(status(demo, v) == 'in-use')
    demo.action(path, 'os-begin_detaching')
    demo.action(path, 'os-terminate_connection', {'connector': {}})
    demo.action(path, 'os-detach')
    check(demo.until(path, 'available')['attachments'] == [])
    demo.action(path, 'os-attach', {'host_name': 'h', 'mountpoint': '/mnt'})
    fault(demo.ok(403, 'POST', path + '/action', {'os-force_detach': {}}), 'forbidden')
    admin.action(path, 'os-force_detach', {'attachment_id': None, 'connector': None})
    check(status(demo, v) == 'available')
    demo.delete(path)


def test_errors_stay(cloud, admin, demo):
    """No change of attachments ends an error of the data."""
    for error in 'error', 'error_restoring':
        v = demo.volume()
        path, host = '/volumes/' + v['id'], {'instance_uuid': SERVER, 'mountpoint': '/dev/vdb'}
        body = {'attachment': {'volume_uuid': v['id'], 'instance_uuid': SERVER}}
        first, second = ('/attachments/' + demo.ok(200, 'POST', '/attachments', body, version='3.44')['attachment']['id']
                         for _ in range(2))
        admin.action(path, 'os-reset_status', {'status': error})
        for change in ((204, 'POST', first + '/action', {'os-complete': None}), (202, 'POST', path + '/action', {'os-attach': host}),
                       (200, 'DELETE', second), (202, 'POST', path + '/action', {'os-detach': {}})):
            demo.ok(*change, version='3.44')
            check(status(demo, v) == error, change)
        demo.delete(path)


def test_open_volume(cloud, admin, demo):
    """A client without an attachment prevents a revert and a deletion, and neither looks as if it was done."""
    v = demo.volume()
    path, revert = '/volumes/' + v['id'], {'snapshot_id': demo.snapshot(v['id'])['id']}
    with Disk(cloud.base + 9, v['id']) as d:
        d.write(0, payload(1, 4096))
        fault(demo.action(path, 'revert', revert, 409, version='3.40'), 'conflictingRequest', 'has it open')
        check(status(demo, v) == 'available' and d.read(0, 4096) == payload(1, 4096))
    demo.action(path, 'revert', revert, version='3.40')
    demo.until(path, 'available')
    with Disk(cloud.base + 9, v['id']) as d:
        check(d.read(0, 4096) == bytes(4096))
        admin.action(path, 'os-reset_status', {'status': 'error'})
        demo.ok(202, 'DELETE', path + '?cascade=true')
        until('the deletion goes on', lambda: status(demo, v) != 'deleting')
        check(status(demo, v) == 'error')
    message, = demo.ok(200, 'GET', '/messages?resource_uuid=' + v['id'], version='3.5')['messages']
    check(message['user_message'] == 'delete volume:An NBD client has the volume open.')
    demo.ok(202, 'DELETE', path + '?cascade=true')
    demo.until(path, None)


def test_transfers(cloud, admin, demo):
    """A volume changes its project, with its snapshots, for whoever knows the key."""
    v = demo.volume(name='gift')
    s = demo.snapshot(v['id'])
    offer = lambda path, version, **more: demo.ok(202, 'POST', path, {'transfer': {'volume_id': v['id'], 'name': 't', **more}}, version=version)['transfer']
    t = offer('/os-volume-transfer', '3.0')
    check(set(t) == {'id', 'name', 'volume_id', 'created_at', 'links', 'auth_key'} and len(t['auth_key']) == 16, t)
    check(status(demo, v) == 'awaiting-transfer')
    shown = demo.ok(200, 'GET', '/volume-transfers/' + t['id'], version='3.57')['transfer']
    check('auth_key' not in shown and shown['source_project_id'] == demo.project and shown['accepted'] is False and shown['no_snapshots'] is False, shown)
    check(demo.ok(200, 'GET', '/os-volume-transfer/detail')['transfers'][0]['volume_id'] == v['id'])
    demo.ok(202, 'DELETE', '/os-volume-transfer/' + t['id'])
    check(status(demo, v) == 'available')
    t = offer('/volume-transfers', '3.55')
    accept = lambda code, key: admin.ok(code, 'POST', '/volume-transfers/%s/accept' % t['id'], {'accept': {'auth_key': key}}, version='3.55')
    fault(accept(400, '0' * 16), 'badRequest', 'invalid auth key')
    check(accept(202, t['auth_key'])['transfer']['volume_id'] == v['id'])
    demo.ok(404, 'GET', '/volumes/' + v['id'])
    demo.ok(404, 'GET', '/snapshots/' + s['id'])
    check(admin.ok(200, 'GET', '/volumes/' + v['id'])['volume']['os-vol-tenant-attr:tenant_id'] == admin.project)
    demo.ok(404, 'GET', '/os-volume-transfer/' + t['id'])
    admin.delete('/snapshots/' + s['id'])
    admin.delete('/volumes/' + v['id'])
    with open(cloud.process.log, 'rb') as f:
        check(t['auth_key'].encode() not in f.read())


def test_groups(cloud, admin, demo):
    """Volumes together: one moment for all of them."""
    vt = demo.ok(200, 'GET', '/types/default')['volume_type']['id']
    gt = admin.ok(202, 'POST', '/group_types', {'group_type': {'name': 'gt', 'group_specs': {'a': 'b'}}}, version='3.11')['group_type']
    fault(admin.ok(409, 'POST', '/group_types', {'group_type': {'name': 'gt'}}, version='3.11'), 'conflictingRequest')
    specs = '/group_types/%s/group_specs' % gt['id']
    check(admin.ok(202, 'POST', specs, {'group_specs': {'c': 'd'}}, version='3.11') == {'group_specs': {'c': 'd'}})
    check(admin.ok(200, 'PUT', specs + '/a', {'a': 'z'}, version='3.11') == {'a': 'z'} and
          admin.ok(200, 'GET', specs, version='3.11') == {'group_specs': {'a': 'z', 'c': 'd'}})
    admin.ok(202, 'DELETE', specs + '/c', version='3.11')
    admin.ok(404, 'GET', specs + '/c', version='3.11')
    check('group_specs' not in demo.ok(200, 'GET', '/group_types/' + gt['id'], version='3.11')['group_type'])

    create = lambda **more: demo.ok(202, 'POST', '/groups', {'group': {'name': 'g', 'group_type': 'gt', 'volume_types': [vt], **more}}, version='3.13')['group']
    g = create()
    made = [demo.ok(202, 'POST', '/volumes', {'volume': {'size': 1, 'group_id': g['id']}}, version='3.13')['volume'] for _ in range(2)]
    for v in made:
        demo.until('/volumes/' + v['id'], 'available')
        with Disk(cloud.base + 9, v['id']) as d:
            d.write(0, payload(v['id'], 4096))
    shown = demo.ok(200, 'GET', '/groups/%s?list_volume=true' % g['id'], version='3.25')['group']
    check(sorted(shown['volumes']) == sorted(v['id'] for v in made) and shown['volume_types'] == [vt] and shown['status'] == 'available', shown)
    fault(demo.ok(400, 'DELETE', '/volumes/' + made[0]['id']), 'badRequest', 'belong to a group')
    change = lambda code=202, **fields: demo.ok(code, 'PUT', '/groups/' + g['id'], {'group': fields}, version='3.13')
    change(remove_volumes=made[0]['id'], description='d')
    check(demo.ok(200, 'GET', '/volumes/' + made[0]['id'], version='3.13')['volume']['group_id'] is None)
    fault(change(400, remove_volumes=made[0]['id']), 'badRequest', 'not in the group')
    change(add_volumes=made[0]['id'])

    s = demo.ok(202, 'POST', '/group_snapshots', {'group_snapshot': {'group_id': g['id'], 'name': 's'}}, version='3.14')['group_snapshot']
    until = lambda path, wanted: wait(demo, path, wanted)
    until('/group_snapshots/' + s['id'], 'available')
    parts = [x for x in demo.ok(200, 'GET', '/snapshots/detail', version='3.14')['snapshots'] if x['group_snapshot_id'] == s['id']]
    check(len(parts) == 2 and all(p['status'] == 'available' for p in parts), parts)
    fault(demo.ok(400, 'DELETE', '/snapshots/' + parts[0]['id']), 'badRequest', 'part of a group')
    for v in made:
        with Disk(cloud.base + 9, v['id']) as d:
            d.write(0, bytes(4096))

    # From the snapshot as it was then; from the group as it is now.
    for source, full in (({'group_snapshot_id': s['id']}, True), ({'source_group_id': g['id']}, False)):
        copy = demo.ok(202, 'POST', '/groups/action', {'create-from-src': {'name': 'copy', **source}}, version='3.14')['group']
        until('/groups/' + copy['id'], 'available')
        ids = demo.ok(200, 'GET', '/groups/%s?list_volume=1' % copy['id'], version='3.25')['group']['volumes']
        check(len(ids) == 2)
        found = set()
        for v in ids:
            with Disk(cloud.base + 9, v) as d:
                found.add(d.read(0, 4096))
        check(found == ({payload(v['id'], 4096) for v in made} if full else {bytes(4096)}), copy)
        demo.ok(202, 'POST', '/groups/%s/action' % copy['id'], {'delete': {'delete-volumes': True}}, version='3.13')
        until('/groups/' + copy['id'], None)
        check(all(demo.call('GET', '/volumes/' + v)[0] == 404 for v in ids))
    fault(demo.ok(400, 'POST', '/groups/%s/action' % g['id'], {'delete': {'delete-volumes': True}}, version='3.13'), 'badRequest', 'existing snapshots')
    demo.ok(202, 'DELETE', '/group_snapshots/' + s['id'], version='3.14')
    until('/group_snapshots/' + s['id'], None)
    check(demo.ok(200, 'GET', '/snapshots')['snapshots'] == [])
    fault(demo.ok(400, 'POST', '/groups/%s/action' % g['id'], {'delete': {'delete-volumes': False}}, version='3.13'), 'badRequest', 'still contains')
    demo.ok(202, 'POST', '/groups/%s/action' % g['id'], {'delete': {'delete-volumes': True}}, version='3.13')
    until('/groups/' + g['id'], None)
    admin.ok(202, 'DELETE', '/group_types/' + gt['id'], version='3.11')


def wait(api, path, wanted):
    api.until(path, wanted, looks=3000, version='3.14')


def test_limits(cloud, admin, demo):
    """As many as there may be, and one more."""
    admin.ok(200, 'PUT', '/os-quota-sets/' + demo.project, {'quota_set': {'volumes': 300, 'snapshots': 300}})
    t = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'crowd', 'extra_specs': {'multiattach': '<is> True'}}})['volume_type']
    v = demo.volume(volume_type='crowd')
    attach = lambda code, connector: demo.ok(code, 'POST', '/attachments', {'attachment': {'volume_uuid': v['id'], 'connector': connector}}, version='3.27')
    for n in range(64):
        a = attach(200, {'host': 'h', 'pad': 'x' * (16384 - 20 - len('"pad":""'))} if n == 0 else {'host': 'h'})['attachment']
        demo.ok(204, 'POST', '/attachments/%s/action' % a['id'], {'os-complete': {}}, version='3.44')
    fault(attach(400, {'host': 'h'}), 'badRequest', 'up to 64 attachments')
    admin.action('/volumes/' + v['id'], 'os-force_delete')
    demo.until('/volumes/' + v['id'], None)
    v = demo.volume(volume_type='crowd')
    fault(attach(400, {'host': 'h', 'pad': 'x' * 16384}), 'badRequest', 'up to 16384 bytes')
    demo.delete('/volumes/' + v['id'])

    gt = admin.ok(202, 'POST', '/group_types', {'group_type': {'name': 'large'}}, version='3.11')['group_type']
    g = demo.ok(202, 'POST', '/groups', {'group': {'name': 'g', 'group_type': 'large', 'volume_types': [t['id']]}}, version='3.13')['group']
    join = lambda code: demo.ok(code, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': 'crowd', 'group_id': g['id']}}, version='3.13')
    for v in [join(202)['volume'] for _ in range(130)]:   # More than one store transaction holds.
        demo.until('/volumes/' + v['id'], 'available')
    s = demo.ok(202, 'POST', '/group_snapshots', {'group_snapshot': {'group_id': g['id'], 'name': 's'}}, version='3.14')['group_snapshot']
    wait(demo, '/group_snapshots/' + s['id'], 'available')
    copy = demo.ok(202, 'POST', '/groups/action', {'create-from-src': {'source_group_id': g['id'], 'name': 'copy'}}, version='3.14')['group']
    wait(demo, '/groups/' + copy['id'], 'available')
    demo.ok(202, 'DELETE', '/group_snapshots/' + s['id'], version='3.14')
    wait(demo, '/group_snapshots/' + s['id'], None)
    for group in (copy, g):
        demo.ok(202, 'POST', '/groups/%s/action' % group['id'], {'delete': {'delete-volumes': True}}, version='3.13')
        wait(demo, '/groups/' + group['id'], None)
    admin.ok(202, 'DELETE', '/group_types/' + gt['id'], version='3.11')
    admin.ok(202, 'DELETE', '/types/' + t['id'])
    admin.ok(200, 'DELETE', '/os-quota-sets/' + demo.project)


def test_messages(cloud, admin, demo):
    """What became of a request that was answered before it failed."""
    t = admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'nowhere', 'extra_specs': {'vendor_name': 'nobody'}}})['volume_type']
    v = demo.volume(volume_type='nowhere', wait='error')
    messages = demo.ok(200, 'GET', '/messages', version='3.5')['messages']
    m = next(m for m in messages if m['resource_uuid'] == v['id'])
    check(m['event_id'] == 'VOLUME_VOLUME_001_003' and m['message_level'] == 'ERROR' and m['request_id'] and m['guaranteed_until'] > m['created_at'], m)
    check(m['user_message'] == 'schedule allocate volume:Could not find any available weighted backend.')
    check(demo.ok(200, 'GET', '/messages/' + m['id'], version='3.3')['message'] == m)
    demo.ok(204, 'DELETE', '/messages/' + m['id'], version='3.3')
    demo.ok(404, 'GET', '/messages/' + m['id'], version='3.3')
    demo.delete('/volumes/' + v['id'])
    admin.ok(202, 'DELETE', '/types/' + t['id'])


def test_clients(cloud, admin, demo):
    """The stock clients."""
    run = stock.as_demo(cloud, os.environ)
    v = demo.volume(name='cli')
    run('cinder', '--os-volume-api-version', '3.44', 'attachment-create', 'cli', SERVER)
    check(SERVER in run('openstack', '--os-volume-api-version', '3.44', 'volume', 'attachment', 'list'))
    a = demo.ok(200, 'GET', '/attachments', version='3.27')['attachments'][0]['id']
    check(a in run('cinder', '--os-volume-api-version', '3.44', 'attachment-list'))
    run('cinder', '--os-volume-api-version', '3.44', 'attachment-delete', a)
    run('openstack', 'volume', 'transfer', 'request', 'create', '--name', 'x', 'cli')
    check(' x ' in run('openstack', 'volume', 'transfer', 'request', 'list'))
    run('openstack', 'volume', 'transfer', 'request', 'delete', 'x')
    demo.delete('/volumes/' + v['id'])


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', demo_password(cloud))
        tests = (test_attachments, test_multiattach, test_actions, test_errors_stay, test_open_volume, test_transfers, test_groups,
                 test_limits, test_messages, test_clients)
        run_named(report, tests, cloud, admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
