#!/usr/bin/env tests/python
"""Who may see usage and set prices, and what is refused. tests/long/cluster/usage_counts_test.py checks the sums."""
import os
import time

from testkit import cinder
from testkit.advice import ringstack
from testkit.cloud import Cloud, Report, check, until
from testkit.glance import Api
from testkit.keystone import demo_password

os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
report = Report()

with Cloud('--no-compute') as cloud:
    password = demo_password(cloud)
    admin, member = Api(cloud, rank=11), Api(cloud, 'demo', password, rank=11)
    cinder.Api(cloud).volume(size=1)
    cinder.Api(cloud, 'demo', password).volume(size=7)
    with report.test('bad input is refused with its cause, and changes nothing'):
        identity = Api(cloud, rank=0)
        domain = identity.ok(201, 'POST', '/v3/domains', {'domain': {'name': 'other'}})['domain']['id']
        identity.ok(201, 'POST', '/v3/projects', {'project': {'name': 'demo', 'domain_id': domain}})
        coming = time.gmtime().tm_mon % 12 + 1
        for args, status, cause in [
                ('usage --month 12/26', 1, 'four digits'), ('usage --month 2999-01', 1, 'has not begun'),
                ('usage --month 2020-01', 1, 'records begin on'), ('usage --csv', 2, 'needs --month'),
                ('usage --month this --project nobody', 1, 'no project'), ('usage --month 1 --buckets', 2, 'not both'),
                ('prices cpu=1 gpus=1', 1, 'no meter'), ('prices cpu=1 volume:gold=1', 1, 'no storage policy'),
                ('prices cpu=0,5', 2, 'decimal point'), ('prices cpu=nan', 2, 'METER=PRICE'),
                ('prices cpu=-1', 1, 'from 0'), ('prices sent=1/month', 2, 'METER=PRICE'),
                ('prices requests=1/1.000', 2, 'METER=PRICE'), (f'prices cpu=1 --month {coming}', 1, 'needs a year'),
                ('usage --month this --project demo', 1, 'several projects'),
                ('prices cpu=1 --month 2999-01', 1, 'months back or ahead')]:
            done = ringstack(cloud, *args.split())
            check(done.returncode == status and cause in done.stderr, done)
        check(ringstack(cloud, 'prices', '--month', 'next', 'cpu=1').returncode == 0)
        check('cpu' not in admin.ok(200, 'GET', '/api/cluster/prices')['prices'])
    with report.test('a member sees only the own project, and sets no price'):
        check(ringstack(cloud, 'prices', 'volume=7300/month').returncode == 0)
        until('both projects count', lambda: len(admin.ok(200, 'GET', '/api/cluster/usage/month')['projects']) == 2)
        own = member.ok(200, 'GET', '/api/project/usage/month?project=' + admin.project)
        check([p['name'] for p in own['projects']] == ['demo'], own)
        check(abs(own['cost'] / own['projects'][0]['amounts']['volume:replicated-3'] - 10) < 1e-9, own)
        check('admin' not in member.ok(200, 'GET', '/api/project/usage/month?format=csv')['csv'])
        for method, path in ('GET', 'usage/month'), ('GET', 'prices'), ('POST', 'prices'):
            check(member.raw(method, '/api/cluster/' + path)[0] == 403)
report.exit()
