"""What a client gets from a cloud's secrets at one moment, for tests of `cluster replace-secrets`."""
import hashlib
import hmac
import http.client
from contextlib import closing
from pathlib import Path

from testkit.cinder import Api
from testkit.cloud import check
from testkit.nbd_client import Disk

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


ALL = {'token', 'nbd', 'metadata'}
