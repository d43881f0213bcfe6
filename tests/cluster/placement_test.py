#!/usr/bin/env tests/python
"""Goal: "tolerates 1 host" is true of every acknowledged byte, on three machines with all roles on each.
Method: repair is paused, so only the layout of the write counts. Objects and a volume are written while one machine
is slow, or stopped; then another machine goes and everything is read. At the end repair restores the normal code.

DRIVES=N sets the drives of each machine (default 3)."""
import os

from testkit.cloud import Report, check, until
from testkit.hosts import address, enclose, missing
from testkit.rack import Rack
from testkit.rack_data import WRITERS, fill, fill_volume, make_places, new_volume, read_back, read_volume


def in_service(machine):
    return sum(d['state'] == 'in service' for d in machine.status()['devices'])


def degraded(machine):
    return sum(node['blobs_degraded'] for node in machine.status('repair')['nodes'])


def slow_machine(report, rack):
    a, b, c = rack.machines
    volume = new_volume(a)
    sums = fill(a, 'before', 32)

    def found_slow():
        # The pause makes most writes meet the machine stopped, rather than crowd into the time that it runs.
        sums.update(fill(a, 'slow%d-' % len(sums), WRITERS, pause_s=0.15))
        return a.counter('pace_slow_devices') >= len(c.drives)
    with c.slowed():
        until('the proxy finds the drives slow', found_slow, 60)
        sums.update(fill(a, 'avoided', 32))
        disk, blocks = fill_volume(a, volume)
    b.kill()
    with report.test('placement__objects_written_beside_a_slow_machine_survive_another'):
        read_back(a, sums)
    with report.test('placement__a_volume_written_beside_a_slow_machine_survives_another'), disk:
        for at, body in blocks.items():
            check(disk.read(at, len(body)) == body, 'the volume at %d' % at)
    b.start()
    rack.in_service()


def rolling_restart(report, rack):
    a, b, c = rack.machines
    volume, drives = new_volume(a), len(b.drives)
    b.stop()
    sums = fill(a, 'early', 8)   # Before the others know.
    until('its drives are out', lambda: in_service(a) == in_service(c) == 2 * drives)
    sums.update(fill(a, 'away', 48))
    disk, blocks = fill_volume(c, volume)
    b.start()
    until('its drives are in service', lambda: in_service(a) == in_service(b) == 3 * drives)
    c.kill()
    disk.socket.close()
    with report.test('placement__objects_written_while_a_machine_is_away_survive_the_next'):
        read_back(a, sums)
        read_back(b, sums)
    with report.test('placement__a_volume_written_while_a_machine_is_away_survives_the_next'):
        read_volume(b, volume, blocks)
    c.start()
    rack.in_service()
    with report.test('placement__repair_restores_the_normal_code'):
        until('the blobs are counted', lambda: degraded(a) > 0, 60)
        a.command('repair', 'resume')
        a.command('repair', 'start')
        until('second copies go', lambda: sum(m.counter('mend_fragments_dropped') for m in rack.machines) > 0, 60)
        until('nothing is degraded', lambda: degraded(a) == 0, 60)
        a.kill()
        read_back(b, sums)
        read_volume(b, volume, blocks)


def main():
    report = Report()
    if missing():
        report.skip('placement', 'needs ' + missing())
        report.exit()
    enclose()
    settings = [{'nbd-listen': address(node), 'nbd-credentials': 'false'} for node in (1, 2, 3)]
    settings[0]['loops'] = 1   # Each loop judges for itself which drives are slow.
    with Rack(drives=int(os.environ.get('DRIVES', 3)), settings=settings, logs='placement', report=report) as rack:
        first = rack.machines[0]
        first.command('repair', 'pause')
        make_places(first)
        slow_machine(report, rack)
        rolling_restart(report, rack)
    report.exit()


main()
