"""An S3 server in memory that fails as real ones do. Like MinIO it orders versions by their arrival. It checks no
signature."""
import base64
import dataclasses
import datetime
import email.utils
import hashlib
import http.server
import re
import sys
import threading
import time
import urllib.parse
import uuid
from xml.sax.saxutils import escape

KEYS = {'access': 'fake', 'secret': 'fake-secret'}
PROLOG = b'<?xml version="1.0" encoding="UTF-8"?>\n'
DAY_S = 86400


@dataclasses.dataclass
class Version:
    id: str
    body: bytes | None  # None: a delete marker.
    time: float
    locked_until: float = 0
    listed: bool = True
    read: bool = False
    opaque_etag: bool = False
    storage_class: str = 'STANDARD'  # DEEP_ARCHIVE cannot be read.

    def etag(self):
        return '"%s"' % hashlib.md5(self.id.encode() if self.opaque_etag else self.body).hexdigest()


@dataclasses.dataclass
class Bucket:
    versioning: str = ''
    lock_days: int = 0
    lifecycle: str = ''  # Its rules, which are only shown.
    keys: dict = dataclasses.field(default_factory=dict)  # Versions, the oldest first.
    uploads: dict = dataclasses.field(default_factory=dict)

    def current(self, part=''):
        """The objects whose keys have 'part' in them."""
        return {key: versions[-1] for key, versions in list(self.keys.items())
                if part in key and versions and versions[-1].body is not None}

    def bodies(self, key):
        return [version.body for version in self.keys.get(key, [])]


class Refusal(Exception):
    pass


class Allowance:
    """So many bytes in each second. Then the answer is `status`, with a Retry-After unless that is None."""

    def __init__(self, bytes_per_s, status=503, retry_after=1):
        self.bytes_per_s, self.status, self.retry_after = bytes_per_s, status, retry_after
        self.second = self.used = 0
        self.requests = []   # (time, name, bytes, whether it was served)

    def takes(self, name, size):
        now = time.monotonic()
        if int(now) != self.second:
            self.second, self.used = int(now), 0
        served = self.used + size <= self.bytes_per_s or self.used == 0
        self.used += size * served
        self.requests.append((now, name, size, served))
        return served

    def refusal(self):
        headers = {} if self.retry_after is None else {'Retry-After': self.retry_after}
        return self.status, headers, element('Error', Code='SlowDown') if self.status == 503 else b''


class TokenBucket(Allowance):
    """It saves up the bytes of `burst_s` seconds. With `charges`, a refused upload uses them too."""

    def __init__(self, bytes_per_s, status=503, retry_after=1, burst_s=1, charges=False):
        super().__init__(bytes_per_s, status, retry_after)
        self.burst_s, self.charges, self.paid_at = burst_s, charges, time.monotonic()

    def takes(self, name, size):
        now = time.monotonic()
        self.paid_at = max(self.paid_at, now - self.burst_s)
        served = self.paid_at < now
        if served or (self.charges and name[0] == 'PUT'):
            self.paid_at += size / self.bytes_per_s
        self.requests.append((now, name, size, served))
        return served


def iso(seconds):
    return time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime(seconds))


def element(name, *children, **leaves):
    inside = ''.join(f'<{leaf}>{escape(str(text))}</{leaf}>' for leaf, text in leaves.items())
    return f'<{name}>{inside}{"".join(children)}</{name}>'


class FakeS3:
    """Faults are attributes, which a test sets at any time."""

    def __init__(self, now=time.time, host='127.0.0.1'):
        self.now, self.buckets, self.lock = now, {}, threading.RLock()
        self.outage = None          # (status, code) of every answer. Without a code it is a web server's page.
        self.lagging = False        # Listings lack what is written now, until catch_up().
        self.hollow_completions = 0  # So many get 200 and an XML prolog, and do nothing.
        self.hollow_puts = 0        # So many get 200, and do nothing.
        self.opaque_etags = False   # What is written now gets an ETag that does not follow from its bytes.
        self.size_max = float('inf')  # A quota.
        self.denied = set()         # Subresources, such as 'retention'.
        self.refuse = None          # refuse(method, key, query) may return the (status, code) of that answer.
        self.allowance = None       # An Allowance for the bodies of requests and answers.
        self.versions_page = 1000
        self.bytes_read = 0
        self.client_host = None     # Of the request that is being answered.
        self.server = http.server.ThreadingHTTPServer((host, 0), Handler)
        self.server.socket.listen(256)   # A backup opens many connections at once.
        self.server.s3, self.server.handle_error = self, self.handle_error
        self.url = f'http://{host}:{self.server.server_port}'
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def handle_error(self, *arguments):
        """A cloud that is killed resets its connections."""
        if not isinstance(sys.exc_info()[1], OSError):
            http.server.ThreadingHTTPServer.handle_error(self.server, *arguments)

    def make(self, name, **settings):
        self.buckets[name] = Bucket(**settings)
        return self.buckets[name]

    def catch_up(self):
        with self.lock:
            self.lagging = False
            for version in (v for bucket in self.buckets.values() for vs in bucket.keys.values() for v in vs):
                version.listed = True

    def store(self, bucket, key, body):
        versions, keeps = bucket.keys.setdefault(key, []), bucket.versioning == 'Enabled'
        if not keeps:
            versions[:] = [version for version in versions if version.id != 'null']
        if body is None and not (bucket.versioning and versions):
            if not versions:
                del bucket.keys[key]
            return {}
        until = self.now() + bucket.lock_days * DAY_S if bucket.lock_days and body is not None else 0
        versions.append(Version(str(uuid.uuid4()) if keeps else 'null', body, self.now(), int(until), not self.lagging))
        versions[-1].opaque_etag = self.opaque_etags
        return {'x-amz-version-id': versions[-1].id} if keeps else {}

    def listing(self, bucket, query):
        prefix, entries = query.get('prefix', ''), {}
        for key, version in sorted(bucket.current().items()):
            if not key.startswith(prefix) or not version.listed:
                continue
            folder, slash, _ = key[len(prefix):].partition('/')
            if slash and 'delimiter' in query:
                entries[folder] = element('CommonPrefixes', Prefix=prefix + folder + '/')
            else:
                entries[key] = element('Contents', Key=key, Size=len(version.body), LastModified=iso(version.time),
                                       StorageClass=version.storage_class)
        return element('ListBucketResult', *entries.values(), IsTruncated='false')

    def versions(self, bucket, query):
        """Like old releases of MinIO, it lists a page's delete markers after its versions."""
        rows = [(key, version, version is versions[-1]) for key, versions in sorted(bucket.keys.items())
                if key.startswith(query.get('prefix', '')) for version in reversed(versions) if version.listed]
        marker = query.get('key-marker', ''), query.get('version-id-marker')
        if marker[1]:
            rows = rows[[(key, version.id) for key, version, _ in rows].index(marker) + 1:]
        else:
            rows = [row for row in rows if row[0] > marker[0]]
        page, entries, end = rows[:self.versions_page], [], {'IsTruncated': 'false'}
        for key, version, latest in sorted(page, key=lambda row: row[1].body is None):
            data = {} if version.body is None else {'Size': len(version.body), 'ETag': version.etag()}
            entries.append(element('Version' if data else 'DeleteMarker', Key=key, VersionId=version.id,
                                   IsLatest=str(latest).lower(), LastModified=iso(version.time), **data))
        if len(rows) > len(page):
            end = {'IsTruncated': 'true', 'NextKeyMarker': page[-1][0], 'NextVersionIdMarker': page[-1][1].id}
        return element('ListVersionsResult', *entries, **end)

    def on_bucket(self, bucket, query):
        if 'versions' in query:
            return 200, {}, self.versions(bucket, query)
        if 'lifecycle' in query and not bucket.lifecycle:
            raise Refusal(404, 'NoSuchLifecycleConfiguration')
        if 'lifecycle' in query:
            return 200, {}, element('LifecycleConfiguration', bucket.lifecycle)
        if 'versioning' in query:
            return 200, {}, element('VersioningConfiguration', Status=bucket.versioning)
        if 'uploads' in query:
            uploads = [element('Upload', Key=key, UploadId=name, Initiated=iso(began))
                       for name, (key, began, _) in bucket.uploads.items() if key.startswith(query.get('prefix', ''))]
            return 200, {}, element('ListMultipartUploadsResult', *uploads)
        return 200, {}, self.listing(bucket, query)

    def on_upload(self, method, bucket, key, query, body):
        if 'uploads' in query:
            name = uuid.uuid4().hex
            bucket.uploads[name] = key, self.now(), {}
            return 200, {}, element('InitiateMultipartUploadResult', UploadId=name)
        if query['uploadId'] not in bucket.uploads:
            raise Refusal(404, 'NoSuchUpload')
        parts = bucket.uploads[query['uploadId']][2]
        if method == 'PUT':
            parts[int(query['partNumber'])] = body
            return 200, {'ETag': '"%s"' % hashlib.md5(body).hexdigest()}, b''
        if method == 'GET':
            listed = [element('Part', PartNumber=number, Size=len(part), ETag='"%s"' % hashlib.md5(part).hexdigest())
                      for number, part in sorted(parts.items()) if number > int(query.get('part-number-marker', 0))]
            return 200, {}, element('ListPartsResult', *listed[:int(query.get('max-parts', 1000))])
        if method == 'POST' and self.hollow_completions:
            self.hollow_completions -= 1
            return 200, {'x-amz-version-id': str(uuid.uuid4())}, PROLOG
        del bucket.uploads[query['uploadId']]
        if method == 'DELETE':
            return 204, {}, b''
        headers = self.store(bucket, key, b''.join(parts[number] for number in sorted(parts)))
        return 200, headers, element('CompleteMultipartUploadResult', Key=key, ETag='"0-1"')

    def on_retention(self, method, bucket, version, body):
        if not bucket.lock_days:
            raise Refusal(400, 'InvalidRequest')
        if method == 'GET':
            return 200, {}, element('Retention', Mode='COMPLIANCE', RetainUntilDate=iso(version.locked_until))
        until = datetime.datetime.fromisoformat(re.search('<RetainUntilDate>(.*?)<', body.decode())[1]).timestamp()
        if until < version.locked_until:
            raise Refusal(403, 'AccessDenied')
        version.locked_until = until
        return 200, {}, b''

    def on_read(self, method, version, asked):
        headers = {'Last-Modified': email.utils.formatdate(version.time, usegmt=True)}
        if version.id != 'null':
            headers['x-amz-version-id'] = version.id
        if version.locked_until and 'retention' not in self.denied:
            headers['x-amz-object-lock-mode'] = 'COMPLIANCE'
        if asked.get('x-amz-checksum-mode') == 'ENABLED':
            headers['x-amz-checksum-sha256'] = base64.b64encode(hashlib.sha256(version.body).digest()).decode()
        if version.storage_class != 'STANDARD':
            headers['x-amz-storage-class'] = version.storage_class
        if method == 'HEAD':
            return 200, headers | {'ETag': version.etag()}, version.body
        if version.storage_class == 'DEEP_ARCHIVE':
            raise Refusal(403, 'InvalidObjectState')
        if 'Range' not in asked:
            return 200, headers, version.body
        first, last = map(int, asked['Range'][len('bytes='):].split('-'))
        if first >= len(version.body):
            raise Refusal(416, 'InvalidRange')
        version.read = True
        self.bytes_read += len(version.body[first:last + 1])
        return 206, headers, version.body[first:last + 1]

    def answer(self, method, target, asked, body):
        url = urllib.parse.urlsplit(target)
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        name, _, key = urllib.parse.unquote(url.path[1:]).partition('/')
        if self.outage:
            raise Refusal(*self.outage)
        if self.denied & set(query):
            raise Refusal(403, 'AccessDenied')
        if self.refuse and (refusal := self.refuse(method, key, query)):
            raise Refusal(*refusal)
        if not name:
            return 200, {}, element('ListAllMyBucketsResult')
        if name not in self.buckets:
            raise Refusal(404, 'NoSuchBucket')
        bucket = self.buckets[name]
        if not key:
            return self.on_bucket(bucket, query)
        if 'uploads' in query or 'uploadId' in query:
            return self.on_upload(method, bucket, key, query, body)
        if method == 'DELETE' and 'versionId' in query:
            bucket.keys[key] = [v for v in bucket.keys.get(key, []) if v.id != query['versionId']]
            return 204, {}, b''
        if method == 'DELETE':
            return 204, self.store(bucket, key, None), b''
        if method == 'PUT' and 'x-amz-copy-source' in asked:
            source = self.answer('GET', asked['x-amz-copy-source'], {}, b'')[2]
            return 200, self.store(bucket, key, source), element('CopyObjectResult', ETag=bucket.keys[key][-1].etag())
        if method == 'PUT' and not query:
            if len(body) > self.size_max:
                raise Refusal(400, 'XMinioAdminBucketQuotaExceeded')
            if self.hollow_puts:
                self.hollow_puts -= 1
                return 200, {}, b''
            headers = self.store(bucket, key, body)
            bucket.keys[key][-1].storage_class = asked.get('x-amz-storage-class', 'STANDARD')
            return 200, headers | {'ETag': bucket.keys[key][-1].etag()}, b''
        found = [v for v in bucket.keys.get(key, []) if query.get('versionId', v.id) == v.id]
        if not found:
            raise Refusal(404, 'NoSuchVersion' if 'versionId' in query else 'NoSuchKey')
        if found[-1].body is None:
            marker = {'x-amz-delete-marker': 'true', 'x-amz-version-id': found[-1].id}
            return 405 if 'versionId' in query else 404, marker, element('Error', Code='NoSuchKey')
        if 'retention' in query:
            return self.on_retention(method, bucket, found[-1], body)
        return (200, {}, b'') if method == 'PUT' else self.on_read(method, found[-1], asked)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = 'HTTP/1.1', True

    def answer_within_allowance(self, s3, sent):
        name = self.command, self.path, self.headers['Range']
        if s3.allowance and sent and not s3.allowance.takes(name, len(sent)):
            return s3.allowance.refusal()
        answer = s3.answer(self.command, self.path, self.headers, sent)
        if s3.allowance and self.command == 'GET' and not s3.allowance.takes(name, len(answer[2])):
            return s3.allowance.refusal()
        return answer

    def serve(self):
        size = int(self.headers.get('Content-Length', 0))
        sent = self.rfile.read(size)
        if len(sent) < size:
            raise ConnectionResetError
        try:
            with self.server.s3.lock:
                self.server.s3.client_host = self.client_address[0]
                status, headers, body = self.answer_within_allowance(self.server.s3, sent)
        except Refusal as refusal:
            status, code = refusal.args
            headers, body = {}, element('Error', Code=code) if code else '<html>Not Found</html>'
        body = PROLOG + body.encode() if isinstance(body, str) else body
        self.send_response_only(status)
        for name, value in (headers | {'Content-Length': len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != 'HEAD':
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
