"""An NBD client of the simplest kind: one connection, one request at a time. For tests that need a volume's bytes."""
import socket
import struct


class Disk:
    def __init__(self, port, name, host='127.0.0.1'):
        self.socket = socket.create_connection((host, port), 60)
        magic, option, flags = struct.unpack('>8s8sH', self.read_exactly(18))
        assert magic == b'NBDMAGIC' and option == b'IHAVEOPT' and flags & 1
        self.socket.sendall(struct.pack('>I', 3) + struct.pack('>8sII', b'IHAVEOPT', 1, len(name)) + name.encode())   # EXPORT_NAME, no zeroes.
        self.size, self.flags = struct.unpack('>QH', self.read_exactly(10))

    def read_exactly(self, size):
        data = b''
        while len(data) < size:
            more = self.socket.recv(size - len(data))
            if not more:
                raise EOFError('the server closed the connection')
            data += more
        return data

    def request(self, command, offset, size, data=b''):
        self.socket.sendall(struct.pack('>IHHQQI', 0x25609513, 0, command, 7, offset, size) + data)
        magic, error, handle = struct.unpack('>IIQ', self.read_exactly(16))
        assert magic == 0x67446698 and handle == 7
        if error:
            raise OSError(error, 'NBD command %d' % command)
        return self.read_exactly(size) if command == 0 else None

    def read(self, offset, size):
        return self.request(0, offset, size)

    def write(self, offset, data):
        self.request(1, offset, len(data), data)

    def trim(self, offset, size):
        self.request(4, offset, size)

    def trim_each(self, offsets, size):
        """Sends all requests before it reads an answer."""
        self.socket.sendall(b''.join(struct.pack('>IHHQQI', 0x25609513, 0, 4, at, at, size) for at in offsets))
        for _ in offsets:
            assert struct.unpack('>IIQ', self.read_exactly(16))[:2] == (0x67446698, 0)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.sendall(struct.pack('>IHHQQI', 0x25609513, 0, 2, 0, 0, 0))
        self.socket.recv(1)   # The server ends it when the disk is closed.
        self.socket.close()
