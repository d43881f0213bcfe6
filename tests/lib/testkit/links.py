"""Slow links for a Rack's machines, and clients that keep them busy."""
import concurrent.futures
import contextlib
import http.client
import json
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

from testkit.cloud import TOP, check, payload, until
from testkit.hosts import run

MIB, PIECE_BYTES = 1 << 20, 64 << 10
DATA = payload(1, MIB) * 8
BYTES_ACKED = struct.Struct('120xQ')  # tcpi_bytes_acked in Linux's struct tcp_info.
RADIO = Path(TOP, 'build/tests/bench/radio')
CLIENT, NETWORK = '10.77.0.254', '10.77.0.0/24'
CUBIC = ('congctl', 'cubic')  # Debian's default, which need not be this kernel's.


def use_cubic(rack):
    """Before the rack is formed."""
    run('ip', 'route', 'change', NETWORK, 'dev', 'br0', 'src', CLIENT, *CUBIC)
    for machine in rack.machines:
        run('ip', '-n', machine.link, 'route', 'change', NETWORK, 'dev', 'eth0', *CUBIC)


def sent_bytes(machine):
    """On its detour if it has one, and else on its link."""
    rows = map(str.split, Path(f'/proc/{machine.pids()[0]}/net/dev').read_text().splitlines()[2:])
    sent = {row[0]: int(row[9]) for row in rows}
    return sent.get('near:', sent['eth0:'])


def limit_queue(mbit, queue_ms=20):
    return f'root handle 1: tbf rate {mbit}mbit burst {max(4, mbit // 2)}k latency {queue_ms}ms'.split()


def count_queued_bytes(machine):
    """In both directions of its wired link."""
    shown = run('tc', '-s', '-j', 'qdisc', 'show', 'dev', machine.link, 'root'), run(
        'tc', '-s', '-j', '-n', machine.link, 'qdisc', 'show', 'dev', 'eth0', 'root')
    return sum(json.loads(text)[0]['backlog'] for text in shown)


@contextlib.contextmanager
def wired(machines, mbit, bands=False, queue_ms=20):
    """Each link has one queue at its machine and one at the switch. 'bands': the machine's queue heeds priorities."""
    ends = [end for machine in machines
            for end in ((('tc',), machine.link), (('tc', '-n', machine.link), 'eth0'))]
    for tc, device in ends:
        run(*tc, 'qdisc', 'add', 'dev', device, *limit_queue(mbit, queue_ms))
        if bands and device == 'eth0':
            run(*tc, 'qdisc', 'add', 'dev', device, 'parent', '1:1', 'pfifo_fast')
    try:
        yield
    finally:
        for tc, device in ends:
            run(*tc, 'qdisc', 'del', 'dev', device, 'root')


@contextlib.contextmanager
def detour(machine, others):
    """The devices 'near' and 'far' join the machine with the machines 'others', or else with the clients."""
    inside, rule = ('ip', '-n', machine.link), ('iif', 'br0' if others else 'lo', 'table', '7')
    run('ip', 'link', 'set', 'near', 'netns', machine.link)
    run(*inside, 'link', 'set', 'near', 'up')
    run('ip', 'link', 'set', 'far', 'up')
    Path('/proc/sys/net/ipv4/ip_forward').write_text('1')
    for address in [other.address for other in others] or [CLIENT]:
        run(*inside, 'route', 'add', address, 'dev', 'near', 'src', machine.address, *CUBIC)
    run('ip', 'route', 'add', machine.address, 'dev', 'far', 'src', CLIENT, 'table', '7', *CUBIC)
    with contextlib.ExitStack() as stack:
        run('ip', 'rule', 'add', *rule)
        stack.callback(run, 'ip', 'rule', 'del', *rule)
        for other in others:
            run('ip', '-n', other.link, 'route', 'add', machine.address, 'via', CLIENT, *CUBIC)
            stack.callback(run, 'ip', '-n', other.link, 'route', 'del', machine.address)
        yield


@contextlib.contextmanager
def wired_to_clients(machine, mbit):
    run('ip', 'link', 'add', 'near', 'type', 'veth', 'peer', 'name', 'far')
    try:
        with detour(machine, []):
            run('tc', '-n', machine.link, 'qdisc', 'add', 'dev', 'near', *limit_queue(mbit))
            yield
    finally:
        run('ip', 'link', 'del', 'far')


@contextlib.contextmanager
def wireless(machine, others, mbit, mean_us):
    with subprocess.Popen([RADIO, 'near', 'far', str(mbit), str(mean_us)]) as radio:
        try:
            until('the radio has its devices', lambda: ' far:' in Path('/proc/net/dev').read_text())
            with detour(machine, others):
                yield
        finally:
            radio.kill()


class Stream:
    """One connection that repeats a transfer. It downloads the object 'o', which holds DATA."""

    def __init__(self, client, address=CLIENT, pause=0, container='c', upload_mib=2):
        self.connection = http.client.HTTPConnection(client.host, client.port, 120, (address, 0))
        self.path, self.headers = f'{client.path}/{container}/', {'X-Auth-Token': client.token}
        self.downloaded, self.pause, self.longest_wait_s = 0, pause, 0
        self.body = memoryview(DATA)[:upload_mib * MIB]
        self.connection.connect()
        self.socket = self.connection.sock

    def moved(self):
        """Unfinished uploads count too, because a crowd's uploads end in waves."""
        if self.downloaded:
            return self.downloaded
        return BYTES_ACKED.unpack(self.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.size))[0]

    def await_bytes(self, call, *arguments):
        began = time.monotonic()
        try:
            return call(*arguments)
        finally:
            self.longest_wait_s = max(self.longest_wait_s, time.monotonic() - began)

    def download(self, stop):
        self.connection.request('GET', self.path + 'o', headers=self.headers)
        answer, at = self.await_bytes(self.connection.getresponse), 0
        check(answer.status == 200, answer.status)
        while at < len(DATA) and not stop.wait(self.pause):
            piece = answer.read(PIECE_BYTES) if self.pause else self.await_bytes(answer.read1, PIECE_BYTES)
            check(stop.is_set() or (piece and piece == DATA[at:at + len(piece)]))
            at += len(piece)
            self.downloaded += len(piece)
        answer.close()

    def upload(self, stop):
        self.connection.request('PUT', f'{self.path}{id(self)}', self.body, self.headers)
        answer = self.connection.getresponse()
        check(answer.status == 201, answer.status)
        answer.read()

    def repeat(self, transfer, stop):
        with contextlib.closing(self.connection):
            try:
                while not stop.is_set():
                    transfer(self, stop)
            except (OSError, http.client.HTTPException):
                if not stop.is_set():
                    raise

    def break_off(self):
        with contextlib.suppress(OSError):  # It may have ended by itself.
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
            self.socket.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def transferring(transfer, streams):
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(streams)) as pool:
        jobs = [pool.submit(stream.repeat, transfer, stop) for stream in streams]
        try:
            yield
        finally:
            stop.set()
            for stream in streams:
                stream.break_off()
        for job in jobs:
            job.result()


def await_moved(streams, total):
    """Returns each stream's bytes once they add up to 'total'."""
    until('the bytes move', lambda: sum(stream.moved() for stream in streams) >= total, 300)
    return [stream.moved() for stream in streams]


def share_of_few(transfer, few, many, settle_bytes, counted_bytes):
    with transferring(transfer, many + few):
        before, after = await_moved(few + many, settle_bytes), await_moved(few + many, settle_bytes + counted_bytes)
    return (sum(after[:len(few)]) - sum(before[:len(few)])) / (sum(after) - sum(before))
