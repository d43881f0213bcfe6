#!/usr/bin/env tests/python
"""S3 keys from a company login, with the policies of the user's groups (docs/operations/logins.md)."""
import json
import zipfile

from testkit import aws
from testkit.cloud import Cloud, Report, check, until
from testkit.directory import BASE, PASSWORD, READER, Directory, group, person
from testkit.keystone import Session, keystone
from testkit.logins import Keys, health, status_of
from testkit.migration import Shell
from testkit.openid import Provider, login_command
from testkit.s3_client import clients, fails

PATH = '/company-login/'
ann, bob, cy = (person(name, name + ' secret') for name in ('ann', 'bob', 'cy'))


def set_up(name, *options):
    done = login_command(cloud.data, 'ldap', name, '--url', ldap.tls_url, '--base-dn', BASE, '--bind-dn', READER,
                         '--bind-password-file', '-', '--ca-file', ldap.ca, '--interval', '1', *options,
                         secret=PASSWORD)
    check(done.returncode == 0, done.stderr)


def by_password(name, **more):
    password = name.split('\\')[-1] + ' secret'
    return Keys(cloud, 'LDAPIdentity', **{'LDAPUsername': name, 'LDAPPassword': password, **more})


def by_token(claims, **more):
    return Keys(cloud, 'WebIdentity', WebIdentityToken=provider.jwt(claims), **more)


def refused(keys, why):
    check(keys.status == 400 and why in keys.text, keys.text)


def attach(name, resource, effect='Allow'):
    demo.iam.create_group(GroupName=name, Path=PATH)
    demo.iam.put_group_policy(GroupName=name, PolicyName='p', PolicyDocument=aws.policy(
        's3:*', ['arn:aws:s3:::' + resource, f'arn:aws:s3:::{resource}/*'], effect))


def deny_if(key, value):
    return aws.policy('s3:*', effect='Deny', Condition={'ForAnyValue:StringEquals': {key: value}})


def put_deny(name, key, value):
    demo.iam.put_group_policy(GroupName=name, PolicyName='if', PolicyDocument=deny_if(key, value))


def rename(dn, rdn):
    ldap.change(f'dn: {dn}\nchangetype: modrdn\nnewrdn: {rdn}\ndeleteoldrdn: 1\n')


report = Report()
with Cloud('--no-compute') as cloud, Directory(cloud.dir) as ldap:
    ldap.add(ann, bob, cy, group('Red Team', ann[0], bob[0]), group('blue', bob[0]))
    other, demo = (aws.Account(cloud, s3) for s3 in clients(cloud)[:2])
    provider = Provider()
    for bucket in 'red', 'blue', 'homes':
        demo.s3.create_bucket(Bucket=bucket)

    with report.test('a group that could have no members is refused', essential=True):
        set_up('corp')
        refused(by_password('ann'), '--s3-project')
        set_up('corp', '--s3-project', 'demo')
        fails('InvalidInput', other.iam.create_group, GroupName='blue@corp', Path=PATH)
        for name in 'blue', 'blue@other', 'green@corp', 'BLUE@corp', 'ann@corp', 'blue@corp+user':
            fails('InvalidInput', demo.iam.create_group, GroupName=name, Path=PATH)

    with report.test("a directory's team gets its bucket and no other", essential=True):
        attach('Red+Team@corp', 'red')
        attach('blue@corp', 'blue')
        attach('ann@corp+user', 'homes/${ldap:username}')
        anns, bobs = by_password('ann'), by_password('bob', as_query=True)
        check([keys.writes(bucket) for keys in (anns, bobs) for bucket in ('red', 'blue')] == [True, False, True, True])
        check(anns.writes('homes', 'ann/note') and not anns.writes('homes', 'bob/note'))
        check([bucket['Name'] for bucket in anns.s3.list_buckets()['Buckets']] == ['red'])
        check('corp/ann' in aws.service(cloud, 'sts', *anns.keys).get_caller_identity()['Arn'])
        fails('AccessDenied', aws.service(cloud, 'iam', *anns.keys).create_access_key)
        check('Red+Team@corp' in login_command(cloud.data, 'test', 'corp', '--user', 'bob').stdout)
        check('bob+secret' not in cloud.log())

    with report.test('wrong requests get no keys'):
        refused(by_password('cy'), 'no policy')
        refused(by_password('ann', LDAPPassword='wrong'), 'wrong user or password')
        refused(by_password('nobody'), 'wrong user or password')
        refused(by_password('ann', LDAPPassword=''), 'MissingParameter')
        refused(by_password('ann', DurationSeconds=10), 'DurationSeconds')

    with report.test("a session policy limits, and a policy for an IAM user of the same name gives nothing"):
        limited = by_password('bob', Policy=aws.policy('s3:PutObject', ['arn:aws:s3:::blue/*', 'arn:aws:s3:::homes/*']))
        check([limited.writes(bucket) for bucket in ('red', 'blue', 'homes')] == [False, True, False])
        demo.s3.put_bucket_policy(Bucket='blue', Policy=aws.policy(
            's3:*', 'arn:aws:s3:::blue/*', Principal={'AWS': demo.user('ann')[0]}))
        check(not anns.writes('blue'))

    with report.test("a bucket policy binds a login by each of its names, within the session's policy"):
        caller = aws.service(cloud, 'sts', *bobs.keys).get_caller_identity()
        for name in caller['Arn'], caller['UserId'], f'arn:aws:iam::{demo.id}:user/{caller["UserId"]}', '*':
            demo.s3.put_bucket_policy(Bucket='red', Policy=aws.policy(
                's3:PutObject', 'arn:aws:s3:::red/*', 'Deny', Principal={'AWS': name}))
            check(not bobs.writes('red') and anns.writes('red') == (name != '*'), name)
            demo.s3.put_bucket_policy(Bucket='homes', Policy=aws.policy(
                's3:PutObject', 'arn:aws:s3:::homes/*', Principal={'AWS': name}))
            only_blue = by_password('bob', Policy=aws.policy('s3:PutObject', 'arn:aws:s3:::blue/*'))
            check(bobs.writes('homes') and not only_blue.writes('homes'), name)
        for bucket in 'red', 'homes':
            demo.s3.delete_bucket_policy(Bucket=bucket)

    with report.test('a Deny on a DN binds in any spelling, and one on a key without a value is refused or named'):
        put_deny('Red+Team@corp', 'ldap:groups', 'CN=Blue, ' + BASE.upper())
        check(anns.writes('red') and not bobs.writes('red'))
        for key, value in ('ldap:groups', 'blue'), ('jwt:groups', 'blue'), ('idp.example:groups', 'blue'):
            fails('MalformedPolicyDocument', put_deny, name='Red+Team@corp', key=key, value=value)
        demo.iam.delete_group_policy(GroupName='Red+Team@corp', PolicyName='if')
        document = deny_if('ldap:username', 'ann')
        fails('MalformedPolicyDocument', demo.iam.put_user_policy, UserName='ann', PolicyName='if',
              PolicyDocument=document)
        managed = demo.iam.create_policy(PolicyName='by-name', PolicyDocument=document)['Policy']['Arn']
        demo.iam.attach_user_policy(UserName='ann', PolicyArn=managed)
        until('health names it', lambda: 'user/ann, policy by-name' in health(cloud), 60)
        demo.iam.detach_user_policy(UserName='ann', PolicyArn=managed)

    with report.test('a Deny outlasts a change of case, and the domain keeps its name'):
        ldap.add(group('temps', ann[0]))
        set_up('corp', '--s3-project', 'demo')
        attach('temps@corp', 'red', 'Deny')
        rename(f'cn=temps,{BASE}', 'cn=Temps')
        until('health names the group', lambda: 'temps@corp' in health(cloud), 60)
        check(not anns.writes('red') and bobs.writes('red'))
        ldap.delete(f'cn=Temps,{BASE}')
        until('the Deny ends with its group', lambda: anns.writes('red'), 60)
        token = Session(cloud).token
        domain = keystone(cloud, 'GET', '/domains?name=corp', token=token)[0]['domains'][0]['id']
        check(status_of(keystone, cloud, 'PATCH', '/domains/' + domain, {'domain': {'name': 'acme'}}, token) == 409)

    with report.test('a name that several groups have is refused'):
        ldap.add((f'ou=lab,{BASE}', {'objectClass': 'organizationalUnit', 'ou': 'lab'}), group('twin', ann[0]),
                 (f'cn=twin,ou=lab,{BASE}', group('twin', bob[0])[1]))
        set_up('corp', '--s3-project', 'demo')
        check('Several groups' in str(fails('InvalidInput', demo.iam.create_group, GroupName='twin@corp', Path=PATH)))

    with report.test('open sessions follow the directory, also through a role'):
        role = demo.iam.create_role(RoleName='r', AssumeRolePolicyDocument=json.dumps({
            'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 'sts:AssumeRole',
                                                    'Principal': {'AWS': demo.id}}]}))['Role']['Arn']
        sts = aws.service(cloud, 'sts', *anns.keys)
        fails('AccessDenied', sts.assume_role, RoleArn=role, RoleSessionName='me')
        demo.iam.put_group_policy(GroupName='ann@corp+user', PolicyName='r', PolicyDocument=aws.policy('sts:*'))
        got = sts.assume_role(RoleArn=role, RoleSessionName='me')['Credentials']
        as_role = aws.service(cloud, 'sts', got['AccessKeyId'], got['SecretAccessKey'], got['SessionToken'])
        check(as_role.get_caller_identity())
        ldap.set(f'cn=blue,{BASE}', 'member', cy[0])
        ldap.set(ann[0], 'userAccountControl', 514)
        until('both are refused', lambda: not bobs.writes('blue') and not anns.writes('red'), 60)
        fails(403, as_role.get_caller_identity)
        check(bobs.writes('red') and by_password('cy').writes('blue'))

    with report.test('with two directories the name says which'):
        set_up('lab', '--s3-project', 'demo')
        refused(by_password('bob'), 'several directories')
        refused(by_password('lab\\bob'), 'no policy')
        check(by_password('corp\\bob').writes('red'))
        set_up('corp')
        check(not bobs.writes('red'))

    with report.test("a provider's team gets its bucket without a role"):
        dee = {'sub': '1', 'preferred_username': 'dee', 'groups': ['red', 'unknown']}
        refused(by_token(dee), '--s3-project')
        check(provider.set_up(cloud.data, 'sso', '--s3-project', 'demo').returncode == 0)
        attach('red@sso', 'red')
        attach('=2Fpeople@sso', 'homes/${jwt:preferred_username}')
        attach('interns@sso', '*', 'Deny')
        dees = by_token({**dee, 'groups': ['red', '/people']})
        check(dees.fields['SubjectFromWebIdentityToken'] == '1' and dees.writes('red') and not dees.writes('blue'))
        check(dees.writes('homes', 'dee/note') and not dees.writes('homes', 'ann/note'))
        check(not by_token({'sub': '2', 'groups': ['red', 'interns']}).writes('red'))
        refused(by_token({'sub': '3', 'groups': ['RED']}), 'no policy')
        refused(by_token({**dee, 'aud': 'wiki'}), 'another client')
        refused(by_token({'sub': '1'}), 'no rule')
        check(dees.writes('red'))
        check(by_token({**dee, 'groups': ['/people']}).status == 200 and not dees.writes('red'))

    with report.test("a provider's Denys bind or are refused, and an empty list of groups ends earlier keys"):
        for name in '=2finterns@sso', 'a=b@sso', 'a=41@sso', 'c++@sso':
            fails('InvalidInput', demo.iam.create_group, GroupName=name, Path=PATH)
        check(not by_token({'sub': '2', 'groups': ['red', 'Interns']}).writes('red'))
        put_deny('red@sso', provider.issuer.split('://')[1] + ':groups', 'guests')
        check(not by_token({'sub': '2', 'groups': ['red', 'guests']}).writes('red'))
        fails('MalformedPolicyDocument', put_deny, name='red@sso', key='ldap:username', value='dee')
        demo.iam.delete_group_policy(GroupName='red@sso', PolicyName='if')
        earlier = by_token({'sub': '2', 'groups': ['red']})
        check(earlier.writes('red'))
        refused(by_token({'sub': '2', 'groups': []}), 'no rule')
        check(not earlier.writes('red'))

    with report.test('keys need all groups, since one may carry a Deny'):
        domain = {'name': 'sso'}
        keystone(cloud, 'PATCH', '/OS-FEDERATION/mappings/sso', {'mapping': {'rules': [
            {'remote': [{'type': 'sub'}], 'local': [{'group': {'name': 'red', 'domain': domain}}]},
            {'remote': [{'type': 'groups'}], 'local': [{'groups': '{0}', 'domain': domain}]}]}}, Session(cloud).token)
        withheld = {'sub': '5', '_claim_names': {'groups': 'src1'}}
        for _ in range(2):
            refused(by_token(withheld), "all of the user's groups")
        check(by_token({'sub': '5', 'groups': ['other']}).writes('red') and by_token(withheld).writes('red'))
        interns = by_token({'sub': '5', 'groups': ['interns']})
        for claims in withheld, {'sub': '5'}:
            check(not by_token(claims).writes('red') and not interns.writes('red'), claims)
        check(by_token({'sub': '6'}).writes('red'))

    with report.test("MinIO's attachments get members only with every Deny, and name the same user"):
        shell, export = Shell(cloud), {
            'policies': {name: json.loads(document) for name, document in {
                'home': aws.policy('s3:PutObject', 'arn:aws:s3:::moved/${aws:username}/*'),
                'never': aws.policy('s3:PutObject', 'arn:aws:s3:::moved/*/secret', 'Deny')}.items()},
            'group_mappings': {f'cn=blue,{BASE}': {'policy': 'home'}, f'cn=late,{BASE}': {'policy': 'never'}}}
        with zipfile.ZipFile(shell.home / 'iam.zip', 'w') as archive:
            for name, content in export.items():
                archive.writestr(name + '.json', json.dumps(content))
        set_up('corp', '--s3-project', 'admin')
        command = 'ringstack-migrate minio-users iam.zip --ldap corp'
        check('members of group blue@corp' in shell.run(command, status=1), shell.errors)
        refused(by_password('corp\\cy'), 'no policy')
        ldap.add(group('late', cy[0]))
        set_up('corp', '--s3-project', 'admin')
        other.s3.create_bucket(Bucket='moved')
        shell.run(command)
        cys = by_password('corp\\cy')
        check([cys.writes('moved', key) for key in ('cy/note', 'cy/secret', 'bob/note')] == [True, False, False])
        check(provider.set_up(cloud.data, 'sso', '--s3-project', 'admin').returncode == 0)
        check('part of policy home' in shell.run(command + ' --oidc sso', status=1), shell.errors)
        fails('NoSuchEntity', other.iam.get_group, GroupName='home@sso')

    with report.test('the next login of a name inherits nothing'):
        check(provider.set_up(cloud.data, 'sso', '--grant', 'red=demo:member').returncode == 0)
        for name in 'sso', 'corp':
            check(login_command(cloud.data, 'remove', '--force', name).returncode == 0)
        check(demo.iam.list_groups(PathPrefix=PATH)['Groups'] == [])
        token = Session(cloud).token
        check(keystone(cloud, 'GET', '/OS-FEDERATION/mappings', token=token)[0]['mappings'] == [])
        check(keystone(cloud, 'GET', '/groups?name=red', token=token)[0]['groups'] == [])
report.exit()
