#!/usr/bin/env tests/python
"""Goal: commands work on nodes of the other release, or say that the node is too old. Maintenance mode and health are
right in a cluster that is half upgraded.
Method: three machines with all roles run the previous release, and get every command that asks a node. Then two are
upgraded, and get the previous release's commands. The effect of each is read with the first node's own program."""
import contextlib
import json
import os
import re
import runpy
import shutil
import signal
import subprocess
import urllib.request
from pathlib import Path

from testkit import older
from testkit.clocks import HOUR_S, findings, shift_all
from testkit.cloud import Cloud, until_seen
from testkit.hosts import BASE, DRIVE_MIB, PROGRAM, ROOM, TOP, Report, check, enclose, until
from testkit.rack import RackMachine, Rack, mount_drive
from testkit.stops import CONTAINER, ask, write

MIB = 1 << 20
NO_LIMIT = 1 << 50
MOVE_S = 300
METRICS_RANK = 12
ASK_NO_NODE = {('dev',), ('doctor',), ('cluster', 'init')}
END_THE_DRILL = {('cluster', 'shutdown'), ('cluster', 'reset-admin')}
NEW_COMMANDS = ('cluster plain-http', 'user keys admin', 'user hand-over admin', 'exposure', 'encryption status',
                'encryption on --all', 'encryption off --all', 'activity-log show',
                'activity-log set --keep-days 400', 'prices', 'cluster replace-secrets', 'cluster two-rooms',
                'cluster set-zone 2 1')


class Operator:
    """Has the commands of one release, in a cluster of the other."""

    def __init__(self, rack, program, spare_nodes):
        self.rack, self.program, self.spare_nodes = rack, program, spare_nodes
        self.first = rack.machines[0]
        self.nodes_are_old = program == PROGRAM
        self.used = set()

    def run(self, *words, at=None, **options):
        self.used |= {words[:1], words[:2], words[:3]}
        return (at or self.first).command(*words, program=self.program, **options)

    def json(self, *words, **options):
        return json.loads(self.run(*words, '--json', **options).stdout)

    def sets(self, words, shown_by, path, value):
        """The command gives this value to a member of another command's answer."""
        def look():
            member = json.loads(self.first.command(*shown_by.split(), '--json').stdout)
            for name in path.split('.'):
                member = member[name]
            return member

        check(look() != value, f'{path} is {value} already')
        self.run(*words.split())
        until_seen(words, look, lambda seen: seen == value, 20)

    def rings(self):
        return self.first.status('ring')['rings']

    def settle(self, what, done):
        until(what, lambda: all(not ring['moving'] and done(ring) for ring in self.rings()), MOVE_S)

    def nodes(self):
        return {node['id']: node for node in self.first.status()['nodes']}

    def drives(self):
        return {drive['id']: drive for drive in self.first.status()['devices']}

    def join(self, *options):
        """A machine without drives, of this release: a new node admits no other. Returns it and its node's id."""
        machine = RackMachine(self.spare_nodes.pop(), 0, PROGRAM, DRIVE_MIB, xfs=False, uring=True)
        token = self.json('cluster', 'token', '--seconds', 600)['token']
        words = ('cluster', 'join', token, '--config', machine.dir + '/conf', '--port-base', BASE,
                 '--address', machine.address + ':6200', *options)
        if self.nodes_are_old:
            node = self.json(*words, at=machine)['node']
        else:
            check('the joining machine runs release' in self.run(*words, at=machine, status=1).stderr)
            node = json.loads(machine.command(*words, '--json').stdout)['node']
        machine.start()
        until('the new node is up', lambda: self.nodes().get(node, {}).get('up'))
        return machine, node


def weights(ring):
    return {drive['id']: drive['weight'] for drive in ring['devices']}


def reports(op):
    for words, text in {'cluster status': op.first.address, 'ring status': 'object-replicated-3', 'usage': 'PROJECT',
                        'ring dispersion': 'object-replicated-3', 'ring lookup --partition 1': 'object-replicated-3',
                        'repair status': 'DEGRADED', 'repair lost': 'No unreadable', 'scrub status': 'NODE',
                        'repair recover': 'nothing to recover', 'cluster auto-rebuild': '40%',
                        'cluster maintenance': '40%'}.items():
        check(text in (shown := op.run(*words.split()).stdout), f'{words}: {shown}')
        ours, theirs = op.json(*words.split()), json.loads(op.first.command(*words.split(), '--json').stdout)
        old, new = (theirs, ours) if op.nodes_are_old else (ours, theirs)
        check(old and set(old) <= set(new), f'{words}: {ours}, {theirs}')
    check(op.run('cluster', 'status').stdout.count(older.OWN_VERSION) == (0 if op.nodes_are_old else 2))
    until('health is OK', lambda: op.run('health', status=None).returncode == 0)
    check(op.json('health')['status'] == 'OK')


def repair_settings(op):
    for what in 'repair', 'scrub':
        op.sets(what + ' pause', 'repair status', what + '.paused', True)
        if what == 'repair':
            check('repair_paused' in op.run('health', status=1).stdout)
        op.sets(what + ' resume', 'repair status', what + '.paused', False)
        op.sets(what + ' limit 20M', 'repair status', what + '.bytes_per_s', 20 * MIB)
        op.run(what, 'start')
    op.sets('repair limit none', 'repair status', 'repair.bytes_per_s', -1)
    op.sets('repair limit default', 'repair status', 'limit_per_drive', True)
    op.sets('scrub limit default', 'repair status', 'scrub.bytes_per_s', 0)
    op.sets('repair degraded-writes off', 'repair status', 'degraded_writes', False)
    op.sets('repair degraded-writes on', 'repair status', 'degraded_writes', True)


def rebalance_settings(op):
    op.sets('ring pause', 'ring status', 'paused', True)
    op.sets('ring resume', 'ring status', 'paused', False)
    op.sets('ring step 25', 'ring status', 'step', 25)
    op.sets('ring step 0', 'ring status', 'step', 0)
    op.sets('ring limit 20M', 'ring status', 'bytes_s', 20 * MIB)
    op.sets('ring limit none', 'ring status', 'bytes_s', NO_LIMIT)


def maintenance(op):
    shown_by = 'cluster auto-rebuild'
    op.sets('cluster auto-rebuild --after never', shown_by, 'after_seconds', 0)
    op.sets('cluster auto-rebuild --max-percent 50', shown_by, 'max_percent', 50)
    op.sets('cluster auto-rebuild --after 600 --max-percent 40', shown_by, 'after_seconds', 600)
    op.sets('cluster maintenance on', shown_by, 'maintenance', [0])
    op.sets('cluster maintenance off', shown_by, 'maintenance', [])
    check(op.json('cluster', 'ok-to-stop', '--wait')['ok'])
    op.sets('cluster maintenance on --node 2 --wait', shown_by, 'maintenance', [2])
    op.sets('cluster maintenance off --node 2', shown_by, 'maintenance', [])


def staged_changes(op):
    for words in 'set-weight --node 2 50', 'set --overload 0.5', 'set --part-power 14':
        op.run('ring', *words.split())
        check(all(ring['draft'] for ring in op.rings()), words)
        op.run('ring', 'discard')
        check(not any(ring['draft'] for ring in op.rings()), words)
    op.run('ring', 'disperse')


def new_drive(op):
    """Its small weight keeps the moves short."""
    path = op.first.drive(10 + op.nodes_are_old)
    mount_drive(path, DRIVE_MIB, xfs=False)
    drive = op.json('cluster', 'add-drive', path, '--weight', 1)['drives'][0]['id']
    op.run('ring', 'add', drive)
    op.run('ring', 'apply')
    op.settle('the drive is in the rings', lambda ring: weights(ring).get(drive) == 1)
    op.run('cluster', 'fail-drive', drive)
    until('the drive is out of service', lambda: op.drives()[drive]['state'] != 'in service')

    op.first.stop()
    subprocess.run(['find', path, '-mindepth', '1', '-delete'], check=True)
    op.first.start()
    op.run('repair', 'replace', drive)
    successor = until('the new drive is in service', lambda: next(
        (id for id, d in op.drives().items() if d['path'] == path and d['state'] == 'in service'), None))
    op.settle('it has the place', lambda ring: drive not in weights(ring) and successor in weights(ring))

    op.run('ring', 'remove', successor)
    op.run('ring', 'apply')
    op.settle('the drive is drained', lambda ring: not weights(ring).get(successor))
    op.run('cluster', 'remove-drive', successor)
    until('the drive is gone', lambda: successor not in op.drives())


def backup(op):
    file, restored = ROOM + '/backup', ROOM + '/restored'
    op.run('cluster', 'backup', file)
    op.run('cluster', 'backup', '--verify', file)
    refusal = op.run('cluster', 'restore', file, '--replace', '--config', op.first.dir + '/conf', status=1).stderr
    check('cluster first' in refusal, refusal)
    subprocess.run([op.first.process.program, 'cluster', 'restore', '--data', restored, file], check=True,
                   stdout=subprocess.DEVNULL)
    shutil.rmtree(restored)
    os.remove(file)


def membership(op):
    machine, node = op.join('--roles', 'proxy')
    machine.kill()
    until('the node is missed', lambda: not op.nodes()[node]['up'])
    machine, successor = op.join('--replace', node)
    machine.kill()
    until('the node is missed', lambda: not op.nodes()[successor]['up'])
    op.run('cluster', 'remove', successor)
    until('the node is gone', lambda: successor not in op.nodes())

    machine, node = op.join('--roles', 'proxy')
    machine.stop()
    machine.install(op.first.process.program)
    machine.start()
    config = '--config', machine.dir + '/conf'
    token = op.json('cluster', 'token', '--roles', 'proxy storage')['token']
    op.run('cluster', 'set-roles', 'proxy', 'storage', '--token', token, *config, at=machine)
    machine.stop()
    machine.start()
    until('it has the role', lambda: 'storage' in op.nodes()[node]['roles'])
    op.run('cluster', 'leave', *config, at=machine)
    machine.stop()
    until('the node is gone', lambda: node not in op.nodes())


def new_policy(op):
    name = 'ec-2-1' if op.nodes_are_old else 'replicated-2'
    op.run('cluster', 'add-policy', name)
    until('the policy is there', lambda: name in [policy['name'] for policy in op.first.status()['policies']])


def other_commands(op):
    """Each answers as it does for the node's own program. Most name a thing that does not exist, and change nothing."""
    secret = Path(ROOM, 'secret')
    secret.write_text('secret')
    target = f'--endpoint http://127.0.0.1:1 --bucket vault --access-key key --secret-key-file {secret}'
    with Cloud('--no-compute') as other:
        key = '--recovery-key ' + shutil.copy(other.data + '/recovery-key', ROOM)
    commands = {
        'acme': ['show', 'renew', 'off', 'set --name cloud.test --email a@cloud.test --server https://127.0.0.1:1'],
        'activity': [''],
        'alerts': ['set --webhook http://127.0.0.1:1', 'show', 'off', 'add x --webhook http://127.0.0.1:1', 'test',
                   'remove x'],
        'cluster': ['drain x', 'spread', 'auto-restart', 'clear-errors 0', 'set-address 10.77.0.99', 'backups',
                    f'recovery-key check {secret}', 'restore-report',
                    'set-class ssd 99', 'bind metadata x', 'raise-metadata x',
                    'set-default replicated-3', 'migrate x --from replicated-3', 'migrations', 'remove-policy x',
                    f'volume-backup list x {key}', f'volume-backup import x {key}', 'volume-backup verify --target x',
                    f'recover {key} {target}'],
        'login': ['ldap x --url ldaps://127.0.0.1:1 --base-dn dc=x', 'list', 'test x', 'confirm x', 'remove x',
                  'oidc x --issuer https://127.0.0.1:1 --client-id x'],
        'pci': ['list', 'offer x 0000:ff:1f.7', 'withdraw 0000:ff:1f.7'],
        'project': ['list', 'show x', 'remove x'],
        'protect': ['start x --all', 'status', 'now', 'stop --all', 'erase --project x'],
        'replication': ['resync bucket --project x', 'failed bucket --project x'],
        'status': [''],
        'target': ['add x ' + target, 'list', 'set x --limit 1M', 'check x', 'remove x'],
        'top': ['--once'],
    }
    lines = [[first, *rest.split()] for first, rests in commands.items() for rest in rests]
    theirs = [op.first.command(*words, status=None) for words in lines]
    ours = [op.run(*words, status=None) for words in lines]
    differing = [f'{a}\n{b}' for a, b in zip(ours, theirs) if a.returncode != b.returncode or 'upgrade' in a.stderr]
    check(not differing, '\n'.join(differing))


def new_commands(op):
    for words in NEW_COMMANDS if op.nodes_are_old else ():
        check('upgrade' in (refusal := op.run(*words.split(), status=1).stderr), refusal)
    if op.nodes_are_old:
        config = Path(op.first.dir, 'conf')
        before = config.read_text()
        refusal = op.run('cluster', 'set-node-address', op.first.address + ':7777', '--config', config, status=1).stderr
        check('upgrade' in refusal and config.read_text() == before, refusal)
        refusal = op.run('cluster', 'roll', '--data', op.first.data, '--', 'true', '{node}', status=1).stderr
        check('upgrade' in refusal, refusal)


def no_command_is_left_out(op):
    walk = runpy.run_path(TOP + '/tools/commands.py')['walk']
    commands = {command.words for command in walk(op.program) if any(o.flag == '--data' for o in command.options)}
    check(not (left := commands - ASK_NO_NODE - END_THE_DRILL - op.used), left)


def run_all(report, name, op):
    for step in (reports, repair_settings, rebalance_settings, maintenance, staged_changes, membership, new_drive,
                 backup, new_policy, other_commands, new_commands, no_command_is_left_out):
        with report.test(f'{name}__{step.__name__}'):
            step(op)


def test_silent(a, b, c):
    """The node of the previous release is asked."""
    a.command('cluster', 'maintenance', 'on', '--node', a.node, '--wait')
    b.process.process.send_signal(signal.SIGSTOP)
    try:
        until('the node is missed', lambda: [n['id'] for n in c.status()['nodes'] if not n['up']] == [b.node])
        refusal = c.command('cluster', 'maintenance', 'on', '--node', b.node, status=1).stderr
        check('node %d is in maintenance' % a.node in refusal, refusal)
        c.command('cluster', 'maintenance', 'on', '--node', b.node, '--wait', '--timeout', 40)
    finally:
        b.thaw()
        a.command('cluster', 'maintenance', 'off')


def is_moving(machine):
    return any(ring['moving'] for ring in machine.status()['rings'])


def weigh(machine, node, weight):
    machine.command('ring', 'set-weight', '--node', node, weight)

    def is_applied():
        """The command asks for another try if the last move stores a ring's builder at the same moment."""
        done = machine.command('ring', 'apply', status=None)
        check(done.returncode == 0 or 'changed concurrently; try again' in done.stderr, done)
        return done.returncode == 0
    until('the weight is applied', is_applied, 30)


def test_roll(a, c):
    """An upgraded node takes one of the previous release."""
    a.command('cluster', 'roll', '--data', a.data, '--node', c.node, '--settle', 1, '--',
              'sh', '-c', '>$0', ROOM + '/rolled-{node}')
    check(Path(ROOM, f'rolled-{c.node}').exists())
    check(json.loads(a.command('cluster', 'auto-rebuild', '--json').stdout)['maintenance'] == [])


def test_moving(a, b, c):
    """On two machines every stop is an outage, but not once the third has its share."""
    weight = a.status()['devices'][0]['weight']
    weigh(a, b.node, 0)
    until('the machine is drained', lambda: not is_moving(a) and ask(a)['outage'] and not is_moving(a), 300)
    a.command('repair', 'pause')
    weigh(a, b.node, weight)
    for machine in a, c:
        until('the move is known', lambda: is_moving(machine))
        answer = ask(machine, '--allow-outage')
        check(not answer['outage'] and 'is moving' in ''.join(answer['causes']), answer)
        check('is moving' in machine.command('cluster', 'maintenance', 'on', '--node', machine.node, status=1).stderr)
    a.command('repair', 'resume')


def upgrade(rack, machine):
    machine.stop()
    machine.install(PROGRAM)
    machine.start()
    rack.in_service()


def test_versions(rack):
    a, _, c = rack.machines
    version = a.status()['nodes'][2]['version']
    check('mixed_versions' not in findings(a), 'an upgrade that goes on is no finding')
    for machine in rack.machines:
        machine.shift_clock(2 * HOUR_S)
    until('health warns', lambda: 'mixed_versions' in findings(a))
    found = findings(a)['mixed_versions']
    check(found['status'] == 'WARN' and 'node %d runs %s' % (c.node, version) in found['cause'], found)
    upgrade(rack, c)
    shift_all(rack.machines, 4 * HOUR_S)
    until('the old release is gone', lambda: {node['version'] for node in a.status()['nodes']} == {older.OWN_VERSION})
    check('mixed_versions' not in findings(a), findings(a))


def main():
    old = older.build(older.PREVIOUS_RELEASE)
    enclose()
    report = Report()
    with Rack(policies='replicated-3', program=old, logs='half-upgraded', report=report) as rack:
        a, b, c = rack.machines
        run_all(report, 'new_commands_old_nodes', Operator(rack, PROGRAM, [4, 5, 6]))
        for machine in a, b:
            upgrade(rack, machine)
        with report.test('half_upgraded__replaced_and_removed_drives_have_no_metrics'):
            with urllib.request.urlopen(f'http://{a.address}:{BASE + METRICS_RANK}/metrics') as answer:
                up = re.findall(rb'^ringstack_device_up{.*} (.)$', answer.read(), re.M)
            check(up == [b'1'] * 6, up)
        run_all(report, 'old_commands_new_nodes', Operator(rack, old, [11, 12, 13]))
        with contextlib.closing(a.client()) as client:
            check(client.call('PUT', CONTAINER)[0] == 201)
        write(a, 'o', 40)
        with report.test('half_upgraded__one_missed_answer_is_not_down'):
            test_silent(a, b, c)
            rack.in_service()
        with report.test('half_upgraded__a_roll_takes_an_old_node'):
            test_roll(a, c)
        with report.test('half_upgraded__no_stop_while_a_ring_moves_to_a_third_machine'):
            test_moving(a, b, c)
        with report.test('half_upgraded__health_warns_after_an_hour'):
            test_versions(rack)
    report.exit()


if __name__ == '__main__':
    main()
