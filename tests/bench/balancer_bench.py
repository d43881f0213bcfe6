#!/usr/bin/env tests/python
"""A load balancer's start-up time, idle memory and request rate. See README.md.

    ROUNDS=20 tools/isolate tests/bench/balancer_bench.py

wrk, a member and a hand-configured HAProxy each have a namespace on the bridge of the load balancer's network.
Prints one JSON line, and fails at 2 s to serve, at 20 MiB when idle, or below 90% of the rate."""
import json
import os
import re
import statistics
import subprocess
import sys
import time
from pathlib import Path

from testkit.balancer_lab import Client, Octavia, listener
from testkit.cloud import until
from testkit.failover_lab import form
from testkit.guest_net import run
from testkit.network_lab import BridgePeer, Switch
from testkit.packet_lab import PacketLab

ROUNDS, BALANCERS = int(os.environ.get('ROUNDS', 20)), 10
CLIENT, MEMBER, BY_HAND = '10.5.0.201', '10.5.0.202', '10.5.0.203'
DEFAULTS = 'defaults\n mode http\n timeout connect 5s\n timeout client 50s\n timeout server 50s\n'
MEMBER_CONFIG = f'''global\n nbthread 1\n{DEFAULTS}
frontend member
 bind :80
 http-request return status 200 content-type text/plain string ok
'''
BY_HAND_CONFIG = f'''{DEFAULTS}
listen web
 bind :80
 balance roundrobin
 option httpchk
 server member {MEMBER}:80 check inter 5s
'''


class Peer(BridgePeer):
    def __init__(self, site, space, bridge, address, config=None):
        super().__init__(site, space, bridge, address)
        if config:
            path = Path(site.dir, self.name)
            path.write_text(config)
            haproxy = subprocess.Popen(['ip', 'netns', 'exec', self.name, 'haproxy', '-db', '-f', path],
                                       start_new_session=True)   # Like the agent's, for the scheduler's autogroups.
            site.callback(haproxy.wait)
            site.callback(haproxy.kill)


def resident_mib(pid):
    return int(re.search(r'VmRSS:\s*(\d+)', Path(f'/proc/{pid}/status').read_text())[1]) / 1024


def start(lab, peer, subnet, certificate):
    """(the load balancer, seconds from its request to its first response)"""
    began = time.monotonic()
    monitor = {'type': 'HTTP', 'delay': 5, 'timeout': 5, 'max_retries_down': 3}
    members = [{'address': MEMBER, 'protocol_port': 80}]
    made = Octavia(lab.neutron)('loadbalancers', 'POST', {'loadbalancer': {'vip_subnet_id': subnet, 'listeners': [
        listener('HTTP', 80, members, monitor=monitor),
        listener('TERMINATED_HTTPS', 443, members, 'HTTP', default_tls_container_ref=certificate)]}})['loadbalancer']
    client = Client(lab, made['vip_address'], peer)
    until('it does not serve', lambda: client.get(seconds=0.1) == 'ok', 30)
    return made, time.monotonic() - began


def rate(peer, address, *options):
    out = run('ip', 'netns', 'exec', peer.name, 'wrk', '-t1', '-c32', '-d1s', *options, f'http://{address}/').stdout
    assert 'Non-2xx' not in out and 'Socket errors' not in out, out
    return float(re.search(r'Requests/sec:\s*(\S+)', out)[1])


def compare(peer, vip, *options):
    rates = {vip: [], BY_HAND: []}
    for number in range(ROUNDS):
        for address in (vip, BY_HAND)[::1 if number % 2 else -1]:
            rates[address].append(rate(peer, address, *options))
    quartiles = statistics.quantiles(ours / theirs for ours, theirs in zip(*rates.values()))
    return {'per_s': round(statistics.median(rates[vip])), 'by_hand_per_s': round(statistics.median(rates[BY_HAND])),
            'ratio': round(quartiles[1], 2), 'quartiles': [round(quartiles[0], 2), round(quartiles[2], 2)]}


def main():
    with Switch() as site:
        host, = form(site, 'none', 'control storage proxy compute')
        lab = PacketLab(site, (host, None))
        network, router = lab.neutron.create('network'), lab.neutron.create('router')
        subnet = lab.neutron.create('subnet', network_id=network['id'], ip_version=4, cidr='10.5.0.0/24',
                                    allocation_pools=[{'start': '10.5.0.2', 'end': '10.5.0.200'}])['id']
        port = lab.neutron(f'routers/{router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet})['port_id']
        until('the host does not have the network', lambda: lab.neutron.status({'id': port}) == 'ACTIVE', 30)
        bridge = site, host.taps(), 'rsb-' + network['id'][:11]
        peer = Peer(*bridge, CLIENT)
        for address, config in (MEMBER, MEMBER_CONFIG), (BY_HAND, BY_HAND_CONFIG):
            Peer(*bridge, address, config)
            until('HAProxy does not serve', lambda: Client(lab, address, peer).get() == 'ok', 30)
        certificate = Octavia(lab.neutron).certificate(site.dir, 'web')
        before = resident_mib(host.process.process.pid)
        balancers, seconds = zip(*(start(lab, peer, subnet, certificate) for _ in range(BALANCERS)))
        spaces = [f'{host.taps()}-lb-{each["id"]}' for each in balancers]
        haproxy = max(sum(map(resident_mib, run('ip', 'netns', 'pids', space).stdout.split())) for space in spaces)
        node = (resident_mib(host.process.process.pid) - before) / BALANCERS
        vip = balancers[0]['vip_address']
        rates = {'keep_alive': compare(peer, vip), 'new_connections': compare(peer, vip, '-H', 'Connection: close')}
    print(json.dumps({'serves_s': {'median': round(statistics.median(seconds), 2), 'max': round(max(seconds), 2)},
                      'idle_mib': {'haproxy': round(haproxy, 1), 'node': round(node, 1)}, **rates,
                      'load_average': round(os.getloadavg()[0], 1)}))
    sys.exit(max(seconds) >= 2 or haproxy + node >= 20 or any(each['ratio'] < 0.9 for each in rates.values()))


if __name__ == '__main__':
    main()
