#!/usr/bin/env tests/python
"""Volumes from images and images from volumes: what docs/api/image.md and docs/api/volume.md say of them."""
import hashlib
import os
import subprocess
import time

from testkit.cinder import Api as Cinder
from testkit.cloud import Cloud, Report, check, payload
from testkit.glance import DATA, MIB, Api as Glance, await_status
from testkit.keystone import demo_password
from testkit.nbd_client import Disk

report = Report()


def read(cloud, volume, size, offset=0):
    with Disk(cloud.base + 9, volume) as disk:
        return disk.read(offset, size)


def from_image(volumes, image, wait='available', **fields):
    return volumes.volume(imageRef=image['id'], wait=wait, **fields)


def test_raw(cloud, images, volumes):
    data = payload(1, 5 * MIB + 1024)
    image = images.image(data, name='raw', os_distro='debian', min_ram=64)
    v = from_image(volumes, image)
    check(v['bootable'] == 'true' and v['volume_image_metadata']['image_id'] == image['id'] and v['volume_image_metadata']['os_distro'] == 'debian', v)
    check(v['volume_image_metadata']['min_ram'] == '64' and v['volume_image_metadata']['checksum'] == image['checksum'])
    check(read(cloud, v['id'], len(data)) == data and read(cloud, v['id'], MIB, 900 * MIB) == bytes(MIB))
    with Disk(cloud.base + 9, v['id']) as disk:
        disk.write(0, b'x' * 4096)
    check(images.raw('GET', image['file'])[2] == data)   # The image stays as it was,
    images.ok(204, 'DELETE', image['self'])
    check(read(cloud, v['id'], len(data)) == b'x' * 4096 + data[4096:])   # and the volume does not need it.
    copy = volumes.volume(source_volid=v['id'])
    check(copy['volume_image_metadata'] == v['volume_image_metadata'] and copy['bootable'] == 'true')
    volumes.ok(404, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': image['id']}})
    volumes.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': 'no such name'}})


def test_reimage(cloud, images, volumes):
    """The disk of another image into a volume: it stays the same one, and its snapshots stay as they are."""
    old, new = payload(5, 3 * MIB), payload(6, MIB) + bytes(5 * MIB) + payload(7, MIB + 512)
    first, second = images.image(old), images.image(new, os_distro='debian')
    v = from_image(volumes, first)
    path, answer = '/volumes/' + v['id'], {'image_id': second['id']}
    with Disk(cloud.base + 9, v['id']) as disk:
        disk.write(900 * MIB, b'x' * 4096)
    snapshot = volumes.snapshot(v['id'])
    volumes.action(path, 'os-reimage', answer, status=400, version='3.67')
    volumes.action(path, 'os-reimage', {'image_id': v['id']}, status=404, version='3.68')
    volumes.action(path, 'os-reimage', {'image_id': images.image(payload(8, MIB), min_disk=2)['id']}, status=400, version='3.68')
    volumes.action(path, 'os-reimage', answer, version='3.68')
    v = volumes.until(path, 'available')
    check(v['volume_image_metadata']['image_id'] == second['id'] and v['volume_image_metadata']['os_distro'] == 'debian', v)
    check(read(cloud, v['id'], len(new)) == new and read(cloud, v['id'], MIB, 900 * MIB) == bytes(MIB))
    copy = volumes.volume(snapshot_id=snapshot['id'])
    check(read(cloud, copy['id'], len(old)) == old and read(cloud, copy['id'], 4096, 900 * MIB) == b'x' * 4096)
    attachment = volumes.ok(200, 'POST', '/attachments', {'attachment': {'volume_uuid': v['id'], 'instance_uuid': first['id']}}, version='3.27')['attachment']
    volumes.action(path, 'os-reimage', {'image_id': first['id']}, status=409, version='3.68')
    volumes.action(path, 'os-reimage', {'image_id': first['id'], 'reimage_reserved': True}, version='3.68')
    volumes.until(path, 'reserved')
    volumes.ok(200, 'DELETE', '/attachments/' + attachment['id'], version='3.27')
    check(read(cloud, v['id'], len(new)) == old + bytes(len(new) - len(old)))


def test_formats(cloud, images, volumes):
    """What is in qcow2, vmdk, vdi and vhd images is what a volume has."""
    data = payload(2, 3 * MIB) + bytes(4 * MIB) + payload(3, MIB)
    raw = os.path.join(cloud.dir, 'disk.raw')
    with open(raw, 'wb') as f:
        f.write(data)
    made = []
    for name, kind, options in (('qcow2', 'qcow2', ()), ('packed', 'qcow2', ('-c',)), ('zstd', 'qcow2', ('-c', '-o', 'compression_type=zstd')), ('old', 'qcow2', ('-o', 'compat=0.10')),
                                ('vmdk', 'vmdk', ()), ('stream', 'vmdk', ('-o', 'subformat=streamOptimized')), ('vdi', 'vdi', ()), ('vhd', 'vhd', ())):
        path = os.path.join(cloud.dir, name)
        subprocess.run(('qemu-img', 'convert', '-f', 'raw', '-O', 'vpc' if kind == 'vhd' else kind, *options, raw, path), check=True)
        with open(path, 'rb') as f:
            made.append((name, images.image(f.read(), name=name, disk_format=kind)))
    for name, image in made:
        check(len(data) <= image['virtual_size'] <= len(data) + 2 * MIB, image)
        v = from_image(volumes, image)
        check(read(cloud, v['id'], len(data)) == data, name)
        volumes.delete('/volumes/' + v['id'])


def test_refused(cloud, images, volumes):
    """No disk comes out of what is something else, or wants files of this machine."""
    def make(name, *options):
        path = os.path.join(cloud.dir, name)
        subprocess.run(('qemu-img', 'create', '-q') + options + (path, '1M'), check=True)
        with open(path, 'rb') as f:
            return f.read()
    secret = os.path.join(cloud.dir, 'secret')
    with open(secret, 'wb') as f:
        f.write(b'secret' * 1000000)
    backed = make('backed', '-f', 'qcow2', '-F', 'raw', '-b', secret)
    outside = make('outside', '-f', 'qcow2', '-o', 'data_file=%s,data_file_raw=on' % os.path.join(cloud.dir, 'elsewhere'))
    flat = make('flat.vmdk', '-f', 'vmdk', '-o', 'subformat=monolithicFlat')
    broken = bytearray(make('broken', '-f', 'qcow2'))
    broken[23] = 99   # Size of clusters: what only qemu-img sees.
    for kind, data in (('qcow2', backed), ('qcow2', outside), ('vmdk', flat), ('qcow2', payload(1, 1000)), ('vdi', b''), ('vhdx', payload(1, 1000)),
                       ('qcow2', bytes(broken))):
        image = images.image(disk_format=kind)
        check(images.raw('PUT', image['file'], data, DATA)[0] == 415, kind)
        check(images.ok(200, 'GET', image['self'])['status'] == 'queued')
    large = images.image(make('large', '-f', 'qcow2'), disk_format='qcow2', min_disk=2)
    volumes.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': large['id']}})
    volumes.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': images.image()['id']}})   # Nothing was uploaded.
    subprocess.run(('qemu-img', 'create', '-q', '-f', 'qcow2', os.path.join(cloud.dir, 'two'), '2G'), check=True)
    with open(os.path.join(cloud.dir, 'two'), 'rb') as f:
        two = images.image(f.read(), disk_format='qcow2')
    check(two['virtual_size'] == 2 << 30)
    volumes.ok(400, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': two['id']}})
    images.ok(204, 'POST', two['self'] + '/actions/deactivate')
    volumes.ok(400, 'POST', '/volumes', {'volume': {'size': 2, 'imageRef': two['id']}})


def test_upload(cloud, images, volumes):
    data = payload(4, 2 * MIB)
    v = volumes.volume()
    with Disk(cloud.base + 9, v['id']) as disk:
        disk.write(MIB, data)
    path = '/volumes/' + v['id']
    answer = volumes.action(path, 'os-volume_upload_image', {'image_name': 'shot', 'disk_format': 'raw', 'container_format': 'bare'})['os-volume_upload_image']
    check(answer['status'] == 'uploading' and answer['image_name'] == 'shot' and answer['size'] == 1, answer)
    image = await_status(images, {'self': '/v2/images/' + answer['image_id']}, 'active')
    check(image['size'] == image['virtual_size'] == 1 << 30 and image['owner'] == images.project, image)
    volumes.until(path, 'available')
    with Disk(cloud.base + 9, v['id']) as disk:
        disk.write(MIB, bytes(MIB))
    check(images.raw('GET', image['file'], None, {'Range': 'bytes=%d-%d' % (MIB, 3 * MIB - 1)})[2] == data)   # As it was then.
    volumes.delete(path)
    copy = from_image(volumes, image)
    check(read(cloud, copy['id'], 2 * MIB, MIB) == data)
    for _ in range(3000):   # The sums come later.
        image = images.ok(200, 'GET', image['self'])
        if image['checksum']:
            break
        time.sleep(0.02)
    whole = hashlib.md5(bytes(MIB) + data)
    for _ in range(1021):
        whole.update(bytes(MIB))
    check(image['checksum'] == whole.hexdigest(), image)
    volumes.action('/volumes/' + copy['id'], 'os-volume_upload_image', {'image_name': 'x', 'disk_format': 'vhdx'}, status=501)
    volumes.action('/volumes/' + copy['id'], 'os-volume_upload_image', {'image_name': 'x', 'visibility': 'public'}, status=403, version='3.1')


def test_metadata(cloud, images, volumes):
    path = '/volumes/' + volumes.volume()['id']
    check('volume_image_metadata' not in volumes.ok(200, 'GET', path)['volume'])
    check(volumes.action(path, 'os-set_image_metadata', {'metadata': {'a': '1', 'b': '2'}}, status=200) == {'metadata': {'a': '1', 'b': '2'}})
    volumes.action(path, 'os-unset_image_metadata', {'key': 'a'}, status=200)
    volumes.action(path, 'os-unset_image_metadata', {'key': 'a'}, status=404)
    check(volumes.action(path, 'os-show_image_metadata', {}, status=200) == {'metadata': {'b': '2'}})
    check(volumes.ok(200, 'GET', path)['volume']['volume_image_metadata'] == {'b': '2'})


def main():
    tests = {n[5:]: f for n, f in globals().items() if n.startswith('test_')}
    with Cloud() as cloud:
        images, volumes = Glance(cloud, 'demo', demo_password(cloud)), Cinder(cloud, 'demo', demo_password(cloud))
        Cinder(cloud).ok(200, 'PUT', '/os-quota-sets/' + volumes.project, {'quota_set': {'volumes': 100}})
        for name in os.environ.get('ONLY', '').split() or list(tests):
            with report.test(name):
                tests[name](cloud, images, volumes)
    report.exit()


if __name__ == '__main__':
    main()
