#!/usr/bin/env tests/python
"""Two proxies share backups and restores, and long jobs hold up neither restores nor small jobs."""
from testkit.backup_jobs import TwoSite
from testkit.cinder_lab import MIB
from testkit.cloud import Report, check, payload
from testkit.targets import target
from testkit.two_proxies import Two

JOBS = 7  # More than both proxies run at once.
SMALL, LARGE = payload(1, 65536), payload(2, 4 * MIB)
report = Report()


def replace_next_part(s3):
    """The next new part gets another size, once its writer has confirmed it."""
    old, confirmed = s3.vault.current('/part-'), []

    def watch(method, key, query):
        if confirmed:
            s3.store(s3.vault, confirmed[0], s3.vault.bodies(confirmed[0])[-1] + b'late')
            s3.refuse = s3.wait_if_held
        elif method == 'HEAD' and key not in old and key in s3.vault.current('/part-'):
            confirmed.append(key)
    s3.refuse = watch


with Two() as cloud:
    site = TwoSite(cloud)
    little = site.filled(SMALL)
    volumes = [site.filled(LARGE) for _ in range(JOBS)]
    small, large = site.send(little), site.send(volumes[0])
    with report.test('a restore and a small backup pass backups that hang', essential=True):
        backups = site.begin_held(volumes, running=4)
        site.s3.hold(lambda method, backup: backup in backups)
        check(site.read(site.restore(large), len(LARGE)) == LARGE)
        site.send(little, incremental=True)
    with report.test('both proxies make backups, and each backup is made once'):
        check(site.finish(backups) == {1, 2})
    with report.test('a small restore passes large ones that hang'):
        site.s3.hold(lambda method, backup: backup in backups)
        restores = [site.api.ok(202, 'POST', f'/backups/{backup}/restore', {'restore': {}}) for backup in backups]
        site.s3.until_hung(4)
        check(site.read(site.restore(small), len(SMALL)) == SMALL)
        site.s3.release()
        for restore in restores:
            volume = site.api.until('/volumes/' + restore['restore']['volume_id'], 'available', looks=5000)
            check(site.read(volume, len(LARGE)) == LARGE)
    with report.test('a restore that was reset does not pass for the next one'):
        path = '/backups/' + small['id']
        site.s3.hold(lambda method, backup: backup == small['id'])
        site.api.ok(202, 'POST', path + '/restore', {'restore': {}})
        site.s3.until_hung(1)
        site.api.action(path, 'os-reset_status', {'status': 'available'})
        second = site.api.ok(202, 'POST', path + '/restore', {'restore': {}})['restore']
        site.s3.release()
        volume = site.api.until('/volumes/' + second['volume_id'], 'available', looks=5000)
        check(site.read(volume, len(SMALL)) == SMALL)
    with report.test('a backup notices that its part was replaced'):
        site.fill(little, len(SMALL), seed=3)
        replace_next_part(site.s3)
        backup = site.send(little, incremental=True)
        check(site.s3.refuse == site.s3.wait_if_held, 'no part was replaced')
        check(site.read(site.restore(backup), len(SMALL)) == payload(3, len(SMALL)))
    with report.test('one proxy does all jobs of a target with a limit'):
        check(target(cloud.data, 'set', 'far', '--limit', '500M').returncode == 0)
        check(len(site.finish(site.begin_held(volumes[:3], running=3))) == 1)
    with report.test('a forced deletion frees the volume at once'):
        doomed, = site.begin_held([little], running=1)
        site.api.action('/backups/' + doomed, 'os-force_delete')
        status = site.api.ok(200, 'GET', '/volumes/' + little['id'])['volume']['status']
        site.s3.hold(lambda method, backup: False)
        site.api.until('/backups/' + doomed, None, looks=5000)
        check(status == 'available')
        check(not site.s3.vault.current(doomed) and not site.s3.vault.uploads)
report.exit()
