"""A mail server and a webhook on an address of the test, which keep what they get in `mails` and `calls`."""
import base64
import email
import email.policy
import http.server
import json
import socketserver
import threading

PASSWORD = 'a secret of the mail server'
mails, calls, unknown, greylisted = [], [], set(), set()


class Smtp(socketserver.StreamRequestHandler):
    """Offers STARTTLS if the server has `tls`, and then wants a login. It refuses the addresses in `unknown`, and
    defers those in `greylisted`."""

    def say(self, line):
        self.connection.sendall(line.encode() + b'\r\n')

    def handle(self):
        self.say('220 here')
        secure, recipients = False, []
        while line := self.rfile.readline().decode().strip():
            word = line.split()[0]
            if word == 'EHLO':
                self.say('250-here\r\n250 ' + ('AUTH PLAIN' if secure else 'STARTTLS' if self.server.tls else 'HELP'))
            elif word == 'STARTTLS':
                self.say('220 go on')
                self.connection = self.server.tls.wrap_socket(self.connection, server_side=True)
                self.rfile, secure = self.connection.makefile('rb'), True
            elif word == 'AUTH':
                self.say('334 ')
                good = base64.b64decode(self.rfile.readline()).decode().endswith('\0cloud\0' + PASSWORD)
                self.say('235 in' if good else '535 no')
            elif word == 'DATA':
                self.say('354 go on')
                text = b''.join(iter(self.rfile.readline, b'.\r\n'))
                mail = email.message_from_bytes(text, policy=email.policy.default)
                mails.append((recipients, mail['Subject'], mail.get_body().get_content(), mail['Message-ID']))
                self.say('250 taken')
            elif word == 'RCPT' and line.split(':')[1].strip('<>') in unknown:
                self.say('550 no such user')
            elif word == 'RCPT' and line.split(':')[1].strip('<>') in greylisted:
                self.say('451-greylisted\r\n451 try again later')
            else:
                recipients += [line.split(':')[1].strip('<>')] if word == 'RCPT' else []
                self.say('221 bye' if word == 'QUIT' else '250 fine')


class Hook(http.server.BaseHTTPRequestHandler):
    def setup(self):
        if self.server.tls:
            self.request = self.server.tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers.get('Content-Length', 0))) or 'null')
        if self.server.status == 200:
            calls.append(body or self.path)
        self.send_response(self.server.status)
        self.send_header('Content-Length', self.server.length)
        self.end_headers()

    do_GET = do_POST

    def log_message(self, *_):
        pass


def serve(kind, handler, host, **members):
    server = kind((host, 0), handler)
    vars(server).update(members, daemon_threads=True, handle_error=lambda *_: None)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def webhook_server(host='127.0.0.1', tls=None):
    """It answers with its member `status`, and promises a body of `length` bytes that it never sends."""
    return serve(http.server.ThreadingHTTPServer, Hook, host, status=200, length=0, tls=tls)


def mail_server(tls, host='127.0.0.1'):
    return f'smtp://{host}:{serve(socketserver.ThreadingTCPServer, Smtp, host, tls=tls).server_address[1]}'


def told(name, member='problems'):
    return [call for call in calls if isinstance(call, dict) and name in json.dumps(call[member])]


def mailed(words):
    return [mail for mail in mails if words in mail[2]]
