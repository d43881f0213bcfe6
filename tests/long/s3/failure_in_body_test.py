#!/usr/bin/env tests/python
"""Goal: health counts a failure that S3 or Swift reports inside a 200.
Method: three machines. One node loses each packet that is as long as the key, so it can read the bucket's row but has
no quorum for the object's."""
import contextlib

from testkit.clocks import User, findings
from testkit.hosts import Report, check, enclose, run, until
from testkit.rack import Rack

KEY = 'k' * 1024


@contextlib.contextmanager
def losing_the_key(rack, machine):
    for port in 'sport', 'dport':
        run('nft', f'add rule bridge faults loss ip saddr {machine.address} tcp {port} 6200 '
                   f'meta length > {len(KEY)} drop')
    try:
        yield
    finally:
        rack.heal()


def delete_by_s3(user, machine):
    answer = user.s3(machine).delete_objects(Bucket='bucket', Delete={'Objects': [{'Key': KEY}]})
    return bool(answer.get('Errors'))


def delete_by_swift(user, machine):
    return b'503' in user.swift(machine, (200,), 'POST', '?bulk-delete', f'bucket/{KEY}'.encode(),
                                {'Content-Type': 'text/plain'})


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
                user.swift(a, (201,), 'PUT', '/bucket/' + KEY, b'data')
                check(not delete(user, a) and 'requests_failing' not in findings(a))
                with losing_the_key(rack, a):
                    check(delete(user, a), 'the deletion did not fail')
                cause = findings(a)['requests_failing']['cause']
                check('got 503 in its body' in cause, cause)
    report.exit()


if __name__ == '__main__':
    main()
