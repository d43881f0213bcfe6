"""The load balancer API, members and clients, for tests on the machines of network_lab.py."""
import base64
import http.client
import json
import os
import socket
import subprocess
import sys
import urllib.error

from testkit.cloud import check, make_ca, make_cert, openssl, until
from testkit.keystone import request
from testkit.network_lab import BASE

MEMBER = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'balancer_member.py')
QUICK = {'delay': 1, 'timeout': 1, 'max_retries': 1, 'max_retries_down': 1}


def serve(site, guest, name, *pem):
    """Starts balancer_member.py in a guest."""
    server = subprocess.Popen(['ip', 'netns', 'exec', guest.name, sys.executable, MEMBER, name, *pem],
                              stdout=subprocess.PIPE)
    site.callback(server.wait)
    site.callback(server.kill)
    server.stdout.readline()
    return server


def listener(protocol, port, members, pool_protocol=None, monitor=None, pool=None, **fields):
    """For a fully populated create."""
    default = {'protocol': pool_protocol or protocol, 'lb_algorithm': 'ROUND_ROBIN', 'members': members, **(pool or {})}
    if monitor:
        default['healthmonitor'] = QUICK | monitor
    return {'protocol': protocol, 'protocol_port': port, 'default_pool': default, **fields}


class Octavia:
    """`path` is that of the last load balancer created."""

    def __init__(self, neutron):
        self.token, self.path, self.refusal = neutron.token, None, b''

    def __call__(self, path, method='GET', body=None, root='v2.0/lbaas/', rank=7):
        """The answer; of a refusal, its status."""
        try:
            with request(f'http://10.9.0.1:{BASE + rank}/{root}{path}', method, body, self.token) as answer:
                return json.loads(answer.read() or 'null')
        except urllib.error.HTTPError as error:
            self.refusal = error.read()
            return error.code

    def create(self, path, kind, **fields):
        answer = self(path, 'POST', {kind: fields})
        check(isinstance(answer, dict), self.refusal)
        self.path = 'loadbalancers/' + answer[kind]['id'] if kind == 'loadbalancer' else self.path
        self.settle()
        return answer[kind]

    def change(self, path, method='PUT', body=None):
        check(not isinstance(self(path, method, body), int), (path, self.refusal))
        self.settle()

    def state(self):
        return self(self.path)['loadbalancer']

    def settle(self):
        until('it stays pending', lambda: 'PENDING' not in self.state()['provisioning_status'], 30)
        check(self.state()['provisioning_status'] == 'ACTIVE', self.state())

    def secret(self, data):
        body = {'payload': base64.b64encode(data).decode(), 'payload_content_type': 'application/octet-stream',
                'payload_content_encoding': 'base64'}
        return self('secrets/', 'POST', body, 'key-manager/v1/')['secret_ref']

    def certificate(self, directory, name):
        """A PKCS#12 secret for a host name, signed by DIRECTORY/ca.pem."""
        if not os.path.exists(directory + '/ca.pem'):
            make_ca(directory, 'ca')
        make_cert(directory, 'ca', name)
        openssl(*f'pkcs12 -export -inkey {name}-key.pem -in {name}.pem -passout pass: -out p12'.split(), cwd=directory)
        with open(directory + '/p12', 'rb') as f:
            return self.secret(f.read())


class Client:
    """Calls an address from a guest of a PacketLab, or from its external network. Failures are answers too."""

    def __init__(self, lab, address, guest=None):
        self.lab, self.address, self.guest = lab, address, guest
        self.headers = self.tls = None

    def connect(self, port, kind=socket.SOCK_STREAM, seconds=3):
        made = self.lab.socket(self.guest, socket.AF_INET6 if ':' in self.address else socket.AF_INET, kind)
        try:
            made.settimeout(seconds)
            made.connect((self.address, port))
        except OSError:
            made.close()
            raise
        return made

    def get(self, port=80, path='/', seconds=3, context=None, name=None, **headers):
        connection = http.client.HTTPConnection(self.address, port)
        try:
            connection.sock = self.connect(port, seconds=seconds)
            if context:
                connection.sock = context.wrap_socket(connection.sock, server_hostname=name)
                self.tls = connection.sock.getpeercert()['subject'][0][0][1], *connection.sock.cipher()[:2]
            connection.request('GET', path, headers=headers)
            answer = connection.getresponse()
            self.headers = answer.headers
            return answer.read().decode() if answer.status == 200 else answer.status
        except (OSError, http.client.HTTPException) as error:
            return type(error).__name__
        finally:
            connection.close()

    def ask(self, port=80, seconds=3):
        """By UDP, in a new flow."""
        try:
            with self.connect(port, socket.SOCK_DGRAM, seconds) as udp:
                udp.send(b'?')
                return udp.recv(10).decode()
        except OSError as error:
            return type(error).__name__
