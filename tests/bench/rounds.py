"""Rounds of `ringstack bench` beside other work."""
import json
import subprocess

from testkit import cloud


def load(c, container, op, *more):
    url = 'http://127.0.0.1:%d/auth/v1.0' % (c.base + 1)
    done = subprocess.run([cloud.PROGRAM, 'bench', '--auth-url', url, '--user', 'admin:admin', '--key', cloud.PASSWORD,
                           '--container', container,
                           '--op', op, '--json', *more], stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(done.stdout)


def short(results):
    """The median of some rounds."""
    return {name: sorted(value(r) for r in results)[len(results) // 2] for name, value in
            (('per_s', lambda r: r['ops_per_s']), ('p50_ms', lambda r: r['latency_ms']['p50']),
             ('p99_ms', lambda r: r['latency_ms']['p99']))}
