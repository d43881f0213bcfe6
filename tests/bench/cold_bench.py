#!/usr/bin/env tests/python
"""Small objects beyond the caches: bytes written by a fill, GETs after a restart, listings after a mass delete.

    tools/isolate tests/bench/cold_bench.py [previous|ten-million]

  previous      the previous release takes a turn in the rounds
  ten-million   only fills and GETs, of a smaller size, in clouds ten times as large
  OBJECTS       in the environment: how many the large cloud has (1000000); the small one has a tenth
  OBJECT_BYTES  in the environment: their size (4096, or 1024 with ten-million)

Prints one JSON line per measurement. See docs/performance.md."""
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from counters import timed
from method import TURNS, Plan, alternate, count_rounds, fixed_plan, run_rows
from sharding import await_sharding
from systems import releases, run_load
from testkit.cloud import PROGRAM, Cloud, check

OBJECTS = int(os.environ.get('OBJECTS', '1000000'))
TEN_MILLION = sys.argv[1:] == ['ten-million']
# The index keeps values from 1 KiB apart from its tables, so both sizes take the same path.
OBJECT_BYTES = int(os.environ.get('OBJECT_BYTES', '1024' if TEN_MILLION else '4096'))
PAGE_CACHES = ('dropped',) if TEN_MILLION else ('kept', 'dropped')   # Ten million objects exceed the page cache.
WRITERS = 64 if TEN_MILLION else 16
CLOUD_OPTIONS = ['--no-compute', '--no-access-log']
DISK_BYTES = 3 * OBJECT_BYTES + 2048   # For each object.
GETS, PAGE = min(50000, OBJECTS // 20), min(1000, OBJECTS // 100)
FILL_PLAN, LIST_TURN_S = fixed_plan(TURNS or 20), 0.1


def pids(cloud):
    return [cloud.process.process.pid]


def bench(meter, cloud, *options):
    """Logs in before the meter starts, because checking a password costs as much as a thousand requests."""
    client = cloud.client()
    command = [PROGRAM, 'bench', '--json', f'--url=http://127.0.0.1:{cloud.base + 1}{client.path}/bench',
               f'--token={client.token}', f'--size={OBJECT_BYTES}', *options]
    client.close()
    return meter(pids(cloud), lambda: run_load(command))


def bytes_written(cloud):
    lines = Path(f'/proc/{cloud.process.process.pid}/io').read_text().splitlines()
    return int(dict(line.split(': ') for line in lines)['write_bytes'])


def wait_until_quiet(cloud, seconds=2):
    """Compactions that a load has caused belong to it."""
    before = -1 << 20
    while (now := bytes_written(cloud)) - before >= 1 << 20:
        before = now
        time.sleep(seconds)


def fill(clouds, objects):
    """Each round stores its share of the objects."""
    def turn(name, number, meter):
        cloud = clouds[name]
        start, end = (objects * share // count_rounds(clouds, FILL_PLAN) for share in (number, number + 1))
        sample = bench(meter, cloud, '--op=put', f'--start={start}', f'--count={end - start}',
                       f'--concurrency={WRITERS}')
        wait_until_quiet(cloud, 2 if end == objects else 0.5)
        return {'put': sample}

    before = bytes_written(clouds['ringstack'])
    row = alternate(clouds, turn, FILL_PLAN)['put']
    written = bytes_written(clouds['ringstack']) - before
    return row.line(f'PUT {objects} objects', case='fill', objects=objects,
                    write_amplification=round(written / objects / OBJECT_BYTES, 2))


def prepare_page_cache(cloud, page_cache):
    """'kept' reads the index again, because the turns of other clouds may have pushed it out."""
    for path in Path(cloud.data).rglob('index/*'):
        with path.open('rb') as file:
            if page_cache == 'dropped':
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                continue
            while file.read(1 << 20):
                pass


def get_after_restart(cloud, objects, page_cache, seed, meter):
    """Leaves the cloud stopped, so that it does not disturb the others."""
    prepare_page_cache(cloud, page_cache)
    cloud.start()
    result = bench(meter, cloud, '--op=get', f'--objects={objects}', f'--count={GETS}', f'--seed={seed}')
    cloud.process.stop()
    return result


def compare_gets(by_size, page_cache):
    def turn(name, number, meter):
        return {objects: get_after_restart(clouds[name], objects, page_cache, number + 1, meter)
                for objects, clouds in by_size.items() if name in clouds}

    for objects, row in alternate(by_size[OBJECTS], turn, Plan(most=30)).items():
        yield row.line(f'GET among {objects} objects, page cache {page_cache}', case='get', objects=objects,
                       page_cache=page_cache, cpu_us=row.values('cpu_us'))


def read_limit(cloud, page_cache):
    """What one random 4 KiB read costs with nothing but the kernel in the way."""
    path = Path(cloud.data, 'limit')
    subprocess.run(['fio', '--name=fill', f'--filename={path}', '--rw=write', '--bs=1m', '--size=1g', '--end_fsync=1'],
                   check=True, stdout=subprocess.DEVNULL)
    job = json.loads(subprocess.check_output(
        ['fio', '--name=limit', f'--filename={path}', '--rw=randread', f'--number_ios={GETS}', '--output-format=json',
         f'--invalidate={int(page_cache == "dropped")}']))['jobs'][0]
    path.unlink()
    cpu_us = (job['usr_cpu'] + job['sys_cpu']) / 100 * job['job_runtime'] * 1000
    return {'case': 'limit', 'page_cache': page_cache, 'read_cpu_us': round(cpu_us / GETS, 1)}


def list_ms(client, query):
    began = time.monotonic()
    status, _, body = client.query('GET', '/bench', f'limit={PAGE}&{query}')
    ms = (time.monotonic() - began) * 1000
    check(status == 200 and len(body.splitlines()) == PAGE, (status, body[:200]))
    return ms


def list_turn(client, query):
    times, end = [], time.monotonic() + LIST_TURN_S
    while not times or time.monotonic() < end:
        times.append(list_ms(client, query))
    return {'rate': 1000 / statistics.median(times), 'ops': len(times)}


def list_pages(clouds, objects, deleted):
    queries = {'ahead': 'prefix=o0000000', 'across': f'marker=o{PAGE - 1:010}',
               'behind': f'marker=o{objects - PAGE - 1:010}'}
    clients, figures = {name: cloud.client() for name, cloud in clouds.items()}, {}

    def turn(name, _, meter):
        return {page: meter(pids(clouds[name]), lambda: list_turn(clients[name], queries[page])) for page in queries}

    for page, row in alternate(clouds, turn).items():
        figures[f'page_{page}_ms'] = round(1000 / statistics.geometric_mean(row.values('rate')), 1)
        yield row.line(f'listing, page {page}, {deleted} objects deleted')
    yield {'case': 'list', 'deleted': deleted, **figures}


def list_after_delete(clouds, objects):
    """All objects are deleted but the first and the last page."""
    for cloud in clouds.values():
        cloud.start()
    yield from list_pages(clouds, objects, 0)
    for cloud in clouds.values():
        bench(timed, cloud, '--op=delete', f'--start={PAGE}', f'--objects={objects - 2 * PAGE}')
        wait_until_quiet(cloud)
    yield from list_pages(clouds, objects, objects - 2 * PAGE)


def rows(programs_by_size):
    small, by_size = min(programs_by_size), {}
    with contextlib.ExitStack() as stack:
        for objects, programs in programs_by_size.items():
            by_size[objects] = {name: stack.enter_context(Cloud(*CLOUD_OPTIONS, program=program))
                                for name, program in programs.items()}
            yield fill(by_size[objects], objects)
            await_sharding([by_size[objects]['ringstack']])   # A split would count as the CPU time of GETs.
            for cloud in by_size[objects].values():
                cloud.process.stop()
        for page_cache in PAGE_CACHES:
            yield from compare_gets(by_size, page_cache)
            yield read_limit(by_size[small]['ringstack'], page_cache)
        if not TEN_MILLION:
            yield from list_after_delete(by_size[small], small)


def main():
    words = sys.argv[1:]
    if words not in ([], ['previous'], ['ten-million']):
        sys.exit(__doc__)
    sizes = (OBJECTS, 10 * OBJECTS) if TEN_MILLION else (OBJECTS // 10, OBJECTS)
    programs_by_size = dict.fromkeys(sizes, releases(words))
    needed = DISK_BYTES * sum(objects * len(programs) for objects, programs in programs_by_size.items())
    if needed > shutil.disk_usage(tempfile.gettempdir()).free:
        sys.exit(f'{tempfile.gettempdir()} needs {needed / 1e9:.0f} GB free; lower OBJECTS or OBJECT_BYTES')
    sys.exit(run_rows(rows(programs_by_size), 'previous' in words))


main()
