#!/usr/bin/env tests/python
"""Access ends with what it came from: a member makes one of everything that grants access, and leaves."""
import hmac
import json
import re
import subprocess
import time
import urllib.error
import urllib.parse

import botocore.exceptions
import keystoneauth1.exceptions
from keystoneauth1 import session
from keystoneauth1.extras.oauth1 import V3OAuth1
from keystoneclient.v3 import client as keystone_client
from keystoneauth1.token_endpoint import Token

from testkit.aws import S3_FULL, policy, service
from testkit.cases import run_each
from testkit.cloud import PROGRAM, Client, Cloud, Report, check, until
from testkit.keystone import Session, keystone, password_auth, request
from testkit.nova import Api
from testkit.replication import add_realm
from testkit.s3_client import client, fails
from testkit.swift_features import Swift, sign, temp_url

BUCKET_POLICY = 'arn:aws:iam::aws:policy/BucketReadWriteAccess'
REALM_KEY = 'realm key'
# What the admin can hand to the project, and what stays, as at AWS.
HANDED = {'bucket key', 'session of a bucket key', 'role of a bucket key', 'link of a bucket key', 'share link',
          "container's temporary URL", "account's temporary URL", 'Swift form', 'container sync'}
STAYS = {'other IAM user'}
# These end with the user's tokens, which disabling revokes for good.
SESSIONS = {'token', "trust's token", 'STS session', 'STS role'}


def by_admin(method, path, body=None):
    return keystone(cloud, method, path, body, admin.token)[0]


def create(kind, **fields):
    return by_admin('POST', f'/{kind}s', {kind: fields})[kind]['id']


def command(*args, want=0):
    done = subprocess.run([PROGRAM, 'user', *args, '--data', cloud.data], capture_output=True, text=True, timeout=60)
    check(done.returncode == want, done.stderr)
    return json.loads(done.stdout) if '--json' in args else done.stdout + done.stderr


def fetch(url, method='GET', body=None, headers=None):
    parts = urllib.parse.urlsplit(url)
    return nobody.raw(method, f'{parts.path}?{parts.query}', body, headers)


def post_form(url, fields):
    parts = [(f'name="{name}"', value) for name, value in fields.items()] + [('name="file"; filename="f"', 'data')]
    body = ''.join(f'--B\r\nContent-Disposition: form-data; {head}\r\n\r\n{data}\r\n' for head, data in parts)
    headers = {'Content-Type': 'multipart/form-data; boundary=B', 'Connection': 'close'}
    return Client(cloud.base).raw('POST', urllib.parse.urlsplit(url).path, body + '--B--\r\n', headers)


def opens(attempt):
    """Whether an attempt succeeds. A failure must be a refusal."""
    try:
        answer = attempt()
        status = answer[0] if isinstance(answer, tuple) and isinstance(answer[0], int) else 200
    except botocore.exceptions.ClientError as e:
        void = e.response['Error']['Code'] == 'InvalidToken'
        status = 403 if void else e.response['ResponseMetadata']['HTTPStatusCode']
    except (urllib.error.HTTPError, keystoneauth1.exceptions.HttpError) as e:
        status = getattr(e, 'http_status', None) or e.code
        status = 401 if status == 404 else status   # Keystone's answer for a trust that is gone.
    check(status < 300 or status in (401, 403), status)
    return status < 300


def working(grants):
    return {name for name, attempt in grants.items() if opens(attempt)}


def presign(s3, bucket, **parameters):
    return s3.generate_presigned_url('get_object', {'Bucket': bucket, 'Key': 'o', **parameters})


def await_next_second():
    """A link's date has whole seconds."""
    now = int(time.time())
    until('the next second', lambda: int(time.time()) > now)


class Member:
    def __init__(self, name, project='team'):
        self.name, self.id = name, create('user', name=name, password=name)
        self.grant = f'/projects/{projects[project]}/users/{self.id}/roles/{roles["member"]}'
        by_admin('PUT', self.grant)
        me = Session(cloud, name, name, project)
        self.token, self.project = me.token, me.project
        key = self.call('POST', f'/users/{self.id}/credentials/OS-EC2', {'tenant_id': me.project})['credential']
        self.keys = key['access'], key['secret']
        self.s3, self.iam = client(cloud, *self.keys, signature_version='s3v4'), service(cloud, 'iam', *self.keys)
        self.swift = Swift(Client(cloud.base).login(f'{project}:{name}', name))

    def call(self, method, path, body=None):
        return keystone(cloud, method, path, body, self.token)[0]

    def make_bucket(self, name):
        self.s3.create_bucket(Bucket=name)
        self.s3.put_object(Bucket=name, Key='o', Body=b'data')

    def delete_bucket(self, name):
        self.s3.delete_object(Bucket=name, Key='o')
        self.s3.delete_bucket(Bucket=name)

    def make_key(self, user):
        key = self.iam.create_access_key(UserName=user)['AccessKey']
        return key['AccessKeyId'], key['SecretAccessKey']

    def make_iam_user(self, name, arn, **fields):
        self.iam.create_user(UserName=name, **fields)
        self.iam.attach_user_policy(UserName=name, PolicyArn=arn)
        return self.make_key(name)

    def make_bucket_key(self, name, bucket):
        return self.make_iam_user(name, BUCKET_POLICY, Tags=[{'Key': 'bucket', 'Value': bucket}])

    def make_role(self, name, *principals):
        trust = json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': 'Allow', 'Action': 'sts:AssumeRole',
             'Principal': {'AWS': [f'arn:aws:iam::{self.project}:{p}' for p in ('root', *principals)]}}]})
        arn = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)['Role']['Arn']
        self.iam.attach_role_policy(RoleName=name, PolicyArn=S3_FULL)
        return arn

    def link(self, bucket, key):
        url = self.swift.path + temp_url(self.swift, 'GET', f'/{bucket}/o', key)
        return lambda: fetch(url)

    def share(self, bucket):
        """As the dashboard does."""
        key = self.name.ljust(32, '.')
        self.swift(204, 'POST', '/' + bucket, {'X-Container-Link-Key': key})
        return self.link(bucket, key)

    def listed_key(self, user):
        """The elements of the user's one key, with those that boto3 leaves out."""
        form = urllib.parse.urlencode({'Action': 'ListAccessKeys', 'Version': '2010-05-08', 'UserName': user})
        headers = {'X-Auth-Token': self.token, 'Content-Type': 'application/x-www-form-urlencoded'}
        return dict(re.findall(r'<(\w+)>([^<]*)</', nobody.raw('POST', '/', form, headers)[2].decode()))


def reader(bucket, *keys):
    s3 = service(cloud, 's3', *keys)
    return lambda: s3.get_object(Bucket=bucket, Key='o')['Body'].read()


def begin_session(keys, role=None):
    sts = service(cloud, 'sts', *keys)
    made = (sts.assume_role(RoleArn=role, RoleSessionName='drill') if role else sts.get_session_token())['Credentials']
    return made['AccessKeyId'], made['SecretAccessKey'], made['SessionToken']


def make_keystone_grants(ann):
    def log_in(body):
        return lambda: keystone(cloud, 'POST', '/auth/tokens', body)

    def read_with(token):
        return lambda: nobody.raw('GET', f'{ann.swift.path}/{ann.name}/o', None, {'X-Auth-Token': token})

    def by_oauth():
        return V3OAuth1(url, consumer_key=consumer[0], consumer_secret=consumer[1], access_key=access.key,
                        access_secret=access.secret)

    kind = 'application_credential'
    robot = ann.call('POST', f'/users/{ann.id}/{kind}s', {kind: {'name': 'robot'}})[kind]
    trust = ann.call('POST', '/OS-TRUST/trusts', {'trust': {
        'trustor_user_id': ann.id, 'trustee_user_id': outsider, 'project_id': ann.project, 'impersonation': False,
        'roles': [{'name': 'member'}]}})['trust']['id']
    by_trust = log_in(password_auth('outsider', 'outsider', {'OS-TRUST:trust': {'id': trust}}))
    url = f'http://127.0.0.1:{cloud.base}/v3'
    oauth = keystone_client.Client(session=session.Session(Token(url, ann.token)), endpoint_override=url).oauth1
    consumer = by_admin('POST', '/OS-OAUTH1/consumers', {'consumer': {}})['consumer']
    consumer = consumer['id'], consumer['secret']
    asked = oauth.request_tokens.create(*consumer, ann.project)
    verifier = oauth.request_tokens.authorize(asked.key, [roles['member']]).oauth_verifier
    access = oauth.access_tokens.create(*consumer, asked.key, asked.secret, verifier)
    return {
        'password': log_in(password_auth(ann.name, ann.name, 'team')),
        'token': read_with(ann.token),
        'application credential': log_in({'auth': {'identity': {
            'methods': [kind], kind: {'id': robot['id'], 'secret': robot['secret']}}}}),
        'trust': by_trust,
        "trust's token": read_with(by_trust()[1]),
        'OAuth token': lambda: session.Session(by_oauth()).get_token(),
    }


def make_s3_grants(ann):
    bucket = ann.name
    bucket_key = ann.make_bucket_key(bucket + '-uploader', bucket)
    role = ann.make_role(bucket + '-role', f'user/{bucket}-uploader')
    links = [presign(client(cloud, *keys, signature_version=version), bucket)
             for keys, version in ((ann.keys, 's3v4'), (ann.keys, 's3'), (bucket_key, 's3v4'))]
    form = ann.s3.generate_presigned_post(bucket, 'posted')
    return {
        'EC2 credential': reader(bucket, *ann.keys),
        'STS session': reader(bucket, *begin_session(ann.keys)),
        'STS role': reader(bucket, *begin_session(ann.keys, role)),
        'presigned URL': lambda: fetch(links[0]),
        'presigned URL of version 2': lambda: fetch(links[1]),
        'S3 form': lambda: post_form(form['url'], form['fields']),
        'bucket key': reader(bucket, *bucket_key),
        'session of a bucket key': reader(bucket, *begin_session(bucket_key)),
        'role of a bucket key': reader(bucket, *begin_session(bucket_key, role)),
        'link of a bucket key': lambda: fetch(links[2]),
        'other IAM user': reader(bucket, *ann.make_iam_user(bucket + '-robot', S3_FULL)),
    }


def make_swift_grants(ann):
    def sync():
        path, stamp = f'{root}/synced', '%.5f' % time.time()
        signature = hmac.new(REALM_KEY.encode(), '\n'.join(('PUT', path, stamp, 'n', 'sync')).encode(), 'sha1')
        return nobody.raw('PUT', path, b'', {'X-Timestamp': stamp,
                                             'X-Container-Sync-Auth': 'WORLD n ' + signature.hexdigest()})

    root = f'{ann.swift.path}/{ann.name}'
    ann.swift(204, 'POST', '', {'X-Account-Meta-Temp-URL-Key-2': ann.name})
    ann.swift(204, 'POST', '/' + ann.name, {'X-Container-Meta-Temp-URL-Key': 'k', 'X-Container-Sync-Key': 'sync'})
    form = {'redirect': '', 'max_file_size': 10, 'max_file_count': 1, 'expires': int(time.time()) + 600}
    form['signature'] = sign('k', root + '/in/', *form.values())
    return {
        'share link': ann.share(ann.name),
        "container's temporary URL": ann.link(ann.name, 'k'),
        "account's temporary URL": ann.link(ann.name, ann.name),
        'Swift form': lambda: post_form(root + '/in/', form),
        'container sync': sync,
    }


def make_everything(ann):
    ann.make_bucket(ann.name)
    grants = make_keystone_grants(ann) | make_s3_grants(ann) | make_swift_grants(ann)
    check(working(grants) == set(grants))
    return grants


def test_deletion():
    """a deleted member's access ends, and the admin can hand her keys and links to the project"""
    ann = Member('ann')
    grants = make_everything(ann)
    others = {'link': bob.share('ann'), 'key': reader('ann', *bob.make_bucket_key('bobs', 'ann'))}
    listed = command('keys', 'Default/ann', '--json')
    check(sorted((key['kind'], key['bucket'] or '', key['stops_with_maker']) for key in listed) == [
        ('bucket_key', 'ann', True), ('iam_key', '', False), ('share_links', 'ann', True), ('sync_key', 'ann', True),
        ('temp_url_key', '', True), ('temp_url_key', 'ann', True)])
    check(all(key['maker'] == 'ann' and key['project'] == 'team' and not key['suspended'] for key in listed))
    check(command('keys', '--json') == [] and command('keys', 'ann', '--json', '--project', admin.project) == [])
    by_admin('DELETE', '/users/' + ann.id)
    successor = Member('ann')
    del grants['password']
    check(working(grants) == STAYS and working(others) == set(others))
    check([key['maker_id'] for key in command('keys', '--json') if key['suspended']] == [ann.id] * 5)
    key = bob.listed_key('ann-uploader')
    check((key['MakerId'], key['MakerName'], key['Status'], key['SuspendedBy']) == (ann.id, 'ann', 'Inactive', 'maker'))
    fails('UnmodifiableEntity', bob.iam.update_access_key, UserName='ann-uploader', AccessKeyId=key['AccessKeyId'],
          Status='Active')
    check(command('hand-over', successor.name, '--json') == [] and working(grants) == STAYS)
    check(command('hand-over', ann.id).count('handed over') == 5)
    check(working(grants) == STAYS | HANDED and command('keys', '--json') == [])
    key = bob.listed_key('ann-uploader')
    check((key['MakerName'], key['HandedOver'], key['Status']) == ('ann', 'true', 'Active'))


def test_suspension():
    """access is suspended while a member is disabled, out of the project or a reader"""
    cat = Member('cat')
    grants = make_everything(cat)
    by_admin('DELETE', cat.grant)
    check(working(grants) == STAYS)
    by_admin('PUT', cat.grant.replace(roles['member'], roles['reader']))
    check(not working(grants) & HANDED)
    by_admin('PUT', cat.grant)
    check(working(grants) >= HANDED)
    by_admin('PATCH', '/users/' + cat.id, {'user': {'enabled': False}})
    check(working(grants) == STAYS)
    by_admin('PATCH', '/users/' + cat.id, {'user': {'enabled': True}})
    check(working(grants) == set(grants) - SESSIONS)


def test_makers():
    """a key has the maker whose rights made it, and only the admin lists and hands over"""
    dan = Member('dan')
    dan.make_bucket('dan')
    first = dan.make_bucket_key('rotating', 'dan')
    dan.iam.put_user_policy(UserName='rotating', PolicyName='p', PolicyDocument=policy('iam:CreateAccessKey'))
    second = service(cloud, 'iam', *first).create_access_key()['AccessKey']
    bob.make_bucket_key('joint', 'dan')
    grants = {'own successor': reader('dan', second['AccessKeyId'], second['SecretAccessKey']),
              "second key of Bob's user": reader('dan', *dan.make_key('joint')), 'link': dan.share('dan')}
    dan.swift(204, 'POST', '/dan', {'X-Container-Meta-Temp-URL-Key': 'k'})
    dan.swift(204, 'POST', '/dan', {'X-Container-Meta-Temp-URL-Key_maker': bob.id})
    grants['temporary URL'] = dan.link('dan', 'k')
    check('x-container-link-key' in dan.swift(204, 'HEAD', '/dan')[0])
    shown = bob.swift(204, 'HEAD', '/dan')[0]
    check('x-container-link-key' not in shown and dan.id not in str(shown))
    for path in 'keys', 'hand-over':
        check(not opens(lambda: request(f'http://127.0.0.1:{cloud.base + 11}/api/cluster/users/{path}', 'POST',
                                        {'user': dan.id}, dan.token)))
    check('no such user' in command('hand-over', 'nobody', want=1))
    check(working(grants) == set(grants))
    by_admin('DELETE', '/users/' + dan.id)
    check(working(grants) == set())


def test_new_bucket():
    """a new bucket of the same name is closed to the old bucket's keys and links"""
    def delete_by_swift(name):
        bob.swift(204, 'DELETE', f'/{name}/o')
        bob.swift(204, 'DELETE', '/' + name)

    for name, delete in ('by-s3', bob.delete_bucket), ('by-swift', delete_by_swift):
        keys = bob.make_bucket_key(name, name)   # Before its bucket.
        bob.make_bucket(name)
        link = presign(bob.s3, name)
        grants = {'key': reader(name, *keys), 'session': reader(name, *begin_session(keys)),
                  'share link': bob.share(name), 'presigned URL': lambda: fetch(link)}
        fails('BucketNotEmpty', bob.s3.delete_bucket, Bucket=name)
        check(working(grants) == set(grants) and bob.listed_key(name)['Status'] == 'Active')
        await_next_second()   # So that the signing, the deletion and the creation begin in one second.
        link, form = presign(bob.s3, name), bob.s3.generate_presigned_post(name, 'posted')
        grants['form'] = lambda: post_form(form['url'], form['fields'])
        delete(name)
        bob.make_bucket(name)
        check(fetch(presign(bob.s3, name))[0] == 200)
        check(working(grants) == set() and bob.listed_key(name)['SuspendedBy'] == 'bucket')
        check(opens(reader(name, *bob.make_key(name))))
        bob.iam.update_access_key(UserName=name, AccessKeyId=keys[0], Status='Active')
        check(opens(grants['key']))


def test_revocation():
    """revoking a bucket's links ends those that an S3 key signed, and no browser keeps a copy"""
    bob.make_bucket('revoked')
    bob.make_bucket('spared')
    bob.swift(204, 'POST', '/revoked', {'X-Container-Meta-Temp-URL-Key-2': 'k'})
    old = client(cloud, *bob.keys, signature_version='s3')
    links = presign(bob.s3, 'revoked'), presign(old, 'revoked'), presign(bob.s3, 'spared')
    grants = {'share link': bob.share('revoked'), 'temporary URL': bob.link('revoked', 'k'),
              'version 4': lambda: fetch(links[0]), 'version 2': lambda: fetch(links[1]),
              'other bucket': lambda: fetch(links[2])}
    check({attempt()[1].get('cache-control') for attempt in grants.values()} == {'no-store'})
    check(fetch(presign(bob.s3, 'revoked', ResponseCacheControl='max-age=9'))[1]['cache-control'] == 'max-age=9')
    bob.s3.put_object(Bucket='revoked', Key='o', CacheControl='max-age=999')
    check(grants['share link']()[1]['cache-control'] == 'no-store')
    link = bob.swift.path + temp_url(bob.swift, 'GET', '/revoked/o', 'k')
    for condition, status in ({'If-None-Match': '*'}, 304), ({'If-Match': 'other'}, 412):
        answer = fetch(link, headers=condition)
        check((answer[0], answer[1]['cache-control']) == (status, 'no-store'))
    form = bob.s3.generate_presigned_post('revoked', 'posted')
    grants['form'] = lambda: post_form(form['url'], form['fields'])
    bob.swift(400, 'POST', '/revoked', {'X-Container-Revoke-Links': 'no'})
    bob.swift(400, 'POST', '/revoked', {'X-Container-Link-Key': 'short'})
    check(working(grants) == set(grants))
    bob.swift(204, 'POST', '/revoked', {'X-Container-Revoke-Links': 'true'})
    check(fetch(presign(bob.s3, 'revoked'))[0] == 200 and opens(reader('revoked', *bob.keys)))
    check(working(grants) == {'other bucket'})


def test_sessions():
    """a session ends with the key that began it"""
    bob.make_bucket('sessions')
    keys = bob.make_iam_user('thief', S3_FULL)
    first = bob.make_role('first', 'user/thief')
    assumed = begin_session(keys, first)
    grants = {'session': reader('sessions', *begin_session(keys)), 'role': reader('sessions', *assumed),
              'chain': reader('sessions', *begin_session(assumed, bob.make_role('second', 'role/first')))}
    for status, expected in ('Inactive', set()), ('Active', set(grants)):
        bob.iam.update_access_key(UserName='thief', AccessKeyId=keys[0], Status=status)
        check(working(grants) == expected)
    bob.iam.delete_access_key(UserName='thief', AccessKeyId=keys[0])
    check(working(grants) == set())


def test_volume_transfer():
    """the key of a volume's transfer stops with the member who offered the volume"""
    def call(api, status, method, path, body=None):
        return api.ok(status, method, f'/v3/{api.project}{path}', body, service='volume')

    fay = Member('fay')
    giver, taker = Api(cloud, 'fay', 'fay', 'team'), Api(cloud)
    volume = call(giver, 202, 'POST', '/volumes', {'volume': {'size': 1}})['volume']['id']
    until('it is made', lambda: call(giver, 200, 'GET', '/volumes/' + volume)['volume']['status'] == 'available')
    transfer = call(giver, 202, 'POST', '/os-volume-transfer', {'transfer': {'volume_id': volume}})['transfer']
    for change, status in ('DELETE', 403), ('PUT', 202):
        by_admin(change, fay.grant)
        call(taker, status, 'POST', f'/os-volume-transfer/{transfer["id"]}/accept',
             {'accept': {'auth_key': transfer['auth_key']}})


def test_disabled_project():
    """a disabled project's public buckets and links are closed until it is enabled"""
    eve = Member('eve', 'closing')
    eve.make_bucket('eve')
    eve.s3.put_object_acl(Bucket='eve', Key='o', ACL='public-read')
    eve.swift(204, 'POST', '/eve', {'X-Container-Read': '.r:*'})
    grants = {'S3': lambda: fetch('/eve/o'), 'Swift': lambda: fetch(eve.swift.path + '/eve/o'),
              'link': eve.share('eve')}
    command('hand-over', 'eve')
    for enabled in False, True:
        by_admin('PATCH', '/projects/' + eve.project, {'project': {'enabled': enabled}})
        check(working(grants) == (set(grants) if enabled else set()))


report = Report()
with Cloud() as cloud:
    admin, nobody = Session(cloud), Client(cloud.base)
    roles = {role['name']: role['id'] for role in by_admin('GET', '/roles')['roles']}
    projects = {name: create('project', name=name) for name in ('team', 'closing')}
    outsider, bob = create('user', name='outsider', password='outsider'), Member('bob')
    add_realm(cloud, 'self', cloud.base + 1, REALM_KEY, '--all-projects')
    run_each(report, [test_deletion, test_suspension, test_makers, test_new_bucket, test_revocation, test_sessions,
                      test_volume_transfer, test_disabled_project])
report.exit()
