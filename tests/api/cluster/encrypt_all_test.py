#!/usr/bin/env tests/python
"""`ringstack encryption` on every path that makes data. The bytes on the drives are the judge.

The cases build on each other. What is `old` was made before the setting."""
import json
import subprocess
import tempfile
from pathlib import Path

from testkit import cinder, guest_vm, nova
from testkit.cases import run_each
from testkit.cinder_lab import VolumeLab
from testkit.cloud import Report, check, payload, until
from testkit.control_records import control_records
from testkit.doors import World, ok
from testkit.fake_s3 import FakeS3
from testkit.glance import Api as Glance
from testkit.keystone import demo_password, keystone
from testkit.protection import ProtectedCloud
from testkit.recovery import answer, command
from testkit.s3_client import fails
from testkit.server_lab import ServerLab, missing

MIB = 1 << 20
SSE = 'ServerSideEncryption'
report = Report()


def marker(name):
    return f'<plain {name}>'.encode()


def content(name, size=64 * 1024):
    return marker(name).ljust(64, b'.') * (size // 64)


class Lab:
    def __init__(self, cloud, far, safe):
        self.cloud, self.world, self.nova, self.volumes = cloud, World(cloud), nova.demo_of(cloud), VolumeLab(cloud)
        self.owner, self.s3, self.admin = self.world.owner, self.world.owner.boto, self.volumes.api
        self.admin.ok(200, 'PUT', '/os-quota-sets/' + self.nova.project, {'quota_set': {'volumes': 100}})
        self.volumes.type('packed', compression='true')
        self.other = self.volumes.type('other')
        self.api = self.volumes.api = cinder.Api(cloud, 'demo', demo_password(cloud))
        self.s3.create_bucket(Bucket='files')
        self.s3.put_object(Bucket='files', Key='old', Body=content('old object'))
        self.upload('old-parts', content('old parts'))
        self.s3.put_object(Bucket='files', Key='old-empty', Body=b'')
        self.begun = self.s3.create_multipart_upload(Bucket='files', Key='begun')['UploadId']
        self.early = self.s3.upload_part(Bucket='files', Key='begun', UploadId=self.begun, PartNumber=1, Body=b'x')
        cloud.add_target(far, safe)
        cloud.run('protect', 'start', 'far', '--project', 'demo')
        cloud.run('protect', 'stop', '--project', 'demo')
        self.point, = answer(self.nova, 'backup', 'list', '--source', 'files', '--as-of', 'newest')
        self.old = self.volumes.filled(content('old volume'), name='old')

    def upload(self, key, data):
        where = {'Bucket': 'files', 'Key': key}
        where['UploadId'] = self.s3.create_multipart_upload(**where)['UploadId']
        part = self.s3.upload_part(**where, PartNumber=1, Body=data)
        self.s3.complete_multipart_upload(**where, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': part['ETag']}]})

    def check_object(self, key, data, bucket='files'):
        got = self.s3.get_object(Bucket=bucket, Key=key)
        check(got.get(SSE) == 'AES256' and got['Body'].read() == data, (key, got))

    def check_volume(self, volume, name, data=None):
        """It has the data, and what is written to it is noted for test_drives."""
        check(volume['encrypted'], volume)
        check(data is None or self.volumes.read(volume, len(data)) == data, name)
        with self.volumes.disk(volume) as disk:
            disk.write(16 * MIB, content(name))
        self.secrets.append(marker(name))

    def plain(self, kind):
        return {f['name'] for f in json.loads(self.cloud.run('exposure', '--json'))['findings'] if f['kind'] == kind}

    def test_setting(self):
        """the setting names its scope, and covers no other project"""
        self.secrets = []
        check('--all' in self.cloud.run('encryption', 'on', status=2))
        check('no project' in self.cloud.run('encryption', 'on', '--project', 'nobody', status=1))
        check('Default/demo' in self.cloud.run('encryption', 'on', '--project', 'demo'))
        check(not self.admin.volume()['encrypted'])

    def test_s3(self):
        """S3: puts, parts and copies are encrypted, and the bucket's owner cannot end that"""
        self.s3.delete_bucket_encryption(Bucket='files')
        for key, size in ('inline', 1024), ('blob', MIB):
            self.s3.put_object(Bucket='files', Key=key, Body=content(key, size))
            self.check_object(key, content(key, size))
        self.upload('parts', content('parts'))
        self.check_object('parts', content('parts'))
        self.s3.copy_object(Bucket='files', Key='copy', CopySource='files/old')
        self.check_object('copy', content('old object'))
        where = {'Bucket': 'files', 'Key': 'begun', 'UploadId': self.begun}
        fails('InvalidRequest', self.s3.upload_part, **where, PartNumber=2, Body=content('late part'))
        fails('InvalidRequest', self.s3.complete_multipart_upload, **where,
              MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': self.early['ETag']}]})
        self.secrets += map(marker, ('inline', 'blob', 'parts'))

    def test_swift(self):
        """Swift: puts, copies and large objects are encrypted, and a manifest cannot name plain segments"""
        ok(self.owner.swift('PUT', '/files_segments'))
        ok(self.owner.swift('PUT', '/files_segments/1', content('segment')))
        ok(self.owner.swift('PUT', '/files/large?multipart-manifest=put', json.dumps([{'path': 'files_segments/1'}])))
        self.check_object('large', content('segment'))
        ok(self.owner.swift('PUT', '/files/swift-copy', b'', {'X-Copy-From': 'files/old'}))
        self.check_object('swift-copy', content('old object'))
        plain = json.dumps([{'path': 'files/old'}])
        check(self.owner.swift('PUT', '/files/no?multipart-manifest=put', plain)[0] == 409)
        self.secrets.append(marker('segment'))

    def test_segments_keep_their_default(self):
        """a container of segments keeps a default encryption of its own"""
        rule = {'Rules': [{'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}]}
        self.s3.put_bucket_encryption(Bucket='files_segments', ServerSideEncryptionConfiguration=rule)
        ok(self.owner.swift('PUT', '/files_segments/2', b'x'))
        self.s3.get_bucket_encryption(Bucket='files_segments')

    def test_bucket_restores(self):
        """restores: plain objects of a backup come back encrypted, in a copy and in place"""
        command(self.nova, 'backup', 'restore', self.point['id'], '--name', 'restored')
        for key, data in ('old', content('old object')), ('old-parts', content('old parts')), ('old-empty', b''):
            self.check_object(key, data, 'restored')
        check(self.plain('plain_objects') == {'files', 'front'} and not self.plain('plain_bucket'))
        self.s3.delete_object(Bucket='files', Key='old')
        command(self.nova, 'backup', 'restore', self.point['id'], '--in-place')
        self.check_object('old', content('old object'))

    def test_volumes(self):
        """volumes: no type, clone, snapshot, image or backup gives a plain one"""
        old, data = self.old['id'], content('old volume')
        self.new = self.api.volume(volume_type='packed')
        self.check_volume(self.new, 'blank')
        self.check_volume(self.api.volume(source_volid=old), 'clone', data)
        self.check_volume(self.api.volume(snapshot_id=self.api.snapshot(old)['id'], size=2), 'of snapshot', data)
        self.check_volume(self.api.volume(imageRef=nova.image(nova.Api(self.cloud))), 'of image')
        self.check_volume(self.volumes.restore(self.volumes.backup(self.old)), 'restored', data)
        self.check_volume(self.api.volume(source_volid=self.new['id']), 'clone of new')

    def test_groups(self):
        """the copy of a group of plain volumes is encrypted"""
        kind = self.admin.ok(202, 'POST', '/group_types', {'group_type': {'name': 'g'}}, '3.14')['group_type']['id']
        body = {'group': {'group_type': kind, 'volume_types': [self.old['volume_type']]}}
        group = self.api.ok(202, 'POST', '/groups', body, '3.14')['group']['id']
        self.api.until('/groups/' + group, 'available', version='3.14')
        self.api.ok(202, 'PUT', '/groups/' + group, {'group': {'add_volumes': self.old['id']}}, '3.14')
        self.api.until('/groups/' + group, 'available', version='3.14')
        copy = self.api.ok(202, 'POST', '/groups/action', {'create-from-src': {'source_group_id': group}}, '3.14')
        self.api.until('/groups/' + copy['group']['id'], 'available', version='3.14')
        volume, = (v for v in self.api.ok(200, 'GET', '/volumes/detail', None, '3.14')['volumes']
                   if v['group_id'] == copy['group']['id'])
        self.check_volume(volume, 'of group', content('old volume'))

    def test_shares(self):
        """shares: one of the default type is encrypted"""
        body = {'share': {'share_proto': 'NFS', 'size': 1}}
        self.nova.ok(201, 'POST', '//v2.0/subnets', {'subnet': {'ip_version': 4, 'cidr': '10.9.0.0/24', 'network_id': (
            self.nova.ok(201, 'POST', '//v2.0/networks', {'network': {}}, service='network')['network']['id'])}},
            service='network')
        check(self.nova.ok(200, 'POST', '//share/v2/shares', body, service='volume')['share']['encrypted'])

    def test_servers(self):
        """servers: own disks are encrypted copies of the image, also after a shelving"""
        if missing():
            report.skip('servers', missing())
            return
        lab, path = ServerLab(self.cloud, None), Path(self.cloud.dir, 'image.raw')
        lab.new_flavor('s', swap=1)
        data = guest_vm.small_image().ljust(9 * MIB, b'\0') + payload(1, MIB)
        path.write_bytes(data)
        lab.image, lab.network = lab.new_image('small', path, os_shutdown_timeout='0', visibility='public'), None
        plain = lab.create(name='of admin', networks='none')
        lab.reach(plain, 'ACTIVE')
        lab.api = self.nova
        server = lab.create(name='of demo', networks='none')
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'a line of the console')
        check(self.plain('plain_server') == {'of admin'})
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        check(self.plain('plain_server') == {'of admin'})
        lab.act(server, 'unshelve', 'ACTIVE')
        point = answer(self.nova, 'backup', 'create', '--server', server, '--target', 'far')
        lab.act(server, 'os-stop', 'SHUTOFF')
        command(self.nova, 'backup', 'restore', point['id'], '--in-place')
        lab.reach(server, 'SHUTOFF')
        image = self.nova.ok(202, 'POST', f'/servers/{server}/action', {'createImage': {'name': 'i'}}, '2.60')
        lab.reach(server, 'SHUTOFF')
        self.check_volume(self.api.volume(imageRef=image['image_id']), 'of server', data)
        check(self.plain('plain_server') == {'of admin'})
        self.check_secret_image(image['image_id'])

    def check_secret_image(self, image):
        """It fills no plain volume, in any project."""
        Glance(self.cloud).patch(403, {'self': '/v2/images/' + image}, ('remove', '/os_glance_encrypted'))
        body = {'os-reimage': {'image_id': image}}
        refusal = self.api.ok(400, 'POST', f'/volumes/{self.old["id"]}/action', body, '3.68')
        check('is encrypted' in str(refusal), refusal)
        check(self.admin.volume(imageRef=image)['encrypted'])

    def test_images(self):
        """images: uploads, what is unpacked from them, and another project's import are encrypted"""
        raw, packed = Path(self.cloud.dir, 'upload.raw'), Path(self.cloud.dir, 'upload.qcow2')
        data = content('upload', MIB)
        raw.write_bytes(data)
        subprocess.run(['qemu-img', 'convert', '-O', 'qcow2', raw, packed], check=True)
        body = {'name': 'upload', 'disk_format': 'qcow2', 'container_format': 'bare'}
        image = self.nova.ok(201, 'POST', '//v2/images', body, service='image')['id']
        self.nova.ok(204, 'PUT', f'//v2/images/{image}/file', raw=packed.read_bytes(), service='image',
                     headers={'Content-Type': 'application/octet-stream'})
        raw.unlink()
        packed.unlink()
        self.check_volume(self.api.volume(imageRef=image), 'upload', data)
        other = Glance(self.cloud)
        copy = '/v2/images/' + other.ok(201, 'POST', '/v2/images', body)['id']
        method = {'name': 'glance-download', 'glance_image_id': image, 'glance_region': 'RegionOne'}
        other.ok(202, 'POST', copy + '/import', {'method': method})
        until('no import', lambda: other.ok(200, 'GET', copy)['status'] == 'active')
        check('upload' not in self.plain('plain_image') and self.plain('plain_image'))

    def test_drives(self):
        """the drives have nothing in the clear that was written under the setting"""
        old = marker('old volume')
        check(self.volumes.on_drives(old, *self.secrets) == {old})

    def test_off(self):
        """without the setting, an encrypted volume of a plain type is still cloned, retyped, restored and undeleted"""
        self.cloud.run('encryption', 'off', '--project', 'demo')
        check(not self.api.volume()['encrypted'] and SSE not in self.s3.put_object(Bucket='files', Key='k', Body=b'x'))
        path = '/volumes/' + self.new['id']
        self.check_volume(self.api.volume(source_volid=self.new['id']), 'late clone')
        restored = self.volumes.restore(self.volumes.backup(self.new))
        check(restored['encrypted'] and restored['volume_type'] == 'packed', restored)
        check(self.volumes.read(restored, 64 * 1024, 16 * MIB) == content('blank'))
        self.api.action(path, 'os-retype', {'new_type': 'other'})
        self.api.until(path, 'available')
        self.api.delete(path)
        check(answer(self.nova, 'bin', 'restore', self.new['id'])['notes'] == [])
        back = self.api.until(path, 'available')
        check(back['encrypted'] and back['volume_type'] == 'other', back)

    def test_cloud(self):
        """the cloud's setting covers every project, and a project's goes with the project"""
        token = self.admin.token
        project = keystone(self.cloud, 'POST', '/projects', {'project': {'name': 'brief'}}, token)[0]['project']['id']
        self.cloud.run('encryption', 'on', '--project', 'brief')
        self.cloud.run('encryption', 'on', '--all')
        check('whole cloud' in self.cloud.run('encryption', 'off', '--project', 'demo', status=1))
        check(self.admin.volume()['encrypted'] and SSE in self.s3.put_object(Bucket='files', Key='k', Body=b'x'))
        keystone(self.cloud, 'DELETE', '/projects/' + project, token=token)
        check([key for key in control_records(self.cloud) if '/encrypt/' in key] == ['identity/encrypt/cloud'])
        check(json.loads(self.cloud.run('encryption', 'status', '--json')) == {'cloud': True, 'projects': []})


def main():
    far = FakeS3()
    far.make('vault')
    with ProtectedCloud(compute=True) as cloud, tempfile.TemporaryDirectory() as safe:
        run_each(report, (test for name, test in vars(Lab).items() if name.startswith('test_')), Lab(cloud, far, safe))
    report.exit()


if __name__ == '__main__':
    main()
