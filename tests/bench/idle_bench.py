#!/usr/bin/env tests/python
"""What an idle cluster of three with all roles costs, in CPU time and writes: empty, and then with COUNT volumes and
COUNT buckets, protected. See docs/performance.md.

  tools/isolate tests/bench/idle_bench.py [SECONDS [COUNT]]

It fails if a figure is above its goal. $TMPDIR must be on a disk, since writes to a tmpfs are not counted."""
import collections
import contextlib
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from testkit import idle_cloud
from testkit.cloud import PROGRAM, check, counter
from testkit.fake_s3 import KEYS, FakeS3
from testkit.full_hosts import enclose, form
from testkit.guest_net import enter
from testkit.network_lab import Switch
from testkit.receivers import webhook_server
from testkit.targets import add_target

SETTLE_S, DAY_S = 60, 86400
FILLED_SETTLE_S = 180   # The first backups are verified, and each bucket is read once more.
GOAL_PERCENT, GOAL_GB = 3, 6   # Of each machine of the empty cluster, with etcd and libvirtd.
FILLED_GOAL_PERCENT = 5        # Of the three nodes together.


def costs(hosts):
    """CPU seconds and bytes written, by host. A process in a namespace of its own, such as libvirtd, is under None.
    The third result has the CPU seconds and the calls of the nodes alone."""
    names = {os.stat('/run/netns/' + host.space).st_ino: host.name for host in hosts}
    cpu, written, nodes = collections.Counter(), collections.Counter(), collections.Counter()
    pids = {host.process.process.pid for host in hosts}
    for process in Path('/proc').glob('[0-9]*'):
        if int(process.name) in (1, os.getpid()):
            continue
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            name = names.get((process / 'ns/net').stat().st_ino)
            ticks = (process / 'stat').read_text().rsplit(')', 1)[1].split()[11:15]
            seconds = sum(map(int, ticks)) / os.sysconf('SC_CLK_TCK')
            cpu[name] += seconds
            nodes['cpu'] += seconds if int(process.name) in pids else 0
            written[name] += int(re.search(r'^write_bytes: (\d+)', (process / 'io').read_text(), re.M)[1])
    for host in reversed(hosts):   # The metrics are on each host's loopback, and the benchmark stays on the first.
        enter('/run/netns/' + host.space)
        nodes['calls'] += counter(host, 'rpc_calls_remote')
    return cpu, written, nodes


def measure(hosts, seconds):
    """Prints the figures. Returns each machine's percent of a core and GB a day, and the nodes' percent together."""
    before = costs(hosts)
    time.sleep(seconds)
    cpu, written, nodes = (after - earlier for after, earlier in zip(costs(hosts), before))
    machines = []
    for host in hosts:
        percent = 100 * (cpu[host.name] + cpu[None] / len(hosts)) / seconds
        gb = (written[host.name] + written[None] / len(hosts)) / seconds * DAY_S / 1e9
        print(f'  {host.name}: {percent:.2f}% of a core, {gb:.2f} GB of writes a day')
        machines.append((percent, gb))
    together, calls = 100 * nodes['cpu'] / seconds, nodes['calls'] / seconds
    print(f'  the nodes alone: {together:.2f}% of a core in all, {calls:.0f} calls a second', flush=True)
    return machines, together


def run(host, *words):
    subprocess.run([PROGRAM, *words, '--data', host.data], check=True, capture_output=True)


def fill_and_protect(host, count):
    far = FakeS3(host=host.ip)
    far.make('vault')
    idle_cloud.fill(host, count, host.ip)
    add_target(host.data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
    run(host, 'protect', 'start', 'far', '--all')


def main():
    seconds = int(sys.argv[1]) if sys.argv[1:] else 300
    count = int(sys.argv[2]) if sys.argv[2:] else 2000
    with Switch() as site:
        hosts = form(site)
        url = f'http://{hosts[0].ip}:{webhook_server(hosts[0].ip).server_address[1]}/'
        run(hosts[0], 'alerts', 'set', '--webhook', url, '--heartbeat', url)
        time.sleep(SETTLE_S)
        print('Empty:')
        machines, _ = measure(hosts, seconds)
        fill_and_protect(hosts[0], count)
        time.sleep(FILLED_SETTLE_S)
        print(f'With {count} volumes and {count} buckets, protected:')
        _, together = measure(hosts, seconds)
    check(all(percent < GOAL_PERCENT and 0 < gb < GOAL_GB for percent, gb in machines),
          f'the goals of an empty cluster are {GOAL_PERCENT}% and {GOAL_GB} GB a machine')
    check(together < FILLED_GOAL_PERCENT, f'the goal of the filled cluster is {FILLED_GOAL_PERCENT}%')


enclose()
main()
