#!/usr/bin/env tests/python
"""Deletions and renames of many objects happen whole or not at all (docs/api/object-jobs.md)."""
import datetime
import io
import json
import pathlib
import tarfile
from urllib.parse import quote

from testkit.cloud import Cloud, Report, check, payload, until
from testkit.doors import Person, World, ok, statement
from testkit.keystone import Session, keystone, password_auth
from testkit.s3_client import fails, kms_client, new_bucket
from testkit.swift_features import new_user

MIB = 1 << 20
MANY = 1500
TOMORROW = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)


def begin(action, bucket, who=None, **members):
    status, _, body = (who or me).s3('POST', '/v1/jobs', json.dumps({'action': action, 'bucket': bucket, **members}))
    check(status == 202, body)
    return json.loads(body)['job']


def show(job, who=None):
    return json.loads(ok((who or me).s3('GET', '/v1/jobs/' + job['id']))[2])['job']


def ended(job, who=None):
    until('the job ends', lambda: show(job, who)['state'] not in ('checking', 'running'), 120, pause=0.02)
    return show(job, who)


def done(action, bucket, **members):
    job = ended(begin(action, bucket, **members))
    check(job['state'] == 'done', job)
    return job


def names(bucket, prefix=''):
    return [o['name'] for o in json.loads(ok(me.swift('GET', f'/{bucket}?format=json&prefix={prefix}'))[2])]


def versions(bucket):
    return ok(me.s3('GET', f'/{bucket}?versions'))[2]


def refused(why, action, bucket, **members):
    before = versions(bucket)
    job = ended(begin(action, bucket, **members))
    check(job['state'] == 'refused' and why in job['reason'], job)
    check(versions(bucket) == before)


def filled(*keys, **options):
    bucket = new_bucket(s3, **options)
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    return bucket


def crowded(**options):
    bucket, packed = new_bucket(s3, **options), io.BytesIO()
    with tarfile.open(fileobj=packed, mode='w') as tar:
        for n in range(MANY):
            member = tarfile.TarInfo(f'old/{n:04}')
            member.size = 4
            tar.addfile(member, io.BytesIO(b'%04d' % n))
    ok(me.swift('PUT', f'/{bucket}?extract-archive=tar', packed.getvalue()))
    check(len(names(bucket)) == MANY)
    return bucket


def has_begun(bucket):
    until('the first object moves', lambda: me.swift('HEAD', f'/{bucket}/new/0000')[0] == 200, pause=0.005)


def read(bucket, key):
    return ok(me.swift('GET', f'/{bucket}/{quote(key)}'))[2]


def put_parts(bucket, key, data, **options):
    upload = dict(Bucket=bucket, Key=key)
    upload['UploadId'] = s3.create_multipart_upload(**upload, **options)['UploadId']
    parts = [{'PartNumber': n + 1,
              'ETag': s3.upload_part(**upload, PartNumber=n + 1, Body=data[at:at + 5 * MIB])['ETag']}
             for n, at in enumerate(range(0, len(data), 5 * MIB))]
    s3.complete_multipart_upload(**upload, MultipartUpload={'Parts': parts})


def put_segmented(bucket, key, holder, digits=4):
    """As the dashboard of release 0.5 stored a large file."""
    ok(me.swift('PUT', '/' + holder))
    paths = [f'/{holder}/{key}/1700000000000/{n:0{digits}}' for n in range(2)]
    for path, data in zip(paths, (b'first ', b'second')):
        ok(me.swift('PUT', path, data))
    ok(me.swift('PUT', f'/{bucket}/{key}?multipart-manifest=put', json.dumps([{'path': path} for path in paths])))


def described(bucket, key):
    at = dict(Bucket=bucket, Key=key)
    head = s3.head_object(**at)
    for name in 'ResponseMetadata', 'LastModified', 'VersionId':
        head.pop(name, None)
    expiry = me.swift('HEAD', f'/{bucket}/{key}')[1].get('x-delete-at')
    return (head, s3.get_object_tagging(**at)['TagSet'], s3.get_object_acl(**at)['Grants'], expiry,
            s3.get_object(**at)['Body'].read())


report = Report()
with Cloud() as cloud:
    world = World(cloud)
    me, s3 = world.owner, world.owner.boto
    kms = kms_client(cloud, me.keys)

    with report.test('a bucket goes with its versions, markers and uploads'):
        bucket = filled('null', 'a/b')
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
        for _ in range(3):
            s3.put_object(Bucket=bucket, Key='a/b', Body=b'newer')
        s3.delete_object(Bucket=bucket, Key='null')
        s3.create_multipart_upload(Bucket=bucket, Key='open')
        check(done('delete-bucket', bucket)['total'] == 6)
        fails(404, s3.head_bucket, Bucket=bucket)

    with report.test('one lock, hold or denial anywhere refuses a deletion before anything goes'):
        for why, lock in (('retains', dict(ObjectLockMode='GOVERNANCE', ObjectLockRetainUntilDate=TOMORROW)),
                          ('legal hold', dict(ObjectLockLegalHoldStatus='ON'))):
            bucket = filled('a', 'f/a', ObjectLockEnabledForBucket=True)
            s3.put_object(Bucket=bucket, Key='f/z', Body=b'locked', **lock)
            refused(why, 'rename-folder', bucket, name='f/', to='g/')
            s3.put_object(Bucket=bucket, Key='f/z', Body=b'a free version in front')
            refused(why, 'delete-bucket', bucket)
        bucket = filled('f/a', 'f/z')
        world.policy(bucket, statement('Deny', '*', ['DeleteObject'], bucket, 'f/z'))
        refused('f/z', 'delete-bucket', bucket)
        refused('f/z', 'delete-folder', bucket, name='f/')
        refused('f/z', 'rename-folder', bucket, name='f/', to='g/')
        world.policy(bucket, statement('Deny', '*', ['DeleteBucket'], bucket))
        refused('DeleteBucket', 'delete-bucket', bucket)
        for action, key in ('PutObject', 'g/z'), ('GetObject', 'f/z'):
            world.policy(bucket, statement('Deny', '*', [action], bucket, key))
            refused(action, 'rename-folder', bucket, name='f/', to='g/')
        s3.delete_bucket_policy(Bucket=bucket)
        check(done('delete-folder', bucket, name='f/')['done'] == 2 and names(bucket) == [])

    with report.test("policies see the caller's connection"):
        bucket = filled('f/a')
        for condition in {'IpAddress': {'aws:SourceIp': '127.0.0.1/32'}}, {'Bool': {'aws:SecureTransport': 'false'}}:
            world.policy(bucket, statement('Deny', '*', ['DeleteObject'], bucket, **condition))
            refused('Access denied', 'delete-folder', bucket, name='f/')
        here = {'aws:SourceIp': '127.0.0.1/32'}
        world.policy(bucket, statement('Deny', '*', ['DeleteObject'], bucket, NotIpAddress=here))
        done('delete-folder', bucket, name='f/')

    with report.test('a name that is taken refuses a rename before anything moves'):
        bucket = filled('f/a', 'f/z', 'f/f/x', 'g/z', 'fx')
        for folder in 'f/', 'g/', 'h/':
            s3.put_object(Bucket=bucket, Key=folder)
        refused('"g/z" exists already', 'rename-folder', bucket, name='f/', to='g/')
        refused('exists already', 'rename-object', bucket, name='f/a', to='g/z')
        refused('does not exist', 'rename-object', bucket, name='f', to='new')
        refused('more than 1024', 'rename-folder', bucket, name='f/', to='x' * 1022 + '/')
        done('rename-folder', bucket, name='f/', to='h/')
        check(names(bucket) == ['fx', 'g/', 'g/z', 'h/', 'h/a', 'h/f/x', 'h/z'] and read(bucket, 'h/f/x') == b'f/f/x')
        s3.put_object(Bucket=bucket, Key='h/f/f/y')
        refused('would stay in the folder', 'rename-folder', bucket, name='h/f/', to='h/')

    with report.test('an object that is renamed to a folder moves into it'):
        bucket = filled('one', 'f/two', 'f/one', 'marker/')
        done('rename-object', bucket, name='one', to='archive/')
        done('rename-object', bucket, name='f/two', to='archive/')
        done('rename-object', bucket, name='marker/', to='other/')
        refused('"archive/one" exists already', 'rename-object', bucket, name='f/one', to='archive/')
        check(names(bucket) == ['archive/one', 'archive/two', 'f/one', 'other/'])

    with report.test('a rename keeps encryption, metadata, tags, ACLs, parts and expiry, also under a full quota'):
        bucket, key = new_bucket(s3), kms.create_key()['KeyMetadata']['Arn']
        extras = dict(Metadata={'who': 'me'}, ContentType='text/x-odd', CacheControl='max-age=5', Tagging='k=v',
                      ACL='public-read')
        kinds = {'plain': {}, 's3': dict(ServerSideEncryption='AES256'),
                 'kms': dict(ServerSideEncryption='aws:kms', SSEKMSKeyId=key)}
        for kind, encryption in kinds.items():
            for size in 0, 100, MIB:
                s3.put_object(Bucket=bucket, Key=f'f/{kind}-{size}', Body=payload(size, size),
                              ChecksumAlgorithm='SHA256', **extras, **encryption)
            put_parts(bucket, f'f/{kind}-parts', payload(1, 5 * MIB + 7), **extras, **encryption)
            put_parts(bucket, f'f/{kind}-one-part', b'short', **extras, **encryption)
            for name in f'{kind}-100', f'{kind}-parts':
                ok(me.swift('POST', f'/{bucket}/f/{name}', headers={'X-Delete-After': '9999'}))
        before = {name[2:]: described(bucket, name) for name in names(bucket)}
        for unit in 'Bytes', 'Count':
            ok(me.swift('POST', '/' + bucket, headers={'X-Container-Meta-Quota-' + unit: '1'}))
        ok(world.admin.swift('POST', '', headers={'X-Account-Meta-Quota-Bytes': '1'}))
        try:
            done('rename-folder', bucket, name='f/', to='g/')
        finally:
            ok(world.admin.swift('POST', '', headers={'X-Remove-Account-Meta-Quota-Bytes': 'x'}))
        check(names(bucket) == ['g/' + name for name in before])
        check('Uploads' not in s3.list_multipart_uploads(Bucket=bucket))
        for name in before:
            check(described(bucket, 'g/' + name)[:4] == before[name][:4], name)
            check(read(bucket, 'g/' + name) == before[name][4], name)
        kms.disable_key(KeyId=key)
        fails('KMS.DisabledException', s3.get_object, Bucket=bucket, Key='g/kms-parts')
        refused('cannot be used', 'rename-folder', bucket, name='g/', to='h/')
        done('delete-bucket', bucket)

    with report.test('what a rename cannot finish is refused: a quota with versions, or a key of the customer'):
        bucket = filled('f/a', 'f/b')
        s3.put_object(Bucket=bucket, Key='c/z', Body=b'x', SSECustomerAlgorithm='AES256', SSECustomerKey='k' * 32)
        refused("customer's key", 'rename-folder', bucket, name='c/', to='d/')
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
        used = int(me.swift('HEAD', '/' + bucket)[1]['x-container-bytes-used'])
        ok(me.swift('POST', '/' + bucket, headers={'X-Container-Meta-Quota-Bytes': str(used + 5)}))
        refused('quota', 'rename-folder', bucket, name='f/', to='g/')
        ok(me.swift('POST', '/' + bucket, headers={'X-Container-Meta-Quota-Bytes': str(used + 6)}))
        done('rename-folder', bucket, name='f/', to='g/')
        done('delete-folder', bucket, name='g/')
        check(names(bucket) == ['c/z'] and len(s3.list_object_versions(Bucket=bucket)['Versions']) == 5)
        until("the account's counts follow", lambda: [1] == [
            c['count'] for c in json.loads(me.swift('GET', '?format=json')[2]) if c['name'] == bucket])

    with report.test('segments stay while a large file needs them, and go with the last one'):
        bucket, other = new_bucket(s3), new_bucket(s3)
        holder = bucket + '_segments'
        put_segmented(bucket, 'f/big', holder)
        segment = names(holder)[0]
        refused(f'{bucket}/f/big', 'delete-bucket', holder)
        refused('large file', 'delete-folder', holder, name='f/')
        refused('large file', 'delete-object', holder, name=segment)
        refused('large file', 'rename-folder', holder, name='f/', to='g/')
        refused('large file', 'rename-object', holder, name=segment, to='x')
        done('rename-folder', bucket, name='f/', to='g/')
        check(read(bucket, 'g/big') == b'first second')
        ok(me.swift('COPY', f'/{bucket}/g/big?multipart-manifest=get', headers={'Destination': f'/{other}/twin'}))
        done('delete-bucket', bucket)
        check(read(other, 'twin') == b'first second')
        ok(me.swift('PUT', f'/{other}/dynamic', b'', {'X-Object-Manifest': f'{holder}/f/big/1700000000000/0001'}))
        done('delete-object', other, name='twin')
        check(len(names(holder)) == 1 and read(other, 'dynamic') == b'second')
        refused('dynamic', 'delete-bucket', holder)
        done('delete-object', other, name='dynamic')
        done('delete-bucket', holder)
        put_segmented(other, 'f/own', other)
        refused('would break', 'rename-folder', other, name='f/', to='g/')
        done('rename-object', other, name='f/own', to='own')
        check(read(other, 'own') == b'first second')
        done('delete-bucket', other)

    with report.test('numbered segments stay in a bucket of any name, and beside their manifest'):
        bucket, holder = new_bucket(s3), new_bucket(s3)
        put_segmented(bucket, 'far', holder, digits=8)
        put_segmented(bucket, 'near', bucket, digits=8)
        refused(f'{bucket}/far', 'delete-bucket', holder)
        refused(f'{bucket}/near', 'delete-folder', bucket, name='near/')
        refused(f'{bucket}/near', 'rename-folder', bucket, name='near/', to='g/')
        done('delete-bucket', bucket)
        check(names(holder) == [])

    with report.test('a deletion keeps the copies that X-History-Location promises, with their segments'):
        bucket = filled('f/a', 'z')
        archive = bucket + '-archive'
        put_segmented(bucket, 'f/big', bucket + '_segments')
        ok(me.swift('POST', '/' + bucket, headers={'X-History-Location': archive}))
        refused('does not exist', 'delete-folder', bucket, name='f/')
        ok(me.swift('PUT', '/' + archive, headers={'X-Container-Meta-Quota-Bytes': '5'}))
        refused('quota', 'delete-folder', bucket, name='f/')
        ok(me.swift('POST', '/' + archive, headers={'X-Remove-Container-Meta-Quota-Bytes': 'x'}))
        s3.put_object(Bucket=bucket, Key='zz', Body=b'x', SSECustomerAlgorithm='AES256', SSECustomerKey='k' * 32)
        refused('cannot archive', 'delete-bucket', bucket)
        done('delete-folder', bucket, name='f/')
        check(names(bucket) == ['z', 'zz'])
        check([read(archive, name) for name in names(archive)] == [b'f/a', b'', b'first second', b''])
        data = payload(2, 5 * MIB + 7)
        put_parts(bucket, 'y', data)
        done('delete-object', bucket, name='y')
        check(read(archive, names(archive, '001y/')[0]) == data)

    with report.test('a large file that replaces a listed one keeps its segments'):
        bucket = crowded()
        holder, name = bucket + '_segments', 'old/0498-big'
        put_segmented(bucket, name, holder)
        ok(me.swift('PUT', f'/{holder}/newer', b'newer'))
        job = begin('delete-folder', bucket, name='old/')
        until('the first object goes', lambda: me.swift('HEAD', f'/{bucket}/old/0000')[0] == 404, pause=0.005)
        ok(me.swift('PUT', f'/{bucket}/{name}?multipart-manifest=put', json.dumps([{'path': f'/{holder}/newer'}])))
        check(ended(job)['state'] == 'done' and read(bucket, name) == b'newer')

    with report.test('a job says that it leaves segments, while a manifest cannot be read'):
        sealed, bucket, key = new_bucket(s3), new_bucket(s3), kms.create_key()['KeyMetadata']['Arn']
        default = {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': key}}
        s3.put_bucket_encryption(Bucket=sealed, ServerSideEncryptionConfiguration={'Rules': [default]})
        for each in sealed, bucket:
            put_segmented(each, 'big', each + '_segments')
        kms.disable_key(KeyId=key)
        try:
            check('Segments of large files stay' in done('delete-object', bucket, name='big')['reason'])
        finally:
            kms.enable_key(KeyId=key)
        check(len(names(bucket + '_segments')) == 2)

    with report.test("segments count in the room that a rename or an announced upload needs"):
        bucket = filled('f/abc')
        put_segmented(bucket, 'big', bucket + '_segments')
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
        used = sum(int(me.swift('HEAD', f'/{bucket}{end}')[1]['x-container-bytes-used']) for end in ('', '_segments'))
        ok(me.swift('POST', '/' + bucket, headers={'X-Container-Meta-Quota-Bytes': str(used + 4)}))
        refused('quota', 'rename-folder', bucket, name='f/', to='g/')
        check(b'QuotaExceeded' in me.s3('POST', f'/{bucket}/x?uploads', None, {'x-ringstack-object-size': '5'})[2])

    with report.test('a damaged object stops a rename, and later jobs of the bucket run'):
        bucket, data = filled('f/a'), payload('damaged', 100000)
        s3.put_object(Bucket=bucket, Key='f/bad', Body=data)
        cloud.process.stop()
        for path in filter(pathlib.Path.is_file, pathlib.Path(cloud.data).glob('drive*/**/*')):
            with open(path, 'r+b') as file:
                at = file.read().find(data[50000:50032])
                if at >= 0:
                    file.seek(at)
                    file.write(bytes(32))
        cloud.start()
        me.http.close()
        job = ended(begin('rename-folder', bucket, name='f/', to='g/'))
        check(job['state'] == 'stopped' and 'f/bad' in job['reason'] and names(bucket) == ['f/bad', 'g/a'], job)
        done('delete-bucket', bucket)

    with report.test('a hold that comes after the check ends the deletion of a bucket at once'):
        bucket = crowded(ObjectLockEnabledForBucket=True)
        job = begin('delete-bucket', bucket)
        until('the first object goes', lambda: me.swift('HEAD', f'/{bucket}/old/0000')[0] == 404, pause=0.005)
        s3.put_object_legal_hold(Bucket=bucket, Key='old/1300', LegalHold={'Status': 'ON'})
        job = ended(job)
        check(job['state'] == 'stopped' and 'old/1300' in job['reason'], job)
        check({'old/1300', 'old/1499'} <= set(names(bucket)) and job['done'] == MANY - len(names(bucket)))

    with report.test('an earlier large file can be renamed under a default encryption, but not a default retention'):
        bucket = filled('f/a', ObjectLockEnabledForBucket=True)
        put_segmented(bucket, 'f/big', bucket + '_segments')
        default = {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={'Rules': [default]})
        done('rename-folder', bucket, name='f/', to='g/')
        check(read(bucket, 'g/big') == b'first second')
        s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={
            'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'GOVERNANCE', 'Days': 1}}})
        refused('default retention', 'rename-folder', bucket, name='g/', to='h/')

    with report.test('an older version keeps its segments'):
        bucket = new_bucket(s3)
        holder = bucket + '_segments'
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': 'Enabled'})
        put_segmented(bucket, 'f/big', holder)
        done('delete-folder', bucket, name='f/')
        refused('large file', 'delete-bucket', holder)
        [version] = s3.list_object_versions(Bucket=bucket)['Versions']
        done('delete-object', bucket, name='f/big', version=version['VersionId'])
        check(names(holder) == [])

    with report.test('a segment many pages before the first manifest refuses the deletion too'):
        bucket, other = crowded(), new_bucket(s3)
        put_segmented(other, 'a', bucket)
        put_segmented(bucket, 'z', other)
        refused(f'{other}/a', 'delete-bucket', bucket)
        done('delete-object', other, name='a')
        done('delete-object', bucket, name='z')

    with report.test('a rename finishes after a crash, and a later job waits for it'):
        report.needs('a segment many pages before the first manifest refuses the deletion too')
        first = begin('rename-folder', bucket, name='old/', to='new/')
        second = begin('rename-folder', bucket, name='new/', to='old/')
        has_begun(bucket)
        check(show(first)['state'] == 'running')
        cloud.process.kill()
        cloud.start()
        me.http.close()
        check(ended(first)['state'] == 'done' and ended(second)['done'] == MANY)
        check(names(bucket) == [f'old/{n:04}' for n in range(MANY)] and read(bucket, 'old/1499') == b'1499')

    with report.test('a job ends with the rights of its user, and can be repeated'):
        report.needs('a rename finishes after a crash, and a later job waits for it')
        admin = Session(cloud)
        new_user(cloud, admin.token, 'leaver', 'member')
        user = keystone(cloud, 'GET', '/users?name=leaver', token=admin.token)[0]['users'][0]['id']
        role = keystone(cloud, 'GET', '/roles?name=member', token=admin.token)[0]['roles'][0]['id']
        grant = f'/projects/{me.project}/users/{user}/roles/{role}'
        keystone(cloud, 'PUT', grant, token=admin.token)
        login = password_auth('leaver', 'pass-' + 'leaver' * 3, 'demo')
        leaver = Person(cloud, 'leaver', me.account)
        leaver.auth = {'X-Auth-Token': keystone(cloud, 'POST', '/auth/tokens', login)[1]}
        job = begin('rename-folder', bucket, leaver, name='old/', to='new/')
        check(me.s3('GET', '/v1/jobs/' + job['id'])[0] == 404)
        has_begun(bucket)
        check(leaver.s3('DELETE', f'/v1/jobs/{job["id"]}?only=checking')[0] == 409)
        keystone(cloud, 'DELETE', grant, token=admin.token)
        done('rename-folder', bucket, name='old/', to='new/')
        keystone(cloud, 'PUT', grant, token=admin.token)
        leaver.auth = {'X-Auth-Token': keystone(cloud, 'POST', '/auth/tokens', login)[1]}
        job = show(job, leaver)
        check(job['state'] == 'stopped' and 'lost access' in job['reason'], job)
        check(names(bucket) == [f'new/{n:04}' for n in range(MANY)])

    with report.test('a deletion leaves what is written after its check'):
        report.needs('a job ends with the rights of its user, and can be repeated')
        job = begin('delete-folder', bucket, name='new/')
        until('the first object goes', lambda: me.swift('HEAD', f'/{bucket}/new/0000')[0] == 404, pause=0.005)
        ok(me.swift('PUT', f'/{bucket}/new/late', b'late'))
        check(ended(job)['state'] == 'done' and names(bucket) == ['new/late'])

    with report.test('strangers and bad requests begin nothing'):
        bucket = filled('f/a')
        good = {'action': 'delete-folder', 'bucket': bucket, 'name': 'f/'}
        check(world.anonymous.s3('POST', '/v1/jobs', json.dumps(good))[0] == 401)
        check(world.stranger.s3('POST', '/v1/jobs', json.dumps(good))[0] == 404)
        for change in ({'action': 'x'}, {'name': ''}, {'name': 'f'}, {'name': 1}, {'name': 'f/\0/'}, {'to': 'g/'},
                       {'state': 'running'}, {'action': 'delete-bucket'}, {'action': 'rename-folder', 'to': 'f/g/'},
                       {'version': 'null'}, {'bucket': ''}):
            check(me.s3('POST', '/v1/jobs', json.dumps(good | change))[0] == 400, change)
        check(me.s3('POST', '/v1/jobs', b'[')[0] == 400 and me.s3('GET', '/v1/jobs/nothing')[0] == 404)
        check(names(bucket) == ['f/a'])
        job = json.loads(ok(me.s3('GET', '/v1/jobs'))[2])['jobs'][0]
        check(world.stranger.s3('DELETE', '/v1/jobs/' + job['id'])[0] == 404)
        ok(me.s3('DELETE', '/v1/jobs/' + job['id']))
        check(me.s3('GET', '/v1/jobs/' + job['id'])[0] == 404)
report.exit()
