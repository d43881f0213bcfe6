#!/usr/bin/env tests/python
"""A domain whose users and groups are those of a real slapd (docs/operations/logins.md)."""
import json
import signal

from testkit import aws, s3_client
from testkit.cloud import Cloud, Report, check, make_ca, until
from testkit.directory import BASE, PASSWORD, READER, Directory, group, person
from testkit.keystone import Session, keystone, password_auth
from testkit.logins import Holder, health, status_of
from testkit.openid import login_command

ALL, NONE = (True, True, True), (False, False, False)
ann, bob = person('Ann', 'ann secret', mail='ann@example.org'), person('bob', 'bob secret')


def set_up(*options, url=None, ca=None, password=PASSWORD, grace='10m'):
    return login_command(cloud.data, 'ldap', 'corp', '--url', url or ldap.tls_url, '--base-dn', BASE, '--bind-dn',
                         READER,
                         '--bind-password-file', '-', '--ca-file', ca or ldap.ca, '--interval', '1', '--grace', grace,
                         *options, secret=password)


def refused(done, why):
    check(done.returncode == 1 and why in done.stderr, done.stderr)


def log_in(name, password):
    auth = password_auth({'name': name, 'domain': {'name': 'corp'}}, password)
    return keystone(cloud, 'POST', '/auth/tokens', auth)[1]


def admin(method, path, body=None):
    return keystone(cloud, method, path, body, Session(cloud).token)[0]


def user_named(name):
    return next(iter(admin('GET', '/users?name=' + name)['users']), None)


def assume(sts, role):
    keys = sts.assume_role(RoleArn=role, RoleSessionName='mine')['Credentials']
    return aws.service(cloud, 'sts', keys['AccessKeyId'], keys['SecretAccessKey'], keys['SessionToken'])


def role_sessions(holder):
    """One that the user began, and one that this session began."""
    iam, sts = (aws.service(cloud, name, *holder.keys) for name in ('iam', 'sts'))
    trust = {'Effect': 'Allow', 'Action': 'sts:AssumeRole', 'Principal': {'AWS': sts.get_caller_identity()['Account']}}
    role = iam.create_role(RoleName='of-' + holder.user, AssumeRolePolicyDocument=json.dumps(
        {'Version': '2012-10-17', 'Statement': [trust]}))['Role']
    iam.put_role_policy(RoleName=role['RoleName'], PolicyName='chain', PolicyDocument=aws.policy('sts:AssumeRole'))
    first = assume(sts, role['Arn'])
    return first, assume(first, role['Arn'])


report = Report()
with Cloud('--no-compute') as cloud, Directory(cloud.dir) as ldap:
    ldap.add(ann, bob, group('inner', ann[0].upper(), 'cn=developers,' + BASE),
             group('developers', 'cn=inner, ' + BASE),
             (f'cn=unix,{BASE}', {'objectClass': 'posixGroup', 'cn': 'unix', 'gidNumber': 1, 'memberUid': 'bob'}),
             *(person(f'u{i}', 'x') for i in range(600)))

    with report.test('settings that cannot work are refused, and leave no domain'):
        make_ca(cloud.dir, 'other')
        refused(set_up(password='wrong'), 'Invalid credentials')
        refused(set_up(ca=cloud.dir + '/other.pem'), 'no TLS')
        refused(set_up(ca=cloud.dir + '/other.pem', url=ldap.url), 'no TLS')
        refused(set_up(url=ldap.tls_url.replace('127.0.0.1', '127.0.0.2')), 'does not accept')
        refused(set_up(url=ldap.tls_url.replace('127.0.0.1', 'localhost')), 'no TLS')
        refused(set_up(url='127.0.0.1'), 'URLs such as')
        refused(set_up('--user-filter', '(uid=nobody)'), 'no user was found')
        refused(set_up('--user-filter', '(uid='), 'Bad search filter')
        refused(set_up('--group-filter', '(cn=nothing)'), 'no group was found')
        refused(set_up('--grant', 'missing=demo:member'), "no group whose cn is 'missing'")
        refused(set_up('--grant', 'unix=missing:member'), "no project 'missing'")
        check(admin('GET', '/domains?name=corp')['domains'] == [])

    with report.test('one command brings users, nested groups and roles, past a dead server', essential=True):
        done = set_up('--url', ldap.url, '--grant', 'developers=demo:member', '--grant', 'unix=Default/demo:member',
                      url=f'ldaps://127.0.0.1:{ldap.port + 2}')
        check(done.returncode == 0 and '602 users and 3 groups' in done.stdout, done.stdout + done.stderr)
        anns = Holder(cloud, log_in('ANN', 'ann secret'), 'demo')
        bobs = Holder(cloud, log_in('bob', 'bob secret'), 'demo')
        bucket_key_works = anns.make_bucket_key()
        check(anns.roles == {'member', 'reader'} and anns.works() == bobs.works() == ALL)
        check(user_named('ann')['email'] == 'ann@example.org')
        check(PASSWORD not in cloud.log() + login_command(cloud.data, 'list', '--json').stdout)

    with report.test('only the password in the directory counts'):
        for password in ('wrong', '', '\0', PASSWORD):
            check(status_of(log_in, 'ann', password) in (400, 401), password)
        check(status_of(admin, 'PATCH', '/users/' + anns.user, {'user': {'password': 'local'}}) == 403)
        change = {'user': {'original_password': 'ann secret', 'password': 'local'}}
        check(status_of(keystone, cloud, 'POST', f'/users/{anns.user}/password', change) == 403)
        member = '/groups/%s/users/%s' % (admin('GET', '/groups?name=developers')['groups'][0]['id'], anns.user)
        check(status_of(admin, 'DELETE', member) == 403)

    with report.test('a disabled user loses tokens and keys; enabled again, it has its keys but not its tokens'):
        ended, others = role_sessions(anns), role_sessions(bobs)
        check(all(session.get_caller_identity() for session in ended))
        for name, off, on in (('userAccountControl', 514, 512), ('shadowExpire', 1, -1)):
            ldap.set(ann[0], name, off)
            check(status_of(log_in, 'ann', 'ann secret') == 401)
            until('all is refused', lambda: anns.works() == NONE, 60)
            check(not user_named('ann')['enabled'] and bobs.works() == ALL and not bucket_key_works())
            ldap.set(ann[0], name, on)
            until('the keys are back', lambda: anns.works() == (False, True, True), 60)
            check(bucket_key_works())
            for session in ended:
                s3_client.fails(403, session.get_caller_identity)
            check(all(session.get_caller_identity() for session in others))
        anns = Holder(cloud, log_in('ann', 'ann secret'), 'demo')

    with report.test("an entry that copies a uid or a group's name gets nothing by it"):
        twin = f'cn=twin,{BASE}', {'objectClass': 'inetOrgPerson', 'cn': 'twin', 'sn': 'twin', 'uid': 'bob'}
        other = f'cn=developers,{twin[0]}', group('developers', twin[0])[1]
        members = '/groups/%s/users' % admin('GET', '/groups?name=unix')['groups'][0]['id']
        ldap.add(twin, other)
        until('the uid stands for nobody', lambda: admin('GET', members)['users'] == [], 60)
        refused(set_up('--grant', 'developers=demo:admin'), 'several groups')
        ldap.delete(other[0])
        ldap.delete(twin[0])
        until('its owner is back', lambda: bobs.works() == ALL, 60)

    with report.test('a renamed user keeps its roles, and a new one of its old name does not get its keys'):
        ldap.change(f'dn: {bob[0]}\nchangetype: modrdn\nnewrdn: uid=rob\ndeleteoldrdn: 1\n')
        ldap.set(f'cn=unix,{BASE}', 'memberUid', 'rob')
        ldap.add(person('bob', 'another'))
        until('both are there', lambda: user_named('rob') and user_named('bob') and bobs.works() == ALL, 60)
        check(user_named('rob')['id'] == bobs.user != user_named('bob')['id'] and log_in('bob', 'another'))
        ldap.delete(f'uid=rob,{BASE}')
        until('the deleted one is refused', lambda: bobs.works() == NONE, 60)
        check('602 users and 3 groups' in login_command(cloud.data, 'list').stdout)

    with report.test('names, groups and expiry are matched as the directory and SSSD do'):
        ldap.add(person('Özil', 'secret', shadowExpire=0), person('eve', 'secret', gidNumber=1),
                 person('Kim', 'secret'), person('Rene\u0301', 'secret'),
                 (f'uid=sam,{BASE}', {**person('sam', 'secret')[1], 'uid': ['samuel', 'sam']}),
                 (f'cn=Équipe  A,{BASE}', {'objectClass': 'groupOfUniqueNames', 'cn': 'Équipe  A',
                                           'uniqueMember': [f"UID=öZIL,{BASE}#'01'B", f'uid=ren\u00e9,{BASE}']}))
        ldap.change(f'dn: cn=unix,{BASE}\nchangetype: modify\nadd: memberUid\nmemberUid: samuel\nmemberUid: kim\n')
        check(set_up('--grant', 'équipe a=demo:member').returncode == 0)
        for name in 'öZIL', 'O\u0308zil', 'Ren\u00e9', 'eve', 'samuel', 'CORP\\sam':
            check('member' in Holder(cloud, log_in(name, 'secret'), 'demo').roles, name)
        check(status_of(Holder, cloud, log_in('kim', 'secret'), 'demo') == 401 and user_named('sam'))
        for name in '*', 'ev*', 'eve)(uid=*':
            check(status_of(log_in, name, 'secret') == 401, name)

    with report.test('a trial shows attributes, groups and roles, or the step that fails'):
        def trial(name, password):
            return login_command(cloud.data, 'test', 'corp', '--user', name, '--password-file', '-', secret=password)
        done = trial('ann', 'ann secret')
        check(done.returncode == 0 and 'ann@example.org' in done.stdout and 'inner' in done.stdout, done)
        check('member on project Default/demo, by the group developers' in done.stdout, done)
        ldap.set(f'uid=eve,{BASE}', 'shadowExpire', 1)
        for name, failure in ('ann', 'Invalid credentials'), ('nobody', 'no entry'), ('eve', 'shadowExpire disables'):
            done = trial(name, 'wrong')
            check(done.returncode == 1 and 'FAILED' in done.stdout and failure in done.stdout, done)

    with report.test('a user who was moved logs in before the next reading'):
        check(set_up('--interval', '60').returncode == 0)
        ldap.add((f'ou=sales,{BASE}', {'objectClass': 'organizationalUnit', 'ou': 'sales'}))
        ldap.change(f'dn: uid=u1,{BASE}\nchangetype: modrdn\nnewrdn: uid=u1\ndeleteoldrdn: 1\n'
                    f'newsuperior: ou=sales,{BASE}\n')
        check(log_in('u1', 'x') and status_of(log_in, 'u1', 'wrong') == 401)
        ldap.delete(f'uid=u2,{BASE}')
        ldap.add(person('u2', 'x'))
        check(status_of(log_in, 'u2', 'x') == 503)
        check(set_up().returncode == 0 and log_in('u2', 'x'))

    with report.test('leaving a group ends its roles'):
        ldap.set(f'cn=inner,{BASE}', 'member', READER)
        until('all is refused', lambda: anns.works() == NONE, 60)
        ldap.set(f'cn=inner,{BASE}', 'member', ann[0])
        until('all is back', lambda: anns.works() == ALL, 60)

    with report.test('while the directory hangs, its users run out, health says so, and the admin works'):
        check(set_up(grace='4').returncode == 0)
        ldap.process.send_signal(signal.SIGSTOP)
        check(status_of(log_in, 'ann', 'ann secret') == 503)
        until('all is refused', lambda: anns.works() == NONE, 60)
        check(json.loads(login_command(cloud.data, 'list', '--json').stdout)['directories'][0]['locked_out'])
        until('health names it', lambda: 'directory of domain corp' in health(cloud), 60)
        check(Session(cloud).token and bucket_key_works())
        ldap.process.send_signal(signal.SIGCONT)
        until('all is back', lambda: anns.works() == ALL, 60)

    with report.test('it outlives a crash, and its removal locks its users out'):
        check(set_up().returncode == 0)
        cloud.process.kill()
        cloud.start()
        check(log_in('ann', 'ann secret') and anns.works() == ALL)
        check('give --force to lock out' in login_command(cloud.data, 'remove', 'corp').stderr)
        check(login_command(cloud.data, 'remove', '--force', 'corp').returncode == 0)
        check(anns.works() == NONE and status_of(log_in, 'ann', 'ann secret') == 401 and not bucket_key_works())
        refused(login_command(cloud.data, 'remove', 'corp'), 'no login')
report.exit()
