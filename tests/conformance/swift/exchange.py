"""A request, and the answers to it in a form that can be compared."""
import dataclasses
import html
import json
import re
import urllib.parse
from xml.etree import ElementTree

TIMESTAMP = re.compile(r'\d{10}\.\d{5}')
# Framing, and what identifies one request.
UNCOMPARED = {'date', 'connection', 'transfer-encoding', 'x-trans-id', 'x-openstack-request-id', 'x-put-timestamp'}
# Clocks, and account totals, which both update in the background.
ONLY_PRESENT = re.compile(r'last-modified|x-timestamp|x-copied-from-last-modified|x-account-(object-count|bytes-used)$')
SETS = {'allow', 'vary', 'access-control-allow-methods', 'access-control-allow-headers',
        'access-control-expose-headers'}
OURS, SWIFT = 0, 1


@dataclasses.dataclass
class Request:
    """A value that differs between the servers, such as a version ID, is a pair: (Ringstack's, Swift's)."""
    kind: str
    method: str
    account: str
    container: str = ''
    name: object = ''
    query: dict = dataclasses.field(default_factory=dict)
    headers: dict = dataclasses.field(default_factory=dict)
    body: object = None
    persona: str = ''
    remapped: bool = False
    faults: int = 0        # Values that were chosen to be invalid.
    source: tuple = ()     # (account, container, name) that it reads
    written: tuple = ()    # and that it writes or deletes.
    named: list = dataclasses.field(default_factory=list)   # The same for segments and the items of bulk requests.

    def path(self, side=OURS):
        parts = ['/v1', self.account, self.container, pick(self.name, side)]
        return '/'.join(part for part in parts if part)

    def __str__(self):
        body = self.body if self.body is None or len(self.body) < 400 else f'{len(self.body)} bytes'
        return f'{self.kind}: {self.persona} {self.method} {self.path()} {self.query} {self.headers} {body}' + (
            ' by host name' if self.remapped else '')


def pick(value, side):
    return value[side] if isinstance(value, tuple) else value


@dataclasses.dataclass
class Answer:
    status: int
    headers: dict
    body: object
    cut: bool = False    # The connection closed before the end of the body.

    @property
    def outcome(self):
        """The status, or the one in the body of a summary."""
        if isinstance(self.body, dict) and 'response_status' in self.body:
            return int(self.body['response_status'][:3])
        return self.status

    def __str__(self):
        return f'{self.status}{" cut short" if self.cut else ""} {self.headers} {str(self.body)[:1500]}'


def parse_summary(data, media_type):
    """Of bulk requests and of manifest uploads."""
    text = data.decode().strip()
    if 'json' in media_type:
        fields = json.loads(text)
        errors = fields.pop('Errors')
    elif 'xml' in media_type:
        root = ElementTree.fromstring(text)
        errors = [[cell.text for cell in row] for row in root.find('errors')]
        fields = {'root': root.tag, **{child.tag: child.text or '' for child in root if child.tag != 'errors'}}
    else:
        head, _, tail = text.rpartition('Errors:')
        errors = [line.split(', ', 1) for line in tail.strip().splitlines()]
        fields = dict(re.findall(r'^([A-Z][A-Za-z ]+): (.*?)\n(?=[A-Z][A-Za-z ]+: |\Z)', head, re.M | re.S))
    fields = {name.lower().replace(' ', '_'): str(value) for name, value in fields.items()}
    return {**fields, 'errors': sorted(errors), **({'last_modified': ''} if 'last_modified' in fields else {})}


def parse_listing(data, media_type):
    if 'json' in media_type:
        return json.loads(data)
    if 'xml' in media_type:
        root = ElementTree.fromstring(data)
        rows = [{'subdir': row.get('name')} if row.tag == 'subdir' else {cell.tag: cell.text for cell in row}
                for row in root]
        return [{'root': (root.tag, root.get('name'))}] + rows
    return [{'name': line} for line in data.decode().splitlines()]


def parse_web_listing(data):
    text = data.decode()
    rows = re.findall(r'<tr class="(item[^"]*)">\s*<td class="colname"><a href="([^"]*)">([^<]+)</a></td>\s*'
                      r'<td class="colsize">([^<]*)<', text)
    return {'title': html.unescape(re.search('<title>(.*)</title>', text).group(1)), 'parent': 'id="parent"' in text,
            'style': re.findall(r'<link[^>]* href="([^"]*)"', text),
            'rows': [[TIMESTAMP.sub('TIME', html.unescape(cell).split(';')[0]) for cell in row] for row in rows]}


def parse_body(request, status, headers, data):
    media_type = headers.get('content-type', '')
    summary = status in (200, 202, 400) and re.search(rb'^Errors:$|"Errors"|<errors>', data, re.M)
    if summary:
        return parse_summary(data, media_type)
    if status >= 300 or not data:
        return data
    if b'<table id="listing">' in data:
        return parse_web_listing(data)
    if not request.name and request.method == 'GET' and 'etag' not in headers:
        return parse_listing(data, media_type)
    if request.query.get('multipart-manifest') == 'get' and 'x-static-large-object' in headers and data[:1] == b'[':
        return json.loads(data) if status == 200 and 'x-manifest-etag' not in headers else data
    if boundary := re.search(r'byteranges; ?boundary=(\w+)', media_type):
        headers['content-type'] = 'multipart/byteranges'
        return data.replace(boundary.group(1).encode(), b'BOUNDARY')
    return data


def answer_of(request, status, lines, data, cut):
    headers = {}
    for name, value in lines:
        name = name.lower()
        if name in SETS:
            headers[name] = sorted({*headers.get(name, ()), *value.split(', ')})
        elif name not in UNCOMPARED and not name.startswith('x-account-storage-policy-'):
            headers[name] = '' if ONLY_PRESENT.match(name) else value
    body = b'' if cut else parse_body(request, status, headers, data)
    if not isinstance(body, bytes) or status in (204, 304) or (request.method == 'HEAD' and status >= 300):
        headers.pop('content-length', None)
    for row in body if isinstance(body, list) else ():
        row.update({name: '' for name in ('last_modified',) + (() if request.container else ('count', 'bytes'))
                    if name in row})
    return Answer(status, headers, body, cut)


def quote(text):
    return urllib.parse.quote(text)
