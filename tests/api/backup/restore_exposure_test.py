#!/usr/bin/env tests/python
"""A restored server is never more open or more active than its original, and a point keeps its parts."""
from pathlib import Path
from urllib.error import HTTPError

from testkit import cinder, guest_vm, small_drives
from testkit.cases import require
from testkit.cloud import Cloud, Report, check, until
from testkit.keystone import request
from testkit.networking import Networking
from testkit.nova import Api, demo_of
from testkit.recovery import answer, command
from testkit.server_lab import ServerLab, missing
from testkit.server_points import port_of

report = Report()


def start(name, network, groups, **port):
    port = net.make('port', network_id=network, security_groups=groups, **port)
    return lab.reach(lab.create(name=name, networks=[{'port': port}]), 'ACTIVE')['id']


def back_up(server):
    return answer(api, 'backup', 'create', '--server', server)


def restore(point, status, *options):
    done = answer(api, 'backup', 'restore', point['id'], *options)
    lab.made.append(done['server_id'])
    check(lab.show(done['server_id'])['status'] == status, done)
    return done['server_id'], ' '.join(done['notes'])


def remove(server):
    port = port_of(api, server)['id']
    lab.delete(server)
    api.call('DELETE', '//v2.0/ports/' + port, service='network')


def refusal_of_image(image):
    try:
        request(f'http://127.0.0.1:{cloud.base + 2}/v2/images/{image}', 'DELETE', None, api.token).close()
    except HTTPError as error:
        return error.read().decode()
    return ''


def test_server():
    with report.test('a stopped server whose deleted group allowed nothing comes back so', essential=True):
        group = net.closed_group('nothing')
        server = start('off', lan, [group])
        lab.act(server, 'os-stop', 'SHUTOFF')
        lab.act(server, 'lock', 'SHUTOFF')
        point, before = back_up(server), net.exposure(server)
        lab.act(server, 'unlock', 'SHUTOFF')
        remove(server)
        net.delete('security_group', group)
        admin.ok(200, 'PUT', quotas, {'quota': {'security_group': 1}}, service='network')
        check('Quota exceeded' in command(api, 'backup', 'restore', point['id'], status=1))
        admin.ok(200, 'PUT', quotas, {'quota': {'security_group': 20}}, service='network')
        server, notes = restore(point, 'SHUTOFF')
        check(net.exposure(server) == before and before['rules'] == set() and not lab.guests())
        check(port_of(api, server)['security_groups'] == [group] and 'stays stopped' in notes)
        api.ok(409, 'DELETE', '/servers/' + server)
        lab.act(server, 'unlock', 'SHUTOFF')
        lab.act(server, 'os-start', 'ACTIVE')
        lab.says(server, 'a line of the console')
        lab.act(server, 'os-stop', 'SHUTOFF')

    with report.test('a group, a router and a network without port security that came later open nothing'):
        quiet, subnet = net.network('quiet', '10.2.0.0/24')
        group = net.make('security_group', name='app')
        net.allow(group, 80, remote_group_id=group)
        server = start('app', quiet, [group], admin_state_up=False)
        point, before = back_up(server), net.exposure(server)
        remove(server)
        net.allow(group, 22)
        net.connect(router, subnet)
        net.change('network', quiet, port_security_enabled=False)
        copy, notes = restore(point, 'ACTIVE')
        check(net.exposure(copy) == before and 'app-restored' in notes and 'passed over' in notes)
        chosen, notes = restore(point, 'ACTIVE', '--network', quiet)
        check(net.exposure(chosen) == before | {'gateways': [True]} and notes == '')
        for server in copy, chosen:
            remove(server)
        net.connect(router, subnet, 'remove')
    return point


def test_firewall():
    def firewall(status, method, path, body=None):
        return api.ok(status, method, '//v2.0/fwaas/firewall_' + path, body, service='network')

    with report.test('a firewall that is gone and an address group that has grown open nothing'):
        guarded, subnet = net.network('guarded', '10.4.0.0/24')
        net.connect(router, subnet)
        interface, = net.call(200, 'GET', 'port', f'?network_id={guarded}&device_id={router}')['ports']
        policy = firewall(201, 'POST', 'policies', {'firewall_policy': {}})['firewall_policy']['id']
        wall = firewall(201, 'POST', 'groups', {'firewall_group': {
            'ingress_firewall_policy_id': policy, 'ports': [interface['id']]}})['firewall_group']['id']
        office, group = net.make('address_group', addresses=['10.7.0.0/24']), net.closed_group('office')
        net.allow(group, 22, remote_address_group_id=office)
        server = start('guarded', guarded, [group])
        point, before = back_up(server), net.exposure(server)
        same, notes = restore(point, 'ACTIVE')
        check(net.exposure(same) == before and notes == '')
        for one in server, same:
            remove(one)
        firewall(204, 'DELETE', f'groups/{wall}?cascade=true')
        net.call(200, 'PUT', 'address_group', f'/{office}/add_addresses', {'addresses': ['0.0.0.0/0']})
        closed = before | {'rules': set(), 'gateways': []}
        copy, notes = restore(point, 'ACTIVE')
        check(net.exposure(copy) == closed and 'lacks the firewall' in notes)
        remove(copy)
        check('lacks the firewall' in ' '.join(answer(api, 'bin', 'restore', server)['notes']))
        check(net.exposure(server) == closed)
        remove(server)
        command(api, 'backup', 'delete', point['id'])
        net.connect(router, subnet, 'remove')


def test_parts(point):
    root, volumes = cinder.Api(cloud), '//v3/'
    with report.test('no call of the volume or image service deletes a part of a point'):
        server = start('parts', lan, [])
        lab.volume(lab.attach(server, lab.new_volume())['volumeId'], 'in-use')
        shots = answer(api, 'backup', 'create', '--server', server, '--snapshot')
        (image, snapshot), backup = (disk['id'] for disk in shots['disks']), point['disks'][0]['id']
        for owner, path in (point, 'backups/' + backup), (shots, 'snapshots/' + snapshot):
            check(owner['id'] in str(api.ok(409, 'DELETE', volumes + path, service='volume')))
            root.ok(409, 'POST', f'/{path}/action', {'os-force_delete': {}})
        check(shots['id'] in refusal_of_image(image))
        for kept in point, shots:
            check(answer(api, 'backup', 'show', kept['id'])['status'] == 'available')
            command(api, 'backup', 'delete', kept['id'])
        until('their parts are gone', lambda: all(
            api.call('GET', volumes + path, service='volume')[0] == 404
            for path in ('backups/' + backup, 'snapshots/' + snapshot)))
        remove(server)


def test_project():
    with report.test("a project's restore has its groups and routers, and keeps each server as it was"):
        peers, web, spare = (net.make('security_group', name=name) for name in ('peers', 'web', 'spare'))
        net.allow(web, 443, remote_group_id=peers)
        net.allow(spare, 53, remote_ip_prefix='10.0.0.0/8')
        net.connect(router, net.network('empty', '10.3.0.0/24')[1])
        net.change('router', router, routes=[{'destination': '10.50.0.0/16', 'nexthop': '10.3.0.9'}])
        server = start('web', lan, [web])
        back_up(server)
        before = {one['name']: (one['status'], net.exposure(one['id']))
                  for one in api.ok(200, 'GET', '/servers/detail')['servers']}
        rules = {one['name']: net.rules(one['id']) for one in net.own('security_group')}
        heirs = Networking(admin)
        heirs.allow(next(one['id'] for one in heirs.own('security_group') if one['name'] == 'default'), 22)
        answer(admin, 'backup', 'restore-project', '--project', 'demo', '--to-project', 'admin')
        after = {one['name']: (one['status'], heirs.exposure(one['id']))
                 for one in admin.ok(200, 'GET', '/servers/detail')['servers']}
        check(after == before and {status for status, _ in after.values()} == {'ACTIVE', 'SHUTOFF'})
        copies = {one['name']: heirs.rules(one['id']) for one in heirs.own('security_group')}
        check(all(copies[name] == rules[name] for name in ('peers', 'web', 'spare', 'nothing')))
        check(copies['default-restored'] == rules['default'])
        copy, = (one for one in heirs.own('router') if one['name'] == 'edge')
        empty, = (one['id'] for one in heirs.own('network') if one['name'] == 'empty')
        check(copy['routes'] == net.show('router', router)['routes'] and heirs.routers_of(empty) == [copy])

    with report.test('the removal of a project deletes its points whole'):
        small_drives.command(cloud, 'project', 'remove', 'demo', '--yes')
        check(admin.ok(200, 'GET', '/recovery-points?all_tenants=1')['recovery_points'] == [])


require(report, 'restore_exposure', missing())
with Cloud() as cloud:
    admin, lab, small = Api(cloud), ServerLab(cloud, None), Path(cloud.dir, 'small.raw')
    lab.new_flavor('s')
    api = lab.api = demo_of(cloud)
    net, quotas = Networking(api), '//v2.0/quotas/' + api.project
    small.write_bytes(guest_vm.small_image())
    lab.image = lab.new_image('small', small, os_shutdown_timeout='0')
    outside, _ = Networking(admin).network('outside', '192.0.2.0/24', **{'router:external': True})
    router = net.make('router', name='edge', external_gateway_info={'network_id': outside})
    lan, lan_subnet = net.network('lan', '10.1.0.0/24')
    lab.network = lan
    net.connect(router, lan_subnet)
    test_parts(test_server())
    test_firewall()
    test_project()
    lab.login()
    for left in admin.ok(200, 'GET', '/servers')['servers']:
        lab.delete(left['id'])
report.exit()
