#!/usr/bin/env tests/python
"""Goal: on three machines with one SSD and two hard disks each, data follows the classes and stays readable: from the
start, through a failed SSD, its replacement by a hard disk, a new SSD, and with each machine off in turn."""
import json
import subprocess

from testkit.cloud import Report, check, until, until_seen
from testkit.hosts import DRIVE_MIB, address, enclose
from testkit.rack import Rack, mount_drive
from testkit.rack_data import fill, fill_volume, make_places, new_volume, read_back, read_volume

MOVE_S = 240
SSDS, HARD_DISKS = {0, 3, 6}, {1, 2, 4, 5, 7, 8}


def settle(machine, wanted):
    """Waits until no ring moves, and the named ones are on these drives."""
    def look():
        return {ring['name']: None if ring['moving'] or ring['moves_later'] else
                {drive['id'] for drive in ring['devices'] if drive['partitions']}
                for ring in machine.status('ring')['rings']}
    until_seen('the rings settle', look, lambda seen: all(seen.values()) and seen | wanted == seen, MOVE_S)
    for policy in machine.status()['policies']:
        check(policy['ring_tolerates']['hosts'] == 1, policy)


def warns(machine):
    return any(finding['name'] == 'class_too_small' for finding in machine.health()['checks'])


def journals(rack, block):
    """The drives, by their first ids, whose logs have this block."""
    paths = [path for machine in rack.machines for path in machine.drives]
    return {drive for drive, path in enumerate(paths)
            if subprocess.run(['grep', '-rqsF', block[:64], path + '/disks']).returncode == 0}


def run(report, rack):
    a, b, c = rack.machines
    for machine in rack.machines:   # Or each of the writers would have the password hashed at once.
        machine.client().close()
    with report.test('new_cluster__has_its_metadata_on_ssds', essential=True):
        check([drive['class'] for drive in b.status()['devices']] == ['ssd', 'hdd', 'hdd'] * 3)
        make_places(a)
        sums = fill(a, 'first', 16)
        volume = new_volume(a)
        disk, blocks = fill_volume(a, volume)
        settle(a, {'index-3': SSDS, 'index-5': SSDS | {1, 2, 4, 5}, 'object-ec-4-2': SSDS | HARD_DISKS})
        check(not warns(a))

    def write_block():
        body = (b'block %9d ' % len(blocks)) * 256
        at = (100 << 20) + len(blocks) * len(body)
        blocks[at] = body
        disk.write(at, body)
        return body
    with report.test('journals__of_an_open_volume_go_to_ssds'):
        until_seen('the journals move', lambda: journals(rack, write_block()), lambda seen: seen == SSDS, 30)

    with report.test('maps__get_a_policy_on_the_ssds_and_move_there', essential=True):
        settle(a, {'object-ec-1-2-maps': SSDS})
        until('the map moves', lambda: a.counter('disk_map_segments_apart') > 0, 90)

    with report.test('bind__moves_policies_while_they_are_written', essential=True):
        check('only 3 of 6 replicas' in b.command('cluster', 'bind', 'ec-4-2', 'ssd', status=1).stderr)
        b.command('cluster', 'bind', 'ec-4-2', 'hdd')
        c.command('cluster', 'bind', 'replicated-3', 'ssd')
        sums |= fill(b, 'moving', 16)
        settle(a, {'object-ec-4-2': HARD_DISKS, 'object-replicated-3': SSDS})
        check('object-ec-4-2: bound to hdd, 100% there' in (text := a.command('cluster', 'status').stdout), text)
        sizes = [p['capacity']['raw_bytes'] >> 20 for p in a.status()['policies']]
        check(sizes == [3 * DRIVE_MIB, 6 * DRIVE_MIB, 3 * DRIVE_MIB], sizes)

    with report.test('failed_ssd__is_rebuilt_on_the_hard_disks_of_its_machine', essential=True):
        a.command('cluster', 'auto-rebuild', '--after', '3s')
        until('the drive may fail', lambda: c.command('cluster', 'fail-drive', 6, status=None).returncode == 0)
        sums |= fill(a, 'degraded', 16)
        write_block()
        settle(a, {'index-3': {0, 3, 7, 8}, 'object-replicated-3': {0, 3, 7, 8}, 'object-ec-4-2': HARD_DISKS})
        until('health warns', lambda: warns(b))
        a.command('cluster', 'auto-rebuild', '--after', 'never')

    with report.test('replacement__of_another_class_serves_that', essential=True):
        c.stop()
        subprocess.run(['find', c.drives[0], '-mindepth', '1', '-delete'], check=True)
        c.start()
        c.command('repair', 'replace', 6, '--drive-class', 'hdd')
        settle(a, {'index-3': {0, 3, 7, 8, 9}, 'object-ec-4-2': HARD_DISKS | {9}})

    with report.test('new_ssd__ends_the_borrowing', essential=True), disk:
        c.drives.append(c.drive(3))
        mount_drive(c.drives[-1], DRIVE_MIB, False)
        added = json.loads(c.command('cluster', 'add-drive', c.drives[-1], '--drive-class', 'ssd', '--json').stdout)
        c.command('ring', 'add', added['drives'][0]['id'])
        c.command('ring', 'apply')
        settle(a, {'index-3': {0, 3, 10}, 'object-replicated-3': {0, 3, 10}, 'object-ec-4-2': HARD_DISKS | {9}})
        until('health is quiet', lambda: not warns(b))
        write_block()

    for off, reader in ((a, b), (b, c), (c, a)):
        with report.test('everything__is_read_without_machine_%d' % off.node, essential=True):
            off.stop()
            read_back(reader, sums)
            read_volume(reader, volume, blocks)
            off.start()
            rack.in_service()


def main():
    enclose()
    report = Report()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    with Rack(drives=3, classes=('ssd', 'hdd', 'hdd'), settings=settings, logs='drive-classes', report=report) as rack:
        run(report, rack)
    report.exit()


main()
