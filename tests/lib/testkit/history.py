"""Gives a cluster of members.py a past: records of nodes and drives that left, as every release writes them."""
import base64
import contextlib
import http.client
import json
import ssl

from testkit.cloud import RANKS, check
from testkit.members import Machine
from testkit.node_rpc import varint

TXN_OPS = 128


def serial(node: int) -> str:
    return '7E57%04X' % node


def plant(machine: Machine, nodes: range, drives: range) -> None:
    """Through the machine's etcd member. The drives were on node 1."""
    records = [('node/%d' % n, b'\x08' + varint(n) + b'\x40\x01\x4a\x08' + serial(n).encode()) for n in nodes]
    records += [('device/%d' % d, b'\x08' + varint(d) + b'\x10\x01\x1a\x09/srv/gone\x28\x01') for d in drives]
    root = '/ringstack/%s/cluster/' % machine.status()['cluster']
    puts = [{'request_put': {'key': base64.b64encode((root + key).encode()).decode(),
                             'value': base64.b64encode(value).decode()}} for key, value in records]
    tls = ssl.create_default_context(cafile=machine.data + '/tls/ca.pem')
    tls.load_cert_chain(machine.data + '/tls/node.pem', machine.data + '/tls/node-key.pem')
    with contextlib.closing(http.client.HTTPSConnection('127.0.0.1', machine.base + RANKS + 4, context=tls)) as etcd:
        for at in range(0, len(puts), TXN_OPS):
            etcd.request('POST', '/v3/kv/txn', json.dumps({'success': puts[at:at + TXN_OPS]}))
            answer = etcd.getresponse()
            check(answer.status == 200, answer.read())
