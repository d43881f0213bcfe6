#!/usr/bin/env tests/python
"""A year of a protected bucket and image, against a target that fails and with kills.

Each step is drawn from a shuffled deck. The bucket changes, the fault comes, and more than the time between two
verifications passes. Then, without a command:
- every chunk of a kept snapshot is at the target and has been read again, unless the step has damaged it;
- all that the bucket and the image have now is whole again, and locked for the retention period;
- health warns if a kept snapshot cannot be made whole, and only then.
A rehearsal after each step must bring back the right bytes. Every backup of a bucket that is written without pause must
be a state that the bucket had; with --busy, only that step runs. Other arguments name steps.
SEED repeats the choices of a run."""
import contextlib
import itertools
import os
import random
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from testkit import nova, protection
from testkit.advice import following
from testkit.bucket_cuts import Churn, during_backup
from testkit.bucket_series import IN_PACK_MAX
from testkit.cloud import PROGRAM, Report, check, until, until_seen
from testkit.fake_s3 import DAY_S, KEYS, Bucket, FakeS3
from testkit.faulty_site import Clock, faulty_site, flip
from testkit.recovery import stored

SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
SEALING, LOCK_DAYS, MIB = 52, 30, 1 << 20   # Bytes that an object of a series has more than its plaintext.
RATE, SUSPECTS_MAX = 32 * MIB, 256


class Model:
    """Each version has a size of its own, by which its chunk is known at the target."""

    def __init__(self, site, rng):
        self.site, self.s3, self.rng, self.vault = site, site.s3, rng, site.s3.buckets['vault']
        self.sizes, self.objects, self.kept = itertools.count(IN_PACK_MAX + 1), {}, set()
        self.series = 'bucket-backups/'
        self.reads = {}   # When each key was last asked for.
        self.s3.refuse = self.note_read
        self.call('PUT', '')
        self.put('stays')
        self.put('0')
        self.image_bytes = rng.randbytes(50000)
        self.image = site.nova.ok(201, 'POST', '//v2/images', {'disk_format': 'raw', 'container_format': 'bare'},
                                  service='image')['id']
        site.nova.ok(204, 'PUT', f'//v2/images/{self.image}/file', raw=self.image_bytes, service='image',
                     headers={'Content-Type': 'application/octet-stream'})
        site.run('protect', 'start', 'far', '--project', 'admin')
        self.note_kept()

    def note_read(self, method, key, query):
        if method == 'GET' and not query:
            self.reads.setdefault(key, []).append(self.s3.now())

    def call(self, method, path, body=None):
        check(self.site.cloud.client().call(method, '/bucket' + path, body)[0] < 300)

    def put(self, name):
        self.objects[name] = self.rng.randbytes(next(self.sizes))
        self.call('PUT', '/' + name, self.objects[name])

    def chunk(self, name):
        """A page of the busy bucket can have the same size, so only this bucket's series is searched."""
        key, = (key for key, version in self.vault.current(self.series).items()
                if len(version.body) == len(self.objects[name]) + SEALING)
        self.series = os.path.dirname(key)
        return key

    def version(self, key):
        return self.vault.current()[key]

    def note_kept(self):
        """A year has fewer days with a snapshot than are kept, so the last of each stays."""
        self.kept |= {self.chunk(name) for name in self.objects}

    def back_up(self):
        """Returns the keys of the new page and snapshot."""
        before = set(self.vault.current('bucket-backups/'))
        self.put(str(self.rng.randrange(3)))
        self.site.run('protect', 'now')
        return sorted(self.vault.current('bucket-backups/').keys() - before - set(map(self.chunk, self.objects)))

    def image_backup(self):
        whole = [one['id'] for one in stored(self.site.nova, 'backups') if one['status'] == 'available']
        return whole[0] if whole else None

    def image_objects(self):
        return self.vault.current(self.image_backup() or 'nothing')

    def causes(self, name):
        return self.site.warnings().get(name, '')

    def pass_period(self):
        """Returns the time after which everything is read again."""
        self.note_kept()
        began = self.s3.now() + DAY_S
        self.site.pass_time(self.rng.randint(22, 28) * DAY_S)
        return began

    def await_reads(self, since):
        def unread():
            parts = [key for key in self.image_objects() if '/part-' in key]
            return [key for key in self.kept | set(parts)
                    if max(self.reads.get(key, [0])[-1], self.version(key).time) < since]
        until_seen('what was not read again', unread, [].__eq__)

    def settle(self):
        """Only the request makes the recheck of repaired snapshots quick; their repair needs none."""
        def warnings():
            self.site.run('protect', 'now')
            return [self.causes(name) for name in ('unprotected', 'backup_damaged', 'backup_unverified')]
        until_seen('the warnings', warnings, lambda found: not any(found), pause=2)

    def check(self):
        self.settle()
        check(self.kept <= self.vault.current().keys())
        needed = [self.version(self.chunk(name)) for name in self.objects] + list(self.image_objects().values())
        check(min(version.locked_until for version in needed) > self.s3.now() + (LOCK_DAYS - 1) * DAY_S)
        self.rehearse()

    @contextlib.contextmanager
    def rehearsal(self):
        """The backup of the records is named, since it is from that cloud's future."""
        with tempfile.TemporaryDirectory() as safe, protection.ProtectedCloud() as stage:
            Path(safe, 'secret').write_text(KEYS['secret'])
            stage.run('cluster', 'recover', max(self.vault.current('control-store/')).split('/')[-1], '--rehearsal',
                      '--recovery-key', self.site.key, '--endpoint', self.s3.url, '--bucket', 'vault',
                      '--prefix', 'site', '--access-key', KEYS['access'], '--secret-key-file', safe + '/secret')
            yield stage

    def rehearse(self):
        with self.rehearsal() as stage:
            client = stage.client()
            check(client.call('GET', '/bucket')[2].decode().split() == sorted(self.objects))
            check([name for name, body in self.objects.items() if client.call('GET', '/bucket/' + name)[2] != body]
                  == [])
            request = urllib.request.Request(f'http://127.0.0.1:{stage.base + 2}/v2/images/{self.image}/file',
                                             headers={'X-Auth-Token': nova.Api(stage).token})
            with urllib.request.urlopen(request) as got:
                check(got.read() == self.image_bytes)

    # --- The deck. ---

    def damage(self, key):
        """Returns the damaged version."""
        version, how = self.version(key), self.rng.choice(('flip', 'cut', 'lose'))
        if how == 'lose':
            del self.vault.keys[key]
        else:
            version.body = version.body[:-1] + (bytes([version.body[-1] ^ 1]) if how == 'flip' else b'')
        return version

    def damage_newest(self, key):
        self.note_kept()
        damaged = self.damage(key)
        self.site.pass_time(22 * DAY_S)
        until('it is sent again', lambda: self.vault.current().get(key, damaged) is not damaged, 150)

    def damage_shared_chunk(self):
        self.back_up()
        self.damage_newest(self.chunk('stays'))

    def damage_page_or_snapshot(self):
        self.damage_newest(self.rng.choice(self.back_up()))

    def damage_older_chunk(self):
        """Only the one snapshot between two versions of the name has the chunk."""
        self.put('brief')
        self.site.run('protect', 'now')
        key = self.chunk('brief')
        self.await_reads(self.pass_period())
        self.put('brief')
        self.site.run('protect', 'now')
        self.note_kept()
        body, damaged = self.version(key).body, self.damage(key)
        self.site.pass_time(22 * DAY_S)
        cause = self.site.warns('backup_damaged')
        check('damage in 1 of' in cause and 'not in the newest' in cause, cause)
        with following(self.site.cloud, backup_damaged=['bring the objects of the target back',
                                                        'ringstack protect now']):
            damaged.body = body
            self.vault.keys[key] = [damaged]
            self.site.run('protect', 'now')

    def damage_image(self):
        backup = self.image_backup()
        self.damage(self.rng.choice(sorted(self.image_objects())))
        self.pass_period()
        until('the image has another backup', lambda: self.image_backup() not in (None, backup), 150)

    def outage(self):
        self.back_up()
        self.note_kept()
        self.s3.outage, had = self.rng.choice(((404, 'NoSuchBucket'), (404, None), (403, 'AccessDenied'))), self.kept
        self.site.pass_time(31 * DAY_S)
        until('health says why', lambda: 'verified for 30 days: ' in self.causes('backup_unverified'))
        check(not self.causes('backup_damaged') and had <= self.vault.current().keys())
        self.s3.outage = None
        self.await_reads(self.pass_period())

    def lose_data_for_a_while(self):
        self.back_up()
        self.note_kept()
        self.s3.buckets['vault'] = Bucket(versioning='Enabled', lock_days=LOCK_DAYS)
        self.s3.refuse = lambda method, key, query: method == 'PUT' and (403, 'AccessDenied')
        self.site.pass_time(22 * DAY_S)
        until('health names the bucket', lambda: 'the newest too' in self.causes('backup_damaged'))
        self.s3.buckets['vault'], self.s3.refuse = self.vault, self.note_read
        self.await_reads(self.pass_period())

    def lag(self):
        self.s3.lagging = True
        self.back_up()
        self.await_reads(self.pass_period())
        check(not self.causes('backup_damaged'))
        self.s3.catch_up()

    def hollow_put(self):
        self.s3.hollow_puts = 1
        self.back_up()
        self.s3.hollow_puts = 0
        self.await_reads(self.pass_period())

    def kill(self):
        self.back_up()
        since = self.pass_period()
        time.sleep(self.rng.uniform(0, 2))
        self.site.restart()
        self.await_reads(since)

    # --- Once. ---

    def check_rate(self):
        """Two snapshots share each chunk."""
        self.call('PUT', '/large', bytes(4 * RATE))
        self.back_up()
        self.back_up()
        large = [key for key, version in self.vault.current('bucket-backups/').items() if len(version.body) > MIB]
        self.pass_period()
        until('the chunks are read', lambda: all(key in self.reads for key in large), 120)
        times = [when for key in large for when in self.reads[key]]
        # Eight chunks are asked for at once, and a second of reading may be saved up.
        check(len(times) == len(large) == 32 and max(times) - min(times) > 1.9, times)
        self.call('DELETE', '/large')

    def damage_many(self):
        for number in range(SUSPECTS_MAX + 1):
            self.put(f'many-{number}')
        self.site.run('protect', 'now')
        sizes = {len(body) + SEALING for name, body in self.objects.items() if name.startswith('many-')}
        damaged = {key: one for key, one in self.vault.current('bucket-backups/').items() if len(one.body) in sizes}
        for version in damaged.values():
            flip(version)
        self.site.pass_time(22 * DAY_S)
        until('all are sent again', lambda: not any(self.vault.keys[key][-1] is one for key, one in damaged.items()),
              150)

    def refuse_one_chunk(self):
        """Neither the bucket's other chunks nor another bucket wait for it, and the bucket is not called verified."""
        def refuse(method, key, query):
            self.note_read(method, key, query)
            return method == 'GET' and not query and key == refused and (403, 'AccessDenied')

        def await_read(key):
            until('the chunk is asked for', lambda: self.reads.get(key, [0])[-1] > since, 150)

        client, size = self.site.cloud.client(), next(self.sizes)
        check(client.call('PUT', '/other')[0] == client.call('PUT', '/other/one', bytes(size))[0] == 201)
        self.put('refused')
        self.site.run('protect', 'now')
        other, = (key for key, one in self.vault.current('bucket-backups/').items() if len(one.body) == size + SEALING)
        refused, self.s3.refuse, since = self.chunk('refused'), refuse, self.s3.now() + DAY_S
        self.damage_newest(self.chunk('stays'))
        await_read(other)
        self.site.pass_time(10 * DAY_S)
        for _ in range(3):   # A step that stops at the chunk, one that skips it, and one that shows that one has ended.
            since = self.s3.now()
            self.site.run('protect', 'now')
            await_read(refused)
        cause = self.causes('backup_unverified')
        check("'bucket'" in cause and 'verified for 30 days: ' in cause and "'other'" not in cause, cause)
        self.s3.refuse = self.note_read

    def back_up_busy_bucket(self):
        """A day passes in one of the backups, and the cloud is killed in another."""
        cloud = self.site.cloud
        churn = Churn([cloud.client()], 'busy', self.rng)
        command = [PROGRAM, 'protect', 'now', '--data', cloud.data]
        faults = {'day': lambda: self.site.pass_time(DAY_S), 'kill': self.site.restart}
        for fault in self.rng.sample(('none', 'day', 'kill'), 3):
            since = len(churn.states)
            with contextlib.ExitStack() as writing:
                await_writes = writing.enter_context(churn.running())
                with during_backup(self.s3, command, succeeds=fault != 'kill'):
                    await_writes(60)
                    if fault != 'none':
                        writing.close()
                        faults[fault]()
                        churn.clients = [cloud.client()]
                        writing.enter_context(churn.running())(60)
                if fault == 'kill':
                    self.site.run('protect', 'now')
            with self.rehearsal() as stage:
                churn.check_restored(stage.client(), since)

    def damage_after_the_end(self):
        """Nothing replaces the newest snapshot, so its warning stays."""
        self.site.run('protect', 'stop', '--all')
        version = self.version(self.chunk('stays'))
        body = version.body
        flip(version)
        self.site.pass_time(22 * DAY_S)
        until('health names the bucket', lambda: 'the newest too' in self.causes('backup_damaged'))
        self.site.pass_time(31 * DAY_S)
        check('the newest too' in self.causes('backup_damaged'))
        with following(self.site.cloud, backup_damaged='they are read again within a week'):
            version.body = body
            until('a week ends the warning',
                  lambda: not self.causes('backup_damaged') or self.site.pass_time(8 * DAY_S), pause=5)


def main():
    print(f'# SEED={SEED}')
    report, rng, clock = Report(), random.Random(SEED), Clock()
    s3 = FakeS3(clock.now)
    s3.make('vault', versioning='Enabled', lock_days=LOCK_DAYS)
    with faulty_site(clock, s3) as site:
        model = Model(site, rng)
        deck = [model.damage_shared_chunk, model.damage_page_or_snapshot, model.damage_older_chunk, model.damage_image,
                model.outage, model.lose_data_for_a_while, model.lag, model.hollow_put, model.kill]
        rng.shuffle(deck)
        deck += [model.check_rate, model.damage_many, model.refuse_one_chunk, model.back_up_busy_bucket]
        named = [step for step in deck if step.__name__ in sys.argv]
        for step in deck[-1:] if '--busy' in sys.argv else named or deck:
            with report.test(f'day {clock.offset // DAY_S}: {step.__name__.replace("_", " ")}', essential=True):
                site.pass_time(DAY_S)
                step()
                model.check()
        with report.test('damage warns for as long as it is in the newest backup'):
            model.damage_after_the_end()
    report.exit()


main()
