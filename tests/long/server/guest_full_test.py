#!/usr/bin/env tests/python
"""A guest that fills the cluster pauses, sees no error, and goes on by itself when there is room."""
import itertools
import re
import time

from testkit import images
from testkit.cases import require
from testkit.cloud import Cloud, Report, check, md5, until
from testkit.nbd_client import Disk
from testkit.server_lab import SLOW_S, ServerLab, missing
from testkit.server_shell import Shell
from testkit.small_drives import MIB, container, dev_drives, on_small_drives, private_mounts, put

# Each turn writes a new MiB to the volume, and its checksum to the root disk.
WRITER = ('(i=0; while [ ! -e /dev/stop ]; do head -c 1048576 /dev/urandom >/dev/new; '
          'dd if=/dev/new of=/dev/vdb bs=64k seek=$((i*16)) oflag=direct 2>/dev/null && '
          'md5sum </dev/new | cut -c-32 >>/sums && sync || echo FAIL""ED; '
          'i=$((i+1)); echo wrote $i.; done; touch /dev/ended) & true')
STILL_S = 15   # Longer than a write may wait for room.


def console():
    return lab.api.ok(200, 'POST', '/servers/%s/action' % server, {'os-getConsoleOutput': {}})['output']


def written():
    text = console()
    check('FAILED' not in text, text[-2000:])
    return max(map(int, re.findall(r'wrote (\d+)\.', text)), default=0)


def await_pause(pauses):
    until('the guest is paused', lambda: cloud.log().count('event=hypervisor.stuck') > pauses, SLOW_S)
    count, since = written(), time.monotonic()

    def still():
        nonlocal count, since
        if (now := written()) != count:
            count, since = now, time.monotonic()
        return time.monotonic() - since > STILL_S
    until('the guest stands still', still, SLOW_S)
    check(lab.guests() == qemu)
    return count


def make_room(names):
    client, before, began = cloud.client(), written(), time.monotonic()
    for name in names:
        check(client.call('DELETE', name)[0] == 204)
    until('the guest goes on', lambda: written() > before + 2, SLOW_S)
    print('# paused after %d MiB; it went on %.0f s after the deletes' % (before, time.monotonic() - began))


def fill_with_objects():
    stored = []
    for batch in itertools.count():
        names = ['/c/%d-%d' % (batch, i) for i in range(16)]
        statuses = put(cloud, names, MIB)
        stored += [name for name, status in zip(names, statuses) if status == 201]
        if set(statuses) != {201}:
            return stored


report = Report()
require(report, 'guest_full', missing())
private_mounts()
cloud = Cloud('--no-access-log')
with on_small_drives(cloud, dev_drives(cloud), 256):
    lab = ServerLab(cloud, images.path('guest.raw'))
    lab.new_flavor('thin', disk=0)   # The drives hold less than 1 GiB.
    server, volume = lab.create(flavorRef='thin'), lab.new_volume()
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'login:')
    lab.attach(server, volume)
    lab.volume(volume, 'in-use')
    qemu = lab.guests()
    container(cloud, 'c', 'replicated-3')
    objects = fill_with_objects()
    with report.test('a guest pauses when the drives are full', essential=True):
        for name in objects[:32]:
            check(cloud.client().call('DELETE', name)[0] == 204)
        with Shell(lab, server) as shell:
            shell('until [ -b /dev/vdb ]; do sleep 1; done')
            shell(WRITER)
        await_pause(0)
    with report.test('it goes on when objects are deleted, and pauses again', essential=True):
        pauses = cloud.log().count('event=hypervisor.stuck')
        make_room(objects[32:80])
        await_pause(pauses)
    with report.test('it goes on after its node was killed on full drives', essential=True):
        lab.restart()
        check(lab.guests() == qemu)
        make_room(objects[80:])
    with report.test('it saw no error, and its data is whole'):
        with Shell(lab, server) as shell:
            shell('touch /dev/stop; until [ -e /dev/ended ]; do sleep 1; done; echo 3 >/proc/sys/vm/drop_caches')
            check(shell('dmesg | grep -i -E "I/O error|EXT4-fs error"') == [])
            sums = shell('cat /sums')
        check(len(sums) == written() and lab.guests() == qemu)
        with Disk(cloud.base + 9, volume) as disk:
            check([md5(disk.read(i * MIB, MIB)) for i in range(len(sums))] == sums)
    lab.delete(server)
report.exit()
