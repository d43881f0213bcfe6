#!/usr/bin/env tests/python
"""A slow qemu-img goes on. A hung one is named by health, ended and started again."""
import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from testkit.advice import following
from testkit.cinder import Api as Cinder
from testkit.cloud import Cloud, Report, check, until
from testkit.glance import MIB, Api as Glance
from testkit.nbd_client import Disk

IDLE_S, DISK = 6, b'rs' * MIB


def find_converter():
    for process in Path('/proc').glob('[0-9]*'):
        with contextlib.suppress(OSError):
            if b'\0convert\0' not in (process / 'cmdline').read_bytes():
                continue
            parent = (process / 'stat').read_text().split()[3]
            if cloud.data.encode() in Path('/proc', parent, 'cmdline').read_bytes():
                return int(process.name)
    return None


def count_waits(pid):
    return int(Path(f'/proc/{pid}/status').read_text().split('\nvoluntary_ctxt_switches:')[1].split()[0])


def run_briefly(pid):
    enough = count_waits(pid) + 20
    os.kill(pid, signal.SIGCONT)
    while count_waits(pid) < enough:
        time.sleep(0.001)
    os.kill(pid, signal.SIGSTOP)


os.environ['RINGSTACK_TIMERS'] = f'stalled=2,unpack-idle={IDLE_S}'
report = Report()
with Cloud('--no-compute') as cloud:
    raw, packed = Path(cloud.dir, 'raw'), Path(cloud.dir, 'packed')
    raw.write_bytes(DISK)
    # Each compressed cluster takes a request of its own.
    subprocess.run(['qemu-img', 'convert', '-c', '-O', 'qcow2', '-o', 'cluster_size=512', raw, packed], check=True)
    image = Glance(cloud).image(packed.read_bytes(), disk_format='qcow2')['id']
    child = until('qemu-img converts', find_converter, 30, pause=0.001)
    with report.test('a slow qemu-img outlasts the limit', essential=True):
        for _ in range(IDLE_S + 2):
            run_briefly(child)
            time.sleep(1)
        check(find_converter() == child)
    with report.test('a hung qemu-img is named and ended, and the next attempt gives the disk'):
        with following(cloud, job_stalled='hangs') as advice:
            check(f'the unpacking of image {image}' in advice.found['job_stalled']['cause'])
            until('qemu-img is replaced', lambda: find_converter() not in (None, child), 60, pause=0.01)
        until('the next attempt ends', lambda: not find_converter(), 90)
        with Disk(cloud.base + 9, Cinder(cloud).volume(imageRef=image)['id']) as disk:
            check(disk.read(0, len(DISK)) == DISK)
report.exit()
