#!/usr/bin/env tests/python
"""On three machines, a Linux guest boots from a restore that is still running. Its checksummed files survive kills of
its node and of the filler's, an outage of the target, and a live migration."""
import time

from testkit.cases import require
from testkit.cinder import Api
from testkit.cloud import Report, check, payload, until
from testkit.compute_hosts import open_lab
from testkit.fake_s3 import KEYS, FakeS3
from testkit.full_hosts import enclose, export_name, form, settle
from testkit.nbd_client import Disk
from testkit.network_lab import BASE, Switch, sh
from testkit.recovery import answer, reaches
from testkit.server_lab import SLOW_S, missing
from testkit.server_shell import Shell
from testkit.targets import add_target

FILES = 48
BALLAST = range(512 << 20, 712 << 20, 4 << 20)   # Behind the file system. It keeps the restore running.
PREPARE = ('mke2fs -q -t ext4 /dev/vdb 256M; mkdir -p /b; mount /dev/vdb /b; cd /b; '
           f'for i in $(seq {FILES}); do head -c 2000000 /dev/urandom >$i; md5sum $i >$i.sum; done; sync')
# Each round checks a file from the disk, and overwrites a piece of it. The loop ends at its first error.
WORK = ('work() { md5sum -c $1.sum && dd if=/dev/urandom of=$1 bs=9000 seek=7 count=3 conv=notrunc && '
        'md5sum $1 >$1.sum && sync && echo 1 >/proc/sys/vm/drop_caches; }')
LOOP = ('(n=0; until [ -e /dev/stop ]; do work $((n % 24 + 1)) || { touch /dev/failed; break; }; '
        'n=$((n+1)); echo >>/dev/rounds; sleep 2; done) >/dev/work.log 2>&1 & true')
report = Report()


def work_goes_on():
    with Shell(lab, server) as shell:
        def rounds():
            words = shell('ls /dev | grep failed && tail /dev/work.log; echo rounds $(wc -l </dev/rounds)')
            check('failed' not in words, words)
            return int(words[words.index('rounds') + 1])
        before = rounds()
        until('the guest works', lambda: rounds() > before + 1, SLOW_S, pause=1)
    check(lab.api.ok(200, 'GET', path)['restore']['status'] == 'restoring')


def set_limit(rate):
    sh(hosts[0].space, f'{hosts[0].process.program} target set far --limit {rate} --data {hosts[0].data}')


def home():
    return next(host for host in hosts if host.name == lab.show(server)['OS-EXT-SRV-ATTR:host'])


require(report, 'lazy_guest', missing())
enclose()
with Switch() as site:
    hosts = form(site)
    far, lab = FakeS3(host=hosts[0].ip), open_lab(hosts[0])
    far.make('vault')
    add_target(hosts[0].data, 'far', far.url, KEYS, '--bucket', 'vault', '--all-projects')
    mapping = {'source_type': 'volume', 'destination_type': 'volume', 'uuid': lab.new_volume()}
    with Disk(BASE + 9, export_name(Api(hosts[0]), mapping['uuid']), hosts[0].ip) as disk:
        for at in BALLAST:
            disk.write(at, payload(at, BALLAST.step))
    server = lab.create(block_device_mapping_v2=[mapping])
    lab.reach(server, 'ACTIVE')
    lab.says(server, r'(?s)(?=.*login:).*guest ready')
    with Shell(lab, server) as shell:
        shell(PREPARE)
        check(shell('cat *.sum | md5sum -c | grep -c OK') == [str(FILES)])
    point = answer(lab.api, 'backup', 'create', '--server', server, '--target', 'far')
    lab.delete(server)
    with report.test('the guest boots and works while its restore runs', essential=True):
        set_limit('1M')
        began = time.monotonic()
        restore = answer(lab.api, 'backup', 'restore', point['id'], '--detach')
        server, path = restore['server_id'], '/restores/' + restore['id']
        lab.reach(server, 'ACTIVE')
        report.note(f'active after {time.monotonic() - began:.0f} s')
        lab.says(server, r'(?s)(?=.*login:).*guest ready')
        report.note(f'booted after {time.monotonic() - began:.0f} s')
        with Shell(lab, server) as shell:
            for line in 'mkdir -p /b; mount /dev/vdb /b; cd /b; touch /dev/rounds', WORK, LOOP:
                shell(line)
        work_goes_on()
    with report.test('it survives a kill of its node while the target is away'):
        far.outage = 503, 'SlowDown'
        victim = home()
        victim.process.kill()
        victim.process.start()
        settle(hosts)
        far.outage = None
        work_goes_on()
    with report.test('it survives a live migration'):
        lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': None, 'block_migration': 'auto'}, version='2.30')
        check(home() != victim)
        work_goes_on()
    with report.test('it survives a kill of each other node'):
        for host in set(hosts) - {victim}:
            host.process.kill()
            host.process.start()
            settle(hosts)
        work_goes_on()
    with report.test('after the restore, all files are whole without the target'):
        set_limit('1G')
        reaches(lab.api, path, 'completed', seconds=SLOW_S)
        far.outage = 503, 'SlowDown'
        with Shell(lab, server) as shell:
            shell('touch /dev/stop; wait; echo 3 >/proc/sys/vm/drop_caches')
            check(shell('cat *.sum | md5sum -c | grep -c OK') == [str(FILES)])
            check(shell('ls /dev | grep failed; dmesg | grep -E "I/O error|EXT4-fs error"') == [])
    lab.delete(server)
report.exit()
