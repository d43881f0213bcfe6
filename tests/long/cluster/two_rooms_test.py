#!/usr/bin/env tests/python
"""Follows docs/operations/two-rooms.md as printed, on four machines and a witness in namespaces with no way out.
Each room then loses its power, and the link its frames, under S3 load and with a guest that writes and syncs.

The machines have no systemd and no mirror, so shell functions stand in for systemctl and apt.
CASES='link witness' selects a part."""
import contextlib
import hashlib
import itertools
import json
import os
import random
import re
import shutil
import socket
import subprocess
import time
from pathlib import Path

import botocore.exceptions

from testkit import pages, s3_client
from testkit.address_owners import Wire, in_background
from testkit.advice import following, names
from testkit.cloud import PASSWORD, TOP, Report, check, until
from testkit.compute_hosts import attached
from testkit.failover_lab import EXTERNAL, reachable
from testkit.firmware import bare_disk
from testkit.full_hosts import enclose
from testkit.keystone import keystone
from testkit.network_lab import BASE, Switch
from testkit.package_hosts import UNIT, PackageHost, dropping
from testkit.server_lab import SLOW_S, ServerLab

PUBLIC = '10.9.0.100'
SERVICE_S = 30   # As the page promises it.
SIZES = 100, 40_000, 1_500_000   # In a row, in one message, and in segments.
(NAME_ROOMS, MAKE_TOKEN, JOIN_WITNESS, PREVIEW, CONVERT, AWAIT_TOLERANCE,
 AWAIT_OUTAGE) = pages.blocks(Path(TOP, 'docs/operations/two-rooms.md').read_text(), 'sh')
STAND_INS = '''apt() {{ [ "$1" = install ] && [ -f "$2" ] && dpkg --status ringstack >/dev/null; }}
systemctl() {{
    [ "$*" = 'enable --now ringstack' ]
    {unit}
    until grep -q 'ringstack: ready' {log}; do sleep 0.2; done
}}
'''
# Port 7000 adds one to the number on the volume, syncs it, and only then answers with it.
GUEST = r'''cat >/count <<'END'
#!/bin/busybox sh
[ -b /dev/vdb ] || exit
set -- $(dd if=/dev/vdb bs=4096 count=1 iflag=direct 2>/dev/null | tr -d '\0')
echo $(($1 + 1)) | dd of=/dev/vdb bs=4096 conv=sync,fsync 2>/dev/null && echo $(($1 + 1))
END
cat >/dhcp <<'END'
#!/bin/busybox sh
[ "$1" != bound ] || { ip addr add $ip/$mask dev eth0; ip route add default via $router; }
END
chmod +x /count /dhcp
ip link set eth0 up
udhcpc -f -q -A 1 -s /dhcp
nc -ll -p 7000 -e /count
'''


def follow(machine, block, **variables):
    prelude = f'cd {machine.home}\n' + STAND_INS.format(unit=UNIT.format(log=machine.log), log=machine.log)
    done = machine.run('env', *(f'{name}={value}' for name, value in variables.items()), 'bash', '--norc', '-ec',
                       prelude + block, timeout=3 * SLOW_S)
    check(done.returncode == 0, f'{block}{done.stdout}{done.stderr}')
    return done.stdout


def body_of(number):
    return random.Random(number).randbytes(SIZES[number % len(SIZES)])


def longest_pause(times):
    return max(later - earlier for earlier, later in itertools.pairwise(times))


class Load:
    """An S3 client that knows only the public address, and a client of the guest."""

    def __init__(self, drill):
        api = drill.lab.api
        keys = keystone(drill, 'POST', f'/users/{api.user}/credentials/OS-EC2', {'tenant_id': api.project},
                        api.token)[0]['credential']
        self.s3 = s3_client.client(drill, keys['access'], keys['secret'], connect_timeout=2, read_timeout=5,
                                   retries={'total_max_attempts': 1})
        self.patient = s3_client.client(drill, keys['access'], keys['secret'])
        self.bucket, self.guest = s3_client.new_bucket(self.patient), drill.address
        self.numbers, self.stored, self.synced = itertools.count(), [], 0
        self.times = {'writes': [], 'reads': [], 'syncs': []}

    def write(self):
        time.sleep(0.3)
        number = next(self.numbers)
        with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            self.s3.put_object(Bucket=self.bucket, Key=str(number), Body=body_of(number))
            self.stored.append(number)
            self.times['writes'].append(time.monotonic())

    def read_back(self, s3, number):
        body = s3.get_object(Bucket=self.bucket, Key=str(number))['Body'].read()
        check(body == body_of(number), f'object {number} has the digest {hashlib.sha256(body).hexdigest()}')

    def read(self):
        time.sleep(0.3)
        try:
            for number in self.stored[-1:]:
                self.read_back(self.s3, number)
                self.times['reads'].append(time.monotonic())
        except botocore.exceptions.ClientError as error:
            check(error.response['ResponseMetadata']['HTTPStatusCode'] >= 500, error)
        except botocore.exceptions.BotoCoreError:
            pass   # The pause is measured.

    def sync(self):
        """A call without an answer may have counted, but no count is ever given twice."""
        time.sleep(0.3)
        with contextlib.suppress(OSError), socket.create_connection((self.guest, 7000), 2) as connection:
            connection.settimeout(15)
            if answer := connection.makefile().readline().strip():
                check(int(answer) > self.synced, f'the volume went back from {self.synced} to {answer}')
                self.synced = int(answer)
                self.times['syncs'].append(time.monotonic())

    def await_progress(self):
        began = time.monotonic()
        until(lambda: [kind for kind, times in self.times.items() if not times or times[-1] < began],
              lambda: all(times and times[-1] > began for times in self.times.values()), SLOW_S)

    def verify(self):
        for number in list(self.stored):
            self.read_back(self.patient, number)

    @contextlib.contextmanager
    def running(self, pause_s=SERVICE_S):
        self.times = {kind: [] for kind in self.times}
        with in_background(self.write, self.read, self.sync):
            self.await_progress()
            yield
            self.await_progress()
        pauses = {kind: round(longest_pause(times), 1) for kind, times in self.times.items()}
        print(f'# longest pauses in seconds: {pauses}; {len(self.stored)} objects', flush=True)
        check(max(pauses['writes'], pauses['reads']) < pause_s, pauses)
        self.verify()


class Drill:
    base, public_address = BASE, PUBLIC

    def __init__(self, site):
        package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
        self.site = site
        *self.machines, self.witness = (PackageHost(site, number, package) for number in range(1, 6))
        self.witness.shell(f'ln -s {package} {self.witness.home}')
        self.rooms = self.machines[:2], self.machines[2:]
        self.form()
        self.lab = ServerLab(self, bare_disk(site.dir, GUEST))
        self.boot()
        self.load = Load(self)

    def form(self):
        Path(self.site.dir, 'password').write_text(PASSWORD)
        options, token = ['--roles', 'control storage proxy compute', '--virt-type=qemu'], None
        for machine in self.machines:
            if token:
                machine.form('join', token, *options)
            else:
                token = machine.form('init', '--machines=4', '--public-address=' + PUBLIC, *EXTERNAL, *options)['token']
            setting = f'admin-password-file = {self.site.dir}/password'
            machine.shell(rf"sed -i '/^\[self]/a {setting}' /etc/ringstack/node.conf")
            machine.launch()
            until('it is a member', lambda: machine.logged('and a vote' if machine.number > 1 else 'for=machines'))
        until('all are ready', lambda: all(machine.is_ready() for machine in self.machines), SLOW_S)
        until('a machine has the public address', lambda: reachable(PUBLIC))

    def neutron(self, status, method, path, body=None):
        return self.lab.api.ok(status, method, '//v2.0/' + path, body, service='network')

    def create(self, kind, **fields):
        return self.neutron(201, 'POST', kind.replace('_', '-') + 's', {kind: fields})[kind]

    def boot(self):
        """The guest is reached through a router, by a floating IP."""
        public = self.neutron(200, 'GET', 'networks?name=public')['networks'][0]['id']
        group = self.create('security_group', name='open')['id']
        self.create('security_group_rule', security_group_id=group, direction='ingress')
        self.router = self.create('router', external_gateway_info={'network_id': public})['id']
        self.neutron(200, 'PUT', f'routers/{self.router}/add_router_interface', {'subnet_id': self.lab.subnet})
        port = self.create('port', network_id=self.lab.network, security_groups=[group])['id']
        self.address = self.create('floatingip', floating_network_id=public, port_id=port)['floating_ip_address']
        self.server = self.lab.create(networks=[{'port': port}])
        until('the guest has booted', lambda: reachable(self.address), SLOW_S)
        attached(self.lab, self.server)

    def host(self):
        return self.lab.show(self.server)['OS-EXT-SRV-ATTR:host']

    def gather_in(self, room):
        """Puts the server and the router there."""
        machine = room[0]
        if self.host() != machine.host:
            self.lab.act(self.server, 'os-migrateLive', 'ACTIVE', {'host': machine.host, 'block_migration': 'auto'},
                         version='2.60')
            check(self.host() == machine.host, 'the server has not moved')
        for agent in self.neutron(200, 'GET', f'routers/{self.router}/l3-agents')['agents']:
            self.neutron(204, 'DELETE', f'agents/{agent["id"]}/l3-routers/{self.router}')
        until('the router stops', lambda: not any(self.router in m.shell('ip netns') for m in self.machines))
        agent, = self.neutron(200, 'GET', f'agents?agent_type=L3%20agent&host={machine.host}')['agents']
        self.neutron(201, 'POST', f'agents/{agent["id"]}/l3-routers', {'router_id': self.router})

    def await_restart(self, room):
        began, hosts = time.monotonic(), [machine.host for machine in room]

        def has_moved():
            with contextlib.suppress(OSError):
                return (self.lab.show(self.server) or {}).get('OS-EXT-SRV-ATTR:host') in hosts
        until('the server restarts in the other room', has_moved, SLOW_S, pause=1)
        print(f'# the server was placed {time.monotonic() - began:.1f} s after health told', flush=True)
        self.load.await_progress()

    def await_tolerance(self):
        began = time.monotonic()
        follow(self.machines[0], AWAIT_TOLERANCE)
        print(f'# the loss of a room was tolerated after {time.monotonic() - began:.0f} s', flush=True)
        until('only one guest runs', lambda: len(self.lab.guests()) == 1)

    def watch_owners(self):
        return Wire({self.address: 'outer', PUBLIC: 'inner'}).watch()


def commands_of(machine):
    return lambda *words: machine.run('ringstack', *words)


def convert(drill):
    """the page converts a cloud that serves"""
    first = drill.machines[0]
    with drill.load.running():
        follow(first, NAME_ROOMS)
        with following(commands_of(first), zone_needed='ringstack cluster two-rooms'):
            token = re.search(r'\S{40,}', follow(first, MAKE_TOKEN))[0]
            drill.witness.node = follow(drill.witness, JOIN_WITNESS, TOKEN=token).split()[-1]
            preview = follow(first, PREVIEW)
            check('moves to replicated-4' in preview and 'Nothing was changed' in preview, preview)
            follow(first, CONVERT)
            drill.await_tolerance()
    policies = json.loads(first.shell('ringstack cluster status --json'))['policies']
    check([policy['name'] for policy in policies] == ['replicated-4'], policies)


def lose_room(drill, lost, left):
    drill.gather_in(lost)
    with drill.load.running(), drill.watch_owners():
        for machine in lost:
            machine.power_off()
        follow(left[0], AWAIT_OUTAGE)
        with following(commands_of(left[0]), room_out='bring that room or its link back'):
            drill.await_restart(left)
            drill.load.verify()
            for machine in lost:
                machine.boot()
                machine.launch()
            until('the room is ready', lambda: all(machine.is_ready() for machine in lost), SLOW_S)
        drill.await_tolerance()


def first_room(drill):
    """the first room loses its power, and the second serves everything"""
    lose_room(drill, *drill.rooms)


def second_room(drill):
    """the second room loses its power, and the first has what was written without it"""
    lose_room(drill, *reversed(drill.rooms))


def link(drill):
    """the link is cut while both rooms reach the witness and the clients, and exactly one goes on"""
    links = ['{ ' + ', '.join(f'i{machine.number}' for machine in room) + ' }' for room in drill.rooms]
    # After the loss of a room, the witness prefers the other one.
    *_, verdict = drill.witness.logged('event=room.out') or ['zone=2']
    left, lost = drill.rooms if 'zone=2' in verdict else reversed(drill.rooms)
    drill.gather_in(lost)
    with drill.load.running(), drill.watch_owners():
        with dropping(drill.site.switch, 'bridge', 'forward', 'iifname %s oifname %s' % (*links,),
                      'iifname %s oifname %s' % (*reversed(links),)):
            follow(left[0], AWAIT_OUTAGE)
            drill.await_restart(left)
            check('mend the link' in lost[0].run('ringstack', 'health').stdout)
            drill.load.verify()
        drill.await_tolerance()


def witness(drill):
    """the witness fails without an effect"""
    host, first = drill.host(), drill.machines[0]
    with drill.load.running(pause_s=10):
        drill.witness.power_off()
        until('health misses the witness', lambda: 'zone_needed' in names(commands_of(first)))
        drill.load.await_progress()
        drill.create('network')
        drill.witness.boot()
        drill.witness.start()
        drill.await_tolerance()
    check(drill.host() == host)


def main():
    enclose()
    socket.setdefaulttimeout(SLOW_S)
    report = Report()
    with Switch() as site:
        try:
            drill = Drill(site)
            for case in convert, first_room, second_room, link, witness:
                if case is convert or case.__name__ in os.environ.get('CASES', case.__name__).split():
                    with report.test(case.__doc__, essential=True):
                        case(drill)
        finally:
            logs = Path(TOP, os.environ.get('B', 'build'), 'logs/two-rooms')
            logs.mkdir(parents=True, exist_ok=True)
            for log in Path(site.dir).glob('log?'):
                shutil.copy(log, logs)
    report.exit()


main()
