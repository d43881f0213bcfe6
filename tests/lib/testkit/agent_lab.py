"""Networks, ports and guests without QEMU on the network agent of `ringstack dev`."""
import os
import socket

from testkit.cloud import until
from testkit.glance import Api
from testkit.guest_net import Guest, run

HOST = socket.gethostname()


def spaces(name=''):
    """Namespaces that begin so."""
    return {line.split()[0] for line in run('ip', 'netns', 'list').stdout.splitlines() if line.startswith(name)}


def space_of(cloud):
    """The namespace of its taps, which is marked with the cloud's directory; None: there is none."""
    for name in spaces('rs-'):
        if name.count('-') == 1 and os.path.realpath(cloud.data) in run('ip', '-n', name, 'link', 'show', 'lo').stdout:
            return name
    return None


class GuestLab:
    """Networks, ports and guests of one cloud."""

    def __init__(self, cloud):
        self.cloud, self.guests = cloud, []
        self.api = Api(cloud, rank=4)

    def make(self, kind, **fields):
        paths = {'security_group': 'security-groups', 'security_group_rule': 'security-group-rules'}
        path = paths.get(kind, kind + 's')
        return self.api.ok(201, 'POST', '/v2.0/' + path, {kind: fields})[kind]

    def put(self, path, body):
        return self.api.ok(200, 'PUT', '/v2.0/' + path, body)

    def drop(self, path):
        self.api.ok(204, 'DELETE', '/v2.0/' + path)

    def network(self, name, cidr, **fields):
        network = self.make('network', name=name)
        subnet = self.make('subnet', network_id=network['id'], ip_version=4, cidr=cidr, **fields)
        return network['id'], subnet['id']

    def port(self, network, **fields):
        return self.make('port', network_id=network,
                         **{'binding:host_id': HOST, 'device_owner': 'compute:nova', **fields})

    def space(self):
        return space_of(self.cloud)

    def active(self, port):
        until('port is not ACTIVE',
              lambda: self.api.ok(200, 'GET', '/v2.0/ports/' + port['id'])['port']['status'] == 'ACTIVE', 20)

    def guest(self, port):
        self.active(port)
        guest = Guest('rsg-%d-%d' % (os.getpid(), len(self.guests)), self.space(), 'rst-' + port['id'][:11],
                      port['mac_address'])
        guest.port, guest.ip = port, port['fixed_ips'][0]['ip_address']
        self.guests.append(guest)
        return guest

    def stop(self):
        for guest in self.guests:
            guest.stop()
        self.guests = []
