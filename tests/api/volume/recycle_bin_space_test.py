#!/usr/bin/env tests/python
"""The recycle bin gives up space where that helps, and says so. An upload is not refused meanwhile."""
import signal
import time
from pathlib import Path

from testkit import cinder
from testkit.advice import following, names
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.keystone import demo_password, request
from testkit.lab import on
from testkit.nbd_client import Disk
from testkit.nova import Api, demo_of
from testkit.receivers import told, webhook_server
from testkit.recovery import answer, command
from testkit.recycle_bin import entries, restore
from testkit.small_drives import MIB, dev_drives, each, free_bytes, on_small_drives, private_mounts

DRIVE_MIB = 256
RESERVE_MIB = 32
VOLUME_MIB = 96
DATA = payload('data', 4 * MIB)
OBJECTS = 12
NEWS_S = 3   # A proxy knows a drive's free space within two seconds.
report = Report()


def delete_a_written_volume(cloud, mib=VOLUME_MIB, volumes=None):
    volumes = volumes or cinder.Api(cloud)
    volume = volumes.volume()['id']
    with Disk(cloud.base + 9, volume) as disk:
        for offset in range(0, mib * MIB, len(DATA)):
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


def test_foreign_file():
    cloud = Cloud('--no-compute')
    drives = dev_drives(cloud)
    with on_small_drives(cloud, drives, DRIVE_MIB), report.test('one full drive of six erases nothing'):
        volume = delete_a_written_volume(cloud, 16)
        Path(drives[0], 'filler').write_bytes(bytes(free_bytes(drives[0]) - DRIVE_MIB * MIB * 9 // 100))
        until('the drive is seen', lambda: {'drive_full', 'drive_nearly_full'} & names(cloud))
        check(cloud.client().call('PUT', '/c')[0] == 201)
        check(cloud.client().call('PUT', '/c/o', DATA)[0] == 201)
        time.sleep(NEWS_S)   # Nothing shows that the bin has seen the drive and has decided against an erasure.
        restore(Api(cloud), volume)
        check('bin.evicted' not in cloud.log())


def test_filler(cloud):
    admin, demo, client = Api(cloud), demo_of(cloud), cloud.client()
    with report.test('the project that fills the cloud gives first, and it and the operator are told'):
        origin = f'127.0.0.1:{webhook_server().server_address[1]}'
        on(cloud, 'alerts', 'set', '--project-webhooks', origin)
        request(f'http://127.0.0.1:{cloud.base + 11}/api/project/alerts/set', 'POST',
                {'webhook': f'http://{origin}/own'}, admin.token).close()
        volumes = cinder.Api(cloud, 'demo', demo_password(cloud))
        volumes.volume(size=50)   # It takes no space.
        innocent = delete_a_written_volume(cloud, 40, volumes)
        own, uploads = delete_a_written_volume(cloud, 32), []
        while 'event=bin.evicted' not in cloud.log():
            uploads.append(f'/c/fill{len(uploads)}')
            check(client.call('PUT', uploads[-1], DATA)[0] == 201)
        until('its notice is left', lambda: own not in entries(admin))
        check([(one['id'], one['status']) for one in answer(admin, 'bin', 'list')] == [(own, 'evicted')])
        check('erased early' in restore(admin, own, 409)['message'] and innocent in entries(demo))
        until('the project is alerted', lambda: told(own))
        with following(cloud, bin_evicted='ringstack bin empty ID --yes'):
            command(admin, 'bin', 'empty', own, innocent, '--yes')


def test_churn(cloud):
    admin, demo, client = Api(cloud), demo_of(cloud), cloud.client()
    with report.test('a project that creates and deletes in a loop gives before a quiet one that takes more space'):
        check(all(client.call('PUT', f'/c/{i}', DATA)[0] == 201 for i in range(24)))
        quiet = delete_a_written_volume(cloud, 8)
        cinder.Api(cloud).ok(200, 'PUT', '/os-quota-sets/' + demo.project, {'quota_set': {'gigabytes': 1}})
        volumes = cinder.Api(cloud, 'demo', demo_password(cloud))
        while 'event=bin.evicted' not in cloud.log():
            delete_a_written_volume(cloud, 8, volumes)
        restore(admin, quiet)


def test_fast_writer(cloud):
    drive, = dev_drives(cloud, 1)
    with report.test('uploads wait for the space of the bin'):
        volume = delete_a_written_volume(cloud)
        check(volume in entries(Api(cloud)))
        take_the_margin(cloud, drive)
        until('the eviction begins', lambda: 'event=bin.evicted' in cloud.log(), pause=0.01)
        paths = [f'/c/{i}' for i in range(OBJECTS)]
        check(set(each(cloud, lambda client, name: client.call('PUT', name, DATA)[0], paths)) == {201})
        check(all(each(cloud, lambda client, name: client.call('GET', name)[2] == DATA, paths)))


def main():
    private_mounts()
    test_foreign_file()
    for test in test_filler, test_churn, test_fast_writer:
        cloud = Cloud('--drives', '1')
        with on_small_drives(cloud, dev_drives(cloud, 1), DRIVE_MIB):
            check(cloud.client().call('PUT', '/c')[0] == 201)
            test(cloud)
    report.exit()


if __name__ == '__main__':
    main()
