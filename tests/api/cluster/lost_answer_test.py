#!/usr/bin/env tests/python
"""A request learns its outcome although the control machine that carries it dies.

A node without the control role creates projects without a pause while each control machine is killed in turn, so its
gateway and the leader of etcd both die under a write. A write that ran twice would get 409, an unknown one 503."""
import json
import os
import threading
import urllib.request

from testkit.cloud import Client, Report, check, until
from testkit.lab import Lab
from testkit.members import start, wait


class Creator(threading.Thread):
    def __init__(self, machine, password):
        super().__init__(daemon=True)
        self.url = f'http://127.0.0.1:{machine.base}/v3/projects'
        token = Client(machine.base).login(password=password).token
        self.headers = {'X-Auth-Token': token, 'Content-Type': 'application/json'}
        self.made, self.failures, self.done = 0, [], False
        self.going = threading.Event()
        self.going.set()

    def call(self, body=None):
        with urllib.request.urlopen(urllib.request.Request(self.url, body, self.headers), timeout=60) as answer:
            return json.load(answer)

    def run(self):
        while self.going.wait() and not self.done:
            try:
                self.call(json.dumps({'project': {'name': f'made-{self.made}'}}).encode())
            except OSError as error:
                self.failures.append(error)
                return
            self.made += 1

    def await_progress(self):
        made = self.made
        until('no project is created', lambda: self.failures or self.made > made + 2, 90)
        check(not self.failures, self.failures)


def kill_each(controls, creator):
    creator.start()
    for machine in controls:
        creator.await_progress()
        machine.process.kill()
        creator.await_progress()
        creator.going.clear()   # Or the projects would not fit one page.
        wait(start(machine))
        creator.going.set()
    creator.done = True
    creator.join()
    check(not creator.failures, creator.failures)
    check(sum(p['name'].startswith('made-') for p in creator.call()['projects']) == creator.made)


def main():
    report = Report()
    if not os.path.exists('/usr/bin/etcd'):
        report.skip('lost_answer', 'etcd is not installed (package etcd-server)')
        report.exit()
    with Lab() as lab, report.test('lost_answer__each_control_machine_dies_under_a_write'):
        controls, proxy = [lab.machine(name, None, None) for name in 'abc'], lab.machine('d')
        lab.form(controls, roles='control storage proxy')
        proxy.join(lab.token, '--roles', 'proxy')
        wait(start(proxy))
        kill_each(controls, Creator(proxy, lab.password))
    report.exit()


if __name__ == '__main__':
    main()
