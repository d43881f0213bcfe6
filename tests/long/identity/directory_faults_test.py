#!/usr/bin/env tests/python
"""Samba AD and slapd, with their default settings and 2,000 users each, behind a proxy that delays, cuts and empties
replies. No enabled user loses access within the grace period, and a disabled one loses it within five minutes.
Needs `tools/install-deps samba`. SEED chooses other faults."""
import contextlib
import os
import random
import shutil
import time

from testkit.cloud import Cloud, Report, check, until
from testkit.directory import BASE, PASSWORD, READER, ActiveDirectory, Directory, group, person
from testkit.keystone import keystone, password_auth
from testkit.ldap_proxy import LdapProxy
from testkit.logins import Holder, health
from testkit.openid import login_command

ALL, NONE = (True, True, True), (False, False, False)
USERS, WATCHED, SECRET = 2000, (0, 1, 2, 700, 1501, 1999), 'User-secret-1'
INTERVAL_S, LOCK_OUT_S = 10, 300
rng, report = random.Random(int(os.environ.get('SEED', 1))), Report()


def account(name, password=None):
    """An entry of Active Directory. A password takes long to set, so most have none."""
    login = {'unicodePwd': f'"{password}"'.encode('utf-16-le'), 'userAccountControl': 512}
    return f'cn=Person {name},cn=Users,{BASE}', {
        'objectClass': 'user', 'sAMAccountName': name, 'userPrincipalName': name + '.long@example.org',
        **(login if password else {'userAccountControl': 544})}


class Company:
    def __init__(self, cloud, name, directory, people, bind_dn, password, grants):
        self.cloud, self.name, self.directory, self.people = cloud, name, directory, people
        self.proxy = LdapProxy(directory)
        done = login_command(cloud.data, 'ldap', name, '--url', self.proxy.url, '--base-dn', BASE, '--bind-dn', bind_dn,
                             '--bind-password-file', '-', '--ca-file', directory.ca, '--interval', str(INTERVAL_S),
                             *(f'--grant={grant}' for grant in grants), secret=password)
        check(done.returncode == 0, done.stderr)
        self.holders = {number: self.log_in(f'u{number:04}') for number in WATCHED}
        check(all('member' in holder.roles for holder in self.holders.values()))

    def log_in(self, name, project='demo'):
        auth = password_auth({'name': name, 'domain': {'name': self.name}}, SECRET)
        return Holder(self.cloud, keystone(self.cloud, 'POST', '/auth/tokens', auth)[1], project)

    def disable(self, number):
        self.directory.set(self.people[number][0], 'userAccountControl', 514)
        return self.holders.pop(number)

    def draw_fault(self):
        self.proxy.heal()
        fault, share = rng.choice([('delay', 0), ('cut', 0.001), ('stall', 0.001), ('drop', 1), ('drop', 0.3),
                                   ('drop', 0.001)])
        self.proxy.delay_s = 0.5 if fault == 'delay' else 0
        self.proxy.on_entry = lambda entry: fault if random.random() < share else None


def watch(companies, seconds):
    ends = time.monotonic() + seconds
    while time.monotonic() < ends:
        for company in companies:
            for number, holder in company.holders.items():
                check(holder.works() == ALL, (company.name, number))
        time.sleep(1)


def set_up(stack, cloud):
    ldap, samba = stack.enter_context(Directory(cloud.dir)), stack.enter_context(ActiveDirectory(cloud.dir))
    people = [person(f'u{number:04}', SECRET) for number in range(USERS)]
    ldap.add(*people, group('staff', *(dn for dn, _ in people)))
    accounts = [account(f'u{number:04}', SECRET if number in WATCHED else None) for number in range(USERS)]
    samba.add(*accounts, account('ringstack', SECRET), (f'cn=Storage Team,cn=Users,{BASE}', {
        'objectClass': 'group', 'sAMAccountName': 'storage', 'member': [dn for dn, _ in accounts[1:]]}))
    samba.add((f'cn=News,cn=Users,{BASE}', {'objectClass': 'group', 'groupType': 2, 'member': accounts[0][0]}))
    return [Company(cloud, 'unix', ldap, people, READER, PASSWORD, ['staff=demo:member']),
            Company(cloud, 'windows', samba, accounts, 'ringstack.long@example.org', SECRET,
                    ['Domain Users=demo:member', 'STORAGE=admin:member'])]


def everything(stack):
    cloud = stack.enter_context(Cloud('--no-compute'))
    with report.test('all users are read, and Domain Users has its members', essential=True):
        companies = set_up(stack, cloud)
        for name in 'U1999', 'EXAMPLE\\u1999', 'u1999@example.org', 'u1999.long@example.org':
            check(companies[1].log_in(name, 'admin').user == companies[1].holders[1999].user, name)
        check('News' not in login_command(cloud.data, 'test', 'windows', '--user', 'u0000').stdout)

    with report.test('a deleted user loses access at the next reading'):
        deleted = [company.holders.pop(2) for company in companies]
        for company in companies:
            company.directory.delete(company.people[2][0])
        until('both are refused', lambda: all(holder.works() == NONE for holder in deleted), 6 * INTERVAL_S)

    with report.test('random faults take nothing from enabled users'):
        for _ in range(12):
            for company in companies:
                company.draw_fault()
            watch(companies, 1.5 * INTERVAL_S)
        for company in companies:
            company.proxy.heal()
        until('health is quiet', lambda: 'directory' not in health(cloud), 120)

    with report.test('a disabled user whose entry never comes loses access in five minutes, and the others keep it'):
        began = time.monotonic()
        for company in companies:
            company.proxy.on_entry = lambda entry: 'drop' if b'u15' in entry[:40] else None
        disabled = [company.disable(1501) for company in companies]
        watch(companies, LOCK_OUT_S - 5)
        check(all(holder.works() == NONE for holder in disabled) and time.monotonic() - began < LOCK_OUT_S)
        check(health(cloud).count('100 are locked out') == 2, health(cloud))


if shutil.which('samba-tool'):
    with contextlib.ExitStack() as running:
        everything(running)
else:
    report.skip('Samba AD and slapd behind a faulty proxy', 'run tools/install-deps samba')
report.exit()
