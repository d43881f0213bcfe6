"""Two proxies over one control store, and many requests at once through both."""
import concurrent.futures
import shutil
import tempfile

from testkit.cloud import PASSWORD, RANKS, Process, Report, check, free_base, together, until
from testkit.nova import Api


class Two:
    """Node 1 has everything, node 2 is a second proxy."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix='ringstack-test-')
        first = second = free_base()
        while abs(first - second) < 20:
            second = free_base()
        self.base, self.bases = first, (first, second)
        with open(self.dir + '/password', 'w') as f:
            f.write(PASSWORD + '\n')
        common = '[cluster]\nid = 7e57c1a57e14\ncontrol-node = 1\npolicies = replicated-3\n'
        for n, base in enumerate(self.bases, 1):
            common += '[node %d]\naddress = 127.0.0.1:%d\n' % (n, base + RANKS + 2)
        for d in range(3):
            common += '[device %d]\nnode = 1\nhost = h%d\npath = %s/drive%d\n' % (d, d, self.dir, d + 1)
        self.processes = []
        for n, base in enumerate(self.bases, 1):
            config = '%s/node%d.conf' % (self.dir, n)
            with open(config, 'w') as f:
                f.write(common + '[self]\nnode = %d\nroles = %s\ndata = %s/node%d\nport-base = %d\n'
                        'admin-password-file = %s/password\n' % (
                            n, 'control storage proxy' if n == 1 else 'proxy', self.dir, n, base, self.dir))
            self.processes.append(Process(['node', '--config', config], '%s/log%d' % (self.dir, n)))

    def __enter__(self):
        together([p.start for p in self.processes])
        check(all(p.process.poll() is None for p in self.processes), 'a node ended')
        return self

    def __exit__(self, *_):
        for p in reversed(self.processes):
            p.stop()
        shutil.rmtree(self.dir, ignore_errors=True)


MANY, WRITERS = 1000, 50
report = Report()


class Proxy:
    """The admin's view of one proxy."""

    def __init__(self, base):
        self.base = base
        self.api = Api(self)

    def net(self, status, method, path, body=None):
        return self.api.ok(status, method, '/v2.0/' + path, body, service='network')

    def block(self, status, method, path, body=None):
        return self.api.ok(status, method, '/v3/' + path, body, service='volume', version='3.44')

    def identity(self, status, method, path, body=None):
        return self.api.ok(status, method, '/v3/' + path, body, service='identity')

    def placement(self, status, method, path, body=None):
        return self.api.ok(status, method, path, body, service='placement', version='1.28')

    def make(self, kind, **fields):
        return self.net(201, 'POST', kind.replace('_', '-') + 's', {kind: fields})[kind]

    def bulk(self, kind, items, status=201):
        answer = self.net(status, 'POST', kind.replace('_', '-'), {kind: items})
        check(status != 201 or len({made['id'] for made in answer[kind]}) == len(items), kind)
        return answer.get(kind, answer)

    def count(self, kind, query):
        return len(self.net(200, 'GET', '%s?fields=id&%s' % (kind, query))[kind.replace('-', '_')])

    def network(self, cidr, **fields):
        network = self.make('network', **fields)['id']
        return network, self.make('subnet', network_id=network, ip_version=4, cidr=cidr)['id']

    def volume(self):
        volume = self.block(202, 'POST', 'volumes', {'volume': {'size': 1}})['volume']['id']
        until('the volume', lambda: self.block(200, 'GET', 'volumes/' + volume)['volume']['status'] == 'available')
        return volume


def parallel(proxies, write, count=WRITERS):
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        return list(pool.map(lambda i: write(proxies[i % len(proxies)], i), range(count)))


def cascade(one, two, count):
    volume = one.volume()
    parallel([one], lambda p, i: p.block(202, 'POST', 'snapshots', {'snapshot': {'volume_id': volume}}), count)
    until('the snapshots', lambda: not one.block(200, 'GET', 'snapshots?status=creating&limit=1')['snapshots'], 600)
    check(len(one.block(200, 'GET', 'snapshots?status=available')['snapshots']) == count)
    one.block(202, 'DELETE', 'volumes/%s?cascade=true' % volume)
    until('the delete', lambda: one.api.call('GET', '/v3/volumes/' + volume, service='volume')[0] == 404, 600)
    check(one.block(200, 'GET', 'snapshots')['snapshots'] == [])


def lift_quotas(proxy):
    project = proxy.api.project
    kinds = 'network subnet port router floatingip security_group security_group_rule'.split()
    proxy.net(200, 'PUT', 'quotas/' + project, {'quota': dict.fromkeys(kinds, -1)})
    kinds = 'volumes', 'snapshots', 'gigabytes'
    proxy.block(200, 'PUT', 'os-quota-sets/' + project, {'quota_set': dict.fromkeys(kinds, -1)})
    proxy.api.ok(200, 'PUT', '/os-quota-sets/' + project, {'quota_set': {'instances': -1, 'cores': -1, 'ram': -1}})


def run(tests):
    with Two() as cloud:
        one, two = (Proxy(base) for base in cloud.bases)
        lift_quotas(one)
        for test in tests:
            with report.test('sizes: ' + test.__name__[5:].replace('_', ' ')):
                test(one, two)
        with report.test('sizes: a proxy follows the store across its restart'):
            cloud.processes[0].stop()
            cloud.processes[0].start()
            path = '/v2.0/networks/' + one.make('network')['id']
            until('the second proxy', lambda: two.api.call('GET', path, service='network')[0] == 200, 30)
    report.exit()
