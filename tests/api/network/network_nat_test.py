#!/usr/bin/env tests/python
"""`ringstack dev --nat` on a machine in a namespace, with a mock upstream and a mock resolver on its loopback."""
import socket
import subprocess
from pathlib import Path

from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.guest_net import run, usable
from testkit.name_servers import check_office_names
from testkit.network_lab import BASE, NetworkHost, Neutron, Switch, sh

report = Report()
UPSTREAM = '10.9.0.254'
FIREWALL = """nft 'flush ruleset
add table ip filter
add chain ip filter FORWARD { type filter hook forward priority 0; policy drop; }
add table inet host
add chain inet host input { type filter hook input priority 0; policy drop; iifname { lo, eth0 } accept; }'"""


def state(machine):
    return sh(machine.space, 'nft list ruleset; ss -Hlun; cd /proc/sys/net/ipv4; '
                             'grep . ip_forward conf/default/forwarding conf/eth?/forwarding')


def resolves(guest):
    return UPSTREAM in guest('timeout', '1', 'busybox', 'nslookup', '-type=a', 'mirror.test', guest.lease['dns']).stdout


def everything(site):
    machine = NetworkHost(site, 1)
    resolver = site.enter_context(subprocess.Popen(machine.inside + [
        '/usr/sbin/dnsmasq', '-k', '--conf-file=/dev/null', '--pid-file', '--no-resolv', '--bind-interfaces',
        '--listen-address=127.0.0.53', '--address=/mirror.test/' + UPSTREAM]))
    site.callback(resolver.terminate)
    with open(site.dir + '/resolv.conf', 'w') as f:
        f.write('# stub\nnameserver 127.0.0.53\n')
    sh(machine.space, FIREWALL)
    until('no mock resolver', lambda: '127.0.0.53' in state(machine), 30)
    before = state(machine)
    # Only /run/netns stays shared with the test, so the mock resolv.conf is the cloud's alone.
    own_resolver = ['unshare', '--mount', '--propagation=unchanged', 'sh', '-ec',
                    'mount --make-private "$(findmnt -fno TARGET -T "$(realpath /etc/resolv.conf)")"; '
                    'mount --bind "$0" /etc/resolv.conf; exec "$@"', f.name]
    machine.start('dev', '--nat', '--plain-http', '--data', machine.data, '--listen', machine.ip,
                  '--port-base', str(BASE),
                  before=own_resolver)
    neutron = Neutron(machine)
    guest = site.guest(neutron, machine, neutron.network('private'))
    with report.test('guests_reach_upstream_as_the_machine'), socket.create_server((UPSTREAM, 8080)) as server:
        until('no answer', lambda: guest.ping(UPSTREAM, wait=1), 30)
        guest('busybox', 'nc', '-w', '5', UPSTREAM, '8080', '-e', 'true')
        server.settimeout(10)
        check(server.accept()[1][0] == machine.ip)
    with report.test('names_are_resolved_by_a_loopback_resolver'):
        until('no answer', lambda: resolves(guest), 30)
    with report.test('names_follow_the_order_of_resolv_conf_beside_a_dead_zone'):
        check_office_names(site, machine, guest, Path(f.name))
    with report.test('the_machine_forwards_for_nobody_else'):
        behind = site.namespace('behind')
        sh(machine.space, f'nft flush ruleset; ip link add lan up type veth peer lan netns {behind}; '
                          'ip addr add 10.8.0.1/24 dev lan')
        sh(behind, 'ip link set lan up; ip addr add 10.8.0.2/24 dev lan; ip route add default via 10.8.0.1')
        sh(site.switch, 'ip route add 10.8.0.0/24 via ' + machine.ip)
        until('a new interface is not used', lambda: guest.ping('10.8.0.2', wait=1), 30)
        check(run('ping', '-c1', '-W0.5', '10.8.0.2').returncode != 0)
    with report.test('it_survives_a_firewall_reload'):
        sh(machine.space, FIREWALL)
        until('no answer', lambda: guest.ping(UPSTREAM, wait=1) and resolves(guest), 30)
    with report.test('exit_undoes_it'):
        guest.stop()
        check(machine.process.stop() == 0 and state(machine) == before, state(machine))
    with report.test('the_next_start_cleans_up_after_a_kill'):
        machine.process.start()
        until('no NAT', lambda: state(machine).count('comment') == 4, 30)
        machine.process.kill()
        machine.process.args.remove('--nat')
        machine.process.start()
        until('something is left', lambda: state(machine) == before, 30)
    if report.failed:
        print('# ' + '# '.join(machine.logged('event=network.')))


def main():
    require(report, 'network nat', usable())
    with Switch() as site:
        everything(site)
    report.exit()


if __name__ == '__main__':
    main()
