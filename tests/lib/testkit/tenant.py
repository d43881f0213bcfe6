"""A tenant in a domain of its own, with one resource of every kind that a route can name."""
import http.client
import json
import time
import uuid

from testkit.cloud import check, until
from testkit.personas import Keystone

RANKS = {'keystone': 0, 'glance': 2, 'cinder': 3, 'neutron': 4, 'nova': 5, 'placement': 6, 'octavia': 7,
         'barbican': 7, 'manila': 3}
ROOTS = {'barbican': '/key-manager', 'manila': '/share'}
IDLE_S = 60   # The servers close a connection that was idle for 75 s.
VERSIONS = {'cinder': 'volume latest', 'nova': 'compute 2.60', 'manila': 'shared-file-system latest'}


class Caller:
    """One token, over keep-alive connections."""

    def __init__(self, cloud, token):
        self.cloud, self.token, self.connections, self.used = cloud, token, {}, {}

    def send(self, service, method, path, body=None, version=None):
        if service not in self.connections:
            port = self.cloud.base + RANKS[service]
            self.connections[service] = http.client.HTTPConnection('127.0.0.1', port, timeout=60)
        elif time.monotonic() - self.used[service] > IDLE_S:
            self.connections[service].close()
        self.used[service] = time.monotonic()
        headers = {'Content-Type': 'application/json', 'Accept': 'application/json'}
        headers |= {'X-Auth-Token': self.token} if self.token else {}
        headers |= {'OpenStack-API-Version': version} if version else {}
        if service == 'glance' and method == 'PATCH':
            headers['Content-Type'] = 'application/openstack-images-v2.1-json-patch'
        if body == b'data':
            headers['Content-Type'] = 'application/octet-stream'
        path = ROOTS.get(service, '') + path
        self.connections[service].request(method, path, body if body in (None, b'data') else json.dumps(body), headers)
        answer = self.connections[service].getresponse()
        return answer.status, answer.read().decode(errors='replace')

    def do(self, service, method, path, body=None):
        status, text = self.send(service, method, path, body, VERSIONS.get(service))
        check(status < 300, f'{method} {path}: {status} {text}')
        return json.loads(text) if text.startswith('{') else None


class Tenant:
    """`ids` maps the path segment before a parameter to its value. `creations` are the requests that made them."""

    def __init__(self, cloud, admin, name):
        self.name, self.creations = name + '-secret', []
        self.root = Caller(cloud, admin.token)
        self.domain = admin.make('domain', self.name)
        self.project = admin.make('project', self.name, domain_id=self.domain)
        self.session = admin.member_with('member', 'project', self.project, self.name, self.domain)
        self.member, self.user = Caller(cloud, self.session.token), self.session.user
        self.ids = {'domains': self.domain, 'users': self.user, 'roles': admin.role('member')}
        self.ids |= dict.fromkeys(['projects', 'os-quota-sets', 'auto-allocated-topology', 'os-simple-tenant-usage'],
                                  self.project)
        self.add_identity(admin)
        self.add_images()
        self.add_volumes()
        self.add_networks()
        self.add_firewalls()
        self.add_group_policy()
        self.add_balancers()
        self.add_shares()
        self.add_servers()

    def make(self, service, path, member, also=(), by=None, **fields):
        body = {member: fields} if member else fields
        answer = (by or self.member).do(service, 'POST', path, body)
        self.creations.append((service, path, body))
        made = answer[member] if member else answer
        self.ids |= dict.fromkeys([f'{service}/{path.rsplit("/", 1)[1]}', *also], made['id'])
        return made['id']

    def add_identity(self, admin):
        user = '/v3/users/' + self.user
        group = self.make('keystone', '/v3/groups', 'group', by=self.root, name=self.name, domain_id=self.domain)
        self.root.do('keystone', 'PUT', f'/v3/groups/{group}/users/{self.user}')
        self.root.do('keystone', 'PUT', f'/v3/projects/{self.project}/tags/tag')
        self.make('keystone', '/v3/credentials', 'credential', type='cert', blob=self.name, user_id=self.user)
        self.make('keystone', user + '/application_credentials', 'application_credential', name=self.name,
                  access_rules=[{'service': 'compute', 'method': 'GET', 'path': '/' + self.name}])
        self.ids['access_rules'] = self.member.do('keystone', 'GET', user + '/access_rules')['access_rules'][0]['id']
        self.ids['OS-EC2'] = self.member.do('keystone', 'POST', user + '/credentials/OS-EC2',
                                            {'tenant_id': self.project})['credential']['access']
        self.make('keystone', '/v3/OS-TRUST/trusts', 'trust', trustor_user_id=self.user, project_id=self.project,
                  trustee_user_id=admin.make('user', self.name + '-trustee'), impersonation=False,
                  roles=[{'name': 'member'}])
        glance = admin.ok(200, 'GET', '/v3/services?name=glance')['services'][0]['id']
        limit = {'service_id': glance, 'resource_name': 'image_count_total'}
        if not admin.ok(200, 'GET', '/v3/registered_limits')['registered_limits']:
            admin.ok(201, 'POST', '/v3/registered_limits', {'registered_limits': [{**limit, 'default_limit': 100}]})
        self.ids['keystone/limits'] = self.root.do('keystone', 'POST', '/v3/limits', {'limits': [
            {**limit, 'project_id': self.project, 'resource_limit': 200}]})['limits'][0]['id']

    def add_images(self):
        image = self.make('glance', '/v2/images', None, ['images', '{store}'], name=self.name, disk_format='raw',
                          container_format='bare', tags=['tag'], key='value')
        self.member.do('glance', 'PUT', f'/v2/images/{image}/file', b'data')
        self.ids['members'] = uuid.uuid4().hex
        self.member.do('glance', 'POST', f'/v2/images/{image}/members', {'member': self.ids['members']})

    def volume_thing(self, collection, member, also=(), **fields):
        made = self.make('cinder', '/v3/' + collection, member, also, name=self.name, **fields)
        path = f'/v3/{collection}/{made}'
        until(path, lambda: self.member.do('cinder', 'GET', path)[member]['status'] == 'available')
        return made

    def add_volumes(self):
        deleted = self.volume_thing('volumes', 'volume', ['nova/entries'], size=1)
        self.member.do('cinder', 'DELETE', '/v3/volumes/' + deleted)
        until('it is in the bin', lambda: self.member.do('nova', 'GET', '/v2.1/recycle-bin/entries')['entries'])
        volume = self.volume_thing('volumes', 'volume', ['os-volumes'], size=1, metadata={'key': 'value'})
        self.volume_thing('snapshots', 'snapshot', ['os-snapshots'], volume_id=volume, metadata={'key': 'value'})
        self.volume_thing('backups', 'backup', volume_id=volume)
        made = self.root.do('cinder', 'POST', '/v3/group_types', {'group_type': {'name': self.name[0]}})
        default = self.member.do('cinder', 'GET', '/v3/types/default')['volume_type']['id']
        group = self.volume_thing('groups', 'group', group_type=made['group_type']['id'], volume_types=[default])
        self.volume_thing('volumes', 'volume', size=1, group_id=group, volume_type=default)
        self.volume_thing('group_snapshots', 'group_snapshot', group_id=group)
        self.make('cinder', '/v3/volume-transfers', 'transfer', ['os-volume-transfer'], name=self.name,
                  volume_id=self.volume_thing('volumes', 'volume', size=1))
        self.make('cinder', '/v3/attachments', 'attachment', instance_uuid=str(uuid.uuid4()),
                  volume_uuid=self.volume_thing('volumes', 'volume', size=1))
        self.ids['cinder/volumes'] = volume

    def network_thing(self, path, member, also=(), **fields):
        return self.make('neutron', '/v2.0/' + path, member, also, **fields)

    def add_networks(self):
        named = {'name': self.name}
        public = self.member.do('neutron', 'GET', '/v2.0/networks?router:external=true')['networks'][0]['id']
        network = self.network_thing('networks', 'network', ['{collection}', 'os-networks', 'os-tenant-networks'],
                                     **named)
        self.member.do('neutron', 'PUT', f'/v2.0/networks/{network}/tags/tag')
        subnet = self.network_thing('subnets', 'subnet', network_id=network, cidr='10.7.0.0/24', ip_version=4, **named)
        group = self.network_thing('security-groups', 'security_group', ['os-security-groups'], **named)
        self.network_thing('security-group-rules', 'security_group_rule', ['os-security-group-rules'],
                           security_group_id=group, direction='ingress', description=self.name)
        port = self.network_thing('ports', 'port', network_id=network, security_groups=[group], **named)
        scope = self.network_thing('address-scopes', 'address_scope', ip_version=4, **named)
        self.network_thing('subnetpools', 'subnetpool', prefixes=['10.8.0.0/16'], address_scope_id=scope, **named)
        self.network_thing('address-groups', 'address_group', addresses=['10.9.0.0/24'], **named)
        self.network_thing('rbac-policies', 'rbac_policy', object_type='network', object_id=network,
                           action='access_as_shared', target_tenant=uuid.uuid4().hex)
        router = self.network_thing('routers', 'router', external_gateway_info={'network_id': public}, **named)
        self.member.do('neutron', 'PUT', f'/v2.0/routers/{router}/add_router_interface', {'subnet_id': subnet})
        self.add_vpn(router, subnet)
        floating = self.network_thing('floatingips', 'floatingip', ['os-floating-ips'], floating_network_id=public,
                                      description=self.name)
        address = self.member.do('neutron', 'GET', '/v2.0/ports/' + port)['port']['fixed_ips'][0]['ip_address']
        self.network_thing(f'floatingips/{floating}/port_forwardings', 'port_forwarding', internal_port_id=port,
                           internal_ip_address=address, internal_port=80, external_port=80, protocol='tcp')
        policy = self.network_thing('qos/policies', 'policy', by=self.root, project_id=self.project, **named)
        self.network_thing(f'qos/policies/{policy}/bandwidth_limit_rules', 'bandwidth_limit_rule',
                           ['alias_bandwidth_limit_rules'], by=self.root, max_kbps=1000)
        self.network_thing(f'qos/policies/{policy}/dscp_marking_rules', 'dscp_marking_rule',
                           ['alias_dscp_marking_rules'], by=self.root, dscp_mark=26)

    def add_group_policy(self):
        def make(member, **fields):
            path = 'grouppolicy/' + member.replace('_policy', '_policie') + 's'
            return self.network_thing(path, member, name=self.name, **fields)

        rule = make('policy_rule', policy_classifier_id=make('policy_classifier'),
                    policy_actions=[make('policy_action')])
        contract = make('policy_rule_set', policy_rules=[rule])
        l2 = make('l2_policy', l3_policy_id=make('l3_policy'))
        group = make('policy_target_group', l2_policy_id=l2, provided_policy_rule_sets={contract: ''})
        make('policy_target', policy_target_group_id=group)

    def add_vpn(self, router, subnet):
        def make(path, member, **fields):
            return self.network_thing('vpn/' + path, member, name=self.name, **fields)

        make('endpoint-groups', 'endpoint_group', type='cidr', endpoints=['10.70.0.0/24'])
        make('ipsec-site-connections', 'ipsec_site_connection', peer_address='192.0.2.1', peer_id='peer', psk=self.name,
             peer_cidrs=['10.70.0.0/24'], initiator='response-only', ikepolicy_id=make('ikepolicies', 'ikepolicy'),
             ipsecpolicy_id=make('ipsecpolicies', 'ipsecpolicy'),
             vpnservice_id=make('vpnservices', 'vpnservice', router_id=router, subnet_id=subnet))

    def add_firewalls(self):
        named = {'name': self.name}
        rule = self.network_thing('fwaas/firewall_rules', 'firewall_rule', **named)
        policy = self.network_thing('fwaas/firewall_policies', 'firewall_policy', firewall_rules=[rule], **named)
        self.network_thing('fwaas/firewall_groups', 'firewall_group', ingress_firewall_policy_id=policy, **named)

    def add_balancers(self):
        def make(path, member, **fields):
            return self.make('octavia', '/v2/lbaas/' + path, member, **fields)

        lb = make('loadbalancers', 'loadbalancer', name=self.name, vip_subnet_id=self.ids['neutron/subnets'])
        listener = make('listeners', 'listener', loadbalancer_id=lb, protocol='HTTP', protocol_port=80)
        pool = make('pools', 'pool', loadbalancer_id=lb, protocol='HTTP', lb_algorithm='ROUND_ROBIN')
        make(f'pools/{pool}/members', 'member', address='10.7.0.9', protocol_port=80)
        make('healthmonitors', 'healthmonitor', pool_id=pool, type='TCP', delay=1, timeout=1, max_retries=1)
        policy = make('l7policies', 'l7policy', listener_id=listener, action='REJECT')
        make(f'l7policies/{policy}/rules', 'rule', type='PATH', compare_type='EQUAL_TO', value='/')
        self.ids['octavia/quotas'] = self.project
        for kind, body in (('secret', {'payload': self.name, 'payload_content_type': 'text/plain'}),
                           ('container', {'name': self.name, 'type': 'generic'})):
            made = self.member.do('barbican', 'POST', f'/v1/{kind}s', body)
            self.ids[f'barbican/{kind}s'] = made[kind + '_ref'].rsplit('/', 1)[1]

    def add_shares(self):
        """No host serves it, so it can have no snapshots and no access rules."""
        network = self.make('manila', '/v2/share-networks', 'share_network', name=self.name,
                            neutron_net_id=self.ids['neutron/networks'])
        path = '/v2/shares/' + self.make('manila', '/v2/shares', 'share', name=self.name, size=1, share_proto='NFS',
                                         share_network_id=network, metadata={'key': 'value'})
        until('no host takes it', lambda: self.member.do('manila', 'GET', path)['share']['status'] == 'error')
        location, = self.member.do('manila', 'GET', path + '/export_locations')['export_locations']
        subnet, = self.member.do('manila', 'GET', f'/v2/share-networks/{network}/subnets')['share_network_subnets']
        self.ids |= {'export_locations': location['id'], 'manila/subnets': subnet['id'], 'quota-sets': self.project}

    def add_servers(self):
        self.flavor = self.member.do('nova', 'GET', '/v2.1/flavors')['flavors'][0]['id']
        self.member.do('nova', 'POST', '/v2.1/os-keypairs', {'keypair': {'name': self.name}})
        self.ids['os-keypairs'] = self.name
        self.make('nova', '/v2.1/os-server-groups', 'server_group', name=self.name, policies=['affinity'])
        server = self.make('nova', '/v2.1/servers', 'server', name=self.name, imageRef=self.ids['images'],
                           flavorRef=self.flavor, networks=[{'uuid': self.ids['neutron/networks']}],
                           metadata={'key': 'value'}, tags=['tag'])
        path = '/v2.1/servers/' + server
        until('no host takes it', lambda: self.member.do('nova', 'GET', path)['server']['status'] == 'ERROR')
        actions = self.member.do('nova', 'GET', path + '/os-instance-actions')['instanceActions']
        self.ids['os-instance-actions'] = actions[0]['request_id']
        self.add_recovery()

    def add_recovery(self):
        source = {'name': self.name, 'volume_id': self.ids['cinder/volumes'], 'method': 'snapshot'}
        self.make('nova', '/v2.1/backup-schedules', 'schedule', every='1d', keep_last=1, enabled=False, **source)
        point = self.make('nova', '/v2.1/recovery-points', 'recovery_point', **source)
        self.ids['nova/backups'] = point
        self.await_status(f'/v2.1/recovery-points/{point}', 'recovery_point', 'available')
        restore = self.make('nova', '/v2.1/restores', 'restore', recovery_point_id=point)
        self.await_status(f'/v2.1/restores/{restore}', 'restore', 'completed')

    def await_status(self, path, member, status):
        until(path, lambda: self.member.do('nova', 'GET', path)[member]['status'] == status)

    def id_of(self, service, segment):
        return self.ids.get(f'{service}/{segment}') or self.ids.get(segment)

    def secrets(self):
        return {self.name, *self.ids.values()} - {self.ids['roles']}


def personas(cloud, admin, home):
    """Everybody who is not the cloud's administrator, by name. All belong to `home`."""
    admin.make('role', 'observer')
    sessions = {role: admin.member_with(role, 'project', home.project, 'home-' + role, home.domain)
                for role in ('observer', 'reader', 'manager', 'admin')}
    sessions['domain manager'] = admin.member_with('manager', 'domain', home.domain, 'home-boss', home.domain)
    sessions['unscoped'] = Keystone(cloud, admin.make('user', 'home-unscoped', domain_id=home.domain), 'unscoped')
    sessions['member'] = home.session
    return {name: Caller(cloud, session.token) for name, session in sessions.items()}
