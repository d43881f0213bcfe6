#!/usr/bin/env tests/python
"""Protection and recovery when things go wrong: bad requests, damaged and missing backups, refusals and kills."""
import json
import subprocess
import tempfile

from testkit import nova, s3_client
from testkit.cinder_lab import LUKS
from testkit.cloud import Report, check, until, until_seen
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password
from testkit.protection import Shop, ProtectedCloud, findings
from testkit.recovery import points, reaches, stored
from testkit.whole_cloud import count_fields, differences

CHUNKED = 654321
report, far = Report(), FakeS3()
vault = far.make('vault')


def protect(old, safe):
    """Returns the project, and the arguments of a recovery."""
    admin, shop = nova.Api(old), Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
    kind = admin.ok(200, 'POST', '//v3/types', {'volume_type': {'name': 'secret'}}, service='volume')['volume_type']
    admin.ok(200, 'POST', f'//v3/types/{kind["id"]}/encryption', {'encryption': LUKS}, service='volume')
    admin.ok(200, 'PUT', '//v3/os-quota-sets/' + shop.api.project, {'quota_set': {'backups': 2}}, service='volume')
    shop.volume = shop.add_volume('sealed', volume_type='secret')
    shop.records_picture()   # The first look makes the default security group.
    old.client().call('PUT', '/of-admin')
    with report.test('bad requests are refused, and say why'):
        check('no target' in old.run('protect', 'start', 'far', '--all', status=1))
        recover = old.add_target(far, safe)
        check('no project' in old.run('protect', 'start', 'far', '--project', 'nobody', status=1))
        check('every' in old.run('protect', 'start', 'far', '--all', '--every', '1s', status=1))
        check('nothing is protected' in old.run('protect', 'now', status=1))
    with report.test('one project is protected, and health names the other', essential=True):
        old.run('protect', 'start', 'far', '--project', 'demo')
        until_seen('health', lambda: old.health('unprotected'), ['project admin is not protected'].__eq__, 30)
        schedule, = shop.api.ok(200, 'GET', '/backup-schedules')['schedules']
        shop.api.ok(409, 'DELETE', '/backup-schedules/' + schedule['id'])
    with report.test('what is created later is protected without a command, and outside the quota', essential=True):
        shop.add_volume('from image', imageRef=shop.add_image('image'))
        until('the new volume has a point', lambda: [p['status'] for p in points(shop.api)] == ['available'] * 2, 60)
        shop.write(shop.volume, 'again')
        old.run('protect', 'now')
        shop.make('backup', volume_id=shop.volume, name='in the cluster')
        shop.add_objects()
        shop.s3.put_object(Bucket='ledger', Key='damaged', Body=b'older')
        shop.s3.put_object(Bucket='ledger', Key='damaged', Body=bytes(CHUNKED))
        shop.s3.create_bucket(Bucket='deleted')
        mistake = shop.s3.put_object(Bucket='ledger', Key='year', Body=b'backed up, then deleted')['VersionId']
    with report.test('the whole cloud is protected', essential=True):
        old.run('protect', 'start', 'far', '--all')
    with report.test('only changes are sent again, and nothing can be read at the target', essential=True):
        before = vault.current('bucket-backups/')
        shop.s3.delete_bucket(Bucket='deleted')
        shop.s3.delete_object(Bucket='ledger', Key='year', VersionId=mistake, BypassGovernanceRetention=True)
        shop.s3.put_object_tagging(Bucket='photos', Key='large copy', Tagging={'TagSet': [{'Key': 'k', 'Value': 'v'}]})
        shop.write(shop.volume, 'changed')
        old.run('protect', 'now')
        sent = [version for key, version in vault.current('bucket-backups/').items() if before.get(key) is not version]
        check(0 < sum(len(version.body) for version in sent) < 20000)
        everything = b''.join(key.encode() + version.body for key, version in vault.current().items())
        check(not [word for word in (b'secret', b'photos', b'the right one') if word in everything])
        until_seen('health', lambda: old.health('unprotected'), [].__eq__, 30)
    return shop, recover


def rehearse(shop, recover, had):
    """The prefix has no owner, as release 0.3 left it."""
    owner, writes = vault.keys.pop('site/owner'), []
    chunk, = (v for v in vault.current('bucket-backups/').values() if CHUNKED < len(v.body) < CHUNKED + 300)
    whole, chunk.body = chunk.body, chunk.body[:-1] + bytes([chunk.body[-1] ^ 1])
    far.refuse = lambda method, key, query: method not in ('GET', 'HEAD') and writes.append((method, key))
    with ProtectedCloud() as stage:
        with report.test('a rehearsal brings back all but a damaged version, which no older one stands in for'):
            found = findings(stage.run(*recover, '--rehearsal', '--json', status=3))
            check([(outcome, kind, name.split('/')[-1]) for outcome, kind, name in found] ==
                  [('not-returned', 'object', 'damaged')])
            there = shop.at(stage)
            s3_client.fails('NoSuchKey', there.s3.get_object, Bucket='ledger', Key='damaged')
            check([path for path, *_ in differences(had, there.picture())
                   if 'ledger' not in path and not path[-1].startswith('x-account-')] == [])
        with report.test('nothing that a rehearsal is asked to do changes the target'):
            point = points(there.api)[0]
            there.api.ok(409, 'DELETE', '/recovery-points/' + point['id'])
            there.api.ok(202, 'DELETE', '//v3/backups/' + point['disks'][0]['id'], service='volume')
            made = there.api.ok(202, 'POST', '/recovery-points',
                                {'recovery_point': {'volume_id': shop.volume, 'target': 'far'}})['recovery_point']
            check('rehearsal' in reaches(there.api, '/recovery-points/' + made['id'], 'error')['fail_reason'])
            stage.run('cluster', 'backups', '--now')
            for command in (('protect', 'now'), ('target', 'check', 'far'), recover,
                            ('cluster', 'volume-backup', 'import', 'far', *recover[2:4], '--take-over')):
                check('rehearsal' in stage.run(*command, status=1))
            check(writes == [])
    vault.keys['site/owner'], chunk.body, far.refuse = owner, whole, None


def recover_all(new, shop, recover, had):
    with report.test('a recovery waits for a target that fails, and goes on after kills', essential=True):
        far.refuse = lambda method, key, query: 'bucket-backups/' in key and (403, 'AccessDenied')
        with subprocess.Popen(new.command(*recover), stdout=subprocess.PIPE, text=True) as command:
            check(any('retrying bucket' in line for line in command.stdout))
            command.kill()
        new.process.kill()
        far.refuse = None
        new.start()
        check('everything has returned' in new.run(*recover))
    with report.test('every field that the APIs show is as it was'):
        there = shop.at(new)
        check(differences(had, there.picture()) == [] and count_fields(had) > 1000)
        until_seen('the backup in the cluster', lambda: stored(there.api, 'backups'),
                   lambda backups: {backup['status'] for backup in backups} == {'available'})
    with report.test('protection goes on in the same series'):
        before = vault.current('bucket-backups/')
        there.s3.put_object(Bucket='photos', Key='later', Body=b'')
        check(json.loads(new.run('protect', 'now', '--json'))['unprotected'] == [])
        check(0 < sum(len(v.body) for key, v in vault.current('bucket-backups/').items() if key not in before) < 30000)
        check(new.health('target_not_owned') + new.health('restore_report') == [])
    return there


def lose_some(new, there, recover):
    with report.test('what has no backup is named, and leaves no record'):
        there.make('snapshot', volume_id=there.volume, name='snapshot')
        new.run('protect', 'stop', '--project', 'demo')
        there.add_volume('late')
        there.add_image('late')
        new.run('cluster', 'backups', '--now')
        new.process.kill()
        with ProtectedCloud() as third:
            found = findings(third.run(*recover, '--json', status=3))
            check([one for one in found if one[0] != 'older' and one[1] != 'buckets-of-project'] == [
                ('not-returned', 'image', 'late'), ('not-returned', 'snapshot', 'snapshot'),
                ('not-returned', 'volume', 'late')])
            check(('older', 'volume', 'sealed') in found)
            left = there.at(third).records_picture()
            check(sorted((one['name'], one['status']) for kind in ('volumes', 'snapshots', 'images')
                         for one in left[kind].values()) ==
                  [('from image', 'available'), ('image', 'active'), ('sealed', 'available')])


def main():
    with tempfile.TemporaryDirectory() as safe:
        with ProtectedCloud() as old:
            shop, recover = protect(old, safe)
            had = shop.picture()
        rehearse(shop, recover, had)
        with ProtectedCloud() as new:
            with report.test('a cloud that has data is not replaced'):
                new.client().call('PUT', '/mine')
                check('empty cluster' in new.run(*recover, status=1))
                check(new.client().call('DELETE', '/mine')[0] == 204)
            lose_some(new, recover_all(new, shop, recover, had), recover)
    report.exit()


main()
