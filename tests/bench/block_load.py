"""The fio loads for the benchmarks that compare volumes."""
import json
import os
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

from method import Plan, alternate
from testkit.cinder import Api
from testkit.cloud import check, until

GIB = int(os.environ.get('VOLUME_GIB', '2'))
# Sequential writes come last: compacting what they overwrite moves gigabytes, which would slow the next case.
CASES = [('randread', '4k', 1), ('read', '1m', 8), ('randread', '4k', 32),
         ('randwrite', '4k', 1), ('randwrite', '4k', 32), ('write', '1m', 8)]
# Only where one write waits for the other. The disk's other writes are direct, but not flushed.
DURABLE = {'ringstack': ['--fsync=1'], 'previous': ['--fsync=1'], 'ceph': [], 'disk': ['--sync=dsync'],
           'nbd': ['--fsync=1']}
IDLE_S, IDLE_KIB_PER_S, SETTLE_S = 1, 8192, 600
TURN_MS, GAP_S = 500, 0.25
COMPACTION_DELAY_S = 11   # A drive compacts a file after two looks at it, which are 5 s apart.


class Target(NamedTuple):
    options: list   # For fio.
    pids: list      # Of its servers.


def new_volume(cluster):
    """Its NBD URI."""
    machine = cluster.machines[0]
    created = Api(machine, password=machine.password()).volume(size=GIB)
    return f'nbd+unix:///{created["id"]}?socket={machine.data}/nbd.sock'


def over_nbd(uri):
    return ['--ioengine=nbd', f'--uri={uri}']


def fio(target, pattern, size, depth, *more):
    text = subprocess.check_output(['fio', '--name=bench', f'--size={GIB}g', '--output-format=json', *target,
                                    f'--rw={pattern}', f'--bs={size}', f'--iodepth={depth}', *more], text=True)
    done = json.loads(text[text.index('{'):])['jobs'][0]['read' if 'read' in pattern else 'write']
    return {'rate': round(done['iops'], 1), 'ops': done['total_ios']}


def moved_kib():
    """Read, written or discarded. On some disks a discard costs a third as much as a write."""
    disks = [(device.parent / 'stat').read_text().split() for device in Path('/sys/block').glob('*/device')]
    check(disks, '/sys/block names no disk')
    return sum(int(stat[sectors]) for stat in disks for sectors in (2, 6, 13)) // 2


def disk_is_idle(seconds):
    before = moved_kib()
    time.sleep(seconds)
    return moved_kib() - before < IDLE_KIB_PER_S * seconds


def settle(seconds=IDLE_S):
    """A system cleans up after its turn of writes, which would take the disk from whichever comes next."""
    step = min(seconds, IDLE_S)
    until('the disk is idle', lambda: all(disk_is_idle(step) for _ in range(round(seconds / step))), SETTLE_S)


def case_row(targets, case, plan=Plan()):
    """The JSON line of a case, from turns of the targets."""
    def prepare(_):
        """Once a round is enough, because a round is about as short as the time until compaction begins."""
        if case[0] == 'write':
            settle(COMPACTION_DELAY_S)

    def turn(name, number, meter):
        if 'write' in case[0]:
            settle(GAP_S)
        options = ['--time_based', f'--runtime={TURN_MS}ms', '--randrepeat=0']
        if 'rand' not in case[0]:   # Short turns would all stay at the start of the volume, which a cache can hold.
            options += [f'--offset={number % 2 * GIB * 512}m', f'--size={GIB * 512}m']
        if case == ('randwrite', '4k', 1):
            options += DURABLE[name]
        return {case: meter(targets[name].pids, lambda: fio(targets[name].options, *case, *options))}

    return alternate(targets, turn, plan, prepare)[case].line('volume {} {} QD {}'.format(*case), case=case)
