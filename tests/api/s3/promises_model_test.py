#!/usr/bin/env tests/python
"""Draws buckets with promises, and uses each by every path: docs/design/reliability.md has the table.

The model knows what was acknowledged, and judges by the bytes that it reads and finds on the drives. SEED chooses
other draws, and BUCKETS their number. With --mutants, each of MUTANTS must fail it."""
import dataclasses
import io
import json
import os
import random
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from swiftclient.service import SwiftService, SwiftUploadObject

from testkit import nova, replication
from testkit.cinder_lab import allocated
from testkit.cloud import Report, check
from testkit.doors import World, ok
from testkit.fake_s3 import FakeS3
from testkit.protection import ProtectedCloud
from testkit.recovery import answer, command
from testkit.s3_client import kms_client
from testkit.targets import add_target, endpoint_of

MUTANTS = ('segments-unmetered', 'segments-unchecked', 'segments-of-versions-deleted', 'manifest-locked',
           'manifest-speaks-for-segments', 'upload-outlives-default', 's3-skips-archive', 'copy-drops-encryption',
           'parts-name-their-object')
SEED, BUCKETS = int(os.environ.get('SEED', 1)), int(os.environ.get('BUCKETS', 15))
SIZE, SEGMENT = 60000, 25000
QUOTA = 9 * SIZE
SSE = 'x-amz-server-side-encryption'
KEYS = 'a', 'b/c', 'd'


@dataclasses.dataclass
class Content:
    """The bytes of one write, which no other write has. Every 50 bytes of them name the write."""
    number: int
    what: str
    must_be_encrypted: bool = False

    @property
    def data(self):
        return (b'<promise %08d>' % self.number).ljust(50, b'.') * (SIZE // 50)


class Bucket:
    def __init__(self, model, number, rng):
        self.model, self.rng, self.name = model, rng, f'promises-{number}'
        self.owner, self.s3, self.swift = model.owner, model.owner.boto, model.owner.swift
        # Any 15 buckets in a row have every pair of these two.
        self.encryption = [None, 'AES256', 'aws:kms'][number % 3]
        self.undo = [None, 'versions', 'history', 'lock', 'replicated'][number % 5]
        self.has_quota = number % 4 == 0
        self.key, self.replica, self.promises = None, None, False
        self.current, self.replaced, self.promised = {}, [], []
        ok(self.owner.s3('PUT', '/' + self.name))

    def __str__(self):
        return f'{self.name} ({self.encryption}, {self.undo}, quota {self.has_quota})'

    def make_promises(self):
        """After some writes, so that older objects and unfinished uploads meet the new settings."""
        where = {'Bucket': self.name}
        if self.encryption:
            default = {'SSEAlgorithm': self.encryption}
            if self.encryption == 'aws:kms':
                self.key = default['KMSMasterKeyID'] = self.model.kms.create_key()['KeyMetadata']['KeyId']
            self.s3.put_bucket_encryption(**where, ServerSideEncryptionConfiguration={
                'Rules': [{'ApplyServerSideEncryptionByDefault': default}]})
        if self.undo == 'history':
            ok(self.swift('PUT', f'/{self.name}-archive'))
            ok(self.swift('POST', '/' + self.name, None, {'X-History-Location': self.name + '-archive'}))
        elif self.undo:
            self.s3.put_bucket_versioning(**where, VersioningConfiguration=replication.ON)
        if self.undo == 'lock':
            self.s3.put_object_lock_configuration(**where, ObjectLockConfiguration={
                'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 1}}})
        if self.undo == 'replicated':
            self.replica = replication.versioned(self.s3)
            keys = {} if self.key is None else {
                'SourceSelectionCriteria': {'SseKmsEncryptedObjects': replication.ON},
                'Destination': {'EncryptionConfiguration': {'ReplicaKmsKeyID': self.key}}}
            replication.replicate(self.s3, self.name, 'mirror', replication.rule(self.replica, **keys))
        if self.has_quota:
            ok(self.swift('POST', '/' + self.name, None, {'X-Container-Meta-Quota-Bytes': str(QUOTA)}))
        self.promises = True

    # --- The paths. Each returns whether the write was acknowledged. ---

    def s3_put(self, key, data):
        return self.accepted(self.owner.s3('PUT', f'/{self.name}/{key}', data))

    def begin_upload(self, key, data):
        path = f'/{self.name}/{key}'
        upload = path + '?uploadId=' + re.search('<UploadId>(.*?)<', ok(self.owner.s3('POST', path + '?uploads'))[2]
                                                 .decode())[1]
        return upload, self.owner.s3('PUT', upload + '&partNumber=1', data)

    def end_upload(self, upload, part):
        done = self.accepted(part) and self.accepted(self.owner.s3(
            'POST', upload, f'<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{part[1]["etag"]}</ETag>'
                            '</Part></CompleteMultipartUpload>'))
        return done or not ok(self.owner.s3('DELETE', upload))

    def s3_multipart(self, key, data):
        return self.end_upload(*self.begin_upload(key, data))

    def s3_copy(self, key, data):
        return self.accepted(self.owner.s3('PUT', f'/{self.name}/{key}', b'',
                                           {'x-amz-copy-source': self.model.encrypted_source(data)}))

    def swift_put(self, key, data):
        return self.accepted(self.swift('PUT', f'/{self.name}/{key}', data))

    def swift_copy(self, key, data):
        return self.accepted(self.swift('COPY', self.model.encrypted_source(data), b'',
                                        {'Destination': f'/{self.name}/{key}'}))

    def swift_extract(self, key, data):
        packed, entry = io.BytesIO(), tarfile.TarInfo(key)
        entry.size = len(data)
        with tarfile.open(fileobj=packed, mode='w') as archive:
            archive.addfile(entry, io.BytesIO(data))
        return b'Files Created: 1' in self.swift('PUT', f'/{self.name}?extract-archive=tar', packed.getvalue())[2]

    def stock_upload(self, key, data, **options):
        with tempfile.NamedTemporaryFile() as file, self.model.stock() as swift:
            file.write(data)
            file.flush()
            os.utime(file.name, (0, self.model.count))   # The client names the segments by this time.
            results = list(swift.upload(self.name, [SwiftUploadObject(file.name, key)],
                                        {'segment_size': SEGMENT, **options}))
        refusals = [result['error'] for result in results if hasattr(result.get('error'), 'http_status')]
        done = all(self.accepted((error.http_status, None, error.http_response_content)) for error in refusals)
        check(done == all(result['success'] for result in results), results)
        return done

    def swift_slo(self, key, data):
        return self.stock_upload(key, data, use_slo=True)

    def swift_dlo(self, key, data):
        return self.stock_upload(key, data, use_slo=False)

    def elsewhere(self, key, data, query, body, headers):
        """A manifest whose only segment is in the clear, in a container without promises."""
        segment = f'plain/{self.model.count}/0'
        ok(self.swift('PUT', '/' + segment, data))
        return self.accepted(self.swift('PUT', f'/{self.name}/{key}{query}', body(segment), headers(segment)))

    def foreign_slo(self, key, data):
        return self.elsewhere(key, data, '?multipart-manifest=put', lambda path: json.dumps([{'path': path}]),
                              lambda path: {})

    def foreign_dlo(self, key, data):
        return self.elsewhere(key, data, '', lambda path: b'', lambda path: {'X-Object-Manifest': path[:-1]})

    def accepted(self, reply):
        """Only a promise of the bucket is a reason to refuse, and the answer names it."""
        reasons = [b'quota'] * self.has_quota + [b'encryption'] * bool(self.encryption) + [b'Object Lock'] * (
            self.undo == 'lock')
        check(reply[0] < 300 or (self.promises and reply[0] < 500 and any(word in reply[2] for word in reasons)), reply)
        return reply[0] < 300

    PATHS = (s3_put, s3_multipart, s3_copy, swift_put, swift_copy, swift_extract, swift_slo, swift_dlo, foreign_slo,
             foreign_dlo)

    # --- Steps. ---

    def write(self, path, key):
        content = self.model.content(f'{path.__name__} of {key} in {self}')
        covered = self.promises and self.encryption is not None
        done = path(self, key, content.data)
        # What a manifest elsewhere would have named is in the clear, also if the manifest was refused.
        content.must_be_encrypted = path is Bucket.swift_copy or (covered and (done or 'foreign' not in path.__name__))
        if done:
            self.stored(key, content)

    def stored(self, key, content):
        self.forget(key)
        self.current[key] = content
        self.promised += [content] * self.promises
        status, _, body = self.owner.s3('GET', f'/{self.name}/{key}')
        check(body == content.data, (content.what, status))

    def forget(self, key):
        if key in self.current and self.promises and self.undo:
            self.replaced.append(self.current[key])
        self.current.pop(key, None)

    def delete(self, key):
        if self.rng.random() < 0.5:
            if not self.accepted(self.owner.s3('DELETE', f'/{self.name}/{key}')):
                return
        else:
            with self.model.stock() as swift:
                check(all(result['success'] for result in swift.delete(self.name, [key])), (self.name, key))
        self.forget(key)
        check(self.read(key) is None, (str(self), key))

    def read(self, key, bucket=None):
        status, _, body = self.owner.s3('GET', f'/{bucket or self.name}/{key}')
        return body if status == 200 else None

    def replace_and_restore(self, key):
        older = self.current[key]
        self.write(Bucket.s3_put, key)
        ok(self.swift('PUT', f'/{self.name}/{key}?version-id=null', b''))
        self.forget(key)
        self.current[key] = older

    def use(self):
        for key in KEYS:
            self.write(self.rng.choice(self.PATHS), key)
        self.write(self.rng.choice([Bucket.swift_slo, Bucket.swift_dlo, Bucket.foreign_slo]), 'old')
        early = self.model.content(f'an upload that began early in {self}')
        upload = self.begin_upload('early', early.data)
        self.make_promises()
        if self.end_upload(*upload):
            early.must_be_encrypted = self.encryption is not None
            self.stored('early', early)
        if self.undo == 'versions':
            self.replace_and_restore('old')
        for path in self.rng.sample(self.PATHS, len(self.PATHS)):
            key = self.rng.choice(KEYS)
            if key in self.current and self.rng.random() < 0.3:
                self.delete(key)
            self.write(path, key)

    # --- The promises. ---

    def paths_in(self, container):
        status, _, names = self.swift('GET', '/' + container)
        return [f'/{container}/{name}' for name in names.decode().split()] if status == 200 else []

    def versions(self):
        return self.s3.list_object_versions(Bucket=self.name).get('Versions', [])

    def kept(self):
        """What each version, and each copy in the archive, reads as."""
        if self.undo == 'history':
            return [self.swift('GET', path)[2] for path in self.paths_in(self.name + '-archive')]
        return [self.read(f'{version["Key"]}?versionId={version["VersionId"]}') for version in self.versions()]

    def check_claims(self):
        """Whatever an answer calls encrypted has to be."""
        link = self.model.content(f'a symlink of {self}')
        self.elsewhere('link', link.data, '', lambda path: b'', lambda path: {'X-Symlink-Target': path})
        link.must_be_encrypted = SSE in self.owner.s3('HEAD', f'/{self.name}/link')[1]
        for key, content in self.current.items():
            content.must_be_encrypted |= SSE in ok(self.owner.s3('HEAD', f'/{self.name}/{key}'))[1]

    def check_quota(self):
        kept = [content for content in self.promised if content in self.current.values() or
                (self.undo not in (None, 'history') and content in self.replaced)]
        check(not self.has_quota or len(kept) * SIZE <= QUOTA, [content.what for content in kept])
        if self.has_quota and self.undo != 'lock':
            large = bytes(QUOTA + 1)
            check(not any(path(self, 'large', large) for path in (Bucket.swift_slo, Bucket.foreign_slo)), str(self))

    def check_undo(self):
        kept = self.kept()
        check(not (lost := [content.what for content in self.replaced if content.data not in kept]), lost)

    def check_replica(self):
        if self.undo != 'replicated':
            return
        for key, content in self.current.items():
            if content in self.promised and 'foreign_dlo' not in content.what:   # Replication refuses that by name.
                replication.reaches('COMPLETED', self.s3, self.name, key)
                check(self.read(key, self.replica) == content.data, content.what)

    def check_restore(self):
        newest, = answer(self.model.nova, 'backup', 'list', '--source', self.name, '--as-of', 'newest')
        command(self.model.nova, 'backup', 'restore', newest['id'], '--name', self.name + '-copy')
        for key, content in self.current.items():
            check(self.read(key, self.name + '-copy') == content.data, content.what)

    def check_restore_of_replica(self):
        if self.undo != 'replicated':
            return
        newest, = answer(self.model.nova, 'backup', 'list', '--source', self.replica, '--as-of', 'newest')
        command(self.model.nova, 'backup', 'restore', newest['id'], '--name', self.replica + '-copy')
        for key in self.current:
            check(self.read(key, self.replica + '-copy') == self.read(key, self.replica), (str(self), key))

    def check_lock(self):
        """Deletes all that can be deleted, also where the segments are."""
        if self.undo != 'lock':
            return
        for version in self.versions():
            path = f'/{self.name}/{version["Key"]}'
            self.swift('DELETE', f'{path}?multipart-manifest=delete&version-id={version["VersionId"]}')
            self.owner.s3('DELETE', f'{path}?versionId={version["VersionId"]}')
        for path in self.paths_in(self.name + '_segments'):
            ok(self.swift('DELETE', path))
        kept = self.kept()
        check(not (lost := [content.what for content in self.promised if content.data not in kept]), lost)

    def check_revocation(self):
        if self.key is None:
            return
        self.model.kms.disable_key(KeyId=self.key)
        places = [self.name + suffix for suffix in ('', '_segments', '-archive', '-copy', '-copy_segments')]
        readable = b''.join(filter(None, self.kept()))
        for place in places + [self.replica] * (self.undo == 'replicated'):
            readable += b''.join(self.swift('GET', path)[2] for path in self.paths_in(place))
        check(not (read := [content.what for content in self.promised if content.data[:50] in readable]), read)


class Model:
    def __init__(self, cloud):
        world = World(cloud)
        self.cloud, self.owner, self.nova = cloud, world.owner, nova.demo_of(cloud)
        self.kms = kms_client(cloud, self.owner.keys)
        self.contents = []
        for name in 'plain', 'sources':
            ok(self.owner.s3('PUT', '/' + name))
        add_target(cloud.data, 'mirror', endpoint_of(cloud), self.owner.keys, '--all-projects')

    @property
    def count(self):
        return len(self.contents)

    def content(self, what):
        self.contents.append(Content(self.count, what))
        return self.contents[-1]

    def encrypted_source(self, data):
        ok(self.owner.s3('PUT', '/sources/source', data, {SSE: 'AES256'}))
        return '/sources/source'

    def stock(self):
        return SwiftService({'os_auth_token': self.owner.auth['X-Auth-Token'], 'retries': 0, 'segment_threads': 1,
                             'object_uu_threads': 1, 'object_dd_threads': 1, 'container_threads': 1,
                             'os_storage_url': endpoint_of(self.cloud) + self.owner.account})

    def check_drives(self):
        plain = {int(number) for path in Path(self.cloud.data).glob('drive*/**/*') if path.is_file()
                 for data in allocated(path) for number in set(re.findall(rb'<promise (\d{8})>', data))}
        check(plain, 'the search finds nothing, not even what is stored in the clear')
        check(not (found := [content.what for content in self.contents
                             if content.must_be_encrypted and content.number in plain]), found)


def run_model():
    report, far = Report(), FakeS3()
    report.note(f'SEED={SEED}')
    far.make('vault')
    with ProtectedCloud() as cloud, tempfile.TemporaryDirectory() as safe:
        model = Model(cloud)
        buckets = [Bucket(model, number, random.Random(f'{SEED} {number}')) for number in range(BUCKETS)]

        def each(name, step, **options):
            with report.test(name, **options):
                for bucket in buckets:
                    step(bucket)

        each('every path writes, or is refused by name', Bucket.use, essential=True)
        each('undo: what was replaced or deleted is kept whole', Bucket.check_undo)
        each('replication: a replica has the bytes', Bucket.check_replica)
        with report.test('backup: every bucket is backed up'):
            cloud.add_target(far, safe)
            cloud.run('protect', 'start', 'far', '--project', 'demo')
        each('backup: a restored copy has the bytes', Bucket.check_restore)
        each('backup: a replica is restored too', Bucket.check_restore_of_replica)
        each('quota: no path passes it', Bucket.check_quota)
        with report.test('encryption: nothing is in the clear that a bucket covers, or that an answer calls encrypted'):
            for bucket in buckets:
                bucket.check_claims()
            model.check_drives()
        each('lock: a retained version outlives every deletion', Bucket.check_lock)
        each('revocation: a disabled key closes every way to read', Bucket.check_revocation)
    report.exit()


def run_mutants():
    report = Report()
    for name in MUTANTS:
        done = subprocess.run(sys.argv[:1], env=os.environ | {'RINGSTACK_MUTANT': name}, capture_output=True, text=True)
        findings = re.findall('^not ok (.*)', done.stdout, re.M)
        with report.test(f'{name}: {findings[:1]}'):
            check(findings, 'the model did not find it')
    report.exit()


run_mutants() if sys.argv[1:] == ['--mutants'] else run_model()
