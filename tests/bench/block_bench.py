#!/usr/bin/env tests/python
"""A replicated-3 volume on three nodes, in turn with Ceph RBD and files on the same disk. See docs/performance.md.

    tools/isolate tests/bench/block_bench.py [fio] [postgres] [previous]
    tools/isolate tests/bench/block_bench.py neighbour      T: seconds per measurement (3)

  fio       requests per second. 'disk' is a file, and 'nbd' is a file behind qemu-nbd, which shows what NBD costs
  postgres  commits per second, with all targets behind the same NBD client
  neighbour commits per second of one client, alone and beside 1 MiB writes to another volume
  previous  the previous release takes a turn in the rounds

Prints one JSON line per case, with the rates of its alternating rounds."""
import concurrent.futures
import contextlib
import json
import subprocess
import sys
import time
from pathlib import Path

from block_load import CASES, COMPACTION_DELAY_S, GAP_S, GIB, Target, case_row, fio, new_volume, over_nbd, settle
from ceph import Ceph
from method import alternate, run_rows, turns
from postgres import CLIENTS, Postgres
from systems import ROUNDS, SECONDS, Cluster, Lab, releases
from testkit.cloud import until

PARTS = ('fio', 'postgres')
RAMP_S = 1   # Bulk writes begin so long before the commits, and end so long after them.


def export(lab, name, *image):
    """Serves an image with qemu-nbd, and returns the URI and the server's process ID."""
    socket = Path(lab.top, name + '.sock')
    server = subprocess.Popen(['qemu-nbd', '--persistent', '--format=raw', '--cache=none', f'--socket={socket}',
                               *image])
    lab.callback(server.wait)
    lab.callback(server.terminate)
    until('qemu-nbd listens', socket.exists)
    return f'nbd+unix:///?socket={socket}', server.pid


def plain_export(lab):
    path = Path(lab.top, 'exported')
    with path.open('wb') as file:
        file.truncate(GIB << 30)
    return export(lab, 'plain', '--aio=native', path)


@contextlib.contextmanager
def databases(uris):
    with contextlib.ExitStack() as stack:
        servers = {name: stack.enter_context(Postgres(uri)) for name, uri in uris.items()}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Postgres.start, servers.values()))
        settle(COMPACTION_DELAY_S)
        yield servers


def commits(uris, pids):
    def turn(name, _, meter):
        settle(GAP_S)
        return {clients: meter(pids[name], lambda: servers[name].commit(clients, 1)) for clients in CLIENTS}

    with databases(uris) as servers:
        for clients, row in alternate(servers, turn).items():
            yield row.line(f'PostgreSQL commits at concurrency {clients}', clients=clients)


def neighbour_turn(server, target):
    settle()
    alone = server.commit(1, SECONDS)['rate']
    with concurrent.futures.ThreadPoolExecutor() as pool:
        bulk = pool.submit(fio, target, 'write', '1m', 32, '--time_based', f'--runtime={int(SECONDS) + 2 * RAMP_S}')
        time.sleep(RAMP_S)
        return {'alone': alone, 'beside': server.commit(1, SECONDS)['rate'], 'bulk_mib_per_s': bulk.result()['rate']}


def commits_beside_writes():
    with Lab() as lab, Lab() as our_lab:
        cluster, ceph = Cluster(our_lab, policy='replicated-3'), Ceph(lab, GIB)
        bulk = {'ringstack': over_nbd(new_volume(cluster)), 'ceph': ceph.add_image('bulk', GIB)}
        with databases({'ringstack': new_volume(cluster), 'ceph': export(lab, 'ceph', ceph.qemu)[0]}) as servers:
            rounds = [turns(servers, number, lambda name: neighbour_turn(servers[name], bulk[name]))
                      for number in range(ROUNDS)]
    print(json.dumps({'rounds': rounds}), flush=True)


def rows(parts, programs):
    with contextlib.ExitStack() as stack:
        lab = stack.enter_context(Lab())
        clusters = {name: Cluster(stack.enter_context(Lab()), policy='replicated-3', program=program)
                    for name, program in programs.items()}
        uris = {name: new_volume(cluster) for name, cluster in clusters.items()}
        ours = {name: over_nbd(uri) for name, uri in uris.items()}
        uris['nbd'], exporter = plain_export(lab)
        files = {'disk': ['--ioengine=io_uring', '--direct=1', f'--filename={lab.top}/file'],
                 'nbd': over_nbd(uris['nbd'])}
        with concurrent.futures.ThreadPoolExecutor() as pool:   # Ceph's start is mostly waiting.
            starting = pool.submit(Ceph, lab, GIB)
            for target in (ours | files).values():
                fio(target, 'write', '1m', 8)
        ceph = starting.result()
        fio(ceph.fio, 'write', '1m', 8)
        pids = {name: cluster.pids() for name, cluster in clusters.items()}
        pids |= {'ceph': ceph.pids, 'nbd': [exporter], 'disk': []}
        if 'fio' in parts:
            options = ours | {'ceph': ceph.fio} | files
            for case in CASES:
                yield case_row({name: Target(options[name], pids[name]) for name in options}, case)
        if 'postgres' in parts:
            uris['ceph'], _ = export(lab, 'ceph', ceph.qemu)
            yield from commits(uris, pids)


def main():
    words = sys.argv[1:]
    if words == ['neighbour']:
        commits_beside_writes()
        return
    if set(words) - {*PARTS, 'previous'}:
        sys.exit(__doc__)
    sys.exit(run_rows(rows(set(words) & set(PARTS) or PARTS, releases(words)), 'previous' in words))


main()
