"""Times small requests, each kind in a process of its own, so that none waits for the interpreter."""
import contextlib
import mmap
import multiprocessing
import os
import random
import time

import nbd

from testkit.cloud import check

BLOCK, OBJECT_BYTES = 4096, 32 << 10   # A smaller object would be read from the index's cache.
AREA_BYTES = 128 << 20   # Reads go to the volume's first area, and writes to its second.
PERIOD_S, WAIT_S = 0.01, 120


def any_offset():
    return random.randrange(AREA_BYTES // BLOCK) * BLOCK


def connect(uri):
    handle = nbd.NBD()
    handle.connect_uri(uri)
    return handle


def volume_write(uri):
    handle, block = connect(uri), os.urandom(BLOCK)
    return lambda: handle.pwrite(block, AREA_BYTES + any_offset(), nbd.CMD_FLAG_FUA)


def volume_read(uri):
    handle = connect(uri)
    return lambda: handle.pread(BLOCK, any_offset())


def object_get(client, path):
    return lambda: check(len(client.call('GET', path)[2]) == OBJECT_BYTES)


def file_write(path):
    descriptor, block = os.open(path, os.O_WRONLY | os.O_DIRECT | os.O_DSYNC), mmap.mmap(-1, BLOCK)
    block.write(os.urandom(BLOCK))
    return lambda: os.pwrite(descriptor, block, any_offset())


def repeat(pipe, prepare, *arguments):
    request, times = prepare(*arguments), []
    request()
    pipe.send('ready')
    pipe.recv()
    while not times or not pipe.poll(max(0, PERIOD_S - times[-1])):
        began = time.monotonic()
        request()
        times.append(time.monotonic() - began)
    times.sort()
    pipe.send({'median_ms': round(1000 * times[len(times) // 2], 3),
               'p99_ms': round(1000 * times[len(times) * 99 // 100], 3), 'count': len(times)})


class SmallRequests(contextlib.ExitStack):
    """'kinds' has, by name, one of the functions above and its arguments. They connect at once."""

    def __init__(self, kinds):
        super().__init__()
        self.pipes = {}
        for name, arguments in kinds.items():
            self.pipes[name], theirs = multiprocessing.Pipe()
            process = multiprocessing.Process(target=repeat, args=(theirs, *arguments), daemon=True)
            process.start()
            theirs.close()
            self.callback(process.join)
            self.callback(process.kill)
        self.receive()

    def send(self, word):
        for pipe in self.pipes.values():
            pipe.send(word)

    def receive(self):
        check(all(pipe.poll(WAIT_S) for pipe in self.pipes.values()), 'a small request does not end')
        return {name: pipe.recv() for name, pipe in self.pipes.items()}

    def start(self):
        self.send('start')

    def stop(self):
        """Returns the latencies by name."""
        self.send('stop')
        return self.receive()
