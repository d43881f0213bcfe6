"""A client of the RPC between nodes (docs/formats/rpc.md) that uses a node's own certificate."""
import ctypes
import re
import socket
import ssl
import struct

from testkit.older import OWN_RELEASE

XXH = ctypes.CDLL('libxxhash.so.0').XXH3_64bits_withSeed
XXH.argtypes, XXH.restype = [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64], ctypes.c_uint64
SUCCESSOR = 1 << 19   # A node's next process calls under this plus twice the node's id, beside the running one.
ROW_READ, BLOB_READ, BLOB_DELETE, NODE_STATUS, DISK_LOG_READ = 1, 18, 19, 33, 42
NODE_CALL = 62
DISK_ASK, SERVER_ASK, HOST_STEP, CERTIFY = 48, 56, 57, 60
STATUS, RANGE, TXN, LEASE_GRANT, WATCH = 64, 65, 66, 67, 70


def xxh(data, seed=0):
    return XXH(data, len(data), seed)


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    value = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(value)) + value


def fields(data):
    """A protobuf message as {number: [values]}."""
    found, at = {}, 0

    def number():
        nonlocal at
        n = shift = 0
        while True:
            at += 1
            n, shift = n | (data[at - 1] & 127) << shift, shift + 7
            if data[at - 1] < 128:
                return n
    while at < len(data):
        tag = number()
        if tag & 7 == 0:
            value = number()
        else:
            size = number() if tag & 7 == 2 else 8 if tag & 7 == 1 else 4
            value, at = data[at:at + size], at + size
        found.setdefault(tag >> 3, []).append(value)
    return found


def setting(machine, key):
    with open(machine.config) as f:
        return re.search(r'^%s = (.*)' % key, f.read(), re.M)[1]


def address_of(machine):
    with open(machine.config) as f:
        host, port = re.search(r'\[node %s\]\naddress = (.*):(\d+)' % setting(machine, 'node'), f.read()).groups()
    return host, int(port)


class Refused(Exception):
    pass


class Peer:
    """From 'who' to 'to', which have a 'data' directory and a 'config' file.
    With 'stream', the connection is one with that tag. Two connections in one node's name need another 'successor'."""

    def __init__(self, who, to, node=None, cert='node', stream=None, successor=0):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        tls.load_cert_chain('%s/tls/%s.pem' % (who.data, cert), '%s/tls/%s-key.pem' % (who.data, cert))
        self.cluster, self.to = int(setting(to, 'id'), 16), int(setting(to, 'node'))
        self.id, self.calls = SUCCESSOR + 2 * (node or int(setting(who, 'node'))) + successor, 0
        self.socket = tls.wrap_socket(socket.create_connection(address_of(to), 30))
        hello = struct.pack('<8sIIQIII16s4x', b'RSHELLO', 1, OWN_RELEASE, self.cluster, self.id, self.to,
                            bool(stream), stream or b'')
        self.socket.sendall(hello + struct.pack('<Q', xxh(hello)))
        self.read(64)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def read(self, size):
        data = b''
        while len(data) < size:
            more = self.socket.recv(size - len(data))
            if not more:
                raise Refused('the connection was closed')
            data += more
        return data

    def call(self, method, head=b''):
        """The error's text or None, and the reply's fields."""
        self.calls += 1
        header = struct.pack('<3sBBxHIIHHIQQQII64x', b'RSR', 1, 1, method, len(head), 0, 0, 0, self.id, self.cluster,
                             1, self.calls, 30000, self.to)
        self.socket.sendall(header + struct.pack('<Q', xxh(header)) + head + struct.pack('<Q', xxh(head, xxh(header))))
        while True:
            kind, size, payload, code, text = struct.unpack_from('<4xB3xIIHH', self.read(128))
            body = self.read(size + payload + 8)
            if kind == 2:
                return body[:text].decode() if code else None, fields(body[text:size])

    def range(self, prefix):
        """The error's text or None, and {key: value}."""
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1) if prefix else ''
        error, reply = self.call(RANGE, field(1, prefix) + field(2, end))
        return error, {e[1][0].decode(): e.get(2, [b''])[0] for e in map(fields, reply.get(1, []))}

    def txn(self, *parts):
        incarnation = self.call(STATUS)[1][1][0]
        Peer.sequence += 1
        identity = b'\x09' + incarnation + b'\x11' + b'roletest' + field(3, Peer.sequence)
        return self.call(TXN, identity + b''.join(parts))[0]

    def opens(self, export):
        """On a stream: does the NBD server give it this export?"""
        self.read(18)
        self.socket.sendall(struct.pack('>I8sII', 3, b'IHAVEOPT', 1, len(export)) + export.encode())
        try:
            return len(self.read(10)) == 10
        except (Refused, OSError):
            return False

    def is_ended(self, seconds):
        """On a stream whose NBD handshake it never answers: does the other side close it in that time?"""
        self.socket.settimeout(seconds)
        try:
            self.read(4096)
        except (Refused, ssl.SSLError, ConnectionError):
            return True
        except TimeoutError:
            pass
        return False

    def put(self, key, value):
        return self.txn(field(5, field(2, key) + field(3, value)))

    def delete(self, key, prefix=False):
        return self.txn(field(5, field(1, 2 if prefix else 1) + field(2, key)))

    sequence = 0
