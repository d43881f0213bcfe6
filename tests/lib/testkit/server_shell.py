"""A root shell on the serial port of a server that runs the tiny guest."""
import re
import socket
import urllib.parse

from testkit.cloud import check

PING = 0x89
PONG = b'\x8a\x80\0\0\0\0'   # Empty, like the console's pings.


class Shell:
    """Logs in over the serial console's WebSocket. Calling it runs a command and returns the words printed."""

    def __init__(self, lab, server):
        body = {'remote_console': {'protocol': 'serial', 'type': 'serial'}}
        answer = lab.api.ok(200, 'POST', '/servers/%s/remote-consoles' % server, body, version='2.60')
        url = urllib.parse.urlsplit(answer['remote_console']['url'])
        self.socket = socket.create_connection((url.hostname, url.port), 240)
        self.socket.sendall(('GET /?token=%s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n'
                             'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n'
                             % (url.query[-48:], url.netloc)).encode())
        self.stream = self.socket.makefile('rb')
        check(b' 101 ' in self.stream.readline())
        while self.stream.readline().strip():
            pass
        if self.ask('', 'login: |root> ')[0] == 'login: ':
            self.ask('cirros', 'Password: ')
            self.ask('gocubsgo', r'\$ ')
            self.ask('sudo sh', '# ')
            self.ask('dmesg -n 1; PS1=root"> "', 'root> ')

    def ask(self, line, pattern):
        for byte in line.encode() + b'\r':
            self.socket.sendall(b'\x82\x81\0\0\0\0' + bytes([byte]))
        text = ''
        while not (found := re.search(pattern, text, re.S)):
            head = self.stream.read(2)
            check(len(head) == 2, text)
            size = head[1] if head[1] < 126 else int.from_bytes(self.stream.read(2 if head[1] == 126 else 8), 'big')
            if head[0] == PING:   # A boot on a busy machine takes longer than the console waits for a silent client.
                self.socket.sendall(PONG)
            text += self.stream.read(size).decode(errors='replace')
        return found

    def __call__(self, command):
        return self.ask('echo BEG""IN; %s; echo E""ND' % command, 'BEGIN(.*)END.*root> ')[1].split()

    def boot_id(self):
        """After a sync. The guest's boot may still print to the same console."""
        boot, = (word for word in self('sync; cat /proc/sys/kernel/random/boot_id') if word.count('-') == 4)
        return boot

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()
