#!/usr/bin/env tests/python
"""What a directory's thin or lagging servers may hold back, and for how long (docs/operations/logins.md)."""
import contextlib
import shutil
import tempfile
import time
from pathlib import Path

from testkit import aws
from testkit.cloud import Cloud, Report, check, counter, until
from testkit.directory import BASE, PASSWORD, READER, Directory, group, person
from testkit.keystone import Session, keystone, password_auth
from testkit.ldap_proxy import LdapProxy
from testkit.logins import Holder, Keys, health
from testkit.openid import login_command
from testkit.s3_client import clients

ALL, NONE, GRACE_S = (True, True, True), (False, False, False), 30
people = [person(f'u{number:02}', 'secret') for number in range(40)]
everybody = [dn for dn, _ in people]


def set_up(*urls):
    login_command(cloud.data, 'ldap', 'corp', *(f'--url={url}' for url in urls), '--base-dn', BASE, '--bind-dn', READER,
                  '--bind-password-file', '-', '--ca-file', ldap.ca, '--interval', '1', '--grace', str(GRACE_S),
                  '--grant', 'staff=demo:member', '--s3-project', 'demo', secret=PASSWORD).check_returncode()


def holder(name):
    auth = password_auth({'name': name, 'domain': {'name': 'corp'}}, 'secret')
    return Holder(cloud, keystone(cloud, 'POST', '/auth/tokens', auth)[1], 'demo')


def groups_of(user):
    return {entry['name'] for entry in keystone(cloud, 'GET', f'/users/{user.user}/groups', token=admin)[0]['groups']}


def keys_of(name):
    return Keys(cloud, 'LDAPIdentity', LDAPUsername=name, LDAPPassword='secret')


def attach(name, effect, **more):
    demo.iam.create_group(GroupName=name, Path='/company-login/')
    demo.iam.put_group_policy(GroupName=name, PolicyName='p', PolicyDocument=aws.policy('s3:*', effect=effect, **more))


def await_readings(count=2):
    before = counter(cloud, 'identity_directory_syncs')
    until('the readings ended', lambda: counter(cloud, 'identity_directory_syncs') >= before + count, 60)


def hide(*parts):
    proxy.on_entry = lambda entry: 'drop' if any(part in entry[:40] for part in parts) else None


@contextlib.contextmanager
def frozen_copy(directory):
    """A replica that gets no further change."""
    copy = Directory(tempfile.mkdtemp(dir=cloud.dir))
    directory.stop()
    for name in 'data.mdb', 'server.pem', 'server-key.pem':
        shutil.copy(Path(directory.dir, name), copy.dir)
    directory.start()
    copy.start()
    try:
        yield copy
    finally:
        copy.stop()


report = Report()
with Cloud('--no-compute') as cloud, Directory(cloud.dir) as ldap:
    ldap.add(*people, *(group(name, *everybody) for name in ('staff', 'first', 'second')))
    proxy, admin = LdapProxy(ldap), Session(cloud).token
    set_up(proxy.url)
    ann, bob = holder('u00'), holder('u01')
    demo = aws.Account(cloud, clients(cloud)[1])
    demo.s3.create_bucket(Bucket='red')
    ldap.add(group('interns', everybody[5]), group('guests', everybody[6]))
    set_up(proxy.url)
    attach('staff@corp', 'Allow')
    attach('interns@corp', 'Deny')
    attach('u06@corp+user', 'Deny', Condition={'StringEquals': {'ldap:groups': f'cn=guests,{BASE}'}})

    with report.test('each missing membership has a grace period of its own'):
        hide(b'cn=first', b'cn=interns', b'cn=guests')
        until('the first group is missed', lambda: 'lost groups' in health(cloud), 60)
        time.sleep(GRACE_S / 2)
        hide(b'cn=first', b'cn=interns', b'cn=guests', b'cn=second')
        until('the first ends', lambda: 'first' not in groups_of(ann), 60)
        check(groups_of(ann) == {'staff', 'second'})
        until('the second ends', lambda: groups_of(ann) == {'staff'}, 60)

    with report.test('the Denys of a membership that ran out still bind'):
        check([keys_of(name).writes('red') for name in ('u04', 'u05', 'u06')] == [True, False, False])
        proxy.heal()
        until('all are back', lambda: 'directory' not in health(cloud) and 'first' in groups_of(ann), 60)

    with report.test('a spare that lags gives nothing back, and holds nothing back'):
        disabled, deleted = holder('u10'), holder('u11')
        ldap.set(everybody[12], 'userAccountControl', 514)
        with frozen_copy(ldap) as lagging:
            set_up(proxy.url, lagging.tls_url)
            ldap.set(everybody[10], 'userAccountControl', 514)
            ldap.delete(everybody[11])
            await_readings()
            proxy.on_entry = lambda entry: 'cut'
            await_readings(4)
            check(disabled.works() == deleted.works() == NONE and bob.works() == ALL)
            proxy.heal()
            for number in 10, 12:
                ldap.set(everybody[number], 'userAccountControl', 512)
            await_readings()
            check(holder('u10').works() == holder('u12').works() == ALL)
        set_up(proxy.url)

    with report.test('users and groups that are imported again have their names at once'):
        lists = [group(f'list{number}', everybody[0]) for number in range(11)]
        ldap.add(*lists)
        await_readings()
        proxy.on_entry = lambda entry: 'cut'
        ldap.delete(*everybody[20:], *(dn for dn, _ in lists), f'cn=interns,{BASE}')
        ldap.add(*people[20:], *lists, group('interns', everybody[5], everybody[7]))
        proxy.heal()
        await_readings()
        check([keys_of(name).writes('red') for name in ('u25', 'u05', 'u07')] == [True, False, False])
        set_up(proxy.url)

    with report.test('a user whom a thin server shows as disabled is disabled, though the fuller server lags'):
        with frozen_copy(ldap) as lagging:
            set_up(proxy.url, lagging.tls_url)
            hide(b'uid=u2', b'uid=u3')
            ldap.set(everybody[0], 'userAccountControl', 514)
            set_up(proxy.url, lagging.tls_url)
            until('she is refused', lambda: ann.works() == NONE, 60)
            check(bob.works() == ALL)
report.exit()
