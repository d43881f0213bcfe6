#!/usr/bin/env tests/python
"""Seeks of large objects in 4+2 erasure coding, on six emulated hard disks. See docs/performance.md.

    tools/isolate tests/bench/hard_disk_bench.py [ringstack|minio]

Prints one JSON line for each kind of work, and fails if Ringstack needs more seeks than a goal allows."""
import contextlib
import json
import sys
import time

from systems import Cluster, Minio, drop_page_cache, read_once
from testkit.cloud import counter, until
from testkit.lab import on
from testkit.members import start, wait
from testkit.platter import PlatterLab

MIB, OBJECTS, OBJECT_MIB, DATA_FRAGMENTS = 1 << 20, 64, 16, 4
GET_SEEKS, REBUILD_SEEKS = 16, 2
NAMES = f'--size={OBJECT_MIB}m', '--prefix=large-'
MORE_OBJECTS, MORE_NAMES = 192, (f'--size={OBJECT_MIB}m', '--prefix=more-')


class Bench:
    def __init__(self):
        self.rows = {}

    @contextlib.contextmanager
    def measure(self, work, units, unit_mib, **labels):
        """Counts all seeks of the six disks meanwhile, also those for metadata and of the idle cluster."""
        before, began = self.lab.counts(), time.monotonic()
        yield
        each = {name: round((count - before[name]) / units, 2) for name, count in self.lab.counts().items()}
        self.rows.setdefault(work, {'work': work, 'per': 'request', **labels})[self.name] = {
            'seeks': round(each['read_seeks'] + each['write_seeks'], 2), **each,
            'mb_per_s': round(units * unit_mib * MIB / 1e6 / (time.monotonic() - began), 1)}

    def transfer(self, system):
        with self.measure('PUT of 16 MiB, 16 writers', OBJECTS, OBJECT_MIB):
            system.run('--op=put', *NAMES, f'--count={OBJECTS}', '--concurrency=16')
        for readers, words in (1, 'one reader'), (16, '16 readers'), (64, '64 readers'):
            system.restart()
            drop_page_cache()
            with self.measure(f'Cold GET of 16 MiB, {words}', OBJECTS, OBJECT_MIB, goal=GET_SEEKS):
                read_once(system, (*NAMES, f'--concurrency={readers}'), OBJECTS)

    def rebuild(self, cluster, objects, **labels):
        def rebuilt(machines=cluster.machines):
            return sum(counter(machine, 'mend_fragments_rebuilt') for machine in machines)
        *others, last = cluster.machines
        end = rebuilt(others) + objects   # The restart resets the counters of the last machine.
        drive, = (str(one['id']) for one in last.status()['devices'] if one['path'] == last.drives[-1])
        on(last, 'cluster', 'fail-drive', drive)
        self.lab.mount_new(last.drives[-1])
        drop_page_cache()
        on(last, 'repair', 'replace', drive)
        last.process.stop()
        wait(start(last))
        left = end - rebuilt()
        with self.measure(f'Rebuild of one disk, {objects} objects', left * OBJECT_MIB / DATA_FRAGMENTS, 1,
                          per='MiB rebuilt', **labels):
            until('the rebuild ends', lambda: rebuilt() >= end, 300, pause=0.2)
        read_once(cluster, (*NAMES, '--verify'), OBJECTS)

    def run(self, name):
        self.name = name
        with PlatterLab() as self.lab:
            if name == 'minio':
                self.transfer(Minio(self.lab))
                return
            cluster = Cluster(self.lab)
            on(cluster.machines[0], 'scrub', 'pause')
            self.transfer(cluster)
            self.rebuild(cluster, OBJECTS)   # About half of this is the wait for the new rings.
            cluster.run('--op=put', *MORE_NAMES, f'--count={MORE_OBJECTS}', '--concurrency=16')
            self.rebuild(cluster, OBJECTS + MORE_OBJECTS, goal=REBUILD_SEEKS)


def main():
    bench = Bench()
    if set(sys.argv[1:]) - {'ringstack', 'minio'}:
        sys.exit(__doc__)
    try:
        for name in sys.argv[1:] or ('ringstack', 'minio'):
            bench.run(name)
    finally:
        for row in bench.rows.values():
            print(json.dumps(row))
    missed = [work for work, row in bench.rows.items()
              if 'goal' in row and 'ringstack' in row and row['ringstack']['seeks'] > row['goal']]
    sys.exit('too many seeks: ' + '; '.join(missed) if missed else None)


main()
