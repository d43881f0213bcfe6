#!/usr/bin/env tests/python
"""Deleted volumes and servers come back from the recycle bin, whatever else was deleted with them."""
import os
import signal
from datetime import datetime, timedelta
from pathlib import Path

from testkit import cinder, guest_vm, small_drives
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.compute_hosts import qemu
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.networking import Networking
from testkit.nova import Api, demo_of
from testkit.recovery import answer, command
from testkit.recycle_bin import ENTRIES, entries, erase, restore
from testkit.server_lab import ServerLab, missing
from testkit.server_points import port_of

LINE = 'a line of the console'  # What the guest of one sector says.
MADE_WITH_SERVER = 'Created by the dashboard for a server'
LUKS = {'provider': 'luks', 'control_location': 'front-end', 'cipher': 'aes-xts-plain64', 'key_size': 256}
report = Report()


def written(api, **fields):
    volume = api.volume(**fields)['id']
    with Disk(api.cloud.base + 9, volume) as disk:
        disk.write(0, payload(volume, 4096))
    return volume


def check_data(cloud, volume, origin=None):
    with Disk(cloud.base + 9, volume) as disk:
        check(disk.read(0, 4096) == payload(origin or volume, 4096))


def network_thing(api, kind, **fields):
    return api.ok(201, 'POST', f'//v2.0/{kind}s'.replace('_', '-'), {kind: fields}, service='network')[kind]['id']


def test_volumes(cloud, admin, member, volumes):
    root, quota = cinder.Api(cloud), '/os-quota-sets/' + member.project
    with report.test('a deleted volume frees its quota, and a member gets it back with its snapshots', essential=True):
        volume = written(volumes, name='ledger', metadata={'a': 'b'})
        snapshot, path = volumes.snapshot(volume)['id'], '/volumes/' + volume
        volumes.delete(path + '?cascade=true')
        volumes.ok(404, 'GET', '/snapshots/' + snapshot)
        check(volumes.ok(200, 'GET', quota + '?usage=true')['quota_set']['gigabytes']['in_use'] == 0)
        entry, = answer(member, 'bin', 'list')
        check((entry['id'], entry['type'], entry['status']) == (volume, 'volume', 'restorable'))
        check(datetime.fromisoformat(entry['expires_at']) - datetime.fromisoformat(entry['deleted_at']) == timedelta(3))
        root.ok(200, 'PUT', quota, {'quota_set': {'gigabytes': 1}})
        check('quota' in command(member, 'bin', 'restore', 'ledger', status=1))
        root.ok(200, 'PUT', quota, {'quota_set': {'gigabytes': 100}})
        check(answer(member, 'bin', 'restore', 'ledger')['notes'] == [])
        check(volumes.until(path, 'available')['metadata'] == {'a': 'b'} and not entries(member))
        check_data(cloud, volume)
        clone = volumes.volume(snapshot_id=snapshot)['id']
        check_data(cloud, clone, volume)
        restore(member, volume, 404)

    with report.test('only an admin erases, switches the bin, or sees other projects'):
        volumes.delete(path + '?cascade=true')
        other = written(root)
        root.action('/volumes/' + other, 'os-force_delete')
        root.until('/volumes/' + other, None)
        check(set(entries(member, '?all_tenants=1')) == {volume})
        restore(member, other, 404)
        restore(member, volume, 403, project_id=admin.project)
        member.ok(403, 'DELETE', f'{ENTRIES}/{volume}')
        check('403' in command(member, 'bin', 'off', status=1))
        check('ledger' in command(admin, 'bin', 'empty', status=1))
        check(command(admin, 'bin', 'empty', *[volume] * 1001, status=1).count(volume) == 1001)
        check(set(entries(admin, '?all_tenants=1')) == {volume, other})
        command(admin, 'bin', 'empty', '--project', member.project, '--yes')
        check(set(entries(admin, '?all_tenants=1')) == {other})
        check_data(cloud, clone, volume)

    with report.test('a bin that is off takes nothing, and keeps what it has'):
        check(not answer(admin, 'bin', 'off')['enabled'])
        volumes.delete('/volumes/' + clone)
        check(set(entries(admin, '?all_tenants=1')) == {other})
        command(admin, 'bin', 'on')
        check(answer(member, 'bin', 'status')['enabled'])

    with report.test('an encrypted volume outlives its group and its type, and keeps its error'):
        kind = root.ok(200, 'POST', '/types', {'volume_type': {'name': 'secret'}})['volume_type']['id']
        root.ok(200, 'POST', f'/types/{kind}/encryption', {'encryption': LUKS})
        made = root.ok(202, 'POST', '/group_types', {'group_type': {'name': 'g'}}, '3.13')['group_type']['id']
        group = root.ok(202, 'POST', '/groups', {'group': {'group_type': made, 'volume_types': [kind]}}, '3.13')
        group, volume = '/groups/' + group['group']['id'], written(root, volume_type=kind)
        root.until(group, 'available', version='3.13')
        root.ok(202, 'PUT', group, {'group': {'add_volumes': volume}}, '3.13')
        root.action('/volumes/' + volume, 'os-reset_status', {'status': 'error'})
        root.action(group, 'delete', {'delete-volumes': True}, version='3.13')
        root.until(group, None, version='3.13')
        root.ok(202, 'DELETE', '/types/' + kind)
        check(len(restore(admin, volume)['notes']) == 3)
        check(root.until('/volumes/' + volume, 'error')['encrypted'])
        root.action('/volumes/' + volume, 'os-reset_status', {'status': 'available'})
        check_data(cloud, volume)

    with report.test('a volume comes back with the doubt about its data'):
        volume = written(volumes)
        path = '/volumes/' + volume
        for before, after in (('error', 'error'), ('error_restoring', 'error_restoring'),
                              ('restoring-backup', 'error_restoring'), ('available', 'available')):
            root.action(path, 'os-reset_status', {'status': before})
            root.action(path, 'os-force_delete')
            root.until(path, None)
            notes = restore(member, volume)['notes']
            check(volumes.ok(200, 'GET', path)['volume']['status'] == after, before)
            check((after in ' '.join(notes)) == (after != 'available'), notes)
        check_data(cloud, volume)
        volumes.delete(path)
        erase(admin, volume)

    with report.test('a failed creation is not kept'):
        root.ok(200, 'POST', '/types', {'volume_type': {'name': 'nowhere', 'extra_specs': {'vendor_name': 'none'}}})
        volumes.delete('/volumes/' + volumes.volume('error', volume_type='nowhere')['id'])
        check(not entries(member))


def test_servers(lab, admin, volumes):
    api, cloud = lab.api, lab.cloud
    with report.test('a server comes back with its ID, port and volumes', essential=True):
        group = network_thing(api, 'security_group', name='web')
        doomed, lasting = written(volumes), written(volumes)
        server = lab.create(name='shop', security_groups=[{'name': 'web'}], block_device_mapping_v2=[
            {'source_type': 'volume', 'destination_type': 'volume', 'uuid': v, 'delete_on_termination': v == doomed}
            for v in (doomed, lasting)])
        lab.reach(server, 'ACTIVE')
        port, same = port_of(api, server), ('id', 'mac_address', 'fixed_ips', 'security_groups')
        outside = network_thing(admin, 'network', **{'router:external': True})
        network_thing(admin, 'subnet', network_id=outside, cidr='192.0.2.0/24', ip_version=4)
        router = '//v2.0/routers/' + network_thing(api, 'router', external_gateway_info={'network_id': outside})
        api.ok(200, 'PUT', router + '/add_router_interface', {'subnet_id': lab.subnet}, service='network')
        floating = network_thing(api, 'floatingip', floating_network_id=outside, port_id=port['id'])
        api.ok(202, 'POST', f'/servers/{server}/action', {'forceDelete': None})
        until('both are in the bin', lambda: set(entries(api)) == {server, doomed})
        lab.check_clean()
        check(api.ok(200, 'GET', '/limits')['limits']['absolute']['totalInstancesUsed'] == 0)
        admin.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'instances': 0}})
        check('Quota' in restore(api, server, 403)['message'] and set(entries(api)) == {server, doomed})
        admin.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'instances': 10}})
        done = answer(api, 'bin', 'restore', 'shop')
        check((done['server_status'], done['notes'], entries(api)) == ('ACTIVE', [], {}))
        lab.says(server, LINE)
        check([port_of(api, server)[name] for name in same] == [port[name] for name in same])
        check(api.ok(200, 'GET', '//v2.0/floatingips/' + floating, service='network')['floatingip']['port_id'])
        check(all(lab.volume(v, 'in-use')['attachments'][0]['server_id'] == server for v in (doomed, lasting)))
        check(len(api.ok(200, 'GET', '/servers?changes-since=2020-01-01T00:00:00Z&name=shop')['servers']) == 1)

    with report.test('a stopped server stays stopped, and the notes name what it has lost'):
        lab.act(server, 'os-stop', 'SHUTOFF')
        lab.delete(server)
        volumes.delete('/volumes/' + lasting)
        erase(admin, lasting)
        taker = network_thing(api, 'port', network_id=lab.network, fixed_ips=port['fixed_ips'])
        notes = ' '.join(restore(api, server)['notes'])
        check(lasting in notes and port['fixed_ips'][0]['ip_address'] in notes)
        lab.reach(server, 'SHUTOFF')
        api.ok(204, 'DELETE', '//v2.0/ports/' + taker, service='network')

    with report.test('a server that boots from a volume needs that volume'):
        booted = lab.create(imageRef=None, networks='none', block_device_mapping_v2=[
            {'source_type': 'image', 'destination_type': 'volume', 'uuid': lab.image, 'volume_size': 1, 'boot_index': 0,
             'delete_on_termination': True}])
        lab.reach(booted, 'ACTIVE')
        lab.delete(booted)
        check(answer(api, 'bin', 'restore', booted)['server_status'] == 'ACTIVE')
        lab.says(booted, LINE)
        root = lab.show(booted)['os-extended-volumes:volumes_attached'][0]['id']
        cinder.Api(cloud).action('/volumes/' + root, 'os-reset_status', {'status': 'error'})
        lab.delete(booted)
        check(entries(api)[booted]['volume_ids'] == [root])
        volumes.until('/volumes/' + root, None)
        check('status error' in restore(api, booted, 409)['message'] and {booted, root} <= set(entries(api)))
        check(any(row.startswith(root) and booted in row for row in command(api, 'bin', 'list').splitlines()))
        erase(admin, root)
        check(entries(api)[booted]['status'] == 'incomplete' and root in restore(api, booted, 409)['message'])
        erase(admin, booted)

    with report.test('without a host, a restored server is shelved, and a failed build is not kept'):
        service, = admin.ok(200, 'GET', '/os-services?binary=nova-compute', version='2.53')['services']
        admin.ok(200, 'PUT', '/os-services/' + service['id'], {'status': 'disabled'}, version='2.53')
        lab.delete(lab.reach(lab.create(), 'ERROR')['id'])
        lab.delete(server)
        check(answer(api, 'bin', 'restore', server)['server_status'] == 'SHELVED_OFFLOADED' and not entries(api))
        admin.ok(200, 'PUT', '/os-services/' + service['id'], {'status': 'enabled'}, version='2.53')
        lab.act(server, 'unshelve', 'ACTIVE')

    with report.test('a shelved server outlives its images, flavor, network and security group'):
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        port = port_of(api, server)
        for image in api.ok(200, 'GET', '//v2/images', service='image')['images']:
            api.ok(204, 'DELETE', '//v2/images/' + image['id'], service='image')
        lab.delete(server)
        admin.ok(202, 'DELETE', '/flavors/s')
        api.ok(200, 'PUT', router + '/remove_router_interface', {'subnet_id': lab.subnet}, service='network')
        for path in 'networks/' + lab.network, 'security-groups/' + group:
            api.ok(204, 'DELETE', '//v2.0/' + path, service='network')
        quota, networks = '//v3/os-quota-sets/' + api.project, api.ok(200, 'GET', '//v2.0/networks', service='network')
        volumes.until('/volumes/' + doomed, None)
        admin.ok(200, 'PUT', quota, {'quota_set': {'volumes': 0}}, service='volume')
        restore(api, server, 403)
        check(api.ok(200, 'GET', '//v2.0/networks', service='network') == networks)
        admin.ok(200, 'PUT', quota, {'quota_set': {'volumes': 10}}, service='volume')
        notes = ' '.join(restore(api, server)['notes'])
        check('Network n' in notes and 'Security group web was made' in notes and 'Floating IP' not in notes)
        lab.reach(server, 'SHELVED_OFFLOADED')
        now = port_of(api, server)
        check(now['mac_address'] == port['mac_address'] and now['security_groups'] == [group])
        check(now['fixed_ips'][0]['ip_address'] == port['fixed_ips'][0]['ip_address'])
        check(port_of(api, 'dhcp-' + now['network_id'])['fixed_ips'][0]['ip_address'] == '10.9.0.254')
        lab.act(server, 'unshelve', 'ACTIVE')
        lab.says(server, LINE)

    with report.test('an admin gets the server of a removed project back'):
        small_drives.command(cloud, 'project', 'remove', 'demo', '--yes')
        check('--project' in command(admin, 'bin', 'restore', server, status=1))
        check(answer(admin, 'bin', 'restore', server, '--project', 'admin')['server_status'] == 'ACTIVE')
        lab.login()
        lab.says(server, LINE)
        check(lab.volume(doomed, 'in-use')['os-vol-tenant-attr:tenant_id'] == admin.project)
        check_data(cloud, doomed)
        lab.delete(server)


def test_deleted_together(lab, admin):
    api, net = lab.api, Networking(lab.api)
    outside = network_thing(admin, 'network', name='outside', **{'router:external': True})
    # With two addresses, a gateway that is made before the floating IP often takes the address of that.
    pool = network_thing(admin, 'subnet', network_id=outside, cidr='198.51.100.0/24', ip_version=4, enable_dhcp=False,
                         allocation_pools=[{'start': '198.51.100.2', 'end': '198.51.100.3'}])
    network, subnet = net.network('office', '10.8.0.0/24')
    router = net.make('router', name='edge', external_gateway_info={'network_id': outside})
    net.connect(router, subnet)
    peers, group = net.make('security_group', name='peers'), net.closed_group('ssh')
    net.allow(group, 22, remote_group_id=peers)
    port = net.make('port', network_id=network, security_groups=[group])
    floating = net.make('floatingip', floating_network_id=outside, port_id=port)
    server = lab.create(networks=[{'port': port}])

    def seen():
        return lab.show(server)['addresses'], port_of(api, server)['id'], net.exposure(server)

    with report.test('what a client deletes right after the server comes back with it', essential=True):
        lab.reach(server, 'ACTIVE')
        before = seen()
        api.ok(204, 'DELETE', '/servers/' + server)
        for kind, thing in ('port', port), ('floatingip', floating), ('security_group', group):
            net.delete(kind, thing)
        net.connect(router, subnet, 'remove')
        for kind, thing in ('router', router), ('subnet', subnet), ('security_group', peers):
            net.delete(kind, thing)
        until('it is in the bin', lambda: server in entries(api))
        restore(api, server)
        lab.reach(server, 'ACTIVE')
        check(seen() == before and net.show('floatingip', floating)['port_id'] == port)
        # The DHCP port has outlived the subnet, and could have taken the server's address.
        dhcp, = admin.ok(200, 'GET', f'//v2.0/ports?network_id={network}&device_owner=network:dhcp',
                         service='network')['ports']
        check([address['ip_address'] for address in dhcp['fixed_ips']] == ['10.8.0.254'])

    with report.test('a deletion that was stuck and is repeated keeps the ports that went meanwhile'):
        daemon = int(Path(qemu(server)[1], 'libvirtd.pid').read_text())
        os.kill(daemon, signal.SIGSTOP)
        try:
            api.ok(204, 'DELETE', '/servers/' + server)
            net.delete('port', port)
            admin.ok(202, 'POST', f'/servers/{server}/action', {'os-resetState': {'state': 'active'}})
            api.ok(204, 'DELETE', '/servers/' + server)
        finally:
            os.kill(daemon, signal.SIGCONT)
        until('it is in the bin', lambda: server in entries(api))
        restore(api, server)
        lab.reach(server, 'ACTIVE')
        check(seen() == before)

    with report.test('a server from the bin is no more open than it was, and a stop that was under way counts'):
        api.ok(202, 'POST', f'/servers/{server}/action', {'os-stop': None})
        lab.delete(server)
        net.allow(group, 23)
        net.change('port', port, security_groups=[], port_security_enabled=False)
        check('ssh-restored' in ' '.join(restore(api, server)['notes']))
        lab.reach(server, 'SHUTOFF')
        check(seen() == before)

    with report.test('a port that has outlived its server loses the floating IP and address pairs that it got since'):
        lab.delete(server)
        net.change('floatingip', floating, port_id=None)
        Networking(admin).change('subnet', pool, allocation_pools=[{'start': '198.51.100.2', 'end': '198.51.100.9'}])
        later = net.make('floatingip', floating_network_id=outside, port_id=port)
        net.change('port', port, allowed_address_pairs=[{'ip_address': '0.0.0.0/0'}])
        check('was taken off' in ' '.join(restore(api, server)['notes']))
        lab.reach(server, 'SHUTOFF')
        check(seen() == before and not net.show('floatingip', later)['port_id'])
        check(port_of(api, server)['allowed_address_pairs'] == [])

    with report.test('a locked server is not deleted, unless by an admin, and comes back locked'):
        lab.act(server, 'lock', 'SHUTOFF')
        api.ok(409, 'POST', f'/servers/{server}/action', {'forceDelete': None})
        admin.ok(204, 'DELETE', '/servers/' + server)
        until('it is in the bin', lambda: server in entries(api))
        restore(api, server)
        lab.reach(server, 'SHUTOFF')
        api.ok(409, 'DELETE', '/servers/' + server)
        lab.act(server, 'unlock', 'SHUTOFF')
        lab.delete(server)
        erase(admin, server)


def test_policy_target(lab, admin):
    api, net = lab.api, Networking(lab.api)

    def make(kind, **fields):
        return api.ok(201, 'POST', f'//v2.0/grouppolicy/{kind}s', {kind: fields}, service='network')[kind]

    def targets():
        found = api.ok(200, 'GET', '//v2.0/grouppolicy/policy_targets', service='network')['policy_targets']
        return [(one['id'], one['port_id'], one['status']) for one in found]

    with report.test("the dashboard's policy target comes back with its server, and goes with it again"):
        group = make('policy_target_group')['id']
        target = make('policy_target', policy_target_group_id=group, description=MADE_WITH_SERVER)
        server = lab.reach(lab.create(networks=[{'port': target['port_id']}]), 'ACTIVE')['id']
        before = targets()
        lab.delete(server)
        check(targets() == [] and restore(api, server)['notes'] == [] and targets() == before)
        lab.reach(server, 'ACTIVE')
        lab.delete(server)
        check(targets() == [])
        net.call(404, 'GET', 'port', '/' + target['port_id'])
        api.ok(204, 'DELETE', '//v2.0/grouppolicy/policy_target_groups/' + group, service='network')
        check('no longer a target' in ' '.join(restore(api, server)['notes']))
        lab.reach(server, 'ACTIVE')
        lab.delete(server)
        erase(admin, server)


def member_lab(cloud, member):
    lab, image = ServerLab(cloud, None), Path(cloud.dir, 'small.raw')
    lab.new_flavor('s')
    lab.api = member
    image.write_bytes(guest_vm.small_image())
    lab.image = lab.new_image('small', image, os_shutdown_timeout='0')
    lab.network = network_thing(member, 'network', name='n')
    lab.subnet = network_thing(member, 'subnet', network_id=lab.network, cidr='10.9.0.0/24', ip_version=4)
    return lab


def main():
    with Cloud() as cloud:
        admin, member, volumes = Api(cloud), demo_of(cloud), cinder.Api(cloud, 'demo', demo_password(cloud))
        test_volumes(cloud, admin, member, volumes)
        if missing():
            report.skip('servers in the recycle bin', missing())
        else:
            lab = member_lab(cloud, member)
            test_deleted_together(lab, admin)
            test_policy_target(lab, admin)
            test_servers(lab, admin, volumes)
    report.exit()


if __name__ == '__main__':
    main()
