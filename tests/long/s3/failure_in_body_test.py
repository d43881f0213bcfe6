#!/usr/bin/env tests/python
"""Goal: health counts a failure that S3 or Swift reports inside a 200.
Method: three machines. Two nodes are paused, but not their etcd members, so the third has no quorum for any row."""
import contextlib
import signal

from testkit.clocks import User, findings
from testkit.hosts import Report, check, enclose, until
from testkit.rack import Rack


@contextlib.contextmanager
def paused(machines):
    for machine in machines:
        machine.process.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for machine in machines:
            machine.thaw()


def delete_by_s3(user, machine):
    answer = user.s3(machine).delete_objects(Bucket='bucket', Delete={'Objects': [{'Key': 'key'}]})
    return bool(answer.get('Errors'))


def delete_by_swift(user, machine):
    return b'503' in user.swift(machine, (200,), 'POST', '?bulk-delete', b'bucket/key', {'Content-Type': 'text/plain'})


def main():
    enclose()
    report = Report()
    with Rack(drives=1, policies='replicated-3', logs='failure-in-body') as rack:
        a = rack.machines[0]
        user = User(a)
        user.swift(a, (201,), 'PUT', '/bucket')
        for delete in delete_by_s3, delete_by_swift:
            with report.test('failure_in_body__' + delete.__name__):
                rack.in_service()
                until('nothing fails', lambda: 'requests_failing' not in findings(a))
                user.swift(a, (201,), 'PUT', '/bucket/key', b'data')
                check(not delete(user, a) and 'requests_failing' not in findings(a))
                with paused(rack.others(a)):
                    check(delete(user, a), 'the deletion did not fail')
                cause = findings(a)['requests_failing']['cause']
                check('got 503 in its body' in cause, cause)
    report.exit()


if __name__ == '__main__':
    main()
