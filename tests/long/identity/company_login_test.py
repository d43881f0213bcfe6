#!/usr/bin/env tests/python
"""Logins at npm's oidc-provider by a real browser and the OpenStack client, and at slapd, on three machines.

Needs `tools/install-deps web oidc`."""
import contextlib
import os
import socket
import subprocess
import urllib.parse

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from testkit.cloud import TOP, Report, check, free_base, until
from testkit.directory import BASE, Directory, group, person
from testkit.keystone import add_demo, keystone, password_auth
from testkit.lab import Lab
from testkit.logins import Holder
from testkit.openid import login_command

ALL, NONE = (True, True, True), (False, False, False)
MODULES = os.path.join(TOP, 'build/oidc')


@contextlib.contextmanager
def real_provider(redirect):
    port = free_base()
    process = subprocess.Popen(['node', os.path.join(TOP, 'tests/long/identity/oidc_provider.mjs'), MODULES, str(port),
                                redirect])
    try:
        until('the provider listens', lambda: socket.socket().connect_ex(('127.0.0.1', port)) == 0, 120)
        yield f'http://127.0.0.1:{port}'
    finally:
        process.terminate()
        process.wait()


def chromium():
    options = webdriver.ChromeOptions()
    options.binary_location = '/usr/lib/chromium/chromium-headless-shell'
    for argument in ('--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--lang=en'):
        options.add_argument(argument)
    return webdriver.Chrome(options=options, service=Service('/usr/bin/chromedriver'))


def element(css):
    until(css, lambda: browser.find_elements(By.CSS_SELECTOR, css), 60)
    return browser.find_element(By.CSS_SELECTOR, css)


def openstack(*args):
    env = {'PATH': os.environ['PATH'], 'OS_AUTH_URL': f'http://127.0.0.1:{c.base}/v3', 'OS_PROJECT_NAME': 'demo',
           'OS_PROJECT_DOMAIN_NAME': 'Default', 'OS_IDENTITY_API_VERSION': '3'}
    return subprocess.run(['openstack', *args, 'token', 'issue', '-f', 'value', '-c', 'id'], env=env, text=True,
                          capture_output=True)


report = Report()
check(os.path.isdir(MODULES), 'run tools/install-deps web oidc')
with Lab() as lab:
    a, b, c = machines = [lab.machine(name, 512, 512) for name in 'abc']
    lab.form(machines, roles='control storage proxy')
    add_demo(a, lab.password)
    dashboard = f'http://127.0.0.1:{b.base + 11}/'
    with real_provider(dashboard) as issuer, chromium() as browser:
        with report.test('a browser logs in at the provider', essential=True):
            done = login_command(a.data, 'oidc', 'corp', '--issuer', issuer, '--client-id', 'ringstack', '--lifetime',
                                 '1m',
                                 '--client-secret-file', '-', '--grant', 'developers=demo:member', secret='secret')
            check(done.returncode == 0, done.stderr)
            browser.get(dashboard)
            element('[data-action="@login.provider"]').click()
            element('[name=login]').send_keys('ann')
            element('[name=password]').send_keys('any\n')
            element('[value=consent] ~ button').click()
            until('the project is shown', lambda: 'demo' in element('.frame').text, 60)

        with report.test('so does the OpenStack client, and its keys expire unless it logs in again'):
            def log_in():
                query = {'client_id': 'ringstack', 'response_type': 'code', 'scope': 'openid profile',
                         'redirect_uri': dashboard}
                browser.get(issuer + '/auth?' + urllib.parse.urlencode(query))
                code = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(browser.current_url).query))['code']
                done = openstack('--os-auth-type', 'v3oidcauthcode', '--os-identity-provider', 'corp', '--os-protocol',
                                 'openid', '--os-discovery-endpoint', issuer + '/.well-known/openid-configuration',
                                 '--os-client-id', 'ringstack', '--os-client-secret', 'secret', '--os-code=' + code,
                                 '--os-redirect-uri', dashboard)
                check(done.returncode == 0, done.stderr)
                return done.stdout.strip()
            anns = Holder(a, log_in(), 'demo')
            check(anns.works() == ALL)
            until('all has expired', lambda: anns.works() == NONE, 120)
            log_in()
            check(anns.works() == (False, True, True))

    with Directory(lab.top) as ldap, report.test('a directory user is locked out in 5 minutes, though a proxy dies'):
        bob = person('bob', 'bob secret')
        ldap.add(bob, group('staff', bob[0]))
        done = login_command(a.data, 'ldap', 'office', '--url', ldap.tls_url, '--base-dn', BASE, '--ca-file', ldap.ca,
                             '--grant', 'staff=demo:member')
        check(done.returncode == 0, done.stderr)
        by_password = ('--os-username', 'bob', '--os-user-domain-name', 'office', '--os-password', 'bob secret')
        check(openstack(*by_password).returncode == 0)
        auth = password_auth({'name': 'bob', 'domain': {'name': 'office'}}, 'bob secret')
        holders = [Holder(m, keystone(m, 'POST', '/auth/tokens', auth)[1], 'demo') for m in (b, c)]
        check([holder.works() for holder in holders] == [ALL, ALL])
        ldap.set(bob[0], 'userAccountControl', 514)
        a.process.kill()
        until('all is refused', lambda: [holder.works() for holder in holders] == [NONE, NONE], 300)
        check('401' in openstack(*by_password).stderr)
report.exit()
