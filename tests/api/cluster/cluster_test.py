#!/usr/bin/env tests/python
"""Goal: an operator sees the cluster as it is, through a socket that only he can open.
Method: `ringstack cluster status` on every process of the cloud of nodes_test.py, before and after a node is killed and comes back; the
metrics that say the same; wrong requests on the socket by hand."""
import http.client
import json
import os
import stat

from testkit.admin_socket import Operator
from testkit.cloud import Cloud, Nodes, Report, check, until_seen
from testkit.members import run as command


def see(data):
    return json.loads(command('status', '--json', '--data', data))


def metrics(base):
    connection = http.client.HTTPConnection('127.0.0.1', base + 12, timeout=60)
    connection.request('GET', '/metrics')
    return connection.getresponse().read().decode()


def await_status(data, good, what):
    """Status is asked again until the process knows; each question takes it a while."""
    return until_seen(what, lambda: see(data), good, seconds=0, looks=600, pause=0)


def test_dev(report):
    with Cloud('--no-compute') as cloud:
        with report.test('cluster__status_of_one_process'):
            status = see(cloud.data)
            check(len(status['nodes']) == 1 and status['nodes'][0]['up'] and status['nodes'][0]['ready'], status['nodes'])
            check(set(status['nodes'][0]['roles']) >= {'control', 'storage', 'proxy'}, status['nodes'])
            check([d['state'] for d in status['devices']] == ['in service'] * 6, status['devices'])
            check(all(0 < d['used_bytes'] < d['size_bytes'] for d in status['devices']), status['devices'])
            check(status['control']['up'] and status['control']['revision'] > 0, status['control'])
            check({r['name'] for r in status['rings']} == {'object-replicated-3', 'object-ec-4-2', 'index-3', 'index-5'}, status['rings'])
            check('in service' in command('status', '--data', cloud.data), 'as text')
        with report.test('cluster__socket_is_its_owners_and_refuses_nonsense'):
            check(stat.S_IMODE(os.stat(os.path.join(cloud.data, 'operator.sock')).st_mode) == 0o600, 'mode')
            operator = Operator(cloud.data)
            for method, path, body, want in (('GET', '/nothing', None, 404), ('PUT', '/cluster/status', None, 405), ('GET', '/cluster/status', '{', 400),
                                             ('GET', '/cluster/status', '[]', 400), ('GET', '/cluster/status?a=%ff', None, 400),
                                             ('GET', '/cluster/status', '"' + 'x' * (2 << 20) + '"', 400), ('GET', '/cluster/status', '{"a": 1}', 200)):
                status, answer = operator.ask(method, path, body)
                check(status == want and ('error' in answer) == (want != 200), '%s %s: %d %s' % (method, path, status, answer))
                operator.close()
        data = cloud.data
        cloud.process.stop()
        with report.test('cluster__status_without_a_process_says_so'):
            check('no node is listening' in command('status', '--data', data, status=1), 'the reason')


def test_nodes(report):
    with Nodes() as nodes:
        data = {n: '%s/node%d' % (nodes.dir, n) for n in (1, 2, 3, 4)}
        with report.test('cluster__each_node_sees_all'):
            for n in data:
                status = await_status(data[n], lambda s: all(x['ready'] for x in s['nodes']) and all(d['state'] == 'in service' for d in s['devices']),
                               'all are up')
                check([x['id'] for x in status['nodes']] == [1, 2, 3, 4], status['nodes'])
                check([x['roles'] for x in status['nodes']][1:] == [['storage']] * 3, status['nodes'])
                others = [x for x in status['nodes'] if x['id'] != n]
                check(all(abs(x['clock_offset_ms']) <= x['round_trip_ms'] for x in others), 'one machine has one clock: %s' % others)
        with report.test('cluster__a_killed_node_is_seen'):
            nodes.processes[3].kill()
            status = await_status(data[1], lambda s: not s['nodes'][2]['up'], 'node 3 is down')
            check([d['why'] for d in status['devices'] if d['node'] == 3] == ['its node does not answer'] * 2, status['devices'])
            check('ringstack_node_up{node="3"} 0' in metrics(nodes.base) and 'ringstack_node_up{node="2"} 1' in metrics(nodes.base), 'metrics')
            nodes.processes[3].start()
            status = await_status(data[1], lambda s: s['nodes'][2]['up'] and s['nodes'][2]['ready'], 'node 3 is back')


def main():
    report = Report()
    test_dev(report)
    test_nodes(report)
    report.exit()


main()
