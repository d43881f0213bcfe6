#!/usr/bin/env tests/python
"""A webhook that is away for thousands of events, and one that hangs on some."""
import concurrent.futures
import threading

from testkit.cloud import Cloud, Report, check, counter, free_base, until
from testkit.s3_client import clients, new_bucket
from testkit.webhook import Receiver, configure, key_of, rule

KEYS = [str(n) for n in range(3000)]
report = Report()


def everything(cloud, port):
    s3 = clients(cloud)[0]
    bucket = new_bucket(s3)
    configure(s3, bucket, rule('ObjectCreated:*'))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=bucket, Key=key, Body=b''), KEYS))
    with Receiver(port=port) as hook:
        with report.test('a backlog arrives once, when the receiver is back'):
            hook.expect(bucket, [('ObjectCreated:Put', key) for key in KEYS], 120)
            until('the queue is empty', lambda: counter(cloud, r'webhook_backlog\{target="hook"\}') == 0)
            check(len(hook.events(bucket)) == len(KEYS), len(hook.events(bucket)))
        with report.test('an event that gets no answer holds up the others only until its time-out'):
            bucket, release = new_bucket(s3), threading.Event()
            configure(s3, bucket, rule('ObjectCreated:*'))
            hook.status = lambda record: release.wait() and 500 if key_of(record) == 'hangs' else 200
            for key in 'hangs', *KEYS[:50]:
                s3.put_object(Bucket=bucket, Key=key, Body=b'')
            try:
                hook.expect(bucket, [('ObjectCreated:Put', key) for key in KEYS[:50]])
            finally:
                hook.status = lambda record: 200
                release.set()
            hook.expect(bucket, [('ObjectCreated:Put', key) for key in ('hangs', *KEYS[:50])])


if __name__ == '__main__':
    closed = free_base()
    with Cloud('--no-compute', '--no-access-log', '--webhook', f'hook=http://127.0.0.1:{closed}/') as running:
        everything(running, closed)
    report.exit()
