"""The tables of docs/performance.md and their goals, from the JSON lines of the benchmarks."""
import json
import re
import statistics
from pathlib import Path

from testkit.cloud import TOP, check
from verdict import MEASURES, describe, interval, ratio_text, ratios

PAGE = Path(TOP, 'docs/performance.md')
SIZES = {'4k': ('4 KiB', 4096), '64k': ('64 KiB', 1 << 16), '1m': ('1 MiB', 1 << 20), '16m': ('16 MiB', 1 << 24)}
POLICIES = {'ec-4-2': 1.5, 'replicated-3': 3}   # Bytes written per byte stored.
PEERS = {'minio': ('MinIO', 'ec-4-2'), 'seaweedfs': ('SeaweedFS', 'replicated-3')}
UNITS = {'k': ('KiB', 1 << 10), 'm': ('MiB', 1 << 20), 'g': ('GiB', 1 << 30)}
COSTS = {'ios': ('Drive I/Os', 1), 'seeks': ('Seeks', 1), 'syscalls': ('System calls', 1), 'cpu_us': ('CPU ms', 1000)}
DETAILS = [*(title for title, _ in COSTS.values()), 'Against the previous release']
# Multiples of the peer's rate, by size. None: see disk_share_table().
GOALS = {'minio': {'put': (25, 9, None, None), 'get': (40, 8, 3, 1.1)},
         'seaweedfs': {'put': (8, 4, None, None), 'get': (13, 5, 1.5, 1.5)}}
DISK_SHARE_GOAL, RESTART_RATIO_GOAL, COLD_GOAL = 0.9, 1.3, 1.2
LARGE_GET_GOAL = 1.5   # Of MinIO's rate, for a cold GET of 16 MiB.
STREAM_GOALS = {'put': 1.5, 'get': 1.5, 'copy': 3}
ADDED_MS_GOAL = 5   # By the control plane, to the p99.9 of writes.
NBD_TIME_GOALS = {('randwrite', '4k', 1): 1.7, ('randread', '4k', 1): 1.2}   # Multiples of qemu-nbd's.
FAULTS = ('power-off', 'freeze', 'isolation')
# By part and field: the row, and the goal in seconds.
PAUSES = {('pause', 'control_s'): ('Pause of control-plane writes', 3),
          ('pause', 'objects_s'): ('Pause of object writes', 1), ('pause', 'volumes_s'): ('Pause of volume writes', 1),
          ('pause', 'address_s'): ('Pause of the public address', 5),
          ('pause', 'unready_s'): ('Until the machine reports that it is unready', 5),
          ('evacuation', 'starting_s'): ('Until its server has a new host', 30),
          ('evacuation', 'active_s'): ('Until that server is `ACTIVE`', None)}
RELOAD_GOAL_S = 2
LINK_CASES = {'uploads, bands': '32 uploads, `pfifo_fast`', 'uploads, one queue': '32 uploads, one queue',
              'coded uploads': '10 uploads, `ec-4-2`', 'two projects': '4 and 32 downloads of two projects, `ec-4-2`',
              'slow readers': '2 downloads and 32 slow readers, 250 Mbit/s', 'crowd': '40 downloads, 5 Mbit/s',
              'radio to a client': 'A download by radio', 'radio to nodes': '10 uploads, radio between nodes'}
WORKS = {'uploads': 'Uploads', 'downloads': 'Downloads', 'copy': "A volume's copy", 'backup': 'A backup',
         'scrub': 'A scrub', 'rebuild': 'A rebuild'}
SMALL_REQUESTS = {'write': 'Write', 'read': 'Read', 'get': 'GET'}
MEDIAN_GOAL, P99_GOAL, P99_GOAL_MS, BULK_SHARE_GOAL = 3, 5, 20, 0.7   # The first two are multiples of the idle time.
LAST_RATE_GOAL, CATCH_UP_GOAL_S, SHARDING_P99_GOAL = 0.8, 60, 2
ROWS_PER_NAME_GOAL, ROWS_PER_PAGE_GOAL = 3, 100
COLD_IOS_GOAL = 1.3
ORDERS = ('random', 'ascending')
PROBES = {'put': 'PUT', 'get': 'GET', 'page': 'Page'}
LINK_SHARE_GOAL, SENT_GOAL = 0.8, 1.2
NOT_MEASURED = 'The run on this page did not measure this.\n'
BLOCK_CASES = {('randwrite', '4k', 1): 'Durable 4 KiB writes, QD 1', ('randread', '4k', 1): '4 KiB reads, QD 1',
               ('randwrite', '4k', 32): '4 KiB writes, QD 32', ('randread', '4k', 32): '4 KiB reads, QD 32',
               ('write', '1m', 8): 'Sequential 1 MiB writes, QD 8', ('read', '1m', 8): 'Sequential 1 MiB reads, QD 8'}


def size_bytes(size):
    return int(size[:-1]) * UNITS[size[-1].lower()][1]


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


def with_range(values):
    return f'{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})'


def with_interval(values):
    return '{} ({} to {})'.format(*map(number, interval(values)))


def rate(line, name):
    return statistics.geometric_mean(r[name] for r in line['rounds'])


def multiple(line, over):
    return statistics.geometric_mean(ratios(line['rounds'], over))


def details(line, *others):
    """The cells under DETAILS. Each cost is Ringstack's, and then that of the others."""
    def cost(name, field):
        value = line['costs'][name][field]
        return 'not counted' if value is None else number(value / COSTS[field][1])
    return [*(' / '.join(cost(name, field) for name in ('ringstack', *others)) for field in COSTS),
            describe(line) if 'verdict' in line else 'not compared']


def verdict_table(lines):
    return table(['Row', 'Rounds', *(f'Ratio of {title}' for title in MEASURES.values()), 'Verdict'],
                 [[line['row'], str(line['judged_rounds']), *(ratio_text(line, measure) for measure in MEASURES),
                   line['verdict']] for line in lines if 'verdict' in line])


class Missing(Exception):
    pass


class Results:
    def __init__(self, directory):
        self.directory, self.versions = directory, {}   # By part, of those that tables have used.

    def require_passed(self, part):
        """The lines of a part that has failed can look complete."""
        mark = Path(self.directory, part + '.passed')
        if not mark.exists():
            raise Missing(f'the part {part} has not passed')
        self.versions[part] = mark.read_text().strip()

    def was_run(self, part):
        return Path(self.directory, part + '.jsonl').exists()

    def lines(self, part):
        path = Path(self.directory, part + '.jsonl')
        return [json.loads(line) for line in path.read_text().splitlines() if line[:1] == '{'] if path.exists() else []

    def all(self, part, count, **labels):
        found = self.some(part, **labels)
        if len(found) != count:
            raise Missing(f'{self.directory}/{part}.jsonl has {len(found)} lines with {labels}, not {count}')
        return found

    def one(self, part, **labels):
        return self.all(part, 1, **labels)[0]

    def some(self, part, **labels):
        self.require_passed(part)
        found = [line for line in self.lines(part) if labels.items() <= line.items()]
        if not found:
            raise Missing(f'{self.directory}/{part}.jsonl has no line with {labels}')
        return found


def machine_table(results):
    limits = results.one('limits')
    loopback = ', '.join(f'{number(limits["loopback_cpu_us"][str(size)])} µs for {name}'
                         for name, size in SIZES.values())
    return table(['Part', 'Of this run'], [
        *limits['machine'].items(),
        ('Disk, direct I/O', f'Reads one file at {limits["disk_read_mb_s"]:,} MB/s'),
        ('AES-128-GCM on one core', f'{limits["aes_gcm_mb_s"]:,} MB/s'),
        ('CPU of both ends for a TCP request and reply on the loopback', loopback)])


def object_goal(peer, line):
    goal = GOALS[peer][line['op']][list(SIZES).index(line['size'])]
    return judged(goal, multiple(line, peer) >= goal) if goal else ''


def object_cells(peer, line):
    size = f'{line["size"][:-1]} {UNITS[line["size"][-1].lower()][0]}'
    return [f'{line["op"].upper()} {size}', *(number(rate(line, name)) for name in ('ringstack', peer)),
            with_interval(ratios(line['rounds'], peer)), *details(line, peer)]


def object_table(results, peer):
    lines = [results.one(peer, mode='warm', op=op, size=size) for op in ('put', 'get') for size in SIZES]
    return table(['Request', 'Ringstack', PEERS[peer][0], 'Multiple (interval)', *DETAILS, 'Goal'],
                 [[*object_cells(peer, line), object_goal(peer, line)] for line in lines])


def disk_share_table(results):
    def row(peer, policy, size):
        line, mb = results.one(peer, mode='warm', op='put', size=size), size_bytes(size) * POLICIES[policy] / 1e6
        share = interval([ratio * mb for ratio in ratios(line['rounds'], 'disk')])
        return [f'`{policy}`', f'PUT {SIZES[size][0]}', number(rate(line, 'ringstack') * mb),
                number(rate(line, 'disk')), '{:.0%} ({:.0%} to {:.0%})'.format(*share),
                judged(f'{DISK_SHARE_GOAL:.0%}', share[0] >= DISK_SHARE_GOAL)]
    return table(['Policy', 'Request', 'MB/s written', "fio's MB/s", "Share of fio's rate (interval)", 'Goal'],
                 [row(peer, policy, size) for peer, (_, policy) in PEERS.items() for size in ('1m', '16m')])


def cold_table(results, mode):
    def row(peer, size):
        line = results.one(peer, mode=mode, size=size)
        goal = LARGE_GET_GOAL if (peer, size) == ('minio', '16m') else COLD_GOAL
        return [PEERS[peer][0], *object_cells(peer, line), judged(goal, multiple(line, peer) >= goal)]
    return table(['Peer', 'Request', 'Ringstack', 'The peer', 'Multiple (interval)', *DETAILS, 'Goal'],
                 [row(peer, size) for peer in PEERS for size in SIZES])


def tls_table(results):
    return table(['Request', 'Ringstack', 'MinIO', 'Multiple (interval)', *DETAILS],
                 [object_cells('minio', results.one('tls', op=op, size=size))
                  for op in ('put', 'get') for size in SIZES])


def stream_table(results):
    def row(op, goal):
        line = results.one('stream', op=op)
        return [*object_cells('minio', line), judged(goal, multiple(line, 'minio') >= goal)]
    return table(['Request', 'Ringstack', 'MinIO', 'Multiple (interval)', *DETAILS, 'Goal'],
                 [row(*goal) for goal in STREAM_GOALS.items()])


def hard_disk_table(results):
    def row(line):
        figures = [number(line[name][field]) if name in line else 'not measured'
                   for field in ('seeks', 'mb_per_s') for name in ('ringstack', 'minio')]
        goal = judged(line['goal'], line['ringstack']['seeks'] <= line['goal']) if 'goal' in line else ''
        return [line['work'], line['per'], *figures, goal]
    return table(['Work', 'Seeks per', "Ringstack's seeks", "MinIO's seeks", "Ringstack's MB/s", "MinIO's MB/s",
                  'Goal'], map(row, results.some('hard-disks')))


def block_table(results):
    def row(case):
        line, goal = results.one('block', case=list(case)), NBD_TIME_GOALS.get(case)
        return [*(number(rate(line, name)) for name in ('ringstack', 'ceph', 'nbd', 'disk')),
                with_interval(ratios(line['rounds'], 'ceph')),
                with_interval([1 / ratio for ratio in ratios(line['rounds'], 'nbd')]), *details(line, 'ceph', 'nbd'),
                judged(goal, 1 / multiple(line, 'nbd') <= goal) if goal else '']
    return table(['Requests', 'Ringstack', 'Ceph RBD', 'qemu-nbd', 'The disk', "Multiple of Ceph's rate (interval)",
                  "Multiple of qemu-nbd's time (interval)", *DETAILS, 'Goal'],
                 [[name, *row(case)] for case, name in BLOCK_CASES.items()])


def postgres_table(results):
    def row(line):
        return [str(line['clients']), *(number(rate(line, name)) for name in ('ringstack', 'ceph', 'nbd')),
                *(with_interval(ratios(line['rounds'], over)) for over in ('ceph', 'nbd')),
                *details(line, 'ceph', 'nbd')]
    return table(['Clients', 'Ringstack', 'Ceph RBD', 'A file', "Multiple of Ceph's rate (interval)",
                  "Multiple of the file's rate (interval)", *DETAILS],
                 [row(results.one('block', clients=clients)) for clients in (1, 16)])


def missed_neighbour_goals(idle, line):
    for kind in SMALL_REQUESTS:
        if line['beside'][kind]['median_ms'] > MEDIAN_GOAL * idle[kind]['median_ms']:
            yield f'{kind} median'
        if line['beside'][kind]['p99_ms'] > max(P99_GOAL * idle[kind]['p99_ms'], P99_GOAL_MS):
            yield f'{kind} p99'
    if line['beside']['mb_per_s'] < BULK_SHARE_GOAL * line['alone']['mb_per_s']:
        yield 'bulk rate'


def neighbour_table(results, part):
    idle = results.one(part, work='idle')['beside']

    def latencies(measured):
        return [f'{number(measured[kind]["median_ms"])}, {number(measured[kind]["p99_ms"])}'
                for kind in (*SMALL_REQUESTS, 'file')]

    def row(work):
        line = results.one(part, work=work)
        missed = ', '.join(missed_neighbour_goals(idle, line))
        return [WORKS[work], *latencies(line['beside']), number(line['alone']['mb_per_s']),
                number(line['beside']['mb_per_s']), judged(missed or 'all', not missed)]
    return table(['Beside', *SMALL_REQUESTS.values(), 'Write to a file', 'Bulk MB/s alone', 'Bulk MB/s meanwhile',
                  'Goal'], [['Nothing', *latencies(idle), '', '', ''], *map(row, WORKS)])


def missed_link_goals(line):
    goals = {'rate': line['mbit'] >= 0.9 * line['plain_mbit'], 'wait': line['longest_wait_s'] < 5,
             'median': line['beside']['median_ms'] <= 3 * line['idle']['median_ms'] + 3,
             'p99': line['beside']['p99_ms'] < 40, 'slow drives': not line['slow_drives'],
             'share': line['case'] != 'two projects' or 0.35 <= line['modest_share'] <= 0.65}
    return [name for name, met in goals.items() if not met]


def links_table(results):
    def row(case, title):
        lines = [results.one('links', case=case, loops=loops) for loops in (2, 16)]
        cells = [(f'{line["mbit"] / line["plain_mbit"]:.0%}', number(line['idle']['median_ms']),
                  number(line['beside']['median_ms']), number(line['beside']['p99_ms'])) for line in lines]
        missed = ', '.join(sorted({goal for line in lines for goal in missed_link_goals(line)}))
        return [title, *map(', '.join, zip(*cells)), judged(missed or 'all', not missed)]
    return table(['Load', "Share of plain TCP's rate", 'Idle write, ms', 'Median write, ms', 'p99, ms', 'Goal'],
                 [row(*case) for case in LINK_CASES.items()])


def idle_rebuild_table(results):
    alone = results.one('neighbour-limited', work='rebuild')['alone']
    share = alone['mb_per_s'] * 8e6 / results.one('neighbour-limited', work='idle')['link_bits_per_s']
    return table(['A rebuild on an idle cluster', 'Result', 'Goal'],
                 [["Share of the link's rate", f'{share:.0%}',
                   judged(f'{LINK_SHARE_GOAL:.0%}', share >= LINK_SHARE_GOAL)],
                  ['Bytes on the link per byte needed', f'{alone["sent_ratio"]:.2f}',
                   judged(SENT_GOAL, alone['sent_ratio'] <= SENT_GOAL)]])


def postgres_neighbour_table(results):
    rounds = results.one('neighbour-postgres')['rounds']
    return table(['System', 'Commits alone (range)', 'Beside bulk writes (range)', 'Bulk MiB/s (range)'],
                 [[title, *(with_range([r[name][field] for r in rounds])
                            for field in ('alone', 'beside', 'bulk_mib_per_s'))]
                  for name, title in (('ringstack', 'Ringstack'), ('ceph', 'Ceph RBD'))])


def spread_table(results):
    loads = {'spread': 'HTTPS requests for objects of 4 KiB to 1 MiB',
             'volumes': '32 volumes under random 4 KiB reads and writes'}
    shares = {name: results.one('loops', mode=mode)['busiest'][0][1] for mode, name in loads.items()}
    return table(['Load on eight loops', "The busiest thread's share of the CPU time", 'Goal'],
                 [[name, f'{share:.0%}', judged('25%', share <= .25)] for name, share in shares.items()])


def control_table(results):
    line = results.one('loops', mode='control')
    measured, (least, most) = line['ms_alone_and_beside'], line['added_ms_interval']['default']
    goal = f'{ADDED_MS_GOAL} ms more (is {least:.1f} to {most:.1f})'
    goal = f'{goal}, undecided' if least < ADDED_MS_GOAL <= most else judged(goal, most < ADDED_MS_GOAL)
    return table(['Write latency in ms, alone and beside', 'Mean', 'p99', 'p99.9', 'Goal'],
                 [[name, *(', '.join(map(number, pair)) for pair in measured[key].values()), met]
                  for key, name, met in (('default', 'Default loops', goal), ('single', 'One loop', ''))])


def restart_table(results, part, *page_caches):
    fills = results.all(part, 2, case='fill')
    rows = [['Bytes written to disk per byte stored', *(number(fill['write_amplification']) for fill in fills), '', '']]
    for page_cache in page_caches:
        cpu = [line['cpu_us'] for line in results.all(part, 2, case='get', page_cache=page_cache)]
        step = interval([large / small for small, large in zip(*cpu)])
        rows.append([f'CPU ms per GET, page cache {page_cache}', *(number(statistics.median(us) / 1000) for us in cpu),
                     '{:.2f} ({:.2f} to {:.2f})'.format(*step),
                     judged(RESTART_RATIO_GOAL, step[0] <= RESTART_RATIO_GOAL)])
    ios = [line['costs']['ringstack']['ios'] for line in results.all(part, 2, case='get', page_cache='dropped')]
    rows.append(['Drive I/Os per GET, page cache dropped', *('not counted' if n is None else number(n) for n in ios),
                 '', '' if ios[1] is None else judged(COLD_IOS_GOAL, ios[1] <= COLD_IOS_GOAL)])
    return table(['Measurement', *(f'{fill["objects"]:,} objects' for fill in fills),
                  'Ratio for ten times the objects (interval)', 'Goal'], rows)


def listing_table(results):
    pages = 'page_ahead_ms', 'page_across_ms', 'page_behind_ms'
    return table(['Objects deleted', 'First page, ms', 'Page across the range, ms', 'Last page, ms'],
                 [[f'{line["deleted"]:,}', *(number(line[page]) for page in pages)]
                  for line in results.all('cold', 2, case='list')])


def sharding_p99(line, kind):
    """The cell, and whether its goal is met."""
    without, during = (line.get(f'{kind}_{when}', {}).get('p99_ms') for when in ('without', 'during'))
    text = ', '.join('no request' if ms is None else number(ms) for ms in (without, during))
    return text, None if None in (without, during) else during <= SHARDING_P99_GOAL * without


def merges_table(results):
    cells = {title: sharding_p99(results.one('merges', phase='merges'), kind) for kind, title in PROBES.items()}
    return table(['Request', 'p99 ms without and during merges', 'Goal'],
                 [[title, text, '' if met is None else judged(SHARDING_P99_GOAL, met)]
                  for title, (text, met) in cells.items()])


def bucket_table(results):
    def column(order):
        """By the row's title: the cell, and whether its goal is met."""
        def phase(name, **labels):
            return results.one('bucket-' + order, phase=name, **labels)

        def page(line):
            met = line['rows'] <= ROWS_PER_NAME_GOAL * line['names'] + ROWS_PER_PAGE_GOAL
            return f'{line["rows"]:,}', met

        first, last, splits = phase('fill', tenth=0), phase('fill', tenth=9), phase('splits')
        errors = sum(line.get('errors', 0) for line in results.lines('bucket-' + order))
        deletes = statistics.harmonic_mean(line['per_s'] for line in results.some('bucket-' + order, phase='empty'))
        return {'Objects': (f'{last["objects"]:,}', None),
                'PUTs a second, first tenth': (number(first['per_s']), None),
                'PUTs a second, last tenth': (number(last['per_s']), last['per_s'] >= LAST_RATE_GOAL * first['per_s']),
                'Seconds until the last split ends': (f'{splits["seconds"]:.0f}', splits['seconds'] <= CATCH_UP_GOAL_S),
                'Shards': (str(splits['shards']), None),
                'Names listed a second': (number(phase('list')['per_s']), None),
                'Objects deleted a second': (number(deletes), None),
                **{f'{title}: p99 ms without and during splits': sharding_p99(phase('beside the fill'), kind)
                   for kind, title in PROBES.items()},
                'Rows read to list the last 1,000 objects': page(phase('last page')),
                'Rows read to list the empty bucket': page(phase('empty page')),
                'Failed requests': (str(errors), errors == 0)}

    def goal(cells):
        missed = [order for order, (_, met) in zip(orders, cells) if met is False]
        return judged(', '.join(missed) or 'all', not missed) if any(met is not None for _, met in cells) else ''
    # An order takes hours, so it may be measured alone. Without any, the first column names what is missing.
    orders = [order for order in ORDERS if results.was_run('bucket-' + order)] or ORDERS
    columns = [column(order) for order in orders]
    rows = {title: [cells[title] for cells in columns] for title in columns[0]}
    return table(['Measurement', *(f'{order.capitalize()} names' for order in orders), 'Goal'],
                 [[title, *(text for text, _ in cells), goal(cells)] for title, cells in rows.items()])


def queue_table(results):
    return table(['Objects deleted before', 'Ringstack', 'MinIO', 'Multiple (interval)', 'Rows read'],
                 [[f'{line["deleted"]:,}', *(number(rate(line, name)) for name in ('ringstack', 'minio')),
                   with_interval(ratios(line['rounds'], 'minio')), f'{line["rows"]:,}']
                  for line in results.all('queue', 2)])


def failover_table(results):
    def row(part, field, name, goal):
        machines = 3 if part == 'pause' else 1
        faults = [results.all(part, machines, fault=fault) for fault in FAULTS]
        longest = [max((line[field] for line in lines if field in line), default=None) for lines in faults]
        met = goal and all(seconds is None or seconds <= goal for seconds in longest)
        return [name, *('' if seconds is None else f'{seconds:.1f}' for seconds in longest),
                judged(goal, met) if goal else '']
    return table(['Seconds', *(fault.capitalize() for fault in FAULTS), 'Goal'],
                 [row(*source, *described) for source, described in PAUSES.items()])


def reload_table(results):
    def wait(name, field):
        longest = max(line[field] for line in results.all('restart', 3, case='reload'))
        return [f'Longest wait of {name} in three reloads', f'{longest:.2f} s',
                judged(RELOAD_GOAL_S, longest <= RELOAD_GOAL_S)]
    writes = ', '.join(f'{results.one("restart", case=way)["write_ms"]:.2f} ms' for way in ('relayed', 'direct'))
    return table(['Measurement', 'Result', 'Goal'],
                 [wait("a guest's disk", 'guest_s'), wait('an NBD client on TCP', 'client_s'),
                  ["That client's median 4 KiB write, with the relay and without", writes, '']])


def barrier_table(results):
    return table(['API', 'PUT 4 KiB (interval)', 'GET 4 KiB (interval)'],
                 [[name, *(with_interval(results.one('barrier', api=name.lower(), op=op)['ratios'])
                           for op in ('put', 'get'))] for name in ('S3', 'Swift')])


# By place on the page: the function, and its further arguments.
NEIGHBOUR_TABLES = {'neighbour-loopback': [neighbour_table, 'neighbour-loopback'],
                    'neighbour-limited': [neighbour_table, 'neighbour-limited'], 'idle-rebuild': [idle_rebuild_table],
                    'neighbour-postgres': [postgres_neighbour_table]}
FAILOVER_TABLES = {'failover': [failover_table], 'reload': [reload_table], 'barrier': [barrier_table]}
COLD_TABLES = {'restart': [restart_table, 'cold', 'kept', 'dropped'], 'listing': [listing_table]}
TABLES = {'machine': [machine_table], 'minio': [object_table, 'minio'], 'seaweedfs': [object_table, 'seaweedfs'],
          'disk-share': [disk_share_table], 'tls': [tls_table],
          'stream': [stream_table], 'hard-disks': [hard_disk_table],
          'dropped': [cold_table, 'dropped'], 'cold': [cold_table, 'cold'], 'block': [block_table],
          'postgres': [postgres_table], 'spread': [spread_table], 'control': [control_table],
          'bucket': [bucket_table], 'merges': [merges_table], 'queue': [queue_table], 'links': [links_table],
          **COLD_TABLES, **NEIGHBOUR_TABLES, **FAILOVER_TABLES}
TEN_MILLION_TABLES = {'ten-million': [restart_table, 'ten-million', 'dropped']}


def read_multiples(page, name):
    """The first cell and the multiple of the peer's rate, for each row of a table of the page."""
    text = page.partition(f'<!-- bench:{name} -->')[2].partition('<!-- /bench -->')[0]
    rows = [[cell.strip() for cell in line.split('|')[1:-1]] for line in text.splitlines() if line.startswith('|')]
    if not rows:
        return []
    column = next(i for i, title in enumerate(rows[0]) if title.startswith('Multiple'))
    return [(row[0], float(row[column].split()[0].replace(',', ''))) for row in rows[2:]]


class MixedCommits(Exception):
    pass


def commit_note(page, name, results):
    """For tables that are written without the page's table of versions. Some outlast a whole run."""
    commits = re.findall(r'commit (\w+)', ' '.join(results.versions.values()))
    if not commits or (name in TABLES and f'(commit {commits[0]})' in page):
        return ''
    return f'\nThis table is from another run, of commit {commits[0]}.\n'


def rewrite(page, tables, results):
    """Returns the new page, and what is missing. An old table would pass for one of this run, so none is kept."""
    missing = []
    for name, (function, *arguments) in tables.items():
        try:
            text = function(results, *arguments)
            if '| Goal |' in text:
                print(f'{name}\n{text}')
                text = without_goals(text)
            text += '' if 'machine' in tables else commit_note(page, name, results)
        except Missing as error:
            missing.append(f'{name}: {error}')
            text = NOT_MEASURED
        page, places = re.subn(rf'(<!-- bench:{name} -->\n).*?(<!-- /bench -->)', lambda m: f'{m[1]}\n{text}\n{m[2]}',
                               page, flags=re.S)
        check(places == 1, f'{PAGE} has {places} places for {name}')
    if len(set(results.versions.values())) > 1:
        raise MixedCommits('the parts measured different commits, so the page is unchanged:'
                           + ''.join(f'\n  {part}: {version}' for part, version in sorted(results.versions.items())))
    return page, missing
