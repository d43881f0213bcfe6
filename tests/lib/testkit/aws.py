"""Clients of the AWS services beside S3."""
import http.client
import json

import boto3
import botocore.client
import botocore.auth
import botocore.awsrequest
import botocore.credentials

from testkit.cloud import check
from testkit.keystone import host_of
from testkit.s3_client import client

S3_FULL, S3_READ = 'arn:aws:iam::aws:policy/AmazonS3FullAccess', 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'


def service(cloud, name, access, secret, token=None):
    return boto3.client(name, endpoint_url=f'http://{host_of(cloud)}:{cloud.base + 1}', region_name='us-east-1',
                        aws_access_key_id=access,
                        aws_secret_access_key=secret, aws_session_token=token,
                        config=botocore.client.Config(retries={'max_attempts': 1}))


def policy(action, resource='*', effect='Allow', **more):
    return json.dumps({'Version': '2012-10-17',
                       'Statement': [{'Effect': effect, 'Action': action, 'Resource': resource, **more}]})


class Account:
    """The root's clients of a project, and users made in it."""

    def __init__(self, cloud, s3):
        self.cloud, self.s3, self.id = cloud, s3, s3.project
        self.iam = service(cloud, 'iam', s3.keys['access'], s3.keys['secret'])

    def user(self, name, *arns, **kw):
        """A user with these managed policies; its ARN and clients of S3 and IAM."""
        made = self.iam.create_user(UserName=name, **kw)['User']
        for arn in arns:
            self.iam.attach_user_policy(UserName=name, PolicyArn=arn)
        key = self.iam.create_access_key(UserName=name)['AccessKey']
        keys = key['AccessKeyId'], key['SecretAccessKey']
        return made['Arn'], client(self.cloud, *keys), service(self.cloud, 'iam', *keys)

    def put(self, name, document, policy_name='p'):
        self.iam.put_user_policy(UserName=name, PolicyName=policy_name, PolicyDocument=document)


JSON = {'Content-Type': 'application/x-amz-json-1.1', 'X-Amz-Target': 'TrentService.DescribeKey'}


def post(cloud, keys, service, headers, body):
    """(status, body) of POST /, signed for 'service' (None: not at all)."""
    url = 'http://127.0.0.1:%d/' % (cloud.base + 1)
    request = botocore.awsrequest.AWSRequest('POST', url, data=body, headers=headers)
    if service:
        credentials = botocore.credentials.Credentials(keys['access'], keys['secret'])
        botocore.auth.SigV4Auth(credentials, service, 'us-east-1').add_auth(request)
    connection = http.client.HTTPConnection('127.0.0.1', cloud.base + 1, timeout=60)
    connection.request('POST', '/', body, dict(request.headers))
    answer = connection.getresponse()
    text = answer.read().decode()
    check(answer.headers['x-amzn-RequestId'], dict(answer.headers))
    connection.close()
    return answer.status, text


def account_number(cloud, keys):
    """As OpenTofu's AWS provider is told it."""
    sts = service(cloud, 'sts', keys['access'], keys['secret'])
    sts.meta.events.register('before-send.sts',
                             lambda request, **_: request.headers.update({'User-Agent': 'terraform-provider-aws/6'}))
    return sts.get_caller_identity()['Account']
