"""Machines of a cluster that `ringstack cluster` forms: each is a data directory, two drives and ports of its own on this one."""
import json
import os
import re
import subprocess
import threading

from testkit.cloud import PROGRAM, RANKS, Process, check, free_base


def run(*args, status=0, program=PROGRAM):
    done = subprocess.run([program, 'cluster'] + list(args), capture_output=True, text=True, timeout=120)
    check(done.returncode == status, 'cluster %s: exit status %d: %s%s' % (' '.join(args), done.returncode, done.stdout, done.stderr))
    return done.stdout if status == 0 else done.stderr


class Machine:
    def __init__(self, top, name, program=PROGRAM):
        self.name, self.data, self.config = name, os.path.join(top, name), os.path.join(top, name + '.conf')
        self.drives = ['%s/%s-drive%d' % (top, name, i) for i in (1, 2)]
        self.base = free_base()   # It starts later.
        self.process = Process(['node', '--config', self.config], os.path.join(top, name + '.log'))
        self.program = self.process.program = program

    def options(self, *more):
        drives = [x for d in self.drives for x in ('--drive', d)]
        return ['--json', '--data', self.data, '--config', self.config, '--address', '127.0.0.1:%d' % (self.base + RANKS + 2), '--port-base', str(self.base),
                '--host', self.name] + drives + list(more)

    def init(self, *more):
        return json.loads(run('init', *self.options(*more), program=self.program))['token']

    def join(self, token, *more):
        return json.loads(run('join', token, *self.options(*more), program=self.program))['node']

    def status(self):
        return json.loads(run('status', '--json', '--data', self.data, program=self.program))

    def log(self):
        if not os.path.exists(self.process.log):
            return ''
        with open(self.process.log, errors='replace') as f:
            return f.read()

    def password(self):
        with open(os.path.join(self.data, 'openrc')) as f:
            return re.search(r"^export OS_PASSWORD='?([^'\n]*)", f.read(), re.M).group(1)


def start(*machines):
    """All at once: they wait for each other."""
    failed = []

    def one(m):
        try:
            m.process.start()
        except Exception as e:
            failed.append(e)
    threads = [threading.Thread(target=one, args=(m,), daemon=True) for m in machines]
    for t in threads:
        t.start()
    return threads, failed


def wait(started):
    threads, failed = started
    for t in threads:
        t.join(90)
        check(not t.is_alive(), 'a node is not ready')
    if failed:
        raise failed[0]
