#!/usr/bin/env tests/python
"""Many uploads and downloads share a machine's link of 40 Mbit/s. All finish, and no drive gets the blame.

Arguments: the number of transfers (100), their MiB (4), and the policy (ec-4-2)."""
import concurrent.futures
import sys
import time

from testkit.cloud import Report, check, payload
from testkit.hosts import enclose, run
from testkit.rack import Rack

COUNT, MIBS, POLICY = sys.argv[1:] or ('100', '4', 'ec-4-2')
DATA = payload(1, 1 << 20) * int(MIBS)
# In one direction at a time. The clients' bytes go the other way, so the queue forms between the nodes.
LIMIT = 'root tbf rate 40mbit burst 128k latency 5ms'.split()


def at_once(machine, method, body=None):
    clients, began = [machine.client(timeout=900) for _ in range(int(COUNT))], time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        answers = list(pool.map(lambda i: clients[i].call(method, f'/c/{i}', body), range(len(clients))))
    print(f'# {method}: {time.monotonic() - began:.0f} s; {machine.counter("blob_reads_hedged")} hedges')
    return answers


enclose()
report = Report()
with Rack(drives=2, policies=POLICY, drive_mib=1000, logs='slow_transfers', report=report) as rack:
    a = rack.machines[0]
    check(a.client().call('PUT', '/c')[0] == 201)
    run('tc', '-n', a.link, 'qdisc', 'replace', 'dev', 'eth0', *LIMIT)
    with report.test('all uploads finish on their own drives', essential=True):
        check({answer[0] for answer in at_once(a, 'PUT', DATA)} == {201})
        check(a.counter('blob_write_copies_lost') == a.counter('blob_write_moves') == 0)
    run('tc', '-n', a.link, 'qdisc', 'del', 'dev', 'eth0', 'root')
    run('tc', 'qdisc', 'replace', 'dev', a.link, *LIMIT)
    with report.test('all downloads finish'):
        check(all(answer[2] == DATA for answer in at_once(a, 'GET')))
    with report.test('no drive is called slow'):
        check([line for line in a.log().splitlines() if 'device.slow ' in line] == [])
report.exit()
