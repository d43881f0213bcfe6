#!/usr/bin/env tests/python
"""Buckets change during slow backups, on three machines with skewed clocks, small shards and quick garbage collection.
Each backup is brought back by a rehearsal. Needs restic (`tools/install-deps clients`). SEED repeats the choices."""
import contextlib
import os
import random
import re
import subprocess
import tempfile
from pathlib import Path

from testkit import s3_client
from testkit.bucket_cuts import Churn, differing, during_backup, picture
from testkit.cloud import PASSWORD, PROGRAM, Report, check, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.hosts import address, enclose
from testkit.keystone import Session, keystone
from testkit.protection import ProtectedCloud
from testkit.rack import Rack

SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
SNAPSHOTS, MIB = 6, 1 << 20


class Drill:
    def __init__(self, rack, folder):
        self.rack, self.first, self.folder, self.rng = rack, rack.machines[0], folder, random.Random(SEED)
        self.far = FakeS3(host=address(254))
        self.far.make('vault')
        Path(folder, 'secret').write_text(KEYS['secret'])
        Path(folder, 'key').write_text(rack.made['recovery_key'])
        for machine in rack.machines:
            machine.public_address = machine.address
        self.place = ('--endpoint', self.far.url, '--bucket', 'vault', '--access-key', KEYS['access'],
                      '--secret-key-file', folder + '/secret')
        self.first.command('target', 'add', 'far', *self.place, '--all-projects')
        me = Session(self.first, 'admin', PASSWORD)
        self.keys = keystone(self.first, 'POST', f'/users/{me.user}/credentials/OS-EC2', {'tenant_id': me.project},
                             me.token)[0]['credential']

    def s3(self, cloud):
        return s3_client.client(cloud, self.keys['access'], self.keys['secret'])

    def total(self, name, machines=None):
        return sum(machine.counter(name) for machine in machines or self.rack.machines)

    def during_backup(self, **options):
        """No backup runs between these blocks, so the one that stalls is of the bucket that was just filled."""
        command = [PROGRAM, 'protect', 'start', 'far', '--all', '--data', self.first.data]
        return during_backup(self.far, command, **options)

    @contextlib.contextmanager
    def rehearsal(self):
        with ProtectedCloud() as stage:
            stage.run('cluster', 'recover', '--rehearsal', '--recovery-key', self.folder + '/key', *self.place)
            yield stage

    def rest(self):
        self.first.command('protect', 'now')
        self.first.command('protect', 'stop', '--all')

    def restic(self, cloud, *args):
        env = os.environ | {'RESTIC_REPOSITORY': f's3:{self.s3(cloud).meta.endpoint_url}/repository',
                            'RESTIC_PASSWORD': 'secret', 'AWS_ACCESS_KEY_ID': self.keys['access'],
                            'AWS_SECRET_ACCESS_KEY': self.keys['secret']}
        done = subprocess.run(['restic', '--no-cache', *args], env=env, capture_output=True, text=True, timeout=300)
        check(done.returncode == 0, (args, done.stdout, done.stderr))
        return done.stdout

    def prune(self):
        """restic prunes its repository during the backup, and the restored repository passes check --read-data"""
        self.restic(self.first, 'init')
        for _ in range(SNAPSHOTS):
            Path(self.folder, 'file').write_bytes(self.rng.randbytes(MIB))
            self.restic(self.first, 'backup', self.folder + '/file')
        s3, box = self.s3(self.first), {'Bucket': 'repository'}
        which = box | {'Key': 'x-parts', 'UploadId': s3.create_multipart_upload(**box, Key='x-parts')['UploadId']}
        etag = s3.upload_part(**which, PartNumber=1, Body=self.rng.randbytes(MIB))['ETag']
        s3.complete_multipart_upload(**which, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]})
        s3.put_object(**box, Key='x-source', Body=self.rng.randbytes(5 * MIB))
        s3.copy_object(**box, Key='x-copy', CopySource='repository/x-source')
        s3.delete_object(**box, Key='x-source')
        before, spared = picture(s3, 'repository'), self.total('gc_blobs_kept')
        with self.during_backup():
            s3.delete_objects(**box, Delete={'Objects': [{'Key': 'x-parts'}, {'Key': 'x-copy'}]})
            self.restic(self.rack.machines[1], 'forget', '--keep-last', '1', '--prune')
            until('garbage collection has judged the packs', lambda: self.total('gc_blobs_kept') > spared + SNAPSHOTS)
            deleted = self.total('gc_blobs_deleted')
            check(self.total('gc_groups_deleted') == self.total('gc_holders_left') == 0)
        with self.rehearsal() as stage:
            check(differing(picture(self.s3(stage), 'repository'), before) == [])
            check(re.search(f'{SNAPSHOTS} / {SNAPSHOTS} snapshots', self.restic(stage, 'check', '--read-data')))
        until('the space is freed', lambda: self.total('gc_blobs_deleted') > deleted + SNAPSHOTS
              and self.total('gc_groups_deleted') and self.total('gc_holders_left'))
        self.restic(self.first, 'check', '--read-data')
        self.rest()

    def churn(self):
        """A sharded bucket is written through all proxies without pause, and its backup is a state that it had"""
        machines = self.rack.machines
        churn = Churn([machine.client() for machine in machines], 'busy', self.rng, machines=machines)
        until('the bucket is sharded', lambda: self.total('gc_pieces_split'))
        since = len(churn.states)
        with churn.running() as await_writes, self.during_backup():
            await_writes(150)
        with self.rehearsal() as stage:
            churn.check_restored(stage.client(), since)
        self.rest()

    def freeze(self):
        """While a machine is silent, cuts are taken and the silence fails no write"""
        silent = min(self.rack.machines[1:], key=lambda machine: machine.counter('row_cuts_taken'))
        others = self.rack.others(silent)
        # The rows that the cut keeps make this small bucket split too.
        churn = Churn([machine.client() for machine in others], 'degraded', self.rng, 20, machines=others)
        silent.freeze()
        until('health names the machine',
              lambda: any(one['name'] == 'node_down' for one in self.first.health()['checks']))
        since = len(churn.states)
        with churn.running() as await_writes, self.during_backup():
            await_writes(50)
            silent.thaw()
            await_writes(50)
        with self.rehearsal() as stage:
            churn.check_restored(stage.client(), since)
        self.rack.in_service()
        self.rest()

    def kill(self):
        """The proxy dies during a backup. Another one makes the backup, and releases what the first has held"""
        churn = Churn([self.first.client()], 'orphaned', self.rng, 20)
        with self.during_backup(succeeds=False) as sender:
            worker, = (machine for machine in self.rack.machines if machine.address == sender)
            others = self.rack.others(worker)
            erased = self.total('row_kept_erased', others)
            for name in list(churn.states[-1])[:10]:
                churn.write('DELETE', name, None)
            worker.kill()
        others[0].command('protect', 'now')
        check(self.total('row_kept_erased', others) >= erased + 10)
        with self.rehearsal() as stage:
            churn.check_restored(stage.client(), len(churn.states))


def main():
    enclose()
    print(f'# SEED={SEED}')
    report = Report()
    rack = Rack(drives=1, policies='replicated-3', settings={'gc-grace': '1s', 'shard-rows': 100}, logs='bucket-cut')
    rack.machines[1].shift_clock(20)
    rack.machines[2].shift_clock(-20)
    with rack, tempfile.TemporaryDirectory() as folder:
        drill = Drill(rack, folder)
        for case in drill.prune, drill.churn, drill.freeze, drill.kill:
            with report.test(case.__doc__, essential=True):
                case()
    report.exit()


main()
