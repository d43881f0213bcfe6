"""A cluster of three proxies, and nginx with TLS in front of it, set up as the manual says."""
import re
import socket
import subprocess
from pathlib import Path

from testkit.cloud import TOP, openssl, until

NGINX_ADDRESS = '127.0.0.9'


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(('127.0.0.1', port)) == 0


def three_proxies(lab, settings, **options):
    """`settings`: lines for the [self] section of each node. The options are those of Lab.machine()."""
    machines = [lab.machine(name, 0, 0, **options) for name in 'abc']
    lab.form(machines, '--etcd', 'none', roles='storage proxy')
    for machine in machines:
        config = Path(machine.config)
        config.write_text(config.read_text().replace('[self]', f'[self]\n{settings}'))
        machine.process.stop()
        machine.process.start()
    return machines


def behind_nginx(lab, port):
    """The certificate is s3.pem in the lab's folder."""
    machines = three_proxies(lab, f'trusted-proxy = {NGINX_ADDRESS}\npublic-url = object=https://127.0.0.1:{port}')
    config = re.search(r'```nginx\n(.*?)```', Path(TOP, 'docs/operations/reverse-proxy.md').read_text(), re.S).group(1)
    config = re.sub(r'( *server 10.*\n)+', ''.join(f'server 127.0.0.1:{m.base + 1};\n' for m in machines), config)
    config = config.replace('listen 443', f'listen 127.0.0.1:{port}').replace('/etc/nginx', lab.top)
    config = config.replace('proxy_pass', f'proxy_bind {NGINX_ADDRESS}; proxy_pass')
    Path(lab.top, 'nginx.conf').write_text(f'user root; daemon off; pid {lab.top}/nginx.pid; events {{}}\n'
                                           f'http {{ access_log off; {config} }}')
    openssl('req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=front', '-addext',
            'subjectAltName=IP:127.0.0.1', '-keyout', 's3.key', '-out', 's3.pem', cwd=lab.top)
    nginx = lab.enter_context(subprocess.Popen(['nginx', '-e', 'stderr', '-c', lab.top + '/nginx.conf']))
    lab.callback(nginx.terminate)
    until('nginx listens', lambda: listens(port), 30)
    return machines
