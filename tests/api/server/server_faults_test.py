#!/usr/bin/env tests/python
"""A server that should run does, or health says why not: its guest crashes, or what the host runs for it hangs.
An argument picks the cases that have it in their function's name."""
import contextlib
import glob
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.parse

from testkit import images
from testkit.advice import following
from testkit.cases import require
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.guest_faults import await_new_guest, crashes, daemon_of
from testkit.hypervisors import client_of
from testkit.keystone import request
from testkit.nova import Api
from testkit.server_lab import SLOW_S, ServerLab, missing
from testkit.server_shell import Shell


def warnings(lab):
    done = subprocess.run([PROGRAM, 'health', '--json', '--data', lab.cloud.data], capture_output=True, timeout=60)
    report = json.loads(done.stdout)
    return {finding['name']: finding for finding in report['checks']}


def test_libvirtd(lab, server):
    """libvirtd hangs with a request pending: health says so, it is replaced, and the request is carried out"""
    guests, daemon = lab.guests(), daemon_of(lab)
    os.kill(daemon, signal.SIGSTOP)
    try:
        lab.api.ok(202, 'POST', f'/servers/{server}/action', {'pause': None})
        with following(lab.cloud, hypervisor_down='the node restarts libvirtd by itself'):
            lab.reach(server, 'PAUSED')
    finally:
        if daemon_of(lab) == daemon:
            os.kill(daemon, signal.SIGCONT)
    check(daemon_of(lab) != daemon and lab.guests() == guests)
    lab.act(server, 'unpause', 'ACTIVE')


def test_short_stalls(lab, server):
    """libvirtd stalls for a moment while several calls wait, and the node lives on"""
    daemon = daemon_of(lab)
    for action, state in [('pause', 'PAUSED'), ('unpause', 'ACTIVE')] * 2:
        os.kill(daemon, signal.SIGSTOP)
        try:
            lab.api.ok(202, 'POST', f'/servers/{server}/action', {action: None})
            askers = [threading.Thread(target=lab.api.call, args=('GET', f'/servers/{server}/diagnostics'))
                      for _ in range(3)]
            for asker in askers:
                asker.start()
                asker.join(0.3)
        finally:
            os.kill(daemon, signal.SIGCONT)
        for asker in askers:
            asker.join()
        lab.reach(server, state)
    check(daemon_of(lab) == daemon)


def test_libvirt_client(lab, server):
    """The process of libvirt's client hangs with a request pending, and dies: health says so, and the guest lives on"""
    guests, daemon, node = lab.guests(), daemon_of(lab), lab.cloud.process.process
    client, = client_of(node.pid)
    os.kill(client, signal.SIGSTOP)
    try:
        lab.api.ok(202, 'POST', f'/servers/{server}/action', {'pause': None})
        until('health is silent', lambda: 'hypervisor_down' in warnings(lab), 60)
    finally:
        with contextlib.suppress(ProcessLookupError):   # The node has killed it.
            os.kill(client, signal.SIGKILL)
    lab.reach(server, 'PAUSED')
    lab.act(server, 'unpause', 'ACTIVE')
    check(node.poll() is None and lab.guests() == guests and daemon_of(lab) == daemon)
    until('health still warns', lambda: 'hypervisor_down' not in warnings(lab), 60)


def test_paused(lab, server):
    """A paused server boots after a power cut"""
    lab.act(server, 'pause', 'PAUSED')
    (guest,), daemon = lab.guests(), daemon_of(lab)
    lab.cloud.process.kill()
    os.kill(daemon, signal.SIGKILL)
    os.kill(int(guest), signal.SIGKILL)
    state, = glob.glob(f'/run/rs-*/qemu/{server}.xml')
    os.unlink(state)   # /run does not outlast a power cut.
    lab.cloud.process.start()
    lab.login()
    await_new_guest(lab, server, guest)


def test_crashes(lab, server):
    """A guest that panics or is killed, even paused, restarts three times; health then names it, with good advice"""
    guest, = lab.guests()
    with Shell(lab, server) as shell:
        shell.ask('echo c >/proc/sysrq-trigger', 'sysrq')
        await_new_guest(lab, server, guest)
    for paused in False, True:
        if paused:
            lab.act(server, 'pause', 'PAUSED')
        guest, = lab.guests()
        os.kill(int(guest), signal.SIGKILL)
        await_new_guest(lab, server, guest)
    check(len(crashes(lab, server)) == 3 and 'servers_crashed' not in warnings(lab))
    os.kill(int(lab.guests()[0]), signal.SIGKILL)
    with following(lab.cloud, servers_crashed='openstack server reboot --hard ID') as advice:
        check(server in advice.found['servers_crashed']['cause'], advice.found)
        check(lab.show(server)['status'] == 'SHUTOFF' and 'stays off' in crashes(lab, server)[0]['message'])
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
    own = f'http://127.0.0.1:{lab.cloud.base + 11}/api/project'
    entries = json.load(request(f'{own}/activity?find={server}', token=lab.api.token))['entries']
    actions = [entry['action'] for entry in entries]
    check(actions.count('server.crashed') == 4 and 'server.done' in actions, actions)
    until('the server has no history', lambda: any(json.load(request(
        f'{own}/history?server={server}&span=week', token=lab.api.token))['series']['memory_used']), SLOW_S)


def test_console_maker(lab, server):
    """a console's URL and its open connection end with the user who asked for them"""
    def call(status, method, path, body=None):
        return lab.api.ok(status, method, '/v3' + path, body, service='identity')

    def connect():
        link = socket.create_connection((url.hostname, url.port), 60)
        link.sendall((f'GET /?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nConnection: Upgrade\r\n'
                      'Upgrade: websocket\r\n'
                      'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n').encode())
        with link:
            return link.makefile('rb')

    user = call(201, 'POST', '/users', {'user': {'name': 'ann', 'password': 'ann'}})['user']['id']
    role = call(200, 'GET', '/roles?name=member')['roles'][0]['id']
    call(204, 'PUT', f'/projects/{lab.api.project}/users/{user}/roles/{role}')
    body = {'remote_console': {'protocol': 'serial', 'type': 'serial'}}
    ann = Api(lab.cloud, 'ann', 'ann', 'admin')
    made = ann.ok(200, 'POST', f'/servers/{server}/remote-consoles', body, version='2.60')
    url = urllib.parse.urlsplit(made['remote_console']['url'])
    with connect() as stream:
        check(b' 101 ' in stream.readline())
        call(204, 'DELETE', '/users/' + user)
        began = time.monotonic()
        stream.read()
        check(time.monotonic() - began < 25, 'only the time-out of a silent client has ended it')
    with connect() as stream:
        check(b' 403 ' in stream.readline())


def main():
    report = Report()
    require(report, 'faults of servers', missing())
    with Cloud() as cloud:
        lab = ServerLab(cloud, images.path('guest.raw'))
        server = lab.create()
        lab.reach(server, 'ACTIVE')
        lab.says(server, 'login:')
        for case in (test_console_maker, test_libvirt_client, test_crashes, test_short_stalls, test_libvirtd,
                     test_paused):
            if all(word in case.__name__ for word in sys.argv[1:]):
                with report.test(case.__doc__):
                    case(lab, server)
        lab.delete(server)
    report.exit()


main()
