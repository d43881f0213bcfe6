#!/usr/bin/env tests/python
"""What a wrong clock left under release 0.2 undoes no acknowledged write after the upgrade.

In the archive, a write of each key has failed through a machine that was half an hour ahead. A later one succeeded."""
from testkit.clocks import HOUR_S, KEYS, User, shift_all
from testkit.cluster_archives import ArchivedRack
from testkit.hosts import Report, enclose


def main():
    enclose()
    report = Report()
    with ArchivedRack('0.2-clock', back_in_time=True) as rack:
        a, b, _ = rack.machines
        rack.start(*rack.machines)
        rack.in_service()
        user = User(a)
        user.stored = dict.fromkeys(KEYS, b'acknowledged')
        with report.test('every key has its acknowledged write, also when the time of the failed one comes'):
            user.read_all(rack.machines)
            shift_all(rack.machines, HOUR_S - rack.age_s)
            user.token = User(a).token
            user.read_all(rack.machines)
            user.write_all(b)
            user.read_all(rack.machines)
        if report.failed:
            rack.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
