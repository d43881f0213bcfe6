#!/usr/bin/env tests/python
"""Small objects beyond the caches: bytes written by a fill, GETs after a restart, listings after a mass delete.

    tools/isolate tests/bench/cold_bench.py [previous]

  previous  the previous release takes a turn in the rounds, as in previous_bench.py
  OBJECTS   in the environment: how many the large cloud has (1000000); the small one has a tenth

Prints one JSON line per measurement. Each release needs 14 KiB of disk space per object. See docs/performance.md."""
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

from rounds import rates, run_rows
from systems import ROUNDS, SECONDS, releases, turns
from testkit.cloud import PASSWORD, PROGRAM, Cloud, check

OBJECTS = int(os.environ.get('OBJECTS', '1000000'))
OBJECT_BYTES, GETS, PAGE = 4096, 50000, 1000


def report(case, **figures):
    print(json.dumps({'case': case, **figures}), flush=True)


def bench(cloud, *options):
    url = f'http://127.0.0.1:{cloud.base + 1}/auth/v1.0'
    done = subprocess.run([PROGRAM, 'bench', '--json', f'--auth-url={url}', '--user=admin:admin', f'--key={PASSWORD}',
                           f'--pid={cloud.process.process.pid}', f'--size={OBJECT_BYTES}', *options],
                          capture_output=True, text=True)
    check(done.returncode == 0, done)
    return json.loads(done.stdout)


def bytes_written(cloud):
    lines = Path(f'/proc/{cloud.process.process.pid}/io').read_text().splitlines()
    return int(dict(line.split(': ') for line in lines)['write_bytes'])


def wait_until_quiet(cloud):
    """Compactions that a load has caused belong to it."""
    before = -1 << 20
    while (now := bytes_written(cloud)) - before >= 1 << 20:
        before = now
        time.sleep(2)


def median(rounds, figure):
    return statistics.median(r['ringstack'][figure] for r in rounds)


def fill(clouds, objects):
    """Each round stores its share of the objects."""
    def put(cloud, number):
        start, end = objects * number // ROUNDS, objects * (number + 1) // ROUNDS
        result = bench(cloud, '--op=put', f'--start={start}', f'--count={end - start}')
        wait_until_quiet(cloud)
        return result

    before = bytes_written(clouds['ringstack'])
    rounds = [turns(clouds, number, lambda name: put(clouds[name], number)) for number in range(ROUNDS)]
    report('fill', objects=objects, ops_per_s=median(rounds, 'ops_per_s'),
           cpu_us=median(rounds, 'server_cpu_us_per_op'),
           write_amplification=round((bytes_written(clouds['ringstack']) - before) / objects / OBJECT_BYTES, 2))
    return f'PUT {objects} objects', rates(rounds, lambda result: result['ops_per_s'])


def prepare_page_cache(cloud, page_cache):
    """'kept' reads the index again, because the turns of other clouds may have pushed it out."""
    for path in Path(cloud.data).rglob('index/*'):
        with path.open('rb') as file:
            if page_cache == 'dropped':
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                continue
            while file.read(1 << 20):
                pass


def get_after_restart(cloud, objects, page_cache, seed):
    """Leaves the cloud stopped, so that it does not disturb the others."""
    prepare_page_cache(cloud, page_cache)
    cloud.start()
    result = bench(cloud, '--op=get', f'--objects={objects}', f'--count={GETS}', f'--seed={seed}')
    cloud.process.stop()
    return result


def compare_gets(by_size, page_cache):
    rounds, cpu = {objects: [] for objects in by_size}, 'server_cpu_us_per_op'
    for number in range(ROUNDS):
        for objects, clouds in by_size.items():
            rounds[objects].append(
                turns(clouds, number, lambda name: get_after_restart(clouds[name], objects, page_cache, number + 1)))
    ratios = sorted(round(large['ringstack'][cpu] / small['ringstack'][cpu], 2)
                    for small, large in zip(*rounds.values()))
    medians = {name: [median(of_size, figure) for of_size in rounds.values()]
               for name, figure in (('cpu_us', cpu), ('ops_per_s', 'ops_per_s'))}
    report('get', page_cache=page_cache, objects=list(by_size), **medians,
           ratio=statistics.median(ratios), ratios=ratios)
    for objects, of_size in rounds.items():
        yield f'GET among {objects} objects, page cache {page_cache}', rates(of_size, lambda r: r['ops_per_s'])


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
    report('limit', page_cache=page_cache, read_cpu_us=round(cpu_us / GETS, 1))


def list_ms(client, query):
    began = time.monotonic()
    status, _, body = client.query('GET', '/bench', f'limit={PAGE}&{query}')
    ms = (time.monotonic() - began) * 1000
    check(status == 200 and len(body.splitlines()) == PAGE, (status, body[:200]))
    return ms


def list_round(clouds, query):
    """The median ms by release. The releases alternate with each request, so both meet the same noise."""
    clients = {name: cloud.client() for name, cloud in clouds.items()}
    times, end = [], time.monotonic() + int(SECONDS)
    while time.monotonic() < end:
        times.append(turns(clients, len(times), lambda name: list_ms(clients[name], query)))
    return {name: statistics.median(turn[name] for turn in times) for name in clouds}


def list_pages(clouds, objects, deleted):
    queries = {'ahead': 'prefix=o0000000', 'across': f'marker=o{PAGE - 1:010}',
               'behind': f'marker=o{objects - PAGE - 1:010}'}
    figures = {}
    for page, query in queries.items():
        rounds = [list_round(clouds, query) for _ in range(ROUNDS)]
        figures[f'page_{page}_ms'] = round(statistics.median(r['ringstack'] for r in rounds), 1)
        yield f'listing, page {page}, {deleted} objects deleted', rates(rounds, lambda ms: 1000 / ms)
    report('list', deleted=deleted, **figures)


def list_after_delete(clouds, objects):
    """All objects are deleted but the first and the last page."""
    for cloud in clouds.values():
        cloud.start()
    yield from list_pages(clouds, objects, 0)
    for cloud in clouds.values():
        bench(cloud, '--op=delete', f'--start={PAGE}', f'--objects={objects - 2 * PAGE}')
        wait_until_quiet(cloud)
    yield from list_pages(clouds, objects, objects - 2 * PAGE)


def rows(programs):
    small, by_size = OBJECTS // 10, {}
    with contextlib.ExitStack() as stack:
        for objects in small, OBJECTS:
            by_size[objects] = {name: stack.enter_context(Cloud('--no-compute', '--no-access-log', program=program))
                                for name, program in programs.items()}
            yield fill(by_size[objects], objects)
            for cloud in by_size[objects].values():
                cloud.process.stop()
        for page_cache in 'kept', 'dropped':
            yield from compare_gets(by_size, page_cache)
            read_limit(by_size[small]['ringstack'], page_cache)
        yield from list_after_delete(by_size[small], small)


def main():
    words = sys.argv[1:]
    if words not in ([], ['previous']):
        sys.exit(__doc__)
    sys.exit(run_rows(rows(releases(words)), 'previous' in words))


main()
