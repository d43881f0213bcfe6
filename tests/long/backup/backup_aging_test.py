#!/usr/bin/env tests/python
"""Backups at a target over months: automatic verification and Object Lock."""
from testkit.cinder_lab import MIB
from testkit.cloud import check, counter, payload, until, until_seen
from testkit.fake_s3 import DAY_S
from testkit.faulty_site import changed, first_part, flip, run_cases, series


def test_flip(site, s3, vault):
    """Verification comes by itself, reads shared data once, and marks only the backups that damage reaches"""
    volume = site.filled(payload(1, MIB))
    made = [site.send(volume)]
    for step in range(1, 4):
        changed(site, volume, step)
        made.append(site.send(volume, incremental=True))
    before, passed = s3.bytes_read, counter(site.cloud, 'backup_verifications')
    site.pass_time(22 * DAY_S)
    until('all are verified', lambda: counter(site.cloud, 'backup_verifications') == passed + len(made), 30)
    check(MIB < s3.bytes_read - before < 1.2 * MIB, s3.bytes_read - before)

    site.pass_time(15 * DAY_S)
    made.append(site.send(volume, incremental=True))
    flip(first_part(vault, made[2]))
    site.pass_time(7 * DAY_S)
    until_seen('the damage is found', lambda: [site.status(backup) for backup in made],
               lambda found: found == ['available'] * 2 + ['error'] * 3, seconds=30)
    check(made[4]['id'] in site.warns('backup_damaged'))
    check(not site.send(volume, incremental=True)['is_incremental'])

    s3.outage = 404, None
    site.pass_time(31 * DAY_S)
    until('health says why', lambda: 'cannot be checked' in site.warnings().get('backup_unverified', ''), 60)
    check(site.status(made[0]) == 'available')
    s3.outage = None
    site.pass_time(3600)
    site.warns('backup_unverified', False)


def test_lock(site, s3, vault):
    """All that a backup needs is locked for as long as the backup"""
    vault.versioning, vault.lock_days = 'Enabled', 30
    volume, ((_, full),) = series(site, 1)
    for step, days in enumerate((1, 1, 29), 1):
        site.pass_time(days * DAY_S)
        changed(site, volume, step)
        backup = site.send(volume, incremental=True)
        manifest, = vault.current(f'manifests/{full["id"]}/{backup["id"]}').values()
        ends = [part.locked_until - manifest.locked_until for part in vault.current('data/' + full['id']).values()]
        check(len(ends) == step + 1 and min(ends) >= 0 and max(ends) < 4 * DAY_S, ends)
    s3.denied = {'retention'}
    check('AccessDenied' in site.send(volume, incremental=True)['ringstack:lock_failure'])
    site.warns('backup_unlocked')
    s3.denied = set()
    site.send(volume, incremental=True)
    site.warns('backup_unlocked', False)
    vault.versioning, vault.lock_days = '', 0


run_cases(test_flip, test_lock)
