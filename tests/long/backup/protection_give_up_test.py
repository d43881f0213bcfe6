#!/usr/bin/env tests/python
"""What a recovery gives up or passes over keeps its backups, and what lives on is backed up again."""
import email.utils
import json
import subprocess
import tempfile
import threading
from pathlib import Path

from testkit import nova, s3_client
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock
from testkit.hosts import FAULTS
from testkit.keystone import demo_password
from testkit.protection import Shop, ProtectedCloud, findings
from testkit.recovery import points, stored

SIZE, LOSSES_SHOWN = 50000, 1000
report, clock = Report(), Clock()
far = FakeS3(clock.now)
vault = far.make('vault')


def timed_site():
    site = ProtectedCloud()
    site.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': clock.file.name}
    return site


def put(site, path, body=None):
    check(site.client().call('PUT', path, body)[0] in (201, 202))


def pass_months(site):
    """Each step is longer than the backups of what was deleted are kept."""
    for _ in range(2):
        clock.advance(31 * DAY_S)
        until('the cloud has the new time', lambda: clock.now() - 60 < email.utils.parsedate_to_datetime(
            site.client().call('HEAD')[1]['date']).timestamp())
        site.run('protect', 'now')


def newest_records():
    """Named, since they are from the command's future."""
    return max(vault.current('control-store/').items(), key=lambda item: item[1].time)[0].split('/')[-1]


def series_with(size):
    """The objects of the series that has a chunk of this size."""
    key, = (key for key, version in vault.current('bucket-backups/').items() if size < len(version.body) < size + 100)
    return set(vault.current(key.rpartition('/')[0]))


def backups_of(api):
    return {one['id']: one['status'] for one in points(api) + stored(api, 'backups')}


def protect(old, safe):
    shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
    shop.add_volume('volume')
    shop.add_image('image')
    put(old, '/bucket')
    put(old, '/bucket/first', payload('first', SIZE))
    put(old, '/many')
    client = old.client()
    for i in range(LOSSES_SHOWN + 50):
        check(client.call('PUT', f'/many/{i}', bytes(2345))[0] == 201)
    recover = old.add_target(far, safe)
    old.run('protect', 'start', 'far', '--all')
    old.run('protect', 'now')
    for key, version in vault.current('bucket-backups/').items():
        if len(version.body) % 2345 == 52:   # A pack of them, with its seal.
            del vault.keys[key]
    return shop, recover


def give_up(new, shop, recover):
    first, parts = series_with(SIZE), set(vault.current('/part-'))
    refused = parts | {key for key in first if len(vault.bodies(key)[0]) > SIZE}
    far.refuse = lambda method, key, query: method == 'GET' and key in refused and (403, 'AccessDenied')
    with report.test('a node that lacks the file of the records gets it again, and deletes it', essential=True):
        file = Path(new.data, 'recovery-records')
        with subprocess.Popen(new.command(*recover), stdout=subprocess.PIPE, text=True) as command:
            watchdog = threading.Timer(120, command.kill)
            watchdog.start()
            check(any('recovering' in line for line in command.stdout))
            file.unlink(missing_ok=True)
            check(any('retrying' in line for line in command.stdout))
            command.kill()
            watchdog.cancel()
        check(not file.exists())
    with report.test('what the target refuses is given up, and losses past the limit share a finding', essential=True):
        new.run('cluster', 'backup', new.dir + '/during')
        found = findings(new.run(*recover, '--give-up', '--json', status=3))
        check([one[1:] for one in found if one[1] != 'object'] == [
            ('bucket', 'admin/bucket'), ('image', 'image'), ('objects', 'admin/many'), ('volume', 'volume')])
        check(len(found) == LOSSES_SHOWN + 4)
        far.refuse = None
    with report.test('a backup of the records from the middle of a recovery is refused', essential=True):
        new.process.stop()
        check('had ended' in new.run('cluster', 'restore', new.dir + '/during', '--replace', status=1))
        new.start()
    with report.test('a bucket that came back without its objects is backed up', essential=True):
        put(new, '/bucket/second', payload('second', 2 * SIZE))
        check(json.loads(new.run('protect', 'now', '--json'))['unprotected'] == [])
        check(series_with(2 * SIZE).isdisjoint(first))
    with report.test('the backups of what did not return stay'):
        had = backups_of(nova.Api(new, 'demo', shop.password))
        check(len(had) >= 3 and set(had.values()) == {'available'})
        pass_months(new)
        api = nova.Api(new, 'demo', shop.password)
        until('the schedule is gone', lambda: not api.ok(200, 'GET', '/backup-schedules')['schedules'])
        check(backups_of(api) == had)
        check(first | parts <= set(vault.current()))
    return first


def rehearse(stage, recover):
    with report.test('an older series stands in for a newer one that cannot be read', essential=True):
        for key in series_with(2 * SIZE):
            del vault.keys[key]
        found = findings(stage.run(*recover, newest_records(), '--rehearsal', '--json', status=3))
        check(('older', 'bucket', 'admin/bucket') in found, found)
        check(stage.client().call('GET', '/bucket/first')[2] == payload('first', SIZE))
    with report.test('a rehearsal whose control store is restored is still a rehearsal'):
        writes = []
        far.refuse = lambda method, key, query: method not in ('GET', 'HEAD') and writes.append((method, key))
        stage.run('cluster', 'backup', stage.dir + '/after')
        stage.process.stop()
        stage.run('cluster', 'restore', stage.dir + '/after', '--replace')
        stage.start()
        check('rehearsal' in stage.run('target', 'check', 'far', status=1) and writes == [])


def main():
    with tempfile.TemporaryDirectory() as safe:
        with ProtectedCloud() as old:
            shop, recover = protect(old, safe)
        with timed_site() as new:
            first = give_up(new, shop, recover)
        with timed_site() as third, report.test('the newer of two series returns, and the older one stays'):
            found = findings(third.run(*recover, newest_records(), '--json', status=3))
            check([one[1:] for one in found if one[0] == 'not-returned' and one[1] != 'object'] == [
                ('bucket', 'admin/bucket'), ('objects', 'admin/many')])
            check(third.client().call('GET', '/bucket/second')[2] == payload('second', 2 * SIZE))
            third.run('protect', 'now')
            pass_months(third)
            check(first <= set(vault.current()))
        with ProtectedCloud() as stage:
            rehearse(stage, recover)
    report.exit()


main()
