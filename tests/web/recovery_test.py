#!/usr/bin/env tests/python
"""Schedules, recovery points and restores."""
from harness import awkward, check, main
from tenant import Things, create, do, follow, only_looks, remove

# Reading a point takes libguestfs, which tests/long/backup/point_files_test.py has. Here a stand-in lists one file.
ONE_FILE = '''
    const {fetch} = window, {submit} = HTMLFormElement.prototype
    const file = {name: 'a b#.txt', quoted_name: 'a%20b%23.txt', type: 'file', size: 1, modified_at: null}
    window.fetch = (url, ...rest) => String(url).includes('/files?')
        ? Promise.resolve(Response.json({files: [file], more: false})) : fetch(url, ...rest)
    HTMLFormElement.prototype.submit = function () {
        window.submitted = this.action
        window.fetch = fetch
        HTMLFormElement.prototype.submit = submit
    }
    location.hash += '/sda1/etc'
'''


class Records(Things):
    def all(self, query=''):
        return self.api.get('compute', self.path)[self.key + 's']


def new_volume(site, name):
    volumes = Things(site, 'volume', '/volumes', 'volume')
    return volumes.becomes(volumes.create(name=name, size=1), status='available')


def schedules(site):
    browser, name = site.browser, awkward('nightly')
    all_schedules = Records(site, 'compute', '/backup-schedules', 'schedule')
    volume = new_volume(site, 'data')
    browser.open('schedules')
    browser.press('@schedules.create')
    browser.fill(source='Volume: data', method='Snapshot', name=name, every='often')
    browser.refused('5m to 52w')
    create(browser, '@schedules.create', source='Volume: data', method='Snapshot', name=name, keep_weekly=4)
    schedule = all_schedules.becomes(name, source_id=volume['id'], method='snapshot', every='1d', keep_weekly=4)
    do(browser, name, '@schedules.change', every='1w', at='sun 03:15', keep_last=1)
    all_schedules.becomes(schedule, every='1w', at='sun 03:15', keep_last=1, keep_weekly=4)

    quota = '/os-quota-sets/' + site.api.project
    site.api.call('PUT', 'volume', quota, {'quota_set': {'snapshots': 0}})
    browser.act(name, '@schedules.run')
    browser.row_says(name, 'SnapshotLimitExceeded')
    browser.audit('schedules')
    site.api.call('PUT', 'volume', quota, {'quota_set': {'snapshots': 10}})
    browser.act(name, '@schedules.run')
    browser.row_says(name, 'OK')
    check(all_schedules.get(schedule)['succeeded_at'])

    remove(browser, name, '@schedules.disable')
    browser.row_says(name, 'turned off')
    browser.act(name, '@schedules.enable')
    all_schedules.becomes(schedule, enabled=True)
    site.log_in('reader')
    browser.open('schedules')
    browser.row(name)
    only_looks(browser)
    site.log_in('member')
    browser.open('schedules')
    remove(browser, name, '@schedules.delete')
    all_schedules.goes(schedule)


def points_and_restores(site):
    browser, name, copy = site.browser, awkward('before'), awkward('copy')
    all_points = Records(site, 'compute', '/recovery-points', 'recovery_point')
    volume = new_volume(site, 'records')
    browser.open('recovery-points')
    create(browser, '@points.create', source='Volume: records', method='Snapshot', name=name)
    point = all_points.becomes(name, status='available', source_id=volume['id'])
    browser.row_says(name, 'available')
    browser.audit('recovery-points')
    do(browser, name, '@points.restore', name=copy)
    browser.row_says(copy, 'completed')
    browser.audit('restores')
    follow(browser, copy)
    browser.sees(Things(site, 'volume', '/volumes', 'volume').becomes(copy, status='available')['id'])
    browser.open('recovery-points')
    do(browser, name, '@points.restoreInPlace')
    Records(site, 'compute', '/restores', 'restore').becomes('records', status='completed', in_place=True,
                                                             volume_ids=[volume['id']])
    browser.open('recovery-points')
    browser.act(name, '@points.files')
    browser.sees('File systems in the recovery point')
    browser.js(ONE_FILE)
    browser.press('@points.download')
    asked = browser.js('return window.submitted')
    check(asked.endswith(f'/{point["id"]}/download/a%20b_.txt?filesystem=sda1&path=/etc/a%20b%23.txt'), asked)
    browser.open('recovery-points')
    remove(browser, name, '@points.delete')
    all_points.goes(point)


if __name__ == '__main__':
    main([schedules, points_and_restores], '--no-compute', role='member')
