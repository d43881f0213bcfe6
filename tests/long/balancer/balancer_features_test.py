#!/usr/bin/env tests/python
"""What each setting of a load balancer does to real packets, with members on two hosts and in two networks."""
import collections
import concurrent.futures
import contextlib
import os
import socket
import ssl
import sys
import threading
import time
from pathlib import Path

from testkit.balancer_lab import QUICK, Client, Octavia, listener, serve
from testkit.cases import require
from testkit.cloud import Report, check, make_ca, make_cert, openssl, until
from testkit.guest_net import run, usable
from testkit.network_lab import Switch, sh
from testkit.packet_lab import OUTSIDE, Firewall, PacketLab, Routed

BOTH = {'a', 'b'}
report = Report()


def answers(fetch, *args, **options):
    return {fetch(*args, **options) for _ in range(8)}


class Features(Octavia):
    """The VIP is in the network of the member `a`. The member `b` is in another one."""

    def __init__(self, site):
        self.lab = PacketLab(site)
        self.net, self.neutron, self.dir = Routed(self.lab), self.lab.neutron, site.dir
        super().__init__(self.neutron)
        self.guests = {'a': self.net.a, 'b': self.net.b}
        make_ca(self.dir, 'ca')
        make_cert(self.dir, 'ca', 'member')
        Path(self.dir, 'both.pem').write_bytes(self.file('member.pem') + self.file('member-key.pem'))
        for name, guest in self.guests.items():
            serve(site, guest, name, self.dir + '/both.pem', self.dir + '/ca.pem')
        self.floating = self.neutron.create('floatingip', floating_network_id=self.lab.public())

    def file(self, name):
        return Path(self.dir, name).read_bytes()

    def members(self, port=80, version=4, **fields):
        addresses = (guest.port['fixed_ips'][version == 6] for guest in self.guests.values())
        return [{'name': name, 'address': fixed['ip_address'], 'subnet_id': fixed['subnet_id'], 'protocol_port': port,
                 **fields} for name, fixed in zip(self.guests, addresses)]

    def start(self, *listeners, version=4, **fields):
        """Returns a client outside, or for IPv6 on the guest `b`."""
        self.lb = self.create('loadbalancers', 'loadbalancer', listeners=listeners, **fields,
                              vip_subnet_id=self.net.a.port['fixed_ips'][version == 6]['subnet_id'])
        self.listeners = ['listeners/' + each['id'] for each in self.lb['listeners']]
        self.pools = ['pools/' + each['default_pool_id'] for each in self.lb['listeners']]
        client = Client(self.lab, self.lb['vip_address'], self.net.b)
        if version == 4:
            self.lab.update('floatingips', 'floatingip', self.floating, port_id=self.lb['vip_port_id'])
            client = Client(self.lab, self.floating['floating_ip_address'])
        until('the VIP is not reached', lambda: client.get(9, seconds=0.5) == 'ConnectionRefusedError', 30)
        return client

    def health(self, pool):
        return {m['name']: m['operating_status'] for m in self(pool + '/members')['members']}

    def await_health(self, pool, **statuses):
        until(f'not {statuses}', lambda: self.health(pool) == statuses, 30)

    def set_members(self, pool, **changes):
        self.change(pool + '/members', 'PUT', {'members': [m | changes.get(m['name'], {}) for m in self.members()]})

    def test_proxy_protocol(self):
        """PROXY v1 and v2 and the X-Forwarded headers tell members the client, and health checks pass"""
        headers = dict.fromkeys(('X-Forwarded-For', 'X-Forwarded-Port', 'X-Forwarded-Proto'), 'true')
        client = self.start(listener('TCP', 1, self.members(81), 'PROXY', {'type': 'HTTP'}),
                            listener('HTTP', 2, self.members(81), 'PROXYV2', {'type': 'HTTP'}),
                            listener('TCP', 3, self.members(81, monitor_port=80), 'PROXYV2', {'type': 'HTTP'}),
                            listener('HTTP', 4, self.members(), insert_headers=headers))
        for port, version in (1, 'v1'), (2, 'v2'), (3, 'v2'):
            self.await_health(self.pools[port - 1], a='ONLINE', b='ONLINE')
            check(answers(client.get, port) == BOTH)
            check(client.headers['Seen-Client'] == f'{version} {OUTSIDE}', client.headers['Seen-Client'])
        check(client.get(4) in BOTH)
        check([client.headers['Seen-' + name] for name in ('For', 'Port', 'Proto')] == [OUTSIDE, '4', 'http'])

    def test_persistence(self):
        """each kind of persistence keeps a client on its member, also across changes and while that drains"""
        kinds = [('HTTP', 'SOURCE_IP', None), ('UDP', 'SOURCE_IP', None), ('HTTP', 'HTTP_COOKIE', None),
                 ('HTTP', 'APP_COOKIE', 'session')]
        client = self.start(*(listener(protocol, port, self.members(),
                                       pool={'session_persistence': {'type': kind, 'cookie_name': cookie}})
                              for port, (protocol, kind, cookie) in enumerate(kinds, 1)))
        calls = [(lambda: client.get(1), client.get(1)), (lambda: client.ask(2), client.ask(2))]
        for port, path in (3, '/'), (4, '/login'):
            check(answers(client.get, port) == BOTH)
            first = client.get(port, path)
            cookie = client.headers['Set-Cookie'].split(';')[0]
            calls.append((lambda port=port, cookie=cookie: client.get(port, Cookie=cookie), first))
        for pool, (call, first), kind in zip(self.pools, calls, kinds):
            check(answers(call) == {first} <= BOTH, kind)
            self.set_members(pool, **{first: {'weight': 0}})
            until(f'{kind} forgets its client', lambda: answers(call) == {first}, 3)
        for pool, (call, first), kind in zip(self.pools, calls, kinds):
            self.set_members(pool, **{first: {'admin_state_up': False}})
            until(f'{kind} keeps a disabled member', lambda: answers(call) == BOTH - {first}, 3)
        host = next(m for m in (self.lab.one, self.lab.two) if m.host == self.state()['host'])
        space = f'{host.taps()}-lb-{self.lb["id"]}'
        until('a replaced HAProxy stays', lambda: len(run('ip', 'netns', 'pids', space).stdout.split()) == 1, 30)

    def test_weights(self):
        """weights divide TCP and UDP, and a backup serves only alone"""
        client = self.start(listener('TCP', 80, self.members()), listener('UDP', 80, self.members()))
        for pool, fetch in zip(self.pools, (client.get, client.ask)):
            self.set_members(pool, a={'weight': 3})
            counts = collections.Counter(fetch() for _ in range(40))
            check(28 <= counts['a'] <= 32 and counts['a'] + counts['b'] == 40, counts)
            self.set_members(pool, a={'backup': True})
            check(answers(fetch) == {'b'})
            self.set_members(pool, a={'backup': True}, b={'admin_state_up': False})
            check(answers(fetch) == {'a'})

    def test_least_connections(self):
        """LEAST_CONNECTIONS gives new UDP flows to the member with the fewest, and idle flows end"""
        client = self.start(listener('UDP', 80, self.members()[:1], pool={'lb_algorithm': 'LEAST_CONNECTIONS'},
                                     timeout_client_data=3000))
        with contextlib.ExitStack() as held:
            def begin(count):
                flows = [held.enter_context(client.connect(80, socket.SOCK_DGRAM)) for _ in range(count)]
                return flows, ''.join(flow.send(b'?') and flow.recv(1).decode() for flow in flows)

            def active():
                for flow in kept:
                    flow.send(b'?')
                return self(self.path + '/stats')['stats']['active_connections']

            kept, got = begin(10)
            check(got == 'a' * 10, got)
            self.set_members(self.pools[0])
            got = begin(20)[1]
            check(got.startswith('b' * 10) and got.count('a') == 5, got)
            until('idle flows stay',
                  lambda: active() == 10 and self(self.path + '/stats')['stats']['total_connections'] == 30, 30)
            check(begin(10)[1] == 'b' * 10)
            got = begin(600)[1]
            check(280 <= got.count('a') <= 320, got.count('a'))
        self.change(self.listeners[0], 'PUT', {'listener': {'timeout_client_data': 0}})
        check(client.ask() in BOTH)
        self.change(self.listeners[0], 'DELETE')
        check(client.ask(seconds=0.5) not in BOTH)

    def test_limits(self):
        """a connection limit holds further clients back, and a slow member runs into its timeout"""
        client = self.start(listener('HTTP', 80, self.members(), connection_limit=1, timeout_member_data=500),
                            listener('UDP', 80, self.members(), connection_limit=2))
        check(client.get(80, '/slow') == 504)
        with client.connect(80):
            check(client.get(seconds=1) == 'TimeoutError')
        check(client.get() in BOTH)
        check([client.ask(seconds=1) in BOTH for _ in range(3)] == [True, True, False])

    def test_allowed_cidrs(self):
        """allowed CIDRs admit some clients and not others, for each listener apart"""
        outside = self.start(*(listener(protocol, port, self.members(), allowed_cidrs=cidrs)
                               for protocol in ('TCP', 'UDP')
                               for port, cidrs in ((80, ['10.5.1.0/24']), (81, [OUTSIDE + '/32', '10.0.0.0/30']))))
        inside = Client(self.lab, self.lb['vip_address'], self.net.a)
        for client, allowed, denied in (inside, 80, 81), (outside, 81, 80):
            for fetch in client.get, client.ask:
                check(fetch(allowed) in BOTH and fetch(denied, seconds=0.5) == 'TimeoutError', (allowed, fetch))
        for path in self.listeners:
            self.change(path, 'PUT', {'listener': {'allowed_cidrs': None}})
        check({outside.get(), outside.ask(), inside.get(81), inside.ask(81)} <= BOTH)

    def test_stream_of_replies(self):
        """a member's UDP stream ends when its client is no longer allowed"""
        client = self.start(listener('UDP', 80, self.members(90)[:1], allowed_cidrs=[OUTSIDE + '/32']))
        with self.lab.socket(self.net.a, socket.AF_INET, socket.SOCK_DGRAM) as member, \
                client.connect(80, socket.SOCK_DGRAM, 1) as receiver:
            member.bind(('', 90))
            member.settimeout(10)
            receiver.send(b'?')
            source = member.recvfrom(10)[1]
            member.sendto(b'first', source)
            check(receiver.recv(10) == b'first')
            self.change(self.listeners[0], 'PUT', {'listener': {'allowed_cidrs': ['10.0.0.0/30']}})
            member.sendto(b'second', source)
            with contextlib.suppress(TimeoutError):
                check(False, receiver.recv(10))

    def test_ipv6(self):
        """an IPv6 VIP serves HTTP, PROXY and UDP, with IPv6 members and for TCP with IPv4 ones, also after a move"""
        client = self.start(listener('HTTP', 80, self.members(80, 6), monitor={'type': 'PING'}),
                            listener('UDP', 80, self.members(80, 6), monitor={'type': 'UDP-CONNECT'},
                                     pool={'session_persistence': {'type': 'SOURCE_IP'}}),
                            listener('TCP', 81, self.members(81), 'PROXYV2', {'type': 'TCP'}),
                            listener('UDP', 81, self.members(80, 6), pool={'lb_algorithm': 'LEAST_CONNECTIONS'}),
                            listener('TCP', 82, self.members(), allowed_cidrs=['fd00:1::/64']), version=6)
        for _ in range(2):
            for pool in self.pools[:3]:
                self.await_health(pool, a='ONLINE', b='ONLINE')
            until('not balanced',
                  lambda: answers(client.get) == answers(client.ask, 81) == answers(client.get, 81) == BOTH, 10)
            check(client.headers['Seen-Client'] == 'v2 ' + self.net.b.ip6, client.headers['Seen-Client'])
            check(answers(client.ask) in ({'a'}, {'b'}) and client.get(82, seconds=0.5) == 'TimeoutError')
            check(Client(self.lab, client.address, self.net.a).get(82) in BOTH)
            self.change(self.path + '/failover')
        check(self(self.pools[1] + '/members', 'POST', {'member': self.members()[0]}) == 501)

    def test_other_subnets(self):
        """members are reached by a port in their subnet, or through the router; the port goes with the last one"""
        def ports():
            return len(self.neutron('ports?device_owner=Octavia')['ports'])

        client = self.start(listener('HTTP', 80, self.members()[1:]), listener('UDP', 80, self.members()[1:]))
        check(client.get() == client.ask() == 'b' and ports() == 2)
        check(client.headers['Seen-Client'].startswith('10.5.2.'), client.headers['Seen-Client'])
        for pool in self.pools:
            self.change(pool + '/members', 'PUT', {'members': []})
            self.change(pool + '/members', 'PUT', {'members': [self.members()[1] | {'subnet_id': None}]})
        check(client.get() == client.ask() == 'b' and ports() == 1)
        check(client.headers['Seen-Client'] == self.lb['vip_address'])

    def test_return_path(self):
        """a client in a members' subnet gets its replies through the router, whose firewall needs to see them"""
        self.start(listener('HTTP', 80, self.members()), listener('UDP', 80, self.members()))
        client, wall = Client(self.lab, self.lb['vip_address'], self.net.b), Firewall(self.lab, self.net.a)
        try:
            wall.set('ingress', wall.rule('allow', destination_ip_address=client.address))
            wall.settle()
            for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
                with client.connect(80, kind) as connection, \
                        self.lab.socket(self.net.b, socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x800)) as seen:
                    connection.send(b'GET / HTTP/1.0\r\n\r\n')
                    check(connection.recv(100))
                    while (packet := seen.recv(2000))[12:16] != socket.inet_aton(client.address):
                        pass
                    check(packet[8] == 64 - 1 - (kind == socket.SOCK_DGRAM), f'TTL {packet[8]}')
            check(answers(client.get) == answers(client.ask) == BOTH)
        finally:
            wall.change(ports=[])

    def test_ping_monitor(self):
        """a PING monitor takes a silent member out, and back"""
        client = self.start(listener('HTTP', 80, self.members(), monitor={'type': 'PING'}),
                            listener('UDP', 80, self.members(), monitor={'type': 'PING'}))
        for ignore, status, serving in (1, 'ERROR', {'a'}), (0, 'ONLINE', BOTH):
            sh(self.net.b.name, f'echo {ignore} > /proc/sys/net/ipv4/icmp_echo_ignore_all')
            for pool, fetch in zip(self.pools, (client.get, client.ask)):
                self.await_health(pool, a='ONLINE', b=status)
                until(f'not {serving}', lambda: answers(fetch) == serving, 5)

    def test_tls_monitors(self):
        """HTTPS and TLS-HELLO monitors speak TLS, and judge by the status and the handshake"""
        https = {'type': 'HTTPS', 'url_path': '/health', 'expected_codes': '200-204', 'http_version': 1.1,
                 'domain_name': 'web.example'}
        mixed = [self.members(443)[0], self.members(80)[1]]
        client = self.start(listener('HTTPS', 443, self.members(443), monitor=https),
                            listener('TCP', 444, mixed, monitor={'type': 'TLS-HELLO'}))
        context = ssl.create_default_context(cafile=self.dir + '/ca.pem')
        context.check_hostname = False
        self.await_health(self.pools[1], a='ONLINE', b='ERROR')
        for code, status, serving in (503, 'ERROR', {'b'}), (204, 'ONLINE', BOTH):
            Client(self.lab, self.net.a.ip, self.net.a).get(80, f'/health/{code}')
            self.await_health(self.pools[0], a=status, b='ONLINE')
            check(answers(client.get, 443, context=context) == serving)
        check(client.tls[0] == 'member' and client.headers['Seen-Server-Name'] == 'web.example', client.headers)

    def test_security_groups(self):
        """security groups on the VIP's port decide who connects, and the port cannot be deleted"""
        client = self.start(*(listener(protocol, port, self.members()) for protocol in ('TCP', 'UDP')
                              for port in (80, 81)))
        neighbour = Client(self.lab, self.lb['vip_address'], self.net.b)
        group = self.neutron.create('security_group')['id']
        for protocol in 'tcp', 'udp':
            self.neutron.create('security_group_rule', security_group_id=group, direction='ingress', protocol=protocol,
                                port_range_min=80, port_range_max=80)
        port = {'id': self.lb['vip_port_id']}
        self.lab.update('ports', 'port', port, security_groups=[group])
        until('not blocked', lambda: client.get(81, seconds=0.5) == client.ask(81, 0.5) == 'TimeoutError', 30)
        for fetch in client.get, client.ask, neighbour.get, neighbour.ask:
            check(answers(fetch) == BOTH, fetch)
        self.lab.update('ports', 'port', port, security_groups=[])
        until('still blocked', lambda: {client.get(81, seconds=0.5), client.ask(81, 0.5)} <= BOTH, 30)
        check(self('ports/' + port['id'], 'DELETE', root='v2.0/', rank=4) == 409)

    def test_qos(self):
        """the VIP's QoS policy limits and marks what it sends"""
        def seconds():
            began = time.monotonic()
            check(client.get(80, '/large', 20) == 'b' * 1000000)
            return time.monotonic() - began

        policy = self.lab.create('qos/policies', 'policy')['id']
        self.lab.create(f'qos/policies/{policy}/bandwidth_limit_rules', 'bandwidth_limit_rule', max_kbps=4000)
        self.lab.create(f'qos/policies/{policy}/dscp_marking_rules', 'dscp_marking_rule', dscp_mark=26)
        client = self.start(listener('HTTP', 80, self.members()[1:]), listener('UDP', 80, self.members()[1:]),
                            vip_qos_policy_id=policy)
        check(seconds() > 1.8)
        with client.connect(80, socket.SOCK_DGRAM) as udp:
            udp.setsockopt(socket.IPPROTO_IP, socket.IP_RECVTOS, 1)
            udp.send(b'?')
            check(udp.recvmsg(10, 100)[1][0][2][0] >> 2 == 26)
        self.change(self.path, 'PUT', {'loadbalancer': {'vip_qos_policy_id': None}})
        until('the limit stays', lambda: seconds() < 1.5, 30)

    def container(self, name):
        """Its key has a passphrase, and its certificate needs the intermediate one."""
        openssl(*'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=middle -CA ca.pem '
                '-CAkey ca-key.pem -keyout middle-key.pem -out middle.pem'.split(), cwd=self.dir)
        make_cert(self.dir, 'middle', name)
        openssl('pkey', '-in', name + '-key.pem', '-aes256', '-passout', 'pass:word', '-out', 'locked', cwd=self.dir)
        parts = {'certificate': self.file(name + '.pem'), 'private_key': self.file('locked'),
                 'private_key_passphrase': b'word', 'intermediates': self.file('middle.pem')}
        refs = [{'name': part, 'secret_ref': self.secret(data)} for part, data in parts.items()]
        body = {'type': 'certificate', 'secret_refs': refs}
        return self('containers', 'POST', body, 'key-manager/v1/')['container_ref']

    def test_certificates(self):
        """SNI picks among secrets and containers, and versions, ciphers and ALPN are those of the listener"""
        def offered(name=None, version=None, **changes):
            if changes:
                self.change(self.listeners[0], 'PUT', {'listener': changes})
            context = ssl.create_default_context(cafile=self.dir + '/ca.pem')
            context.check_hostname = False
            context.maximum_version = version or context.maximum_version
            return client.tls if client.get(443, context=context, name=name) in BOTH else None

        one, two = (self.certificate(self.dir, name) for name in ('one.example', 'two.example'))
        client = self.start(listener('TERMINATED_HTTPS', 443, self.members(), 'HTTP', default_tls_container_ref=one,
                                     sni_container_refs=[two, self.container('three.example')]))
        check([offered(name)[0] for name in (None, 'two.example', 'three.example', 'other.example')]
              == ['one.example', 'two.example', 'three.example', 'one.example'])
        check(offered('two.example', sni_container_refs=[])[0] == 'one.example')
        check(offered(default_tls_container_ref=two)[0] == 'two.example')
        old, suite = 'ECDHE-ECDSA-CHACHA20-POLY1305', 'TLS_CHACHA20_POLY1305_SHA256'
        check(offered(tls_ciphers=f'{suite}:{old}')[1:] == (suite, 'TLSv1.3'))
        check(offered(None, ssl.TLSVersion.TLSv1_2)[1:] == (old, 'TLSv1.2'))
        check(offered(tls_versions=['TLSv1.2'])[2] == 'TLSv1.2')
        check(offered(tls_versions=['TLSv1.3'], tls_ciphers=suite) and not offered(None, ssl.TLSVersion.TLSv1_2))
        for protocols, version in (None, '2'), (['http/1.1'], '1'):
            self.change(self.listeners[0], 'PUT', {'listener': {'alpn_protocols': protocols}})
            got = sh(self.lab.site.switch, f'curl -sk -w %{{http_version}} https://{client.address}/')
            check(got[0] in BOTH and got[1] == version, got)

    def test_reconfigurations(self):
        """100 reconfigurations under load fail no request, on new or open connections"""
        monitor = {'type': 'HTTP', 'timeout': 10, 'max_retries_down': 3}
        client = self.start(listener('HTTP', 80, self.members(), monitor=monitor), listener('TCP', 81, self.members()),
                            listener('UDP', 80, self.members()))
        done = threading.Event()

        def load(fetch):
            counts = collections.Counter()
            while not done.is_set():
                counts[fetch()] += 1
            return counts

        def reuse(flow):
            flow.send(b'?')
            return flow.recv(1).decode()

        def keep_alive():
            got = sh(self.lab.site.switch, f'curl -sS --fail --fail-early "http://{client.address}/?[1-50]"')
            return 'a' if len(got) == 50 else got

        with client.connect(80, socket.SOCK_DGRAM, 10) as flow, concurrent.futures.ThreadPoolExecutor(5) as threads:
            loads = [threads.submit(load, fetch) for fetch in (
                lambda: client.get(seconds=10), lambda: client.get(81, seconds=10), lambda: client.ask(seconds=10),
                keep_alive, lambda: reuse(flow))]
            try:
                for i in range(100):
                    self(self.pools[2] + '/members', 'PUT', {'members': self.members(weight=i % 3 + 1)})
                    self.set_members(self.pools[i % 2], a={'weight': i + 2})
            finally:
                done.set()
            counts = [each.result() for each in loads]
        print('# answers:', *map(dict, counts))
        check(all(each and set(each) <= BOTH for each in counts) and len(counts[4]) == 1, counts)

    def test_size(self):
        """a pool of 2,000 members is replaced in one request, and serves"""
        client = self.start(listener('HTTP', 80, []), listener('UDP', 80, [], pool={
            'lb_algorithm': 'LEAST_CONNECTIONS', 'session_persistence': {'type': 'SOURCE_IP'}}))
        idle = [{'address': f'10.5.1.{200 + i % 50}', 'protocol_port': 1 + i // 50, 'weight': 0} for i in range(2000)]
        for pool, fetch in zip(self.pools, (client.get, client.ask)):
            for name, member in zip(self.guests, self.members()):
                self.change(pool + '/members', 'PUT', {'members': [*idle, member]})
                check(fetch() == name)

    def test_failed_daemon(self):
        """an HAProxy that cannot start is ERROR with a reason, and the old one goes on"""
        client = self.start(listener('HTTP', 80, self.members()))
        host = next(m for m in (self.lab.one, self.lab.two) if m.host == self.state()['host'])
        obstacle = f'{host.data}/network/balancer-{self.lb["id"]}/states.new'
        os.mkdir(obstacle)
        self('healthmonitors', 'POST', {'healthmonitor': {'pool_id': self.pools[0][6:], 'type': 'TCP', **QUICK}})
        until('it is not ERROR', lambda: self.state()['provisioning_status'] == 'ERROR', 30)
        check('HAProxy' in self.state()['status_reason'] and client.get() in BOTH, self.state())
        os.rmdir(obstacle)
        self.await_health(self.pools[0], a='ONLINE', b='ONLINE')
        self.settle()

    def revocations(self, *revoked):
        Path(self.dir, 'index').write_text('')
        Path(self.dir, 'ca.conf').write_text('[ca]\ndefault_ca = ca\ndatabase = index\ndefault_md = sha256\n')
        authority = 'ca -config ca.conf -cert ca.pem -keyfile ca-key.pem'.split()
        for name in revoked:
            openssl(*authority, '-revoke', name + '.pem', cwd=self.dir)
        openssl(*authority, '-gencrl', '-crldays', '2', '-out', 'crl.pem', cwd=self.dir)
        return self.secret(self.file('crl.pem'))

    def test_member_tls(self):
        """TLS to members: a client certificate, ciphers, and refusal of a revoked or foreign member"""
        make_ca(self.dir, 'foreign')
        ours, foreign = self.secret(self.file('ca.pem')), self.secret(self.file('foreign.pem'))
        tls = {'tls_enabled': True, 'ca_tls_container_ref': ours}
        client = self.start(listener('HTTP', 80, self.members(443), monitor={'type': 'HTTP'}, pool=tls),
                            listener('TCP', 81, self.members(443), pool=tls))

        def change(**fields):
            for pool in self.pools:
                self.change(pool, body={'pool': fields})

        def expect(served):
            status = 'ONLINE' if served else 'ERROR'
            until(status, lambda: self(self.pools[0])['pool']['operating_status'] == status, 30)
            for port in 80, 81:
                seen = answers(client.get, port) if served else {client.get(port, seconds=10)}
                check(seen == BOTH if served else not seen & BOTH, (port, seen))

        expect(served=True)
        check(client.headers['Seen-TLS'].endswith("'TLSv1.3', 256) None"), client.headers)
        cipher = 'ECDHE-ECDSA-CHACHA20-POLY1305'
        change(tls_container_ref=self.certificate(self.dir, 'balancer'), crl_container_ref=self.revocations(),
               tls_versions=['TLSv1.2'], tls_ciphers=cipher)
        expect(served=True)
        check(all(word in client.headers['Seen-TLS'] for word in (cipher, 'TLSv1.2', "'balancer'")), client.headers)
        before = self(self.pools[0])
        for bad in ({'ca_tls_container_ref': None}, {'crl_container_ref': ours}, {'tls_container_ref': ours},
                    {'ca_tls_container_ref': self.secret(b'no PEM')}, {'tls_ciphers': 'a verify none'}):
            check(self(self.pools[0], 'PUT', {'pool': bad}) == 400 and self(self.pools[0]) == before, bad)
        change(crl_container_ref=self.revocations('member'))
        expect(served=False)
        change(ca_tls_container_ref=None, crl_container_ref=None, tls_container_ref=None)
        expect(served=True)
        change(ca_tls_container_ref=foreign)
        expect(served=False)


def main():
    require(report, 'load balancer features', usable())
    with Switch() as site:
        features = Features(site)
        for name, test in vars(Features).items():
            if name.startswith('test_') and name[5:] in (sys.argv[1:] or [name[5:]]):
                with report.test(test.__doc__):
                    test(features)
                features(f'{features.path}?cascade=true', 'DELETE')
        with report.test('no HAProxy is left, and no host found its own rules wrong'):
            nodes = ','.join(str(host.process.process.pid) for host in (features.lab.one, features.lab.two))
            until('a process stays', lambda: 'haproxy' not in run('ps', '-o', 'comm', '--ppid', nodes).stdout, 30)
            logged = [line for host in (features.lab.one, features.lab.two)
                      for event in ('network.delta', 'network.repaired') for line in host.logged(event)]
            check(not logged, logged)
    report.exit()


if __name__ == '__main__':
    main()
