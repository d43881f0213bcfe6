"""The fio loads for the benchmarks that compare volumes."""
import json
import subprocess

from systems import SECONDS

GIB = 2
CASES = [('randread', '4k', 1), ('read', '1m', 8), ('randread', '4k', 32),
         ('write', '1m', 8), ('randwrite', '4k', 1), ('randwrite', '4k', 32)]
# Only where one write waits for the other. The disk's other writes are direct, but not flushed.
DURABLE = {'ringstack': ['--fsync=1'], 'ceph': [], 'disk': ['--sync=dsync'], 'nbd': ['--fsync=1'],
           'three': ['--sync=dsync']}


def fio(target, pattern, size, depth, *more):
    text = subprocess.check_output(['fio', '--name=bench', f'--size={GIB}g', '--output-format=json', *target,
                                    f'--rw={pattern}', f'--bs={size}', f'--iodepth={depth}', *more], text=True)
    return json.loads(text[text.index('{'):])['jobs'][0]['read' if 'read' in pattern else 'write']['iops']


def measure(name, target, case):
    durable = DURABLE[name] if case == ('randwrite', '4k', 1) else []
    return round(fio(target, *case, '--time_based', f'--runtime={SECONDS}', '--randrepeat=0', *durable), 1)
