"""Builds an earlier commit, for tests of upgrades."""
import fcntl
import os
import re
import shutil
import subprocess
from pathlib import Path

from testkit.hosts import TOP, check

PREVIOUS_RELEASE = '8b7ba77e'
OWN_VERSION = re.search(r'RINGSTACK_VERSION "(.*)"', Path(TOP, 'base/version.h').read_text())[1]
# As the hello and the cluster's version have it.
OWN_RELEASE = 100 * int(OWN_VERSION.split('.')[0]) + int(OWN_VERSION.split('.')[1])


def build(commit):
    """The path of that version's program; built once, also if several tests ask at the same time."""
    Path(TOP, 'build/older').mkdir(parents=True, exist_ok=True)
    with Path(TOP, 'build/older', commit + '.lock').open('a') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return build_if_missing(commit)


def build_if_missing(commit):
    into = os.path.join(TOP, 'build/older', commit)
    program = into + '/bin/ringstack'
    if not os.path.exists(program):
        shutil.rmtree(into, ignore_errors=True)
        os.makedirs(into)
        subprocess.run('git archive %s | tar -x -C %s' % (commit, into), shell=True, check=True, cwd=TOP)
        shutil.copytree(TOP + '/build/dashboard', into + '/build/dashboard')  # Any will do.
        made = subprocess.run(
            ['make', '-j2', 'all'],
            cwd=into,
            capture_output=True,
            text=True,
            env={k: v for k, v in os.environ.items() if k not in ('B', 'T', 'MAKEFLAGS', 'MFLAGS', 'MAKELEVEL', 'SAN')},
        )
        check(os.path.exists(program), made.stderr[-2000:])
        shutil.rmtree(into + '/build')
    return program
