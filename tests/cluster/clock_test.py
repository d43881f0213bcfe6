#!/usr/bin/env tests/python
"""Wrong wall clocks on three machines with all roles: on one of them, at a boot, and on all before a correction."""
import datetime
import json

import botocore.exceptions

from testkit.clocks import HOUR_S, KEYSTONE, SETTINGS, YEAR_S, User, await_time, findings, shift_all
from testkit.cloud import until
from testkit.hosts import Report, check, enclose
from testkit.keystone import password_auth
from testkit.rack import Rack


def certificates(rack):
    found = []
    for machine in rack.machines:
        with open(machine.data + '/tls/node.pem') as f:
            found.append(f.read())
    return found


def protect(user, machine):
    """An object that expires in a week, and a version that is retained as long."""
    user.swift(machine, (201,), 'PUT', '/ec-4-2/expires', b'x' * 40000, {'X-Delete-After': str(7 * 24 * HOUR_S)})
    s3 = user.s3(machine)
    s3.create_bucket(Bucket='locked', ObjectLockEnabledForBucket=True)
    until_date = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=7)
    return s3.put_object(Bucket='locked', Key='kept', Body=b'kept', ObjectLockMode='COMPLIANCE',
                         ObjectLockRetainUntilDate=until_date)['VersionId']


def check_protected(user, machine, version):
    check(user.swift(machine, (200,), 'GET', '/ec-4-2/expires') == b'x' * 40000)
    try:
        user.s3(machine).delete_object(Bucket='locked', Key='kept', VersionId=version)
    except botocore.exceptions.ClientError as error:
        check(error.response['Error']['Code'] == 'AccessDenied', error)
    else:
        check(False, 'a retained version was deleted')


def use_all(user, machines):
    for machine in machines:
        user.write_all(machine)
        user.use_volume(machine)
    user.read_all(machines)


def test_minority(rack, report, user):
    a, b, c = rack.machines
    version, issued = protect(user, a), certificates(rack)
    for ahead_s in 150, HOUR_S:
        with report.test('clocks: writes through a machine that is %d s ahead for a moment undo nothing' % ahead_s):
            b.shift_clock(ahead_s)
            user.write_all(b)
            b.shift_clock(0)
            user.write_all(c)
            user.read_all(rack.machines)

    with report.test('clocks: a machine boots two hours ahead, writes, and is corrected'):
        b.stop()
        b.shift_clock(2 * HOUR_S)
        b.start()
        use_all(user, [b])
        until('health names the clock', lambda: 'node 2 is further' in findings(a).get('clock_skew', {}).get('fix', ''))
        check(findings(a)['clock_skew']['status'] == 'WARN', findings(a))
        b.shift_clock(0)
        use_all(user, rack.machines)

    for years in 20, -20:
        with report.test('clocks: a machine %d years off ends no expiry, retention, token or certificate' % years):
            a.shift_clock(years * YEAR_S)
            await_time(rack.machines, 0)
            check_protected(user, a, version)
            a.kill()
            a.start()
            await_time(rack.machines, 0)
            use_all(user, rack.machines)
            check_protected(user, a, version)
            check(certificates(rack) == issued, 'a certificate was replaced')

    with report.test('clocks: with a second machine down, one that boots 20 years ahead takes the time of the third'):
        c.kill()
        a.stop()
        a.shift_clock(20 * YEAR_S)
        a.start()
        await_time([a, b], 0)
        check_protected(user, a, version)
        user.read_all([a, b])

    with report.test('clocks: that machine is reloaded, and then all start at once'):
        a.renew()
        check_protected(user, a, version)
        a.kill()
        b.kill()
        for start in [machine.launch() for machine in rack.machines]:
            start.result()
        await_time(rack.machines, 0)
        rack.in_service()
        use_all(user, rack.machines)
        check_protected(user, a, version)
    a.shift_clock(0)


def change_password(user, machine, person, password):
    user.api(machine, KEYSTONE, 200, 'PATCH', '/users/' + person, {'user': {'password': password}})


def token_of(user, machine, person, password):
    status, headers, body = user.send(machine, KEYSTONE, 'POST', '/v3/auth/tokens',
                                      json.dumps(password_auth({'id': person}, password)),
                                      {'Content-Type': 'application/json'})
    check(status == 201, 'login: %d %r' % (status, body))
    return headers['x-subject-token']


def is_valid(user, machine, token):
    return user.send(machine, KEYSTONE, 'GET', '/v3/auth/tokens', None, {'X-Subject-Token': token})[0] == 200


def test_all(rack, report, stored):
    a, b, c = rack.machines
    with report.test('clocks: what was acknowledged stays when all clocks have passed the time of the wrong ones'):
        shift_all(rack.machines, 2 * HOUR_S)
        stored.token = User(a).token
        stored.read_all(rack.machines)

    with report.test('clocks: all are two hours ahead, and are corrected: everything can be changed at once'):
        user = stored
        use_all(user, rack.machines)
        person = user.api(a, KEYSTONE, 201, 'POST', '/users', {'user': {'name': 'p', 'password': 'one'}})['user']['id']
        change_password(user, a, person, 'two')
        early = token_of(user, a, person, 'two')
        shift_all(rack.machines, 0)
        use_all(user, rack.machines)
        user.swift(b, (204,), 'POST', '/ec-4-2', headers={'X-Container-Meta-After': 'correction'})
        use_all(user, [c])

    with report.test('clocks: after the correction a user can log in, and a new password ends all older tokens'):
        later = token_of(user, a, person, 'two')
        check(is_valid(user, a, early) and is_valid(user, a, later))
        change_password(user, b, person, 'three')
        check(not is_valid(user, b, early) and not is_valid(user, b, later))
        check(is_valid(user, b, token_of(user, b, person, 'three')))

    with report.test('clocks: rows from before the correction can be changed after a restart, and with a machine down'):
        b.stop()
        b.start()
        rack.in_service()
        c.kill()
        until('machine 3 is seen to be down', lambda: all('node_down' in findings(m) for m in (a, b)))
        use_all(user, [a, b])


def main():
    enclose()
    report = Report()
    with Rack(drives=2, settings=SETTINGS, logs='clock', report=report) as rack:
        user = User(rack.machines[0])
        user.make_containers(rack.machines[0])
        user.make_volume(rack.machines[0])
        user.write_all(rack.machines[0])
        test_minority(rack, report, user)
        test_all(rack, report, user)
    report.exit()


if __name__ == '__main__':
    main()
