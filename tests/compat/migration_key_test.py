#!/usr/bin/env tests/python
"""A migration writes the sample of the control key `bucket-migrations`, by which a later start resumes it."""
import subprocess
from pathlib import Path

from stored import fields, read_index
from testkit.cloud import PROGRAM, Report, check, counter, payload, until
from testkit.dev_runs import DevRuns

KEY, VALUE = b'bucket-migrations', b'1'
ENTRY_VALUE = 5   # Field of an entry of the embedded store.
report = Report()


def command(*words):
    subprocess.run([PROGRAM, *words, '--data', dev.cloud.data], check=True, stdout=subprocess.DEVNULL)


with DevRuns() as dev, report.test('bucket_migrations__resumes_the_work'):
    swift = dev.start('--drives', '3', '--policy', 'replicated-3')
    check(swift.call('PUT', '/b')[0] == swift.call('PUT', '/b/o', payload('o', 40000))[0] == 201)
    dev.cloud.process.stop()
    dev.start('--policy', 'ec-2-1')
    command('ring', 'pause')
    command('cluster', 'migrate', 'ec-2-1', '--from', 'replicated-3')
    dev.cloud.process.stop()
    check(fields(read_index(Path(dev.cloud.data, 'control'))[b'd' + KEY])[ENTRY_VALUE] == [VALUE])
    dev.start()
    command('ring', 'resume')
    until('the object moves', lambda: counter(dev.cloud, 'move_bytes') == 40000)
report.exit()
