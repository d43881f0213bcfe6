#!/usr/bin/env tests/python
"""A rehearsal on machines that are formed like the real ones has no way out, and its guests still reach each other."""
import json
import socket
from pathlib import Path

from testkit.advice import ringstack
from testkit.cases import require
from testkit.cloud import Report, check, until
from testkit.failover_lab import EXTERNAL, Routed, move_router, reachable
from testkit.fake_s3 import KEYS, FakeS3
from testkit.guest_net import usable
from testkit.network_lab import NetworkHost, Neutron, Switch, sh
from testkit.targets import add_target

report = Report()
PUBLIC_ADDRESS = '10.9.0.9'


def run(machine, *words):
    done = ringstack(machine, *words)
    check(done.returncode == 0, done)
    return done.stdout


def init(site, number, *more):
    machine = NetworkHost(site, number)
    formed = machine.form('init', '--etcd', 'none', '--roles', 'control storage proxy compute', *EXTERNAL, *more,
                          *(f'--drive={site.dir}/drive{number}-{i}' for i in range(3)))
    Path(site.dir, f'key{number}').write_text(formed['recovery_key'])
    machine.start()
    return machine, formed['token']


def protect(site, real):
    """Returns the words of the rehearsal's command."""
    far, secret = FakeS3(host='10.9.0.254'), Path(site.dir, 'secret')
    far.make('vault')
    add_target(real.data, 'far', far.url, KEYS, '--bucket', 'vault', '--prefix', 'site', '--all-projects')
    run(real, 'protect', 'start', 'far', '--all')
    run(real, 'protect', 'now')
    secret.write_text(KEYS['secret'])
    return ('cluster', 'recover', '--rehearsal', '--recovery-key', site.dir + '/key1', '--endpoint', far.url,
            '--bucket', 'vault', '--prefix', 'site', '--access-key', KEYS['access'], '--secret-key-file', str(secret))


def frames_from(site, number):
    """A socket that gets all but IPv6, in which the machine's own interface announces itself."""
    listener = site.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK))
    listener.bind((f'o{number}', 3))
    return listener


def heard(listener):
    frames = []
    while True:
        try:
            frame, (_, kind, direction, *_) = listener.recvfrom(2000)
        except BlockingIOError:
            return frames
        if direction != socket.PACKET_OUTGOING and kind != 0x86dd:
            frames.append(frame)


def everything(site):
    real, _ = init(site, 1)
    living = Routed(site, real, real)
    until('the floating IP answers', lambda: reachable(living.address), 30)
    rehearse = protect(site, real)
    one, token = init(site, 2, '--public-address', PUBLIC_ADDRESS)
    two = NetworkHost(site, 3)
    two.form('join', token, '--roles', 'compute')
    two.start()
    for machine in one, two:
        sh(machine.space, 'ip link set eth1 up')
    listeners = [frames_from(site, number) for number in (2, 3)]
    until('the public address answers', lambda: reachable(PUBLIC_ADDRESS), 30)
    run(one, *rehearse)
    neutron = Neutron(one)
    public = neutron.network('public')
    move_router(neutron, living.router, one)
    inside = site.guest_at(neutron, one, living.network, living.guest.port)
    port = neutron.create('port', network_id=public['id'], device_owner='compute:nova', **{'binding:host_id': two.host})
    outside = site.guest_at(neutron, two, public, port, dhcp=False)
    sh(outside.name, f'ip addr add {outside.ip}/24 dev eth0')

    def is_shut_in():
        until('a guest on the other host reaches the floating IP', lambda: outside.ping(living.address), 30)
        until('large packets pass', lambda: outside('ping', '-c1', '-W1', '-s1472', living.address).returncode == 0, 10)
        check(not inside.ping('192.0.2.254', wait=1) and not outside.ping('192.0.2.254', wait=1))
        check(all(reachable(living.address) for _ in range(20)))
        check([heard(listener) for listener in listeners] == [[], []])

    with report.test('the guests reach each other, and no frame reaches the external network'):
        is_shut_in()
    with report.test('no query is relayed to name servers'):
        dhcp = f'{one.taps()}-dhcp-{living.network["id"]}'
        check(':10053' in sh(f'{real.taps()}-dhcp-{living.network["id"]}', 'ss -Hlun'))
        check(':53 ' in sh(dhcp, 'ss -Hlun') and ':10053' not in sh(dhcp, 'ss -Hlun'))
    with report.test('it has no public address and no alerts, and gets none'):
        check(not reachable(PUBLIC_ADDRESS))
        check(json.loads(run(one, 'cluster', 'status', '--json'))['public_address'] is None)
        for name in 'openrc', 'clouds.yaml', 's3.env':
            check(f'://{one.ip}:' in Path(one.data, name).read_text(), name)
        for words in (('cluster', 'set-address', PUBLIC_ADDRESS),
                      ('alerts', 'add', 'team', '--webhook', 'http://10.9.0.254:9/')):
            done = ringstack(one, *words)
            check(done.returncode == 1 and 'rehearsal' in done.stderr)
    with report.test('so it stays after a restart'):
        for machine in two, one:
            machine.process.stop()
        for machine in one, two:
            machine.process.start()
        for machine in one, two:
            site.guest(neutron, machine, living.network)   # Its agent has done a round.
        is_shut_in()


def main():
    require(report, 'rehearsal', usable())
    with Switch() as site:
        everything(site)
    report.exit()


if __name__ == '__main__':
    main()
