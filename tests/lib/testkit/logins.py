"""What a user from a directory or provider can still do."""
import json
import re
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import botocore.exceptions

from testkit import aws, s3_client
from testkit.cloud import PROGRAM
from testkit.keystone import keystone, request


def status_of(call, *args, **options):
    """200, or the status of the refusal."""
    try:
        call(*args, **options)
    except urllib.error.HTTPError as error:
        return error.code
    return 200


class Holder:
    """A project-scoped token, with an S3 key and an application credential made by it."""

    def __init__(self, cloud, token, project):
        auth = {'identity': {'methods': ['token'], 'token': {'id': token}},
                'scope': {'project': {'name': project, 'domain': {'id': 'default'}}}}
        answer, self.token = keystone(cloud, 'POST', '/auth/tokens', {'auth': auth})
        self.cloud, self.user = cloud, answer['token']['user']['id']
        self.roles = {role['name'] for role in answer['token']['roles']}
        path = f'/users/{self.user}/'
        key = keystone(cloud, 'POST', path + 'credentials/OS-EC2', {'tenant_id': answer['token']['project']['id']},
                       self.token)[0]['credential']
        self.keys = key['access'], key['secret']
        self.s3 = s3_client.client(cloud, *self.keys)
        made = keystone(cloud, 'POST', path + 'application_credentials',
                        {'application_credential': {'name': key['access']}},
                        self.token)[0]['application_credential']
        self.application = {'id': made['id'], 'secret': made['secret']}

    def make_bucket_key(self):
        """A function that tells whether the new key for one bucket is accepted."""
        account, name = aws.service(self.cloud, 'iam', *self.keys), {'UserName': self.keys[0]}
        account.create_user(**name, Tags=[{'Key': 'bucket', 'Value': 'any'}])
        account.attach_user_policy(**name, PolicyArn='arn:aws:iam::aws:policy/BucketReadOnlyAccess')
        key = account.create_access_key(**name)['AccessKey']
        keys = {'access': key['AccessKeyId'], 'secret': key['SecretAccessKey']}
        form = {'Content-Type': 'application/x-www-form-urlencoded'}
        return lambda: aws.post(self.cloud, keys, 'sts', form, 'Action=GetCallerIdentity&Version=2011-06-15')[0] == 200

    def works(self):
        """(the token, the key, the application credential)"""
        try:
            key = bool(self.s3.list_buckets())
        except botocore.exceptions.ClientError:
            key = False
        auth = {'identity': {'methods': ['application_credential'], 'application_credential': self.application}}
        return (status_of(keystone, self.cloud, 'GET', '/auth/catalog', token=self.token) == 200, key,
                status_of(keystone, self.cloud, 'POST', '/auth/tokens', {'auth': auth}) == 200)


def federated(cloud, provider, bearer=None, body=None):
    """(status, JSON, token) of a login at the protocol openid."""
    url = f'http://127.0.0.1:{cloud.base}/v3/OS-FEDERATION/identity_providers/{provider}/protocols/openid/auth'
    try:
        with request(url, 'POST', body, headers={'Authorization': 'Bearer ' + bearer} if bearer else {}) as answer:
            return answer.status, json.load(answer), answer.headers['X-Subject-Token']
    except urllib.error.HTTPError as error:
        return error.code, json.load(error), None


def health(cloud):
    return subprocess.run([PROGRAM, 'health', '--data', cloud.data], capture_output=True, text=True).stdout


class Keys:
    """The answer of an STS call without a signature, sent as a form or, as some of MinIO's clients do, as a query."""

    def __init__(self, cloud, action, as_query=False, **fields):
        form = urllib.parse.urlencode({'Action': 'AssumeRoleWith' + action, 'Version': '2011-06-15', **fields})
        url = f'http://127.0.0.1:{cloud.base + 1}/'
        sent = urllib.request.Request(*([f'{url}?{form}'] if as_query else [url, form.encode()]), method='POST')
        try:
            answer = urllib.request.urlopen(sent, timeout=60)
        except urllib.error.HTTPError as error:
            answer = error
        with answer:
            self.status, self.text = answer.status, answer.read().decode()
        self.fields = dict(re.findall(r'<(\w+)>([^<]*)</\1>', self.text))
        if self.status == 200:
            self.keys = [self.fields[name] for name in ('AccessKeyId', 'SecretAccessKey', 'SessionToken')]
            self.s3 = aws.service(cloud, 's3', *self.keys)

    def writes(self, bucket, key='note'):
        try:
            return bool(self.s3.put_object(Bucket=bucket, Key=key, Body=b'x'))
        except botocore.exceptions.ClientError as error:
            if error.response['ResponseMetadata']['HTTPStatusCode'] >= 500:
                raise
            return False
