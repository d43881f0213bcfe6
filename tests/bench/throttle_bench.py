#!/usr/bin/env tests/python
"""Backups and restores of a volume and a bucket at a target that allows 20 MiB a second and refuses the rest.

  tools/isolate tests/bench/throttle_bench.py [MIB [LIMIT]...]

Prints each job's time and its traffic, as multiples of what its served bytes need. Exits with 1 above 1.5 times."""
import sys
import tempfile
import time

from testkit import s3_client
from testkit.cloud import payload
from testkit.fake_s3 import Allowance, FakeS3, TokenBucket
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.protection import ProtectedCloud, Shop
from testkit.recovery import answer, command

MIB = 1 << 20
RATE, SIZE, RATIO_MAX = 20 * MIB, int(sys.argv[1] if sys.argv[1:] else 240) * MIB, 1.5
LIMITS = {'503': lambda: Allowance(RATE),
          '429': lambda: Allowance(RATE, 429, None),
          'small-burst': lambda: TokenBucket(RATE, burst_s=0.25),
          'charged': lambda: TokenBucket(RATE, charges=True)}


def measure(name, far, refusal, job):
    far.allowance = allowance = LIMITS[refusal]()
    began = time.monotonic()
    job()
    ratio = (time.monotonic() - began) / (SIZE / RATE)
    far.allowance = None
    served = sum(size for _, _, size, is_served in allowance.requests if is_served)
    refused = sum(not is_served for *_, is_served in allowance.requests)
    print(f'| {refusal} | {name} | {ratio:.2f} | {served / SIZE:.2f} | {refused} |',
          flush=True)
    return ratio


def run(refusal):
    far = FakeS3()
    far.make('vault')
    with tempfile.TemporaryDirectory() as safe, ProtectedCloud() as cloud:
        client = s3_client.clients(cloud)[1]
        shop = Shop(cloud, demo_password(cloud), client.keys)
        cloud.add_target(far, safe)
        cloud.run('protect', 'start', 'far', '--all', '--every', '52w')
        volume = shop.make('volume', size=1, name='data')
        with Disk(cloud.base + 9, volume) as disk:
            for at in range(0, SIZE, 4 * MIB):
                disk.write(at, payload(at, 4 * MIB))

        def restore(source):
            newest, = answer(shop.api, 'backup', 'list', '--source', source, '--as-of', 'newest')
            return lambda: command(shop.api, 'backup', 'restore', newest['id'])

        ratios = [measure('Back up a volume', far, refusal, lambda: cloud.run('protect', 'now'))]
        ratios.append(measure('Restore it', far, refusal, restore('data')))
        cloud.run('protect', 'now')
        account = 'AUTH_' + shop.api.project
        cloud.call('PUT', account + '/photos')
        for number in range(SIZE // MIB // 3):
            cloud.call('PUT', f'{account}/photos/{number}', payload(-number - 1, 3 * MIB))
        ratios.append(measure('Back up a bucket', far, refusal, lambda: cloud.run('protect', 'now')))
        return ratios + [measure('Restore it', far, refusal, restore('photos'))]


print('| Refusal | Job | Time | Bytes served | Refusals |\n| --- | --- | --- | --- | --- |')
sys.exit(max(ratio for refusal in sys.argv[2:] or LIMITS for ratio in run(refusal)) > RATIO_MAX)
