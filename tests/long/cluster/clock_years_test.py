#!/usr/bin/env tests/python
"""All clocks are five years ahead, and are corrected: certificates are replaced, and nothing waits for those years."""
from testkit.clocks import SETTINGS, YEAR_S, User, openssl, outlasts, shift_all
from testkit.cloud import until
from testkit.hosts import Report, enclose
from testkit.rack import Rack


def is_proper(machine):
    """By the true time."""
    tls = machine.data + '/tls/'
    return openssl('verify', '-CAfile', tls + 'ca.pem', tls + 'node.pem') and not outlasts(machine, 3)


def main():
    enclose()
    report = Report()
    with Rack(drives=2, settings=SETTINGS, logs='clock_years', report=report) as rack:
        a, b, c = rack.machines
        user = User(a)
        user.make_containers(a)
        user.make_volume(a)
        with report.test('five years ahead, the certificates are renewed and requests are served'):
            shift_all(rack.machines, 5 * YEAR_S)
            until('certificates of that time', lambda: all(outlasts(m, 6) for m in rack.machines))
            user.token = User(a).token
            user.write_all(a)
            user.use_volume(a)

        with report.test('after the correction they are replaced again, also on a machine that was off'):
            c.stop()
            c.shift_clock(0)
            shift_all([a, b], 0)
            user.token = User(a).token
            user.write_all(b)
            c.start()
            until('certificates of the true time', lambda: all(map(is_proper, rack.machines)))
            rack.in_service()
            for machine in rack.machines:
                user.write_all(machine)
                user.use_volume(machine)
            user.read_all(rack.machines)

        with report.test('the garbage of rows that are ahead of the clocks is collected'):
            def blobs():
                return sum(m.counter('blob_chunks_deleted') for m in rack.machines)
            before = blobs()
            for _ in range(3):
                user.write_all(a)
            until('fragments are deleted', lambda: blobs() >= before + 40, 400)
    report.exit()


if __name__ == '__main__':
    main()
