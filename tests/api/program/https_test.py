#!/usr/bin/env tests/python
"""HTTPS is the default beyond loopback, clients get the CA, and `cluster plain-http` ends plain HTTP."""
import contextlib
import http.client
import json
import os
import socket
import ssl
import subprocess
import tarfile
import tempfile
from pathlib import Path

from testkit.advice import findings, following
from testkit.cloud import PROGRAM, TOP, Cloud, Report, check, make_ca, openssl, until
from testkit.compute_hosts import configure
from testkit.hosts import enclose, run
from testkit.keystone import password_auth
from testkit.lab import on
from testkit.members import Machine, start, wait
from testkit.members import run as cluster

HERE, OTHER, PUBLIC = '10.66.0.2', '10.66.0.3', '10.66.0.9'
KEYSTONE, OBJECTS, METADATA, CONSOLES, DASHBOARD, METRICS = 0, 1, 8, 10, 11, 12
PUBLIC_RANKS = *range(METADATA + 1), CONSOLES, DASHBOARD


def connect(node, rank, secure, host=HERE):
    if not secure:
        return http.client.HTTPConnection(host, node.base + rank, timeout=60)
    trust = ssl.create_default_context(cafile=node.data + '/tls/ca.pem')
    trust.verify_flags |= ssl.VERIFY_X509_STRICT
    return http.client.HTTPSConnection(host, node.base + rank, timeout=60, context=trust)


def ask(connection, path, method='GET', body=None, **headers):
    connection.request(method, path, body and json.dumps(body), {'Content-Type': 'application/json', **headers})
    answer = connection.getresponse()
    return answer.status, answer.headers, answer.read()


def call(node, rank, secure, *request, host=HERE, **headers):
    with contextlib.closing(connect(node, rank, secure, host)) as connection:
        return ask(connection, *request, **headers)


def is_refused(answer):
    return answer[0] == 400 and b'https://' in answer[2]


def sourced(path, *names, home='/nonexistent'):
    script = '. "$0"; printenv "$@"'
    return subprocess.check_output(['sh', '-euc', script, path, *names], text=True, env={'HOME': home}).split()


def log_in(node, secure, password=None, host=HERE):
    """The token, and the schemes of its catalog."""
    auth = password_auth('admin', password or sourced(node.data + '/openrc', 'OS_PASSWORD')[0], 'admin')
    status, headers, body = call(node, KEYSTONE, secure, '/v3/auth/tokens', 'POST', auth, host=host)
    check(status == 201, body)
    catalog = json.loads(body)['token']['catalog']
    return headers['X-Subject-Token'], {e['url'].split(':')[0] for service in catalog for e in service['endpoints']}


def files_have_https(node):
    ca = node.data + '/tls/ca.pem'
    texts = {name: Path(node.data, name).read_text() for name in ('openrc', 'clouds.yaml', 's3.env')}
    lines = f"\nexport OS_CACERT='{ca}'\n", f'\n    cacert: "{ca}"\n', f"\nexport AWS_CA_BUNDLE='{ca}'\n"
    return all(line in text and 'https://' in text and 'http://' not in text
               for text, line in zip(texts.values(), lines))


def files_name_no_ca(node):
    lines = ('openrc', 'export OS_CACERT'), ('clouds.yaml', '    cacert'), ('s3.env', 'export AWS_CA')
    return all('\n' + line not in Path(node.data, name).read_text() for name, line in lines)


def restart(dev, *options):
    dev.process.stop()
    dev.process.args = ['dev', '--data', dev.data, '--port-base', str(dev.base), '--no-compute', *options]
    dev.start()


def warns(node):
    return any('plain HTTP' in finding['cause'] for finding in findings(node))


def form(stack, name, *options):
    node = Machine(top, name)
    node.init('--etcd', 'none', '--policies', 'replicated-1', '--listen', HERE, *options)
    stack.callback(node.process.stop)
    node.process.start()
    return node


def test_default(stack):
    node = form(stack, 'default')
    with report.test('a new cluster serves each API only over HTTPS', essential=True):
        for rank in PUBLIC_RANKS:
            check(is_refused(call(node, rank, False, '/')) and not is_refused(call(node, rank, True, '/')), rank)
        token, schemes = log_in(node, True)
        check(schemes == {'https'} and files_have_https(node) and not warns(node))
        check(call(node, METRICS, False, '/healthz')[0] == 200)
    with report.test('a browser is led to HTTPS, and can fetch the CA'):
        status, headers, _ = call(node, DASHBOARD, False, '/', Accept='text/html,*/*')
        check((status, headers['Location']) == (307, f'https://{HERE}:{node.base + DASHBOARD}/'))
        for query in '', '?host=' + HERE:
            check(call(node, DASHBOARD, True, '/ca.pem' + query)[2] == Path(node.data, 'tls/ca.pem').read_bytes())
        check(call(node, DASHBOARD, True, '/ca.pem?host=cloud.example.com')[0] == 204)
    with report.test('it has no demo'):
        for kind in 'users', 'projects':
            listed = json.loads(call(node, KEYSTONE, True, '/v3/' + kind, **{'X-Auth-Token': token})[2])[kind]
            check([one['name'] for one in listed] == ['admin'])
        check(not Path(node.data, 'openrc-demo').exists())
        check('demo' not in Path(node.data, 'clouds.yaml').read_text() + node.process.banner)
    with report.test('a copy of openrc or s3.env brings the CA to a machine that lacks it, or has another'):
        ca = Path(node.data, 'tls/ca.pem')
        make_ca(top, 'foreign')
        for name, variable in ('openrc', 'OS_CACERT'), ('s3.env', 'AWS_CA_BUNDLE'):
            check(sourced(f'{node.data}/{name}', variable) == [str(ca)])
            for elsewhere in top + '/missing.pem', top + '/foreign.pem':
                Path(top, name).write_text(Path(node.data, name).read_text().replace(str(ca), elsewhere))
                saved, = sourced(f'{top}/{name}', variable, home=tempfile.mkdtemp(dir=top))
                check(saved.startswith(top + '/tmp') and Path(saved).read_text() == ca.read_text())
    with report.test('bench verifies the server, with the CA of s3.env'):
        def bench(prelude, *options):
            script = (f'. {node.data}/s3.env; {prelude}; exec "$@" --url "$AWS_ENDPOINT_URL/bench" '
                      '--s3-key "$AWS_ACCESS_KEY_ID" --s3-secret "$AWS_SECRET_ACCESS_KEY"')
            words = PROGRAM, 'bench', '--op', 'put', '--count', '1', '--create', '--timeout', '10', *options
            return subprocess.run(['sh', '-c', script, 'sh', *words], capture_output=True).returncode
        check((bench(':'), bench('unset AWS_CA_BUNDLE'), bench('unset AWS_CA_BUNDLE', '--insecure')) == (0, 1, 0))
    with report.test("commands trust OS_CACERT and the system's authorities, but not SSL_CERT_FILE"):
        def status_of_bin(prelude):
            script = f'. {node.data}/openrc; {prelude}; exec "$0" bin status'
            return subprocess.run(['sh', '-c', script, PROGRAM], capture_output=True).returncode
        check((status_of_bin(':'), status_of_bin('export SSL_CERT_FILE=$OS_CACERT; unset OS_CACERT')) == (0, 1))
    with report.test('the certificate covers s3-host and its buckets'):
        node.process.stop()
        configure(node, 's3-host = s3.example.com')
        node.process.start()
        trust = ssl.create_default_context(cafile=node.data + '/tls/ca.pem')

        def covers(name):
            with contextlib.suppress(ssl.SSLError), socket.create_connection((HERE, node.base + OBJECTS)) as plain:
                trust.wrap_socket(plain, server_hostname=name).close()
                return True
        until('it is issued', lambda: covers('s3.example.com') and covers('photos.s3.example.com'), 30)
        check(not covers('example.com'))
    with report.test("an own certificate takes the cluster's CA out of the credential files"):
        node.process.stop()
        configure(node, f'tls-cert = {top}/own.pem', f'tls-key = {top}/own-key.pem')
        node.process.start()
        check(files_name_no_ca(node))
        on(node, 'cluster', 'plain-http', 'keep')
        check(is_refused(call(node, KEYSTONE, False, '/v3')))
    with report.test('health names a public address or URL that a renewed certificate lacks'):
        def renew(names):
            openssl('req', '-x509', '-key', 'own-key.pem', '-subj', '/CN=own', '-addext', 'subjectAltName=' + names,
                    '-out', 'renewed.pem', cwd=top)
            os.rename(top + '/renewed.pem', top + '/own.pem')

        def lose_and_regain(kind, host):
            check(not any('does not cover' in finding['cause'] for finding in findings(node)))
            renew('DNS:' + (host if kind == 'IP' else 'other.example.com'))   # No client takes a name for an address.
            with following(node, action_needed='replace tls-cert') as advice:
                check('does not cover ' + host in advice.found['action_needed']['cause'])
                renew(f'{kind}:{host}')
        renew(f'IP:{PUBLIC}')
        on(node, 'cluster', 'set-address', PUBLIC)
        lose_and_regain('IP', PUBLIC)
        node.process.stop()
        renew('DNS:cloud.example.com')
        configure(node, 'public-url = https://cloud.example.com')
        node.process.start()
        lose_and_regain('DNS', 'cloud.example.com')


def test_end(stack):
    first = form(stack, 'plain', '--plain-http')
    second = Machine(top, 'second')
    second.drives = []
    second.join(on(first, 'cluster', 'token', '--roles', 'proxy').strip(), '--roles', 'proxy', '--listen', OTHER)
    stack.callback(second.process.stop)
    wait(start(second))
    proxies, password = ((first, HERE), (second, OTHER)), first.password()

    def shown():
        return json.loads(on(first, 'cluster', 'plain-http', '--json'))['proxies']
    with report.test('--plain-http serves both, and each client stays with its scheme', essential=True):
        until('both have a certificate', lambda: [proxy['https'] for proxy in shown()] == [True, True], 60)
        for node, host in proxies:
            token, schemes = log_in(node, False, password, host)
            check(schemes == {'http'} and log_in(node, True, password, host)[1] == {'https'})
        check(not warns(first) and 'CACERT' not in Path(first.data, 'openrc').read_text())
    with report.test('the command lists who uses HTTP at any proxy, and nobody else'):
        for secure, agent in (False, 'old-client/1'), (True, 'new-client/1'):
            until('it answers', lambda: call(second, KEYSTONE, secure, '/v3/users', host=OTHER,
                                             **{'X-Auth-Token': token, 'User-Agent': agent})[0] == 200, 30)
        clients = [(c['address'], c['user'], c['agent']) for proxy in shown() for c in proxy['clients']]
        check((HERE, 'admin', 'old-client/1') in clients and 'new-client' not in str(clients))
        check('old-client/1' in on(first, 'cluster', 'plain-http'))
    with report.test('one command ends HTTP on all proxies, also on open connections and after a restart'):
        kept = stack.enter_context(contextlib.closing(connect(second, KEYSTONE, False, OTHER)))
        check(ask(kept, '/v3')[0] == 200)
        check(on(first, 'cluster', 'plain-http', 'end').count('serves only HTTPS') == 2)
        check(is_refused(ask(kept, '/v3')))
        until('the files have HTTPS', lambda: files_have_https(first), 30)
        second.process.stop()
        second.process.start()
        for node, host in proxies:
            check(all(is_refused(call(node, rank, False, '/', host=host)) for rank in PUBLIC_RANKS))
            check(log_in(node, True, password, host)[1] == {'https'})
    with report.test('keep brings it back, and other words are refused'):
        check('neither' in on(first, 'cluster', 'plain-http', 'off', status=2))
        check('combined' in cluster('init', *Machine(top, 'both').options('--https', '--plain-http'), status=2))
        on(second, 'cluster', 'plain-http', 'keep')
        check(log_in(first, False)[1] == {'http'})


def test_dev(stack):
    dev = stack.enter_context(Cloud('--listen', '0.0.0.0', '--no-compute', '--drives', '1'))
    with report.test('dev beyond loopback has HTTPS, and plain HTTP only for the loopback'):
        check(is_refused(call(dev, OBJECTS, False, '/')) and files_have_https(dev) and not warns(dev))
        for host in HERE, OTHER, 'localhost':
            check(log_in(dev, True, host=host)[1] == {'https'})
        check(log_in(dev, False, host='127.0.0.1')[1] == {'http'})
    with report.test("an own certificate takes dev's CA out of the credential files, until it goes"):
        restart(dev, '--listen', HERE, '--tls-cert', top + '/own.pem', '--tls-key', top + '/own-key.pem')
        openrc, comment = Path(dev.data, 'openrc'), '# Unused, since this URL has no certificate of this CA: '
        check(files_name_no_ca(dev) and comment + 'export OS_CACERT' in openrc.read_text())
        openrc.write_text(openrc.read_text().replace(comment, '# Not for public-url: '))   # As release 0.5 wrote.
        restart(dev, '--listen', '0.0.0.0')
        check(files_have_https(dev))
    with report.test('the files follow dev back to the loopback, and out again'):
        restart(dev)
        check(sourced(dev.data + '/openrc', 'OS_AUTH_URL') == [f'http://127.0.0.1:{dev.base}/v3'])
        check(files_name_no_ca(dev))
        restart(dev, '--listen', HERE)
        check(files_have_https(dev))
    with report.test("the files of a dev that became a cluster carry the cluster's CA"):
        dev.process.stop()
        node = Machine(top, 'grown')
        node.data, node.base, node.drives = dev.data, dev.base, []
        node.init('--etcd', 'none', '--listen', HERE)
        stack.callback(node.process.stop)
        node.process.start()
        for name, variable in ('openrc', 'OS_CACERT'), ('s3.env', 'AWS_CA_BUNDLE'):
            trusted, = sourced(f'{node.data}/{name}', variable, home=tempfile.mkdtemp(dir=top))
            check(Path(trusted).read_text() == Path(node.data, 'tls/ca.pem').read_text(), name)
        check(log_in(node, True)[1] == {'https'})


def test_upgraded():
    with report.test('a cloud of 0.5 keeps its clients, and health warns until HTTP is ended'):
        old = Cloud('--listen', HERE, '--no-compute')
        with tarfile.open(TOP + '/tests/compat/8b7ba77e.tar.xz') as archive:
            archive.extractall(old.dir)
        with old:
            check(call(old, KEYSTONE, False, '/v3')[0] == call(old, KEYSTONE, True, '/v3')[0] == 200)
            with following(old, action_needed='ringstack cluster plain-http end') as advice:
                advice.run()
            check(is_refused(call(old, KEYSTONE, False, '/v3')))
            until('the files have HTTPS', lambda: files_have_https(old), 30)


enclose()
report = Report()
run(*'ip link set lo up'.split())
run(*'ip link add uplink up type veth peer name far'.split())
run(*'ip link set far up'.split())
for address in HERE, OTHER:
    run(*f'ip addr add {address}/24 dev uplink'.split())
with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
    top = os.path.realpath(top)
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=own',
            '-keyout', 'own-key.pem', '-out', 'own.pem', cwd=top)
    for test in test_default, test_end, test_dev:
        with contextlib.ExitStack() as nodes:
            test(nodes)
    test_upgraded()
report.exit()
