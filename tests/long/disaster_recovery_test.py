#!/usr/bin/env tests/python
"""Three machines with users, encrypted and versioned objects and a running UEFI server are protected, destroyed, and
brought back on three others by the commands of docs/operations/disaster-recovery.md. Machines and the target, a second
Ringstack, are killed at random throughout.

SEED repeats the choices of a run."""
import collections
import concurrent.futures
import contextlib
import http.client
import io
import json
import os
import random
import re
import shlex
import shutil
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from urllib.error import HTTPError

import botocore.exceptions

from testkit import pages, s3_client
from testkit.cloud import TOP, Cloud, Report, check, md5, payload, until, until_seen
from testkit.failover_lab import EXTERNAL
from testkit.firmware import bare_disk
from testkit.full_hosts import enclose
from testkit.network_lab import BASE, Site
from testkit.nova import Api
from testkit.package_hosts import PackageHost
from testkit.recovery import points, stored
from testkit.replication import ON, history
from testkit.server_lab import SLOW_S, Lab

PAGE = Path(TOP, 'docs/operations/disaster-recovery.md')
LOGS = Path(TOP, os.environ.get('B', 'build'), 'logs/disaster-recovery')
SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
BROKEN = (OSError, http.client.HTTPException, botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)
USERS = {'alice': 'member', 'bob': 'reader', 'gone': 'member'}
BUCKETS = ('photos', 'ledger')   # Some objects of the first have SSE-S3. SSE-KMS is the second's default.
ARCHIVE = payload('archive', 1 << 20)
BACKUPS_AT_END = 8
LIMIT = '2M'   # Of the target's bandwidth, so that kills find transfers to interrupt.
# Port 7000 runs a command.
GUEST = r'''cat >/serve <<'END'
#!/bin/busybox sh
read -r line
(set -e; eval "$line") 2>&1
echo "status $?"
END
cat >/dhcp <<'END'
#!/bin/busybox sh
[ "$1" != bound ] || { ip addr add $ip/$mask dev eth0; ip route add default via ${router:-${staticroutes##* }}; }
END
chmod +x /serve /dhcp
mkdir /b /c
ip link set eth0 up
udhcpc -f -q -A 1 -s /dhcp
nc -ll -p 7000 -e /serve
'''
MOUNT = 'mount -t ext4 /dev/vdb /b; mount -t ext4 /dev/vdc /c'
# At any one instant, /b/count is equal to /c/count or one ahead.
COUNT = ('(n=0; while sleep 0.2; do n=$((n + 1)); for d in b c; do echo $n | dd of=/$d/count conv=notrunc,fsync; done; '
         'done) </dev/null >/dev/null 2>&1 &')
SUMS = 'md5sum /b/file* /c/file*'
rng, began = random.Random(SEED), time.monotonic()


def note(text):
    print(f'# {time.monotonic() - began:4.0f} s: {text}', flush=True)


class Cluster:
    base = BASE

    def __init__(self, site, package, numbers):
        self.machines = [PackageHost(site, number, package) for number in numbers]
        self.first, self.public_address = self.machines[0], f'10.9.0.{100 + numbers[0]}'
        options = '--roles', 'control storage proxy compute', '--virt-type=qemu'
        self.made = self.first.form('init', '--machines=3', '--public-address=' + self.public_address,
                                    *EXTERNAL, *options)
        for machine in self.machines:
            if machine is not self.first:
                machine.form('join', self.made['token'], *options)
            machine.launch()
            until('it is a member', lambda: machine.logged('for=machines' if machine is self.first else 'and a vote'))
        self.await_ready()

    def await_ready(self):
        def answers():
            with contextlib.suppress(OSError), socket.create_connection((self.public_address, BASE), 1):
                return True
        until('all nodes are ready', lambda: all(m.is_ready() for m in self.machines), SLOW_S)
        until('the public address answers', answers)

    def admin(self):
        return Api(self, 'admin', self.first.shell('. /var/lib/ringstack/openrc; printf %s "$OS_PASSWORD"'))

    def destroy(self):
        for machine in self.machines:
            machine.power_off()
        for machine in self.machines:
            shutil.rmtree(machine.home)


class Fire:
    """Kills the target and each machine once, in a random order, and starts them again."""

    def __init__(self, cluster, far):
        self.cluster, self.far = cluster, far

    def kill_target(self, pause):
        note('killing the target')
        self.far.process.kill()
        time.sleep(pause)
        self.far.process.start()

    def kill_machine(self, machine, pause, cut_power):
        """A guest is to run on, so its host loses only its node and etcd."""
        if cut_power and 'qemu-system' not in machine.shell('cat /proc/[0-9]*/comm || true'):
            note('cutting the power of ' + machine.host)
            machine.power_off()
            time.sleep(pause)
            machine.boot()
        else:
            note('killing the node of ' + machine.host)
            machine.signal_all(signal.SIGKILL, 'etcd')
            machine.end_node('KILL')
            time.sleep(pause)
        machine.launch()
        self.cluster.await_ready()

    def strike(self, own, busy):
        machines = own.sample(self.cluster.machines, 3)
        hits = []
        for victim in own.sample([self.far, machines[0]], 2) + machines[1:]:
            time.sleep(own.uniform(0.5, 3 if hits else 1))
            hits.append(busy())
            pause, cut_power = own.uniform(0, 3), own.random() < 0.5
            if victim is self.far:
                self.kill_target(pause)
            else:
                self.kill_machine(victim, pause, cut_power)
        return sum(map(bool, hits))

    @contextlib.contextmanager
    def during(self, what, busy=lambda: True):
        """'busy' tells whether the work is still going on. The block ends with everything running again."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            job = pool.submit(self.strike, random.Random(rng.random()), busy)
            yield
        note(f'{job.result()} kills hit {what}')
        check(job.result() > 0, 'no kill hit ' + what)


class Operator:
    """Runs the page's code blocks, in a shell whose variables last."""
    followed = []

    def __init__(self, cluster, safe, **variables):
        self.cluster, self.saved = cluster, Path(safe, 'shell-' + cluster.first.host)
        self.saved.write_text('')
        self.env = {'PATH': '/usr/sbin:/usr/bin:/sbin:/bin', 'HOME': safe, 'LANG': 'C.UTF-8', 'AWS_PAGER': '',
                    'AWS_EC2_METADATA_DISABLED': 'true', **variables}

    @classmethod
    def block(cls, words):
        block, = (block for block in pages.blocks(PAGE.read_text(), 'sh') if words in block)
        cls.followed.append(block)
        return block

    def attempt(self, words, machine=None, **variables):
        given = ''.join(f'{name}={shlex.quote(value)}\n' for name, value in variables.items())
        script = (f'set -aeuo pipefail; . {self.saved}\n{given}{self.block(words)}'
                  f'export -p >{self.saved}.new; mv {self.saved}.new {self.saved}')
        done = (machine or self.cluster.first).run('env', '-i', *(f'{n}={v}' for n, v in self.env.items()),
                                                   'bash', '--norc', '-c', script, timeout=2 * SLOW_S)
        note(f'{words}: exit status {done.returncode}')
        with open(LOGS / 'commands', 'a') as log:
            log.write(f'$ {self.followed[-1]}{done.stdout}{done.stderr}exit status {done.returncode}\n\n')
        return done

    def run(self, words, machine=None, **variables):
        done = self.attempt(words, machine, **variables)
        check(done.returncode == 0, f'{words}: {done.stdout}{done.stderr}')
        return done.stdout

    def systemctl(self, verb):
        """No systemd runs on these machines."""
        self.block('systemctl ' + verb)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda m: m.end_node('TERM') if verb == 'stop' else m.launch(), self.cluster.machines))


class Shop(Lab):
    """The project, as its member sees it."""

    def __init__(self, cluster, keys):
        super().__init__(cluster, None)
        self.s3 = s3_client.client(cluster, keys['access'], keys['secret'], connect_timeout=3, read_timeout=20)
        self.kms = s3_client.kms_client(cluster, keys)

    def login(self):
        self.api = Api(self.cloud, 'alice', 'password of alice', 'shop')

    def neutron(self, kind, **fields):
        return self.api.ok(201, 'POST', f'//v2.0/{kind.replace("_", "-")}s', {kind: fields}, service='network')[kind]

    def look(self, path, service='compute'):
        """None while nothing answers."""
        with contextlib.suppress(*BROKEN):
            status, answer = self.api.call('GET', path, service=service)
            return next(iter(answer.values())) if status == 200 else None

    def is_in(self, status, path, service='compute'):
        return (self.look(path, service) or {}).get('status') == status

    def settle(self, path, passing, wanted, service='compute'):
        thing = until_seen(path, lambda: self.look(path, service), lambda seen: seen and seen['status'] != passing,
                           2 * SLOW_S, pause=0.5)
        check(thing['status'] == wanted, thing)
        return thing

    def objects(self):
        """What must come back, by bucket and key: the versions without their IDs and times, which the page gives up."""
        found = {}
        for bucket in BUCKETS:
            for (key, kind), entries in history(self.s3, bucket).items():
                for entry in entries:
                    version = entry.pop('VersionId')
                    del entry['LastModified']
                    if kind == 'Versions':
                        head = self.s3.head_object(Bucket=bucket, Key=key, VersionId=version)
                        entry['encryption'] = head.get('ServerSideEncryption'), head.get('SSEKMSKeyId')
                        entry['original'] = entry['Metadata'].pop('migrated-from', '- ' + version).split()[1]
                        del entry['ETag']
                found[bucket, key, kind] = entries
        return found


def guest(address, command):
    def connect():
        with contextlib.suppress(OSError):
            return socket.create_connection((address, 7000), 2)
    with until('the guest answers', connect, 2 * SLOW_S) as connection:
        connection.settimeout(SLOW_S)
        connection.sendall(command.encode() + b'\n')
        lines = []
        for line in connection.makefile():
            if line.startswith('status '):
                check(line == 'status 0\n', (command, lines))
                return ''.join(lines).split()
            lines.append(line)
    raise AssertionError(f'{command}: the guest hung up after {lines}')


def version_ids(s3, bucket):
    return {(entry['Key'], entry['VersionId']) for page in s3.get_paginator('list_object_versions').paginate(
        Bucket=bucket) for kind in ('Versions', 'DeleteMarkers') for entry in page.get(kind, [])}


def await_replicas(shop, far, since=None):
    """'since' has the versions that are not to be sent."""
    for bucket in BUCKETS:
        until_seen('versions that the replica lacks', lambda: version_ids(shop.s3, bucket) - version_ids(
            far.s3, bucket + '-copy') - (since[bucket] if since else set()), lambda lacks: not lacks, 400, pause=1)


@contextlib.contextmanager
def writing(s3, acknowledged):
    over, own = threading.Event(), random.Random(rng.random())

    def write():
        while not over.wait(0.3):
            where, choice = {'Bucket': own.choice(BUCKETS), 'Key': f'ü +%/{own.randrange(12)}'}, own.random()
            body = own.randbytes(own.choice((0, 10, 30000, 300000)))
            sealed = {'ServerSideEncryption': 'AES256'} if where['Bucket'] == 'photos' and choice < 0.8 else {}
            with contextlib.suppress(*BROKEN):
                if choice < 0.15:
                    s3.delete_object(**where)
                    continue
                put = s3.put_object(**where, **sealed, Body=body, Metadata={'n': str(choice)}, Tagging='a=b%20c')
                acknowledged.add((*where.values(), put['VersionId'], md5(body)))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(write)
        try:
            yield
        finally:
            over.set()
        job.result()


def prepare_target(far, safe):
    """The variables that the operator keeps."""
    far.s3 = s3_client.clients(far)[0]
    far.s3.create_bucket(Bucket='vault')
    for bucket in BUCKETS:
        far.s3.create_bucket(Bucket=bucket + '-copy')
        far.s3.put_bucket_versioning(Bucket=bucket + '-copy', VersioningConfiguration=ON)
    Path(safe, 'secret').write_text(far.s3.keys['secret'] + '\n')
    return {'TARGET': 'offsite', 'ENDPOINT': f'http://10.9.0.254:{far.base + 1}', 'VAULT': 'vault', 'PREFIX': 'site-a',
            'ACCESS_KEY': far.s3.keys['access'], 'SECRET_FILE': safe + '/secret', 'KEY_FILE': safe + '/recovery-key',
            'REPLICA_KEY': s3_client.kms_client(far, far.s3.keys).create_key()['KeyMetadata']['Arn'], 'PROJECT': 'shop'}


def add_users(admin):
    """Returns the access key of the first."""
    def identity(status, method, path, body=None):
        return admin.ok(status, method, '//v3/' + path, body, service='identity')
    project, ids = identity(201, 'POST', 'projects', {'project': {'name': 'shop'}})['project']['id'], []
    for name, role in USERS.items():
        user = {'name': name, 'password': 'password of ' + name, 'enabled': name != 'gone'}
        ids.append(identity(201, 'POST', 'users', {'user': user})['user']['id'])
        role, = identity(200, 'GET', 'roles?name=' + role)['roles']
        identity(204, 'PUT', f'projects/{project}/users/{ids[-1]}/roles/{role["id"]}')
    return identity(201, 'POST', f'users/{ids[0]}/credentials/OS-EC2', {'tenant_id': project})['credential']


def add_server(admin, shop, folder, had):
    admin.ok(200, 'POST', '/flavors', {'flavor': {'name': 's', 'id': 's', 'ram': 256, 'vcpus': 1, 'disk': 1}})
    kind = admin.ok(200, 'POST', '//v3/types', {'volume_type': {'name': 'secret'}}, service='volume')['volume_type']
    encryption = {'provider': 'luks', 'cipher': 'aes-xts-plain64', 'key_size': 256, 'control_location': 'front-end'}
    admin.ok(200, 'POST', f'//v3/types/{kind["id"]}/encryption', {'encryption': encryption}, service='volume')
    public = shop.look('//v2.0/networks?name=public', 'network')[0]['id']
    shop.network = shop.neutron('network', name='inside')['id']
    subnet = shop.neutron('subnet', network_id=shop.network, cidr='10.5.0.0/24', ip_version=4)['id']
    router = shop.neutron('router', external_gateway_info={'network_id': public})['id']
    shop.api.ok(200, 'PUT', f'//v2.0/routers/{router}/add_router_interface', {'subnet_id': subnet}, service='network')
    shop.neutron('security_group_rule', security_group_id=shop.neutron('security_group', name='open')['id'],
                 direction='ingress')
    shop.image = shop.new_image('uefi', bare_disk(folder, GUEST), hw_firmware_type='uefi', os_shutdown_timeout='0')
    disks = [{'source_type': 'volume', 'destination_type': 'volume', 'uuid': shop.new_volume(**fields)}
             for fields in ({'name': 'plain'}, {'name': 'sealed', 'volume_type': 'secret'})]
    had.server = shop.create(name='db', block_device_mapping_v2=disks, security_groups=[{'name': 'open'}])
    shop.reach(had.server, 'ACTIVE')
    port, = shop.look('//v2.0/ports?device_id=' + had.server, 'network')
    had.fixed_ips = port['fixed_ips']
    had.address = shop.neutron('floatingip', floating_network_id=public, port_id=port['id'])['floating_ip_address']


def add_archive(shop, folder):
    """A volume of no server, with a backup that is no recovery point."""
    Path(folder, 'archive').write_bytes(ARCHIVE)
    volume = shop.new_volume(name='archive', imageRef=shop.new_image('archive', folder + '/archive'))
    backup = shop.api.ok(202, 'POST', '//v3/backups', {'backup': {
        'volume_id': volume, 'name': 'archive', 'availability_zone': 'offsite'}}, version='3.51', service='volume')
    shop.settle('//v3/backups/' + backup['backup']['id'], 'creating', 'available', 'volume')


def add_buckets(shop, had):
    key = shop.kms.create_key()['KeyMetadata']['KeyId']
    shop.kms.create_alias(AliasName='alias/ledger', TargetKeyId=key)
    had.ciphertext = shop.kms.encrypt(KeyId=key, Plaintext=b'a secret')['CiphertextBlob']
    for bucket in BUCKETS:
        shop.s3.create_bucket(Bucket=bucket)
        shop.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ON)
    shop.s3.put_bucket_encryption(Bucket='ledger', ServerSideEncryptionConfiguration={'Rules': [
        {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': 'alias/ledger'}}]})
    shop.s3.upload_fileobj(io.BytesIO(payload('large', 9 << 20)), 'photos', 'large', {'ServerSideEncryption': 'AES256'})
    shop.s3.put_object(Bucket='ledger', Key='first', Body=b'from before the replication')


def protect_buckets(operator, existing):
    for bucket in BUCKETS:
        operator.run('put-bucket-replication', BUCKET=bucket, REPLICA=bucket + '-copy', EXISTING=existing)


def write_files(had, number, mib):
    guest(had.address, f'for d in b c; do dd if=/dev/urandom of=/$d/file{number} bs=1M count={mib}; done; sync')
    had.sums = guest(had.address, SUMS)


def await_point(shop, fire, acknowledged):
    path = '/recovery-points/' + points(shop.api)[0]['id']
    with writing(shop.s3, acknowledged), fire.during('the backup', lambda: shop.is_in('creating', path)):
        point = shop.settle(path, 'creating', 'available')
    check(len(point['disks']) == 3, point)
    return point['id']


def protect(report, old, far, safe, kept):
    """Returns what the cloud had, which only the checks may use."""
    had, fire, acknowledged = SimpleNamespace(), Fire(old, far), set()
    with report.test('the cloud is filled, and has a target', essential=True):
        Path(kept['KEY_FILE']).write_text(old.made['recovery_key'] + '\n')
        admin = old.admin()
        had.keys = add_users(admin)
        shop = Shop(old, had.keys)
        operator = Operator(
            old, safe, **kept, OS_AUTH_URL=f'http://{old.public_address}:{BASE}/v3', OS_USERNAME='alice',
            OS_PASSWORD='password of alice', OS_PROJECT_NAME='shop', OS_USER_DOMAIN_NAME='Default',
            OS_PROJECT_DOMAIN_NAME='Default', AWS_ENDPOINT_URL=shop.s3.meta.endpoint_url,
            AWS_DEFAULT_REGION='us-east-1', AWS_ACCESS_KEY_ID=had.keys['access'],
            AWS_SECRET_ACCESS_KEY=had.keys['secret'])
        add_server(admin, shop, safe, had)
        add_buckets(shop, had)
        operator.run('target add')
        add_archive(shop, safe)
        protect_buckets(operator, 'Enabled')
        old.first.shell(f'ringstack target set offsite --limit {LIMIT}')
        guest(had.address, f'mke2fs /dev/vdb 65536; mke2fs /dev/vdc 65536; {MOUNT}; touch /b/count /c/count; {COUNT}')
        write_files(had, 1, 4)
    with report.test('a backup and the writes of objects outlast kills of both ends', essential=True):
        operator.run('schedule create', SERVER='db')
        await_point(shop, fire, acknowledged)
        old.first.shell('ringstack cluster backups --now')
    with report.test('so does an incremental one, which is newer than the backup of the records', essential=True):
        write_files(had, 2, 8)
        schedule, = shop.look('/backup-schedules')
        shop.api.ok(202, 'POST', f'/backup-schedules/{schedule["id"]}/run')
        had.point = await_point(shop, fire, acknowledged)
    with report.test('the guest has run throughout, and the target has every acknowledged version'):
        had.objects = shop.objects()
        await_replicas(shop, far)
        check(guest(had.address, 'echo $boots; ' + SUMS) == ['x'] + had.sums)
        present = {(bucket, key, entry['original'], entry['md5']) for (bucket, key, kind), entries
                   in had.objects.items() if kind == 'Versions' for entry in entries}
        check(len(acknowledged) > 20 and acknowledged <= present, (len(acknowledged), acknowledged - present))
        kinds = collections.Counter(entry.get('encryption', ['marker'])[0] for entries in had.objects.values()
                                    for entry in entries)
        note(f'versions: {dict(kinds)}')
        check(kinds['AES256'] and kinds['aws:kms'], kinds)
    return had


def restore_records(operator, fire):
    first, *others = operator.cluster.machines
    operator.systemctl('stop')
    for machine in others:
        operator.run('etcd.old', machine)
    for victim in rng.sample((fire.far, first), 2):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            job = pool.submit(operator.attempt, 'cluster restore --import')
            time.sleep(rng.uniform(0.05, 1))
            if victim is first:
                first.power_off()
                first.boot()
            else:
                fire.kill_target(0)
            job.result()
    check('alice' in operator.run('cluster restore --import'))
    operator.systemctl('start')
    time.sleep(rng.uniform(0.5, 5))
    fire.kill_machine(rng.choice(operator.cluster.machines), 0, True)


def check_users(new, shop, had):
    check(Api(new, 'bob', 'password of bob', 'shop').call('POST', '//v3/volumes', {'volume': {'size': 1}},
                                                          service='volume')[0] == 403)
    for name, password in ('gone', 'password of gone'), ('alice', 'another'):
        try:
            Api(new, name, password, 'shop')
        except HTTPError as error:
            check(error.code == 401, error)
        else:
            raise AssertionError(name + ' has logged in')
    check(shop.kms.decrypt(CiphertextBlob=had.ciphertext)['Plaintext'] == b'a secret')
    urls = [endpoint['url'] for service in shop.api.catalog for endpoint in service['endpoints']]
    check(all(new.public_address in url for url in urls), urls)


def missing(findings, kind):
    return ' '.join(re.findall(rf'^missing +{kind} +(\S+)', findings, re.M))


def restore_server(operator, shop, fire, point):
    def restores():
        return shop.look('/restores') or []
    with fire.during('the restore', lambda: any(restore['status'] == 'restoring' for restore in restores())):
        done = operator.attempt('ringstack backup restore', POINT=point)
    if done.returncode and not restores():
        operator.run('ringstack backup restore', POINT=point)
    restore, = restores()
    restore = shop.settle('/restores/' + restore['id'], 'restoring', 'completed')
    check(restore['notes'] == [], restore)
    return restore['server_id']


def check_guest(shop, server, had):
    shop.reach(server, 'ACTIVE')
    port, = shop.look('//v2.0/ports?device_id=' + server, 'network')
    check(port['fixed_ips'] == had.fixed_ips, port)
    boots, *sums = guest(had.address, f'echo $boots; {MOUNT}; {SUMS}')
    check(boots.startswith('xx'), 'the UEFI variable is lost')
    check(sums == had.sums, (sums, had.sums))
    ahead, behind = map(int, guest(had.address, 'cat /b/count /c/count'))
    check(ahead - behind in (0, 1) and behind > 0, (ahead, behind))
    volumes = {volume['name']: volume for volume in stored(shop.api, 'volumes')}
    check(volumes['sealed']['encrypted'] and not volumes['plain']['encrypted'], volumes)


def restore_archive(operator, shop, server, had):
    backup, = (backup for backup in stored(shop.api, 'backups') if backup['name'] == 'archive')
    done = operator.attempt('volume backup restore', BACKUP=backup['id'], NEW_NAME='archive')
    check(done.returncode == 0 or 'cannot unpack' in done.stderr, done)   # Debian 12's client cannot print the answer.
    volume, = (volume['id'] for volume in stored(shop.api, 'volumes') if volume['name'] == 'archive')
    shop.volume(volume, 'available')
    shop.attach(server, volume)
    read = f'until [ -b /dev/vdd ]; do sleep 1; done; head -c {len(ARCHIVE)} /dev/vdd | md5sum'
    check(guest(had.address, read)[0] == md5(ARCHIVE))


def restore_buckets(operator, fire):
    def copy(how, bucket):
        return how('ringstack-migrate', BUCKET=bucket, REPLICA=bucket + '-copy')
    operator.run('put-bucket-encryption', BUCKET='ledger', KMS_KEY='alias/ledger')
    left = list(BUCKETS)
    with fire.during('the copy', lambda: bool(left)):
        while left:
            until('the copy ends', lambda: copy(operator.attempt, left[0]).returncode == 0, SLOW_S, pause=2)
            del left[0]
    for bucket in BUCKETS:   # A repeated copy adds nothing.
        copy(operator.run, bucket)


def verify_backups(operator, shop):
    """The archive's backup, the old point of three disks, and the new one, which has the archive as a fourth."""
    said = operator.run('volume-backup verify')
    intact, backups = set(re.findall(r'backup (\S+) is intact', said)), stored(shop.api, 'backups')
    check(intact == {backup['id'] for backup in backups} and len(intact) == BACKUPS_AT_END, (said, backups))
    check([(p['status'], len(p['disks'])) for p in points(shop.api)] == [('available', 4), ('available', 3)])


def recover(report, new, far, safe, kept, had):
    operator, fire = Operator(new, safe, **kept), Fire(new, far)
    with report.test('the records are restored, after interruptions', essential=True):
        restore_records(operator, fire)
        shop = Shop(new, had.keys)
    with report.test('users log in with their old rights, and have their keys'):
        check_users(new, shop, had)
    with report.test('the newest recovery point is found', essential=True):
        findings = operator.run('volume-backup import')
        check(missing(findings, 'server') == had.server, findings)
        listed = operator.run('role add')
        # Retention has deleted the first point, which the restored records may still have.
        point, pruned = had.point, re.findall(r'^(\S+) +incomplete ', listed, re.M)
        check(re.findall(r'^(\S+) +available .* server +backup', listed, re.M) == [point], listed)
    with report.test('the records without data are deleted'):
        operator.run('schedule delete', OLD_SCHEDULE=shop.look('/backup-schedules')[0]['id'], OLD_SERVER=had.server,
                     OLD_VOLUMES=missing(findings, 'volume'), OLD_IMAGES=missing(findings, 'image'),
                     OLD_POINTS=' '.join(pruned))
        until_seen('they are gone', lambda: stored(shop.api, 'volumes') + points(shop.api)[1:], lambda left: not left)
    with report.test('the guest boots with its files and addresses'):
        server = restore_server(operator, shop, fire, point)
        operator.run('add floating ip', SERVER=server, FLOATING_IP=had.address)
        check_guest(shop, server, had)
    with report.test('the other volume has its data'):
        restore_archive(operator, shop, server, had)
    with report.test('the objects have their versions, contents and encryption'):
        restore_buckets(operator, fire)
        found = shop.objects()
        check(found == had.objects, [(key, had.objects.get(key), found.get(key)) for key in found | had.objects
                                     if found.get(key) != had.objects.get(key)][:3])
    with report.test('the new cloud is protected again, by a point that fills the quota exactly'):
        new.admin().ok(200, 'PUT', '//v3/os-quota-sets/' + shop.api.project, {'quota_set': {'backups': BACKUPS_AT_END}},
                       service='volume')
        new.first.shell('ringstack target set offsite --limit none')
        operator.run('schedule create', SERVER=server)
        protect_buckets(operator, 'Disabled')
        operator.run('role remove')
        shop.settle('/recovery-points/' + points(shop.api)[0]['id'], 'creating', 'available')
        since = {bucket: version_ids(shop.s3, bucket) for bucket in BUCKETS}
        replicas = {bucket: version_ids(far.s3, bucket + '-copy') for bucket in BUCKETS}
        for bucket in BUCKETS:
            replicas[bucket].add(('later', shop.s3.put_object(Bucket=bucket, Key='later', Body=b'')['VersionId']))
        await_replicas(shop, far, since)
        check(replicas == {bucket: version_ids(far.s3, bucket + '-copy') for bucket in BUCKETS})
    with report.test('all backups are intact'):
        verify_backups(operator, shop)
    with report.test('the new cloud is healthy'):
        until_seen('health', lambda: new.first.run('ringstack', 'health', '--json').stdout,
                   lambda said: {c['name'] for c in json.loads(said)['checks']} <= {'restore_report'}, 60, pause=2)
        operator.run('--dismiss')


def main():
    enclose()
    socket.setdefaulttimeout(60)
    note(f'SEED={SEED}, logs in {LOGS}')
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    report = Report()
    with Site() as site, Cloud('--no-compute', '--drives', '3', '--listen', '0.0.0.0') as far:
        try:
            package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
            safe = site.dir + '/safe'
            os.mkdir(safe)
            kept, old = prepare_target(far, safe), Cluster(site, package, (1, 2, 3))
            had = protect(report, old, far, safe, kept)
            old.destroy()
            recover(report, Cluster(site, package, (4, 5, 6)), far, safe, kept, had)
        finally:
            for log in *Path(site.dir).glob('log?'), far.process.log:
                shutil.copy(log, LOGS)
    with report.test('every command of the page was run'):
        check(set(Operator.followed) == set(pages.blocks(PAGE.read_text(), 'sh')))
    report.exit()


if __name__ == '__main__':
    main()
