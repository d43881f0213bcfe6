#!/usr/bin/python3
"""Debian's OpenStack Swift in one process: the proxy with its middleware, and one server of each kind.

It is made cheap: one replica, no fsync, no logs, no worker threads. No background daemon runs. Prints the proxy's port.

    reference.py FOLDER [PORT]

With a container-sync-realms.conf in the folder, it also takes and sends container sync.
"""
import base64
import gc
import logging
import os
import sys
from array import array
from pathlib import Path

os.environ['EVENTLET_NO_GREENDNS'] = 'yes'
import eventlet   # noqa: E402
import eventlet.tpool   # noqa: E402
import eventlet.wsgi   # noqa: E402

eventlet.monkey_patch(socket=True, select=True, thread=True)
eventlet.tpool.execute = lambda function, *args, **options: function(*args, **options)

from swift.common import utils   # noqa: E402

PIPELINE = ('catch_errors gatekeeper healthcheck domain_remap etag_quoter listing_formats bulk tempurl formpost '
            'tempauth staticweb copy container_quotas account_quotas slo dlo versioned_writes symlink').split()
OPTIONS = {
    'domain_remap': 'storage_domain = swift.test\nreseller_prefixes = AUTH, SERVICE',
    'tempauth': 'reseller_prefix = AUTH, SERVICE\nSERVICE_require_group = service',
    'bulk': 'delete_concurrency = 1',
    'slo': 'allow_async_delete = true\nconcurrency = 1\nrate_limit_segments_per_sec = 0',
    'dlo': 'rate_limit_segments_per_sec = 0',
    'versioned_writes': 'allow_versioned_writes = true\nallow_object_versioning = true',
}
CACHE_ENTRIES_MAX = 5000


class Cache:
    """In place of memcached. A token holds its own tempauth groups, so that accounts need no configuration."""

    def __init__(self):
        self.entries = {}

    def get(self, key, **_):
        if '/token/' in key:
            return float('inf'), base64.urlsafe_b64decode(key.split('AUTH_tk')[1]).decode()
        return self.entries.get(key)

    def set(self, key, value, **_):
        if len(self.entries) > CACHE_ENTRIES_MAX:
            self.entries.clear()
        # Quotas are judged by the cached usage, which Ringstack has exact.
        if not any(name.startswith('quota') for name in value.get('meta', {})):
            self.entries[key] = value

    def delete(self, key, **_):
        self.entries.pop(key, None)


def serve(listener, app):
    from swift.common.wsgi import SwiftHttpProtocol
    return eventlet.spawn(eventlet.wsgi.server, listener, app, log_output=False, protocol=SwiftHttpProtocol,
                          capitalize_response_headers=False)


def start_backends(folder):
    from swift.account.server import AccountController
    from swift.common import db
    from swift.common.ring import RingData
    from swift.container.server import ContainerController
    from swift.obj.server import ObjectController

    db.DB_PREALLOCATION = False
    (folder / 'devices/d').mkdir(parents=True, exist_ok=True)
    settings = {'devices': str(folder / 'devices'), 'mount_check': 'false', 'swift_dir': str(folder),
                'log_requests': 'false', 'fallocate_reserve': '0', 'container_update_timeout': '60',
                'node_timeout': '60', 'conn_timeout': '60'}
    servers = {'account': AccountController, 'container': ContainerController, 'object': ObjectController}
    listeners = {kind: eventlet.listen(('127.0.0.1', 0)) for kind in servers}
    for kind, listener in listeners.items():
        device = {'id': 0, 'region': 1, 'zone': 1, 'ip': '127.0.0.1', 'port': listener.getsockname()[1],
                  'device': 'd', 'weight': 1, 'meta': ''}
        RingData([array('H', [0] * 4)], [device], 30).save(str(folder / f'{kind}.ring.gz'))
    for kind, listener in listeners.items():
        serve(listener, servers[kind](settings))
    return settings | {'bind_ip': '127.0.0.1', 'bind_port': listeners['container'].getsockname()[1]}


def sync_containers(folder, settings):
    from swift.container.sync import ContainerSync

    config = folder / 'internal-client.conf'
    config.write_text(f'[DEFAULT]\nswift_dir = {folder}\n[pipeline:main]\npipeline = symlink proxy\n'
                      '[app:proxy]\nuse = egg:swift#proxy\n[filter:symlink]\nuse = egg:swift#symlink\n')
    daemon = ContainerSync(settings | {'internal_client_conf_path': str(config)})
    while True:
        daemon.run_once()
        eventlet.sleep(0.5)


def load_proxy(folder):
    from swift.common.wsgi import loadapp

    filters = ''.join(f'[filter:{name}]\nuse = egg:swift#{name}\n{OPTIONS.get(name, "")}\n' for name in PIPELINE)
    config = folder / 'proxy-server.conf'
    config.write_text(f'[DEFAULT]\nswift_dir = {folder}\n[pipeline:main]\npipeline = {" ".join(PIPELINE)} proxy\n'
                      '[app:proxy]\nuse = egg:swift#proxy\naccount_autocreate = true\nnode_timeout = 60\n'
                      f'conn_timeout = 60\npost_quorum_timeout = 60\nerror_suppression_interval = 0\n{filters}')
    pipeline, cache = loadapp(str(config)), Cache()
    return lambda environ, start: pipeline(environ.update({'swift.cache': cache}) or environ, start)


def main():
    folder = Path(sys.argv[1])
    (folder / 'swift.conf').write_text('[swift-hash]\nswift_hash_path_suffix = test\n'
                                       '[storage-policy:0]\nname = replicated-3\ndefault = yes\n')
    utils.SWIFT_CONF_FILE = str(folder / 'swift.conf')
    utils.fsync = utils.fdatasync = utils.fsync_dir = utils.drop_buffer_cache = lambda *_: None
    logging.disable(logging.CRITICAL)
    settings = start_backends(folder)
    if (folder / 'container-sync-realms.conf').exists():
        PIPELINE.insert(PIPELINE.index('bulk'), 'container_sync')
        eventlet.spawn(sync_containers, folder, settings)
    listener = eventlet.listen(('127.0.0.1', int(sys.argv[2]) if sys.argv[2:] else 0))
    proxy = serve(listener, load_proxy(folder))
    print(listener.getsockname()[1], flush=True)
    gc.freeze()
    gc.set_threshold(50000)
    proxy.wait()


if __name__ == '__main__':
    main()
