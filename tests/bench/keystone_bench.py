#!/usr/bin/env tests/python
"""The time of the Keystone calls with which Tempest makes and removes a tenant, beside a synced write to the same disk.

Prints one JSON line for each call, and fails if a median reaches 10 ms."""
import contextlib
import json
import os
import statistics
import sys
import tempfile
import time

from testkit.cloud import Cloud
from testkit.keystone import dynamic_credentials

ROUNDS, LIMIT_MS = 100, 10


def main():
    took = {}

    @contextlib.contextmanager
    def timed(name):
        began = time.perf_counter()
        yield
        took.setdefault(name, []).append((time.perf_counter() - began) * 1000)

    with Cloud() as cloud, tempfile.TemporaryFile(dir=cloud.data) as file:
        dynamic_credentials(cloud, ROUNDS, timed)
        for _ in range(ROUNDS):
            with timed('sync'):
                os.pwrite(file.fileno(), bytes(4096), 0)
                os.fdatasync(file.fileno())
    median = {name: statistics.median(times) for name, times in took.items()}
    sync = median.pop('sync')
    for name, ms in median.items():
        print(json.dumps({'call': name, 'ms': round(ms, 2), 'times_a_sync': round(ms / sync, 1)}))
    return max(median.values()) >= LIMIT_MS


if __name__ == '__main__':
    sys.exit(main())
