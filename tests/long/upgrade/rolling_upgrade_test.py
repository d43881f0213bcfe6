#!/usr/bin/env tests/python
"""Goal: a rolling upgrade from the previous release by docs/operations/upgrade.md fails no read or write.
Method: three machines with all roles and three drives each. Clients write and read ec-4-2 objects through every proxy,
both small and of 12 MiB, and a volume.
On each machine the program is replaced and the package's restart script runs, with a stand-in for
systemctl; the next machine follows at once. Before that, one machine is upgraded and put back, and another is away,
so that repair is behind at the start. The clients use plain HTTP, which is ended after the upgrade.
  rolling_upgrade_test.py [together]   together: all machines are upgraded at the same time, without a volume"""
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import ssl
import subprocess
import sys
import threading
import time
from pathlib import Path

from testkit.cloud import Client, until
from testkit.hosts import BASE, PROGRAM, ROOM, TOP, Report, address, check, enclose, missing
from testkit.nbd_client import Disk
from testkit.older import PREVIOUS_RELEASE, build
from testkit.rack import Rack
from testkit.stops import CONTAINER, body_of, coded_policy, is_readable, make_container, unreadable, write

NBD_PORT = BASE + 9
PUBLIC = '10.77.0.100'
MIB = 1 << 20
BULK_BYTES, BULK_PAUSE_S = 12 * MIB, 0.5
SYSTEMCTL = '#!/bin/sh\n[ "$*" = "reload ringstack.service" ] && kill -USR2 "$MAINPID"\n'


@contextlib.contextmanager
def repeating(*steps):
    """Runs each step again and again, in a thread of its own. The first failure of one is raised at the end."""
    over = threading.Event()

    def repeat(step):
        while not over.wait(0.05):
            step()
    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            over.set()
        for future in running:
            future.result()


class Objects:
    """Every request has a connection of its own, and none is repeated."""

    def __init__(self, rack, names):
        self.machines, self.names, self.login = rack.machines, names, rack.machines[0].client()
        self.reads, self.failed_reads, self.failed_writes = 0, [], []

    def connect(self):
        client = Client(BASE)
        client.host, client.token, client.path = random.choice(self.machines).address, self.login.token, self.login.path
        return contextlib.closing(client)

    def write(self):
        name = 'live%d' % (len(self.names) + len(self.failed_writes))
        with self.connect() as client:
            try:
                answer = client.call('PUT', '%s/%s' % (CONTAINER, name), body_of(name))[::2]
            except OSError as error:
                answer = None, error
        if answer[0] == 201:
            self.names.append(name)
        else:
            self.failed_writes.append((name, client.host, *answer))

    def read(self):
        name = random.choice(random.choice((self.names, self.names[-100:])))
        self.reads += 1
        with self.connect() as client:
            try:
                if not is_readable(client, name):
                    self.failed_reads.append((name, client.host))
            except OSError as error:
                self.failed_reads.append((name, client.host, error))


class Transfers:
    """Uploads large objects, and downloads them through any proxy. No request is repeated."""

    def __init__(self, objects):
        self.connect, self.data = objects.connect, random.randbytes(BULK_BYTES)
        self.stored, self.downloads, self.failed = [], 0, []

    def call(self, method, name, body, expected):
        with self.connect() as client:
            try:
                status, _, answer = client.call(method, '%s/%s' % (CONTAINER, name), body)
            except (OSError, http.client.HTTPException) as error:
                status, answer = None, repr(error)
        if (status, answer) != expected:
            self.failed.append((method, name, client.host, status, answer[:100]))
        return (status, answer) == expected

    def upload(self):
        name = 'bulk%d' % (len(self.stored) + len(self.failed))
        if self.call('PUT', name, name.encode() + self.data, (201, b'')):
            self.stored.append(name)
        time.sleep(BULK_PAUSE_S * (1 + len(self.stored) // 50))   # A long upgrade must not fill the drives.

    def download(self):
        name = random.choice(self.stored[-5:])
        self.downloads += self.call('GET', name, None, (200, name.encode() + self.data))


class Volume:
    def __init__(self, machine):
        self.blocks = {}
        coded = {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
        self.cinder(machine, 'POST', '/types', {'volume_type': coded})
        made = self.cinder(machine, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': 'coded'}})
        self.id = made['volume']['id']
        until('the volume is made',
              lambda: self.cinder(machine, 'GET', '/volumes/' + self.id)['volume']['status'] == 'available')

    @staticmethod
    def cinder(machine, method, path, body=None):
        with contextlib.closing(machine.client()) as swift, contextlib.closing(Client(BASE + 2)) as client:
            client.host = machine.address
            url = '/v3/' + swift.path.rpartition('_')[2] + path
            headers = {'X-Auth-Token': swift.token, 'Content-Type': 'application/json'}
            status, _, answer = client.raw(method, url, body and json.dumps(body), headers)
        check(status < 300, '%s %s: %d %r' % (method, path, status, answer))
        return json.loads(answer)

    def step(self, disk):
        at, data = MIB * random.randrange(48), random.randbytes(random.choices((4096, MIB), (15, 1))[0])
        disk.write(at, data)
        self.blocks[at] = data + self.blocks.get(at, b'')[len(data):]
        self.check(disk, random.choice(list(self.blocks)))

    def check(self, disk, at):
        check(disk.read(at, len(self.blocks[at])) == self.blocks[at], 'the volume at %d' % at)

    @contextlib.contextmanager
    def in_use(self, machine):
        with Disk(NBD_PORT, self.id, machine.address) as disk:
            with repeating(lambda: self.step(disk)):
                yield
            for at in self.blocks:
                self.check(disk, at)


def upgrade(machine):
    machine.install(PROGRAM)
    pid = machine.process.process.pid
    env = dict(os.environ, PATH='%s:%s:%s' % (machine.dir, ROOM + '/bin', os.environ['PATH']), MAINPID=str(pid),
               RINGSTACK_CONFIG=machine.dir + '/conf')
    done = subprocess.run([*machine.process.before, TOP + '/tools/deb/restart', '600'], env=env, capture_output=True,
                          text=True)
    print(''.join('# machine %d: %s\n' % (machine.node, line) for line in done.stderr.splitlines()), end='')
    check(done.returncode == 0 and os.path.samefile('/proc/%d/exe' % pid, machine.process.program), done)


def connect(host, ca=None):
    client = Client(BASE)
    client.host = host
    if ca:
        trust = ssl.create_default_context(cafile=ca)
        client.connection = http.client.HTTPSConnection(host, client.port, timeout=60, context=trust)
    return client


def reads(host, ca=None):
    try:
        return is_readable(connect(host, ca).login(), 'before0')
    except (OSError, RuntimeError):
        return False


def plain_http_warnings(machine):
    return [found for found in machine.health()['checks'] if 'plain HTTP' in found['cause']]


def hosts_of(rack):
    return [machine.address for machine in rack.machines] + [PUBLIC]


def test_step_back(rack, older):
    first = rack.machines[0]
    for program in PROGRAM, older:
        first.stop()
        first.install(program)
        first.start()
        rack.in_service()
        until('all serve plain HTTP', lambda: all(map(reads, hosts_of(rack))))
        if program == PROGRAM:
            check('finish the upgrade' in first.command('cluster', 'plain-http', 'end', status=1).stderr)
            check('finish the upgrade' in first.command('cluster', 'replace-secrets', status=1).stderr)


def test_both_protocols(rack):
    first, ca = rack.machines[0], rack.machines[0].data + '/tls/ca.pem'
    until('all serve both', lambda: all(reads(host) and reads(host, ca) for host in hosts_of(rack)))
    until('each proxy is named', lambda: len(plain_http_warnings(first)) == 3)
    proxies = json.loads(first.command('cluster', 'plain-http', '--json').stdout)['proxies']
    check(all(('10.77.0.254', 'admin') in [(c['address'], c['user']) for c in p['clients']] for p in proxies))


def test_end_of_plain_http(rack):
    """The first machine is down."""
    down, up, _ = rack.machines
    until('the node is missed', lambda: not up.status()['nodes'][0]['up'])
    check('node 1 is down' in up.command('cluster', 'plain-http', 'end').stdout)
    down.start()
    until('all serve HTTPS', lambda: all(reads(host, up.data + '/tls/ca.pem') for host in hosts_of(rack)))
    check(all(connect(host).raw('GET', '/info')[0] == 400 for host in hosts_of(rack)))
    until('the warning ends', lambda: not plain_http_warnings(up))
    openrc, = [path.read_text() for m in rack.machines if (path := Path(m.data, 'openrc')).exists()]
    check(f'OS_AUTH_URL=https://{PUBLIC}:' in openrc and '\nexport OS_CACERT=' in openrc)


def main():
    report = Report()
    if missing():
        report.skip('rolling upgrade', 'needs ' + missing())
        report.exit()
    older = build(PREVIOUS_RELEASE)
    enclose()
    os.mkdir(ROOM + '/bin')
    with open(os.open(ROOM + '/bin/systemctl', os.O_WRONLY | os.O_CREAT, 0o755), 'w') as f:
        f.write(SYSTEMCTL)
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    with Rack(drives=3, program=older, settings=settings, drive_mib=1024, logs='rolling-upgrade',
              report=report) as rack:
        a, b, c = rack.machines
        make_container(a)
        volume = Volume(a)
        a.command('cluster', 'set-address', PUBLIC)
        names = write(a, 'before', 50)
        with report.test('rolling_upgrade__a_machine_can_step_back_before_the_end', essential=True):
            test_step_back(rack, older)
        with volume.in_use(c):
            b.stop()
            names += write(a, 'thin', 300)
            b.start()
        objects = Objects(rack, names)
        transfers = Transfers(objects)
        transfers.upload()
        with report.test('rolling_upgrade__fails_no_request'):
            with repeating(objects.write, objects.read, objects.read, transfers.upload, transfers.download):
                if sys.argv[1:] == ['together']:
                    with concurrent.futures.ThreadPoolExecutor() as pool:
                        list(pool.map(upgrade, rack.machines))
                else:
                    # A restart ends the node's own NBD connections, so the volume is served by another.
                    for machine, server in ((a, c), (b, a), (c, b)):
                        with volume.in_use(server):
                            upgrade(machine)
            print('# %d reads, %d objects' % (objects.reads, len(names)))
            print('# %d bulk uploads, %d downloads' % (len(transfers.stored), transfers.downloads))
            check(not transfers.failed, 'failed transfers: %s' % transfers.failed[:20])
            check(len(transfers.stored) > 3 and transfers.downloads > 3, 'hardly any bulk load')
            check(not objects.failed_reads, 'failed reads: %s' % objects.failed_reads[:20])
            check(not objects.failed_writes, 'failed writes: %s' % objects.failed_writes[:20])
            check(objects.reads > 100 and len(names) > 400, 'hardly any load')
            check(a.status()['rebuild']['maintenance'] == [])
        with report.test('rolling_upgrade__all_serve_https_too_and_health_names_plain_http'):
            test_both_protocols(rack)
        with report.test('rolling_upgrade__then_a_host_is_tolerated_again'):
            until('a host is tolerated', lambda: coded_policy(b)['tolerates_now']['hosts'] == 1)
            a.kill()
            check(not unreadable(b, names))
            with volume.in_use(c):
                pass
        with report.test('rolling_upgrade__one_command_ends_plain_http_also_for_a_proxy_that_is_down'):
            report.needs('rolling_upgrade__then_a_host_is_tolerated_again')
            test_end_of_plain_http(rack)
    report.exit()


if __name__ == '__main__':
    main()
