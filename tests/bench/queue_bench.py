#!/usr/bin/env tests/python
"""A bucket as a queue on three nodes, in turn with MinIO: put an object, list the first page, delete its first object.

    tools/isolate tests/bench/queue_bench.py

  OBJECTS   in the environment: how many objects have passed through Ringstack's queue for the last row (100000)

Prints one JSON line for each age of the queue. See docs/performance.md."""
import itertools
import os
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from light_s3 import Bucket
from method import alternate, run_rows
from sharding import total
from systems import Cluster, Lab, Minio, System, check

Line = dict[str, Any]
OBJECTS = int(os.environ.get('OBJECTS', '100000'))
AGES = OBJECTS // 50, OBJECTS
DEPTH, BATCH, TURN_S, BODY = 10, 1000, 0.5, bytes(64)


class Queue:
    def __init__(self, system: System) -> None:
        self.system, self.bucket, self.head = system, Bucket(system), 0
        self.bucket.delete_all(key.decode() for key in self.bucket.list_page())   # Of await_writes().
        for number in range(DEPTH):
            self.bucket.call('PUT', '/' + self.name_of(number), BODY)

    @staticmethod
    def name_of(number: int) -> str:
        return f'q{number:010}'

    def age(self, deleted: int) -> None:
        """Passes objects through in bulk, until so many were deleted."""
        if deleted <= self.head:
            return
        self.system.run('--op=put', '--prefix=q', f'--size={len(BODY)}', f'--start={self.head + DEPTH}',
                        f'--count={deleted - self.head}', '--concurrency=64')
        self.bucket.client.close()
        for start in range(self.head, deleted, BATCH):
            self.bucket.delete_all(map(self.name_of, range(start, min(start + BATCH, deleted))))
        self.head = deleted

    def cycle(self) -> None:
        self.bucket.call('PUT', '/' + self.name_of(self.head + DEPTH), BODY)
        page = self.bucket.list_page()
        check(len(page) == DEPTH + 1 and page[0].decode() == self.name_of(self.head), page)
        self.bucket.call('DELETE', '/' + self.name_of(self.head))
        self.head += 1

    def take_turn(self) -> Line:
        self.bucket.client.close()   # The server ends an idle connection.
        began = time.monotonic()
        for cycles in itertools.count(1):
            self.cycle()
            if time.monotonic() >= began + TURN_S:
                break
        return {'rate': cycles / (time.monotonic() - began), 'ops': cycles}


def count_rows(cluster: Cluster, queue: Queue) -> int:
    """The fewest of five cycles, because background work reads rows too."""
    def count_one() -> int:
        before = total(cluster.machines, 'row_scan_rows')
        queue.cycle()
        return total(cluster.machines, 'row_scan_rows') - before
    return min(count_one() for _ in range(5))


def rows() -> Iterator[Line]:
    def turn(name: str, _: int, meter: Callable[..., Line]) -> dict[str, Line]:
        return {'queue': meter(queues[name].system.pids(), queues[name].take_turn)}

    with Lab() as theirs, Lab() as ours:
        minio = Minio(theirs)   # Its ports are fixed, so it starts first.
        cluster = Cluster(ours)
        queues = {'ringstack': Queue(cluster), 'minio': Queue(minio)}
        for deleted in AGES:
            queues['ringstack'].age(deleted)   # MinIO keeps nothing of a deleted object.
            yield alternate(queues, turn)['queue'].line(f'queue after {deleted} deletions', deleted=deleted,
                                                        rows=count_rows(cluster, queues['ringstack']))


if sys.argv[1:]:
    sys.exit(__doc__)
run_rows(rows(), compared=False)
