"""Linux's own NFS client at work on a share, in guests of kernel_guest.py."""
import os
import shutil
from pathlib import Path

from testkit.cloud import TOP, check, until, until_seen
from testkit.kernel_guest import KernelGuest

CIDR = '10.5.0.0/24'
RETURN_S = 240
STEPS = 3  # Of each kind of work, to show that it goes on.


class Clients(list):
    """One for each version of NFS, on a new network of this machine."""

    def __init__(self, site, neutron, machine, host, versions):
        self.versions, self.network = versions, neutron.create('network')
        neutron.create('subnet', network_id=self.network['id'], ip_version=4, cidr=CIDR)
        self.ports = [
            neutron.create('port', network_id=self.network['id'], device_owner='compute:nova',
                           **{'binding:host_id': host}) for _ in versions
        ]
        until('the ports are not ACTIVE', lambda: all(neutron.status(port) == 'ACTIVE' for port in self.ports))
        super().__init__(KernelGuest(site, name, machine.taps(), 'rst-' + port['id'][:11], port['mac_address'])
                         for name, port in zip('ab', self.ports))

    def mount_new_share(self, manila):
        place = manila.ok('share-networks', 'POST', {'share_network': {
            'neutron_net_id': self.network['id']
        }})['share_network']
        share = manila.ok('shares', 'POST',
                          {'share': {
                              'share_proto': 'NFS',
                              'size': 1,
                              'share_network_id': place['id']
                          }})['share']
        manila.settle(share, seconds=RETURN_S)
        manila.allow(share, CIDR)
        self.address, = manila.addresses(share)
        for client, port, version in zip(self, self.ports, self.versions):
            client.await_boot(port['fixed_ips'][0]['ip_address'] + '/24', self.network['mtu'])
            client.mount(self.address, version, '/mnt')
        return share

    def begin_work(self):
        for client in self:
            client.start('append', f'/mnt/{client.name}.log')
            client.start('create', f'/mnt/{client.name}')
            client.start('count', '/mnt/counter')
        self.await_progress()
        for client, other in zip(self, reversed(self)):
            if client is not other:
                client.start('covet', f'/mnt/{other.name}.log')

    def await_progress(self):
        """Returns the longest pause of each kind of work."""
        pauses = {}

        def look():
            steps = {}
            for client in self:
                for kind, (steps[client.name, kind], error, pause) in client.progress().items():
                    check(not error, f'{client.name}: {error}')
                    pauses[kind] = round(max(pause, pauses.get(kind, 0)), 1)
            return steps
        before = look()
        until_seen('the clients do not go on', look, lambda now: all(now[key] >= before[key] + STEPS for key in now),
                   RETURN_S, pause=1)
        return pauses

    def each(self, function):
        for client in self:
            getattr(client, function)()

    def go_on(self, after):
        print(f'# longest pauses after {after}, in seconds: {self.await_progress()}', flush=True)

    def gib(self):
        blocks, size = map(int, self[0].sh('stat -f -c "%b %S" /mnt').split())
        return round(blocks * size / 2**30)

    def check_work(self):
        self.each('rest')  # Or one would take a lock that the other has given up.
        states = [client.finish() for client in self]
        check(not any(work['error'] for state in states for work in state.values()), states)
        drawn = sorted(number for state in states for number in state['count']['done'])
        check(drawn == list(range(len(drawn))))
        for client, state in zip(self, states):
            client.sh('echo 1 >/proc/sys/vm/drop_caches')
            check(int(client.sh('cat /mnt/counter')) == len(drawn))
            top = '/mnt/' + client.name
            check(client.wrong_records(top + '.log', state['append']['done'], top, state['create']['done']) == [])


def keep_logs(site, name):
    logs = Path(TOP, os.environ.get('B', 'build'), 'logs', name)
    logs.mkdir(parents=True, exist_ok=True)
    for pattern in ('log?', '*.console', 'data?/shares/*/*log'):
        for log in Path(site.dir).glob(pattern):
            shutil.copy(log, logs / str(log.relative_to(site.dir)).replace('/', '-'))
