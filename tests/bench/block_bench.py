#!/usr/bin/env tests/python
"""A replicated-3 volume on three nodes, in turn with Ceph RBD and a file on the same disk. See docs/performance.md.

    tools/isolate tests/bench/block_bench.py      T: seconds per measurement (3)

Prints one JSON line per case, with the requests per second of three alternating rounds. Two more targets show what any
volume must pay: 'nbd' is a file behind qemu-nbd, and 'three' is three files that are written at once."""
import json
import subprocess
from pathlib import Path

from block_load import CASES, GIB, fio, measure
from ceph import Ceph
from systems import ROUNDS, Cluster, Lab
from testkit.cinder import Api
from testkit.cloud import until

FLOORS = {'nbd': [('randwrite', '4k', 1), ('randread', '4k', 1)], 'three': [('randwrite', '4k', 1), ('write', '1m', 8)]}


def plain_export(lab):
    socket, path = Path(lab.top, 'plain.sock'), Path(lab.top, 'exported')
    with path.open('wb') as file:
        file.truncate(GIB << 30)
    server = subprocess.Popen(['qemu-nbd', '--persistent', '--format=raw', '--cache=none', '--aio=native',
                               f'--socket={socket}', path])
    lab.callback(server.wait)
    lab.callback(server.terminate)
    until('qemu-nbd listens', socket.exists)
    return ['--ioengine=nbd', f'--uri=nbd+unix:///?socket={socket}']


def main():
    with Lab() as lab:
        first = Cluster(lab, policy='replicated-3').machines[0]
        volume = Api(first, password=lab.password).volume(size=GIB)['id']
        targets = {'ringstack': ['--ioengine=nbd', f'--uri=nbd+unix:///{volume}?socket={first.data}/nbd.sock'],
                   'ceph': Ceph(lab, GIB).fio,
                   'disk': ['--ioengine=io_uring', '--direct=1', f'--filename={lab.top}/file'],
                   'nbd': plain_export(lab),
                   'three': ['--ioengine=io_uring', '--direct=1', f'--directory={lab.drive("three")}', '--numjobs=3']}
        for target in targets.values():
            fio(target, 'write', '1m', 8)
        for case in CASES:
            names = [name for name in targets if case in FLOORS.get(name, CASES)]
            rounds = [{name: measure(name, targets[name], case) for name in names} for _ in range(ROUNDS)]
            print(json.dumps({'case': case, 'rounds': rounds}), flush=True)


main()
