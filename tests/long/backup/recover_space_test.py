#!/usr/bin/env tests/python
"""A recovery onto a cluster that is too small, and the recovery after one that gave up."""
import contextlib
import json
import os
import re
import subprocess
import tempfile

from testkit import hosts, s3_client
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password
from testkit.nbd_client import Disk
from testkit.protection import Shop, ProtectedCloud, findings, returned
from testkit.recovery import points

MIB, VOLUME_MIB, BUCKET_MIB = 1 << 20, 200, 8
PATTERN = b'compresses well.' * (MIB // 16)   # The size at the target says nothing about the space that it needs.
hosts.enclose()
subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
report, far = Report(), FakeS3()
vault = far.make('vault')


@contextlib.contextmanager
def small_site():
    """The drives would hold the data once, but not three times."""
    site = ProtectedCloud()
    os.mkdir(site.data)
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=500M,mode=700', 'none', site.data], check=True)
    with site:
        yield site
        site.process.stop()
        subprocess.run(['umount', site.data], check=True)


def unprotected(site):
    return [one['name'] for one in json.loads(site.run('protect', 'status', '--json'))['unprotected']]


def protect(old, safe):
    shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
    shop.s3.create_bucket(Bucket='photos')
    shop.s3.put_object(Bucket='photos', Key='one', Body=payload('one', BUCKET_MIB * MIB))
    image = shop.add_image('image')
    recover = old.add_target(far, safe)
    old.run('protect', 'start', 'far', '--all')
    with report.test('new volumes that are filled get one more backup, without a command', essential=True):
        shop.volume = shop.make('volume', size=100, name='large')
        clone = shop.make('volume', size=1, name='clone', imageRef=image)
        shop.make('volume', size=1, name='untouched', imageRef=image)
        until('each has a point', lambda: [one['status'] for one in points(shop.api)] == ['available'] * 3, 60)
        old.run('cluster', 'backups', '--now')
        records = max(vault.current('control-store/')).split('/')[-1]
        shop.write(clone, 'data')
        with Disk(old.base + 9, shop.volume) as disk:
            for i in range(VOLUME_MIB):   # In more parts than the estimate reads.
                disk.write(i * 64 * MIB, PATTERN)
            until('the status names both', lambda: {'large', 'clone'} <= set(unprotected(old)), 15)
            until('both are protected', lambda: not {'large', 'clone'} & set(unprotected(old)), 180)
        check([one['source_name'] for one in points(shop.api)].count('untouched') == 1)
        old.run('cluster', 'backups', '--now')
    return shop, recover, records


def overfill(small, recover, records):
    with report.test('a recovery that does not fit is refused before it changes anything', essential=True):
        writes, users = [], small.run('cluster', 'recovery-key', 'check', small.data + '/recovery-key')
        far.refuse = lambda method, key, query: method not in ('GET', 'HEAD') and writes.append((method, key))
        for more in (), ('--rehearsal',), (records,):   # Those records know only the empty backup.
            said = small.run(*recover, *more, status=1)
            needed, raw = map(float, re.search(r'needs (\S+) MiB \((\S+) MiB with redundancy', said).groups())
            check('does not fit' in said and 1 < needed / (VOLUME_MIB + BUCKET_MIB) < 1.1 and round(raw / needed) == 3)
        check(writes == [] and small.run('cluster', 'recovery-key', 'check', small.data + '/recovery-key') == users)
    with report.test('a backup that cannot be read now does not pass for a small one', essential=True):
        far.refuse = lambda method, key, query: '/part-' in key and (403, 'AccessDenied')
        check('full size' in small.run(*recover, status=1))
        far.refuse = None
    with report.test('when space runs out all the same, the progress and the report say so', essential=True):
        with subprocess.Popen(small.command(*recover, '--no-space-check'), stdout=subprocess.PIPE, text=True) as run:
            line = next(line for line in run.stdout if 'retrying' in line)
            run.kill()
        check('no space left' in line)
        found = json.loads(small.run(*recover, '--give-up', '--json', status=3))['findings']
        check('large' in [one['name'] for one in found])
        check(all(one['outcome'] == 'not-returned' and 'no space left' in one['why'] for one in found), found)
        small.run('cluster', 'restore-report', '--dismiss')
        before = set(vault.current('control-store/'))
        small.run('cluster', 'backups', '--now')
        check(set(vault.current('control-store/')) > before)


def lose_bucket(safe):
    vault.keys.clear()
    with ProtectedCloud() as old:
        check(old.client().call('PUT', '/films')[0] == 201)
        for i in range(VOLUME_MIB // BUCKET_MIB):
            check(old.client().call('PUT', f'/films/{i}', PATTERN * BUCKET_MIB)[0] == 201)
        recover = old.add_target(far, safe)
        old.run('protect', 'start', 'far', '--all')
    with small_site() as small:
        check('does not fit' in small.run(*recover, status=1))
        check('films: this cluster has no space' in small.run(*recover, '--no-space-check', '--give-up', status=3))
        small.run('cluster', 'restore-report', '--dismiss')
        small.run('protect', 'now')
    with ProtectedCloud() as stage:
        records = re.search(r'not-returned .*admin/films: .* (\S+)', stage.run(*recover, '--rehearsal', status=3))[1]
    with ProtectedCloud() as large:
        large.run(*recover, records)
        check(len(large.client().call('GET', '/films')[2].split()) == VOLUME_MIB // BUCKET_MIB)


def main():
    with tempfile.TemporaryDirectory() as safe:
        with ProtectedCloud() as old:
            shop, recover, records = protect(old, safe)
        with small_site() as small:
            overfill(small, recover, records)
        with ProtectedCloud() as large, report.test('the next recovery brings back what that one gave up'):
            result = large.run(*recover, '--json')
            check(findings(result) == [] and ('volume', 'large') in returned(result))
            with Disk(large.base + 9, shop.volume) as disk:
                check(all(disk.read(i * 64 * MIB, MIB) == PATTERN for i in range(VOLUME_MIB)))
            large.run('protect', 'now')
        with report.test('a bucket that was cut short is named again, with the records that have all of it'):
            lose_bucket(safe)
    report.exit()


main()
