#!/usr/bin/env tests/python
"""A compute host's heartbeat follows the clock, also if its node stands still for a while."""
import datetime
import os
import signal
import time

from testkit import nova
from testkit.cases import require
from testkit.cloud import PASSWORD, Cloud, Report, check, until
from testkit.server_lab import missing

PERIOD_S = 20   # SERVER_ALIVE_S


def last_heartbeat(api):
    service, = api.ok(200, 'GET', '/os-services?binary=nova-compute')['services']
    stamp = datetime.datetime.fromisoformat(service['updated_at'])
    return stamp.replace(tzinfo=datetime.timezone.utc).timestamp()


def main():
    report = Report()
    require(report, 'heartbeats', missing())
    with Cloud() as cloud, report.test('A heartbeat that fell due while the node was frozen is sent at its return'):
        api, pid = nova.Api(cloud, 'admin', PASSWORD), cloud.process.process.pid
        until('the host has started', lambda: api.ok(200, 'GET', '/os-services?binary=nova-compute')['services'])
        first = last_heartbeat(api)
        until('a period begins', lambda: last_heartbeat(api) > first, 3 * PERIOD_S)
        os.kill(pid, signal.SIGSTOP)
        try:
            time.sleep(PERIOD_S)   # The freeze lasts a whole period, so a heartbeat falls due.
        finally:
            returned = time.time()
            os.kill(pid, signal.SIGCONT)
        # The API gives whole seconds at worst.
        until('the next heartbeat', lambda: last_heartbeat(api) > returned - 2, 3 * PERIOD_S)
        check(last_heartbeat(api) - returned < PERIOD_S / 2)
    report.exit()


main()
