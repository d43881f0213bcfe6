"""A server with an encrypted volume, whose backup is at a FakeS3 that can hold one part back."""
from pathlib import Path

from testkit import guest_vm
from testkit.cinder_lab import MIB, VolumeLab
from testkit.cloud import check, payload
from testkit.nbd_client import Disk
from testkit.server_lab import ServerLab

LINE = 'a line of the console'   # What the guest of one sector says.
SIZE = MIB
NEAR, HELD, FAR = 0, 256 * MIB, 800 * MIB   # Each is in another part of a backup.
HELD_PART = '/part-000001'


def hold_part(method, key, query):
    return (503, 'SlowDown') if key.endswith(HELD_PART) else None


class Contents:
    """What a volume must hold."""

    def __init__(self, cloud, volume):
        self.cloud, self.volume = cloud, volume
        self.data = {at: bytearray(payload(at, SIZE)) for at in (NEAR, HELD, FAR)}

    def disk(self):
        return Disk(self.cloud.base + 9, self.volume)

    def write(self, place, skip, size):
        self.data[place][skip:skip + size] = data = payload(skip + size, size)
        with self.disk() as disk:
            disk.write(place + skip, data)

    def trim(self, place, skip, size):
        self.data[place][skip:skip + size] = bytes(size)
        with self.disk() as disk:
            disk.trim(place + skip, size)

    def verify(self, *places):
        with self.disk() as disk:
            for at in places or self.data:
                check(disk.read(at, 2 * SIZE) == self.data[at] + bytes(SIZE), at)


def start_server(cloud):
    """Returns the lab, the server and its volume."""
    image = Path(cloud.dir, 'small.raw')
    image.write_bytes(guest_vm.small_image())
    lab = ServerLab(cloud, image)
    lab.image = lab.new_image('hasty', image, os_shutdown_timeout='0')
    VolumeLab(cloud).type('secret', encrypted=True)
    contents = Contents(cloud, lab.new_volume(volume_type='secret'))
    with contents.disk() as disk:
        for at, data in contents.data.items():
            disk.write(at, data)
    mapping = {'source_type': 'volume', 'destination_type': 'volume', 'uuid': contents.volume,
               'delete_on_termination': True}
    server = lab.create(block_device_mapping_v2=[mapping])
    lab.reach(server, 'ACTIVE')
    return lab, server, contents.volume
