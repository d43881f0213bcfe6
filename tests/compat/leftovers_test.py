#!/usr/bin/env tests/python
"""A node reads the samples of files and keys that release 0.3 added. See also index_test.c."""
import re
import shutil
import subprocess
import time
from pathlib import Path

from probes import TOP
from stored import Stored, write_index
from testkit.cloud import PROGRAM, Cloud, Report, check, counter, until

SAMPLES = TOP / 'tests/compat'
DAY_S = 86400
report = Report()


def index_samples():
    lines = (line.split() for line in (SAMPLES / 'index-entries.txt').read_text().splitlines())
    return {line[0]: (bytes.fromhex(line[1]), bytes.fromhex(line[2])) for line in lines if line and line[0] != '#'}


def health(cloud):
    return subprocess.run([PROGRAM, 'health', '--json', '--data', cloud.data], stdout=subprocess.PIPE, text=True).stdout


def start_with_time(cloud, sample):
    cloud.process.stop()
    shutil.copy(SAMPLES / sample, Path(cloud.data, 'cluster-time'))
    cloud.start()


def probe_and_stop(cloud):
    until('two policies and the control store are probed', lambda: counter(cloud, 'health_probes') >= 3)
    check(counter(cloud, 'health_probes_failed') == 0, cloud.log())
    cloud.process.stop()
    return Stored(cloud.data)


def test_probes(cloud):
    with report.test('the next probes replace and delete the row and the key of an interrupted one'):
        samples = index_samples()
        rows = dict(samples[name] for name in ('probe-head', 'probe-data', 'probe-shard'))
        head_key, control_key = samples['probe-head'][0], samples['probe-key'][0]
        row = head_key[1:17], head_key[17:]
        replicas = [drive for drive, index in probe_and_stop(cloud).drives.items() if head_key in index]
        check(len(replicas) == 3, 'probes have another shard or name than the sample')
        for drive in replicas:
            write_index(drive, rows)
        write_index(Path(cloud.data, 'control'), dict([samples['probe-key']]))
        before = Stored(cloud.data)
        check(before.rows[row].live and control_key[1:] in before.control)
        after = probe_and_stop(cloud.start())
        check(not after.rows[row].live and control_key[1:] not in after.control)
        check('row.damaged' not in cloud.log(), cloud.log())


def test_barrier_keys(cloud):
    with report.test('services load their records past the keys of the read barrier'):
        keys = dict(entry for name, entry in index_samples().items() if name.startswith('barrier-'))
        cloud.process.stop()
        write_index(Path(cloud.data, 'control'), keys)
        check(len(keys) == 3 and all(key[1:] in Stored(cloud.data).control for key in keys))
        check(cloud.start().client().call('HEAD', '')[0] == 204)
        check('mirror.record' not in cloud.log(), cloud.log())


def test_replacement(cloud):
    with report.test('a stored replacement of secrets is finished'):
        cloud.process.stop()
        write_index(Path(cloud.data, 'control'),
                    dict(entry for name, entry in index_samples().items() if name.startswith('secrets-')))
        cloud.start()
        subprocess.run([PROGRAM, 'cluster', 'replace-secrets', '--finish', '--data', cloud.data], check=True,
                       stdout=subprocess.DEVNULL)
        check(Path(cloud.data, 'metadata.secret').read_text() == 'a' * 64)


def test_cluster_time(cloud):
    with report.test('cluster-time: the first number is the last known time'):
        start_with_time(cloud, 'cluster-time-2020')
        until('health reports the leap', lambda: 'clock_leap' in health(cloud))
        days = int(re.search(r'leapt (\d+) days', health(cloud))[1])
        check(abs(days - (time.time() - 1577836800) / DAY_S) < 1.01, days)
    with report.test('cluster-time: the second is the latest time that was set back from, and is kept'):
        start_with_time(cloud, 'cluster-time-set-back')
        file = Path(cloud.data, 'cluster-time')
        until('the file is rewritten', lambda: file.read_text() != (SAMPLES / 'cluster-time-set-back').read_text())
        known, peak = map(int, re.fullmatch(r'(\d+) (\d+)\n', file.read_text()).groups())
        check(abs(known - time.time()) < 600 and peak == 4133980800, (known, peak))
        check('clock_leap' not in health(cloud))


with Cloud('--no-compute') as dev:
    test_probes(dev)
    test_barrier_keys(dev)
    test_replacement(dev)
    test_cluster_time(dev)
report.exit()
