#!/usr/bin/env tests/python
"""Goal: a storage node replaces its drives in a cluster that has had 256 nodes and 1,024 drives.
Method: the records of those that left are put into etcd. The node restarts before each replacement."""
from testkit.cloud import Report, check
from testkit.history import plant
from testkit.lab import Lab, all_in_service, on

report = Report()

with Lab() as lab:
    a, b, c, new = [lab.machine(name, 512) for name in ('a', 'b', 'c', 'new')]
    lab.form([a, b, c], '--policies', 'replicated-3')
    lab.write(a, 'replicated-3', 8)
    plant(a, range(4, 257), range(3, 1024))

    with report.test('history__a_node_joins_beyond_the_limits', essential=True):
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
report.exit()
