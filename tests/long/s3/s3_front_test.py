#!/usr/bin/env tests/python
"""boto3, the JavaScript SDK, mc and s5cmd against three proxies behind nginx with TLS, set up as the manual says."""
import json
import os
import re
import subprocess
from pathlib import Path

import boto3
import botocore.exceptions

from testkit.cloud import TOP, Report, check, free_base, payload
from testkit.front import behind_nginx
from testkit.lab import Lab

CLIENTS = Path(TOP, 'build/s3-clients')
report = Report()


def use_boto3(lab, env, direct):
    def client(url):
        return boto3.client('s3', endpoint_url=url, region_name='eu-west-1', verify=lab.top + '/s3.pem',
                            aws_access_key_id=env['AWS_ACCESS_KEY_ID'],
                            aws_secret_access_key=env['AWS_SECRET_ACCESS_KEY'])
    s3 = client(env['AWS_ENDPOINT_URL'])
    s3.create_bucket(Bucket='boto', CreateBucketConfiguration={'LocationConstraint': 'eu-west-1'})
    outside = {'Bool': {'aws:SecureTransport': 'false'}}, {'NotIpAddress': {'aws:SourceIp': '127.0.0.1'}}
    s3.put_bucket_policy(Bucket='boto', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:*', 'Resource': 'arn:aws:s3:::boto/*', 'Condition': when}
        for when in outside]}))
    for key in 'a//b', 'ü +%':
        s3.put_object(Bucket='boto', Key=key, Body=b'data', Metadata={'a_b': 'x'}, ChecksumAlgorithm='CRC32')
        got = s3.get_object(Bucket='boto', Key=key)
        check((got['Body'].read(), got['Metadata']) == (b'data', {'a_b': 'x'}), got)
    try:
        client(direct).get_object(Bucket='boto', Key='a//b')
    except botocore.exceptions.ClientError as error:
        check(error.response['Error']['Code'] == 'AccessDenied', error)
    else:
        check(False, 'plain HTTP was let in')


def everything(lab):
    port = free_base()
    url = f'https://127.0.0.1:{port}'
    machines = behind_nginx(lab, port)
    env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(machines[0].data, 's3.env').read_text()))
    direct = f'http://127.0.0.1:{machines[0].base + 1}'
    keys = f'//{env["AWS_ACCESS_KEY_ID"]}:{env["AWS_SECRET_ACCESS_KEY"]}@'
    env |= {'PATH': f'{CLIENTS}/bin:' + os.environ['PATH'], 'HOME': lab.top, 'NODE_PATH': f'{CLIENTS}/node_modules',
            'AWS_ENDPOINT_URL': url, 'S3_ENDPOINT_URL': url, 'AWS_REGION': 'eu-west-1',
            'SSL_CERT_FILE': lab.top + '/s3.pem', 'NODE_EXTRA_CA_CERTS': lab.top + '/s3.pem',
            'MC_HOST_front': url.replace('//', keys), 'MC_HOST_direct': direct.replace('//', keys)}

    def run(*args, status=0):
        done = subprocess.run(args, env=env, cwd=lab.top, capture_output=True, timeout=120)
        check(done.returncode == status, (args, done.stdout[-1000:], done.stderr[-1000:]))
        return done.stdout if status == 0 else done.stderr

    files = {'small': payload('small', 1000), 'large': payload('large', 40 << 20)}
    for name, data in files.items():
        Path(lab.top, name).write_bytes(data)
    with report.test('boto3: conditions on the address and the transport see the client'):
        use_boto3(lab, env, direct)
    with report.test('JavaScript SDK: presigned settings, and a multipart upload'):
        run('node', str(Path(__file__).with_name('s3_front_sdk.js')))
    with report.test('mc: checksums over TLS and without it; the admin API is refused by name'):
        run('mc', 'mb', 'front/minio-client')
        for alias in 'front', 'direct':
            for name, data in files.items():
                run('mc', 'cp', '--checksum', 'CRC32C', name, f'{alias}/minio-client/{alias}-{name}')
                check(run('mc', 'cat', f'{alias}/minio-client/{alias}-{name}') == data, (alias, name))
        check(b'admin API' in run('mc', 'admin', 'user', 'list', 'front', status=1))
    with report.test('mc: everyday commands work, and see metadata and tags in listings'):
        run('mc', 'cp', '--attr', 'colour=red', '--tags', 'a=b', 'small', 'front/minio-client/red')
        for condition in ('--metadata', 'X-Amz-Meta-Colour=red'), ('--tags', 'a=b'):
            check(run('mc', 'find', 'front/minio-client', *condition) == b'front/minio-client/red\n', condition)
        for command in ('mb front/mirror', 'mirror --preserve front/minio-client front/mirror', 'stat front/mirror/red',
                        'stat front/mirror', 'du front/mirror', 'version enable front/mirror',
                        'ilm rule add --expire-days 9 front/mirror', 'ilm rule ls front/mirror',
                        'anonymous set download front/mirror', 'rm --recursive --force --versions front/mirror'):
            run('mc', *command.split())
        check(b'ExcludeFolders' in run('mc', 'version', 'enable', '--exclude-folders', 'front/mirror', status=1))
        run('mc', 'rb', '--force', 'front/mirror')
    with report.test('s5cmd: a move takes the object that was named'):
        run('s5cmd', 'mb', 's3://five')
        run('s5cmd', 'cp', 'small', 's3://five/a b')
        run('s5cmd', 'cp', 'large', 's3://five/a+b')
        run('s5cmd', 'mv', 's3://five/a b', 's3://five/moved')
        check(run('s5cmd', 'cat', 's3://five/moved') == files['small'])
        check(run('s5cmd', 'cat', 's3://five/a+b') == files['large'])


if __name__ == '__main__':
    if (CLIENTS / 'bin/mc').exists():
        with Lab() as running:
            everything(running)
    else:
        report.skip('S3 behind nginx', 'run tools/install-deps s3-clients')
    report.exit()
