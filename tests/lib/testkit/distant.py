"""A distant target: a TCP relay on the loopback that delays and paces both directions.

All connections share the rate. A new connection costs one more round trip, and each has a window as TCP does.
Loss and slow start are not modelled. The relay is a process of its own, so a busy test does not slow it."""
import asyncio
import ctypes
import multiprocessing
import os
import socket
import time
from collections import deque
from typing import Any

WINDOW_BYTES = 3 << 20   # What Linux's default buffers allow one connection.
QUEUE_S = 0.02           # A connection that finds a longer queue on the link waits for its bytes to leave.
SENT, RECEIVED, REQUESTS = range(3)
METHODS = (b'GET /', b'PUT /', b'HEAD /', b'POST /', b'DELETE /')


class Direction:
    def __init__(self, delay_s: float, bytes_per_s: float, counts: Any, counter: int) -> None:
        self.delay_s, self.bytes_per_s, self.counts, self.counter = delay_s, bytes_per_s, counts, counter
        self.free_at = 0.0

    def book(self, data: bytes) -> float:
        """Returns when the last byte has left."""
        self.counts[self.counter] += len(data)
        self.counts[REQUESTS] += self.counter == SENT and data.startswith(METHODS)
        self.free_at = max(self.free_at, time.monotonic()) + len(data) / self.bytes_per_s
        return self.free_at

    async def carry(self, source: socket.socket, sink: socket.socket) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(256)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.read(source, queue))
            while True:
                due, data = await queue.get()
                await asyncio.sleep(due - time.monotonic())
                if not data:
                    break
                await asyncio.get_running_loop().sock_sendall(sink, data)
        sink.shutdown(socket.SHUT_WR)

    async def read(self, source: socket.socket, queue: asyncio.Queue[tuple[float, bytes]]) -> None:
        piece = int(min(512 << 10, max(1500, self.bytes_per_s / 200)))
        acknowledgements: deque[tuple[float, int]] = deque()
        in_flight = 0
        while True:
            data = await asyncio.get_running_loop().sock_recv(source, piece)
            left_at = self.book(data)
            await queue.put((left_at + self.delay_s, data))
            if not data:
                return
            acknowledgements.append((left_at + 2 * self.delay_s, len(data)))
            in_flight += len(data)
            resume_at = left_at - QUEUE_S
            while in_flight >= WINDOW_BYTES:
                at, size = acknowledgements.popleft()
                resume_at, in_flight = max(resume_at, at), in_flight - size
            await asyncio.sleep(resume_at - time.monotonic())


async def relay(near: socket.socket, port: int, up: Direction, down: Direction) -> None:
    with near, socket.socket() as far:
        far.setblocking(False)
        try:
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await asyncio.sleep(2 * up.delay_s)
            await asyncio.get_running_loop().sock_connect(far, ('127.0.0.1', port))
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(up.carry(near, far))
                tasks.create_task(down.carry(far, near))
        except (OSError, ExceptionGroup):
            pass   # One end has gone, and closing tells the other.


async def serve(listener: socket.socket, port: int, up: Direction, down: Direction) -> None:
    loop, parent = asyncio.get_running_loop(), multiprocessing.parent_process()
    assert parent
    loop.add_reader(parent.sentinel, os._exit, 0)
    # Without M_TRIM_THRESHOLD and M_MMAP_THRESHOLD, most of the relay's time goes into page faults.
    ctypes.CDLL(None).mallopt(-1, 256 << 20)
    ctypes.CDLL(None).mallopt(-3, 16 << 20)
    listener.setblocking(False)
    async with asyncio.TaskGroup() as tasks:
        while True:
            near, _ = await loop.sock_accept(listener)
            tasks.create_task(relay(near, port, up, down))


def run(listener: socket.socket, port: int, up: Direction, down: Direction) -> None:
    asyncio.run(serve(listener, port, up, down))


class DistantLink:
    """Leads from `self.port` to `port`. `delay_ms` is the round trip."""

    def __init__(self, port: int, delay_ms: float = 100, mbit: float = 1000) -> None:
        context = multiprocessing.get_context('spawn')
        self.counts = context.RawArray('q', 3)
        up, down = (Direction(delay_ms / 2000, mbit * 1e6 / 8, self.counts, counter) for counter in (SENT, RECEIVED))
        with socket.create_server(('127.0.0.1', 0), backlog=1024) as listener:
            self.port = listener.getsockname()[1]
            self.process = context.Process(target=run, args=(listener, port, up, down), daemon=True)
            self.process.start()
        self.url = 'http://127.0.0.1:%d' % self.port

    @property
    def sent(self) -> int:
        return self.counts[SENT]

    @property
    def received(self) -> int:
        return self.counts[RECEIVED]

    @property
    def requests(self) -> int:
        """Of plain HTTP."""
        return self.counts[REQUESTS]

    def close(self) -> None:
        self.process.kill()
        self.process.join()

    def __enter__(self) -> 'DistantLink':
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
