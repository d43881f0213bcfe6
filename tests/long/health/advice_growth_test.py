#!/usr/bin/env tests/python
"""The advice of health makes a cluster safe that was formed with too little. Arguments pick cases."""
from types import SimpleNamespace

from testkit.advice import carry_out, findings, following, names, picked
from testkit.cases import run_each
from testkit.cloud import Nodes, Report, check, until
from testkit.lab import Lab
from testkit.members import start, wait


def join(lab, name, roles):
    machine = lab.machine(name)
    machine.join(lab.token, '--roles', roles)
    wait(start(machine))
    until(name + ' has no vote', lambda: roles != 'control' or 'has all changes, and a vote' in machine.log())


def follow_steps(machine, done):
    """Whether the advice has come to its end. The first finding has the next step: a command, or to wait."""
    fixes = [finding['fix'] for finding in findings(machine) if finding['name'] == 'single_copy']
    step = fixes[0].split(' #')[0] if fixes else ''
    if step.startswith('ringstack ') and step not in done:
        print('# ' + step, flush=True)
        carry_out(machine, step)
        done.add(step)
    return not fixes


def test_single():
    """single_proxy, single_control_node, single_copy"""
    with Lab() as lab:
        a, b, c = machines = [lab.machine(name, 1024) for name in 'abc']
        lab.form(machines, '--policies', 'replicated-1')
        lab.write(a, 'replicated-1', 8)
        with following(a, single_proxy='ringstack cluster join TOKEN --roles proxy'):
            join(lab, 'proxy', 'proxy')
        with following(a, single_control_node='ringstack cluster join TOKEN --roles control'):
            join(lab, 'second', 'control')
            check('single_control_node' in names(a))
            join(lab, 'third', 'control')
        with following(a, single_copy='ringstack cluster add-policy replicated-3'):
            done = set()
            until(lambda: findings(a), lambda: follow_steps(a, done), 600, pause=2)
        c.process.kill()
        lab.read_all(a)


def test_key():
    """recovery_key_missing"""
    with Nodes() as nodes:
        first = SimpleNamespace(data=nodes.dir + '/node1')
        with following(first, recovery_key_missing='ringstack cluster recovery-key create') as advice:
            advice.run()


report = Report()
run_each(report, picked(test_key, test_single))
report.exit()
