#!/usr/bin/env tests/python
"""Space returns: on full drives after even deletes, after a rebalance, and after a volume is overwritten."""
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

from testkit import recycle_bin
from testkit.cinder import Api
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.nbd_client import Disk
from testkit.small_drives import (MIB, command, container, data_file_bytes, dev_drives, each, fill, free_bytes,
                                  on_small_drives, private_mounts, put, verify)

SIZE = 256 * 1024


def fill_with_objects(cloud, prefix):
    stored = []
    for batch in range(1000):
        names = ['/c/%s%d-%d' % (prefix, batch, i) for i in range(40)]
        statuses = put(cloud, names, SIZE)
        check(set(statuses) <= {201, 503, 507, 0}, statuses)   # 503: only some replicas of its row were full.
        stored += [name for name, status in zip(names, statuses) if status == 201]
        if 201 not in statuses:
            return stored
    raise AssertionError('the drives do not fill up')


def delete_and_await_space(cloud, drives, stored, overhead):
    """Deletes three of every five objects; returns the others."""
    before = sum(map(data_file_bytes, drives))
    gone = [name for i, name in enumerate(stored) if i % 5 < 3]
    check(set(each(cloud, lambda client, name: client.call('DELETE', name)[0], gone)) == {204})
    began, deleted = time.monotonic(), len(gone) * SIZE * overhead
    until('80% of the deleted bytes return', lambda: before - sum(map(data_file_bytes, drives)) >= 0.8 * deleted, 600)
    print('# 80%% of %d MiB returned after %.0f s' % (deleted / MIB, time.monotonic() - began))
    return sorted(set(stored) - set(gone))


def refill(cloud, count):
    """Each drive compacts at its own time, and a writer may fill one that has not finished."""
    stored = []

    def fill_more():
        stored.extend(fill_with_objects(cloud, 'again%d-' % len(stored)))
        return len(stored) > count
    until('the space can be used again', fill_more, 120, pause=2)


def full_drives(policy, overhead, kind, to_the_last_byte):
    cloud = Cloud()
    drives = dev_drives(cloud)
    with on_small_drives(cloud, drives, 192, kind):
        container(cloud, 'c', policy)
        stored = fill_with_objects(cloud, 'first')
        check(min(map(free_bytes, drives)) > 8 * MIB, 'writers leave half of the reserve')
        if to_the_last_byte:
            cloud.process.kill()
            for drive in drives:
                fill(drive)
            cloud.start()
        kept = delete_and_await_space(cloud, drives, stored, overhead)
        cloud.process.kill()
        cloud.start()
        verify(cloud, kept, SIZE)
        refill(cloud, len(stored) // 3)


def full_drives_replicated():
    full_drives('replicated-3', 3, 'ext4', False)


def full_drives_on_btrfs():
    """Judged by the file system's free space: Btrfs counts a hole as free in a file while it still keeps the extent."""
    cloud = Cloud('--drives', '3')
    drives = dev_drives(cloud, 3)
    with on_small_drives(cloud, drives, 320, 'btrfs'):
        container(cloud, 'c', 'replicated-3')
        stored = fill_with_objects(cloud, 'first')
        before = sum(map(free_bytes, drives))
        kept = delete_and_await_space(cloud, drives, stored, 3)
        deleted = (len(stored) - len(kept)) * SIZE * 3
        until('Btrfs has half of the deleted bytes', lambda: sum(map(free_bytes, drives)) - before > deleted / 2, 120)
        verify(cloud, kept, SIZE)
        check(len(fill_with_objects(cloud, 'second')) > len(stored) // 5, 'the space can be used again')


def no_byte_free_erasure_coded():
    full_drives('ec-4-2', 1.5, 'tmpfs', True)


def full_of_small_objects():
    cloud, size, stored = Cloud('--drives', '3'), 16000, []
    drives = dev_drives(cloud, 3)
    with on_small_drives(cloud, drives, 160):
        container(cloud, 'c', 'replicated-3')
        empty = sum(map(free_bytes, drives))
        refused, rng = 0, random.Random(1)
        while refused < 3:   # The index takes and returns space as it compacts itself.
            names = ['/c/%016x' % rng.getrandbits(64) for _ in range(500)]
            statuses = put(cloud, names, size)
            stored += [name for name, status in zip(names, statuses) if status == 201]
            refused += 507 in statuses
        gone = [name for i, name in enumerate(stored) if i % 5 < 3]
        check(set(each(cloud, lambda client, name: client.call('DELETE', name)[0], gone)) == {204})
        began, journals = time.monotonic(), 3 * 16 * MIB
        allowed = (len(stored) - 0.8 * len(gone)) * size * 3 + journals
        until('80% of the deleted bytes return', lambda: empty - sum(map(free_bytes, drives)) <= allowed, 600)
        print('# 80%% of %d MiB returned after %.0f s' % (len(gone) * size * 3 / MIB, time.monotonic() - began))
        check('device.failed' not in cloud.log())
        verify(cloud, sorted(set(stored) - set(gone)), size)


def filled_by_another_program():
    cloud = Cloud('--drives', '3')
    drives = dev_drives(cloud, 3)
    with on_small_drives(cloud, drives, 160):
        container(cloud, 'c', 'replicated-3')
        stored = []
        for turn in range(3):
            names = ['/c/%d-%d' % (turn, i) for i in range(600)]
            with ThreadPoolExecutor(1) as pool:
                writing = pool.submit(put, cloud, names, 16000)
                while not wait([writing], 0.02).done:
                    fill(drives[0])
            check(set(writing.result()) == {201})
            stored += names
            os.unlink(drives[0] + '/filler')
        check('device.failed' not in cloud.log())
        cloud.process.kill()
        cloud.start()
        verify(cloud, stored, 16000)


def after_a_rebalance():
    cloud = Cloud()
    drives = dev_drives(cloud, 8)
    with on_small_drives(cloud, drives, 192):
        container(cloud, 'c', 'replicated-3')
        stored = fill_with_objects(cloud, 'first')
        before = sum(map(data_file_bytes, drives[:6]))
        cloud.process.stop()
        cloud.process.args += ['--drives', '8']
        cloud.start()
        command(cloud, 'ring', 'add', '6', '7')
        command(cloud, 'ring', 'apply')
        until('80% of the moved quarter is freed', lambda: sum(map(data_file_bytes, drives[:6])) < 0.8 * before, 600)
        verify(cloud, delete_and_await_space(cloud, drives, stored, 3), SIZE)


def volume_deleted_from_full_drives():
    cloud = Cloud()
    drives = dev_drives(cloud)
    with on_small_drives(cloud, drives, 192):
        api = Api(cloud)
        recycle_bin.turn_off(cloud)
        volume = api.volume()['id']
        with Disk(cloud.base + 9, volume) as disk:
            for i in range(32):
                disk.write(i * 4 * MIB, payload(i, 4 * MIB))
        container(cloud, 'c', 'replicated-3')
        fill_with_objects(cloud, 'rest')
        before = sum(map(data_file_bytes, drives))
        api.delete('/volumes/' + volume)
        until('80% of it returns', lambda: before - sum(map(data_file_bytes, drives)) >= 0.8 * 3 * 128 * MIB, 600)


def overwritten_volume(piece, shuffled, detach):
    size = 512 * MIB
    with Cloud('--policy', 'ec-4-2') as cloud:
        def used():
            return sum(os.stat(os.path.join(top, name)).st_blocks * 512
                       for drive in dev_drives(cloud) for top, _, files in os.walk(drive) for name in files)

        def at_rest():
            try:
                return used() <= 1.5 * size * 1.5
            except FileNotFoundError:   # Compaction removed it meanwhile.
                return False
        volume, data, rng = Api(cloud).volume()['id'], payload(1, 2 * piece), random.Random(1)
        latest = {}
        with Disk(cloud.base + 9, volume) as disk:
            for turn in range(6):
                for i in range(size // piece):
                    at = (rng.randrange(size // piece) if shuffled and turn else i) * piece
                    latest[at] = rng.randrange(piece)
                    disk.write(at, data[latest[at]:latest[at] + piece])
            if not detach:
                until('at most 1.5 times the ideal', at_rest, 600)
        until('at most 1.5 times the ideal', at_rest, 600)
        with Disk(cloud.base + 9, volume) as disk:
            for at, start in latest.items():
                check(disk.read(at, piece) == data[start:start + piece], 'the contents at %d' % at)
        print('# %d MiB on the drives for an ideal of %d' % (used() / MIB, size * 1.5 / MIB))


def volume_overwritten_in_order():
    overwritten_volume(4 * MIB, False, True)


def volume_overwritten_at_random():
    overwritten_volume(128 * 1024, True, False)


def volume_overwritten_at_random_and_detached():
    overwritten_volume(128 * 1024, True, True)


def main():
    private_mounts()
    report = Report()
    for test in (full_drives_replicated, full_drives_on_btrfs, no_byte_free_erasure_coded, full_of_small_objects,
                 filled_by_another_program, after_a_rebalance, volume_deleted_from_full_drives,
                 volume_overwritten_in_order, volume_overwritten_at_random, volume_overwritten_at_random_and_detached):
        if len(sys.argv) == 1 or test.__name__ in sys.argv:
            with report.test('drive_space__' + test.__name__):
                test()
    report.exit()


main()
