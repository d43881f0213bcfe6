#!/usr/bin/env tests/python
"""Pages that come from indexes add up to exactly what the caller may see, in order, for every persona and filter."""
import random

from testkit.cloud import Cloud, Report, check
from testkit.personas import Keystone

NAMES = ['red', 'green', 'blue']
report = Report()
rng = random.Random(1)


def walk(api, path, collection, query, limit=3):
    found = []
    while True:
        marker = '&marker=' + found[-1] if found else ''
        page = [t['id'] for t in api.ok(200, 'GET', f'{path}?limit={limit}{marker}&{query}')[collection]]
        found += page
        if len(page) < limit:
            return found


def test_neutron(admin, members):
    """Most of it belongs to the first member, so that the others' lists use covers."""
    root, apis = admin.at(4), [m.at(4) for m in members]
    for member in members:
        root.ok(200, 'PUT', '/v2.0/quotas/' + member.own, {'quota': {'port': -1}})
    for api, count in zip(apis, (30, 3, 3)):
        for i in range(count):
            network = api.ok(201, 'POST', '/v2.0/networks', {'network': {'name': rng.choice(NAMES)}})['network']['id']
            api.ok(201, 'POST', '/v2.0/subnets', {'subnet': {
                'network_id': network, 'name': rng.choice(NAMES), 'cidr': f'10.0.{i}.0/24', 'ip_version': 4}})
            for guest in rng.sample(members, 2) if i < 2 else ():
                api.ok(201, 'POST', '/v2.0/rbac-policies', {'rbac_policy': {
                    'object_type': 'network', 'object_id': network, 'action': 'access_as_shared',
                    'target_tenant': guest.own}})
                guest.at(4).ok(201, 'POST', '/v2.0/ports', {'port': {'network_id': network, 'name': rng.choice(NAMES)}})
    for kind in 'networks', 'subnets', 'ports':
        path = '/v2.0/' + kind
        everything = root.ok(200, 'GET', path)[kind]
        for api in [root, *apis]:
            seen = [t for t in everything if api.call('GET', f'{path}/{t["id"]}')[0] == 200]
            seen.sort(key=lambda t: t['id'])
            ids = [t['id'] for t in seen]
            check(ids and walk(api, path, kind, '') == ids, kind)
            check(walk(api, path, kind, 'sort_key=id&sort_dir=desc') == ids[::-1], kind)
            by_name = [t['id'] for t in sorted(seen, key=lambda t: t['name'])]
            check(walk(api, path, kind, 'sort_key=name&sort_dir=asc') == by_name, kind)
            wanted = [t['id'] for t in seen if t['name'] in ('red', 'blue')]
            check(walk(api, path, kind, 'name=red&name=blue&name=red') == wanted, kind)
            page = api.ok(200, 'GET', f'{path}?limit=2&page_reverse=True&marker={ids[-1]}')[kind]
            check([t['id'] for t in page] == ids[-3:-1], kind)


def test_cinder(admin, members):
    made = []
    for member in members:
        admin.at(3).ok(200, 'PUT', '/v3/os-quota-sets/' + member.own, {'quota_set': {'volumes': -1}})
    for member in rng.choices(members, (4, 1, 1), k=36):
        name = rng.choice(NAMES)
        volume = member.at(3).ok(202, 'POST', '/v3/volumes', {'volume': {'size': 2, 'name': name}})['volume']
        made.insert(0, (volume['id'], member, name))
    check(walk(admin.at(3), '/v3/volumes', 'volumes', 'all_tenants=1') == [id for id, _, _ in made])
    for member in members:
        api, own = member.at(3), [(id, name) for id, owner, name in made if owner is member]
        ids = [id for id, _ in own]
        check(walk(api, '/v3/volumes', 'volumes', '') == ids)
        check(walk(api, '/v3/volumes', 'volumes', 'sort=created_at:asc') == ids[::-1])
        check(walk(api, '/v3/volumes', 'volumes', 'sort=created_at:desc,id:asc') == ids)
        check(walk(api, '/v3/volumes', 'volumes', 'name=red') == [id for id, name in own if name == 'red'])
        page = api.ok(200, 'GET', '/v3/volumes?limit=2&offset=1&with_count=true',
                      headers={'OpenStack-API-Version': 'volume 3.45'})
        check(([v['id'] for v in page['volumes']], page['count']) == (ids[1:3], len(ids)), page)
        usage = api.ok(200, 'GET', f'/v3/os-quota-sets/{member.own}?usage=true')['quota_set']
        check((usage['volumes']['in_use'], usage['gigabytes']['in_use']) == (len(ids), 2 * len(ids)), usage)


def test_manila(admin, members):
    """Shares have the records of volumes, so each list has to pass over the other's."""
    api, made = members[1].at(3), []
    network = members[1].at(4).ok(200, 'GET', '/v2.0/networks?tenant_id=' + members[1].own)['networks'][0]['id']
    volumes = walk(api, '/v3/volumes', 'volumes', '')
    for name in NAMES * 2 + ['red']:
        share = {'size': 1, 'name': name, 'share_network_id': network}
        made.insert(0, (api.ok(200, 'POST', '/share/v2/shares', {'share': share})['share']['id'], name))
    check(walk(api, '/v3/volumes', 'volumes', '') == volumes)
    for caller, query, wanted in ((api, '', made), (api, 'name=red', [one for one in made if one[1] == 'red']),
                                  (admin.at(3), 'all_tenants=1', made), (members[0].at(3), '', [])):
        pages = (caller.ok(200, 'GET', f'/share/v2/shares?limit=3&offset={offset}&{query}') for offset in (0, 3, 6))
        check([share['id'] for page in pages for share in page['shares']] == [id for id, _ in wanted], query)


def test_glance(admin, members):
    made = []
    for member in rng.choices(members, (6, 1, 1), k=40):
        visibility = rng.choice(['private', 'private', 'shared', 'community'])
        image = member.at(2).image(name=rng.choice(NAMES), visibility=visibility)
        guest = members[-1] if visibility == 'shared' and member is not members[-1] else None
        if guest:
            member.at(2).ok(200, 'POST', image['self'] + '/members', {'member': guest.own})
        made.insert(0, (image, member, guest))
    made.insert(0, (admin.at(2).image(name='red', visibility='public'), admin, None))
    for member in members:
        seen = [i for i, *allowed in made if member in allowed or i['visibility'] in ('public', 'community')]
        for query, wanted in ('', seen), ('&name=red', [i for i in seen if i['name'] == 'red']):
            listed = walk(member.at(2), '/v2/images', 'images', 'visibility=all&member_status=all' + query)
            check(listed == [i['id'] for i in wanted], query)


def main():
    with Cloud() as cloud:
        admin, members = Keystone(cloud), []
        for name in 'ann', 'bob', 'cat':
            project = admin.make('project', name)
            members.append(admin.member_with('member', 'project', project, name))
            members[-1].own = project
        for test in test_neutron, test_cinder, test_manila, test_glance:
            with report.test(f'paging: {test.__name__[5:]} lists are complete and ordered'):
                test(admin, members)
        with report.test('paging: keystone lists are complete and ordered'):
            ids = sorted(p['id'] for p in admin.ok(200, 'GET', '/v3/projects')['projects'])
            check(walk(admin, '/v3/projects', 'projects', '', 2) == ids)
            check(walk(admin, '/v3/projects', 'projects', 'name=bob') == [members[1].own])
    report.exit()


if __name__ == '__main__':
    main()
