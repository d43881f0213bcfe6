#!/usr/bin/env tests/python
"""Bytes that a backup sends to its target after 1% of a full volume changed, and the memory that it takes.

    tools/isolate tests/bench/backup_bench.py [GIB]      (default: 10)

The source has a memory budget of 1 GiB. The target is a second cloud.
Bytes are counted on the wire, with all headers. The data cannot be compressed."""
import json
import sys
import threading
import time

from testkit import s3_client
from testkit.cloud import Cloud, check
from testkit.target_backups import BLOCK, Record, Site, Wire

BUDGET_MIB = 1024
POLICY = 'ec-4-2'   # Both clouds share one disk.


def resident_mib(cloud: Cloud) -> int:
    with open('/proc/%d/status' % cloud.process.process.pid) as f:
        return next(int(line.split()[1]) for line in f if line.startswith('VmRSS')) // 1024


def measure(site: Site, wire: Wire, volume: Record, change: str, incremental: bool) -> float:
    """Returns the share of the volume that was sent, in percent."""
    memory, done = [resident_mib(site.cloud)], threading.Event()

    def watch() -> None:
        while not done.wait(0.05):
            memory.append(resident_mib(site.cloud))
    threading.Thread(target=watch, daemon=True).start()
    before, began = wire.sent, time.monotonic()
    site.send(volume, incremental=incremental)
    done.set()
    percent = 100 * (wire.sent - before) / (volume['size'] << 30)
    print(json.dumps({'change': change, 'gib': volume['size'], 'sent_percent': round(percent, 3),
                      'seconds': round(time.monotonic() - began, 1), 'rss_before_mib': memory[0],
                      'rss_peak_mib': max(memory)}), flush=True)
    check(max(memory) <= BUDGET_MIB, 'the memory budget was exceeded')
    return percent


def main() -> None:
    gib = int(sys.argv[1]) if len(sys.argv) > 1 else 10
    size = gib << 30
    with Cloud('--policy', POLICY) as far, Cloud('--policy', POLICY, '--memory', '%dM' % BUDGET_MIB) as cloud:
        s3 = s3_client.clients(far)[0]
        s3.create_bucket(Bucket='vault')
        wire = Wire(far.base + 1)
        site = Site(cloud, wire.url, s3.keys)
        volume = site.api.volume(size=gib)
        check(volume['os-vol-host-attr:host'].endswith(POLICY), volume)
        site.fill(volume, size)
        measure(site, wire, volume, 'all', False)
        site.fill(volume, size // 100 // BLOCK * BLOCK, size // 2 + BLOCK, seed=1)
        shares = [measure(site, wire, volume, '1% in one range', True)]
        for seed in range(3):
            site.scatter(volume, size, seed)
            shares.append(measure(site, wire, volume, '1% in scattered 4 KiB writes', True))
    check(max(shares) <= 2, 'more than 2% was sent')


if __name__ == '__main__':
    main()
