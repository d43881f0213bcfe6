#!/usr/bin/env tests/python
"""Servers that move between two hosts: alive, cold, and away from a host that is gone. Needs what server_life_test.py needs; both hosts are processes here."""
import base64
import os
import re
import socket
import subprocess
import urllib.parse

from testkit import guest_vm, images
from testkit.cloud import Report, check, until
from testkit.guest_work import CHECK, LOAD
from testkit.hypervisors import PHASE_TRIES_MAX, PHASES, freeze_in_phase, libvirt_states
from testkit.machines import Machines
from testkit.server_lab import SLOW_S, ServerLab, missing

report = Report()
STOP_PORT = 7000
ANYWHERE = {'host': None, 'block_migration': 'auto'}
SILENT_S_MAX = 20   # No answer to a ping; a guest that moves stands still for a second or two, but this machine may have much else to do.

# The guest's user data. Who connects to STOP_PORT ends the writers, and then all that they wrote is read again.
WORK = r'''#!/bin/sh
cd /dev/disk/by-id && ln -s virtio-%.20s virtio-data && mkdir /run/tools && mount -o ro virtio-%.20s /run/tools && ln -s /run/tools /tools || exit 1
(nc -l -p %d </dev/null; touch /run/stop) &
(/tools/load; /tools/check; echo "checked: $?") &
'''

# Says again and again which boot this is, as long as its disk takes writes.
TELL_BOOT = b'''#!/bin/sh
(while date >/now && sync; do echo "boot $(cat /proc/sys/kernel/random/boot_id)."; sleep 1; done) &
'''


def host_of(lab, server):
    return lab.show(server)['OS-EXT-SRV-ATTR:host']


def first_words(lab, server, protocol, kind, wanted=rb'RFB 003|login: '):
    """What a console's WebSocket says when somebody presses enter, which a screen takes for a wrong greeting."""
    body = {'remote_console': {'protocol': protocol, 'type': kind}}
    url = urllib.parse.urlsplit(lab.api.ok(200, 'POST', '/servers/%s/remote-consoles' % server, body, version='2.60')['remote_console']['url'])
    with socket.create_connection((url.hostname, url.port), 60) as s:
        s.sendall(('GET /?token=%s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n'
                   'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n' % (url.query[-48:], url.netloc)).encode())
        s.sendall(b'\x82\x81\0\0\0\0\r')   # One masked byte.
        said = b''
        while not re.search(wanted, re.sub(rb'\x82[\0-\x7d]', b'', said)):   # A guest may say it letter by letter, each in a frame.
            more = s.recv(4096)
            check(more, said)
            said += more
    return re.sub(rb'\x82[\0-\x7d]', b'', said)


def test_moves(hosts, lab):
    server = lab.create(host='host2', version='2.74')
    lab.reach(server, 'ACTIVE')
    check(host_of(lab, server) == 'host2')
    with report.test('servers: what only its host knows is told by any'):   # The first one is asked.
        numbers = lab.api.ok(200, 'GET', '/servers/%s/diagnostics' % server, version='2.48')
        check(numbers['state'] == 'running' and numbers['num_disks'] == 1 and numbers['cpu_details'][0]['time'] > 0, numbers)
        counters = lab.api.ok(200, 'GET', '/servers/%s/counters' % server)['counters']
        check(set(counters) == {'cpu_details', 'disk_details', 'nic_details'} and counters['cpu_details'][0]['time'] > 0, counters)
        lab.says(server, 'login:')
        check(b' 101 ' in first_words(lab, server, 'vnc', 'novnc') and b'login: ' in first_words(lab, server, 'serial', 'serial'))
    with report.test('servers: one moves to another host while it runs'):
        lab.act(server, 'os-migrateLive', 'ACTIVE', ANYWHERE, version='2.30')
        check(host_of(lab, server) == 'host1' and len(lab.guests()) == 1)
        check(b'login: ' in first_words(lab, server, 'serial', 'serial'))   # It waits for a name, as it did on the other one.
    with report.test('servers: one that is paused moves there and back, and stays so'):
        lab.act(server, 'pause', 'PAUSED')
        for target in 'host2', 'host1':
            lab.act(server, 'os-migrateLive', 'PAUSED', ANYWHERE, version='2.30')
            check(host_of(lab, server) == target and ["state='paused'" in text for text in libvirt_states(server).values()] == [True])
        lab.act(server, 'unpause', 'ACTIVE')
        check(b'login: ' in first_words(lab, server, 'serial', 'serial'))
    with report.test('servers: a cold migration, and back'):
        lab.act(server, 'migrate', 'VERIFY_RESIZE')
        check(host_of(lab, server) == 'host2')
        lab.act(server, 'revertResize', 'ACTIVE')
        check(host_of(lab, server) == 'host1' and len(lab.guests()) == 1)
        lab.act(server, 'migrate', 'VERIFY_RESIZE')
        lab.act(server, 'confirmResize', 'ACTIVE', status=204)
        check(host_of(lab, server) == 'host2')
    service = [s['id'] for s in lab.api.ok(200, 'GET', '/os-services', version='2.53')['services'] if s['host'] == 'host2' and s['binary'] == 'nova-compute'][0]
    with report.test('servers: evacuated from a host that is gone, and not there when it is back'):
        hosts.nodes[2].kill()
        check(len(lab.guests()) == 1, 'the guest ended with the process')
        lab.api.ok(200, 'PUT', '/os-services/' + service, {'forced_down': True}, version='2.53')
        lab.act(server, 'evacuate', 'ACTIVE', {}, status=200, version='2.60')
        check(host_of(lab, server) == 'host1')
        hosts.nodes[2].start()
        until('two guests have one disk', lambda: len(lab.guests()) == 1, 30)
    with report.test('servers: off the shelf at the host that is named; evacuated since 2.95, one waits to be started'):
        lab.api.ok(200, 'PUT', '/os-services/' + service, {'forced_down': False}, version='2.53')
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        lab.act(server, 'unshelve', 'ACTIVE', {'host': 'host2'}, version='2.91')
        check(host_of(lab, server) == 'host2')
        hosts.nodes[2].kill()
        lab.api.ok(200, 'PUT', '/os-services/' + service, {'forced_down': True}, version='2.53')
        lab.act(server, 'evacuate', 'SHUTOFF', {}, status=200, version='2.95')
        check(host_of(lab, server) == 'host1')
        hosts.nodes[2].start()
        until('the guest is still where it was', lambda: lab.guests() == [], 30)
        lab.delete(server)
        until('a guest is left', lambda: lab.guests() == [], 30)


def boot_of(lab, server):
    said = rb'boot [-0-9a-f]{36}\.'
    return re.search(said, first_words(lab, server, 'serial', 'serial', said))[0]


def test_kills(hosts, lab):
    """Of the source and of the target, around the switch (PHASES=all: in each phase). The guest may go or stay, but it never runs twice, and runs on."""
    server = lab.create(host='host1', version='2.74', user_data=base64.b64encode(TELL_BOOT).decode())
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'login:')
    boot = boot_of(lab, server)
    for role, source in ('target', 'host1'), ('source', 'host2'):
        for phase in PHASES if os.environ.get('PHASES') == 'all' else ['finish3']:
            with report.test('servers: the %s is killed in phase %s of a live migration' % (role, phase)):
                for _ in range(PHASE_TRIES_MAX):
                    if host_of(lab, server) != source:
                        lab.act(server, 'os-migrateLive', 'ACTIVE', ANYWHERE, version='2.30')
                    check(host_of(lab, server) == source and boot_of(lab, server) == boot, 'it does not move any more')
                    if freeze_in_phase(lab, server, hosts.nodes[2].process.pid, phase):
                        hosts.nodes[2].kill()
                        break
                    print('# missed the phase')
                    lab.reach(server, 'ACTIVE')
                else:
                    check(False, 'no migration was caught in that phase')
                until('the migration ends', lambda: not any("phase='finish3'" in text for text in libvirt_states(server).values()), SLOW_S)
                states = [re.search(r"state='(\w+)' reason='([^']+)'", text).groups() for text in libvirt_states(server).values()]
                hosts.nodes[2].start()
                print('# %s' % states)
                check(sum(state == 'running' or reason == 'ioerror' for state, reason in states) <= 1, 'two guests have one disk')
                lab.reach(server, 'ACTIVE')
                until(lab.guests, lambda: len(lab.guests()) == len(libvirt_states(server)) == 1, SLOW_S)
                check(boot_of(lab, server) == boot, 'the guest was started anew')
    with report.test('servers: nothing is left of migrations that were cut short'):
        lab.delete(server)
        lab.check_clean()


def reachable(hosts, lab, server):
    """Its floating IP."""
    def make(path, status=201, method='POST', **body):
        return lab.api.ok(status, method, '//v2.0/' + path, body, service='network')
    router = make('routers', router={'name': 'r', 'external_gateway_info': {'network_id': hosts.public}})['router']['id']
    make('routers/%s/add_router_interface' % router, 200, 'PUT', subnet_id=lab.subnet)
    port = lab.api.ok(200, 'GET', '//v2.0/ports?device_id=' + server, service='network')['ports'][0]
    for protocol in 'icmp', 'tcp':
        make('security-group-rules', security_group_rule={'security_group_id': port['security_groups'][0], 'direction': 'ingress', 'protocol': protocol})
    return make('floatingips', floatingip={'floating_network_id': hosts.public, 'port_id': port['id']})['floatingip']['floating_ip_address']


class Ping:
    """Ten a second, until the end; then `silence` is the longest time without an answer."""

    def __init__(self, address):
        self.process = subprocess.Popen(['ping', '-n', '-D', '-i', '0.1', address], stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        answers = [float(t) for t in re.findall(r'^\[([\d.]+)\] \d+ bytes from', self.process.communicate()[0], re.M)]
        self.silence = max((b - a for a, b in zip(answers, answers[1:])), default=float('inf'))


def test_under_load(hosts, lab):
    """fio reads back what it wrote, and another writer keeps the sums of its files, on a volume of a guest that moves there and back."""
    with report.test('servers: one moves while it writes to its volume, and loses nothing'):
        tools = hosts.dir + '/tools'
        guest_vm.build_tools(tools, ('fio', '/sbin/e2fsck'), {'load': LOAD, 'check': CHECK})
        volumes = [lab.new_volume(), lab.new_volume(imageRef=lab.new_image('tools', tools))]
        lab.api.ok(200, 'POST', '/flavors', {'flavor': {'name': 'work', 'id': 'w', 'ram': 192, 'vcpus': 1, 'disk': 1}})
        server = lab.create(flavorRef='w', host='host2', version='2.74', user_data=base64.b64encode((WORK % (*volumes, STOP_PORT)).encode()).decode(),
                            block_device_mapping_v2=[{'boot_index': 0, 'source_type': 'image', 'destination_type': 'local', 'uuid': lab.image}] + [
                                {'boot_index': -1, 'source_type': 'volume', 'destination_type': 'volume', 'uuid': v} for v in volumes])
        lab.reach(server, 'ACTIVE')
        address = reachable(hosts, lab, server)
        lab.says(server, 'verified')
        for target in 'host1', 'host2':   # Each host has what the guest said there.
            with Ping(address) as ping:
                lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': target, 'block_migration': 'auto'}, version='2.30')
                check(host_of(lab, server) == target)
                lab.says(server, r'(?s)wrote \d+.*verified.*wrote \d+')
            print('# to %s: no answer for %.1f s' % (target, ping.silence))
            check(ping.silence < SILENT_S_MAX)
        socket.create_connection((address, STOP_PORT), 60).close()
        text = lab.says(server, r'(?s)load ended.*checked: \d+', 4 * SLOW_S).string
        check('FAILED' not in text and 'checked: 0' in text, text[-3000:])
        print('# ' + re.search(r'\d+ files are whole', text)[0])
        lab.delete(server)
        lab.check_clean()


if __name__ == '__main__':
    why = missing()
    if why:
        report.skip('servers: moves between hosts', why)
        report.exit()
    only = os.environ.get('ONLY', 'moves load kills').split()
    with Machines() as hosts:
        lab = ServerLab(hosts, os.environ.get('GUEST_IMAGE') or images.path('guest.raw'))
        if 'load' in only:
            test_under_load(hosts, lab)
        if 'kills' in only:
            test_kills(hosts, lab)
        if 'moves' in only:
            test_moves(hosts, lab)
    report.exit()
