#!/usr/bin/env tests/python
"""Goal: like options take like values, a value of release 0.2 keeps its meaning, and status text needs no glossary."""
import glob
import http.server
import json
import os
import shutil
import signal
import subprocess
import threading

from testkit.cinder import Api
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.keystone import keystone
from testkit.lab import command, on
from testkit.nbd_client import Disk
from testkit.stand_in_node import stand_in_node

MIB = 1 << 20
HIGHEST = 1 << 50
RATES = {'3M': 3 * MIB, '4m': 4 * MIB, '1.5G': 1536 * MIB, '5 MiB/s': 5 * MIB, '6MB/s': 6 * MIB, '7340032': 7 * MIB,
         ' +8M': 8 * MIB, '99999999999T': HIGHEST}
# What the status reports for 'default' and for 'none'.
LIMITS = {'repair': (-1, -1), 'scrub': (0, 0), 'ring': (HIGHEST, HIGHEST), 'rebalance': (HIGHEST, HIGHEST)}


def status(cloud, what):
    return json.loads(on(cloud, what, 'status', '--json'))


def set_limit(cloud, what, text, wanted):
    def reported():
        answer = status(cloud, what)
        return answer[what]['bytes_per_s'] if what in answer else answer['bytes_s']

    on(cloud, what, 'limit', text)
    until(f'{what} limit {text} is {wanted}', lambda: reported() == wanted, 20)


def test_rates(cloud):
    for what, (default, none) in LIMITS.items():
        for text, rate in RATES.items():
            set_limit(cloud, what, text, rate)
        for text, rate in ('default', default), ('none', none), ('0', default):
            set_limit(cloud, what, '1M', MIB)
            set_limit(cloud, what, text, rate)
        for text in '', 'fast', '5X', '1.5', '100Mb/s', '/s', '9' * 80 + 'x':
            check("or 'default' or 'none'" in on(cloud, what, 'limit', text, status=2), (what, text))


def test_step(cloud):
    for text, step in ('25', 25), ('none', 0), ('5', 5), ('0', 0), ('7', 7), ('default', 0):
        on(cloud, 'ring', 'step', text)
        until(f'step {text}', lambda: status(cloud, 'ring')['step'] == step, 20)
    on(cloud, 'ring', 'step', 'small', status=2)


def test_durations(cloud):
    for text, seconds in ('90', 90), ('45s', 45), ('10m', 600), ('1.5h', 5400), ('2d', 172800), ('never', 0):
        answer = json.loads(on(cloud, 'cluster', 'auto-rebuild', '--after', text, '--json'))
        check(answer['after_seconds'] == seconds, (text, answer))
    for text in '0', '0m', '500ms', 'soon':
        on(cloud, 'cluster', 'auto-rebuild', '--after', text, status=2)
    for words in (('cluster', 'ok-to-stop', '--timeout'), ('cluster', 'maintenance', '--timeout'),
                  ('cluster', 'token', '--seconds'), ('bench', '--secs'), ('bench', '--timeout')):
        command(*words, '10m', '--help')
        check('a duration such as' in command(*words, '10x', status=2), words)
        check('seconds' in command(*words, '9999d', status=2), words)


def test_words(cloud):
    until('repair is idle', lambda: ' idle ' in on(cloud, 'repair'))
    check(on(cloud, 'repair').startswith('Repair is on. It has no rate limit.\n'))
    check(on(cloud, 'scrub').startswith('Scrub is on. Each drive is verified every 30 days.\n'))
    for what in 'repair', 'ring':
        set_limit(cloud, what, 'none', LIMITS[what][1])
        check('rate limit' in on(cloud, what, 'status'), what)


def test_usage_error_of_health_is_no_verdict(cloud):
    check('unknown option' in on(cloud, 'health', '--bogus', status=3))
    check('too many operands' in on(cloud, 'health', 'now', status=3))
    check('3 usage error' in command('health', '--help'))
    check('health: ERROR' in command('health', '--data', cloud.dir, status=2))


def test_what_a_newcomer_types(cloud):
    check(command('version') == command('--version') and 'control store' in on(cloud, 'status').lower())
    check('Default/admin' in on(cloud, 'project', 'list'))
    check("did you mean 'ringstack health'?" in command('helath', status=2))
    check("did you mean 'ringstack cluster drain'?" in command('cluster', 'drian', status=2))
    check('see ringstack cluster --help' in command('cluster', 'Drives', status=2) + command('cluster', 'x', status=2))
    check('\n\nDrives:\n  add-drive ' in command('cluster', '--help'))
    findings = json.loads(on(cloud, 'doctor', '--no-compute', '--json', '--port-base', str(cloud.base)))
    check([finding['status'] for finding in findings if finding['check'] == 'ports'] == ['ok'], findings)


def test_inspect_takes_both_names(cloud):
    for new, old in ('drive', 'device'), ('data-file', 'volume'):
        check(command('inspect', new, cloud.dir, status=1) == command('inspect', old, cloud.dir, status=1), new)


def test_backup_list_with_access_to_recovery_points_only(cloud):
    api = Api(cloud)
    rules = [{'service': 'compute', 'method': 'GET', 'path': '/v2.1/recovery-points'}]
    made = keystone(cloud, 'POST', f'/users/{api.user}/application_credentials',
                    {'application_credential': {'name': 'cron', 'access_rules': rules}}, api.token)[0]
    env = {'OS_AUTH_URL': f'http://127.0.0.1:{cloud.base}/v3',
           'OS_APPLICATION_CREDENTIAL_ID': made['application_credential']['id'],
           'OS_APPLICATION_CREDENTIAL_SECRET': made['application_credential']['secret']}
    check(json.loads(subprocess.check_output([PROGRAM, 'backup', 'list', '--json'], env=env)) == [])


def test_ok_to_stop_beside_a_node_before_0_5(_):
    with stand_in_node(lambda _: {'node': 1, 'causes': [], 'nodes': [{'id': 2, 'version': release}]}) as data:
        for release, status, words in ('0.5.0', 0, 'yes'), ('0.4.0', 1, 'node 2 runs release 0.4 or earlier'):
            check(words in command('cluster', 'ok-to-stop', '--data', data, status=status))


def test_a_closed_pipe_ends_a_command_quietly(_):
    class Proxy(http.server.BaseHTTPRequestHandler):
        """A real proxy needs libguestfs for a download. One body answers the login and every other request."""

        def do_GET(self):
            self.rfile.read(int(self.headers.get('Content-Length', 0)))
            catalog = [{'type': 'compute', 'endpoints': [{'interface': 'public', 'url': url}]}]
            body = json.dumps({'token': {'catalog': catalog}, 'filesystems': [{'name': '/dev/sda'}]}).encode()
            self.wfile.write(b'HTTP/1.1 200 OK\r\nX-Subject-Token: t\r\nContent-Length: %d\r\n\r\n' % len(body) + body)
        do_POST = do_GET

    reader, writer = os.pipe()
    os.close(reader)
    with http.server.HTTPServer(('127.0.0.1', 0), Proxy) as proxy, open(writer, 'wb') as pipe:
        url = f'http://127.0.0.1:{proxy.server_port}'
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        for words in ['files', 'point'], ['download', 'point', '/file', '--output', '-']:
            done = subprocess.run([PROGRAM, 'backup', *words], stdout=pipe, stderr=subprocess.PIPE, timeout=60,
                                  env={'OS_AUTH_URL': url, 'OS_TOKEN': 't', 'OS_PROJECT_ID': 'p'})
            check((done.returncode, done.stderr) == (-signal.SIGPIPE, b''), words)
        proxy.shutdown()


def test_inspect_a_drive_without_disks(cloud):
    check(json.loads(command('inspect', 'disks', cloud.data + '/drive1', '--json')) == {'disks': []})
    check("can't be opened" in command('inspect', 'disks', cloud.dir, status=1), 'that is no drive')


def test_inspect_a_drive_that_lost_its_disks(cloud):
    with Disk(cloud.base + 9, Api(cloud).volume()['id']) as disk:
        disk.write(0, bytes([1]) * 4096)
    cloud.process.stop()
    journal = glob.glob(cloud.data + '/drive*/disks')[0]
    shutil.rmtree(journal)
    check("can't be opened" in command('inspect', 'disks', os.path.dirname(journal), status=1))


report = Report()
with Cloud('--no-compute') as dev:
    for test in (test_rates, test_step, test_durations, test_words, test_usage_error_of_health_is_no_verdict,
                 test_what_a_newcomer_types, test_inspect_takes_both_names, test_inspect_a_drive_without_disks,
                 test_backup_list_with_access_to_recovery_points_only, test_ok_to_stop_beside_a_node_before_0_5,
                 test_a_closed_pipe_ends_a_command_quietly,
                 test_inspect_a_drive_that_lost_its_disks):
        with report.test('commands: ' + test.__name__.removeprefix('test_').replace('_', ' ')):
            test(dev)
report.exit()
