#!/usr/bin/env tests/python
"""Goal: as in tests/api/cluster/machine_away_test.py, for the features that take longer or need a second party.

Needs `tools/install-deps acme`."""
import concurrent.futures
import os
import socket
import ssl
from pathlib import Path

from testkit import cinder, fake_s3, guest_net, nova, openid, replication, restores, s3_client
from testkit.acme import Authority
from testkit.cloud import Report, check, payload, until, until_seen
from testkit.hosts import BASE, ROOM, address, enclose, run
from testkit.keystone import add_demo, keystone, request
from testkit.nbd_client import Disk
from testkit.one_cloud import PUBLIC, await_holder
from testkit.rack import Rack
from testkit.recovery import points
from testkit.targets import add_target, endpoint_of

HERE, NAMES = address(254), ['cloud.example.com', 'www.example.com']
MIB = 1 << 20
report = Report()


def protection(a, s3):
    far, api = fake_s3.FakeS3(host=HERE), nova.Api(a)
    vault, bucket = far.make('vault'), s3_client.new_bucket(s3)
    s3.put_object(Bucket=bucket, Key='one', Body=payload(1, MIB))
    volume = cinder.Api(a).volume()['id']
    with report.test('protection backs up a bucket and a volume'):
        add_target(a.data, 'far', far.url, fake_s3.KEYS, '--bucket', 'vault', '--all-projects')
        a.command('protect', 'start', 'far', '--all')
        check([(point['source_id'], point['status']) for point in points(api)] == [(volume, 'available')])
        backup = restores.newest(api, bucket)
    with report.test('the bucket alone is restored'):
        copy = restores.restore(api, backup)['name']
        check(s3.get_object(Bucket=copy, Key='one')['Body'].read() == payload(1, MIB))
    with report.test("the bucket's backups are erased"):
        def chunks():
            return [key for key, version in vault.current('bucket-backups/').items() if len(version.body) >= MIB]
        check(chunks())
        a.command('protect', 'stop', '--all')
        a.command('protect', 'erase', '--project', 'admin', '--bucket', bucket, '--yes')
        check(not chunks())


def replicas(a, b, s3):
    with report.test('a bucket is replicated'):
        source, destination = replication.versioned(s3), replication.versioned(s3)
        add_target(a.data, 'twin', endpoint_of(b), s3.keys, '--all-projects')
        replication.replicate(s3, source, 'twin', replication.rule(destination))
        s3.put_object(Bucket=source, Key='one', Body=payload(2, 1000))
        replication.reaches('COMPLETED', s3, source, 'one')
        check(s3.get_object(Bucket=destination, Key='one')['Body'].read() == payload(2, 1000))


def logins(a):
    with report.test('a company login is set up for tokens and S3 keys, and a user logs in'):
        # A provider without TLS must be on the node's own loopback.
        with concurrent.futures.ThreadPoolExecutor(1, initializer=guest_net.enter,
                                                   initargs=['/run/netns/' + a.link]) as inside:
            provider = inside.submit(openid.Provider).result()
        done = provider.set_up(a.data, 'corp', '--grant', 'staff=demo:member', '--s3-project', 'demo')
        check(done.returncode == 0, done.stderr)
        bearer = provider.jwt({'sub': '1', 'preferred_username': 'ann', 'groups': ['staff']})
        url = f'http://{a.address}:{BASE}/v3/OS-FEDERATION/identity_providers/corp/protocols/openid/auth'
        with request(url, 'POST', None, headers={'Authorization': 'Bearer ' + bearer}) as answer:
            token = answer.headers['X-Subject-Token']
        projects = keystone(a, 'GET', '/OS-FEDERATION/projects', token=token)[0]['projects']
        check([project['name'] for project in projects] == ['demo'])


def certificate(rack, a):
    with report.test('ACME gets a certificate for two names'):
        authority = Authority(ROOM, HERE)
        authority.addresses |= dict.fromkeys(NAMES, PUBLIC)
        authority.start()
        a.command('cluster', 'set-address', PUBLIC)
        await_holder(rack)
        a.command('acme', 'set', *(f'--name={name}' for name in NAMES), '--email', 'ops@example.com', '--agree-tos',
                  '--server', authority.url, '--ca-file', authority.ca_file)
        trust = ssl.create_default_context(cadata=authority.root)
        with trust.wrap_socket(socket.create_connection((PUBLIC, BASE), 30), server_hostname=NAMES[1]) as connection:
            check(sorted(name for _, name in connection.getpeercert()['subjectAltName']) == NAMES)


def rings(a):
    with report.test('a policy is bound to a class'):
        a.command('cluster', 'bind', 'replicated-3', 'ssd')
        until('the status has it', lambda: 'object-replicated-3: bound to ssd' in a.command('cluster', 'status').stdout)
    with report.test('the metadata gets more replicas'):
        a.command('cluster', 'add-policy', 'ec-4-2')
        check('index-3 gets 5 replicas' in a.command('cluster', 'raise-metadata', 'ec-4-2').stdout)


def outage_warning(rack, a):
    with report.test('health warns that volumes would not fit in an outage'):
        api = cinder.Api(a)
        coded = {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
        api.ok(200, 'POST', '/types', {'volume_type': coded})
        with Disk(BASE + 9, api.volume(volume_type='coded')['id'], a.address) as disk:
            for i in range(128):
                disk.write(i * MIB, payload(i, MIB))
        for drive in (drive for machine in rack.machines for drive in machine.drives):
            space = os.statvfs(drive)
            run('fallocate', '-l', str((space.f_bavail - space.f_blocks // 5) * space.f_frsize), drive + '/ballast')
        until_seen('the warning', lambda: [finding['name'] for finding in a.health()['checks']],
                   lambda names: 'outage_capacity' in names, 90, pause=1)


def main():
    enclose()
    Path(ROOM, 'resolv.conf').write_text(f'nameserver {HERE}\n')
    run('mount', '--bind', ROOM + '/resolv.conf', '/etc/resolv.conf')
    with Rack(4, drives=[2, 2, 2, 0], roles=['control storage proxy'] * 3 + ['proxy'], policies='replicated-3',
              classes=['ssd', 'hdd'], settings=[{'nbd-listen': address(1), 'nbd-credentials': 'false'}, {}, {}, {}],
              logs='machine_away_services', report=report) as rack:
        a, b, with_drives, without_drives = rack.machines
        a.public_address, b.public_address = a.address, b.address   # The clients of testkit connect there.
        add_demo(a)
        rack.restart_without(with_drives)
        s3 = s3_client.clients(a)[0]
        protection(a, s3)
        replicas(a, b, s3)
        logins(a)
        rings(a)
        certificate(rack, a)
        # The warning is an estimate from the room of every drive, so here the machine that is away has none.
        rack.restart_without(without_drives)
        outage_warning(rack, a)
    report.exit()


main()
