#!/usr/bin/env tests/python
"""A host's memory budget and reserve: their defaults, explicit settings, and an upgraded host."""
import json
import os
import re
import shutil
from pathlib import Path

from testkit.advice import findings
from testkit.cloud import TOP, Report, check, until
from testkit.keystone import request
from testkit.network_lab import BASE, NetworkHost, Neutron, Switch

DRIVES = 5
RAM = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') >> 20
SYSTEM, PLAIN, BUDGET = min(RAM // 8, 4096), min(RAM // 4, 2048), min(RAM // 4, 192 + 450 * DRIVES)
report = Report()


def test_memory(host):
    token = Neutron(host).token
    note, config = Path(host.data, 'reserved-memory'), Path(host.config).read_text()

    def placement(path, method='GET', body=None):
        with request(f'http://{host.ip}:{BASE + 6}/{path}', method, body, token) as answer:
            return json.loads(answer.read() or 'null')

    def memory():
        reserved = placement(f'resource_providers/{provider}/inventories/MEMORY_MB')['reserved']
        return host.metric('ringstack_memory_budget_bytes') >> 20, reserved

    def restart(settings=''):
        check(host.process.stop() == 0)
        Path(host.config).write_text(config.replace('[self]', '[self]\n' + settings))
        host.process.start()
        return memory()

    def advice():
        return re.findall(r"cloud.reserve_too_small .* set '(.*?)'", Path(host.process.log).read_text())

    provider = until('it has registered', lambda: placement('resource_providers?name=' + host.host)[
        'resource_providers'])[0]['uuid']
    with report.test('the budget follows the drives, and the reserve follows the budget'):
        check(memory() == (BUDGET, BUDGET + SYSTEM))
    with report.test('the reserve stays as the first start has derived it'):
        check(restart('memory = 600') == (600, BUDGET + SYSTEM))
    with report.test('the budget does not outgrow a reserve that is set'):
        check(restart(f'reserved-memory = {PLAIN}') == (PLAIN, PLAIN))
    with report.test('an upgraded host keeps its reserve, even without servers, until the operator sets another'):
        note.unlink()
        check(restart() == (PLAIN, PLAIN) and not note.exists())
        check(restart(f'reserved-memory = {BUDGET + SYSTEM}') == (BUDGET, BUDGET + SYSTEM))
    with report.test('a stored note gives the reserve'):
        shutil.copy(TOP + '/tests/compat/reserved-memory', note)
        check(restart() == (min(BUDGET, 6144 - SYSTEM), min(RAM, 6144)))
    with report.test('a budget that outgrows the reserve gets a warning, whose advice ends it'):
        check(advice() == [])
        note.write_text(f'{BUDGET + SYSTEM}\n')
        raised = BUDGET + 256
        wanted = f'reserved-memory = {raised + SYSTEM}M'
        check(restart(f'memory = {raised}') == (raised, BUDGET + SYSTEM) and advice() == [wanted], advice())
        until('health gives the advice', lambda: wanted in str(findings(host)))
        check(restart(f'memory = {raised}\n{wanted}') == (raised, raised + SYSTEM) and advice() == [wanted], advice())
    with report.test('a reserve that is set and that of an upgraded host get the warning too'):
        restart(f'memory = {raised}\nreserved-memory = {BUDGET}')
        note.unlink()
        restart(f'memory = {raised}')
        check(advice() == [wanted] * 3, advice())
    with report.test('a default budget above the reserve gets the warning too, whose advice ends it'):
        for_default = f'reserved-memory = {PLAIN + SYSTEM}M'
        check(restart('reserved-memory = 512') == (PLAIN, 512) and advice()[3:] == [for_default], advice())
        until('health gives the advice', lambda: for_default in str(findings(host)))
        check(restart(for_default) == (PLAIN, PLAIN + SYSTEM) and advice()[3:] == [for_default], advice())
        until('health drops the advice', lambda: for_default not in str(findings(host)))
        note.write_text('1024\n')   # From before RAM was added.
        check(restart() == (PLAIN, 1024) and advice()[3:] == [for_default] * 2, advice())
        note.unlink()
        restart(f'memory = {raised}')
    with report.test("health accepts an admin's reserve in Placement"):
        path = f'resource_providers/{provider}/inventories/MEMORY_MB'
        placement(path, 'PUT', {**placement(path), 'reserved': raised})
        check(restart(f'memory = {raised}') == (raised, raised))
        until('the warning ends', lambda: wanted not in str(findings(host)))


with Switch() as site:
    machine = NetworkHost(site, 1)
    machine.form('init', '--etcd', 'none', '--roles', 'control storage proxy compute',
                 *(f'--drive={site.dir}/drive{i}' for i in range(DRIVES)))
    machine.start()
    test_memory(machine)
report.exit()
