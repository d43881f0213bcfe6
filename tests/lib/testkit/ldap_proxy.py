"""A proxy on the loopback in front of an ldaps:// server, which delays, cuts, stalls and empties its replies."""
import contextlib
import os
import select
import socket
import socketserver
import ssl
import threading
import time

SEARCH_ENTRY = 0x64
HALF_A_TLS_RECORD = b'\x17\x03\x03\x10\x00' + bytes(100)


def first_message(data):
    """(its size, its operation's tag), or None if it is not whole yet."""
    if len(data) < 2:
        return None
    start = 2 + (data[1] & 0x7f if data[1] & 0x80 else 0)
    size = start + (int.from_bytes(data[2:start], 'big') if start > 2 else data[1])
    return (size, data[start + 2 + data[start + 1]]) if len(data) >= size else None


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        proxy = self.server
        with contextlib.suppress(OSError):
            if proxy.hangs:
                return self.wait_for_end(self.request)
            with proxy.as_server.wrap_socket(self.request, server_side=True) as client, proxy.as_client.wrap_socket(
                    socket.create_connection(('127.0.0.1', proxy.behind)), server_hostname='127.0.0.1') as server:
                for end in client, server:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.relay(client, server)

    def wait_for_end(self, client):
        self.server.stalled += 1
        while client.recv(65536):
            pass

    def relay(self, client, server):
        replies = b''
        while True:
            for source in select.select([client, server], [], [])[0]:
                source.setblocking(False)
                try:
                    data = source.recv(65536)
                except ssl.SSLWantReadError:
                    continue
                finally:
                    source.setblocking(True)
                if not data:
                    return
                if source is client:
                    server.sendall(data)
                else:
                    replies += data
            while found := first_message(replies):
                message, replies = replies[:found[0]], replies[found[0]:]
                fault = self.server.on_entry(message) if found[1] == SEARCH_ENTRY else None
                if fault == 'cut':
                    return
                if fault == 'stall':
                    os.write(client.fileno(), HALF_A_TLS_RECORD)
                    return self.wait_for_end(client)
                if found[1] != SEARCH_ENTRY:
                    time.sleep(self.server.delay_s)
                if fault != 'drop':
                    client.sendall(message)


class LdapProxy(socketserver.ThreadingTCPServer):
    """on_entry(bytes of an entry) gives None, 'drop', 'cut' or 'stall'. While it hangs, it answers no handshake."""
    daemon_threads, request_queue_size = True, 64

    def __init__(self, directory):
        super().__init__(('127.0.0.1', 0), Handler)
        self.behind, self.url, self.stalled = directory.tls_port, f'ldaps://127.0.0.1:{self.server_address[1]}', 0
        self.as_server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.as_server.load_cert_chain(directory.dir + '/server.pem', directory.dir + '/server-key.pem')
        self.as_client = ssl.create_default_context(cafile=directory.ca)
        self.heal()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def heal(self):
        self.on_entry, self.hangs, self.delay_s = lambda entry: None, False, 0
