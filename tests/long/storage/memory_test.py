#!/usr/bin/env tests/python
"""A process with 2,000 connections and 100 busy volumes stays within its memory budget.

MEMORY: the budget in MiB (1024). SECONDS_EACH: of each kind of load (20). STALLED: clients that stall (2000)."""
import contextlib
import json
import os
import re
import resource
import socket
import subprocess
import time
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import PASSWORD, PROGRAM, Cloud, Report, check, until

MEMORY, SECONDS = int(os.environ.get('MEMORY', '1024')), os.environ.get('SECONDS_EACH', '20')
CONNECTIONS, VOLUMES = 2000, 100
STALLED = int(os.environ.get('STALLED', '2000'))
# Operation, size and number of objects; then fio's options for each volume.
LOADS = [('mixed', '4k', 20000, ['--rw=randrw', '--bs=4k', '--iodepth=8']),
         ('mixed', '1m', 200, ['--rw=write', '--bs=64k', '--iodepth=8']),
         ('mixed', '16m', 20, ['--rw=rw', '--bs=1m', '--iodepth=4'])]


def peak_mib(cloud):
    status = Path(f'/proc/{cloud.process.process.pid}/status').read_text()
    return int(re.search(r'VmHWM:\s*(\d+)', status)[1]) // 1024


def start_objects(cloud, op, size, objects):
    return subprocess.Popen([PROGRAM, 'bench', '--json', f'--auth-url=http://127.0.0.1:{cloud.base + 1}/auth/v1.0',
                             '--user=admin:admin', f'--key={PASSWORD}', f'--container=c{size}', f'--op={op}',
                             f'--size={size}', f'--objects={objects}', f'--concurrency={CONNECTIONS}',
                             f'--secs={SECONDS}'], stdout=subprocess.PIPE, text=True)


def start_volumes(cloud, volumes, options):
    jobs = [option for volume in volumes
            for option in (f'--name={volume}', f'--uri=nbd+unix:///{volume}?socket={cloud.data}/nbd.sock')]
    return subprocess.Popen(['fio', '--output-format=json', '--ioengine=nbd', '--thread', '--size=64m', '--time_based',
                             f'--runtime={SECONDS}', *options, *jobs], stdout=subprocess.PIPE, text=True)


def run_load(cloud, volumes, op, size, objects, options):
    with start_objects(cloud, op, size, objects) as bench, start_volumes(cloud, volumes, options) as fio:
        output = fio.communicate()[0]
        result = json.loads(bench.communicate()[0])
    jobs = json.loads(output[output.index('{'):])['jobs']
    print(f'# peak {peak_mib(cloud)} of {MEMORY} MiB; {result["ops"]} object requests, {result["errors"]} refused;',
          sum(job['write']['io_bytes'] for job in jobs) >> 20, 'MiB written to volumes')
    check(len(jobs) == VOLUMES and all(job['error'] == 0 and job['write']['total_ios'] for job in jobs), 'fio failed')
    check(result['ops'] > result['errors'], result)
    check(peak_mib(cloud) <= MEMORY, f'{peak_mib(cloud)} MiB')


def stall(cloud):
    """Half of the clients stop reading a large object, and half stop sending one."""
    client, size = cloud.client(), 64 << 20
    check(client.call('PUT', '/stalled')[0] == 201 and client.call('PUT', '/stalled/o', bytes(size))[0] == 201, 'PUT')
    with contextlib.ExitStack() as stack:
        for i in range(STALLED):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.connect(('127.0.0.1', cloud.base + 1))
            line, length = (f'PUT {client.path}/stalled/{i}', size) if i % 2 else (f'GET {client.path}/stalled/o', 0)
            head = f'{line} HTTP/1.1\r\nHost: h\r\nX-Auth-Token: {client.token}\r\nContent-Length: {length}\r\n\r\n'
            with contextlib.suppress(ConnectionError):   # Refused.
                connection.sendall(head.encode() + bytes(min(length, 3 << 19)))
        time.sleep(2)
        check(client.call('PUT', '/stalled/small', b'small')[0] == 201, 'small requests are served')
    until('large ones are served again', lambda: client.call('GET', '/stalled/o')[2] == bytes(size))
    print(f'# peak {peak_mib(cloud)} of {MEMORY} MiB')
    check(peak_mib(cloud) <= MEMORY, f'{peak_mib(cloud)} MiB')


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    report = Report()
    with Cloud('--no-compute', '--no-access-log', f'--memory={MEMORY}') as cloud:
        api = Api(cloud)
        api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes': -1}})
        volumes = [api.volume(size=1)['id'] for _ in range(VOLUMES)]
        for load in LOADS:
            with report.test(f'objects of {load[1]}, volumes with {" ".join(load[3])}'):
                run_load(cloud, volumes, *load)
        with report.test(f'{STALLED} large transfers that stall'):
            stall(cloud)
    report.exit()


main()
