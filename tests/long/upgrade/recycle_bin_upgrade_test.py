#!/usr/bin/env tests/python
"""What release 0.5 saved of a server restores closed. tests/compat shows that an older cloud gets the bin."""
from pathlib import Path

from testkit import guest_vm, older
from testkit.cloud import PROGRAM, Cloud, Report, check
from testkit.networking import Networking
from testkit.nova import Api
from testkit.recovery import answer, command
from testkit.recycle_bin import entries, restore
from testkit.server_lab import ServerLab
from testkit.server_points import port_of, restored

RELEASE_0_5 = '8b7ba77e'
report = Report()


def install(cloud, program):
    cloud.process.stop()
    cloud.process.program = program
    cloud.start()


def is_on(cloud):
    return Api(cloud).ok(200, 'GET', '/recycle-bin')['recycle_bin']['enabled']


def test_old_records():
    with Cloud(program=older.build(RELEASE_0_5)) as cloud:
        image = Path(cloud.dir, 'small.raw')
        image.write_bytes(guest_vm.small_image())
        lab = ServerLab(cloud, image)
        lab.image = lab.new_image('hasty', image, os_shutdown_timeout='0')
        net = Networking(lab.api)
        groups = {name: net.closed_group(name) for name in ('kept', 'widened', 'deleted')}
        server = lab.reach(lab.create(security_groups=[{'name': name} for name in groups]), 'ACTIVE')['id']
        running = answer(lab.api, 'backup', 'create', '--server', server)
        lab.act(server, 'os-stop', 'SHUTOFF')
        stopped = answer(lab.api, 'backup', 'create', '--server', server)
        lab.delete(server)
        net.allow(groups['widened'], 22)
        net.delete('security_group', groups['deleted'])
        command(lab.api, 'bin', 'off')
        install(cloud, PROGRAM)
        lab.login()
        net = Networking(lab.api)
        with report.test('an entry of release 0.5 gets only the groups that have not changed'):
            check('widened' in str(restore(lab.api, server)['notes']))
            lab.reach(server, 'SHUTOFF')
            check(port_of(lab.api, server)['security_groups'] == [groups['kept']])
        with report.test('a point of release 0.5 keeps its power state, and fails closed'):
            port = port_of(lab.api, restored(lab, running)['server_id'])
            check((port['security_groups'], port['network_id']) == ([groups['kept']], lab.network))
            net.allow(groups['kept'], 22)
            net.connect(net.make('router'), lab.subnet)
            exposure = net.exposure(restored(lab, stopped, status='SHUTOFF')['server_id'])
            check(exposure == {'rules': set(), 'port_security': True, 'up': True, 'gateways': []})
        with report.test("an operator's `bin off` outlasts the upgrade"):
            for made in lab.made:
                lab.delete(made)
            check(not is_on(cloud) and not entries(lab.api))


test_old_records()
report.exit()
