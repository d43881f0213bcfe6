#!/usr/bin/env tests/python
"""A cluster of one machine whose clock is years ahead expires nothing, and says so."""
import os

from testkit.clocks import SETTINGS, YEAR_S, User, findings, outlasts, shift_all
from testkit.cloud import until
from testkit.hosts import Report, check, enclose
from testkit.rack import Rack


def main():
    enclose()
    report = Report()
    with Rack(machines=1, drives=6, settings=SETTINGS, init=['--etcd', 'none'], logs='clock_alone',
              report=report) as rack:
        machine, = rack.machines
        user = User(machine)
        user.make_containers(machine)
        user.swift(machine, (201,), 'PUT', '/ec-4-2/expires', b'x' * 40000, {'X-Delete-After': '86400'})
        until('the time is stored', lambda: os.path.exists(machine.data + '/cluster-time'))

        def check_held():
            user.token = User(machine).token
            until('health warns', lambda: 'clock_leap' in findings(machine))
            user.write_all(machine)
            user.swift(machine, (200,), 'GET', '/ec-4-2/expires')

        with report.test('the clock leaps five years ahead'):
            shift_all([machine], 5 * YEAR_S)
            check_held()
        with report.test('the machine boots with that clock'):
            machine.kill()
            machine.start()
            check_held()
        with report.test('after the correction all is as before'):
            shift_all([machine], 0)
            user.token = User(machine).token
            until('the warning ends', lambda: 'clock_leap' not in findings(machine))
            user.write_all(machine)
            user.read_all([machine])
            user.swift(machine, (200,), 'GET', '/ec-4-2/expires')
            check(machine.counter('gc_expired') == 0)
            until('a certificate of the usual lifetime', lambda: not outlasts(machine, 3))
        with report.test('without the stored time, the leap is believed'):
            machine.stop()
            machine.shift_clock(5 * YEAR_S)
            os.unlink(machine.data + '/cluster-time')
            machine.start()
            user.token = User(machine).token
            user.swift(machine, (404,), 'GET', '/ec-4-2/expires')
    report.exit()


if __name__ == '__main__':
    main()
