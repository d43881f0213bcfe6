#!/usr/bin/env tests/python
"""https-port and http-port serve the dashboard, S3, Swift and websites by host name. The ACME drill uses 443 and 80."""
import http.client
import json
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from testkit.cases import run_each
from testkit.cloud import PASSWORD, PROGRAM, Cloud, Report, check, free_base, make_ca, make_cert, until
from testkit.keystone import password_auth

NAME, PAGE = 'cloud.test', b'<script>tenant</script>'
HTTPS = free_base()
HTTP = HTTPS + 1
KEYS = Credentials('web-ports', 'a-secret-of-the-test')
ANY_CERTIFICATE = ssl.create_default_context()
ANY_CERTIFICATE.check_hostname, ANY_CERTIFICATE.verify_mode = False, ssl.CERT_NONE


def ask(host, path='/', method='GET', body=None, headers=None, port=HTTPS, signed=False):
    headers = {'Host': host, **(headers or {})}
    if signed:
        request = AWSRequest(method, f'https://{host}{path}', headers, body)
        S3SigV4Auth(KEYS, 's3', 'us-east-1').add_auth(request)
        headers = dict(request.headers)
    connection = (http.client.HTTPConnection('127.0.0.1', port) if port == HTTP else
                  http.client.HTTPSConnection('127.0.0.1', port, context=ANY_CERTIFICATE))
    try:
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def keystone(method, path, body=None, token=''):
    status, headers, text = ask(NAME, '/api/identity/v3' + path, method, body and json.dumps(body),
                                {'Content-Type': 'application/json', 'X-Auth-Token': token})
    check(status < 300, text)
    return json.loads(text), headers['X-Subject-Token']


def is_sandboxed(headers):
    return 'sandbox' in headers.get('Content-Security-Policy', '')


def publish():
    """The dashboard's way to Keystone and signed S3 requests share the cloud's name"""
    answer, token = keystone('POST', '/auth/tokens', password_auth('admin', PASSWORD, 'admin'))
    blob = json.dumps({'access': KEYS.access_key, 'secret': KEYS.secret_key})
    owner = {'user_id': answer['token']['user']['id'], 'project_id': answer['token']['project']['id']}
    keystone('POST', '/credentials', {'credential': {'type': 'ec2', 'blob': blob, **owner}}, token)
    website = b'<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>'
    for bucket in 'docs', 'api', 'assets', 'console':
        check(ask(NAME, '/' + bucket, 'PUT', signed=True)[0] == 200)
        check(ask(NAME, f'/{bucket}/index.html', 'PUT', PAGE, {'x-amz-acl': 'public-read'}, signed=True)[0] == 200)
    check(ask(NAME, '/docs?website', 'PUT', website, signed=True)[0] == 200)
    check(b'<Name>docs</Name>' in ask(NAME, signed=True)[2])
    return token, '/v1/AUTH_' + answer['token']['project']['id']


def test_hosts():
    """Each host name leads to its service, as on that service's own port"""
    for host in NAME, NAME.upper() + ':443', '127.0.0.1', 'console.' + NAME:
        check(ask(host)[::2] == ask(host, port=cloud.base + 11)[::2], host)
    for host, path in (('docs.sites.test', '/'), ('docs.' + NAME, '/index.html'), ('s3.test', '/docs/index.html'),
                       ('s3.test', '/api/index.html')):
        status, headers, body = ask(host, path)
        check((status, body) == (200, PAGE) and not is_sandboxed(headers), host)
    for host in 'docs.sites.test', 'docs.' + NAME, 's3.test':
        check(ask(host, '/api/identity/v3')[0] in (403, 404), host)
    check(ask(NAME, account + '/docs/index.html', headers={'X-Auth-Token': token})[2] == PAGE)
    check(ask(NAME, '/?utm_campaign=20%off')[::2] == ask(NAME)[::2])


def test_origin():
    """An object never runs at the dashboard's origin"""
    for host in NAME, 'console.' + NAME, 'other.test':
        path = '/index.html' if host.startswith('console') else '/docs/index.html'
        for signed in False, True:
            _, headers, body = ask(host, path, signed=signed)
            check(body != PAGE or is_sandboxed(headers), host)
    check(ask(NAME, '/docs/index.html')[2] == PAGE)
    check(is_sandboxed(ask(NAME, account + '/docs/index.html', headers={'X-Auth-Token': token})[1]))
    check(ask(NAME, '/docs/index.html', headers={'Sec-Fetch-Site': 'same-origin'})[0] == 404)
    check(ask(NAME, '/assets/index.html')[0] == 404)
    _, headers, body = ask(NAME, '/assets/index.html', signed=True)
    check(body == PAGE and headers.get_all('Cache-Control') == ['no-store'])


def test_plain():
    """The plain port serves websites, redirects browsers, and refuses credentials"""
    check(ask('docs.sites.test', port=HTTP)[::2] == (200, PAGE))
    status, headers, _ = ask(f'{NAME}:{HTTP}', '/docs/index.html?a=%20%off', port=HTTP)
    check((status, headers['Location']) == (307, f'https://{NAME}:{HTTPS}/docs/index.html?a=%20%off'))
    for options in ({'signed': True}, {'headers': {'X-Auth-Token': token}}, {'headers': {'X-Storage-Pass': 'x'}},
                    {'method': 'PUT', 'body': b'x'}, {'path': account + '/docs/index.html?temp_url_sig=1'}):
        status, _, body = ask(NAME, port=HTTP, **{'path': '/docs/index.html', **options})
        check(status == 403 and b'https://' in body, options)
    check(ask(NAME, '/.well-known/acme-challenge/../../openrc', port=HTTP)[0] == 307)


def test_accounting():
    """Requests count for their service, and a project has one rate on both ports"""
    until('the log has both', lambda: 'server=dashboard' in cloud.log() and 'server=object' in cloud.log())
    check(ask(NAME, '/api/compute/')[1]['X-Openstack-Request-Id'].startswith('req-'))
    check(ask(NAME, '/info')[1]['X-Trans-Id'].startswith('tx'))
    services = keystone('GET', '/services', token=token)[0]['services']
    limit = {'service_id': next(one['id'] for one in services if one['name'] == 'swift'), 'region_id': 'RegionOne',
             'resource_name': 'requests_per_second', 'default_limit': 5}
    keystone('POST', '/registered_limits', {'registered_limits': [limit]}, token)

    def burst(*ports):
        with ThreadPoolExecutor(60) as pool:
            return list(pool.map(lambda port: ask(NAME, account, 'HEAD', None, {'X-Auth-Token': token}, port)[0],
                                 ports * (60 // len(ports))))
    until('the limit is known', lambda: 503 in burst(HTTPS), 90)
    began = time.monotonic()
    passed = sum(status != 503 for status in burst(HTTPS, cloud.base + 1))
    check(passed <= 5 * (time.monotonic() - began + 1) + 1, passed)


def test_refusals():
    """Settings that cannot work are refused by name"""
    for words, complaint in ((['--https-port', HTTPS], 'https-port requires HTTPS'),
                             ([*certificate, '--https-port', HTTP, '--http-port', HTTP], 'must differ')):
        done = subprocess.run([PROGRAM, 'dev', '--data', cloud.dir + '/other', '--no-compute', '--port-base',
                               str(free_base()), *map(str, words)], capture_output=True, text=True, timeout=60)
        check(done.returncode != 0 and complaint in done.stderr, done)


report = Report()
cloud = Cloud('--no-compute', '--loops', '3', '--https-port', str(HTTPS), '--http-port', str(HTTP), '--s3-host', NAME,
              '--s3-website-host', '*.sites.test', '--public-url', 'object=https://s3.test', '--public-url',
              f'dashboard=https://console.{NAME}:443')
make_ca(cloud.dir, 'ca')
make_cert(cloud.dir, 'ca', 'server')
certificate = ['--tls-cert', cloud.dir + '/server.pem', '--tls-key', cloud.dir + '/server-key.pem']
cloud.process.args += certificate
with cloud:
    with report.test(publish.__doc__, essential=True):
        token, account = publish()
    run_each(report, [test_hosts, test_origin, test_plain, test_accounting, test_refusals])
report.exit()
