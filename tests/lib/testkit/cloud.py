"""A real cloud for a test: starts bin/ringstack on ports and a directory of its own, and ends it.

Nothing here sleeps to wait: readiness is the line `ringstack: ready`, progress is counted in answers."""
import contextlib
import hashlib
import http.client
import itertools
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import types
import urllib.parse
from pathlib import Path

from testkit import observed, undo

TOP = str(Path(__file__).resolve().parents[3])
PROGRAM = os.environ.get('RINGSTACK', os.path.join(TOP, 'bin/ringstack'))
PASSWORD = 'test-password'
# Browsers send these as they are.
BROWSER_QUERIES = 'utm_campaign=20%off', 'a=100%', '%&%2=%%41', 'q=caf%e9%00', 'a[]={b|c}^`\\', 'a=?b==;c&&=d'
RANKS = 13


TAKEN = []   # For as long as this process lives: what is free now may be another test's, whose cloud is yet to start.


def free_base():
    """A port base whose whole range is free now, and nobody else's. It is below 32,768: above, the kernel might give a port of it to a connection while
    its process restarts."""
    for _ in range(200):
        base = random.randrange(11000, 32740, 20)
        mark = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            mark.bind('\0ringstack-test-%d' % base)
        except OSError:
            mark.close()
            continue
        TAKEN.append(mark)
        with contextlib.ExitStack() as stack:
            try:
                for rank in range(RANKS):
                    s = stack.enter_context(socket.socket())
                    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    s.bind(('127.0.0.1', base + rank))
            except OSError:
                continue
            return base
    raise RuntimeError('no free ports')


def plain_http(program=PROGRAM, options=()):
    """The options of `cluster init` for a test whose clients reach other machines without TLS, unless it asks for HTTPS."""
    if '--https' in options:
        return []
    usage = subprocess.run([program, 'cluster', 'init', '--help'], capture_output=True, text=True, check=True).stdout
    return ['--plain-http'] if '--plain-http' in usage else []


class Process:
    """One ringstack process; output goes to a file in its directory."""

    def __init__(self, args, log, env=None, before=()):
        """'before': a program that starts it, with its arguments."""
        self.program, self.args, self.log, self.env, self.before = PROGRAM, args, log, env, list(before)
        self.process = None

    def running(self):
        return self.process is not None and self.process.poll() is None

    def defaults(self):
        """Clusters are tested with faults, after which a read must prove that the drives have the object."""
        return {} if self.args[:1] == ['dev'] else {'RINGSTACK_OBJECT_CACHE': 'no'}

    def start(self):
        undo.starting(self)
        err = open(self.log, 'ab')
        self.process = subprocess.Popen(self.before + [self.program] + self.args, stdout=subprocess.PIPE, stderr=err, stdin=subprocess.DEVNULL,
                                        env={**self.defaults(), **os.environ, **(self.env or {})})
        err.close()
        self.banner = ''
        for line in self.process.stdout:
            self.banner += line.decode(errors='replace')
            if line.strip() == b'ringstack: ready':
                return self
        self.process.wait()
        with open(self.log, errors='replace') as f:
            raise RuntimeError('not ready, exit status %s:\n%s' % (self.process.returncode, f.read()[-3000:]))

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.process.stdout.close()

    def await_exit(self):
        """A guest that ignores its power button is not given its whole shutdown time-out."""
        try:
            self.process.wait(15)
        except subprocess.TimeoutExpired:
            with open(self.log, errors='replace') as f:
                if 'Ctrl-C again' in f.read():
                    self.process.send_signal(signal.SIGTERM)
            self.process.wait(45)

    def stop(self):
        """Ends it politely; the exit status."""
        if self.process is None or self.process.poll() is not None:
            return self.process.returncode if self.process else None
        self.process.send_signal(signal.SIGTERM)
        try:
            self.await_exit()
        except subprocess.TimeoutExpired:
            self.kill()
            raise RuntimeError('SIGTERM did not end it in 60 s')
        self.process.stdout.close()
        return self.process.returncode


class Client:
    """A Swift client of one keep-alive connection."""

    def __init__(self, base, timeout=60):
        self.host, self.port, self.timeout, self.connection = '127.0.0.1', base + 1, timeout, None
        self.base = base
        self.token = self.path = None

    def raw(self, method, path, body=None, headers=None):
        """(status, headers, body); raises OSError or HTTPException when the connection breaks."""
        try:
            if self.connection is None:
                self.connection = http.client.HTTPConnection(self.host, self.port, timeout=self.timeout)
            self.connection.request(method, path, body, headers or {})
            answer = self.connection.getresponse()
            data = answer.read()
            if answer.will_close:
                self.close()
            return answer.status, {k.lower(): v for k, v in answer.getheaders()}, data
        except BaseException:
            self.close()
            raise

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def login(self, user='admin:admin', password=PASSWORD):
        status, headers, body = self.raw('GET', '/auth/v1.0', headers={'X-Auth-User': user, 'X-Auth-Key': password})
        if status not in (200, 204):
            raise RuntimeError('login: %d %r' % (status, body))
        self.token = headers['x-auth-token']
        self.path = urllib.parse.urlsplit(headers['x-storage-url']).path
        return self

    def call(self, method, path='', body=None, headers=None):
        return self.raw(method, self.path + urllib.parse.quote(path), body, dict(headers or {}, **{'X-Auth-Token': self.token}))

    def query(self, method, path, query):
        return self.raw(method, self.path + urllib.parse.quote(path) + '?' + query, None, {'X-Auth-Token': self.token})

    def listing(self, container):
        """All names, page by page."""
        names, marker = [], ''
        while True:
            status, _, body = self.query('GET', '/' + container, urllib.parse.urlencode({'format': 'json', 'marker': marker, 'limit': 1000}))
            if status == 204:
                return names
            if status != 200:
                raise RuntimeError('listing: %d %r' % (status, body))
            page = [e['name'] for e in json.loads(body)]
            if not page:
                return names
            names += page
            marker = page[-1]


class Cloud:
    """`ringstack dev` in a temporary directory."""

    def __init__(self, *args, program=None):
        self.dir = tempfile.mkdtemp(prefix='ringstack-test-')
        self.data = os.path.join(self.dir, 'data')
        self.base = free_base()
        self.process = Process(['dev', '--data', self.data, '--port-base', str(self.base), '--admin-password', PASSWORD] + list(args),
                               os.path.join(self.dir, 'log'))
        self.process.program = program or PROGRAM

    def start(self):
        self.process.start()
        return self

    def client(self, **options):
        return Client(self.base, **options).login()

    def log(self):
        with open(self.process.log, errors='replace') as f:
            return f.read()

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        try:
            self.process.stop()
        finally:
            if os.environ.get('KEEP'):
                print('# kept: ' + self.dir)
            else:
                shutil.rmtree(self.dir, ignore_errors=True)


def together(calls):
    """Runs all at once; raises what the first one raised."""
    failed = []

    def guarded(call):
        try:
            call()
        except Exception as e:
            failed.append(e)
    threads = [threading.Thread(target=guarded, args=(c,)) for c in calls]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    if failed:
        raise failed[0]


class Nodes:
    """The same cloud as separate processes over TCP: node 1 control and proxy, nodes 2 to 4 storage with two devices each."""

    STORAGE = (2, 3, 4)

    def __init__(self, tls=None):
        """'tls': a function from the directory and a node to a [tls] section."""
        self.dir = tempfile.mkdtemp(prefix='ringstack-test-')
        self.base = free_base()
        # RPC ports lie behind the service ports; metrics of storage nodes use port bases of their own.
        self.bases = {1: self.base}
        while len(self.bases) < 4:
            base = free_base()
            if all(abs(base - b) >= 20 for b in self.bases.values()):
                self.bases[len(self.bases) + 1] = base
        password = os.path.join(self.dir, 'password')
        with open(password, 'w') as f:
            f.write(PASSWORD + '\n')
        common = '[cluster]\nid = 7e57c1a57e12\ncontrol-node = 1\npolicies = replicated-3 ec-4-2\n'
        for n, base in self.bases.items():
            common += '[node %d]\naddress = 127.0.0.1:%d\n' % (n, base + RANKS + 2)
        for d in range(6):
            n = self.STORAGE[d // 2]
            common += '[device %d]\nnode = %d\nzone = %d\nhost = h%d\npath = %s/drive%d\n' % (d, n, n, n, self.dir, d + 1)
        self.processes = {}
        for n, base in self.bases.items():
            config = os.path.join(self.dir, 'node%d.conf' % n)
            with open(config, 'w') as f:
                f.write(common + '[self]\nnode = %d\nroles = %s\ndata = %s/node%d\nport-base = %d\n%s%s' % (
                    n, 'control proxy' if n == 1 else 'storage', self.dir, n, base,
                    'admin-password-file = %s\n' % password if n == 1 else '', tls(self.dir, n) if tls else ''))
            self.processes[n] = Process(['node', '--config', config], os.path.join(self.dir, 'log%d' % n))

    def start(self):
        together([p.start for p in self.processes.values()])
        return self

    def client(self, **options):
        return Client(self.base, **options).login()

    def log(self):
        return ''.join(open(p.log, errors='replace').read() for p in self.processes.values())

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        try:
            for p in self.processes.values():
                if p.process is not None:
                    p.stop()
        finally:
            if os.environ.get('KEEP'):
                print('# kept: ' + self.dir)
            else:
                shutil.rmtree(self.dir, ignore_errors=True)


def openssl(*args, cwd):
    subprocess.run(('openssl',) + args, cwd=cwd, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def make_ca(directory, name):
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2', '-subj', '/CN=' + name,
            '-keyout', name + '-key.pem', '-out', name + '.pem', cwd=directory)


def make_cert(directory, ca, name):
    openssl('req', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=' + name, '-keyout',
            name + '-key.pem', '-out', name + '.csr', cwd=directory)
    openssl('x509', '-req', '-in', name + '.csr', '-CA', ca + '.pem', '-CAkey', ca + '-key.pem', '-CAcreateserial', '-days', '2',
            '-out', name + '.pem', cwd=directory)


def lose(drive):
    """Deletes a drive's directory while something is written there."""
    gone = drive + '.gone'
    os.rename(drive, gone)
    shutil.rmtree(gone, ignore_errors=True)
    shutil.rmtree(gone, ignore_errors=True)     # What came meanwhile.


def payload(seed, size):
    """Bytes that depend on the seed and cannot be compressed."""
    return random.Random(seed).randbytes(size)


def md5(data):
    return hashlib.md5(data).hexdigest()


class NotRun(Exception):
    """A case lacks what an earlier one should have made."""


class Report:
    """TAP lines; `with report.test('name'):` counts an exception as a failure.

    After a failure, what the case left stopped, paused or cut is put right (undo.py). A case that cannot run because
    of an earlier failure is reported as NOT RUN, which fails the run too."""

    def __init__(self):
        self.failed = 0
        self.passed = {}   # By name.
        threading.excepthook = self.thread_ended

    def thread_ended(self, end):
        """Python only prints an exception that ends a thread, so a failed check there would pass."""
        threading.__excepthook__(end)
        if issubclass(end.exc_type, AssertionError):
            print('not ok a check in a thread', flush=True)
            self.failed += 1

    @contextlib.contextmanager
    def test(self, name, essential=False):
        """'essential': all later cases build on this one, so its failure ends the program."""
        with undo.Case() as case:
            try:
                yield
            except Exception as error:
                self.fail(name, error)
            else:
                self.passed[name] = True
                print('ok %s' % name, flush=True)
                return
        if essential:
            self.give_up('they build on "%s"' % name)
        try:
            case.restore()
        except Exception:
            self.note(traceback.format_exc())
            self.give_up('what "%s" left could not be put right' % name)

    def needs(self, name):
        """The first line of a case that builds on this earlier one."""
        if not self.passed[name]:
            raise NotRun('it builds on "%s"' % name)

    def fail(self, name, error):
        earlier = [other for other, passed in self.passed.items() if not passed]
        if isinstance(error, NotRun):
            print('not ok %s # NOT RUN: %s' % (name, error), flush=True)
        elif isinstance(error, NameError) and earlier:
            print('not ok %s # NOT RUN: it uses a variable that is unset after "%s"' % (name, earlier[-1]))
            self.note(traceback.format_exc())
        else:
            print('not ok %s' % name)
            self.note(traceback.format_exc())
        self.failed += 1
        self.passed[name] = False

    def note(self, text):
        print('# ' + '\n# '.join(text.strip().split('\n')), flush=True)

    def give_up(self, why):
        print('not ok any later cases # NOT RUN: ' + why, flush=True)
        sys.exit(1)

    def skip(self, name, why):
        if os.environ.get('CI'):
            self.failed += 1
            print('not ok %s: skipped in CI: %s' % (name, why))
        else:
            print('ok %s # SKIP %s' % (name, why))
        sys.stdout.flush()

    def exit(self):
        sys.exit(1 if self.failed else 0)


def check(condition, text=''):
    """A failure shows 'text', and the values that the condition compared."""
    caller = sys._getframe(1)
    values = observed.take((caller.f_code.co_filename, caller.f_lineno))
    if isinstance(condition, types.GeneratorType):
        raise TypeError('a generator is always true; use all() or any()')
    if not condition:
        raise observed.failure(text, caller, values or observed.variables(caller))


def until(what, condition, seconds=150, looks=0, pause=None):
    """Waits for condition() to give something true, and returns that.

    It fails once 'seconds' have passed and it has looked 'looks' times. 'what' is the failure's text, or a function
    that gives it. A failure also shows what the last look saw. The pause between looks is 50 to 200 ms, by the time
    limit."""
    begun = time.monotonic()
    if pause is None:
        pause = min(max(seconds / 750, 0.05), 0.2)
    for look in itertools.count(1):
        with observed.poll() as values:
            if value := condition():
                return value
        waited = time.monotonic() - begun
        if waited >= seconds and look >= looks:
            text = 'gave up after %d s: %s' % (waited, what() if callable(what) else what)
            raise observed.failure(text, sys._getframe(1), values or {'the last look': value})
        values.clear()
        time.sleep(pause)


def until_seen(what, look, good, *limits, **options):
    """As until(), for an answer of look() that good() accepts. A failure shows the last answer."""
    answer = None

    def accepted():
        nonlocal answer
        answer = look()
        return good(answer)
    until(lambda: '%s: %s' % (what, answer), accepted, *limits, **options)
    return answer


def counter(process, name, host='127.0.0.1'):
    """A counter or gauge of whatever has a port base."""
    with contextlib.closing(http.client.HTTPConnection(host, process.base + 12, timeout=60)) as connection:
        connection.request('GET', '/metrics')
        return int(re.search(r'^ringstack_%s(?:_total)? (\d+)$' % name, connection.getresponse().read().decode(), re.M).group(1))
