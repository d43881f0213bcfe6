#!/usr/bin/env tests/python
"""Goal: a cluster whose nodes run the control store together goes on without any one of them.
Method: three machines with the control role join one by one, the first is killed with its member of etcd; users and objects are made
meanwhile. A member that dies alone is started again; one machine leaves for good."""
import os
import shutil
import signal
import subprocess

from testkit.cloud import RANKS, Client, Report, check, md5, payload, until
from testkit.lab import Lab
from testkit.members import run, start, wait
from testkit.projects import PASSWORDS, make_project


def member(machine):
    """The process id of its member of etcd."""
    done = subprocess.run(['pgrep', '-f', '--', '--data-dir=%s/etcd/data ' % machine.data], capture_output=True, text=True)
    return int(done.stdout.split()[0]) if done.stdout.split() else None


def members(machine, who=None, status=0):
    """As etcd's own client sees them, with the certificate of 'who': "id, started, node1, ..."."""
    tls = (who or machine).data + '/tls/'
    done = subprocess.run(['etcdctl', '--endpoints=https://127.0.0.1:%d' % (machine.base + RANKS + 4), '--cacert=' + tls + 'ca.pem', '--cert=' + tls + 'node.pem',
                           '--key=' + tls + 'node-key.pem', '--command-timeout=2s', 'member', 'list'], capture_output=True, text=True, env=dict(os.environ, ETCDCTL_API='3'))
    check(status or done.returncode == 0, done.stderr)
    return done.stdout.splitlines()


def main():
    report = Report()
    if not os.path.exists('/usr/bin/etcd') or not shutil.which('etcdctl'):
        report.skip('cluster_etcd', 'etcd is not installed (packages etcd-server, etcd-client)')
        report.exit()
    with Lab() as lab:
        top = lab.top
        a, b, c, d = machines = [lab.machine(name, None, None) for name in 'abc'] + [lab.machine('d')]
        with report.test('cluster_etcd__three_machines_have_the_control_role', essential=True):
            lab.form([a, b, c], roles='control storage proxy')
            PASSWORDS.append(lab.password)
        with report.test('cluster_etcd__any_one_may_go'):
            check(Client(b.base).login(password=PASSWORDS[0]).call('PUT', '/c')[0] == 201, 'container')
            gone = member(a)
            a.process.kill()
            until('its etcd ends with it', lambda: not os.path.exists('/proc/%d' % gone), 90)
            until('the others have a leader', lambda: b.status()['control']['up'], 90)
            make_project(b, 'one')
            data = payload('x', 100000)
            client = Client(b.base).login(password=PASSWORDS[0])
            until('PUT', lambda: client.call('PUT', '/c/x', data)[0] == 201, 90)
            wait(start(a))
            make_project(a, 'two')
            status, _, body = Client(a.base).login(password=PASSWORDS[0]).call('GET', '/c/x')
            check(status == 200 and md5(body) == md5(data), 'GET: %d' % status)
        with report.test('cluster_etcd__a_member_that_dies_is_started_again'):
            gone = member(b)
            os.kill(gone, signal.SIGKILL)
            until('another one', lambda: member(b) not in (None, gone), 90)
            check('event=control.etcd_ended' in b.log(), 'the log says so')
        with report.test('cluster_etcd__who_leaves_has_no_vote_any_more'):
            d.join(run('token', '--data', b.data).strip(), '--roles', 'control')
            wait(start(d))
            until('a member', lambda: 'has all changes, and a vote' in d.log(), 90)
            check(len(members(a)) == 4, members(a))
            secrets = [d.data + '/tls/ca-key.pem', d.data + '/etcd/data/member/snap/db', d.data + '/control-secrets']
            until('it has the file of secrets', lambda: os.path.exists(secrets[2]), 90)
            for number, secret in enumerate(secrets):
                os.link(secret, f'{top}/same-blocks{number}')
            check('keys is erased' in run('leave', '--data', d.data, '--config', d.config))
            check(not any(map(os.path.exists, [*secrets, d.data + '/etcd'])) and member(d) is None)
            check(not any(os.path.getsize(f'{top}/same-blocks{number}') for number in range(len(secrets))))
            check(sorted(m.split(', ')[2] for m in members(a)) == ['node1', 'node2', 'node3'], members(a))
            make_project(b, 'three')
            until('its certificate opens nothing', lambda: not members(a, d, status=1), 90)
        with report.test('cluster_etcd__a_lost_store_comes_back_on_one_and_the_others_join'):
            report.needs('cluster_etcd__any_one_may_go')
            backup = top + '/backup'
            run('backup', backup, '--data', a.data)
            for m in machines:
                if m.process.running():
                    m.process.kill()
            for m in (b, c):
                shutil.rmtree(m.data + '/etcd')
            check('--replace' in run('restore', backup, '--data', a.data, '--config', a.config, status=1), 'not by mistake')
            run('restore', backup, '--data', a.data, '--config', a.config, '--replace')
            run('restore', backup, '--data', a.data, '--config', top + '/missing', '--replace', status=1)
            shutil.rmtree(a.data + '/etcd')   # The failed attempt has left it in place.
            run('restore', backup, '--data', a.data, '--config', a.config)
            check(not os.path.exists(a.data + '/control'), 'restored as an embedded store')
            wait(start(a, b, c))
            until('three members', lambda: sorted(m.split(', ')[2] for m in members(a)) == ['node1', 'node2', 'node3'], 90)
            status, _, body = Client(b.base).login(password=PASSWORDS[0]).call('GET', '/c/x')
            check(status == 200 and md5(body) == md5(data), 'GET: %d' % status)
            make_project(c, 'four')
    report.exit()


if __name__ == '__main__':
    main()
