#!/usr/bin/env tests/python
"""A machine misses the correction of all clocks, and starts with only one other: it ends no retention or expiry."""
import datetime
from pathlib import Path

from testkit.clocks import HOUR_S, SETTINGS, User, shift_all
from testkit.cloud import until
from testkit.hosts import Report, check, enclose
from testkit.rack import Rack

AHEAD_S = 72 * HOUR_S


def kept(machine):
    """The last known time and the peak."""
    return [int(number) for number in Path(machine.data, 'cluster-time').read_text().split()]


def main():
    enclose()
    report = Report()
    with Rack(drives=2, settings=SETTINGS, logs='clock_missed', report=report) as rack:
        a, b, c = rack.machines
        with report.test('a machine that missed a correction goes by the earlier clock'):
            now = datetime.datetime.now(datetime.timezone.utc)
            shift_all(rack.machines, AHEAD_S)
            until('machine 2 remembers the wrong time', lambda: kept(b)[0] >= now.timestamp() + AHEAD_S)
            b.stop()
            shift_all([a, c], 0)
            until('machine 1 remembers the correction', lambda: kept(a)[1])
            user = User(a)
            user.make_containers(a)
            user.swift(a, (201,), 'PUT', '/ec-4-2/expires', b'x' * 40000, {'X-Delete-After': str(24 * HOUR_S)})
            s3 = user.s3(a)
            s3.create_bucket(Bucket='locked', ObjectLockEnabledForBucket=True)
            version = s3.put_object(Bucket='locked', Key='kept', Body=b'kept', ObjectLockMode='COMPLIANCE',
                                    ObjectLockRetainUntilDate=now + datetime.timedelta(days=1))['VersionId']
            a.kill()
            c.kill()
            for start in [a.launch(), b.launch()]:
                start.result()
            status = b.client().query('DELETE', '/locked/kept', 'version-id=' + version)[0]
            check(status == 403, status)
            check(user.swift(b, (200,), 'GET', '/ec-4-2/expires') == b'x' * 40000)
    report.exit()


if __name__ == '__main__':
    main()
