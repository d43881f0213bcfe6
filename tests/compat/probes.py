"""Ways to observe a cloud. `record` saves what a release shows; compat_test.py asks this build the same."""
import datetime
import functools
import hashlib
import json
import re
import runpy
import subprocess
from pathlib import Path

import boto3

from testkit import nova, recovery
from testkit.cloud import until
from testkit.glance import Api
from testkit.keystone import host_of
from testkit.nbd_client import Disk
from testkit.targets import endpoint_of

TOP = Path(__file__).resolve().parents[2]
RANKS = {'identity': 0, 'swift': 1, 'image': 2, 'volume': 3, 'network': 4, 'compute': 5, 'placement': 6,
         'load-balancer': 7, 'key-manager': 7, 'metrics': 12}
# Fixed, because "latest" may come to mean another representation.
MICROVERSIONS = {'volume': '3.68', 'compute': '2.96', 'placement': '1.39'}
# Records name the compute host, so every machine runs the cloud under one name.
FIXED_HOSTNAME = ['unshare', '--uts', 'sh', '-c', 'hostname release && exec "$@"', 'sh']
TARGET = 'far'
MIB = 1 << 20
DISK_OFFSETS = (0, 8 * MIB, 1000 * MIB)
NO_ROUTE = re.compile(rb'The resource could not be found\.["<]|no such action')
# They say when or where a request was served, or are counted in the background.
VOLATILE = re.compile(r'ResponseMetadata|date|x-trans-id|x-openstack-request-id|updated(_at)?|.*LastUsed|host_status|'
                      r'x-account-.*(count|used)')


def digest(data):
    return '%d bytes, %s' % (len(data), hashlib.sha256(data).hexdigest())


def plain(value):
    """The value as JSON that is the same in every run."""
    if isinstance(value, dict):
        return {key: plain(item) for key, item in value.items() if not VOLATILE.fullmatch(key)}
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, str):
        return re.sub(r'(127\.0\.0\.1|10\.77\.0\.\d+):\d+', 'HOST', value)
    if isinstance(value, datetime.datetime):
        return value.timestamp()
    if isinstance(value, bytes):
        return digest(value)
    return digest(value.read()) if hasattr(value, 'read') else value


def losses(old, new, where=''):
    """What 'old' has and 'new' lacks or changed. New fields are no loss."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [loss for key in old for loss in losses(old[key], new.get(key, '(absent)'), where + '/' + key)]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [loss for i, pair in enumerate(zip(old, new)) for loss in losses(*pair, '%s/%d' % (where, i))]
    return [] if old == new else ['%s: was %.200r, is %.200r' % (where, old, new)]


@functools.cache
def flags(program):
    """Such as "cluster init --data VALUE", and "repair pause"."""
    walk = runpy.run_path(str(TOP / 'tools/commands.py'))['walk']
    return sorted({' '.join((*command.words, last)) for command in walk(program, aliases=True)
                   for last in [*command.verbs, *(o.flag + ' VALUE' * bool(o.value) for o in command.options)]})


class Probes:
    def __init__(self, cloud, receiver=None):
        self.cloud, self.api, self.receiver = cloud, Api(cloud), receiver
        self.account = '/v1/AUTH_%s/' % self.api.project
        env = dict(re.findall(r"(\w+)='?([^'\n]*)", Path(cloud.data, 's3.env').read_text()))
        self.keys = env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY']

    def request(self, service, method, path, body=None, headers=None, version=None):
        headers = dict(headers or {})
        if service in MICROVERSIONS:
            headers['OpenStack-API-Version'] = '%s %s' % (service, version or MICROVERSIONS[service])
        if isinstance(body, (dict, list)):
            body, headers['Content-Type'] = json.dumps(body), 'application/json'
        self.api.port = self.cloud.base + RANKS[service]
        return self.api.raw(method, path, body, headers)

    def call(self, *args, **options):
        status, headers, body = self.request(*args, **options)
        assert status < 300, (args[:3], status, body)
        return json.loads(body) if body and 'json' in headers.get('Content-Type', '') else body

    def client(self, service, keys=None):
        access, secret = keys or self.keys
        return boto3.client(service, endpoint_url=endpoint_of(self.cloud), region_name='RegionOne',
                            aws_access_key_id=access, aws_secret_access_key=secret)

    def disk(self, volume):
        return Disk(self.cloud.base + 9, volume, host_of(self.cloud))

    def command(self, *words):
        return subprocess.check_output([self.cloud.process.program, *words, '--data', self.cloud.data], text=True)

    def nova(self):
        return nova.Api(self.cloud)

    def find_target(self):
        """The cloud is its own target, and has other ports in each run."""
        self.command('target', 'set', TARGET, '--endpoint', endpoint_of(self.cloud))

    def metrics(self):
        return sorted(re.findall(r'^# TYPE (.*)', self.call('metrics', 'GET', '/metrics').decode(), re.M))

    def is_routed(self, service, version, method, path, action):
        """Tries it with ids that name nothing, and tells "no such route" from every other answer."""
        path = re.sub(r'\{\w+\}', '00000000-0000-4000-8000-000000000000', path)
        body = ({action: {}} if action else {}) if method in ('POST', 'PUT', 'PATCH') else None
        status, _, text = self.request(service, method, path, body, version=version)
        return status not in (405, 406, 500) and not NO_ROUTE.search(text)

    def observe(self, kind, *args):
        return plain(getattr(self, 'observe_' + kind)(*args))

    def observe_get(self, service, path):
        return self.call(service, 'GET', path)

    def observe_settings(self, service, path):
        """Without the statuses, which depend on whether a compute host is alive."""
        shown, = self.call(service, 'GET', path).values()
        return {key: value for key, value in shown.items() if 'status' not in key}

    def observe_swift(self, path):
        status, headers, body = self.request('swift', 'GET', path)
        assert status == 200, (path, status)
        return {'body': body, **{name.lower(): value for name, value in headers.items()}}

    def observe_login(self, identity):
        return self.call('identity', 'POST', '/v3/auth/tokens', {'auth': {'identity': identity}})['token']['user']

    def observe_aws(self, service, operation, arguments, keys=None):
        return getattr(self.client(service, keys), operation)(**arguments)

    def observe_s3_header(self, operation, arguments, name):
        return self.observe_aws('s3', operation, arguments)['ResponseMetadata']['HTTPHeaders'][name]

    def observe_decrypt(self, ciphertext):
        return self.client('kms').decrypt(CiphertextBlob=bytes.fromhex(ciphertext))

    def observe_disk(self, volume):
        with self.disk(volume) as disk:
            return [disk.read(offset, 2 * MIB) for offset in DISK_OFFSETS]

    def observe_new_volume(self, source):
        """The contents of a snapshot, backup or image, by way of a volume made from it."""
        volume = self.call('volume', 'POST', '/v3/volumes', {'volume': {'size': 1, **source}})['volume']['id']
        self.wait('volume', '/v3/volumes/' + volume, 'available')
        return self.observe_disk(volume)

    def observe_restored(self, point):
        """The contents of a volume's recovery point."""
        volume, = recovery.answer(self.nova(), 'backup', 'restore', point)['volume_ids']
        self.wait('volume', '/v3/volumes/' + volume, 'available')
        return self.observe_disk(volume)

    def observe_events(self, bucket, count):
        """The messages that the webhook gets, each once."""
        def messages():
            return {json.dumps(message, sort_keys=True) for _, _, message in list(self.receiver.received)
                    if message['Records'][0]['s3']['bucket']['name'] == bucket}

        until(f'{count} events of {bucket} arrive', lambda: len(messages()) >= count)
        return sorted(map(json.loads, messages()), key=lambda m: m['Records'][0]['s3']['object']['sequencer'])

    def observe_ports(self, network, count):
        """Waits for them, since an interrupted transaction is completed a few seconds after the start."""
        def ports():
            path = '/v2.0/ports?fields=id&fields=name&fields=fixed_ips&network_id=' + network
            return [port for port in self.call('network', 'GET', path)['ports'] if port['name']]

        until(f'{count} ports exist', lambda: len(ports()) >= count)
        return ports()

    def tpm_state(self, server):
        return Path(self.cloud.data, f'servers/lib/swtpm/{server}/tpm2/tpm2-00.permall').read_bytes()

    def retype(self, volume, volume_type):
        path = '/v3/volumes/' + volume
        self.call('volume', 'POST', path + '/action',
                  {'os-retype': {'new_type': volume_type, 'migration_policy': 'on-demand'}})
        self.wait('volume', path, 'available')
        assert self.call('volume', 'GET', path)['volume']['migration_status'] == 'success'

    def wait_for_rings(self, part_power):
        until('the rings have grown', lambda: all(
            ring['partitions'] == 1 << part_power and not ring['moving']
            for ring in json.loads(self.command('ring', 'status', '--json'))['rings']))

    def wait(self, service, path, status):
        until(f'{path} is {status}', lambda: next(iter(self.call(service, 'GET', path).values()))['status'] == status)
