#!/usr/bin/env tests/python
"""Backups of volumes: full and incremental, restored here, elsewhere, and by nothing but the documented format."""
import base64
import json
import os
import time
import urllib.parse

from testkit import s3_client, stock
from testkit.backup_reader import Backup
from testkit.cases import run_named
from testkit.cinder import Api, fault
from testkit.cloud import Client, Cloud, Report, check, payload, until
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.personas import Keystone

MIB = 1 << 20
report = Report()


def disk(cloud, volume):
    return Disk(cloud.base + 9, volume['id'])


def backup(api, volume, wait='available', version='3.43', **fields):
    b = api.ok(202, 'POST', '/backups', {'backup': {'volume_id': volume['id'], **fields}}, version=version)['backup']
    check(set(b) == {'id', 'name', 'links'}, b)
    return api.until('/backups/' + b['id'], wait) if wait else b


def objects(cloud, api, container, user='demo:demo'):
    """Reads the project's objects by the Swift API."""
    def get(name_of_container, name):
        path = '/v1/AUTH_%s/%s/%s' % (api.project, name_of_container, urllib.parse.quote(name))
        status, _, data = client.raw('GET', path, headers={'X-Auth-Token': api.token})
        check(status == 200, '%s: %d' % (path, status))
        return data
    client = cloud.client()
    return get


def test_chain(cloud, admin, demo):
    """Every backup of a chain gives the volume as it was then; nothing but changes is stored."""
    v = demo.volume(name='db', metadata={'a': 'b'})
    first, second = payload(1, MIB), payload(2, 102400)
    with disk(cloud, v) as d:
        d.write(5 * MIB, first)
        d.write(700 * MIB, second)
    full = backup(demo, v, name='full', description='d', metadata={'x': 'y'})
    check(full['size'] == 1 and full['container'] == 'volumebackups' and not full['is_incremental'] and full['object_count'] == 2, full)
    check(full['volume_id'] == v['id'] and full['fail_reason'] is None, full)
    check(demo.ok(200, 'GET', '/backups/' + full['id'], version='3.43')['backup']['metadata'] == {'x': 'y'})
    with disk(cloud, v) as d:
        d.write(5 * MIB, second[:4096])
        d.trim(700 * MIB, MIB)
    one = backup(demo, v, incremental=True)
    with disk(cloud, v) as d:
        d.write(900 * MIB, second)
    two = backup(demo, v, incremental=True, container='elsewhere')
    check(one['is_incremental'] and not one['has_dependent_backups'] and two['object_count'] == 1, (one, two))
    check(all(demo.until('/backups/' + b['id'], 'available')['has_dependent_backups'] for b in (full, one)))

    changed = second[:4096] + first[4096:]
    zeros = bytes(102400)
    for b, at5, at700, at900 in ((full, first, second, zeros), (one, changed, zeros, zeros), (two, changed, zeros, second)):
        r = demo.ok(202, 'POST', '/backups/%s/restore' % b['id'], {'restore': {}})['restore']
        check(r['backup_id'] == b['id'] and r['volume_name'] == 'restore_backup_' + b['id'], r)
        restored = demo.until('/volumes/' + r['volume_id'], 'available')
        check(restored['metadata'] == {'a': 'b'} and restored['name'] == 'db' and restored['size'] == 1, restored)
        with disk(cloud, restored) as d:
            check((d.read(5 * MIB, MIB), d.read(700 * MIB, 102400), d.read(900 * MIB, 102400)) == (at5, at700, at900), b['id'])
            check(d.read(0, MIB) == bytes(MIB))
        demo.delete('/volumes/' + restored['id'])

    # The documented format is enough.
    reader = Backup(objects(cloud, demo, None), 'elsewhere', 'volume_%s/%s' % (v['id'], two['id']))
    part = reader.part(0)
    check(reader.size == 1 << 30 and len(reader.parts) == 4 and part[5 * MIB:6 * MIB] == changed and not any(part[:5 * MIB]))
    check(reader.part(1) is None and reader.part(3)[132 * MIB:132 * MIB + 102400] == second and reader.manifest['volume']['name'] == 'db')

    fault(demo.ok(400, 'DELETE', '/backups/' + full['id']), 'badRequest', 'Incremental backups exist')
    for b in (two, one, full):
        demo.delete('/backups/' + b['id'])
    client = cloud.client()
    for container in ('volumebackups', 'elsewhere'):
        status, _, body = client.raw('GET', '/v1/AUTH_%s/%s' % (demo.project, container), headers={'X-Auth-Token': demo.token})
        check(status in (200, 204) and not body, body)
    demo.delete('/volumes/' + v['id'])


def test_requests(cloud, admin, demo):
    """States, filters, refusals."""
    v, other = demo.volume(), demo.volume(size=2)
    fault(demo.ok(400, 'POST', '/backups', {'backup': {'volume_id': v['id'], 'incremental': True}}), 'badRequest', 'No backups available')
    fault(demo.ok(400, 'POST', '/backups', {'backup': {'volume_id': v['id'], 'container': 'a/b'}}), 'badRequest')
    fault(demo.ok(400, 'POST', '/backups', {'backup': {'volume_id': v['id'], 'metadata': {}}}, version='3.42'), 'badRequest', 'Additional')
    fault(demo.ok(404, 'POST', '/backups', {'backup': {'volume_id': '00000000-0000-0000-0000-000000000000'}}), 'itemNotFound')
    s = demo.snapshot(v['id'])
    of_snapshot = backup(demo, v, snapshot_id=s['id'], name='of snapshot')
    check(of_snapshot['snapshot_id'] == s['id'] and of_snapshot['data_timestamp'] == s['created_at'], of_snapshot)
    demo.until('/snapshots/' + s['id'], 'available')
    fault(demo.ok(400, 'POST', '/backups', {'backup': {'volume_id': other['id'], 'snapshot_id': s['id']}}), 'badRequest', 'does not match')
    big = backup(demo, other, name='big')
    names = lambda query: [b['name'] for b in demo.ok(200, 'GET', '/backups' + query)['backups']]
    check(names('') == ['big', 'of snapshot'] and names('?volume_id=' + v['id']) == ['of snapshot'] and names('?status=error') == [])
    check('status' not in demo.ok(200, 'GET', '/backups')['backups'][0] and demo.ok(200, 'GET', '/backups/detail')['backups'][0]['size'] == 2)
    changed = demo.ok(200, 'PUT', '/backups/' + big['id'], {'backup': {'name': 'bigger', 'metadata': {'k': 'v'}}}, version='3.43')['backup']
    check(changed['name'] == 'bigger' and set(changed) == {'id', 'name', 'links'}, changed)

    fault(demo.ok(400, 'POST', '/backups/%s/restore' % big['id'], {'restore': {'volume_id': v['id']}}), 'badRequest', 'too small')
    demo.ok(202, 'POST', '/backups/%s/restore' % of_snapshot['id'], {'restore': {'volume_id': other['id']}})
    demo.until('/volumes/' + other['id'], 'available')
    made = demo.ok(202, 'POST', '/volumes', {'volume': {'backup_id': of_snapshot['id'], 'name': 'by backup'}}, version='3.47')['volume']
    check(demo.until('/volumes/' + made['id'], 'available')['name'] == 'by backup')

    fault(demo.ok(403, 'GET', '/backups/%s/export_record' % big['id']), 'forbidden')
    fault(demo.ok(403, 'POST', '/backups/%s/action' % big['id'], {'os-reset_status': {'status': 'error'}}), 'forbidden')
    admin.action('/backups/' + big['id'], 'os-reset_status', {'status': 'error'})
    fault(demo.ok(400, 'POST', '/backups/%s/restore' % big['id'], {'restore': {}}), 'badRequest', 'must be available')
    admin.action('/backups/' + big['id'], 'os-force_delete')
    demo.until('/backups/' + big['id'], None)
    demo.delete('/backups/' + of_snapshot['id'])
    admin.ok(200, 'PUT', '/os-quota-sets/' + demo.project, {'quota_set': {'backups': 0}})
    fault(demo.ok(413, 'POST', '/backups', {'backup': {'volume_id': v['id']}}), 'overLimit', 'BackupLimitExceeded')
    admin.ok(200, 'PUT', '/os-quota-sets/' + demo.project, {'quota_set': {'backups': 10, 'backup_gigabytes': 1}})
    fault(demo.ok(413, 'POST', '/backups', {'backup': {'volume_id': other['id']}}), 'overLimit', 'VolumeBackupSizeExceedsAvailableQuota')
    check(demo.until('/volumes/' + other['id'], 'available'))
    admin.ok(200, 'DELETE', '/os-quota-sets/' + demo.project)
    account, as_admin = '/v1/AUTH_' + demo.project, {'X-Auth-Token': admin.token}
    check(cloud.client().raw('POST', account, None, {**as_admin, 'X-Account-Meta-Quota-Bytes': '1'})[0] == 204)
    unfit = backup(demo, other, wait='error')
    check('exceeds the quota' in unfit['fail_reason'] and demo.until('/volumes/' + other['id'], 'available'), unfit)
    demo.delete('/backups/' + unfit['id'])
    check(cloud.client().raw('POST', account, None, {**as_admin, 'X-Remove-Account-Meta-Quota-Bytes': 'x'})[0] == 204)
    demo.ok(202, 'DELETE', '/volumes/%s?cascade=true' % v['id'])
    demo.delete('/volumes/' + made['id'])
    demo.delete('/volumes/' + other['id'])


def test_another_cluster(cloud, admin, demo):
    """The objects, copied by any client, and the exported record are enough for another cluster."""
    v, data = demo.volume(name='moves'), payload(3, 307200)
    with disk(cloud, v) as d:
        d.write(0, data)
    full = backup(demo, v)
    with disk(cloud, v) as d:
        d.write(MIB, data)
    b = backup(demo, v, incremental=True)
    record = admin.ok(200, 'GET', '/backups/%s/export_record' % b['id'])['backup-record']
    check(record['backup_service'].startswith('cinder.backup.drivers'), record)
    fault(admin.ok(400, 'POST', '/backups/import_record', {'backup-record': record}), 'badRequest', 'already exists')
    fault(admin.ok(400, 'POST', '/backups/import_record', {'backup-record': {**record, 'backup_url': 'x'}}), 'badRequest')

    # The same data under another id: they stay as long as one of the two needs them.
    decoded = json.loads(base64.b64decode(record['backup_url']))
    twin_id = decoded['id'][:-4] + 'abcd'
    twin = {**record, 'backup_url': base64.b64encode(json.dumps({**decoded, 'id': twin_id}).encode()).decode()}
    admin.ok(201, 'POST', '/backups/import_record', {'backup-record': twin})
    admin.until('/backups/' + twin_id, 'available')
    until('it is verified automatically', lambda: 'ringstack:verified_at' in
          admin.ok(200, 'GET', '/backups/' + twin_id, headers={'X-Ringstack-Checks': 'true'})['backup'])
    plain = admin.ok(200, 'GET', '/backups/' + twin_id)['backup']
    check(not [name for name in plain if 'ringstack' in name], plain)
    admin.delete('/backups/' + twin_id)

    with Cloud() as other:
        there = Api(other)
        get, client = objects(cloud, demo, None), other.client()
        lost = there.ok(201, 'POST', '/backups/import_record', {'backup-record': twin})['backup']
        failed = there.until('/backups/' + lost['id'], 'error')
        check('no such' in failed['fail_reason'] or 'missing' in failed['fail_reason'], failed)
        there.delete('/backups/' + lost['id'])
        check(client.call('PUT', '/volumebackups')[0] == 201)
        for name in cloud_names(cloud, demo, 'volumebackups'):
            check(client.call('PUT', '/volumebackups/' + name, get('volumebackups', name))[0] == 201)
        there.ok(201, 'POST', '/backups/import_record', {'backup-record': record})
        imported = there.until('/backups/' + b['id'], 'available')
        check(imported['object_count'] == 1 and imported['size'] == 1, imported)
        r = there.ok(202, 'POST', '/backups/%s/restore' % b['id'], {'restore': {'name': 'arrived'}})['restore']
        check(there.until('/volumes/' + r['volume_id'], 'available')['name'] == 'arrived')
        with disk(other, {'id': r['volume_id']}) as d:
            check(d.read(0, len(data)) == data and d.read(MIB, len(data)) == data)
    demo.delete('/backups/' + b['id'])
    demo.delete('/backups/' + full['id'])
    demo.delete('/volumes/' + v['id'])


def cloud_names(cloud, api, container):
    status, _, body = cloud.client().raw('GET', '/v1/AUTH_%s/%s' % (api.project, container), headers={'X-Auth-Token': api.token})
    return body.decode().split()


def test_in_use(cloud, admin, demo):
    """A volume that a server writes to meanwhile: the backup is of one moment."""
    v = demo.volume()
    demo.action('/volumes/' + v['id'], 'os-attach', {'host_name': 'h', 'mountpoint': '/x'})
    fault(demo.ok(400, 'POST', '/backups', {'backup': {'volume_id': v['id']}}), 'badRequest', 'must use the force flag')
    with disk(cloud, v) as d:
        number = lambda n: n.to_bytes(8, 'big') * 512
        for n in range(1, 100):
            d.write(0, number(n))
            d.write(800 * MIB, number(n))
            if n == 50:
                b = backup(demo, v, wait=None, force=True)
        while demo.ok(200, 'GET', '/volumes/' + v['id'])['volume']['status'] == 'backing-up':
            n += 1
            d.write(0, number(n))
            d.write(800 * MIB, number(n))
    demo.until('/volumes/' + v['id'], 'in-use')
    demo.until('/backups/' + b['id'], 'available')
    r = demo.ok(202, 'POST', '/backups/%s/restore' % b['id'], {'restore': {}})['restore']
    restored = demo.until('/volumes/' + r['volume_id'], 'available')
    with disk(cloud, restored) as d:
        first, second = (int.from_bytes(d.read(at, 4096)[:8], 'big') for at in (0, 800 * MIB))
        check(50 <= first <= n and second in (first, first - 1), (first, second, n))
    demo.action('/volumes/' + v['id'], 'os-detach')

    # Ended in the middle, by an admin: nothing is left, and the volume is free.
    with disk(cloud, v) as d:
        for at in range(0, 1024, 128):
            d.write(at * MIB, payload(at, 8 * MIB))
    half = backup(demo, v, wait=None)
    admin.action('/backups/' + half['id'], 'os-force_delete')
    demo.until('/backups/' + half['id'], None)
    demo.until('/volumes/' + v['id'], 'available')
    check(not any(half['id'] in name for name in cloud_names(cloud, demo, 'volumebackups')))
    demo.delete('/backups/' + b['id'])
    demo.delete('/volumes/' + restored['id'])
    demo.delete('/volumes/' + v['id'])


def test_crash(cloud, admin, demo):
    """A process that is stopped or dies in the middle of a backup or a restore: the next one finishes both."""
    v, data = demo.volume(), payload(4, 8 * MIB)
    with disk(cloud, v) as d:
        for at in range(0, 1024, 64):
            d.write(at * MIB, data)
    b = backup(demo, v, wait=None)
    time.sleep(0.2)
    check(cloud.process.stop() == 0)
    cloud.start()
    time.sleep(0.2)
    cloud.process.kill()
    cloud.start()
    demo.until('/backups/' + b['id'], 'available')
    demo.until('/volumes/' + v['id'], 'available')
    r = demo.ok(202, 'POST', '/backups/%s/restore' % b['id'], {'restore': {}})['restore']
    time.sleep(0.3)
    cloud.process.kill()
    cloud.start()
    restored = demo.until('/volumes/' + r['volume_id'], 'available')
    with disk(cloud, restored) as d:
        for at in range(0, 1024, 64):
            check(d.read(at * MIB, 8 * MIB) == data and not any(d.read((at + 8) * MIB, MIB)), at)
    demo.delete('/backups/' + b['id'])
    demo.delete('/volumes/' + restored['id'])
    demo.delete('/volumes/' + v['id'])


def test_clients(cloud, admin, demo):
    """The stock clients."""
    run = stock.as_demo(cloud, os.environ)
    v = demo.volume(name='cli')
    made = json.loads(run('openstack', 'volume', 'backup', 'create', '--name', 'saved', '-f', 'json', 'cli'))
    b = demo.until('/backups/' + made['id'], 'available')
    check([x['Name'] for x in json.loads(run('openstack', 'volume', 'backup', 'list', '-f', 'json'))] == ['saved'])
    check(json.loads(run('openstack', 'volume', 'backup', 'show', '-f', 'json', 'saved'))['status'] == 'available')
    run('cinder', 'backup-restore', '--name', 'back', b['id'])
    demo.until('/backups/' + b['id'], 'available')
    back = demo.ok(200, 'GET', '/volumes?name=back')['volumes'][0]
    demo.until('/volumes/' + back['id'], 'available')
    run('openstack', 'volume', 'backup', 'delete', 'saved')
    demo.until('/backups/' + b['id'], None)
    demo.delete('/volumes/' + back['id'])
    demo.delete('/volumes/' + v['id'])


def test_reader(cloud, admin, demo):
    """The role reader reads other objects, but no volume's data and no secret."""
    session = Keystone(cloud).member_with('reader', 'project', demo.project, 'auditor')
    as_reader, swift = {'X-Auth-Token': session.token}, cloud.client()
    as_member, box = {'X-Auth-Token': demo.token}, f'/v1/AUTH_{demo.project}/audited'
    v = demo.volume()
    with disk(cloud, v) as d:
        d.write(0, payload(1, 4096))
    made = backup(demo, v, container='audited')
    part = f'volume_{v["id"]}/{made["id"]}/part-000000'
    for name, header in (('plain', {}), ('link', {'X-Symlink-Target': 'audited/' + part}),
                         ('joined', {'X-Object-Manifest': 'audited/' + part})):
        check(swift.raw('PUT', f'{box}/{name}', b'', {**as_member, **header})[0] == 201)
    check(swift.raw('POST', box, None, {**as_member, 'X-Container-Meta-Temp-URL-Key': 'hidden'})[0] == 204)
    status, headers, _ = swift.raw('GET', box, None, as_reader)
    check(status == 200 and 'hidden' not in str(headers) and swift.raw('GET', box + '/plain', None, as_reader)[0] == 200)
    for name, refusal in (part, 403), ('link', 403), ('joined', 409):
        check(swift.raw('GET', f'{box}/{name}', None, as_member)[0] == 200)
        check(swift.raw('GET', f'{box}/{name}', None, as_reader)[0] == refusal)
    key = Keystone(cloud).ok(201, 'POST', f'/v3/users/{session.user}/credentials/OS-EC2', {'tenant_id': demo.project})['credential']
    s3 = s3_client.client(cloud, key['access'], key['secret'])
    check(s3.get_object(Bucket='audited', Key='plain')['Body'].read() == b'')
    s3_client.fails('AccessDenied', s3.get_object, Bucket='audited', Key=part)
    image = demo.action('/volumes/' + v['id'], 'os-volume_upload_image', {'image_name': 'copy'})['os-volume_upload_image']
    demo.until('/volumes/' + v['id'], 'available')
    glance = Client(cloud.base + 1)   # Its port is the next after Swift's.
    for tail, status in ('', 200), ('/file', 403), ('/tasks', 403):
        check(glance.raw('GET', f'/v2/images/{image["image_id"]}{tail}', None, as_reader)[0] == status)
    check(Client(cloud.base + 4).raw('GET', f'/v2.1/servers/{v["id"]}/os-server-password', None, as_reader)[0] == 403)


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', demo_password(cloud))
        tests = (test_chain, test_requests, test_another_cluster, test_in_use, test_crash, test_clients, test_reader)
        run_named(report, tests, cloud, admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
