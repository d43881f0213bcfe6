#!/usr/bin/env tests/python
"""Goal: space comes back as fast as it is used, also while a machine is down, and health warns of a backlog only
while it grows.
Method: three machines with a grace period of one second. Counters show that the work was done once and in bulk."""
import errno
import json
import os
import re
import signal
import subprocess
from pathlib import Path

import boto3
import botocore.client

from testkit.cloud import until
from testkit.hosts import BASE, Report, check, enclose
from testkit.rack import PASSWORD, PROGRAM, Rack

KEYS, OVERWRITES, EXPIRING, BLOB_BYTES = 50, 1500, 1000, 20000


def load(machine, container, *options):
    url = f'http://{machine.address}:{BASE + 1}/auth/v1.0'
    return subprocess.Popen([PROGRAM, 'bench', '--json', '--auth-url', url, '--user', 'admin:admin', '--key', PASSWORD,
                             '--container', container, '--size', str(BLOB_BYTES), *map(str, options)],
                            stdout=subprocess.PIPE, text=True)


def finish(process):
    result = json.loads(process.communicate()[0])
    check(result['errors'] == 0 and result['bad_content'] == 0, result)
    return result['ops']


def total(machines, name):
    return sum(machine.counter(name) for machine in machines)


def data_bytes(path):
    """Neither holes nor the space that is preallocated behind the last write, which each health probe brings back."""
    found = end = 0
    with open(path, 'rb', buffering=0) as f:
        while True:
            try:
                start = f.seek(end, os.SEEK_DATA)
                end = f.seek(start, os.SEEK_HOLE)
            except OSError as error:
                check(error.errno == errno.ENXIO, error)
                return found
            found += end - start


def allocated(machines):
    files = (path for machine in machines for drive in machine.drives for path in Path(drive, 'volumes').iterdir())
    return sum(data_bytes(path) for path in files)


def in_service(machine):
    return sum(drive['state'] == 'in service' for drive in machine.status()['devices'])


def warning(machine):
    return next((c['cause'] for c in machine.health()['checks'] if c['name'] == 'gc_backlog_growing'), None)


def overwrite(rack):
    finish(load(rack.machines[0], 'hot', '--op=put', '--objects', KEYS, '--count', OVERWRITES))
    until('replaced blobs are deleted', lambda: total(rack.machines, 'gc_blobs_deleted') >= OVERWRITES - KEYS)
    until('on every drive', lambda: total(rack.machines, 'blob_chunks_deleted') >= 3 * (OVERWRITES - KEYS))
    finish(load(rack.machines[1], 'hot', '--op=get', '--objects', KEYS, '--sequential', '--verify'))
    check(total(rack.machines, 'gc_blobs_deleted') < 1.5 * OVERWRITES, 'the replicas do not repeat the work')
    check(total(rack.machines, 'gc_blobs_judged_singly') < OVERWRITES / 2, 'most of it is done in bulk')


def expire(rack):
    env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(rack.machines[0].data, 's3.env').read_text()))
    s3 = boto3.client('s3', endpoint_url=f'http://{rack.machines[0].address}:{BASE + 1}', region_name='us-east-1',
                      aws_access_key_id=env['AWS_ACCESS_KEY_ID'], aws_secret_access_key=env['AWS_SECRET_ACCESS_KEY'],
                      config=botocore.client.Config(s3={'addressing_style': 'path'}))
    deleted = total(rack.machines, 'blob_chunks_deleted')
    finish(load(rack.machines[0], 'old', '--op=put', '--count', 10, '--prefix=keep'))
    finish(load(rack.machines[0], 'old', '--op=put', '--count', EXPIRING, '--prefix=go'))
    s3.put_bucket_lifecycle_configuration(Bucket='old', LifecycleConfiguration={'Rules': [
        {'ID': 'go', 'Status': 'Enabled', 'Filter': {'Prefix': 'go'}, 'Expiration': {'Days': 1}}]})
    finish(load(rack.machines[1], 'timed', '--op=put', '--count', EXPIRING, '--header', 'X-Delete-After: 2'))
    until('the rule is carried out', lambda: s3.list_objects_v2(Bucket='old')['KeyCount'] == 10)
    until('the blobs are deleted', lambda: total(rack.machines, 'blob_chunks_deleted') >= deleted + 6 * EXPIRING)
    finish(load(rack.machines[1], 'old', '--op=get', '--objects', 10, '--prefix=keep', '--sequential', '--verify'))
    check(total(rack.machines, 'row_bulk_erased') > EXPIRING, 'most of it is done in bulk')
    check(warning(rack.machines[0]) is None, 'no warning while collection keeps up')


def machine_down(rack):
    a, b, c = rack.machines
    c.kill()
    until('its drives are out', lambda: in_service(a) == in_service(b) == 4)
    deleted = total([a, b], 'gc_blobs_deleted')
    writer = load(a, 'hot', '--op=put', '--objects', KEYS, '--secs=600', '--concurrency=4')
    try:
        until('health warns', lambda: all('deletions for other drives' in (warning(m) or '') for m in (a, b)))
    finally:
        writer.send_signal(signal.SIGINT)
    written = finish(writer)
    until('the others free their space', lambda: total([a, b], 'gc_blobs_deleted') >= deleted + written)
    check(total([a, b], 'gc_backlog_deferred') > 0, 'the gauge shows what waits')
    until('a steady backlog is no warning', lambda: warning(a) is None)
    c.start()
    until('it catches up', lambda: total([a, b], 'gc_deletions_caught_up') >= total([a, b], 'gc_deletions_deferred'))
    check(c.counter('blob_chunks_deleted') >= KEYS, 'the machine has deleted what was replaced while it was down')
    finish(load(c, 'hot', '--op=get', '--objects', KEYS, '--sequential', '--verify'))


def main():
    enclose()
    report = Report()
    settings = {'s3-day': 1, 'gc-grace': 1}
    with Rack(policies='replicated-3', logs='garbage', settings=settings) as rack:
        with report.test('garbage__overwritten_blobs_are_collected_once_and_in_bulk'):
            overwrite(rack)
        with report.test('garbage__expired_objects_are_freed'):
            expire(rack)
        with report.test('garbage__the_drives_get_their_space_back'):
            written = 3 * BLOB_BYTES * (OVERWRITES + 2 * EXPIRING)
            until('holes are punched', lambda: allocated(rack.machines) < written / 4)
        with report.test('garbage__a_machine_that_is_down_holds_up_nothing_and_health_tells'):
            machine_down(rack)
    report.exit()


if __name__ == '__main__':
    main()
