#!/usr/bin/env tests/python
"""S3 replication between two clouds."""
import datetime
import json
import time

from testkit import s3_client
from testkit.cloud import Cloud, Report, check, counter, payload, until, until_seen
from testkit.replication import OFF, ON, agree, gauge, history, reaches, replicate, rule, status, versioned, warnings
from testkit.s3_client import fails, kms_client, new_bucket
from testkit.target_backups import Wire
from testkit.targets import add_target, endpoint_of

UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)
ORIGIN = 'x-amz-ringstack-replica'


def tags(**pairs):
    return {'TagSet': [{'Key': name, 'Value': value} for name, value in pairs.items()]}


def keys_of(s3, bucket):
    return sorted({key for key, _ in history(s3, bucket)})


def upload(s3, bucket, key, parts, **options):
    where = {'Bucket': bucket, 'Key': key}
    where['UploadId'] = s3.create_multipart_upload(**where, **options)['UploadId']
    done = [{'PartNumber': 3 * n + 1, 'ETag': s3.upload_part(**where, PartNumber=3 * n + 1, Body=part)['ETag']}
            for n, part in enumerate(parts)]
    s3.complete_multipart_upload(**where, MultipartUpload={'Parts': done})


def as_replica(s3, origin, call, **options):
    def add(request, **_):
        request.headers[ORIGIN] = origin
    s3.meta.events.register('before-sign.s3', add)
    try:
        return getattr(s3, call)(**options)
    finally:
        s3.meta.events.unregister('before-sign.s3', add)


def origin_at(us):
    return '%016x%016x %d' % (us, 7, us)


def test_refusals():
    source, destination = versioned(here), versioned(there)
    fails('ReplicationConfigurationNotFoundError', here.get_bucket_replication, Bucket=source)
    tagged = {'Tag': {'Key': 'a', 'Value': 'b'}}
    for code, word, *rules in (
            ('InvalidRequest', 'versioning', rule(new_bucket(there))),
            ('InvalidRequest', 'NoSuchBucket', rule('missing')),
            ('InvalidRequest', 'Priority', rule(destination), rule(destination)),
            ('InvalidRequest', 'Tag', rule(destination, Filter=tagged)),
            ('InvalidRequest', '403', rule(destination, Destination={'Account': 'another'})),
            ('InvalidRequest', 'ReplicaKmsKeyID',
             rule(destination, SourceSelectionCriteria={'SseKmsEncryptedObjects': ON})),
            ('InvalidRequest', 'destinations', *(rule(f'bucket{n}') for n in range(9))),
            ('InvalidArgument', 'nowhere', rule(destination, Destination={'Bucket': 'arn:aws:s3:nowhere::bucket'})),
            ('InvalidArgument', 'Bucket', rule('a/../b')),
            ('MalformedXML', 'Filter', rule(destination, Filter={'Prefix': 'a', **tagged})),
            ('MalformedXML', 'Status', rule(destination, Status='enabled')),
            ('NotImplemented', 'Metrics', rule(destination, Destination={'Metrics': ON})),
            ('NotImplemented', 'ReplicationTime',
             rule(destination, Destination={'ReplicationTime': ON | {'Time': {}}})),
            ('NotImplemented', 'AccessControlTranslation',
             rule(destination, Destination={'AccessControlTranslation': {'Owner': 'Destination'}}))):
        error = fails(code, replicate, here, source, 'far', *rules)
        check(word in str(error), error)
    fails('InvalidRequest', replicate, here, new_bucket(here), 'far', rule(destination))
    locked = versioned(here, ObjectLockEnabledForBucket=True)
    check('Object Lock' in str(fails('InvalidRequest', replicate, here, locked, 'far', rule(destination))))
    fails('ReplicationConfigurationNotFoundError', here.get_bucket_replication, Bucket=source)

    wanted = rule(destination, ID='all', Destination={'Account': there.project})
    replicate(here, source, 'far', wanted)
    check(here.get_bucket_replication(Bucket=source)['ReplicationConfiguration']['Rules'] == [wanted])
    fails('InvalidBucketState', here.put_bucket_versioning, Bucket=source,
          VersioningConfiguration={'Status': 'Suspended'})
    fails('AccessDenied', replicate, neighbour, versioned(neighbour), 'far', rule(destination))
    fails('InvalidArgument', replicate, stranger, versioned(stranger), 'near', rule(source))
    here.delete_bucket_replication(Bucket=source)
    fails('ReplicationConfigurationNotFoundError', here.get_bucket_replication, Bucket=source)


def test_everything():
    source, destination = (versioned(s3, ObjectLockEnabledForBucket=True) for s3 in (here, there))
    replicate(here, source, 'far', rule(destination))
    for n in range(20):
        here.put_object(Bucket=source, Key='dir/../ü +%?.txt', Body=b'%d' % (n // 2), ContentType='text/x-note',
                        Metadata={'colour': 'red', 'empty': ''}, CacheControl='no-store', Tagging='a=b%20c&d=')
    here.put_object(Bucket=source, Key='empty/', Body=b'')
    here.put_object(Bucket=source, Key='large', Body=payload(1, 700000), ChecksumAlgorithm='SHA256')
    here.put_object(Bucket=source, Key='sealed', Body=payload(2, 300000), ServerSideEncryption='AES256')
    here.copy_object(Bucket=source, Key='copy', CopySource=source + '/large')
    upload(here, source, 'parts', [payload(3, 5 << 20), b'end'], Metadata={'a': 'b'})
    held = {'Bucket': source, 'Key': 'held'}
    held['VersionId'] = here.put_object(**held, Body=b'x', ObjectLockMode='GOVERNANCE', ObjectLockLegalHoldStatus='ON',
                                        ObjectLockRetainUntilDate=UNTIL)['VersionId']
    here.delete_object(Bucket=source, Key='held')
    swift = near.client()
    check(swift.call('PUT', f'/{source}/swift', b'by Swift', {'X-Object-Meta-Step': '1'})[0] == 201)
    agree(here, source, there, destination)
    for key in 'parts', 'held':
        reaches('COMPLETED', here, source, key)
        check(status(there, destination, key) == 'REPLICA')
    check(there.head_object(Bucket=destination, Key='sealed')['ServerSideEncryption'] == 'AES256')
    check('ChecksumSHA256' in there.head_object(Bucket=destination, Key='large', ChecksumMode='ENABLED'))

    here.put_object_tagging(**held, Tagging=tags(later='<yes>'))
    here.put_object_legal_hold(**held, LegalHold={'Status': 'OFF'})
    here.put_object_retention(**held, Retention={'Mode': 'GOVERNANCE', 'RetainUntilDate': UNTIL.replace(year=2098)},
                              BypassGovernanceRetention=True)
    here.delete_object_tagging(Bucket=source, Key='dir/../ü +%?.txt')
    check(swift.call('POST', f'/{source}/swift', None, {'X-Object-Meta-Step': '2'})[0] == 202)
    agree(here, source, there, destination)

    here.delete_object(**held, BypassGovernanceRetention=True)
    here.put_object(Bucket=source, Key='held', Body=b'again')
    reaches('COMPLETED', here, source, 'held')
    check(status(there, destination, 'held', VersionId=held['VersionId']) == 'REPLICA', 'deleting a version is local')


def test_filters():
    source, first, second = versioned(here), versioned(there), versioned(there)
    both = {'And': {'Prefix': 't/', 'Tags': tags(a='1', b='2')['TagSet']}}
    replicate(here, source, 'far', rule(first, Filter={'Prefix': 'p/'}),
              rule(first, Filter={'Prefix': 'p/keep/'}, Priority=2, DeleteMarkerReplication=OFF),
              rule(first, Filter={'Prefix': 'off/'}, Status='Disabled'),
              rule(second, Filter=both, DeleteMarkerReplication=OFF))
    for key, tagging in ('p/a', ''), ('p/keep/a', ''), ('off/a', ''), ('t/one', 'a=1'), ('t/both', 'b=2&a=1&c=3'):
        here.put_object(Bucket=source, Key=key, Body=b'x', Tagging=tagging)
    for key in 'p/keep/a', 'p/a':
        here.delete_object(Bucket=source, Key=key)
    for key in 'p/a', 't/both':
        reaches('COMPLETED', here, source, key)
    check([status(here, source, key) for key in ('p/keep/a', 'off/a', 't/one')] == [None] * 3)
    wanted = {('p/a', 'Versions'), ('p/a', 'DeleteMarkers'), ('p/keep/a', 'Versions')}
    until_seen('what the rules select', lambda: set(history(there, first)), lambda got: got == wanted)
    check(keys_of(there, second) == ['t/both'])


def test_kms_and_swift():
    source, destination = versioned(here), versioned(there)
    key = kms_client(far, there.keys).create_key()['KeyMetadata']['Arn']
    replicate(here, source, 'far', rule(destination),
              rule(destination, Priority=2, Filter={'Prefix': 'kms/'},
                   SourceSelectionCriteria={'SseKmsEncryptedObjects': ON},
                   Destination={'EncryptionConfiguration': {'ReplicaKmsKeyID': key}}))
    for name in 'unselected', 'kms/a':
        here.put_object(Bucket=source, Key=name, Body=b'secret', ServerSideEncryption='aws:kms')
    customer = {'SSECustomerAlgorithm': 'AES256', 'SSECustomerKey': 'k' * 32}
    here.put_object(Bucket=source, Key='customer', Body=b'secret', **customer)
    swift, parts = near.client(), [payload(4, 5 << 20), payload(5, 4 << 20)]
    for container in source + '_segments', 'private':
        swift.call('PUT', '/' + container)
    swift.call('PUT', '/private/a', b'private')
    for n, part in enumerate(parts):
        swift.raw('PUT', f'/{source}_segments/p{n}', part,
                  {'X-Auth-Token': swift.token, **({'x-amz-server-side-encryption': 'AES256'} if n else {})})
    swift.call('PUT', f'/{source}/dlo', b'', {'X-Object-Manifest': source + '_segments/p'})
    swift.call('PUT', f'/{source}/link', b'', {'X-Symlink-Target': source + '_segments/p1'})
    swift.call('PUT', f'/{source}/peek', b'', {'X-Object-Manifest': 'private/a'})
    for name, body in ('kms/a', b'secret'), ('dlo', b''.join(parts)), ('link', parts[1]):
        reaches('COMPLETED', here, source, name)
        check(there.get_object(Bucket=destination, Key=name)['Body'].read() == body, name)
    check(there.head_object(Bucket=destination, Key='kms/a')['SSEKMSKeyId'] == key)
    check(there.head_object(Bucket=destination, Key='dlo')['ServerSideEncryption'] == 'AES256', 'as a segment is')
    reaches('FAILED', here, source, 'customer', **customer)
    reaches('FAILED', here, source, 'peek')
    check(status(here, source, 'unselected') is None)
    check([o['Key'] for o in there.list_objects_v2(Bucket=destination)['Contents']] == ['dlo', 'kms/a', 'link'])
    here.delete_bucket_replication(Bucket=source)
    reaches(None, here, source, 'peek')


def test_existing_and_back():
    source, destination, restored = new_bucket(here), versioned(there), versioned(here)
    here.put_object(Bucket=source, Key='0', Body=b'null version')
    here.put_bucket_versioning(Bucket=source, VersioningConfiguration=ON)
    for n in range(140):
        here.put_object(Bucket=source, Key=str(n % 10), Body=b'%d' % n)
    here.delete_object(Bucket=source, Key='9')
    replicate(here, source, 'far', rule(destination))
    here.put_object(Bucket=source, Key='0', Body=b'newest')
    reaches('COMPLETED', here, source, '0')
    check(len(there.list_object_versions(Bucket=destination)['Versions']) == 1)
    replicate(here, source, 'far', rule(destination, ExistingObjectReplication=ON))

    def listed(s3, bucket):
        page = s3.list_object_versions(Bucket=bucket)
        return [(v['Key'], v.get('ETag'), v['LastModified'], v['IsLatest'])
                for v in page.get('Versions', []) + page.get('DeleteMarkers', [])]
    until('the old versions are behind the new one', lambda: listed(here, source) == listed(there, destination))
    replicate(there, destination, 'near', rule(restored, ExistingObjectReplication=ON))
    until('they come back', lambda: listed(here, restored) == listed(here, source))


def test_replica_below_the_first():
    """A large object takes two looks, and each has to get past the newer versions."""
    source, destination, old = versioned(here), versioned(there), int(time.time() * 1e6) - 10 ** 6
    replicate(here, source, 'far', rule(destination))
    here.put_object(Bucket=source, Key='k', Body=b'first')
    reaches('COMPLETED', here, source, 'k')
    as_replica(here, origin_at(old), 'put_object', Bucket=source, Key='k', Body=payload(1, 300000))
    replicate(here, source, 'far', rule(destination, ExistingObjectReplication=ON))
    agree(here, source, there, destination, seconds=60)


def test_replica_requests():
    bucket, now = versioned(there), int(time.time() * 1e6)
    where = {'Bucket': bucket, 'Key': 'k'}
    for us in now - 2, now - 3, now - 2, now - 1, now - 3:
        answer = as_replica(there, origin_at(us), 'put_object', **where, Body=b'%d' % us)
        check(answer['VersionId'] == origin_at(us)[:32])
    ids = [origin_at(now - n)[:32] for n in (1, 2, 3)]
    check([v['VersionId'] for v in history(there, bucket)['k', 'Versions']] == ids)
    fails('OperationAborted', as_replica, there, origin_at(now - 2), 'put_object', **where, Body=b'other')
    there.delete_object(**where, VersionId=ids[0])
    fails('NoSuchVersion', as_replica, there, origin_at(now - 1), 'put_object', **where, Body=b'%d' % (now - 1))
    check(there.get_object(**where)['Body'].read() == b'%d' % (now - 2))
    fails('InvalidRequest', as_replica, there, origin_at(now + 10 ** 10), 'put_object', **where)
    fails('InvalidArgument', as_replica, there, 'x 1', 'put_object', **where)
    fails('InvalidRequest', as_replica, there, origin_at(now), 'put_object', Bucket=new_bucket(there), Key='k')
    there.put_bucket_policy(Bucket=bucket, Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': {'AWS': stranger.project}, 'Action': ['s3:PutObject', 's3:DeleteObject'],
         'Resource': f'arn:aws:s3:::{bucket}/*'}]}))
    for call in 'put_object', 'delete_object':
        fails('AccessDenied', as_replica, stranger, origin_at(now), call, **where)
        getattr(stranger, call)(**where)


def test_outage_and_both_ways():
    ours, theirs = versioned(here), versioned(there)
    modifications = {'SourceSelectionCriteria': {'ReplicaModifications': ON}}
    replicate(here, ours, 'far', rule(theirs, **modifications))
    replicate(there, theirs, 'near', rule(ours, **modifications))
    far.process.kill()
    for n in range(3):
        here.put_object(Bucket=ours, Key='both', Body=b'near %d' % n)
    upload(here, ours, 'both', [b'in parts'])
    here.delete_object(Bucket=ours, Key='both')
    check(status(here, ours, 'both') == 'PENDING')
    until('health names the target', lambda: 'target far lacks' in warnings(near) and ours in warnings(near))
    check(gauge(near, 'backlog', 'far') >= 5)
    until('the age is a metric', lambda: gauge(near, 'oldest_seconds', 'far'))
    near.process.kill()
    far.start()
    there.put_object(Bucket=theirs, Key='both', Body=b'far')
    near.start()
    agree(here, ours, there, theirs)
    reaches('COMPLETED', there, theirs, 'both')
    here.put_object_tagging(Bucket=ours, Key='both', Tagging=tags(set='on the replica'))
    agree(here, ours, there, theirs)
    reaches('REPLICA', here, ours, 'both')
    check(status(there, theirs, 'both') == 'COMPLETED')
    check(counter(far, 'replication_versions') == 1, 'nothing was sent back')


def test_interrupted_upload():
    source, destination, wire = versioned(here), versioned(there), Wire(far.base + 1)
    add_target(near.data, 'wired', wire.url, there.keys, '--all-projects')
    replicate(here, source, 'wired', rule(destination))
    others = there.create_multipart_upload(Bucket=destination, Key='k')['UploadId']

    def open_uploads():
        return {found['UploadId'] for found in there.list_multipart_uploads(Bucket=destination)['Uploads']}

    wire.cut(after=7 << 20)
    upload(here, source, 'k', [payload(n, 5 << 20) for n in range(2)])
    until('the copy has failed', lambda: wire.sent >= wire.cut_at and 'target wired lacks' in warnings(near))
    check(len(open_uploads()) == 2)
    before = wire.sent
    wire.mend()
    agree(here, source, there, destination)
    check(wire.sent - before < 6 << 20, 'the first part went twice')
    failures = counter(near, 'target_failures')
    wire.cut(after=7 << 20)
    upload(here, source, 'changed', [payload(n, 5 << 20) for n in range(2)])
    until('that copy has failed', lambda: counter(near, 'target_failures') > failures)
    here.put_object_tagging(Bucket=source, Key='changed', Tagging=tags(set='meanwhile'))
    before = wire.sent
    wire.mend()
    agree(here, source, there, destination)
    check(wire.sent - before > 10 << 20, 'an upload with outdated headers was resumed')
    parts = [payload(n, 5 << 20) for n in range(2)]
    wire.cut(after=7 << 20)
    upload(here, source, 'replaced', parts)
    until('the wire is cut', lambda: wire.sent >= wire.cut_at)
    begun, = open_uploads() - {others}
    there.upload_part(Bucket=destination, Key='replaced', UploadId=begun, PartNumber=1, Body=parts[1])
    wire.mend()
    reaches('COMPLETED', here, source, 'replaced')
    same = there.get_object(Bucket=destination, Key='replaced')['Body'].read() == b''.join(parts)
    check(same, 'a part with other bytes was kept')
    check(open_uploads() == {others})


def test_refused():
    source, destination = versioned(here), versioned(there)
    replicate(here, source, 'far', rule(destination))
    there.put_bucket_versioning(Bucket=destination, VersioningConfiguration={'Status': 'Suspended'})
    here.put_object(Bucket=source, Key='k', Body=b'x')
    reaches('FAILED', here, source, 'k')
    until('health says why', lambda: 'must have versioning' in warnings(near))
    there.put_bucket_versioning(Bucket=destination, VersioningConfiguration=ON)
    reaches('COMPLETED', here, source, 'k')
    until('health is quiet', lambda: not warnings(near))


def test_lost_replicas():
    source, destination = versioned(here), versioned(there)
    replicate(here, source, 'far', rule(destination))
    for body in b'old', b'new':
        here.put_object(Bucket=source, Key='k', Body=body)
    here.delete_object(Bucket=source, Key='k')
    reaches('COMPLETED', here, source, 'k')
    versions = [version['VersionId'] for found in history(there, destination).values() for version in found]
    there.delete_object(Bucket=destination, Key='k', VersionId=versions[0])
    replicate(here, source, 'far', rule(destination, ExistingObjectReplication=ON))
    reaches('FAILED', here, source, 'k', VersionId=versions[0])
    check(counter(near, 'replication_lost') == 1)
    for version in versions[1:]:
        there.delete_object(Bucket=destination, Key='k', VersionId=version)
    there.delete_bucket(Bucket=destination)
    there.create_bucket(Bucket=destination)
    there.put_bucket_versioning(Bucket=destination, VersioningConfiguration=ON)
    replicate(here, source, 'far', rule(destination, ExistingObjectReplication=ON))
    agree(here, source, there, destination, seconds=60)


def test_locked_replicas():
    source, destination = (versioned(s3, ObjectLockEnabledForBucket=True) for s3 in (here, there))
    there.put_object_lock_configuration(Bucket=destination, ObjectLockConfiguration={
        'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 1}}})
    replicate(here, source, 'far', rule(destination))
    for key in 'posted', 'weakened':
        here.put_object(Bucket=source, Key=key, Body=b'first')
        reaches('COMPLETED', here, source, key)
    before = history(there, destination)
    origin = '%s %d' % (before['posted', 'Versions'][0]['VersionId'], time.time() * 1e6)
    fails('AccessDenied', as_replica, there, origin, 'put_object', Bucket=destination, Key='posted', Body=b'first',
          ContentEncoding='gzip')
    check(near.client().call('POST', f'/{source}/posted', None, {'X-Object-Meta-Step': '2'})[0] == 202)
    here.put_object_retention(Bucket=source, Key='weakened', Retention={'Mode': 'GOVERNANCE', 'RetainUntilDate': UNTIL})
    for key in 'posted', 'weakened':
        reaches('FAILED', here, source, key)
    check(history(there, destination) == before)
    for key in 'posted', 'weakened':
        here.put_object(Bucket=source, Key=key, Body=b'second')
    for key in 'posted', 'weakened':
        reaches('COMPLETED', here, source, key)
        check(there.get_object(Bucket=destination, Key=key)['Body'].read() == b'second')


report = Report()
with Cloud() as near, Cloud() as far:
    here, neighbour, _ = s3_client.clients(near)
    there, stranger, _ = s3_client.clients(far)
    add_target(near.data, 'far', endpoint_of(far), there.keys, '--all-projects')
    add_target(far.data, 'near', endpoint_of(near), here.keys, '--project', there.project)
    for name, test in (
            ('a configuration is stored, or refused with its reason', test_refusals),
            ('versions arrive with IDs, times, metadata, tags and locks, and later changes follow', test_everything),
            ('filters and priorities choose objects and delete markers for each destination', test_filters),
            ("KMS objects and Swift's large objects arrive; what may not be read is FAILED", test_kms_and_swift),
            ('existing objects take their place in the history, and come back from the target', test_existing_and_back),
            ('a replica that arrived below the first version is sent on', test_replica_below_the_first),
            ('a replica is stored once, in order, and only with permission', test_replica_requests),
            ('two clouds converge after an outage of each, without loops', test_outage_and_both_ways),
            ("an interrupted multipart copy resumes, and leaves other uploads alone", test_interrupted_upload),
            ('a refused version is FAILED and in health until the target takes it', test_refused),
            ('a copy that was deleted is FAILED, and a bucket that was made again is filled', test_lost_replicas),
            ('a locked replica stays as it is, and holds up no newer version', test_locked_replicas)):
        with report.test(name):
            test()
    with report.test('both stop cleanly'):
        check((near.process.stop(), far.process.stop()) == (0, 0))
report.exit()
