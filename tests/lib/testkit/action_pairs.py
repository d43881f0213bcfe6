"""Sends two actions on a server, volume, snapshot and port at once, as controllers do, and checks where they end.

The guests only halt, so they start at once and never answer. Their disks are on SCSI, which unplugs without them."""
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import queue
import re

from testkit.cloud import check, until, until_seen
from testkit.nova import demo_of
from testkit.server_lab import ServerLab

REST_S = 80   # Less than a detach waits for a guest.
VERSIONS = {'compute': '2.79', 'volume': '3.51'}
SERVICES = {'servers': 'compute', 'ports': 'network', 'images': 'image'}
PREFIXES = {'compute': '/v2.1', 'volume': '/v3', 'network': '/v2.0', 'image': '/v2'}
HALTING_DISK = b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa' + bytes((1 << 20) - 512)

# 'needs' are words of the scenes in which the action is accepted. 'ends' is the server's status after it.
Action = collections.namedtuple('Action', 'method path body needs ends', defaults=(None, '', None))


def on_server(name, body=None, needs='', ends=None):
    return Action('POST', '/servers/$server/action', {name: body}, needs, ends)


def on_volume(name, body, needs=''):
    return Action('POST', '/volumes/$volume/action', {name: body}, needs)


SERVER_ACTIONS = {
    'start': on_server('os-start', None, 'stopped', 'ACTIVE'),
    'stop': on_server('os-stop', None, 'running', 'SHUTOFF'),
    'reboot': on_server('reboot', {'type': 'HARD'}, 'running', 'ACTIVE'),
    'soft-reboot': on_server('reboot', {'type': 'SOFT'}, 'running', 'ACTIVE'),
    'pause': on_server('pause', None, 'running', 'PAUSED'),
    'suspend': on_server('suspend', None, 'running', 'SUSPENDED'),
    'rescue': on_server('rescue', {}, 'running', 'RESCUE'),
    'shelve': on_server('shelve', None, 'stopped', 'SHELVED_OFFLOADED'),
    'resize': on_server('resize', {'flavorRef': 'other'}, 'stopped', 'VERIFY_RESIZE'),
    'rebuild': on_server('rebuild', {'imageRef': '$image'}, 'stopped'),
    'image': on_server('createImage', {'name': '$name'}),
    'delete-server': Action('DELETE', '/servers/$server'),
}
LINK_ACTIONS = {
    'attach': Action('POST', '/servers/$server/os-volume_attachments',
                     {'volumeAttachment': {'volumeId': '$volume'}}, 'free'),
    'detach': Action('DELETE', '/servers/$server/os-volume_attachments/$volume', None, 'attached'),
    'attach-port': Action('POST', '/servers/$server/os-interface',
                          {'interfaceAttachment': {'port_id': '$port'}}, 'free'),
    'detach-port': Action('DELETE', '/servers/$server/os-interface/$port', None, 'attached'),
}
PORT_ACTIONS = {
    'update-port': Action('PUT', '/ports/$port', {'port': {'security_groups': []}}),
    'delete-port': Action('DELETE', '/ports/$port'),
}
VOLUME_ACTIONS = {
    'extend': on_volume('os-extend', {'new_size': 2}),
    'retype': on_volume('os-retype', {'new_type': 'packed', 'migration_policy': 'on-demand'}),
    'upload': on_volume('os-volume_upload_image', {'image_name': '$name', 'force': True}),
    'revert': on_volume('revert', {'snapshot_id': '$snapshot'}, 'free'),
    'clone': Action('POST', '/volumes', {'volume': {'name': '$name', 'source_volid': '$volume'}}),
    'backup': Action('POST', '/backups', {'backup': {'name': '$name', 'volume_id': '$volume', 'force': True}}),
    'snapshot': Action('POST', '/snapshots', {'snapshot': {'name': '$name', 'volume_id': '$volume', 'force': True}}),
    'delete-volume': Action('DELETE', '/volumes/$volume?cascade=true', None, 'free'),
    'from-snapshot': Action('POST', '/volumes', {'volume': {'name': '$name', 'snapshot_id': '$snapshot'}}),
    'backup-snapshot': Action('POST', '/backups',
                              {'backup': {'name': '$name', 'volume_id': '$volume', 'snapshot_id': '$snapshot'}}),
    'delete-snapshot': Action('DELETE', '/snapshots/$snapshot'),
}
ACTIONS = {**SERVER_ACTIONS, **LINK_ACTIONS, **PORT_ACTIONS, **VOLUME_ACTIONS}
WAYS_BACK = {'PAUSED': 'unpause', 'SUSPENDED': 'resume', 'RESCUE': 'unrescue', 'SHELVED_OFFLOADED': 'unshelve',
             'VERIFY_RESIZE': 'revertResize'}


def all_pairs():
    """Each is 'POWER USE FIRST SECOND'. A scene that cannot matter to a pair is left out."""
    for power, use in itertools.product(('stopped', 'running'), ('attached', 'free')):
        names = [name for name, action in ACTIONS.items() if action.needs in ('', power, use)]
        for pair in itertools.product(names, repeat=2):
            linked, of_server = LINK_ACTIONS.keys() & pair, SERVER_ACTIONS.keys() & pair
            if use == 'free' and not linked and (of_server or power == 'running'):
                continue
            yield ' '.join((power, use, *pair))


def halting_lab(cloud):
    """A lab whose 'api' is a member without quotas, and whose 'admin' is the admin."""
    path = os.path.join(cloud.dir, 'halting.raw')
    with open(path, 'wb') as file:
        file.write(HALTING_DISK)
    lab = ServerLab(cloud, path)
    lab.image = lab.new_image('halting', path, visibility='public', os_shutdown_timeout='0', hw_disk_bus='scsi',
                              hw_scsi_model='virtio-scsi')
    lab.new_flavor('other')
    lab.admin, lab.api = lab.api, demo_of(cloud)
    lab.admin.ok(200, 'PUT', '//v2.0/networks/' + lab.network, {'network': {'shared': True}}, service='network')
    lab.admin.ok(200, 'POST', '//v3/types', service='volume',
                 body={'volume_type': {'name': 'packed', 'extra_specs': {'ringstack:compression': 'True'}}})
    lab.admin.ok(200, 'PUT', '//v3/os-quota-sets/' + lab.api.project, service='volume',
                 body={'quota_set': dict.fromkeys(('volumes', 'snapshots', 'backups'), -1)})
    lab.admin.ok(200, 'PUT', '/os-quota-sets/' + lab.api.project, {'quota_set': {'instances': -1, 'cores': -1}})
    return lab


class Scene:
    """The resources of one pair. The server goes on to the next pair if it survives."""

    def __init__(self, lab, pair, server=None):
        self.lab = lab
        self.power, self.use, *self.pair = pair.split()
        self.ids = {'name': os.urandom(8).hex(), 'image': lab.image, 'server': server}
        self.accepted = []

    def fill(self, text):
        return re.sub(r'\$(\w+)', lambda found: self.ids[found[1]], text)

    def send(self, method, path, body=None):
        service = SERVICES.get(re.match(r'/(\w+)', path)[1], 'volume')
        headers = {'X-Auth-Token': self.lab.api.token, 'Content-Type': 'application/json'}
        if service in VERSIONS:
            headers['OpenStack-API-Version'] = f'{service} {VERSIONS[service]}'
        connection = http.client.HTTPConnection('127.0.0.1', self.lab.cloud.base + self.lab.api.RANKS[service], REST_S)
        connection.request(method, PREFIXES[service] + self.fill(path), body and self.fill(json.dumps(body)), headers)
        return connection

    @staticmethod
    def receive(connection):
        with contextlib.closing(connection):
            answer = connection.getresponse()
            data = answer.read()
        check(answer.status < 300 or answer.status in (400, 404, 409), (answer.status, data))
        return answer.status, json.loads(data) if data and answer.status < 300 else data

    def do(self, method, path, body=None, *_):
        status, answer = self.receive(self.send(method, path, body))
        check(status < 300, (method, path, body, answer))
        return answer

    def show(self, kind):
        if kind not in self.ids:
            return None
        status, answer = self.receive(self.send('GET', f'/{kind}s/${kind}'))
        return None if status == 404 else answer[kind]

    def named(self, kind):
        return self.do('GET', f'/{kind}{"" if kind == "images" else "/detail"}?name=$name')[kind]

    def server_at_rest(self):
        return until_seen('the server is busy', lambda: self.show('server'),
                          lambda server: not server or not server['OS-EXT-STS:task_state'], REST_S)

    def bring_server(self, wanted):
        """Also shows that the server still works."""
        status = self.server_at_rest()['status']
        if status in WAYS_BACK:
            cannot_resume = status == 'SUSPENDED' and 'delete-port' in self.accepted
            self.do(*(ACTIONS['reboot'] if cannot_resume else on_server(WAYS_BACK[status])))
            status = self.server_at_rest()['status']
        if status != wanted:
            self.do(*on_server('os-start' if wanted == 'ACTIVE' else 'os-stop'))
        server = self.server_at_rest()
        check(server['status'] == wanted, server.get('fault'))

    def prepare(self):
        used = str([ACTIONS[name] for name in self.pair])
        self.ids['server'] = self.ids['server'] or self.lab.create(networks='none')
        self.ids['volume'] = self.lab.new_volume(name=self.ids['name'])
        if '$snapshot' in used:
            self.ids['snapshot'] = self.do(*ACTIONS['snapshot'])['snapshot']['id']
        if '$port' in used:
            self.ids['port'] = self.do('POST', '/ports', {'port': {'network_id': self.lab.network}})['port']['id']
        self.status = 'ACTIVE' if self.power == 'running' else 'SHUTOFF'
        self.bring_server(self.status)
        if self.use == 'attached':
            if 'port' in self.ids:
                self.do(*ACTIONS['attach-port'])
            self.do(*ACTIONS['attach'])
        self.await_truth()

    def is_linked(self, attach, detach):
        if {detach, 'delete-server'} & set(self.accepted):
            return False
        return self.use == 'attached' or attach in self.accepted

    def untruths(self):
        """What differs from the sum of the accepted requests."""
        server, volume, port = self.show('server'), self.show('volume'), self.show('port')
        for kind, found in ('server', server), ('volume', volume), ('port', port):
            if kind in self.ids and bool(found) == (f'delete-{kind}' in self.accepted):
                yield f'the {kind} is {found and found["status"]}'
        attached = self.is_linked('attach', 'detach')
        plugged = bool(port) and self.is_linked('attach-port', 'detach-port')
        if server:
            ends = {ACTIONS[name].ends for name in self.accepted} - {None} or {self.status}
            if server['status'] not in ends or server['OS-EXT-STS:task_state']:
                yield f'the server is {server["status"]}, {server["OS-EXT-STS:task_state"]}: {server.get("fault")}'
            if (len(server['os-extended-volumes:volumes_attached']), len(server['addresses'])) != (attached, plugged):
                yield f'the server has {server["os-extended-volumes:volumes_attached"]} and {server["addresses"]}'
        if port and port['device_id'] != (self.ids['server'] if plugged else ''):
            yield f'the port belongs to "{port["device_id"]}"'
        if volume:
            seen = volume['status'], len(volume['attachments']), volume['size'], volume['volume_type'] == 'packed'
            if seen != ('in-use' if attached else 'available', attached, 1 + ('extend' in self.accepted),
                        'retype' in self.accepted):
                yield f'the volume is {seen}'
        good = {'available', 'active'}
        if 'image' in self.pair and (self.accepted != self.pair or not server):   # The other action overtook it.
            good.add('killed')
        for kind in 'volumes', 'snapshots', 'backups', 'images':
            for one in self.named(kind):
                if one['id'] != self.ids['volume'] and one['status'] not in good:
                    yield f'one of the {kind} is {one["status"]}'

    def await_truth(self):
        until_seen(f'after {self.accepted}', lambda: next(self.untruths(), None), lambda wrong: not wrong, REST_S,
                   pause=0.2)

    def end_wait_for_guest(self):
        """A hard reboot. One that is refused comes behind an action that ends the guest too."""
        if self.receive(self.send(*ACTIONS['reboot'][:3]))[0] < 300:
            self.accepted.append('reboot')

    def clear(self):
        if self.show('server'):
            self.bring_server(self.status)
            if self.is_linked('attach', 'detach'):
                self.do(*ACTIONS['detach'])
                until('the volume stays', lambda: not self.show('server')['os-extended-volumes:volumes_attached'])
        if 'port' in self.ids and self.show('server'):   # The guest would hold on to the interface.
            self.do(*ACTIONS['delete-server'])
            until('the server stays', lambda: not self.show('server'), REST_S)
        if self.show('port'):
            self.do(*ACTIONS['delete-port'])
        for kind in 'images', 'backups', 'snapshots', 'volumes':
            for one in self.named(kind):
                self.do('DELETE', f'/{kind}/{one["id"]}')
            until_seen(f'{kind} stay', lambda: self.named(kind), lambda left: not left, REST_S)

    def play(self):
        """Returns the server, if it is left."""
        self.prepare()
        sent = [self.send(*ACTIONS[name][:3]) for name in self.pair]
        answers = [self.receive(connection) for connection in sent]
        self.accepted = [name for name, (status, _) in zip(self.pair, answers) if status < 300]
        check(self.accepted, answers)
        if self.power == 'running' and {'soft-reboot', 'detach-port'} & set(self.accepted):
            if 'image' in self.accepted:
                self.server_at_rest()
            self.end_wait_for_guest()
        self.await_truth()
        self.clear()
        return self.show('server') and self.ids['server']


def play_pairs(lab, report, pairs, at_once=6):
    servers = queue.SimpleQueue()
    for _ in range(at_once):
        servers.put(None)

    def play(pair):
        server = None
        try:
            server = Scene(lab, pair, servers.get()).play()
        finally:
            servers.put(server)

    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        playing = {pool.submit(play, pair): pair for pair in pairs}
        for done in concurrent.futures.as_completed(playing):
            with report.test(playing[done]):
                done.result()
    with report.test('the servers can be deleted'):
        for server in lab.made:
            lab.delete(server)
        check(lab.guests() == [])
