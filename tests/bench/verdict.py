"""The statistics of the benchmarks: a ratio's interval, and a row's verdict against the previous release."""
import collections
import math
import random
import statistics

from testkit.cloud import check

RATIO_MIN = 0.95   # Of the previous release's rate.
STUDENT_T = {1: 12.706, 2: 4.303, 3: 3.182, 4: 2.776}   # Two-sided 95%, by degrees of freedom.
RESAMPLES = 200


def student_t(freedom):
    """Beyond the table, the series is within 0.2%."""
    return STUDENT_T.get(freedom, 1.96 + 2.372 / freedom + 2.823 / freedom ** 2 + 2.556 / freedom ** 3)


def interval(values):
    """The geometric mean, and both ends of its 95% interval."""
    check(len(values) >= 2, 'an interval needs two rounds')
    logs = [math.log(value) for value in values]
    mean, error = statistics.fmean(logs), student_t(len(logs) - 1) * statistics.stdev(logs) / math.sqrt(len(logs))
    return math.exp(mean), math.exp(mean - error), math.exp(mean + error)


def quantile_ms(turns, share):
    """Over all turns, since one has too few requests for a p99.9. A turn counts its requests by their time in ns."""
    counts = collections.Counter()
    for turn in turns:
        counts.update({int(ns): count for ns, count in turn.items()})
    left = share * counts.total()
    for ns in sorted(counts):
        left -= counts[ns]
        if left <= 0:
            return ns / 1e6
    raise AssertionError('no turn completed a request')


def added_interval(alone, beside, share):
    """The 95% bootstrap interval of the ms that a quantile rises by. Slow requests cluster, so it draws rounds."""
    def draw():
        numbers = rng.choices(range(len(alone)), k=len(alone))
        return quantile_ms((beside[n] for n in numbers), share) - quantile_ms((alone[n] for n in numbers), share)
    rng = random.Random(0)
    ends = statistics.quantiles([draw() for _ in range(RESAMPLES)], n=40)
    return ends[0], ends[-1]


def ratios(rounds, over):
    """Ringstack's rate over another's in each round that has both, because the machine's speed drifts."""
    shared = [r for r in rounds if over in r]
    check(all(r['ringstack'] > 0 and r[over] > 0 for r in shared), 'a turn completed no request')
    return [r['ringstack'] / r[over] for r in shared]


def judge(rounds):
    """Each round has the rates 'ringstack' and 'previous'."""
    ratio, low, high = interval(ratios(rounds, 'previous'))
    verdict = 'undecided'
    if low >= RATIO_MIN:
        verdict = 'passes'
    if high < RATIO_MIN:
        verdict = 'slower'
    return {'verdict': verdict, 'ratio': round(ratio, 3), 'interval': [round(low, 3), round(high, 3)]}


def describe(line):
    return '{:.2f} ({:.2f} to {:.2f}), {}'.format(line['ratio'], *line['interval'], line['verdict'])


def complaint(lines):
    """Why a part with these JSON lines fails, or None."""
    judged = [line for line in lines if 'verdict' in line]
    if not judged:
        return 'no row was compared'
    slower = [f'  {line["row"]}: {describe(line)}' for line in judged if line['verdict'] == 'slower']
    if not slower:
        return None
    return '\n'.join([f'{len(slower)} of {len(judged)} rows are more than {1 - RATIO_MIN:.0%} slower than the '
                      'previous release:', *slower])


def complaints(parts):
    """From the JSON lines of each part, by name. One part's verdicts do not stand in for another's."""
    return [f'{part}: {text}' for part, lines in parts.items() if (text := complaint(lines))]
