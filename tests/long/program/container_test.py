#!/usr/bin/env tests/python
"""The image of `make container`: its user, its first start from the environment, its volume, and SIGTERM."""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path
from types import SimpleNamespace

from testkit.cloud import Report, check, payload
from testkit.s3_client import client

IMAGE = 'localhost/ringstack'
KEYS = 'app', 'change-this-secret'
report = Report()


def buildah(*args):
    return subprocess.run(['buildah', *args], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def descendants(pid):
    children = [int(child) for task in Path(f'/proc/{pid}/task').iterdir()
                for child in (task / 'children').read_text().split()]
    return children + [found for child in children for found in descendants(child)]


@contextlib.contextmanager
def running(config, volume, buckets, *options, mounts=()):
    """A new container in this network namespace. Chroot isolation works where no OCI runtime does."""
    container = buildah('from', '--pull-never', IMAGE)
    env = {'RINGSTACK_S3_ACCESS_KEY': KEYS[0], 'RINGSTACK_S3_SECRET_KEY': KEYS[1], 'RINGSTACK_S3_BUCKETS': buckets}
    command = ['buildah', 'run', '--isolation', 'chroot', '--network', 'host', '-v', f'{volume}:/var/lib/ringstack',
               *(f'--env={name}={value}' for name, value in env.items()), *(f'--volume={mount}' for mount in mounts),
               container, *config['Entrypoint'], *options]
    with contextlib.ExitStack() as stack:
        stack.callback(buildah, 'rm', container)
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        check('ringstack: ready\n' in iter(process.stdout.readline, ''), 'it does not start')
        server = next(pid for pid in descendants(process.pid) if Path(f'/proc/{pid}/comm').read_text() == 'ringstack\n')
        try:
            yield server
        finally:
            os.kill(server, signal.SIGTERM)
        check(process.wait(30) == 0, 'SIGTERM must end it with status 0')


def everything(volume):
    config = json.loads(buildah('inspect', '--type', 'image', IMAGE))['OCIv1']['config']
    s3, data = client(SimpleNamespace(base=8079), *KEYS), payload('data', 3 << 20)
    os.chown(volume, 10001, 10001)
    with report.test('the first start makes the key and the buckets, without root, and SIGTERM ends it'):
        check(list(config['Volumes']) == ['/var/lib/ringstack'], config)
        with running(config, volume, 'photos,backups') as server:
            check(Path(f'/proc/{server}').stat().st_uid == 10001)
            check([bucket['Name'] for bucket in s3.list_buckets()['Buckets']] == ['backups', 'photos'])
            s3.put_object(Bucket='photos', Key='k', Body=data)
            urllib.request.urlopen('http://127.0.0.1:9100/readyz').close()
    with report.test('a new container finds the data in the volume'):
        with running(config, volume, 'photos'):
            check(s3.get_object(Bucket='photos', Key='k')['Body'].read() == data)
    for options, count in ('--drives 1', 1), ('--drives 4', 4), ('--drive /a --drive /b', 2):
        with report.test(options + ' stores an object on that many drives'), tempfile.TemporaryDirectory() as top:
            for name in 'data', 'a', 'b':
                os.mkdir(f'{top}/{name}')
                os.chown(f'{top}/{name}', 10001, 10001)
            # With further mounts, Buildah sometimes prefers the image's own volume to the given one.
            mounts = [top + '/a:/a', top + '/b:/b'] if '/a' in options else []
            with running(config, top + '/data', 'photos', *options.split(), mounts=mounts):
                s3.put_object(Bucket='photos', Key='k', Body=data)
                check(s3.get_object(Bucket='photos', Key='k')['Body'].read() == data)
            drives = list(Path(top).glob('[ab]/device.id' if mounts else 'data/drive*/device.id'))
            check(len(drives) == count, drives)
    with report.test('the program knows its commit'):
        container = buildah('from', '--pull-never', IMAGE)
        try:
            version = buildah('run', '--isolation', 'chroot', container, 'ringstack', '--version')
        finally:
            buildah('rm', container)
        check(re.search(r'\(commit [0-9a-f]{8,}\)', version), version)


if __name__ == '__main__':
    if shutil.which('buildah') and IMAGE in buildah('images', '--format', '{{.Name}}').split():
        with tempfile.TemporaryDirectory() as folder:
            everything(folder)
    else:
        report.skip('container', 'run make container')
    report.exit()
