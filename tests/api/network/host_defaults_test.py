#!/usr/bin/env tests/python
"""What compute hosts derive from their machines: name servers for guests, and unlike processors."""
import json
import re
import subprocess
from pathlib import Path

from testkit.cases import require
from testkit.cloud import Report, check, until_seen
from testkit.failover_lab import EXTERNAL
from testkit.guest_net import usable
from testkit.name_servers import check_office_names
from testkit.network_lab import NetworkHost, Switch
from testkit.packet_lab import Firewall, PacketLab, Routed

WORLD = '198.51.100.7'
QUESTION = b'\0\7\1\0\0\1' + bytes(6) + b'\3tcp\4test\0\0\1\0\1'
report = Report()


def seeing(mock, path):
    """A command prefix. Only /run/netns stays shared with the test."""
    return ['unshare', '--mount', '--propagation=unchanged', 'sh', '-ec',
            f'mount --make-private "$(findmnt -fno TARGET -T "$(realpath {path})")"; '
            f'mount --bind "$0" {path}; exec "$@"', str(mock)]


def test_join(site, token, one, two):
    def join(machine, edits, *options):
        info, mock, inside = Path('/proc/cpuinfo').read_text(), Path(site.dir, 'cpuinfo'), machine.inside
        for field, value in edits.items():
            info = re.sub(f'(?m)^{field}\t.*', f'{field}\t: {value}', info)
        mock.write_text(info)
        machine.inside = inside + seeing(mock, '/proc/cpuinfo')
        done = machine.cluster('join', token, '--roles', 'compute', *options)
        machine.inside = inside
        check(done.returncode == 0, done.stderr)
        machine.host = json.loads(done.stdout)['host_name']
        return done.stderr

    older = {'model name': 'Older', 'flags': 'sse'}
    with report.test('join warns of processors that prevent live migration', essential=True):
        check('migrate' not in join(two, {}))
        check(re.search(f'host {one.host} .* from that host to this one.*cpu-model', join(NetworkHost(site, 3), older)))
        check('vendors differ' in join(NetworkHost(site, 4), older | {'vendor_id': 'Other'}))
        check('migrate' not in join(NetworkHost(site, 5), older, '--virt-type', 'qemu'))


def test_names(lab, resolv):
    stub = lab.site.enter_context(subprocess.Popen(lab.one.inside + [
        '/usr/sbin/dnsmasq', '-k', '--conf-file=/dev/null', '--pid-file', '--no-resolv', '--no-hosts',
        '--bind-interfaces', '--listen-address=127.0.0.53', '--address=/test/' + WORLD]))
    lab.site.callback(stub.terminate)
    net = Routed(lab, external=False)
    guest = net.a

    def expect(wanted):
        command = 'timeout', '1', 'busybox', 'nslookup', '-type=a', 'mirror.test', guest.lease['dns']
        until_seen(wanted, lambda: guest(*command).stdout, lambda said: wanted in said, 30)

    with report.test('a network without a way out resolves no outside name'):
        expect('REFUSED')
    with report.test("with a gateway on another host, the same lease reaches the host's stub, by UDP and TCP"):
        net.set_snat(True)
        expect(WORLD)
        with lab.socket(guest) as tcp, tcp.makefile('rb') as answers:
            tcp.settimeout(10)
            tcp.connect((guest.lease['dns'], 53))
            for _ in range(2):
                tcp.sendall(len(QUESTION).to_bytes(2, 'big') + QUESTION)
                answer = answers.read(int.from_bytes(answers.read(2), 'big'))
                check('.'.join(map(str, answer[-4:])) == WORLD, answer)
    with report.test('changes of resolv.conf apply, and a dead name server is passed over'):
        resolv.write_text('nameserver 127.0.0.54\n')
        expect('SERVFAIL')
        resolv.write_text('nameserver junk\nnameserver 127.0.0.54\nnameserver 127.0.0.53\n')
        expect(WORLD)
    with report.test('the order of resolv.conf holds after a SERVFAIL, and a dead zone starves no other name'):
        check_office_names(lab.site, lab.one, guest, resolv)
    with report.test('a firewall, a router that is down and the loss of the gateway each end that'):
        wall = Firewall(lab, guest)
        expect('REFUSED')
        wall.change(ports=[])
        expect(WORLD)
        for up, wanted in (False, 'REFUSED'), (True, WORLD):
            lab.update('routers', 'router', net.router, admin_state_up=up)
            expect(wanted)
        lab.update('routers', 'router', net.router, external_gateway_info={})
        expect('REFUSED')
    with report.test("a restarted node serves the network's running dnsmasq"):
        net.set_snat(True)
        expect(WORLD)
        check(lab.one.process.stop() == 0)
        lab.one.process.start()
        expect(WORLD)
    with report.test('an isolated sibling subnet ends the relay'):
        sibling = lab.neutron.create('subnet', network_id=guest.port['network_id'], ip_version=4, cidr='10.6.0.0/24')
        expect('REFUSED')
        lab.neutron(f'routers/{net.router["id"]}/add_router_interface', 'PUT', {'subnet_id': sibling['id']})
        expect(WORLD)
    with report.test('so do an IPv6 name server on the external subnet, and a router without SNAT'):
        external = {'id': lab.neutron.network('public')['subnets'][0]}
        for servers, wanted in (['2001:db8::53'], 'REFUSED'), ([], WORLD):
            lab.update('subnets', 'subnet', external, dns_nameservers=servers)
            expect(wanted)
        for snat, wanted in (False, 'REFUSED'), (True, WORLD):
            net.set_snat(snat)
            expect(wanted)
    with report.test("an external network that ends at the router's host is no way out"):
        check(lab.two.process.stop() == 0)
        config = Path(lab.two.config)
        config.write_text(re.sub('(?m)^external-interface.*', '', config.read_text()))
        lab.two.process.start()
        lab.move(net.router, lab.two)
        expect('REFUSED')


def everything(site):
    resolv = Path(site.dir, 'resolv.conf')
    resolv.write_text('nameserver 127.0.0.53\n')
    one, two = NetworkHost(site, 1), NetworkHost(site, 2)
    token = one.form('init', '--etcd', 'none', '--roles', 'control storage proxy compute', *EXTERNAL,
                     *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    one.start(before=seeing(resolv, '/etc/resolv.conf'))
    test_join(site, token, one, two)
    two.start(before=seeing(resolv, '/etc/resolv.conf'))
    lab = PacketLab(site, (one, two))
    test_names(lab, resolv)


require(report, 'defaults of hosts', usable())
with Switch() as made:
    everything(made)
report.exit()
