#!/usr/bin/env tests/python
"""Volume backups at a target, which is a second Ringstack. A third, empty one restores them."""
import os
import shutil
import subprocess
import tarfile

from testkit import s3_client
from testkit.cinder import Api, fault
from testkit.cinder_lab import MIB
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until_seen
from testkit.keystone import demo_password
from testkit.personas import Keystone
from testkit.target_backups import ZONES, TargetLab, Wire
from testkit.targets import target

SAMPLE = os.path.join(os.path.dirname(__file__), '../../compat/sealed-backups.tar')
SECRET = b'nobody at the target reads this ' * 128
UEFI = {'hw_firmware_type': 'uefi', 'image_name': 'debian'}
report = Report()


def stored(s3, series=''):
    pages = s3.get_paginator('list_objects_v2').paginate(Bucket='vault')
    return {o['Key']: o['Size'] for page in pages for o in page.get('Contents', []) if series in o['Key']}


def body(s3, key):
    return s3.get_object(Bucket='vault', Key=key)['Body'].read()


def check_boots_as_before(volume):
    check(volume['volume_image_metadata'] == UEFI and volume['bootable'] == 'true', volume)
    check((volume['name'], volume['description'], volume['metadata']['a']) == ('boot-disk', 'd', 'b'), volume)


def test_refusals(home):
    demo = Api(home.cloud, 'demo', demo_password(home.cloud))
    check(home.api.ok(200, 'GET', '/backup-targets') == {'backup_targets': [{'name': 'far'}]})
    check(demo.ok(200, 'GET', '/backup-targets') == {'backup_targets': []})
    for api, fields, words in ((demo, {}, "Availability zone 'far' is invalid"),
                               (home.api, {'availability_zone': 'near'}, "Availability zone 'near' is invalid"),
                               (home.api, {'container': 'c'}, 'container'),
                               (home.api, {'incremental': True}, 'No backups available')):
        volume = api.volume()
        request = {'backup': {'volume_id': volume['id'], 'availability_zone': 'far', **fields}}
        fault(api.ok(400, 'POST', '/backups', request, version=ZONES), 'badRequest', words)
        api.until('/volumes/' + volume['id'], 'available')


def test_attributes(home, s3):
    home.type('locked', encrypted=True)
    volume = home.filled(SECRET, name='boot-disk', description='d', metadata={'a': 'b'}, volume_type='locked')
    home.api.action('/volumes/' + volume['id'], 'os-set_image_metadata', {'metadata': UEFI}, status=200)
    home.api.action('/volumes/' + volume['id'], 'os-set_bootable', {'bootable': True}, status=200)
    local, far = home.backup(volume), home.send(volume, name='nightly')
    check((far['availability_zone'], far['ringstack:target'], far['container']) == ('far', 'far', None), far)
    check('ringstack:checked_at' in far and not [name for name in local if 'ringstack' in name], (far, local))
    for backup in (local, far):
        restored = home.restore(backup)
        check_boots_as_before(restored)
        check(restored['volume_type'] == 'locked' and home.read(restored, len(SECRET)) == SECRET, restored)
    home.command('verify', local['id'])
    everything = b''.join(key.encode() + body(s3, key) for key in stored(s3))
    check(not any(text in everything for text in (SECRET[:16], b'boot-disk', b'nightly', b'uefi')))
    check(len(everything) < len(SECRET), 'an encrypted volume is compressed too: %d' % len(everything))
    plain = home.api.volume()
    home.api.ok(400, 'POST', '/backups/%s/restore' % far['id'], {'restore': {'volume_id': plain['id']}})
    return far


def test_series(home, s3, wire):
    size, volume = 24 * MIB, home.api.volume()
    home.fill(volume, size)
    series = [(home.send(volume), home.read(volume, size))]
    for change in (lambda: home.scatter(volume, size, 1), lambda: home.fill(volume, 61 * 4096, 5 * MIB + 4096, 2),
                   lambda: home.scatter(volume, size, 3)):
        change()
        before = wire.sent
        series.append((home.send(volume, incremental=True), home.read(volume, size)))
        check(size // 101 < wire.sent - before < size // 50, '1%% changed, %d bytes sent' % (wire.sent - before))
    name = series[0][0]['id']
    for gone in (0, 1, 0):
        check(not home.show('/backups/' + series[gone][0]['id'])['has_dependent_backups'])
        home.api.delete('/backups/' + series.pop(gone)[0]['id'])
        check(home.read(home.restore(series[0][0]), size) == series[0][1])
    home.api.delete('/backups/' + series[0][0]['id'])
    check(stored(s3, name) == {}, stored(s3, name))


def test_outage(home, s3, wire):
    volume = home.api.volume()
    home.fill(volume, 12 * MIB)
    before = home.read(volume, 12 * MIB)
    wire.cut(after=7 * MIB)
    path = home.begin(volume)
    waiting = home.until_retrying(path)
    check(waiting['status'] == 'creating' and 'Retrying' in waiting['fail_reason'], waiting)
    home.api.until('/volumes/' + volume['id'], 'available')
    home.fill(volume, MIB, seed=1)
    given_up = home.begin(volume)
    check(waiting['id'] in home.until_retrying(given_up)['fail_reason'])
    home.api.delete(given_up)
    wire.mend()
    backup = home.api.until(path, 'available', looks=6000)
    check(backup['fail_reason'] is None and home.read(home.restore(backup), 12 * MIB) == before, backup)
    check(not s3.list_multipart_uploads(Bucket='vault').get('Uploads'), 'an upload was left behind')
    home.api.delete(path)


def test_damage(home, s3):
    volume = home.filled(payload(1, MIB))
    first, second = home.send(volume), home.send(volume, incremental=True)
    key = next(key for key in stored(s3, first['id']) if 'part-' in key)
    good = body(s3, key)
    home.command('verify', '--target', 'far')
    s3.put_object(Bucket='vault', Key=key, Body=good[:1000] + bytes([good[1000] ^ 1]) + good[1001:])
    check('damaged' in home.command('verify', second['id'], status=1)[1])
    check(home.show('/backups/' + second['id'])['status'] == 'error')
    fresh = home.send(volume, incremental=True)
    check(not fresh['is_incremental'], 'nothing is built on a damaged series')
    s3.put_object(Bucket='vault', Key=key, Body=good)
    home.command('verify', second['id'])
    check(home.show('/backups/' + second['id'])['status'] == 'available')

    for key in stored(s3, fresh['id']):
        s3.delete_object(Bucket='vault', Key=key)
    last = home.send(volume, incremental=True)
    check(not last['is_incremental'] and home.read(home.restore(last), MIB) == payload(1, MIB), last)
    home.api.until('/backups/' + fresh['id'], 'error')
    check('missing' in home.command('verify', fresh['id'], status=1)[1])

    for key in stored(s3, last['id']):
        s3.delete_object(Bucket='vault', Key=key)
    home.api.ok(202, 'POST', '/backups/%s/restore' % last['id'], {'restore': {}})
    home.api.until('/backups/' + last['id'], 'error')
    for backup in (first, second, fresh, last):
        home.api.delete('/backups/' + backup['id'])


def test_expired_data(home, s3):
    """The parent's own objects are there, but not those of the backup before it."""
    volume = home.filled(payload(1, MIB))
    first = home.send(volume)
    home.fill(volume, 4096, seed=2)
    second, contents = home.send(volume, incremental=True), home.read(volume, MIB)
    key, = stored(s3, f'data/{first["id"]}/{first["id"]}/')
    s3.delete_object(Bucket='vault', Key=key)
    third = home.send(volume, incremental=True)
    check(not third['is_incremental'] and home.read(home.restore(third), MIB) == contents, third)
    home.api.until('/backups/' + second['id'], 'error')
    for backup in (first, second, third):
        home.api.delete('/backups/' + backup['id'])


def test_import_corrects(home, s3):
    volume = home.filled(SECRET)
    kept, hidden = home.send(volume), home.send(volume, incremental=True)
    path, request = '/backups/' + hidden['id'], ('import', 'far', '--recovery-key', home.key)
    key, = stored(s3, f'manifests/{kept["id"]}/{hidden["id"]}')
    manifest = body(s3, key)
    s3.delete_object(Bucket='vault', Key=key)
    home.command('list', *request[1:])
    home.command(*request, '--id', kept['id'])
    check(home.show(path)['status'] == 'available')
    home.command(*request)
    check(home.show(path)['status'] == 'error' and 'no longer' in home.show(path)['fail_reason'], home.show(path))
    check(home.show('/backups/' + kept['id'])['status'] == 'available')
    s3.put_object(Bucket='vault', Key=key, Body=manifest)
    check({b['status'] for b in home.command(*request)[0]} == {'available'})
    check(home.read(home.restore(hidden), len(SECRET)) == SECRET)

    key, = stored(s3, f'data/{kept["id"]}/{kept["id"]}/')
    part = body(s3, key)
    s3.delete_object(Bucket='vault', Key=key)
    home.command('verify', hidden['id'], status=1)
    for status in 'error', 'available':
        home.command(*request)
        seen = until_seen('its verification', lambda: home.show(path), lambda b: 'ringstack:verifying' not in b)
        check(seen['status'] == status, seen)
        s3.put_object(Bucket='vault', Key=key, Body=part)
    for backup in (kept, hidden):
        home.api.delete('/backups/' + backup['id'])


def test_new_key(home):
    volume = home.filled(SECRET)
    old = home.send(volume)
    subprocess.run([PROGRAM, 'cluster', 'recovery-key', 'create', '--replace', '--data', home.cloud.data],
                   check=True, capture_output=True)
    first, second = home.send(volume, incremental=True), home.send(volume, incremental=True)
    check(not first['is_incremental'] and second['is_incremental'], (first, second))
    check(home.read(home.restore(second), len(SECRET)) == SECRET)
    for backup in (old, first, second):
        home.api.delete('/backups/' + backup['id'])


def send_as_namesake(home):
    """A backup of a project that is named 'demo', like one in the default domain of every cloud here."""
    admin = Keystone(home.cloud)
    project = admin.make('project', 'demo', domain_id=admin.make('domain', 'other'))
    check(target(home.cloud.data, 'set', 'far', '--all-projects').returncode == 0)
    home.api.token, home.api.project = admin.member_with('member', 'project', project, 'namesake').token, project
    backup = home.send(home.api.volume())
    home.login()
    return backup


def test_namesake(new, old_key, backup):
    request = ('import', 'far', '--recovery-key', old_key, '--take-over', '--id', backup['id'])
    check("no project 'other/demo'" in new.command(*request, status=1)[1])
    new.command(*request, '--project', 'admin')
    new.api.delete('/backups/' + backup['id'])


def test_new_cloud(new, s3, old_key, backup):
    path = '/backups/' + backup['id']
    _, errors = new.command('import', 'far', '--recovery-key', new.key, status=1)
    check(backup['id'] in errors and new.api.call('GET', path)[0] == 404, errors)
    found, _ = new.command('list', 'far', '--recovery-key', old_key)
    check([(b['id'], b['name'], b['volume_name'], b['status']) for b in found]
          == [(backup['id'], 'nightly', 'boot-disk', '')], found)
    for _ in range(2):
        new.command('import', 'far', '--recovery-key', old_key)
    restored = new.restore(new.show(path))
    check_boots_as_before(restored)
    check(restored['encrypted'] and new.read(restored, len(SECRET)) == SECRET, restored)
    check(not new.on_drives(SECRET[:64]))

    before = stored(s3)
    new.api.delete(path)
    check(stored(s3) == before, 'a cloud deleted objects that it has not taken over')
    new.command('import', 'far', '--recovery-key', old_key, '--take-over', '--id', backup['id'])
    new.api.delete(path)
    check(stored(s3, 'volume-backups') == {}, stored(s3))


def test_sample(new, s3):
    key = os.path.join(new.cloud.dir, 'sample-key')
    with tarfile.open(SAMPLE) as tar, open(key, 'wb') as f:
        f.write(tar.extractfile('recovery-key').read())
        for name in (name for name in tar.getnames() if name.startswith('volume-backups/')):
            s3.put_object(Bucket='vault', Key='site/' + name, Body=tar.extractfile(name).read())
    (backup,), _ = new.command('import', 'far', '--recovery-key', key, '--project', 'admin')
    check(new.read(new.restore(backup), 20480) == b'a' * 4096 + b'b' * 4096 + bytes(4096) + b'a' * 4096 + bytes(4096))

    check(target(new.cloud.data, 'remove', 'far').returncode == 0)
    check('not registered' in new.command('verify', backup['id'], status=1)[1])
    check(new.show('/backups/' + backup['id'])['status'] == 'available')
    new.api.delete('/backups/' + backup['id'])


def main():
    with Cloud() as far:
        s3 = s3_client.clients(far)[0]
        s3.create_bucket(Bucket='vault')
        wire, old_key = Wire(far.base + 1), os.path.join(far.dir, 'old-key')
        with Cloud() as cloud:
            home = TargetLab(cloud, wire.url, s3.keys)
            shutil.copy(home.key, old_key)
            with report.test('only projects that the target allows, and only what it can do'):
                test_refusals(home)
            with report.test('a restored volume is as it was, and the target learns nothing', essential=True):
                backup = test_attributes(home, s3)
            with report.test('a change of 1% sends under 2%, and any backup can be deleted'):
                test_series(home, s3, wire)
            with report.test('an outage is shown and outlasted'):
                test_outage(home, s3, wire)
            with report.test('verification finds damage, and the next backup is full'):
                test_damage(home, s3)
            with report.test('no backup builds on data that was deleted at the target'):
                test_expired_data(home, s3)
            with report.test('an import notices backups that are gone, and those that are back'):
                test_import_corrects(home, s3)
            namesake = send_as_namesake(home)
            with report.test('a replaced recovery key opens no later backup'):
                test_new_key(home)
        with Cloud() as cloud:
            new = TargetLab(cloud, wire.url, s3.keys)
            with report.test("a project of the same name in another domain does not get a project's backups"):
                test_namesake(new, old_key, namesake)
            with report.test('a new cloud restores with the target and the key alone'):
                test_new_cloud(new, s3, old_key, backup)
            with report.test('the stored sample of the format is restored'):
                test_sample(new, s3)
    report.exit()


if __name__ == '__main__':
    main()
