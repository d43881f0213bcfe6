"""A cluster of many hosts on one machine: each host is a network namespace with processes of its own, on one bridge, where faults are made.

All of it lives in a mount, process and network namespace that ends with the test, also when that is killed: nothing has to be cleaned up.
Drives are small file systems in memory."""
import contextlib
import json
import mmap
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import time

from testkit.cloud import PASSWORD, PROGRAM, TOP, Process, Report, check, counter, make_ca, make_cert, together, until
from testkit.undo import on_failure

ROOM = '/run/ringstack-cluster'      # Of this mount namespace only.
FAULTS = os.path.join(TOP, os.environ.get('B', 'build'), 'tests/cluster/faults.so')
BASE = 15000
ZONES = {1: 3, 2: 1, 3: 2, 4: 1, 5: 2, 6: 3, 7: 2, 8: 2, 11: 1, 12: 1, 13: 1, 14: 2, 15: 2, 16: 3, 17: 3, 18: 2}  # Node -> zone.
CONTROL, PROXIES, STORAGE = (1,), (2, 3), (11, 12, 13, 14, 15, 16, 17)
MEMBERS = (4, 5, 6)                  # Of etcd, for a cluster whose control store is there.
DRIVE_MIB = 400
MOVE_S = 600                         # Longer than that no change of rings takes here, and no repair.
COMPARE_S = 40                       # In that time the replicas of every shard are compared: GC_REPAIR_MS, and the walk.


def run(*args, **options):
    done = subprocess.run(args, capture_output=True, text=True, **options)
    check(done.returncode == 0, '%s: %s' % (' '.join(args), done.stderr.strip()))
    return done.stdout


def missing():
    """What this machine lacks for it, or None."""
    if os.geteuid() != 0:
        return 'root'
    for program in ('unshare', 'nsenter', 'ip', 'nft', 'openssl'):
        if not shutil.which(program):
            return program
    probe = subprocess.run(['unshare', '-m', '-p', '-n', '-f', 'sh', '-c', 'mount -t tmpfs none /mnt && ip link add br0 type bridge'], capture_output=True, text=True)
    return None if probe.returncode == 0 else 'namespaces: ' + probe.stderr.strip()


def enclose():
    """Starts this program again in namespaces that end with it."""
    if os.getpid() != 1 or not os.environ.get('RINGSTACK_ENCLOSED'):
        os.environ['RINGSTACK_ENCLOSED'] = '1'
        os.execvp('unshare', ['unshare', '-m', '-p', '-n', '-f', '--kill-child', '--mount-proc', TOP + '/tests/python'] + sys.argv)
    os.makedirs(ROOM, exist_ok=True)
    os.makedirs('/run/netns', exist_ok=True)
    run('mount', '-t', 'tmpfs', 'none', ROOM)
    run('mount', '-t', 'tmpfs', 'none', '/run/netns')


def address(node):
    return '10.77.0.%d' % node


def make_bridge():
    run('ip', 'link', 'set', 'lo', 'up')
    run('ip', 'link', 'add', 'br0', 'type', 'bridge')
    run('ip', 'addr', 'add', '10.77.0.254/24', 'dev', 'br0')
    run('ip', 'link', 'set', 'br0', 'up')
    # Frames between two hosts pass 'forward'; those of clients, who are outside, do not.
    run('nft', '-f', '-', input='''table bridge faults {
        set cut { type ifname . ifname; }
        chain loss { }
        chain forward { type filter hook forward priority 0; iifname . oifname @cut drop; jump loss; }
        }''')


class Successor:
    """What subprocess.Popen is, for a process that its predecessor started: as process 1 we inherit it."""

    def __init__(self, pid, stdout):
        self.pid, self.stdout, self.returncode = pid, stdout, None

    def send_signal(self, number):
        os.kill(self.pid, number)

    def poll(self):
        with contextlib.suppress(ChildProcessError):     # The predecessor still has it.
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            self.returncode = os.waitstatus_to_exitcode(status) if pid else self.returncode
        return self.returncode

    def wait(self, timeout=60):
        end = time.monotonic() + timeout
        while self.poll() is None:
            if time.monotonic() > end:
                raise subprocess.TimeoutExpired(str(self.pid), timeout)
            time.sleep(0.05)


class Host:
    """One machine: a namespace, its drives, and one process that can be killed, frozen and started again."""

    def __init__(self, node, devices=()):
        self.node, self.zone, self.devices = node, ZONES[node], devices
        self.link, self.dir = 'h%d' % node, '%s/%d' % (ROOM, node)
        os.makedirs(self.dir)
        run('ip', 'netns', 'add', self.link)
        run('ip', 'link', 'add', self.link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.link)
        run('ip', 'link', 'set', self.link, 'master', 'br0', 'up')
        run('ip', '-n', self.link, 'addr', 'add', address(node) + '/24', 'dev', 'eth0')
        run('ip', '-n', self.link, 'link', 'set', 'eth0', 'up')
        run('ip', '-n', self.link, 'link', 'set', 'lo', 'up')
        for d in devices:
            os.makedirs(self.drive(d))
            run('mount', '-t', 'tmpfs', '-o', 'size=%dm' % DRIVE_MIB, 'none', self.drive(d))
        with open(self.dir + '/faults', 'w+b') as f:     # What faults.c reads.
            f.truncate(4096)
            self.faults = mmap.mmap(f.fileno(), 4096)
        self.process = Process(['node', '--config', self.dir + '/conf'], self.dir + '/log',
                               before=['nsenter', '--net=/run/netns/' + self.link])
        self.process.program = ROOM + '/ringstack'

    def drive(self, device):
        return '%s/drive%d' % (self.dir, device)

    def start(self, faults=False):
        """'faults': with faults.c, for the two methods below."""
        self.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': self.dir + '/faults'} if faults else None
        self.process.start()

    def proxy_only(self):
        return self.node in PROXIES

    def renew(self):
        """A new process of the same program file takes over, without a failed request."""
        old = self.process.process
        old.send_signal(signal.SIGUSR2)
        for line in old.stdout:
            if line.strip() == b'ringstack: ready':
                break
        else:
            raise RuntimeError('node %d does not renew itself: %s' % (self.node, self.log()[-2000:]))
        if self.proxy_only():     # Others stay the same process.
            old.wait()
            self.process.process = Successor(int(re.findall(r'event=cloud.restart .*next=(\d+)', self.log())[-1]), old.stdout)

    def shift_clock(self, seconds):
        self.faults[0:8] = struct.pack('q', int(seconds * 1e9))

    def fail_reads(self, part):
        """Reads of files with 'part' in their name fail with EIO; '': no more."""
        self.faults[8:8 + len(part) + 1] = part.encode() + b'\0'
        if part:
            on_failure(lambda: self.fail_reads(''))

    def kill(self):
        self.process.kill()

    def freeze(self):
        self.process.process.send_signal(signal.SIGSTOP)

    def stop(self):
        check(self.process.stop() == 0, 'exit status of node %d' % self.node)

    def thaw(self):
        self.process.process.send_signal(signal.SIGCONT)

    def fill(self):
        on_failure(self.unfill)
        for d in self.devices:
            with open(self.drive(d) + '/filler', 'wb') as f:
                room = os.fstatvfs(f.fileno())
                os.posix_fallocate(f.fileno(), 0, room.f_bavail * room.f_frsize)

    def unfill(self):
        for d in self.devices:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.drive(d) + '/filler')

    def rot(self, name):
        """Flips a bit in each 64 KiB of a file, or of all files below a directory, where there is not only zeros."""
        top = os.path.join(self.dir, name)
        for path in [os.path.join(d, f) for d, _, names in os.walk(top) for f in names] or [top]:
            with open(path, 'r+b') as f:
                for at in range(0, os.path.getsize(path), 65536):
                    f.seek(at)
                    block = f.read(65536)
                    i = next((i for i in range(len(block) // 2, len(block)) if block[i] & ~0x10), None)
                    if i is not None:
                        f.seek(at + i)
                        f.write(bytes([block[i] ^ 0x10]))

    def log(self):
        with open(self.dir + '/log', errors='replace') as f:
            return f.read()


class Member(Host):
    """A machine with a member of etcd."""

    def start(self, faults=False):
        here = 'http://%s:' % address(self.node)
        with open(self.dir + '/log', 'ab') as log:
            self.process.process = subprocess.Popen(
                self.process.before + ['etcd', '--name=m%d' % self.node, '--data-dir=%s/etcd' % self.dir, '--listen-client-urls=%s2379' % here,
                                       '--advertise-client-urls=%s2379' % here, '--listen-peer-urls=%s2380' % here, '--initial-advertise-peer-urls=%s2380' % here,
                                       '--initial-cluster=' + ','.join('m%d=http://%s:2380' % (n, address(n)) for n in MEMBERS)], stdout=log, stderr=log)

    def revive(self):
        if not self.process.running():
            self.start()

    def freeze(self):
        on_failure(self.thaw)
        super().freeze()

    def kill(self):
        on_failure(self.revive)
        self.process.process.kill()
        self.process.process.wait()


class Cluster:
    """7 storage hosts with two drives each in three zones, two proxies, one control host. `with Cluster() as cluster:`"""

    base = BASE

    def __init__(self, policies='replicated-3 ec-4-2', program=None, etcd=False):
        """'program': another ringstack than the one just built. 'etcd': the control store is on three hosts more."""
        make_bridge()
        self.hosts = {n: Host(n) for n in CONTROL + PROXIES}
        for i, n in enumerate(STORAGE):
            self.hosts[n] = Host(n, (2 * i, 2 * i + 1))
        self.install(program or PROGRAM)
        with open(ROOM + '/password', 'w') as f:
            f.write(PASSWORD + '\n')
        make_ca(ROOM, 'ca')
        self.common = '[cluster]\nid = 7e57c1a57e14\ncontrol-node = 1\npolicies = %s\n' % policies
        if etcd:
            self.common += '[etcd]\nmembers = %s\n' % ' '.join('http://%s:2379' % address(n) for n in MEMBERS)
        self.small = '' if program else 'shard-rows = 100\n'     # An older program may not know it.
        self.configure()
        if etcd:
            self.hosts.update({n: Member(n) for n in MEMBERS})

    def configure(self):
        common = self.common
        for n in self.hosts:
            common += '[node %d]\naddress = %s:6200\n' % (n, address(n))
        for host in self.hosts.values():
            for d in host.devices:
                common += '[device %d]\nnode = %d\nzone = %d\nhost = h%d\npath = %s\n' % (d, host.node, host.zone, host.node, host.drive(d) + '/data')
        for n, host in self.hosts.items():
            make_cert(ROOM, 'ca', 'node%d' % n)
            role = 'control' if n in CONTROL else 'proxy' if n in PROXIES else 'storage'
            with open(host.dir + '/conf', 'w') as f:
                f.write(common + '[self]\nnode = %d\nroles = %s\ndata = %s/state\nlisten = %s\nport-base = %d\naccess-log = false\n%s'
                        '[tls]\nca = %s/ca.pem\ncert = %s/node%d.pem\nkey = %s/node%d-key.pem\n' % (
                            n, role, host.dir, address(n), BASE, 'admin-password-file = %s/password\n' % ROOM if role == 'proxy' else self.small,
                            ROOM, ROOM, n, ROOM, n))

    def add(self, node):
        """One more storage host, with empty drives. The others learn of it by a restart each."""
        others, first = list(self.hosts.values()), 2 * len(self.storage())
        self.hosts[node] = Host(node, (first, first + 1))
        self.configure()
        for host in others:
            host.renew()
        self.hosts[node].start()
        self.in_service(self.hosts[node].devices)

    def install(self, program):
        """What starts from now on."""
        shutil.copy(program, ROOM + '/new')
        os.rename(ROOM + '/new', ROOM + '/ringstack')

    def storage(self, zone=None):
        return [h for h in self.hosts.values() if h.devices and zone in (None, h.zone)]

    def zone(self, zone):
        return [h for h in self.hosts.values() if h.zone == zone]

    def cut(self, sources, targets):
        """No frame of 'sources' reaches 'targets' any more; the other way is open."""
        pairs = ['"%s" . "%s"' % (a.link, b.link) for a in sources for b in targets if a is not b]
        if pairs:
            on_failure(self.heal)
            run('nft', 'add element bridge faults cut { %s }' % ', '.join(pairs))

    def lose(self, percent):
        """So many of 100 frames between hosts."""
        on_failure(self.heal)
        run('nft', 'add rule bridge faults loss numgen random mod 1000 < %d drop' % int(percent * 10))

    def heal(self):
        run('nft', 'flush set bridge faults cut; flush chain bridge faults loss')

    def command(self, what, *args, node=CONTROL[0]):
        return run(ROOM + '/ringstack', what, *args, '--data', '%s/state' % self.hosts[node].dir)

    def count(self, name):
        """A counter of all storage hosts, since each was started."""
        return sum(counter(self, name, address(h.node)) for h in self.storage())

    def move(self, command, *args):
        """Changes the rings, and waits until all that has to move did."""
        self.command('ring', command, *args)
        self.command('ring', 'apply')
        self.settle('ring %s %s' % (command, ' '.join(args)))

    def replace(self, device, node):
        """An empty drive takes this one's place."""
        self.command('repair', 'replace', str(device), node=node)
        self.settle('repair replace %d' % device, gone=device)

    def settle(self, what, gone=None):
        begun = time.monotonic()
        while any(r['moving'] or r['moves_later'] or gone in [d['id'] for d in r['devices']] for r in self.status('ring')['rings']):
            check(time.monotonic() - begun < MOVE_S, 'after %d s: %s' % (MOVE_S, self.command('ring', 'status')))
            time.sleep(0.5)
        print('# %s: done after %.1f s' % (what, time.monotonic() - begun))

    def status(self, what):
        return json.loads(self.command(what, 'status', '--json'))

    def scrub(self):
        """Every drive reads all that it has."""
        def drives():
            return [d for n in self.status('repair')['nodes'] for d in n['scrub']]
        begun = int(time.time())
        self.command('scrub', 'start')
        until('scrub', lambda: all(d['round_began'] >= begun and not d['reading'] for d in drives()), MOVE_S)

    def mended(self, since=None):
        """Waits until the walks that drives have begun are done, and later ones than those of 'since'. What the nodes say then."""
        def done():
            nodes[:] = self.status('repair')['nodes']
            return all('walks' in n and not n['walking'] and not n['blobs_queued'] and (not since or n['walks'] > since[n['node']]['walks']) for n in nodes)
        nodes = []
        until('the walks end', done, MOVE_S)
        return {n['node']: n for n in nodes}

    def walk(self):
        """Every drive looks for the other fragments of its blobs, from the start. True: none was missing."""
        before, short = self.mended(), self.count('mend_blobs_short')
        self.command('repair', 'start')
        nodes = self.mended(before).values()
        return self.count('mend_blobs_short') == short and all(n['bytes_written'] == before[n['node']]['bytes_written'] and not n['blobs_failed'] for n in nodes)

    def in_service(self, wanted=None):
        """Waits until the control host says so of these drives, or of all in the rings."""
        wanted = set(wanted or (d['id'] for r in self.status('ring')['rings'] for d in r['devices']))
        until('all drives are in service', lambda: wanted <= {d['id'] for d in self.status('cluster')['devices'] if d['state'] == 'in service'})

    def whole_blobs(self):
        """Waits until every drive has each copy and fragment that belongs there."""
        begun = time.monotonic()
        self.in_service()
        until('no fragment is missing', self.walk, MOVE_S)
        print('# blobs are whole after %.0f s' % (time.monotonic() - begun))

    def whole_rows(self):
        """Waits for a round of comparisons in which no shard's replicas differ."""
        begun, differed = time.monotonic(), None
        while differed is None or time.monotonic() - since < COMPARE_S:
            if (now := self.count('repair_shards_differ')) != differed:
                differed, compared, since = now, self.count('repair_shards_compared'), time.monotonic()
            check(since - begun < MOVE_S, 'replicas still differ after %d s' % MOVE_S)
            time.sleep(1)
        compared = self.count('repair_shards_compared') - compared
        check(compared > 0, 'no shard is compared')
        print('# rows are whole after %.0f s: %d comparisons' % (since - begun, compared))

    def __enter__(self):
        together([h.start for h in self.hosts.values()])
        return self

    def __exit__(self, kind, *_):
        """The processes end with the namespace. What they said is kept when something failed."""
        if kind or os.environ.get('KEEP'):
            self.keep_logs()

    def keep_logs(self):
        to = os.path.join(TOP, os.environ.get('B', 'build'), 'logs/cluster')
        os.makedirs(to, exist_ok=True)
        for n, host in self.hosts.items():
            shutil.copy(host.dir + '/log', '%s/%d.log' % (to, n))
        print('# logs: ' + to)
