"""A protected bucket of a faulty_site, and what its backups must hold."""
import contextlib
import io
import json
import tarfile
import types
from pathlib import Path

from testkit.bucket_series import IN_PACK_MAX, Snapshot, catalog
from testkit.cloud import check, counter
from testkit.restores import newest, restore


class BucketModel:
    def __init__(self, site, rng, name='bucket', versioned=False):
        self.site, self.rng, self.name, self.versioned = site, rng, name, versioned
        self.vault, self.objects = site.s3.buckets['vault'], {}   # The versions of each name, the newest first.
        check(site.cloud.client().call('PUT', '/' + name, None, {'X-Versions-Enabled': 'true'} if versioned else {})[0]
              == 201)

    def bulk(self, method, path, body):
        client = self.site.cloud.client(timeout=300)
        headers = {'X-Auth-Token': client.token, 'Accept': 'application/json', 'Content-Type': 'text/plain'}
        done = json.loads(client.raw(method, client.path + path, body, headers)[2])
        check(done['Response Status'][0] == '2' and not done['Errors'], done)

    def size(self):
        return self.rng.choices((0, 40, 2048, 2049, 9000, IN_PACK_MAX, IN_PACK_MAX + 1), (5, 400, 9, 90, 90, 1, 1))[0]

    def put(self, names, size=None):
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode='w') as tar:
            for name in names:
                entry = tarfile.TarInfo(name)
                entry.size = self.size() if size is None else size
                body = self.rng.randbytes(entry.size)
                tar.addfile(entry, io.BytesIO(body))
                self.objects[name] = [body] + (self.objects.get(name, []) if self.versioned else [])
        self.bulk('PUT', f'/{self.name}?extract-archive=tar', archive.getvalue())

    def delete(self, names):
        """A delete marker counts as an empty version."""
        for name in names:
            versions = self.objects.pop(name)
            if self.versioned:
                self.objects[name] = [b''] + versions
        self.bulk('POST', '?bulk-delete', '\n'.join(f'/{self.name}/{name}' for name in names))

    def versions(self):
        return [(name, body) for name in sorted(self.objects) for body in self.objects[name]]

    def snapshots(self):
        objects = {key: version.body for key, version in self.vault.current().items()}
        record = catalog(Path(self.site.key).read_bytes(), objects)[self.name]
        return (Snapshot(record, objects, age) for age in range(len(record.all[7])))

    def check(self):
        """Returns the newest snapshot."""
        snapshot, wanted = next(self.snapshots()), self.versions()
        same = snapshot.versions == wanted
        check(same, same or sorted(name for name, _ in set(snapshot.versions) ^ set(wanted))[:10])
        check(sum(map(len, snapshot.packs.values())) <= 2 * snapshot.packed_bytes)
        return snapshot

    def check_restore(self, prefix='', backup=None):
        options = ('--prefix', prefix) if prefix else ()
        copy = restore(self.site.nova, backup or newest(self.site.nova, self.name), *options)['name']
        client, names = self.site.cloud.client(), sorted(name for name in self.objects if name.startswith(prefix))
        check(client.listing(copy) == names)
        check([name for name in names if client.call('GET', f'/{copy}/{name}')[2] != self.objects[name][0]] == [])

    @contextlib.contextmanager
    def cost(self):
        """Of the block, for all buckets. 'requests' has (method, key), and the method LIST or LOCK for those calls."""
        def note(method, key, query):
            if 'bucket-backups/' in key:
                cost.requests.append(('LOCK' if 'retention' in query else method, key))
            elif query.get('prefix', '').partition('bucket-backups/')[2]:
                cost.requests.append(('LIST', query['prefix']))
        cost, before = types.SimpleNamespace(requests=[]), self.vault.current('bucket-backups/')
        cost.keys = lambda wanted: {key for method, key in cost.requests if method == wanted}
        listed, self.site.s3.refuse = counter(self.site.cloud, 'bucket_backup_listed'), note
        yield cost
        self.site.s3.refuse = None
        cost.listed = counter(self.site.cloud, 'bucket_backup_listed') - listed
        cost.sent = sum(len(version.body) for key, version in self.vault.current('bucket-backups/').items()
                        if before.get(key) is not version)

    def back_up(self):
        with self.cost() as cost:
            self.site.run('protect', 'now')
        self.check()
        return cost
