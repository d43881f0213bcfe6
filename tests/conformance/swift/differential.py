#!/usr/bin/python3
"""Sends the same seeded requests to a development cloud and to an OpenStack Swift on loopback, and compares.

The reference needs tempauth and the copy, slo, dlo, versioned_writes and symlink middleware.
"""
import argparse
import collections
import json
import os
import random
import re
import sys
import urllib.parse
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(__file__), '..', '..', 'api'))
from cloud import Client, Cloud, md5  # noqa: E402

NAMES = ('a', 'b', 'dir/c', 'd%20e')
BODIES = (b'', b'one', b'two' * 7000)
HEADERS = ('x-object-meta-n', 'x-symlink-target', 'x-symlink-target-etag', 'x-symlink-target-bytes', 'content-range',
           'x-versions-location', 'x-history-location', 'access-control-allow-origin', 'x-delete-at', 'etag')
REQUESTS_PER_ROUND = 100
FAR_FUTURE = 4000000000


def random_request(rng, prefix):
    """(kind, method, path, headers, body)"""
    def name():
        return f'{prefix}{rng.choice("xy")}/{rng.choice(NAMES)}'

    path, box = '/' + name(), f'/{prefix}{rng.choice("xy")}'
    meta = {'X-Object-Meta-N': str(rng.randrange(9)), 'Content-Type': rng.choice(('text/a', 'text/b'))}
    etag, origin = md5(rng.choice(BODIES)), rng.choice(('*', 'http://a', ''))
    choices = [
        (6, 'put', 'PUT', path, meta, rng.choice(BODIES)),
        (1, 'put expiring', 'PUT', path, {**meta, 'X-Delete-At': str(FAR_FUTURE)}, b'one'),
        (2, 'link', 'PUT', path, {'X-Symlink-Target': name()}, b''),
        (2, 'static link', 'PUT', path, {'X-Symlink-Target': name(), 'X-Symlink-Target-Etag': etag}, b''),
        (6, 'get', rng.choice(('GET', 'HEAD')), path, {'Origin': rng.choice(('http://a', 'http://b'))}, None),
        (2, 'get link', 'GET', path + '?symlink=get', {}, None),
        (1, 'range', 'GET', path, {'Range': 'bytes=1-2'}, None),
        (1, 'conditional', 'GET', path, {rng.choice(('If-Match', 'If-None-Match')): etag}, None),
        (2, 'post', 'POST', path, meta, None),
        (2, 'copy', 'COPY', path + rng.choice(('', '?symlink=get')), {'Destination': name()}, None),
        (3, 'delete', 'DELETE', path, {}, None),
        (2, 'list', 'GET', box + '?format=json' + rng.choice(('', '&delimiter=/', '&reverse=on&limit=2')), {}, None),
        (1, 'archive', 'POST', box, {rng.choice(('X-Versions-Location', 'X-History-Location')):
                                     rng.choice((prefix + 'old' + box[-1], ''))}, None),
        (1, 'cors', 'POST', box, {'X-Container-Meta-Access-Control-Allow-Origin': origin}, None),
        (1, 'preflight', 'OPTIONS', path, {'Origin': 'http://a', 'Access-Control-Request-Method': 'GET'}, None),
    ]
    return rng.choices(choices, [choice[0] for choice in choices])[0][1:]


def observe(client, kind, method, path, headers, body):
    status, got, data = client.raw(method, client.path + path, body, {'X-Auth-Token': client.token, **headers})
    if status >= 400:
        # Swift sends a symlink's 409 without CORS headers.
        return status, status != 409 and got.get('access-control-allow-origin')
    if kind == 'list':
        text = re.sub(r'/v1/AUTH_\w+', '', data.decode())
        data = [{k: v for k, v in row.items() if k != 'last_modified'} for row in json.loads(text)]
    shown = HEADERS if method in ('GET', 'HEAD', 'OPTIONS') else ('etag',)
    return status, {name: got[name] for name in shown if name in got}, md5(data) if isinstance(data, bytes) else data


def cannot_archive_static_link(swift, prefix, request):
    """Swift checks a static link's target again when it archives or restores the link, and fails if that changed."""
    if request[1] not in ('PUT', 'COPY', 'DELETE'):
        return False
    container, name = request[3].get('Destination', request[2].lstrip('/')).split('/', 1)
    name = urllib.parse.unquote(name)
    rows = json.loads(swift.query('GET', f'/{container}', 'format=json')[2])
    archived = json.loads(swift.query('GET', f'/{prefix}old{container[-1]}', 'format=json')[2])
    return any('symlink_etag' in row for row in rows + archived
               if row['name'] == name or row['name'].startswith(f'{len(name):03x}{name}/'))


def run_round(seed, clients):
    """Stops at the first difference, after which the two states may differ."""
    rng, prefix = random.Random(seed), uuid.uuid4().hex[:8]
    for client in clients:
        for box in ('x', 'y', 'oldx', 'oldy'):
            client.call('PUT', f'/{prefix}{box}')
    for step in range(REQUESTS_PER_ROUND):
        request = random_request(rng, prefix)
        ours, theirs = (observe(client, *request) for client in clients)
        if ours != theirs and theirs[0] == 412 and cannot_archive_static_link(clients[1], prefix, request):
            return step + 1, None
        if ours != theirs:
            print(f'seed {seed} step {step}: {request[:4]}\n  ringstack {ours}\n  swift     {theirs}', flush=True)
            return step + 1, request[0]
    return REQUESTS_PER_ROUND, None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('port', type=int, help="port of Swift's proxy on 127.0.0.1")
    parser.add_argument('--user', default='test:tester')
    parser.add_argument('--key', default='testing')
    parser.add_argument('--rounds', type=int, default=100)
    parser.add_argument('--seed', type=int, default=1)
    args = parser.parse_args()
    with Cloud() as cloud:
        clients = (cloud.client(), Client(args.port - 1).login(args.user, args.key))
        results = [run_round(args.seed + i, clients) for i in range(args.rounds)]
    differences = collections.Counter(kind for _, kind in results if kind)
    print(f'{sum(count for count, _ in results)} requests, differences: {dict(differences) or "none"}')
    return 1 if differences else 0


if __name__ == '__main__':
    sys.exit(main())
