#!/usr/bin/env tests/python
"""Goal: `cluster recover` brings back a cloud as it was before, during and after `cluster replace-secrets`."""
import tempfile

from testkit import nova, s3_client
from testkit.cinder_lab import LUKS
from testkit.cloud import Report, check
from testkit.fake_s3 import FakeS3
from testkit.keystone import demo_password
from testkit.protection import ProtectedCloud, Shop, moment
from testkit.whole_cloud import differences

REPLACE = 'cluster', 'replace-secrets'
report = Report()


def add_encrypted_type(cloud):
    admin = nova.Api(cloud)
    kind = admin.ok(200, 'POST', '//v3/types', {'volume_type': {'name': 'encrypted'}}, service='volume')['volume_type']
    admin.ok(200, 'POST', f'//v3/types/{kind["id"]}/encryption', {'encryption': LUKS}, service='volume')


def save(cloud, shop, name):
    """Adds encrypted data and backs up. Returns the time, and all that the project then has."""
    shop.s3.put_object(Bucket='sealed', Key=name, Body=name.encode() * 10000, ServerSideEncryption='AES256')
    shop.add_volume(name, volume_type='encrypted')
    cloud.run('protect', 'start', 'far', '--all')
    return moment(), shop.picture()


def main():
    far, saved = FakeS3(), {}
    far.make('vault', versioning='Enabled')
    with tempfile.TemporaryDirectory() as safe:
        with ProtectedCloud() as old:
            shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
            add_encrypted_type(old)
            shop.s3.create_bucket(Bucket='sealed')
            check(old.call('POST', 'AUTH_' + shop.api.project, headers={'X-Account-Meta-Of': 'the shop'})[0] == 204)
            shop.records_picture()   # The first look makes the default security group.
            recover = old.add_target(far, safe)
            saved['before'] = save(old, shop, 'before')
            old.run(*REPLACE)
            saved['during'] = save(old, shop.at(old), 'during')
            old.run(*REPLACE, '--finish')
            saved['after'] = save(old, shop.at(old), 'after')
        for name, (time, had) in saved.items():
            with report.test('a backup from %s the replacement recovers' % name), ProtectedCloud() as new:
                check('everything has returned' in new.run(*recover, '--rehearsal', '--as-of', time))
                check(differences(had, shop.at(new).picture()) == [])
                new.run(*REPLACE)
                new.run(*REPLACE, '--finish')
                check(differences(had, shop.at(new).picture()) == [])
    report.exit()


main()
