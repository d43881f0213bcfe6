#!/usr/bin/env tests/python
"""Volume backups and restores over a delayed, limited link to MinIO, beside restic on the same data and link.

    tools/isolate tests/bench/backup_bench.py [OPTION]... [full] [sparse] [year]

Bytes and requests are counted on the link. Times are from the API request to the status 'available'.
'peak_percent' is the use of the link in the middle four fifths of the bytes. The data cannot be compressed."""
import argparse
import contextlib
import filecmp
import json
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path
from typing import Iterator

from testkit.cinder_lab import MIB
from testkit.cloud import Cloud, check, until_seen
from testkit.distant import DistantLink
from testkit.minio import KEYS, Minio
from testkit.target_backups import BLOCK, Record, TargetLab
from testkit.targets import target

BUDGET_MIB = 1024
PART = 256 * MIB


def process_use(pid: int) -> tuple[float, int]:
    """CPU seconds and resident MiB."""
    fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK'), int(fields[21]) // 256


class Bench:
    def __init__(self, options: argparse.Namespace, cloud: Cloud, minio: Minio, link: DistantLink) -> None:
        self.options, self.cloud, self.minio, self.link = options, cloud, minio, link
        self.site = TargetLab(cloud, link.url, KEYS)
        self.site.api.ok(200, 'PUT', '/os-quota-sets/' + self.site.api.project, {'quota_set': {'backup_gigabytes': -1}})
        self.pids = {'cloud': cloud.process.process.pid, 'minio': minio.process.pid, 'link': link.process.pid}
        self.image = os.path.join(cloud.dir, 'image')

    @contextlib.contextmanager
    def measure(self, program: str, work: str, size: int) -> Iterator[Record]:
        def sample() -> tuple[float, int, int]:
            return time.monotonic(), self.link.sent + self.link.received, process_use(self.pids['cloud'])[1]

        def watch() -> None:
            while not done.wait(0.05):
                samples.append(sample())

        def percent(first: tuple[float, int, int], last: tuple[float, int, int]) -> int:
            return round((last[1] - first[1]) * 8 / max(last[0] - first[0], 0.05) / self.options.mbit / 1e4)
        cpu = {name: process_use(pid)[0] for name, pid in self.pids.items()}
        samples, done, requests = [sample()], threading.Event(), self.link.requests
        row: Record = {'program': program, 'work': work, 'data_mib': size // MIB}
        threading.Thread(target=watch, daemon=True).start()
        yield row
        done.set()
        samples.append(sample())
        moved = samples[-1][1] - samples[0][1]
        middle = [next(one for one in samples if one[1] >= samples[0][1] + share * moved) for share in (0.1, 0.9)]
        row.update(seconds=round(samples[-1][0] - samples[0][0], 1), moved_percent=round(100 * moved / size, 2),
                   requests=self.link.requests - requests, link_percent=percent(samples[0], samples[-1]),
                   peak_percent=percent(*middle), cloud_peak_mib=max(one[2] for one in samples),
                   cpu_s={name: round(process_use(pid)[0] - cpu[name], 1) for name, pid in self.pids.items()})
        print(json.dumps(row), flush=True)
        check(row['cloud_peak_mib'] <= BUDGET_MIB, 'the memory budget was exceeded')

    def until_available(self, path: str) -> Record:
        """It asks seldom, since the client shares the cores."""
        found = until_seen(path, lambda: next(iter(self.site.api.ok(200, 'GET', path).values())),
                           lambda one: one['status'].startswith(('available', 'error')), seconds=3600, pause=0.2)
        check(found['status'] == 'available', found)
        return found

    def dump(self, volume: Record, areas: list[tuple[int, int]], path: str) -> None:
        with self.site.disk(volume) as disk, open(path, 'wb') as file:
            for offset, size in areas:
                for at in range(0, size, 4 * MIB):
                    file.write(disk.read(offset + at, min(4 * MIB, size - at)))

    def restore(self, work: str, backup: Record, areas: list[tuple[int, int]]) -> Record:
        """Compares the result with the image."""
        api = self.site.api
        with self.measure('ringstack', work, sum(size for _, size in areas)) as row:
            answer = api.ok(202, 'POST', f'/backups/{backup["id"]}/restore', {'restore': {}})['restore']
            volume = self.until_available('/volumes/' + answer['volume_id'])
        self.dump(volume, areas, self.image + '.back')
        check(filecmp.cmp(self.image, self.image + '.back', shallow=False), 'the restore has other bytes')
        os.remove(self.image + '.back')
        return row

    def restic(self, work: str | None, *args: str) -> None:
        """With its default settings."""
        env = {'PATH': os.environ['PATH'], 'HOME': self.cloud.dir, 'TMPDIR': self.cloud.dir, 'RESTIC_PASSWORD': 'bench',
               'RESTIC_REPOSITORY': f's3:{self.link.url}/vault/restic', 'AWS_ACCESS_KEY_ID': KEYS['access'],
               'AWS_SECRET_ACCESS_KEY': KEYS['secret']}
        if self.options.no_restic:
            return
        with self.measure('restic', work, os.path.getsize(self.image)) if work else contextlib.nullcontext():
            subprocess.run(['restic', '--quiet', *args], env=env, check=True, stdout=subprocess.DEVNULL)

    def save_and_restore(self, name: str, areas: list[tuple[int, int]]) -> Record:
        volume = self.site.api.volume(size=-(-sum(areas[-1]) // (1 << 30)))
        for offset, size in areas:
            self.site.fill(volume, size, offset, seed=offset)
        self.dump(volume, areas, self.image)
        with self.measure('ringstack', name + ' backup', sum(size for _, size in areas)):
            backup = self.until_available(self.site.begin(volume))
        self.restore(name + ' restore', backup, areas)
        return volume

    def full(self) -> None:
        size = self.options.mib * MIB
        volume = self.save_and_restore('full', [(0, size)])
        self.restic(None, 'init')
        self.restic('full backup', 'backup', self.image)
        self.restic('full restore', 'restore', 'latest', '--target', self.image + '.restic')
        shutil.rmtree(self.image + '.restic', ignore_errors=True)
        for work, change in (
                ('1% in one range', lambda: self.site.fill(volume, size // 100 // BLOCK * BLOCK, size // 2 + BLOCK, 1)),
                ('1% in scattered 4 KiB writes', lambda: self.site.scatter(volume, size, 1))):
            change()
            with self.measure('ringstack', work, size) as row:
                self.site.send(volume, incremental=True)
            check(row['moved_percent'] <= 2, 'more than 2% was sent')
        self.dump(volume, [(0, size)], self.image)
        self.restic('both changes', 'backup', self.image)

    def sparse(self) -> None:
        self.save_and_restore('sparse', [(part * PART, 8 * MIB) for part in range(self.options.mib // 8)])

    def use_endpoint(self, url: str) -> None:
        done = target(self.cloud.data, 'set', 'far', '--endpoint', url, secret=KEYS['secret'])
        check(done.returncode == 0, done.stderr)

    def year(self) -> None:
        """Each day changes 1% in scattered 4 KiB writes. The daily backups do not take the distant link."""
        size = self.options.year_mib * MIB
        volume = self.site.api.volume(size=-(-size // (1 << 30)))
        self.site.fill(volume, size)
        self.use_endpoint(self.minio.url)
        for day in range(self.options.days):
            self.site.scatter(volume, size, day)
            newest = self.site.send(volume, incremental=day > 0)
        whole = self.site.send(volume)
        self.use_endpoint(self.link.url)
        self.dump(volume, [(0, size)], self.image)
        full = self.restore('restore of a full backup', whole, [(0, size)])
        chain = self.restore(f'restore of the newest of {self.options.days}', newest, [(0, size)])
        check(chain['moved_percent'] <= 2 * full['moved_percent'], 'more than twice the bytes were read')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('parts', nargs='*', default=['full', 'sparse', 'year'])
    for name, default in ('mib', 1024), ('year-mib', 256), ('days', 365), ('mbit', 1000), ('delay-ms', 100):
        parser.add_argument('--' + name, type=int, default=default)
    parser.add_argument('--no-restic', action='store_true')
    options = parser.parse_args()
    with Cloud('--no-compute', '--policy', 'ec-4-2', '--memory', '%dM' % BUDGET_MIB) as cloud:
        minio = Minio(cloud.dir + '/minio')
        os.mkdir(minio.folder)
        try:
            minio.start()
            minio.s3.create_bucket(Bucket='vault')
            with DistantLink(minio.port, options.delay_ms, options.mbit) as link:
                bench = Bench(options, cloud, minio, link)
                for part in options.parts:
                    {'full': bench.full, 'sparse': bench.sparse, 'year': bench.year}[part]()
        finally:
            minio.kill()


if __name__ == '__main__':
    main()
