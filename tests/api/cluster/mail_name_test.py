#!/usr/bin/env tests/python
"""A machine greets a mail server with its full name, or with its address if it has none."""
import ctypes
import socket
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import PROGRAM, Cloud, Report, check
from testkit.receivers import greetings, mail_server, mails

CLONE_NEWNS, CLONE_NEWUTS = 0x20000, 0x4000000
LITERAL = '[127.0.0.1]'
CASES = (('node1.shop.test', '', 'node1.shop.test'),
         ('Node1.shop.test.', '', 'Node1.shop.test'),
         ('node1', '127.0.1.1\tnode1.shop.test node1 # own\r\n', 'node1.shop.test'),
         ('node1', '127.0.1.1 node1\n192.0.2.1 node1 node1.shop.test\n', 'node1.shop.test'),
         ('node1', '192.0.2.1 cloud.shop.test node1\n', 'cloud.shop.test'),
         ('node1', '', LITERAL),
         ('node1', '127.0.0.1 localhost.localdomain node1\n192.0.2.1 node10.shop.test\n#::1 node1.old.test\n', LITERAL),
         ('node_1.shop.test', '', LITERAL),
         ('192.0.2.1', '', LITERAL))
report = Report()


def alerts(*words):
    return subprocess.run([PROGRAM, 'alerts', *words, '--data', cloud.data], capture_output=True, text=True)


def greeting():
    sent = len(mails)
    done = alerts('test')
    check(done.returncode == 0 and len(mails) == sent + 1, done.stdout + done.stderr)
    check(mails[-1][3].endswith('@shop.test>'))
    return greetings[-1]


check(ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWUTS) == 0)
subprocess.run(['mount', '--make-rprivate', '/'], check=True)
with tempfile.NamedTemporaryFile() as hosts:
    subprocess.run(['mount', '--bind', hosts.name, '/etc/hosts'], check=True)
    url = mail_server(None)
    with Cloud('--no-compute') as cloud:
        check(alerts('set', '--mail', 'a@shop.test', '--from', 'b@shop.test', '--smtp', url, '--plain').returncode == 0)
        for name, lines, wanted in CASES:
            with report.test(f'the machine {name} with the hosts {lines!r} greets as {wanted}'):
                socket.sethostname(name)
                Path(hosts.name).write_text(lines)
                check(greeting() == wanted)
        with report.test("the URL's path is the name"):
            check(alerts('set', '--smtp', url + '/chosen.shop.test', '--plain').returncode == 0)
            check(greeting() == 'chosen.shop.test')
report.exit()
