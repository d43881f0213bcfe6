#!/usr/bin/env tests/python
"""Goal: a policy in use is refused or emptied, through a crash, and all data looks the same to clients afterwards.
tests/long/cluster/grow_test.py does it on three machines."""
import contextlib
import json

import boto3

from testkit.cloud import Report, check, until_seen
from testkit.hosts import BASE, address, enclose
from testkit.rack import Rack
from testkit.rack_data import cinder
from testkit.rack_holdings import IMAGE, Holdings, call, create, removals


def refused(words, why):
    check(why in (said := a.command('cluster', *words.split(), status=1).stderr), said)


def put_bucket(name, policy):
    with contextlib.closing(a.client()) as client:
        return client.call('PUT', name, headers={'X-Storage-Policy': policy})[0]


def keystone(method, path, body=None):
    return json.loads(call(a, 0, method, '/v3' + path, body) or '{}')


def new_project(name):
    """Its ID and an S3 client."""
    project = keystone('POST', '/projects', {'project': {'name': name}})['project']['id']
    user, role = (keystone('GET', f'/{kind}?name=admin')[kind][0]['id'] for kind in ('users', 'roles'))
    keystone('PUT', f'/projects/{project}/users/{user}/roles/{role}')
    key = keystone('POST', f'/users/{user}/credentials/OS-EC2', {'tenant_id': project})['credential']
    return project, boto3.client('s3', endpoint_url=f'http://{a.address}:{BASE + 1}', region_name='us-east-1',
                                 aws_access_key_id=key['access'], aws_secret_access_key=key['secret'])


enclose()
report = Report()
with Rack(machines=1, drives=4, policies='replicated-3 ec-3-1 ec-2-1 replicated-2', init=('--etcd', 'none'),
          settings={'nbd-listen': address(1), 'nbd-credentials': 'false', 'gc-grace': 1}, logs='remove_policy') as rack:
    a, = rack.machines
    held = Holdings(a)
    with report.test('a_policy_in_use__is_refused_by_its_user', essential=True):
        refused('remove-policy replicated-3', 'is the default')
        a.command('cluster', 'set-default', 'ec-3-1')
        refused('remove-policy replicated-3', 'stays: volume ')
        refused('remove-policy replicated-3 --move-to replicated-3', 'cannot be replaced')
        refused('remove-policy replicated-3 --move-to x', 'no policy')
        check(put_bucket('/other', 'ec-2-1') == 201)
        refused('remove-policy ec-2-1', 'bucket "other"')
    with report.test('a_volume_from_an_image__is_in_its_own_policy'):
        held.volumes[create(a, 'volume', size=1, imageRef=held.image)] = {0: IMAGE}
        check(a.log().count('event=disk.open disk=' + list(held.volumes)[-1].replace('-', '')) == 1, 'it is a clone')
    with report.test('a_storage_class__is_a_user', essential=True):
        _, s3 = new_project('classes')
        for bucket in 'classed', 'source', 'copied':
            s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket='classed', Key='o', Body=IMAGE, StorageClass='replicated-2')
        refused('remove-policy replicated-2', 'bucket "classed"')
        s3.put_object(Bucket='classed', Key='o', Body=IMAGE, StorageClass='replicated-3')
        s3.put_object(Bucket='source', Key='o', Body=IMAGE, StorageClass='replicated-3')
        shared = a.counter('object_copies_shared')
        s3.copy_object(Bucket='copied', Key='o', CopySource='source/o', StorageClass='replicated-3')
        check(a.counter('object_copies_shared') == shared + 1)
        s3.delete_object(Bucket='source', Key='o')
    old_location = {'CreateBucketConfiguration': {'LocationConstraint': 'us-east-1:replicated-3'}}
    deleted, orphans = new_project('deleted')
    orphans.create_bucket(Bucket='orphan', **old_location)
    orphans.put_object(Bucket='orphan', Key='o', Body=IMAGE)
    keystone('DELETE', '/projects/' + deleted)
    with report.test('removal__closes_the_policy_and_resumes_after_a_crash', essential=True):
        named = {'name': 'old', 'extra_specs': {'ringstack:storage_policy': 'replicated-3'}}
        cinder(a, 'POST', '/types', {'volume_type': named})
        a.command('ring', 'limit', '32M')
        for _ in range(2):
            a.command('cluster', 'remove-policy', 'replicated-3', '--move-to', 'ec-3-1')
        refused('remove-policy replicated-3 --move-to ec-2-1', 'is being removed')
        a.command('cluster', 'remove-policy', 'replicated-2')
        refused('set-default replicated-3', 'is being removed')
        check(put_bucket('/late', 'replicated-3') == 201 and put_bucket('/old', 'replicated-3') == 202)
        until_seen('segments move', lambda: a.counter('disk_segments_relocated'), bool)
        held.write(1 << 29, IMAGE[:4096])
        check('replicated-3 is being removed' in a.command('cluster', 'migrations').stdout)
        a.kill()
        a.start()
        a.command('ring', 'limit', '1G')
        until_seen('the removals end', lambda: removals(a), lambda seen: not seen, pause=0.5)
    with report.test('everything__has_followed'):
        check([policy['name'] for policy in a.status()['policies']] == ['ec-3-1', 'ec-2-1'])
        held.volumes[create(a, 'volume', size=1, volume_type='old')] = {0: bytes(4096)}
        held.add_offspring(a)
        held.verify(a)
        check(held.shown_policies(a) == {'ec-3-1'})
        lost = a.command('repair', 'lost', '--json').stdout
        check('volume' not in lost, lost)
        refused('add-policy replicated-3', 'was removed')
    with report.test('the_old_name__gives_the_new_policy'):
        check(put_bucket('/late', 'ec-3-1') == 202 and put_bucket('/other', 'replicated-3') == 409)
        s3.create_bucket(Bucket='located', **old_location)
        s3.put_object(Bucket='located', Key='o', Body=IMAGE, StorageClass='replicated-3')
        for bucket in 'classed', 'copied', 'located':
            got = s3.get_object(Bucket=bucket, Key='o')
            check(got['Body'].read() == IMAGE and got['StorageClass'] == 'replicated-3', bucket)
    with report.test('a_policy_for_maps__takes_nothing_else'):
        maps = 'replicated-3-maps'
        a.command('cluster', 'add-policy', maps)
        for words in f'set-default {maps}', f'migrate {maps} --from ec-2-1', f'remove-policy ec-2-1 --move-to {maps}':
            refused(words, 'only the maps')
        pools = [pool['name'].partition('#')[2] for pool in cinder(a, 'GET', '/scheduler-stats/get_pools')['pools']]
        check(pools == ['ec-3-1', 'ec-2-1'], pools)
        cinder(a, 'POST', '/types',
               {'volume_type': {'name': 'maps', 'extra_specs': {'ringstack:storage_policy': maps}}},
               refusal=400)
        check(put_bucket('/maps', maps) == 400)
        try:
            answer = s3.put_object(Bucket='located', Key='o', Body=b'x', StorageClass=maps)
        except s3.exceptions.ClientError as error:
            answer = error.response['Error']['Code']
        check(answer == 'InvalidStorageClass', answer)
report.exit()
