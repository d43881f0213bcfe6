#!/usr/bin/env tests/python
"""Resources go with any number of dependants. These are made one by one, which takes too long for tests/api."""
from testkit.cloud import check, until
from testkit.nova import image
from testkit.two_proxies import MANY, cascade, parallel, run


def test_cascade(one, two):
    cascade(one, two, MANY)


def test_volume_group(one, two):
    def call(status, method, path, body=None):
        return one.block(status, method, path, body)

    def await_available(path, member):
        until(path, lambda: call(200, 'GET', path)[member]['status'] != 'creating', 600)
        check(call(200, 'GET', path)[member]['status'] == 'available', path)

    count, kind = MANY, call(200, 'GET', 'types/default')['volume_type']['id']
    group_type = call(202, 'POST', 'group_types', {'group_type': {'name': 'large'}})['group_type']['id']
    group = call(202, 'POST', 'groups', {'group': {'group_type': group_type, 'volume_types': [kind]}})['group']['id']
    await_available('groups/' + group, 'group')
    volume = {'volume': {'size': 1, 'volume_type': kind, 'group_id': group}}
    parallel([one], lambda p, i: call(202, 'POST', 'volumes', volume), count)
    until('the volumes', lambda: len(call(200, 'GET', 'volumes?status=available')['volumes']) == count)
    check('1000 volumes' in str(call(400, 'POST', 'volumes', volume)))
    made = call(202, 'POST', 'group_snapshots', {'group_snapshot': {'group_id': group}})
    snapshot = 'group_snapshots/' + made['group_snapshot']['id']
    await_available(snapshot, 'group_snapshot')
    check(len(call(200, 'GET', 'snapshots?status=available')['snapshots']) == count)
    call(202, 'DELETE', snapshot)
    until('no snapshots', lambda: not call(200, 'GET', 'group_snapshots')['group_snapshots'])
    call(202, 'POST', 'groups/%s/action' % group, {'delete': {'delete-volumes': True}})
    until('no volumes', lambda: not call(200, 'GET', 'volumes')['volumes'])


def test_identity(one, two):
    def make(kind, name, **fields):
        return one.identity(201, 'POST', kind + 's', {kind: {'name': name, **fields}})[kind]['id']

    def assignments():
        return len(one.identity(200, 'GET', 'role_assignments?role.id=' + role)['role_assignments'])

    def enrol(proxy, i):
        user, own = make('user', 'u%d' % i, domain_id=domain), make('project', 'p%d' % i, domain_id=domain)
        proxy.identity(204, 'PUT', 'groups/%s/users/%s' % (group, user))
        for target, kind, who in (project, 'users', user), (own, 'groups', group), (own, 'users', boss):
            proxy.identity(204, 'PUT', 'projects/%s/%s/%s/roles/%s' % (target, kind, who, role))

    domain, role = make('domain', 'large'), make('role', 'large')
    group, project, boss = (make(kind, 'all', domain_id=domain) for kind in ('group', 'project', 'user'))
    parallel([one], enrol, MANY)
    for left, path in (2, 'groups/' + group), (1, 'projects/' + project), (0, 'users/' + boss):
        one.identity(204, 'DELETE', path)
        check(assignments() == left * MANY, path)
    one.identity(200, 'PATCH', 'domains/' + domain, {'domain': {'enabled': False}})
    one.identity(204, 'DELETE', 'domains/' + domain)
    check(one.identity(200, 'GET', 'users?domain_id=' + domain)['users'] == [])


def test_image_members(one, two):
    path = '/v2/images/' + image(one.api, visibility='shared')
    members = path + '/members'
    parallel([one], lambda p, i: p.api.ok(200, 'POST', members, {'member': '%032x' % i}, service='image'), 128)
    one.api.ok(204, 'DELETE', path, service='image')


if __name__ == '__main__':
    run([test_cascade, test_volume_group, test_identity, test_image_members])
