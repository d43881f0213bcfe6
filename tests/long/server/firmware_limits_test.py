#!/usr/bin/env tests/python
"""OVMF starts a loader that is signed under a certificate of 2023, and maps a BAR of 32 GiB on an Intel CPU model.

The certificates are made here with Microsoft's names, because the test must sign with them."""
import json
import re
import subprocess
import tempfile
from pathlib import Path

from testkit import images
from testkit.cloud import PROGRAM, Cloud, Report, check, openssl, until
from testkit.hosts import run
from testkit.server_lab import SLOW_S, ServerLab

NAMES = {'windows': 'Windows UEFI CA 2023', 'linux': 'Microsoft UEFI CA 2023',
         'kek': 'Microsoft Corporation KEK 2K CA 2023', 'other': 'Another Vendor CA 2023'}


def make_certificates(folder):
    for file, name in NAMES.items():
        openssl('req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=' + name, '-keyout', file + '.key',
                '-out', file + '.pem', cwd=folder)
    offered = Path(folder, 'offered/db')
    offered.mkdir(parents=True)
    openssl('x509', '-in', 'windows.pem', '-outform', 'DER', '-out', 'offered/db/windows uefi.crt', cwd=folder)
    bundle = ''.join(Path(folder, file + '.pem').read_text() for file in ('other', 'linux', 'kek'))
    (offered.parent / 'bundle.pem').write_text(bundle)
    return str(offered.parent)


def boots(lab, folder, signer):
    """Debian's own signature on the kernel is unknown to the firmware."""
    disk, loader = f'{folder}/{signer}.raw', f'{folder}/{signer}.efi'
    run('sbsign', '--key', f'{folder}/{signer}.key', '--cert', f'{folder}/{signer}.pem', '--output', loader,
        images.path('vmlinuz'))
    run('mformat', '-C', '-T', '65536', '-i', disk)
    run('mmd', '-i', disk, '::EFI', '::EFI/BOOT')
    run('mcopy', '-i', disk, loader, '::EFI/BOOT/BOOTX64.EFI')
    image = lab.new_image(signer, disk, hw_firmware_type='uefi', os_secure_boot='required', os_shutdown_timeout='0')
    server = lab.create(imageRef=image, flavorRef='u')
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'Access Denied|Secure Boot is enabled')
    console = lab.api.ok(200, 'POST', f'/servers/{server}/action', {'os-getConsoleOutput': {}})['output']
    lab.delete(server)
    return 'Secure Boot is enabled' in console


def cpu_option(lab, name, specs):
    lab.new_flavor(name, specs)
    server = lab.create(flavorRef=name)
    lab.reach(server, 'ACTIVE')
    words = Path('/proc', *lab.guests(), 'cmdline').read_text().split('\0')
    lab.delete(server)
    return words[words.index('-cpu') + 1]


def maps_large_bar(cpu):
    """By QEMU's test device, which no server can be given. Without room for it, the firmware prints nothing."""
    with tempfile.NamedTemporaryFile() as console, subprocess.Popen(
            ['qemu-system-x86_64', '-nodefaults', '-display', 'none', '-serial', 'file:' + console.name,
             '-monitor', 'stdio', '-machine', 'q35', '-m', '256', '-cpu', cpu, '-snapshot',
             '-device', 'pci-testdev,membar=32G',
             '-drive', 'if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd',
             '-drive', 'if=pflash,format=raw,file=/usr/share/OVMF/OVMF_VARS_4M.fd', '-device', 'virtio-rng-pci'],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as qemu:
        try:
            until('the firmware is through', lambda: b'BdsDxe' in Path(console.name).read_bytes(), SLOW_S)
            devices, _ = qemu.communicate('info pci\nquit\n', SLOW_S)
        finally:
            qemu.kill()
    check('1b36:0005' in devices, devices)
    found = re.search(r'BAR2: 64 bit prefetchable memory at (0x\w+)', devices)
    return bool(found) and 0 < int(found[1], 16) < 1 << 52


def firmware_finding(cloud):
    findings = subprocess.run([PROGRAM, 'doctor', '--json', '--data', cloud.data], stdout=subprocess.PIPE).stdout
    return next(finding for finding in json.loads(findings) if finding['check'] == 'firmware')


report = Report()
with tempfile.TemporaryDirectory() as top, Cloud('--virt-type', 'qemu', '--cpu-model', 'Nehalem', '--drives', '3',
                                                 '--secure-boot-certificates', make_certificates(top)) as dev:
    servers = ServerLab(dev, images.path('guest.raw'))
    servers.new_flavor('u', {'trait:CUSTOM_SECURE_BOOT_2023': 'required'}, ram=256)
    with report.test('both generations are enrolled, and doctor says so'):
        check(firmware_finding(dev)['status'] == 'ok')
        template = Path(dev.data, 'servers/secure-boot.fd').read_bytes()
        check(b'Windows Production PCA 2011' in template[template.rindex('db\0'.encode('utf-16le')):])
    with report.test('a loader boots under the certificate of 2023, and not under another one in the folder'):
        check(boots(servers, top, 'windows'))
        check(not boots(servers, top, 'other'))
    with report.test('a server gets the address width that it asks for'):
        option = cpu_option(servers, 'emulate', {'hw:maxphysaddr_mode': 'emulate', 'hw:maxphysaddr_bits': '42'})
        check('phys-bits=42' in option, option)
    with report.test("a BAR of 32 GiB is mapped with the host's address width"):
        check(maps_large_bar(cpu_option(servers, 'wide', {'hw:maxphysaddr_mode': 'passthrough'})))
report.exit()
