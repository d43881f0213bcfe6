#!/usr/bin/env tests/python
"""Goal: the samples of protected clouds at their target (docs/formats/protection.md) can be recovered."""
import re
import tarfile
import tempfile
from pathlib import Path

from testkit import nova
from testkit.cloud import Report, check, payload
from testkit.fake_s3 import KEYS, FakeS3
from testkit.protection import ProtectedCloud
from testkit.restores import newest, restore

report, far = Report(), FakeS3()


def recover(new, safe, archive, status=0):
    vault = far.make('vault')
    with tarfile.open(Path(__file__).with_name(archive)) as sample:
        for member in sample:
            far.store(vault, member.name, sample.extractfile(member).read())
    far.store(vault, 'site/lock-probe', Path(__file__).with_name('lock-probe').read_bytes())
    Path(safe, 'key').write_bytes(vault.bodies('recovery-key')[0])
    Path(safe, 'secret').write_text(KEYS['secret'])
    name = max(vault.current('control-store/')).split('/')[-1]   # Named, so that this machine's date does not matter.
    said = new.run('cluster', 'recover', name, '--rehearsal', '--recovery-key', safe + '/key', '--endpoint', far.url,
                   '--bucket', 'vault', '--prefix', 'site', '--access-key', KEYS['access'],
                   '--secret-key-file', safe + '/secret', status=status)
    return new.client(), said


with report.test('a bucket comes back'), tempfile.TemporaryDirectory() as safe, ProtectedCloud() as new:
    client, said = recover(new, safe, 'protected-cloud.tar.gz')
    check(re.search('inconsistent .* admin/sample', said) and 'everything has returned' not in said)
    check(client.call('HEAD')[1]['x-account-meta-of'] == 'the account')
    check(client.call('HEAD', '/sample')[1]['x-container-meta-of'] == 'the container')
    check(client.call('GET', '/sample/in-page')[2] == b'newer')
    check(client.call('GET', '/sample/in-parts')[2] == payload('in-parts', 3000))
    check(client.query('GET', '/sample', 'versions&format=json')[2].count(b'"in-page"') == 2)
with report.test('a bucket with an index and packs comes back'), tempfile.TemporaryDirectory() as safe, \
        ProtectedCloud() as new:
    client, _ = recover(new, safe, 'bucket-index.tar.gz')
    names = client.listing('sample')
    check(len(names) == 4 and all(client.call('GET', '/sample/' + name)[2] == payload(name, 2100) for name in names))
with report.test('held segments and a deleted key come back'), tempfile.TemporaryDirectory() as safe, \
        ProtectedCloud() as new:
    client, said = recover(new, safe, 'bucket-segments.tar.gz', status=3)
    check(all(client.call('GET', '/sample/' + name)[2] == b'onetwo' for name in ('static', 'dynamic')))
    check(re.search('unreadable .* admin/sample', said) and client.call('GET', '/sample/keyed')[0] >= 400)
    copy = restore(nova.Api(new), newest(nova.Api(new), 'sample'))['name']
    check(client.call('GET', f'/{copy}/keyed')[2] == b'under a deleted key')
report.exit()
