#!/usr/bin/env tests/python
"""A protected cloud comes back whole in a rehearsal. tests/long has servers, faults, and the months in between."""
import tempfile
from pathlib import Path

from testkit import s3_client
from testkit.cloud import TOP, Report, check, until
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password, request
from testkit.protection import Shop, ProtectedCloud
from testkit.whole_cloud import WEBHOOK, count_fields, differences

report, far, writes = Report(), FakeS3(), []
vault = far.make('vault')
with tempfile.TemporaryDirectory() as safe:
    with ProtectedCloud() as old, report.test('one command protects buckets, volumes and images', essential=True):
        shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
        shop.add_objects()
        shop.add_volume('from image', imageRef=shop.add_image('image'))
        shop.records_picture()   # The first look makes the default security group.
        service = 'SERVICE_' + shop.api.project
        check(old.call('POST', service, headers={'X-Account-Meta-Of': 'a service'})[0] == 204)
        for path in '/photos', '/photos/of-service':
            check(old.call('PUT', service + path, b'its data' if 'of' in path else None)[0] == 201)
        recover = old.add_target(far, safe)
        old.run('protect', 'start', 'far', '--all')
        check(any(line.startswith('saved') and 'demo / from image' in line
                  for line in old.run('protect', 'status').splitlines()))
        had = shop.picture()
        everything = b''.join(key.encode() + version.body for key, version in vault.current().items())
        check([word for word in (b'secret', b'photos', b'the right one') if word in everything] == [])
        check(vault.bodies('site/lock-probe') == [Path(TOP, 'tests/compat/lock-probe').read_bytes()])
    with ProtectedCloud() as stage:
        with report.test('one command brings back every field that the APIs show'):
            del vault.keys['site/owner']   # As release 0.3 left the prefix.
            far.refuse = lambda method, key, query: method not in ('GET', 'HEAD') and writes.append((method, key))
            check('everything has returned' in stage.run(*recover, '--rehearsal'))
            check(differences(had, shop.at(stage).picture()) == [] and count_fields(had) > 1000)
        with report.test("the project's service account is back too"):
            check(stage.call('HEAD', service)[1]['x-account-meta-of'] == 'a service')
            check(stage.call('GET', service + '/photos/of-service')[2] == b'its data')
        with report.test('a rehearsal writes nothing at the target'):
            stage.run('cluster', 'backups', '--now')
            check('rehearsal' in stage.run('target', 'check', 'far', status=1))
            check(writes == [])
        with report.test('a rehearsal discards the notifications of buckets'):
            s3 = shop.at(stage).s3
            s3.create_bucket(Bucket='told')
            s3.put_bucket_notification_configuration(Bucket='told', NotificationConfiguration={'QueueConfigurations': [
                {'QueueArn': 'arn:aws:sqs:::' + WEBHOOK, 'Events': ['s3:ObjectCreated:Put']}]})
            s3.put_object(Bucket='told', Key='news', Body=b'')

            def metrics():
                stage.health('webhook_behind')   # It counts the backlog anew.
                with request(f'http://127.0.0.1:{stage.base + 12}/metrics') as answer:
                    return answer.read().decode().splitlines()
            until('the event has left', lambda: f'ringstack_webhook_backlog{{target="{WEBHOOK}"}} 0' in metrics(), 30)
            check('ringstack_s3_events_failed_total 0' in metrics())
            check('ringstack_s3_events_queued_total 0' not in metrics())
report.exit()
