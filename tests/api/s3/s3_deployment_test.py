#!/usr/bin/env tests/python
"""S3 as people deploy it: presigned settings, any region, and a reverse proxy in front of all services."""
import base64
import datetime
import hashlib
import http.client
import json
import subprocess
import urllib.parse
import zlib

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.credentials

from testkit.cloud import PROGRAM, Cloud, Report, check
from testkit.glance import Api
from testkit.s3_client import clients, new_bucket

report = Report()


def send(cloud, method, target, body=None, headers=None, source='127.0.0.1'):
    connection = http.client.HTTPConnection('127.0.0.1', cloud.base + 1, source_address=(source, 0))
    connection.request(method, target, body, headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read()


def presign(s3, method, path, settings, region='us-east-1'):
    """As the JavaScript SDK does it: the settings go into the query."""
    query = urllib.parse.urlencode(settings, quote_via=urllib.parse.quote)
    request = botocore.awsrequest.AWSRequest(method, f'{s3.meta.endpoint_url}{path}?{query}')
    keys = botocore.credentials.Credentials(s3.keys['access'], s3.keys['secret'])
    botocore.auth.S3SigV4QueryAuth(keys, 's3', region).add_auth(request)
    return request.url.removeprefix(s3.meta.endpoint_url)


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, 'big')).decode()


def test_presigned_settings_are_honoured(cloud, s3):
    bucket = new_bucket(s3, ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0) + datetime.timedelta(days=1)
    url = presign(s3, 'PUT', f'/{bucket}/k', {
        'x-amz-meta-colour': 'dark red', 'x-amz-tagging': 'a=b', 'x-amz-object-lock-mode': 'COMPLIANCE',
        'x-amz-object-lock-retain-until-date': until.strftime('%Y-%m-%dT%H:%M:%SZ'), 'x-id': 'PutObject',
        'x-amz-checksum-crc32': crc32(b''), 'x-amz-sdk-checksum-algorithm': 'CRC32'})
    check(send(cloud, 'PUT', url, b'data')[0] == 200)
    head = s3.head_object(Bucket=bucket, Key='k')
    check((head['Metadata'], head['ObjectLockMode']) == ({'colour': 'dark red'}, 'COMPLIANCE'), head)
    check(head['ObjectLockRetainUntilDate'] == until, head)
    check(s3.get_object_tagging(Bucket=bucket, Key='k')['TagSet'] == [{'Key': 'a', 'Value': 'b'}])
    check(send(cloud, 'PUT', presign(s3, 'PUT', f'/{bucket}/c', {'x-amz-copy-source': f'{bucket}/k'}))[0] == 200)
    check(s3.get_object(Bucket=bucket, Key='c')['Body'].read() == b'data')


def test_presigned_settings_cannot_be_bent(cloud, s3):
    bucket = new_bucket(s3)
    path = f'/{bucket}/k'
    checked = presign(s3, 'PUT', path, {'x-amz-checksum-crc32': crc32(b'data')})
    check([send(cloud, 'PUT', checked, body)[0] for body in (b'other', b'data')] == [400, 200])
    check(send(cloud, 'PUT', presign(s3, 'PUT', path, {'x-amz-meta-a': 'b\r\nc: d'}), b'')[0] == 400)
    check(send(cloud, 'PUT', presign(s3, 'PUT', path, {'x-amz-meta-a': 'b'}), b'', {'x-amz-meta-a': 'c'})[0] == 400)
    check(send(cloud, 'PUT', checked + '&x-amz-acl=public-read', b'data')[0] == 403)
    old = s3.generate_presigned_url('put_object', {'Bucket': bucket, 'Key': 'k', 'Metadata': {'a': 'b'}})
    check('AWSAccessKeyId' in old and send(cloud, 'PUT', old, b'')[0] == 200, old)
    check(s3.head_object(Bucket=bucket, Key='k')['Metadata'] == {'a': 'b'})
    check(send(cloud, 'PUT', old + '&x-amz-acl=public-read', b'')[0] == 403)
    send(cloud, 'GET', presign(s3, 'GET', path, {'x-amz-server-side-encryption-customer-key': 'secretkey'}))
    s3.list_buckets()
    check('secretkey' not in cloud.log() and 'customer-key' in cloud.log())


def test_unsupported_settings_are_refused_by_name(cloud, s3):
    bucket = new_bucket(s3)
    sha512 = base64.b64encode(hashlib.sha512(b'other').digest()).decode()
    for name, value in ('x-amz-checksum-sha512', sha512), ('X-Amz-Meta-Snowball-Auto-Extract', 'true'):
        status, body = send(cloud, 'PUT', presign(s3, 'PUT', f'/{bucket}/k', {name: value}), b'data')
        check(status == 501 and name.encode() in body, body)
    check(send(cloud, 'GET', '/minio/admin/v3/info')[0] == 501)


def test_plus_in_a_copy_source_is_a_space(cloud, s3):
    bucket = new_bucket(s3)
    for key in 'a b', 'a+b':
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    for source, wanted in ('a+b', b'a b'), ('a%2Bb', b'a+b'):
        url = presign(s3, 'PUT', f'/{bucket}/c', {'x-amz-copy-source': f'{bucket}/{source}'})
        check(send(cloud, 'PUT', url)[0] == 200)
        check(s3.get_object(Bucket=bucket, Key='c')['Body'].read() == wanted, source)


def test_listings_answer_as_aws_does(cloud, s3):
    path = '/' + new_bucket(s3)
    body = send(cloud, 'GET', presign(s3, 'GET', path, {'prefix': 'a\x01', 'encoding-type': 'url'}))[1]
    check(b'<Prefix>a%01</Prefix>' in body, body)
    check(send(cloud, 'GET', presign(s3, 'GET', path, {'list-type': '2', 'continuation-token': ''}))[0] == 400)


def test_the_spare_line_end_of_minio_clients(cloud, s3):
    url = presign(s3, 'PUT', f'/{new_bucket(s3)}/k', {}).split('?')[0]
    s3.put_bucket_acl(Bucket=url.split('/')[1], ACL='public-read-write')
    headers = {'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER', 'x-amz-decoded-content-length': '4',
               'x-amz-trailer': 'x-amz-checksum-crc32'}
    for end, status in ('\n\r\n\r\n', 200), ('\r\n\r\n', 200), ('\n\r\n\r\n\r\n', 400), ('\r\n\r\nx', 400):
        body = f'4\r\ndata\r\n0\r\nx-amz-checksum-crc32:{crc32(b"data")}{end}'.encode()
        check(send(cloud, 'PUT', url, body, headers)[0] == status, repr(end))


def in_region(s3, region, service='s3'):
    return boto3.client(service, endpoint_url=s3.meta.endpoint_url, region_name=region,
                        aws_access_key_id=s3.keys['access'], aws_secret_access_key=s3.keys['secret'])


def test_any_region(cloud, s3):
    irish = in_region(s3, 'eu-west-1')
    bucket = new_bucket(irish, CreateBucketConfiguration={'LocationConstraint': 'eu-west-1'})
    check(irish.get_bucket_location(Bucket=bucket)['LocationConstraint'] == 'eu-west-1')
    check(s3.get_bucket_location(Bucket=bucket)['LocationConstraint'] == 'RegionOne')
    check(in_region(s3, 'eu-west-1', 'sts').get_caller_identity()['Account'] == s3.project)


def test_only_a_trusted_proxy_is_believed(cloud, s3):
    bucket = new_bucket(s3)
    s3.put_object(Bucket=bucket, Key='k', Body=b'')
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({'Version': '2012-10-17', 'Statement': [{
        'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': f'arn:aws:s3:::{bucket}/*',
        'Condition': {'IpAddress': {'aws:SourceIp': ['198.51.100.0/24', '2001:db8::/32']},
                      'Bool': {'aws:SecureTransport': 'true'}}}]}))
    for source, chain, scheme, status in (
            ('127.0.0.9', '198.51.100.7', 'https', 200), ('127.0.0.9', '[2001:db8::1]:80', 'HTTPS', 200),
            ('127.0.0.9', '203.0.113.1, 198.51.100.7:4711, 127.0.0.10', 'https', 200),
            ('127.0.0.9', '198.51.100.7, 203.0.113.1', 'https', 403), ('127.0.0.9', '198.51.100.7', 'http', 403),
            ('127.0.0.9', '198.51.100.7, unknown', 'https', 403), ('127.0.0.12', '198.51.100.7', 'https', 403)):
        headers = {'X-Forwarded-For': chain, 'X-Forwarded-Proto': scheme}
        check(send(cloud, 'GET', f'/{bucket}/k', None, headers, source)[0] == status, (source, chain, scheme))


def check_public_urls(cloud):
    identity = Api(cloud, rank=0)
    catalog = {s['type']: s['endpoints'][0]['url'] for s in identity.ok(200, 'GET', '/v3/auth/catalog')['catalog']}
    check(catalog['s3'] == 'https://s3.example.org', catalog)
    check(catalog['network'] == f'https://cloud.example.org:{cloud.base + 4}', catalog)
    for name, url in ('s3.env', catalog['s3']), ('openrc', f'https://cloud.example.org:{cloud.base}/v3'):
        with open(f'{cloud.data}/{name}') as file:
            check(f'_URL={url}\n' in file.read(), name)
    for rank, path in (0, '/v3'), (3, '/'), (4, '/'), (5, '/'):
        text = Api(cloud, rank=rank).raw('GET', path)[2].decode()
        check(f'https://cloud.example.org:{cloud.base + rank}/' in text and '127.0.0.1' not in text, text)


def main():
    with Cloud('--no-compute', '--trusted-proxy', '127.0.0.8/30') as cloud:
        s3 = clients(cloud)[0]
        for name, test in [item for item in globals().items() if item[0].startswith('test_')]:
            with report.test(name[5:].replace('_', ' ')):
                test(cloud, s3)
    with Cloud('--no-compute', '--s3-region', 'eu-west-1', '--public-url', 'https://cloud.example.org/',
               '--public-url', 'object=https://s3.example.org') as cloud:
        with report.test('the catalog and links have the public URLs'):
            check_public_urls(cloud)
        with report.test('a region that the operator has set is the only one'):
            s3 = clients(cloud)[0]
            check(s3.get_bucket_location(Bucket=new_bucket(s3))['LocationConstraint'] == 'eu-west-1')
            statuses = [send(cloud, 'GET', presign(s3, 'GET', '/', {}, f'eu-west-{n}'))[0] for n in (1, 2)]
            check(statuses == [200, 400], statuses)
    with report.test('bad settings are refused'):
        for option, value in (('trusted-proxy', '10.0.0.0/33'), ('trusted-proxy', 'nginx'), ('s3-region', 'a/b'),
                              *(('public-url', url) for url in ('x.org', 'http://x:80', 's4=http://x', 'http://x/p'))):
            done = subprocess.run([PROGRAM, 'dev', '--' + option, value], capture_output=True, text=True, timeout=60)
            check(done.returncode == 2 and option in done.stderr, done)
    report.exit()


if __name__ == '__main__':
    main()
