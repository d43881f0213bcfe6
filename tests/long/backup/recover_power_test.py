#!/usr/bin/env tests/python
"""`cluster recover` boots only the servers whose guests were running."""
import tempfile

from testkit.cloud import Report, check
from testkit.fake_s3 import FakeS3
from testkit.lazy_restores import start_server
from testkit.protection import ProtectedCloud
from testkit.server_lab import ServerLab

report, far = Report(), FakeS3()
far.make('vault')
with tempfile.TemporaryDirectory() as safe:
    with ProtectedCloud(compute=True) as old:
        recover = old.add_target(far, safe)
        lab, running, _ = start_server(old)
        idle = []
        for action, state, body, status in (('pause', 'PAUSED', None, 202), ('suspend', 'SUSPENDED', None, 202),
                                            ('rescue', 'RESCUE', {}, 200)):
            idle.append(lab.reach(lab.create(), 'ACTIVE')['id'])
            lab.act(idle[-1], action, state, body, status)
        old.run('protect', 'start', 'far', '--all')
    with ProtectedCloud(compute=True) as new, report.test('a paused, suspended or rescued server comes back stopped'):
        new.run(*recover, '--no-space-check')
        lab = ServerLab(new, None)
        lab.reach(running, 'ACTIVE')
        states = [lab.reach(server, 'SHUTOFF', 'ACTIVE')['status'] for server in idle]
        check(states == ['SHUTOFF'] * len(idle), states)
        lab.act(idle[0], 'os-start', 'ACTIVE')
report.exit()
