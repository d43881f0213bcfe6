#!/usr/bin/env tests/python
"""One path in turn with the previous release, within ten minutes. See tests/bench/README.md.

    tools/bench previous POLICY SIZE [https] [cold]
    tools/bench previous POLICY stream
    tools/bench previous volume|one-loop PATTERN SIZE DEPTH

  POLICY    ec-4-2 or replicated-3
  SIZE      4k, 64k, 1m or 16m: PUT, GET with the page cache dropped, and warm GET; with cold, only GET after a restart
  stream    one large PUT, GET or copy at a time, over HTTPS
  volume    a case of block_load.py, such as randwrite 4k 1, on three nodes; one-loop: on one process with one loop
  PREVIOUS  in the environment: another program to compare with"""
import sys

from block_load import CASES, GIB, Target, case_row, fio, new_volume, over_nbd
from method import Plan, run_rows
from object_load import OBJECTS, clusters, fresh_rows, restarted_rows, stream_rows
from systems import Cluster, Lab, OneProcess, releases
from tables import POLICIES
from testkit.cinder import Api

PLAN = Plan(most=200, patience_s=240, limit_s=420)
STREAM_PLAN = PLAN._replace(patience_s=80, limit_s=120)   # For each of three rows.


def cluster_volume(lab, program):
    cluster = Cluster(lab, policy='replicated-3', program=program)
    return Target(over_nbd(new_volume(cluster)), cluster.pids())


def one_loop_volume(lab, program):
    system = OneProcess(lab, '--loops', '1', program=program)
    volume = Api(system.cloud).volume(size=GIB)
    return Target(over_nbd(f'nbd+unix:///{volume["id"]}?socket={system.cloud.data}/nbd.sock'), system.pids())


def volume_rows(start, case):
    with Lab() as lab:
        targets = {name: start(lab.enter_context(Lab()), program) for name, program in releases(['previous']).items()}
        for target in targets.values():
            fio(target.options, 'write', '1m', 8)
        yield case_row(targets, case, PLAN)


def rows(words):
    cases = {tuple(map(str, case)): case for case in CASES}
    match words:
        case ['volume' | 'one-loop' as where, *case] if tuple(case) in cases:
            yield from volume_rows(one_loop_volume if where == 'one-loop' else cluster_volume, cases[tuple(case)])
        case [policy, 'stream'] if policy in POLICIES:
            with clusters(releases(['previous']), policy, https=True) as stores:
                yield from stream_rows(stores, STREAM_PLAN)
        case [policy, size, *more] if policy in POLICIES and size in OBJECTS and set(more) <= {'https', 'cold'}:
            with clusters(releases(['previous']), policy, 'https' in more) as stores:
                yield from restarted_rows(stores, [size], PLAN) if 'cold' in more else fresh_rows(stores, size, PLAN)
        case _:
            sys.exit(__doc__)


sys.exit(run_rows(rows(sys.argv[1:]), compared=True))
