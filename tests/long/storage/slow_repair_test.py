#!/usr/bin/env tests/python
"""Repair finishes behind a slow link, and health names a repair that gets no data through.

Method: a machine misses some writes, and returns behind a link that is limited or that loses large packets.
The kernel counts the bytes on that link. Arguments pick cases: slow_link takes 4 minutes, small_objects 1,
and lost_packets 8."""
import json
import time

from testkit.advice import following, names, picked
from testkit.cases import run_each
from testkit.cloud import Report, check, payload, until
from testkit.hosts import enclose, run
from testkit.rack import Rack

MIB = 1 << 20
LINK_BITS_PER_S = 16_000_000


def bytes_to(machine):
    return json.loads(run('ip', '-s', '-j', 'link', 'show', machine.link))[0]['stats64']['tx']['bytes']


def miss_writes(rack, container, count, kib):
    """Returns the objects that the last machine lacks. Repair is left paused."""
    a, _, c = rack.machines
    objects = {f'/{container}/{i}': payload(f'{container}{i}', 1024) * kib for i in range(count)}
    check(a.client().call('PUT', '/' + container)[0] == 201)
    a.command('repair', 'pause')
    c.kill()
    until('the machine is not missed', lambda: 'node_down' in names(a))
    client = a.client()
    for path, data in objects.items():
        check(client.call('PUT', path, data)[0] == 201)
    c.start()
    rack.in_service()
    return objects


def copied(rack):
    return sum(m.counter('mend_fragments_copied') for m in rack.machines[:2])


def repair_over_slow_link(rack, container, count, kib):
    a, _, c = rack.machines
    objects = miss_writes(rack, container, count, kib)
    needed, before, began = sum(map(len, objects.values())), bytes_to(c), time.monotonic()
    run('tc', *f'qdisc replace dev {c.link} root tbf rate {LINK_BITS_PER_S} burst 128k latency 5ms'.split())
    a.command('repair', 'resume')

    def repaired():
        check(bytes_to(c) - before <= 1.2 * needed, f'too many bytes, and {copied(rack)} copies are repaired')
        return bytes_to(c) - before >= needed and not any(n.get('blobs_degraded', 1) or n['blobs_queued']
                                                          for n in a.status('repair')['nodes'])
    until('repair does not end', repaired, 900, pause=2)
    print(f'# {(bytes_to(c) - before) / needed:.2f} times the bytes in {time.monotonic() - began:.0f} s;'
          f' the link needs {needed * 8 / LINK_BITS_PER_S:.0f} s')
    run('tc', 'qdisc', 'del', 'dev', c.link, 'root')
    check(c.counter('blob_chunks_written') >= needed // MIB)
    client = c.client()
    for path, data in objects.items():
        check(client.call('GET', path)[2] == data, path)


def slow_link(rack):
    """objects that take minutes to cross a link cross it once"""
    repair_over_slow_link(rack, 'slow', 5, 60 * 1024)


def small_objects(rack):
    """look-ups and claims add little to the bytes of small objects"""
    repair_over_slow_link(rack, 'small', 1000, 64)


def lost_packets(rack):
    """health names a repair whose packets are lost, until the link is mended"""
    a, _, c = rack.machines
    miss_writes(rack, 'lossy', 2, 8 * 1024)
    nft = 'ip', 'netns', 'exec', c.link, 'nft'
    run(*nft, 'add table ip lossy; add chain ip lossy input { type filter hook input priority 0; }')
    for port in 'sport', 'dport':   # Handshakes pass. Otherwise the machine is down, and repair sends it nothing.
        run(*nft, f'add rule ip lossy input tcp {port} 6200 ct bytes > 65536 meta length > 1400 drop')
    a.command('repair', 'resume')
    until('health names no stalled repair', lambda: 'repair_stalled' in names(a), 600, pause=5)
    with following(a, repair_stalled='check the links'):
        check('STALLED' in a.command('repair', 'status', status=None).stdout)
        run(*nft, 'delete table ip lossy')


enclose()
report = Report()
with Rack(drives=1, policies='replicated-3', drive_mib=1000, logs='slow_repair') as machines:
    run_each(report, picked(slow_link, small_objects, lost_packets), machines)
report.exit()
