"""A client of the server service, which also reaches the services that servers need."""
import json
import urllib.error
import urllib.request

from testkit.keystone import Session, demo_password, host_of


class Api(Session):
    """One user's view of the cloud. Calls give (status, body); `ok` also checks the status and gives the body alone."""

    RANKS = {'identity': 0, 'image': 2, 'volume': 3, 'network': 4, 'compute': 5}

    def call(self, method, path, body=None, version=None, headers=None, service='compute', raw=None):
        headers = {'X-Auth-Token': self.token, 'Content-Type': 'application/json', **(headers or {})}
        if version:
            headers['OpenStack-API-Version'] = '%s %s' % (service, version)
        prefix = '/v2.1' if service == 'compute' and not path.startswith('//') else ''
        port = self.cloud.base + self.RANKS[service]
        url = 'http://%s:%d%s%s' % (host_of(self.cloud), port, prefix, path.replace('//', '/'))
        if raw is None and body is not None:
            raw = json.dumps(body).encode()
        rq = urllib.request.Request(url, raw, headers, method=method)
        try:
            with urllib.request.urlopen(rq) as answer:
                data, self.headers, status = answer.read(), answer.headers, answer.status
        except urllib.error.HTTPError as e:
            data, self.headers, status = e.read(), e.headers, e.code
        return status, json.loads(data) if data else None


def image(api, name='disk', size=1 << 20, **fields):
    """An active image, which every project sees."""
    body = {'name': name, 'disk_format': 'raw', 'container_format': 'bare', 'visibility': 'public', **fields}
    i = api.ok(201, 'POST', '//v2/images', body, service='image')['id']
    api.ok(204, 'PUT', '//v2/images/%s/file' % i, raw=bytes(size), headers={'Content-Type': 'application/octet-stream'},
           service='image')
    return i


def demo_of(cloud):
    return Api(cloud, 'demo', demo_password(cloud))
