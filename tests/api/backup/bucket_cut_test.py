#!/usr/bin/env tests/python
"""A bucket's backup is a state that the bucket had, whatever clients write while the backup runs."""
import os
import subprocess
import tempfile

from testkit import nova, s3_client, small_drives
from testkit.bucket_cuts import differing, during_backup, picture
from testkit.cloud import PASSWORD, Report, check, counter, payload, until
from testkit.fake_s3 import FakeS3
from testkit.protection import ProtectedCloud

BOX, MAILS = {'Bucket': 'box'}, 140   # More than one listing of the backup.


def put(s3, key, size=20000):
    return s3.put_object(**BOX, Key=key, Body=payload(key, size)).get('VersionId')


def upload(s3, key, size):
    which = {**BOX, 'Key': key, 'UploadId': s3.create_multipart_upload(**BOX, Key=key)['UploadId']}
    etag = s3.upload_part(**which, PartNumber=1, Body=payload(key, size))['ETag']
    s3.complete_multipart_upload(**which, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]})


def fill(s3):
    """Returns the versions of one name."""
    s3.create_bucket(**BOX)
    for number in range(MAILS):
        put(s3, f'inbox/{number:03}', 3000)
    for key in 'replaced', 'tagged', 'posted', 'marked':
        put(s3, key)
    upload(s3, 'parts', 30000)
    s3.put_bucket_versioning(**BOX, VersioningConfiguration={'Status': 'Enabled'})
    return [put(s3, 'versions', size) for size in (20001, 20002, 20003)]


def change(s3, swift, versions):
    for number in range(0, MAILS, 3):
        s3.copy_object(**BOX, Key=f'done/{number:03}', CopySource=f'box/inbox/{number:03}')
        s3.delete_object(**BOX, Key=f'inbox/{number:03}', VersionId='null')
    s3.put_object_tagging(**BOX, Key='tagged', Tagging={'TagSet': [{'Key': 'k', 'Value': 'v'}]})
    check(swift.call('POST', '/box/posted', headers={'X-Object-Meta-Late': 'yes'})[0] == 202)
    check(swift.call('DELETE', '/box/marked')[0] == 204)
    for version in versions[0], versions[2]:
        s3.delete_object(**BOX, Key='versions', VersionId=version)
    s3.put_bucket_versioning(**BOX, VersioningConfiguration={'Status': 'Suspended'})
    upload(s3, 'parts', 30001)
    put(s3, 'replaced', 5)
    put(s3, 'young')


def held(site):
    return counter(site, 'row_kept') - counter(site, 'row_kept_erased')


def breaks_every_cut(site, drives, safe):
    def delete_one(method, key, _query):
        if method == 'PUT' and 'bucket-backups/' in key:
            deletions.append(swift.call('DELETE', f'/busy/{len(deletions)}')[0])

    def marks():
        backups = nova.Api(site, 'admin', PASSWORD).ok(200, 'GET', '/backups')['backups']
        return sorted(one['consistent'] for one in backups if one['source_type'] == 'bucket')

    def warns():
        return b'not from one moment' in subprocess.run(site.command('protect', 'status'), capture_output=True).stdout
    far, swift, deletions = FakeS3(), site.client(), []
    far.make('vault')
    site.add_target(far, safe)
    check(swift.call('PUT', '/busy')[0] == swift.call('PUT', '/busy/probe', b'x')[0] == 201)
    for number in range(20):
        check(swift.call('PUT', f'/busy/{number}', b'x')[0] == 201)
    far.refuse = delete_one
    with during_backup(far, site.command('protect', 'start', 'far', '--project', 'admin'), succeeds=False):
        for drive in drives:
            with open(drive + '/filler', 'wb') as filler:   # Leaves less than the reserve.
                os.posix_fallocate(filler.fileno(), 0, small_drives.free_bytes(drive) - 20 * small_drives.MIB)
        until('the drives are full', lambda: swift.call('PUT', '/busy/probe', b'x')[0] == 507)
    until('the status warns', warns)
    check(marks() == [False] and set(deletions) == {204}, (marks(), deletions))
    for drive in drives:
        os.unlink(drive + '/filler')
    until('the drives have room', lambda: swift.call('PUT', '/busy/probe', b'x')[0] == 201)
    site.run('protect', 'now')
    check(True in marks() and not warns())


def main():
    small_drives.private_mounts()
    report, far = Report(), FakeS3()
    far.make('vault')
    with tempfile.TemporaryDirectory() as safe, ProtectedCloud() as site:
        s3, recover, swift = s3_client.clients(site)[0], site.add_target(far, safe), site.client()
        start = site.command('protect', 'start', 'far', '--project', 'admin')
        with report.test('objects move from inbox/ to done/ and change in every way, and the backup has none of it'):
            versions = fill(s3)
            before = picture(s3, 'box')
            with during_backup(far, start):
                change(s3, swift, versions)
            with ProtectedCloud() as stage:
                stage.run(*recover, '--rehearsal')
                there = s3_client.client(stage, s3.keys['access'], s3.keys['secret'])
                check(differing(picture(there, 'box'), before) == [])
                check(there.get_bucket_versioning(**BOX)['Status'] == 'Enabled')
            check(counter(site, 'row_kept') > 0 and held(site) == 0)
        with report.test('a bucket can be deleted during its backup, and the end of protection releases its rows'):
            site.run('protect', 'now')
            check(swift.call('PUT', '/brief')[0] == swift.call('PUT', '/brief/o', bytes(20000))[0] == 201)
            with during_backup(far, site.command('protect', 'now'), succeeds=False):
                kept = counter(site, 'row_kept')
                check(swift.call('DELETE', '/brief/o')[0] == swift.call('DELETE', '/brief')[0] == 204)
                check(counter(site, 'row_kept') == kept + 1)
                site.run('protect', 'stop', '--all')
                until('nothing is held', lambda: held(site) == 0)
    site = ProtectedCloud()
    drives = small_drives.dev_drives(site, 3)
    with report.test('a bucket whose cuts all break gets a backup that is not marked consistent, and a warning'):
        with tempfile.TemporaryDirectory() as safe, small_drives.on_small_drives(site, drives, 128):
            breaks_every_cut(site, drives, safe)
    report.exit()


main()
