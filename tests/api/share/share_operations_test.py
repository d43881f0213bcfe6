#!/usr/bin/env tests/python
"""Shares on the paths of operations: backups, the recycle bin, drains, health, a recovery and a project's removal.

A member of the project 'team' owns them. The cases build on each other."""
import json
import os
import types
from pathlib import Path

from testkit import nova
from testkit.advice import following, ringstack
from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.failover_lab import EXTERNAL
from testkit.fake_s3 import KEYS, FakeS3
from testkit.keystone import password_auth, request
from testkit.network_lab import BASE, NetworkHost, Neutron, Switch
from testkit.protection import findings, returned
from testkit.recovery import answer, command
from testkit.share_lab import Manila, ShareLab, end_shares_below, ganesha_of, missing, note_of, write_note
from testkit.targets import add_target

PASSWORD = 'a password of the team'
SECRET = 'a line that only the share has'
AT_TARGET = '--bucket', 'vault', '--prefix', 'site'
report = Report()


def run(machine, *words, status=0):
    done = ringstack(machine, *words)
    check(done.returncode == status, done)
    return done.stdout + (done.stderr if status == 1 else '')


class User(Manila):
    """At the share API, and with `api` at the others."""

    def __init__(self, machine, token, project):
        super().__init__(f'http://{machine.ip}:{BASE + 3}/share/v2', token)
        self.api = nova.Api.__new__(nova.Api)
        self.api.token, self.api.project = token, project
        self.api.cloud = types.SimpleNamespace(base=BASE, public_address=machine.ip)

    def volumes(self, method, path, body=None):
        return self.api.call(method, '//v3/' + path, body, '3.68', service='volume')

    def rules(self, share):
        return [(rule['access_to'], rule['access_level'])
                for rule in self.ok('share-access-rules?share_id=' + share['id'])['access_list']]

    def restore(self, point, *words):
        restore = answer(self.api, 'backup', 'restore', point['id'], *words)
        return self.settle({'id': restore['volume_ids'][0]})


def member_of(machine, name):
    with request(f'http://{machine.ip}:{BASE}/v3/auth/tokens', 'POST', password_auth(name, PASSWORD, name)) as got:
        return User(machine, got.headers['X-Subject-Token'], json.load(got)['token']['project']['id'])


def admin_of(machine):
    token = Neutron(machine).token
    with request(f'http://{machine.ip}:{BASE}/v3/projects?name=admin', token=token) as got:
        return User(machine, token, json.load(got)['projects'][0]['id'])


class Lab(ShareLab):
    def __init__(self, site):
        super().__init__(site)
        self.first = self.machines[0]
        self.admin = admin_of(self.first)
        self.team = self.add_project('team', '--shares', '3', '--share-gigabytes', '7')
        self.stranger = self.add_project('stranger')
        self.net = self.neutron.create('network', project_id=self.team.api.project)['id']
        self.neutron.create('subnet', project_id=self.team.api.project, network_id=self.net, ip_version=4,
                            cidr='10.6.0.0/24')
        self.ok('types', 'POST', {'share_type': {'name': 'sealed', 'extra_specs': {
            'driver_handles_share_servers': 'True', 'ringstack:encrypted': 'True'}}})
        self.share = self.team.create(name='docs', share_type='sealed', share_network_id=self.net)
        self.rule = self.team.allow(self.share, '10.6.0.0/25', 'ro')
        write_note(self.share, SECRET)

    def add_project(self, name, *quotas):
        self.admin.api.ok(201, 'POST', '//v3/users', {'user': {'name': name, 'password': PASSWORD}}, service='identity')
        command(self.admin.api, 'project', 'create', name, '--user', name, *quotas)
        return member_of(self.first, name)

    def is_on_the_drives(self, text):
        return os.spawnlp(os.P_WAIT, 'grep', 'grep', '-rqF', text, *Path(self.site.dir).glob('drive*')) == 0

    def test_points(self):
        """a member's backup and snapshot come back as new shares, which admit nobody"""
        self.points = [answer(self.team.api, 'backup', 'create', '--share', 'docs', *how)
                       for how in ((), ('--snapshot',))]
        write_note(self.share, 'newer')
        check({(p['source_type'], p['consistency']) for p in self.points} == {('share', 'frozen')}, self.points)
        check(len(answer(self.team.api, 'backup', 'list', '--type', 'share')) == 2)
        self.copies = [self.team.restore(point, '--name', 'copy') for point in self.points]
        for copy in self.copies:
            check(note_of(copy).read_text() == SECRET and self.team.rules(copy) == [], copy)
        status, refusal = self.team.api.call('POST', '/restores', {'restore': {
            'recovery_point_id': self.points[0]['id'], 'in_place': True}})
        check(status == 400 and 'in_place' in str(refusal), refusal)
        schedule = answer(self.team.api, 'schedule', 'create', '--share', 'docs', '--every', '1w', '--keep-last', '1')
        check((schedule['source_type'], schedule['source_name']) == ('share', 'docs'), schedule)

    def test_encryption(self):
        """the drives have no plain text of an encrypted share, of its backup or of its copies"""
        check(not self.is_on_the_drives(SECRET))

    def test_quota(self):
        """a restore stays within the project's quota of shares, and takes none of volumes"""
        check('shares' in command(self.team.api, 'backup', 'restore', self.points[0]['id'], status=1))
        used = next(p for p in json.loads(run(self.first, 'usage', '--json'))['projects'] if p['name'] == 'team')
        check([used[name] for name in ('shares', 'share_gib', 'share_snapshots', 'volumes')] == [3, 3, 1, 0], used)

    def test_strangers(self):
        """another project reaches no snapshot, rule or point of a share"""
        snapshot, = self.team.ok('snapshots')['snapshots']
        for path in ('snapshots/' + snapshot['id'], f'snapshots/{snapshot["id"]}/export-locations',
                     'share-access-rules/' + self.rule['id']):
            check(self.stranger(path) == 404 and self.team.ok(path), path)
        check(self.stranger('snapshots/' + snapshot['id'], 'DELETE') == 404)
        check(self.stranger(f'share-access-rules/{self.rule["id"]}/metadata', 'PUT', {'metadata': {}}) == 404)
        check(self.stranger('shares', 'POST', {'share': {'size': 1, 'snapshot_id': snapshot['id']}}) == 404)
        for path, body in (('/recovery-points', {'recovery_point': {'share_id': self.share['id']}}),
                           ('/restores', {'restore': {'recovery_point_id': self.points[0]['id']}})):
            check(self.stranger.api.call('POST', path, body)[0] == 404, path)

    def test_no_volume(self):
        """no route of volumes or servers takes a share's disk, snapshot or backup, even from an admin"""
        share, (backup, snapshot) = self.share['id'], (point['disks'][0]['id'] for point in self.points)
        actions = {'os-volume_upload_image': {'image_name': 'x'}, 'os-retype': {'new_type': '__DEFAULT__'},
                   'os-initialize_connection': {'connector': {}}, 'os-extend': {'new_size': 2},
                   'revert': {'snapshot_id': snapshot}, 'os-attach': {'host_name': 'x', 'mountpoint': '/x'}}
        volume = self.team.volumes('POST', 'volumes', {'volume': {'size': 1}})[1]['volume']['id']
        until('a volume', lambda: self.team.volumes('GET', 'volumes/' + volume)[1]['volume']['status'] == 'available')
        plain = self.team.volumes('POST', 'backups', {'backup': {'volume_id': volume}})[1]['backup']['id']
        until('a backup', lambda: self.team.volumes('GET', 'backups/' + plain)[1]['backup']['status'] == 'available')
        requests = [
            *((method, path, None) for method in ('GET', 'DELETE')
              for path in (f'volumes/{share}', f'snapshots/{snapshot}', f'backups/{backup}')),
            *(('POST', f'volumes/{share}/action', {name: body}) for name, body in actions.items()),
            *(('POST', 'volumes', {'volume': {'size': 1, name: source}}) for name, source in (
                ('source_volid', share), ('snapshot_id', snapshot), ('backup_id', backup), ('volume_type', 'sealed'))),
            *(('POST', path, {member: {'volume_id': share}}) for path, member in (
                ('snapshots', 'snapshot'), ('backups', 'backup'), ('volume-transfers', 'transfer'),
                (f'backups/{plain}/restore', 'restore'))),
            ('POST', f'backups/{backup}/restore', {'restore': {'volume_id': volume}}),
            ('POST', 'attachments', {'attachment': {'volume_uuid': share, 'instance_uuid': volume}})]
        for user in self.team, self.admin:
            for words in requests:
                status, refusal = user.volumes(*words)
                check(status == 404, (words, status, refusal))
            for path in 'volumes', 'snapshots', 'backups':
                listed = str(user.volumes('GET', path + '/detail?all_tenants=1')[1])
                check(share not in listed and 'copy' not in listed, listed)
            check(user.api.call('POST', '/recovery-points', {'recovery_point': {'volume_id': share}})[0] == 404)
            flavor = user.api.ok(200, 'GET', '/flavors')['flavors'][0]['id']
            for kind, source in ('volume', share), ('snapshot', snapshot):
                disk = {'source_type': kind, 'uuid': source, 'destination_type': 'volume', 'boot_index': 0}
                status, refusal = user.api.call('POST', '/servers', {'server': {
                    'name': 'x', 'flavorRef': flavor, 'block_device_mapping_v2': [disk]}})
                check(status == 400 and 'failed to get' in str(refusal), refusal)
        kind = self.admin.volumes('POST', 'group_types', {'group_type': {'name': 'any'}})[1]['group_type']['id']
        group = 'groups/' + self.team.volumes('POST', 'groups', {'group': {
            'group_type': kind, 'volume_types': ['__DEFAULT__']}})[1]['group']['id']
        until('a group', lambda: self.team.volumes('GET', group)[1]['group']['status'] == 'available')
        check('cannot be found' in str(self.team.volumes('PUT', group, {'group': {'add_volumes': share}})))
        host, = (host['host_name'] for host in self.admin.volumes('GET', 'os-hosts')[1]['hosts']
                 if host['service'] == 'cinder-volume')
        total = self.admin.volumes('GET', 'os-hosts/' + host)[1]['host'][0]['resource']
        check((total['volume_count'], total['snapshot_count']) == ('1', '0'), total)

    def test_revocation(self):
        """a denied rule stays denied when the share goes back to a snapshot that was taken under it"""
        copy = self.copies[1]
        rule = self.team.allow(copy, '10.6.0.8')
        snapshot = self.team.snapshot(copy)
        self.team.deny(copy, rule)
        self.team.act(copy, 'revert', snapshot_id=snapshot['id'])
        self.team.settle(copy)
        check(self.team.rules(copy) == [])
        self.team.delete('snapshots', snapshot)

    def test_bin(self):
        """a deleted share comes back with its files, address and rules"""
        copy = self.copies[0]
        self.team.allow(copy, '10.6.0.7')
        addresses = self.team.addresses(copy)
        self.team.delete('shares', copy)
        entry, = answer(self.team.api, 'bin', 'list')
        check((entry['type'], entry['id']) == ('share', copy['id']), entry)
        command(self.team.api, 'bin', 'restore', copy['id'])
        self.team.settle(copy)
        check(note_of(copy).read_text() == SECRET and self.team.addresses(copy) == addresses)
        check(self.team.rules(copy) == [('10.6.0.7', 'rw')])
        for copy in self.copies:
            self.team.delete('shares', copy)

    def test_reports(self):
        """top and the activity log call it a share"""
        def is_in_top():
            write_note(self.share, SECRET)
            return 'share docs (team)' in run(self.first, 'top', '--once')
        until('top lacks it', is_in_top, 30)
        until('the log lacks it', lambda: 'share:create' in run(self.first, 'activity', '--json'), 30)

    def test_drain(self):
        """a drain waits for a share, or says why the share stays, and its host cannot be removed"""
        host = self.host_of(self.share)
        other, = (machine for machine in self.machines if machine is not host)
        run(self.first, 'cluster', 'drain', other.host)
        check('shares stay: no other host' in run(self.first, 'cluster', 'drain', host.host, status=1))
        service, = self.admin.api.ok(200, 'GET', '/os-services?binary=nova-compute&host=' + host.host)['services']
        check(self.admin.api.call('DELETE', f'/os-services/{service["id"]}')[0] == 409)
        run(self.first, 'cluster', 'drain', other.host, '--undo')
        run(self.first, 'cluster', 'drain', host.host)
        check(self.host_of(self.share) is other)
        run(self.first, 'cluster', 'drain', host.host, '--undo')
        if other is self.first:
            run(self.first, 'cluster', 'drain', other.host)
            run(self.first, 'cluster', 'drain', other.host, '--undo')
        second = self.machines[1]
        check('would strand 1 share' in run(second, 'cluster', 'leave', '--config', second.config, status=1))

    def test_health(self):
        """health names a share that no host takes"""
        for machine in self.machines:
            run(self.first, 'cluster', 'drain', machine.host, '--detach')
        waiting = self.team.ok('shares', 'POST', {'share': {'size': 1, 'share_network_id': self.net}})['share']
        with following(self.first, shares_unserved=['reopen a compute host', waiting['id']]):
            for machine in self.machines:
                run(self.first, 'cluster', 'drain', machine.host, '--undo')
        self.team.settle(waiting)
        self.team.delete('shares', waiting)

    def test_protection(self):
        """protection backs a share up, and a member cannot delete that backup"""
        self.far = FakeS3(host='10.9.0.254')
        self.far.make('vault')
        add_target(self.first.data, 'far', self.far.url, KEYS, *AT_TARGET, '--all-projects')
        run(self.first, 'protect', 'start', 'far', '--all')
        run(self.first, 'protect', 'now')
        self.point = next(p for p in answer(self.team.api, 'backup', 'list', '--type', 'share') if p['target'] == 'far')
        check('keeps' in command(self.team.api, 'backup', 'delete', self.point['id'], status=1))
        self.place = self.team.addresses(self.share)

    def new_cloud(self, number):
        machine = NetworkHost(self.site, number)
        machine.form('init', '--etcd', 'none', '--roles', 'control,proxy,storage,compute', *EXTERNAL,
                     *(f'--drive={self.site.dir}/drive{number}-{i}' for i in range(3)))
        machine.start()
        self.machines.append(machine)
        return machine

    def test_import(self):
        """a cloud that never had a share restores one from the target"""
        for machine in reversed(self.machines):
            machine.process.stop()
        end_shares_below(self.site.dir)
        self.key = Path(self.site.dir, 'key')
        self.key.write_text(self.formed['recovery_key'])
        machine = self.new_cloud(3)
        admin, neutron = admin_of(machine), Neutron(machine)
        neutron.create('subnet', network_id=neutron.create('network')['id'], ip_version=4, cidr='10.7.0.0/24')
        add_target(machine.data, 'far', self.far.url, KEYS, *AT_TARGET, '--all-projects')
        run(machine, 'cluster', 'volume-backup', 'import', 'far', '--recovery-key', self.key, '--project', 'admin')
        until('no point', lambda: answer(admin.api, 'backup', 'list', '--type', 'share'), 30)
        copy = admin.restore(self.point)
        check(note_of(copy).read_text() == SECRET and admin.rules(copy) == [])
        machine.process.stop()

    def test_recovery(self):
        """a recovery brings a share back with its files, address and rules"""
        self.first, secret = self.new_cloud(4), Path(self.site.dir, 'secret')
        secret.write_text(KEYS['secret'])
        done = run(self.first, 'cluster', 'recover', '--recovery-key', self.key, '--endpoint', self.far.url, *AT_TARGET,
                   '--access-key', KEYS['access'], '--secret-key-file', secret, '--json', status=3)
        check(('share', 'docs') in returned(done), done)
        check([kind for outcome, kind, _ in findings(done) if outcome == 'not-returned'] == ['snapshot'], done)
        self.team = member_of(self.first, 'team')
        self.team.settle(self.share)
        check(note_of(self.share).read_text() == SECRET and self.team.addresses(self.share) == self.place)
        check(self.team.rules(self.share) == [('10.6.0.0/25', 'ro')])
        check(not self.is_on_the_drives(SECRET))

    def test_removal(self):
        """a project's removal takes its shares, their snapshots, ports and quotas"""
        project = self.team.api.project
        self.team.snapshot(self.share)
        self.team.ok('share-networks', 'POST', {'share_network': {'neutron_net_id': self.net}})
        listed = run(self.first, 'project', 'remove', 'team', status=1)
        check(all(kind in listed for kind in ('docs', 'share snapshot', 'share network')), listed)
        run(self.first, 'project', 'remove', 'team', '--yes')
        admin = admin_of(self.first)
        check(not any(admin.ok(kind + '?all_tenants=1')[kind.replace('-', '_')]
                      for kind in ('shares', 'snapshots', 'share-networks')))
        check(not admin.api.ok(200, 'GET', '//v2.0/ports?project_id=' + project, service='network')['ports'])
        check(admin.ok('quota-sets/' + project)['quota_set']['shares'] == 50)
        until('its server stays', lambda: ganesha_of(self.share) is None, 30)


def main():
    require(report, 'shares', missing())
    with Switch() as site:
        lab = Lab(site)
        run_each(report, (test for name, test in vars(Lab).items() if name.startswith('test_')), lab)
        if report.failed:
            lab.print_logs()
    report.exit()


if __name__ == '__main__':
    main()
