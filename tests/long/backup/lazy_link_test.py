#!/usr/bin/env tests/python
"""A guest's reads beside the fill, on a link of 8 Mbit/s that has no --limit. The test counts bytes, and not time."""
import statistics

from testkit.cinder_lab import MIB
from testkit.cloud import Report, check, payload, until
from testkit.distant import DistantLink
from testkit.fake_s3 import KEYS, FakeS3
from testkit.lazy_restores import Contents, start_server
from testkit.protection import ProtectedCloud
from testkit.recovery import answer
from testkit.targets import target

SIZE, FETCH = 96 * MIB, MIB // 2


def main():
    report, far = Report(), FakeS3()
    far.make('vault')
    with ProtectedCloud(compute=True) as cloud, DistantLink(int(far.url.rpartition(':')[2]), 30, 8) as link:
        cloud.add_target(far, cloud.dir)
        lab, server, volume = start_server(cloud)
        with Contents(cloud, volume).disk() as disk:
            for at in range(0, SIZE, MIB):
                disk.write(at, payload(at, MIB))
        point = answer(lab.api, 'backup', 'create', '--server', server, '--target', 'far')
        check(target(cloud.data, 'set', 'far', '--endpoint', link.url, secret=KEYS['secret']).returncode == 0)
        with report.test('a read gets over two fifths of the link'):
            restore, moved = answer(lab.api, 'backup', 'restore', point['id'], '--detach'), []
            lab.reach(restore['server_id'], 'ACTIVE')
            until('the fill runs', lambda: link.received > 2 * MIB)
            with Contents(cloud, restore['volume_ids'][1]).disk() as disk:
                for at in range(SIZE - 7 * MIB, SIZE, MIB):
                    before = link.received
                    check(disk.read(at, 4096) == payload(at, MIB)[:4096])
                    moved.append(link.received - before)
            print('bytes on the link during each read:', moved)
            check(FETCH <= statistics.median(moved) < 2.5 * FETCH, moved)
    report.exit()


if __name__ == '__main__':
    main()
