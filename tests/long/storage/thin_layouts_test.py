#!/usr/bin/env tests/python
"""Goal: layouts that release 0.2 left behind, with three fragments of ec-4-2 on one machine, are recognised.
Method: a cluster of 0.2 writes while a machine is away and repair is paused. The answers are checked with the new
command alone, in a mixed cluster, and after the whole cluster has started again with the new release."""
from testkit.cloud import until
from testkit.hosts import PROGRAM, Report, check, enclose, missing
from testkit.older import build
from testkit.rack import Rack
from testkit.stops import allowed, ask, coded_policy, make_container, refused, unreadable, write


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
    older = build('016bfd92')
    enclose()
    with Rack(drives=3, program=older, logs='thin-layouts') as rack:
        a, b, c = rack.machines
        make_container(a)
        a.command('repair', 'pause')
        b.stop()
        until('the node is seen down', lambda: not a.status()['nodes'][1]['up'])
        names = write(a, 'thin', 60)
        a.install(PROGRAM)
        with report.test('thin_layouts__the_command_judges_a_cluster_of_0_2'):
            refused(a, 3, 'node 2 is down')
            b.start()
            check(not ask(a, '--node', 3)['ok'], 'just after the other node came back')
            rack.in_service()
            until('the blobs are the cause', lambda: 'not fully repaired' in str(ask(a, '--node', 3)['causes']))
            a.command('cluster', 'maintenance', 'on', '--node', 3, status=1)
        with report.test('thin_layouts__in_a_mixed_cluster'):
            a.stop()
            a.start()
            rack.in_service()
            claims_no_host(a)
            check(not ask(a, '--node', 3)['ok'])
        with report.test('thin_layouts__after_the_upgrade'):
            for machine in (b, c):
                machine.install(PROGRAM)
                machine.stop()
                machine.start()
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
