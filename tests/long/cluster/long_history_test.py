#!/usr/bin/env tests/python
"""Goal: a cluster that has had more nodes and drives than the limits replaces both, and refuses those that return.
Method: the records of those that left are put into the etcd of three machines with all roles. In the end only
the two replacements run, so what is read was rebuilt.

PAST=N sets the first unused id (default 2700: more than the plan has places, and ballots take their long form)."""
import os
import re
import subprocess

from testkit.cloud import Report, check, until
from testkit.history import plant, serial
from testkit.lab import Lab, all_in_service, on, rings, settle
from testkit.members import run, start, wait

PAST = int(os.environ.get('PAST', 2700))
report = Report()


def await_rebuilt(machine, drives):
    until('the rings have only %s' % drives, lambda: all(
        [d['id'] for d in ring['devices'] if d['partitions']] == drives for ring in rings(machine).values()))
    settle(machine)
    until('no blob is degraded', lambda: machine.status()['policies'][0]['tolerates']['hosts'] == 1)


with Lab() as lab:
    a, b, c, new = [lab.machine(name, 512) for name in ('a', 'b', 'c', 'new')]
    lab.form([a, b, c], '--policies', 'replicated-3', roles='control storage proxy')
    lab.write(a, 'replicated-3', 12)
    plant(a, range(4, PAST), range(3, PAST))
    pulled = lab.drive('pulled')
    subprocess.run(['mount', '--bind', c.drives[0], pulled], check=True)
    lab.callback(subprocess.run, ['umount', '--lazy', pulled], check=True)

    with report.test('long_history__a_drive_is_replaced', essential=True):
        on(c, 'cluster', 'fail-drive', '2')
        lab.swap(c.drives[0], 512)
        on(c, 'repair', 'replace', '2')
        c.process.stop()
        c.process.start()
        await_rebuilt(c, [0, 1, PAST])
    with report.test('long_history__the_replaced_drive_is_refused'):
        for machine in a, c:
            check('not registered' in on(machine, 'cluster', 'add-drive', pulled, status=1))
        check('replaced already' in on(c, 'repair', 'replace', '9', status=1))
    with report.test('long_history__a_node_is_replaced', essential=True):
        b.process.stop()
        check(new.join(lab.token, '--replace', '2') == PAST)
        wait(start(new))
        until('it is a member of etcd', lambda: 'has all changes, and a vote' in new.log())
        await_rebuilt(new, [0, PAST, PAST + 1])
        all_in_service(new, 3)
    with report.test('long_history__the_replaced_node_is_refused'):
        seen = len(a.log())
        start(b)
        until('its connection is refused', lambda: re.search('rpc.refused .*E_FORBIDDEN', a.log()[seen:]))
        check({node['id'] for node in new.status()['nodes']} == {1, 3, PAST})
        revoked = subprocess.check_output(['openssl', 'crl', '-text', '-in', new.data + '/etcd/refused.pem'], text=True)
        check({serial(node) for node in range(4, PAST)} <= set(revoked.split()), 'etcd refuses all that left')
    with report.test('long_history__the_replacements_serve_alone'):
        a.process.stop()
        lab.write(new, 'replicated-3', 4, 'after')
        lab.read_all(new)
        run('token', '--data', new.data)
report.exit()
