#!/usr/bin/env tests/python
"""Packets through a VPN: the guest is on one host, the router on another that has only the compute role."""
import os
import signal

from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, sh
from testkit.packet_lab import Firewall, PacketLab, Probe, Routed
from testkit.vpn_lab import CHARON, OFFICE, OFFICE6, PSK, Vpn

report = Report()


def test_traffic(lab, net, vpn):
    """a tunnel carries TCP untranslated, also for a guest with a floating IP"""
    vpn.await_traffic()
    with lab.socket(vpn.office) as server, lab.socket(net.a) as client:
        server.bind((OFFICE, 80))
        server.listen()
        server.settimeout(20)
        client.settimeout(20)
        client.connect((OFFICE, 80))
        accepted, (source, _) = server.accept()
        with accepted:
            check(source == net.a.ip, source)
            accepted.sendall(b'x' * 20000)
        check(client.makefile('rb').read() == b'x' * 20000)
    lab.expect([Probe(vpn.office, net.a.ip, 'udp', 53)], [])
    check(lab.neutron('vpn/vpnservices')['vpnservices'][0]['status'] == 'ACTIVE')
    traced = lab.neutron(f'network-trace?source={net.a.port["id"]}&destination={OFFICE}&port=80')['network_trace']
    check(traced['verdict'] == 'unknown' and 'VPN' in traced['steps'][-1]['reason'], traced)


def test_secret(lab, net, vpn):
    """the key is in no file and no log"""
    found = run('grep', '-rlF', '-Dskip', PSK.split('\n')[0], lab.two.data, lab.two.log, lab.one.data, lab.one.log)
    check(found.stdout == '', found.stdout)


def test_firewall(lab, net, vpn):
    """the router's firewall judges what comes out of a tunnel"""
    wall = Firewall(lab, net.a)
    wall.set('ingress', wall.rule('allow', protocol='tcp', destination_port=22, source_ip_address='10.77.0.0/24'))
    lab.expect([Probe(vpn.office, net.a.ip, 'tcp', 22)], [Probe(vpn.office, net.a.ip, 'tcp', 23)])
    wall.change(ports=[])
    vpn.await_traffic()


def test_wrong_key(lab, net, vpn):
    """a wrong key is DOWN with its reason, and nothing passes in the clear in either direction"""
    net.set_snat(False)   # Else the gateway drops packets for private addresses, with or without a VPN.
    vpn.change(psk='another')
    vpn.settle('DOWN Authentication failed')
    sh(lab.site.switch, f'ip addr add 10.77.0.9/32 dev outer; '
                        f'ip route add 10.5.0.0/16 via {vpn.address} src 10.77.0.9; '
                        f'ip route add {net.floating} dev outer src 10.77.0.9')
    lab.expect([Probe(net.b, '10.77.0.9', 'udp', 9), Probe(None, net.b.ip, 'udp', 9)],
               [Probe(net.a, '10.77.0.9', 'udp', 9), Probe(None, net.a.ip, 'udp', 9),
                Probe(None, net.floating, 'udp', 9)])
    sh(lab.site.switch, 'ip addr del 10.77.0.9/32 dev outer')
    net.set_snat(True)
    vpn.change(psk=PSK)
    vpn.await_traffic()


def test_restart(lab, net, vpn):
    """a tunnel outlives its agent, and a daemon that dies is replaced"""
    daemon, = vpn.daemons(lab.two)
    association = vpn.office.swanctl('--list-sas').splitlines()[0]
    lab.two.process.kill()
    until('the tunnel needs its agent', vpn.carries, 30)
    vpn.change(name='renamed')
    lab.two.start()
    vpn.await_traffic()
    check(vpn.daemons(lab.two) == [daemon], 'the daemon was not taken over')
    check(association in vpn.office.swanctl('--list-sas'), 'the tunnel was negotiated anew')
    os.kill(daemon, signal.SIGKILL)
    until('no new daemon', lambda: vpn.daemons(lab.two) not in ([], [daemon]), 30)
    vpn.await_traffic()


def test_ikev1(lab, net, vpn):
    """Neutron's default policies (IKEv1) carry IPv6, and the daemon goes with the last connection"""
    vpn.disconnect()
    vpn.office.configure(vpn.address, 1, 'aes128-sha1-modp1536', 'aes128-sha1-modp1536', 'fd77::/64', 'fd00:1::/64')
    vpn.connect({}, {}, 1, 'fd77::/64')
    vpn.await_traffic(OFFICE6)
    vpn.disconnect()
    until('the daemon or its files stay', lambda: not vpn.daemons(lab.two) and not any(
                                   name.startswith('vpn-') for name in os.listdir(lab.two.data + '/network')), 30)


def main():
    require(report, 'vpn', usable() or (not os.path.exists(CHARON) and 'strongSwan is not installed'))
    with Switch() as site:
        lab = PacketLab(site)
        net = Routed(lab)
        vpn = Vpn(lab, net)
        run_each(report, [test_traffic, test_secret, test_firewall, test_wrong_key, test_restart, test_ikev1], lab, net,
                 vpn)
    report.exit()


if __name__ == '__main__':
    main()
