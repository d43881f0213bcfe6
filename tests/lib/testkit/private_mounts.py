"""For a test that mounts over the machine's files: nobody else sees that."""
import os
import subprocess
import sys

MARK = 'RINGSTACK_TEST_PRIVATE_MOUNTS'


def enter(report, name):
    """Starts the test again in a mount namespace of its own."""
    if os.geteuid() != 0:
        report.skip(name, 'not root')
        report.exit()
    if not os.environ.pop(MARK, None):
        os.execvpe('unshare', ['unshare', '--mount', '--propagation', 'private', sys.argv[0]], {**os.environ, MARK: '1'})


def bind(source, target):
    subprocess.run(['mount', '--no-mtab', '--bind', source, target], check=True)


def unmount(target):
    subprocess.run(['umount', '--no-mtab', target], check=True)
