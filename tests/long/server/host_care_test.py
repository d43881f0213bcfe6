#!/usr/bin/env tests/python
"""Three hosts with real guests: a reboot, the spread afterwards, migrations that lose libvirt's client, a hung relay,
a stopped node, a switch that reboots, a shutdown of the cluster, and data directories that fill up.
systemctl is a stand-in."""
import concurrent.futures
import glob
import json
import os
import signal
import subprocess
import time
from pathlib import Path

from testkit.advice import following
from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import open_lab
from testkit.failover_lab import set_links
from testkit.full_hosts import enclose, form, settle
from testkit.hypervisors import PHASE_TRIES_MAX, client_of, freeze_in_phase, libvirt_states
from testkit.network_lab import Switch
from testkit.server_lab import SLOW_S, missing
from testkit.server_shell import Shell

MACHINE_STOPS = Path('/run/ringstack/machine-stops')
SWITCH_REBOOT_S, LATE_PORT_S = 60, 5
report = Report()


def ringstack(host, *words, status=0):
    done = subprocess.run([*host.inside, PROGRAM, *words, '--data', host.data], capture_output=True, text=True,
                          timeout=900)
    check(status in (None, done.returncode), done)
    return done.stdout


def findings(name):
    return [f for f in json.loads(ringstack(one, 'health', '--json', status=None))['checks'] if f['name'] == name]


def places():
    return sorted(lab.reach(server, 'ACTIVE')['OS-EXT-SRV-ATTR:host'] for server in servers)


def boots():
    found = []
    for server in servers:
        with Shell(lab, server) as shell:
            found.append(shell.boot_id())
    return found


def stop_machines(*stopping):
    MACHINE_STOPS.parent.mkdir(exist_ok=True)
    MACHINE_STOPS.touch()
    try:
        for host in stopping:
            host.process.process.send_signal(signal.SIGTERM)
        for host in stopping:
            check(host.process.process.wait(2 * SLOW_S) == 0)
    finally:
        MACHINE_STOPS.unlink()


def host_of(server):
    name = lab.reach(server, 'ACTIVE')['OS-EXT-SRV-ATTR:host']
    return next(host for host in hosts if host.name == name)


def kill_client_in_phase(server, role, phase):
    """The server moves between the first two hosts. It may go or stay."""
    for _ in range(PHASE_TRIES_MAX):
        source = host_of(server)
        target = two if source is one else one
        client, = client_of({'source': source, 'target': target}[role].process.process.pid)
        if freeze_in_phase(lab, server, client, phase, target.name):
            os.kill(client, signal.SIGKILL)
            print('# it', 'stayed' if host_of(server) is source else 'moved', flush=True)
            return
    check(False, 'no migration was caught in that phase')


def migrate(server, host):
    lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': host.name, 'block_migration': 'auto'}, version='2.30')
    check(host_of(server) is host)


def all_hosts_are_up():
    return [host['state'] for host in one.command('auto-restart')['hosts']] == ['up'] * 3


require(report, 'host care', missing())
enclose()
with Switch() as site:
    asked, systemctl = Path(site.dir, 'asked'), Path(site.dir, 'bin/systemctl')
    systemctl.parent.mkdir()
    systemctl.write_text(f'#!/bin/sh\necho "$1" $(cat /run/rs-*/qemu/*-*.pid 2>/dev/null) >>{asked}\n')
    systemctl.chmod(0o755)
    os.environ['PATH'] = f'{systemctl.parent}:{os.environ["PATH"]}'
    for number in 1, 2, 3:
        os.mkdir(f'{site.dir}/data{number}')
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=512M,mode=755', 'none', f'{site.dir}/data{number}'],
                       check=True)
        site.callback(subprocess.run, ['umount', '-l', f'{site.dir}/data{number}'])
    one, two, three = hosts = form(site)
    lab = open_lab(one)
    for host in one, three:
        ringstack(one, 'cluster', 'drain', host.name)
    servers = [lab.create() for _ in range(2)]
    check(places() == [two.name] * 2)
    ringstack(one, 'cluster', 'drain', one.name, '--undo')
    for server in servers:
        lab.says(server, 'login:')
    first_boots = boots()

    with report.test('a host that reboots hands its guests over first', essential=True):
        stop_machines(two)
        check(places() == [one.name] * 2)
        two.process.start()
        settle(hosts)
        check(boots() == first_boots)
    with report.test('cluster spread brings one of them back', essential=True):
        check(ringstack(one, 'cluster', 'spread').count('migrates') == 1)
        check(places() == [one.name, two.name] and boots() == first_boots)
        ringstack(one, 'cluster', 'drain', three.name, '--undo')
    mover = next(server for server in servers if host_of(server) is two)
    for role, phase in ('source', 'perform3'), ('source', 'finish3'), ('source', 'confirm3'), ('target', 'perform3'):
        with report.test(f"libvirt's client on the {role} is killed in phase {phase}, and the guest lives on"):
            kill_client_in_phase(mover, role, phase)
            until(lab.guests, lambda: len(lab.guests()) == 2 and len(libvirt_states(mover)) == 1, SLOW_S)
            check(boots() == first_boots and all(host.process.running() for host in hosts))
    with report.test('it migrates again afterwards', essential=True):
        if host_of(mover) is two:
            migrate(mover, one)
        migrate(mover, two)
    with report.test("a relay that hangs is replaced, and its guest's disk goes on"):
        relays = [int(path.rsplit('.', 1)[1]) for path in glob.glob(two.data + '/nbd.back.*')]
        check(relays)
        for relay in relays:
            os.kill(relay, signal.SIGSTOP)
        until('the relay stays', lambda: two.logged('watchdog.killed'), 60)
        for server in servers:
            with Shell(lab, server) as shell:
                shell('echo kept >/root/note; sync; echo 3 >/proc/sys/vm/drop_caches')
                check(shell('cat /root/note') == ['kept'])
        check(boots() == first_boots)
    with report.test('health names the server of a stopped node, and starting the node ends that'):
        check(two.process.stop() == 0)
        with following(one, servers_unreachable="run 'systemctl restart ringstack'"):
            named = [finding['cause'].split()[1] for finding in findings('servers_unreachable')]
            two.process.start()
        settle(hosts)
        check(named == [mover] and boots() == first_boots)
    with report.test('the switch reboots, one port returns late, and no guest is lost'):
        for host in hosts:
            set_links(host, 'down', 'i')
        time.sleep(SWITCH_REBOOT_S)
        for host in one, three:
            set_links(host, 'up', 'i')
        time.sleep(LATE_PORT_S)
        set_links(two, 'up', 'i')
        settle(hosts)
        until('a host stays down', all_hosts_are_up)
        check(boots() == first_boots and not any(host.logged('host.fenced') for host in hosts))
    with report.test('cluster shutdown ends all guests first, one at --timeout, and they return at power-on',
                     essential=True):
        Path(site.dir, 'deaf').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')   # It ignores the button.
        deaf = lab.create(imageRef=lab.new_image('deaf', site.dir + '/deaf', os_shutdown_timeout='3600'))
        lab.reach(deaf, 'ACTIVE')
        check('remaining guests' in ringstack(two, 'cluster', 'shutdown', '--yes', '--timeout', '20s', status=1))
        check(asked.read_text().split() == ['poweroff'] * 3)
        stop_machines(*hosts)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: host.process.start(), hosts))
        lab.login()
        until('the guests stay off', lambda: len(lab.guests()) == 3, SLOW_S)
        lab.delete(deaf)
        check(places() == [one.name, two.name])
    with report.test('a node restarts although its data directory is full, and health still names that directory'):
        filler = Path(two.data, 'filler')
        subprocess.run(['dd', 'if=/dev/zero', f'of={filler}', 'bs=1M'], stderr=subprocess.DEVNULL)
        guests = lab.guests()
        try:
            check(two.process.stop() == 0)
            subprocess.run(['dd', 'if=/dev/zero', f'of={filler}', 'oflag=append', 'conv=notrunc'],
                           stderr=subprocess.DEVNULL)   # The stop has freed a little.
            two.process.start()
            settle(hosts)
            until('health is silent', lambda: findings('data_directory_full'))
            check(not findings('node_down') and lab.guests() == guests)
        finally:
            filler.unlink()
        until('health still warns', lambda: not findings('data_directory_full') and not findings('control_store_down'))
        until('a host stays down', all_hosts_are_up)
    with report.test('health names full data directories, advises no restore, and freeing space is enough'):
        fillers = [Path(host.data, 'filler') for host in hosts]
        for filler in fillers:
            subprocess.run(['dd', 'if=/dev/zero', f'of={filler}', 'bs=1M'], stderr=subprocess.DEVNULL)
        until('health is silent', lambda: [f['status'] for f in findings('data_directory_full')] == ['ERROR'] * 3)
        check('cluster restore' not in ringstack(one, 'health', status=2))
        with following(one, data_directory_full='free space on that file system'):
            for filler in fillers:
                filler.unlink()
        until('the store stays down', lambda: not findings('control_store_down'))
    with report.test('health says that no other host has room, and shelving ends that'):
        for service in lab.api.ok(200, 'GET', '/os-services?binary=nova-compute', version='2.53')['services']:
            lab.api.ok(200, 'PUT', '/os-services/' + service['id'], {'status': 'disabled'}, version='2.53')
        with following(one, failover_capacity='shelve servers'):
            for server in servers:
                lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        for server in servers:
            lab.delete(server)
report.exit()
