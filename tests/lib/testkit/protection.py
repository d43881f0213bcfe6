"""`ringstack protect` and `ringstack cluster recover` on clouds of one process, with a FakeS3 as the target."""
import json
import os
import subprocess
import time
import urllib.request
from pathlib import Path

from testkit import nova
from testkit.cloud import PROGRAM, Cloud, check, md5, payload, until
from testkit.fake_s3 import KEYS, iso
from testkit.nbd_client import Disk
from testkit.recovery import stored
from testkit.targets import add_target
from testkit.whole_cloud import WEBHOOK, Tenant

DATA_AT = 300 << 20


class ProtectedCloud(Cloud):
    def __init__(self, compute=False):
        options = () if compute else ('--no-compute',)
        super().__init__(*options, '--drives', '3', '--webhook', WEBHOOK + '=http://127.0.0.1:9/')

    def command(self, *args):
        return [PROGRAM, *args, '--data', self.data]

    def run(self, *args, status=0):
        done = subprocess.run(self.command(*args), capture_output=True, text=True, timeout=300)
        check(done.returncode == status, (args, done.returncode, done.stdout, done.stderr))
        return done.stdout + done.stderr

    def health(self, name):
        done = subprocess.run(self.command('health', '--json'), capture_output=True, text=True, timeout=60)
        return [found['cause'] for found in json.loads(done.stdout)['checks'] if found['name'] == name]

    def call(self, method, path, body=None, headers=None):
        """To any Swift account, as the reseller admin."""
        client = self.client()
        return client.raw(method, '/v1/' + path, body, {'X-Auth-Token': client.token, **(headers or {})})

    def add_target(self, far, safe, keys=KEYS):
        """Returns the arguments of `cluster recover`, whose files are in the folder 'safe'."""
        add_target(self.data, 'far', far.url, keys, '--bucket', 'vault', '--prefix', 'site', '--all-projects')
        key, secret = os.path.join(safe, 'key'), os.path.join(safe, 'secret')
        Path(key).write_text(Path(self.data, 'recovery-key').read_text())
        Path(secret).write_text(keys['secret'])
        return ('cluster', 'recover', '--recovery-key', key, '--endpoint', far.url, '--bucket', 'vault',
                '--prefix', 'site', '--access-key', keys['access'], '--secret-key-file', secret)


class Shop(Tenant):
    """The project demo, with volumes and images whose bytes are in its picture."""
    volume = None

    def __init__(self, cloud, password, keys, user='demo'):
        super().__init__(nova.Api(cloud, user, password), keys)
        self.password = password

    def at(self, cloud):
        there = Shop(cloud, self.password, self.keys)
        there.volume = self.volume
        return there

    def make(self, kind, wanted='available', **fields):
        made = self.api.ok(202, 'POST', f'//v3/{kind}s', {kind: fields}, service='volume')[kind]['id']
        until(kind + ' is made', lambda: any(
            (one['id'], one['status']) == (made, wanted) for one in stored(self.api, kind + 's')))
        return made

    def add_volume(self, name, **fields):
        volume = self.make('volume', size=1, name=name, metadata={'of': name}, **fields)
        self.write(volume, name)
        return volume

    def write(self, volume, seed):
        with Disk(self.api.cloud.base + 9, volume) as disk:
            disk.write(DATA_AT, payload(seed, 65536))

    def add_image(self, name):
        body = {'name': name, 'disk_format': 'raw', 'container_format': 'bare', 'tags': ['t'], 'os_distro': 'd'}
        image = self.api.ok(201, 'POST', '//v2/images', body, service='image')['id']
        self.api.ok(204, 'PUT', f'//v2/images/{image}/file', raw=payload(name, 100001), service='image',
                    headers={'Content-Type': 'application/octet-stream'})
        return image

    def picture(self):
        seen = super().picture()
        for volume, fields in seen['volumes'].items():
            with Disk(self.api.cloud.base + 9, volume) as disk:
                fields['md5'] = md5(disk.read(0, 1 << 17) + disk.read(DATA_AT, 65536))
        for image, fields in seen['images'].items():
            url = f'http://127.0.0.1:{self.api.cloud.base + 2}/v2/images/{image}/file'
            with urllib.request.urlopen(urllib.request.Request(url, headers={'X-Auth-Token': self.api.token})) as got:
                fields['md5'] = md5(got.read())
        return seen


def findings(report):
    """Of the JSON that a recovery prints."""
    return sorted((one['outcome'], one['kind'], one['name'] or one['id']) for one in json.loads(report)['findings'])


def returned(report):
    """The times of the data that came back, by kind and name."""
    return {(one['kind'], one['name']): one['time'] for one in json.loads(report)['returned']}


def moment():
    """A time for --as-of between all earlier and all later writes, also at a target that counts whole seconds."""
    second = int(time.time()) + 1
    until('the second has passed', lambda: time.time() > second + 1)
    return iso(second)
