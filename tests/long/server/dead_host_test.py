#!/usr/bin/env tests/python
"""Three hosts with all roles are formed from the package, and each fails in each way. A client that knows only the
public address goes on, servers come back by themselves, and no address or disk has two owners.

CASES='isolate drain' and HOSTS=2 select a part."""
import contextlib
import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import time
from pathlib import Path

from testkit.address_owners import Wire, in_background
from testkit.advice import following
from testkit.cloud import PASSWORD, TOP, Report, check, until
from testkit.compute_hosts import attached
from testkit.failover_lab import EXTERNAL, reachable, set_links
from testkit.firmware import NV_DEFINE, NV_READ, NV_WRITE, bare_disk, tpm_request
from testkit.full_hosts import enclose
from testkit.guest_net import run
from testkit.network_lab import BASE, Switch
from testkit.one_cloud import NEUTRON, OBJECTS, call
from testkit.package_hosts import PackageHost, freeze, hang, isolate, power_off, without_store
from testkit.server_lab import SLOW_S, ServerLab

PUBLIC = '10.9.0.100'
LEASE_S = 20
ROUTERS_MOVE_S = 95   # Those of a host that does not fence itself have moved by then.
ACCUSED_S = 10   # A silent host has lost its routers by then.
LINK_S = 5   # Of a failover. The simulator demands that, and a busy machine gets twice as long here.
BLACKOUT_S = 90   # After the other hosts are ready.
RESTARTS_MAX = 3   # Of one server in an hour.
# Port 7000 counts its calls on the volume, and 7001 leads to the TPM. The guest writes nothing else, since a write
# would pause it and so hide it from the network, until it finds itself fenced: that write must never arrive.
GUEST = r'''cat >/count <<'END'
#!/bin/busybox sh
[ -b /dev/vdb ] || exit
set -- $(dd if=/dev/vdb bs=4096 count=2 iflag=direct 2>/dev/null | tr -d '\0')
echo $(($1 + 1)) | dd of=/dev/vdb bs=4096 conv=sync,fsync 2>/dev/null && echo $(($1 + 1)) ${boots:+boots=$boots} $2
END
cat >/tpm <<'END'
#!/bin/busybox sh
(dd bs=4096 count=1 >&3 2>/dev/null; echo $(od -An -v -tx1 <&3)) 3<>/dev/tpm0
END
cat >/dhcp <<'END'
#!/bin/busybox sh
[ "$1" != bound ] || { ip addr add $ip/$mask dev eth0; ip route add default via $router; }
END
chmod +x /count /tpm /dhcp
ip link set eth0 up
udhcpc -f -q -A 1 -s /dhcp
nc -ll -p 7001 -e /tpm &
nc -ll -p 7000 -e /count &
ping 192.0.2.254 | {
    read title; read reply
    while read -t 9 reply; do :; done
    echo stale | dd of=/dev/vdb bs=4096 seek=1 conv=sync,fsync
}
wait
'''


class User:
    """Writes objects and changes a network through the public address, and reads back what was acknowledged."""

    def __init__(self, lab):
        self.lab, self.container = lab, f'/v1/AUTH_{lab.api.project}/drill'
        self.times = {'objects': [], 'control': []}
        self.serials, self.objects = itertools.count(), []
        check(self.call(OBJECTS, 'PUT', self.container, timeout=60)[0] in (201, 202))

    def call(self, rank, method, path, body=None, timeout=3):
        return call(PUBLIC, rank, method, path, self.lab.api.token, body, timeout)

    def write_object(self):
        time.sleep(0.5)
        n = next(self.serials)
        if self.call(OBJECTS, 'PUT', f'{self.container}/{n}', {'n': n})[0] == 201:
            self.objects.append(n)
            self.times['objects'].append(time.monotonic())

    def change_network(self):
        time.sleep(0.5)
        path, name = '/v2.0/networks/' + self.lab.network, str(next(self.serials))
        status, answer = self.call(NEUTRON, 'PUT', path, {'network': {'name': name}})
        if status == 200:
            self.times['control'].append(time.monotonic())
            status, read = self.call(NEUTRON, 'GET', path)
            check(status != 200 or read['network']['revision_number'] >= answer['network']['revision_number'], read)

    def await_progress(self):
        began = time.monotonic()
        until('the client gets through', lambda: all(t and t[-1] > began for t in self.times.values()), LEASE_S)

    @contextlib.contextmanager
    def at_work(self):
        self.times = {kind: [] for kind in self.times}
        with in_background(self.write_object, self.change_network):
            self.await_progress()
            yield
            self.await_progress()
        for kind, times in self.times.items():
            print(f'# longest pause of {kind}: {max(b - a for a, b in itertools.pairwise(times)):.1f} s', flush=True)
        while self.objects:
            n = self.objects.pop()
            check(self.call(OBJECTS, 'GET', f'{self.container}/{n}', timeout=60) == (200, {'n': n}), n)


class Drill:
    base, public_address, server = BASE, PUBLIC, None

    def __init__(self, site):
        package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
        self.site, self.machines = site, [PackageHost(site, number, package) for number in (1, 2, 3)]
        self.form()
        disk = bare_disk(site.dir, GUEST)
        self.lab = lab = ServerLab(self, disk)
        lab.image = lab.new_image('bios', disk, os_shutdown_timeout='0')
        self.uefi_image = lab.new_image('uefi', disk, hw_firmware_type='uefi', hw_tpm_version='2.0',
                                        hw_tpm_model='tpm-crb', os_shutdown_timeout='0')
        Path(site.dir, 'blank').write_bytes(bytes(1 << 20))
        self.blank = lab.new_image('blank', site.dir + '/blank', os_shutdown_timeout='0')
        lab.new_flavor('u', ram=256)
        self.user = User(lab)
        self.public = self.neutron(200, 'GET', 'networks?name=public')['networks'][0]['id']
        subnet, = self.neutron(200, 'GET', 'subnets?network_id=' + self.public)['subnets']
        self.neutron(200, 'PUT', 'subnets/' + subnet['id'], {'subnet': {'enable_dhcp': True}})
        self.group = self.create('security_group', name='open')['id']
        self.create('security_group_rule', security_group_id=self.group, direction='ingress')
        self.router = self.create('router', name='edge', external_gateway_info={'network_id': self.public})
        self.gateway = self.router['external_gateway_info']['external_fixed_ips'][0]['ip_address']
        body = {'server_group': {'name': 'together', 'policies': ['affinity']}}
        self.together = lab.api.ok(200, 'POST', '/os-server-groups', body)['server_group']['id']

    def form(self):
        Path(self.site.dir, 'password').write_text(PASSWORD)
        options, token = ['--roles', 'control storage proxy compute', '--virt-type=qemu'], None
        for machine in self.machines:
            if token:
                machine.form('join', token, *options)
            else:
                token = machine.form('init', '--machines=3', '--public-address=' + PUBLIC, *EXTERNAL, *options)['token']
            setting = f'admin-password-file = {self.site.dir}/password'
            machine.shell(rf"sed -i '/^\[self]/a {setting}' /etc/ringstack/node.conf")
            machine.launch()
            until('it is a member', lambda: machine.logged('and a vote' if machine.number > 1 else 'for=machines'))
        until('all are ready', lambda: all(m.is_ready() for m in self.machines))
        self.proxy = self.machines[0]
        self.await_whole()

    def neutron(self, status, method, path, body=None):
        return self.lab.api.ok(status, method, '//v2.0/' + path, body, service='network')

    def create(self, kind, **fields):
        return self.neutron(201, 'POST', kind.replace('_', '-') + 's', {kind: fields})[kind]

    def command(self, *args):
        return self.proxy.run('ringstack', *args)

    def openstack(self, line):
        done = self.machines[0].run('sh', '-c', f'. /var/lib/ringstack/openrc; openstack {line} 2>&1')
        print(f'# openstack {line}: exit status {done.returncode} {done.stdout.strip()!r}', flush=True)
        return done

    def holder(self):
        return until('a host has the public address', lambda: next(
            (m for m in self.machines if f' {PUBLIC}/' in run('ip', '-n', m.space, 'addr').stdout), None))

    def await_whole(self):
        def hosts():
            return json.loads(self.command('cluster', 'auto-restart', '--json').stdout)['hosts']
        until(hosts, lambda: sum(h['state'] == 'up' and h['fencing'] for h in hosts()) == 3, pause=1)
        for machine in self.machines:
            done = self.command('cluster', 'ok-to-stop', '--wait', '--node', str(machine.number))
            check(done.returncode == 0, done.stdout)
        self.holder()

    def join_group(self, **fields):
        body = {'server': {'name': 'guest', **fields}, 'os:scheduler_hints': {'group': self.together}}
        self.lab.made.append(self.lab.api.ok(202, 'POST', '/servers', body, version='2.74')['server']['id'])
        return self.lab.reach(self.lab.made[-1], 'ACTIVE')['id']

    def boot(self, machine, uefi=False):
        if self.server:
            self.lab.delete(self.server)
        port = self.create('port', network_id=self.public, security_groups=[self.group])
        self.address, self.calls, self.boots, self.uefi = port['fixed_ips'][0]['ip_address'], 0, 1, uefi
        image, flavor = (self.uefi_image, 'u') if uefi else (self.lab.image, 's')
        self.server = self.join_group(flavorRef=flavor, imageRef=image, host=machine.host,
                                      networks=[{'port': port['id']}])
        until('it has booted', lambda: run('ping', '-c1', '-w2', self.address).returncode == 0, SLOW_S)
        if uefi:
            self.tpm(NV_DEFINE)
        self.volume = attached(self.lab, self.server)

    @contextlib.contextmanager
    def routed_guest(self, machine):
        """A second guest, behind the router. Yields its floating IP."""
        interface = f'routers/{self.router["id"]}/%s_router_interface', {'subnet_id': self.lab.subnet}
        self.neutron(200, 'PUT', interface[0] % 'add', interface[1])
        port = self.create('port', network_id=self.lab.network, security_groups=[self.group])['id']
        floating = self.create('floatingip', floating_network_id=self.public, port_id=port)
        server = self.lab.create('2.74', host=machine.host, networks=[{'port': port}])
        until('it has booted', lambda: reachable(floating['floating_ip_address']), SLOW_S)
        yield floating['floating_ip_address']
        self.lab.delete(server)
        self.neutron(204, 'DELETE', 'floatingips/' + floating['id'])
        self.neutron(200, 'PUT', interface[0] % 'remove', interface[1])

    def host(self, server=None):
        return self.lab.show(server or self.server)['OS-EXT-SRV-ATTR:host']

    def ask(self, port, request=b''):
        def once():
            with contextlib.suppress(OSError), socket.create_connection((self.address, port), 2) as connection:
                connection.settimeout(SLOW_S)
                connection.sendall(request)
                return connection.makefile().readline().strip()
        return until('the guest answers', once, SLOW_S)

    def tpm(self, command):
        answer = bytes.fromhex(self.ask(7001, tpm_request(command)))
        check(answer[6:10] == bytes(4), answer)
        return answer

    def count(self):
        """The volume has every acknowledged write and no stale one, and the UEFI variable has counted every boot."""
        self.calls += 1
        answer = self.ask(7000)
        wanted = f'{self.calls} boots={"x" * self.boots}' if self.uefi else str(self.calls)
        check(answer == wanted, f'{answer!r} instead of {wanted!r}')

    def keep_secret(self, machine):
        saves = len(machine.logged('server.firmware_saved'))
        self.tpm(NV_WRITE % self.calls)
        until('the state is saved', lambda: len(machine.logged('server.firmware_saved')) > saves)
        return self.calls

    def gather_on(self, machine):
        self.proxy = self.machines[self.machines.index(machine) - 1]
        if self.host() != machine.host:
            self.migrate(machine)
        router = self.router['id']
        for agent in self.neutron(200, 'GET', f'routers/{router}/l3-agents')['agents']:
            self.neutron(204, 'DELETE', f'agents/{agent["id"]}/l3-routers/{router}')
        until('the router stops', lambda: not any(router in m.shell('ip netns') for m in self.machines))
        agent, = self.neutron(200, 'GET', f'agents?agent_type=L3%20agent&host={machine.host}')['agents']
        self.neutron(201, 'POST', f'agents/{agent["id"]}/l3-routers', {'router_id': router})
        self.await_whole()

    def migrate(self, machine):
        self.lab.act(self.server, 'os-migrateLive', 'ACTIVE', {'host': machine.host, 'block_migration': 'auto'},
                     version='2.60')
        check(self.host() == machine.host, 'it has not moved')

    def wire(self):
        return Wire({self.address: 'outer', self.gateway: 'outer', PUBLIC: 'inner'})

    def await_move(self, machine):
        began = time.monotonic()
        until('the server restarts', lambda: self.boots <= sum(
            self.server in line for m in self.machines for line in m.logged('server.restarts')), SLOW_S, pause=0.5)
        print(f'# left {machine.host} after {time.monotonic() - began:.1f} s', flush=True)
        self.boots += 1
        self.count()
        self.holder()
        self.lab.reach(self.server, 'ACTIVE')
        check(self.host() != machine.host)

    def await_restart(self, machine, servers):
        began = time.monotonic()
        until('the server restarts', lambda: any(
            m.logged(f'server={self.server} from={machine.host}') for m in self.machines), SLOW_S, pause=0.5)
        placed = time.monotonic() - began
        self.boots += 1
        self.user.await_progress()
        for server in servers:
            until('it has left', lambda: self.host(server) != machine.host)
            self.lab.reach(server, 'ACTIVE')
        active = time.monotonic() - began
        self.count()
        print(f'# placed after {placed:.1f} s, ACTIVE after {active:.1f} s, '
              f'answers after {time.monotonic() - began:.1f} s', flush=True)

    def survive(self, fault, machine):
        self.gather_on(machine)
        self.count()
        secret = self.uefi and self.keep_secret(machine)
        partner = self.join_group(flavorRef='s', imageRef=self.blank, networks='none')
        returns = len(machine.logged('host.unfenced'))
        with contextlib.ExitStack() as stack:
            stack.callback(self.lab.delete, partner)
            owners = stack.enter_context(self.wire().watch())
            stack.enter_context(self.user.at_work())
            with fault(machine):
                self.await_restart(machine, [self.server, partner])
                check(not self.uefi or self.tpm(NV_READ)[16] == secret, 'the TPM has an older state')
                check(self.host(partner) == self.host(), 'the group was split')
            until('the host is back', lambda: len(machine.logged('host.unfenced')) > returns)
            check(len(self.lab.guests()) == 2, 'an old guest is left')
            self.await_whole()
            self.count()
        print('# the public address was on', *owners.pop(PUBLIC), flush=True)
        check(all(len(hosts) == 2 and hosts[0] == machine.host for hosts in owners.values()), owners)

    def ping(self):
        check(run('ping', '-c1', '-w4', self.address).returncode == 0, 'the guest is off the network')
        time.sleep(1)

    @contextlib.contextmanager
    def undisturbed(self):
        guests, host = self.lab.guests(), self.host()
        with in_background(self.ping):
            yield
            until('all are ready', lambda: all(m.is_ready() for m in self.machines))
            self.await_whole()
        self.count()
        check(self.lab.guests() == guests and self.host() == host)


def outlast_lease():
    time.sleep(LEASE_S + 10)


def outages(drill, machine):
    """A guest that has just migrated writes without the control store, and runs on while nodes restart"""
    first, second, _ = drill.machines
    opened = len(first.logged('nbd.taken_over'))
    drill.migrate(first)
    until('its idle volume is opened', lambda: any(drill.volume in n for n in first.logged('nbd.taken_over')[opened:]))
    with drill.undisturbed(), without_store(*drill.machines):
        drill.count()
        first.end_node('KILL')
        first.launch()
        machine.end_node('KILL')
        machine.launch()
        second.end_node('TERM')
        second.launch()
        outlast_lease()


def slow_start(drill, machine):
    """A guest stays connected while its crashed node takes long to start"""
    with drill.undisturbed(), without_store(machine):
        machine.end_node('KILL')
        machine.launch()
        outlast_lease()
        check(not machine.is_ready(), 'nothing held up the start')


def stopped(drill, machine):
    """A stopped node keeps its guest and its router"""
    with drill.undisturbed(), drill.wire().watch() as owners:
        machine.end_node('TERM')
        time.sleep(ROUTERS_MOVE_S)
        machine.start()
    check(owners[drill.gateway] == [machine.host], owners)


def stopped_and_cut(drill, machine):
    """The router of a stopped node stays on its host when that is cut off too, since it still answers there"""
    with drill.undisturbed(), drill.wire().watch() as owners:
        machine.end_node('TERM')
        with isolate(machine):
            time.sleep(ACCUSED_S)
        machine.start()
    check(owners[drill.gateway] == [machine.host], owners)


def hung_and_cut(drill, machine):
    """A host looks switched off, but only its node hangs. Its router moves at once, and the old copy falls silent"""
    with drill.wire().watch() as owners, hang(machine), isolate(machine):
        took = seconds_until('the router has moved', lambda: len(owners[drill.gateway]) > 1)
        drill.await_move(machine)
    drill.await_whole()
    check(len(owners[drill.gateway]) == 2 and took < ACCUSED_S, (owners, took))
    until('an old guest is left', lambda: len(drill.lab.guests()) == 1)
    drill.boot(machine)   # With none of its restarts used up.


def next_fails(drill, machine):
    """A host is cut off just as another returns, and its server restarts"""
    other = drill.machines[1]
    drill.proxy = drill.machines[0]
    with drill.wire().watch(), contextlib.ExitStack() as stack:
        with power_off(other):
            outlast_lease()
        stack.enter_context(isolate(machine))
        drill.await_move(machine)
    drill.await_whole()


def target_fails(drill, machine):
    """The host that took a server fails before the first is back, and the server restarts once more"""
    with drill.wire().watch(), contextlib.ExitStack() as stack:
        with power_off(machine):
            drill.await_move(machine)
            target = next(m for m in drill.machines if m.host == drill.host())
            stack.enter_context(power_off(target))
            outlast_lease()
        drill.await_move(target)
    drill.await_whole()


def seconds_until(what, condition):
    began = time.monotonic()
    until(what, condition, SLOW_S, pause=0.05)
    print(f'# {what} after {time.monotonic() - began:.1f} s', flush=True)
    return time.monotonic() - began


def cable(drill, machine):
    """The external cable of a router's host is pulled, and the floating IP of a guest on that host comes back"""
    drill.migrate(drill.proxy)   # This guest is on the external network itself.
    with drill.routed_guest(machine) as floating, drill.wire().watch() as owners:
        set_links(machine, 'down', 'o')
        check(not reachable(floating), 'the fault stopped nothing')
        took = seconds_until('the floating IP answers', lambda: reachable(floating))
        with following(drill.command, link_down='check the cable'):
            set_links(machine, 'up', 'o')
        until('the floating IP answers', lambda: reachable(floating), LINK_S)
    check(len(owners[drill.gateway]) == 2 and took < 2 * LINK_S, (owners, took))


def inner_cable(drill, machine):
    """The public address leaves a host whose link is down"""
    holder = drill.holder()
    drill.proxy = drill.machines[drill.machines.index(holder) - 1]
    if drill.host() == holder.host:
        drill.migrate(drill.proxy)
    set_links(holder, 'down', 'i')
    took = seconds_until('the public address answers', lambda: reachable(PUBLIC))
    set_links(holder, 'up', 'i')
    drill.await_whole()
    check(took < 2 * LINK_S, took)


def blackout(drill, machine):
    """All machines lose power, and the one with the guests and the router does not return"""
    others = [m for m in drill.machines if m is not machine]
    drill.boot(machine)   # With none of its restarts used up.
    drill.count()
    with drill.routed_guest(machine) as floating, power_off(machine):
        for each in others:
            each.power_off()
        for each in others:
            each.boot()
            each.launch()
        until('the others are ready', lambda: all(m.is_ready() for m in others))
        check(seconds_until('the router answers', lambda: reachable(drill.gateway)) < BLACKOUT_S)
        seconds_until('the floating IP answers', lambda: reachable(floating))
        drill.await_move(machine)
        until('health names a server or a router', lambda: 'servers_' not in drill.command('health').stdout)
    drill.await_whole()
    until('an old guest is left', lambda: len(drill.lab.guests()) == 1)


def last_stop(drill, machine):
    """All nodes stop promptly under a guest that has written, which goes on when they are back"""
    drill.count()
    for each in drill.machines:
        began = time.monotonic()
        each.end_node('TERM')
        print(f'# {each.host} stopped after {time.monotonic() - began:.1f} s', flush=True)
        check(time.monotonic() - began < 60, 'the service manager would soon kill it')
    for each in drill.machines:
        each.launch()
    until('all are ready', lambda: all(m.is_ready() for m in drill.machines))
    drill.await_whole()
    drill.count()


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
    doomed = lab.create('2.74', host=machine.host, imageRef=drill.blank, metadata={'HA_Enabled': 'False'})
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
    with isolate(machine), following(drill.command, servers_stranded='openstack server evacuate ID'):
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
        drill.boots += 1
        drill.count()
    check(drill.openstack(f'compute service set --up {machine.host} nova-compute').returncode == 0)
    until('the host cleans up', lambda: len(lab.guests()) == 1)


def chosen(*cases):
    return [case for case in cases if case.__name__ in os.environ.get('CASES', case.__name__).split()]


def rounds(drill):
    """Each fault strikes each host, where it can the one with the public address."""
    machines = [m for m in drill.machines if str(m.number) in os.environ.get('HOSTS', '123')]
    for faults in chosen(power_off, freeze, isolate), chosen(hang):
        left = {fault: list(machines) for fault in faults}
        for fault in faults * len(machines):
            holder = drill.holder()
            machine = holder if holder in left[fault] else left[fault][0]
            left[fault].remove(machine)
            yield fault, machine


def run_cases(report, drill):
    for number, (fault, machine) in enumerate(rounds(drill)):
        with report.test(f'{fault.__name__} {machine.host}: the service goes on, with one owner at a time'):
            if number % RESTARTS_MAX == 0:
                drill.boot(machine, uefi=number == 0)   # It takes far longer to boot.
            drill.survive(fault, machine)
    last = drill.machines[-1]
    for number, case in enumerate(chosen(outages, slow_start, stopped, stopped_and_cut, cable, inner_cable, last_stop,
                                         drain, hung_and_cut, next_fails, target_fails, blackout, by_hand)):
        with report.test(case.__doc__):
            if number == 0:
                drill.boot(last)
            drill.gather_on(last)
            drill.count()
            case(drill, last)


def main():
    enclose()
    socket.setdefaulttimeout(SLOW_S)
    report = Report()
    with Switch() as site:
        try:
            run_cases(report, Drill(site))
        finally:
            logs = Path(TOP, os.environ.get('B', 'build'), 'logs/dead-host')
            logs.mkdir(parents=True, exist_ok=True)
            for log in Path(site.dir).glob('log?'):
                shutil.copy(log, logs)
    report.exit()


main()
