"""Requests to the old store and the new one, and the list of what was not carried over."""
import concurrent.futures
import functools
import hashlib
import hmac
import os
import re
import ssl
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from typing import Any
from urllib.parse import quote, urlencode, urlsplit
from xml.etree import ElementTree

Json = dict[str, Any]
Headers = dict[str, str]
WORKERS = 16
TIMEOUT_S = 120
problems: list[str] = []


class Refused(Exception):
    def __init__(self, status: int, body: bytes) -> None:
        found = re.findall(r'<(?:Code|Message)>([^<]*)', body.decode(errors='replace'))
        super().__init__(': '.join(found) or f'HTTP status {status}')
        self.status, self.code = status, found[0] if found else ''


def report(what: str, why: object) -> None:
    problems.append(what)
    sys.stderr.write(f'not carried over: {what}: {why}\n')


def attempt(what: str, step: Callable[..., object], *args: Any) -> bool:
    try:
        step(*args)
    except Refused as error:
        report(what, error)
        return False
    return True


def for_each(step: Callable[[Any], object], items: Iterable[Any]) -> None:
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        list(pool.map(step, items))


@functools.cache
def trust() -> ssl.SSLContext:
    """The two stores may have different authorities, so those of s3.env and openrc add to the system's."""
    context = ssl.create_default_context()
    for name in 'AWS_CA_BUNDLE', 'OS_CACERT':
        if os.environ.get(name):
            context.load_verify_locations(os.environ[name])
    return context


def fetch(method: str, url: str, headers: Headers, body: bytes | None = None) -> tuple[Headers, bytes]:
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, headers, method=method),
                                    timeout=TIMEOUT_S, context=trust()) as answer:
            return {name.lower(): value for name, value in answer.headers.items()}, answer.read()
    except urllib.error.HTTPError as error:
        raise Refused(error.code, error.read()) from None


def variable(name: str) -> str:
    return os.environ.get(name) or sys.exit(f'migrate: {name} is not set')


class Aws:
    """An endpoint of S3 and IAM, called with Signature Version 4."""

    def __init__(self, url: str, access: str, secret: str, region: str) -> None:
        self.url, self.access, self.secret = variable(url).rstrip('/'), variable(access), variable(secret)
        self.region = os.environ.get(region) or 'us-east-1'

    def send(self, service: str, method: str, path: str, query: Headers, body: bytes | None, more: Headers) -> bytes:
        return self.call(service, method, path, query, body, more)[1]

    def call(self, service: str, method: str, path: str, query: Headers, body: bytes | None,
             more: Headers) -> tuple[Headers, bytes]:
        now, digest = time.strftime('%Y%m%dT%H%M%SZ', time.gmtime()), hashlib.sha256(body or b'').hexdigest()
        headers = {'host': urlsplit(self.url).netloc, 'x-amz-content-sha256': digest, 'x-amz-date': now, **more}
        names, scope = sorted(headers), [now[:8], self.region, service, 'aws4_request']
        path, text = quote(path), urlencode(sorted(query.items()), quote_via=quote)
        lines = [f'{name}:{re.sub(" +", " ", headers[name].strip(" "))}' for name in names]
        # http.client reads and writes headers as Latin-1, so these are the bytes that are sent.
        request = '\n'.join([method, path, text, *lines, '', ';'.join(names), digest]).encode('latin-1')
        key = ('AWS4' + self.secret).encode()
        signed = ['AWS4-HMAC-SHA256', now, '/'.join(scope), hashlib.sha256(request).hexdigest()]
        for part in *scope, '\n'.join(signed):
            key = hmac.digest(key, part.encode(), 'sha256')
        headers['authorization'] = (f'AWS4-HMAC-SHA256 Credential={self.access}/{"/".join(scope)}, '
                                    f'SignedHeaders={";".join(names)}, Signature={key.hex()}')
        return fetch(method, f'{self.url}{path}?{text}', headers, body)

    def get(self, path: str, query: Headers) -> bytes:
        return self.send('s3', 'GET', path, query, None, {})

    def put(self, path: str, subresource: str, document: bytes) -> None:
        self.send('s3', 'PUT', path, {subresource: ''}, document, {'content-type': 'application/xml'})

    def iam(self, action: str, **fields: str) -> bytes:
        body = urlencode({'Action': action, 'Version': '2010-05-08', **fields}).encode()
        return self.send('iam', 'POST', '/', {}, body, {'content-type': 'application/x-www-form-urlencoded'})

    def create(self, action: str, **fields: str) -> bool:
        """False: it exists already."""
        try:
            self.iam(action, **fields)
        except Refused as error:
            if error.code != 'EntityAlreadyExists':
                raise
            return False
        return True

    def pages(self, bucket: str) -> Iterator[list[ElementTree.Element]]:
        query = {'list-type': '2', 'encoding-type': 'url', 'metadata': 'true'}
        while True:
            page = ElementTree.fromstring(self.get('/' + bucket, query))
            yield page.findall('{*}Contents')
            query['continuation-token'] = page.findtext('{*}NextContinuationToken', '')
            if not query['continuation-token']:
                return


def ringstack() -> Aws:
    return Aws('AWS_ENDPOINT_URL', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_DEFAULT_REGION')
