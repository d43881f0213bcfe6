#!/usr/bin/env tests/python
"""Goal: a node opens more records of members than the limits allow at a time, replaces a drive and admits a node.
Method: the sample records are put into the etcd of one machine. tests/long/cluster/long_history_test.py has three.

PAST=N sets the first unused id (default 2700, more than the plan has places)."""
import os
import shutil
import subprocess

from testkit.cloud import Report, check, until
from testkit.history import plant, serial
from testkit.lab import Lab, on, rings, settle

PAST = int(os.environ.get('PAST', 2700))
report = Report()

with Lab() as lab:
    a, new = lab.machine('a', 512, 512, 512), lab.machine('new', 512)
    token = a.init('--machines', '1', '--policies', 'replicated-3', '--etcd', 'own')
    a.process.start()
    lab.password = a.password()
    lab.write(a, 'replicated-3', 8)
    plant(a, range(2, PAST), range(3, PAST))
    a.process.stop()
    pulled = lab.drive('pulled')
    shutil.copy(a.drives[2] + '/device.id', pulled)
    lab.swap(a.drives[2], 512)
    a.process.start()

    with report.test('member_history__a_drive_is_replaced_and_rebuilt', essential=True):
        on(a, 'repair', 'replace', '2')
        until('the rings have the new drive', lambda: all(
            [d['id'] for d in ring['devices'] if d['partitions']] == [0, 1, PAST] for ring in rings(a).values()))
        settle(a)
        until('a drive may fail again', lambda: a.status()['policies'][0]['tolerates']['drives'] == 1)
        on(a, 'cluster', 'fail-drive', '0')
        lab.read_all(a)
    with report.test('member_history__the_replaced_drive_is_refused'):
        check('not registered' in on(a, 'cluster', 'add-drive', pulled, status=1))
    with report.test('member_history__a_node_joins'):
        check(new.join(token, '--roles', 'storage') == PAST)
        until('its drive is known', lambda: {d['id'] for d in a.status()['devices']} == {0, 1, PAST, PAST + 1})
    with report.test('member_history__all_removed_nodes_are_revoked'):
        revoked = subprocess.check_output(['openssl', 'crl', '-text', '-in', a.data + '/etcd/refused.pem'], text=True)
        check({serial(node) for node in range(2, PAST)} <= set(revoked.split()))
report.exit()
