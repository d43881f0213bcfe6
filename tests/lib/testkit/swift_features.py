"""Cases of Swift features that any cloud must pass, of one process or of several proxies."""
import base64
import hmac
import json
import time
import urllib.parse

from testkit.cloud import BROWSER_QUERIES, Report, check, md5, payload
from testkit.glance import Api
from testkit.keystone import keystone

report = Report()
MARKER = 'application/x-deleted;swift_versions_deleted=1'
LATEST = '9999999999'


class Swift:
    def __init__(self, client, token=None):
        self.client, self.path, self.token = client, client.path, client.token if token is None else token

    def __call__(self, want, method, target, headers=(), body=None):
        sent = {'X-Auth-Token': self.token} if self.token else {}
        status, got, data = self.client.raw(method, self.path + target, body, {**sent, **dict(headers)})
        check(status == want, (method, target, want, status, data[:300]))
        return got, data

    def get(self, target):
        return self(200, 'GET', target)[1]

    def put(self, target, body=b'', headers=()):
        return self(201, 'PUT', target, headers, body)[0]

    def listing(self, target):
        return json.loads(self.get(target + ('&' if '?' in target else '?') + 'format=json'))


def sign(key, *lines):
    return hmac.new(key.encode(), '\n'.join(map(str, lines)).encode(), 'sha256').hexdigest()


def temp_url(s, method, path, key='k', ip_range=None):
    expires = int(time.time()) + 600
    lines = ([f'ip={ip_range}'] if ip_range else []) + [method, expires, s.path + path]
    query = f'?temp_url_sig={sign(key, *lines)}&temp_url_expires={expires}'
    return path + query + (f'&temp_url_ip_range={ip_range}' if ip_range else '')


def test_versioning(s):
    s.put('/ver')
    s.put('/ver/o', b'before')
    s(400, 'GET', '/ver/o?version-id=' + '1' * 32)
    s(204, 'POST', '/ver', {'X-Versions-Enabled': 'true'})
    check(s(204, 'HEAD', '/ver')[0]['x-versions-enabled'] == 'True')
    s(400, 'POST', '/ver', {'X-Versions-Location': 'old'})
    ids = [s.put('/ver/o', payload(i, 40000))['x-object-version-id'] for i in range(3)]
    check([s.get(f'/ver/o?version-id={i}') for i in ids] == [payload(i, 40000) for i in range(3)])
    marker = s(204, 'DELETE', '/ver/o')[0]['x-object-version-id']
    s(404, 'GET', '/ver/o')
    s(404, 'GET', f'/ver/o?version-id={marker}')
    s(409, 'DELETE', '/ver')
    rows = s.listing('/ver?versions')
    check([r['version_id'] for r in rows[:4]] == [marker, *ids[::-1]], rows)
    check([r['is_latest'] for r in rows] == [True] + [False] * 4 and rows[0]['content_type'] == MARKER, rows)
    check(s.listing(f'/ver?versions&marker=o&version_marker={ids[2]}&limit=2') == rows[2:4])
    s(400, 'POST', f'/ver/o?version-id={ids[0]}')
    s(400, 'GET', '/ver/o?version-id=nonsense')
    s(201, 'COPY', f'/ver/o?version-id={ids[1]}', {'Destination': 'ver/copy'})
    check(s.get('/ver/copy') == payload(1, 40000))
    s.put(f'/ver/o?version-id={ids[0]}')
    check(s.get('/ver/o') == payload(0, 40000))
    s(204, 'POST', '/ver', {'X-Versions-Enabled': 'false'})
    check(s(204, 'HEAD', '/ver')[0]['x-versions-enabled'] == 'False')
    for row in s.listing('/ver?versions'):
        s(204, 'DELETE', f'/ver/{row["name"]}?version-id={row["version_id"]}')
    s(204, 'DELETE', '/ver')


def test_archives(s):
    s.put('/stack', headers={'X-Versions-Location': 'old'})
    check(s(204, 'HEAD', '/stack')[0]['x-versions-location'] == 'old')
    s(400, 'POST', '/stack', {'X-Versions-Enabled': 'true'})
    s(400, 'POST', '/stack', {'X-Versions-Location': 'a', 'X-History-Location': 'b'})
    s.put('/stack/o', b'1', {'X-Object-Meta-N': '1', 'Content-Type': 'text/one'})
    s(412, 'PUT', '/stack/o', body=b'lost without an archive')
    s.put('/old')
    s.put('/stack/o', payload(2, 100000))
    s.put('/stack/o', b'3')
    check([r['name'][:5] for r in s.listing('/old')] == ['001o/'] * 2)
    s(204, 'DELETE', '/stack/o')
    check(s.get('/stack/o') == payload(2, 100000))
    s(200, 'POST', '?bulk-delete', {'Content-Type': 'text/plain'}, b'/stack/o\n')
    headers, body = s(200, 'GET', '/stack/o')
    check((body, headers['x-object-meta-n'], headers['content-type']) == (b'1', '1', 'text/one'), headers)
    s(204, 'POST', '/stack', {'X-History-Location': 'old'})
    s(204, 'DELETE', '/stack/o')
    s(404, 'GET', '/stack/o')
    check([r['content_type'] for r in s.listing('/old')] == ['text/one', MARKER])
    s(204, 'POST', '/stack', {'X-Versions-Location': 'old'})
    s(204, 'DELETE', '/stack/o')
    check(s.get('/stack/o') == b'1' and s.listing('/old') == [])
    s(204, 'POST', '/stack', {'X-Remove-Versions-Location': 'x'})
    s.put('/stack/o', b'4')
    check(s.listing('/old') == [])


def test_symlinks(s, anonymous):
    s.put('/links', headers={'X-Container-Read': '.r:*'})
    s.put('/private')
    s.put('/private/a%20b', b'target', {'Content-Type': 'text/target'})
    s.put('/links/1', headers={'X-Symlink-Target': 'private/a%20b'})
    headers, body = s(206, 'GET', '/links/1', {'Range': 'bytes=1-3'})
    check(body == b'arg' and headers['content-location'] == s.path + '/private/a%20b', headers)
    anonymous(401, 'GET', '/links/1')
    check(s(307, 'POST', '/links/1', {'X-Object-Meta-A': '1'})[0]['location'] == s.path + '/private/a%20b')
    headers, body = s(200, 'GET', '/links/1?symlink=get')
    check((body, headers['x-symlink-target'], headers['x-object-meta-a']) == (b'', 'private/a%20b', '1'), headers)
    s.put('/links/2', headers={'X-Symlink-Target': 'links/1'})
    s.put('/links/3', headers={'X-Symlink-Target': 'links/2'})
    check(s.get('/links/2') == b'target')
    s(409, 'GET', '/links/3')
    s(400, 'PUT', '/links/x', {'X-Symlink-Target': 'links/x'}, b'')
    s(400, 'PUT', '/links/x', {'X-Symlink-Target': 'links/1'}, b'body')
    s(412, 'PUT', '/links/x', {'X-Symlink-Target': 'no-object'}, b'')
    pinned = {'X-Symlink-Target': 'private/a%20b', 'X-Symlink-Target-Etag': md5(b'target')}
    s(409, 'PUT', '/links/x', {**pinned, 'X-Symlink-Target-Etag': md5(b'')}, b'')
    s(409, 'PUT', '/links/x', {**pinned, 'X-Symlink-Target': 'private/none'}, b'')
    s.put('/links/static', headers=pinned)
    row = s.listing('/links?prefix=static')[0]
    check((row['symlink_path'], row['symlink_bytes'], row['content_type'], row['bytes']) ==
          (s.path + '/private/a%20b', 6, 'text/target', 0), row)
    s(201, 'COPY', '/links/1', {'Destination': 'links/bytes'})
    s(201, 'COPY', '/links/1?symlink=get', {'Destination': 'links/link'})
    s(400, 'COPY', '/links/1?symlink=get', {'Destination': 'private/a%20b'})
    s.put('/private/a%20b', b'changed')
    check((s.get('/links/bytes'), s.get('/links/link')) == (b'target', b'changed'))
    s(409, 'GET', '/links/static')
    s(204, 'DELETE', '/links/1')
    check(s.get('/private/a%20b') == b'changed')


def test_cors(s, anonymous):
    site = {'Origin': 'https://app.example'}
    preflight = {**site, 'Access-Control-Request-Method': 'PUT', 'Access-Control-Request-Headers': 'x-auth-token'}
    s.put('/cors')
    s.put('/cors/o', b'x', {'X-Object-Meta-Colour': 'red'})
    anonymous(401, 'OPTIONS', '/cors/o', preflight)
    s(204, 'POST', '/cors', {'X-Container-Meta-Access-Control-Allow-Origin': 'https://a.example https://app.example',
                             'X-Container-Meta-Access-Control-Max-Age': '60',
                             'X-Container-Meta-Access-Control-Expose-Headers': 'Content-Length'})
    headers = anonymous(200, 'OPTIONS', '/cors/o', preflight)[0]
    check([headers['access-control-' + n] for n in ('allow-origin', 'max-age', 'allow-headers')] ==
          [site['Origin'], '60', 'x-auth-token'], headers)
    anonymous(401, 'OPTIONS', '/cors/o', {**preflight, 'Origin': 'https://app.example.org'})
    anonymous(401, 'OPTIONS', '/cors/o', {**preflight, 'Access-Control-Request-Method': 'PATCH'})
    headers = s(200, 'GET', '/cors/o', site)[0]
    exposed = set(headers['access-control-expose-headers'].split(', '))
    check({'etag', 'content-length', 'x-object-meta-colour'} <= exposed and headers['vary'] == 'Origin', headers)
    check(s(404, 'GET', '/cors/none', site)[0]['access-control-allow-origin'] == site['Origin'])
    check('access-control-allow-origin' not in s(200, 'GET', '/cors/o', {'Origin': 'null'})[0])


def test_form_post(s, anonymous):
    def post(want, files, headers=(), key='k', **changes):
        fields = {'redirect': '', 'max_file_size': 200000, 'max_file_count': 3, 'expires': int(time.time()) + 600}
        fields.update(changes)
        fields['signature'] = sign(key, s.path + '/form/in/', *list(fields.values())[:4])
        parts = [(f'name="{name}"', str(value).encode()) for name, value in fields.items()]
        parts += [(f'name="f"; filename="{name}"\r\nContent-Type: text/x-up', data) for name, data in files.items()]
        body = b''.join(f'--B\r\nContent-Disposition: form-data; {head}\r\n\r\n'.encode() + data + b'\r\n'
                        for head, data in parts) + b'--B--\r\n'
        sent = {'Content-Type': 'multipart/form-data; boundary=B', **dict(headers)}
        return anonymous(want, 'POST', '/form/in/', sent, body)

    s.put('/form', headers={'X-Container-Meta-Temp-URL-Key': 'k'})
    files = {'a': payload(1, 200000), 'dir/b': b'', 'c': b'\r\n--not the end'}
    post(201, files, {'X-Object-Manifest': 'private/a', 'X-Object-Meta-A': '1'}, x_delete_after=600)
    for name, data in files.items():
        headers, body = s(200, 'GET', '/form/in/' + name)
        check(body == data and headers['content-type'] == 'text/x-up' and 'x-delete-at' in headers, headers)
        check('x-object-meta-a' not in headers, headers)
    post(401, {'no': b'x'}, key='wrong')
    post(401, {'no': b'x'}, expires=1)
    post(400, {'no': b'12345'}, max_file_size=4)
    post(400, {})
    s(404, 'HEAD', '/form/in/no')
    location = post(303, {'d': b'1', 'no': b'2'}, max_file_count=1, redirect='https://app.example/done?a=1')[0]
    check(urllib.parse.unquote(location['location']).endswith('?a=1&status=400&message=max file count exceeded'))
    check([r['name'] for r in s.listing('/form')] == ['in/a', 'in/c', 'in/d', 'in/dir/b'])
    for name in 'x_delete_at', 'x_delete_after':
        post(201, {name: b'x'}, **{name: ' +' + '9' * 100 + '\n'})
        check(s(200, 'HEAD', '/form/in/' + name)[0]['x-delete-at'] == LATEST)
        check(b'not an integer' in post(400, {'no': b'x'}, **{name: '1e10'})[1])


def test_temporary_urls(s, anonymous):
    s.put('/tmp', headers={'X-Container-Meta-Temp-URL-Key': 'k'})
    s.put('/outside')
    for name in ('/tmp/part/1', '/tmp/part/2', '/outside/part/1'):
        s.put(name, name[-1].encode())
    s.put('/tmp/dlo', headers={'X-Object-Manifest': 'tmp/part/'})
    s.put('/tmp/far', headers={'X-Object-Manifest': 'outside/part/'})
    s.put('/tmp/link', headers={'X-Symlink-Target': 'outside/part/1'})
    check(anonymous.get(temp_url(s, 'GET', '/tmp/dlo')) == b'12')
    for name in ('/tmp/far', '/tmp/link'):
        anonymous(401, 'GET', temp_url(s, 'GET', name))
    s(204, 'POST', '', {'X-Account-Meta-Temp-URL-Key': 'account'})
    for name in ('/tmp/far', '/tmp/link'):
        check(anonymous.get(temp_url(s, 'GET', name, 'account')) == b'1')
    anonymous(400, 'PUT', temp_url(s, 'PUT', '/tmp/new'), {'X-Symlink-Target': 'tmp/dlo'}, b'')
    check(anonymous.get(temp_url(s, 'GET', '/tmp/dlo', ip_range='127.0.0.0/8')) == b'12')
    anonymous(401, 'GET', temp_url(s, 'GET', '/tmp/dlo', ip_range='10.0.0.0/8'))
    anonymous(401, 'GET', temp_url(s, 'GET', '/tmp/dlo', ip_range='10.0.0.0/8').split('&temp_url_ip')[0])


def test_manifests_and_expiry(s):
    s.put('/slo')
    s.put('/slo/part', b'middle')
    head = payload(3, 2000)
    manifest = [{'data': base64.b64encode(head).decode()}, {'path': '/slo/part'}, {'data': 'ZW5k'}]
    etag = s.put('/slo/m?multipart-manifest=put', json.dumps(manifest))['etag']
    check(etag.strip('"') == md5((md5(head) + md5(b'middle') + md5(b'end')).encode()))
    check(s.get('/slo/m') == head + b'middleend')
    check(s(206, 'GET', '/slo/m', {'Range': 'bytes=1999-2006'})[1] == head[-1:] + b'middlee')
    check(json.loads(s.get('/slo/m?multipart-manifest=get&format=raw'))[::2] == manifest[::2])
    for bad in ([{'data': 'QQ=='}], [manifest[1], {'data': ''}], [manifest[1], {'data': 'Q'}]):
        s(400, 'PUT', '/slo/bad?multipart-manifest=put', body=json.dumps(bad))
    pin = {'X-Symlink-Target': 'slo/m', 'X-Symlink-Target-Etag': s(200, 'HEAD', '/slo/m')[0]['x-manifest-etag']}
    s.put('/slo/link', headers=pin)
    check(s.get('/slo/link') == head + b'middleend')
    s(204, 'DELETE', '/slo/m?multipart-manifest=delete&async=yes')
    s(404, 'HEAD', '/slo/m')
    s(404, 'HEAD', '/slo/part')
    at = int(time.time()) + 600
    s.put('/slo/o', b'x', {'X-Delete-At': at})
    s(412, 'DELETE', '/slo/o', {'X-If-Delete-At': at + 1})
    s(400, 'DELETE', '/slo/o', {'X-If-Delete-At': 'soon'})
    s(204, 'DELETE', '/slo/o', {'X-If-Delete-At': at})


def test_ranges_as_swift_reads_them(s):
    data = payload(1, 2000)
    s.put('/ranges')
    s.put('/ranges/o', data)
    s.put('/ranges/empty')
    for header, part in (('bytes = 0 - 999', data[:1000]), ('By tes=+1_0-1 9', data[10:20]), ('bytes= - 5', data[-5:]),
                         ('bytes=1990 -' + '9' * 100, data[1990:]), ('bytes=5 - , 2000-', data[5:])):
        check(s(206, 'GET', '/ranges/o', {'Range': header})[1] == part, header)
        s(201, 'COPY', '/ranges/o', {'Range': header, 'Destination': 'ranges/copy'})
        check(s.get('/ranges/copy') == part, header)
        if ',' not in header:
            segment = {'path': 'ranges/o', 'range': header.split('=')[1]}
            s.put('/ranges/slo?multipart-manifest=put', json.dumps([segment]).encode())
            check(s.get('/ranges/slo') == part, header)
    for header in '0-+9', '0-1_0', '1__0-20', '_1-20', '5 - 4', '0-1,', ' - ', '--1', '45', '':
        check(s(200, 'GET', '/ranges/o', {'Range': 'bytes=' + header})[1] == data, header)
    falling = [f'{n}-{n}' for n in range(8, 0, -1)]
    for status, ranges in ((206, ['0-9'] * 4), (416, ['0-9', '1-9', '2-9']), (206, falling[1:]), (416, falling),
                           (206, [f'{n}-{n}' for n in range(50)]), (416, [f'{n}-{n}' for n in range(51)]),
                           (416, ['- 0']), (416, ['9' * 100 + ' -'])):
        s(status, 'GET', '/ranges/o', {'Range': 'bytes=' + ','.join(ranges)})
    s(200, 'GET', '/ranges/empty', {'Range': 'bytes = - 5'})
    s(416, 'GET', '/ranges/empty', {'Range': 'bytes = 0 -'})


def test_expiry_as_swift_reads_it(s):
    s.put('/late')
    for name in 'X-Delete-At', 'X-Delete-After':
        for value in '9' * 100, str(2 ** 64), '+10_000_000_000', '0' * 100 + LATEST:
            for status, method, source, more in ((201, 'PUT', 'o', {}), (202, 'POST', 'o', {}),
                                                 (201, 'COPY', 'plain', {'Destination': 'late/o'})):
                s.put('/late/plain')
                s.put('/late/o')
                s(status, method, '/late/' + source, {name: value, **more}, b'')
                check(s(200, 'HEAD', '/late/o')[0]['x-delete-at'] == LATEST, (name, value, method))
        for why, value in (b'in past', '-' + '9' * 100), (b'Non-int', '9 9'), (b'Non-int', '9_'), (b'Non-int', '+'):
            check(why in s(400, 'POST', '/late/o', {name: value})[1], value)


def test_links_as_browsers_send_them(s, anonymous):
    s.put('/site', headers={'X-Container-Read': '.r:*,.rlistings', 'X-Container-Meta-Web-Index': 'index.html'})
    s.put('/signed', headers={'X-Container-Meta-Temp-URL-Key': 'k'})
    for name in '/site/index.html', '/site/100%25%20off/index.html', '/signed/100%25':
        s.put(name, b'page')
    link = temp_url(s, 'GET', '/signed/100%')
    for query in BROWSER_QUERIES:
        for path in '/site/?', '/site/index.html?', '/site/100%%20off/?', link + '&':
            check(anonymous.get(path + query) == b'page', path + query)
    check(anonymous(301, 'GET', '/site/100%%20off')[0]['location'].endswith('/site/100%%20off/'))
    check("''20%25off" in anonymous(200, 'GET', link + '&filename=20%off')[0]['content-disposition'])
    anonymous(401, 'GET', link.replace('100%', '100%%'))


def test_stray_percent_signs_in_names(s):
    """Headers and lists name the same object as a path of that spelling does."""
    s.put('/5%')
    s.put('/5%/a%20b%', b'one')
    s.put('/5%/a%2520b%25', b'other')
    s.put('/5%/copy', headers={'X-Copy-From': '5%/a%20b%'})
    s(201, 'COPY', '/5%/copy', {'Destination': '/5%/20%off%21'})
    s.put('/5%/joined', headers={'X-Object-Manifest': '5%/a%20b%'})
    s.put('/5%/link', headers={'X-Symlink-Target': '5%/a%20b%'})
    for name in 'copy', '20%25off!', 'joined', 'link':
        check(s.get('/5%25/' + name) == b'one', name)
    s.put('/stray', headers={'X-Versions-Location': '5%'})
    s.put('/stray/o', b'old')
    s.put('/stray/o', b'new')
    check(len(s.listing('/5%25?prefix=001o/')) == 1)
    s(200, 'POST', '?bulk-delete', {'Content-Type': 'text/plain'}, b'5%/a%20b%')
    check([row['name'] for row in s.listing('/5%25?prefix=a')] == ['a%20b%'])


def new_user(cloud, token, name, role):
    def create(kind, **fields):
        return keystone(cloud, 'POST', f'/{kind}s', {kind: fields}, token)[0][kind]['id']

    project, user = create('project', name=name), create('user', name=name, password='pass-' + name * 3)
    roles = keystone(cloud, 'GET', f'/roles?name={role}', None, token)[0]['roles']
    role_id = roles[0]['id'] if roles else create('role', name=role)
    Api(cloud, rank=0).call('PUT', f'/v3/projects/{project}/users/{user}/roles/{role_id}')
    return cloud.client().login(f'{name}:{name}', 'pass-' + name * 3)


def run_portable(s, anonymous):
    """What needs neither Keystone nor S3."""
    for test in (test_versioning, test_archives, test_manifests_and_expiry, test_ranges_as_swift_reads_them,
                 test_expiry_as_swift_reads_it, test_stray_percent_signs_in_names):
        with report.test(test.__name__):
            test(s)
    for test in (test_symlinks, test_cors, test_form_post, test_temporary_urls, test_links_as_browsers_send_them):
        with report.test(test.__name__):
            test(s, anonymous)
