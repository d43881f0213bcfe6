#!/usr/bin/env tests/python
"""An entry of the activity log has the names and values of what its request changed, and no secret.

The OpenStack routes come from the program's tables, so a new one is tested at once."""
import base64
import collections
import json
import re
import subprocess
from pathlib import Path

from testkit import aws, s3_client
from testkit.cloud import PASSWORD, PROGRAM, TOP, Cloud, Report, check, until
from testkit.lab import on
from testkit.personas import Keystone
from testkit.routes import all_routes, body_of, path_of
from testkit.tenant import Caller, Tenant

SECRET = 'not-for-the-log-7'
LOGINS = re.compile('identity:authenticate|identity:change_password')
POSTED_READS = re.compile('tokens_validate|show_image_metadata|console-output|discovery')
BUSY = re.compile(r'(status|task_state)": ?"(\w+ing|PENDING_\w+|BUILD)"')
QUOTAS = {'nova': 'cores', 'cinder': 'volumes', 'manila': 'shares', 'neutron': 'port', 'octavia': 'pool'}
# Routes that are seen to change something. Most others need a running server, or a body that no table describes.
CHANGED_MIN = 200
report, secrets = Report(), [SECRET, PASSWORD, base64.b64encode(SECRET.encode()).decode(), '$argon2', '$6$']


def search(cloud, *words, limit=200):
    return json.loads(on(cloud, 'activity', '--json', '--limit', str(limit), *words))['entries']


def newest(cloud, *words):
    return until(f'no entry has {words}', lambda: search(cloud, *words), 20)[0]


def values(entry, kind):
    """By field, the old and new value in the entry's first change of that kind."""
    change = next(change for change in entry['changes'] if change['kind'] == kind)
    return {f['field']: 'hidden' if f.get('hidden') else (f.get('old'), f.get('new')) for f in change['fields']}


def test_identity(cloud, admin, root):
    with report.test('a grant, a password reset and a deletion have their names'):
        bob, project = admin.make('user', 'bob'), admin.make('project', 'payroll')
        root.do('keystone', 'PUT', f'/v3/projects/{project}/users/{bob}/roles/{admin.role("admin")}')
        grant = newest(cloud, 'create_grant', 'bob', 'payroll')
        check(values(grant, 'grant') == {'role_ids': (None, f'admin ({admin.role("admin")})')}, grant)
        root.do('keystone', 'PATCH', '/v3/users/' + bob, {'user': {'password': SECRET, 'enabled': False}})
        reset = newest(cloud, 'update_user', 'bob', 'password')
        check(values(reset, 'user') == {'password': 'hidden', 'enabled': ('true', 'false')}, reset)
        shown = on(cloud, 'activity', 'update_user', 'bob')
        check('password: changed' in shown and 'enabled: true -> false' in shown, shown)
        for kind, name, thing in ('user', 'bob', bob), ('project', 'payroll', project), \
                ('group', 'clerks', admin.make('group', 'clerks')):
            root.do('keystone', 'DELETE', f'/v3/{kind}s/{thing}')
            gone = newest(cloud, name, 'delete_' + kind)
            check((gone['user'], gone['name'], values(gone, kind)['name']) == ('admin', name, (name, None)), gone)
    with report.test('an admin who deletes itself is named'):
        eve = admin.member_with('admin', 'project', admin.project, 'eve')
        Caller(cloud, eve.token).do('keystone', 'DELETE', '/v3/users/' + eve.user)
        check(newest(cloud, 'delete_user', eve.user)['user'] == 'eve')
    with report.test('a refused request has no values'):
        check(root.send('keystone', 'POST', '/v3/users', {'user': {'name': 'admin'}})[0] == 409)
        check('changes' not in newest(cloud, 'create_user', 'refused'))


def test_services(cloud, root, home):
    member = home.member
    with report.test('an open port and a quota show their values, only to admins'):
        group = member.do('neutron', 'POST', '/v2.0/security-groups', {'security_group': {'name': 'web'}})
        rule = {'security_group_id': group['security_group']['id'], 'direction': 'ingress', 'protocol': 'tcp',
                'port_range_min': 22, 'port_range_max': 22, 'remote_ip_prefix': '0.0.0.0/0'}
        member.do('neutron', 'POST', '/v2.0/security-group-rules', {'security_group_rule': rule})
        opened = newest(cloud, 'port_min=22', '0.0.0.0/0')
        check((opened['user'], opened['changes'][0]['name'], len(values(opened, 'security-group'))) ==
              (home.name, 'web', 1), opened)
        for cores in 30, 40:
            root.do('nova', 'PUT', '/v2.1/os-quota-sets/' + home.project, {'quota_set': {'cores': cores}})
        until('the quota is not shown', lambda: 'limits.cores: 30 -> 40' in on(cloud, 'activity', 'quota'), 20)
        for find, any_found in ('security_group_rule', True), ('port_min', False):
            status, _, text = cloud_api(cloud, member.token, 'GET', '/project/activity?find=' + find)
            seen = json.loads(text)['entries']
            check(status == 200 and bool(seen) == any_found and not any('changes' in entry for entry in seen), text)
    with report.test("reading another user's secret leaves an entry, and reading one's own does not"):
        made = member.do('barbican', 'POST', '/v1/secrets', {'name': 'vault', 'payload': SECRET,
                                                             'payload_content_type': 'text/plain'})
        credential = member.do('keystone', 'POST', '/v3/credentials', {'credential': {
            'type': 'cert', 'blob': SECRET, 'user_id': home.user}})['credential']['id']
        reads = (('barbican', f'/v1/secrets/{made["secret_ref"].rsplit("/", 1)[1]}/payload'),
                 ('keystone', '/v3/credentials/' + credential), ('keystone', '/v3/credentials?user_id=' + home.user),
                 ('keystone', f'/v3/users/{home.user}/credentials/OS-EC2'))
        colleague = Caller(cloud, Keystone(cloud).member_with('member', 'project', home.project, 'colleague').token)
        for service, path in reads:
            member.do(service, 'GET', path)
            (colleague if service == 'barbican' else root).do(service, 'GET', path)
        seen = until('not all are logged', lambda: (found := [e for e in search(cloud, 'read') if e['kind'] == 'read'])
                     and len(found) >= len(reads) and found, 20)
        check([e['user'] for e in seen] == ['admin'] * 3 + ['colleague'], seen)
        check({c['owner'] for e in seen for c in e['changes']} == {home.name})
        check(seen[3]['changes'][0]['name'] == 'vault')
    with report.test('other secrets that requests bring'):
        hidden = {'metadata': {'db_password': SECRET}, 'adminPass': SECRET, 'user_data': secrets[2],
                  'personality': [{'path': '/etc/key', 'contents': secrets[2]}]}
        check(member.send('nova', 'POST', '/v2.1/servers', {'server': {
            'name': 'private', 'imageRef': home.ids['images'], 'flavorRef': home.flavor,
            'networks': [{'uuid': home.ids['neutron/networks']}], **hidden}})[0] == 202)
        check(values(newest(cloud, 'servers:create', 'private'), 'server')['user_data'] == 'hidden')
        member.do('neutron', 'PUT', '/v2.0/vpn/ipsec-site-connections/' + home.ids['neutron/ipsec-site-connections'],
                  {'ipsec_site_connection': {'psk': SECRET}})
        member.do('keystone', 'POST', f'/v3/users/{home.user}/application_credentials',
                  {'application_credential': {'name': 'robot', 'secret': SECRET}})


def cloud_api(cloud, token, method, path, body=None):
    client = cloud.client()
    client.close()
    client.port = cloud.base + 11
    return client.raw(method, '/api' + path, body and json.dumps(body), {'X-Auth-Token': token})


def test_aws(cloud):
    s3, swift = s3_client.clients(cloud)[0], cloud.client()
    iam, kms = (aws.service(cloud, name, s3.keys['access'], s3.keys['secret']) for name in ('iam', 'kms'))
    public = json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::site/*'}]})
    secrets.append(s3.keys['secret'])
    with report.test('a bucket that is made public shows how, by S3 and by Swift'):
        s3.create_bucket(Bucket='site', ObjectOwnership='ObjectWriter')
        s3.put_bucket_policy(Bucket='site', Policy=public.replace('"Statement"', ' ' * 9000 + '"Statement"'))
        _, policy = values(newest(cloud, 'PutBucketPolicy'), 'bucket')['documents.policy']
        check(json.loads(policy) == json.loads(public))
        s3.put_bucket_acl(Bucket='site', ACL='public-read')
        check('grantee=AllUsers permission=READ' in str(newest(cloud, 'PutBucketAcl')['changes']))
        s3.put_bucket_versioning(Bucket='site', VersioningConfiguration={'Status': 'Enabled'})
        check(values(newest(cloud, 'PutBucketVersioning'), 'bucket') == {'versioning': ('off', 'enabled')})
        check(swift.call('PUT', '/box')[0] == 201)
        check(swift.call('POST', '/box', None, {'X-Container-Read': '.r:*', 'X-Container-Meta-Temp-URL-Key': SECRET,
                                                'X-Container-Sync-Key': SECRET})[0] == 204)
        check(values(newest(cloud, 'container.post', 'box'), 'bucket')['read_acl'] == (None, '.r:*'))
        check(swift.call('POST', '', None, {'X-Account-Meta-Temp-URL-Key': SECRET})[0] == 204)
        check(values(newest(cloud, 'account.post'), 'account')['meta.temp-url-key'] == 'hidden')
        check(swift.call('DELETE', '/box')[0] == 204)
        check(values(newest(cloud, 'container.delete'), 'bucket')['read_acl'] == ('.r:*', None))
    with report.test('IAM and KMS show their values, and both logs name an IAM user'):
        iam.create_user(UserName='robot')
        iam.put_user_policy(UserName='robot', PolicyName='all-keys', PolicyDocument=json.dumps(
            {'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'}]}))
        check('s3:*' in values(newest(cloud, 'PutUserPolicy'), 'iam')['policies.all-keys'][1])
        key = iam.create_access_key(UserName='robot')['AccessKey']
        secrets.append(key['SecretAccessKey'])
        s3_client.client(cloud, key['AccessKeyId'], key['SecretAccessKey']).create_bucket(Bucket='made-by-robot')
        check(newest(cloud, 'made-by-robot')['user'] == 'iam:robot')
        until('the access log has no name', lambda: re.search('made-by-robot.*user_name="iam:robot"', cloud.log()), 20)
        kms.disable_key(KeyId=kms.create_key()['KeyMetadata']['KeyId'])
        check(values(newest(cloud, 'DisableKey'), 'kms-key') == {'state': ('ENABLED', 'DISABLED')})


def test_cluster(cloud, admin):
    with report.test('the cluster API and commands show their values'):
        for percent in 20, 30:
            check(cloud_api(cloud, admin.token, 'POST', '/cluster/rebuild', {'max_percent': percent})[0] == 200)
        until('no value is shown', lambda: 'value: 20 -> 30' in on(cloud, 'activity', 'cluster:rebuild'), 20)
        on(cloud, 'alerts', 'set', '--webhook', 'http://127.0.0.1:9/' + SECRET, '--delay', '3600')
        check(values(newest(cloud, 'alerts/set'), 'setting').items() >=
              {'webhook': 'hidden', 'delay': (None, '3600')}.items())
        on(cloud, 'alerts', 'set', '--webhook', '')
        check(cloud_api(cloud, admin.token, 'POST', '/cluster/targets/add', {
            'name': 'far', 'endpoint': 'http://127.0.0.1:9', 'access_key': 'a', 'secret_key': SECRET,
            'check': False})[0] == 200)
        check('http://127.0.0.1:9' in str(newest(cloud, 'targets/add')['changes']))


def test_large(cloud, root, home):
    with report.test('a large change says what it leaves out, and pages of large entries meet'):
        path = f'/v3/volumes/{home.ids["cinder/volumes"]}/metadata'
        for number in range(30):
            root.do('cinder', 'PUT', path, {'metadata': {f'wide-{i}': str(number).ljust(250, 'x') for i in range(120)}})
        found = until('not all are logged', lambda: len(found := search(cloud, 'wide-0')) == 30 and found, 20)
        check(found[0]['omitted'] + len(found[0]['changes'][0]['fields']) == 120, found[0]['omitted'])
        root.do('cinder', 'PUT', path, {'metadata': {'key': 'value'}})


def changing_body(route, path, home):
    """A body that is likely to succeed, and to change something."""
    new, body = f'new-{next(numbers)}', body_of(route)
    for service, made_at, made_by in home.creations if route['method'] == 'POST' else ():
        if (service, made_at) == (route['service'], path):
            return json.loads(json.dumps(made_by).replace(home.name, new))
    if route['service'] == 'keystone' and body:
        named = {'name': new} if route['method'] == 'POST' else {'description': new}
        return body | dict.fromkeys(('user', 'project', 'domain', 'group', 'role'), named) | {
            'region': {'description': new}, 'consumer': {'description': new}, 'service': {'type': new},
            'policy': {'blob': new, 'type': 'text/plain'}, 'endpoint_group': {'name': new, 'filters': {}}}
    if not isinstance(body, dict):
        return body
    inner = body[route['member']] if route['member'] else body
    if route['member'] in ('quota', 'quota_set', 'quota_class_set'):
        inner[QUOTAS[route['service']]] = 1000 + next(numbers)
    if route['member'] in ('metadata', 'extra_specs', 'group_specs'):
        inner['colour'] = new
    for field in route['fields']:
        if field['since'] <= route['version'] <= (field['until'] or route['version']):
            if field['name'] in ('name', 'description') and field['kind'] == 'text':
                inner[field['name']] = new
            elif field['name'] in ('metadata', 'extra_specs', 'group_specs'):
                inner[field['name']] = {'colour': new}
            elif field['name'] == 'tags':
                inner['tags'] = [new]
    return body


def state_at(root, route, path, version):
    """What a client can read at the path and at the two above it, without the fields that every write changes."""
    answers = [root.send(route['service'], 'GET', path.rsplit('/', up)[0], None, version) for up in range(3)]
    return [re.sub(r'"(updated(_at)?|revision_number)": ?[^,}]*', '', text) if status == 200 else status
            for status, text in answers]


def differ(before, after):
    """An answer that shows work in progress changes by itself."""
    return any(old != new and not BUSY.search(str(old)) for old, new in zip(before, after))


def send_all(routes, root, home):
    """Yields each route, its path, its status, and whether a reader sees a difference."""
    # Keystone comes last, since it removes the tenant. A thing is made before its parts, and deleted after them.
    for route in sorted(routes, key=lambda r: (r['service'] == 'keystone', r['method'] == 'DELETE',
                                               r['path'].count('/') * (-1 if r['method'] == 'DELETE' else 1))):
        path = path_of(route | {'operators': True}, home)[0]
        version = route.get('type') and f'{route["type"]} {route["major"]}.{route["version"]}'
        before = state_at(root, route, path, version)
        status, text = root.send(route['service'], route['method'], path, changing_body(route, path, home), version)
        yield route, path, status, status < 300 and differ(before, state_at(root, route, path, version))
        made = re.search(r'"(?:id|uuid)": ?"?([\w-]+)', text) if status < 300 and route['method'] == 'POST' else None
        if made and not home.id_of(route['service'], path.rsplit('/', 1)[1]):
            home.ids[f'{route["service"]}/{path.rsplit("/", 1)[1]}'] = made[1]


def fault_of(entry, status, differs):
    changes = entry.get('changes', [])
    if (entry['user'], entry['status']) != ('admin', status):
        return 'is not of this request'
    if differs and not any(change.get('fields') for change in changes):
        return 'has no values'
    fields = [(change, field) for change in changes for field in change.get('fields', ())]
    if any(field['field'] == 'name' and 'name' not in change for change, field in fields):
        return 'has no name'
    owners = [field['new'] for _, field in fields if field['field'] == 'user_id' and 'new' in field]
    return 'has a bare ID' if any(re.fullmatch('[0-9a-f]{32}', owner) for owner in owners) else None


def test_routes(cloud, root, home):
    routes = [r for r in all_routes() if r['method'] not in ('GET', 'HEAD') and not POSTED_READS.search(r['action'])
              and not LOGINS.search(r['action'])]
    with report.test(f'each of {len(routes)} routes leaves an entry, with names and values if it changes something'):
        sent, faults, entries = list(send_all(routes, root, home)), [], collections.defaultdict(list)
        root.do('keystone', 'PUT', '/v3/regions/the-end', {'region': {}})
        newest(cloud, 'the-end')
        for entry in search(cloud, limit=5000):
            method, _, path = entry.get('request', '').partition(' ')
            entries[method, re.sub('^/(key-manager|share)/', '/', path)].append(entry)
        for route, path, status, differs in reversed(sent):
            own = entries[route['method'], path]
            entry = own.pop(0) if own and status != 401 else None
            # OAuth's routes want a signature, so their caller is nobody.
            fault = fault_of(entry, status, differs) if entry else status != 401 and 'has no entry'
            if fault:
                faults.append(f'{route["method"]} {route["path"]} ({route["action"]}, {status}) {fault}: {entry}'[:600])
        check(not faults, '\n'.join(faults))
        check(sum(differs for *_, differs in sent) >= CHANGED_MIN)


with report.test('a stored object from a target keeps its meaning'):
    lines = subprocess.check_output([PROGRAM, 'activity-log', 'read', '--recovery-key', 'recovery-key', 'object'],
                                    cwd=Path(TOP, 'tests/compat/activity-target')).splitlines()
    made = values(next(entry for entry in map(json.loads, lines) if entry.get('name') == 'bob'), 'user')
    check((made['name'], made['password']) == ((None, 'bob'), 'hidden'))
numbers = iter(range(10**6))
with Cloud('--no-compute') as cloud:
    keystone = Keystone(cloud)
    as_admin, tenant = Caller(cloud, keystone.token), Tenant(cloud, keystone, 'home')
    with report.test('each request that builds a tenant has values'):
        built = [entry for entry in search(cloud, 'change', limit=5000) if entry['kind'] == 'change']
        check(len(built) > len(tenant.creations) and all('changes' in entry for entry in built))
    test_identity(cloud, keystone, as_admin)
    test_services(cloud, as_admin, tenant)
    test_aws(cloud)
    test_cluster(cloud, keystone)
    test_large(cloud, as_admin, tenant)
    test_routes(cloud, as_admin, tenant)
    with report.test('the log has no secret'):
        log = ''.join(path.read_text() for path in Path(cloud.data, 'activity').iterdir())
        leaked = [secret for secret in (*secrets, keystone.token, tenant.member.token) if secret in log]
        check(len(log) > 100000 and not leaked, [log[log.index(s) - 200:log.index(s) + 50] for s in leaked])
report.exit()
