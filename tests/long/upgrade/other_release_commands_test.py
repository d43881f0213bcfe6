#!/usr/bin/env tests/python
"""Goal: this release's commands work on nodes of 0.2, or say that the node is too old; those of 0.2 work on this one's.
Method: three machines with all roles get every command that asks a node, before and after their upgrade. The effect of
each is read with the nodes' own program."""
import json
import os
import re
import runpy
import shutil
import subprocess
import urllib.request
from pathlib import Path

from testkit import older
from testkit.cloud import Cloud, until_seen
from testkit.hosts import BASE, DRIVE_MIB, PROGRAM, ROOM, TOP, Report, check, enclose, until
from testkit.rack import RackMachine, Rack, mount_drive

MIB = 1 << 20
NO_LIMIT = 1 << 50
MOVE_S = 300
METRICS_RANK = 12
ASK_NO_NODE = {('dev',), ('doctor',), ('cluster', 'init')}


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
        """A machine without drives, which runs the release of the commands. Returns it and its node's id."""
        machine = RackMachine(self.spare_nodes.pop(), 0, self.program, DRIVE_MIB, xfs=False, uring=True)
        token = self.json('cluster', 'token', '--seconds', 600)['token']
        node = self.json('cluster', 'join', token, '--config', machine.dir + '/conf', '--port-base', BASE,
                         '--address', machine.address + ':6200', *options, at=machine)['node']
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
    check(op.run('cluster', 'status').stdout.count('0.1 or 0.2' if op.nodes_are_old else older.OWN_VERSION) == 3)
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
    if op.nodes_are_old:
        op.run('ring', 'limit', 'none')
        until('the limit is gone', lambda: op.first.status('ring')['bytes_s'] >= 1 << 40)
        op.sets('ring limit default', 'ring status', 'bytes_s', 64 * MIB)
    else:
        op.sets('ring limit 0', 'ring status', 'bytes_s', NO_LIMIT)


def maintenance(op):
    shown_by = 'cluster auto-rebuild'
    op.sets('cluster auto-rebuild --after never', shown_by, 'after_seconds', 0)
    op.sets('cluster auto-rebuild --max-percent 50', shown_by, 'max_percent', 50)
    op.sets('cluster auto-rebuild --after 600 --max-percent 40', shown_by, 'after_seconds', 600)
    op.sets('cluster maintenance on', shown_by, 'maintenance', [0])
    op.sets('cluster maintenance off', shown_by, 'maintenance', [])
    if op.nodes_are_old:
        check(op.json('cluster', 'ok-to-stop', '--wait')['ok'])
    op.sets('cluster maintenance on --node 2' + ' --wait' * op.nodes_are_old, shown_by, 'maintenance', [2])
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
    if op.nodes_are_old:
        refusal = op.run('cluster', 'fail-drive', drive, status=1).stderr
        check('upgrade' in refusal and op.drives()[drive]['state'] == 'in service', refusal)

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
    config = ('--config', op.first.dir + '/conf') if op.nodes_are_old else ()
    refusal = op.run('cluster', 'restore', file, '--replace', *config, status=1).stderr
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


def drive_classes(op):
    if not op.nodes_are_old:
        return
    for words in (('cluster', 'set-class', 'ssd', 0), ('cluster', 'bind', 'metadata', 'ssd'),
                  ('repair', 'replace', 0, '--drive-class', 'ssd')):
        check('upgrade' in (refusal := op.run(*words, status=1).stderr), refusal)


def growth(op):
    if not op.nodes_are_old:
        return
    for words in ('raise-metadata ec-2-1', 'set-default ec-2-1', 'migrate ec-2-1 --from replicated-3', 'migrations',
                  'remove-policy ec-2-1'):
        check('upgrade' in (refusal := op.run('cluster', *words.split(), status=1).stderr), refusal)


def recovery(op):
    if not op.nodes_are_old:
        return
    for words in 'backups', 'recovery-key create', 'restore-report':
        check('upgrade' in (refusal := op.run('cluster', *words.split(), status=1).stderr), refusal)


def later_commands(op):
    if not op.nodes_are_old:
        return
    check(op.first.address in op.run('status').stdout)
    secret = Path(ROOM, 'secret')
    secret.write_text('secret')
    target = f'--endpoint http://127.0.0.1:1 --bucket vault --access-key key --secret-key-file {secret}'
    with Cloud('--no-compute') as other:
        key = '--recovery-key ' + shutil.copy(other.data + '/recovery-key', ROOM)
    commands = {
        'acme': ['set --name cloud.test --email a@cloud.test --agree-tos --server https://127.0.0.1:1',
                 'show', 'renew', 'off'],
        'activity': [''],
        'alerts': ['set --webhook http://127.0.0.1:1', 'add x --webhook http://127.0.0.1:1', 'remove x', 'show', 'test',
                   'off'],
        'cluster': ['drain', 'spread', 'shutdown --yes', 'auto-restart', 'reset-admin', 'clear-errors 0',
                    'set-address 10.77.0.99', f'volume-backup list x {key}', f'volume-backup import x {key}',
                    'volume-backup verify --target x', f'recover {key} {target}'],
        'login': ['ldap x --url ldaps://127.0.0.1:1 --base-dn dc=x', 'list', 'test x', 'confirm x', 'remove x',
                  'oidc x --issuer https://127.0.0.1:1 --client-id x'],
        'pci': ['list', 'offer x 0000:ff:1f.7', 'withdraw 0000:ff:1f.7'],
        'project': ['list', 'show x', 'remove x'],
        'protect': ['start x --all', 'status', 'now', 'stop --all', 'erase --project x'],
        'replication': ['resync bucket --project x', 'failed bucket --project x'],
        'target': ['add x ' + target, 'list', 'set x --limit 1M', 'check x', 'remove x'],
        'top': ['--once'],
    }
    done = [op.run(first, *rest.split(), status=None) for first, rests in commands.items() for rest in rests]
    unclear = [one.stdout + one.stderr for one in done if 'upgrade' not in one.stderr]
    check(not unclear, '\n'.join(unclear))


def no_command_is_left_out(op):
    walk = runpy.run_path(TOP + '/tools/commands.py')['walk']
    commands = {command.words for command in walk(op.program) if any(o.flag == '--data' for o in command.options)}
    check(not (left := commands - ASK_NO_NODE - op.used), left)


def run_all(report, name, op):
    for step in (reports, repair_settings, rebalance_settings, maintenance, staged_changes, membership, new_drive,
                 backup, new_policy, drive_classes, growth, recovery, later_commands, no_command_is_left_out):
        with report.test(f'{name}__{step.__name__}'):
            step(op)


def main():
    old = older.build('016bfd92')
    enclose()
    report = Report()
    with Rack(policies='replicated-3', program=old, logs='other-release-commands') as rack:
        run_all(report, 'new_commands_old_nodes', Operator(rack, PROGRAM, [4, 5, 6]))
        for machine in rack.machines:
            machine.stop()
            machine.install(PROGRAM)
            machine.start()
            rack.in_service()
        with report.test('upgraded__health_asks_for_a_recovery_key'):
            check('recovery_key_missing' in [found['name'] for found in rack.machines[0].health()['checks']])
            rack.machines[0].command('cluster', 'recovery-key', 'create')
        until('plain HTTP is kept',
              lambda: not rack.machines[0].command('cluster', 'plain-http', 'keep', status=None).returncode)
        with report.test('upgraded__replaced_and_removed_drives_have_no_metrics'):
            with urllib.request.urlopen(f'http://{rack.machines[0].address}:{BASE + METRICS_RANK}/metrics') as answer:
                up = re.findall(rb'^ringstack_device_up{.*} (.)$', answer.read(), re.M)
            check(up == [b'1'] * 6, up)
        run_all(report, 'old_commands_new_nodes', Operator(rack, old, [11, 12, 13]))
        if report.failed:
            rack.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
