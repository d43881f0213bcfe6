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
from verdict import complaint, judge

RELEASES = ('ringstack', 'previous')
SUSPECT_RATIO = 0.9
FORGET_S = 3   # For so long, drives and links still make way for the last small requests.
if not re.fullmatch(r'(\d*[02468])?', os.environ.get('TURNS', '')):
    sys.exit('TURNS must be an even number, so that each release goes first equally often')
TURNS = int(os.environ.get('TURNS') or 0)   # A fixed number of rounds, whatever the plan.


class Plan(NamedTuple):
    least: int = 10             # Rounds of all systems, and rounds between two looks at the intervals.
    most: int = 60
    clear: float = 0.9          # The rounds end once every interval is above this ratio.
    patience_s: float = 60      # After so long, only a row that looks slower gets more rounds.
    limit_s: float = math.inf   # After so long, no row does.

    def is_done(self, rounds, seconds, verdicts):
        if rounds % 2 or rounds < self.least:
            return False
        if rounds >= self.most or seconds >= self.limit_s:
            return True
        # Failing at the first bad look would give noise many chances to fail a row.
        if any(v['verdict'] == 'slower' or v['ratio'] < SUSPECT_RATIO for v in verdicts):
            return False
        if seconds >= self.patience_s:
            return True
        return rounds % self.least == 0 and all(v['interval'][0] >= self.clear for v in verdicts)


class Row:
    """A sample is what a meter of counters.py returns for one turn."""

    def __init__(self):
        self.rounds = collections.defaultdict(dict)   # By number and system: a timed sample.
        self.counted = {}

    def rates(self):
        return [{name: sample['rate'] for name, sample in r.items()} for r in self.rounds.values()]

    def values(self, figure, name='ringstack'):
        return [r[name][figure] for r in self.rounds.values() if name in r]

    def verdict(self):
        return judge(self.rates()) if 'previous' in self.rounds[0] else {}

    def costs(self, name):
        cpu = self.values('cpu_us', name)
        return {**{count: self.counted[name][count] for count in COUNTS},
                'cpu_us': None if None in cpu else round(statistics.median(cpu), 1)}

    def line(self, title, **labels):
        return {'row': title, **labels, **self.verdict(), 'costs': {name: self.costs(name) for name in self.counted},
                'rounds': self.rates()}


def turns(names, number, measure):
    """A round's results by name. The first two swap turns in odd rounds: what one defers slows the next."""
    order = list(names)
    if number % 2:
        order[:2] = order[1::-1]
    results = {name: measure(name) for name in order}
    return {name: results[name] for name in names}


def alternate(names, turn, plan=Plan(), prepare=lambda names: None):
    """Returns a Row for each key of turn(name, number, meter), which returns samples by key.

    prepare() runs before each round. After the plan's least rounds comes one that is counted but not timed,
    because counting slows system calls. From then on only the releases take turns."""
    if TURNS:
        plan = Plan(least=TURNS, most=TURNS)
    rows, numbers, began = collections.defaultdict(Row), itertools.count(), time.monotonic()

    def play(meter):
        number = next(numbers)
        prepare(names)
        results = turns(names, number, lambda name: turn(name, number, meter))
        return [(rows[key], name, sample) for name in names for key, sample in results[name].items()]

    for done in itertools.count(1):
        for row, name, sample in play(timed):
            row.rounds[done - 1][name] = sample
        if done < plan.least:
            continue
        if done == plan.least:
            for row, name, sample in play(counted):
                row.counted[name] = sample
            names = [name for name in names if name in RELEASES]
        if plan.is_done(done, time.monotonic() - began, [v for row in rows.values() if (v := row.verdict())]):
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
