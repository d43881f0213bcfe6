#!/usr/bin/env tests/python
"""The website API and endpoint of S3. s3_guards_test.py tries every guard of a bucket at the endpoint."""
import json
import subprocess

from testkit.cloud import BROWSER_QUERIES, PROGRAM, Client, Cloud, Report, check
from testkit.s3_client import client, clients, fails, new_bucket

INDEX = {'IndexDocument': {'Suffix': 'index.html'}}
PAGES = {**INDEX, 'ErrorDocument': {'Key': 'error.html'}}


class Site:
    def __init__(self, configuration, *pages, name=None):
        self.bucket = name or new_bucket(s3)
        self.host = name or f'{self.bucket}.sites.test'
        self.configure(configuration)
        for key in pages:
            self.put(key)

    def configure(self, configuration):
        s3.put_bucket_website(Bucket=self.bucket, WebsiteConfiguration=configuration)
        stored = s3.get_bucket_website(Bucket=self.bucket)
        check({name: stored[name] for name in stored if name != 'ResponseMetadata'} == configuration)

    def put(self, key, acl='public-read', **more):
        return s3.put_object(Bucket=self.bucket, Key=key, Body=f'page {key}', ACL=acl, **more)

    def ask(self, path, method='GET', **headers):
        return http.raw(method, path, None, {'Host': self.host, **headers})

    def page(self, path, **headers):
        status, _, body = self.ask(path, **headers)
        return status, body.decode()

    def redirect(self, path, **headers):
        status, answer, body = self.ask(path, **headers)
        check(body == b'')
        return status, answer['location']


def test_pages():
    site = Site(INDEX, 'index.html', 'a b/index.html', 'file', '/index.html', '/evil.test/index.html')
    check(site.page('/') == (200, 'page index.html'))
    check(site.page('/a%20b/') == (200, 'page a b/index.html'))
    check(site.page('/file?acl&versionId=x&response-content-type=a/b') == (200, 'page file'))
    check(site.page('/file', Range='bytes=0-3') == (206, 'page'))
    check(site.page('/file', **{'If-None-Match': site.ask('/file')[1]['etag']}) == (304, ''))
    check(site.ask('/', 'HEAD')[1]['content-length'] == '15')
    check(site.redirect('/a%20b') == (302, '/a%20b/'))
    check(site.redirect('//evil.test') == (302, '/.//evil.test/'))
    for host in site.host.upper(), site.host + '.', site.host + ':80', f'{site.bucket}.s3-website.localhost':
        check(site.page('/', Host=host) == (200, 'page index.html'), host)
    s3.create_bucket(Bucket='www.own.test')
    check(Site(INDEX, 'index.html', name='www.own.test').page('/') == (200, 'page index.html'))
    for host in 'api.www.own.test', 'sites.test':
        check(site.ask('/info', Host=host)[1]['content-type'].startswith('application/json'), host)


def test_a_policy_for_pages_gives_404():
    site = Site({**PAGES, 'RoutingRules': [
        rule({'KeyPrefixEquals': 'open/app', 'HttpErrorCodeReturnedEquals': '404'}, ReplaceKeyWith='open/')]})
    s3.put_bucket_policy(Bucket=site.bucket, Policy=json.dumps({'Statement': [{
        'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject',
        'Resource': f'arn:aws:s3:::{site.bucket}/open/*'}]}))
    check([site.page(path)[0] for path in ('/open/missing', '/open/', '/closed')] == [404, 404, 403])
    check(site.redirect('/open/app/x') == (301, f'http://{site.host}/open/'))


def test_every_loop_sees_a_change_at_once():
    site, connections = Site(INDEX, 'index.html', 'other.html'), [Client(cloud.base) for _ in range(6)]
    for index in 'other.html', 'index.html':
        site.configure({'IndexDocument': {'Suffix': index}})
        pages = {c.raw('GET', '/', None, {'Host': site.host})[2] for c in connections}
        check(pages == {b'page ' + index.encode()})


def test_errors():
    site = Site(PAGES)
    site.put('private', 'private')
    site.put('closed/index.html', 'private')
    for path in '/private', '/missing', '/closed':
        status, text = site.page(path)
        check(status == 403 and '<li>Code: AccessDenied</li>' in text, path)
    s3.put_bucket_acl(Bucket=site.bucket, ACL='public-read')
    status, text = site.page('/%3Cscript%3E')
    check(status == 404 and '<li>Key: &lt;script&gt;</li>' in text)
    site.put('error.html', WebsiteRedirectLocation='/elsewhere')
    check(site.page('/missing', Range='bytes=0-1', **{'If-None-Match': '*'}) == (404, 'page error.html'))
    check(site.page('/private') == (403, 'page error.html'))
    check(site.page('/' + 'x' * 1023 + '/')[0] == 400)
    s3.delete_bucket_website(Bucket=site.bucket)
    fails('NoSuchWebsiteConfiguration', s3.get_bucket_website, Bucket=site.bucket)
    status, text = site.page('/error.html')
    check(status == 404 and 'NoSuchWebsiteConfiguration' in text)
    check('NoSuchBucket' in site.page('/', Host='nothing.sites.test')[1])


def rule(condition, **redirect):
    return {**({'Condition': condition} if condition else {}), 'Redirect': redirect}


def test_redirects():
    site = Site({**INDEX, 'RoutingRules': [
        rule({'KeyPrefixEquals': 'docs/'}, ReplaceKeyPrefixWith='manual/'),
        rule({'KeyPrefixEquals': 'old/'}, ReplaceKeyPrefixWith='', Protocol='https', HttpRedirectCode='307'),
        rule({'KeyPrefixEquals': 'gone'}, ReplaceKeyWith='gone page.html', HostName='other.test'),
        rule({'KeyPrefixEquals': 'app/', 'HttpErrorCodeReturnedEquals': '403'}, ReplaceKeyPrefixWith='#!/')]}, 'app/x')
    here = f'{site.host}:8080'
    check(site.redirect('/docs/a%3Fb%0D%0Ac?x=1', Host=here) == (301, f'http://{here}/manual/a%3Fb%0D%0Ac?x=1'))
    check(site.redirect('/old/a', Host=here) == (307, f'https://{site.host}/a'))
    check(site.redirect('/gone/a?x=1') == (301, 'http://other.test/gone%20page.html'))
    check(site.redirect('/app/y') == (301, f'http://{site.host}/#!/y'))
    check(site.page('/app/x') == (200, 'page app/x') and site.page('/y')[0] == 403)
    site.put('moved', WebsiteRedirectLocation='https://other.test/new')
    site.put('hidden', 'private', WebsiteRedirectLocation='/secret')
    check(site.redirect('/moved') == (301, 'https://other.test/new') and site.page('/hidden')[0] == 403)
    site.configure({'RedirectAllRequestsTo': {'HostName': 'other.test', 'Protocol': 'https'}})
    check(site.redirect('/a/b?c') == (301, 'https://other.test/a/b?c'))


def test_rules_for_failed_conditions():
    site = Site(PAGES, 'index.html', 'error.html')
    for code, headers in (412, {'If-Match': '"other"'}), (416, {'Range': 'bytes=99-'}):
        status, text = site.page('/', **headers)
        check(status == code and '<li>Code: ' in text)
        site.configure({**PAGES, 'RoutingRules': [rule({'HttpErrorCodeReturnedEquals': str(code)}, HostName='a.test')]})
        check(site.redirect('/', **headers) == (301, 'http://a.test/'))


def test_a_redirect_joins_two_queries():
    site = Site({**INDEX, 'RoutingRules': [rule(None, HostName='a.test', ReplaceKeyPrefixWith='find?page=')]})
    check(site.redirect('/a?x=1') == (301, 'http://a.test/find?page=a&x=1'))


def test_links_as_browsers_send_them():
    site = Site({**INDEX, 'RoutingRules': [rule({'KeyPrefixEquals': 'old/'}, ReplaceKeyPrefixWith='')]},
                'index.html', '100%', 'a|[b]^')
    signer = client(cloud, s3.keys['access'], s3.keys['secret'], signature_version='s3v4')
    signed = signer.generate_presigned_url('get_object', {'Bucket': site.bucket, 'Key': '100%',
                                                          'ResponseContentType': 'text/20%off'})
    signed = signed[signed.index(f'/{site.bucket}/'):]
    for query in BROWSER_QUERIES:
        check(site.page('/?' + query) == (200, 'page index.html'), query)
        check(http.raw('GET', f'/{site.bucket}/index.html?{query}')[::2] == (200, b'page index.html'), query)
        check(http.raw('GET', f'{signed}&{query}')[0] == 403, query)
    check(site.redirect('/old/?a=20%off%20') == (301, f'http://{site.host}/?a=20%off%20'))
    check(site.page('/a|[b]^') == (200, 'page a|[b]^') and site.page('/100%25') == (200, 'page 100%'))
    check(http.raw('GET', signed.replace('20%25off', '20%off'))[1]['content-type'] == 'text/20%off')
    for status, _, body in site.ask('/100%'), http.raw('GET', signed.replace('100%25', '100%')):
        check(status == 400 and b'InvalidURI' in body)
    check(site.page('/', Range='bytes = 0 - 3') == (200, 'page index.html'))


def test_a_site_serves_no_api():
    site = Site(INDEX)
    site.put('private', 'private')
    owner = cloud.client()
    check(site.page('/private', **{'X-Auth-Token': owner.token})[0] == 403)
    for path in '/info', '/auth/v1.0', owner.path:
        status, headers, _ = site.ask(path, **{'X-Auth-Token': owner.token})
        check(status == 403 and headers['content-type'].startswith('text/html'), path)
    for method in 'PUT', 'POST', 'DELETE':
        check(site.ask('/', method, **{'X-Amz-Target': 'TrentService.ListKeys'})[0] == 405, method)
    for other in (['--s3-host', 's3.a.test'], ['--swift-domain', 'a.test'], ['--public-url', 'https://cloud.a.test'],
                  ['--public-url', 'https://cloud.a.test.'], ['--public-url', 'dashboard=https://Dash.A.test.:8443']):
        done = subprocess.run([PROGRAM, 'dev', '--data', '/dev/null/data', '--s3-website-host', '*.a.test', *other],
                              capture_output=True, text=True)
        check(done.returncode == 2 and 'a domain of their own' in done.stderr, done)


def test_a_host_must_fit_a_bucket():
    for name in 'ab', 'x' * 59 + '.test':
        done = subprocess.run([PROGRAM, 'dev', '--data', '/dev/null/data', '--s3-website-host', name],
                              capture_output=True, text=True)
        check(done.returncode == 2 and '3 to 63 characters' in done.stderr, done)


def test_cors():
    site = Site(INDEX, 'index.html')
    s3.put_bucket_cors(Bucket=site.bucket, CORSConfiguration={
        'CORSRules': [{'AllowedMethods': ['GET'], 'AllowedOrigins': ['http://a.test']}]})
    for method in 'GET', 'OPTIONS':
        status, headers, _ = site.ask('/', method, Origin='http://a.test', **{'Access-Control-Request-Method': 'GET'})
        check((status, headers['access-control-allow-origin']) == (200, 'http://a.test'))


def test_bad_configurations_change_nothing():
    site = Site(INDEX)
    for code, configuration in (
            ('InvalidArgument', {'ErrorDocument': {'Key': 'a'}}),
            ('InvalidArgument', {'IndexDocument': {'Suffix': 'a/b'}}),
            ('InvalidArgument', {**INDEX, 'RedirectAllRequestsTo': {'HostName': 'a.test'}}),
            ('InvalidRequest', {'RedirectAllRequestsTo': {'HostName': 'https://a.test'}}),
            ('InvalidRequest', {'RedirectAllRequestsTo': {'HostName': 'a.test\r\nSet-Cookie: a'}}),
            *(('InvalidRequest', {**INDEX, 'RoutingRules': rules}) for rules in (
                [rule(None)], [rule(None, Protocol='ftp')], [rule(None, HttpRedirectCode='300')],
                [rule(None, ReplaceKeyWith='a', ReplaceKeyPrefixWith='b')], [rule(None, Protocol='http')] * 51,
                [rule({'HttpErrorCodeReturnedEquals': '200'}, Protocol='http')]))):
        fails(code, s3.put_bucket_website, Bucket=site.bucket, WebsiteConfiguration=configuration)
    large = {**INDEX, 'RoutingRules': [rule(None, ReplaceKeyWith='x' * 1000)] * 50}
    check('32768 bytes' in str(fails(400, s3.put_bucket_website, Bucket=site.bucket, WebsiteConfiguration=large)))
    check(s3.get_bucket_website(Bucket=site.bucket)['IndexDocument'] == INDEX['IndexDocument'])
    fails('AccessDenied', stranger.put_bucket_website, Bucket=site.bucket, WebsiteConfiguration=PAGES)
    owner = cloud.client()
    check(owner.raw('PUT', owner.path + '/of-swift', b'', {'X-Auth-Token': owner.token})[0] == 201)
    fails('InvalidRequest', s3.put_bucket_website, Bucket='of-swift', WebsiteConfiguration=INDEX)


report = Report()
with Cloud('--no-compute', '--s3-website-host', '*.sites.test', '--s3-website-host', 'www.own.test') as cloud:
    s3, stranger, _ = clients(cloud)
    http = Client(cloud.base)
    for test in (test_pages, test_errors, test_redirects, test_a_site_serves_no_api, test_cors,
                 test_a_policy_for_pages_gives_404, test_every_loop_sees_a_change_at_once,
                 test_rules_for_failed_conditions, test_a_redirect_joins_two_queries, test_a_host_must_fit_a_bucket,
                 test_links_as_browsers_send_them, test_bad_configurations_change_nothing):
        with report.test('s3_website__' + test.__name__[len('test_'):]):
            test()
report.exit()
