#!/usr/bin/env tests/python
"""Checks the benchmark's method on this machine, in under four minutes: tools/bench self-check

Two clusters run the same program, and their comparison must pass. Then the nodes of one cluster are stopped for 15%
of the time, and the comparison must fail."""
import concurrent.futures
import contextlib
import math
import os
import signal
import sys
import threading
import time

from method import RELEASES, Plan, run_rows
from object_load import clusters, fresh_rows
from systems import PROGRAM

STOPPED_SHARE, STOP_S = 0.15, 0.01
# Never clear, so that noise has all the rounds in which to fail the equal clusters.
EQUAL_PLAN = Plan(clear=math.inf, limit_s=70)
SLOWED_PLAN = Plan(most=100, patience_s=110, limit_s=110)


def stutter(pids, done):
    while not done.is_set():
        began = time.monotonic()
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            time.sleep(STOP_S)
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
        done.wait((time.monotonic() - began) * (1 / STOPPED_SHARE - 1))


@contextlib.contextmanager
def slowed(pids):
    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stuttering = pool.submit(stutter, pids, done)
        try:
            yield
        finally:
            done.set()
            stuttering.result()


def compare(stores, plan, title):
    print(title, file=sys.stderr)
    return run_rows(fresh_rows(stores, '4k', plan, drop=False), compared=True)


def main():
    with clusters(dict.fromkeys(RELEASES, PROGRAM), 'ec-4-2') as stores:
        false_alarm = compare(stores, EQUAL_PLAN, 'One program on both sides:')
        with slowed(stores.systems['ringstack'].pids()):
            alarm = compare(stores, SLOWED_PLAN, f'One side stopped for {STOPPED_SHARE:.0%} of the time:')
    if false_alarm:
        sys.exit(f'self-check: the program failed against itself: {false_alarm}')
    if not alarm:
        sys.exit('self-check: the slowed program did not fail; is the machine idle?')
    print('self-check: the program passed against itself, and failed when slowed', file=sys.stderr)


main()
