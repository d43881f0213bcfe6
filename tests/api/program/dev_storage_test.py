#!/usr/bin/env tests/python
"""Goal: `ringstack dev` keeps its policies and drives, whatever options a later start has, from one drive up.
Method: every start stores a bucket, and reads all that the starts before it stored."""
import os

from testkit.cloud import PASSWORD, Client, Report, check, payload
from testkit.dev_runs import DevRuns
from testkit.glance import Api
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
            check('needs 7 drives, not 4' in dev.refused('--drives', '4', '--policy', 'ec-4-3'))
            check('needs 3 drives, not 1' in dev.refused('--drives', '1'))
            check('replicated-5' in dev.refused('--policy', 'ec-2-2', '--s3-class', 'COLD=replicated-5'))
            check(dev.run() == 'ec-4-3')
            check(dev.policies == ['replicated-3', 'ec-2-1', 'ec-3-1', 'ec-4-3'], dev.policies)
            check(not os.path.exists(dev.cloud.data + '/drive8'))
        with report.test('a cluster made of it has the same policies'):
            check(as_cluster(dev) == 'ec-4-3')


def test_one_drive():
    with DevRuns() as dev:
        with report.test('one drive stores objects and virtual disks through a crash', essential=True):
            check(dev.use(dev.start('--drives', '1')) == 'replicated-1')
            check('replicated-1 on 1 drive: one copy' in dev.cloud.process.banner, dev.cloud.process.banner)
            data = payload('image', 1 << 20)
            image = Api(dev.cloud).image(data)
            dev.cloud.process.kill()
            check(dev.use(dev.start()) == 'replicated-1')
            check(Api(dev.cloud).raw('GET', image['file'])[2] == data)
            dev.cloud.process.stop()
        with report.test('the banner says that three copies share a disk, and how to avoid it'):
            check(dev.run('--drives', '3', '--policy', 'replicated-3') == 'replicated-3')
            banner = dev.cloud.process.banner
            check('3 copies on one disk' in banner and '--drive PATH' in banner, banner)


def test_mount_points():
    with DevRuns() as dev:
        def drives(*names):
            return [word for name in names for word in ('--drive', os.path.join(dev.cloud.dir, name))]

        with report.test('mount points that cannot be drives are refused'):
            check('not empty' in dev.refused(*drives('data')))
            check('listed twice' in dev.refused(*drives('a', 'a/')))
            check('listed twice' in dev.refused(*drives('a', 'a/.')))
            check('cannot be combined' in dev.refused('--drives', '4', *drives('a')))
            check('ec-2-1 would fit' in dev.refused(*drives(*'abcd'), '--policy', 'ec-2-2'))
        with report.test('four mount points are drives, and are kept', essential=True):
            check(dev.run(*drives(*'abcd'), '--policy', 'ec-3-1') == 'ec-3-1')
            check(dev.run() == 'ec-3-1' and not os.path.exists(dev.cloud.data + '/drive1'))
        with report.test('drives are followed to other mount points, and a new one is added'):
            for old, new in ('be', 'ab'):
                os.rename(os.path.join(dev.cloud.dir, old), os.path.join(dev.cloud.dir, new))
            dev.run(*drives(*'bcdef'))
            check(' on 5 drives' in dev.cloud.process.banner and 'kept_out' not in dev.cloud.log(), dev.cloud.log())
        with report.test('a cluster made of it has the same mount points'):
            check(as_cluster(dev) == 'ec-3-1')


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
test_one_drive()
test_mount_points()
report.exit()
