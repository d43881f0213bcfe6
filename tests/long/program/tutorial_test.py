#!/usr/bin/env tests/python
"""Runs the commands of docs/tutorial.md as printed, on three machines in namespaces with no way out.
Then runs the stock clients on another machine, and searches all that crossed the hosts' network for secrets.

The machines have no systemd and no mirror, so shell functions stand in for systemctl and apt. The image is the tests'
small guest. Needs `tools/install-deps acme clients automation migration`."""
import base64
import http.server
import re
import shutil
import ssl
import subprocess
import threading
import urllib.request
from pathlib import Path

from testkit import fake_s3, images, pages
from testkit.acme import Authority
from testkit.cloud import TOP, Report, check, until, until_seen
from testkit.full_hosts import enclose
from testkit.network_lab import Switch
from testkit.package_hosts import UNIT, PackageHost
from testkit.server_lab import SLOW_S
from testkit.wire import Recorder
from testkit.workstation import CLIENTS, CUSTOMER_KEY, MARK, Workstation

COMMANDS_MAX = 20
HERE, ADDRESS, NAME = '10.9.0.254', '10.9.0.100', 'cloud.example.com'
BLOCKS = pages.blocks(Path(TOP, 'docs/tutorial.md').read_text(), 'sh')
STAND_INS = '''apt() {{ [ "$1" = install ] && [ -f "$2" ] && dpkg --status ringstack "$3" >/dev/null; }}
systemctl() {{
    case "$*" in
    'enable --now --no-block ringstack') {unit} ;;
    'start ringstack') until grep -q 'ringstack: ready' {log}; do sleep 0.2; done ;;
    *) return 1 ;;
    esac
}}
'''
report, alerts, secrets = Report(), [], {}


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        alerts.append(self.rfile.read(int(self.headers['Content-Length'])))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


def run(machine, script):
    prelude = f'cd {machine.home}\n' + STAND_INS.format(unit=UNIT.format(log=machine.log), log=machine.log)
    environment = [f'{name}={value}' for name, value in variables.items()]
    done = machine.run('env', '-i', *environment, 'bash', '--norc', '-ec', prelude + script, timeout=2 * SLOW_S)
    check(done.returncode == 0, f'{script}{done.stdout}{done.stderr}{"".join(machine.logged("level=")[-10:])}')
    return done.stdout


def prepare(machine):
    """What the tutorial's reader has at the start."""
    machine.shell(f'mount -t tmpfs none /srv; mkdir /srv/drive0 {machine.home}/drive; '
                  f'mount --bind {machine.home}/drive /srv/drive0; ip route add default via {HERE}; '
                  f'echo nameserver {HERE} >/etc/resolv.conf; '
                  f'cat {authority.ca_file} >>/etc/ssl/certs/ca-certificates.crt; '
                  f'cd {machine.home}; ln -s {package} .; ssh-keygen -q -N "" -f key; '
                  f'echo {fake_s3.KEYS["secret"]} >secret')
    shutil.copy(images.path('guest.qcow2'), machine.home + '/debian.qcow2')


def name_s3_host(machines, station):
    """As docs/operations/automation.md says."""
    for machine in machines:
        machine.starts = len(machine.logged('ringstack: ready'))
        machine.shell(r"sed -i '/^\[self\]/a s3-host = cloud.example' /etc/ringstack/node.conf")
        machine.shell('kill -USR2 ' + machine.node)
        until('it has reloaded', machine.is_ready, SLOW_S)
        until('it has the name', lambda: 'DNS:*.cloud.example' in machine.shell(
            'openssl x509 -noout -ext subjectAltName -in /var/lib/ringstack/tls/public.pem'))
    until('the address answers', lambda: subprocess.run(['curl', '-sk', f'https://{ADDRESS}:8080/'],
                                                        capture_output=True).returncode == 0)
    number = station.account_number()
    with open('/etc/hosts', 'a') as names:
        names.write(f'{ADDRESS} cloud.example {number}.cloud.example\n')


def use_clients(machines):
    first = machines[0]
    with report.test('a machine that is no node logs in with copies of the credential files', essential=True):
        files = {name: first.shell('cat /var/lib/ringstack/' + name) for name in ('openrc', 's3.env')}
        station = Workstation(site.dir, files)
        names = 'the password', 'the S3 secret', 'the S3 key', 'a token'
        secrets.update(zip(names, station.output('printenv OS_PASSWORD AWS_SECRET_ACCESS_KEY AWS_ACCESS_KEY_ID\n'
                                                 'openstack token issue -f value -c id'), strict=True))
    for client in CLIENTS:
        with report.test(client + ' works over HTTPS'):
            station.use(client)
    with report.test('a volume takes marked blocks by NBD'):
        volume, = station.output('openstack volume create --size 1 -f value -c id marked')
        until('it is available',
              lambda: station.output('openstack volume show -f value -c status marked') == ['available'])
        first.shell(f'nbdcopy --flush {station.home}/marked "nbd+unix:///{volume}?socket=/var/lib/ringstack/nbd.sock"')
    with report.test('a console has a secure URL'):
        for kind, scheme in ('novnc', 'https://'), ('serial', 'wss://'):
            check(station.output(f'openstack console url show --{kind} -f value -c url first')[0].startswith(scheme))
    with report.test('the Kubernetes page works over HTTPS'):
        secrets['an application credential'] = station.use_kubernetes_page()
    with report.test('the migration page works over HTTPS'):
        station.use_migration_page()
    with report.test('the Terraform page works over HTTPS'):
        name_s3_host(machines, station)
        station.use_terraform_page()


def search(recorder):
    with report.test("no password, token, key or marked object is on the hosts' network"):
        subprocess.run(['curl', '-s', f'http://{hosts[0].ip}:9100/sent-in-the-clear'], capture_output=True, check=True)
        size = recorder.stop()
        check(recorder.has('sent-in-the-clear') and size > len(CLIENTS) << 22)
        secrets.update({'the marked object': MARK, 'the SSE-C key': base64.b64encode(CUSTOMER_KEY.encode()).decode(),
                        "the target's secret": fake_s3.KEYS['secret'], 'a private key': 'PRIVATE KEY',
                        'any token': 'X-Auth-Token', 'any new token': 'X-Subject-Token', 'a link': 'X-Amz-Signature='})
        check([what for what, text in secrets.items() if recorder.has(text)] == [])
        report.note(f'{size >> 20} MiB were searched for {len(secrets)} secrets')


def follow(machines):
    first = machines[0]
    install, init, join, wait, certificate, alert, launch, protect = BLOCKS
    with report.test('the cluster forms', essential=True):
        for machine in machines:
            run(machine, install)
        printed = run(first, init)
        first.node = printed.split()[-1]
        variables['TOKEN'] = re.search(r'cluster join (\S+)', printed)[1]
        secrets['the join token'] = max(re.split(r'\W', variables['TOKEN']), key=len)
        secrets['the recovery key'] = max(printed.rpartition('--drive PATH')[2].split(), key=len)
        for machine in machines[1:]:
            machine.node = run(machine, join).split()[-1]
            until('it has a vote', lambda: machine.logged('has all changes, and a vote'), SLOW_S)
        run(first, wait)
    with report.test('the dashboard has a certificate for its name'):
        run(first, certificate)
        trust = urllib.request.HTTPSHandler(context=ssl.create_default_context(cadata=authority.root))
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), trust).open(f'https://{NAME}:8000/') as page:
            check(b'Ringstack' in page.read())
    with report.test('an alert arrives'):
        run(first, alert)
        check(alerts)
    with report.test('the server boots, and has its floating IP', essential=True):
        run(first, launch)
        openstack = '. /var/lib/ringstack/openrc; openstack '
        check('192.0.2.199' in run(first, openstack + 'server show first -c addresses'))
        until('it boots', lambda: 'login:' in run(first, openstack + 'console log show first'), SLOW_S, pause=5)
    with report.test("the server resolves an outside name at the machines' resolver"):
        authority.addresses['mirror.example.com'] = '198.51.100.7'
        ssh = ['ssh', '-F', 'none', '-i', first.home + '/key', '-o', 'BatchMode=yes', '-o', 'StrictHostKeyChecking=no',
               '-o', 'UserKnownHostsFile=/dev/null', 'cirros@192.0.2.199', 'nslookup -type=a mirror.example.com']
        until_seen('the answer', lambda: subprocess.run(ssh, capture_output=True, text=True, timeout=SLOW_S),
                   lambda done: '198.51.100.7' in done.stdout, SLOW_S)
    use_clients(machines)
    with report.test('everything is backed up'):
        run(first, protect)
        check(sum(len(version.body) for version in vault.current().values()) > 1 << 20)
        check('unprotected' not in run(first, 'ringstack health --json || true'))


enclose()
with report.test(f'it has at most {COMMANDS_MAX} commands'):
    check(len(''.join(BLOCKS).replace('\\\n', '').splitlines()) <= COMMANDS_MAX)
with Switch() as site:
    package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
    authority = Authority(site.dir, HERE)
    authority.addresses[NAME] = ADDRESS
    authority.start()
    site.callback(authority.stop)
    Path(site.dir, 'hosts').write_text(f'127.0.0.1 localhost\n{ADDRESS} {NAME}\n')
    subprocess.run(['mount', '--bind', site.dir + '/hosts', '/etc/hosts'], check=True)
    far, hook = fake_s3.FakeS3(host=HERE), http.server.HTTPServer((HERE, 0), Webhook)
    threading.Thread(target=hook.serve_forever, daemon=True).start()
    vault = far.make('vault')
    variables = {'PATH': '/usr/sbin:/usr/bin:/sbin:/bin', 'HOME': site.dir, 'ADDRESS': ADDRESS, 'NAME': NAME,
                 'EMAIL': 'ops@example.com', 'ACME_URL': authority.url, 'WEBHOOK': f'http://{HERE}:{hook.server_port}/',
                 'ENDPOINT': far.url, 'VAULT': 'vault', 'ACCESS_KEY': fake_s3.KEYS['access'], 'SECRET_FILE': 'secret'}
    hosts = [PackageHost(site, number, package) for number in (1, 2, 3)]
    for host in hosts:
        prepare(host)
    recorder = site.enter_context(Recorder('i1', 'i2', 'i3'))
    follow(hosts)
    search(recorder)
report.exit()
