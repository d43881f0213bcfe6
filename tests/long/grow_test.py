#!/usr/bin/env tests/python
"""Goal: a cluster of one drive grows to three machines with an SSD and a hard disk each, under load and by the commands
of docs/operations/grow.md. Then everything is read with each machine off in turn."""
import concurrent.futures
import contextlib
import json
import re
import subprocess
import threading
from pathlib import Path

from testkit.cloud import TOP, Client, Report, check, md5, payload, until, until_seen
from testkit.hosts import BASE, DRIVE_MIB, ROOM, address, enclose
from testkit.rack import Rack, mount_drive
from testkit.rack_data import MIB, cinder, fill_volume, read_back, read_volume

MOVE_S = 240
IMAGE = payload('image', 2 * MIB)


def follow(machine, step):
    section = Path(TOP, 'docs/operations/grow.md').read_text().split('\n## ')[step]
    commands = re.findall(r'^ringstack (.*)', section, re.M)
    check(commands, section)
    for command in commands:
        machine.command(*command.split())


def call(machine, rank, method, path, body=None, kind='application/json'):
    with contextlib.closing(machine.client()) as swift, contextlib.closing(Client(BASE)) as client:
        client.host, client.port = machine.address, BASE + rank
        status, _, answer = client.raw(method, path, json.dumps(body) if isinstance(body, dict) else body,
                                       {'X-Auth-Token': swift.token, 'Content-Type': kind})
    check(status < 300, '%s %s: %d %r' % (method, path, status, answer))
    return answer


def glance(machine, method, path, *body):
    return call(machine, 2, method, '/v2' + path, *body)


def write(machine, sums, stop):
    """A write that meets a ring change may get 503. Only acknowledged ones must last."""
    with contextlib.closing(machine.client()) as client:
        while not stop.wait(0.5):
            path = '/old/load%d' % len(sums)
            body = payload(path, (100, 40000)[len(sums) % 2])
            status = client.call('PUT', path, body)[0]
            check(status in (201, 503), status)
            if status == 201:
                sums[path] = md5(body)


def fixes(machine):
    return ' '.join(finding['fix'] for finding in machine.health()['checks'] if finding['name'] == 'single_copy')


def hosts_tolerated(machine):
    return machine.status()['policies'][1]['tolerates']['hosts']


def settle(machine):
    until_seen('the rings settle',
               lambda: [ring['moving'] + ring['moves_later'] for ring in machine.status('ring')['rings']],
               lambda seen: not any(seen), MOVE_S, pause=2)


def grow(report, rack, later):
    a = rack.machines[0]
    with report.test('machines__alone_make_nothing_safe', essential=True):
        check(not fixes(a))
        a.drives.append(a.drive(1))
        mount_drive(a.drives[1], DRIVE_MIB, False)
        a.command('cluster', 'add-drive', a.drives[1], '--drive-class', 'hdd')
        for machine in later:
            rack.join(machine)
        follow(a, 1)
        check('raise-metadata ec-4-2' in fixes(a), a.health())
        check(hosts_tolerated(a) == 0)
        check('raise-metadata' in a.command('cluster', 'migrate', 'ec-4-2', '--from', 'replicated-1', status=1).stderr)
    with report.test('raise_metadata__gives_five_replicas', essential=True):
        follow(later[0], 2)
        settle(a)
        check({ring['name']: ring['replicas'] for ring in a.status('ring')['rings']}['index-1'] == 5)
        check(fixes(a).startswith('ringstack cluster set-default ec-4-2'), a.health())
    with report.test('buckets__follow', essential=True):
        follow(a, 3)
        until_seen('the migrations end', lambda: json.loads(a.command('cluster', 'migrations', '--json').stdout),
                   lambda seen: not seen['migrations'], MOVE_S, pause=2)
        check(not fixes(a))
        with contextlib.closing(later[1].client()) as client:
            check(client.call('PUT', '/new')[0] == 201)
            check([client.call('HEAD', path)[1]['x-storage-policy'] for path in ('/old', '/new')] == ['ec-4-2'] * 2)


def run(report, rack, later):
    a = rack.machines[0]

    def await_volume(volume):
        until('the volume is ready', lambda: cinder(a, 'GET', '/volumes/' + volume)['volume']['status'] == 'available')
    with contextlib.closing(a.client()) as client:
        check(client.call('PUT', '/old')[0] == client.call('PUT', '/old/large', IMAGE)[0] == 201)
        check(client.call('PUT', '/old/copy', b'', {'X-Copy-From': '/old/large'})[0] == 201)
    sums = {'/old/large': md5(IMAGE), '/old/copy': md5(IMAGE)}
    volume = cinder(a, 'POST', '/volumes', {'volume': {'size': 1}})['volume']['id']
    await_volume(volume)
    disk, blocks = fill_volume(a, volume)
    Path(ROOM, 'raw').write_bytes(IMAGE)
    subprocess.run(['qemu-img', 'convert', '-f', 'raw', '-O', 'qcow2', 'raw', 'qcow2'], cwd=ROOM, check=True)
    packed = Path(ROOM, 'qcow2').read_bytes()
    image = json.loads(glance(a, 'POST', '/images', {'disk_format': 'qcow2', 'container_format': 'bare'}))['id']
    glance(a, 'PUT', f'/images/{image}/file', packed, 'application/octet-stream')

    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        load = pool.submit(write, a, sums, stop)
        try:
            grow(report, rack, later)
        finally:
            stop.set()
        load.result()
    with report.test('a_clone__has_the_policy_of_its_source'):
        copy = cinder(a, 'POST', '/volumes', {'volume': {'size': 1, 'source_volid': volume}})['volume']['id']
        await_volume(copy)
        check(cinder(a, 'GET', '/volumes/' + copy)['volume']['os-vol-host-attr:host'].endswith('#replicated-1'))
    with report.test('volumes_and_images__move', essential=True), disk:
        safe = {'name': 'safe', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
        cinder(a, 'POST', '/types', {'volume_type': safe})
        retype = {'os-retype': {'new_type': 'safe', 'migration_policy': 'on-demand'}}
        call(a, 3, 'POST', f'/v3/volumes/{volume}/action', retype)
        await_volume(volume)
        glance(a, 'POST', f'/images/{image}/import', {'method': {'name': 'copy-image'}, 'stores': ['ec-4-2']})
        until('the image is copied', lambda: 'ec-4-2' in json.loads(glance(a, 'GET', '/images/' + image))['stores'])
        glance(a, 'DELETE', '/stores/replicated-1/' + image)
        clone = cinder(a, 'POST', '/volumes', {'volume': {'size': 1, 'imageRef': image}})['volume']['id']
        await_volume(clone)
        until('a host may fail', lambda: hosts_tolerated(a) == 1)
    for off in rack.machines:
        with report.test('everything__is_read_without_machine_%d' % off.node, essential=True):
            reader = rack.others(off)[0]
            off.kill()
            read_back(reader, sums)
            with contextlib.closing(reader.client()) as client:
                check(client.listing('') == ['new', 'old'])
                check({'/old/' + name for name in client.listing('old')} >= set(sums))
            read_volume(reader, volume, blocks)
            check(glance(reader, 'GET', f'/images/{image}/file') == packed)
            read_volume(reader, clone, {0: IMAGE})
            off.start()
            rack.in_service()


def main():
    enclose()
    report = Report()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    rack = Rack(drives=[1, 2, 2], policies='replicated-1', classes=('ssd', 'hdd'), settings=settings, logs='grow')
    rack.machines, later = rack.machines[:1], rack.machines[1:]
    with rack:
        run(report, rack, later)
    report.exit()


if __name__ == '__main__':
    main()
