#!/usr/bin/env tests/python
"""Goal: a machine changes its address by `cluster set-node-address` and a restart, whatever its roles.
Method: a cluster grows from one machine to three members of etcd, one of them a witness, and a storage node. At each
size machines are renumbered. A member has really moved if the control store works while the majority needs it."""
import json
import os

from testkit.cloud import PROGRAM, until
from testkit.hosts import BASE, DRIVE_MIB, Report, check, enclose, missing, run
from testkit.rack import Rack, RackMachine

ROLES = ['control storage proxy', 'storage proxy', 'control', 'control storage']


def read(path):
    with open(path) as file:
        return file.read()


def edit_conf(machine, old, new):
    text = read(machine.dir + '/conf')
    check(old in text)
    with open(machine.dir + '/conf', 'w') as file:
        file.write(text.replace(old, new))


def interface(machine, verb, address):
    run('ip', 'netns', 'exec', machine.link, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/conf/eth0/promote_secondaries')
    run('ip', '-n', machine.link, 'addr', verb, address + '/24', 'dev', 'eth0')


def renumber(machine, last):
    """Stops the machine, which then has only the new address."""
    if machine.running():
        machine.stop()
    old, machine.address = machine.address, '10.77.0.%d' % last
    interface(machine, 'add', machine.address)
    interface(machine, 'del', old)
    return old


def set_address(machine, address, status=0):
    return machine.command('cluster', 'set-node-address', address, '--config', machine.dir + '/conf', status=status)


def move(machine, last):
    renumber(machine, last)
    set_address(machine, machine.address)
    machine.start()


def join(rack, drives, *options):
    machine = RackMachine(len(rack.machines) + 1, drives, PROGRAM, DRIVE_MIB, False, True)
    token = json.loads(rack.machines[0].command('cluster', 'token', '--json').stdout)['token']
    given = rack.options(machine)
    if '--witness' in options:
        del given[given.index('--roles'):given.index('--roles') + 2]
    machine.command('cluster', 'join', token, *given, *options)
    rack.machines.append(machine)
    return machine


def await_vote(machine):
    until('it has a vote', lambda: 'has all changes, and a vote' in machine.log(), 30)


def all_follow(rack):
    wanted = {(m.address, True) for m in rack.machines}
    for machine in rack.machines:
        until('all are up at their addresses',
              lambda: {(n['address'].split(':')[0], n['up']) for n in machine.status()['nodes']} == wanted, 30)


def store_works(machine):
    until('the control store takes a write',
          lambda: machine.command('cluster', 'token', status=None).returncode == 0, 30)


def test_alone(a):
    client = a.client()
    check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', b'kept')[0] == 201)
    move(a, 101)
    check(a.client().call('GET', '/c/o')[2] == b'kept')
    check('//10.77.0.101:%d' % BASE in read(a.data + '/openrc'))
    check('10.77.0.1:' not in read(a.data + '/clouds.yaml') + read(a.data + '/s3.env'))
    check([node['name'] for node in a.status()['nodes']] == ['10.77.0.101'])


def test_refusals(a, b):
    before = read(b.dir + '/conf')
    interface(b, 'add', a.address)
    try:
        check('node 1 has' in set_address(b, a.address, 1).stderr)
    finally:
        interface(b, 'del', a.address)
    for address, why in [('10.77.0.77', 'no interface'), ('0.0.0.0', 'not the address'), ('127.0.0.1', 'loopback'),
                         (b.address + ':65535', 'not HOST'), (b.address + ':x', 'not HOST'), ('', 'not HOST'),
                         (f'{b.address}:{BASE + 12}', 'port for metrics'), (f'{b.address}:{BASE - 3}', 'Keystone')]:
        check(why in set_address(b, address, 1).stderr)
    check(read(b.dir + '/conf') == before)


def test_refused_start(b):
    b.stop()
    set_address(b, '127.0.0.1')
    check("set-node-address' with another address, or with %s:6200" % b.address in str(b.launch().exception(30)))
    set_address(b, b.address)
    b.start()


def test_only_control_node(rack, a, b):
    move(a, 111)
    all_follow(rack)
    move(b, 102)     # Its node.conf has the old address of a, and a has its old one.
    all_follow(rack)
    check(b.client().call('GET', '/c/o')[2] == b'kept')


def test_all_at_once(rack, a, b):
    renumber(b, 112)
    move(a, 121)
    set_address(b, b.address)
    edit_conf(b, 'address = 10.77.0.101:', 'address = %s:' % a.address)
    os.unlink(b.data + '/control-nodes')
    b.start()
    all_follow(rack)


def test_old_address_stays(rack, c):
    """The machine then connects from the old address, which the new certificate lacks."""
    old, c.address = c.address, '10.77.0.123'
    interface(c, 'add', c.address)
    set_address(c, c.address)
    c.stop()
    c.start()
    all_follow(rack)
    c.stop()
    for verb, address in ('del', c.address), ('del', old), ('add', c.address):
        interface(c, verb, address)
    c.start()


def test_learner(witness):
    """The last case shows that the vote counts."""
    start = witness.launch()
    until('its member has files', lambda: os.path.exists(witness.data + '/etcd/data/member/wal'), 30, pause=0.01)
    witness.kill()
    start.exception(10)
    check('and a vote' not in witness.log())
    move(witness, 114)
    await_vote(witness)


def test_edited_by_hand(rack, a, c):
    old = renumber(c, 103)
    edit_conf(c, old, c.address)
    c.start()
    all_follow(rack)
    check(c.address in read(a.data + '/etcd-members') and c.address in read(a.data + '/control-nodes'))


def test_witness(rack, a, c, witness):
    """The old address still works, the port changes too, and the first start is cut short."""
    witness.address = '10.77.0.104'
    interface(witness, 'add', witness.address)
    set_address(witness, witness.address + ':6300')
    set_address(witness, witness.address)
    witness.stop()
    start = witness.launch()
    until('the record has changed', lambda: 'node=4 address=10.77.0.104:6300' in a.log())
    witness.kill()
    start.exception(10)
    witness.start()
    all_follow(rack)
    a.stop()
    store_works(c)


def main():
    report = Report()
    if missing():
        report.skip('set-node-address', 'needs ' + missing())
        report.exit()
    enclose()
    with Rack(machines=1, drives=1, policies='replicated-1', roles=ROLES, logs='address', report=report) as rack:
        a = rack.machines[0]
        with report.test('the only machine', essential=True):
            test_alone(a)
        b = join(rack, 0)
        b.start()
        with report.test('a bad address changes nothing'):
            test_refusals(a, b)
        with report.test('a start with a bad address fails, and names the way back'):
            test_refused_start(b)
        with report.test('the only control node, and a node without that role', essential=True):
            test_only_control_node(rack, a, b)
        with report.test('both at once', essential=True):
            test_all_at_once(rack, a, b)
        c = join(rack, 0)
        with report.test('a control node before its first start', essential=True):
            move(c, 113)
            await_vote(c)
        with report.test('a control node of two, whose old address stays', essential=True):
            test_old_address_stays(rack, c)
        witness = join(rack, 1, '--witness')
        with report.test('a member of etcd that has no vote yet', essential=True):
            test_learner(witness)
        with report.test('the witness has no zone to change'):
            check('is the witness' in a.command('cluster', 'set-zone', 2, 4, status=1).stderr)
        with report.test('a control node of three whose node.conf was edited', essential=True):
            test_edited_by_hand(rack, a, c)
        with report.test('a witness, interrupted; the two moved members are a majority'):
            test_witness(rack, a, c, witness)
    report.exit()


if __name__ == '__main__':
    main()
