#!/usr/bin/env tests/python
"""Every pair of actions on a server, volume, snapshot and port, sent at once and in both orders.
An argument is a regular expression that picks pairs, such as 'stopped attached detach '."""
import re
import sys

from testkit.action_pairs import all_pairs, halting_lab, play_pairs
from testkit.cases import require
from testkit.cloud import Cloud, Report
from testkit.server_lab import missing

report = Report()
require(report, 'pairs of actions', missing())
with Cloud() as cloud:
    pairs = [pair for pair in all_pairs() if all(re.search(pattern, pair) for pattern in sys.argv[1:])]
    play_pairs(halting_lab(cloud), report, pairs, at_once=8)
report.exit()
