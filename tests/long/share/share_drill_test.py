#!/usr/bin/env tests/python
"""Two Linux clients write, sync and lock on a share while its host fails in each way. They see pauses and no error.

The clients are on the third of three machines, and the share moves between the others.
ONLY='drain kill' picks faults."""
import contextlib
import os
import re
import signal
import subprocess
import socket
from pathlib import Path

from testkit import full_hosts, kernel_guest, share_lab
from testkit.cases import require, run_each, run_named
from testkit.cloud import PASSWORD, Report, check, until
from testkit.failover_lab import set_links
from testkit.guest_net import enter, run
from testkit.keystone import password_auth, request
from testkit.network_lab import BASE, Neutron, Switch
from testkit.package_hosts import isolate
from testkit.share_clients import RETURN_S, Clients, keep_logs
from testkit.share_lab import Manila, files_of, ganesha_of, supervisor_of


class LocalNeutron(Neutron):
    def __init__(self):
        with request(f'http://127.0.0.1:{BASE}/v3/auth/tokens', 'POST', password_auth('admin', PASSWORD,
                                                                                      'admin')) as answer:
            self.token, self.url = answer.headers['X-Subject-Token'], f'http://127.0.0.1:{BASE + 4}/v2.0/'


class Drill:
    def __init__(self, site):
        *self.hosts, self.home = full_hosts.form(site)
        enter('/run/netns/' + self.home.space)
        neutron = LocalNeutron()
        self.clients = Clients(site, neutron, self.home, self.home.name, ('4.1', '4.2'))
        self.manila = Manila(f'http://127.0.0.1:{BASE + 3}/share/v2', neutron.token)
        self.home.command('drain', self.home.name)
        self.share = self.clients.mount_new_share(self.manila)

    def host(self):
        name = self.manila.show(self.share)['host']
        return next(host for host in self.hosts if host.name == name)

    def await_move(self, old):
        until('the share stays on its host', lambda: self.host() is not old, RETURN_S)

    def await_whole(self):
        def hosts():
            return self.home.command('auto-restart')['hosts']
        until(hosts, lambda: all(host['fencing'] for host in hosts()), RETURN_S, pause=1)
        for host in self.hosts:
            self.home.command('ok-to-stop', '--wait', '--node', str(host.number))
        until('two hosts have the share',
              lambda: [host for host in self.hosts if supervisor_of(host, self.share)] == [self.host()])
        self.clients.go_on('all is whole again')

    def restart_ganesha(self):
        old = ganesha_of(self.share)
        os.kill(old, signal.SIGKILL)
        until('Ganesha does not come back', lambda: ganesha_of(self.share) not in (None, old))


def processes_of(host):
    here = os.stat('/run/netns/' + host.space).st_ino
    for pid in filter(str.isdigit, os.listdir('/proc')):
        with contextlib.suppress(OSError):
            if os.stat(f'/proc/{pid}/ns/net').st_ino == here:
                yield int(pid)


def kill(pids):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def drain(drill, what):
    old = drill.host()
    drill.home.command('drain', old.name)
    drill.await_move(old)
    drill.clients.go_on(what)
    drill.home.command('drain', old.name, '--undo')
    drill.await_whole()


def test_drain(drill):
    drain(drill, 'a drain')


def test_drain_with_idle_client(drill):
    """It must keep its lock, although only the renewal of its lease tells it of the move."""
    drill.clients[1].rest()
    try:
        drain(drill, 'a drain with an idle client')
    finally:
        drill.clients[1].resume()
    drill.clients.await_progress()


def test_node_restart(drill):
    host, ganesha = drill.host(), ganesha_of(drill.share)
    full_hosts.reload(host.process)
    drill.clients.go_on('a reload')
    for end in (host.process.stop, host.process.kill):
        end()
        host.process.start()
        drill.clients.go_on(f'a {end.__name__} and a start of the node')
    check((drill.host(), ganesha_of(drill.share)) == (host, ganesha))
    drill.await_whole()


def kill_relay(host):
    relays = [pid for pid in processes_of(host) if Path(f'/proc/{pid}/comm').read_text() == 'nbd-relay\n']
    check(relays)
    kill(relays)


def test_relay_killed(drill):
    kill_relay(drill.host())
    drill.clients.go_on("the loss of the disk's connection")


def test_relay_killed_while_frozen(drill):
    host, ganesha = drill.host(), Path(f'/proc/{ganesha_of(drill.share)}')
    with contextlib.chdir(f'{host.data}/shares/{drill.share["id"]}'), socket.socket(socket.AF_UNIX) as keeper:
        keeper.connect('control')
        keeper.send(b'f')
        check(keeper.recv(1) == b'y')
        until('no write waits',
              lambda: any('percpu_rwsem' in path.read_text() for path in ganesha.glob('task/*/wchan')), 20)
        kill_relay(host)
        until('the old Ganesha stays', lambda: not ganesha.exists(), 60)
    drill.clients.go_on('the same during a snapshot')


def test_growth(drill):
    drill.manila.act(drill.share, 'extend', new_size=2)
    check(drill.manila.settle(drill.share)['size'] == 2)
    drill.clients.go_on('a growth')
    check(drill.clients.gib() == 2)


def test_snapshot(drill):
    drill.manila.delete('snapshots', drill.manila.snapshot(drill.share))
    drill.clients.go_on('a snapshot')


def test_kill(drill):
    old = drill.host()
    set_links(old, 'down')
    kill(list(processes_of(old)))
    old.process.kill()
    drill.await_move(old)
    drill.clients.go_on('its host\'s death')
    set_links(old, 'up')
    old.process.start()
    drill.await_whole()


def test_cut_off(drill):
    old = drill.host()
    with isolate(old):
        drill.await_move(old)
        drill.clients.go_on('its host was cut off')
    drill.await_whole()


def test_old_mount(drill):
    """The share comes back to a host that could not end its old mount."""
    old = drill.host()
    supervisor = supervisor_of(old, drill.share)
    drill.clients.each('rest')  # A waiting request would learn of the move.
    run('sync', '-f', files_of(drill.share), check=True)
    os.kill(supervisor, signal.SIGSTOP)
    with isolate(old):
        drill.await_move(old)
        drill.clients.each('resume')
        drill.clients.go_on('its idle host was cut off')
    other = drill.host()

    def is_drained():
        with contextlib.suppress(subprocess.CalledProcessError):  # Until the old host takes shares again.
            return drill.home.command('drain', other.name)
    until('the drain fails', is_drained, RETURN_S, pause=1)
    drill.await_move(other)
    os.kill(supervisor, signal.SIGCONT)
    drill.clients.go_on('its return to the old mount')
    check(supervisor_of(old, drill.share) != supervisor)
    drill.home.command('drain', other.name, '--undo')
    drill.await_whole()


def check_work(drill):
    """Every synced byte is there, and no number was drawn twice"""
    drill.clients.check_work()


def check_names(drill):
    """An answered rename survives a crash, since an NFS client has no way to sync it"""
    a, b = drill.clients
    host, ganesha = drill.host(), ganesha_of(drill.share)
    a.sh('cd /mnt; echo new >draft; sync draft; mv draft final')
    kill_relay(host)
    until('Ganesha does not come back', lambda: ganesha_of(drill.share) not in (None, ganesha))
    check(b.sh('cat /mnt/final') == 'new\n')


def check_jail(drill):
    """Ganesha has no file of the host open, and a device file that it makes does not work"""
    ganesha = Path(f'/proc/{ganesha_of(drill.share)}')
    mounts = [line.split() for line in (ganesha / 'mountinfo').read_text().splitlines()]
    check([mount[4] for mount in mounts if not {'ro', 'nodev'} & set(mount[5].split(','))] == [])
    for file in (ganesha / 'fd').iterdir():
        if os.readlink(file).startswith('/'):
            mount = re.search(r'mnt_id:\s*(\d+)', (ganesha / 'fdinfo' / file.name).read_text())[1]
            check(mount in [mount[0] for mount in mounts], os.readlink(file))


def check_owners(drill):
    """Owners and modes hold, also across a restart"""
    a, b = drill.clients
    user = 'setpriv --reuid={0} --regid={0} --clear-groups '.format
    a.sh('cd /mnt; mkdir team; chown 70000:80000 team; chmod 2750 team')
    a.sh(user(70000) + 'sh -c "umask 077; echo secret >/mnt/team/file"')
    drill.restart_ganesha()
    check(b.sh('cd /mnt; stat -c "%u:%g %a" team team/file').split('\n') == ['70000:80000 2750', '70000:80000 600', ''])
    check(b.sh(user(70000) + 'cat /mnt/team/file') == 'secret\n')
    for command in ('cat /mnt/team/file', 'touch /mnt/team/other'):
        check('Permission denied' in b.sh(f'! {user(80000)} {command} 2>&1'))


def check_full(drill):
    """A full share gives ENOSPC and stays usable, also across a restart"""
    a, b = drill.clients
    a.sh('umount /mnt')
    b.fill('/mnt/ballast')
    check('No space left' in b.sh('! dd if=/dev/zero of=/mnt/counter bs=64k count=1 seek=1 conv=fsync,notrunc 2>&1'))
    a.mount(drill.clients.address, '4.1',
            '/mnt')  # The server must note this client on the full disk, or it loses its lock.
    a.hold('/mnt/a.log')
    drill.restart_ganesha()
    a.write_held()
    check(b.sh('cat /mnt/team/file') == 'secret\n')
    b.sh('rm /mnt/ballast')
    until('no space comes back',
          lambda: not b.sh('dd if=/dev/zero of=/mnt/more bs=1M count=2 conv=fsync status=none 2>&1 || :'), 30, pause=1)


def main():
    report = Report()
    require(report, 'the drill of shares', share_lab.missing() or kernel_guest.missing())
    full_hosts.enclose()
    with Switch() as site:
        try:
            drill = Drill(site)
            drill.clients.begin_work()
            drill.await_whole()
            run_named(report, globals(), drill)
            run_each(report, (check_work, check_names, check_jail, check_owners, check_full), drill)
        finally:
            keep_logs(site, 'share-drill')
    report.exit()


main()
