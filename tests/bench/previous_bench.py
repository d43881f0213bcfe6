#!/usr/bin/env tests/python
"""Objects and volumes on three nodes, in turn with the previous release. See tests/bench/README.md.

    tools/isolate tests/bench/previous_bench.py [objects] [tls] [stream] [volume] [POLICY...] [SIZE...]

  T            in the environment: seconds per measurement (3)
  STREAM_SIZE  in the environment: of the object for stream (5g)
  PREVIOUS     in the environment: another program to compare with

Prints one JSON line per row, and fails if any is more than 10% slower in the median of three alternating rounds."""
import contextlib
import sys

from block_load import CASES, fio, measure, new_volume, over_nbd, row_name
from rounds import complaint, print_verdict
from systems import (PROGRAM, ROUNDS, SIZES, STREAM_SIZE, Cluster, Lab, against_previous, object_rows,
                     previous_program, stream_rounds, turns)

POLICIES = ('ec-4-2', 'replicated-3')


@contextlib.contextmanager
def both(previous, policy, https=False):
    with Lab() as ours, Lab() as theirs:
        yield {'ringstack': Cluster(ours, https, policy=policy),
               'previous': Cluster(theirs, https, policy=policy, program=previous)}


def objects(previous, policies, sizes, https=False):
    for policy in policies:
        with both(previous, policy, https) as systems:
            for row in object_rows(systems, sizes, cold=not https):
                yield against_previous(policy, https, *row)


def tls(previous, policies, sizes):
    """With the first policy only."""
    return objects(previous, policies[:1], sizes, https=True)


def stream(previous, policies, _):
    """With the first policy only."""
    with both(previous, policies[0]) as systems:
        for op, rounds in stream_rounds(systems).items():
            rates = [{name: result['mb_per_s'] for name, result in r.items()} for r in rounds]
            yield f'{policies[0]} {op.upper()} {STREAM_SIZE}, one stream', rates


def volume(previous, *_):
    """The cases of block_bench.py, whatever the policies and sizes of objects."""
    with both(previous, 'replicated-3') as systems:
        targets = {name: over_nbd(new_volume(system)) for name, system in systems.items()}
        for target in targets.values():
            fio(target, 'write', '1m', 8)
        for case in CASES:
            yield row_name(case), [turns(targets, number, lambda name: measure(name, targets[name], case))
                                   for number in range(ROUNDS)]


def main():
    def named(words):
        return [word for word in words if word in sys.argv[1:]] or words
    parts = {'objects': objects, 'tls': tls, 'stream': stream, 'volume': volume}
    if unknown := set(sys.argv[1:]) - {*parts, *POLICIES, *SIZES}:
        sys.exit(f'unknown: {" ".join(sorted(unknown))}\n{__doc__}')
    previous = previous_program()
    print(f'{PROGRAM} against {previous}', file=sys.stderr)
    results = []
    for part in named(parts):
        for row, rounds in parts[part](previous, named(POLICIES), named(SIZES)):
            results.append(print_verdict(row, rounds))
    sys.exit(complaint(results))


main()
