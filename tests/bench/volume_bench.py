#!/usr/bin/env tests/python
"""Volumes over NBD under the fio jobs of block.fio, and what a snapshot and a clone of 1 TiB cost.

    RUNTIME=5 ROUNDS=3 NODES=1 tests/bench/volume_bench.py [snapshot] [POLICY...]

If RBD_REPLICATED or RBD_EC is the NBD URI of a 4 GiB RBD image, which is overwritten (PEER_PIDS: Ceph's processes),
each round of a case is followed by one on RBD. CASES names sections of the job file.
ENCRYPTION=1 follows each round with one on a volume that was made under `ringstack encryption on`.
With NODES=3 the fio jobs go to the first of three nodes with two drives each, which needs root. GIB: volume size (4).
Prints one JSON line a case, with the medians of its rounds. Figures of docs/performance.md."""
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time

from testkit.cinder import Api
from testkit.cloud import PROGRAM, TOP, Cloud, check, payload
from testkit.lab import Lab
from testkit.nbd_client import Disk

JOBS = TOP + '/tests/bench/block.fio'
RBD = {'replicated-3': os.environ.get('RBD_REPLICATED'), 'ec-4-2': os.environ.get('RBD_EC')}
CASES = os.environ.get('CASES', 'seqwrite-1m-qd8 seqread-1m-qd8 randread-qd32 randwrite-qd1-fsync randwrite-qd32 randwrite-qd32-fsync').split()
ROUNDS, GIB = int(os.environ.get('ROUNDS', '3')), 1 << 30
NODES, SIZE_GIB = int(os.environ.get('NODES', '1')), int(os.environ.get('GIB', '4'))


def read(path):
    with open(path) as f:
        return f.read()


def cpu_s(pids):
    return sum(int(ticks) for pid in pids for ticks in read('/proc/%d/stat' % pid).rpartition(')')[2].split()[11:13]) / os.sysconf('SC_CLK_TCK')


def bytes_written(pid):
    return int(dict(line.split(': ') for line in read('/proc/%d/io' % pid).splitlines())['write_bytes'])


def fio(case, uri, pids):
    before, written = cpu_s(pids), sum(map(bytes_written, pids))
    out = subprocess.run(['fio', '--section=' + case, '--output-format=json', JOBS], env={'RUNTIME': '5', **os.environ, 'URI': uri, 'SIZE': '%dg' % SIZE_GIB},
                         stdout=subprocess.PIPE, text=True, check=True).stdout
    done = json.loads(out[out.index('{'):])['jobs'][0]['read' if 'read' in case else 'write']
    return {'iops': done['iops'], 'mb_s': done['bw_bytes'] / 1e6, 'cpu_us': (cpu_s(pids) - before) * 1e6 / done['total_ios'],
            'write_amplification': (sum(map(bytes_written, pids)) - written) / done['io_bytes']}


def medians(rounds):
    return {name: round(statistics.median(r[name] for r in rounds), 1) for name in rounds[0]}


@contextlib.contextmanager
def started(policy):
    """Yields the node that serves NBD, its API, and all process ids."""
    if NODES == 1:
        with Cloud('--no-compute', '--no-access-log') as cloud:
            yield cloud, Api(cloud), [cloud.process.process.pid]
        return
    with Lab() as lab:
        machines = [lab.machine('node%d' % n, 0, 0) for n in range(NODES)]
        lab.form(machines, '--policies', policy, roles='control storage proxy')
        yield machines[0], Api(machines[0], password=lab.password), [machine.process.process.pid for machine in machines]


def compare(cloud, api, pids, policy):
    api.ok(200, 'POST', '/types', {'volume_type': {'name': policy, 'extra_specs': {'ringstack:storage_policy': policy}}})
    volume = api.volume(size=SIZE_GIB, volume_type=policy)['id']
    targets = {'ringstack': ('nbd+unix:///%s?socket=%s/nbd.sock' % (volume, cloud.data), pids)}
    if os.environ.get('ENCRYPTION'):
        subprocess.run([PROGRAM, 'encryption', 'on', '--all', '--data', cloud.data], check=True, capture_output=True)
        encrypted = api.volume(size=SIZE_GIB, volume_type=policy)
        check(encrypted['encrypted'], encrypted)
        targets['encrypted'] = ('nbd+unix:///%s?socket=%s/nbd.sock' % (encrypted['id'], cloud.data), pids)
    if RBD[policy]:
        targets['rbd'] = (RBD[policy], [int(pid) for pid in os.environ.get('PEER_PIDS', '').split()])
    for target in targets.values():
        fio('fill', *target)
    for case in CASES:
        rounds = [{name: fio(case, *target) for name, target in targets.items()} for _ in range(ROUNDS)]
        line = {'nodes': NODES, 'policy': policy, 'case': case, **{name: medians([r[name] for r in rounds]) for name in targets}}
        if 'rbd' in targets:
            line['times'] = [round(r['ringstack']['iops'] / r['rbd']['iops'], 1) for r in rounds]
        print(json.dumps(line), flush=True)


def make(cloud, api, kind, **fields):
    """Its id, and what it took from the request until it is available."""
    pid = cloud.process.process.pid
    written, began = bytes_written(pid), time.monotonic()
    made = api.ok(202, 'POST', '/%ss' % kind, {kind: fields})[kind]
    while made['status'] == 'creating':
        made = api.ok(200, 'GET', '/%ss/%s' % (kind, made['id']))[kind]
    check(made['status'] == 'available', made)
    return made['id'], {'ms': (time.monotonic() - began) * 1000, 'written_kib': (bytes_written(pid) - written) / 1024}


def snapshots(cloud, api):
    """Of a volume that is open, and was just written to, with 1 MiB in each of its GiB."""
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'gigabytes': -1}})
    volume, data, costs = api.volume(size=1024)['id'], payload(0, 1 << 20), {'snapshot': [], 'clone': []}
    with Disk(cloud.base + 9, volume) as disk:
        for at in range(1024):
            disk.write(at * GIB, data)
        for i in range(9):
            disk.write(0, payload(i, 4096))
            snapshot, cost = make(cloud, api, 'snapshot', volume_id=volume, force=True)
            costs['snapshot'].append(cost)
            clone, cost = make(cloud, api, 'volume', snapshot_id=snapshot)
            costs['clone'].append(cost)
            with Disk(cloud.base + 9, clone) as copy:
                check(copy.read(0, 4096) == payload(i, 4096) and copy.read(1023 * GIB, len(data)) == data)
    for case, rounds in costs.items():
        print(json.dumps({'case': case, **medians(rounds), 'max_ms': round(max(r['ms'] for r in rounds), 1)}), flush=True)


for what in sys.argv[1:] or ['snapshot', *RBD]:
    if what == 'snapshot':
        with Cloud('--no-compute', '--no-access-log') as running:
            snapshots(running, Api(running))
    else:
        with started(what) as running:
            compare(*running, what)
