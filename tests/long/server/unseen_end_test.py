#!/usr/bin/env tests/python
"""A guest that ends while its node or libvirtd is away is treated as if they had seen that.
A suspended guest keeps its memory when its host stops."""
import glob
import os
import signal
import time

from testkit import images
from testkit.cases import require, run_each
from testkit.cloud import Cloud, Report, check, until
from testkit.guest_faults import await_new_guest, crashes, daemon_of
from testkit.server_lab import SLOW_S, ServerLab, missing
from testkit.server_shell import Shell

DELAY_S = 3


def do_later(lab, server, command):
    with Shell(lab, server) as shell:
        shell(f'sync; sh -c "(sleep {DELAY_S}; {command}) >/dev/null 2>&1 &"')


def boot_of(lab, server):
    with Shell(lab, server) as shell:
        return shell.boot_id()


def start(lab):
    lab.cloud.process.start()
    lab.login()


def test_panic(lab, server):
    """A guest that panics while libvirtd hangs restarts, and its first QEMU ends"""
    (guest,), daemon = lab.guests(), daemon_of(lab)
    do_later(lab, server, 'echo c >/proc/sysrq-trigger')
    os.kill(daemon, signal.SIGSTOP)   # The node replaces it long after the panic.
    until('no new guest runs', lambda: set(lab.guests()) - {guest}, SLOW_S)
    lab.reach(server, 'ACTIVE')
    check(len(lab.guests()) == 1 and len(crashes(lab, server)) == 1)


def test_killed(lab, server):
    """A QEMU that is killed while the node is away has a crash in its history"""
    (guest,), before = lab.guests(), len(crashes(lab, server))
    lab.cloud.process.kill()
    os.kill(int(guest), signal.SIGKILL)
    until('it stays', lambda: not lab.guests())
    start(lab)
    await_new_guest(lab, server, guest)
    check(len(crashes(lab, server)) == before + 1)


def test_shutdown(lab, server):
    """A guest that shuts down while the node is away stays off"""
    guest, = lab.guests()
    lab.cloud.process.kill()
    os.kill(int(guest), signal.SIGTERM)   # QEMU reports that as a shutdown. This guest's own would wait for its disk.
    until('it stays', lambda: not lab.guests(), SLOW_S)
    time.sleep(1)   # For libvirtd to note the reason.
    start(lab)
    lab.reach(server, 'SHUTOFF')
    check(not lab.guests())
    lab.act(server, 'os-start', 'ACTIVE')


def test_suspended(lab, server):
    """A suspended server resumes with its memory after its host has stopped, and boots if that memory is lost"""
    boot = boot_of(lab, server)
    lab.act(server, 'suspend', 'SUSPENDED')
    check(lab.cloud.process.stop() == 0)
    start(lab)
    lab.act(server, 'resume', 'ACTIVE')
    check(boot_of(lab, server) == boot)
    lab.act(server, 'suspend', 'SUSPENDED')
    check(lab.cloud.process.stop() == 0)
    os.unlink(*saved_files(lab))
    start(lab)
    lab.act(server, 'resume', 'ACTIVE')
    check(boot_of(lab, server) != boot)


def suspend_and_lose_definition(lab, server):
    lab.act(server, 'suspend', 'SUSPENDED')
    check(lab.cloud.process.stop() == 0)
    definition, = glob.glob(lab.cloud.data + '/servers/**/etc/qemu/*.xml', recursive=True)
    os.unlink(definition)
    start(lab)


def saved_files(lab):
    return glob.glob(lab.cloud.data + '/servers/**/*.save', recursive=True)


def test_undefined(lab, server):
    """A suspended server that libvirt has forgotten resumes with its memory, and boots without it or on request"""
    boot = boot_of(lab, server)
    suspend_and_lose_definition(lab, server)
    lab.act(server, 'resume', 'ACTIVE')
    check(boot_of(lab, server) == boot)
    suspend_and_lose_definition(lab, server)
    lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
    boot, before = boot_of(lab, server), boot
    check(boot != before and not saved_files(lab))
    suspend_and_lose_definition(lab, server)
    os.unlink(*saved_files(lab))
    lab.act(server, 'resume', 'ACTIVE')
    check(boot_of(lab, server) != boot)


def test_no_network(lab):
    """A suspended server without a network keeps its memory when its host stops, and its deletion leaves nothing"""
    server = lab.create(networks='none')
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'login:')
    boot = boot_of(lab, server)
    lab.act(server, 'suspend', 'SUSPENDED')
    check(lab.cloud.process.stop() == 0)
    start(lab)
    lab.act(server, 'resume', 'ACTIVE')
    check(boot_of(lab, server) == boot)
    lab.act(server, 'suspend', 'SUSPENDED')
    check(lab.cloud.process.stop() == 0)
    start(lab)
    lab.delete(server)
    check(saved_files(lab) + glob.glob(lab.cloud.data + '/servers/**/etc/qemu/*.xml', recursive=True) == [])


def main():
    report = Report()
    require(report, 'unseen ends of guests', missing())
    with Cloud() as cloud:
        lab = ServerLab(cloud, images.path('guest.raw'))
        server = lab.create()
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'login:')
        run_each(report, [test_panic, test_killed, test_shutdown, test_suspended, test_undefined], lab, server)
        lab.delete(server)
        with report.test(test_no_network.__doc__):
            test_no_network(lab)
    report.exit()


main()
