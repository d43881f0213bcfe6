#!/usr/bin/env tests/python
"""NBD clients of 0.5 keep their volumes through a rolling upgrade."""
import contextlib
import os
import shutil
import tempfile

from testkit import older
from testkit.cinder import Api
from testkit.cloud import PROGRAM, Report, check, until
from testkit.full_hosts import export_name, reload
from testkit.members import Machine, run, start, wait
from testkit.nbd_client import Disk

report, old, BLOCK = Report(), older.build('8b7ba77e'), b'kept' * 128


def works(disk):
    try:
        disk.write(0, BLOCK)
        return disk.read(0, 512) == BLOCK
    except (EOFError, OSError):
        return False


def opens(name):
    try:
        with Disk(proxy.base + 9, name) as disk:
            return works(disk)
    except (EOFError, OSError):
        return False


def attach(volume):
    body = {'attachment': {'volume_uuid': volume, 'connector': {'host': 'h'}}}
    made = api.ok(200, 'POST', '/attachments', body, version='3.54')['attachment']
    return '/attachments/' + made['id'], made['connection_info']['name']


def install(machine, program):
    shutil.copy(program, machine.process.program + '.new')
    os.rename(machine.process.program + '.new', machine.process.program)


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top, contextlib.ExitStack() as stack:
    control, proxy = Machine(top, 'control', old), Machine(top, 'proxy', old)
    for machine in control, proxy:
        machine.process.program = f'{top}/{machine.name}-program'
        install(machine, old)
        stack.callback(machine.process.stop)
    control.drives, proxy.drives = [f'{top}/drive{i}' for i in range(3)], proxy.drives[:1]
    control.init('--machines', '1', '--etcd', 'none', '--policies', 'replicated-3')
    wait(start(control))
    roles = '--roles', 'proxy storage'   # With a drive, a reload keeps the process's ID.
    proxy.join(run('token', '--data', control.data, *roles, program=old).strip(), *roles)
    wait(start(proxy))
    api = Api(control, password=control.password())
    volumes = [api.volume()['id'] for _ in range(4)]
    (attachment, name), (gone, stale) = attach(volumes[0]), attach(volumes[1])
    api.ok(200, 'DELETE', gone, version='3.54')
    attached, bare = Disk(proxy.base + 9, name), Disk(proxy.base + 9, export_name(api, volumes[2]))

    with report.test('beside a proxy of 0.5, every name works on both'):
        install(proxy, PROGRAM)
        reload(proxy.process)
        check(works(attached) and works(bare))
        api = Api(proxy, password=control.password())
        _, meanwhile = attach(volumes[3])
        with Disk(control.base + 9, meanwhile) as disk:
            check(works(disk))
    with report.test('after the upgrade, only the names of detached volumes have ended'):
        install(control, PROGRAM)
        reload(control.process)
        until('the name has ended', lambda: opens(meanwhile) and not opens(stale))
        reload(proxy.process)
        check(works(attached) and works(bare) and opens(name) and not opens(stale))
    with report.test('a detach ends the names of 0.5'):
        api.ok(200, 'DELETE', attachment, version='3.54')
        api.action('/volumes/' + volumes[2], 'os-terminate_connection', {'connector': {'host': 'test'}})
        _, new = attach(volumes[0])
        check(not works(attached) and not works(bare) and not opens(name) and opens(new))
report.exit()
