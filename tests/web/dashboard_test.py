#!/usr/bin/python3
"""Logging in and out, language and theme. WEB_PICTURES=DIR leaves screenshots there."""
import contextlib
import os
import sys

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(TOP, 'tests', folder) for folder in ('api', 'guest', 'web')]
from browser import Browser
from cloud import PASSWORD, Cloud, Report, check

PICTURES = os.environ.get('WEB_PICTURES')


def picture(browser, name):
    if PICTURES:
        os.makedirs(PICTURES, exist_ok=True)
        browser.driver.save_screenshot(os.path.join(PICTURES, name + '.png'))


def log_in(browser, cloud):
    """By the keyboard alone; a wrong password is told in words."""
    browser.fill(user='admin', password='wrong\n')
    browser.sees('Request id')
    browser.fill(password=PASSWORD + '\n')
    browser.sees('Volume space')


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


CHOICE = [looks]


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
