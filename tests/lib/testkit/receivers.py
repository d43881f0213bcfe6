"""A mail server and a webhook on an address of the test, which keep what they get in `mails` and `calls`."""
import base64
import email
import email.policy
import hmac
import http.server
import json
import re
import socketserver
import threading

PASSWORD, TOKEN = 'a secret of the mail server', 'eyJ0' * 400
mails, calls, greetings, unknown, greylisted = [], [], [], set(), set()


class Smtp(socketserver.StreamRequestHandler):
    """Offers STARTTLS if the server has `tls`, and then wants a login. It refuses the addresses in `unknown`, and
    defers those in `greylisted`. mail_server() has the other members of the server."""

    def say(self, line):
        self.connection.sendall(line.encode() + b'\r\n')

    def start_tls(self):
        self.connection = self.server.tls.wrap_socket(self.connection, server_side=True)
        self.rfile = self.connection.makefile('rb')
        return True

    def ask(self, challenge=b''):
        self.say('334 ' + base64.b64encode(challenge).decode())
        return base64.b64decode(self.rfile.readline()).decode()

    def log_in(self, mechanism):
        if mechanism == 'PLAIN':
            return self.ask().endswith('\0cloud\0' + PASSWORD)
        if mechanism == 'LOGIN':
            return self.ask(b'Username:').startswith('cloud') & (self.ask(b'Password:') == PASSWORD)
        if mechanism == 'CRAM-MD5':
            return self.ask(b'<1@here>').endswith(hmac.new(PASSWORD.encode(), b'<1@here>', 'md5').hexdigest())
        return mechanism == 'XOAUTH2' and self.ask() == f'user=cloud@shop.test\1auth=Bearer {TOKEN}\1\1'

    def handle(self):
        server, recipients = self.server, []
        secure = server.implicit and self.start_tls()
        self.say('220 here')
        while line := self.rfile.readline().decode().strip():
            word = line.split()[0]
            if word in ('EHLO', 'HELO'):
                greetings.append(line.split()[1])
            if word in ('EHLO', 'HELO') and not re.fullmatch(r'\[.+]|[\w-]+(\.[\w-]+)+', greetings[-1]):
                self.say('504 5.5.2 Helo command rejected: need fully-qualified hostname')
            elif word == 'EHLO':
                offer = 'AUTH ' + server.mechanisms if secure else 'STARTTLS' if server.tls else 'HELP'
                self.say('250-here\r\n250 ' + offer)
            elif word == 'STARTTLS':
                self.say('220 go on')
                secure = self.start_tls()
            elif word == 'AUTH':
                good = self.log_in(line.split()[1])
                self.say(server.login_answer or ('235 in' if good else '535 no'))
            elif word == 'DATA':
                self.say('354 go on')
                text = b''.join(iter(self.rfile.readline, b'.\r\n'))
                mail = email.message_from_bytes(text, policy=email.policy.default)
                mails.append((recipients, mail['Subject'], mail.get_body().get_content(), mail['Message-ID']))
                server.before_receipt()
                self.say(server.receipt)
            elif word == 'RCPT' and line.split(':')[1].strip('<>') in unknown:
                self.say('550 no such user')
            elif word == 'RCPT' and line.split(':')[1].strip('<>') in greylisted:
                self.say('451-greylisted\r\n451 try again later')
            elif word != 'QUIT' or server.says_bye:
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


def mail_server(tls, host='127.0.0.1', **members):
    """With `implicit`, TLS comes first. `before_receipt` is called between a mail's end and the answer `receipt`."""
    members = {'implicit': False, 'mechanisms': 'PLAIN', 'login_answer': None, 'before_receipt': lambda: None,
               'receipt': '250 taken', 'says_bye': True, **members}
    return f'smtp://{host}:{serve(socketserver.ThreadingTCPServer, Smtp, host, tls=tls, **members).server_address[1]}'


def told(name, member='problems'):
    return [call for call in calls if isinstance(call, dict) and name in json.dumps(call[member])]


def mailed(words):
    return [mail for mail in mails if words in mail[2]]
