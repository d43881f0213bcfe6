#!/usr/bin/env tests/python
"""Every listing of both APIs, page by page, while entries come and go between the pages.

What was there throughout is listed, in order. Nothing is listed twice, and nothing that was not there at the time.

    s3_listings_test.py [SEEDS]"""
import itertools
import json
import random
import re
import sys
import urllib.parse

from testkit.cloud import Cloud, Report, check
from testkit.s3_client import clients, new_bucket
from testkit.swift_features import Swift

NAMES = ('a', 'a b', 'a/', 'a/1', 'a/2', 'a/b/1', 'a0', 'b', 'b/1', 'c', 'é')
PAGES_MAX = 200


class Collection:
    """Entries are (name, ID). `entries` has them oldest first, and a subclass lists them in one way."""
    newest_first, folds, names = False, True, NAMES

    def __init__(self, s3, swift, rng):
        self.s3, self.swift, self.rng, self.entries, self.reverse = s3, swift, rng, [], False
        self.prefix = rng.choice(('', '', 'a', 'a/')) if self.folds else ''
        self.delimiter = rng.choice(('', '/')) if self.folds else ''
        self.bucket = new_bucket(s3)

    def shown(self, entry):
        rest = entry[0][len(self.prefix):]
        if self.delimiter and self.delimiter in rest:
            return self.prefix + rest[:rest.index(self.delimiter) + 1], 'folder'
        return entry

    def expected(self):
        entries = self.entries[::-1] if self.newest_first else self.entries
        ordered = sorted((e for e in entries if e[0].startswith(self.prefix)), key=lambda e: e[0].encode())
        return list(dict.fromkeys(map(self.shown, ordered)))[::-1 if self.reverse else 1]

    def add(self):
        entry = self.create(self.rng.choice(self.names))
        self.entries = [other for other in self.entries if other != entry] + [entry]
        return entry

    def drop(self, entry):
        self.remove(*entry)
        self.entries.remove(entry)

    def s3_page(self, call, lists, identity, markers, after, **options):
        answer = call(Bucket=self.bucket, Prefix=self.prefix, Delimiter=self.delimiter, **after, **options)
        rows = [(row['Key'], row.get(identity)) for name in lists for row in answer.get(name, ())]
        rows += [(row['Prefix'], 'folder') for row in answer.get('CommonPrefixes', ())]
        following = {name: answer['Next' + name] for name in markers if answer.get('Next' + name)}
        return sorted(rows, key=lambda row: row[0].encode()), following if answer['IsTruncated'] else None

    def swift_page(self, path, after, limit, **query):
        query.update(after, prefix=self.prefix, delimiter=self.delimiter, limit=limit, reverse=self.reverse)
        rows = [(row['subdir'], 'folder') if 'subdir' in row else (row['name'], row.get('version_id'))
                for row in self.swift.listing(f'{path}?{urllib.parse.urlencode(query)}')]
        if len(rows) < limit:
            return rows, None
        name, version = rows[-1]
        return rows, {'marker': name, **({'version_marker': version} if version not in (None, 'folder') else {})}


class ObjectsV2(Collection):
    def create(self, name):
        self.s3.put_object(Bucket=self.bucket, Key=name)
        return name, None

    def remove(self, name, _):
        self.s3.delete_object(Bucket=self.bucket, Key=name)

    def page(self, after, limit):
        return self.s3_page(self.s3.list_objects_v2, ['Contents'], None, ['ContinuationToken'], after, MaxKeys=limit)


class ObjectsV1(ObjectsV2):
    def page(self, after, limit):
        rows, following = self.s3_page(self.s3.list_objects, ['Contents'], None, ['Marker'], after, MaxKeys=limit)
        return rows, {'Marker': rows[-1][0]} if following == {} else following


class SwiftObjects(ObjectsV2):
    def __init__(self, *args):
        super().__init__(*args)
        self.reverse = self.rng.random() < 0.5

    def page(self, after, limit):
        return self.swift_page('/' + self.bucket, after, limit)


class Versions(Collection):
    newest_first, names = True, ('a', 'a', 'a', 'a/1', 'b', 'b')

    def __init__(self, *args):
        super().__init__(*args)
        self.status = None

    def create(self, name):
        status = 'Suspended' if self.rng.random() < 0.25 else 'Enabled'
        if status != self.status and (self.status or self.rng.random() < 0.5):
            self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={'Status': status})
            self.status = status
        return name, self.s3.put_object(Bucket=self.bucket, Key=name).get('VersionId', 'null')

    def remove(self, name, version):
        self.s3.delete_object(Bucket=self.bucket, Key=name, VersionId=version)

    def page(self, after, limit):
        return self.s3_page(self.s3.list_object_versions, ['Versions'], 'VersionId', ['KeyMarker', 'VersionIdMarker'],
                            after, MaxKeys=limit)


class SwiftVersions(Versions):
    """Written through Swift, where only the current version can be null."""

    def __init__(self, *args):
        super().__init__(*args)
        self.reverse = self.rng.random() < 0.5
        self.swift(204, 'POST', '/' + self.bucket, {'X-Versions-Enabled': 'true'})

    def create(self, name):
        return name, self.swift.put(f'/{self.bucket}/{name}')['x-object-version-id']

    def remove(self, name, version):
        self.swift(204, 'DELETE', f'/{self.bucket}/{name}?version-id={version}')

    def page(self, after, limit):
        return self.swift_page('/' + self.bucket, after, limit, versions='')


class Uploads(Collection):
    def create(self, name):
        return name, self.s3.create_multipart_upload(Bucket=self.bucket, Key=name)['UploadId']

    def remove(self, name, upload):
        self.s3.abort_multipart_upload(Bucket=self.bucket, Key=name, UploadId=upload)

    def page(self, after, limit):
        return self.s3_page(self.s3.list_multipart_uploads, ['Uploads'], 'UploadId', ['KeyMarker', 'UploadIdMarker'],
                            after, MaxUploads=limit)


class Parts(Collection):
    """They can only be added or replaced."""
    folds, names = False, [f'{number:02}' for number in range(1, 20)]

    def __init__(self, *args):
        super().__init__(*args)
        self.upload = {'Bucket': self.bucket, 'Key': 'k'}
        self.upload['UploadId'] = self.s3.create_multipart_upload(**self.upload)['UploadId']

    def create(self, name):
        self.s3.upload_part(PartNumber=int(name), **self.upload)
        return name, None

    def drop(self, entry):
        self.create(entry[0])

    def page(self, after, limit):
        answer = self.s3.list_parts(MaxParts=limit, **after, **self.upload)
        following = {'PartNumberMarker': answer['NextPartNumberMarker']} if answer['IsTruncated'] else None
        return [(f'{part["PartNumber"]:02}', None) for part in answer.get('Parts', ())], following


class Containers(Collection):
    folds = False

    def __init__(self, *args):
        super().__init__(*args)
        self.prefix, self.delimiter = self.bucket + '-', self.rng.choice(('', '.'))
        self.names = [self.prefix + name for name in ('a', 'a.1', 'a.2', 'a0', 'b', 'b.1', 'c', 'd')]
        self.reverse = self.rng.random() < 0.5

    def create(self, name):
        self.s3.create_bucket(Bucket=name)
        return name, None

    def remove(self, name, _):
        self.s3.delete_bucket(Bucket=name)

    def page(self, after, limit):
        return self.swift_page('', after, limit)


class Buckets(Containers):
    def __init__(self, *args):
        super().__init__(*args)
        self.delimiter, self.reverse = '', False

    def page(self, after, limit):
        query = urllib.parse.urlencode({'prefix': self.prefix, 'max-buckets': limit, **after})
        text = self.swift.client.raw('GET', '/?' + query, None, {'X-Auth-Token': self.swift.token})[2].decode()
        names, token = (re.findall(f'<{tag}>(.*?)<', text) for tag in ('Name', 'ContinuationToken'))
        return [(name, None) for name in names], {'continuation-token': token[0]} if token else None


def walk(collection, rng):
    for _ in range(rng.randint(8, 14)):
        collection.add()
    lasting, steady, listed, after = collection.expected(), set(collection.entries), [], {}
    for _ in range(PAGES_MAX):
        limit = rng.randint(1, 3)
        rows, after = collection.page(after, limit)
        check(len(rows) <= limit and set(rows) <= set(collection.expected()), (rows, collection.expected()))
        check(not set(rows) & set(listed), ('listed twice', rows, listed))
        listed += rows
        if after is None:
            break
        gone = [e for e in collection.entries if rng.random() < (0.7 if collection.shown(e) in rows else 0.05)]
        for entry in gone:
            collection.drop(entry)
        steady &= set(collection.entries)
        for _ in range(rng.randrange(2)):
            entry = collection.add()
            if entry[1] == 'null':   # Another version, by the same name.
                steady.discard(entry)
                listed = [row for row in listed if row != entry]
    check(after is None, 'it does not end')
    lasting = [row for row in lasting if row in map(collection.shown, steady)]
    check([row for row in listed if row in lasting] == lasting, json.dumps({'listed': listed, 'lasting': lasting}))


def deleted_null_marker(s3, swift):
    """Seven versions, the third newest null: list three, delete them, and go on."""
    for marker in 'from the answer', 'null', 'null in Swift':
        bucket, ids = new_bucket(s3), []
        for status in ['Enabled'] * 4 + ['Suspended'] + ['Enabled'] * 2:
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={'Status': status})
            ids.insert(0, s3.put_object(Bucket=bucket, Key='k').get('VersionId', 'null'))
        page = s3.list_object_versions(Bucket=bucket, MaxKeys=3)
        for row in page['Versions']:
            s3.delete_object(Bucket=bucket, Key='k', VersionId=row['VersionId'])
        if marker == 'null in Swift':
            rest = [row['version_id'] for row in swift.listing(f'/{bucket}?versions&marker=k&version_marker=null')]
        else:
            after = 'null' if marker == 'null' else page['NextVersionIdMarker']
            rest = [row['VersionId'] for row in
                    s3.list_object_versions(Bucket=bucket, KeyMarker='k', VersionIdMarker=after)['Versions']]
        check(ids[2] == 'null' and rest == ids[3:], (marker, rest, ids))


def main():
    report, seeds = Report(), range(int(sys.argv[1]) if sys.argv[1:] else 8)
    kinds = ObjectsV1, ObjectsV2, SwiftObjects, Versions, SwiftVersions, Uploads, Parts, Containers, Buckets
    with Cloud('--no-compute') as cloud:
        s3, swift = clients(cloud)[0], Swift(cloud.client())
        with report.test('a listing goes on after a null version that was deleted'):
            deleted_null_marker(s3, swift)
        for kind, seed in itertools.product(kinds, seeds):
            with report.test(f'{kind.__name__}, seed {seed}'):
                rng = random.Random(f'{kind.__name__} {seed}')
                walk(kind(s3, swift, rng), rng)
    report.exit()


if __name__ == '__main__':
    main()
