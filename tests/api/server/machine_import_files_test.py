#!/usr/bin/env tests/python
"""`ringstack import`: VMware's own files, holes, disk controllers, and what the plan says about the boot."""
import ctypes
import hashlib
import os
import struct
import subprocess
from pathlib import Path

from testkit import guest_vm
from testkit.cloud import Cloud, Report, check, payload
from testkit.exports import (MAC, Importer, item, libvirt, ovmf_variables, proxmox, virtualbox, vmdk_descriptor, vmware,
                             vmx)
from testkit.nbd_client import Disk
from testkit.server_lab import ServerLab

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
BOOT, NETWORK, PAIR = guest_vm.small_image().ljust(MIB, b'\0'), '--network=n', ('a.vmdk', 'b.vmdk')
FLAT = f'RW {len(BOOT) // 512} VMFS "web-flat.vmdk"'


def qemu_img(*words):
    subprocess.run(['qemu-img', *words], cwd=cli.folder, check=True, stdout=subprocess.DEVNULL)


def plan_of(text, *words):
    return cli.plan(cli.write('machine', text), *PAIR, *words, NETWORK)


def warns(plan, text):
    return any(text in warning for warning in plan['warnings'])


def sparse_extent(name, data):
    """Returns the extent's line for a descriptor."""
    qemu_img('convert', '-O', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse', cli.write('part', data), 'part.vmdk')
    os.rename(cli.folder / 'part-s001.vmdk', cli.folder / name)
    return f'RW {len(data) // 512} SPARSE "{name}"'


def open_disk(server, device, size=1):
    attached = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    volume, = (a['volumeId'] for a in attached if a['device'] == device)
    return Disk(cloud.base + 9, lab.new_volume(source_volid=volume, size=size))


def take_own_loopback():
    """Tests that run at the same time share one, and would add to loopback_bytes()."""
    clone_newnet = 0x40000000
    check(ctypes.CDLL(None).unshare(clone_newnet) == 0)
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)


def loopback_bytes():
    line, = (line for line in Path('/proc/net/dev').read_text().splitlines() if line.split()[0] == 'lo:')
    return int(line.split()[1])


def placement(method, path, body=None):
    return lab.api.ok(200, method, '//resource_providers' + path, body, service='placement', version='1.6')


def set_traits(traits):
    """Returns those that the host had."""
    path = '/%s/traits' % placement('GET', '')['resource_providers'][0]['uuid']
    before = placement('GET', path)
    placement('PUT', path, {**before, 'traits': traits})
    return before['traits']


def test_descriptions():
    with report.test('a .vmx file gives the same plan however it is written'):
        text = vmx(PAIR)
        plan = plan_of(text)
        check([plan[key] for key in ('name', 'vcpus', 'ram', 'firmware', 'warnings')] == ['web', 2, 128, 'bios', []])
        check([(i['source_network'], i['mac_address'], i['model']) for i in plan['interfaces']] ==
              [('VM Network', MAC, 'vmxnet3')])
        check('The device sound.' in plan['notes'] and 'hush' not in cli.said)
        for other in (text.replace('\n', '\r\n').encode('utf-16'), text.encode('utf-8-sig'), text.replace('"', ''),
                      text.replace('scsi0', 'SCSI0').replace('TRUE', 'true').replace('a.vmdk', 'A.VMDK'),
                      '#!/usr/bin/vmware\nmemsize="4"\n' + text.replace('"\n', '" # remark\n')):
            check(plan_of(other) == plan, other)

    with report.test('encodings and escapes hold for names and for files'):
        for label, codec, name in ('windows-1252', 'cp1252', 'Büro "1"'), ('Shift_JIS', 'cp932', 'ポ表'):
            escaped = name.encode(codec).replace(b'|', b'|7C').replace(b'"', b'|22')
            text = vmx(['web.vmdk']).replace('UTF-8', label).encode().replace(b'web', escaped)
            descriptor = vmdk_descriptor(f'encoding="{label}"', FLAT).encode().replace(b'web', escaped)
            files = cli.write(name + '.vmdk', descriptor), cli.write(name + '-flat.vmdk', BOOT)
            check(plan_of(text, *files)['name'] == name)

    with report.test("a .vmx file's firmware, boot disk and static address"):
        plan = plan_of(vmx(PAIR, more='firmware = "efi"\nuefi.secureBoot.enabled = "TRUE"\nvtpm.present = "TRUE"\n'
                           'bios.hddOrder = "scsi0:1"\nethernet0.addressType = "static"\n'
                           'ethernet0.address = "00:50:56:00:00:07"'))
        check((plan['firmware'], plan['tpm'], plan['disks'][0]['file']) == ('secure-boot', '2.0', 'b.vmdk'))
        check(plan['interfaces'][0]['mac_address'] == '00:50:56:00:00:07')

    with report.test('a long licence or annotation changes nothing'):
        licence = '<EulaSection><License>%s</License></EulaSection><Name>' % ('Terms.\n' * 250000)
        for short, long in ((vmware(PAIR), vmware(PAIR).replace('<Name>', licence)),
                            (vmx(PAIR), vmx(PAIR, more='annotation = "%s"' % ('Line|0A' * 100000)))):
            check(plan_of(long)['disks'] == plan_of(short)['disks'])


def test_large_plans():
    lab.api.ok(200, 'PUT', f'//v3/{lab.api.project}/os-quota-sets/{lab.api.project}',
               {'quota_set': {'gigabytes': -1}}, service='volume')

    with report.test('a flat disk of 2 TiB, and one in 300 pieces, have no problem'):
        os.truncate(cli.folder / cli.write('big-flat.vmdk', BOOT), 2048 * GIB)
        cli.write('big.vmdk', vmdk_descriptor(f'RW {2048 * GIB // 512} VMFS "big-flat.vmdk"'))
        qemu_img('create', '-f', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse', 'big2.vmdk', '600G')
        plan = cli.plan(cli.write('machine', vmx(['big.vmdk', 'big2.vmdk'])), *cli.folder.glob('big*'), NETWORK)
        check([disk['size'] for disk in plan['disks']] == [2048, 600])

    with report.test('a blank disk that an OVF attaches twice gives two'):
        more = ''.join(item(17, n, AddressOnParent=n, Parent=3, HostResource='ovf:/disk/blank') for n in (10, 11))
        blank = f'<Disk ovf:diskId="blank" ovf:capacity="{3 * GIB}"/></DiskSection>'
        plan = plan_of(vmware(PAIR, more=more).replace('</DiskSection>', blank))
        check([(disk['slot'], disk['size']) for disk in plan['disks'][2:]] == [('blank', 3), ('blank-2', 3)])


def test_refusals():
    with report.test('a disk whose data is incomplete or elsewhere is refused by name'):
        words = cli.write('web.vmx', vmx(['web.vmdk'])), 'web.vmdk', 'web-flat.vmdk', NETWORK
        (cli.folder / 'other').mkdir()
        for why, *lines in (('linked clone of base.vmdk', FLAT, 'parentFileNameHint="base.vmdk"'),
                            ('outside', FLAT.replace('"web', '"../web')), ('outside', FLAT.replace('"web', '"C:\\web')),
                            ('x-flat.vmdk is not among', FLAT.replace('web', 'x')), ('several', FLAT, FLAT),
                            ('shorter', FLAT + ' 1'), ('VMFSRDM', FLAT.replace('VMFS', 'VMFSRDM')),
                            ('damaged', FLAT.replace('VMFS', 'SPARSE')), ('no setting or extent', FLAT, 'R 1 FLAT "x"'),
                            ('encrypted', FLAT, 'encryption.keySafe = "x"'), ('no extent',)):
            cli.write('web.vmdk', vmdk_descriptor(*lines))
            cli.refused(why, *words, cli.write('other/x-flat.vmdk', BOOT))
        qemu_img('create', '-f', 'vmdk', '-b', 'a.vmdk', '-F', 'vmdk', 'a-000001.vmdk')
        for why, text in (('linked clone of a.vmdk', vmx(['a-000001.vmdk'])), ('not among', vmx(['a-000002.vmdk'])),
                          ('suspended', vmx(PAIR, more='checkpoint.vmState = "web.vmss"')),
                          ('encrypted', 'encryption.data = "x"'), ('Line 2', 'memsize = "4"\nnumvcpus = "2')):
            cli.refused(why, cli.write('web.vmx', text), *PAIR, 'a-000001.vmdk', NETWORK)
        check(warns(plan_of(vmx(['/vmfs/volumes/other/a.vmdk'])), 'a.vmdk is taken for /vmfs/volumes/other/a.vmdk'))

    with report.test('a missing description or interface is named as such'):
        cli.refused('have no description', 'web.vmdk', 'web-flat.vmdk')
        words = cli.write('web.vmx', vmx(PAIR, more='ethernet0.present = "FALSE"')), *PAIR
        cli.refused('Import it without a network', *words, NETWORK)
        check(cli.plan(*words, '--network=none')['problems'] == [])

    with report.test('a detached disk is not taken for the live one of the same name'):
        text = vmx(['/vmfs/volumes/new/a.vmdk'], more='scsi0:5.present = "FALSE"\nscsi0:5.fileName = "a.vmdk"')
        cli.refused("choose the disk's file", cli.write('web.vmx', text), 'a.vmdk', NETWORK)
        check(plan_of(text, '--disk=scsi0:0=a.vmdk')['disks'][0]['file'] == 'a.vmdk')

    with report.test('only an import takes a body over 1 MiB, also in chunks'):
        body = b'{"import": {"name": "absent", "files": []}}'
        answer = lab.api.ok(404, 'POST', '/machine-imports/cancel', raw=iter([body.ljust(4 * MIB)]))
        check('No import of absent' in str(answer))
        lab.api.ok(413, 'POST', '//resource_providers', raw=b'', service='placement',
                   headers={'Content-Length': str(MIB + 1), 'Expect': '100-continue'})

    with report.test('a machine that fits no host is refused before the upload'):
        lab.api.ok(200, 'PUT', '/os-quota-sets/' + lab.api.project, {'quota_set': {'cores': -1, 'ram': -1}})
        lab.new_flavor('nowhere', {'trait:CUSTOM_ABSENT': 'required'})
        for why, more, *words in (('room for 99999999 MiB of memory.', 'memsize = 99999999'),
                                  ('room for 4000 vCPUs.', 'numvcpus = 4000'), ('traits', '', '--flavor=nowhere')):
            cli.refused(why, cli.write('web.vmx', vmx(PAIR, more=more)), *PAIR, NETWORK, *words)
            check('Uploading' not in cli.said)

    with report.test('a sparse upload that does not add up, or is not of an import, is refused'):
        fields = {'name': 'runs', 'disk_format': 'raw', 'container_format': 'bare', 'import_decoding': 'identity'}
        image = lab.api.ok(201, 'POST', '//v2/images', fields, service='image')['id']
        headers = {'Content-Type': 'application/vnd.ringstack.sparse', 'Accept': 'application/json'}
        lab.api.ok(400, 'PUT', f'//v2/images/{image}/encoded/file', service='image', headers=headers,
                   raw=struct.pack('>3Q', GIB, GIB, 0))
        lab.api.ok(204, 'PUT', f'//v2/images/{image}/tags/machine-import-runs', service='image')
        for status, *numbers in ((415, 512), (415, 512, 513, 0), (415, 512, 0, 0), (415, 512, 0, 512),
                                 (415, 512, 1, 2 ** 64 - 1), (415, 2 ** 47, 2 ** 47, 0), (415, 512, 512, 0, 0),
                                 (204, GIB, GIB, 0)):
            lab.api.ok(status, 'PUT', f'//v2/images/{image}/encoded/file', service='image',
                       raw=struct.pack(f'>{len(numbers)}Q', *numbers), headers=headers)

    with report.test('a split disk, whose holes would be hashed, is refused for an ordinary image'):
        qemu_img('create', '-f', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse', 'blank.vmdk', '1G')
        extent = (cli.folder / 'blank-s001.vmdk').read_bytes()
        fields['import_decoding'] = f'vmdk-split {GIB // 512} {len(extent) // 512}'
        other = lab.api.ok(201, 'POST', '//v2/images', fields, service='image')['id']
        lab.api.ok(400, 'PUT', f'//v2/images/{other}/encoded/file', service='image', raw=extent,
                   headers={**headers, 'Content-Type': 'application/octet-stream'})

    with report.test('a sparse upload keeps the tag that spares its holes from hashing'):
        lab.api.ok(409, 'DELETE', f'//v2/images/{image}/tags/machine-import-runs', service='image', headers=headers)
        lab.api.ok(409, 'PATCH', '//v2/images/' + image, service='image',
                   raw=b'[{"op": "replace", "path": "/tags", "value": []}]',
                   headers={**headers, 'Content-Type': 'application/openstack-images-v2.1-json-patch'})
        for method in 'PUT', 'DELETE':
            lab.api.ok(204, method, f'//v2/images/{image}/tags/other', service='image')
        check(lab.api.ok(200, 'GET', '//v2/images/' + image, service='image')['tags'] == ['machine-import-runs'])


def test_boot():
    with report.test('a SCSI controller stays if QEMU has it and the firmware boots from it'):
        on_scsi = libvirt(PAIR, more="<controller type='scsi' model='lsisas1078'/>").replace("s='virtio'", "s='scsi'")
        for text, controller, *words in (
                (vmx(PAIR), 'vmpvscsi'), (vmware(PAIR), 'vmpvscsi'), (vmx(PAIR, 'lsisas1068'), 'lsisas1068'),
                (vmware(PAIR).replace('VirtualSCSI', 'lsilogicsas'), 'lsisas1068'), (on_scsi, 'lsisas1078'),
                (proxmox(PAIR, 'scsihw: lsi'), 'lsilogic'), (vmx(PAIR), 'virtio-scsi', '--disk-bus=scsi'),
                (vmx(PAIR, 'lsilogic'), 'sata'), (vmx(PAIR), 'sata', '--firmware=uefi')):
            plan = plan_of(text, *words)
            check({disk['controller'] or disk['bus'] for disk in plan['disks']} == {controller}, text)
            check(warns(plan, 'AHCI') == (controller == 'sata'))

    with report.test('under UEFI, a SCSI controller stays only if another disk is known to boot'):
        more = 'firmware = efi\nscsi1.virtualDev = pvscsi\nscsi1:0.present = TRUE\nscsi1:0.fileName = b.vmdk\n'
        for order, bus in ('', 'sata'), ('bios.hddOrder = "scsi0:0"', 'scsi'):
            plan = plan_of(vmx(PAIR[:1], 'lsisas1068', more=more + order))
            check([disk['bus'] for disk in plan['disks']] == ['sata', bus])

    with report.test('a 32-bit UEFI may stop the boot'):
        for kind in 'EFI', 'EFI32', 'EFI64':
            for text in vmx(PAIR, more='firmware = ' + kind), virtualbox(PAIR, 'uefi').replace('"EFI"', f'"{kind}"'):
                check(warns(plan_of(text), '32-bit') == (kind == 'EFI32'), text)

    with report.test('a boot device that is lost stands apart from the trivia'):
        order = '<Hardware><Boot><Order device="DVD"/><Order device="%s"/><Order device="HardDisk"/></Boot>'
        for device, text in (
                ('hostpci0', proxmox(PAIR, 'hostpci0: 01:00.0\nboot: order=hostpci0;scsi2')),
                ('network', proxmox(PAIR, 'boot: nc')), ('network', libvirt(PAIR, "<boot dev='network'/>")),
                ('<hostdev>', libvirt(PAIR, more="<hostdev><boot order='1'/></hostdev>")),
                ('<kernel>', libvirt(PAIR, '<kernel>/vmlinuz</kernel>')),
                ('ide1:0', vmx(PAIR, more='bios.bootOrder = "cdrom,hdd"')),
                ('Network', virtualbox(PAIR).replace('<Hardware>', order % 'Network'))):
            warning, = plan_of(text)['warnings']
            check(f'boot device {device} is not' in warning and cli.said.count(warning) == 1)
            check('may stop the boot:\n  - ' + warning in cli.said)
        for text in (proxmox(PAIR), libvirt(PAIR, "<boot dev='cdrom'/><boot dev='hd'/><boot dev='network'/>"),
                     virtualbox(PAIR).replace('<Hardware>', order % 'None')):
            check(plan_of(text)['warnings'] == [], text)


def test_variables():
    domain = libvirt(PAIR, "<loader secure='yes' type='pflash'>OVMF.fd</loader><nvram>/nvram/vars.fd</nvram>")
    config = proxmox(PAIR, 'bios: ovmf\nefidisk0: local:100/vars.qcow2,efitype=4m')
    switched_off = ovmf_variables('_4M.ms', 'f0a30bc7-af08-4556-99c4-001009c93a44', SecureBootEnable=b'\0')

    with report.test('UEFI variables say whether Secure Boot is on'):
        for data, firmware in ((ovmf_variables(''), 'uefi'), (switched_off, 'uefi'),
                               (ovmf_variables('_4M.ms', Mine=payload(4, 99 * KIB)), 'secure-boot')):
            qemu_img('convert', '-O', 'qcow2', cli.write('vars.fd', data), 'vars.qcow2')
            for text, file in (domain, 'vars.fd'), (config, 'vars.qcow2'):
                plan = plan_of(text, file)
                check((plan['firmware'], plan['uefi_variables'], plan['warnings']) == (firmware, file, []))

    with report.test('variables that are missing, unfit or damaged are named'):
        check(warns(plan_of(config), 'give 100/vars.qcow2 as the disk efidisk0'))
        plan = plan_of(domain, 'vars.fd', '--firmware=uefi')
        check(warns(plan, 'for another firmware') and not plan['uefi_variables'])
        qemu_img('convert', '-c', '-O', 'qcow2', 'vars.fd', 'packed')
        for file in 'packed', cli.write('zeros', bytes(MIB)), cli.write('short', switched_off[:9999]):
            cli.refused("of OVMF's variables", 'machine', *PAIR, '--disk=nvram=' + file, NETWORK)
        check(plan_of(domain, '--disk=nvram=zeros', '--firmware=bios')['problems'] == [])

    with report.test('the plan offers a choice of variables only where the choice is read'):
        for text, slot in (domain, 'nvram'), (config, 'efidisk0'), (proxmox(PAIR), ''), (vmware(PAIR, 'uefi'), ''):
            check(plan_of(text)['uefi_variables_slot'] == slot)
        check(plan_of(config, '--disk=efidisk0=none', '--firmware=bios')['problems'] == [])
        cli.refused("no disk 'efidisk0'", cli.write('machine', config.replace('ovmf', 'seabios')), *PAIR, NETWORK,
                    '--firmware=secure-boot', '--disk=efidisk0=vars.fd')

    with report.test('the guest starts with its variables'):
        server = cli.run(cli.write('machine', config), *PAIR, 'vars.qcow2', NETWORK)
        file, = Path(cloud.data).rglob(server + '.secure.fd')
        check(payload(4, 99 * KIB) in file.read_bytes())
        lab.delete(server)

    with report.test("the plan says when no host has Microsoft's certificates of 2023"):
        lab.api.call('PUT', '//traits/CUSTOM_SECURE_BOOT_2023', version='1.6', service='placement')
        for trait in [], ['CUSTOM_SECURE_BOOT_2023']:
            before = set_traits(['COMPUTE_SECURITY_UEFI_SECURE_BOOT', *trait])
            check(warns(plan_of(vmware(PAIR, 'secure-boot')), 'no host has them') == (not trait))
            check(not warns(plan_of(vmware(PAIR, 'uefi')), '2023'))
            set_traits(before)


def test_earlier_import():
    words = cli.write('old.conf', proxmox(PAIR, 'scsihw: pvscsi')), *PAIR, NETWORK

    with report.test('a server on SATA, as release 0.4 made it, belongs to the same import'):
        server = cli.run(*words, '--disk-bus=sata')
        lab.says(server, 'a line of the console')
        check(cli.run(*words) == server and warns(cli.plan(*words), 'already made'))
        cli.refused('other files or options', *words, '--disk-bus=virtio')
        lab.delete(server)


def test_disks():
    with report.test('flat and split disks arrive whole and without their holes, and the guest boots on PVSCSI'):
        parts = (payload(1, 64 * KIB) + bytes(33 * MIB) + payload(2, 128 * KIB), bytes(MIB), payload(3, 65 * KIB))
        marks = {at: payload(at % 251, 5000) for at in (7 * MIB - 1, 3 * GIB + 12345, 5 * GIB)}
        with open(cli.folder / 'holes.raw', 'wb') as holes:
            holes.truncate(200 * GIB)
            for at, data in (GIB, bytes(64 * MIB)), *marks.items():
                os.pwrite(holes.fileno(), data, at)
        extents = [sparse_extent(f's{n}', part) for n, part in enumerate(parts)]
        disks = (cli.write('web.vmdk', vmdk_descriptor(FLAT)), cli.write('split.vmdk', vmdk_descriptor(*extents)),
                 cli.write('flat.vmdk', vmdk_descriptor('RW 3 FLAT "F2" 1', 'RW 130 FLAT "f1" 0')), 'holes.raw')
        manifest = cli.write('web.mf', f'SHA256(web-flat.vmdk)= {hashlib.sha256(BOOT).hexdigest()}')
        before = loopback_bytes()
        server = cli.run(*disks, cli.write('web.vmx', vmx(disks)), 'web-flat.vmdk', 's2', 's1', 's0', manifest,
                         cli.write('f1', parts[2]), cli.write('f2', parts[0][:4096]), NETWORK)
        check(loopback_bytes() - before < 32 * MIB)
        lab.says(server, 'a line of the console')
        lab.made.append(server)
        guest, = lab.guests()
        check('pvscsi' in Path(f'/proc/{guest}/cmdline').read_text())
        for device, data in ('/dev/sdb', b''.join(parts)), ('/dev/sdc', parts[0][512:2048] + parts[2]):
            with open_disk(server, device) as disk:
                for at in range(0, len(data), MIB):
                    check(disk.read(at, MIB) == data[at:at + MIB].ljust(MIB, b'\0'), at)
        with open_disk(server, '/dev/sdd', 200) as disk:
            for at, data in marks.items():
                check(disk.read(at - at % MIB, 2 * MIB) == (bytes(at % MIB) + data).ljust(2 * MIB, b'\0'))
        lab.delete(server)

    with report.test('the eighth disk gets another controller, when it is attached and at the next start'):
        lab.api.ok(200, 'PUT', f'//v3/{lab.api.project}/os-quota-sets/{lab.api.project}',
                   {'quota_set': {'volumes': -1}}, service='volume')
        disks = [cli.write(f'{n}.raw', BOOT) for n in range(7)]
        server = cli.run(cli.write('web.vmx', vmx(disks, 'lsisas1068')), *disks, NETWORK)
        lab.made.append(server)
        lab.says(server, 'a line of the console')
        volume = lab.new_volume()
        check(lab.attach(server, volume)['device'] == '/dev/sdh')
        lab.volume(volume, 'in-use')
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
        guest, = lab.guests()
        check(Path(f'/proc/{guest}/cmdline').read_text().count('mptsas1068') == 2)
        lab.delete(server)

    with report.test('a sparse extent that is cut off makes no server'):
        os.truncate(cli.folder / 's2', (cli.folder / 's2').stat().st_size - 64 * KIB)
        cli.refused('extent 3 of the disk is truncated', cli.write('web.vmx', vmx(['split.vmdk'])), 'split.vmdk',
                    's0', 's1', 's2', NETWORK)


take_own_loopback()
report = Report()
with Cloud() as cloud:
    cli = Importer(cloud, cloud.dir)
    lab = ServerLab(cloud, cli.folder / cli.write('web-flat.vmdk', BOOT))
    lab.api.RANKS['placement'] = 6
    for name in PAIR:
        qemu_img('convert', '-f', 'raw', '-O', 'vmdk', 'web-flat.vmdk', name)
    test_descriptions()
    test_large_plans()
    test_refusals()
    test_boot()
    test_variables()
    test_earlier_import()
    test_disks()
report.exit()
