#!/usr/bin/env tests/python
"""Volume backups across upgrades, beside a proxy of release 0.4, and when the proxy that makes them goes away."""
import signal

from testkit import older
from testkit.backup_jobs import HoldingS3, TwoSite
from testkit.cinder_lab import MIB
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until
from testkit.fake_s3 import KEYS
from testkit.target_backups import TargetLab
from testkit.two_proxies import Two

RELEASES = {'0.3': '6ceb09c3', '0.4': 'a145e6fa'}
SIZE, DATA = 4 * MIB, payload(1, 65536)
report = Report()


def restart(process, program):
    process.stop()
    process.program = program
    process.start()


def check_upgrade(program):
    s3 = HoldingS3()
    with Cloud('--no-compute', program=program) as cloud:
        site = TargetLab(cloud, s3.url, KEYS)
        volume, made = site.filled(payload(2, SIZE)), []
        for day in range(12):
            site.scatter(volume, SIZE, day, percent=15)
            made.append((site.send(volume, incremental=day > 0), site.read(volume, SIZE)))
        restart(cloud.process, PROGRAM)
        site.login()
        site.scatter(volume, SIZE, 100)
        made.append((site.send(volume, incremental=True), site.read(volume, SIZE)))
        sent = sum(len(part.body) for part in s3.vault.current(made[-1][0]['id']).values())
        print('# sent %d of %d bytes' % (sent, SIZE))
        check(made[-1][0]['is_incremental'] and sent < SIZE / 4, sent)
        for backup, contents in made[::3]:
            check(site.read(site.restore(backup), SIZE) == contents)


def check_restore(site, backups):
    for backup in backups:
        check(site.read(site.restore({'id': backup}), len(DATA)) == DATA)


def check_two_proxies(cloud):
    site, second = TwoSite(cloud), cloud.processes[1]
    volumes = [site.filled(DATA) for _ in range(6)]
    with report.test('beside a proxy of 0.4, one proxy makes all backups', essential=True):
        restart(cloud.processes[0], PROGRAM)
        site.login()
        check(len(site.finish(site.begin_held(volumes, running=2))) == 1)
    with report.test('after the upgrade both do', essential=True):
        restart(second, PROGRAM)
        until('both work', lambda: site.finish(site.begin_held(volumes, running=3)) == {1, 2}, 60)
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
        check_restore(site, backups)


for release, commit in RELEASES.items():
    with report.test(f'backups of {release} restore, and the next one is incremental'):
        check_upgrade(older.build(commit))
two = Two()
for process in two.processes:
    process.program = older.build(RELEASES['0.4'])
with two:
    check_two_proxies(two)
report.exit()
