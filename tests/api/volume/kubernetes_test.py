#!/usr/bin/env tests/python
"""The requests of Kubernetes' Cinder CSI controller, with its microversions and in its order, as a member."""
import contextlib
import os
import signal
import urllib.parse

from testkit.action_pairs import REST_S, halting_lab, play_pairs
from testkit.cases import require, run_each
from testkit.cloud import Cloud, Report, check, until, until_seen
from testkit.nova import demo_of
from testkit.server_lab import missing

ZONE = 'rack-1'
TAGS = {'cinder.csi.openstack.org/cluster': 'kubernetes', 'csi.storage.k8s.io/pvc/name': 'data'}


def cinder(status, method, path, body=None, version=None):
    return lab.api.ok(status, method, f'//v3/{lab.api.project}{path}', body, version, service='volume')


def get(one, kind='volume'):
    return cinder(200, 'GET', f'/{kind}s/{one}')[kind]


def ready(one, kind='volume'):
    return until_seen(kind, lambda: get(one, kind), lambda seen: seen['status'] in ('available', 'in-use'), REST_S)


def gone(one, kind='volume'):
    until(f'the {kind} stays', lambda: lab.api.call('GET', f'//v3/{kind}s/{one}', service='volume')[0] == 404, REST_S)


def delete(one, kind='volume'):
    cinder(202, 'DELETE', f'/{kind}s/{one}')
    gone(one, kind)


def create_volume(name, **fields):
    if found := cinder(200, 'GET', '/volumes/detail?name=' + name, version='3.34')['volumes']:
        return found[0]
    body = {'volume': {'name': name, 'size': 1, 'description': 'CSI', 'metadata': TAGS, **fields}}
    made = cinder(202, 'POST', '/volumes', body, '3.51' if 'backup_id' in fields else None)['volume']
    check(ready(made['id'])['availability_zone'] == made['availability_zone'])
    return made


def publish(volume):
    lab.attach(node, volume)
    attachment, = until('not attached', lambda: get(volume)['attachments'], REST_S)
    check(get(volume)['status'] == 'in-use' and attachment['server_id'] == node and attachment['device'])


def unpublish(volume):
    lab.api.ok(202, 'DELETE', f'/servers/{node}/os-volume_attachments/{volume}')
    until('still attached', lambda: not get(volume)['attachments'], REST_S)
    check(get(volume)['status'] == 'available')


def expand(volume, size):
    version = '3.42' if get(volume)['status'] == 'in-use' else None
    cinder(202, 'POST', f'/volumes/{volume}/action', {'os-extend': {'new_size': size}}, version)


def times_told():
    actions = lab.api.ok(200, 'GET', f'/servers/{node}/os-instance-actions')['instanceActions']
    return sum(action['action'] == 'extend_volume' and not action['message'] for action in actions)


@contextlib.contextmanager
def frozen_node():
    qemu = int(lab.guests()[0])
    os.kill(qemu, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(qemu, signal.SIGCONT)


def mapping(index, source, uuid, **fields):
    return {'boot_index': index, 'source_type': source, 'uuid': uuid, 'destination_type': 'volume', **fields}


def test_zones():
    """CreateVolume takes the node's zone, and a repeated one finds the volume"""
    zones = cinder(200, 'GET', '/os-availability-zone')['availabilityZoneInfo']
    check([zone['zoneName'] for zone in zones] == ['nova', ZONE])
    volume = create_volume('pvc', availability_zone=lab.show(node)['OS-EXT-AZ:availability_zone'])
    check(volume['availability_zone'] == ZONE and create_volume('pvc')['id'] == volume['id'])
    check(create_volume('plain')['availability_zone'] == 'nova')
    cinder(400, 'POST', '/volumes', {'volume': {'size': 1, 'availability_zone': 'nowhere'}})
    root, = lab.show(node)['os-extended-volumes:volumes_attached']
    listed = cinder(200, 'GET', '/volumes?availability_zone=' + ZONE)['volumes']
    check({one['id'] for one in listed} == {volume['id'], root['id']})


def test_sources():
    """Volumes from a snapshot, a volume and a backup have the zone that is asked for, or their source's"""
    volume = create_volume('pvc')['id']
    check(cinder(200, 'GET', '/snapshots?name=snap')['snapshots'] == [])
    body = {'name': 'snap', 'volume_id': volume, 'force': True, 'metadata': TAGS}
    snapshot = ready(cinder(202, 'POST', '/snapshots', {'snapshot': body})['snapshot']['id'], 'snapshot')['id']
    check(len(cinder(200, 'GET', f'/snapshots?status=available&volume_id={volume}')['snapshots']) == 1)
    body = {'backup': {**body, 'snapshot_id': snapshot, 'availability_zone': ZONE}}
    backup = ready(cinder(202, 'POST', '/backups', body, '3.51')['backup']['id'], 'backup')
    check(backup['availability_zone'] == ZONE)
    for field, source in ('snapshot_id', snapshot), ('source_volid', volume), ('backup_id', backup['id']):
        for wanted in {}, {'availability_zone': ZONE}, {'availability_zone': 'nova'}:
            made = create_volume('copy', **{field: source}, **wanted)
            check(made['availability_zone'] == wanted.get('availability_zone', ZONE), field)
            delete(made['id'])
    delete(snapshot, 'snapshot')
    delete(backup['id'], 'backup')


def test_group_zones():
    """A group takes a zone, and passes it on to its volumes and its copies"""
    lab.admin.ok(202, 'POST', '//v3/group_types', {'group_type': {'name': 'set'}}, '3.11', service='volume')
    fields = {'group_type': 'set', 'volume_types': ['packed']}
    cinder(400, 'POST', '/groups', {'group': {**fields, 'availability_zone': 'nowhere'}}, '3.13')
    group = cinder(202, 'POST', '/groups', {'group': {**fields, 'availability_zone': ZONE}}, '3.13')['group']['id']
    body = {'volume': {'size': 1, 'volume_type': 'packed', 'group_id': group}}
    ready(cinder(202, 'POST', '/volumes', body, '3.13')['volume']['id'])
    copy = cinder(202, 'POST', '/groups/action', {'create-from-src': {'source_group_id': group}}, '3.14')['group']['id']
    for one in group, copy:
        shown = cinder(200, 'GET', f'/groups/{one}?list_volume=true', version='3.25')['group']
        check(shown['availability_zone'] == ready(shown['volumes'][0])['availability_zone'] == ZONE)


def test_listing():
    """ListVolumes follows the markers"""
    first = cinder(200, 'GET', '/volumes/detail?limit=2')
    marker, = urllib.parse.parse_qs(urllib.parse.urlsplit(first['volumes_links'][0]['href']).query)['marker']
    rest = cinder(200, 'GET', '/volumes/detail?limit=2&marker=' + marker)
    check(first['volumes'] + rest['volumes'] == cinder(200, 'GET', '/volumes/detail')['volumes'])


def test_expansion():
    """An expansion shows neither its end nor the new size before the guest was told"""
    volume, other = create_volume('pvc')['id'], create_volume('plain')['id']
    publish(volume)
    with frozen_node():
        expand(volume, 2)
        begun = get(volume)
        expand(other, 2)   # These two outlast the growth of the first volume's disk.
        check(ready(other)['size'] == 2)
        delete(other)
        check([(seen['status'], seen['size']) for seen in (begun, get(volume))] == [('extending', 1)] * 2)
    check(ready(volume)['size'] == 2 and times_told() == 1)
    lab.act(node, 'pause', 'PAUSED')
    expand(volume, 3)
    check(ready(volume)['size'] == 3 and times_told() == 2)
    lab.act(node, 'unpause', 'ACTIVE')
    unpublish(volume)
    delete(volume)


def test_expansion_behind_detaches():
    """An expansion behind 20 detaches is done only when the guest was told"""
    volume, *others = volumes = [lab.new_volume() for _ in range(21)]
    for one in volumes:
        lab.attach(node, one)
    lab.volume(others[-1], 'in-use')
    told = times_told()
    with frozen_node():
        for one in others:
            lab.api.ok(202, 'DELETE', f'/servers/{node}/os-volume_attachments/{one}')
        expand(volume, 2)
        delete(lab.new_volume())   # This outlasts the growth of the disk.
        check(get(volume)['size'] == 1)
    check(ready(volume)['size'] == 2 and times_told() == told + 1)
    for one in others:
        lab.volume(one, 'available')
    unpublish(volume)


def listed_as(status):
    found = cinder(200, 'GET', '/volumes/detail?status=' + status)['volumes']
    check(all(one['status'] == status for one in found))
    return [one['id'] for one in found]


def test_detaching():
    """A volume is detaching from the accepted request until its guest lets go, so the driver sends no second request"""
    lab.admin.ok(200, 'POST', '//v3/types', service='volume',
                 body={'volume_type': {'name': 'shared', 'extra_specs': {'multiattach': '<is> True'}}})
    plain, shared, staying = lab.new_volume(), lab.new_volume(volume_type='shared'), lab.new_volume()
    path = f'/servers/{node}/os-volume_attachments'
    for volume in plain, shared, staying:
        lab.api.ok(200, 'POST', path, {'volumeAttachment': {'volumeId': volume}}, '2.60')
        lab.volume(volume, 'in-use')
    cinder(202, 'POST', f'/volumes/{shared}/action', {'os-attach': {'host_name': 'other', 'mountpoint': '/mnt'}})
    with frozen_node():
        for volume in plain, shared:
            lab.api.ok(202, 'DELETE', f'{path}/{volume}')
            seen = get(volume)
            check(seen['status'] == 'detaching' and node in [one['server_id'] for one in seen['attachments']])
            lab.api.ok(400, 'DELETE', f'{path}/{volume}')
        check(sorted(listed_as('detaching')) == sorted([plain, shared]))
        check(staying in listed_as('in-use'))
    lab.volume(plain, 'available')
    check(len(lab.volume(shared, 'in-use')['attachments']) == 1 and listed_as('detaching') == [])
    unpublish(staying)


def test_error_outlasts_attachments():
    """An error of the data stays when a server gives the volume back"""
    for status in 'error', 'error_restoring':
        volume = lab.new_volume()
        publish(volume)
        lab.admin.ok(202, 'POST', f'//v3/volumes/{volume}/action', {'os-reset_status': {'status': status}},
                     service='volume')
        lab.api.ok(202, 'DELETE', f'/servers/{node}/os-volume_attachments/{volume}')
        until('still attached', lambda: not get(volume)['attachments'], REST_S)
        check(get(volume)['status'] == status)
        delete(volume)


def test_overdue_expansion():
    """An expansion that waits too long shows error_extending and the old size, until the guest is told"""
    cloud.process.env = {'RINGSTACK_TIMERS': 'extend-wait=1'}
    lab.restart()
    lab.admin, lab.api = lab.api, demo_of(cloud)
    volume = lab.new_volume()
    publish(volume)
    told = times_told()
    spare = cinder(200, 'POST', '/attachments', {'attachment': {'volume_uuid': volume, 'instance_uuid': node}}, '3.44')
    spare = '/attachments/' + spare['attachment']['id']
    with frozen_node():
        expand(volume, 2)
        check(lab.volume(volume, 'error_extending')['size'] == 1)
        for change in (204, 'POST', spare + '/action', {'os-complete': None}), (200, 'DELETE', spare):
            cinder(*change, version='3.44')
            seen = get(volume)
            check((seen['status'], seen['size']) == ('error_extending', 1), seen)
        check([one['resource_uuid'] for one in cinder(200, 'GET', '/messages', version='3.3')['messages']] == [volume])
    check(ready(volume)['size'] == 2 and times_told() == told + 1)
    unpublish(volume)


def test_failed_growth():
    """If the disk has not grown, no guest has to be told, and a change of attachments ends error_extending"""
    volume = lab.new_volume()
    made = cinder(200, 'POST', '/attachments', {'attachment': {'volume_uuid': volume, 'instance_uuid': node}}, '3.44')
    attachment = '/attachments/' + made['attachment']['id']
    lab.admin.ok(202, 'POST', f'//v3/{lab.admin.project}/volumes/{volume}/action',
                 {'os-reset_status': {'status': 'error_extending'}}, service='volume')
    cinder(204, 'POST', attachment + '/action', {'os-complete': None}, '3.44')
    check(get(volume)['status'] == 'in-use')
    cinder(200, 'DELETE', attachment, version='3.44')


def test_mapped_disks():
    """A server lists the volumes of its block_device_mapping, with their devices"""
    root, data = lab.new_volume(imageRef=lab.image), lab.new_volume()
    server = lab.create(imageRef=None, networks='none', block_device_mapping_v2=[
        mapping(0, 'volume', root, delete_on_termination=True), mapping(None, 'volume', data)])
    lab.reach(server, 'ACTIVE')
    shown = lab.api.ok(200, 'GET', '/servers/' + server, version='2.3')['server']
    check(shown['os-extended-volumes:volumes_attached'] == [{'id': root, 'delete_on_termination': True},
                                                            {'id': data, 'delete_on_termination': False}])
    attachments = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    check([one['device'] for one in attachments] == ['/dev/sda', '/dev/sdb'])   # The image asks for SCSI.
    lab.delete(server)


def test_unmade_volumes():
    """A server that is being built lists only volumes that exist"""
    server = lab.create(imageRef=None, networks='none', block_device_mapping_v2=[
        mapping(index, 'image', lab.image, volume_size=1, delete_on_termination=True) for index in range(4)])

    def is_built():
        shown = lab.show(server)
        attachments = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
        for one in shown['os-extended-volumes:volumes_attached'] + attachments:
            get(one['id'])
        return shown['status'] == 'ACTIVE' and len(attachments) == 4
    until('the server is not built', is_built, REST_S)
    lab.delete(server)


def test_failed_build():
    """A failed build deletes no volume, and gives all back for good"""
    lab.admin.ok(200, 'POST', '/flavors', {'flavor': {'name': 'f', 'id': 'f', 'ram': 128, 'vcpus': 1000, 'disk': 1}})
    lab.admin.ok(200, 'POST', '/flavors/f/os-extra_specs', {'extra_specs': {'resources:VCPU': '1'}})
    for cause, made in ({'availability_zone': 'nova'}, []), ({'flavorRef': 'f'}, [2, 3]):   # No host; QEMU refuses.
        kept, flagged = lab.new_volume(), lab.new_volume()
        before = {one['id'] for one in cinder(200, 'GET', '/volumes')['volumes']}
        failed = lab.create(networks='none', **cause, block_device_mapping_v2=[
            mapping(-1, 'volume', kept), mapping(-1, 'volume', flagged, delete_on_termination=True),
            mapping(-1, 'image', lab.image, volume_size=2),
            mapping(-1, 'image', lab.image, volume_size=3, delete_on_termination=True)])
        lab.reach(failed, 'ERROR')
        until('the server lists volumes', lambda: not lab.show(failed)['os-extended-volumes:volumes_attached'], REST_S)
        until_seen('the volumes', lambda: cinder(200, 'GET', '/volumes/detail')['volumes'],
                   lambda seen: sorted((one['size'], one['status']) for one in seen if one['id'] not in before)
                   == [(size, 'available') for size in made], REST_S)
        publish(kept)
        lab.delete(failed)
        check(get(flagged)['status'] == 'available')
        unpublish(kept)


def test_busy_root():
    """A volume that goes with its server does so also during a backup, which is completed"""
    root = lab.show(node)['os-extended-volumes:volumes_attached'][0]['id']
    backup = cinder(202, 'POST', '/backups', {'backup': {'volume_id': root, 'force': True}})['backup']['id']
    lab.delete(node)
    gone(root)
    ready(backup, 'backup')


report = Report()
require(report, 'the CSI controller', missing())
with Cloud() as cloud:
    lab = halting_lab(cloud)
    host = lab.admin.ok(200, 'GET', '/os-services?binary=nova-compute')['services'][0]['host']
    rack = lab.admin.ok(200, 'POST', '/os-aggregates', {'aggregate': {'name': 'rack', 'availability_zone': ZONE}})
    lab.admin.ok(200, 'POST', f'/os-aggregates/{rack["aggregate"]["id"]}/action', {'add_host': {'host': host}})
    node = lab.create(imageRef=None, networks='none', block_device_mapping_v2=[
        mapping(0, 'image', lab.image, volume_size=1, delete_on_termination=True)])
    lab.reach(node, 'ACTIVE')
    run_each(report, [test_zones, test_sources, test_listing, test_group_zones, test_expansion,
                      test_expansion_behind_detaches, test_detaching, test_error_outlasts_attachments,
                      test_overdue_expansion, test_failed_growth, test_failed_build, test_mapped_disks,
                      test_unmade_volumes, test_busy_root])
    play_pairs(lab, report, [f'stopped attached detach {work}' for work in ('extend', 'backup')], at_once=1)
report.exit()
