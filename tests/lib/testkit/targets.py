"""Targets for a test's cloud."""
import subprocess

from testkit.cloud import PROGRAM, check
from testkit.keystone import host_of


def target(data, *args, secret=None):
    """Runs `ringstack target ARGS` against the node with this data directory."""
    if secret is not None:
        args += ('--secret-key-file', '-')
    return subprocess.run([PROGRAM, 'target', *args, '--data', data], input=secret, capture_output=True, text=True,
                          timeout=120)


def add_target(data, name, endpoint, keys, *options):
    """'keys' has 'access' and 'secret', like those of s3_client.clients(). Options: '--bucket', '--project', ..."""
    done = target(data, 'add', name, '--endpoint', endpoint, '--access-key', keys['access'], *options,
                  secret=keys['secret'])
    check(done.returncode == 0, done.stderr)


def endpoint_of(cloud):
    return 'http://%s:%d' % (host_of(cloud), cloud.base + 1)
