"""Boot disks with the tiny guest's kernel, for UEFI and BIOS, and commands for a TPM."""
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit import images
from testkit.cloud import check

OPTIONS = 'initrd=initrd console=ttyS0 quiet mitigations=off cryptomgr.notests'
# Run by the firmware's shell: a variable grows by one byte at each boot.
STARTUP = '\r\n'.join(['set boots x%boots%', 'echo counted %boots%.', 'fs0:',
                       f'vmlinuz.efi {OPTIONS} boots=%boots%', ''])
SYSLINUX = f'DEFAULT linux\nLABEL linux\n  LINUX vmlinuz.efi\n  APPEND {OPTIONS}\n'
# TPM 2.0 commands on one byte at NV index 0x1500000, with the owner's empty password.
PASSWORD = '00000009 40000009 0000 00 0000'
NV_DEFINE = '0000012a 40000001' + PASSWORD + '0000 000e 01500000 000b 00020002 0000 0001'
NV_WRITE = '00000137 40000001 01500000' + PASSWORD + '0001 %02x 0000'
NV_READ = '0000014e 40000001 01500000' + PASSWORD + '0001 0000'
DRIVERS = ('virtio', 'virtio_ring', 'virtio_pci_legacy_dev', 'virtio_pci_modern_dev', 'virtio_pci', 'virtio_blk',
           'failover', 'net_failover', 'virtio_net')
BARE_INIT = f'''#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc   # Through it, the shell finds the other applets.
mount -t devtmpfs dev /dev
for m in {" ".join(DRIVERS)}; do insmod /modules/$m.ko; done
'''


def uefi_disk(folder, initrd=None):
    path = folder + '/uefi.raw'
    subprocess.run(['mformat', '-C', '-T', '65536', '-i', path], check=True)
    for source, name in (images.path('vmlinuz'), 'vmlinuz.efi'), (initrd or images.path('initrd'), 'initrd'):
        subprocess.run(['mcopy', '-i', path, source, '::' + name], check=True)
    subprocess.run(['mcopy', '-i', path, '-', '::startup.nsh'], input=STARTUP.encode(), check=True)
    return path


def bare_disk(folder, script):
    """Boots under both firmwares into a BusyBox script, which is several times quicker than the whole tiny guest."""
    initrd = folder + '/initrd'
    with tempfile.TemporaryDirectory() as root:
        modules = ' '.join(f'modules/{name}.ko' for name in DRIVERS)
        subprocess.run(f'mkdir bin dev proc; xz -dc {images.path("initrd")} | cpio --quiet -id {modules}',
                       shell=True, check=True, cwd=root)
        shutil.copy('/bin/busybox', root + '/bin')
        Path(root, 'init').write_text(BARE_INIT + script)
        Path(root, 'init').chmod(0o755)
        subprocess.run(f'find . | cpio --quiet -o -H newc >{initrd}', shell=True, check=True, cwd=root)
    path = uefi_disk(folder, initrd)
    subprocess.run(['mcopy', '-i', path, '-', '::syslinux.cfg'], input=SYSLINUX.encode(), check=True)
    subprocess.run(['syslinux', '--install', path], check=True)
    return path


def tpm_request(command):
    body = bytes.fromhex(command)
    return b'\x80\x02' + (6 + len(body)).to_bytes(4, 'big') + body


def tpm(shell, command):
    escaped = ''.join('\\x%02x' % b for b in tpm_request(command))
    words = shell("printf '%s' >/tmp/c; (cat /tmp/c | dd status=none >&3; od -An -v -tx1 <&3) 3<>/dev/tpm0" % escaped)
    check(words[6:10] == ['00'] * 4, words)
    return bytes.fromhex(''.join(words))
