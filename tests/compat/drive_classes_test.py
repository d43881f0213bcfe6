#!/usr/bin/env tests/python
"""`dev` reads the samples of the records with drive classes, and they return from the copy on the drives."""
import json
import shutil
import subprocess
from pathlib import Path

from stored import write_index
from testkit.cloud import PROGRAM, Report, check, until_seen
from testkit.dev_runs import DevRuns

SAMPLES = {
    # The metadata is bound to "fast". Drive 0 was set to that, and drive 1 was detected as a hard disk.
    b'ring-classes': b'\x0a\x10\x0a\x08metadata\x12\x04fast' b'\x12\x06\x12\x04fast'
                     b'\x12\x09\x08\x01\x12\x03hdd\x18\x01',
    # It has replaced drive 2, and was given the class "cold".
    b'cluster/device/3': b'\x08\x03\x10\x01\x20\x64\x30\x03\x42\x04cold',
}
report = Report()


def command(dev, *words):
    return subprocess.run([PROGRAM, *words, '--data', dev.cloud.data], check=True, stdout=subprocess.PIPE).stdout


def classes(dev):
    return {drive['id']: drive['class'] for drive in json.loads(command(dev, 'cluster', 'status', '--json'))['devices']}


def await_index_weights(dev, wanted):
    def look():
        ring, = json.loads(command(dev, 'ring', 'status', '--json', '--ring', 'index-1'))['rings']
        return [drive['weight'] for drive in ring['devices']]
    until_seen('the index ring follows', look, lambda seen: seen == wanted)


def plant(dev, key):
    """As an entry of the embedded store: three revision fields and the value."""
    entry = bytes([8, 1, 16, 1, 24, 1, 42, len(SAMPLES[key])]) + SAMPLES[key]
    write_index(Path(dev.cloud.data, 'control'), {b'd' + key: entry})


with DevRuns() as dev:
    drive = Path(dev.cloud.data, 'drive1')
    with report.test('--drive-class', essential=True):
        check('matches no --drive' in dev.refused('--drives', '2', '--drive-class', '/nowhere=ssd'))
        check('a drive class is a name' in dev.refused('--drives', '2', '--drive-class', 'S S D'))
        dev.use(dev.start('--drives', '2', '--drive-class', 'old', '--drive-class', f'{drive}=new'))
        check(classes(dev) == {0: 'new', 1: 'old'}, classes(dev))
        dev.cloud.process.stop()
    with report.test('the sample of the bindings', essential=True):
        plant(dev, b'ring-classes')
        client = dev.start()
        check(classes(dev) == {0: 'fast', 1: 'hdd'}, classes(dev))
        await_index_weights(dev, [100, 0])
        dev.use(client)
    with report.test('the copy on a drive has the classes, and the weights that they hide', essential=True):
        until_seen('the copy is written', lambda: b'ring-builder/' in (drive / 'control-copy').read_bytes(), bool)
        dev.cloud.process.stop()
        shutil.rmtree(Path(dev.cloud.data, 'control'))
        command(dev, 'inspect', '--adopt', drive)
        dev.start()
        check(classes(dev) == {0: 'fast', 1: 'hdd'}, classes(dev))
        command(dev, 'cluster', 'bind', 'metadata', 'any', '--force')
        await_index_weights(dev, [100, 100])
        dev.cloud.process.stop()
    with report.test('the sample of a drive'):
        dev.start('--drives', '3')
        dev.cloud.process.stop()
        shutil.rmtree(Path(dev.cloud.data, 'drive3'))
        plant(dev, b'cluster/device/3')
        dev.start()
        check(classes(dev) == {0: 'fast', 1: 'hdd', 3: 'cold'}, classes(dev))
report.exit()
