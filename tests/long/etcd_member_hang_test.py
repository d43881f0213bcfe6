#!/usr/bin/env tests/python
"""Goal: health names an etcd member that hangs on a running machine, since the next failure takes the quorum."""
import os
import signal
from pathlib import Path

from testkit.cloud import Report, until
from testkit.hosts import enclose
from testkit.rack import Rack


def causes(machine):
    return [c['cause'] for c in machine.health()['checks'] if c['name'] == 'etcd_member_down']


def main():
    enclose()
    report = Report()
    with Rack(logs='etcd_member_hang') as rack:
        first, _, last = rack.machines
        member, = [pid for pid in last.pids() if Path('/proc/%d/comm' % pid).read_text() == 'etcd\n']
        os.kill(member, signal.SIGSTOP)
        with report.test('health names the member, on its own machine too'):
            for machine in first, last:
                until('a warning', lambda: causes(machine) == ['node 3 is up, but its etcd member does not answer'], 60)
        os.kill(member, signal.SIGCONT)
        with report.test('the warning ends when it answers'):
            until('no warning', lambda: not causes(first) and not causes(last), 60)
    report.exit()


main()
