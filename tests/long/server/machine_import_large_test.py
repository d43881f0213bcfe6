#!/usr/bin/env tests/python
"""`ringstack import`: thin disks of many TiB, disks in a thousand pieces, and disks that an OVF attaches twice."""
import hashlib
import resource
import subprocess

from testkit import guest_vm
from testkit.cloud import Cloud, Report, check, payload
from testkit.exports import Importer, item, vmdk_descriptor, vmware, vmx
from testkit.nbd_client import Disk
from testkit.server_lab import ServerLab

KIB, MIB, GIB, TIB = 1 << 10, 1 << 20, 1 << 30, 1 << 40
BOOT, NETWORK = guest_vm.small_image().ljust(MIB, b'\0'), '--network=n'
MARK_BYTES, FILES_MAX = 68 * KIB, resource.getrlimit(resource.RLIMIT_NOFILE)[1]


def marks_of(size):
    """Where a disk has data, in the order of writing. One mark spans two pieces, and two GiB."""
    return size - MARK_BYTES, 5 * GIB + MIB, 5 * GIB, 2 * GIB - 4 * KIB, size // 2 + 700 * MIB + 512, 13 * GIB, 4 * KIB


def run(*words):
    subprocess.run(words, cwd=cli.folder, check=True, stdout=subprocess.DEVNULL)


def make_disk(name, kind, size, options=''):
    run('qemu-img', 'create', '-f', kind, '-o', ','.join(filter(None, (f'size={size}', options))), name)
    writes = (f'-cwrite -P {n} {at} {MARK_BYTES}' for n, at in enumerate(marks_of(size), 1))
    run('qemu-io', '-f', kind, '-t', 'unsafe', *writes, name)
    return name


def make_raw(name, size):
    with open(cli.folder / name, 'wb') as file:
        file.truncate(size)
    return name


def volumes_of(server):
    attached = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    return [lab.volume(a['volumeId'], 'in-use') for a in sorted(attached, key=lambda a: a['device'])]


def open_copy(volume):
    return Disk(cloud.base + 9, lab.new_volume(source_volid=volume['id'], size=volume['size']))


def check_marks(server, *sizes):
    """Of the disks after the first. Deletes the server, too."""
    volumes = volumes_of(server)[1:]
    check([volume['size'] * GIB for volume in volumes] == [*sizes])
    for volume, size in zip(volumes, sizes):
        with open_copy(volume) as disk:
            for n, at in enumerate(marks_of(size), 1):
                after = min(4 * KIB, size - at - MARK_BYTES)
                expected = bytes(4 * KIB) + bytes([n]) * MARK_BYTES + bytes(after)
                check(disk.read(at - 4 * KIB, len(expected)) == expected, (size, at))
    lab.delete(server)


def files(pattern):
    return sorted(path.name for path in cli.folder.glob(pattern))


def test_sizes():
    with report.test('a flat disk of 2 TiB and disks in 1,024 pieces arrive, with few open files'):
        make_disk('flat-flat.vmdk', 'raw', 2 * TIB)
        disks = ('boot.raw', cli.write('flat.vmdk', vmdk_descriptor(f'RW {2 * TIB // 512} VMFS "flat-flat.vmdk"')),
                 make_disk('thin.vmdk', 'vmdk', 2 * TIB, 'subformat=twoGbMaxExtentSparse'),
                 make_disk('thick.vmdk', 'vmdk', 2 * TIB, 'subformat=twoGbMaxExtentFlat'))
        words = cli.write('web.vmx', vmx(disks)), 'boot.raw', *files('*.vmdk'), NETWORK
        check(len(words) > 2048)
        client = cli.start('--yes', *words, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64)))
        check_marks(cli.finish(client)['server_id'], *[2 * TIB] * 3)

    with report.test('a piece that is damaged or missing is named before the upload'):
        cli.write('thin-s900.vmdk', bytes(MIB))
        cli.refused('its extent thin-s900.vmdk is damaged', *words, '--dry-run')
        cli.refused('thick-f1000.vmdk is not among', *(word for word in words if word != 'thick-f1000.vmdk'))

    with report.test('the other formats are unpacked without their holes, up to the largest volume'):
        sizes = 64 * TIB, 32 * GIB, 32 * TIB, 48 * GIB
        disks = ('boot.raw', make_disk('a.qcow2', 'qcow2', sizes[0]),
                 make_disk('b.qcow2', 'qcow2', sizes[1], 'preallocation=metadata'),
                 make_disk('c.vhdx', 'vhdx', sizes[2], 'block_size=128M'), make_disk('d.vmdk', 'vmdk', sizes[3]),
                 'e.vmdk')
        run('qemu-img', 'convert', '-O', 'vmdk', '-o', 'subformat=streamOptimized', make_disk('e', 'raw', 40 * GIB),
            'e.vmdk')
        check_marks(cli.run(cli.write('web.vmx', vmx(disks)), *disks, NETWORK), *sizes, 40 * GIB)

    with report.test('a flat disk may be as large as a volume, and no larger'):
        extents = [f'RW {8 * TIB // 512} FLAT "{make_raw(f"huge-{n}", 8 * TIB)}"' for n in range(8)]
        cli.write('huge.vmdk', vmdk_descriptor(*extents))
        words = cli.write('web.vmx', vmx(['boot.raw', 'huge.vmdk'])), 'boot.raw', *files('huge*'), NETWORK
        server = cli.run(*words)
        check(volumes_of(server)[1]['size'] == 65536)
        lab.delete(server)
        cli.write('huge.vmdk', vmdk_descriptor(*extents, f'RW 1 FLAT "{make_raw("more", 512)}"'))
        cli.refused('it has 65537 GiB, and a volume holds up to 65536 GiB', *words, 'more')
        check('Uploading' not in cli.said)


def test_ovf():
    with report.test("a disk's 1,100 chunks are checked against the manifest"):
        data = payload(1, 1100 * KIB - 512)
        chunks = {f'second.{at // KIB:09}': data[at:at + KIB] for at in range(0, len(data), KIB)}
        text = vmware(['boot.raw', 'second']).replace('href="second"', f'href="second" ovf:chunkSize="{KIB}"')
        text = text.replace('#streamOptimized', '').replace('byte * 2^30', 'byte')
        manifest = ''.join(f'SHA256({name})= {hashlib.sha256(chunk).hexdigest()}\n' for name, chunk in chunks.items())
        words = (cli.write('web.ovf', text), cli.write('web.mf', manifest), 'boot.raw', NETWORK,
                 *(cli.write(*pair) for pair in chunks.items()))
        cli.write('second.000000700', bytes(KIB))
        cli.refused('does not match the manifest', *words)
        cli.write('second.000000700', chunks['second.000000700'])
        server = cli.run(*words)
        with open_copy(volumes_of(server)[1]) as disk:
            check(disk.read(0, len(data)) == data)
        lab.delete(server)

    with report.test('a disk that an OVF attaches twice gives two disks, from one upload'):
        more = ''.join(item(17, 10 + n, AddressOnParent=3 + n, Parent=3, HostResource='ovf:/disk/' + name)
                       for n, name in enumerate(('blank', 'blank', 'vmdisk2')))
        blank = '<Disk ovf:diskId="blank" ovf:capacity="3" ovf:capacityAllocationUnits="byte * 2^30"/></DiskSection>'
        text = vmware(['boot.raw', 'second'], more=more).replace('#streamOptimized', '').replace('byte * 2^30', 'byte')
        text = text.replace('</DiskSection>', blank)
        words = cli.write('web.ovf', text), 'boot.raw', cli.write('second', data), NETWORK
        check([disk['slot'] for disk in cli.plan(*words)['disks']] ==
              ['vmdisk1', 'vmdisk2', 'blank', 'blank-2', 'vmdisk2-2'])
        check(cli.plan(*words, '--disk=vmdisk2=none')['problems'] == [])
        server = cli.run(*words)
        volumes = volumes_of(server)
        check([volume['size'] for volume in volumes] == [1, 1, 3, 3, 1] and cli.said.count('Uploading disk') == 2)
        for volume, expected in zip(volumes[1:], (data, bytes(len(data)), bytes(len(data)), data)):
            with open_copy(volume) as disk:
                check(disk.read(0, len(data)) == expected)
        lab.delete(server)
        cli.write('web.ovf', text.replace('diskId="vmdisk1"', 'diskId="vmdisk2"').replace('k/vmdisk1', 'k/vmdisk2'))
        cli.refused("has disk 'vmdisk2' twice", *words)


resource.setrlimit(resource.RLIMIT_NOFILE, (FILES_MAX, FILES_MAX))   # QEMU opens every piece of a disk.
report = Report()
with Cloud() as cloud:
    cli = Importer(cloud, cloud.dir)
    lab = ServerLab(cloud, cli.folder / cli.write('boot.raw', BOOT))
    lab.api.ok(200, 'PUT', f'//v3/{lab.api.project}/os-quota-sets/{lab.api.project}',
               {'quota_set': {'volumes': -1, 'gigabytes': -1}}, service='volume')
    test_sizes()
    test_ovf()
report.exit()
