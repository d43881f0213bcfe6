#!/usr/bin/env tests/python
"""The login page with an OpenID provider and a directory."""
from harness import check, main
from testkit.directory import BASE, Directory, group, person
from testkit.openid import Provider, login_command


def provider(site):
    browser, corp = site.browser, Provider()
    check(corp.set_up(site.cloud.data, 'corp', '--grant', 'developers=demo:member').returncode == 0)
    site.log_out()
    browser.sees('Log in with corp')
    browser.press('@login.provider')
    browser.sees('The provider refused the login: denied')
    browser.driver.get(f'http://127.0.0.1:{site.cloud.base + 11}/?state=1&code=2')
    browser.sees('did not begin in this tab')
    corp.user = {'sub': '1', 'preferred_username': 'ann', 'groups': ['developers']}
    browser.press('@login.provider')
    browser.find('.frame')
    browser.sees('ann')
    browser.sees('demo')
    check('code=' not in browser.driver.current_url, browser.driver.current_url)
    corp.shutdown()


def directory(site):
    with Directory(site.cloud.dir) as ldap:
        bob = person('bob', 'bob secret')
        ldap.add(bob, group('staff', bob[0]))
        done = login_command(site.cloud.data, 'ldap', 'office', '--url', ldap.url, '--base-dn', BASE, '--ca-file',
                             ldap.ca,
                             '--grant', 'staff=demo:member', '--interval', '1')
        check(done.returncode == 0, done.stderr)
        site.log_out()
        site.browser.click('Domain, project and one-time code')
        site.browser.fill(domain='office', user='bob', password='bob secret\n')
        site.browser.find('.frame')
        site.browser.sees('demo')


if __name__ == '__main__':
    main([provider, directory], '--no-compute')
