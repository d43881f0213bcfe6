#!/usr/bin/env tests/python
"""One project's stalled downloads hold all memory for transfers. Another project's transfers go on."""
import contextlib
import http.client

from testkit.cloud import Client, Cloud, Report, check, payload
from testkit.projects import add_admin_project

DATA = payload(1, 1 << 20) * 33   # Too large for the read cache.
STALLED_MAX, REFUSALS = 500, 20


def stall_download(stack, client):
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(client.host, client.port, 60)))
    connection.request('GET', client.path + '/c/o', headers={'X-Auth-Token': client.token})
    return stack.enter_context(connection.getresponse()).status


report = Report()
with Cloud('--no-compute', '--memory', '512M') as cloud, contextlib.ExitStack() as downloads:
    add_admin_project(cloud, 'greedy')
    modest, greedy = Client(cloud.base).login(), Client(cloud.base).login('greedy:admin')
    for user in modest, greedy:
        check(user.call('PUT', '/c')[0] == user.call('PUT', '/c/o', DATA)[0] == 201)
    with report.test('stalled downloads are refused at last', essential=True):
        statuses = []
        while statuses[-REFUSALS:] != [503] * REFUSALS:
            check(len(statuses) < STALLED_MAX, statuses)
            statuses.append(stall_download(downloads, greedy))
    with report.test('another project downloads and uploads meanwhile'):
        for _ in range(REFUSALS):   # More than would fit if finished transfers still counted.
            check(modest.call('GET', '/c/o', headers={'Range': 'bytes=0-999999'})[2] == DATA[:1000000])
        check(modest.call('PUT', '/c/p', DATA)[0] == 201)
report.exit()
