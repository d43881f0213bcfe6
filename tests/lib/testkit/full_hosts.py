"""Three machines with all roles on each, compute included. The test runs on the first, after enclose()."""
import concurrent.futures
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from testkit import hosts as namespaces
from testkit.cinder import Api
from testkit.cloud import PASSWORD, PROGRAM, Process, check, until
from testkit.compute_hosts import configure
from testkit.guest_net import enter
from testkit.network_lab import BASE, NetworkHost, Switch


def enclose() -> None:
    """Guests and their daemons end with the test, and leave nothing in /run."""
    namespaces.enclose()
    namespaces.run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'none', '/run')
    test = os.fork()
    while test:   # Process 1 reaps orphans: libvirt waits until a guest's process is gone.
        pid, status = os.wait()
        if pid == test:
            os._exit(status != 0)


def reload(node: Process) -> None:
    node.process.send_signal(signal.SIGUSR2)
    check(b'ringstack: ready\n' in node.process.stdout, 'the node does not come back')


def export_name(api: Api, volume: str) -> str:
    info = api.action('/volumes/' + volume, 'os-initialize_connection', {'connector': {'host': 'test'}}, 200)
    return str(info['connection_info']['data']['name'])


class FullHost(NetworkHost):
    base = BASE

    def __init__(self, site: Switch, number: int, program: str) -> None:
        super().__init__(site, number)
        self.number, self.name = number, f'host{number}'
        self.process = Process(['node', '--config', self.config], self.log, before=self.inside)
        self.process.program = f'{site.dir}/ringstack{number}'
        self.install(program)
        Path(self.log).touch()

    def install(self, program: str) -> None:
        os.rename(shutil.copy(program, self.site.dir + '/new'), self.process.program)

    def command(self, *args: str) -> Any:
        words = [*self.inside, self.process.program, 'cluster', *args, '--json', '--data', self.data]
        return json.loads(subprocess.check_output(words, timeout=120))

    def enrol(self, *args: str, roles: str = 'control storage proxy compute', drives: int = 2) -> Any:
        answer = self.command(*args, '--config', self.config, '--port-base', str(BASE), '--listen', '127.0.0.1',
                              '--roles', roles, *(('--virt-type', 'qemu') if 'compute' in roles else ()),
                              *(f'--drive={self.site.dir}/drive{self.number}-{i}' for i in range(drives)))
        configure(self, f'admin-password-file = {self.site.dir}/password', 'host-name = ' + self.name,
                  'nbd-listen = ' + self.ip)
        return answer

    def sees_all_drives(self) -> bool:
        return all(drive['state'] == 'in service' for drive in self.command('status')['devices'])


def settle(hosts: list[FullHost]) -> None:
    for host in hosts:
        until('all drives are in service', host.sees_all_drives)


def form(site: Switch, program: str = PROGRAM) -> list[FullHost]:
    hosts = [FullHost(site, number, program) for number in (1, 2, 3)]
    Path(site.dir, 'password').write_text(PASSWORD)
    pool, starts = concurrent.futures.ThreadPoolExecutor(), []
    token = hosts[0].enrol('init', '--machines', '3')['token']
    for host in hosts:
        if host.number > 1:
            host.enrol('join', token)
        starts.append(pool.submit(host.process.start))
        site.callback(host.process.kill)
        sign = 'has all changes, and a vote' if host.number > 1 else 'for=machines'
        until(f'{host.name} is a member', lambda: starts[-1].done() or host.logged(sign))
    for start in starts:
        start.result(150)
    if keep := os.environ.get('KEEP'):
        site.callback(lambda: [shutil.copy(host.log, keep) for host in hosts if os.path.isdir(keep)])
    settle(hosts)
    enter('/run/netns/' + hosts[0].space)
    return hosts
