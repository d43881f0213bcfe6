#!/usr/bin/env tests/python
"""UEFI variables and TPM state, written by a Linux guest, follow its server between two hosts."""
import glob
import os
import signal
import subprocess

from testkit import images
from testkit.cloud import Report, check, until
from testkit.firmware import NV_DEFINE, NV_READ, NV_WRITE, tpm, uefi_disk
from testkit.machines import Machines
from testkit.server_lab import SLOW_S, ServerLab
from testkit.server_shell import Shell

report = Report()


class Guest:
    def __init__(self, lab, server):
        self.lab, self.server, self.boots, self.secret = lab, server, 0, 0

    def saves(self):
        with open(self.lab.cloud.nodes[2].log) as log:
            return log.read().count('server.firmware_saved')

    def booted(self):
        self.boots += 1
        self.lab.says(self.server, r'(?s)counted x{%d}\..*guest ready' % self.boots)

    def check_and_change_tpm(self):
        with Shell(self.lab, self.server) as shell:
            if self.secret:
                check(tpm(shell, NV_READ)[16] == self.secret, 'the TPM has an older state')
            else:
                tpm(shell, NV_DEFINE)
            self.secret += 1
            self.saves_before = self.saves()
            tpm(shell, NV_WRITE % self.secret)


def test_state(hosts, lab, disk):
    image = lab.new_image('uefi', disk, hw_firmware_type='uefi', hw_tpm_version='2.0', hw_tpm_model='tpm-crb')
    server = lab.create(imageRef=image, flavorRef='u', host='host1', version='2.74', config_drive=True)
    guest = Guest(lab, server)
    with report.test('firmware: a UEFI guest has a TPM, and takes a volume'):
        lab.reach(server, 'ACTIVE')
        guest.booted()
        guest.check_and_change_tpm()
        volume = lab.new_volume()
        device = lab.attach(server, volume)['device']
        with Shell(lab, server) as shell:
            until('the guest sees the volume',
                  lambda: shell('cat /sys/block/%s/serial' % device[5:]) == [volume[:20]], SLOW_S)
    with report.test('firmware: state survives a live migration'):
        s = lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': 'host2', 'block_migration': 'auto'}, version='2.30')
        check(s['OS-EXT-SRV-ATTR:host'] == 'host2', s)
        guest.check_and_change_tpm()
    with report.test('firmware: state survives a hard reboot'):
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
        guest.booted()
        guest.check_and_change_tpm()
    with report.test('firmware: state survives the sudden death of the host'):
        until('the state is saved', lambda: guest.saves() > guest.saves_before, SLOW_S)
        hosts.nodes[2].kill()
        os.kill(int(*lab.guests()), signal.SIGKILL)
        service, = lab.api.ok(200, 'GET', '/os-services?host=host2', version='2.53')['services']
        lab.api.ok(200, 'PUT', '/os-services/' + service['id'], {'forced_down': True}, version='2.53')
        lab.act(server, 'evacuate', 'ACTIVE', {}, status=200, version='2.60')
        hosts.nodes[2].start()
        lab.api.ok(200, 'PUT', '/os-services/' + service['id'], {'forced_down': False}, version='2.53')
        guest.booted()
        guest.check_and_change_tpm()
    with report.test('firmware: state survives a cold migration and shelving'):
        lab.act(server, 'os-stop', 'SHUTOFF')
        lab.act(server, 'migrate', 'VERIFY_RESIZE')
        lab.act(server, 'confirmResize', 'SHUTOFF', status=204)
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        lab.act(server, 'unshelve', 'ACTIVE')
        guest.booted()
        guest.check_and_change_tpm()
    with report.test('firmware: no host keeps a file of a deleted server, but for the history of its load'):
        lab.delete(server)
        left = glob.glob('%s/**/*%s*' % (hosts.dir, server), recursive=True)
        check([path for path in left if not path.endswith('/history/server-' + server)] == [], left)


def test_secure_boot(lab, disk):
    with report.test('firmware: Secure Boot refuses a loader that Microsoft has not signed'):
        subprocess.run(['mmd', '-i', disk, '::EFI', '::EFI/BOOT'], check=True)
        subprocess.run(['mmove', '-i', disk, '::vmlinuz.efi', '::EFI/BOOT/BOOTX64.EFI'], check=True)
        image = lab.new_image('secure', disk, hw_firmware_type='uefi', os_secure_boot='required')
        server = lab.create(imageRef=image, flavorRef='u')
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'Access Denied')
        lab.delete(server)


if __name__ == '__main__':
    with Machines() as machines:
        cloud = ServerLab(machines, images.path('guest.raw'))
        cloud.new_flavor('u', ram=256)
        raw = uefi_disk(machines.dir)
        test_state(machines, cloud, raw)
        test_secure_boot(cloud, raw)
    report.exit()
