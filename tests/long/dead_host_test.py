#!/usr/bin/env tests/python
"""Each of three hosts with all roles fails in each way. Its server comes back by itself, and never has two owners.

CASES='isolate drain' and HOSTS=2 select a part."""
import base64
import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

from testkit.cloud import PASSWORD, PROGRAM, TOP, Report, check, until
from testkit.compute_hosts import attached, configure, open_lab
from testkit.failover_lab import EXTERNAL, set_links
from testkit.guest_net import enter, run
from testkit.hosts import enclose
from testkit.network_lab import BASE, Machine, Site, namespaces, remove_cloud
from testkit.server_lab import SLOW_S

LEASE_S = 20
ETH_P_ALL = 3
# Port 7000 counts its calls on the volume. The guest writes nothing else, since a write would pause it and so hide it
# from the network, until it finds itself fenced: that write must never arrive.
GUEST = b'''#!/bin/sh
cat >/run/count <<'END'
#!/bin/sh
block() { dd if=/dev/vdb bs=4096 skip=$1 count=1 2>/dev/null | tr -d '\\0'; }
n=$(($(block 0) + 1))
echo $n | dd of=/dev/vdb bs=4096 conv=sync,fsync 2>/dev/null && sync && echo $n $(block 1)
END
chmod +x /run/count
rm "${0%/*}/instance-id"   # So that this runs at every boot.
nc -p 7000 -lk -e /run/count &
(until ping -c 1 -w 1 192.0.2.254; do :; done
 while ping -c 1 -w 3 192.0.2.254 || ping -c 1 -w 3 192.0.2.254 || ping -c 1 -w 3 192.0.2.254; do sleep 1; done
 echo stale | dd of=/dev/vdb bs=4096 seek=1 conv=sync,fsync) >/dev/null 2>&1 &
'''


def signal_all(machine, number, only=None):
    for space in [machine.space, *namespaces(machine.taps())]:
        for pid in run('ip', 'netns', 'pids', space).stdout.split():
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                if only in (None, Path(f'/proc/{pid}/comm').read_text().strip()):
                    os.kill(int(pid), number)


@contextlib.contextmanager
def power_off(machine):
    set_links(machine, 'down')
    signal_all(machine, signal.SIGKILL)
    machine.process.kill()
    remove_cloud(machine.taps())
    yield
    set_links(machine, 'up')
    machine.process.start()


@contextlib.contextmanager
def freeze(machine, only=None):
    """Its kernel goes on, so its routers do too."""
    signal_all(machine, signal.SIGSTOP, only)
    yield
    signal_all(machine, signal.SIGCONT)


def hang(machine):
    return freeze(machine, 'ringstack')


@contextlib.contextmanager
def isolate(machine):
    """From the cluster, but not from the provider network."""
    set_links(machine, 'down', 'i')
    yield
    set_links(machine, 'up', 'i')


class Drill:
    def __init__(self, site):
        self.site, self.machines = site, [Machine(site, number) for number in (1, 2, 3)]
        self.form()
        enter('/run/netns/' + self.machines[0].space)
        self.lab = open_lab(self.machines[0])
        self.public = self.neutron(200, 'GET', 'networks?name=public')['networks'][0]['id']
        subnet, = self.neutron(200, 'GET', 'subnets?network_id=' + self.public)['subnets']
        self.neutron(200, 'PUT', 'subnets/' + subnet['id'], {'subnet': {'enable_dhcp': True}})
        self.group = self.create('security_group', name='open')['id']
        self.create('security_group_rule', security_group_id=self.group, direction='ingress')
        self.router = self.create('router', name='edge', external_gateway_info={'network_id': self.public})
        self.gateway = self.router['external_gateway_info']['external_fixed_ips'][0]['ip_address']

    def form(self):
        Path(self.site.dir, 'password').write_text(PASSWORD)
        starts, token, pool = [], None, concurrent.futures.ThreadPoolExecutor()
        self.site.callback(pool.shutdown, wait=False)
        for number, machine in enumerate(self.machines, 1):
            options = ['--roles', 'control storage proxy compute', f'--drive={self.site.dir}/drive{number}',
                       f'--host-name=host{number}', '--virt-type=qemu', '--listen=127.0.0.1']
            if token:
                machine.form('join', token, *options)
            else:
                token = machine.form('init', '--machines=3', '--policies=replicated-3', *EXTERNAL, *options)['token']
            machine.base = BASE
            configure(machine, f'admin-password-file = {self.site.dir}/password')
            Path(machine.log).touch()
            starts.append(pool.submit(machine.start))
            until('it is a member', lambda: machine.logged('and a vote' if number > 1 else 'for=machines'))
        for start in starts:
            start.result()

    def neutron(self, status, method, path, body=None):
        return self.lab.api.ok(status, method, '//v2.0/' + path, body, service='network')

    def create(self, kind, **fields):
        return self.neutron(201, 'POST', kind.replace('_', '-') + 's', {kind: fields})[kind]

    def avoid(self, machine):
        """Requests and commands go to another one."""
        self.proxy = self.machines[self.machines.index(machine) - 1]
        enter('/run/netns/' + self.proxy.space)

    def command(self, *args):
        return run(PROGRAM, *args, '--data', self.proxy.data)

    def openstack(self, line):
        done = subprocess.run(['sh', '-c', f'. {self.machines[0].data}/openrc; openstack {line}'], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print(f'# openstack {line}: exit status {done.returncode} {done.stdout.strip()!r}', flush=True)
        return done

    def outer_socket(self, *args):
        enter('/run/netns/' + self.site.switch)
        made = socket.socket(*args)
        enter('/run/netns/' + self.proxy.space)
        return made

    def await_whole(self):
        def hosts():
            return json.loads(self.command('cluster', 'auto-restart', '--json').stdout)['hosts']
        until(hosts, lambda: all(h['state'] == 'up' and h['fencing'] for h in hosts()))
        for machine in self.machines:
            done = self.command('cluster', 'ok-to-stop', '--wait', '--node', machine.host[-1])
            check(done.returncode == 0, done.stdout)

    def boot(self, machine):
        self.avoid(machine)
        port = self.create('port', network_id=self.public, security_groups=[self.group])
        self.address, self.calls = port['fixed_ips'][0]['ip_address'], 0
        self.server = self.lab.create('2.74', host=machine.host, config_drive=True, networks=[{'port': port['id']}],
                                      user_data=base64.b64encode(GUEST).decode())
        self.lab.says(self.lab.reach(self.server, 'ACTIVE')['id'], 'guest ready')
        self.volume = attached(self.lab, self.server)

    def host(self):
        return self.lab.show(self.server)['OS-EXT-SRV-ATTR:host']

    def count(self):
        """The guest answers, and its volume has every acknowledged write and no stale one."""
        def call():
            with contextlib.suppress(OSError), self.outer_socket() as connection:
                connection.settimeout(2)
                connection.connect((self.address, 7000))
                connection.settimeout(SLOW_S)
                return connection.recv(100).decode().strip()
        self.calls += 1
        answer = until('the guest answers', call, SLOW_S)
        check(answer == str(self.calls), f'call {self.calls} got {answer!r}')

    @contextlib.contextmanager
    def owners(self):
        """For the server's and the router's address: the hosts that answer ARP, with an entry for each change."""
        found, over = {self.address: [], self.gateway: []}, threading.Event()
        wire = self.outer_socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        wire.settimeout(0.1)
        request = bytes.fromhex('ffffffffffff 020000000001 0806 0001080006040001 020000000001 c00002fe 000000000000')

        def ask():
            while not over.wait(0.1):
                for address in found:
                    wire.sendto(request + socket.inet_aton(address), ('outer', 0))

        def listen():
            while not over.is_set():
                with contextlib.suppress(TimeoutError):
                    frame, (link, _, kind, *_) = wire.recvfrom(64)
                    if link in ('o1', 'o2', 'o3') and kind != socket.PACKET_OUTGOING and frame[12:14] == b'\x08\x06':
                        hosts = found.get(socket.inet_ntoa(frame[28:32]), [])
                        if hosts[-1:] != ['host' + link[1]]:
                            hosts.append('host' + link[1])
        with wire, concurrent.futures.ThreadPoolExecutor() as pool:
            jobs = [pool.submit(ask), pool.submit(listen)]
            try:
                until('both addresses answer', lambda: all(found.values()))
                yield found
            finally:
                over.set()
            for job in jobs:
                job.result()

    def gather_on(self, machine):
        self.avoid(machine)
        if self.host() != machine.host:
            self.lab.act(self.server, 'os-migrateLive', 'ACTIVE', {'host': machine.host, 'block_migration': 'auto'},
                         version='2.60')
        router = self.router['id']
        for agent in self.neutron(200, 'GET', f'routers/{router}/l3-agents')['agents']:
            self.neutron(204, 'DELETE', f'agents/{agent["id"]}/l3-routers/{router}')
        until('the router stops', lambda: not any(router in name for name in namespaces('rs-')))
        agent, = self.neutron(200, 'GET', f'agents?agent_type=L3%20agent&host={machine.host}')['agents']
        self.neutron(201, 'POST', f'agents/{agent["id"]}/l3-routers', {'router_id': router})
        self.await_whole()
        self.count()

    def survive(self, fault, machine):
        self.gather_on(machine)
        returns = len(machine.logged('host.unfenced'))
        with self.owners() as owners:
            with fault(machine):
                began = time.monotonic()
                until('the server restarts', lambda: any(
                    m.logged(f'server={self.server} from={machine.host}') for m in self.machines), SLOW_S)
                placed = time.monotonic() - began
                until('the proxy knows', lambda: self.host() != machine.host)
                self.lab.reach(self.server, 'ACTIVE')
                print(f'# placed after {placed:.1f} s, ACTIVE after {time.monotonic() - began:.1f} s', flush=True)
                self.count()
            until('the host is back', lambda: len(machine.logged('host.unfenced')) > returns)
            check(len(self.lab.guests()) == 1, 'the old guest is left')
            self.await_whole()
            self.count()
        check(all(len(hosts) == 2 and hosts[0] == machine.host for hosts in owners.values()), owners)

    def stays_connected(self):
        for _ in range(LEASE_S + 8):
            ping = run('ip', 'netns', 'exec', self.site.switch, 'ping', '-c1', '-w4', self.address)
            check(ping.returncode == 0, 'the guest is off the network')
            time.sleep(1)


def outages(drill, machine):
    """A guest runs on without the control store, and while its node is stopped"""
    guests = drill.lab.guests()
    with contextlib.ExitStack() as stack:
        for each in drill.machines:
            stack.enter_context(freeze(each, 'etcd'))
        drill.stays_connected()
    drill.await_whole()
    drill.count()
    machine.process.stop()
    drill.stays_connected()
    machine.process.start()
    drill.count()
    check(drill.lab.guests() == guests and drill.host() == machine.host)


def drain(drill, machine):
    """A drain empties the host, and is undone"""
    done = drill.command('cluster', 'drain', machine.host)
    check(done.returncode == 0 and '1 of 1 servers moved' in done.stdout, done)
    check(drill.host() != machine.host)
    drill.count()
    check('disabled' in drill.command('cluster', 'drain').stdout)
    done = drill.command('cluster', 'drain', machine.host, '--undo')
    check(done.returncode == 0 and 'disabled' not in done.stdout, done)


def by_hand(drill, machine):
    """Servers that opt out are listed, and are detached from, deleted and evacuated without their host"""
    lab = drill.lab
    doomed = lab.create('2.74', host=machine.host, metadata={'HA_Enabled': 'False'})
    lab.reach(doomed, 'ACTIVE')
    volume = attached(lab, doomed)
    check(drill.openstack(f'server set --property HA_Enabled=False {drill.server}').returncode == 0)
    for option in '--no-ha', '--ha':
        check(drill.openstack(f'router set {option} edge').returncode == 0)
        check(drill.neutron(200, 'GET', 'routers/' + drill.router['id'])['router']['ha'] == (option == '--ha'))
    for word in 'off', 'on':
        check(drill.command('cluster', 'auto-restart', word).returncode == 0)
        shown = drill.command('cluster', 'auto-restart').stdout
        check(re.search(rf'restart\b.* {word}\b', shown) and machine.host in shown, shown)
    with isolate(machine):
        until('health lists it', lambda: f'{doomed} is stranded' in drill.command('health').stdout)
        lab.api.ok(202, 'DELETE', f'/servers/{doomed}/os-volume_attachments/{volume}')
        lab.volume(volume, 'available')
        path = f'//v3/{lab.api.project}/volumes/{volume}'
        lab.api.ok(202, 'DELETE', path, service='volume')
        until('the volume is deleted', lambda: lab.api.call('GET', path, service='volume')[0] == 404)
        lab.delete(doomed)
        check(drill.openstack(f'compute service set --down {machine.host} nova-compute').returncode == 0)
        check(drill.openstack(f'server set --state error {drill.server}').returncode == 0)
        done = drill.openstack(f'server evacuate {drill.server}')
        check(done.returncode == 0 or 'TupleWithMeta' in done.stdout)   # Debian 12's client fails to print the answer.
        drill.count()
    check(drill.openstack(f'compute service set --up {machine.host} nova-compute').returncode == 0)
    until('the host cleans up', lambda: len(lab.guests()) == 1)
    downgrade = run('ip', 'netns', 'exec', machine.taps(), 'nft', 'delete table bridge rs_gate')
    check(downgrade.returncode == 0, downgrade)


def chosen(*cases):
    return [case for case in cases if case.__name__ in os.environ.get('CASES', case.__name__).split()]


def run_cases(report, drill):
    machines = [m for m in drill.machines if m.host[-1] in os.environ.get('HOSTS', '123')]
    for fault in chosen(isolate, hang, freeze, power_off):
        drill.boot(machines[0])
        for machine in machines:
            with report.test(f'{fault.__name__} {machine.host}: the server restarts, and has one owner at a time'):
                drill.survive(fault, machine)
        drill.lab.delete(drill.server)
    last = drill.machines[-1]
    for number, case in enumerate(chosen(outages, drain, by_hand)):
        if number == 0:
            drill.boot(last)
        with report.test(case.__doc__):
            drill.gather_on(last)
            case(drill, last)
    for server in drill.lab.made:   # The last node to stop could not close their disks.
        drill.lab.delete(server)


def fork_from_init():
    """Process 1 stays behind to reap orphans: libvirt takes a zombie for a QEMU that does not end."""
    child = os.fork()
    while child:
        pid, status = os.wait()
        if pid == child:
            os._exit(1 if status else 0)


def main():
    enclose()
    fork_from_init()
    report = Report()
    with Site() as site:
        try:
            run_cases(report, Drill(site))
        finally:
            logs = Path(TOP, os.environ.get('B', 'build'), 'logs/dead-host')
            logs.mkdir(parents=True, exist_ok=True)
            for log in Path(site.dir).glob('log?'):
                shutil.copy(log, logs)
    report.exit()


main()
