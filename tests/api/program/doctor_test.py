#!/usr/bin/env tests/python
"""`ringstack doctor` finds each planted fault and names its fix. Faults are planted in a private mount namespace."""
import json
import socket
import subprocess
import tempfile

from testkit.cloud import PROGRAM, Report, check, free_base

BASE = free_base()
NOBODY = 'setpriv --reuid=65534 --regid=65534 --clear-groups'


def doctor(*options, setup=':', wrapper='', data=('--data', tempfile.gettempdir())):
    """(exit status, findings that are not ok)"""
    # By descriptor, because another user may not be able to reach the program's path.
    script = '%s && exec %s /proc/self/fd/9 "$@" 9<"$0"' % (setup, wrapper)
    result = subprocess.run(['unshare', '--mount', 'sh', '-c', script, PROGRAM, 'doctor', '--json', '--port-base',
                             str(BASE), *data, *options], stdout=subprocess.PIPE, text=True)
    findings = [f for f in json.loads(result.stdout) if f['status'] != 'ok']
    check(result.returncode == any(f['status'] == 'error' for f in findings), result)
    return result.returncode, findings


def finds(name, status, fix, *options, **how):
    _, findings = doctor(*options, **how)
    check(any((f['check'], f['status']) == (name, status) and fix in f['fix'] for f in findings), findings)


report = Report()
with report.test('doctor: a machine that runs the tests has no error'):
    code, found = doctor()
    check(code == 0, found)
with report.test('doctor: root is needed only for servers'):
    finds('root', 'error', 'sudo', wrapper=NOBODY)
    check(doctor('--no-compute', wrapper=NOBODY)[0] == 0)
with report.test('doctor: a port in use'):
    with socket.create_server(('127.0.0.1', BASE + 2)):
        finds('ports', 'error', ':%d' % (BASE + 2))
with report.test('doctor: missing packages'):
    finds('packages', 'error', 'install dnsmasq-base', setup='mount -t tmpfs none /usr/sbin')
    finds('smart', 'warning', 'install smartmontools', setup='mount -t tmpfs none /usr/sbin')
    finds('packages', 'warning', 'install e2fsprogs', setup='mount -t tmpfs none /usr/sbin')
    finds('packages', 'warning', 'install nfs-ganesha-vfs',
          setup='mount -t tmpfs none /usr/lib/x86_64-linux-gnu/ganesha')
    finds('packages', 'warning', 'install ovmf', setup='mount -t tmpfs none /usr/share/OVMF')
with report.test("doctor: Secure Boot without Microsoft's certificates of 2023"):
    finds('firmware', 'warning', 'secure-boot-certificates',
          setup='mount --bind /usr/share/OVMF/OVMF_VARS_4M.snakeoil.fd /usr/share/OVMF/OVMF_VARS_4M.ms.fd && '
                'mount -t tmpfs none /usr/lib/python3')
with report.test('doctor: no KVM, a missing kernel module, no namespaces'):
    finds('kvm', 'warning', 'VT-x', setup='mount -t tmpfs none /dev')
    finds('modules', 'error', 'modprobe tun', setup='mount -t tmpfs none /dev')
    finds('modules', 'error', 'CAP_SYS_ADMIN', wrapper='setpriv --bounding-set=-sys_admin --inh-caps=-all')
with report.test('doctor: a low limit, a full or read-only data directory'):
    finds('limits', 'warning', 'nofile', setup='ulimit -n 1024')
    finds('data', 'warning', 'free some space', '--data', '/mnt/new', setup='mount -t tmpfs -o size=1m none /mnt')
    finds('data', 'error', '--data', '--data', '/mnt', setup='mount -t tmpfs -o ro none /mnt')
with report.test('doctor: it checks the data directory of the package, and asks for sudo to check the ports'):
    installed = 'cd / && mount -t tmpfs -o size=1m none /var/lib && mkdir -m 700 /var/lib/ringstack'
    check(any('/var/lib/ringstack has 0 GiB' in f['message'] for f in doctor(data=(), setup=installed)[1]))
    with socket.create_server(('127.0.0.1', BASE + 2)):
        finds('ports', 'warning', 'sudo', '--no-compute', data=(), setup=installed, wrapper=NOBODY)
report.exit()
