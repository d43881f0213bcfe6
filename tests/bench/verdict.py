"""The statistics of the benchmarks: a ratio's interval, and a row's verdict against the previous release."""
import collections
import functools
import math
import random
import statistics

from testkit.cloud import check

COST_CAUGHT = 1.1    # Of the previous release's cost. A row passes once so much is ruled out.
TOLERANCE = 0.05     # Half of that, because two clusters of one program differ a little too.
SURE = 0.999         # A run judges over 250 ratios, and noise must seldom fail one.
# Waiting costs no CPU time, so the rate is judged too.
MEASURES = {'cpu_us': 'CPU time', 'syscalls': 'system calls', 'ios': 'drive I/Os', 'rate': 'rate'}
STEADY_COSTS = ('cpu_us', 'syscalls')   # The other measures can fail a row, but their noise does not hold it up.
STRAY_IOS = 0.1      # Added to a request's I/Os, which may be none, and include those of other programs.
RESAMPLES = 200


@functools.cache
def student_t(freedom, confidence):
    """Two-sided. With t = sqrt(freedom) * tan(angle), the density is a power of the angle's cosine."""
    def area(angle):
        total = angle if freedom % 2 else math.sin(angle)
        for power in range(3 - freedom % 2, freedom, 2):
            total = (math.cos(angle) ** (power - 1) * math.sin(angle) + (power - 1) * total) / power
        return total
    low, high, wanted = 0, math.pi / 2, confidence * area(math.pi / 2)
    while high - low > 1e-9:
        middle = (low + high) / 2
        low, high = (middle, high) if area(middle) < wanted else (low, middle)
    return math.sqrt(freedom) * math.tan(low)


def interval(values, confidence=0.95):
    """The geometric mean, and both ends of its interval."""
    check(len(values) >= 2, 'an interval needs two rounds')
    logs = [math.log(value) for value in values]
    mean = statistics.fmean(logs)
    error = student_t(len(logs) - 1, confidence) * statistics.stdev(logs) / math.sqrt(len(logs))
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
    """Ringstack's figure over another's in each round, because the machine's speed drifts."""
    check(all(r['ringstack'] > 0 and r[over] > 0 for r in rounds), 'a turn completed no request')
    return [r['ringstack'] / r[over] for r in rounds]


def release_ratios(rounds, measure):
    """Of the rounds in which both releases have this measure."""
    added = STRAY_IOS if measure == 'ios' else 0
    pairs = [{name: r[name].get(measure) for name in ('ringstack', 'previous')} for r in rounds]
    return ratios([{name: value + added for name, value in pair.items()}
                   for pair in pairs if None not in pair.values()], 'previous')


def is_worse(measure, values, confidence):
    ratio, low, high = interval(values, confidence)
    if measure == 'rate':
        return ratio < 1 - TOLERANCE and high < 1
    return ratio > 1 + TOLERANCE and low > 1


def judge(rounds):
    """Each round has a sample of 'ringstack' and of 'previous'. A count that cannot be had is left out."""
    found = {measure: release_ratios(rounds, measure) for measure in MEASURES}
    found = {measure: values for measure, values in found.items() if len(values) >= 2 or measure in ('cpu_us', 'rate')}
    ends = {measure: interval(values) for measure, values in found.items()}
    worse = [measure for measure in found if is_worse(measure, found[measure], SURE)]
    looks_worse = any(is_worse(measure, found[measure], 0.95) for measure in found)
    is_wide = any(ends[cost][2] >= COST_CAUGHT for cost in STEADY_COSTS if cost in ends)
    verdict = 'undecided' if looks_worse or is_wide else 'passes'
    if worse:
        verdict = 'slower'
    return {'verdict': verdict, 'worse': worse, 'judged_rounds': len(rounds),
            'ratios': {measure: [round(end, 3) for end in ends[measure]] for measure in ends}}


def ratio_text(line, measure):
    return '{:.2f} ({:.2f} to {:.2f})'.format(*line['ratios'][measure]) if measure in line['ratios'] else 'not counted'


def describe(line):
    """The verdict, after the measures that fail the row, or else after the CPU time."""
    shown = [f'{MEASURES[measure]} {ratio_text(line, measure)}' for measure in line['worse'] or ['cpu_us']]
    return ', '.join([*shown, line['verdict']])


def complaint(lines):
    """Why a part with these JSON lines fails, or None."""
    judged = [line for line in lines if 'verdict' in line]
    if not judged:
        return 'no row was compared'
    slower = [f'  {line["row"]}: {describe(line)}' for line in judged if line['verdict'] == 'slower']
    if not slower:
        return None
    return '\n'.join([f'{len(slower)} of {len(judged)} rows are slower than in the previous release:', *slower])


def complaints(parts):
    """From the JSON lines of each part, by name. One part's verdicts do not stand in for another's."""
    return [f'{part}: {text}' for part, lines in parts.items() if (text := complaint(lines))]
