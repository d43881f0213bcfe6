#!/usr/bin/env tests/python
"""Container sync, between two accounts of one cloud that is its own target."""
import hmac
import json
import subprocess
import time
import urllib.parse

from testkit.cloud import PROGRAM, Client, Cloud, Report, check, counter, md5, payload, until, until_seen
from testkit.keystone import demo_password
from testkit.replication import add_realm, warnings

REALM_KEY, KEY = 'realm key', 'user key'
TO, SSE = 'X-Container-Sync-To', 'x-amz-server-side-encryption'
RETENTION = ('<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>'
             '<Mode>GOVERNANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>')


def sync_to(client, container):
    return {TO: '//WORLD/SELF/%s/%s' % (client.path[4:], container), 'X-Container-Sync-Key': KEY}


def shown(client, container):
    found = {}
    for name in client.listing(container):
        _, headers, body = client.query('GET', f'/{container}/{name}', 'symlink=get')
        found[name] = md5(body), {k: v for k, v in headers.items() if k != 'date' and not k.endswith('-id')}
    return found


def agree(names):
    def both():
        return shown(ours, 'a'), shown(theirs, 'b')
    until_seen('the containers agree', both, lambda got: got[0] == got[1] and sorted(got[0]) == names)


def signed(method, name, at, body=None, key=KEY, realm_key=REALM_KEY, query='', headers=(), container='in'):
    path, stamp = urllib.parse.quote(f'{theirs.path}/{container}/{name}'), '%.5f' % at
    signature = hmac.new(realm_key.encode(), '\n'.join((method, path, stamp, 'nonce', key)).encode(), 'sha1')
    return theirs.raw(method, path + query, body, {'X-Timestamp': stamp, **dict(headers),
                                                   'X-Container-Sync-Auth': 'WORLD nonce ' + signature.hexdigest()})[0]


report = Report()
with Cloud() as cloud:
    ours, theirs = cloud.client(), Client(cloud.base).login('demo:demo', demo_password(cloud))
    add_realm(cloud, 'self', cloud.base + 1, REALM_KEY, '--all-projects')

    with report.test('settings are checked, and shown only to the owner'):
        for value in ('http://127.0.0.1/v1/a/c', '//world/self/a', '//other/self/a/c', '//world/other/a/c',
                      '//world/self/a/c/d', '//world/self/../c', '//world/self/a/c%2Fd'):
            status, _, body = ours.call('PUT', '/bad', None, {TO: value})
            check(status == 400 and TO.encode() in body and ours.call('HEAD', '/bad')[0] == 404, (value, body))
        ours.call('PUT', '/versions', None, {'X-Versions-Enabled': 'true'})
        check(ours.call('POST', '/versions', None, sync_to(theirs, 'b'))[0] == 400)
        public = {'X-Container-Read': '.r:*,.rlistings'}
        check(ours.call('PUT', '/set', None, public | sync_to(theirs, 'b'))[0] == 201)
        check(ours.call('POST', '/set', None, {'X-Versions-Enabled': 'true'})[0] == 400)
        check(ours.call('HEAD', '/set')[1]['x-container-sync-key'] == KEY)
        check(not [name for name in ours.raw('HEAD', ours.path + '/set')[1] if 'sync' in name])
        check(ours.call('POST', '/set', None, {TO: ''})[0] == 204 and TO.lower() not in ours.call('HEAD', '/set')[1])
        realms = json.loads(ours.raw('GET', '/info')[2])['container_sync']['realms']
        check(realms == {'WORLD': {'clusters': {'SELF': {}}}}, realms)

    with report.test("a policy's Deny for a user of the container's project binds a request"):
        theirs.call('PUT', '/denied', None, {'X-Container-Sync-Key': KEY})
        user = f'arn:aws:iam::{theirs.path.split("AUTH_")[1]}:user/bob'
        deny = {'Effect': 'Deny', 'Principal': {'AWS': user}, 'Action': 's3:PutObject',
                'Resource': 'arn:aws:s3:::denied/*'}
        policy = json.dumps({'Statement': [deny]})
        check(theirs.raw('PUT', '/denied?policy', policy, {'X-Auth-Token': theirs.token})[0] < 300)
        check(signed('PUT', 'o', time.time(), b'', container='denied') == 401 and theirs.listing('denied') == [])

    with report.test('a request needs both keys, reaches only its object, and loses to a later one'):
        now = time.time() - 100
        theirs.call('PUT', '/in', None, {'X-Container-Sync-Key': KEY})
        theirs.call('PUT', '/keyless')
        for wrong in ({'key': 'x'}, {'realm_key': 'x'}, {'key': '', 'container': 'keyless'},
                      {'query': '?extract-archive=tar'}, {'headers': {'X-Copy-From': 'keyless/o'}}):
            check(signed('PUT', 'o', now, b'', **wrong) == 401, wrong)
        check(signed('PUT', 'o', now + 10 ** 5, b'') == 400 and theirs.listing('in') == [])
        steps = (('PUT', 2, 201), ('PUT', 1, 202), ('PUT', 2, 202), ('DELETE', 1, 409), ('HEAD', 2, 200),
                 ('GET', 2, 401), ('DELETE', 4, 204), ('PUT', 3, 202), ('DELETE', 6, 404), ('PUT', 5, 202),
                 ('PUT', 7, 201))
        for method, at, wanted in steps:
            check(signed(method, 'o', now + at, b'%d' % at if method == 'PUT' else None) == wanted, (method, at))
        check(theirs.call('GET', '/in/o')[2] == b'7' and theirs.call('DELETE', '/in/o')[0] == 204)
        check(signed('PUT', 'o', now + 8, b'') == 202 and theirs.listing('in') == [], 'a deleted object stays deleted')
        check(signed('PUT', 'link', now, b'', headers={'X-Symlink-Target': 'keyless/o'}) == 201)
        check(signed('HEAD', 'link', now) == 200, 'a link is not followed')
        check(signed('PUT', 'slo', now, b'[{}]', headers={'X-Static-Large-Object': 'True'}) == 400)

    with report.test('an old object gets its whole retention, and an encrypted one stays encrypted'):
        auth = {'X-Auth-Token': theirs.token}
        check(theirs.raw('PUT', '/locked', None, auth | {'x-amz-bucket-object-lock-enabled': 'true'})[0] == 200)
        check(theirs.raw('PUT', '/locked?object-lock', RETENTION, auth)[0] == 200)
        theirs.call('POST', '/locked', None, {'X-Container-Sync-Key': KEY})
        check(signed('PUT', 'o', time.time() - 60 * 86400, b'old', container='locked') == 201)
        version = theirs.raw('HEAD', '/locked/o', None, auth)[1]['x-amz-version-id']
        check(theirs.raw('DELETE', '/locked/o?versionId=' + version, None, auth)[0] == 403)
        theirs.call('PUT', '/secrets-there', None, {'X-Container-Sync-Key': KEY})
        ours.call('PUT', '/secrets', None, sync_to(theirs, 'secrets-there'))
        ours.raw('PUT', '/secrets/o', b'secret', {'X-Auth-Token': ours.token, SSE: 'AES256'})
        until('it arrives', lambda: theirs.listing('secrets-there') == ['o'])
        check(theirs.raw('HEAD', '/secrets-there/o', None, auth)[1].get(SSE) == 'AES256')

    with report.test('old and new objects arrive as they are', essential=True):
        ours.call('PUT', '/a')
        ours.call('PUT', '/a/old ü+%', b'old', {'X-Object-Meta-A': '1', 'Content-Disposition': 'inline'})
        theirs.call('PUT', '/b', None, sync_to(ours, 'a'))
        check(ours.call('POST', '/a', None, sync_to(theirs, 'b'))[0] == 204)
        for client in ours, theirs:
            client.call('PUT', '/segments')
            client.call('PUT', '/segments/1', b'0123456789')
        manifest = json.dumps([{'path': 'segments/1', 'range': '2-4'}, {'data': 'YQ=='}, {'path': 'segments/1'}])
        check(ours.raw('PUT', ours.path + '/a/slo?multipart-manifest=put', manifest,
                       {'X-Auth-Token': ours.token})[0] == 201)
        ours.call('PUT', '/a/dlo', b'', {'X-Object-Manifest': 'segments/1'})
        ours.call('PUT', '/a/link', b'', {'X-Symlink-Target': 'segments/1'})
        ours.call('PUT', '/a/large', payload(1, 600000), {'X-Delete-After': '9999'})
        agree(['dlo', 'large', 'link', 'old ü+%', 'slo'])

    with report.test('changes and deletions go both ways, and do not come back'):
        before = counter(cloud, 'container_sync_received')
        theirs.call('POST', '/b/large', None, {'X-Object-Meta-B': '2'})
        theirs.call('DELETE', '/b/dlo')
        ours.call('DELETE', '/a/link')
        agree(['large', 'old ü+%', 'slo'])
        check(counter(cloud, 'container_sync_received') == before + 3)

    with report.test('a comparison fills a container that was made again, and reports other bytes'):
        def resync():
            subprocess.run([PROGRAM, 'replication', 'resync', 'c', '--project', 'admin', '--data', cloud.data],
                           check=True)
        theirs.call('PUT', '/d', None, {'X-Container-Sync-Key': KEY})
        ours.call('PUT', '/c')
        for name in 'lost', 'other':
            ours.call('PUT', '/c/' + name, b'good')
        # An object that is written after this is sent twice: for its write, and by the walk of the container.
        ours.call('POST', '/c', None, sync_to(theirs, 'd'))
        until('both have arrived', lambda: theirs.listing('d') == ['lost', 'other'])
        check([theirs.call('DELETE', path)[0] for path in ('/d/lost', '/d/other', '/d')] == [204] * 3)
        # Another key keeps the target's regular comparison out until the other bytes are in place.
        theirs.call('PUT', '/d', None, {'X-Container-Sync-Key': 'another'})
        stamp = float(ours.call('HEAD', '/c/other')[1]['x-timestamp'])
        check(signed('PUT', 'other', stamp, b'evil', key='another', container='d') == 201)
        theirs.call('POST', '/d', None, {'X-Container-Sync-Key': KEY})
        resync()
        until('the lost one is back', lambda: theirs.call('GET', '/d/lost')[2] == b'good')
        until('health names the other', lambda: 'store this object again: other' in warnings(cloud))
        ours.call('PUT', '/c/other', b'good')
        until('it is mended', lambda: theirs.call('GET', '/d/other')[2] == b'good' and not warnings(cloud), 30)

    with report.test('a wrong key is in health until it is right'):
        theirs.call('POST', '/b', None, {'X-Container-Sync-Key': 'another'})
        ours.call('PUT', '/a/late', b'late')
        until('health says why', lambda: '401' in warnings(cloud))
        theirs.call('POST', '/b', None, {'X-Container-Sync-Key': KEY})
        agree(['large', 'late', 'old ü+%', 'slo'])
        check(cloud.process.stop() == 0)
report.exit()
