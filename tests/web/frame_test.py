#!/usr/bin/env tests/python
"""The frame around the pages: logging in and out, navigation, keys, tables, language and theme, and Overview."""
import io
import zipfile

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from browser import TABS, NARROW, WIDE
from harness import awkward, check, main
from objects_page import Container

ADMIN_PAGES = {'users', 'groups', 'projects', 'roles', 'quotas', 'flavors', 'volume-types', 'image-properties',
               'cluster', 'machines', 'drives', 'repair', 'top', 'charts', 'usage'}


def pages(browser):
    return browser.js('return [...document.querySelectorAll(".side .links a")].map(a => a.hash.slice(2))')


def focused(browser):
    return browser.js('const e = document.activeElement; return e.dataset.action ?? e.tagName')


def visit(browser, page):
    browser.js('location.hash = "#/" + arguments[0]', page)
    browser.until(page, lambda: browser.js(
        'return document.querySelector(`a[aria-current][href="${location.hash}"]`) && test.loaded()'))


def overview(site):
    browser = site.browser
    site.api.call('POST', 'volume', '/volumes', {'volume': {'size': 7}})
    site.log_in('reader')
    browser.sees('7 GiB of 1,000 GiB')
    check(not browser.js('return document.querySelector("main [data-create], .verdict")'), 'a reader sees too much')
    site.log_in('admin')
    browser.sees('share a file system')
    browser.sees('2 drives')
    browser.audit('overview')


def navigation(site):
    browser = site.browser
    browser.open('machines')
    browser.press('@machines.join')
    browser.sees('ringstack cluster init')
    browser.dismiss()
    browser.resize(NARROW)
    browser.open('volumes')
    browser.find('h1', 'Volumes')
    check('@frame.logOut' not in browser.offered(), 'the menu stayed open')
    browser.press('@frame.menu')
    browser.audit('menu')
    browser.type(Keys.ESCAPE, 0)
    browser.find('h1', 'Volumes')
    browser.resize(WIDE)


def every_page_in_korean(site):
    """Each has the verdict, fits 390 px, and reports no error."""
    browser = site.browser
    browser.choose(browser.find('[data-action="@frame.language"]'), '한국어')
    browser.sees('볼륨')
    browser.choose(browser.find('[data-action="@frame.theme"]'), '어')
    try:
        check(browser.js('return getComputedStyle(document.body).backgroundColor') == 'rgb(20, 23, 28)', 'not dark')
        check(ADMIN_PAGES < set(pages(browser)))
        browser.resize(NARROW)
        for page in (*pages(browser), *TABS):
            visit(browser, page)
            check(not browser.js('return test.overflowing().length || document.querySelector(".trouble")'), page)
            check('클러스터' in browser.find('.verdict summary').text, page)
            browser.picture('korean-' + page)
        visit(browser, 'cluster')
        browser.audit('korean')
    finally:
        browser.resize(WIDE)
        browser.js('localStorage.removeItem("language"); localStorage.removeItem("theme")')
        site.log_out()


def roles(site):
    browser = site.browser
    for role in 'member', 'reader':
        site.log_in(role)
        check(not ADMIN_PAGES & set(pages(browser)), pages(browser))
        browser.js('location.hash = "#/drives"')
        browser.find('h1', 'Overview')


def keys(site):
    """A volume is made and deleted without the mouse."""
    browser, name = site.browser, 'by keys'
    site.log_in('member')
    browser.driver.refresh()
    browser.find('.frame')
    browser.type(Keys.TAB + Keys.ENTER, 0)
    check(focused(browser) == 'MAIN', focused(browser))
    browser.until('the page', lambda: browser.type('gv', 0) or browser.js('return location.hash') == '#/volumes')
    browser.find('h1', 'Volumes')
    browser.type('n', 0)
    browser.find('dialog form')
    browser.type(name + Keys.ENTER, 0)
    browser.row_says(name, 'available')
    check(site.api.named('volume', '/volumes', name))
    browser.type('/by k', 0)
    browser.sees('1 of 2')
    for _ in range(30):
        if focused(browser) != '@menu.open':
            browser.type(Keys.TAB, 0)
    browser.type(Keys.ENTER, 0)
    browser.find('[role=menu]')
    browser.type(Keys.ARROW_UP + Keys.ENTER, 0)
    browser.find('dialog .names li', name)
    browser.type(Keys.ESCAPE, 0)
    browser.until('the focus back at the menu', lambda: focused(browser) == '@menu.open')
    browser.type(Keys.ENTER, 0)
    browser.find('[role=menu]')
    browser.type(Keys.ARROW_UP + Keys.ENTER, 0)
    browser.find('dialog [type=submit]:focus')
    browser.type(Keys.ENTER, 0)
    site.until('the deletion', lambda: not site.api.named('volume', '/volumes', name))
    browser.until('no question', lambda: not browser.js('return document.querySelector("dialog")'))
    browser.type('?', 0)
    browser.dismiss()


def tables(site):
    """More users than a page of the API has are found, sorted, chosen and changed together."""
    browser, api = site.browser, site.api
    ids = [api.call('POST', 'identity', '/users', {'user': {'name': f'many-{i}', 'enabled': False}})['user']['id']
           for i in range(1010)]
    browser.open('users')
    browser.write(browser.find('[data-action="@table.find"]'), 'many-')
    browser.sees('1010 of ')
    browser.click('Name', '[data-action="@table.sort"]')
    browser.until('the last one first', lambda: browser.js('return test.rows("many-")[0].dataset.title') == 'many-1009')
    browser.write(browser.find('[data-action="@table.find"]'), 'many-100')
    browser.sees('11 of ')
    browser.press('@table.chooseAll')
    browser.click(None, '[data-title="many-100"] [data-action="@table.choose"]')
    browser.click('Delete (10)')
    browser.find('dialog .names li', 'many-1009')
    api.call('DELETE', 'identity', '/users/' + ids[1005])
    browser.refused('1 of 10 failed. many-1005: ')
    check([api.send('GET', 'identity', '/users/' + ids[i])[0] for i in (100, 1000, 1009)] == [200, 404, 404])


def failures(site):
    """An answer that breaks a page takes only that page along. A failed action stays in view until it is closed."""
    browser = site.browser
    browser.js('''window.realFetch = fetch
                  window.fetch = async (url, options) => {
                      if (url.includes('/auth/tokens')) throw new Error()
                      return url.includes('/os-keypairs') ? new Response('{"keypairs": [{}]}') : realFetch(url, options)
                  }''')
    browser.open('keys')
    browser.find('[data-action="@frame.again"]')
    browser.js('window.brokenFetch = fetch; window.fetch = realFetch')
    browser.press('@frame.again')
    browser.sees('No key pairs yet')
    browser.js('window.fetch = brokenFetch')
    browser.open('account')
    browser.press('@account.openrc')
    browser.find('.notice.bad')
    browser.js('window.fetch = realFetch')
    browser.click(None, '.notice.bad [data-action="@notice.close"]')
    browser.until('no notice', lambda: 'does not answer' not in browser.text())


def refusals(site):
    """A quota's refusal has the limit, the use and the next step, in the user's language. IDs become names."""
    browser, api = site.browser, site.api
    network = api.call('POST', 'network', '/networks', {'network': {'name': 'the first'}})['network']['id']
    used = api.get('network', f'/quotas/{api.project}/details')['quota']['network']['used']
    api.call('PUT', 'network', '/quotas/' + api.project, {'quota': {'network': used}})
    site.log_in('member')
    for language, text in (('한국어', f'“네트워크” 할당량이 부족합니다. 한도 {used} 중 {used} 사용 중'),
                           ('English', f'“Networks” is too small: {used} of {used} in use, and 1 more needed. Delete')):
        browser.choose(browser.find('[data-action="@frame.language"]'), language)
        browser.js('location.hash = "#/networks/list"')
        browser.press('@networks.create')
        browser.fill(network='one too many', cidr='10.9.0.0/24')
        browser.refused(text)
    check(not api.named('network', '/networks', 'one too many'))
    api.call('DELETE', 'network', '/quotas/' + api.project)

    api.call('POST', 'network', '/ports', {'port': {'network_id': network}})
    browser.act('the first', 'Delete')
    browser.send()
    said = browser.find('dialog .trouble').text
    check('still in use' in said and '“the first”' in said and network not in said, said)
    browser.cancel()

    box = Container(site, 'small', X_Container_Meta_Quota_Bytes='2048')
    box.put('old', bytes(1024))
    box.show()
    browser.find('[data-action="@table.find"]')
    browser.driver.find_element('css selector', '[data-action="@objects.upload"]').send_keys(
        site.file('large', bytes(2000)))
    browser.sees('“Size of the bucket” is too small for this: 1 KiB of 2 KiB in use')
    check(box.names() == ['old'])
    site.role = None


def deletion_on_own_page(site):
    browser, api = site.browser, site.api
    image = api.call('POST', 'image', '/images', {'name': 'disk', 'disk_format': 'raw', 'container_format': 'bare'})
    api.call('PUT', 'image', f'/images/{image["id"]}/file', b'\1' * 4096, {'Content-Type': 'application/octet-stream'})
    server = {'name': 'doomed', 'imageRef': image['id'], 'networks': 'none',
              'flavorRef': api.get('compute', '/flavors')['flavors'][0]['id']}
    made = {'servers': api.call('POST', 'compute', '/servers', {'server': server})['server'],
            'volumes': api.call('POST', 'volume', '/volumes', {'volume': {'name': 'doomed', 'size': 1}})['volume']}
    for page, service in ('servers', 'compute'), ('volumes', 'volume'):
        browser.js('location.hash = arguments[0]', f'#/{page}/{made[page]["id"]}')
        browser.act(None, f'@{page}.delete')
        browser.confirm('doomed')
        browser.until('the list', lambda: browser.js('return location.hash') == '#/' + page)  # noqa: B023
        browser.gone('doomed')
        check(not api.named(service, '/' + page, 'doomed') and not browser.js('return test.find(".trouble", null)'))
    browser.click('Open the recycle bin')
    browser.row('doomed')

    other = api.call('POST', 'volume', '/volumes', {'volume': {'name': 'by another', 'size': 1}})['volume']['id']
    browser.js('location.hash = arguments[0]', '#/volumes/' + other)
    browser.sees('available')
    api.call('DELETE', 'volume', '/volumes/' + other)
    browser.js('document.dispatchEvent(new Event("visibilitychange"))')
    browser.sees('does not exist, or was deleted')
    check('available' not in browser.text())


def ticks_on_two_pages(site):
    browser, box = site.browser, Container(site, 'paged')
    names = [f'{number:03}' for number in range(203)]
    for name in names:
        box.put(name)

    def tick(name):
        browser.hit(browser.row(name).find_element('css selector', '[type=checkbox]'))
    box.show()
    tick('001')
    browser.press('@table.next')
    tick('201')
    browser.press('@objects.archive')
    browser.submit()
    with zipfile.ZipFile(io.BytesIO(site.downloaded('paged.zip'))) as saved:
        check({name: saved.read(name) for name in saved.namelist()} == {'001': b'001', '201': b'201'})
    browser.press('@table.previous')
    tick('002')
    browser.press('@table.untick')
    tick('003')
    browser.press('@table.next')
    tick('202')
    browser.click('Delete (2)')
    browser.confirm('003', '202')
    site.until('the deletion', lambda: set(names) - set(box.names()) == {'003', '202'})
    browser.gone('202')
    browser.press('@table.previous')
    browser.row('004')
    check('@objects.archive' not in browser.offered(), 'a deleted row is still ticked')


def double_click(site):
    """Neither a double click nor a second click during the request makes a second key."""
    browser, path = site.browser, f'/users/{site.api.user}/credentials/OS-EC2'
    before = len(site.api.get('identity', path)['credentials'])
    browser.open('account')
    browser.js('''window.realFetch = fetch
                  const held = new Promise(resolve => window.release = resolve)
                  window.fetch = async (url, o) => (await (o?.method === 'POST' && held), realFetch(url, o))''')
    button = browser.find('[data-action="@s3keys.create"]')
    ActionChains(browser.driver).double_click(button).pause(0.6).click(button).perform()
    browser.js('release(); window.fetch = realFetch')
    browser.dismiss()
    check(len(site.api.get('identity', path)['credentials']) == before + 1)


def project_switch(site):
    browser, api, name = site.browser, site.api, awkward('other')
    project = api.call('POST', 'identity', '/projects', {'project': {'name': name}})['project']['id']
    role = api.named('identity', '/roles', 'member')['id']
    api.call('PUT', 'identity', f'/projects/{project}/users/{api.user}/roles/{role}')
    browser.driver.refresh()
    site.role = None
    browser.choose(browser.find('[data-action="@frame.project"]'), name)
    browser.until('the pages of a member', lambda: 'users' not in pages(browser))
    token = api.call('GET', 'identity', '/auth/tokens', None, {'X-Subject-Token': browser.token()})['token']
    check(token['project']['id'] == project, token)


def sessions(site):
    """A session that ended elsewhere says so. Logging out revokes the token and leaves nothing in the browser."""
    browser, (name, password) = site.browser, site.user('member')
    site.role = None
    site.api.call('DELETE', 'identity', '/auth/tokens', None, {'X-Subject-Token': browser.token()})
    browser.js('location.hash = "#/account"')
    browser.sees('Your session has ended')
    browser.fill(user=name, password='wrong\n')
    browser.sees('Request id')
    browser.fill(password=password + '\n')
    token = browser.until('a token', browser.token)
    browser.press('@frame.logOut')
    browser.find('input[name=password]')
    site.until('revoked', lambda: site.api.send('GET', 'identity', '/auth/tokens', None,
                                                {'X-Subject-Token': token})[0] == 404)
    check(browser.js('return sessionStorage.length') == 0 and not browser.driver.get_cookies(), 'something is left')


if __name__ == '__main__':
    main([overview, navigation, every_page_in_korean, roles, keys, failures, refusals, deletion_on_own_page,
          ticks_on_two_pages, double_click, project_switch, tables, sessions], '--no-compute')
