#!/usr/bin/python3
"""S3 PUT and GET on three nodes with ec-4-2, in turn with a MinIO cluster of the same shape. See docs/performance.md.

    tools/isolate tests/bench/minio_bench.py [SIZE...]      T: seconds per measurement (3)

Prints one JSON line per size and operation, with the medians of three alternating rounds."""
import json
import os
import re
import statistics
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'api'))
from cloud import PROGRAM, TOP, check, until   # noqa: E402
from lab import Lab   # noqa: E402

ROUNDS = 3
MINIO = Path(TOP, 'build/migration/bin/minio')
MINIO_HOST, MINIO_PORT = '192.0.2.1', 9000   # A second address of the loopback: a MinIO cluster refuses 127.0.0.1.


def target(port, key, secret, processes):
    return [f'--url=http://127.0.0.1:{port}/bench', f'--s3-key={key}', f'--s3-secret={secret}',
            *(f'--pid={process.pid}' for process in processes)]


def start_ringstack(lab):
    machines = [lab.machine(name, 0, 0) for name in 'abc']
    lab.form(machines, '--policies', 'ec-4-2', roles='control storage proxy')
    env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(machines[0].data, 's3.env').read_text()))
    return target(machines[0].base + 1, env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY'],
                  [machine.process.process for machine in machines])


def start_minio(lab):
    interfaces = json.loads(subprocess.check_output(['ip', '-json', 'link', 'show', 'up']))
    check([link['ifname'] for link in interfaces] == ['lo'], 'run this under tools/isolate')
    subprocess.run(['ip', 'address', 'add', MINIO_HOST + '/32', 'dev', 'lo'], check=True)
    drives = [f'http://{MINIO_HOST}:{MINIO_PORT + i // 2}{lab.drive(f"minio{i}")}' for i in range(6)]
    env = {'HOME': lab.top, 'MINIO_ROOT_USER': 'bench', 'MINIO_ROOT_PASSWORD': 'benchbench', 'MINIO_UPDATE': 'off',
           'MINIO_BROWSER': 'off', 'MINIO_STORAGE_CLASS_STANDARD': 'EC:2',
           'MINIO_CI_CD': '1'}   # Allows drives on the root file system.
    nodes = []
    for port in range(MINIO_PORT, MINIO_PORT + 3):
        log = lab.enter_context(Path(lab.top, f'minio{port}.log').open('w'))
        nodes.append(lab.enter_context(subprocess.Popen([MINIO, 'server', '--quiet', f'--address=:{port}', *drives],
                                                        env=os.environ | env, stdout=log, stderr=log)))
        lab.callback(nodes[-1].kill)
    return target(MINIO_PORT, 'bench', 'benchbench', nodes)


def bench(system, *options):
    return subprocess.run([PROGRAM, 'bench', '--json', *system, *options], capture_output=True, text=True)


def put_then_get(system, size, prefix):
    def measure(*options):
        done = bench(system, f'--size={size}', f'--prefix={prefix}', '--secs=' + os.environ.get('T', '3'), *options)
        check(done.returncode == 0, done)
        return json.loads(done.stdout)

    put = measure('--op=put')
    return {'put': put, 'get': measure('--op=get', f'--objects={put["next"]}')}


def compare(systems, size):
    rounds = [{name: put_then_get(system, size, f'{size}-{number}-') for name, system in systems.items()}
              for number in range(ROUNDS)]
    for op in 'put', 'get':
        ratios = sorted(round(r['ringstack'][op]['ops_per_s'] / r['minio'][op]['ops_per_s'], 2) for r in rounds)
        medians = {name: {figure: statistics.median(r[name][op][figure] for r in rounds)
                          for figure in ('ops_per_s', 'server_cpu_us_per_op')} for name in systems}
        print(json.dumps({'op': op, 'size': size, 'ratio': statistics.median(ratios), 'ratios': ratios, **medians}),
              flush=True)


def main():
    check(MINIO.exists(), 'run tools/install-deps migration')
    with Lab() as lab:
        systems = {'ringstack': start_ringstack(lab), 'minio': start_minio(lab)}
        for name, system in systems.items():
            until(name + ' takes writes', lambda one=system: bench(one, '--op=put', '--count=100').returncode == 0)
        for size in sys.argv[1:] or ('4k', '64k', '1m', '16m'):
            compare(systems, size)


main()
