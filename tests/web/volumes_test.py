#!/usr/bin/env tests/python
"""Volumes, snapshots, backups, images and key pairs."""
import functools
import hashlib
import http.server
import os
import subprocess
import threading

from harness import awkward, check, main
from servers_page import next_step
from tenant import Things, create, do, follow, only_looks, remove
from testkit import s3_client
from testkit.targets import add_target, endpoint_of

DISK = os.urandom(1 << 20)
mirrored = {'/disk.raw': DISK}


class Mirror(http.server.BaseHTTPRequestHandler):
    """The one source that this cloud may import from."""

    def do_GET(self):
        found = mirrored.get(self.path, b'')
        self.send_response(200 if found else 404)
        self.send_header('Content-Length', str(len(found)))
        self.end_headers()
        self.wfile.write(found)

    def log_message(self, *_):
        pass


def cinder(site, kind):
    return Things(site, 'volume', f'/{kind}s', kind)


def glance(site):
    return Things(site, 'image', '/images', None)


def image_of_disk(site, name):
    image = glance(site).create(name=name, disk_format='raw', container_format='bare')
    site.api.call('PUT', 'image', f'/images/{image["id"]}/file', DISK, {'Content-Type': 'application/octet-stream'})
    return image


def images(mirror, site):
    browser, name, all_images = site.browser, awkward('image'), glance(site)
    browser.open('images')
    create(browser, '@images.upload', file=site.file('small.raw', DISK))
    do(browser, 'small', '@images.rename', name=name)
    do(browser, name, '@images.visibility', visibility='shared')
    image = all_images.becomes(name, status='active', disk_format='raw', visibility='shared')
    browser.act(name, '@images.download')
    check(site.downloaded('file') == DISK)
    do(browser, name, '@images.createVolume', name='copy')
    check(
        cinder(site, 'volume').becomes('copy', status='available', size=1)['volume_image_metadata']['image_id']
        == image['id']
    )

    create(browser, '@images.import', url=mirror + '/disk.raw')
    imported = all_images.becomes('disk', status='active', disk_format='raw')
    check(site.api.get('image', f'/images/{imported["id"]}/file') == DISK)
    browser.press('@images.import')
    browser.fill(url=mirror + '/disk.raw.xz')
    browser.refused('compressed')
    create(browser, '@images.import', url=mirror + '/missing.iso')
    browser.sees('The import of missing failed')
    browser.audit('images')
    for doomed in name, 'missing':
        remove(browser, doomed, '@images.delete')
        check(not all_images.named(doomed))


def cloud_images(mirror, site):
    browser, path = site.browser, site.file('empty.qcow2', b'')
    subprocess.run(['qemu-img', 'create', '-q', '-f', 'qcow2', path, '1M'], check=True)
    with open(path, 'rb') as f:
        disk = f.read()
    sha256, sha512 = hashlib.sha256(disk).hexdigest(), hashlib.sha512(disk).hexdigest()
    debian, rocky = 'debian-13-generic-amd64.qcow2', 'Rocky-9-GenericCloud-Base.latest.x86_64.qcow2'
    mirrored.update({
        f'/images/cloud/trixie/latest/{debian}': disk,
        '/images/cloud/trixie/latest/SHA512SUMS': f'{"0" * 128}  old-{debian}\n{sha512}  {debian}\n'.encode(),
        f'/pub/rocky/9/images/x86_64/{rocky}': disk,
        f'/pub/rocky/9/images/x86_64/{rocky}.CHECKSUM': f'# {rocky}: 9 bytes\r\nSHA256 ({rocky}) = {sha256}'.encode(),
        '/noble/current/noble-server-cloudimg-amd64.img': disk + b'changed',
        '/noble/current/SHA256SUMS': f'{sha256} *noble-server-cloudimg-amd64.img\n'.encode(),
        '/jammy/current/SHA256SUMS': b'<html>Not a list</html>'})
    browser.open('launch')
    for _ in range(2):
        next_step(browser)
    create(browser, '@launch.cloudImage', system='Debian 13', mirror=mirror)
    image = glance(site).named('Debian 13')
    check((image['status'], image['os_hash_value']) == ('active', sha512))
    check(browser.find('[name=image]').get_attribute('value') == image['id'])
    browser.open('images')
    create(browser, '@images.cloudImage', system='Rocky', mirror=mirror + '/')
    check(glance(site).named('Rocky Linux 9')['status'] == 'active')
    for system, why in (('Ubuntu 24.04', 'does not match'), ('Ubuntu 22.04', 'has no SHA-256'),
                        ('Debian 12', 'the list of checksums')):
        browser.press('@images.cloudImage')
        browser.fill(system=system, mirror=mirror)
        browser.refused(why)
        check(not glance(site).named(system))


def volumes(site):
    browser, name, snapshot = site.browser, awkward('disk'), awkward('before')
    all_volumes, snapshots = cinder(site, 'volume'), cinder(site, 'snapshot')
    browser.open('volumes')
    create(browser, '@volumes.create', name='disk', size=1)
    do(browser, 'disk', '@volumes.rename', name=name)
    do(browser, name, '@volumes.extend', size=2)
    volume = all_volumes.becomes(name, size=2, status='available')
    browser.row_says(name, '2 GiB')
    for title in snapshot, 'later':
        do(browser, name, '@volumes.snapshot', name=title)
        snapshots.becomes(title, status='available', volume_id=volume['id'])
    browser.audit('volumes')
    follow(browser, name)
    browser.sees('Bootable')
    browser.audit('volume')

    browser.open('snapshots')
    do(browser, snapshot, '@snapshots.createVolume', name='clone')
    all_volumes.becomes('clone', status='available', size=2, snapshot_id=snapshots.named(snapshot)['id'])
    check('@snapshots.revert' not in browser.offered(snapshot), 'only the latest can be reverted to')
    browser.audit('snapshots')
    remove(browser, 'later', '@snapshots.delete')
    browser.gone('later')
    check(not snapshots.named('later'))
    before = all_volumes.get(volume)['updated_at']
    browser.act(snapshot, '@snapshots.revert')
    browser.confirm(name)
    check(all_volumes.becomes(volume, status='available')['updated_at'] != before)
    browser.open('volumes')
    remove(browser, name, '@volumes.delete', snapshot)
    all_volumes.goes(volume)


def shares(site):
    browser, name = site.browser, awkward('files')
    all_shares, snapshots = Things(site, 'share', '/shares', 'share'), Things(site, 'share', '/snapshots', 'snapshot')
    browser.open('shares')
    browser.press('@shares.create')
    browser.fill(name='first', size=1001)
    browser.refused('Share space')
    create(browser, '@shares.create', name='first', size=1)
    share = all_shares.becomes('first', status='available')
    browser.sees(share['mount_command'])

    def rules():
        listed = site.api.get('share', '/share-access-rules?share_id=' + share['id'])['access_list']
        return [(rule['access_to'], rule['access_level']) for rule in listed]
    create(browser, '@shares.allow', clients=' 10.0.0.0/24 ', level='Read only')
    check(rules() == [('10.0.0.0/24', 'ro')])
    browser.audit('shares')
    remove(browser, '10.0.0.0/24', '@shares.deny')
    site.until('the rule goes', lambda: not rules())
    browser.open('shares')
    do(browser, 'first', '@shares.rename', name=name)
    do(browser, name, '@shares.snapshot', name='monday')
    snapshots.becomes('monday', status='available')
    follow(browser, name)
    do(browser, 'monday', '@shares.revert')
    all_shares.becomes(name, status='available')
    do(browser, 'monday', '@shares.copy', name='copy')
    browser.sees(all_shares.becomes('copy', status='available')['mount_command'])
    browser.open('shares')
    follow(browser, name)
    remove(browser, 'monday', '@shares.deleteSnapshot')
    browser.open('shares')
    do(browser, name, '@shares.extend', size=2)
    all_shares.becomes(name, status='available', size=2)
    for doomed in name, 'copy':
        remove(browser, doomed, '@shares.delete')
        site.until('the share goes', lambda doomed=doomed: not all_shares.named(doomed))


def backups(site):
    browser, name, full = site.browser, awkward('data'), awkward('full')
    all_volumes, all_backups = cinder(site, 'volume'), cinder(site, 'backup')
    volume = all_volumes.becomes(
        all_volumes.create(name=name, size=1, imageRef=image_of_disk(site, 'seed')['id']), status='available'
    )
    spare = all_volumes.create(name='spare', size=1)
    browser.open('volumes')
    do(browser, name, '@volumes.backUp', name=full)
    all_backups.becomes(full, status='available', volume_id=volume['id'])
    all_volumes.becomes(volume, status='available')
    browser.open('backups')
    create(browser, '@backups.create', volume=name, name='step', incremental=True)
    step = all_backups.becomes('step', status='available', is_incremental=True)
    do(browser, 'step', '@backups.restore', name='restored')
    all_volumes.becomes('restored', status='available', size=1)
    browser.audit('backups')
    browser.act(full, '@backups.restoreOver')
    browser.fill(volume='spare')
    browser.confirm('spare')
    spare = all_volumes.becomes(spare, status='available', bootable='true')
    remove(browser, 'step', '@backups.delete')
    all_backups.goes(step)

    browser.js('location.hash = "#/volumes/" + arguments[0]', spare['id'])
    browser.sees(spare['id'])
    do(browser, None, '@volumes.makeImage', name='proof')
    image = glance(site).becomes('proof', status='active')
    start = site.api.call('GET', 'image', f'/images/{image["id"]}/file', headers={'Range': f'bytes=0-{len(DISK) - 1}'})
    check(start == DISK, 'the restored volume has other bytes')


def backups_at_a_target(site):
    browser, all_volumes, all_backups = site.browser, cinder(site, 'volume'), cinder(site, 'backup')
    s3 = s3_client.clients(site.cloud)[0]
    s3.create_bucket(Bucket='vault')
    add_target(site.cloud.data, 'far', endpoint_of(site.cloud), s3.keys, '--bucket', 'vault',
               '--project', site.api.project)
    all_volumes.becomes(all_volumes.create(name='precious', size=1), status='available')
    site.log_in('admin')
    browser.open('backups')
    create(browser, '@backups.create', volume='precious', name='away', place='far')
    backup = all_backups.becomes('away', status='available', availability_zone='far')
    browser.act('away', '@backups.verify')
    path = '/backups/' + backup['id']
    site.until('it is verified', lambda: site.api.call('GET', 'volume', path)['backup'].get('ringstack:verified_at'))

    saved = {o['Key']: s3.get_object(Bucket='vault', Key=o['Key'])['Body'].read()
             for o in s3.list_objects_v2(Bucket='vault')['Contents']}
    remove(browser, 'away', '@backups.delete')
    all_backups.goes(backup)
    for key, data in saved.items():
        s3.put_object(Bucket='vault', Key=key, Body=data)
    with open(os.path.join(site.cloud.data, 'recovery-key')) as f:
        text = next(word for word in f.read().split() if word.startswith('RSK1'))
    create(browser, '@backups.import', target='far', key=text)
    all_backups.becomes('away', status='available', id=backup['id'])


def key_pairs(site):
    """The private key is given once, to the browser."""
    browser, name, user = site.browser, 'my key_1-a', site.api.named('identity', '/users', site.user('member')[0])

    def stored():
        return {
            k['keypair']['name']: k['keypair']
            for k in site.api.get('compute', '/os-keypairs?user_id=' + user['id'])['keypairs']
        }

    browser.open('keys')
    create(browser, '@keys.create', name=name)
    check(b'PRIVATE KEY' in site.downloaded(name + '.pem'))
    create(browser, '@keys.create', name='given', key=stored()[name]['public_key'])
    check(stored()['given']['fingerprint'] == stored()[name]['fingerprint'])
    browser.row('given')
    browser.audit('keys')
    remove(browser, name, '@keys.delete')
    check(list(stored()) == ['given'])


def roles(site):
    browser, image = site.browser, image_of_disk(site, 'read')
    volume = cinder(site, 'volume').becomes(cinder(site, 'volume').create(name='read', size=1), status='available')
    cinder(site, 'snapshot').create(name='read', volume_id=volume['id'])
    cinder(site, 'backup').create(name='read', volume_id=volume['id'])
    site.log_in('admin')
    browser.open('images')
    do(browser, 'read', '@images.visibility', visibility='public')
    check(glance(site).get(image)['visibility'] == 'public')
    site.log_in('reader')
    for page in 'images', 'volumes', 'snapshots', 'backups':
        browser.open(page)
        browser.row('read')
        only_looks(browser, '@images.download')
    for path, seen in (
        ('volumes/' + volume['id'], 'Bootable'),
        ('keys', 'No key pairs'),
        ('launch', 'needs the role member'),
    ):
        browser.js('location.hash = "#/" + arguments[0]', path)
        browser.sees(seen)
        only_looks(browser)


if __name__ == '__main__':
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Mirror) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        source = f'127.0.0.1:{server.server_port}'
        with_mirror = [functools.update_wrapper(functools.partial(test, 'http://' + source), test)
                       for test in (images, cloud_images)]
        main([*with_mirror, volumes, shares, backups, backups_at_a_target, key_pairs, roles],
             '--image-source', source, role='member')
