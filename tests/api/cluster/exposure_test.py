#!/usr/bin/env tests/python
"""`ringstack exposure`, and the last uses behind it. What it calls public is tried without a key."""
import csv
import io
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from testkit import cinder, guest_vm
from testkit.aws import S3_READ, Account, service
from testkit.cases import run_each
from testkit.cloud import Report, check, lose, until
from testkit.control_records import control_records
from testkit.doors import World, ok, statement
from testkit.keystone import Session, keystone
from testkit.protection import ProtectedCloud
from testkit.s3_client import client, clients, fails
from testkit.server_lab import ServerLab, missing

PASSWORD = 'a long password'
os.environ['RINGSTACK_TIMERS'] = 'exposure-page=0'   # Every step ends a page.
report = Report()


class Lab:
    def __init__(self, cloud):
        self.cloud, self.world, self.servers = cloud, World(cloud), ServerLab(cloud, None)
        self.api = self.servers.api

    def found(self, kind, member='detail'):
        findings = json.loads(self.cloud.run('exposure', '--json'))['findings']
        check(len({json.dumps(f) for f in findings}) == len(findings), findings)
        return {f['name']: f[member] for f in findings if f['kind'] == kind}

    def keystone(self, method, path, body=None, token=None):
        return keystone(self.cloud, method, path, body, token or self.api.token)[0]

    def user(self, name, role=None, on=None, **fields):
        user = self.keystone('POST', '/users', {'user': {'name': name, 'password': PASSWORD, **fields}})['user']['id']
        if role:
            self.grant(role, f'{on or "/projects/" + self.api.project}/users/{user}')
        return user

    def grant(self, role, path, end=''):
        self.keystone('PUT', f'{path}/roles/{self.keystone("GET", "/roles?name=" + role)["roles"][0]["id"]}{end}')

    def network(self, kind, path=None, **fields):
        path = '//v2.0/' + (path or kind.replace('_', '-') + 's')
        return self.api.ok(201, 'POST', path, {kind: fields}, service='network')[kind]

    def test_buckets(self):
        """a bucket is listed as public exactly if anybody can read it"""
        owner = self.world.owner
        ways = {'private': {}, 'acl': {'x-amz-acl': 'public-read'}, 'blocked': {'x-amz-acl': 'public-read'},
                'swift': {}, 'object': {}}
        for name, headers in ways.items():
            ok(owner.s3('PUT', '/' + name, headers=headers))
        ok(owner.swift('POST', '/swift', headers={'X-Container-Read': '.r:*,.rlistings',
                                                  'X-Container-Meta-Web-Index': 'index'}))
        ok(owner.swift('PUT', '/swift/index', b'x'))
        for name in 'object', 'blocked':
            ok(owner.s3('PUT', f'/{name}/open', b'x', {'x-amz-acl': 'public-read'}))
        owner.boto.put_public_access_block(Bucket='blocked', PublicAccessBlockConfiguration={'IgnorePublicAcls': True})
        owner.boto.put_bucket_website(Bucket='acl', WebsiteConfiguration={'IndexDocument': {'Suffix': 'index'}})
        self.world.policy('private', statement('Allow', {'AWS': self.world.stranger.project}, ['*'], 'private'))
        public = self.found('public_bucket')
        check(public == {'front': 'policy', 'acl': 'ACL', 'swift': 'Swift ACL'}, public)
        for name in *ways, 'front':
            anybody = self.world.anonymous
            statuses = anybody.s3('GET', '/' + name)[0], anybody.swift('GET', f'/{name}/')[0]
            check((200 in statuses) == (name in public), (name, statuses))
        check(self.found('public_objects') == {'object': 'open'})
        check([self.world.anonymous.s3('GET', f'/{name}/open')[0] for name in ('object', 'blocked')] == [200, 403])
        check(self.found('website') == {'acl': 'S3', 'swift': 'Swift'})
        check(set(self.found('plain_bucket')) == {*ways, 'front'})

    def test_objects(self):
        """every object and version is examined, or the report says that it is incomplete"""
        owner, s3, public = self.world.owner, self.world.owner.boto, {'x-amz-acl': 'public-read'}
        for name in 'many', 'versions':
            ok(owner.s3('PUT', '/' + name))
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda i: s3.put_object(Bucket='many', Key=f'a/{i}', Body=b''), range(1001)))
        ok(owner.s3('PUT', '/many/a', b'', public))
        ok(owner.s3('PUT', '/many/z', b'plain', public))
        s3.put_bucket_versioning(Bucket='versions', VersioningConfiguration={'Status': 'Enabled'})
        old = ok(owner.s3('PUT', '/versions/k', b'plain', public))[1]['x-amz-version-id']
        rule = {'Rules': [{'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}]}
        for name in 'many', 'versions':
            s3.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration=rule)
        s3.put_object(Bucket='versions', Key='k', Body=b'secret')
        ok(self.world.anonymous.s3('GET', '/versions/k?versionId=' + old))
        check(self.found('public_objects') == {'object': 'open', 'many': 'a', 'versions': f'k (version {old})'})
        check(self.found('plain_objects') == {'many': 'z', 'versions': f'k (version {old})'})
        unread = json.loads(self.cloud.run('exposure', '--objects', '1002', '--json', status=1))['unread']
        check([entry['name'] for entry in unread] == ['many'], unread)
        s3.delete_object(Bucket='many', Key='z')
        check('incomplete' not in self.cloud.run('exposure', '--objects', '1002'))

    def test_admins(self):
        """admins are found by every kind of grant, unless a password alone is refused"""
        self.user('direct', 'admin')
        self.user('of system', 'admin', '/system')
        self.user('careful', 'admin', options={'multi_factor_auth_rules': [['password', 'totp']]})
        self.user('waived', 'admin', options={'multi_factor_auth_rules': [['password', 'totp'], ['password']]})
        self.user('disabled', 'admin', enabled=False)
        self.user('member', 'member')
        self.user('reseller', 'ResellerAdmin')
        group = self.keystone('POST', '/groups', {'group': {'name': 'admins'}})['group']['id']
        self.keystone('PUT', f'/groups/{group}/users/{self.user("by group")}')
        self.grant('admin', f'/OS-INHERIT/domains/default/groups/{group}', '/inherited_to_projects')
        admins = set(self.found('admin_without_factor'))
        check(admins == {'admin', 'direct', 'of system', 'waived', 'by group', 'reseller'}, admins)

    def test_last_use(self):
        """users, application credentials and EC2 credentials show their last use, which goes with them"""
        user, began = self.user('busy', 'member'), int(time.time())

        def last_use(path, name):
            return {one.get('name'): one['last_used_at'] for one in self.keystone('GET', path + '?last_use')[name]}
        applications, keys = f'/users/{user}/application_credentials', f'/users/{user}/credentials/OS-EC2'
        check(last_use('/users', 'users')['busy'] is None and 'busy' in self.found('unused_user'))
        token = Session(self.cloud, 'busy', PASSWORD, 'admin').token
        used, _ = (self.keystone('POST', applications, {'application_credential': {'name': name}}, token)[
            'application_credential'] for name in ('used', 'idle'))
        key = self.keystone('POST', keys, {'tenant_id': self.api.project}, token)['credential']
        check(last_use(keys, 'credentials') == {None: None})
        client(self.cloud, key['access'], key['secret']).list_buckets()
        keystone(self.cloud, 'POST', '/auth/tokens', {'auth': {'identity': {
            'methods': ['application_credential'], 'application_credential': {k: used[k] for k in ('id', 'secret')}}}})
        for path, name, entry in (('/users', 'users', 'busy'), (applications, 'application_credentials', 'used'),
                                  (keys, 'credentials', None)):
            at = until('the use', lambda: last_use(path, name)[entry])
            check(began <= datetime.fromisoformat(at).timestamp() <= time.time(), at)
        check(self.found('unused_application') == {'idle': 'busy'} and 'busy' not in self.found('unused_user'))
        self.api.ok(400, 'GET', '//v3/roles?last_use', service='identity')

        def records():
            return [key for key in control_records(self.cloud) if key.startswith('key-use/') and user in key]
        check(len(records()) == 3, records())
        self.keystone('DELETE', '/users/' + user)
        check(not records())

    def test_keys(self):
        """a key that outlives its maker is listed, and the credential report has its last use"""
        maker = self.user('leaver', 'admin')
        path = f'/users/{maker}/credentials/OS-EC2'
        keys = self.keystone('POST', path, {'tenant_id': self.api.project})['credential']
        iam = service(self.cloud, 'iam', keys['access'], keys['secret'])
        iam.create_user(UserName='=robot,1')
        key = iam.create_access_key(UserName='=robot,1')['AccessKey']
        check(not self.found('key_without_maker') and not self.found('unused_key'))
        self.keystone('DELETE', '/users/' + maker)
        check(self.found('key_without_maker', 'id') == {'=robot,1': key['AccessKeyId']})
        robot = service(self.cloud, 'iam', key['AccessKeyId'], key['SecretAccessKey'])
        fails('AccessDenied', robot.get_credential_report)
        admin, demo = (Account(self.cloud, s3) for s3 in clients(self.cloud)[:2])
        admin.user('quiet', S3_READ)
        check(admin.iam.generate_credential_report()['State'] == 'COMPLETE')

        def rows(account):
            return {row['user']: row for row in csv.DictReader(io.StringIO(
                account.iam.get_credential_report()['Content'].decode()))}
        until('the use', lambda: rows(admin)["'=robot,1"]['access_key_1_last_used_date'] != 'N/A')
        quiet = rows(admin)['quiet']
        check(len(quiet) == 22 and None not in quiet.values() and not rows(demo), quiet)
        check([quiet['access_key_' + column] for column in ('1_active', '1_last_used_date', '2_active')] == [
            'true', 'N/A', 'false'], quiet)

    def test_ports(self):
        """ports are listed that groups, forwardings and firewalls let the world reach"""
        if missing():
            report.skip('open ports', missing())
            return
        lab, image = self.servers, Path(self.cloud.dir, 'small.raw')
        lab.new_flavor('s')
        image.write_bytes(guest_vm.small_image())
        lab.image, lab.network = lab.new_image('small', image), self.network('network')['id']
        self.subnet = self.network('subnet', network_id=lab.network, cidr='10.9.0.0/24', ip_version=4)['id']
        self.outside = self.network('network', **{'router:external': True})['id']
        self.network('subnet', network_id=self.outside, cidr='192.0.2.0/24', ip_version=4)
        router = self.network('router', external_gateway_info={'network_id': self.outside})['id']
        inner = self.api.ok(200, 'PUT', f'//v2.0/routers/{router}/add_router_interface', {'subnet_id': self.subnet},
                            service='network')['port_id']
        group = self.network('security_group', name='web')['id']
        for protocol, first, last, source in (
                ('tcp', 22, 22, None), ('tcp', 80, 90, '0.0.0.0/0'), ('tcp', 85, 95, None),
                ('tcp', 5432, 5432, '10.0.0.0/8'), ('udp', 53, 53, None)):
            self.network('security_group_rule', security_group_id=group, direction='ingress', protocol=protocol,
                         port_range_min=first, port_range_max=last, remote_ip_prefix=source)
        port = self.network('port', network_id=lab.network, security_groups=[group])
        lab.reach(lab.create(name='shop', networks=[{'port': port['id']}]), 'ACTIVE')
        check(not self.found('open_port') and set(self.found('plain_server')) == {'shop'})
        check(set(self.found('plain_image')) == {'small'} and not self.found('plain_memory'))
        lab.act(lab.made[-1], 'suspend', 'SUSPENDED')
        check(set(self.found('plain_memory')) == {'shop'})
        lab.act(lab.made[-1], 'resume', 'ACTIVE')
        floating = self.network('floatingip', floating_network_id=self.outside, port_id=port['id'])
        address, path = floating['floating_ip_address'], 'floatingips/' + floating['id']

        def opens(ranges):
            wanted = {'shop': f'{address}: {ranges}'}
            until(lambda: self.found('open_port'), lambda: self.found('open_port') == wanted)
        opens('tcp 22, tcp 80-95, udp 53')
        rule = self.network('firewall_rule', 'fwaas/firewall_rules', action='allow', protocol='tcp',
                            destination_port='21:83')['id']
        policy = self.network('firewall_policy', 'fwaas/firewall_policies', firewall_rules=[rule])['id']
        firewall = self.network('firewall_group', 'fwaas/firewall_groups', ports=[inner],
                                ingress_firewall_policy_id=policy, egress_firewall_policy_id=policy)['id']
        opens('tcp 22, tcp 80-83')
        self.api.ok(200, 'PUT', '//v2.0/fwaas/firewall_groups/' + firewall, {'firewall_group': {'ports': []}},
                    service='network')
        self.api.ok(200, 'PUT', '//v2.0/' + path, {'floatingip': {'port_id': None}}, service='network')
        for outer, number in (2222, 22), (5432, 5432):
            self.network('port_forwarding', path + '/port_forwardings', protocol='tcp', external_port=outer,
                         internal_port=number, internal_port_id=port['id'],
                         internal_ip_address=port['fixed_ips'][0]['ip_address'])
        opens('tcp 2222')

    def test_balancers(self):
        """a load balancer is listed with the listeners that admit everybody"""
        if missing():
            report.skip('load balancers', missing())
            return
        self.api.RANKS = self.api.RANKS | {'balancer': 7}
        listeners = [{'protocol': 'TCP', 'protocol_port': 443},
                     {'protocol': 'TCP', 'protocol_port': 444, 'allowed_cidrs': ['10.0.0.0/8']}]
        body = {'loadbalancer': {'name': 'door', 'vip_subnet_id': self.subnet, 'listeners': listeners}}
        made = self.api.ok(201, 'POST', '//v2/lbaas/loadbalancers', body, service='balancer')['loadbalancer']
        check(not self.found('open_balancer'))
        address = self.network('floatingip', floating_network_id=self.outside, port_id=made['vip_port_id'])
        wanted = {'door': address['floating_ip_address'] + ': tcp 443'}
        until(lambda: self.found('open_balancer'), lambda: self.found('open_balancer') == wanted)

    def test_volumes_and_shares(self):
        """plain volumes and shares are listed, and shares with a rule for everybody"""
        cinder.Api(self.cloud).volume(name='ledger')
        check(set(self.found('plain_volume')) == {'ledger'})
        if missing():
            report.skip('shares', missing())
            return

        def shares(status, path, body=None):
            return self.api.ok(status, 'POST' if body else 'GET', '//share/v2/' + path, body, service='volume',
                               headers={'X-OpenStack-Manila-API-Version': '2.51'})
        network = shares(200, 'share-networks', {'share_network': {'neutron_net_id': self.servers.network}})
        path = 'shares/' + shares(200, 'shares', {'share': {
            'name': 'docs', 'share_proto': 'NFS', 'size': 1,
            'share_network_id': network['share_network']['id']}})['share']['id']
        until(lambda: shares(200, path), lambda: shares(200, path)['share']['status'] == 'available')
        for source, listed in ('10.0.0.0/8', {}), ('0.0.0.0/0', {'docs': '0.0.0.0/0'}):
            shares(200, path + '/action', {'allow_access': {'access_type': 'ip', 'access_to': source}})
            check(self.found('open_share') == listed)
        check(set(self.found('plain_share')) == {'docs'})

    def test_text(self):
        """the command prints tables, and refuses a bad number of days"""
        text = self.cloud.run('exposure')
        check('Public buckets: 3' in text and 'incomplete' not in text, text)
        check('unused_days' in self.cloud.run('exposure', '--unused-days', '0', status=1))
        check('objects' in self.cloud.run('exposure', '--objects', 'all', status=1))

    def test_unread(self):
        """what cannot be read makes the report incomplete, and hides nothing else"""
        for drive in list(Path(self.cloud.data).glob('drive[0-9]')):
            lose(str(drive))
        until('the drives fail', lambda: self.world.owner.s3('GET', '/acl')[0] >= 500)
        answer = json.loads(self.cloud.run('exposure', '--json', status=1))
        check('buckets' in {entry['kind'] for entry in answer['unread']}, answer['unread'])
        check(any(f['kind'] == 'admin_without_factor' for f in answer['findings']))


def main():
    with ProtectedCloud(compute=True) as cloud:
        run_each(report, (test for name, test in vars(Lab).items() if name.startswith('test_')), Lab(cloud))
    report.exit()


if __name__ == '__main__':
    main()
