#!/usr/bin/env tests/python
"""Goal: a cluster whose control store is in etcd works as one with its own, and no machine is needed for it alone.
Method: the cloud of nodes_test.py on three members of etcd; each member is killed and comes back while users and objects are made; then
every process restarts."""
import json
import os
import shutil
import signal
import subprocess
import urllib.request
from pathlib import Path

from testkit.cloud import PROGRAM, Nodes, Report, check, free_base, md5, payload
from testkit.keystone import Session, keystone, password_auth
from testkit.members import Machine, run


class Etcd:
    """Three members on this machine."""

    def __init__(self, directory):
        ports = range(free_base(), 65536)
        self.clients = ['http://127.0.0.1:%d' % p for p in ports[:3]]
        self.peers = ['http://127.0.0.1:%d' % p for p in ports[3:6]]
        self.dir, self.process = directory, {}
        for i in range(3):
            self.start(i)

    def start(self, i):
        cluster = ','.join('m%d=%s' % x for x in enumerate(self.peers))
        with open(os.path.join(self.dir, 'etcd%d.log' % i), 'ab') as log:
            self.process[i] = subprocess.Popen(
                ['etcd', '--name=m%d' % i, '--data-dir=%s/etcd%d' % (self.dir, i), '--listen-client-urls=' + self.clients[i],
                 '--advertise-client-urls=' + self.clients[i], '--listen-peer-urls=' + self.peers[i],
                 '--initial-advertise-peer-urls=' + self.peers[i], '--initial-cluster=' + cluster], stdout=log, stderr=log)

    def kill(self, i):
        self.process[i].send_signal(signal.SIGKILL)
        self.process[i].wait()


def make_user(base, token, name):
    """Users are records of the control store. One request is enough, also while etcd elects a leader."""
    body = json.dumps({'user': {'name': name, 'password': 'secret-' + name}}).encode()
    request = urllib.request.Request('http://127.0.0.1:%d/v3/users' % base, body, {'X-Auth-Token': token, 'Content-Type': 'application/json'})
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)['user']['id']


def replace_secrets(top, etcd):
    machine = Machine(top, 'formed')
    machine.init('--etcd', etcd.clients[0], '--policies', 'replicated-1')
    files = [Path(machine.data, name) for name in ('tls/ca.pem', 'metadata.secret')]
    try:
        machine.process.start()
        before = [file.read_text() for file in files]
        run('replace-secrets', '--data', machine.data)
        check('the CA' in run('replace-secrets', '--finish', '--data', machine.data).split('Not replaced')[1])
        check([file.read_text() == text for file, text in zip(files, before)] == [True, False])
        check(Path(machine.data, 'control-secrets').exists())
    finally:
        machine.process.kill()


def main():
    report = Report()
    if not shutil.which('etcd'):
        report.skip('etcd', 'etcd is not installed (package etcd-server)')
        report.exit()
    etcd = []

    def section(directory, _):
        if not etcd:
            etcd.append(Etcd(directory))
        return '[etcd]\nmembers = %s\n' % ' '.join(etcd[0].clients)

    nodes = Nodes(tls=section)
    try:
        with nodes:
            client, users, sums = nodes.client(), [], {}
            check(client.call('PUT', '/c')[0] == 201, 'container')
            with report.test('etcd__each_member_may_be_killed'):
                for i in range(3):
                    etcd[0].kill(i)
                    token = Session(nodes, timeout=60).token
                    make_user(nodes.base, token, 'u%d' % i)
                    users.append('u%d' % i)
                    data = payload(str(i), 100000)
                    check(client.call('PUT', '/c/%d' % i, data)[0] == 201, 'PUT')
                    sums[str(i)] = md5(data)
                    etcd[0].start(i)
            with report.test('etcd__status_names_it'):
                status = json.loads(subprocess.run([PROGRAM, 'cluster', 'status', '--json', '--data', nodes.dir + '/node2'], capture_output=True, check=True).stdout)
                check(status['control']['kind'] == 'etcd' and status['control']['up'], status['control'])
            with report.test('etcd__secrets_of_a_static_configuration_stay'):
                check('static configuration' in run('replace-secrets', '--data', nodes.dir + '/node1', status=1))
            with report.test('etcd__secrets_of_a_formed_cluster_are_replaced'):
                replace_secrets(nodes.dir, etcd[0])
            with report.test('etcd__everything_is_there_after_a_restart'):
                for p in nodes.processes.values():
                    p.kill()
                nodes.start()
                client = nodes.client()
                for name in users:
                    check(keystone(nodes, 'POST', '/auth/tokens', password_auth(name, 'secret-' + name), timeout=60)[1], 'login of ' + name)
                for name, want in sums.items():
                    status, _, body = client.call('GET', '/c/' + name)
                    check(status == 200 and md5(body) == want, 'GET %s: %d' % (name, status))
    finally:
        for i in etcd[0].process:
            etcd[0].kill(i)
        if not os.environ.get('KEEP'):
            shutil.rmtree(nodes.dir, ignore_errors=True)
    report.exit()


main()
