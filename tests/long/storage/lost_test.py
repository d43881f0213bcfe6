#!/usr/bin/env tests/python
"""Goal: after a loss that no recovery can undo, `repair lost` names exactly what cannot be read.
Method: one process with six drives. ec-4-2 holds a container in several shards, a multipart object, a noncurrent
version and a volume. Three drives are replaced: two replicas of most rows are left, and three fragments of blobs.
A second cloud gets new objects between the pages of a listing, so that its container's shards split meanwhile."""
import contextlib
import itertools
import json
import os

from testkit.admin_socket import Operator
from testkit.cinder import Api
from testkit.cloud import Cloud, Report, check, counter, lose, payload, until
from testkit.durability import ask, command, fill, fill_volume, read_back, totals
from testkit.s3_client import clients

OBJECTS = 700
LOG_BYTES = 20000
SHARD_ROWS = 200
LISTINGS = 3
OPTIONS = '--no-compute', '--policy', 'ec-4-2', '--shard-rows', str(SHARD_ROWS)


def fill_bucket(cloud):
    s3, where = clients(cloud)[0], {'Bucket': 'versions', 'Key': 'parts'}
    s3.create_bucket(Bucket='versions')
    s3.put_bucket_versioning(Bucket='versions', VersioningConfiguration={'Status': 'Enabled'})
    s3.put_object(Bucket='versions', Key='old', Body=payload(1, 70000))
    s3.put_object(Bucket='versions', Key='old', Body=b'small')
    where['UploadId'] = s3.create_multipart_upload(**where)['UploadId']
    etag = s3.upload_part(PartNumber=1, Body=payload(2, 70000), **where)['ETag']
    s3.complete_multipart_upload(MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]}, **where)


def listed(cloud):
    return {(e['cause'], e['kind'], e['container'], e['name']) for e in ask(cloud.data, 'repair', 'lost')['entries']}


def replace(cloud, drives):
    cloud.process.stop()
    for drive in drives:
        lose('%s/drive%d' % (cloud.data, drive + 1))
        os.mkdir('%s/drive%d' % (cloud.data, drive + 1))
    cloud.process.start()
    for drive in drives:
        command(cloud.data, 'repair', 'replace', '--force', str(drive))


def settled(cloud, drives):
    rings = ask(cloud.data, 'ring', 'status')['rings']
    return all(not ring['moving'] and not drives & {d['id'] for d in ring['devices']} for ring in rings)


def index_epochs(cloud):
    return [ring['epoch'] for ring in ask(cloud.data, 'ring', 'status')['rings'] if ring['name'].startswith('index')]


def pages_of(cloud, between):
    pages = [{'next': {}}]
    while 'next' in pages[-1]:
        with contextlib.closing(Operator(cloud.data)) as operator:
            status, page = operator.ask('POST', '/healing/lost', json.dumps(pages[-1]['next']))
        check(status == 200, page)
        pages.append(page)
        between()
    return pages[1:]


def test_moves(report):
    with Cloud(*OPTIONS) as cloud:
        names = set(fill(cloud.client(), 'c', 'ec-4-2', OBJECTS, [20000]))
        until('the container is split', lambda: counter(cloud, 'gc_pieces_split') >= 2)
        replace(cloud, [0, 2, 4])
        with report.test('lost__shards_without_a_quorum_are_not_called_unchecked'):
            check({entry[0] for entry in listed(cloud)} <= {'no-quorum', 'unavailable'}, listed(cloud))
        command(cloud.data, 'repair', 'recover', '--yes')
        until('the rings settle', lambda: settled(cloud, {0, 2, 4}))
        client, numbers = cloud.client(), itertools.count()

        def split():
            """More rows than a shard holds, all beside one lost object."""
            before, beside = counter(cloud, 'gc_pieces_split'), next(numbers) * 37 % OBJECTS
            for n in range(SHARD_ROWS * 5 // 4):
                # A write that races with a split may have an unknown outcome.
                check(client.call('PUT', f'/c/o{beside}x{n}', b'small')[0] in (201, 503))
            until('a shard splits', lambda: counter(cloud, 'gc_pieces_split') > before)

        with report.test('lost__lists_rows_that_move_between_the_pages'):
            for _ in range(LISTINGS):
                pages = pages_of(cloud, split)
                found = {(e['cause'], e['name']) for page in pages for e in page['entries']}
                check(found == {('lost', name) for name in names}, found ^ {('lost', name) for name in names})
                check('rings_changed' not in pages[-1], pages[-1])
        with report.test('lost__tells_when_a_ring_changed_between_the_pages'):
            weights = iter([50])

            def change_weight():
                for weight in weights:
                    before = index_epochs(cloud)
                    command(cloud.data, 'ring', 'set-weight', '1', str(weight))
                    command(cloud.data, 'ring', 'apply')
                    until('the rebalance begins', lambda: index_epochs(cloud) != before)

            check(pages_of(cloud, change_weight)[-1].get('rings_changed') is True)


def main():
    report = Report()
    test_moves(report)
    with Cloud(*OPTIONS) as cloud:
        sums = fill(cloud.client(), 'c', 'ec-4-2', OBJECTS, [100, 20000])
        small = {name: sums[name] for name in list(sums)[::2]}
        fill_bucket(cloud)
        volume = Api(cloud).volume()['id']
        fill_volume(cloud, volume)
        until('the container is split', lambda: counter(cloud, 'gc_pieces_split') >= 2)
        with report.test('lost__nothing_is_listed_while_all_is_readable'):
            check(listed(cloud) == set(), listed(cloud))
        with report.test('lost__lists_exactly_what_is_gone'):
            replace(cloud, [0, 2, 4])
            command(cloud.data, 'repair', 'recover', '--yes')
            until('the rings settle', lambda: settled(cloud, {0, 2, 4}))
            client = cloud.client()
            read_back(client, 'c', small)
            check(client.listing('c') == sorted(sums), 'the listing')
            want = {('lost', 'object', 'c', name) for name in sums if name not in small}
            want |= {('lost', 'object', 'versions', 'parts'), ('lost', 'version', 'versions', 'old'),
                     ('lost', 'volume', '', volume)}
            check(listed(cloud) == want, listed(cloud) ^ want)
            until('they are counted', lambda: totals(cloud.data)['blobs_lost'] >= len(want), 30)
        with report.test('lost__deleting_them_clears_the_list'):
            for name in set(sums) - set(small):
                status = client.call('DELETE', '/c/' + name)[0]
                if status != 204:   # The server's log has the cause, and goes with the cloud.
                    report.note(cloud.log()[-LOG_BYTES:])
                check(status == 204, 'DELETE ' + name)
            check(not [entry for entry in listed(cloud) if entry[2] == 'c'], 'still listed')
            until('they are not counted', lambda: totals(cloud.data)['blobs_lost'] < 20)
    report.exit()


main()
