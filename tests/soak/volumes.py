"""Volumes made by Cinder and written over NBD, which move from proxy to proxy. Each block is a register."""
import functools
import threading

from checker import Value
from testkit.cloud import md5, until
from testkit.load import content
from testkit.nbd_client import Disk
from traffic import CINDER, FAILURES, NBD, TIMEOUT_S, Caller

BLOCK = 4096
BLOCKS = 4096
LARGE = 256                                   # Blocks in a write that bypasses the journal.
LENGTHS = {1: 12, 4: 6, 16: 4, 64: 2, LARGE: 2}   # Blocks -> weight.
SNAPSHOTS_KEPT = 2
SNAPSHOT_PAUSE_FACTOR = 20
MOVE_EVERY = 60                               # Requests, on average.


class Blocks:
    """What each block of a disk may hold. Zeros are the register's "no object"."""

    def __init__(self, name, count=BLOCKS):
        self.values = [Value('%s block %d' % (name, i)) for i in range(count)]

    @staticmethod
    def describe(block):
        return (None, None) if block == bytes(BLOCK) else (len(block), md5(block))

    def fresh(self, first, count):
        return b''.join(content(v.key, v.writes + 1, BLOCK) for v in self.values[first:first + count])

    def write(self, first, data, send, via=''):
        values = self.values[first:first + len(data) // BLOCK]
        writes = [v.write(*self.describe(data[i * BLOCK:(i + 1) * BLOCK])) for i, v in enumerate(values)]
        try:
            send()
        except FAILURES as error:
            # A request of a broken connection never overwrites one of the next.
            for value, write in zip(values, writes):
                value.fail(write, 0, via, repr(error))
            raise
        for value, write in zip(values, writes):
            value.acknowledge(write, via)

    def verify(self, first, data):
        for i, value in enumerate(self.values[first:first + len(data) // BLOCK]):
            value.seen(*value.look(), *self.describe(data[i * BLOCK:(i + 1) * BLOCK]))


class ImpatientDisk(Disk):
    def read_exactly(self, size):
        self.socket.settimeout(TIMEOUT_S)
        return super().read_exactly(size)


class Volume:
    def __init__(self, traffic, policy):
        self.traffic, self.name = traffic, 'volume-' + policy
        api = functools.partial(traffic.admin.api, CINDER)
        api((200,), 'POST', '/types',
            {'volume_type': {'name': policy, 'extra_specs': {'ringstack:storage_policy': policy}}})
        self.id = api((202,), 'POST', '/volumes',
                      {'volume': {'size': 1, 'name': self.name, 'volume_type': policy}})[1]['volume']['id']
        until(self.name + ' is available',
              lambda: api((200,), 'GET', '/volumes/' + self.id)[1]['volume']['status'] == 'available')
        self.blocks, self.lock = Blocks(self.name), threading.Lock()
        self.machine, self.disk, self.pinned = traffic.rack.machines[0], None, False

    def clients(self):
        return [(self.step, 1), (self.snapshot_step, SNAPSHOT_PAUSE_FACTOR)]

    def rotate_snapshots(self, machine):
        """One step further. The snapshots pin all segments, so the cleaner has to write bundles."""
        api = functools.partial(Caller(self.traffic, machine).api, CINDER)
        listed = api((200,), 'GET', '/snapshots/detail?volume_id=' + self.id)[1]['snapshots']
        if any(snapshot['status'] in ('creating', 'deleting') for snapshot in listed):
            return
        if len(listed) > SNAPSHOTS_KEPT:
            api((202,), 'DELETE', '/snapshots/' + min(listed, key=lambda s: s['created_at'])['id'])
        else:
            api((202,), 'POST', '/snapshots', {'snapshot': {'volume_id': self.id, 'force': True}})

    def snapshot_step(self, rng):
        machine = rng.choice(self.traffic.sound())
        if not self.pinned:
            self.traffic.insist('volume snapshot', self.name, machine, lambda: self.rotate_snapshots(machine))

    def disconnect(self):
        if self.disk:
            self.disk.socket.close()
        self.disk = None

    def on(self, machine, request):
        """Runs request(disk) with the volume open at this machine."""
        with self.lock:
            if machine is not self.machine:
                self.disconnect()
            self.machine = machine
            try:
                self.disk = self.disk or ImpatientDisk(NBD, self.id, machine.address)
                request(self.disk)
            except FAILURES:
                self.disconnect()
                raise

    def write(self, first, count, disk, sending=None):
        data = self.blocks.fresh(first, count)

        def send():
            if sending:
                sending()
            disk.write(first * BLOCK, data)
        self.blocks.write(first, data, send, self.machine.address)

    def trim(self, first, count, disk):
        self.blocks.write(first, bytes(count * BLOCK), lambda: disk.trim(first * BLOCK, count * BLOCK),
                          self.machine.address)

    def read(self, first, count, disk):
        self.blocks.verify(first, disk.read(first * BLOCK, count * BLOCK))

    def step(self, rng):
        if self.pinned:
            return
        machine = self.machine
        if machine not in self.traffic.sound() or rng.randrange(MOVE_EVERY) == 0:
            machine = rng.choice(self.traffic.sound())
        count = rng.choices(list(LENGTHS), LENGTHS.values())[0]
        action = rng.choices((self.write, self.read, self.trim), (12, 7, 1))[0]
        request = functools.partial(action, rng.randrange(BLOCKS - count + 1), count)
        self.traffic.insist('volume ' + action.__name__, self.name, machine, lambda: self.on(machine, request))

    def interrupt_write(self, machine, first, fault, delay_s):
        """Calls fault() so long after a large write through this machine has begun."""
        timer = threading.Timer(delay_s, fault)
        request = functools.partial(self.write, first, LARGE, sending=timer.start)
        self.traffic.attempt('volume write', self.name, machine, lambda: self.on(machine, request))
        if timer.ident is None:
            timer.start()
        timer.join()

    def read_all(self, machine):
        def request(disk):
            for first in range(0, BLOCKS, LARGE):
                self.read(first, LARGE, disk)
        self.on(machine, request)
        self.pinned = False

    def pin(self):
        self.pinned = True
        return [(self.name, self.read_all)]
