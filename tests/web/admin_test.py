#!/usr/bin/env tests/python
"""The administration pages and My account."""
import base64
import hashlib
import hmac
import json
import struct
import subprocess
import time

import boto3
from keystoneauth1 import loading, session
from openstack.config import OpenStackConfig

from harness import Api, awkward, check, main
from tenant import REFUSE_CHANGE
from testkit.cloud import Client
from testkit.keystone import password_auth
from testkit.swift_features import Swift, temp_url

GIB = 1 << 30


def make(site, kind, name, **fields):
    return site.api.call('POST', 'identity', f'/{kind}s', {kind: {'name': name, **fields}})[kind]


def roles_on(site, project, user):
    path = f'/role_assignments?effective&include_names&scope.project.id={project}&user.id={user}'
    return {grant['role']['name'] for grant in site.api.get('identity', path)['role_assignments']}


def can_log_in(site, name, password):
    body = password_auth(name, password)
    return site.api.send('POST', 'identity', '/auth/tokens', body)[0] == 201


def refuse(browser, change):
    """Sends the form, whose change of this number is refused."""
    browser.js(REFUSE_CHANGE, change)
    browser.send()
    browser.sees(f'Change {change} is refused.')


def users(site):
    browser, name, renamed = site.browser, awkward('ann'), awkward('anna')
    browser.open('users')
    browser.press('@users.create')
    browser.fill(name=name, password='one', repeated='other', email='ann@example.org', project='demo')
    browser.send()
    browser.sees('The two passwords differ')
    browser.fill(password='seven 7', repeated='seven 7')
    browser.send()
    browser.sees('fewer than 8 characters')
    browser.fill(password='eight 88', repeated='eight 88', role='admin')
    refuse(browser, 2)
    check(not site.api.named('identity', '/users', name))
    browser.fill(role='member')
    browser.submit()
    user = site.api.named('identity', '/users', name)
    check(user['email'] == 'ann@example.org' and can_log_in(site, name, 'eight 88'), user)
    check(roles_on(site, user['default_project_id'], user['id']) == {'member', 'reader'})
    browser.act(name, '@users.edit')
    browser.fill(name=renamed, description='<i>', project='None')
    browser.submit()
    user = site.api.named('identity', '/users', renamed)
    check(user['description'] == '<i>' and not user.get('default_project_id'), user)
    browser.act(renamed, '@users.password')
    browser.fill(password=awkward('two'), repeated=awkward('two'))
    browser.submit()
    browser.act(renamed, '@users.disable')
    browser.confirm(renamed)
    check(not can_log_in(site, renamed, awkward('two')))
    browser.row_says(renamed, 'disabled')
    browser.audit('users')
    browser.act(renamed, '@users.enable')
    site.until('the login', lambda: site.api.named('identity', '/users', renamed)['enabled'])
    check(can_log_in(site, renamed, awkward('two')))
    check(browser.offered('admin') == {'@users.edit'}, 'an administrator can lock themselves out')
    browser.click(renamed)
    browser.row_says('member', 'demo')
    browser.audit('user')
    ann = Api(site.cloud.base + 11).log_in(renamed, awkward('two'), 'demo')
    bucket = Swift(Client(site.cloud.base), ann.token)
    bucket.path = f'/v1/AUTH_{ann.project}/shared'
    bucket.put('', headers={'X-Container-Link-Key': 'k' * 32})
    bucket.put('/o')
    browser.act(None, '@users.delete')
    browser.sees('These are suspended')
    browser.fill(handOver=True)
    browser.sees('These keep working')
    browser.confirm(renamed, f'Role member of {renamed} on demo', 'Share links (demo/shared)')
    browser.find('h1', 'Users')
    check(bucket.client.raw('GET', bucket.path + temp_url(bucket, 'GET', '/o', 'k' * 32))[0] == 200)
    check(not site.api.named('identity', '/users', renamed))


def default_project_and_blanks(site):
    browser, demo = site.browser, site.api.named('identity', '/projects', 'demo')['id']
    browser.open('users')
    browser.press('@users.create')
    browser.fill(password='eight 88', repeated='eight 88', name='\u00a0space \n')
    browser.row('space')
    check(can_log_in(site, 'space', 'eight 88'))
    user = site.api.named('identity', '/users', 'space')['id']
    browser.act('space', '@users.edit')
    browser.fill(project='demo', role='member')
    refuse(browser, 2)
    browser.fill(role='reader')
    browser.submit()
    check(roles_on(site, demo, user) == {'reader'})
    site.api.call('PATCH', 'identity', '/users/' + user, {'user': {'default_project_id': None, 'email': 'no@default'}})
    browser.row_says('space', 'no@default')
    browser.act('space', '@users.edit')
    browser.fill(project='demo', role='Stays: reader')
    browser.submit()
    check(roles_on(site, demo, user) == {'reader'})

    browser.open('projects')
    browser.press('@projects.create')
    browser.fill(name='   ')
    browser.send()
    browser.find('dialog [name=name]:invalid')
    browser.cancel()
    check(site.api.send('POST', 'identity', '/projects', {'project': {'name': '   '}})[0] == 400)
    check(make(site, 'user', ' by api\u3000 ')['name'] == 'by api')


def groups(site):
    browser, name, user = site.browser, awkward('team'), make(site, 'user', awkward('bob'))
    demo = site.api.named('identity', '/projects', 'demo')['id']
    browser.open('groups')
    browser.press('@usergroups.create')
    browser.fill(name=name)
    browser.submit()
    browser.act(name, '@usergroups.edit')
    browser.fill(description='builders')
    browser.submit()
    check(site.api.named('identity', '/groups', name)['description'] == 'builders')
    browser.audit('groups')
    browser.click(name)
    browser.press('@members.add')
    browser.fill(user=user['name'])
    browser.submit()
    browser.press('@grants.grant')
    browser.fill(project='demo', role='reader')
    browser.submit()
    check(roles_on(site, demo, user['id']) == {'reader'})
    browser.audit('group')
    browser.act(user['name'], '@members.remove')
    browser.confirm(f'Membership of {user["name"]} in {name}')
    check(not roles_on(site, demo, user['id']))
    browser.click(None, '.head [aria-label=Back]')
    browser.act(name, '@usergroups.delete')
    browser.confirm(name, 'Role reader of group')
    check(not site.api.named('identity', '/groups', name))


def projects(site):
    browser, name, user = site.browser, awkward('lab'), make(site, 'user', awkward('cy'), password='cy')
    browser.open('projects')
    browser.press('@projects.create')
    browser.fill(name=name, parent='demo')
    browser.submit()
    browser.act(name, '@projects.edit')
    browser.fill(description='tests')
    browser.submit()
    browser.act(name, '@projects.disable')
    browser.confirm(name)
    project = site.api.named('identity', '/projects', name)
    demo = site.api.named('identity', '/projects', 'demo')['id']
    check((project['description'], project['enabled'], project['parent_id']) == ('tests', False, demo), project)
    browser.act(name, '@projects.enable')
    site.until('enabled', lambda: site.api.named('identity', '/projects', name)['enabled'])
    browser.audit('projects')
    browser.click(name)
    browser.press('@grants.grant')
    browser.fill(user=user['name'])
    browser.submit()
    own = Api(site.api.port).log_in(user['name'], 'cy', name)
    own.call('POST', 'volume', '/volumes', {'volume': {'size': 3}})
    browser.audit('project')
    browser.act('member', '@grants.revoke')
    browser.confirm(f'Role member of {user["name"]} on {name}')
    check(not roles_on(site, project['id'], user['id']))
    browser.act(None, '@projects.delete')
    browser.sees('Volume space 3 GiB')
    browser.find('dialog [type=submit]:disabled')
    browser.fill(typed=name)
    browser.confirm(name)
    check(not site.api.named('identity', '/projects', name))


def project_removal(site):
    browser, name = site.browser, awkward('closing')
    project = make(site, 'project', name)
    network = {'name': awkward('left'), 'project_id': project['id']}
    site.api.call('POST', 'network', '/networks', {'network': network})
    image = site.api.call('POST', 'image', '/images', {'owner': project['id'], 'protected': True})
    browser.open('projects')
    browser.act(name, '@projects.remove')
    browser.fill(typed=name)
    browser.find('dialog .names')
    browser.refused(f'Nothing was changed: image {image["id"]}: it is protected')
    check(site.api.named('identity', '/projects', name)['enabled'])
    check(site.api.named('network', '/networks', network['name']))
    patch = json.dumps([{'op': 'replace', 'path': '/protected', 'value': False}]).encode()
    site.api.call('PATCH', 'image', '/images/' + image['id'], patch,
                  {'Content-Type': 'application/openstack-images-v2.1-json-patch'})
    browser.act(name, '@projects.remove')
    browser.fill(typed=name)
    browser.confirm(name, network['name'])
    browser.gone(name)
    check(not site.api.named('identity', '/projects', name))
    check(not site.api.named('network', '/networks', network['name']))


def roles(site):
    browser, name = site.browser, awkward('auditor')

    def implied():
        role = site.api.named('identity', '/roles', name)['id']
        return [r['name'] for r in site.api.get('identity', f'/roles/{role}/implies')['role_inference']['implies']]
    browser.open('roles')
    browser.press('@roles.create')
    browser.fill(name=name, implies=['member'])
    refuse(browser, 2)
    browser.fill(implies=['reader'])
    browser.submit()
    check(implied() == ['reader'])
    browser.row_says(name, 'reader')
    browser.act(name, '@roles.edit')
    browser.fill(implies=['service'])
    refuse(browser, 3)
    check(implied() == ['reader'])
    browser.fill(implies=['member'])
    browser.submit()
    check(implied() == ['member'])
    check(not browser.offered('admin'), 'a built-in role can be changed')
    browser.audit('roles')
    browser.act(name, '@roles.delete')
    browser.confirm(name)
    check(not site.api.named('identity', '/roles', name))
    browser.click('admin', '.rows a')
    browser.sees('the system')
    browser.audit('role')


def quotas(site):
    browser, api, project = site.browser, site.api, make(site, 'project', awkward('capped'))['id']

    def objects():
        api.call('HEAD', 'object-store', '/v1/AUTH_' + project)
        return int(api.headers.get('X-Account-Meta-Quota-Bytes', -GIB)) // GIB

    def images():
        return sum(one['resource_limit'] for one in api.get('identity', '/limits?project_id=' + project)['limits'])
    services = [
        ('compute', 'cores', lambda: api.get('compute', '/os-quota-sets/' + project)['quota_set']['cores']),
        ('volume', 'gigabytes', lambda: api.get('volume', '/os-quota-sets/' + project)['quota_set']['gigabytes']),
        ('share', 'gigabytes', lambda: api.get('share', '/quota-sets/' + project)['quota_set']['gigabytes']),
        ('network', 'router', lambda: api.get('network', '/quotas/' + project)['quota']['router']),
        ('load-balancer', 'pool', lambda: api.get('load-balancer', '/v2/lbaas/quotas/' + project)['quota']['pool']),
        ('object-store', 'gib', objects),
        ('image', 'image_count_total', images),
    ]
    browser.open('quotas')
    browser.fill(quotaProject='capped')
    browser.until('the project', lambda: project in browser.driver.current_url)
    for service, field, read in services:
        usual, card = read(), f'[data-service="{service}"] '
        browser.click(None, card + '[data-action="@quotas.edit"]')
        browser.fill(**{field: 77})
        browser.submit()
        check(read() == 77, service)
        browser.until('the new limit', lambda: '77' in browser.find(card).text)
        browser.click(None, card + '[data-action="@quotas.reset"]')
        browser.confirm('capped')
        check(read() == usual, service)
    browser.audit('quotas')


def flavors(site):
    browser, api, name = site.browser, site.api, 'big 한글.1'

    def flavor():
        return api.named('compute', '/flavors/detail?is_public=none', name)

    def allowed():
        access = api.get('compute', f'/flavors/{flavor()["id"]}/os-flavor-access')['flavor_access']
        return [api.get('identity', '/projects/' + one['tenant_id'])['project']['name'] for one in access]
    browser.open('flavors')
    browser.press('@flavors.create')
    browser.fill(name=name, vcpus=4, ram=512, disk=3, specs={'hw:cpu_cores': 'many'}, public=False, projects=['demo'])
    browser.send()
    browser.find('dialog .trouble')
    check(not flavor(), 'half a flavor was left')
    browser.fill(specs={'hw:cpu_cores': '2', 'team note': awkward('x')})
    browser.submit()
    check([flavor()[key] for key in ('vcpus', 'ram', 'disk')] == [4, 512, 3] and allowed() == ['demo'], flavor())
    check(flavor()['extra_specs'] == {'hw:cpu_cores': '2', 'team note': awkward('x')}, flavor())
    browser.row_says(name, 'team note')
    browser.audit('flavors')
    browser.act(name, '@flavors.edit')
    browser.fill(description='half', specs={'hw:cpu_cores': 'many'})
    browser.refused('not a valid integer')
    check(flavor()['description'] is None, 'half of a refused change was left')
    browser.act(name, '@flavors.edit')
    browser.fill(description='d', specs={'team note': None, 'hw:cpu_cores': '4'}, projects=['admin'])
    browser.submit()
    check(flavor()['extra_specs'] == {'hw:cpu_cores': '4'} and allowed() == ['admin'], flavor())
    browser.act(name, '@flavors.delete')
    browser.confirm(name)
    check(not flavor())


def volume_types(site):
    browser, api, name = site.browser, site.api, awkward('cold')

    def kind():
        return api.named('volume', '/types?is_public=none', name)
    browser.open('volume-types')
    browser.press('@types.create')
    browser.fill(name=name, policy='ec-4-2', compression=True, encrypted=True)
    browser.send()
    browser.sees('cannot be compressed')
    check(not kind(), 'half a type was left')
    browser.fill(compression=False, specs={'team:note': 'x'})
    browser.submit()
    check(kind()['extra_specs'] == {'ringstack:storage_policy': 'ec-4-2', 'team:note': 'x'}, kind())
    check(api.get('volume', f'/types/{kind()["id"]}/encryption')['provider'] == 'luks')
    browser.row_says(name, 'Encrypted, team:note=x')
    browser.audit('volume-types')
    api.call('POST', 'volume', '/types', {'volume_type': {'name': 'taken'}})
    browser.act(name, '@types.edit')
    browser.fill(name='taken', specs={'team:note': None})
    browser.refused('taken')
    check('team:note' in kind()['extra_specs'], 'a refused change removed a spec')
    browser.act(name, '@types.edit')
    browser.fill(policy='replicated-3', specs={'team:note': None}, public=False, projects=['admin'])
    browser.submit()
    check(kind()['extra_specs'] == {'ringstack:storage_policy': 'replicated-3'}, kind())
    access = api.get('volume', f'/types/{kind()["id"]}/os-volume-type-access')['volume_type_access']
    check([one['project_id'] for one in access] == [api.project] and not kind()['is_public'], access)
    browser.act(name, '@types.delete')
    browser.confirm(name)
    check(not kind())
    browser.press('@types.create')
    browser.fill(name=name, compression=True, multiattach=True)
    browser.submit()
    check(kind()['extra_specs'] == {'ringstack:compression': 'True', 'multiattach': '<is> True'}, kind())


def image_properties(site):
    browser, name = site.browser, awkward('windows')
    path = '/images/' + site.api.call('POST', 'image', '/images', {'name': name, 'old': '1', 'kept': '2'})['id']
    browser.open('image-properties')
    browser.act(name, '@properties.edit')
    browser.fill(properties={'old': None, 'hw_firmware_type': 'uefi', 'a/b~c': awkward('v')})
    browser.fill(min_ram=64, protected=True)
    browser.submit()
    image = site.api.get('image', path)
    wanted = {'hw_firmware_type': 'uefi', 'a/b~c': awkward('v'), 'kept': '2', 'min_ram': 64, 'protected': True}
    check(wanted.items() <= image.items() and 'old' not in image, image)
    browser.row_says(name, 'hw_firmware_type=uefi')
    browser.audit('image-properties')


def environment_of(site, name, typed=''):
    """What a shell has after reading the downloaded file."""
    script = site.file('settings', site.downloaded(name))
    done = subprocess.run(['bash', '-c', '. "$0" && env -0', script], input=typed, capture_output=True, text=True,
                          env={'OS_PROJECT_ID': 'stale'}, check=True)
    return dict(entry.split('=', 1) for entry in done.stdout.split('\0') if entry)


def project_by_openrc(site, typed=''):
    options = {name[3:].lower(): value for name, value in environment_of(site, 'openrc', typed).items()
               if name.startswith('OS_')}
    kind = options.pop('auth_type')
    del options['region_name'], options['identity_api_version']
    return session.Session(loading.get_plugin_loader(kind).load_from_options(**options)).get_project_id()


def project_by_yaml(site, **more):
    config = OpenStackConfig(config_files=[site.file('settings.yaml', site.downloaded('clouds.yaml'))])
    return config.get_one('ringstack', **more).get_session().get_project_id()


def client_settings(site):
    browser, (_, password) = site.browser, site.user('reader')
    site.log_in('reader')
    browser.open('account')
    browser.press('@account.openrc')
    check(project_by_openrc(site, password + '\n') == site.api.project)
    browser.press('@account.yaml')
    check(project_by_yaml(site, password=password) == site.api.project)
    check('@s3keys.create' not in browser.offered(), 'a reader is offered what is refused')


def credentials(site):
    browser, name = site.browser, awkward('ci')
    own = Api(site.api.port).log_in(*site.user('member'), 'admin')
    site.log_in('member')
    browser.open('account')
    browser.press('@s3keys.create')
    browser.press('@s3keys.download')
    env = environment_of(site, 's3.env')
    boto3.client('s3', env['AWS_DEFAULT_REGION'], endpoint_url=env['AWS_ENDPOINT_URL'],
                 aws_access_key_id=env['AWS_ACCESS_KEY_ID'],
                 aws_secret_access_key=env['AWS_SECRET_ACCESS_KEY']).create_bucket(Bucket='by-key')
    site.api.call('HEAD', 'object-store', f'/v1/AUTH_{site.api.project}/by-key')
    browser.dismiss()
    browser.act(env['AWS_ACCESS_KEY_ID'], '@s3keys.show')
    browser.sees(env['AWS_SECRET_ACCESS_KEY'])
    browser.click(None, 'dialog .facts > :nth-child(3) [data-action="@text.copy"]')
    check(browser.clipboard() == env['AWS_SECRET_ACCESS_KEY'])
    browser.press('@dialog.close')

    path = f'/users/{own.user}/application_credentials'
    browser.press('@credentials.create')
    browser.fill(name=name, roles=['reader'], expires='2099-06-15')
    browser.submit()
    made = own.named('identity', path, name)
    check([r['name'] for r in made['roles']] == ['reader'] and made['expires_at'].startswith('2099-06-1'), made)
    browser.press('@credentials.openrc')
    check(project_by_openrc(site) == site.api.project)
    browser.press('@credentials.yaml')
    check(project_by_yaml(site) == site.api.project)
    browser.dismiss()
    browser.row(name)
    browser.audit('account')
    browser.act(name, '@credentials.delete')
    browser.confirm(name)
    browser.act(env['AWS_ACCESS_KEY_ID'], '@accessKeys.delete')
    browser.confirm(env['AWS_ACCESS_KEY_ID'])
    check(not own.named('identity', path, name))
    check(not own.get('identity', f'/users/{own.user}/credentials/OS-EC2')['credentials'])


def password(site):
    """Also for a user who has no project yet."""
    browser, name = site.browser, make(site, 'user', awkward('new'), password='first')['name']
    site.log_in_as(name, 'first')
    browser.sees('Choose a project')
    browser.open('account')
    browser.press('@account.password')
    browser.fill(current='wrong', password='the second', repeated='the second')
    browser.send()
    browser.sees('The current password is wrong')
    browser.fill(current='first')
    browser.submit()
    check(can_log_in(site, name, 'the second') and not can_log_in(site, name, 'first'))
    site.until('a new session', lambda: site.api.send(
        'GET', 'identity', '/auth/tokens', None, {'X-Subject-Token': browser.token()})[0] == 200)


def exposure(site):
    browser, name = site.browser, awkward('idle')
    browser.open('exposure')
    browser.sees('Admins without a second factor')
    make(site, 'user', name)
    browser.press('@exposure.again')
    browser.sees(name)
    browser.audit('exposure')


def step_now():
    return int(time.time()) // 30


def passcode(key, step=None):
    digest = hmac.digest(key, struct.pack('>Q', step or step_now()), hashlib.sha1)
    code = struct.unpack_from('>I', digest, digest[-1] & 15)[0] & 0x7fffffff
    return f'{code % 1000000:06}'


def keys_of(site, user):
    return site.api.get('identity', '/credentials?user_id=' + user['id'])['credentials']


def second_factor(site):
    browser, key = site.browser, b'twenty bytes of key.'
    options = {'multi_factor_auth_enabled': True, 'multi_factor_auth_rules': [['password', 'totp']]}
    user = make(site, 'user', 'careful', password='one', options=options)
    site.api.call('POST', 'identity', '/credentials',
                  {'credential': {'user_id': user['id'], 'type': 'totp', 'blob': base64.b32encode(key).decode()}})
    site.log_out()
    browser.fill(user='careful', password='one\n')
    browser.find('.trouble')
    browser.click(None, 'summary')
    browser.audit('login')
    browser.fill(code=passcode(key) + '\n')
    browser.sees('Log out careful')
    browser.open('account')
    browser.sees('An administrator requires')
    check('@account.removeFactor' not in browser.offered())
    site.log_in('admin')
    browser.open('users')
    browser.act('careful', '@users.removeFactor')
    browser.confirm('careful')
    check(can_log_in(site, 'careful', 'one') and not keys_of(site, user))


def own_second_factor(site):
    browser, user = site.browser, make(site, 'user', awkward('wary'), password='one')
    name = user['name']
    site.log_in_as(name, 'one')
    browser.open('account')

    def begin():
        browser.press('@account.setUpFactor')
        browser.until('the QR code', lambda: browser.js('return document.querySelector("dialog img")?.naturalWidth'))
        return base64.b32decode(browser.find('dialog .copy code').text)

    abandoned = begin()
    browser.fill(current='wrong', code=passcode(abandoned))
    browser.refused('The password is wrong')
    key = begin()
    browser.fill(current='one', code=passcode(abandoned))
    browser.send()
    browser.sees('does not match the key')
    check(can_log_in(site, name, 'one') and not keys_of(site, user))
    # A code works once. The previous step's code is still good, which saves one wait.
    site.until('time for a request in this step', lambda: time.time() % 30 < 20)
    step = step_now()
    browser.fill(code=' '.join(passcode(key, step - 1)))
    browser.submit()
    browser.find('[data-action="@account.removeFactor"]')
    check(not can_log_in(site, name, 'one'))

    browser.press('@account.password')
    browser.fill(current='one', code=passcode(key, step), password='number two', repeated='number two')
    browser.submit()
    browser.press('@account.removeFactor')
    browser.fill(current='number two', code=passcode(key, step))
    browser.send()
    browser.sees('one-time code is wrong')
    site.until('the next code', lambda: step_now() > step)
    browser.fill(code=passcode(key))
    browser.submit()
    check(can_log_in(site, name, 'number two') and not keys_of(site, user))


if __name__ == '__main__':
    main([users, default_project_and_blanks, groups, projects, project_removal, roles, quotas, flavors, volume_types,
          image_properties, exposure, client_settings, credentials, password, second_factor, own_second_factor],
         '--no-compute')
