#!/usr/bin/python3
"""A download that outlasts the grace period of its overwritten object gets every byte; then the space returns."""
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'api'))
from cloud import Report, check, payload, until   # noqa: E402
from lab import Lab   # noqa: E402
from s3_client import new_bucket   # noqa: E402
from s3_proxies_test import Proxies   # noqa: E402

STEP = 128 << 10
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
report.exit()
