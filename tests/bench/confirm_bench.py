#!/usr/bin/env tests/python
"""Tells a slower row from noise, by many short turns with the previous release. See tests/bench/README.md.

    tools/isolate tests/bench/confirm_bench.py POLICY SIZE [https] [cold]
    tools/isolate tests/bench/confirm_bench.py volume|one-loop PATTERN SIZE DEPTH

  POLICY SIZE  PUT, GET with the page cache dropped, and warm GET; with cold, only GET after a restart
  volume       a case of block_load.py, such as randwrite 4k 1, on three nodes; one-loop: on one process with one loop
  TURNS        in the environment: of each release (40)
  T            in the environment: seconds of a volume's turn (3)
  PREVIOUS     in the environment: another program to compare with

Prints each row's ratio with its 95% interval, and fails unless the whole interval is above 0.9."""
import contextlib
import json
import os
import sys

from block_load import CASES, GIB, fio, measure, new_volume, over_nbd, row_name
from rounds import confirm
from systems import SIZES, Cluster, Lab, OneProcess, drop_page_cache, read_once, releases, turns
from testkit.cinder import Api

TURNS = int(os.environ.get('TURNS', '40'))
# A turn's PUTs take about a third of a second, and a second at the largest size.
OBJECTS = {'4k': 1000, '64k': 300, '1m': 48, '16m': 16}
WARM_READS = 4   # Of each object.


def alternate(systems, turn):
    """By row, the rates of each pair of turns. turn(name, number) returns rates by row."""
    pairs = [turns(systems, number, lambda name: turn(name, number)) for number in range(TURNS)]
    return {row: [{name: pair[name][row] for name in systems} for pair in pairs] for row in pairs[0]['ringstack']}


def objects(systems, size):
    count = OBJECTS[size]

    def turn(name, number):
        system, names = systems[name], (f'--size={size}', f'--prefix={number}-')
        results = {'PUT': system.run('--op=put', *names, f'--count={count}')}
        drop_page_cache()
        results['dropped GET'] = read_once(system, names, count)
        results['warm GET'] = system.run('--op=get', *names, f'--objects={count}', f'--count={WARM_READS * count}')
        return {row: result['ops_per_s'] for row, result in results.items()}
    return alternate(systems, turn)


def cold(systems, size):
    count, names = 3 * OBJECTS[size], (f'--size={size}', '--prefix=cold-')
    for system in systems.values():
        system.run('--op=put', *names, f'--count={count}')

    def turn(name, _):
        systems[name].restart()
        drop_page_cache()
        return {'cold GET': read_once(systems[name], names, count)['ops_per_s']}
    return alternate(systems, turn)


def cluster_volume(lab, program):
    return new_volume(Cluster(lab, policy='replicated-3', program=program))


def one_loop_volume(lab, program):
    cloud = OneProcess(lab, '--loops', '1', program=program).cloud
    return f'nbd+unix:///{Api(cloud).volume(size=GIB)["id"]}?socket={cloud.data}/nbd.sock'


def volumes(uris, case):
    targets = {name: over_nbd(uri) for name, uri in uris.items()}
    for target in targets.values():
        fio(target, 'write', '1m', 8)
    return alternate(targets, lambda name, _: {row_name(case): measure(name, targets[name], case)})


def rows(stack, words):
    def each(start):
        return {name: start(stack.enter_context(Lab()), program) for name, program in releases(['previous']).items()}

    match words:
        case ['volume' | 'one-loop' as where, pattern, size, depth] if depth.isdigit():
            case = pattern, size, int(depth)
            if case in CASES:
                return volumes(each(one_loop_volume if where == 'one-loop' else cluster_volume), case)
        case ['ec-4-2' | 'replicated-3' as policy, size, *more] if size in SIZES and set(more) <= {'https', 'cold'}:
            systems = each(lambda lab, program: Cluster(lab, 'https' in more, policy, program))
            return cold(systems, size) if 'cold' in more else objects(systems, size)
    sys.exit(__doc__)


def main():
    if TURNS < 10:
        sys.exit('TURNS must be at least 10')
    with contextlib.ExitStack() as stack:
        results = [confirm(row, pairs) for row, pairs in rows(stack, sys.argv[1:]).items()]
    for result in results:
        print(json.dumps(result))
    doubtful = [f'{result["row"]}: {result["verdict"]}' for result in results if result['verdict'] != 'passes']
    sys.exit('\n'.join(doubtful) or None)


main()
