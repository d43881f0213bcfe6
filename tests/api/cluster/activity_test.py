#!/usr/bin/env tests/python
"""The activity log, the history and a project's alerts, on one machine."""
import contextlib
import http.client
import io
import json
import shutil
import tarfile
import urllib.error
import urllib.parse
from pathlib import Path

from testkit import aws, cinder, s3_client
from testkit.cloud import PASSWORD, Cloud, Report, check, until
from testkit.keystone import demo_password, keystone, password_auth, request
from testkit.lab import on
from testkit.receivers import calls, greylisted, mail_server, mailed, told, webhook_server

SECRET = 'not-for-the-log-7'
report = Report()


def api(session, path, body=None, status=200, **query):
    url = f'http://127.0.0.1:{session.cloud.base + 11}/api{path}?{urllib.parse.urlencode(query)}'
    try:
        answer = request(url, 'GET' if body is None else 'POST', body, session.token)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        text = answer.read().decode()
    check(answer.status == status, (path, answer.status, text))
    return json.loads(text) if status == 200 else text


def found(session, find, whose='cluster', **query):
    return api(session, f'/{whose}/activity', find=find, **query)['entries']


def test_changes(cloud, admin, demo):
    with report.test('activity: a deletion has its user, address, name and result', essential=True):
        volume = demo.volume(name='Früh "stück"\x1b[2J')['id']
        admin.delete('/volumes/' + volume)
        deleted, created = found(admin, 'change ' + volume)
        check((deleted['user'], deleted['project'], deleted['address']) == ('admin', 'demo', '127.0.0.1'), deleted)
        check((deleted['action'], deleted['result']) == ('volume:delete', 'accepted'), deleted)
        check(deleted['name'] == created['name'] == 'Früh "stück"?[2J' and created['user'] == 'demo')
        check(len(found(admin, '"stück" :DELETE')) == 1)
        check(volume in on(cloud, 'activity', 'volume:delete', '--project', 'demo', '--since', '1h'))
        check('no entries' in on(cloud, 'activity', volume, '--until', '1h'))
    with report.test("activity: a project sees its own, without an outside admin's address"):
        other = admin.volume(name='theirs')['id']
        deleted, created = found(demo, 'change ' + volume, 'project')
        check('address' not in deleted and 'address' in created and not found(demo, 'delete 127.0.0.1', 'project'))
        check(not found(demo, other, 'project') and not found(demo, other, 'project', project=admin.project))
        check({entry['project_id'] for entry in found(demo, '', 'project')} == {demo.project})
        api(demo, '/cluster/activity', status=403)
    with report.test("activity: a project sees how each job of a volume or snapshot ended"):
        source = demo.volume(name='worked')
        snapshot = demo.ok(202, 'POST', '/snapshots', {'snapshot': {'volume_id': source['id'], 'name': 'worked'}})
        demo.until('/snapshots/' + snapshot['snapshot']['id'], 'available')
        demo.delete('/snapshots/' + snapshot['snapshot']['id'])
        demo.action('/volumes/' + source['id'], 'os-extend', {'new_size': 2})
        until('not all ends are noted', lambda: sorted(
            (e['action'], e['step']) for e in found(demo, 'worked .done', 'project')) == [
            ('snapshot.done', 'create'), ('snapshot.done', 'delete'),
            ('volume.done', 'create'), ('volume.done', 'extend')])
        check(len(found(demo, volume + ' volume.done', 'project')) == 2)
    with report.test('activity: a word can have alternatives'):
        check([e['action'] for e in found(admin, 'worked :EXTEND|"|:delete')] == ['volume:extend', 'snapshot:delete'])
        check(not any(found(admin, word) for word in ('|', 'worked|', 'worked||x')))
        check(found(admin, 'worked ' + 'zz|' * 30 + 'volume'))
        api(admin, '/cluster/activity', status=400, find='worked ' + 'zz|' * 31 + 'volume')
    with report.test('activity: buckets are in it, and objects are not'):
        swift, s3 = cloud.client(), s3_client.clients(cloud)[0]
        for method, path in ('PUT', '/box'), ('PUT', '/box/thing'), ('DELETE', '/box/thing'), ('DELETE', '/box'):
            check(swift.call(method, path)[0] < 300)
        s3.create_bucket(Bucket='pail')
        s3.put_object(Bucket='pail', Key='thing', Body=b'')
        s3.delete_objects(Bucket='pail', Delete={'Objects': [{'Key': 'thing'}]})
        s3.delete_bucket(Bucket='pail')
        until('not all are noted', lambda: len(found(admin, '/box') + found(admin, '/pail')) == 4)
        check([entry['action'] for entry in found(admin, '/pail')] == ['DeleteBucket', 'CreateBucket'])
        check(not found(admin, '/thing'))


def status_of(url, body, token=''):
    try:
        answer = request(url, 'POST', body, token)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status


def stream(cloud, name):
    return ''.join(path.read_text() for path in Path(cloud.data, 'activity').glob(name + '.*'))


def test_owners(cloud, admin, demo):
    swift, theirs = cloud.client(), '/v1/AUTH_' + demo.project
    with report.test("activity: a container's changes go to its owner, also those in bulk"):
        archive, token = io.BytesIO(), {'X-Auth-Token': admin.token}
        with tarfile.open(fileobj=archive, mode='w') as tar:
            tar.addfile(tarfile.TarInfo('crate-a/item'))
        check(swift.raw('PUT', theirs + '?extract-archive=tar', archive.getvalue(), token)[0] == 200)
        check(swift.raw('PUT', theirs + '/crate-b', None, token)[0] == 201)
        names = b'/crate-a/item\n/crate-a\n/crate-b\n/crate-c'
        check(swift.raw('POST', theirs + '?bulk-delete', names, token)[0] == 200)
        check(swift.raw('DELETE', swift.path + '/crate-d', None, {'X-Auth-Token': demo.token})[0] == 403)
        until('not all are noted', lambda: len(found(demo, 'crate-', 'project')) == 5)
        check({(e['action'], e.get('name'), e['user']) for e in found(demo, 'crate- ok', 'project')} == {
            ('container.put', 'crate-a', 'admin'), ('container.put', None, 'admin'),
            ('container.delete', 'crate-a', 'admin'), ('container.delete', 'crate-b', 'admin')})
        check(not found(admin, 'crate-', 'project'))
    with report.test("activity: a bucket's change that its policy allows to a stranger goes to its owner"):
        s3 = s3_client.clients(cloud)[0]
        s3.create_bucket(Bucket='tub')
        s3.delete_public_access_block(Bucket='tub')
        s3.put_bucket_policy(Bucket='tub', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:PutBucketTagging', 'Resource': 'arn:aws:s3:::tub'}]}))
        check(swift.raw('DELETE', '/tub?tagging')[0] == 204)
        until('the owner sees nothing', lambda: found(admin, 'DeleteBucketTagging', 'project'))
        check('DeleteBucketTagging' in stream(cloud, 'changes'))
    with report.test('activity: a forbidden call is in it'):
        api(demo, '/cluster/rings/pace', {'paused': True}, status=403)
        check([entry['user'] for entry in found(admin, 'cluster:rings/pace refused')] == ['demo'])


def test_floods(cloud, admin, demo):
    with report.test('activity: clients without a login add no change, and their repeats are counted'):
        check(status_of(f'http://127.0.0.1:{cloud.base + 3}/', {}) < 400)
        for _ in range(70):
            check(status_of(f'http://127.0.0.1:{cloud.base}/v3/users/nobody/password', {}) == 400)
        entries = found(admin, 'identity:change_password refused')
        check([entry.get('detail') for entry in entries] == ['repeats=64', 'repeats=32'] + [None] * 16, entries)
        check(not found(admin, 'discovery'))
        check('"ok"' in stream(cloud, 'logins') and '"ok"' not in stream(cloud, 'attempts'))
    with report.test("activity: a guess by changing a password is a failed login, and the change has its user"):
        body = {'user': {'name': 'changer', 'password': SECRET}}
        user = keystone(cloud, 'POST', '/users', body, admin.token)[0]['user']
        for old, status in ('wrong', 401), (SECRET, 204):
            body = {'user': {'original_password': old, 'password': SECRET + '8'}}
            check(status_of(f'http://127.0.0.1:{cloud.base}/v3/users/{user["id"]}/password', body) == status)
        entries = found(admin, 'change_password changer')
        check([(entry['kind'], entry['result']) for entry in entries] == [('change', 'ok'), ('login', 'refused')])
    with report.test("activity: what a project does past its share pushes out no other project's change"):
        api(demo, '/project/alerts/set', {'off': True})
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', cloud.base + 11, timeout=60)) as connection:
            for _ in range(6200):  # Of about 380 bytes each.
                connection.request('POST', '/api/project/alerts/test', headers={'X-Auth-Token': demo.token})
                check(connection.getresponse().read() == b'{}')
        volume = admin.volume()['id']
        until('not all are written', lambda: volume in stream(cloud, 'changes') and stream(cloud, 'excess'))
        check(len(stream(cloud, 'changes')) < 2.4 * 2**20 and volume not in stream(cloud, 'excess'))


def test_logins(cloud, admin):
    with report.test('activity: failed logins are in it, repeated ones once, and no secret'):
        for user in 'demo', SECRET:
            try:
                keystone(cloud, 'POST', '/auth/tokens', password_auth(user, SECRET))
            except urllib.error.HTTPError as error:
                check(error.code == 401)
        cinder.Api(cloud)
        keystone(cloud, 'POST', '/users', {'user': {'name': 'newcomer', 'password': SECRET}}, admin.token)
        api(admin, '/cluster/alerts/set', {'webhook': 'ftp://host/' + SECRET, 'password': SECRET}, status=400)
        check([entry.get('user') for entry in found(admin, 'login refused')] == [None, 'demo'])
        check(len(found(admin, 'identity:authenticate ok ' + admin.user)) == 1)
        check(found(admin, 'create_user')[0]['name'] == 'newcomer' and found(admin, 'alerts/set refused'))
        text = ''.join(path.read_text() for path in Path(cloud.data, 'activity').iterdir())
        check(not any(secret in text for secret in (SECRET, PASSWORD, admin.token)))
    with report.test('activity: an IAM change names its group or policy, and no stray field'):
        keys, policy = s3_client.clients(cloud)[0].keys, 'arn:aws:iam::aws:policy/AmazonS3FullAccess'
        iam = aws.service(cloud, 'iam', keys['access'], keys['secret'])
        iam.create_user(UserName='bob')
        iam.create_group(GroupName='staff')
        iam.meta.events.register('before-call.iam', lambda params, **_: params['body'].update(UserName='bob'))
        iam.add_user_to_group(UserName='bob', GroupName='staff')
        iam.attach_group_policy(GroupName='staff', PolicyArn=policy)
        entries = until('both are logged', lambda: found(admin, 'AttachGroupPolicy')) + found(admin, 'AddUserToGroup')
        check([(e['subject'], e['name']) for e in entries] == [('staff', 'staff: ' + policy), ('bob', 'bob: staff')])
    with report.test('activity: pages meet, and bad searches are refused'):
        whole, first = found(admin, 'change'), api(admin, '/cluster/activity', find='change', limit=3)
        check(first['entries'] + found(admin, 'change', marker=first['next']) == whole and len(whole) > 3)
        for bad in {'limit': 0}, {'limit': 201}, {'marker': 'x'}, {'since': 'soon'}, {'find': 'a ' * 9}, \
                {'project': 'nobody'}:
            api(admin, '/cluster/activity', status=400, **bad)


def fail_a_backup(session):
    """Imports the record of a backup whose objects are gone."""
    volume = session.volume()['id']
    backup = session.ok(202, 'POST', '/backups', {'backup': {'volume_id': volume}})['backup']['id']
    session.until('/backups/' + backup, 'available')
    record = session.ok(200, 'GET', f'/backups/{backup}/export_record')
    session.delete('/backups/' + backup)
    session.ok(201, 'POST', '/backups/import_record', record)
    session.until('/backups/' + backup, 'error')
    return backup


def test_project_alerts(cloud, admin, demo):
    origin = f'127.0.0.1:{webhook_server().server_address[1]}'
    with report.test("alerts: a project's webhook reaches no private address, and its mail needs a server"):
        api(demo, '/project/alerts/set', {'mail': ['a@example.com']}, status=409)
        for bad in {'webhook': 'file:///x'}, {'smtp': 'smtp://' + origin}, {'project': admin.project}:
            api(demo, '/project/alerts/set', bad, status=400)
        check(api(demo, '/project/alerts/set', {'webhook': f'http://{origin}/token'})['webhook'] == f'http://{origin}')
        check(not api(demo, '/project/alerts/test', {})['webhook']['sent'] and not calls)
        api(demo, '/project/alerts/test', {}, status=409)
        api(demo, '/project/alerts/test', {'name': 'webhook'}, status=409)
        api(demo, '/project/alerts/test', {'name': 'mail'}, status=404)
    with report.test('alerts: only its own project hears of a failed backup'):
        check('HOST:PORT' in on(cloud, 'alerts', 'set', '--project-webhooks', 'host', status=1))
        on(cloud, 'alerts', 'set', '--project-webhooks', origin, '--smtp', mail_server(None), '--plain',
           '--from', 'cloud@example.com')
        api(admin, '/project/alerts/set', {'mail': ['a@example.com'], 'webhook': f'http://{origin}/own'})
        backup = fail_a_backup(admin)
        until('nothing is sent', lambda: told(backup) and mailed(backup))
        check([call['project'] for call in calls] == ['admin'] and mailed(backup)[0][0] == ['a@example.com'])
        check('detail' not in found(admin, 'backup.failed', 'project')[0])
    with report.test('alerts: an answer that breaks off after its status counts as a receipt'):
        hook = webhook_server()
        hook.length = 9
        on(cloud, 'alerts', 'set', '--webhook', f'http://127.0.0.1:{hook.server_address[1]}/')
        check('webhook: sent' in on(cloud, 'alerts', 'test'))
        on(cloud, 'alerts', 'set', '--webhook', '')


def test_history(cloud, admin, demo):
    with report.test('history: the machine and the cluster have one', essential=True):
        until('no sample is taken', lambda: any(api(admin, '/cluster/history', span='year')['series']['cpu_cores']))
        for query in {}, {'node': 1}:
            year = api(admin, '/cluster/history', span='year', **query)
            last = {name: next(v for v in reversed(values) if v is not None) for name, values in year['series'].items()}
            check(len(year['times']) == 366 and 0 < last['memory_used'] < last['memory_total'], last)
            # The drives of `dev` share one file system.
            check(abs(last['space_total'] / shutil.disk_usage(cloud.data).total - 1) < 0.01, last)
            check(last['drives_down'] == 0 and year['nodes'][0]['cpu_cores'] >= 1, last)
    with report.test("history: bad requests are refused, as are another project's servers"):
        for bad in {'span': 'decade'}, {'node': 'x'}, {'server': '../node'}:
            api(admin, '/cluster/history', status=400, **bad)
        api(admin, '/cluster/history', status=404, node=9)
        api(demo, '/project/history', status=404, server='0' * 36)
        api(demo, '/cluster/history', status=403)
    with report.test('both outlast a crash'):
        before, times = found(admin, 'volume:'), api(admin, '/cluster/history', span='week')
        cloud.process.kill()
        cloud.start()
        week = api(admin, '/cluster/history', span='week')
        measured = [{time for time, cores in zip(h['times'], h['series']['cpu_cores']) if cores} for h in (times, week)]
        check(found(admin, 'volume:') == before and measured[0] <= measured[1] and measured[1])


def test_progress(cloud, admin, demo):
    with report.test("activity: work in progress is shown, and a command's options"):
        volume = admin.volume(name='busy')['id']
        admin.action('/volumes/' + volume, 'os-reset_status', {'status': 'downloading'})
        check(f'in progress: volume busy {volume} downloading' in on(cloud, 'activity'))
        check(api(admin, '/project/activity')['running'] and not api(demo, '/project/activity')['running'])
        api(admin, '/cluster/rings/pace', {'paused': True})
        check(found(admin, 'rings/pace')[0]['detail'] == 'paused=true')


def test_dropped_mail(cloud, admin):
    with report.test('alerts: a project is told of deferred mail that a restart drops'):
        report.needs('both outlast a crash')   # The crash has ended the pause between two messages.
        greylisted.add('later@example.com')
        api(admin, '/project/alerts/set', {'mail': ['a@example.com', 'later@example.com'], 'webhook': ''})
        backup = fail_a_backup(admin)
        until('nothing is sent', lambda: mailed(backup))
        cloud.process.stop()
        cloud.start()
        check(found(admin, 'alerts.project_failed dropped')[0]['project_id'] == admin.project)


def main():
    with Cloud() as cloud:
        admin, demo = cinder.Api(cloud), cinder.Api(cloud, 'demo', demo_password(cloud))
        test_changes(cloud, admin, demo)
        test_logins(cloud, admin)
        test_project_alerts(cloud, admin, demo)
        test_history(cloud, admin, demo)
        test_progress(cloud, admin, demo)
        test_dropped_mail(cloud, admin)
        test_owners(cloud, admin, demo)
        test_floods(cloud, admin, demo)
    report.exit()


main()
