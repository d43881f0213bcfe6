#!/usr/bin/env tests/python
"""A cloud comes back from a target where everything was overwritten or deleted, and its report tells what it got."""
import json
import re
import subprocess
import tempfile
import time

from testkit import s3_client
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import FakeS3, iso
from testkit.keystone import demo_password
from testkit.protection import Shop, ProtectedCloud, findings, moment, returned
from testkit.recovery import points
from testkit.whole_cloud import differences

report, far, began = Report(), FakeS3(), int(time.time())
vault, far.versions_page = far.make('vault', versioning='Enabled', lock_days=30), 3
far.make('plain')


def unprotected(site):
    status = json.loads(site.run('protect', 'status', '--json'))
    return [(one['name'], one['saved_at']) for one in status['unprotected'] if one['kind'] == 'volume']


def bodies():
    return {key: version.body for key, version in vault.current().items() if key.count('/') > 1}


def wreck(part):
    """Garbage has the size of what it replaces, so that no listing shows the damage."""
    for i, (key, version) in enumerate(sorted(vault.current(part).items())):
        for body in ([None], [bytes(len(version.body))], [b'x', None, bytes(len(version.body))])[i % 3]:
            far.store(vault, key, body)


def protect(old, safe):
    shop = Shop(old, demo_password(old), s3_client.clients(old)[1].keys)
    shop.add_image('image')
    shop.s3.create_bucket(Bucket='photos')
    shop.s3.put_object(Bucket='photos', Key='one', Body=payload('one', 50000))
    check(old.call('POST', 'AUTH_' + shop.api.project, headers={'X-Account-Meta-Of': 'the shop'})[0] == 204)
    shop.records_picture()   # The first look makes the default security group.
    recover = old.add_target(far, safe)
    old.run('protect', 'start', 'far', '--all')
    with report.test('the backup of an empty volume does not count for what is written later', essential=True):
        shop.volume, _ = (shop.make('volume', size=1, name=name) for name in ('filled', 'blank'))
        until('both have a point', lambda: [one['status'] for one in points(shop.api)] == ['available'] * 2, 60)
        shop.write(shop.volume, 'data')
        until('the status names the volume', lambda: unprotected(old) == [('filled', None)], 15)
        old.run('protect', 'now')
    return shop, recover


def refuse(new, recover, then):
    with report.test('a time that cannot be honoured is refused by name'):
        check('--as-of takes a time' in new.run(*recover, '--as-of', 'yesterday', status=1))
        check('--as-of is in the future' in new.run(*recover, '--as-of', iso(time.time() + 3600), status=1))
        check('check --as-of' in new.run(*recover, '--as-of', iso(began - 1), status=1))
        elsewhere = ['plain' if word == 'vault' else word for word in recover]
        for far.denied in set(), {'versioning'}:
            check('keeps no versions' in new.run(*elsewhere, '--as-of', then, status=1))
    with report.test('without the option, a recovery changes nothing and points to it', essential=True):
        newest = max(vault.current('control-store/'))
        far.opaque_etags = True   # A repeated upload is no damage.
        far.store(vault, newest, vault.bodies(newest)[-1])
        names = new.run('cluster', 'restore', '--list', *recover[4:])
        wreck('-backups/')
        check('give --as-of' in new.run(*recover, '--no-space-check', status=1))
        for key in sorted(vault.current('control-store/'))[1:]:
            far.store(vault, key, None)
        check('name an older backup' in new.run(*recover, status=1))
        wreck('site/')
        far.store(vault, 'site/owner', b'garbage')
        advised = re.search(r'--as-of (\S+)', new.run(*recover, status=1))[1]
        check(new.run('cluster', 'restore', '--list', *recover[4:], '--as-of', advised) == names)
        check(vault.bodies('site/owner')[-1] == b'garbage')


def recover_past(new, recover, then):
    with report.test('the time outlives the command and the node', essential=True):
        far.refuse = lambda method, key, query: method == 'PUT' and 'volume-backups/' in key and (403, 'AccessDenied')
        with subprocess.Popen(new.command(*recover, '--as-of', then), stdout=subprocess.PIPE, text=True) as command:
            check(any('retrying earlier-versions' in line for line in command.stdout))
            command.kill()
        new.process.kill()
        far.refuse = None
        new.start()
        check('as of another time' in new.run(*recover, '--as-of', iso(began), status=1))
        result = new.run(*recover, '--json', status=3)
    with report.test('the report names the empty volume, and has the age of everything'):
        check(findings(result) == [('empty', 'volume', 'blank')])
        check(set(returned(result)) >= {('records', ''), ('bucket', 'demo/photos'), ('image', 'image'),
                                        ('volume', 'filled'), ('volume', 'blank')})
        check(all(iso(began) <= iso(saved) <= then for saved in returned(result).values()))
        check(re.search(r'returned +volume .* filled: from .* old', new.run('cluster', 'restore-report')))


def main():
    with tempfile.TemporaryDirectory() as safe:
        with ProtectedCloud() as old:
            shop, recover = protect(old, safe)
            had = shop.picture()
        genuine, then = bodies(), moment()
        with ProtectedCloud() as new:
            refuse(new, recover, then)
            recover_past(new, recover, then)
            with report.test('the cloud is as it was, and so is every backup at the target'):
                check(differences(had, shop.at(new).picture()) == [])
                now = bodies()
                # A bucket's next backup may already have replaced its entry of the catalog, after that was copied back.
                now |= {key: body for key, body in genuine.items()
                        if '/bucket-catalog/' in key and vault.bodies(key).count(body) > 1}
                check([key for key in genuine if now.get(key) != genuine[key]] == [])
                new.run('protect', 'now')
    report.exit()


main()
