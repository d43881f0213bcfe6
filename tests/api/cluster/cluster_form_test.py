#!/usr/bin/env tests/python
"""Goal: an operator forms a cluster by two commands, it grows while it runs, and nobody else gets in.
Method: machines are data directories on this one. Three are formed into a cluster, with one more that joined and never came; objects go
through two proxies; a fourth machine joins and leaves again; wrong tokens, wrong servers and used drives are refused; a cloud that
`ringstack dev` made becomes a cluster, with what is stored in it."""
import json
import os
import shutil
import ssl
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request

from testkit.cloud import PASSWORD, PROGRAM, RANKS, Client, Cloud, Report, check, make_ca, make_cert, md5, payload, until
from testkit.members import Machine, run, start, wait


def verify(client, sums):
    for name, want in sums.items():
        status, _, body = client.call('GET', '/c/' + name)
        check(status == 200 and md5(body) == want, 'GET %s: %d' % (name, status))


def test_forming(report, top, machines):
    a, b, c, ghost, late = machines
    with report.test('cluster_form__two_commands_a_machine', essential=True):
        token = a.init('--machines', '3', '--etcd', 'none', '--policies', 'replicated-3 ec-2-1')
        began = start(a)
        until('the first machine can be asked while it waits', lambda: os.path.exists(os.path.join(a.data, 'operator.sock')), 90)
        until('it waits for machines', lambda: 'event=cloud.waiting for=machines' in a.log(), 90)
        check(ghost.join(token) == 2, 'ids in order')
        check(b.join(token, '--roles', 'storage proxy', '--zone', '2') == 3 and c.join(run('token', '--data', a.data).strip(), '--zone', '3') == 4, 'ids in order')
        rest = start(b, c)
        until('nothing is spread over a machine that never came', lambda: 'silent_node=2' in a.log(), 90)
        run('remove', '2', '--data', a.data)
        wait(began)
        wait(rest)
        status = b.status()
        check([n['id'] for n in status['nodes'] if n['up']] == [1, 3, 4], status['nodes'])
        check(sorted(d['state'] for d in status['devices']) == ['in service'] * 6, status['devices'])
    with report.test('cluster_form__proxies_share_users_and_objects'):
        first, second = Client(a.base).login(password=a.password()), Client(b.base).login(password=a.password())
        check(first.call('PUT', '/c')[0] == 201, 'container')
        sums = {}
        for i, client in enumerate((first, second)):
            for size in (100, 300000):
                data = payload('%d-%d' % (i, size), size)
                check(client.call('PUT', '/c/%d-%d' % (i, size), data)[0] == 201, 'PUT')
                sums['%d-%d' % (i, size)] = md5(data)
        verify(first, sums)
        verify(second, sums)
    with report.test('cluster_form__a_machine_comes_later_and_goes'):
        node = late.join(run('token', '--data', a.data).strip())
        wait(start(late))
        for m in (a, b, c):
            until(m.name + ' learned of it', lambda: any(n['id'] == node and n['ready'] for n in m.status()['nodes']), 90)
            until(m.name + ' learned of its drives', lambda: [d['state'] for d in m.status()['devices'] if d['node'] == node] == ['in service'] * 2, 90)
        check('has drives in the rings' in run('remove', '3', '--data', a.data, status=1), 'who has data stays')
        check('holds the control store' in run('remove', '1', '--data', a.data, status=1), 'the control store stays')
        check('has drives in the rings' in run('leave', '--now', '--data', b.data, '--config', b.config, status=1) and os.path.exists(b.config), 'nor does it leave')
        check(run('leave', '--now', '--data', late.data, '--config', late.config).count('and erased') == 2)
        check([os.listdir(drive) for drive in late.drives] == [[], []])
        until('it is gone', lambda: all(n['id'] != node for n in a.status()['nodes']), 90)
        late.process.stop()
        os.rename(late.config + '.left', late.config)
        _, ended = start(late)
        until('who was removed does not come back', lambda: ended or 'or this machine was removed' in late.log(), 90)
        check(not ended, ended)
        until('its certificate is worth nothing', lambda: 'event=rpc.refused' in a.log(), 90)
        late.process.kill()
    with report.test('cluster_form__drives_come_and_go'):
        more = top + '/more'
        added = json.loads(run('add-drive', more, '--json', '--data', b.data))['drives']
        check([d.get('why') for d in added] == [None] and os.path.exists(more + '/device.id'), added)
        drive = added[0]['id']
        until('others see it', lambda: [d['state'] for d in a.status()['devices'] if d['id'] == drive] == ['in service'], 90)
        until('nobody else gets it', lambda: 'is in service on node' in run('add-drive', more, '--data', c.data, status=1), 90)
        check('run the command there' in run('remove-drive', str(drive), '--data', a.data, status=1), 'only its machine knows')
        run('remove-drive', str(drive), '--data', b.data)
        until('it is gone', lambda: all(d['id'] != drive for d in a.status()['devices']), 90)
        check('is in the rings' in run('remove-drive', '0', '--data', a.data, status=1), 'one with data stays')
    with report.test('cluster_form__all_is_there_after_a_restart_with_drives_in_other_slots'):
        report.needs('cluster_form__proxies_share_users_and_objects')
        for m in (a, b, c):
            m.process.kill()
        first, second = a.drives
        os.rename(first, top + '/hand')
        os.rename(second, first)
        os.rename(top + '/hand', second)
        wait(start(a, b, c))
        verify(Client(b.base).login(password=a.password()), sums)
        check([d['state'] for d in a.status()['devices']] == ['in service'] * 6, a.status()['devices'])


def test_strangers(report, top, a, other):
    token, short = run('token', '--data', a.data).strip(), run('token', '--data', a.data, '--seconds', '1').strip()
    until_old = time.monotonic() + 1.01
    with report.test('cluster_form__wrong_tokens_and_used_drives'):
        plain = __import__('base64').urlsafe_b64decode(token + '=' * (-len(token) % 4)).decode()
        address, secret, fingerprint = plain.split('/')

        def altered(*parts):
            return __import__('base64').urlsafe_b64encode('/'.join(parts).encode()).decode().rstrip('=')
        for bad, why in (('nonsense', 'not a join token'), (altered(address, '0' * 32, fingerprint), 'unknown or has expired'),
                         (altered(address, secret, '0' * 64), 'does not belong to the cluster'), (altered('nowhere', secret, fingerprint), 'address is invalid'),
                         (short, 'unknown or has expired')):
            threading.Event().wait(until_old - time.monotonic() if bad == short else 0)   # Time alone makes it too old.
            check(why in run('join', bad, *other.options(), status=1), why)
            check(not os.path.exists(other.config), 'no configuration')
        other.drives, kept = [a.drives[0]], other.drives
        check('is a drive of cluster' in run('join', token, *other.options(), status=1), 'a used drive')
        other.drives = [top]
        check('is not empty' in run('join', token, *other.options(), status=1), 'a directory with files')
        other.drives = kept
        check('is a member of a cluster' in run('join', token, *a.options(), status=1), 'a member')
        check('node 1 is at' in run('join', token, *other.options('--address', '127.0.0.1:%d' % (a.base + RANKS + 2)), status=1), 'a machine twice')
    with report.test('cluster_form__nonsense_at_the_door'):
        context = ssl.create_default_context(cafile=os.path.join(a.data, 'tls/ca.pem'))
        good = {'token': secret, 'request': 'x', 'address': '127.0.0.1:1', 'roles': 'storage', 'version': '0.6.0'}
        for change in ({'version': None}, {'version': '0.5.0'}, {'token': '0' * 32}, {'token': 1}, {'request': 'x'}, {'address': 'a b:1'}, {'address': 'x:1\n[self]'}, {'roles': 'control'}, {'roles': ''},
                       {'drives': ['relative']}, {'drives': ['/a\nb']}, {'drives': ['/x'] * 101}, {'zone': 0}, {'weight': -1}, {'host': '"'}):
            request = urllib.request.Request('https://%s/join' % address, json.dumps(dict(good, **change)).encode())
            try:
                urllib.request.urlopen(request, context=context, timeout=60)
                raise AssertionError('%s was taken' % change)
            except urllib.error.HTTPError as e:
                check(e.code in ((409,) if 'version' in change else (400, 401)), '%s: %d' % (change, e.code))
    with report.test('cluster_form__a_false_server_gets_no_secret'):
        make_ca(top, 'false')
        make_cert(top, 'false', 'liar')
        heard = []
        server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.load_cert_chain(top + '/liar.pem', top + '/liar-key.pem')
        with __import__('socket').create_server(('127.0.0.1', 0)) as door:

            def lie():
                with open(os.path.join(a.data, 'tls/ca.pem')) as f:
                    body = json.dumps({'certificate': f.read()}).encode()   # The true authority, which anybody can get.
                while True:
                    try:
                        raw, _ = door.accept()
                        with server.wrap_socket(raw, server_side=True) as s:
                            heard.append(s.recv(65536))
                            s.sendall(b'HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n' % len(body) + body)
                    except ssl.SSLError:
                        continue
                    except OSError:
                        return
            threading.Thread(target=lie, daemon=True).start()
            run('join', altered('127.0.0.1:%d' % door.getsockname()[1], secret, fingerprint), *other.options(), status=1)
        check(heard and all(secret.encode() not in h for h in heard), 'the secret was told')


def test_plans(report, top):
    machine = Machine(top, 'small')
    machine.drives = ['%s/small-drive%d' % (top, i) for i in range(4)]
    with report.test('cluster_form__a_plan_that_cannot_start_is_refused_before_anything_is_written'):
        for words, *options in (('ec-2-2 needs 5 drives for its metadata replicas, not 4; ec-2-1 would fit', '--policies', 'ec-2-2'),
                                ('ec-4-2 needs 6 drives, not 4; ec-3-1 would fit', '--machines', '1', '--policies', 'replicated-3 ec-4-2'),
                                ('33 metadata replicas', '--machines', '9', '--policies', 'replicated-3 ec-16-16'),
                                ('add replicated-3', '--machines', '9', '--policies', 'ec-8-5'),
                                ('expected replicated-R', '--policies', 'ec-4'),
                                ('--weight 0', '--weight', '0')):
            check(words in (said := run('init', *machine.options('--etcd', 'none', *options), status=1)), said)
            check(not any(map(os.path.exists, [machine.data, machine.config, *machine.drives])), options)
    with report.test('cluster_form__a_first_machine_may_count_on_the_drives_of_others'):
        first = Machine(top, 'first')
        options = [word for word in first.options('--etcd', 'none', '--policies', 'ec-4-2') if word != '--json']
        done = subprocess.run([PROGRAM, 'cluster', 'init', *options], capture_output=True, text=True, timeout=120)
        check(done.returncode == 0 and 'until other machines join with %d more' % (6 - len(first.drives)) in done.stderr, done)
    with report.test('cluster_form__one_drive_serves_with_one_replica'):
        del machine.drives[1:]
        check('replicated-1 would fit' in run('init', *machine.options('--etcd', 'none', '--machines', '1'), status=1))
        machine.init('--etcd', 'none', '--policies', 'replicated-1')
        try:
            wait(start(machine))
            client, data = Client(machine.base).login(password=machine.password()), payload('one', 300000)
            check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', data)[0] == 201, 'PUT')
            verify(client, {'o': md5(data)})
        finally:
            machine.process.stop()


def test_from_dev(report):
    with report.test('cluster_form__a_cloud_of_dev_becomes_a_cluster'):
        with Cloud('--no-compute', '--policy', 'ec-4-2') as cloud:
            client = cloud.client()
            data = payload('dev', 500000)
            check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', data)[0] == 201, 'PUT')
            cloud.process.stop()
            first, second = Machine(cloud.dir, 'first'), Machine(cloud.dir, 'second')
            first.data, first.drives = cloud.data, []
            token = first.init(*(() if os.path.exists('/usr/bin/etcd') else ('--etcd', 'none')))
            try:
                wait(start(first))
                second.join(token)
                wait(start(second))
                status, _, body = Client(first.base).login(password=PASSWORD).call('GET', '/c/o')
                check(status == 200 and body == data, 'the object: %d' % status)
                until('its six drives and two new ones', lambda: [d['state'] for d in first.status()['devices']] == ['in service'] * 8, 90)
            finally:
                first.process.stop()
                second.process.stop()


def main():
    report = Report()
    top = tempfile.mkdtemp(prefix='ringstack-test-')
    machines = [Machine(top, name) for name in ('a', 'b', 'c', 'ghost', 'late', 'other')]
    try:
        test_forming(report, top, machines[:5])
        test_strangers(report, top, machines[0], machines[5])
        test_plans(report, top)
    finally:
        for m in machines:
            m.process.stop()
        if os.environ.get('KEEP'):
            print('# kept: ' + top)
        else:
            shutil.rmtree(top, ignore_errors=True)
    test_from_dev(report)
    report.exit()


if __name__ == '__main__':
    main()
