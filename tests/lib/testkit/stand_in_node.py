"""A stand-in for the socket of a node, for tests of what commands send and print."""
import contextlib
import http.server
import json
import socketserver
import tempfile
import threading


@contextlib.contextmanager
def stand_in_node(answer):
    """Gives the data directory. answer(request) makes the JSON of each answer."""
    class Node(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            request = json.loads(self.rfile.read(int(self.headers.get('Content-Length', 0))) or '{}')
            body = json.dumps(answer(request)).encode()
            self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body))
        do_GET = do_POST

    with tempfile.TemporaryDirectory() as data, socketserver.UnixStreamServer(data + '/operator.sock', Node) as node:
        threading.Thread(target=node.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield data
        finally:
            node.shutdown()
