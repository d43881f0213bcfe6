"""What every browser test starts from: a cloud, a project with three users, a browser, and the APIs to check by."""
import contextlib
import http.client
import json
import os
import sys
import time

from browser import Browser, downloaded
from testkit.cloud import PASSWORD, TOP, Cloud, Report, check
from testkit.keystone import password_auth

RECORDS = os.path.join(TOP, 'build/web-records')
ROOTS = {'identity': '/api/identity/v3', 'image': '/api/image/v2', 'volume': '/api/volume/v3',
         'share': '/api/volume/share/v2', 'network': '/api/network/v2.0', 'compute': '/api/compute/v2.1'}
VERSIONS = {'volume': 'volume 3.67', 'compute': 'compute 2.79', 'share': 'shared-file-system 2.72'}
ROLES = ('admin', 'member', 'reader')


def awkward(name):
    """A name that breaks pages which treat it as HTML, a URL, a shell word, a format or ASCII."""
    return name + ' <b>"한\'&%2F#?$x{a}\\'


class Api:
    """The services through the dashboard's port, by the names and paths that the pages use."""

    def __init__(self, port):
        self.port, self.token, self.headers = port, None, {}

    def send(self, method, service, path, body=None, headers=None):
        """(status, bytes). A body that is not bytes is sent as JSON."""
        sent = {'Accept': 'application/json'}
        sent |= {'X-Auth-Token': self.token} if self.token else {}
        sent |= {'OpenStack-API-Version': VERSIONS[service]} if service in VERSIONS else {}
        if body is not None and not isinstance(body, bytes):
            body, sent['Content-Type'] = json.dumps(body), 'application/json'
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.port, timeout=120)) as connection:
            connection.request(method, ROOTS.get(service, '/api/' + service) + path, body, sent | (headers or {}))
            answer = connection.getresponse()
            self.headers = answer.headers
            return answer.status, answer.read()

    def call(self, method, service, path, body=None, headers=None):
        status, data = self.send(method, service, path, body, headers)
        check(status < 300, f'{method} {service} {path}: {status} {data[:500]}')
        return json.loads(data) if data and 'json' in self.headers.get('Content-Type', '') else data

    def get(self, service, path):
        return self.call('GET', service, path)

    def named(self, service, path, name):
        """The entry of a list that has this name, or None."""
        entries = next(v for k, v in self.get(service, path).items() if isinstance(v, list) and 'links' not in k)
        return next((entry for entry in entries if entry.get('name') == name), None)

    def log_in(self, user, password, project):
        token = self.call('POST', 'identity', '/auth/tokens', password_auth(user, password, project))['token']
        self.token = self.headers['X-Subject-Token']
        self.user, self.project = token['user']['id'], token['project']['id']
        return self


class Site:
    """`api` is the cloud's administrator in the project `admin`, where the member and the reader also work."""

    def __init__(self, cloud, browser, password=PASSWORD):
        self.cloud, self.browser, self.role = cloud, browser, None
        self.api = Api(cloud.base + 11).log_in('admin', password, 'admin')
        self.users = {'admin': ('admin', password)}

    def user(self, role):
        """(name, password) of the user who has this role alone."""
        if role not in self.users:
            self.users[role] = awkward(role), awkward('password')
            self.add_user(role)
        return self.users[role]

    def add_user(self, role):
        name, password = self.users[role]
        user = {'name': name, 'password': password, 'default_project_id': self.api.project}
        made = self.api.call('POST', 'identity', '/users', {'user': user})['user']
        granted = self.api.named('identity', '/roles', role)
        self.api.call('PUT', 'identity', f'/projects/{self.api.project}/users/{made["id"]}/roles/{granted["id"]}')

    def log_in(self, role):
        """As 'admin', 'member' or 'reader', unless that one is logged in."""
        if role != self.role:
            self.log_in_as(*self.user(role))
            self.role = role

    def log_out(self):
        """By forgetting the session, whatever the page shows."""
        self.role = None
        self.browser.driver.execute_script('sessionStorage.clear(); location.hash = ""')
        self.browser.driver.refresh()

    def log_in_as(self, name, password):
        self.log_out()
        self.browser.fill(user=name, password=password + '\n')
        self.browser.find('.frame')

    def until(self, what, look, seconds=60):
        """Waits for an effect in the API."""
        return self.browser.until(what, look, seconds)

    def file(self, name, data):
        """The path of a new file to upload."""
        path = os.path.join(self.cloud.dir, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, 'wb') as f:
            f.write(data)
        return path

    def downloaded(self, name):
        """The bytes of a download. The file is removed, so that the name can be used again."""
        path = os.path.join(self.cloud.dir, 'downloads', name)
        data = downloaded(self.browser, path)
        os.remove(path)
        return data


def keep_record(browser):
    os.makedirs(RECORDS, exist_ok=True)
    with open(os.path.join(RECORDS, f'{os.path.basename(sys.argv[0])}.{os.getpid()}.json'), 'w') as f:
        json.dump({'actions': browser.pressed(), 'pages': sorted(browser.audited_pages)}, f)


def run_tests(report, site, tests, role='admin'):
    """Each test(site) begins logged in as `role`. Names on the command line choose among them."""
    for test in tests:
        if sys.argv[1:] and test.__name__ not in sys.argv[1:]:
            continue
        began = time.monotonic()
        with report.test(test.__name__):
            try:
                site.log_in(role)
                test(site)
                problems = site.browser.take_findings() + site.browser.complaints()
                check(not problems, '\n'.join(problems))
            except Exception:
                site.browser.picture('failed-' + test.__name__)
                site.browser.take_findings()
                site.role = None   # The next test loads the page again.
                raise
        print(f'# {test.__name__}: {time.monotonic() - began:.1f} s')
    keep_record(site.browser)


@contextlib.contextmanager
def site_of(cloud, password=PASSWORD):
    """`cloud` runs, and has a port base in `base` and a scratch directory in `dir`."""
    with Browser(f'http://127.0.0.1:{cloud.base + 11}/', os.path.join(cloud.dir, 'downloads')) as browser:
        yield Site(cloud, browser, password)


def main(tests, *options, role='admin'):
    """Runs the tests against one `ringstack dev` with these options, and exits."""
    unknown = set(sys.argv[1:]) - {test.__name__ for test in tests}
    if unknown:
        sys.exit('no such test: ' + ' '.join(sorted(unknown)))
    report = Report()
    with Cloud(*options) as cloud, site_of(cloud) as site:
        run_tests(report, site, tests, role)
    report.exit()
