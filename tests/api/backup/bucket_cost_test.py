#!/usr/bin/env tests/python
"""What a bucket's backup and its check cost, in rows, requests and bytes.
tests/long/backup/bucket_model_test.py has more."""
import random

from testkit.bucket_model import BucketModel
from testkit.cloud import Report, check, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site

COUNT, SIZE = 2500, 3000
report, clock = Report(), Clock()
s3 = FakeS3(clock.now)
vault = s3.make('vault')
with faulty_site(clock, s3) as site:
    model, names = BucketModel(site, random.Random(1)), [f'{number:04}' for number in range(COUNT)]
    with report.test('small objects are packed', essential=True):
        model.put(names, SIZE)
        site.run('protect', 'start', 'far', '--project', 'admin')
        check(len(vault.current('bucket-backups/')) < COUNT / 50)
        model.check()
    with report.test('one new object costs one page'):
        model.put(['1234a'], SIZE)
        cost = model.back_up()
        check(cost.listed < COUNT / 2 and len(cost.requests) < 20 and not cost.keys('LIST'), cost)
        check(cost.sent < COUNT * SIZE / 40)
    with report.test('a change before a crash is found by listing all rows'):
        model.delete(['0007'])
        site.restart()
        site.run('protect', 'now')
        model.check()
    with report.test('a lost and a shortened pack are found without a download, and sent again'):
        snapshot = model.check()
        lost, short, unlisted = sorted(snapshot.keys['pack'])[:3]
        vault.current()[unlisted].listed = False
        with model.cost() as cost:
            site.pass_time(8 * DAY_S)
            until('the unlisted pack is asked for', lambda: unlisted in cost.keys('HEAD'))
            site.run('protect', 'now')
        check(not cost.keys('GET') & (snapshot.keys['pack'] | snapshot.keys['page']))
        check('protection.damaged' not in site.cloud.log())
        del vault.keys[lost]
        vault.current()[short].body = b'short'
        site.pass_time(8 * DAY_S)
        until('the damage is found', lambda: 'protection.damaged' in site.cloud.log())
        model.back_up()
    with report.test('a backup that meets a lost page checks all that it shares'):
        for key in model.check().keys['page']:
            del vault.keys[key]
        model.put(['0000'], SIZE)
        model.back_up()
    with report.test('mostly dead packs are replaced, and a part of the bucket restores'):
        model.delete([name for name in names[1000:1800] if name[-1] != '0'])
        model.back_up()
        model.check_restore('1')
report.exit()
