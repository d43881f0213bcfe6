"""VXLAN packets for a host of network_lab, from any of the lab's namespaces."""
import itertools
import re
import socket
import struct

from testkit.cloud import until
from testkit.guest_net import enter
from testkit.network_lab import sh

markers = itertools.count(0x8001)


def send_tunnel_packet(space, source, host, vni, frame):
    enter('/run/netns/' + space)
    sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    enter('/run/netns/' + host.site.switch)
    with sender:
        sender.bind((source, 0))
        sender.sendto(struct.pack('!II', 1 << 27, vni << 8) + frame, (host.ip, 4789))


def count_dropped(host):
    return sum(map(int, re.findall(r'counter packets (\d+)', sh(host.space, 'nft list ruleset'))))


def tunnel_packet_arrives(host, network, guest, space, source):
    """An ARP request for the guest, from an address in 10.5.0.0/16 that nobody has used yet."""
    marker, mac, before = '10.5.%d.%d' % divmod(next(markers), 256), b'\2\0\0\0\0\7', count_dropped(host)
    frame = (b'\xff' * 6 + mac + struct.pack('!HHHBBH', 0x806, 1, 0x800, 6, 4, 1) + mac +
             socket.inet_aton(marker) + bytes(6) + socket.inet_aton(guest.ip))

    def is_decided():
        send_tunnel_packet(space, source, host, network['provider:segmentation_id'], frame)
        return guest('ip', 'neigh', 'show', marker).stdout or count_dropped(host) > before
    until('the packet has arrived or was dropped', is_decided, 30)
    return bool(guest('ip', 'neigh', 'show', marker).stdout)
