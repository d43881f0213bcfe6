#!/usr/bin/env tests/python
"""Swift features that are not implemented are refused by name and change nothing."""
import io
import json
import tarfile

from testkit.cloud import Cloud, Report, check

SETTINGS = {'X-Container-Sync-To': '//realm/cluster/a/c', 'X-Container-Sync-Key': 'k'}


def archive(attributes):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode='w', format=tarfile.PAX_FORMAT) as tar:
        entry = tarfile.TarInfo('o')
        entry.pax_headers = {'SCHILY.xattr.' + name: value for name, value in attributes.items()}
        tar.addfile(entry)
    return out.getvalue()


def run(report, c):
    def send(method, target, headers=(), body=None):
        return c.raw(method, c.path + target, body, {'X-Auth-Token': c.token, **dict(headers)})

    def refused(name, *request, status=400):
        answer = send(*request)
        check(answer[0] == status and name.encode() in answer[2] and b'not supported' in answer[2], (request, answer))
        _, headers, body = send('GET', '/c/o')
        check(body == b'kept' and headers['x-object-meta-a'] == '1', request)
        check(send('GET', '/c')[2] == b'o\n' and send('HEAD', '/new')[0] == 404, request)
        check('x-container-meta-b' not in send('HEAD', '/c')[1], request)

    send('PUT', '/c')
    send('PUT', '/c/o', {'X-Object-Meta-A': '1'}, b'kept')
    with report.test('container and account settings'):
        for name, value in SETTINGS.items():
            refused(name, 'POST', '/c/o', {name: value})
            refused(name + '-2', 'POST', '/c', {name + '-2': value, 'X-Container-Meta-B': '2'})
            refused(name, 'PUT', '/new?extract-archive=tar', {name: value}, archive({}))
    with report.test('objects'):
        refused('X-Symlink-Target-Etag', 'POST', '/c/o', {'X-Symlink-Target-Etag': 'a'})
        refused('X-Symlink-Target', 'COPY', '/c/o', {'X-Symlink-Target': 'c/other', 'Destination': 'c/copy'})
        refused('X-If-Delete-At', 'POST', '/c/o', {'X-If-Delete-At': '1'})
        refused('part-number', 'GET', '/c/o?part-number=1')
        refused('Range', 'COPY', '/c/o', {'Range': 'bytes=0-0,2-2', 'Destination': 'c/copy'})
        refused('path', 'GET', '/c?versions&path=a')
        check(c.raw('GET', '/info?swiftinfo_sig=1')[0] == 403)
    with report.test('turning a feature off is accepted'):
        for name in SETTINGS:
            check(send('POST', '/c', {name: '', 'X-Remove-' + name[2:]: 'x'})[0] == 204, name)
        check(send('POST', '/c', {'X-Versions-Enabled': 'false'})[0] == 204)
        check(send('POST', '', {'X-Account-Access-Control': '{}'})[0] == 204)
        check(send('GET', '/c/o?symlink=get', {'X-Newest': 'true'})[2] == b'kept')
    with report.test('/info advertises none of them'):
        info = json.loads(c.raw('GET', '/info')[2])
        check('domain_remap' not in info and info['container_sync'] == {'realms': {}}, info)
    with report.test('extended attributes in an archive become metadata'):
        send('PUT', '/tar?extract-archive=tar', {'X-Object-Meta-Lunch': 'none', 'X-Object-Meta-All': '1'},
             archive({'user.mime_type': 'text/x-menu', 'user.meta.Lunch': 'soup', 'user.other': 'x'}))
        headers = send('HEAD', '/tar/o')[1]
        got = [headers[name] for name in ('content-type', 'x-object-meta-lunch', 'x-object-meta-all')]
        check(got == ['text/x-menu', 'soup', '1'], headers)
        for bad in ({'user.meta.a': 'x' * 257}, {'user.meta.a b': 'x'}, {'user.mime_type': 'a\rb'}):
            check(b'400' in send('PUT', '/tar/bad?extract-archive=tar', {}, archive(bad))[2], bad)
            check(send('HEAD', '/tar/bad/o')[0] == 404, bad)


if __name__ == '__main__':
    results = Report()
    with Cloud() as cloud:
        run(results, cloud.client())
    results.exit()
