"""A Lab whose drives are emulated hard disks: XFS on a loop device on tests/bench/platter.c."""
import mmap
import re
import struct
import subprocess
from pathlib import Path

from testkit.cloud import TOP, check, until
from testkit.lab import Lab

PLATTER = Path(TOP, 'build/tests/bench/platter')
SEEK_US, SIZE = 8000, 16 << 30
COUNTS = 'reads', 'read_seeks', 'read_bytes', 'writes', 'write_seeks', 'write_bytes'


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class PlatterLab(Lab):
    def __init__(self):
        check(PLATTER.exists(), 'run make build/tests/bench/platter')
        super().__init__()
        self.controls = []

    def drive(self, name, mib=None):
        """Only the numbered folders are drives."""
        path = super().drive(name)
        if re.search(r'\d$', name):
            self.mount_new(path)
        return path

    def mount_new(self, path):
        backing, control, served = (Path(self.top, f'platter{len(self.controls)}.{ending}')
                                    for ending in ('img', 'control', 'served'))
        served.touch()
        with backing.open('w') as file:
            file.truncate(SIZE)
        run('mkfs.xfs', '-q', backing)
        control.write_bytes(struct.pack('7q', SEEK_US, *[0] * len(COUNTS)))
        with control.open('r+') as file:
            self.controls.append(mmap.mmap(file.fileno(), 0))
        server = self.enter_context(subprocess.Popen([PLATTER, backing, control, served]))
        self.callback(server.terminate)
        until('the disk is served', lambda: served.stat().st_size)
        loop = run('losetup', '--find', '--show', '--direct-io=on', served)
        try:
            run('mount', loop, path)
        finally:
            run('losetup', '--detach', loop)   # The kernel does that when the mount ends.
        self.callback(subprocess.run, ['umount', '--lazy', path])

    def counts(self):
        """Of all disks."""
        return dict(zip(COUNTS, map(sum, zip(*(struct.unpack('7q', control)[1:] for control in self.controls)))))
