#!/usr/bin/env tests/python
"""Each health check has a test that follows its advice (tests/lib/testkit/advice.py)."""
import ast
import re
from pathlib import Path

from testkit.cloud import TOP, Report, check


def followed(source):
    """The checks that a `with following(...)` names."""
    calls = [item.context_expr for node in ast.walk(ast.parse(source)) if isinstance(node, ast.With)
             for item in node.items]
    return {keyword.arg for call in calls if isinstance(call, ast.Call) and ast.unparse(call.func) == 'following'
            for keyword in call.keywords}


report = Report()
with report.test('only a with statement counts'):
    check(followed('with a, following(node, one="x"):\n  following(node, two="x")  # three="x"') == {'one'})
with report.test('the advice of every health check is followed by a test'):
    checks = set(re.findall(r'X\(CHECK_\w+, "([a-z_]+)"', Path(TOP, 'admin/health/finding.h').read_text()))
    check(len(checks) == Path(TOP, 'admin/health/finding.h').read_text().count('X(CHECK_'))
    checks.add('no_answer')   # Of the command, not of a node.
    sources = [path.read_text() for path in Path(TOP, 'tests').rglob('*_test.py')]
    tested = set().union(*(followed(source) for source in sources if 'following(' in source))
    check(not checks - tested,
          'no `with following(node, CHECK=...)` has these; see tests/long/health/advice_node_test.py')
    check(not tested - checks, 'these are no health checks')
report.exit()
