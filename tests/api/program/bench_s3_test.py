#!/usr/bin/env tests/python
"""`ringstack bench` over S3, against a real cloud."""
import json
import os
import re
import subprocess

from testkit.cloud import Cloud, Report, check

report = Report()
with Cloud() as cloud:
    with open(os.path.join(cloud.data, 's3.env')) as file:
        keys = dict(re.findall(r"AWS_(\w+)='?([^'\n]+)", file.read()))

    def bench(op, *more, status=0, secret=keys['SECRET_ACCESS_KEY']):
        done = subprocess.run(
            [os.environ.get('RINGSTACK', 'bin/ringstack'), 'bench', '--json', '--verify', '--objects', '20',
             '--url', 'http://127.0.0.1:%d/load' % (cloud.base + 1), '--prefix', 'a+b/', '--op', op,
             '--s3-key', keys['ACCESS_KEY_ID'], '--s3-secret', secret, *more], capture_output=True, text=True)
        check(done.returncode == status, done)
        return json.loads(done.stdout) if done.stdout else done.stderr

    with report.test('put, get, head, delete and mixed'):
        check(bench('put')['verified'] == 20)
        check(bench('put', '--region', 'RegionOne')['verified'] == 20)
        check(bench('get', '--sequential')['verified'] == 20)
        check(bench('head', '--sequential')['status'] == {'200': 20})
        check(bench('delete')['status'] == {'204': 20})
        check(bench('get', '--sequential', status=1)['status'] == {'404': 20})
        check(bench('mixed', '--count', '300')['ops'] == 300)
    with report.test('a wrong secret and Swift options fail'):
        check(bench('get', '--sequential', secret='wrong', status=1)['status'] == {'403': 20})
        check('for Swift' in bench('list', '--count', '1', status=2))
report.exit()
