#!/usr/bin/env tests/python
"""Health names the true cause when a host cannot run its servers, and its advice helps.
Method: three hosts with all roles. The guest only halts, so nothing waits for a boot."""
import os
import shutil
import signal
import subprocess
import threading
from pathlib import Path

from testkit.advice import following
from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import open_lab
from testkit.full_hosts import enclose, form, settle
from testkit.network_lab import Switch
from testkit.server_lab import SLOW_S, missing

LIBVIRTD = '/usr/sbin/libvirtd'


def breakable_libvirtd(site):
    """Returns a path. While that file exists, libvirtd ends at once."""
    real, wrapper, broken = (Path(site.dir, name) for name in ('libvirtd', 'wrapper', 'broken'))
    shutil.copy(LIBVIRTD, real)
    wrapper.write_text(f'#!/bin/sh\n[ ! -e {broken} ] && exec {real} "$@"\n')
    wrapper.chmod(0o755)
    subprocess.run(['mount', '--bind', wrapper, LIBVIRTD], check=True)
    site.callback(subprocess.run, ['umount', '-l', LIBVIRTD])
    return broken


def cut_power(lab, host):
    """Only this host has guests, so only this host has a libvirtd."""
    daemons = [path.read_text() for path in Path('/run').glob('rs-*/libvirtd.pid')]
    host.process.kill()
    for pid in daemons + lab.guests():
        os.kill(int(pid), signal.SIGKILL)
    until('a guest is left', lambda: not lab.guests())


def test_libvirtd(lab, hosts, server, broken):
    """a host whose libvirtd cannot start after a power cut is named, and its server returns after the repair"""
    one, two, _ = hosts
    broken.touch()
    cut_power(lab, two)
    starting = threading.Thread(target=two.process.start, daemon=True)
    starting.start()
    with following(one, hypervisor_down='servers/log/output') as advice:
        check(two.name in advice.found['hypervisor_down']['cause'])
        broken.unlink()
    starting.join(SLOW_S)
    until('the guest stays off', lab.guests, SLOW_S)
    lab.reach(server, 'ACTIVE')
    settle(hosts)


def test_interrupted(lab, hosts, server, broken):
    """an interrupted cluster shutdown and health both say how to go on, and that starts the server again"""
    one = hosts[0]
    with subprocess.Popen([*one.inside, PROGRAM, 'cluster', 'shutdown', '--yes', '--data', one.data],
                          stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True,
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as command:
        until('no host halts', lambda: one.logged('/cluster/stop-guests'))
        command.send_signal(signal.SIGINT)
        check('systemctl restart ringstack' in command.communicate(timeout=SLOW_S)[1])
    with following(one, servers_stranded="run 'systemctl restart ringstack'"):
        check(not lab.guests())
        for host in hosts:
            check(host.process.stop() == 0)
            host.process.start()
    settle(hosts)
    lab.login()
    until('the guest stays off', lab.guests, SLOW_S)
    lab.reach(server, 'ACTIVE')


def test_suspended(lab, hosts, server, broken):
    """a suspended server leaves a dead host by the commands that health gives"""
    one, two, three = hosts
    until('the host has no witnesses', lambda: all(host['fencing'] for host in one.command('auto-restart')['hosts']))
    lab.act(server, 'suspend', 'SUSPENDED')
    one.command('drain', three.name, '--undo')
    two.process.kill()
    advised = "or run 'openstack server set --state error ID' and 'openstack server evacuate ID'"
    with following(one, servers_stranded=advised):
        lab.api.ok(202, 'POST', f'/servers/{server}/action', {'os-resetState': {'state': 'error'}})
        lab.api.ok(200, 'POST', f'/servers/{server}/action', {'evacuate': {}}, version='2.29')
    until('it stays in ERROR', lambda: lab.show(server)['status'] != 'ERROR', SLOW_S)
    check(lab.reach(server, 'ACTIVE', 'SHUTOFF')['OS-EXT-SRV-ATTR:host'] == three.name)
    lab.delete(server)


def main():
    report = Report()
    require(report, 'advice for hosts', missing())
    enclose()
    with Switch() as site:
        systemctl = Path(site.dir, 'bin/systemctl')   # A shutdown that is not interrupted in time switches nothing off.
        systemctl.parent.mkdir()
        systemctl.write_text('#!/bin/sh\n')
        systemctl.chmod(0o755)
        os.environ['PATH'] = f'{systemctl.parent}:{os.environ["PATH"]}'
        broken = breakable_libvirtd(site)
        one, _, three = hosts = form(site)
        lab = open_lab(one)
        for host in one, three:
            one.command('drain', host.name)
        Path(site.dir, 'deaf').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')
        server = lab.create(imageRef=lab.new_image('deaf', site.dir + '/deaf', os_shutdown_timeout='10'))
        lab.reach(server, 'ACTIVE')
        for case in test_libvirtd, test_interrupted, test_suspended:
            with report.test(case.__doc__, essential=True):
                case(lab, hosts, server, broken)
    report.exit()


main()
