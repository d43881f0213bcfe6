#!/usr/bin/env tests/python
"""A share's rates against what it is made of, and the cost of idle shares. See README.md.

    ROUNDS=7 IDLE=100 tools/isolate tests/bench/share_bench.py

One machine has all roles. The client and a plain Ganesha each have a namespace on the bridge of the share's network.
Prints a JSON line for the rates and one for idle shares, and fails when one misses its goal."""
import ctypes
import itertools
import json
import os
import re
import socket
import statistics
import struct
import sys
import time
from pathlib import Path

from testkit import full_hosts
from testkit.cloud import check, until
from testkit.failover_lab import form
from testkit.guest_net import enter, run
from testkit.network_lab import BASE, BridgePeer, Neutron, Switch
from testkit.share_lab import Manila, files_of, start_plain_ganesha

ROUNDS, IDLE = int(os.environ.get('ROUNDS', 7)), int(os.environ.get('IDLE', 100))
CLIENT, PLAIN = '10.5.0.201', '10.5.0.202'
MIB, STREAM_MIB, DEPTH, CREATES, SMALL = 1 << 20, 128, 8, 100, bytes(3072)
IDLE_S = 30
GOAL, IDLE_MIB_EACH, IDLE_CORES_EACH = 0.7, 2048 / 100, 0.02 / 100
names = (f'f{number}' for number in itertools.count())


class Libnfs:
    def __init__(self, address):
        self.lib = ctypes.CDLL('libnfs.so.13')
        self.lib.nfs_init_context.restype = ctypes.c_void_p
        self.context = ctypes.c_void_p(self.lib.nfs_init_context())
        self('set_version', 4)
        self('mount', address.encode(), b'/')

    def __call__(self, function, *arguments):
        check(getattr(self.lib, 'nfs_' + function)(self.context, *arguments) >= 0, function)

    def create(self):
        file = ctypes.c_void_p()
        self('create', f'/{next(names)}'.encode(), os.O_WRONLY, 0o644, ctypes.byref(file))
        self('write', file, ctypes.c_uint64(len(SMALL)), SMALL)
        self('fsync', file)
        self('close', file)


def create_in(directory):
    with open(f'{directory}/{next(names)}', 'wb', 0) as file:
        file.write(SMALL)
        os.fsync(file.fileno())


class Stream:
    """Reads and writes with NFS 4.0's anonymous state ID, since Debian's libnfs cannot send a large write."""
    COMMIT, LOOKUP, PUTROOTFH, READ, WRITE = 5, 15, 24, 25, 38

    def __init__(self, address, directory):
        self.socket, self.directory = socket.create_connection((address, 2049), 60), directory
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies, self.buffer, self.xids = self.socket.makefile('rb'), bytearray(2 * MIB), itertools.count(1)
        self.data, self.name = os.urandom(MIB), None

    def send(self, operation, data=b''):
        call = struct.pack('>6I', next(self.xids), 0, 2, 100003, 4, 1) + struct.pack('>2I20x8x', 1, 20)  # As root.
        name = self.name.encode()
        call += struct.pack('>6I', 0, 0, 3, self.PUTROOTFH, self.LOOKUP, len(name)) + name + bytes(
            -len(name) % 4) + operation
        self.socket.sendall(struct.pack('>I', 1 << 31 | len(call) + len(data)) + call)
        self.socket.sendall(data)

    def receive(self):
        size, is_last = 0, False
        while not is_last:
            is_last, more = divmod(int.from_bytes(self.replies.read(4), 'big'), 1 << 31)
            check(more and self.replies.readinto(memoryview(self.buffer)[size:size + more]) == more)
            size += more
        check(self.buffer[8:28] == bytes(20), self.buffer[:64].hex())  # Accepted, and NFS4_OK.
        return size

    def each_mib(self, send):
        size = 0
        for number in range(STREAM_MIB + DEPTH):
            size += self.receive() if number >= DEPTH else 0
            if number < STREAM_MIB:
                send(number * MIB)
        return size

    def write(self):
        if self.name:
            os.truncate(f'{self.directory}/{self.name}', 0)
        self.name = next(names)
        Path(self.directory, self.name).touch()

        def timed():
            self.each_mib(lambda at: self.send(struct.pack('>I16xQII', self.WRITE, at, 0, MIB), self.data))
            self.send(struct.pack('>IQI', self.COMMIT, 0, 0))
            self.receive()
        rate = STREAM_MIB * per_s(timed)
        check(Path(self.directory, self.name).stat().st_size == STREAM_MIB * MIB)
        return rate

    def read(self, cold):
        if cold:
            with open(f'{self.directory}/{self.name}') as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return STREAM_MIB * per_s(lambda: check(
            self.each_mib(lambda at: self.send(struct.pack('>I16xQI', self.READ, at, MIB))) > STREAM_MIB * MIB))


def per_s(step, count=1):
    began = time.monotonic()
    for _ in range(count):
        step()
    return count / (time.monotonic() - began)


def volume_rate(uri, mode):
    done = run('fio', '--name=stream', '--ioengine=nbd', '--uri=' + uri, '--rw=' + mode, '--bs=1m',
               f'--iodepth={DEPTH}', f'--size={STREAM_MIB}m', '--output-format=json', timeout=120, check=True)
    return json.loads(done.stdout[done.stdout.index('{'):])['jobs'][0][mode]['bw_bytes'] / MIB


def compare(ours, theirs):
    rates = {ours: [], theirs: []}
    for number in range(ROUNDS):
        for turn in (ours, theirs)[::1 if number % 2 else -1]:
            rates[turn].append(turn())
    low, ratio, high = statistics.quantiles(a / b for a, b in zip(*rates.values()))
    return {'share': round(statistics.median(rates[ours])), 'other': round(statistics.median(rates[theirs])),
            'ratio': round(ratio, 2), 'quartiles': [round(low, 2), round(high, 2)]}


def measure_rates(site, host, manila, share):
    cinder = Manila(f'http://{host.ip}:{BASE + 3}/v3', manila.token)
    volume = cinder.ok('volumes', 'POST', {'volume': {'size': 1}})['volume']['id']
    until('no volume', lambda: cinder.ok('volumes/' + volume)['volume']['status'] == 'available')
    uri, address, files = f'nbd+unix:///{volume}?socket={host.data}/nbd.sock', manila.addresses(share)[0], files_of(
        share)
    bridge = site, host.taps(), 'rsb-' + share['network'][:11]
    plain_files = start_plain_ganesha(site, BridgePeer(*bridge, PLAIN).name)
    enter('/run/netns/' + BridgePeer(*bridge, CLIENT).name)
    ours, plain, libnfs = Stream(address, files), Stream(PLAIN, plain_files), Libnfs(address)
    goals = {
        'creates_to_no_nfs':
        compare(lambda: per_s(libnfs.create, CREATES), lambda: per_s(lambda: create_in(files), CREATES)),
        'writes_to_volume':
        compare(ours.write, lambda: volume_rate(uri, 'write'))
    }
    others = {'writes_to_plain': compare(ours.write, plain.write),
              'cached_reads_to_plain': compare(lambda: ours.read(False), lambda: plain.read(False)),
              'cold_reads_to_volume': compare(lambda: ours.read(True), lambda: volume_rate(uri, 'read'))}
    goals['cold_reads_to_plain'] = compare(lambda: ours.read(True), lambda: plain.read(True))
    enter('/run/netns/' + site.switch)
    print(json.dumps({**goals, **others, 'load_average': round(os.getloadavg()[0], 1)}), flush=True)
    return all(row['ratio'] >= GOAL for row in goals.values())


def idle_cost():
    """MiB and cores of the processes of each name. /proc has only those of this benchmark."""
    def cpu_s(pid):
        return sum(int(path.read_text().split()[0]) for path in Path(f'/proc/{pid}/task').glob('*/schedstat')) / 1e9

    costs, pids = {}, [pid for pid in os.listdir('/proc') if pid.isdigit() and int(pid) != os.getpid()]
    before = list(map(cpu_s, pids))
    time.sleep(IDLE_S)
    for pid, was, now in zip(pids, before, list(map(cpu_s, pids))):
        cost = costs.setdefault(Path(f'/proc/{pid}/comm').read_text().strip(), [0, 0])
        cost[0] += int(re.search(r'^Pss:\s*(\d+)', Path(f'/proc/{pid}/smaps_rollup').read_text(), re.M)[1]) / 1024
        cost[1] += max(now - was, 0) / IDLE_S
    return costs


def measure_idle(manila, neutron, share):
    manila.ok('quota-sets/' + share['project_id'], 'PUT', {'quota_set': {'shares': IDLE + 1}})
    neutron('quotas/' + share['project_id'], 'PUT', {'quota': {'port': -1}})
    before = idle_cost()
    for _ in range(IDLE):
        manila.create()
    check(int(run('pgrep', '-cx', 'ganesha.nfsd').stdout) > IDLE)
    added = {
        name: (mib - before.get(name, (0, 0))[0], cores - before.get(name, (0, 0))[1])
        for name, (mib, cores) in idle_cost().items()
    }
    mib, cores = map(sum, zip(*added.values()))
    print(json.dumps({'idle_shares': IDLE, 'pss_mib': round(mib), 'percent_of_a_core': round(100 * cores, 2),
                      'by_process': {name: [round(cost[0]), round(100 * cost[1], 2)] for name, cost in added.items()}}))
    return mib <= IDLE * IDLE_MIB_EACH and cores <= IDLE * IDLE_CORES_EACH


def main():
    full_hosts.enclose()
    with Switch() as site:
        host, = form(site, 'none', 'control storage proxy compute')
        neutron = Neutron(host)
        network = neutron.create('network')['id']
        neutron.create('subnet', network_id=network, ip_version=4, cidr='10.5.0.0/24',
                       allocation_pools=[{'start': '10.5.0.2', 'end': '10.5.0.200'}])
        manila = Manila(f'http://{host.ip}:{BASE + 3}/share/v2', neutron.token)
        share = {**manila.create(size=2), 'network': network}
        manila.allow(share, CLIENT)
        passed = [
            not ROUNDS or measure_rates(site, host, manila, share), not IDLE or measure_idle(manila, neutron, share)
        ]
    sys.exit(not all(passed))


if __name__ == '__main__':
    main()
