"""The fio loads for the benchmarks that compare volumes."""
import json
import os
import subprocess
import time
from pathlib import Path

from systems import SECONDS
from testkit.cinder import Api
from testkit.cloud import check, until

GIB = int(os.environ.get('VOLUME_GIB', '2'))
# Sequential writes come last: compacting what they overwrite moves gigabytes, which would slow the next case.
CASES = [('randread', '4k', 1), ('read', '1m', 8), ('randread', '4k', 32),
         ('randwrite', '4k', 1), ('randwrite', '4k', 32), ('write', '1m', 8)]
# Only where one write waits for the other. The disk's other writes are direct, but not flushed.
DURABLE = {'ringstack': ['--fsync=1'], 'previous': ['--fsync=1'], 'ceph': [], 'disk': ['--sync=dsync'],
           'nbd': ['--fsync=1']}
IDLE_S, IDLE_KIB, SETTLE_S = 1, 8192, 600
COMPACTION_DELAY_S = 11   # A drive compacts a file after two looks at it, which are 5 s apart.


def new_volume(cluster):
    """Its NBD URI."""
    machine = cluster.machines[0]
    created = Api(machine, password=machine.password()).volume(size=GIB)
    return f'nbd+unix:///{created["id"]}?socket={machine.data}/nbd.sock'


def over_nbd(uri):
    return ['--ioengine=nbd', f'--uri={uri}']


def row_name(case):
    return 'volume {} {} QD {}'.format(*case)


def fio(target, pattern, size, depth, *more):
    text = subprocess.check_output(['fio', '--name=bench', f'--size={GIB}g', '--output-format=json', *target,
                                    f'--rw={pattern}', f'--bs={size}', f'--iodepth={depth}', *more], text=True)
    return json.loads(text[text.index('{'):])['jobs'][0]['read' if 'read' in pattern else 'write']['iops']


def moved_kib():
    """Read, written or discarded. On some disks a discard costs a third as much as a write."""
    disks = [(device.parent / 'stat').read_text().split() for device in Path('/sys/block').glob('*/device')]
    check(disks, '/sys/block names no disk')
    return sum(int(stat[sectors]) for stat in disks for sectors in (2, 6, 13)) // 2


def disk_is_idle():
    before = moved_kib()
    time.sleep(IDLE_S)
    return moved_kib() - before < IDLE_KIB


def settle(seconds=IDLE_S):
    """A system cleans up after its turn of writes, which would take the disk from whichever comes next."""
    until('the disk is idle', lambda: all(disk_is_idle() for _ in range(seconds // IDLE_S)), SETTLE_S)


def measure(name, target, case):
    if 'write' in case[0]:
        settle(COMPACTION_DELAY_S if case[0] == 'write' else IDLE_S)
    durable = DURABLE[name] if case == ('randwrite', '4k', 1) else []
    return round(fio(target, *case, '--time_based', f'--runtime={SECONDS}', '--randrepeat=0', *durable), 1)
