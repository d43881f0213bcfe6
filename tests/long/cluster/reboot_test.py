#!/usr/bin/env tests/python
"""Goal: a plain `reboot` waits until the cluster can spare the node, and nothing else waits.
Method: three machines, and the unit's ExecStop with a stand-in for systemctl, followed by SIGTERM."""
import os
import signal
import subprocess
from pathlib import Path

from testkit.cloud import TOP, until
from testkit.hosts import ROOM, Report, check, enclose, missing, run
from testkit.rack import Rack
from testkit.stops import allowed, make_container, unreadable, write

STOP_S = 90
WAITS, GIVES_UP = 'cloud.reboot_waits', 'cloud.reboots_anyway'


def begin(machine, target):
    """Returns how long its log was."""
    systemctl = Path(ROOM, 'systemctl')
    systemctl.write_text(f'''#!/bin/sh
case $1 in
is-system-running) echo stopping ;;
list-jobs) printf '%s\\n' '901 {target}.target start waiting' '977 ringstack.service stop running' ;;
esac''')
    systemctl.chmod(0o755)
    subprocess.run([TOP + '/tools/deb/stopping'], check=True, env={'PATH': f'{ROOM}:/usr/bin:/bin'})
    logged = len(machine.log())
    machine.process.process.send_signal(signal.SIGTERM)
    return logged


def end(machine, logged):
    """Returns what it has logged since."""
    check(machine.process.process.wait(STOP_S) == 0)
    for name in os.listdir('/run/ringstack'):
        os.unlink('/run/ringstack/' + name)
    return machine.log()[logged:]


def stop(machine, target):
    return end(machine, begin(machine, target))


def begin_to_wait(machine):
    logged = begin(machine, 'reboot')
    until('it does not wait', lambda: WAITS in machine.log()[logged:], STOP_S)
    return logged


def bring_back(rack, *machines):
    for machine, start in [(machine, machine.launch()) for machine in machines]:
        machine.await_ready(start)
    rack.in_service()
    allowed(rack.machines[0], 2, '--wait')


def main():
    report = Report()
    if missing():
        report.skip('reboot', 'needs ' + missing())
        report.exit()
    enclose()
    os.makedirs('/run/ringstack', exist_ok=True)
    run('mount', '-t', 'tmpfs', 'none', '/run/ringstack')
    with Rack(logs='reboot', report=report) as rack:
        a, b, c = rack.machines
        make_container(a)
        names = write(a, 'o', 12)
        with report.test('a node of a sound cluster stops', essential=True):
            check(GIVES_UP not in stop(c, 'reboot'))
        with report.test('a second node serves on until the first is back', essential=True):
            logged = begin_to_wait(b)
            check(not unreadable(b, names) and write(b, 'p', 2))
            c.start()
            check(GIVES_UP not in end(b, logged))
            check(not unreadable(a, names))
        with report.test('a machine that powers off does not wait', essential=True):
            check(WAITS not in stop(c, 'poweroff'))
        with report.test('a node without the control store gives up soon', essential=True):
            check(GIVES_UP in stop(a, 'reboot'))
            bring_back(rack, a, b, c)
        with report.test('a second signal ends the wait', essential=True):
            stop(c, 'poweroff')
            logged = begin_to_wait(b)
            b.process.process.send_signal(signal.SIGTERM)
            check(GIVES_UP not in end(b, logged))
            b.start()
        with report.test('a node that was forced into maintenance does not wait'):
            b.command('cluster', 'maintenance', 'on', '--node', b.node, '--force')
            check(WAITS not in stop(b, 'reboot'))
    report.exit()


main()
