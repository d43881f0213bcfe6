#!/usr/bin/env tests/python
"""Deletions that wait for hung backups leave the leader free to plan new ones, and a frozen proxy loses its jobs."""
import signal

from testkit.backup_jobs import TwoSite
from testkit.cinder_lab import MIB
from testkit.cloud import Report, check, payload, until
from testkit.two_proxies import Two

JOBS = 40  # More than the leader has workers.
DATA = payload(1, 65536)
report = Report()

with Two() as cloud:
    site = TwoSite(cloud)
    with report.test('a new backup passes deletions that wait', essential=True):
        hung = site.begin_held([site.filled(payload(1, 4096)) for _ in range(JOBS)], running=6)
        site.s3.hold(lambda method, backup: backup in hung)
        volume = site.filled(payload(2, 4 * MIB))
        site.send(volume)  # It gets its lock after the others.
        for backup in hung:
            site.api.action('/backups/' + backup, 'os-force_delete')
        path = site.begin(volume)
        until('the new backup is made', lambda: site.show(path)['status'] == 'available', 30)
    with report.test('the deletions end once the target answers'):
        site.s3.release()
        until('two backups are left', lambda: len(site.api.ok(200, 'GET', '/backups')['backups']) == 2, 120)
    volumes, second = [site.filled(DATA) for _ in range(6)], cloud.processes[1]
    with report.test('a deletion waits for the backup that another proxy makes, and leaves nothing'):
        backups = site.begin_held(volumes, running=4)
        for backup in backups:
            site.api.action('/backups/' + backup, 'os-force_delete')
        site.api.delete('/backups/' + site.backup(site.filled(DATA))['id'])
        check(all(site.show('/backups/' + backup)['status'] == 'deleting' for backup in set(site.s3.hung)))
        site.s3.release()
        for backup in backups:
            site.api.until('/backups/' + backup, None, looks=5000)
            check(not site.s3.vault.current(backup))
    with report.test('the jobs of a frozen proxy pass to the other, and stay whole when it wakes'):
        backups = site.begin_held(volumes, running=4)
        second.process.send_signal(signal.SIGSTOP)
        try:
            check(site.finish(backups) == {1})
        finally:
            second.process.send_signal(signal.SIGCONT)
        for backup in backups:
            check(site.read(site.restore({'id': backup}), len(DATA)) == DATA)
report.exit()
