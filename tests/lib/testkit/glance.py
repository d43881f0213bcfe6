"""A client of the image service. With another rank it speaks plain JSON to any service."""
import http.client
import json

from testkit.cloud import PASSWORD, check, until_seen
from testkit.keystone import Session, host_of

MIB = 1024 * 1024
PATCH = {'Content-Type': 'application/openstack-images-v2.1-json-patch'}
DATA = {'Content-Type': 'application/octet-stream'}


class Api(Session):
    """One user's view of the image service (or of another one: 'rank'). Calls give (status, body)."""

    def __init__(self, cloud, user='admin', password=PASSWORD, project=None, rank=2):
        super().__init__(cloud, user, password, project)
        self.port = cloud.base + rank

    def raw(self, method, path, body=None, headers=None):
        """(status, headers, bytes); a body that is an iterator is sent in chunks."""
        connection = http.client.HTTPConnection(host_of(self.cloud), self.port, timeout=60)
        try:
            connection.request(method, path, body, {'X-Auth-Token': self.token, **(headers or {})})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read()
        finally:
            connection.close()

    def call(self, method, path, body=None, headers=None):
        headers = {'Content-Type': 'application/json', 'Accept': 'application/json', **(headers or {})}
        status, self.headers, data = self.raw(method, path, None if body is None else json.dumps(body), headers)
        return status, json.loads(data) if data else None

    def image(self, data=None, **fields):
        fields = {'name': 'x', 'disk_format': 'raw', 'container_format': 'bare', **fields}
        image = self.ok(201, 'POST', '/v2/images', fields)
        check(image['status'] == 'queued' and image['size'] is None, image)
        if data is None:
            return image
        status, _, answer = self.raw('PUT', image['file'], data, DATA)
        check(status == 204, '%s %s' % (status, answer))
        return self.ok(200, 'GET', image['self'])

    def patch(self, status, image, *changes):
        return self.ok(status, 'PATCH', image['self'], [dict(zip(('op', 'path', 'value'), c)) for c in changes], PATCH)

    def names(self, query=''):
        return [i['name'] for i in self.ok(200, 'GET', '/v2/images?' + query)['images']]


def await_status(api, image, status):
    return until_seen(status + ' is not reached', lambda: api.ok(200, 'GET', image['self']),
                      lambda now: now['status'] == status, seconds=0, looks=3000, pause=0.01)
