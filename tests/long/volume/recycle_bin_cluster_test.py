#!/usr/bin/env tests/python
"""The recycle bin on three machines: a machine dies, three days pass, and writers fill the drives."""
from types import SimpleNamespace

from testkit.clocks import HOUR_S, NBD, SETTINGS, await_time, shift_all
from testkit.cloud import Report, check, payload, until
from testkit.hosts import BASE, enclose, run
from testkit.nbd_client import Disk
from testkit.nova import Api
from testkit.rack import Rack
from testkit.recycle_bin import ENTRIES, entries, restore
from testkit.small_drives import MIB, free_bytes

DRIVE_MIB = 768
report = Report()


def api_of(machine):
    return Api(SimpleNamespace(base=BASE, public_address=machine.address))


def write_volume(machine, mib):
    """As fast as it goes. A refused write fails the test."""
    api = api_of(machine)
    volume = api.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 2}}, service='volume')['volume']['id']
    until('the volume is made',
          lambda: api.ok(200, 'GET', '//v3/volumes/' + volume, service='volume')['volume']['status'] == 'available')
    data = payload(volume, 4 * MIB)
    with Disk(NBD, volume, machine.address) as disk:
        for offset in range(0, mib * MIB, len(data)):
            disk.write(offset, data)
    return volume


def delete(machine, volume):
    api = api_of(machine)
    api.ok(202, 'DELETE', '//v3/volumes/' + volume, service='volume')
    until('the volume is deleted', lambda: api.call('GET', '//v3/volumes/' + volume, service='volume')[0] == 404)
    return volume


def check_restore(machine, volume, mib):
    restore(api_of(machine), volume)
    data = payload(volume, 4 * MIB)
    with Disk(NBD, volume, machine.address) as disk:
        check(all(disk.read(offset, len(data)) == data for offset in range(0, mib * MIB, len(data))))


def empty(rack):
    api = api_of(rack.machines[0])
    for entry in entries(api):
        status = api.call('DELETE', f'{ENTRIES}/{entry}')[0]
        check(status in (202, 404), status)
        if status == 404:   # Drives that are short of space may be faster.
            until('the entry was evicted', lambda: any(
                'event=bin.evicted' in line and entry in line for m in rack.machines for line in m.log().splitlines()))
    until('the entries are erased', lambda: not entries(api))
    until('the space returns',
          lambda: all(free_bytes(m.drives[0]) > 0.75 * DRIVE_MIB * MIB for m in rack.machines), 60)


def test_space(rack):
    a, b, c = rack.machines
    with report.test('the oldest entries make room for a fast writer, and the newest stays'):
        oldest, _, newest = (delete(a, write_volume(a, mib)) for mib in (200, 120, 20))
        check(len(entries(api_of(a))) == 3)
        writer = write_volume(b, 360)
        check(oldest not in entries(api_of(a)))
        check_restore(c, newest, 20)
        for volume in writer, newest:
            delete(a, volume)
        empty(rack)

    with report.test('volumes that are made, filled and deleted in a loop do not push an older entry out'):
        api = api_of(a)
        api.ok(200, 'PUT', '//v3/os-quota-sets/' + api.project, {'quota_set': {'gigabytes': 4}}, service='volume')
        precious = delete(a, write_volume(a, 20))
        for _ in range(10):
            delete(b, write_volume(b, 80))
        check_restore(c, precious, 20)
        delete(a, precious)

    with report.test('objects get all the space of the bin'):
        client, data = c.client(), payload(1, 8 * MIB)
        check(client.call('PUT', '/c')[0] == 201)
        check(all(client.call('PUT', f'/c/{i}', data)[0] == 201 for i in range(68)))
        check(sum(m.log().count('event=bin.evicted') for m in rack.machines) >= 10)
        until('the shortage shows', lambda: api_of(b).ok(200, 'GET', '/recycle-bin')['recycle_bin']['space_short'], 30)


def test_machine_away(rack):
    """Last, because a machine that returns takes minutes to free what was erased meanwhile."""
    a, _, c = rack.machines
    with report.test('the bin makes room while a machine is away'):
        for drive in (machine.drives[0] for machine in rack.machines):
            run('mount', '-o', f'remount,size={DRIVE_MIB + 600 - free_bytes(drive) // MIB}m', drive)
        until('the room shows', lambda: not api_of(a).ok(200, 'GET', '/recycle-bin')['recycle_bin']['space_short'])
        entry = delete(a, write_volume(a, 200))
        check(entry in entries(api_of(a)))
        c.kill()
        write_volume(a, 400)
        check(entry not in entries(api_of(a)))


def main():
    enclose()
    with Rack(drives=1, policies='replicated-3', settings=SETTINGS, drive_mib=DRIVE_MIB, logs='recycle-bin') as rack:
        a, b, c = rack.machines
        with report.test('a volume comes back with the last write of a machine that has died', essential=True):
            volume = write_volume(a, 4)
            disk = Disk(NBD, volume, a.address)
            disk.write(4 * MIB, payload(volume, 4 * MIB))
            a.kill()
            delete(b, volume)
            check_restore(c, volume, 8)
            a.start()
            rack.in_service()

        with report.test('an entry lasts three days, whatever one clock says', essential=True):
            expiring = delete(a, write_volume(a, 4))
            delete(a, volume)
            for machine in rack.machines:
                for ahead_s in 100 * HOUR_S, 0:
                    machine.shift_clock(ahead_s)
                    await_time(rack.machines, 0)
            shift_all(rack.machines, 71 * HOUR_S)
            check_restore(b, volume, 8)
            delete(b, volume)
            check(entries(api_of(c))[expiring]['status'] == 'restorable')
            shift_all(rack.machines, 73 * HOUR_S)
            until('the older entry expires', lambda: set(entries(api_of(c))) == {volume})
            empty(rack)
        test_space(rack)
        test_machine_away(rack)
    report.exit()


if __name__ == '__main__':
    main()
