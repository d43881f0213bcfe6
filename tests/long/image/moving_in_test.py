#!/usr/bin/env tests/python
"""A UEFI machine comes as an OVA and as a VHDX, by the commands of docs/api/image.md, and boots."""
import hashlib
import subprocess
from pathlib import Path

from testkit import pages
from testkit.cloud import TOP, Cloud, Report, check
from testkit.firmware import bare_disk
from testkit.server_lab import ServerLab

GUEST = 'echo "moved in with boots=$boots"; while sleep 1000; do :; done\n'
OVF = '''<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
          xmlns:vmw="http://www.vmware.com/schema/ovf">
  <References><File ovf:href="web-disk1.vmdk" ovf:id="file1"/></References>
  <DiskSection><Disk ovf:capacity="32" ovf:capacityAllocationUnits="byte * 2^20" ovf:diskId="vmdisk1"
    ovf:fileRef="file1" ovf:format="http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized"/>
  </DiskSection>
  <VirtualSystem ovf:id="web"><VirtualHardwareSection>
    <vmw:Config ovf:required="false" vmw:key="firmware" vmw:value="efi"/>
  </VirtualHardwareSection></VirtualSystem>
</Envelope>
'''


def shell(cloud, script):
    return subprocess.run(['bash', '-ec', f'. {cloud.data}/openrc\n{script}'], cwd=cloud.dir, capture_output=True,
                          text=True, timeout=300)


def export(folder):
    """Leaves web.ova and db.vhdx in the folder."""
    def run(*words):
        subprocess.run(words, cwd=folder, check=True)
    raw = bare_disk(folder, GUEST)
    run('qemu-img', 'convert', '-f', 'raw', '-O', 'vmdk', '-o', 'subformat=streamOptimized', raw, 'web-disk1.vmdk')
    run('qemu-img', 'convert', '-f', 'raw', '-O', 'vhdx', raw, 'db.vhdx')
    Path(folder, 'web.ovf').write_text(OVF)
    Path(folder, 'web.mf').write_text(''.join(
        f'SHA256({name})= {hashlib.sha256(Path(folder, name).read_bytes()).hexdigest()}\n'
        for name in ('web.ovf', 'web-disk1.vmdk')))
    run('tar', '--format=ustar', '-cf', 'web.ova', 'web.ovf', 'web.mf', 'web-disk1.vmdk')
    return raw


def test_moving_in(report, cloud):
    lab = ServerLab(cloud, export(cloud.dir))
    with report.test("the manual's commands make active UEFI images", essential=True):
        block, = (block for block in pages.blocks(Path(TOP, 'docs/api/image.md').read_text(), 'sh') if '.ova' in block)
        done = shell(cloud, block)
        check(done.returncode == 0, done)
        images = {image['name']: image for image in lab.api.ok(200, 'GET', '//v2/images', service='image')['images']}
        for name in 'web', 'db':
            check((images[name]['status'], images[name].get('hw_firmware_type')) == ('active', 'uefi'), images[name])
    with report.test('the OVA boots as an image, and the VHDX from a volume'):
        lab.new_flavor('roomy', ram=256)
        root = {'source_type': 'volume', 'destination_type': 'volume', 'boot_index': 0,
                'uuid': lab.new_volume(imageRef=images['db']['id'])}
        for source in {'imageRef': images['web']['id']}, {'imageRef': None, 'block_device_mapping_v2': [root]}:
            server = lab.create(flavorRef='roomy', **source)
            lab.reach(server, 'ACTIVE')
            lab.says(server, 'moved in with boots=x')   # Only the UEFI firmware sets it.
            lab.delete(server)
    with report.test('the client shows why an OVA without its formats is refused'):
        done = shell(cloud, 'openstack image create --file web.ova plain')
        check(done.returncode != 0 and 'container_format to ova' in done.stderr, done)


def main():
    report = Report()
    with Cloud() as cloud:
        test_moving_in(report, cloud)
    report.exit()


if __name__ == '__main__':
    main()
