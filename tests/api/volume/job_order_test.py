#!/usr/bin/env tests/python
"""A clone or snapshot gets the volume as it was at the request, whatever is asked of the volume right afterwards."""
from concurrent.futures import ThreadPoolExecutor

from testkit.cinder_lab import VolumeLab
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


def copy_group_then_extend(lab, _):
    def post(path, kind, **fields):
        return next(iter(lab.api.ok(202, 'POST', path, {kind: fields}, version='3.14').values()))['id']
    group = post('/groups', 'group', group_type='set', volume_types=['member'])
    source = post('/volumes', 'volume', size=1, volume_type='member', group_id=group)
    lab.api.until('/volumes/' + source, 'available')
    copy = post('/groups/action', 'create-from-src', source_group_id=group)
    lab.api.action('/volumes/' + source, 'os-extend', {'new_size': 2})
    lab.api.until('/groups/' + copy, 'available', version='3.14')
    check(lab.api.until('/volumes/' + source, 'available')['size'] == 2)


report = Report()
with Cloud('--no-compute') as cloud, ThreadPoolExecutor(AT_ONCE) as pool:
    shared = VolumeLab(cloud)
    unlimited = dict.fromkeys(('volumes', 'snapshots', 'groups'), -1)
    shared.api.ok(200, 'PUT', '/os-quota-sets/' + shared.api.project, {'quota_set': unlimited})
    with report.test('clones and snapshots keep the size from before an extension'):
        list(pool.map(copy_then_extend, [shared] * 2 * AT_ONCE, range(2 * AT_ONCE)))
    with report.test('so do the clones of a group'):
        shared.type('member')
        shared.api.ok(202, 'POST', '/group_types', {'group_type': {'name': 'set'}}, version='3.11')
        list(pool.map(copy_group_then_extend, [shared] * 2 * AT_ONCE, range(2 * AT_ONCE)))
    with report.test("a job that an admin's reset has overtaken does not count for the next request"):
        first, second = (shared.images.image(payload(seed, 1 << 20) * mib) for seed, mib in ((1, 64), (2, 1)))
        volume = shared.api.volume()
        path = '/volumes/' + volume['id']
        for image in first, second:   # Each image has its disk afterwards, so that its copy begins at once.
            shared.api.volume(imageRef=image['id'])
        for image in first, second:
            shared.api.action(path, 'os-reset_status', {'status': 'available'})
            shared.api.action(path, 'os-reimage', {'image_id': image['id']}, version='3.68')
        shared.api.until(path, 'available', looks=3000)
        check(shared.read(volume, 2 << 20) == payload(2, 1 << 20) + bytes(1 << 20))
report.exit()
