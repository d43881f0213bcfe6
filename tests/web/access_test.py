#!/usr/bin/env tests/python
"""S3 access: keys, IAM users, groups and policies, and the test of a key. Also a new team, by form and by command."""
import json
import os
import signal
import subprocess
import urllib.request

from harness import Api, awkward, check, main
from objects_page import Container, share
from tenant import REFUSE_CHANGE, create
from testkit.aws import S3_FULL, policy, service
from testkit.cloud import PASSWORD, PROGRAM
from testkit.s3_client import client, fails

GIB = 1 << 30
# The first new user waits for release(). The network is then down for the first deletion.
HOLD_USERS_AND_CUT = '''const send = window.fetch, held = new Promise(resolve => window.release = resolve)
window.fetch = async (url, options) => {
    if (options?.method === 'POST' && url.endsWith('/users')) await held
    if (options?.method !== 'DELETE') return send(url, options)
    window.fetch = send
    throw new TypeError()
}'''


def root_clients(site):
    """Of IAM and S3."""
    path = f'/users/{site.api.user}/credentials/OS-EC2'
    key = site.api.call('POST', 'identity', path, {'tenant_id': site.api.project})['credential']
    s3 = client(site.cloud, key['access'], key['secret'])
    s3.keys = key['access'], key['secret']
    return service(site.cloud, 'iam', *s3.keys), s3


def refuse(browser, request, action='(?!List)'):
    """Sends the form, whose change of this number is refused. IAM also reads by POST."""
    reads = f'!/Action={action}/.test(options?.body)'
    browser.js(REFUSE_CHANGE.replace("(options?.method ?? 'GET') === 'GET'", reads), request)
    browser.send()
    browser.sees(f'Change {request} is refused.')


def shown_key(site):
    """The ID of the key in the dialog, and a client with it."""
    site.browser.sees('Secret key')
    access, secret = site.browser.js("""return ['Access key', 'Secret key'].map(name => [...document.querySelectorAll(
        'dialog dt')].find(term => term.textContent === name).nextSibling.querySelector('code').textContent)""")
    site.browser.dismiss()
    return access, client(site.cloud, access, secret)


def verdict(browser, **values):
    browser.fill(**values)
    browser.click('Test', 'form button')
    return browser.find('.access-test section').text


def key_for_a_folder(site):
    """The way of a new member: a policy from the form, a key with it, and the test of that key."""
    browser, (iam, s3), label = site.browser, root_clients(site), awkward('nightly')
    for bucket in 'reports', 'wages':
        s3.create_bucket(Bucket=bucket)
    kms_key = service(site.cloud, 'kms', *s3.keys).create_key()['KeyMetadata']['Arn']
    s3.put_bucket_encryption(Bucket='reports', ServerSideEncryptionConfiguration={'Rules': [
        {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': kms_key}}]})
    browser.open('iam')
    create(browser, '@iam.create', name='inbox', usual='upload and delete', buckets=['reports'],
           folder='s3://reports/in*/* ')
    browser.open('iam-keys')
    browser.press('@accessKeys.create')
    browser.fill(keyName=label, name='robot', policies=['AmazonS3FullAccess'])
    refuse(browser, 4)
    fails('NoSuchEntity', iam.get_user, UserName='robot')
    browser.fill(policies=['inbox'])
    browser.submit()
    browser.fill(client='rclone')
    settings = browser.find('dialog .copy.block code').get_attribute('textContent')
    access, robot = shown_key(site)
    browser.row_says(label, 'none recorded')
    upload = 'echo a >a; rclone copyto a "$(rclone listremotes)reports/in*/a"'
    done = subprocess.run(['bash', '-ec', settings + upload], cwd=site.cloud.dir, capture_output=True, check=False,
                          env={'HOME': site.cloud.dir, 'PATH': '/usr/bin:/bin'})
    check((done.returncode, done.stdout) == (0, b'reports/\n'), done)
    check([o['Key'] for o in robot.list_objects_v2(Bucket='reports', Prefix='in*/')['Contents']] == ['in*/a'])
    for bucket, name in ('reports', 'inner/a'), ('wages', 'in*/a'):
        fails('AccessDenied', robot.put_object, Bucket=bucket, Key=name, Body=b'')
    fails('AccessDenied', robot.list_objects_v2, Bucket='reports')
    browser.until('the last use', lambda: 'none recorded' not in browser.row(label).text)
    check('robot' in browser.row(label).text and site.user('member')[0] in browser.row(label).text)
    browser.audit('iam-keys')

    browser.act(label, '@accessKeys.test')
    said = verdict(browser, action='Upload', bucket='reports', object='in*/b')
    check('Allowed' in said and 'Policy inbox, statement 1' in said and '"s3:PutObject"' in said, said)
    check('KMS key' in said)
    browser.audit('iam-test')
    check('No statement allows it' in verdict(browser, object='inner/b'))
    home = {'StringEquals': {'s3:prefix': '', 's3:delimiter': '/'}}
    iam.put_user_policy(UserName='robot', PolicyName='top', PolicyDocument=policy('s3:ListBucket', Condition=home))
    check('Allowed' in verdict(browser, action='List', object=''))
    iam.put_user_policy(UserName='robot', PolicyName='keep', PolicyDocument=policy('s3:Delete*', effect='Deny'))
    said = verdict(browser, action='Another', actionName='s3:DeleteObject', object='in*/a')
    check('Denied' in said and 'Inline policy keep, statement 1' in said, said)
    fails('AccessDenied', robot.delete_object, Bucket='reports', Key='in*/a')

    browser.open('iam-keys')
    browser.act(label, '@accessKeys.rename')
    browser.fill(keyName='renamed')
    browser.submit()
    browser.act('renamed', '@accessKeys.deactivate')
    browser.confirm('renamed')
    fails('InvalidAccessKeyId', robot.get_object, Bucket='reports', Key='in*/a')
    browser.act('renamed', '@accessKeys.activate')
    site.until('active', lambda: iam.list_access_keys(UserName='robot')['AccessKeyMetadata'][0]['Status'] == 'Active')
    robot.get_object(Bucket='reports', Key='in*/a')
    browser.act('renamed', '@accessKeys.delete')
    browser.confirm('renamed')
    fails('NoSuchEntity', iam.get_access_key_last_used, AccessKeyId=access)


def link_after_a_disabled_key(site):
    browser, box = site.browser, Container(site, 'linked')
    box.put('file')
    box.deny_deletion()
    browser.open('account')
    browser.press('@s3keys.create')
    access, _ = shown_key(site)
    browser.act(access, '@accessKeys.deactivate')
    browser.confirm(access)
    box.show()
    with urllib.request.urlopen(share(browser, 'file')) as answer:
        check(answer.read() == b'file')


def users_and_groups(site):
    browser, (iam, _) = site.browser, root_clients(site)
    browser.open('iam-groups')
    browser.press('@iamHolders.create')
    browser.fill(name='staff', policies=['AdministratorAccess', 'AmazonS3FullAccess'])
    refuse(browser, 3)
    browser.fill(policies=['AmazonS3ReadOnlyAccess'])
    browser.submit()
    check(len(iam.list_attached_group_policies(GroupName='staff')['AttachedPolicies']) == 1)
    browser.audit('iam-groups')
    iam.create_group(GroupName='brief')
    browser.open('iam-users')
    browser.press('@iamHolders.create')
    browser.fill(name='ann', policies=['AmazonS3FullAccess'], groups=['brief'])
    iam.delete_group(GroupName='brief')
    browser.send()
    browser.find('dialog .trouble')
    fails('NoSuchEntity', iam.get_user, UserName='ann')
    browser.fill(policies=[], groups=['staff'])
    browser.submit()
    check(not iam.list_attached_user_policies(UserName='ann')['AttachedPolicies'], 'the first attempt left a policy')
    browser.audit('iam-users')

    iam.put_user_policy(UserName='ann', PolicyName='own', PolicyDocument=policy('s3:PutObject'))
    browser.click('ann')
    create(browser, '@iamHolders.createKey', keyName='laptop')
    access, ann = shown_key(site)
    ann.list_buckets()
    create(browser, '@iamHolders.attach', policy='AmazonS3FullAccess')
    check([p['PolicyArn'] for p in iam.list_attached_user_policies(UserName='ann')['AttachedPolicies']] == [S3_FULL])
    browser.act('AmazonS3FullAccess', '@iamHolders.viewPolicy')
    browser.sees('"s3:*"')
    browser.dismiss()
    browser.audit('iam-user')
    browser.act('AmazonS3FullAccess', '@iamHolders.detach')
    browser.confirm('AmazonS3FullAccess')
    browser.act('own', '@iamHolders.editInline')
    browser.fill(policy=policy('s3:DeleteObject'))
    browser.submit()
    check('DeleteObject' in str(iam.get_user_policy(UserName='ann', PolicyName='own')))
    browser.act('own', '@iamHolders.deleteInline')
    browser.confirm('own')
    browser.act('staff', '@iamHolders.leave')
    browser.confirm('staff')
    fails('AccessDenied', ann.get_bucket_location, Bucket='reports')
    create(browser, '@iamHolders.join', partner='staff')
    check([user['UserName'] for user in iam.get_group(GroupName='staff')['Users']] == ['ann'])
    browser.act(None, '@iamHolders.delete')
    browser.confirm('ann', access, 'Membership of ann in staff')
    browser.find('h1', 'IAM users')
    fails('InvalidAccessKeyId', ann.list_buckets)
    browser.open('iam-groups')
    browser.act('staff', '@iamHolders.delete')
    browser.confirm('staff')
    fails('NoSuchEntity', iam.get_group, GroupName='staff')


def policy_editor(site):
    browser, (iam, _), text = site.browser, root_clients(site), policy('s3:*', effect='Deny')
    iam.create_user(UserName='bob')
    browser.open('iam')
    browser.press('@iam.create')
    browser.fill(name='written', usual='JSON', policy='{\n"Statement": [}')
    browser.sees('line 2')
    browser.fill(policy=policy('s3:GetObjekt'))
    browser.sees('Statement 1: this cloud has no action s3:GetObjekt')
    browser.fill(policy='\ufeff' + text.replace(' ', '\u00a0').replace('"', '”'))
    browser.submit()
    arn, = (p['Arn'] for p in iam.list_policies(Scope='Local')['Policies'] if p['PolicyName'] == 'written')
    for _ in range(4):
        iam.create_policy_version(PolicyArn=arn, PolicyDocument=text, SetAsDefault=True)
    browser.act('written', '@iam.edit')
    browser.fill(policy=text.replace('Deny', 'Maybe'))
    browser.sees('neither Allow nor Deny. See statement 1')
    browser.find('dialog [type=submit]:disabled')
    browser.fill(policy=text.replace('s3:*', 's3:PutObject'))
    refuse(browser, 1, 'CreatePolicyVersion')
    check(iam.get_policy_version(PolicyArn=arn, VersionId='v1'), 'a refused edit has cost the oldest version')
    browser.submit()
    check('s3:PutObject' in str(iam.get_policy_version(PolicyArn=arn, VersionId='v6')))
    browser.act('written', '@iam.attach')
    browser.fill(holder='bob')
    browser.submit()
    check(arn in str(iam.list_attached_user_policies(UserName='bob')))
    browser.audit('iam')
    site.log_in('reader')
    browser.open('iam')
    check(browser.offered('written') == {'@iam.view'} and '@iam.create' not in browser.offered())
    browser.act('written', '@iam.view')
    browser.sees('Attached to: User: bob')
    browser.sees('s3:PutObject')
    browser.dismiss()
    browser.open('iam-users')
    check(not browser.offered('bob') and '@iamHolders.create' not in browser.offered())
    site.log_in('member')
    browser.open('iam')
    browser.act('written', '@iam.detach')
    browser.submit()
    browser.act('written', '@iam.delete')
    browser.confirm('written')
    fails('NoSuchEntity', iam.get_policy, PolicyArn=arn)


def check_team(site, name, passwords, member):
    """One quota of each service is set, and the members can work."""
    api, project = site.api, site.api.named('identity', '/projects', name)['id']
    api.call('HEAD', 'object-store', '/v1/AUTH_' + project)
    limits = [int(api.headers['X-Account-Meta-Quota-Bytes']) // GIB,
              api.get('compute', '/os-quota-sets/' + project)['quota_set']['cores'],
              api.get('volume', '/os-quota-sets/' + project)['quota_set']['gigabytes'],
              api.get('network', '/quotas/' + project)['quota']['router'],
              api.get('load-balancer', '/v2/lbaas/quotas/' + project)['quota']['pool'],
              *(limit['resource_limit'] for limit in api.get('identity', '/limits?project_id=' + project)['limits'])]
    check(limits == [5, 6, -1, 0, 8, 9], limits)
    for user, password in (*passwords.items(), member):
        Api(api.port).log_in(user, password, name).call('POST', 'volume', '/volumes', {'volume': {'size': 1}})


def traces_of_teams(site):
    return ([len(site.api.get('identity', '/' + kind)[kind]) for kind in ('projects', 'users', 'limits')],
            len(site.api.get('network', '/quotas')['quotas']))


def team_by_form(site):
    browser, name, member = site.browser, awkward('sales'), site.user('reader')
    site.log_in('admin')
    before = traces_of_teams(site)
    browser.open('projects')
    browser.press('@projects.create')
    browser.fill(name=name, newUsers='first, second')
    browser.js(HOLD_USERS_AND_CUT)
    browser.send()
    site.until('the project', lambda: site.api.named('identity', '/projects', name))
    browser.cancel()
    browser.js('release()')
    site.until('the end of the cancelled team', lambda: traces_of_teams(site) == before)
    browser.press('@projects.create')
    browser.fill(name=name, users=[member[0]], newUsers='cy ,\n\ndemo', **{
        'object-store.gib': 5, 'compute.cores': 99, 'volume.gigabytes': -1, 'network.router': 0,
        'load-balancer.pool': 8, 'image.image_count_total': 9})
    browser.send()
    check('exists already' in browser.find('dialog .trouble').text and traces_of_teams(site) == before)
    browser.fill(newUsers='cy ,\n\ndee; cy', **{'compute.cores': 6})
    browser.submit()
    browser.sees('Copy the passwords now')
    passwords = dict(map(str.split, browser.find('dialog .copy code').text.splitlines()))
    browser.dismiss()
    check(list(passwords) == ['cy', 'dee'], passwords)
    check_team(site, name, passwords, member)


def team_by_command(site):
    name, member, before = awkward('legal'), site.user('reader'), traces_of_teams(site)
    openrc = {'OS_AUTH_URL': f'http://127.0.0.1:{site.cloud.base}/v3', 'OS_USERNAME': 'admin', 'OS_PASSWORD': PASSWORD,
              'OS_PROJECT_NAME': 'admin'}

    def run(status, *args):
        done = subprocess.run([PROGRAM, 'project', 'create', name, '--object-gigabytes', '5', '--cores=6',
                               '--gigabytes', 'none', '--routers', '0', '--pools', '8', '--images', '9', *args],
                              env=os.environ | openrc, capture_output=True, text=True, check=False)
        check(done.returncode == status, done)
        return done.stdout + done.stderr
    check("no user 'nobody'" in run(1, '--user', 'nobody'))
    check('--ram takes a whole number' in run(2, '--ram', 'much'))
    check('deleted again' in run(1, '--new-user', 'eve,demo'))
    check('without a slash' in run(2, '--new-user', 'Default/eve'))
    command = [PROGRAM, 'project', 'create', name, '--domain', 'default', '--new-user']
    with open('/dev/full', 'w') as full:
        check(subprocess.run([*command, 'eve'], env=openrc, stdout=full, check=False).returncode == 1)
    pupils = ','.join(f'pupil{n}' for n in range(500))
    with subprocess.Popen(['nohup', *command, pupils], env=openrc, stdout=subprocess.DEVNULL) as running:
        site.until('the first user', lambda: site.api.named('identity', '/users', 'pupil0'))
        running.send_signal(signal.SIGHUP)
        seen = len(site.api.get('identity', '/users')['users'])
        site.until('more users under nohup', lambda: site.api.named('identity', '/users', f'pupil{seen + 2}'))
        running.terminate()
    check(running.returncode == 1 and traces_of_teams(site) == before)
    made = json.loads(run(0, '--json', '--user', 'Default/' + member[0],
                          '--new-user', '\ufeffeve; fay', '--new-user', 'eve'))
    check(list(made['passwords']) == ['eve', 'fay'], made)
    check_team(site, name, made['passwords'], member)
    run(1)
    check(site.api.named('identity', '/projects', name)['id'] == made['id'], 'a second run has harmed the project')


if __name__ == '__main__':
    main([key_for_a_folder, link_after_a_disabled_key, users_and_groups, policy_editor, team_by_form, team_by_command],
         '--no-compute', role='member')
