"""The turns of the benchmarks that compare object stores. Each generator yields the JSON lines of its rows."""
import contextlib
import json
import os
import subprocess
import tempfile
import time

import boto3

from counters import counted
from method import FORGET_S, RELEASES, Plan, alternate
from systems import Cluster, Lab, drop_page_cache, read_once
from tables import POLICIES, size_bytes

# A turn's PUTs take about a third of a second, and a second at the largest size. TURN ends those of a slow peer.
OBJECTS, TURN = {'4k': 1000, '64k': 300, '1m': 48, '16m': 16}, '--secs=1'
WARM_READS = 4   # Of each object.
STREAM_GET = os.environ.get('STREAM_SIZE', '1g')
STREAM_PUT, STREAM_COPY = (min(size, STREAM_GET, key=size_bytes) for size in ('256m', '128m'))
STORED_BYTES_MAX = 30e9
ROW_BYTES = 32 << 10   # Allowed for an object's metadata on all drives.


class Stores(contextlib.ExitStack):
    """The systems of a comparison. 'starts' has a function for each name, which takes a Lab."""

    def __init__(self, starts, policy='ec-4-2', https=False):
        super().__init__()
        self.starts, self.policy, self.https = starts, policy, https
        self.systems, self.stored, self.directory = {}, 0, None

    def reserve(self, names, count, size):
        """Makes room for objects in each system, if need be by starting anew: deletes free space too late."""
        more = len(names) * count * (size * POLICIES[self.policy] + ROW_BYTES)
        if self.stored + more > STORED_BYTES_MAX:
            self.close()
            self.systems, self.stored = {}, 0
            os.sync()
        if not self.systems:
            self.directory = self.enter_context(tempfile.TemporaryDirectory())
            # A peer starts first: its ports are fixed, and a cluster takes any that are free.
            self.systems = {name: start(self.enter_context(Lab())) for name, start in reversed(self.starts.items())}
        self.stored += more

    def line(self, row, mode, op, size):
        title = f'{self.policy} {mode} {op.upper()} {size}{" HTTPS" if self.https else ""}'
        return row.line(title, mode=mode, op=op, size=size)


def clusters(programs, policy, https=False, **peers):
    starts = {name: lambda lab, program=program: Cluster(lab, https, policy, program)
              for name, program in programs.items()}
    return Stores(starts | peers, policy, https)


def requests(meter, system, *options):
    return meter(system.pids(), lambda: system.run(*options))


def write_new_space(directory):
    """One new file for each drive, flushed after each MiB. The rate is in MB/s."""
    done = json.loads(subprocess.check_output(
        ['fio', '--name=new', f'--directory={tempfile.mkdtemp(dir=directory)}', '--rw=write', '--bs=1m', '--size=32m',
         '--numjobs=6', '--thread', '--direct=1', '--fdatasync=1', '--end_fsync=1', '--fallocate=none',
         '--create_on_open=1', '--group_reporting', '--output-format=json']))['jobs'][0]['write']
    return {'rate': done['bw_bytes'] / 1e6, 'ops': done['total_ios']}


def fresh_rows(stores, size, plan=Plan(), drop=True):
    """A turn writes new objects, reads each once with the page cache dropped, and then rereads them at random.

    With large objects, fio takes a turn as 'disk'. Without 'drop', the first reads make no row."""
    def turn(name, number, meter):
        if name == 'disk':
            return {('warm', 'put'): meter([], lambda: write_new_space(stores.directory))}
        system, names = stores.systems[name], (f'--size={size}', f'--prefix={run}-{number}-')
        # Where a bucket's rows fall changes the cost of small requests by a tenth, which would pass for a regression.
        if meter is counted and name in RELEASES:
            system = system.in_bucket(f'bench-{run}-{number}')
        put = requests(meter, system, '--op=put', *names, f'--count={OBJECTS[size]}', TURN)
        samples, count = {('warm', 'put'): put}, put['next']
        if drop:
            drop_page_cache()
            samples['dropped', 'get'] = meter(system.pids(), lambda: read_once(system, names, count))
        else:
            read_once(system, names, count)
        samples['warm', 'get'] = requests(meter, system, '--op=get', *names, f'--objects={count}',
                                          f'--count={WARM_READS * count}', TURN)
        return samples

    run, disk = os.urandom(4).hex(), ['disk'] if size_bytes(size) >= 1 << 20 and not stores.https else []
    rows = alternate([*stores.starts, *disk], turn, plan,
                     lambda names: stores.reserve(names, OBJECTS[size], size_bytes(size)))
    for (mode, op), row in rows.items():
        yield stores.line(row, mode, op, size)


def restarted_rows(stores, sizes, plan=Plan(most=30)):
    """A turn restarts the system, drops the page cache, and reads the objects of each size once.

    For FORGET_S after small requests, drives and links make way for more of them. So the largest objects go first,
    and not before that time has passed since the small PUTs that end a restart."""
    names = {size: (f'--size={size}', f'--prefix=cold-{size}-') for size in sizes}
    stores.reserve(stores.starts, 1, sum(3 * OBJECTS[size] * size_bytes(size) for size in sizes))
    counts = {(name, size): system.run('--op=put', *names[size], f'--count={3 * OBJECTS[size]}',
                                       *([] if isinstance(system, Cluster) else ['--secs=3']))['next']
              for name, system in stores.systems.items() for size in sizes}

    def turn(name, _, meter):
        system = stores.systems[name]
        system.restart()
        quiet_at = time.monotonic() + FORGET_S
        drop_page_cache()
        time.sleep(max(0, quiet_at - time.monotonic()))
        return {size: meter(system.pids(), lambda: read_once(system, names[size], counts[name, size]))
                for size in sorted(sizes, key=size_bytes, reverse=True)}

    for size, row in alternate(stores.starts, turn, plan).items():
        yield stores.line(row, 'cold', 'get', size)


def copy_in_parts(system, number):
    """Copies an object to another bucket, with the library and the defaults of `aws s3 cp`."""
    s3 = boto3.client('s3', 'us-east-1', endpoint_url=system.url(), verify=system.ca and str(system.ca),
                      aws_access_key_id=system.key, aws_secret_access_key=system.secret)
    source = s3.list_objects_v2(Bucket=system.bucket, Prefix='source-')['Contents'][0]
    if number == 0:
        s3.create_bucket(Bucket='copies')
    began = time.monotonic()
    s3.copy({'Bucket': system.bucket, 'Key': source['Key']}, 'copies', str(number))
    return {'rate': source['Size'] / (time.monotonic() - began) / 1e6, 'ops': 1}


def stream_rows(stores, plan=Plan(most=30)):
    """A turn is one transfer. The rates are in MB/s."""
    def options(op, size, prefix):
        return (f'--op={op}', f'--size={size}', f'--prefix={prefix}-', '--objects=1', '--count=1', '--concurrency=1',
                '--timeout=20m')

    def turn(name, meter, op, size, prefix):
        if op == 'get':
            drop_page_cache()
        sample = requests(meter, stores.systems[name], *options(op, size, prefix))
        return {op: {**sample, 'rate': sample['mb_per_s']}}

    rows = alternate(stores.starts, lambda name, number, meter: turn(name, meter, 'put', STREAM_PUT, number), plan,
                     lambda names: stores.reserve(names, 1, size_bytes(STREAM_PUT)))
    yield stores.line(rows['put'], 'stream', 'put', STREAM_PUT)
    stores.reserve(stores.starts, 1, size_bytes(STREAM_GET))
    for system in stores.systems.values():
        system.run(*options('put', STREAM_GET, 'one'))
    rows = alternate(stores.starts, lambda name, _, meter: turn(name, meter, 'get', STREAM_GET, 'one'), plan)
    yield stores.line(rows['get'], 'stream', 'get', STREAM_GET)

    def copy(name, number, meter):
        system = stores.systems[name]
        return {'copy': meter(system.pids(), lambda: copy_in_parts(system, number))}

    stores.reserve(stores.starts, 1 + plan.most, size_bytes(STREAM_COPY))
    for system in stores.systems.values():
        system.run(*options('put', STREAM_COPY, 'source'))
    yield stores.line(alternate(stores.starts, copy, plan)['copy'], 'stream', 'copy', STREAM_COPY)
