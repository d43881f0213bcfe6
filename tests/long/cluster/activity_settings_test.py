#!/usr/bin/env tests/python
"""Goal: each operation of S3, Swift, IAM, STS and KMS that changes something leaves an entry with names and values.

The operations come from the program's tables. A new one fails until it has a case, or a reason in UNLOGGED."""
import io
import json
import re
import tarfile
from pathlib import Path

import botocore.auth
import botocore.awsrequest
import botocore.credentials

from testkit import aws, replication, s3_client, webhook
from testkit.activity_entries import Entries, check_complete, text_of
from testkit.cloud import TOP, Cloud, Report, check
from testkit.routes import operations_of
from testkit.targets import add_target, endpoint_of

SECRET = 'not-for-the-log-7'
POLICY = aws.policy('s3:*')
TAGS = [{'Key': 'team', 'Value': 'red'}]
READS = re.compile(r'\w+:(Get(?!SessionToken)|Head|List|Describe|\w+\.(get|head)$)')
UNLOGGED = {
    'they write objects, and are in the access log':
        's3:PutObject s3:CopyObject s3:PostObject s3:DeleteObject s3:DeleteObjects s3:CreateMultipartUpload '
        's3:UploadPart s3:UploadPartCopy s3:CompleteMultipartUpload s3:AbortMultipartUpload s3:PutObjectAcl '
        's3:PutObjectTagging s3:DeleteObjectTagging s3:PutObjectRetention s3:PutObjectLegalHold '
        'swift:object.put swift:object.post swift:object.copy swift:object.delete swift:object.form_post',
    'they store no setting':
        's3:Preflight s3:PostBucketLogging s3:PutBucketRequestPayment swift:info iam:GenerateCredentialReport '
        'iam:DeleteLoginProfile kms:Encrypt kms:Decrypt kms:ReEncrypt kms:GenerateDataKey '
        'kms:GenerateDataKeyWithoutPlaintext kms:GenerateRandom',
    'they are logins, whose entries have no values':
        'swift:auth.v1 sts:GetSessionToken sts:AssumeRole sts:AssumeRoleWithWebIdentity sts:AssumeRoleWithLDAPIdentity',
}
report, tested, secrets = Report(), set(), [SECRET]


def changing_operations():
    """Swift's table and some operations of S3 are private to their files, so these are read from the source."""
    def in_source(pattern, *directories):
        return {name for directory in directories for path in Path(TOP, 'proxy', directory).glob('*.c')
                for name in re.findall(pattern, path.read_text())}
    names = {f'{s}:{row["action"]}' for s in ('s3', 'iam', 'sts', 'kms') for row in operations_of(s)}
    names |= {'s3:' + name for name in in_source(r'(?:OPERATION\(|rq->action = )"(\w+)"', 's3', 'object_job')}
    names |= {'swift:' + name for name in in_source(r'(?:_call, |rq->action = )"([\w.]+)"', 'swift')}
    return {name for name in names if not READS.match(name)}


def expect(action, name, wanted):
    """The entry is the admin's, names the thing, and has the wanted value."""
    entry = entries.next(action, wanted)
    names = {entry.get('name'), *(change.get('name') for change in entry.get('changes', ()))}
    check(entry['user'] == 'admin' and name in str(names) + text_of(entry), entry)
    tested.add(f'{entry["service"]}:{action}')


def logged(client, name, **fixed):
    def do(method, wanted, **arguments):
        action = client.meta.method_to_api_mapping[method]
        with report.test(action):
            answer = getattr(client, method)(**fixed, **arguments)
            expect(action, name, wanted)
            return answer
    return do


def send_signed(s3, method, path, body=''):
    request = botocore.awsrequest.AWSRequest(method, endpoint_of(cloud) + path, data=body)
    keys = botocore.credentials.Credentials(s3.keys['access'], s3.keys['secret'])
    botocore.auth.S3SigV4Auth(keys, 's3', 'us-east-1').add_auth(request)
    status, _, answer = swift.raw(method, path, body, dict(request.headers))
    check(status < 300, answer)


def test_s3(s3):
    s3.create_bucket(Bucket='logs', ObjectOwnership='ObjectWriter', ACL='log-delivery-write')
    do = logged(s3, 'site', Bucket='site')
    do('create_bucket', 'create bucket site', ObjectOwnership='ObjectWriter')
    do('put_bucket_acl', 'grantee=AllUsers permission=READ', ACL='public-read')
    do('put_bucket_versioning', 'versioning: off -> enabled', VersioningConfiguration={'Status': 'Enabled'})
    do('put_bucket_logging', 'bucket: - -> logs',
       BucketLoggingStatus={'LoggingEnabled': {'TargetBucket': 'logs', 'TargetPrefix': 'a'}})
    do('put_bucket_notification_configuration', 'target=hook',
       NotificationConfiguration={'QueueConfigurations': [webhook.rule('ObjectCreated:*')]})
    add_target(cloud.data, 'far', endpoint_of(cloud), s3.keys, '--project', 'admin')
    rule = replication.rule(copy := replication.versioned(s3))
    for name, wanted, arguments in (
        ('bucket_replication', 'bucket=' + copy,
         {'ReplicationConfiguration': {'Role': 'arn:aws:iam:::role/far', 'Rules': [rule]}}),
        ('bucket_cors', 'example.com',
         {'CORSConfiguration': {'CORSRules': [{'AllowedMethods': ['GET'], 'AllowedOrigins': ['http://example.com']}]}}),
        ('bucket_encryption', 'AES256', {'ServerSideEncryptionConfiguration': {'Rules': [
            {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}]}}),
        ('bucket_policy', 's3:GetObject', {'Policy': aws.policy('s3:GetObject', 'arn:aws:s3:::site/*', Principal='*')}),
        ('bucket_tagging', 'red', {'Tagging': {'TagSet': TAGS}}),
        ('bucket_website', 'index.html', {'WebsiteConfiguration': {'IndexDocument': {'Suffix': 'index.html'}}}),
        ('bucket_ownership_controls', 'BucketOwnerPreferred',
         {'OwnershipControls': {'Rules': [{'ObjectOwnership': 'BucketOwnerPreferred'}]}}),
        ('public_access_block', 'BlockPublicAcls', {'PublicAccessBlockConfiguration': {'BlockPublicAcls': True}}),
    ):
        do('put_' + name, wanted, **arguments)
        do('delete_' + name, wanted)
    do('put_object_lock_configuration', 'lock_mode: none -> GOVERNANCE', ObjectLockConfiguration={
        'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'GOVERNANCE', 'Days': 1}}})
    do('put_bucket_lifecycle_configuration', '<Days>17<', LifecycleConfiguration={'Rules': [
        {'Status': 'Enabled', 'Filter': {}, 'Expiration': {'Days': 17}}]})
    do('delete_bucket_lifecycle', '<Days>17<')
    with report.test('tags by S3 Control'):
        path = '/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Asite'
        send_signed(s3, 'POST', path, '<TagResourceRequest><Tags><Tag><Key>team</Key><Value>blue</Value></Tag></Tags>'
                                      '</TagResourceRequest>')
        expect('TagResource', 'site', 'blue')
        send_signed(s3, 'DELETE', path + '?tagKeys=team')
        expect('UntagResource', 'site', 'blue')
    with report.test('a job that deletes a folder'):
        job = json.dumps({'action': 'delete-folder', 'bucket': 'site', 'name': 'old/'})
        check(swift.raw('POST', '/v1/jobs', job, {'X-Auth-Token': swift.token})[0] < 300)
        expect('ObjectJob', 'site', 'name: - -> old/')
    do('delete_bucket', 'versioning: enabled -> -')


def test_swift():
    def do(action, name, wanted, method, path, body=None, **headers):
        with report.test(f'{action} {" ".join(headers)}'):
            headers = {'X-' + key.replace('_', '-'): value for key, value in headers.items()}
            status, _, answer = swift.raw(method, swift.path + path, body, {'X-Auth-Token': swift.token, **headers})
            check(status < 300, answer)
            expect(action, name, wanted)

    do('container.put', 'box', 'meta.colour: - -> red', 'PUT', '/box', Container_Meta_Colour='red')
    for header, value, wanted in (
            ('Container_Read', '.r:*', 'read_acl: - -> .r:*'), ('Container_Write', 'demo:*', 'write_acl: - -> demo:*'),
            ('Container_Meta_Quota_Bytes', '1000', '- -> 1000'), ('Container_Meta_Quota_Bytes', '2000', '1000 -> 2000'),
            ('Container_Meta_Web_Index', 'index.html', '- -> index.html'),
            ('Container_Meta_Access_Control_Allow_Origin', '*', '- -> *'),
            ('Container_Meta_Temp_URL_Key', SECRET, 'temp-url-key: hidden'), ('Container_Sync_Key', SECRET, 'hidden'),
            ('History_Location', 'logs', 'logs'), ('Remove_History_Location', 'x', 'logs'),
            ('Versions_Enabled', 'true', 'versioning: off -> enabled')):
        do('container.post', 'box', wanted, 'POST', '/box', **{header: value})
    do('container.delete', 'box', 'read_acl: .r:* -> -', 'DELETE', '/box')
    for header, value, wanted in (('Account_Meta_Quota_Bytes', '1000000', '- -> 1000000'),
                                  ('Account_Access_Control', '{"read-only":["demo:demo"]}', 'demo:demo'),
                                  ('Account_Meta_Temp_URL_Key', SECRET, 'temp-url-key: hidden')):
        do('account.post', 'admin', wanted, 'POST', '', **{header: value})
    with tarfile.open(fileobj=(archive := io.BytesIO()), mode='w') as tar:
        tar.addfile(tarfile.TarInfo('unpacked/file'))
    do('container.put', 'unpacked', 'create bucket unpacked', 'PUT', '?extract-archive=tar', archive.getvalue())
    do('container.delete', 'unpacked', 'delete bucket unpacked', 'POST', '?bulk-delete', 'unpacked/file\nunpacked')
    tested.update(('swift:account.extract', 'swift:account.bulk_delete'))  # Their entries name the containers' actions.


def test_iam(iam):
    do = logged(iam, 'staff')
    user = do('create_user', 'name: - -> staff', UserName='staff')['User']['Arn']
    trust = json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': {'AWS': user}, 'Action': 'sts:AssumeRole'}]})
    do('create_group', 'name: - -> staff', GroupName='staff')
    do('create_role', user, RoleName='staff', AssumeRolePolicyDocument=trust)
    arn = do('create_policy', 's3:*', PolicyName='staff-may', PolicyDocument=POLICY)['Policy']['Arn']
    do('create_policy_version', 's3:Get*', PolicyArn=arn, PolicyDocument=aws.policy('s3:Get*'))
    do('set_default_policy_version', 'v1 -> v2', PolicyArn=arn, VersionId='v2')
    do('delete_policy_version', 's3:*', PolicyArn=arn, VersionId='v1')
    do('tag_policy', 'tags.team: - -> red', PolicyArn=arn, Tags=TAGS)
    do('untag_policy', 'tags.team: red -> -', PolicyArn=arn, TagKeys=['team'])
    do('add_user_to_group', 'groups: - -> staff', UserName='staff', GroupName='staff')
    do('remove_user_from_group', 'groups: staff', UserName='staff', GroupName='staff')
    key = iam.create_access_key(UserName='staff')['AccessKey']
    with report.test('CreateAccessKey'):
        expect('CreateAccessKey', key['AccessKeyId'], 'user_id: - -> staff')
    secrets.append(key['SecretAccessKey'])
    do('update_access_key', 'false -> true', UserName='staff', AccessKeyId=key['AccessKeyId'], Status='Inactive')
    do('delete_access_key', 'user_id: staff', UserName='staff', AccessKeyId=key['AccessKeyId'])
    do('update_user', 'path: / -> /new/', UserName='staff', NewPath='/new/')
    do('update_group', 'path: / -> /new/', GroupName='staff', NewPath='/new/')
    do('update_role', '3600 -> 7200', RoleName='staff', MaxSessionDuration=7200)
    do('update_role_description', 'description: - -> new', RoleName='staff', Description='new')
    do('update_assume_role_policy', 'Deny', RoleName='staff',
       PolicyDocument=trust.replace('Allow', 'Deny').replace('user/', 'user/new/'))
    for kind in 'user', 'role', 'group':
        own = logged(iam, 'staff', **{kind.title() + 'Name': 'staff'})
        own(f'put_{kind}_policy', 's3:*', PolicyName='own', PolicyDocument=POLICY)
        own(f'delete_{kind}_policy', 's3:*', PolicyName='own')
        own(f'attach_{kind}_policy', 'attached: - -> staff-may', PolicyArn=arn)
        own(f'detach_{kind}_policy', 'attached: staff-may', PolicyArn=arn)
        if kind != 'group':
            own('tag_' + kind, 'tags.team: - -> red', Tags=TAGS)
            own('untag_' + kind, 'tags.team: red -> -', TagKeys=['team'])
            own(f'put_{kind}_permissions_boundary', 'boundary: - -> staff-may', PermissionsBoundary=arn)
            own(f'delete_{kind}_permissions_boundary', 'boundary: staff-may')
        own('delete_' + kind, 'name: staff -> -')
    do('delete_policy', 'name: staff-may -> -', PolicyArn=arn)


def test_providers(iam):
    issuer = f'127.0.0.1:{hook.server_port}'
    made = logged(iam, issuer)('create_open_id_connect_provider', 'clients: - -> web', Url='https://' + issuer,
                               ClientIDList=['web'], ThumbprintList=['a' * 40])
    do = logged(iam, issuer, OpenIDConnectProviderArn=made['OpenIDConnectProviderArn'])
    do('add_client_id_to_open_id_connect_provider', 'clients: web -> ', ClientID='work')
    do('remove_client_id_from_open_id_connect_provider', 'clients: web, work -> work', ClientID='web')
    do('update_open_id_connect_provider_thumbprint', f'{"a" * 40} -> {"b" * 40}', ThumbprintList=['b' * 40])
    do('tag_open_id_connect_provider', 'tags.team: - -> red', Tags=TAGS)
    do('untag_open_id_connect_provider', 'tags.team: red -> -', TagKeys=['team'])
    do('delete_open_id_connect_provider', 'clients: work -> -')


def test_kms(kms, grantee):
    """A key has no name but its ID."""
    first, key = kms.create_key()['KeyMetadata']['KeyId'], kms.create_key()['KeyMetadata']['KeyId']
    logged(kms, 'kms-key')('create_key', 'description: - -> payroll', Description='payroll')
    do = logged(kms, key, KeyId=key)
    do('update_key_description', 'description: - -> new', Description='new')
    do('tag_resource', 'tags.team: - -> red', Tags=[{'TagKey': 'team', 'TagValue': 'red'}])
    do('untag_resource', 'tags.team: red -> -', TagKeys=['team'])
    for end in 'revoke_grant', 'retire_grant':
        grant = do('create_grant', 'grantee=', GranteePrincipal=grantee, RetiringPrincipal=grantee,
                   Operations=['Decrypt'])
        do(end, 'grantee=', GrantId=grant['GrantId'])
    with report.test('RotateKeyOnDemand, which older SDKs lack'):
        headers = aws.JSON | {'X-Amz-Target': 'TrentService.RotateKeyOnDemand'}
        check(aws.post(cloud, admin.keys, 'kms', headers, json.dumps({'KeyId': key}))[0] == 200)
        expect('RotateKeyOnDemand', key, 'materials.2')
    for method, wanted in (('enable_key_rotation', '0 -> 365'), ('disable_key_rotation', '365 -> 0'),
                           ('disable_key', 'ENABLED -> DISABLED'),
                           ('enable_key', 'DISABLED -> ENABLED'), ('schedule_key_deletion', 'ENABLED -> PENDING'),
                           ('cancel_key_deletion', '-> DISABLED')):
        do(method, wanted)
    do = logged(kms, 'payroll', AliasName='alias/payroll')
    do('create_alias', f'key: - -> {first}', TargetKeyId=first)
    do('update_alias', f'key: {first} -> {key}', TargetKeyId=key)
    do('delete_alias', f'key: {key} -> -')


with webhook.Receiver() as hook, Cloud('--no-compute', '--webhook', f'hook={hook.url}/{SECRET}') as cloud:
    admin, swift, entries = s3_client.clients(cloud)[0], cloud.client(), Entries(cloud)
    secrets += [admin.keys['secret'], swift.token]
    as_iam, as_kms = (aws.service(cloud, name, admin.keys['access'], admin.keys['secret']) for name in ('iam', 'kms'))
    test_s3(admin)
    test_swift()
    test_iam(as_iam)
    test_providers(as_iam)
    test_kms(as_kms, f'arn:aws:iam::{admin.project}:root')
    with report.test('each operation that changes something has a case, or a reason'):
        check_complete(changing_operations(), tested, UNLOGGED)
    with report.test('the log has no secret'):
        entries.check_hides(secrets)
report.exit()
