#!/usr/bin/env tests/python
"""Every kind of backup is listed, verified and restored in the living cloud. tests/long has faults."""
import collections
import datetime
import json
import os
import tempfile
from unittest import mock

from testkit import nova, s3_client
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password, keystone, request
from testkit.nbd_client import Disk
from testkit.networking import Networking
from testkit.protection import DATA_AT, Shop, ProtectedCloud
from testkit.recovery import answer, command, reaches, stored
from testkit.restores import contents, delete_bucket, fill, history, names, newest, read, refusal, restore
from testkit.whole_cloud import CUSTOMER, WEBHOOK

PASSWORD = 'a password for tests'
RESTORES_MAX = 100
DOCS = {'a/1': b'one', 'a/2': payload(2, 30001), 'a/b/3': b'three', 'ab': b'beside', 'z ': b'last'}
FILM = [payload(number, 5000) for number in range(2)]
report, far = Report(), FakeS3()
vault = far.make('vault')


class SiteWithGuests(ProtectedCloud):
    def __init__(self):
        Cloud.__init__(self, '--drives', '3', '--webhook', WEBHOOK + '=http://127.0.0.1:9/')


def add_user(name, role, project):
    def call(method, path, body=None):
        return keystone(site, method, path, body, admin.token)[0]
    found = call('GET', '/projects?name=' + project)['projects']
    project_id = (found[0] if found else call('POST', '/projects', {'project': {'name': project}})['project'])['id']
    user = call('POST', '/users', {'user': {'name': name, 'password': PASSWORD}})['user']['id']
    call('PUT', f'/projects/{project_id}/users/{user}/roles/' + call('GET', '/roles?name=' + role)['roles'][0]['id'])
    return nova.Api(site, name, PASSWORD, project)


def new_shop(name):
    user = add_user(name, 'member', name)
    keys = keystone(site, 'POST', f'/users/{user.user}/credentials/OS-EC2', {'tenant_id': user.project}, user.token)
    return Shop(site, PASSWORD, keys[0]['credential'], name)


def volume_data(volume):
    with Disk(site.base + 9, volume) as disk:
        return disk.read(DATA_AT, 65536)


def sales_volume(name):
    return next(one for one in stored(sales.api, 'volumes') if one['name'] == name)


def image_data(user, image):
    with request(f'http://127.0.0.1:{site.base + 2}/v2/images/{image}/file', token=user.token) as got:
        return got.read()


def fill_demo():
    shop.add_objects()
    s3.create_bucket(Bucket='docs')
    fill(shop, 'docs', DOCS)
    s3.create_bucket(Bucket='guarded')
    fill(shop, 'guarded', {'secret': b's'})
    s3.put_bucket_policy(Bucket='guarded', Policy=json.dumps({'Statement': {
        'Effect': 'Deny', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::guarded/secret'}}))
    fill(shop, 'films_segments', {f'film/{number}': part for number, part in enumerate(FILM)})
    manifest = json.dumps([{'path': f'/films_segments/film/{number}'} for number in range(2)]).encode()
    shop.ask('PUT', '/films')
    shop.ask('PUT', '/films/static', 'multipart-manifest=put', manifest)
    shop.ask('PUT', '/films/dynamic', headers={'X-Object-Manifest': 'films_segments/film/'}, body=b'')
    shop.ask('PUT', '/early')
    shop.ask('PUT', '/early/dynamic', headers={'X-Object-Manifest': 'films_segments/unsaved/'}, body=b'')
    for bucket, cipher in ('sealed', 'AES256'), ('keyed', 'aws:kms'):
        s3.create_bucket(Bucket=bucket)
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={'Rules': [
            {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': cipher}}]})
        fill(shop, bucket + '_segments', {f'film/{number}': part for number, part in enumerate(FILM)})
        shop.ask('PUT', f'/{bucket}/static', 'multipart-manifest=put', manifest.replace(b'films', bucket.encode()))


def fill_sales():
    sales.s3.create_bucket(Bucket='orders')
    sales.s3.put_object(Bucket='orders', Key='first', Body=b'an order', ServerSideEncryption='aws:kms')
    sales.add_volume('data')
    sales.add_volume('extra')
    sales.add_volume('logs')
    flavor = admin.ok(200, 'POST', '/flavors', {'flavor': {'name': 'min', 'vcpus': 1, 'ram': 64, 'disk': 1}})['flavor']
    network = sales.api.ok(201, 'POST', '//v2.0/networks', {'network': {'name': 'lan'}}, service='network')['network']
    subnet = {'network_id': network['id'], 'cidr': '10.7.0.0/24', 'ip_version': 4}
    sales.api.ok(201, 'POST', '//v2.0/subnets', {'subnet': subnet}, service='network')
    server = sales.api.ok(202, 'POST', '/servers', {'server': {
        'name': 'web', 'flavorRef': flavor['id'], 'imageRef': sales.add_image('system'),
        'block_device_mapping_v2': [{'source_type': 'volume', 'destination_type': 'volume',
                                     'uuid': sales_volume('logs')['id']}],
        'networks': [{'uuid': network['id']}]}})['server']
    reaches(sales.api, '/servers/' + server['id'], 'ACTIVE')


def test_table():
    with report.test('each kind is listed by what it holds, is verified, and cannot be deleted'):
        for kind, name in ('server', 'web'), ('volume', 'data'), ('image', 'system'), ('bucket', 'orders'):
            until('the protection has dated it', lambda: newest(sales.api, name)['keep_until'])
            backup = newest(sales.api, name, '--type', kind)
            check((backup['source_type'], backup['status']) == (kind, 'available') and backup['bytes'], backup)
            check(backup['keep_until'] in command(sales.api, 'backup', 'list') and not backup['deletable'])
            reads = []
            far.refuse = lambda method, key, query: method == 'GET' and '-backups/' in key and reads.append(key)
            check(answer(sales.api, 'backup', 'verify', backup['id'])['verified_at'] and reads)
            check('until' in command(sales.api, 'backup', 'delete', backup['id'], status=1))
    with report.test("the control store's backup needs the recovery key, and a stopped cluster"):
        dump = next(one for one in answer(admin, 'backup', 'list', '--type', 'control-store') if one['target'])
        verify = 'backup', 'verify', dump['id'], '--recovery-key', os.path.join(safe, 'key')
        check(answer(admin, *verify)['verified_at'] and 'recovery key' in command(admin, *verify[:3], status=1))
        check('ringstack cluster restore ' + dump['id'] in refusal(admin, dump))
        file, = vault.current(dump['id']).values()
        file.body = file.body[:-1] + bytes([file.body[-1] ^ 1])
        check('cannot be read' in command(admin, *verify, status=1))
        api.ok(403, 'GET', '/backups?source_type=control-store')
        api.ok(404, 'GET', '/backups/' + dump['id'])
    with report.test("an attached volume is found in its server's backups"):
        for source in 'logs', sales_volume('logs')['id']:
            check(newest(sales.api, source)['source_name'] == 'web')
    with report.test('lists have pages'):
        whole, seen = [one['id'] for one in api.ok(200, 'GET', '/backups')['backups']], ['']
        while page := api.ok(200, 'GET', '/backups?limit=2&marker=' + seen[-1])['backups']:
            seen += [one['id'] for one in page]
        check(seen[1:] == whole and len(whole) > 6)
    with report.test("a bucket's backup is browsed by folders"):
        def listed(*args):
            return [one['name'] for one in answer(api, 'backup', 'objects', *args)]
        check(listed(docs['id']) == ['a/', 'ab', 'z '] and listed(docs['id'], 'a/') == ['a/1', 'a/2', 'a/b/'])
        check(docs['consistent'] and docs['versions'] == len(DOCS))
        check(listed(photos['id'], '--recursive') == names(shop, 'photos'))
        check(api.ok(200, 'GET', f'/backups/{docs["id"]}/objects?limit=1&delimiter=/')['next'] == 'a0')


def test_refusals():
    with report.test('a protected point that has no date yet is not offered for deletion'):
        far.refuse = lambda method, key, query: method == 'PUT' and 'volume-backups/' in key and (503, 'SlowDown')
        shop.add_volume('fresh')
        until('its backup has begun', lambda: answer(api, 'backup', 'list', '--source', 'fresh'))
        point, far.refuse = newest(api, 'fresh'), None
        check((point['keep_until'], point['deletable']) == (None, False), point)
        api.ok(409, 'DELETE', '/recovery-points/' + point['id'])
    with report.test('readers only list, and other projects see nothing'):
        reader, path = add_user('reader', 'reader', 'demo'), '/backups/' + docs['id']
        check(newest(reader, 'docs')['id'] == docs['id'])
        for user, status in (reader, 403), (sales.api, 404):
            user.ok(status, 'GET', path + '/objects')
            user.ok(status, 'POST', path + '/restore', {'restore': {}})
            user.ok(status, 'POST', path + '/verify', {'backup': {}})
            user.ok(status, 'DELETE', path)
            user.ok(403, 'POST', '/backups/restore-project', {'restore': {'project': api.project}})
        sales.api.ok(404, 'GET', path)
        api.ok(401, 'GET', path, headers={'X-Auth-Token': ''})
        sales.api.ok(403, 'GET', '/backups?project=demo')
        check(answer(sales.api, 'backup', 'list', '--all-projects', '--source', 'docs') == [])
    with report.test('bad requests are refused by name, and begin nothing'):
        for words, options in (('exists', '--name photos'), ('exists', '--name orders'), ('not valid', '--name A_b'),
                               ('no object', '--object a/'), ('no object', '--in-place --delete-extra --prefix b'),
                               ('flavor', '--flavor x'), ('in_place', '--delete-extra'),
                               ('admin', '--to-project sales'), ('no bucket', '--in-place --name orders')):
            check(words in refusal(api, docs, *options.split()), options)
        check('time must' in command(api, 'backup', 'restore-project', '--as-of', 'yesterday', status=1))
        check('no backup' in command(api, 'backup', 'restore-project', '--as-of', '2001-01-01', status=1))
        check(answer(api, 'backup', 'restores') == [])
    with report.test("a restore stays within the project's quota"):
        site.call('POST', 'AUTH_' + api.project, headers={'X-Account-Meta-Quota-Bytes': '1'})
        said = refusal(api, docs), refusal(api, docs, '--prefix', 'a/', '--name', 'over')
        site.call('POST', 'AUTH_' + api.project, headers={'X-Remove-Account-Meta-Quota-Bytes': 'x'})
        check(all('quota' in words for words in said) and names(shop, 'over') == [], said)


def test_copies():
    with report.test('a copy has every version under every kind of key, and is private'):
        done = restore(api, photos)
        check(done['name'] == 'photos-restored' and history(shop, 'photos-restored') == history(shop, 'photos'))
        s3_client.fails(403, anonymous.get_object, Bucket='photos-restored', Key='public')
        s3_client.fails(404, s3.get_bucket_lifecycle_configuration, Bucket='photos-restored')
        check('QueueConfigurations' not in s3.get_bucket_notification_configuration(Bucket='photos-restored'))
        check(all(word in str(done['notes']) for word in ('lifecycle', 'notification', 'Allow', 'acl')), done)
        check(history(shop, restore(api, ledger)['name']) == history(shop, 'ledger'))
        check('ObjectLockMode' not in s3.head_object(Bucket='ledger-restored', Key='year'))
        s3_client.fails(403, s3.get_object, Bucket=restore(api, newest(api, 'guarded'))['name'], Key='secret')
    with report.test('--all-settings brings grants and locks back'):
        copy = restore(api, photos, '--all-settings', '--object', 'public')['name']
        check(anonymous.get_object(Bucket=copy, Key='public')['Body'].read() == b'for all')
        check(copy + '/public*' in s3.get_bucket_policy(Bucket=copy)['Policy'])
        copy = restore(api, ledger, '--all-settings')['name']
        check(s3.head_object(Bucket=copy, Key='year')['ObjectLockMode'] == 'COMPLIANCE')
    with report.test('a prefix or an object is restored alone'):
        check(names(shop, restore(api, docs, '--prefix', 'a/')['name']) == ['a/1', 'a/2', 'a/b/3'])
        check(contents(shop, restore(api, docs, '--object', 'z ')['name']) == {'z ': b'last'})
    with report.test('large objects get segments of their own'):
        for bucket in 'films', 'sealed', 'keyed', 'swift ü':
            copy = restore(api, newest(api, bucket), *(['--object', 'static'] if 'ü' in bucket else []))['name']
            had = shop.ask('GET', f'/{bucket}/static')[1]
            check(shop.ask('GET', f'/{copy}/static')[1] == had)
            shop.ask('DELETE', f'/{copy}/static', 'multipart-manifest=delete')
            check(shop.ask('GET', f'/{bucket}/static')[1] == had)
        check(shop.ask('HEAD', '/films-restored/dynamic')[0]['x-object-manifest'] == 'films-restored_segments/film/')
        check('dynamic: a segment' in refusal(api, newest(api, 'early')))
    with report.test('deleted large objects come back with their segments'):
        for name in 'dynamic', 'static':
            delete_bucket(shop, 'films_segments')
            shop.ask('DELETE', '/films/' + name)
            restore(api, films, '--in-place', '--object', name)
            check(shop.ask('GET', '/films/' + name)[1] == b''.join(FILM))
    with report.test('a changed segment stays, and the remedy that the restore names works'):
        fill(shop, 'films_segments', {'film/0': b'changed'})
        for name in 'dynamic', 'static':
            check('--name' in refusal(api, films, '--in-place', '--object', name))
            restore(api, films, '--object', name, '--name', name)
            check(shop.ask('GET', f'/{name}/{name}')[1] == b''.join(FILM))
        check(shop.ask('GET', '/films_segments/film/0')[1] == b'changed')


def test_in_place():
    with report.test("a restore in place stays within the container's quota"):
        shop.ask('PUT', '/tight', headers={'X-Container-Meta-Quota-Count': '2'})
        check('quota' in refusal(api, docs, '--in-place', '--name', 'tight') and len(names(shop, 'tight')) == 2)
    with report.test('a bad sync is undone in place'):
        fill(shop, 'docs', {'a/2': b'bad', 'a/junk': b'j', 'zz': b'new'})
        s3.delete_object(Bucket='docs', Key='a/1')
        s3.put_object(Bucket='docs', Key='ab', Body=DOCS['ab'], **CUSTOMER)
        done = restore(api, docs, '--in-place')
        check((done['restored'], done['unchanged']) == (3, 2), done)
        check(contents(shop, 'docs') == DOCS | {'a/junk': b'j', 'zz': b'new'})
        check(restore(api, docs, '--in-place', '--delete-extra', '--prefix', 'a/')['deleted'] == 1)
        check(restore(api, docs, '--in-place', '--delete-extra')['deleted'] == 1 and contents(shop, 'docs') == DOCS)
        check('Deny' in refusal(api, newest(api, 'guarded'), '--in-place'))
        check(restore(api, newest(api, 'guarded'), '--in-place', '--bypass-policy')['unchanged'] == 1)
    with report.test('in place, versions and locks stay'):
        bad = s3.put_object(Bucket='ledger', Key='year', Body=b'bad')['VersionId']
        restore(api, ledger, '--in-place')
        check(read(shop, 'ledger', 'year') == payload('year', 100000))
        check(read(shop, 'ledger', 'year', VersionId=bad) == b'bad')
        check(s3.head_object(Bucket='ledger', Key='year')['ObjectLockMode'] == 'GOVERNANCE')
        had = contents(shop, 'photos')
        for name in had:
            s3.delete_object(Bucket='photos', Key=name)
        s3.put_object(Bucket='photos', Key='deleted', Body=b'again')
        restore(api, photos, '--in-place', '--delete-extra')
        check(contents(shop, 'photos') == had)
    with report.test('in place, grants return only on request, and a named object is always written'):
        check('AllUsers' not in str(s3.get_object_acl(Bucket='photos', Key='public')))
        check(restore(api, photos, '--in-place', '--all-settings')['restored'] == 1)
        check('AllUsers' in str(s3.get_object_acl(Bucket='photos', Key='public')))
        check(restore(api, docs, '--in-place', '--object', 'ab')['restored'] == 1)
    with report.test('in place, grants that were added since the backup go'):
        s3.put_object_acl(Bucket='photos', Key='public', ACL='authenticated-read')
        check(restore(api, photos, '--in-place')['restored'] == 1)
        check('AuthenticatedUsers' not in str(s3.get_object_acl(Bucket='photos', Key='public')))


def test_deleted():
    with report.test('a deleted bucket gets its name back, and a new bucket of that name is left alone'):
        delete_bucket(shop, 'docs')
        check(restore(api, docs)['name'] == 'docs' and contents(shop, 'docs') == DOCS)
        delete_bucket(shop, 'docs')
        s3.create_bucket(Bucket='docs')
        check('another one has its name' in refusal(api, docs, '--in-place'))
        check(restore(api, docs)['name'] != 'docs' and names(shop, 'docs') == [])
        restore(api, docs, '--in-place', '--name', 'docs')
        check(contents(shop, 'docs') == DOCS)
    with report.test('a deleted image comes back with its properties'):
        backup = newest(api, 'golden')
        had = api.ok(200, 'GET', '//v2/images/' + backup['source_id'], service='image')
        api.ok(204, 'DELETE', '//v2/images/' + had['id'], service='image')
        image = api.ok(200, 'GET', '//v2/images/' + restore(api, newest(api, 'golden'))['image_id'], service='image')
        for field in 'name', 'status', 'disk_format', 'tags', 'os_distro', 'os_hash_value', 'size':
            check(image[field] == had[field], field)
        check(image_data(api, image['id']) == payload('golden', 100001))
        shop.make('volume', size=1, imageRef=image['id'])


def test_project():
    with report.test('an admin restores a removed project into a new one, as of a time'):
        attach = f'/servers/{newest(sales.api, "web")["source_id"]}/os-volume_attachments'
        sales.api.ok(200, 'POST', attach, {'volumeAttachment': {'volumeId': newest(sales.api, 'extra')['source_id']}})
        until('it is attached', lambda: sales_volume('extra')['status'] == 'in-use')
        site.run('protect', 'now')
        then = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec='microseconds')
        sales.s3.put_object(Bucket='orders', Key='first', Body=b'ruined')
        sales.s3.create_bucket(Bucket='later')
        sales.api.ok(204, 'DELETE', '/servers/' + newest(sales.api, 'web')['source_id'])
        until('it is detached', lambda: sales_volume('logs')['status'] == 'available')
        site.run('protect', 'now')
        check(newest(sales.api, 'logs')['source_type'] == 'volume')
        site.run('project', 'remove', 'sales', '--yes')
        heir, which = new_shop('heir'), ('backup', 'restore-project', '--project', sales.api.project, '--as-of', then)
        check('no project' in command(admin, *which, status=1))
        done = answer(admin, *which, '--to-project', 'heir')
        check(done['restored'] == 4 and "'later'" in str(done['notes']) and "'logs'" not in str(done['notes']), done)
        check(contents(heir, 'orders') == {'first': b'an order'})
        check([one['status'] for one in stored(heir.api, 'volumes') if one['name'] == 'extra'] == ['in-use'])
        volume, = [one for one in stored(heir.api, 'volumes') if one['name'] == 'data']
        check(volume_data(volume['id']) == payload('data', 65536))
        image, = heir.api.ok(200, 'GET', '//v2/images?name=system', service='image')['images']
        check(image_data(heir.api, image['id']) == payload('system', 100001))
        server, = heir.api.ok(200, 'GET', '/servers/detail')['servers']
        check((server['name'], server['status'], list(server['addresses'])) == ('web', 'ACTIVE', ['lan']), server)
    with report.test('snapshots are passed over for another project, and what has no backup is named'):
        small = new_shop('small')
        site.run('protect', 'stop', '--project', 'small')
        small.add_volume('saved')
        small.add_volume('unsaved')
        for options in [], ['--snapshot']:
            answer(small.api, 'backup', 'create', '--volume', 'saved', *options)
        done = answer(admin, 'backup', 'restore-project', '--project', 'small', '--to-project', 'demo')
        check(done['restored'] == 1 and "'unsaved'" in str(done['notes']), done)
    with report.test('the copy of a copy can still be decrypted'):
        check(history(shop, restore(api, newest(api, 'ledger-restored'))['name']) == history(shop, 'ledger-restored'))


def test_room():
    with report.test("a project's restore that is refused for too many restores makes no security group"):
        busy = add_user('busy', 'member', 'busy')
        Networking(api).make('security_group', name='unmade')
        answer(api, 'backup', 'create', '--volume', shop.add_volume('grouped'))
        far.outage = 503, 'SlowDown'
        running = [admin.ok(202, 'POST', f'/backups/{golden["id"]}/restore',
                            {'restore': {'to_project': busy.project}})['restore']['id'] for _ in range(RESTORES_MAX)]
        admin.ok(413, 'POST', '/backups/restore-project', {'restore': {'project': 'demo', 'to_project': 'busy'}})
        check('unmade' not in str(Networking(busy).own('security_group')))
        check(admin.ok(200, 'GET', '/restores/' + running[0])['restore']['image_id'] is None)   # It is not made yet.
        for one in running:
            admin.ok(202, 'POST', f'/restores/{one}/cancel')
        far.outage = None


def wrong_at_first(spoil):
    """The target answers the first two reads of each object of a backup wrongly."""
    reads, right = collections.Counter(), far.answer

    def answer_wrongly(method, target, asked, sent):
        status, headers, body = right(method, target, asked, sent)
        reads[method, target] += 1
        wrong = method == 'GET' and '-backups/' in target.partition('?')[0] and reads[method, target] <= 2
        return status, headers, spoil(body) if wrong else body
    return mock.patch.object(far, 'answer', answer_wrongly)


def test_damage():
    with report.test('wrong answers that pass cost no object and no disk'):
        saved = newest(api, 'fresh')
        for spoil in lambda body: b'', lambda body: body[:-1] + bytes([body[-1] ^ 1]):
            with wrong_at_first(spoil):
                check(contents(shop, restore(api, docs)['name']) == DOCS)
                check(image_data(api, restore(api, golden)['image_id']) == payload('golden', 100001))
                check(volume_data(restore(api, saved)['volume_ids'][0]) == payload('fresh', 65536))
    with report.test('a restore names what cannot be read, and takes the rest'):
        for key, chunk in vault.current('bucket-backups/').items():
            if 0 < len(chunk.body) - len(DOCS['a/2']) < 100:
                del vault.keys[key]
        done = json.loads(refusal(api, docs, '--json'))
        check([line.split(':')[0] for line in done['missing']] == ['a/2'], done)
        check(contents(shop, done['name']) | {'a/2': DOCS['a/2']} == DOCS)
        check('incomplete' in command(api, 'backup', 'verify', docs['id'], status=1))


with tempfile.TemporaryDirectory() as safe, SiteWithGuests() as site:
    with report.test('two projects are protected', essential=True):
        admin, (_, demo, anonymous) = nova.Api(site), s3_client.clients(site)
        shop, sales = Shop(site, demo_password(site), demo.keys), new_shop('sales')
        api, s3 = shop.api, shop.s3
        fill_demo()
        shop.add_image('golden')
        fill_sales()
        site.add_target(far, safe)
        site.run('protect', 'start', 'far', '--all')
        docs, photos, ledger, films = (newest(api, name) for name in ('docs', 'photos', 'ledger', 'films'))
        golden = newest(api, 'golden')
    for test in test_table, test_refusals, test_copies, test_in_place, test_deleted, test_project, test_damage:
        test()
    test_room()
report.exit()
