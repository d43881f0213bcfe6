#!/usr/bin/env tests/python
"""On three machines, a schedule has exactly one run for each slot, whichever machine dies around that time."""
import random
import time

from testkit.clocks import CINDER, NBD, SETTINGS, User, shift_all
from testkit.cloud import until, until_seen
from testkit.hosts import BASE, Report, check, enclose
from testkit.nbd_client import Disk
from testkit.rack import Rack

INTERVAL_S = 600
ROUNDS = 4


def main():
    enclose()
    report, rng = Report(), random.Random(1)
    with Rack(policies='replicated-3', logs='schedule_failover', settings=SETTINGS) as rack:
        first = rack.machines[0]
        user = User(first)

        def call(machine, status, method, path, body=None):
            return user.api(machine, BASE + 5, status, method, path, body, root='/v2.1')

        def points(machine):
            return call(machine, 200, 'GET', '/recovery-points')['recovery_points']

        def holder():
            """The machine that took the points' lock last."""
            def taken(machine):
                lines = [line for line in machine.log().splitlines() if 'agent.works agent=points' in line]
                return lines[-1] if lines else ''
            return max(rack.machines, key=taken)

        volume = user.api(first, CINDER, 202, 'POST', '/volumes', {'volume': {'size': 1}})['volume']['id']
        at = time.strftime('%H:%M', time.gmtime(time.time() + INTERVAL_S - 30))
        schedule = call(first, 201, 'POST', '/backup-schedules', {'schedule': {
            'volume_id': volume, 'method': 'snapshot', 'every': '10m', 'at': at, 'keep_last': ROUNDS + 1}})['schedule']
        with report.test("one machine's clock a day ahead starts no run"):
            first.shift_clock(86400)
            until('health warns', lambda: any(c['name'] == 'clock_skew' for c in rack.machines[1].health()['checks']))
            check(points(first) == [])
            first.shift_clock(0)
        for done in range(ROUNDS):
            with report.test(f'slot {done + 1} has one run though a machine dies'):
                victim = holder()
                witness = rack.others(victim)[0]
                shift_all(rack.machines, (done + 1) * INTERVAL_S)
                if done % 2:
                    until('the run begins', lambda: len(points(witness)) > done, pause=0.005)
                time.sleep(rng.random() / 20)
                victim.kill()
                if done == 0:
                    victim.start()
                user.token = User(witness).token
                until(lambda: points(witness),
                      lambda: [p['status'] for p in points(witness)] == ['available'] * (done + 1))
                if not victim.running():
                    victim.start()
                rack.in_service()
        with report.test('each point has its snapshot, and there is no other'):
            snapshots = user.api(first, CINDER, 200, 'GET', '/snapshots')['snapshots']
            check(len(snapshots) == ROUNDS, snapshots)
            check({s['id'] for s in snapshots} == {p['disks'][0]['id'] for p in points(first)})
            check(call(first, 200, 'GET', '/backup-schedules/' + schedule['id'])['schedule']['status'] == 'ok')
        with report.test('a run does not need the machine that died while it had the volume open'):
            victim, witness, _ = rack.machines
            disk = Disk(NBD, volume, victim.address)
            disk.write(0, b'kept' * 1024)
            victim.kill()
            point = call(witness, 202, 'POST', f'/backup-schedules/{schedule["id"]}/run')['recovery_point']
            path = '/recovery-points/' + point['id']
            point = until_seen('the run', lambda: call(witness, 200, 'GET', path)['recovery_point'],
                               lambda seen: seen['status'] != 'creating')
            check(point['status'] == 'available', point)
            copy = user.api(witness, CINDER, 202, 'POST', '/volumes',
                            {'volume': {'snapshot_id': point['disks'][0]['id']}})['volume']['id']
            until('the copy is made', lambda: user.api(witness, CINDER, 200, 'GET', '/volumes/' + copy)[
                'volume']['status'] == 'available')
            with Disk(NBD, copy, witness.address) as disk:
                check(disk.read(0, 4096) == b'kept' * 1024)
    report.exit()


if __name__ == '__main__':
    main()
