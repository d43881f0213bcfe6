#!/usr/bin/env tests/python
"""Health names a backup that gets nowhere, also on another node. Jobs count as stalled after 2 seconds here."""
import os
import types

from testkit.advice import carry_out, following
from testkit.cloud import Nodes, Report, check, payload
from testkit.fake_s3 import KEYS, FakeS3
from testkit.target_backups import TargetLab

os.environ['RINGSTACK_TIMERS'] = 'stalled=2'
report, s3 = Report(), FakeS3()
s3.make('vault')
with Nodes() as cloud, report.test('a storage node names the backup and its error until the target is back'):
    cloud.data = os.path.join(cloud.dir, 'node1')
    carry_out(cloud, 'ringstack cluster recovery-key create')
    site = TargetLab(cloud, s3.url, KEYS)
    volume = site.filled(payload(1, 65536))
    s3.outage = 404, None
    backup = site.begin(volume)
    storage_node = types.SimpleNamespace(data=os.path.join(cloud.dir, 'node3'))
    with following(storage_node, job_stalled='remove the cause of the error') as advice:
        cause = advice.found['job_stalled']['cause']
        check(f'the backup of volume {volume["id"]}' in cause and 'on node 1' in cause and "'far'" in cause)
        s3.outage = None
    site.api.until(backup, 'available', looks=100000)
report.exit()
