#!/usr/bin/env tests/python
"""The image service (Glance v2): the rows of docs/api/image.md, by plain HTTP and by the stock client."""
import hashlib
import http.client
import json
import os
import uuid

from testkit import stock
from testkit.cases import run_named
from testkit.cloud import Cloud, Report, check, payload
from testkit.glance import DATA, MIB, PATCH, Api, await_status
from testkit.keystone import demo_password

report = Report()


def pieces(data, size):
    for at in range(0, len(data), size):
        yield data[at:at + size]


def test_versions(admin, demo):
    connection = http.client.HTTPConnection('127.0.0.1', admin.port)
    connection.request('GET', '/')
    answer = connection.getresponse()
    versions = json.load(answer)['versions']
    check(answer.status == 300 and {v['status'] for v in versions} == {'CURRENT', 'SUPPORTED'}, versions)
    href = versions[0]['links'][0]['href']
    check(href == 'http://127.0.0.1:%d/v2/' % admin.port, href)
    connection.close()
    for name in ('image', 'images', 'member', 'members'):
        check(admin.ok(200, 'GET', '/v2/schemas/' + name)['name'] == name)
    admin.ok(404, 'GET', '/v2/schemas/other')
    stores = admin.ok(200, 'GET', '/v2/info/stores')['stores']
    check([s['id'] for s in stores if s.get('default') == 'true'] == ['replicated-3'] and len(stores) == 2, stores)


def test_errors(admin, demo):
    path = '/v2/images/' + str(uuid.uuid4())
    status, headers, body = admin.raw('GET', path)
    check(status == 404 and headers['Content-Type'].startswith('text/html') and b'<h1>404 Not Found</h1>' in body, body)
    check(headers['x-openstack-request-id'].startswith('req-'))
    answer = admin.ok(404, 'GET', path)
    check(set(answer) == {'message', 'code', 'title'} and answer['code'] == '404 Not Found' and path[-36:] in answer['message'], answer)
    status, headers, body = admin.raw('GET', path, None, {'Accept': 'text/plain'})
    check(headers['Content-Type'].startswith('text/plain') and body.startswith(b'404 Not Found\n\n'), body)
    status, headers, body = admin.raw('GET', '/v2/images/%3Cb%3E')
    check(status == 404 and b'&lt;b&gt;' in body and b'<b>' not in body, body)
    status, _, _ = admin.raw('GET', '/v2/images', None, {'X-Auth-Token': 'none'})
    check(status == 401)


def test_create(admin, demo):
    image = demo.ok(201, 'POST', '/v2/images', {'name': 'é', 'tags': ['a', 'b', 'a'], 'os_distro': 'debian', 'min_disk': 1, 'protected': False})
    check(demo.headers['Location'].endswith(image['self']) and demo.headers['OpenStack-image-store-ids'] == 'replicated-3,ec-4-2')
    check(image['visibility'] == 'shared' and image['owner'] == demo.project and image['tags'] == ['a', 'b'] and image['os_distro'] == 'debian', image)
    check(image['checksum'] is None and image['disk_format'] is None and image['min_disk'] == 1 and image['created_at'].endswith('Z'), image)
    mine = str(uuid.uuid4())
    check(demo.ok(201, 'POST', '/v2/images', {'id': mine})['id'] == mine)
    demo.ok(409, 'POST', '/v2/images', {'id': mine})
    for body in ({'disk_format': 'wrong'}, {'container_format': 'wrong'}, {'id': 'x'}, {'tags': 'a'}, {'tags': [1]}, {'any': 1}, {'min_disk': -1},
                 {'name': 'x' * 256}, {'visibility': 'secret'}, {'x' * 256: 'y'}, {'any': 'x' * 65536}, []):
        demo.ok(400, 'POST', '/v2/images', body)
    for body in ({'status': 'active'}, {'os_glance_x': 'y'}, {'deleted': 'x'}, {'owner': admin.project}, {'visibility': 'public'}, {'checksum': 'x'},
                 {'locations': []}):
        demo.ok(403, 'POST', '/v2/images', body)
    demo.ok(413, 'POST', '/v2/images', {'tags': [str(i) for i in range(129)]})
    demo.ok(201, 'POST', '/v2/images', {'tags': [str(i) for i in range(128)], 'any': 'x' * 16384})
    demo.ok(400, 'POST', '/v2/images', {'p%d' % i: 'x' for i in range(129)})
    check(admin.ok(201, 'POST', '/v2/images', {'owner': 'somebody'})['owner'] == 'somebody')


def test_data(admin, demo):
    for size in (1, 511, 4096, 1000003, 9 * MIB + 5):
        data = payload(size, size)
        image = demo.image(pieces(data, 100000) if size % 2 else data)   # In chunks, or with a length.
        check(image['status'] == 'active' and image['size'] == size and image['stores'] == 'replicated-3', image)
        check(image['checksum'] == hashlib.md5(data).hexdigest() and image['os_hash_algo'] == 'sha512')
        check(image['os_hash_value'] == hashlib.sha512(data).hexdigest())
        check(image['virtual_size'] == size, image)
        status, headers, got = demo.raw('GET', image['file'])
        check(status == 200 and got == data and headers['Content-MD5'] == image['checksum'])
        status, headers, got = demo.raw('HEAD', image['file'])
        check(status == 200 and headers['Content-Length'] == str(size) and got == b'')
        for first, last in ((0, 0), (1, 700), (511, 513), (size // 2, size - 1), (size - 1, size + 10)):
            if 0 <= first < size and first <= last:
                status, headers, got = demo.raw('GET', image['file'], None, {'Range': 'bytes=%d-%d' % (first, last)})
                check(status == 206 and got == data[first:last + 1], '%d %d-%d of %d' % (status, first, last, size))
                check(headers['Content-Range'] == 'bytes %d-%d/%d' % (first, min(last, size - 1), size))
        demo.ok(416, 'GET', image['file'], None, {'Range': 'bytes=%d-' % (size + 1)})
        check(demo.raw('PUT', image['file'], data, DATA)[0] == 409)
    sparse = bytes(5 * MIB) + b'x' + bytes(3 * MIB)
    image = demo.image(sparse)
    check(demo.raw('GET', image['file'])[2] == sparse and image['checksum'] == hashlib.md5(sparse).hexdigest())
    queued = demo.image()
    check(demo.raw('GET', queued['file'])[0] == 204)
    check(demo.raw('PUT', queued['file'], b'x', {'Content-Type': 'text/plain'})[0] == 415)
    check(demo.raw('PUT', queued['file'], b'x', {**DATA, 'X-Image-Meta-Store': 'none'})[0] == 400)
    check(demo.raw('PUT', queued['file'], b'x', {**DATA, 'X-Image-Meta-Store': 'ec-4-2'})[0] == 204)
    check(demo.ok(200, 'GET', queued['self'])['stores'] == 'ec-4-2' and demo.raw('GET', queued['file'])[2] == b'x')
    bare = demo.ok(201, 'POST', '/v2/images', {})
    check(demo.raw('PUT', bare['file'], b'x', DATA)[0] == 400)


def test_interrupted(admin, demo):
    """A client that goes away in the middle, and an image that is deleted meanwhile."""
    image = demo.image()
    connection = http.client.HTTPConnection('127.0.0.1', demo.port)
    connection.putrequest('PUT', image['file'])
    for name, value in {'X-Auth-Token': demo.token, 'Content-Length': str(20 * MIB), **DATA}.items():
        connection.putheader(name, value)
    connection.endheaders()
    connection.send(payload(1, 6 * MIB))
    await_status(demo, image, 'saving')
    connection.close()
    await_status(demo, image, 'queued')
    data = payload(2, 3 * MIB)
    check(demo.raw('PUT', image['file'], data, DATA)[0] == 204 and demo.raw('GET', image['file'])[2] == data)

    image = demo.image()

    def deleting():
        yield b'a' * 100000
        await_status(demo, image, 'saving')
        demo.ok(204, 'DELETE', image['self'])
        yield b'b' * 100000
    check(demo.raw('PUT', image['file'], deleting(), DATA)[0] == 410)


def test_patch(admin, demo):
    image = demo.image(b'x', a='1')
    changed = demo.patch(200, image, ('replace', '/name', 'new'), ('add', '/b~1c~0', '2'), ('remove', '/a'), ('replace', '/tags', ['t']), ('replace', '/protected', True))
    check(changed['name'] == 'new' and changed['b/c~'] == '2' and 'a' not in changed and changed['tags'] == ['t'] and changed['protected'], changed)
    demo.ok(403, 'DELETE', image['self'])
    demo.patch(200, image, ('replace', '/protected', False), ('add', '/name', None))
    check(demo.ok(200, 'GET', image['self'])['name'] is None)
    for status, change in ((409, ('replace', '/none', 'x')), (409, ('remove', '/none')), (403, ('remove', '/name')), (403, ('replace', '/status', 'queued')),
                           (403, ('add', '/os_glance_foo', 'x')), (403, ('replace', '/disk_format', 'iso')), (403, ('replace', '/id', 'x')), (400, ('add', '/x', 1)),
                           (400, ('move', '/x', 'y')), (400, ('add', 'x', 'y')), (400, ('add', '/x/y', 'z')), (400, ('add', '/x~2', 'z')), (400, ('add', '/x')),
                           (403, ('replace', '/visibility', 'public')), (403, ('replace', '/owner', 'x')), (403, ('add', '/locations/-', {}))):
        demo.patch(status, image, ('replace', '/name', 'not this either'), change)
    check(demo.ok(200, 'GET', image['self'])['name'] is None)   # All or nothing.
    old = {'Content-Type': 'application/openstack-images-v2.0-json-patch'}
    check(demo.ok(200, 'PATCH', image['self'], [{'replace': '/name', 'value': 'old'}, {'add': '/n', 'value': '1'}], old)['n'] == '1')
    demo.ok(409, 'PATCH', image['self'], [{'add': '/n', 'value': '1'}], old)
    demo.ok(400, 'PATCH', image['self'], [{'add': '/n', 'remove': '/n', 'value': '1'}], old)
    demo.ok(415, 'PATCH', image['self'], [])
    demo.ok(400, 'PATCH', image['self'], {}, PATCH)
    check(admin.patch(200, image, ('replace', '/visibility', 'public'), ('replace', '/owner', 'x'))['owner'] == 'x')
    demo.ok(403, 'PATCH', image['self'], [], PATCH)


def test_lists(admin, demo):
    for name, size in (('c', 3), ('a', 1), ('b', 2)):
        demo.image(b'x' * size, name='l' + name, tags=['all', name], kind=name, protected=name == 'a')
    check(demo.names('tag=all') == ['lb', 'la', 'lc'])   # The newest first.
    check(demo.names('tag=all&sort=name:asc') == ['la', 'lb', 'lc'] and demo.names('tag=all&sort_key=size&sort_dir=desc') == ['lc', 'lb', 'la'])
    check(demo.names('tag=all&sort_key=status&sort_key=name&sort_dir=asc&sort_dir=desc') == ['lc', 'lb', 'la'])
    check(demo.names('tag=all&tag=b') == ['lb'] and demo.names('kind=a') == ['la'] and demo.names('kind=z') == [])
    check(demo.names('tag=all&size_min=2&size_max=2') == ['lb'] and demo.names('name=in:la,%22lc%22&sort=name') == ['lc', 'la'])
    check(demo.names('tag=all&protected=true') == ['la'] and demo.names('tag=all&status=queued') == [])
    check(demo.names('tag=all&created_at=gt:2020-01-01T00:00:00Z&sort=name:asc') == ['la', 'lb', 'lc'] and demo.names('tag=all&updated_at=lt:2020-01-01T00:00:00Z') == [])
    url, seen = '/v2/images?tag=all&limit=2&sort=name:asc', []
    while url:
        page = demo.ok(200, 'GET', url)
        check(page['first'] == '/v2/images?tag=all&limit=2&sort=name%3Aasc' and len(page['images']) <= 2, page)
        seen += [i['name'] for i in page['images']]
        url = page.get('next')
    check(seen == ['la', 'lb', 'lc'], seen)
    for query in ('limit=x', 'limit=-1', 'sort=x', 'sort=name:up', 'sort_dir=x', 'marker=x', 'visibility=x', 'member_status=x', 'size_min=x', 'created_at=x',
                  'protected=x', 'os_hidden=x', 'sort=name&sort_key=name', 'sort_key=name&sort_dir=asc&sort_dir=asc'):
        demo.ok(400, 'GET', '/v2/images?' + query)
    check(demo.ok(200, 'GET', '/v2/images?limit=0')['images'] == [])
    hidden = demo.image(name='hidden', os_hidden=True)
    check('hidden' not in demo.names() and demo.names('os_hidden=true') == ['hidden'])
    demo.ok(204, 'DELETE', hidden['self'])


def test_visibility(admin, demo):
    """What others see: private, shared, community, public."""
    image = {v: admin.image(b'x', name='v-' + v, visibility=v) for v in ('private', 'shared', 'community', 'public')}
    for v, status in (('private', 404), ('shared', 404), ('community', 200), ('public', 200)):
        demo.ok(status, 'GET', image[v]['self'])
        check(demo.raw('GET', image[v]['file'])[0] == status)
        demo.ok(404 if status == 404 else 403, 'DELETE', image[v]['self'])
        demo.ok(404 if status == 404 else 403, 'POST', image[v]['self'] + '/actions/deactivate')
    mine = lambda query='': sorted(n for n in demo.names(query) if (n or '').startswith('v-'))
    check(mine() == ['v-public'] and mine('visibility=community') == ['v-community'] and mine('visibility=all') == ['v-community', 'v-public'])
    check({'v-private', 'v-shared', 'v-community', 'v-public'} <= set(admin.names()))

    members = image['shared']['self'] + '/members'
    demo.ok(404, 'GET', members)
    m = admin.ok(200, 'POST', members, {'member': demo.project})
    check(m['status'] == 'pending' and m['member_id'] == demo.project and m['image_id'] == image['shared']['id'], m)
    admin.ok(409, 'POST', members, {'member': demo.project})
    admin.ok(400, 'POST', members, {})
    admin.ok(403, 'POST', image['private']['self'] + '/members', {'member': demo.project})
    admin.ok(200, 'POST', members, {'member': 'other'})
    demo.ok(200, 'GET', image['shared']['self'])
    check(mine() == ['v-public'] and mine('visibility=shared&member_status=pending') == ['v-shared'])
    check([x['member_id'] for x in demo.ok(200, 'GET', members)['members']] == [demo.project] and len(admin.ok(200, 'GET', members)['members']) == 2)
    demo.ok(404, 'GET', members + '/other')
    demo.ok(403, 'POST', members, {'member': 'third'})
    demo.ok(403, 'DELETE', members + '/' + demo.project)
    demo.ok(400, 'PUT', members + '/' + demo.project, {'status': 'maybe'})
    check(demo.ok(200, 'PUT', members + '/' + demo.project, {'status': 'accepted'})['status'] == 'accepted')
    check(mine() == ['v-public', 'v-shared'])
    check(demo.raw('GET', image['shared']['file'])[2] == b'x')
    own = demo.image(visibility='shared')
    demo.ok(200, 'POST', own['self'] + '/members', {'member': admin.project})
    demo.ok(403, 'PUT', own['self'] + '/members/' + admin.project, {'status': 'accepted'})
    admin.ok(204, 'DELETE', members + '/' + demo.project)
    admin.ok(404, 'DELETE', members + '/' + demo.project)
    demo.ok(404, 'GET', image['shared']['self'])
    for i in image.values():
        admin.ok(204, 'DELETE', i['self'])


def test_actions(admin, demo):
    image = demo.image(b'bytes')
    demo.ok(204, 'POST', image['self'] + '/actions/deactivate')
    check(demo.ok(200, 'GET', image['self'])['status'] == 'deactivated')
    demo.ok(403, 'GET', image['file'])
    check(admin.raw('GET', image['file'])[2] == b'bytes')
    demo.ok(204, 'POST', image['self'] + '/actions/deactivate')
    demo.ok(204, 'POST', image['self'] + '/actions/reactivate')
    check(demo.raw('GET', image['file'])[2] == b'bytes')
    demo.ok(403, 'POST', demo.image()['self'] + '/actions/deactivate')
    demo.ok(204, 'PUT', image['self'] + '/tags/one%20two')
    check(demo.ok(200, 'GET', image['self'])['tags'] == ['one two'])
    demo.ok(400, 'PUT', image['self'] + '/tags/' + 'x' * 256)
    demo.ok(204, 'DELETE', image['self'] + '/tags/one%20two')
    demo.ok(404, 'DELETE', image['self'] + '/tags/one%20two')
    demo.ok(204, 'DELETE', image['self'])
    demo.ok(404, 'DELETE', image['self'])
    demo.ok(404, 'GET', image['file'])


def test_quotas(admin, demo):
    """Limits that Keystone keeps: images, those on their way, MiB that are stored and staged."""
    keystone = Api(admin.cloud, rank=0)
    service = keystone.ok(200, 'GET', '/v3/services?name=glance')['services'][0]['id']
    names = 'image_count_total', 'image_count_uploading', 'image_size_total', 'image_stage_total'
    check(set(demo.ok(200, 'GET', '/v2/info/usage')['usage']) == set(names))
    before = {n: demo.ok(200, 'GET', '/v2/info/usage')['usage'][n]['usage'] for n in names}
    made = keystone.ok(201, 'POST', '/v3/registered_limits', {'registered_limits': [
        {'service_id': service, 'resource_name': n, 'default_limit': before[n] + 1} for n in names]})['registered_limits']
    ids = {limit['resource_name']: limit['id'] for limit in made}

    def limit(name, more):
        keystone.ok(200, 'PATCH', '/v3/registered_limits/' + ids[name], {'registered_limit': {'default_limit': before[name] + more}})

    def put(image, what='file', size=MIB):
        return demo.raw('PUT', '/v2/images/%s/%s' % (image['id'], what), payload(1, size), DATA)[0]
    try:
        images = [demo.image()]
        demo.ok(413, 'POST', '/v2/images', {'name': 'x'})
        limit('image_count_total', 9)
        images += [demo.image() for _ in range(5)]
        check(put(images[0]) == 204)
        check(demo.ok(200, 'GET', '/v2/info/usage')['usage']['image_size_total'] == {'limit': before['image_size_total'] + 1,
                                                                                    'usage': before['image_size_total'] + 1})
        check(put(images[1]) == 204)   # Who is at the limit is within it; now it is passed.
        check(put(images[2]) == 413 and demo.ok(200, 'GET', images[2]['self'])['status'] == 'queued')
        check(put(images[2], 'stage', MIB + 1) == 204)   # It has a limit of its own; one is on its way now.
        check(put(images[3], 'stage') == 413)
        limit('image_count_uploading', 2)
        check(put(images[3], 'stage') == 413)
        limit('image_stage_total', 2)
        check(put(images[3], 'stage') == 204)
        direct = {'method': {'name': 'glance-direct'}}
        demo.ok(413, 'POST', '/v2/images/%s/import' % images[2]['id'], direct)
        limit('image_size_total', 9)
        demo.ok(202, 'POST', '/v2/images/%s/import' % images[2]['id'], direct)
        await_status(demo, images[2], 'active')
        check(put(images[4]) == 204)
    finally:
        for i in ids.values():
            keystone.ok(204, 'DELETE', '/v3/registered_limits/' + i)
    for image in images:
        demo.ok(204, 'DELETE', image['self'])


def test_metadefs(admin, demo):
    spaces = '/v2/metadefs/namespaces'
    demo.ok(403, 'POST', spaces, {'namespace': 'n'})
    n = admin.ok(201, 'POST', spaces, {'namespace': 'a b', 'visibility': 'public', 'protected': True, 'resource_type_associations': [{'name': 'OS::Glance::Image'}],
                                       'properties': {'p': {'title': 'P', 'type': 'string'}}, 'tags': [{'name': 't'}]})
    check(n['properties']['p']['title'] == 'P' and n['tags'][0]['name'] == 't' and n['resource_type_associations'][0]['name'] == 'OS::Glance::Image', n)
    one = spaces + '/a%20b'
    admin.ok(409, 'POST', spaces, {'namespace': 'a b'})
    admin.ok(403, 'DELETE', one)
    check([x['namespace'] for x in demo.ok(200, 'GET', spaces)['namespaces']] == ['a b'] and demo.ok(200, 'GET', one)['owner'] == admin.project)
    o = admin.ok(201, 'POST', one + '/objects', {'name': 'o', 'required': ['x'], 'properties': {'x': {'title': 'X', 'type': 'integer'}}})
    check(admin.ok(200, 'PUT', one + '/objects/o', {'name': 'o2', 'description': 'd'})['description'] == 'd' and o['self'].endswith('/objects/o'), o)
    admin.ok(404, 'GET', one + '/objects/o')
    admin.ok(409, 'POST', one + '/objects', {'name': 'o2'})
    admin.ok(400, 'POST', one + '/objects', {'name': 'o3', 'unknown': 1})
    admin.ok(400, 'POST', one + '/properties', {'name': 'q', 'title': 'Q', 'type': 'text'})
    check([t['name'] for t in admin.ok(201, 'POST', one + '/tags', {'tags': [{'name': 'u'}, {'name': 'v'}]})['tags']] == ['u', 'v'])
    check(len(admin.ok(201, 'POST', one + '/tags', {'tags': [{'name': 'w'}]}, {'X-Openstack-Append': 'true'})['tags']) == 3)
    admin.ok(201, 'POST', one + '/tags/x')
    admin.ok(204, 'DELETE', one + '/tags')
    check(admin.ok(200, 'GET', one + '/tags') == {'tags': []} and list(admin.ok(200, 'GET', one + '/properties')['properties']) == ['p'])
    check(admin.ok(200, 'PUT', one, {'namespace': 'c', 'visibility': 'private'})['protected'] is False)
    demo.ok(404, 'GET', spaces + '/c')
    check([x['name'] for x in admin.ok(200, 'GET', spaces + '/c')['objects']] == ['o2'])
    admin.ok(204, 'DELETE', spaces + '/c')
    admin.ok(404, 'DELETE', spaces + '/c')
    check(admin.ok(200, 'GET', '/v2/schemas/metadefs/properties')['name'] == 'properties')


def test_client(admin, demo):
    """`openstack image ...`"""
    cloud = admin.cloud
    env = dict(os.environ, OS_CLIENT_CONFIG_FILE=os.path.join(cloud.data, 'clouds.yaml'), OS_CLOUD='ringstack', PATH='/usr/bin:/bin')

    def openstack(*args):
        run = stock.openstack(args, env, cwd=cloud.dir)
        check(run.returncode == 0, '%s: %s' % (args, run.stderr.decode()))
        return run.stdout.decode()
    data = payload(7, 5 * MIB + 7)
    with open(os.path.join(cloud.dir, 'disk.img'), 'wb') as f:
        f.write(data)
    image = json.loads(openstack('image', 'create', '--disk-format', 'raw', '--container-format', 'bare', '--file', 'disk.img', '--property', 'a=b',
                                 '--tag', 't', '--public', 'cirros', '-f', 'json'))
    check(image['name'] == 'cirros' and image['visibility'] == 'public', image)
    shown = json.loads(openstack('image', 'show', 'cirros', '-f', 'json'))
    check(shown['status'] == 'active' and shown['size'] == len(data) and shown['checksum'] == hashlib.md5(data).hexdigest(), shown)
    openstack('image', 'save', '--file', 'back.img', 'cirros')
    with open(os.path.join(cloud.dir, 'back.img'), 'rb') as f:
        check(f.read() == data)
    openstack('image', 'set', '--name', 'new', '--property', 'c=d', '--deactivate', 'cirros')
    check('new' in openstack('image', 'list', '--status', 'deactivated'))
    openstack('image', 'delete', 'new')
    check('new' not in openstack('image', 'list'))


def test_restart(admin, demo):
    """Killed in the middle of an upload: the image can be uploaded again, and the others are as they were."""
    cloud = admin.cloud
    data = payload(3, 2 * MIB + 3)
    kept, lost = demo.image(data), demo.image()
    connection = http.client.HTTPConnection('127.0.0.1', demo.port)
    connection.putrequest('PUT', lost['file'])
    for name, value in {'X-Auth-Token': demo.token, 'Content-Length': str(20 * MIB), **DATA}.items():
        connection.putheader(name, value)
    connection.endheaders()
    connection.send(payload(1, 6 * MIB))
    await_status(demo, lost, 'saving')
    cloud.process.kill()
    connection.close()
    cloud.start()
    check(demo.raw('GET', kept['file'])[2] == data)
    check(demo.ok(200, 'GET', lost['self'])['status'] == 'queued')
    check(demo.raw('PUT', lost['file'], data, DATA)[0] == 204 and demo.raw('GET', lost['file'])[2] == data)


def main():
    with Cloud() as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', demo_password(cloud))
        run_named(report, globals(), admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
