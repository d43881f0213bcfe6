#!/usr/bin/env tests/python
"""The package disables Debian's own daemons only where nobody uses them.
Method: its postinst, in a root of its own with a stand-in for systemctl, and a real etcd with Debian's defaults."""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from testkit.cloud import TOP, Report, check, until

report = Report()
NFS = {'nfs-ganesha', 'rpcbind', 'rpcbind.socket'}
ALL = {'etcd', 'haproxy', 'strongswan'} | NFS
FILES = {'run/systemd/system/x': '', 'usr/bin/etcd': '', 'usr/sbin/haproxy': '', 'usr/sbin/charon-systemd': '',
         'etc/default/etcd': '## etcd(1) daemon options\n\n  # ETCD_NAME="hostname"\n', 'bin/dpkg': '#!/bin/sh\n',
         'bin/systemctl': '#!/bin/sh\n[ "$2" != disable ] || echo "${4%.service}" >>"$DPKG_ROOT/disabled"\n',
         'usr/bin/ganesha.nfsd': '', 'etc/ganesha/ganesha.conf': '#EXPORT\n#{\n',
         'bin/rpcinfo': '#!/bin/sh\necho "   program vers proto"; echo "    100000    4   tcp"\n', 'disabled': ''}


def disabled(files=None):
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as root:
        for name, text in {**FILES, **(files or {})}.items():
            path = Path(root, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            if isinstance(text, Path):
                path.symlink_to(root / text)
                continue
            path.write_text(text)
            path.chmod(0o755)
        subprocess.run(['sh', TOP + '/tools/deb/postinst', 'triggered'], check=True, stdout=subprocess.DEVNULL,
                       env={'DPKG_ROOT': root, 'PATH': root + '/bin:/usr/bin:/bin'})
        return set(Path(root, 'disabled').read_text().split())


def etcdctl(*args):
    return subprocess.run(['etcdctl', *args], capture_output=True, env={**os.environ, 'ETCDCTL_API': '3'}).returncode


def with_etcd():
    until('etcd answers', lambda: etcdctl('get', 'key') == 0, 60)
    with report.test('unused services are disabled'):
        check(disabled() == ALL, disabled())
    with report.test('configured ones stay'):
        for service, name, text in (('etcd', 'etc/default/etcd', 'ETCD_NAME=mine\n'),
                                    ('etcd', 'etc/systemd/system/etcd.service.d/override.conf', ''),
                                    ('haproxy', 'etc/haproxy/haproxy.cfg', 'frontend web\n'),
                                    ('haproxy', 'etc/default/haproxy', 'CONFIG=/srv/haproxy.cfg\n'),
                                    ('strongswan', 'etc/swanctl/conf.d/office.conf', ''),
                                    ('strongswan', 'etc/systemd/system/strongswan.service', '')):
            check(disabled({name: text}) == ALL - {service}, name)
        check(disabled({'etc/ganesha/ganesha.conf': 'EXPORT {\n'}) == ALL - NFS)
        for name, text in (('etc/fstab', 'nas:/ /srv nfs defaults 0 0\n'), ('bin/rpcinfo', '#!/bin/sh\nexit 1\n'),
                           ('bin/rpcinfo', '#!/bin/sh\necho "    100003    3   tcp"\n')):
            check(disabled({name: text}) == ALL - {'rpcbind', 'rpcbind.socket'}, text)
        linked = {'srv/haproxy.cfg': 'frontend web\n', 'etc/haproxy/haproxy.cfg': Path('srv/haproxy.cfg')}
        check(disabled(linked) == ALL - {'haproxy'})
    with report.test('an etcd without configuration stays if it ever had a key'):
        check(etcdctl('put', 'key', 'value') == 0 and etcdctl('del', 'key') == 0)
        check(disabled() == ALL - {'etcd'})


def main():
    if sys.argv[1:] != ['isolated']:   # etcd's standard port must be this test's own.
        os.execv(TOP + '/tools/isolate', ['isolate', sys.argv[0], 'isolated'])
    with report.test('an etcd that does not answer stays'):
        check(disabled() == ALL - {'etcd'})
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as data:
        etcd = subprocess.Popen(['/usr/bin/etcd', '--data-dir', data, '--heartbeat-interval=20',
                                 '--election-timeout=100'], stderr=subprocess.DEVNULL)
        try:
            with_etcd()
        finally:
            etcd.kill()
            etcd.wait()
    report.exit()


main()
