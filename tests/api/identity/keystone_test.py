#!/usr/bin/env tests/python
"""Keystone v3 with the stock `openstack` client: groups, nested projects, inherited and implied roles, the system, application
credentials, trusts, the catalog; a policy file; and the cost of the calls that Tempest's dynamic credentials are made of."""
import contextlib
import json
import os
import statistics
import subprocess

from testkit import stock
from testkit.cloud import PROGRAM, Cloud, Process, Report, check, counter, free_base
from testkit.keystone import dynamic_credentials

report = Report()


class OpenStack:
    """`openstack` with the credentials of an openrc, or others."""

    def __init__(self, openrc, **changes):
        self.env = dict(os.environ, **stock.read_env(openrc))
        self.env['LC_ALL'] = 'C.UTF-8'
        for name, value in changes.items():
            if value is None:
                self.env.pop(name, None)
            else:
                self.env[name] = value

    def run(self, *args, want=0):
        p = stock.openstack(args, self.env)
        check((p.returncode == 0) == (want == 0), '%s: exit %d\n%s\n%s' % (args, p.returncode, p.stdout.decode(), p.stderr.decode()))
        return p.stdout.decode()

    def json(self, *args):
        return json.loads(self.run(*args, '-f', 'json'))


def test_assignments(admin):
    with report.test('groups, nested projects, inherited roles: role assignment list --effective --names'):
        admin.run('project', 'create', 'top')
        admin.run('project', 'create', '--parent', 'top', '--tag', 'blue', 'leaf')
        check([p['Name'] for p in admin.json('project', 'list', '--tags', 'blue')] == ['leaf'], 'by tag')
        admin.run('group', 'create', 'staff')
        admin.run('group', 'add', 'user', 'staff', 'demo')
        admin.run('group', 'contains', 'user', 'staff', 'demo')
        admin.run('role', 'add', '--group', 'staff', '--project', 'top', '--inherited', 'member')
        listed = admin.json('role', 'assignment', 'list', '--effective', '--names', '--user', 'demo', '--project', 'leaf')
        check(sorted(e['Role'] for e in listed) == ['member', 'reader'], listed)
        listed = admin.json('role', 'assignment', 'list', '--names', '--group', 'staff')
        check(listed[0]['Inherited'] and listed[0]['Project'] == 'top@Default', listed)
    with report.test('implied roles'):
        admin.run('role', 'create', 'auditor')
        admin.run('implied', 'role', 'create', '--implied-role', 'reader', 'auditor')
        check('auditor' in [e['Prior Role Name'] for e in admin.json('implied', 'role', 'list')], 'in the list')
        admin.run('implied', 'role', 'delete', '--implied-role', 'reader', 'auditor')


def test_delegation(cloud, admin, demo, openrc):
    with report.test('a system-scoped token'):
        system = OpenStack(openrc, OS_PROJECT_NAME=None, OS_PROJECT_DOMAIN_NAME=None, OS_PROJECT_DOMAIN_ID=None, OS_SYSTEM_SCOPE='all')
        check('admin' in [u['Name'] for u in system.json('user', 'list')], 'lists users')
    with report.test('application credential: logs in, makes volumes as far as its access rules say'):
        rules = json.dumps([{'service': 'volumev3', 'method': 'GET', 'path': '/v3/*/volumes'},
                            {'service': 'volumev3', 'method': 'GET', 'path': '/v3/*/volumes/detail'}])
        made = demo.json('application', 'credential', 'create', '--access-rules', rules, 'robot')
        robot = OpenStack(openrc, OS_AUTH_TYPE='v3applicationcredential', OS_APPLICATION_CREDENTIAL_ID=made['id'],
                          OS_APPLICATION_CREDENTIAL_SECRET=made['secret'], OS_USERNAME=None, OS_PASSWORD=None, OS_PROJECT_NAME=None,
                          OS_USER_DOMAIN_NAME=None, OS_PROJECT_DOMAIN_NAME=None, OS_USER_DOMAIN_ID=None, OS_PROJECT_DOMAIN_ID=None)
        check(robot.json('volume', 'list') == [], 'may list volumes')
        robot.run('volume', 'create', '--size', '1', 'v', want=1)
        robot.run('project', 'list', '--my-projects', want=1)
        demo.run('application', 'credential', 'delete', 'robot')
        robot.run('token', 'issue', want=1)
    with report.test('trust: the trustee acts with the role, until it is deleted'):
        made = admin.json('trust', 'create', '--project', 'admin', '--role', 'reader', '--impersonate', 'admin', 'demo')
        env = demo.env
        trustee = OpenStack(openrc, OS_USERNAME='demo', OS_PASSWORD=env['OS_PASSWORD'], OS_TRUST_ID=made['id'], OS_PROJECT_NAME=None,
                            OS_PROJECT_DOMAIN_NAME=None, OS_PROJECT_DOMAIN_ID=None)
        check(trustee.json('token', 'issue')['user_id'] == admin.json('token', 'issue')['user_id'], 'impersonates')
        admin.run('trust', 'delete', made['id'])
        trustee.run('token', 'issue', want=1)


def test_oauth(admin, openrc):
    with report.test('OAuth 1: a consumer gets a role of a user'):
        consumer = admin.json('consumer', 'create')
        keys = ('--consumer-key', consumer['id'], '--consumer-secret', consumer['secret'])
        request = admin.json('request', 'token', 'create', *keys, '--project', 'admin')
        verifier = admin.json('request', 'token', 'authorize', '--request-key', request['key'], '--role', 'reader')['oauth_verifier']
        access = admin.json('access', 'token', 'create', *keys, '--request-key', request['key'], '--request-secret', request['secret'],
                           '--verifier', verifier)
        program = OpenStack(openrc, OS_AUTH_TYPE='v3oauth1', OS_CONSUMER_KEY=consumer['id'], OS_CONSUMER_SECRET=consumer['secret'],
                            OS_ACCESS_KEY=access['key'], OS_ACCESS_SECRET=access['secret'], OS_USERNAME=None, OS_PASSWORD=None,
                            OS_PROJECT_NAME=None, OS_USER_DOMAIN_NAME=None, OS_PROJECT_DOMAIN_NAME=None)
        check(program.json('token', 'issue')['project_id'] == admin.json('token', 'issue')['project_id'], 'on the project')
        program.run('user', 'list', want=1)
        admin.run('consumer', 'delete', consumer['id'])
        program.run('token', 'issue', want=1)


def test_catalog(admin):
    with report.test('service, endpoint, region; an endpoint for one project'):
        admin.run('service', 'create', '--name', 'dns', 'dns')
        admin.run('region', 'create', 'north')
        made = admin.json('endpoint', 'create', '--region', 'north', 'dns', 'public', 'http://dns/%(project_id)s')
        check('dns' in [e['Name'] for e in admin.json('catalog', 'list')], 'in the catalog')
        admin.run('endpoint', 'add', 'project', made['id'], 'demo')
        check(len(admin.json('endpoint', 'list', '--project', 'demo')) == 1, 'filtered')
        admin.run('endpoint', 'remove', 'project', made['id'], 'demo')
        admin.run('service', 'delete', 'dns')
        admin.run('region', 'delete', 'north')


def test_limits(admin, demo):
    with report.test('unified limits: of all projects, and one that has its own; images heed them'):
        def create(want=0):
            demo.run('image', 'create', '--disk-format', 'raw', '--container-format', 'bare', '--file', __file__, 'limited', want=want)
        all_ = admin.json('registered', 'limit', 'create', '--service', 'glance', '--default-limit', '1', 'image_count_total')['id']
        create()
        create(want=1)
        own = admin.json('limit', 'create', '--service', 'glance', '--project', 'demo', '--resource-limit', '2', 'image_count_total')['id']
        create()
        create(want=1)
        check([e['ID'] for e in demo.json('limit', 'list')] == [own], 'the own one')
        admin.run('registered', 'limit', 'delete', all_, want=1)
        admin.run('limit', 'set', '--resource-limit', '3', own)
        create()
        admin.run('limit', 'delete', own)
        admin.run('registered', 'limit', 'set', '--default-limit', '4', all_)
        create()
        create(want=1)
        admin.run('registered', 'limit', 'delete', all_)
        create()


def test_commits(cloud):
    """A commit is a sync, and most of a call's time. tests/bench/keystone_bench.py measures the time itself."""
    commits = {}

    @contextlib.contextmanager
    def count(name):
        before = counter(cloud, 'control_commits')
        yield
        commits.setdefault(name, []).append(counter(cloud, 'control_commits') - before)

    with report.test('calls of dynamic credentials make no needless commit'):
        dynamic_credentials(cloud, 9, count)
        # The median leaves out the commits of background tasks.
        median = {name: statistics.median(counts) for name, counts in commits.items()}
        check(median == {'domains': 0, 'project': 1, 'user': 1, 'roles': 0, 'grant': 1, 'delete user': 2,
                         'delete project': 1}, commits)


def test_policy(cloud):
    rules = os.path.join(cloud.data, 'rules.yaml')
    with open(rules, 'w') as f:
        f.write('# Members see who is there.\n"identity:list_users": "role:member"\n"volume:get_all": "role:admin"\n')
    with report.test('ringstack policy check explains'):
        def ask(*args):
            p = subprocess.run([PROGRAM, 'policy', 'check', *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            return p.returncode, p.stdout.decode()
        check(ask('volume:get_all', '--role', 'reader')[0] == 0, 'built in')
        code, out = ask('volume:get_all', '--role', 'reader', '--file', rules)
        check(code == 1 and out.startswith('volume:get_all = role:admin\n') and out.endswith('refused\n'), out)
        check(ask('no:such', '--role', 'admin')[0] == 1, 'unknown')
    with report.test('--policy-file: Keystone and Cinder go by it; nonsense is refused at the start'):
        data, base = os.path.join(cloud.data, 'second'), free_base()
        args = ['dev', '--data', data, '--port-base', str(base), '--policy-file', rules]
        second = Process(args, os.path.join(cloud.data, 'second.log')).start()
        try:
            demo = OpenStack(os.path.join(data, 'openrc-demo'))
            check('admin' in [u['Name'] for u in demo.json('user', 'list')], 'a member lists users')
            demo.run('volume', 'list', want=1)
        finally:
            second.stop()
        with open(rules, 'a') as f:
            f.write('"x": "role:a or"\n')
        p = subprocess.run([PROGRAM] + args, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
        check(p.returncode == 1 and b"rule 'x'" in p.stdout, p.stdout.decode()[-500:])


def main():
    with Cloud() as cloud:
        openrc = os.path.join(cloud.data, 'openrc')
        admin, demo = OpenStack(openrc), OpenStack(os.path.join(cloud.data, 'openrc-demo'))
        test_commits(cloud)
        test_assignments(admin)
        test_delegation(cloud, admin, demo, openrc)
        test_oauth(admin, openrc)
        test_catalog(admin)
        test_limits(admin, demo)
        test_policy(cloud)
    report.exit()


main()
