#!/usr/bin/env tests/python
"""After `cluster remove-drive` and `leave`, the raw image of a drive has none of its data, or the command says why."""
import contextlib
import mmap
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import PROGRAM, Client, Report, check, until
from testkit.full_hosts import export_name
from testkit.members import Machine, start, wait
from testkit.members import run as cluster
from testkit.nbd_client import Disk
from testkit.small_drives import MIB, private_mounts, run

MARK = b'erase-test-mark!'
WHOLLY, PARTLY = 'and erased, with its free space', 'NOT its free space'
MKFS = {'ext4': ('-b', '4096', '-E', 'lazy_itable_init=0,lazy_journal_init=1'), 'xfs': (), 'btrfs': ()}


class Image:
    """A sparse drive. A loop device on ramfs cannot discard, as a hard disk cannot."""
    def __init__(self, stack, kind, discards=False, mib=320):
        self.path, self.discards = tempfile.mkdtemp(dir=top, prefix=kind), discards
        self.file = Path(top if discards else top + '/ram', os.path.basename(self.path) + '.img')
        self.file.touch()
        stack.callback(self.file.unlink)
        os.truncate(self.file, mib * MIB)
        run('mkfs.' + kind, '-q', *MKFS[kind], str(self.file))
        run('mount', '-o', 'loop', str(self.file), self.path)
        stack.callback(run, 'umount', '--lazy', self.path)
        self.device = Path('/sys/block', os.path.basename(run('findmnt', '-no', 'SOURCE', self.path).strip()))
        check((int((self.device / 'queue/discard_max_bytes').read_text()) > 0) == discards)

    def soil(self, mib=None):
        """Leaves marks in that much free space, or in all that a file can have."""
        with open(self.path + '/old', 'wb', buffering=0) as old:
            with contextlib.suppress(OSError):
                for _ in range(mib or 1 << 20):
                    old.write(MARK * (MIB // len(MARK)))
            os.fsync(old.fileno())
        os.unlink(self.path + '/old')

    def marked_kib(self):
        run('sync', '-f', self.path)
        blocks = at = 0
        with open(self.file, 'rb') as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as raw:
            while (at := raw.find(MARK, at)) >= 0:
                blocks, at = blocks + 1, (at // 4096 + 1) * 4096
        return blocks * 4

    def has_marks(self):
        return self.marked_kib() > 0

    def check_erased(self, said):
        """Without discards a few blocks may be out of every file's reach. The command must then count them."""
        line = next(line for line in said.splitlines() if self.path in line)
        left = re.search(r'the last (\d+) KiB', line)
        print('#', line, flush=True)
        check(WHOLLY in line or (left and not self.discards and int(left[1]) <= 32), line)
        check(self.marked_kib() <= (int(left[1]) if left else 0) and self.is_empty(), line)

    def written_mib(self):
        run('sync', '-f', self.path)
        return int((self.device / 'stat').read_text().split()[6]) // 2048

    def is_empty(self):
        return set(os.listdir(self.path)) <= {'lost+found'}


def command(*args):
    return subprocess.run([PROGRAM, *args, '--data', node.data], capture_output=True, text=True, timeout=300)


def add(path):
    cluster('add-drive', path, '--data', node.data)
    return str(max(d['id'] for d in node.status()['devices'] if d['path'] == path))


def remove(drive):
    return cluster('remove-drive', drive, '--data', node.data)


def change_ring(*words):
    check(command('ring', *words).returncode == 0)
    until('it is applied', lambda: command('ring', 'apply').returncode == 0, 120, pause=0.5)


def test_drained(stack):
    images = [Image(stack, 'ext4'), Image(stack, 'xfs'), Image(stack, 'ext4', True), Image(stack, 'xfs', True)]
    node.drives += [top + '/third'] + [image.path for image in images]
    node.init('--machines', '1', '--etcd', 'none', '--policies', 'replicated-3')
    wait(start(node))
    with report.test('objects, names and volume blocks are gone from the raw images of drained drives', essential=True):
        drives = [str(d['id']) for image in images for d in node.status()['devices'] if d['path'] == image.path]
        for drive in range(len(node.drives)):
            check(command('ring', 'set-weight', str(drive), '100').returncode == 0)
        command('ring', 'apply')
        api, swift = Api(node, password=node.password()), Client(node.base).login(password=node.password())
        name = export_name(api, api.volume()['id'])
        objects = {f'/c/{MARK.decode()}{i}': MARK * (10, 10000)[i % 2] for i in range(200)}
        check(swift.call('PUT', '/c')[0] == 201 and all(swift.call('PUT', *each)[0] == 201 for each in objects.items()))
        with Disk(node.base + 9, name) as disk:
            for i in range(200):
                disk.write(i << 16, MARK * 4096)
        check(all(image.has_marks() for image in images))
        for drive in drives[1:]:
            check(command('ring', 'remove', drive).returncode == 0)
        change_ring('remove', drives[0])

        def is_removed(drive):
            with Disk(node.base + 9, name) as disk:   # Moves its journal.
                disk.write(100 << 20, bytes(512))
            return command('cluster', 'remove-drive', drive).returncode == 0
        for drive, image in zip(drives, images):
            until('it is drained', lambda: is_removed(drive), 240, pause=0.5)
            image.check_erased(remove(drive))
        check(all(swift.call('GET', key)[2] == data for key, data in objects.items()))


def test_once_full(stack):
    for kind in 'ext4', 'xfs':
        with report.test(f'so are the blocks that {kind} keeps free for itself'):
            image = Image(stack, kind)
            image.soil()
            image.check_erased(remove(add(image.path)))
            check(kind == 'xfs' or int(Path('/sys/fs/ext4', image.device.name, 'reserved_clusters').read_text()) > 0)


def test_thin(stack):
    with report.test('blocks that hold nothing are not written, so a thin device does not grow'):
        image = Image(stack, 'ext4', mib=512)
        image.soil(20)
        drive = add(image.path)
        before = image.written_mib()
        image.check_erased(remove(drive))
        check(image.written_mib() - before < 100)


def test_shared(stack):
    def stays(image, path, why):
        said = remove(add(path))
        check(PARTLY in said and why in said, said)
        check(image.has_marks() and not any('erasing' in name for name in os.listdir(path)))

    def bind(source):
        target = tempfile.mkdtemp(dir=top)
        run('mount', '--bind', source, target)
        stack.callback(run, 'umount', '--lazy', target)
        return target

    with report.test('a file system that something else may use is not filled, and the command says why'):
        image = Image(stack, 'ext4')
        image.soil(200)
        drive = add(image.path)
        Path(image.path, 'lost+found/rescued').write_text('kept')
        check('has other files' in remove(drive) and image.has_marks())
        os.unlink(image.path + '/lost+found/rescued')
        stays(image, bind(image.path), 'also mounted elsewhere')
        image = Image(stack, 'xfs')
        image.soil(200)
        stays(image, tempfile.mkdtemp(dir=image.path), 'no file system to itself')
        stays(image, bind(tempfile.mkdtemp(dir=image.path)), 'bind mount')
        image = Image(stack, 'btrfs')
        image.soil(100)
        stays(image, image.path, 'neither ext4 nor XFS')


def begin_removal(stack, image):
    """Returns once the erasure has reserved some space."""
    drive = add(image.path)
    removal = stack.enter_context(subprocess.Popen([PROGRAM, 'cluster', 'remove-drive', drive, '--data', node.data],
                                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
    until('it has begun', lambda: os.path.exists(image.path + '/erasing-8'), 60, pause=0.002)
    return drive, removal


@contextlib.contextmanager
def frozen(image):
    run('fsfreeze', '--freeze', image.path)
    try:
        yield
    finally:
        run('fsfreeze', '--unfreeze', image.path)


def test_interruptions(stack):
    with report.test('an erasure goes on after a stop and after a crash'):
        image = Image(stack, 'xfs')
        image.soil()
        drive, _ = begin_removal(stack, image)
        node.process.kill()
        check(image.has_marks())
        reached = len(os.listdir(image.path))
        started = start(node)
        until('it goes on', lambda: len(os.listdir(image.path)) > reached, 60, pause=0.002)
        wait(started)
        check(node.process.stop() == 0 and 'erasing-8' in os.listdir(image.path))
        wait(start(node))
        until('it ends by itself', image.is_empty, 120)
        image.check_erased(remove(drive))


def test_waiting(stack):
    with report.test('a long erasure shows its progress, holds up no other, and ends when another file appears'):
        slow, quick = Image(stack, 'ext4'), Image(stack, 'ext4', True)
        slow.soil()
        drive, removal = begin_removal(stack, slow)
        with frozen(slow):
            check('erasing' in removal.stdout.readline())
            check(re.fullmatch(rf'drive {drive}: [1-9]\d?% done\n', removal.stdout.readline()))
            check(WHOLLY in remove(add(quick.path)))
        Path(slow.path, 'notes').write_text('kept')
        check('has other files' in removal.stdout.read() and sorted(os.listdir(slow.path)) == ['lost+found', 'notes'])
        node.process.stop()
        wait(start(node))
        check('has other files' in remove(drive))


def join(stack, name, images):
    machine = Machine(top, name)
    machine.drives = [image.path for image in images]
    machine.join(cluster('token', '--data', node.data).strip(), '--roles', 'storage')
    stack.callback(machine.process.stop)
    return machine


def leave(machine):
    def has_left():
        done = subprocess.run([PROGRAM, 'cluster', 'leave', '--data', machine.data, '--config', machine.config],
                              capture_output=True, text=True, timeout=300)
        return done.returncode == 0 and done.stdout
    return until('it has left', has_left, 300)


def test_leave(stack):
    with report.test('leave erases the free space of all its drives'):
        images = [Image(stack, 'ext4'), Image(stack, 'xfs')]
        for image in images:
            image.soil(100)
        machine = join(stack, 'leaver', images)
        wait(start(machine))
        said = leave(machine)
        for image in images:
            image.check_erased(said)


def test_unprivileged(stack):
    with report.test('a node without root erases its files, and says that it cannot erase the free space'):
        image = Image(stack, 'ext4')
        machine = join(stack, 'modest', [image])
        os.chmod(top, 0o755)
        run('chown', '-R', 'nobody', machine.data, machine.config)
        run('chown', 'nobody', image.path)
        machine.process.args = ['--reuid', 'nobody', '--regid', 'nogroup', '--clear-groups',
                                shutil.copy(PROGRAM, top), *machine.process.args]
        machine.process.program = 'setpriv'
        wait(start(machine))
        said = leave(machine)
        check(PARTLY in said and 'takes root' in said and image.is_empty(), said)


private_mounts()
report = Report()
with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top, contextlib.ExitStack() as outer:
    os.mkdir(top + '/ram')
    run('mount', '-t', 'ramfs', 'ram', top + '/ram')
    outer.callback(run, 'umount', '--lazy', top + '/ram')
    node = Machine(top, 'node')
    outer.callback(node.process.stop)
    for test in (test_drained, test_once_full, test_thin, test_shared, test_interruptions, test_waiting, test_leave,
                 test_unprivileged):
        with contextlib.ExitStack() as mounts:
            test(mounts)
        node.process.stop()   # It keeps removed drives open, and so their memory.
        wait(start(node))
report.exit()
