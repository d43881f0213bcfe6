#!/usr/bin/env tests/python
"""The advice of health on backups and replication: each fault is made, and its advice ends the finding."""
from testkit import s3_client
from testkit.advice import following
from testkit.cloud import check, until
from testkit.fake_s3 import DAY_S
from testkit.faulty_site import SIZE, faulty_site, first_part, flip, run_cases, series
from testkit.recovery import answer, command
from testkit.replication import reaches, replicate, rule, versioned

REFUSAL = 403, 'AccessDenied'


def test_replication(site, s3, vault):
    """replication_behind, replicas_uncompared"""
    here = s3_client.clients(site.cloud)[0]
    source = versioned(here)
    replica = s3.make('copy', versioning='Enabled')
    replicate(here, source, 'far', rule('copy'))
    del s3.buckets['copy']
    here.put_object(Bucket=source, Key='k', Body=b'x')
    with following(site.cloud, replication_behind='check the target and the destination bucket'):
        s3.buckets['copy'] = replica
    reaches('COMPLETED', here, source, 'k')
    s3.refuse = lambda method, key, query: (method == 'HEAD' or query) and REFUSAL
    resync = 'replication', 'resync', source, '--project', 'admin'
    site.run(*resync)
    with following(site.cloud, replicas_uncompared=['remove the cause', 'ringstack replication resync']):
        s3.refuse = None
        site.run(*resync)
    here.delete_bucket_replication(Bucket=source)


def test_control_backup(site, s3, vault):
    """control_backup_failing"""
    s3.outage = REFUSAL
    site.run('cluster', 'backups', '--now', status=1)
    with following(site.cloud, control_backup_failing=['remove the cause',
                                                       'ringstack cluster backups --now']) as advice:
        s3.outage = None
        advice.run()


def test_restore_report(site, s3, vault):
    """restore_report"""
    saved = site.save_store()
    volume = site.filled(b'later'.ljust(4096))
    site.restore_store(saved)
    with following(site.cloud, restore_report=['ringstack cluster restore-report', 'run it with --dismiss']) as advice:
        check(volume['id'] in advice.run())
        site.run('cluster', 'restore-report', '--dismiss')


def test_damaged(site, s3, vault):
    """backup_damaged"""
    volume, ((_, backup),) = series(site, 1)
    flip(first_part(vault, backup))
    site.command('verify', backup['id'], status=1)
    with following(site.cloud, backup_damaged=['bring its objects back',
                                               'ringstack cluster volume-backup verify ID']) as advice:
        flip(first_part(vault, backup))
        advice.run(ID=backup['id'])
    flip(first_part(vault, backup))
    site.command('verify', backup['id'], status=1)
    with following(site.cloud, backup_damaged='make a new backup; then delete this one'):
        site.send(volume)
        site.api.delete('/backups/' + backup['id'])


def test_unverified(site, s3, vault):
    """backup_unverified"""
    series(site, 1)
    s3.outage = REFUSAL
    site.pass_time(31 * DAY_S)
    with following(site.cloud, backup_unverified=['ringstack target check NAME',
                                                  'ringstack cluster volume-backup verify --target NAME']) as advice:
        site.run('target', 'check', 'far', status=1)
        s3.outage = None
        advice.run(NAME='far')


def test_unlocked(site, s3, vault):
    """backup_unlocked"""
    vault.versioning, vault.lock_days = 'Enabled', 30
    volume, _ = series(site, 1)
    site.pass_time(DAY_S)
    s3.denied = {'retention'}
    site.send(volume, incremental=True)
    with following(site.cloud, backup_unlocked=['s3:PutObjectRetention', 'then make a new backup']):
        s3.denied = set()
        site.send(volume, incremental=True)
    vault.versioning, vault.lock_days = '', 0


def test_other_cloud(site, s3, vault):
    """target_not_owned, backups_unknown"""
    take_over = 'ringstack cluster volume-backup import NAME --recovery-key FILE --take-over'
    series(site, 1)
    with faulty_site(site.clock, s3) as other:
        other.command('import', 'far', '--recovery-key', site.key, '--take-over')
        site.pass_time(3600)
        with following(site.cloud, target_not_owned=take_over) as advice:
            advice.run(NAME='far', FILE=site.key)
        other.login()
        other.command('import', 'far', '--recovery-key', site.key, '--take-over')
        _, ((contents, backup),) = series(other, 1)
        other.cloud.process.stop()
        del vault.keys['site/owner']   # As release 0.3 leaves a prefix.
        site.pass_time(3600)
        with following(site.cloud, backups_unknown=take_over):
            _, errors = site.command('import', 'far', '--recovery-key', other.key, '--take-over', status=1)
            check(errors.count('needs the recovery key') == 1, errors)   # This cloud's own backup.
    check(site.contents(backup, SIZE) == contents)


def test_schedules(site, s3, vault):
    """schedule_failed, schedule_late"""
    volume, _ = series(site, 1)
    schedule = answer(site.nova, 'schedule', 'create', '--volume', volume['id'], '--target', 'far', '--every', '1h',
                      '--keep-last', '9')['id']

    def allow(backups):
        site.api.ok(200, 'PUT', '/os-quota-sets/' + site.api.project, {'quota_set': {'backups': backups}})
    allow(1)
    command(site.nova, 'schedule', 'run', schedule, status=1)
    with following(site.cloud, schedule_failed=['remove the cause', 'ringstack schedule run ID']):
        allow(1000)
        site.run_schedule(schedule)
    s3.outage = 503, 'ServiceUnavailable'
    site.pass_time(3660)
    running = until('no run begins', lambda: site.state(schedule)['running_point_id'])
    site.pass_time(2 * 3600)
    with following(site.cloud, schedule_late=['ringstack backup list --all-projects', 'a target that does not answer']):
        check(running in command(site.nova, 'backup', 'list', '--all-projects'))
        s3.outage = None
    command(site.nova, 'schedule', 'delete', schedule)


def test_unprotected(site, s3, vault):
    """unprotected"""
    site.run('target', 'set', 'far', '--all-projects')
    site.run('protect', 'start', 'far', '--project', 'demo')
    with following(site.cloud, unprotected='ringstack protect start TARGET --project NAME') as advice:
        advice.run(TARGET='far', NAME='admin')


# The first needs the true time, and the last leaves plans behind.
run_cases(test_replication, test_control_backup, test_restore_report, test_damaged, test_unverified, test_unlocked,
          test_other_cloud, test_schedules, test_unprotected)
