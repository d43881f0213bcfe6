#!/usr/bin/env tests/python
"""A deleted KMS key opens the backups that need it, and nothing else, until their dates have passed."""
import io
import json

from boto3.s3.transfer import TransferConfig

from testkit import nova, s3_client
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.recovery import answer, command
from testkit.restores import newest, refusal, restore
from testkit.whole_cloud import Tenant

BODIES = {'small': b'small', 'packed': payload('packed', 30000), 'chunk': payload('chunk', 600000)}
report, clock = Report(), Clock()
far = FakeS3(clock.now)
far.make('vault')


def get(path):
    return site.cloud.client().raw('GET', f'/v1/AUTH_{demo.project}/{path}', None, {'X-Auth-Token': demo.token})


def contents(bucket):
    return {name: get(f'{bucket}/{name}')[2] for name in BODIES}


def add_bucket(bucket):
    key = owner.kms.create_key()['KeyMetadata']['KeyId']
    owner.s3.create_bucket(Bucket=bucket)
    owner.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={'Rules': [
        {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': key}}]})
    for name, body in BODIES.items():
        owner.s3.put_object(Bucket=bucket, Key=name, Body=body)
    return key


def pass_days(days):
    site.pass_time(days * DAY_S)
    return nova.demo_of(site.cloud)


def is_destroyed(key):
    site.run('protect', 'now')
    with open(site.cloud.process.log) as log:
        return any('kms.destroyed' in line and key in line for line in log)


with faulty_site(clock, far) as site:
    with report.test('buckets under KMS keys are protected', essential=True):
        demo = nova.demo_of(site.cloud)
        owner = Tenant(demo, s3_client.clients(site.cloud)[1].keys)
        keys = {bucket: add_bucket(bucket) for bucket in ('quiet', 'emptied', 'paused', 'reels')}
        other = owner.kms.create_key()['KeyMetadata']['KeyId']
        owner.ask('PUT', '/films')
        owner.ask('PUT', '/films/large', 'multipart-manifest=put',
                  json.dumps([{'path': '/reels/small'}, {'path': '/reels/small'}]).encode())
        site.run('target', 'set', 'far', '--all-projects', '--verify-every', '365d')
        site.run('protect', 'start', 'far', '--all')
        saved = {bucket: newest(demo, bucket) for bucket in ('films', *keys)}
    with report.test('no restore goes around a disabled key, and verification names it'):
        owner.kms.disable_key(KeyId=keys['paused'])
        for options in ['--name', 'closed'], ['--in-place']:
            check('is disabled' in refusal(demo, saved['paused'], *options))
        check('is disabled' in refusal(site.nova, saved['paused'], '--to-project', 'admin'))
        check(keys['paused'] in command(demo, 'backup', 'verify', saved['paused']['id'], status=1))
        owner.kms.enable_key(KeyId=keys['paused'])
        check(answer(demo, 'backup', 'verify', saved['paused']['id'])['verified_at'])
    with report.test('a restore in place keeps a change of keys'):
        for name in BODIES:
            owner.s3.copy_object(Bucket='paused', Key=name, CopySource='paused/' + name, ServerSideEncryption='aws:kms',
                                 SSEKMSKeyId=other)
        owner.kms.disable_key(KeyId=keys['paused'])
        check(restore(demo, saved['paused'], '--in-place')['unchanged'] == 3 and contents('paused') == BODIES)
    with report.test('objects whose key is pending deletion are restored under another key'):
        owner.kms.schedule_key_deletion(KeyId=keys['paused'])
        check(contents(restore(demo, saved['paused'])['name']) == BODIES)
    with report.test('a restore in place encrypts what was saved in the clear'):
        plain = {'empty': b'', 'short': b's', 'long': payload('long', 200000), 'parts': payload('parts', 6 << 20)}
        owner.s3.create_bucket(Bucket='plain')
        for name, body in plain.items():
            owner.s3.upload_fileobj(io.BytesIO(body), 'plain', name,
                                    Config=TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20))
        site.run('protect', 'now')
        clear = newest(demo, 'plain')
        for cipher in 'AES256', 'aws:kms':
            owner.s3.put_bucket_encryption(Bucket='plain', ServerSideEncryptionConfiguration={'Rules': [
                {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': cipher}}]})
            owner.s3.delete_objects(Bucket='plain', Delete={'Objects': [{'Key': name} for name in plain]})
            check(restore(demo, clear, '--in-place')['restored'] == 4)
            for name, body in plain.items():
                got = owner.s3.get_object(Bucket='plain', Key=name)
                check(got['Body'].read() == body and got['ServerSideEncryption'] == cipher, name)
            check(restore(demo, clear, '--in-place')['unchanged'] == 4)
    with report.test('an encrypted volume and its image are restored encrypted, after their deletion'):
        site.type('locked', encrypted=True)
        volume = site.filled(payload('secret', 65536), name='secret', volume_type='locked')
        image = site.upload(volume, image_name='sealed')['id']
        site.run('protect', 'now')
        backups = newest(site.nova, 'secret'), newest(site.nova, 'sealed')
        site.nova.ok(204, 'DELETE', '//v2/images/' + image, service='image')
        site.api.delete('/volumes/' + volume['id'])
        copy = site.api.ok(200, 'GET', '/volumes/' + restore(site.nova, backups[0])['volume_ids'][0])['volume']
        check(copy['encrypted'] and site.read(copy, 65536) == payload('secret', 65536))
        copy = site.api.volume(imageRef=restore(site.nova, backups[1])['image_id'], volume_type='locked')
        check(copy['encrypted'] and site.read(copy, 65536) == payload('secret', 65536))
    with report.test('a deleted key serves restores and verification, and no request'):
        for key in keys['quiet'], keys['emptied'], keys['reels']:
            owner.kms.schedule_key_deletion(KeyId=key)
        demo = pass_days(31)
        check(get('quiet/small')[0] >= 400 and get('emptied/small')[0] >= 400)
        site.run('protect', 'now')
        check(answer(demo, 'backup', 'verify', saved['quiet']['id'])['verified_at'])
        copy = restore(demo, saved['quiet'])['name']
        check(contents(copy) == BODIES)
        check(get(restore(demo, saved['films'])['name'] + '/large')[2] == b'smallsmall')
        check(get('quiet/small')[0] >= 400)
    with report.test("a copy's default encryption names no deleted key"):
        path, token = f'/v1/AUTH_{demo.project}/{copy}/new', {'X-Auth-Token': demo.token}
        check(site.cloud.client().raw('PUT', path, b'new', token)[0] == 201)
    with report.test('the key lasts until the last keep-until date, and is then destroyed'):
        demo = pass_days(20)
        for name in BODIES:
            site.cloud.client().raw('DELETE', f'/v1/AUTH_{demo.project}/emptied/{name}', None,
                                    {'X-Auth-Token': demo.token})
        check(not is_destroyed(keys['quiet']))
        demo = pass_days(20)
        until('the keys that no backup needs are destroyed', lambda: is_destroyed(keys['quiet']), 30)
        until('health says so', lambda: keys['quiet'] in site.warnings().get('backup_damaged', ''), 30)
        check(newest(demo, 'quiet')['status'] == 'incomplete')
        check(contents(restore(demo, saved['emptied'])['name']) == BODIES and not is_destroyed(keys['emptied']))
        demo = pass_days(11)
        until('the last key is destroyed', lambda: is_destroyed(keys['emptied']), 30)
        check(contents(copy) == BODIES)
    with report.test('verification, health and restores name a key that is destroyed'):
        check(keys['quiet'] in command(demo, 'backup', 'verify', newest(demo, 'quiet')['id'], status=1))
        check(keys['quiet'] in refusal(demo, newest(demo, 'quiet')))
        for name in BODIES:
            check(keys['quiet'] in site.warnings()['backup_damaged'])
            site.cloud.client().raw('DELETE', f'/v1/AUTH_{demo.project}/quiet/{name}', None,
                                    {'X-Auth-Token': demo.token})
            site.run('protect', 'now')
        check(keys['quiet'] not in site.warnings().get('backup_damaged', ''))
report.exit()
