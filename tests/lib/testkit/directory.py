"""Debian's slapd on the loopback, with TLS, for one test."""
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
sizelimit size.soft=500 size.hard=500 size.prtotal=unlimited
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


class Directory:
    def __init__(self, parent):
        self.dir, self.port, self.process = os.path.join(parent, 'slapd'), free_base(), None
        self.url, self.tls_url = f'ldap://127.0.0.1:{self.port}', f'ldaps://127.0.0.1:{self.port + 1}'
        self.ca = self.dir + '/ca.pem'
        os.mkdir(self.dir)
        make_ca(self.dir, 'ca')
        openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=ldap',
                '-addext', 'subjectAltName=IP:127.0.0.1', '-CA', 'ca.pem', '-CAkey', 'ca-key.pem',
                '-keyout', 'server-key.pem', '-out', 'server.pem', cwd=self.dir)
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
        self.change('\n'.join(f'dn: {dn}\n' + ''.join(f'{name}: {value}\n' for name, values in attributes.items()
                                                      for value in (values if isinstance(values, list) else [values]))
                              for dn, attributes in entries))

    def set(self, dn, name, value):
        self.change(f'dn: {dn}\nchangetype: modify\nreplace: {name}\n{name}: {value}\n')

    def delete(self, dn):
        self.change(f'dn: {dn}\nchangetype: delete\n')

    def __enter__(self):
        self.start()
        self.add((BASE, {'objectClass': ['dcObject', 'organization'], 'o': 'example', 'dc': 'example'}),
                 (READER, {'objectClass': 'person', 'cn': 'reader', 'sn': 'reader', 'userPassword': PASSWORD}))
        return self

    def __exit__(self, *_):
        self.stop()
