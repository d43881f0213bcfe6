#!/usr/bin/env tests/python
"""A snapshot that begins while a client attaches on another machine never takes the volume from that client."""
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from testkit.cloud import Report, check, until
from testkit.hosts import enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack
from testkit.rack_data import NBD_PORT, cinder

ROUNDS, STEP_S = 40, 0.001
report = Report()


def race(machine, volume, delay_s):
    with ThreadPoolExecutor(1) as pool:
        asked = pool.submit(cinder, machine, 'POST', '/snapshots', {'snapshot': {'volume_id': volume, 'force': True}})
        time.sleep(delay_s)
        with Disk(NBD_PORT, volume, machine.address) as disk:
            path = '/snapshots/' + asked.result()['snapshot']['id']
            until('the snapshot is made', lambda: cinder(machine, 'GET', path)['snapshot']['status'] == 'available')
            disk.write(0, b'\1' * 4096)
            check(disk.read(0, 4096) == b'\1' * 4096)


enclose()
with Rack(drives=2, policies='replicated-3', settings={'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false'}) as rack:
    first = rack.machines[0]
    with contextlib.closing(first.client()) as client:
        project = client.path.rpartition('_')[2]
    cinder(first, 'PUT', '/os-quota-sets/' + project, {'quota_set': {'snapshots': -1}})
    name = cinder(first, 'POST', '/volumes', {'volume': {'size': 1}})['volume']['id']
    until('the volume is made', lambda: cinder(first, 'GET', '/volumes/' + name)['volume']['status'] == 'available')
    for one in rack.machines:
        with report.test(f'a client of node {one.node} keeps its volume'):
            for step in range(ROUNDS):
                race(one, name, step % 20 * STEP_S)
report.exit()
