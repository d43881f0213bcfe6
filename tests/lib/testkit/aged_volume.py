"""A volume whose contents the test knows block by block, written through several NBD connections."""
import random
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from testkit.cloud import check
from testkit.nbd_client import Disk

BLOCK, MIB = 4096, 1 << 20
NOISE = random.Random(1).randbytes(MIB)


def block_bytes(block, version):
    if version == 0:
        return bytes(BLOCK)
    at = (block * 2654435761 + version * 40503) % (MIB - BLOCK)
    return struct.pack('<QQ', block, version) + NOISE[at:at + BLOCK - 16]


def export_name(api, volume):
    """Outside of `ringstack dev`, the ID of a volume alone does not open it."""
    answer = api.action('/volumes/' + volume, 'os-initialize_connection', {'connector': {'host': 'test'}}, 200)
    return answer['connection_info']['data']['name']


def verify(port, name, versions):
    """A version of None is that of a write that failed, and may be anything."""
    with Disk(port, name) as disk:
        for first in range(0, len(versions), MIB // BLOCK):
            data = disk.read(first * BLOCK, MIB)
            for i, version in enumerate(versions[first:first + MIB // BLOCK]):
                if version is not None and data[i * BLOCK:(i + 1) * BLOCK] != block_bytes(first + i, version):
                    check(False, 'block %d of %s is not version %d' % (first + i, name, version))


class AgedVolume:
    def __init__(self, port, name, mib, connections=4):
        self.port, self.name, self.width = port, name, connections
        self.versions, self.version = [0] * (mib * MIB // BLOCK), 0
        self.rng, self.longest, self.connections = random.Random(mib), 0, []

    def __enter__(self):
        self.connections = [Disk(self.port, self.name) for _ in range(self.width)]
        return self

    def __exit__(self, *_):
        for connection in self.connections:
            connection.__exit__()

    def write(self, first, count, connection=0):
        version = self.version + 1
        data = b''.join(block_bytes(block, version) for block in range(first, first + count))
        self.versions[first:first + count] = [None] * count
        began = time.monotonic()
        try:
            self.connections[connection].write(first * BLOCK, data)
        finally:
            self.longest = max(self.longest, time.monotonic() - began)
        self.versions[first:first + count] = [version] * count

    def write_all(self, firsts, count):
        """No two ranges may overlap."""
        def work(connection):
            for first in firsts[connection::self.width]:
                self.write(first, count, connection)
        with ThreadPoolExecutor(self.width) as pool:
            list(pool.map(work, range(self.width)))
        self.version += 1

    def fill(self):
        self.write_all(range(0, len(self.versions), MIB // BLOCK), MIB // BLOCK)

    def overwrite(self, part, kib):
        """That part of the data, at random."""
        count = kib * 1024 // BLOCK
        places = range(0, len(self.versions), count)
        self.write_all(self.rng.sample(places, int(len(places) * part)), count)

    def trim(self, first, count):
        self.connections[0].trim(first * BLOCK, count * BLOCK)
        self.versions[first:first + count] = [0] * count

    def verify(self):
        verify(self.port, self.name, self.versions)


def needed_bytes(*views):
    """Of the blocks that these lists of versions hold, each counted once."""
    return BLOCK * sum(len(set(versions) - {0}) for versions in zip(*views))
