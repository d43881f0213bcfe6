"""Changes what a release stored. Each change returns a check, which runs after a crash and a restart."""
import json

from probes import DISK_OFFSETS, MIB, TARGET, digest
from samples import content
from testkit import nova, recovery, replication
from testkit.cloud import check, counter, until
from testkit.keystone import host_of


def overwrite(probes, volume, seed):
    """Writes across old blocks and holes. Returns what observe('disk') must show then."""
    with probes.disk(volume) as disk:
        windows = [bytearray(disk.read(offset, 2 * MIB)) for offset in DISK_OFFSETS]
        for offset, window in zip(DISK_OFFSETS, windows):
            for at in (1024, MIB - 1024):
                window[at:at + 2048] = data = content(f'{seed} {offset + at}', 2048)
                disk.write(offset + at, data)
    return [digest(window) for window in windows]


def holds(probes, bucket, objects):
    """A check that the bucket has exactly these objects."""
    def verify():
        s3 = probes.client('s3')
        keys = [entry['Key'] for entry in s3.list_objects_v2(Bucket=bucket)['Contents']]
        check(keys == sorted(objects), keys)
        for key, data in objects.items():
            check(s3.get_object(Bucket=bucket, Key=key)['Body'].read() == data, key)
    return verify


def volumes(probes, recorded):
    wanted = {read[1]: overwrite(probes, read[1], read[1]) for read, _ in recorded['reads'] if read[0] == 'disk'}
    check(wanted)
    return lambda: check({volume: probes.observe('disk', volume) for volume in wanted} == wanted)


def sharded_container(probes, recorded):
    names = {'%03d' % number for number in range(300)}
    for key in ('000', '150', '299'):
        probes.call('swift', 'DELETE', f'{probes.account}sharded/{key}')
        probes.call('swift', 'PUT', f'{probes.account}sharded/{key}+', b'new')
        names ^= {key, key + '+'}
    return lambda: check(probes.call('swift', 'GET', probes.account + 'sharded').decode().split() == sorted(names))


def unfinished_upload(probes, recorded):
    s3, name = probes.client('s3'), {'Bucket': 'samples', 'Key': 'unfinished'}
    upload, = s3.list_multipart_uploads(Bucket='samples')['Uploads']
    parts = s3.list_parts(**name, UploadId=upload['UploadId'])['Parts']
    s3.complete_multipart_upload(**name, UploadId=upload['UploadId'], MultipartUpload={
        'Parts': [{'PartNumber': part['PartNumber'], 'ETag': part['ETag']} for part in parts]})
    return lambda: check(s3.get_object(**name)['Body'].read() == content(1, 5 * MIB) + content(2, 7))


def share_rows(probes, recorded):
    """Holders come and go, and the source goes."""
    s3 = probes.client('s3')
    shared = counter(probes.cloud, 'object_copies_shared', host_of(probes.cloud))
    for key in ('second', 'renamed', 'parts'):
        s3.copy_object(Bucket='copies', Key='new ' + key, CopySource='copies/' + key)
    check(counter(probes.cloud, 'object_copies_shared', host_of(probes.cloud)) == shared + 3)
    for key in ('source', 'second', 'renamed', 'parts'):
        s3.delete_object(Bucket='copies', Key=key)
    return holds(probes, 'copies', {'copy': content('source', 300000), 'new second': content('source', 300000),
                                    'new renamed': content('deleted', 300000),
                                    'new parts': content(1, 5 * MIB) + content(2, 7)})


def blob_files(probes, recorded):
    s3 = probes.client('s3')
    s3.put_object(Bucket='inline', Key='4096', Body=content('new', 5000))
    s3.delete_object(Bucket='inline', Key='1024')
    s3.put_object_tagging(Bucket='inline', Key='16384', Tagging={'TagSet': [{'Key': 'a', 'Value': 'b'}]})
    return holds(probes, 'inline', {'1023': content(1023, 1023), '4096': content('new', 5000),
                                    '16384': content(16384, 16384)})


def event_queue(probes, recorded):
    """The stored rule raises an event, and the queue empties."""
    s3 = probes.client('s3')
    s3.put_object(Bucket='interrupted', Key='new', Body=b'')

    def verify():
        until('the queue is empty', lambda: b'ringstack_webhook_backlog{target="hook"} 0\n' in
              probes.call('metrics', 'GET', '/metrics'))
        # An empty queue has settled every interrupted write, so no further object can appear.
        keys = [entry['Key'] for entry in probes.client('s3').list_objects_v2(Bucket='interrupted')['Contents']]
        check('new' in keys)
        probes.receiver.expect('interrupted', [('ObjectCreated:Put', key) for key in keys])
    return verify


def page_log(probes, recorded):
    """A migration moves every segment that the table lists, and writes checkpoints."""
    volume = recorded['names']['page_log']
    wanted = overwrite(probes, volume, volume)
    probes.retype(volume, 'ec-4-2')
    return lambda: check(probes.observe('disk', volume) == wanted)


def encrypted_backup(probes, recorded):
    """A further backup continues the release's chain."""
    volume = recorded['names']['encrypted']
    wanted = overwrite(probes, volume, volume)
    backup = probes.call('volume', 'POST', '/v3/backups', {'backup': {'volume_id': volume, 'incremental': True}})
    probes.wait('volume', '/v3/backups/' + backup['backup']['id'], 'available')
    source = {'backup_id': backup['backup']['id'], 'volume_type': 'encrypted'}
    return lambda: check(probes.observe('new_volume', source) == wanted)


def large_transaction(probes, recorded):
    """This start has completed the release's transaction, and its scope takes another."""
    check(counter(probes.cloud, 'control_large_recoveries') == 1)
    network = recorded['names']['bulk_network']
    before = len(probes.observe('ports', network, 1))
    probes.call('network', 'POST', '/v2.0/ports', {'ports': [{'network_id': network, 'name': 'new'}] * 80})
    return lambda: check(len(probes.observe('ports', network, before + 80)) == before + 80)


def degraded_blobs(probes, recorded):
    """Repair, which the release left paused, gives the drive that was away its fragments."""
    def status():
        return json.loads(probes.command('repair', 'status', '--json'))

    check(status()['repair']['paused'])
    probes.command('repair', 'resume')
    probes.command('repair', 'start')
    until('repair is done', lambda: counter(probes.cloud, 'mend_fragments_copied') > 0 and
          not any(node['blobs_degraded'] for node in status()['nodes']))
    path = probes.account + 'flushed-ec-4-2/degraded'
    return lambda: check(probes.call('swift', 'GET', path) == content(path, 300000))


def rings_in_pieces(probes, recorded):
    probes.command('ring', 'set', '--part-power', '16')
    probes.command('ring', 'apply')
    return lambda: probes.wait_for_rings(16)


def backup_at_target(probes, recorded):
    """A further backup continues the release's series."""
    volume = recorded['names']['sent']
    wanted = overwrite(probes, volume, volume)
    fields = {'volume_id': volume, 'incremental': True, 'availability_zone': TARGET}
    backup = probes.call('volume', 'POST', '/v3/backups', {'backup': fields})['backup']['id']
    probes.wait('volume', '/v3/backups/' + backup, 'available')
    check(probes.call('volume', 'GET', '/v3/backups/' + backup)['backup']['is_incremental'])
    return lambda: check(probes.observe('new_volume', {'backup_id': backup}) == wanted)


def schedule(probes, recorded):
    """A further run replaces the release's recovery point."""
    volume, name, user = recorded['names']['scheduled'], recorded['names']['schedule'], probes.nova()
    wanted = overwrite(probes, volume, volume)
    point = recovery.answer(user, 'schedule', 'run', name)['id']
    recovery.reaches(user, '/recovery-points/' + point, 'available')
    until('the older point is pruned',
          lambda: [kept['id'] for kept in recovery.points(user, 'schedule_id=' + name)] == [point])
    return lambda: check(probes.observe('restored', point) == wanted)


def replication_rule(probes, recorded):
    s3 = probes.client('s3')
    s3.put_object(Bucket='origin', Key='new', Body=b'new')

    def verify():
        replication.reaches('COMPLETED', s3, 'origin', 'new')
        holds(probes, 'replica', {'new': b'new', 'sent': content('sent', 20000)})()
    return verify


def bucket_backup(probes, recorded):
    """A copy of a large object has the segments from the release's other series."""
    demo = nova.demo_of(probes.cloud)
    newest, = recovery.answer(demo, 'backup', 'list', '--source', 'dumps', '--as-of', 'newest')
    recovery.command(demo, 'backup', 'restore', newest['id'], '--name', 'copy')
    return lambda: check(probes.call('swift', 'GET', f'/v1/AUTH_{demo.project}/copy/dump') ==
                         b''.join(content(number, 30000) for number in range(3)))


def protection(probes, recorded):
    """The release's protected point gets a keep-until date, so a further run leaves it."""
    volume, point = recorded['names']['protected_volume'], recorded['names']['protected_point']
    had, = (seen for read, seen in recorded['reads'] if read == ['disk', volume])
    probes.command('protect', 'now')

    def verify():
        check('keeps this recovery point until' in recovery.command(probes.nova(), 'backup', 'delete', point, status=1))
        check(probes.observe('restored', point) == had)
    return verify


SINCE_0_1 = volumes, sharded_container, unfinished_upload
SINCE_0_2 = (share_rows, blob_files, event_queue, page_log, encrypted_backup, large_transaction, degraded_blobs,
             rings_in_pieces)
SINCE_0_3 = backup_at_target, schedule, replication_rule
SINCE_0_4 = (protection,)
SINCE_0_5 = (bucket_backup,)
# By the commit of each release, which names its archive.
OF_RELEASE = {'3adf6de': SINCE_0_1, '016bfd92': SINCE_0_1 + SINCE_0_2, '6ceb09c3': SINCE_0_1 + SINCE_0_2 + SINCE_0_3,
              'a145e6fa': SINCE_0_1 + SINCE_0_2 + SINCE_0_3 + SINCE_0_4,
              '8b7ba77e': SINCE_0_1 + SINCE_0_2 + SINCE_0_3 + SINCE_0_5 + SINCE_0_4}
