#!/usr/bin/env tests/python
"""Replication to an S3 server that loses, refuses and only pretends to take things.
An argument picks the cases that have it in their function's name."""
import json
import sys

from testkit import s3_client
from testkit.cloud import Report, check, counter, payload, until, until_seen
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.keystone import keystone
from testkit.personas import Keystone
from testkit.replication import OFF, ON, gauge, reaches, replicate, rule, status, versioned
from testkit.s3_client import fails


def pair(site, here):
    """A bucket, its replica, and the replica's name."""
    source = versioned(here)
    replica = site.s3.make(source + '-copy', versioning='Enabled')
    replicate(here, source, 'far', rule(source + '-copy'))
    return source, replica, source + '-copy'


def holds(replica, key, *bodies):
    until_seen(f'the versions of {key}', lambda: replica.bodies(key), lambda found: found == list(bodies), seconds=30)


def failed(site, source):
    found = json.loads(site.run('replication', 'failed', source, '--project', 'admin', '--json'))['failed']
    return [(version['key'], version['retried']) for version in found]


def test_hollow(site, here):
    """A 200 without a result completes no replica"""
    source, replica, _ = pair(site, here)
    site.s3.hollow_completions = site.s3.hollow_puts = 1
    where = {'Bucket': source, 'Key': 'parts'}
    where['UploadId'] = here.create_multipart_upload(**where)['UploadId']
    part = {'PartNumber': 1, 'ETag': here.upload_part(**where, PartNumber=1, Body=b'one part')['ETag']}
    here.complete_multipart_upload(**where, MultipartUpload={'Parts': [part]})
    here.put_object(Bucket=source, Key='whole', Body=b'whole')
    for key, body in ('parts', b'one part'), ('whole', b'whole'):
        reaches('COMPLETED', here, source, key)
        check(replica.bodies(key) == [body], replica.keys)
    check(site.s3.hollow_completions == site.s3.hollow_puts == 0 and not replica.uploads)


def test_lost_bucket(site, here):
    """A replica bucket that was made again is filled when the rule is stored again"""
    source, replica, name = pair(site, here)
    for body in b'old', b'new':
        here.put_object(Bucket=source, Key='twice', Body=body)
    here.put_object(Bucket=source, Key='deleted', Body=b'x')
    here.delete_object(Bucket=source, Key='deleted')
    for key in 'twice', 'deleted':
        reaches('COMPLETED', here, source, key)
    del site.s3.buckets[name]
    for _ in range(3):
        refusals = counter(site.cloud, 'replication_failures')
        site.run('replication', 'resync', source, '--project', 'admin')
        until('both keys are refused', lambda: counter(site.cloud, 'replication_failures') >= refusals + 2, 30)
    check('NoSuchBucket' in site.warns('replication_behind'))
    until_seen('the comparisons share their rows', lambda: gauge(site.cloud, 'backlog', 'far'),
               lambda rows: rows in (2, 4), seconds=30)  # 4 if the new target's first regular comparison came too.
    replica = site.s3.make(name, versioning='Enabled')
    replicate(here, source, 'far', rule(name, ExistingObjectReplication=ON))
    holds(replica, 'twice', b'old', b'new')
    holds(replica, 'deleted', b'x', None)


def test_suspended(site, here):
    """Nothing is written or deleted at a replica without versioning"""
    source, replica, _ = pair(site, here)
    replica.versioning = 'Suspended'
    for key in 'overwritten', 'deleted':
        site.s3.store(replica, key, b'only copy')
    here.put_object(Bucket=source, Key='overwritten', Body=b'new')
    here.delete_object(Bucket=source, Key='deleted')
    for key in 'overwritten', 'deleted':
        until(key + ' is tried', lambda: status(here, source, key) != 'PENDING')
        check(status(here, source, key) == 'FAILED' and replica.bodies(key) == [b'only copy'], replica.keys)
    check(failed(site, source) == [('deleted', True), ('overwritten', True)])
    check('must have versioning' in site.warns('replication_behind'))
    replica.versioning = 'Enabled'
    holds(replica, 'overwritten', b'only copy', b'new')
    holds(replica, 'deleted', b'only copy', None)
    until('nothing has failed', lambda: failed(site, source) == [])


def test_versioning_hidden(site, here):
    """Nothing is written at a replica that does not say whether it keeps versions"""
    source, replica, _ = pair(site, here)
    site.s3.denied, replica.versioning = {'versioning'}, 'Suspended'
    site.s3.store(replica, 'k', b'only copy')
    here.put_object(Bucket=source, Key='k', Body=b'new')
    reaches('FAILED', here, source, 'k')
    check(replica.bodies('k') == [b'only copy'], replica.keys)
    site.s3.denied, replica.versioning = set(), 'Enabled'
    holds(replica, 'k', b'only copy', b'new')


def test_old_key(site, here):
    """A key without s3:GetBucketVersioning replicates, also if it may only write"""
    for reads in True, False:
        source, replica, _ = pair(site, here)
        site.s3.denied, replica.versioning = {'versioning'}, ''
        site.s3.refuse = lambda method, key, query: not reads and (method == 'HEAD' or query) and (403, 'AccessDenied')
        site.s3.store(replica, 'seeded', b'from before versioning')
        replica.versioning = 'Enabled'
        for key in 'seeded', 'new':
            here.put_object(Bucket=source, Key=key, Body=b'x')
            here.delete_object(Bucket=source, Key=key)
        holds(replica, 'seeded', b'from before versioning', b'x', None)
        holds(replica, 'new', b'x', None)
        check(not (reads and replica.current()), 'a probe was left')
        replica.versioning = 'Suspended'
        here.put_object(Bucket=source, Key='late', Body=b'x')
        reaches('FAILED', here, source, 'late')
        here.delete_object(Bucket=source, Key='seeded')
        until('the deletion is refused', lambda: ('seeded', True) in failed(site, source))
        check(replica.bodies('seeded')[0] == b'from before versioning')
        replica.versioning = 'Enabled'
        until('nothing has failed', lambda: failed(site, source) == [], 30)
        if not reads:
            site.run('replication', 'resync', source, '--project', 'admin')
            check('s3:GetObjectVersion' in site.warns('replicas_uncompared'))
        site.s3.denied, site.s3.refuse = set(), None
    site.run('replication', 'resync', source, '--project', 'admin')
    site.warns('replicas_uncompared', False)


def test_content(site, here):
    """A copy with other bytes of the same size is sent again, and one with the server's own kind of ETag is not"""
    source, replica, _ = pair(site, here)
    for key, opaque, options in ('etag', False, {}), ('sum', True, {'ChecksumAlgorithm': 'SHA256'}), ('own', True, {}):
        site.s3.opaque_etags = opaque
        here.put_object(Bucket=source, Key=key, Body=b'good', **options)
        reaches('COMPLETED', here, source, key)
    site.s3.opaque_etags = False
    for damaged in (), ('etag', 'sum'):
        for key in damaged:
            replica.keys[key][0].body = b'evil'
        compared = counter(site.cloud, 'replication_compared')
        site.run('replication', 'resync', source, '--project', 'admin')
        until('all are compared', lambda: counter(site.cloud, 'replication_compared') >= compared + 3)
    for key in 'etag', 'sum':
        holds(replica, key, b'evil', b'good')
    check(replica.bodies('own') == [b'good'])


def test_remade_unversioned(site, here):
    """A copy is FAILED if its bucket was made again without versioning"""
    source, _, name = pair(site, here)
    here.put_object(Bucket=source, Key='k', Body=b'x')
    reaches('COMPLETED', here, source, 'k')
    replica = site.s3.make(name)
    site.run('replication', 'resync', source, '--project', 'admin')
    reaches('FAILED', here, source, 'k')
    check(not replica.keys, replica.keys)
    replica.versioning = 'Enabled'
    holds(replica, 'k', b'x')


def test_excluded(site, here):
    """A comparison sends nothing that the rules now exclude"""
    source, replica, name = pair(site, here)
    for key, tags in ('private', 'copy=no'), ('public', 'copy=yes'):
        here.put_object(Bucket=source, Key=key, Body=b'x', Tagging=tags)
        reaches('COMPLETED', here, source, key)
    only = {'Tag': {'Key': 'copy', 'Value': 'yes'}}
    replicate(here, source, 'far', rule(name, Filter=only, DeleteMarkerReplication=OFF))
    replica.keys.clear()
    site.run('replication', 'resync', source, '--project', 'admin')
    holds(replica, 'public', b'x')
    until('the comparison has ended', lambda: gauge(site.cloud, 'backlog', 'far') == 0)
    check(list(replica.keys) == ['public'], replica.keys)


def test_quota(site, here):
    """A version that a quota refused is copied after its key was deleted, and stays deleted"""
    source, replica, _ = pair(site, here)
    site.s3.size_max, large = 100, payload(1, 200)
    for body in b'small', large:
        here.put_object(Bucket=source, Key='k', Body=body)
    reaches('FAILED', here, source, 'k')
    here.delete_object(Bucket=source, Key='k')
    holds(replica, 'k', b'small', None)
    refusals = counter(site.cloud, 'replication_failures')
    until('it is refused again', lambda: counter(site.cloud, 'replication_failures') > refusals, 30)
    site.s3.size_max = float('inf')
    holds(replica, 'k', b'small', None, large, None)


def test_compare(site, here):
    """Lost copies are sent again on demand and within 30 days, and others are not"""
    source, replica, _ = pair(site, here)
    keys = ['%03d' % n for n in range(140)]  # More than one page.
    for key in keys:
        here.put_object(Bucket=source, Key=key, Body=key.encode())
    until('all have arrived', lambda: len(replica.current()) == len(keys))
    for key in keys[0], keys[-1]:
        reaches('COMPLETED', here, source, key)
    del replica.keys[keys[-1]]
    replica.keys[keys[0]][0].body = b''
    site.run('replication', 'resync', source, '--project', 'admin')
    holds(replica, keys[-1], keys[-1].encode())
    holds(replica, keys[0], b'', keys[0].encode())
    until('the comparison has ended', lambda: gauge(site.cloud, 'backlog', 'far') == 0)

    del replica.keys[keys[-2]]
    replica.keys[keys[1]][0].body = b'xyz'
    asked = set()
    site.s3.refuse = lambda method, key, query: method == 'HEAD' and asked.add(key)
    site.pass_time(22 * DAY_S)
    holds(replica, keys[-2], keys[-2].encode())
    holds(replica, keys[1], b'xyz', keys[1].encode())
    check(asked & set(keys) == {keys[1], keys[-2]}, asked)   # The listing has answered for the others.
    check(all(len(replica.keys[key]) == 1 for key in keys[2:]))

    del replica.keys[keys[-3]]
    site.s3.denied = {'versions'}
    site.pass_time(22 * DAY_S)
    holds(replica, keys[-3], keys[-3].encode())
    site.run('replication', 'resync', 'missing', '--project', 'admin', status=1)


def test_claims(site, here):
    """Neither a refused rule nor a deleted project keeps a destination from others"""
    admin, source = Keystone(site.cloud), versioned(here)
    project = admin.make('project', 'short-lived')
    member = admin.member_with('member', 'project', project, 'tenant')
    key = keystone(site.cloud, 'POST', f'/users/{member.user}/credentials/OS-EC2', {'tenant_id': project},
                   member.token)[0]['credential']
    other = s3_client.client(site.cloud, key['access'], key['secret'])
    theirs = versioned(other)
    for name in 'first', 'second':
        site.s3.make(name, versioning='Enabled')
    for rules in (rule('first'), rule('late')), (rule('late'), rule('first')):
        fails('InvalidRequest', replicate, other, theirs, 'far', *rules)
    site.s3.make('late', versioning='Enabled')
    replicate(here, source, 'far', rule('first'), rule('late'))
    replicate(other, theirs, 'far', rule('second'))
    fails('AccessDenied', replicate, here, source, 'far', rule('second'))
    site.run('project', 'remove', project, '--yes')
    replicate(here, source, 'far', rule('second'))


def main():
    report, clock = Report(), Clock()
    s3 = FakeS3(clock.now)
    s3.make('vault')
    with faulty_site(clock, s3) as site:
        site.run('target', 'set', 'far', '--all-projects')
        here = s3_client.clients(site.cloud)[0]
        # The last one moves the cloud's clock away from that of boto3.
        for test in (test_hollow, test_lost_bucket, test_suspended, test_versioning_hidden, test_old_key, test_content,
                     test_remade_unversioned, test_excluded, test_quota, test_claims, test_compare):
            if all(word in test.__name__ for word in sys.argv[1:]):
                with report.test(test.__doc__):
                    test(site, here)
    report.exit()


if __name__ == '__main__':
    main()
