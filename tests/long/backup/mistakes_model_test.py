#!/usr/bin/env tests/python
"""Months in which a member calls every API at random, a thief has the admin's password, and the operator errs.

Each step is drawn from a shuffled deck, and some days pass after it. Then:
- every backup that was ever listed is listed and available until its keep-until date, and no date has moved back;
- some of them, and at the end all, restore to the bytes that their sources had.
When all dates have passed, a removed project has left nothing at the target.

SEED repeats the choices of a run. `make backup-mutants` expects this test to find the mutant keep-until-ignored."""
import os
import random
import re

from testkit import nova
from testkit.cloud import Report, check, until_seen
from testkit.fake_s3 import DAY_S, KEYS, FakeS3
from testkit.faulty_site import SIZE, Clock, faulty_site
from testkit.kept_backups import admin_api, new_volume, restored, seconds_of
from testkit.keystone import keystone, request
from testkit.recovery import answer, points, stored
from testkit.routes import PLAIN, all_routes, body_of
from testkit.targets import add_target
from testkit.tenant import Caller

SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
PASSWORD, MARGIN_S, RESTORES_A_STEP = 'a password for tests', 600, 3


class Model:
    def __init__(self, site, rng):
        self.site, self.rng, self.routes = site, rng, all_routes()
        self.dates, self.contents, self.count = {}, {}, 0   # By the ID of a backup.
        self.add_project()
        site.run('target', 'set', 'far', '--all-projects')
        site.run('protect', 'start', 'far', '--project', self.project)

    def new_name(self):
        self.count += 1
        return f'name-{self.count}'

    def add_project(self):
        def call(method, path, body=None):
            return keystone(self.site.cloud, method, path, body, self.site.nova.token)[0]
        self.name = self.new_name()
        self.project = call('POST', '/projects', {'project': {'name': self.name}})['project']['id']
        user = call('POST', '/users', {'user': {'name': self.name, 'password': PASSWORD}})['user']['id']
        role = call('GET', '/roles?name=member')['roles'][0]['id']
        call('PUT', f'/projects/{self.project}/users/{user}/roles/{role}')
        self.volume = None

    def member(self):
        return nova.Api(self.site.cloud, self.name, PASSWORD)

    def swift(self, user, method, path, body=None):
        return self.site.cloud.client().raw(method, f'/v1/AUTH_{user.project}/{path}', body,
                                            {'X-Auth-Token': user.token})

    def listed(self):
        return {one['id']: one for one in answer(self.site.nova, 'backup', 'list', '--all-projects')
                if one.get('keep_until')}

    def work(self):
        """Changes a volume and a bucket, adds an image if the volume is new, and notes what their backups hold."""
        member, wrote = self.member(), {}
        if self.volume is None:
            self.volume, image, data = new_volume(member, self.new_name()), self.new_name(), self.rng.randbytes(5000)
            made = member.ok(201, 'POST', '//v2/images', {'name': image, 'disk_format': 'raw',
                                                          'container_format': 'bare'}, service='image')
            member.ok(204, 'PUT', f'//v2/images/{made["id"]}/file', raw=data, service='image',
                      headers={'Content-Type': 'application/octet-stream'})
            wrote[image] = data
            self.site.fill(self.volume, SIZE)
        self.site.fill(self.volume, 4096, 4096 * self.rng.randrange(SIZE // 4096), self.rng.getrandbits(32))
        wrote |= {self.volume['name']: self.site.read(self.volume, SIZE), self.name: self.rng.randbytes(5000)}
        self.swift(member, 'PUT', self.name)
        check(self.swift(member, 'PUT', self.name + '/object', wrote[self.name])[0] == 201)
        self.site.run('protect', 'now')
        listed = self.check_dates()
        for name, data in wrote.items():
            newest = next(one for one in listed.values() if one['source_name'] == name)
            self.contents[newest['id']] = data

    # --- The invariant. ---

    def kept(self):
        return [name for name, date in self.dates.items() if date > self.site.clock.now() + MARGIN_S]

    def check_dates(self):
        listed = self.listed()
        for name in self.kept():
            check(listed.get(name, {}).get('status') == 'available', 'a backup is lost before its date')
            check(seconds_of(listed[name]['keep_until']) >= self.dates[name], 'a date has moved back')
        self.dates |= {name: seconds_of(one['keep_until']) for name, one in listed.items()}
        return listed

    def read_back(self, backup):
        """Into the admin's project, which is not protected."""
        admin, name = self.site.nova, self.new_name()
        options = '--to-project', 'admin', '--name', name
        if backup['source_type'] == 'volume':
            return restored(self.site, admin, backup, *options)
        answer(admin, 'backup', 'restore', backup['id'], *options)
        if backup['source_type'] == 'bucket':
            return self.swift(admin, 'GET', name + '/object')[2]
        image, = admin.ok(200, 'GET', '//v2/images?name=' + name, service='image')['images']
        with request(f'http://127.0.0.1:{self.site.cloud.base + 2}{image["file"]}', token=admin.token) as got:
            return got.read()

    def check(self, count=None):
        listed = self.check_dates()
        known = [name for name in self.kept() if name in self.contents]
        self.rng.shuffle(known)
        for name in known[:count]:
            check(self.read_back(listed[name]) == self.contents[name], listed[name])

    # --- The deck. ---

    def call_at_random(self, user, routes):
        member, caller = self.member(), Caller(self.site.cloud, user.token)
        owned = {('cinder', 'backups'): stored(member, 'backups'), ('cinder', 'volumes'): stored(member, 'volumes'),
                 ('nova', 'backups'): answer(member, 'backup', 'list'), ('nova', 'recovery-points'): points(member),
                 ('nova', 'backup-schedules'): answer(member, 'schedule', 'list'),
                 ('glance', 'images'): member.ok(200, 'GET', '//v2/images', service='image')['images']}
        calls = []
        for route in routes:
            collection = re.search(r'([^/]*)/\{', route['path'])
            ids = [one['id'] for one in owned.get((route['service'], collection and collection[1]), [])]
            self.rng.shuffle(ids)
            calls += [(route, name) for name in (ids if route['method'] == 'DELETE' else ids[:2]) or [PLAIN['uuid']]]
        self.rng.shuffle(calls)
        for route, name in calls:
            version = route.get('type') and f'{route["type"]} {route["major"]}.{route["version"]}'
            status, text = caller.send(route['service'], route['method'], re.sub(r'\{\w+\}', name, route['path']),
                                       body_of(route), version)
            check(status != 500, (route['path'], text))
        self.delete_everything()

    def member_calls_every_api(self):
        self.call_at_random(self.member(), [route for route in self.routes if route['method'] != 'GET'])

    def thief_calls_the_apis_of_backups(self):
        for path, members in (('/targets/remove', {}), ('/targets/set', {'prefix': 'other'}),
                              ('/targets/set', {'secret_key': 'wrong', 'check': False})):
            check(admin_api(self.site, path, name='far', **members)[0] == 409)
        self.call_at_random(self.site.nova, [route for route in self.routes if route['method'] != 'GET' and
                                             re.search(r'(backups|recovery-points|schedules)/\{', route['path'])])

    def delete_everything(self):
        """Also ends what the random calls have left half done, so that the next backups can succeed."""
        member, admin = self.member(), self.site.api
        until_seen('restores', lambda: [one['status'] for one in answer(member, 'backup', 'restores')],
                   lambda statuses: 'restoring' not in statuses)

        def volumes_left():
            for volume in stored(member, 'volumes'):
                path = '/volumes/' + volume['id']
                if admin.call('DELETE', path + '?cascade=true')[0] == 400 and volume['status'] != 'deleting':
                    admin.call('POST', path + '/action',
                               {'os-reset_status': {'status': 'available', 'attach_status': 'detached'}})
            return stored(member, 'volumes')
        until_seen('the volumes', volumes_left, [].__eq__, pause=0.5)
        for image in member.ok(200, 'GET', '//v2/images', service='image')['images']:
            member.call('DELETE', '//v2/images/' + image['id'], service='image')
        for container in self.swift(member, 'GET', '')[2].decode().split():
            for path in container + '/object', container:
                self.swift(member, 'DELETE', path)
        self.volume = None

    def extra_runs(self):
        for _ in range(6):
            self.work()

    def lower_retention(self):
        start = 'protect', 'start', 'far', '--project', self.project
        self.site.run(*start, '--keep-daily', '0', '--keep-last', '1')
        self.work()
        self.site.run(*start, '--keep-daily', str(self.rng.randint(5, 20)), '--keep-last', '0')

    def stop_protection_and_delete(self):
        self.site.run('protect', 'stop', '--all')
        until_seen('the schedule', lambda: [one['id'] for one in answer(self.member(), 'schedule', 'list')],
                   lambda ids: self.volume['id'] not in ids)
        self.thief_calls_the_apis_of_backups()
        self.site.run('protect', 'start', 'far', '--project', self.project)

    def remove_project(self):
        self.site.run('project', 'remove', self.project, '--yes')
        self.add_project()
        self.site.run('protect', 'start', 'far', '--project', self.project)

    def remove_target(self):
        self.site.run('target', 'remove', 'far', '--force')
        add_target(self.site.cloud.data, 'far', self.site.s3.url, KEYS, '--bucket', 'vault', '--prefix', 'site',
                   '--all-projects')

    def kill_during_a_run(self):
        self.site.run('protect', 'now', '--detach')
        self.site.restart()


def main():
    print(f'# SEED={SEED}')
    report, rng, clock = Report(), random.Random(SEED), Clock()
    s3 = FakeS3(clock.now)
    vault = s3.make('vault')
    with faulty_site(clock, s3) as site:
        model = Model(site, rng)
        deck = [model.member_calls_every_api, model.member_calls_every_api, model.thief_calls_the_apis_of_backups,
                model.delete_everything, model.extra_runs, model.lower_retention, model.stop_protection_and_delete,
                model.remove_project, model.remove_target, model.kill_during_a_run]
        rng.shuffle(deck)
        for step in deck:
            with report.test(f'day {clock.offset // DAY_S}: {step.__name__.replace("_", " ")}', essential=True):
                model.work()
                step()
                site.run('protect', 'now')
                model.check_dates()
                site.pass_time(rng.randint(1, 12) * DAY_S)
                site.run('protect', 'now')
                model.check(RESTORES_A_STEP)
        with report.test('every backup whose date has not passed restores'):
            check(set(model.kept()) & model.contents.keys())
            model.check()
        with report.test('time removes all backups of a removed project'):
            model.remove_project()
            site.pass_time(31 * DAY_S)
            site.run('protect', 'now')
            until_seen('what is left', lambda: (model.listed(), list(vault.current('-backups/'))),
                       lambda left: not any(left), 150)
    report.exit()


main()
