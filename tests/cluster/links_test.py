#!/usr/bin/env tests/python
"""Bulk transfers on slow links with deep queues, from sixteen loops. The checks count bytes, and time nothing."""
import contextlib
import statistics
import threading

from testkit.cloud import PASSWORD, Report, check, payload, until
from testkit.hosts import enclose
from testkit.links import (DATA, MIB, Stream, await_moved, count_queued_bytes, sent_bytes, share_of_few, transferring,
                           use_cubic, wired)
from testkit.projects import add_admin_project
from testkit.rack import Rack

MBIT, QUEUE_MS = 40, 400
QUEUE_BYTES = MBIT * 125 * QUEUE_MS


@contextlib.contextmanager
def small_writes():
    def repeat():
        while not stop.wait(0.1):
            statuses.add(modest.call('PUT', '/c/small', payload(2, 4096))[0])
    stop, statuses = threading.Event(), set()
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        until('a small write ends', lambda: statuses)
        yield
    finally:
        stop.set()
        thread.join()
    check(statuses == {201})


def sample_queue(machine, total):
    """Returns the bytes in the queues of a machine's link, from time to time until the first has sent 'total' more."""
    samples, goal = [], sent_bytes(first) + total
    until('the bytes are sent', lambda: samples.append(count_queued_bytes(machine)) or sent_bytes(first) >= goal,
          pause=0.05)
    return samples


def check_short_queue(machines, transfer, streams):
    with wired(machines, MBIT, queue_ms=QUEUE_MS), small_writes(), transferring(transfer, streams):
        sample_queue(machines[0], 12 * MIB * len(machines))
        check(statistics.median(sample_queue(machines[0], 10 * MIB)) < QUEUE_BYTES / 5)


enclose()
report = Report()
rack = Rack(drives=1, policies='replicated-3', settings={'loops': 16}, logs='links', report=report)
use_cubic(rack)
with rack:
    first = rack.machines[0]
    first.public_address = first.address
    add_admin_project(first, 'greedy')
    modest, greedy = first.client(), first.client().login('greedy:admin', PASSWORD)
    for user in modest, greedy:
        check(user.call('PUT', '/c')[0] == user.call('PUT', '/c/o', DATA)[0] == 201)
    with report.test('each of a crowd of downloads gets its turns'), wired([first], MBIT):
        crowd = [Stream(greedy) for _ in range(40)]
        with transferring(Stream.download, crowd):
            before, after = await_moved(crowd, 5 * MIB), await_moved(crowd, 15 * MIB)
        check(min(now - then for now, then in zip(after, before)) > 10 * MIB / len(crowd) / 4)
    with report.test('two projects share a link, whatever their connections'), wired([first], MBIT):
        share = share_of_few(Stream.download, [Stream(modest) for _ in range(4)], [Stream(greedy) for _ in range(32)],
                             8 * MIB, 12 * MIB)
        check(0.35 <= share <= 0.65)
    with report.test('downloads leave a short queue for small writes'):
        check_short_queue([first], Stream.download, [Stream(greedy) for _ in range(8)])
    with report.test('uploads leave a short queue at the switch before the other nodes'):
        check_short_queue(rack.others(first), Stream.upload, [Stream(greedy) for _ in range(16)])
    with report.test('no drive is called slow'):
        lines = [line for machine in rack.machines for line in machine.log().splitlines()]
        check([line for line in lines if 'device.slow ' in line] == [])
report.exit()
