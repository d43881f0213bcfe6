#!/usr/bin/env tests/python
"""Goal: `cluster replace-secrets` includes a witness, which has no key of the CA, and a node that was off."""
import json
import subprocess
from pathlib import Path

from testkit.advice import names
from testkit.cloud import PROGRAM, Report, check, until_seen
from testkit.hosts import enclose
from testkit.rack import Rack
from testkit.rooms import add_witness, await_tolerance, check_stored, commands_of, join, new_machine, store

REPLACE = 'cluster', 'replace-secrets'
report = Report()


def cas(machine):
    return Path(machine.data, 'tls/ca.pem').read_text()


def check_replaced(rack, old):
    new, = {cas(machine) for machine in rack.machines}
    check(new != old and new.count('BEGIN') == 1)
    for machine in rack.machines:
        subprocess.run(['openssl', 'verify', '-CAfile', 'ca.pem', 'node.pem'], cwd=machine.data + '/tls', check=True,
                       stdout=subprocess.DEVNULL)
    check([m.node for m in rack.machines if Path(m.data, 'tls/ca-key.pem').exists()] == [1, 2])
    check_stored(rack.machines[1])


def drill(rack):
    a, b = rack.machines
    a.command('cluster', 'set-zone', 2, b.node)
    witness = add_witness(rack, 3)
    a.command('cluster', 'two-rooms', '--yes')
    await_tolerance(a)
    check(a.client().call('PUT', '/c')[0] == 201)
    store(a, 'before', 100000)
    old = cas(a)
    with report.test('the witness refuses the command, and is waited for while it is off', essential=True):
        check('control node' in witness.command(*REPLACE, status=1).stderr)
        witness.kill()
        check('waiting for node 3' in a.command(*REPLACE, '--timeout', 3, status=1).stderr)
        store(b, 'meanwhile', 100000)
        witness.start()
        check('both valid' in b.command(*REPLACE).stdout)
    with report.test('a proxy joins in the period, and the finish waits while it is off', essential=True):
        late = new_machine(4, 0)
        join(rack, late, '--roles', 'proxy', '--zone', 2)
        rack.machines.append(late)
        check('waiting for node 4' in a.command(*REPLACE, '--finish', '--timeout', 3, status=1).stderr)
        late.start()
        a.command(*REPLACE, '--finish')
        check_replaced(rack, old)
    with report.test('two commands at once make one further replacement', essential=True):
        old = cas(a)
        for options in [], ['--finish']:
            both = [subprocess.Popen([*m.process.before, PROGRAM, *REPLACE, *options, '--json', '--timeout', '60',
                                      '--data', m.data], stdout=subprocess.PIPE) for m in (a, b)]
            answers = [command.communicate(timeout=90)[0] for command in both]
            check(all(answers) and cas(a).count('BEGIN') == (1 if options else 2))
            stages = {json.loads(answer)['stage'] for answer in answers}
            check(stages == {'done' if options else 'overlap'}, answers)
        check_replaced(rack, old)
    with report.test('health is quiet, and a room can still be lost'):
        await_tolerance(a)
        until_seen('health warns', lambda: names(commands_of(a)), lambda found: 'action_needed' not in found, 30)
        a.kill()
        store(b, 'after', 100000)
        check_stored(b)


def main():
    enclose()
    with Rack(machines=2, drives=2, policies='replicated-3', logs='replace-secrets-rooms', report=report) as rack:
        drill(rack)
    report.exit()


main()
