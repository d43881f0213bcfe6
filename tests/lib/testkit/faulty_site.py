"""A cloud whose clock a test moves, with a fake_s3.FakeS3 as its target 'far'."""
import contextlib
import email.utils
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time

from testkit import nova
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until, until_seen
from testkit.fake_s3 import KEYS, FakeS3
from testkit.hosts import FAULTS
from testkit.recovery import answer, command, points
from testkit.target_backups import TargetLab

SIZE = 64 * 1024  # Of the data in a volume.


class Clock:
    """The time of some clouds and of their target."""

    def __init__(self):
        self.file = tempfile.NamedTemporaryFile(prefix='ringstack-clock-', buffering=0)
        self.file.write(bytes(4096))
        self.offset = 0

    def now(self):
        return time.time() + self.offset

    def advance(self, seconds):
        self.offset += seconds
        os.pwrite(self.file.fileno(), struct.pack('q', int(self.offset * 10**9)), 0)


class FaultySite(TargetLab):
    def __init__(self, cloud, clock, s3):
        self.clock, self.s3 = clock, s3
        super().__init__(cloud, s3.url, KEYS)
        if cloud.process.program == PROGRAM:
            self.run('target', 'set', 'far', '--verify-every', '21d')
        self.api.ok(200, 'PUT', '/os-quota-sets/' + self.api.project, {'quota_set': {'backup_gigabytes': -1}})

    def login(self):
        super().login()
        self.nova = nova.Api(self.cloud)

    def await_time(self):
        def arrived():
            self.nova.call('GET', '//')
            return abs(email.utils.parsedate_to_datetime(self.nova.headers['Date']).timestamp() - self.clock.now()) < 60
        until('the cloud has the new time', arrived)

    def pass_time(self, seconds):
        self.clock.advance(seconds)
        self.await_time()
        self.login()

    def run(self, *words, status=0):
        done = subprocess.run([PROGRAM, *words, '--data', self.cloud.data], capture_output=True, text=True, timeout=300)
        check(status in (None, done.returncode), done)
        return done.stdout

    def warnings(self):
        found = {}
        for finding in json.loads(self.run('health', '--json', status=None))['checks']:
            found[finding['name']] = found.get(finding['name'], '') + finding['cause']
        return found

    def warns(self, name, wanted=True):
        return until_seen(f'health has {name}: {wanted}', self.warnings, lambda found: (name in found) == wanted,
                          seconds=60, pause=0.2).get(name)

    def status(self, backup):
        return self.show('/backups/' + backup['id'])['status']

    def schedule(self, volume, *rules):
        """It runs only when the test says so."""
        made = answer(self.nova, 'schedule', 'create', '--volume', volume['id'], '--target', 'far', '--every', '1d',
                      *rules)
        return answer(self.nova, 'schedule', 'set', made['id'], '--disable')['id']

    def state(self, schedule):
        return self.nova.ok(200, 'GET', '/backup-schedules/' + schedule)['schedule']

    def run_schedule(self, schedule):
        """Returns the new point, after the retention that follows it has begun."""
        point = answer(self.nova, 'schedule', 'run', schedule)
        until('the run is noted', lambda: not self.state(schedule)['running_point_id'])
        return point

    def points(self):
        return {point['id']: point for point in points(self.nova)}

    def contents(self, backup, size):
        volume = self.restore(backup)
        data = self.read(volume, size)
        self.api.delete('/volumes/' + volume['id'])
        return data

    def save_store(self):
        path = tempfile.mktemp(dir=self.cloud.dir)
        self.run('cluster', 'backup', path)
        return path

    def import_store(self, path):
        self.cloud.process.stop()
        self.run('cluster', 'restore', path, '--import', '--replace', '--reset-admin')
        self.cloud.start()
        self.login()

    def restore_store(self, path):
        self.cloud.process.kill()
        shutil.rmtree(os.path.join(self.cloud.data, 'control'))
        self.run('cluster', 'restore', path)
        self.cloud.start()
        self.login()


@contextlib.contextmanager
def faulty_site(clock, s3, program=None):
    cloud = Cloud('--no-compute', program=program)
    cloud.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': clock.file.name}
    with cloud:
        yield FaultySite(cloud, clock, s3)


def changed(site, volume, step):
    """Changes one block, and returns the volume's contents."""
    site.fill(volume, 4096, 4096 * step, seed=step + 100)
    return site.read(volume, SIZE)


def series(site, count):
    volume = site.filled(payload(1, SIZE))
    return volume, [(changed(site, volume, step), site.send(volume, incremental=step > 0)) for step in range(count)]


def first_part(vault, backup):
    part, = vault.current(f'{backup["id"]}/part-').values()
    return part


def flip(part):
    part.body = part.body[:500] + bytes([part.body[500] ^ 1]) + part.body[501:]


def tidy_up(site, s3):
    s3.outage = s3.refuse = s3.allowance = None
    s3.denied = set()
    s3.catch_up()
    for point in site.points().values():
        if point['protection']:
            site.run('protect', 'erase', '--id', point['id'], '--yes')
        else:
            command(site.nova, 'backup', 'delete', point['id'])
    until('the points are gone', lambda: not site.points())
    for backup in site.api.ok(200, 'GET', '/backups')['backups']:
        site.api.delete('/backups/' + backup['id'])


def run_cases(*tests):
    """Each gets an empty bucket. An argument of the program picks those that have it in their names."""
    report, clock = Report(), Clock()
    s3 = FakeS3(clock.now)
    s3.make('vault')
    with faulty_site(clock, s3) as site:
        for test in tests:
            if all(word in test.__name__ for word in sys.argv[1:]):
                tidy_up(site, s3)
                with report.test(test.__doc__):
                    test(site, s3, s3.make('vault'))
    report.exit()
