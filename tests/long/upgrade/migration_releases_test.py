#!/usr/bin/env tests/python
"""Goal: a guest migrates live between hosts of 0.3 and of this release, and its disk keeps its bytes and cache mode.
Method: three machines with all roles, of which one is upgraded. A real guest of each release goes there and back."""
import os

from testkit import older
from testkit.cloud import PROGRAM, Report, check
from testkit.compute_hosts import open_lab
from testkit.full_hosts import enclose, form, reload, settle
from testkit.network_lab import Switch
from testkit.server_lab import missing
from testkit.server_shell import Shell

report = Report()


def there_and_back(home, away, cache_mode):
    server = lab.create(host=home.name, version='2.74')
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'guest ready')
    words = []
    for host in home, away, home:
        if words:
            moved = lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': host.name, 'block_migration': 'auto'},
                            version='2.30')
            check(moved['OS-EXT-SRV-ATTR:host'] == host.name)
        words.append(os.urandom(8).hex())
        with Shell(lab, server) as shell:
            shell(f'echo {words[-1]} >>/words; sync; echo 3 >/proc/sys/vm/drop_caches')
            check(shell('cat /words') == words)
            check(' '.join(shell('cat /sys/block/vda/cache_type')) == cache_mode)
    lab.delete(server)


if missing():
    report.skip('migration between releases', missing())
    report.exit()
OLD = older.build('6ceb09c3')
enclose()
with Switch() as site:
    first, new, old = hosts = form(site, OLD)
    lab = open_lab(first)
    new.install(PROGRAM)
    reload(new.process)
    settle(hosts)
    with report.test('a guest without a write cache visits a host of 0.3'):
        there_and_back(new, old, 'write through')
    with report.test('a guest of 0.3 keeps its write cache on an upgraded host'):
        there_and_back(old, new, 'write back')
report.exit()
