#!/usr/bin/env tests/python
"""What IAM says about a key and a policy: name, last use, findings, and whether the key may do something."""
import itertools
import json
import random
import time
import xml.etree.ElementTree as ElementTree
from urllib.parse import quote, urlencode

from botocore.exceptions import ClientError

from testkit.aws import S3_FULL, S3_READ, Account, policy, post, service
from testkit.cloud import PASSWORD, Client, Cloud, Report, check, counter, until
from testkit.control_records import control_records
from testkit.keystone import Session, demo_password, keystone
from testkit.s3_client import client, clients, fails, new_bucket

report = Report()
FORM = {'Content-Type': 'application/x-www-form-urlencoded'}


def ask(account, action, status=200, **fields):
    """The members of the answer's list, each as a dictionary; or the error's text."""
    body = urlencode({'Action': action, 'Version': '2010-05-08', **fields}).encode()
    got, text = post(cloud, account.s3.keys, 'iam', FORM, body)
    check(got == status, text)
    if status != 200:
        return ElementTree.fromstring(text).findtext('.//{*}Message')
    return [{child.tag.split('}')[1]: child.text for child in member}
            for member in ElementTree.fromstring(text).iterfind('.//{*}member')]


def new_key(account, user, *arns, **fields):
    account.iam.create_user(UserName=user, **fields)
    for arn in arns:
        account.iam.attach_user_policy(UserName=user, PolicyArn=arn)
    key = account.iam.create_access_key(UserName=user)['AccessKey']
    return key['AccessKeyId'], key['SecretAccessKey']


def explain(key, action, bucket, name='', status=200, token=None):
    query = urlencode({'key': key, 'action': action, 'bucket': bucket, 'object': name}, quote_via=quote)
    got, _, body = Client(cloud.base).raw('GET', '/?explain-access&' + query, None,
                                          {'X-Auth-Token': demo_session.token if token is None else token})
    check(got == status, body)
    return json.loads(body) if status == 200 else body.decode()


def last_use(account, key):
    return account.iam.get_access_key_last_used(AccessKeyId=key)['AccessKeyLastUsed'].get('LastUsedDate')


def names(a, b):
    access, secret = new_key(a, 'named', S3_READ)
    ask(a, 'UpdateAccessKey', UserName='named', AccessKeyId=access, Name='<야간> "backup"')
    listed = [key for key in ask(a, 'ListAccessKeys', AllUsers='true') if key['UserName'] == 'named']
    check([(k['Name'], k['MakerName'], k['Status']) for k in listed] == [('<야간> "backup"', 'demo', 'Active')], listed)
    client(cloud, access, secret).list_buckets()
    check(not any(key['AccessKeyId'] == access for key in ask(b, 'ListAccessKeys', AllUsers='true')))
    ask(b, 'UpdateAccessKey', 404, AccessKeyId=access, Name='stolen')
    ask(a, 'UpdateAccessKey', 400, UserName='named', AccessKeyId=access, Name='a\tb')
    ask(a, 'UpdateAccessKey', 400, UserName='named', AccessKeyId=access, Name='both', Status='Inactive')
    ask(a, 'UpdateAccessKey', UserName='named', AccessKeyId=access, Name='')
    check('Name' not in ask(a, 'ListAccessKeys', UserName='named')[0])
    new_key(a, 'second')
    check([key['UserName'] for key in ask(a, 'ListAccessKeys', AllUsers='true', MaxItems='1')] == ['named'])
    reader = dict(zip(('access', 'secret'), new_key(a, 'third', 'arn:aws:iam::aws:policy/IAMReadOnlyAccess')))
    check(post(cloud, reader, 'iam', FORM, b'Action=ListAccessKeys&Version=2010-05-08&AllUsers=true')[0] == 403)
    fails('AccessDenied', service(cloud, 'iam', access, secret).get_access_key_last_used, AccessKeyId=access)


def uses(a, b):
    """A wrong signature is no use. Many requests write one record, which outlasts a restart and goes with the key."""
    (used, secret), (guessed, _) = new_key(a, 'busy', S3_READ), new_key(a, 'idle', S3_READ)
    check(last_use(a, used) is None)
    fails('SignatureDoesNotMatch', client(cloud, guessed, 'wrong').list_buckets)
    s3, began = client(cloud, used, secret), int(time.time())
    s3.list_buckets()
    first = until('the use', lambda: last_use(a, used))
    check(began <= first.timestamp() <= time.time() and last_use(a, guessed) is None, first)
    fails('NoSuchEntity', b.iam.get_access_key_last_used, AccessKeyId=used)
    fails('NoSuchEntity', a.iam.get_access_key_last_used, AccessKeyId='AKIA' + 'N' * 16)

    written = counter(cloud, 'identity_key_uses_written')
    for _ in range(30):
        s3.list_buckets()
    last, last_secret = new_key(a, 'last')
    service(cloud, 'sts', last, last_secret).get_caller_identity()
    until('the use at STS', lambda: last_use(a, last))
    check(counter(cloud, 'identity_key_uses_written') - written <= 5, 'one for each key, if a period has just ended')

    cloud.process.stop()
    cloud.start()
    check(last_use(a, used) >= first)
    check(['LastUsedDate' in ask(a, 'ListAccessKeys', UserName=user, WithLastUse='true')[0]
           for user in ('busy', 'idle')] == [True, False])
    prefix = f'key-use/{a.id}/{a.iam.get_user(UserName="busy")["User"]["UserId"]}/'
    check(any(key.startswith(prefix) for key in control_records(cloud)))
    a.iam.delete_access_key(UserName='busy', AccessKeyId=used)
    check(not any(key.startswith(prefix) for key in control_records(cloud)))


def findings(a, _):
    a.s3.create_bucket(Bucket='bbb')

    def found(*args, **more):
        return [(f['Code'], f['Text']) for f in ask(a, 'GetPolicyFindings', PolicyDocument=policy(*args, **more))]
    check(found(['s3:get*', 's3:ListBucket', 'kms:Decrypt', '*'], ['arn:aws:s3:::bbb', 'arn:aws:s3:::bbb/*']) == [])
    check(found(['s3:GetObject', 's3:ListBucket'], 'arn:aws:s3:::b*') == [])
    check(found(['s3:GetObjekt', 'ss3:GetObject'], effect='Deny') ==
          [('UnknownAction', 's3:GetObjekt'), ('UnknownAction', 'ss3:GetObject')])
    check(found(['s3:GetObject', 's3:*'], 'arn:aws:s3:::bbb') == [('NeedsObject', 's3:GetObject')])
    check(found('s3:ListBucket', 'arn:aws:s3:::bbb/*') == [('NeedsBucket', 's3:ListBucket')])
    for resource in 'arn:aws:s3:::bbb', 'arn:aws:s3:::bbb/*':
        check(found('s3:ListAllMyBuckets', resource) == [('NeedsAll', 's3:ListAllMyBuckets')])
    check(found('s3:ListAllMyBuckets', 'arn:aws:s3:::*') == [])
    regional = 'arn:aws:s3:us-east-1:123456789012:bbb/*'
    check(found('s3:*', regional, 'Deny') == [('RegionInResource', regional)])
    check(found('s3:*', 'arn:aws:s3:::s3://bbb/*') == [('UnknownBucket', 's3:')])
    check(found(['s3:GetObject', 's3:ListBucket'], Condition={'StringLike': {'s3:prefix': 'a/*'}}) ==
          [('PrefixOfObject', 's3:GetObject')])
    home = policy('s3:*', 'arn:aws:s3:::bbb/${aws:username}/*')
    check([[f['Code'] for f in ask(a, 'GetPolicyFindings', PolicyDocument=text)]
           for text in (home, home.replace('2012', '2008'))] == [[], ['NeedsVersion']])
    good = {'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'}
    for wrong, said in (({'Resource': 'my-bucket'}, '"my-bucket"'), ({'Actions': 's3:*'}, '"Actions"'),
                        ({'Condition': {'StringIs': {'s3:prefix': 'a'}}}, '"StringIs"'),
                        ({'Action': 'GetObject'}, '"GetObject"')):
        message = ask(a, 'GetPolicyFindings', 400, PolicyDocument=json.dumps({'Statement': [good, good | wrong]}))
        check(said in message and 'statement 2' in message, message)
    check('line 3' in ask(a, 'GetPolicyFindings', 400, PolicyDocument='{\n"Statement": [\n,]}'))


def deciding_statements(a, b):
    bucket = new_bucket(a.s3)
    arn = 'arn:aws:s3:::' + bucket
    key, _ = new_key(a, 'asked')

    def why(action='s3:GetObject', name='a b+c'):
        answer = explain(key, action, bucket, name)
        return answer['allowed'], answer['reason'], [(s['source'], s['policy'], s['group'], s['number'])
                                                     for s in answer['statements']]
    check(why() == (False, 'no_allow', []))
    a.iam.create_group(GroupName='staff')
    a.iam.add_user_to_group(GroupName='staff', UserName='asked')
    a.iam.attach_group_policy(GroupName='staff', PolicyArn=S3_FULL)
    check(why() == (True, 'statement', [('managed', 'AmazonS3FullAccess', 'staff', 1)]))
    deny = {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': arn + '/a b+*',
            'Condition': {'IpAddress': {'aws:SourceIp': '127.0.0.0/8'}}}
    a.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({'Statement': [deny | {'Action': 's3:PutObject'}, deny]}))
    answer = explain(key, 'getobject', bucket, 'a b+c')
    check(why() == (False, 'statement', [('bucket', None, None, 2)]) and answer['statements'][0]['statement'] == deny)
    check(answer['request_conditions'] == ['aws:SourceIp'], answer)
    a.iam.put_user_permissions_boundary(UserName='asked', PermissionsBoundary=S3_READ)
    check(why('DeleteObject') == (False, 'boundary', []))
    check(explain(a.s3.keys['access'], 'DeleteObject', bucket, 'x')['reason'] == 'role')

    check('no active key' in explain(b.s3.keys['access'], 'GetObject', bucket, 'x', 400))
    check('no active key' in explain(key, 'GetObject', bucket, 'x', 400, Session(cloud, 'admin', PASSWORD).token))
    check('another project' in explain(key, 'GetObject', new_bucket(b.s3), 'x', 403))
    explain(key, 'GetObject', bucket, 'x', 403, token='')
    path = f'/users/{demo_session.user}/application_credentials'
    made = keystone(cloud, 'POST', path, {'application_credential': {'name': 'ci'}}, demo_session.token)[0]
    login = {'methods': ['application_credential'],
             'application_credential': {part: made['application_credential'][part] for part in ('id', 'secret')}}
    restricted = keystone(cloud, 'POST', '/auth/tokens', {'auth': {'identity': login}})[1]
    explain(key, 'GetObject', bucket, 'x', 403, restricted)
    explain(key, 'GetObject', 'no-such-bucket', 'x', 404)
    check('no action' in explain(key, 'GetObjekt', bucket, 'x', 400))
    check('needs an object' in explain(key, 'GetObject', bucket, '', 400))


def agrees_with_requests(a, _):
    """With random policies in each place, the verdict is what the key's own request meets."""
    draw, bucket = random.Random(1), new_bucket(a.s3)
    arn, keys = 'arn:aws:s3:::' + bucket, new_key(a, 'model')
    s3, user = client(cloud, *keys), a.iam.get_user(UserName='model')['User']['Arn']
    a.iam.create_group(GroupName='models')
    a.iam.add_user_to_group(GroupName='models', UserName='model')
    requests = {'GetObject': lambda name: s3.get_object(Bucket=bucket, Key=name),
                'PutObject': lambda name: s3.put_object(Bucket=bucket, Key=name, Body=b''),
                'ListBucket': lambda name: s3.list_objects_v2(Bucket=bucket, Prefix=name)}
    conditions = [{}, {}, {'StringEquals': {'s3:ExistingObjectTag/kind': 'secret'}},
                  {'StringLike': {'s3:prefix': 'a/*'}}]

    def document(**principal):
        return json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': draw.choice(['Allow', 'Allow', 'Deny']), 'Action': 's3:' + draw.choice(list(requests)),
             'Resource': draw.sample([arn, arn + '/*', arn + '/a/*'], 2), 'Condition': draw.choice(conditions),
             **principal} for _ in range(2)]})
    seen = set()
    for _ in range(25):
        a.put('model', document())
        a.iam.put_group_policy(GroupName='models', PolicyName='p', PolicyDocument=document())
        a.s3.delete_bucket_policy(Bucket=bucket)
        a.s3.put_object(Bucket=bucket, Key='a/1', Body=b'')
        a.s3.put_object(Bucket=bucket, Key='b/1', Body=b'', Tagging='kind=secret')
        a.s3.put_bucket_policy(Bucket=bucket, Policy=document(Principal={'AWS': draw.choice([user, a.id])}))
        for (action, request), name in itertools.product(requests.items(), ('a/1', 'b/1')):
            answer = explain(keys[0], action, bucket, name)
            try:
                allowed = bool(request(name))
            except ClientError as error:
                check(error.response['Error']['Code'] == 'AccessDenied', error.response)
                allowed = False
            effects = {s['statement']['Effect'] for s in answer['statements']}
            check(answer['allowed'] == allowed and effects <= {'Allow' if allowed else 'Deny'}, (action, name, answer))
            check(answer['reason'] == ('statement' if effects else 'no_allow') and (effects or not allowed), answer)
            seen.add((allowed, answer['reason']))
    check(len(seen) == 3, seen)


if __name__ == '__main__':
    with Cloud('--no-compute') as cloud:
        admin, demo, _ = clients(cloud)
        accounts = Account(cloud, demo), Account(cloud, admin)
        demo_session = Session(cloud, 'demo', demo_password(cloud))
        for test in names, findings, deciding_statements, agrees_with_requests, uses:
            with report.test('key_insight.' + test.__name__):
                test(*accounts)
    report.exit()
