#!/usr/bin/env tests/python
"""An operator's policy file on a running cloud, and what managers of a domain or a project may do."""
import json
import tempfile

from testkit.cloud import Cloud, Report, check
from testkit.personas import Keystone

POLICY = '''
admin_required: role:admin and project_name:admin
delete_image: "!"
image:delete: "@"
volume:create_snapshot: "!"
publicize_image: role:member
volume:update: user_id:%(user_id)s
create_port:mac_address: "!"
create_network:shared: role:member
create_subnet: rule:admin_or_network_owner
delete_metadef_tag: "!"
share_network:create: "!"
object_store:write: role:member and not role:guest
no_such_action: "@"
'''
report = Report()


def test_file(cloud, admin):
    project = admin.make('project', 'team')
    ann, bob = (admin.member_with('member', 'project', project, name) for name in ('ann', 'bob'))
    with report.test("policy: a service's own action names govern, and with two names both must allow"):
        image = ann.at(2).image(visibility='public')['id']
        check(b'delete_image' in ann.at(2).raw('DELETE', '/v2/images/' + image)[2])
        ann.at(2).ok(200, 'GET', '/v2/images/' + image)
        volume = ann.at(3).ok(202, 'POST', '/v3/volumes', {'volume': {'size': 1}})['volume']['id']
        ann.at(3).ok(403, 'POST', '/v3/snapshots', {'snapshot': {'volume_id': volume}})
        for kind, status in ('tags', 403), ('objects', 404):
            check(admin.at(2).raw('DELETE', f'/v2/metadefs/namespaces/n/{kind}/x')[0] == status, kind)
    with report.test('policy: it governs the share service too'):
        check('share_network:create' in json.dumps(ann.at(3).ok(403, 'POST', '/share/v2/share-networks',
                                                                {'share_network': {}})))
    with report.test('policy: it governs the object store too'):
        guest = admin.member_with('member', 'project', project, 'guest')
        admin.ok(204, 'PUT', f'/v3/projects/{project}/users/{guest.user}/roles/{admin.make("role", "guest")}')
        guest = Keystone(cloud, guest.user, {'project': {'id': project}})
        for who, method, status in (guest, 'PUT', 403), (ann, 'PUT', 201), (guest, 'HEAD', 204):
            check(who.at(1).raw(method, f'/v1/AUTH_{project}/box')[0] == status, (method, status))
    with report.test("policy: a rule sees the resource's own user"):
        for who, status in (bob, 403), (ann, 200):
            who.at(3).ok(status, 'PUT', '/v3/volumes/' + volume, {'volume': {'name': 'new'}})
    with report.test("policy: Neutron's rules for fields and parents, also in bulk requests"):
        neutron = ann.at(4)
        network = neutron.ok(201, 'POST', '/v2.0/networks', {'network': {'shared': True}})['network']['id']
        port = {'network_id': network, 'mac_address': 'fa:16:3e:00:00:01'}
        neutron.ok(403, 'POST', '/v2.0/ports', {'port': port})
        neutron.ok(403, 'POST', '/v2.0/ports', {'ports': [{'network_id': network}, port]})
        neutron.ok(201, 'POST', '/v2.0/ports', {'port': {'network_id': network}})
        subnet = {'network_id': network, 'ip_version': 4, 'cidr': '10.1.0.0/24'}
        stranger = admin.member_with('member', 'project', admin.make('project', 'strangers'), 'eve')
        for body in {'subnet': subnet}, {'subnets': [subnet]}:
            check('create_subnet' in json.dumps(stranger.at(4).ok(403, 'POST', '/v2.0/subnets', body)))
        neutron.ok(201, 'POST', '/v2.0/subnets', {'subnet': subnet})
        neutron.ok(201, 'POST', '/v2.0/subnets', {'subnets': [dict(subnet, cidr='10.2.0.0/24')]})
    with report.test("policy: with admin_required narrowed, another project's admin gets no secrets"):
        local = admin.member_with('admin', 'project', project, 'local')
        check(admin.ok(200, 'GET', '/v3/credentials')['credentials'])
        check(local.ok(200, 'GET', '/v3/credentials')['credentials'] == [])
    with report.test('policy: only the name that governs nothing is a warning'):
        warnings = [line for line in cloud.log().splitlines() if 'event=identity.policy' in line]
        check(len(warnings) == 1 and 'no_such_action' in warnings[0], warnings)
        checks = {c['name']: c['cause'] for c in admin.at(11).ok(200, 'GET', '/api/cluster/health')['checks']}
        check('no_such_action' in checks['policy_file'], checks)


def test_swift_acl(admin):
    with report.test("swift: an ACL admits no namesake, nor a role held elsewhere"):
        domain = admin.make('domain', 'other')
        project = admin.make('project', 'owners', domain_id=domain)
        owner = admin.member_with('member', 'project', project, 'owner', domain).at(1)
        namesake = admin.member_with('member', 'project', admin.make('project', 'guests'), 'guest')
        for entry, status in ('guests:guest', 403), ('*:guest', 403), ('member', 403), (f'*:{namesake.user}', 204):
            owner.raw('PUT', f'/v1/AUTH_{project}/box', headers={'X-Container-Read': entry})
            check(namesake.at(1).raw('HEAD', f'/v1/AUTH_{project}/box')[0] == status, entry)


def test_managers(cloud, admin):
    domain = admin.make('domain', 'lab')
    boss = admin.member_with('manager', 'domain', domain, 'boss', domain)
    member, manager, root = (admin.role(name) for name in ('member', 'manager', 'admin'))
    outsider, outside = admin.make('user', 'outsider'), admin.make('project', 'outside')
    with report.test('manager: runs the users, groups, projects and grants of the domain'):
        project, user, group = (boss.make(kind, 'own') for kind in ('project', 'user', 'group'))
        boss.ok(204, 'PUT', f'/v3/groups/{group}/users/{user}')
        boss.ok(204, 'PUT', f'/v3/projects/{project}/groups/{group}/roles/{boss.role("member")}')
        boss.ok(200, 'PATCH', '/v3/users/' + user, {'user': {'password': 'secret'}})
        check(boss.ok(200, 'GET', '/v3/role_assignments?scope.project.id=' + project)['role_assignments'])
        check([boss.names(p) for p in ('users', 'users?limit=9', 'groups', 'projects', 'domains')]
              == [['boss', 'own'], ['boss', 'own'], ['own'], ['own'], ['lab']])
        boss.ok(204, 'DELETE', '/v3/projects/' + boss.make('project', 'brief', parent_id=project))
    with report.test('manager: nothing outside the domain, and no other role'):
        for method, path, body in [
                ('POST', 'users', {'user': {'name': 'x', 'domain_id': 'default'}}),
                ('POST', 'projects', {'project': {'name': 'x', 'is_domain': True}}),
                ('POST', 'projects', {'project': {'name': 'x', 'iam_arns': 'bare'}}),
                ('POST', 'domains', {'domain': {'name': 'x'}}), ('POST', 'roles', {'role': {'name': 'x'}}),
                ('PATCH', 'domains/' + domain, {'domain': {'name': 'x'}}), ('DELETE', 'projects/' + domain, None),
                ('PATCH', 'users/' + outsider, {'user': {'password': 'mine'}}), ('GET', 'users/' + outsider, None),
                ('PATCH', f'users/{outsider}?domain_id={domain}', {'user': {'password': 'mine'}}),
                ('GET', 'users?domain_id=default', None), ('GET', 'role_assignments', None),
                ('GET', 'role_assignments?scope.project.id=' + outside, None), ('DELETE', 'projects/' + outside, None),
                ('PUT', f'groups/{group}/users/{outsider}', None),
                ('PUT', f'projects/{outside}/users/{user}/roles/{member}', None),
                ('PUT', f'projects/{project}/users/{user}/roles/{root}', None),
                ('PUT', f'system/users/{user}/roles/{member}', None)]:
            boss.ok(403, method, '/v3/' + path, body)
        check(boss.call('POST', '/v3/projects', {'project': {'name': 'x', 'parent_id': outside}})[0] == 400)
    with report.test('manager: cannot take over a user or group that has more'):
        for grant in (f'projects/{project}/groups/{group}/roles/{root}',
                      f'projects/{outside}/users/{user}/roles/{member}'):
            admin.ok(204, 'PUT', '/v3/' + grant)
            boss.ok(403, 'PATCH', '/v3/users/' + user, {'user': {'password': 'mine'}})
            if 'groups' in grant:
                boss.ok(403, 'PUT', f'/v3/groups/{group}/users/{boss.user}')
            admin.ok(204, 'DELETE', '/v3/' + grant)
        disguised = admin.make('role', 'helper')
        admin.ok(201, 'PUT', f'/v3/roles/{disguised}/implies/{admin.role("service")}')
        boss.ok(403, 'PUT', f'/v3/projects/{project}/users/{user}/roles/{disguised}')
    with report.test("manager: of a project grants roles on that project only"):
        lead = admin.member_with('manager', 'project', project, 'lead', domain)
        lead.ok(204, 'PUT', f'/v3/projects/{project}/users/{user}/roles/{lead.role("manager")}')
        lead.ok(204, 'DELETE', f'/v3/projects/{project}/users/{user}/roles/{manager}')
        lead.at(3).ok(202, 'POST', '/v3/volumes', {'volume': {'size': 1}})
        for path in (f'projects/{boss.make("project", "next")}/users/{user}/roles/{member}',
                     f'projects/{project}/users/{user}/roles/{root}', f'domains/{domain}/users/{user}/roles/{member}',
                     f'projects/{project}/users/{outsider}/roles/{member}',
                     f'OS-INHERIT/projects/{project}/users/{user}/roles/{member}/inherited_to_projects'):
            lead.ok(403, 'PUT', '/v3/' + path)
        lead.ok(403, 'GET', '/v3/users')
    with report.test("manager: an operator's own role of that name has none of these rights"):
        admin.ok(204, 'DELETE', '/v3/roles/' + manager)
        admin.make('role', 'manager')
        admin.member_with('manager', 'domain', domain, 'old', domain).ok(403, 'GET', '/v3/users')


with tempfile.NamedTemporaryFile('w') as rules:
    rules.write(POLICY)
    rules.flush()
    with Cloud('--no-compute', '--policy-file', rules.name) as running:
        test_file(running, Keystone(running))
with Cloud('--no-compute') as running:
    test_swift_acl(Keystone(running))
    test_managers(running, Keystone(running))
report.exit()
