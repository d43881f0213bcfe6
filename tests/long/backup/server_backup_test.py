#!/usr/bin/env tests/python
"""A UEFI guest with a TPM and two volumes is backed up while it runs, and boots with its files in a new, empty cloud.
Guests of one sector cover the other ways: snapshots, stopped and volume-booted servers, and failures. With the
argument `uefi` they are left out."""
import shutil
import subprocess
import sys

from testkit import guest_vm, s3_client
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.firmware import NV_DEFINE, NV_READ, NV_WRITE, tpm, uefi_disk
from testkit.nbd_client import Disk
from testkit.recovery import answer, command, points, stored
from testkit.server_lab import SLOW_S, ServerLab
from testkit.server_points import check_foreign_network, forget, port_of, restored
from testkit.server_shell import Shell
from testkit.targets import add_target, endpoint_of

LINE = 'a line of the console'   # What the guest of one sector says.
MOUNT = 'mkdir -p /b /c; mount /dev/vdb /b; mount /dev/vdc /c'
report = Report()


def own_images(api):
    return api.ok(200, 'GET', '//v2/images?visibility=private', service='image')['images']


def limit_volumes(api, count):
    api.ok(200, 'PUT', '//v3/os-quota-sets/' + api.project, {'quota_set': {'volumes': count}}, service='volume')


def test_in_place(lab, method):
    server = lab.create()
    lab.reach(server, 'ACTIVE')
    volume = lab.new_volume()
    with Disk(lab.cloud.base + 9, volume) as disk:
        disk.write(0, b'saved'.ljust(4096))
    lab.volume(lab.attach(server, volume)['volumeId'], 'in-use')
    point, port = answer(lab.api, 'backup', 'create', '--server', server, *method), port_of(lab.api, server)
    of_volume = answer(lab.api, 'backup', 'create', '--volume', volume, *method)
    for refused in point, of_volume:
        check('Stop it first' in command(lab.api, 'backup', 'restore', refused['id'], '--in-place', status=1))
    with open(lab.cloud.dir + '/blank.raw', 'wb') as f:
        f.write(bytes(1 << 20))
    lab.act(server, 'rebuild', 'ACTIVE', {'imageRef': lab.new_image('blank', f.name)})
    lab.act(server, 'os-stop', 'SHUTOFF', {})
    attachments = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')
    for restored_point in of_volume, point:
        with Disk(lab.cloud.base + 9, volume) as disk:
            disk.write(0, b'later'.ljust(4096))
        restore = answer(lab.api, 'backup', 'restore', restored_point['id'], '--in-place')
        check(restore['status'] == 'completed' and restore['volume_ids'] == [volume], restore)
        lab.volume(volume, 'in-use')
        with Disk(lab.cloud.base + 9, volume) as disk:
            check(disk.read(0, 4096).strip() == b'saved')
    check(restore['server_id'] == server)
    check(lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments') == attachments)
    lab.act(server, 'os-start', 'ACTIVE', {})
    lab.says(server, LINE)
    check(all(port_of(lab.api, server)[name] == port[name] for name in ('id', 'mac_address', 'fixed_ips')))
    forget(lab, point)
    forget(lab, of_volume)
    lab.delete(server)
    lab.volume(volume, 'available')
    lab.api.ok(202, 'DELETE', '//v3/volumes/' + volume, service='volume')


def test_small_guests(lab):
    api = lab.api
    with report.test('a snapshot of an image-booted server outlives it, and is restored with its address and groups'):
        lab.new_flavor('parts', swap=16, **{'OS-FLV-EXT-DATA:ephemeral': 1})
        api.ok(201, 'POST', '//v2.0/security-groups', {'security_group': {'name': 'web'}}, service='network')
        server = lab.create(flavorRef='parts', security_groups=[{'name': 'web'}], metadata={'role': 'db'})
        lab.reach(server, 'ACTIVE')
        lab.volume(lab.attach(server, lab.new_volume(name='extra'))['volumeId'], 'in-use')
        point, port = answer(api, 'backup', 'create', '--server', 'guest', '--snapshot'), port_of(api, server)
        check([d['type'] for d in point['disks']] == ['image', 'image', 'snapshot'], point)
        check(point['consistency'] == 'crash' and lab.show(server)['OS-EXT-STS:task_state'] is None, point)
        lab.delete(server)
        restore = restored(lab, point)
        lab.says(restore['server_id'], LINE)
        again = port_of(api, restore['server_id'])
        check(all(again[name] == port[name] for name in ('fixed_ips', 'security_groups')), (port, again))
        check(lab.show(restore['server_id'])['metadata'] == {'role': 'db'} and restore['notes'] == [], restore)
        forget(lab, point)
        check(own_images(api) == [] and stored(api, 'snapshots') == [])
    with report.test("a server whose network is gone does not join another project's of that name"):
        check_foreign_network(lab)
    with report.test('a stopped, volume-booted server is backed up, and restored beside itself'):
        server = restore['server_id']
        lab.act(server, 'os-stop', 'SHUTOFF', {})
        point = answer(api, 'backup', 'create', '--server', server)
        check(point['consistency'] == 'stopped' and len(point['disks']) == 3, point)
        check('lost' in command(api, 'backup', 'restore', point['id'], '--network', 'lost=n', status=1))
        check('huge' in command(api, 'backup', 'restore', point['id'], '--flavor', 'huge', status=1))
        twin = restored(lab, point, '--name', 'twin', '--flavor', 'small', status='SHUTOFF')['server_id']
        lab.act(twin, 'os-start', 'ACTIVE', {})
        lab.says(twin, LINE)
        check(port_of(api, twin)['fixed_ips'] != port['fixed_ips'] and lab.show(twin)['flavor']['id'] == 's')
        lab.delete(twin)
    with report.test('a restore past the quota fails, and leaves nothing'):
        before = {v['id'] for v in stored(api, 'volumes') if v['status'] != 'deleting'}
        until('the twin has left', lambda: len(stored(api, 'volumes')) == len(before))
        limit_volumes(api, len(before) + 1)
        check('VolumeLimitExceeded' in command(api, 'backup', 'restore', point['id'], status=1))
        until('its volume is gone', lambda: {v['id'] for v in stored(api, 'volumes')} == before)
        limit_volumes(api, 20)
        forget(lab, point)
        lab.delete(server)
    for method in ['--snapshot'], []:
        with report.test(f'a rebuilt server and its attached volume are restored in place {method}'):
            test_in_place(lab, method)
    with report.test('os_require_quiesce fails a backup without an agent, and the server goes on'):
        image = lab.new_image('strict', lab.cloud.dir + '/small.raw', hw_qemu_guest_agent='yes',
                              os_require_quiesce='yes')
        server = lab.create(imageRef=image)
        lab.reach(server, 'ACTIVE')
        check('os_require_quiesce' in command(api, 'backup', 'create', '--server', server, '--snapshot', status=1))
        until('nothing is left', lambda: not points(api)[0]['disks'])
        check(own_images(api) == [] and lab.show(server)['OS-EXT-STS:task_state'] is None)
        lab.delete(server)


def back_up_guest(lab):
    lab.new_flavor('unusual', {'hw:tpm_version': '2.0', 'hw:tpm_model': 'tpm-crb'}, ram=320)
    image = lab.new_image('uefi', uefi_disk(lab.cloud.dir), hw_firmware_type='uefi', hw_qemu_guest_agent='yes')
    disks = [{'source_type': 'volume', 'destination_type': 'volume', 'uuid': lab.new_volume()} for _ in range(2)]
    server = lab.create(name='uefi', imageRef=image, flavorRef='unusual', block_device_mapping_v2=disks)
    lab.reach(server, 'ACTIVE')
    lab.says(server, r'(?s)counted x\..*guest ready')
    with Shell(lab, server) as shell:
        tpm(shell, NV_DEFINE)
        saves = lab.cloud.log().count('server.firmware_saved')
        tpm(shell, NV_WRITE % 42)
        until('the state is saved', lambda: lab.cloud.log().count('server.firmware_saved') > saves, SLOW_S)
        shell('mke2fs -q -t ext4 /dev/vdb; mke2fs -q -t ext4 /dev/vdc; ' + MOUNT)
        shell('echo first >/b/file; echo second >/c/file')   # No sync: only the freeze gets them to the disks.
        point = answer(lab.api, 'backup', 'create', '--server', 'uefi', '--target', 'far')
        check(point['consistency'] == 'frozen' and len(point['disks']) == 3, point)
        check(shell('echo later >/b/file; sync; cat /b/file') == ['later'], 'the guest is not thawed')
    return point, port_of(lab.api, server)['fixed_ips'][0]['ip_address']


def main():
    with Cloud('--no-compute') as far:
        def register(cloud):
            add_target(cloud.data, 'far', endpoint_of(far), s3.keys, '--bucket', 'vault', '--project', 'admin')

        s3, _, _ = s3_client.clients(far)
        s3.create_bucket(Bucket='vault')
        key = far.dir + '/recovery-key'
        with Cloud() as cloud:
            with open(cloud.dir + '/small.raw', 'wb') as f:
                f.write(guest_vm.small_image())
            lab = ServerLab(cloud, cloud.dir + '/small.raw')
            if sys.argv[1:] != ['uefi']:
                test_small_guests(lab)
            with report.test('a running UEFI guest is frozen, backed up to a target, and thawed', essential=True):
                register(cloud)
                shutil.copy(cloud.data + '/recovery-key', key)
                point, address = back_up_guest(lab)
            with report.test('restored in place, it has its files and its TPM state of then'):
                server = point['source_id']
                with Shell(lab, server) as shell:
                    tpm(shell, NV_WRITE % 43)
                lab.act(server, 'os-stop', 'SHUTOFF', {})
                answer(lab.api, 'backup', 'restore', point['id'], '--in-place')
                lab.act(server, 'os-start', 'ACTIVE', {})
                lab.says(server, r'(?s)counted xx\..*guest ready')
                with Shell(lab, server) as shell:
                    check(shell(MOUNT + '; cat /b/file /c/file') == ['first', 'second'])
                    check(tpm(shell, NV_READ)[16] == 42, 'the TPM has another state')
            lab.delete(point['source_id'])
        with Cloud() as cloud, report.test('in a new cloud it boots with its files, variables and TPM'):
            register(cloud)
            lab = ServerLab(cloud, None)
            subprocess.run([PROGRAM, 'cluster', 'volume-backup', 'import', 'far', '--recovery-key', key,
                            '--project', lab.api.project, '--data', cloud.data], check=True)
            check(until('the point is listed', lambda: points(lab.api))[0]['id'] == point['id'])
            restore = restored(lab, point)
            server = restore['server_id']
            check([note.split()[:2] for note in restore['notes']] == [['Flavor', 'unusual'], ['Network', 'n']], restore)
            check(port_of(lab.api, server)['fixed_ips'][0]['ip_address'] == address)
            dhcp = port_of(lab.api, 'dhcp-' + port_of(lab.api, server)['network_id'])
            check(dhcp['fixed_ips'][0]['ip_address'] == '10.9.0.254', dhcp)
            lab.says(server, r'(?s)counted xx\..*guest ready')
            with Shell(lab, server) as shell:
                check(shell(MOUNT + '; cat /b/file /c/file') == ['first', 'second'])
                check(tpm(shell, NV_READ)[16] == 42, 'the TPM has another state')
            lab.delete(server)
    report.exit()


if __name__ == '__main__':
    main()
