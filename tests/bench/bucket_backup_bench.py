#!/usr/bin/env tests/python
"""Backups and a restore of one bucket, over a delayed link of 1 Gbit/s to MinIO, beside restic with as many files.

    tools/isolate tests/bench/bucket_backup_bench.py [COUNT:BYTES:ROUND_TRIP_MS]...

It needs `tools/install-deps migration` and restic. Ringstack's times are those of whole commands, which also back up
the control store. restic reads and writes local files."""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from testkit import nova
from testkit.cloud import PASSWORD, PROGRAM, Cloud, check, counter, until
from testkit.distant import DistantLink
from testkit.replication import Minio
from testkit.restores import newest, restore
from testkit.targets import add_target

CASES = '100000:4096:30', '1000000:4096:30', '16:268435456:100'


def run(*words: object) -> None:
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True)
    check(done.returncode == 0, done)


@contextlib.contextmanager
def measured(link: DistantLink, system: str, step: str, count: int) -> Iterator[dict[str, float]]:
    more: dict[str, float] = {}
    began, moved, requests = time.monotonic(), link.sent + link.received, link.requests
    yield more
    seconds, moved = time.monotonic() - began, link.sent + link.received - moved
    print(json.dumps({'system': system, 'step': step, 'objects': count, 'seconds': round(seconds, 1),
                      'objects_per_s': round(count / seconds), 'mbit_per_s': round(moved * 8e-6 / seconds),
                      'bytes': moved, 'requests': link.requests - requests} | more), flush=True)


@contextlib.contextmanager
def measured_cloud(link: DistantLink, cloud: Cloud, step: str, count: int) -> Iterator[None]:
    def cpu_s() -> float:
        return sum(map(int, (process / 'stat').read_text().split()[13:15])) / os.sysconf('SC_CLK_TCK')

    def peak_mib() -> int:
        return int((process / 'status').read_text().split('VmHWM:')[1].split()[0]) >> 10
    process = Path('/proc', str(cloud.process.process.pid))
    (process / 'clear_refs').write_text('5')
    cpu, memory, listed = cpu_s(), peak_mib(), counter(cloud, 'bucket_backup_listed')
    with measured(link, 'ringstack', step, count) as more:
        yield
        more.update(cpu_s=round(cpu_s() - cpu, 1), more_rss_mib=peak_mib() - memory,
                    rows=counter(cloud, 'bucket_backup_listed') - listed)


def ringstack(link: DistantLink, count: int, size: int) -> None:
    with Cloud('--no-compute') as cloud:
        add_target(cloud.data, 'far', link.url, Minio.keys, '--bucket', 'vault', '--all-projects')
        run(PROGRAM, 'bench', '--auth-url', f'http://127.0.0.1:{cloud.base + 1}/auth/v1.0', '--user', 'admin:admin',
            '--key', PASSWORD, '--op', 'put', '--size', size, '--count', count, '--concurrency', min(count, 64))
        with measured_cloud(link, cloud, 'first backup', count):
            run(PROGRAM, 'protect', 'start', 'far', '--project', 'admin', '--data', cloud.data)
        check(cloud.client().call('PUT', f'/bench/o{count // 2:010}a', bytes(4096))[0] == 201)
        with measured_cloud(link, cloud, 'one new object', 1):
            run(PROGRAM, 'protect', 'now', '--data', cloud.data)
        run(PROGRAM, 'protect', 'stop', '--all', '--data', cloud.data)
        api = nova.Api(cloud)
        with measured_cloud(link, cloud, 'restore', count):
            path = '/restores/' + restore(api, newest(api, 'bench'), '--detach')['id']
            until('it has ended', lambda: api.ok(200, 'GET', path)['restore']['status'] == 'completed', 3600)


def restic(link: DistantLink, folder: str, count: int, size: int) -> None:
    os.environ.update(RESTIC_REPOSITORY=f's3:{link.url}/restic', RESTIC_PASSWORD=PASSWORD,
                      RESTIC_CACHE_DIR=folder + '/cache', AWS_ACCESS_KEY_ID=Minio.keys['access'],
                      AWS_SECRET_ACCESS_KEY=Minio.keys['secret'])
    files = Path(folder, 'files')
    for number in range(count):
        path = files / str(number // 1000) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(size))
    run('restic', 'init')
    with measured(link, 'restic', 'first backup', count):
        run('restic', 'backup', files)
    (files / '0/new').write_bytes(bytes(4096))
    with measured(link, 'restic', 'one new object', 1):
        run('restic', 'backup', files)
    with measured(link, 'restic', 'restore', count):
        run('restic', 'restore', 'latest', '--target', folder + '/restored')


def main() -> None:
    for case in sys.argv[1:] or CASES:
        count, size, delay_ms = map(int, case.split(':'))
        with (tempfile.TemporaryDirectory() as folder, Minio(folder + '/minio') as minio,
              DistantLink(minio.base + 1, delay_ms) as link):
            minio.s3.create_bucket(Bucket='vault')
            ringstack(link, count, size)
            restic(link, folder, count, size)


if __name__ == '__main__':
    main()
