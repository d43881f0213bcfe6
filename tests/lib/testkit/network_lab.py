"""Machines as network namespaces on one switch, and guests without QEMU on them. Nothing leads out of them."""
import contextlib
import json
import os
import signal
import subprocess
import tempfile

from testkit.cloud import PROGRAM, Process, check, plain_http, until
from testkit.guest_net import Guest, enter, run
from testkit.keystone import password_auth, request

BASE = 15000


def sh(space, script):
    done = run('ip', 'netns', 'exec', space, 'sh', '-ec', script)
    check(done.returncode == 0, script + ': ' + done.stderr)
    return done.stdout


def namespaces(prefix):
    return [name for name in os.listdir('/run/netns') if name.startswith(prefix)]


def remove_cloud(prefix):
    """What a node that keeps its guests leaves behind: dnsmasq, and namespaces."""
    for name in namespaces(prefix):
        for pid in run('ip', 'netns', 'pids', name).stdout.split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        run('ip', 'netns', 'del', name)


class Switch(contextlib.ExitStack):
    """The test itself runs on the switch: 10.9.0.254 between machines, 192.0.2.254 on the external network."""

    def __enter__(self):
        super().__enter__()
        self.dir = self.enter_context(tempfile.TemporaryDirectory(prefix='ringstack-test-'))
        self.switch = self.namespace('switch')
        self.guests = 0
        for bridge, address in (('inner', '10.9.0.254'), ('outer', '192.0.2.254')):
            sh(self.switch, f'ip link add {bridge} address 02:00:00:00:00:01 up type bridge; '
                            f'ip addr add {address}/24 dev {bridge}')
        enter('/run/netns/' + self.switch)
        return self

    def namespace(self, name):
        name = f'rsl-{os.getpid()}-{name}'
        run('ip', 'netns', 'add', name, check=True)
        self.callback(run, 'ip', 'netns', 'del', name)
        sh(name, 'ip link set lo up; echo 0 > /proc/sys/net/ipv4/ip_forward')
        return name

    def guest(self, neutron, machine, network, address=None):
        fixed = {'fixed_ips': [{'ip_address': address}]} if address else {}
        port = neutron.create('port', network_id=network['id'], device_owner='compute:nova',
                              **{'binding:host_id': machine.host}, **fixed)
        return self.guest_at(neutron, machine, network, port)

    def guest_at(self, neutron, machine, network, port, dhcp=True):
        until('the port is not ACTIVE', lambda: neutron.status(port) == 'ACTIVE', 30)
        self.guests += 1
        guest = Guest(f'rsg-{os.getpid()}-{self.guests}', machine.taps(), 'rst-' + port['id'][:11],
                      port['mac_address'], network['mtu'])
        self.callback(guest.stop)
        guest.port, guest.ip = port, port['fixed_ips'][0]['ip_address']
        check(not dhcp or guest.dhcp(10).get('ip') == guest.ip, guest.lease)
        return guest


class BridgePeer:
    """A namespace with a veth to a bridge, for benchmarks. The guests of the tests would be the bottleneck."""

    def __init__(self, site, space, bridge, address):
        link = 'peer' + address.split('.')[3]
        self.name = site.namespace(link)
        sh(space, f'ip link add {link} mtu 1450 master {bridge} up type veth peer eth0 mtu 1450 netns {self.name}')
        sh(self.name, f'ip addr add {address}/24 dev eth0; ip link set eth0 up')


class NetworkHost:
    def __init__(self, site, number, mtu=1500):
        self.site, self.space, self.ip = site, site.namespace(number), f'10.9.0.{number}'
        self.data, self.config, self.log = (f'{site.dir}/{name}{number}' for name in ('data', 'conf', 'log'))
        self.inside = ['nsenter', '--net=/run/netns/' + self.space]
        self.host = os.uname().nodename
        sh(site.switch, f'ip link add i{number} mtu 9000 master inner up type veth peer eth0 netns {self.space}; '
                        f'ip link add o{number} master outer up type veth peer eth1 netns {self.space}')
        sh(self.space, f'ip addr add {self.ip}/24 dev eth0; ip link set eth0 mtu {mtu} up')

    def cluster(self, *args):
        return subprocess.run(self.inside + [PROGRAM, 'cluster', *args, '--json', '--data', self.data, '--config',
                              self.config, '--port-base', str(BASE)], capture_output=True, text=True, timeout=120)

    def form(self, *args):
        done = self.cluster(*args, *(plain_http(PROGRAM, args) if args[0] == 'init' else ()))
        check(done.returncode == 0, done.stderr)
        answer = json.loads(done.stdout)
        self.host = answer.get('host_name', self.host)
        return answer

    def start(self, *args, before=()):
        self.process = Process(list(args) or ['node', '--config', self.config], self.log,
                               before=self.inside + list(before))
        self.site.callback(self.remove)
        self.process.start()

    def remove(self):
        self.process.stop()
        if self.taps() != self.space:
            remove_cloud(self.taps())

    def taps(self):
        """The namespace of its bridges."""
        try:
            with open(self.data + '/network/namespace') as f:
                return f.read().split()[-1]
        except FileNotFoundError:
            return self.space

    def logged(self, text):
        with open(self.log) as f:
            return [line for line in f if text in line]

    def metric(self, name):
        with request(f'http://{self.ip}:{BASE + 12}/metrics') as answer:
            return next(int(line.split()[1]) for line in answer if line.startswith(name.encode() + b' '))


class Neutron:
    def __init__(self, machine, first=None):
        """`first` is the machine that has the admin's password, if it is another."""
        password = sh(machine.space, f'. {(first or machine).data}/openrc; printf %s "$OS_PASSWORD"')
        login = password_auth('admin', password, 'admin')
        with request(f'http://{machine.ip}:{BASE}/v3/auth/tokens', 'POST', login) as answer:
            self.token = answer.headers['X-Subject-Token']
        self.url = f'http://{machine.ip}:{BASE + 4}/v2.0/'

    def __call__(self, path, method='GET', body=None):
        with request(self.url + path, method, body, self.token) as answer:
            return json.loads(answer.read() or 'null')

    def delete(self, path):
        self(path, 'DELETE')

    def create(self, kind, **fields):
        return self(kind.replace('_', '-') + 's', 'POST', {kind: fields})[kind]

    def network(self, name):
        return self('networks?name=' + name)['networks'][0]

    def status(self, port):
        return self('ports/' + port['id'])['port']['status']
