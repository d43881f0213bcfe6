#!/usr/bin/env tests/python
"""Keys for one bucket, the usage and metrics of buckets, and the expiry of abandoned uploads."""
import json
import subprocess
import time
import urllib.parse

from testkit.aws import Account, policy
from testkit.cloud import PROGRAM, Client, Cloud, Report, check, counter, until, until_seen
from testkit.keystone import Session, demo_password, keystone
from testkit.s3_client import clients, fails
from testkit.swift_features import Swift

ODD = 'a "b"\\\nc'
report = Report()


def keys_for_one_bucket(cloud, s3):
    account = Account(cloud, s3)
    for bucket in 'photos', 'photos-2':
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key='k', Body=b'12345')
    reader, writer = (account.user(name, f'arn:aws:iam::aws:policy/Bucket{name}Access',
                                   Tags=[{'Key': 'bucket', 'Value': 'photos'}])[1]
                      for name in ('ReadOnly', 'ReadWrite'))
    untagged = account.user('untagged', 'arn:aws:iam::aws:policy/BucketReadWriteAccess')[1]
    for key in reader, writer:
        check(key.get_object(Bucket='photos', Key='k')['Body'].read() == b'12345')
        check(key.list_objects_v2(Bucket='photos')['KeyCount'] == 1)
        fails('AccessDenied', key.get_object, Bucket='photos-2', Key='k')
        fails('AccessDenied', key.list_objects_v2, Bucket='photos-2')
        fails('AccessDenied', key.delete_bucket_policy, Bucket='photos')
        fails('AccessDenied', key.delete_object, Bucket='photos', Key='k', VersionId='null')
    for key in reader, untagged:
        fails('AccessDenied', key.put_object, Bucket='photos', Key='new')
        fails('AccessDenied', key.delete_object, Bucket='photos', Key='k')
    writer.put_object(Bucket='photos', Key='new')
    writer.delete_object(Bucket='photos', Key='new')
    fails('AccessDenied', writer.put_object, Bucket='photos-2', Key='new')
    for acl in 'private', 'bucket-owner-full-control':
        writer.put_object(Bucket='photos', Key='new', ACL=acl)
        writer.copy_object(Bucket='photos', Key='copy', CopySource='photos/new', ACL=acl)
        writer.create_multipart_upload(Bucket='photos', Key='parts', ACL=acl)
    everybody = 'uri=http://acs.amazonaws.com/groups/global/AllUsers'
    for acl in ({'ACL': 'public-read'}, {'ACL': 'authenticated-read'}, {'GrantRead': everybody},
                {'ACL': 'private', 'GrantRead': everybody}):
        fails('AccessDenied', writer.put_object, Bucket='photos', Key='new', **acl)
        fails('AccessDenied', writer.create_multipart_upload, Bucket='photos', Key='parts', **acl)
        fails('AccessDenied', writer.put_object_acl, Bucket='photos', Key='new', **acl)
    writer.put_object_acl(Bucket='photos', Key='new', ACL='private')
    fails('AccessDenied', reader.put_object_acl, Bucket='photos', Key='new', ACL='private')
    fails('BucketAlreadyOwnedByYou', writer.create_bucket, Bucket='photos', ACL='private')
    for bucket in 'photos-2', 'photos-3':
        fails('AccessDenied', writer.create_bucket, Bucket=bucket)
    account.put('ReadWrite', policy('s3:PutObjectAcl', effect='Deny'))
    fails('AccessDenied', writer.put_object, Bucket='photos', Key='new', ACL='private')


def iam_by_token(cloud):
    def status(token, action, version='2010-05-08'):
        body = urllib.parse.urlencode({'Action': action, 'Version': version})
        headers = {'Content-Type': 'application/x-www-form-urlencoded', 'X-Auth-Token': token}
        return Client(cloud.base).raw('POST', '/', body, headers)[0]

    demo = Session(cloud, 'demo', demo_password(cloud))
    made = keystone(cloud, 'POST', f'/users/{demo.user}/application_credentials',
                    {'application_credential': {'name': 'restricted'}}, demo.token)[0]['application_credential']
    identity = {'methods': ['application_credential'],
                'application_credential': {'id': made['id'], 'secret': made['secret']}}
    delegated = keystone(cloud, 'POST', '/auth/tokens', {'auth': {'identity': identity}})[1]
    check([status(token, 'ListUsers') for token in (demo.token, delegated, 'wrong')] == [200, 403, 403])
    check(status(demo.token, 'GetSessionToken', '2011-06-15') == 403)


def usage(cloud, *options):
    return subprocess.check_output([PROGRAM, 'usage', '--data', cloud.data, '--buckets', *options], text=True)


def metrics(cloud):
    status, _, body = Client(cloud.base + 11).raw('GET', '/metrics/buckets')
    check(status == 200, body)
    return dict(line.rsplit(' ', 1) for line in body.decode().splitlines() if not line.startswith('#'))


def sizes_and_quotas(cloud, s3):
    admin = Swift(cloud.client())
    admin.put('/' + urllib.parse.quote(ODD))
    admin.path = f'/v1/AUTH_{s3.project}'
    s3.create_bucket(Bucket='counted')
    s3.put_object(Bucket='counted', Key='k', Body=bytes(1000))
    s3.create_multipart_upload(Bucket='counted', Key='unfinished')
    admin(204, 'POST', '/counted', {'X-Container-Quota-Bytes': str(1 << 30), 'X-Container-Meta-Quota-Count': '7'})
    largest = until_seen('the size', lambda: json.loads(usage(cloud, '--json'))['buckets'][0],
                         lambda bucket: bucket['bytes'] == 1000)
    wanted = {'name': 'counted', 'project': 'demo', 'objects': 1, 'quota_bytes': 1 << 30, 'quota_objects': 7,
              'uploads': 1}
    check(wanted.items() <= largest.items(), largest)
    check(usage(cloud).splitlines()[1].split() == ['0.00', '1.00', '1', '7', '1', '0.0', 'Default/demo/counted'])
    found, labels = metrics(cloud), f'{{project="{s3.project}",bucket="counted"}}'
    check([found[f'ringstack_bucket_{name}{labels}'] for name in ('bytes', 'quota_bytes', 'uploads')] ==
          ['1000', str(1 << 30), '1'], found)
    check(any(name.endswith(r'bucket="a \"b\"\\\nc"}') for name in found), found)


def the_report_is_bounded(cloud):
    admin = Swift(cloud.client())
    for number in range(1000):
        admin.put(f'/empty-{number}')
    answer = json.loads(usage(cloud, '--json'))
    check(len(answer['buckets']) == 1000 and answer['omitted'] > 0 and answer['buckets'][0]['name'] == 'counted')


def abandoned_uploads():
    with Cloud('--no-compute', '--s3-day', '1', '--s3-abort-uploads', '3',
               '--bucket-metrics-from', '192.0.2.0/24') as cloud:
        check(Client(cloud.base + 11).raw('GET', '/metrics/buckets')[0] == 403)
        s3 = clients(cloud)[1]
        s3.create_bucket(Bucket='no-rules')
        s3.put_object(Bucket='no-rules', Key='kept')
        begun = time.monotonic()
        s3.create_multipart_upload(Bucket='no-rules', Key='k')
        until('it is aborted', lambda: counter(cloud, 's3_abandoned_uploads_aborted') == 1)
        check(time.monotonic() - begun >= 3 and 'Uploads' not in s3.list_multipart_uploads(Bucket='no-rules'))
        s3.head_object(Bucket='no-rules', Key='kept')


with Cloud('--no-compute') as cloud:
    demo = clients(cloud)[1]
    for test, *more in ((keys_for_one_bucket, demo), (iam_by_token,), (sizes_and_quotas, demo),
                        (the_report_is_bounded,)):
        with report.test(test.__name__):
            test(cloud, *more)
with report.test('abandoned_uploads'):
    abandoned_uploads()
report.exit()
