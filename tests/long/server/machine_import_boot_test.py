#!/usr/bin/env tests/python
"""A Debian that can boot only with its SCSI controller or its UEFI variables is imported, and boots.

Arguments pick cases: a driver, "uefi" or "secure-boot"."""
import json
import struct
import subprocess
import sys
import uuid

from testkit import images
from testkit.cloud import Cloud, Report, check, md5, payload
from testkit.exports import MAC, Importer, libvirt, ovmf_variables, proxmox, vmx
from testkit.server_lab import ServerLab

RAM, FILE, DISKS, BOOT_S = 512, payload(1, 4 << 20), ('root.vmdk', 'data.vmdk'), 900
ROOT = f'root.raw?offset={32 << 20}'
MACHINES = {'vmw_pvscsi': vmx(DISKS, 'pvscsi', RAM), 'mptsas': vmx(DISKS, 'lsisas1068', RAM),
            'megaraid_sas': proxmox(DISKS, f'scsihw: megasas\nmemory: {RAM}'),
            'sym53c8xx': proxmox(DISKS, f'scsihw: lsi\nmemory: {RAM}')}


def run(*words, **options):
    return subprocess.check_output(words, cwd=cloud.dir, text=True, **options)


def use_only(driver):
    """Has GRUB load the initramfs of this driver."""
    read = 'debugfs', '-R', 'cat /boot/grub/grub.cfg', ROOT
    menu = run(*read).split(' initrd ')[0] + f' initrd /boot/initrd.{driver}\n}}\n'
    cli.write('grub.cfg', menu)
    run('debugfs', '-w', '-f', '-', ROOT, input='cd /boot/grub\nrm grub.cfg\nwrite grub.cfg grub.cfg\n')
    check(run(*read) == menu)


def hide_loader():
    """Moves the boot loader to where no firmware looks, and returns the entry that an installer would write."""
    esp = '-i', 'root.raw@@2M'
    run('mmd', *esp, '::EFI/own')
    run('mmove', *esp, '::EFI/debian/*.efi', '::EFI/own')
    part = json.loads(run('sfdisk', '--json', 'root.raw'))['partitiontable']['partitions'][1]
    file = '\\EFI\\own\\shimx64.efi\0'.encode('utf-16le')
    path = struct.pack('<BBHIQQ16sBB', 4, 1, 42, 2, part['start'], part['size'], uuid.UUID(part['uuid']).bytes_le, 2, 2)
    path += struct.pack('<BBH', 4, 4, 4 + len(file)) + file + b'\x7f\xff\4\0'
    return struct.pack('<IH', 1, len(path)) + 'own\0'.encode('utf-16le') + path


def picked(cases):
    return [case for case in cases if case in sys.argv or len(sys.argv) == 1]


def check_guest(firmware, machine, *files):
    run('qemu-img', 'convert', '-O', 'vmdk', '-o', 'subformat=monolithicFlat', 'root.raw', 'root.vmdk')
    server = cli.run(cli.write('machine', machine), *(path.name for path in cli.folder.glob('*.vmdk')), *files,
                     '--network=n')
    try:
        seen = lab.says(server, r'guest has (.*) -', BOOT_S)[1].split()
        check(seen == [firmware, '2', 'ESP,root,data', MAC, md5(FILE)])
    finally:
        lab.delete(server)


report = Report()
with Cloud() as cloud:
    cli = Importer(cloud, cloud.dir)
    lab = ServerLab(cloud, cli.folder / cli.write('unused', bytes(512)))
    (cli.folder / 'srv').mkdir()
    cli.write('srv/file', FILE)
    run('mke2fs', '-q', '-t', 'ext4', '-L', 'data', '-d', 'srv', 'data.raw', '5G')
    run('qemu-img', 'convert', '-O', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse', 'data.raw', 'data.vmdk')
    run('cp', images.path('installed.raw'), 'root.raw')

    entry = hide_loader()
    domain = libvirt(DISKS, "<loader type='pflash'>OVMF_CODE.fd</loader><nvram>/nvram/vars.fd</nvram>")
    sources = {'uefi': ('', domain.replace('131072', str(RAM << 10)), 'vars.fd'),
               'secure-boot': ('_4M.ms', proxmox(DISKS, f'bios: ovmf\nefidisk0: a:vars\nmemory: {RAM}'), 'vars.qcow2')}
    for firmware in picked(sources):
        with report.test(f'{firmware}: a guest boots by its own boot entry'):
            template, machine, file = sources[firmware]
            cli.write('vars.fd', ovmf_variables(template, Boot0009=entry, BootOrder=b'\x09\0'))
            run('qemu-img', 'convert', '-O', 'qcow2', 'vars.fd', 'vars.qcow2')
            check_guest(firmware, machine, file, '--disk-bus=sata')

    for driver in picked(MACHINES):
        with report.test(f'a guest whose initramfs has only {driver} boots, and reads its split disk'):
            use_only(driver)
            check_guest('bios', MACHINES[driver])
report.exit()
