#!/usr/bin/env tests/python
"""A compute host with Debian's kernel serves a share through the kernel's NBD client, and grows it while it is mounted.

The host is an emulated guest. The proxy and a Linux client are on another machine."""
import json
from pathlib import Path

from testkit import full_hosts, kernel_guest, share_lab
from testkit.cases import require, run_each
from testkit.cloud import PROGRAM, Report, check, until
from testkit.failover_lab import form
from testkit.guest_net import run
from testkit.kernel_guest import KernelGuest
from testkit.network_lab import BASE, Neutron, Switch, sh
from testkit.share_clients import RETURN_S, Clients, keep_logs
from testkit.share_lab import Manila

DATA, LOG = '/var/lib/ringstack', '/run/node.log'
EVIDENCE = f'tail -n 1000 {LOG} {DATA}/shares/*/*log || :; dmesg | tail -n 200; ps -eo pid,stat,wchan:30,args'
GANESHA = 'pgrep -x ganesha.nfsd || :'


class Lab:
    def __init__(self, site, host):
        self.host = host
        self.first, = form(site, 'none', 'control storage proxy compute')
        neutron = Neutron(self.first)
        self.manila = Manila(f'http://{self.first.ip}:{BASE + 3}/share/v2', neutron.token)
        self.cluster('drain', self.first.host)
        self.host.await_boot('10.9.0.9/24')
        self.host.sh('modprobe tun; mkdir /dev/pts /dev/shm; mount -t devpts none /dev/pts')  # As systemd would.
        self.host.sh('mount -t cgroup2 none /sys/fs/cgroup')
        self.host.sh(f'{PROGRAM} cluster join {self.cluster("token")["token"]} --roles compute --virt-type qemu '
                     f'--port-base {BASE} --data {DATA} --config /run/node.conf')
        self.start_node()
        self.clients = Clients(site, neutron, self.first, self.first.host, ['4.2'])
        self.share = self.clients.mount_new_share(self.manila)
        self.clients.begin_work()

    def cluster(self, *words):
        done = run(*self.first.inside, PROGRAM, 'cluster', *words, '--json', '--data', self.first.data)
        check(done.returncode == 0, done.stderr)
        return json.loads(done.stdout)

    def start_node(self):
        self.node = int(self.host.sh(f'{PROGRAM} node --config /run/node.conf >/run/node.out 2>>{LOG} & echo $!'))
        until('the node is not ready', lambda: ': ready' in self.host.sh(f'kill -0 {self.node}; cat /run/node.out'),
              RETURN_S, pause=2)

    def devices(self):
        """Those that have a connection."""
        return self.host.sh('cd /sys/block; ls -d nbd*/pid 2>/dev/null || :').replace('/pid', '').split()

    def written_mib(self):
        return int(self.host.sh(f'cat /sys/block/{self.devices()[0]}/stat').split()[6]) // 2048

    def restart_by(self, what, script):
        old = self.host.sh(GANESHA)
        self.host.sh(script)
        until('Ganesha does not start again', lambda: self.host.sh(GANESHA) not in ('', old), RETURN_S, pause=2)
        self.clients.go_on(what)

    def await_one_device(self):
        until('an old device or process is left',
              lambda: len(self.devices()) == 1 and self.host.sh('pgrep -cx share-keeper') == '1\n', 60, pause=2)


def kernel_device(lab):
    """The share is on a device of the kernel's NBD client"""
    check(len(lab.devices()) == 1)
    check('/dev/nbd' in lab.host.sh('grep " /share " /proc/$(pgrep -x ganesha.nfsd)/mounts'))


def growth(lab):
    """It grows under load, with the same Ganesha, and without writing its new inode tables"""
    ganesha, written = lab.host.sh(GANESHA), lab.written_mib()
    for size in (2, 20):
        lab.manila.act(lab.share, 'extend', new_size=size)
        lab.manila.settle(lab.share, seconds=RETURN_S)
        check(size * 0.95 <= lab.clients.gib() <= size)
    lab.clients.go_on('two growths')
    check(lab.written_mib() - written < 100)  # The tables have 608 MiB.
    check('noinit_itable' in lab.host.sh('cat /proc/fs/ext4/nbd*/options'))
    check(lab.host.sh(GANESHA) == ganesha)


def restarts(lab):
    """It stays mounted while the proxy and its own node are killed and started"""
    ganesha = lab.host.sh(GANESHA)
    lab.first.process.kill()
    lab.first.process.start()
    lab.clients.go_on('the proxy\'s restart')
    lab.host.sh(f'kill -9 {lab.node}')
    lab.start_node()
    lab.clients.go_on('the node\'s restart')
    check(lab.host.sh(GANESHA) == ganesha)


def lost_connection(lab):
    """A lost connection is no error, and leaves no device"""
    lab.restart_by('the loss of the connection', f'kill -9 {lab.node} $(pgrep -x nbd-relay); '
                   f'{PROGRAM} node --config /run/node.conf >/run/node.out 2>>{LOG} &')
    lab.await_one_device()


def killed_processes(lab):
    """The end of Ganesha or its keeper is no error, and leaves no device"""
    for name in ('ganesha.nfsd', 'share-keeper'):
        lab.restart_by('the end of ' + name, f'kill -9 $(pgrep -x {name})')
        lab.await_one_device()


def lingering_mount(lab):
    """A mount that outlives its killed supervisor, as during a long writeback, cannot write under the next one"""
    holder = lab.host.sh('sleep infinity </proc/$(pgrep -x ganesha.nfsd)/root/share/files >/dev/null 2>&1 & echo $!')
    old = lab.devices()[0]
    lab.restart_by('the end of the supervisor', 'kill -9 $(pgrep -x share-server)')
    check(
        lab.host.sh(f'dd if=/dev/{old} bs=4096 count=1 iflag=direct 2>/dev/null | wc -c') == '0\n',
        'the old device has the disk')
    lab.host.sh('kill ' + holder)
    lab.await_one_device()


def synced_bytes(lab):
    """Every synced byte is there"""
    lab.clients.check_work()


def deletion(lab):
    """A deleted share leaves no device"""
    lab.clients[0].sh('umount /mnt')
    lab.manila.delete('shares', lab.share)
    until('a device is left', lambda: not lab.devices(), 60, pause=2)


def main():
    report = Report()
    require(report, 'a share on Debian\'s kernel', share_lab.missing() or kernel_guest.missing())
    full_hosts.enclose()
    with Switch() as site:
        sh(site.switch, 'ip tuntap add host mode tap; ip link set host master inner up')
        host = KernelGuest(site, 'debian', site.switch, 'host', '02:00:00:00:00:09', 1024)
        try:
            lab = Lab(site, host)
            run_each(report, (kernel_device, growth, restarts, lost_connection, killed_processes, lingering_mount,
                              synced_bytes, deletion), lab)
        finally:
            Path(site.dir, 'log9').write_text(host.sh(EVIDENCE))
            keep_logs(site, 'share-kernel')
    report.exit()


main()
