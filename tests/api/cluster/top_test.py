#!/usr/bin/env tests/python
"""`ringstack top` on three machines: its figures against the bytes that this test moves, and who may see them."""
import collections
import concurrent.futures
import json
import os
import pty
import select
import signal
import subprocess
import termios
import threading
import urllib.request

from testkit import cinder, glance, s3_client
from testkit.cloud import PROGRAM, Client, Report, check, counter, payload, until, until_seen
from testkit.keystone import add_demo, demo_password, keystone
from testkit.lab import Lab, all_in_service, on
from testkit.members import start, wait
from testkit.nbd_client import Disk
from testkit.node_rpc import Peer, field

SIZE, COPIES, BLOCK, WRITES = 1 << 20, 3, 4096, 16
DATA = payload('top', SIZE)
AWKWARD = 'früh\x1b[2J\x9b\u202e\u2066\u200f\u061c€'
METHOD_TOP, METHOD_NODE_CALL = 55, 62
os.environ['RINGSTACK_TOP_CUMULATIVE'] = 'yes'
report = Report()


def top(machine, *options):
    return json.loads(on(machine, 'top', '--json', *options))


def read_totals(machine):
    """By (list, name, project, measure): all since the start, because the nodes count cumulatively here."""
    totals = collections.Counter()
    seen = until_seen('every node answers', lambda: top(machine), lambda answer: answer['complete'])
    for kind in 'projects', 'volumes', 'buckets', 'images', 'jobs', 'nodes':
        for row in seen[kind]:
            for measure in 'reads', 'read_bytes', 'writes', 'write_bytes', 'link_bytes':
                key = kind, row['name'], row.get('project'), measure
                totals[key] = round(row.get(measure + '_per_s', 0) * seen['seconds'])
    return totals


def make_export(api, **fields):
    path = '/volumes/' + api.volume(**fields)['id']
    return api.action(path, 'os-initialize_connection', {'connector': {}}, 200)['connection_info']['data']['name']


def test_figures(lab, a, b, storage):
    admin, demo = cinder.Api(a, password=lab.password), cinder.Api(a, 'demo', demo_password(a))
    credentials = f'/users/{demo.user}/credentials/OS-EC2'
    key = keystone(a, 'POST', credentials, {'tenant_id': demo.project}, demo.token)[0]['credential']
    s3, swift = s3_client.client(a, key['access'], key['secret']), lab.client(a)
    shared_type = {'name': 'shared', 'extra_specs': {'multiattach': '<is> True'}}
    admin.ok(200, 'POST', '/types', {'volume_type': shared_type})
    database, shared = make_export(demo, name='database'), make_export(demo, name='shared', volume_type='shared')
    for name in 'signed', 'presigned', 'public':
        s3.create_bucket(Bucket=name, ACL='public-read-write' if name == 'public' else 'private')
    neighbour, together = make_export(demo, name='neighbour'), threading.Barrier(2, timeout=60)

    def write_blocks(export, size):
        with Disk(a.base + 9, export) as disk:
            for _ in range(WRITES):
                together.wait()
                disk.write(0, DATA[:size])

    def work():
        s3.put_object(Bucket='signed', Key='o', Body=DATA)
        check(s3.get_object(Bucket='signed', Key='o')['Body'].read() == DATA)
        url = s3.generate_presigned_url('put_object', {'Bucket': 'presigned', 'Key': 'o'})
        check(swift.raw('PUT', '/' + url.split('/', 3)[3], DATA)[0] == 200)
        check(swift.call('PUT', '/signed')[0] == swift.call('PUT', '/signed/o', DATA)[0] == 201)
        check(swift.raw('PUT', '/public/o', DATA)[0] == 200)   # Anonymous, on the connection that admin just used.
        glance.Api(a, 'demo', demo_password(a)).image(DATA, name='picture')
        with concurrent.futures.ThreadPoolExecutor() as pool:   # Their writes share commits of the journals.
            list(pool.map(write_blocks, (database, neighbour), (BLOCK, 16 * BLOCK)))
        with Disk(a.base + 9, shared) as one, Disk(b.base + 9, shared) as other:
            one.write(0, DATA)   # One of the two proxies forwards to the other.
            other.write(SIZE, DATA)
        on(a, 'scrub', 'start')

    with report.test('figures: the work is done', essential=True):
        work()

    def reach(least, *key):
        """The last replica may be written after the client has its answer."""
        return until_seen(f'{key} reaches {least}', lambda: read_totals(storage)[key], least.__le__, 90, pause=0.3)

    def check_about(times, *key):
        check(reach(times * SIZE, *key) <= (times + 0.9) * SIZE, key)

    with report.test('figures: each bucket has its replicas, by S3, Swift, a presigned URL and no login'):
        for bucket in ('signed', 'demo'), ('signed', 'admin'), ('presigned', 'demo'), ('public', 'demo'):
            check_about(COPIES, 'buckets', *bucket, 'write_bytes')
        check_about(COPIES - 1, 'buckets', 'public', 'demo', 'link_bytes')
        check(reach(SIZE, 'buckets', 'signed', 'demo', 'read_bytes') <= (1.9 + counter(a, 'blob_reads_hedged')) * SIZE)
    with report.test('figures: a project pays for no later request on its connection'):
        check_about(COPIES, 'projects', 'admin', None, 'write_bytes')
        reach(COPIES * SIZE, 'projects', 'demo', None, 'write_bytes')
        check({key[1] for key in +read_totals(storage) if key[0] == 'projects'} == {'admin', 'demo'})
    with report.test('figures: volumes, forwarded writes, images, jobs and nodes'):
        reach(WRITES * COPIES, 'volumes', 'database', 'demo', 'writes')
        check(reach(WRITES * BLOCK, 'volumes', 'database', 'demo', 'write_bytes') < SIZE)
        reach(COPIES * SIZE, 'volumes', 'neighbour', 'demo', 'write_bytes')
        check(reach(WRITES * BLOCK * (COPIES - 1), 'volumes', 'database', 'demo', 'link_bytes') < SIZE)
        reach(2 * COPIES * SIZE, 'volumes', 'shared', 'demo', 'write_bytes')
        reach((2 * COPIES - 1) * SIZE, 'volumes', 'shared', 'demo', 'link_bytes')
        reach(COPIES * SIZE, 'images', 'picture', 'demo', 'write_bytes')
        reach(SIZE, 'jobs', 'scrub', None, 'read_bytes')
        for name in 'abc':
            reach(SIZE, 'nodes', name, None, 'write_bytes')
    with report.test('metrics: each class has its bytes and waits'):
        with urllib.request.urlopen(f'http://127.0.0.1:{a.base + 12}/metrics') as answer:
            lines = answer.read().decode().splitlines()
        metrics = {name: float(value) for name, value in (x.split() for x in lines if x.startswith('ringstack_class_'))}
        check(metrics['ringstack_class_bytes_total{class="bulk",resource="drive_write"}'] >= 4 * SIZE)
        check(metrics['ringstack_class_wait_seconds_count{class="bulk",queue="link"}'] ==
              metrics['ringstack_class_operations_total{class="bulk",resource="link"}'] > 0)
    with report.test('access: the API is for admins'):
        dashboard = Client(a.base + 10)
        for token, status in (admin.token, 200), (demo.token, 403), ('wrong', 403):
            check(dashboard.raw('GET', '/api/cluster/top', headers={'X-Auth-Token': token})[0] == status)


def read_screen(machine, lines):
    """The first screen on a terminal, once the second has begun."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (lines, 100))
    with subprocess.Popen([PROGRAM, 'top', '--data', machine.data], stdout=theirs) as process:
        try:
            text = b''
            while text.count(b'\x1b[H') < 2:
                check(select.select([ours], [], [], 60)[0], text)
                text += os.read(ours, 65536)
            return text.split(b'\x1b[H')[1].decode()
        finally:
            process.terminate()
            os.close(ours)
            os.close(theirs)


def test_command(lab, a, storage):
    swift = lab.client(a)
    with report.test('command: names do not steer the terminal, and classes have their waits'):
        check(swift.call('PUT', '/' + AWKWARD)[0] == 201)

        def is_shown():
            check(swift.call('PUT', f'/{AWKWARD}/o', DATA)[0] == 201)
            bulk = next(row for row in top(a)['classes'] if row['name'] == 'bulk')
            return bulk['drive_wait'] and bulk['link_wait'] and 'früh?[2J?????€ (admin)\n' in on(a, 'top')
        until('the bucket is shown', is_shown, 60, pause=0.5)
    with report.test('command: on a terminal it refreshes, and fits the window'):
        screen = read_screen(a, 12)
        check('interactive' in screen and screen.count('\n') < 12 and '--once' in screen)
    with report.test('command: a node that hangs is named, and has no figures'):
        storage.process.process.send_signal(signal.SIGSTOP)
        try:
            seen, text = top(a), on(a, 'top')
        finally:
            storage.process.process.send_signal(signal.SIGCONT)
        check(not seen['complete'] and {'id': 3, 'name': 'c', 'state': 'no answer'} in seen['nodes'])
        check('Not counted (no answer): node 3 c\n' in text)
    with report.test('access: a compute host learns of no tenant'):
        host = lab.machine('host')   # Its certificate is enough.
        host.join(lab.token, '--roles', 'compute', '--host-name', 'hv')

        def call(method, name):
            with Peer(host, a) as peer:
                return peer.call(method, field(1, name) + field(2, '{"tenants": true}'))
        seen = json.loads(until('the host is known', lambda: call(METHOD_TOP, 'top-sample')[1].get(2), 60)[0])
        check(seen['nodes'] and not {'projects', 'volumes', 'buckets', 'images', 'names'} & set(seen))
        check('may not' in call(METHOD_NODE_CALL, 'top')[0])


def main():
    with Lab() as lab:
        a, b, storage = [lab.machine(name, 2048) for name in 'abc']
        lab.token = a.init('--machines', '3', '--etcd', 'none')
        first = start(a)
        until('the first one serves', lambda: 'for=machines' in a.log(), 90)
        b.join(lab.token, '--roles', 'storage proxy')
        storage.join(lab.token, '--roles', 'storage')
        wait(start(b, storage))
        wait(first)
        lab.password = a.password()
        all_in_service(a, 3)
        all_in_service(storage, 3)
        add_demo(a, lab.password)
        test_figures(lab, a, b, storage)
        test_command(lab, a, storage)
    report.exit()


main()
