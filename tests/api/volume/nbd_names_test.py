#!/usr/bin/env tests/python
"""An NBD name ends with its attachment and with its user's access, on every proxy. Only who may write sees it."""
import contextlib
import json
import tempfile

from testkit.cinder import Api
from testkit.cloud import Report, check
from testkit.keystone import keystone
from testkit.members import Machine, run, start, wait
from testkit.nbd_client import Disk

report = Report()
SERVER, BLOCK, V = '11111111-2222-3333-4444-555555555555', b'name' * 128, '3.54'


def fails(call):
    try:
        call()
    except (EOFError, OSError):
        return True
    return False


def opens(name, machine):
    def use():
        with Disk(machine.base + 9, name) as disk:
            disk.read(0, 512)
    return not fails(use)


@contextlib.contextmanager
def ending(name):
    """The name works before the block. Afterwards no proxy takes it, and the second proxy has closed its connection."""
    disk = Disk(second.base + 9, name)
    disk.write(0, BLOCK)
    yield
    check(not opens(name, first) and not opens(name, second))
    check(disk.socket.recv(1) == b'')
    names.append(name)


def identity(method, path, body=None):
    return keystone(first, method, path, body, admin.token)[0]


def grant(method, user, role, project=None):
    role = identity('GET', '/roles?name=' + role)['roles'][0]['id']
    identity(method, f'/projects/{project or home}/users/{user}/roles/{role}')


def add_user(name, role, project='home'):
    user = identity('POST', '/users', {'user': {'name': name, 'password': 'a long password'}})['user']['id']
    grant('PUT', user, role, identity('GET', '/projects?name=' + project)['projects'][0]['id'])
    return Api(first, name, 'a long password', project)


def attach(api, volume, **fields):
    body = {'attachment': {'volume_uuid': volume, 'connector': {'host': 'h'}, **fields}}
    made = api.ok(200, 'POST', '/attachments', body, version=V)['attachment']
    api.ok(204, 'POST', f'/attachments/{made["id"]}/action', {'os-complete': None}, version=V)
    return '/attachments/' + made['id'], made['connection_info']['name']


def shown(api, attachment):
    return api.ok(200, 'GET', attachment, version=V)['attachment']['connection_info'].get('name')


def initialize(api, path, host='h'):
    answer = api.action(path, 'os-initialize_connection', {'connector': {'host': host}}, 200)
    return answer['connection_info']['data']['name']


def attach_by_actions(path, host='h'):
    ann.action(path, 'os-reserve')
    name = initialize(ann, path, host)
    ann.action(path, 'os-attach', {'host_name': host, 'mountpoint': '/mnt'})
    return name


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top, contextlib.ExitStack() as stack:
    first, second, names = Machine(top, 'first'), Machine(top, 'second'), []
    for machine in first, second:
        stack.callback(machine.process.stop)
    first.drives.append(top + '/third')
    first.init('--machines', '1', '--etcd', 'none', '--policies', 'replicated-3')
    wait(start(first))
    second.drives = []
    second.join(run('token', '--data', first.data, '--roles', 'proxy').strip(), '--roles', 'proxy')
    wait(start(second))
    admin = Api(first, password=first.password())
    home, _ = (identity('POST', '/projects', {'project': {'name': n}})['project']['id'] for n in ('home', 'away'))
    ann, stranger = add_user('ann', 'member'), add_user('stranger', 'member', 'away')
    volume = ann.volume()['id']
    path = '/volumes/' + volume

    with report.test('a name ends with its attachment, and the next attachment does not revive it'):
        attachment, old = attach(ann, volume)
        check(shown(ann, attachment) == old and not opens(volume, second))
        with ending(old):
            ann.ok(200, 'DELETE', attachment, version=V)
        attachment, name = attach(ann, volume)
        check(opens(name, second) and not opens(old, second))
    with report.test('a reader sees no name, and a name cannot be altered'):
        reader = add_user('rita', 'reader')
        for target in attachment, '/attachments/detail', path, '/volumes/detail':
            check(volume + '.' not in json.dumps(reader.ok(200, 'GET', target, version=V)))
        reader.action(path, 'os-initialize_connection', {'connector': {}}, 403)
        for altered in name[:-1], name + '~s', name[:69], name.replace(ann.user, admin.user), name + '\0':
            check(not opens(altered, second))
    with report.test("a name ends with its user's access, and the names of others stay"):
        bob = add_user('bob', 'member')
        with ending(shown(bob, attachment)):
            identity('PATCH', '/users/' + bob.user, {'user': {'enabled': False}})
        identity('PATCH', '/users/' + bob.user, {'user': {'enabled': True}})
        with ending(names[-1]):
            grant('PUT', bob.user, 'reader')
            grant('DELETE', bob.user, 'member')
        grant('PUT', bob.user, 'member')
        with ending(names[-1]):
            identity('DELETE', '/users/' + bob.user)
        check(opens(name, second) and opens(shown(admin, attachment), second))
    with report.test("a member's name does not work while the project is disabled"):
        with ending(name):
            identity('PATCH', '/projects/' + home, {'project': {'enabled': False}})
        identity('PATCH', '/projects/' + home, {'project': {'enabled': True}})
        ann = Api(first, 'ann', 'a long password', 'home')
        check(opens(name, second))
    with report.test("an admin's reset ends a name"), ending(name):
        admin.action(path, 'os-reset_status', {'status': 'available', 'attach_status': 'detached'})
    with report.test('the actions of a volume end its names'):
        with ending(attach_by_actions(path)):
            ann.action(path, 'os-detach')
        with ending(attach_by_actions(path)):
            admin.action(path, 'os-force_detach', {'connector': None})
        ann.action(path, 'os-reserve')
        with ending(initialize(ann, path)):
            ann.action(path, 'os-unreserve')
        other = initialize(ann, path, 'other')
        with ending(initialize(ann, path)):
            ann.action(path, 'os-terminate_connection', {'connector': {'host': 'h', 'ip': '192.0.2.1'}})
        check(opens(other, second) and initialize(ann, path, 'other') == other)
    with report.test('a transfer ends the names, also if the volume comes back'):
        def transfer(giver, taker):
            made = giver.ok(202, 'POST', '/os-volume-transfer', {'transfer': {'volume_id': volume}})['transfer']
            body = {'accept': {'auth_key': made['auth_key']}}
            taker.ok(202, 'POST', f'/os-volume-transfer/{made["id"]}/accept', body)
        with ending(initialize(ann, path)):
            transfer(ann, stranger)
        transfer(stranger, ann)
        check(not opens(names[-1], second))
    with report.test('a deletion ends the names'):
        with ending(initialize(ann, path)):
            ann.ok(202, 'DELETE', path)
        ann.until(path, None)
    with report.test('each attachment of a multi-attach volume has its own name and mode'):
        admin.ok(200, 'POST', '/types', {'volume_type': {'name': 'many', 'extra_specs': {'multiattach': '<is> True'}}})
        volume = ann.volume(volume_type='many')['id']
        path = '/volumes/' + volume
        attachment, name = attach(ann, volume)
        _, looking = attach(ann, volume, instance_uuid=SERVER, mode='ro')
        acted = attach_by_actions(path, 'acted')
        with Disk(second.base + 9, looking) as stays:
            check(fails(lambda: stays.write(0, BLOCK)))
            last = ann.until(path, 'in-use')['attachments'][2]['attachment_id']
            with ending(acted):
                ann.action(path, 'os-detach', {'attachment_id': last})
            check(opens(name, second) and stays.read(0, 512) == BLOCK)
    with report.test('no log has a secret'):
        check('event=nbd.revoked' in second.log())
        check(not any(each[37:69] in first.log() + second.log() for each in names))
report.exit()
