#!/usr/bin/env tests/python
"""Goal: the calls that change a bucket's settings, IAM, KMS or the cluster leave an entry with true values."""
import json

from testkit import aws, s3_client
from testkit.cloud import Cloud, Report, check, until
from testkit.lab import on

SECRET = 'not-for-the-log-7'
POLICY = json.dumps({'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'}]})
TAGS = [{'Key': 'team', 'Value': 'red'}]
report, seen = Report(), set()


def next_entry(word):
    def found():
        entries = json.loads(on(cloud, 'activity', '--json', word))['entries']
        return [entry for entry in entries if entry['id'] not in seen]
    entry = until(f'{word} leaves no entry', found, 10)[0]
    seen.add(entry['id'])
    return entry


def fields_of(entry):
    return [field for change in entry.get('changes', ()) for field in change.get('fields', ())]


def logged(client, **fixed):
    """Makes a call, and wants a value in its entry."""
    def do(method, **arguments):
        action = client.meta.method_to_api_mapping[method]
        with report.test(action):
            answer = getattr(client, method)(**fixed, **arguments)
            entry = next_entry(action)
            check(entry['user'] == 'admin' and any('old' in f or 'new' in f for f in fields_of(entry)), entry)
            return answer
    return do


def test_s3(s3):
    s3.create_bucket(Bucket='logs', ObjectOwnership='ObjectWriter', ACL='log-delivery-write')
    next_entry('CreateBucket')
    do = logged(s3, Bucket='site')
    do('create_bucket', ObjectOwnership='ObjectWriter')
    do('put_bucket_acl', ACL='public-read')
    do('put_bucket_versioning', VersioningConfiguration={'Status': 'Enabled'})
    do('put_bucket_logging', BucketLoggingStatus={'LoggingEnabled': {'TargetBucket': 'logs', 'TargetPrefix': 'a'}})
    do('put_object_lock_configuration', ObjectLockConfiguration={
        'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'GOVERNANCE', 'Days': 1}}})
    for name, arguments in {
        'bucket_cors': {'CORSConfiguration': {'CORSRules': [{'AllowedMethods': ['GET'], 'AllowedOrigins': ['*']}]}},
        'bucket_encryption': {'ServerSideEncryptionConfiguration': {'Rules': [
            {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}]}},
        'bucket_policy': {'Policy': json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::site/*'}]})},
        'bucket_tagging': {'Tagging': {'TagSet': TAGS}},
        'bucket_website': {'WebsiteConfiguration': {'IndexDocument': {'Suffix': 'index.html'}}},
        'bucket_ownership_controls': {'OwnershipControls': {'Rules': [{'ObjectOwnership': 'BucketOwnerPreferred'}]}},
        'public_access_block': {'PublicAccessBlockConfiguration': {'BlockPublicAcls': True}},
    }.items():
        do('put_' + name, **arguments)
        do('delete_' + name)
    do('put_bucket_lifecycle_configuration', LifecycleConfiguration={'Rules': [
        {'Status': 'Enabled', 'Filter': {}, 'Expiration': {'Days': 1}}]})
    do('delete_bucket_lifecycle')
    do('delete_bucket')


def test_iam(iam):
    do = logged(iam)
    trust = json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': {'AWS': do('create_user', UserName='it')['User']['Arn']},
         'Action': 'sts:AssumeRole'}]})
    do('create_group', GroupName='it')
    do('create_role', RoleName='it', AssumeRolePolicyDocument=trust)
    arn = do('create_policy', PolicyName='all', PolicyDocument=POLICY)['Policy']['Arn']
    do('create_policy_version', PolicyArn=arn, PolicyDocument=POLICY.replace('s3:*', 's3:Get*'))
    do('set_default_policy_version', PolicyArn=arn, VersionId='v2')
    do('delete_policy_version', PolicyArn=arn, VersionId='v1')
    do('add_user_to_group', UserName='it', GroupName='it')
    do('remove_user_from_group', UserName='it', GroupName='it')
    key = do('create_access_key', UserName='it')['AccessKey']['AccessKeyId']
    do('update_access_key', UserName='it', AccessKeyId=key, Status='Inactive')
    do('delete_access_key', UserName='it', AccessKeyId=key)
    do('update_role', RoleName='it', MaxSessionDuration=7200)
    do('update_assume_role_policy', RoleName='it', PolicyDocument=trust.replace('Allow', 'Deny'))
    for kind in 'user', 'role', 'group':
        own = logged(iam, **{kind.title() + 'Name': 'it'})
        own(f'put_{kind}_policy', PolicyName='own', PolicyDocument=POLICY)
        own(f'delete_{kind}_policy', PolicyName='own')
        own(f'attach_{kind}_policy', PolicyArn=arn)
        own(f'detach_{kind}_policy', PolicyArn=arn)
        if kind != 'group':
            own('tag_' + kind, Tags=TAGS)
            own('untag_' + kind, TagKeys=['team'])
            own(f'put_{kind}_permissions_boundary', PermissionsBoundary=arn)
            own(f'delete_{kind}_permissions_boundary')
        own('delete_' + kind)
    do('delete_policy', PolicyArn=arn)


def test_kms(kms):
    key = logged(kms)('create_key')['KeyMetadata']['KeyId']
    do = logged(kms, KeyId=key)
    do('update_key_description', Description='new')
    do('tag_resource', Tags=[{'TagKey': 'team', 'TagValue': 'red'}])
    do('untag_resource', TagKeys=['team'])
    for method in ('enable_key_rotation', 'disable_key_rotation', 'disable_key', 'enable_key', 'schedule_key_deletion',
                   'cancel_key_deletion'):
        do(method)
    logged(kms)('create_alias', AliasName='alias/it', TargetKeyId=key)
    logged(kms)('delete_alias', AliasName='alias/it')


def test_cluster():
    with report.test('a secret that stays is not said to have changed'):
        on(cloud, 'alerts', 'add', 'chat', '--webhook', 'http://127.0.0.1:9/' + SECRET)
        check(SECRET not in str(next_entry('alerts/add')))
        on(cloud, 'alerts', 'set', '--delay', '3600')
        check(fields_of(entry := next_entry('alerts/set')) == [{'field': 'delay', 'new': '3600'}], entry)
        on(cloud, 'alerts', 'remove', 'chat')
        check({'field': 'destinations.1.name', 'old': 'chat'} in fields_of(next_entry('alerts/remove')))
    with report.test('a shorter time for the log is itself logged'):
        on(cloud, 'activity-log', 'set', '--keep-days', '30')
        check(fields_of(next_entry('activity-log/set')) == [{'field': 'value', 'new': '30'}])


with Cloud('--no-compute') as cloud:
    admin = s3_client.clients(cloud)[0]
    test_s3(admin)
    test_iam(aws.service(cloud, 'iam', admin.keys['access'], admin.keys['secret']))
    test_kms(aws.service(cloud, 'kms', admin.keys['access'], admin.keys['secret']))
    test_cluster()
report.exit()
