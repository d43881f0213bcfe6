#!/usr/bin/env tests/python
"""Event loops and the path between nodes. See docs/performance.md.

    tools/isolate tests/bench/loops_bench.py [spread] [volumes] [control] [gain] [cluster] [previous]

The default is the first three. With `previous`, the previous release takes a turn in those, as in previous_bench.py.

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

from block_load import settle
from rounds import rates, run_rows
from systems import ROUNDS, SECONDS, Cluster, Lab, OneProcess, check, compare, releases, turns
from testkit import cinder, neutron

SHARE_MAX, ADDED_MS_MAX = 0.25, 5


def thread_times(pid):
    return {task.name: ((task / 'comm').read_text().strip(), int((task / 'schedstat').read_text().split()[0]))
            for task in Path(f'/proc/{pid}/task').iterdir()}


def process_time(pid):
    """In ns, threads that have ended included."""
    fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    return (int(fields[11]) + int(fields[12])) * 10 ** 9 // os.sysconf('SC_CLK_TCK')


def run_loads(commands):
    """Runs the commands at once, and returns their results."""
    settle()
    loads = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for command in commands]
    outputs = [load.communicate()[0] for load in loads]
    check(all(load.returncode == 0 for load in loads), outputs)
    return [json.loads(out[out.index('{'):]) for out in outputs]


def report_shares(mode, systems, commands):
    """Returns the rounds. The shares are those of this release, over all rounds."""
    pid = systems['ringstack'].pids()[0]
    before, began = thread_times(pid), process_time(pid)
    rounds = [turns(systems, number, lambda name: run_loads(commands[name])) for number in range(ROUNDS)]
    total = process_time(pid) - began
    shares = sorted(((ns - before.get(tid, (name, 0))[1]) / total, name)
                    for tid, (name, ns) in thread_times(pid).items())[::-1]
    busiest = [[name, round(share, 3)] for share, name in shares[:9]]
    print(json.dumps({'mode': mode, 'busiest': busiest}), flush=True)
    check(shares[0][0] <= SHARE_MAX, f'a thread has more than {SHARE_MAX:.0%}')
    return rounds


def spread(lab, programs):
    systems = {name: OneProcess(lab.enter_context(Lab()), '--loops', '8', tls=True, program=program)
               for name, program in programs.items()}
    commands = {name: [system.command('--op=mixed', '--objects=200', f'--size={size}', f'--prefix={size}-',
                                      f'--secs={3 * int(SECONDS)}') for size in ('4k', '64k', '1m')]
                for name, system in systems.items()}
    rounds = report_shares('spread', systems, commands)
    # In a sum of the rates, the smallest size would hide the others.
    yield 'objects on eight loops', rates(rounds, lambda done: statistics.geometric_mean(r['ops_per_s'] for r in done))


def fio(cloud, count, *options):
    """The command for 4 KiB requests to so many new volumes."""
    api = cinder.Api(cloud)
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes': -1}})
    command = ['fio', '--ioengine=nbd', '--thread', '--size=64m', '--bs=4k', '--time_based', '--output-format=json',
               f'--runtime={3 * int(SECONDS)}', *options]
    for number in range(count):
        command += [f'--name={number}', f'--uri=nbd+unix:///{api.volume()["id"]}?socket={cloud.data}/nbd.sock']
    return command


def volumes(lab, programs):
    systems = {name: OneProcess(lab, '--loops', '8', program=program) for name, program in programs.items()}
    commands = {name: [fio(system.cloud, 32, '--rw=randrw', '--iodepth=4')] for name, system in systems.items()}
    rounds = report_shares('volumes', systems, commands)
    yield '32 volumes on eight loops', rates(
        rounds, lambda done: sum(job['read']['iops'] + job['write']['iops'] for job in done[0]['jobs']))


def write_latency(command, beside):
    """In ms. 'beside' is called again and again meanwhile."""
    settle()
    load = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    while load.poll() is None:
        beside()
    out = load.stdout.read()
    check(load.returncode == 0, out)
    done = json.loads(out[out.index('{'):])['jobs'][0]['write']['clat_ns']
    return {'mean': done['mean'] / 1e6, 'p99': done['percentile']['99.000000'] / 1e6,
            'p99.9': done['percentile']['99.900000'] / 1e6}


def latency_turn(cloud):
    """Returns a function that measures the writes alone, and then beside bulk requests."""
    command, api = fio(cloud, 1, '--rw=randwrite'), neutron.Api(cloud)
    api.ok(200, 'PUT', f'/v2.0/quotas/{api.project}', {'quota': {'network': -1}})

    def bulk():
        api.ok(201, 'POST', '/v2.0/networks', {'networks': [{'name': f'bulk-{n}'} for n in range(1000)]})
        time.sleep(0.3)
    return lambda: (write_latency(command, lambda: time.sleep(0.1)), write_latency(command, bulk))


def control(lab, programs):
    medians = {}
    for loops, options in ('default', []), ('single', ['--loops', '1']):
        turn = {name: latency_turn(OneProcess(lab, *options, program=program).cloud)
                for name, program in programs.items()}
        rounds = [turns(turn, number, lambda name: turn[name]()) for number in range(ROUNDS)]
        ours = [r['ringstack'] for r in rounds]
        medians[loops] = {figure: [round(statistics.median(r[loaded][figure] for r in ours), 2) for loaded in (0, 1)]
                          for figure in ours[0][0]}
        for loaded, how in enumerate(('alone', 'beside bulk requests')):
            yield f'volume writes {how}, loops: {loops}', rates(rounds, lambda r: 1000 / r[loaded]['mean'])
    print(json.dumps({'mode': 'control', 'ms_alone_and_beside': medians}), flush=True)
    alone, beside = medians['default']['p99.9']
    check(beside - alone < ADDED_MS_MAX, f'the control plane adds {ADDED_MS_MAX} ms or more to a write')


def gain(lab):
    systems = {'several': OneProcess(lab), 'single': OneProcess(lab, '--loops', '1')}
    for size in '4k', '1m':
        compare(systems, size, mode='gain')


def cluster(lab):
    compare({'cluster': Cluster(lab), 'process': OneProcess(lab)}, '1m', mode='cluster')


COMPARED = {'spread': spread, 'volumes': volumes, 'control': control}
OTHERS = {'gain': gain, 'cluster': cluster}


def rows(modes, programs):
    for mode in modes:
        with Lab() as lab:
            if mode in COMPARED:
                yield from COMPARED[mode](lab, programs)
            else:
                OTHERS[mode](lab)


def main():
    words = sys.argv[1:]
    if set(words) - {*COMPARED, *OTHERS, 'previous'}:
        sys.exit(__doc__)
    modes = [word for word in words if word != 'previous'] or COMPARED
    sys.exit(run_rows(rows(modes, releases(words)), 'previous' in words))


main()
