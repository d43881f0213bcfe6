#!/usr/bin/env tests/python
"""`repair lost` prints each kind of entry in full. A stand-in for the node's socket supplies the entries."""
import http.server
import json
import socketserver
import subprocess
import tempfile
import threading

from testkit.cloud import PROGRAM, Report, check

ENTRIES = (('lost', 'object', 'AUTH_a', 'photos', 'cat\n'), ('unchecked', 'container', 'AUTH_a', '', 'photos'),
           ('unchecked', 'container', 'AUTH_b', '', 'photos'), ('unavailable', 'volume', '', '', 'disk'))
FIELDS = 'cause', 'kind', 'account', 'container', 'name'


class Node(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers.get('Content-Length', 0)))
        body = json.dumps({'entries': [dict(zip(FIELDS, entry)) for entry in ENTRIES]}).encode()
        self.send_response(200)
        self.send_header('Content-Length', len(body))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST

    def log_message(self, *_):
        pass


report = Report()
with tempfile.TemporaryDirectory() as data, socketserver.UnixStreamServer(data + '/operator.sock', Node) as node:
    threading.Thread(target=node.serve_forever, daemon=True).start()
    with report.test('objects and unchecked containers are named with their accounts'):
        done = subprocess.run([PROGRAM, 'repair', 'lost', '--data', data], capture_output=True, text=True, timeout=60)
        names = [line.split()[2] for line in done.stdout.splitlines()[1:]]
        check(names == ['AUTH_a/photos/cat\\x0a', 'AUTH_a/photos', 'AUTH_b/photos', 'disk'], done)
report.exit()
