#!/usr/bin/env tests/python
"""Schedules and recovery points of volumes, on a cloud whose clock the test moves. tests/long has those of servers."""
import calendar
import email.utils
import json
import struct
import subprocess
import time

from testkit import cinder, nova, s3_client
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until
from testkit.hosts import FAULTS
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.recovery import answer, command, points, reaches, stored
from testkit.targets import add_target, endpoint_of

DAY_S = 86400
report = Report()


class Site:
    def __init__(self):
        self.cloud = Cloud('--no-compute')
        self.clock = self.cloud.dir + '/clock'
        with open(self.clock, 'wb') as f:
            f.write(bytes(4096))
        self.cloud.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': self.clock}

    def log_in(self):
        self.api, self.admin = nova.demo_of(self.cloud), nova.Api(self.cloud)
        self.volumes = cinder.Api(self.cloud, 'demo', demo_password(self.cloud))

    def set_clock(self, seconds):
        with open(self.clock, 'r+b') as f:
            f.write(struct.pack('q', int((seconds - time.time()) * 10**9)))

    def go_to(self, seconds):
        def arrived():
            self.admin.call('GET', '//')
            return abs(email.utils.parsedate_to_datetime(self.admin.headers['Date']).timestamp() - seconds) < 900
        self.set_clock(seconds)
        until('the cloud has the new time', arrived)
        self.log_in()

    def disk(self, volume):
        return Disk(self.cloud.base + 9, volume)

    def quota(self, **limits):
        self.admin.ok(200, 'PUT', '//v3/os-quota-sets/' + self.api.project, {'quota_set': limits}, service='volume')

    def findings(self):
        done = subprocess.run([PROGRAM, 'health', '--json', '--data', self.cloud.data], capture_output=True)
        return {c['name']: c['cause'] for c in json.loads(done.stdout)['checks']}


def seconds_of(text):
    return calendar.timegm(time.strptime(text, '%Y-%m-%dT%H:%M:%SZ'))


def test_points(site):
    api, volume = site.api, site.volumes.volume(name='data')['id']
    for method, options in ('snapshot', ['--snapshot']), ('backup', []):
        with report.test(f'a {method} is restored as it was, and its deletion leaves nothing'):
            saved = payload(len(method), 1 << 16)
            with site.disk(volume) as disk:
                disk.write(1 << 20, saved)
                point = answer(api, 'backup', 'create', '--volume', 'data', *options)
                disk.write(1 << 20, bytes(1 << 16))
            check((point['status'], point['name'], point['disks'][0]['type']) == ('available', 'data', method), point)
            restore = answer(api, 'backup', 'restore', point['id'], '--name', 'again')
            again, = restore['volume_ids']
            check(restore['status'] == 'completed', restore)
            check(site.volumes.until('/volumes/' + again, 'available')['name'] == 'again')
            check(point['id'] in command(api, 'backup', 'list') and restore['id'] in command(api, 'backup', 'restores'))
            command(api, 'backup', 'delete', point['id'])
            until('it is gone', lambda: not points(api))
            check(stored(api, method + 's') == [])
            with site.disk(again) as disk:
                check(disk.read(1 << 20, 1 << 16) == saved)
            site.volumes.delete('/volumes/' + again)
    with report.test('a backup may fill the quota exactly'):
        site.quota(backups=1)
        point = answer(api, 'backup', 'create', '--volume', volume)
        check('BackupLimitExceeded' in command(api, 'backup', 'create', '--volume', volume, status=1))
        site.quota(backups=10)
        check([p['id'] for p in points(api) if p['status'] == 'available'] == [point['id']], points(api))
        for point in points(api):
            command(api, 'backup', 'delete', point['id'])
        until('they are gone', lambda: not points(api))
    with report.test('a point that has lost a part says so, is not restored, and fails its schedule'):
        doomed = site.volumes.volume()['id']
        body = {'volume_id': doomed, 'method': 'snapshot', 'every': '52w', 'keep_last': 1}
        schedule = '/backup-schedules/' + api.ok(201, 'POST', '/backup-schedules', {'schedule': body})['schedule']['id']
        point = api.ok(202, 'POST', schedule + '/run')['recovery_point']
        until('the run has succeeded', lambda: api.ok(200, 'GET', schedule)['schedule']['succeeded_at'])
        site.volumes.delete(f'/volumes/{doomed}?cascade=true')
        point = answer(api, 'backup', 'show', point['id'])
        check(point['status'] == 'incomplete' and point['disks'][0]['id'] in point['fail_reason'])
        check('incomplete' in command(api, 'backup', 'restore', point['id'], status=1))
        check(api.ok(200, 'GET', schedule)['schedule']['status'] == 'failed')
        api.ok(204, 'DELETE', schedule)
        command(api, 'backup', 'delete', point['id'])
    with report.test('a schedule names its volume, and fails as soon as that is deleted'):
        doomed = site.volumes.volume(name='ledger')['id']
        made = answer(api, 'schedule', 'create', '--volume', doomed, '--name', 'n', '--every', '1w', '--keep-last', '1')
        schedule = '/backup-schedules/' + made['id']
        check((made['status'], made['source_name']) == ('ok', 'ledger'))
        check('ledger' in command(api, 'schedule', 'list'))
        command(api, 'schedule', 'run', made['id'])
        until('the run is noted', lambda: not api.ok(200, 'GET', schedule)['schedule']['running_point_id'])
        site.volumes.delete('/volumes/' + doomed)
        now = api.ok(200, 'GET', schedule)['schedule']
        check((now['status'], now['source_name']) == ('failed', None) and 'volume was deleted' in now['fail_reason'])
        check(made['id'] not in site.findings().get('schedule_failed', ''))
        command(api, 'schedule', 'run', made['id'], status=1)
        until('health names it',
              lambda: f"n ({made['id']}) of volume 'ledger'" in site.findings().get('schedule_failed', ''))
        api.ok(204, 'DELETE', schedule)
        for left in points(api):
            command(api, 'backup', 'delete', left['id'])
    with report.test('a schedule does not follow its volume into another project'):
        given = site.volumes.volume(name='ledger')['id']
        made = answer(api, 'schedule', 'create', '--volume', given, '--name', 'n', '--every', '1w', '--keep-last', '1')
        offer = site.volumes.ok(202, 'POST', '/os-volume-transfer', {'transfer': {'volume_id': given}})['transfer']
        taker = cinder.Api(site.cloud)
        taker.ok(202, 'POST', f'/os-volume-transfer/{offer["id"]}/accept', {'accept': {'auth_key': offer['auth_key']}})
        now = api.ok(200, 'GET', '/backup-schedules/' + made['id'])['schedule']
        check((now['status'], now['source_name']) == ('failed', None))
        api.ok(204, 'DELETE', '/backup-schedules/' + made['id'])
        taker.delete('/volumes/' + given)
    return volume


def test_refusals(site, volume):
    with report.test('bad schedules are refused by name'):
        good = {'volume_id': volume, 'every': '1d', 'keep_last': 1}
        for change, words in (({'every': '1s'}, 'every'), ({'at': '25:00'}, "'at'"), ({'at': 'sun 01:00'}, 'weeks'),
                              ({'keep_last': 0}, 'keep_last'), ({'keep_daily': -1}, 'keep_daily'),
                              ({'server_id': volume}, 'either'), ({'method': 'copy'}, 'method'),
                              ({'target': 'nowhere'}, 'nowhere'), ({'target': 'x', 'method': 'snapshot'}, 'target'),
                              ({'cron': '* * * * *'}, 'cron')):
            refusal = site.api.ok(400, 'POST', '/backup-schedules', {'schedule': good | change})
            check(words in str(refusal), (change, refusal))
        check('0 volumes' in command(site.api, 'schedule', 'create', '--volume', 'none', '--every', '1d', status=1))
        check(answer(site.api, 'schedule', 'list') == [])


def test_schedule(site, volume):
    def state():
        return site.api.ok(200, 'GET', path)['schedule']

    def days():
        """Of the good points, the newest first, counted from the first slot."""
        return [(seconds_of(p['taken_at']) - first) // DAY_S for p in points(site.api, 'schedule_id=' + schedule['id'])
                if p['status'] in ('available', 'deleting')]

    def settles(*wanted):
        until(lambda: (points(site.api), state()),
              lambda: sorted(days()) == list(wanted) and not state()['running_point_id'])

    def runs():
        return site.cloud.log().count('schedule.run schedule=' + schedule['id'])

    with report.test('a schedule runs at its time', essential=True):
        at = time.strftime('%H:%M', time.gmtime(time.time() + DAY_S // 2))
        schedule = answer(site.api, 'schedule', 'create', '--volume', volume, '--snapshot', '--every', 'daily',
                          '--at', at, '--keep-last', '2')
        path, first = '/backup-schedules/' + schedule['id'], seconds_of(schedule['next_run_at'])
        check(schedule['status'] == 'ok' and schedule['at'] == at == schedule['next_run_at'][11:16], schedule)
        own = site.volumes.snapshot(volume, name='data')['id']
        site.go_to(first + 60)
        settles(0)
    with report.test('after an outage of a month it runs once'):
        site.cloud.process.kill()
        site.set_clock(first + 30 * DAY_S + 60)
        site.cloud.process.start()
        site.log_in()
        settles(0, 30)
        check(runs() == 2 and 'missed=29' in site.cloud.log() and state()['status'] == 'ok')
    with report.test('failed runs show to the project and in health, and cost no good point'):
        site.quota(snapshots=3)
        for _ in range(2):
            until('the run before is noted', lambda: not state()['running_point_id'])
            check('SnapshotLimitExceeded' in command(site.api, 'schedule', 'run', schedule['id'], status=1))
        check('SnapshotLimitExceeded' in reaches(site.api, path, 'failed')['fail_reason'])
        check(f"({schedule['id']}) of volume 'data' in project 'demo'" in site.findings()['schedule_failed'])
        settles(0, 30)
    with report.test('after the clock is set back it goes on, and retention keeps the new points'):
        site.quota(snapshots=10)
        site.go_to(first + 5 * DAY_S + 60)
        until('the next run is near', lambda: seconds_of(state()['next_run_at']) == first + 6 * DAY_S)
        site.go_to(first + 6 * DAY_S + 60)
        settles(6, 30)
        check(runs() == 3 and state()['status'] == 'ok' and 'schedule_failed' not in site.findings())
        command(site.api, 'schedule', 'set', schedule['id'], '--keep-last', '1', '--disable')
        last = answer(site.api, 'schedule', 'run', schedule['id'])
        settles(6)
        check({s['id'] for s in stored(site.api, 'snapshots')} == {own, last['disks'][0]['id']})
        check(state()['status'] == 'disabled' and state()['next_run_at'] is None, state())
    with report.test("a deleted schedule's points stay"):
        command(site.api, 'schedule', 'delete', schedule['id'])
        site.api.ok(404, 'GET', path)
        check(days() == [6])


def test_target(site):
    with report.test('a run to a target that does not answer is late, and is kept if its volume is lost too'):
        with Cloud('--no-compute') as far:
            s3 = s3_client.clients(far)[0]
            s3.create_bucket(Bucket='vault')
            add_target(site.cloud.data, 'far', endpoint_of(far), s3.keys, '--bucket', 'vault',
                       '--project', site.api.project)
        volume = site.volumes.volume()['id']
        schedule = answer(site.api, 'schedule', 'create', '--volume', volume, '--target', 'far', '--every', '1h',
                          '--keep-last', '1')
        path = '/backup-schedules/' + schedule['id']
        site.go_to(seconds_of(schedule['next_run_at']) + 3660)
        until('the run begins', lambda: any(p['disks'] for p in points(site.api)))
        point, = points(site.api)
        backup, = until('its backup begins', lambda: stored(site.api, 'backups'))
        site.go_to(seconds_of(schedule['next_run_at']) + 3 * 3600 + 60)
        reaches(site.api, path, 'late')
        check(schedule['id'] in site.findings()['schedule_late'])
        command(site.api, 'schedule', 'delete', schedule['id'])
        for thing in 'volumes/' + volume, 'backups/' + backup['id']:
            site.admin.ok(202, 'POST', f'//v3/{thing}/action', {'os-reset_status': {'status': 'error'}},
                          service='volume')
        check(reaches(site.api, '/recovery-points/' + point['id'], 'error')['disks'] == point['disks'])
        site.volumes.volume()   # Gives a deletion the time to begin.
        check([b['status'] for b in stored(site.api, 'backups')] == ['error'])


def main():
    site = Site()
    with site.cloud:
        site.log_in()
        volume = test_points(site)
        test_refusals(site, volume)
        test_target(site)
        test_schedule(site, volume)
    report.exit()


if __name__ == '__main__':
    main()
