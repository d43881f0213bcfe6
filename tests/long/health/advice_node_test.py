#!/usr/bin/env tests/python
"""The advice of health on one machine: each fault is made, and its advice ends the finding. Arguments pick cases."""
import contextlib
import itertools
import json
import subprocess
from pathlib import Path

from testkit import aws, s3_client, webhook
from testkit.advice import carry_out, following, names, picked
from testkit.cases import run_each
from testkit.cloud import PASSWORD, PROGRAM, Client, Report, check, counter, openssl, payload, until
from testkit.compute_hosts import configure
from testkit.directory import BASE, READER, Directory, group, person
from testkit.directory import PASSWORD as READER_PASSWORD
from testkit.faulty_site import Clock
from testkit.full_hosts import reload
from testkit.hosts import FAULTS
from testkit.keystone import add_demo
from testkit.lab import Lab
from testkit.openid import login_command
from testkit.personas import Keystone
from testkit.receivers import webhook_server

MIB, DAY_S = 1 << 20, 24 * 3600
SAMPLE_S, SAMPLES = 15 * 60 + 1, 5   # Of the forecast of full drives.


def form(lab, name, *options, **env):
    node = lab.machine(name, 512)
    node.top, node.clock = lab.top, Clock()
    node.init('--policies', 'replicated-1', *options)
    Path(lab.top, 'password').write_text(PASSWORD)
    configure(node, f'admin-password-file = {lab.top}/password', 'gc-grace = 1')
    node.process.env = {'LD_PRELOAD': FAULTS, 'RINGSTACK_FAULTS': node.clock.file.name, **env}
    node.process.start()
    add_demo(node)
    return node


@contextlib.contextmanager
def configured(node, *settings, section=''):
    before = Path(node.config).read_text()
    Path(node.config).write_text(before + section)
    configure(node, *settings)
    reload(node.process)
    try:
        yield
    finally:
        Path(node.config).write_text(before)
        reload(node.process)


def pass_time(node, seconds):
    steps = node.log().count('event=cloud.time_stepped')
    node.clock.advance(seconds)
    until('the node keeps its time', lambda: node.log().count('event=cloud.time_stepped') > steps, 60)


def test_policy_file(node):
    """policy_file"""
    path = Path(node.top, 'policy.yaml')
    path.write_text('delete_imge: "!"\n')
    with configured(node, f'policy-file = {path}'):
        with following(node, policy_file=['correct the file and reload', 'ringstack policy list --file FILE']):
            listed = subprocess.run([PROGRAM, 'policy', 'list', '--file', path], capture_output=True, text=True)
            check('delete_imge' in listed.stderr, listed)
            path.write_text('delete_image: "!"\n')
            reload(node.process)


def test_certificate(node):
    """certificate_expiry"""
    def issue(days):
        openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', str(days),
                '-subj', '/CN=cloud', '-keyout', 'public.key', '-out', 'public.pem', cwd=node.top)
    issue(2)
    with configured(node, f'tls-cert = {node.top}/public.pem', f'tls-key = {node.top}/public.key'):
        with following(node, certificate_expiry='replace the file on that node'):
            issue(365)


def test_webhook(node):
    """webhook_behind, webhook_full"""
    with webhook.Receiver() as hook, configured(node, section=f'\n[webhook hook]\nurl = {hook.url}\nbacklog = 3\n'):
        s3 = s3_client.clients(node)[0]
        bucket = s3_client.new_bucket(s3)
        webhook.configure(s3, bucket, webhook.rule('ObjectCreated:*'))

        def put_unheard(keys):
            hook.status = lambda record: 500
            for key in keys:
                s3.put_object(Bucket=bucket, Key=key, Body=b'')
        put_unheard('a')
        with following(node, webhook_behind='bring its receiver back'):
            hook.status = lambda record: 200
        put_unheard('bcd')
        with following(node, webhook_full='bring its receiver back'):
            hook.status = lambda record: 200
        hook.expect(bucket, [('ObjectCreated:Put', key) for key in 'abcd'])


def test_alerts(node):
    """alerts_failing"""
    wrong, right = webhook_server(), webhook_server()
    wrong.status = 404
    carry_out(node, f'ringstack alerts set --heartbeat http://127.0.0.1:{wrong.server_port}/beat')
    with following(node, alerts_failing=["correct the settings with 'ringstack alerts set'",
                                         'ringstack alerts test']) as advice:
        carry_out(node, f'ringstack alerts set --heartbeat http://127.0.0.1:{right.server_port}/beat')
        advice.run()


def test_policy_keys(node):
    """policy_keys"""
    keys = s3_client.clients(node)[0].keys
    iam = aws.service(node, 'iam', keys['access'], keys['secret'])
    wrong, right = (aws.policy('s3:*', 'arn:aws:s3:::b/${%s}/*' % key) for key in ('typo.example:sub', 'aws:userid'))
    arn = iam.create_policy(PolicyName='home', PolicyDocument=wrong)['Policy']['Arn']
    with following(node, policy_keys='have the project correct the policy'):
        iam.create_policy_version(PolicyArn=arn, PolicyDocument=right, SetAsDefault=True)


def test_orphans(node):
    """orphaned_resources"""
    admin = Keystone(node)
    project = admin.make('project', 'gone')
    member = admin.member_with('member', 'project', project, 'leaver')
    member.at(4).ok(201, 'POST', '/v2.0/networks', {'network': {}})
    admin.ok(204, 'DELETE', '/v3/projects/' + project)
    with following(node, orphaned_resources='ringstack project remove ID --yes') as advice:
        advice.run(ID=project)


def test_directory(node):
    """directory_down, directory_shrank"""
    people = [person(f'u{number}', 'secret') for number in range(40)]
    with Directory(node.top) as ldap:
        ldap.add(*people, group('staff', *(dn for dn, _ in people)))
        done = login_command(node.data, 'ldap', 'corp', '--url', ldap.tls_url, '--base-dn', BASE, '--bind-dn', READER,
                             '--bind-password-file', '-', '--ca-file', ldap.ca, '--interval', '1', '--grace', '10m',
                             secret=READER_PASSWORD)
        check(done.returncode == 0, done.stderr)
        ldap.stop()
        with following(node, directory_down='bring it back'):
            ldap.start()
        ldap.delete(*(dn for dn, _ in people[10:]))
        with following(node, directory_shrank='ringstack login confirm corp') as advice:
            advice.run()


class Filler:
    def __init__(self, node, container):
        self.node, self.container, self.serials = node, container, itertools.count()
        check(self.call('PUT', '') == 201)

    def call(self, method, path, body=None):
        with contextlib.closing(Client(self.node.base).login()) as client:
            with contextlib.suppress(ConnectionError):   # A refusal need not wait for the body.
                return client.call(method, f'/{self.container}{path}', body)[0]

    def add(self, mib):
        return self.call('PUT', f'/{next(self.serials)}', payload(1, mib * MIB)) == 201

    def delete_all(self):
        for serial in range(next(self.serials)):
            check(self.call('DELETE', f'/{serial}') in (204, 404))


def test_space(node):
    """drive_nearly_full, drive_full, requests_failing"""
    filler = Filler(node, 'nearly')
    while 'drive_nearly_full' not in names(node):
        check(filler.add(8))
    with following(node, drive_nearly_full='delete data'):
        filler.delete_all()
    filler = Filler(node, 'full')
    until('the drive has room for ever', lambda: not filler.add(8) and 'drive_full' in names(node), pause=0)
    with following(node, drive_full='delete data', requests_failing='fix what the other checks name'):
        filler.delete_all()
    check(filler.add(8))


def test_forecast(node):
    """drives_filling"""
    filler = Filler(node, 'growing')
    for _ in range(2 * SAMPLES):
        check(filler.add(8))
        pass_time(node, SAMPLE_S)
        names(node)   # Takes the sample.
    with following(node, drives_filling='delete data'):
        deleted = counter(node, 'gc_blobs_deleted')
        filler.delete_all()
        until('the space is not freed', lambda: counter(node, 'gc_blobs_deleted') >= deleted + 2 * SAMPLES)
        pass_time(node, SAMPLE_S)


def test_overdue(node):
    """scrub_overdue, backup_overdue"""
    def scrub():
        return json.loads(carry_out(node, 'ringstack scrub status --json'))['nodes'][0]
    until('no scrub begins', lambda: all(drive['round_began'] for drive in scrub()['scrub']))
    carry_out(node, 'ringstack scrub pause')
    until('the scrub goes on', lambda: scrub()['scrub_paused'])
    pass_time(node, 40 * DAY_S)
    with following(node, scrub_overdue='ringstack scrub resume',
                   backup_overdue='ringstack cluster backup FILE') as advice:
        advice.run(FILE=node.top + '/backup')


def test_leap(node):
    """clock_leap"""
    pass_time(node, 2000 * DAY_S)
    with following(node, clock_leap='timedatectl set-ntp true'):
        pass_time(node, -2000 * DAY_S)


def test_etcd_quota(lab):
    """etcd_quota"""
    node = form(lab, 'small', RINGSTACK_ETCD_QUOTA_MIB='32')
    neutron, ports = Keystone(node).at(4), []
    neutron.ok(200, 'PUT', '/v2.0/quotas/' + neutron.project, {'quota': {'port': -1}})
    network = neutron.ok(201, 'POST', '/v2.0/networks', {'network': {}})['network']['id']
    port = {'network_id': network, 'binding:profile': {'note': 'x' * 4000}}

    def fill():
        made = neutron.ok(201, 'POST', '/v2.0/ports', {'ports': [port] * 50})['ports']
        ports.extend(each['id'] for each in made)
        return 'etcd_quota' in names(node)
    until('health does not warn', fill, 300, pause=0)
    with following(node, etcd_quota='delete unused servers, volumes, snapshots and ports, and empty the recycle bin'):
        for each in ports[:len(ports) // 3]:
            neutron.ok(204, 'DELETE', '/v2.0/ports/' + each)
    node.process.stop()


def main():
    report = Report()
    with Lab() as lab:
        run_each(report, picked(test_etcd_quota), lab)
        node = form(lab, 'one', '--etcd', 'none')
        # The last three move the node's clock away from that of boto3.
        run_each(report, picked(test_policy_file, test_certificate, test_webhook, test_alerts, test_policy_keys,
                                test_orphans, test_directory, test_space, test_forecast, test_overdue, test_leap), node)
    report.exit()


main()
