#!/usr/bin/env tests/python
"""Goal: `cluster roll` has one machine down at a time, stops at the first failure, and leaves no mark of its own.
Method: three machines without guests. tests/long/server/roll_servers_test.py has the drain and the spread."""
import shlex
import signal
import subprocess

from testkit.cloud import until
from testkit.hosts import Report, check, enclose, missing
from testkit.rack import Rack
from testkit.rolls import Roll


def roll(machine, *options, settle=1, **more):
    return Roll([*machine.process.before, machine.process.program], machine.data, '--settle', settle, *options, **more)


def marked(machine):
    return machine.status()['rebuild']['maintenance']


def test_refusals(a):
    check("no node '9'" in roll(a, '--node', 2, '--node', 9).ends(2))
    check('twice' in roll(a, '--node', 2, '--node', 2).ends(2))
    check('neither {host} nor {node}' in roll(a, words=()).ends(2))
    check('neither {host} nor {node}' in roll(a, '--node', 2, words=()).ends(2))
    check("after '--'" in roll(a, 'true').ends(2))
    check(marked(a) == [])


def test_reboots(a, b, c):
    text = "x{node}y{host} $(false); '{node}"
    rolling = roll(a, '--reboot', '--node', 1, '--node', 2, '--node', 3, words=[text], statuses={2: 255}, hold=True)
    until('the command runs', rolling.calls)
    check(rolling.calls() == [f"2 {b.address} x2y{b.address} $(false); '2"] and marked(a) == [2])
    b.kill()
    until('the node is missed', lambda: not a.status()['nodes'][1]['up'])
    rolling.release()
    rolling.says('which a reboot explains')
    b.start()
    rolling.says('node 3: waiting 1 s')
    a.command('cluster', 'ok-to-stop', '--node', 3, '--wait')
    check('another roll is at node 3' in roll(b).ends(1))
    check(rolling.nodes() == [2, 3] and marked(a) == [3])
    c.kill()
    c.start()
    rolling.says('node 1: waiting 1 s')
    a.kill()   # And the roll with it.
    check(rolling.nodes() == [2, 3, 1])
    a.start()
    until('the maintenance ends', lambda: b.status().get('rebuild', {}).get('maintenance') == [])


def test_unannounced(a, b):
    rolling = roll(a, '--node', 2, '--node', 3, '--timeout', 6, settle=5)
    rolling.says('node 2: waiting 5 s')
    b.kill()
    check('the node is not back' in rolling.ends(1) and rolling.nodes() == [2] and marked(a) == [2])
    a.command('cluster', 'maintenance', 'off', '--node', 2)
    check('node 2 is down' in roll(a, '--node', 3).ends(1) and marked(a) == [])
    b.start()


def test_failure(a):
    rolling = roll(a, '--node', 2, '--node', 3, words=['{node}', "it's"], statuses={2: 3})
    check('the command exited with 3' in rolling.ends(1) and rolling.nodes() == [2] and marked(a) == [2])
    undo, again, rest = map(shlex.split, rolling.advice())
    check(again[-8:-4] == ['--node', '2', '--node', '3'])
    for words in undo, rest:
        done = subprocess.run([*a.process.before, a.process.program, *words[1:]], capture_output=True, timeout=60)
        check(done.returncode == 0, done)
    check(rolling.nodes() == [2, 3] and rolling.calls()[1].endswith(" 3 it's") and marked(a) == [])


def test_no_connection(a):
    check('has not restarted' in roll(a, '--reboot', '--node', 2, statuses={2: 255}).ends(1))
    a.command('cluster', 'maintenance', 'off', '--node', 2)


def test_interrupt(a):
    rolling = roll(a, settle=60)
    rolling.says('node 2: waiting 60 s')
    rolling.process.send_signal(signal.SIGINT)
    check('interrupted at node 2' in rolling.ends(1, 10) and rolling.nodes() == [2] and marked(a) == [2])
    a.command('cluster', 'maintenance', 'off', '--node', 2)


def test_two_rolls(a, b):
    """The mark on node 2 holds both back until both have started."""
    a.command('cluster', 'maintenance', 'on', '--node', 2, '--force')
    rolls = [roll(machine, '--node', 3, hold=True) for machine in (a, b)]
    for rolling in rolls:
        rolling.says('node 2 is in maintenance')
    a.command('cluster', 'maintenance', 'on', '--node', 3, '--force')
    a.command('cluster', 'maintenance', 'off', '--node', 2)
    until('one has the turn', lambda: any(rolling.calls() for rolling in rolls))
    first, second = sorted(rolls, key=lambda rolling: not rolling.calls())
    second.says('another roll has the turn')
    check(not second.calls() and marked(a) == [3])
    for rolling in first, second:
        rolling.release()
        rolling.ends(0)
    check(second.nodes() == [3] and marked(a) == [3])


def main():
    report = Report()
    if missing():
        report.skip('roll', 'needs ' + missing())
        report.exit()
    enclose()
    with Rack(drives=1, policies='replicated-3', logs='roll', report=report) as rack:
        a, b, c = rack.machines
        with report.test('roll__refuses_before_it_touches_anything'):
            test_refusals(a)
        with report.test('roll__reboots_in_turn_and_its_own_machine_last', essential=True):
            test_reboots(a, b, c)
            rack.in_service()
        with report.test('roll__stops_at_a_failure_and_its_advice_works', essential=True):
            test_failure(a)
        with report.test('roll__notices_a_reboot_that_was_not_announced', essential=True):
            test_unannounced(a, b)
            rack.in_service()
        with report.test('roll__takes_no_failed_connection_for_a_reboot', essential=True):
            test_no_connection(a)
        with report.test('roll__stops_at_an_interrupt', essential=True):
            test_interrupt(a)
        with report.test('roll__takes_turns_with_another_and_keeps_the_operators_mark'):
            test_two_rolls(a, b)
    report.exit()


if __name__ == '__main__':
    main()
