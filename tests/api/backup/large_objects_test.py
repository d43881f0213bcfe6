#!/usr/bin/env tests/python
"""The backup of a Swift large object holds its segments, whatever becomes of their container and its backups."""
import json
import tempfile
import threading
from pathlib import Path

from testkit import nova, s3_client
from testkit.bucket_series import catalog
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password
from testkit.protection import ProtectedCloud, Shop, findings
from testkit.recovery import answer, command
from testkit.restores import delete_bucket, fill, names, newest, refusal, restore

SIZE = 600_000   # Such a segment has a chunk of its own.
ENCRYPTED = {'Rules': [{'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}, 'BucketKeyEnabled': False}]}
report, far = Report(), FakeS3()
vault = far.make('vault')


def put_static(path, *items):
    manifest = [{'path': item} if isinstance(item, str) else item for item in items]
    shop.ask('PUT', path, 'multipart-manifest=put', json.dumps(manifest).encode())


def put_dynamic(path, where):
    shop.ask('PUT', path, headers={'X-Object-Manifest': where}, body=b'')


def upload(name, round_name, count=3, size=5000):
    """As `swift upload -S` does into the container 'dumps'. Returns the bytes."""
    prefix = f'{name}/{round_name}/'
    old = [one for one in names(shop, 'dumps_segments') if one.startswith(name + '/')]
    parts = {f'{prefix}{number:02}': payload(f'{prefix}{number}', size) for number in range(count)}
    fill(shop, 'dumps_segments', parts)
    if name == 'dynamic':
        put_dynamic('/dumps/dynamic', 'dumps_segments/' + prefix)
    else:
        put_static('/dumps/' + name, *('/dumps_segments/' + part for part in parts))
    for segment in old:
        shop.ask('DELETE', '/dumps_segments/' + segment)
    return b''.join(parts.values())


def read_all(bucket, tenant=None):
    tenant = tenant or shop
    return {name: tenant.ask('GET', f'/{bucket}/{name}')[1] for name in names(tenant, bucket)}


def chunks():
    return sum(len(version.body) > SIZE for version in vault.current('bucket-backups/').values())


def series_of(bucket):
    bodies = {name: one.body for name, one in vault.current().items()}
    return catalog(Path(safe, 'key').read_bytes(), bodies)[bucket][1].decode()


def add_mixed():
    for container in 'one', 'two', 'targets':
        fill(shop, container, {'a': payload(container + 'a', 3000), 'b': payload(container + 'b', 3000)})
    fill(shop, 'mixed', {'part/0': payload(0, 3000), 'part/1': payload(1, 3000)})
    shop.ask('PUT', '/one/link', headers={'X-Symlink-Target': 'targets/a'}, body=b'')
    put_static('/two/inner', '/one/b', '/two/b')
    put_static('/mixed/static', '/one/a', {'path': '/two/a', 'range': '5-99'}, {'data': 'QQ=='}, '/two/inner',
               '/mixed/part/0', '/one/link', '/one/a')
    put_dynamic('/mixed/dynamic', 'mixed/part/')


def back_up_while(change):
    """'change' runs when the backups have read their buckets, and send the first chunks of segments."""
    sending, changed = threading.Event(), threading.Event()

    def hold(method, key, query):
        if method == 'PUT' and 'bucket-backups/' in key:
            sending.set()
            changed.wait(60)
    before = newest(api, 'dumps')['id']
    far.refuse = hold
    site.run('protect', 'now', '--detach')
    check(sending.wait(60))
    change()
    changed.set()
    far.refuse = None
    until('the bucket has a new backup', lambda: newest(api, 'dumps')['id'] != before)


def test_restores():
    with report.test('every kind of large object is restored without the segments and their backups'):
        for container in 'one', 'two', 'targets', 'dumps_segments':
            delete_bucket(shop, container)
            site.run('protect', 'erase', '--project', 'demo', '--bucket', container, '--yes')
        shop.ask('DELETE', '/mixed/part/0')
        site.run('protect', 'now')
        for bucket in 'mixed', 'dumps':
            check(answer(api, 'backup', 'verify', newest(api, bucket)['id'])['verified_at'])
            check(read_all(restore(api, newest(api, bucket))['name']) == had[bucket])
        restore(api, newest(api, 'mixed'), '--object', 'static', '--name', 'alone')
        check(read_all('alone')['static'] == had['mixed']['static'])
        for bucket in 'mixed', 'dumps':
            restore(api, newest(api, bucket), '--in-place')
            check(read_all(bucket) == had[bucket])
    with report.test('a container that is made for segments has the guards of the saved one'):
        for container in 'dumps_segments', 'dumps-restored_segments':
            check(shop.s3.get_bucket_encryption(Bucket=container)['ServerSideEncryptionConfiguration'] == ENCRYPTED)
            check("'BlockPublicAcls': True" in str(shop.s3.get_public_access_block(Bucket=container)))
    with report.test('a dynamic large object is backed up again when only its segments change'):
        fill(shop, 'dumps_segments', {'dynamic/first/99': b'more'})
        check('--name' in refusal(api, newest(api, 'dumps'), '--in-place', '--object', 'dynamic'))
        site.run('protect', 'now')
        had['dumps']['dynamic'] += b'more'
        check(read_all(restore(api, newest(api, 'dumps'))['name']) == had['dumps'])
    with report.test("a project's restore gives another project whole large objects"):
        admin = nova.Api(site)
        answer(admin, 'backup', 'restore-project', '--project', 'demo', '--to-project', 'admin')
        for bucket, objects in had.items():
            for name, body in objects.items():
                check(site.call('GET', f'AUTH_{admin.project}/{bucket}/{name}')[2] == body, (bucket, name))
    with report.test('a backup sends again what the target has archived, the index too'):
        archived = list(vault.current(series_of('dumps')).values())
        for version in archived:
            version.storage_class = 'DEEP_ARCHIVE'
        fill(shop, 'dumps', {'note': b'new'})
        before = newest(api, 'dumps')['id']
        site.run('protect', 'now', '--detach')
        until('the bucket has a new backup', lambda: newest(api, 'dumps')['id'] != before, 30)
        check(read_all(restore(api, newest(api, 'dumps'))['name']) == had['dumps'] | {'note': b'new'})
        shop.ask('DELETE', '/dumps/note')
        for version in archived:
            version.storage_class = 'STANDARD'
    with report.test('segments in their own bucket are sent once'):
        before = chunks()
        fill(shop, 'own', {f'a/{number}': payload(number, SIZE) for number in range(3)})
        put_dynamic('/own/0', 'own/a/')
        put_static('/own/1', '/own/a/0', '/own/a/2')
        site.run('protect', 'now')
        check(chunks() == before + 3)


def test_races():
    with report.test('a backup during which large objects are replaced has each of them whole'):
        states = {name: [body] for name, body in had['dumps'].items()}

        def replace(round_name):
            for name, bodies in states.items():
                bodies.append(upload(name, round_name, 20))
        replace('second')
        back_up_while(lambda: replace('third'))
        for name, body in read_all(restore(api, newest(api, 'dumps'))['name']).items():
            check(body in states[name], name)
        site.run('protect', 'now')
        had['dumps'] = read_all('dumps')
    with report.test("a manifest's backup is whole while that of its segments' container is stuck"):
        stuck = series_of('dumps_segments')
        far.refuse = lambda method, key, query: method == 'PUT' and stuck in key and (403, 'AccessDenied')
        before, had['dumps'] = newest(api, 'dumps')['id'], {name: upload(name, 'slow', 5) for name in had['dumps']}
        site.run('protect', 'now', '--detach')
        until('the bucket has a new backup', lambda: newest(api, 'dumps')['id'] != before)
        check(read_all(restore(api, newest(api, 'dumps'))['name']) == had['dumps'])
    far.refuse = None
    with report.test('the older object stands while the newer one lacks segments'):
        for name in had['dumps']:
            upload(name, 'fourth')
        delete_bucket(shop, 'dumps_segments')
        site.run('protect', 'now')
        done = restore(api, newest(api, 'dumps'))
        check(read_all(done['name']) == had['dumps'] and str(done['notes']).count('the older one') == 2, done)
    with report.test('verification, health and restores name a large object that was never whole'):
        fill(shop, 'parts', {'0': b'gone', '1': b'there'})
        shop.ask('PUT', '/broken')
        put_static('/broken/film', '/parts/0', '/parts/1')
        shop.ask('DELETE', '/parts/0')
        site.run('protect', 'now')
        check(any("'broken'" in cause for cause in site.health('backup_damaged')))
        check("film: a segment in 'parts'" in command(api, 'backup', 'verify', newest(api, 'broken')['id'], status=1))
        check("film: a segment in 'parts'" in refusal(api, newest(api, 'broken')))
        fill(shop, 'parts', {'0': b'gone'})
        site.run('protect', 'now')
        check(site.health('backup_damaged') == [] and read_all(restore(api, newest(api, 'broken'))['name']))
    with report.test('health names the version, if a noncurrent one lacks segments'):
        fill(shop, 'parts', {'2': b'gone'})
        shop.s3.create_bucket(Bucket='history')
        shop.s3.put_bucket_versioning(Bucket='history', VersioningConfiguration={'Status': 'Enabled'})
        put_static('/history/film', '/parts/2')
        version = shop.s3.head_object(Bucket='history', Key='film')['VersionId']
        shop.s3.put_object(Bucket='history', Key='film', Body=b'plain')
        shop.s3.delete_object(Bucket='parts', Key='2')
        site.run('protect', 'now')
        check('film, version ' + version in str(site.health('backup_damaged')))
        shop.s3.delete_object(Bucket='history', Key='film', VersionId=version)
        site.run('protect', 'now')
        check(site.health('backup_damaged') == [])


with tempfile.TemporaryDirectory() as safe:
    with ProtectedCloud() as site:
        with report.test('large objects are protected', essential=True):
            shop = Shop(site, demo_password(site), s3_client.clients(site)[1].keys)
            api = shop.api
            add_mixed()
            for container in 'dumps', 'dumps_segments':
                shop.ask('PUT', '/' + container)
            shop.s3.put_bucket_encryption(Bucket='dumps_segments', ServerSideEncryptionConfiguration=ENCRYPTED)
            shop.s3.put_public_access_block(Bucket='dumps_segments',
                                            PublicAccessBlockConfiguration={'BlockPublicAcls': True})
            had = {'mixed': read_all('mixed'), 'dumps': {name: upload(name, 'first') for name in ('dynamic', 'static')}}
            recover = site.add_target(far, safe)
            site.run('protect', 'start', 'far', '--all')
        test_restores()
        test_races()
        put_static('/broken/short', '/parts/0', '/own/a/1')
        shop.ask('DELETE', '/own/a/1')
        site.run('protect', 'now')
    with ProtectedCloud() as stage, report.test('a recovery makes large objects whole, and names those that are not'):
        found = findings(stage.run(*recover, '--rehearsal', '--json', status=3))
        check(found == [('incomplete', 'object', 'demo/broken/short'), ('older', 'object', 'demo/dumps/dynamic'),
                        ('older', 'object', 'demo/dumps/static'), ('older', 'object', 'demo/own/0')])
        for bucket in 'mixed', 'dumps':
            check(read_all(bucket, shop.at(stage)) == had[bucket])
report.exit()
