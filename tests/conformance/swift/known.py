"""The documented differences from Swift 2.30. Each name is a row of docs/api/swift-differences.md.

A rule returns true if it applied. Most make the answers equal in just the one respect. One that sets `diverged`
ends the round, since the servers may hold different data from then on."""
import dataclasses
import hashlib
import itertools
import re
import urllib.parse

from exchange import OURS, SWIFT, TIMESTAMP, Request, pick
from workload import ARCHIVE

RULES = []
READS = ('GET', 'HEAD', 'OPTIONS')
CORS = ('access-control-allow-origin', 'access-control-expose-headers', 'vary')
DENIED = (401, 403)
EMPTY_MANIFEST_ETAG = hashlib.md5(b'[]').hexdigest()


class Case:
    """A request, its answers, and the objects that it names as they were before it."""

    def __init__(self, world, request):
        self.world, self.request, self.diverged = world, request, False
        self.ours = self.swift = None
        self.writes, self.chains = request.method not in READS, {}
        self.version = '' if 'temp_url_sig' in request.query else request.query.get('version-id', '')
        if self.writes:
            for place in filter(None, (request.source, request.written, *request.named)):
                self.chain(place)
        self.nested = None
        if request.kind == 'delete slo' and self.source():
            self.nested = any('x-static-large-object' in hops[-1][1] for hops in segments_of(self, *self.source()[-1])
                              if hops)

    def chain(self, place):
        """[(place, headers)] of an object, then of each symlink's target. Ends before one that is missing."""
        if place not in self.chains:
            self.chains[place] = hops = []
            while place and place[2] and len(hops) < 4:
                version = self.version if not hops and place == self.request.source else ''
                answer = self.world.look(place, symlink='get', multipart_manifest='get', version_id=version)
                if answer.status != 200:
                    break
                hops.append((place, answer.headers))
                target = urllib.parse.unquote(answer.headers.get('x-symlink-target', ''))
                place = target and (answer.headers.get('x-symlink-target-account', place[0]), *target.split('/', 1))
            return hops
        return self.chains[place]

    def source(self):
        return self.chain(self.request.source) if self.request.source else []

    def source_has(self, header):
        return any(header in headers for _, headers in self.source())

    def targets(self):
        """What the request writes or deletes."""
        request = self.request
        return [request.written] if request.written else request.named if self.writes else []

    def target_setting(self, *names):
        return next((value for place in self.targets() for name in names
                     if (value := self.world.settings(place).get(name))), None)

    def both(self):
        return self.ours, self.swift

    def drop(self, *names):
        """Removes headers from the comparison; true if they differed."""
        return any([self.ours.headers.pop(name, None) != self.swift.headers.pop(name, None) for name in names])

    def drop_fields(self, *names, where=lambda ours, swift: True):
        """The same for fields of a listing."""
        if not all(isinstance(answer.body, list) for answer in self.both()):
            return False
        return any([a.pop(name, None) != b.pop(name, None) for a, b in zip(self.ours.body, self.swift.body)
                    if where(a, b) for name in names])

    def excuse(self):
        """Accepts the answers whatever they are; true if they differed."""
        if self.ours == self.swift:
            return False
        self.diverged |= self.writes and min(answer.outcome for answer in self.both()) < 400
        self.ours = self.swift
        return True

    def diverge(self):
        self.diverged, self.ours = True, self.swift
        return True


def rule(name):
    def register(function):
        RULES.append((name, function))
        return function
    return register


def explain(case):
    return {name for name, function in RULES if function(case)}


def is_versioned(case, place):
    return 'x-versions-enabled' in case.world.settings(place)


def lists_static_link(case, row):
    hops = case.chain((case.request.account, case.request.container, row.get('name')))
    return bool(hops) and 'x-symlink-target-etag' in hops[0][1]


# The order of rows comes first, because other rules compare listings row by row.

@rule('shared-versions')
def null_version_in_reverse(case):
    if 'reverse' not in case.request.query or case.request.kind != 'list versions' or not isinstance(
            case.swift.body, list):
        return False
    before, case.swift.body = case.swift.body, []
    for _, rows in itertools.groupby(before, lambda row: row.get('name')):
        case.swift.body += sorted(rows, key=lambda row: row.get('version_id') == 'null')
    return case.swift.body != before


# Values that are made up by each server.

@rule('version-ids')
def version_ids(case):
    pairs = {theirs: ours for versions in case.world.versions.values() for ours, theirs in versions}
    known, before = set(pairs.values()), repr(case.both())

    def translate(answer, text):
        if answer is case.swift:
            return TIMESTAMP.sub(lambda match: pairs.get(match.group(), 'ID'), text)
        return re.sub(r'(^|(?<=version-id=))[0-9a-f]{32}', lambda m: m.group() if m.group() in known else 'ID', text)
    for answer in case.both():
        for name in {'x-object-version-id', 'x-copied-from-version-id', 'x-object-current-version-id'} & {
                *answer.headers}:
            answer.headers[name] = translate(answer, answer.headers[name])
        if '?version-id=' in answer.headers.get('content-location', ''):
            answer.headers['content-location'] = translate(answer, answer.headers['content-location'])
        for row in answer.body if isinstance(answer.body, list) else ():
            if 'version_id' in row:
                row['version_id'] = translate(answer, row['version_id'])
            if case.request.container == ARCHIVE:
                row['name'] = TIMESTAMP.sub('TIME', row['name'])
    return before != repr(case.both())


@rule('manifest-bytes')
def manifest_bytes(case):
    request = case.request
    for side, answer in enumerate(case.both()):
        # The JSON has each server's own times, so its hash must only be one that this server gave for a manifest.
        for row in answer.body if isinstance(answer.body, list) and request.container != ARCHIVE else ():
            if 'slo_etag' in row and 'symlink_path' not in row and row['hash'] not in case.world.manifest_hashes[side]:
                row[f'unknown hash {side}'] = row['hash']
    applied = case.drop_fields('hash', where=lambda a, b: 'slo_etag' in a and 'symlink_path' not in a)
    applied |= case.drop_fields('symlink_etag', where=lambda a, b: 'slo_etag' in a)
    if case.world.had_manifest:
        applied |= case.drop('x-container-bytes-used')
        applied |= case.drop_fields('hash', where=lambda a, b: 'bytes' in a and isinstance(a['bytes'], str))
    if all('x-manifest-etag' in answer.headers for answer in case.both()):
        applied |= case.drop('x-manifest-etag')
    if request.query.get('multipart-manifest') == 'get' and all(
            'x-static-large-object' in answer.headers for answer in case.both()):
        applied |= case.drop('etag', 'content-length')
    if request.query.get('multipart-manifest') == 'get' and case.swift.status == 412 and case.swift.body == b'[]':
        case.swift.body = b''   # The raw form of no bytes.
        applied |= case.drop('content-length')
    applied |= case.drop_fields('bytes', where=lambda a, b: 'slo_etag' in a and (a['bytes'], b['bytes']) == (0, 2))
    if case.swift.status == 409 and f"Object Etag '{EMPTY_MANIFEST_ETAG}'" in str(case.swift.body):
        return case.excuse()   # A static link to an empty object, which an empty SLO has replaced.
    pinned = [answer.headers.get('x-symlink-target-etag') for answer in case.both()]
    if pinned[0] != pinned[1] and pinned[1] in case.world.manifest_hashes[SWIFT] and pinned[0]:
        applied |= case.drop('x-symlink-target-etag')
    return applied


@rule('container-headers')
def container_headers(case):
    applied = 'x-container-sharding' in case.swift.headers and (
        'x-container-sharding' in case.ours.headers or case.ours.status >= 300) and case.drop('x-container-sharding')
    if case.swift.headers.get('x-versions-enabled') == 'False' and 'x-versions-enabled' not in case.ours.headers:
        applied |= case.drop('x-versions-enabled')
    applied |= case.drop('x-account-project-domain-id')
    if case.world.had_versions:
        applied |= case.drop('x-account-container-count')
    for ours, swift in zip(*(answer.body if isinstance(answer.body, list) else () for answer in case.both())):
        if ours.get('content_type', '').replace('; ', ';') == swift.get('content_type', '').replace('; ', ';'):
            applied |= ours.pop('content_type', None) != swift.pop('content_type', None)
    return applied


# Object versioning.

@rule('versions-are-not-links')
def versions_are_not_links(case):
    request, hops = case.request, case.source() if case.world.had_versions else []
    applied = case.drop_fields('version_symlink', 'symlink_path', 'symlink_etag', 'symlink_bytes', 'slo_etag',
                               where=lambda a, b: 'version_symlink' in b)
    if request.kind in ('read container', 'list versions', 'web page') and case.world.had_versions and is_versioned(
            case, (request.account, request.container)):
        applied |= case.drop_fields('content_type', where=lambda a, b: ';' in a.get('content_type', ''))
        applied |= case.drop_fields('hash', 'bytes', where=lambda a, b: a != b and lists_static_link(case, a))
    touched = [place for place, _ in hops] + case.targets()
    if request.name or request.kind == 'web page':
        touched.append((request.account, request.container))
    if not case.world.had_versions or not any(is_versioned(case, place) for place in touched):
        return applied
    applied |= case.drop(*(name for name in (*CORS, 'x-delete-at') if name not in case.swift.headers))
    if request.method == 'OPTIONS':
        applied |= case.drop('content-type')
    if request.query.get('version-id') == 'null' and case.swift.status >= 400:
        applied |= case.drop('content-location')
    if request.kind == 'symlink' and (request.source == request.written or request.body) and case.ours.status == 400:
        return case.excuse()
    if request.kind == 'symlink' and (request.persona, case.ours.status, case.swift.status) == ('writer', 201, 403):
        return case.diverge()   # The hidden container has no ACLs.
    if request.kind == 'symlink' and case.swift.status == 409 and case.source_has('x-symlink-target'):
        return case.excuse()   # Through the link to the new version, Swift checks the chain to its end.
    if not any(is_versioned(case, place) for place, _ in hops):
        return applied
    if request.kind == 'copy' and case.ours.status == 201 and case.source_has('x-delete-at'):
        case.diverged = True
    if request.query.get('symlink') == 'get' and 'temp_url_sig' not in request.query:
        return case.diverge() if case.writes and case.ours.outcome < 300 else case.excuse()
    if 'x-symlink-target' in hops[0][1]:
        if case.swift.status == 409 != case.ours.status or case.ours.status == 409:
            return case.excuse()
        applied |= case.drop('x-object-version-id', 'x-copied-from-version-id', 'content-location')
    if request.kind == 'symlink' and case.ours.status == 201 and 'x-symlink-target' in hops[0][1] and (
            'X-Symlink-Target-Etag' in request.headers and 'Content-Type' not in request.headers):
        case.diverged = applied = True   # Swift takes the content type from the end of the chain.
    if request.kind == 'symlink' and case.ours.status == case.swift.status == 409:
        return case.excuse()
    return applied


def is_latest_marker(row):
    return row.get('is_latest') and row.get('bytes') == 0 and row.get('hash') == hashlib.md5().hexdigest() and (
        'x-deleted' in row.get('content_type', 'x-deleted'))


def listed_versions(case):
    if not all(isinstance(answer.body, list) for answer in case.both()):
        return False
    repeats_folder = case.swift.body[:1] == [{'subdir': case.request.query.get('marker')}] != case.ours.body[:1]
    if repeats_folder:
        if str(len(case.swift.body)) == str(case.request.query.get('limit')):
            del case.ours.body[len(case.swift.body) - 1:]   # The folder has taken the place of the last entry.
        del case.swift.body[0]
    # In reverse, the marker that Swift calls latest precedes the current version, which then is not called so.
    marked = {row['name'] for row in case.swift.body if 'reverse' in case.request.query and is_latest_marker(row)}
    dropped = case.drop_fields('is_latest', where=lambda a, b: is_latest_marker(b) or b.get('name') in marked)
    return dropped or repeats_folder


@rule('shared-versions')
def shared_versions(case):
    request = case.request
    if request.kind == 'list versions':
        return listed_versions(case)
    if case.version == 'null' and request.name and is_versioned(case, request.source):
        if case.ours.status in DENIED and case.swift.status not in DENIED and request.persona != 'invalid':
            return case.excuse()   # Swift lets a container's ACLs reach it.
        if not case.writes and case.source_has('x-symlink-target') or (case.ours.status, case.swift.status) in (
                (404, 409), (404, 401), (404, 403)):
            return case.excuse()   # Swift judges what the current version links to.
    if 'x-deleted' in case.ours.headers.get('content-type', '') and case.swift.status in (304, 412, 416):
        return case.excuse()
    if not case.writes or not case.world.had_versions or not case.version:
        return False
    if request.kind == 'version' and request.method == 'PUT':
        return case.diverge() if 201 in (case.ours.status, case.swift.status) else case.excuse()
    if request.method != 'DELETE':
        return False
    if (case.ours.status, case.swift.status) == (403, 204) and request.persona == 'writer':
        return case.diverge()
    return case.swift.status != 204 and case.drop('x-object-current-version-id', 'x-object-version-id')


@rule('one-kind-of-versioning')
def one_kind_of_versioning(case):
    if case.request.kind == 'version' and case.writes and case.target_setting('x-versions-location',
                                                                              'x-history-location'):
        return case.ours.status == 400 and case.excuse()
    if case.request.kind == 'switch archive' and b'object versioning' in case.ours.body:
        return case.diverge() if case.swift.status == 204 else case.excuse()
    return case.request.headers.get('X-Versions-Enabled') == 'false' and b'legacy' in case.swift.body and (
        case.ours.status == 204 and case.diverge())


def loses_hidden_container(case):
    """Swift deletes the hidden container of versions if it is empty, though the request fails. Writes then get 500."""
    request = case.request
    lines = request.body.decode().split() if request.kind == 'bulk delete' else []
    places = [(request.account, urllib.parse.unquote(line)) for line in lines if '/' not in line]
    if request.kind == 'delete container' or request.headers.get('X-Versions-Enabled') == 'true':
        places.append((request.account, request.container))
    listings = (case.world.look(place, OURS, 'GET', format='json', versions='').body
                for place in places if is_versioned(case, place))
    return any(all(row['version_id'] == 'null' for row in rows) for rows in listings)


@rule('failed-writes')
def failed_writes(case):
    """Swift archives the current object, or stores a version or marker, before it knows that the write succeeds."""
    if not case.writes or case.swift.outcome < 300:
        return False
    if loses_hidden_container(case):
        case.diverged = True
        return True
    if case.swift.outcome in DENIED and 'x-object-version-id' not in case.swift.headers:
        return False
    for place in {place[:2] for place in case.targets()}:
        settings = case.world.settings(place)
        archived = {'x-versions-location', 'x-history-location'} & {*settings}
        if not archived and 'x-versions-enabled' not in settings:
            continue
        where, query = ((place[0], ARCHIVE), {}) if archived else (place, {'versions': ''})
        ours, swift = (case.world.look(where, side, 'GET', format='json', **query).body for side in (OURS, SWIFT))
        if isinstance(swift, list) and len(swift) > len(ours):
            case.swift.headers.pop('x-object-version-id', None)   # The ID of the version that Swift has left.
            case.diverged = True
    return case.diverged


@rule('archived-links')
def archived_links(case):
    if not case.writes or not case.target_setting('x-versions-location', 'x-history-location', 'x-versions-enabled'):
        return False
    return case.world.had_static_link and case.swift.outcome in (400, 409, 412) and case.swift != case.ours and (
        (case.ours.outcome < 400 or case.ours.status == 412 and 'X-Symlink-Target' in str(case.swift.body))
        and case.diverge())


@rule('if-delete-at')
def if_delete_at(case):
    if 'X-If-Delete-At' not in case.request.headers:
        return False
    if b'X-If-Delete-At is not supported' in case.ours.body or (
            case.ours.status == 400 and case.target_setting('x-versions-location', 'x-history-location')):
        return case.diverge()
    return (case.ours.status, case.swift.status) == (404, 412) and case.excuse()


# Large objects and symlinks.

def segments_of(case, place, headers, depth=0):
    """The chains of a large object's segments, nested ones too."""
    if 'x-object-manifest' in headers:
        container, prefix = urllib.parse.unquote(headers['x-object-manifest']).split('/', 1)
        rows = case.world.look((place[0], container), method='GET', format='json', prefix=prefix).body
        return [case.chain((place[0], container, row['name'])) for row in rows if isinstance(row, dict)]
    if 'x-static-large-object' not in headers or depth > 3:
        return []
    rows = case.world.look(place, method='GET', multipart_manifest='get').body
    chains = [case.chain((place[0], *row['name'][1:].split('/', 1))) for row in rows
              if isinstance(row, dict) and 'name' in row]
    return chains + [chain for hops in chains if hops for chain in segments_of(case, *hops[-1], depth + 1)]


@rule('odd-segments')
def odd_segments(case):
    request = case.request
    if request.kind == 'slo':
        odd = any('x-object-manifest' in headers or (index and hop == request.written)
                  for place in request.named for index, (hop, headers) in enumerate(case.chain(place)))
        return odd and case.ours.status not in DENIED and case.excuse()
    if case.ours == case.swift:
        return False
    if request.kind == 'copy' and 'A dynamic large object cannot be a segment' in str(case.ours.body):
        return case.excuse()
    archived = request.kind == 'get archived'
    hops = case.chain((request.account, ARCHIVE, pick(request.name, OURS))) if archived else case.source()
    if not hops:
        return False
    odd = hops[-1][0][0] != hops[0][0][0] and {'x-object-manifest', 'x-static-large-object'} & {*hops[-1][1]}
    if 'x-object-manifest' in hops[-1][1]:
        odd = odd or any({'x-symlink-target', 'x-static-large-object'} & {*chain[0][1]}
                         for chain in segments_of(case, *hops[-1]) if chain)
    return bool(odd) and case.excuse()


@rule('broken-large-objects')
def broken_large_objects(case):
    ours, swift = case.both()
    if swift.cut and (ours.cut or ours.status == 409) or ours.cut and swift.status == 409:
        return case.excuse()
    if swift.status == 409 and ours.status in (304, 412, 416) and not case.writes:
        headers = {name: value for name, value in case.request.headers.items() if name in ('Referer', 'X-Web-Mode')}
        whole = case.world.servers[OURS].send(dataclasses.replace(case.request, method='GET', headers=headers),
                                              case.world.credentials[case.request.persona])
        return (whole.cut or whole.status == 409) and case.excuse()
    copied = case.request.kind == 'copy' and case.source_has('x-static-large-object') | case.source_has(
        'x-object-manifest')
    if copied and (ours.status, swift.status) == (409, 201) and case.request.source != case.request.written:
        read = case.world.look(case.request.source, SWIFT, 'GET')
        return (read.cut or read.status in (409, 500)) and case.diverge()
    return copied and 409 in (ours.status, swift.status) and min(ours.status, swift.status) >= 400 and case.excuse()


@rule('slo-delete')
def slo_delete(case):
    request, (ours, swift) = case.request, case.both()
    if request.kind != 'delete slo' or not case.source_has('x-static-large-object'):
        return False
    if 'async' in request.query:
        return case.diverge() if 204 in (ours.status, swift.status) else case.excuse()
    if isinstance(ours.body, dict) and ours.body['errors']:
        return case.diverge()
    if case.nested and all(isinstance(answer.body, dict) for answer in case.both()):
        return ours.body.pop('number_not_found') != swift.body.pop('number_not_found')
    return False


@rule('kept-segments')
def kept_segments(case):
    request, (ours, swift) = case.request, case.both()
    if ours == swift or not (case.world.had_manifest or 'x-object-manifest' in swift.headers):
        return False
    hops = case.source() or [((request.account, request.container), {})]
    keeps = {'x-versions-location', 'x-history-location', 'x-versions-enabled'}
    if not any(keeps & {*case.world.settings(place)} for place, _ in hops):
        return False
    if request.kind == 'delete slo':
        counts = [int(answer.body['number_deleted']) for answer in case.both() if isinstance(answer.body, dict)]
        return len(counts) == 2 and counts[0] <= 1 and ours.outcome < 300 and case.diverge()
    if case.writes or not {'x-object-manifest', 'x-static-large-object'} & {*swift.headers}:
        return False
    hidden = request.method == 'HEAD' and request.query.get('symlink') == 'get' and case.drop('x-object-manifest')
    return ('content-location' not in swift.headers and case.drop('content-location')) or hidden


@rule('ranges')
def ranges(case):
    wanted = case.request.headers.get('Range')
    if not wanted or case.writes or case.ours == case.swift or not case.source_has('x-object-manifest'):
        return False
    ignored = case.request.method == 'HEAD' or case.ours.status in (304, 412)
    return (',' in wanted and case.swift.status == 200 or ignored and case.swift.status == 416) and case.excuse()


@rule('copies')
def copies(case):
    request = case.request
    if request.kind != 'copy':
        if not case.world.copied_slo:
            return False
        conditional = {'If-Match', 'If-None-Match'} & {*request.headers} and not case.writes
        if conditional and {304, 412} & {case.ours.status, case.swift.status}:
            return case.excuse()
        return case.drop_fields('slo_etag', where=lambda a, b: 'slo_etag' not in a)
    if case.ours.status == 201 and case.source_has('x-static-large-object'):
        case.world.copied_slo = True
        case.diverged |= 'Range' in request.headers
    if 'X-Fresh-Metadata' in request.headers and 'symlink' in request.query and case.source_has('x-symlink-target'):
        return case.diverge()
    return 'X-Delete-After' in request.headers and case.drop('x-delete-at')


# Access.

@rule('bulk-tokens')
def bulk_tokens(case):
    request = case.request
    if request.kind == 'bulk delete' and case.ours.outcome == 401 and '401 Unauthorized' in repr(case.swift.body):
        return case.swift.body['number_deleted'] == '0' and case.excuse()
    return request.kind in ('bulk delete', 'extract') and request.account.startswith('SERVICE_') and (
        request.persona == 'service' and case.excuse())


@rule('privileged-settings')
def privileged_settings(case):
    return case.ours.status == 403 and b'Only an owner' in case.ours.body and case.swift.status < 300 and case.diverge()


@rule('tempurl-parameters')
def tempurl_parameters(case):
    return case.ours.status == 400 and case.writes and re.match(
        "b.The parameter .(multipart-manifest|bulk-delete|extract-archive)", str(case.ours.body)) and case.excuse()


@rule('hidden-metadata')
def hidden_metadata(case):
    name = 'access-control-expose-headers'
    hidden = [header for header in case.swift.headers.get(name, ())
              if '-meta-' in header and header not in case.swift.headers and 'temp_url_sig' in case.request.query]
    if hidden:
        case.swift.headers[name] = [header for header in case.swift.headers[name] if header not in hidden]
    return bool(hidden)


@rule('form-redirect')
def form_redirect(case):
    if case.request.kind != 'form' or case.swift.status != 303:
        return False
    if case.ours.status == 401:
        return 'status=400' in case.swift.headers['location'] and case.excuse()
    if case.ours.status != 303:
        return False
    # The page only repeats the Location, which Ringstack escapes.
    case.ours.body = case.swift.body
    if case.swift.headers['location'].endswith('message='):
        case.ours.headers['location'] = re.sub('message=.*', 'message=', case.ours.headers['location'])
    return case.drop('content-type', 'content-length')


@rule('web-pages')
def web_pages(case):
    request, (ours, swift) = case.request, case.both()
    if request.method not in ('GET', 'HEAD') or request.persona not in ('anonymous', 'invalid') and (
            'X-Web-Mode' not in request.headers) or ours == swift:
        return False
    if ours.status == swift.status == 301:
        swift.headers['location'] = re.sub('^http://[^/]*', '', swift.headers['location'])
        return True
    if not request.name and 'etag' in ours.headers:
        ours.headers['etag'], swift.headers['etag'] = (a.headers.get('etag', '').strip('"') for a in case.both())
    settings = case.world.settings((request.account, request.container))
    index, listings, error = (settings.get('x-container-meta-web-' + name) for name in ('index', 'listings', 'error'))
    if not request.name and index and swift.status in DENIED and ours.status != swift.status:
        return case.excuse()
    marker = settings.get('x-container-meta-web-directory-type', 'application/directory')
    conditional = any(name == 'Range' or name.startswith('If-') for name in request.headers)
    if (index or listings) and conditional and case.source() and case.source()[-1][1]['content-type'] == marker:
        return case.excuse()
    if error and ours.status >= 400 and 'etag' in ours.headers and not (index or listings):
        return case.excuse()
    if error and ours.status == swift.status >= 400:
        if request.method == 'HEAD' and 'x-static-large-object' in {*ours.headers} - {*swift.headers}:
            return case.excuse()   # Swift reads the error page, whose segments may be gone.
    if not request.name and index and ours.status == swift.status in DENIED:
        return case.drop('content-location')   # Swift refuses before it looks at the index page.
    if listings and ours.status == swift.status == 200 and 'etag' not in ours.headers:
        return case.drop('x-timestamp', 'content-length', 'vary')
    return (index or listings) and not request.name and ours.status == swift.status and case.drop('vary')


@rule('quotas')
def quotas(case):
    request = case.request
    if not case.writes or not case.target_setting('x-container-meta-quota-bytes', 'x-container-meta-quota-count'):
        return False
    if case.ours.outcome == 409 and 'which shares that quota' in str(case.ours.body):
        return case.excuse()
    if not any(answer.outcome == 413 or re.search('413 Request|status=413', repr(answer)) for answer in case.both()):
        return False
    sized = request.kind == 'put' and request.body and 'Transfer-Encoding' not in request.headers
    exact = sized and not case.world.had_manifest and not case.world.had_versions
    return (not exact or min(case.ours.status, case.swift.status) >= 400) and case.excuse()


# Errors.

def is_reworded(case):
    ours, swift = case.ours.body, case.swift.body
    if swift.startswith(b'<html><h1>') and not ours.startswith(b'<html>') and case.ours.status != 404:
        return True
    pairs = [(rb'invalid: Syntax error in input',) * 2, (rb'Web Listing Disabled', rb'<h1>Not Found'),
             (rb'Invalid UTF8 or contains NULL',) * 2, (rb'^401 Unauthorized$', rb'<h1>Unauthorized'),
             (rb'^4\d\d [A-Za-z ]+$', rb'^4\d\d [A-Za-z ]+\r\nFormPost: ')]
    pairs += [(rb'^Object name length of',) * 2] * case.world.had_versions
    pairs += [(rb'does not match X-Symlink-Target-Etag',) * 2] * case.world.had_manifest
    return ours.lower() == swift.lower() or any(re.search(a, swift) and re.search(b, ours) for a, b in pairs)


@rule('error-text')
def error_text(case):
    ours, swift = case.both()
    if all(isinstance(answer.body, dict) and 'errors' in answer.body for answer in case.both()):
        before = repr(case.both())
        unreadable = {name: why for name, why in ours.body['errors'] if why in ('403 Forbidden', '409 Conflict')}
        if swift.body.get('response_body', '').startswith('<html><h1>Precondition Failed') and ours.outcome == 412:
            swift.body['response_body'] = ours.body['response_body']
        swift.body['errors'] = [[name, unreadable.get(name, why) if why.startswith('Unable to load') else why]
                                for name, why in swift.body['errors'] if not name.startswith('/v1/')]
        if case.request.kind == 'extract' and (ours.outcome == 401 or 'Invalid Tar' in ours.body['response_body']):
            ours.body.update(response_body=swift.body['response_body'], errors=swift.body['errors'])
        swift.headers['content-type'] = swift.headers['content-type'].split(';')[0]
        return before != repr(case.both())
    if ours.status != swift.status or ours.status < 300:
        return False
    if case.request.kind == 'copy' and 'must not include itself' in str(swift.body):
        return case.excuse()
    applied = ours.headers.get('content-type') == 'text/plain' and case.drop('content-type')
    if case.request.method == 'HEAD':
        return case.drop('content-type') or applied
    if all(isinstance(answer.body, bytes) for answer in case.both()) and ours.body != swift.body and is_reworded(case):
        ours.body = swift.body
        return case.drop('content-length', 'content-type') or True
    return applied


@rule('error-headers')
def error_headers(case):
    ours, swift = case.both()
    if ours.status != swift.status or ours is swift:
        return False
    applied = False
    restored = case.request.method == 'DELETE' and case.target_setting('x-versions-location')
    if swift.status >= 300 or isinstance(swift.body, dict) or case.request.kind in ('form', 'web page') or restored:
        applied |= case.drop(*(name for name in CORS if name not in swift.headers))
    if swift.headers.get('x-object-version-id') == 'null' and (swift.status >= 400 or case.request.method == 'OPTIONS'):
        applied |= case.drop('x-object-version-id')
    if swift.status == 401 and swift.headers.get('www-authenticate') != f'Swift realm="{case.request.account}"':
        applied |= case.drop('www-authenticate')
    if 'COPY' in ours.headers.get('allow', ()) and swift.status >= 400:
        swift.headers['allow'] = sorted({*swift.headers.get('allow', ()), 'COPY'})
    if swift.status >= 400 and ours != swift and case.source_has('x-object-manifest'):
        applied |= case.drop('content-location', *CORS)   # Swift passes on the answer to its listing of the segments.
    if swift.status >= 400 and 'content-location' in {*ours.headers} - {*swift.headers} and case.source_has(
            'x-static-large-object'):
        applied |= case.drop('content-location')
    if swift.status >= 400 and case.writes:
        applied |= case.drop(*(name for name in ('etag', 'last-modified') if name not in ours.headers))
    if swift.status == 409 and case.writes and 'content-location' in ours.headers:
        for answer in case.both():
            location = answer.headers.get('content-location', '').encode('latin-1').decode(errors='replace')
            answer.headers['content-location'] = urllib.parse.unquote(location)
    if swift.status in (304, 412, 416):
        # They describe the object more or less fully.
        kept = {'content-length'} | (set() if case.writes else {'etag', 'content-range'} & {*swift.headers})
        applied |= case.drop(*({*ours.headers, *swift.headers} - kept))
    return applied


@rule('server-errors')
def server_errors(case):
    """Only where Swift is known to fail."""
    request = case.request
    if case.swift.outcome != 500 or case.ours.outcome >= 500:
        return False
    large = case.source_has('x-static-large-object') or case.source_has('x-object-manifest')
    malformed = request.kind == 'slo' and request.faults and case.ours.outcome >= 400
    broken = large and (case.ours.cut or case.ours.outcome == 409)
    raw_head = large and request.method == 'HEAD' and request.query.get('format') == 'raw'
    unreadable = request.kind == 'delete slo' and 'async' in request.query and case.ours.status in DENIED
    error_page = not case.writes and case.ours.status >= 400 and 'etag' in case.ours.headers and (
        case.world.settings((request.account, request.container)).get('x-container-meta-web-error'))
    no_bytes = request.headers.get('Range') == 'bytes=-0' and case.source_has('x-object-manifest')
    null_version = request.method == 'DELETE' and case.version == 'null' and case.ours.status == 404
    chain = request.kind == 'symlink' and 'X-Symlink-Target-Etag' in request.headers and case.source_has(
        'x-symlink-target')
    closed_folder = not case.writes and case.ours.status in DENIED and request.path().endswith('/') and (
        case.world.settings((request.account, request.container)).get('x-container-meta-web-listings'))
    known = malformed, broken, raw_head, unreadable, error_page, no_bytes, null_version, chain, closed_folder
    return any(known) and case.excuse()


def is_refused_anyway(case):
    """Whether Swift, too, refuses this persona a faultless request at one of the places, or lacks its container."""
    request, world = case.request, case.world
    places = [request.source, *case.targets()] if request.name else []
    for place in filter(None, places):
        if not world.settings(place):
            return True
        method = 'HEAD' if place not in case.targets() else 'POST'
        probe = Request('probe', method, *place[:2], 'no such object', headers={
            name: value for name, value in request.headers.items() if name == 'Referer'})
        if world.servers[SWIFT].send(probe, world.credentials[request.persona]).status in DENIED:
            return True
    return not any(places) or bool(case.version) or case.source_has('x-symlink-target') or (
        'temp_url_sig' in request.query)


@rule('error-order')
def error_order(case):
    """Each names another of the request's faults."""
    request, (ours, swift) = case.request, case.both()
    nothing_done = isinstance(swift.body, dict) and swift.body.get('number_deleted') == '0'
    if ours.status in DENIED and nothing_done and request.kind == 'delete slo':
        return case.excuse()
    if request.kind == 'bulk delete' and case.world.had_versions and isinstance(ours.body, dict) and ours != swift:
        # Swift looks for versions in a container before it asks who deletes it.
        denied = {name: why for name, why in ours.body['errors'] if '/' not in name and why[:3] in ('401', '403')}
        early = [error for error in swift.body['errors'] if error[0] in denied and error[1] == '409 Conflict']
        for error in early:
            error[1] = denied[error[0]]
        if early:
            return ours.outcome == 401 and nothing_done and case.excuse() or True
    if (ours.status, swift.status) == (401, 403) and 'X-Account-Meta-Quota-Bytes' in request.headers:
        return case.excuse()
    if swift.body == b'FormPost: max_file_size exceeded' and 'X-Delete-At' in str(ours):
        return case.excuse()
    if not (400 <= ours.outcome < 500 and 400 <= swift.outcome < 500):
        return False
    if ours.status == swift.status and (ours.body == swift.body or ours.status != 400):
        return False
    if swift.status == 202 and ours.status == swift.outcome or (ours.status, swift.status) == (412, 422):
        return case.excuse()
    if swift.status == 412 and case.target_setting('x-versions-location', 'x-history-location'):
        return case.excuse()   # Swift archives first, which fails without the archive container.
    places = case.targets() or [(request.account, request.container)]
    first = ours.status in DENIED and swift.status not in DENIED or ours.status == 404 and not all(
        map(case.world.settings, places))
    faults = request.faults + bool(request.source or request.named) + (swift.status in (*DENIED, 404, 412, 413, 422))
    if first:
        return is_refused_anyway(case) and case.excuse()
    return request.faults and faults > 1 and case.excuse()


NAMES = [name for name, _ in RULES]
