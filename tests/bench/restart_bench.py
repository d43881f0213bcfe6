#!/usr/bin/env tests/python
"""How long a write waits while its node reloads, and what the relay costs. Three machines with all roles."""
import concurrent.futures
import json
import statistics
import time

from testkit.cinder import Api
from testkit.compute_hosts import attached, configure, open_lab
from testkit.full_hosts import enclose, export_name, form, reload, settle
from testkit.nbd_client import Disk
from testkit.network_lab import BASE, Switch
from testkit.server_shell import Shell

WRITER = ('(while dd if=/dev/zero of=/dev/vdb bs=4k count=1 conv=fsync 2>/dev/null; '
          'do cut -d" " -f1 /proc/uptime; done >/tmp/times) & sleep 2')


def timed_write(disk: Disk) -> float:
    began = time.monotonic()
    disk.write(0, bytes(4096))
    return time.monotonic() - began


enclose()
with Switch() as site, concurrent.futures.ThreadPoolExecutor() as pool:
    hosts = form(site)
    api = Api(hosts[0])
    name = export_name(api, api.volume()['id'])
    lab, host = open_lab(hosts[0]), hosts[1]
    server = lab.create(host=host.name, version='2.74')
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'guest ready')
    attached(lab, server)
    for _ in range(3):
        with Shell(lab, server) as shell:
            shell('until [ -b /dev/vdb ]; do sleep 1; done; ' + WRITER)
        with Disk(BASE + 9, name, host.ip) as disk:
            done, longest = pool.submit(reload, host.process), 0.0
            while not done.done():
                longest = max(longest, timed_write(disk))
                time.sleep(0.02)
            done.result()
        settle(hosts)
        with Shell(lab, server) as shell:
            times = [float(word) for word in shell('sleep 2; kill $!; cat /tmp/times') if word[0].isdigit()]
        gap = max(b - a for a, b in zip(times, times[1:]))
        print(json.dumps({'case': 'reload', 'guest_s': round(gap, 2), 'client_s': round(longest, 2)}), flush=True)
    lab.delete(server)
    for way in 'relayed', 'direct':
        if way == 'direct':
            configure(host, 'keep-guests = false')
            reload(host.process)
            settle(hosts)
        with Disk(BASE + 9, name, host.ip) as disk:
            median = statistics.median(timed_write(disk) for _ in range(300))
        print(json.dumps({'case': way, 'write_ms': round(median * 1000, 2)}), flush=True)
