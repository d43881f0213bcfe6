"""Many short alternating turns: their order, their number, and the JSON line of a row. See tests/bench/README.md."""
import collections
import itertools
import json
import math
import os
import re
import statistics
import sys
import time
from typing import NamedTuple

from counters import COUNTS, counted, timed
from tables import verdict_table
from verdict import TOLERANCE, complaint, judge

RELEASES = ('ringstack', 'previous')
SUSPECT_RATE = 0.9
FORGET_S = 3   # For so long, drives and links still make way for the last small requests.
if not re.fullmatch(r'(\d*[02468])?', os.environ.get('TURNS', '')):
    sys.exit('TURNS must be an even number, so that each release goes first equally often')
TURNS = int(os.environ.get('TURNS') or 0)   # Of timed and of counted rounds, whatever the plan.


class Plan(NamedTuple):
    least: int = 10             # Timed rounds, the fewest counted ones, and rounds between two looks at the verdicts.
    most: int = 60              # Of both kinds together.
    clear: float = TOLERANCE    # The rounds end once every row passes, and rules out so much more CPU time.
    patience_s: float = 60      # After so long, it is enough that every row passes.
    limit_s: float = math.inf   # After so long, the rounds end anyway.

    def is_done(self, rounds, seconds, verdicts):
        if rounds % 2 or rounds < 2 * self.least:
            return False
        if rounds >= self.most or seconds >= self.limit_s:
            return True
        # Each look is a chance for noise, so there are few of them, and only the last can fail a row.
        return rounds % self.least == 0 and all(self.is_settled(seconds, verdict) for verdict in verdicts)

    def is_settled(self, seconds, verdict):
        rate, lowest_rate, _ = verdict['ratios']['rate']
        if verdict['verdict'] != 'passes' or rate < SUSPECT_RATE:
            return False
        is_clear = verdict['ratios']['cpu_us'][2] < 1 + self.clear and lowest_rate >= SUSPECT_RATE
        return is_clear or seconds >= self.patience_s


def fixed_plan(rounds):
    return Plan(least=rounds, most=2 * rounds)


def count_rounds(names, plan):
    """How many rounds alternate() plays with a fixed plan."""
    return plan.most if 'previous' in names else plan.least + 1


class Row:
    """A sample is what a meter of counters.py returns for one turn."""

    def __init__(self):
        self.rounds, self.counted = [], []   # The timed and the counted rounds, each with a sample by system.

    def rates(self):
        return [{name: sample['rate'] for name, sample in r.items()} for r in self.rounds]

    def values(self, figure, name='ringstack'):
        return [r[name][figure] for r in self.rounds if name in r]

    def verdict(self):
        return judge(self.rounds + self.counted) if 'previous' in self.rounds[0] else {}

    def costs(self, name):
        cpu = self.values('cpu_us', name)
        return {**{count: self.counted[0][name][count] for count in COUNTS},
                'cpu_us': None if None in cpu else round(statistics.median(cpu), 1)}

    def line(self, title, **labels):
        return {'row': title, **labels, **self.verdict(),
                'costs': {name: self.costs(name) for name in self.counted[0]}, 'rounds': self.rates()}


def turns(names, number, measure):
    """A round's results by name. The first two swap turns in odd rounds: what one defers slows the next."""
    order = list(names)
    if number % 2:
        order[:2] = order[1::-1]
    results = {name: measure(name) for name in order}
    return {name: results[name] for name in names}


def alternate(names, turn, plan=Plan(), prepare=lambda names: None):
    """Returns a Row for each key of turn(name, number, meter), which returns samples by key.

    prepare() runs before each round. Counting slows system calls, so the plan's least rounds are only timed, and give
    the published rates. The later rounds are counted. After the first of those, only the releases take turns."""
    if TURNS:
        plan = fixed_plan(TURNS)
    rows, began = collections.defaultdict(Row), time.monotonic()
    for number in itertools.count():
        meter = timed if number < plan.least else counted
        prepare(names)
        samples = collections.defaultdict(dict)
        for name, results in turns(names, number, lambda name: turn(name, number, meter)).items():
            for key, sample in results.items():
                samples[key][name] = sample
        for key, by_name in samples.items():
            (rows[key].rounds if meter is timed else rows[key].counted).append(by_name)
        if meter is timed:
            continue
        names = [name for name in names if name in RELEASES]
        verdicts = filter(None, map(Row.verdict, rows.values()))
        if 'previous' not in names or plan.is_done(number + 1, time.monotonic() - began, verdicts):
            return dict(rows)


def run_rows(lines, compared):
    """Prints a generator's JSON lines, and then their table. Returns the complaint, if a release is compared."""
    printed = []
    for line in lines:
        print(json.dumps(line), flush=True)
        printed.append(line)
    if not compared:
        return None
    print(verdict_table(printed), file=sys.stderr)
    return complaint(printed)
