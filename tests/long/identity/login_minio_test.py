#!/usr/bin/env tests/python
"""The STS calls for company logins give the same rights as a real MinIO's, once ringstack-migrate has moved its
policies. Needs `tools/install-deps migration`."""
import contextlib
import time
from datetime import datetime

from testkit import aws
from testkit.cloud import Cloud, Report, check, until
from testkit.directory import BASE, PASSWORD, READER, Directory, group, person
from testkit.logins import Keys
from testkit.migration import TOOLS, Shell
from testkit.openid import CLIENT, SECRET, Provider, login_command

PLACES = ('red', 'note'), ('blue', 'note'), ('homes', 'ann/note'), ('homes', 'bob/note')
POLICIES = {'red': 'red/*', 'blue': 'blue/*', 'home': 'homes/${ldap:username}/*',
            'web-home': 'homes/${jwt:preferred_username}/*'}
ONLY_BLUE = aws.policy('s3:PutObject', 'arn:aws:s3:::blue/*')
ann, bob, cy = (person(name, 'secret') for name in ('ann', 'bob', 'cy'))
report = Report()


def outcome(server, action, **fields):
    keys = Keys(server, action, **fields)
    if keys.status != 200:
        return keys.status
    minutes = round((datetime.fromisoformat(keys.fields['Expiration']).timestamp() - time.time()) / 60)
    return minutes, keys.fields.get('SubjectFromWebIdentityToken'), [keys.writes(*place) for place in PLACES]


def compare(servers, action, **fields):
    theirs, ours = (outcome(server, action, **fields) for server in servers)
    check(theirs == ours, (fields, theirs, ours))
    return ours


def start_minio(stack, shell, ldap, provider):
    minio = shell.start_minio(
        stack, MINIO_IDENTITY_LDAP_SERVER_ADDR=f'127.0.0.1:{ldap.port}', MINIO_IDENTITY_LDAP_SERVER_INSECURE='on',
        MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN=READER, MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD=PASSWORD,
        MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN=BASE, MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER='(uid=%s)',
        MINIO_IDENTITY_LDAP_GROUP_SEARCH_BASE_DN=BASE, MINIO_IDENTITY_LDAP_GROUP_SEARCH_FILTER='(member=%d)',
        MINIO_IDENTITY_OPENID_CONFIG_URL=provider.issuer + '/.well-known/openid-configuration',
        MINIO_IDENTITY_OPENID_CLIENT_ID=CLIENT, MINIO_IDENTITY_OPENID_CLIENT_SECRET=SECRET)
    until('MinIO has read its settings', lambda: Keys(minio, 'LDAPIdentity').status == 400, 60)
    for name, resource in POLICIES.items():
        (shell.home / name).write_text(aws.policy(['s3:PutObject'], ['arn:aws:s3:::' + resource]))
        shell.run(f'mc admin policy create setup {name} {name}')
    shell.run(f'''mc mb setup/red setup/blue setup/homes
        mc idp ldap policy attach setup red --group 'cn=Red Team,{BASE}'
        mc idp ldap policy attach setup blue --group 'cn=blue,{BASE}'
        mc idp ldap policy attach setup home --user '{ann[0]}'
        mc admin cluster iam export setup
        mc admin cluster bucket export setup''')
    return minio


def everything(stack):
    cloud = stack.enter_context(Cloud('--no-compute'))
    ldap, provider, shell = stack.enter_context(Directory(cloud.dir)), Provider(), Shell(cloud)
    ldap.add(ann, bob, cy, group('Red Team', ann[0], bob[0]), group('blue', bob[0]))
    servers = start_minio(stack, shell, ldap, provider), cloud

    with report.test('ringstack-migrate carries the attachments over, or names them', essential=True):
        left = shell.run('ringstack-migrate minio-users setup-iam-info.zip', status=1)
        check(len([what for what in left if what.startswith('policies of')]) == 3, left)
        login_command(cloud.data, 'ldap', 'corp', '--url', ldap.tls_url, '--base-dn', BASE, '--ca-file', ldap.ca,
                      '--s3-project', 'admin').check_returncode()
        provider.set_up(cloud.data, 'sso', '--groups-claim', 'policy', '--s3-project', 'admin').check_returncode()
        for _ in range(2):
            left = shell.run('ringstack-migrate minio-users setup-iam-info.zip --ldap corp --oidc sso', status=1)
            check(left == ['part of policy consoleAdmin'] * len(left), shell.errors)
        shell.run('ringstack-migrate minio-buckets setup-bucket-metadata.zip')

    with report.test('AssumeRoleWithLDAPIdentity'):
        def by_password(name, password='secret', **more):
            return compare(servers, 'LDAPIdentity', LDAPUsername=name, LDAPPassword=password, **more)
        check(by_password('ann') == (60, None, [True, False, True, False]))
        check(by_password('BOB', as_query=True, DurationSeconds=7200) == (120, None, [True, True, False, False]))
        check(by_password('bob', Policy=ONLY_BLUE)[2] == [False, True, False, False])
        check(by_password('cy') == by_password('nobody') == by_password('ann', 'wrong') == 400)
        check(by_password('ann', '') == by_password('ann', DurationSeconds=10) == by_password('ann', Policy='{') == 400)

    with report.test('AssumeRoleWithWebIdentity without a role'):
        def by_token(claims, **more):
            token = provider.jwt({'sub': '1', 'preferred_username': 'ann', 'exp': int(time.time()) + 1800, **claims})
            return compare(servers, 'WebIdentity', WebIdentityToken=token, **more)
        check(by_token({'policy': ['red', 'web-home', 'unknown']}) == (30, '1', [True, False, True, False]))
        check(by_token({'policy': 'blue'}, as_query=True, DurationSeconds=7200)[0] == 120)
        check(by_token({'policy': 'readwrite'}, Policy=ONLY_BLUE)[2] == [False, True, False, False])
        for claims in {}, {'policy': 'unknown'}, {'policy': 'red', 'aud': 'wiki'}, {'policy': 'red', 'exp': 1}:
            check(by_token(claims) == 400)


if (TOOLS / 'minio').exists():
    with contextlib.ExitStack() as running:
        everything(running)
else:
    report.skip('company logins against MinIO', 'run tools/install-deps migration')
report.exit()
