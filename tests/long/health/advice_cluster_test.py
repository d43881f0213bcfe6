#!/usr/bin/env tests/python
"""The advice of health on three machines: each fault is made, and its advice ends the finding. Arguments pick cases."""
import contextlib
import os
import signal
import subprocess
import threading
from pathlib import Path

from testkit.advice import following, names, picked
from testkit.clocks import HOUR_S, shift_all
from testkit.cloud import PROGRAM, Report, check, payload, until
from testkit.hosts import ROOM, enclose
from testkit.lab import settle
from testkit.older import OWN_VERSION
from testkit.one_cloud import PUBLIC, await_holder
from testkit.rack import Rack


def start_all(rack, *machines):
    for start in [machine.launch() for machine in machines]:
        start.result()
    rack.in_service()


def test_switches(rack, a, b, c):
    """repair_paused, maintenance"""
    b.command('repair', 'pause')
    b.command('cluster', 'maintenance', 'on')
    with following(a, repair_paused='ringstack repair resume',
                   maintenance='ringstack cluster maintenance off') as advice:
        advice.run()


def test_clock(rack, a, b, c):
    """clock_skew"""
    b.shift_clock(3)
    with following(a, clock_skew=['timedatectl set-ntp true', 'node 2 is further']):
        b.shift_clock(0)


def test_rings(rack, a, b, c):
    """dispersion, class_too_small"""
    a.command('ring', 'set', '--overload', '0')
    a.command('ring', 'apply')
    settle(a)
    with following(a, dispersion='ringstack ring disperse') as advice:
        advice.run()
    settle(a)
    a.command('cluster', 'bind', 'ec-4-2', 'ssd', '--force')
    with following(a, class_too_small="choose another with 'ringstack cluster bind'"):
        a.command('cluster', 'bind', 'ec-4-2', 'any')
    settle(a)


def test_drive(rack, a, b, c):
    """drive_down"""
    c.stop()
    subprocess.run(['find', c.drives[-1], '-mindepth', '1', '-delete'], check=True)
    c.start()
    with following(a, drive_down=['mount an empty drive at its path', 'ringstack repair replace 6']) as advice:
        advice.run(c)
    settle(a)


def test_etcd_member(rack, a, b, c):
    """etcd_member_down"""
    member, = (pid for pid in c.pids() if Path(f'/proc/{pid}/comm').read_text() == 'etcd\n')
    os.kill(member, signal.SIGSTOP)
    with following(a, etcd_member_down='restart it'):
        c.stop()
        c.start()
    check(member not in c.pids())


@contextlib.contextmanager
def overwriting(machine):
    over = threading.Event()

    def write():
        with contextlib.closing(machine.client()) as client:
            client.call('PUT', '/hot')
            while not over.wait(0.02):
                client.call('PUT', '/hot/o', payload('hot', 40000))
    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        over.set()
        writer.join()


def test_one_machine(rack, a, b, c):
    """no_answer, node_down, data_degraded, data_endangered, rebuild_held_back, gc_backlog_growing"""
    a.command('cluster', 'auto-rebuild', '--after', '3s')
    c.kill()
    with overwriting(a), following(c, no_answer='systemctl start ringstack'):
        with following(a, node_down='systemctl start ringstack', data_degraded='bring back',
                       data_endangered='bring back', rebuild_held_back='bring back', gc_backlog_growing='bring back'):
            c.start()
    a.command('cluster', 'auto-rebuild', '--after', 'never')


def test_two_machines(rack, a, b, c):
    """control_store_down, data_unavailable, probe_failing, public_address_down"""
    a.command('cluster', 'set-address', PUBLIC)
    b.kill()
    c.kill()
    with following(a, control_store_down='bring back a majority of the control nodes',
                   data_unavailable='bring back the nodes and drives', probe_failing='fix what the other checks name',
                   public_address_down='bring back most storage and proxy nodes'):
        start_all(rack, b, c)
    await_holder(rack)


def test_starting(rack, a, b, c):
    """starting"""
    for machine in a, b, c:
        machine.kill()
    before, start = len(a.log()), a.launch()
    with following(a, starting="'journalctl -u ringstack' shows what it is waiting for"):
        until('the log does not say', lambda: 'event=cloud.waiting for=control' in a.log()[before:])
        for other in [b.launch(), c.launch(), start]:
            other.result()
    rack.in_service()


def test_versions(rack, a, b, c):
    """mixed_versions"""
    other = Path(ROOM, 'other')   # This program under another number of its release, which the cluster admits.
    version = OWN_VERSION[:-1] + '9'
    other.write_bytes(Path(PROGRAM).read_bytes().replace(OWN_VERSION.encode(), version.encode()))
    other.chmod(0o755)

    def install(program):
        c.install(program)
        c.renew()
        rack.in_service()
    install(other)
    shift_all(rack.machines, 2 * HOUR_S)
    with following(a, mixed_versions=['finish the upgrade', 'ringstack cluster status']) as advice:
        check(version in advice.run())
        install(PROGRAM)
        shift_all(rack.machines, 4 * HOUR_S)   # Any start silences the check for an hour.


def main():
    enclose()
    report = Report()
    with Rack(drives=[2, 2, 3], classes=('ssd', 'hdd', 'hdd'), settings={'gc-grace': 1}, logs='advice') as rack:
        for case in picked(test_switches, test_clock, test_rings, test_drive, test_etcd_member, test_one_machine,
                           test_two_machines, test_starting, test_versions):
            with report.test(case.__doc__):
                case(rack, *rack.machines)
        with report.test('nothing is left'):
            until(lambda: names(rack.machines[0]), lambda: not names(rack.machines[0]), pause=1)
        if report.failed:
            rack.keep_logs()
    report.exit()


main()
