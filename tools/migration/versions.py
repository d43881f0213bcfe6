"""Copies every version and delete marker of buckets from any S3 service, oldest first.

Each copy names its original in its metadata. So the new bucket alone says how far an earlier run came."""
import base64
import contextlib
import hashlib
import heapq
import itertools
import os
import re
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from urllib.parse import quote, unquote_plus, urlencode
from xml.etree import ElementTree

from migration.client import Aws, Headers, Refused, attempt, for_each, report, ringstack

ORIGIN = 'x-amz-meta-migrated-from'
MODE, UNTIL, HOLD = (f'x-amz-object-lock-{name}' for name in ('mode', 'retain-until-date', 'legal-hold'))
ENCRYPTION = 'x-amz-server-side-encryption'
KEPT = re.compile('x-amz-meta-|content-(type|encoding|disposition|language)$|cache-control$|expires$')
PART_BYTES = 16 << 20
PARTS_MAX = 10000
KEYS_AT_ONCE = 1000


@dataclass
class Version:
    key: str
    id: str
    modified: str
    is_marker: bool
    is_latest: bool
    size: int
    etag: str

    def origin(self) -> str:
        """The ID alone does not do: the version 'null' can be overwritten."""
        return f'{self.modified} {quote(self.id)} {self.etag}'


def refusal(why: str) -> Refused:
    return Refused(409, f'<Message>{why}'.encode())


def list_versions(s3: Aws, bucket: str, prefix: str, page_size: int) -> Iterator[Version]:
    query = {'versions': '', 'encoding-type': 'url', 'prefix': prefix, 'max-keys': str(page_size)}
    while True:
        page = ElementTree.fromstring(s3.get('/' + bucket, query))
        decode: Callable[[str], str] = str
        if page.findtext('{*}EncodingType') == 'url':
            decode = unquote_plus
        entries = [Version(decode(entry.findtext('{*}Key', '')), entry.findtext('{*}VersionId') or 'null',
                           entry.findtext('{*}LastModified', ''), entry.tag.endswith('DeleteMarker'),
                           entry.findtext('{*}IsLatest') == 'true', int(entry.findtext('{*}Size') or 0),
                           entry.findtext('{*}ETag', '').strip('"'))
                   for entry in page if entry.tag.rpartition('}')[2] in ('Version', 'DeleteMarker')]
        yield from sorted(entries, key=lambda version: version.key)
        if page.findtext('{*}IsTruncated') != 'true':
            return
        query['key-marker'] = decode(page.findtext('{*}NextKeyMarker', ''))
        query.pop('version-id-marker', None)
        if marker := page.findtext('{*}NextVersionIdMarker'):
            query['version-id-marker'] = marker


def oldest_first(listed: Iterator[Version]) -> list[Version]:
    """Some services list delete markers apart from versions. Only then does the clock decide."""
    runs = [list(run) for _, run in itertools.groupby(listed, lambda version: version.is_marker)]
    if len(runs) == 2:
        runs = [list(heapq.merge(*runs, key=lambda version: (version.is_latest, version.modified), reverse=True))]
    return [version for run in runs for version in run][::-1]


def setting(s3: Aws, bucket: str, subresource: str, element: str) -> str:
    try:
        document = s3.get('/' + bucket, {subresource: ''})
    except Refused as error:
        if error.status not in (404, 501) or error.code == 'NoSuchBucket':
            raise
        return ''
    return ElementTree.fromstring(document).findtext('.//{*}' + element, '') if document else ''


def lock_of(headers: Headers) -> Headers:
    running = headers.get(UNTIL, '') > time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime())
    lock = {name: headers[name] for name in (MODE, UNTIL) if running}
    return {**lock, HOLD: 'ON'} if headers.get(HOLD) == 'ON' else lock


def tags_of(s3: Aws, path: str, version: Version) -> list[tuple[str, str]]:
    try:
        document = ElementTree.fromstring(s3.get(path, {'tagging': '', 'versionId': version.id}))
    except Refused as error:
        if error.status != 501:
            raise
        return []
    return sorted((tag.findtext('{*}Key', ''), tag.findtext('{*}Value', '')) for tag in document.findall('.//{*}Tag'))


def head(s3: Aws, path: str, version: Version) -> Headers:
    return s3.call('s3', 'HEAD', path, {'versionId': version.id}, None, {})[0]


class Key:
    """The history of one key."""

    def __init__(self, bucket: 'Bucket', history: list[Version]) -> None:
        self.old, self.new, self.bucket, self.history = bucket.old, bucket.new, bucket, history
        self.source, self.target = (f'/{name}/{history[0].key}' for name in (bucket.source, bucket.target))

    def parts(self, version: Version, headers: Headers) -> Iterator[bytes]:
        """Fails instead of ending if the bytes are not those of the version."""
        size = max(PART_BYTES, -(-version.size // PARTS_MAX))
        digest = hashlib.md5(usedforsecurity=False)
        for start in range(0, version.size, size):
            end = min(start + size, version.size)
            more = {'if-match': headers['etag'], 'range': f'bytes={start}-{end - 1}'}
            part = self.old.send('s3', 'GET', self.source, {'versionId': version.id}, None, more)
            if len(part) != end - start:
                raise refusal(f'version {version.id} does not have its listed size')
            digest.update(part)
            yield part
        if ENCRYPTION not in headers and len(version.etag) == 32 and digest.hexdigest() != version.etag:
            raise refusal(f'version {version.id} does not match its ETag')

    def write(self, query: Headers, body: bytes, headers: Headers) -> Headers:
        md5 = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
        return self.new.call('s3', 'PUT', self.target, query, body,
                             {'content-type': 'binary/octet-stream', 'content-md5': md5, **headers})[0]

    def write_parts(self, parts: Iterator[bytes], headers: Headers) -> None:
        begun = self.new.send('s3', 'POST', self.target, {'uploads': ''}, b'',
                              {'content-type': 'binary/octet-stream', **headers})
        upload = {'uploadId': ElementTree.fromstring(begun).findtext('{*}UploadId', '')}
        try:
            etags = [self.write({**upload, 'partNumber': str(number)}, part, {})['etag']
                     for number, part in enumerate(parts, 1)]
            listing = ''.join(f'<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>'
                              for number, etag in enumerate(etags, 1))
            answer = self.new.send('s3', 'POST', self.target, upload,
                                   f'<CompleteMultipartUpload>{listing}</CompleteMultipartUpload>'.encode(),
                                   {'content-type': 'application/xml'})
            if b'<Error>' in answer:
                raise Refused(500, answer)
        except BaseException:
            with contextlib.suppress(Refused, OSError):
                self.new.send('s3', 'DELETE', self.target, upload, None, {})
            raise

    def copy(self, version: Version) -> None:
        if version.is_marker:
            self.new.send('s3', 'DELETE', self.target, {}, None, {})
            return
        found = head(self.old, self.source, version)
        headers = {name: value for name, value in found.items() if KEPT.match(name)}
        headers |= {**lock_of(found), ORIGIN: version.origin()}
        if tags := tags_of(self.old, self.source, version):
            headers['x-amz-tagging'] = urlencode(tags, quote_via=quote)
        if ENCRYPTION in found and not self.bucket.encrypts:
            headers[ENCRYPTION] = 'AES256'
        if version.size > PART_BYTES:
            self.write_parts(self.parts(version, found), headers)
        else:
            self.write({}, b''.join(self.parts(version, found)), headers)

    def refresh(self, version: Version, copy: Version, has: Headers) -> None:
        """Tags, retention and legal hold can change after the copy was made."""
        def put(subresource: str, document: bytes) -> None:
            self.write({subresource: '', 'versionId': copy.id}, document, {'content-type': 'application/xml'})

        def carry(subresource: str) -> None:
            put(subresource, self.old.get(self.source, {subresource: '', 'versionId': version.id}))

        if tags_of(self.old, self.source, version) != tags_of(self.new, self.target, copy):
            carry('tagging')
        wanted = lock_of(head(self.old, self.source, version)) if self.bucket.locks else {}
        if MODE in wanted and (wanted[MODE], wanted[UNTIL][:19]) != (has.get(MODE), has.get(UNTIL, '')[:19]):
            carry('retention')
        if wanted.get(HOLD) != lock_of(has).get(HOLD):
            put('legal-hold', f'<LegalHold><Status>{wanted.get(HOLD, "OFF")}</Status></LegalHold>'.encode())

    def count_done(self) -> int:
        """How many entries of the history earlier runs have copied."""
        key = self.history[0].key
        copies = list(itertools.takewhile(lambda copy: copy.key == key,
                                          list_versions(self.new, self.bucket.target, key, 100)))
        places = {version.origin(): place for place, version in enumerate(self.history)}
        done, markers, is_gone = 0, 0, False
        for copy in reversed(copies):
            if copy.is_marker:
                markers += 1
                continue
            has = head(self.new, self.target, copy)
            if ORIGIN not in has:
                raise refusal('the new bucket has a version of it that is no copy')
            markers, is_gone = 0, has[ORIGIN] not in places
            if is_gone:
                done = sum(version.modified <= has[ORIGIN].split()[0] for version in self.history)
            else:
                done = places[has[ORIGIN]] + 1
                self.refresh(self.history[done - 1], copy, has)
        if is_gone and copies[-1].id == 'null':
            return 0
        while markers and done < len(self.history) and self.history[done].is_marker:
            done, markers, is_gone = done + 1, markers - 1, False
        if done == len(self.history) and (is_gone or markers) and not (markers and self.history[-1].is_marker):
            raise refusal('its newest version was removed from the source after it was copied; remove the copy')
        return done

    def bring_up_to_date(self) -> None:
        for version in self.history[self.count_done():]:
            self.copy(version)


class Bucket:
    def __init__(self, old: Aws, new: Aws, source: str, target: str) -> None:
        self.old, self.new, self.source, self.target = old, new, source, target
        self.locks = self.encrypts = False

    def set_versioning(self, status: str) -> None:
        self.new.put('/' + self.target, 'versioning',
                     f'<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>'.encode())

    def prepare(self, versioning: str) -> None:
        try:
            self.new.send('s3', 'HEAD', '/' + self.target, {}, None, {})
        except Refused as error:
            if error.status != 404:
                raise
            self.new.send('s3', 'PUT', '/' + self.target, {}, b'', {'content-type': 'application/xml'})
        if versioning:
            self.set_versioning('Enabled')
        self.locks = bool(setting(self.old, self.source, 'object-lock', 'ObjectLockEnabled'))
        if self.locks and not setting(self.new, self.target, 'object-lock', 'ObjectLockEnabled'):
            self.new.put('/' + self.target, 'object-lock', b'<ObjectLockConfiguration><ObjectLockEnabled>Enabled'
                                                           b'</ObjectLockEnabled></ObjectLockConfiguration>')
        self.encrypts = bool(setting(self.new, self.target, 'encryption', 'SSEAlgorithm'))

    def copy_key(self, history: list[Version]) -> None:
        attempt(f'object {self.source}/{history[0].key}', Key(self, history).bring_up_to_date)

    def copy(self) -> None:
        versioning = setting(self.old, self.source, 'versioning', 'Status')
        self.prepare(versioning)
        listing = list_versions(self.old, self.source, '', KEYS_AT_ONCE)
        keys = (oldest_first(listed) for _, listed in itertools.groupby(listing, lambda version: version.key))
        while batch := list(itertools.islice(keys, KEYS_AT_ONCE)):
            for_each(self.copy_key, batch)
        if versioning == 'Suspended':
            self.set_versioning(versioning)


def copy_buckets(names: list[str]) -> None:
    """Objects with all their versions, delete markers, tags and retention, from any S3 service."""
    if os.environ.get('MINIO_URL') and not os.environ.get('OLD_ENDPOINT_URL'):
        old = Aws('MINIO_URL', 'MINIO_ROOT_USER', 'MINIO_ROOT_PASSWORD', 'MINIO_REGION')
    else:
        old = Aws('OLD_ENDPOINT_URL', 'OLD_ACCESS_KEY_ID', 'OLD_SECRET_ACCESS_KEY', 'OLD_REGION')
    new = ringstack()
    if not names:
        names = [name.text or '' for name in ElementTree.fromstring(old.get('/', {})).findall('.//{*}Bucket/{*}Name')]
    for name in names:
        source, _, target = name.partition(':')
        if (old.url, source) == (new.url, target or source):
            report('bucket ' + source, 'it is its own source')
        else:
            attempt('bucket ' + source, Bucket(old, new, source, target or source).copy)
