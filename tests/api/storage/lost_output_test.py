#!/usr/bin/env tests/python
"""`repair lost` prints each kind of entry in full. A stand-in for the node's socket supplies the entries."""
import subprocess

from testkit.cloud import PROGRAM, Report, check
from testkit.stand_in_node import stand_in_node

ENTRIES = (('lost', 'object', 'AUTH_a', 'photos', 'cat\n'), ('unchecked', 'container', 'AUTH_a', '', 'photos'),
           ('unchecked', 'container', 'AUTH_b', '', 'photos'), ('unavailable', 'volume', '', '', 'disk'))
FIELDS = 'cause', 'kind', 'account', 'container', 'name'

report = Report()
with stand_in_node(lambda _: {'entries': [dict(zip(FIELDS, entry)) for entry in ENTRIES]}) as data:
    with report.test('objects and unchecked containers are named with their accounts'):
        done = subprocess.run([PROGRAM, 'repair', 'lost', '--data', data], capture_output=True, text=True, timeout=60)
        names = [line.split()[2] for line in done.stdout.splitlines()[1:]]
        check(names == ['AUTH_a/photos/cat\\x0a', 'AUTH_a/photos', 'AUTH_b/photos', 'disk'], done)
report.exit()
