#!/usr/bin/env tests/python
"""Guests drive a PCI card through VFIO, on an ordinary Debian server with an emulated IOMMU, by the manual's commands.

The card has two functions in one IOMMU group, like a GPU. Its NVMe controller proves DMA and interrupts. Its audio
function can be reset only with the bus. STOCK=trixie picks Debian 13."""
import base64
import os
import re
import time
from pathlib import Path

from testkit import pages
from testkit.cloud import TOP, Report, check, md5, payload, until_seen
from testkit.hosts import enclose
from testkit.network_lab import Switch
from testkit.stock_host import ADDRESS, PATIENCE_S, StockHost
from testkit.stock_workload import NOVA, Workload

CARD, NO_RESET, BLOCK = '0000:01:00.0', '0000:00:11.0', 65536
# After a bus reset, the kernel waits for a faster port to report its link, which QEMU's port does not do.
HARDWARE = '''-machine q35,sata=off,smbus=off -device intel-iommu,intremap=on
    -device pcie-root-port,id=riser,chassis=1,addr=10,x-speed=2_5,x-width=1
    -drive file=card,id=card,format=raw,if=none
    -device nvme,bus=riser,addr=0.0,multifunction=on,drive=card,serial=card -device intel-hda,bus=riser,addr=0.1
    -device intel-hda,addr=11'''.split()
# The slowed timer can miss the kernel's check, which is fatal with interrupt remapping.
KERNEL = 'intel_iommu=on iommu=pt no_timer_check modprobe.blacklist=snd_hda_intel'
# Leaves a mark in a register of the audio function, and copies the drive's first block to its second.
USER_DATA = f'''#!/bin/sh
audio=$(dirname $(grep -l 0x2668 /sys/bus/pci/devices/*/device))
echo 1 >$audio/enable
register=$(($(head -c 18 $audio/resource) + 0x40))
found=$(devmem $register)
devmem $register 32 0x5EC2E700
dd if=/dev/nvme0n1 of=/dev/nvme0n1 bs={BLOCK} count=1 seek=1 conv=fsync
interrupts=$(awk '/nvme0q1/ {{ print $2 }}' /proc/interrupts)
echo "card: $found $(devmem $register) $(head -c {BLOCK} /dev/nvme0n1 | md5sum | head -c 32) $interrupts"
'''.encode()


def printed(heading):
    return pages.blocks(pages.section(TOP + '/docs/operations/pci-devices.md', heading), 'sh')[0]


class Drill:
    """Each step is a case, named by its docstring."""

    def __init__(self, site):
        codename = (os.environ.get('STOCK') or 'bookworm').split()[0]
        self.site = site
        self.host = StockHost(site, codename, Path(TOP, os.environ.get('B', 'build'), f'logs/stock-{codename}-pci'))
        self.host.hardware = HARDWARE
        self.card = self.host.dir / 'card'
        self.card.write_bytes(bytes(16 * BLOCK))

    def steps(self):
        return self.form, self.offer, self.first_owner, self.refusals, self.next_owner, self.power_cut, self.resize

    def refusal(self, command):
        return self.host.run(f'if {command}; then false; fi')

    def nova(self, path, *args, **options):
        return self.work.call(NOVA, '/v2.1/' + path, *args, **options)

    def act(self, body, **options):
        return self.nova(f'servers/{self.work.server}/action', 'POST', body, **options)

    def create(self, name):
        made = self.nova('servers', 'POST', {'server': {
            'name': name, 'imageRef': self.work.image, 'flavorRef': 'web', 'config_drive': True,
            'user_data': base64.b64encode(USER_DATA).decode()}})['server']['id']
        return until_seen('the server', lambda: self.nova('servers/' + made)['server'],
                          lambda server: server['status'] != 'BUILD', PATIENCE_S, pause=3)

    def drive_card(self, name):
        data = payload(name, BLOCK)
        with self.card.open('r+b') as card:
            card.write(data)
        server = self.create(name)
        check(server['status'] == 'ACTIVE', server)
        self.work.server = server['id']
        console = until_seen('the console', lambda: self.act({'os-getConsoleOutput': {}})['output'],
                             lambda text: 'user-data rc=' in text, PATIENCE_S, pause=5)
        check(re.search(f'card: 0x00000000 0x5EC2E700 {md5(data)} [1-9]', console), console)
        check(self.card.read_bytes()[BLOCK:2 * BLOCK] == data, "the guest's write has not reached the card")
        check('server: ' + server['id'] in self.host.run('ringstack pci list'))

    def form(self):
        """the package forms a cloud"""
        self.host.boot(KERNEL, drives=0)
        self.host.run('cat >ringstack.deb; dpkg -i ringstack.deb', (self.host.built / 'ringstack.deb').read_bytes())
        self.host.run(f'''mkdir /srv/drive0
            ringstack cluster init --address {ADDRESS}:6200 --etcd none --policies replicated-1 --drive /srv/drive0 \
                --roles "control storage proxy compute" --external-interface none --plain-http
            systemctl enable --now --no-block ringstack''')
        self.host.await_log('ringstack: ready')
        self.work = Workload(self.site, self.host.run('. /var/lib/ringstack/openrc; echo "$OS_PASSWORD"'))
        self.work.add_image()

    def offer(self):
        """a card is offered once the host has let go of it, and a device without a reset is refused"""
        check('is bound to nvme' in self.refusal('ringstack pci offer gpu ' + CARD))
        self.host.run(printed('Bind the device to VFIO'))
        check(f'gpu: {CARD} 0000:01:00.1' in self.host.run(printed('Offer the device')))
        self.host.run(f'driverctl --nosave set-override {NO_RESET} vfio-pci')
        check('cannot be reset' in self.refusal('ringstack pci offer sound ' + NO_RESET))
        check(re.search(f'^ok +pci .*{CARD}', self.host.run('ringstack doctor'), re.M))
        self.nova('flavors/web/os-extra_specs', 'POST', {'extra_specs': {'pci_passthrough:alias': 'gpu:1'}})

    def first_owner(self):
        """a guest reads and writes through the card"""
        self.drive_card('first')

    def refusals(self):
        """a second owner, a withdrawal, a live migration and a suspension are refused, and a drain says why it waits"""
        check('free PCI devices' in self.create('second')['fault']['message'])
        check(self.work.server in self.refusal(printed('Withdraw a device').splitlines()[0]))
        live = {'host': None, 'block_migration': False, 'disk_over_commit': False}
        check('PCI devices' in str(self.act({'os-migrateLive': live}, refusal=400)))
        check('PCI devices' in str(self.act({'suspend': None}, refusal=409)))
        check('once you stop the server' in self.refusal('ringstack cluster drain server'))
        self.host.run('ringstack cluster drain server --undo')
        check(self.work.shown()['status'] == 'ACTIVE')

    def next_owner(self):
        """the next owner, a q35 machine, does not find the first one's mark"""
        self.nova('servers/' + self.work.server, 'DELETE')
        self.work.upload_image(hw_machine_type='q35', os_shutdown_timeout='0')
        self.host.wait('ringstack pci list | grep -q "server: -"')
        self.drive_card('next')

    def power_cut(self):
        """after a power cut the server starts with its card"""
        self.host.run('sync')
        self.host.cut_power()
        self.host.boot(KERNEL, drives=0)
        self.host.await_log('ringstack: ready')
        self.host.wait(f'ls -l /proc/$(cat /run/rs-*/qemu/{self.work.server}.pid)/fd | grep -q vfio-device')

    def resize(self):
        """a card that another process holds allows no start, revert or withdrawal; a resize frees the card"""
        self.nova('flavors', 'POST', {'flavor': {'id': 'plain', 'name': 'plain', 'ram': 192, 'vcpus': 1, 'disk': 1}})
        self.act({'os-stop': None})
        self.work.await_status('SHUTOFF')
        group = self.host.run(f'basename $(readlink /sys/bus/pci/devices/{CARD}/iommu_group)')
        holder = self.host.run(f'exec 3<>/dev/vfio/{group}; sleep infinity </dev/null &>/dev/null & echo $!')
        self.act({'os-start': None})
        until_seen('the start', self.work.shown, lambda s: not s['OS-EXT-STS:task_state'], PATIENCE_S, pause=2)
        check(self.work.shown()['status'] == 'SHUTOFF' and 'another process' in self.host.run('ringstack pci list'))
        self.act({'resize': {'flavorRef': 'plain'}})
        self.work.await_status('VERIFY_RESIZE')
        check('PCI devices' in str(self.act({'revertResize': None}, refusal=409)))
        self.act({'confirmResize': None})
        self.work.await_status('SHUTOFF')
        check('another process' in self.refusal('ringstack pci withdraw ' + CARD))
        self.host.run('kill ' + holder)
        check('without a reset' not in self.host.run(printed('Withdraw a device')))
        check(not self.host.run('ls /etc/driverctl.d'), 'the next boot would bind the card to VFIO')
        self.host.wait('[ -e /dev/nvme0n1 ]')


def main():
    enclose()
    report = Report()
    with Switch() as site:
        for step in Drill(site).steps():
            if report.failed:
                print(f'not ok {step.__doc__} # NOT RUN', flush=True)
                continue
            begun = time.monotonic()
            with report.test(step.__doc__):
                step()
            report.note(f'{time.monotonic() - begun:.0f} s')
    report.exit()


if __name__ == '__main__':
    main()
