#!/usr/bin/env tests/python
"""Requests refuse image properties and extra specs by name, and reserve volumes. The guest is one sector."""
import base64
import concurrent.futures
import json
from pathlib import Path

from testkit import guest_vm
from testkit.cloud import Cloud, Report, check, until
from testkit.glance import Api
from testkit.metadata import Guest
from testkit.server_lab import ServerLab

report = Report()


def refused(lab, name, path, body):
    answer = lab.api.ok(400, 'POST', path, body, version='2.60')
    check(name in answer['badRequest']['message'], answer)


def new_server(**fields):
    return {'server': {'name': 'x', 'flavorRef': 's', 'networks': 'none', **fields}}


def mapping(source, uuid, boot_index=0, **more):
    return {'source_type': source, 'destination_type': 'volume', 'uuid': uuid, 'boot_index': boot_index,
            'volume_size': 1, **more}


def test_host(lab):
    with report.test('host: guests get its CPU model, and its reserved memory is in Placement'):
        with open('/proc/%s/cmdline' % lab.guests()[0]) as f:
            check('-cpu\0Nehalem' in f.read())
        placement = Api(lab.cloud, rank=6)
        provider, = placement.ok(200, 'GET', '/resource_providers')['resource_providers']
        memory = placement.ok(200, 'GET', '/resource_providers/%s/inventories/MEMORY_MB' % provider['uuid'])
        check(memory['reserved'] == 300, memory)


def test_refusals(lab, server, path):
    image = lab.new_image('sev', path, hw_mem_encryption='true')
    lab.new_flavor('pinned', specs={'hw:cpu_policy': 'dedicated'})
    action = '/servers/%s/action' % server
    with report.test('properties: refused at create, rebuild, rescue and resize'):
        refused(lab, 'hw_mem_encryption', '/servers', new_server(imageRef=image))
        refused(lab, 'hw:cpu_policy', '/servers', new_server(imageRef=lab.image, flavorRef='pinned'))
        refused(lab, 'hw_mem_encryption', action, {'rebuild': {'imageRef': image}})
        refused(lab, 'hw_mem_encryption', action, {'rescue': {'rescue_image_ref': image}})
        refused(lab, 'hw:cpu_policy', action, {'resize': {'flavorRef': 'pinned'}})
        check(lab.show(server)['status'] == 'ACTIVE')
    with report.test('properties: refused for a boot volume of any source'):
        volume = lab.new_volume(imageRef=image)
        snapshot = lab.api.ok(202, 'POST', '//v3/%s/snapshots' % lab.api.project, {'snapshot': {'volume_id': volume}},
                              service='volume')['snapshot']['id']
        for source in ('image', image), ('volume', volume), ('snapshot', snapshot):
            refused(lab, 'hw_mem_encryption', '/servers', new_server(block_device_mapping_v2=[mapping(*source)]))
        lab.volume(volume, 'available')


def test_reservation(lab, server):
    def delete(volume):
        return lab.api.call('DELETE', '//v3/%s/volumes/%s' % (lab.api.project, volume), service='volume')[0]

    with report.test('volumes: reserved when the attach is answered, under the name that the guest gives'):
        volume = lab.new_volume()
        check(lab.attach(server, volume, device='/dev/vdk')['device'] == '/dev/vdb')
        check(delete(volume) == 400)
        check(lab.volume(volume, 'in-use')['attachments'][0]['device'] == '/dev/vdb')
    with report.test('volumes: of concurrent creates one gets the volume'):
        volume = lab.new_volume()
        body = new_server(imageRef=lab.image, flavorRef='s', block_device_mapping_v2=[mapping('volume', volume, -1)])
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            answers = list(pool.map(lambda _: lab.api.call('POST', '/servers', body, version='2.60'), range(6)))
        check(sorted(status for status, _ in answers) == [202] + [400] * 5, answers)
        check(delete(volume) == 400 and len(lab.api.ok(200, 'GET', '/servers')['servers']) == 2)
        lab.delete(dict(answers)[202]['server']['id'])
        check(delete(volume) == 202)


def test_network_data(lab, server):
    with report.test('network_data.json: routes and DNS servers are listed where DHCP does not give them'):
        network = lab.api.ok(201, 'POST', '//v2.0/networks', {'network': {}}, service='network')['network']['id']
        lab.api.ok(201, 'POST', '//v2.0/subnets', {'subnet': {
            'network_id': network, 'cidr': '10.8.0.0/24', 'ip_version': 4, 'enable_dhcp': False,
            'dns_nameservers': ['10.8.0.53'], 'host_routes': [{'destination': '10.7.0.0/16', 'nexthop': '10.8.0.9'}]}},
            service='network')
        for net_id in lab.network, network:
            lab.api.ok(200, 'POST', '/servers/%s/os-interface' % server, {'interfaceAttachment': {'net_id': net_id}})
        text = Guest(lab.cloud, server, lab.api.project).get('/openstack/latest/network_data.json')
        dhcp, static = json.loads(text)['networks']
        check(dhcp['routes'] == [] and static['services'] == [{'type': 'dns', 'address': '10.8.0.53'}], text)
        check(static['routes'][1:] == [{'network': '10.7.0.0', 'netmask': '255.255.0.0', 'gateway': '10.8.0.9'}], text)
    with report.test("network_data.json: a subnet without DNS servers has those of its router's external subnet"):
        def create(kind, **fields):
            return lab.api.ok(201, 'POST', '//v2.0/%ss' % kind, {kind: fields}, service='network')[kind]['id']
        outside, inside = create('network', **{'router:external': True}), create('network')
        create('subnet', network_id=outside, cidr='10.9.0.0/24', ip_version=4, dns_nameservers=['10.9.0.53'])
        subnet = create('subnet', network_id=inside, cidr='10.10.0.0/24', ip_version=4, enable_dhcp=False)
        router = create('router', external_gateway_info={'network_id': outside})
        lab.api.ok(200, 'PUT', '//v2.0/routers/%s/add_router_interface' % router, {'subnet_id': subnet},
                   service='network')
        lab.api.ok(200, 'POST', '/servers/%s/os-interface' % server, {'interfaceAttachment': {'net_id': inside}})
        text = Guest(lab.cloud, server, lab.api.project).get('/openstack/latest/network_data.json')
        check(json.loads(text)['networks'][2]['services'] == [{'type': 'dns', 'address': '10.9.0.53'}], text)


def test_injected_files(lab):
    def drive_has(server, text):
        drives = list(Path(lab.cloud.data).rglob('*%s*.iso' % server))
        return lab.show(server)['config_drive'] == 'True' and len(drives) == 1 and text in drives[0].read_bytes()

    def files(text):
        return [{'path': '/etc/motd', 'contents': base64.b64encode(text).decode()}]

    with report.test('personality: the files come on a config drive, at create and at rebuild'):
        with_files = lab.create('2.56', networks='none', personality=files(b'at create'))
        without = lab.create('2.56', networks='none', personality=[])
        lab.reach(with_files, 'ACTIVE')
        check(drive_has(with_files, b'at create'))
        check(lab.reach(without, 'ACTIVE')['config_drive'] == '')
        lab.act(without, 'rebuild', 'ACTIVE', {'imageRef': lab.image, 'personality': files(b'at rebuild')})
        check(drive_has(without, b'at rebuild'))
        lab.delete(with_files)
        lab.delete(without)


def test_shutdown(lab, path):
    with report.test('shutdown: the cloud waits for os_shutdown_timeout and says so; a second signal forces'):
        with open(path, 'wb') as f:
            f.write(bytes(1 << 20))   # Nothing boots, so nothing hears the power button.
        server = lab.create(imageRef=lab.new_image('deaf', path, os_shutdown_timeout='3000'), networks='none')
        lab.reach(server, 'ACTIVE')
        process = lab.cloud.process.process
        process.terminate()
        until(lab.cloud.log, lambda: 'server=%s seconds_left=2999' % server in lab.cloud.log(), 60)
        check(len(lab.guests()) == 1)
        process.terminate()
        process.wait(60)
        check(lab.guests() == [])


def main():
    with Cloud('--virt-type', 'qemu', '--cpu-model', 'Nehalem', '--reserved-memory', '300') as cloud:
        path = cloud.dir + '/small'
        with open(path, 'wb') as f:
            f.write(guest_vm.small_image())
        lab = ServerLab(cloud, path)
        server = lab.create(networks='none', config_drive=True)
        lab.reach(server, 'ACTIVE')
        test_host(lab)
        test_refusals(lab, server, path)
        test_reservation(lab, server)
        test_network_data(lab, server)
        lab.delete(server)
        test_injected_files(lab)
        test_shutdown(lab, path)
    report.exit()


if __name__ == '__main__':
    main()
