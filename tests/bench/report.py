#!/usr/bin/env tests/python
"""Writes the tables of docs/performance.md and the README's chart from the results of one `make bench`.

    tests/bench/report.py RESULTS_DIRECTORY [PART]

With a PART, it writes only that part's tables: failover, neighbour, hard-disks, bucket, merges, queue, links, tls,
stream, cold or ten-million. The chart is drawn from the page.
Each table replaces what stands between <!-- bench:NAME --> and <!-- /bench -->. The page gets the figures.
The tables that have goals are also printed, with whether each goal is met. A table whose part has not passed
says so on the page, and fails the command once the others are written.
A row that is slower than in the previous release fails the command too, and so does a part without that comparison.
If no part has passed, or the parts measured different commits, the command fails and writes nothing."""
import sys
from pathlib import Path

from chart import draw
from tables import (COLD_TABLES, FAILOVER_TABLES, NEIGHBOUR_TABLES, PAGE, TABLES, TEN_MILLION_TABLES, MixedCommits,
                    Results, number, read_multiples, rewrite, verdict_table)
from verdict import complaints

CHART = PAGE.parent / 'pictures/performance.svg'
GROUPS = {'failover': FAILOVER_TABLES, 'neighbour': NEIGHBOUR_TABLES, 'ten-million': TEN_MILLION_TABLES,
          'cold': COLD_TABLES,
          **{name: {name: TABLES[name]}
             for name in ('hard-disks', 'bucket', 'merges', 'queue', 'links', 'tls', 'stream')}}
COMPARED = ('minio', 'seaweedfs', 'block', 'tls', 'stream', 'loops', 'cold')   # With the previous release.
CHARTED = {'tls': 'MinIO, 4+2 erasure coding, TLS on both sides', 'stream': 'The same, with one client',
           'seaweedfs': 'SeaweedFS without TLS, three copies', 'block': 'Ceph RBD without TLS, three copies'}


def chart(page):
    groups = {title: bars for name, title in CHARTED.items() if (bars := read_multiples(page, name))}
    return draw("Ringstack's rate as a multiple of its peers', on three nodes", groups, number)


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
    CHART.write_text(chart(page))
    if not partial:
        print(verdict_table(line for part in COMPARED for line in results.lines(part)))
        missing += complaints({part: results.lines(part) for part in COMPARED})
    sys.exit('\n'.join(missing) or None)


main()
