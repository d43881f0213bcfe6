"""Every kind of stored data, written to a rack's default policy and compared later."""
import contextlib
import json
import subprocess
from pathlib import Path
from typing import Any

from testkit.cloud import Client, check, md5, payload, until_seen
from testkit.hosts import BASE, ROOM
from testkit.rack import RackMachine
from testkit.rack_data import MIB, cinder, fill_volume, read_back, read_volume

IMAGE = payload('image', 2 * MIB)
GLANCE, CINDER = 2, 3


def call(machine: RackMachine, rank: int, method: str, path: str, body: Any = None,
         kind: str = 'application/json') -> bytes:
    with contextlib.closing(machine.client()) as swift, contextlib.closing(Client(BASE)) as client:
        client.host, client.port = machine.address, BASE + rank
        status, _, answer = client.raw(method, path, json.dumps(body) if isinstance(body, dict) else body,
                                       {'X-Auth-Token': swift.token, 'Content-Type': kind})
    check(status < 300, '%s %s: %d %r' % (method, path, status, answer))
    return bytes(answer)


def await_available(machine: RackMachine, kind: str, name: str) -> str:
    until_seen(f'the {kind} is ready', lambda: cinder(machine, 'GET', f'/{kind}s/{name}')[kind]['status'],
               lambda seen: seen == 'available')
    return name


def create(machine: RackMachine, kind: str, **fields: Any) -> str:
    return await_available(machine, kind, cinder(machine, 'POST', f'/{kind}s', {kind: fields})[kind]['id'])


def upload(machine: RackMachine, disk_format: str, body: bytes) -> str:
    fields = {'disk_format': disk_format, 'container_format': 'bare'}
    image = json.loads(call(machine, GLANCE, 'POST', '/v2/images', fields))['id']
    call(machine, GLANCE, 'PUT', f'/v2/images/{image}/file', body, 'application/octet-stream')
    return str(image)


def removals(machine: RackMachine) -> Any:
    return json.loads(machine.command('cluster', 'migrations', '--json').stdout)['removals']


class Holdings:
    """'disk' is the volume 'attached', and stays open."""

    def __init__(self, machine: RackMachine) -> None:
        self.sums = {'/old/large': md5(IMAGE), '/old/copy': md5(IMAGE)}
        self.versions = {}
        with contextlib.closing(machine.client()) as client:
            check(client.call('PUT', '/old')[0] == client.call('PUT', '/old/large', IMAGE)[0] == 201)
            check(client.call('PUT', '/old/copy', b'', {'X-Copy-From': '/old/large'})[0] == 201)
            check(client.call('PUT', '/versions', headers={'X-Versions-Enabled': 'true'})[0] == 201)
            for body in IMAGE[:40000], IMAGE[:50000]:
                version = client.call('PUT', '/versions/o', body)[1]['x-object-version-id']
                self.versions[version] = body

        Path(ROOM, 'raw').write_bytes(IMAGE)
        subprocess.run(['qemu-img', 'convert', '-f', 'raw', '-O', 'qcow2', 'raw', 'qcow2'], cwd=ROOM, check=True)
        self.packed = Path(ROOM, 'qcow2').read_bytes()
        self.image = upload(machine, 'qcow2', self.packed)
        deleted = upload(machine, 'raw', IMAGE)
        child = create(machine, 'volume', size=1, imageRef=deleted)
        call(machine, GLANCE, 'DELETE', '/v2/images/' + deleted)
        self.backup = create(machine, 'backup', volume_id=child)

        self.attached = create(machine, 'volume', size=1)
        self.disk, self.at_snapshot = fill_volume(machine, self.attached)
        self.snapshot = create(machine, 'snapshot', volume_id=self.attached, force=True)
        self.volumes = {self.attached: dict(self.at_snapshot), child: {0: IMAGE},
                        create(machine, 'volume', size=1, source_volid=child): {0: IMAGE}}
        self.write(0, payload('overwritten', MIB))

    def write(self, at: int, body: bytes) -> None:
        self.disk.write(at, body)
        self.volumes[self.attached][at] = body

    def shown_policies(self, machine: RackMachine) -> set[str]:
        hosts = [cinder(machine, 'GET', '/volumes/' + name)['volume']['os-vol-host-attr:host'] for name in self.volumes]
        with contextlib.closing(machine.client()) as client:
            return {client.call('HEAD', '/old')[1]['x-storage-policy'], *(host.split('#')[1] for host in hosts),
                    json.loads(call(machine, GLANCE, 'GET', '/v2/images/' + self.image))['stores']}

    def add_offspring(self, machine: RackMachine) -> None:
        """Volumes through which verify() reads the snapshot and the disk in the image, and a restored backup."""
        self.volumes[create(machine, 'volume', size=1, snapshot_id=self.snapshot)] = self.at_snapshot
        self.volumes[create(machine, 'volume', size=1, imageRef=self.image)] = {0: IMAGE}
        restored = cinder(machine, 'POST', f'/backups/{self.backup}/restore', {'restore': {}})['restore']['volume_id']
        self.volumes[await_available(machine, 'volume', restored)] = {0: IMAGE}

    def verify(self, machine: RackMachine) -> None:
        read_back(machine, self.sums)
        with contextlib.closing(machine.client()) as client:
            for version, body in self.versions.items():
                check(client.query('GET', '/versions/o', 'version-id=' + version)[2] == body, version)
        check(call(machine, GLANCE, 'GET', f'/v2/images/{self.image}/file') == self.packed)
        for volume, blocks in self.volumes.items():
            read_volume(machine, volume, blocks)
