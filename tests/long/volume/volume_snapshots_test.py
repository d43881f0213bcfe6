#!/usr/bin/env tests/python
"""A sparse volume of 16 TiB with 500 snapshots on three nodes: counts its work, and shows its times."""
import contextlib
import os
import random
import re
import sys
import time

from testkit import members
from testkit.aged_volume import BLOCK, block_bytes, export_name
from testkit.cinder import Api
from testkit.cloud import Report, check, until
from testkit.lab import Lab, all_in_service
from testkit.nbd_client import Disk
from testkit.small_drives import metrics

GIB = 1 << 30
SIZE, TRIM_BYTES, DEPTH = 16384 * GIB, 2 * GIB, 128
SNAPSHOTS, WRITES = int(sys.argv[1]) if sys.argv[1:] else 500, 4
QUIET_S = 25   # Two passes over the closed disks, and two of an open disk's periods.
WORK = ('disk_scans', 'disk_passages_read', 'disk_nodes_read', 'disk_leaves_scanned', 'disk_checkpoints',
        'disk_segments_cleared', 'disk_maintenances', 'disk_log_batches')


class Site:
    def __init__(self, lab):
        self.machines = [lab.machine('node%d' % n, 1024, 1024) for n in range(3)]
        lab.form(self.machines, '--policies', 'ec-4-2', roles='control storage proxy')
        self.api, self.times = Api(self.machines[0], password=lab.password), {}
        self.api.ok(200, 'PUT', '/os-quota-sets/' + self.api.project, {'quota_set': {'snapshots': -1, 'gigabytes': -1}})

    @contextlib.contextmanager
    def timed(self, what):
        began = time.monotonic()
        yield
        self.times.setdefault(what, []).append(time.monotonic() - began)

    @contextlib.contextmanager
    def opened(self, name):
        with self.timed('open'):
            disk = Disk(self.machines[0].base + 9, name)
        yield disk
        with self.timed('close'):
            disk.__exit__()

    def work(self):
        text = ''.join(metrics(machine.base) for machine in self.machines)
        return {name: sum(map(int, re.findall(r'^ringstack_%s(?:_total)? (\d+)$' % name, text, re.M))) for name in WORK}

    def cpu_seconds(self):
        ticks = 0
        for machine in self.machines:
            with open('/proc/%d/stat' % machine.process.process.pid) as stat:
                ticks += sum(map(int, stat.read().rsplit(')')[-1].split()[11:13]))
        return ticks / os.sysconf('SC_CLK_TCK')

    @contextlib.contextmanager
    def counted(self, what):
        """Counts the work until it has ended."""
        before, cpu, began = self.work(), self.cpu_seconds(), time.monotonic()
        yield
        last, since = before, time.monotonic()

        def is_quiet():
            nonlocal last, since
            time.sleep(1)
            now = self.work()
            if now != last:
                last, since = now, time.monotonic()
            return time.monotonic() - since > QUIET_S
        until('the work ends', is_quiet, 180)
        work = {name: last[name] - before[name] for name in WORK}
        print('# %s: %.1f s of CPU in %.0f s, %s' % (what, self.cpu_seconds() - cpu, time.monotonic() - began, work))
        passes = work['disk_scans'] + work['disk_maintenances'] + 2
        check(work['disk_passages_read'] <= 2 * SNAPSHOTS * passes, work)
        check(work['disk_leaves_scanned'] <= 4 * SNAPSHOTS * WRITES * passes, work)


def discard_all(site, name):
    """A request has a length of 32 bits, so a client sends many at once."""
    with site.opened(name) as disk, site.timed('discard all'):
        for first in range(0, SIZE, DEPTH * TRIM_BYTES):
            disk.trim_each(range(first, first + DEPTH * TRIM_BYTES, TRIM_BYTES), TRIM_BYTES)


def run(site):
    api, rng = site.api, random.Random(1)
    volume = api.volume(size=SIZE // GIB)['id']
    name = export_name(api, volume)
    blocks = rng.sample(range(SIZE // BLOCK), SNAPSHOTS * WRITES)
    versions, snapshots = {}, []
    with site.counted('snapshots'), site.opened(name) as disk:
        for version in range(1, SNAPSHOTS + 1):
            for block in rng.sample(blocks, WRITES):
                disk.write(block * BLOCK, block_bytes(block, version))
                versions[block] = version
            with site.timed('make a snapshot'):
                snapshots.append((api.snapshot(volume, force=True)['id'], dict(versions)))

    disk = Disk(site.machines[0].base + 9, name)
    disk.write(0, block_bytes(0, 1))
    site.machines[0].process.kill()
    disk.socket.close()
    members.wait(members.start(site.machines[0]))
    all_in_service(site.machines[0], 6)
    checkpoints = site.work()['disk_checkpoints']
    with site.counted('a crash, a discard and deletions'):
        discard_all(site, name)
        for index in range(SNAPSHOTS - 1, 0, -10):
            with site.timed('delete a snapshot'):
                api.delete('/snapshots/' + snapshots.pop(index)[0])
        with site.opened(name) as disk:
            check(disk.read(0, BLOCK) == bytes(BLOCK))
        until('the discard is in a checkpoint', lambda: site.work()['disk_checkpoints'] > checkpoints, 180)

    for snapshot, versions in rng.sample(snapshots, 3):
        with site.opened(export_name(api, api.volume(size=SIZE // GIB, snapshot_id=snapshot)['id'])) as disk:
            for block in blocks:
                check(disk.read(block * BLOCK, BLOCK) == block_bytes(block, versions.get(block, 0)), block)
    for what, times in site.times.items():
        print('# %s: median %.3f s, longest %.3f s' % (what, sorted(times)[len(times) // 2], max(times)))


report = Report()
with report.test('work follows the changes, and ends'), Lab() as running:
    run(Site(running))
report.exit()
