#!/usr/bin/env tests/python
"""Writes the tables of docs/performance.md and the README's chart from the results of one `make bench`.

    tests/bench/report.py RESULTS_DIRECTORY [failover|neighbour|hard-disks|bucket|queue|links|cold|ten-million]

With the name of a part, it writes only that part's tables.
Each table replaces what stands between <!-- bench:NAME --> and <!-- /bench -->. The page gets the figures.
The tables that have goals are also printed, with whether each goal is met. A table whose part has not passed
says so on the page, and fails the command once the others are written.
A row that is slower than in the previous release fails the command too, and so does a part without that comparison.
If no part has passed, or the parts measured different commits, the command fails and writes nothing."""
import sys
from pathlib import Path

from chart import draw
from tables import (BLOCK_CASES, COLD_TABLES, FAILOVER_TABLES, NEIGHBOUR_TABLES, PAGE, SIZES, TABLES,
                    TEN_MILLION_TABLES, Missing, MixedCommits, Results, multiple, number, rewrite, verdict_table)
from verdict import complaints

CHART = PAGE.parent / 'pictures/performance.svg'
GROUPS = {'failover': FAILOVER_TABLES, 'neighbour': NEIGHBOUR_TABLES, 'ten-million': TEN_MILLION_TABLES,
          'cold': COLD_TABLES, **{name: {name: TABLES[name]} for name in ('hard-disks', 'bucket', 'queue', 'links')}}
COMPARED = ('minio', 'seaweedfs', 'block', 'tls', 'stream', 'loops', 'cold')   # With the previous release.


def chart(results):
    def bars(peer):
        kinds = ('PUT', 'warm', 'put'), ('GET', 'warm', 'get'), ('Cold GET', 'cold', 'get')
        return [(f'{kind} {name}', multiple(results.one(peer, mode=mode, op=op, size=size), peer))
                for kind, mode, op in kinds for size, (name, _) in SIZES.items()]
    volumes = [(name, multiple(results.one('block', case=list(case)), 'ceph')) for case, name in BLOCK_CASES.items()]
    return draw("Ringstack's rate as a multiple of its peers', on three nodes",
                {'MinIO, 4+2 erasure coding': bars('minio'), 'SeaweedFS, three copies': bars('seaweedfs'),
                 'Ceph RBD, three copies': volumes}, number)


def main():
    if len(sys.argv) not in (2, 3) or set(sys.argv[2:]) - set(GROUPS):
        sys.exit(__doc__)
    if not Path(sys.argv[1]).is_dir():
        sys.exit(f'{sys.argv[1]} is no directory')
    results, partial = Results(sys.argv[1]), bool(sys.argv[2:])
    try:
        page, missing = rewrite(PAGE.read_text(), GROUPS[sys.argv[2]] if partial else TABLES, results)
    except MixedCommits as error:
        sys.exit(str(error))
    if not results.versions:
        sys.exit(f'no part of these tables has passed in {sys.argv[1]}, so the page is unchanged')
    PAGE.write_text(page)
    try:
        if not partial:
            CHART.write_text(chart(results))
    except Missing as error:
        missing.append(f'{CHART} is of an earlier run: {error}')
    if not partial:
        print(verdict_table(line for part in COMPARED for line in results.lines(part)))
        missing += complaints({part: results.lines(part) for part in COMPARED})
    sys.exit('\n'.join(missing) or None)


main()
