#!/usr/bin/env tests/python
"""`cluster remove-drive` erases a working drive, nothing else, and says so only if it did."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import PROGRAM, Client, Report, check, until
from testkit.full_hosts import export_name
from testkit.members import Machine, run, start, wait
from testkit.nbd_client import Disk

report = Report()
MARK = b'erase-test-mark!'


def files(drive):
    return sorted(str(path.relative_to(drive)) for path in Path(drive).rglob('*'))


def marked(drive):
    return subprocess.run(['grep', '-rlaF', MARK, drive], capture_output=True, text=True).stdout.split()


def command(*args):
    return subprocess.run([PROGRAM, *args, '--data', node.data], capture_output=True, text=True, timeout=120)


def remove(drive, status=0):
    return run('remove-drive', str(drive), '--data', node.data, status=status)


def add(name):
    path = f'{top}/{name}'
    run('add-drive', path, '--data', node.data)
    return next(d['id'] for d in node.status()['devices'] if d['path'] == path), path


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top, contextlib.ExitStack() as stack:
    node = Machine(top, 'node')
    stack.callback(node.process.stop)
    node.drives += [top + '/third', top + '/fourth']
    node.init('--machines', '1', '--etcd', 'none', '--policies', 'replicated-3')
    wait(start(node))
    api, swift = Api(node, password=node.password()), Client(node.base).login(password=node.password())
    name = export_name(api, api.volume()['id'])
    objects = {f'/c/{i}': MARK * (10, 10000)[i % 2] for i in range(8)}
    check(swift.call('PUT', '/c')[0] == 201 and all(swift.call('PUT', *each)[0] == 201 for each in objects.items()))
    with Disk(node.base + 9, name) as disk:
        for i in range(40):
            disk.write(i * 4096, MARK * 256)

    with report.test('a drained drive is erased, and its data is still served', essential=True):
        drive, path = next((i, d) for i, d in enumerate(node.drives) if any('/disks/' in f for f in marked(d)))
        os.link(path + '/disks/journal-000000', top + '/same-blocks')
        check(command('cluster', 'backups', '--now').returncode == 0)
        backup = next(Path(path, 'control-backups').glob('*[0-9a-f]'))
        Path(f'{backup}.part').write_bytes(MARK)
        check('is in the rings' in remove(drive, 1) and marked(path))
        check(command('ring', 'remove', str(drive)).returncode == 0 and command('ring', 'apply').returncode == 0)

        def removed():
            with Disk(node.base + 9, name) as disk:   # Moves its journal.
                disk.write(1 << 20, bytes(512))
            return 'removed and erased' in command('cluster', 'remove-drive', str(drive)).stdout
        until('it is drained', removed, pause=0.5)
        check(files(path) == [] and not marked(top + '/same-blocks') and 'and erased' in remove(drive))
        check('NOT its free space' in remove(drive) and 'no file system to itself' in remove(drive))
        check(all(swift.call('GET', key)[2] == data for key, data in objects.items()))
        with Disk(node.base + 9, name) as disk:
            check(disk.read(0, 40 * 4096) == MARK * 256 * 40)
    with report.test('other files stay'):
        drive, shared = add('shared')
        for file in shared + '/notes', shared + '/index/notes', top + '/outside':
            Path(file).write_bytes(MARK)
        os.symlink(top + '/outside', shared + '/volumes/00009999.vol')
        check('and erased' in remove(drive) and files(shared) == ['index', 'index/notes', 'notes'])
        check(len(marked(shared)) == 2 and marked(top + '/outside'))
    with report.test('a drive that is out of service is removed, but left as it is'):
        drive, failed = add('failed')
        run('fail-drive', str(drive), '--data', node.data)
        check('NOT erased' in remove(drive) and 'journal/journal-000000' in files(failed))
    with report.test('closing writes nothing to an erased drive'):
        check(node.process.stop() == 0 and files(path) == [] and files(shared) == ['index', 'index/notes', 'notes'])
        wait(start(node))
    with report.test('an erasure that fails says so, and goes on after a crash'):
        drive, stuck = add('stuck')
        os.symlink(top, stuck + '/volumes/00009999.vol')   # It cannot be opened for writing.
        check('NOT erased' in remove(drive, 1) and 'index/CURRENT' in files(stuck))
        node.process.kill()
        os.unlink(stuck + '/volumes/00009999.vol')
        wait(start(node))
        until('it is erased', lambda: files(stuck) == [])
        check('and erased' in remove(drive) and 'journal/journal-000000' in files(failed))
    with report.test('an erased drive can be added again, and its old id does not reach it'):
        add('stuck')
        check('and erased' in remove(drive) and 'device.id' in files(stuck))
report.exit()
