#!/usr/bin/env tests/python
"""S3 PUT and GET on three nodes, in turn with MinIO (4+2) and SeaweedFS (three copies). See docs/performance.md.

    tools/isolate tests/bench/peers_bench.py [MODE...] [PEER...] [SIZE...]      T: seconds per measurement (3)

  limits  the machine, and what its disk, AES-GCM and TCP on the loopback can do with nothing else in the way
  warm    HTTP; only Ringstack has TLS between its nodes
  cold    each object is read once, after a restart of both and with an empty page cache
  tls     HTTPS, and TLS between the nodes of both; MinIO only
  stream  one PUT and one GET at a time, of 5 GiB or STREAM_SIZE, over HTTP; MinIO only

Prints one JSON line per mode, peer, size and operation, with the medians of three alternating rounds."""
import json
import os
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

from systems import (MINIO, PROGRAM, SECONDS, SIZES, STREAM_SIZE, WEED, Cluster, Lab, Minio, Seaweedfs, check,
                     cold_rounds, compare, report, stream_rounds)

MODES = ('limits', 'warm', 'cold', 'tls', 'stream')
MINIO_ONLY = ('tls', 'stream')
PEERS = {'minio': (Minio, 'ec-4-2'), 'seaweedfs': (Seaweedfs, 'replicated-3')}


def start(lab, peer):
    system, policy = PEERS[peer]
    return {'ringstack': Cluster(lab, policy=policy), peer: system(lab)}


def warm(lab, peer, sizes):
    systems = start(lab, peer)
    for size in sizes:
        compare(systems, size, mode='warm', peer=peer)


def tls(lab, peer, sizes):
    systems = {'ringstack': Cluster(lab, tls=True), peer: Minio(lab, tls=True)}
    for size in sizes:
        compare(systems, size, mode='tls', peer=peer)


def cold(lab, peer, sizes):
    for size, rounds in cold_rounds(start(lab, peer), sizes).items():
        report(rounds, mode='cold', peer=peer, op='get', size=size)


def stream(lab, peer, _):
    for op, rounds in stream_rounds(start(lab, peer)).items():
        report(rounds, 'mb_per_s', mode='stream', peer=peer, op=op, size=STREAM_SIZE)


def version(pattern, *command):
    return re.search(pattern, subprocess.run(command, capture_output=True, text=True).stdout)[1]


def describe_machine():
    model = re.search(r'model name\s*: (.*)', Path('/proc/cpuinfo').read_text())
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2 ** 30
    versions = {'Ringstack': version(r'ringstack (.*)', PROGRAM, '--version'),
                'MinIO': version(r'version (\S+)', MINIO, '--version'),
                'SeaweedFS': version(r'version \S+ (\S+)', WEED, 'version'),
                'Ceph': version(r'version (\S+)', 'ceph-osd', '--version'),
                'fio': version(r'fio-(\S+)', 'fio', '--version')}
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
    def disk(direction):
        job = json.loads(subprocess.check_output(
            ['fio', '--name=limit', f'--directory={lab.top}', f'--rw={direction}', '--bs=256k', '--direct=1',
             '--ioengine=io_uring', '--iodepth=32', '--size=2g', f'--runtime={SECONDS}', '--end_fsync=1',
             '--output-format=json']))['jobs'][0]
        return round(job[direction]['bw_bytes'] / 1e6)

    aes = subprocess.run(['openssl', 'speed', '-mr', '-seconds', '1', '-bytes', '16384', '-evp', 'aes-128-gcm'],
                         capture_output=True, text=True, check=True).stdout
    print(json.dumps({'mode': 'limits', 'machine': describe_machine(),
                      'disk_write_mb_s': disk('write'), 'disk_read_mb_s': disk('read'),
                      'aes_gcm_mb_s': round(float(aes.strip().split(':')[-1]) / 1e6),
                      'loopback_cpu_us': {size: loopback_cpu_us(size) for size in (4096, 1 << 16, 1 << 20, 1 << 24)}}),
          flush=True)


def main():
    def named(words):
        return [word for word in words if word in sys.argv[1:]]
    sizes = [word for word in sys.argv[1:] if word not in (*MODES, *PEERS)] or SIZES
    check(not named(MINIO_ONLY) or 'seaweedfs' not in named(PEERS), 'tls and stream compare with MinIO only')
    for mode in named(MODES) or MODES:
        if mode == 'limits':
            with Lab() as lab:
                limits(lab)
            continue
        for peer in named(PEERS) or PEERS:
            if mode in MINIO_ONLY and peer != 'minio':
                continue
            with Lab() as lab:
                {'warm': warm, 'cold': cold, 'tls': tls, 'stream': stream}[mode](lab, peer, sizes)


main()
