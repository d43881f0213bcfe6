#!/usr/bin/env tests/python
"""Goal: layouts that release 0.2 left behind, with three fragments of ec-4-2 on one machine, are recognised.
Method: in the archive, a cluster of 0.2 has written while its second machine was away and repair was paused."""
from testkit.cloud import until
from testkit.cluster_archives import ArchivedRack
from testkit.hosts import Report, check, enclose, missing
from testkit.stops import allowed, coded_policy, refused, unreadable


def claims_no_host(machine):
    """From the node's start until it has verified its answer."""
    def is_verified():
        policy = coded_policy(machine)
        check(policy['tolerates_now']['hosts'] == 0, policy)
        return policy['verified']
    until('the data is verified', is_verified)
    check(coded_policy(machine)['tolerates']['hosts'] == 0, coded_policy(machine))


def main():
    report = Report()
    if missing():
        report.skip('thin layouts', 'needs ' + missing())
        report.exit()
    enclose()
    with ArchivedRack('0.2-thin', drives=3) as rack:
        a, b, c = rack.machines
        names = rack.expected['objects']
        with report.test('thin_layouts__after_the_upgrade'):
            rack.start(a, b, c)
            rack.in_service()
            claims_no_host(b)
            for needed in (a, c):
                refused(b, needed.node, 'until it is repaired')
            allowed(a, b.node)
        with report.test('thin_layouts__the_refusal_was_right'):
            c.stop()
            check(unreadable(a, names[:5]), 'the layouts are not thin')
            c.start()
        with report.test('thin_layouts__repair_makes_it_a_yes'):
            a.command('repair', 'resume')
            allowed(a, c.node, '--wait')
            c.kill()
            check(not unreadable(b, names))
        if report.failed:
            rack.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
