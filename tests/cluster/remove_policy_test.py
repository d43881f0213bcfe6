#!/usr/bin/env tests/python
"""Goal: a policy in use is refused or emptied, through a crash, and all data looks the same to clients afterwards.
tests/long/grow_test.py does it on three machines."""
import contextlib

from testkit.cloud import Report, check, until_seen
from testkit.hosts import address, enclose
from testkit.rack import Rack
from testkit.rack_data import cinder
from testkit.rack_holdings import IMAGE, Holdings, create, removals


def refused(words, why):
    check(why in (said := a.command('cluster', *words.split(), status=1).stderr), said)


def put_bucket(name, policy):
    with contextlib.closing(a.client()) as client:
        return client.call('PUT', name, headers={'X-Storage-Policy': policy})[0]


enclose()
report = Report()
with Rack(machines=1, drives=4, policies='replicated-3 ec-3-1 ec-2-1 replicated-2', init=('--etcd', 'none'),
          settings={'nbd-listen': address(1), 'nbd-credentials': 'false', 'gc-grace': 1}, logs='remove_policy') as rack:
    a, = rack.machines
    held = Holdings(a)
    with report.test('a_policy_in_use__is_refused_by_its_user', essential=True):
        refused('remove-policy replicated-3', 'is the default')
        a.command('cluster', 'set-default', 'ec-3-1')
        refused('remove-policy replicated-3', 'stays: volume ')
        refused('remove-policy replicated-3 --move-to replicated-3', 'cannot be replaced')
        refused('remove-policy replicated-3 --move-to x', 'no policy')
        check(put_bucket('/other', 'ec-2-1') == 201)
        refused('remove-policy ec-2-1', 'bucket "other"')
    with report.test('a_volume_from_an_image__is_in_its_own_policy'):
        held.volumes[create(a, 'volume', size=1, imageRef=held.image)] = {0: IMAGE}
        check(a.log().count('event=disk.open disk=' + list(held.volumes)[-1].replace('-', '')) == 1, 'it is a clone')
    with report.test('removal__closes_the_policy_and_resumes_after_a_crash', essential=True):
        named = {'name': 'old', 'extra_specs': {'ringstack:storage_policy': 'replicated-3'}}
        cinder(a, 'POST', '/types', {'volume_type': named})
        a.command('ring', 'limit', '32M')
        a.command('cluster', 'remove-policy', 'replicated-3', '--move-to', 'ec-3-1')
        a.command('cluster', 'remove-policy', 'replicated-2')
        refused('set-default replicated-3', 'is being removed')
        check(put_bucket('/late', 'replicated-3') == 400)
        until_seen('segments move', lambda: a.counter('disk_segments_relocated'), bool)
        held.write(1 << 29, IMAGE[:4096])
        check('replicated-3 is being removed' in a.command('cluster', 'migrations').stdout)
        a.kill()
        a.start()
        a.command('ring', 'limit', '1G')
        until_seen('the removals end', lambda: removals(a), lambda seen: not seen, pause=0.5)
    with report.test('everything__has_followed'):
        check([policy['name'] for policy in a.status()['policies']] == ['ec-3-1', 'ec-2-1'])
        held.volumes[create(a, 'volume', size=1, volume_type='old')] = {0: bytes(4096)}
        held.add_offspring(a)
        held.verify(a)
        check(held.shown_policies(a) == {'ec-3-1'})
        lost = a.command('repair', 'lost', '--json').stdout
        check('volume' not in lost, lost)
        refused('add-policy replicated-3', 'was removed')
report.exit()
