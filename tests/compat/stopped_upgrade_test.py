#!/usr/bin/env tests/python
"""A stopped cluster of an earlier release starts as this one, returns all that it stored, and takes changes.

Arguments name archives of ./record-cluster. tests/long/upgrade/stopped_upgrades_test.py runs the other archives."""
import subprocess
import sys
import types
from pathlib import Path

import changes
from probes import losses
from rack_probes import probes_of
from testkit.cloud import Report, check, until
from testkit.cluster_archives import ArchivedRack
from testkit.control_records import control_records
from testkit.hosts import enclose
from testkit.older import OWN_RELEASE

COMMITS = {'0.1': '3adf6de', '0.2': '016bfd92', '0.3': '6ceb09c3', '0.4': 'a145e6fa', '0.5': '8b7ba77e'}
DEFAULT_ARCHIVES = ['0.1']
# Their third machine starts only after the other two have served all reads.
WITH_A_LATE_MACHINE = '0.1', '0.3', '0.5', '0.2-embedded'
# The samples that these change are only in the archives of ./record.
NOT_IN_CLUSTERS = (changes.event_queue, changes.page_log, changes.large_transaction, changes.degraded_blobs,
                   changes.rings_in_pieces)
SHARE_TYPE = {'share_type': {'name': 'new', 'extra_specs': {'driver_handles_share_servers': 'True'}}}
report = Report()


def stored_version(machine):
    return int(control_records(types.SimpleNamespace(dir=machine.dir, data=machine.data)).get('cluster/version', 0))


def check_reads(probes, expected):
    lost = [loss for read, old in expected['reads'] for loss in losses(old, probes.observe(*read), str(read))]
    check(not lost, '\n'.join(lost))


def names_roles(machine):
    return 'role:storage' in subprocess.check_output(
        ['openssl', 'x509', '-noout', '-subject', '-in', Path(machine.data, 'tls/node.pem')], text=True)


def check_no_shares(probes):
    """A node of 0.5 would take a share for a volume, and a share type for a volume type."""
    for path, body in ('shares', {'share': {'size': 1}}), ('types', SHARE_TYPE):
        status, _, refusal = probes.request('volume', 'POST', '/share/v2/' + path, body)
        check(status == 503 and b'every node runs release 0.6' in refusal, (path, status, refusal))
    check(probes.call('volume', 'GET', '/share/v2/types')['share_types'] == [])


def check_share_types(probes):
    until('no type is made', lambda: probes.request('volume', 'POST', '/share/v2/types', SHARE_TYPE)[0] == 200, 30)
    types_now = probes.call('volume', 'GET', '/share/v2/types')['share_types']
    check({kind['name'] for kind in types_now} == {'default', 'new'}, types_now)


def test_changes(name, rack):
    """The changes are checked after a power cut."""
    probes, checks = probes_of(rack, rack.machines[1]), {}
    for change in changes.OF_RELEASE[COMMITS[name.split('-')[0]]]:
        if change not in NOT_IN_CLUSTERS:
            case = f'{name}: a change of its ' + change.__name__.replace('_', ' ')
            with report.test(case):
                checks[case] = change(probes, rack.expected)
    for machine in rack.machines:
        machine.kill()
    rack.start(*rack.machines)
    rack.in_service()
    for case, verify in checks.items():
        with report.test(case + ' lasts'):
            verify()


def test_archive(name, rack):
    first, second, third = rack.machines
    if name.startswith('0.1'):   # The upgrade's step for clients that open a disk by its ID. 0.1 lacks the key.
        for machine in rack.machines:
            machine.configure({'nbd-credentials': 'false'})
    if name in WITH_A_LATE_MACHINE:
        with report.test(name + ': two machines return all, and the version waits for the third', essential=True):
            rack.start(first, second)
            check_reads(probes_of(rack, second), rack.expected)
            check(stored_version(first) < OWN_RELEASE)
        with report.test(name + ': no share or share type is made before the version has risen'):
            check_no_shares(probes_of(rack, second))
    with report.test(f'{name}: all machines start, and the version rises', essential=True):
        rack.start(*(machine for machine in rack.machines if not machine.running()))
        rack.in_service()
        until('the version rises', lambda: stored_version(first) == OWN_RELEASE)
    with report.test('%s: %d reads of stored data' % (name, len(rack.expected['reads']))):
        check_reads(probes_of(rack, third), rack.expected)
    with report.test(name + ': share types are made'):
        check_share_types(probes_of(rack, second))
    if name == '0.1':
        with report.test(name + ': the nodes get role certificates'):
            until('each has one', lambda: all(map(names_roles, rack.machines)))
    if name in ('0.1', '0.2'):
        with report.test(name + ': health asks for a recovery key'):
            until('it asks', lambda: 'recovery_key_missing' in [found['name'] for found in first.health()['checks']])
    test_changes(name, rack)


def main(names):
    if len(names) > 1:   # One rack can exist in a process.
        sys.exit(max([subprocess.run([sys.argv[0], name]).returncode != 0 for name in names]))
    enclose()
    with ArchivedRack(names[0]) as rack:
        test_archive(names[0], rack)
        if report.failed:
            rack.keep_logs()
    report.exit()


main(sys.argv[1:] or DEFAULT_ARCHIVES)
