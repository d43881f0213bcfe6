"""Two machines: network namespaces with a wire between them, and a `ringstack node` in each. Both are hosts for servers and networks. The first has the
store and the drives too, and its namespace is the outside of the external network."""
import os
import shutil
import tempfile

from testkit.cloud import PASSWORD, Process, check, make_ca, make_cert, together
from testkit.glance import Api
from testkit.guest_net import enter, run

ME = os.getpid()


class Machines:
    """Who enters is on the first machine until the end, with all processes that he starts."""
    base = 15000   # Nobody else is here.
    names = {1: 'rsh-%d-1' % ME, 2: 'rsh-%d-2' % ME}
    taps = {1: 'rs-%08x' % (ME + 0x10000000), 2: names[2]}   # The second has its bridges and guests in the machine's own namespace.
    addresses = {1: '10.99.1.1', 2: '10.99.1.2'}

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix='ringstack-test-')
        with open(self.dir + '/password', 'w') as f:
            f.write(PASSWORD + '\n')
        common = '[cluster]\nid = 7e57c1a57e13\ncontrol-node = 1\npolicies = replicated-3\n'
        for n, address in self.addresses.items():
            common += '[node %d]\naddress = %s:6200\n' % (n, address)
        for d in range(1, 5):
            common += '[device %d]\nnode = 1\nzone = %d\nhost = h%d\npath = %s/drive%d\n' % (d, d, d, self.dir, d)
        make_ca(self.dir, 'ca')
        self.nodes = {}
        for n, name in self.names.items():
            make_cert(self.dir, 'ca', 'node%d' % n)
            config = '%s/node%d.conf' % (self.dir, n)
            with open(config, 'w') as f:
                f.write(common + '[self]\nnode = %d\nroles = %s\ndata = %s/node%d\nport-base = %d\nadmin-password-file = %s/password\nhost-name = host%d\n'
                        'tunnel-address = %s\nkeep-guests = false\n%s' % (
                            n, 'control storage proxy compute' if n == 1 else 'proxy compute', self.dir, n, self.base, self.dir, n, self.addresses[n],
                            'network-namespace = %s\n' % self.taps[n] if self.taps[n] != name else ''))
                f.write('[tls]\nca = {0}/ca.pem\ncert = {0}/node{1}.pem\nkey = {0}/node{1}-key.pem\n'.format(self.dir, n))   # Guests move by it, too.
            self.nodes[n] = Process(['node', '--config', config], '%s/log%d' % (self.dir, n), before=['nsenter', '--net=/run/netns/' + name])

    def start(self):
        together([p.start for p in self.nodes.values()])   # Each waits for the other one.
        check(all(p.process.poll() is None for p in self.nodes.values()), 'a node ended')

    def stop(self):
        for n in sorted(self.nodes, reverse=True):
            self.nodes[n].stop()

    def make_public(self):
        """The external network that `ringstack dev` begins with; nodes have none."""
        api = Api(self, rank=4)
        self.public = api.ok(201, 'POST', '/v2.0/networks', {'network': {
            'name': 'public', 'router:external': True, 'provider:network_type': 'flat', 'provider:physical_network': 'public'}})['network']['id']
        api.ok(201, 'POST', '/v2.0/subnets', {'subnet': {'network_id': self.public, 'cidr': '172.24.4.0/24', 'ip_version': 4, 'enable_dhcp': False}})

    def __enter__(self):
        self.outside = '/proc/self/fd/%d' % os.open('/proc/self/ns/net', os.O_RDONLY)
        try:
            for name in self.names.values():
                run('ip', 'netns', 'add', name, check=True)
                run('ip', '-n', name, 'link', 'set', 'lo', 'up', check=True)
            run('ip', '-n', self.names[1], 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.names[2], check=True)
            for n, name in self.names.items():
                run('ip', '-n', name, 'addr', 'add', self.addresses[n] + '/24', 'dev', 'eth0', check=True)
                run('ip', '-n', name, 'link', 'set', 'eth0', 'mtu', '1500', 'up', check=True)
            enter('/run/netns/' + self.names[1])
            self.start()
            self.make_public()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        try:
            self.stop()
        finally:
            enter(self.outside)
            for name in self.names.values():
                run('ip', 'netns', 'del', name)
            if os.environ.get('KEEP'):
                print('# kept: ' + self.dir)
            else:
                shutil.rmtree(self.dir, ignore_errors=True)
