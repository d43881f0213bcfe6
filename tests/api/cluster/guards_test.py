#!/usr/bin/env tests/python
"""Commands that would strand or lose something say what, change nothing, and go on with --force.
Method: a control node with the drives, a proxy with a guest that only halts, and a host without other roles."""
from pathlib import Path

from testkit.advice import following
from testkit.cases import require
from testkit.cloud import PASSWORD, PROGRAM, Report, check, until
from testkit.compute_hosts import open_lab
from testkit.full_hosts import FullHost, enclose
from testkit.guest_net import enter
from testkit.lab import on
from testkit.network_lab import Switch
from testkit.server_lab import missing


def leave(host, *options, status=0):
    return on(host, 'cluster', 'leave', '--config', host.config, *options, status=status)


def start(host):
    site.callback(host.process.kill)
    host.process.start()


def boot(host):
    server = lab.create(imageRef=image, host=host.name, version='2.74')
    lab.reach(server, 'ACTIVE')
    return server


report = Report()
require(report, 'guards', missing())
enclose()
with Switch() as site:
    Path(site.dir, 'password').write_text(PASSWORD)
    control, proxy, host = (FullHost(site, number, PROGRAM) for number in (1, 2, 3))
    token = control.enrol('init', roles='control storage', drives=3)['token']
    start(control)
    for machine, roles in (proxy, 'proxy compute'), (host, 'compute'):
        machine.enrol('join', token, roles=roles, drives=0)
        start(machine)
    enter('/run/netns/' + proxy.space)
    lab = open_lab(proxy)
    Path(site.dir, 'deaf').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')
    image = lab.new_image('deaf', site.dir + '/deaf', os_shutdown_timeout='0')

    with report.test('a backup replaces only an earlier backup of the cluster'):
        file = Path(site.dir, 'file')
        file.write_text('the recovery key')
        check('--force' in on(control, 'cluster', 'backup', file, status=1) and file.read_text() == 'the recovery key')
        for options in ['--force'], [], ['--verify']:
            on(control, 'cluster', 'backup', file, *options)
    with report.test('a host with a running or stopped server does not leave, and is not removed', essential=True):
        running, stopped = boot(proxy), boot(host)
        lab.act(stopped, 'os-stop', 'SHUTOFF')
        for machine, server in (proxy, running), (host, stopped):
            for options in [], ['--now']:
                check(f'strand 1 server, {server}, on host {machine.name}' in leave(machine, *options, status=1))
            check(Path(machine.config).exists())
        lab.delete(running)
        check(stopped in on(control, 'cluster', 'remove', '3', status=1))
    with report.test('the only proxy neither leaves nor gives up its role while the cloud has a server'):
        check('only proxy' in leave(proxy, status=1))
        check('only proxy' in on(proxy, 'cluster', 'set-roles', 'compute', '--config', proxy.config, status=1))
    with report.test('after --force, health does not advise bringing the host back, and its advice helps'):
        leave(host, '--force')
        host.process.kill()
        service, = lab.api.ok(200, 'GET', '/os-services?host=' + host.name, version='2.53')['services']
        lab.api.ok(200, 'PUT', '/os-services/' + service['id'], {'forced_down': True}, version='2.53')
        with following(proxy, servers_stranded=['has left the cluster', 'openstack server evacuate ID']) as advice:
            check('bring' not in advice.found['servers_stranded']['fix'])
            lab.api.ok(200, 'POST', f'/servers/{stopped}/action', {'evacuate': {}}, version='2.29')
        until('the server moves', lambda: lab.show(stopped)['OS-EXT-SRV-ATTR:host'] == proxy.name)
        lab.reach(stopped, 'SHUTOFF')
        lab.delete(stopped)
    with report.test('a reset of admin fails if its node may not delete a join token'):
        check('control role' in on(proxy, 'cluster', 'reset-admin', '--revoke', status=1))
    with report.test('the only proxy gives up its role with --force, and an empty host leaves without'):
        on(proxy, 'cluster', 'set-roles', 'compute', '--config', proxy.config, '--force')
        check('has left' in leave(proxy))
report.exit()
