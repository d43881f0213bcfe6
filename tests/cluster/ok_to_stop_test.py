#!/usr/bin/env tests/python
"""Goal: TOLERATES, `cluster ok-to-stop` and maintenance mode follow the data that is really stored.
Method: three machines with all roles. With repair paused, one fragment of an ec-4-2 object rots. The object then needs
the two other machines, and stays readable without the one that lost the fragment."""
import concurrent.futures
import contextlib
import glob
import http.client
import json
import signal

from testkit.cloud import until
from testkit.hosts import BASE, Report, check, enclose, missing
from testkit.rack import Rack, flip_in_file
from testkit.stops import allowed, ask, body_of, coded_policy, make_container, refused, unreadable, write


def rot(rack, name):
    """Spoils the object's first fragment. Returns the machine that has it."""
    for machine in rack.machines:
        for path in (path for drive in machine.drives for path in glob.glob(drive + '/volumes/*')):
            if flip_in_file(path, body_of(name)[:64]):
                return machine
    raise AssertionError('no drive has ' + name)


def metrics(machine):
    with contextlib.closing(http.client.HTTPConnection(machine.address, BASE + 12, timeout=60)) as connection:
        connection.request('GET', '/metrics')
        return connection.getresponse().read().decode()


def begin_by_api(machine, **members):
    with contextlib.closing(machine.client()) as client, \
            contextlib.closing(http.client.HTTPConnection(machine.address, BASE + 11, timeout=60)) as connection:
        connection.request('POST', '/api/cluster/maintenance', json.dumps({'on': True, **members}),
                           {'X-Auth-Token': client.token})
        return connection.getresponse().status


def test_healthy(a, b):
    answer = ask(b, '--wait')
    check(answer == {'node': 2, 'ok': True, 'causes': [], 'outage': []}, answer)
    policy = coded_policy(a)
    check(policy['verified'] and policy['tolerates_now'] == policy['tolerates'] == policy['ring_tolerates'], policy)
    check(policy['tolerates']['hosts'] == 1, policy)
    check('there is no node 9' in a.command('cluster', 'ok-to-stop', '--node', 9, status=2).stderr)


def test_turns(a, b, c):
    def begin(machine):
        return machine.command('cluster', 'maintenance', 'on', '--node', machine.node, status=None).returncode
    with concurrent.futures.ThreadPoolExecutor() as pool:
        statuses = list(pool.map(begin, (a, b)))
    check(sorted(statuses) == [0, 1], statuses)
    first = statuses.index(0) + 1
    check(c.status()['rebuild']['maintenance'] == [first])
    refused(c, 3, 'node %d is in maintenance' % first, '--wait', '--timeout', 1)
    check(begin_by_api(c, node=3) == 409 and begin_by_api(c, node=3, force=True) == 200)
    c.command('cluster', 'maintenance', 'off')


def test_silent(a, b, c):
    c.command('cluster', 'maintenance', 'on', '--node', a.node, '--wait')
    b.process.process.send_signal(signal.SIGSTOP)   # Not its etcd member, whose election would delay the answers.
    try:
        until('the node is missed', lambda: 'ringstack_node_up{node="%d"} 0' % b.node in metrics(c))
        refusal = c.command('cluster', 'maintenance', 'on', '--node', b.node, status=1).stderr
        check('node %d is in maintenance' % a.node in refusal, refusal)
        c.command('cluster', 'maintenance', 'on', '--node', b.node, '--wait', '--timeout', 40)
    finally:
        b.thaw()
        c.command('cluster', 'maintenance', 'off')


def test_rot(rack, names):
    rack.machines[0].command('repair', 'pause')
    spoiled = rot(rack, names[0])
    other, third = rack.others(spoiled)
    other.command('scrub', 'start')
    until('TOLERATES follows', lambda: coded_policy(other)['tolerates']['hosts'] == 0)
    policy = coded_policy(other)
    check(policy['tolerates_now']['drives'] == 1 and policy['ring_tolerates']['hosts'] == 1, policy)
    check('1 drive; some data has less redundancy' in other.command('cluster', 'status').stdout)
    check(any('tolerates 1 drive and 0 hosts' in c['cause'] for c in other.health()['checks']), other.health())
    check('ringstack_policy_tolerates{policy="ec-4-2",domain="host"} 0\n' in metrics(other))
    check('ringstack_policy_tolerates{policy="replicated-3",domain="host"} 1\n' in metrics(other))
    refused(other, third.node, 'until it is repaired')
    check('--force' in other.command('cluster', 'maintenance', 'on', '--node', third.node, status=1).stderr)
    allowed(other, spoiled.node)
    return spoiled


def test_away(rack, away, names):
    other, third = rack.others(away)
    away.kill()
    check(not ask(other)['ok'], 'a second node can stop, just after the first was killed')
    until('the node is seen down', lambda: not other.status()['nodes'][away.node - 1]['up'])
    refused(other, third.node, 'etcd would lose its quorum')
    refused(other, third.node, 'partitions would be unreadable, since node %d is down' % away.node)
    refused(away, away.node, 'no node is listening')
    check(not unreadable(other, names))
    other.command('cluster', 'maintenance', 'on', '--node', away.node)
    other.command('cluster', 'maintenance', 'off')
    away.start()
    check(coded_policy(away)['tolerates_now']['hosts'] == 0, 'a restart forgets the damage')


def test_repaired(rack, spoiled, names):
    other, third = rack.others(spoiled)
    other.command('repair', 'resume')
    allowed(other, third.node, '--wait')
    check(coded_policy(other)['tolerates_now']['hosts'] == 1, coded_policy(other))
    third.kill()
    check(not unreadable(other, names))


def main():
    report = Report()
    if missing():
        report.skip('ok-to-stop', 'needs ' + missing())
        report.exit()
    enclose()
    with Rack(logs='ok-to-stop', report=report) as rack:
        a, b, c = rack.machines
        make_container(a)
        names = write(a, 'o', 12)
        with report.test('ok_to_stop__yes_in_a_healthy_cluster'):
            test_healthy(a, b)
        with report.test('ok_to_stop__one_of_two_operators_gets_the_turn'):
            test_turns(a, b, c)
        with report.test('ok_to_stop__one_missed_answer_is_not_down'):
            test_silent(a, b, c)
            rack.in_service()
        with report.test('ok_to_stop__follows_a_rotten_fragment'):
            spoiled = test_rot(rack, names)
        with report.test('ok_to_stop__no_while_a_node_is_away'):
            test_away(rack, spoiled, names)
        with report.test('ok_to_stop__yes_again_after_repair'):
            test_repaired(rack, spoiled, names)
    report.exit()


if __name__ == '__main__':
    main()
