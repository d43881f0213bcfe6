#!/usr/bin/env tests/python
"""Writes the tables of docs/performance.md and the README's chart from the results of one `make bench`.

    tests/bench/report.py RESULTS_DIRECTORY

Each table replaces what stands between <!-- bench:NAME --> and <!-- /bench -->. The page gets the figures.
The tables that have goals are also printed, with whether each goal is met."""
import json
import re
import statistics
import sys
from pathlib import Path

from chart import draw
from testkit.cloud import TOP, check

PAGE, CHART = Path(TOP, 'docs/performance.md'), Path(TOP, 'docs/pictures/performance.svg')
SIZES = {'4k': ('4 KiB', 4096), '64k': ('64 KiB', 1 << 16), '1m': ('1 MiB', 1 << 20), '16m': ('16 MiB', 1 << 24)}
PEERS = {'minio': ('MinIO', 1.5), 'seaweedfs': ('SeaweedFS', 3)}   # With the bytes written per byte stored.
# Multiples of the peer's rate, by size. None: a share of the disk's.
GOALS = {'minio': {'put': (25, 9, None, None), 'get': (40, 8, 3, 1.1)},
         'seaweedfs': {'put': (8, 4, None, None), 'get': (13, 5, 1.5, 1.5)}}
DISK_SHARE_GOAL, RESTART_RATIO_GOAL = 0.9, 1.5
BLOCK_CASES = {('randwrite', '4k', 1): 'Durable 4 KiB writes, QD 1', ('randread', '4k', 1): '4 KiB reads, QD 1',
               ('randwrite', '4k', 32): '4 KiB writes, QD 32', ('randread', '4k', 32): '4 KiB reads, QD 32',
               ('write', '1m', 8): 'Sequential 1 MiB writes, QD 8', ('read', '1m', 8): 'Sequential 1 MiB reads, QD 8'}


def number(value):
    return f'{value:,.0f}' if value >= 10 else f'{value:#.2g}'.rstrip('.')


def table(head, rows):
    return ''.join('| ' + ' | '.join(row) + ' |\n' for row in [head, ['---'] * len(head), *rows])


def without_goals(text):
    rows = [[cell.strip() for cell in line.split('|')[1:-1]] for line in text.splitlines()]
    kept = [i for i, name in enumerate(rows[0]) if name != 'Goal']
    head, _, *body = ([row[i] for i in kept] for row in rows)
    return table(head, body)


def judged(goal, met):
    return f'{goal}, {"met" if met else "**missed**"}'


class Results:
    def __init__(self, directory):
        self.lines = {name: [json.loads(line) for line in Path(directory, name + '.jsonl').read_text().splitlines()]
                      for name in ('peers', 'block', 'loops', 'cold')}

    def one(self, name, **labels):
        found = [line for line in self.lines[name] if labels.items() <= line.items()]
        check(len(found) == 1, f'{name}.jsonl has {len(found)} lines with {labels}')
        return found[0]

    def block(self, case, over, target='ringstack'):
        """One target's rate over that of another, as the median of the rounds."""
        return statistics.median(r[target] / r[over] for r in self.one('block', case=list(case))['rounds'])


def machine_table(results):
    limits = results.one('peers', mode='limits')
    loopback = ', '.join(f'{number(limits["loopback_cpu_us"][str(size)])} µs for {name}'
                         for name, size in SIZES.values())
    return table(['Part', 'Of this run'], [
        *limits['machine'].items(),
        ('Disk, direct I/O', f'Writes {limits["disk_write_mb_s"]:,} MB/s, reads {limits["disk_read_mb_s"]:,} MB/s'),
        ('AES-128-GCM on one core', f'{limits["aes_gcm_mb_s"]:,} MB/s'),
        ('CPU of both ends for a TCP request and reply on the loopback', loopback)])


def object_goal(results, peer, line):
    goal = GOALS[peer][line['op']][list(SIZES).index(line['size'])]
    if goal:
        return judged(goal, line['ratio'] >= goal)
    written_mb_s = line['ringstack']['ops_per_s'] * SIZES[line['size']][1] * PEERS[peer][1] / 1e6
    share = written_mb_s / results.one('peers', mode='limits')['disk_write_mb_s']
    return judged(f'{DISK_SHARE_GOAL:.0%} of the disk', share >= DISK_SHARE_GOAL) + f' ({share:.0%})'


def object_cells(peer, line, rate='ops_per_s'):
    sides = line['ringstack'], line[peer]
    size = '5 GiB' if line['size'] == '5g' else SIZES[line['size']][0]
    return [f'{line["op"].upper()} {size}', *(number(side[rate]) for side in sides),
            f'{number(line["ratio"])} ({number(line["ratios"][0])} to {number(line["ratios"][-1])})',
            ', '.join(number(side['server_cpu_us_per_op'] / 1000) for side in sides)]


def object_table(results, peer):
    lines = [results.one('peers', mode='warm', peer=peer, op=op, size=size) for op in ('put', 'get') for size in SIZES]
    return table(['Request', 'Ringstack', PEERS[peer][0], 'Multiple (range)', 'CPU ms of each', 'Goal'],
                 [[*object_cells(peer, line), object_goal(results, peer, line)] for line in lines])


def cold_table(results):
    return table(['Peer', 'Request', 'Ringstack', 'The peer', 'Multiple (range)', 'CPU ms of each'],
                 [[name, *object_cells(peer, results.one('peers', mode='cold', peer=peer, size=size))]
                  for peer, (name, _) in PEERS.items() for size in SIZES])


def minio_table(results, mode, sizes, rate):
    return table(['Request', 'Ringstack', 'MinIO', 'Multiple (range)', 'CPU ms of each'],
                 [object_cells('minio', results.one('peers', mode=mode, op=op, size=size), rate)
                  for op in ('put', 'get') for size in sizes])


def block_table(results):
    def rates(case):
        rounds = results.one('block', case=list(case))['rounds']
        return [number(statistics.median(r[name] for r in rounds)) for name in ('ringstack', 'ceph', 'disk')]
    return table(['Requests', 'Ringstack', 'Ceph RBD', 'The disk', 'Multiple of Ceph'],
                 [[name, *rates(case), number(results.block(case, 'ceph'))] for case, name in BLOCK_CASES.items()])


def block_goal_table(results):
    def latency(pattern, target):
        return 1 / results.block((pattern, '4k', 1), 'disk', target)

    def share(target):
        return 3 * results.block(('write', '1m', 8), 'disk', target)

    write, read, fill = latency('randwrite', 'ringstack'), latency('randread', 'ringstack'), share('ringstack')
    return table(['Measurement', 'Ringstack', 'Goal', 'One file behind qemu-nbd', 'Three files at once'], [
        ["Latency of a durable 4 KiB write, as a multiple of the disk's", number(write), judged(3, write <= 3),
         number(latency('randwrite', 'nbd')), number(latency('randwrite', 'three'))],
        ["Latency of a 4 KiB read, as a multiple of the disk's", number(read), judged(2.5, read <= 2.5),
         number(latency('randread', 'nbd')), ''],
        ["Sequential writes, as a share of a third of the disk's rate", f'{fill:.0%}', judged('85%', fill >= .85), '',
         f'{share("three"):.0%}']])


def spread_table(results):
    loads = {'spread': 'HTTPS requests for objects of 4 KiB to 1 MiB',
             'volumes': '32 volumes under random 4 KiB reads and writes'}
    shares = {name: results.one('loops', mode=mode)['busiest'][0][1] for mode, name in loads.items()}
    return table(['Load on eight loops', "The busiest thread's share of the CPU time", 'Goal'],
                 [[name, f'{share:.0%}', judged('25%', share <= .25)] for name, share in shares.items()])


def control_table(results):
    measured = results.one('loops', mode='control')['ms_alone_and_beside']
    return table(['Write latency in ms, alone and beside', 'Mean', 'p99', 'p99.9'],
                 [[name, *(', '.join(map(number, pair)) for pair in measured[key].values())]
                  for key, name in (('default', 'Default loops'), ('single', 'One loop'))])


def restart_table(results):
    fills = [line for line in results.lines['cold'] if line['case'] == 'fill']
    rows = [['Bytes written to disk per byte stored', *(number(fill['write_amplification']) for fill in fills), '', '']]
    for page_cache in 'kept', 'dropped':
        line = results.one('cold', case='get', page_cache=page_cache)
        rows.append([f'CPU ms per GET, page cache {page_cache}', *(number(us / 1000) for us in line['cpu_us']),
                     f'{line["ratio"]:.2f}', judged(RESTART_RATIO_GOAL, line['ratio'] <= RESTART_RATIO_GOAL)])
    return table(['Measurement', *(f'{fill["objects"]:,} objects' for fill in fills), 'Ratio', 'Goal'], rows)


def listing_table(results):
    pages = 'page_ahead_ms', 'page_across_ms', 'page_behind_ms'
    return table(['Objects deleted', 'First page, ms', 'Page across the range, ms', 'Last page, ms'],
                 [[f'{line["deleted"]:,}', *(number(line[page]) for page in pages)]
                  for line in results.lines['cold'] if line['case'] == 'list'])


def chart_groups(results):
    def bars(peer):
        kinds = ('PUT', 'warm', 'put'), ('GET', 'warm', 'get'), ('Cold GET', 'cold', 'get')
        return [(f'{kind} {name}', results.one('peers', mode=mode, peer=peer, op=op, size=size)['ratio'])
                for kind, mode, op in kinds for size, (name, _) in SIZES.items()]
    return {'MinIO, 4+2 erasure coding': bars('minio'), 'SeaweedFS, three copies': bars('seaweedfs'),
            'Ceph RBD, three copies': [(name, results.block(case, 'ceph')) for case, name in BLOCK_CASES.items()]}


def main():
    results = Results(sys.argv[1])
    tables = {'machine': machine_table(results), **{peer: object_table(results, peer) for peer in PEERS},
              'tls': minio_table(results, 'tls', SIZES, 'ops_per_s'),
              'stream': minio_table(results, 'stream', ['5g'], 'mb_per_s'),
              'cold': cold_table(results), 'block': block_table(results), 'block-goals': block_goal_table(results),
              'spread': spread_table(results), 'control': control_table(results), 'restart': restart_table(results),
              'listing': listing_table(results)}
    chart = draw("Ringstack's rate as a multiple of its peers', on three nodes", chart_groups(results), number)
    print(*(f'{name}\n{text}' for name, text in tables.items() if '| Goal |' in text), sep='\n')
    tables = {name: without_goals(text) for name, text in tables.items()}
    page = re.sub(r'(<!-- bench:(\S+) -->\n).*?(<!-- /bench -->)', lambda m: f'{m[1]}\n{tables.pop(m[2])}\n{m[3]}',
                  PAGE.read_text(), flags=re.S)
    check(not tables, f'{PAGE} has no place for {list(tables)}')
    PAGE.write_text(page)
    CHART.write_text(chart)


main()
