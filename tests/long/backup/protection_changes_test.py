#!/usr/bin/env tests/python
"""After each change that an operator or the target makes, what `ringstack protect` calls protected can be recovered."""
import json
import tempfile
from pathlib import Path

from testkit import nova, s3_client
from testkit.cloud import Report, check, payload, until, until_seen
from testkit.fake_s3 import KEYS, FakeS3
from testkit.faulty_site import flip
from testkit.keystone import demo_password
from testkit.protection import Shop, ProtectedCloud, findings
from testkit.recovery import points, stored
from testkit.targets import add_target
from testkit.whole_cloud import differences

report, far = Report(), FakeS3()
vault = far.make('vault')
far.make('second')


def settings(*options):
    """Of the project demo, or else of all projects."""
    plans = json.loads(old.run('protect', *options, '--json'))['plans']
    plan = max(plans, key=lambda plan: plan['project_name'] == 'demo')
    return [plan.get(name) for name in ('every', 'at', 'keep_daily', 'keep_monthly')]


def rehearse(*more, status=0):
    """Returns the findings. Without any, everything has to be as it is here."""
    had = shop.picture()
    with ProtectedCloud() as stage:
        said = stage.run(*recover, *more, '--rehearsal', '--json', status=status)
        check(status or differences(had, shop.at(stage).picture()) == [])
    return findings(said[:said.rindex('}') + 1])


def gap_of_bucket():
    gaps = json.loads(old.run('protect', 'status', '--json'))['unprotected']
    return next(gap for gap in gaps if gap['name'] == 'bucket')


def newest_records():
    return max(vault.current('control-store/'))


with tempfile.TemporaryDirectory() as safe, ProtectedCloud() as old:
    shop, admin = Shop(old, demo_password(old), s3_client.clients(old)[1].keys), nova.Api(old)
    volume = shop.add_volume('volume')
    shop.add_image('image')
    shop.s3.create_bucket(Bucket='bucket')
    shop.s3.put_object(Bucket='bucket', Key='key', Body=payload('key', 9000))
    shop.records_picture()   # The first look makes the default security group.
    recover = old.add_target(far, safe)
    with report.test('options that are left out stay as they are', essential=True):
        start = 'start', 'far', '--all'
        check(settings(*start, '--keep-monthly', '12', '--every', '1w', '--at', 'sun 02:30') ==
              ['1w', 'sun 02:30', 0, 12])
        check(settings(*start, '--every', '2d') == ['2d', '02:30', 0, 12])
        check(settings('start', 'far', '--project', 'demo', '--keep-daily', '1') == ['2d', '02:30', 1, 12])
        old.run('protect', 'stop', '--project', 'demo')
        check(settings('start', 'far', '--project', 'demo', '--keep-monthly', '0') == ['2d', '02:30', 1, 0])
    with report.test("a project's full quota stops no backup"):
        account = 'AUTH_' + shop.api.project
        check(old.call('PUT', account + '/volumebackups')[0] in (201, 202))
        check(old.call('POST', account, headers={'X-Account-Meta-Quota-Bytes': '0'})[0] == 204)
        old.run('protect', 'now')
        check(old.call('PUT', account + '/volumebackups/volume-backups/data/staged/mine', b'refused')[0] == 413)
        old.call('POST', account, headers={'X-Remove-Account-Meta-Quota-Bytes': 'x'})
    with report.test('the bucket of a deleted project is no failure'):
        made = admin.ok(201, 'POST', '//v3/projects', {'project': {'name': 'gone'}}, service='identity')
        project = made['project']['id']
        check(old.call('PUT', f'AUTH_{project}/left')[0] == 201)
        old.run('protect', 'now')
        admin.ok(204, 'DELETE', '//v3/projects/' + project, service='identity')
        old.run('protect', 'now')
        old.run('project', 'remove', project, '--yes')
    with report.test('a new recovery key is no failure, and brings everything back'):
        Path(safe, 'key').write_text(old.run('cluster', 'recovery-key', 'create', '--replace'))
        old.run('protect', 'now')
        check(rehearse() == [])
    with report.test('after the target has lost everything, one command protects everything again'):
        vault.keys.clear()
        old.run('protect', 'now')
        check(rehearse() == [])
    with report.test('a target that leads elsewhere gets everything without a command'):
        far.refuse = lambda method, key, query: 'bucket-backups/' in key and (503, 'SlowDown')
        old.run('target', 'set', 'far', '--prefix', 'moved', '--force')
        check(any("bucket 'bucket'" in cause for cause in old.health('unprotected')))
        until('the move is noted, and a backup has failed', lambda: gap_of_bucket()['error'])
        old.run('protect', 'start', 'far', '--project', 'demo', '--keep-daily', '1', '--detach')
        check(gap_of_bucket()['saved_at'] is None, 'a change of the options has hidden the move')
        far.refuse = None
        until_seen('health', lambda: old.health('unprotected'), [].__eq__)
        old.run('cluster', 'backups', '--now')
        for key in vault.current('site/'):
            del vault.keys[key]
        recover = tuple('moved' if word == 'site' else word for word in recover)
        check(rehearse() == [])
    with report.test('two names for one place are no obstacle'):
        add_target(old.data, 'alias', far.url, KEYS, '--bucket', 'vault', '--prefix', 'moved')
        old.run('protect', 'now')
        check(rehearse() == [])
        old.run('target', 'remove', 'alias')
    with report.test('a recovery says that it has passed over damaged records'):
        old.run('protect', 'now')
        flip(vault.current()[newest_records()])
        check([one[:2] for one in rehearse(status=3)] == [('older', 'records')])
    with report.test('a volume at another target returns from a backup that is newer than the records'):
        add_target(old.data, 'other', far.url, KEYS, '--bucket', 'second', '--all-projects')
        old.run('protect', 'start', 'other', '--project', 'demo', '--keep-daily', '0', '--keep-last', '1')
        name, known = newest_records().split('/')[-1], {backup['id'] for backup in stored(shop.api, 'backups')}
        shop.write(volume, 'newer')
        old.run('protect', 'now')
        for older in points(shop.api)[1:]:
            old.run('protect', 'erase', '--id', older['id'], '--yes')
        check(points(shop.api)[0]['disks'][0]['id'] not in known)
        with ProtectedCloud() as stage:
            stage.run(*recover, name, '--rehearsal')
            check(shop.at(stage).picture()['volumes'][volume]['md5'] == shop.picture()['volumes'][volume]['md5'])
    with report.test('a recovery that gives up on the other target says so'):
        old.run('cluster', 'backups', '--now')
        second = far.buckets.pop('second')
        try:
            check(('older', 'target', 'other') in rehearse('--give-up', status=3))
        finally:
            far.buckets['second'] = second
    with report.test('health names what a removed target has left without protection'):
        old.run('target', 'remove', 'other', '--force')
        until_seen('health', lambda: sorted({cause.split()[0] for cause in old.health('unprotected')
                                             if 'first backup' not in cause}), ['bucket', 'image', 'volume'].__eq__)
report.exit()
