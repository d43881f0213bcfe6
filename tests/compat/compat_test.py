#!/usr/bin/env tests/python
"""What a release stored opens whole, and its flags, config keys, routes, JSON fields and metric names still work.

Each release has an archive made by ./record, and a node configuration with every key that it knew.
Arguments pick archives by their commits."""
import json
import re
import subprocess
import sys
from pathlib import Path

import changes
import kinds
from probes import FIXED_HOSTNAME, Probes, flags, losses
from samples import Samples
from testkit.cloud import PROGRAM, Cloud, Report, check, make_ca, until
from testkit.webhook import Receiver, key_of

FIRST_RELEASE = '3adf6de'
# The archives list these aliases, but no page or --help of 0.5 shows them.
HIDDEN_ALIAS = re.compile(r'backup (schedule|target|protect|volumes|control|dump|recovery-key|recover)( |$)')
report = Report()


def ringstack(*args, cwd=None):
    return subprocess.check_output([PROGRAM, *args], cwd=cwd, text=True)


def test_offline(release, folder, expected):
    with report.test(release + ': commands and flags'):
        lost = {flag for flag in expected['flags'] if not HIDDEN_ALIAS.match(flag)} - set(flags(PROGRAM))
        check(not lost, lost)
    with report.test(release + ': config keys'):
        Path(folder, 'password').write_text('sample\n')
        make_ca(folder, 'ca')
        for kind in ('listed', 'stored'):
            ringstack('node', '--check', '--config', Path(__file__).resolve().with_name(f'{release}-{kind}.conf'),
                      cwd=folder)
    with report.test(release + ': ring files'):
        for name, assignments in expected['rings'].items():
            check(ringstack('ring', 'show', name, '--assignments', cwd=folder) == assignments, name)
    with report.test(release + ': a control-store backup restores'):
        ringstack('cluster', 'restore', '--data', folder + '/restored', folder + '/control.backup')


def observe_again(probes, read, old):
    """An interrupted write that only one replica has may take effect now, with an event that the release never sent.
    changes.event_queue checks those against the objects."""
    if read[:2] != ['events', 'interrupted']:
        return probes.observe(*read)
    keys = {key_of(message['Records'][0]) for message in old}
    until('the recorded events arrive', lambda: keys <= {key for _, key in probes.receiver.events('interrupted')})
    return [message for message in probes.observe(*read) if key_of(message['Records'][0]) in keys]


def test_online(release, probes, expected):
    with report.test('%s: %d reads of stored data' % (release, len(expected['reads']))):
        lost = [loss for read, old in expected['reads']
                for loss in losses(old, observe_again(probes, read, old), str(read))]
        check(not lost, '\n'.join(lost))
    with report.test('%s: %d metric names' % (release, len(expected['metrics']))):
        # Health gathers some gauges periodically, and the manual allows it 30 seconds.
        until('all names are served', lambda: set(expected['metrics']) - set(probes.metrics()) == set(), 30)
    with report.test(release + ': the recycle bin is on without a command'):
        until('it is on', lambda: probes.nova().ok(200, 'GET', '/recycle-bin')['recycle_bin']['enabled'])
    with report.test('%s: %d routes' % (release, len(expected['routes']))):
        lost = [route for route in expected['routes'] if not probes.is_routed(*route)]
        check(not lost, lost)
        for service, version, method, path, _ in {route[0]: route for route in expected['routes']}.values():
            check(not probes.is_routed(service, version, method, path + '/no/such/route', None), service)


def test_server(release, probes, path):
    with report.test(release + ': its server boots'):
        probes.call('compute', 'POST', path + '/action', {'os-start': None})
        probes.wait('compute', path, 'ACTIVE')
        until('the guest writes to its console',
              lambda: probes.call('compute', 'POST', path + '/action', {'os-getConsoleOutput': {}})['output'])


def test_firmware(release, probes, names):
    with report.test(release + ': its server with UEFI and a TPM starts from the stored state'):
        path = '/v2.1/servers/' + names['firmware']
        probes.call('compute', 'POST', path + '/action', {'os-start': None})
        probes.wait('compute', path, 'ACTIVE')
        state = probes.tpm_state(names['firmware'])
        check(names['tpm_secrets'] and all(bytes.fromhex(secret) in state for secret in names['tpm_secrets']))
        probes.call('compute', 'DELETE', path)


def test_later_samples(probes):
    with report.test("samples of later releases can be stored beside the first one's data"):
        samples = Samples(probes)
        samples.swift_links_and_archives()
        samples.swift_unlinked_version()
        check(len([probes.observe(*read) for read in samples.reads]) == 12)


def test_changes(release, probes, recorded):
    """Ends with a crash, and a start as a compute host."""
    checks = {}
    for change in changes.OF_RELEASE[release]:
        name = '%s: a change of its %s' % (release, change.__name__.replace('_', ' '))
        with report.test(name):
            checks[name] = change(probes, recorded)
    probes.cloud.process.kill()
    probes.cloud.process.args.remove('--no-compute')
    probes.cloud.start()
    for name, verify in checks.items():
        with report.test(name + ' lasts'):
            verify()


def test_archive(archive, receiver):
    release = archive.name.split('.')[0]
    cloud = Cloud('--shard-rows', '100', '--no-compute', '--webhook', 'hook=' + receiver.url)
    cloud.process.before = FIXED_HOSTNAME
    subprocess.run(['tar', '--extract', '--file', archive, '-C', cloud.dir], check=True)
    recorded = json.loads(Path(cloud.dir, 'expected.json').read_text())
    if release != FIRST_RELEASE:
        with report.test(release + ': its files hold every kind of data'):
            check(not (absent := kinds.missing(cloud.data, recorded['names'])), absent)
    with cloud:
        probes = Probes(cloud, receiver)
        if kinds.is_since_0_3(recorded.get('names', {})):
            probes.find_target()
        test_offline(release, cloud.dir, recorded)
        test_online(release, probes, recorded)
        if release == FIRST_RELEASE:
            test_later_samples(probes)
        test_changes(release, probes, recorded)
        test_server(release, probes, '/v2.1/servers/' + recorded['server'])
        if release != FIRST_RELEASE:
            test_firmware(release, probes, recorded['names'])


for commit in sys.argv[1:] or changes.OF_RELEASE:
    with Receiver() as webhook:
        test_archive(Path(__file__).with_name(commit + '.tar.xz'), webhook)
report.exit()
