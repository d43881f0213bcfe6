#!/usr/bin/env tests/python
"""PUT, GET and DELETE at the standard sizes, by `ringstack bench`, on a fresh cloud and in turn on a peer.

    tests/bench/object_bench.py swift    both storage policies through the Swift API
    tests/bench/object_bench.py s3       the S3 API beside the Swift API
    tests/bench/object_bench.py encryption    without and with `ringstack encryption on`

Prints one JSON line per measurement, then a table on stderr. Environment:
    T            seconds per measurement (8)
    SIZES        such as "4k 1m"
    PEER_SWIFT   "--auth-url URL --user USER --key KEY" of a running Swift; PEER_EC names its erasure-coded policy
    PEER_S3      "--url URL/BUCKET --s3-key KEY --s3-secret SECRET" of a running S3 server
    PEER_PIDS    the peer's process ids, to measure its CPU time"""
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from testkit.cloud import PASSWORD, PROGRAM, Cloud

SIZES = {'swift': '4k 64k 1m 16m 128m', 's3': '4k 16m', 'encryption': '4k 1m 16m'}
LARGE_OBJECTS_MAX = {'16m': '96', '128m': '32'}   # Bounds the disk space of a run.


def peer(variable):
    return shlex.split(os.environ[variable]) + ['--pid=' + pid for pid in os.environ.get('PEER_PIDS', '').split()]


def targets(cloud, api):
    """Yields a label and the options that select that server and container."""
    url, pid = 'http://127.0.0.1:%d' % (cloud.base + 1), '--pid=%d' % cloud.process.process.pid
    swift = ['--auth-url', url + '/auth/v1.0', '--user', 'admin:admin', '--key', PASSWORD, pid]
    if api == 'encryption':
        for state in 'off', 'on':
            subprocess.run([PROGRAM, 'encryption', state, '--all', '--data', cloud.data], check=True,
                           capture_output=True)
            yield 'encryption ' + state, swift
        return
    yield 'ringstack replicated-3', swift
    if api == 's3':
        keys = dict(re.findall(r"(\w+)='?([^'\n]*)", Path(cloud.data, 's3.env').read_text()))
        yield 'ringstack s3', ['--url', url + '/bench-s3', '--s3-key', keys['AWS_ACCESS_KEY_ID'],
                               '--s3-secret', keys['AWS_SECRET_ACCESS_KEY'], pid]
        if 'PEER_S3' in os.environ:
            yield 'peer s3', peer('PEER_S3')
        return
    if 'PEER_SWIFT' in os.environ:
        yield 'peer replicated', peer('PEER_SWIFT')
    yield 'ringstack ec-4-2', swift + ['--container', 'bench-ec', '--policy', 'ec-4-2']
    if 'PEER_EC' in os.environ:
        yield 'peer ec', peer('PEER_SWIFT') + ['--container', 'bench-ec', '--policy', os.environ['PEER_EC']]


def measure(label, target, size, concurrency):
    def run(*options):
        done = subprocess.run([PROGRAM, 'bench', '--json', *target, '--size', size, '--concurrency', concurrency,
                               '--prefix', f's{size}c{concurrency}-', *options], stdout=subprocess.PIPE, text=True)
        if done.returncode != 0:
            sys.exit('%s failed: %s' % (label, done.stdout))
        result = {'label': label, 'size': size, **json.loads(done.stdout)}
        print(json.dumps(result), flush=True)
        return result

    seconds = '--secs=' + (os.environ.get('T') or '8')
    put = run('--op=put', seconds, *(['--count', LARGE_OBJECTS_MAX[size]] if size in LARGE_OBJECTS_MAX else []))
    objects = '--objects=%d' % put['next']
    return [put, run('--op=get', objects, seconds), run('--op=delete', objects)]


def main(api):
    results = []
    with Cloud('--no-compute') as cloud:
        for size in os.environ.get('SIZES', SIZES[api]).split():
            for concurrency in ('16', '1', '64') if (api, size) == ('swift', '4k') else ('16',):
                for label, target in targets(cloud, api):
                    results += measure(label, target, size, concurrency)
    columns = ('op', 'size', 'concurrency', 'label', 'ops_per_s', 'mb_per_s', 'server_cpu_us_per_op')
    rows = [[result.get(column, '') for column in columns] for result in sorted(results, key=lambda r: r['op'])]
    for row in (columns, *rows):
        print('{:7} {:>5} {:>11}  {:23} {:>10} {:>9} {:>21}'.format(*row), file=sys.stderr)


if len(sys.argv) != 2 or sys.argv[1] not in SIZES:
    sys.exit(__doc__)
main(sys.argv[1])
