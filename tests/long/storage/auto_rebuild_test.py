#!/usr/bin/env tests/python
"""Goal: the data of a machine that stays down is rebuilt, and the machine gets its share again when it returns.
Method: four machines of two drives, with a short delay. Redundancy is proved by losing a second machine."""
import json
import time

from testkit.cloud import Report, check, until
from testkit.lab import Lab, all_in_service, held, on, policies, rings, settle
from testkit.members import start, wait

AFTER_S = 3


def outages(machine, key):
    return [ring[key] for ring in machine.status()['rebuild']['rings']]


def repair_nodes(machine):
    return json.loads(on(machine, 'repair', 'status', '--json'))['nodes']


def down_since(machine, node):
    until('it is missed', lambda: not machine.status()['nodes'][node - 1]['up'], 90)
    return time.monotonic()


def main():
    report = Report()
    with Lab() as lab:
        a, b, c, d = machines = [lab.machine(name, 1024, 1024) for name in 'abcd']
        lab.form(machines, '--etcd', 'none', '--policies', 'replicated-3 ec-4-2')
        for policy in policies(a):
            lab.write(a, policy, 60)
        with report.test('auto_rebuild__settings'):
            check('after 600 s' in on(a, 'cluster', 'status'), 'the default')
            on(a, 'cluster', 'auto-rebuild', '--after', '0', status=2)
            check('off' in on(a, 'cluster', 'auto-rebuild', '--after', 'never'))
            on(b, 'cluster', 'auto-rebuild', '--after', str(AFTER_S))
            check('no node 9' in on(a, 'cluster', 'maintenance', 'on', '--node', '9', status=1))
        with report.test('auto_rebuild__is_cancelled_when_the_machine_returns'):
            on(a, 'repair', 'pause')
            d.process.kill()
            until('it began',
                  lambda: rings(a)['object-ec-4-2']['moving'] and rings(a)['object-replicated-3']['moving'], 90)
            for policy in policies(a):
                lab.write(a, policy, 20, 'meanwhile')
            wait(start(d))
            settle(a)
            check(held(a, 4) == held(a, 1), 'the round was taken back')
            lab.read_all(a)
            on(a, 'repair', 'resume')
            until('repair', lambda: not any(n['blobs_degraded'] or n['blobs_queued'] for n in repair_nodes(a)), 240)
        with report.test('auto_rebuild__not_during_maintenance'):
            on(a, 'cluster', 'maintenance', 'on', '--node', '4')
            d.process.kill()
            since = down_since(a, 4)
            while time.monotonic() < since + 4 * AFTER_S:
                check(not outages(a, 'out') and 'MAINTENANCE of node 4' in on(b, 'cluster', 'status'))
                time.sleep(0.5)
        with report.test('auto_rebuild__a_machine_that_stays_down'):
            on(a, 'ring', 'set-weight', '0', '50')
            on(a, 'cluster', 'maintenance', 'off')
            until('it is out of every ring', lambda: outages(a, 'out') == [[6, 7]] * 4, 90)
            check(all(r['draft'] for r in rings(a).values()), 'a staged change is neither applied nor in the way')
            on(a, 'ring', 'discard')
            lab.write(a, 'ec-4-2', 10, 'during')
            until('it is rebuilt', lambda: not any(held(a, 4).values()), 240)
            settle(a)
            check(all(p['tolerates_now']['hosts'] == 1 for p in policies(a).values()), policies(a))
            client = lab.client(a)
            deleted = list(lab.objects)[::5]
            for path in deleted:
                check(client.call('DELETE', path)[0] == 204, path)
                del lab.objects[path]
        with report.test('auto_rebuild__a_second_machine_is_survived_and_not_marked_out'):
            c.process.kill()
            until('it is held back', lambda: outages(a, 'held_back') == [[4, 5]] * 4, 90)
            check('4 of 8 drives are down' in on(a, 'cluster', 'status'))
            on(a, 'cluster', 'auto-rebuild', '--max-percent', '100')
            until('domains are the next obstacle', lambda: all('would remain' in why for why in outages(a, 'why')), 90)
            lab.read_all(a)
        with report.test('auto_rebuild__machines_that_return_get_their_share'):
            wait(start(c, d))
            all_in_service(a, 8)
            until('no marks', lambda: not outages(a, 'out'), 90)
            until('the data moves back', lambda: held(a, 4) == held(a, 1), 240)
            settle(a)
            b.process.kill()
            lab.read_all(a)
            client = lab.client(a)
            check(all(client.call('GET', path)[0] == 404 for path in deleted), 'what was deleted stays deleted')
        with report.test('auto_rebuild__a_rebuilt_machine_can_be_removed'):
            until('it is rebuilt', lambda: not any(held(a, 2).values()), 240)
            on(a, 'cluster', 'remove', '2')
            until('no marks', lambda: not outages(a, 'out'), 90)
            until('the rings forget it', lambda: all(len(r['devices']) == 6 for r in rings(a).values()), 90)
            lab.read_all(a)
    report.exit()


main()
