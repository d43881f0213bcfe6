#!/usr/bin/env tests/python
"""Goal: on three machines with the managed etcd, a backup from before `cluster replace-secrets` restores. All that was
encrypted since stays readable, and no replaced secret comes back."""
import json
import shutil
import types
from pathlib import Path

from testkit import s3_client
from testkit.cinder import Api
from testkit.cinder_lab import LUKS
from testkit.cloud import Report, check, payload, until_seen
from testkit.hosts import BASE, ROOM, address, enclose
from testkit.keystone import Session, keystone
from testkit.nbd_client import Disk
from testkit.node_rpc import Peer, field, fields
from testkit.rack import Rack
from testkit.replaced_secrets import ALL, NBD, Issued

REPLACE = 'cluster', 'replace-secrets'
KEY, DUMP = ROOM + '/recovery-key', ROOM + '/control.dump'
SIZES = 100, 70000, (2 << 20) + 1
KMS_MATERIALS = 10
report = Report()


def view(machine):
    """The machine, as the clients of testkit want it."""
    return types.SimpleNamespace(public_address=machine.address, base=BASE, data=machine.data,
                                 config=machine.dir + '/conf')


def kept_file(machine):
    return Path(machine.data, 'control-secrets')


class Data:
    """Encrypted objects and volumes. The cloud has none until the first add()."""

    def __init__(self, machine):
        me, api = Session(view(machine)), Api(view(machine))
        key = keystone(view(machine), 'POST', '/users/%s/credentials/OS-EC2' % me.user, {'tenant_id': me.project},
                       me.token)[0]['credential']
        self.key, self.volumes = (key['access'], key['secret']), {}
        self.s3(machine).create_bucket(Bucket='sealed')
        kind = api.ok(200, 'POST', '/types', {'volume_type': {'name': 'sealed'}})['volume_type']['id']
        api.ok(200, 'POST', '/types/%s/encryption' % kind, {'encryption': LUKS})

    def s3(self, machine):
        return s3_client.client(view(machine), *self.key)

    def open(self, machine, name):
        return Disk(BASE + NBD, Issued(view(machine), self.volumes[name], name).name, machine.address)

    def add(self, machine, name):
        self.volumes[name] = Api(view(machine)).volume(volume_type='sealed')['id']
        with self.open(machine, name) as disk:
            disk.write(0, payload(name, 1 << 20))
        for size in SIZES:
            self.s3(machine).put_object(Bucket='sealed', Key=f'{name}{size}', Body=payload(name, size),
                                        ServerSideEncryption='AES256')

    def verify(self, machine):
        s3 = self.s3(machine)
        for name, volume in self.volumes.items():
            for size in SIZES:
                check(s3.get_object(Bucket='sealed', Key=f'{name}{size}')['Body'].read() == payload(name, size), name)
            shown = Api(view(machine)).ok(200, 'GET', '/volumes/' + volume)['volume']
            check(shown['encrypted'] and shown['status'] == 'available', shown)
            with self.open(machine, name) as disk:
                check(disk.read(0, 1 << 20) == payload(name, 1 << 20), name)


def stop_for_restore(rack, machine):
    for each in rack.machines:
        each.kill()
    for other in rack.others(machine):
        shutil.rmtree(other.data + '/etcd')


def restore(machine, *words, status=0):
    return machine.command('cluster', 'restore', *words, '--replace', '--config', machine.dir + '/conf', status=status)


def start_all(rack):
    for machine, start in [(machine, machine.launch()) for machine in rack.machines]:
        machine.await_ready(start)
    rack.in_service()
    until_seen('the comparison', lambda: json.loads(machine.command('cluster', 'restore-report', '--json').stdout),
               lambda seen: not seen['restore']['pending'], 120)


def back_up(machine):
    answer = json.loads(machine.command('cluster', 'backups', '--now', '--json').stdout)
    return answer['destinations'][0]['backups'][0]['name']


def volumes_keys(machine):
    with Peer(view(machine), view(machine)) as peer:
        return peer.range('kms/.volumes/key/')[1]


def rotate_volumes_key(machine):
    """As the cloud does once a year. A material is bound to its place, so this copy can encrypt no new volume."""
    (name, record), = volumes_keys(machine).items()
    record += field(KMS_MATERIALS, fields(record)[KMS_MATERIALS][0])
    with Peer(view(machine), view(machine)) as peer:
        check(peer.put(name, record) is None)
    return {name: record}


def drill(rack):
    a, b, c = rack.machines
    Path(KEY).write_text(a.command('cluster', 'recovery-key', 'create', '--replace').stdout)
    data, plain = Data(a), Api(view(a)).volume()['id']
    with report.test('a file from before the replacement and the first encrypted volume restores', essential=True):
        old = Issued(view(a), plain, 'old')
        a.command('cluster', 'backup', DUMP)
        a.command(*REPLACE)
        data.add(b, 'during')
        a.command(*REPLACE, '--finish')
        data.add(c, 'after')
        ca = Path(a.data, 'tls/ca.pem').read_text()
        check([kept_file(machine).stat().st_mode & 0o777 for machine in rack.machines] == [0o600] * 3)
        stop_for_restore(rack, b)
        check('cloud-secrets' in restore(b, DUMP).stdout)
        start_all(rack)
        data.verify(a)
    with report.test('no replaced secret is back'):
        new = Issued(view(a), plain, 'new')
        for machine in rack.machines:
            check(old.accepted(machine.address) == set() and new.accepted(machine.address) == ALL, machine.node)
            check(Path(machine.data, 'tls/ca.pem').read_text() == ca)
    with report.test('the secrets are replaced again, as the report advises', essential=True):
        older = back_up(a)
        c.command(*REPLACE)
        c.command(*REPLACE, '--finish')
        data.add(a, 'again')
        rotated = rotate_volumes_key(a)
        back_up(a)
    with report.test('without the files, an older automatic backup gets the keys from the newest', essential=True):
        stop_for_restore(rack, a)
        for machine in rack.machines:
            kept_file(machine).unlink()
        check('--recovery-key' in restore(a, DUMP, status=1).stderr)
        restore(a, older, '--recovery-key', KEY)
        start_all(rack)
        data.verify(c)
        check(volumes_keys(a) == rotated and new.accepted(b.address) == set())
    with report.test('a node that gives up the control role erases its file'):
        until_seen('all have a file', lambda: [kept_file(m).exists() for m in rack.machines], all, 90)
        c.command('cluster', 'set-roles', 'storage', 'proxy', '--config', c.dir + '/conf')
        check([kept_file(machine).exists() for machine in rack.machines] == [True, True, False])


def main():
    enclose()
    settings = [{'nbd-listen': address(node)} for node in (1, 2, 3)]
    with Rack(drives=1, policies='replicated-3', settings=settings, logs='replace-secrets-restore',
              report=report) as rack:
        drill(rack)
    report.exit()


main()
