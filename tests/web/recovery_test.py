#!/usr/bin/env tests/python
"""Schedules, recovery points, restores, and the operator's protection."""
import re
import subprocess
from pathlib import Path

from browser import NARROW, WIDE
from harness import awkward, check, main
from tenant import Things, confirm_key, create, do, follow, lose_answer, only_looks, remove
from testkit.cloud import PROGRAM
from testkit.fake_s3 import KEYS, FakeS3

MIB = 1 << 20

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

# Tells the next click that the cloud has no recovery key.
NO_KEY = '''
    const {fetch} = window
    window.fetch = async (url, options) => {
        if (!String(url).endsWith('/recovery-key') || !window.event) return fetch(url, options)
        window.fetch = fetch
        return Response.json({id: null})
    }
'''

# The cells of lists whose text is cut off, or lies outside the screen.
CUT_CELLS = '''
    return [...document.querySelectorAll('.rows td')]
        .filter(td => td.scrollWidth > td.clientWidth + 1 || td.closest('.rows').scrollWidth > innerWidth)
        .map(td => td.innerText)
'''

# Scrolls through a list in small steps, as a finger does. Gives how many of its rows never came into view.
MISSED_ROWS = '''return (async () => {
    const box = document.querySelector('.rows'), seen = new Set(), view = box.getBoundingClientRect()
    const count = Number(box.querySelector('table').ariaRowCount)
    for (let steps = 0; steps < 5 * count && seen.size < count; steps++) {
        for (const row of box.querySelectorAll('tr[data-id]')) {
            const {top, bottom} = row.getBoundingClientRect()
            if (bottom > view.top && top < view.bottom) seen.add(row.ariaRowIndex)
        }
        box.scrollTop += 20
        await new Promise(done => requestAnimationFrame(() => setTimeout(done)))
    }
    return count - seen.size
})()'''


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
    browser.row_says(name, 'The quota “Snapshots” is too small')
    browser.audit('schedules')
    site.api.call('PUT', 'volume', quota, {'quota_set': {'snapshots': 10}})
    browser.act(name, '@schedules.run')
    browser.row_says(name, 'OK')
    browser.row_says(name, 'Volume: data')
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
    site.api.call('DELETE', 'volume', f'/volumes/{volume["id"]}?cascade=true')
    all_schedules.becomes(schedule, status='failed', source_name=None)
    browser.row_says(name, 'What it backs up was deleted')
    check('@schedules.run' not in browser.offered(name))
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
    for suggested in 'records-restored', 'records-restored-2':
        browser.open('recovery-points')
        do(browser, name, '@points.restore')
        Things(site, 'volume', '/volumes', 'volume').becomes(suggested, 10, status='available')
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


def key_id(site):
    return site.api.get('cluster', '/recovery-key')['id']


def recovery_key(site):
    """Neither a lost answer nor a closed dialog leads to backups that nobody can open."""
    browser, first = site.browser, key_id(site)
    site.log_in('admin')
    browser.open('protection')
    browser.sees(first)
    browser.js(NO_KEY)
    browser.press('@protection.start')
    browser.find('dialog h2', 'Create the recovery key')
    browser.refused('has a recovery key already')
    check(key_id(site) == first)
    browser.press('@protection.replaceKey')
    browser.find('dialog [type=submit]:disabled')
    browser.fill(typed=first)
    lose_answer(browser, 'POST', '/recovery-key$')
    browser.refused('')
    unseen = key_id(site)
    check(unseen != first)
    browser.press('@protection.start')
    browser.find('dialog [type=submit]:disabled', 'I have this key')
    check(unseen in browser.find('dialog').text)
    browser.cancel()
    browser.sees(unseen)
    create(browser, '@protection.replaceKey', typed=unseen)
    key = browser.find('dialog .copy code').text
    browser.press('@protection.saveKey')
    path = Path(site.cloud.data, 'recovery-key')
    path.write_bytes(site.downloaded('ringstack-recovery-key'))
    subprocess.run([PROGRAM, 'cluster', 'recovery-key', 'check', path, '--data', site.cloud.data], check=True,
                   capture_output=True)
    browser.fill(typed=key[-5:])
    browser.submit()
    browser.press('@protection.start')
    confirm_key(site)
    browser.find('dialog [name=target]')
    browser.cancel()
    kept = browser.js('return JSON.stringify([localStorage, sessionStorage, location.href])')
    check(key_id(site) != first and key not in kept + site.cloud.log() + str(site.api.get('cluster', '/activity')))


def protect_with_defaults(site):
    browser, far, swift = site.browser, FakeS3(), site.cloud.client().login()

    def target():
        return site.api.get('cluster', '/targets')['targets'][0]

    def settled():
        status = site.api.get('cluster', '/protection')
        return not status['searching'] and not status['unprotected'] and status

    far.make('vault')
    for name in 'empty one', 'empty two':
        new_volume(site, name)
    swift.call('PUT', '/media')
    check(swift.call('PUT', '/media/film', bytes(96 * MIB))[0] == 201)
    site.log_in('admin')
    browser.open('targets')
    browser.press('@targets.add')
    browser.fill(name='far', endpoint=far.url.replace('http', 'https'), access_key=KEYS['access'],
                 secret_key=KEYS['secret'], bucket='vault', ca='no certificate')
    browser.send()
    browser.find('dialog .trouble')
    browser.fill(endpoint=far.url)   # This hides the certificate, which must not be sent again.
    browser.submit()

    browser.open('protection')
    browser.press('@protection.start')
    confirm_key(site)
    browser.sees('allows all projects to use the target')
    lose_answer(browser, 'POST', '/targets/set$')
    browser.send()
    browser.find('dialog .trouble')
    check(not target()['all_projects'], 'the target is open without a plan')
    browser.fill(every='often')
    browser.send()
    browser.sees('5m to 52w')
    check(not target()['all_projects'], 'a refused plan has opened the target')
    browser.fill(every='', all=False, project='admin')
    lose_answer(browser, 'POST', '/protection/start$', late=True)
    browser.refused('stays open')
    check(browser.js('return deliver()') == 200)
    check(not target()['all_projects'] and [one['name'] for one in target()['projects']] == ['admin'], target())
    check([plan['project_name'] for plan in site.until('the first backups', settled)['plans']] == ['admin'])
    check(swift.call('HEAD', '/volumebackups')[0] == 404)
    swift.call('PUT', '/volumebackups')   # As release 0.5 left it.
    create(browser, '@protection.start')
    status = site.until('the second backups', settled)
    check(target()['all_projects'] and 96 * MIB <= status['targets'][0]['recovery_bytes'] < 96.5 * MIB, status)
    names = {item['name'] for item in status['protected_items']}
    check({'empty one', 'empty two', 'media'} <= names and 'volumebackups' not in names, names)
    check(status['protected'] == len(status['protected_items']))
    browser.row_says('far', '96 MiB')
    browser.row_says('media', 'Bucket')
    browser.row_says('empty two', 'Volume')
    browser.audit('protection')
    browser.open('backups')
    browser.press('@backups.import')
    browser.fill(key=Path(site.cloud.data, 'recovery-key').read_text().strip(), project='demo')
    browser.send()
    browser.sees('already has the backup in another project')
    browser.fill(project='admin')
    browser.submit()
    browser.open('all-backups')
    browser.row_says('volumebackups', 'holds volume backups')
    site.log_in('member')
    browser.open('schedules')
    browser.row_says('empty one', 'set by the operator')
    check(browser.offered('empty one') == {'@schedules.run'})


def narrow_korean(site):
    """Takes what protect_with_defaults() has made."""
    browser, time = site.browser, r'\d+:\d\d'
    site.log_in('admin')
    browser.choose(browser.find('[data-action="@frame.language"]'), '한국어')
    browser.resize(NARROW)
    try:
        for page, wanted in (('activity', '했습니다\n.*' + time), ('recovery-points', time), ('all-backups', '버킷'),
                             ('backups', '증분'), ('schedules', '볼륨: empty one'), ('protection', 'media\n버킷')):
            browser.js('location.hash = arguments[0]', '#/' + page)
            browser.find(f'a[href="#/{page}"][aria-current]' if page != 'activity' else '.sentence')
            browser.until(wanted, lambda wanted=wanted: re.search(wanted, browser.js(
                'return [...document.querySelectorAll(".rows td")].map(td => td.innerText).join("\\n")')))
            browser.picture('korean-' + page)
            check(not browser.js(CUT_CELLS), (page, browser.js(CUT_CELLS)))
            if page == 'activity':
                check(browser.js(MISSED_ROWS) == 0, 'rows that wrap cannot be reached')
    finally:
        browser.resize(WIDE)
        browser.js('localStorage.removeItem("language")')
        site.log_out()


def key_after_stop(site):
    """The backups of protect_with_defaults() outlast their plans, and the cloud refuses a new key for their sake."""
    browser = site.browser
    site.log_in('admin')
    status = site.api.call('POST', 'cluster', '/protection/stop', {'all': True})
    check(status['in_use'] and not status['plans'], status)
    browser.open('protection')
    browser.sees('Nothing is protected')
    browser.sees(key_id(site))
    check('@protection.replaceKey' not in browser.offered())


if __name__ == '__main__':
    main([schedules, points_and_restores, recovery_key, protect_with_defaults, narrow_korean, key_after_stop],
         '--no-compute', role='member')
