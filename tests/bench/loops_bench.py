#!/usr/bin/env tests/python
"""Event loops and the path between nodes. See docs/performance.md.

    tools/isolate tests/bench/loops_bench.py [spread] [volumes] [control] [gain] [cluster] [previous]

The default is the first three. With `previous`, the previous release takes a turn in those.

  spread   the busiest thread's share of the process's CPU, with eight loops under a mixed HTTPS load
  volumes  the same with 32 volumes under random reads and writes
  control  the latency of a volume's writes beside bulk requests to the network API, in turn with none
  gain     one process with the default number of loops, in turn with one that has a single loop
  cluster  three nodes in turn with one process, for the CPU time of a request"""
import concurrent.futures
import json
import statistics
import subprocess
import sys
import time
from pathlib import Path

from block_load import GAP_S, settle
from counters import cpu_ns
from method import Plan, alternate, run_rows
from object_load import Stores, fresh_rows
from systems import Cluster, Lab, OneProcess, check, releases
from tables import ADDED_MS_GOAL
from testkit import cinder, neutron
from verdict import added_interval, interval, quantile_ms, ratios

SHARE_MAX, TURN_S = 0.25, 1
PLAN = Plan(most=30)   # Bounds the disk space that overwritten objects take.


def thread_times(pid):
    return {task.name: ((task / 'comm').read_text().strip(), int((task / 'schedstat').read_text().split()[0]))
            for task in Path(f'/proc/{pid}/task').iterdir()}


def run_loads(commands):
    """Runs the commands at once, and returns their results."""
    loads = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for command in commands]
    outputs = [load.communicate()[0] for load in loads]
    check(all(load.returncode == 0 for load in loads), outputs)
    return [json.loads(out[out.index('{'):]) for out in outputs]


def shares_row(title, mode, systems, commands, summarize):
    """summarize() makes a sample of the commands' results. The shares are this release's, over all rounds."""
    def turn(name, _, meter):
        settle(GAP_S)
        return {mode: meter(systems[name].pids(), lambda: summarize(run_loads(commands[name])))}

    pid = systems['ringstack'].pids()[0]
    before, began = thread_times(pid), cpu_ns([pid])
    row = alternate(systems, turn, PLAN)[mode]
    total = cpu_ns([pid]) - began
    shares = sorted(((ns - before.get(tid, (name, 0))[1]) / total, name)
                    for tid, (name, ns) in thread_times(pid).items())[::-1]
    busiest = [[name, round(share, 3)] for share, name in shares[:9]]
    yield row.line(title, mode=mode, busiest=busiest)
    check(shares[0][0] <= SHARE_MAX, f'a thread has more than {SHARE_MAX:.0%}')


def spread(lab, programs):
    systems = {name: OneProcess(lab.enter_context(Lab()), '--loops', '8', tls=True, program=program)
               for name, program in programs.items()}
    commands = {name: [system.command('--op=mixed', '--objects=32', f'--size={size}', f'--prefix={size}-',
                                      f'--secs={TURN_S}') for size in ('4k', '64k', '1m')]
                for name, system in systems.items()}
    # In a sum of the rates, the smallest size would hide the others.
    yield from shares_row('objects on eight loops', 'spread', systems, commands, lambda done: {
        'rate': statistics.geometric_mean(r['ops_per_s'] for r in done), 'ops': sum(r['ops'] for r in done)})


def fio(cloud, count, *options):
    """The command for 4 KiB requests to so many new volumes."""
    api = cinder.Api(cloud)
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': {'volumes': -1}})
    command = ['fio', '--ioengine=nbd', '--thread', '--size=64m', '--bs=4k', '--time_based', '--output-format=json+',
               f'--runtime={TURN_S}', *options]
    for number in range(count):
        command += [f'--name={number}', f'--uri=nbd+unix:///{api.volume()["id"]}?socket={cloud.data}/nbd.sock']
    return command


def volumes(lab, programs):
    systems = {name: OneProcess(lab, '--loops', '8', program=program) for name, program in programs.items()}
    commands = {name: [fio(system.cloud, 32, '--rw=randrw', '--iodepth=4')] for name, system in systems.items()}
    yield from shares_row('32 volumes on eight loops', 'volumes', systems, commands, lambda done: {
        figure: sum(job[way][field] for job in done[0]['jobs'] for way in ('read', 'write'))
        for figure, field in (('rate', 'iops'), ('ops', 'total_ios'))})


def write_latency(command, beside):
    """'beside' is called again and again meanwhile. 'bins' counts the writes by their time in ns."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(run_loads, [command])
        while not load.done():
            beside()
    done = load.result()[0]['jobs'][0]['write']['clat_ns']
    return {'rate': 1e9 / done['mean'], 'ops': done['N'], 'bins': done['bins']}


def latencies_ms(row):
    mean = statistics.fmean([1000 / rate for rate in row.values('rate')], row.values('ops'))
    return {'mean': mean, 'p99': quantile_ms(row.values('bins'), 0.99), 'p99.9': quantile_ms(row.values('bins'), 0.999)}


def latency_turn(system):
    """Returns a function that measures the writes alone, and then beside bulk requests."""
    command, api = fio(system.cloud, 1, '--rw=randwrite'), neutron.Api(system.cloud)
    api.ok(200, 'PUT', f'/v2.0/quotas/{api.project}', {'quota': {'network': -1}})

    def bulk():
        api.ok(201, 'POST', '/v2.0/networks', {'networks': [{'name': f'bulk-{n}'} for n in range(1000)]})
        time.sleep(0.3)

    def turn(meter):
        settle(GAP_S)
        return {how: meter(system.pids(), lambda: write_latency(command, beside))
                for how, beside in (('alone', lambda: time.sleep(0.1)), ('beside bulk requests', bulk))}
    return turn


def control(lab, programs):
    measured, added = {}, {}
    for loops, options in ('default', []), ('single', ['--loops', '1']):
        turn = {name: latency_turn(OneProcess(lab, *options, program=program)) for name, program in programs.items()}
        by_load = alternate(turn, lambda name, _, meter: turn[name](meter), PLAN)
        alone, beside = map(latencies_ms, by_load.values())
        measured[loops] = {figure: [round(alone[figure], 2), round(beside[figure], 2)] for figure in alone}
        added[loops] = added_interval(*(row.values('bins') for row in by_load.values()), 0.999)
        for how, row in by_load.items():
            yield row.line(f'volume writes {how}, loops: {loops}')
    yield {'mode': 'control', 'ms_alone_and_beside': measured, 'added_ms_interval': added}
    least, most = added['default']
    check(least < ADDED_MS_GOAL, f'the control plane adds {least:.1f} to {most:.1f} ms to the p99.9 of writes')


def compare(mode, ours, other, sizes):
    with Stores({'ringstack': ours, 'other': other}) as stores:
        for size in sizes:
            for line in fresh_rows(stores, size, drop=False):
                yield {**line, 'mode': mode, 'ratio_and_interval': interval(ratios(line['rounds'], 'other'))}


COMPARED = {'spread': spread, 'volumes': volumes, 'control': control}
OTHERS = {'gain': (OneProcess, lambda lab: OneProcess(lab, '--loops', '1'), ['4k', '1m']),
          'cluster': (Cluster, OneProcess, ['1m'])}


def rows(modes, programs):
    for mode in modes:
        with Lab() as lab:
            if mode in COMPARED:
                yield from COMPARED[mode](lab, programs)
            else:
                yield from compare(mode, *OTHERS[mode])


def main():
    words = sys.argv[1:]
    if set(words) - {*COMPARED, *OTHERS, 'previous'}:
        sys.exit(__doc__)
    modes = [word for word in words if word != 'previous'] or COMPARED
    sys.exit(run_rows(rows(modes, releases(words)), 'previous' in words))


main()
