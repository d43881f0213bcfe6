#!/usr/bin/env tests/python
"""A frozen drive is out within 30 s and returns when thawed. Requests go on, and its node can stop and start."""
import contextlib
import itertools
import os
import re
import select
import signal
import sys
import threading
import time

from testkit.cloud import Cloud, Nodes, Report, check, counter, payload, until
from testkit.small_drives import (command, container, dev_drives, drives_up, mounted, node_drives, on_small_drives,
                                  private_mounts, put, run, verify)

ALL = set(range(6))
SIZE = 100000


@contextlib.contextmanager
def frozen(path):
    run('fsfreeze', '--freeze', path)
    try:
        yield
    finally:
        run('fsfreeze', '--unfreeze', path)


@contextlib.contextmanager
def load(cloud, writers=16):
    """Yields a list that gets (name, status) of each PUT."""
    results, stop, numbers = [], threading.Event(), itertools.count()

    def write():
        client = cloud.client()
        while not stop.wait(0.2):
            name = '/c/load%d' % next(numbers)
            try:
                results.append((name, client.call('PUT', name, payload(name, SIZE))[0]))
            except OSError as error:
                results.append((name, repr(error)))
    threads = [threading.Thread(target=write) for _ in range(writers)]
    for thread in threads:
        thread.start()
    try:
        yield results
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def state(pid):
    with contextlib.suppress(FileNotFoundError), open('/proc/%d/stat' % pid) as stat:
        return stat.read().rsplit(')', 1)[1].split()[0]
    return 'Z'


def under_load():
    nodes = Nodes()
    drives = node_drives(nodes)
    with on_small_drives(nodes, drives[:1], 512, 'ext4'):
        container(nodes, 'c', 'replicated-3')
        with load(nodes) as results:
            until('writes', lambda: len(results) > 50)
            with frozen(drives[0]):
                began = time.monotonic()
                until('the drive is out', lambda: drives_up(nodes.base) == ALL - {0}, 30)
                print('# out of service after %.1f s' % (time.monotonic() - began))
                count = len(results)
                until('writes go on', lambda: len(results) > count + 200, 30)
                verify(nodes, [name for name, status in results if status == 201], SIZE)
            until('the drive is back', lambda: drives_up(nodes.base) == ALL, 60)
        failed = [status for _, status in results if status != 201]
        check(not failed, '%d of %d PUTs failed: %s' % (len(failed), len(results), set(failed)))
        nodes.processes[3].stop()   # So that the thawed drive is needed.
        verify(nodes, [name for name, _ in results], SIZE)


def block_device_hangs():
    """The drive's image is on the frozen file system, so the hang is below the drive's own, and reads wait too."""
    cloud = Cloud()
    with mounted([cloud.dir + '/below'], 400, 'ext4') as (below,):
        os.makedirs(cloud.data)
        os.symlink(below + '/image', dev_drives(cloud)[0] + '.img')
        with on_small_drives(cloud, dev_drives(cloud)[:1], 256, 'ext4'):
            container(cloud, 'c', 'replicated-3')
            old = ['/c/old%d' % i for i in range(100)]
            check(set(put(cloud, old, SIZE)) == {201})
            with load(cloud) as results, frozen(below):
                command(cloud, 'scrub', 'start')
                verify(cloud, old, SIZE)
                until('the drive is out', lambda: drives_up(cloud.base) == ALL - {0}, 30)
                count, expired = len(results), counter(cloud, 'gc_expired')
                for i in range(20):
                    check(cloud.client().call('PUT', '/c/brief%d' % i, b'x', {'X-Delete-After': '1'})[0] == 201)
                until('writes go on', lambda: len(results) > count + 200, 30)
                until('background work goes on', lambda: counter(cloud, 'gc_expired') > expired, 100)
            check({status for _, status in results} == {201})
            until('the drive is back', lambda: drives_up(cloud.base) == ALL, 60)


def stop_and_start():
    cloud = Cloud()
    drives = dev_drives(cloud)
    with on_small_drives(cloud, drives[:1], 256, 'ext4'):
        container(cloud, 'c', 'replicated-3')
        old, new = (['/c/%s%d' % (prefix, i) for i in range(40)] for prefix in ('old', 'new'))
        check(set(put(cloud, old, SIZE)) == {201})
        first = cloud.process.process
        with frozen(drives[0]):
            until('an idle drive is out', lambda: drives_up(cloud.base) == ALL - {0}, 30)
            first.terminate()
            # The kernel keeps the process until the drive answers; closing its output is the last thing that it does.
            check(select.select([first.stdout], [], [], 45)[0] and first.stdout.read() == b'', 'it does not end')
            cloud.start()
            check(drives_up(cloud.base) == ALL - {0})
            verify(cloud, old, SIZE)
            check(set(put(cloud, new, SIZE)) == {201})
        check(first.wait(30) == 0)
        until('the drive is back', lambda: drives_up(cloud.base) == ALL, 60)
        verify(cloud, old + new, SIZE)


def reload():
    cloud = Cloud()
    drives = dev_drives(cloud)
    with on_small_drives(cloud, drives[:1], 256, 'ext4'):
        container(cloud, 'c', 'replicated-3')
        old = ['/c/old%d' % i for i in range(40)]
        check(set(put(cloud, old, SIZE)) == {201})
        first, successor = cloud.process.process, None

        def successors():
            return {int(pid) for pid in re.findall(r'event=cloud.restart .*next=(\d+)', cloud.log())} - {first.pid}
        try:
            with frozen(drives[0]):
                first.send_signal(signal.SIGUSR2)
                until('there is a successor', successors, 45)
                successor, = successors()
                verify(cloud, old, SIZE)
            until('the drive is back', lambda: drives_up(cloud.base) == ALL, 60)
        finally:
            if successor:
                os.kill(successor, signal.SIGTERM)
                until('the successor ends', lambda: state(successor) == 'Z', 45)


def main():
    private_mounts()
    report = Report()
    for test in (under_load, block_device_hangs, stop_and_start, reload):
        if len(sys.argv) == 1 or test.__name__ in sys.argv:
            with report.test('drive_hang__' + test.__name__):
                test()
    report.exit()


main()
