#!/usr/bin/env tests/python
"""A node stops although a volume's requests wait for storage nodes that are gone."""
import os
import signal

import nbd

from testkit.cinder import Api
from testkit.cloud import Nodes, Report, check, payload, until
from testkit.nbd_client import Disk

report, nodes = Report(), Nodes()
with open(os.path.join(nodes.dir, 'node1.conf'), 'a') as config:
    config.write('drain-time = 1\n')

with nodes, report.test('a write that cannot finish does not hold up a stop, and the acknowledged one stays'):
    volume, data, proxy = Api(nodes).volume()['id'], payload(1, 4096), nodes.processes[1]
    handle = nbd.NBD()
    handle.set_export_name(volume)
    handle.connect_tcp('127.0.0.1', str(nodes.base + 9))
    handle.pwrite(data, 0)
    for node in nodes.STORAGE:
        nodes.processes[node].kill()
    handle.aio_pwrite(nbd.Buffer.from_bytearray(bytearray(data)), 4096)
    until('the write waits', lambda: 'event=disk.journal_lost' in nodes.log(), 60)
    proxy.process.send_signal(signal.SIGTERM)
    until('the node stops', lambda: not proxy.running(), 80)   # The service unit allows 90 s.
    check(proxy.process.returncode == 0 and 'event=disk.close_late' in nodes.log(), nodes.log()[-2000:])
    nodes.start()
    with Disk(nodes.base + 9, volume) as disk:
        check(disk.read(0, 4096) == data)

report.exit()
