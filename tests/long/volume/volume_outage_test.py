#!/usr/bin/env tests/python
"""The space of an overwritten volume on three nodes, while one node is stopped and after it has returned."""
import sys

from testkit import members
from testkit.aged_volume import AgedVolume, export_name
from testkit.cinder import Api
from testkit.cloud import Report, check, until
from testkit.lab import Lab
from testkit.small_drives import MIB, data_file_bytes

RAW_PER_BYTE = {'replicated-3': 3, 'ec-4-2': 1.5}
# With one of three nodes away, each of the others gets four fragments of a stripe of four.
RAW_PER_BYTE_AWAY = {'replicated-3': 3, 'ec-4-2': 2}
VOLUME_MIB, BUSY_CONSTANT_MIB, REST_CONSTANT_MIB = 200, 64, 8


def stored_mib(machines):
    return sum(data_file_bytes(drive) for machine in machines for drive in machine.drives) / MIB


def outage(lab, policy):
    machines = [lab.machine('node%d' % n, 512, 512) for n in range(3)]
    lab.form(machines, '--policies', policy, roles='control storage proxy')
    api = Api(machines[0], password=lab.password)
    name = export_name(api, api.volume()['id'])
    with AgedVolume(machines[0].base + 9, name, VOLUME_MIB) as volume:
        volume.fill()
        check(machines[2].process.stop() == 0)
        for _ in range(12):
            volume.overwrite(0.25, 64)
            check(stored_mib(machines[:2]) / RAW_PER_BYTE_AWAY[policy] < 1.5 * VOLUME_MIB + BUSY_CONSTANT_MIB)
    members.wait(members.start(machines[2]))
    until(lambda: '1.2 times the data; the nodes have %s MiB' % [round(stored_mib([m])) for m in machines],
          lambda: stored_mib(machines) / RAW_PER_BYTE[policy] <= 1.2 * VOLUME_MIB + REST_CONSTANT_MIB, 420)
    volume.verify()


report = Report()
for case in sys.argv[1:] or RAW_PER_BYTE:
    with report.test('an outage leaves no garbage in ' + case), Lab() as running:
        outage(running, case)
report.exit()
