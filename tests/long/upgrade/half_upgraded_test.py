#!/usr/bin/env tests/python
"""Goal: ok-to-stop, maintenance mode, health and policies are right in a cluster that is half upgraded.
Method: three machines with all roles, of which the third runs release 0.2 under the new command."""
import concurrent.futures
import contextlib
import signal
import types

from testkit import older
from testkit.aws import account_number, policy, service
from testkit.clocks import HOUR_S, findings, shift_all
from testkit.hosts import PROGRAM, Report, check, enclose, until
from testkit.keystone import Session, keystone
from testkit.rack import Rack
from testkit.s3_client import fails
from testkit.stops import CONTAINER, ask, write


def scans(machine):
    return machine.counter('mend_walks')


def test_one_scan(rack):
    """A second call comes while the first still waits for repair to stay quiet."""
    a, b, _ = rack.machines
    check(ask(a, '--wait')['ok'])
    before = scans(b)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = pool.submit(a.command, 'cluster', 'maintenance', 'on', '--node', a.node)
        until('the scan ends', lambda: first.done() or scans(b) >= before + len(b.drives))
        check(not first.done(), 'the first call did not wait')
        a.command('cluster', 'maintenance', 'on', '--node', a.node)
        first.result()
    check(scans(b) == before + len(b.drives), 'the second call began another scan')


def test_silent(a, b, c):
    """Node 1 is still in maintenance. The node of 0.2 is asked."""
    b.process.process.send_signal(signal.SIGSTOP)
    try:
        until('the node is missed', lambda: [n['id'] for n in c.status()['nodes'] if not n['up']] == [b.node])
        refusal = c.command('cluster', 'maintenance', 'on', '--node', b.node, status=1).stderr
        check('node %d is in maintenance' % a.node in refusal, refusal)
        c.command('cluster', 'maintenance', 'on', '--node', b.node, '--wait', '--timeout', 40)
    finally:
        b.thaw()
        a.command('cluster', 'maintenance', 'off')


def test_account_numbers(a, c):
    """Policies are written through node 1, and judged by the node of 0.2."""
    new, old = (types.SimpleNamespace(base=m.base, public_address=m.address) for m in (a, c))
    me = Session(new)
    keys = keystone(new, 'POST', f'/users/{me.user}/credentials/OS-EC2', {'tenant_id': me.project},
                    me.token)[0]['credential']
    s3, iam = (service(new, name, keys['access'], keys['secret']) for name in ('s3', 'iam'))
    number = account_number(new, keys)
    iam.create_user(UserName='ann')
    iam.put_user_policy(UserName='ann', PolicyName='all', PolicyDocument=policy(['s3:*', 'iam:*']))
    iam.put_user_policy(UserName='ann', PolicyName='no', PolicyDocument=policy(
        'iam:GetUser', f'arn:aws:iam::{number}:user/ann', 'Deny'))
    s3.create_bucket(Bucket='files')
    s3.put_bucket_policy(Bucket='files', Policy=policy(
        's3:PutObject', 'arn:aws:s3:::files/*', 'Deny', Principal={'AWS': f'arn:aws:iam::{number}:user/ann'}))
    key = iam.create_access_key(UserName='ann')['AccessKey']
    for proxy in new, old:
        s3, iam = (service(proxy, name, key['AccessKeyId'], key['SecretAccessKey']) for name in ('s3', 'iam'))
        until('the proxy knows the key', lambda: knows_key(s3))
        fails(403, s3.put_object, Bucket='files', Key='k')
        fails(403, iam.get_user, UserName='ann')


def knows_key(s3):
    with contextlib.suppress(s3.exceptions.ClientError):
        return s3.list_objects_v2(Bucket='files')


def is_moving(machine):
    return any(ring['moving'] for ring in machine.status()['rings'])


def weigh(machine, node, weight):
    machine.command('ring', 'set-weight', '--node', node, weight)
    machine.command('ring', 'apply')


def test_moving(a, b, c):
    """On two machines every stop is an outage, but not once the third has its share."""
    weight = a.status()['devices'][0]['weight']
    weigh(a, b.node, 0)
    until('the machine is drained', lambda: not is_moving(a) and ask(a)['outage'] and not is_moving(a), 300)
    a.command('repair', 'pause')
    weigh(a, b.node, weight)
    for machine in a, c:
        until('the move is known', lambda: is_moving(machine))
        answer = ask(machine, '--allow-outage')
        check(not answer['outage'] and 'is moving' in ''.join(answer['causes']), answer)
        check('is moving' in machine.command('cluster', 'maintenance', 'on', '--node', machine.node, status=1).stderr)
    a.command('repair', 'resume')


def test_versions(rack):
    a, _, c = rack.machines
    check('mixed_versions' not in findings(a), 'an upgrade that goes on is no finding')
    for machine in rack.machines:
        machine.shift_clock(2 * HOUR_S)
    until('health warns', lambda: 'mixed_versions' in findings(a))
    found = findings(a)['mixed_versions']
    check(found['status'] == 'WARN' and 'node %d runs 0.2.0' % c.node in found['cause'], found)
    c.stop()
    c.start()
    rack.in_service()
    shift_all(rack.machines, 4 * HOUR_S)
    until('the old release is gone', lambda: {node['version'] for node in a.status()['nodes']} == {older.OWN_VERSION})
    check('mixed_versions' not in findings(a), findings(a))


def main():
    old = older.build('016bfd92')
    enclose()
    report = Report()
    with Rack(policies='replicated-3', program=[PROGRAM, PROGRAM, old], logs='half-upgraded') as rack:
        a, b, c = rack.machines
        c.install(PROGRAM)
        with contextlib.closing(a.client()) as client:
            check(client.call('PUT', CONTAINER)[0] == 201)
        write(a, 'o', 40)
        with report.test('half_upgraded__a_deny_with_an_account_number_binds_on_every_proxy'):
            test_account_numbers(a, c)
        with report.test('half_upgraded__a_second_maintenance_call_goes_on_with_the_scan'):
            test_one_scan(rack)
        with report.test('half_upgraded__one_missed_answer_is_not_down'):
            test_silent(a, b, c)
            rack.in_service()
        with report.test('half_upgraded__no_stop_while_a_ring_moves_to_a_third_machine'):
            test_moving(a, b, c)
        with report.test('half_upgraded__health_warns_after_an_hour'):
            test_versions(rack)
        if report.failed:
            rack.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
