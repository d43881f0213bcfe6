#!/usr/bin/env tests/python
"""On three machines with all roles, an import loses its proxy during an upload and resumes through another.

A block device, whose time says nothing, is told from its earlier self."""
import contextlib
import signal
import subprocess

from testkit import guest_vm
from testkit.cloud import Report, check, payload, until
from testkit.exports import Importer, proxmox
from testkit.full_hosts import enclose, export_name, form
from testkit.cinder import Api as Cinder
from testkit.guest_net import enter
from testkit.nbd_client import Disk
from testkit.network_lab import Switch
from testkit.server_lab import ServerLab

TAIL, TAIL_AT = payload(1, 1 << 20), 511 << 20


def uploads():
    status, answer = lab.api.call('GET', '//v2/images', service='image', headers={'Accept': 'application/json'})
    return sorted(image['status'] for image in answer['images']) if status == 200 else None


def check_tail(server, expected):
    lab.says(server, 'a line of the console')
    attached = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    copy, = (lab.new_volume(source_volid=a['volumeId']) for a in attached if a['device'] == '/dev/sdb')
    with Disk(first.base + 9, export_name(Cinder(first), copy), first.ip) as disk:
        check(disk.read(TAIL_AT, len(expected)) == expected)
    lab.delete(server)


def write_tail(data):
    with open(cli.folder / 'data.raw', 'r+b') as file:
        file.seek(TAIL_AT)
        file.write(data)


enclose()
report = Report()
with Switch() as site:
    first, second, _ = form(site)
    lab, cli = ServerLab(first, None), Importer(first, site.dir)
    words = cli.write('100.conf', proxmox(['boot', 'data.raw'])), 'boot', 'data.raw', '--network=none'
    cli.write('boot', guest_vm.small_image())
    cli.write('data.raw', TAIL * 256)   # Zeros would be uploaded too quickly to interrupt.
    write_tail(TAIL)

    with report.test('the import stops when its proxy dies', essential=True):
        lab.api.ok(200, 'PUT', '/os-services/disable', {'host': second.name, 'binary': 'nova-compute'})
        enter('/run/netns/' + second.space)
        client = cli.start('--yes', *words)
        enter('/run/netns/' + first.space)
        until(uploads, lambda: uploads() == ['active', 'saving'], 60, pause=0.05)
        second.process.kill()
        cli.finish(client, 1)

    with report.test('another proxy finishes it while that machine is down'):
        until(uploads, lambda: uploads() == ['active', 'saving'], 60)
        server = cli.run(*words)
        check('Uploading disk scsi2' not in cli.said and uploads() == [])
        check_tail(server, TAIL)

    with report.test('a block device that changes is not taken for the same'), contextlib.ExitStack() as stack:
        device = subprocess.check_output(['losetup', '--find', '--show', cli.folder / 'data.raw'], text=True).strip()
        stack.callback(subprocess.check_call, ['losetup', '--detach', device])
        words += ('--disk=scsi10=' + device,)

        def change(data):
            write_tail(data)
            subprocess.check_call(['blockdev', '--flushbufs', device])

        client = cli.start('--yes', *words)
        stack.callback(client.kill)
        until(uploads, lambda: uploads() == ['active', 'saving'], 60, pause=0.05)
        client.send_signal(signal.SIGSTOP)
        change(payload(2, 4096))
        client.send_signal(signal.SIGCONT)
        cli.finish(client, 1)
        check('has changed during the import' in cli.said)
        server = cli.run(*words)
        check(cli.run(*words) == server)
        change(payload(3, 4096))
        cli.refused('other files or options', *words)
        check_tail(server, payload(2, 4096))
report.exit()
