#!/usr/bin/env tests/python
"""Disks from other hypervisors give volumes, and what cannot is refused when it is uploaded or imported."""
import bz2
import functools
import gzip
import http.server
import io
import lzma
import struct
import subprocess
import tarfile
import threading
import zipfile
from pathlib import Path

from testkit.cinder import Api as Cinder
from testkit.cloud import Cloud, Report, check, payload, until_seen
from testkit.glance import DATA, MIB, Api as Glance
from testkit.nbd_client import Disk

DISK = payload(1, MIB) + bytes(6 * MIB) + payload(2, MIB)
OVF = '''<?xml version="1.0"?>
<Envelope xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1" xmlns:vmw="http://www.vmware.com/schema/ovf">
<References><File ovf:id="nvram" ovf:href="vm.nvram"/><File ovf:id="f1" ovf:href="%s" %s/></References>
<DiskSection><Disk ovf:diskId="d1" ovf:fileRef="f1"/><Disk ovf:diskId="empty"/>%s</DiskSection>
<VirtualSystem>%s</VirtualSystem></Envelope>'''
VHDX_PARAMETERS = bytes.fromhex('3767a1ca36fa434db3b633f0aa44e76b')


def converted(kind, *options):
    out = Path(cloud.dir, 'converted')
    subprocess.run(('qemu-img', 'convert', '-f', 'raw', '-O', kind, *options, raw, out), check=True)
    return out.read_bytes()


def tar(members, form=tarfile.USTAR_FORMAT):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode='w', format=form) as archive:
        for name, data in members.items():
            info = tarfile.TarInfo(name)
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))
    return out.getvalue()


def zipped(data):
    out = io.BytesIO()
    with zipfile.ZipFile(out, 'w') as archive:
        archive.writestr('guest.qcow2', data)
    return out.getvalue()


def ova(disk, file='', disks='', system='', ovf=OVF):
    return tar({'vm.ovf': (ovf % ('vm-disk1.vmdk', file, disks, system)).encode(), 'vm.mf': b'x', 'vm.nvram': b'KDMV',
                'vm-disk1.vmdk': disk})


def as_by_virtualbox(vhd):
    footer = bytearray(vhd[:512])
    footer[28:32] = b'vbox'
    footer[56:60] = struct.pack('>HBB', len(DISK) // 512 // (4 * 17), 4, 17)
    footer[64:68] = bytes(4)
    footer[64:68] = struct.pack('>I', ~sum(footer) & 0xffffffff)
    return bytes(footer) + vhd[512:-512] + bytes(footer)


def gives_the_disk(image, data=DISK):
    check(image['status'] == 'active' and image['virtual_size'] == len(data), image)
    volume = volumes.volume(imageRef=image['id'])
    with Disk(cloud.base + 9, volume['id']) as disk:
        check(disk.read(0, len(data) + 4096) == data + bytes(4096))
    volumes.delete('/volumes/' + volume['id'])
    return volume


def refused(why, data, disk_format, container_format='bare'):
    image = images.image(disk_format=disk_format, container_format=container_format)
    status, _, answer = images.raw('PUT', image['file'], data, DATA)
    check(status == 415 and why in answer.decode(), (why, status, answer))
    check(images.ok(200, 'GET', image['self'])['status'] == 'queued')
    return image


def imported(image, method, **options):
    images.ok(202, 'POST', image['self'] + '/import', {'method': method, **options})
    task = until_seen('the import does not end', lambda: images.ok(200, 'GET', image['self'] + '/tasks')['tasks'][0],
                      lambda now: now['status'] in ('success', 'failure'), 60)
    return images.ok(200, 'GET', image['self']), task


report = Report()
web = http.server.ThreadingHTTPServer(('127.0.0.1', 0), None)
source = '127.0.0.1:%d' % web.server_port
with Cloud('--image-source', source) as cloud:
    images, volumes = Glance(cloud), Cinder(cloud)
    raw = Path(cloud.dir, 'disk.raw')
    raw.write_bytes(DISK)
    stream, qcow2 = converted('vmdk', '-o', 'subformat=streamOptimized'), converted('qcow2')
    vhdx = converted('vhdx', '-o', 'block_size=1M')

    with report.test('vhdx and fixed vhd'):
        gives_the_disk(images.image(vhdx, disk_format='vhdx'))
        gives_the_disk(images.image(converted('vhdx', '-o', 'subformat=fixed'), disk_format='vhdx'))
        gives_the_disk(images.image(converted('vpc', '-o', 'subformat=fixed,force_size=on'), disk_format='vhd'))

    with report.test('every format gives the end of the disk, also a vhd whose geometry is smaller than its size'):
        gives_the_disk(images.image(as_by_virtualbox(converted('vpc', '-o', 'force_size=on')), disk_format='vhd'))
        for kind, data in ('vdi', converted('vdi')), ('vmdk', converted('vmdk')), ('vmdk', stream), ('qcow2', qcow2):
            gives_the_disk(images.image(data, disk_format=kind))

    with report.test('a size that fills no cluster, grain or block is kept to the sector'):
        raw.write_bytes(odd := DISK + payload(3, 1536))
        for kind, *how in (('raw', 'raw'), ('qcow2', 'qcow2'), ('vdi', 'vdi'), ('vhdx', 'vhdx'), ('vmdk', 'vmdk'),
                           ('vmdk', 'vmdk', '-o', 'subformat=streamOptimized'), ('vhd', 'vpc', '-o', 'force_size=on'),
                           ('vhd', 'vpc', '-o', 'subformat=fixed,force_size=on')):
            gives_the_disk(images.image(converted(*how), disk_format=kind), odd)
        raw.write_bytes(DISK)

    with report.test('an OVA gives its disk and its firmware, and is downloaded as it came'):
        data = ova(stream, system='<vmw:Config vmw:key="firmware" vmw:value="efi"/>')
        image = images.image(data, disk_format='vmdk', container_format='ova')
        check(gives_the_disk(image)['volume_image_metadata']['hw_firmware_type'] == 'uefi')
        check(images.raw('GET', image['file'])[2] == data)
        chosen = images.image(data, disk_format='vmdk', container_format='ova', hw_firmware_type='bios')
        check(chosen['hw_firmware_type'] == 'bios')

    with report.test('OVAs of other writers: a long name, a large descriptor last, another format inside'):
        name = 'my ' + 'long ' * 30 + 'disk'
        descriptor = (OVF % (name.replace(' ', '%20'), '', '', '<Item/>' * 40000)).encode('utf-16')
        for form, disk, declared in ((tarfile.PAX_FORMAT, qcow2, 'raw'), (tarfile.GNU_FORMAT, vhdx, 'vmdk')):
            image = images.image(tar({'./' + name: disk, './VM.OVF': descriptor}, form), disk_format=declared,
                                 container_format='ova')
            check('hw_firmware_type' not in image)
            gives_the_disk(image)

    with report.test('OVAs that cannot be used'):
        for why, data in (('2 disks', ova(stream, disks='<Disk ovf:fileRef="f2"/>')),
                          ('compressed', ova(gzip.compress(stream, 1), file='ovf:compression="gzip"')),
                          ('compressed', gzip.compress(ova(stream), 1)),
                          ('chunks', ova(stream, file='ovf:chunkSize="1000"')),
                          ('truncated', ova(stream)[:MIB]),
                          ('descriptor', tar({'disk.vmdk': stream})),
                          ('DTD', ova(stream, ovf=OVF.replace('<Envelope', '<!DOCTYPE a [<!ENTITY b "c">]><Envelope'))),
                          ('XML elements', ova(stream, system='<Item/>' * 50000)),
                          ('not valid XML', ova(stream, system='<Item>')),
                          ('lacks the disk', tar({'vm.ovf': (OVF % ('missing.vmdk', '', '', '')).encode()})),
                          ('all its data in itself', ova(b'# Disk DescriptorFile\nRW 8 FLAT "other" 0\n'))):
            refused(why, data, 'vmdk', 'ova')

    with report.test('disks that cannot be used'):
        child, entry = bytearray(vhdx), vhdx.index(VHDX_PARAMETERS)
        child[entry // MIB * MIB + struct.unpack_from('<I', vhdx, entry + 16)[0] + 4] |= 2
        refused('differencing', bytes(child), 'vhdx')
        refused('qemu-img cannot read it', vhdx[:-MIB - 4096], 'vhdx')
        refused('qemu-img cannot read it', qcow2[:-MIB // 2], 'qcow2')
        refused('no vhd image', DISK, 'vhd')
        refused('ploop', DISK, 'ploop')
        refused('decompress', gzip.compress(DISK, 1), 'raw', 'compressed')

    with report.test('a qcow2 file that was not closed gives its disk, unless the file is cut off'):
        dirty = bytearray(converted('qcow2', '-o', 'lazy_refcounts=on'))
        table, = struct.unpack_from('>Q', dirty, 48)
        refcounts, = struct.unpack_from('>Q', dirty, table)
        dirty[79] |= 1
        dirty[refcounts + 10:refcounts + 4096] = bytes(4086)   # Those of the data clusters.
        gives_the_disk(images.image(bytes(dirty), disk_format='qcow2'))
        refused('end of the file', bytes(dirty[:-MIB // 2]), 'qcow2')

    with report.test('a file under the wrong format names the right one, and can be uploaded again'):
        refused('container_format to ova', ova(stream), 'raw')
        refused('container_format to ova', ova(stream), 'vmdk')
        image = refused('disk_format to vhdx', vhdx, 'raw')
        images.patch(200, image, ('replace', '/disk_format', 'vhdx'))
        check(images.raw('PUT', image['file'], vhdx, DATA)[0] == 204)
        gives_the_disk(images.ok(200, 'GET', image['self']))

    with report.test('a staged OVA is imported, into the staging store and into another'):
        for stores in (['replicated-3'], ['ec-4-2']):
            image = images.image(disk_format='vmdk', container_format='ova')
            check(images.raw('PUT', image['self'] + '/stage', qcow2, DATA)[0] == 415)
            data = ova(stream, system='<Firmware type="EFI"/>')
            check(images.raw('PUT', image['self'] + '/stage', data, DATA)[0] == 204)
            image, task = imported(image, {'name': 'glance-direct'}, stores=stores)
            check(task['status'] == 'success' and image['hw_firmware_type'] == 'uefi', task)
            gives_the_disk(image)

    with report.test('a download that cannot be used fails its import'):
        web.RequestHandlerClass = functools.partial(http.server.SimpleHTTPRequestHandler, directory=cloud.dir)
        threading.Thread(target=web.serve_forever, daemon=True).start()
        method = {'name': 'web-download', 'uri': f'http://{source}/disk.raw'}
        image, task = imported(images.image(disk_format='vhdx'), method)
        check(image['status'] == 'queued' and 'no vhdx image' in task['message'], task)

    small = qcow2[:4096]
    packed = {'gzip': gzip.compress(small), 'xz': lzma.compress(small), 'bzip2': bz2.compress(small),
              'lzma': lzma.compress(small, lzma.FORMAT_ALONE), 'zip': zipped(small), 'tar': tar({'guest': small}),
              'zstd': b'\x28\xb5\x2f\xfd' + small, 'lz4': b'\x04\x22\x4d\x18' + small,
              '7z': b'7z\xbc\xaf\x27\x1c' + small}

    with report.test('a packed or empty file is refused by name, whatever format it is declared as'):
        for why, data in {**packed, 'empty': b''}.items():
            for disk_format in 'raw', 'qcow2', 'iso', 'ami':
                refused(why, data, disk_format)
        refused('empty', iter(()), 'ari')

    with report.test('neither staging nor a download lets a packed or empty file in'):
        for why, data in ('gzip', packed['gzip']), ('empty', b''):
            status, _, answer = images.raw('PUT', images.image()['self'] + '/stage', data, DATA)
            check(status == 415 and why in answer.decode(), answer)
            Path(cloud.dir, 'served').write_bytes(data)
            image, task = imported(images.image(), {'name': 'web-download', 'uri': f'http://{source}/served'})
            check(image['status'] == 'queued' and why in task['message'], task)

    with report.test('kernels, ramdisks and containers may be packed'):
        for disk_format, container_format, kind in (('aki', 'aki', 'gzip'), ('ari', 'bare', 'xz'),
                                                    ('raw', 'ari', 'gzip'), ('raw', 'docker', 'tar')):
            image = images.image(packed[kind], disk_format=disk_format, container_format=container_format)
            check(image['status'] == 'active' and images.raw('GET', image['file'])[2] == packed[kind], image)
        gives_the_disk(images.image(qcow2, disk_format='qcow2', container_format='compressed'))
report.exit()
