#!/usr/bin/env tests/python
"""A node waits for what a booting machine gives it late.
Method: in the test's own namespaces, /dev has a stand-in for KVM, and a script before the real libvirtd holds it up."""
import os
import re
import shutil
import signal
import stat
import subprocess
import tempfile
from pathlib import Path

from testkit import private_mounts
from testkit.cloud import Report, check, until
from testkit.members import Machine, start, wait

report = Report()
KVM_GROUP = 36
LIBVIRTD = '''#!/bin/sh
echo $$ >>{0}/started
[ ! -e {0}/broken ] || {{ echo 'it is broken' >&2; exit 1; }}
while [ -e {0}/slow ]; do sleep 0.1; done
exec {0}/libvirtd "$@"
'''


def dev_without_kvm(top):
    dev = top / 'dev'
    dev.mkdir()
    subprocess.run(['mount', '-nt', 'tmpfs', '-o', 'mode=755', 'dev', dev], check=True)
    (dev / 'net').mkdir()
    for name in 'null', 'zero', 'random', 'urandom', 'net/tun':
        (dev / name).touch()
        private_mounts.bind('/dev/' + name, dev / name)
    subprocess.run(['mount', '-n', '--move', dev, '/dev'], check=True)


def load_kvm():
    os.mknod('/dev/kvm', stat.S_IFCHR | 0o600, 0)   # Device 0:0 needs no privilege.


def run_udev():
    os.chown('/dev/kvm', 0, KVM_GROUP)
    os.chmod('/dev/kvm', 0o660)


def configure(machine, **keys):
    text = Path(machine.config).read_text()
    for key, value in keys.items():
        key = key.replace('_', '-')
        text = re.sub(f'(?m)^{key} = .*\n', '', text).replace('[self]\n', f'[self]\n{key} = {value}\n')
    Path(machine.config).write_text(text)


def start_waiting(machine, what):
    before = machine.log().count('cloud.waiting for=' + what)
    starting = start(machine)
    until(lambda: 'it does not wait: ' + machine.log()[-2000:],
          lambda: machine.log().count('cloud.waiting for=' + what) > before or starting[1], 60)
    check(not starting[1], starting[1])
    return starting


def daemons(top):
    return [int(pid) for pid in (top / 'started').read_text().split()]


def runs(pid):
    try:
        return str(Path(f'/proc/{pid}/cmdline').read_bytes()).count('libvirtd') > 0
    except OSError:
        return False


def hypervisor(top, machine):
    servers = Path(machine.data, 'servers')
    (servers / 'etc/qemu').mkdir(parents=True)
    (servers / 'etc/qemu/left.xml').touch()   # As of a server, so that the node starts libvirtd.

    with report.test('a libvirtd that ends is started again, and a slow one is awaited', essential=True):
        (top / 'broken').touch()
        (top / 'slow').touch()
        starting = start_waiting(machine, 'hypervisor')
        (top / 'broken').unlink()
        until('it waits', lambda: 'cloud.waiting for=libvirtd' in machine.log() and runs(daemons(top)[-1]), 60)
        check('it is broken' in (servers / 'log/output.1').read_text())

    with report.test('the next process waits for the same daemon', essential=True):
        before = daemons(top)
        machine.process.process.kill()
        starting[0][0].join()
        starting = start_waiting(machine, 'libvirtd')
        (top / 'slow').unlink()
        wait(starting)
        check(daemons(top) == before and 'servers    emulated' in machine.process.banner, daemons(top))

    with report.test('a daemon from before /dev/kvm is replaced', essential=True):
        check(machine.process.stop() == 0 and runs(before[-1]))
        load_kvm()
        run_udev()
        configure(machine, virt_type='kvm')   # The stand-in would not pass the probe.
        machine.process.start()
        check(not runs(before[-1]) and f'libvirt-qemu:x:{KVM_GROUP}:' in (servers / 'group').read_text())

    with report.test('a host that had KVM waits for it, and for its group'):
        before = daemons(top)
        check(machine.process.stop() == 0)
        os.unlink('/dev/kvm')
        starting = start_waiting(machine, 'kvm')
        machine.process.process.kill()
        starting[0][0].join()
        load_kvm()
        starting = start_waiting(machine, 'kvm')
        run_udev()
        wait(starting)
        check('servers    KVM' in machine.process.banner and daemons(top) == before, machine.process.banner)


def addresses(machine):
    with report.test('late addresses are awaited, and a peer whose name does not resolve is no obstacle'):
        check(machine.process.stop() == 0)
        config = Path(machine.config)
        config.write_text(config.read_text().replace('address = 127.0.0.1:', 'address = 192.0.2.1:')
                          + '\n[node 9]\naddress = late.invalid:6200\n')
        configure(machine, listen='192.0.2.2', tunnel_address='192.0.2.3')
        starting = start_waiting(machine, 'address')
        for n, key in enumerate(('address', 'listen', 'tunnel-address'), 1):
            until('it waits for ' + key, lambda: f'for=address key={key} address=192.0.2.{n}' in machine.log(), 60)
            subprocess.run(['ip', 'address', 'add', f'192.0.2.{n}/32', 'dev', 'lo'], check=True)
        wait(starting)


def main():
    if not os.path.exists('/usr/sbin/libvirtd'):
        report.skip('slow boot', 'libvirtd is not installed')
        report.exit()
    private_mounts.enter(report, 'slow boot')
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as name:
        top = Path(name)
        subprocess.run(['mount', '-nt', 'tmpfs', '-o', 'mode=755', 'run', '/run'], check=True)
        dev_without_kvm(top)
        shutil.copy('/usr/sbin/libvirtd', top)
        (top / 'started').touch()
        (top / 'script').write_text(LIBVIRTD.format(top))
        (top / 'script').chmod(0o755)
        private_mounts.bind(top / 'script', '/usr/sbin/libvirtd')
        machine = Machine(name, 'a')
        machine.drives.append(name + '/a-drive3')
        machine.init('--etcd', 'none', '--roles', 'control storage proxy compute')
        configure(machine, own_namespace='false')
        try:
            hypervisor(top, machine)
            addresses(machine)
        finally:
            machine.process.stop()
            for pid in filter(runs, daemons(top)):
                os.kill(pid, signal.SIGKILL)
    report.exit()


main()
