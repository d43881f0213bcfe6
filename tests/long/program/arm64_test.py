#!/usr/bin/env tests/python
"""The arm64 package under QEMU, alone and together with the x86-64 program. `make test-long T=arm64` builds both."""
import json
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from testkit import cinder, pages, s3_client
from testkit.cloud import PASSWORD, PROGRAM, TOP, Cloud, Report, check, free_base, payload, until
from testkit.lab import Lab, all_in_service
from testkit.members import start, wait
from testkit.nbd_client import Disk
from testkit.terminal import Terminal

BUILD, QEMU = TOP + '/build/arm64', TOP + '/tools/arm64/run'
WHY = 'the compute role does not run on arm64, because all guests are x86-64'
POLICIES, ROLES = ('replicated-3', 'ec-4-2'), 'control storage proxy'
INSTRUCTIONS = {'parity': r'\btbl +v', 'xxh3': r'\bum(lal|ull)2? +v', 'crc32': r'\bcrc32x\b', 'crc32c': r'\bcrc32cx\b',
                'crc64': r'\bpmull2 +v'}
report = Report()


def run(*command, status=0):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600)
    check(done.returncode == status, done)
    return done.stdout.strip()


def script(path, *command):
    Path(path).write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    os.chmod(path, 0o755)
    return path


def install(top):
    """Returns a command that runs the package's program, for which /usr/bin/etcd is Debian's arm64 build."""
    [package] = map(str, Path(BUILD, 'deb').glob('*.deb'))
    fields = dict(re.findall(r'^(\w+): (.*)', run('dpkg-deb', '--field', package), re.M))
    check(fields['Architecture'] == 'arm64' and package.endswith('_arm64.deb'))
    check(all(name in fields['Depends'] for name in ('libc6 (>=', 'libisal2', 'libxxhash0', 'librocksdb')))
    check('etcd-server' in fields['Recommends'] and not re.search('x86|libvirt', fields['Recommends']))
    run('dpkg-deb', '--extract', package, top + '/root')
    etcd = script(top + '/etcd', QEMU, BUILD + '/sysroot/usr/bin/etcd')
    program = script(top + '/ringstack', 'unshare', '--mount', 'sh', '-ec',
                     'mount --bind "$0" /usr/bin/etcd; exec "$@"', etcd, QEMU, top + '/root/usr/bin/ringstack')
    check(run(program, '--version') == run(PROGRAM, '--version'))
    return program


def vector_code(top):
    def compute(*command):
        return subprocess.run(command, input=payload('data', 20000), stdout=subprocess.PIPE, check=True).stdout

    log, program = Path(top, 'instructions'), '/tests/long/program/arm64_vectors'
    traced = QEMU, '-d', 'in_asm', '-D', log, BUILD + program
    nothing = compute(*traced, 'nothing')
    baseline = log.read_text()
    for name, instruction in INSTRUCTIONS.items():
        log.unlink()
        check(compute(*traced, name) == compute(TOP + '/build' + program, name) != nothing, name)
        check(len(re.findall(instruction, log.read_text())) > len(re.findall(instruction, baseline)), name)


def first_object(arm):
    cloud = Cloud()
    cloud.process.program = arm
    with cloud, Terminal(cloud.dir) as terminal:
        check(WHY in cloud.process.banner)
        output = terminal.run(''.join(pages.blocks(pages.section(TOP + '/README.md', 'A first object'), 'sh')))
        check(output.count('hello, ring') == 2)
        check(cloud.process.stop() == 0)


def refusals(lab, arm):
    machine = lab.machine('a', None, None, None, program=arm)
    for option in '--compute', '--nat':
        check(WHY in run(arm, 'dev', '--data', machine.data, option, status=2))
    options = machine.options('--roles', ROLES + ' compute')
    check(WHY in run(arm, 'cluster', 'init', *options, status=1))
    check(not os.path.exists(machine.data) and not os.path.exists(machine.config))
    run(PROGRAM, 'cluster', 'init', '--etcd', 'none', *options)
    for more in [], ['--check']:
        check(WHY in run(arm, 'node', '--config', machine.config, *more, status=2))
    doctor = arm, 'doctor', '--json', '--data', lab.top, '--port-base', str(free_base())
    for more, status, verdict in ([], 0, 'ok'), (['--compute'], 1, 'error'):
        findings = {one['check']: one for one in json.loads(run(*doctor, *more, status=status))}
        check(findings['cpu']['status'] == verdict and WHY in findings['cpu']['message'] and 'kvm' not in findings)


def moved_drives(lab, first, second):
    """Each start reads what the earlier ones wrote. A kill leaves journals to replay, and a stop leaves tables."""
    cloud, lab.password = Cloud('--no-compute', '--policy', 'ec-4-2'), PASSWORD
    lab.push(cloud)
    volumes, data = [], payload('data', (2 << 20) + 4096)
    for turn, program in enumerate((first, second, first)):
        cloud.process.program = program
        cloud.start()
        s3 = s3_client.clients(cloud)[0]
        lab.read_all(cloud)
        for earlier, volume in enumerate(volumes):
            check(s3.get_object(Bucket='ec-4-2', Key=f'sealed{earlier}', ChecksumMode='ENABLED')['Body'].read() == data)
            with Disk(cloud.base + 9, volume) as disk:
                check(disk.read(0, len(data) + 4096) == data + data[:4096])
        for policy in POLICIES:
            for letter in 'zé':   # The order of these depends on the sign of a char.
                lab.write(cloud, policy, 4, f'{letter}{turn}-')
        listed = ['/replicated-3/' + name for name in lab.client(cloud).listing('replicated-3')]
        check(listed == sorted(path for path in lab.objects if path.startswith('/replicated-3/')))
        s3.put_object(Bucket='ec-4-2', Key=f'sealed{turn}', Body=data, ServerSideEncryption='AES256',
                      ChecksumAlgorithm='CRC32')
        volumes.append(cinder.Api(cloud).volume()['id'])
        with Disk(cloud.base + 9, volumes[-1]) as disk:
            disk.write(0, data)
            disk.write(len(data), data[:4096])
        if turn == 0:
            cloud.process.kill()
        else:
            check(cloud.process.stop() == 0)


def exchange(lab, machines, prefix):
    for machine in machines:
        for policy in POLICIES:
            lab.write(machine, policy, 8, prefix + machine.name)
    for machine in machines:
        lab.read_all(machine)


def mixed_cluster(lab, arm):
    machines = a, b, c = [lab.machine(name, None, None, program=program)
                          for name, program in zip('abc', (arm, PROGRAM, PROGRAM))]
    with report.test('an arm64 machine founds a cluster with two of x86-64, and each reads all', essential=True):
        lab.form(machines, '--policies', ' '.join(POLICIES), roles=ROLES)
        exchange(lab, machines, 'whole')
    with report.test('neither set-roles nor join gives an arm64 machine the compute role'):
        config = Path(a.config).read_text()
        check(WHY in run(arm, 'cluster', 'set-roles', '--config', a.config, *ROLES.split(), 'compute', status=1))
        options = lab.machine('d').options('--roles', 'compute')
        check(WHY in run(arm, 'cluster', 'join', lab.token, *options, status=1))
        check(Path(a.config).read_text() == config and len(b.status()['nodes']) == 3)
    with report.test('without one machine, each architecture decodes the parity of the other'):
        c.process.kill()
        exchange(lab, (a, b), 'degraded')
    with report.test('two machines change their architecture, with their drives and their etcd members'):
        for machine, program in (c, arm), (a, PROGRAM):
            machine.process.stop()
            machine.program = machine.process.program = program
            wait(start(machine))
            all_in_service(b, 6)
        b.process.kill()
        until('the two are a majority of etcd', lambda: subprocess.run(
            [PROGRAM, 'cluster', 'token', '--data', c.data], capture_output=True).returncode == 0, 90)
        exchange(lab, (a, c), 'moved')


def main(top):
    with report.test('the package is for arm64, and its program runs', essential=True):
        arm = install(top)
    with report.test('parity and checksums use vector or CRC instructions, and equal those of x86-64'):
        vector_code(top)
    with report.test("the README's first object"):
        first_object(arm)
    with Lab() as lab, report.test('dev, init, node and doctor refuse the compute role, and say why'):
        refusals(lab, arm)
    with Lab() as lab, report.test('drives of x86-64 move to arm64 and back'):
        moved_drives(lab, PROGRAM, arm)
    with Lab() as lab, report.test('drives of arm64 move to x86-64 and back'):
        moved_drives(lab, arm, PROGRAM)
    with Lab() as lab:
        mixed_cluster(lab, arm)


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as folder:
    main(folder)
report.exit()
