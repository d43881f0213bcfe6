#!/usr/bin/env tests/python
"""Goal: `cluster replace-secrets` fails no request, survives kills, and leaves the copy of a removed control node
without any access."""
import contextlib
import http.client
import itertools
import json
import re
import shutil
import socket
import ssl
import subprocess
import threading
import types
from pathlib import Path

from testkit import node_rpc, s3_client
from testkit.cinder import Api
from testkit.cloud import PROGRAM, Report, check, payload, until
from testkit.hosts import BASE, ROOM, address, enclose
from testkit.keystone import Session, keystone
from testkit.nbd_client import Disk
from testkit.rack import Rack
from testkit.replaced_secrets import ALL, NBD, Issued, Lingering, make_certificate
from testkit.rooms import join, new_machine

REPLACE = 'cluster', 'replace-secrets'
ETCD_PORTS, BLOCK = (6202, 6203), 4096
report = Report()


def view(machine):
    """The machine, as the clients of testkit want it."""
    return types.SimpleNamespace(public_address=machine.address, base=BASE, data=machine.data,
                                 config=machine.dir + '/conf')


def cas(machine):
    return Path(machine.data, 'tls/ca.pem').read_text()


def carried_cas(machine):
    """What a client on another machine trusts after it has loaded this machine's openrc."""
    text = Path(machine.data, 'openrc').read_text().replace(machine.data, '/nonexistent')
    return subprocess.check_output(['sh', '-ec', text + '\ncat "$OS_CACERT"'], text=True, env={'HOME': ROOM})


def https(machine, trusted, method, path, body=None, token=''):
    context = ssl.create_default_context(cadata=trusted)
    with contextlib.closing(http.client.HTTPSConnection(machine.address, BASE + 1, timeout=60, context=context)) as c:
        c.request(method, path, body, {'X-Auth-Token': token})
        answer = c.getresponse()
        return answer.status, answer.read()


class Load:
    """Clients that never repeat a request. They follow the manual once, by take()."""

    def __init__(self, machines, issued, trusted):
        self.first, self.issued, self.trusted = machines[0], issued, trusted
        self.me, self.account = Session(view(self.first)), self.first.client().path
        self.disk, self.disk_lock = Disk(BASE + NBD, issued.name, self.first.address), threading.Lock()
        self.s3 = {m: s3_client.client(view(m), *self.new_key(m), retries={'total_max_attempts': 1}) for m in machines}
        self.s3[self.first].create_bucket(Bucket='load')
        self.objects, self.keys, self.failures, self.count = [], [], [], itertools.count()
        self.over = threading.Event()
        jobs = [(job, m) for m in machines for job in (self.swift, self.encrypted, self.credentials)]
        self.threads = [threading.Thread(target=self.run, args=job, daemon=True) for job in jobs + [(self.nbd, None)]]
        for thread in self.threads:
            thread.start()

    def new_key(self, machine):
        key = keystone(view(machine), 'POST', '/users/%s/credentials/OS-EC2' % self.me.user,
                       {'tenant_id': self.me.project}, self.issued.token)[0]['credential']
        return key['access'], key['secret']

    def run(self, job, machine):
        while not self.over.wait(0.3):
            try:
                job(machine, next(self.count))
            except Exception as error:
                self.failures.append('%s: %r' % (job.__name__, error))

    def swift(self, machine, number):
        path, body = '%s/load/swift%d' % (self.account, machine.node), payload(number, 30000)
        check(https(machine, self.trusted, 'PUT', path, body, self.issued.token)[0] == 201)
        check(https(machine, self.trusted, 'GET', path, None, self.issued.token) == (200, body))

    def encrypted(self, machine, number):
        self.s3[machine].put_object(Bucket='load', Key=str(number), Body=payload(number, 100),
                                    ServerSideEncryption='AES256')
        self.objects.append(number)

    def credentials(self, machine, number):
        self.keys.append(self.new_key(machine))
        if len(self.keys) > 20:
            path = '/users/%s/credentials/OS-EC2/%s' % (self.me.user, self.keys.pop()[0])
            keystone(view(machine), 'DELETE', path, token=self.issued.token)

    def nbd(self, _, number):
        with self.disk_lock:
            self.disk.write(0, payload(number, BLOCK))
            check(self.disk.read(0, BLOCK) == payload(number, BLOCK))

    def take(self, issued, trusted):
        self.issued, self.trusted = issued, trusted
        with self.disk_lock:
            self.disk.__exit__()
            self.disk = Disk(BASE + NBD, issued.name, self.first.address)

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()
        self.disk.__exit__()

    def read_back(self, machine):
        clients = [s3_client.client(view(machine), *key) for key in self.keys]
        for number, s3 in zip(self.objects, itertools.cycle(clients)):
            check(s3.get_object(Bucket='load', Key=str(number))['Body'].read() == payload(number, 100))


class Copy:
    """The files of a control node, and a certificate for node 1 that is made with its key of the CA."""

    def __init__(self, machine):
        self.data, self.config = ROOM + '/copy', machine.dir + '/conf'
        tls = shutil.copytree(machine.data + '/tls', self.data + '/tls')
        make_certificate(tls, address(1), 'control')

    def calls(self, machine, cert, node):
        try:
            with node_rpc.Peer(self, view(machine), node, cert) as peer:
                return peer.call(node_rpc.NODE_STATUS)[0] is None
        except (node_rpc.Refused, ssl.SSLError, ConnectionResetError, BrokenPipeError):
            return False

    def asks_etcd(self, machine, cert, port):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain('%s/tls/%s.pem' % (self.data, cert), '%s/tls/%s-key.pem' % (self.data, cert))
        with contextlib.suppress(ssl.SSLError, ConnectionResetError, BrokenPipeError), \
                context.wrap_socket(socket.create_connection((machine.address, port), 30)) as connection:
            connection.sendall(b'GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n')
            return connection.recv(100).startswith(b'HTTP/1.1 200')
        return False

    def access(self, machine, cert, node):
        """By RPC, as a client of etcd, and as its peer."""
        return [self.calls(machine, cert, node)] + [self.asks_etcd(machine, cert, port) for port in ETCD_PORTS]


def add_machine(rack, machine, *options):
    join(rack, machine, *options)
    machine.configure({'admin-password-file': ROOM + '/password', 'nbd-listen': machine.address})
    rack.machines.append(machine)
    machine.start()
    until('it serves HTTPS too', Path(machine.data, 'tls/public.pem').exists, 30)
    return machine


def replace_machine(rack, dead):
    dead.kill()
    until('it counts as down', lambda: not any(n['up'] for n in rack.machines[0].status()['nodes'] if n['id'] == 3))
    machine = new_machine(4)
    add_machine(rack, machine, '--replace', dead.node, '--drive', machine.drives[0], '--roles', rack.roles)
    rack.machines.remove(dead)
    until('the new machine has a vote', lambda: 'has all changes, and a vote' in machine.log())
    return machine


def kill_at(machine, stage, *options):
    """Runs the command there, and cuts the machine's power when it reaches the stage."""
    words = [*machine.process.before, PROGRAM, *REPLACE, *options, '--data', machine.data]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as command:
        check(any(line.startswith(stage) for line in command.stdout), 'the command ended before: ' + stage)
        machine.kill()


def stage_of(machine):
    return json.loads(machine.command(*REPLACE, '--status', '--json').stdout)['stage']


def count_breaks(machine, other):
    return len(re.findall(r'rpc\.lost .*\bnode=%d ' % other.node, machine.log()))


def drill(rack):
    a, b, c = rack.machines
    for choice in 'end', 'keep':   # The credential files then carry the CA.
        a.command('cluster', 'plain-http', choice)
    volume, busy = (Api(view(a)).volume()['id'] for _ in range(2))   # Opening a disk takes it from its client.
    old, old_ca, copy = Issued(view(c), volume, 'old'), cas(c), Copy(c)
    d = replace_machine(rack, c)
    a.command('cluster', 'token')
    with report.test('the copy of a removed control node has access before the replacement', essential=True):
        check(copy.access(b, 'made', 1) == [True] * 3 and old.accepted(b.address) == ALL)
        load = Load([a, b], Issued(view(a), busy, 'old'), old_ca)
    with report.test('another node resumes after the first has lost power, and waits for it', essential=True):
        kill_at(d, 'Giving')
        check('waiting for node 4' in a.command(*REPLACE, '--timeout', 4, status=1).stderr)
        check(stage_of(b) == 'add' and 'without --finish' in b.command(*REPLACE, '--finish', status=1).stderr)
        d.start()
        check('both valid' in a.command(*REPLACE).stdout)
    with report.test('clients and new nodes get both CAs, and both kinds of secret work', essential=True):
        both, new = carried_cas(a), Issued(view(b), volume, 'new')
        new_ca = ''.join(both.partition('-----END CERTIFICATE-----\n')[:2])
        check(new_ca != old_ca and old_ca in both and all(cas(m).startswith(new_ca) for m in rack.machines))
        proxy = add_machine(rack, new_machine(5, 0), '--roles', 'proxy')
        for machine in rack.machines:
            check(old.accepted(machine.address) == new.accepted(machine.address) == ALL)
            check(https(machine, old_ca, 'GET', '/info')[0] == 200)
        check('control node' in proxy.command(*REPLACE, status=1).stderr)
        load.take(Issued(view(a), busy, 'new'), both)
    with report.test('the finish survives two more kills', essential=True):
        lingering = Lingering(node_rpc.Peer(copy, view(b), 1, 'made'))
        breaks = count_breaks(a, b), count_breaks(b, a)
        kill_at(d, 'Renewing', '--finish')
        d.start()
        kill_at(d, 'Ending', '--finish')
        d.start()
        check('the CA' in b.command(*REPLACE).stdout.split('Not replaced')[0] and stage_of(a) == 'done')
    with report.test('no request failed'):
        load.stop()
        report.note('%d rounds of requests' % next(load.count))
        check(len(load.objects) > 20 and not load.failures, load.failures[:5])
        check((count_breaks(a, b), count_breaks(b, a)) == breaks, 'the finish ended a connection between members')
    with report.test('the copy is refused everywhere'):
        check(lingering.is_ended(5), 'its open connection still works')
        for machine in a, b, d:
            check(copy.access(machine, 'made', 1) == copy.access(machine, 'node', 3) == [False] * 3, machine.node)
        check(not copy.calls(proxy, 'made', 1) and not Path(proxy.data, 'tls/ca-key.pem').exists())
        for machine in rack.machines:
            check(old.accepted(machine.address) == set() and new.accepted(machine.address) == ALL, machine.node)
        with node_rpc.Peer(view(a), view(b)) as peer:
            check(peer.range('cluster/token/') == (None, {}), 'a join token remains')
    with report.test('all machines start with only the new CA, and have all data'):
        for machine in rack.machines:
            machine.kill()
        for machine, start in [(machine, machine.launch()) for machine in rack.machines]:
            machine.await_ready(start)
        for machine in rack.machines:
            check(cas(machine) == carried_cas(a) == new_ca)
            check(https(machine, cas(a), 'GET', '/info')[0] == 200)
        load.read_back(proxy)


def main():
    enclose()
    settings = [{'nbd-listen': address(node)} for node in (1, 2, 3)]
    with Rack(drives=1, policies='replicated-3', settings=settings, logs='replace-secrets', report=report) as rack:
        drill(rack)
    report.exit()


main()
