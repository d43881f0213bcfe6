#!/usr/bin/env tests/python
"""Swift's domain remap, quoted ETags and heartbeats, and symlinks, archives and versions where they meet the rest."""
import base64
import io
import json
import tarfile

import botocore.exceptions

from testkit.cloud import Cloud, Report, check, md5, payload
from testkit.s3_client import clients
from testkit.swift_features import Swift, new_user, temp_url

report = Report()
JSON = {'Accept': 'application/json'}


def put_slo(s, target, *segments, query='', want=201):
    manifest = json.dumps([{'path': segment} if isinstance(segment, str) else segment for segment in segments])
    return s(want, 'PUT', f'{target}?multipart-manifest=put{query}', JSON, manifest)


def test_domain_remap(s):
    def get(host, path, headers=()):
        return s.client.raw('GET', path, None, {'Host': host, **dict(headers)})

    account = s.path.split('/')[2].replace('_', '-').lower() + '.swift.test'
    s.put('/site', headers={'X-Container-Read': '.r:*,.rlistings', 'X-Container-Meta-Web-Index': 'index.html',
                            'X-Container-Meta-Web-Directory-Type': 'text/directory'})
    for name in 'index.html', 'info', 'docs/index.html', '/other.test/index.html':
        s.put('/site/' + name, name.encode())
    s.put('/site/docs', headers={'Content-Type': 'text/directory'})
    check(get(f'site.{account}:8080', '/')[2] == b'index.html')
    check(get(f'site.{account}', '/info')[2] == get(account, '/site/info')[2] == b'info')
    check(get(f'site.{account}', '/docs')[1]['location'] == '/docs/')
    check(get(f'site.{account}', '//other.test')[1]['location'] == '/.//other.test/')
    check(get(account, '/')[0] == 401 and b'site\n' in get(account, '/', {'X-Auth-Token': s.token})[2])
    check(get(f'a.site.{account}', '/')[::2] == (400, b'Bad domain in host header'))
    check('domain_remap' in json.loads(get('www.swift.test', '/info')[2]))


def test_quoted_etags(s):
    def etags():
        return [s.put('/etags/o', b'x')['etag'], s(200, 'HEAD', '/etags/o')[0]['etag']]

    plain, quoted = [md5(b'x')] * 2, [f'"{md5(b"x")}"'] * 2
    s.put('/etags')
    check(etags() == plain)
    s(204, 'POST', '', {'X-Account-Rfc-Compliant-Etags': 'yes'})
    check(etags() == quoted and s(204, 'HEAD', '')[0]['x-account-rfc-compliant-etags'] == 'True')
    s(204, 'POST', '/etags', {'X-Container-Rfc-Compliant-Etags': 'no'})
    check(etags() == plain)
    s(204, 'POST', '/etags', {'X-Remove-Container-Rfc-Compliant-Etags': 'x'})
    check(etags() == quoted)
    s(204, 'POST', '', {'X-Account-Rfc-Compliant-Etags': ''})
    check(etags() == plain)


def test_symlinks_as_segments(s, anonymous):
    s.put('/big', headers={'X-Container-Read': '.r:*,.rlistings'})
    s.put('/hidden')
    s.put('/hidden/o', b'target')
    s.put('/big/part/1', b'own ')
    s.put('/big/part/2', headers={'X-Symlink-Target': 'hidden/o'})
    s.put('/big/dlo', headers={'X-Object-Manifest': 'big/part/'})
    put_slo(s, '/big/slo', '/big/part/1', {'path': '/big/part/2', 'size_bytes': 6, 'etag': md5(b'target')})
    for name in '/big/dlo', '/big/slo':
        check(s.get(name) == b'own target' and s(206, 'GET', name, {'Range': 'bytes=3-5'})[1] == b' ta')
        anonymous(409, 'GET', name)
    s.put('/big/pin', headers={'X-Symlink-Target': 'big/slo',
                               'X-Symlink-Target-Etag': s(200, 'GET', '/big/slo?multipart-manifest=get')[0]['etag']})
    check(s.get('/big/pin') == b'own target')
    check(s.listing('/big?prefix=pin')[0]['slo_etag'] == s(200, 'HEAD', '/big/slo')[0]['etag'])
    put_slo(s, '/hidden/o', '/big/part/2', want=400)
    s.put('/hidden/o', b'change')
    check(s.get('/big/dlo') == b'own change')
    s(409, 'GET', '/big/slo')
    check(json.loads(s(200, 'DELETE', '/big/slo?multipart-manifest=delete', JSON)[1])['Number Deleted'] == 3)
    check(s.get('/hidden/o') == b'change')


def test_symlinks_in_s3(s, s3, nobody):
    def code(client, key):
        try:
            return client.get_object(Bucket='linked', Key=key)
        except botocore.exceptions.ClientError as error:
            return error.response['Error']['Code']

    data = payload(1, 50000)
    for bucket in 'linked', 'targets':
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket='targets', Key='o', Body=data, ContentType='text/t', Metadata={'a': '1'},
                  ServerSideEncryption='AES256')
    put_slo(s, '/targets/slo', '/targets/o', '/targets/o')
    for name in 'o', 'slo', 'missing':
        s.put('/linked/' + name, headers={'X-Symlink-Target': 'targets/' + name})
    got = s3.get_object(Bucket='linked', Key='o')
    check((got['Body'].read(), got['ETag'], got['ContentType'], got['Metadata']) ==
          (data, f'"{md5(data)}"', 'text/t', {'a': '1'}), got)
    check(s3.head_object(Bucket='linked', Key='slo')['ContentLength'] == 2 * len(data))
    check(s3.get_object(Bucket='linked', Key='slo', Range='bytes=49999-50000')['Body'].read() == data[-1:] + data[:1])
    s3.copy_object(Bucket='linked', Key='copy', CopySource='linked/o')
    check(s.get('/linked/copy?symlink=get') == data)
    s3.put_bucket_policy(Bucket='linked', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::linked/*'}]}))
    check(code(s3, 'missing') == code(nobody, 'o') == 'NoSuchKey' and code(nobody, 'copy')['ContentLength'] == 50000)


def test_heartbeats(s):
    s.put('/beat')
    s.put('/beat/o', b'data')
    body = put_slo(s, '/beat/m', '/beat/o', query='&heartbeat=on', want=202)[1]
    check(body.startswith(b' \r\n\r\n') and json.loads(body)['Response Status'] == '201 Created', body)
    check(json.loads(body)['Etag'] == s(200, 'HEAD', '/beat/m')[0]['etag'])
    failed = json.loads(put_slo(s, '/beat/m', '/beat/none', query='&heartbeat=on', want=202)[1])
    check((failed['Response Status'], failed['Errors']) == ('400 Bad Request', [['/beat/none', '404 Not Found']]))
    body = s(202, 'COPY', '/beat/m?heartbeat=on', {'Destination': 'beat/copy', **JSON})[1]
    check(json.loads(body)['Etag'].strip('"') == md5(b'data') and s.get('/beat/copy') == b'data', body)
    s.put('/beat/shared', payload(3, 100000))
    s(422, 'COPY', '/beat/shared', {'Destination': 'beat/checked', 'Etag': md5(b'other')})
    s(201, 'COPY', '/beat/shared', {'Destination': 'beat/checked', 'Etag': md5(payload(3, 100000))})


def test_largest_manifest(s):
    data = payload(2, 6000000)
    put_slo(s, '/beat/inline', {'data': base64.b64encode(data).decode()}, '/beat/o')
    s(201, 'COPY', '/beat/inline?multipart-manifest=get', {'Destination': 'beat/again'})
    check(s.get('/beat/again') == data + b'data')


def test_archive_names(s):
    s.put('/kept')
    s.put('/live', headers={'X-Versions-Location': 'kept'})
    s.put('/live/o', b'second')
    s.put('/kept/001o/' + s(200, 'HEAD', '/live/o')[0]['x-timestamp'], b'first, in the same 10 microseconds')
    s.put('/live/o', b'third')
    for expected in b'second', b'first, in the same 10 microseconds':
        s(204, 'DELETE', '/live/o')
        check(s.get('/live/o') == expected)


def test_version_pages(s):
    s.put('/pages', headers={'X-Versions-Enabled': 'true'})
    for name in 'a', 'b', 'b', 'b', 'c/1', 'd', 'e', 'e', 'f', 'g':
        s.put('/pages/' + name)
    s(204, 'DELETE', '/pages/f')
    everything, pages, after = s.listing('/pages?versions'), [], ''
    while page := s.listing(f'/pages?versions&reverse=on&limit=2{after}'):
        pages += page
        after = f'&marker={page[-1]["name"]}&version_marker={page[-1]["version_id"]}'
    check(len(everything) == 11 and pages == everything[::-1], pages)
    check(s.listing('/pages?versions&end_marker=c') == everything[:4])
    check(s.listing('/pages?versions&reverse=on&delimiter=/&marker=d&limit=2') == [{'subdir': 'c/'}, everything[3]])


def test_no_older_version_becomes_current(s, s3):
    def versions():
        return [(row['version_id'], row['is_latest']) for row in s.listing('/unlinked?versions')]

    s.put('/unlinked')
    s.put('/unlinked/o', b'first')
    s(204, 'POST', '/unlinked', {'X-Versions-Enabled': 'true'})
    check(versions() == [('null', True)])
    second, third = (s.put('/unlinked/o', data)['x-object-version-id'] for data in (b'second', b'third'))
    first = versions()[2][0]
    check(first != 'null' and s.get(f'/unlinked/o?version-id={first}') == b'first')
    s(404, 'GET', '/unlinked/o?version-id=null')
    check(s(204, 'DELETE', f'/unlinked/o?version-id={third}')[0]['x-object-current-version-id'] == 'null')
    s(404, 'GET', '/unlinked/o')
    check(versions() == [(second, False), (first, False)] and s.listing('/unlinked') == [])
    s(204, 'POST', '/unlinked', {'X-Versions-Enabled': 'false'})
    s.put('/unlinked/o', b'while suspended')
    check(versions() == [('null', True), (second, False), (first, False)])
    s(204, 'DELETE', '/unlinked/o')
    s(404, 'DELETE', '/unlinked/o')
    check(versions() == [(second, False), (first, False)])
    s(204, 'DELETE', f'/unlinked/o?version-id={second}')
    s(409, 'DELETE', '/unlinked')
    s3.delete_object(Bucket='unlinked', Key='o', VersionId=first)
    s(204, 'DELETE', '/unlinked')


def test_as_in_swift(s, anonymous):
    s.put('/same', headers={'X-Versions-Enabled': 'true', 'X-Container-Meta-Temp-URL-Key': 'k'})
    old = s.put('/same/o', b'old')['x-object-version-id']
    s.put('/same/o', b'new')
    check(anonymous.get(f'{temp_url(s, "GET", "/same/o")}&version-id={old}') == b'new')
    s(412, 'GET', '/same/o', {'If-Match': md5(b'new'), 'If-Unmodified-Since': 'Mon, 01 Jan 2001 00:00:00 GMT'})
    s.put('/same//rooted')
    check([[row['name'] for row in s.listing('/same?path=' + path)] for path in ('', '/')] == [['o'], ['/rooted']])
    made = put_slo(s, '/same/slo', '/same/o')[0]
    s.put('/same/slo?version-id=' + made['x-object-version-id'])
    manifest = md5(s.get('/same/slo?multipart-manifest=get'))
    check(s.listing('/same?prefix=slo')[0]['hash'] == s(200, 'HEAD', '/same/slo')[0]['x-manifest-etag'] == manifest)
    s(409, 'PUT', '/same/link', {'X-Symlink-Target': 'same/slo', 'X-Symlink-Target-Etag': made['etag']}, b'')
    s.put('/same/link', headers={'X-Symlink-Target': 'same/slo', 'X-Symlink-Target-Etag': manifest})


def test_container_acls_spare_history(s, guest):
    s.put('/history', headers={'X-Versions-Enabled': 'true', 'X-Container-Read': '.r:*',
                               'X-Container-Write': 'guest:guest'})
    old = '/history/o?version-id=' + s.put('/history/o', b'old')['x-object-version-id']
    guest.put('/history/o', b'new')
    guest(403, 'GET', old)
    guest(403, 'DELETE', old)
    check(s.get(old) == b'old')


def test_temporary_url_parameters(s, anonymous):
    s(204, 'POST', '/beat', {'X-Container-Meta-Temp-URL-Key': 'k'})
    check(anonymous.get(temp_url(s, 'GET', '/beat/m') + '&multipart-manifest=get') == b'data')
    refused = {'PUT': 'extract-archive=tar', 'DELETE': 'multipart-manifest=delete', 'POST': 'bulk-delete'}
    for method, query in refused.items():
        check(query.split('=')[0].encode() in anonymous(400, method, f'{temp_url(s, method, "/beat/m")}&{query}')[1])


def test_archive_with_unicode_names(s):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode='w', format=tarfile.PAX_FORMAT) as archive:
        archive.addfile(tarfile.TarInfo('café/ü'))
    s(200, 'PUT', '?extract-archive=tar', body=packed.getvalue())
    check(s.get('/caf%C3%A9') == 'ü\n'.encode())


def main():
    with Cloud('--swift-domain', 'swift.test') as cloud:
        admin = cloud.client()
        s, anonymous = Swift(admin), Swift(admin, '')
        guest = Swift(admin, new_user(cloud, admin.token, 'guest', 'member').token)
        s3, _, nobody = clients(cloud)
        for test, *more in ((test_domain_remap,), (test_quoted_etags,), (test_symlinks_as_segments, anonymous),
                            (test_symlinks_in_s3, s3, nobody), (test_heartbeats,), (test_largest_manifest,),
                            (test_archive_names,), (test_version_pages,), (test_container_acls_spare_history, guest),
                            (test_temporary_url_parameters, anonymous), (test_archive_with_unicode_names,),
                            (test_no_older_version_becomes_current, s3), (test_as_in_swift, anonymous)):
            with report.test(test.__name__):
                test(s, *more)
    report.exit()


if __name__ == '__main__':
    main()
