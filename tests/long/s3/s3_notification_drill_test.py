#!/usr/bin/env tests/python
"""Bucket notifications in a cluster: mc, proxies killed under load, and a receiver's outage."""
import collections
import concurrent.futures
import contextlib
import itertools
import json
import random
import re
import subprocess
import threading
from pathlib import Path

import botocore.exceptions

from testkit.cloud import PROGRAM, TOP, Report, check, counter, until
from testkit.lab import Lab
from testkit.s3_client import client, new_bucket
from testkit.webhook import Receiver, configure, rule

MC = Path(TOP, 'build/s3-clients/bin/mc')
CHANGES = 'ObjectCreated:*', 'ObjectRemoved:*', 'ObjectTagging:*'
KILLS = 12
report = Report()


def form_cluster(lab, webhook_section):
    """Three machines with drives, and two proxies that can be killed without a loss of redundancy."""
    machines = [lab.machine(name, 0) for name in 'abc'] + [lab.machine(name) for name in 'de']
    lab.form(machines[:3], '--etcd', 'none', '--policies', 'replicated-3')
    machines[0].process.stop()
    for machine in machines[0], *machines[3:]:
        if machine is not machines[0]:
            machine.join(lab.token, '--roles', 'proxy')
        with open(machine.config, 'a') as config:
            config.write(webhook_section)
        machine.process.start()
    return machines


def findings(machine):
    done = subprocess.run([PROGRAM, 'health', '--json', '--data', machine.data], capture_output=True, timeout=60)
    return ' '.join(c['cause'] for c in json.loads(done.stdout)['checks'] if c['name'].startswith('webhook'))


def use_mc(lab, s3, keys, hook):
    def mc(*args, status=0):
        alias = s3.meta.endpoint_url.replace('//', '//%s:%s@' % keys)
        done = subprocess.run([MC, *args], env={'HOME': lab.top, 'MC_HOST_r': alias}, capture_output=True, text=True)
        check(done.returncode == status, done)
        return done.stdout + done.stderr

    bucket, arn = new_bucket(s3), 'arn:minio:sqs::hook:webhook'
    mc('event', 'add', 'r/' + bucket, arn, '--suffix', '.jpg')
    mc('event', 'add', 'r/' + bucket, arn, '--suffix', '.png', '--event', 'delete')
    check(mc('event', 'ls', 'r/' + bucket).count(arn) == 2)
    check('ObjectRestore' in mc('event', 'add', 'r/' + bucket, arn, '--suffix', 'x', '--event', 'ilm', status=1))
    for key in 'a.jpg', 'a.png':
        s3.put_object(Bucket=bucket, Key=key, Body=b'')
        s3.delete_object(Bucket=bucket, Key=key)
    hook.expect(bucket, [('ObjectCreated:Put', 'a.jpg'), ('ObjectRemoved:Delete', 'a.jpg'),
                         ('ObjectRemoved:Delete', 'a.png')])
    mc('event', 'rm', 'r/' + bucket, arn, '--suffix', '.png', '--event', 'delete')
    check(mc('event', 'ls', 'r/' + bucket).count(arn) == 1)
    mc('event', 'rm', 'r/' + bucket, '--force')
    check(arn not in mc('event', 'ls', 'r/' + bucket))


def without_faults(proxies, hook):
    bucket = new_bucket(proxies[0])
    configure(proxies[0], bucket, rule(*CHANGES))
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(lambda n: proxies[n % 3].put_object(Bucket=bucket, Key=str(n), Body=b'x'), range(1500)))
    hook.expect(bucket, [('ObjectCreated:Put', str(n)) for n in range(1500)])
    return bucket


def keep_writing(s3, bucket, name, stop, acknowledged):
    """Each key is put, and then left alone, tagged or deleted. A key that met an error is never touched again."""
    for n in itertools.count():
        if stop.is_set():
            return
        at = {'Bucket': bucket, 'Key': f'{name}-{n}'}
        try:
            s3.put_object(**at, Body=b'x')
            acknowledged.add(('ObjectCreated:Put', at['Key']))
            if n % 3 == 1:
                s3.put_object_tagging(**at, Tagging={'TagSet': [{'Key': 'a', 'Value': 'b'}]})
                acknowledged.add(('ObjectTagging:Put', at['Key']))
            elif n % 3 == 2:
                s3.delete_object(**at)
                acknowledged.add(('ObjectRemoved:Delete', at['Key']))
        except (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            stop.wait(0.1)


def what_happened(s3, bucket, acknowledged):
    pages = s3.get_paginator('list_objects_v2').paginate(Bucket=bucket)
    keys = {entry['Key'] for page in pages for entry in page.get('Contents', [])}
    put = keys | {key for _, key in acknowledged}
    tagged = [key for key in keys if s3.get_object_tagging(Bucket=bucket, Key=key)['TagSet']]
    return {*(('ObjectCreated:Put', key) for key in put), *(('ObjectRemoved:Delete', key) for key in put - keys),
            *(('ObjectTagging:Put', key) for key in tagged)}


def under_kills(victims, proxies, hook):
    bucket, stop, acknowledged, dice = new_bucket(proxies[0]), threading.Event(), set(), random.Random(18)
    configure(proxies[0], bucket, rule(*CHANGES))
    with concurrent.futures.ThreadPoolExecutor(12) as pool, contextlib.ExitStack() as finally_:
        finally_.callback(stop.set)
        writers = [pool.submit(keep_writing, proxies[1 + n % 2], bucket, n, stop, acknowledged) for n in range(12)]
        for kill in range(KILLS):
            hook.status = lambda record, down=kill % 4 == 2: 503 if down else 200
            goal = len(acknowledged) + dice.randrange(50, 200)
            until('writers make progress', lambda: len(acknowledged) > goal)
            victims[kill % 2].process.kill()
            if kill + 1 < KILLS:   # The last one stays down, so that another proxy has to take over.
                victims[kill % 2].process.start()
    for writer in writers:
        writer.result()
    happened = what_happened(proxies[0], bucket, acknowledged)
    check(acknowledged <= happened, acknowledged - happened)
    hook.expect(bucket, happened, 120)
    print(f'# {len(acknowledged)} acknowledged, {len(happened - acknowledged)} more that happened, '
          f'{len(hook.events(bucket)) - len(happened)} duplicates')
    return bucket, happened


def expiry_on_storage_nodes(lab, machine, s3, hook):
    bucket, swift = new_bucket(s3), lab.client(machine)
    configure(s3, bucket, rule('LifecycleExpiration:*'))
    check(swift.call('PUT', f'/{bucket}/k', b'x', {'X-Delete-After': '1'})[0] == 201)
    hook.expect(bucket, [('LifecycleExpiration:Delete', 'k')], 180)


def backlog(machine):
    findings(machine)   # Gathers anew.
    return counter(machine, r'webhook_backlog\{target="hook"\}')


def everything(lab, hook):
    machines = form_cluster(lab, f'\n[webhook hook]\nurl = {hook.url}/\n')
    env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(machines[0].data, 's3.env').read_text()))
    keys = env['AWS_ACCESS_KEY_ID'], env['AWS_SECRET_ACCESS_KEY']
    proxies = [client(m, *keys, retries={'total_max_attempts': 1}) for m in (machines[0], *machines[3:])]
    with report.test('mc event add, ls and rm'):
        check(MC.exists(), 'run tools/install-deps s3-clients')
        use_mc(lab, proxies[1], keys, hook)
    with report.test('three proxies deliver each event once while nothing fails'):
        bucket = without_faults(proxies, hook)
        until('the queue is empty', lambda: backlog(machines[1]) == 0)
        check(collections.Counter(hook.events(bucket)).most_common(1)[0][1] == 1, 'duplicates')
    with report.test('X-Delete-At raises an event'):
        expiry_on_storage_nodes(lab, machines[0], proxies[0], hook)
    with report.test('killed proxies lose no event and invent none'):
        bucket, happened = under_kills(machines[3:], proxies, hook)
        until('abandoned intents are erased', lambda: backlog(machines[1]) == 0, 180)
        hook.expect(bucket, happened)
    with report.test('a storage node reports a failing receiver, and its recovery'):
        hook.status = lambda record: 500
        proxies[0].put_object(Bucket=bucket, Key='late', Body=b'')
        until('health warns', lambda: 'HTTP status 500' in findings(machines[1]))
        hook.status = lambda record: 200
        hook.expect(bucket, happened | {('ObjectCreated:Put', 'late')})
        until('health is quiet', lambda: not findings(machines[1]))


if __name__ == '__main__':
    with Lab() as running, Receiver() as receiver:
        everything(running, receiver)
    report.exit()
