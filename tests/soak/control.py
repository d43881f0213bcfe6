"""Control-plane requests: records of Keystone and Cinder that are changed through one proxy and read through another,
logins, and volumes that are created and deleted."""
import functools
import threading
import time

from checker import RECOVERY_S, UNANSWERED_S, Value
from testkit.load import Wrong
from traffic import CINDER, FAILURES, KEYSTONE, OBJECTS, Caller, expect

RECORDS = 3     # Of each service.
PAUSE_FACTOR = 3


class Record:
    """The description of a project or a volume."""

    def __init__(self, traffic, port, kind, method, fields):
        self.traffic, self.port, self.kind, self.method = traffic, port, kind, method
        made = traffic.admin.api(port, (201, 202), 'POST', '/%ss' % kind, {kind: fields})[1]
        self.path = '/%ss/%s' % (kind, made[kind]['id'])
        self.value, self.lock, self.writer = Value(self.path), threading.Lock(), threading.Lock()

    def write(self, machine):
        with self.lock:
            text = 'write %d' % (self.value.writes + 1)
            write = self.value.write(len(text), text)
        try:
            Caller(self.traffic, machine).api(self.port, (200,), self.method, self.path,
                                              {self.kind: {'description': text}})
        except FAILURES as error:
            with self.lock:     # etcd may hold a proposal after the proxy has given up.
                self.value.fail(write, UNANSWERED_S, machine.address, repr(error))
            raise
        with self.lock:
            self.value.acknowledge(write, machine.address)

    def read(self, machine):
        with self.lock:
            may, before = self.value.look()
        try:
            status, body = Caller(self.traffic, machine).api(self.port, (200, 404), 'GET', self.path)
        except FAILURES:
            with self.lock:
                self.value.drop(may)
            raise
        if status == 404:
            raise Wrong(self.path + ' is gone')
        text = body[self.kind]['description'] or None
        with self.lock:
            self.value.seen(may, before, text and len(text), text)


class Turnover:
    """One client's short-lived volumes. Each step takes them one state further."""

    def __init__(self, caller):
        self.api = functools.partial(caller.api, CINDER)
        self.name = 'passing-%d' % caller.machine.node
        self.created, self.deleting, self.gone = set(), set(), set()
        self.since = {}     # (volume, status) -> when that was first seen.

    def step(self):
        listed = self.api((200,), 'GET', '/volumes/detail?name=' + self.name)[1]['volumes']
        volumes = {v['id']: v['status'] for v in listed}
        if self.created - set(volumes):
            raise Wrong('created volumes are not listed: %s' % (self.created - set(volumes)))
        if self.gone & set(volumes):
            raise Wrong('deleted volumes are back: %s' % (self.gone & set(volumes)))
        self.gone |= self.deleting - set(volumes)
        self.deleting &= set(volumes)
        self.since = {pair: self.since.get(pair, time.monotonic()) for pair in volumes.items()}
        if not volumes:
            made = self.api((202,), 'POST', '/volumes', {'volume': {'size': 1, 'name': self.name}})[1]
            self.created.add(made['volume']['id'])
        for volume, status in volumes.items():
            if status.startswith('error'):
                raise Wrong('volume %s has the status %s' % (volume, status))
            if time.monotonic() - self.since[volume, status] > RECOVERY_S:
                raise Wrong('volume %s has had the status %s for %d s' % (volume, status, RECOVERY_S))
            if status == 'available':
                self.created.discard(volume)
                self.deleting.add(volume)
                self.api((202,), 'DELETE', '/volumes/' + volume)


class Control:
    def __init__(self, traffic):
        self.traffic = traffic
        traffic.admin.api(CINDER, (200,), 'PUT', '/os-quota-sets/' + traffic.project, {'quota_set': {'volumes': -1}})
        self.records = []
        for i in range(RECORDS):
            self.records.append(Record(traffic, KEYSTONE, 'project', 'PATCH', {'name': 'record%d' % i}))
            self.records.append(Record(traffic, CINDER, 'volume', 'PUT', {'name': 'record%d' % i, 'size': 1}))

    def clients(self):
        return [(functools.partial(self.step, m, Turnover(Caller(self.traffic, m))), PAUSE_FACTOR)
                for m in self.traffic.rack.machines]

    def step(self, machine, turnover, rng):
        record, insist = rng.choice(self.records), self.traffic.insist
        kind = rng.choices(('read', 'write', 'turnover', 'login'), (8, 6, 4, 1))[0]
        if kind == 'read':
            insist('control read', record.path, machine, lambda: record.read(machine))
        elif kind == 'turnover':
            insist('volume turnover', turnover.name, machine, turnover.step)
        elif kind == 'login':
            insist('login', 'admin', machine, lambda: self.login(machine, rng.choice(self.traffic.sound())))
        elif record.writer.acquire(blocking=False):
            try:
                insist('control write', record.path, machine, lambda: record.write(machine))
            finally:
                record.writer.release()

    def login(self, machine, other):
        """A token is good at another proxy, whatever the clocks of the two say."""
        token = Caller(self.traffic, machine).login().token
        answer = Caller(self.traffic, other).send(OBJECTS, 'HEAD', self.traffic.account, None, {'X-Auth-Token': token})
        expect((200, 204), answer)

    def pin(self):
        return [(record.path, record.read) for record in self.records]
