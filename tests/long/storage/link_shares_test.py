#!/usr/bin/env tests/python
"""Two projects share a machine's link of 250 Mbit/s equally, although one opens eight times the connections.

Each case counts the bytes of both projects until a fixed total has moved. Arguments pick cases by a word."""
import concurrent.futures
import http.client
import socket
import struct
import sys
import threading
import time

from testkit.cloud import PASSWORD, Report, check, payload, until
from testkit.hosts import enclose, run
from testkit.projects import add_admin_project
from testkit.rack import Rack

MIB, PIECE_BYTES = 1 << 20, 64 << 10
FEW, MANY = 4, 32
SETTLE_BYTES, COUNTED_BYTES = 250 * MIB, 250 * MIB
DATA = payload(1, MIB) * 8
LIMIT = 'root tbf rate 250mbit burst 128k latency 5ms'.split()
BYTES_ACKED = struct.Struct('120xQ')  # tcpi_bytes_acked in Linux's struct tcp_info.
ADDRESSES = [f'10.77.0.{100 + i}' for i in range(FEW + MANY)]


class Stream:
    """One connection that repeats a transfer."""

    def __init__(self, client, address, pause=0):
        self.connection = http.client.HTTPConnection(client.host, client.port, 120, (address, 0))
        self.path, self.headers = client.path + '/c/', {'X-Auth-Token': client.token}
        self.downloaded, self.pause = 0, pause
        self.connection.connect()

    def moved(self):
        """Unfinished uploads count too: a crowd's uploads end in waves, each almost as large as COUNTED_BYTES."""
        if self.downloaded:
            return self.downloaded
        info = self.connection.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.size)
        return BYTES_ACKED.unpack(info)[0]

    def download(self, stop):
        self.connection.request('GET', self.path + 'o', headers=self.headers)
        answer = self.connection.getresponse()
        for at in range(0, len(DATA), PIECE_BYTES):
            if stop.wait(self.pause):
                return
            check(answer.read(PIECE_BYTES) == DATA[at:at + PIECE_BYTES])
            self.downloaded += PIECE_BYTES

    def upload(self, stop):
        self.connection.request('PUT', f'{self.path}{id(self)}', DATA[:2 * MIB], self.headers)
        answer = self.connection.getresponse()
        check(answer.status == 201, answer.status)
        answer.read()

    def repeat(self, transfer, stop):
        while not stop.is_set():
            transfer(self, stop)
        self.connection.close()


def share_of_few(transfer, few, many):
    def count_after(total):
        until('the bytes move', lambda: sum(stream.moved() for stream in few + many) >= total, 300)
        moved = [stream.moved() for stream in few + many]
        return sum(moved[:len(few)]), sum(moved)
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(few + many)) as pool:
        jobs = [pool.submit(stream.repeat, transfer, stop) for stream in many + few]
        try:
            before, after = count_after(SETTLE_BYTES), count_after(SETTLE_BYTES + COUNTED_BYTES)
        finally:
            stop.set()
        for job in jobs:
            job.result()
    return (after[0] - before[0]) / (after[1] - before[1])


def case(name, transfer, addresses, pause=0, expected=(0.4, 0.6)):
    if sys.argv[1:] and not any(word in name for word in sys.argv[1:]):
        return
    with report.test(name):
        began, unsent = time.monotonic(), sum(node.counter('rpc_replies_unsent') for node in rack.machines)
        share = share_of_few(transfer, [Stream(modest, address, pause) for address in addresses[:FEW]],
                             [Stream(greedy, address) for address in addresses[FEW:]])
        print(f'# {FEW} connections of {len(addresses)} moved {share:.0%}, in {time.monotonic() - began:.0f} s;',
              machine.counter('link_pacing_suspended'), 'suspensions of pacing so far')
        check(sum(node.counter('rpc_replies_unsent') for node in rack.machines) == unsent)
        check(expected[0] <= share <= expected[1])


enclose()
report = Report()
with Rack(drives=2, policies='ec-4-2', drive_mib=1000, logs='link_shares', report=report) as rack:
    machine = rack.machines[0]
    machine.public_address = machine.address
    add_admin_project(machine, 'greedy')
    modest, greedy = machine.client(), machine.client().login('greedy:admin', PASSWORD)
    for user in modest, greedy:
        check(user.call('PUT', '/c')[0] == user.call('PUT', '/c/o', DATA)[0] == 201)
    for source in ADDRESSES:
        run('ip', 'addr', 'add', source + '/24', 'dev', 'br0')
    run('tc', '-n', machine.link, 'qdisc', 'replace', 'dev', 'eth0', *LIMIT)
    run('tc', 'qdisc', 'replace', 'dev', machine.link, *LIMIT)
    one, two = ADDRESSES[:1] * (FEW + MANY), ADDRESSES[:1] * FEW + ADDRESSES[1:2] * MANY
    case('downloads to one machine', Stream.download, one)
    case('downloads to two machines', Stream.download, two)
    case('downloads to a machine each', Stream.download, ADDRESSES)
    case('downloads to a machine that both projects use', Stream.download, ADDRESSES[:1] * FEW + ADDRESSES[:MANY])
    case('hundreds of downloads', Stream.download, ADDRESSES[:1] * 500)
    case('slow readers leave their share to the others', Stream.download, one, pause=0.1, expected=(0.01, 0.2))
    case('uploads', Stream.upload, two)
    case('a crowd of uploads', Stream.upload, ADDRESSES[:1] * 100)
report.exit()
