#!/usr/bin/env tests/python
"""Goal: a node can do what its roles need, and is refused the rest; on both kinds of control store.
Method: a cluster with a node of each role. Calls are made with the certificates that the cluster gave them."""
import json
import os
import shutil
import ssl
import subprocess
import tempfile
import urllib.request

from testkit import node_rpc as rpc
from testkit.cloud import RANKS, Report, check, until
from testkit.keystone import password_auth
from testkit.members import Machine, run, start, wait
from testkit.nbd_client import Disk
from testkit.node_rpc import Peer, Refused, field, fields

SECRETS = ['object/master-keys/', 'identity/', 'kms/', 'cloud/', 'glance/', '', 'o', 'r']
report = Report()


def refused(error):
    return error is not None and 'may not' in error


def connects(who, to, **how):
    try:
        with Peer(who, to, **how) as peer:
            return peer.call(rpc.NODE_STATUS)[0] is None
    except (Refused, OSError):
        return False


def openssl(*args):
    return subprocess.run(['openssl', *args], capture_output=True, text=True, check=True).stdout


def certificate(machine, what, name='node'):
    return openssl('x509', '-noout', what, '-in', '%s/tls/%s.pem' % (machine.data, name))


def etcd_accepts(control, who, port=4):
    """At its port for clients, or with 5 at that for members."""
    tls = ssl.create_default_context(cafile=control.data + '/tls/ca.pem')
    tls.load_cert_chain(who.data + '/tls/node.pem', who.data + '/tls/node-key.pem')
    try:
        return urllib.request.urlopen('https://127.0.0.1:%d/version' % (control.base + RANKS + port),
                                      context=tls, timeout=30).status == 200
    except OSError:
        return False


def token(control, roles):
    return run('token', '--data', control.data, '--roles', roles).strip()


def check_storage(control, storage):
    with Peer(storage, control) as peer:
        for prefix in SECRETS + ['nova/', 'neutron/', 'cinder/']:
            check(refused(peer.range(prefix)[0]), 'range of %r' % prefix)
            check(refused(peer.call(rpc.WATCH, field(1, prefix))[0]), 'watch of %r' % prefix)
        key = 'object/master-keys/current'
        check(refused(peer.call(rpc.RANGE, field(1, key) + field(4, 1))[0]), 'one key')
        check(refused(peer.call(rpc.RANGE, field(1, 'cluster/') + field(2, 'p'))[0]), 'a range that runs on')
        check(refused(peer.txn(field(4, field(1, 3) + field(2, key) + field(4, 'guess')))), 'a compare')
        members, drives = peer.range('cluster/')[1], peer.range('device/')[1]
        check(peer.range('ring/')[1] and len(drives) == 4, 'it reads rings and drives')
        for key in ('identity/user/x', 'cluster/token/x', 'cluster/settings', 'cluster/node/9', 'device/0', 'unknown',
                    'ring-progress/index-3/0'):
            check(refused(peer.put(key, 'x')) and refused(peer.delete(key)), key)
        for prefix in 'cluster/', 'ring', 'device/', 'i':
            check(refused(peer.delete(prefix, prefix=True)), prefix)
        check(refused(peer.put('cluster/node/1', members['cluster/node/1'] + field(8, 1))), 'another node leaves')
        check(refused(peer.put('cluster/node/2', members['cluster/node/2'] + field(3, 15))), 'it takes all roles')
        check(refused(peer.put('cluster/device/0', members['cluster/device/0'] + field(2, 2))),
              "it takes another's drive")
        check(peer.put('device/2', drives['device/2']) is None, 'its own drive')
        check(not refused(peer.call(rpc.ROW_READ)[0]), 'it repairs rows')
        check(refused(peer.call(rpc.DISK_LOG_READ)[0]), 'logs of virtual disks')
        check('--token' in peer.call(rpc.CERTIFY, field(2, 6))[0], 'a certificate with another role')
    check(not os.path.exists(storage.data + '/tls/ca-key.pem'))
    check('control node' in run('backup', storage.data + '/backup', '--data', storage.data, status=1))


def check_proxy(control, proxy):
    with Peer(proxy, control) as peer:
        check(peer.range('object/master-keys/')[1], 'it reads master keys')
        for key in 'cluster/token/x', 'cluster/node/1', 'cluster/device/0', 'device/0':
            check(refused(peer.put(key, 'x')), key)
        check('--token' in peer.call(rpc.CERTIFY, field(2, 6))[0], 'a certificate with another role')
    check(not os.path.exists(proxy.data + '/tls/ca-key.pem'))
    run('backup', proxy.data + '/backup', '--data', proxy.data)


def check_compute(control, proxy, compute):
    with Peer(compute, control) as peer:
        for prefix in SECRETS:
            check(refused(peer.range(prefix)[0]) and refused(peer.call(rpc.WATCH, field(1, prefix))[0]), prefix)
        flavors = peer.range('nova/flavor/')[1]
        check(flavors and not any(flavors.values()), 'of other records it sees only the keys')
        check(peer.put('neutron/host/hv', field(1, 'hv')) is None, 'its own heartbeat')
        for key in ('neutron/host/other', 'neutron/network/x', 'neutron/port/x', 'nova/server/x', 'nova/host/other',
                    'neutron/firewall-report/other', 'neutron/firewall-group/x',
                    'neutron/vpn-report/other', 'neutron/vpn-connection/x',
                    'nova/keypair/x', 'nova/consumer/x', 'nova-firmware/x', 'cinder/volume/x',
                    'ring/index-3', 'healing'):
            check(refused(peer.put(key, b'')), key)
        for method in rpc.ROW_READ, rpc.BLOB_READ, rpc.BLOB_DELETE, rpc.DISK_LOG_READ, rpc.LEASE_GRANT:
            check(refused(peer.call(method)[0]), method)
    with Peer(compute, proxy) as peer:
        check(refused(peer.call(rpc.DISK_ASK)[0]) and refused(peer.call(rpc.SERVER_ASK)[0]), 'calls of proxies')
        check(refused(peer.call(rpc.NODE_CALL)[0]), "an operator's calls")


def api(machine, rank, path, body=None, token=''):
    """The answer's body and token."""
    tls = ssl.create_default_context(cafile=machine.data + '/tls/ca.pem')
    request = urllib.request.Request('https://127.0.0.1:%d%s' % (machine.base + rank, path),
                                     body and json.dumps(body).encode(),
                                     {'Content-Type': 'application/json', 'X-Auth-Token': token})
    try:
        answer = urllib.request.urlopen(request, context=tls, timeout=60)
    except urllib.error.HTTPError as e:
        check(e.code == 300, e)
        answer = e
    return json.load(answer), answer.headers['X-Subject-Token']


def login(proxy):
    return api(proxy, 0, '/v3/auth/tokens', password_auth('admin', proxy.password(), 'admin'))


def nbd_opens(proxy, name):
    try:
        with Disk(proxy.base + 9, name) as disk:
            return disk.size == 1 << 30
    except (OSError, EOFError, AssertionError):
        return False


def check_nbd(proxy):
    key, names = login(proxy)[1], []
    for _ in range(2):
        path = '/v3/volumes/' + api(proxy, 3, '/v3/volumes', {'volume': {'size': 1}}, key)[0]['volume']['id']
        until('a volume', lambda: api(proxy, 3, path, token=key)[0]['volume']['status'] == 'available', 90)
        info = api(proxy, 3, path + '/action', {'os-initialize_connection': {'connector': {}}}, key)[0]
        names.append(info['connection_info']['data']['name'].split('.'))
    (one, secret), (other, _) = names
    check(nbd_opens(proxy, one + '.' + secret))
    check(not any(nbd_opens(proxy, name) for name in (one, one + '.', one + '.' + '0' * 32, other + '.' + secret)))
    until('refusals are logged', lambda: 'event=nbd.refused' in proxy.log(), 90)
    check(secret not in proxy.log())


def check_reload(proxy):
    """An operator's files, which come one after the other."""
    before, tls = served(proxy), proxy.data + '/tls/'
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=new',
            '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', tls + 'public-key.pem',
            '-out', tls + 'next.pem')
    check(served(proxy) == before, 'half a change')
    os.rename(tls + 'next.pem', tls + 'public.pem')
    with open(tls + 'public.pem') as f:
        check(served(proxy) == f.read())


def check_https(control, proxy):
    with open(proxy.data + '/openrc') as f:
        check("OS_CACERT='%s/tls/ca.pem'" % proxy.data in f.read())
    urls = [e['url'] for s in login(proxy)[0]['token']['catalog'] for e in s['endpoints']]
    check(len(urls) > 6 and all(u.startswith('https://') for u in urls), urls)
    for rank in 0, 2, 3, 4, 5:
        versions = str(api(proxy, rank, '/')[0])
        check('https://127.0.0.1' in versions and 'http://127.0.0.1' not in versions, versions)
    check(not connects(proxy, control, cert='public'), 'the public certificate is no member')


def served(machine):
    return ssl.get_server_certificate(('127.0.0.1', machine.base))


def test_cluster(top, store):
    control, storage, proxy = machines = [Machine(top, store + name) for name in ('-control', '-storage', '-proxy')]
    compute = Machine(top, store + '-compute')   # Its certificate is enough.
    proxy.drives = compute.drives = []
    name = 'roles_on_%s__' % ('etcd' if store == 'own' else 'embedded')
    try:
        with report.test(name + 'a_token_grants_only_its_roles', essential=True):
            control.init('--machines', '2', '--etcd', store, '--roles', 'control storage', '--https')
            with open(control.config, 'a') as f:
                f.write('lifetime = 16\n' if store == 'own' else '')
            started = [start(control)]
            until('the first one serves', lambda: 'for=machines' in control.log(), 90)
            narrow = token(control, 'storage')
            for roles in 'proxy', 'storage control', 'storage compute':
                check('does not grant' in run('join', narrow, *storage.options('--roles', roles), status=1), roles)
            storage.join(narrow)
            proxy.join(token(control, 'proxy'), '--roles', 'proxy')
            for s in started + [start(storage, proxy)]:
                wait(s)
            check(certificate(storage, '-subject').endswith('OU = node:2, OU = role:storage\n'),
                  certificate(storage, '-subject'))
            first = certificate(storage, '-serial'), served(proxy)
        with report.test(name + 'storage_is_refused'):
            check_storage(control, storage)
            with Peer(storage, proxy) as peer:
                check(refused(peer.call(rpc.DISK_ASK)[0]) and refused(peer.call(rpc.SERVER_ASK)[0]), 'calls of proxies')
            check(connects(storage, control) and not connects(storage, control, node=3), 'it says that it is the proxy')
        with report.test(name + 'proxy_is_refused'):
            check_proxy(control, proxy)
        with report.test(name + 'compute_is_refused'):
            compute.join(token(control, 'compute'), '--roles', 'compute', '--host-name', 'hv')
            until('it is known', lambda: connects(compute, control) and connects(compute, proxy), 90)
            check_compute(control, proxy, compute)
        if store == 'own':
            with report.test(name + 'only_control_nodes_reach_etcd'):
                for port in 4, 5:
                    check([etcd_accepts(control, m, port) for m in machines + [compute]] ==
                          [True, False, False, False], port)
        with report.test(name + 'a_removed_host_loses_its_streams'), Peer(compute, proxy, stream=b's' * 16) as stream:
            check(stream.read(8) == b'NBDMAGIC')
            run('remove', '4', '--data', control.data)
            check(stream.is_ended(10))
        with report.test(name + 'all_apis_are_on_https'):
            check_https(control, proxy)
        if store == 'own':
            with report.test(name + 'certificates_renew_themselves'):
                until('new certificates',
                      lambda: certificate(storage, '-serial') != first[0] and served(proxy) != first[1], 90)
                check(connects(storage, control) and storage.status()['control']['up'])
        else:
            with report.test('nbd__needs_the_credential_of_the_connection_info'):
                check_nbd(proxy)
            with report.test('tls__a_public_certificate_is_reloaded'):
                check_reload(proxy)
        with report.test(name + 'a_role_is_gained_with_a_token'):
            command = ['set-roles', 'storage', 'proxy', '--config', proxy.config]
            check('--token' in run(*command, status=1))
            check('does not grant' in run(*command, '--token', token(control, 'compute'), status=1))
            run(*command, '--token', narrow)
            check('role:storage' in certificate(proxy, '-subject'))
        with report.test(name + 'a_role_that_is_given_up_is_gone_at_once'), Peer(proxy, control) as peer:
            report.needs(name + 'a_role_is_gained_with_a_token')
            run('set-roles', 'storage', '--config', proxy.config)
            until('the earlier certificate reads users', lambda: refused(peer.range('identity/')[0]), 90)
        with report.test(name + 'a_removed_node_is_refused'), Peer(proxy, control) as peer:
            report.needs(name + 'a_role_that_is_given_up_is_gone_at_once')
            check(fields(peer.range('cluster/node/')[1]['cluster/node/3'])[3] == [2])
            run('leave', '--data', proxy.data, '--config', proxy.config)
            until('a connection that it has', lambda: 'removed' in (peer.range('ring/')[0] or ''), 90)
            check(not connects(proxy, control, node=3), 'a new connection')
    finally:
        for m in machines:
            m.process.kill()
            if report.failed:
                print(''.join('# %s: %s\n' % (m.name, line) for line in m.log().splitlines()[-5:]))


def main():
    if not os.path.exists('/usr/bin/etcd'):
        report.skip('node_roles', 'etcd is not installed (package etcd-server)')
        report.exit()
    top = tempfile.mkdtemp(prefix='ringstack-test-')
    try:
        for store in 'own', 'none':
            test_cluster(top, store)
    finally:
        shutil.rmtree(top, ignore_errors=True)
    report.exit()


if __name__ == '__main__':
    main()
