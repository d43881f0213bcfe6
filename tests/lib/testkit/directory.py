"""Debian's slapd on the loopback, with TLS and its default limits, for one test."""
import base64
import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

from testkit.cloud import free_base, make_ca, openssl, until

BASE = 'dc=example,dc=org'
MANAGER, READER, PASSWORD = 'cn=manager,' + BASE, 'cn=reader,' + BASE, 'directory-secret'
CONFIG = '''include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
attributetype ( 1.2.840.113556.1.4.8 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27 SINGLE-VALUE )
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile {dir}/pid
TLSCertificateFile {dir}/server.pem
TLSCertificateKeyFile {dir}/server-key.pem
allow bind_anon_dn
database mdb
dbnosync
suffix "{base}"
rootdn "{manager}"
rootpw {password}
directory {dir}
'''


def person(uid, password, **more):
    return f'uid={uid},{BASE}', {'objectClass': ['inetOrgPerson', 'extensibleObject'], 'uid': uid, 'cn': uid, 'sn': uid,
                                 'userPassword': password, **more}


def group(name, *member_dns):
    return f'cn={name},{BASE}', {'objectClass': 'groupOfNames', 'cn': name, 'member': list(member_dns)}


def make_certificates(directory):
    """ca.pem, and server.pem with server-key.pem for 127.0.0.1."""
    make_ca(directory, 'ca')
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=ldap',
            '-addext', 'subjectAltName=IP:127.0.0.1', '-CA', 'ca.pem', '-CAkey', 'ca-key.pem',
            '-keyout', 'server-key.pem', '-out', 'server.pem', cwd=directory)


def ldif_line(name, value):
    data = value if isinstance(value, bytes) else str(value).encode()
    return f'{name}:: {base64.b64encode(data).decode()}\n'


class Directory:
    def __init__(self, parent):
        self.dir, self.port, self.process = os.path.join(parent, 'slapd'), free_base(), None
        self.url, self.tls_url = f'ldap://127.0.0.1:{self.port}', f'ldaps://127.0.0.1:{self.port + 1}'
        self.ca, self.tls_port = self.dir + '/ca.pem', self.port + 1
        os.mkdir(self.dir)
        make_certificates(self.dir)
        Path(self.dir, 'conf').write_text(CONFIG.format(dir=self.dir, base=BASE, manager=MANAGER, password=PASSWORD))

    def listens(self):
        with contextlib.suppress(OSError), socket.create_connection(('127.0.0.1', self.port + 1)):
            return True

    def start(self):
        self.process = subprocess.Popen(['/usr/sbin/slapd', '-d', '0', '-f', self.dir + '/conf', '-h',
                                         f'{self.url} {self.tls_url}'])
        until('slapd listens', self.listens, 60)

    def stop(self):
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        self.process.wait()

    def change(self, ldif):
        subprocess.run(['ldapmodify', '-a', '-x', '-H', self.url, '-D', MANAGER, '-w', PASSWORD], input=ldif, text=True,
                       check=True, stdout=subprocess.DEVNULL)

    def add(self, *entries):
        self.change('\n'.join(ldif_line('dn', dn) + ''.join(
            ldif_line(name, value) for name, values in attributes.items()
            for value in (values if isinstance(values, list) else [values])) for dn, attributes in entries))

    def set(self, dn, name, value):
        self.change(f'dn: {dn}\nchangetype: modify\nreplace: {name}\n{name}: {value}\n')

    def delete(self, *dns):
        self.change('\n'.join(f'dn: {dn}\nchangetype: delete\n' for dn in dns))

    def __enter__(self):
        self.start()
        self.add((BASE, {'objectClass': ['dcObject', 'organization'], 'o': 'example', 'dc': 'example'}),
                 (READER, {'objectClass': 'person', 'cn': 'reader', 'sn': 'reader', 'userPassword': PASSWORD}))
        return self

    def __exit__(self, *_):
        self.stop()


class ActiveDirectory(Directory):
    """Samba's domain controller, with only its LDAP service. Its ports are fixed, so it needs tools/isolate."""
    ADMIN, ADMIN_PASSWORD = 'Administrator@example.org', 'Directory-secret-1'

    def __init__(self, parent):
        self.dir, self.port, self.tls_port = os.path.join(parent, 'samba'), 635, 636
        self.tls_url, self.ca = 'ldaps://127.0.0.1', self.dir + '/ca.pem'
        os.mkdir(self.dir)
        make_certificates(self.dir)
        Path(self.dir, 'empty.conf').touch()
        subprocess.run(['samba-tool', 'domain', 'provision', '--configfile', self.dir + '/empty.conf', '--targetdir',
                        self.dir, '--realm=EXAMPLE.ORG', '--domain=EXAMPLE', '--host-name=dc', '--host-ip=127.0.0.1',
                        '--dns-backend=NONE', '--adminpass', self.ADMIN_PASSWORD, '--option=vfs objects=dfs_samba4 '
                        'acl_xattr xattr_tdb'], check=True, capture_output=True)

    def start(self):
        options = {'server services': 'ldap', 'interfaces': '127.0.0.1', 'bind interfaces only': 'yes',
                   'tls keyfile': self.dir + '/server-key.pem', 'tls certfile': self.dir + '/server.pem',
                   'tls cafile': self.ca, 'pid directory': self.dir, 'ncalrpc dir': self.dir + '/ncalrpc',
                   'log file': self.dir + '/log'}
        self.process = subprocess.Popen(
            ['/usr/sbin/samba', '--foreground', '--model=single', '--configfile', self.dir + '/etc/smb.conf',
             *(f'--option={name}={value}' for name, value in options.items())], stdin=subprocess.PIPE)
        until('Samba listens', self.listens, 60)

    def change(self, ldif):
        subprocess.run(['ldapmodify', '-a', '-x', '-H', self.tls_url, '-D', self.ADMIN, '-w', self.ADMIN_PASSWORD],
                       input=ldif, text=True, check=True, stdout=subprocess.DEVNULL,
                       env={**os.environ, 'LDAPTLS_CACERT': self.ca})

    def __enter__(self):
        self.start()
        return self
