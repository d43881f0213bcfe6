#!/usr/bin/env tests/python
"""Health and top name the bucket of a split that lacks its replicas. Jobs count as stalled after 2 seconds here."""
import json
import os
import subprocess

from testkit.advice import carry_out, following
from testkit.cloud import PROGRAM, Report, check, counter, until
from testkit.lab import Lab
from testkit.members import start, wait

os.environ['RINGSTACK_TIMERS'] = 'stalled=2'
report = Report()
with Lab() as lab, report.test('a stalled split is named with its bucket, until the machines are back'):
    first, *others = machines = [lab.machine(name, 1024) for name in 'abc']
    lab.form(machines, '--etcd', 'none', '--policies', 'replicated-3', settings={'shard-rows': 100})
    client = lab.client(first)
    subprocess.run([PROGRAM, 'bench', f'--url=http://127.0.0.1:{first.base + 1}{client.path}/photos',
                    f'--token={client.token}', '--size=1', '--count=100', '--scatter'], check=True, capture_output=True)
    for machine in others:
        machine.process.kill()
    check(client.call('PUT', '/photos/more', b'x')[0] == 503)   # The one replica that is left takes the row.
    with following(first, job_stalled='bring back or replace') as advice:
        cause = advice.found['job_stalled']['cause']
        check('the split of bucket photos in project admin' in cause and 'too few replicas' in cause, cause)
        move, = json.loads(carry_out(first, 'ringstack top --json'))['sharding']
        check([move[key] for key in ('action', 'name', 'project', 'rows_expected')] == ['split', 'photos', 'admin', 50])
        check('photos (admin), will be tried again: too few' in carry_out(first, 'ringstack top'))
        wait(start(*others))
    until('the split', lambda: sum(counter(machine, 'gc_pieces_split') for machine in machines) == 1)
report.exit()
