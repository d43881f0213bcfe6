#!/usr/bin/env tests/python
"""What a wrong clock left under release 0.2 undoes no acknowledged write after the upgrade."""
from testkit import older
from testkit.clocks import HOUR_S, KEYS, SETTINGS, User, shift_all
from testkit.cloud import PROGRAM
from testkit.hosts import BASE, Report, check, enclose
from testkit.rack import Rack


def main():
    old = older.build('016bfd92')
    enclose()
    report = Report()
    with Rack(drives=2, program=old, settings=SETTINGS, logs='clock_upgrade') as rack:
        a, b, c = rack.machines
        user = User(a)
        user.make_containers(a)
        user.write_all(a)
        with report.test('0.2: writes through a machine that is ahead fail, and later ones are acknowledged'):
            b.shift_clock(HOUR_S / 2)
            statuses = [user.send(b, BASE + 1, 'PUT', user.path + key, b'failed')[0] for key in KEYS]
            b.shift_clock(0)
            check(set(statuses) == {503}, statuses)
            for key in KEYS:
                user.stored[key] = b'acknowledged'
                user.swift(c, (201,), 'PUT', key, user.stored[key])

        with report.test('during the upgrade, no read returns a failed write'):
            for machine in a, c, b:
                answers = [user.send(m, BASE + 1, 'GET', user.path + key) for m in rack.machines for key in KEYS]
                # Release 0.2 refuses a read that meets the failed write.
                check({data for status, _, data in answers if status != 503} == {b'acknowledged'}, answers)
                machine.stop()
                machine.install(PROGRAM)
                machine.start()
                rack.in_service()
                if machine is a:
                    versions = [(node['version'], node['commit']) for node in a.status()['nodes']]
                    check(versions[0][0] == older.OWN_VERSION, versions)
                    check(versions[1:] == [('0.2.0', '016bfd92')] * 2, versions)

        with report.test('after it, every key has its acknowledged write, also when the time of the failed one comes'):
            user.read_all(rack.machines)
            shift_all(rack.machines, HOUR_S)
            user.token = User(a).token
            user.read_all(rack.machines)
            user.write_all(b)
            user.read_all(rack.machines)
        if report.failed:
            rack.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
