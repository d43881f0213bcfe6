"""Small file systems for tests that fill or freeze a drive. They exist only in the test's own mount namespace."""
import contextlib
import os
import re
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from testkit.cloud import PROGRAM, TOP, check, payload

MIB = 1 << 20
MKFS_OPTIONS = {'ext4': ('-m', '0', '-b', '4096'), 'btrfs': ('--metadata', 'single')}


def private_mounts():
    """Runs the calling script again in a mount namespace of its own."""
    if os.environ.get('PRIVATE_MOUNTS') != str(os.getpid()):
        os.environ['PRIVATE_MOUNTS'] = str(os.getpid())
        os.execvp('unshare', ['unshare', '--mount', '--propagation', 'private', TOP + '/tests/python'] + sys.argv)


def run(*args):
    done = subprocess.run(args, capture_output=True, text=True, timeout=120)
    check(done.returncode == 0, '%s: %s%s' % (' '.join(args), done.stdout, done.stderr))
    return done.stdout


@contextlib.contextmanager
def mounted(paths, mib, kind='tmpfs'):
    with contextlib.ExitStack() as stack:
        for path in paths:
            os.makedirs(path)
            if kind == 'tmpfs':
                run('mount', '-t', 'tmpfs', '-o', 'size=%dm' % mib, 'drive', path)
            else:
                with open(path + '.img', 'wb') as image:
                    image.truncate(mib * MIB)
                run('mkfs.' + kind, '-q', *MKFS_OPTIONS[kind], path + '.img')
                run('mount', '-o', 'loop', path + '.img', path)
            stack.callback(subprocess.run, ['umount', '--lazy', path])
        yield paths


@contextlib.contextmanager
def on_small_drives(cloud, paths, mib, kind='tmpfs'):
    """Starts a Cloud or Nodes; its processes end before the drives are unmounted."""
    processes = list(cloud.processes.values()) if hasattr(cloud, 'processes') else [cloud.process]
    try:
        with mounted(paths, mib, kind):
            try:
                yield cloud.start()
            except Exception:
                print('# ' + '\n# '.join([line for line in cloud.log().split('\n') if 'status=' not in line][-30:]))
                raise
            finally:
                for process in processes:
                    process.stop()
    finally:
        cloud.__exit__()


def dev_drives(cloud, count=6):
    return [os.path.join(cloud.data, 'drive%d' % n) for n in range(1, count + 1)]


def node_drives(nodes):
    return [os.path.join(nodes.dir, 'drive%d' % n) for n in range(1, 7)]


def free_bytes(path):
    stat = os.statvfs(path)
    return stat.f_bavail * stat.f_frsize


def fill(path):
    """Takes every free byte, as another program would."""
    with open(os.path.join(path, 'filler'), 'ab', buffering=0) as filler:
        for size in (MIB, 4096):
            with contextlib.suppress(OSError):
                while filler.write(bytes(size)):
                    pass


def data_file_bytes(path):
    directory = os.path.join(path, 'volumes')
    return sum(os.stat(os.path.join(directory, name)).st_blocks * 512 for name in os.listdir(directory))


def metrics(base):
    with urllib.request.urlopen('http://127.0.0.1:%d/metrics' % (base + 12), timeout=60) as answer:
        return answer.read().decode()


def drives_up(base):
    return {int(n) for n in re.findall(r'^ringstack_device_up\{device="(\d+)".*\} 1$', metrics(base), re.M)}


def command(cloud, *args):
    return run(PROGRAM, *args, '--data', cloud.data)


def container(cloud, name, policy):
    check(cloud.client().call('PUT', '/' + name, headers={'X-Storage-Policy': policy})[0] == 201, 'container ' + name)


def each(cloud, function, names, threads=4):
    """function(client, name) for each name, on several connections; the results in order."""
    def work(part):
        client = cloud.client()
        return [(name, function(client, name)) for name in part]
    with ThreadPoolExecutor(threads) as pool:
        results = dict(pair for part in pool.map(work, [names[i::threads] for i in range(threads)]) for pair in part)
    return [results[name] for name in names]


def put(cloud, names, size):
    """The status of each; 0 if the server closed the connection before it had the whole body."""
    def one(client, name):
        try:
            return client.call('PUT', name, payload(name, size))[0]
        except (BrokenPipeError, ConnectionResetError):
            return 0
    return each(cloud, one, names)


def verify(cloud, names, size):
    same = each(cloud, lambda client, name: client.call('GET', name)[2] == payload(name, size), names)
    check(all(same), '%d of %d objects cannot be read' % (same.count(False), len(names)))
