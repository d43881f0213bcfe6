#!/usr/bin/env tests/python
"""A cluster that was formed by release 0.4 gets the recycle bin by one command, once its last node is upgraded."""
from types import SimpleNamespace

from testkit import older
from testkit.cloud import PROGRAM, Report, check, until
from testkit.hosts import BASE, enclose
from testkit.rack import Rack
from testkit.recycle_bin import entries, restore
from testkit.server_lab import ServerLab

TURN_ON = 'PUT', '/recycle-bin', {'recycle_bin': {'enabled': True}}


def upgrade(machine):
    machine.kill()
    machine.install(PROGRAM)
    machine.start()
    rack.in_service()


def delete(volume):
    lab.api.ok(202, 'DELETE', '//v3/volumes/' + volume, service='volume')
    until('it is deleted', lambda: lab.api.call('GET', '//v3/volumes/' + volume, service='volume')[0] == 404)


old = older.build('a145e6fa')
enclose()
report = Report()
with Rack(drives=1, policies='replicated-3', program=old, logs='recycle-bin-upgrade') as rack:
    a, b, c = rack.machines
    lab = ServerLab(SimpleNamespace(base=BASE, public_address=a.address), None)
    lost, kept = lab.new_volume(), lab.new_volume()
    with report.test('the bin stays off while a node would pass it by', essential=True):
        upgrade(a)
        upgrade(b)
        lab.api.ok(409, *TURN_ON)
    with report.test('the bin keeps what is deleted after the command'):
        upgrade(c)
        delete(lost)
        lab.api.ok(200, *TURN_ON)
        delete(kept)
        check(set(entries(lab.api)) == {kept})
        restore(lab.api, kept)
        lab.volume(kept, 'available')
report.exit()
