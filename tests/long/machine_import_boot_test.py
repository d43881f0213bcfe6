#!/usr/bin/env tests/python
"""A Debian that can boot only on the hardware that it had is imported, and boots. Arguments pick cases by driver."""
import subprocess
import sys

from testkit import images
from testkit.cloud import Cloud, Report, check, md5, payload
from testkit.exports import MAC, Importer, proxmox, vmx
from testkit.server_lab import Lab

RAM, FILE, DISKS, BOOT_S = 512, payload(1, 4 << 20), ('root.vmdk', 'data.vmdk'), 300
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
    lab = Lab(cloud, cli.folder / cli.write('unused', bytes(512)))
    (cli.folder / 'srv').mkdir()
    cli.write('srv/file', FILE)
    run('mke2fs', '-q', '-t', 'ext4', '-L', 'data', '-d', 'srv', 'data.raw', '5G')
    run('qemu-img', 'convert', '-O', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse', 'data.raw', 'data.vmdk')
    run('cp', images.path('installed.raw'), 'root.raw')

    for driver in sys.argv[1:] or MACHINES:
        with report.test(f'a guest whose initramfs has only {driver} boots, and reads its split disk'):
            use_only(driver)
            check_guest('bios', MACHINES[driver])
report.exit()
