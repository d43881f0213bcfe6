#!/usr/bin/env tests/python
"""What a machine costs in an idle cluster of three with all roles: CPU time and writes. See docs/performance.md.

  tools/isolate tests/bench/idle_bench.py [SECONDS]

It fails if a machine is above a goal. $TMPDIR must be on a disk, since writes to a tmpfs are not counted."""
import collections
import contextlib
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from testkit.cloud import PROGRAM, check
from testkit.full_hosts import enclose, form
from testkit.network_lab import Switch
from testkit.receivers import webhook_server

SETTLE_S, DAY_S = 60, 86400
GOAL_PERCENT, GOAL_GB = 3, 6


def costs(hosts):
    """CPU seconds and bytes written, by host. A process in a namespace of its own, such as libvirtd, is under None."""
    names = {os.stat('/run/netns/' + host.space).st_ino: host.name for host in hosts}
    cpu, written = collections.Counter(), collections.Counter()
    for process in Path('/proc').glob('[0-9]*'):
        if int(process.name) in (1, os.getpid()):
            continue
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            name = names.get((process / 'ns/net').stat().st_ino)
            ticks = (process / 'stat').read_text().rsplit(')', 1)[1].split()[11:15]
            cpu[name] += sum(map(int, ticks)) / os.sysconf('SC_CLK_TCK')
            written[name] += int(re.search(r'^write_bytes: (\d+)', (process / 'io').read_text(), re.M)[1])
    return cpu, written


def main():
    seconds = int(sys.argv[1]) if sys.argv[1:] else 300
    with Switch() as site:
        hosts = form(site)
        url = f'http://{hosts[0].ip}:{webhook_server(hosts[0].ip).server_address[1]}/'
        subprocess.run([PROGRAM, 'alerts', 'set', '--webhook', url, '--heartbeat', url, '--data', hosts[0].data],
                       check=True, capture_output=True)
        time.sleep(SETTLE_S)
        before = costs(hosts)
        time.sleep(seconds)
        cpu, written = (after - earlier for after, earlier in zip(costs(hosts), before))
    met = True
    for host in hosts:
        percent = 100 * (cpu[host.name] + cpu[None] / len(hosts)) / seconds
        gb = (written[host.name] + written[None] / len(hosts)) / seconds * DAY_S / 1e9
        print(f'{host.name}: {percent:.2f}% of a core, {gb:.2f} GB of writes a day')
        met = met and percent < GOAL_PERCENT and 0 < gb < GOAL_GB
    check(met, f'the goals are {GOAL_PERCENT}% and {GOAL_GB} GB')


enclose()
main()
