#!/usr/bin/env tests/python
"""A member deletes a bucket, and gets it back from the operator's backups."""
import json
import subprocess

from selenium.webdriver.common.by import By

from harness import check, main
from tenant import create, do, follow, only_looks
from testkit.cloud import PROGRAM
from testkit.fake_s3 import KEYS, FakeS3
from testkit.targets import add_target

OBJECTS = {'top': b'first', 'a b#/<i>&.txt': b'second'}
LARGE = bytes(range(256)) * (65 << 12)   # The page uploads so much in parts.


def listed_objects(swift):
    """The page takes its counts from the account's listing."""
    return sum(entry['count'] for entry in json.loads(swift.query('GET', '', 'format=json')[2]))


def deleted_bucket(site):
    browser, far, swift = site.browser, FakeS3(), site.cloud.client().login()

    def holds(bucket, objects):
        swift.close()
        site.until(bucket + ' is restored', lambda: all(
            one['status'] == 'completed' for one in site.api.get('compute', '/restores')['restores']))
        check({name: swift.call('GET', f'/{bucket}/{name}')[2] for name in objects} == objects)

    def open_backups():
        """Returns the name of the only row, which is a time."""
        browser.open('all-backups')
        follow(browser, 'letters')
        browser.sees('Bucket: letters')
        return browser.find('.rows td.wide').text

    far.make('vault')
    swift.call('PUT', '/letters')
    for name, body in OBJECTS.items():
        check(swift.call('PUT', '/letters/' + name, body)[0] == 201)
    browser.open('objects')
    follow(browser, 'letters')
    browser.row('top')
    browser.driver.find_element(By.CSS_SELECTOR, '[data-action="@objects.upload"]').send_keys(site.file('large', LARGE))
    browser.row('large', 60)
    add_target(site.cloud.data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
    for words in ('start', 'far', '--all'), ('stop', '--all'):   # So the lists keep their one backup.
        subprocess.run([PROGRAM, 'protect', *words, '--data', site.cloud.data], check=True, capture_output=True)

    site.until("the account's counts", lambda: listed_objects(swift) == 3)
    browser.open('objects')
    browser.act('letters', '@containers.delete')
    browser.fill(typed='letters')
    browser.confirm('letters')
    check(swift.call('HEAD', '/letters')[0] == 404)
    browser.open('all-backups')
    browser.row_says('letters', 'Bucket')
    browser.audit('all-backups')
    do(browser, 'letters', '@saved.restore')
    browser.row_says('letters', 'completed')
    holds('letters', OBJECTS | {'large': LARGE})
    follow(browser, 'letters')
    browser.row('top')

    swift.call('PUT', '/letters/top', b'ruined')
    backup = open_backups()
    browser.act(backup, '@saved.verify')
    site.until('it is verified', lambda: site.api.get('compute', '/backups')['backups'][0]['verified_at'])
    do(browser, backup, '@saved.restoreInPlace', name='letters')
    holds('letters', OBJECTS)

    for action, folder, row in ('@saved.restoreObjects', 'a b#/', '<i>&.txt'), ('@saved.overwriteObjects', '', 'top'):
        browser.act(open_backups(), '@saved.objects')
        if folder:
            follow(browser, folder)
        do(browser, row, action, name='part')
        holds('part', {folder + row: OBJECTS[folder + row]})

    browser.open('all-backups')
    create(browser, '@saved.restoreProject')
    holds('letters-restored', OBJECTS)

    swift.call('PUT', '/stalled')
    far.outage = 503, 'ServiceUnavailable'
    browser.open('all-backups')
    do(browser, 'letters', '@saved.restoreInPlace', name='stalled')
    activity = site.api.get('project', '/activity?find=restore.done+letters')
    check(activity['entries'] and [job['name'] for job in activity['running'] if job['cancellable']] == ['stalled'])
    browser.act('stalled', '@restores.cancel')
    browser.sees('was cancelled')
    site.log_in('reader')
    open_backups()
    only_looks(browser)


if __name__ == '__main__':
    main([deleted_bucket], '--no-compute', role='member')
