#!/usr/bin/env tests/python
"""Scripts for release 0.4 go on when a restored server is ACTIVE. What needs a whole disk then waits for the fill."""
from testkit.cinder import Api
from testkit.cinder_lab import VolumeLab
from testkit.cloud import Report, check, until
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import flip
from testkit.lazy_restores import HELD, HELD_PART, LINE, Contents, hold_part, start_server
from testkit.protection import ProtectedCloud
from testkit.recovery import answer, reaches

VERSION = '3.51'   # With groups, and backups at targets.
report, far = Report(), FakeS3()
vault = far.make('vault')


def create(kind, **fields):
    return f'/{kind}s/' + api.ok(202, 'POST', f'/{kind}s', {kind: fields}, VERSION)[kind]['id']


def id_of(path):
    return path.rpartition('/')[2]


def status(path):
    if path.startswith('/images/'):
        return lab.api.ok(200, 'GET', '//v2' + path, service='image')['status']
    return next(iter(api.ok(200, 'GET', path, None, VERSION).values()))['status']


def await_status(path, wanted):
    until(f'{path} is {wanted}', lambda: status(path) == wanted, 120)


class Restored:
    """A restored server whose volume lacks a part."""

    def __init__(self):
        restore = answer(lab.api, 'backup', 'restore', point['id'], '--detach')
        self.restore, self.server = '/restores/' + restore['id'], restore['server_id']
        self.root, self.volume = restore['volume_ids']
        self.path = '/volumes/' + self.volume
        lab.reach(self.server, 'ACTIVE')

    def snapshot(self):
        return create('snapshot', volume_id=self.volume, force=True)

    def clone(self):
        return create('volume', source_volid=self.volume)

    def backup(self, **fields):
        return create('backup', volume_id=self.volume, force=True, **fields)

    def upload(self):
        made = api.action(self.path, 'os-volume_upload_image', {'image_name': 'upload', 'force': True})
        return '/images/' + made['os-volume_upload_image']['image_id']

    def detach(self):
        lab.act(self.server, 'os-stop', 'SHUTOFF', {})
        lab.api.ok(202, 'DELETE', f'/servers/{self.server}/os-volume_attachments/{self.volume}')
        await_status(self.path, 'available')

    def group(self):
        kind = api.ok(202, 'POST', '/group_types', {'group_type': {'name': self.volume}}, VERSION)['group_type']['id']
        group = create('group', group_type=kind, volume_types=['secret'])
        await_status(group, 'available')
        api.ok(202, 'PUT', group, {'group': {'add_volumes': self.volume}}, VERSION)
        await_status(group, 'available')
        return id_of(group)


def clone_group(group):
    made = api.ok(202, 'POST', '/groups/action', {'create-from-src': {'source_group_id': group}}, VERSION)
    return '/groups/' + made['group']['id']


def create_image(server):
    body = {'createImage': {'name': 'image'}}
    return '/images/' + lab.api.ok(202, 'POST', f'/servers/{server}/action', body, '2.45')['image_id']


def delete_image(path):
    lab.api.ok(204, 'DELETE', '//v2' + path, service='image')


def hold_root(method, key, query):
    """The root disk has only a first part."""
    return (503, 'SlowDown') if method == 'GET' and key.endswith('/part-000000') else None


def hold_reads(method, key, query):
    return hold_part(method, key, query) if method == 'GET' else None


with ProtectedCloud(compute=True) as cloud:
    cloud.add_target(far, cloud.dir)
    lab, original, _ = start_server(cloud)
    api = Api(cloud)
    quotas = {name: -1 for name in ('volumes', 'snapshots', 'backups')}
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': quotas})
    point = answer(lab.api, 'backup', 'create', '--server', original, '--target', 'far')
    lab.act(original, 'os-stop', 'SHUTOFF', {})

    with report.test('a restore in place names the quicker way to a running server'):
        far.refuse = hold_reads
        in_place = '/restores/' + answer(lab.api, 'backup', 'restore', point['id'], '--in-place', '--detach')['id']
        until('the server is held', lambda: lab.show(original)['OS-EXT-STS:task_state'] == 'restoring')
        refusal = str(lab.api.ok(409, 'POST', f'/servers/{original}/action', {'os-start': None}))
        far.refuse = None
        reaches(lab.api, in_place, 'completed')
        check('without --in-place' in refusal, refusal)

    with report.test('a request that waits can be deleted', essential=True):
        far.refuse = hold_reads
        first = Restored()
        for make in first.snapshot, first.clone, first.backup, lambda: first.backup(availability_zone='far'):
            api.delete(make())
            await_status(first.path, 'in-use')
        image = first.upload()
        delete_image(image)
        await_status(first.path, 'in-use')
        check(id_of(image) not in str(lab.api.ok(200, 'GET', '//v2/images', service='image')))
        group = first.group()
        snapshot, copy = create('group_snapshot', group_id=group), clone_group(group)
        api.ok(202, 'DELETE', snapshot, None, VERSION)
        api.action(copy, 'delete', {'delete-volumes': True}, version=VERSION)
        for path in snapshot, copy:
            api.until(path, None, version=VERSION)

    with report.test('requests wait, and then have the whole disk'):
        second, third = Restored(), Restored()
        snapshot, clone = first.snapshot(), first.clone()
        waiting = [snapshot, clone, create('group_snapshot', group_id=group), clone_group(group)]
        check('waits for it' in str(api.action(first.path, 'os-extend', {'new_size': 2}, 400, version='3.42')))
        waiting += [first.backup(), second.backup(availability_zone='far')]
        image = third.upload()
        lab.act(second.server, 'shelve', 'SHELVED_OFFLOADED')
        lab.restart()
        api = Api(cloud)
        check([status(path) for path in waiting] == ['creating'] * len(waiting))
        check(status(image) == 'saving')
        far.refuse = None
        for path in waiting:
            await_status(path, 'available')
        await_status(image, 'active')
        sources = {'snapshot_id': id_of(snapshot)}, {'imageRef': id_of(image), 'volume_type': 'secret'}
        copies = [api.volume(**source)['id'] for source in sources]
        copies += [VolumeLab(cloud).restore({'id': id_of(backup)})['id'] for backup in waiting[-2:]]
        for volume in *copies, id_of(clone):
            Contents(cloud, volume).verify()
        for restored in first, second, third:
            lab.delete(restored.server)

    with report.test('an image of a server waits for its root disk, unless it is deleted'):
        far.refuse = hold_root
        server = Restored().server
        image = create_image(server)
        for action in 'os-stop', 'migrate', 'shelve':
            lab.api.ok(409, 'POST', f'/servers/{server}/action', {action: None})
        delete_image(image)
        lab.reach(server, 'ACTIVE')
        image = create_image(server)
        check(status(image) == 'saving')
        far.refuse = None
        await_status(image, 'active')
        lab.reach(server, 'ACTIVE')
        lab.delete(server)

    with report.test('a retype that moves data waits'):
        far.refuse = hold_root
        restored = Restored()
        root = '/volumes/' + restored.root
        VolumeLab(cloud).type('packed', compression='True')
        api.action(root, 'os-retype', {'new_type': 'packed', 'migration_policy': 'on-demand'})
        check(status(root) == 'retyping')
        far.refuse = None
        await_status(root, 'in-use')
        check(api.ok(200, 'GET', root)['volume']['volume_type'] == 'packed')
        lab.says(restored.server, LINE)
        lab.delete(restored.server)

    with report.test('a restore onto the volume is refused until the volume is filled'):
        far.refuse = hold_reads
        restored = Restored()
        restored.detach()
        Contents(cloud, restored.volume).write(HELD, 0, 4096)
        request = 'POST', waiting[-2] + '/restore', {'restore': {'volume_id': restored.volume}}
        check('still being restored' in str(api.ok(400, *request)))
        far.refuse = None
        reaches(lab.api, restored.restore, 'completed')
        api.ok(202, *request)
        await_status(restored.path, 'available')
        Contents(cloud, restored.volume).verify()
        lab.delete(restored.server)

    with report.test('damage fails the requests that wait, and refuses new ones'):
        far.refuse = hold_reads
        flip(*vault.current(point['disks'][1]['id'] + HELD_PART).values())
        first, second = Restored(), Restored()
        group = first.group()
        waiting = [first.snapshot(), first.clone(), create('group_snapshot', group_id=group), clone_group(group),
                   first.backup(availability_zone='far')]
        image = second.upload()
        far.refuse = None
        for path in waiting:
            await_status(path, 'error')
        await_status(image, 'killed')
        for restored in first, second:
            await_status(restored.path, 'in-use')
        body = {'snapshot': {'volume_id': first.volume, 'force': True}}
        check('damaged' in str(api.ok(400, 'POST', '/snapshots', body)))
report.exit()
