#!/usr/bin/env tests/python
"""Goal: an operator marks a drive as failed and replaces it, and is refused where that would make data unreadable."""
import re

from testkit.advice import findings
from testkit.cloud import Report, check, until
from testkit.lab import Lab, all_in_service, on, rings, settle

report = Report()
with Lab() as lab:
    a, b, c = machines = [lab.machine(name, 512) for name in 'abc']
    lab.form(machines, '--roles', 'control storage proxy', roles='control storage proxy')
    lab.write(a, 'replicated-3', 8)

    def drive_of(machine):
        return [d for d in machine.status()['devices'] if d['path'] == machine.drives[0]][-1]

    of_b, of_c = str(drive_of(b)['id']), str(drive_of(c)['id'])

    with report.test('fail_drive__bad_ids_change_nothing'):
        for words in (), ('sdb',), ('65535',), ('1', '2'):
            on(c, 'cluster', 'fail-drive', *words, status=2)
        check('no drive 99' in on(c, 'cluster', 'fail-drive', '99', status=1))
        check('run the command there' in on(a, 'cluster', 'fail-drive', of_c, status=1))
        all_in_service(a, 3)

    with report.test('fail_drive__the_drive_stops_serving_and_the_data_stays_readable'):
        check('fail-drive' in on(c, 'repair', 'replace', of_c, status=1), 'a drive in service is not replaced')
        check('repair replace' in on(c, 'cluster', 'fail-drive', of_c))
        check('not in service' in on(c, 'cluster', 'fail-drive', of_c, status=1), 'only once')

    with report.test('fail_drive__a_second_drive_is_refused'):
        on(b, 'cluster', 'fail-drive', of_b, status=1)
        until('the cause is shown', lambda: 'an operator marked it as failed' in on(a, 'cluster', 'status'), 30)
        check(drive_of(b)['state'] == 'in service')
        lab.read_all(a)

    with report.test('fail_drive__an_empty_drive_takes_its_place'):
        until('health names the drive', lambda: f'ringstack repair replace {of_c}' in str(findings(a)), 30)
        check('failed: the device is out of service' not in str(findings(a)) + on(a, 'cluster', 'status'))
        counts = until('health counts partitions',
                       lambda: re.search(r'(\d+) of (\d+) data and metadata partitions', str(findings(a))), 30)
        check(0 < int(counts[1]) <= int(counts[2]) == sum(ring['partitions'] for ring in rings(a).values()))
        lab.swap(c.drives[0], 512)
        if 'Reload the node' in on(c, 'repair', 'replace', of_c):
            c.process.stop()
            c.process.start()
        until('the new drive serves', lambda: drive_of(c)['id'] != int(of_c) and drive_of(c)['state'] == 'in service')
        settle(a)
        until('no ring has the old drive, so no volume waits for its journals',
              lambda: all(d['id'] != int(of_c) for r in rings(a).values() for d in r['devices']), 30)
        lab.read_all(c)
report.exit()
