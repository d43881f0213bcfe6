"""boto3 clients for a test's cloud, and what tests of S3 share."""
import itertools

import boto3
import botocore.client
import botocore.exceptions

from testkit.cloud import PASSWORD, check
from testkit.keystone import Session, demo_password, host_of, keystone

count = itertools.count(1)


def client(cloud, access, secret, **config):
    """A client with these keys; access None: anonymous."""
    options = {'s3': {'addressing_style': 'path'}, 'retries': {'max_attempts': 1}, **config}
    if access is None:
        options['signature_version'] = botocore.UNSIGNED
    return boto3.client('s3', endpoint_url='http://%s:%d' % (host_of(cloud), cloud.base + 1), region_name='us-east-1', aws_access_key_id=access,
                        aws_secret_access_key=secret, config=botocore.client.Config(**options))


def kms_client(cloud, keys):
    return boto3.client('kms', endpoint_url='http://%s:%d' % (host_of(cloud), cloud.base + 1), region_name='us-east-1', aws_access_key_id=keys['access'],
                        aws_secret_access_key=keys['secret'], config=botocore.client.Config(retries={'max_attempts': 1}))


def clients(cloud):
    """Clients of admin, of demo, and of nobody; the first two have 'project' set."""
    made = []
    for name in ('admin', 'demo'):
        password = {'admin': PASSWORD}.get(name) or demo_password(cloud)
        me = Session(cloud, name, password)
        key = keystone(cloud, 'POST', '/users/%s/credentials/OS-EC2' % me.user, {'tenant_id': me.project}, me.token)[0]['credential']
        s3 = client(cloud, key['access'], key['secret'])
        s3.project, s3.keys = me.project, key
        made.append(s3)
    return made + [client(cloud, None, None)]


def new_bucket(s3, **kw):
    name = 'bucket-%d' % next(count)
    s3.create_bucket(Bucket=name, **kw)
    return name


def fails(code, call, *args, **kw):
    """The call fails with this code (or status, when a number); returns the error."""
    try:
        answer = call(*args, **kw)
    except botocore.exceptions.ClientError as e:
        got = e.response['Error']['Code'], e.response['ResponseMetadata']['HTTPStatusCode']
        check(code in got, 'wanted %s, got %s: %s' % (code, got, e.response['Error'].get('Message')))
        return e
    raise AssertionError('%s did not fail but gave %s' % (getattr(call, '__name__', call), answer))
