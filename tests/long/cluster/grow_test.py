#!/usr/bin/env tests/python
"""Goal: a cluster of one drive grows to three machines with an SSD and a hard disk each, under load and by the commands
of docs/operations/storage-policies.md. The first policy is removed, and everything is read with each machine off
in turn."""
import concurrent.futures
import contextlib
import re
import threading
from pathlib import Path

from testkit import pages
from testkit.cloud import TOP, Report, check, md5, payload, until_seen
from testkit.hosts import DRIVE_MIB, address, enclose
from testkit.rack import Rack, mount_drive
from testkit.rack_data import MIB, cinder
from testkit.rack_holdings import Holdings, create, removals

MOVE_S = 240
# The cluster adds the policy for maps, because the volumes' new policy also uses the hard disks.
POLICIES_AT_END = {'ec-4-2', 'ec-1-2-maps'}


def follow(machine, step):
    steps = pages.section(Path(TOP, 'docs/operations/storage-policies.md'), 'Grow from one drive to three machines')
    section = steps.split('\n### ')[step]
    commands = re.findall(r'^ringstack (.*)', section, re.M)
    check(commands, section)
    for command in commands:
        machine.command(*command.split())


def write(machine, held, stop):
    """A write that meets a ring change may get 503. Only acknowledged ones must last."""
    sums = held.sums
    with contextlib.closing(machine.client()) as client:
        while not stop.wait(0.5):
            path = '/old/load%d' % len(sums)
            body = payload(path, (100, 40000)[len(sums) % 2])
            status = client.call('PUT', path, body)[0]
            check(status in (201, 503), status)
            if status == 201:
                sums[path] = md5(body)
            held.write(512 * MIB + len(sums) % 64 * 8192, payload(path, 4096))


def fixes(machine):
    return ' '.join(finding['fix'] for finding in machine.health()['checks'] if finding['name'] == 'single_copy')


def hosts_tolerated(machine):
    return {policy['name']: policy['tolerates']['hosts'] for policy in machine.status()['policies']}


def settle(machine):
    until_seen('the rings settle',
               lambda: [ring['moving'] + ring['moves_later'] for ring in machine.status('ring')['rings']],
               lambda seen: not any(seen), MOVE_S, pause=2)


def grow(report, rack, later, held):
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
        check(hosts_tolerated(a)['ec-4-2'] == 0)
        check('raise-metadata' in a.command('cluster', 'migrate', 'ec-4-2', '--from', 'replicated-1', status=1).stderr)
    with report.test('raise_metadata__gives_five_replicas', essential=True):
        follow(later[0], 2)
        settle(a)
        check({ring['name']: ring['replicas'] for ring in a.status('ring')['rings']}['index-1'] == 5)
        check(fixes(a).startswith('ringstack cluster set-default ec-4-2'), a.health())
    with report.test('set_default__moves_nothing', essential=True):
        follow(a, 3)
        check(fixes(a) == 'ringstack cluster remove-policy replicated-1 --move-to ec-4-2', a.health())
        copy = create(a, 'volume', size=1, snapshot_id=held.snapshot)
        check(cinder(a, 'GET', '/volumes/' + copy)['volume']['os-vol-host-attr:host'].endswith('#replicated-1'))
        held.volumes[copy] = held.at_snapshot
    with report.test('everything__follows', essential=True):
        follow(later[0], 4)
        for machine in rack.machines:
            until_seen('the policy is removed', lambda: (removals(machine), set(hosts_tolerated(machine))),
                       lambda seen: seen == ([], POLICIES_AT_END), MOVE_S, pause=2)
        check(not fixes(a))
        check(held.shown_policies(later[1]) == {'ec-4-2'})


def run(report, rack, later):
    a = rack.machines[0]
    held = Holdings(a)
    stop = threading.Event()
    with held.disk, concurrent.futures.ThreadPoolExecutor(1) as pool:
        load = pool.submit(write, a, held, stop)
        try:
            grow(report, rack, later, held)
        finally:
            stop.set()
            load.result()
    with report.test('a_machine__may_stop', essential=True):
        held.add_offspring(a)
        until_seen('a host may fail', lambda: hosts_tolerated(a), lambda seen: min(seen.values()) == 1)
        until_seen('it may stop', lambda: a.command('cluster', 'ok-to-stop', status=None),
                   lambda seen: seen.returncode == 0)
    with report.test('removal__waits_for_a_machine_that_is_off', essential=True):
        a.command('cluster', 'add-policy', 'ec-3-2')
        later[1].kill()
        check('cannot be searched' in a.command('cluster', 'remove-policy', 'ec-3-2', status=1).stderr)
        a.command('cluster', 'remove-policy', 'ec-3-2', '--move-to', 'ec-4-2')
        until_seen('it waits', lambda: removals(a), lambda seen: 'node 3' in seen[0]['obstacle'])
        later[1].start()
        rack.in_service()
        until_seen('it ends', lambda: removals(a), lambda seen: not seen, MOVE_S)
    for off in rack.machines:
        with report.test('everything__is_read_without_machine_%d' % off.node, essential=True):
            reader = rack.others(off)[0]
            off.kill()
            held.verify(reader)
            with contextlib.closing(reader.client()) as client:
                check(client.listing('') == ['old', 'versions', 'volumebackups'], client.listing(''))
                listed = {'/old/' + name for name in client.listing('old')}
                check(listed >= {path for path in held.sums if path.startswith('/old/')})
            check('data_unavailable' not in str(health := reader.health()), health)
            off.start()
            rack.in_service()


def main():
    enclose()
    report = Report()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false', 'gc-grace': 5} for node in (1, 2, 3)]
    rack = Rack(drives=[1, 2, 2], policies='replicated-1', classes=('ssd', 'hdd'), settings=settings, logs='grow')
    rack.machines, later = rack.machines[:1], rack.machines[1:]
    with rack:
        run(report, rack, later)
    report.exit()


if __name__ == '__main__':
    main()
