"""What a request costs: CPU time from the processes' clocks, and counts from the kernel's tracepoints.

The meters run load(), which returns at least 'rate' and 'ops', and add costs per request: timed() the CPU time, and
counted() the counts too. A cost that cannot be had is None."""
import contextlib
import ctypes
import fcntl
import functools
import mmap
import os
import re
import struct
import subprocess
import sys
import time
from pathlib import Path

COUNTS = ('ios', 'seeks', 'syscalls')
HEADS, NEAR_BYTES, SECTOR_BYTES = 6, 256 << 10, 512
RING_BYTES = 32 << 20   # For each core: about 300,000 I/Os.
# From linux/perf_event.h.
PERF_EVENT_OPEN = {'x86_64': 298, 'aarch64': 241}
TYPE_TRACEPOINT, ATTR_BYTES, FD_CLOEXEC, DISABLED, INHERIT = 2, 64, 8, 1, 2
SAMPLE_TIME, SAMPLE_RAW, RECORD_SAMPLE, DATA_HEAD_AT, IOC_ENABLE, IOC_DISABLE = 4, 1024, 9, 1024, 0x2400, 0x2401
SAMPLE_HEAD = struct.Struct('=IHHQI')   # Type, flags, size, time, and the size of the tracepoint's fields.


def cpu_ns(pids):
    """The clocks are those of clock_getcpuclockid(3). The ticks of /proc are too coarse for a short turn."""
    return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids)


def timed(pids, load):
    before = cpu_ns(pids)
    sample = load()
    return {**sample, 'cpu_us': (cpu_ns(pids) - before) / 1000 / sample['ops'] if pids else None}


@functools.cache
def tracepoint(name):
    """The tracepoint's ID, and the offsets of its fields."""
    script = 'mount -t tracefs none /mnt && cat "/mnt/events/$0/format"'
    done = subprocess.run(['unshare', '--mount', 'sh', '-c', script, name], capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(done.stderr.strip())
    fields = re.findall(r'(\w+)(?:\[\d+\])?;\s+offset:(\d+)', done.stdout)
    return int(re.search(r'ID: (\d+)', done.stdout)[1]), {field: int(offset) for field, offset in fields}


def open_event(stack, name, flags, thread=-1, core=-1, sample=0):
    attr = struct.pack('=IIQQQQQ16x', TYPE_TRACEPOINT, ATTR_BYTES, tracepoint(name)[0], bool(sample), sample, 0, flags)
    fd = ctypes.CDLL(None, use_errno=True).syscall(
        PERF_EVENT_OPEN[os.uname().machine], attr, *map(ctypes.c_long, (thread, core, -1, FD_CLOEXEC)))
    if fd < 0:
        raise OSError(ctypes.get_errno(), 'perf_event_open: ' + os.strerror(ctypes.get_errno()))
    stack.callback(os.close, fd)
    return fd


def watch_system_calls(stack, pids):
    """Returns a function that gives the count. Threads that start meanwhile are included."""
    events = []
    for thread in [int(thread) for pid in pids for thread in os.listdir(f'/proc/{pid}/task')]:
        with contextlib.suppress(ProcessLookupError):
            events.append(open_event(stack, 'raw_syscalls/sys_enter', INHERIT, thread=thread))
    return lambda: {'syscalls': sum(struct.unpack('Q', os.read(fd, 8))[0] for fd in events)} if events else {}


def count_seeks(extents):
    """Of (start, length) in bytes. Six drives share the disk, so an I/O may continue any of the last six runs."""
    heads, seeks = [], 0
    for start, length in extents:
        near = [head for head in heads if abs(start - head) <= NEAR_BYTES]
        if near:
            heads.remove(near[-1])
        else:
            seeks += 1
        heads = [*heads, start + length][-HEADS:]
    return seeks


def disks():
    """The kernel's numbers of the real disks. A loop device would count each I/O again."""
    numbers = [(path.parent / 'dev').read_text().split(':') for path in Path('/sys/block').glob('*/device')]
    if not numbers:
        raise OSError('/sys/block names no disk')
    return {int(major) << 20 | int(minor) for major, minor in numbers}


def transfers(ring, devices):
    """Yields the time, the start and the length of each read and write."""
    offsets, used = tracepoint('block/block_rq_issue')[1], struct.unpack_from('Q', ring, DATA_HEAD_AT)[0]
    if used > RING_BYTES - mmap.PAGESIZE:
        raise OSError('the turn has more I/Os than the trace holds')
    at = mmap.PAGESIZE
    while at < mmap.PAGESIZE + used:
        kind, _, size, when, _ = SAMPLE_HEAD.unpack_from(ring, at)
        if kind != RECORD_SAMPLE:
            raise OSError('the kernel left I/Os out of the trace')
        device, sector, sectors, operation = (
            struct.unpack_from(form, ring, at + SAMPLE_HEAD.size + offsets[field])[0]
            for field, form in (('dev', 'I'), ('sector', 'Q'), ('nr_sector', 'I'), ('rwbs', '2s')))
        if device in devices and sectors and re.match(b'F?[RW]', operation):
            yield when, sector * SECTOR_BYTES, sectors * SECTOR_BYTES
        at += size


def watch_disks(stack):
    """Returns a function that gives the counts. They are the machine's, since kernel threads issue many I/Os."""
    devices, rings = disks(), {}
    for core in range(os.cpu_count()):
        fd = open_event(stack, 'block/block_rq_issue', DISABLED, core=core, sample=SAMPLE_TIME | SAMPLE_RAW)
        rings[fd] = stack.enter_context(mmap.mmap(fd, mmap.PAGESIZE + RING_BYTES))
    for fd in rings:
        fcntl.ioctl(fd, IOC_ENABLE)

    def read():
        for fd in rings:
            fcntl.ioctl(fd, IOC_DISABLE)
        issued = sorted(transfer for ring in rings.values() for transfer in transfers(ring, devices))
        return {'ios': len(issued), 'seeks': count_seeks(transfer[1:] for transfer in issued)}
    return read


@contextlib.contextmanager
def if_countable():
    try:
        yield
    except OSError as error:
        print(f'not counted: {error}', file=sys.stderr)


def counted(pids, load):
    readers, totals = [], {}
    with contextlib.ExitStack() as stack:
        with if_countable():
            readers.append(watch_disks(stack))
        with if_countable():
            readers.append(watch_system_calls(stack, pids))
        sample = timed(pids, load)
        for read in reversed(readers):
            with if_countable():
                totals |= read()
    return sample | dict.fromkeys(COUNTS) | {count: round(total / sample['ops'], 4) for count, total in totals.items()}
