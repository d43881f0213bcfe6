#!/usr/bin/env tests/python
"""Volume operations that rewrite data: encryption, retype with migration, and upload as qcow2."""
import base64
import hashlib
import json
import os
import random
import subprocess
import threading

from testkit.cinder import Api as Cinder, fault
from testkit.cinder_lab import LUKS, MIB, VolumeLab
from testkit.cloud import Cloud, Report, check, counter, payload, until
from testkit.keystone import demo_password
from testkit.nova import Api as Nova

report = Report()


def test_encryption_api(lab):
    api, path = lab.api, lab.type('settings') + '/encryption'
    check(api.ok(200, 'GET', path) == {})
    api.ok(404, 'PUT', path + '/provider', {'encryption': LUKS})
    for wrong, word in (
        ({'cipher': 'twofish-cbc'}, 'twofish-cbc'),
        ({'key_size': 1024}, 'key_size'),
        ({'control_location': 'x'}, 'front-end'),
    ):
        fault(api.ok(400, 'POST', path, {'encryption': {**LUKS, **wrong}}), 'badRequest', word)
    fault(api.ok(400, 'POST', path, {'encryption': {'provider': 'luks'}}), 'badRequest', 'control_location')
    created = api.ok(200, 'POST', path, {'encryption': {**LUKS, 'key_size': '256'}})['encryption']
    check(created.pop('encryption_id') and created == {**LUKS, 'volume_type_id': path.split('/')[2]}, created)
    api.ok(400, 'POST', path, {'encryption': LUKS})
    api.ok(200, 'PUT', path + '/provider', {'encryption': {'key_size': 512}})
    check(api.ok(200, 'GET', path).items() >= {**LUKS, 'key_size': 512}.items())
    check(api.ok(200, 'GET', path + '/cipher') == {'cipher': LUKS['cipher']})
    specs = path.replace('encryption', 'extra_specs')
    check(api.ok(200, 'GET', specs) == {'extra_specs': {}})
    api.ok(400, 'POST', specs, {'extra_specs': {'ringstack:compression': 'True'}})
    api.ok(400, 'POST', lab.type('squeezed', compression='True') + '/encryption', {'encryption': LUKS})

    volume = api.volume(volume_type='settings')
    check(volume['encrypted'] and volume['os-vol-host-attr:host'] == 'ringstack@ring#replicated-3', volume)
    check(
        api.ok(200, 'GET', '/volumes/%s/encryption' % volume['id'])
        == {**LUKS, 'key_size': 512, 'encryption_key_id': volume['id']}
    )
    fault(api.ok(400, 'DELETE', path + '/provider'), 'badRequest', 'in use')
    api.delete('/volumes/' + volume['id'])
    api.ok(202, 'DELETE', path + '/provider')
    volume = api.volume(volume_type='settings')
    check(
        not volume['encrypted']
        and api.ok(200, 'GET', '/volumes/%s/encryption' % volume['id']) == {'encryption_key_id': None}
    )


def test_encrypted_data(lab):
    """Every copy of an encrypted volume reads back, and none of them puts its plaintext on a drive."""
    api = lab.api
    lab.type('secret', encrypted=True)
    data = bytearray(payload(1, 5 * MIB))
    volume = lab.filled(data, volume_type='secret')
    with lab.disk(volume) as disk:
        for offset, piece in (
            (512, payload(2, 512)),
            (8192, payload(3, 4096)),
            (MIB - 1024, payload(4, 70 * 1024)),
            (2 * MIB, bytes(8192)),
        ):
            disk.write(offset, piece)
            data[offset:offset + len(piece)] = piece
        disk.trim(3 * MIB + 512, 9216)
        data[3 * MIB + 512:3 * MIB + 9728] = bytes(9216)
        disk.write(5 * MIB + 1024, b'x' * 512)
        data += bytes(1024) + b'x' * 512 + bytes(MIB - 1536)
        check(disk.read(0, len(data)) == data and disk.read(1536, 512) == data[1536:2048])
    lab.restart()
    api = lab.api

    snapshot, image, full = api.snapshot(volume['id']), lab.upload(volume), lab.backup(volume)
    check(lab.images.raw('GET', image['file'], headers={'Range': 'bytes=0-%d' % (len(data) - 1)})[2] == data)
    copies = [
        volume,
        api.volume(snapshot_id=snapshot['id']),
        api.volume(source_volid=volume['id']),
        lab.restore(full),
        api.volume(imageRef=image['id'], volume_type='secret'),
    ]
    for copy in copies:
        check(copy['encrypted'] and lab.read(copy, len(data)) == data, copy)

    with lab.disk(volume) as disk:
        data[4 * MIB:4 * MIB + 4096] = payload(5, 4096)
        disk.write(4 * MIB, data[4 * MIB:4 * MIB + 4096])
    increment = lab.backup(volume, incremental=True)
    record = api.ok(200, 'GET', '/backups/%s/export_record' % increment['id'])['backup-record']
    renamed = {**json.loads(base64.b64decode(record['backup_url'])), 'id': volume['id']}
    record['backup_url'] = base64.b64encode(json.dumps(renamed).encode()).decode()
    api.ok(201, 'POST', '/backups/import_record', {'backup-record': record})
    imported = api.until('/backups/' + volume['id'], 'available')
    check(lab.read(lab.restore(imported, volume_id=copies[-1]['id']), len(data)) == data)

    plain = lab.filled(payload(6, MIB))
    for fields in (
        {'snapshot_id': snapshot['id']},
        {'source_volid': volume['id']},
        {'imageRef': image['id']},
        {'backup_id': full['id']},
    ):
        answer = api.ok(
            400, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': '__DEFAULT__', **fields}}, version='3.47'
        )
        fault(answer, 'badRequest', 'encrypted')
    api.ok(400, 'POST', '/volumes', {'volume': {'volume_type': 'secret', 'source_volid': plain['id']}})
    api.ok(400, 'POST', '/backups/%s/restore' % full['id'], {'restore': {'volume_id': plain['id']}})
    api.action('/volumes/' + plain['id'], 'os-reimage', {'image_id': image['id']}, status=400, version='3.68')
    api.action(
        '/volumes/' + plain['id'], 'os-retype', {'new_type': 'secret', 'migration_policy': 'on-demand'}, status=400
    )
    api.action(
        '/volumes/' + volume['id'], 'os-volume_upload_image', {'image_name': 'x', 'disk_format': 'qcow2'}, status=400
    )
    nova = Nova(lab.cloud)
    flavor = nova.ok(200, 'POST', '/flavors', {'flavor': {'name': 'f', 'ram': 64, 'vcpus': 1, 'disk': 1}})['flavor']
    server = {'name': 's', 'flavorRef': flavor['id'], 'imageRef': image['id'], 'networks': 'none'}
    fault(nova.ok(400, 'POST', '/servers', {'server': server}, version='2.60'), 'badRequest', 'encrypted')
    lab.images.ok(204, 'DELETE', image['self'])

    visible = payload(6, MIB)[4096:4128]
    secrets = [bytes(data[at:at + 32]) for at in (512, 8192, 65536, MIB, 4 * MIB)]
    check(lab.on_drives(visible, *secrets) == {visible})


def test_encrypted_from_plain_sources(lab):
    api, data = lab.api, payload(7, MIB)
    lab.type('vault', encrypted=True)
    volume = api.volume(imageRef=lab.images.image(data)['id'], volume_type='vault')
    check(volume['encrypted'] and lab.read(volume, 2 * MIB) == data + bytes(MIB))
    data = payload(8, MIB)
    check(lab.read(lab.restore(lab.backup(lab.filled(data)), volume_id=volume['id']), MIB) == data)

    transfer = api.ok(202, 'POST', '/os-volume-transfer', {'transfer': {'volume_id': volume['id']}})['transfer']
    demo = Cinder(lab.cloud, 'demo', demo_password(lab.cloud))
    demo.ok(
        202, 'POST', '/os-volume-transfer/%s/accept' % transfer['id'], {'accept': {'auth_key': transfer['auth_key']}}
    )
    clone = demo.volume(source_volid=volume['id'])
    check(clone['encrypted'] and lab.read(clone, MIB) == data)


class Writer(threading.Thread):
    """Overwrites the second half of 'data' at random until it is stopped, and reads all of it."""

    def __init__(self, disk, data):
        super().__init__()
        self.disk, self.data, self.writes, self.stop, self.wrong = disk, data, 0, False, 'it failed'

    def run(self):
        rng, half = random.Random(1), len(self.data) // 2
        while not self.stop:
            size = rng.choice((512, 4096, 16384, 300 * 1024))
            offset = half + rng.randrange(half - size) // 512 * 512
            self.data[offset:offset + size] = piece = rng.randbytes(size)
            self.disk.write(offset, piece)
            self.writes += 1
            offset = rng.randrange(len(self.data) // 8192) * 8192
            if self.disk.read(offset, 8192) != self.data[offset:offset + 8192]:
                self.wrong = offset
                return
        self.wrong = None


def retype(api, volume, name, status):
    path = '/volumes/' + volume['id']
    api.action(path, 'os-retype', {'new_type': name, 'migration_policy': 'on-demand'})
    volume = api.until(path, status)
    check(volume['volume_type'] == name and volume['migration_status'] == 'success', volume)
    return volume


def test_retype_in_use(lab):
    api = lab.api
    lab.type('erasure', storage_policy='ec-4-2')
    lab.type('packed', storage_policy='ec-4-2', compression='True')
    data = bytearray(b''.join(payload(n, 1024) * 4 for n in range(6 * 1024)))
    volume = api.volume(imageRef=lab.images.image(bytes(data[: 4 * MIB]))['id'])
    api.action('/volumes/' + volume['id'], 'os-attach', {'instance_uuid': volume['id'], 'mountpoint': '/dev/vdb'})
    with lab.disk(volume) as disk:
        disk.write(4 * MIB, data[4 * MIB:])
        writer = Writer(disk, data)
        writer.start()
        try:
            for name, pool in ('erasure', 'ec-4-2'), ('packed', 'ec-4-2'), ('__DEFAULT__', 'replicated-3'):
                moved, writes = counter(lab.cloud, 'disk_blocks_moved'), writer.writes
                check(retype(api, volume, name, 'in-use')['os-vol-host-attr:host'].endswith('#' + pool))
                check(
                    counter(lab.cloud, 'disk_blocks_moved') - moved >= len(data) // 2 // 4096,
                    'the untouched half moved',
                )
                until('the client writes', lambda: writer.writes > writes or not writer.is_alive())
        finally:
            writer.stop = True
            writer.join()
        check(writer.wrong is None, writer.wrong)
        check(counter(lab.cloud, 'disk_compressed_from') > counter(lab.cloud, 'disk_compressed_to') > 0)
        check(disk.read(0, len(data)) == data)

    api.action('/volumes/' + volume['id'], 'os-retype', {'new_type': 'erasure', 'migration_policy': 'on-demand'})
    lab.restart()
    check(lab.api.until('/volumes/' + volume['id'], 'in-use')['volume_type'] == 'erasure')
    check(lab.read(volume, len(data)) == data)


def test_retype_rules(lab):
    api, data = lab.api, payload(9, MIB)
    lab.type('safe', encrypted=True)
    lab.type('safe-ec', encrypted=True, storage_policy='ec-4-2')
    volume = lab.filled(data, volume_type='safe')
    path, wanted = '/volumes/' + volume['id'], {'new_type': 'safe-ec', 'migration_policy': 'on-demand'}
    fault(api.action(path, 'os-retype', {'new_type': 'safe-ec'}, status=400), 'badRequest', 'on-demand')
    snapshot = api.snapshot(volume['id'])
    fault(api.action(path, 'os-retype', wanted, status=400), 'badRequest', 'snapshots')
    api.delete('/snapshots/' + snapshot['id'])
    for limit in 0, 1:
        api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes_safe-ec': limit}})
        if limit == 0:
            api.action(path, 'os-retype', wanted, status=413)
    check(retype(api, volume, 'safe-ec', 'available')['encrypted'] and lab.read(volume, MIB) == data)

    api.ok(200, 'POST', '/types', {'volume_type': {'name': 'shared', 'extra_specs': {'multiattach': '<is> True'}}})
    path = '/volumes/' + api.volume()['id']
    api.action(path, 'os-retype', {'new_type': 'shared'})
    check(api.until(path, 'available')['multiattach'])


def test_upload_qcow2(lab):
    api = lab.api
    source = lab.images.image(payload(10, 3 * MIB + 512), hw_disk_bus='scsi', min_ram=64)
    volume = api.volume(imageRef=source['id'], size=3)
    with lab.disk(volume) as disk:
        for offset, size in (512 * MIB - 512, 1024), (700 * MIB + 4096, 200 * 1024), (3072 * MIB - 512, 512):
            disk.write(offset, payload(offset, size))
    for each in volume, api.volume():
        image = lab.upload(each, disk_format='qcow2')
        data = lab.images.raw('GET', image['file'])[2]
        check(
            image['status'] == 'active'
            and image['size'] == len(data) < 5 * MIB
            and image['virtual_size'] == each['size'] << 30,
            image,
        )
        check(image['checksum'] == hashlib.md5(data).hexdigest())
        path = os.path.join(lab.cloud.dir, 'upload.qcow2')
        with open(path, 'wb') as f:
            f.write(data)
        subprocess.run(['qemu-img', 'check', '-q', '-f', 'qcow2', path], check=True)
        for same in each, api.volume(imageRef=image['id'], size=each['size']):
            url = 'nbd://127.0.0.1:%d/%s' % (lab.cloud.base + 9, same['id'])
            subprocess.run(['qemu-img', 'compare', '-q', '-f', 'qcow2', '-F', 'raw', path, url], check=True)
        check((image.get('hw_disk_bus'), image['min_ram']) == (('scsi', 64) if each is volume else (None, 0)), image)
    for name in 'vmdk', 'vdi', 'vhd', 'vhdx', 'ploop':
        answer = api.action(
            '/volumes/' + volume['id'], 'os-volume_upload_image', {'image_name': 'x', 'disk_format': name}, status=501
        )
        fault(answer, 'notImplemented', name)


def main():
    tests = {name[5:]: test for name, test in globals().items() if name.startswith('test_')}
    with Cloud() as cloud:
        lab = VolumeLab(cloud)
        for name in os.environ.get('ONLY', '').split() or tests:
            with report.test(name):
                tests[name](lab)
    report.exit()


if __name__ == '__main__':
    main()
