#!/usr/bin/env tests/python
"""Goal: `ringstack dev` keeps its policies and drives, whatever options a later start has.
Method: every start stores a bucket, and reads all that the starts before it stored."""
import os

from testkit.cloud import PASSWORD, Client, Report, check
from testkit.dev_runs import DevRuns
from testkit.members import Machine, run, start, wait

report = Report()


def test_policies():
    with DevRuns() as dev:
        with report.test('a restart with another --policy keeps the old buckets', essential=True):
            check(dev.run('--drives', '4', '--policy', 'ec-2-1') == 'ec-2-1')
            check(dev.run('--policy', 'ec-3-1') == 'ec-3-1')
        with report.test('more drives and a policy with more metadata replicas keep the accounts'):
            check(dev.run('--drives', '7', '--policy', 'ec-4-3') == 'ec-4-3')
        with report.test('a refused start changes nothing, and a start without options is as the last one'):
            check('needs 11 drives, not 8; ec-5-3 would fit' in dev.refused('--drives', '8', '--policy', 'ec-8-3'))
            check('replicated-5' in dev.refused('--policy', 'ec-2-2', '--s3-class', 'COLD=replicated-5'))
            check(dev.run() == 'ec-4-3')
            check(dev.policies == ['replicated-3', 'ec-2-1', 'ec-3-1', 'ec-4-3'], dev.policies)
            check(not os.path.exists(dev.cloud.data + '/drive8'))
        with report.test('a cluster made of it has the same policies'):
            check(as_cluster(dev) == 'ec-4-3')


def as_cluster(dev):
    machine = Machine(dev.cloud.dir, 'first')
    machine.data, machine.drives = dev.cloud.data, []
    check('has no ec-9-1' in run('init', *machine.options('--etcd', 'none', '--policies', 'ec-9-1'), status=1))
    machine.init('--etcd', 'none')
    try:
        wait(start(machine))
        return dev.use(Client(machine.base).login(password=PASSWORD))
    finally:
        machine.process.stop()


test_policies()
report.exit()
