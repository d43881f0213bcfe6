#!/usr/bin/env tests/python
"""A bucket's backup is a state that the bucket had, whatever clients write while the backup runs."""
import tempfile

from testkit import s3_client
from testkit.bucket_cuts import differing, during_backup, picture
from testkit.cloud import Report, check, counter, payload, until
from testkit.fake_s3 import FakeS3
from testkit.protection import Site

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


def main():
    report, far = Report(), FakeS3()
    far.make('vault')
    with tempfile.TemporaryDirectory() as safe, Site() as site:
        s3, recover, swift = s3_client.clients(site)[0], site.add_target(far, safe), site.client()
        start = site.command('protect', 'start', 'far', '--project', 'admin')
        with report.test('objects move from inbox/ to done/ and change in every way, and the backup has none of it'):
            versions = fill(s3)
            before = picture(s3, 'box')
            with during_backup(far, start):
                change(s3, swift, versions)
            with Site() as stage:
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
    report.exit()


main()
