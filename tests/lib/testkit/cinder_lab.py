"""A cloud whose volumes are read and written over NBD, for the tests of encryption and retype."""
import contextlib
import os

from testkit.cinder import Api as Cinder
from testkit.cloud import check
from testkit.glance import Api as Glance
from testkit.nbd_client import Disk

MIB = 1 << 20
LUKS = {'provider': 'luks', 'control_location': 'front-end', 'cipher': 'aes-xts-plain64', 'key_size': 256}


class VolumeLab:
    def __init__(self, cloud):
        self.cloud = cloud
        self.login()
        self.api.ok(200, 'PUT', '/os-quota-sets/' + self.api.project, {'quota_set': {'volumes': 100}})

    def login(self):
        self.api, self.images = Cinder(self.cloud), Glance(self.cloud)

    def restart(self):
        self.cloud.process.kill()
        self.cloud.start()
        self.login()

    def type(self, name, encrypted=False, **specs):
        body = {'name': name, 'extra_specs': {'ringstack:' + k: v for k, v in specs.items()}}
        path = '/types/' + self.api.ok(200, 'POST', '/types', {'volume_type': body})['volume_type']['id']
        if encrypted:
            self.api.ok(200, 'POST', path + '/encryption', {'encryption': LUKS})
        return path

    def disk(self, volume):
        return Disk(self.cloud.base + 9, volume['id'])

    def read(self, volume, size, offset=0):
        with self.disk(volume) as disk:
            return disk.read(offset, size)

    def filled(self, data, **fields):
        volume = self.api.volume(**fields)
        with self.disk(volume) as disk:
            disk.write(0, data)
        return volume

    def upload(self, volume, **fields):
        path = '/volumes/' + volume['id']
        answer = self.api.action(path, 'os-volume_upload_image', {'image_name': 'upload', **fields})[
            'os-volume_upload_image'
        ]
        check(answer['disk_format'] == fields.get('disk_format', 'raw'), answer)
        self.api.until(path, 'available')
        return self.images.ok(200, 'GET', '/v2/images/' + answer['image_id'])

    def backup(self, volume, **fields):
        backup = self.api.ok(202, 'POST', '/backups', {'backup': {'volume_id': volume['id'], **fields}})['backup']
        return self.api.until('/backups/' + backup['id'], 'available')

    def restore(self, backup, **fields):
        answer = self.api.ok(202, 'POST', '/backups/%s/restore' % backup['id'], {'restore': fields})['restore']
        return self.api.until('/volumes/' + answer['volume_id'], 'available')

    def on_drives(self, *needles):
        """Those of the needles that are in any file of the cloud."""
        found = set()
        for folder, _, names in os.walk(self.cloud.data):
            for path in (os.path.join(folder, name) for name in names):
                if os.path.isfile(path):
                    for data in allocated(path):
                        found.update(needle for needle in needles if needle in data)
        return found


def allocated(path):
    """The parts of a sparse file that are not holes."""
    with contextlib.suppress(FileNotFoundError), open(path, 'rb') as f:
        end = 0
        while True:
            try:
                start = os.lseek(f.fileno(), end, os.SEEK_DATA)
                end = os.lseek(f.fileno(), start, os.SEEK_HOLE)
            except OSError:  # Only a hole is left.
                return
            yield os.pread(f.fileno(), end - start, start)
