#!/usr/bin/env tests/python
"""Goal: a cluster of release 0.1 gets role certificates in a stopped upgrade, and guests that run on are confined.
Method: a control node with a guest, and a storage node. No archive can hold a running guest, so 0.1 is built."""
import os
import subprocess

from testkit import network_lab
from testkit.cases import require
from testkit.cloud import PROGRAM, Process, Report, check, until
from testkit.compute_hosts import SHARED_USER, attached, configure, form_first, guest_opens, open_lab, qemu
from testkit.nbd_client import Disk
from testkit.network_lab import BASE, NetworkHost, Switch
from testkit.node_rpc import Peer
from testkit.older import build
from testkit.server_lab import missing

report = Report()


def start(machine, program):
    machine.process = Process(['node', '--config', machine.config], machine.log, before=machine.inside)
    machine.process.program = program
    machine.process.start()


def subject(machine):
    return subprocess.check_output(['openssl', 'x509', '-noout', '-subject', '-in', machine.data + '/tls/node.pem'],
                                   text=True)


def etcd_accepts(tls):
    return subprocess.run(['etcdctl', '--endpoints=https://10.9.0.1:6202', f'--cacert={tls}/ca.pem',
                           f'--cert={tls}/node.pem',
                           f'--key={tls}/node-key.pem', '--command-timeout=2s', 'get', 'x'], capture_output=True,
                          env=dict(os.environ, ETCDCTL_API='3')).returncode == 0


def store_is_up(machine):
    return '"up": true' in subprocess.check_output([PROGRAM, 'cluster', 'status', '--json', '--data', machine.data],
                                                   text=True).split('"nodes"')[0]


def test_upgrade(site, older):
    network_lab.PROGRAM = older
    first, token = form_first(site, '--roles', 'control storage proxy compute')
    storage = NetworkHost(site, 2)
    configure(first, 'virt-type = qemu')
    start(first, older)
    site.callback(first.remove)
    done = storage.cluster('join', token)
    check(done.returncode == 0, done.stderr)
    start(storage, older)
    site.callback(storage.remove)
    subprocess.run(['cp', '-r', storage.data + '/tls', site.dir + '/first-tls'], check=True)
    lab = open_lab(first)
    server = lab.create()
    site.callback(lab.delete, server)
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'login:')
    own, other = attached(lab, server), lab.new_volume()
    check(guest_opens(server, other) and etcd_accepts(storage.data + '/tls'), 'the older release allows both')
    with report.test('roles_upgrade__nodes_get_role_certificates'):
        for machine in storage, first:
            machine.process.stop()
        for machine in first, storage:
            start(machine, PROGRAM)
        until('roles are in the certificates',
              lambda: 'role:storage' in subject(storage) and 'role:control' in subject(first), 60)
        until('etcd refuses the old certificate', lambda: not etcd_accepts(site.dir + '/first-tls'), 30)
        check(not etcd_accepts(storage.data + '/tls') and etcd_accepts(first.data + '/tls') and store_is_up(storage))
        with Peer(storage, first) as peer:
            check('may not' in peer.range('identity/')[0])
    with report.test('roles_upgrade__volumes_need_no_credential'), Disk(BASE + 9, other) as disk:
        check(disk.size == 1 << 30)
    with report.test('roles_upgrade__a_running_guest_has_only_its_own_disks'):
        until('the hypervisor starts', lambda: first.logged('hypervisor.daemon')[1:], 30)
        lab.act(server, 'pause', 'PAUSED')
        lab.act(server, 'unpause', 'ACTIVE')
        check(qemu(server)[0] == SHARED_USER and [guest_opens(server, v) for v in (own, other)] == [True, False])
        first.process.stop()
        configure(first, 'keep-guests = false')
        start(first, PROGRAM)
        lab.act(server, 'pause', 'PAUSED')
        lab.act(server, 'unpause', 'ACTIVE')
        until('the guest opens its volume', lambda: guest_opens(server, own), 30)
    with report.test('roles_upgrade__and_its_own_user_after_a_hard_reboot'):
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
        check(qemu(server)[0] not in (0, SHARED_USER))
        check([guest_opens(server, v) for v in (own, other)] == [True, False])


if __name__ == '__main__':
    require(report, 'roles_upgrade', missing())
    release = build('3adf6de')
    with Switch() as here:
        test_upgrade(here, release)
    report.exit()
