#!/usr/bin/env tests/python
"""A restored server runs before its data is back.
tests/long/backup/lazy_*_test.py have damage, disasters and a real guest."""
import json
from concurrent.futures import ThreadPoolExecutor

from testkit.advice import following
from testkit.cases import require
from testkit.cinder import Api
from testkit.cloud import Report, check, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import request
from testkit.lazy_restores import FAR, HELD, LINE, NEAR, Contents, hold_part, start_server
from testkit.protection import ProtectedCloud
from testkit.recovery import answer, reaches
from testkit.server_lab import missing

report, far = Report(), FakeS3()


def refused(status, method, path, body=None, **options):
    check('being restored' in str(lab.api.ok(status, method, path, body, **options)), path)


def job(subject):
    with request(f'http://127.0.0.1:{cloud.base + 11}/api/project/activity?limit=1', 'GET', None, lab.api.token) as got:
        return next(row for row in json.load(got)['running'] if row['subject'] == subject)


def until_half_done(subject):
    """Of two disks of one size, the first is done and a part of the second is held back."""
    until(lambda: job(subject), lambda: 50 <= job(subject).get('percent', 0) < 100)


def follow_ids():
    """Returns the restore once it has a server."""
    shown, = lab.api.ok(200, 'GET', '/restores')['restores']
    for one in shown['volume_ids']:
        lab.api.ok(200, 'GET', '//v3/volumes/' + one, service='volume')
    return shown['server_id'] and lab.api.ok(200, 'GET', '/servers/' + shown['server_id']) and shown


require(report, 'lazy_restore', missing())
far.make('vault')
with ProtectedCloud(compute=True) as cloud:
    cloud.add_target(far, cloud.dir)
    lab, original, _ = start_server(cloud)
    far.refuse = hold_part
    point = answer(lab.api, 'backup', 'create', '--server', original, '--target', 'far', '--detach')
    with report.test('a recovery point shows its progress'):
        until_half_done(point['id'])
    far.refuse = None
    point = reaches(lab.api, '/recovery-points/' + point['id'], 'available')
    far.refuse = hold_part
    restore = lab.api.ok(202, 'POST', '/restores', {'restore': {'recovery_point_id': point['id']}})['restore']
    server, volume, path = restore['server_id'], restore['volume_ids'][1], '/restores/' + restore['id']
    with report.test('a restore shows its server and its volumes once they exist'):
        shown = until('the server is not shown', follow_ids, 60)
        check((shown['server_id'], shown['volume_ids']) == (server, restore['volume_ids']))
    with report.test('the server runs while a part of its backup is held back', essential=True):
        lab.reach(server, 'ACTIVE')
        lab.says(server, LINE)
        contents = Contents(cloud, volume)
        contents.write(FAR, 512, 8192)
        contents.write(HELD, 4096, 8192)
        contents.trim(HELD, 65536, 8192)
        contents.verify(NEAR, FAR)
    with report.test('its backup stays, and what copies its disk waits'):
        refused(409, 'DELETE', '//v3/backups/' + point['disks'][1]['id'], service='volume')
        volumes = Api(cloud)
        clone = volumes.volume(wait=None, source_volid=volume)['id']
        later = '/recovery-points/' + answer(lab.api, 'backup', 'create', '--server', server, '--detach')['id']
        until('the point waits', lambda: 'being restored' in str(lab.api.ok(200, 'GET', later)))
    with report.test('the restore shows its progress'):
        until_half_done(restore['id'])
    with report.test('a backup that waits for the restore can be cancelled'):
        backup = volumes.ok(202, 'POST', '/backups', {'backup': {'volume_id': volume, 'force': True}})['backup']['id']
        offered = job(backup)['cancellable']
        volumes.action('/backups/' + backup, 'ringstack-cancel')
        check(offered)
    with report.test('a read waits for the target, and health says why'), ThreadPoolExecutor() as pool:
        read = pool.submit(contents.verify, HELD)
        with following(cloud, restore_blocked='make the backup readable again'):
            until('health names the read', lambda: any(
                'reads that wait' in cause and 'with 503' in cause for cause in cloud.health('restore_blocked')))
            check(not read.done() and lab.api.ok(200, 'GET', path)['restore']['status'] == 'restoring')
            far.refuse = None
        read.result()
    with report.test('a completed restore needs no target'):
        reaches(lab.api, path, 'completed')
        far.outage = 503, 'SlowDown'
        contents.verify()
        reaches(lab.api, later, 'available')
        volumes.until('/volumes/' + clone, 'available')
        contents.volume = clone
        contents.verify()
    with report.test('a restore in place shows its progress'):
        lab.api.ok(202, 'POST', f'/servers/{original}/action', {'os-stop': None})
        lab.reach(original, 'SHUTOFF')
        far.outage, far.refuse = None, hold_part
        until_half_done(answer(lab.api, 'backup', 'restore', point['id'], '--in-place', '--detach')['id'])
report.exit()
