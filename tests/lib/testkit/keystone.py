"""Logs in to Keystone. The clients of the other services are Sessions."""
import contextlib
import http.client
import json
import os
import urllib.request

from testkit.cloud import PASSWORD, check

DOMAIN = {'id': 'default'}


def request(url, method='GET', body=None, token='', headers=(), **options):
    """Sends JSON, through no proxy. A status of 400 or more raises HTTPError."""
    headers = {'Content-Type': 'application/json', **({'X-Auth-Token': token} if token else {}), **dict(headers)}
    data = None if body is None else json.dumps(body).encode()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return opener.open(urllib.request.Request(url, data, headers, method=method), **options)


def host_of(cloud):
    return getattr(cloud, 'public_address', '127.0.0.1')


def keystone(cloud, method, path, body=None, token=None, **options):
    """(JSON, token of the answer) of a Keystone call."""
    with request(f'http://{host_of(cloud)}:{cloud.base}/v3{path}', method, body, token, **options) as answer:
        return json.loads(answer.read() or 'null'), answer.headers['X-Subject-Token']


def password_auth(user, password, scope=None):
    """The body of a login. 'user' and 'scope' are as in the API, or name a user and a project of the default domain."""
    if isinstance(user, str):
        user = {'name': user, 'domain': DOMAIN}
    if isinstance(scope, str) and scope != 'unscoped':
        scope = {'project': {'name': scope, 'domain': DOMAIN}}
    identity = {'methods': ['password'], 'password': {'user': {**user, 'password': password}}}
    return {'auth': {'identity': identity, **({'scope': scope} if scope else {})}}


def dynamic_credentials(cloud, rounds, measure):
    """The calls with which Tempest makes and removes a tenant, over one connection, each within measure(name)."""
    token = keystone(cloud, 'POST', '/auth/tokens', password_auth('admin', PASSWORD, 'admin'))[1]
    headers = {'Content-Type': 'application/json', 'X-Auth-Token': token}

    def call(name, method, path, want, body=None):
        with measure(name):
            connection.request(method, '/v3' + path, body and json.dumps(body), headers)
            answer = connection.getresponse()
            data = answer.read()
        check(answer.status == want, '%s: %d %s' % (path, answer.status, data[:200]))
        return json.loads(data or 'null')

    with contextlib.closing(http.client.HTTPConnection('127.0.0.1', cloud.base, timeout=60)) as connection:
        for i in range(rounds):
            call('domains', 'GET', '/domains?name=Default', 200)
            project = call('project', 'POST', '/projects', 201, {'project': {'name': 'p%d' % i}})['project']['id']
            user = call('user', 'POST', '/users', 201, {'user': {'name': 'u%d' % i}})['user']['id']
            member = next(r['id'] for r in call('roles', 'GET', '/roles', 200)['roles'] if r['name'] == 'member')
            call('grant', 'PUT', '/projects/%s/users/%s/roles/%s' % (project, user, member), 204)
            call('delete user', 'DELETE', '/users/' + user, 204)
            call('delete project', 'DELETE', '/projects/' + project, 204)


def add_demo(cloud, password=PASSWORD):
    """Gives a cluster the user and project demo of `ringstack dev`. 'password' is the admin's."""
    token, secret = Session(cloud, password=password).token, 'password-of-demo'
    project = keystone(cloud, 'POST', '/projects', {'project': {'name': 'demo'}}, token)[0]['project']['id']
    user = keystone(cloud, 'POST', '/users', {'user': {'name': 'demo', 'password': secret}}, token)[0]['user']['id']
    member = keystone(cloud, 'GET', '/roles?name=member', token=token)[0]['roles'][0]['id']
    keystone(cloud, 'PUT', f'/projects/{project}/users/{user}/roles/{member}', token=token)
    with open(os.path.join(cloud.data, 'openrc-demo'), 'w') as f:
        f.write(f'export OS_PASSWORD={secret}\n')


def demo_password(cloud):
    with open(os.path.join(cloud.data, 'openrc-demo')) as f:
        return next(line.split('=', 1)[1].strip().strip('"\'') for line in f if 'OS_PASSWORD=' in line)


class Session:
    """A user who is logged in to a project, by default the one of the same name. 'cloud' has a port base."""

    def __init__(self, cloud, user='admin', password=PASSWORD, project=None, **options):
        self.cloud = cloud
        body = password_auth(user, password, project or user)
        answer, self.token = keystone(cloud, 'POST', '/auth/tokens', body, **options)
        token = answer['token']
        self.project, self.user, self.catalog = token['project']['id'], token['user']['id'], token['catalog']

    def ok(self, status, method, path, *args, **options):
        """The body of a subclass's call(), which must have this status."""
        got, answer = self.call(method, path, *args, **options)
        check(got == status, '%s %s: %s instead of %s: %s' % (method, path, got, status, answer))
        return answer
