"""The layout that most users have: a few machines with all roles on each, formed as the manual says.

    enclose()
    with Rack(drives=3) as rack:
        a, b, c = rack.machines
        a.client().call('PUT', '/c', headers={'X-Storage-Policy': 'ec-4-2'})
        b.shift_clock(150)
        with c.slowed():
            ...
        c.kill()
        print(a.health()['status'], a.command('cluster', 'status').stdout)
        c.start()

The machines are those of hosts.py, so everything ends with the test. One rack can exist in a process. The shifted
clock is that of the node and its commands; etcd reads the kernel's directly."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading

from testkit.cloud import PASSWORD, PROGRAM, TOP, Client, check, counter, plain_http, until
from testkit.hosts import BASE, DRIVE_MIB, FAULTS, ROOM, Cluster, Host, address, make_bridge, run
from testkit.undo import on_failure

COMMAND_S = 120
READY_S = 150


def flip_in_file(path, needle):
    """Damages the needle's first byte, and says whether the file has the needle.

    A running node trims its data files, so a mapping of the file could end the test with SIGBUS."""
    with open(path, 'r+b') as file:
        at = file.read().find(needle)
        if at >= 0:
            os.pwrite(file.fileno(), bytes([needle[0] ^ 0xff]), at)
    return at >= 0


class RackMachine(Host):
    """Control node with its etcd member, storage node and proxy. Faults hit all its processes."""

    base = BASE

    def __init__(self, node, drives, program, drive_mib, xfs, uring):
        super().__init__(node)
        self.address, self.data = address(node), self.dir + '/state'
        self.drives = [self.drive(d) for d in range(drives)]
        for path in self.drives:
            mount_drive(path, drive_mib, xfs)
        env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': self.dir + '/faults'}
        if uring:
            env['RINGSTACK_FAULTS_URING'] = '1'
        self.process.before += ['env'] + ['%s=%s' % pair for pair in env.items()]
        self.process.program = self.dir + '/ringstack'
        self.install(program)
        open(self.dir + '/log', 'w').close()

    def install(self, program):
        """The program of the next start(), renew() and command()."""
        shutil.copy(program, self.dir + '/new')   # A node restarts from its own file, which a link would not replace.
        os.rename(self.dir + '/new', self.process.program)

    def configure(self, settings):
        """Adds keys to [self] of node.conf, for the next start."""
        with open(self.dir + '/conf') as f:
            text = f.read()
        lines = ''.join('%s = %s\n' % pair for pair in settings.items())
        with open(self.dir + '/conf', 'w') as f:
            f.write(text.replace('[self]\n', '[self]\n' + lines))

    def command(self, *args, status=0, timeout=COMMAND_S, program=None):
        """Runs `ringstack ARGS --data DIR` here, with this machine's clock. status=None accepts any exit status."""
        words = [program or self.process.program, *map(str, args), '--data', self.data]
        done = subprocess.run([*self.process.before, *words], capture_output=True, text=True, timeout=timeout,
                              stdin=subprocess.DEVNULL)
        check(status in (None, done.returncode), 'ringstack %s on machine %d: exit status %d: %s%s' % (
            ' '.join(map(str, args)), self.node, done.returncode, done.stdout, done.stderr))
        return done

    def status(self, what='cluster'):
        return json.loads(self.command(what, 'status', '--json').stdout)

    def health(self):
        done = self.command('health', '--json', status=None)
        check(done.stdout, 'ringstack health on machine %d: %s' % (self.node, done.stderr))
        return json.loads(done.stdout)

    def counter(self, name):
        return counter(self, name, self.address)

    def client(self, **options):
        """A Swift client of this machine's proxy, logged in as admin."""
        client = Client(BASE, **options)
        client.host = self.address
        return client.login()

    def proxy_only(self):
        return False

    def running(self):
        return self.process.running()

    def launch(self):
        """Starts the node without waiting. The future is done when it is ready."""
        ready = concurrent.futures.Future()

        def start():
            try:
                ready.set_result(self.process.start())
            except Exception as error:
                ready.set_exception(error)
        threading.Thread(target=start, daemon=True).start()
        return ready

    def start(self):
        self.await_ready(self.launch())

    def await_ready(self, start):
        if not concurrent.futures.wait([start], READY_S).done:
            raise RuntimeError('machine %d is not ready after %d s:\n%s' % (self.node, READY_S, self.log()[-1500:]))
        start.result()

    def pids(self):
        """The node, its etcd member and commands in progress. /proc has only this test's processes."""
        here = os.stat('/run/netns/' + self.link).st_ino
        found = []
        for name in filter(str.isdigit, os.listdir('/proc')):
            with contextlib.suppress(OSError):
                if os.stat('/proc/%s/ns/net' % name).st_ino == here:
                    found.append(int(name))
        return found

    def signal(self, number):
        for pid in self.pids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self):
        self.signal(signal.SIGKILL)
        self.process.kill()
        until('the processes of machine %d end' % self.node, lambda: not self.pids())

    def freeze(self):
        on_failure(self.thaw)
        self.signal(signal.SIGSTOP)

    def thaw(self):
        self.signal(signal.SIGCONT)

    @contextlib.contextmanager
    def slowed(self, paused_s=0.4, period_s=0.5):
        """Within the block, the machine is paused for so much of every period."""
        over = threading.Event()

        def stutter():
            while not over.is_set():
                self.freeze()
                over.wait(paused_s)
                self.thaw()
                over.wait(period_s - paused_s)
        thread = threading.Thread(target=stutter, daemon=True)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()


def mount_drive(path, mib, xfs):
    os.makedirs(path)
    if not xfs:
        run('mount', '-t', 'tmpfs', '-o', 'size=%dm' % mib, 'none', path)
        return
    # The image loses its name at once, so the kernel frees it and its loop device with the mount namespace.
    with tempfile.NamedTemporaryFile(prefix='ringstack-drive-') as image:
        image.truncate(mib << 20)
        run('mkfs.xfs', '-q', image.name)
        run('mount', '-o', 'loop,noatime', image.name, path)


def each(value, count):
    """One value for all machines, or a list with one for each."""
    values = list(value) if isinstance(value, (list, tuple)) else [value] * count
    check(len(values) == count, '%r is not for %d machines' % (value, count))
    return values


class Rack:
    """`with Rack() as rack:` forms the cluster, and waits until all drives are in service.

    'drives', 'drive_mib', 'program', 'roles' and 'settings' (keys of [self]) are for all machines,
    or lists with an entry for each.
    'init' has more options of `cluster init`. fail_reads() needs uring=False. Clocks can be shifted before the `with`.
    'classes' has the class of each machine's first drive, second drive, and so on.
    The machines' logs are kept if the `with` ends in an exception, or if a case of 'report' has failed."""

    cut, lose, heal = Cluster.cut, Cluster.lose, Cluster.heal

    def __init__(self, machines=3, drives=2, policies='replicated-3 ec-4-2', program=PROGRAM, settings=None, init=(),
                 drive_mib=DRIVE_MIB, xfs=False, uring=True, logs='rack', classes=(), roles='control storage proxy',
                 report=None):
        check(os.path.exists(FAULTS), 'run: make ' + os.path.relpath(FAULTS, TOP))
        make_bridge()
        self.policies, self.init, self.settings = policies, init, each(settings or {}, machines)
        self.classes, self.roles, self.report = classes, roles, report
        self.logs = os.path.join(TOP, os.environ.get('B', 'build'), 'logs', logs)
        layouts = zip(each(drives, machines), each(program, machines), each(drive_mib, machines))
        self.machines = [RackMachine(i + 1, *layout, xfs, uring) for i, layout in enumerate(layouts)]
        with open(ROOM + '/password', 'w') as f:
            f.write(PASSWORD + '\n')

    def roles_of(self, machine):
        return self.roles if isinstance(self.roles, str) else self.roles[machine.node - 1]

    def options(self, machine):
        options = ['--json', '--config', machine.dir + '/conf', '--address', machine.address + ':6200',
                   '--port-base', BASE, '--roles', self.roles_of(machine)]
        options += [word for path in machine.drives for word in ('--drive', path)]
        options += ['--drive-class=%s=%s' % pair for pair in zip(machine.drives, self.classes)]
        return options

    def join(self, machine):
        """Adds a machine to the running cluster. Its drives are in no ring yet."""
        token = json.loads(self.machines[0].command('cluster', 'token', '--json').stdout)['token']
        machine.command('cluster', 'join', token, *self.options(machine))
        machine.configure({'admin-password-file': ROOM + '/password', **self.settings[machine.node - 1]})
        self.machines.append(machine)
        machine.start()
        until('machine %d has a vote' % machine.node, lambda: 'has all changes, and a vote' in machine.log())
        self.in_service()

    def form(self):
        token, starts, with_drives = None, [], sum(bool(machine.drives) for machine in self.machines)
        for machine, settings in zip(self.machines, self.settings):
            options = self.options(machine)
            if token:
                machine.command('cluster', 'join', token, *options)
                sign = 'has all changes, and a vote' if 'control' in self.roles_of(machine) else ''
            else:
                done = machine.command('cluster', 'init', '--machines', with_drives, '--policies', self.policies,
                                       *options, *self.init, *plain_http(machine.process.program, self.init))
                self.made = json.loads(done.stdout)
                token, sign = self.made['token'], 'event=cloud.waiting for=machines'
            machine.configure({'admin-password-file': ROOM + '/password', **settings})
            starts.append(machine.launch())
            until('machine %d is a member' % machine.node, lambda: starts[-1].done() or sign in machine.log())
            if starts[-1].done():
                starts[-1].result()
        for machine, start in zip(self.machines, starts):
            machine.await_ready(start)
        self.in_service()

    def in_service(self):
        """Waits until every machine says that all drives are in service."""
        wanted = ['in service'] * sum(len(m.drives) for m in self.machines)
        for machine in self.machines:
            until('all drives are in service', lambda: [d['state'] for d in machine.status()['devices']] == wanted)

    def others(self, *machines):
        return [m for m in self.machines if m not in machines]

    def restart_without(self, away):
        """All machines lose power, and 'away' stays off. The others have then never heard it."""
        until('the version is stored', lambda: self.machines[0].status()['version'] == '0.6')
        for machine in filter(RackMachine.running, self.machines):
            machine.kill()
        starts = [(machine, machine.launch()) for machine in self.others(away)]
        for machine, start in starts:
            machine.await_ready(start)
        for machine in self.others(away):
            until('only one node is unheard', lambda: [node['id'] for node in machine.status()['nodes']
                                                       if not node.get('version')] == [away.node], 30)

    def keep_logs(self):
        os.makedirs(self.logs, exist_ok=True)
        for machine in self.machines:
            shutil.copy(machine.dir + '/log', '%s/%d.log' % (self.logs, machine.node))
        print('# logs: ' + self.logs)

    def __enter__(self):
        try:
            self.form()
        except BaseException:
            self.keep_logs()
            raise
        return self

    def __exit__(self, kind, *_):
        if kind or os.environ.get('KEEP') or (self.report and self.report.failed):
            self.keep_logs()
