"""Samples of what release 0.2 added to storage and to the control store. kinds.py checks that each took its form."""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import re
import shutil
import signal
import time
from pathlib import Path

import kinds
from probes import DISK_OFFSETS, MIB
from samples import content
from stored import Stored
from testkit.cloud import counter, until
from testkit.webhook import configure, rule

LUKS = {'provider': 'luks', 'control_location': 'front-end', 'cipher': 'aes-xts-plain64', 'key_size': 256}
SEGMENT_BYTES = 256 * 1024   # The smallest write that gets a segment of its own.
TABLE_SEGMENTS = 28000       # Their entries exceed one page of the segment table.
BULK_PORTS = 150
STEPS_MAX = 10000
WRITERS = 4
COMMITTED_LOCK = re.compile(rb'neutron/!txn/lock.{,64}\x38\x01\x40', re.S)   # LargeTxnLock: committed, then applied.


class StorageSamples:
    def __init__(self, samples):
        self.samples, self.probes, self.cloud = samples, samples.probes, samples.probes.cloud
        self.read, self.create, self.names = samples.read, samples.create, samples.names

    def volume(self, **fields):
        return self.create('volume', 'volume', status='available', **{'size': 1, **fields})

    def volume_type(self, name, **specs):
        return self.create('volume', 'volume_type', '/types', name=name,
                           extra_specs={'ringstack:' + key: value for key, value in specs.items()})

    def write(self, volume, offset, size):
        with self.probes.disk(volume) as disk:
            disk.write(offset, content(offset, size))

    def page_log(self):
        """Only a table of many segments is a log. Nearly all of them are trimmed again, which keeps the archive small
        and adds pages of removals."""
        def count(name):
            return counter(self.cloud, name)

        volume = self.volume(size=8, volume_type=self.volume_type('compressed', compression='True'))
        end = TABLE_SEGMENTS * SEGMENT_BYTES
        with self.probes.disk(volume) as disk:
            for offset in range(0, end, SEGMENT_BYTES):
                is_kept = offset // MIB * MIB in DISK_OFFSETS
                disk.write(offset, content(offset, SEGMENT_BYTES) if is_kept else b'x' * SEGMENT_BYTES)
            # Small writes go through the drives' disk logs, and replace what is there by bytes that compress.
            for offset in range(end, end + 128 * MIB, SEGMENT_BYTES // 2):
                disk.write(offset, b'x' * (SEGMENT_BYTES // 2))
        with self.probes.disk(volume) as disk:
            released = count('disk_segments_released')
            for kept, following in zip(DISK_OFFSETS, (*DISK_OFFSETS[1:], disk.size)):
                for offset in range(kept + MIB, following, 32 * MIB):
                    disk.trim(offset, min(32 * MIB, following - offset))
            until('the segments are deleted', lambda: count('disk_segments_released') - released > TABLE_SEGMENTS - 100,
                  300)
        self.read('disk', volume)
        self.names['page_log'] = volume

    def grown_rings(self):
        self.probes.command('ring', 'set', '--part-power', '15')
        self.probes.command('ring', 'apply')
        self.probes.wait_for_rings(15)

    def inline_objects(self):
        s3 = self.probes.client('s3')
        s3.create_bucket(Bucket='inline')
        for size in (1023, 1024, 4096, 16384):
            s3.put_object(Bucket='inline', Key=str(size), Body=content(size, size))
            self.read('aws', 's3', 'get_object', {'Bucket': 'inline', 'Key': str(size)})

    def transition_minimum(self):
        """Debian's boto3 does not know the header."""
        name, s3 = 'x-amz-transition-default-minimum-object-size', self.probes.client('s3')
        s3.meta.events.register('before-sign.s3.PutBucketLifecycleConfiguration',
                                lambda request, **_: request.headers.add_header(name, 'varies_by_storage_class'))
        s3.put_bucket_lifecycle_configuration(Bucket='inline', LifecycleConfiguration={
            'Rules': [{'Status': 'Enabled', 'Filter': {'Prefix': 'tmp/'}, 'Expiration': {'Days': 3}}]})
        self.read('s3_header', 'get_bucket_lifecycle_configuration', {'Bucket': 'inline'}, name)

    def copies(self):
        """Of an object that stays, of one that is deleted, of a copy, and of a multipart object."""
        s3 = self.probes.client('s3')
        s3.create_bucket(Bucket='copies')
        for key in ('source', 'deleted'):
            s3.put_object(Bucket='copies', Key=key, Body=content(key, 300000))
        for key, source in {'copy': 'copies/source', 'second': 'copies/copy', 'renamed': 'copies/deleted',
                            'parts': 'samples/multipart'}.items():
            s3.copy_object(Bucket='copies', Key=key, CopySource=source)
            self.read('aws', 's3', 'get_object', {'Bucket': 'copies', 'Key': key})
        s3.delete_object(Bucket='copies', Key='deleted')
        self.read('aws', 's3', 'get_object', {'Bucket': 'copies', 'Key': 'parts', 'PartNumber': 2})

    def copied_ranges(self):
        """Spans in a part, and in the share row of a copy of that part's object. Their source is deleted."""
        s3, at = self.probes.client('s3'), {'Bucket': 'ranges', 'Key': 'part'}
        s3.create_bucket(Bucket='ranges')
        s3.put_object(Bucket='ranges', Key='source', Body=content('ranges', 300000))
        upload = s3.create_multipart_upload(**at)['UploadId']
        part = s3.upload_part_copy(**at, UploadId=upload, PartNumber=1, CopySource='ranges/source',
                                   CopySourceRange='bytes=1000-289999')['CopyPartResult']
        s3.complete_multipart_upload(**at, UploadId=upload,
                                     MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': part['ETag']}]})
        s3.copy_object(Bucket='ranges', Key='copy', CopySource='ranges/part')
        s3.delete_object(Bucket='ranges', Key='source')
        for key in ('part', 'copy'):
            self.read('aws', 's3', 'get_object', {'Bucket': 'ranges', 'Key': key})

    def encrypted_volumes(self):
        """Ciphertext does not compress, so the writes are small."""
        kind = self.volume_type('encrypted')
        self.probes.call('volume', 'POST', f'/v3/types/{kind}/encryption', {'encryption': LUKS})
        self.read('get', 'volume', f'/v3/types/{kind}/encryption')
        volume = self.volume(volume_type=kind)
        for step, offset in enumerate(DISK_OFFSETS[:2]):
            self.write(volume, offset + 512, 4096)
            backup = self.create('volume', 'backup', status='available', volume_id=volume, incremental=step > 0)
        snapshot = self.create('volume', 'snapshot', status='available', volume_id=volume)
        self.read('get', 'volume', f'/v3/volumes/{volume}/encryption')
        self.read('new_volume', {'backup_id': backup, 'volume_type': kind})
        self.read('new_volume', {'snapshot_id': snapshot})
        self.read('disk', volume)
        self.read('disk', self.volume(snapshot_id=snapshot))
        self.names['encrypted'] = volume

    def migrated_volume(self):
        volume = self.volume(volume_type='ec-4-2')
        self.write(volume, 512, MIB)
        self.probes.retype(volume, self.volume_type('compressed-ec', compression='True', storage_policy='ec-4-2'))
        self.read('disk', volume)

    def events(self):
        """The receiver refuses them, so they stay in the queue."""
        s3, bucket = self.probes.client('s3'), {'Bucket': 'events'}
        s3.create_bucket(**bucket)
        s3.put_bucket_versioning(**bucket, VersioningConfiguration={'Status': 'Enabled'})
        configure(s3, 'events', rule('ObjectCreated:*', 'ObjectTagging:*', suffix='.jpg'),
                  rule('ObjectRemoved:*', target='arn:minio:sqs::hook:webhook'))
        s3.put_object(**bucket, Key='red flower.jpg', Body=b'red')
        s3.put_object(**bucket, Key='filtered', Body=b'')
        s3.put_object_tagging(**bucket, Key='red flower.jpg', Tagging={'TagSet': [{'Key': 'a', 'Value': 'b'}]})
        s3.delete_object(**bucket, Key='red flower.jpg')
        self.read('aws', 's3', 'get_bucket_notification_configuration', bucket)
        self.read('events', 'events', 3)
        s3.create_bucket(Bucket='interrupted')
        configure(s3, 'interrupted', rule('ObjectCreated:*'))

    def interrupted_events(self):
        """Kills the cloud amid writes, until one of them has left its event as an intent."""
        def write():
            with contextlib.suppress(OSError, http.client.HTTPException):
                while True:
                    self.probes.call('swift', 'PUT', f'{self.probes.account}interrupted/{next(numbers)}', b'x')

        def leaves_an_intent():
            with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
                writers = [pool.submit(write) for _ in range(WRITERS)]
                time.sleep(0.1)
                self.cloud.process.kill()
            for writer in writers:
                writer.result()
            self.cloud.start().process.stop()   # This moves the journals' rows into the indexes.
            found = kinds.has_intent(Stored(self.cloud.data))
            self.cloud.start()
            return found

        s3, numbers = self.probes.client('s3'), itertools.count()
        until('a write is interrupted', leaves_an_intent)
        # A listing decides the writes that have reached a minority.
        self.read('events', 'interrupted', s3.list_objects_v2(Bucket='interrupted')['KeyCount'])

    def degraded_writes(self):
        """Restarts the cloud without a drive, and leaves it stopped. Repair stays paused."""
        drive, away = Path(self.cloud.data, 'drive6'), Path(self.cloud.dir, 'away')
        volume = self.volume(volume_type='ec-4-2')
        self.probes.command('repair', 'pause')
        self.cloud.process.stop()
        drive.rename(away)
        self.cloud.start()
        self.write(volume, 512, MIB)
        self.read('disk', volume)
        path = self.probes.account + 'flushed-ec-4-2/degraded'
        self.probes.call('swift', 'PUT', path, content(path, 300000))
        self.read('swift', path)
        self.cloud.process.stop()
        shutil.rmtree(drive, ignore_errors=True)
        away.rename(drive)

    def interrupted_transaction(self):
        """Kills the cloud when a large transaction is committed and partly applied. To meet that moment, the process
        runs in short steps."""
        network = self.create('network', 'network', name='bulk')
        self.create('network', 'subnet', network_id=network, ip_version=4, cidr='10.9.0.0/24')
        ports = [{'network_id': network, 'name': str(number)} for number in range(BULK_PORTS)]
        process, journal = self.cloud.process.process, Path(self.cloud.data, 'control/journal')
        process.send_signal(signal.SIGSTOP)
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.cloud.base + 4)) as connection:
            connection.request('POST', '/v2.0/ports', json.dumps({'ports': ports}),
                               {'X-Auth-Token': self.probes.api.token, 'Content-Type': 'application/json'})
            for _ in range(STEPS_MAX):
                if any(COMMITTED_LOCK.search(segment.read_bytes()) for segment in journal.iterdir()):
                    break
                process.send_signal(signal.SIGCONT)
                time.sleep(0.0002)
                process.send_signal(signal.SIGSTOP)
            self.cloud.process.kill()
        self.read('ports', network, BULK_PORTS)
        self.names['bulk_network'] = network
