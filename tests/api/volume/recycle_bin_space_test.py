#!/usr/bin/env tests/python
"""An upload is not refused for lack of space while the recycle bin has space to give."""
import signal
from pathlib import Path

from testkit import cinder
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.nbd_client import Disk
from testkit.nova import Api
from testkit.recycle_bin import entries
from testkit.small_drives import MIB, dev_drives, each, free_bytes, on_small_drives, private_mounts

DRIVE_MIB = 256
RESERVE_MIB = 32
VOLUME_MIB = 96
DATA = payload('data', 4 * MIB)
OBJECTS = 12
report = Report()


def delete_a_written_volume(cloud):
    volumes = cinder.Api(cloud)
    volume = volumes.volume()['id']
    with Disk(cloud.base + 9, volume) as disk:
        for offset in range(0, VOLUME_MIB * MIB, len(DATA)):
            disk.write(offset, DATA)
    volumes.delete('/volumes/' + volume)
    return volume


def take_the_margin(cloud, drive):
    """All at once, as a writer would that is faster than any eviction."""
    cloud.process.process.send_signal(signal.SIGSTOP)
    try:
        Path(drive, 'filler').write_bytes(bytes(free_bytes(drive) - RESERVE_MIB * MIB))
    finally:
        cloud.process.process.send_signal(signal.SIGCONT)


def main():
    private_mounts()
    cloud = Cloud('--drives', '1')
    drive, = dev_drives(cloud, 1)
    with on_small_drives(cloud, [drive], DRIVE_MIB), report.test('uploads wait for the space of the bin'):
        check(cloud.client().call('PUT', '/c')[0] == 201)
        volume = delete_a_written_volume(cloud)
        check(volume in entries(Api(cloud)))
        take_the_margin(cloud, drive)
        until('the eviction begins', lambda: 'event=bin.evicted' in cloud.log(), pause=0.01)
        names = [f'/c/{i}' for i in range(OBJECTS)]
        check(set(each(cloud, lambda client, name: client.call('PUT', name, DATA)[0], names)) == {201})
        check(all(each(cloud, lambda client, name: client.call('GET', name)[2] == DATA, names)))
    report.exit()


if __name__ == '__main__':
    main()
