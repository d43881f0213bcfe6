#!/usr/bin/env tests/python
"""Restores on three machines that crash, against a target that stops answering and loses pages."""
import io
import json

from testkit import nova, s3_client
from testkit.cloud import PASSWORD, payload, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.hosts import BASE, Report, check, enclose
from testkit.keystone import keystone, request
from testkit.protection import Shop
from testkit.rack import Rack
from testkit.recovery import answer, command, reaches
from testkit.restores import fill, names, newest, read, refusal, restore
from testkit.targets import add_target

OBJECTS = {f'{folder}/{number:04}': payload(number, 1500) for folder in 'abc' for number in range(2000)}
LARGE = payload('large', 20 << 20)


class Target(FakeS3):
    """Notes what is read of the backups, and refuses every read after 'budget' of them."""

    def __init__(self):
        super().__init__(host='10.77.0.254')
        self.vault, self.refuse = self.make('vault'), self.count
        self.allow(None)

    def allow(self, budget):
        self.reads, self.budget = [], budget

    def count(self, method, key, query):
        if method != 'GET' or '-backups/' not in key:
            return None
        if self.budget is not None and len(self.reads) >= self.budget:
            return 503, 'ServiceUnavailable'
        return self.reads.append(key)


def etags(bucket):
    return {entry['name']: entry['hash'] for entry in json.loads(shop.ask('GET', '/' + bucket, 'format=json')[1])}


def stall(backup, budget, *options):
    """Begins a restore that comes to a halt. Returns its path."""
    far.allow(budget)
    path = '/restores/' + restore(api, backup, '--detach', *options)['id']
    until('the restore says what it waits for', lambda: api.ok(200, 'GET', path)['restore']['fail_reason'], 300)
    return path


def finish(path):
    done = reaches(api, path, 'completed', 'error', seconds=400)
    check(done['status'] == 'completed', done)
    return done


def crash_all():
    for machine in rack.machines:
        machine.kill()
    far.allow(None)
    for machine, start in [(machine, machine.launch()) for machine in rack.machines]:
        machine.await_ready(start)


enclose()
report = Report()
with Rack(policies='replicated-3', logs='restore') as rack:
    with report.test('a bucket of many pages and an image are protected', essential=True):
        far, (first, second, _) = Target(), rack.machines
        second.public_address = second.address
        api = nova.Api(second)
        keys = keystone(second, 'POST', f'/users/{api.user}/credentials/OS-EC2', {'tenant_id': api.project}, api.token)
        shop = Shop(second, PASSWORD, keys[0]['credential'], 'admin')
        shop.swift.timeout = 600
        shop.s3.create_bucket(Bucket='big')
        for folder in 'abc':
            fill(shop, 'big', {name: body for name, body in OBJECTS.items() if name[0] == folder})
        shop.s3.upload_fileobj(io.BytesIO(LARGE), 'big', 'b/large', {'ServerSideEncryption': 'AES256'})
        shop.add_image('golden')
        add_target(first.data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
        first.command('protect', 'start', 'far', '--all', timeout=400)
        big, had = newest(api, 'big'), etags('big')
        far.allow(None)
        check([one['name'] for one in answer(api, 'backup', 'objects', big['id'], '--recursive')] == list(had))
        pages, first_page = len(set(far.reads)) - 1, far.reads[1]
    with report.test('one object is found by a search'):
        for name in 'a/0000', 'b/1000', 'c/1999':
            far.allow(None)
            check(names(shop, restore(api, big, '--object', name)['name']) == [name])
            check(len(set(far.reads)) <= pages.bit_length() + 2 < pages, (pages, far.reads))
        check([one['name'] for one in answer(api, 'backup', 'objects', big['id'])] == ['a/', 'b/', 'c/'])
    with report.test('restores resume after a crash of all machines'):
        bucket = stall(big, pages, '--name', 'copy')
        image = stall(newest(api, 'golden'), 0)
        check(0 < len(names(shop, 'copy')) < len(had))
        crash_all()
        check(finish(bucket)['restored'] == len(had) and etags('copy') == had)
        check(read(shop, 'copy', 'b/large') == LARGE and 'Uploads' not in shop.s3.list_multipart_uploads(Bucket='copy'))
        check(all(read(shop, 'copy', name) == OBJECTS[name] for name in list(OBJECTS)[::97]))
        check(first_page not in far.reads)
        url = f'http://{second.address}:{BASE + 2}/v2/images/{finish(image)["image_id"]}/file'
        with request(url, token=api.token) as got:
            check(got.read() == payload('golden', 100001))
    with report.test('in place, what clients write meanwhile stays, also when a machine dies'):
        shop.s3.put_bucket_versioning(Bucket='big', VersioningConfiguration={'Status': 'Enabled'})
        fill(shop, 'big', {name + end: b'bad' for name in [*list(had)[::50], 'b/large'] for end in ('', '.junk')})
        path = stall(big, 3, '--in-place', '--delete-extra')
        check('is writing' in refusal(api, big, '--in-place'))
        fill(shop, 'big', {'c/1998': b'meanwhile', 'c/new': b'meanwhile'})
        first.kill()
        far.allow(None)
        check(finish(path)['newer'] == 2)
        check({name for name, _ in etags('big').items() ^ had.items()} == {'c/1998', 'c/new'})
        check(read(shop, 'big', 'b/large') == LARGE)
        check(len(shop.s3.list_object_versions(Bucket='big', Prefix='b/large')['Versions']) == 4)
        first.start()
    with report.test('a restore ends when it is cancelled, or its bucket is deleted'):
        path = stall(big, 2, '--name', 'unwanted')
        check('cancelled' in command(api, 'backup', 'cancel', path.split('/')[-1]))
        path = stall(big, 2, '--name', 'deleted')
        shop.s3.delete_bucket(Bucket='deleted')
        far.allow(None)
        check('deleted during' in reaches(api, path, 'error')['fail_reason'])
        s3_client.fails(404, shop.s3.head_bucket, Bucket='deleted')
    with report.test('a lost page is named, and costs the living bucket no object'):
        far.allow(None)
        answer(api, 'backup', 'objects', big['id'], 'b/1000')
        del far.vault.keys[far.reads[-1]]
        check('damaged' in command(api, 'backup', 'objects', big['id'], 'b/1000', status=1))
        done = json.loads(refusal(api, big, '--in-place', '--delete-extra', '--json'))
        check(len(done['missing']) == 1 and 'objects that follow' in done['missing'][0] and etags('big') == had, done)
report.exit()
