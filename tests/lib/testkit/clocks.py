"""What the tests of wrong clocks share. No request here is repeated: each must succeed at once."""
import json
import struct
import subprocess

import boto3
import botocore.client

from testkit.cloud import Client, payload, until
from testkit.hosts import BASE, check
from testkit.nbd_client import Disk

HOUR_S = 3600
YEAR_S = 365 * 24 * HOUR_S
KEYSTONE, CINDER, NBD = BASE, BASE + 3, BASE + 9
SETTINGS = {'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false'}
KEYS = ['/%s/key%d' % (policy, i) for policy in ('replicated-3', 'ec-4-2') for i in range(6)]


class User:
    """The admin with one token, whatever the clocks do, and what it has stored."""

    def __init__(self, machine):
        login = machine.client()
        self.token, self.path, self.stored, self.writes = login.token, login.path, {}, 0
        login.close()

    def send(self, machine, port, method, path, body=None, headers=None):
        client = Client(BASE)
        client.host, client.port = machine.address, port
        try:
            return client.raw(method, path, body, {'X-Auth-Token': self.token, **(headers or {})})
        finally:
            client.close()

    def swift(self, machine, want, method, path, body=None, headers=None):
        status, _, data = self.send(machine, BASE + 1, method, self.path + path, body, headers)
        check(status in want, '%s %s through machine %d: %d %r' % (method, path, machine.node, status, data[:200]))
        return data

    def api(self, machine, port, want, method, path, body=None, root='/v3'):
        status, _, data = self.send(machine, port, method, root + path, body and json.dumps(body),
                                    {'Content-Type': 'application/json'})
        check(status == want, '%s %s through machine %d: %d %r' % (method, path, machine.node, status, data[:200]))
        return json.loads(data) if data else None

    def make_containers(self, machine):
        for policy in 'replicated-3', 'ec-4-2':
            self.swift(machine, (201,), 'PUT', '/' + policy, headers={'X-Storage-Policy': policy})

    def write_all(self, machine):
        """Overwrites two thirds of the keys, inline or not, and deletes the others."""
        self.writes += 1
        for i, key in enumerate(KEYS):
            if (i + self.writes) % 3 == 0:
                self.swift(machine, (204,) if self.stored.get(key) else (404,), 'DELETE', key)
                self.stored[key] = None
            else:
                self.stored[key] = payload(self.writes * 100 + i, 40000 if i % 2 else 100)
                self.swift(machine, (201,), 'PUT', key, self.stored[key])

    def read_all(self, machines):
        for machine in machines:
            for key, data in self.stored.items():
                got = self.swift(machine, (200,) if data else (404,), 'GET', key)
                check(not data or got == data, '%s through machine %d is not the last write' % (key, machine.node))

    def make_volume(self, machine):
        self.volume = self.api(machine, CINDER, 202, 'POST', '/volumes', {'volume': {'size': 1}})['volume']['id']
        self.block = bytes(4096)
        until('the volume is available', lambda: self.api(
            machine, CINDER, 200, 'GET', '/volumes/' + self.volume)['volume']['status'] == 'available')

    def use_volume(self, machine):
        with Disk(NBD, self.volume, machine.address) as disk:
            check(disk.read(0, 4096) == self.block, 'the volume has lost a write')
            self.writes += 3
            self.block = payload(self.writes, 4096)
            disk.write(0, self.block)

    def s3(self, machine):
        if not hasattr(self, 'key'):
            status, _, data = self.send(machine, KEYSTONE, 'GET', '/v3/auth/tokens', None,
                                        {'X-Subject-Token': self.token})
            check(status == 200, data)
            token = json.loads(data)['token']
            self.key = self.api(machine, KEYSTONE, 201, 'POST', '/users/%s/credentials/OS-EC2' % token['user']['id'],
                                {'tenant_id': token['project']['id']})['credential']
        config = botocore.client.Config(s3={'addressing_style': 'path'}, retries={'total_max_attempts': 1})
        return boto3.client('s3', endpoint_url='http://%s:%d' % (machine.address, BASE + 1), region_name='us-east-1',
                            aws_access_key_id=self.key['access'], aws_secret_access_key=self.key['secret'],
                            config=config)


def openssl(*args):
    return subprocess.run(['openssl', *args], capture_output=True).returncode == 0


def outlasts(machine, years):
    return openssl('x509', '-in', machine.data + '/tls/node.pem', '-noout', '-checkend', str(years * YEAR_S))


def findings(machine):
    return {found['name']: found for found in machine.health()['checks']}


def shift_of(machine):
    with open(machine.dir + '/faults', 'rb') as f:
        return struct.unpack('q', f.read(8))[0] / 1e9


def error_s(machine):
    """Its clock minus its cluster time."""
    client = Client(BASE + 11)
    client.host = machine.address
    lines = client.raw('GET', '/metrics')[2].decode().split('\n')
    client.close()
    return next(int(line.split()[1]) for line in lines if line.startswith('ringstack_clock_error_ms ')) / 1000


def await_time(machines, ahead_s):
    """Until every machine has noticed its own clock, and goes by a time that is so far ahead of the true one."""
    for machine in machines:
        until('machine %d goes by a time %d s ahead' % (machine.node, ahead_s),
              lambda: abs(shift_of(machine) - error_s(machine) - ahead_s) < 2, 30)


def shift_all(machines, ahead_s):
    """Returns when cluster time has followed."""
    before = [machine.log().count('event=cloud.time_stepped') for machine in machines]
    for machine in machines:
        machine.shift_clock(ahead_s)
    for machine, steps in zip(machines, before):
        until('machine %d follows' % machine.node, lambda: machine.log().count('event=cloud.time_stepped') > steps, 30)
    await_time(machines, ahead_s)
