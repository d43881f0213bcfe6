#!/usr/bin/env tests/python
"""Commands pass on every value of a repeated option. A stand-in for the node's socket records their calls."""
import subprocess

from testkit.cloud import PROGRAM, Report, check
from testkit.stand_in_node import stand_in_node

CASES = (
    ('protect start far --detach --project a --project b', 'project', ['a', 'b']),
    ('protect stop --project a --project b', 'project', ['a', 'b']),
    ('cluster migrate ec-2-1 --bucket AUTH_x/a --bucket AUTH_x/b', 'bucket', ['a', 'b']),
    ('cluster migrate ec-2-1 --from a --from b', 'from', ['a', 'b']),
    ('ring add --node 2 --node 3', 'node', [2, 3]),
    ('login oidc corp --issuer i --client-id c --scope openid --scope groups', 'scope', ['openid groups']),
    ('alerts set --project-webhooks a:1 --project-webhooks b:2', 'project_webhooks', ['a:1,b:2']),
)
report, requests = Report(), []


def record(request):
    requests.append(request)
    return {'accounts': ['AUTH_x']}


with stand_in_node(record) as data:
    for line, member, values in CASES:
        with report.test(line):
            requests.clear()
            done = subprocess.run([PROGRAM, *line.split(), '--data', data], capture_output=True, text=True, timeout=60)
            check(done.returncode == 0 and 'more than once' not in done.stderr, done)
            check([request[member] for request in requests if member in request] == values, requests)
report.exit()
