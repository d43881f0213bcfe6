#!/usr/bin/env tests/python
"""Backups at a target that loses, hides, damages and denies things, and beside other clouds and older records.
An argument picks the cases that have it in their function's name."""
import collections
from pathlib import Path

from testkit.advice import following
from testkit.cinder_lab import MIB
from testkit.cloud import check, payload, until, until_seen
from testkit.fake_s3 import DAY_S, KEYS, Allowance, Bucket, Version, element
from testkit.faulty_site import SIZE, changed, faulty_site, first_part, flip, run_cases, series
from testkit.recovery import answer, command
from testkit.targets import target

OWNER_SAMPLE = (Path(__file__).parents[2] / 'compat/target-owner.json').read_bytes()


def test_outage(site, s3, vault):
    """A target that is up without its data costs no recovery point"""
    volume = site.filled(payload(1, SIZE))
    schedule = site.schedule(volume, '--keep-last', '4')
    made = [(changed(site, volume, step), site.run_schedule(schedule)) for step in range(2)]
    newest = made[-1][1]['disks'][0]
    s3.outage = 404, 'NoSuchBucket'
    check('NoSuchBucket' in site.command('verify', newest['id'], status=1)[1])
    check({point['status'] for point in site.points().values()} == {'available'}, site.points())
    s3.outage = None

    s3.buckets['vault'] = Bucket()
    site.command('verify', newest['id'], status=1)
    check({point['status'] for point in site.points().values()} == {'incomplete'}, site.points())
    answer(site.nova, 'schedule', 'set', schedule, '--enable')
    check(site.state(schedule)['status'] == 'failed' and newest['id'] in site.warns('backup_damaged'))
    until('the project is not told', lambda: newest['id'] in site.run('activity', 'backup.unusable', '--json'))
    s3.buckets['vault'] = vault
    site.run_schedule(schedule)
    check(site.state(schedule)['status'] == 'ok')
    command(site.nova, 'schedule', 'delete', schedule)
    site.pass_time(3600)
    until_seen('the points are whole again', lambda: [point['status'] for point in site.points().values()],
               lambda found: found == ['available'] * 3, seconds=30)
    for contents, point in made:
        check(site.contents(point['disks'][0], SIZE) == contents)
    site.warns('backup_damaged', False)


def test_lag(site, s3, vault):
    """A listing that lags costs no backup, and what it hides is freed later"""
    volume, ((_, full),) = series(site, 1)
    s3.lagging = True
    contents, second = changed(site, volume, 5), site.send(volume, incremental=True)
    third = site.send(volume, incremental=True)
    check(second['is_incremental'] and third['is_incremental'])
    for gone, kept in (full, second), (second, third):
        site.api.delete('/backups/' + gone['id'])
        check(site.contents(kept, SIZE) == contents)
    site.api.delete('/backups/' + third['id'])
    s3.catch_up()
    check(vault.current(full['id']), 'the listing hid nothing')
    vault.uploads['abandoned'] = 'site/volume-backups/data/a/b/part-000000', s3.now(), {}
    site.pass_time(8 * DAY_S)
    until('the leftovers are gone', lambda: not vault.current(full['id']) and not vault.uploads, 30)


def test_hollow(site, s3, vault):
    """A 200 without a result stores no backup"""
    volume = site.api.volume()
    site.fill(volume, 6 * MIB)
    s3.hollow_completions = 1
    full = site.send(volume)
    site.fill(volume, 4096, seed=7)
    s3.hollow_puts = 1
    second = site.send(volume, incremental=True)
    check(s3.hollow_completions == s3.hollow_puts == 0 and second['is_incremental'] and site.status(full) != 'error')
    check(site.contents(second, 6 * MIB) == site.read(volume, 6 * MIB))


def test_cut(site, s3, vault):
    """The next backup notices a part that was cut, and all that need it are marked"""
    volume, made = series(site, 3)
    first_part(vault, made[0][1]).body = b''
    after = site.send(volume, incremental=True)
    check(not after['is_incremental'] and site.contents(after, SIZE) == made[-1][0], after)
    for _, backup in made:
        site.api.until('/backups/' + backup['id'], 'error')
    told = {message['resource_uuid'] for message in site.api.ok(200, 'GET', '/messages', version='3.3')['messages']}
    check(told >= {backup['id'] for _, backup in made}, told)


def test_in_cluster(site, s3, vault):
    """Damage that a restore meets in the cluster marks the chain, and the next backup is a full one"""
    volume, swift = site.filled(payload(1, SIZE)), site.cloud.client()
    made = [site.backup(volume), site.backup(volume, incremental=True)]
    part, = (name for name in swift.listing('volumebackups') if name.endswith(made[0]['id'] + '/part-000000'))
    check(swift.call('PUT', '/volumebackups/' + part, b'')[0] == 201)
    site.api.ok(202, 'POST', '/backups/%s/restore' % made[1]['id'], {'restore': {}})
    for backup in made:
        site.api.until('/backups/' + backup['id'], 'error')
    after = site.backup(volume, incremental=True)
    check(not after['is_incremental'] and site.contents(after, SIZE) == payload(1, SIZE), after)
    for backup in reversed(made):
        site.api.delete('/backups/' + backup['id'])


def test_older_store(site, s3, vault):
    """After older records are restored they come to agree with the target, and delete nothing that it hides"""
    volume, ((_, gone), (_, kept)) = series(site, 2)
    saved = site.save_store()
    site.api.delete('/backups/' + gone['id'])
    fresh = changed(site, volume, 8), site.send(site.filled(site.read(volume, SIZE)))
    point = answer(site.nova, 'backup', 'create', '--volume', fresh[1]['volume_id'], '--target', 'far')
    s3.lagging = True
    hidden = fresh[0], site.send(volume, incremental=True)
    site.restore_store(saved)
    site.api.until('/backups/' + gone['id'], 'error')
    for backup in gone, kept:
        site.api.delete('/backups/' + backup['id'])
    s3.catch_up()
    site.pass_time(3600)
    for contents, backup in fresh, hidden:
        until('it has a record', lambda: site.api.call('GET', '/backups/' + backup['id'])[0] == 200, 30)
        check(site.contents(backup, SIZE) == contents)
    until('the point is back', lambda: point['id'] in site.points(), 30)

    vault.keys[f'site/volume-backups/manifests/{gone["id"]}/{gone["id"]}'] = [Version('null', b'?', s3.now())]
    site.pass_time(3600)
    check('1 backups' in site.warns('backups_unknown'))


def test_retention_answers(site, s3, vault):
    """No refusal of GetObjectRetention costs a backup, and one that hides a lock is told"""
    vault.versioning = 'Enabled'
    volume, _ = series(site, 1)
    for lock_days, refusal, warns in ((0, (404, 'ObjectLockConfigurationNotFoundError'), False),
                                      (0, (501, 'NotImplemented'), False), (0, (403, 'AccessDenied'), True),
                                      (1, (501, 'NotImplemented'), True)):
        vault.lock_days = lock_days
        s3.refuse = lambda method, key, query: 'retention' in query and refusal
        backup = site.send(volume, incremental=True)
        check(('ringstack:lock_failure' in backup) == warns, (refusal, backup))


def test_listing_cost(site, s3, vault):
    """A list of the backups at a target fetches each manifest once"""
    _, made = series(site, 3)
    asked = []
    s3.refuse = lambda method, key, query: asked.append((method, key))
    listed, _ = site.command('list', 'far', '--recovery-key', site.key)
    check({(b['id'], b['error']) for b in listed} == {(backup['id'], None) for _, backup in made}, listed)
    fetched = collections.Counter(key for method, key in asked if method == 'GET' and '/manifests/' in key)
    check(list(fetched.values()) == [1, 1, 1], fetched)


def test_unreadable_manifest(site, s3, vault):
    """A manifest that the target never gives stops no other backup's verification or import"""
    _, ((_, backup),) = series(site, 1)
    stranger = '00000000-0000-4000-8000-000000000000'
    s3.refuse = lambda method, key, query: key.endswith(stranger) and (403, 'AccessDenied')
    s3.store(vault, f'site/volume-backups/manifests/{stranger}/{stranger}', b'?')
    site.pass_time(3600)
    check('1 backups' in site.warns('backups_unknown'))
    check(backup['id'] in str(site.command('import', 'far', '--recovery-key', site.key, status=1)))
    flip(first_part(vault, backup))
    site.pass_time(22 * DAY_S)
    site.api.until('/backups/' + backup['id'], 'error')


def test_clock_set_back(site, s3, vault):
    """A damaged backup whose data is back is available again, also if the clock was set back"""
    _, ((_, backup),) = series(site, 1)
    site.pass_time(3 * DAY_S)
    flip(first_part(vault, backup))
    site.command('verify', backup['id'], status=1)
    flip(first_part(vault, backup))
    site.pass_time(-2 * DAY_S)
    until('it is available', lambda: site.status(backup) == 'available', 30)
    site.pass_time(2 * DAY_S)


def test_rehearsal(site, s3, vault):
    """A cloud with the owner's records changes nothing at the target until it is told to take over"""
    _, ((_, backup),) = series(site, 1)
    with faulty_site(site.clock, s3) as new:
        new.import_store(site.save_store())
        owner, before = vault.bodies('site/owner'), set(vault.current('volume-backups/'))
        check('another cloud' in new.api.until(new.begin(new.api.volume()), 'error')['fail_reason'])
        new.api.delete('/backups/' + backup['id'])
        check('another cloud' in new.run('cluster', 'backups', '--now', status=1))
        s3.refuse = lambda method, key, query: key == 'site/owner' and (403, 'AccessDenied')
        check('AccessDenied' in new.run('cluster', 'backups', '--now', status=1))
        s3.refuse = None
        check(vault.bodies('site/owner') == owner and set(vault.current('volume-backups/')) == before)
        site.api.delete('/backups/' + backup['id'])
        new.command('import', 'far', '--recovery-key', site.key, '--take-over')  # There is no backup to open.
        new.run('cluster', 'backups', '--now')
        new.send(new.filled(payload(2, SIZE)))
    site.command('import', 'far', '--recovery-key', site.key, '--take-over')


def test_late_take_over(site, s3, vault):
    """A listing that lags gives a stranger no prefix, and costs no backup after a take-over"""
    s3.lagging = True
    volume, ((_, full),) = series(site, 1)
    with faulty_site(site.clock, s3) as new:
        owner = vault.bodies('site/owner')
        new.command('import', 'far', '--recovery-key', new.key, '--take-over', status=1)
        check(vault.bodies('site/owner') == owner)
        s3.catch_up()
        s3.lagging = True
        contents, hidden = changed(site, volume, 5), site.send(volume, incremental=True)
        new.command('import', 'far', '--recovery-key', site.key, '--take-over')
        new.api.delete('/backups/' + full['id'])
        check(len(vault.current('site/restores/')) == 1 and site.contents(hidden, SIZE) == contents)
    s3.catch_up()
    site.command('import', 'far', '--recovery-key', site.key, '--take-over')


def test_control_store(site, s3, vault):
    """A backup of the control store counts only if it reads back as it was sent"""
    def rot(method, key, query):
        if method == 'GET' and 'control-store/' in key:
            version = vault.current(key)[key]
            version.body = bytes(len(version.body))
    s3.refuse = rot
    check('other bytes' in site.run('cluster', 'backups', '--now', status=None))
    s3.refuse = None
    check('other bytes' not in site.run('cluster', 'backups', '--now'))


def test_second_cloud(site, s3, vault):
    """A cloud whose prefix was taken over is told so, and neither stores nor deletes there"""
    volume, made = series(site, 2)
    with faulty_site(site.clock, s3) as new:
        refused = new.api.until(new.begin(new.api.volume()), 'error')
        check('another cloud' in refused['fail_reason'] and new.warns('target_not_owned'), refused)
        new.command('import', 'far', '--recovery-key', new.key, '--take-over', status=1)
        check('another cloud' in new.run('target', 'list'), 'a key that opens nothing took the prefix')
        new.command('import', 'far', '--recovery-key', site.key, '--take-over')
        new.warns('target_not_owned', False)
        before = set(vault.current('volume-backups/'))
        site.api.until(site.begin(volume, incremental=True), 'error')
        for _, backup in made:
            site.api.delete('/backups/' + backup['id'])
        check(set(vault.current('volume-backups/')) == before and site.warns('target_not_owned'))
        check('another cloud' in site.run('cluster', 'backups', '--now', status=None))
        check(new.contents(made[1][1], SIZE) == made[1][0])
    vault.current('owner')['site/owner'].body = OWNER_SAMPLE
    check('00000000000000ab' in site.api.until(site.begin(volume), 'error')['fail_reason'])


def test_settings(site, s3, vault):
    """The settings are honoured or refused by name, and set-up warns of versions that never expire"""
    for option, value in ('every', '90'), ('every', '0d'), ('budget', '0'), ('budget', 'none'), ('budget', '5M/s'):
        refused = target(site.cloud.data, 'set', 'far', '--verify-' + option, value)
        check(refused.returncode == 2 and '--verify-' + option in refused.stderr, refused)
    site.run('target', 'set', 'far', '--verify-every', '9999d', status=1)
    check('90 days, within 2.0 TiB' in site.run('target', 'set', 'far', '--verify-every=90d', '--verify-budget=2T'))
    check('every 70 days, within half' in site.run('target', 'set', 'far', '--verify-every=default',
                                                   '--verify-budget=default'))
    site.run('target', 'set', 'far', '--verify-every=21d')
    check(not target(site.cloud.data, 'check', 'far').stderr)
    vault.versioning = 'Enabled'
    check('for ever' in target(site.cloud.data, 'set', 'far', '--region', 'west').stderr)
    vault.lifecycle = element('Rule', element('NoncurrentVersionExpiration', NoncurrentDays=30), Status='Enabled')
    check(not target(site.cloud.data, 'check', 'far').stderr)
    s3.denied = {'versioning', 'lifecycle'}
    check('cannot be read' in target(site.cloud.data, 'check', 'far').stderr)


def test_throttled(site, s3, vault):
    """A target that throttles gets each request once, and none before its Retry-After"""
    volume = site.api.volume()
    site.fill(volume, 32 * MIB)
    s3.allowance = allowance = Allowance(12 * MIB)
    backup = site.send(volume)
    check(site.contents(backup, 32 * MIB) == site.read(volume, 32 * MIB))
    s3.allowance = None
    for method in 'PUT', 'GET':
        large = [request for request in allowance.requests if request[1][0] == method and request[2] > MIB]
        served = collections.Counter(name for _, name, _, is_served in large if is_served)
        check(set(served.values()) == {1} and len(large) > len(served), (method, large))
    refused_at = {}
    for now, name, _, is_served in allowance.requests:
        check(now - refused_at.pop(name, now - 1) >= 1, name)
        if not is_served:
            refused_at[name] = now


def test_archive(site, s3, vault):
    """A bucket that archives backups is refused, and its archived backups do not count as whole"""
    volume, ((contents, backup),) = series(site, 1)
    vault.lifecycle = element('Rule', element('Transition', Days=30, StorageClass='GLACIER'), Status='Enabled')
    site.run('target', 'check', 'far')   # This target reads that class at once.
    vault.lifecycle = vault.lifecycle.replace('GLACIER', 'DEEP_ARCHIVE')
    refused = target(site.cloud.data, 'add', 'cold', '--endpoint', s3.url, '--access-key', KEYS['access'],
                     '--bucket', 'vault', '--prefix', 'other', secret=KEYS['secret'])
    check(refused.returncode == 1 and 'DEEP_ARCHIVE' in refused.stderr, refused)
    site.pass_time(DAY_S + 3600)
    with following(site.cloud, target_unsafe='ringstack target check NAME') as advice:
        check('moves backups to DEEP_ARCHIVE' in target(site.cloud.data, 'check', 'far').stderr)
        s3.refuse = lambda method, key, query: 'lifecycle' in query and (408, 'RequestTimeout')
        site.run('target', 'check', 'far', status=1)
        check('target_unsafe' in site.warnings(), 'an error has passed for a bucket without rules')
        s3.refuse, s3.denied = None, {'lifecycle'}
        check('no rule expires or archives' in target(site.cloud.data, 'check', 'far').stderr, 'a narrow key')
        vault.lifecycle, s3.denied = '', set()
        advice.run(NAME='far')

    first_part(vault, backup).storage_class = 'DEEP_ARCHIVE'
    check('has backups in the storage class DEEP_ARCHIVE' in target(site.cloud.data, 'check', 'far').stderr)
    site.pass_time(8 * DAY_S)
    check(backup['id'] in site.warns('backup_damaged'))
    check('archive storage class' in site.show('/backups/' + backup['id'])['fail_reason'])
    second = site.send(volume, incremental=True)
    first_part(vault, second).storage_class = 'DEEP_ARCHIVE'
    check(site.contents(site.send(volume, incremental=True), SIZE) == contents, 'before any verification')
    for archived in backup, second:
        first_part(vault, archived).storage_class = 'STANDARD'
    site.command('verify', backup['id'])
    site.run('target', 'check', 'far')
    check(site.contents(backup, SIZE) == contents)


run_cases(test_outage, test_lag, test_hollow, test_cut, test_in_cluster, test_older_store, test_retention_answers,
          test_listing_cost, test_unreadable_manifest, test_clock_set_back, test_settings, test_throttled, test_archive,
          test_rehearsal, test_late_take_over, test_control_store, test_second_cloud)
