#!/usr/bin/env tests/python
"""Runs the commands of the README and the quickstart as written, with default ports.

  readme_test.py [--server]     also boots Debian by them, which takes minutes

They run in a directory of links to this tree, so `make` finds everything built and ./data is a new one."""
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from testkit import first_server, pages
from testkit.cloud import TOP, Report, check, until
from testkit.terminal import Terminal

README, QUICKSTART = TOP + '/README.md', first_server.QUICKSTART
BANNER_LINES = 20
SERVER = '--server' in sys.argv
# Other tests are running the program, so it must not be rebuilt. The test is root already.
PRELUDE = '''sudo() { "$@"; }
make() { command make -o build/guest/debian.qcow2 MAKE='make -o bin/ringstack' "$@"; }
'''


def commands(page, heading):
    found = pages.blocks(pages.section(page, heading), 'sh')
    check(found, 'no commands under ' + heading)
    return ''.join(found)


def follow_the_pages(report, terminal):
    terminal.run(PRELUDE)
    with report.test('readme: a first object'):
        output = terminal.run(commands(README, 'A first object'))
        check(output.count('hello, ring') == 2, output)
    with report.test('quickstart: first object, first volume'):
        output = terminal.run(commands(QUICKSTART, 'First object') + commands(QUICKSTART, 'First volume'))
        check(all(text in output for text in ('hello, ring', '"hello.txt"', 'read 1048576/1048576')), output)
    with report.test('quickstart: first share'):
        output = terminal.run(commands(QUICKSTART, 'First share'))
        check(re.search(r'^mount -t nfs4 [\d.]+:/ /mnt$', output, re.M), output)


def boot_debian(report, terminal):
    with report.test('readme: Debian boots with SSH, hostname, user-data, a grown disk, the MTU and a volume'):
        terminal.run(''.join(first_server.COMMANDS))
        first_server.check_guest(terminal, int(terminal.run('openstack network show private -f value -c mtu')))


def check_output(terminal, log):
    banner = [line for line in terminal.partition('ringstack: ready')[0].splitlines() if 'level=' not in line]
    check(len(banner) <= BANNER_LINES, terminal)
    for text in ('http://127.0.0.1:5000/v3', 'http://127.0.0.1:8080/v1', 'data/openrc', 'data/ringstack.log', 'try:',
                 'log in as admin'):
        check(text in '\n'.join(banner), terminal)
    check('event=cloud.stopping' in log and '/first/hello.txt' in log, log[-2000:])
    shown = [line for line in terminal.splitlines() if ' level=' in line]
    check(shown == [line for line in log.splitlines() if re.match(r'\S+ level=(warn|error) ', line)], terminal)


def main():
    if '--isolated' not in sys.argv:
        os.execv(TOP + '/tools/isolate', ['isolate', os.path.abspath(__file__), '--isolated', *sys.argv[1:]])
    report = Report()
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as clone:
        for name in ('Makefile', 'tools', 'tests', 'dashboard', 'docs', 'cmd', 'bin', 'build'):
            os.symlink(os.path.join(TOP, name), os.path.join(clone, name))
        log = Path(clone, 'log')
        with log.open('w') as f:
            cloud = subprocess.Popen(['bash', '-c', PRELUDE + commands(README, 'Run it')], cwd=clone,
                                     env={'PATH': os.environ['PATH']}, stdin=subprocess.DEVNULL, stdout=f, stderr=f,
                                     process_group=0, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        try:
            until('the cloud is ready', lambda: cloud.poll() is not None or 'ringstack: ready' in log.read_text())
            check(cloud.poll() is None, log.read_text())
            with Terminal(clone) as terminal:
                follow_the_pages(report, terminal)
                if SERVER:
                    boot_debian(report, terminal)
        finally:
            if cloud.poll() is None:
                os.killpg(cloud.pid, signal.SIGINT)
                cloud.wait(120)
        with report.test('readme: the terminal gets a banner and the warnings, and the log file gets everything'):
            check_output(log.read_text(), Path(clone, 'data/ringstack.log').read_text())
        if SERVER:
            with report.test('readme: Ctrl-C lets the guest shut down'):
                logs = Path(clone).glob('data/servers/log/guests/*')
                consoles = ''.join(path.read_text(errors='replace') for path in logs)
                check('reboot: Power down' in consoles, consoles[-2000:])
    report.exit()


main()
