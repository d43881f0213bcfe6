"""Object stores for the benchmarks that compare them: each is started in a Lab, and loaded with `ringstack bench`."""
import copy
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from testkit import older
from testkit.cloud import PROGRAM, TOP, Cloud, check, make_ca, openssl, until
from testkit.lab import Lab, all_in_service   # noqa:  F401
from testkit.members import start, wait

MINIO = Path(TOP, 'build/migration/bin/minio')
MINIO_HOST, MINIO_PORT = '192.0.2.1', 9000   # A second address of the loopback: a MinIO cluster refuses 127.0.0.1.
WEED = Path(TOP, 'build/seaweedfs/bin/weed')
# For measurements that get no verdict. The others follow method.py.
SECONDS, ROUNDS = os.environ.get('T', '3'), int(os.environ.get('ROUNDS', '3'))
os.environ.setdefault('RINGSTACK_OBJECT_CACHE', 'yes')   # As shipped. The tests' clusters run without it.


def previous_program():
    program = os.path.abspath(os.environ.get('PREVIOUS') or older.build(older.PREVIOUS_RELEASE))
    if not shutil.which(program) or not subprocess.run([program, '--version'],
                                                       capture_output=True).stdout.startswith(b'ringstack '):
        sys.exit(f'PREVIOUS must name a ringstack program, and {program} is none')
    return program


def releases(words):
    """The programs to measure, by name. The word 'previous' among a benchmark's arguments adds that release."""
    if 'previous' in words:
        return {'ringstack': PROGRAM, 'previous': previous_program()}
    return {'ringstack': PROGRAM}


def certificate(directory):
    """public.crt and private.key for both addresses, by the CA in CAs/ca.pem: as MinIO wants them."""
    Path(directory, 'CAs').mkdir()
    make_ca(directory, 'ca')
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2', '-subj',
            '/CN=bench', '-CA', 'ca.pem', '-CAkey', 'ca-key.pem', '-keyout', 'private.key', '-out', 'public.crt',
            '-addext', f'subjectAltName=IP:127.0.0.1,IP:{MINIO_HOST}', '-addext', 'basicConstraints=CA:FALSE',
            cwd=directory)
    shutil.copy(Path(directory, 'ca.pem'), Path(directory, 'CAs'))
    return directory


def run_load(command):
    """The result of `ringstack bench`, as the meters of counters.py take it."""
    done = subprocess.run(command, capture_output=True, text=True)
    check(done.returncode == 0, done)
    result = json.loads(done.stdout)
    return {**result, 'rate': result['ops_per_s']}


class System:
    """A subclass sets port, key, secret and ca (None: plain HTTP), and has pids()."""
    bucket = 'bench'

    def in_bucket(self, bucket):
        view = copy.copy(self)
        view.bucket = bucket
        return view

    def url(self):
        return f'{"https" if self.ca else "http"}://127.0.0.1:{self.port}'

    def command(self, *options):
        url = f'{self.url()}/{self.bucket}'
        return [PROGRAM, 'bench', '--json', f'--url={url}', f'--s3-key={self.key}', f'--s3-secret={self.secret}',
                *([f'--ca={self.ca}'] if self.ca else []), *(f'--pid={pid}' for pid in self.pids()), *options]

    def await_writes(self):
        command = self.command('--op=put', '--count=100', '--timeout=3')   # A starting peer may never answer.
        until('the store takes writes', lambda: subprocess.run(command, capture_output=True).returncode == 0, pause=1)

    def run(self, *options):
        return run_load(self.command(*options))

    def take_keys(self, data):
        env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(data, 's3.env').read_text()))
        self.key, self.secret = env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY']


class OneProcess(System):
    def __init__(self, lab, *options, tls=False, program=PROGRAM):
        self.ca = None
        if tls:
            directory = certificate(lab.drive('certificate'))
            self.ca = f'{directory}/ca.pem'
            options += ('--tls-cert', f'{directory}/public.crt', '--tls-key', f'{directory}/private.key')
        self.cloud = lab.enter_context(Cloud('--no-compute', '--policy', 'ec-4-2', *options, program=program))
        self.port = self.cloud.base + 1
        self.take_keys(self.cloud.data)
        self.await_writes()

    def pids(self):
        return [self.cloud.process.process.pid]


class Cluster(System):
    def __init__(self, lab, tls=False, policy='ec-4-2', program=PROGRAM, settings=None):
        self.machines = [lab.machine(name, 0, 0, program=program) for name in 'abc']
        lab.form(self.machines, '--policies', policy, *(['--https'] if tls else []), roles='control storage proxy',
                 settings=settings)
        self.port = self.machines[0].base + 1
        self.ca = Path(self.machines[0].data, 'tls/ca.pem') if tls else None
        self.take_keys(self.machines[0].data)
        self.await_writes()

    def pids(self):
        return [machine.process.process.pid for machine in self.machines]

    def restart(self):
        for machine in self.machines:
            machine.process.stop()
        wait(start(*self.machines))
        all_in_service(self.machines[0], 6)
        self.await_writes()


class Peer(System):
    """A subclass has start(), which spawns its processes."""
    key, secret, ca = 'bench', 'benchbench', None

    def __init__(self, lab, program):
        check(program.exists(), 'run tools/install-deps peers')
        interfaces = json.loads(subprocess.check_output(['ip', '-json', 'link', 'show', 'up']))
        check([link['ifname'] for link in interfaces] == ['lo'], 'run this under tools/isolate')
        self.program, self.nodes = program, []
        self.env = {'PATH': os.environ['PATH'], 'HOME': lab.top}   # SeaweedFS takes variables such as DEBUG as flags.
        self.log = lab.enter_context(Path(lab.top, program.name + '.log').open('w'))
        lab.callback(self.stop)

    def spawn(self, *arguments):
        self.nodes.append(subprocess.Popen([self.program, *arguments], env=self.env, stdout=self.log, stderr=self.log))

    def pids(self):
        return [node.pid for node in self.nodes]

    def stop(self):
        for node in self.nodes:
            node.kill()
            node.wait()
        self.nodes = []

    def restart(self):
        self.stop()
        self.start()
        self.await_writes()


class Minio(Peer):
    port = MINIO_PORT

    def __init__(self, lab, tls=False):
        super().__init__(lab, MINIO)
        subprocess.run(['ip', 'address', 'replace', MINIO_HOST + '/32', 'dev', 'lo'], check=True)
        certificates = lab.drive('minio-certificates')
        self.ca = certificate(certificates) + '/ca.pem' if tls else None
        self.arguments = [f'--certs-dir={certificates}'] + [
            f'{"https" if tls else "http"}://{MINIO_HOST}:{MINIO_PORT + i // 2}{lab.drive(f"minio{i}")}'
            for i in range(6)]
        self.env |= {'MINIO_ROOT_USER': self.key, 'MINIO_ROOT_PASSWORD': self.secret, 'MINIO_UPDATE': 'off',
                     'MINIO_BROWSER': 'off', 'MINIO_STORAGE_CLASS_STANDARD': 'EC:2',
                     'MINIO_CI_CD': '1'}   # Allows drives on the root file system.
        self.restart()

    def start(self):
        for port in range(MINIO_PORT, MINIO_PORT + 3):
            self.spawn('server', '--quiet', f'--address=:{port}', *self.arguments)


class Seaweedfs(Peer):
    """Three volume servers. The first process also has the master, the only filer, and S3."""
    port, master, volume_port = 8333, '127.0.0.1:9333', 8080

    def __init__(self, lab):
        super().__init__(lab, WEED)
        self.drives, self.users = [lab.drive(f'weed{i}') for i in range(3)], Path(lab.top, 'weed.json')
        user = {'name': 'bench', 'actions': ['Admin'],
                'credentials': [{'accessKey': self.key, 'secretKey': self.secret}]}
        self.users.write_text(json.dumps({'identities': [user]}))
        self.restart()
        answer = subprocess.run([WEED, 'shell', f'-master={self.master}'], env=self.env, capture_output=True, text=True,
                                input='fs.configure -locationPrefix=/buckets/ -fsync -apply\n', timeout=60)
        check(re.search(r'"fsync": +true', answer.stdout), answer)

    def start(self):
        addresses = '-ip=127.0.0.1', '-ip.bind=127.0.0.1'
        self.spawn('server', *addresses, f'-dir={self.drives[0]}', '-master.telemetry=false', '-volume.max=100',
                   '-master.defaultReplication=002', '-master.volumeSizeLimitMB=1000', '-filer', '-s3',
                   f'-s3.config={self.users}')
        for i in 1, 2:
            self.spawn('volume', *addresses, f'-dir={self.drives[i]}', f'-port={self.volume_port + i}', '-max=100',
                       f'-master={self.master}')


def drop_page_cache():
    os.sync()
    Path('/proc/sys/vm/drop_caches').write_text('3')


def read_once(system, names, count):
    """Without --secs, which would read the objects again from the caches."""
    result = system.run('--op=get', '--sequential', *names, f'--objects={count}')
    check(result['ops'] == count, result)
    return result
