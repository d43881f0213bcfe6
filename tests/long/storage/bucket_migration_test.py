#!/usr/bin/env tests/python
"""Goal: every kind of object follows its bucket to another policy, through a crash, and looks the same to clients.
Method: the old policy's ring stays on the first drive, which is lost in the end."""
import datetime
import json
import os
import subprocess

from testkit.cloud import PROGRAM, Report, check, payload, until_seen
from testkit.dev_runs import DevRuns
from testkit.s3_client import clients

MIB = 1 << 20
BOX = {'Bucket': 'box'}
report = Report()


def command(*words, status=0):
    done = subprocess.run([PROGRAM, *words, '--data', dev.cloud.data], capture_output=True, text=True)
    check(done.returncode == status, done)
    return done.stdout + done.stderr


def await_migrations(what, good):
    until_seen(what, lambda: json.loads(command('cluster', 'migrations', '--json'))['migrations'], good, pause=0.5)


def begin_upload(key):
    """Returns the function that completes it."""
    upload = {**BOX, 'Key': key, 'UploadId': s3.create_multipart_upload(**BOX, Key=key)['UploadId']}
    parts = [{'PartNumber': n, 'ETag': s3.upload_part(**upload, PartNumber=n, Body=payload(key, size))['ETag']}
             for n, size in ((1, 5 * MIB), (2, 30000))]
    return lambda: s3.complete_multipart_upload(**upload, MultipartUpload={'Parts': parts})


def as_clients_see():
    seen = s3.list_object_versions(**BOX)['Versions']
    for version in seen:
        answer = s3.get_object(**BOX, Key=version['Key'], VersionId=version['VersionId'])
        version.update(answer, Body=answer['Body'].read(), ResponseMetadata=None)
    return seen


def slow_body():
    yield payload('slow', 2 * MIB)
    command('cluster', 'migrate', 'replicated-3', '--bucket', f'AUTH_{s3.project}/slow')
    await_migrations('the empty bucket is done', lambda seen: not seen)
    yield b'end'


with DevRuns() as dev:
    swift = dev.start('--drives', '1')
    check(swift.call('PUT', '/slow')[0] == 201)
    s3 = clients(dev.cloud)[0]
    s3.create_bucket(**BOX, ObjectLockEnabledForBucket=True)
    for i in range(120):   # More than a page of one name.
        s3.put_object(**BOX, Key='versions', Body=payload(str(i), 17000))
    s3.delete_object(**BOX, Key='versions')
    s3.put_object(**BOX, Key='inline', Body=b'small')
    s3.put_object(**BOX, Key='sealed', Body=payload('sealed', MIB), ServerSideEncryption='AES256')
    s3.put_object(**BOX, Key='locked', Body=payload('locked', 5 * MIB), ObjectLockMode='COMPLIANCE',
                  ObjectLockRetainUntilDate=datetime.datetime.now() + datetime.timedelta(days=2))
    begin_upload('parts')()
    for key in ('locked', 'parts'):
        s3.copy_object(**BOX, Key='copy-of-' + key, CopySource='box/' + key)
    complete = begin_upload('open')
    before = as_clients_see()
    dev.cloud.process.stop()
    swift = dev.start('--drives', '4', '--policy', 'replicated-3')

    with report.test('bad_requests__are_refused'):
        for words, why in (('raise-metadata ec-9-9', 'no policy'), ('raise-metadata replicated-3', 'index-1'),
                           ('set-default replicated-1', 'static'), ('migrate replicated-3 --from x', 'no policy'),
                           ('migrate replicated-3 --bucket a/b', 'no such bucket'),
                           ('migrate replicated-3 --from replicated-1', 'raise-metadata')):
            check(why in (said := command('cluster', *words.split(), status=1)), said)
    with report.test('raise_metadata__keeps_everything', essential=True):
        command('ring', 'add', '1', '2', '3', '--ring', 'index-1')
        command('ring', 'apply')
        command('cluster', 'raise-metadata', 'replicated-3')
        until_seen('the ring settles', lambda: json.loads(command('ring', 'status', '--json', '--ring', 'index-1')),
                   lambda seen: [seen['rings'][0][k] for k in ('replicas', 'moving', 'moves_later')] == [3, 0, 0])
        check(as_clients_see() == before)
    with report.test('put__that_outlasts_the_migration_begins_another', essential=True):
        swift.close()
        check(swift.call('PUT', '/slow/o', slow_body())[0] == 201)
        check('/slow' in (said := command('cluster', 'migrations')), said)
    with report.test('migration__resumes_and_waits_for_open_uploads', essential=True):
        command('ring', 'limit', '2M')
        command('cluster', 'migrate', 'replicated-3', '--from', 'replicated-1')
        await_migrations('it is under way', lambda seen: any(m['moved'] and m['open_uploads'] for m in seen))
        dev.cloud.process.kill()
        swift = dev.start()
        command('ring', 'limit', 'default')
        await_migrations('only the upload is left', lambda seen: [m['checked'] for m in seen] == [len(before)])
        check(as_clients_see() == before)
        complete()
        before = as_clients_see()
        await_migrations('it ends', lambda seen: not seen)
    with report.test('everything__is_read_without_the_first_drive'):
        dev.cloud.process.stop()
        os.rename(dev.cloud.data + '/drive1', dev.cloud.data + '/lost')
        swift = dev.start()
        check(as_clients_see() == before)
        check(swift.call('GET', '/slow/o')[2] == payload('slow', 2 * MIB) + b'end')
        check(not any('replicated-1' in header for header in swift.call('HEAD')[1]))
report.exit()
