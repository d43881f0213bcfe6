#!/usr/bin/env tests/python
"""Copies between images and volumes outlast a crash, and a backup of the control store outlasts a cut link."""
import os
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from testkit import s3_client
from testkit.cinder_lab import MIB, VolumeLab
from testkit.cloud import Cloud, Nodes, Report, check, counter, md5, payload, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.lab import on
from testkit.target_backups import Wire
from testkit.targets import add_target

SIZE, NOTE_S = 128 * MIB, 3
DATA = payload('resume', SIZE)


def await_bytes(name, least):
    until('the copy advances', lambda: counter(cloud, name) >= least, 120, pause=0.001)


def check_contents():
    with lab.disk(volume) as disk:
        check(md5(b''.join(disk.read(at, MIB) for at in range(0, SIZE, MIB))) == md5(DATA))


def test_reimage():
    body = {'image_id': lab.images.image(DATA)['id']}
    lab.api.action(path, 'os-reimage', body, version='3.68')
    await_bytes('volume_image_bytes', SIZE // 4)
    cloud.process.process.send_signal(signal.SIGSTOP)
    time.sleep(NOTE_S)   # The copy records its position after the next piece.
    cloud.process.process.send_signal(signal.SIGCONT)
    await_bytes('volume_image_bytes', counter(cloud, 'volume_image_bytes') + 8 * MIB)
    lab.restart()
    lab.api.until(path, 'available', looks=100000)
    check(0 < counter(cloud, 'volume_image_bytes') <= SIZE * 3 // 4)
    check_contents()
    with lab.disk(volume) as disk:
        disk.write(0, bytes(4096))
    lab.api.action(path, 'os-reimage', body, version='3.68')   # A new job begins at the start.
    lab.api.until(path, 'available', looks=100000)
    check_contents()


def test_upload():
    before = counter(cloud, 'image_bytes_written')
    answer = lab.api.action(path, 'os-volume_upload_image', {'image_name': 'up', 'disk_format': 'qcow2'})
    await_bytes('image_bytes_written', before + SIZE // 2)
    lab.restart()
    lab.api.until(path, 'available', looks=100000)
    check(0 < counter(cloud, 'image_bytes_written') <= SIZE // 2 + MIB)
    image = lab.images.ok(200, 'GET', '/v2/images/' + answer['os-volume_upload_image']['image_id'])
    packed, raw = Path(cloud.dir, 'packed'), Path(cloud.dir, 'raw')
    packed.write_bytes(lab.images.raw('GET', image['file'])[2])
    raw.write_bytes(DATA)
    check(md5(packed.read_bytes()) == image['checksum'])
    subprocess.run(['qemu-img', 'compare', '-q', packed, raw], check=True)


def fill_control_store():
    for _ in range(140):
        lab.images.image(**{name: os.urandom(14000).hex() for name in 'abcd'})


def test_control_backup_on_drives():
    cloud.data, node = os.path.join(cloud.dir, 'node1'), cloud.processes[3]
    on(cloud, 'cluster', 'recovery-key', 'create')
    fill_control_store()
    with ThreadPoolExecutor() as pool:
        backup = pool.submit(on, cloud, 'cluster', 'backups', '--now')

        def find_part():
            return [p for p in Path(cloud.dir).glob('drive3/control-backups/*.part') if p.stat().st_size > MIB]
        part = until('the node has some parts', find_part, 60, pause=0.001)[0]
        node.kill()
        check(part.exists())
        node.start()
        backup.result()
    whole = part.with_suffix('')
    check({md5(copy.read_bytes()) for copy in Path(cloud.dir).rglob(whole.name)} == {md5(whole.read_bytes())})


def test_control_backup_through_long_outage():
    with ThreadPoolExecutor() as pool:
        pool.submit(on, cloud, 'cluster', 'backups', '--now')   # The command may give up waiting.

        def find_part():
            return [p for p in Path(cloud.dir).glob('drive1/control-backups/*.part') if p.stat().st_size > MIB]
        part = until('the first node has some parts', find_part, 60, pause=0.001)[0]
        for node in cloud.STORAGE:
            cloud.processes[node].kill()
        check(part.exists())
        until('the backup passes the last node over', lambda: 'backup_skipped node=4' in cloud.log(), 300)
        for node in cloud.STORAGE:
            cloud.processes[node].start()
        until('the same backup is complete', part.with_suffix('').exists)


def test_control_backup():
    fill_control_store()
    with Cloud('--no-compute') as far, ThreadPoolExecutor() as pool:
        s3, wire = s3_client.clients(far)[0], Wire(far.base + 1)
        s3.create_bucket(Bucket='vault')
        add_target(cloud.data, 'far', wire.url, s3.keys, '--bucket', 'vault')
        wire.cut(after=6 * MIB)
        backup = pool.submit(on, cloud, 'cluster', 'backups', '--now')
        until('a request fails for good', lambda: counter(cloud, 'target_failures'), 60)
        wire.mend()
        backup.result()
        size = max(found['Size'] for found in s3.list_objects_v2(Bucket='vault')['Contents'])
        check(6 * MIB < size < wire.sent < size + 3 * MIB)
        check(not s3.list_multipart_uploads(Bucket='vault').get('Uploads'))


def test_control_backup_in_steps():
    """The second part hangs until the third has arrived, and so does the first range that is read back."""
    def watch(method, key, query):
        if 'control-store/' in key and (method == 'GET' or query.get('partNumber') in ('2', '3')):
            arrived.append(method)
            changed.notify_all()
            together.append(changed.wait_for(lambda: arrived.count(method) > 1, 10))
    far, arrived, together = FakeS3(), [], []
    far.make('vault')
    changed, far.refuse = threading.Condition(far.lock), watch
    on(cloud, 'target', 'remove', 'far', '--force')
    fill_control_store()
    add_target(cloud.data, 'near', far.url, KEYS, '--bucket', 'vault')
    on(cloud, 'cluster', 'backups', '--now')
    check(set(arrived) == {'PUT', 'GET'} and all(together))


report = Report()
with Cloud('--no-compute') as cloud:
    lab = VolumeLab(cloud)
    volume = lab.api.volume()
    path = '/volumes/' + volume['id']
    with report.test('an image is copied into a volume'):
        test_reimage()
    with report.test('a volume is uploaded as qcow2'):
        test_upload()
with Cloud('--no-compute') as cloud:
    lab = VolumeLab(cloud)
    with report.test('the control store is sent to a target', essential=True):
        test_control_backup()
    with report.test('its parts are in flight together'):
        test_control_backup_in_steps()
with Nodes() as cloud, report.test('the control store is sent to nodes that crash'):
    lab = VolumeLab(cloud)
    test_control_backup_on_drives()
    test_control_backup_through_long_outage()
report.exit()
