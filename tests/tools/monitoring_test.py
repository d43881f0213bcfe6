#!/usr/bin/env tests/python
"""The alert rules fire as they should, and they and the Grafana board use valid queries on metrics that exist."""
import json
import re
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import Cloud, Report, check
from testkit.small_drives import metrics

TOP = Path(__file__).resolve().parents[2]
SHIPPED = TOP / 'tools/monitoring'


def promtool(*args):
    done = subprocess.run(['promtool', *args], capture_output=True, text=True)
    check(done.returncode == 0, done.stdout + done.stderr)


report = Report()
with report.test('monitoring: each alert fires on its fault only'):
    promtool('test', 'rules', TOP / 'tests/tools/monitoring/alerts_test.yml')
with report.test("monitoring: the board's queries parse"), tempfile.NamedTemporaryFile('w') as rules:
    panels = json.loads((SHIPPED / 'grafana.json').read_text())['panels']
    queries = [target['expr'].replace('$__rate_interval', '1m') for panel in panels for target in panel['targets']]
    json.dump({'groups': [{'name': 'board', 'rules': [{'record': f'q{i}', 'expr': q} for i, q in enumerate(queries)]}]},
              rules)
    rules.flush()
    promtool('check', 'rules', rules.name)
with report.test('monitoring: every metric that is queried exists'), Cloud('--no-compute') as cloud:
    cloud.client().call('PUT', '/box')
    served = set(re.findall(r'^(?:# TYPE )?(ringstack_\w+)', metrics(cloud.base), re.M))
    queried = {name for path in SHIPPED.iterdir() for name in re.findall(r'ringstack_\w+', path.read_text())}
    check(queried and queried <= served, queried - served)
report.exit()
