#!/usr/bin/env tests/python
"""What OpenTofu and Ansible need: account numbers, the tags of S3 Control, and things that no user has."""
import json
import re
import urllib.request

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from testkit.aws import account_number, policy, service
from testkit.cloud import Cloud, Report, check
from testkit.s3_client import client, clients, fails, kms_client

report = Report()


def control(s3, method, query='', body=b''):
    url = f'http://127.0.0.1:{cloud.base + 1}/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Afiles{query}'
    request = AWSRequest(method, url, data=body, headers={'Content-Type': 'application/xml'})
    S3SigV4Auth(Credentials(s3.keys['access'], s3.keys['secret']), 's3', 'us-east-1').add_auth(request)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(urllib.request.Request(url, body, dict(request.headers), method=method)) as answer:
            return answer.status, re.findall('<Key>(.*?)</Key><Value>(.*?)</Value>', answer.read().decode())
    except urllib.error.HTTPError as error:
        return error.code, []


def tags(**values):
    items = ''.join(f'<Tag><Key>{key}</Key><Value>{value}</Value></Tag>' for key, value in values.items())
    return f'<TagResourceRequest><Tags>{items}</Tags></TagResourceRequest>'.encode()


def deny(**elements):
    return json.dumps({'Statement': [{'Effect': 'Deny', **elements}]})


with Cloud('--no-compute') as cloud:
    admin, demo, _ = clients(cloud)
    iam, sts = (service(cloud, name, admin.keys['access'], admin.keys['secret']) for name in ('iam', 'sts'))
    number, others = account_number(cloud, admin.keys), account_number(cloud, demo.keys)
    admin.create_bucket(Bucket='files')
    with report.test('an account has a number, and other clients still see its ID'):
        check(re.fullmatch(r'\d{12}', number) and number != others, number)
        check(sts.get_caller_identity()['Account'] == admin.project)
        check(iam.create_user(UserName='ann')['User']['Arn'] == f'arn:aws:iam::{admin.project}:user/ann')
    with report.test('the number stands for the ID in requests and policies'):
        iam.create_policy(PolicyName='all', PolicyDocument=policy(['s3:*', 'iam:*']))
        iam.attach_user_policy(UserName='ann', PolicyArn=f'arn:aws:iam::{number}:policy/all')
        key = iam.create_access_key(UserName='ann')['AccessKey']
        ann = client(cloud, key['AccessKeyId'], key['SecretAccessKey'])
        ann.list_objects_v2(Bucket='files', ExpectedBucketOwner=number)
        fails(403, ann.list_objects_v2, Bucket='files', ExpectedBucketOwner=others)
        fails(403, demo.list_objects_v2, Bucket='files')
        admin.put_bucket_policy(Bucket='files', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': effect, 'Principal': {'AWS': who}, 'Action': 's3:ListBucket', 'Resource': 'arn:aws:s3:::files'}
            for effect, who in (('Allow', others), ('Deny', f'arn:aws:iam::{number}:user/ann'))]}))
        demo.list_objects_v2(Bucket='files')
        fails(403, ann.list_objects_v2, Bucket='files')
        check(others in admin.get_bucket_policy(Bucket='files')['Policy'])
    with report.test('the number names the grantee of a KMS key'):
        ours, theirs = kms_client(cloud, admin.keys), kms_client(cloud, demo.keys)
        arn = ours.create_key()['KeyMetadata']['Arn']
        fails('AccessDeniedException', theirs.encrypt, KeyId=arn, Plaintext=b'x')
        ours.create_grant(KeyId=arn, GranteePrincipal=f'arn:aws:iam::{others}:root', Operations=['Encrypt'])
        theirs.encrypt(KeyId=arn, Plaintext=b'x')
    with report.test('a Deny holds whichever way the policy and the request spell the account'):
        own = service(cloud, 'iam', key['AccessKeyId'], key['SecretAccessKey'])
        spellings = [f'arn:aws:iam::{account}:policy/all' for account in (number, admin.project)]
        for denied in spellings:
            iam.put_user_policy(UserName='ann', PolicyName='no', PolicyDocument=policy(
                'iam:AttachUserPolicy', effect='Deny', Condition={'ArnEquals': {'iam:PolicyARN': denied}}))
            for asked in spellings:
                fails(403, own.attach_user_policy, UserName='ann', PolicyArn=asked)
    with report.test("S3 Control has the bucket's tags"):
        check(control(admin, 'GET') == (200, []))
        check(control(admin, 'POST', body=tags(a=1, b=2))[0] == control(admin, 'POST', body=tags(b=3, c=4))[0] == 204)
        check(control(admin, 'DELETE', '?tagKeys=a&tagKeys=c')[0] == 204)
        check(control(admin, 'GET') == (200, [('b', '3')]))
        check(admin.get_bucket_tagging(Bucket='files')['TagSet'] == [{'Key': 'b', 'Value': '3'}])
        check(control(admin, 'POST', body=tags(**{f'k{n}': n for n in range(50)}))[0] == 400)
        check(control(demo, 'GET')[0] == control(demo, 'DELETE', '?tagKeys=b')[0] == 403)
    with report.test('a policy with pasted blanks is refused, since its Deny would bind nobody'):
        good = {'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::files/Shot 1\u202fPM/*'}
        for blank in '\xa0', '\u200b', '\u3000':
            for bad in ({'Action': ['s3:PutObject', f's3:Get{blank}Object']}, {'Resource': good['Resource'] + blank},
                        {'Condition': {'Bool': {'aws:SecureTransport' + blank: 'false'}}},
                        {'Condition': {'StringEquals': {'aws:username': [blank + 'ann']}}}):
                fails('MalformedPolicyDocument', iam.put_user_policy, UserName='ann', PolicyName='no',
                      PolicyDocument=deny(**good | bad))
                fails('MalformedPolicy', admin.put_bucket_policy, Bucket='files',
                      Policy=deny(**good | bad, Principal='*'))
            said = fails('MalformedPolicy', admin.put_bucket_policy, Bucket='files',
                         Policy=deny(**good, Principal={'AWS': others + blank}))
            check('invisible character in AWS' in str(said), said)
        iam.put_user_policy(UserName='ann', PolicyName='no', PolicyDocument=deny(**good))
        admin.put_bucket_policy(Bucket='files', Policy=deny(**good, Principal='*', Sid='note\xa0'))
    with report.test('a user has no password, device or certificate'):
        fails('NoSuchEntity', iam.get_login_profile, UserName='ann')
        check(iam.list_mfa_devices(UserName='ann')['MFADevices'] == [])
        check(iam.list_signing_certificates(UserName='ann')['Certificates'] == [])
        fails('NoSuchEntity', iam.list_mfa_devices, UserName='nobody')
report.exit()
