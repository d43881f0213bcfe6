"""Compute hosts in namespaces that join a cluster, and what their guests may open."""
import ctypes
import glob
import json
import os

from testkit import images
from testkit.cloud import PASSWORD, check
from testkit.guest_net import enter
from testkit.network_lab import BASE, NetworkHost
from testkit.server_lab import ServerLab

SHARED_USER = 64055


def configure(machine, *lines):
    with open(machine.config) as f:
        text = f.read()
    with open(machine.config, 'w') as f:
        f.write(text.replace('[self]', '\n'.join(('[self]',) + lines)))


def form_first(site, *options):
    """The test is on it from then on."""
    first = NetworkHost(site, 1)
    first.base = BASE
    token = first.form('init', '--listen', '127.0.0.1', *options,
                       *(f'--drive={site.dir}/drive{i}' for i in range(3)))['token']
    with open(site.dir + '/password', 'w') as f:
        f.write(PASSWORD)
    configure(first, f'admin-password-file = {site.dir}/password')
    enter('/run/netns/' + first.space)
    return first, token


def open_lab(first):
    lab = ServerLab(first, images.path('guest.raw'))
    lab.image = lab.new_image('hasty', images.path('guest.raw'), os_shutdown_timeout='0')
    return lab


def qemu(server):
    """Its user id, and the directory of its daemon."""
    (path,) = glob.glob(f'/run/rs-*/qemu/{server}.pid')
    with open(path) as f:
        return os.stat('/proc/' + f.read().strip()).st_uid, os.path.dirname(os.path.dirname(path))


def guest_opens(server, disk):
    """Tells the guest's own QEMU to connect to a disk."""
    virt, monitor, answer = ctypes.CDLL('libvirt.so.0'), ctypes.CDLL('libvirt-qemu.so.0'), ctypes.c_char_p()
    virt.virConnectOpen.restype = virt.virDomainLookupByName.restype = ctypes.c_void_p
    connection = ctypes.c_void_p(virt.virConnectOpen(f'qemu:///system?socket={qemu(server)[1]}/libvirt-sock'.encode()))
    domain = ctypes.c_void_p(virt.virDomainLookupByName(connection, server.encode()))

    def execute(command, **arguments):
        text = json.dumps({'execute': command, 'arguments': {'node-name': 'probe', **arguments}})
        check(monitor.virDomainQemuMonitorCommand(domain, text.encode(), ctypes.byref(answer), 0) == 0)
        return 'error' not in json.loads(answer.value)
    opened = execute('blockdev-add', driver='nbd', export=disk, server={'type': 'unix', 'path': '/run/libvirt/nbd'})
    check(not opened or execute('blockdev-del'))
    virt.virDomainFree(domain)
    virt.virConnectClose(connection)
    return opened


def attached(lab, server):
    volume = lab.new_volume()
    lab.attach(server, volume)
    lab.volume(volume, 'in-use')
    return volume
