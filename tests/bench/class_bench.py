#!/usr/bin/env tests/python
"""Device operations per request, with metadata on SSDs and data on hard disks.

Three machines have two drives of each class. Each is XFS on a loop device, whose requests the kernel counts.
Needs root: make all build/tests/cluster/faults.so && tools/isolate tests/bench/class_bench.py"""
import contextlib
import os
import time
from pathlib import Path

from testkit.cloud import check, payload, until
from testkit.hosts import address, enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack
from testkit.rack_data import MIB, NBD_PORT, POLICIES, make_places, new_volume

CLASSES = ('ssd', 'ssd', 'hdd', 'hdd')
OBJECTS = 64
REQUESTS = 1000
IDLE_S = 10
READS, WRITES = 0, 4   # Columns of a block device's stat file.


def drives(rack, name):
    return [path for machine in rack.machines for path, own in zip(machine.drives, CLASSES) if own == name]


def operations(rack):
    def count(path, column):
        device = os.stat(path).st_dev
        return int(Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat').read_text().split()[column])
    return [sum(count(path, column) for path in drives(rack, name))
            for name in ('hdd', 'ssd') for column in (READS, WRITES)]


def measure(rack, title, count, request):
    before, began = operations(rack), time.monotonic()
    for i in range(count):
        request(i)
    each = ''.join('%12.2f' % ((now - then) / count) for now, then in zip(operations(rack), before))
    print('%-32s%s%9.1f' % (title, each, time.monotonic() - began), flush=True)


def restart_cold(rack):
    for machine in rack.machines:
        machine.stop()
        for file in (file for path in machine.drives for file in Path(path).rglob('*') if file.is_file()):
            with file.open('rb') as opened:
                os.fsync(opened.fileno())
                os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        machine.start()
        rack.in_service()


def call(client, method, path, body=None):
    check((status := client.call(method, path, body)[0]) < 300, f'{method} {path}: {status}')


def run(rack):
    first = rack.machines[0]
    first.command('scrub', 'pause')
    for policy in POLICIES:
        first.command('cluster', 'bind', policy, 'hdd')
    until('all is on its class',
          lambda: all(ring['percent_on_class'] == 100 for ring in first.status()['drive_classes']['rings']))
    make_places(first)
    volume = new_volume(first)
    with contextlib.closing(first.client()) as client:
        for path in (f'/{policy}/{i}' for policy in POLICIES for i in range(OBJECTS)):
            call(client, 'PUT', path, payload(path, MIB))
    restart_cold(rack)

    print('%-32s%12s%12s%12s%12s%9s' % ('', 'hdd reads', 'hdd writes', 'ssd reads', 'ssd writes', 'seconds'))
    measure(rack, 'an idle second', IDLE_S, lambda _: time.sleep(1))
    with contextlib.closing(first.client()) as client:
        measure(rack, 'HEAD', REQUESTS, lambda i: call(client, 'HEAD', f'/ec-4-2/{i % OBJECTS}'))
        measure(rack, 'listing', REQUESTS, lambda _: call(client, 'GET', '/ec-4-2'))
        for policy in POLICIES:
            measure(rack, 'GET of 1 MiB, ' + policy, OBJECTS, lambda i: call(client, 'GET', f'/{policy}/{i}'))
    with Disk(NBD_PORT, volume, first.address) as disk:
        measure(rack, 'volume write of 4 KiB', REQUESTS, lambda i: disk.write(i * MIB, payload(i, 4096)))


enclose()
with Rack(drives=len(CLASSES), classes=CLASSES, xfs=True, drive_mib=2048, logs='class-bench',
          settings=[{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]) as formed:
    run(formed)
