#!/usr/bin/env tests/python
"""Volumes that are restored in place: they get all of the saved contents, or keep all of their own.
tests/long/backup/server_backup_test.py has servers.
An argument picks the cases that have it in their function's name."""
import threading

from testkit.cinder_lab import MIB
from testkit.cloud import check, payload, until
from testkit.faulty_site import SIZE, flip, run_cases
from testkit.recovery import answer, command, reaches

PLACES = 0, 300 * MIB, 900 * MIB   # Each is in another part of a backup.


def write(site, volume, seed, places=PLACES):
    with site.disk(volume) as disk:
        for at in places:
            disk.write(at, payload(seed + at, SIZE))
    return contents(site, volume)


def contents(site, volume):
    with site.disk(volume) as disk:
        return [hash(disk.read(at, SIZE)) for at in (*PLACES, 600 * MIB)]


def saved_and_changed(site, *method, **fields):
    """A volume, its point, and its contents then and now."""
    volume = site.api.volume(**fields)
    saved = write(site, volume, 1)
    point = answer(site.nova, 'backup', 'create', '--volume', volume['id'], *method)
    return volume, point, saved, write(site, volume, 2, (*PLACES, 600 * MIB))


def last_part(vault, point):
    part, = vault.current(point['disks'][0]['id'] + '/part-000003').values()
    return part


def status(site, volume):
    return site.api.ok(200, 'GET', '/volumes/' + volume['id'])['volume']['status']


def begin(site, point):
    return '/restores/' + answer(site.nova, 'backup', 'restore', point['id'], '--in-place', '--detach')['id']


def begin_and_stall(site, s3, point):
    reached = threading.Event()

    def stall(method, key, query):
        if not key.endswith('part-000003'):
            return None
        reached.set()
        return 503, 'SlowDown'
    s3.refuse = stall
    restore = begin(site, point)
    check(reached.wait(60))
    return restore


def test_methods(site, s3, vault):
    """An encrypted volume gets the saved contents back, and keeps its ID, its size and its later points"""
    site.type('secret', encrypted=True)
    for method in ['--snapshot'], ['--target', 'far']:
        volume, point, saved, changed = saved_and_changed(site, *method, volume_type='secret')
        path = '/volumes/' + volume['id']
        site.api.action(path, 'os-extend', {'new_size': 2})
        site.api.until(path, 'available')
        write(site, volume, 3, [2047 * MIB])
        later = answer(site.nova, 'backup', 'create', '--volume', volume['id'], *method)
        restore = answer(site.nova, 'backup', 'restore', point['id'], '--in-place')
        check((restore['status'], restore['in_place'], restore['volume_ids']) == ('completed', True, [volume['id']]))
        check(site.api.until(path, 'available')['size'] == 2 and contents(site, volume) == saved)
        check(site.read(volume, SIZE, 2047 * MIB) == bytes(SIZE))
        # The next backup is incremental on one that the volume no longer follows from.
        again = answer(site.nova, 'backup', 'create', '--volume', volume['id'], *method)
        for wanted, expected in (later, changed), (again, saved):
            answer(site.nova, 'backup', 'restore', wanted['id'], '--in-place')
            check(contents(site, volume) == expected, method)


def test_damage(site, s3, vault):
    """A restore that meets damage half-way leaves the old contents, also by Cinder's own call"""
    volume, point, _, changed = saved_and_changed(site, '--target', 'far')
    backup, part = point['disks'][0], last_part(vault, point)
    flip(part)
    check('damaged' in command(site.nova, 'backup', 'restore', point['id'], '--in-place', status=1))
    site.api.until('/volumes/' + volume['id'], 'available')
    check(contents(site, volume) == changed)
    until('the damage is known', lambda: site.status(backup) == 'error')

    flip(part)
    site.command('verify', backup['id'])
    unknown = [f'00000000-0000-4000-8000-{n:012}' for n in range(300)]
    check([row['id'] for row in site.command('verify', *unknown, status=1)[0]] == unknown)
    flip(part)
    site.api.ok(202, 'POST', f'/backups/{backup["id"]}/restore', {'restore': {'volume_id': volume['id']}})
    site.api.until('/volumes/' + volume['id'], 'error_restoring')
    check(contents(site, volume) == changed)


def test_kill(site, s3, vault):
    """A restore that is killed half-way holds its volume, and is undone if it then fails"""
    volume, point, _, changed = saved_and_changed(site, '--target', 'far')
    restore = begin_and_stall(site, s3, point)
    site.restart()
    check(status(site, volume) == 'restoring-backup')
    check('overwriting' in command(site.nova, 'backup', 'restore', point['id'], '--in-place', status=1))
    check('restored' in command(site.nova, 'backup', 'delete', point['id'], status=1))
    site.api.ok(400, 'DELETE', '/volumes/' + volume['id'])
    flip(last_part(vault, point))
    s3.refuse = None
    check(reaches(site.nova, restore, 'error', 'completed')['status'] == 'error')
    check(status(site, volume) == 'available' and contents(site, volume) == changed)


def test_reset(site, s3, vault):
    """After an admin's reset, a restore is undone, unless its volume has come into use"""
    for attach in False, True:
        volume, point, _, changed = saved_and_changed(site, '--target', 'far')
        path = '/volumes/' + volume['id']
        restore = begin_and_stall(site, s3, point)
        site.api.action(path, 'os-reset_status', {'status': 'available'})
        if attach:
            site.api.action(path, 'os-attach', {'host_name': 'elsewhere', 'mountpoint': '/dev/vdb'})
        s3.refuse = None
        ended = reaches(site.nova, restore, 'error', 'completed')
        check(ended['status'] == 'error' and ('not undone' in ended['fail_reason']) == attach, ended)
        check(attach or contents(site, volume) == changed)


def test_refusals(site, s3, vault):
    """A restore in place is refused with options that it cannot honour, and for a volume that is in use or gone"""
    volume = site.api.volume()
    point = answer(site.nova, 'backup', 'create', '--volume', volume['id'])

    def refusal(*options):
        return command(site.nova, 'backup', 'restore', point['id'], '--in-place', *options, status=1)
    check('name' in refusal('--name', 'other'))
    path = '/volumes/' + volume['id']
    site.api.action(path, 'os-attach', {'host_name': 'elsewhere', 'mountpoint': '/dev/vdb'})
    check('Detach it first' in refusal())
    site.api.action(path, 'os-detach', {})
    site.api.delete(path)
    check('no longer has' in refusal())


run_cases(test_methods, test_damage, test_kill, test_reset, test_refusals)
