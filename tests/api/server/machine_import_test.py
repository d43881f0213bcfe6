#!/usr/bin/env tests/python
"""`ringstack import`: the plan for each format, refusals, interruptions, and the server with its disks."""
import base64
import gzip
import os
import re
from pathlib import Path

from testkit import guest_vm
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.exports import MAC, Importer, converted, item, libvirt, ova, proxmox, virtualbox, vmware
from testkit.nbd_client import Disk
from testkit.nova import demo_of
from testkit.personas import Keystone
from testkit.server_lab import ServerLab

MIB = 1 << 20
DISKS = guest_vm.small_image(), payload(1, MIB) + bytes(6 * MIB) + payload(2, MIB)
VMDKS, FILES, NETWORK = ('web-disk1.vmdk', 'web disk2.vmdk'), ('boot', 'data.qcow2'), '--network=n'


def uploads(field='status'):
    images = lab.api.ok(200, 'GET', '//v2/images', service='image')['images']
    return sorted(image[field] for image in images if image['name'].startswith('Import of'))


def column(plan, name):
    return [disk[name] for disk in plan['disks']]


def noted(plan, text):
    return any(text in note for note in plan['notes'])


def check_server(server, disks=DISKS, prefix='sd', **properties):
    """Deletes the server, too."""
    lab.says(server, 'a line of the console')
    flavor = lab.api.ok(200, 'GET', '/servers/' + server, version='2.60')['server']['flavor']
    check((flavor['vcpus'], flavor['ram']) == (2, 128))
    port, = lab.api.ok(200, 'GET', f'/servers/{server}/os-interface')['interfaceAttachments']
    check((port['mac_addr'], port['net_id']) == (MAC, lab.network))
    attached = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    volumes = {a['device']: a['volumeId'] for a in attached}
    check(len(volumes) == len(disks) and uploads() == [])
    boot = lab.api.ok(200, 'GET', f'//v3/{lab.api.project}/volumes/' + volumes[f'/dev/{prefix}a'], service='volume')
    check({name: boot['volume']['volume_image_metadata'].get(name) for name in properties} == properties)
    for letter, data in zip('abcde', disks):
        with Disk(cloud.base + 9, lab.new_volume(source_volid=volumes[f'/dev/{prefix}{letter}'])) as disk:
            check(disk.read(0, len(data) + 4096) == data + bytes(4096))
    lab.delete(server)


def test_plans():
    with report.test('each format gives the same machine, and names what is lost'):
        for name, text, files, network, bus, model, lost in (
                ('a.ovf', vmware(VMDKS), VMDKS, 'VM Network', 'scsi', 'vmxnet3', 'VMCI'),
                ('a.ovf', virtualbox(VMDKS).encode('utf-16'), VMDKS, 'NAT', 'ide', 'e1000', 'sound'),
                ('a.xml', libvirt(FILES), FILES, 'default', 'virtio', 'virtio', 'cdrom drive sda'),
                ('a.conf', proxmox(FILES).replace('\n', '\r\n'), FILES, 'vmbr0.20', 'scsi', 'virtio', 'firewall=1')):
            plan = cli.plan(*reversed(files), cli.write(name, text), f'--network={network}=n')
            check([plan[key] for key in ('name', 'vcpus', 'ram', 'firmware')] == ['web', 2, 128, 'bios'])
            check((column(plan, 'file'), column(plan, 'bus'), column(plan, 'size')) == ([*files], [bus] * 2, [1, 1]))
            check([(i['mac_address'], i['model']) for i in plan['interfaces']] == [(MAC, model)])
            check(noted(plan, lost) and 'hush' not in cli.said, plan)
        cli.finish(cli.start('a.conf', *FILES, NETWORK), 1)
        check('--yes' in cli.said and uploads() == [])

    with report.test('firmware and TPM'):
        loader = "<loader secure='yes' type='pflash'>OVMF_CODE.secboot.fd</loader><nvram template='OVMF_VARS%s.fd'/>"
        ovmf = 'bios: ovmf\nefidisk0: local:1,efitype=4m,pre-enrolled-keys=%d\ntpmstate0: local:2,version=v2.0'
        for text, *expected in (
                (vmware(VMDKS, 'secure-boot', more=item(1, 9, ResourceSubType='vmware.vtpm')), 'secure-boot', '2.0'),
                (vmware(VMDKS, 'uefi'), 'uefi', ''), (virtualbox(VMDKS, 'uefi'), 'uefi', ''),
                (libvirt(VMDKS, loader % '.ms', '<tpm/>'), 'secure-boot', '2.0'),
                (libvirt(VMDKS, loader % ''), 'uefi', ''),
                (proxmox(VMDKS, ovmf % 1), 'secure-boot', '2.0'), (proxmox(VMDKS, ovmf % 0), 'uefi', '2.0')):
            plan = cli.plan(cli.write('machine', text), *VMDKS, NETWORK)
            check([plan['firmware'], plan['tpm']] == expected, text)

    with report.test('the boot disk comes first, and the user chooses among files of one name'):
        plan = cli.plan(cli.write('b.conf', proxmox(FILES, 'boot: order=scsi10;scsi2')), *FILES, NETWORK)
        check(column(plan, 'slot') == ['scsi10', 'scsi2'] and noted(plan, 'place of disk scsi10'))
        cli.refused('several files or disks', cli.write('b.conf', proxmox(['boot', 'boot'])), 'boot', NETWORK)
        check(column(cli.plan('b.conf', 'boot', '--disk=scsi10=data.qcow2', NETWORK), 'file') == [*FILES])


def test_details():
    def plan_of(text, *words):
        return cli.plan(cli.write('machine', text), *VMDKS, *words, NETWORK)

    with report.test('a file that may be an old copy or a base is taken only when it is chosen'):
        overlay = "/images/boot.qcow2'/><backingStore><source file='/base/boot.img'/></backingStore>"
        for text, slot, *more in ((proxmox(FILES, 'unused0: old:boot'), 'scsi2'),
                                  (proxmox(FILES, 'efidisk0: other:100/data.qcow2'), 'scsi10'),
                                  (proxmox(FILES, 'sata1: other:boot'), 'scsi2', '--disk=sata1=none'),
                                  (libvirt(FILES).replace("/images/boot'/>", overlay), 'vda')):
            words = cli.write('machine', text), *FILES, *more, NETWORK
            cli.refused('could also be', *words)
            check(column(cli.plan(*words, f'--disk={slot}={FILES[slot == "scsi10"]}'), 'file')[:2] == [*FILES])

    with report.test('a disk on btrfs, and one with cloudinit in its name'):
        (cli.folder / 'my-cloudinit').mkdir()
        file = cli.write('my-cloudinit/disk.raw', DISKS[0])
        text = proxmox([VMDKS[0], 'my-cloudinit.raw'], 'ide0: local:100/vm-100-cloudinit.qcow2')
        plan = plan_of(text.replace('[before]', '[special:cloudinit]'), file)
        check(column(plan, 'file') == [VMDKS[0], file] and not noted(plan, 'Snapshots'))

    with report.test('a VHD that was converted to a raw file is read as one'):
        text = libvirt(['old.vhd', VMDKS[1]]).replace('<source file', "<driver type='vpc'/><source file")
        check(column(plan_of(text, cli.write('old.raw', DISKS[0])), 'size') == [1, 1])

    with report.test('separate networks stay separate'):
        for text, network in (
                (libvirt(VMDKS).replace("network='default'", "network='ovs' portgroup='dmz'"), 'ovs.dmz'),
                (libvirt(VMDKS).replace('<model', "<vlan><tag id='7'/></vlan><model"), 'default.7'),
                (virtualbox(VMDKS).replace('<NAT/>', '<NATNetwork name="lab"/>'), 'NAT.lab')):
            check(plan_of(text)['interfaces'][0]['source_network'] == network)

    with report.test('guesses and small losses are named'):
        more = '<currentMemory>1024</currentMemory><features><kvm/></features><os>'
        for text, *notes in (
                (libvirt(VMDKS, "<loader secure='yes'>OVMF_CODE.secboot.fd</loader>"), 'guest is not signed'),
                (libvirt(VMDKS).replace('<os>', more), '<currentMemory>', '<kvm>'),
                (proxmox(VMDKS, 'unused0: old:x'), 'unused0 (old:x)', "machine's notes", 'Snapshots'),
                (virtualbox(VMDKS), 'clock'), (vmware(VMDKS, 'uefi'), 'AHCI', 'exact size of disk vmdisk1')):
            plan = plan_of(text)
            check(all(noted(plan, note) for note in notes), plan)
        check(noted(plan_of(vmware(VMDKS), cli.write('empty.mf', '\n')), 'checksum of machine'))

    with report.test('the limits hold together, and a disk that is left out takes no place on IDE'):
        quotas = f'//v3/{lab.api.project}/os-quota-sets/{lab.api.project}'
        lab.api.ok(200, 'PUT', quotas, {'quota_set': {'volumes': 26}}, service='volume')
        files = [cli.write(f'part{n}', bytes(16384)) for n in range(252)]
        text = ''.join(f'ide{n}: local:part{n}\n' for n in range(26)) + 'net0: e1000\n'
        plan = plan_of(text.ljust(2 << 20), *files, cli.write('empty.mf', '\n' * 65536), '--disk=ide1=none')
        check(column(plan, 'bus')[4:6] == ['ide', 'sata'] and noted(plan, 'Further files'))


def test_refusals():
    with report.test('what cannot work is refused before any upload'):
        good = vmware(VMDKS)
        for why, data in (('does not match the manifest', ova(good, streams, stored={'web.ovf': good.encode() + b' '})),
                          ('truncated', ova(good, streams)[:MIB]),
                          ('not among the files', ova(good, {})),
                          ('compressed as a whole', gzip.compress(ova(good, {}))),
                          ('not of the format', ova(good, dict(zip(VMDKS, DISKS)))),
                          ('all its data in itself', ova(good, dict.fromkeys(VMDKS, b'# Disk DescriptorFile\n'))),
                          ('exactly one machine', good.replace('</Envelope>', '<VirtualSystem/></Envelope>')),
                          ('machine is empty', ''),
                          ('DTD', '<!DOCTYPE a [<!ENTITY b "c">]><domain/>'),
                          ('x86', libvirt(FILES).replace('x86_64', 'aarch64')),
                          ('not among the files', libvirt(VMDKS).replace('/images', cloud.dir)),
                          ('the description says', proxmox(FILES).replace('=1M', '=0.5G')),
                          ('the description says', proxmox(FILES).replace('qcow2,size=1M', 'qcow2,size=1G')),
                          ('shorter than', vmware(FILES[::-1], file_attributes='ovf:size="99999999"')),
                          ('not supported', libvirt(FILES).replace('<source file', "<driver type='qed'/><source file")),
                          ('a slice', libvirt(FILES).replace("/boot'/>", "/boot'><slices/></source>")),
                          ('hibernated', proxmox(FILES, 'vmstate: local:state')),
                          ("'2 GB' of memory", proxmox(FILES, 'memory: 2 GB')),
                          ('container', 'arch: amd64\nrootfs: local:1\n'),
                          ('Quota exceeded for ram', proxmox(FILES, 'memory: 99999999'))):
            cli.refused(why, cli.write('machine', data), *FILES, NETWORK)
        for why, *options in (('Choose a network',), ('could not be found', '--network=a&b'),
                              ("no interface or network 'x'", NETWORK, '--network=x=n'),
                              ("no disk 'x'", NETWORK, '--disk=x=none'), ('Flavor x', NETWORK, '--flavor=x'),
                              ('Secure Boot', NETWORK, '--firmware=secure-boot', '--disk-bus=ide')):
            cli.refused(why, 'a.conf', *FILES, *options)
        check(uploads() == [])

    with report.test('an archive or a disk of another format does not pass for a raw disk'):
        for data in (*(converted(raws[1], kind, 'cluster_size=64K') for kind in ('qed', 'parallels')),
                     gzip.compress(ova(good, {}))):
            cli.refused('unpack or convert', 'a.conf', *FILES, '--disk=scsi10=' + cli.write('foreign', data), NETWORK)
        packed = cli.write('packed.raw.gz', gzip.compress(ova(good, {})))
        cli.refused('unpack or convert', 'a.conf', *FILES, '--disk=scsi10=' + packed, NETWORK)

    with report.test('the plan heeds the quotas of ports and images'):
        quotas, keystone = '//v2.0/quotas/' + lab.api.project, Keystone(cloud)
        lab.api.ok(200, 'PUT', quotas, {'quota': {'port': 0}}, service='network')
        glance = keystone.ok(200, 'GET', '/v3/services?name=glance')['services'][0]['id']
        limits = [{'service_id': glance, 'resource_name': name, 'default_limit': 2}
                  for name in ('image_count_total', 'image_size_total')]
        limits = keystone.ok(201, 'POST', '/v3/registered_limits', {'registered_limits': limits})['registered_limits']
        cli.refused('exceeded for ports', 'a.conf', *FILES, NETWORK)
        lab.api.ok(204, 'DELETE', quotas, service='network')
        for limit in limits:
            keystone.ok(204, 'DELETE', '/v3/registered_limits/' + limit['id'])
        check(all(limit['resource_name'] in cli.said for limit in limits) and uploads() == [])

    with report.test('a blank disk keeps its size and place in the boot order, within the quota for one volume'):
        blank = item(17, 9, AddressOnParent=1, Parent=3, VirtualQuantity=3, AllocationUnits='byte * 2^30')
        order = '<vmw:BootOrderSection vmw:instanceId="5" vmw:type="disk"/></VirtualSystem>'
        words = cli.write('c.ovf', vmware(VMDKS, more=blank).replace('</VirtualSystem>', order)), *VMDKS, NETWORK
        plan = cli.plan(*words)
        check((column(plan, 'slot'), column(plan, 'size')) == (['vmdisk2', 'vmdisk1', 'item9'], [1, 1, 3]))
        quotas = f'//v3/{lab.api.project}/os-quota-sets/{lab.api.project}'
        lab.api.ok(200, 'PUT', quotas, {'quota_set': {'per_volume_gigabytes': 2}}, service='volume')
        cli.refused('exceeded for per_volume_gigabytes', *words)
        lab.api.ok(200, 'PUT', quotas, {'quota_set': {'per_volume_gigabytes': -1}}, service='volume')
        check(uploads() == [])

    with report.test('a gzipped disk of the wrong size makes no server, and a deactivated upload is kept'):
        words = 'b.conf', cli.write('boot.gz', gzip.compress(DISKS[0])), '--name=web'
        for why, size in ('a volume holds up to', '65T'), ('the description says', '2M'):
            cli.write('b.conf', 'sata0: local:boot,size=' + size)
            cli.refused(why, *words)
        lab.api.ok(204, 'POST', f'//v2/images/{uploads("id")[0]}/actions/deactivate', service='image')
        cli.write('b.conf', 'sata0: local:boot')
        cli.refused('is deactivated', *words)
        check(uploads() == ['deactivated'])
        cli.run('--cancel', *words)

    with report.test('a server that is deleted during its import is not made again'):
        files = [{'name': name, 'size': len(data), 'modified': 1,
                  'pieces': [{'offset': 0, 'size': len(data), 'data': base64.b64encode(data).decode()}]}
                 for name, data in (('web.conf', b'sata0: local:boot'), ('boot', bytes(512)))]
        answer = lab.api.ok(409, 'POST', '/machine-imports/run', {'import': {'files': files, 'server_id': 'gone'}})
        check('was deleted' in str(answer) and uploads() == [])

    with report.test('a damaged disk stops the import, and --cancel deletes the uploads'):
        name, packed = VMDKS[1], gzip.compress(streams[VMDKS[1]], 1)
        vdi = converted(raws[1], 'vdi', 'static=off')
        for why, data in (('file is truncated', ova(good, {**streams, name: vdi[:-1]})),
                          ('match the manifest', ova(good, streams, stored={name: streams[name][:-1] + b'x'})),
                          ('gzip data is truncated', ova(good, {**streams, name: packed[:-4]})),
                          ('gzip data is damaged', ova(good, {**streams, name: packed[:-8] + bytes(8)}))):
            cli.refused(why, cli.write('bad.ova', data), NETWORK)
            check(uploads() == ['active', 'queued'])
            member.refused('No import', '--cancel', '--name=web')
            cli.run('--cancel', 'bad.ova')
            check(uploads() == [])


def test_servers():
    with report.test('two clients make one server of an OVA with gzipped, chunked and blank disks'):
        chunks = {}
        for name, data in streams.items():
            packed = gzip.compress(data[:999], 1) + gzip.compress(data[999:], 1)
            chunks.update({f'{name}.gz.{at // MIB:09}': packed[at:at + MIB] for at in range(0, len(packed), MIB)})
        descriptor = vmware([name.replace(' ', '%20') + '.gz' for name in VMDKS],
                            file_attributes=f'ovf:compression="gzip" ovf:chunkSize="{MIB}"',
                            more=item(17, 9, AddressOnParent=1, Parent=3, VirtualQuantity=MIB))
        cli.write('web.ova', ova(descriptor, chunks, 'SHA1'))
        lab.api.ok(200, 'PUT', '/os-quota-sets/' + lab.api.project, {'quota_set': {'cores': -1}})
        lab.new_flavor('nowhere', {'resources:VCPU': '1'}, vcpus=1000)   # Only QEMU refuses it.
        cli.refused('could not be built', 'web.ova', NETWORK, '--flavor=nowhere')
        lab.delete(re.search(r'Server (\S+) could not', cli.said)[1])
        clients = [cli.start('--yes', 'web.ova', NETWORK) for _ in range(2)]
        server, = {cli.finish(client)['server_id'] for client in clients}
        check('Uploading' not in cli.said and cli.run('web.ova', NETWORK) == server)
        check('imported already' in cli.finish(cli.start('--yes', 'web.ova', NETWORK))['message'])
        check(len(lab.api.ok(200, 'GET', '/servers')['servers']) == 1)
        cli.refused('other files or options', 'web.ova', NETWORK, '--disk-bus=virtio')
        cli.refused('is in use', 'web.ova', NETWORK, '--name=twin')
        check_server(server, (DISKS[0], bytes(MIB), DISKS[1]), hw_cpu_cores='2', hw_vif_model='vmxnet3')

    with report.test('an import resumes after a crash, and uploads a changed file again'):
        with open(cli.folder / 'data.raw', 'wb') as endless:
            endless.write(gzip.compress(DISKS[1]))   # The holes of a gzip file are uploaded.
            endless.truncate(100 << 30)
        words = 'a.xml', 'boot', 'data.raw', NETWORK
        client = cli.start('--yes', *words)
        until(uploads, lambda: uploads() == ['active', 'saving'], 60)
        os.utime(cli.folder / 'boot')
        cli.finish(client, 1)
        check('boot has changed during the import' in cli.said)
        cli.run('--cancel', *words)
        check(lab.api.ok(200, 'GET', '//v2.0/ports?mac_address=' + MAC, service='network')['ports'],
              "the earlier import's port stays")
        client = cli.start('--yes', *words)
        until(uploads, lambda: uploads() == ['active', 'saving'], 60)
        lab.restart()
        cli.finish(client, 1)
        client = cli.start('--yes', *words)
        until(uploads, lambda: uploads() == ['active', 'saving'], 60)
        cli.write('data.raw', DISKS[1])
        cli.finish(client, 1)
        check('has changed during the import' in cli.said)
        server = cli.run(*words)
        check('Uploading disk vda' not in cli.said and 'Uploading disk vdb' in cli.said and '100%' in cli.said)
        before = (cli.folder / 'data.raw').stat()
        cli.write('data.raw', DISKS[1][::-1])
        os.utime(cli.folder / 'data.raw', ns=(before.st_atime_ns, before.st_mtime_ns))
        cli.refused('other files or options', *words)
        check_server(server, prefix='vd')

    with report.test("VirtualBox's CPUs are the cores of one socket, and a Windows guest is marked as one"):
        machine = virtualbox(VMDKS).replace('Debian_64', 'Windows10_64').replace('Quantity>2<', 'Quantity>3<')
        server = cli.run(cli.write('c.ovf', machine), *VMDKS, NETWORK, '--flavor=imported-2c-128m')
        check_server(server, hw_cpu_cores='2', hw_cpu_threads='1', hw_vif_model='e1000', os_type='windows')

    with report.test('the other formats keep their last bytes'):
        files = {'d1.vdi': converted(raws[1], 'vdi', 'static=off'),
                 'd2.vhd': converted(raws[1], 'vpc', 'force_size=on'),
                 'd3.vhd.gz': gzip.compress(converted(raws[1], 'vpc', 'subformat=fixed'), 1),
                 'd4.vhdx': converted(raws[1], 'vhdx', 'block_size=1M')}
        text = proxmox(['boot', 'd4'], ''.join(f'scsi{n + 2}: local:d{n},size=8M\n' for n in (1, 2, 3)))
        server = cli.run(cli.write('b.conf', text), 'boot', *(cli.write(*pair) for pair in files.items()), NETWORK)
        check_server(server, (DISKS[0], *[DISKS[1]] * 4))

    with report.test("a member gets the next larger flavor, and no MAC address on another project's network"):
        member.refused('could not be found', 'a.conf', *FILES, '--network', lab.network)
        lab.api.ok(200, 'PUT', '//v2.0/networks/' + lab.network, {'network': {'shared': True}}, service='network')
        lab.new_flavor('larger', vcpus=2, ram=192)
        plan = member.plan('a.conf', *FILES, NETWORK)
        check(plan['flavor'] == 'larger' and noted(plan, '128 MiB') and noted(plan, 'MAC address of nic1'), plan)
        server = member.run('a.conf', *FILES, NETWORK)
        check(lab.show(server)['tenant_id'] == demo_of(cloud).project)
        lab.says(server, 'a line of the console')
        lab.delete(server)


report = Report()
with Cloud() as cloud:
    cli = Importer(cloud, cloud.dir)
    password = re.search(r"OS_PASSWORD='?([^'\n]+)", Path(cloud.data, 'openrc-demo').read_text())[1]
    member = Importer(cloud, cloud.dir, 'demo', password)
    raws = [cli.folder / cli.write(name, data) for name, data in zip(('boot', 'second'), DISKS)]
    lab = ServerLab(cloud, raws[0])
    streams = {name: converted(raw) for name, raw in zip(VMDKS, raws)}
    for pair in *streams.items(), ('data.qcow2', converted(raws[1], 'qcow2', 'compat=1.1')):
        cli.write(*pair)
    test_plans()
    test_details()
    test_refusals()
    test_servers()
report.exit()
