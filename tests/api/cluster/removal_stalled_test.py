#!/usr/bin/env tests/python
"""Health names a project's removal that keeps failing. Here a job is stalled as soon as three attempts have failed."""
import os

from testkit.advice import findings
from testkit.cloud import Nodes, Report, check, until
from testkit.glance import Api
from testkit.keystone import keystone
from testkit.s3_client import client


def remove():
    return admin.ok(200, 'POST', '/api/cluster/projects/remove', {'project': project})


def is_named():
    return any(f'the removal of project {project}' in finding['cause'] for finding in findings(cloud))


def identity(method, path, body=None):
    return keystone(cloud, method, path, body, admin.token)[0]


os.environ['RINGSTACK_TIMERS'] = 'stalled=0'
report = Report()
with Nodes() as cloud:
    cloud.data = os.path.join(cloud.dir, 'node1')
    admin = Api(cloud, rank=11)
    project = identity('POST', '/projects', {'project': {'name': 'old'}})['project']['id']
    role, = identity('GET', '/roles?name=member')['roles']
    identity('PUT', f'/projects/{project}/users/{admin.user}/roles/{role["id"]}')
    key = identity('POST', f'/users/{admin.user}/credentials/OS-EC2', {'tenant_id': project})['credential']
    s3 = client(cloud, key['access'], key['secret'])
    s3.create_bucket(Bucket='vault', ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket='vault', Key='held', ObjectLockLegalHoldStatus='ON')
    with report.test('a legal hold is no stall'):
        check(all('legal hold' in str(remove()) for _ in range(4)) and not is_named())
    with report.test('a removal without storage is named until the storage is back'):
        for node in cloud.STORAGE:
            cloud.processes[node].kill()
        check(all(remove()['again'] for _ in range(3)))
        until('health names the removal', is_named, 20)
        for node in cloud.STORAGE:
            cloud.processes[node].start()
        until('health forgets the removal', lambda: not remove()['again'] and not is_named(), 60)
report.exit()
