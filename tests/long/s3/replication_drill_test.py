#!/usr/bin/env tests/python
"""Replication to MinIO and to a second cloud, and container sync with OpenStack Swift, while both ends are killed.

    replication_drill_test.py [SECONDS [SEED]]     under faults, for each"""
import base64
import contextlib
import datetime
import http.client
import io
import json
import random
import re
import sys
import threading
import time
from pathlib import Path

import botocore.exceptions

from testkit import s3_client
from testkit.cloud import TOP, Client, Cloud, Report, check, counter, free_base, md5, payload, until, until_seen
from testkit.lab import Lab
from testkit.replication import ON, Minio, Server, add_realm, agree, gauge, history, reaches, replicate, rule, versioned
from testkit.targets import add_target, endpoint_of

SECONDS = int(sys.argv[1]) if sys.argv[1:] else 60
SEED = int(sys.argv[2]) if sys.argv[2:] else random.randrange(10 ** 6)
UNTIL = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)
BROKEN = (OSError, http.client.HTTPException, botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)


def under_fire(ends, *writers):
    """Each writer is called again and again with a generator of its own. Returns how many calls succeeded."""
    stop, done, rng = threading.Event(), [], random.Random(SEED)

    def write(writer, own):
        while not stop.wait(0.05):
            with contextlib.suppress(*BROKEN):
                writer(own)
                done.append(1)
    threads = [threading.Thread(target=write, args=(w, random.Random(rng.random()))) for w in writers]
    for thread in threads:
        thread.start()
    try:
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            time.sleep(rng.uniform(2, 6))
            victims = rng.sample(ends, rng.choice((1, 1, 2)))
            for victim in victims:
                victim.kill()
            for victim in victims:
                victim.start()
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    check(len(done) > SECONDS, len(done))


def s3_writer(s3, bucket):
    def write(rng):
        where, choice = {'Bucket': bucket, 'Key': f'key {rng.randrange(30)}'}, rng.random()
        if choice < 0.15:
            s3.delete_object(**where)
        elif choice < 0.3:
            s3.put_object_tagging(**where, Tagging={'TagSet': [{'Key': 'n', 'Value': str(rng.random())}]})
        elif choice < 0.31:
            s3.upload_fileobj(io.BytesIO(rng.randbytes(9 << 20)), bucket, where['Key'])
        else:
            s3.put_object(**where, Body=rng.randbytes(rng.choice((0, 10, 30000, 400000))), Metadata={'a': 'b'})
    return write


def versions_of(s3, bucket):
    """MinIO adds no delete marker to a missing key or on top of another. IsLatest shows where one is current."""
    return {key: entries for (key, kind), entries in history(s3, bucket, False).items() if kind == 'Versions'}


def without_repeats(found):
    """Kills may leave a duplicate where the target completes a request after it was checked for."""
    def content(entry):
        return {name: value for name, value in entry.items() if name not in ('IsLatest', 'tags')}
    return {key: [entry for n, entry in enumerate(entries) if n == 0 or content(entry) != content(entries[n - 1])]
            for key, entries in found.items()}


def to_minio(cloud, s3):
    with Minio(Path(cloud.dir, 'minio')) as minio:
        add_target(cloud.data, 'minio', endpoint_of(minio), minio.keys, '--all-projects')
        source, destination = (versioned(end, ObjectLockEnabledForBucket=True) for end in (s3, minio.s3))
        with report.test('MinIO gets locks and later edits, and old versions behind the current one', essential=True):
            where = {'Bucket': source, 'Key': 'ü +%'}
            s3.put_object(**where, Body=b'old')
            replicate(s3, source, 'minio', rule(destination))
            s3.put_object(**where, Body=payload(1, 400000), ObjectLockMode='GOVERNANCE', Tagging='a=b%20c',
                          ObjectLockRetainUntilDate=UNTIL, ChecksumAlgorithm='SHA256', CacheControl='no-store')
            reaches('COMPLETED', s3, source, where['Key'])
            s3.put_object_legal_hold(**where, LegalHold={'Status': 'ON'})
            longer = {'Mode': 'GOVERNANCE', 'RetainUntilDate': UNTIL.replace(year=2100)}
            s3.put_object_retention(**where, Retention=longer)
            s3.delete_object_tagging(**where)
            reaches('COMPLETED', s3, source, where['Key'])
            replicate(s3, source, 'minio', rule(destination, ExistingObjectReplication=ON))
            key = where['Key'], 'Versions'
            ours = history(s3, source, False)[key]
            until_seen('the current one is sent again', lambda: history(minio.s3, destination, False)[key],
                       lambda got: got == ours + [ours[0] | {'IsLatest': False}])
        with report.test('MinIO ends up with every version, in order'):
            source, destination = versioned(s3), versioned(minio.s3)
            replicate(s3, source, 'minio', rule(destination))
            under_fire([cloud.process, minio], s3_writer(s3, source), s3_writer(s3, source))
            for key, _ in history(s3, source):
                reaches('COMPLETED', s3, source, key)
            until('older versions have their edits', lambda: gauge(cloud, 'oldest_seconds', 'minio') == 0, 400)
            ours, theirs = versions_of(s3, source), versions_of(minio.s3, destination)
            wanted, got = without_repeats(ours), without_repeats(theirs)
            check(wanted == got, [(key, wanted.get(key), got.get(key)) for key in wanted | got
                                  if wanted.get(key) != got.get(key)])
            total, duplicates = sum(map(len, ours.values())), sum(len(theirs[key]) - len(ours[key]) for key in ours)
            print(f'# {total} versions, {duplicates} duplicates')
            check(all(len(theirs[key]) >= len(ours[key]) for key in ours) and duplicates <= total // 100)


def both_ways(cloud, s3):
    with Cloud() as far, report.test('two clouds that both take writes end up with the same history'):
        other = s3_client.clients(far)[0]
        add_target(cloud.data, 'far', endpoint_of(far), other.keys, '--all-projects')
        add_target(far.data, 'near', endpoint_of(cloud), s3.keys, '--all-projects')
        ours, theirs = versioned(s3), versioned(other)
        replicate(s3, ours, 'far', rule(theirs, SourceSelectionCriteria={'ReplicaModifications': ON}))
        replicate(other, theirs, 'near', rule(ours, SourceSelectionCriteria={'ReplicaModifications': ON}))
        under_fire([cloud.process, far.process], s3_writer(s3, ours), s3_writer(other, theirs))
        agree(s3, ours, other, theirs, seconds=400)
        for end, name in (cloud, 'far'), (far, 'near'):
            until('nothing goes back and forth', lambda: gauge(end, 'oldest_seconds', name) == 0)


def three_machines(far, other):
    with Lab() as lab:
        machines = [lab.machine(name, 0, 0) for name in 'abc']
        lab.form(machines, roles='control storage proxy')
        env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(machines[0].data, 's3.env').read_text()))
        clients = [s3_client.client(m, env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY']) for m in machines]
        add_target(machines[0].data, 'far', endpoint_of(far), other.keys, '--all-projects')
        source, destination = versioned(clients[0]), versioned(other)
        replicate(clients[0], source, 'far', rule(destination))
        with report.test('three machines: one sends the writes of all, and another takes over when it is lost'):
            for s3 in clients:
                s3.put_object(Bucket=source, Key='key', Body=b'before')
            agree(clients[0], source, other, destination)
            reaches('COMPLETED', clients[0], source, 'key')
            sent = [counter(machine, 'replication_versions') for machine in machines]
            check(sorted(sent) == [0, 0, 3], sent)
            holder = sent.index(3)
            machines[holder].process.kill()
            survivor = clients[holder - 1]

            def written():
                with contextlib.suppress(*BROKEN):
                    return survivor.put_object(Bucket=source, Key='key', Body=b'after')
            until('the others take a write', written)
            reaches('COMPLETED', survivor, source, 'key')
            machines[holder].process.start()
        with report.test('three machines: the history is complete after kills'):
            under_fire([far.process] + [machine.process for machine in machines],
                       *(s3_writer(s3, source) for s3 in clients))
            agree(clients[0], source, other, destination, seconds=400)


def swift_writer(client, prefix):
    def write(rng):
        path, choice = f'/c/{prefix} {rng.randrange(20)}', rng.random()
        if choice < 0.25:
            client.call('DELETE', path)
        elif choice < 0.4:
            client.call('POST', path, None, {'X-Object-Meta-N': str(choice)})
        else:
            client.call('PUT', path, rng.randbytes(rng.choice((0, 10, 400000))), {'Content-Type': 'a/b'})
    return write


def contents(client):
    found = {}
    for name in client.listing('c'):
        status, headers, body = client.call('GET', '/c/' + name)
        if status != 404:
            found[name] = status, md5(body), [headers.get(header) for header in (
                'etag', 'content-type', 'x-object-meta-n', 'x-delete-at', 'x-static-large-object')]
    return found


def with_swift(cloud):
    folder, base = Path(cloud.dir, 'swift'), free_base()
    folder.mkdir()
    (folder / 'container-sync-realms.conf').write_text(
        f'[world]\nkey = realm key\ncluster_ringstack = {endpoint_of(cloud)}/v1/\n')
    ours, theirs = cloud.client(), Client(base)
    theirs.path = '/v1/AUTH_test'
    theirs.token = 'AUTH_tk' + base64.urlsafe_b64encode(b'test,test:tester,AUTH_test').decode()

    def differences():
        here, there = contents(ours), contents(theirs)
        return {name: (here.get(name), there.get(name)) for name in here | there if here.get(name) != there.get(name)}
    with Server([Path(TOP, 'tests/conformance/swift/reference.py'), folder, str(base + 1)], base + 1) as swift:
        add_realm(cloud, 'swift', base + 1, 'realm key', '--all-projects')
        with report.test('every kind of object goes to Swift and comes from it', essential=True):
            for client, name, to in (ours, 'ours', 'swift/AUTH_test'), (theirs, 'theirs', 'ringstack/' + ours.path[4:]):
                check(client.call('PUT', '/c', None, {'X-Container-Sync-To': f'//world/{to}/c',
                                                      'X-Container-Sync-Key': 'user key'})[0] == 201)
                client.call('PUT', f'/c/{name}/ü +%~', payload(name, 600000), {'X-Delete-After': '9999'})
                manifest = json.dumps([{'path': f'c/{name}/ü +%~', 'range': '2-4'}, {'data': 'YQ=='}])
                check(client.raw('PUT', f'{client.path}/c/{name}-slo?multipart-manifest=put', manifest,
                                 {'X-Auth-Token': client.token})[0] == 201)
                client.call('PUT', f'/c/{name}-dlo', b'', {'X-Object-Manifest': f'c/{name}/'})
                client.call('PUT', f'/c/{name}-link', b'', {'X-Symlink-Target': f'c/{name}-slo'})
                etag = client.call('PUT', f'/c/{name}-pinned', b'pinned')[1]['etag']
                check(client.call('PUT', f'/c/{name}-static', b'', {'X-Symlink-Target': f'c/{name}-pinned',
                                                                    'X-Symlink-Target-Etag': etag})[0] == 201)
            until_seen('the containers agree', differences, lambda found: not found, 60, pause=0.5)
            check(len(contents(ours)) == 12 and counter(cloud, 'container_sync_received') == 6)
        with report.test('both containers end up the same'):
            under_fire([cloud.process, swift], swift_writer(ours, 'ours'), swift_writer(theirs, 'theirs'))
            for client in ours, theirs:
                client.close()
            until_seen('the containers agree', differences, lambda found: not found, 300, pause=1)


report = Report()
print(f'# seed {SEED}')
with Cloud() as near:
    admin = s3_client.clients(near)[0]
    with_swift(near)
    to_minio(near, admin)
    both_ways(near, admin)
    three_machines(near, admin)
report.exit()
