"""A disk that boots the tiny guest by UEFI and counts its boots, and commands for its TPM."""
import subprocess

from testkit import images
from testkit.cloud import check

# Run by the firmware's shell: a variable grows by one byte at each boot.
STARTUP = '\r\n'.join(['set boots x%boots%', 'echo counted %boots%.', 'fs0:',
                       'vmlinuz.efi initrd=initrd console=ttyS0 quiet', ''])
# TPM 2.0 commands on one byte at NV index 0x1500000, with the owner's empty password.
PASSWORD = '00000009 40000009 0000 00 0000'
NV_DEFINE = '0000012a 40000001' + PASSWORD + '0000 000e 01500000 000b 00020002 0000 0001'
NV_WRITE = '00000137 40000001 01500000' + PASSWORD + '0001 %02x 0000'
NV_READ = '0000014e 40000001 01500000' + PASSWORD + '0001 0000'


def uefi_disk(folder):
    path = folder + '/uefi.raw'
    subprocess.run(['mformat', '-C', '-T', '65536', '-i', path], check=True)
    for source, name in (images.path('vmlinuz'), 'vmlinuz.efi'), (images.path('initrd'), 'initrd'):
        subprocess.run(['mcopy', '-i', path, source, '::' + name], check=True)
    subprocess.run(['mcopy', '-i', path, '-', '::startup.nsh'], input=STARTUP.encode(), check=True)
    return path


def tpm(shell, command):
    body = bytes.fromhex(command)
    escaped = ''.join('\\x%02x' % b for b in b'\x80\x02' + (6 + len(body)).to_bytes(4, 'big') + body)
    words = shell("printf '%s' >/tmp/c; (cat /tmp/c | dd status=none >&3; od -An -v -tx1 <&3) 3<>/dev/tpm0" % escaped)
    check(words[6:10] == ['00'] * 4, words)
    return bytes.fromhex(''.join(words))
