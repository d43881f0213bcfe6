"""Volume backups at a target, for their tests and benchmark."""
import contextlib
import json
import os
import random
import socket
import subprocess
import threading
from typing import Any

from testkit.cinder_lab import MIB, VolumeLab
from testkit.cloud import PROGRAM, Cloud, check, payload, until_seen
from testkit.targets import add_target

BLOCK = 4096
ZONES = '3.51'  # The microversion that lets a backup name its availability zone.
Record = dict[str, Any]


class Wire:
    """Relays TCP to a port on loopback. Counts what is sent there, and can be cut."""

    def __init__(self, port: int) -> None:
        self.port, self.sent, self.cut_at = port, 0, float('inf')
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.url = 'http://127.0.0.1:%d' % self.listener.getsockname()[1]
        self.lock = threading.Lock()
        threading.Thread(target=self.accept, daemon=True).start()

    def cut(self, after: int = 0) -> None:
        self.cut_at = self.sent + after

    def mend(self) -> None:
        self.cut_at = float('inf')

    def accept(self) -> None:
        while True:
            threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near: socket.socket) -> None:
        with contextlib.suppress(OSError), near, socket.create_connection(('127.0.0.1', self.port)) as far:
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            back = threading.Thread(target=self.pump, args=(far, near, False), daemon=True)
            back.start()
            self.pump(near, far, True)
            back.join()

    def pump(self, source: socket.socket, sink: socket.socket, outward: bool) -> None:
        with contextlib.suppress(OSError):
            while (data := source.recv(MIB)) and self.sent < self.cut_at:
                with self.lock:
                    self.sent += len(data) * outward
                sink.sendall(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class TargetLab(VolumeLab):
    """A cloud that has the target 'far' with the bucket 'vault'."""

    def __init__(self, cloud: Cloud, endpoint: str, keys: dict[str, str]) -> None:
        super().__init__(cloud)
        self.api.ok(200, 'PUT', '/os-quota-sets/' + self.api.project, {'quota_set': {'backups': 1000}})
        self.key = os.path.join(cloud.data, 'recovery-key')
        add_target(cloud.data, 'far', endpoint, keys, '--bucket', 'vault', '--prefix', 'site',
                   '--project', self.api.project)

    def begin(self, volume: Record, **fields: object) -> str:
        """Returns the new backup's path."""
        body = {'backup': {'volume_id': volume['id'], 'availability_zone': 'far', **fields}}
        return '/backups/' + self.api.ok(202, 'POST', '/backups', body, version=ZONES)['backup']['id']

    def send(self, volume: Record, **fields: object) -> Record:
        return self.api.until(self.begin(volume, **fields), 'available', looks=100000)

    def show(self, path: str) -> Record:
        return self.api.ok(200, 'GET', path)['backup']

    def until_retrying(self, path: str) -> Record:
        return until_seen('no trouble is shown', lambda: self.show(path), lambda b: b['fail_reason'], seconds=120)

    def command(self, *args: str, status: int = 0) -> tuple[list[Record], str]:
        """Runs `ringstack cluster volume-backup`. Returns its backups and its errors."""
        done = subprocess.run([PROGRAM, 'cluster', 'volume-backup', *args, '--json', '--data', self.cloud.data],
                              capture_output=True, text=True, timeout=1800)
        check(done.returncode == status, (done.returncode, done.stderr))
        return json.loads(done.stdout)['backups'] if done.stdout else [], done.stderr

    def fill(self, volume: Record, size: int, offset: int = 0, seed: int = 0) -> None:
        with self.disk(volume) as disk:
            for at in range(0, size, 4 * MIB):
                disk.write(offset + at, payload(seed + at, min(4 * MIB, size - at)))

    def scatter(self, volume: Record, size: int, seed: int, percent: int = 1) -> None:
        """Overwrites a share of the first 'size' bytes, block by block."""
        rng = random.Random(seed)
        with self.disk(volume) as disk:
            for block in rng.sample(range(size // BLOCK), size // BLOCK * percent // 100):
                disk.write(block * BLOCK, rng.randbytes(BLOCK))
