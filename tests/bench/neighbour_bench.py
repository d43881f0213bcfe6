#!/usr/bin/env tests/python
"""Small requests beside bulk work, on three nodes with replicated-3. See docs/performance.md.

    tools/isolate tests/bench/neighbour_bench.py loopback|limited [WORK]...

  WORK      rebuild, scrub, backup, copy, downloads or uploads (all)
  limited   each node's link carries 250 Mbit/s in each direction
  T         seconds per measurement (3), which also sets how much data is stored
  ROUNDS    of each kind of work, alone and beside small requests in turn (3); each figure is their median
  RINGSTACK another program to measure, such as the previous release's

Prints one JSON line for the idle cluster, and one for each kind of bulk work."""
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import small_requests as small
from method import FORGET_S
from testkit.cinder import Api
from testkit.cloud import PASSWORD, PROGRAM, check, until
from testkit.hosts import BASE, enclose, run
from testkit.projects import add_admin_project
from testkit.rack import Rack

MIB = 1 << 20
SECONDS = float(os.environ.get('T', '3'))
ROUNDS = int(os.environ.get('ROUNDS', '3'))
LINK_BITS_PER_S = {'loopback': None, 'limited': 250_000_000}
REBUILD_MIB_PER_S = {'loopback': 200, 'limited': 40}   # The size of one rebuild, for each of those seconds.
WRITE_BYTES, BEGUN_BYTES = 4 * MIB, 2 * MIB
DOWNLOADED_OBJECTS = 16
REMOTE_COPIES = 2
RECEIVED_COLUMN, SENT_COLUMN = 9, 1   # Of /proc/net/dev, for the far end of a machine's link.
LOOK_S, REBUILD_S = 0.1, 120


def fill(uri, offset, size):
    handle, data = small.connect(uri), os.urandom(WRITE_BYTES)
    for at in range(offset, offset + size, WRITE_BYTES):
        handle.pwrite(data, at)
    handle.shutdown()


def link_bytes(machine, column):
    lines = map(str.split, Path('/proc/net/dev').read_text().splitlines())
    return next(int(words[column]) for words in lines if words[0] == machine.link + ':')


def idle_core_seconds():
    words = Path('/proc/stat').read_text().split()
    return (int(words[4]) + int(words[5])) / os.sysconf('SC_CLK_TCK')


def busy_share(idle_before, seconds):
    return round(1 - (idle_core_seconds() - idle_before) / seconds / os.cpu_count(), 2)


@contextlib.contextmanager
def running(*command):
    """Yields a function that says whether the command has ended."""
    def ended():
        check(not process.poll(), f'{command[0]} failed')
        return process.returncode == 0
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            yield ended
        finally:
            process.kill()


class Site:
    """Clients use the first machine. Small requests are of the project 'admin', and bulk work is of 'bulk'."""

    def __init__(self, rack, links, top):
        self.rack, self.first, self.last = rack, rack.machines[0], rack.machines[-1]
        self.bits_per_s = LINK_BITS_PER_S[links]
        self.first.public_address = self.first.address
        admin = self.log_in('admin')
        add_admin_project(self.first, 'bulk')
        run(*transfers(self, '--op=put', f'--count={DOWNLOADED_OBJECTS}'))
        self.api = self.log_in('bulk')
        self.part_bytes = max(4, int(SECONDS * REBUILD_MIB_PER_S[links] * MIB / WRITE_BYTES)) * WRITE_BYTES
        self.source, self.stored_bytes = self.api.volume(size=1 + (2 * ROUNDS * self.part_bytes >> 30)), 0
        database, client, file = self.uri(admin.volume()), self.first.client(), Path(top, 'file')
        fill(database, 0, small.AREA_BYTES)
        check(client.call('PUT', '/small')[0] == 201)
        check(client.call('PUT', '/small/o', os.urandom(small.OBJECT_BYTES))[0] == 201)
        client.close()
        file.write_bytes(os.urandom(small.AREA_BYTES))
        run('sync', str(file))
        self.kinds = {'write': (small.volume_write, database), 'read': (small.volume_read, database),
                      'get': (small.object_get, client, '/small/o'), 'file': (small.file_write, file)}
        self.limit_links()

    def log_in(self, project):
        return Api(self.first, project=project)

    def uri(self, volume):
        return f'nbd+unix:///{volume["id"]}?socket={self.first.data}/nbd.sock'

    def change_links(self, verb, *options):
        for machine in self.rack.machines if self.bits_per_s else ():
            run('tc', 'qdisc', verb, 'dev', machine.link, 'root', *options)
            run('tc', '-n', machine.link, 'qdisc', verb, 'dev', 'eth0', 'root', *options)

    def limit_links(self):
        self.change_links('add', 'tbf', 'rate', str(self.bits_per_s), 'burst', '128k', 'latency', '5ms')

    def store_part(self):
        self.change_links('del')
        fill(self.uri(self.source), self.stored_bytes, self.part_bytes)
        self.stored_bytes += self.part_bytes
        self.limit_links()

    def store_all(self):
        while self.stored_bytes < 2 * self.part_bytes:
            self.store_part()

    def miss_writes(self):
        self.first.command('repair', 'pause')
        self.last.stop()
        self.store_part()
        self.last.start()
        self.rack.in_service()

    def total(self, counter):
        return sum(machine.counter(counter) for machine in self.rack.machines)

    def received_bytes(self):
        """By the last machine, which gets one copy of all that is written."""
        return link_bytes(self.last, RECEIVED_COLUMN)

    def await_rest(self):
        def is_at_rest():
            before = self.received_bytes()
            time.sleep(0.5)
            return self.received_bytes() - before < MIB
        until('the cluster comes to rest', is_at_rest)


# Each kind of work starts, and yields a function that says whether it has ended.

@contextlib.contextmanager
def rebuild(site):
    goal = site.total('mend_bytes') + site.part_bytes
    site.first.command('repair', 'resume')
    site.first.command('repair', 'start')
    yield lambda: site.total('mend_bytes') >= goal


@contextlib.contextmanager
def scrub(site):
    rounds = site.total('scrub_rounds')
    site.first.command('scrub', 'start')
    site.first.command('scrub', 'resume')
    yield lambda: site.total('scrub_rounds') >= rounds + len(site.rack.machines)
    site.first.command('scrub', 'pause')


@contextlib.contextmanager
def backup(site):
    container = f'backups-{time.monotonic_ns()}'   # Or the chunks of the last round would not be sent again.
    made = site.api.ok(202, 'POST', '/backups', {'backup': {'volume_id': site.source['id'], 'container': container}})
    path = '/backups/' + made['backup']['id']

    def ended():
        status = site.api.ok(200, 'GET', path)['backup']['status']
        check(status in ('creating', 'available'), status)
        return status == 'available'
    yield ended
    site.api.action(path, 'os-force_delete')
    site.api.until('/volumes/' + site.source['id'], 'available', looks=3000)
    site.api.until(path, None)


def copy(site):
    target = site.api.volume(size=site.source['size'])
    return running('nbdcopy', '--connections=1', '--requests=32', f'--request-size={MIB}', f'--queue-size={32 * MIB}',
                   '--destination-is-zero', site.uri(site.source), site.uri(target))


def transfers(site, *options):
    return (PROGRAM, 'bench', f'--auth-url=http://{site.first.address}:{BASE + 1}/auth/v1.0', '--user=bulk:admin',
            f'--key={PASSWORD}', '--size=16m', '--concurrency=16', *options)


def uploads(site):
    return running(*transfers(site, '--op=put', '--secs=1h', f'--prefix={time.monotonic_ns()}-'))


def downloads(site):
    return running(*transfers(site, '--op=get', '--secs=1h', f'--objects={DOWNLOADED_OBJECTS}'))


WORKS = {work.__name__: work for work in (rebuild, scrub, backup, copy, downloads, uploads)}


def measure(site, work, kinds):
    """Runs the work beside these small requests: a rebuild to its end, and others for SECONDS at most."""
    def progress():
        if work is downloads:
            return link_bytes(site.first, SENT_COLUMN)
        if work is scrub:
            return site.total('scrub_bytes')
        if work is rebuild:
            return site.received_bytes()
        # Any machine may make the backup. One copy can run ahead of the other for seconds, so both count.
        receivers = site.rack.machines if work is backup else site.rack.machines[1:]
        return sum(link_bytes(machine, RECEIVED_COLUMN) for machine in receivers) // REMOTE_COPIES
    if work is rebuild:
        site.miss_writes()
    else:
        site.store_all()
    site.await_rest()
    if not kinds:
        time.sleep(FORGET_S)
    with small.SmallRequests(kinds) as requests:
        at_rest = progress()
        with work(site) as ended:
            until('the work begins', lambda: progress() > at_rest + BEGUN_BYTES, pause=0.02)
            requests.start()
            began, before, idle = time.monotonic(), progress(), idle_core_seconds()
            until('the work ends', lambda: ended() or (work is not rebuild and time.monotonic() > began + SECONDS),
                  REBUILD_S + SECONDS, pause=LOOK_S)
            after, seconds = progress(), time.monotonic() - began
            busy, latencies = busy_share(idle, seconds), requests.stop()
    if kinds and work is downloads:
        after -= 2 * latencies['write']['count'] * small.BLOCK + latencies['get']['count'] * small.OBJECT_BYTES
    elif kinds and work is not scrub:
        after -= latencies['write']['count'] * small.BLOCK
    result = {'mb_per_s': round((after - before) / seconds / 1e6, 1), 'seconds': round(seconds, 1), 'cpu': busy,
              **latencies}
    if work is rebuild:
        result['sent_ratio'] = round((after - at_rest) / site.part_bytes, 3)
        result['mb_per_s'] = round(result['mb_per_s'] / result['sent_ratio'], 1)
    return result


def measure_idle(site):
    site.await_rest()
    with small.SmallRequests(site.kinds) as requests:
        requests.start()
        idle = idle_core_seconds()
        time.sleep(SECONDS)
        return {'cpu': busy_share(idle, SECONDS), **requests.stop()}


def medians(rounds):
    if isinstance(rounds[0], dict):
        return {key: medians([one[key] for one in rounds]) for key in rounds[0]}
    return statistics.median(rounds)


def measure_all(site, names):
    site.first.command('scrub', 'pause')
    idle = medians([measure_idle(site) for _ in range(ROUNDS)])
    print(json.dumps({'work': 'idle', 'link_bits_per_s': site.bits_per_s, 'beside': idle}), flush=True)
    for name in names:
        rounds = [{'alone': measure(site, WORKS[name], {}), 'beside': measure(site, WORKS[name], site.kinds)}
                  for _ in range(ROUNDS)]
        print(json.dumps({'work': name, **medians(rounds)}), flush=True)


def main():
    links, *names = sys.argv[1:] or ['']
    if links not in LINK_BITS_PER_S or set(names) - set(WORKS):
        sys.exit(__doc__)
    enclose()
    rack = Rack(drives=1, policies='replicated-3', logs='neighbour_bench')
    with tempfile.TemporaryDirectory(prefix='ringstack-bench-') as top, contextlib.ExitStack() as stack:
        for machine in rack.machines:   # A rack's own drives are in memory.
            run('mount', '--bind', tempfile.mkdtemp(dir=top), machine.drives[0])
        stack.enter_context(rack)
        for machine in rack.machines:
            stack.callback(machine.kill)
        measure_all(Site(rack, links, top), [name for name in WORKS if name in names or not names])


main()
