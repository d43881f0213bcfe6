#!/usr/bin/env tests/python
"""Goal: five machines are 72% full of a volume in ec-4-2. It takes every write while one is away."""
from concurrent.futures import ThreadPoolExecutor
from random import Random

from testkit.cloud import Report, payload
from testkit.hosts import address, enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack
from testkit.rack_data import NBD_PORT, make_places, new_volume, read_volume

DRIVE_MIB, PIECE, WRITERS = 300, 128 * 1024, 4
VOLUME_MIB = int(10 * (DRIVE_MIB - 32 - 56) * 0.72 / 1.5)   # Less the reserve, the journals and the ballast.


def run(rack: Rack) -> None:
    first, last = rack.machines[0], rack.machines[-1]
    make_places(first)
    first.command('cluster', 'auto-rebuild', '--after', '5s')
    volume, offsets = new_volume(first), range(0, VOLUME_MIB << 20, PIECE)
    bodies = [payload(n, PIECE) for n in range(61)]
    blocks = {}

    def write(places: list[int], version: int) -> None:
        def work(writer: int) -> None:
            with Disk(NBD_PORT, volume, first.address) as disk:
                for at in places[writer::WRITERS]:
                    blocks[at] = bodies[(at // PIECE + version) % len(bodies)]
                    disk.write(at, blocks[at])
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(work, range(WRITERS)))

    write(list(offsets), 0)
    last.kill()
    write(Random(1).sample(offsets, len(offsets) // 2), 1)
    last.start()
    write(Random(2).sample(offsets, len(offsets) // 10), 2)
    read_volume(first, volume, blocks)


def main() -> None:
    enclose()
    report = Report()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in range(1, 6)]
    with Rack(machines=5, drive_mib=DRIVE_MIB, settings=settings, logs='outage-five', report=report) as rack:
        with report.test('volume__takes_writes_without_one_of_five_machines'):
            run(rack)
    report.exit()


main()
