#!/usr/bin/env tests/python
"""Only time and root's erase command remove a protected backup.
tests/long/backup/mistakes_model_test.py draws mistakes."""
import json

from testkit import nova, s3_client
from testkit.advice import following
from testkit.cloud import Report, check, payload, until, until_seen
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import SIZE, Clock, faulty_site
from testkit.kept_backups import admin_api, clean_up_project, kms_of, new_volume, restored, seconds_of, switch_backups
from testkit.recovery import answer, command, points, reaches, stored

report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
vault = s3.make('vault')


def days_left(point):
    return round((seconds_of(point['keep_until']) - clock.now()) / DAY_S)


def backed_up():
    return set(vault.current('volume-backups/')) | set(vault.current('bucket-backups/'))


def chunks():
    return {key for key, version in vault.current('bucket-backups/').items() if len(version.body) > SIZE}


def newest_point(volume):
    return points(demo, 'source_id=' + volume['id'])[0]


with faulty_site(clock, s3) as site:
    demo, member = nova.demo_of(site.cloud), s3_client.clients(site.cloud)[1]
    with report.test('a protected backup has a date, and the name of its source', essential=True):
        volume = new_volume(demo, 'ledger')
        site.fill(volume, SIZE, seed=1)
        nova.image(demo, 'golden', visibility='private')
        member.create_bucket(Bucket='papers')
        member.put_object(Bucket='papers', Key='one', Body=payload('one', SIZE))
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--all')
        good, = points(demo)
        check((good['name'], days_left(good)) == ('ledger', 7))
        had, records = backed_up(), set(vault.current('control-store/'))
    with report.test("extra runs and a shorter retention delete nothing, and no member's quota stops a run"):
        check(site.cloud.client().raw('PUT', f'/v1/AUTH_{demo.project}/volumebackups', None,
                                      {'X-Auth-Token': demo.token, 'X-Container-Meta-Quota-Count': '0'})[0] == 201)
        site.fill(volume, SIZE, seed=2)
        site.run('protect', 'now')
        site.run('protect', 'start', 'far', '--all', '--keep-daily', '0', '--keep-last', '1')
        for _ in range(6):
            site.run('cluster', 'backups', '--now')
        check([days_left(point) for point in points(demo)] == [1, 7, 7])
        check(had | records <= vault.current().keys())
    with report.test('no API deletes a protected backup, or cuts the cloud off from it'):
        for user in demo, site.nova:
            check(good['keep_until'] in command(user, 'backup', 'delete', good['id'], status=1))
        path = f'/backups/{good["disks"][0]["id"]}'
        site.api.ok(400, 'POST', path + '/action', {'os-reset_status': {'status': 'error'}})
        site.api.ok(202, 'POST', path + '/action', {'os-force_delete': {}})
        site.api.ok(404, 'GET', path)
        site.run('target', 'remove', 'far', status=1)
        site.run('target', 'set', 'far', '--prefix', 'other', status=1)
        for path, members in (('/targets/remove', {'name': 'far'}), ('/recovery-key', {'replace': True}),
                              ('/targets/set', {'name': 'far', 'endpoint': s3.url.replace('127.0.0.1', 'localhost')}),
                              ('/join-token', {'roles': 'proxy'})):
            status, text = admin_api(site, path, **members)
            check(status == 409 and 'backups' in text, path)
        check(admin_api(site, '/targets/remove', name='far', force=True)[0] == 400)
        check(admin_api(site, '/protection/erase', project='demo')[0] == 404)
    with report.test('a KMS key waits as long as the backups of its objects'):
        kms = kms_of(site.cloud, member.keys)
        key = kms.create_key()['KeyMetadata']['KeyId']
        check(kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)['PendingWindowInDays'] == 30)
    with report.test("a member's cleanup runs to its end, and the backups stay for 30 days"):
        clean_up_project(demo)
        check(stored(demo, 'volumes') == stored(demo, 'backups') == [])
        until_seen('the days left', lambda: {days_left(point) for point in points(demo)}, {30}.__eq__)
        check(had <= backed_up() and restored(site, demo, good) == payload(1, SIZE))
    with report.test('a run that has stored nothing gets no date when its volume is deleted'):
        brief, later = new_volume(demo, 'brief'), new_volume(demo, 'later')
        site.run('protect', 'now')
        switch_backups(site, 'disable')
        site.run('protect', 'now', '--detach')
        failed = until_seen('the run', lambda: newest_point(brief), lambda point: point['fail_reason'])
        site.api.delete('/volumes/' + brief['id'])
        until_seen('the run', lambda: newest_point(brief), lambda point: point['status'] == 'error')
        switch_backups(site, 'enable')
        site.run('protect', 'now')
        site.api.delete('/volumes/' + later['id'])   # Its new date shows that the dates were looked at again.
        site.run('protect', 'now')
        until_seen('the days left', lambda: days_left(newest_point(later)), (30).__eq__)
        check(newest_point(brief)['keep_until'] is None)
        command(demo, 'backup', 'delete', failed['id'])
        until('only the good backups are left', lambda: newest_point(brief)['status'] == 'available')
    with report.test('a restore says that it waits for the disabled service, and then goes on'):
        switch_backups(site, 'disable')
        path = '/restores/' + answer(demo, 'backup', 'restore', good['id'], '--detach')['id']
        until('it has a reason', lambda: 'cinder-backup' in (demo.ok(200, 'GET', path)['restore']['fail_reason'] or ''))
        switch_backups(site, 'enable')
        ended = until_seen('the restore', lambda: demo.ok(200, 'GET', path)['restore'],
                           lambda restore: restore['status'] != 'restoring')
        check((ended['status'], ended['fail_reason']) == ('completed', None))
        site.api.delete('/volumes/' + ended['volume_ids'][0])
    with report.test('root erases one point, which is logged and alerted'):
        last = points(demo, 'source_id=' + volume['id'])[0]
        check(last['id'] in site.run('protect', 'erase', '--id', last['id'], status=1))
        site.run('protect', 'erase', '--project', 'demo', '--bucket', '', '--yes', status=1)
        check(vault.current(last['disks'][0]['id']))
        site.run('protect', 'erase', '--id', last['id'], '--yes')
        check(not vault.current(last['disks'][0]['id']) and had <= backed_up())
        until('the activity log has it', lambda: 'protection.erased' in site.run('activity', '--json'))
    with report.test("root erases a bucket's backups"):
        before, client = chunks(), site.cloud.client()
        check(client.call('PUT', '/leak')[0] == client.call('PUT', '/leak/one', payload('leak', SIZE))[0] == 201)
        site.run('protect', 'now')
        check(client.call('DELETE', '/leak/one')[0] == 204 and chunks() > before)
        site.run('protect', 'now')
        listed = [one['id'] for one in answer(site.nova, 'backup', 'list', '--source', 'leak')]
        said = site.run('protect', 'erase', '--project', 'admin', '--bucket', 'leak', '--yes')
        check(chunks() == before and len(listed) == 2 and all(name in said for name in listed))
    with report.test('a project is removed only after a last backup'):
        member.create_bucket(Bucket='late')
        member.put_object(Bucket='late', Key='last', Body=payload('last', SIZE))
        s3.refuse = lambda method, key, query: method == 'PUT' and 'bucket-backups/' in key and (403, 'AccessDenied')
        site.run('project', 'remove', 'demo', '--yes', status=1)
        s3.refuse = None
        plans = json.loads(site.run('protect', 'start', 'far', '--all', '--detach', '--json'))['plans']
        check(len(plans) == 1, 'the project no longer follows the plan of the cloud')
        site.run('project', 'remove', 'demo', '--yes')
        check(len(chunks() - before) == 1)
    with report.test('the backups of a removed project stay until their dates, and then go'):
        new_volume(site.nova, 'left out')   # Its backup is hidden and has no schedule, so it goes with its date too.
        site.run('protect', 'now')
        site.run('protect', 'stop', '--project', 'admin')
        for backup in stored(site.nova, 'backups'):
            site.api.delete('/backups/' + backup['id'])
        with following(site.cloud, backups_erased='the warning ends after a day'):
            site.pass_time(29 * DAY_S)
            site.run('protect', 'now')
        check(had <= backed_up() and demo.project not in json.dumps(site.warnings()))
        site.pass_time(2 * DAY_S)
        site.run('protect', 'now')
        until_seen('what is left', lambda: (had & backed_up(), points(site.nova, 'all_tenants=1')),
                   lambda left: not any(left))
    with report.test('a point that was marked for deletion while the clock was ahead becomes available again'):
        volume = new_volume(site.nova, 'marked')
        site.fill(volume, SIZE, seed=3)
        site.run('protect', 'start', 'far', '--project', 'admin')
        site.run('protect', 'stop', '--project', 'admin')
        marked, = points(site.nova, 'source_id=' + volume['id'])
        path, backup = '/recovery-points/' + marked['id'], '/backups/' + marked['disks'][0]['id']
        site.pass_time(40 * DAY_S)
        # A restore that waits for the target keeps the backup from going at once.
        s3.refuse = lambda method, key, query: method == 'GET' and 'volume-backups/' in key and (503, 'SlowDown')
        site.api.ok(202, 'POST', backup + '/restore', {'restore': {}})
        site.nova.ok(202, 'DELETE', path)
        reaches(site.nova, path, 'deleting')
        site.pass_time(-40 * DAY_S)
        reaches(site.nova, path, 'available', seconds=30)
        s3.refuse = None
        site.api.until(backup, 'available', looks=3000)
        check(restored(site, site.nova, marked) == payload(3, SIZE))
report.exit()
