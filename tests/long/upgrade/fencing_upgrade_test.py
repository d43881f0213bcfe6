#!/usr/bin/env tests/python
"""Goal: fencing works at each step of a rolling upgrade from 0.3, and of a step back.
Method: three machines with all roles and a real guest. A host of one release is judged by witnesses of the other."""
import concurrent.futures
import re
import signal
import subprocess
import time
from pathlib import Path

from testkit import older
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import open_lab
from testkit.failover_lab import set_links
from testkit.full_hosts import enclose, form, reload, settle
from testkit.network_lab import Switch, sh
from testkit.package_hosts import without_store
from testkit.server_lab import SLOW_S, missing

LEASE_S = 20
PROMISE_S = 300   # A node that follows 0.3 waits so long for the promises that 0.3 may have made.
BRIEF_WARD = bytes.fromhex('80808008')   # The end of a varint with bit 31.
report = Report()


def all_fence():
    return [(h['state'], h['fencing']) for h in one.command('auto-restart')['hosts']] == [('up', True)] * 3


def verdicts():
    return sum(len(host.logged('host.fenced')) for host in hosts)


def gate_is_open(host):
    """Earlier tickets may outlast the one that the rule names."""
    table = sh(host.taps(), 'nft list table bridge rs_gate')
    return re.search(r'(0x[0-9a-f]+) (== )?@tickets', table)[1] + ' timeout' in table


def note_is_brief(host):
    return BRIEF_WARD in Path(host.data, 'host-lease').read_bytes()[8:]


def place():
    return lab.reach(server, 'ACTIVE')['OS-EXT-SRV-ATTR:host']


def change(host, program):
    """By a reload. No gate closes, and the guest runs on."""
    before = lab.guests(), verdicts()
    subprocess.run([*host.inside, PROGRAM, 'cluster', 'ok-to-stop', '--wait', '--data', host.data], check=True)
    host.install(program)
    reload(host.process)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check((lab.guests(), verdicts()) == before and all(map(gate_is_open, hosts)))


def cut_off(host):
    """Its server restarts elsewhere, but only after its gate has closed."""
    if place() != host.name:
        lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': host.name, 'block_migration': 'auto'}, version='2.30')
    before, returns, began = verdicts(), len(host.logged('host.unfenced')), time.monotonic()
    set_links(host, 'down', 'i')
    until('it is not fenced', lambda: verdicts() > before, SLOW_S)
    print(f'# {host.name} was fenced after {time.monotonic() - began:.1f} s', flush=True)
    check(not gate_is_open(host))
    until('the server stays', lambda: lab.show(server)['OS-EXT-SRV-ATTR:host'] != host.name, SLOW_S)
    check(place() != host.name)
    set_links(host, 'up', 'i')
    until('it stays fenced', lambda: len(host.logged('host.unfenced')) > returns, SLOW_S)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check(len(lab.guests()) == 1)


def outlast_lease_without_store(*restarting):
    """The nodes that restart have only their notes."""
    before = lab.guests(), verdicts()
    with without_store(*hosts):
        for host in restarting:
            host.process.process.send_signal(signal.SIGKILL)
            host.process.process.wait()
        starts = [pool.submit(host.process.start) for host in restarting]
        end = time.monotonic() + LEASE_S + 10
        while time.monotonic() < end:
            check(all(map(gate_is_open, hosts)), 'a gate has closed')
            time.sleep(1)
    for start in starts:
        start.result(SLOW_S)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check((lab.guests(), verdicts()) == before)


if missing():
    report.skip('fencing in an upgrade', missing())
    report.exit()
OLD = older.build('6ceb09c3')
enclose()
with Switch() as site, concurrent.futures.ThreadPoolExecutor() as pool:
    one, two, three = hosts = form(site, OLD)
    lab = open_lab(one)
    Path(site.dir, 'idle').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')
    server = lab.create('2.74', host=three.name, imageRef=lab.new_image('idle', site.dir + '/idle'))
    until('a host does not fence itself', all_fence)
    check(place() == three.name)
    with report.test('an upgraded host is fenced by witnesses of 0.3', essential=True):
        change(two, PROGRAM)
        cut_off(two)
    with report.test('a host of 0.3 is fenced by witnesses of both releases', essential=True):
        cut_off(three)
    with report.test('witnesses of both releases vouch without the control store, also by their notes'):
        outlast_lease_without_store(two, three)
    with report.test('release 0.3 starts from a note with brief promises, and replaces it', essential=True):
        until('its note is not marked', lambda: note_is_brief(two), PROMISE_S + SLOW_S, pause=1)
        change(two, OLD)
        check(not note_is_brief(two))
        outlast_lease_without_store(two)
    with report.test('the upgrade ends, and a host is fenced as before'):
        for host in hosts:
            change(host, PROGRAM)
        cut_off(two)
report.exit()
