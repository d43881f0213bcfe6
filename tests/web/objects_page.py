"""A container on the dashboard's object pages."""
import io
import tarfile
from urllib.parse import quote

from harness import check
from tenant import do


def share(browser, name, **values):
    do(browser, name, '@objects.share', **values)
    url = browser.js('return new URL(arguments[0].textContent).href', browser.find('dialog .copy code'))
    browser.dismiss()
    return url


class Container:
    """Reached as the cloud's administrator."""

    def __init__(self, site, name, **headers):
        self.site, self.api, self.name = site, site.api, name
        self.path = f'/v1/AUTH_{site.api.project}/{quote(name)}'
        self.api.call('PUT', 'object-store', self.path, headers={k.replace('_', '-'): v for k, v in headers.items()})

    def send(self, method, name, body=None, query='', headers=None):
        return self.api.send(method, 'object-store', f'{self.path}/{quote(name)}{query}', body, headers)

    def put(self, name, data=None, query='', headers=None):
        check(self.send('PUT', name, name.encode() if data is None else data, query, headers)[0] == 201, name)

    def put_all(self, names):
        """In one request."""
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode='w') as tar:
            for name in names:
                tar.addfile(tarfile.TarInfo(name))
        self.api.call('PUT', 'object-store', self.path + '?extract-archive=tar', packed.getvalue())

    def set_versioning(self, status):
        body = f'<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>'
        check(self.s3('PUT', '?versioning', body.encode())[0] == 200)

    def put_segmented(self, name, holder, segment):
        holder.put(segment)
        self.put(name, [{'path': f'/{holder.name}/{segment}'}], '?multipart-manifest=put')

    def read(self, name):
        status, data = self.send('GET', name)
        return data if status == 200 else None

    def names(self, query=''):
        return [o['name'] for o in self.api.get('object-store', self.path + '?format=json' + query)]

    def header(self, name):
        self.api.send('HEAD', 'object-store', self.path)
        return self.api.headers[name]

    def exists(self):
        return self.api.send('HEAD', 'object-store', self.path)[0] != 404

    def s3(self, method, query, body=None):
        return self.api.send(method, 'object-store', f'/default:{quote(self.name)}{query}', body)

    def show(self, *path):
        self.site.browser.js(
            'location.hash = "#/" + arguments[0].map(encodeURIComponent).join("/")', ['objects', self.name, *path]
        )
        self.site.browser.until('the page', lambda: self.name in self.site.browser.text())

    def deny_deletion(self):
        statement = {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:DeleteObject', 'Resource': 'arn:aws:s3:::*/held'}
        check(self.s3('PUT', '?policy', {'Statement': [statement]})[0] == 204)
