#!/usr/bin/env tests/python
"""`ringstack project`, and what becomes of the resources of a project that Keystone deletes."""
import datetime
import json
import subprocess
import time

from testkit.cloud import PROGRAM, Client, Cloud, Report, check, until
from testkit.doors import form, statement
from testkit.glance import Api
from testkit.keystone import demo_password, keystone, request
from testkit.s3_client import client, fails, kms_client
from testkit.swift_features import sign

IMAGE, VOLUME, NETWORK, COMPUTE, BALANCER, ADMIN = 2, 3, 4, 5, 7, 11
report = Report()


def command(status, *args):
    done = subprocess.run([PROGRAM, *args, '--data', cloud.data], text=True, capture_output=True)
    check(status is None or done.returncode == status, done)
    return done.stdout + done.stderr


def owned(project):
    answer = json.loads(command(0, 'project', 'show', project, '--json'))
    return {kind['kind']: kind['count'] for kind in answer['owned']}


class Tenant:
    """A new project, in which the admin is a member."""

    def __init__(self, name):
        self.id = identity('POST', '/projects', {'project': {'name': name}})['project']['id']
        role, = identity('GET', '/roles?name=member')['roles']
        identity('PUT', f'/projects/{self.id}/users/{admin.user}/roles/{role["id"]}')
        self.api = Api(cloud, project=name)
        key = identity('POST', f'/users/{admin.user}/credentials/OS-EC2', {'tenant_id': self.id})['credential']
        self.s3, self.kms = client(cloud, key['access'], key['secret']), kms_client(cloud, key)

    def make(self, rank, path, member, **fields):
        status, answer = at(self.api, rank).call('POST', path, {member: fields} if member else fields)
        check(status < 300, (path, answer))
        return answer.get(member, answer)

    def neutron(self, path, member, **fields):
        return self.make(NETWORK, '/v2.0/' + path, member, **fields)['id']

    def build_networks(self):
        public = at(self.api, NETWORK).ok(200, 'GET', '/v2.0/networks?name=public')['networks'][0]['id']
        self.network = self.neutron('networks', 'network', name='inside')
        subnet = self.neutron('subnets', 'subnet', network_id=self.network, cidr='10.9.0.0/24', ip_version=4)
        router = self.neutron('routers', 'router', external_gateway_info={'network_id': public})
        self.api.ok(200, 'PUT', f'/v2.0/routers/{router}/add_router_interface', {'subnet_id': subnet})
        self.api.ok(200, 'PUT', f'/v2.0/routers/{router}',
                    {'router': {'routes': [{'destination': '10.7.0.0/24', 'nexthop': '10.9.0.99'}]}})
        port = self.neutron('ports', 'port', network_id=self.network)
        self.ip = self.neutron('floatingips', 'floatingip', floating_network_id=public, port_id=port)
        self.shared_ip = self.neutron('floatingips', 'floatingip', floating_network_id=public)
        fixed = self.neutron('ports', 'port', network_id=self.network, fixed_ips=[{'ip_address': '10.9.0.50'}])
        self.neutron(f'floatingips/{self.shared_ip}/port_forwardings', 'port_forwarding', internal_port_id=fixed,
                     internal_ip_address='10.9.0.50', internal_port=22, external_port=2222, protocol='tcp')
        self.tunnel = self.neutron(
            'vpn/ipsec-site-connections', 'ipsec_site_connection', peer_address='192.0.2.9', peer_id='192.0.2.9',
            psk='a long secret', peer_cidrs=['10.8.0.0/24'],
            vpnservice_id=self.neutron('vpn/vpnservices', 'vpnservice', router_id=router, subnet_id=subnet),
            ikepolicy_id=self.neutron('vpn/ikepolicies', 'ikepolicy'),
            ipsecpolicy_id=self.neutron('vpn/ipsecpolicies', 'ipsecpolicy'))
        rule = self.neutron('fwaas/firewall_rules', 'firewall_rule', action='allow')
        policy = self.neutron('fwaas/firewall_policies', 'firewall_policy', firewall_rules=[rule])
        self.neutron('fwaas/firewall_groups', 'firewall_group', ingress_firewall_policy_id=policy)
        self.neutron('grouppolicy/policy_target_groups', 'policy_target_group', name='web')
        self.neutron('rbac-policies', 'rbac_policy', object_type='network', object_id=self.network,
                     action='access_as_shared', target_tenant=demo.project)
        self.balancer = self.make(BALANCER, '/v2/lbaas/loadbalancers', 'loadbalancer', vip_subnet_id=subnet)['id']

    def build_storage(self):
        image = at(self.api, IMAGE).image(bytes(1 << 20))['id']
        volumes = f'/v3/{self.id}/volumes'
        volume = self.make(VOLUME, volumes, 'volume', size=1, name='data')['id']
        until('the volume is made', lambda: self.api.ok(200, 'GET', f'{volumes}/{volume}')['volume']['status']
              == 'available')
        self.make(VOLUME, f'/v3/{self.id}/snapshots', 'snapshot', volume_id=volume)
        self.make(COMPUTE, '/v2.1/backup-schedules', 'schedule', volume_id=volume, every='1d', keep_last=1)
        flavor = at(self.api, COMPUTE).ok(200, 'GET', '/v2.1/flavors')['flavors'][0]['id']
        self.make(COMPUTE, '/v2.1/servers', 'server', name='app', imageRef=image, flavorRef=flavor,
                  networks=[{'uuid': self.network}])
        self.make(BALANCER, '/key-manager/v1/secrets', None, payload='text', payload_content_type='text/plain')
        self.kms.create_key()
        self.s3.create_bucket(Bucket='files')
        self.s3.put_object(Bucket='files', Key='k')
        self.s3.put_bucket_versioning(Bucket='files', VersioningConfiguration={'Status': 'Enabled'})
        for _ in range(205):
            self.s3.put_object(Bucket='files', Key='k')
        self.s3.delete_object(Bucket='files', Key='k')
        self.s3.create_multipart_upload(Bucket='files', Key='unfinished')


def share(account):
    """Opens a container in every way, and returns the requests that use them."""
    def send(method, path, body=None, **headers):
        return Client(cloud.base).raw(method, path, body, {k.replace('_', '-'): v for k, v in headers.items()})[0]
    box, expires = f'/v1/{account}/shared', int(time.time()) + 600
    check(send('PUT', box, X_Auth_Token=admin.token, X_Container_Read='.r:*,.rlistings', X_Container_Write='*:*',
               X_Container_Meta_Temp_URL_Key='k', X_Container_Meta_Web_Index='o') == 201)
    check(send('PUT', box + '/o', b'x', X_Auth_Token=admin.token) == 201)
    check(send('POST', f'/v1/{account}', X_Auth_Token=admin.token, X_Account_Access_Control='{"admin":["*:*"]}') == 204)
    fields = {'redirect': '', 'max_file_size': 1000, 'max_file_count': 1, 'expires': expires}
    body, headers = form({**fields, 'signature': sign('k', box, *fields.values())}, 'form')
    temporary = f'{box}/o?temp_url_expires={expires}&temp_url_sig=' + sign('k', 'GET', expires, box + '/o')
    return lambda: [send('GET', box + '/o'), send('GET', box + '/'), send('GET', temporary),
                    send('POST', box, body, **headers), send('PUT', box + '/new', b'', X_Auth_Token=demo.token),
                    send('GET', f'/v1/{account}', X_Auth_Token=demo.token),
                    send('GET', box + '/o', X_Auth_Token=admin.token)]


def at(api, rank):
    api.port = cloud.base + rank
    return api


def identity(method, path, body=None):
    return keystone(cloud, method, path, body, admin.token)[0]


def cinder(tenant, method, path, body=None):
    headers = {'X-Auth-Token': tenant.api.token, 'OpenStack-API-Version': 'volume 3.55'}
    with request(f'http://127.0.0.1:{cloud.base + VOLUME}/v3/{tenant.id}{path}', method, body, headers=headers) as got:
        return next(iter(json.loads(got.read() or '{}').values()), None)


def serving(tenant):
    def get(rank, path, member):
        return at(admin, rank).ok(200, 'GET', path)[member]
    tunnel = get(NETWORK, '/v2.0/vpn/ipsec-site-connections/' + tenant.tunnel, 'ipsec_site_connection')
    return [get(BALANCER, '/v2/lbaas/loadbalancers/' + tenant.balancer, 'loadbalancer')['admin_state_up'],
            tunnel['admin_state_up'],
            bool(get(NETWORK, '/v2.0/floatingips/' + tenant.ip, 'floatingip')['port_id']),
            bool(get(NETWORK, f'/v2.0/floatingips/{tenant.shared_ip}/port_forwardings', 'port_forwardings'))]


with Cloud('--no-compute') as cloud:
    admin, demo = Api(cloud), Api(cloud, 'demo', demo_password(cloud))
    sales, other, archive = Tenant('sales'), Tenant('other'), Tenant('archive')
    with report.test('without --yes it shows what the project owns, and changes nothing', essential=True):
        sales.build_networks()
        sales.build_storage()
        other.build_networks()
        shown = command(1, 'project', 'remove', 'sales')
        check(all(word in shown for word in ('load balancer', 'app', 'data', 'files', 'secret', 'KMS key',
                                             'backup schedule')), shown)
        check(serving(sales) == [True] * 4 and identity('GET', '/projects/' + sales.id)['project']['enabled'])
    with report.test('only an admin removes a project, and never the admin project'):
        for path in 'owned', 'remove':
            body = json.dumps({'project': sales.id})
            check(at(demo, ADMIN).raw('POST', '/api/cluster/projects/' + path, body)[0] == 403)
        check('cannot be removed' in command(1, 'project', 'remove', 'admin', '--yes'))
        check('no such project' in command(1, 'project', 'remove', 'sale', '--yes'))
        for no_id in '', 'sales':
            check(at(admin, ADMIN).raw('POST', '/api/cluster/projects/remove', json.dumps({'project': no_id}),
                                       {'Content-Type': 'application/json'})[0] == 400)
    with report.test("a deleted project's buckets admit only a reseller admin; an account of no project stays open"):
        gone = Tenant('gone')
        gone.s3.create_bucket(Bucket='open')
        gone.s3.put_object(Bucket='open', Key='o')
        gone.s3.put_bucket_policy(Bucket='open', Policy=json.dumps({'Statement': [
            statement('Allow', '*', ['*'], 'open')]}))

        def by_policy():
            return [Client(cloud.base).raw('GET', path, None, {})[0]
                    for path in ('/open/o', '/open', f'/v1/AUTH_{gone.id}/open/o')]
        doors, service, kept = share('AUTH_' + gone.id), share('SERVICE_' + gone.id), share('AUTH_kept')
        opened = [200, 200, 200, 201, 201, 200, 200]
        check(doors() == opened and by_policy() == [200] * 3, (doors(), by_policy()))
        identity('DELETE', '/projects/' + gone.id)
        check(doors() == [401] * 4 + [403, 403, 200] and by_policy() == [403, 403, 401], (doors(), by_policy()))
        fails(403, other.s3.put_object, Bucket='open', Key='new')
        check(kept() == opened, kept())
        check(service()[:4] == [401] * 4 and owned(gone.id)['bucket'] == 3, (service(), owned(gone.id)))
        command(0, 'project', 'remove', gone.id, '--yes')
        check(doors()[-1] == service()[-1] == 404)
    with report.test("a deleted project stops serving, and health names it, also if it has only a bucket"):
        lone = Tenant('lone')
        lone.s3.create_bucket(Bucket='lone')
        for tenant in sales, lone:
            identity('DELETE', '/projects/' + tenant.id)
        until('it stops serving', lambda: serving(sales) == [False] * 4, 60)
        until('health names both', lambda: all(t.id in command(None, 'health') for t in (sales, lone)), 60)
        check(serving(other) == [True] * 4)
    with report.test('what it left behind is removed, also after an interruption, and nothing else'):
        before = owned('other')
        check(at(admin, ADMIN).ok(200, 'POST', '/api/cluster/projects/remove', {'project': sales.id})['removed'] > 0)
        cloud.process.kill()
        cloud.start()
        for tenant in sales, lone:
            command(None, 'project', 'remove', tenant.id, '--yes')
            check('nothing is left' in command(1, 'project', 'show', tenant.id))
        check(owned('other') == before and serving(other) == [True] * 4)
        until('health forgets it', lambda: 'orphaned_resources' not in command(None, 'health', '--json'), 60)
        other.s3.create_bucket(Bucket='files')
    with report.test("another project's port keeps a network, and is named"):
        port = at(demo, NETWORK).ok(201, 'POST', '/v2.0/ports', {'port': {'network_id': other.network}})['port']['id']
        check('network ' + other.network in command(1, 'project', 'remove', 'other', '--yes'))
        demo.ok(204, 'DELETE', '/v2.0/ports/' + port)
        command(0, 'project', 'remove', 'Default/other', '--yes')
        check(identity('GET', '/projects?name=other')['projects'] == [])
    with report.test("another project's snapshot keeps a volume"):
        giver, taker = Tenant('giver'), Tenant('taker')
        volume = cinder(giver, 'POST', '/volumes', {'volume': {'size': 1}})['id']
        until('the volume is made', lambda: cinder(giver, 'GET', '/volumes/' + volume)['status'] == 'available')
        snapshot = '/snapshots/' + cinder(giver, 'POST', '/snapshots', {'snapshot': {'volume_id': volume}})['id']
        until('the snapshot is made', lambda: cinder(giver, 'GET', snapshot)['status'] == 'available')
        offer = cinder(giver, 'POST', '/volume-transfers', {'transfer': {'volume_id': volume, 'no_snapshots': True}})
        cinder(taker, 'POST', f'/volume-transfers/{offer["id"]}/accept', {'accept': {'auth_key': offer['auth_key']}})
        check('volume ' + volume in command(1, 'project', 'remove', 'taker', '--yes'))
        check(cinder(giver, 'GET', snapshot)['status'] == 'available')
    with report.test('the job changes nothing while something is in the way, and finishes after a crash'):
        closing = Tenant('closing')
        closing.build_networks()
        closing.s3.create_bucket(Bucket='closing', ObjectLockEnabledForBucket=True)
        closing.s3.put_object(Bucket='closing', Key='held', ObjectLockLegalHoldStatus='ON')
        port = at(demo, NETWORK).ok(201, 'POST', '/v2.0/ports', {'port': {'network_id': closing.network}})['port']['id']
        before, path = owned('closing'), '/api/cluster/projects/removal'
        before.pop('object', None)   # The account's counts lag.

        def removal():
            return at(admin, ADMIN).ok(200, 'POST', path + '-state', {'project': closing.id})
        check(at(demo, ADMIN).raw('POST', path, json.dumps({'project': closing.id}))[0] == 403)
        check(removal()['state'] == 'none')
        at(admin, ADMIN).ok(200, 'POST', path, {'project': closing.id})
        until('it is refused', lambda: removal()['state'] == 'refused')
        said = ' '.join(removal()['obstacles'])
        check('legal hold on 1' in said and 'network ' + closing.network in said, said)
        check(before.items() <= owned('closing').items() and serving(closing) == [True] * 4)
        closing.s3.put_object_legal_hold(Bucket='closing', Key='held', LegalHold={'Status': 'OFF'})
        at(demo, NETWORK).ok(204, 'DELETE', '/v2.0/ports/' + port)
        check(at(admin, ADMIN).ok(200, 'POST', path, {'project': closing.id})['state'] != 'done')
        cloud.process.kill()
        cloud.start()
        until('it is done', lambda: removal()['state'] == 'done')
        check('nothing is left' in command(1, 'project', 'show', closing.id))
        with open(cloud.process.log) as log:   # The round in the state `checking` deletes nothing.
            check(' removed=0 ' in next(line for line in log if f'project.removing project={closing.id}' in line))
    with report.test('Object Lock holds, is named, and keeps its key'):
        archive.s3.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
        key = archive.kms.create_key()['KeyMetadata']['KeyId']
        archive.s3.put_object(Bucket='vault', Key='free')
        archive.s3.put_object(Bucket='vault', Key='held', ObjectLockLegalHoldStatus='ON')
        archive.s3.put_object(Bucket='vault', Key='kept', Body=b'x', ServerSideEncryption='aws:kms', SSEKMSKeyId=key,
                              ObjectLockMode='GOVERNANCE', ObjectLockRetainUntilDate=datetime.datetime(2099, 1, 2))
        volume = cinder(archive, 'POST', '/volumes', {'volume': {'size': 1}})['id']
        until('the volume is made', lambda: cinder(archive, 'GET', '/volumes/' + volume)['status'] == 'available')
        archive.make(COMPUTE, '/v2.1/backup-schedules', 'schedule', volume_id=volume, every='1d', keep_last=1)
        said = command(1, 'project', 'remove', 'archive', '--yes')
        check('backup schedule' not in owned('archive'))
        check('retains 1 versions, the last until 2099-01-02' in said and 'legal hold on 1' in said, said)
        check(not identity('GET', '/projects/' + archive.id)['project']['enabled'])
        identity('PATCH', '/projects/' + archive.id, {'project': {'enabled': True}})
        check([v['Key'] for v in archive.s3.list_object_versions(Bucket='vault')['Versions']] == ['held', 'kept'])
        check(archive.s3.get_object(Bucket='vault', Key='kept')['Body'].read() == b'x')
report.exit()
