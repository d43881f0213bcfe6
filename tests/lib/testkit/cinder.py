"""A client of the volume service."""
import json
import urllib.error
import urllib.request

from testkit.cloud import PASSWORD, check, until_seen
from testkit.keystone import Session, host_of


class Api(Session):
    """One user's view of a service. Calls give (status, body); `ok` also checks the status and gives the body alone."""

    def __init__(self, cloud, user='admin', password=PASSWORD, project=None):
        self.base = 'http://%s:%d' % (host_of(cloud), cloud.base + 3)
        super().__init__(cloud, user, password, project)

    def call(self, method, path, body=None, version=None, headers=None):
        headers = {'X-Auth-Token': self.token, 'Content-Type': 'application/json', **(headers or {})}
        if version:
            headers['OpenStack-API-Version'] = 'volume ' + version
        if not path.startswith('http'):
            path = self.base + ('/v3/%s' % self.project if path.startswith('/') else '') + path
        rq = urllib.request.Request(path, None if body is None else json.dumps(body).encode(), headers, method=method)
        try:
            with urllib.request.urlopen(rq) as answer:
                data, self.headers, status = answer.read(), answer.headers, answer.status
        except urllib.error.HTTPError as e:
            data, self.headers, status = e.read(), e.headers, e.code
        return status, json.loads(data) if data else None

    def until(self, path, status, looks=600, version=None):
        """Waits for a state, as clients do; for None, until it is gone."""
        def reached(response):
            code, answer = response
            if code == 404 and status is None:
                return True
            check(code == 200, answer)
            now = next(iter(answer.values()))['status']
            check(now == status or not now.startswith('error'), answer)
            return now == status
        _, answer = until_seen('%s: %s is not reached' % (path, status), lambda: self.call('GET', path, None, version),
                               reached, seconds=0, looks=looks, pause=0.02)
        return status and next(iter(answer.values()))

    def volume(self, wait='available', **fields):
        volume = self.ok(202, 'POST', '/volumes', {'volume': {'size': 1, **fields}})['volume']
        check(volume['status'] == 'creating', volume)
        return self.until('/volumes/' + volume['id'], wait) if wait else volume

    def snapshot(self, volume, **fields):
        s = self.ok(202, 'POST', '/snapshots', {'snapshot': {'volume_id': volume, **fields}})['snapshot']
        return self.until('/snapshots/' + s['id'], 'available')

    def delete(self, path):
        self.ok(202, 'DELETE', path)
        self.until(path, None)

    def action(self, path, name, value=None, status=202, **options):
        return self.ok(status, 'POST', path + '/action', {name: value if value is not None else {}}, **options)


def fault(answer, name, words=''):
    check(list(answer) == [name] and set(answer[name]) == {'code', 'message'}
          and words in answer[name]['message'], answer)
