"""Objects and volumes that are written through one machine of a rack, and read back through another."""
import concurrent.futures
import contextlib
import json
import time

from testkit.cloud import Client, check, md5, payload, until
from testkit.hosts import BASE
from testkit.nbd_client import Disk

MIB = 1 << 20
POLICIES = ('ec-4-2', 'replicated-3')
SIZES = (100, 20000, 70000, 20000, 300000, 20000, 70000, 2 * MIB + 1)   # Inline, one segment, several.
WRITERS = 16
NBD_PORT = BASE + 9


def fill(machine, prefix, count, pause_s=0):
    """Writes so many objects of each policy. Their sums, by path."""
    def write(first):
        sums = {}
        with contextlib.closing(machine.client()) as client:
            for i in range(first, count, WRITERS):
                for policy in POLICIES:
                    path = '/%s/%s%d' % (policy, prefix, i)
                    body = payload(path, SIZES[(i // WRITERS + first) % len(SIZES)])
                    time.sleep(pause_s)
                    status, _, answer = client.call('PUT', path, body)
                    check(status == 201, 'PUT %s: %d %r' % (path, status, answer))
                    sums[path] = md5(body)
        return sums
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        return {path: digest for sums in pool.map(write, range(WRITERS)) for path, digest in sums.items()}


def read_back(machine, sums):
    with contextlib.closing(machine.client()) as client:
        answers = ((path, client.call('GET', path)) for path in sums)
        bad = [path for path, (status, _, body) in answers if status != 200 or md5(body) != sums[path]]
    check(not bad, '%d of %d objects are unreadable: %s' % (len(bad), len(sums), bad[:3]))


def cinder(machine, method, path, body=None, refusal=None):
    with contextlib.closing(machine.client()) as swift, contextlib.closing(Client(BASE + 2)) as client:
        client.host = machine.address
        status, _, answer = client.raw(method, '/v3/' + swift.path.rpartition('_')[2] + path, body and json.dumps(body),
                                       {'X-Auth-Token': swift.token, 'Content-Type': 'application/json'})
    check(status == refusal if refusal else status < 300, '%s %s: %d %r' % (method, path, status, answer))
    return json.loads(answer)


def make_places(machine):
    """A container for each policy, and the type of the volumes."""
    with contextlib.closing(machine.client()) as client:
        for policy in POLICIES:
            check(client.call('PUT', '/' + policy, headers={'X-Storage-Policy': policy})[0] == 201, policy)
    coded = {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
    cinder(machine, 'POST', '/types', {'volume_type': coded})


def new_volume(machine):
    volume = cinder(machine, 'POST', '/volumes', {'volume': {'size': 1, 'volume_type': 'coded'}})['volume']['id']
    until('the volume is made', lambda: cinder(machine, 'GET', '/volumes/' + volume)['volume']['status'] == 'available')
    return volume


def fill_volume(machine, volume):
    """Large writes go into segments. The small ones stay in the journals, since the disk is left open."""
    disk = Disk(NBD_PORT, volume, machine.address)
    sizes = [MIB] * 6 + [3 * MIB, 4096, 8192]
    blocks = {4 * MIB * i: payload('%s%d' % (volume, i), size) for i, size in enumerate(sizes)}
    for at, body in blocks.items():
        disk.write(at, body)
    return disk, blocks


def read_volume(machine, volume, blocks):
    with Disk(NBD_PORT, volume, machine.address) as disk:
        for at, body in blocks.items():
            check(disk.read(at, len(body)) == body, 'the volume at %d' % at)
