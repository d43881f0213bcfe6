"""Clusters of unequal machines for the tests of placement, rebuild and replacement."""
import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import tempfile

from testkit.cloud import PROGRAM, Client, check, payload, until
from testkit.members import Machine, start, wait

CLONE_NEWNS = 0x20000


def command(*args, status=0):
    done = subprocess.run([PROGRAM, *args], capture_output=True, text=True, timeout=120)
    check(done.returncode == status, done)
    return done.stdout + done.stderr


def on(machine, *args, status=0):
    return command(*args, '--data', machine.data, status=status)


def rings(machine):
    return {r['name']: r for r in json.loads(on(machine, 'ring', 'status', '--json'))['rings']}


def policies(machine):
    return {p['name']: p for p in machine.status()['policies']}


def settle(machine):
    until('rings settle', lambda: not any(r['moving'] or r.get('moves_later', 1) for r in rings(machine).values()), 240)


def held(machine, node):
    """By ring: the replicas of partitions that are on a node's drives."""
    return {name: sum(d['partitions'] for d in r['devices'] if d['node'] == node) for name, r in rings(machine).items()}


def all_in_service(machine, drives):
    until('all drives serve', lambda: [d['state'] for d in machine.status()['devices']] == ['in service'] * drives, 90)


class Lab(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        check(ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0, 'a mount namespace needs root; use tools/isolate')
        subprocess.run(['mount', '--make-rprivate', '/'], check=True)
        self.top = tempfile.mkdtemp(prefix='ringstack-test-')
        self.objects, self.password = {}, None
        if os.environ.get('KEEP'):
            print('# kept: ' + self.top)
        else:
            self.callback(shutil.rmtree, self.top, ignore_errors=True)

    def drive(self, name, mib=None):
        """With a size, it is a file system of its own."""
        path = os.path.join(self.top, name)
        os.mkdir(path)
        if mib:
            subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=%dm' % mib, 'tmpfs', path], check=True)
            self.callback(subprocess.run, ['umount', '--lazy', path], check=True)
        return path

    def swap(self, path, mib):
        """An empty drive in the place of the one that is mounted there."""
        subprocess.run(['umount', '--lazy', path], check=True)
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=%dm' % mib, 'tmpfs', path], check=True)

    def machine(self, name, *sizes, program=PROGRAM):
        machine = Machine(self.top, name, program)
        machine.drives = [self.drive('%s-drive%d' % (name, i), mib) for i, mib in enumerate(sizes)]
        process = machine.process
        self.callback(lambda: process.process and process.process.poll() is None and process.kill())
        return machine

    def form(self, machines, *options, roles='storage', settings=None):
        def configure(machine):
            lines = ''.join(f'{name} = {value}\n' for name, value in (settings or {}).items())
            with open(machine.config, 'r+') as config:
                text = config.read().replace('[self]\n', '[self]\n' + lines)
                config.seek(0)
                config.write(text)

        first = machines[0]
        self.token = first.init('--machines', str(len(machines)), *options)
        configure(first)
        started = [start(first)]
        until('the first one serves', lambda: 'event=cloud.waiting for=machines' in first.log(), 90)
        for machine in machines[1:]:
            machine.join(self.token, '--roles', roles)
            configure(machine)
            started.append(start(machine))
            if 'control' in roles:
                until(machine.name + ' votes', lambda: 'has all changes, and a vote' in machine.log(), 90)
        for one in started:
            wait(one)
        self.password = first.password()
        all_in_service(first, sum(len(m.drives) for m in machines))

    def client(self, machine):
        return Client(machine.base).login(password=self.password)

    def write(self, machine, policy, count, prefix='o'):
        """Small and large objects, in a container that is named after the policy."""
        client = self.client(machine)
        check(client.call('PUT', '/' + policy, headers={'X-Storage-Policy': policy})[0] in (201, 202), 'container')
        for i in range(count):
            path = '/%s/%s%d' % (policy, prefix, i)
            self.objects[path] = payload(path, 40000 if i % 4 else 200)
            until('PUT ' + path, lambda: client.call('PUT', path, self.objects[path])[0] == 201, 90)

    def read_all(self, machine):
        client = self.client(machine)
        for path, data in self.objects.items():
            status, _, body = client.call('GET', path)
            check(status == 200 and body == data, 'GET %s: %d' % (path, status))
