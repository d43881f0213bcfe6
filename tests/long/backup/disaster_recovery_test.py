#!/usr/bin/env tests/python
"""Three machines with users, every kind of bucket, images, volumes and servers are protected, destroyed, rehearsed, and
brought back on three others by the commands of docs/operations/disaster-recovery.md. Everything that the APIs show is
compared field by field. Machines, the command and the target, a MinIO, are killed at random throughout.

Needs `tools/install-deps migration`. SEED repeats the choices of a run."""
import concurrent.futures
import contextlib
import http.client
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
from testkit.cloud import PROGRAM, TOP, Cloud, Report, check, md5, payload, until, until_seen
from testkit.failover_lab import EXTERNAL
from testkit.firmware import bare_disk
from testkit.full_hosts import enclose
from testkit.network_lab import BASE, Switch
from testkit.nova import Api
from testkit.package_hosts import PackageHost
from testkit.recovery import points, stored
from testkit.replication import ON, Minio
from testkit.server_lab import SLOW_S, ServerLab
from testkit.whole_cloud import WEBHOOK, Tenant, count_fields, differences

PAGE = Path(TOP, 'docs/operations/disaster-recovery.md')
LOGS = Path(TOP, os.environ.get('B', 'build'), 'logs/disaster-recovery')
SEED = int(os.environ.get('SEED', random.randrange(1 << 32)))
BROKEN = (OSError, http.client.HTTPException, botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)
USERS = {'alice': 'member', 'bob': 'reader', 'gone': 'member'}
ARCHIVE = payload('archive', 1 << 20)
LIMIT = '2M'   # Of the target's bandwidth, so that kills find transfers to interrupt.
# What a recovery may change, because the machines are others and images are unpacked again: (collection, field).
OF_THE_MACHINES = {('servers', 'hostId'), ('servers', 'updated'), ('ports', 'updated_at'), ('ports', 'revision_number'),
                   ('volumes', 'updated_at'), ('volumes', 'host_name'), ('floatingips', 'updated_at'),
                   ('floatingips', 'revision_number'), ('images', 'updated_at')}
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
RECOVER = 'cluster recover --recovery-key'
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
            machine.shell(f"printf '[webhook {WEBHOOK}]\\nurl = http://127.0.0.1:9/\\n' >>/etc/ringstack/node.conf")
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
        self.far.kill()
        time.sleep(pause)
        self.far.start()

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
        """The first that has these words."""
        block = next(block for block in pages.blocks(PAGE.read_text(), 'sh') if words in block)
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


class Shop(ServerLab):
    """The project, as its member sees it."""

    def __init__(self, cluster, keys):
        super().__init__(cluster, None)
        self.tenant = Tenant(self.api, keys)
        self.s3 = s3_client.client(cluster, keys['access'], keys['secret'], connect_timeout=3, read_timeout=20)

    def login(self):
        self.api = Api(self.cloud, 'alice', 'password of alice', 'shop')

    def neutron(self, kind, **fields):
        return self.api.ok(201, 'POST', f'//v2.0/{kind.replace("_", "-")}s', {kind: fields}, service='network')[kind]

    def look(self, path, service='compute'):
        """None while nothing answers."""
        with contextlib.suppress(*BROKEN):
            status, answer = self.api.call('GET', path, service=service)
            return next(iter(answer.values())) if status == 200 else None

    def settle(self, path, passing, wanted, service='compute'):
        thing = until_seen(path, lambda: self.look(path, service), lambda seen: seen and seen['status'] != passing,
                           2 * SLOW_S, pause=0.5)
        check(thing['status'] == wanted, thing)
        return thing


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


@contextlib.contextmanager
def writing(s3, acknowledged):
    over, own = threading.Event(), random.Random(rng.random())

    def write():
        while not over.wait(0.3):
            where, choice = {'Bucket': 'busy', 'Key': f'ü +%/{own.randrange(12)}'}, own.random()
            body = own.randbytes(own.choice((0, 10, 30000, 300000)))
            sealed = {'ServerSideEncryption': 'AES256'} if choice < 0.6 else {}
            with contextlib.suppress(*BROKEN):
                if choice < 0.15:
                    s3.delete_object(**where)
                    continue
                put = s3.put_object(**where, **sealed, Body=body, Metadata={'n': str(choice)}, Tagging='a=b%20c')
                acknowledged.add((where['Key'], put['VersionId'], md5(body)))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(write)
        try:
            yield
        finally:
            over.set()
        job.result()


def prepare_target(far, safe):
    """The variables that the operator keeps."""
    far.s3.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
    far.s3.put_object_lock_configuration(Bucket='vault', ObjectLockConfiguration={
        'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 1}}})
    far.s3.create_bucket(Bucket='replica')
    far.s3.put_bucket_versioning(Bucket='replica', VersioningConfiguration=ON)
    Path(safe, 'secret').write_text(far.keys['secret'] + '\n')
    return {'TARGET': 'offsite', 'ENDPOINT': f'http://10.9.0.254:{far.base + 1}', 'VAULT': 'vault', 'PREFIX': 'site-a',
            'ACCESS_KEY': far.keys['access'], 'SECRET_FILE': safe + '/secret', 'KEY_FILE': safe + '/recovery-key'}


def target_picture(far):
    """Every version at the target, with its bytes and its lock."""
    seen = []
    for bucket in 'vault', 'replica':
        for page in far.s3.get_paginator('list_object_versions').paginate(Bucket=bucket):
            seen += page.get('DeleteMarkers', [])
            for version in page.get('Versions', []):
                got = far.s3.get_object(Bucket=bucket, Key=version['Key'], VersionId=version['VersionId'])
                seen.append((version, md5(got['Body'].read()), got.get('ObjectLockRetainUntilDate')))
        seen.append(far.s3.list_multipart_uploads(Bucket=bucket).get('Uploads'))
    return seen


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
    admin.ok(200, 'POST', '/flavors', {'flavor': {'name': 'swap', 'id': 'swap', 'ram': 256, 'vcpus': 1, 'disk': 1,
                                                  'swap': 16}})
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


def add_others(shop, folder, had):
    """A volume of no server, a qcow2 image, and a server that is off and has swap."""
    Path(folder, 'archive').write_bytes(ARCHIVE)
    subprocess.run(['qemu-img', 'convert', '-O', 'qcow2', folder + '/archive', folder + '/archive.qcow2'], check=True)
    had.image = shop.new_image('archive', folder + '/archive.qcow2', disk_format='qcow2')
    had.archive = shop.new_volume(name='archive', imageRef=had.image)
    had.stopped = shop.create(name='off', flavorRef='swap', metadata={'a': 'b'}, tags=['t'], user_data='aGk=')
    shop.reach(had.stopped, 'ACTIVE')
    shop.act(had.stopped, 'os-stop', 'SHUTOFF')


def add_buckets(shop, had):
    shop.tenant.add_objects()
    key = shop.tenant.kms.create_key()['KeyMetadata']['KeyId']
    had.ciphertext = shop.tenant.kms.encrypt(KeyId=key, Plaintext=b'a secret')['CiphertextBlob']
    for bucket in 'busy', 'replicated':
        shop.s3.create_bucket(Bucket=bucket)
        shop.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ON)


def replicate(shop, key):
    shop.s3.put_object(Bucket='replicated', Key=key, Body=b'copied')
    until(key + ' is replicated',
          lambda: shop.s3.head_object(Bucket='replicated', Key=key)['ReplicationStatus'] == 'COMPLETED', SLOW_S)


def write_files(had, number, mib):
    guest(had.address, f'for d in b c; do dd if=/dev/urandom of=/$d/file{number} bs=1M count={mib}; done; sync')
    had.sums = guest(had.address, SUMS)


def protect(report, old, far, safe, kept):
    """Returns what the cloud had, which only the checks may use."""
    had, fire, acknowledged = SimpleNamespace(), Fire(old, far), set()
    operator = Operator(old, safe, **kept)
    with report.test('the cloud is protected while it is empty, and then filled', essential=True):
        Path(kept['KEY_FILE']).write_text(old.made['recovery_key'] + '\n')
        operator.run('target add')
        admin = old.admin()
        had.keys = add_users(admin)
        shop = Shop(old, had.keys)
        add_server(admin, shop, safe, had)
        add_others(shop, safe, had)
        add_buckets(shop, had)
        shop.s3.put_bucket_replication(Bucket='replicated', ReplicationConfiguration={
            'Role': 'arn:aws:iam:::role/offsite',
            'Rules': [{'Status': 'Enabled', 'Prefix': '', 'Destination': {'Bucket': 'arn:aws:s3:::replica'}}]})
        replicate(shop, 'before')
        guest(had.address, f'mke2fs /dev/vdb 65536; mke2fs /dev/vdc 65536; {MOUNT}; touch /b/count /c/count; {COUNT}')
        write_files(had, 1, 4)
    with report.test('the new project, and all that it has, gets backups without a command', essential=True):
        until_seen('the status', lambda: protection(old), lambda seen: seen['protected'] >= 11 and not seen['waiting'],
                   2 * SLOW_S, pause=2)
        check(operator.run('protect status').endswith(' 0 failed\n'))
    with report.test('backups and the writes of objects outlast kills of both ends', essential=True):
        old.first.shell(f'ringstack target set offsite --limit {LIMIT}')
        write_files(had, 2, 8)
        old.first.shell('ringstack protect now --detach')
        with writing(shop.s3, acknowledged), fire.during('the backups', lambda: protection(old)['waiting']):
            pass
        until_seen('the backups end', lambda: protection(old), lambda seen: not seen['waiting'], 2 * SLOW_S, pause=2)
    with report.test('the guest has run throughout, and the target has it all', essential=True):
        check(guest(had.address, 'echo $boots; ' + SUMS) == ['x'] + had.sums)
        shop.tenant.records_picture()
        operator.run('protect now')
        had.picture = shop.tenant.picture()
        present = {(v['Key'], v['VersionId'], v['read']['Body']) for v in had.picture['s3']['busy']['versions']}
        check(len(acknowledged) > 10 and acknowledged <= present, (len(acknowledged), acknowledged - present))
    return had


def protection(cluster):
    done = cluster.first.run('ringstack', 'protect', 'status', '--json')
    return json.loads(done.stdout) if done.returncode == 0 else {'protected': 0, 'waiting': 1}


def rehearse(report, far, kept, had):
    """On a cloud of one process that can run no guest. The prefix has no owner, as release 0.3 left it."""
    with report.test('a rehearsal has all objects, says that no guest starts, and leaves the target byte for byte'):
        far.s3.delete_object(Bucket='vault', Key='site-a/owner')
        before = target_picture(far)
        with Cloud('--no-compute', '--webhook', WEBHOOK + '=http://127.0.0.1:9/') as stage:
            script = Operator.block('--rehearsal').replace('ringstack', PROGRAM).rstrip() + f' --data {stage.data}'
            done = subprocess.run(['bash', '-c', script], env=kept, capture_output=True, text=True, timeout=2 * SLOW_S)
            check(done.returncode == 3, done)
            found = re.findall(r'^(not-\S+|older|unrecorded) +(\S+) +(\S+)', done.stdout, re.M)
            check(sorted(found) == sorted(('not-started', 'server', one) for one in (had.server, had.stopped)), done)
            there = Tenant(Api(stage, 'alice', 'password of alice', 'shop'), had.keys)
            check(differences(had.picture['s3'], there.objects_picture()['s3']) == [])
            there.s3.put_object(Bucket='replicated', Key='rehearsed', Body=b'')
            until('its replication is refused', lambda: there.s3.head_object(
                Bucket='replicated', Key='rehearsed')['ReplicationStatus'] == 'FAILED')
            subprocess.run([PROGRAM, 'cluster', 'backups', '--now', '--data', stage.data], capture_output=True)
        check(target_picture(far) == before and len(before) > 50)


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
    check(shop.tenant.kms.decrypt(CiphertextBlob=had.ciphertext)['Plaintext'] == b'a secret')
    urls = [endpoint['url'] for service in shop.api.catalog for endpoint in service['endpoints']]
    check(all(new.public_address in url for url in urls), urls)


def recovery(cluster):
    """The state, as the command gets it. No phase: no node answers."""
    for machine in cluster.machines:
        done = machine.run('curl', '-sf', '-m', '5', '--unix-socket', '/var/lib/ringstack/operator.sock',
                           'http://node/recovery')
        if done.returncode == 0:
            return json.loads(done.stdout)
    return {'phase': None}


def interrupt(operator, fire, phase):
    """Cuts the power of the machine that runs the command, when the recovery has come so far. The target is away
    meanwhile, so that the other machines leave work for the next interruption."""
    first = operator.cluster.first
    with concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(operator.attempt, RECOVER)
        until('the phase ' + phase, lambda: recovery(operator.cluster)['phase'] == phase or job.done(), SLOW_S)
        note(f'cutting the power of {first.host} in the phase {phase}')
        first.power_off()
        fire.far.kill()
        check(job.result().returncode not in (0, 1, 3), job.result())
    first.boot()
    first.launch()
    until('the node is ready', first.is_ready, SLOW_S)
    fire.far.start()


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


def check_archive(shop, had):
    """The volume, and a new one from the image."""
    for volume, device in (had.archive, 'vdd'), (shop.new_volume(imageRef=had.image), 'vde'):
        shop.attach(had.server, volume)
        read = f'until [ -b /dev/{device} ]; do sleep 1; done; head -c {len(ARCHIVE)} /dev/{device} | md5sum'
        check(guest(had.address, read)[0] == md5(ARCHIVE))


def changed_fields(shop, had):
    return [(path, before, after) for path, before, after in differences(had.picture, shop.tenant.picture())
            if (path[0], path[-1]) not in OF_THE_MACHINES]


def recover(report, new, far, safe, kept, had):
    operator, fire = Operator(new, safe, **kept), Fire(new, far)
    with report.test('one command brings everything back, after interruptions', essential=True):
        interrupt(operator, fire, 'records')
        interrupt(operator, fire, 'data')
        with fire.during('the recovery', lambda: recovery(new)['phase'] == 'data'):
            operator.attempt(RECOVER)
        check('everything has returned' in operator.run(RECOVER))
        shop = Shop(new, had.keys)
    with report.test('users log in with their old rights, and have their keys'):
        check_users(new, shop, had)
    with report.test('the guest boots with its files and addresses'):
        check_guest(shop, had.server, had)
    with report.test('every field that the APIs show is as it was'):
        until_seen('fields that differ', lambda: changed_fields(shop, had), [].__eq__, 60, pause=5)
        note(f'{count_fields(had.picture)} fields were compared')
    with report.test('the other volume and the image have their data, and the server that was off starts'):
        check_archive(shop, had)
        shop.act(had.stopped, 'os-start', 'ACTIVE')
    with report.test('replication and protection go on, and all backups are intact'):
        new.first.shell('ringstack target set offsite --limit none')
        replicate(shop, 'after')
        until_seen('a point with the attached volumes joins the old ones', lambda: [
            (point['status'], len(point['disks'])) for point in points(shop.api, 'source_id=' + had.server)],
            # A run between the two attachments has four disks, and its date keeps it.
            lambda found: set(found) - {('available', 4)} == {('available', 5), ('available', 3)}, SLOW_S, pause=2)
        operator.run('volume-backup verify')
    with report.test('the new cloud is healthy'):
        until_seen('health', lambda: new.first.run('ringstack', 'health', '--json').stdout,
                   lambda said: json.loads(said)['checks'] == [], 60, pause=2)


def main():
    enclose()
    socket.setdefaulttimeout(60)
    note(f'SEED={SEED}, logs in {LOGS}')
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    report = Report()
    with Switch() as site, Minio(site.dir + '/minio', '0.0.0.0') as far:
        try:
            package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
            safe = site.dir + '/safe'
            os.mkdir(safe)
            kept, old = prepare_target(far, safe), Cluster(site, package, (1, 2, 3))
            had = protect(report, old, far, safe, kept)
            old.destroy()
            rehearse(report, far, kept, had)
            recover(report, Cluster(site, package, (4, 5, 6)), far, safe, kept, had)
        finally:
            for log in Path(site.dir).glob('log?'):
                shutil.copy(log, LOGS)
    with report.test('every command of the page was run'):
        check(set(Operator.followed) == set(pages.blocks(PAGE.read_text(), 'sh')))
    report.exit()


if __name__ == '__main__':
    main()
