#!/usr/bin/env tests/python
"""`dev` reads the sample of its record, and finds the policies of 0.1 and 0.2, which kept no record."""
import json
from pathlib import Path

from stored import checked, opened, rocksdb, write_index
from testkit.cloud import Report, check
from testkit.dev_runs import DevRuns

KEY = b'dcluster/dev-plan'
SAMPLE = Path(__file__).with_name('dev-plan.json').read_bytes()
report = Report()


def plant(dev, record):
    """As an entry of the embedded store: three revision fields, and the value with a length of two bytes."""
    assert 128 <= len(record) < 128 * 128
    entry = bytes([8, 1, 16, 1, 24, 1, 42, len(record) % 128 + 128, len(record) // 128]) + record
    write_index(Path(dev.cloud.data, 'control'), {KEY: entry})


def forget(dev):
    with opened(Path(dev.cloud.data, 'control'), writable=True) as db:
        checked('delete', db, rocksdb('writeoptions_create'), KEY, len(KEY))
        checked('flush', db, rocksdb('flushoptions_create'))


def run_as_0_2(dev, drives, policy):
    """With the list that 0.2 makes of these options for fewer than six drives."""
    record = json.loads(SAMPLE)
    record.update(policies='replicated-3 ' + policy, default=policy, drives=record['drives'][:drives])
    plant(dev, json.dumps(record).encode())
    dev.start()
    dev.cloud.process.stop()
    forget(dev)


with DevRuns() as dev:
    with report.test('without a record, policies and drives are those of the rings', essential=True):
        dev.run('--drives', '3', '--policy', 'ec-2-1')
        forget(dev)
        check(dev.run() == 'replicated-3' and dev.policies == ['replicated-3', 'ec-2-1'], dev.policies)
        check(not Path(dev.cloud.data, 'drive4').exists() and 'policies_conflict' not in dev.cloud.log())
    with report.test('the sample of the record'):
        plant(dev, SAMPLE)
        check(dev.run() == 'ec-2-2' and dev.policies == ['replicated-3', 'ec-2-1', 'ec-2-2'], dev.policies)
    with report.test('a policy for maps does not become the default'):
        check(dev.run('--policy', 'ec-1-2-maps') == 'ec-2-2')

for conflict, first, second in (('two policies had one index', 'ec-2-1', 'ec-3-1'),
                                ('a later policy moved the accounts', 'replicated-3', 'ec-2-2')):
    with DevRuns() as dev, report.test(conflict + ': the options decide, and nothing is recorded'):
        dev.run('--drives', '5', '--policy', first)
        run_as_0_2(dev, 5, second)
        dev.start('--policy', second)
        dev.cloud.process.stop()
        check('cloud.policies_conflict' in dev.cloud.log())
        check(second in dev.refused('--policy', 'ec-4-1'))
        check(dev.run('--policy', first) == first)

with DevRuns() as dev, report.test('a first start with a wide policy does not hide the runs without it'):
    dev.start('--drives', '5', '--policy', 'ec-2-2')
    dev.cloud.process.stop()
    forget(dev)
    check(dev.run('--drives', '5') == 'replicated-3' and dev.policies == ['replicated-3'], dev.policies)
    check('cloud.policies_conflict' in dev.cloud.log())
report.exit()
