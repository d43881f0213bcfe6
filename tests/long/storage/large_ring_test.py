#!/usr/bin/env tests/python
"""A live cloud grows its rings to 2^20 partitions, moves data with them, restarts, and is adopted from its drives."""
import os
import shutil
import subprocess

from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until
from testkit.rings import device, ring, rings

POWER, OBJECTS = 20, 20


def verify(cloud):
    client = cloud.client()
    check(all(r['partitions'] == 2 ** POWER for r in rings(cloud)))
    for i in range(OBJECTS):
        check(client.call('GET', '/c/%d' % i)[2] == payload(i, 40000), 'object %d' % i)


def settled(cloud):
    now = rings(cloud)
    return all(r['partitions'] == 2 ** POWER and not r['moving'] for r in now) and \
        any(device(r, 1)['weight'] == 90 for r in now)


def copies_are_whole(cloud):
    return os.path.getsize(os.path.join(cloud.data, 'drive1/control-copy')) > 34 << POWER  # 17 slots in four rings.


def main():
    report = Report()
    with Cloud() as cloud:
        client = cloud.client()
        check(client.call('PUT', '/c')[0] == 201)
        for i in range(OBJECTS):
            check(client.call('PUT', '/c/%d' % i, payload(i, 40000))[0] == 201)
        with report.test('large_ring: grows, and a drive gives up partitions'):
            ring(cloud, 'set', '--part-power', str(POWER))
            ring(cloud, 'set-weight', '--ring', 'index-5', '1', '90')
            ring(cloud, 'apply')
            until('the rings', lambda: settled(cloud), 900)
            verify(cloud)
        with report.test('large_ring: is loaded after a restart'):
            cloud.process.stop()
            cloud.start()
            verify(cloud)
        with report.test('large_ring: is restored from the copies on the drives'):
            until('the copies', lambda: copies_are_whole(cloud))
            cloud.process.stop()
            shutil.rmtree(os.path.join(cloud.data, 'control'))
            subprocess.run([PROGRAM, 'inspect', '--adopt', '--data', cloud.data, os.path.join(cloud.data, 'drive1')],
                           check=True, stdout=subprocess.DEVNULL)
            cloud.start()
            check(all(r['partitions'] == 2 ** POWER for r in rings(cloud)))
    report.exit()


if __name__ == '__main__':
    main()
