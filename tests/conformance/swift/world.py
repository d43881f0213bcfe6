"""The two servers, the personas, and what a round has learned about its objects."""
import base64
import http.client
import json
import random
import socket
import urllib.parse

from exchange import OURS, SWIFT, Request, answer_of, pick, quote
from testkit.keystone import password_auth
from workload import GUESTS

PASSWORD = 'persona-password'


class Server:
    """Sends each request to any one of its proxies."""

    def __init__(self, side, ports):
        self.side, self.rng = side, random.Random(0)
        self.connections = [http.client.HTTPConnection('127.0.0.1', port, timeout=120) for port in ports]

    def close(self):
        for connection in self.connections:
            connection.close()

    def send(self, request, credentials, first_proxy=False):
        headers = {name: pick(value, self.side).encode() for name, value in (request.headers | credentials).items()}
        target, body = request.path(self.side), request.body
        if request.remapped:
            _, _, account, container, name = (target + '//').split('/', 4)
            headers['Host'] = f'{container}.{account.replace("_", "-").lower()}.swift.test'.lstrip('.')
            target = '/' + name[:-2]
        query = urllib.parse.urlencode({name: pick(value, self.side) for name, value in request.query.items()})
        if 'Transfer-Encoding' in headers:
            body = (b'%x\r\n%s\r\n' % (len(body), body) if body else b'') + b'0\r\n\r\n'
        connection = self.connections[0] if first_proxy else self.rng.choice(self.connections)
        target = quote(target) + ('?' + query if query else '')
        return answer_of(request, *self.call(connection, request.method, target, body, headers))

    def call(self, connection, method, target, body, headers):
        if connection.sock is None:
            connection.connect()
            connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.request(method, target, body, headers)
        answer = connection.getresponse()
        try:
            data, cut = answer.read(), False
        except (http.client.IncompleteRead, ConnectionResetError):
            data, cut = b'', True
        # Swift may close a connection after an error without saying so.
        if cut or (self.side == SWIFT and (answer.status >= 300 or b'Errors' in data)):
            connection.close()
        return answer.status, answer.getheaders(), data, cut


class Keystone:
    def __init__(self, port, admin_token):
        self.port, self.admin_token = port, admin_token
        self.roles = {role['name']: role['id'] for role in self.call('GET', '/roles')[0]['roles']}

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection('127.0.0.1', self.port, timeout=120)
        connection.request(method, '/v3' + path, body and json.dumps(body),
                           {'Content-Type': 'application/json', 'X-Auth-Token': self.admin_token})
        answer = connection.getresponse()
        data = answer.read()
        connection.close()
        assert answer.status < 300, (method, path, answer.status, data)
        return data and json.loads(data), answer.getheader('X-Subject-Token')

    def create(self, kind, **fields):
        return self.call('POST', f'/{kind}s', {kind: fields})[0][kind]['id']

    def user(self, name):
        """(ID, unscoped token)"""
        user = self.create('user', name=name, password=PASSWORD)
        return user, self.call('POST', '/auth/tokens', password_auth({'id': user}, PASSWORD))[1]

    def new_project(self, name, user, role='member'):
        """(ID, the user's token for it)"""
        project = self.create('project', name=name)
        if role not in self.roles:
            self.roles[role] = self.create('role', name=role)
        self.call('PUT', f'/projects/{project}/users/{user[0]}/roles/{self.roles[role]}')
        auth = {'identity': {'methods': ['token'], 'token': {'id': user[1]}}, 'scope': {'project': {'id': project}}}
        return project, self.call('POST', '/auth/tokens', {'auth': auth})[1]


def tempauth_token(*groups):
    return 'AUTH_tk' + base64.urlsafe_b64encode(','.join(groups).encode()).decode()


class Personas:
    """Those whose projects last from round to round."""

    def __init__(self, keystone):
        self.keystone, self.tokens = keystone, {}
        self.owner, self.stranger = keystone.user('owner'), keystone.user('stranger')
        for name, role, group in [(guest, 'member', 'guest') for guest in GUESTS] + [
                ('reseller', 'ResellerAdmin', '.reseller_admin'), ('glance', 'service', 'service')]:
            token = keystone.new_project(name, keystone.user(name), role)[1]
            self.tokens[name] = token, tempauth_token(name, f'{name}:{name}', group)

    def member(self, user, project_name):
        project, token = self.keystone.new_project(project_name, user)
        return project, (token, tempauth_token(project, f'{project}:member', f'AUTH_{project}', f'SERVICE_{project}'))


class World:
    """One round: new accounts, with the same names on both servers."""

    def __init__(self, seed, servers, personas):
        self.servers, self.one_proxy = servers, len(servers[OURS].connections) == 1
        own, owner = personas.member(personas.owner, f'own-{seed}')
        other, stranger = personas.member(personas.stranger, f'other-{seed}')
        self.accounts = [f'AUTH_{own}', f'AUTH_{other}', f'SERVICE_{own}']
        tokens = personas.tokens | {'owner': owner, 'stranger': stranger, 'invalid': 'nonsense'}
        self.credentials = {name: {'X-Auth-Token': token} for name, token in tokens.items()}
        self.credentials |= {'anonymous': {}, 'service': {'X-Auth-Token': owner, 'X-Service-Token': tokens['glance']}}
        self.objects = {}      # (account, container, name): ETag, if it is known.
        self.manifests = {}    # The same for static large objects: the pair of their manifests' ETags.
        self.versions = {}     # The same: pairs of version IDs.
        self.archived = {}     # Account: pairs of names in its archive container.
        self.manifest_hashes = set(), set()   # The ETags of ?multipart-manifest=get, by server.
        self.had_versions = self.had_static_link = self.copied_slo = False
        self.containers = {}   # (account, container): Ringstack's headers.

    @property
    def had_manifest(self):
        return bool(self.manifest_hashes[SWIFT])

    def owner_of(self, account):
        return ('owner', 'stranger', 'service')[self.accounts.index(account)]

    @staticmethod
    def grantee(persona):
        return f'{persona}:{persona}'

    def send(self, request):
        return [server.send(request, self.credentials[request.persona]) for server in self.servers]

    def look(self, place, side=OURS, method='HEAD', **query):
        """An answer to the reseller, outside the comparison. It leaves the other proxies' caches as they are."""
        request = Request('look', method, *place, query={name.replace('_', '-'): v for name, v in query.items()})
        return self.servers[side].send(request, self.credentials['reseller'], first_proxy=True)

    def settings(self, place):
        """The headers of its container; empty if that is missing."""
        if place[:2] not in self.containers:
            answer = self.look((place[0], place[1].rstrip('/')))
            self.containers[place[:2]] = answer.headers if answer.status == 204 else {}
        return self.containers[place[:2]]

    def learn(self, request, ours, swift):
        """Before the answers are made comparable."""
        place, done = request.written, ours.outcome < 300 and swift.outcome < 300
        self.had_versions |= request.headers.get('X-Versions-Enabled') == 'true'
        self.had_static_link |= done and 'X-Symlink-Target-Etag' in request.headers
        if done and request.kind in ('form', 'extract'):
            self.objects.update(dict.fromkeys(request.named, ''))
        if done and place and request.method != 'POST' and 'version-id' not in request.query:
            self.manifests.pop(place, None)
            self.objects.pop(place, None)
            if request.method != 'DELETE':
                self.objects[place] = ours.headers.get('etag', '').strip('"')
        if request.method != 'GET' and not request.name or request.kind in ('bulk delete', 'extract'):
            self.containers.clear()
        copied = request.kind == 'copy' and 'multipart-manifest' in request.query
        if done and (request.kind == 'slo' or copied and 'x-static-large-object' in self.look(place).headers):
            self.manifests[place] = tuple(self.look(place, side, multipart_manifest='get').headers.get('etag', '')
                                          .strip('"') for side in (OURS, SWIFT))
            for side in OURS, SWIFT:
                self.manifest_hashes[side].add(self.manifests[place][side])
        version = tuple(answer.headers.get('x-object-version-id', 'null') for answer in (ours, swift))
        if place and 'null' not in version and version not in self.versions.get(place, ()):
            self.versions.setdefault(place, []).append(version)
        if request.kind == 'list archive' and ours.status == swift.status == 200:
            self.archived[request.account] = [(a['name'], b['name']) for a, b in zip(ours.body, swift.body)]
