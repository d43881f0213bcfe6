#!/usr/bin/env tests/python
"""What a target costs: the period and budget of verification, counts of traffic, and a slow link."""
import contextlib
import json

from testkit.advice import following
from testkit.cinder_lab import MIB
from testkit.cloud import check, counter, payload, until, until_seen
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site, first_part, run_cases, series

PART = 256 * MIB


def shown(site):
    return json.loads(site.run('target', 'list', '--json'))['targets'][0]


def pass_days(site, days, backups):
    """Returns when the weekly check has seen so many backups."""
    checks = counter(site.cloud, 'backup_presence_checks')
    site.pass_time(days * DAY_S)
    until('the objects are found', lambda: counter(site.cloud, 'backup_presence_checks') == checks + backups, 30)


def test_budget(site, s3, vault):
    """By default a month downloads at most half of the stored bytes, and a budget that is too small is reported"""
    site.run('target', 'set', 'far', '--verify-every', 'default')
    for seed in range(7):
        site.send(site.filled(payload(seed, MIB)))
    month, before = shown(site)['last_month'], s3.bytes_read
    check(7 * MIB < month['sent_bytes'] < 8 * MIB and month['requests'] > 12, month)
    pass_days(site, 69, 7)
    check(s3.bytes_read - before < MIB // 20 and 7 * MIB < shown(site)['stored']['bytes'] < 8 * MIB)
    check(shown(site)['last_month']['sent_bytes'] < MIB)
    for days, verified in (7, 3), (7, 3), (25, 6), (32, 7):
        pass_days(site, days, 7)
        until_seen('so many are read', lambda: (s3.bytes_read - before) // MIB, verified.__eq__, seconds=30)
    check('backup_unverified' not in site.warnings())

    site.run('target', 'set', 'far', '--verify-budget', '1K')
    check('at least 3M at target far' in site.warns('backup_unverified'))
    site.run('target', 'set', 'far', '--verify-budget', '3M')
    site.warns('backup_unverified', False)
    site.run('target', 'set', 'far', '--verify-budget', '1K')
    pass_days(site, 161, 7)
    with following(site.cloud, backup_unverified='ringstack target set NAME --verify-budget SIZE'):
        site.run('target', 'set', 'far', '--verify-budget', '1G')
    site.run('target', 'set', 'far', '--verify-budget', 'default')


def test_budget_turns(site, s3, vault):
    """Small backups wait behind an older one that will fit the budget, but not behind one that never will"""
    def were_read():
        return [part.read for part in parts]
    site.run('target', 'set', 'far', '--verify-every', '100d', '--verify-budget', '5M')
    parts = [first_part(vault, site.send(site.filled(payload(seed, size))))
             for seed, size in enumerate([6 * MIB, 2 * MIB, 2 * MIB, 2 * MIB, MIB // 4])]
    for part in parts:
        part.read = False
    pass_days(site, 101, 5)
    until('two are read', lambda: parts[2].read, 30)
    for _ in range(2):
        pass_days(site, 8, 5)
    check(were_read() == [False, True, True, False, False], were_read())
    site.pass_time(24 * DAY_S)
    until_seen('the others follow', were_read, [False, True, True, True, True].__eq__, seconds=30)
    site.run('target', 'set', 'far', '--verify-budget', 'default')


def test_empty_listing(site, s3, vault):
    """The stored bytes fall only when a second listing agrees"""
    site.run('target', 'set', 'far', '--verify-every', 'default')
    part = first_part(vault, site.send(site.filled(payload(1, 8 * MIB))))
    for part.listed, stored_mib in (True, 8), (False, 8), (True, 8), (False, 8), (False, 0):
        pass_days(site, 7, 1)
        check(shown(site)['stored']['bytes'] // MIB == stored_mib, shown(site))


@contextlib.contextmanager
def own_site():
    """Backups of buckets would outlast their case."""
    clock = Clock()
    s3 = FakeS3(clock.now)
    s3.make('vault')
    with faulty_site(clock, s3) as site:
        yield site


def test_index_budget(*_):
    """A bucket's step is measured, so a bucket of metadata keeps within the budget too"""
    def received():
        return counter(site.cloud, 'target_received_bytes')
    with own_site() as site:
        client = site.cloud.client()
        check(client.call('PUT', '/box', b'')[0] == 201)
        for seed in range(100):
            check(client.call('PUT', '/box/' + payload(seed, 450).hex(), b'')[0] == 201)
        site.run('protect', 'start', 'far', '--project', site.api.project)
        site.run('protect', 'stop', '--all')
        site.run('target', 'set', 'far', '--verify-every', '2d', '--verify-budget', '16K')
        before = received()
        site.pass_time(3 * DAY_S)
        check('at least 1M at target far' in site.warns('backup_unverified'))
        check(received() - before < 32 * 1024, received() - before)   # With the audits' reads.
        with following(site.cloud, backup_unverified='ringstack target set NAME --verify-budget SIZE') as advice:
            advice.run(NAME='far', SIZE='1M')
        until('the names are read', lambda: received() - before > 100 * 450, 30)


def test_bucket_budget(*_):
    """The verification of a bucket pauses before the object that would exceed the budget"""
    with own_site() as site:
        for path, body in ('/box', b''), ('/box/thing', payload(1, 24 * MIB)):
            check(site.cloud.client().call('PUT', path, body)[0] == 201)
        site.run('protect', 'start', 'far', '--project', site.api.project)
        site.run('protect', 'stop', '--all')
        site.run('target', 'set', 'far', '--verify-every', '30d', '--verify-budget', '10M')
        for read_mib in 8, 16, 24:
            site.pass_time(32 * DAY_S)
            until_seen('so much is read', lambda: counter(site.cloud, 'target_received_bytes') // MIB,
                       read_mib.__eq__, seconds=30)
            until('that is counted', lambda: 8 * MIB < shown(site)['last_month']['received_bytes'] < 10 * MIB)


def test_presence(site, s3, vault):
    """A lost or cut object is found within a week, also after deletions, and a late listing is no loss"""
    site.run('target', 'set', 'far', '--verify-every', 'default')
    volume, ((_, cut),) = series(site, 1)
    _, ((_, lost),) = series(site, 1)
    site.fill(volume, 4096, PART)
    site.fill(volume, 4096, 2 * PART)
    middle = site.send(volume, incremental=True)
    site.fill(volume, 4096, PART, seed=1)
    last = site.send(volume, incremental=True)
    site.api.delete('/backups/' + middle['id'])
    first_part(vault, lost).listed = False
    pass_days(site, 7, 3)
    pass_days(site, 7, 3)

    kept = first_part(vault, middle)
    kept.body, first_part(vault, lost).body = kept.body[:-1], None
    site.pass_time(7 * DAY_S)
    until_seen('the damage is found', lambda: [site.status(backup) for backup in (cut, last, lost)],
               lambda found: found == ['available', 'error', 'error'], seconds=30)

    until('the sharer is whole', lambda: 'ringstack:checked_at' in site.show('/backups/' + cut['id']))
    first_part(vault, cut).read, marks = False, counter(site.cloud, 'backups_damaged')
    site.pass_time(3600)
    until('both are looked at again', lambda: counter(site.cloud, 'backups_damaged') >= marks + 2)
    check(not first_part(vault, cut).read)   # Only the damaged part was read.


def test_unlisted(site, s3, vault):
    """Health reports a presence check that has failed for a month, although the target answers"""
    def warns():
        return 'presence was not checked for 30 days' in site.warnings().get('backup_unverified', '')
    site.run('target', 'set', 'far', '--verify-every', '365d')
    site.send(site.filled(payload(1, MIB)))
    s3.refuse = lambda method, key, query: (403, 'AccessDenied') if '/data/' in query.get('prefix', '') else None
    site.pass_time(29 * DAY_S)
    check(not warns())
    site.pass_time(2 * DAY_S)
    until('health says so', warns)
    s3.refuse = None
    site.pass_time(2 * 3600)
    until('the next check ends that', lambda: not warns())


def test_new_limit(site, s3, vault):
    """A higher limit, or none, reaches requests that would take a minute under the former one"""
    def raise_limit(direction, limit, path):
        moved = counter(site.cloud, direction)
        until('data is under way', lambda: counter(site.cloud, direction) > moved + 32 * 1024, 60)
        site.run('target', 'set', 'far', '--limit', limit)
        until('the job ends', lambda: site.show(path)['status'] == 'available', 30)
        site.run('target', 'set', 'far', '--limit', '64K')
    volume = site.filled(payload(1, 8 * MIB))
    site.run('target', 'set', 'far', '--limit', '64K')
    for limit in 'none', '100M':
        backup = site.begin(volume)
        raise_limit('target_sent_bytes', limit, backup)
        site.api.ok(202, 'POST', backup + '/restore', {'restore': {'volume_id': volume['id']}})
        raise_limit('target_received_bytes', limit, backup)
        check(site.read(volume, 8 * MIB) == payload(1, 8 * MIB))
    site.run('target', 'set', 'far', '--limit', 'none')


def test_behind(site, s3, vault):
    """The status tells how long a recovery takes, and health tells when backups take longer than their interval"""
    def pace():
        return json.loads(site.run('protect', 'status', '--json'))['targets'][0]
    for old in site.api.ok(200, 'GET', '/volumes')['volumes']:
        site.api.delete('/volumes/' + old['id'])
    volume = site.filled(payload(1, 4 * MIB))
    for path, body in ('/first', b''), ('/first/thing', payload(1, 4 * MIB)):
        check(site.cloud.client().call('PUT', path, body)[0] == 201)
    site.run('target', 'set', 'far', '--limit', '64K')
    site.run('protect', 'start', 'far', '--project', site.api.project, '--every', '1h', '--detach')
    until('the first backups run', lambda: site.api.ok(200, 'GET', '/backups?status=creating')['backups']
          and '2 being backed up' in site.run('protect', 'status'))
    check(pace()['behind'] == 0, pace())
    site.pass_time(2 * 3600)
    check('2 disks and buckets' in site.warns('backups_behind') and pace()['recovery_bytes'] == 0, pace())
    site.run('target', 'set', 'far', '--limit', 'none')
    until('they end', lambda: pace()['recovery_bytes'] >= 8 * MIB, 30)
    check(site.cloud.client().call('DELETE', '/first/thing')[0] == 204)
    site.run('protect', 'now')
    site.run('target', 'set', 'far', '--limit', '64K')
    check(pace()['behind'] == 0 and 64 <= pace()['recovery_seconds'] <= 66, pace())
    site.fill(volume, 4 * MIB, seed=2)
    site.run('protect', 'now', '--detach')
    until('a backup runs', lambda: site.api.ok(200, 'GET', '/backups?status=creating')['backups'])
    site.pass_time(2 * 3600)
    check('full recovery' in site.warns('backups_behind') and 'does not keep up' in site.run('protect', 'status'))
    with following(site.cloud, backups_behind=['ringstack target set NAME --limit RATE', 'ringstack protect now']):
        site.run('target', 'set', 'far', '--limit', 'none')
        site.run('protect', 'now')
    site.run('protect', 'stop', '--all')


def test_counts(site, s3, vault):
    """The status leaves out a new volume until its restore has ended, and counts a bucket that is retried once"""
    backup = site.send(site.filled(payload(1, 4 * MIB)))
    site.run('protect', 'start', 'far', '--project', site.api.project)
    site.run('target', 'set', 'far', '--limit', '16K')
    new = site.api.ok(202, 'POST', f'/backups/{backup["id"]}/restore', {'restore': {}})['restore']['volume_id']
    site.api.until('/volumes/' + new, 'restoring-backup')
    check(json.loads(site.run('protect', 'status', '--json'))['unprotected'] == [])
    site.run('target', 'set', 'far', '--limit', 'none')
    site.api.until('/volumes/' + new, 'available')
    site.run('protect', 'now')
    check(site.api.ok(200, 'GET', '/backups?volume_id=' + new)['backups'])
    s3.refuse = lambda method, key, query: 'bucket-backups/' in key and (403, 'AccessDenied')
    check(site.cloud.client().call('PUT', '/refused')[0] == 201)
    site.run('protect', 'now', '--detach')
    until_seen('only failures are left', lambda: site.run('protect', 'status', status=None),
               lambda text: 'AccessDenied' in text and ' 0 being backed up' in text, seconds=30)


run_cases(test_budget, test_budget_turns, test_empty_listing, test_presence, test_unlisted, test_new_limit,
          test_index_budget, test_bucket_budget, test_behind, test_counts)
