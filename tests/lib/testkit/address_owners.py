"""Who answers for an address, as the switch of a network_lab.Switch sees it."""
import collections
import concurrent.futures
import contextlib
import itertools
import re
import socket
import threading
import time

from testkit.cloud import check, until

ETH_P_ALL = 3


@contextlib.contextmanager
def in_background(*steps):
    """Repeats each step, in a thread of its own."""
    over = threading.Event()

    def repeat(step):
        while not over.is_set():
            step()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        jobs = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            over.set()
        for job in jobs:
            job.result()


class Wire:
    """Sends numbered ARP requests, and notes on which hosts' links they are answered."""

    def __init__(self, bridges):
        self.bridges, self.serials = bridges, itertools.count()
        self.owners = {address: [] for address in bridges}   # With an entry for each change.
        self.answers = collections.defaultdict(set)
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        self.socket.settimeout(0.1)

    def ask(self):
        time.sleep(0.1)
        head = bytes.fromhex('ffffffffffff 020000000001 0806 0001080006040001 0201')
        for address, bridge in self.bridges.items():
            # With the sender's address 0.0.0.0, nobody learns the number as a MAC address.
            self.socket.sendto(head + next(self.serials).to_bytes(4, 'big') + bytes(10) + socket.inet_aton(address),
                               (bridge, 0))

    def listen(self):
        with contextlib.suppress(TimeoutError):
            frame, (link, _, kind, *_) = self.socket.recvfrom(64)
            if frame[12:14] != b'\x08\x06' or kind == socket.PACKET_OUTGOING or not re.fullmatch('[io][1-9]', link):
                return
            address, host = socket.inet_ntoa(frame[28:32]), 'host' + link[1]
            if frame[32:34] == b'\x02\x01':
                self.answers[address, frame[34:38]].add(host)
            if address in self.owners and self.owners[address][-1:] != [host]:
                self.owners[address].append(host)

    @contextlib.contextmanager
    def watch(self):
        with self.socket, in_background(self.ask, self.listen):
            until('all addresses answer', lambda: all(self.owners.values()))
            yield self.owners
        shared = {address for (address, _), hosts in self.answers.items() if len(hosts) > 1}
        check(not shared, f'two hosts answered for {shared}')
