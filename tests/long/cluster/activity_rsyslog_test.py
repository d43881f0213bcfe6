#!/usr/bin/env tests/python
"""Goal: rsyslog with its default settings gets every entry whole, by TCP and by both of its TLS drivers."""
import contextlib
import json
import shutil
import socket
import subprocess
from pathlib import Path

from testkit import aws, s3_client
from testkit.cases import require
from testkit.cloud import PROGRAM, Cloud, Report, check, make_ca, make_cert, until

report = Report()
require(report, 'rsyslog', not shutil.which('rsyslogd') and 'tools/install-deps rsyslog')


def run(*words, status=0):
    done = subprocess.run([PROGRAM, *words, '--data', cloud.data], capture_output=True, text=True)
    check(done.returncode == status, done)
    return done.stdout


@contextlib.contextmanager
def rsyslog(driver=None):
    """Gives the server's port, and the file that it writes."""
    with socket.create_server(('127.0.0.1', 0)) as free:
        port = free.getsockname()[1]
    out, config = top / f'{port}.log', top / f'{port}.conf'
    tls = f'StreamDriver.Name="{driver}" StreamDriver.Mode="1" PermittedPeer="cloud"' if driver else ''
    out.touch()
    out.with_suffix('.own').touch()
    config.write_text(f'''
        global(workDirectory="{top}" processInternalMessages="on" DefaultNetstreamDriverCAFile="{top}/ca.pem"
               DefaultNetstreamDriverCertFile="{top}/localhost.pem"
               DefaultNetstreamDriverKeyFile="{top}/localhost-key.pem")
        module(load="imtcp" {tls})
        input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="cloud")
        ruleset(name="cloud") {{ action(type="omfile" file="{out}") }}
        *.* action(type="omfile" file="{out.with_suffix('.own')}")
        ''')
    server = subprocess.Popen(['rsyslogd', '-n', '-f', config, '-i', 'NONE'])
    try:
        yield port, out
    finally:
        server.terminate()
        server.wait()


def received(out):
    entries, pieces = {}, {}
    for line in out.read_text().split('\n')[:-1]:
        _, host, program, text = line.split(' ', 3)
        check((host, program) == ('node-1', 'ringstack'), line[:200])
        message = json.loads(text)
        if 'parts' in message:
            check(message['action'] == 'PutBucketPolicy' and message['user'] == 'admin', line[:200])
            own = pieces.setdefault(message['id'], {})
            own[message['part']] = message['text']
            if len(own) < message['parts']:
                continue
            message = json.loads(''.join(text for _, text in sorted(own.items())))
        entries[message['id']] = message
    return entries


def await_all(out):
    wanted = {entry['id']: entry for entry in json.loads(run('activity', '--json', '--limit', '1000'))['entries']}
    check(max(len(json.dumps(entry)) for entry in wanted.values()) > 16000)
    until('rsyslog lacks entries', lambda: wanted.items() <= received(out).items(), 40)


def await_refusal(out, *words):
    run('activity-log', 'set', *words)
    until('the cloud does not try again', lambda: out.with_suffix('.own').read_text().count('will be closed') > 1, 30)


with Cloud('--no-compute') as cloud:
    top, s3 = Path(cloud.dir), s3_client.clients(cloud)[0]
    make_ca(top, 'ca')
    for name in 'localhost', 'cloud':
        make_cert(top, 'ca', name)
    client = top / 'client.pem'
    client.write_text((top / 'cloud.pem').read_text() + (top / 'cloud-key.pem').read_text())
    s3.create_bucket(Bucket='site')
    for folder in 'ab':
        resources = [f'arn:aws:s3:::site/{folder}{number}' for number in range(290)]
        s3.put_bucket_policy(Bucket='site', Policy=aws.policy('s3:GetObject', resources, Principal='*'))
    with report.test('by TCP, also an entry that is longer than a message'), rsyslog() as (port, out):
        run('activity-log', 'set', '--syslog', f'tcp://127.0.0.1:{port}')
        await_all(out)
        run('activity-log', 'set', '--syslog', '')
    for driver in 'gtls', 'ossl':
        with report.test(f'{driver}: the entries wait while the server wants a certificate'), \
                rsyslog(driver) as (port, out):
            await_refusal(out, '--syslog', f'tls://localhost:{port}', '--ca', top / 'ca.pem')
            run('activity-log', 'set', '--syslog-cert', client)
            await_all(out)
            run('activity-log', 'set', '--syslog', '', '--syslog-cert', '')
    with report.test('a file without a key is refused, and so are a relative path and a server without TLS'):
        run('activity-log', 'set', '--syslog', 'tcp://127.0.0.1:1', '--syslog-cert', client, status=1)
        for bad in top / 'cloud.pem', top / 'none', 'client.pem':
            run('activity-log', 'set', '--syslog-cert', bad, status=1)
    with report.test("a server whose certificate has another name gets nothing"), rsyslog('gtls') as (port, out):
        await_refusal(out, '--syslog', f'tls://127.0.0.1:{port}', '--syslog-cert', client)
        check(not out.read_text())
report.exit()
