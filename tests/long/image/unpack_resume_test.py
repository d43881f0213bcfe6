#!/usr/bin/env tests/python
"""An image's unpacking keeps its finished slices through a crash of the proxy and an outage of storage."""
import contextlib
import os
import re
import signal
import subprocess
from pathlib import Path

from testkit.cinder import Api as Cinder
from testkit.cloud import Nodes, Report, check, counter, payload, until
from testkit.glance import MIB, Api as Glance
from testkit.nbd_client import Disk

GIB = 1024 * MIB
SIZE = 3 * GIB
# Data lies across each border of slices.
PIECES = {at: payload(str(at), 13 * MIB) for at in (0, GIB - 5 * MIB, 2 * GIB - 5 * MIB, SIZE - 13 * MIB)}


def upload(disk_format, driver, *options):
    raw, packed = Path(cloud.dir, 'raw'), Path(cloud.dir, 'packed')
    with raw.open('wb') as file:
        for at, data in PIECES.items():
            file.seek(at)
            file.write(data)
    subprocess.run(['qemu-img', 'convert', '-O', driver, *options, raw, packed], check=True)
    return Glance(cloud).image(packed.read_bytes(), disk_format=disk_format)['id']


def find_converter(least=0):
    """Its process, and where its slice begins."""
    for process in Path('/proc').glob('[0-9]*'):
        with contextlib.suppress(OSError):
            found = re.search(rb'driver=raw,offset=(\d+)', (process / 'cmdline').read_bytes())
            if not found or int(found[1]) < least:
                continue
            parent = (process / 'stat').read_text().split()[3]
            if cloud.dir.encode() in Path('/proc', parent, 'cmdline').read_bytes():
                return int(process.name), int(found[1])
    return None


def stop_converter():
    """Its process, if it has stopped before it could exit."""
    found = find_converter(GIB)
    if not found:
        return None
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(found[0], signal.SIGSTOP)
        state = 'R'
        while state in 'RSD':
            state = Path(f'/proc/{found[0]}/stat').read_text().split()[2]
        return found[0] if state == 'T' else None
    return None


def check_contents(image):
    with Disk(cloud.base + 9, Cinder(cloud).volume(size=3, imageRef=image)['id']) as disk:
        for at, data in PIECES.items():
            check(disk.read(at, len(data)) == data)


def crash_proxy(child):
    cloud.processes[1].kill()
    with contextlib.suppress(ProcessLookupError):
        os.kill(child, signal.SIGCONT)
    cloud.processes[1].start()


def interrupt_storage(child):
    for node in cloud.STORAGE:
        cloud.processes[node].kill()
    os.kill(child, signal.SIGCONT)
    until('the attempt fails', lambda: re.search("storage is unavailable|image.no_disk", cloud.log()), 120)
    check('image.no_disk' not in cloud.log())
    for node in cloud.STORAGE:
        cloud.processes[node].start()


def test_resume(interrupt):
    image = upload('qcow2', 'qcow2')
    interrupt(until('a later slice begins', stop_converter, 60, pause=0.001))
    views, offsets = counter(cloud, 'image_views'), set()

    def is_unpacked():
        offsets.update((find_converter() or ())[1:])
        return counter(cloud, 'image_views') > views
    until('the image is unpacked', is_unpacked, pause=0.01)
    check(offsets and min(offsets) >= GIB, offsets)
    check_contents(image)


report = Report()
with Nodes() as cloud:
    with report.test('the proxy crashes'):
        test_resume(crash_proxy)
    with report.test('storage is away'):
        test_resume(interrupt_storage)
    with report.test('a target of the full size is written again'):
        unfinished = upload('qcow2', 'qcow2')
        crash_proxy(until('the last slice begins', lambda: find_converter(SIZE - MIB), 60, pause=0.001)[0])
        until('the image is unpacked', lambda: counter(cloud, 'image_views'))
        check_contents(unfinished)
    with report.test('other formats are cut into slices too'):
        check_contents(upload('vmdk', 'vmdk', '-o', 'subformat=streamOptimized'))
        check_contents(upload('vhd', 'vpc', '-o', 'force_size=on'))
report.exit()
