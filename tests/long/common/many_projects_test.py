#!/usr/bin/env tests/python
"""The reports that walk all projects' buckets, in a cloud with thousands of projects."""
import json
from concurrent.futures import ThreadPoolExecutor

from testkit.cloud import Report, check
from testkit.keystone import Session, keystone
from testkit.protection import ProtectedCloud

report = Report()
with ProtectedCloud() as cloud:
    token = Session(cloud).token
    with ThreadPoolExecutor(4) as pool:
        bodies = ({'project': {'name': f'p{i}'}} for i in range(2500))
        list(pool.map(lambda body: keystone(cloud, 'POST', '/projects', body, token), bodies))
    check(cloud.client().call('PUT', '/files')[0] == 201)
    with report.test('the report of exposure is complete'):
        findings = json.loads(cloud.run('exposure', '--json'))['findings']
        check([f['name'] for f in findings if f['kind'] == 'plain_bucket'] == ['files'])
    with report.test("a user's keys are listed"):
        cloud.run('user', 'keys', 'admin')
report.exit()
