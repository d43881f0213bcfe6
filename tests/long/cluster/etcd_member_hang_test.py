#!/usr/bin/env tests/python
"""Goal: health names an etcd member that hangs on a running machine, since the next failure takes the quorum.
The node replaces a member that goes on hanging."""
import contextlib
import os
import signal
import time
from pathlib import Path

from testkit.cloud import Report, check, until
from testkit.hosts import enclose
from testkit.rack import Rack

STALL_S = 12
WARNING = 'node 3 is up, but its etcd member does not answer'


def causes(machine):
    return [c['cause'] for c in machine.health()['checks'] if c['name'] == 'etcd_member_down']


def members(machine):
    return [pid for pid in machine.pids() if command(pid) == 'etcd\n']


def command(pid):
    with contextlib.suppress(OSError):   # It has just ended.
        return Path('/proc/%d/comm' % pid).read_text()


def main():
    enclose()
    report = Report()
    with Rack(logs='etcd_member_hang') as rack:
        first, second, last = rack.machines
        member, = members(last)
        others = [members(machine) for machine in rack.machines[:2]]
        with report.test('a member that stalls for a while is left alone'):
            os.kill(member, signal.SIGSTOP)
            time.sleep(STALL_S)
            os.kill(member, signal.SIGCONT)
            until('no warning', lambda: not causes(first) and not causes(last), 60)
            check(members(last) == [member])
        os.kill(member, signal.SIGSTOP)
        with report.test('health names a member that goes on hanging, on its own machine too'):
            unaware = [first, last]

            def all_have_warned():   # The warning lasts only until the member is replaced.
                unaware[:] = [machine for machine in unaware if causes(machine) != [WARNING]]
                return not unaware
            until('a warning', all_have_warned, 60)
        with report.test('that member is replaced, and no other is'):
            until('a new member', lambda: members(last) not in ([], [member]), 120)
            until('no warning', lambda: not causes(first) and not causes(last), 60)
            check([members(machine) for machine in rack.machines[:2]] == others)
            check('the others have a quorum' in last.log())
        with report.test('without a quorum, the members that are frozen are replaced, and no other is'):
            frozen = members(first) + members(second)
            sound = members(last)
            for pid in frozen:
                os.kill(pid, signal.SIGSTOP)
            until('new members', lambda: len(set(members(first) + members(second)) - set(frozen)) == 2, 180)
            until('no warning', lambda: not causes(first) and not causes(last), 60)
            check(members(last) == sound)
    report.exit()


main()
