#!/usr/bin/env tests/python
"""S3 PUT and GET on three nodes, in turn with MinIO (4+2) and SeaweedFS (three copies). See docs/performance.md.

    tools/isolate tests/bench/peers_bench.py [PART...] [SIZE...] [previous]

  limits     the machine, and what its disk, AES-GCM and TCP on the loopback can do with nothing else in the way
  minio      warm and cold requests over HTTP; only Ringstack has TLS between its nodes
  seaweedfs  the same
  tls        HTTPS, and TLS between the nodes of both; with MinIO
  stream     the same with one client: a PUT of 256 MiB, a GET of 1 GiB or STREAM_SIZE, a copy of 128 MiB in parts
  previous   the previous release takes a turn in the rounds

Prints one JSON line per mode, size and operation."""
import json
import os
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

from method import run_rows
from object_load import OBJECTS, clusters, fresh_rows, restarted_rows, stream_rows
from postgres import PROGRAMS as POSTGRES
from systems import MINIO, PROGRAM, SECONDS, WEED, Lab, Minio, Seaweedfs, check, releases

PARTS = ('limits', 'minio', 'seaweedfs', 'tls', 'stream')


def objects(part, sizes, programs):
    https = part in ('tls', 'stream')
    if part == 'seaweedfs':
        stores = clusters(programs, 'replicated-3', seaweedfs=Seaweedfs)
    else:
        stores = clusters(programs, 'ec-4-2', https, minio=lambda lab: Minio(lab, https))
    with stores:
        if part == 'stream':
            yield from stream_rows(stores)
            return
        for size in sizes:
            yield from fresh_rows(stores, size, drop=not https)
        if not https:
            yield from restarted_rows(stores, sizes)


def version(pattern, *command):
    return re.search(pattern, subprocess.run(command, capture_output=True, text=True).stdout)[1]


def describe_machine():
    model = re.search(r'model name\s*: (.*)', Path('/proc/cpuinfo').read_text())
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2 ** 30
    versions = {'Ringstack': version(r'ringstack (.*)', PROGRAM, '--version'),
                'MinIO': version(r'version (\S+)', MINIO, '--version'),
                'SeaweedFS': version(r'version \S+ (\S+)', WEED, 'version'),
                'Ceph': version(r'version (\S+)', 'ceph-osd', '--version'),
                'fio': version(r'fio-(\S+)', 'fio', '--version'),
                'PostgreSQL': version(r'\) (\S+)', POSTGRES / 'postgres', '--version')}
    return {'Processor': f'{len(os.sched_getaffinity(0))} cores of {model[1] if model else os.uname().machine}',
            'Memory and kernel': f'{memory_gib:.0f} GiB, Linux {os.uname().release.partition("-")[0]}',
            'Versions': ', '.join(f'{name} {number}' for name, number in versions.items())}


def loopback_cpu_us(size):
    """CPU time of both ends for a one-byte request and its reply of this size."""
    with socket.create_server(('127.0.0.1', 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        server, _ = listener.accept()
    body, count, before = bytearray(size), 0, sum(os.times()[:4])
    child = os.fork()
    if child == 0:
        client.close()
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while server.recv(1):
            server.sendall(body)
        os._exit(0)
    server.close()
    end = time.monotonic() + int(SECONDS)
    with client:
        while time.monotonic() < end:
            client.send(b'?')
            check(client.recv_into(body, size, socket.MSG_WAITALL) == size)
            count += 1
    os.waitpid(child, 0)
    return round((sum(os.times()[:4]) - before) * 1e6 / count, 1)


def limits(lab):
    read = json.loads(subprocess.check_output(
        ['fio', '--name=read', f'--directory={lab.top}', '--rw=read', '--bs=256k', '--direct=1', '--ioengine=io_uring',
         '--iodepth=32', '--size=1g', '--time_based', f'--runtime={SECONDS}', '--output-format=json']))['jobs'][0]
    aes = subprocess.run(['openssl', 'speed', '-mr', '-seconds', '1', '-bytes', '16384', '-evp', 'aes-128-gcm'],
                         capture_output=True, text=True, check=True).stdout
    return {'mode': 'limits', 'machine': describe_machine(), 'disk_read_mb_s': round(read['read']['bw_bytes'] / 1e6),
            'aes_gcm_mb_s': round(float(aes.strip().split(':')[-1]) / 1e6),
            'loopback_cpu_us': {size: loopback_cpu_us(size) for size in (4096, 1 << 16, 1 << 20, 1 << 24)}}


def rows(parts, sizes, programs):
    for part in parts:
        if part == 'limits':
            with Lab() as lab:
                yield limits(lab)
        else:
            yield from objects(part, sizes, programs)


def main():
    words = sys.argv[1:]
    if set(words) - {*PARTS, *OBJECTS, 'previous'}:
        sys.exit(__doc__)
    parts, sizes = ([word for word in known if word in words] or known for known in (PARTS, OBJECTS))
    sys.exit(run_rows(rows(parts, sizes, releases(words)), 'previous' in words))


main()
