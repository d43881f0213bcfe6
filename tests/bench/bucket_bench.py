#!/usr/bin/env tests/python
"""A large bucket on three nodes with the default settings is filled, listed, emptied and deleted through S3.

    tools/isolate tests/bench/bucket_bench.py [random] [ascending] [merges]

  random, ascending   the order of the names; each gets a new cluster
  merges              also purge the tombstones, so that the shards merge. That takes long, so use few objects
  OBJECTS             in the environment: how many objects (10000000)
  OBJECT_BYTES        in the environment: their size (64)
  SHARD_ROWS          in the environment: the setting shard-rows, for a trial with few objects

Prints one JSON line as each phase ends. Fails at the end if a request has failed. See docs/performance.md."""
import collections
import concurrent.futures
import http.client
import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

from light_s3 import Bucket
from sharding import await_sharding, count_moves, total
from systems import Cluster, Lab, check

Line = dict[str, Any]
ORDERS = ('random', 'ascending')
OBJECTS = int(os.environ.get('OBJECTS', '10000000'))
OBJECT_BYTES = int(os.environ.get('OBJECT_BYTES', '64'))
SETTINGS = {'shard-rows': os.environ['SHARD_ROWS']} if os.environ.get('SHARD_ROWS') else {}
DISK_BYTES = 3 * OBJECT_BYTES + 2048   # For each object.
PAGE, TENTHS, WRITERS, DELETERS = 1000, 10, 64, 16
KEPT = range(OBJECTS - PAGE, OBJECTS)   # These are deleted last.
PROBE_PAUSE_S, WINDOW_S = 0.1, 0.5
SCATTER_FACTOR = 6180339887   # As `ringstack bench --scatter`.
FAILURES = (AssertionError, OSError, http.client.HTTPException)


def name_of(order: str, number: int) -> str:
    return f'o{number * SCATTER_FACTOR % 10 ** 10 if order == "random" else number:010}'


class Probe(threading.Thread):
    """A second client. It overwrites an object, reads it, and lists the page behind it.

    A window of its requests counts as 'during' if a split or merge ran at any time in that window."""

    def __init__(self, system: Cluster, order: str, numbers: range) -> None:
        super().__init__(daemon=True)
        self.system, self.order, self.bucket = system, order, Bucket(system)
        self.numbers = numbers   # Objects that exist, and that nobody deletes.
        self.lock, self.stopping = threading.Lock(), threading.Event()
        self.ms: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
        self.errors: list[str] = []
        self.is_complete = False
        self.start()

    def choose_from(self, numbers: range) -> None:
        with self.lock:
            self.numbers = numbers

    def request_each(self) -> Iterator[tuple[str, float]]:
        name = name_of(self.order, random.choice(self.numbers))
        requests: dict[str, Callable[[], object]] = {
            'put': lambda: self.bucket.call('PUT', '/' + name, bytes(OBJECT_BYTES)),
            'get': lambda: self.bucket.call('GET', '/' + name), 'page': lambda: self.bucket.list_page(name)}
        for kind, request in requests.items():
            began = time.monotonic()
            try:
                request()
            except FAILURES as error:
                self.errors.append(f'{kind}: {error}')
            yield kind, (time.monotonic() - began) * 1000

    def run(self) -> None:
        ended, _ = count_moves(self.system.machines)
        while not self.stopping.is_set():
            window: list[tuple[str, float]] = []
            end = time.monotonic() + WINDOW_S
            while time.monotonic() < end and not self.stopping.wait(PROBE_PAUSE_S):
                with self.lock:
                    window += self.request_each()
            before, (ended, begun) = ended, count_moves(self.system.machines)
            for kind, ms in window:
                self.ms[kind, 'during' if begun > before else 'without'].append(ms)
        self.is_complete = True

    def finish(self) -> Line:
        self.stopping.set()
        self.join()
        check(self.is_complete, 'the probe has died')
        latencies = {f'{kind}_{when}': {'requests': len(ms), 'p50_ms': round(statistics.median(ms), 2),
                                        'p99_ms': round(sorted(ms)[len(ms) * 99 // 100], 2),
                                        'max_ms': round(max(ms), 2)}
                     for (kind, when), ms in sorted(self.ms.items())}
        return {'errors': len(self.errors), 'first_error': min(self.errors[:1], default=None), **latencies}


def put_objects(system: Cluster, order: str, numbers: range) -> Line:
    done = subprocess.run(
        system.command('--op=put', f'--size={OBJECT_BYTES}', f'--start={numbers.start}', f'--count={len(numbers)}',
                       f'--concurrency={WRITERS}', '--no-create', *(['--scatter'] if order == 'random' else [])),
        capture_output=True, text=True)
    check(done.stdout, done)
    result = json.loads(done.stdout)
    return {'per_s': result['ops_per_s'], 'p99_ms': result['latency_ms']['p99'], 'max_ms': result['latency_ms']['max'],
            'errors': result['errors'], 'first_error': result.get('first_error')}


def delete_objects(system: Cluster, order: str, numbers: range) -> Line:
    errors: list[str] = []

    def delete_share(deleter: int) -> None:
        bucket = Bucket(system)
        for start in range(deleter * PAGE, len(numbers), DELETERS * PAGE):
            try:
                bucket.delete_all(name_of(order, number) for number in numbers[start:start + PAGE])
            except FAILURES as error:
                errors.append(str(error))

    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(DELETERS) as pool:
        list(pool.map(delete_share, range(DELETERS)))
    return {'per_s': round(len(numbers) / (time.monotonic() - began)), 'errors': len(errors),
            'first_error': min(errors[:1], default=None)}


def cut_into_tenths(numbers: range) -> list[range]:
    return [numbers[len(numbers) * tenth // TENTHS:len(numbers) * (tenth + 1) // TENTHS] for tenth in range(TENTHS)]


def count_shards(system: Cluster) -> int:
    return 1 + total(system.machines, 'gc_pieces_split') - total(system.machines, 'gc_pieces_joined')


def settle(system: Cluster, order: str, numbers: range) -> Line:
    probe = Probe(system, order, numbers)
    return {'seconds': await_sharding(system.machines), 'shards': count_shards(system), **probe.finish()}


def fill(system: Cluster, order: str) -> Iterator[Line]:
    yield {'phase': 'first page', **put_objects(system, order, range(PAGE))}
    probe = Probe(system, order, range(PAGE))
    for tenth, numbers in enumerate(cut_into_tenths(range(PAGE, OBJECTS))):
        yield {'phase': 'fill', 'tenth': tenth, 'objects': numbers.stop, **put_objects(system, order, numbers),
               'shards': count_shards(system)}
        probe.choose_from(range(numbers.stop))
    yield {'phase': 'beside the fill', **probe.finish()}
    yield {'phase': 'splits', **settle(system, order, range(OBJECTS))}


def list_all(system: Cluster) -> Line:
    bucket, names, last = Bucket(system), 0, b''
    rows, began = total(system.machines, 'row_scan_rows'), time.monotonic()
    while page := bucket.list_page(last.decode()):
        check(page[0] > last, page[0])
        names, last = names + len(page), page[-1]
    return {'phase': 'list', 'names': names, 'per_s': round(names / (time.monotonic() - began)),
            'rows_per_name': round((total(system.machines, 'row_scan_rows') - rows) / names, 2),
            'errors': int(names != OBJECTS)}


def measure_page(system: Cluster) -> Line:
    """The rows are the fewest of five pages, because background work reads rows too."""
    bucket, rows, ms = Bucket(system), [], []
    for _ in range(5):
        before, began = total(system.machines, 'row_scan_rows'), time.monotonic()
        names = len(bucket.list_page())
        ms.append((time.monotonic() - began) * 1000)
        rows.append(total(system.machines, 'row_scan_rows') - before)
    return {'names': names, 'rows': min(rows), 'max_ms': round(max(ms), 1)}


def empty(system: Cluster, order: str) -> Iterator[Line]:
    probe = Probe(system, order, KEPT)
    for tenth, numbers in enumerate(cut_into_tenths(range(KEPT.start))):
        probe.choose_from(range(numbers.stop, OBJECTS))
        yield {'phase': 'empty', 'tenth': tenth, 'objects': OBJECTS - numbers.stop,
               **delete_objects(system, order, numbers), 'shards': count_shards(system)}
    yield {'phase': 'beside the deletes', **probe.finish()}
    yield {'phase': 'last page', **measure_page(system)}
    yield {'phase': 'last deletes', **delete_objects(system, order, KEPT)}
    yield {'phase': 'empty page', **measure_page(system)}


def merge(system: Cluster, order: str) -> Iterator[Line]:
    """Shards merge once their tombstones are purged. The nodes restart with a shorter wait for that than an hour."""
    yield {'phase': 'objects for the probe', **put_objects(system, order, KEPT)}
    shards = count_shards(system)
    with mock.patch.dict(os.environ, RINGSTACK_TIMERS='purge-age=1'):
        system.restart()
    line = settle(system, order, KEPT)
    yield {'phase': 'merges', **line, 'shards': shards - 1 + line['shards']}


def delete_bucket(system: Cluster) -> Line:
    bucket = Bucket(system)
    while page := bucket.list_page():
        bucket.delete_all(key.decode() for key in page)
    began = time.monotonic()
    bucket.call('DELETE')
    return {'phase': 'delete bucket', 'ms': round((time.monotonic() - began) * 1000, 1)}


def run_phases(order: str, merges: bool) -> Iterator[Line]:
    with Lab() as lab:
        system = Cluster(lab, policy='replicated-3', settings=SETTINGS)
        Bucket(system).delete_all(name_of('ascending', number) for number in range(100))   # Of await_writes().
        yield from fill(system, order)
        yield list_all(system)
        yield from empty(system, order)
        if merges:
            yield from merge(system, order)
        yield delete_bucket(system)


def main() -> None:
    words, errors = sys.argv[1:], 0
    if set(words) - {*ORDERS, 'merges'}:
        sys.exit(__doc__)
    if OBJECTS < TENTHS * PAGE:
        sys.exit(f'OBJECTS must be at least {TENTHS * PAGE}')
    if DISK_BYTES * OBJECTS > shutil.disk_usage(tempfile.gettempdir()).free:
        sys.exit(f'{tempfile.gettempdir()} needs {DISK_BYTES * OBJECTS / 1e9:.0f} GB free; lower OBJECTS')
    for order in [word for word in words if word in ORDERS] or ORDERS:
        for line in run_phases(order, 'merges' in words):
            errors += line.get('errors', 0)
            print(json.dumps({'order': order, **{k: v for k, v in line.items() if v is not None}}), flush=True)
    sys.exit(f'{errors} requests have failed' if errors else None)


main()
