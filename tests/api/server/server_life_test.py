#!/usr/bin/env tests/python
"""Servers that really run: a small Linux guest, from an image and from a volume, through all that a server can go through; and through kills of the
whole cloud. One guest at a time. Needs root, libvirt, QEMU and the tiny guest (tests/lib/testkit/images.py)."""
import os
import select

from testkit import guest_vm, images
from testkit.cloud import Cloud, Report, check, until
from testkit.keystone import keystone
from testkit.server_lab import SLOW_S, ServerLab, missing

report = Report()


def test_life(lab):
    with report.test('servers: a guest boots from an image, and is reached by its console'):
        server = lab.create()
        s = lab.reach(server, 'ACTIVE')
        check(s['addresses']['n'][0]['addr'].startswith('10.9.0.') and s['OS-EXT-STS:power_state'] == 1, s)
        lab.says(server, 'login:')
        lab.says(server, 'DMI: OpenStack Foundation OpenStack Nova')
    with report.test('servers: a volume comes and goes while the guest runs'):
        volume = lab.new_volume()
        a = lab.api.ok(200, 'POST', '/servers/%s/os-volume_attachments' % server, {'volumeAttachment': {'volumeId': volume}})['volumeAttachment']
        v = lab.volume(volume, 'in-use')
        check(v['attachments'][0]['server_id'] == server and v['attachments'][0]['device'] == a['device'] == '/dev/vdb', (a, v))
        lab.says(server, r'\[vdb\] 2097152 512-byte')
        for action in 'os-detach', 'os-force_detach', 'os-begin_detaching':   # Only through the server: it writes to it.
            lab.api.ok(409, 'POST', '//v3/%s/volumes/%s/action' % (lab.api.project, volume), {action: {}}, service='volume')
        lab.api.ok(202, 'POST', '//v3/%s/volumes/%s/action' % (lab.api.project, volume), {'os-extend': {'new_size': 2}}, version='3.42', service='volume')
        lab.says(server, r'\[vdb\] new size: 4194304 512-byte')
        lab.volume(volume, 'in-use')
        lab.api.ok(202, 'DELETE', '/servers/%s/os-volume_attachments/%s' % (server, volume))
        lab.volume(volume, 'available')
        lab.api.ok(202, 'DELETE', '//v3/%s/volumes/%s' % (lab.api.project, volume), service='volume')
    with report.test('servers: an image of a running server, and a server of that image'):
        lab.api.ok(202, 'POST', '/servers/%s/action' % server, {'createImage': {'name': 'shot'}})
        shot = lab.api.headers['Location'].rsplit('/', 1)[1]
        until('the image is not active', lambda: lab.api.ok(200, 'GET', '//v2/images/' + shot, service='image')['status'] == 'active', 60)
        lab.reach(server, 'ACTIVE')
        glance = keystone(lab.cloud, 'GET', '/services?name=glance', None, lab.api.token)[0]['services'][0]['id']
        limits = {'registered_limits': [{'service_id': glance, 'resource_name': 'image_count_total', 'default_limit': 1}]}
        limit = keystone(lab.cloud, 'POST', '/registered_limits', limits, lab.api.token)[0]['registered_limits'][0]['id']
        lab.api.ok(403, 'POST', '/servers/%s/action' % server, {'createImage': {'name': 'too many'}})
        check(lab.api.headers['X-Ringstack-Quota'] == 'name=image_count_total&used=2&limit=1&needed=1', dict(lab.api.headers))
        keystone(lab.cloud, 'PATCH', '/registered_limits/' + limit, {'registered_limit': {'default_limit': -1}}, lab.api.token)
        other = lab.create(imageRef=shot, networks='none')
        lab.reach(other, 'ACTIVE')
        lab.delete(other)
        lab.api.ok(204, 'DELETE', '//v2/images/' + shot, service='image')
    with report.test('servers: off by its power button, and on again; paused, suspended, rebooted'):
        lab.act(server, 'os-stop', 'SHUTOFF')
        lab.act(server, 'os-start', 'ACTIVE')
        lab.act(server, 'pause', 'PAUSED')
        logged = len(lab.cloud.log())
        lab.act(server, 'unpause', 'ACTIVE')
        lab.act(server, 'suspend', 'SUSPENDED')
        lab.act(server, 'resume', 'ACTIVE')
        check('hypervisor.stuck' not in lab.cloud.log()[logged:])
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
    with report.test('servers: the guest goes on when the cloud was killed under it'):
        lab.restart()
        lab.says(server, 'login:')
        check(lab.show(server)['status'] == 'ACTIVE' and len(lab.guests()) == 1)
    with report.test('servers: an interface comes and goes while the guest runs'):
        port = lab.api.ok(200, 'POST', '/servers/%s/os-interface' % server, {'interfaceAttachment': {'net_id': lab.network}})['interfaceAttachment']['port_id']
        until('it has no second address', lambda: len(lab.show(server)['addresses']['n']) == 2, SLOW_S)
        lab.api.ok(202, 'DELETE', '/servers/%s/os-interface/%s' % (server, port))
        until('it has its second address still', lambda: len(lab.show(server)['addresses']['n']) == 1, SLOW_S)
    with report.test('servers: off when the cloud ends in order, and on again with it'):
        lab.cloud.process.stop()
        check(lab.guests() == [], 'the guest runs on')
        lab.cloud.process.start()
        lab.login()
        until('the guest is not started', lambda: len(lab.guests()) == 1, 60)
        check(lab.show(server)['status'] == 'ACTIVE')
    with report.test('servers: what is deleted leaves nothing'):
        lab.delete(server)
        lab.check_clean()


def test_volume(lab):
    with report.test('servers: from a volume that is made with it, gets the disk of another image, and goes with it'):
        server = lab.create(imageRef=None, block_device_mapping_v2=[{'boot_index': 0, 'source_type': 'image', 'destination_type': 'volume', 'uuid': lab.image,
                                                                     'volume_size': 1, 'delete_on_termination': True}])
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'Linux version')
        path = lab.cloud.dir + '/small'
        with open(path, 'wb') as f:
            f.write(guest_vm.small_image())
        other = {'imageRef': lab.new_image('small', path)}
        attached = lab.api.ok(200, 'GET', '/servers/%s/os-volume_attachments' % server)
        lab.api.ok(400, 'POST', '/servers/%s/action' % server, {'rebuild': other}, version='2.92')
        lab.act(server, 'rebuild', 'ACTIVE', other, version='2.93')
        lab.says(server, 'a line of the console')
        check(lab.api.ok(200, 'GET', '/servers/%s/os-volume_attachments' % server) == attached)
        lab.delete(server)
        lab.check_clean()


def test_kills(lab):
    """At several moments of a server's creation, and of its deletion."""
    volume = lab.new_volume()
    for seconds in (0.02, 0.15, 0.4, 0.9):
        with report.test('servers: killed %.2f s into creation, then into deletion' % seconds):
            server = lab.create(block_device_mapping_v2=[
                {'boot_index': 0, 'source_type': 'image', 'destination_type': 'local', 'uuid': lab.image},
                {'boot_index': -1, 'source_type': 'volume', 'destination_type': 'volume', 'uuid': volume},
                {'boot_index': -1, 'source_type': 'blank', 'destination_type': 'volume', 'volume_size': 1, 'delete_on_termination': True}])
            select.select([], [], [], seconds)
            lab.restart()
            lab.reach(server, 'ACTIVE')
            check(len(lab.guests()) == 1, 'there is no guest, or too many')
            lab.volume(volume, 'in-use')
            lab.api.ok(204, 'DELETE', '/servers/' + server)
            select.select([], [], [], seconds)
            lab.restart()
            until(lambda: lab.show(server), lambda: lab.show(server) is None, 60)
            lab.volume(volume, 'available')
            until('a volume is left', lambda: len(lab.api.ok(200, 'GET', '//v3/%s/volumes' % lab.api.project, service='volume')['volumes']) == 1, 60)
            lab.check_clean()
    lab.api.ok(202, 'DELETE', '//v3/%s/volumes/%s' % (lab.api.project, volume), service='volume')


def main():
    why = missing()
    if why:
        report.skip('servers: with real guests', why)
        report.exit()
    only = os.environ.get('ONLY', 'life volume kills').split()
    with Cloud() as cloud:
        lab = ServerLab(cloud, os.environ.get('GUEST_IMAGE') or images.path('guest.raw'))
        if 'life' in only:
            test_life(lab)
        if 'volume' in only:
            test_volume(lab)
        if 'kills' in only:
            test_kills(lab)
    report.exit()


if __name__ == '__main__':
    main()
