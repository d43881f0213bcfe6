#!/usr/bin/env tests/python
"""Bulk transfers and small writes on slow links, on three nodes, beside plain TCP. See docs/performance.md.

    tools/isolate tests/bench/links_bench.py [WORD]...

  WORD       picks the cases that have it in their names (all)
  LOOPS      in the environment: the numbers of event loops (2 16)
  T          in the environment: seconds per measurement (10)
  RINGSTACK  in the environment: another program to measure, such as the previous release's

Prints one JSON line for each case and number of loops."""
import contextlib
import json
import os
import subprocess
import sys
import time

import small_requests as small
from testkit.cinder import Api
from testkit.cloud import PASSWORD, check, until
from testkit.hosts import enclose
from testkit.links import (CLIENT, DATA, MIB, Stream, sent_bytes, transferring, use_cubic, wired, wired_to_clients,
                           wireless)
from testkit.projects import add_admin_project
from testkit.rack import Rack

SECONDS = float(os.environ.get('T', '10'))
SETTLE_S, IDLE_S, PLAIN_S = SECONDS, SECONDS / 10, SECONDS / 5
RADIO_MBIT, RADIO_MEAN_US = 150, 1000
PLAIN_PORT = 7000
PLAIN_SENDER = f'''import socket, sys
with socket.create_connection((sys.argv[1], {PLAIN_PORT})) as peer:
    while True:
        peer.sendall(bytes({MIB}))'''
PLAIN_RECEIVER = f'''import socket
with socket.create_server(('', {PLAIN_PORT})) as server:
    print(flush=True)
    peer, room = server.accept()[0], bytearray({MIB})
    while peer.recv_into(room):
        pass'''


class Site:
    """Clients use the first machine. Small writes and the modest client are of one project, the greedy of another."""

    def __init__(self, rack):
        self.rack, self.first, self.others = rack, rack.machines[0], rack.machines[1:]
        self.first.public_address = self.first.address
        add_admin_project(self.first, 'greedy')
        self.modest, self.greedy = self.first.client(), self.first.client().login('greedy:admin', PASSWORD)
        for client in self.modest, self.greedy:
            for container, policy in ('c', 'replicated-3'), ('ec', 'ec-4-2'):
                check(client.call('PUT', '/' + container, headers={'X-Storage-Policy': policy})[0] == 201)
                check(client.call('PUT', f'/{container}/o', DATA)[0] == 201)
            client.close()
        volume = Api(self.first, project='admin').volume()
        self.kinds = {'write': (small.volume_write, f'nbd+unix:///{volume["id"]}?socket={self.first.data}/nbd.sock')}
        self.first.command('scrub', 'pause')

    def await_rest(self):
        def is_at_rest():
            return self.measure_mbit(0.5) < 1
        until('the links come to rest', is_at_rest)

    def measure_mbit(self, seconds):
        before, began = sent_bytes(self.first), time.monotonic()
        time.sleep(seconds)
        return round((sent_bytes(self.first) - before) * 8e-6 / (time.monotonic() - began), 1)

    def measure_plain_tcp(self, to):
        """To a machine, or to the clients if that is None."""
        def python(machine, *words):
            inside = ('ip', 'netns', 'exec', machine.link) if machine else ()
            process = stack.enter_context(subprocess.Popen([*inside, sys.executable, '-c', *words],
                                                           stdout=subprocess.PIPE))
            stack.callback(process.kill)
            return process
        with contextlib.ExitStack() as stack:
            python(to, PLAIN_RECEIVER).stdout.readline()
            python(self.first, PLAIN_SENDER, to.address if to else CLIENT)
            time.sleep(1)
            return self.measure_mbit(PLAIN_S)

    def list_slow_drives(self):
        return {line for machine in self.rack.machines for line in machine.log().splitlines()
                if 'event=device.slow ' in line}

    def measure(self, transfer, modest, greedy, to=None):
        """The rates are those of the first machine's link, with all headers."""
        plain, slow_drives = self.measure_plain_tcp(to), self.list_slow_drives()
        self.await_rest()
        with small.SmallRequests(self.kinds) as requests:
            requests.start()
            time.sleep(IDLE_S)
            idle = requests.stop()['write']
        with small.SmallRequests(self.kinds) as settling, small.SmallRequests(self.kinds) as requests:
            streams = [Stream(self.modest, **options) for options in modest]
            # Uploads of one size would all begin together, and leave the links between the nodes idle meanwhile.
            streams += [Stream(self.greedy, upload_mib=4 + i % 5, **options) for i, options in enumerate(greedy)]
            with transferring(transfer, streams):
                settling.start()
                time.sleep(SETTLE_S)
                settling.stop()
                requests.start()
                before = [stream.moved() for stream in streams]
                mbit = self.measure_mbit(SECONDS)
                moved = [stream.moved() - count for stream, count in zip(streams, before)]
                beside = requests.stop()['write']
        return {'mbit': mbit, 'plain_mbit': plain, 'idle': idle, 'beside': beside,
                'modest_share': round(sum(moved[:len(modest)]) / sum(moved), 2),
                'longest_wait_s': round(max(stream.longest_wait_s for stream in streams), 1),
                'slow_drives': sorted(self.list_slow_drives() - slow_drives)}


def list_cases(site):
    """Yields a name, the links, and the arguments of Site.measure()."""
    machines, first, others = site.rack.machines, site.first, site.others
    one, coded = [{}], [{'container': 'ec'}]
    yield 'uploads, bands', wired(machines, 100, bands=True), (Stream.upload, [], one * 32, others[0])
    yield 'uploads, one queue', wired(machines, 100), (Stream.upload, [], one * 32, others[0])
    yield 'coded uploads', wired(machines, 100), (Stream.upload, [], coded * 10, others[0])
    yield 'two projects', wired(machines, 100), (Stream.download, coded * 4, coded * 32)
    yield 'slow readers', wired(machines, 250), (Stream.download, [], one * 2 + [{'pause': 0.5}] * 32)
    yield 'crowd', wired_to_clients(first, 5), (Stream.download, [], one * 40)
    yield 'radio to a client', wireless(first, [], RADIO_MBIT, RADIO_MEAN_US), (Stream.download, [], one)
    yield ('radio to nodes', wireless(first, others, RADIO_MBIT, RADIO_MEAN_US),
           (Stream.upload, [], one * 10, others[0]))


def main():
    words, counts = sys.argv[1:], os.environ.get('LOOPS', '2 16').split()
    if len(counts) > 1:   # A process can have one rack.
        for loops in counts:
            subprocess.run(sys.argv, env={**os.environ, 'LOOPS': loops}, check=True)
        return
    enclose()
    rack = Rack(drives=2, drive_mib=1500, settings={'loops': counts[0]}, logs='links_bench')
    use_cubic(rack)
    with rack:
        site = Site(rack)
        for name, links, arguments in list_cases(site):
            if words and not any(word in name for word in words):
                continue
            site.await_rest()
            with links:
                print(json.dumps({'case': name, 'loops': int(counts[0]), **site.measure(*arguments)}), flush=True)


main()
