"""One machine in the forms of VMware, VirtualBox, libvirt and Proxmox VE, and `ringstack import`.

The machine has two CPUs, two disks and an interface."""
import hashlib
import io
import json
import struct
import subprocess
import tarfile
import uuid
from pathlib import Path

from testkit.cloud import PASSWORD, PROGRAM, check
from testkit.keystone import host_of

MAC = '00:50:56:8a:12:34'
CIM = 'http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_'
STREAM = 'http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized'


def item(kind, instance, more='', **fields):
    fields = {'ElementName': f'device {instance}', 'InstanceID': instance, 'ResourceType': kind, **fields}
    return '<Item>%s%s</Item>\n' % (''.join(f'<rasd:{k}>{v}</rasd:{k}>' for k, v in sorted(fields.items())), more)


def envelope(files, file_attributes, capacity, system):
    return f'''<?xml version="1.0"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:rasd="{CIM}ResourceAllocationSettingData" xmlns:vmw="http://www.vmware.com/schema/ovf"
  xmlns:vbox="http://www.virtualbox.org/ovf/machine">
<References>
  <File ovf:id="file1" ovf:href="{files[0]}" {file_attributes}/>
  <File ovf:id="file2" ovf:href="{files[1]}" {file_attributes}/>
</References>
<DiskSection><Info>Disks</Info>
  <Disk ovf:diskId="vmdisk2" ovf:fileRef="file2" ovf:format="{STREAM}" {capacity}/>
  <Disk ovf:diskId="vmdisk1" ovf:fileRef="file1" ovf:format="{STREAM}" {capacity}/>
</DiskSection>
<VirtualSystem ovf:id="web"><Info>A machine</Info>{system}</VirtualSystem>
</Envelope>
'''


def vmware(files, firmware='bios', ram=128, file_attributes='', more=''):
    secure = str(firmware == 'secure-boot').lower()
    return envelope(files, file_attributes, 'ovf:capacity="1" ovf:capacityAllocationUnits="byte * 2^30"', f'''
<Name>web</Name><OperatingSystemSection ovf:id="96" vmw:osType="debian11_64Guest"/>
<VirtualHardwareSection>
{item(3, 1, '<vmw:CoresPerSocket ovf:required="false">2</vmw:CoresPerSocket>', VirtualQuantity=2)}
{item(4, 2, AllocationUnits='byte * 2^20', VirtualQuantity=ram)}
{item(6, 3, Address=0, ResourceSubType='VirtualSCSI')}
{item(17, 4, AddressOnParent=0, Parent=3, HostResource='ovf:/disk/vmdisk1')}
{item(17, 5, AddressOnParent=2, Parent=3, HostResource='ovf:/disk/vmdisk2')}
{item(10, 6, Address=MAC, Connection='VM Network', ResourceSubType='VmxNet3')}
{item(1, 7, ElementName='VMCI device', ResourceSubType='vmware.vmci')}{more}
<vmw:Config ovf:required="false" vmw:key="firmware" vmw:value="{'bios' if firmware == 'bios' else 'efi'}"/>
<vmw:Config ovf:required="false" vmw:key="bootOptions.efiSecureBootEnabled" vmw:value="{secure}"/>
</VirtualHardwareSection>''')


def vmx(files, controller='pvscsi', ram=128, more=''):
    disks = ''.join(f'scsi0:{n}.present = "TRUE"\nscsi0:{n}.fileName = "{file}"\n' for n, file in enumerate(files))
    return f'''.encoding = "UTF-8"
config.version = "8"
displayName = "web"
guestOS = "debian12-64"
guestinfo.password = "hush"
numvcpus = "2"
memSize = "{ram}"
scsi0.present = "TRUE"
scsi0.virtualDev = "{controller}"
{disks}ide1:0.present = "TRUE"
ide1:0.deviceType = "cdrom-image"
ide1:0.fileName = "/isos/debian.iso"
ethernet0.present = "TRUE"
ethernet0.virtualDev = "vmxnet3"
ethernet0.networkName = "VM Network"
ethernet0.addressType = "generated"
ethernet0.generatedAddress = "{MAC}"
sound.present = "TRUE"
{more}
'''


def vmdk_descriptor(*extents):
    return '# Disk DescriptorFile\nversion=1\nCID=12abcd\nparentCID=ffffffff\ncreateType="vmfs"\n' + '\n'.join(extents)


def virtualbox(files, firmware='bios', ram=128):
    """Under BIOS, the disks are on IDE."""
    bios = firmware == 'bios'
    return envelope(files, '', 'ovf:capacity="1073741824"', f'''
<OperatingSystemSection ovf:id="96"><vbox:OSType ovf:required="false">Debian_64</vbox:OSType></OperatingSystemSection>
<VirtualHardwareSection>
{item(3, 1, VirtualQuantity=2)}
{item(4, 2, AllocationUnits='MegaBytes', VirtualQuantity=ram)}
{item(5 if bios else 20, 3, Address=0, ResourceSubType='PIIX4' if bios else 'AHCI')}
{item(35, 4, ElementName='sound', ResourceSubType='ensoniq1371')}
{item(17, 5, AddressOnParent=0, Parent=3, HostResource='/disk/vmdisk1')}
{item(17, 6, AddressOnParent=1, Parent=3, HostResource='/disk/vmdisk2')}
{item(10, 7, Connection='NAT', ResourceSubType='E1000')}
</VirtualHardwareSection>
<vbox:Machine ovf:required="false" version="1.19-linux" name="web"><Hardware>
{'' if bios else '<Firmware type="EFI"/>'}
<Network><Adapter slot="0" MACAddress="080027000001"/>
<Adapter slot="1" enabled="true" MACAddress="{MAC.replace(':', '').upper()}" type="82540EM"><NAT/></Adapter></Network>
</Hardware></vbox:Machine>''')


def libvirt(files, os='', more=''):
    return f'''<domain type='kvm'><name>web</name><memory unit='KiB'>131072</memory><vcpu current='2'>4</vcpu>
<os><type arch='x86_64' machine='pc-q35-7.2'>hvm</type>{os}</os>
<devices>
<disk type='volume'><source pool='default' volume='{files[1]}'/><target dev='vdb' bus='virtio'/></disk>
<disk type='file' device='disk'><source file='/images/{files[0]}'/><target dev='vda' bus='virtio'/></disk>
<disk type='file' device='cdrom'><target dev='sda' bus='sata'/></disk>
<interface type='network'><mac address='{MAC}'/><source network='default'/><model type='virtio'/></interface>
<sound model='ich9'/>{more}
</devices></domain>
'''


def proxmox(files, more=''):
    return f'''#The web server
boot: order=ide2;scsi2;net0
cipassword: hush
cores: 2
ide2: local-lvm:vm-100-cloudinit,media=cdrom
memory: 128
name: web
net0: virtio={MAC.upper()},bridge=vmbr0,firewall=1,tag=20
scsi10: local:100/{files[1]},size=1M
scsi2: local-lvm:{files[0]},iothread=1,size=1M
scsihw: virtio-scsi-single
{more}
[before]
memory: 64
scsi3: local-lvm:vm-100-disk-9,size=1G
'''


def ovmf_variables(template, vendor='8be4df61-93ca-11d2-aa0d-00e098032b8c', **variables):
    """A copy of one of OVMF's templates, in which these are set."""
    data, at = bytearray(Path(f'/usr/share/OVMF/OVMF_VARS{template}.fd').read_bytes()), 100
    while data[at:at + 2] == b'\xaa\x55':
        name_size, size = struct.unpack_from('<II', data, at + 36)
        if data[at + 60:at + 58 + name_size].decode('utf-16le') in variables:
            data[at + 2] = 0x3c
        at += (63 + name_size + size) & ~3
    for name, value in variables.items():
        wide = (name + '\0').encode('utf-16le')
        entry = struct.pack('<HHI28xII', 0x55aa, 0x3f, 7, len(wide), len(value)) + uuid.UUID(vendor).bytes_le
        entry += wide + value
        data[at:at + len(entry)] = entry
        at += (len(entry) + 3) & ~3
    return bytes(data)


def converted(raw, kind='vmdk', options='subformat=streamOptimized'):
    out = Path(f'{raw}.converted')
    subprocess.run(['qemu-img', 'convert', '-f', 'raw', '-O', kind, '-o', options, raw, out], check=True)
    data = out.read_bytes()
    out.unlink()
    return data


def ova(descriptor, disks, digest='SHA256', stored=None):
    """'stored' replaces files after the manifest is made. The manifest has the form and place of the writer's."""
    files = {'web.ovf': descriptor.encode(), **disks}
    gap = ' ' if '<vbox:Machine' in descriptor else ''
    lines = (f'{digest}{gap}({name}){gap}= {hashlib.new(digest, data).hexdigest()}\n' for name, data in files.items())
    members = list({**files, **(stored or {})}.items())
    members.insert(len(members) if gap else 1, ('web.mf', ''.join(lines).encode()))
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode='w', format=tarfile.USTAR_FORMAT) as archive:
        for name, data in members:
            info = tarfile.TarInfo(name)
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))
    return out.getvalue()


class Importer:
    """Runs the command in a folder."""

    def __init__(self, cloud, folder, user='admin', password=PASSWORD):
        self.folder = Path(folder)
        self.env = {'OS_AUTH_URL': f'http://{host_of(cloud)}:{cloud.base}/v3', 'OS_USERNAME': user,
                    'OS_PASSWORD': password, 'OS_PROJECT_NAME': user}

    def write(self, name, data):
        (self.folder / name).write_bytes(data.encode() if isinstance(data, str) else data)
        return name

    def start(self, *words, **options):
        return subprocess.Popen([PROGRAM, 'import', '--json', *words], cwd=self.folder, env=self.env, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)

    def finish(self, process, status=0):
        try:
            out, self.said = process.communicate(timeout=900)
        finally:
            process.kill()
        check(process.returncode == status, self.said)
        return json.loads(out or 'null')

    def plan(self, *words):
        return self.finish(self.start('--dry-run', *words))

    def run(self, *words):
        return self.finish(self.start('--yes', *words)).get('server_id')

    def refused(self, why, *words):
        self.finish(self.start('--yes', *words), 1)
        check(why in self.said, self.said)
