#!/usr/bin/env tests/python
"""Deletions that wait for hung backups leave the leader free to plan new backups."""
from testkit.backup_jobs import TwoSite
from testkit.cinder_lab import MIB
from testkit.cloud import Report, payload, until
from testkit.two_proxies import Two

JOBS = 40  # More than the leader has workers.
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
report.exit()
