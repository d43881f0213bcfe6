#!/usr/bin/env tests/python
"""Stopping the service leaves guests running. Stopping the machine shuts them down, and they return with the node.
Method: the unit's ExecStop with a stand-in for systemctl, in a /run of the test's own, and then SIGTERM."""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit import private_mounts
from testkit.cases import require
from testkit.cloud import PASSWORD, TOP, Report, check, until
from testkit.guest_net import usable
from testkit.members import Machine, run
from testkit.server_lab import ServerLab

report = Report()


def stop_service(top, machine, system):
    (top / 'systemctl').write_text(f'#!/bin/sh\necho {system}\n')
    (top / 'systemctl').chmod(0o755)
    subprocess.run([TOP + '/tools/deb/stopping'], check=True, env={'PATH': f'{top}:/usr/bin:/bin'})
    check(machine.process.stop() == 0)
    shutil.rmtree('/run/ringstack', ignore_errors=True)


def guests():
    """By the pid files in the test's own /run."""
    return [path.read_text() for path in Path('/run').glob('rs-*/qemu/*-*.pid')]


def everything(top, machine):
    (top / 'image').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')   # It ignores the power button.
    machine.process.start()
    lab = ServerLab(machine, top / 'image')
    server = lab.create(imageRef=lab.new_image('brief', top / 'image', os_shutdown_timeout='3'))
    lab.reach(server, 'ACTIVE')
    first = guests()
    with report.test('the service stops: the guest runs on', essential=True):
        stop_service(top, machine, 'degraded')
        check(len(first) == 1 and guests() == first and os.path.exists('/proc/' + first[0].strip()), first)
        machine.process.start()
    with report.test('the machine stops: the guest gets its time-out', essential=True):
        stop_service(top, machine, 'stopping')
        check(not guests() and 'Ctrl-C again' in machine.log(), machine.log()[-2000:])
    with report.test('it starts again with the node'):
        machine.process.start()
        until('the guest runs', guests, 120)
        lab.login()
        lab.reach(server, 'ACTIVE')
    with report.test('cluster shutdown ends the guest before it powers off, and the guest returns with the node'):
        pid_files = '$(cat /run/rs-*/qemu/*-*.pid 2>/dev/null)'
        (top / 'systemctl').write_text(f'#!/bin/sh\necho "$1" {pid_files} >{top}/asked\n')
        check('--yes' in run('shutdown', '--data', machine.data, status=2) and guests())
        run('shutdown', '--yes', '--data', machine.data)
        check((top / 'asked').read_text().split() == ['poweroff'])
        stop_service(top, machine, 'stopping')
        machine.process.start()
        until('the guest runs', guests, 120)
        lab.login()
        lab.reach(server, 'ACTIVE')


def main():
    require(report, 'machine stop', usable())
    private_mounts.enter(report, 'machine stop')
    subprocess.run(['mount', '-nt', 'tmpfs', '-o', 'mode=755', 'run', '/run'], check=True)
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as name:
        top, machine = Path(name), Machine(name, 'a')
        machine.process.env = {'PATH': f'{top}:{os.environ["PATH"]}'}   # The stand-in for systemctl.
        machine.drives.append(name + '/a-drive3')
        machine.init('--etcd', 'none', '--roles', 'control storage proxy compute', '--virt-type', 'qemu')
        config = Path(machine.config)
        (top / 'password').write_text(PASSWORD + '\n')
        config.write_text(config.read_text().replace('[self]\n', f'[self]\nadmin-password-file = {top}/password\n'))
        try:
            everything(top, machine)
        finally:   # Without 'keep-guests' a stop removes libvirtd, guests and networks.
            machine.process.stop()
            config.write_text(config.read_text().replace('[self]\n', '[self]\nkeep-guests = false\n'))
            machine.process.start().stop()
    report.exit()


main()
