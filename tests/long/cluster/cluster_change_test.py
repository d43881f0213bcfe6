#!/usr/bin/env tests/python
"""Goal: policies and roles can be changed while a cluster serves, and its etcd gives space back.
Method: three machines begin with one policy and one control node."""
import json
import os
import subprocess

from testkit.cloud import RANKS, Report, check, until
from testkit.glance import Api
from testkit.lab import Lab, on, policies, settle
from testkit.members import run, start, wait

MIB = 1 << 20


def etcdctl(machine, *args, stdin=None):
    tls = machine.data + '/tls/'
    options = ['--endpoints=https://127.0.0.1:%d' % (machine.base + RANKS + 4), '--cacert=' + tls + 'ca.pem',
               '--cert=' + tls + 'node.pem', '--key=' + tls + 'node-key.pem', '--write-out=json']
    done = subprocess.run(['etcdctl', *options, *args], input=stdin, capture_output=True, text=True,
                          env=dict(os.environ, ETCDCTL_API='3'))
    check(done.returncode == 0, done)
    return json.loads(done.stdout) if done.stdout.startswith(('{', '[')) else None


def voters(machine):
    return sorted(m.get('name') for m in etcdctl(machine, 'member', 'list')['members'] if not m.get('isLearner'))


def set_roles(machine, *args, status=0):
    return run('set-roles', *args, '--config', machine.config, status=status)


def restart(machine):
    check(machine.process.stop() == 0, 'it stops in order')
    wait(start(machine))


def volumes(lab, machine):
    return Api(machine, password=lab.password, rank=3)


def await_volume(api, path, size):
    until(path, lambda: [api.ok(200, 'GET', path)['volume'][k] for k in ('status', 'size')] == ['available', size], 90)


def make_volume(api, policy):
    specs = {'ringstack:storage_policy': policy}
    api.ok(200, 'POST', '/v3/types', {'volume_type': {'name': policy, 'extra_specs': specs}})
    made = api.ok(202, 'POST', '/v3/volumes', {'volume': {'size': 1, 'volume_type': policy}})
    path = '/v3/volumes/' + made['volume']['id']
    await_volume(api, path, 1)
    return path


def main():
    report = Report()
    with Lab() as lab:
        a, b, c = machines = [lab.machine(name, 2048, 2048) for name in 'abc']
        lab.form(machines, roles='storage proxy')
        lab.write(a, 'replicated-3', 20)
        paths = [make_volume(volumes(lab, a), 'replicated-3')]
        with report.test('add_policy__bad_ones_are_refused'):
            for name, why in (('raid-5', 'expected'), ('replicated-3', 'already'), ('ec-8-3', 'add devices')):
                check(why in on(a, 'cluster', 'add-policy', name, status=1), name)
            check(list(policies(a)) == ['replicated-3'])
        with report.test('add_policy__it_serves_without_a_restart'):
            on(b, 'cluster', 'add-policy', 'ec-4-2')
            until('all nodes have it', lambda: all('ec-4-2' in policies(m) for m in machines), 90)
            lab.write(c, 'ec-4-2', 20)
            paths.append(make_volume(volumes(lab, c), 'ec-4-2'))
            lab.read_all(a)
            check(policies(a)['ec-4-2']['tolerates']['hosts'] == 1, policies(a))
        with report.test('add_policy__accounts_and_volumes_are_found_after_a_restart'):
            restart(b)
            listing = lab.client(b).call('GET', '')[2].split()
            check(listing == [b'ec-4-2', b'replicated-3'], listing)
            api = volumes(lab, b)
            for path in paths:
                api.ok(202, 'POST', path + '/action', {'os-extend': {'new_size': 2}})
                await_volume(api, path, 2)
            lab.read_all(b)
        with report.test('add_policy__its_rings_follow_changes'):
            run('add-drive', lab.drive('more', 2048), '--data', c.data)
            until('it serves', lambda: a.status()['devices'][-1]['state'] == 'in service', 90)
            on(a, 'ring', 'add', '6')
            on(a, 'ring', 'apply')
            settle(a)
            lab.read_all(b)
        with report.test('set_roles__what_is_needed_stays'):
            check('needs the storage role' in set_roles(b, 'proxy', status=1))
            check('only control node' in set_roles(a, 'storage proxy', status=1))
            check('--token' in set_roles(b, 'control storage', status=1))
            set_roles(b, 'boss', status=2)
        with report.test('set_roles__nodes_gain_the_control_role'):
            for machine in (b, c):
                set_roles(machine, 'control', 'storage', 'proxy', '--token', lab.token)
                restart(machine)
                until('it votes', lambda: 'has all changes, and a vote' in machine.log(), 90)
            check(voters(a) == ['node1', 'node2', 'node3'])
        with report.test('etcd__every_member_gives_space_back'):
            for i in range(48):
                etcdctl(a, 'put', 'filler/%d' % i, stdin='x' * MIB)
            for machine in machines:   # etcd writes its database in batches, after it has answered.
                until('it grows', lambda: etcdctl(machine, 'endpoint', 'status')[0]['Status']['dbSize'] > 48 * MIB)
            revision = etcdctl(a, 'del', '--prefix', 'filler/')['header']['revision']
            etcdctl(a, 'compact', '--physical', str(revision))
            for machine in machines:
                until('its turn', lambda: run('token', '--data', a.data) and 'etcd_defragmented' in machine.log(), 90)
                check(etcdctl(machine, 'endpoint', 'status')[0]['Status']['dbSize'] < 16 * MIB)
        with report.test('set_roles__the_first_node_gives_up_roles_and_takes_them_again'):
            set_roles(a, 'storage')
            check(voters(b) == ['node2', 'node3'] and not os.path.exists(a.data + '/tls/ca-key.pem'))
            restart(a)
            until('the others see it', lambda: {n['id']: n['roles'] for n in b.status()['nodes']}[1] == ['storage'], 90)
            set_roles(a, 'control storage proxy', '--token', run('token', '--data', c.data).strip())
            restart(a)
            until('it votes again', lambda: voters(b) == ['node1', 'node2', 'node3'], 90)
            c.process.kill()
            until('etcd has a majority', lambda: a.status()['control']['up'], 90)
            lab.read_all(a)
    report.exit()


main()
