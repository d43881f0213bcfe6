"""Runs Debian's Python clients in a fork of this process: importing one anew takes most of a command's time."""
import functools
import gc
import importlib
import importlib.metadata
import os
import signal
import subprocess
import sys
import tempfile
import traceback

from testkit.cloud import check

TIMEOUT_S = 120
SHELLS = {'openstack': 'openstackclient.shell', 'cinder': 'cinderclient.shell', 'swift': 'swiftclient.shell'}
# What the shells import only once they run.
LATE_IMPORTS = {'openstack': 'keystoneclient.v3.client', 'cinder': 'cinderclient.v3.shell'}


def load_openstack_commands():
    """Each command would import all others, and read the file list of every installed package for its help."""
    for distribution in importlib.metadata.distributions():
        for entry in distribution.entry_points:
            if entry.group.startswith(('openstack.', 'cliff.formatter.')):
                importlib.import_module(entry.module)
    importlib.import_module('cliff.command')._get_distributions_by_modules()


@functools.cache
def shell_of(program):
    shell = importlib.import_module(SHELLS[program])
    if program in LATE_IMPORTS:
        importlib.import_module(LATE_IMPORTS[program])
    if program == 'openstack':
        load_openstack_commands()
        # The SDK has chosen these by this process's HOME, and the developer's passwords must stay out of a test.
        importlib.import_module('openstack.config.loader').SECURE_FILES.clear()
    return shell


def become(shell, command, env, cwd, timeout, stdout, stderr):
    status = 1
    try:
        gc.freeze()   # A collection would copy every page of the parent.
        os.environ.clear()
        os.environ.update(env)
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(stdout.fileno(), 1)
        os.dup2(stderr.fileno(), 2)
        os.chdir(cwd)
        signal.alarm(timeout)
        sys.argv[:] = command   # In place, since swift has imported the list.
        status = shell.main()
    except SystemExit as stop:
        status = stop.code
    except BaseException:
        traceback.print_exc()
    finally:
        if not isinstance(status or 0, int):
            print(status, file=sys.stderr)
            status = 1
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(status or 0)


def run(command, env, text=False, cwd='.', timeout=TIMEOUT_S):
    """Like subprocess.run(command, capture_output=True, ...), which runs the programs that SHELLS does not list."""
    if command[0] not in SHELLS:
        return subprocess.run(command, env=env, text=text, cwd=cwd, timeout=timeout, capture_output=True)
    shell = shell_of(command[0])
    sys.stdout.flush()
    with tempfile.TemporaryFile('w+' if text else 'w+b') as stdout, tempfile.TemporaryFile(stdout.mode) as stderr:
        pid = os.fork()
        if pid == 0:
            become(shell, command, env, cwd, timeout, stdout, stderr)
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        if status == -signal.SIGALRM:
            raise subprocess.TimeoutExpired(command, timeout)
        stdout.seek(0)
        stderr.seek(0)
        return subprocess.CompletedProcess(command, status, stdout.read(), stderr.read())


def openstack(args, env, **options):
    return run(['openstack', *args], env, **options)


def read_env(path):
    """The variables that a shell has after it has read this file."""
    out = subprocess.run(['sh', '-c', '. "$1"; env -0', 'sh', path], stdout=subprocess.PIPE, check=True, env={}).stdout
    return dict(e.split('=', 1) for e in out.decode().split('\0') if '=' in e)


def as_demo(cloud, env):
    """A function that runs a command with 'env' and demo's credentials, demands success, and gives the output."""
    env = env | read_env(cloud.data + '/openrc-demo')

    def run_checked(*command):
        done = run(command, env, text=True)
        check(done.returncode == 0, done)
        return done.stdout
    return run_checked
