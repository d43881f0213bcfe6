#!/usr/bin/env tests/python
"""Goal: what the cluster may do does not depend on who is up.

Method: all three machines lose power, and one stays off. The others have then never heard it. They use each feature
that not every release has. tests/long/cluster/machine_away_services_test.py has the features that take longer."""
import json

from testkit import cinder, recovery, s3_client, webhook
from testkit.cinder_lab import LUKS
from testkit.cloud import Report, check, payload, until, until_seen
from testkit.hosts import enclose
from testkit.keystone import keystone
from testkit.one_cloud import NEUTRON, OBJECTS, PUBLIC, call
from testkit.rack import Rack

SHARD_ROWS = 100
LARGE = ['large%d' % i for i in range(8)]
MIB = 1 << 20
report = Report()


def objects(a, b, api):
    client = a.client()
    key = keystone(a, 'POST', f'/users/{api.user}/credentials/OS-EC2', {'tenant_id': api.project}, api.token)[0]
    s3 = s3_client.client(a, key['credential']['access'], key['credential']['secret'])
    bucket = s3_client.new_bucket(s3)
    with report.test('a copy shares the blobs of its source'):
        data = payload(1, 8 * MIB)
        s3.put_object(Bucket=bucket, Key='source', Body=data)
        s3.copy_object(Bucket=bucket, Key='copy', CopySource=f'{bucket}/source')
        check((a.counter('object_copies_shared'), a.counter('object_copies_unshared')) == (1, 0))
        check(s3.get_object(Bucket=bucket, Key='copy')['Body'].read() == data)
    with report.test('large containers are split, whichever of their replicas is away'):
        names = ['%03d' % i for i in range(SHARD_ROWS + 10)]
        for container in LARGE:
            check(client.call('PUT', '/' + container)[0] == 201)
            for name in names:
                until('the PUT', lambda: client.call('PUT', f'/{container}/{name}', b'x')[0] == 201)
        until('the splits', lambda: a.counter('gc_pieces_split') + b.counter('gc_pieces_split') >= len(LARGE), 90)
        check(all(a.client().listing(container) == names for container in LARGE))
    with report.test('a symlink is made'):
        check(a.client().call('PUT', '/large0/link', b'', {'X-Symlink-Target': 'large0/000'})[0] == 201)
    with report.test('a bucket takes notification rules and a policy with an account number and a claim'):
        webhook.configure(s3, bucket, webhook.rule('ObjectCreated:Post'))
        policy = {'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Deny', 'Principal': {'AWS': 'arn:aws:iam::123456789012:root'}, 'Action': 's3:GetObject',
             'Resource': f'arn:aws:s3:::{bucket}/*', 'Condition': {'StringEquals': {'jwt:groups': 'blue'}}}]}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
        check(json.loads(s3.get_bucket_policy(Bucket=bucket)['Policy']) == policy)


def volumes(a, api):
    with report.test('the recycle bin is turned off and on'):
        for word in 'off', 'on':
            recovery.command(api, 'bin', word)
        volume = api.volume(size=1)
        api.delete('/volumes/' + volume['id'])
        check([entry['id'] for entry in recovery.answer(api, 'bin', 'list')] == [volume['id']])
    with report.test('usage has the sums of virtual disks'):
        until_seen('the sums', lambda: json.loads(a.command('usage', '--json').stdout)['space']['disks'], bool)
    with report.test('a volume type is encrypted'):
        made = api.ok(200, 'POST', '/types', {'volume_type': {'name': 'secret'}})['volume_type']
        api.ok(200, 'POST', f'/types/{made["id"]}/encryption', {'encryption': LUKS})
    with report.test('one request changes more records than a transaction of etcd holds'):
        quota = {'quota': {'network': -1}}
        check(call(a.address, NEUTRON, 'PUT', '/v2.0/quotas/' + api.project, api.token, quota)[0] == 200)
        networks = {'networks': [{'name': str(i)} for i in range(150)]}
        status, made = call(a.address, NEUTRON, 'POST', '/v2.0/networks', api.token, networks)
        check(status == 201 and len(made['networks']) == 150, status)


def operations(a, api):
    with report.test('a policy is added and becomes the default, and a bucket moves to it'):
        a.command('cluster', 'add-policy', 'ec-2-1')
        a.command('cluster', 'set-default', 'ec-2-1')
        a.command('cluster', 'migrate', 'ec-2-1', '--bucket', f'AUTH_{api.project}/large0')
        until('the bucket has it', lambda: a.client().call('HEAD', '/large0')[1]['x-storage-policy'] == 'ec-2-1')
    with report.test('rings take more partitions, and a token is limited to roles'):
        a.command('ring', 'set', '--part-power', 15)
        a.command('ring', 'discard')
        check(json.loads(a.command('cluster', 'token', '--roles', 'storage', '--json').stdout)['roles'] == 'storage')
    with report.test('plain HTTP is kept, which needs the version 0.6'):
        a.command('cluster', 'plain-http', 'keep')
    with report.test('the public address is set'):
        a.command('cluster', 'set-address', PUBLIC)
        account = '/v1/AUTH_' + api.project
        until('it answers', lambda: call(PUBLIC, OBJECTS, 'HEAD', account, api.token, timeout=5)[0] == 204)


def main():
    enclose()
    with Rack(drives=2, policies='replicated-3', settings={'shard-rows': SHARD_ROWS}, logs='machine_away',
              report=report) as rack:
        a, b, away = rack.machines
        for machine in a, b:
            with open(machine.dir + '/conf', 'a') as conf:
                conf.write('\n[webhook hook]\nurl = http://127.0.0.1:9/\n')
        rack.restart_without(away)
        a.public_address = a.address   # The clients of testkit connect there.
        api = cinder.Api(a)
        objects(a, b, api)
        volumes(a, api)
        operations(a, api)
    report.exit()


main()
