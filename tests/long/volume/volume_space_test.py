#!/usr/bin/env tests/python
"""A volume's space follows its data: with snapshots and clones, on nearly full drives, and after 0.3 has filled them.

Space is what the file systems say. Arguments pick cases by name."""
import contextlib
import errno
import os
import re
import socket
import sys
import time

from testkit import older, recycle_bin
from testkit.aged_volume import BLOCK, AgedVolume, needed_bytes, verify
from testkit.cinder import Api
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.small_drives import (MIB, container, data_file_bytes, dev_drives, free_bytes, metrics,
                                  on_small_drives, private_mounts, put)

RAW_PER_BYTE = {'replicated-3': 3, 'ec-4-2': 1.5}
BUSY_CONSTANT, REST_CONSTANT = 64 * MIB, 8 * MIB


class Site:
    def __init__(self, cloud, policy):
        self.cloud, self.policy, self.drives, self.api = cloud, policy, dev_drives(cloud), Api(cloud)
        self.port = cloud.base + 9
        specs = {'ringstack:storage_policy': policy}
        self.api.ok(200, 'POST', '/types', {'volume_type': {'name': policy, 'extra_specs': specs}})

    def volume(self, mib):
        return AgedVolume(self.port, self.api.volume(size=mib // 1024 + 1, volume_type=self.policy)['id'], mib)

    def clone(self, snapshot, versions):
        clone = AgedVolume(self.port, self.api.volume(snapshot_id=snapshot)['id'], len(versions) * BLOCK // MIB)
        clone.versions, clone.version = list(versions), 1 << 32
        return clone

    def stored(self):
        return sum(map(data_file_bytes, self.drives)) / RAW_PER_BYTE[self.policy]

    def metric(self, name):
        return sum(map(int, re.findall(r'^ringstack_%s(?:_total)? (\d+)$' % name, metrics(self.cloud.base), re.M)))

    def await_rest(self, needed):
        began = time.monotonic()
        until('1.2 times the needed data', lambda: self.stored() <= 1.2 * needed + REST_CONSTANT, 120)
        print('# %.2f times the needed data after %.0f s' % (self.stored() / needed, time.monotonic() - began))

    def upgrade(self):
        self.cloud.process.kill()
        self.cloud.process.program = PROGRAM
        self.cloud.start()


@contextlib.contextmanager
def site_of(policy, mib, program=PROGRAM):
    cloud = Cloud('--no-compute', '--no-access-log')
    cloud.process.program = program
    with on_small_drives(cloud, dev_drives(cloud), mib):
        if program == PROGRAM:
            recycle_bin.turn_off(cloud)
        yield Site(cloud, policy)


def rotate(site, volume, rounds, each_round=lambda needed: None):
    """Returns the two snapshots that are left, with what they hold."""
    kept = []
    for _ in range(rounds):
        volume.overwrite(0.1, 16)
        kept.append((site.api.snapshot(volume.name, force=True)['id'], list(volume.versions)))
        each_round(needed_bytes(*(versions for _, versions in kept)))
        if len(kept) > 2:
            site.api.delete('/snapshots/' + kept.pop(0)[0])
    return kept


def verify_snapshots(site, kept):
    for snapshot, versions in kept:
        clone = site.clone(snapshot, versions)
        clone.verify()
        site.api.delete('/volumes/' + clone.name)


def rotating_snapshots():
    with site_of('replicated-3', 1024) as site:
        ratios = []

        def bounded(needed):
            ratios.append(site.stored() / needed)
            check(site.stored() <= 1.5 * needed + BUSY_CONSTANT, ratios)
        with site.volume(256) as volume:
            volume.fill()
            kept = rotate(site, volume, 60, bounded)
        print('# at most %.2f times the needed data' % max(ratios))
        site.await_rest(needed_bytes(*(versions for _, versions in kept)))
        volume.verify()
        verify_snapshots(site, kept)
        until('usage is reported', lambda: site.metric('disk_snapshot_bytes') > 16 * MIB, 60)


def clone_of_a_deleted_volume():
    with site_of('ec-4-2', 512) as site:
        with site.volume(256) as parent:
            parent.fill()
            parent.overwrite(0.5, 16)
            snapshot = site.api.snapshot(parent.name, force=True)['id']
            clone = site.clone(snapshot, parent.versions)
            parent.overwrite(0.5, 16)
        site.api.delete('/snapshots/' + snapshot)
        with clone:
            clone.overwrite(0.8, 16)
            site.await_rest(needed_bytes(parent.versions, clone.versions))
            parent.verify()
            site.api.delete('/volumes/' + parent.name)
            site.await_rest(needed_bytes(clone.versions))
            clone.verify()
        site.cloud.process.kill()
        site.cloud.start()
        clone.verify()


def nearly_full(policy):
    with site_of(policy, 512) as site:
        with site.volume(1) as first:   # It makes the drives start their journals.
            first.fill()
        capacity = (sum(map(free_bytes, site.drives)) - 6 * (32 + 32) * MIB) / RAW_PER_BYTE[policy]
        container(site.cloud, 'c', policy)
        with site.volume(int(0.85 * capacity / MIB)) as volume:
            volume.fill()
            began = time.monotonic()
            for turn in range(10):
                volume.overwrite(0.15, 64)
                check(put(site.cloud, ['/c/%d' % turn], 100000) == [201])
            print('# %.0f MiB/s, longest write %.2f s' % (
                1.5 * 0.85 * capacity / MIB / (time.monotonic() - began), volume.longest))
            check('device.full' not in site.cloud.log())
            volume.verify()


def nearly_full_replicated():
    nearly_full('replicated-3')


def nearly_full_erasure_coded():
    nearly_full('ec-4-2')


def write_until_refused(volume, first, kib):
    """Returns the first block of the write that was refused."""
    count = kib * 1024 // BLOCK
    for first in range(first, len(volume.versions), count):
        try:
            volume.write(first, count)
        except OSError as refusal:
            check(refusal.errno == errno.ENOSPC and volume.longest < 10, (refusal, volume.longest))
            return first
    raise AssertionError('the drives do not fill up')


def writes(volume, first):
    with contextlib.suppress(OSError):
        volume.write(first, 256)
        return True


def full(policy, kib):
    with site_of(policy, 256) as site:
        with site.volume(64) as other:
            other.fill()
            snapshot = site.api.snapshot(other.name, force=True)['id']
            other.fill()
        with site.volume(1024) as volume:
            end = write_until_refused(volume, 0, kib)
            volume.verify()
        check(site.cloud.process.stop() == 0)
        site.cloud.start()
        other.verify()
        with volume:
            site.api.delete('/snapshots/' + snapshot)
            until('writes resume after a snapshot is deleted', lambda: writes(volume, end), 60)
            end = write_until_refused(volume, end, kib)
            volume.trim(0, 32 * MIB // BLOCK)
            until('writes resume after a discard', lambda: writes(volume, end), 30)
            volume.verify()


def full_of_small_writes():
    full('replicated-3', 64)


def full_of_large_writes():
    full('ec-4-2', 16 * 1024)


def filled_by_objects():
    with site_of('ec-4-2', 256) as site, site.volume(256) as volume:
        volume.fill()
        volume.overwrite(0.05, 16)
        container(site.cloud, 'c', 'ec-4-2')
        batch = 0
        while 201 in put(site.cloud, ['/c/%d-%d' % (batch, i) for i in range(16)], MIB):
            batch += 1
        for first in range(0, len(volume.versions), 32):   # No segment becomes empty.
            volume.trim(first, 16)
        until('writes resume', lambda: writes(volume, 0), 60)
        volume.verify()


def deletions_end_the_refusals():
    """Volumes are refused before any drive counts as full."""
    with site_of('ec-4-2', 256) as site:
        container(site.cloud, 'c', 'ec-4-2')
        objects = ['/c/%d' % i for i in range(16)]
        check(set(put(site.cloud, objects, 4 * MIB)) == {201})
        with site.volume(64) as other:
            other.fill()
        with site.volume(1024) as volume:
            write_until_refused(volume, 0, 1024)
            stored = site.stored()
            site.api.delete('/volumes/' + other.name)
            until("a deleted volume's space returns", lambda: site.stored() < stored - 56 * MIB, 60)
            write_until_refused(volume, volume.versions.index(0), 1024)
            stored = site.stored()
            for path in objects:
                check(site.cloud.client().call('DELETE', path)[0] == 204)
            until("deleted objects' space returns", lambda: site.stored() < stored - 56 * MIB, 60)
            until('writes resume', lambda: writes(volume, 0), 30)


def take_the_last_bytes(drive):
    """Returns whether only the released ballast is left."""
    left = 7 * MIB if os.path.getsize(os.path.join(drive, 'ballast')) < MIB else 0
    with open(os.path.join(drive, 'foreign'), 'ab') as file, contextlib.suppress(OSError):   # The node writes too.
        os.posix_fallocate(file.fileno(), file.tell(), free_bytes(drive) - left)
    return left and free_bytes(drive) <= left


def no_byte_left(free_space):
    with site_of('ec-4-2', 256) as site:
        with site.volume(256) as large:
            large.fill()
        with site.volume(8) as volume:
            volume.fill()
            until('no space is preallocated', lambda: site.stored() < 1.025 * 264 * MIB, 60)
            until('the drives are exhausted', lambda: all([take_the_last_bytes(drive) for drive in site.drives]), 30)
            free_space(site, large)
            until('the space returns', lambda: site.stored() < 48 * MIB, 90)
            until('writes resume', lambda: writes(volume, 0), 60)
            volume.verify()


def deletion_with_no_byte_left():
    no_byte_left(lambda site, volume: site.api.delete('/volumes/' + volume.name))


def discard_with_no_byte_left():
    def discard(_, volume):
        with volume:
            volume.trim(0, len(volume.versions))
    no_byte_left(discard)


def scattered_volume_is_put_in_order():
    with site_of('ec-4-2', 512) as site:
        def reads_per_mib():
            before = site.metric('blob_fetches')
            volume.verify()
            return (site.metric('blob_fetches') - before) / 128
        with site.volume(128) as volume:
            volume.fill()
            volume.overwrite(0.5, 4)
        check(reads_per_mib() > 100)
        until('the detached volume is rewritten', lambda: site.metric('disk_blocks_defragmented') >= 128 * 256, 120)
        site.await_rest(128 * MIB)
        check(0 < reads_per_mib() <= 16)


def quiet_database():
    with Cloud('--no-compute', '--no-access-log') as cloud:
        site, writes_made = Site(cloud, 'replicated-3'), 2000
        with site.volume(128) as volume:
            volume.fill()
            before = site.metric('disk_drive_write_bytes')
            for _ in range(writes_made):
                volume.write(volume.rng.randrange(len(volume.versions)), 1)
                time.sleep(0.02)   # So slow a guest counts as at rest.
        times = (site.metric('disk_drive_write_bytes') - before) / (writes_made * BLOCK)
        print('# %.1f bytes written for each byte of the guest' % times)
        check(2 <= times <= 8)
        volume.verify()


def bloated_by_release_0_3():
    with site_of('replicated-3', 1024, older.build('6ceb09c3')) as site:
        with site.volume(128) as volume:
            volume.fill()
            kept = rotate(site, volume, 30)
        needed = needed_bytes(*(versions for _, versions in kept))
        check(site.stored() > 2.5 * needed)
        site.upgrade()
        site.await_rest(needed)
        verify_snapshots(site, kept)


def wedge(site, volume, work):
    volume.__enter__()
    for connection in volume.connections:
        connection.socket.settimeout(15)
    with contextlib.suppress(socket.timeout):
        work()
        check(False, '0.3 answered every write')
    site.upgrade()
    volume.longest = 0


def wedged_by_overwrites_in_release_0_3():
    with site_of('ec-4-2', 320, older.build('6ceb09c3')) as site:
        volume = site.volume(720)   # 56% of the drives, and 85% of what their reserves and journals leave.
        wedge(site, volume, lambda: [volume.fill()] + [volume.overwrite(1, 64) for _ in range(3)])
        site.await_rest(720 * MIB)
        with volume:
            volume.overwrite(0.5, 64)
        verify(site.port, volume.name, volume.versions)


def wedged_by_a_thin_volume_in_release_0_3():
    with site_of('replicated-3', 256, older.build('6ceb09c3')) as site:
        volume = site.volume(1024)
        wedge(site, volume, lambda: volume.write_all(range(0, len(volume.versions), 16), 16))
        volume.verify()
        with volume:
            volume.trim(0, 192 * MIB // BLOCK)
            until('writes resume', lambda: writes(volume, 0), 60)
        volume.verify()


private_mounts()
report = Report()
for case in (rotating_snapshots, clone_of_a_deleted_volume, nearly_full_replicated, nearly_full_erasure_coded,
             full_of_small_writes, full_of_large_writes, filled_by_objects, scattered_volume_is_put_in_order,
             quiet_database, deletions_end_the_refusals, deletion_with_no_byte_left, discard_with_no_byte_left,
             bloated_by_release_0_3, wedged_by_overwrites_in_release_0_3, wedged_by_a_thin_volume_in_release_0_3):
    if case.__name__ in sys.argv[1:] or len(sys.argv) == 1:
        with report.test(case.__name__.replace('_', ' ')):
            case()
report.exit()
