#!/usr/bin/env tests/python
"""Goal: compute hosts that are no proxies run servers through all of their life, and reach nothing else.
Method: a cluster in network namespaces with one proxy and two such hosts, and real guests.
Needs what server_life_test.py needs."""
import glob
import os
import re
import socket
import uuid

from testkit import images, node_rpc as rpc
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.compute_hosts import SHARED_USER, attached, configure, form_first, guest_opens, open_lab, qemu
from testkit.network_lab import BASE, NetworkHost, Switch
from testkit.node_rpc import Peer, field, fields
from testkit.server_lab import missing

report = Report()


def check_limits(first, host, other_host, mine, theirs, volumes):
    with Peer(host, first) as peer:
        servers = peer.range('nova/server/')[1]
        record = servers['nova/server/' + mine]
        check(record and not servers['nova/server/' + theirs], 'it sees its own server only')
        foreign = field(18, field(1, volumes[1]) + field(2, volumes[1]))
        for change in foreign, field(18, field(1, volumes[1])), field(50, 'two'), field(33, 17), field(2, 'other'):
            check('may not' in peer.put('nova/server/' + mine, record + change), fields(change))
        check('may not' in peer.put('nova/server/' + theirs, field(37, 'one')))
        check('not on host' in peer.call(rpc.HOST_STEP, field(1, 3) + field(2, theirs) + field(3, volumes[1]))[0])
        check('no part' in peer.call(rpc.HOST_STEP, field(1, 4) + field(2, mine) + field(3, volumes[1]))[0])
    # A stream that opens a volume replaces the guest's own, whose I/O error would abort the migration of `mine`.
    for speaker, server, opens in (other_host, theirs, True), (host, mine, False), (host, theirs, False):
        with Peer(speaker, first, stream=uuid.UUID(server).bytes) as peer:
            check(peer.opens(volumes[1]) == opens, (speaker.ip, server))


def test_life(lab, server, volume):
    with report.test('compute_host__a_volume_grows_and_leaves'):
        lab.api.ok(202, 'POST', f'//v3/{lab.api.project}/volumes/{volume}/action', {'os-extend': {'new_size': 2}},
                   service='volume', headers={'OpenStack-API-Version': 'volume 3.42'})
        until('the server is told',
              lambda: 'extend_volume' in str(lab.api.ok(200, 'GET', f'/servers/{server}/os-instance-actions')), 90)
        check(lab.volume(volume, 'in-use')['size'] == 2)
        lab.act(server, 'os-stop', 'SHUTOFF')
        lab.api.ok(202, 'DELETE', f'/servers/{server}/os-volume_attachments/{volume}')
        lab.volume(volume, 'available')
        lab.act(server, 'os-start', 'ACTIVE')
    with report.test('compute_host__images_and_moves'):
        lab.new_flavor('larger', disk=2)
        for action, state, body, status in (
                ('createImage', 'ACTIVE', {'name': 'snapshot'}, 202),
                ('rebuild', 'ACTIVE', {'imageRef': lab.image}, 202),
                ('rescue', 'RESCUE', {}, 200), ('unrescue', 'ACTIVE', None, 202), ('suspend', 'SUSPENDED', None, 202),
                ('resume', 'ACTIVE', None, 202), ('migrate', 'VERIFY_RESIZE', None, 202),
                ('revertResize', 'ACTIVE', None, 202),
                ('resize', 'VERIFY_RESIZE', {'flavorRef': 'larger'}, 202), ('confirmResize', 'ACTIVE', None, 204),
                ('shelve', 'SHELVED_OFFLOADED', None, 202), ('unshelve', 'ACTIVE', None, 202)):
            lab.act(server, action, state, body, status, version='2.44')
        found = lab.api.ok(200, 'GET', '//v2/images', service='image')['images']
        check(sorted(i['name'] for i in found if i['status'] == 'active') == ['guest', 'hasty', 'snapshot'], found)
        check('Error' not in str(lab.api.ok(200, 'GET', f'/servers/{server}/os-instance-actions')))


def test_firmware(lab):
    with report.test('compute_host__a_guest_with_uefi_a_tpm_and_a_config_drive_moves'):
        image = lab.new_image('uefi', images.path('guest.raw'), hw_firmware_type='uefi', hw_tpm_version='2.0',
                              os_shutdown_timeout='0')
        server = lab.create(imageRef=image, config_drive=True)
        lab.reach(server, 'ACTIVE')
        for action, state, body in (('os-migrateLive', 'ACTIVE', {'host': None, 'block_migration': 'auto'}),
                                    ('migrate', 'VERIFY_RESIZE', None), ('revertResize', 'ACTIVE', None)):
            before = lab.show(server)['OS-EXT-SRV-ATTR:host']
            check(lab.act(server, action, state, body, version='2.30')['OS-EXT-SRV-ATTR:host'] != before, action)
        check(qemu(server)[0] not in (0, SHARED_USER))
        lab.delete(server)


def test_failover(site, first, token, lab):
    with report.test('compute_host__a_guest_goes_on_through_another_proxy'):
        second = NetworkHost(site, 4)
        second.form('join', token, '--roles', 'proxy')
        second.start()
        for _ in range(30):   # Servers are spread over the proxies by their ids.
            server = lab.create()
            lab.reach(server, 'ACTIVE')
            if second.logged('event=nbd.opened'):
                break
            lab.delete(server)
        (opened, *_) = second.logged('event=nbd.opened')
        second.process.kill()
        export = re.search(r'export="[^"]*"', opened)[0]
        until('the export is opened', lambda: any(export in line for line in first.logged('event=nbd.opened')), 60)
        lab.says(server, 'login:')
        lab.delete(server)


def test_hosts(site):
    first, token = form_first(site)
    first.start()
    one, two = hosts = [NetworkHost(site, n) for n in (2, 3)]
    for host, name in zip(hosts, ('one', 'two')):
        host.form('join', token, '--roles', 'compute', '--virt-type', 'qemu')
        configure(host, 'keep-guests = false', 'host-name = ' + name)
        host.start()
    lab = open_lab(first)
    with report.test('compute_host__runs_servers_and_no_api'):
        mine, theirs = (lab.create(host=name, version='2.74') for name in ('one', 'two'))
        for server in mine, theirs:
            lab.reach(server, 'ACTIVE')
        lab.says(mine, 'login:')
        volumes = [attached(lab, server) for server in (mine, theirs)]
        with socket.socket() as s:
            check(s.connect_ex((one.ip, BASE)) != 0, 'it serves Keystone')
    with report.test('compute_host__reaches_only_its_own_servers'):
        check_limits(first, one, two, mine, theirs, volumes)
    with report.test('compute_host__a_guest_keeps_its_user_and_its_disks_when_it_moves'):
        user = qemu(mine)[0]
        lab.act(mine, 'os-migrateLive', 'ACTIVE', {'host': 'two', 'block_migration': 'auto'}, version='2.30')
        check(lab.show(mine)['OS-EXT-SRV-ATTR:host'] == 'two')
        check(qemu(mine)[0] == user and len({user, qemu(theirs)[0], SHARED_USER, 0}) == 4)
        check([guest_opens(mine, v) for v in volumes] == [True, False])
        screen = os.stat(f'{qemu(mine)[1]}/guests/{mine}.vnc')
        check((screen.st_uid, screen.st_mode & 0o777) == (0, 0o600), screen)
    lab.delete(theirs)
    test_life(lab, mine, volumes[0])
    test_firmware(lab)
    test_failover(site, first, token, lab)
    with report.test('compute_host__leaves_nothing_and_was_refused_nothing_that_it_needs'):
        lab.delete(mine)
        lab.check_clean()
        check(first.logged('event=node.forbidden node=3') == [], first.logged('node.forbidden'))


if __name__ == '__main__':
    require(report, 'compute_host', missing())
    with Switch() as here:
        try:
            test_hosts(here)
        finally:
            for log in glob.glob(here.dir + '/log*') if report.failed else []:
                with open(log) as f:
                    print(''.join('# ' + line for line in [x for x in f if 'level=info' not in x][-8:]))
    report.exit()
