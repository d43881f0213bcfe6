#!/usr/bin/env tests/python
"""Objects and volumes on three nodes, in turn with the previous release. See tests/bench/README.md.

    tools/isolate tests/bench/previous_bench.py [warm] [cold] [tls] [stream] [volume] [POLICY...] [SIZE...]

  T            in the environment: seconds per measurement (3)
  STREAM_SIZE  in the environment: of the object for stream (5g)
  PREVIOUS     in the environment: another program to compare with

Prints one JSON line per row, and fails if any is more than 10% slower in the median of three alternating rounds."""
import contextlib
import json
import os
import sys

from block_load import CASES, GIB, fio, measure
from rounds import complaint, judge
from systems import PROGRAM, ROUNDS, SIZES, STREAM_SIZE, Cluster, Lab, cold_rounds, stream_rounds, warm_rounds
from testkit import older
from testkit.cinder import Api

POLICIES = ('ec-4-2', 'replicated-3')


@contextlib.contextmanager
def both(previous, policy, https=False):
    with Lab() as ours, Lab() as theirs:
        yield {'ringstack': Cluster(ours, https, policy=policy),
               'previous': Cluster(theirs, https, policy=policy, program=previous)}


def rates(rounds, rate='ops_per_s'):
    return [{name: result[rate] for name, result in r.items()} for r in rounds]


def warm(previous, policies, sizes, https=False):
    for policy in policies:
        with both(previous, policy, https) as systems:
            for size in sizes:
                for op, rounds in warm_rounds(systems, size).items():
                    yield f'{policy} {op.upper()} {size}{" HTTPS" if https else ""}', rates(rounds)


def tls(previous, policies, sizes):
    """With the first policy only."""
    return warm(previous, policies[:1], sizes, https=True)


def stream(previous, policies, _):
    """With the first policy only."""
    with both(previous, policies[0]) as systems:
        for op, rounds in stream_rounds(systems).items():
            yield f'{policies[0]} {op.upper()} {STREAM_SIZE}, one stream', rates(rounds, 'mb_per_s')


def cold(previous, policies, sizes):
    for policy in policies:
        with both(previous, policy) as systems:
            for size, rounds in cold_rounds(systems, sizes).items():
                yield f'{policy} cold GET {size}', rates(rounds)


def new_volume(machine):
    """As options of fio."""
    created = Api(machine, password=machine.password()).volume(size=GIB)
    return ['--ioengine=nbd', f'--uri=nbd+unix:///{created["id"]}?socket={machine.data}/nbd.sock']


def volume(previous, *_):
    """The cases of block_bench.py, whatever the policies and sizes of objects."""
    with both(previous, 'replicated-3') as systems:
        targets = {name: new_volume(system.machines[0]) for name, system in systems.items()}
        for target in targets.values():
            fio(target, 'write', '1m', 8)
        for case in CASES:
            rounds = [{name: measure('ringstack', target, case) for name, target in targets.items()}
                      for _ in range(ROUNDS)]
            yield 'volume {} {} QD {}'.format(*case), rounds


def main():
    def named(words):
        return [word for word in words if word in sys.argv[1:]] or words
    parts = {'warm': warm, 'cold': cold, 'tls': tls, 'stream': stream, 'volume': volume}
    if unknown := set(sys.argv[1:]) - {*parts, *POLICIES, *SIZES}:
        sys.exit(f'unknown: {" ".join(sorted(unknown))}\n{__doc__}')
    previous = os.path.abspath(os.environ.get('PREVIOUS') or older.build(older.PREVIOUS_RELEASE))
    print(f'{PROGRAM} against {previous}', file=sys.stderr)
    results = []
    for part in named(parts):
        for row, rounds in parts[part](previous, named(POLICIES), named(SIZES)):
            results.append(judge(row, rounds))
            print(json.dumps(results[-1]), flush=True)
    sys.exit(complaint(results))


main()
