#!/usr/bin/python3
"""The frame around the pages: navigation at both widths, keys, language and theme."""
from selenium.webdriver.common.keys import Keys

from browser import NARROW, WIDE
from harness import check, main


def navigation(site):
    browser = site.browser
    browser.audit('overview')
    browser.open('cluster')
    browser.resize(NARROW)
    browser.open('volumes')
    browser.find('h1', 'Volumes')
    check('@frame.logOut' not in browser.offered(), 'the menu stayed open')
    browser.press('@frame.menu')
    browser.audit('menu')
    browser.type(Keys.ESCAPE, 0)
    browser.find('h1', 'Volumes')
    browser.resize(WIDE)


def keys(site):
    browser = site.browser
    site.log_in('member')
    browser.type('gv', 0)
    browser.find('h1', 'Volumes')
    browser.type('n', 0)
    browser.fill(name='by keys', size=1)
    browser.submit()
    browser.row('by keys')
    check(site.api.named('volume', '/volumes', 'by keys'))
    browser.audit('volumes')
    browser.act('by keys', 'Rename')
    browser.cancel()
    browser.type('?', 0)
    browser.dismiss()


if __name__ == '__main__':
    main([navigation, keys])
