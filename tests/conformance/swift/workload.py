"""Seeded random requests over all features and personas.

A round has three accounts and a handful of names, so that features meet on the same objects. Each round turns on a
random subset of the features, so that long sequences without any one of them are tried too."""
import base64
import hashlib
import hmac
import io
import json
import random
import tarfile
import time

from exchange import Request, quote

NAMES = ('a', 'b', 'seg/1', 'seg/2', 'dir/', 'dir/index.html', 'dir/x/y z.txt', 'é+%', 'index.html', '404e.html')
BODIES = (b'', b'1', b'one two', b'0123456789' * 30, b'large' * 4000)
TYPES = ('text/a', 'image/png; x=1', 'application/directory', 'text/dir')
CONTAINERS = ('x', 'y', 'z z')
ARCHIVE = 'old'
ORIGINS = ('http://a.test', 'http://b.test')
FAR_FUTURE = 4000000000
DATES = ('Mon, 01 Jan 2001 00:00:00 GMT', 'Fri, 01 Jan 2094 00:00:00 GMT', 'soon')
GUESTS = ('reader', 'writer', 'auditor', 'editor', 'deputy')
FEATURES = ('symlink', 'slo', 'dlo', 'versioning', 'archive', 'acl', 'account_acl', 'cors', 'web', 'tempurl',
            'form', 'bulk', 'quota', 'expiry', 'etags', 'accounts', 'remap', 'faulty')
ACTIONS = []


def action(weight, feature=None):
    def register(method):
        ACTIONS.append((weight, feature, method))
        return method
    return register


def md5(data):
    return hashlib.md5(data).hexdigest()


class Workload:
    def __init__(self, seed, world):
        self.rng, self.world, self.faults = random.Random(seed), world, 0
        self.features = {feature for feature in FEATURES if self.rng.random() < 0.5}
        self.actions = [(weight, method) for weight, feature, method in ACTIONS if feature in {None, *self.features}]
        # With object versioning, Swift guesses content types from its own names for the versions.
        self.dot = '-' if 'versioning' in self.features else '.'
        self.names = [name.replace('.', self.dot) for name in self.rng.sample(NAMES, self.rng.randint(3, 6))]
        self.containers = CONTAINERS[:self.rng.randint(1, 3)]
        self.accounts = world.accounts if 'accounts' in self.features else world.accounts[:1]

    def one_of(self, *choices):
        return self.rng.choice(choices)

    def maybe(self, percent, feature=None):
        return feature in {None, *self.features} and self.rng.random() * 100 < percent

    def fault(self, percent):
        chosen = self.maybe(percent, 'faulty')
        self.faults += chosen
        return chosen

    def some(self, percent):
        return lambda items: {name: value for name, value in items.items() if self.maybe(percent)}

    def account(self):
        return self.accounts[0] if self.maybe(70) else self.one_of(*self.accounts)

    def container(self):
        return 'none' if self.maybe(2) else self.one_of(*self.containers)

    def place(self, account=None):
        return account or self.account(), self.container(), self.one_of(*self.names)

    def existing(self, account=None):
        """Mostly an object that was written."""
        known = [place for place in self.world.objects if account in (None, place[0])]
        return self.one_of(*known) if known and self.maybe(85) else self.place(account)

    def etag(self, place):
        return self.world.objects.get(place, '') if self.maybe(75) and self.world.objects.get(place) else md5(b'other')

    def set_up(self):
        for account in self.accounts:
            owner = self.world.owner_of(account)
            headers = {'X-Account-Meta-Temp-URL-Key': 'account'} if self.features & {'tempurl', 'form'} else {}
            if self.maybe(30, 'etags'):
                headers['X-Account-Rfc-Compliant-Etags'] = 'true'
            if 'account_acl' in self.features:
                headers['X-Account-Access-Control'] = self.account_acl(100)
            yield Request('set up', 'POST', account, headers=headers, persona=owner)
            for container in self.containers + ((ARCHIVE,) if 'archive' in self.features else ()):
                headers = {}
                for settings in (self.acl, self.cors, self.web, self.keys) if container != ARCHIVE else ():
                    headers.update(settings())
                if container != ARCHIVE and self.maybe(50, 'versioning'):
                    if self.maybe(50):   # Null versions.
                        yield Request('set up', 'PUT', account, container, persona=owner)
                        for place in ((account, container, name) for name in self.names[:2]):
                            yield Request('put', 'PUT', *place, body=b'null', persona=owner, written=place)
                    headers['X-Versions-Enabled'] = 'true'
                elif container == self.containers[0] and 'archive' in self.features:
                    headers[self.one_of('X-Versions-Location', 'X-History-Location')] = ARCHIVE
                yield Request('set up', 'PUT', account, container, headers=headers, persona=owner)

    def __next__(self):
        self.faults = 0
        request = self.rng.choices([method for _, method in self.actions], [w for w, _ in self.actions])[0](self)
        request.persona = request.persona or self.persona(request.account)
        request.faults += self.faults
        if self.maybe(15, 'cors'):
            request.headers.setdefault('Origin', self.one_of(*ORIGINS))
        if self.maybe(15, 'acl'):
            request.headers['Referer'] = self.one_of('http://www.a.test/page', 'http://bad.a.test/')
        request.remapped = self.maybe(15, 'remap') and ' ' not in request.container and 'form' not in request.kind
        return request

    def persona(self, account):
        others = ['stranger', 'anonymous', 'invalid', 'reseller', 'owner', 'service']
        others += ['reader', 'writer', 'anonymous'] * 2 * ('acl' in self.features)
        others += ['auditor', 'editor', 'deputy'] * 2 * ('account_acl' in self.features)
        return self.world.owner_of(account) if self.maybe(65) else self.one_of(*others)

    # Settings.

    def acl(self):
        who = self.world.grantee
        read = self.one_of(who('reader'), f'{who("reader")}, {who("writer")}', '.r:*', '.r:*,.rlistings', '',
                           '.r:*,.rlistings', '.referrer:.a.test, .r:-bad.a.test, .rlistings')
        return {'X-Container-Read': read, 'X-Container-Write': self.one_of(who('writer'), who('writer'), '')} if (
            self.features & {'acl', 'web'}) else {}

    def cors(self):
        settings = {'Allow-Origin': self.one_of('*', ORIGINS[0], ' '.join(ORIGINS), ''), 'Max-Age': '60',
                    'Expose-Headers': self.one_of('Content-Length X-Other', '')}
        return self.settings('cors', 'Access-Control-', settings)

    def web(self):
        settings = {'Index': self.one_of(f'index{self.dot}html', ''),
                    'Listings': self.one_of('true', 'true', 'false', ''),
                    'Error': self.one_of(f'e{self.dot}html', ''), 'Listings-CSS': self.one_of('a b.css', '/s.css', ''),
                    'Listings-Label': self.one_of('<site>', ''), 'Directory-Type': self.one_of('text/dir', '')}
        return self.settings('web', 'Web-', settings)

    def keys(self):
        feature = 'form' if 'form' in self.features else 'tempurl'
        return self.settings(feature, 'Temp-URL-', {'Key': 'container', 'Key-2': self.one_of('second', '')})

    def settings(self, feature, prefix, settings):
        return {f'X-Container-Meta-{prefix}{name}': value for name, value in settings.items()
                if self.maybe(80, feature)}

    def account_acl(self, percent):
        levels = {'read-only': 'auditor', 'read-write': 'editor', 'admin': 'deputy'}
        return json.dumps({level: [self.world.grantee(who)] for level, who in levels.items() if self.maybe(percent)})

    def metadata(self, kind):
        prefix = f'X-{kind}-Meta-'
        headers = self.some(35)({prefix + 'Colour': self.one_of('red', 'grün'), prefix + 'Public-A': '1'})
        if kind != 'Object':
            headers.update(self.some(15)({prefix + 'Colour': '', f'X-Remove-{kind}-Meta-Public-A': 'x'}))
        if self.fault(4):
            headers.update(self.one_of({prefix: 'x'}, {prefix + 'n' * 129: 'x'}, {prefix + 'Long': 'v' * 257},
                                       {f'{prefix}{i}': 'v' for i in range(91)},
                                       {f'{prefix}{i}': 'v' * 250 for i in range(17)}))
        return headers

    def object_headers(self):
        headers = self.metadata('Object') | self.some(6)({
            'Content-Encoding': 'gzip', 'Content-Disposition': 'inline; filename=a', 'Cache-Control': 'no-cache',
            'Content-Language': 'de', 'Expires': DATES[1], 'X-Robots-Tag': 'none'})
        if self.maybe(50):
            headers['Content-Type'] = self.one_of(*TYPES)
        if self.maybe(25, 'expiry'):
            headers['X-Delete-At'] = str(FAR_FUTURE + self.one_of(0, 1))
        elif self.maybe(5, 'expiry'):
            headers['X-Delete-After'] = '99999999999'
        if self.fault(4):
            headers[self.one_of('X-Delete-At', 'X-Delete-After')] = self.one_of('-1', '0', 'soon', '1.5')
        return headers

    # Accounts and containers.

    def listing(self, names):
        query = self.some(20)({
            'prefix': self.one_of('dir/', 'se', 'dir', 'z'), 'delimiter': self.one_of('/', '/', 'e', 'r/', ' '),
            'marker': self.one_of(*names, 'dir/'), 'end_marker': self.one_of(*names), 'reverse': self.one_of('on', '0'),
            'limit': self.one_of('1', '2', '0', '3', 'x')})
        if self.fault(2):
            query['limit'] = '10001'
        headers = {}
        if self.maybe(70):
            query['format'] = self.one_of('json', 'json', 'JSON', 'xml', 'plain', 'other')
        elif self.maybe(60):
            headers['Accept'] = self.one_of('application/json', 'text/xml', 'application/xml;q=0.5,text/plain;q=0.1',
                                            '*/*', 'application/*')
        elif self.fault(30):
            headers['Accept'] = self.one_of('image/png', 'nonsense')
        return query, headers

    @action(2)
    def read_account(self):
        query, headers = self.listing(CONTAINERS)
        return Request('read account', self.one_of('GET', 'GET', 'HEAD'), self.account(), '', '', query, headers)

    @action(1)
    def post_account(self):
        headers = self.metadata('Account')
        if self.maybe(40, 'account_acl'):
            headers['X-Account-Access-Control'] = self.account_acl(70)
        elif self.fault(20):
            headers['X-Account-Access-Control'] = self.one_of('[', '{"owner":[]}', '{"admin":"a"}', '{"admin":[1]}')
        if self.maybe(50, 'etags') and self.world.one_proxy:
            headers['X-Account-Rfc-Compliant-Etags'] = self.one_of('yes', 'no', '')
        if self.maybe(30, 'quota'):
            headers['X-Account-Meta-Quota-Bytes'] = self.one_of('1000000000', '', 'many')
        return Request('post account', 'POST', self.account(), headers=headers)

    @action(8)
    def read_container(self):
        query, headers = self.listing(self.names)
        if self.maybe(8) and not {'prefix', 'delimiter', 'reverse'} & set(query):
            query['path'] = self.one_of('', '/', 'dir', 'dir/', 'dir//', 'seg')
        method = self.one_of('GET', 'GET', 'GET', 'HEAD')
        return Request('read container', method, self.account(), self.container(), '', query, headers)

    @action(4)
    def change_container(self):
        headers = self.metadata('Container') | self.one_of(self.acl, self.cors, self.web, self.keys, dict)()
        if self.maybe(25, 'quota'):
            headers[self.one_of('X-Container-Meta-Quota-Bytes', 'X-Container-Meta-Quota-Count')] = self.one_of(
                '3', '5', '25000', '', '', 'many')
        if self.maybe(25, 'etags'):
            headers[self.one_of('X-', 'X-', 'X-Remove-') + 'Container-Rfc-Compliant-Etags'] = self.one_of('on', 'off')
        if self.maybe(10, 'acl'):
            headers = {self.one_of('X-Remove-Container-Read', 'X-Remove-Container-Write'): 'x'}
        if self.fault(10):
            headers = self.one_of({'X-Container-Write': '.r:*'}, {'X-Container-Read': '.r:'},
                                  {'X-Container-Read': '.x:y'}, {'X-Versions-Location': 'a/b'},
                                  {'X-Versions-Location': 'a', 'X-History-Location': 'b'})
        method = self.one_of('POST', 'POST', 'PUT')
        if method == 'PUT' and self.maybe(10):
            headers['X-Storage-Policy'] = self.one_of('replicated-3', 'unknown')
        return Request('change container', method, self.account(), self.one_of(*self.containers), headers=headers)

    @action(0.5)
    def delete_container(self):
        return Request('delete container', 'DELETE', self.account(), self.container())

    @action(1, 'faulty')
    def odd_request(self):
        account, container, name = self.place()
        method, container, name = self.one_of(
            ('PATCH', container, name), ('PUT', '', ''), ('DELETE', '', ''), ('COPY', container, ''),
            ('PUT', 'c' * 257, ''), ('PUT', container, 'o' * 1025), ('GET', container, 'o' * 1025),
            ('COPY', container, name), ('GET', container, 'a\0b'))
        return Request('odd request', method, account, container, name, body=b'', faults=1)

    @action(2, 'cors')
    def preflight(self):
        place = self.place()[:self.one_of(1, 2, 3, 3)]
        headers = self.some(85)({'Origin': self.one_of(*ORIGINS), 'Access-Control-Request-Headers': 'x-a, x-b',
                                 'Access-Control-Request-Method': self.one_of('GET', 'PUT', 'DELETE', 'PATCH')})
        return Request('preflight', 'OPTIONS', *place, headers=headers, persona='anonymous')

    # Objects.

    def write(self, kind, headers, body=b'', query=None):
        place = self.place()
        return Request(kind, 'PUT', *place, query or {}, self.object_headers() | headers, body, written=place)

    @action(16)
    def put(self):
        body = self.one_of(*BODIES)
        headers = self.some(6)({'Etag': self.one_of(md5(body), f'"{md5(body)}"', md5(b'other')), 'If-None-Match': '*',
                                'X-Detect-Content-Type': 'on', 'Transfer-Encoding': 'chunked'})
        if self.fault(2):
            headers['If-None-Match'] = md5(body)
        if self.fault(1):
            headers['X-Static-Large-Object'] = 'True'
        return self.write('put', headers, body)

    def conditions(self, place):
        if self.maybe(75):
            return {}
        tag = self.etag(place)
        choices = ({'If-Match': tag}, {'If-Match': '*'}, {'If-None-Match': f'"x", "{tag}"'}, {'If-None-Match': '*'},
                   {'If-Modified-Since': self.one_of(*DATES)}, {'If-Unmodified-Since': self.one_of(*DATES)})
        return self.one_of(*choices) | (self.one_of(*choices) if self.maybe(50) else {})

    @action(20)
    def get(self):
        place = self.existing()
        headers, query = self.conditions(place) | self.some(5)({'X-Newest': 'true'}), {}
        if self.maybe(15, 'symlink'):
            query['symlink'] = 'get'
        if self.maybe(15, 'slo') or self.maybe(8, 'dlo'):
            query = {'multipart-manifest': 'get', **self.some(40)({'format': 'raw'})}
        elif self.maybe(25):
            headers['Range'] = 'bytes=' + self.one_of('0-0', '1-', '-3', '2-400', '0-1,4-5', '90000-', '5-2', '-0')
        return Request('get', self.one_of('GET', 'GET', 'HEAD'), *place, query, headers, source=place)

    @action(4)
    def post(self):
        place, headers = self.existing(), self.object_headers()
        if self.fault(3):
            headers['X-Symlink-Target'] = 'x/a'
        return Request('post', 'POST', *place, headers=headers, written=place)

    @action(5)
    def delete(self):
        place, headers = self.existing(), {}
        if self.maybe(20, 'expiry'):
            headers['X-If-Delete-At'] = 'soon' if self.fault(30) else str(FAR_FUTURE)
        return Request('delete', 'DELETE', *place, headers=headers, written=place)

    @action(6)
    def copy(self):
        source, query = self.existing(), {}
        target = self.place(source[0] if self.maybe(75) else None)
        headers = self.object_headers() | self.some(8)({'X-Fresh-Metadata': 'true', 'X-Detect-Content-Type': 'true',
                                                        'If-Unmodified-Since': self.one_of(*DATES)})
        if self.maybe(20, 'symlink'):
            query['symlink'] = 'get'
        elif self.maybe(20, 'slo') or self.maybe(10, 'dlo'):
            query['multipart-manifest'] = 'get'
        elif self.maybe(10):
            headers['Range'] = self.one_of('bytes=1-3', 'bytes=90000-')
        if self.world.versions.get(source) and self.maybe(30):
            query['version-id'] = self.one_of(*self.world.versions[source])
        method, here, there, names = self.one_of(('COPY', source, target, ('Destination', 'Destination-Account')),
                                                 ('PUT', target, source, ('X-Copy-From', 'X-Copy-From-Account')))
        headers[names[0]] = 'x' if self.fault(3) else self.one_of('', '/') + quote('/'.join(there[1:]))
        if here[0] != there[0] or self.maybe(10):
            headers[names[1]] = there[0]
        return Request('copy', method, *here, query, headers, b'', source=source, written=target)

    @action(7, 'symlink')
    def symlink(self):
        request = self.write('symlink', {})
        request.source = target = self.existing(request.account if self.maybe(75) else None)
        self.faults += target == request.written
        request.headers['X-Symlink-Target'] = quote('/'.join(target[1:]))
        if target[0] != request.account:
            request.headers['X-Symlink-Target-Account'] = target[0]
        if self.maybe(40):
            manifest = self.maybe(70) and self.world.manifests.get(target)
            request.headers['X-Symlink-Target-Etag'] = manifest or self.etag(target)
        if self.fault(8):
            request.headers.update(self.one_of({'X-Symlink-Target': 'x'}, {'X-Symlink-Target': '/x/a'},
                                               {'X-Symlink-Target-Account': 'a/b'}, {'X-Symlink-Target-Etag': 'a;b'}))
        elif self.fault(3):
            request.body = b'body'
        return request

    # Large objects.

    def accept(self):
        return self.some(60)({'Accept': self.one_of('application/json', 'application/xml', 'text/xml', 'text/plain')})

    @action(3, 'dlo')
    def dlo(self):
        where = quote(f'{self.container()}/{self.one_of("seg/", "seg/", "dir", "a", "nothing")}')
        return self.write('dlo', {'X-Object-Manifest': 'x' if self.fault(5) else where})

    def segment(self, place):
        segment = {'path': self.one_of('/', '/', '') + '/'.join(place[1:])}
        segment.update(self.some(12)({'etag': self.etag(place), 'size_bytes': self.one_of(None, 7, 300, '1'),
                                      'range': self.one_of('0-0', '1-', '-2', '0-99999', '400-')}))
        if self.fault(4):
            return self.one_of(1, {'path': 'x'}, {'path': 1}, segment | {'more': 1}, segment | {'range': '3-2'},
                               segment | {'range': '0-1,2-3'}, segment | {'size_bytes': 'x'}, segment | {'etag': 1},
                               {'data': '!'}, {'data': ''})
        return segment

    @action(7, 'slo')
    def slo(self):
        request = self.write('slo', self.accept(), query={'multipart-manifest': 'put'})
        request.named = [self.existing(request.account) for _ in range(self.one_of(0, 1, 1, 1, 2, 2, 2, 3))]
        self.faults += request.written in request.named
        segments = [self.segment(place) for place in request.named]
        if segments and self.maybe(25):
            segments.insert(self.rng.randrange(len(segments) + 1), {'data': base64.b64encode(b'inline').decode()})
        request.body = self.one_of(b'[', b'{}', b'[{"data": "QQ=="}]') if self.fault(4) else (
            json.dumps(segments).encode())
        request.query.update(self.some(20)({'heartbeat': 'on'}))
        request.headers.update(self.some(3)({'Etag': md5(b'other')}))
        return request

    @action(1.5, 'slo')
    def delete_slo(self):
        place = self.one_of(*self.world.manifests) if self.world.manifests and self.maybe(70) else self.existing()
        query = {'multipart-manifest': 'delete', **self.some(10)({'async': 'yes'})}
        return Request('delete slo', 'DELETE', *place, query, self.accept(), source=place, written=place)

    # Versions.

    @action(1, 'versioning')
    def switch_versioning(self):
        headers = {'X-Versions-Enabled': self.one_of('true', 'true', 'false')}
        return Request('switch versioning', 'POST', self.account(), self.container(), headers=headers)

    @action(3, 'versioning')
    def list_versions(self):
        account, container, name = self.existing()
        query = {'versions': ''} | self.some(20)({
            'prefix': self.one_of('dir', 'seg/'), 'delimiter': '/', 'limit': self.one_of('1', '3'),
            'format': self.one_of('json', 'xml')})
        versions = self.world.versions.get((account, container, name))
        if versions and self.maybe(25):
            query = {'versions': '', 'marker': name, 'version_marker': self.one_of(*versions)}
        elif self.maybe(15):
            query['marker'] = name
        elif self.maybe(20):
            query['reverse'] = 'on'
        return Request('list versions', 'GET', account, container, query=query)

    @action(5, 'versioning')
    def version(self):
        place = self.one_of(*self.world.versions) if self.world.versions and self.maybe(85) else self.place()
        version = self.one_of(*self.world.versions.get(place, ()), ('1' * 32, '1000000000.00000'))
        if self.maybe(15):
            place, version = self.existing(), 'nonsense' if self.fault(30) else 'null'
        method = self.rng.choices(('GET', 'HEAD', 'DELETE', 'PUT', 'POST'), (10, 5, 6, 0.5, 1))[0]
        return Request('version', method, *place, {'version-id': version}, body=b'' if method == 'PUT' else None,
                       source=place, written=place if method in ('PUT', 'DELETE') else ())

    @action(1, 'archive')
    def switch_archive(self):
        headers = self.one_of({'X-Versions-Location': ARCHIVE}, {'X-History-Location': ARCHIVE},
                              {'X-Versions-Location': ARCHIVE}, {'X-History-Location': 'none'},
                              {'X-Versions-Location': ''}, {'X-Remove-History-Location': 'x'})
        return Request('switch archive', 'POST', self.account(), self.containers[0], headers=headers)

    @action(3, 'archive')
    def read_archive(self):
        account = self.account()
        if self.world.archived.get(account) and self.maybe(40):
            return Request('get archived', 'GET', account, ARCHIVE, self.one_of(*self.world.archived[account]))
        return Request('list archive', 'GET', account, ARCHIVE, query={'format': 'json'})

    # Requests without a token.

    def sign(self, text):
        key = self.one_of('account', 'account', 'container', 'container', 'second', 'wrong')
        digest = self.one_of('sha1', 'sha256', 'sha512')
        mac = hmac.new(key.encode(), text.encode(), digest)
        return mac.hexdigest() if self.maybe(70) else f'{digest}:{base64.urlsafe_b64encode(mac.digest()).decode()}'

    @action(10, 'tempurl')
    def temporary_url(self):
        others = [method for feature, method in (('symlink', self.symlink), ('dlo', self.dlo), (None, self.copy))
                  if self.maybe(30, feature)]
        request = self.one_of(*[self.get] * 5, self.put, self.put, self.post, self.delete, *others)()
        if (versions := self.world.versions.get(request.source or request.written)) and self.maybe(30):
            request.query['version-id'] = self.one_of(*versions)
        method = request.method if self.maybe(85) else self.one_of('GET', 'PUT')
        expires = FAR_FUTURE if self.maybe(95) else 1
        query, path = {'temp_url_expires': str(expires)}, request.path()
        if self.maybe(10):
            query['temp_url_expires'] = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(expires))
        if self.maybe(20):
            query['temp_url_prefix'] = self.one_of('', request.name[:2], 'dir/')
            path = f'prefix:/v1/{request.account}/{request.container}/{query["temp_url_prefix"]}'
        text = f'{method}\n{expires}\n{path}'
        if self.maybe(15):
            query['temp_url_ip_range'] = self.one_of('127.0.0.1', '127.0.0.0/8', '192.0.2.0/24', '::1', 'nonsense')
            text = f'ip={query["temp_url_ip_range"]}\n{text}'
        request.query.update(query, temp_url_sig=self.sign(text), **self.some(15)({'filename': 'é "a".txt',
                                                                                   'inline': ''}))
        request.persona = 'anonymous'
        return request

    @action(4, 'form')
    def form(self):
        account, container, _ = self.place()
        request = Request('form', 'POST', account, container, self.one_of('', '', 'dir/'), persona='anonymous')
        fields = {'redirect': self.one_of('', '', 'http://a.test/done', 'http://a.test/?a=b'),
                  'max_file_size': self.one_of(100000, 100000, 100), 'max_file_count': self.one_of(3, 3, 1),
                  'expires': FAR_FUTURE if self.maybe(95) else 1}
        fields['signature'] = self.sign('\n'.join(map(str, [request.path(), *fields.values()])))
        fields.update(self.some(10)({'x_delete_at': self.one_of(FAR_FUTURE, 1, 'soon'), 'content-type': 'text/field'}))
        parts = [(f'name="{name}"', str(value).encode()) for name, value in fields.items()]
        for name in self.rng.sample(self.names, self.one_of(0, 1, 1, 1, 2, 3)):
            request.named.append((account, container, request.name + name))
            extra = self.one_of('', '\r\nContent-Type: text/part', '\r\nContent-Encoding: gzip')
            parts.append((f'name="file"; filename="{name}"{extra}', self.one_of(*BODIES)))
        request.body = b''.join(f'--B\r\nContent-Disposition: form-data; {head}\r\n\r\n'.encode() + data + b'\r\n'
                                for head, data in parts) + b'--B--\r\n'
        request.headers['Content-Type'] = 'multipart/form-data; boundary=B'
        return request

    @action(10, 'web')
    def web_page(self):
        account, container, _ = self.place()
        name = self.one_of('', '', '', 'dir', 'dir/', 'dir/x', 'dir/x/', 'seg', 'seg/', 'missing', *self.names)
        request = Request('web page', self.one_of('GET', 'GET', 'HEAD'), account, container, name, persona='anonymous',
                          source=(account, container, name))
        if not name and self.maybe(70):
            request.container += '/'
        if self.maybe(20):
            request.persona, request.headers = self.persona(account), {'X-Web-Mode': 'true'}
        return request

    # Bulk requests.

    @action(2, 'bulk')
    def bulk_delete(self):
        account = self.account()
        named = list(dict.fromkeys(self.existing(account) for _ in range(self.rng.randrange(4))))
        lines = [self.one_of('/', '') + quote('/'.join(place[1:])) for place in named]
        lines += self.some(10)({quote(self.container()): 1, '': 1, 'x/%ff': 1})
        self.rng.shuffle(lines)
        return Request('bulk delete', self.one_of('POST', 'DELETE'), account, self.one_of('', '', '', 'x'),
                       query={'bulk-delete': ''}, headers=self.accept(), body='\n'.join(lines).encode(), named=named)

    @action(2, 'bulk')
    def extract(self):
        account, container, _ = self.place()
        container, prefix = self.one_of(('', ''), (container, ''), (container, 'dir/'))
        kind, packed = self.one_of('tar', 'tar.gz', 'tar.bz2'), io.BytesIO()
        request = Request('extract', 'PUT', account, container, prefix, {'extract-archive': kind},
                          self.accept() | self.some(30)({'X-Object-Meta-Colour': 'blue'}))
        with tarfile.open(fileobj=packed, mode='w:' + kind[4:], format=tarfile.PAX_FORMAT) as archive:
            for name in self.rng.sample([name for name in self.names if name != 'dir/'], self.one_of(0, 1, 2)):
                data, folder = self.one_of(*BODIES), '' if container else self.container()
                request.named.append((account, container or folder, prefix + name))
                entry = tarfile.TarInfo(self.one_of('', './') + (folder + '/' if folder else '') + name)
                entry.size = len(data)
                entry.pax_headers = self.some(20)({'SCHILY.xattr.user.mime_type': 'text/x',
                                                   'SCHILY.xattr.user.meta.shape': 'round'})
                archive.addfile(entry, io.BytesIO(data))
        request.body = b'no archive' if self.fault(5) else packed.getvalue()
        if self.fault(3):
            request.query['extract-archive'] = 'zip'
        return request
