#!/usr/bin/env tests/python
"""Volumes that release 0.4 has left stuck recover in an upgrade."""
from testkit import older
from testkit.action_pairs import ACTIONS, Scene, halting_lab
from testkit.cases import require
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.server_lab import missing


def stick_volume():
    """None if the race went well."""
    scene = Scene(lab, 'stopped attached detach extend', server)
    scene.prepare()
    sent = [scene.send(*ACTIONS[name][:3]) for name in scene.pair]
    check([scene.receive(connection)[0] for connection in sent] == [202, 202])
    until('the actions do not end', lambda: scene.show('volume')['size'] == 2 and
          not scene.show('server')['os-extended-volumes:volumes_attached'])
    return scene.ids['volume'] if scene.show('volume')['status'] == 'in-use' else None


report = Report()
require(report, 'stuck volumes', missing())
with Cloud(program=older.build('a145e6fa')) as cloud:
    lab = halting_lab(cloud)
    server = lab.create(networks='none')
    stuck = {'a detach during an extension': until('no volume gets stuck', stick_volume),
             'a failed build': lab.new_volume()}
    disk = {'boot_index': -1, 'source_type': 'volume', 'destination_type': 'volume', 'uuid': stuck['a failed build']}
    lab.reach(lab.create(availability_zone='nowhere', block_device_mapping_v2=[disk]), 'ERROR')
    lab.volume(stuck['a failed build'], 'reserved')
    cloud.process.program = PROGRAM
    cloud.process.kill()
    cloud.process.start()
    for cause, volume in stuck.items():
        with report.test(f'after {cause}, the volume becomes available and can be deleted'):
            lab.volume(volume, 'available')
            lab.api.ok(202, 'DELETE', '//v3/volumes/' + volume, service='volume')
report.exit()
