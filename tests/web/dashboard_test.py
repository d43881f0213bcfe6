#!/usr/bin/python3
"""The dashboard by real clicks in headless Chromium, against a real cloud.

  dashboard_test.py [NAME]...    (default: all of images volumes objects object_names networks groups addresses keys server looks)

WEB_PICTURES=DIR leaves screenshots there. The server test needs root and the tiny guest (`make test-images`)."""
import contextlib
import os
import sys

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(TOP, 'tests', folder) for folder in ('api', 'guest', 'web')]
import console_text
import images as guest_images
from browser import Browser, downloaded
from cloud import PASSWORD, Cloud, Report, check, payload

MIB = 1024 * 1024
PICTURES = os.environ.get('WEB_PICTURES')
BOOT_S = 180   # A guest without KVM on a busy machine.


def picture(browser, name):
    if PICTURES:
        os.makedirs(PICTURES, exist_ok=True)
        browser.driver.save_screenshot(os.path.join(PICTURES, name + '.png'))


def write(directory, name, data):
    path = os.path.join(directory, name)
    with open(path, 'wb') as f:
        f.write(data)
    return path


def upload_image(browser, path, name):
    browser.click('Images')
    browser.click('Upload image')
    browser.fill(file=path, name=name)
    browser.submit('Upload')
    browser.row_says(name, 'active')


# --- Tests, in the order of the navigation. ---

def log_in(browser, cloud):
    """By the keyboard alone; a wrong password is told in words."""
    browser.fill(user='admin', password='wrong\n')
    browser.sees('Request id')
    browser.fill(password=PASSWORD + '\n')
    browser.sees('Volume space')


def images(browser, cloud):
    upload_image(browser, write(cloud.dir, 'small.raw', payload(1, 3 * MIB)), 'small')
    browser.act('small', 'Create volume')
    browser.fill(name='copy')
    browser.submit('Create')
    browser.click('Volumes')
    browser.row_says('copy', 'available')


def volumes(browser, cloud):
    browser.click('Volumes')
    browser.click('Create volume')
    browser.fill(name='disk', size=1)
    browser.submit('Create')
    browser.row_says('disk', 'available')
    browser.act('disk', 'Extend')
    browser.fill(size=3)
    browser.submit('Extend')
    browser.row_says('disk', '3 GiB')
    browser.row_says('disk', 'available')
    browser.act('disk', 'Delete')
    browser.submit('Delete')
    browser.gone('disk')


def objects(browser, cloud):
    """What went up comes back, as a file."""
    data = payload(2, 5 * MIB)
    browser.click('Objects')
    browser.click('Create container')
    browser.fill(name='papers')
    browser.submit('Create')
    browser.click('papers')
    browser.find('label.button', 'Upload').find_element('css selector', 'input').send_keys(write(cloud.dir, 'a b%c.bin', data))
    browser.row_says('a b%c.bin', '5 MiB')
    picture(browser, 'objects')
    browser.act('a b%c.bin', 'Download')
    check(downloaded(browser, os.path.join(cloud.dir, 'downloads/a b%c.bin')) == data, 'other bytes came back')


def object_names(browser, cloud):
    """Names that look like paths or URLs address their own object, and nothing in another container."""
    c = cloud.client()

    def put(path):
        check(c.call('PUT', path, path.encode() if path.count('/') > 1 else None)[0] == 201, path)

    def put_segmented(path, segment):
        put(segment)
        check(c.raw('PUT', c.path + path + '?multipart-manifest=put', '[{"path": "%s"}]' % segment, {'X-Auth-Token': c.token})[0] == 201)

    def delete(name, action='Delete'):
        browser.act(name, action)
        browser.submit('Delete')
        browser.gone(name)

    for path in ('/keep', '/keep/plain', '/scratch', '/..', '/../..//file', '/../../file'):
        put(path)
    put_segmented('/keep/report.txt', '/keep/part')
    put_segmented('/scratch/big', '/keep/part-of-big')
    put_segmented('/scratch/a-big', '/scratch/z-part')
    for name in ('../keep/report.txt', '../keep/plain', '..\\keep\\plain', '%2e%2e/keep/plain', '..', '.', 'a/../b', '/', '//', 'dir/',
                 '%', 'a?b', 'a#b', ' a ', 'plain'):
        put('/scratch/' + name)
    browser.click('Objects', '.side a')
    browser.click('..')
    browser.click('../')
    browser.click('/')
    browser.gone('/')
    browser.act('file', 'Download')
    check(downloaded(browser, os.path.join(cloud.dir, 'downloads/file')) == b'/../..//file', 'another object came back')
    browser.find('label.button', 'Upload').find_element('css selector', 'input').send_keys(write(cloud.dir, 'up#?', b'up'))
    browser.row('up#?')
    delete('file')
    check(c.call('GET', '/..')[2] == b'..//up#?\n../file\n', c.call('GET', '/..'))
    browser.click('Objects', '.side a')
    for container in ('scratch', '..'):
        delete(container, 'Delete with contents')
        check(c.call('HEAD', '/' + container)[0] == 404, container)
    check(c.call('GET', '/keep')[2] == b'part\nplain\nreport.txt\n', c.call('GET', '/keep'))


def networks(browser, cloud):
    browser.click('Networks')
    browser.click('Create network')
    browser.fill(network='inner', cidr='10.7.0.0/24')
    browser.submit('Create')
    browser.click('Create router')
    browser.fill(name='gate', outside='public')
    browser.submit('Create')
    browser.click('Routers')
    browser.act('gate', 'Add subnet')
    browser.fill(subnet='10.7.0.0/24')
    browser.submit('Connect')
    browser.row_says('gate', '10.7.0.0/24')
    browser.click('Networks')
    browser.until('the router in the drawing', lambda: 'gate' in browser.find('.topology svg').text)


def groups(browser, cloud):
    browser.click('Security groups')
    browser.click('Create security group')
    browser.fill(name='web')
    browser.submit('Create')
    browser.click('web')
    browser.click('Add rule')
    browser.fill(first=443)
    browser.submit('Create')
    browser.sees('443')


def addresses(browser, cloud):
    browser.click('Floating IPs')
    browser.click('Get an address')
    browser.submit('Get an address')
    address = browser.find('.rows tbody tr[data-id]').text.split()[0]
    browser.act(address, 'Release')
    browser.submit('Release')
    browser.gone(address)


def keys(browser, cloud):
    """The private key is given once, to the browser."""
    browser.click('Key pairs')
    browser.click('Create key pair')
    browser.fill(name='mine')
    browser.submit('Create')
    browser.row_says('mine', 'ssh')
    check(b'PRIVATE KEY' in downloaded(browser, os.path.join(cloud.dir, 'downloads/mine.pem')))


def server(browser, cloud):
    """The five steps: from nothing to a server, and to its login prompt on its screen in the page."""
    check(os.geteuid() == 0, 'servers need root')
    upload_image(browser, guest_images.path('guest.qcow2'), 'guest')
    browser.click('Launch a server')
    browser.fill(volumeName='records', size=1)
    picture(browser, 'launch')
    browser.click('Next')
    browser.fill(net='A new network')
    browser.fill(network='office', cidr='10.8.0.0/24')
    browser.click('Next')
    browser.fill(image='guest')
    browser.click('m1.nano', 'label')
    browser.click('Next')
    browser.fill(name='first')
    browser.click('Create', 'form button')
    browser.sees('Show it in the list', 60)
    browser.click('Show it in the list')
    browser.row('first')
    browser.row_says('first', 'active', BOOT_S)
    picture(browser, 'servers')
    browser.act('first', 'Open the screen')
    browser.until('login: on the screen', lambda: any('login:' in line for line in screen(browser)), BOOT_S)
    picture(browser, 'screen')
    by_url(browser, cloud)
    browser.click('Serial line')
    browser.until('login: on the serial line', lambda: browser.type('\n') or 'login:' in browser.find('.xterm-rows').text)
    browser.click('Networks', '.side a')
    browser.until('the server in the drawing', lambda: 'first' in browser.find('.topology svg').text)
    picture(browser, 'networks')
    browser.click('Servers')
    browser.act('first', 'Delete')
    browser.submit('Delete')
    browser.gone('first', 60)


def by_url(browser, cloud):
    """`openstack console url show` names a page of the console port, which shows the same."""
    url = browser.driver.execute_async_script('''
        const { token } = JSON.parse(sessionStorage['ringstack.session']), [server, done] = arguments
        fetch(`/api/compute/v2.1/servers/${server}/remote-consoles`, { method: 'POST',
            headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json', 'OpenStack-API-Version': 'compute 2.79' },
            body: JSON.stringify({ remote_console: { protocol: 'vnc', type: 'novnc' } }) }).then(a => a.json()).then(a => done(a.remote_console.url))''',
        browser.driver.current_url.split('/')[-2])
    check(url.startswith('http://127.0.0.1:%d/' % (cloud.base + 10)), url)
    page = browser.driver.current_window_handle
    browser.driver.switch_to.new_window('tab')
    browser.driver.get(url)
    browser.until('login: at ' + url, lambda: any('login:' in line for line in screen(browser)))
    browser.driver.close()
    browser.driver.switch_to.window(page)


def screen(browser):
    canvas = browser.driver.execute_script(console_text.SCRIPT)
    return console_text.read(*canvas) if canvas else []


def looks(browser, cloud):
    """Another language, another theme, and back."""
    choices = browser.driver.find_elements('css selector', '.choices select')
    choices[0].send_keys('한')
    browser.sees('볼륨')
    browser.driver.find_elements('css selector', '.choices select')[1].send_keys('어')
    picture(browser, 'korean')
    check(browser.driver.execute_script('return getComputedStyle(document.body).backgroundColor') == 'rgb(20, 23, 28)', 'not dark')
    browser.driver.find_element('css selector', '.choices select').send_keys('E')
    browser.driver.find_elements('css selector', '.choices select')[1].send_keys('L')
    browser.click('Overview')
    browser.sees('Volume space')
    picture(browser, 'overview')


def log_out(browser, cloud):
    """A session that ended elsewhere says so. After logging out nothing is left in the browser, and the pages broke no rule of their own."""
    status = browser.driver.execute_async_script('''
        const { token } = JSON.parse(sessionStorage['ringstack.session']), done = arguments[0]
        fetch('/api/identity/v3/auth/tokens', { method: 'DELETE', headers: { 'X-Auth-Token': token, 'X-Subject-Token': token } }).then(answer => done(answer.status))''')
    check(status == 204, status)
    browser.sees('Your session has ended')
    browser.fill(user='admin', password=PASSWORD + '\n')
    browser.click('Log out admin')
    browser.find('input[name=password]')
    check(browser.driver.execute_script('return sessionStorage.length') == 0, 'the token is still there')
    check(not browser.driver.get_cookies(), 'there is a cookie')
    complaints = browser.complaints()   # Given once.
    check(not complaints, complaints)


CHOICE = [images, volumes, objects, object_names, networks, groups, addresses, keys, server, looks]


def main():
    wanted = [t for t in CHOICE if t.__name__ in sys.argv[1:]] or CHOICE
    report = Report()
    with contextlib.ExitStack() as stack:
        cloud = stack.enter_context(Cloud())
        browser = stack.enter_context(Browser('http://127.0.0.1:%d/' % (cloud.base + 11), os.path.join(cloud.dir, 'downloads')))
        for test in [log_in] + wanted + [log_out]:
            with report.test(test.__name__):
                test(browser, cloud)
    report.exit()


if __name__ == '__main__':
    main()
