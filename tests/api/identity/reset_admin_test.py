#!/usr/bin/env tests/python
"""Root takes the user admin back, whatever was done with its password. Three machines with a proxy on each."""
import json
import re
import urllib.error
from pathlib import Path

from testkit import s3_client
from testkit.cases import run_each
from testkit.cloud import Report, check, until
from testkit.keystone import Session, keystone, password_auth, request
from testkit.lab import Lab, on
from testkit.members import run


def status_of(function, *args):
    try:
        function(*args)
    except urllib.error.HTTPError as error:
        return error.code
    return 200


def log_in(body):
    return status_of(keystone, c, 'POST', '/auth/tokens', body)


class Admin(Session):
    def __init__(self, user='admin', password=None, project='admin'):
        self.password = password or a.password()
        super().__init__(c, user, self.password, project)
        self.role = self.do('GET', '/roles?name=admin')['roles'][0]['id']

    def do(self, method, path, body=None):
        return keystone(c, method, path, body, self.token)[0]

    def create(self, kind, under='', **fields):
        return self.do('POST', f'{under}/{kind}s', {kind: fields})[kind]

    def change(self, kind, **fields):
        self.do('PATCH', f'/{kind}s/{getattr(self, kind, "default")}', {kind: fields})

    def is_out(self):
        return all(status_of(keystone, m, 'GET', '/auth/projects', None, self.token) == 401 for m in (a, b, c))


def reset(*options):
    """On another machine than the one that got the first openrc."""
    answer = json.loads(run('reset-admin', '--json', '--data', b.data, *options))
    passwords.append(b.password())
    check(b.password() not in json.dumps(answer))
    until('the first openrc follows', lambda: a.password() == b.password())
    return {name: {e['kind'] for e in answer[name]} for name in ('repaired', 'revoked', 'remaining')}


def s3_of(machine):
    env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(machine.data, 's3.env').read_text()))
    return s3_client.client(c, env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY'])


def test_plain():
    """the password and the tokens end, the files follow, and keys go on working"""
    old = Admin()
    with open(a.data + '/openrc', 'a') as openrc:
        openrc.write('export MINE=1\n')
    check(reset() == {'repaired': set(), 'revoked': set(), 'remaining': {'ec2_credential', 'join_token'}})
    check(old.is_out() and log_in(password_auth('admin', old.password)) == 401)
    check(Admin().user == old.user and s3_of(a).list_buckets()['Buckets'] == [])
    check(a.password() in Path(a.data, 'clouds.yaml').read_text() and 'MINE' in Path(a.data, 'openrc').read_text())
    check(Path(b.data, 'openrc').stat().st_mode & 0o077 == 0 and not Path(c.data, 'openrc').exists())
    until('the activity log has it', lambda: 'cluster:reset-admin' in on(c, 'activity', 'reset-admin'))


def test_only_local():
    """the admin API does not offer the reset"""
    url, token = f'http://127.0.0.1:{c.base + 11}/api/cluster', Admin().token
    check(status_of(request, url + '/status', 'GET', None, token) == 200)
    for path in '/reset-admin', '/cluster/reset-admin':
        check(status_of(request, url + path, 'POST', {}, token) == 404)


def demand_passcode(old):
    old.create('credential', type='totp', user_id=old.user, blob='GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ')
    old.change('user', options={'multi_factor_auth_enabled': True, 'multi_factor_auth_rules': [['password', 'totp']]})


def give_names_away(old):
    for kind, name in ('user', 'admin'), ('project', 'admin'), ('domain', 'Default'):
        old.change(kind, name='former')
        old.create(kind, name=name)


def test_damage():
    """the same user gets back into the same project after each kind of lock-out"""
    for damage in (lambda old: old.change('user', password='another one'),
                   lambda old: old.change('user', enabled=False),
                   lambda old: old.change('project', enabled=False),
                   lambda old: old.change('role', name='former'),
                   lambda old: old.do('DELETE', f'/projects/{old.project}/users/{old.user}/roles/{old.role}'),
                   lambda old: old.do('DELETE', '/roles/' + old.role),
                   lambda old: [log_in(password_auth('admin', 'wrong')) for _ in range(3)],
                   demand_passcode, give_names_away):
        old = Admin()
        damage(old)
        check(status_of(Admin) in (401, 403))
        reset()
        new = Admin()
        check(old.is_out() and (new.user, new.project) == (old.user, old.project))
    check(new.do('GET', '/credentials?type=totp')['credentials'] == [])
    check(new.do('GET', '/domains/default')['domain']['name'] == 'Default')


def test_deleted():
    """a deleted user or project is made again, with an S3 key"""
    for kind in 'user', 'project':
        old = Admin()
        old.do('DELETE', f'/{kind}s/{getattr(old, kind)}')
        check(kind in reset()['repaired'])
        check(old.is_out() and getattr(Admin(), kind) != getattr(old, kind))
        check(s3_of(a).list_buckets()['Buckets'] == [])


def test_other_ways_in():
    """keys and other admins are named, and end on request"""
    old, old_s3 = Admin(), s3_of(a)
    made = old.create('application_credential', '/users/' + old.user, name='spare')
    application = {'auth': {'identity': {'methods': ['application_credential'],
                                         'application_credential': {'id': made['id'], 'secret': made['secret']}}}}
    second, plain = (old.create('user', name=name, password='secret')['id'] for name in ('second', 'plain'))
    group = old.create('group', name='staff')['id']
    old.do('PUT', f'/groups/{group}/users/{second}')
    old.do('PUT', f'/projects/{old.project}/groups/{group}/roles/{old.role}')
    old.create('trust', '/OS-TRUST', trustor_user_id=old.user, trustee_user_id=plain, project_id=old.project,
               impersonation=True, roles=[{'name': 'admin'}])
    ways = {'application_credential', 'ec2_credential', 'trust', 'admin_user', 'join_token'}
    check(reset()['remaining'] == ways | {'admin_group'} and log_in(application) == 200)
    other = Admin('second', 'secret')
    found = reset('--revoke', '--disable-other-admins')
    check(found['revoked'] == ways and found['remaining'] == {'admin_group'})
    check(other.is_out() and log_in(application) == log_in(password_auth('second', 'secret')) == 401)
    check(log_in(password_auth('plain', 'secret')) == 200 and Admin().do('GET', '/OS-TRUST/trusts')['trusts'] == [])
    s3_client.fails('InvalidAccessKeyId', old_s3.list_buckets)
    check(s3_of(a).list_buckets()['Buckets'] == [])
    check('unknown' in run('join', lab.token, *lab.machine('d').options('--roles', 'proxy'), status=1))


def test_absent():
    """a machine that was down corrects its files, and no log has a password"""
    a.process.stop()
    check(b.data + '/openrc' in on(b, 'cluster', 'reset-admin', '--revoke'))
    a.process.start()
    until('the first openrc follows', lambda: a.password() == b.password())
    check(Admin().token and s3_of(a).list_buckets()['Buckets'] == [])
    logs = a.log() + b.log() + c.log() + on(c, 'activity', '--json', '--limit', '500')
    check(not any(password in logs for password in passwords))


report, passwords = Report(), []
with Lab() as lab:
    a, b, c = (lab.machine(name, 0) for name in 'abc')
    lab.form([a, b, c], roles='control storage proxy')
    c.process.stop()
    Path(c.config).write_text(Path(c.config).read_text().replace('[self]\n', '[self]\npassword-rules = failures=3\n'))
    c.process.start()
    run_each(report, [test_plain, test_only_local, test_damage, test_deleted, test_other_ways_in, test_absent])
report.exit()
