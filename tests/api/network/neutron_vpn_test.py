#!/usr/bin/env tests/python
"""The API of VPNs. network_vpn_test.py sends the packets."""
import json
import os

from testkit.cases import run_each
from testkit.cloud import PASSWORD, Cloud, Report, check
from testkit.keystone import demo_password
from testkit.neutron import ResourceApi as Base
from testkit.stock import openstack

SERVICE, GROUP, CONNECTION = 'vpnservice', 'endpoint_group', 'ipsec_site_connection'
IKE, IPSEC = 'ikepolicy', 'ipsecpolicy'
ODD = 'a "b" {c}\n}\\'
report = Report()


class Api(Base):
    @staticmethod
    def at(what):
        return ('vpn/' if what in (SERVICE, GROUP, CONNECTION, IKE, IPSEC) else '') + Base.at(what)

    def list(self, what, query=''):
        return self.get(f'{self.at(what)}?{query}')[Base.at(what).replace('-', '_')]

    def subnet(self, cidr):
        return self.make('subnet', network_id=self.make('network')['id'], ip_version=4, cidr=cidr)

    def interface(self, verb, router, subnet, status=200):
        answer = self.ok(status, 'PUT', f'/v2.0/routers/{router["id"]}/{verb}_router_interface',
                         {'subnet_id': subnet['id']})
        return answer.get('NeutronError', {}).get('type')


class Parts:
    """All that a connection needs."""

    def __init__(self, api):
        public = api.list('network', 'router:external=true')[0]['id']
        self.router = api.make('router', external_gateway_info={'network_id': public})
        self.subnet = api.subnet('10.3.0.0/24')
        api.interface('add', self.router, self.subnet)
        self.service = api.make(SERVICE, router_id=self.router['id'])
        self.ike, self.ipsec = api.make(IKE), api.make(IPSEC)
        self.local = api.make(GROUP, type='subnet', endpoints=self.subnet['id'])
        self.peer = api.make(GROUP, type='cidr', endpoints=['10.4.0.0/24'])
        self.fields = {'vpnservice_id': self.service['id'], 'ikepolicy_id': self.ike['id'], 'psk': ODD,
                       'ipsecpolicy_id': self.ipsec['id'], 'peer_address': '192.0.2.1', 'peer_id': 'peer',
                       'local_ep_group_id': self.local['id'], 'peer_ep_group_id': self.peer['id']}


def test_policies(admin, demo):
    """policies have Neutron's defaults and refuse by name what is not built"""
    ike = demo.make(IKE, name=ODD, description=ODD)
    check((ike['ike_version'], ike['pfs'], ike['lifetime'], ike['name'])
          == ('v1', 'group5', {'units': 'seconds', 'value': 3600}, ODD), ike)
    check(demo.set(IKE, ike, lifetime={'value': '90'})['lifetime']['value'] == 90)
    for what, field, value in [(IKE, 'phase1_negotiation_mode', 'aggressive'), (IKE, 'pfs', 'group14, x'),
                               (IKE, 'encryption_algorithm', 'aes-128-gcm-16'), (IPSEC, 'auth_algorithm', 'md5'),
                               (IPSEC, 'transform_protocol', 'ah'), (IPSEC, 'encapsulation_mode', 'transport'),
                               (IPSEC, 'lifetime', {'units': 'kilobytes'}), (IPSEC, 'lifetime', {'value': 59})]:
        message = demo.make(what, 400, **{field: value})['message']
        check(field in message or next(iter(value)) in message, message)
    demo.drop(IKE, ike)
    check(demo.one(IKE, ike['id'], 404)['type'] == 'IKEPolicyNotFound')


def test_connections(admin, demo):
    """connections are validated on creation and on update, and a refusal changes nothing"""
    parts = Parts(demo)
    made = demo.make(CONNECTION, **parts.fields)
    check((made['psk'], made['dpd'], made['status'])
          == (ODD, {'action': 'hold', 'interval': 30, 'timeout': 120}, 'DOWN'))

    def peer(*cidrs):
        return {'peer_ep_group_id': demo.make(GROUP, type='cidr', endpoints=cidrs)['id']}

    elsewhere = demo.make(GROUP, type='subnet', endpoints=[demo.subnet('10.6.0.0/24')['id']])['id']
    for fields, error in [({'peer_cidrs': ['10.4.0.0/24']}, 'PeerCidrsInvalid'),
                          ({'peer_ep_group_id': None}, 'MissingRequiredEndpointGroup'),
                          ({'peer_ep_group_id': parts.local['id']}, 'WrongEndpointGroupType'),
                          ({'local_ep_group_id': elsewhere}, 'SubnetIsNotConnectedToRouter'),
                          (peer('fd00::/64'), 'MixedIPVersionsForIPSecConnection'),
                          (peer('fd00::/64', '10.4.0.0/24'), 'MixedIPVersionsForIPSecEndpoints'),
                          (peer('10.0.0.0/8'), 'HTTPBadRequest'), (peer('192.0.2.0/24'), 'HTTPBadRequest'),
                          ({'mtu': 67}, 'IPsecSiteConnectionMtuError'),
                          ({'dpd': {'interval': 120}}, 'IPsecSiteConnectionDpdIntervalValueError'),
                          ({'peer_address': '192.0.2.1, %any'}, 'VPNPeerAddressNotResolved'),
                          ({'peer_address': 'fd00::1'}, 'ExternalNetworkHasNoSubnet'),
                          ({'peer_id': ODD}, 'HTTPBadRequest'), ({'local_id': ODD}, 'HTTPBadRequest'),
                          ({'psk': ''}, 'HTTPBadRequest'), ({'psk': 'k' * 1025}, 'HTTPBadRequest')]:
        for answer in demo.make(CONNECTION, 400, **parts.fields | fields), demo.set(CONNECTION, made, 400, **fields):
            check(answer['type'] == error, (fields, answer))
    check(demo.list(CONNECTION) == [made])
    check(demo.set(CONNECTION, made, dpd={'timeout': 40})['psk'] == ODD)
    demo.set(CONNECTION, made, psk='new')
    check(demo.one(CONNECTION, made['id'])['psk'] == 'new')
    demo.make(CONNECTION, 404, **parts.fields | {'ikepolicy_id': admin.make(IKE)['id']})
    demo.drop(CONNECTION, made)


def test_in_use(admin, demo):
    """nothing can be removed beneath a VPN"""
    parts = Parts(demo)
    made = demo.make(CONNECTION, **parts.fields)
    for what, thing, status, error in [(IKE, parts.ike, 409, 'IKEPolicyInUse'),
                                       (GROUP, parts.peer, 400, 'EndpointGroupInUse'),
                                       (IPSEC, parts.ipsec, 409, 'IPsecPolicyInUse'),
                                       (SERVICE, parts.service, 409, 'VPNServiceInUse')]:
        check(demo.drop(what, thing, status)['type'] == error)
    demo.set(IKE, parts.ike, 409, pfs='group14')
    check(demo.interface('remove', parts.router, parts.subnet, 409) == 'SubnetInUseByIPsecSiteConnection')
    demo.interface('add', parts.router, demo.subnet('10.4.0.0/25'), 400)
    demo.drop(CONNECTION, made)
    legacy = demo.make(SERVICE, router_id=parts.router['id'], subnet_id=parts.subnet['id'])
    check(demo.interface('remove', parts.router, parts.subnet, 409) == 'SubnetInUseByVPNService')
    demo.drop(SERVICE, legacy)
    demo.interface('remove', parts.router, parts.subnet)
    check(demo.drop('subnet', parts.subnet, 409)['type'] == 'SubnetInUseByEndpointGroup')
    demo.drop('network', {'id': parts.subnet['network_id']}, 409)
    check(demo.set('router', parts.router, 409, external_gateway_info={})['type'] == 'RouterInUse')
    demo.drop('router', parts.router, 409)
    demo.drop(SERVICE, parts.service)
    demo.drop('router', parts.router)
    check(demo.make(SERVICE, 400, router_id=demo.make('router')['id'])['type'] == 'RouterIsNotExternal')


def test_client(admin, demo):
    """openstack vpn"""
    env = {'PATH': os.environ['PATH'], 'OS_AUTH_URL': f'http://127.0.0.1:{admin.cloud.base}/v3', 'OS_USERNAME': 'admin',
           'OS_PASSWORD': PASSWORD, 'OS_PROJECT_NAME': 'admin', 'OS_USER_DOMAIN_NAME': 'Default',
           'OS_PROJECT_DOMAIN_NAME': 'Default'}
    parts = Parts(admin)
    for command in ('ike policy create ike --ike-version v2 --lifetime units=seconds,value=600',
                    'ipsec policy create esp --pfs group14', f'service create edge --router {parts.router["id"]}',
                    f'endpoint group create here --type subnet --value {parts.subnet["id"]}',
                    'ipsec site connection create office --vpnservice edge --ikepolicy ike --ipsecpolicy esp --psk key '
                    '--peer-address 192.0.2.1 --peer-id 192.0.2.1 --local-endpoint-group here --mtu 1400 '
                    f'--peer-endpoint-group {parts.peer["id"]} --dpd action=restart,interval=5,timeout=20',
                    'ipsec site connection list --long -f json'):
        done = openstack(['vpn', *command.split()], env, text=True)
        check(done.returncode == 0, command + ': ' + done.stderr)
    shown, = json.loads(done.stdout)
    check((shown['Pre-shared Key'], shown['MTU']) == ('key', 1400), shown)


def main():
    with Cloud('--no-compute') as cloud:
        admin, demo = Api(cloud), Api(cloud, 'demo', password=demo_password(cloud))
        run_each(report, [test_policies, test_connections, test_in_use, test_client], admin, demo)
    report.exit()


if __name__ == '__main__':
    main()
