"""The processes that run a host's guests, and the phases of a live migration."""
import contextlib
import glob
import os
import signal
import time

from testkit.cloud import check
from testkit.server_lab import SLOW_S

PHASES = ['prepare', 'perform3', 'perform3_done', 'finish3', 'confirm3']   # Of libvirt's migration protocol, version 3.
PHASE_TRIES_MAX = 10


def client_of(node):
    """The children of that process in which libvirt's client library runs."""
    found = []
    for path in glob.glob('/proc/[0-9]*/stat'):
        with contextlib.suppress(OSError), open(path) as stat:   # It may have just ended.
            pid, name, _, parent, *_ = stat.read().split()
            if name == '(libvirt-client)' and parent == str(node):
                found.append(int(pid))
    return found


def libvirt_states(server):
    """What the daemons have noted of the guest, by file."""
    found = {}
    for path in glob.glob('/run/rs-*/qemu/*.xml'):
        with contextlib.suppress(OSError), open(path) as f:
            found[path] = f.read()
    return {path: text for path, text in found.items() if server in text}


def phase_of(states):
    """The furthest that a daemon is in."""
    return next((p for p in reversed(PHASES) if any("phase='%s'" % p in text for text in states.values())), None)


def freeze_in_phase(lab, server, pid, phase, host=None):
    """Starts a migration, and stops the process in that phase. Some last for milliseconds. False: it was missed."""
    (source,), end = libvirt_states(server), time.monotonic() + SLOW_S
    lab.api.ok(202, 'POST', f'/servers/{server}/action', {'os-migrateLive': {'host': host, 'block_migration': 'auto'}},
               version='2.30')
    while source in (states := libvirt_states(server)):
        if phase_of(states) == phase:
            os.kill(pid, signal.SIGSTOP)
            if phase_of(libvirt_states(server)) == phase:
                return True
            os.kill(pid, signal.SIGCONT)
        check(time.monotonic() < end, 'it does not move')
        time.sleep(0.001)
    return False
