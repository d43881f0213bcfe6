#!/usr/bin/env tests/python
"""Runs the commands of the migration guide against a real MinIO and a real Swift, and checks what it promises."""
import base64
import contextlib
import datetime
import gzip
import io
import json
import time
from pathlib import Path

from testkit import pages
from testkit.cloud import TOP, Client, Cloud, Report, check, payload
from testkit.migration import ROOT, TOOLS, Shell
from testkit.s3_client import client, fails
from testkit.webhook import Receiver

GUIDE = Path(TOP, 'docs/operations/migration.md')
UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)
LARGE = payload('large', 12 << 20)
report = Report()


def policy(effect, actions, *resources):
    return {'Effect': effect, 'Action': actions, 'Resource': ['arn:aws:s3:::' + name for name in resources]}


def fill_minio(shell, old):
    documents = {
        'viewer': [policy('Allow', ['s3:GetObject', 's3:ListBucket'], 'photos', 'photos/*')],
        'home': [policy('Allow', ['s3:PutObject'], 'photos/home/${aws:username}/*')],
        'odd': [policy('Allow', ['s3:*'], '*'), policy('Deny', ['s3:ListenBucketNotification'], '*')]}
    for name, statements in documents.items():
        (shell.home / name).write_text(json.dumps({'Version': '2012-10-17', 'Statement': statements}))
    shell.run('''mc mb setup/photos setup/public setup/empty; mc mb --with-lock setup/vault
        mc version enable setup/photos
        mc anonymous set download setup/public; mc tag set setup/photos team=a; mc quota set setup/public --size 1GiB
        mc ilm rule add setup/photos --prefix tmp/ --expire-days 30
        mc retention set --default governance 1d setup/vault
        mc event add setup/photos arn:minio:sqs::_:webhook --event put --prefix new/
        for name in viewer home odd; do mc admin policy create setup $name $name; done
        for name in ann bob off odd; do mc admin user add setup $name "$name secret+/1"; done
        mc admin policy attach setup viewer home --user ann; mc admin policy attach setup odd --user odd
        mc admin group add setup team bob off; mc admin policy attach setup readwrite --group team
        mc admin user disable setup off
        key() { mc admin user svcacct add setup "$1" --access-key "$2" --secret-key "$2 secret+/1" "${@:3}"; }
        key ann ANNKEY; key bob BOBKEY --policy viewer --expiry "$(date -d '+30 days' +%F)"; key minio-root ROOTKEY''')
    for body in b'first', b'second':
        old.put_object(Bucket='photos', Key='dir/ü +%.txt', Body=body, ContentType='text/x-note', Tagging='a=b%20c',
                       Metadata={'colour': 'red'}, CacheControl='no-store', ContentDisposition='inline')
    old.put_object(Bucket='public', Key='folder/', Body=b'')
    old.upload_fileobj(io.BytesIO(LARGE), 'photos', 'large')
    old.put_object(Bucket='public', Key='page', Body=gzip.compress(b'text', mtime=0), ContentEncoding='gzip')
    old.put_object(Bucket='vault', Key='plain', Body=b'')
    old.put_object(Bucket='vault', Key='held', Body=b'x', ObjectLockMode='COMPLIANCE', ObjectLockRetainUntilDate=UNTIL,
                   ObjectLockLegalHoldStatus='ON')


def located(path):
    return dict(zip(('Bucket', 'Key'), path.split('/', 1)))


def check_objects(cloud, old):
    new = client(cloud, *ROOT)
    buckets = [bucket['Name'] for bucket in new.list_buckets()['Buckets']]
    check(buckets == ['empty', 'photos', 'public', 'vault'], buckets)
    fields = ('ContentType', 'CacheControl', 'ContentDisposition', 'ContentEncoding', 'TagCount', 'ObjectLockMode',
              'ObjectLockRetainUntilDate', 'ObjectLockLegalHoldStatus')
    for at in map(located, ('photos/dir/ü +%.txt', 'photos/large', 'public/page', 'vault/held', 'vault/plain')):
        before, after = old.get_object(**at), new.get_object(**at)
        check(before['Body'].read() == after['Body'].read(), at)
        check([before.get(name) for name in fields] == [after.get(name) for name in fields], (before, after))
        check(before['Metadata'].items() <= after['Metadata'].items(), after)
        check((before['ETag'] == after['ETag']) == (at['Key'] != 'large'), (before, after))
        check(old.get_object_tagging(**at)['TagSet'] == new.get_object_tagging(**at)['TagSet'], at)
    history = new.list_object_versions(Bucket='photos', Prefix='dir/')['Versions']
    check([entry['Size'] for entry in history] == [6, 5], history)


def check_settings(cloud, hook):
    new = client(cloud, *ROOT)
    check(new.get_bucket_versioning(Bucket='photos')['Status'] == 'Enabled')
    check(new.get_bucket_tagging(Bucket='photos')['TagSet'] == [{'Key': 'team', 'Value': 'a'}])
    check(new.get_bucket_lifecycle_configuration(Bucket='photos')['Rules'][0]['Expiration'] == {'Days': 30})
    lock = new.get_object_lock_configuration(Bucket='vault')['ObjectLockConfiguration']
    check(lock['Rule']['DefaultRetention'] == {'Mode': 'GOVERNANCE', 'Days': 1}, lock)
    client(cloud, None, None).head_object(Bucket='public', Key='page')
    fails(403, client(cloud, None, None).head_object, Bucket='photos', Key='large')
    new.put_object(Bucket='photos', Key='new/k', Body=b'')
    hook.expect('photos', [('ObjectCreated:Put', 'new/k')])


def rights(server, access):
    s3, allowed = client(server, access, access + ' secret+/1'), []
    for call, at in ((s3.head_object, 'photos/large'), (s3.head_object, 'vault/held'), (s3.put_object, 'photos/other'),
                     (s3.put_object, 'photos/home/ann/k')):
        with contextlib.suppress(s3.exceptions.ClientError):
            call(**located(at))
            allowed.append(at)
    return allowed


def from_minio(cloud, shell, stack, hook):
    minio = shell.start_minio(stack, MINIO_NOTIFY_WEBHOOK_ENABLE='on', MINIO_NOTIFY_WEBHOOK_ENDPOINT=hook.url)
    old = client(minio, *ROOT)
    fill_minio(shell, old)
    users, data, settings = pages.blocks(pages.section(GUIDE, 'From MinIO'), 'sh')
    with report.test("MinIO: the guide's steps run twice, and name what they leave behind"):
        for _ in range(2):
            shell.run(users + data)
            left = shell.run(settings, status=1)
            check(sorted(left) == ['object public/folder/', 'quota of public'], left)
    with report.test('MinIO: data, metadata, tags and retention arrive'):
        check_objects(cloud, old)
    with report.test('MinIO: bucket settings are in force'):
        check_settings(cloud, hook)
    with report.test('MinIO: each key has the rights that it had'):
        for access, count in dict(ann=2, bob=4, off=0, odd=4, ANNKEY=2, BOBKEY=1, ROOTKEY=4).items():
            before, after = rights(minio, access), rights(cloud, access)
            check(before == after and len(after) == count, (access, before, after))
    with report.test('MinIO: a user whose policy cannot be carried over gets no key'):
        left = shell.run('''mc admin policy create setup 'bad~name' viewer
            mc admin user add setup eve 'eve secret+/1'; mc admin policy attach setup readwrite 'bad~name' --user eve
            ''' + users, status=1)
        check(left == ['policy bad~name', 'key of user eve'] and rights(cloud, 'eve') == [], left)


def fill_swift(old, expiry):
    parts = [{'path': f'/files_segments/big/{n}'} for n in range(2)]
    check(old.call('POST', '', None, {'X-Account-Meta-Temp-URL-Key': 'key'})[0] == 204)
    for path, body, headers in (
            ('/files', None, {'X-Container-Meta-Team': 'a', 'X-Container-Read': '.r:*,other:bob'}),
            ('/files_segments', None, {}), ('/empty', None, {}),
            ('/files/ü +%', b'note', {'Content-Type': 'text/x-note', 'X-Object-Meta-Colour': 'red',
                                      'X-Delete-At': expiry, 'Content-Disposition': 'inline'}),
            ('/files_segments/big/0', LARGE[:1 << 20], {}), ('/files_segments/big/1', LARGE[1 << 20:], {}),
            ('/files/dynamic', b'', {'X-Object-Manifest': 'files_segments/big/'}),
            ('/files/link', b'', {'X-Symlink-Target': 'files/dynamic'})):
        check(old.call('PUT', path, body, headers)[0] == 201, path)
    check(old.raw('PUT', old.path + '/files/static?multipart-manifest=put', json.dumps(parts),
                  {'X-Auth-Token': old.token})[0] == 201)


def from_swift(cloud, shell, stack):
    swift = shell.start(stack, Path(TOP, 'tests/conformance/swift/reference.py'), shell.home)
    old, expiry = Client(int(swift.stdout.readline()) - 1), str(int(time.time()) + 86400)
    old.path, old.token = '/v1/AUTH_test', 'AUTH_tk' + base64.urlsafe_b64encode(b'test,test:tester,AUTH_test').decode()
    fill_swift(old, expiry)
    shell.env |= {'OLD_STORAGE_URL': f'http://127.0.0.1:{old.port}{old.path}', 'OLD_AUTH_TOKEN': old.token,
                  'PROJECT': 'test', 'USER_NAME': 'tester', 'PASSWORD': 'testing', 'ACCESS': 'test:tester',
                  'SECRET': 'testing'}
    users, data = pages.blocks(pages.section(GUIDE, 'From Swift'), 'sh')
    with report.test("Swift: the guide's steps run twice, and name what they leave behind"):
        shell.run(users)
        for _ in range(2):
            check(shell.run(data, status=1) == ['x-container-read of files'])
    with report.test('Swift: the old password and S3 key reach the data and its metadata'):
        new = Client(cloud.base).login('test:tester', 'testing')
        check(new.listing('') == ['empty', 'files'] and new.listing('files') == old.listing('files'))
        for name in 'dynamic', 'static', 'link':
            check(new.call('GET', '/files/' + name)[2] == LARGE, name)
        for path, wanted in (('', {'x-account-meta-temp-url-key': 'key'}),
                             ('/files', {'x-container-meta-team': 'a', 'x-container-read': '.r:*'}),
                             ('/files/ü +%', {'content-type': 'text/x-note', 'x-object-meta-colour': 'red',
                                              'x-delete-at': expiry, 'content-disposition': 'inline'})):
            check(wanted.items() <= new.call('HEAD', path)[1].items(), (path, new.call('HEAD', path)))
        check(client(cloud, 'test:tester', 'testing').get_object(Bucket='files', Key='ü +%')['Body'].read() == b'note')


def main():
    if not (TOOLS / 'minio').exists():
        report.skip('migration guide', 'run tools/install-deps migration')
        report.exit()
    with Receiver() as hook, Cloud('--no-compute', '--webhook', '_=' + hook.url) as cloud:
        with contextlib.ExitStack() as stack:
            shell = Shell(cloud)
            from_minio(cloud, shell, stack, hook)
            from_swift(cloud, shell, stack)
    report.exit()


if __name__ == '__main__':
    main()
