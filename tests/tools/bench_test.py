#!/usr/bin/env tests/python
"""The verdict of `make bench` on rounds against the previous release, and its tables, from given rates."""
import contextlib
import io
import json
import runpy
import tempfile
from pathlib import Path

from testkit.cloud import TOP, Report, check

REPORT = runpy.run_path(f'{TOP}/tests/bench/tables.py')
ROUNDS = runpy.run_path(f'{TOP}/tests/bench/rounds.py')
complaint = ROUNDS['complaint']


def judge(*pairs, row='a row'):
    return ROUNDS['judge'](row, [{'ringstack': ours, 'previous': theirs} for ours, theirs in pairs])


def test_limit():
    """a row fails when it is more than 10% slower, however little more"""
    for rate, slower in (200, False), (100, False), (90, False), (89.99, True), (0, True):
        check(judge(*[(rate, 100)] * 3)['slower'] == slower, rate)


def test_median():
    """one round decides nothing, and two do"""
    check(not judge((10, 100), (95, 100), (95, 100))['slower'])
    check(judge((85, 100), (500, 100), (85, 100))['slower'])


def test_drift():
    """each rate is compared with that of its own round"""
    check(not judge((50, 50), (60, 100), (200, 200))['slower'])
    check(judge((40, 50), (100, 100), (160, 200))['slower'])


def test_confirm():
    """many turns decide a row only if their whole interval is on one side of the limit"""
    def confirm(*rates):
        return ROUNDS['confirm']('a row', [{'ringstack': rate, 'previous': 100} for rate in rates])
    check(confirm(*[80, 125] * 5)['verdict'].startswith('undecided'))
    check(confirm(*[80, 125] * 20) == {'row': 'a row', 'ratio': 1, 'interval': [0.93, 1.075], 'verdict': 'passes'})
    check(confirm(*[64, 100] * 5)['verdict'].startswith('undecided'))
    check(confirm(*[64, 100] * 20)['verdict'] == 'slower')


def test_complaint():
    """any slower row fails the run, and only those are named"""
    results = [judge((300, 100), row='fast'), judge((80, 100), row='PUT'), judge((50, 100), row='GET')]
    check(complaint(results[:1]) is None)
    check(complaint(results).splitlines() == ['2 of 3 rows are more than 10% slower than the previous release:',
                                              '  PUT: 0.8 of its rate', '  GET: 0.5 of its rate'])


def test_nothing_measured():
    """a run without rows, a row without rounds and a previous release that did nothing do not pass"""
    check(complaint([]) == 'no row was measured')
    for pairs in [], [(100, 100), (100, 0), (100, 100)]:
        try:
            result = judge(*pairs)
        except AssertionError as error:
            result = str(error)
        check('no rate of the previous release' in result, pairs)


def test_every_part():
    """a part without verdicts fails the report, although the others pass"""
    parts = {'block': [{'case': 'a table'}, judge((100, 100))], 'tls': [{'mode': 'tls'}], 'cold': []}
    check(ROUNDS['complaints'](parts) == ['tls: no row was measured', 'cold: no row was measured'])


def test_run_rows():
    """every row is measured, also after a slower one and without the previous release"""
    def run(compared, *rounds):
        rows = iter([(f'row {number}', [r]) for number, r in enumerate(rounds)])
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            result = ROUNDS['run_rows'](rows, compared)
        check(next(rows, None) is None)
        return result, [json.loads(line)['slower'] for line in printed.getvalue().splitlines()]
    slow, level = {'ringstack': 50, 'previous': 100}, {'ringstack': 100, 'previous': 100}
    result, verdicts = run(True, slow, level)
    check('row 0: 0.5' in result and verdicts == [True, False], result)
    check(run(True, level) == (None, [False]))
    check(run(True) == ('no row was measured', []))
    check(run(False, {'ringstack': 1}, {'ringstack': 2}) == (None, []))


def page_from(tables, **parts):
    """The real page with these results, and the names of the tables that lack theirs."""
    with tempfile.TemporaryDirectory() as directory, contextlib.redirect_stdout(io.StringIO()):
        for part, lines in parts.items():
            Path(directory, part + '.jsonl').write_text(''.join(json.dumps(line) + '\n' for line in lines))
        page, missing = REPORT['rewrite'](REPORT['PAGE'].read_text(), tables, REPORT['Results'](directory))
    return page, {line.partition(':')[0] for line in missing}


def test_failed_parts():
    """the results of one part reach the page without the others, whose old tables go"""
    tables = REPORT['TABLES'] | REPORT['FAILOVER_TABLES']
    rounds = [{'ringstack': 300, 'ceph': 100, 'nbd': 600, 'disk': 900}]
    page, missing = page_from(tables, block=[{'case': case, 'rounds': rounds} for case in REPORT['BLOCK_CASES']])
    check(missing == set(tables) - {'block'}, missing)
    check(page.count(REPORT['NOT_MEASURED']) == len(missing) == page.count('<!-- bench:') - 1)
    check('| 4 KiB reads, QD 1 | 300 | 100 | 600 | 900 | 3.0 (3.0 to 3.0) | 2.0 (2.0 to 2.0) |\n' in page)


def test_disk_share():
    """large PUTs are a share of the disk's best round with any number of files"""
    puts = [{'mode': 'warm', 'op': 'put', 'size': size, 'ringstack': {'ops_per_s': 100}} for size in ('1m', '16m')]
    page, _ = page_from({'disk-share': REPORT['TABLES']['disk-share']}, minio=puts, seaweedfs=puts,
                        limits=[{'disk_write_mb_s': {1: [300, 310], 3: [200, 629], 6: [400, 400]}}])
    check('| `replicated-3` | PUT 1 MiB | 315 | 50% |\n' in page)


def test_longest_pause():
    """a pause is the longest of the three machines', and needs all three"""
    fields = [field for part, field in REPORT['PAUSES'] if part == 'pause']
    pauses = [{'fault': fault, **dict.fromkeys(fields, s)} for fault in REPORT['FAULTS'] for s in (0.1, 4, 0.2)]
    moves = [{'fault': fault, 'starting_s': 20, 'active_s': 25} for fault in REPORT['FAULTS']]
    page, _ = page_from(REPORT['FAILOVER_TABLES'], pause=pauses, evacuation=moves)
    check('| Pause of volume writes | 4.0 | 4.0 | 4.0 |\n' in page)
    check('failover' in page_from(REPORT['FAILOVER_TABLES'], pause=pauses[:-1], evacuation=moves)[1])


def test_neighbour_goals():
    """each goal beside bulk work is judged against the idle cluster, and a p99 under 20 ms always passes"""
    def missed(median_ms, p99_ms, mb_per_s):
        beside = {**idle, 'read': {'median_ms': median_ms, 'p99_ms': p99_ms}, 'mb_per_s': mb_per_s}
        return list(REPORT['missed_neighbour_goals'](idle, {'alone': {'mb_per_s': 100}, 'beside': beside}))
    idle = dict.fromkeys(REPORT['SMALL_REQUESTS'], {'median_ms': 1, 'p99_ms': 2})
    check(missed(3, 20, 70) == [])
    check(missed(3.1, 21, 69) == ['read median', 'read p99', 'bulk rate'])


def main():
    report = Report()
    for test in [test for name, test in globals().items() if name.startswith('test_')]:
        with report.test('bench: ' + test.__doc__):
            test()
    report.exit()


main()
