#!/usr/bin/env tests/python
"""Event loops and the path between nodes. See docs/performance.md.

    tools/isolate tests/bench/loops_bench.py [spread] [volumes] [control] [gain] [cluster]   (default: the first three)

  T        in the environment: seconds per measurement (3)
  spread   the busiest thread's share of the process's CPU, with eight loops under a mixed HTTPS load
  volumes  the same with 32 volumes under random reads and writes
  control  the latency of a volume's writes beside bulk requests to the network API, in turn with none
  gain     one process with the default number of loops, in turn with one that has a single loop
  cluster  three nodes in turn with one process, for the CPU time of a request"""
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

from systems import SECONDS, Cluster, Lab, OneProcess, check, compare
from testkit import cinder, neutron

SHARE_MAX, ADDED_MS_MAX = 0.25, 5


def thread_times(pid):
    return {task.name: ((task / 'comm').read_text().strip(), int((task / 'schedstat').read_text().split()[0]))
            for task in Path(f'/proc/{pid}/task').iterdir()}


def process_time(pid):
    """In ns, threads that have ended included."""
    fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    return (int(fields[11]) + int(fields[12])) * 10 ** 9 // os.sysconf('SC_CLK_TCK')


def report_shares(mode, pid, commands):
    before, began = thread_times(pid), process_time(pid)
    loads = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for command in commands]
    check([load.wait() for load in loads] == [0] * len(loads), 'the load ran without errors')
    total = process_time(pid) - began
    shares = sorted(((ns - before.get(tid, (name, 0))[1]) / total, name)
                    for tid, (name, ns) in thread_times(pid).items())[::-1]
    busiest = [[name, round(share, 3)] for share, name in shares[:9]]
    print(json.dumps({'mode': mode, 'busiest': busiest}), flush=True)
    check(shares[0][0] <= SHARE_MAX, f'a thread has more than {SHARE_MAX:.0%}')


def spread(lab):
    system = OneProcess(lab, '--loops', '8', tls=True)
    report_shares('spread', system.pids()[0],
                  [system.command('--op=mixed', '--objects=200', f'--size={size}', f'--prefix={size}-',
                                  f'--secs={3 * int(SECONDS)}') for size in ('4k', '64k', '1m')])


def fio(cloud, count, *options):
    """The command for 4 KiB requests to so many new volumes."""
    api = cinder.Api(cloud)
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes': -1}})
    command = ['fio', '--ioengine=nbd', '--thread', '--size=64m', '--bs=4k', '--time_based', '--output-format=json',
               f'--runtime={3 * int(SECONDS)}', *options]
    for number in range(count):
        command += [f'--name={number}', f'--uri=nbd+unix:///{api.volume()["id"]}?socket={cloud.data}/nbd.sock']
    return command


def volumes(lab):
    system = OneProcess(lab, '--loops', '8')
    report_shares('volumes', system.pids()[0], [fio(system.cloud, 32, '--rw=randrw', '--iodepth=4')])


def write_latency(command, beside):
    """In ms. 'beside' is called again and again meanwhile."""
    load = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    while load.poll() is None:
        beside()
    out = load.stdout.read()
    check(load.returncode == 0, out)
    done = json.loads(out[out.index('{'):])['jobs'][0]['write']['clat_ns']
    return {'mean': done['mean'] / 1e6, 'p99': done['percentile']['99.000000'] / 1e6,
            'p99.9': done['percentile']['99.900000'] / 1e6}


def added_latency(cloud):
    command, api = fio(cloud, 1, '--rw=randwrite'), neutron.Api(cloud)
    api.ok(200, 'PUT', f'/v2.0/quotas/{api.project}', {'quota': {'network': -1}})

    def bulk():
        api.ok(201, 'POST', '/v2.0/networks', {'networks': [{'name': f'bulk-{n}'} for n in range(1000)]})
        time.sleep(0.3)
    rounds = [(write_latency(command, lambda: time.sleep(0.1)), write_latency(command, bulk)) for _ in range(3)]
    return {name: [round(statistics.median(r[loaded][name] for r in rounds), 2) for loaded in (0, 1)]
            for name in rounds[0][0]}


def control(lab):
    single = added_latency(OneProcess(lab, '--loops', '1').cloud)
    default = added_latency(OneProcess(lab).cloud)
    print(json.dumps({'mode': 'control', 'ms_alone_and_beside': {'default': default, 'single': single}}), flush=True)
    alone, beside = default['p99.9']
    check(beside - alone < ADDED_MS_MAX, f'the control plane adds {ADDED_MS_MAX} ms or more to a write')


def gain(lab):
    systems = {'several': OneProcess(lab), 'single': OneProcess(lab, '--loops', '1')}
    for size in '4k', '1m':
        compare(systems, size, mode='gain')


def cluster(lab):
    compare({'cluster': Cluster(lab), 'process': OneProcess(lab)}, '1m', mode='cluster')


def main():
    modes = {'spread': spread, 'volumes': volumes, 'control': control, 'gain': gain, 'cluster': cluster}
    for mode in sys.argv[1:] or ('spread', 'volumes', 'control'):
        with Lab() as lab:
            modes[mode](lab)


main()
