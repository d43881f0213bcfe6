#!/usr/bin/env tests/python
"""Checks the benchmark's method on this machine, in under six minutes: tools/bench self-check

Two clusters run the same program, and every row of their comparison must pass. Then one cluster gets a process that
adds 10% to its CPU time, and the comparison must fail for that reason."""
import contextlib
import math
import multiprocessing
import sys
import time
from unittest import mock

from counters import cpu_ns
from method import RELEASES, Plan, run_rows
from object_load import clusters, fresh_rows
from systems import PROGRAM
from verdict import COST_CAUGHT

ADDED_SHARE = COST_CAUGHT - 1
PAUSE_S, SPIN_STEPS = 0.02, 20000   # Long enough that the added process makes few system calls.
# Never clear, so that noise has more rounds in which to fail the equal clusters.
PLAN = Plan(most=100, clear=-math.inf, limit_s=150)


def burn(pids):
    theirs, own = cpu_ns(pids), time.process_time_ns()
    while True:
        time.sleep(PAUSE_S)
        wanted = own + ADDED_SHARE * (cpu_ns(pids) - theirs)
        while time.process_time_ns() < wanted:
            sum(range(SPIN_STEPS))


@contextlib.contextmanager
def costlier(system):
    """Only CPU time is added, which varies more than the counts do."""
    pids = system.pids()
    burner = multiprocessing.Process(target=burn, args=[pids], daemon=True)
    burner.start()
    try:
        with mock.patch.object(system, 'pids', lambda: [*pids, burner.pid]):
            yield
    finally:
        burner.kill()
        burner.join()


def compare(stores, title):
    print(title, file=sys.stderr)
    lines = list(fresh_rows(stores, '4k', PLAN, drop=False))
    run_rows(lines, compared=True)
    return lines


def main():
    with clusters(dict.fromkeys(RELEASES, PROGRAM), 'ec-4-2') as stores:
        equal = compare(stores, 'One program on both sides:')
        with costlier(stores.systems['ringstack']):
            unequal = compare(stores, f'One side with {ADDED_SHARE:.0%} more CPU time:')
    if any(line['verdict'] != 'passes' for line in equal):
        sys.exit('self-check: the program did not pass against itself; is the machine idle?')
    if not any('cpu_us' in line['worse'] for line in unequal):
        sys.exit('self-check: the added CPU time failed no row; is the machine idle?')
    print(f'self-check: the program passed against itself, and failed with {ADDED_SHARE:.0%} more CPU time',
          file=sys.stderr)


if __name__ == '__main__':
    main()
