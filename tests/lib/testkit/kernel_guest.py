"""Debian's kernel under QEMU, with this machine's programs. It has what this machine's may lack: NFS and NBD."""
import json
import os
import select
import shutil
import subprocess
from pathlib import Path

from testkit import images
from testkit.cloud import check, until

VIRTIOFSD = next(filter(os.path.exists, ['/usr/libexec/virtiofsd']), '/usr/lib/qemu/virtiofsd')
AGENT = str(Path(__file__).resolve().with_name('kernel_agent.py'))
CALL_S = 300


def missing():
    return next((f'no {name}' for name in ('qemu-system-x86_64', VIRTIOFSD) if not shutil.which(name)), None)


class KernelGuest:
    """`guest.NAME(...)` calls that function of kernel_agent.py. Its card is `tap`, in the namespace `space`."""

    def __init__(self, site, name, space, tap, mac, mib=256):
        self.name, self.console, socket = name, Path(site.dir, name + '.console'), f'{site.dir}/{name}.fs'
        self.spawn(site, [VIRTIOFSD, '--socket-path=' + socket, '-o', 'source=/,sandbox=chroot,cache=always'],
                   stderr=subprocess.DEVNULL)
        until('virtiofsd does not listen', lambda: os.path.exists(socket), 30)
        line = (f'console=ttyS0 quiet panic=-1 mitigations=off MODULES={os.path.realpath(images.path("modules"))} '
                f'cryptomgr.notests -- /usr/bin/python3 -IS {AGENT}')
        words = ['nsenter', '--net=/run/netns/' + space, 'qemu-system-x86_64', '-nodefaults', '-display', 'none',
                 '-no-reboot', '-accel', 'tcg,tb-size=128', '-cpu', 'max,la57=off', '-m', str(mib),
                 '-machine', 'q35,memory-backend=ram', '-object', f'memory-backend-memfd,id=ram,size={mib}M,share=on',
                 '-kernel', images.path('vmlinuz'), '-initrd', images.path('borrow.initrd'), '-append', line,
                 '-serial', f'file:{self.console}',
                 '-chardev', 'socket,id=fs,path=' + socket, '-device', 'vhost-user-fs-pci,chardev=fs,tag=host',
                 '-chardev', 'stdio,id=io', '-device', 'virtio-serial-pci', '-device', 'virtserialport,chardev=io',
                 '-netdev', f'tap,id=net,ifname={tap},script=no,downscript=no',
                 '-device', f'virtio-net-pci,netdev=net,mac={mac},romfile=']
        self.qemu = self.spawn(site, words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    @staticmethod
    def spawn(site, words, **options):
        process = site.enter_context(subprocess.Popen(words, **options))
        site.callback(process.kill)
        return process

    def await_boot(self, address, mtu=1500):
        self.answer()
        self.sh(f'hostname {self.name}; ip link set lo up')
        self.sh(f'ip link set eth0 mtu {mtu} up; ip addr add {address} dev eth0')

    def answer(self):
        line = select.select([self.qemu.stdout], [], [], CALL_S)[0] and self.qemu.stdout.readline()
        check(line, f'{self.name} does not answer:\n{self.console.read_text(errors="replace")[-3000:]}')
        answer = json.loads(line)
        check('error' not in answer, answer.get('error'))
        return answer['value']

    def __getattr__(self, function):
        def call(*arguments):
            self.qemu.stdin.write(json.dumps([function, *arguments]).encode() + b'\n')
            self.qemu.stdin.flush()
            return self.answer()
        return call
