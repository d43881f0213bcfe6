#!/usr/bin/env tests/python
"""Every guard of a bucket against every door (testkit/doors.py), for its owner, a stranger and anybody."""
import dataclasses
import itertools
import json
import socket

from testkit.aws import service
from testkit.cloud import Cloud, Report, check
from testkit.doors import DOORS, SECRET, Attempt, World, manifest, ok, statement, swift_form
from testkit.s3_client import client, fails, kms_client

ACTIONS = {'read': 'GetObject', 'read version': 'GetObjectVersion', 'list': 'ListBucket',
           'list versions': 'ListBucketVersions', 'write': 'PutObject', 'delete': 'DeleteObject',
           'destroy': 'DeleteObjectVersion'}
BLOCKS = ('BlockPublicAcls', 'IgnorePublicAcls', 'BlockPublicPolicy', 'RestrictPublicBuckets')
BY_ACL = ('read', 'list', 'list versions', 'write', 'delete')
numbers = itertools.count()


@dataclasses.dataclass
class Guard:
    name: str
    steps: list             # Each is called with the world and the bucket.
    allows: object          # (operation, person's name, API)
    operations: tuple = tuple(ACTIONS)
    public: bool = None     # What IsPublic says.
    refusal: bytes = b''    # Is in the answer to the owner, in any case.
    stored: str = None      # The encryption of what is written.
    before: object = None   # A step before any object is written.
    closed: tuple = ()      # Doors that it closes for everybody.


def only_owner(operation, who, api):
    return who == 'owner'


def nobody(operation, who, api):
    return False


def swift_acls(world, bucket):
    container('owner', {'X-Container-Read': '.r:*,.rlistings', 'X-Container-Write': '*:*'})(world, bucket)


def by_swift_acls(operation, who, api):
    admitted = operation in (BY_ACL if who == 'stranger' else BY_ACL[:3])
    return who == 'owner' or api == 'swift' and admitted


def s3_acls(world, bucket):
    ok(world.owner.s3('PUT', f'/{bucket}?acl', b'', {'x-amz-acl': 'public-read-write'}))
    ok(world.owner.s3('PUT', f'/{bucket}/secret/index?acl', b'', {'x-amz-acl': 'public-read'}))


def by_s3_acls(operation, who, api):
    return who == 'owner' or api == 's3' and operation != 'destroy'


def block(*settings):
    return lambda world, bucket: world.owner.boto.put_public_access_block(
        Bucket=bucket, PublicAccessBlockConfiguration={name: name in settings for name in BLOCKS})


def policy(effect, operations, principal=lambda world: '*', **options):
    return lambda world, bucket: world.policy(
        bucket, statement(effect, principal(world), [ACTIONS[name] for name in operations], bucket, **options))


def stranger(world):
    return {'AWS': world.stranger.project}


def owner(world):
    return {'AWS': world.owner.project}


def container(who, headers):
    return lambda world, bucket: ok(getattr(world, who).swift('POST', '/' + bucket, None, headers))


def account(who, headers):
    return lambda world, bucket: ok(getattr(world, who).swift('POST', '', None, headers))


def tag(world, bucket):
    world.owner.boto.put_object_tagging(Bucket=bucket, Key='secret/index',
                                        Tagging={'TagSet': [{'Key': 'class', 'Value': 'red'}]})


def tagged(value):
    return {'StringEquals': {'s3:ExistingObjectTag/class': value}}


def claim_encryption(world, bucket):
    for person in world.people:
        person.extra = {'x-amz-server-side-encryption': 'AES256'}


def come_through_proxy(world, bucket):
    for person in world.people:
        person.forwarded = {'X-Forwarded-For': '192.0.2.7', 'X-Forwarded-Proto': 'https'}


def foreign_secret(world, bucket):
    """The same bytes, so that manifests stay valid."""
    ok(world.owner.s3('PUT', f'/{bucket}?acl', b'', {'x-amz-grant-write': f'id={world.stranger.project}'}))
    ok(world.stranger.s3('PUT', f'/{bucket}/secret/index', SECRET))


def encrypt(world, bucket, **rule):
    world.owner.boto.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        'Rules': [{'ApplyServerSideEncryptionByDefault': rule or {'SSEAlgorithm': 'AES256'}}]})


def disabled_key(world, bucket):
    key = world.kms.create_key()['KeyMetadata']['KeyId']
    encrypt(world, bucket, SSEAlgorithm='aws:kms', KMSMasterKeyID=key)
    ok(world.owner.s3('PUT', f'/{bucket}/secret/index', SECRET))
    world.kms.disable_key(KeyId=key)


def retain(mode):
    return lambda world, bucket: world.owner.boto.put_object_lock_configuration(
        Bucket=bucket, ObjectLockConfiguration={'ObjectLockEnabled': 'Enabled',
                                                'Rule': {'DefaultRetention': {'Mode': mode, 'Days': 1}}})


def guards():
    everybody = account('owner', {'X-Account-Access-Control': '{"read-write": ["*:*"]}'})
    yield Guard('private', [], only_owner, public=False)
    yield Guard("Swift's public ACLs", [swift_acls], by_swift_acls, public=True)
    yield Guard("S3's public ACLs", [s3_acls], by_s3_acls, public=True)
    yield Guard('an account ACL for all users', [everybody],
                lambda op, who, api: who == 'owner' or (who, api) == ('stranger', 'swift'), public=True)
    yield Guard('IgnorePublicAcls', [swift_acls, s3_acls, everybody, block('IgnorePublicAcls')], only_owner,
                public=False)
    yield Guard('the other three blocks', [swift_acls, block(*set(BLOCKS) - {'IgnorePublicAcls'})], by_swift_acls,
                ('read', 'list'), public=True)
    yield Guard('RestrictPublicBuckets', [policy('Allow', ACTIONS), block('RestrictPublicBuckets')], only_owner,
                public=False)
    yield Guard('Allow for one project', [policy('Allow', ACTIONS, stranger), block(*BLOCKS)],
                lambda op, who, api: who != 'anonymous', public=False)
    yield Guard("Deny for the owner's project", [policy('Deny', ACTIONS, owner)], nobody)
    yield Guard('Deny for one project', [swift_acls, policy('Deny', ACTIONS, stranger)],
                lambda op, who, api: who != 'stranger' and by_swift_acls(op, who, api))
    # Of any two operations, some row has the one and not the other.
    for bit, value in itertools.product(range(3), (0, 1)):
        some = [name for index, name in enumerate(ACTIONS) if index >> bit & 1 == value]
        yield Guard(f'Allow {some}', [policy('Allow', some)],
                    lambda op, who, api, some=some: who == 'owner' or op in some, public=True)
        yield Guard(f'Deny {some}', [swift_acls, s3_acls, policy('Deny', some)],
                    lambda op, who, api, some=some: op not in some and (
                        by_swift_acls(op, who, api) or by_s3_acls(op, who, api)))
    objects = ('read', 'write', 'delete')
    yield Guard('Deny for other keys', [policy('Deny', objects, key='other/*')], only_owner, objects)
    yield Guard('Deny for one key', [policy('Deny', ['read'], key='secret/index')], nobody, ('read',))
    yield Guard('Deny without TLS', [policy('Deny', ACTIONS, Bool={'aws:SecureTransport': 'false'})], nobody)
    yield Guard('Deny without TLS, behind a proxy that has it',
                [policy('Deny', objects, Bool={'aws:SecureTransport': 'false'}), come_through_proxy], only_owner,
                objects)
    yield Guard('Deny for an address behind a proxy',
                [policy('Deny', objects, IpAddress={'aws:SourceIp': '192.0.2.7'}), come_through_proxy], nobody, objects)
    for value, fits in ('red', True), ('blue', False):
        yield Guard(f'Deny for the tag {value}', [tag, policy('Deny', ['read'], **tagged(value))],
                    nobody if fits else only_owner, ('read',))
        yield Guard(f'Allow for the tag {value}', [tag, policy('Allow', ['read'], **tagged(value))],
                    lambda op, who, api, fits=fits: fits or who == 'owner', ('read',))
    yield Guard('Deny for writes that ask for no encryption',
                [claim_encryption, policy('Deny', ['write'], Null={'s3:x-amz-server-side-encryption': 'true'})],
                nobody, ('write',))
    yield Guard("another project's private object", [swift_acls, foreign_secret],
                lambda op, who, api: who == 'stranger', ('read',))
    for name, step in (("the owner's byte quota", container('owner', {'X-Container-Meta-Quota-Bytes': '1'})),
                       ("the owner's count quota", container('owner', {'X-Container-Meta-Quota-Count': '1'})),
                       ("the administrator's byte quota", container('admin', {'X-Container-Quota-Bytes': '1'})),
                       ("the administrator's count quota", container('admin', {'X-Container-Quota-Count': '1'})),
                       ("the project's quota", account('admin', {'X-Account-Meta-Quota-Bytes': '0'}))):
        yield Guard(name, [policy('Allow', ACTIONS), step], nobody, ('write',), refusal=b'quota|413')
    yield Guard('default encryption', [policy('Allow', ACTIONS), encrypt], lambda *_: True, ('write',), stored='AES256',
                closed=('swift_manifest',))   # Its segment is in the clear.
    yield Guard('a disabled KMS key', [disabled_key], nobody, ('read', 'write'))
    for mode in 'GOVERNANCE', 'COMPLIANCE':
        yield Guard(f'{mode} retention', [policy('Allow', ACTIONS)], lambda op, who, api: op != 'destroy',
                    ('delete', 'destroy'), before=retain(mode))


def new_bucket(world):
    bucket = f'guarded-{next(numbers)}'
    ok(world.owner.s3('PUT', '/' + bucket))
    ok(world.owner.swift('POST', '/' + bucket, None, {'X-Versions-Enabled': 'true'}))
    return bucket


def took_effect(door, attempt, answer):
    if door.operation in ('list', 'list versions'):
        return answer[0] == 200 and b'>secret' in answer[2] or b'secret/index' in answer[2]
    if 'read' in door.operation:
        return SECRET in answer[2]
    query = f'?version-id={attempt.version}' if door.operation == 'destroy' else ''
    status = attempt.world.admin.swift('HEAD', attempt.path + query)[0]
    check(status in (200, 404), status)
    return (status == 200) == ('write' in door.operation)


def try_guard(world, guard):
    bucket, attempts, wrong = new_bucket(world), [], []
    container('owner', {'X-Container-Meta-Web-Index': 'index', 'X-Container-Meta-Web-Listings': 'on'})(world, bucket)
    if guard.before:
        guard.before(world, bucket)
    version = ok(world.owner.swift('PUT', f'/{bucket}/secret/index', SECRET))[1]['x-object-version-id']
    for door, who in itertools.product(DOORS, world.people):
        if who.name not in door.people or not set(door.operation.split(' and ')) <= set(guard.operations):
            continue
        attempt = Attempt(world, who, bucket, f'{door.name}-{who.name}', version)
        if door.operation in ('delete', 'destroy'):
            attempt.version = attempt.prepare(attempt.path, b'x')[1]['x-object-version-id']
        run = door.run(attempt)
        next(run)
        attempts.append((door, attempt, run))
    for step in guard.steps:
        step(world, bucket)
    for door, attempt, run in attempts:
        answer, who = next(run), attempt.who.name
        needed = door.operation.split(' and ') + ['read'] * (door.name == 'web_listing')   # For the index page.
        expected = all(guard.allows(operation, who, door.api) for operation in needed) and door.name not in guard.closed
        if took_effect(door, attempt, answer) != expected or answer[0] >= 500:
            wrong.append(f'{attempt.key} should {"pass" if expected else "fail"}: {answer[0]} {answer[2][:150]}')
        elif guard.refusal and not any(word in answer[2].lower() for word in guard.refusal.split(b'|')):
            wrong.append(f'{attempt.key} does not say why: {answer[2][:150]}')
        elif guard.stored and expected and encryption_of(world, attempt.path) != guard.stored:
            wrong.append(f'{attempt.key} is not encrypted')
    check(attempts and not wrong, '\n'.join(wrong))
    if guard.public is not None:
        check(world.owner.boto.get_bucket_policy_status(Bucket=bucket)['PolicyStatus']['IsPublic'] == guard.public)
    return len(attempts)


def encryption_of(world, path):
    return ok(world.owner.s3('HEAD', path))[1].get('x-amz-server-side-encryption')


def reset(world):
    account('admin', {'X-Account-Access-Control': '{}', 'X-Account-Meta-Quota-Bytes': ''})(world, None)
    for person in world.people:
        person.extra, person.forwarded = {}, {}


def refused(answer, text):
    check(answer[0] == 403 and text.encode() in answer[2], answer)


def test_public_acls_are_refused(world):
    bucket, swift = new_bucket(world), world.owner.swift
    block('BlockPublicAcls')(world, bucket)
    for method, headers in itertools.product(('PUT', 'POST'), (
            {'X-Container-Read': '.r:*'}, {'X-Container-Read': 'a:b, .referrer : .example.org'},
            {'X-Container-Read': '*:*'}, {'X-Container-Write': '*:*'})):
        refused(swift(method, '/' + bucket, None, headers), 'Block Public Access')
    check('x-container-read' not in swift('HEAD', '/' + bucket)[1])
    ok(swift('POST', '/' + bucket, None, {'X-Container-Read': 'stranger:*, .r:-bad.example.org'}))
    ok(world.stranger.swift('GET', '/' + bucket))
    enforce = {'Bucket': bucket, 'OwnershipControls': {'Rules': [{'ObjectOwnership': 'BucketOwnerEnforced'}]}}
    fails('InvalidBucketAclWithObjectOwnership', world.owner.boto.put_bucket_ownership_controls, **enforce)
    ok(swift('POST', '/' + bucket, None, {'X-Container-Read': ''}))
    world.owner.boto.put_bucket_ownership_controls(**enforce)
    refused(swift('POST', '/' + bucket, None, {'X-Container-Read': 'stranger:*'}), 'BucketOwnerEnforced')


def test_settings_follow_the_policy(world):
    bucket, swift = new_bucket(world), world.owner.swift
    settings = {'PutBucketAcl': [{'X-Container-Read': 'a:b'}, {'X-Container-Meta-Temp-URL-Key': 'k'}],
                'PutBucketVersioning': [{'X-Versions-Enabled': 'false'}],
                'PutBucketCORS': [{'X-Container-Meta-Access-Control-Allow-Origin': '*'}],
                'PutBucketWebsite': [{'X-Container-Meta-Web-Index': 'index'}],
                'PutBucketTagging': [{'X-Container-Meta-Colour': 'red'}, {'X-Remove-Container-Meta-Quota-Bytes': 'x'}]}
    for denied in settings:
        world.policy(bucket, statement('Deny', '*', [denied, 'DeleteBucket'], bucket))
        for action, method in itertools.product(settings, ('PUT', 'POST')):
            for headers in settings[action]:
                answer = swift(method, '/' + bucket, None, headers)
                refused(answer, denied) if action == denied else ok(answer)
    refused(swift('DELETE', '/' + bucket), 'DeleteBucket')
    check(b'403' in swift('POST', '?bulk-delete', '/' + bucket)[2])
    world.policy(bucket, statement('Allow', '*', ['*'], bucket))
    check(world.stranger.swift('POST', '/' + bucket, None, {'X-Container-Meta-A': '1'})[0] == 403)
    ok(swift('DELETE', '/' + bucket))


def test_a_deny_for_one_user_binds_the_keys_that_he_can_read(world):
    bucket, own, other = new_bucket(world), world.owner.project, world.stranger.project
    ok(world.owner.swift('PUT', f'/{bucket}/o', SECRET))
    root, bob = f'arn:aws:iam::{own}:root', f'arn:aws:iam::{own}:user/bob'

    def deny(principal='*', **options):
        return statement('Deny', principal, ['GetObject', 'PutObject', 'DeleteObject'], bucket, **options)

    def inverted(field, rule):
        return {'Not' + name if name == field else name: value for name, value in rule.items()}

    # The statement, and whether it binds while the keys stay in the project, and once another may read them.
    rules = [(deny({'AWS': who}), True, True) for who in (
        bob, f'arn:aws:iam::{own}:role/member', 'arn:aws:iam:::user/' + '1' * 32)]
    rules += [(deny(**{operator: {key: value}}), True, True) for operator, key, value in (
        ('StringEquals', 'aws:username', 'bob'), ('StringNotLike', 'aws:username', 't*'),
        ('StringEquals', 'aws:userid', '1' * 32), ('ArnEquals', 'aws:PrincipalArn', bob),
        ('ArnNotEquals', 'aws:PrincipalArn', bob), ('StringNotEquals', 's3:authType', '${aws:username}'))]
    rules += [(deny(key='${aws:username}'), True, True),
              (inverted('Resource', deny(key='${aws:username}/*')), True, True),
              (inverted('Principal', deny({'AWS': bob})), True, True),
              (inverted('Principal', deny({'AWS': root})), False, True),
              (deny(ArnNotEquals={'aws:PrincipalArn': root}), False, True),
              (deny(StringNotEquals={'aws:PrincipalAccount': own}), False, True),
              (deny({'AWS': f'arn:aws:iam::{other}:user/stranger'}), False, True),
              (deny({'AWS': other}), False, True),
              (deny({'AWS': bob}, key='other/*'), False, False),
              (deny({'AWS': bob}, IpAddress={'aws:SourceIp': '192.0.2.7'}), False, False)]
    for shared in False, True:
        account('owner', {'X-Account-Access-Control': json.dumps({'admin': [f'{other}:*'] * shared})})(world, bucket)
        for rule, *binds in rules:
            world.policy(bucket, rule)
            answers = [world.temporary('GET', f'/{bucket}/o'), world.temporary('PUT', f'/{bucket}/new', b''),
                       swift_form(Attempt(world, world.owner, bucket, 'form')),
                       world.temporary('DELETE', f'/{bucket}/new')]
            check([answer[0] for answer in answers] == ([403] * 4 if binds[shared] else [200, 201, 201, 204]),
                  (rule, shared, answers))
    reset(world)


def test_listings_are_judged_by_their_prefix(world):
    bucket = new_bucket(world)
    world.policy(bucket, statement('Allow', '*', ['ListBucket'], bucket, StringLike={'s3:prefix': 'open/*'}))
    for query, passes in (('prefix=open/', True), ('path=open', True), ('', False), ('prefix=closed/', False),
                          ('prefix=open/&path=closed', False), ('prefix=open/&versions', False)):
        for person in world.stranger, world.anonymous:
            check((person.swift('GET', f'/{bucket}?{query}')[0] < 300) == passes, (person.name, query))


def test_metadata_changes(world):
    bucket, swift = new_bucket(world), world.owner.swift
    ok(swift('PUT', f'/{bucket}/o', SECRET))
    world.policy(bucket, statement('Deny', '*', ['DeleteObject'], bucket))
    refused(swift('POST', f'/{bucket}/o', None, {'X-Delete-After': '1'}), 'DeleteObject')
    ok(swift('POST', f'/{bucket}/o', None, {'X-Object-Meta-A': '1'}))
    retain('COMPLIANCE')(world, bucket)
    ok(swift('PUT', f'/{bucket}/retained', SECRET))
    world.owner.boto.put_object_legal_hold(Bucket=bucket, Key='o', LegalHold={'Status': 'ON'})
    for key in 'o', 'retained':
        refused(swift('POST', f'/{bucket}/{key}', None, {'X-Object-Manifest': 'front/source'}), 'object lock')
        check('x-object-manifest' not in swift('HEAD', f'/{bucket}/{key}')[1])


def test_archives_and_restores(world):
    swift, s3 = world.owner.swift, world.owner.s3
    for name in 'live', 'archive':
        ok(s3('PUT', '/' + name))
    ok(swift('POST', '/live', None, {'X-Versions-Location': 'archive'}))
    bucket = new_bucket(world)
    for method in 'AES256', 'aws:kms':
        ok(s3('PUT', '/live/' + method, SECRET, {'x-amz-server-side-encryption': method}))
        ok(swift('PUT', '/live/' + method, b'newer'))
        kept = json.loads(swift('GET', '/archive?format=json')[2])[-1]['name']
        check(encryption_of(world, '/archive/' + kept) == method)
        version = ok(s3('PUT', f'/{bucket}/o', SECRET, {'x-amz-server-side-encryption': method}))[1]['x-amz-version-id']
        ok(swift('PUT', f'/{bucket}/o?version-id={version}', b''))
        check(encryption_of(world, f'/{bucket}/o') == method and s3('GET', f'/{bucket}/o')[2] == SECRET)
    world.policy('live', statement('Deny', '*', ['GetObject'], 'live'))
    refused(swift('PUT', '/live/AES256', b'would put the old one where it can be read'), 'GetObject')


def put_large(world, bucket, key):
    """Returns the path of its segment."""
    segment = f'/{bucket}_segments/{key}/{next(numbers)}'
    ok(world.owner.swift('PUT', f'/{bucket}_segments'))
    ok(world.owner.swift('PUT', segment, SECRET))
    return segment, world.owner.swift('PUT', f'/{bucket}/{key}?multipart-manifest=put', manifest(segment))


def test_segments_stay_while_a_version_needs_them(world):
    bucket, swift = new_bucket(world), world.owner.swift
    segment, answer = put_large(world, bucket, 'o')
    first = ok(answer)[1]['x-object-version-id']
    second = ok(swift('PUT', f'/{bucket}/o?version-id={first}', b''))[1]['x-object-version-id']
    ok(swift('DELETE', f'/{bucket}/o?multipart-manifest=delete&version-id={first}'))
    check(swift('GET', f'/{bucket}/o')[2] == SECRET)
    ok(swift('DELETE', f'/{bucket}/o?multipart-manifest=delete&version-id={second}'))
    check(swift('HEAD', segment)[0] == 404)


def test_a_request_for_the_raw_manifest_shows_its_header(world):
    bucket, swift = new_bucket(world), world.owner.swift
    ok(swift('PUT', f'/{bucket}/o', b'', {'X-Object-Manifest': 'front/source'}))
    check([swift('HEAD', f'/{bucket}/o?symlink=get{more}')[1].get('x-object-manifest')
           for more in ('', '&multipart-manifest=get')] == [None, 'front/source'])


def test_a_lock_refuses_what_it_cannot_protect(world):
    bucket, boto = new_bucket(world), world.owner.boto
    ok(put_large(world, bucket, 'early')[1])
    retain('GOVERNANCE')(world, bucket)
    error = fails('InvalidRequest', boto.put_object_legal_hold, Bucket=bucket, Key='early', LegalHold={'Status': 'ON'})
    check('large object' in str(error), error)
    for status, _, body in put_large(world, bucket, 'late')[1], world.owner.swift(
            'PUT', f'/{bucket}/link', b'', {'X-Symlink-Target': 'front/source'}):
        check(status == 409 and b'Object Lock' in body, body)


def test_answers_tell_the_encryption_of_the_bytes(world):
    bucket, swift = new_bucket(world), world.owner.swift
    ok(swift('PUT', f'/{bucket}/dynamic', b'', {'X-Object-Manifest': 'front/source'}))
    encrypt(world, bucket)
    ok(swift('PUT', f'/{bucket}/link', b'', {'X-Symlink-Target': 'front/source'}))
    ok(put_large(world, bucket, 'static')[1])
    ok(swift('PUT', f'/{bucket}/covered', b'', {'X-Object-Manifest': f'{bucket}_segments/static/'}))
    check([encryption_of(world, f'/{bucket}/{key}') for key in ('link', 'static', 'covered')] == [
        None, 'AES256', 'AES256'])
    check(swift('POST', f'/{bucket}/covered', None, {'X-Object-Manifest': 'front/source'})[0] == 409)
    ok(swift('POST', f'/{bucket}/dynamic', None, {'X-Object-Manifest': 'front/source', 'X-Object-Meta-A': '1'}))


def test_an_older_container_of_segments_follows_the_encryption(world):
    """rclone does not PUT a container that exists."""
    bucket, swift = new_bucket(world), world.owner.swift
    segment = f'/{bucket}_segments/o/1'
    ok(swift('PUT', f'/{bucket}_segments'))
    encrypt(world, bucket)
    ok(swift('PUT', segment, SECRET))
    check(encryption_of(world, segment) == 'AES256')
    ok(swift('PUT', f'/{bucket}/o', b'', {'X-Object-Manifest': f'{bucket}_segments/o/'}))


def test_a_policy_judges_parts_by_the_encryption_of_their_upload(world):
    bucket, boto = new_bucket(world), world.owner.boto
    key, other = (world.kms.create_key()['KeyMetadata']['Arn'] for _ in range(2))
    at = dict(Bucket=bucket, Key='o')
    boto.put_object(Bucket=bucket, Key='source', Body=SECRET)
    plain, wrong, right = (boto.create_multipart_upload(**at, **options)['UploadId'] for options in (
        {}, *(dict(ServerSideEncryption='aws:kms', SSEKMSKeyId=arn) for arn in (other, key))))
    sse = 's3:x-amz-server-side-encryption'
    world.policy(bucket, statement('Deny', '*', ['PutObject'], bucket, Null={sse: 'true'}),
                 statement('Deny', '*', ['PutObject'], bucket, StringNotEquals={sse + '-aws-kms-key-id': key}))
    for upload in plain, wrong, '0' * len(right):
        fails('AccessDenied', boto.upload_part, **at, UploadId=upload, PartNumber=1, Body=SECRET)
    check(world.owner.s3('PUT', f'/{bucket}/other?uploadId={right}&partNumber=1', SECRET)[0] == 403)
    check(world.stranger.s3('PUT', f'/{bucket}/o?uploadId={right}&partNumber=1', SECRET)[0] == 403)
    boto.upload_part_copy(**at, UploadId=right, PartNumber=2, CopySource=f'{bucket}/source')
    etag = boto.upload_part(**at, UploadId=right, PartNumber=1, Body=SECRET)['ETag']
    boto.complete_multipart_upload(**at, UploadId=right, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]})
    check(boto.get_object(**at)['Body'].read() == SECRET)


def test_a_failed_condition_leaves_the_archive_alone(world):
    swift, s3, wrong = world.owner.swift, world.owner.s3, {'If-Match': '"' + '0' * 32 + '"'}
    ok(swift('PUT', '/untouched'))
    ok(swift('PUT', '/archived', None, {'X-History-Location': 'untouched'}))
    etag = ok(s3('PUT', '/archived/o', SECRET))[1]['etag']
    check([s3('PUT', '/archived/o', b'new', wrong)[0], s3('DELETE', '/archived/o', None, wrong)[0]] == [412, 412])
    check(swift('GET', '/untouched')[2] == b'')
    ok(s3('PUT', '/archived/o', b'new', {'If-Match': etag}))
    check(len(swift('GET', '/untouched')[2].split()) == 1)


def test_a_key_for_one_bucket_reads_its_large_objects(world):
    bucket, other, swift = new_bucket(world), new_bucket(world), world.owner.swift
    holder, segment = bucket + '_segments', put_large(world, bucket, 'static')[0]
    ok(swift('PUT', f'/{bucket}/dynamic', b'', {'X-Object-Manifest': holder + '/static/'}))
    ok(swift('PUT', f'/{bucket}/foreign?multipart-manifest=put', manifest(put_large(world, other, 'o')[0])))
    ok(swift('PUT', f'/{bucket}/link', b'', {'X-Symlink-Target': segment[1:]}))
    iam = service(world.cloud, 'iam', world.owner.keys['access'], world.owner.keys['secret'])
    iam.create_user(UserName=bucket, Tags=[{'Key': 'bucket', 'Value': bucket}])
    iam.attach_user_policy(UserName=bucket, PolicyArn='arn:aws:iam::aws:policy/BucketReadOnlyAccess')
    key = iam.create_access_key(UserName=bucket)['AccessKey']
    get = client(world.cloud, key['AccessKeyId'], key['SecretAccessKey']).get_object
    check([get(Bucket=bucket, Key=name)['Body'].read() for name in ('static', 'dynamic')] == [SECRET] * 2)
    fails('OperationAborted', get, Bucket=bucket, Key='foreign')
    fails('NoSuchKey', get, Bucket=bucket, Key='link')
    fails('AccessDenied', get, Bucket=holder, Key=segment.split('/', 2)[2])
    world.policy(holder, statement('Deny', '*', ['GetObject'], holder))
    fails('OperationAborted', get, Bucket=bucket, Key='static')


def test_a_restored_version_keeps_its_key(world):
    bucket, boto = new_bucket(world), world.owner.boto
    old, new = (world.kms.create_key()['KeyMetadata']['Arn'] for _ in range(2))
    version = boto.put_object(Bucket=bucket, Key='o', Body=SECRET, ServerSideEncryption='aws:kms',
                              SSEKMSKeyId=old)['VersionId']
    encrypt(world, bucket, SSEAlgorithm='aws:kms', KMSMasterKeyID=new)
    ok(world.owner.swift('PUT', f'/{bucket}/o?version-id={version}', b''))
    check(boto.head_object(Bucket=bucket, Key='o')['SSEKMSKeyId'] == old)


def test_an_upload_does_not_end_under_the_former_key(world):
    bucket, boto = new_bucket(world), world.owner.boto
    old, new = (world.kms.create_key()['KeyMetadata']['Arn'] for _ in range(2))
    encrypt(world, bucket, SSEAlgorithm='aws:kms', KMSMasterKeyID=old)
    with socket.create_connection(('127.0.0.1', world.owner.http.connection.port)) as upload:
        upload.sendall(f'PUT /{bucket}/o HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n'
                       f'X-Auth-Token: {world.owner.auth["X-Auth-Token"]}\r\n\r\n'.encode())
        check(b' 100 ' in upload.recv(4096))
        encrypt(world, bucket, SSEAlgorithm='aws:kms', KMSMasterKeyID=new)
        upload.sendall(b'x')
        check(b' 200 ' in upload.recv(4096))
    world.kms.disable_key(KeyId=old)
    stored = boto.get_object(Bucket=bucket, Key='o')
    check(stored['SSEKMSKeyId'] == new and stored['Body'].read() == b'x')


def test_members_cannot_lift_the_quota(world):
    bucket, swift = new_bucket(world), world.owner.swift
    ok(world.admin.swift('POST', '/' + bucket, None, {'X-Container-Quota-Bytes': '10'}))
    check(world.admin.swift('POST', '/' + bucket, None, {'X-Container-Quota-Bytes': '1G'})[0] == 400)
    for headers in {'X-Container-Quota-Bytes': '99'}, {'X-Container-Quota-Bytes': ''}, {
            'X-Remove-Container-Quota-Bytes': 'x'}:
        refused(swift('POST', '/' + bucket, None, headers), 'administrator')
    for send in swift, world.owner.s3:
        refused(send('DELETE', '/' + bucket), 'administrator')
    check(b'403' in swift('POST', '?bulk-delete', '/' + bucket)[2])
    ok(swift('POST', '/' + bucket, None, {'X-Container-Meta-Quota-Bytes': '99'}))
    check(swift('HEAD', '/' + bucket)[1]['x-container-quota-bytes'] == '10')
    error = fails('QuotaExceeded', world.owner.boto.put_object, Bucket=bucket, Key='k', Body=SECRET)
    check('quota of 10 bytes' in str(error), error)
    ok(world.admin.swift('POST', '/' + bucket, None, {'X-Remove-Container-Quota-Bytes': 'x'}))
    ok(swift('PUT', f'/{bucket}/k', SECRET))


def test_an_administrator_is_bound_at_home(world):
    admin = world.admin
    ok(admin.s3('PUT', '/admins', None))
    ok(admin.s3('PUT', '/admins?policy', json.dumps({'Statement': [statement('Deny', '*', ['PutObject'], 'admins')]})))
    refused(admin.s3('PUT', f'/v1/AUTH_{admin.project}/admins/o', b''), 'PutObject')


def main():
    report, count = Report(), 0
    with Cloud('--no-compute', '--trusted-proxy', '127.0.0.1') as cloud:
        world = World(cloud)
        world.cloud, world.kms = cloud, kms_client(cloud, world.owner.keys)
        for guard in guards():
            with report.test(guard.name):
                count += try_guard(world, guard)
            reset(world)
        for name, test in list(globals().items()):
            if name.startswith('test_'):
                with report.test(name):
                    test(world)
    report.note(f'{count} attempts through {len(DOORS)} doors')
    report.exit()


if __name__ == '__main__':
    main()
