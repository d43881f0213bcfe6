#!/usr/bin/env tests/python
"""Two projects share a machine's link of 250 Mbit/s equally, although one opens eight times the connections.

Each case counts the bytes of both projects until a fixed total has moved. Arguments pick cases by a word."""
import sys
import time

from testkit.cloud import PASSWORD, Report, check
from testkit.hosts import enclose, run
from testkit.links import DATA, MIB, Stream, share_of_few
from testkit.projects import add_admin_project
from testkit.rack import Rack

FEW, MANY = 4, 32
SETTLE_BYTES, COUNTED_BYTES = 250 * MIB, 250 * MIB
LIMIT = 'root tbf rate 250mbit burst 128k latency 5ms'.split()
ADDRESSES = [f'10.77.0.{100 + i}' for i in range(FEW + MANY)]


def case(name, transfer, addresses, pause=0, expected=(0.4, 0.6)):
    if sys.argv[1:] and not any(word in name for word in sys.argv[1:]):
        return
    with report.test(name):
        began, unsent = time.monotonic(), sum(node.counter('rpc_replies_unsent') for node in rack.machines)
        share = share_of_few(transfer, [Stream(modest, address, pause) for address in addresses[:FEW]],
                             [Stream(greedy, address) for address in addresses[FEW:]], SETTLE_BYTES, COUNTED_BYTES)
        print(f'# {FEW} connections of {len(addresses)} moved {share:.0%}, in {time.monotonic() - began:.0f} s;',
              machine.counter('link_pacing_suspended'), 'suspensions of pacing so far')
        check(sum(node.counter('rpc_replies_unsent') for node in rack.machines) == unsent)
        check(expected[0] <= share <= expected[1])


enclose()
report = Report()
with Rack(drives=2, policies='ec-4-2', drive_mib=1000, logs='link_shares', report=report) as rack:
    machine = rack.machines[0]
    machine.public_address = machine.address
    add_admin_project(machine, 'greedy')
    modest, greedy = machine.client(), machine.client().login('greedy:admin', PASSWORD)
    for user in modest, greedy:
        check(user.call('PUT', '/c')[0] == user.call('PUT', '/c/o', DATA)[0] == 201)
    for source in ADDRESSES:
        run('ip', 'addr', 'add', source + '/24', 'dev', 'br0')
    run('tc', '-n', machine.link, 'qdisc', 'replace', 'dev', 'eth0', *LIMIT)
    run('tc', 'qdisc', 'replace', 'dev', machine.link, *LIMIT)
    one, two = ADDRESSES[:1] * (FEW + MANY), ADDRESSES[:1] * FEW + ADDRESSES[1:2] * MANY
    case('downloads to one machine', Stream.download, one)
    case('downloads to two machines', Stream.download, two)
    case('downloads to a machine each', Stream.download, ADDRESSES)
    case('downloads to a machine that both projects use', Stream.download, ADDRESSES[:1] * FEW + ADDRESSES[:MANY])
    case('hundreds of downloads', Stream.download, ADDRESSES[:1] * 500)
    case('slow readers leave their share to the others', Stream.download, one, pause=0.1, expected=(0.01, 0.2))
    case('uploads', Stream.upload, two)
    case('a crowd of uploads', Stream.upload, ADDRESSES[:1] * 100)
report.exit()
