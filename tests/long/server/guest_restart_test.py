#!/usr/bin/env tests/python
"""While its node restarts, only a guest's disk waits. The guest was started by the previous release."""
import os
import subprocess

from testkit.cases import require
from testkit.cinder import Api
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import open_lab
from testkit.full_hosts import enclose, export_name, form, reload, settle
from testkit.nbd_client import Disk
from testkit.network_lab import BASE, Switch, namespaces
from testkit.older import PREVIOUS_RELEASE, build
from testkit.server_lab import SLOW_S, missing
from testkit.server_shell import Shell

WRITER = ('(i=0; while echo $i | dd of=/dev/vdb bs=512 conv=sync,fsync 2>/dev/null; '
          'do i=$((i+1)); sleep 0.3; done) & true')
report = Report()


def writes_go_on() -> None:
    """The guest's loop ends at its first error. Another host reads what it writes."""
    for _ in range(2):
        before = watcher.read(0, 512)
        until('the guest writes', lambda: watcher.read(0, 512) != before, SLOW_S)


def answers(count: int) -> bool:
    ping = ['ping', '-c', str(count), '-w', str(3 * count), address]
    return any(subprocess.run(['ip', 'netns', 'exec', space, *ping], capture_output=True).returncode == 0
               for space in namespaces('rs-') if '-dhcp-' in space)


require(report, 'guest_restart', missing())
enclose()
with Switch() as site:
    one, two, three = hosts = form(site, build(PREVIOUS_RELEASE))
    lab, api = open_lab(one), Api(one)
    server = lab.create(host=two.name, version='2.74')
    address = lab.reach(server, 'ACTIVE')['addresses']['n'][0]['addr']
    for group in lab.api.ok(200, 'GET', '//v2.0/security-groups', service='network')['security_groups']:
        rule = {'security_group_id': group['id'], 'direction': 'ingress', 'protocol': 'icmp'}
        lab.api.ok(201, 'POST', '//v2.0/security-group-rules', {'security_group_rule': rule}, service='network')
    lab.says(server, 'login:')
    with report.test('the guest lives through the upgrade, and takes a shared volume', essential=True):
        for host in hosts:
            host.install(PROGRAM)
            reload(host.process)
            settle(hosts)
        api.ok(200, 'POST', '/types', {'volume_type': {'name': 's', 'extra_specs': {'multiattach': '<is> True'}}})
        volume = lab.new_volume(volume_type='s')
        watcher = Disk(BASE + 9, export_name(api, volume), one.ip)
        attachments = f'/servers/{server}/os-volume_attachments'
        lab.api.ok(200, 'POST', attachments, {'volumeAttachment': {'volumeId': volume}}, version='2.60')
        lab.volume(volume, 'in-use')
        with Shell(lab, server) as shell:
            shell('dd if=/dev/vda of=/dev/null count=1 iflag=direct; until [ -b /dev/vdb ]; do sleep 1; done')
            shell(WRITER)
        writes_go_on()
        until('its network is up', lambda: answers(1), SLOW_S)
    pauses = two.logged('hypervisor.stuck')
    with report.test('a reload does not pause it, and another proxy serves it meanwhile'):
        reload(two.process)
        writes_go_on()
        check(two.logged('hypervisor.stuck') == pauses)
        until('it is back', lambda: any(host.logged('nbd.closed peer=' + two.ip) for host in (one, three)))
        writes_go_on()
    for end in two.process.stop, two.process.kill:
        with report.test(f'it answers on the network after a {end.__name__} of its node'):
            settle(hosts)
            end()
            answered = answers(5)
            two.process.start()
            writes_go_on()
            check(answered and two.logged('hypervisor.stuck') == pauses, answered)
    with report.test('it migrates while it writes'):
        settle(hosts)
        moved = lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': three.name, 'block_migration': 'auto'},
                        version='2.30')
        check(moved['OS-EXT-SRV-ATTR:host'] == three.name)
        writes_go_on()
    with report.test('its volume grows, shows the writes of others, and leaves'), Shell(lab, server) as shell:
        api.action('/volumes/' + volume, 'os-extend', {'new_size': 2}, version='3.42')
        until('the guest sees the size', lambda: shell('cat /sys/block/vdb/size') == [str(4 << 20)], SLOW_S)
        writes_go_on()
        word = os.urandom(8).hex()
        watcher.write(8192, word.encode().ljust(512))
        check(shell('kill $!; dd if=/dev/vdb skip=16 count=1 iflag=direct 2>/dev/null').count(word) == 1)
        lab.api.ok(202, 'DELETE', f'{attachments}/{volume}')
        lab.volume(volume, 'available')
    lab.delete(server)
report.exit()
