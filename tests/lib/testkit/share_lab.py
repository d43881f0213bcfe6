"""The share API and an NFS client, for tests on the machines of network_lab.py."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import urllib.error
from pathlib import Path

from testkit.cloud import check, until, until_seen
from testkit.failover_lab import EXTERNAL
from testkit.guest_net import run, usable
from testkit.keystone import request
from testkit.network_lab import BASE, NetworkHost, Neutron


def missing():
    """What this machine lacks to serve and mount shares."""
    lacking = [name for name in ('ganesha.nfsd', 'nfs-cp') if not shutil.which(name)]
    return 'no ' + ' or '.join(lacking) if lacking else usable()


class Manila:
    """`root` is the URL of the API's version."""

    def __init__(self, root, token):
        self.root, self.token, self.refusal = root, token, ''

    def __call__(self, path, method='GET', body=None, version='2.72'):
        """The answer; of a refusal, its status."""
        try:
            with request(
                f'{self.root}/{path}', method, body, self.token, {'X-OpenStack-Manila-API-Version': version}
            ) as answer:
                return json.loads(answer.read() or 'null')
        except urllib.error.HTTPError as error:
            self.refusal = error.read().decode()
            return error.code

    def ok(self, path, method='GET', body=None):
        answer = self(path, method, body)
        check(not isinstance(answer, int), (method, path, answer, self.refusal))
        return answer

    def refuses(self, status, words, path, method='POST', body=None):
        check(self(path, method, body) == status and words in self.refusal, (path, body, self.refusal))

    def show(self, share):
        return self.ok('shares/' + share['id'])['share']

    def settle(self, share, status='available', seconds=60):
        return until_seen(
            'the share is not ' + status,
            lambda: self.show(share),
            lambda now: (now['status'], now['access_rules_status']) == (status, 'active'),
            seconds,
        )

    def create(self, **fields):
        return self.settle(self.ok('shares', 'POST', {'share': {'share_proto': 'NFS', 'size': 1, **fields}})['share'])

    def act(self, share, action, **fields):
        return self.ok(f'shares/{share["id"]}/action', 'POST', {action: fields})

    def allow(self, share, clients, level='rw'):
        rule = self.act(share, 'allow_access', access_type='ip', access_to=clients, access_level=level)['access']
        self.settle(share)
        return rule

    def deny(self, share, rule):
        self.act(share, 'deny_access', access_id=rule['id'])
        self.settle(share)

    def snapshot(self, share, **fields):
        path = (
            'snapshots/'
            + self.ok('snapshots', 'POST', {'snapshot': {'share_id': share['id'], **fields}})['snapshot']['id']
        )
        return until_seen(
            'no snapshot', lambda: self.ok(path)['snapshot'], lambda now: now['status'] == 'available', 60
        )

    def delete(self, kind, thing):
        self.ok(f'{kind}/{thing["id"]}', 'DELETE')
        until(f'one of the {kind} stays', lambda: self(f'{kind}/{thing["id"]}') == 404, 60)

    def addresses(self, share):
        return [
            place['path'].removesuffix(':/')
            for place in self.ok(f'shares/{share["id"]}/export_locations')['export_locations']
        ]


class Nfs:
    """libnfs's programs, in a guest or else where the test runs. Their writes are limited to 3 KiB."""

    def __init__(self, address, guest=None):
        self.address, self.inside = address, ['ip', 'netns', 'exec', guest.name] if guest else []

    def call(self, program, *words, name, seconds):
        return run(
            *self.inside,
            'timeout',
            '-s',
            'KILL',
            str(seconds),
            program,
            *words,
            f'nfs://{self.address}//{name}?version=4',
        )

    def read(self, name, seconds=30):
        """None: it is refused, or missing."""
        done = self.call('nfs-cat', name=name, seconds=seconds)
        return done.stdout if done.returncode == 0 else None

    def write(self, name, text, seconds=30):
        """Makes a new file, and syncs it. Returns the complaint, which is '' after a success."""
        with tempfile.NamedTemporaryFile('w') as source:
            source.write(text)
            source.flush()
            done = self.call('nfs-cp', source.name, name=name, seconds=seconds)
        return done.stderr + done.stdout or 'no answer' if done.returncode else ''


def ganesha_of(share):
    """The ID of the share's Ganesha process, or None."""
    for pid in run('pgrep', '-x', 'ganesha.nfsd').stdout.split():
        if run('nsenter', '-u', '-t', pid, 'hostname').stdout.strip() == share['id']:
            return int(pid)
    return None


def files_of(share):
    """The share's directory, without NFS."""
    return f'/proc/{ganesha_of(share)}/root/share/files'


def note_of(share):
    return Path(files_of(share), 'note')


def write_note(share, text):
    with open(note_of(share), 'w') as f:
        f.write(text)
        f.flush()
        os.fsync(f.fileno())


def end_shares_below(directory):
    """Shares outlive their nodes. The processes of a share end with its supervisor."""
    for pid in run('pgrep', '-f', f'share-server {directory}/').stdout.split():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGKILL)


class ShareLab(Manila):
    """Two hosts with a guest each, on a network with a router. The second host has only the compute role."""

    def __init__(self, site):
        site.callback(end_shares_below, site.dir)
        self.site, self.machines = site, [NetworkHost(site, 1), NetworkHost(site, 2)]
        first, second = self.machines
        self.formed = first.form(
            'init',
            '--roles',
            'control,proxy,storage,compute',
            *EXTERNAL,
            *(f'--drive={site.dir}/drive{i}' for i in range(3)),
        )
        first.start()
        second.form('join', self.formed['token'], '--roles', 'compute')
        second.start()
        self.neutron = neutron = Neutron(first)
        super().__init__(f'http://{first.ip}:{BASE + 3}/share/v2', neutron.token)
        self.public, self.network = neutron.network('public')['id'], neutron.create('network')
        subnet = neutron.create('subnet', network_id=self.network['id'], ip_version=4, cidr='10.5.0.0/24')['id']
        router = neutron.create('router', external_gateway_info={'network_id': self.public})
        neutron(f'routers/{router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet})
        self.guests = [site.guest(neutron, machine, self.network) for machine in self.machines]

    def openstack(self, words, *more):
        script = f'. {self.machines[0].data}/openrc; exec openstack {words} "$@"'
        done = subprocess.run(['sh', '-c', script, 'sh', *more], capture_output=True, text=True)
        check(done.returncode == 0, done.stderr)
        return done.stdout

    def client(self, share, guest=0):
        return Nfs(self.addresses(share)[0], self.guests[guest])

    def host_of(self, share):
        host = self.show(share)['host']
        return next(machine for machine in self.machines if machine.host == host)

    def print_logs(self):
        for machine in self.machines:
            print(*('# ' + line for line in machine.logged('warn')[-10:]), sep='')
            print(
                *(
                    '# ' + line
                    for line in run('sh', '-c', 'tail -n 15 "$0"/shares/*/*log', machine.data).stdout.splitlines(True)
                ),
                sep='',
            )


def supervisor_of(machine, share):
    """The ID of the share's first process on this machine, or None."""
    found = run('pgrep', '-of', f'share-server {machine.data}/shares/{share["id"]}').stdout
    return int(found) if found else None


def start_plain_ganesha(site, space):
    """Ganesha with a share's lease, in this network namespace. Returns the directory that it serves."""
    top = tempfile.mkdtemp(dir=site.dir)
    os.mkdir(top + '/files')
    os.chmod(top + '/files', 0o777)
    with open(top + '/conf', 'w') as config:
        config.write(
            f'''NFS_CORE_PARAM {{ Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; }}
            NFSv4 {{ Lease_Lifetime = 16; Graceless = true; RecoveryRoot = "{top}"; }}
            EXPORT {{ Export_Id = 1; Path = "{top}/files"; Pseudo = /; Protocols = 4; SecType = sys; Access_Type = RW;
                      Squash = No_Root_Squash; FSAL {{ Name = VFS; }} }}'''
        )
    open(top + '/log', 'w').close()
    words = ['ganesha.nfsd', '-F', '-f', top + '/conf', '-L', top + '/log', '-p', top + '/pid']
    ganesha = site.enter_context(subprocess.Popen(['ip', 'netns', 'exec', space, *words], start_new_session=True))
    site.callback(ganesha.kill)
    until('the plain Ganesha does not start', lambda: 'NFS SERVER INITIALIZED' in run('cat', top + '/log').stdout, 60)
    return top + '/files'
