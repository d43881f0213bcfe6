#!/usr/bin/env tests/python
"""Debian on two disks comes in VMware's and VirtualBox's forms, under BIOS and UEFI. virt-v2v gets the same OVAs.

Needs `tools/install-deps guestfs`."""
import gzip
import os
import re
import subprocess
from xml.etree import ElementTree

from testkit import images
from testkit.cloud import Cloud, Report, check, md5, payload
from testkit.exports import MAC, Importer, converted, ova, virtualbox, vmware
from testkit.nbd_client import Disk
from testkit.server_lab import ServerLab

RAM, FILE, DATA_BYTES = 512, payload(1, 4 << 20), 24 << 20   # virt-v2v wants 10 MB free.
BOOT_S = 900   # With Secure Boot, emulated CPUs wait for each other at every access to a UEFI variable.


def run(*words):
    env = {**os.environ, 'LIBGUESTFS_BACKEND': 'direct', 'LIBGUESTFS_BACKEND_SETTINGS': 'force_tcg'}
    return subprocess.check_output(words, cwd=cloud.dir, env=env, text=True)


def data_disk():
    (cli.folder / 'srv').mkdir()
    cli.write('srv/file', FILE)
    run('mke2fs', '-q', '-t', 'ext4', '-L', 'data', '-d', 'srv', 'data.raw', f'{DATA_BYTES >> 20}M')
    os.truncate(cli.folder / 'data.raw', 1 << 30)
    return cli.folder / 'data.raw'


def export(form, firmware):
    if form is vmware and firmware == 'bios':
        files = {name + '.gz': gzip.compress(data, 1) for name, data in streams.items()}
        return cli.write('web.ova', ova(vmware([*files], firmware, RAM, 'ovf:compression="gzip"'), files))
    return cli.write('web.ova', ova(form([*streams], firmware, RAM), streams, 'SHA256' if form is vmware else 'SHA1'))


def check_guest(firmware, *files):
    """Imports the machine, and judges by what the guest sees and by the bytes of its second disk."""
    server = cli.run(*files, '--network=n')
    try:
        seen = lab.says(server, r'guest has (.*) -', BOOT_S)[1].split()
        check(seen == [firmware, '2', 'ESP,root,data', MAC, md5(FILE)])
        lab.says(server, 'lease of ' + lab.show(server)['addresses']['n'][0]['addr'], 10)
        attached = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
        second, = (a['volumeId'] for a in attached if a['device'].endswith('b'))
        with Disk(cloud.base + 9, lab.new_volume(source_volid=second)) as disk:
            return disk.read(0, DATA_BYTES)
    finally:
        lab.delete(server)


def compare_readings(form, file):
    """virt-v2v does not read VirtualBox's own section, which has the firmware and the MAC address."""
    plan, source = cli.plan(file, '--network=n'), run('virt-v2v', '-i', 'ova', file, '--print-source')
    check(f'memory: {plan["ram"] << 20} ' in source and f'nr vCPUs: {plan["vcpus"]}\n' in source, source)
    disks = re.search(r'^disks:\n(.*?)^removable', source, re.M | re.S)[1]
    check(len(disks.strip().splitlines()) == len(plan['disks']), source)
    check(f'"{plan["interfaces"][0]["source_network"]}"' in source, source)
    if form is vmware:
        check('firmware: ' + plan['firmware'].replace('secure-boot', 'uefi') in source and MAC in source, source)


report = Report()
with Cloud() as cloud:
    cli = Importer(cloud, cloud.dir)
    lab = ServerLab(cloud, cli.folder / cli.write('unused', bytes(512)))
    (cli.folder / 'root.raw').symlink_to(images.path('installed.raw'))
    streams = {'web-disk1.vmdk': converted(cli.folder / 'root.raw'), 'web-disk2.vmdk': converted(data_disk())}
    with open(cli.folder / 'data.raw', 'rb') as raw:
        original = raw.read(DATA_BYTES)

    for form, firmware in (vmware, 'secure-boot'), (virtualbox, 'bios'), (virtualbox, 'uefi'), (vmware, 'bios'):
        file = export(form, firmware)
        with report.test(f'{form.__name__}, {firmware}: virt-v2v reads the same machine'):
            compare_readings(form, file)
        with report.test(f'{form.__name__}, {firmware}: the guest boots, with its disks, CPUs and MAC address'):
            check(check_guest(firmware, file) == original)

    with report.test("virt-v2v's conversion of the last OVA is the same machine, and imports as a libvirt domain"):
        run('virt-v2v', '-i', 'ova', file, '-o', 'local', '-os', '.', '-of', 'qcow2')
        domain = ElementTree.parse(cli.folder / 'web.xml')
        check((domain.findtext('memory'), domain.findtext('vcpu')) == (str(RAM << 10), '2'))
        check_guest('bios', 'web.xml', 'web-sda', 'web-sdb')
report.exit()
