#!/usr/bin/env tests/python
"""A conformance run fails on every difference from its list of expected failures."""
import contextlib
import io
import tempfile
from pathlib import Path

from testkit import expected
from testkit.cloud import Report, check

TESTS = Path(__file__).resolve().parents[1]
report = Report()
with tempfile.NamedTemporaryFile('w') as listed:
    listed.write('# Not built\nknown\nunselected\n')
    listed.flush()
    for name, passed, failed, status in (('only expected failures', {'good'}, {'known': ''}, 0),
                                         ('a new failure', set(), {'known': '', 'good': 'broke'}, 1),
                                         ('a listed test that passes', {'good', 'known'}, {}, 1),
                                         ('no test at all', set(), {}, 1)):
        with report.test(f'conformance: {name} gives exit status {status}'), contextlib.redirect_stdout(io.StringIO()):
            check(expected.verdict(passed, failed, listed.name) == status)
for suite in 'nfs', 's3', 'tempest':
    with report.test(f'conformance: each expected failure of {suite} has a reason'):
        check(expected.load(TESTS / 'conformance' / suite / 'expected-failures.txt'))
report.exit()
