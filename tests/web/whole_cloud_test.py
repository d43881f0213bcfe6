#!/usr/bin/env tests/python
"""The pages about the whole cloud: all projects, protection, jobs, and the activity log's sentences."""
from browser import NARROW, WIDE
from harness import Api, awkward, check, main
from tenant import confirm_key, create, do, follow
from testkit.fake_s3 import KEYS, FakeS3
from testkit.keystone import demo_password
from testkit.targets import add_target


def demo_of(site):
    return Api(site.api.port).log_in('demo', demo_password(site.cloud), 'demo')


def new_volume(site, api, name):
    volume = api.call('POST', 'volume', '/volumes', {'volume': {'name': name, 'size': 1}})['volume']['id']
    site.until('the volume', lambda: api.get('volume', '/volumes/' + volume)['volume']['status'] == 'available')
    return volume


def new_point(api, volume, **fields):
    body = {'recovery_point': {'volume_id': volume, 'method': 'backup', **fields}}
    return api.call('POST', 'compute', '/recovery-points', body)['recovery_point']['id']


def new_image(site, api):
    image = '/images/' + api.call('POST', 'image', '/images', {'disk_format': 'raw', 'container_format': 'bare'})['id']
    api.call('PUT', 'image', image + '/file', bytes(512), {'Content-Type': 'application/octet-stream'})
    site.until('the image', lambda: api.get('image', image)['status'] == 'active')
    return image.split('/')[2]


def new_server(site, api, name):
    """It finds no host, so no guest boots."""
    flavor = api.get('compute', '/flavors')['flavors'][0]['id']
    server = {'name': name, 'imageRef': new_image(site, api), 'flavorRef': flavor, 'networks': 'none'}
    api.call('POST', 'compute', '/servers', {'server': server})


def new_target(site, name):
    far = FakeS3()
    far.make('vault')
    add_target(site.cloud.data, name, far.url, KEYS, '--bucket', 'vault', '--all-projects')
    return far


def find(browser, words):
    browser.write(browser.find('[data-find]'), words)


def all_projects(site):
    browser, demo, name = site.browser, demo_of(site), awkward('wiki')
    point = '/recovery-points/' + new_point(demo, new_volume(site, demo, name), name='nightly')
    site.until('the point', lambda: demo.get('compute', point)['recovery_point']['status'] == 'available')
    site.until('its end in the log', lambda: demo.get('project', '/activity?find=recovery_point.done')['entries'])
    for bucket in 'letters', 'w' * 63:
        demo.call('PUT', 'object-store', f'/v1/AUTH_{demo.project}/{bucket}')
    new_server(site, demo, 'web-1')
    browser.open('recovery-points')
    follow(browser, 'All projects')
    browser.row_says(name + ' · nightly', 'demo')
    follow(browser, 'Everything')
    browser.row_says('letters', 'demo')
    browser.row_says('web-1', 'demo')
    browser.row_says(name, 'demo\tVolume')
    browser.sees('demo\tVolume backup')
    check(not browser.js('return document.querySelector("main .trouble")'), browser.text())
    browser.audit('all-projects')
    check(browser.js('const box = document.querySelector(".rows"); return box.scrollWidth <= box.clientWidth'))
    browser.resize(NARROW)
    try:
        browser.row_says('letters', 'letters\nBucket')
    finally:
        browser.resize(WIDE)
    find(browser, 'demo bucket')
    browser.gone(name)

    role = site.api.named('identity', '/roles', 'member')['id']
    site.api.call('PUT', 'identity', f'/projects/{demo.project}/users/{site.api.user}/roles/{role}')
    browser.act('letters', '@everywhere.open')
    browser.until('the bucket', lambda: browser.js('return location.hash') == '#/objects/letters')
    check(browser.find('select.project').get_attribute('value') == demo.project)
    site.log_in('member')
    browser.open('recovery-points')
    browser.sees('No recovery points')
    check('All projects' not in browser.text() and 'Protection' not in browser.text())


def sentences(site):
    browser, demo = site.browser, demo_of(site)
    demo.call('DELETE', 'volume', '/volumes/' + new_volume(site, demo, 'draft'))
    browser.open('activity')
    browser.sees('demo deleted the volume draft')
    find(browser, 'demo logged done')
    browser.gone('draft')
    browser.sees('demo logged in')
    find(browser, 'created the volume draft done')
    browser.row_says('draft', 'The cloud created the volume draft')
    check('demo created' not in browser.text())
    role = site.api.named('identity', '/roles', 'reader')['id']
    site.api.call('PUT', 'identity', f'/projects/{demo.project}/users/{demo.user}/roles/{role}')
    find(browser, 'reader role')
    browser.sees('admin created the role assignment demo as reader of demo')
    site.api.call('PUT', 'compute', '/os-quota-sets/' + demo.project, {'quota_set': {'cores': 77}})
    find(browser, 'quota')
    browser.sees('admin changed the quota demo')
    site.api.call('DELETE', 'compute', '/os-quota-sets/' + demo.project)
    find(browser, 'quota deleted')
    browser.sees('admin deleted the quota demo')


def deleted_project(site):
    project = site.api.call('POST', 'identity', '/projects', {'project': {'name': 'leaving'}})['project']['id']
    site.api.call('PUT', 'object-store', f'/v1/AUTH_{project}/left-behind')
    site.api.call('DELETE', 'identity', '/projects/' + project)
    site.until('the finding', lambda: project in str(site.api.get('cluster', '/health')['checks']))
    site.log_in('admin')
    site.browser.open('all-projects')
    site.browser.row_says('left-behind', project)


def many_projects(site):
    """The number of requests does not grow with the projects."""
    browser, count = site.browser, 30
    for n in range(count):
        project = site.api.call('POST', 'identity', '/projects', {'project': {'name': f'team-{n}'}})['project']['id']
        site.api.call('PUT', 'object-store', f'/v1/AUTH_{project}/of-team-{n}')
    browser.open('keys')
    browser.js('performance.clearResourceTimings(); location.hash = "#/all-projects/buckets"')
    find(browser, 'of-team-17')
    browser.row_says('of-team-17', '\tteam-17')
    asked = browser.js('return performance.getEntriesByType("resource").map(one => one.name)')
    check(0 < len(asked) < count / 2, asked)


def jobs(site):
    browser, demo, far = site.browser, demo_of(site), new_target(site, 'silent')
    far.outage = 503, 'ServiceUnavailable'
    for api, name in (demo, 'theirs'), (site.api, 'ours'):
        new_point(api, new_volume(site, api, 'disk'), name=name, target='silent')
    backup = {'volume_id': new_volume(site, demo, 'disk'), 'name': 'stuck', 'availability_zone': 'silent'}
    demo.call('POST', 'volume', '/backups', {'backup': backup})
    browser.open('jobs')
    browser.row_says('stuck', 'demo')
    browser.row_says('stuck', '0%')
    browser.row_says('stuck', 'Retrying')
    browser.audit('jobs')
    do(browser, 'stuck', '@jobs.cancel')
    site.log_in('member')
    browser.open('jobs')
    find(browser, 'recovery point')
    browser.row('ours')
    check('theirs' not in browser.text())
    do(browser, 'ours', '@jobs.cancel')
    far.outage = None
    site.until('the end of both', lambda: not site.api.named('compute', '/recovery-points', 'ours')
               and not demo.named('volume', '/backups', 'stuck'))


def protection(site):
    browser = site.browser

    def plans():
        return {plan['project_name']: plan for plan in site.api.get('cluster', '/protection')['plans']}

    new_target(site, 'far')
    new_volume(site, demo_of(site), 'bare')
    image = new_image(site, site.api)
    browser.open('protection')
    browser.sees('Nothing is protected')
    browser.press('@protection.start')
    confirm_key(site)
    browser.fill(all=False, project='admin', target='far', keep_weekly='4')
    browser.submit()
    browser.row_says('admin', '4 weekly')
    browser.row_says('demo', 'Not protected')
    browser.audit('protection')
    site.until("the image's backup", lambda: site.api.named('volume', '/backups', 'image ' + image))
    browser.open('backups')
    browser.row_says('image ' + image, 'server or image')
    site.until('the finding', lambda: 'unprotected' in str(site.api.get('cluster', '/health')))
    browser.open('cluster')
    browser.click('Protection', '.findings a')
    do(browser, 'admin', '@protection.edit', every='6h')
    check((plans()['admin']['every'], plans()['admin']['keep_weekly']) == ('6h', 4), plans())
    create(browser, '@protection.stop', project='demo')
    browser.row_says('demo', 'Left out')
    browser.press('@protection.now')
    browser.sees('The backups have begun')
    create(browser, '@protection.stop', all=True)
    check(not plans())


# Answers the page's requests by the last part of their path, until unstub() is called.
STUB_ANSWERS = '''const send = window.fetch, answers = arguments[0]
window.unstub = () => { window.fetch = send }
window.fetch = async (url, options) => {
    const answer = answers[String(url).split('/').pop()]
    return answer ? Response.json(answer) : send(url, options)
}'''


def slow_protection(site):
    """The answers are made up, since a target falls behind only after a whole interval."""
    browser = site.browser
    gaps = [{'kind': 'volume', 'id': name, 'working': name != 'failed', 'error': error}
            for name, error in (('running', None), ('retried', '503'), ('failed', '503'))]
    targets = [{'name': name, 'recovery_bytes': 0, 'behind': behind, 'slowest_seconds': behind * 3600}
               for name, behind in (('slow', 7), ('fast', 0))]
    status = site.api.get('cluster', '/protection') | {
        'plans': [{'target': 'slow'}], 'protected': 5, 'waiting': 2, 'failed': 2, 'unprotected': gaps,
        'targets': targets}
    health = {'status': 'WARN', 'checks': [{'name': 'backups_behind', 'status': 'WARN', 'cause': 'slow', 'fix': ''}]}
    browser.js(STUB_ANSWERS, {'protection': status, 'verdict': health})
    try:
        browser.open('protection')
        browser.row_says('retried', '503')
        browser.sees('Backups do not keep up')
        browser.press('@verdict.open')
        browser.find('.findings')
        shown = browser.js('return [...document.querySelectorAll(arguments[0])].map(x => x.textContent)',
                           '.findings a, .caution, .facts dd')
        warning = ('Target “slow” does not keep up with the changes. Disks and buckets affected: 7. '
                   'The slowest backup takes 7 hours.')
        check(shown == ['Protection', warning, '5', '1', '2'], shown)
        browser.press('@verdict.open')
    finally:
        browser.js('unstub()')


# Holds the page's next change back until release() is called.
HOLD_CHANGE = '''const send = window.fetch
window.release = undefined
window.fetch = (url, options) => {
    if ((options?.method ?? 'GET') === 'GET') return send(url, options)
    window.fetch = send
    return new Promise(resolve => window.release = resolve).then(() => send(url, options))
}'''


def late_cancel(site):
    """The job ends while the request to cancel it is on its way."""
    browser, api, far = site.browser, site.api, new_target(site, 'late')
    volume = new_volume(site, api, 'ledger')
    for service, path, key, target in (('volume', '/backups', 'backup', 'availability_zone'),
                                       ('compute', '/recovery-points', 'recovery_point', 'target')):
        far.outage = 503, 'ServiceUnavailable'
        made = api.call('POST', service, path, {key: {'volume_id': volume, 'name': 'late-' + service, target: 'late'}})
        path += '/' + made[key]['id']
        browser.open('jobs')
        find(browser, key.replace('_', ' '))
        browser.act('late-' + service, '@jobs.cancel')
        browser.js(HOLD_CHANGE)
        browser.send()
        browser.until('the request', lambda: browser.js('return !!window.release'))
        far.outage = None
        site.until('its end', lambda: api.get(service, path)[key]['status'] == 'available')
        browser.js('release()')
        browser.sees('can be cancelled')
        browser.cancel()
        check(api.get(service, path)[key]['status'] == 'available')


if __name__ == '__main__':
    main([all_projects, sentences, jobs, protection, slow_protection, late_cancel, deleted_project, many_projects],
         '--no-compute')
