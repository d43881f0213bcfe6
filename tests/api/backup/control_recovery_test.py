#!/usr/bin/env tests/python
"""Goal: automatic backups open only with the recovery key, a restore keeps what the drives know better, and a new
cloud takes over from a lost one. tests/long/backup/control_restore_test.py does it on three machines."""
import base64
import calendar
import json
import os
import shutil
import subprocess
import time
import urllib.request
from pathlib import Path

from testkit import aws, glance, nova, recovery, recycle_bin
from testkit.cinder import Api
from testkit.cloud import PASSWORD, PROGRAM, Cloud, Report, check, payload, until, until_seen
from testkit.keystone import demo_password, keystone
from testkit.nbd_client import Disk
from testkit.s3_client import client, clients, fails, kms_client
from testkit.targets import add_target, endpoint_of

BLOCK = payload('block', 4096)
OPTIONS = '--no-compute', '--drives', '3'
NEW_OPTIONS = '--no-compute', '--drives', '4', '--admin-password', PASSWORD + 'new'
SAMPLES = Path(__file__).resolve().parents[2] / 'compat/control-records.json'
NAME_TIME = '%Y%m%dT%H%M%SZ'
report = Report()


def ringstack(cloud, *words, status=0, stdin=None):
    done = subprocess.run([PROGRAM, *map(str, words), '--data', cloud.data], input=stdin, capture_output=True,
                          text=True,
                          timeout=120)
    check(status in (None, done.returncode), f'{words}: exit status {done.returncode}: {done.stdout}{done.stderr}')
    return done.stderr if status and done.stderr else done.stdout


def ask(cloud, *words, **options):
    return json.loads(ringstack(cloud, *words, '--json', **options))


def warnings(cloud):
    return {c['name'] for c in ask(cloud, 'health', status=None)['checks']}


def findings(cloud):
    done = until_seen('the comparison', lambda: ask(cloud, 'cluster', 'restore-report'),
                      lambda seen: not seen['restore']['pending'])
    return {(f['outcome'], f['kind'], f['id']) for f in done['findings']}


def dump(cloud):
    ringstack(cloud, 'cluster', 'backup', cloud.dir + '/dump')
    return Path(cloud.dir, 'dump').read_bytes()


def lose_store(cloud):
    cloud.process.kill()
    shutil.rmtree(Path(cloud.data, 'control'))


def on_drives(cloud):
    return sorted(Path(cloud.data).glob('drive*/control-backups/*'))


def test_key(cloud, key):
    check(key.stat().st_mode & 0o777 == 0o600)
    ringstack(cloud, 'cluster', 'recovery-key', 'check', '-', stdin='\ufeff' + key.read_text().lower().replace('\n',
                                                                                                               '\r\n'))
    check('--replace' in ringstack(cloud, 'cluster', 'recovery-key', 'create', status=1))
    text = key.read_text().strip()
    check(text not in ringstack(cloud, 'cluster', 'recovery-key', 'check', text, status=1), 'the error repeats the key')
    ringstack(cloud, 'cluster', 'backups', '--now')
    check(len(on_drives(cloud)) == 3 and all(b'identity/' not in f.read_bytes() for f in on_drives(cloud)))
    check('--recovery-key' in ringstack(cloud, 'cluster', 'backup', '--verify', on_drives(cloud)[0], status=1))
    ringstack(cloud, 'cluster', 'backup', '--verify', on_drives(cloud)[0], '--recovery-key', key)
    check(not warnings(cloud), warnings(cloud))
    with urllib.request.urlopen(f'http://127.0.0.1:{cloud.base + 12}/metrics') as answer:
        check(b'\nringstack_control_backup_age_seconds{destination="drives"} ' in answer.read())


def test_retention(cloud):
    cluster, _, key_id = on_drives(cloud)[0].name.split('-')
    times = [f'202001{day:02}T{hour:02}{minute:02}00Z'
             for day in range(1, 10) for hour in range(8) for minute in (0, 30)]
    folder = Path(cloud.data, 'drive1', 'control-backups')
    for path in folder.iterdir():
        path.unlink()
    for name in [f'{cluster}-{time}-{key_id}' for time in times] + ['notes', f'{cluster}-{times[0]}-{key_id}.part']:
        (folder / name).touch()
    ringstack(cloud, 'cluster', 'backups', '--now')
    kept = {name.split('-')[1][6:13] for name in os.listdir(folder) if '-2020' in name}
    latest, hourly = {'09T0730', '09T0700', '09T0630', '09T0600'}, {'09T0530', '09T0430', '09T0330'}
    check(kept == latest | hourly | {f'{day:02}T0730' for day in range(4, 9)}, kept)
    check((folder / 'notes').exists() and len(os.listdir(folder)) == len(kept) + 2)


def test_reconcile(cloud, key):
    demo = Api(cloud, 'demo', demo_password(cloud))
    admin, images = Api(cloud), glance.Api(cloud)
    grown, gone = demo.volume()['id'], demo.volume()['id']
    reused, erased, bin_admin = demo.volume()['id'], demo.volume()['id'], nova.Api(cloud)
    for volume in reused, erased:
        demo.delete('/volumes/' + volume)
    old_snapshot, old_image = demo.snapshot(grown)['id'], images.image(BLOCK)['id']
    user = keystone(cloud, 'POST', '/users', {'user': {'name': 'dismissed'}}, admin.token)[0]['user']['id']
    absent = keystone(cloud, 'POST', '/users', {'user': {'name': 'absent'}}, admin.token)[0]['user']['id']
    group = keystone(cloud, 'POST', '/groups', {'group': {'name': 'staff'}}, admin.token)[0]['group']['id']
    keystone(cloud, 'PUT', f'/groups/{group}/users/{absent}', token=admin.token)
    leaked = {'credential': {'type': 'ec2', 'user_id': absent, 'project_id': demo.project,
                             'blob': json.dumps({'access': 'leaked', 'secret': 'secret'})}}
    key_id = keystone(cloud, 'POST', '/credentials', leaked, admin.token)[0]['credential']['id']
    slow, backups, copy = images.image(), [], Path(cloud.data, 'alerts.json')
    ringstack(cloud, 'alerts', 'set', '--delay', 70)

    def upload():
        yield BLOCK
        glance.await_status(images, slow, 'saving')
        backups.extend(ask(cloud, 'cluster', 'backups', '--now')['destinations'][0]['backups'])
        yield BLOCK
    check(images.raw('PUT', slow['file'], upload(), glance.DATA)[0] == 204)
    backup = backups[0]['name']
    ringstack(cloud, 'alerts', 'set', '--delay', 71)
    demo.delete('/volumes/' + gone)
    for volume in gone, erased:
        recycle_bin.erase(bin_admin, volume)
    recycle_bin.restore(bin_admin, reused)
    demo.delete('/snapshots/' + old_snapshot)
    images.ok(204, 'DELETE', '/v2/images/' + old_image)
    keystone(cloud, 'DELETE', '/users/' + user, token=admin.token)
    keystone(cloud, 'DELETE', '/credentials/' + key_id, token=admin.token)
    keystone(cloud, 'DELETE', f'/groups/{group}/users/{absent}', token=admin.token)
    keystone(cloud, 'PATCH', '/users/' + absent, {'user': {'enabled': False}}, admin.token)
    demo.action('/volumes/' + grown, 'os-extend', {'new_size': 2})
    demo.until('/volumes/' + grown, 'available')
    new, image = demo.volume(name='newer')['id'], images.image(BLOCK, name='fresh')['id']
    with Disk(cloud.base + 9, new) as disk:
        disk.write(0, BLOCK)
    snapshot = demo.snapshot(new, name='later')['id']
    until('the disk of the image is deleted', lambda: b'glance/trash/' not in dump(cloud))
    noted = base64.b64encode(b'cinder/snapshot/' + snapshot.encode())
    until('the changes are noted', lambda: noted in Path(cloud.data, 'control-changes').read_bytes())
    until('the alert settings are copied', lambda: copy.exists() and json.loads(copy.read_text()) == {'delay': 71})
    lose_store(cloud)
    said = ringstack(cloud, 'cluster', 'restore', backup, '--recovery-key', key)
    check(any(line.split() == ['came-back', 'user', user, 'dismissed'] for line in said.splitlines()), said)
    check('the alert settings are as they were then' in said, said)
    cloud.start()
    wanted = {('came-back', 'user', user), ('missing', 'volume', gone), ('missing', 'snapshot', old_snapshot),
              ('reverted', 'alert-settings', 'cluster'), ('reverted', 'user', absent),
              ('left-out', 'credential', key_id), ('left-out', 'group-membership', f'{absent}/{group}'),
              ('held', 'bin-entry', reused), ('missing', 'bin-entry', erased),
              ('missing', 'image', old_image), ('resized', 'volume', grown), ('adopted', 'volume', new),
              ('adopted', 'snapshot', snapshot), ('adopted', 'image', image), ('adopted', 'image', slow['id'])}
    check(findings(cloud) == wanted, findings(cloud) ^ wanted)
    for ended in user, absent:
        check(not keystone(cloud, 'GET', '/users/' + ended, token=admin.token)[0]['user']['enabled'], ended)
    check(not keystone(cloud, 'GET', f'/groups/{group}/users', token=admin.token)[0]['users'])
    keystone(cloud, 'POST', '/credentials', leaked, admin.token)   # It would conflict with a restored key or name.
    check(recycle_bin.entries(bin_admin, '?all_tenants=1')[reused]['expires_at'] is None)
    until_seen('the volumes', lambda: {v['id']: (v['status'],
                                                 v['size']) for v in demo.ok(200, 'GET', '/volumes/detail')['volumes']},
               lambda seen: seen == {gone: ('error', 1), grown: ('available', 2), new: ('available', 1)})
    check(demo.until('/snapshots/' + snapshot, 'available')['name'] == 'later')
    check(images.raw('GET', f'/v2/images/{image}/file')[2] == BLOCK)
    check(images.raw('GET', slow['file'])[2] == BLOCK * 2)
    with Disk(cloud.base + 9, demo.volume(snapshot_id=snapshot)['id']) as disk:
        check(disk.read(0, len(BLOCK)) == BLOCK)
    demo.ok(202, 'DELETE', '/volumes/' + gone)
    demo.until('/volumes/' + gone, None)
    check(warnings(cloud) == {'restore_report'}, warnings(cloud))
    ringstack(cloud, 'cluster', 'restore-report', '--dismiss')
    check(not warnings(cloud), warnings(cloud))
    return backup, new


def test_without_hints(cloud, key, backup, volume):
    lose_store(cloud)
    Path(cloud.data, 'control-changes').unlink()
    damaged = Path(cloud.data, 'drive1', 'control-backups', backup)
    damaged.write_bytes(damaged.read_bytes()[:-1] + b'!?')
    for path in on_drives(cloud):
        if path.name != backup:
            path.unlink()
    cluster, made, key_id = backup.split('-')
    made_s = calendar.timegm(time.strptime(made, NAME_TIME))
    newer, future = (f'{cluster}-{time.strftime(NAME_TIME, time.gmtime(made_s + s))}-{key_id}' for s in (1, 86400))
    damaged.with_name(future).touch()
    check('in the future' in ringstack(cloud, 'cluster', 'restore', '--recovery-key', key, status=1))
    damaged.with_name(future).unlink()
    until('the time of the newer backup has passed', lambda: time.time() > made_s + 1)
    check('skipped' in ringstack(cloud, 'cluster', 'restore', '--recovery-key', key))
    damaged.with_name(newer).touch()    # As on a machine that the restore did not see.
    cloud.start()
    check({('adopted', 'volume', volume), ('newer', 'control-backup', newer)} <= findings(cloud), findings(cloud))
    damaged.with_name(newer).unlink()
    state, sample = ask(cloud, 'cluster', 'restore-report')['restore'], json.loads(SAMPLES.read_text())['restore/state']
    check(state['newest'] is True and state.keys() >= sample.keys(), state)
    admin = Api(cloud)
    until_seen('it is the admin\'s', lambda: admin.ok(200, 'GET', '/volumes')['volumes'],
               lambda seen: 'recovered-' + volume in [v['name'] for v in seen])
    with Disk(cloud.base + 9, volume) as disk:
        check(disk.read(0, len(BLOCK)) == BLOCK)


def test_ended_keys(cloud):
    """One key is deactivated after the backup, and another loses its bucket. Then the store is wiped."""
    s3, keys = clients(cloud)[0], {}
    iam, admin = aws.service(cloud, 'iam', s3.keys['access'], s3.keys['secret']), Api(cloud)
    for name in 'inactive', 'outdated', 'untouched':
        s3.create_bucket(Bucket=name)
        iam.create_user(UserName=name, Tags=[{'Key': 'bucket', 'Value': name}])
        iam.attach_user_policy(UserName=name, PolicyArn='arn:aws:iam::aws:policy/BucketReadOnlyAccess')
        key = iam.create_access_key(UserName=name)['AccessKey']
        keys[name] = key['AccessKeyId'], key['SecretAccessKey']
    dump(cloud)
    iam.update_access_key(UserName='inactive', AccessKeyId=keys['inactive'][0], Status='Inactive')
    s3.delete_bucket(Bucket='outdated')
    s3.create_bucket(Bucket='outdated')
    last = keystone(cloud, 'POST', '/users', {'user': {'name': 'last'}}, admin.token)[0]['user']['id']
    notes = Path(cloud.data, 'control-changes')
    until('the changes are noted', lambda: base64.b64encode(b'identity/user/' + last.encode()) in notes.read_bytes())
    lose_store(cloud)
    cluster, time_us, revision = notes.read_text().splitlines()[-1].split()[:3]
    with notes.open('a') as wipe:
        for key in f'identity/project/{admin.project}', f'identity/user/{admin.user}':
            wipe.write(f'\n{cluster} {time_us} {int(revision) + 1} delete {base64.b64encode(key.encode()).decode()}  .')
    ringstack(cloud, 'cluster', 'restore', cloud.dir + '/dump')
    cloud.start()
    findings(cloud)
    check(Api(cloud).user == admin.user)
    client(cloud, *keys.pop('untouched')).list_objects_v2(Bucket='untouched')
    for name, key in keys.items():
        fails(403, client(cloud, *key).list_objects_v2, Bucket=name)


def test_wrong_store(cloud, key):
    config = Path(cloud.dir, 'node.conf')
    cluster = on_drives(cloud)[0].name.split('-')[0]
    base = f'[cluster]\nid = {cluster}\n[self]\nnode = 1\nroles = control\ndata = {cloud.data}\n'
    etcd = '--etcd', 'http://127.0.0.1:%d' % cloud.base
    cloud.process.stop()
    for text, options, why in ((base, etcd, 'embedded'), (base + '[etcd]\nown = true\n', etcd, 'own etcd'),
                               (base + '[etcd]\nroot = /a/\n', (*etcd, '--etcd-root', '/b/'), '/a/'),
                               (base.replace('node = 1', 'node = 2'), (), 'control role'),
                               (base.replace(cloud.data, cloud.dir), (), 'data directory'),
                               (base.replace(cluster, '1'), (), '--import')):
        config.write_text(text)
        said = ringstack(cloud, 'cluster', 'restore', on_drives(cloud)[-1], '--recovery-key', key, '--replace',
                         '--config', config,
                         *options, status=1)
        check(why in said and not list(Path(cloud.data).glob('*.replaced-*')), said)
    cloud.start()


def test_import(old, key, vault, new):
    s3, own = clients(vault)[0], clients(old)[1]
    s3.create_bucket(Bucket='vault')
    add_target(old.data, 'far', endpoint_of(vault), s3.keys, '--bucket', 'vault', '--prefix', 'site')
    servers = nova.Api(old)
    shape = {'name': 'kept', 'ram': 64, 'vcpus': 1, 'disk': 1}
    flavor = servers.ok(200, 'POST', '/flavors', {'flavor': shape})['flavor']['id']
    wanted = {'name': 'lost', 'flavorRef': flavor, 'imageRef': nova.image(servers), 'networks': 'none'}
    server = servers.ok(202, 'POST', '/servers', {'server': wanted}, version='2.37')['server']['id']
    volume, password = Api(old).volume()['id'], demo_password(old)
    kms = kms_client(old, own.keys)
    sealed = kms.encrypt(KeyId=kms.create_key()['KeyMetadata']['KeyId'], Plaintext=b'secret')['CiphertextBlob']
    ringstack(old, 'cluster', 'backups', '--now')
    vault.process.stop()
    ringstack(old, 'cluster', 'backups', '--now', status=1)
    check('control_backup_failing' in warnings(old))
    old.process.kill()
    vault.start()
    new.process.stop()
    restore = ('cluster', 'restore', '--replace', '--endpoint', endpoint_of(vault), '--bucket', 'vault', '--prefix',
               'site',
               '--access-key', s3.keys['access'], '--secret-key-file', '-', '--recovery-key')
    secret = {'stdin': s3.keys['secret']}
    check('needs the recovery key' in ringstack(new, *restore, Path(new.data, 'recovery-key'), '--import', status=1,
                                                **secret))
    check('--import' in ringstack(new, *restore, key, status=1, **secret))
    ringstack(new, *restore, key, '--import', '--reset-admin', **secret)
    new.start()
    check({('missing', 'volume', volume), ('missing', 'server', server)} <= findings(new), findings(new))
    Api(new, 'demo', password)
    servers = nova.Api(new, 'admin', PASSWORD + 'new')
    check(('deleted', 'bin-entry') in {finding[:2] for finding in findings(new)})
    until('the entries of the lost bin go', lambda: not recycle_bin.entries(servers, '?all_tenants=1'))
    servers.ok(200, 'GET', '/flavors/' + flavor)
    check(servers.ok(200, 'GET', '/servers/' + server)['server']['status'] == 'ERROR')
    servers.ok(204, 'DELETE', '/servers/' + server)
    until_seen('the server is deleted', lambda: servers.call('GET', '/servers/' + server)[0],
               lambda status: status == 404)
    check(kms_client(new, own.keys).decrypt(CiphertextBlob=sealed)['Plaintext'] == b'secret')
    again = client(new, own.keys['access'], own.keys['secret'])
    again.create_bucket(Bucket='again')
    again.put_object(Bucket='again', Key='o', Body=BLOCK * 50, ServerSideEncryption='AES256')
    check(again.get_object(Bucket='again', Key='o')['Body'].read() == BLOCK * 50)
    ringstack(new, 'cluster', 'recovery-key', 'check', key)
    at_target = ask(new, 'cluster', 'backups', '--now')['destinations'][1]['backups']
    check(len({backup['name'].split('-')[0] for backup in at_target}) == 2, at_target)


def test_running_restore(cloud, vault):
    """The restore of a point may have ended after the backup, so its volume has to stay."""
    servers, volumes = nova.Api(cloud, 'admin', PASSWORD + 'new'), Api(cloud, 'admin', PASSWORD + 'new')
    point = recovery.answer(servers, 'backup', 'create', '--volume', volumes.volume()['id'], '--target', 'far')
    vault.process.kill()
    restore = servers.ok(202, 'POST', '/restores', {'restore': {'recovery_point_id': point['id']}})['restore']
    path = '/volumes/' + restore['volume_ids'][0]
    until('the volume is being restored',
          lambda: volumes.call('GET', path)[1].get('volume', {}).get('status') == 'restoring-backup')
    dump(cloud)
    lose_store(cloud)
    ringstack(cloud, 'cluster', 'restore', cloud.dir + '/dump')
    cloud.start()
    check(('interrupted', 'restore', restore['id']) in findings(cloud), findings(cloud))
    check(recovery.reaches(servers, '/restores/' + restore['id'], 'error')['volume_ids'] == restore['volume_ids'])
    check(volumes.ok(200, 'GET', path)['volume']['status'] == 'error')


def test_unfinished_points(cloud, key, vault):
    """The records are from while the target was down. The backups were finished afterwards."""
    ringstack(cloud, 'target', 'set', 'far', '--all-projects')
    servers, volumes = nova.Api(cloud, 'admin', PASSWORD + 'new'), Api(cloud, 'admin', PASSWORD + 'new')
    volume = volumes.volume()['id']
    with Disk(cloud.base + 9, volume) as disk:
        disk.write(0, BLOCK)
    vault.process.kill()
    paths = []
    for _ in range(2):   # The second waits for the first, and so has no place at the target yet.
        point = recovery.answer(servers, 'backup', 'create', '--volume', volume, '--target', 'far', '--detach')
        paths.append('/recovery-points/' + point['id'])
        until('it is retried', lambda: servers.ok(200, 'GET', paths[-1])['recovery_point']['fail_reason'])
    dump(cloud)
    vault.start()
    for path in paths:
        recovery.reaches(servers, path, 'available')
    with Cloud(*NEW_OPTIONS) as last:
        cloud.process.stop()
        last.process.stop()
        ringstack(last, 'cluster', 'restore', cloud.dir + '/dump', '--import', '--replace', '--reset-admin')
        last.start()
        findings(last)
        servers = nova.Api(last, 'admin', PASSWORD + 'new')
        recovery.reaches(servers, paths[0], 'available')
        recovery.reaches(servers, paths[1], 'error')
        ringstack(last, 'cluster', 'volume-backup', 'import', 'far', '--recovery-key', key, '--take-over')
        recovery.reaches(servers, paths[1], 'available')
        restored, = recovery.answer(servers, 'backup', 'restore', point['id'])['volume_ids']
        with Disk(last.base + 9, restored) as disk:
            check(disk.read(0, len(BLOCK)) == BLOCK)
    cloud.start()
    until('it is told that it has lost the target', lambda: 'target_not_owned' in warnings(cloud))
    ringstack(cloud, 'cluster', 'volume-backup', 'import', 'far', '--recovery-key', key, '--take-over')


def index_ring(cloud):
    return next(ring for ring in ask(cloud, 'ring', 'status')['rings'] if ring['name'] == 'index-3')


def test_late_copies(cloud):
    """The store is lost before the copies have followed a change of the rings."""
    s3 = clients(cloud)[0]
    s3.create_bucket(Bucket='before')
    s3.put_object(Bucket='before', Key='o', Body=BLOCK)
    dump(cloud)
    copies = {path: path.read_bytes() for path in Path(cloud.data).glob('**/control-copy')}
    before = index_ring(cloud)['epoch']
    ringstack(cloud, 'ring', 'set-weight', 0, 90)
    ringstack(cloud, 'ring', 'apply')
    used = until_seen('a move ends', lambda: index_ring(cloud), lambda r: r['epoch'] > before and not r['moving'])
    lose_store(cloud)
    for path, old in copies.items():
        path.write_bytes(old)
    ringstack(cloud, 'cluster', 'restore', cloud.dir + '/dump')
    cloud.start()
    check(index_ring(cloud)['epoch'] >= used['epoch'], (index_ring(cloud), used))
    check(s3.get_object(Bucket='before', Key='o')['Body'].read() == BLOCK)


def main():
    with Cloud(*OPTIONS) as cloud:
        key = Path(cloud.data, 'recovery-key')
        with report.test('control_recovery.backups_need_the_key', essential=True):
            test_key(cloud, key)
        with report.test('control_recovery.old_backups_expire'):
            test_retention(cloud)
        with report.test('control_recovery.records_follow_the_drives', essential=True):
            backup, volume = test_reconcile(cloud, key)
        with report.test('control_recovery.a_volume_of_nobody_goes_to_the_admin', essential=True):
            test_without_hints(cloud, key, backup, volume)
        with report.test('control_recovery.ended_keys_stay_ended_and_a_wipe_is_undone', essential=True):
            test_ended_keys(cloud)
        with report.test('control_recovery.the_wrong_store_is_refused', essential=True):
            test_wrong_store(cloud, key)
        with Cloud('--no-compute', '--drives', '4') as vault, Cloud(*NEW_OPTIONS) as new:
            with report.test('control_recovery.a_ring_newer_than_the_copies_is_kept', essential=True):
                test_late_copies(vault)
            with report.test('control_recovery.a_new_cloud_takes_over', essential=True):
                test_import(cloud, key, vault, new)
            with report.test('control_recovery.points_finished_after_the_backup_come_back', essential=True):
                test_unfinished_points(new, key, vault)
            with report.test('control_recovery.a_running_restore_keeps_its_volume'):
                test_running_restore(new, vault)


if __name__ == '__main__':
    main()
    report.exit()
