"""Rounds of `ringstack bench` beside other work, and the verdict on rounds against the previous release."""
import json
import math
import statistics
import subprocess

from testkit import cloud

RATIO_MIN = 0.9   # Of the previous release's rate.


def load(c, container, op, *more):
    url = 'http://127.0.0.1:%d/auth/v1.0' % (c.base + 1)
    done = subprocess.run([cloud.PROGRAM, 'bench', '--auth-url', url, '--user', 'admin:admin', '--key', cloud.PASSWORD,
                           '--container', container,
                           '--op', op, '--json', *more], stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(done.stdout)


def short(results):
    """The median of some rounds."""
    return {name: sorted(value(r) for r in results)[len(results) // 2] for name, value in
            (('per_s', lambda r: r['ops_per_s']), ('p50_ms', lambda r: r['latency_ms']['p50']),
             ('p99_ms', lambda r: r['latency_ms']['p99']))}


def judge(row, rounds):
    """A row's result. Each round has the rates 'ringstack' and 'previous'.

    The machine's speed drifts between rounds, so the verdict takes the median ratio, not the ratio of the medians."""
    cloud.check(rounds and all(r['previous'] > 0 for r in rounds), f'{row}: no rate of the previous release')
    ratios = [r['ringstack'] / r['previous'] for r in rounds]
    ratio = statistics.median(ratios)
    return {'row': row, 'slower': ratio < RATIO_MIN, 'ratio': round(ratio, 3), 'rounds': rounds}


def confirm(row, pairs):
    """A row's result from many pairs of rates: their geometric mean ratio, and its 95% interval."""
    logs = [math.log(pair['ringstack'] / pair['previous']) for pair in pairs]
    student_t = 1.96 + 2.7 / (len(logs) - 1)   # Within 1% from ten pairs on.
    mean, error = statistics.mean(logs), student_t * statistics.stdev(logs) / math.sqrt(len(logs))
    low, high = math.exp(mean - error), math.exp(mean + error)
    verdict = 'undecided; raise TURNS'
    if low >= RATIO_MIN:
        verdict = 'passes'
    if high < RATIO_MIN:
        verdict = 'slower'
    return {'row': row, 'ratio': round(math.exp(mean), 3), 'interval': [round(low, 3), round(high, 3)],
            'verdict': verdict}


def complaint(results):
    """Why the results of judge() fail, or None."""
    if not results:
        return 'no row was measured'
    slower = [f'  {r["row"]}: {r["ratio"]} of its rate' for r in results if r['slower']]
    if not slower:
        return None
    return '\n'.join([f'{len(slower)} of {len(results)} rows are more than {1 - RATIO_MIN:.0%} slower than the '
                      'previous release:', *slower])


def complaints(parts):
    """From the JSON lines of each part, by name. One part's verdicts do not stand in for another's."""
    found = {part: complaint([line for line in lines if 'slower' in line]) for part, lines in parts.items()}
    return [f'{part}: {text}' for part, text in found.items() if text]


def print_verdict(row, rounds):
    result = judge(row, rounds)
    print(json.dumps(result), flush=True)
    return result


def run_rows(rows, compared):
    """Runs a generator of names and rounds to its end. Returns the complaint, if the previous release is compared."""
    results = [print_verdict(row, rounds) for row, rounds in rows if compared]
    return complaint(results) if compared else None


def rates(rounds, rate):
    """The rounds with rate(result) in place of each result."""
    return [{name: rate(result) for name, result in r.items()} for r in rounds]
