"""A member of a load balancer, in IPv4 and IPv6: balancer_member.py NAME [PEM CA]

Port 80 answers HTTP and UDP with NAME. Port 81 is HTTP behind the PROXY protocol, and port 443 is HTTPS if there is a
certificate; it verifies a client that has one too.
Headers of the response repeat what it saw of the request."""
import http.server
import socket
import ssl
import sys
import threading
import time

NAME = sys.argv[1].encode()
PROXY_V2 = b'\r\n\r\n\0\r\nQUIT\n'
seen = {}


class Handler(http.server.BaseHTTPRequestHandler):
    def client(self):
        return self.client_address[0].removeprefix('::ffff:')

    def do_GET(self):
        """/health has the status that /health/STATUS last gave it."""
        if self.path.startswith('/health/'):
            seen['health'] = int(self.path.split('/')[2])
        if self.path == '/slow':
            time.sleep(2)
        body = NAME * 1000000 if self.path == '/large' else NAME
        self.send_response(seen.get('health', 200) if self.path == '/health' else 200)
        self.send_header('Content-Length', str(len(body)))
        self.send_header('Seen-Client', self.client())
        self.send_header('Seen-Server-Name', seen.get('server_name', ''))
        if isinstance(self.connection, ssl.SSLSocket):
            self.send_header('Seen-TLS', f'{self.connection.cipher()} {self.connection.getpeercert()}')
        for name in 'For', 'Port', 'Proto':
            self.send_header('Seen-' + name, self.headers.get('X-Forwarded-' + name, ''))
        if self.path == '/login':
            self.send_header('Set-Cookie', f'session={time.monotonic_ns()}')
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


class ProxiedHandler(Handler):
    def client(self):
        return self.proxied

    def handle(self):
        if self.rfile.peek(1)[:1] == b'P':
            self.proxied = 'v1 ' + self.rfile.readline().split()[2].decode()
        else:
            header = self.rfile.read(16)
            assert header.startswith(PROXY_V2), header
            rest = self.rfile.read(int.from_bytes(header[14:], 'big'))
            family, size = (socket.AF_INET6, 16) if header[13] >> 4 == 2 else (socket.AF_INET, 4)
            self.proxied = 'v2 ' + (socket.inet_ntop(family, rest[:size]) if rest else 'local')
        super().handle()


class Server(http.server.ThreadingHTTPServer):
    address_family, request_queue_size = socket.AF_INET6, 128

    def handle_error(self, *args):
        pass   # Health checks reset their connections.


def serve(port, handler, context=None):
    server = Server(('::', port), handler)
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def main():
    socket.getfqdn = str
    serve(80, Handler)
    serve(81, ProxiedHandler)
    if sys.argv[2:]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[2])
        context.load_verify_locations(sys.argv[3])
        context.verify_mode = ssl.CERT_OPTIONAL
        context.sni_callback = lambda _, name, __: name and seen.update(server_name=name) or None
        serve(443, Handler, context)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(('::', 80))
    print(flush=True)
    while True:
        udp.sendto(NAME, udp.recvfrom(100)[1])


main()
