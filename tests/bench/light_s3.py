"""An S3 client for the benchmarks' bucket. boto3 would take longer to parse a page than a server takes to list it."""
import base64
import hashlib
import re
import urllib.parse
from collections.abc import Iterable

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from systems import System
from testkit.cloud import Client, check


class Bucket:
    """One connection. A request that fails raises AssertionError, OSError or HTTPException."""

    def __init__(self, system: System) -> None:
        self.client = Client(system.port - 1)
        self.signer = S3SigV4Auth(Credentials(system.key, system.secret), 's3', 'us-east-1')

    def call(self, method: str, path: str = '', body: bytes = b'', headers: dict[str, str] | None = None) -> bytes:
        request = AWSRequest(method, f'http://127.0.0.1:{self.client.port}/bench{path}', headers, body)
        self.signer.add_auth(request)
        status, _, answer = self.client.raw(method, '/bench' + path, body, dict(request.headers))
        check(status < 300, (method, path, status, answer[:300]))
        return answer

    def list_page(self, after: str = '') -> list[bytes]:
        query = '&start-after=' + urllib.parse.quote(after, safe='') if after else ''
        return re.findall(rb'<Key>([^<]*)</Key>', self.call('GET', '?list-type=2' + query))

    def delete_all(self, names: Iterable[str]) -> None:
        """At most 1,000."""
        objects = ''.join(f'<Object><Key>{name}</Key></Object>' for name in names)
        body = f'<Delete><Quiet>true</Quiet>{objects}</Delete>'.encode()
        digest = base64.b64encode(hashlib.md5(body).digest()).decode()
        answer = self.call('POST', '?delete=', body, {'Content-MD5': digest})
        check(b'<Error>' not in answer, answer[:300])
