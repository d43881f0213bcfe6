"""Machines that install the package, each with its own processes, /run and overlays of the system directories."""
import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path

from testkit.cloud import check, until
from testkit.failover_lab import set_links
from testkit.guest_net import run
from testkit.network_lab import BASE, NetworkHost, sh

BOOT = '''hostname {host}
for d in etc usr var; do
    mkdir -p {home}/upper/$d {home}/work/$d
    mount -t overlay -o lowerdir=/$d,upperdir={home}/upper/$d,workdir={home}/work/$d none /$d
done
mount -t tmpfs -o mode=755 none /run
echo $$
sleep infinity & wait'''
# No systemd runs here.
UNIT = '''(. /etc/default/ringstack; umask 077
eval "exec $(sed -n 's/^ExecStart=//p' /lib/systemd/system/ringstack.service)"
) </dev/null >>{log} 2>&1 &
echo $!'''
ETCD_PORTS = '6202-6203'


class PackageHost(NetworkHost):
    def __init__(self, site, number, package):
        super().__init__(site, number)
        self.number, self.host, self.home = number, f'host{number}', f'{site.dir}/host{number}'
        Path(self.log).touch()
        self.boot()
        site.callback(self.power_off)
        self.shell(f'dpkg --force-unsafe-io --no-triggers --install {package}')

    def boot(self):
        own = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
        script = BOOT.format(host=self.host, home=self.home)
        with open(self.log, 'a') as log:
            self.kernel = subprocess.Popen([*self.inside, *own, 'bash', '-ec', script],
                                           stdout=subprocess.PIPE, stderr=log)
        with self.kernel.stdout:
            check(self.kernel.stdout.readline() == b'1\n', self.host + ' does not boot')
        self.init = next(pid for pid in os.listdir('/proc') if pid.isdigit() and parent_of(pid) == self.kernel.pid)
        set_links(self, 'up')

    def power_off(self):
        set_links(self, 'down')
        if self.kernel.poll() is None:
            os.kill(int(self.init), signal.SIGKILL)
        self.kernel.wait()

    def run(self, *words, timeout=180):
        return run('nsenter', '--target', self.init, '--mount', '--uts', '--pid', '--net', *words, timeout=timeout)

    def shell(self, script):
        done = self.run('sh', '-ec', script)
        check(done.returncode == 0, f'{script}: {done.stdout}{done.stderr}')
        return done.stdout

    def form(self, *args):
        if args[0] == 'init' and '--plain-http' in self.shell('ringstack cluster init --help'):
            args += ('--plain-http',)
        done = self.run('ringstack', 'cluster', *args, '--json', f'--port-base={BASE}', f'--drive={self.home}/drive')
        check(done.returncode == 0, done.stderr)
        return json.loads(done.stdout)

    def launch(self):
        self.starts = len(self.logged('ringstack: ready'))
        self.node = self.shell(UNIT.format(log=self.log)).strip()

    def is_ready(self):
        return len(self.logged('ringstack: ready')) > self.starts

    def start(self):
        self.launch()
        until(self.host + ' is ready', self.is_ready)

    def end_node(self, how):
        self.shell(f'kill -{how} {self.node}; while [ -e /proc/{self.node} ]; do sleep 0.1; done')

    def signal_all(self, number, only=None):
        space = os.readlink(f'/proc/{self.init}/ns/pid')
        for pid in filter(str.isdigit, os.listdir('/proc')):
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                if (pid != self.init and os.readlink(f'/proc/{pid}/ns/pid') == space
                        and only in (None, Path(f'/proc/{pid}/comm').read_text().strip())):
                    os.kill(int(pid), number)

    def logged(self, text):
        with open(self.log, errors='replace') as f:
            return [line for line in f if text in line]


def parent_of(pid):
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        return int(Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()[1])


@contextlib.contextmanager
def dropping(space, family, hook, *rules):
    chain = f'chain c {{ type filter hook {hook} priority 0; {" drop; ".join(rules)} drop; }}'
    sh(space, f"nft 'table {family} fault {{ {chain}; }}'")
    try:
        yield
    finally:
        sh(space, f'nft delete table {family} fault')


@contextlib.contextmanager
def power_off(machine):
    machine.power_off()
    try:
        yield
    finally:
        machine.boot()
        machine.start()


@contextlib.contextmanager
def freeze(machine, only=None):
    """Its kernel goes on, so its routers do too."""
    machine.signal_all(signal.SIGSTOP, only)
    try:
        yield
    finally:
        machine.signal_all(signal.SIGCONT)


def hang(machine):
    return freeze(machine, 'ringstack')


def isolate(machine):
    """From the other machines, but not from clients or the provider network."""
    link = f'i{machine.number}'
    return dropping(machine.site.switch, 'bridge', 'forward', 'iifname ' + link, 'oifname ' + link)


@contextlib.contextmanager
def without_store(*machines):
    with contextlib.ExitStack() as stack:
        for machine in machines:
            stack.enter_context(dropping(machine.space, 'ip', 'output', f'tcp dport {ETCD_PORTS}'))
        yield
