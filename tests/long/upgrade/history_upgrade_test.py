#!/usr/bin/env tests/python
"""Goal: a node of 0.2 is never given more records of members than it can load.
Method: a cluster with such a node has had exactly 256 nodes and 1,024 drives. Then that node is upgraded."""
import subprocess

from testkit import older
from testkit.cloud import PROGRAM, Report, check, until
from testkit.history import plant
from testkit.lab import Lab, all_in_service, on
from testkit.members import run

OLD = older.build('016bfd92')
report = Report()

with Lab() as lab:
    a, b, c, new, late = [lab.machine(name, 512) for name in ('a', 'b', 'c', 'new', 'late')]
    b.process.program = OLD
    lab.form([a, b, c], '--policies', 'replicated-3')
    lab.write(a, 'replicated-3', 8)
    plant(a, range(4, 257), range(3, 1024))
    spare = lab.drive('spare', 512)

    with report.test('history__does_not_grow_beside_an_earlier_release', essential=True):
        check('node 2 has not answered, or runs' in on(a, 'cluster', 'add-drive', spare, status=1))
        check('node 2 has not answered, or runs' in run('join', lab.token, *new.options(), status=1))
    with report.test('history__grows_after_the_upgrade', essential=True):
        b.process.stop()
        b.process.program = PROGRAM
        b.process.start()
        until('the upgrade is seen', lambda: len({node['version'] for node in a.status()['nodes']}) == 1)
        check(new.join(lab.token, '--roles', 'storage') == 257)
        new.process.start()
        all_in_service(a, 4)
        lab.read_all(a)
    with report.test('history__a_storage_node_replaces_a_drive_whose_predecessor_it_forgot'):
        for drive in 1024, 1025:
            new.process.stop()
            lab.swap(new.drives[0], 512)
            a.process.stop()
            a.process.start()
            new.process.start()
            on(new, 'repair', 'replace', str(drive))
            all_in_service(a, 4)
        check({drive['id'] for drive in a.status()['devices']} == {0, 1, 2, 1026})
    with report.test('history__an_earlier_release_cannot_join'):
        done = subprocess.run([OLD, 'cluster', 'join', lab.token, *late.options()], capture_output=True, text=True)
        check(done.returncode == 1 and 'including removed ones; upgrade it first' in done.stderr, done)
report.exit()
