#!/usr/bin/env tests/python
"""A clone or snapshot gets the volume as it was at the request, whatever is asked of the volume right afterwards."""
from concurrent.futures import ThreadPoolExecutor

from testkit.cinder_lab import Lab
from testkit.cloud import Cloud, Report, check, payload

AT_ONCE = 12


def copy_then_extend(lab, number):
    api, data = lab.api, payload(number, 1 << 20)
    source = api.volume()
    with lab.disk(source) as disk:   # Unwritten blocks delay the copies.
        disk.write(0, data)
        snapshot = api.ok(202, 'POST', '/snapshots', {'snapshot': {'volume_id': source['id']}})['snapshot']
        clone = api.volume(wait=None, source_volid=source['id'])
        api.action('/volumes/' + source['id'], 'os-extend', {'new_size': 2})
        check(api.until('/volumes/' + source['id'], 'available')['size'] == 2)
    api.until('/snapshots/' + snapshot['id'], 'available')
    for copy in api.until('/volumes/' + clone['id'], 'available'), api.volume(snapshot_id=snapshot['id']):
        check(copy['size'] == 1 and lab.read(copy, len(data)) == data)


report = Report()
with Cloud('--no-compute') as cloud, ThreadPoolExecutor(AT_ONCE) as pool:
    shared = Lab(cloud)
    shared.api.ok(200, 'PUT', '/os-quota-sets/' + shared.api.project, {'quota_set': {'snapshots': -1}})
    with report.test('clones and snapshots keep the size from before an extension'):
        list(pool.map(copy_then_extend, [shared] * 2 * AT_ONCE, range(2 * AT_ONCE)))
report.exit()
