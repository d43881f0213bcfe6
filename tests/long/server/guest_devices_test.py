#!/usr/bin/env tests/python
"""What guests see of their machine: all disks and interfaces, buses, CPU topology, an installation from an ISO."""
import os

from testkit import guest_vm, images
from testkit.cloud import Cloud, Report, check, until
from testkit.server_lab import SLOW_S, ServerLab
from testkit.server_shell import Shell

report = Report()
BOOTED = 'a line of the console'   # Says guest_vm.small_image().


def write(lab, data):
    with open(lab.cloud.dir + '/image', 'wb') as f:
        f.write(data)
    return f.name


def check_devices(lab, server, volumes, interfaces):
    """The guest, Nova and Cinder agree on each volume's name."""
    attached = lab.api.ok(200, 'GET', '/servers/%s/os-volume_attachments' % server)['volumeAttachments']
    check(len(attached) == volumes, attached)
    for a in attached:
        check(lab.volume(a['volumeId'], 'in-use')['attachments'][0]['device'] == a['device'], a)
    wanted = {'/sys/block/%s/serial:%.20s' % (a['device'][5:], a['volumeId']) for a in attached}
    with Shell(lab, server) as shell:
        def unseen():
            return wanted - set(shell('grep -H . /sys/block/vd*/serial'))
        until(unseen, lambda: not unseen(), SLOW_S)
        until(lambda: shell('ip link'), lambda: len(shell('echo /sys/class/net/eth*')) == interfaces, SLOW_S)


def test_limits(lab, machine):
    image = lab.new_image(machine, images.path('guest.raw'), hw_machine_type=machine)
    server = lab.create(imageRef=image, flavorRef='big', config_drive=True)
    volumes = [lab.new_volume() for _ in range(26)]
    with report.test('devices: %s takes 26 disks and 16 interfaces by hot-plug, and refuses more' % machine):
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'guest ready: source=drive')
        names = [lab.attach(server, v)['device'] for v in volumes[:25]]
        check(names == ['/dev/vd' + letter for letter in 'bcdefghijklmnopqrstuvwxyz'], names)
        lab.attach(server, volumes[25], status=403)
        for status in [200] * 15 + [403]:
            lab.api.ok(status, 'POST', '/servers/%s/os-interface' % server,
                       {'interfaceAttachment': {'net_id': lab.network}})
        check_devices(lab, server, 25, 16)
    with report.test('devices: %s boots with them, and names follow the guest after a detach' % machine):
        lab.api.ok(202, 'DELETE', '/servers/%s/os-volume_attachments/%s' % (server, volumes[3]))
        lab.volume(volumes[3], 'available')
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
        lab.says(server, '(?s)guest ready.*guest ready')
        check(lab.attach(server, volumes[25])['device'] == '/dev/vdz')
        check_devices(lab, server, 25, 16)
    lab.delete(server)


def test_stock_properties(lab):
    with report.test('devices: SCSI disks, CPU topology, multiqueue and the RNG reach the guest'):
        lab.new_flavor('smp', vcpus=2, ram=256, specs={'hw:cpu_cores': '2'})
        image = lab.new_image('stock', images.path('guest.raw'), hw_disk_bus='scsi', hw_scsi_model='virtio-scsi',
                              hw_vif_multiqueue_enabled='true', hw_qemu_guest_agent='yes', hw_watchdog_action='reset',
                              hw_video_model='virtio', architecture='amd64', hypervisor_type='QEMU', os_type='linux')
        server = lab.create(imageRef=image, flavorRef='smp', config_drive=True)
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'guest ready: source=drive')
        with Shell(lab, server) as shell:
            check(shell('cat /sys/class/dmi/id/product_name') == ['OpenStack', 'Nova'])
            check(shell('cat /sys/devices/system/cpu/cpu?/topology/physical_package_id') == ['0', '0'])
            check(len(shell('echo /sys/class/net/eth0/queues/rx-*')) == 2)
            check('0x0004' in shell('cat /sys/bus/virtio/devices/*/device'), 'no RNG')
            for size in range(2, 10):
                device = lab.attach(server, lab.new_volume(size=size))['device']
                until(device, lambda: shell('cat /sys/block/%s/size' % device[5:]) == [str(size << 21)], SLOW_S)
        lab.delete(server)


def test_variants(lab):
    lab.new_flavor('limited', specs={'quota:disk_read_iops_sec': '500', 'hw_rng:rate_bytes': '64',
                                     'hw_video:ram_max_mb': '64', 'hw:serial_port_count': '4'})
    for properties, arguments in (
            ({'hw_disk_bus': 'ide', 'hw_vif_model': 'rtl8139', 'hw_video_model': 'cirrus'}, 'i440fx ide-hd rtl8139'),
            ({'hw_disk_bus': 'sata', 'hw_vif_model': 'e1000e', 'os_type': 'windows'}, 'q35 ide-hd ide-cd localtime'),
            ({'hw_disk_bus': 'usb', 'hw_vif_model': 'e1000', 'hw_video_model': 'none'}, 'usb-storage e1000'),
            ({'hw_video_model': 'qxl', 'hw_video_ram': '32', 'hw_vif_model': 'vmxnet3'}, 'qxl 33554432 vmxnet3'),
            ({'hw_video_model': 'bochs', 'hw_input_bus': 'virtio', 'hw_vif_model': 'pcnet'}, 'virtio-keyboard bochs'),
            ({'hw_video_model': 'vmvga', 'hw_vif_model': 'ne2k_pci', 'hw_tpm_version': '1.2'}, 'tpm-tis ne2k svga'),
            ({'hw_boot_menu': 'true', 'img_hide_hypervisor_id': 'true'}, 'menu=on kvm=off serial3 max-bytes')):
        with report.test('devices: boots and takes a volume with %s' % properties):
            image = lab.new_image('variant', write(lab, guest_vm.small_image()), **properties)
            server = lab.create(imageRef=image, flavorRef='limited', config_drive=True)
            try:
                lab.reach(server, 'ACTIVE')
                lab.says(server, BOOTED)
                with open('/proc/%s/cmdline' % lab.guests()[0]) as f:
                    line = f.read()
                check(all(word in line for word in arguments.split()), line)
                lab.volume(lab.attach(server, lab.new_volume())['volumeId'], 'in-use')
            finally:
                lab.delete(server)


def test_iso(lab):
    iso = lab.new_image('installer', write(lab, guest_vm.installer_iso()), disk_format='iso', os_shutdown_timeout='0')
    blank = lab.new_image('blank', write(lab, bytes(1 << 20)), os_shutdown_timeout='0')
    server = lab.create(imageRef=iso)
    with report.test('devices: an ISO installs on the blank disk, which boots afterwards'):
        lab.reach(server, 'ACTIVE')
        lab.says(server, BOOTED)
    with report.test('devices: an ISO rescues a server, and rebuilds one'):
        lab.act(server, 'rebuild', 'ACTIVE', {'imageRef': blank})
        lab.act(server, 'rescue', 'RESCUE', {'rescue_image_ref': iso}, status=200)
        lab.says(server, '@')
        lab.act(server, 'unrescue', 'ACTIVE')
        lab.act(server, 'rebuild', 'ACTIVE', {'imageRef': iso})
        lab.says(server, BOOTED)
    with report.test('devices: an installed server is unshelved after its ISO was deleted'):
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        lab.api.ok(204, 'DELETE', '//v2/images/' + iso, service='image')
        lab.act(server, 'unshelve', 'ACTIVE')
        lab.says(server, BOOTED)
    lab.delete(server)


def main():
    tests = {'iso': test_iso, 'variants': test_variants, 'q35': lambda lab: test_limits(lab, 'q35'),
             'pc': lambda lab: test_limits(lab, 'pc'), 'stock': test_stock_properties}
    with Cloud() as cloud:
        lab = ServerLab(cloud, images.path('guest.raw'))
        lab.new_flavor('big', ram=256)
        lab.api.ok(200, 'PUT', '//v3/{0}/os-quota-sets/{0}'.format(lab.api.project), {'quota_set': {'volumes': -1}},
                   service='volume')
        for name in os.environ.get('ONLY', '').split() or tests:
            tests[name](lab)
    report.exit()


if __name__ == '__main__':
    main()
