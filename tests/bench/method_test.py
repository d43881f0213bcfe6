#!/usr/bin/env tests/python
"""The verdict of `make bench` on rounds against the previous release, and its tables, from given and seeded turns."""
import contextlib
import io
import json
import os
import random
import re
import subprocess
import tempfile
from pathlib import Path
from unittest import mock

import counters
import method
import object_load
import systems
import tables
import verdict
from testkit.cloud import Report, check

COSTS = {'ios': 2, 'seeks': 0, 'syscalls': None, 'cpu_us': 1500}
# A turn's noise in CPU time, the most rounds, and of 100 rows: equal ones that pass, and costlier ones that fail.
ERROR_RATES = (0.05, 60, 98, 98), (0.1, 60, 98, 88), (0.05, 30, 93, 98), (0.1, 30, 88, 50)


def judge(**ours):
    """Against a release that has 100 of everything. A measure that is not given is equal."""
    count = max(map(len, ours.values()))
    equal = dict.fromkeys(verdict.MEASURES, 100)
    return verdict.judge([{'ringstack': equal | {measure: values[n] for measure, values in ours.items()},
                           'previous': equal} for n in range(count)])


def simulate(speeds, seed=0, noise={}, more={}, turn_s=0, plan=method.Plan(), **labels):
    """The JSON line of systems with these speeds. By measure: how much a turn varies, and this release's factor."""
    rng, clock = random.Random(seed), mock.Mock(**{'monotonic.return_value': 0})

    def turn(name, *_):
        clock.monotonic.return_value += turn_s
        sample = {'rate': speeds[name], **COSTS}
        for measure, deviation in noise.items():
            sample[measure] *= rng.lognormvariate(0, deviation)
        for measure, factor in more.items() if name == 'ringstack' else ():
            sample[measure] *= factor
        return {'key': sample}
    with mock.patch.object(method, 'time', clock):
        return method.alternate(speeds, turn, plan)['key'].line('a row', **labels)


def test_limit():
    """each cost fails a row if it is surely more than 5% higher, at an equal rate too"""
    for cost in 'cpu_us', 'syscalls', 'ios':
        check(judge(**{cost: [104.9] * 2})['verdict'] == 'passes', cost)
        found = judge(**{cost: [105.1] * 2})
        check((found['verdict'], found['worse']) == ('slower', [cost]), found)
        check(judge(**{cost: [100, 120] * 5})['verdict'] == 'undecided', cost)
        check(judge(**{cost: [100, 120] * 15})['verdict'] == 'slower', cost)


def test_noise():
    """a noisy rate and stray I/Os leave a row decided, and noisy CPU time or system calls do not"""
    noisy = [70, 143] * 5
    for measure, wanted in ('rate', 'passes'), ('ios', 'passes'), ('cpu_us', 'undecided'), ('syscalls', 'undecided'):
        check(judge(**{measure: noisy})['verdict'] == wanted, measure)
    cached = {'rate': 1, 'cpu_us': 1, 'ios': 0}
    for ios, wanted in (0.003, 'passes'), (1, 'slower'):
        check(verdict.judge([{'ringstack': cached | {'ios': ios}, 'previous': cached}] * 2)['verdict'] == wanted, ios)


def test_waiting():
    """a rate that is clearly lower fails a row whose costs are equal"""
    check(judge(rate=[95.01] * 2)['verdict'] == 'passes' and judge(rate=[94.99] * 2)['worse'] == ['rate'])
    check(judge(rate=[64, 100] * 5)['verdict'] == 'undecided' and judge(rate=[64, 100] * 20)['verdict'] == 'slower')


def test_coverage():
    """95% of the intervals hold the true ratio, with few rounds too"""
    rng = random.Random(1)
    for rounds in 2, 6, 20:
        found = [verdict.interval([rng.lognormvariate(0, 0.3) for _ in range(rounds)]) for _ in range(1000)]
        check(930 <= sum(low <= 1 <= high for _, low, high in found) <= 970, rounds)
    check([round(verdict.student_t(freedom, 0.999), 2) for freedom in (1, 2, 9, 60)] == [636.62, 31.6, 4.78, 3.46])


def test_drift():
    """each turn is compared with that of its own round"""
    rounds = [{'ringstack': {'rate': 1, 'cpu_us': 1.1 * us}, 'previous': {'rate': 1, 'cpu_us': us}} for us in (5, 90)]
    check(verdict.judge(rounds)['ratios']['cpu_us'] == [1.1] * 3)


def test_error_rates():
    """equal releases pass, and 10% more CPU time or a rate that is 15% lower fails as often as the README says"""
    def verdicts(cpu_noise, most, **more):
        noise, plan = {'rate': 0.2, 'cpu_us': cpu_noise, 'ios': 0.2}, method.Plan(most=most)
        return [simulate(dict.fromkeys(method.RELEASES, 100), seed, noise, more, 1, plan)['verdict']
                for seed in range(100)]
    false_alarms = 0
    for cpu_noise, most, passes, fails in ERROR_RATES:
        equal, costly = verdicts(cpu_noise, most), verdicts(cpu_noise, most, cpu_us=1.1)
        check(equal.count('passes') >= passes and costly.count('slower') >= fails, (cpu_noise, most))
        false_alarms += equal.count('slower')
    check(false_alarms <= 1 and verdicts(0.05, 60, rate=0.85).count('slower') >= 75)


def test_turns():
    """the releases go first equally often, a peer leaves after one counted round, and only timed rounds give rates"""
    order = []

    def turn(name, _, meter):
        order.append(name)
        if meter is counters.counted:
            return {'key': {**COSTS, 'rate': 1, 'cpu_us': 4, 'ios': 14 if name == 'ringstack' else 7}}
        return {'key': {'rate': 100, 'cpu_us': 3}}
    line = method.alternate(['ringstack', 'previous', 'peer'], turn)['key'].line('a row')
    first = [name for name in order if name != 'peer'][::2]
    check((first.count('ringstack'), first.count('previous'), order.count('peer')) == (30, 30, 11))
    check(line['worse'] == ['ios'] and line['costs']['peer'] == {**COSTS, 'ios': 7, 'cpu_us': 3})
    check(line['rounds'] == [dict.fromkeys(line['costs'], 100)] * 10)


def test_fixed_plan():
    """a fill knows its number of rounds, with and without the previous release"""
    for names in ['ringstack'], method.RELEASES:
        turn, plan = mock.Mock(return_value={'key': {'rate': 1, **COSTS}}), method.fixed_plan(4)
        method.alternate(names, turn, plan)
        check(turn.call_count == len(names) * method.count_rounds(names, plan), names)


def test_new_buckets():
    """a release's counted turns each have a new bucket, and all turns that give rates share one, as a peer's do"""
    class Store(systems.System):
        port, key, secret, ca, pids = 1, '', '', None, list

        def __init__(self):
            self.urls = set()

        def run(self, *options):
            self.urls |= {word for word in self.command(*options) if word.startswith('--url')}
            return {'rate': 1, 'ops': 1, 'next': 1, **COSTS}

    stores = object_load.Stores(dict.fromkeys([*method.RELEASES, 'peer']))
    stores.systems = {name: Store() for name in stores.starts}
    counted = mock.Mock(side_effect=lambda _, load: load())
    with mock.patch.multiple(method, timed=counted.side_effect, counted=counted):
        with mock.patch.object(object_load, 'counted', counted):
            list(object_load.fresh_rows(stores, '4k', method.fixed_plan(4), drop=False))
    check([len(store.urls) for store in stores.systems.values()] == [5, 5, 1])


def test_plan():
    """a clear row ends early, one that barely passes with the patience, and any other with the limit"""
    plan = method.Plan(patience_s=60, limit_s=400)
    for ours, ends in (({'cpu_us': [100, 100]}, [True] * 3), ({'cpu_us': [92, 109] * 5}, [False, True, True]),
                       ({'rate': [80, 125]}, [False, True, True]),
                       ({'cpu_us': [80, 125]}, [False, False, True]), ({'ios': [110, 110]}, [False, False, True]),
                       ({'rate': [60, 100]}, [False, False, True])):
        check([plan.is_done(20, seconds, [judge(**ours)]) for seconds in (1, 60, 400)] == ends, ours)


def test_run_rows():
    """all rows are shown with their verdicts, and only slower ones fail the run"""
    lines = [simulate(dict.fromkeys(method.RELEASES, 100), 1, **how)
             for how in ({'more': {'cpu_us': 1.1, 'rate': 0.5}}, {'noise': {'cpu_us': 2}}, {})]
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()) as shown:
        result = method.run_rows(iter(lines), True)
    check(list(map(json.loads, out.getvalue().splitlines())) == lines)
    check([row.split()[-2] for row in shown.getvalue().strip().splitlines()[2:]] == ['slower', 'undecided', 'passes'])
    check(result.splitlines() == ['1 of 3 rows are slower than in the previous release:',
                                  '  a row: CPU time 1.10 (1.10 to 1.10), rate 0.50 (0.50 to 0.50), slower'])


def test_nothing_measured():
    """a part without verdicts, a single round, a turn that did nothing and a row without CPU time do not pass"""
    parts = {'block': [{'case': 'a table'}, judge(rate=[50, 200])], 'tls': [{'mode': 'tls'}], 'cold': []}
    check(verdict.complaints(parts) == ['tls: no row was compared', 'cold: no row was compared'])
    for ours, why in (({'rate': [100]}, 'needs two rounds'), ({'rate': [100, 0]}, 'no request'),
                      ({'cpu_us': [None, None]}, 'needs two rounds')):
        try:
            result = judge(**ours)
        except AssertionError as error:
            result = str(error)
        check(why in result, ours)


def test_seeks():
    """six interleaved runs seek once each, and seven seek at each I/O"""
    for runs, seeks in (6, 6), (7, 70):
        extents = [((run << 30) + (mib << 20), 1 << 20) for mib in range(10) for run in range(runs)]
        check(counters.count_seeks(extents) == seeks)


def test_not_counted():
    """without tracepoints, the load runs and its counts are absent, with the reason"""
    with mock.patch.object(counters, 'tracepoint', side_effect=OSError('no tracefs')):
        with contextlib.redirect_stderr(io.StringIO()) as shown:
            sample = counters.counted([os.getpid()], lambda: {'ops': 1})
    check(sample.pop('cpu_us') > 0)
    check(sample == {'ops': 1, 'ios': None, 'seeks': None, 'syscalls': None} and 'no tracefs' in shown.getvalue())


def page_from(places, versions={}, **parts):
    """The real page with these results, and the names of the tables that lack theirs."""
    with tempfile.TemporaryDirectory() as directory, contextlib.redirect_stdout(io.StringIO()):
        for part, lines in parts.items():
            Path(directory, part + '.jsonl').write_text(''.join(json.dumps(line) + '\n' for line in lines))
            if version := versions.get(part, 'ringstack 9.9.9 (commit 0123abcd)'):
                Path(directory, part + '.passed').write_text(version + '\n')
        page, missing = tables.rewrite(tables.PAGE.read_text(), places, tables.Results(directory))
    return page, {line.partition(':')[0] for line in missing}


def test_failed_parts():
    """the results of one part reach the page without the others, whose old tables go"""
    places = tables.TABLES
    speeds = {'ringstack': 300, 'ceph': 100, 'nbd': 600, 'disk': 900}
    page, missing = page_from(places, block=[simulate(speeds, case=case) for case in tables.BLOCK_CASES])
    check(missing == set(places) - {'block'}, missing)
    check(page.count(tables.NOT_MEASURED) == len(missing))
    check(page.count('<!-- bench:') == len(places) + len(tables.TEN_MILLION_TABLES))
    check('| 4 KiB reads, QD 1 | 300 | 100 | 600 | 900 | 3.0 (3.0 to 3.0) | 2.0 (2.0 to 2.0) | 2.0 / ' in page)


def test_passed_parts():
    """only a part that has passed reaches the page, and only with parts of the same commit"""
    parts = {'hard-disks': [{'work': 'GET', 'per': 'request', 'ringstack': {'seeks': 77, 'mb_per_s': 400}}],
             'ten-million': cold_lines()}
    places = {'hard-disks': tables.TABLES['hard-disks'], **tables.TEN_MILLION_TABLES}
    page, missing = page_from(places, {'hard-disks': None}, **parts)
    check(missing == {'hard-disks'} and '| GET | request | 77 ' not in page, missing)
    try:
        page_from(places, {'hard-disks': 'ringstack 9.9.9 (commit 99999999)'}, **parts)
        check(False, 'two commits have reached the page')
    except tables.MixedCommits as error:
        check('hard-disks: ringstack 9.9.9 (commit 99999999)' in str(error), error)


def test_bad_input():
    """bad input gets one line that names it, and the page stays as it is"""
    def refusal(*command, **environment):
        done = subprocess.run(command, env={**os.environ, **environment}, capture_output=True, text=True)
        check(done.returncode == 1 and len(done.stderr.splitlines()) == 1, done)
        return done.stderr
    here, page = Path(__file__).parent, tables.PAGE.read_text()
    with tempfile.TemporaryDirectory() as empty:
        try:
            check('the page is unchanged' in refusal(here / 'report.py', empty) and tables.PAGE.read_text() == page)
        finally:
            if tables.PAGE.read_text() != page:
                tables.PAGE.write_text(page)
        check('is no directory' in refusal(here / 'report.py', empty + '/x'))
        for program in empty, empty + '/x', '/bin/true':
            check('PREVIOUS must' in refusal(here / 'cold_bench.py', 'previous', PREVIOUS=program))
    check('TURNS must' in refusal(here / 'cold_bench.py', TURNS='abc'))


def test_other_commit():
    """a table that is written alone names its commit, unless that is the page's and a whole run rewrites both"""
    def note(name, part, commit):
        places = {name: {**tables.TABLES, **tables.TEN_MILLION_TABLES}[name]}
        page, _ = page_from(places, {part: f'ringstack 9.9.9 (commit {commit})'}, **{part: cold_lines()})
        return f'of commit {commit}.' in page.partition(f'bench:{name} ')[2].partition('/bench')[0]
    own = re.search(r'\(commit (\w+)\)', tables.PAGE.read_text())[1]
    check(note('restart', 'cold', '0123abcd') and not note('restart', 'cold', own))
    check(note('ten-million', 'ten-million', own))


def test_large_transfer_goals():
    """large transfers need 1.5 times MinIO's rate, and a copy 3 times"""
    def missed(text):
        return [row.split(' | ')[:2] for row in text.splitlines() if 'missed' in row]
    speeds = {'ringstack': 130, 'minio': 100, 'seaweedfs': 100}
    lines = {'stream': [simulate({'ringstack': rate, 'minio': 100}, op=op, size='1g')
                        for op, rate in (('put', 130), ('get', 200), ('copy', 200))],
             **dict.fromkeys(tables.PEERS, [simulate(speeds, mode='cold', op='get', size=size)
                                            for size in tables.SIZES])}
    results = tables.Results('')
    results.lines, results.require_passed = lines.get, mock.Mock()
    check(missed(tables.cold_table(results, 'cold')) == [['| MinIO', 'GET 16 MiB']])
    check([row[0] for row in missed(tables.stream_table(results))] == ['| PUT 1 GiB', '| COPY 1 GiB'])


def test_chart():
    """the README's chart shows the multiples that the page has"""
    page, chart = tables.PAGE.read_text(), (tables.PAGE.parent / 'pictures/performance.svg').read_text()
    shown = re.findall(r'"end">([^<]*)</text>\n<rect.*\n<text[^>]*>([^<]*)<', chart)
    check(shown and shown == [(label, tables.number(ratio)) for name in ('tls', 'stream', 'seaweedfs', 'block')
                              for label, ratio in tables.read_multiples(page, name)], shown)


def test_added_latency():
    """slow writes in one turn leave the added p99.9 undecided, and slow writes in all turns do not"""
    def turn(slow_ms):
        return {'1000000': 970, str(slow_ms * 1000000): 30}
    alone = [turn(2)] * 10
    check(verdict.added_interval(alone, [turn(2)] * 9 + [turn(50)], 0.999) == (0, 48))
    check(verdict.added_interval(alone, [turn(9)] * 10, 0.999) == (7, 7))
    for added, word in ((1, 4), 'met'), ((0, 48), 'undecided'), ((7, 7), '**missed**'):
        results = mock.Mock()
        results.one.return_value = {'ms_alone_and_beside': dict.fromkeys(('default', 'single'), {'p99.9': [1, 2]}),
                                    'added_ms_interval': {'default': added}}
        check(f'), {word} |' in tables.control_table(results), added)


def test_object_tables():
    """a rate stands beside its costs and its verdict, and large PUTs beside fio's rate in the same rounds"""
    speeds = {'ringstack': 100, 'previous': 200, 'minio': 25, 'seaweedfs': 50, 'disk': 629}
    lines = [simulate(speeds, mode='warm', op=op, size=size) for op in ('put', 'get') for size in tables.SIZES]
    page, _ = page_from(tables.TABLES, minio=lines, seaweedfs=lines)
    check('| GET 64 KiB | 100 | 25 | 4.0 (4.0 to 4.0) | 2.0 / 2.0 | 0.0 / 0.0 | not counted / not counted | 1.5 / 1.5 '
          '| rate 0.50 (0.50 to 0.50), slower |\n' in page)
    check('| `replicated-3` | PUT 1 MiB | 315 | 629 | 50% (50% to 50%) |\n' in page)


def test_hard_disks():
    """a row for hard disks may lack MinIO and a goal"""
    ours = {'seeks': 5.1, 'mb_per_s': 400}
    lines = [{'work': 'GET', 'per': 'request', 'goal': 16, 'ringstack': ours, 'minio': {'seeks': 34, 'mb_per_s': 200}},
             {'work': 'Rebuild', 'per': 'MiB rebuilt', 'ringstack': ours}]
    check('| GET | request | 5.1 | 34 | 400 | 200 |\n| Rebuild | MiB rebuilt | 5.1 | not measured | 400 | not measured'
          in page_from(tables.TABLES, **{'hard-disks': lines})[0])


def cold_lines():
    cpu = {10: 100, 100: 120}
    return ([{'case': 'fill', 'objects': objects, 'write_amplification': 7} for objects in cpu]
            + [{'case': 'get', 'page_cache': how, 'cpu_us': [us, us], 'costs': {'ringstack': {'ios': us / 100}}}
               for how in ('kept', 'dropped') for us in cpu.values()])


def test_sizes():
    """the CPU time of a GET in the larger cloud is compared with that in the smaller"""
    check('kept | 0.10 | 0.12 | 1.20 (1.20 to 1.20) |\n' in page_from(tables.TABLES, cold=cold_lines())[0])
    check('per GET, page cache dropped | 1.0 | 1.2 |  |\n' in page_from(tables.TABLES, cold=cold_lines())[0])


def test_large_bucket():
    """each order of names has its column, and a goal that it misses names that order"""
    def lines(last_per_s):
        times = {'put_without': {'p99_ms': 10}, 'put_during': {'p99_ms': 20}, 'get_without': {'p99_ms': 4}}
        return [{'phase': 'fill', 'tenth': 0, 'per_s': 1000},
                {'phase': 'fill', 'tenth': 9, 'per_s': last_per_s, 'objects': 50000},
                {'phase': 'splits', 'seconds': 12, 'shards': 8}, {'phase': 'list', 'per_s': 90000},
                {'phase': 'empty', 'per_s': 5000}, {'phase': 'beside the fill', **times},
                {'phase': 'last page', 'names': 1000, 'rows': 3000},
                {'phase': 'empty page', 'names': 0, 'rows': 200000}]
    results = tables.Results('')
    results.lines = {'bucket-random': lines(800), 'bucket-ascending': lines(790)}.get
    results.require_passed = mock.Mock()
    text = tables.bucket_table(results)
    check('last tenth | 800 | 790 | ascending, **missed** |' in text, text)
    check('PUT: p99 ms without and during splits | 10, 20 | 10, 20 | all, met |' in text, text)
    check('GET: p99 ms without and during splits | 4.0, no request | 4.0, no request |  |' in text, text)
    check('empty bucket | 200,000 | 200,000 | random, ascending, **missed** |' in text, text)
    results.was_run = 'bucket-ascending'.__eq__
    text = tables.bucket_table(results)
    check('Random' not in text and 'last tenth | 790 | ascending, **missed** |' in text, text)


def test_merges():
    """a p99 during merges is judged against the one without them"""
    results = tables.Results('')
    results.lines = {'merges': [{'phase': 'merges', 'put_without': {'p99_ms': 10}, 'put_during': {'p99_ms': 21}}]}.get
    results.require_passed = mock.Mock()
    text = tables.merges_table(results)
    check('| PUT | 10, 21 | 2, **missed** |' in text and '| GET | no request, no request |  |' in text, text)


def test_longest_pause():
    """a pause is the longest of the three machines', and needs all three"""
    fields = [field for part, field in tables.PAUSES if part == 'pause']
    pauses = [{'fault': fault, **dict.fromkeys(fields, s)} for fault in tables.FAULTS for s in (0.1, 4, 0.2)]
    moves = [{'fault': fault, 'starting_s': 20, 'active_s': 25} for fault in tables.FAULTS]
    page, _ = page_from(tables.FAILOVER_TABLES, pause=pauses, evacuation=moves)
    check('| Pause of volume writes | 4.0 | 4.0 | 4.0 |\n' in page)
    check('failover' in page_from(tables.FAILOVER_TABLES, pause=pauses[:-1], evacuation=moves)[1])


def test_neighbour_goals():
    """each goal beside bulk work is judged against the idle cluster, and a p99 under 20 ms always passes"""
    def missed(median_ms, p99_ms, mb_per_s):
        beside = {**idle, 'read': {'median_ms': median_ms, 'p99_ms': p99_ms}, 'mb_per_s': mb_per_s}
        return list(tables.missed_neighbour_goals(idle, {'alone': {'mb_per_s': 100}, 'beside': beside}))
    idle = dict.fromkeys(tables.SMALL_REQUESTS, {'median_ms': 1, 'p99_ms': 2})
    check(missed(3, 20, 70) == [])
    check(missed(3.1, 21, 69) == ['read median', 'read p99', 'bulk rate'])


def main():
    method.TURNS = 0   # Whatever the environment has.
    report = Report()
    for test in [test for name, test in globals().items() if name.startswith('test_')]:
        with report.test('bench: ' + test.__doc__):
            test()
    report.exit()


main()
