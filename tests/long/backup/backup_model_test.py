#!/usr/bin/env tests/python
"""A year of schedules, retention, verification, restores and replication, against a target that fails and with kills.

Each step is drawn from a shuffled deck, so a year has every fault. After each step:
- every point that the rules keep is there, and is available unless data of its series was damaged;
- every available point restores to the right bytes, unless the damage is younger than the verification period;
- what a new point needs is locked for as long as the point;
- every version is at the replica, and the right one is current.

Then another cloud takes over, and a server is restored whose network is gone.

SEED repeats the choices of a run. With --mutants, each mutant of backups and replication must fail it."""
import concurrent.futures
import datetime
import os
import random
import re
import subprocess
import sys
import time
import types
from pathlib import Path

import botocore.auth

from testkit import guest_vm, s3_client
from testkit.cloud import TOP, Cloud, Report, check, until, until_seen
from testkit.fake_s3 import DAY_S, Bucket, FakeS3
from testkit.faulty_site import SIZE, Clock, faulty_site, flip
from testkit.kept_backups import seconds_of
from testkit.recovery import answer, command, reaches
from testkit.replication import ON, gauge, replicate, rule, status, versioned
from testkit.server_lab import ServerLab
from testkit.server_points import check_foreign_network

KEEP_LAST, KEEP_MONTHLY, PERIOD_S = 3, 2, 22 * DAY_S
SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))


def retained(points):
    """The newest first."""
    def month(point):
        return point['taken_at'][:7]
    kept = points[:KEEP_LAST]
    for point in points[KEEP_LAST:]:
        if len(kept) < KEEP_LAST + KEEP_MONTHLY and month(point) not in map(month, kept):
            kept.append(point)
    return kept


class Backups:
    def __init__(self, site, rng):
        self.site, self.s3, self.rng, self.vault = site, site.s3, rng, site.s3.buckets['vault']
        self.volume = site.api.volume()
        site.fill(self.volume, SIZE)
        self.schedule = site.schedule(self.volume, '--keep-last', str(KEEP_LAST), '--keep-monthly', str(KEEP_MONTHLY))
        self.kept, self.contents, self.series = [], {}, {}
        self.damaged = {}  # When each series was last damaged.

    def run(self, kill=False):
        site = self.site
        site.fill(self.volume, 4096, 4096 * self.rng.randrange(SIZE // 8192), self.rng.getrandbits(32))
        contents = site.read(self.volume, SIZE)
        point = answer(site.nova, 'schedule', 'run', self.schedule, '--detach')
        if kill:
            time.sleep(self.rng.uniform(0, 1))
            site.restart()
        point = reaches(site.nova, '/recovery-points/' + point['id'], 'available')
        until('the run is noted', lambda: not site.state(self.schedule)['running_point_id'])
        manifests = [key for key in self.vault.current('/manifests/') if key.endswith(point['disks'][0]['id'])]
        check(len(manifests) == 1, 'an available point has no manifest')
        self.contents[point['id']], self.series[point['id']] = contents, manifests[0].split('/')[-2]
        self.kept = retained([point] + self.kept)
        return point

    def is_in_doubt(self, point):
        return self.s3.now() - self.damaged.get(self.series[point['id']], 0) < PERIOD_S

    def check_restores(self, point):
        check(self.site.contents(point['disks'][0], SIZE) == self.contents[point['id']], point)

    def check_locks(self, point):
        manifest, = self.vault.current(f'manifests/{self.series[point["id"]]}/{point["disks"][0]["id"]}').values()
        self.settle()
        for version in self.vault.current().values():
            version.read = False
        self.check_restores(point)
        early = [key for key, version in self.vault.current('/data/').items()
                 if version.read and version.locked_until < manifest.locked_until]
        check(not early, ('locks end too early', early))

    def unverified(self):
        return [backup for backup in self.site.api.ok(200, 'GET', '/backups/detail')['backups']
                if backup['status'] == 'available' and (backup.get('ringstack:verifying') or seconds_of(
                    backup.get('ringstack:checked_at', '1970-01-01T00:00:00')) < self.s3.now() - PERIOD_S)]

    def settle(self):
        def wrong():
            shown = self.site.points()
            return [(point['id'], shown.get(point['id'])) for point in self.kept
                    if shown.get(point['id'], {}).get('status') not in
                    ('available', 'incomplete' if self.series[point['id']] in self.damaged else 'available')]
        until_seen('verification is up to date', self.unverified, lambda found: not found, seconds=45)
        until_seen('the points that the rules keep are there', wrong, lambda found: not found, seconds=45)
        until('deletions have ended', lambda: all(p['status'] != 'deleting' for p in self.site.points().values()))

    def incomplete(self):
        return [point for point in self.site.points().values() if point['status'] == 'incomplete']

    def check(self):
        self.settle()
        shown = self.site.points()
        check(len(shown) <= 3 * (KEEP_LAST + KEEP_MONTHLY), 'points pile up')
        for point in shown.values():
            if point['status'] == 'available' and not self.is_in_doubt(point):
                self.check_restores(point)
        # A point becomes whole again when its target has got the data back, and then health has nothing to say.
        until_seen('incomplete points, and the warnings of health', lambda: (self.incomplete(), self.site.warnings()),
                   lambda seen: not seen[0] or 'backup_damaged' in seen[1], seconds=60)

    def back_up(self):
        point = self.run()
        if not self.is_in_doubt(point):
            self.check_locks(point)

    def kill(self):
        self.run(kill=True)

    def lose_bucket_name(self):
        backup = self.run()['disks'][0]
        self.settle()
        before = self.site.status(backup)
        self.s3.outage = self.rng.choice(((404, 'NoSuchBucket'), (404, None)))
        self.site.command('verify', backup['id'], status=1)
        check(self.site.status(backup) == before, 'an outage counts as damage')
        self.s3.outage = None

    def lose_data_for_a_while(self):
        backup = self.run()['disks'][0]
        self.settle()
        self.s3.buckets['vault'] = Bucket()
        self.site.command('verify', backup['id'], status=1)
        self.s3.buckets['vault'] = self.vault
        self.run()

    def lag(self):
        self.s3.lagging = True
        for _ in range(KEEP_LAST + 1):
            self.run()
        self.settle()
        self.s3.catch_up()

    def hollow_put(self):
        self.s3.hollow_puts = 1
        self.run()
        self.s3.hollow_puts = 0

    def damage(self, how):
        """The part of the full backup, whose second half no run overwrites, unless that is retired."""
        series = self.series[self.run()['id']]
        self.settle()
        for part in self.vault.current(f'data/{series}/{series}/part-').values():
            if part.body:
                how(part)
                self.damaged[series] = self.s3.now()

    def cut(self):
        self.damage(lambda part: setattr(part, 'body', b''))
        self.check_restores(self.run())

    def flip_bit(self):
        self.damage(flip)

    def fragment(self):
        """A second volume, large enough for parallel requests and for rewrites. Single requests fail, the cloud is
        killed, and older backups are deleted."""
        site, faults, size = self.site, random.Random(self.rng.getrandbits(32)), 6 << 20
        volume, backups, offsets = site.api.volume(), [], (0, 600 << 20)
        for offset in offsets:
            site.fill(volume, size, offset, faults.getrandbits(32))

        def disturbed(path):
            if self.rng.random() < 0.3:
                time.sleep(self.rng.uniform(0, 0.5))
                site.restart()
            return site.api.until(path, 'available', looks=10000)
        self.s3.refuse = lambda method, key, query: '/part-' in key and faults.random() < 0.05 and (503, 'SlowDown')
        for day in range(6):
            site.scatter(volume, size, self.rng.getrandbits(32), percent=25)
            backups.append(disturbed(site.begin(volume, incremental=day > 0))['id'])
            if len(backups) > 2:
                site.api.ok(202, 'DELETE', '/backups/' + backups.pop(self.rng.randrange(2)))
        restore = site.api.ok(202, 'POST', f'/backups/{backups[-1]}/restore', {'restore': {}})['restore']
        restored = disturbed('/volumes/' + restore['volume_id'])
        self.s3.refuse = None
        check(all(site.read(restored, size, offset) == site.read(volume, size, offset) for offset in offsets))
        before = self.s3.bytes_read
        site.contents({'id': backups[-1]}, SIZE)
        check(self.s3.bytes_read - before < 3 * size, 'the changed half costs more than twice its bytes')
        for path in [f'/backups/{name}' for name in backups] + [f'/volumes/{one["id"]}' for one in (volume, restored)]:
            site.api.delete(path)

    def restore_older_records(self):
        site = self.site
        saved = site.save_store()
        for _ in range(2):
            self.run()
        self.settle()
        real = {point['id'] for point in site.points().values()}
        whole = {point['id'] for point in site.points().values() if point['status'] == 'available'}
        site.restore_store(saved)

        def differences():
            shown = {point['id'] for point in site.points().values() if point['status'] == 'available'}
            return (shown - real) | {name for name in whole - shown if self.series[name] not in self.damaged}
        until_seen('the records agree with the target', differences, lambda found: not found, seconds=45)
        # A point that came back belongs to no schedule, so the operator deletes it in time, and those that are gone.
        self.kept = [point for point in self.kept if site.points().get(point['id'], {}).get('schedule_id')]
        for point in site.points().values():
            if point['id'] in real and point['status'] == 'available' and not self.is_in_doubt(point):
                self.check_restores(point)
            if point['id'] not in real or not point['schedule_id']:
                command(site.nova, 'backup', 'delete', point['id'])

    def take_over(self, new):
        """The old cloud deletes all that it has, and that costs the new one nothing."""
        point = self.run()
        self.settle()
        new.command('import', 'far', '--recovery-key', self.site.key, '--take-over')
        before = set(self.vault.current('volume-backups/'))
        for name in self.site.points():
            command(self.site.nova, 'backup', 'delete', name)
        until('its points are gone', lambda: not self.site.points())
        check(set(self.vault.current('volume-backups/')) == before, 'the old cloud has deleted objects')
        self.site.warns('target_not_owned')
        if not self.is_in_doubt(point):
            check(new.contents(point['disks'][0], SIZE) == self.contents[point['id']])

    def leave_nothing(self, new):
        for name in new.points():
            command(new.nova, 'backup', 'delete', name)
        until('the points are gone', lambda: not new.points())
        for backup in new.api.ok(200, 'GET', '/backups')['backups']:
            new.api.delete('/backups/' + backup['id'])
        new.pass_time(8 * DAY_S)
        until_seen('the target is empty', lambda: list(self.vault.current('volume-backups/')), lambda left: not left,
                   seconds=45)


class Replicas:
    def __init__(self, site, rng):
        self.site, self.s3, self.rng = site, site.s3, rng
        self.here = s3_client.clients(site.cloud)[0]
        self.source, self.versions = versioned(self.here), {}
        self.s3.make('copy', versioning='Enabled')
        replicate(self.here, self.source, 'far', rule('copy'))

    @property
    def replica(self):
        return self.s3.buckets['copy']

    def put(self, key=None, size=20):
        key, body = key or 'key-%d' % self.rng.randrange(4), self.rng.randbytes(size)
        self.here.put_object(Bucket=self.source, Key=key, Body=body)
        self.versions.setdefault(key, []).append(body)
        return key

    def delete(self, key):
        self.here.delete_object(Bucket=self.source, Key=key)
        self.versions[key].append(None)

    def until_tried(self, key):
        until(key + ' is tried', lambda: status(self.here, self.source, key) != 'PENDING', 45)

    def check(self):
        def differences():
            return [key for key, bodies in self.versions.items() if self.replica.bodies(key)[-1:] != bodies[-1:]
                    or set(bodies) - set(self.replica.bodies(key)) - {None}]
        until_seen('the replica has every version', differences, lambda found: not found, seconds=45)
        until('nothing is queued', lambda: gauge(self.site.cloud, 'backlog', 'far') == 0)
        # A copy arrives before its version says so, and the gauge may be from before the write.
        until_seen('every key is COMPLETED', lambda: {status(self.here, self.source, key) for key in self.versions},
                   lambda found: found <= {'COMPLETED'}, seconds=10)

    def hollow_completion(self):
        self.s3.hollow_completions, body = 1, self.rng.randbytes(20)
        where = {'Bucket': self.source, 'Key': 'parts'}
        where['UploadId'] = self.here.create_multipart_upload(**where)['UploadId']
        part = {'PartNumber': 1, 'ETag': self.here.upload_part(**where, PartNumber=1, Body=body)['ETag']}
        self.here.complete_multipart_upload(**where, MultipartUpload={'Parts': [part]})
        self.versions.setdefault('parts', []).append(body)
        self.until_tried('parts')
        check(body in self.replica.bodies('parts'), 'a version is COMPLETED without a copy')

    def lose_replica(self):
        self.s3.make('copy', versioning='Enabled')
        if self.rng.random() < 0.5:
            replicate(self.here, self.source, 'far', rule('copy', ExistingObjectReplication=ON))
        else:
            self.site.run('replication', 'resync', self.source, '--project', 'admin')

    def suspend(self):
        key = 'suspended-%d' % len(self.versions)
        self.replica.versioning = 'Suspended'
        self.s3.store(self.replica, key, b'only copy')
        self.versions[key] = []
        self.delete(key)
        self.until_tried(key)
        check(self.replica.bodies(key) == [b'only copy'], 'the only copy is destroyed')
        self.replica.versioning = 'Enabled'
        self.put(key)

    def exceed_quota(self):
        self.s3.size_max = 100
        key = self.put(size=200)
        self.until_tried(key)
        self.delete(key)
        self.until_tried(key)
        self.s3.size_max = float('inf')


def sign_by(clock):
    """boto3 signs with the cloud's time."""
    class Moved(datetime.datetime):
        @classmethod
        def utcnow(cls):
            return datetime.datetime.utcfromtimestamp(clock.now())
    for signer in set(botocore.auth.AUTH_TYPE_MAPS.values()):
        sys.modules[signer.__module__].datetime = types.SimpleNamespace(datetime=Moved, timezone=datetime.timezone)


def run_year():
    print('# SEED=%d' % SEED)
    report, rng, clock = Report(), random.Random(SEED), Clock()
    s3 = FakeS3(clock.now)
    s3.make('vault', versioning='Enabled', lock_days=30)
    sign_by(clock)
    with faulty_site(clock, s3) as site:
        backups, replicas, deck = Backups(site, rng), Replicas(site, rng), []
        while clock.offset < 365 * DAY_S:
            if not deck:
                deck = [backups.kill, backups.lose_bucket_name, backups.lose_data_for_a_while, backups.lag,
                        backups.hollow_put, backups.cut, backups.flip_bit, backups.restore_older_records,
                        backups.fragment,
                        replicas.hollow_completion, replicas.lose_replica, replicas.suspend, replicas.exceed_quota]
                rng.shuffle(deck)
            step = deck.pop()
            with report.test('day %d: %s' % (clock.offset / DAY_S, step.__name__.replace('_', ' ')), essential=True):
                replicas.put()
                replicas.check()
                backups.back_up()
                step()
                replicas.check()
                site.pass_time(rng.randint(1, 28) * DAY_S)
                backups.check()
        with faulty_site(clock, s3) as new:
            with report.test('a new cloud takes over while the old one runs', essential=True):
                backups.take_over(new)
            with report.test('nothing is left when no backup is kept'):
                backups.leave_nothing(new)
    with Cloud() as cloud, report.test("a restored server does not join another project's shared network"):
        Path(cloud.dir, 'small.raw').write_bytes(guest_vm.small_image())
        check_foreign_network(ServerLab(cloud, cloud.dir + '/small.raw'))
    report.exit()


def run_mutant(name):
    command = {'bucket-walked-live': [Path(__file__).with_name('protection_model_test.py'), '--busy'],
               'keep-until-ignored': [Path(__file__).with_name('mistakes_model_test.py')]}.get(name, [__file__])
    done = subprocess.run(command, env=os.environ | {'RINGSTACK_MUTANT': name, 'SEED': os.environ.get('SEED', '1')},
                          capture_output=True, text=True)
    return re.findall(r'^not ok (.*)$', done.stdout, re.M)[:1] + re.findall(r'^# (AssertionError.{,100})', done.stdout,
                                                                            re.M)[:1]


def run_mutants(names):
    source = ''.join(path.read_text() for folder in ('proxy', 'compute') for path in Path(TOP, folder).rglob('*.c'))
    of_the_simulator = set(Path(TOP, 'tests/tools/sim/mutants').read_text().split())
    of_the_promises = set(re.findall("'(.*?)'", Path(TOP, 'tests/api/s3/promises_model_test.py').read_text()))
    names = names or sorted(set(re.findall(r'named_mutant\("(.*?)"', source)) - of_the_simulator - of_the_promises)
    report = Report()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for name, findings in zip(names, pool.map(run_mutant, names)):
            with report.test(f'{name}: ' + ': '.join(findings)):
                check(findings, 'the model test did not find it')
    report.exit()


if __name__ == '__main__':
    if sys.argv[1:2] == ['--mutants']:
        run_mutants(sys.argv[2:])
    else:
        run_year()
