#!/usr/bin/env tests/python
"""The API of load balancers, without a host. balancer_test.py sends the packets."""
import base64
import json
import os
from pathlib import Path

from testkit.cases import run_each
from testkit.cloud import PASSWORD, Cloud, Report, check, make_ca, openssl
from testkit.glance import Api as Base
from testkit.neutron import Api as Neutron
from testkit.stock import openstack

report = Report()


class Api(Base):
    def __init__(self, cloud):
        super().__init__(cloud, rank=7)
        neutron = Neutron(cloud)
        self.subnet = neutron.make('subnet', network_id=neutron.make('network')['id'], ip_version=4,
                                   cidr='10.3.0.0/24')['id']

    def __call__(self, status, method, path, body=None):
        return self.ok(status, method, '/v2/lbaas/' + path, body)

    def balancer(self, status=201, **fields):
        answer = self(status, 'POST', 'loadbalancers', {'loadbalancer': {'vip_subnet_id': self.subnet, **fields}})
        return answer.get('loadbalancer', answer)


def test_batch_update(api):
    """a batch update resets the settings that it omits, and keeps a member's ID and name"""
    member = {'address': '10.3.0.9', 'protocol_port': 80}
    pool, = api.balancer(pools=[{'protocol': 'TCP', 'lb_algorithm': 'ROUND_ROBIN', 'members': [member | {
        'name': 'node', 'weight': 5, 'backup': True, 'admin_state_up': False, 'monitor_port': 81,
        'monitor_address': '10.3.0.8'}]}])['pools']
    api(202, 'PUT', f'pools/{pool["id"]}/members', {'members': [member]})
    shown, = api(200, 'GET', f'pools/{pool["id"]}/members')['members']
    expected = {'id': pool['members'][0]['id'], 'name': 'node', 'weight': 1, 'backup': False, 'admin_state_up': True,
                'monitor_port': None, 'monitor_address': None}
    check(expected.items() <= shown.items(), shown)


def test_tags(api):
    """tags filter lists, and the empty tag with which Kubernetes clears them is accepted"""
    made = api.balancer(tags=['one', 'two'])
    check([each['id'] for each in api(200, 'GET', 'loadbalancers?tags=one,two')['loadbalancers']] == [made['id']])
    api(200, 'PUT', 'loadbalancers/' + made['id'], {'loadbalancer': {'tags': ['']}})
    check(api(200, 'GET', 'loadbalancers?tags-any=one,two')['loadbalancers'] == [])


def test_refusals(api):
    """a fully populated request that is refused, also by a quota, creates nothing"""
    def udp(address):
        return {'protocol': 'UDP', 'protocol_port': 53, 'default_pool': {
            'protocol': 'UDP', 'lb_algorithm': 'LEAST_CONNECTIONS',
            'members': [{'address': address, 'protocol_port': 53}]}}

    before = api(200, 'GET', 'loadbalancers'), Neutron(api.cloud).get('ports?device_owner=Octavia')
    for status, word, listeners in ((501, 'IPv6', [udp('fd00::9')]), (400, '127.0.0.1', [udp('127.0.0.1')]),
                                    (409, 'protocol_port', [udp('10.3.0.9')] * 2)):
        check(word in api.balancer(status, listeners=listeners)['faultstring'])
    api(202, 'PUT', 'quotas/' + api.project, {'quota': {'member': 1}})
    check('Quota' in api.balancer(403, listeners=[udp('10.3.0.9')])['faultstring'])
    api(202, 'DELETE', 'quotas/' + api.project)
    check(before == (api(200, 'GET', 'loadbalancers'), Neutron(api.cloud).get('ports?device_owner=Octavia')))


def test_acl(api):
    """a secret accepts the default ACL, which OpenTofu sends with each change, and refuses others"""
    ref = api.ok(201, 'POST', '/key-manager/v1/secrets', {'name': 'acl'})['secret_ref']
    for status, read in ((200, {'project-access': True, 'users': []}), (501, {'project-access': False}),
                         (501, {'users': ['somebody']})):
        api.ok(status, 'PATCH', ref[ref.index('/key-manager'):] + '/acl', {'read': read})


def test_costly_certificate(api):
    """a certificate is refused if its key derivations would take long, also when no single one does"""
    make_ca(api.cloud.dir, 'slow')
    openssl(*'pkcs12 -export -inkey slow-key.pem -in slow.pem -passout pass: -iter 65536 -out p12'.split(),
            cwd=api.cloud.dir)
    bundle = Path(api.cloud.dir, 'p12').read_bytes()
    for iterations, status in (65536, 201), (900000, 400), (0x7fffff, 400):
        payload = bundle.replace(b'\x02\x03\x01\0\0', b'\x02\x03' + iterations.to_bytes(3, 'big'))
        ref = api.ok(201, 'POST', '/key-manager/v1/secrets', {
            'payload': base64.b64encode(payload).decode(), 'payload_content_type': 'application/octet-stream',
            'payload_content_encoding': 'base64'})['secret_ref']
        answer = api.balancer(status, listeners=[
            {'protocol': 'TERMINATED_HTTPS', 'protocol_port': 443, 'default_tls_container_ref': ref}])
        check(status == 201 or 'iterations' in answer['faultstring'], answer)


def test_client(api):
    """openstack loadbalancer and openstack secret"""
    env = {'PATH': os.environ['PATH'], 'OS_AUTH_URL': f'http://127.0.0.1:{api.cloud.base}/v3', 'OS_USERNAME': 'admin',
           'OS_PASSWORD': PASSWORD, 'OS_PROJECT_NAME': 'admin', 'OS_USER_DOMAIN_NAME': 'Default',
           'OS_PROJECT_DOMAIN_NAME': 'Default'}

    def run(command):
        done = openstack(command.split(), env, text=True)
        check(done.returncode == 0, command + ': ' + done.stderr)
        return done.stdout

    make_ca(api.cloud.dir, 'web')
    openssl(*'pkcs12 -export -inkey web-key.pem -in web.pem -passout pass: -out p12'.split(), cwd=api.cloud.dir)
    ref = json.loads(run(f'secret store --file {api.cloud.dir}/p12 -f json'))['Secret href']
    for command in (f'create --name web --vip-subnet-id {api.subnet}',
                    f'listener create --name tls --protocol TERMINATED_HTTPS --protocol-port 443 '
                    f'--default-tls-container-ref {ref} web',
                    'pool create --name app --listener tls --protocol HTTP --lb-algorithm ROUND_ROBIN',
                    'member create --address 10.3.0.9 --protocol-port 80 app',
                    'healthmonitor create --type HTTP --delay 5 --timeout 3 --max-retries 2 app'):
        run('loadbalancer ' + command)
    pool = json.loads(run('loadbalancer status show web'))['loadbalancer']['listeners'][0]['pools'][0]
    check((pool['members'][0]['address'], pool['health_monitor']['type']) == ('10.3.0.9', 'HTTP'), pool)


def main():
    with Cloud('--no-compute') as cloud:
        api = Api(cloud)
        run_each(report, [test_batch_update, test_tags, test_refusals, test_acl, test_costly_certificate, test_client],
                 api)
    report.exit()


if __name__ == '__main__':
    main()
