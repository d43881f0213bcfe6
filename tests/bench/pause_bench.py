#!/usr/bin/env tests/python
"""How long clients pause when one of three machines fails. See docs/design/failover.md.

    tools/isolate tests/bench/pause_bench.py [power-off] [freeze] [isolation]

Each fault hits each machine in turn. A JSON line gives the longest time between two successes of: control-plane
writes, object writes and volume writes through a survivor, and requests to the public address. For an
isolated machine it also has the time until it is unready."""
import concurrent.futures
import contextlib
import json
import os
import sys
import time
from typing import Callable, Iterator

from testkit.cloud import check, until
from testkit.hosts import BASE, address, enclose, run
from testkit.nbd_client import Disk
from testkit.one_cloud import CINDER, NEUTRON, OBJECTS, PUBLIC, await_holder, call, is_ready, isolated
from testkit.rack import RackMachine, Rack

NBD = 9
WARM_S, FAULT_S, GIVE_UP_S, GAP_S = 1, 8, 60, 0.05
PROBE_S = 0.2   # A lost request adds so much to the pause of the public address.


@contextlib.contextmanager
def powered_off(rack: Rack, machine: RackMachine) -> Iterator[None]:
    run('ip', 'link', 'set', machine.link, 'down')   # First, or its kernel would reset the connections.
    machine.kill()
    yield
    run('ip', 'link', 'set', machine.link, 'up')
    machine.start()


@contextlib.contextmanager
def frozen(rack: Rack, machine: RackMachine) -> Iterator[None]:
    machine.freeze()
    yield
    machine.thaw()


FAULTS = {'power-off': powered_off, 'freeze': frozen, 'isolation': isolated}


def longest_pause(request: Callable[[], bool]) -> float:
    last, longest = time.monotonic(), 0.0
    end = last + WARM_S + FAULT_S
    while last < end:
        check(time.monotonic() < last + GIVE_UP_S, 'no success for %d s' % GIVE_UP_S)
        if request():
            longest, last = max(longest, time.monotonic() - last), time.monotonic()
        time.sleep(GAP_S)
    return round(longest, 1)


def leads_etcd(machine: RackMachine) -> bool:
    tls, members = machine.data + '/tls/', machine.status()['control']['where'].split()
    own, = [url for url in members if '/%s:' % machine.address in url]
    status = run('etcdctl', '--endpoints', own, '--cacert', tls + 'ca.pem', '--cert', tls + 'node.pem',
                 '--key', tls + 'node-key.pem', 'endpoint', 'status', env={'PATH': os.environ['PATH']})
    return status.split(', ')[4] == 'true'


def measure(rack: Rack, fault: str, victim: RackMachine, volume: str) -> dict[str, object]:
    survivor = rack.others(victim)[-1]
    host, client = survivor.address, survivor.client()
    made = call(host, NEUTRON, 'POST', '/v2.0/networks', client.token, {'network': {}})[1]
    path = '/v2.0/networks/' + made['network']['id']
    line = {'fault': fault, 'machine': victim.node, 'led_etcd': leads_etcd(victim),
            'had_address': await_holder(rack) is victim}

    def rename() -> bool:
        return call(host, NEUTRON, 'PUT', path, client.token, {'network': {'name': str(time.time())}})[0] == 200

    with Disk(BASE + NBD, volume, host) as disk, concurrent.futures.ThreadPoolExecutor(4) as pool:
        requests = {'control_s': rename,
                    'address_s': lambda: call(PUBLIC, OBJECTS, 'GET', '/healthcheck', timeout=PROBE_S)[0] == 200,
                    'objects_s': lambda: client.call('PUT', '/c/o', bytes(32768))[0] == 201,
                    'volumes_s': lambda: disk.write(0, os.urandom(4096)) is None}
        pauses = {name: pool.submit(longest_pause, request) for name, request in requests.items()}
        time.sleep(WARM_S)
        with FAULTS[fault](rack, victim):
            if fault == 'isolation':
                began = time.monotonic()
                until('it is unready', lambda: not is_ready(victim), GIVE_UP_S, pause=GAP_S)
                line['unready_s'] = round(time.monotonic() - began, 1)
            line.update({name: pause.result() for name, pause in pauses.items()})
    rack.in_service()
    until('all are ready', lambda: all(map(is_ready, rack.machines)))
    return line


def main() -> None:
    if set(sys.argv[1:]) - set(FAULTS):
        sys.exit(__doc__)
    enclose()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    with Rack(policies='replicated-3', settings=settings, init=['--public-address', PUBLIC], logs='pause') as rack:
        client = rack.machines[0].client()
        check(client.call('PUT', '/c')[0] == 201)
        path = '/v3/%s/volumes' % client.path.split('_')[-1]
        volume = call(client.host, CINDER, 'POST', path, client.token, {'volume': {'size': 1}})[1]['volume']['id']
        until('the volume is available',
              lambda: call(client.host, CINDER, 'GET', path + '?status=available', client.token)[1]['volumes'])
        for fault in sys.argv[1:] or FAULTS:
            for victim in rack.machines:
                print(json.dumps(measure(rack, fault, victim, volume)), flush=True)


if __name__ == '__main__':
    main()
