#!/usr/bin/env tests/python
"""The cluster API under /api/cluster: who may call it, and drives' lives on three machines through one proxy."""
import contextlib
import http.client
import json
import os
import shutil

from testkit.admin_socket import Operator
from testkit.cloud import Cloud, Report, check, counter, lose, until
from testkit.durability import ask, fill
from testkit.glance import Api
from testkit.lab import Lab, all_in_service, on, rings, settle
from testkit.members import start, wait
from testkit.personas import Keystone

MIB = 1 << 20
RESERVE = 32 * MIB
READS = '/health /verdict /usage /status /rings /repair /rebuild /traffic /hosts'.split()
CHANGES = ('/rings/preview /rings/change /rings/apply /rings/discard /rings/pace /repair /maintenance /drives/add '
           '/drives/fail /drives/replace /drives/remove /nodes/reload /join-token /rebuild /lost '
           '/public-address /hosts/auto-restart /hosts/drain /projects/buckets').split()

report = Report()


class Cluster:
    def __init__(self, api):
        self.api = api

    def get(self, path):
        return self.api.ok(200, 'GET', '/api/cluster' + path)

    def post(self, path, /, **body):
        return self.api.ok(200, 'POST', '/api/cluster' + path, body)

    def refuses(self, status, words, path, /, **body):
        error = self.api.ok(status, 'POST', '/api/cluster' + path, body)['error']
        check(words in error, error)

    def drive(self, number):
        return next(d for d in self.get('/status')['devices'] if d['id'] == number)

    def lost(self):
        """The entries of all pages, and the last page's count."""
        pages = [self.post('/lost')]
        while 'next' in pages[-1]:
            pages.append(self.post('/lost', **pages[-1]['next']))
        return [entry for page in pages for entry in page['entries']], pages[-1]['partitions_unavailable']


def by_socket(data, path, /, **body):
    with contextlib.closing(Operator(data)) as operator:
        return operator.ask('POST', path, json.dumps(body))


def socket_refuses(data, status, words, path, /, **body):
    got, answer = by_socket(data, path, **body)
    check(got == status and words in answer['error'], (got, answer))


def test_one_process(cloud):
    keystone = Keystone(cloud)
    project = keystone.make('project', 'p')
    admin = Cluster(keystone.at(11))
    member, auditor = (keystone.member_with(role, 'project', project, role).at(11) for role in ('member', 'service'))
    with report.test('reading, changing and admitting machines have a policy rule each'):
        for path in READS:
            admin.get(path)
            check(auditor.raw('GET', '/api/cluster' + path)[0] == 200, path)
            check(member.raw('GET', '/api/cluster' + path)[0] == 403, path)
        for path in CHANGES:
            for api, headers in (member, {}), (auditor, {}), (admin.api, {'X-Auth-Token': ''}):
                check(api.raw('POST', '/api/cluster' + path, b'{}', headers)[0] == 403, path)
        admin.refuses(403, 'cluster:join', '/join-token', roles='storage')
        check(admin.api.raw('GET', '/api/cluster/drives/fail')[0] == 405)
        check(admin.api.raw('POST', '/api/cluster/cluster/backup', b'{}')[0] == 404)
    with report.test('bad input is refused by name and changes nothing'):
        admin.refuses(400, "'nod'", '/maintenance', on=True, nod=1)
        admin.refuses(404, 'no compute host', '/hosts/drain', on=True, host='nowhere')
        admin.refuses(400, "'paused'", '/repair', what='repair', paused='yes')
        admin.refuses(400, "'device'", '/drives/fail')
        admin.refuses(400, "'device'", '/drives/fail', device=-1)
        admin.refuses(404, 'no drive', '/drives/fail', device=65536)
        admin.refuses(404, 'no node', '/nodes/reload', node=2**32 + 1)
        admin.refuses(409, 'configuration', '/drives/add', node=1, path='/srv/drive9')
        admin.refuses(409, 'is in service', '/drives/replace', device=0)
        admin.refuses(409, 'fewer would remain', '/rings/preview', action='remove', devices=[0])
        admin.refuses(400, "'checked_with'", '/maintenance', on=True, node=1, checked_with=[])
        admin.refuses(400, "'max_percent'", '/rebuild', after_seconds=1, max_percent=101)
        admin.refuses(400, "'from'", '/lost', **{'device': 0, 'from': [256]})
        admin.refuses(503, 'came or went', '/lost', device=1, serving=0)
        socket_refuses(cloud.data, 400, "'nod'", '/rebuild/maintenance', on=True, nod=1)
        socket_refuses(cloud.data, 400, "'paused'", '/healing/set', what='repair', paused='yes')
        socket_refuses(cloud.data, 400, "'device'", '/cluster/fail-drive', device='0')
        socket_refuses(cloud.data, 404, 'no drive', '/cluster/fail-drive', device=65536)
        check(admin.get('/rebuild')['after_seconds'] == 600)
        check(admin.api.raw('GET', '/api/cluster/traffic?seconds=7')[0] == 400)
        check(not {'maintenance', 'repair_paused', 'drive_down'} & {c['name'] for c in admin.get('/health')['checks']})
    with report.test('the automatic rebuild is set, and what is not given stays'):
        check(admin.post('/rebuild', after_seconds=0, max_percent=25)['after_seconds'] == 0)
        admin.post('/rebuild', after_seconds=3600)
        rebuild = ask(cloud.data, 'cluster', 'auto-rebuild')
        check((rebuild['after_seconds'], rebuild['max_percent']) == (3600, 25), rebuild)
        check(rebuild == admin.get('/rebuild'), rebuild)
    with report.test('a file system that six drives share counts once'):
        status, disk = admin.get('/status'), shutil.disk_usage(cloud.data)
        check(len({d['file_system'] for d in status['devices']}) == 1 and status['devices'][0]['file_system'], status)
        for policy, ratio in zip(status['policies'], (1 / 3, 4 / 6)):
            capacity = policy['capacity']
            check(capacity['raw_bytes'] == disk.total, capacity)
            check(abs(capacity['data_bytes'] - disk.total * ratio) < MIB, capacity)
            check(0 < capacity['free_data_bytes'] <= capacity['data_bytes'], capacity)
    with report.test('dev: a drive whose directory is gone is replaced, through a reload of the serving process'):
        lose(cloud.data + '/drive3')
        until('the loss is noticed', lambda: admin.drive(2)['state'] == 'out of service', 240)
        check(admin.post('/drives/replace', device=2) == {'restart': True})
        admin.post('/nodes/reload', node=1)
        until('it starts again', lambda: cloud.log().count('event=cloud.devices ') == 2, 240)
        until('it has left', lambda: all(d['id'] != 2 for r in admin.get('/rings')['rings'] for d in r['devices']), 240)
        check(admin.drive(6)['state'] == 'in service' and admin.drive(6)['path'].endswith('/drive3'))


def test_lost(cloud):
    admin = Cluster(Keystone(cloud).at(11))
    with report.test('the socket marks a drive as failed; lost objects are listed as by the command'):
        names = set(fill(cloud.client(), 'coded', 'ec-4-2', 3, [70000]))
        check(admin.lost() == ([], 0))
        check(by_socket(cloud.data, '/cluster/fail-drive', drive=0) == (200, {}))
        until('the status says why', lambda: 'operator' in (admin.drive(0).get('why') or ''))
        socket_refuses(cloud.data, 409, 'not in service', '/cluster/fail-drive', device=0)
        for drive in 2, 3:
            lose(f'{cloud.data}/drive{drive}')
        until('three are out', lambda: all(admin.drive(d)['state'] == 'out of service' for d in (1, 2)))
        (entries, unavailable), told = admin.lost(), ask(cloud.data, 'repair', 'lost')
        for listed in entries, told['entries']:
            check({e['name'] for e in listed if (e['kind'], e['container']) == ('object', 'coded')} == names, listed)
        check(unavailable == told['partitions_unavailable'] > 0, told)


def test_many_buckets(cloud):
    keystone, swift, count = Keystone(cloud), cloud.client(), 300
    admin, names = Cluster(keystone.at(11)), [f'bucket-{n}' for n in range(count)]
    for name in names:
        fill(swift, name, 'ec-4-2', 4, [20000])
    with report.test('one call lists the buckets of all projects'):
        others = {keystone.make('project', f'other-{n}') for n in range(64)}
        for project in others:
            check(keystone.at(1).raw('PUT', f'/v1/AUTH_{project}/theirs')[0] == 201)
        wanted = {(keystone.project, name, 80000) for name in names} | {(project, 'theirs', 0) for project in others}
        until('the sizes are summed up', lambda: wanted == {
            (b['project_id'], b['name'], b['bytes']) for b in admin.post('/projects/buckets')['buckets']})
        answer = admin.post('/projects/buckets')
        check((len(answer['buckets']), answer['cut'], answer['failed']) == (len(wanted), False, []))
    with report.test('the search for lost objects reads many small shards with one scan'):
        def count_scans():
            before = counter(cloud, 'kv_scans')
            check(admin.lost() == ([], 0))
            return counter(cloud, 'kv_scans') - before
        until('a search runs without the scans of background work', lambda: count_scans() < count)
    with report.test('it misses no object at the end of a scan'):
        for drive in 1, 2, 3:
            lose(f'{cloud.data}/drive{drive}')
        until('three are out', lambda: all(admin.drive(d)['state'] == 'out of service' for d in (0, 1, 2)))
        lost = {(e['container'], e['name']) for e in admin.lost()[0] if e['kind'] == 'object'}
        check(len(lost) == 4 * count, len(lost))
    with report.test('projects whose accounts have no quorum are named, and the others are listed'):
        answer = admin.post('/projects/buckets')
        listed, failed = ({one['project_id'] for one in answer[part]} & others for part in ('buckets', 'failed'))
        check(listed and failed and listed == others - failed, answer['failed'])


def test_status(lab, cluster, machines):
    with report.test('status: names, file systems, and the space that is left'):
        status = cluster.get('/status')
        check([n['name'] for n in status['nodes']] == ['a', 'b', 'c'] and status['joinable'], status)
        check(len({d['file_system'] for d in status['devices']} - {None}) == 6, status)
        capacity = status['policies'][0]['capacity']
        check(abs(capacity['data_bytes'] - 1024 * MIB) < 5 * MIB, capacity)
        filler = machines[2].drives[0] + '/filler'
        with open(filler, 'wb') as f:
            os.posix_fallocate(f.fileno(), 0, 256 * MIB)

        def room():
            return cluster.get('/status')['policies'][0]['capacity']['free_data_bytes']
        until('the fullest drive bounds what fits', lambda: room() < 512 * MIB, 240)
        until('each drive takes half of all data',
              lambda: abs(room() - 2 * (shutil.disk_usage(filler).free - RESERVE)) < 8 * MIB, 240)
        os.remove(filler)
    with report.test('traffic: the sum over all nodes'):
        def sent():
            return 5 * sum(rate or 0 for rate in cluster.get('/traffic')['series']['bytes_sent'])
        before = total = sent()
        connection = http.client.HTTPConnection('127.0.0.1', machines[2].base + 12, timeout=60)
        while total < before + 32 * MIB:
            connection.request('GET', '/metrics')
            total += len(connection.getresponse().read())
        until("another node's traffic is counted", lambda: sent() > before + 16 * MIB, 240)
        day = cluster.get('/traffic?seconds=86400')
        check(len(day['times']) == 120 and day['times'][1] - day['times'][0] == 720 and not day['silent_nodes'], day)


def test_drives(lab, cluster, machines):
    a, b, c = machines
    with report.test('add: only an empty directory, on any node'):
        path = lab.drive('b-extra', 512)
        cluster.refuses(409, 'not empty', '/drives/add', node=2, path=lab.top)
        cluster.refuses(404, "can't be read", '/drives/add', node=2, path=path + '/missing')
        cluster.refuses(400, 'absolute path', '/drives/add', node=2, path='relative')
        check(cluster.post('/drives/add', node=2, path=path) == {'drives': [{'id': 6, 'path': path}]})
        all_in_service(a, 7)
    with report.test('preview: stores nothing, and foretells the result'):
        preview = cluster.post('/rings/preview', action='add', devices=[6])
        check(not preview['staged'] and not any(r['draft'] for r in rings(a).values()), preview)
        cluster.post('/rings/change', action='add', devices=[6])
        check(cluster.post('/rings/preview', action='set-weight', devices=[0], weight=90)['staged'])
        cluster.post('/rings/apply')
        settle(a)
        for ring in preview['rings']:
            foretold = {d['id']: d['after'] for d in ring['devices']}
            check(foretold[6] <= ring['moves'] < 1.1 * foretold[6] and ring['tolerates']['hosts'] == 1, ring)
            check(all(abs(d['partitions'] - foretold[d['id']]) <= 2 for d in rings(a)[ring['name']]['devices']), ring)
        weaker = cluster.post('/rings/preview', action='remove', node=3)['rings'][0]
        check(weaker['tolerates_before']['hosts'] == 1 and weaker['tolerates']['hosts'] == 0, weaker)
        cluster.refuses(409, 'is in the rings', '/drives/remove', device=6)
    with report.test('fail: not the drive that data depends on'):
        socket_refuses(a.data, 409, 'node 3', '/cluster/fail-drive', device=4)
        cluster.post('/drives/fail', drive=4)
        socket_refuses(a.data, 409, 'could not be read', '/cluster/fail-drive', device=0)
        cluster.refuses(409, 'could not be read', '/drives/fail', device=0)
        until('the proxy knows why', lambda: 'operator' in cluster.drive(4)['why'], 240)
        cluster.refuses(409, 'not in service', '/drives/fail', device=4)
        lab.read_all(a)
    with report.test('replace and reload: on another node, with all data read afterwards'):
        cluster.refuses(409, 'not empty', '/drives/replace', device=4)
        lab.swap(c.drives[0], 512)
        check(cluster.post('/drives/replace', device=4) == {'restart': True})
        cluster.post('/nodes/reload', node=3)
        until('the new drive has taken over',
              lambda: all({d['id'] for d in r['devices']} == {0, 1, 2, 3, 5, 6, 7} for r in rings(a).values()), 240)
        settle(a)
        until('repaired', lambda: not any(c['name'].startswith('d') for c in cluster.get('/health')['checks']), 240)
        b.process.kill()
        lab.read_all(a)
    with report.test('a node that is down is named, at once'):
        until('it is silent', lambda: cluster.get('/traffic')['silent_nodes'] == [2], 240)
        until('it is down', lambda: not cluster.get('/status')['nodes'][1]['up'], 240)
        cluster.refuses(503, 'node 2 does not answer', '/nodes/reload', node=2)
        wait(start(b))


def test_join(lab, cluster, machines):
    with report.test('a token admits a machine with its roles only; a proxy alone cannot make one'):
        cluster.refuses(400, "'roles'", '/join-token')
        token, proxy = cluster.post('/join-token', roles='proxy', seconds=600)['token'], lab.machine('p')
        on(proxy, 'cluster', 'join', token, *proxy.options('--roles', 'control')[3:], status=1)
        proxy.join(token, '--roles', 'proxy')
        wait(start(proxy))
        other = Cluster(Api(proxy, password=lab.password, rank=11))
        other.refuses(409, 'control role', '/join-token', roles='storage')
        other.post('/maintenance', on=True, node=2)
        check(machines[0].status()['rebuild']['maintenance'] == [2])
        until('all nodes answer a proxy', lambda: other.get('/traffic')['silent_nodes'] == [], 240)


def main():
    with Lab() as lab:
        rules = os.path.join(lab.top, 'policy.json')
        with open(rules, 'w') as f:
            json.dump({'dashboard:metrics': 'role:admin or role:service', 'cluster:join': '!'}, f)
        with Cloud('--no-compute', '--policy-file', rules) as cloud:
            test_one_process(cloud)
        with Cloud('--no-compute') as cloud:
            test_lost(cloud)
        with Cloud('--no-compute') as cloud:
            test_many_buckets(cloud)
        machines = [lab.machine(name, 512, 512) for name in 'abc']
        lab.form(machines, '--etcd', 'none')
        lab.write(machines[0], 'replicated-3', 40)
        cluster = Cluster(Api(machines[0], password=lab.password, rank=11))
        for test in test_status, test_drives, test_join:
            test(lab, cluster, machines)
    report.exit()


if __name__ == '__main__':
    main()
