#!/usr/bin/env tests/python
"""Goal: a process is replaced (SIGUSR2) without a single failed request, though clients know nothing of it.
Method: clients that never repeat anything write, read and compare over connections that they keep as long as the server lets them,
one of them slowly, while the cloud starts anew again and again: a cloud of one process, which becomes its successor, and a proxy
beside storage nodes, which starts its successor first. RESTARTS (default 3) times each."""
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from testkit.cloud import (PASSWORD, PROGRAM, RANKS, Client, Cloud, Nodes, Process, Report, check, free_base, make_ca,
                           make_cert, payload, until)

RESTARTS = int(os.environ.get('RESTARTS', '3'))
CLIENTS, ENOUGH = 6, 60
READY = b'ringstack: ready'


class Load:
    """Clients that count what fails; nothing may."""

    def __init__(self, base):
        self.base, self.done, self.slow, self.failures, self.stop = base, 0, 0, [], threading.Event()
        self.lock = threading.Condition()
        self.longest = 0
        self.threads = [threading.Thread(target=self.run, args=(self.quick if n else self.slowly, n)) for n in range(CLIENTS)]

    def run(self, work, number):
        try:
            client, i = Client(self.base).login(), 0
            while not self.stop.is_set():
                i += 1
                begun = time.monotonic()
                work(client, number, i)
                with self.lock:
                    self.done += 1
                    self.longest = max(self.longest, time.monotonic() - begun)
                    self.lock.notify_all()
        except Exception as e:
            with self.lock:
                self.failures.append(repr(e))
                self.lock.notify_all()

    def quick(self, client, number, i):
        data = payload('%d-%d' % (number, i), (100, 4096, 70000, 1048577)[i % 4])
        path = '/load/%d-%d' % (number, i % 20)
        status, _, body = client.call('PUT', path, data)
        check(status == 201, 'PUT: %d %r' % (status, body))
        status, _, body = client.call('GET', path)
        check(status == 200 and body == data, 'GET: %d, %d bytes of %d' % (status, len(body), len(data)))

    def slowly(self, client, _, i):
        """An upload that takes longer than a restart would like."""
        client.close()   # A restart closes it once it was idle for a second, which http.client would not notice.
        data = payload('slow%d' % i, 8 * 65536)
        connection = http.client.HTTPConnection('127.0.0.1', self.base + 1, timeout=60)
        connection.putrequest('PUT', client.path + '/load/slow')
        connection.putheader('X-Auth-Token', client.token)
        connection.putheader('Content-Length', str(len(data)))
        connection.endheaders()
        for at in range(0, len(data), 65536):
            connection.send(data[at:at + 65536])
            self.stop.wait(0.1)     # A slow client is the point.
        answer = connection.getresponse()
        check(answer.status == 201, 'slow PUT: %d %r' % (answer.status, answer.read()))
        connection.close()
        status, _, body = client.call('GET', '/load/slow')
        check(status == 200 and body == data, 'slow GET: %d' % status)
        self.slow += 1

    def more(self, count):
        """Waits for so many more rounds, or a failure."""
        with self.lock:
            want = self.done + count
            check(self.lock.wait_for(lambda: self.done >= want or self.failures, 120), 'no progress: %d of %d' % (self.done, want))

    def __enter__(self):
        for t in self.threads:
            t.start()
        self.more(ENOUGH)
        return self

    def __exit__(self, *_):
        self.stop.set()
        for t in self.threads:
            t.join()


def next_ready(process):
    for line in process.stdout:
        if line.strip() == READY:
            return
    raise AssertionError('the output ended without a word of readiness')


def report_load(load):
    check(not load.failures, '; '.join(load.failures))
    check(load.slow > 0, 'no slow upload ended')
    print('# %d rounds, none failed; the longest took %.2f s' % (load.done, load.longest))


def in_place():
    with Cloud('--no-compute') as cloud:
        check(cloud.client().call('PUT', '/load')[0] == 201, 'container')
        pid = cloud.process.process.pid
        with Load(cloud.base) as load:
            for _ in range(RESTARTS):
                os.kill(pid, signal.SIGUSR2)
                next_ready(cloud.process.process)
                load.more(ENOUGH)
        report_load(load)
        check(cloud.log().count('event=cloud.restart ') == RESTARTS, 'restarts in the log')


def refused(process, pid=None):
    """Reloads, and returns what is logged until the reload has failed."""
    log = Path(process.log)
    known = len(log.read_text())
    os.kill(pid or process.process.pid, signal.SIGUSR2)
    until('the reload fails', lambda: 'event=cloud.restart_failed' in log.read_text()[known:] or not (pid or process.running()), 60)
    check(pid or process.running(), log.read_text()[known:])
    return log.read_text()[known:]


def health(data):
    return subprocess.run([PROGRAM, 'health', '--data', data], capture_output=True, text=True).stdout


def keeps_previous_settings(top):
    base, other, config, data = free_base(), free_base(), Path(top, 'node.conf'), top + '/data'
    Path(top, 'password').write_text(PASSWORD)
    policy = Path(top, 'policy')
    policy.write_text('')
    good = (f'[cluster]\nid = 1\npolicies = replicated-1\n[node 1]\naddress = 127.0.0.1:{base + RANKS + 2}\n'
            f'[device 0]\nnode = 1\npath = {top}/drive\n[self]\nnode = 1\nroles = control storage proxy\ndata = {data}\n'
            f'admin-password-file = {top}/password\npolicy-file = {policy}\nport-base = {base}\n')
    config.write_text(good)
    node = Process(['node', '--config', str(config)], top + '/log', env={'RINGSTACK_TIMERS': 'reload=10'}).start()
    try:
        check(Client(base).login().call('PUT', '/load')[0] == 201)
        make_ca(top, 'ca')
        make_cert(top, 'ca', 'server')
        public, tls = 'public-url = http://cloud.test\n', f'tls-cert = {top}/server.pem\ntls-key = {top}/server-key.pem\n'
        openrc, own_url = Path(data, 'openrc'), f'export OS_AUTH_URL=http://127.0.0.1:{base}/v3\n'
        openrc.write_text(own_url)
        with socket.create_server(('127.0.0.1', other + 1)):
            for text, why in ((good.replace(f'base = {base}', f'base = {other}'), f'listen on 127.0.0.1:{other + 1}'),
                              (good + public + f'http-port = {other + 1}\n', 'http-port: '),
                              (good + tls + f'http-port = {other + 1}\n', 'http-port: '),
                              (good + 'listen = 192.0.2.1\n', 'listen on 192.0.2.1'),
                              (good + 'password-rules = none\n', 'password'),
                              (good.replace(data, top + '/no/data'), 'cannot make'),
                              (good + f'[etcd]\nmembers = http://127.0.0.1:{other + 1}\n', 'not ready within 10 s')):
                config.write_text(text)
                check(re.search('restart_failed.*' + why, refused(node)))
                next_ready(node.process)
                check(Client(base).login().call('GET', '/load')[0] == 204)
                check(openrc.read_text() == own_url, openrc.read_text())
                until('health tells of it', lambda w=why: re.search('could not reload.*' + w, health(data)))
        config.write_text(good)
        policy.write_text('{')
        refused(node)
        policy.write_text('')
        # The sockets of the previous address hold the same ports.
        config.write_text(good + public + f'listen = 0.0.0.0\nhttp-port = {other + 1}\n')
        node.process.send_signal(signal.SIGUSR2)
        next_ready(node.process)
        socket.create_connection(('127.0.0.2', other + 1)).close()
        check('http://cloud.test' in openrc.read_text())
        until('health is content', lambda: (said := health(data)) and 'could not reload' not in said)
    finally:
        node.stop()


def dev_keeps_its_policy(top):
    policy = Path(top, 'dev-policy')
    policy.write_text('')
    with Cloud('--no-compute', '--policy-file', str(policy)) as cloud:
        policy.write_text('{')
        cloud.process.process.send_signal(signal.SIGUSR2)
        until('the reload fails', lambda: 'event=cloud.restart_failed' in cloud.log() or not cloud.process.running())
        check(cloud.client().call('PUT', '/load')[0] == 201)


def proxy_outlives_its_successor(nodes, proxy, pid, config):
    """The successor has taken over the unix sockets by the time that it fails."""
    good = Path(config).read_text()
    Path(config).write_text(good + f'http-port = {nodes.base}\n')
    check('http-port: ' in refused(proxy, pid))
    until('health tells of it', lambda: 'node 5 could not reload' in health(nodes.dir + '/node5'), 30)
    Path(config).write_text(good)


def drained(base, proxy):
    """SIGTERM: not ready, still serving for drain-notice seconds, then gone with what was in progress answered."""
    probe, client = Client(base + RANKS - 2), Client(base).login()
    check(probe.raw('GET', '/readyz')[0] == 200, 'ready')
    os.kill(proxy, signal.SIGTERM)
    deadline = time.monotonic() + 10
    while probe.raw('GET', '/readyz')[0] != 503:
        check(time.monotonic() < deadline, 'still ready')
    check(Client(base).login().call('GET', '/load')[0] == 200, 'a new client while it is not ready')
    headers = {}
    while headers.get('connection') != 'close':
        status, headers, _ = client.call('GET', '/load')
        check(status == 200, 'GET while it ends: %d' % status)


def others_see(nodes, node):
    """The node's own address is served again, by the successor."""
    deadline = time.monotonic() + 30
    while True:
        out = subprocess.run([PROGRAM, 'cluster', 'status', '--json', '--data', os.path.join(nodes.dir, 'node1')], stdout=subprocess.PIPE, check=True)
        state = [n for n in json.loads(out.stdout)['nodes'] if n['id'] == node]
        if state and state[0]['up']:
            return
        check(time.monotonic() < deadline, 'node %d for the others: %r' % (node, state))
        time.sleep(0.2)


def with_proxy(nodes, base):
    """Node 5 in the configuration of all, and its own."""
    for n in nodes.processes:
        path = os.path.join(nodes.dir, 'node%d.conf' % n)
        with open(path) as f:
            common, own = f.read().split('[self]')
        common += '[node 5]\naddress = 127.0.0.1:%d\n' % (base + RANKS + 2)
        with open(path, 'w') as f:
            f.write(common + '[self]' + own)
    config = os.path.join(nodes.dir, 'node5.conf')
    with open(config, 'w') as f:
        f.write(common + '[self]\nnode = 5\nroles = proxy\ndata = %s/node5\nport-base = %d\ndrain-time = 30\ndrain-notice = 5\n' % (nodes.dir, base))
    return config


def successors(log):
    with open(log) as f:
        return [int(pid) for pid in re.findall(r'event=cloud.restart .*next=(\d+)', f.read())]


def refuses_bad_config(nodes):
    """A node with drives cannot come back once it has ended, so it must not end."""
    node = nodes.processes[2]
    with open(os.path.join(nodes.dir, 'node2.conf'), 'a') as f:
        f.write('no-such-key = 1\n')
    node.process.send_signal(signal.SIGUSR2)
    until('the reload is refused', lambda: 'event=cloud.restart_failed' in nodes.log() or not node.running())
    check(node.running() and 'no-such-key' in nodes.log())
    others_see(nodes, 2)
    path, proxy = Path(nodes.dir, 'node1.conf'), nodes.processes[1]
    config = path.read_text()
    for count, lines in enumerate(('https-port = 1\n', 'tls-cert = none.pem\ntls-key = none.pem\n'), 2):
        path.write_text(config + lines)
        proxy.process.send_signal(signal.SIGUSR2)
        until('the reload is refused', lambda n=count: nodes.log().count('event=cloud.restart_failed') == n or not proxy.running())
        check(proxy.running())


def beside():
    nodes, base = Nodes(), free_base()
    config, log = with_proxy(nodes, base), os.path.join(nodes.dir, 'log5')
    with nodes:
        proxy, pids = Process(['node', '--config', config], log).start(), []
        pids.append(proxy.process.pid)
        try:
            check(Client(base).login().call('PUT', '/load')[0] == 201, 'container')
            with Load(base) as load:
                for n in range(RESTARTS):
                    os.kill(pids[-1], signal.SIGUSR2)
                    next_ready(proxy.process)
                    load.more(ENOUGH)
                    until('the successor is in the log', lambda: len(successors(log)) > n)
                    pids = [pids[0]] + successors(log)
                    check(len(pids) == n + 2, 'successors: %r' % pids)
            report_load(load)
            check(proxy.process.wait(60) == 0, 'the first process ended with %r' % proxy.process.returncode)
            others_see(nodes, 5)
            others_see(nodes, 5)
            proxy_outlives_its_successor(nodes, proxy, pids[-1], config)
            refuses_bad_config(nodes)
            drained(base, pids[-1])
        except BaseException:
            os.kill(pids[-1], signal.SIGTERM)
            raise
        finally:
            proxy.process.stdout.read()     # Until the last one that has it ended.
            proxy.process.stdout.close()


def main():
    report = Report()
    with report.test('restart__a_cloud_of_one_process_fails_no_request'):
        in_place()
    with report.test('restart__a_proxy_fails_no_request'):
        beside()
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
        with report.test('restart__settings_that_fail_leave_the_previous_ones_in_use'):
            keeps_previous_settings(top)
        with report.test('restart__dev_outlives_a_broken_policy_file'):
            dev_keeps_its_policy(top)
    report.exit()


main()
