"""What a client or a node gets from a cloud's secrets at one moment, for tests of `cluster replace-secrets`."""
import hashlib
import hmac
import http.client
import ssl
import threading
from contextlib import closing, suppress
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import check, openssl
from testkit.nbd_client import Disk
from testkit.node_rpc import NODE_STATUS, Refused

METADATA, NBD = 8, 9
NO_SERVER = '00000000-0000-4000-8000-000000000000'


class Issued:
    """A token, an NBD name and a signature for the metadata service. 'cloud' has a port base and a data directory."""

    def __init__(self, cloud, volume, client):
        api = Api(cloud)
        self.base, self.token = cloud.base, api.token
        answer = api.action('/volumes/' + volume, 'os-initialize_connection', {'connector': {'host': client}}, 200)
        self.name = answer['connection_info']['data']['name']
        secret = Path(cloud.data, 'metadata.secret').read_bytes()
        self.signature = hmac.new(secret, NO_SERVER.encode(), hashlib.sha256).hexdigest()

    def status(self, host, rank, path, headers):
        with closing(http.client.HTTPConnection(host, self.base + rank, timeout=60)) as connection:
            connection.request('GET', path, headers=headers)
            return connection.getresponse().status

    def opens(self, host):
        try:
            with Disk(self.base + NBD, self.name, host):
                return True
        except EOFError:
            return False

    def accepted(self, host='127.0.0.1'):
        """The names of those that this proxy takes."""
        token = self.status(host, 0, '/v3/auth/catalog', {'X-Auth-Token': self.token})
        metadata = self.status(host, METADATA, '/openstack/latest/meta_data.json',
                               {'X-Instance-ID': NO_SERVER, 'X-Instance-ID-Signature': self.signature})
        check(token in (200, 401) and metadata in (404, 403), (token, metadata))
        found = {'token': token == 200, 'nbd': self.opens(host), 'metadata': metadata == 404}
        return {name for name, good in found.items() if good}


def make_certificate(tls, name, *roles):
    """made.pem in a copy of a control node's tls directory: for node 1, with a key that the node does not have."""
    openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
            '-subj', '/CN=%s/OU=node:1' % name + ''.join('/OU=role:' + role for role in roles),
            '-CA', 'ca.pem', '-CAkey', 'ca-key.pem', '-addext', 'subjectAltName=IP:10.77.0.254',
            '-keyout', 'made-key.pem', '-out', 'made.pem', cwd=tls)


class Lingering:
    """An RPC connection that is never quiet for long, so that no time-out ends it."""

    def __init__(self, peer):
        self.peer, self.ended = peer, threading.Event()
        check(peer.call(NODE_STATUS)[0] is None)
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        with suppress(Refused, ssl.SSLError, ConnectionError), self.peer:
            while not self.ended.wait(0.2):
                self.peer.call(NODE_STATUS)
        self.ended.set()

    def is_ended(self, seconds):
        return self.ended.wait(seconds)


ALL = {'token', 'nbd', 'metadata'}
