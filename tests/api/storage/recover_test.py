#!/usr/bin/env tests/python
"""Goal: after two drives on two machines are lost, the operator is told what is unreadable, and gets back all that a
remaining replica has.
Method: separate processes with 3x2 drives, objects in many containers and a volume. Two drives are emptied and
replaced. What the commands list is compared with what GET can read. Then three drives are out, too many for ec-4-2."""
import contextlib
import os
import types

from testkit.cinder import Api
from testkit.cloud import Nodes, Report, check, counter, lose, until
from testkit.durability import ask, command, fill, fill_volume, in_service, read_back, read_volume, totals

CONTAINERS = 24


def empty(nodes, node, *drives):
    nodes.processes[node].stop()
    for drive in drives:
        lose('%s/drive%d' % (nodes.dir, drive + 1))
        os.mkdir('%s/drive%d' % (nodes.dir, drive + 1))
    nodes.processes[node].start()


def unreadable(nodes, sums):
    with contextlib.closing(nodes.client()) as client:
        return {(c, name) for c in sums for name in sums[c] if client.call('GET', '/%s/%s' % (c, name))[0] != 200}


def listed(data, cause):
    entries = [e for e in ask(data, 'repair', 'lost')['entries'] if e['cause'] == cause]
    objects = {(e['container'], e['name']) for e in entries if e['kind'] == 'object'}
    return objects, {e['name'] for e in entries if e['kind'] != 'object'}


def main():
    report = Report()
    with Nodes() as nodes:
        data, client = nodes.dir + '/node1', nodes.client()
        sums = {'c%d' % i: fill(client, 'c%d' % i, 'replicated-3', 2, [100, 70000]) for i in range(CONTAINERS)}
        sums['coded'] = fill(client, 'coded', 'ec-4-2', 4, [100, 70000])
        volume = Api(nodes).volume()['id']
        blocks = fill_volume(nodes, volume)
        with report.test('recover__a_healthy_cluster_has_nothing_to_recover'):
            check('nothing to recover' in command(data, 'repair', 'recover'), 'recover')
            check(ask(data, 'repair', 'lost') == {'entries': [], 'partitions_unavailable': 0}, 'lost')
            check('--yes goes with' in command(data, 'repair', 'lost', '--yes', status=2), '--yes')
        with report.test('recover__a_drive_counts_as_soon_as_its_node_is_ready'):
            for node in nodes.STORAGE[1:]:
                nodes.processes[node].kill()
            until('they are missed', lambda: in_service(data) == 2 and totals(data)['objects_unavailable'], 30)
            for node in nodes.STORAGE[1:]:
                nodes.processes[node].start()
            status = ask(data, 'repair', 'status')
            check(status['partitions_unavailable'] == 0 and not any(n['objects_unavailable'] for n in status['nodes']))
            for node in nodes.STORAGE:
                nodes.processes[node].kill()
            until('they are missed', lambda: in_service(data) == 0, 30)
            for node in nodes.STORAGE:
                nodes.processes[node].start()
            check(ask(data, 'repair', 'lost') == {'entries': [], 'partitions_unavailable': 0})
            check('nothing to recover' in command(data, 'repair', 'recover'))
        with report.test('recover__the_status_and_the_list_tell_what_is_unreadable'):
            empty(nodes, 2, 0)
            empty(nodes, 3, 2)
            until('both are out', lambda: in_service(data) == 4)
            until('they are counted',
                  lambda: totals(data)['objects_unavailable'] and totals(data)['blobs_endangered'], 30)
            check('BLOCKED' in command(data, 'repair'), 'the state')
            storage = [types.SimpleNamespace(base=nodes.bases[n]) for n in nodes.STORAGE]
            check(sum(counter(node, 'repair_objects_unavailable') for node in storage) > 0, 'the gauge')
            failing, (objects, others) = unreadable(nodes, sums), listed(data, 'no-quorum')
            check(failing and objects <= failing and all(f in objects or f[0] in others for f in failing),
                  '%s, but %s fail' % (objects, failing))
        with report.test('recover__needs_the_drives_given_up_and_a_yes'):
            check('wait for drives 0, 2' in command(data, 'repair', 'recover', '--yes', status=1), 'not given up')
            for words in ('repair', 'replace'), ('ring', 'remove'):
                check('drive 0 may have the last copy' in command(nodes.dir + '/node2', *words, '0', status=1))
            command(data, 'ring', 'remove', '--force', '0')
            command(data, 'ring', 'discard')
            command(nodes.dir + '/node2', 'repair', 'replace', '--force', '0')
            command(nodes.dir + '/node3', 'repair', 'replace', '--force', '2')
            until('the new ones serve', lambda: in_service(data) == 6)
            for answer in ('', 'no\n'):
                said = command(data, 'repair', 'recover', status=1, answer=answer)
                check('may be stale' in said and 'no-quorum' in said and 'nothing was changed' in said, said)
            check(ask(data, 'repair')['partitions_unavailable'] > 0, 'nothing recovers by itself')
        with report.test('recover__rebuilds_from_the_minority'):
            check('is recovered' in command(data, 'repair', 'recover', answer='yes\n'), 'recover')
            client = nodes.client()
            for container in sums:
                read_back(client, container, sums[container])
                check(client.listing(container) == sorted(sums[container]), 'listing of ' + container)
                check(client.call('PUT', '/%s/new' % container, b'new')[0] == 201, 'PUT into ' + container)
            read_volume(nodes, volume, blocks)
            until('the rings have only the new drives', lambda: all(
                not ring['moving'] and not {0, 2} & {d['id'] for d in ring['devices']}
                for ring in ask(data, 'ring', 'status')['rings']))
            until('nothing is degraded', lambda: totals(data)['blobs_degraded'] == 0)
            check(ask(data, 'repair', 'lost')['entries'] == [], 'nothing is lost')
        with report.test('recover__blobs_with_too_few_fragments_are_counted_and_listed'):
            nodes.processes[4].kill()
            lose(nodes.dir + '/drive2')
            until('three are out', lambda: in_service(data) == 3)
            until('they are counted', lambda: totals(data)['blobs_lost'] == 2, 30)
            found = listed(data, 'unavailable')[0] | listed(data, 'no-quorum')[0]
            check({('coded', 'o1'), ('coded', 'o3')} <= found, found)
    report.exit()


main()
