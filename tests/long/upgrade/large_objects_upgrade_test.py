#!/usr/bin/env tests/python
"""Backups of 0.5 hold no segments. Whole large objects in them are restored, and short ones are named."""
import json
import tempfile

from testkit import older, s3_client
from testkit.bucket_series import catalog
from testkit.cloud import PROGRAM, Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password
from testkit.protection import ProtectedCloud, Shop, findings
from testkit.recovery import answer, command
from testkit.restores import delete_bucket, fill, newest, refusal, restore

PARTS = {f'film/{number}': payload(number, 5000) for number in range(3)}
WHOLE = b''.join(PARTS.values())
report, far = Report(), FakeS3()
vault = far.make('vault')


def add_manifests(bucket):
    manifest = json.dumps([{'path': f'/{bucket}_segments/{name}'} for name in PARTS]).encode()
    shop.ask('PUT', f'/{bucket}/static', 'multipart-manifest=put', manifest)
    shop.ask('PUT', f'/{bucket}/dynamic', headers={'X-Object-Manifest': bucket + '_segments/film/'}, body=b'')


def is_whole(bucket, tenant):
    return all(tenant.ask('GET', f'/{bucket}/{name}')[1] == WHOLE for name in ('static', 'dynamic'))


def series_of(bucket):
    with open(safe + '/key', 'rb') as key:
        return catalog(key.read(), {name: one.body for name, one in vault.current().items()})[bucket][1].decode()


with tempfile.TemporaryDirectory() as safe:
    site = ProtectedCloud()
    site.process.program = older.build('8b7ba77e')
    with site:
        with report.test('0.5 backs up manifests while the backup of their segments is stuck', essential=True):
            shop = Shop(site, demo_password(site), s3_client.clients(site)[1].keys)
            for bucket in 'good', 'late':
                shop.ask('PUT', '/' + bucket)
            fill(shop, 'good_segments', PARTS)
            add_manifests('good')
            fill(shop, 'late_segments', {'film/0': PARTS['film/0']})
            recover = site.add_target(far, safe)
            site.run('protect', 'start', 'far', '--all')
            stuck, first = series_of('late_segments'), newest(shop.api, 'late')['id']
            far.refuse = lambda method, key, query: method == 'PUT' and stuck in key and (403, 'AccessDenied')
            fill(shop, 'late_segments', PARTS)
            add_manifests('late')
            site.run('protect', 'now', '--detach')
            until('the manifests have a backup', lambda: newest(shop.api, 'late')['id'] != first)
            site.run('cluster', 'backups', '--now')
            good, late = newest(shop.api, 'good'), newest(shop.api, 'late')
        with ProtectedCloud() as stage, report.test('a recovery names the large objects that read short'):
            check(findings(stage.run(*recover, '--rehearsal', '--json', status=3)) ==
                  [('incomplete', 'object', 'demo/late/dynamic'), ('incomplete', 'object', 'demo/late/static')])
            check(is_whole('good', shop.at(stage)))
        with report.test('after the upgrade, restores and verification name them too'):
            site.process.stop()
            site.process.program = PROGRAM
            site.start()
            shop = shop.at(site)
            check(is_whole(restore(shop.api, good)['name'], shop))
            check(answer(shop.api, 'backup', 'verify', good['id'])['verified_at'])
            check(len(json.loads(refusal(shop.api, late, '--json'))['missing']) == 2)
            check("a segment in 'late_segments'" in command(shop.api, 'backup', 'verify', late['id'], status=1))
        with report.test('the next backup of an unchanged bucket holds the segments'):
            far.refuse = None
            site.run('protect', 'now')
            for bucket in 'good', 'late':
                delete_bucket(shop, bucket + '_segments')
                site.run('protect', 'erase', '--project', 'demo', '--bucket', bucket + '_segments', '--yes')
                check(is_whole(restore(shop.api, newest(shop.api, bucket))['name'], shop))
report.exit()
