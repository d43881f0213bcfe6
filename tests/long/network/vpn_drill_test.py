#!/usr/bin/env tests/python
"""A VPN under faults: a dead peer, a daemon that cannot start, an agent killed at many moments, a failover."""
import collections
import os
import select
import signal
import time
from socket import AF_INET, SOCK_DGRAM

from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.failover_lab import set_links
from testkit.guest_net import usable
from testkit.network_lab import Switch, sh
from testkit.packet_lab import PacketLab, Routed
from testkit.vpn_lab import CHARON, CONNECTIONS, PSK, Vpn

report = Report()


def test_dead_peer(lab, net, vpn):
    """a dead peer is noticed, and the tunnel returns with it"""
    vpn.change(dpd={'interval': 1, 'timeout': 3})
    vpn.await_traffic()
    vpn.office.kill()
    vpn.settle('DOWN The peer does not answer')
    vpn.office.start()
    vpn.office.configure(vpn.address)
    vpn.await_traffic()


def test_response_only(lab, net, vpn):
    """a connection that only responds waits for the peer, and one that is switched off carries nothing"""
    vpn.change(admin_state_up=False, initiator='response-only')
    until('the tunnel stays', lambda: 'ESTABLISHED' not in vpn.office.swanctl('--list-sas'), 30)
    check(not vpn.carries())
    vpn.change(admin_state_up=True)
    vpn.settle('DOWN It waits for the peer')
    vpn.office.swanctl('--initiate', '--child', 'lan')
    vpn.await_traffic()
    vpn.change(initiator='bi-directional')


def test_failed_daemon(lab, net, vpn):
    """a daemon that cannot start is ERROR with a reason"""
    obstacle = f'{lab.two.data}/network/vpn-{net.router["id"]}/strongswan.conf.new'
    os.mkdir(obstacle)
    os.kill(vpn.daemons(lab.two)[0], signal.SIGKILL)
    vpn.settle('ERROR strongSwan failed: cannot write its settings')
    check(lab.neutron('vpn/vpnservices')['vpnservices'][0]['status'] == 'ERROR')
    os.rmdir(obstacle)
    vpn.await_traffic()


def test_killed_agent(lab, net, vpn):
    """an agent that is killed while it starts the daemon or changes a tunnel converges"""
    for step, delay in enumerate((0, 0.02, 0.05, 0.1, 0.3, 0.5)):
        if step % 2:
            os.kill(vpn.daemons(lab.two)[0], signal.SIGKILL)
        vpn.change(psk=PSK)
        time.sleep(delay)
        lab.two.process.kill()
        vpn.change(name=str(step))
        lab.two.start()
        vpn.await_traffic()
        check(len(vpn.daemons(lab.two)) == 1, vpn.daemons(lab.two))


def test_same_peer(lab, net, vpn):
    """two connections to one peer work side by side, and a flow that was translated before joins its tunnel"""
    policies = [{key: value for key, value in lab.neutron(f'vpn/{kind}policies')[kind + 'policies'][0].items()
                 if key in ('ike_version', 'auth_algorithm', 'encryption_algorithm', 'pfs')}
                for kind in ('ike', 'ipsec')]
    sh(vpn.office.name, 'ip addr add 10.78.0.1/24 dev lan')
    vpn.office.configure(vpn.address, ours='10.77.0.0/24, 10.78.0.0/24')
    first = vpn.connection
    with lab.socket(vpn.office, AF_INET, SOCK_DGRAM) as server, lab.socket(net.a, AF_INET, SOCK_DGRAM) as client:
        def arrives():
            client.sendto(b'x', ('10.78.0.1', 9))
            return select.select([server], [], [], 0.2)[0]

        server.bind(('10.78.0.1', 9))
        check(not arrives())
        vpn.connect(*policies, 0, '10.78.0.0/24')
        until('the flow stays outside', arrives, 30)
        check(server.recvfrom(1)[1][0] == net.a.ip)
    vpn.await_traffic()
    second, vpn.connection = vpn.connection, first
    vpn.disconnect()
    vpn.connection = second
    until('the deleted connection carries traffic', lambda: not vpn.carries(), 30)
    vpn.await_traffic('10.78.0.1')
    vpn.change(peer_ep_group_id=first['peer_ep_group_id'])
    vpn.await_traffic()


def test_many(lab, net, vpn):
    """a hundred connections to silent peers come and go, and do not disturb a tunnel"""
    association = vpn.office.swanctl('--list-sas').splitlines()[0]
    shared = {key: vpn.connection[key]
              for key in ('vpnservice_id', 'ikepolicy_id', 'ipsecpolicy_id', 'local_ep_group_id')}
    others = []
    for i in range(100):
        group = lab.create('vpn/endpoint-groups', 'endpoint_group', type='cidr',
                           endpoints=[f'10.{100 + i}.{2 * k}.0/24' for k in range(10)])
        others.append(lab.create(*CONNECTIONS, peer_address=f'192.0.2.{151 + i}', peer_id=f'"{{ {i}', psk=PSK + str(i),
                                 peer_ep_group_id=group['id'], **shared))

    def reasons():
        return collections.Counter(c['status_reason'] for c in lab.neutron(CONNECTIONS[0])['ipsec_site_connections'])

    until('their status is wrong', lambda: reasons() == {None: 1, 'The peer does not answer.': 100}, 60)
    for other in others:
        lab.neutron.delete(f'{CONNECTIONS[0]}/{other["id"]}')
    vpn.await_traffic()
    check(association in vpn.office.swanctl('--list-sas'), 'the tunnel was negotiated anew')


def test_failover(lab, net, vpn):
    """the tunnel follows its router when the host is cut off"""
    daemon, = vpn.daemons(lab.two)
    until('no live host', lambda: lab.neutron(f'routers/{net.router["id"]}/l3-agents')['agents'][0]['alive'], 30)
    time.sleep(3)  # Hosts fence only after they have heard each other.
    set_links(lab.two, 'down')
    began = time.monotonic()
    until('the tunnel does not come back', vpn.carries, 30)
    print(f'# traffic resumed after {time.monotonic() - began:.1f} s')
    vpn.settle()
    until('the old host keeps its daemon', lambda: not os.path.exists(f'/proc/{daemon}/ns/net'), 30)


def main():
    require(report, 'vpn', usable() or (not os.path.exists(CHARON) and 'strongSwan is not installed'))
    with Switch() as site:
        lab = PacketLab(site)
        net = Routed(lab)
        vpn = Vpn(lab, net)
        run_each(report, [test_same_peer, test_dead_peer, test_response_only, test_failed_daemon, test_killed_agent,
                          test_many, test_failover], lab, net, vpn)
    report.exit()


if __name__ == '__main__':
    main()
