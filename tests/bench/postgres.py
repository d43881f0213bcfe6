"""PostgreSQL on an NBD export, through ext4, a loop device and nbdfuse. Those need neither KVM nor an NBD driver."""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import check, until

PROGRAMS = max(Path('/usr/lib/postgresql').glob('*/bin'), key=lambda path: int(path.parent.name), default=Path())
CLIENTS = (1, 16)
SCALE = max(CLIENTS)   # With fewer branches than clients, pgbench measures the waits for their rows.
# The tables fit in memory, and the WAL's files are reused, as on a server that has run for a while.
SETTINGS = ('fsync=on', 'synchronous_commit=on', 'listen_addresses=', 'shared_buffers=512MB', 'min_wal_size=512MB')
PROBES, COMMAND_S = 20, 300


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S, **options)
    check(done.returncode == 0, done)
    return done.stdout


class Postgres(contextlib.ExitStack):
    """Overwrites the export. Needs the mount namespace of a Lab."""

    def __init__(self, uri):
        super().__init__()
        self.uri = uri
        # Only for mount points, logs and the socket. The server's user may be unable to reach TMPDIR.
        self.top = Path(tempfile.mkdtemp(prefix='ringstack-postgres-', dir='/tmp'))
        self.callback(shutil.rmtree, self.top, ignore_errors=True)
        shutil.chown(self.top, 'postgres')
        self.fuse, self.files = self.top / 'fuse', self.top / 'files'
        self.fuse.mkdir()
        self.files.mkdir()
        self.user = {'user': 'postgres', 'group': 'postgres', 'cwd': self.top,
                     'env': {'PATH': os.environ['PATH'], 'PGHOST': str(self.top)}}

    @contextlib.contextmanager
    def attached(self, *options):
        """Yields a block device."""
        log, disk = self.top / 'nbdfuse.log', self.fuse / 'disk'
        with contextlib.ExitStack() as stack:
            client = subprocess.Popen(['nbdfuse', '--connections=1', *options, disk, self.uri],
                                      stderr=stack.enter_context(log.open('w')))
            stack.callback(client.wait, COMMAND_S)
            stack.callback(subprocess.run, ['umount', '--lazy', self.fuse])
            until('nbdfuse serves', lambda: client.poll() is not None or disk.exists())
            check(client.poll() is None, log.read_text())
            device = run('losetup', '--find', '--show', '--direct-io=on', disk).strip()
            stack.callback(run, 'losetup', '--detach', device)
            yield device

    def check_flushes(self):
        """A flush of the device must become one of NBD. The log that shows this is too slow for the rounds."""
        with self.attached('-v') as device, open(device, 'r+b', buffering=0) as disk:
            for _ in range(PROBES):
                disk.write(bytes(4096))
                os.fdatasync(disk.fileno())
            sent = (self.top / 'nbdfuse.log').read_text().count('nbd_aio_flush: enter')
        check(sent >= PROBES, f'{self.uri} got {sent} of {PROBES} flushes')

    def start(self):
        self.check_flushes()
        self.device = self.enter_context(self.attached())
        run('mkfs.ext4', '-q', '-F', '-E', 'nodiscard,lazy_itable_init=0', self.device)
        run('mount', self.device, self.files)
        self.callback(run, 'umount', self.files)
        shutil.chown(self.files, 'postgres')
        data, log = self.files / 'data', self.top / 'postgres.log'
        run(PROGRAMS / 'initdb', '--no-sync', '--auth=peer', data, **self.user)
        server = subprocess.Popen([PROGRAMS / 'postgres', '-D', data, '-k', self.top, *(f'--{s}' for s in SETTINGS)],
                                  stderr=self.enter_context(log.open('w')), **self.user)
        self.callback(server.wait, COMMAND_S)
        self.callback(server.send_signal, signal.SIGQUIT)
        until('PostgreSQL serves', lambda: server.poll() is not None or 'ready to accept' in log.read_text())
        check(server.poll() is None, log.read_text())
        run(PROGRAMS / 'pgbench', '--initialize', f'--scale={SCALE}', **self.user)
        run(PROGRAMS / 'psql', '--command=CHECKPOINT', **self.user)
        run('sync', '--file-system', self.files)

    def flushes(self):
        return int(Path('/sys/block', Path(self.device).name, 'stat').read_text().split()[15])

    def commit(self, clients, seconds):
        before = self.flushes()
        text = run(PROGRAMS / 'pgbench', '--no-vacuum', '--protocol=prepared', f'--client={clients}',
                   f'--time={seconds}', **self.user)
        commits, flushes = int(re.search(r'actually processed: (\d+)', text)[1]), self.flushes() - before
        # One flush can commit a transaction of each client.
        check(0 < commits <= flushes * clients, f'{self.uri}: {commits} commits with {flushes} flushes')
        return {'rate': round(float(re.search(r'tps = ([\d.]+)', text)[1]), 1), 'ops': commits}
