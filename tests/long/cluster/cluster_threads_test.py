#!/usr/bin/env tests/python
"""Three nodes under ThreadSanitizer, with volumes and objects on four loops each. SECONDS_EACH: of each load (30)."""
import os
import subprocess
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import PROGRAM, TOP, Report, check, counter, until
from testkit.lab import Lab, all_in_service

SANITIZED = Path(TOP, os.environ.get('B', 'build'), 'san-thread/ringstack')
SECONDS = os.environ.get('SECONDS_EACH', '30')
PATTERNS = ('4k', 8), ('64k', 4), ('1m', 2)
SUPPRESSIONS = '''
# RocksDB is not instrumented, so its own synchronization cannot be seen.
called_from_lib:librocksdb.so
race:librocksdb.so
# That synchronization also guards the cached blocks, which LZ4 writes and a compaction reads.
# The rule also hides LZ4's copies of volume frames.
called_from_lib:liblz4.so
# OpenSSL parses a CA's key identifier in the first handshake, and publishes it with an atomic that cannot be seen.
race:ASN1_STRING_cmp
'''


def sanitize(machine, top):
    rules = Path(top, 'suppressions')
    rules.write_text(SUPPRESSIONS)
    machine.process.program = str(SANITIZED)
    machine.process.env = {'RINGSTACK_LOOPS': '4', 'RINGSTACK_OBJECT_CACHE': 'yes',
                           'TSAN_OPTIONS': f'suppressions={rules} log_path={top}/tsan report_mutex_bugs=0'}


def start_volumes(machine, volumes):
    """Writes, reads back and verifies."""
    command = ['fio', '--ioengine=nbd', '--thread', '--size=8m', '--rw=randwrite', '--verify=crc32c',
               '--verify_fatal=1', '--verify_backlog=64', '--verify_state_save=0', '--time_based',
               f'--runtime={SECONDS}']
    for volume, (size, depth) in zip(volumes, PATTERNS, strict=True):
        command += [f'--name={volume}', f'--uri=nbd+unix:///{volume}?socket={machine.data}/nbd.sock', f'--bs={size}',
                    f'--iodepth={depth}']
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def start_objects(machine):
    return subprocess.Popen([PROGRAM, 'bench', f'--auth-url=http://127.0.0.1:{machine.base + 1}/auth/v1.0',
                             '--user=admin:admin', f'--key={lab.password}', f'--container={machine.name}', '--op=mixed',
                             '--size=64k', '--objects=20', '--concurrency=4', f'--secs={SECONDS}'],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def load(nodes, meanwhile):
    writes = [counter(node, 'disk_writes') for node in nodes]
    loads = [start_volumes(node, volumes[node.name]) for node in nodes] + [start_objects(node) for node in nodes]
    for process in loads:
        lab.callback(process.kill)
    until('every node writes', lambda: all(counter(node, 'disk_writes') > before + 20
                                           for node, before in zip(nodes, writes, strict=True)))
    meanwhile()
    for process in loads:
        output = process.communicate()[0]
        check(process.returncode == 0, output)
    for node in nodes:
        print(f'# volumes of {node.name}: {counter(node, "disk_writes")} writes, {counter(node, "disk_reads")} reads')


def snapshot_all():
    for volume in volumes[machines[0].name]:
        created = api.ok(202, 'POST', '/snapshots', {'snapshot': {'volume_id': volume, 'force': True}})['snapshot']
        path = '/snapshots/' + created['id']
        until('the snapshot is made', lambda path=path: api.ok(200, 'GET', path)['snapshot']['status'] == 'available')


def restart_last():
    machines[-1].process.kill()
    machines[-1].process.start()


report = Report()
subprocess.run(['make', '-s', '-j2', 'SAN=thread', 'sanitized'], cwd=TOP, check=True)
with Lab() as lab:
    machines = [lab.machine(name, 0, 0) for name in 'abc']
    for member in machines:
        sanitize(member, lab.top)
    lab.form(machines, '--policies', 'replicated-3', roles='control storage proxy')
    api = Api(machines[0], password=lab.password)
    volumes = {member.name: [api.volume()['id'] for _ in PATTERNS] for member in machines}
    with report.test('volumes and objects are busy on all nodes, beside snapshots'):
        load(machines, snapshot_all)
    with report.test('a node is killed and returns under load'):
        load(machines[:2], restart_last)
        all_in_service(machines[0], 6)
    with report.test('the nodes stop, and ThreadSanitizer has reported nothing'):
        statuses = [member.process.stop() for member in machines]
        found = ''.join(path.read_text() for path in Path(lab.top).glob('tsan.*'))
        check(not found, found[:20000])
        check(statuses == [0, 0, 0], statuses)
report.exit()
