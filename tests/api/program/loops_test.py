#!/usr/bin/env tests/python
"""A process with eight event loops behaves like one with a single loop.

Connections are spread over the loops, so each check asks through more kept connections than there are loops, at once
after a change that went through another."""
import os
import re
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from testkit import cinder
from testkit.cloud import PROGRAM, Client, Cloud, Report, check, payload, until
from testkit.keystone import Session, keystone
from testkit.lab import Lab
from testkit.nbd_client import Disk
from testkit.small_drives import metrics

LOOPS, CONNECTIONS, MIB = 8, 16, 1 << 20
LUKS = {'provider': 'luks', 'control_location': 'front-end', 'cipher': 'aes-xts-plain64', 'key_size': 256}
report = Report()


def metric(base, name):
    return int(re.search(rf'^ringstack_{name} (\d+)', metrics(base), re.M).group(1))


def like(login):
    client = Client(login.base)
    client.token, client.path = login.token, login.path
    return client


def statuses(clients, *request):
    return {client.call(*request)[0] for client in clients}


def changes_count_at_once(cloud):
    first = cloud.client()
    clients = [like(first) for _ in range(CONNECTIONS)]
    check(first.call('PUT', '/c')[0] == 201)

    with report.test('what one connection wrote, all read'):
        for i, client in enumerate(clients):
            data = payload(i, 100 + i * 70000)
            check(client.call('PUT', '/c/o', data)[0] == 201)
            check({other.call('GET', '/c/o')[2] for other in clients} == {data}, i)

    with report.test("an account's quota counts at once"):
        check(statuses(clients, 'PUT', '/c/small', b'12') == {201})
        check(first.call('POST', '', headers={'X-Account-Meta-Quota-Bytes': '1'})[0] == 204)
        check(statuses(clients, 'PUT', '/c/more', b'12') == {413})
        check(first.call('POST', '', headers={'X-Remove-Account-Meta-Quota-Bytes': 'x'})[0] == 204)
        check(statuses(clients, 'PUT', '/c/more', b'12') == {201})

    with report.test('a new token is good at once, and a revoked one is not'):
        for _ in range(5):
            token = clients[0].login().token   # The control loop answers that, on the same connection.
            for client in clients:
                client.token = token
            check(statuses(clients, 'HEAD', '/c') == {204})
            revoke = urllib.request.Request(f'http://127.0.0.1:{cloud.base}/v3/auth/tokens', method='DELETE',
                                            headers={'X-Auth-Token': token, 'X-Subject-Token': token})
            urllib.request.urlopen(revoke).close()
            check(statuses(clients, 'HEAD', '/c') == {401})


def rate_is_shared(cloud):
    """Five a second, and a second of credit. With a rate for each loop, seven times as many would pass."""
    token, login = Session(cloud).token, cloud.client()
    services = keystone(cloud, 'GET', '/services', token=token)[0]['services']
    limit = {'service_id': next(s['id'] for s in services if s['name'] == 'swift'), 'region_id': 'RegionOne',
             'resource_name': 'requests_per_second', 'default_limit': 5}
    keystone(cloud, 'POST', '/registered_limits', {'registered_limits': [limit]}, token)

    def burst():
        with ThreadPoolExecutor(120) as pool:
            return list(pool.map(lambda _: like(login).call('HEAD')[0], range(120)))

    until('the limit is known', lambda: 503 in burst(), 90)
    began = time.monotonic()
    passed = sum(status != 503 for status in burst())
    check(passed <= 5 * (time.monotonic() - began + 1) + 1, passed)


def on_all(job, items):
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(job, items))


def volume_type(api, name, **specs):
    return api.ok(200, 'POST', '/types', {'volume_type': {'name': name, 'extra_specs': specs}})['volume_type']['id']


def volumes(cloud):
    """There are so many that every data loop is likely to have some."""
    api, port = cinder.Api(cloud), cloud.base + 9
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes': -1, 'snapshots': -1}})
    api.ok(200, 'POST', f'/types/{volume_type(api, "secret")}/encryption', {'encryption': LUKS})
    volume_type(api, 'shared', multiattach='<is> True')
    kinds = [{}, {}, {'volume_type': 'secret'}, {'volume_type': 'shared'}] * 4
    ids = [api.volume(**kind)['id'] for kind in kinds]
    content = {volume: payload(n, 2 * MIB) for n, volume in enumerate(ids)}

    def read_all(volume):
        with Disk(port, volume) as disk:
            return disk.read(0, 2 * MIB)

    with report.test('volumes of every kind are written on all loops, and snapshots are taken meanwhile'):
        def write(volume):
            with Disk(port, volume) as disk:
                disk.write(0, content[volume][:MIB])
                snapshot = api.ok(202, 'POST', '/snapshots', {'snapshot': {'volume_id': volume}})['snapshot']['id']
                for at in range(MIB, 2 * MIB, 32768):
                    disk.write(at, content[volume][at:at + 32768])
                api.until('/snapshots/' + snapshot, 'available')
            return snapshot
        snapshots = on_all(write, ids)
        check(on_all(read_all, ids) == list(content.values()))
        copies = [api.volume(snapshot_id=snapshot)['id'] for snapshot in snapshots[:4]]
        check([data[:MIB] for data in on_all(read_all, copies)] == [content[volume][:MIB] for volume in ids[:4]])

    with report.test("clones on different loops read their image's blocks once"):
        image = api.volume()['id']
        with Disk(port, image) as disk:
            disk.write(0, content[ids[0]])
        snapshot = api.snapshot(image)['id']
        clones = [api.volume(snapshot_id=snapshot)['id'] for _ in range(LOOPS)]
        before = metric(cloud.base, 'disk_cache_misses_total')
        check({read_all(clone) for clone in clones} == {content[ids[0]]})
        check(metric(cloud.base, 'disk_cache_misses_total') - before == 2 * MIB // 4096)

    with report.test('a new limit reaches an open connection'):
        limited = volume_type(api, 'limited')
        with Disk(port, api.volume(volume_type='limited')['id']) as disk:
            qos = api.ok(200, 'POST', '/qos-specs', {'qos_specs': {'name': 'slow', 'read_iops_sec': '20'}})['qos_specs']
            api.ok(202, 'GET', f'/qos-specs/{qos["id"]}/associate?vol_type_id={limited}')
            until('reads wait', lambda: all(disk.read(0, 4096) for _ in range(20))
                  and metric(cloud.base, 'nbd_limited_total'))

    with report.test('a stop closes the volumes of all loops, with their clients connected'):
        disks = [Disk(port, volume) for volume in ids]
        on_all(lambda disk: disk.write(0, bytes(4096)), disks)
        check(cloud.process.stop() == 0)
        for disk in disks:
            disk.socket.close()
        cloud.start()
        check(on_all(read_all, ids) == [bytes(4096) + data[4096:] for data in content.values()])
        check(metric(cloud.base, 'disk_recoveries_total') == 0)


def lanes(lab):
    machines = [lab.machine(name, 0, 0) for name in 'abc']
    for machine in machines:
        machine.process.env = {'RINGSTACK_LOOPS': '1' if machine.name == 'c' else '4'}
    lab.form(machines, '--policies', 'ec-4-2', '--etcd', 'none')
    first = lab.client(machines[0])
    clients = [like(first) for _ in range(6)]
    check(first.call('PUT', '/c')[0] == 201)

    def needs_no_relay():
        before = metric(machines[0].base, 'rpc_calls_relayed_total')
        check(statuses(clients, 'PUT', '/c/o', payload(1, 300000)) == {201})
        return metric(machines[0].base, 'rpc_calls_relayed_total') == before

    until('lanes are open', needs_no_relay, 90)
    machines[1].process.kill()
    check({client.call('GET', '/c/o')[2] for client in clients} == {payload(1, 300000)})
    machines[1].process.start()
    until('lanes are open again', needs_no_relay, 90)
    check([machine.process.stop() for machine in reversed(machines)] == [0, 0, 0])


def main():
    with Cloud('--no-compute', '--loops', str(LOOPS)) as cloud:
        changes_count_at_once(cloud)
        with report.test('calls pass between the loops'):
            check(metric(cloud.base, 'process_loops') == LOOPS)
            check(metric(cloud.base, 'rpc_calls_between_loops_total') > 0)
            check(metric(cloud.base, 'devices_in_service') == 6)
        volumes(cloud)
        with report.test('all loops keep one rate'):
            rate_is_shared(cloud)
        with report.test('a wrong number of loops is refused by name'):
            done = subprocess.run([PROGRAM, 'dev', '--data', cloud.data + '2'], text=True, capture_output=True,
                                  env=os.environ | {'RINGSTACK_LOOPS': '65'})
            check(done.returncode == 1 and 'RINGSTACK_LOOPS must be a number from 1 to 64' in done.stderr, done)
    with Lab() as lab, report.test('nodes with different numbers of loops talk by lanes, also after a restart'):
        lanes(lab)
    report.exit()


main()
