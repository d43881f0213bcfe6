#!/usr/bin/env tests/python
"""A download that outlasts the grace period of its overwritten object gets every byte; then the space returns.
A fast download that slows to 12 kB/s is not cut."""
import socket
import time

from testkit.cloud import Cloud, Report, check, payload, until
from testkit.lab import Lab
from testkit.s3_client import new_bucket
from testkit.s3_proxies import Proxies

STEP = 128 << 10
SO_RCVBUFFORCE = 33
report = Report()

with Lab() as lab, report.test('a slow download keeps its data'):
    proxies = Proxies(lab)
    bucket, data = new_bucket(proxies.s3), payload('slow', 1 << 20) * 200
    proxies.s3.put_object(Bucket=bucket, Key='key', Body=data)
    body, got, end = proxies.s3.get_object(Bucket=bucket, Key='key')['Body'], [], time.monotonic() + 480
    proxies.clients[1].put_object(Bucket=bucket, Key='key', Body=b'new')
    while proxies.total('gc_blobs_pinned') < 20:
        check(time.monotonic() < end, 'garbage collection meets the pins')
        got.append(body.read(STEP))
        time.sleep(1)
    check(b''.join(got) + body.read() == data, 'every byte')
    until('the blobs are deleted', lambda: proxies.total('gc_blobs_deleted') >= 4, 180)

with Cloud() as cloud, report.test('a download that slows down is not cut'):
    client, data = cloud.client(), payload('slowed', 1 << 20) * 100
    check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', data)[0] == 201)
    # The kernel gives a fast download such a buffer, and takes nothing more until a sixteenth is free.
    client.connection.sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    client.connection.request('GET', client.path + '/c/o', headers={'X-Auth-Token': client.token})
    body = client.connection.getresponse()
    got = [body.read(20 << 20)]
    for _ in range(130):
        got.append(body.read(12_000))
        time.sleep(1)
    check(b''.join(got) + body.read() == data, 'every byte')
report.exit()
