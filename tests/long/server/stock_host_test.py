#!/usr/bin/env tests/python
"""The package on an ordinary Debian server, by the manual's commands: upgrade, restart, reboot and power cut.

STOCK=bookworm or STOCK=trixie picks one release. Arguments pick drills: compute, member, bond."""
import os
import re
import sys
import time
from collections.abc import Callable
from pathlib import Path

from testkit import cluster_recipe, pages
from testkit.cloud import TOP, Report, check, until, until_seen
from testkit.failover_lab import reachable
from testkit.hosts import enclose
from testkit.network_lab import NetworkHost, Switch, sh
from testkit.older import PREVIOUS_RELEASE
from testkit.stock_host import ADDRESS, DRIVES, EXTERNAL_INTERFACE, PATIENCE_S, StockHost
from testkit.stock_workload import VLAN, Workload, vlan_of_answer

BOND_S = 20   # The machine's clock runs at a quarter of the speed. Switches forget a port only after 300 seconds.
DATA = '/var/lib/ringstack'
DAEMON_LOGS = {'etcd': 'etcd/log', 'libvirtd': 'servers/log/output', 'dnsmasq': 'network/*-dhcp-*/log',
               'haproxy': 'network/balancer-*/log', 'charon-systemd': 'network/vpn-*/log'}
# Takes a program's place, and starts it once the file /etc/hold-NAME is gone. AppArmor wants it in the same folder.
HELD = b'''#!/bin/bash
while [ -e "/etc/hold-${0##*/}" ]; do sleep 1; done
exec -a "$0" "$0.real" "$@"
'''


def printed(page: str, heading: str, index: int = 0, language: str = 'sh') -> str:
    return str(pages.blocks(pages.section(f'{TOP}/docs/operations/{page}.md', heading), language)[index])


def init_alone(interface: str, options: str) -> str:
    commands = cluster_recipe.init('--drive /srv/drive1 --drive /srv/drive2 ' + options)
    return str(commands.replace('eth1', interface).replace('--machines 3', ''))


class Drill:
    """Each step is a case, named by its docstring."""

    def __init__(self, site: Switch, codename: str, name: str) -> None:
        self.site, self.codename = site, codename
        self.host = StockHost(site, codename, Path(TOP, os.environ.get('B', 'build'), f'logs/stock-{codename}-{name}'))
        self.package = self.host.built / 'ringstack.deb'

    def case(self, report: Report, step: Callable[[], None]) -> bool:
        name, begun = f'{self.codename}: {step.__doc__}', time.monotonic()
        with report.test(name):
            step()
        report.note(f'{time.monotonic() - begun:.0f} s')
        return bool(report.passed[name])

    def install(self, package: Path) -> None:
        self.host.boot()
        self.host.run('mkdir -p build/deb; cat >build/deb/ringstack_first.deb', package.read_bytes())
        self.host.run(printed('install', 'Debian package').splitlines()[-1], b'y\n')
        for name in (f'drive{number}' for number in range(DRIVES)):
            self.host.run(f'mkfs.xfs -q -L {name} /dev/disk/by-id/virtio-{name}; mkdir /srv/{name}; cat >>/etc/fstab',
                          printed('drives', 'Mount drives', language='text').replace('drive0', name).encode())
        self.host.run('systemctl daemon-reload; mount -a')

    def debian_daemons(self) -> None:
        """Debian's own etcd, HAProxy, Ganesha and strongSwan are stopped and disabled"""
        states = self.host.run('systemctl show --value -p ActiveState -p UnitFileState '
                               'etcd haproxy strongswan nfs-ganesha')
        check(states.split() == ['inactive', 'disabled'] * 4, states)

    def await_starts(self, count: int) -> None:
        self.host.wait(f'[ $(journalctl -b -u ringstack -o cat | grep -c "^ringstack: ready") -ge {count} ]')

    def starts(self) -> int:
        return self.host.run('journalctl -b -u ringstack -o cat').count('ringstack: ready')


class Compute(Drill):
    """One machine with every role."""

    def steps(self) -> tuple[list[Callable[[], None]], list[Callable[[], None]]]:
        return ([self.form, self.fill, self.upgrade],
                [self.debian_daemons, self.cgroups, self.restart, self.reload, self.crash_logs, self.reboot,
                 self.power_cut, self.late_drive, self.out_of_memory])

    def earlier_package(self) -> Path:
        """On Debian 12, that of the previous release. Else this build with a lower version, which saves a build."""
        if self.codename == 'bookworm':
            return self.host.built / f'{PREVIOUS_RELEASE}.deb'
        sh(self.site.switch, f'''cd {self.site.dir}; dpkg-deb --raw-extract {self.package} earlier
            sed -i '/^Version:/s/$/~earlier/' earlier/DEBIAN/control; dpkg-deb -Znone --build earlier''')
        return Path(self.site.dir, 'earlier.deb')

    def form(self) -> None:
        """an earlier package forms a cloud"""
        self.install(self.earlier_package())
        self.host.run(init_alone(EXTERNAL_INTERFACE, '' if self.codename == 'bookworm' else '--plain-http'))
        self.host.await_log('ringstack: ready')
        self.work = Workload(self.site, self.host.run(f'. {DATA}/openrc; echo "$OS_PASSWORD"'))

    def fill(self) -> None:
        """a KVM guest answers through a floating IP, a load balancer and a VPN with kernel ESP; a VLAN is tagged"""
        self.work.add_image()
        self.work.add_networks()
        self.work.add_server()
        self.check_serving(['up'])
        check(vlan_of_answer(VLAN + 1) is None, 'the router answers on another VLAN')
        check('proto esp' in self.host.run('ip -all netns exec ip xfrm state'), 'ESP runs in user space')

    def qemu(self) -> str:
        return '/proc/' + self.host.run(f'cat /run/rs-*/qemu/{self.work.server}.pid')

    def check_serving(self, history: list[str]) -> None:
        self.work.check_all()
        check(self.work.history() == history, f'the guest has {self.work.history()}, not {history}')
        check('kvm-vcpu' in self.host.run(f'ls -l {self.qemu()}/fd'), 'the guest is emulated')
        check(self.host.service('NRestarts') == '0', 'the node has ended by itself')

    def upgrade(self) -> None:
        """an upgrade restarts the node into the new program, and the guest runs on"""
        before, starts = self.work.history(), self.starts()
        self.host.run('cat >ringstack_new.deb', self.package.read_bytes())
        output = self.host.run(printed('upgrade', 'Rolling upgrade'))
        check('may still run' not in output and 'MAINTENANCE' not in output, output)
        self.host.run(f'[ /proc/{self.host.service("MainPID")}/exe -ef /usr/bin/ringstack ]')
        self.await_starts(starts + 1)
        self.check_serving(before)

    def cgroups(self) -> None:
        """the guest has a cgroup of its own, and all guests together weigh no more than the services"""
        qemu = self.qemu()
        group = self.host.wait(f'grep ^0::/machine.slice/ringstack-guest-{self.work.server} {qemu}/cgroup')[3:]
        check('ringstack-guest-' in self.host.run('systemd-cgtop machine.slice'))
        self.host.run(f'''cd /sys/fs/cgroup
            [ -e .{group}/memory.current ]; [ -e .{group}/cpu.weight ]
            [ $(<machine.slice/cpu.weight) -le $(<system.slice/cpu.weight) ]
            [ $(<{qemu}/oom_score) -gt $(</proc/{self.host.service("MainPID")}/oom_score) ]''')

    def restart(self) -> None:
        """a restart of the service leaves the guest running"""
        before, pid = self.work.history(), self.host.service('MainPID')
        self.host.run('systemctl restart ringstack')
        check(self.host.service('MainPID') != pid)
        self.check_serving(before)

    def reload(self) -> None:
        """ok-to-stop holds back the reload of a single machine, until the outage is allowed"""
        before, starts, command = self.work.history(), self.starts(), printed('upgrade', 'Rolling upgrade', 1).strip()
        check(self.host.run(command + ' || echo status $?').endswith('status 1'))
        self.host.run(command.replace('--wait', '--wait --allow-outage'))
        self.await_starts(starts + 1)
        self.check_serving(before)

    def crash_logs(self) -> None:
        """each daemon that is killed is started again, and its log is kept"""
        before = self.work.history()
        for name, log in DAEMON_LOGS.items():
            self.host.run(f'''for log in {DATA}/{log}; do echo "last words of {name}" >>$log; done
                kill -KILL $(for p in $(pgrep -x {name}); do grep -q ringstack /proc/$p/cgroup && echo $p; done)''')
            self.host.wait(f'grep -qs "last words of {name}" {DATA}/{log}.1 && pgrep -x {name}')
        self.await_health()
        self.check_serving(before)

    def await_health(self) -> None:
        until_seen('health', lambda: self.host.run('ringstack health || true'),
                   lambda text: 'ERROR' not in text and '/srv/drive' not in text, PATIENCE_S, pause=3)

    def reboot(self) -> None:
        """a reboot shuts the guest down while its disk works, unmounts the drives, and brings everything back"""
        before = self.work.history()
        self.host.reboot()
        self.host.await_log('ringstack: ready')
        self.check_serving(before + ['down', 'up'])
        log = self.host.run('journalctl -b -1 -o cat _PID=1')
        check(not re.search('Failed unmounting|ringstack.service: (Failed|.*timed out)', log), log[-5000:])
        afterwards = log.rpartition('Stopped ringstack.service')[2]
        check(afterwards.count('Unmounted srv-drive') == DRIVES, log[-5000:])
        self.cgroups()

    def power_cut(self) -> None:
        """after a power cut the node awaits a late address, etcd, KVM and libvirtd, and brings everything back"""
        before, other = self.work.history(), '192.168.77.9'
        for program in ('/usr/bin/etcd', '/usr/sbin/libvirtd'):
            self.host.run(f'mv {program} {program}.real; cat >{program}; chmod 755 {program}', HELD)
        self.host.run(f'touch /etc/hold-{{etcd,libvirtd}}; sed -i s/{ADDRESS}/{other}/ /etc/network/interfaces; sync')
        self.work.add_object()
        self.host.cut_power()
        self.host.boot('modprobe.blacklist=kvm_amd', drives=DRIVES - 1, address=other)
        late = {'address': f'ip addr replace {ADDRESS}/24 dev ens3', 'control': 'rm -f /etc/hold-etcd',
                'kvm': 'modprobe kvm_amd', 'libvirtd': 'rm -f /etc/hold-libvirtd'}
        try:
            for name, command in late.items():
                self.host.await_log('cloud.waiting.* for=' + name)
                self.host.run(command)
        finally:
            self.host.run('\n'.join(late.values()))
        self.host.await_log('ringstack: ready')
        self.check_serving(before + ['up'])

    def late_drive(self) -> None:
        """a drive that appears after its device time-out is mounted and returns by itself"""
        health = self.host.run('ringstack health || true')
        check('mount it, and it returns by itself' in health, health)
        self.host.plug_drive(DRIVES - 1)
        self.host.wait(f'mountpoint -q /srv/drive{DRIVES - 1}')
        self.await_health()

    def out_of_memory(self) -> None:
        """the OOM killer takes the guest and spares the node, which starts the server again"""
        before, pid, qemu = self.work.history(), self.host.service('MainPID'), self.qemu()
        self.host.run('echo f >/proc/sysrq-trigger')
        self.host.wait(f'[ ! -e {qemu} ]')
        check(self.work.history() == before + ['up'])
        self.work.await_status('ACTIVE')
        self.cgroups()
        check(self.host.service('MainPID') == pid, 'the node has ended')


class Member(Drill):
    """A new machine joins a cluster whose first node runs outside, and leaves again."""

    def steps(self) -> tuple[list[Callable[[], None]], list[Callable[[], None]]]:
        return [self.join], [self.debian_daemons, self.no_io_uring, self.leave]

    def join(self) -> None:
        """a first installation joins a cluster, and its etcd gets a vote"""
        self.host.clock = []   # The same time as the first node's.
        self.install(self.package)
        first = NetworkHost(self.site, 1)
        sh(first.space, f'ip addr add 192.168.77.3/24 dev eth0; mkdir {self.site.dir}/drive')
        self.token = first.form('init', '--address', '192.168.77.3:6200', '--policies', 'replicated-1',
                                '--drive', self.site.dir + '/drive')['token']
        first.start()
        join = cluster_recipe.replaced(cluster_recipe.JOIN, ' compute" --drive /srv/drive0',
                                       '" --drive /srv/drive0 --drive /srv/drive1')
        self.host.run(f'TOKEN={self.token}\n{join}')
        self.host.await_log('has all changes, and a vote')
        self.host.await_log('ringstack: ready')
        status = self.host.run(printed('cluster', 'Form a cluster'))
        check(len(re.findall(r'^\d+ +\S+ +up ', status, re.M)) == 2, status)
        check(self.host.service('UnitFileState') == 'enabled')

    def no_io_uring(self) -> None:
        """a node that is restarted without io_uring says so"""
        warnings = printed('monitoring', 'Logs').strip()
        check('kernel.no_io_uring' not in self.host.run(warnings + ' || true'))
        self.host.run('cd /etc/systemd/system; mkdir ringstack.service.d; cat >ringstack.service.d/seccomp.conf\n'
                      'systemctl daemon-reload', b'[Service]\nSystemCallFilter=~io_uring_setup:EPERM\n')
        self.host.run(f'TOKEN={self.token}\n' + printed('cluster', "Change a node's roles"))
        check('kernel.no_io_uring' in self.host.run(warnings))

    def leave(self) -> None:
        """a node leaves, and nothing of it runs on or holds its drives"""
        self.host.run(printed('cluster', 'Remove a node'))
        states = [self.host.service(name) for name in ('ActiveState', 'UnitFileState')]
        check(states == ['inactive', 'disabled'], str(states))
        self.host.run('umount /srv/drive?; ! pgrep -ax "etcd|ringstack"')


class Bond(Drill):
    """One machine with every role, and two links to two switches on each of its networks."""

    def steps(self) -> tuple[list[Callable[[], None]], list[Callable[[], None]]]:
        return [self.form], [self.one_link, self.both_links]

    def form(self) -> None:
        """a cloud is formed on the bonds of the manual"""
        self.host.add_second_switch(self.site)
        self.install(self.package)
        bonds = printed('compute-hosts', 'Set up hosts and networks', language='text').replace('10.0.0.11', ADDRESS)
        bonds = bonds.replace('eth0 eth1', 'ens3 ens5').replace('eth2 eth3', 'ens4 ens6')
        self.host.run('apt-get install -y ifenslave; cat >/etc/network/interfaces',
                      f'auto lo\niface lo inet loopback\n\n{bonds}'.encode())
        self.host.reboot()
        self.host.run(init_alone('bond1', '--plain-http'))
        self.host.await_log('ringstack: ready')
        self.work = Workload(self.site, self.host.run(f'. {DATA}/openrc; echo "$OS_PASSWORD"'))
        public = self.work.neutron('networks?name=public')['networks'][0]['id']
        router = self.work.create('routers', 'router', external_gateway_info={'network_id': public})
        self.gateway = router['external_gateway_info']['external_fixed_ips'][0]['ip_address']
        until('the router does not answer', lambda: reachable(self.gateway), PATIENCE_S)
        # Real gateways keep an ARP entry for hours. A new request would teach the switches the router's port.
        port, = self.work.neutron('ports?device_id=' + router['id'])['ports']
        sh(self.site.switch, f'ip neigh replace {self.gateway} lladdr {port["mac_address"]} dev outer nud permanent')

    def check_serving(self) -> None:
        until('the router does not answer', lambda: reachable(self.gateway), BOND_S)
        self.work.add_object()

    def one_link(self) -> None:
        """the cable in use of each bond is pulled, there and back, and the APIs and the router go on"""
        for bond in ['bond0', 'bond1'] * 2:
            active = self.host.run(f'cat /sys/class/net/{bond}/bonding/active_slave')
            self.host.set_cable(active, False)
            self.check_serving()
            self.host.set_cable(active, True)
        check('network.carrier' not in self.host.run('journalctl -b -u ringstack -o cat'))

    def both_links(self) -> None:
        """health names a bond that has lost both links"""
        for plugged in False, True:
            for interface in 'ens4', 'ens6':
                self.host.set_cable(interface, plugged)
            until_seen('health', lambda: self.host.run('ringstack health || true'),
                       lambda text: ('link_down' in text) != plugged, PATIENCE_S, pause=3)
        self.check_serving()


def main() -> None:
    enclose()
    report = Report()
    drills: dict[str, type[Compute] | type[Member] | type[Bond]] = {'compute': Compute, 'member': Member, 'bond': Bond}
    for codename in (os.environ.get('STOCK') or 'bookworm trixie').split():
        for name in sys.argv[1:] or drills:
            with Switch() as site:
                drill = drills[name](site, codename, name)
                essential, others = drill.steps()
                if not all(drill.case(report, step) for step in essential):
                    print(f'not ok {codename}: the rest of the drill "{name}" # NOT RUN', flush=True)
                    continue
                for step in others:
                    drill.case(report, step)
    report.exit()


if __name__ == '__main__':
    main()
