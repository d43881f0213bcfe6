#!/usr/bin/env tests/python
"""Volumes on well-filled drives take every write: beside their backups, and while a machine is away.

Arguments pick cases by name."""
import contextlib
import os
import types
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from testkit import s3_client
from testkit.advice import following, names, picked
from testkit.aged_volume import AgedVolume, export_name, verify
from testkit.cinder import Api
from testkit.cloud import Cloud, Nodes, Report, check, payload, until
from testkit.small_drives import MIB, data_file_bytes, dev_drives, node_drives, on_small_drives, private_mounts
from testkit.target_backups import Record, TargetLab, Wire

DRIVE_MIB = 384
RAW_MIB = 6 * (DRIVE_MIB - 32 - 56)   # Less the reserve, the journals and the ballast.
RESENT = 0.09   # Of the volume. After so large a change, a backup sends old blocks again to keep its restore short.


def filled_volume(api: Api, port: int, policy: str, fill: float) -> tuple[Record, AgedVolume]:
    api.ok(200, 'POST', '/types', {'volume_type': {'name': 't', 'extra_specs': {'ringstack:storage_policy': policy}}})
    record = api.volume(size=1, volume_type='t')
    mib = int(RAW_MIB * fill / (1.5 if policy == 'ec-4-2' else 3))
    with AgedVolume(port, export_name(api, record['id']), mib) as volume:
        volume.fill()
    return record, volume


@contextlib.contextmanager
def backed_up_volume(fill: float = 0.65) -> Iterator[tuple[TargetLab, Wire, Record, AgedVolume]]:
    with Cloud('--no-compute') as far:
        s3 = s3_client.clients(far)[0]
        s3.create_bucket(Bucket='vault')
        wire, cloud = Wire(far.base + 1), Cloud('--no-compute', '--no-access-log')
        with on_small_drives(cloud, dev_drives(cloud), DRIVE_MIB):
            site = TargetLab(cloud, wire.url, s3.keys)
            record, volume = filled_volume(site.api, cloud.base + 9, 'replicated-3', fill)
            site.send(record)
            yield site, wire, record, volume


def check_next_backup(site: TargetLab, wire: Wire, record: Record, volume: AgedVolume, changed: float) -> None:
    sent, versions = wire.sent, list(volume.versions)
    backup = site.send(record, incremental=True)
    check(wire.sent - sent < (changed + RESENT) * len(versions) * 4096, wire.sent - sent)
    with volume:
        volume.trim(0, len(versions))
    until('the discard frees space', lambda: sum(map(data_file_bytes, dev_drives(site.cloud))) < 300 * MIB, 90)
    verify(volume.port, site.restore(backup)['id'], versions)


def base_of_a_backup() -> None:
    with backed_up_volume() as (site, wire, record, volume):
        with volume:
            volume.overwrite(0.8, 64)
        check_next_backup(site, wire, record, volume, 0.8)


def stuck_backup() -> None:
    with backed_up_volume() as (site, wire, record, volume):
        wire.cut()
        path = site.begin(record, incremental=True)
        site.until_retrying(path)
        with volume:
            volume.overwrite(0.8, 64)
        stuck = site.show(path)
        check(stuck['status'] == 'error' and 'nearly full' in stuck['fail_reason'], stuck)
        wire.mend()
        check_next_backup(site, wire, record, volume, 0.8)


def objects_beside_a_stuck_backup() -> None:
    with backed_up_volume(0.35) as (site, wire, record, volume):
        wire.cut()
        path = site.begin(record, incremental=True)
        site.until_retrying(path)
        with volume:
            volume.trim(0, len(volume.versions))
        check(site.show(path)['status'] == 'creating', site.show(path))
        site.cloud.client().call('PUT', '/c', headers={'X-Storage-Policy': 'replicated-3'})
        body = payload(1, 4 * MIB)

        def put(writer: int) -> None:
            client = site.cloud.client()
            for n in range(writer, int(RAW_MIB * 0.85 / 3 / 4), 4):
                for size in len(body), 1000:   # The small one lies in its row.
                    status = client.call('PUT', f'/c/{n}-{size}', body[:size])[0]
                    check(status == 201, (n, size, status))

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(put, range(4)))
        check('nearly full' in site.show(path)['fail_reason'], site.show(path))


def backup_into_the_cluster() -> None:
    with backed_up_volume() as (site, _, record, volume):
        made = site.api.ok(202, 'POST', '/backups', {'backup': {'volume_id': record['id']}})
        path = '/backups/' + made['backup']['id']
        until('the backup ends', lambda: site.show(path)['status'] != 'creating', 90)
        check('nearly full' in site.show(path)['fail_reason'], site.show(path))
        check('device.full' not in site.cloud.log())
        with volume:
            volume.overwrite(0.3, 64)
        volume.verify()


def restore_that_does_not_fit() -> None:
    with backed_up_volume() as (site, _, record, volume):
        path = '/backups/' + site.send(record, incremental=True)['id']
        client = site.cloud.client()
        client.call('PUT', '/c', headers={'X-Storage-Policy': 'replicated-3'})
        site.api.ok(202, 'POST', path + '/restore', {'restore': {'volume_id': record['id']}})

        def has_failed() -> bool:
            check(client.call('PUT', '/c/o', payload(1, 20000))[0] == 201)
            return site.api.ok(200, 'GET', '/volumes/' + record['id'])['volume']['status'] == 'error_restoring'
        until('the restore ends', has_failed, 90, pause=0.5)
        check('too little room' in site.show(path)['fail_reason'], site.show(path))
        site.api.action('/volumes/' + record['id'], 'os-reset_status', {'status': 'available'})
        volume.verify()


def outage(policy: str, fill: float, overwritten: float, warns: bool) -> None:
    nodes = Nodes()
    with on_small_drives(nodes, node_drives(nodes), DRIVE_MIB):
        proxy = types.SimpleNamespace(data=os.path.join(nodes.dir, 'node1'))
        _, volume = filled_volume(Api(nodes), nodes.base + 9, policy, fill)
        if warns:
            until('health warns', lambda: 'outage_capacity' in names(proxy), 90)
        with volume:
            nodes.processes[4].kill()
            volume.overwrite(overwritten, 64)
            nodes.processes[4].start()
            volume.overwrite(overwritten / 4, 64)
        print('# longest write %.1f s' % volume.longest)
        volume.verify()
        if warns:
            with following(proxy, outage_capacity='delete data'), volume:
                volume.trim(0, len(volume.versions) * 2 // 3)


def outage_replicated() -> None:
    outage('replicated-3', 0.8, 1, warns=False)


def outage_erasure_coded() -> None:
    outage('ec-4-2', 0.4, 1, warns=False)


def outage_beyond_the_advised_fill() -> None:
    outage('ec-4-2', 0.75, 0.1, warns=True)


def return_of_a_machine() -> None:
    """The machine gets the new data before it has freed the old. Objects in ec-4-2 need room on all of its drives."""
    nodes = Nodes()
    with on_small_drives(nodes, node_drives(nodes), DRIVE_MIB):
        storage_node = types.SimpleNamespace(data=os.path.join(nodes.dir, 'node2'))
        _, volume = filled_volume(Api(nodes), nodes.base + 9, 'replicated-3', 0.65)
        client = nodes.client()
        check(client.call('PUT', '/c', headers={'X-Storage-Policy': 'ec-4-2'})[0] == 201)
        with volume:
            nodes.processes[4].kill()
            volume.overwrite(1, 64)
        until('health misses the copies', lambda: 'data_degraded' in names(storage_node), 90)
        nodes.processes[4].start()

        def is_repaired() -> bool:
            status = client.call('PUT', '/c/o', payload(1, 100000))[0]
            check(status == 201, status)
            return 'data_degraded' not in names(storage_node)
        until('the machine has all data', is_repaired, 420, pause=2)
        volume.verify()


private_mounts()
report = Report()
for case in picked(base_of_a_backup, stuck_backup, objects_beside_a_stuck_backup, backup_into_the_cluster,
                   restore_that_does_not_fit, outage_replicated, outage_erasure_coded, outage_beyond_the_advised_fill,
                   return_of_a_machine):
    with report.test(case.__name__.replace('_', ' ')):
        case()
report.exit()
