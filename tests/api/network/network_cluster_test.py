#!/usr/bin/env tests/python
"""Compute hosts formed by `cluster init` and `join` alone, and what they repair when their kernel state is changed."""
import os
import re
import signal
import subprocess

from testkit.cloud import Report, check, until
from testkit.failover_lab import move_router
from testkit.guest_net import Guest, run, usable
from testkit.network_lab import NetworkHost, Neutron, Switch, namespaces, sh

report = Report()
INIT = ['init', '--etcd', 'none', '--roles', 'control storage proxy compute']
CIDR = ['--external-cidr', '192.0.2.0/24']
REPAIRS = 'ringstack_network_repairs_total'


def refused(machine, args, why):
    done = machine.cluster(*args)
    check(done.returncode != 0 and why in done.stderr and not os.path.exists(machine.config), (args, done.stderr))


def form(site):
    """The first has a spare interface, the second a bridge, the third the configuration of release 0.1.0."""
    one, two, old = NetworkHost(site, 1, 9000), NetworkHost(site, 2), NetworkHost(site, 3, 9000)
    sh(two.space, 'ip link set eth1 name wire; ip link add eth1 up type bridge; ip link set wire master eth1 up; '
                  'ip addr add 192.0.2.2/24 dev eth1')
    with report.test('bad_options_are_refused'):
        for args, why in ((['--mtu', '9100'], 'has 9000'), (['--external-interface', 'eth7'], 'no interface'),
                          (['--external-interface', 'eth0'], 'would stop working'),
                          (['--tunnel-address', '10.9.0.77'], 'not an IP address of this machine'),
                          (['--external-cidr', '192.0.2.1/24'], 'IPv4 subnet'), (['--cpu-model', 'a\nb'], 'cpu-model'),
                          (['--external-gateway', '192.0.2.1'], 'require --external-cidr'),
                          (CIDR + ['--external-gateway', '192.0.3.1'], 'not a host address'),
                          (CIDR + ['--external-range', '192.0.2.9'], 'FIRST-LAST'),
                          (CIDR + ['--external-range', '192.0.2.1-192.0.2.9'], 'include the gateway'),
                          (['--roles', 'control', '--virt-type', 'kvm'], 'requires the compute role')):
            refused(one, INIT + args, why)
    token = one.form(*INIT, *CIDR, '--mtu', '9000', '--external-interface', 'eth1', '--external-gateway', '192.0.2.254',
                     '--external-range', '192.0.2.100-192.0.2.150', '--cpu-model', 'Nehalem',
                     *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    one.start()
    join = ['join', token, '--roles', 'compute']
    with report.test('a_host_that_does_not_fit_is_refused'):
        refused(two, join, 'MTU is 9000')
        refused(old, join + ['--host-name', one.host], 'already has the host name')
    sh(two.space, 'ip link set eth0 mtu 9000')
    two.form(*join)
    old.form(*join)
    with open(old.config) as f:
        config = f.read()
    with report.test('settings_are_inherited_and_names_unique'):
        check('cpu-model = Nehalem' in config and 'external-interface = eth1' in config, config)
        check(len({one.host, two.host, old.host}) == 3)
    with open(old.config, 'w') as f:
        f.write(re.sub(r'(own-namespace|external-interface|cpu-model) = .*', '', config)
                .replace('[self]', '[self]\nkeep-guests = false'))
    # Its DHCP and router namespaces have the same names as those of any such node: it gets its own /run/netns.
    old.start(before=['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs none /run/netns && exec "$@"', 'sh'])
    two.start()
    return one, two, old


def state(space):
    text = sh(space, 'nft -s list ruleset; ip -4 -br addr; ip route; bridge fdb | grep dst || true; '
                     'ip -o link | grep -o "mtu [0-9]*\\|master [^ ]*"; cat /proc/sys/net/ipv4/ip_forward; '
                     'tc qdisc | grep -o "tbf\\|ingress" || true')
    text = re.sub(r'(?ms)^table bridge rs_gate .*?^}', '', text)   # It changes with each renewal of the lease.
    return sorted(re.sub(r'@\w+ +|linkdown', '', text).split())


def repairs(machine, space, *damages):
    for damage in damages:
        with report.test('restored: ' + re.sub(r'-[0-9a-f-]{11}', '', damage)):
            before, count = state(space), machine.metric(REPAIRS)
            sh(space, damage)
            until('not counted', lambda: machine.metric(REPAIRS) > count, 30)
            until('not restored', lambda: state(space) == before, 30)


def reachable(address):
    return run('ping', '-c1', '-W0.3', address).returncode == 0


def everything(site):
    one, two, old = machines = form(site)
    neutron = Neutron(one)
    public, network = neutron.network('public'), neutron.create('network', name='lab')
    subnet = neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.9.0.0/24',
                            gateway_ip='10.9.0.99', allocation_pools=[{'start': '10.9.0.100', 'end': '10.9.0.200'}])
    a, b, c = (site.guest(neutron, machine, network) for machine in machines)
    with report.test('jumbo_frames_cross_hosts'):
        check((network['mtu'], a.lease['mtu'], public['mtu']) == (8950, '8950', 1500), (network, public))
        for to in (b, c):
            until('no answer', lambda: a('ping', '-c1', '-W1', '-Mdo', '-s8922', to.ip).returncode == 0, 30)
    with report.test('no_host_answers_arp_in_a_tenant_network'):
        a('sh', '-c', ''.join(f'ping -c1 -W1 {m.ip} & ' for m in machines) + 'wait')
        known = re.findall(r'(\S+) dev eth0 lladdr', a('ip', 'neigh').stdout)
        check(b.ip in known and not {m.ip for m in machines} & set(known), known)
        check(sh(one.space, 'nft list tables; ip link show type bridge') == f'table inet {one.taps()}-tunnels\n')

    router = neutron.create('router')
    move_router(neutron, router, old)
    neutron(f'routers/{router["id"]}', 'PUT', {'router': {'external_gateway_info': {'network_id': public['id']}}})
    neutron(f'routers/{router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet['id']})
    neutron.create('security_group_rule', security_group_id=c.port['security_groups'][0], direction='ingress')
    ip = neutron.create('floatingip', floating_network_id=public['id'], port_id=c.port['id'])['floating_ip_address']
    with report.test('floating_ip_by_interface_and_by_bridge'):
        check(100 <= int(ip.split('.')[3]) <= 150, ip)
        until('the router stayed on a host without the external network', lambda: reachable(ip), 30)
        for machine, other in ((two, one), (one, two)):
            move_router(neutron, router, machine)
            until(machine.host, lambda: not namespaces(other.taps() + '-router') and reachable(ip), 30)
            check(reachable('192.0.2.2'), 'the bridge lost its own address')
    with report.test('own_and_unrelated_changes_are_no_repairs'):
        options = [{'opt_name': 'domain-name', 'opt_value': 'own.test'}]
        neutron('ports/' + c.port['id'], 'PUT', {'port': {'extra_dhcp_opts': options}})
        until('no DHCP option', lambda: c.dhcp().get('domain') == 'own.test', 30)
        sh(old.space, 'nft add table ip other; ip link add other type vxlan id 7 dstport 4790; '
                      'bridge fdb add 02:00:00:00:00:07 dev other dst 10.9.0.7')
        site.guest(neutron, old, network)
        check('10.9.0.7' in sh(old.space, 'bridge fdb; nft delete table ip other'))
        for machine in machines:
            check(not machine.logged('network.repaired'), machine.logged('network.repaired'))

    short, tap = network['id'][:11], 'rst-' + a.port['id'][:11]
    policy = neutron('qos/policies', 'POST', {'policy': {'name': 'slow'}})['policy']['id']
    neutron(f'qos/policies/{policy}/bandwidth_limit_rules', 'POST',
            {'bandwidth_limit_rule': {'max_kbps': 90000, 'direction': 'ingress'}})
    neutron('ports/' + a.port['id'], 'PUT', {'port': {'qos_policy_id': policy}})
    until('no bandwidth limit', lambda: 'tbf' in state(one.taps()), 30)
    routing, dhcp = f'{one.taps()}-router-{router["id"]}', f'{one.taps()}-dhcp-{network["id"]}'
    repairs(old, old.space, 'nft flush ruleset', 'nft insert rule bridge rs to accept',
            'nft add table bridge rs "{ flags dormant; }"', f'ip link del rsx-{short}')
    repairs(one, one.taps(), 'nft flush chain inet rs state', f'ip link del rsb-{short}', f'ip link del rsd-{short}',
            f'bridge fdb del {b.mac} dev rsx-{short} self', f'ip link set {tap} nomaster',
            f'tc qdisc del dev {tap} root', f'ip link del rsm-{public["id"][:11]}')
    repairs(one, routing, 'nft delete table ip rs', 'ip route flush table main', 'ip -4 addr flush scope global',
            'echo 0 > /proc/sys/net/ipv4/ip_forward')
    with report.test('the_gate_comes_back_after_the_flush'):
        until('no gate', lambda: '@tickets accept' in sh(old.space, 'nft list ruleset'), 30)
    with report.test('dnsmasq_and_namespaces_come_back'):
        check(a.dhcp(10), 'no DHCP on the new link')
        with open(f'{one.data}/network/{dhcp}/pid') as f:
            pid = int(f.read())
        for name in (routing, one.taps()):
            # ip fails if the node restores the name between ip's unmount and its unlink. The log proves the loss.
            run('ip', 'netns', 'del', name)
        os.kill(pid, signal.SIGKILL)
        until('not logged', lambda: one.logged('what=dnsmasq') and len(one.logged('what=namespace')) == 2, 30)
        check(a.dhcp(10))
        until('no traffic after the repairs', lambda: a.ping(b.ip) and reachable(ip), 30)
    with report.test('a_port_without_its_uplink_is_down'):
        gateway, = neutron('ports?device_owner=network:router_gateway')['ports']
        for wire, status in (('down', 'DOWN'), ('up', 'ACTIVE')):
            sh(site.switch, 'ip link set o1 ' + wire)
            until(status, lambda: neutron.status(gateway) == status, 30)
    with report.test('a_restart_keeps_the_namespace_even_without_its_name'):
        holder = site.enter_context(subprocess.Popen(['nsenter', '--net=/run/netns/' + two.taps(), 'cat'],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        holder.stdin.write(b'in the place of QEMU\n')
        holder.stdout.readline()
        two.process.stop()
        check(a.ping(b.ip), 'no traffic while the node is stopped')
        for name in namespaces(two.taps()):
            run('ip', 'netns', 'del', name, check=True)
        two.process.start()
        site.guest(neutron, two, network)
        check(b.dhcp(10) and a.ping(b.ip))
    with report.test('a_port_whose_tap_was_deleted_is_down_until_it_is_opened'):
        a.stop()
        sh(one.taps(), 'ip link del ' + tap)
        until('still ACTIVE', lambda: neutron.status(a.port) == 'DOWN', 30)
        site.callback(Guest(a.name, one.taps(), tap, a.mac).stop)
        until('still DOWN', lambda: neutron.status(a.port) == 'ACTIVE', 30)
    for machine in machines if report.failed else ():
        print('# ' + '# '.join(machine.logged('event=network.')))


def main():
    why = usable()
    if why:
        report.skip('network cluster', why)
    else:
        with Switch() as site:
            everything(site)
    report.exit()


if __name__ == '__main__':
    main()
