#!/usr/bin/env tests/python
"""Goal: a node without the control role keeps its way to the control store, whichever control node fails,
and comes back after its certificate has expired.
Method: three control nodes with short-lived certificates, and a proxy."""
import shutil
import signal
import subprocess
import tempfile

from testkit.cloud import Report, check, until
from testkit.members import Machine, run, start, wait
from testkit.projects import PASSWORDS, make_project


def expired(machine):
    return subprocess.run(['openssl', 'x509', '-noout', '-checkend', '0', '-in', machine.data + '/tls/node.pem'],
                          capture_output=True).returncode != 0


def shorten(machine):
    with open(machine.config, 'a') as f:
        f.write('lifetime = 20\n')


def form(controls, proxy):
    first = controls[0]
    token = first.init('--machines', '3', '--roles', 'control storage')
    shorten(first)
    started = [start(first)]
    until('the first one serves', lambda: 'for=machines' in first.log(), 90)
    for m in controls[1:]:
        m.join(token, '--roles', 'control storage')
        shorten(m)
        started.append(start(m))
        until(m.name + ' is a member', lambda: 'and a vote' in m.log(), 90)
    proxy.join(token, '--roles', 'proxy')
    for s in started + [start(proxy)]:
        wait(s)
    run('set-roles', 'control', 'storage', '--config', first.config)   # For a short-lived certificate.
    PASSWORDS.append(proxy.password())


def main():
    report = Report()
    top = tempfile.mkdtemp(prefix='ringstack-test-')
    *controls, proxy = machines = [Machine(top, name) for name in 'abcd']
    proxy.drives = []
    try:
        form(controls, proxy)
        with report.test('gateway__any_control_node_may_stand_still'):
            for m in controls:
                m.process.process.send_signal(signal.SIGSTOP)
                make_project(proxy, 'without-' + m.name)
                m.process.process.send_signal(signal.SIGCONT)
        renewal = 'gateway__a_node_starts_with_an_expired_certificate_and_without_the_node_that_admitted_it'
        with report.test(renewal):
            check(proxy.process.stop() == 0)
            controls[0].process.kill()
            until('their certificates expire', lambda: expired(proxy) and expired(controls[0]), 90)
            wait(start(proxy))
            make_project(proxy, 'renewed')
        with report.test('gateway__a_control_node_starts_with_an_expired_certificate'):
            report.needs(renewal)
            wait(start(controls[0]))
            controls[1].process.kill()
            make_project(proxy, 'revived')
    finally:
        for m in machines:
            if m.process.process:
                m.process.kill()
            if report.failed:
                print(''.join('# %s: %s\n' % (m.name, line) for line in m.log().splitlines()[-8:]))
        shutil.rmtree(top, ignore_errors=True)
    report.exit()


if __name__ == '__main__':
    main()
