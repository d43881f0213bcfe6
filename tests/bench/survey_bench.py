#!/usr/bin/env tests/python
"""Times each command, API list and dashboard page once, on a small and on a large cloud.

    PYTHONPATH=tools:tests/web tools/isolate tests/bench/survey_bench.py [COUNT...]

  COUNT   volumes, buckets and so on of each cloud (20 and 3000)

Prints JSON lines with a figure for each cloud, the slowest on the last cloud first, and then what was not timed.
Each cloud is one process without a hypervisor, so its servers are in ERROR. Pages are loaded in headless Chromium."""
import collections
import concurrent.futures
import contextlib
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import boto3

import commands
from harness import site_of
from testkit import s3_client
from testkit.cloud import PASSWORD, PROGRAM, TOP, Client, Cloud, check, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.personas import Keystone
from testkit.routes import all_routes, path_of
from testkit.targets import add_target
from testkit.tenant import Caller, Tenant

WRITERS, BULK, PATIENCE_S, QUIET_S = 16, 100, 120, 1
# By who runs them. The operator's go to the node's socket, and the offline ones run once the node has stopped.
COMMANDS = {
    'admin': '''backup list --all-projects; backup restores --all-projects; bin list --all-projects; bin status;
        schedule list --all-projects; bin empty --project {project} --yes''',
    'member': '''backup list; backup list --as-of newest; backup show {backup}; backup objects {backup};
        backup verify {backup}; backup restores; bin list; schedule list; schedule show {schedule};
        schedule run {schedule}; schedule set {schedule} --keep-last 2; backup create --volume n1 --target far;
        backup delete {point}; network trace {port} 10.7.0.1 --port 22; schedule delete {schedule}''',
    'operator': '''doctor --port-base {base}; status; health; top --once; activity; activity nothing-has-this; usage;
        usage --buckets; cluster status; cluster plain-http; cluster ok-to-stop --allow-outage; cluster maintenance;
        cluster auto-rebuild; cluster auto-restart; cluster migrations; cluster backups; cluster restore-report;
        alerts show; acme show; pci list; login list; project list; project show {project}; user keys; user keys {user};
        target list; target check far; protect status; replication failed full --project {project}; ring status;
        ring dispersion; ring lookup AUTH_{project}/full/0; rebalance status; repair status; repair lost; scrub status;
        cluster volume-backup list far --recovery-key {dir}/key; cluster backup {dir}/dump; cluster backups --now;
        cluster recovery-key check {dir}/key; ring pause; ring resume; ring limit none; repair pause; repair resume;
        scrub pause; scrub resume; user hand-over {user}; exposure; encryption status;
        encryption on --project {spare}; encryption off --project {spare}; project remove {spare} --yes''',
    'offline': '''version; policy list; policy check cluster:change --role admin; inspect drive {drive};
        inspect device {drive}; inspect containers {drive}; inspect disks {drive}; inspect journal {drive}/journal'''}
QUERIES = {'/usages': '?project_id={project}', '/allocation_candidates': '?resources=VCPU:1',
           '/cluster/replication/failed': '?project={project}&bucket=full', '/project/history': '?server={server}'}
AWS_LISTS = {'iam': 'users groups roles policies access_keys open_id_connect_providers', 'kms': 'keys aliases'}
INNER_PAGES = {'admin': 'users/{user} projects/{project} quotas/{project} groups/{group} roles/{role}',
               'member': 'servers/{server} volumes/{volume} networks/list networks/{network} routers/{router} '
                         'security/{security_group} objects/full all-backups/full search/n1'}
NO_LISTS = re.compile(r'}$|/(\w*associate\w*|startup|shutdown|reboot|auth|file|files|filesystems|payload)$')
# A page is loaded once nothing has been under way for QUIET_MS: an answer can lead to further requests.
# A look that comes late means that the page was being drawn.
LOAD_PAGE = '''const [page, done] = arguments, QUIET_MS = 100, LATE_MS = 40, began = performance.now()
    let ended, looked = began
    performance.setResourceTimingBufferSize(1e5)
    performance.clearResourceTimings()
    location.hash = '#/' + page
    const look = setInterval(() => {
        const late = performance.now() - looked > LATE_MS
        looked = performance.now()
        if (late || !test.loaded()) return ended = undefined
        ended ??= performance.now()
        if (performance.now() - ended < QUIET_MS) return
        clearInterval(look)
        const asked = performance.getEntriesByType('resource')
        done({ ms: Math.round(ended - began), bytes: asked.reduce((sum, one) => sum + one.decodedBodySize, 0),
               requests: asked.length, status: document.querySelector('main .trouble')?.innerText ?? 'ok' })
    }, 5)'''


class Subject:
    """A member's project has the images and networks, and is protected. Backups take long to make, so that project has
    only a fifth of the volumes and buckets, and the admin has the rest. The other projects have users and a bucket."""

    def __init__(self, cloud, count):
        self.cloud, self.count, self.admin = cloud, count, Keystone(cloud)
        self.tenant = Tenant(cloud, self.admin, 'big')
        self.tokens = {'admin': self.admin.token, 'member': self.tenant.session.token}
        ids = self.tenant.ids
        self.names = {'dir': cloud.dir, 'base': cloud.base, 'drive': cloud.data + '/drive1',
                      'project': self.tenant.project, 'user': self.tenant.user,
                      'role': ids['roles'], 'group': ids['keystone/groups'], 'point': ids['nova/recovery-points'],
                      'schedule': ids['nova/backup-schedules'], 'server': ids['nova/servers'],
                      'volume': ids['cinder/volumes'], 'security_group': ids['neutron/security-groups'],
                      **{kind: ids[f'neutron/{kind}s'] for kind in ('network', 'router', 'port')}}

    def do(self, who, service, method, path, body=None):
        caller = Caller(self.cloud, self.tokens.get(who, who))
        answer = caller.do(service, method, path, body)
        caller.connections[service].close()
        return answer

    def swift(self, who, method, path, body=None):
        with contextlib.closing(Client(self.cloud.base, PATIENCE_S)) as client:
            status, _, data = client.raw(method, path, body, {'X-Auth-Token': self.tokens[who]})
        check(status < 300, (path, status, data))
        return status, data

    def run(self, line, who='operator'):
        words = line.format(**self.names).split() + (['--data', self.cloud.data] if who == 'operator' else [])
        env = {name: value for name, value in os.environ.items() if not name.startswith('OS_')}
        if who in self.tokens:
            user, password = ('admin', PASSWORD) if who == 'admin' else (self.tenant.name, 'secret')
            domain = 'Default' if who == 'admin' else user
            env |= {'OS_AUTH_URL': f'http://127.0.0.1:{self.cloud.base}/v3', 'OS_USERNAME': user,
                    'OS_PASSWORD': password, 'OS_PROJECT_NAME': user, 'OS_USER_DOMAIN_NAME': domain,
                    'OS_PROJECT_DOMAIN_NAME': domain}
        return subprocess.run([PROGRAM, *words], env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def add_project(self, n):
        project = self.do('admin', 'keystone', 'POST', '/v3/projects', {'project': {'name': f'n{n}'}})['project']['id']
        users = [self.do('admin', 'keystone', 'POST', '/v3/users', {'user': {'name': f'n{n}-{i}'}})['user']['id']
                 for i in range(5)]
        for user in *users, self.admin.user:
            self.do('admin', 'keystone', 'PUT', f'/v3/projects/{project}/users/{user}/roles/{self.names["role"]}')
        self.do('admin', 'keystone', 'PUT', f'/v3/groups/{self.names["group"]}/users/{users[0]}')
        self.do('admin', 'keystone', 'POST', f'/v3/users/{users[0]}/credentials/OS-EC2', {'tenant_id': project})
        self.do('admin', 'neutron', 'POST', '/v2.0/security-groups', {'security_group': {'project_id': project}})
        self.swift('admin', 'PUT', f'/v1/AUTH_{project}/of-n{n}')
        self.names['spare'] = project

    def add_stored(self, n):
        who, project = ('member', self.tenant.project) if n < self.count // 5 else ('admin', self.admin.project)
        volume = self.do(who, 'cinder', 'POST', '/v3/volumes', {'volume': {'name': f'n{n}', 'size': 1}})
        self.do('member', 'glance', 'POST', '/v2/images', {'name': f'n{n}'})
        self.swift(who, 'PUT', f'/v1/AUTH_{project}/bucket-{n}')
        self.swift('member', 'PUT', f'/v1/AUTH_{self.tenant.project}/full/{n}', b'x')
        return volume['volume']['id']

    def add_server(self, n, volume):
        self.do('member', 'nova', 'POST', '/v2.1/servers', {'server': {
            'name': f'n{n}', 'imageRef': self.tenant.ids['images'], 'flavorRef': self.tenant.flavor,
            'networks': 'none'}})
        self.do('member', 'cinder', 'POST', '/v3/snapshots', {'snapshot': {'volume_id': volume}})
        self.do('member', 'barbican', 'POST', '/v1/secrets', {'payload': 'x', 'payload_content_type': 'text/plain'})

    def bulk(self, kind, things):
        path = '/v2.0/' + kind.replace('_', '-')
        return [made['id'] for at in range(0, len(things), BULK)
                for made in self.do('member', 'neutron', 'POST', path, {kind: things[at:at + BULK]})[kind]]

    def add_networks(self):
        named = [{'name': f'n{n}'} for n in range(self.count)]
        networks = self.bulk('networks', named)[:self.count // 5]
        self.bulk('subnets', [{'network_id': one, 'cidr': '10.1.0.0/24', 'ip_version': 4} for one in networks])
        self.bulk('ports', [{'network_id': one} for one in networks * 5])
        self.bulk('routers', named[:self.count // 5])
        self.bulk('security_groups', named[:self.count // 5])

    def lift_quotas(self):
        for service, path, member, names in (
                ('cinder', '/v3/os-quota-sets/', 'quota_set', 'volumes gigabytes snapshots backups backup_gigabytes'),
                ('nova', '/v2.1/os-quota-sets/', 'quota_set', 'instances cores ram'),
                ('neutron', '/v2.0/quotas/', 'quota', 'network subnet port router security_group security_group_rule')):
            for project in self.tenant.project, self.admin.project:
                self.do('admin', service, 'PUT', path + project, {member: dict.fromkeys(names.split(), -1)})
        self.do('admin', 'keystone', 'PATCH', '/v3/limits/' + self.tenant.ids['keystone/limits'],
                {'limit': {'resource_limit': -1}})

    def protect(self):
        far = FakeS3()
        far.make('vault')
        Path(self.cloud.dir, 'key').write_text(self.run('cluster recovery-key create --replace').stdout)
        add_target(self.cloud.data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
        done = self.run('protect start far --project {project}')
        backups = self.do('member', 'nova', 'GET', '/v2.1/backups?source=full')['backups']
        check(backups, done.stdout + done.stderr)
        self.names['backup'] = backups[0]['id']

    def fill(self):
        self.lift_quotas()
        self.swift('member', 'PUT', f'/v1/AUTH_{self.tenant.project}/full')
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(self.add_project, range(self.count // 5)))
            volumes = list(pool.map(self.add_stored, range(self.count)))
            unmade = '/v3/volumes?all_tenants=1&status=creating&limit=1'
            until('volumes are made', lambda: not self.do('admin', 'cinder', 'GET', unmade)['volumes'])
            list(pool.map(self.add_server, range(self.count // 5), volumes))
        self.protect()   # First, because each recovery point holds a copy of the project's routers and security groups.
        self.add_networks()

    def is_quiet(self):
        """Background work, such as the verification of new backups, would count for whatever is timed meanwhile."""
        clock = (~self.cloud.process.process.pid << 3) | 2   # As clock_getcpuclockid() makes it.
        before = time.clock_gettime(clock)
        time.sleep(QUIET_S)
        return time.clock_gettime(clock) - before < QUIET_S / 5

    # Each of these yields what is timed, and its figures.

    def time_commands(self):
        for who, lines in COMMANDS.items():
            if who == 'offline':
                self.cloud.process.stop()
            for line in map(str.strip, lines.split(';')):
                def run():
                    done = self.run(line, who)
                    return done.returncode and f'{done.returncode} {done.stderr[:200]}', done.stdout
                yield ('command', line, who), timed(run)

    def time_openstack(self):
        for who, token in self.tokens.items():
            caller = Caller(self.cloud, token)
            for route in all_routes():
                if route['method'] != 'GET' or NO_LISTS.search(route['path']):
                    continue
                path = path_of(route | {'operators': True}, self.tenant)[0]
                path += QUERIES.get(path, '').format(**self.names)
                version = route.get('type') and f'{route["type"]} {route["major"]}.{route["version"]}'
                everyones = who == 'admin' and route['service'] in ('cinder', 'nova') and '{' not in route['path']
                for query in ('', '?all_tenants=1') if everyones else ('',):
                    yield (('list', f'{route["service"]} {route["path"]}{query}', who),
                           timed(lambda: caller.send(route['service'], 'GET', path + query, None, version)))

    def time_objects(self):
        full = f'/v1/AUTH_{self.tenant.project}/full'
        for who, project in ('admin', self.admin.project), ('member', self.tenant.project):
            for name, path in ('account', '/v1/AUTH_' + project), ('container', full), ('jobs', '/v1/jobs'):
                yield ('list', 'swift ' + name, who), timed(lambda: self.swift(who, 'GET', path + '?format=json'))
        keys, = self.do('member', 'keystone', 'GET', f'/v3/users/{self.tenant.user}/credentials/OS-EC2')['credentials']
        s3 = s3_client.client(self.cloud, keys['access'], keys['secret'])
        for name in 'buckets', 'objects', 'objects_v2', 'object_versions', 'multipart_uploads':
            # boto3 would take longer to parse the answer than the cloud takes to send it.
            url = s3.generate_presigned_url('list_' + name, {} if name == 'buckets' else {'Bucket': 'full'})
            with contextlib.closing(Client(self.cloud.base, PATIENCE_S)) as client:
                path = url.removeprefix(s3.meta.endpoint_url)
                yield ('list', 's3 ' + name, 'member'), timed(lambda: client.raw('GET', path)[::2])
        for service, names in AWS_LISTS.items():
            aws = boto3.client(service, 'us-east-1', endpoint_url=s3.meta.endpoint_url,
                               aws_access_key_id=keys['access'], aws_secret_access_key=keys['secret'])
            for name in names.split():
                call = getattr(aws, 'list_' + name)
                yield ('list', f'{service} {name}', 'member'), timed(lambda: (200, str(call())))

    def time_cluster_api(self):
        table, project_table = Path(TOP, 'admin/api/calls.c').read_text().split('project_calls[]')
        paths = [('admin', '/cluster' + path) for path in re.findall(r'{GET\([^,]+, "([^"]+)"', table)]
        paths += [('member', '/project' + path) for path in re.findall(r'"GET", NULL, "([^"]+)"', project_table)]
        for who, path in *paths, ('admin', '/metrics/metrics'):
            with contextlib.closing(Client(self.cloud.base, PATIENCE_S)) as client:
                client.port, url = self.cloud.base + 11, '/api' + path + QUERIES.get(path, '').format(**self.names)
                yield (('list', '/api' + path, who),
                       timed(lambda: client.raw('GET', url, None, {'X-Auth-Token': self.tokens[who]})[::2]))

    def time_pages(self):
        source = ''.join(path.read_text() for path in sorted(Path(TOP, 'dashboard/src/areas').iterdir()))
        pages = re.findall(r"{\s*path: '([\w-]+)'([^{}]*)}", source)
        with site_of(self.cloud) as site:
            load = site.browser.driver.execute_async_script
            for who, user, password, domain in (('admin', 'admin', PASSWORD, 'Default'),
                                                ('member', self.tenant.name, 'secret', self.tenant.name)):
                site.log_out()
                site.browser.click(None, 'summary')
                site.browser.fill(domain=domain, project=user, user=user, password=password + '\n')
                site.browser.find('.frame')
                load(LOAD_PAGE, 'keys')   # The page that follows the login is then done.
                shown = [page for page, rest in pages if who == 'admin' or 'admin: true' not in rest]
                for page in shown + INNER_PAGES[who].split():
                    yield ('page', page, who), load(LOAD_PAGE, page.format(**self.names))


def timed(call):
    """call() gives a status and the answer."""
    began = time.monotonic()
    status, answer = call()
    return {'ms': round(1000 * (time.monotonic() - began)), 'bytes': len(answer), 'status': status}


def commands_left_out():
    lines = [line.split() for line in ';'.join(COMMANDS.values()).split(';')]
    known = {(*command.words, *verb) for command in commands.walk(PROGRAM) if 'COMMAND' not in command.usage
             for verb in [(verb,) for verb in command.verbs if len(command.words) == 1] or [()]}
    return sorted(' '.join(words) for words in known if not any(tuple(line[:len(words)]) == words for line in lines))


def main():
    counts = [int(count) for count in sys.argv[1:]] or [20, 3000]
    rows = collections.defaultdict(lambda: collections.defaultdict(list))
    for count in counts:
        with Cloud('--no-compute') as cloud:
            began, subject = time.monotonic(), Subject(cloud, count)
            subject.fill()
            print(f'filling with {count} took {time.monotonic() - began:.0f} s', file=sys.stderr)
            # The commands come last, because some of them delete what the others show.
            for part in (subject.time_openstack, subject.time_objects, subject.time_cluster_api, subject.time_pages,
                         subject.time_commands):
                until('the node is quiet', subject.is_quiet, PATIENCE_S)
                for what, figures in part():
                    for name, figure in figures.items():
                        rows[what][name].append(figure)
    for what, figures in sorted(rows.items(), key=lambda row: -row[1]['ms'][-1]):
        print(json.dumps(dict(zip(('kind', 'name', 'as'), what)) | figures))
    print(json.dumps({'counts': counts, 'commands_left_out': commands_left_out()}))


if __name__ == '__main__':
    main()
