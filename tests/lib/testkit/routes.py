"""Requests for the routes in the program's tables (tests/api/common/routes.c), on the resources of a Tenant."""
import json
import os
import subprocess
import uuid

from testkit.cloud import TOP, check

# Parameters that name something of the whole cloud, or a part of the resource before them.
SHARED = {'metadata': 'key', 'tags': 'tag', 'encryption': 'encryption_key_id', **dict.fromkeys(
    'types extra_specs extensions group_types schemas metadefs stores namespaces objects properties resource_types '
    'rule-types flavors os-extra_specs ips os-volume_attachments os-interface regions '
    'registered_limits implies download quota-class-sets'.split(), 'x')}
# Resources that this test cannot make; other tests cover them (cinder_test.py, keystone_test.py, federation_test.py,
# share_operations_test.py).
ABSENT = {'messages', 'authorize', 'access_tokens', 'identity_providers', 'protocols', 'manila/snapshots',
          'share-access-rules'}
PLAIN = {'text': 'x', 'uuid': str(uuid.UUID(int=1, version=4)), 'bool': False, 'object': {}, 'array': [], 'any': 'x'}


def all_routes(*arguments):
    program = os.path.join(TOP, os.environ.get('B', 'build'), 'tests/api/common/routes')
    return json.loads(subprocess.check_output([program, *arguments]))


def operations_of(service):
    """Of s3, iam, sts or kms, or the admin calls of 'cluster' or 'project'."""
    return [row for row in all_routes('operations') if row['service'] == service]


def body_of(route):
    """The least that passes validation, so that the request gets as far as the resource."""
    def sample(field):
        if field['fields']:
            return fill(field['fields'])
        if field['words']:
            return field['words'].split()[0]
        return max(field['min'], 1) if field['kind'] == 'number' else PLAIN[field['kind']]

    def fill(fields):
        return {f['name']: sample(f) for f in fields
                if f['required'] and f['since'] <= route['version'] <= (f['until'] or route['version'])}

    if route['method'] in ('GET', 'HEAD', 'DELETE'):
        return None
    if route['service'] == 'keystone':
        return {'user': {'description': 'new'}, 'project': {'description': 'new'}, 'domain': {'description': 'new'},
                'group': {'description': 'new'}, 'credential': {'blob': 'new'}, 'limit': {'resource_limit': 5},
                'application_credential': {'name': 'new'}, 'tags': ['new']}
    if route['service'] == 'glance' and route['method'] == 'PATCH':
        return [{'op': 'replace', 'path': '/name', 'value': 'new'}]
    if route.get('member') == 'meta':
        return {'meta': {'key': 'new'}}
    if route['path'].endswith(('/file', '/stage')):
        return b'data'
    return {route['member']: fill(route['fields'])} if route['member'] else fill(route['fields'])


def path_of(route, tenant):
    """(path, whether it names something of the tenant's)."""
    parts, owned = route['path'].split('/'), False
    for i, part in enumerate(list(parts)):
        before = route['path'].split('/')[i - 1]
        if part == '{collection}':
            parts[i] = 'networks'
        elif part.startswith('{'):
            own = tenant.id_of(route['service'], before)
            owned |= bool(own) and before != 'roles'
            parts[i] = own or SHARED.get(before) or PLAIN['uuid']
            absent = ABSENT & {before, f'{route["service"]}/{before}'}
            check(own or before in SHARED or absent or route['operators'], f'no resource for {route["path"]}')
    return '/'.join(parts), owned
