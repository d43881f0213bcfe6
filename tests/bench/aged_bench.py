#!/usr/bin/env tests/python
"""Random 64 KiB overwrites of an aged volume on three nodes that are 80% full, against those of a fresh volume.

    DRIVE_MIB=1024 tests/bench/aged_bench.py [POLICY...]

The drives are in memory, so that they can be small. The aged volume is overwritten five times, with a snapshot
after each twentieth, of which two are kept. The writes go on during the snapshots, as a guest's do. The last pass is
measured. Prints one JSON line a policy."""
import concurrent.futures
import json
import os
import re
import subprocess
import sys
import time

from testkit.aged_volume import export_name
from testkit.cinder import Api
from testkit.cloud import check
from testkit.lab import Lab
from testkit.nbd_client import Disk
from testkit.small_drives import MIB, data_file_bytes, free_bytes, metrics

RAW_PER_BYTE = {'replicated-3': 3, 'ec-4-2': 1.5}
DRIVE_MIB, PASSES, PARTS, KEPT, FULL = int(os.environ.get('DRIVE_MIB', '1024')), 5, 20, 2, 0.8
RESERVE_MIB, JOURNALS_MIB = min(max(DRIVE_MIB / 20, 32), 256), 32   # A new drive's journals still grow by so much.
POLL_S, LAG_PARTS, COPIED = 0.25, 3, 'disk_blocks_bundled|disk_blocks_moved'


def fio(uri, size_mib, mib, pattern, block):
    """Returns the seconds that it took, and those of the longest write."""
    out = subprocess.run(
        ['fio', '--name=aged', '--ioengine=nbd', '--uri=' + uri, '--rw=' + pattern, '--bs=' + block, '--iodepth=8',
         '--size=%dm' % size_mib, '--io_size=%dm' % mib, '--randrepeat=0', '--norandommap',
         '--output-format=json'],
        stdout=subprocess.PIPE, text=True, check=True).stdout
    done = json.loads(out[out.index('{'):])['jobs'][0]['write']
    return done['runtime'] / 1000, done['lat_ns']['max'] / 1e9


def total(machine, counters):
    return sum(map(int, re.findall(rf'^ringstack_(?:{counters})_total (\d+)$', metrics(machine.base), re.M)))


def overwrite(machine, uri, size_mib, rotate):
    """Writes all passes in one run, and calls rotate() after each part.
    Returns the time, the blocks copied and the bytes written at the end of each part, and the longest write."""
    part, began, ends = size_mib // PARTS * MIB, total(machine, 'nbd_written_bytes'), []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(fio, uri, size_mib, PASSES * PARTS * part // MIB, 'randwrite', '64k')
        for due in range(part, PASSES * PARTS * part + 1, part):
            while (written := total(machine, 'nbd_written_bytes') - began) < due and not job.done():
                time.sleep(POLL_S)
            check(written < due + LAG_PARTS * part, 'the snapshots lag behind the writes')
            ends.append((time.monotonic(), total(machine, COPIED), written))
            rotate()
    return ends, job.result()[1]


def measure(lab, policy):
    machines = [lab.machine('node%d' % n, DRIVE_MIB, DRIVE_MIB) for n in range(3)]
    lab.form(machines, '--policies', policy, roles='control storage proxy')
    first, drives = machines[0], [drive for machine in machines for drive in machine.drives]
    api = Api(first, password=lab.password)
    capacity_mib = sum(free_bytes(drive) / MIB - RESERVE_MIB - JOURNALS_MIB for drive in drives) / RAW_PER_BYTE[policy]
    size_mib = int(FULL * capacity_mib / (1 + KEPT / PARTS))   # The snapshots' blocks count as needed too.
    volume = api.volume(size=size_mib // 1024 + 1)['id']
    uri = 'nbd+unix:///%s?socket=%s/nbd.sock' % (volume, first.data)
    kept, stored = [], []

    def rotate():
        if len(kept) == KEPT:
            api.delete('/snapshots/' + kept.pop(0))
        kept.append(api.snapshot(volume, force=True)['id'])
        stored.append(sum(map(data_file_bytes, drives)) / RAW_PER_BYTE[policy] / MIB)
    with Disk(first.base + 9, export_name(api, volume)):   # The volume stays open between the runs of fio.
        fresh_s, _ = fio(uri, size_mib, size_mib // 4, 'randwrite', '64k')
        fio(uri, size_mib, size_mib, 'write', '1m')
        ends, longest = overwrite(first, uri, size_mib, rotate)
    seconds, copied, written = (last - before for last, before in zip(ends[-1], ends[-1 - PARTS]))
    fresh, aged = size_mib // 4 / fresh_s, written / MIB / seconds
    return {'policy': policy, 'volume_mib': size_mib, 'fresh_mib_s': round(fresh, 1), 'aged_mib_s': round(aged, 1),
            'ratio': round(aged / fresh, 2), 'longest_write_s': round(longest, 2),
            'segment_bytes_per_byte': round(1 + copied * 4096 / written, 2),
            'stored_per_volume_byte': round(max(stored[-PARTS:]) / size_mib, 2),
            'drive_was_full': any('event=device.full' in machine.log() for machine in machines)}


for name in sys.argv[1:] or RAW_PER_BYTE:
    with Lab() as running:
        print(json.dumps(measure(running, name)), flush=True)
