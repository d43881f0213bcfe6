"""What the benchmarks read about splits, merges and listings from the nodes' counters."""
import time
from collections.abc import Sequence

from testkit.cloud import check, counter

QUIET_S = 20   # Over two of the walks in which a drive looks for shards to split or merge.
PATIENCE_S = 3600
PROBE_PURGES = 50   # Between two looks. The probes of health leave a few tombstones all the time.


def total(nodes: Sequence[object], name: str) -> int:
    return sum(counter(node, name) for node in nodes)


def count_moves(nodes: Sequence[object]) -> tuple[int, int]:
    """The attempts at a split or merge that have ended, and those that have begun."""
    return total(nodes, 'gc_pieces_ended'), total(nodes, 'gc_pieces_begun')


def await_sharding(nodes: Sequence[object]) -> float:
    """Returns the seconds until the last split or merge ended. One that fails is tried again, and so is waited for.

    A merge waits for the purge of tombstones, so that is waited for too."""
    began = busy_at = purged_at = time.monotonic()
    (ended, _), purged = count_moves(nodes), total(nodes, 'row_purged')
    while time.monotonic() < max(busy_at, purged_at) + QUIET_S:
        time.sleep(0.5)
        before, (ended, begun) = ended, count_moves(nodes)
        if begun > before:
            busy_at = time.monotonic()
        before, purged = purged, total(nodes, 'row_purged')
        if purged > before + PROBE_PURGES:
            purged_at = time.monotonic()
        check(time.monotonic() < began + PATIENCE_S, 'sharding does not catch up')
    return round(busy_at - began, 1)
