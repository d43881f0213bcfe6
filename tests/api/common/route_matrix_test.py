#!/usr/bin/env tests/python
"""Every route of the OpenStack APIs, by every persona, on the caller's own and on another tenant's resources.

The routes come from the program's tables (routes.c), so a new one is tested at once. It fails here until tenant.py has
a resource for it. `admin_required` is narrowed as the manual advises, so a project's own admin is a persona too."""
import json
import re
import subprocess
import tempfile

from testkit.cloud import PROGRAM, Cloud, Report, check
from testkit.personas import Keystone
from testkit.routes import all_routes, body_of, path_of
from testkit.tenant import VERSIONS, Caller, Tenant, personas

POLICY = 'admin_required: role:admin and project_name:admin\n'
PUBLIC = {'identity:discovery', 'identity:authenticate', 'identity:change_password', 'identity:create_request_token',
          'identity:create_access_token'}   # These take no token.
# What must be for operators, whatever the tables say.
OPERATORS = re.compile(r'/(os-hosts|os-services|os-hypervisors|os-aggregates|os-migrations|migrations|agents/|metering|'
                       r'qos-specs|capabilities|scheduler-stats|resource_providers|allocation|network-ip-avail|'
                       r'os-quota-class-sets|diagnostics|OS-EP-FILTER|consumers|'
                       r'v3/(policies|services|endpoints|system))')
SELF_SERVICE = re.compile(r'os-keypairs|application_cred|access_rules|/v3/credentials|trusts|OS-OAUTH1|auth/tokens|'
                          r'/totp')
OTHER_REFUSALS = {'transfer:accept': 400,   # The key is wrong.
                  'os_compute_api:os-virtual-interfaces': 400}   # Not supported for anybody.
report = Report()


class Matrix:
    def __init__(self, cloud, policy_file):
        self.routes = all_routes()
        listed = subprocess.check_output([PROGRAM, 'policy', 'list', '--file', policy_file], text=True)
        rules = json.loads('{' + ','.join(listed.splitlines()) + '}')
        for route in self.routes:
            route['operators'] = rules.get(route['action']) in ('rule:admin_required', 'rule:service_or_admin')
            route['label'] = f'{route["method"]} {route["path"]} ({route["action"]})'
        admin = Keystone(cloud)
        self.home, self.away = Tenant(cloud, admin, 'home'), Tenant(cloud, admin, 'away')
        self.personas = personas(cloud, admin, self.home)
        self.strangers = [Caller(cloud, None), Caller(cloud, admin.token[:-8] + 'AAAAAAAA')]
        self.guarded = [r for r in self.routes if r['action'] not in PUBLIC]

    def send(self, caller, route, path):
        version = route.get('type') and f'{route["type"]} {route["major"]}.{route["version"]}'
        return caller.send(route['service'], route['method'], path, body_of(route), version)

    def state(self, tenant):
        """All that the tenant's member can read of it."""
        reads = [(r, *path_of(r, tenant)) for r in self.routes if r['method'] == 'GET' and not r['operators']]
        # The files in a recovery point take libguestfs: a member reads them in tests/long/backup/point_files_test.py.
        return {r['label']: self.send(tenant.member, r, path) for r, path, owned in reads
                if owned and not re.search('tenant-usage|auto-allocated|recovery-points/.*/(files|download)', path)}

    def leaks(self, text, sent):
        return [secret for secret in self.away.secrets() if secret in text and secret not in sent]

    def test_no_token(self):
        """a request without a valid token gets 401"""
        for route in self.guarded:
            for caller in self.strangers:
                status, _ = self.send(caller, route, path_of(route, self.home)[0])
                if status != 401:
                    yield route['label'], status

    def test_operators(self):
        """operators' routes refuse everybody else"""
        for route in self.routes:
            if OPERATORS.search(route['path']) and not route['operators']:
                yield route['label'], 'is not for operators only'
            for name, caller in self.personas.items() if route['operators'] else ():
                status, _ = self.send(caller, route, path_of(route, self.home)[0])
                if status != 403:
                    yield route['label'], name, status

    def test_resources_exist(self):
        """a member reads its own resources, so that a refusal elsewhere means something"""
        for label, (status, text) in self.state(self.away).items():
            unmade = re.search(r'/(ips|os-volume_attachments|os-interface|access_tokens)/\{|virtual-interfaces|'
                               r'/counters|/backups/\{id}/objects', label)
            if status >= 300 and not unmade and not (status == 403 and '(identity:' in label):
                yield label, status, text

    def test_foreign(self):
        """another tenant's resources can be neither read nor changed"""
        before = self.state(self.away)
        for route in self.guarded:
            path, owned = path_of(route, self.away)
            for name, caller in self.personas.items() if owned else ():
                status, text = self.send(caller, route, path)
                if status not in (403, 404, OTHER_REFUSALS.get(route['action'])):
                    yield route['label'], name, status, text
                if self.leaks(text, path):
                    yield route['label'], name, 'leaks', text
        after = self.state(self.away)
        yield from ((label, before[label], after[label]) for label in before if before[label] != after[label])

    def test_lists(self):
        """no list shows another tenant's resources, whatever it is asked"""
        away = self.away
        queries = ['', 'all_tenants=1', 'all_projects=1', 'visibility=all&member_status=all', 'name=' + away.name,
                   'domain_id=' + away.domain,
                   *(f'{key}={away.user}' for key in ('user_id', 'user.id', 'trustor_user_id')),
                   *(f'all_tenants=1&{key}={away.project}' for key in ('project_id', 'tenant_id')),
                   *(f'{key}={away.project}' for key in ('project_id', 'tenant_id', 'owner', 'scope.project.id'))]
        for route in self.guarded:
            path, _ = path_of(route, self.home)
            if route['method'] != 'GET' or route['operators'] or route['path'].endswith('}'):
                continue
            for name, caller in self.personas.items():
                for query in queries:
                    status, text = self.send(caller, route, f'{path}?{query}')
                    if self.leaks(text, query):
                        yield route['label'], name, query, text
                    if status == 403 and not query:
                        break

    def test_references(self):
        """a new resource cannot refer to another tenant's"""
        theirs = {own: self.away.ids[key] for key, own in self.home.ids.items() if own != self.home.name}
        for service, path, body in self.home.creations:
            text = json.dumps(body)
            for own in (own for own in theirs if own in text and theirs[own] != own):
                for name in 'member', 'admin', 'domain manager':
                    foreign = json.loads(text.replace(own, theirs[own]))
                    status, answer = self.personas[name].send(service, 'POST', path, foreign, VERSIONS.get(service))
                    if status not in (400, 403, 404):
                        yield path, name, foreign, status, answer

    def test_read_only(self):
        """without the member role nothing of the project changes, and without the reader role nothing is read"""
        before = self.state(self.home)
        for route in self.guarded:
            path, owned = path_of(route, self.home)
            for name in () if SELF_SERVICE.search(path) else ('reader', 'observer', 'unscoped'):
                reads = route['method'] == 'GET' or route['action'] == 'share:access_get_all'
                if reads and (name == 'reader' or not owned or route['service'] == 'keystone'):
                    continue
                status, text = self.send(self.personas[name], route, path)
                if status != 403 and 'os-show_image_metadata' != route.get('member'):
                    yield route['label'], name, status, text
        after = self.state(self.home)
        yield from ((label, before[label], after[label]) for label in before if before[label] != after[label])

    def test_own(self):
        """a member is not refused its own resources"""
        ordinary = [r for r in self.guarded if not r['operators'] and r['service'] != 'keystone']
        for route in sorted(ordinary, key=lambda r: (r['method'] == 'DELETE', -len(r['path']))):
            path, owned = path_of(route, self.home)
            status, text = self.send(self.home.member, route, path)
            if status == 500 or (owned and status in (401, 403) and route['action'] in text):
                yield route['label'], status, text


def main():
    with tempfile.NamedTemporaryFile('w', suffix='.yaml') as policy:
        policy.write(POLICY)
        policy.flush()
        with Cloud('--no-compute', '--policy-file', policy.name) as cloud:
            matrix = Matrix(cloud, policy.name)
            for test in (test for name, test in vars(Matrix).items() if name.startswith('test_')):
                with report.test(f'{len(matrix.routes)} routes: {test.__doc__}'):
                    faults = [' '.join(map(str, fault))[:400] for fault in test(matrix)]
                    check(not faults, '\n'.join(faults))
    report.exit()


if __name__ == '__main__':
    main()
