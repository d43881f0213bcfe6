#!/usr/bin/env tests/python
"""Goal: the public address gets a certificate by ACME, which all proxies serve and whichever holds the address renews.

Needs `tools/install-deps acme`."""
import concurrent.futures
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
from pathlib import Path

from testkit.acme import Authority
from testkit.advice import following
from testkit.cloud import PASSWORD, Report, check, until
from testkit.hosts import BASE, ROOM, enclose, run
from testkit.keystone import password_auth
from testkit.one_cloud import PUBLIC, await_holder, isolated
from testkit.rack import Rack

HERE, NAME, OTHER = '10.77.0.254', 'cloud.example.com', 'inner.example.com'
SITE = 'www.example.com'
SECRET = 'a-secret-of-the-provider'
report = Report()


def connect(address, name, root, port=BASE):
    trust = ssl.create_default_context(cadata=root)
    return trust.wrap_socket(socket.create_connection((address, port), 30), server_hostname=name)


def serial(address, name=NAME):
    """Of the certificate that is served for the name, or None if the authority has not signed it."""
    try:
        with connect(address, name, authority.root) as connection:
            return connection.getpeercert()['serialNumber']
    except ssl.SSLCertVerificationError:
        return None


def shared(machines, name=NAME):
    serials = {serial(machine.address, name) for machine in machines}
    return len(serials) == 1 and serials.pop()


def catalog_hosts(name, root):
    connection = http.client.HTTPConnection(name, BASE)
    connection.sock = connect(PUBLIC, name, root)
    connection.request('GET', '/v3')
    urls = [json.load(connection.getresponse())['version']['links'][0]['href']]
    connection.request('POST', '/v3/auth/tokens', json.dumps(password_auth('admin', PASSWORD, 'admin')),
                       {'Content-Type': 'application/json'})
    catalog = json.load(connection.getresponse())['token']['catalog']
    connection.close()
    urls += [endpoint['url'] for service in catalog for endpoint in service['endpoints']]
    return {url.split('//')[1].split(':')[0] for url in urls}


def order(machine, name, *options, status=0):
    done = machine.command('acme', 'set', '--name', name, '--email', 'ops@example.com', '--agree-tos',
                           '--server', authority.url, '--ca-file', authority.ca_file, *options, status=status)
    return done.stdout + done.stderr


def complaint(machine):
    return next((f['cause'] for f in machine.health()['checks'] if f['name'] == 'acme_failing'), '')


def first_certificate(a, b):
    with report.test('what cannot work is refused'):
        check('set-address' in order(a, NAME, status=1))
        check('DNS name' in order(a, PUBLIC, status=1))
        check('off' in a.command('acme', 'show').stdout)
    a.command('cluster', 'set-address', PUBLIC)
    a.command('cluster', 'backup', ROOM + '/none.dump')
    with report.test('a name that leads nowhere fails, and health warns on every proxy'):
        check(NAME in order(b, NAME, status=1))
        until('all warn', lambda: all('has no certificate' in complaint(m) for m in rack.machines), 30)
    with report.test('the certificate is served when the command returns, and then by all', essential=True):
        with following(a, acme_failing=['remove the cause', 'ringstack acme renew']):
            authority.addresses[NAME] = PUBLIC
            shown = b.command('acme', 'renew', '--json').stdout
        check(serial(PUBLIC) and 'PRIVATE' not in shown)
        until('all serve it', lambda: shared(rack.machines), 30)
        until('none warns', lambda: not any(map(complaint, rack.machines)), 30)
        check({os.stat(f'{a.data}/acme.{kind}').st_mode & 0o777 for kind in ('pem', 'json')} == {0o600})
        check(NAME in a.command('activity', 'acme.issued').stdout)
        a.command('cluster', 'backup', ROOM + '/first.dump')
    with report.test('clients of the name and of the address each get a catalog that they can use'):
        check(catalog_hosts(NAME, authority.root) == {NAME})
        check(catalog_hosts(PUBLIC, Path(a.data, 'tls/ca.pem').read_text()) == {PUBLIC})


def mistakes(a):
    with report.test('a failed set shows no secret, and the earlier settings go on renewing'):
        Path(ROOM, 'provider').write_text(f'HTTPREQ_ENDPOINT=http://{HERE}:9/{SECRET}\n')
        shown = order(a, OTHER, '--dns', 'httpreq', '--dns-settings', ROOM + '/provider', '--dns-resolver', HERE,
                      '--json', status=1)
        check('refused' in shown and 'earlier settings stay' in shown, shown)
        check(SECRET not in shown + ''.join(machine.log() for machine in rack.machines))
        old = serial(PUBLIC)
        a.command('acme', 'renew')
        until('all serve a new one', lambda: shared(rack.machines) not in (old, None, False), 30)
    with report.test('credential files with the name do not insist on the CA of the cluster'):
        def trusting():
            files = {'openrc': '\nexport OS_CACERT=', 'clouds.yaml': '\n    cacert: ',
                     's3.env': '\nexport AWS_CA_BUNDLE='}
            return sum(Path(a.data, name).read_text().count(line) for name, line in files.items())
        check(trusting() == 3)
        config = Path(a.dir, 'conf').read_text()
        for settings, lines in ({'public-url': 'https://' + NAME}, 0), ({}, 3):
            a.kill()
            Path(a.dir, 'conf').write_text(config)
            a.configure(settings)
            a.start()
            until(f'{lines} lines name the CA', lambda lines=lines: trusting() == lines, 30)


def lose_the_address():
    def failures():
        return sum(machine.log().count('event=acme.failed') for machine in rack.machines)

    def read_unless_ended(path):
        try:
            return Path(path).read_text()
        except (FileNotFoundError, ProcessLookupError):
            return ''

    def has_lego(machine):
        children = Path(f'/proc/{machine.process.process.pid}/task').glob('*/children')
        pids = (pid for path in children for pid in read_unless_ended(path).split())
        states = (read_unless_ended(f'/proc/{pid}/stat') for pid in pids)
        return any('(lego) ' in state and '(lego) Z' not in state for state in states)
    holder, old, before = await_holder(rack), serial(PUBLIC), failures()
    others = rack.others(holder)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        authority.process.send_signal(signal.SIGSTOP)
        renewal = pool.submit(others[0].command, 'acme', 'renew')
        until('the order begins', lambda: has_lego(holder), 30)
        with isolated(rack, holder):
            await_holder(rack, but=holder)
            authority.process.send_signal(signal.SIGCONT)
            renewal.result()
            until('the order of the old holder fails', lambda: not has_lego(holder), 60)
    until('all serve a new one', lambda: shared(rack.machines) not in (old, None, False), 60)
    check(failures() == before and not any(map(complaint, rack.machines)))


def renewals():
    with report.test('an order that has lost the address is no failure'):
        lose_the_address()
    with report.test('a failed renewal warns, and the certificate stays, also over a reload'):
        holder, old = await_holder(rack), serial(PUBLIC)
        authority.stop()
        check('refused' in holder.command('acme', 'renew', status=1).stderr)
        until('it warns', lambda: 'expires in 89 days' in complaint(holder), 30)
        holder.renew()
        check(shared(rack.machines) == old)
    with report.test('it renews by itself, also after the holder has died and the authority has lost the accounts'):
        authority.start(lifetime_s=45)
        holder = await_holder(rack)
        holder.command('acme', 'renew')
        others = rack.others(holder)
        old = until('all serve it', lambda: shared(others), 30)
        holder.kill()
        until('the others have a new one', lambda: shared(others) not in (old, None, False), 120)
        others[0].kill()
        others[0].start()
        others[0].command('acme', 'renew')  # Although this node has never seen the old holder.
        holder.start()
        until('the old holder has it too', lambda: shared(rack.machines), 60)


def restore(a, name):
    for machine in rack.machines:
        machine.kill()
        shutil.rmtree(machine.data + '/etcd')
    before = sum(machine.log().count('acme.put_back') for machine in rack.machines)
    votes = [(machine, machine.log().count('and a vote')) for machine in rack.others(a)]
    a.command('cluster', 'restore', '--config', a.dir + '/conf', f'{ROOM}/{name}')
    for machine, start in [(machine, machine.launch()) for machine in rack.machines]:
        machine.await_ready(start)
    until('all vote again', lambda: all(machine.log().count('and a vote') > count for machine, count in votes), 60)
    until('the record is put back', lambda: sum(m.log().count('acme.put_back') for m in rack.machines) > before, 30)


def restores(a):
    for name in 'none.dump', 'first.dump':
        with report.test(f'the restore of {name} takes neither the settings nor the certificate back'):
            old, shown = shared(rack.machines, OTHER), a.command('acme', 'show').stdout
            restore(a, name)
            check(old and shared(rack.machines, OTHER) == old and a.command('acme', 'show').stdout == shown)


def by_dns(a):
    with report.test('a name that the authority cannot reach is proved by DNS'):
        authority.start()
        Path(ROOM, 'provider').write_text(f'# ours\r\nHTTPREQ_ENDPOINT={authority.provider_url}\r\n'
                                          f'HTTPREQ_USERNAME=cloud\r\nHTTPREQ_PASSWORD={SECRET}\r\n')
        shown = order(a, OTHER, '--dns', 'httpreq', '--dns-settings', ROOM + '/provider', '--dns-resolver', HERE,
                      '--json')
        until('all serve it', lambda: shared(rack.machines, OTHER), 30)
        check(not serial(PUBLIC) and SECRET not in shown + ''.join(machine.log() for machine in rack.machines))


def front_page(name, port):
    connection = http.client.HTTPConnection(PUBLIC, port, timeout=30)
    if port == 443:
        connection.sock = connect(PUBLIC, name, authority.root, port)
    connection.request('GET', '/', headers={'Host': name})
    answer = connection.getresponse()
    found = answer.status, answer.headers['Location'], answer.read()
    connection.close()
    return found


def many_names(a):
    with report.test('each --name gets into the certificate, and into the catalog of its clients'):
        authority.addresses[OTHER] = authority.addresses[SITE] = PUBLIC
        order(a, NAME, '--name', OTHER)
        check(serial(PUBLIC) and serial(PUBLIC) == serial(PUBLIC, OTHER))
        until('all serve it', lambda: shared(rack.machines) == serial(PUBLIC), 30)
        check(catalog_hosts(OTHER, authority.root) == {OTHER})
    with report.test('a failure names the name that cannot be proved, and the certificate stays'):
        old = serial(PUBLIC)
        check('nowhere.example.com' in order(a, NAME, '--name', 'nowhere.example.com', '--name', OTHER, status=1))
        check('--dns' in order(a, NAME, '--name', '*.' + NAME, status=1) and serial(PUBLIC, OTHER) == old)
    with report.test('with ports 443 and 80, the node answers the challenge itself'):
        for machine in rack.machines:
            machine.configure({'https-port': 443, 'http-port': 80, 's3-host': NAME,
                               's3-website-host': '*.sites.example.com ' + SITE})
            machine.renew()
        await_holder(rack)
        shown = order(a, NAME, '--name', SITE)
        check(f'not covered  *.{NAME} *.sites.example.com;' in shown, shown)
        check(front_page(NAME, 80)[:2] == (307, f'https://{NAME}/') and b'<html' in front_page(NAME, 443)[2])
        check(b'NoSuchBucket' in front_page(SITE, 443)[2] and b'NoSuchBucket' in front_page(SITE, 80)[2])
    with report.test('wildcards cover buckets and websites, also after a failover and a renewal'):
        shown = order(a, '*.' + NAME, '--name', 'covered.' + NAME, '--all-names', '--dns', 'httpreq',
                      '--dns-settings', ROOM + '/provider', '--dns-resolver', HERE)
        check('not covered' not in shown, shown)
        holder, old = await_holder(rack), serial(PUBLIC)
        holder.kill()
        rack.others(holder)[0].command('acme', 'renew')
        check(serial(PUBLIC) not in (old, None))
        for name in 'bucket.' + NAME, 'bucket.sites.example.com', SITE:
            check(b'NoSuchBucket' in front_page(name, 443)[2], name)
        check(catalog_hosts('api.' + NAME, authority.root) == {'api.' + NAME})
        holder.start()
        rack.in_service()


def off(a):
    with report.test('off removes the certificate everywhere'):
        a.command('acme', 'off')
        until('none serves it', lambda: not any(serial(m.address) for m in rack.machines), 30)
        check(not any(Path(m.data, 'acme.pem').exists() for m in rack.machines))
        check('off' in a.command('acme', 'renew', status=1).stderr)
    with report.test('it stays off after a restore'):
        restore(a, 'first.dump')
        check('off' in a.command('acme', 'show').stdout and not any(serial(m.address) for m in rack.machines))
    with report.test('it can be turned on while a node is down that the others have never heard'):
        _, b, c = rack.machines
        c.kill()
        b.kill()
        b.start()
        order(b, NAME)


enclose()
Path(ROOM, 'resolv.conf').write_text(f'nameserver {HERE}\n')
run('mount', '--bind', ROOM + '/resolv.conf', '/etc/resolv.conf')
with Rack(drives=1, policies='replicated-3', init=['--https'], logs='acme', report=report) as rack:
    authority = Authority(ROOM, HERE)
    authority.start()
    first_certificate(*rack.machines[:2])
    mistakes(rack.machines[0])
    renewals()
    by_dns(rack.machines[0])
    restores(rack.machines[0])
    many_names(rack.machines[0])
    off(rack.machines[0])
report.exit()
