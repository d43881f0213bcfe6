"""Process 1 of a guest of kernel_guest.py. It answers calls of its functions, one JSON line each."""
import ctypes
import errno
import fcntl
import glob
import itertools
import json
import os
import subprocess
import threading
import time
import traceback

STEP_S = 0.5  # An emulated guest must not spin.
BLOCK = 4096
workers, held, stopping, resting = {}, [], threading.Event(), threading.Event()


def sh(script):
    done = subprocess.run(['sh', '-ec', script], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f'{script}: {done.stdout}{done.stderr}')
    return done.stdout


def mount(address, version, path):
    """With the kernel's default options."""
    os.makedirs(path, exist_ok=True)
    words = f'{address}:/', path, 'nfs4', 0, f'vers={version},addr={address}'
    if ctypes.CDLL(None, use_errno=True).mount(*(word and word.encode() for word in words)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def record(number):
    return (b'%15d\n' % number) * (BLOCK // 16)


def try_lock(file):
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


# --- Kinds of work. Each yields after a step, with what the server has acknowledged. ---

def append(path):
    """Under one lock. Linux fails a write with EIO once that lock is lost."""
    file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL)
    try:
        fcntl.lockf(file, fcntl.LOCK_EX)
        for number in itertools.count():
            os.write(file, record(number))
            os.fsync(file)
            yield number
    finally:
        os.close(file)


def create(directory):
    os.mkdir(directory)
    for number in itertools.count():
        with open(f'{directory}/{number}', 'wb', 0) as file:
            file.write(record(number))
            os.fsync(file.fileno())
        yield number


def count(path):
    """Two holders of the lock would draw the same number."""
    while True:
        with open(os.open(path, os.O_RDWR | os.O_CREAT), 'r+b', 0) as file:
            while not try_lock(file):
                time.sleep(STEP_S / 5)
            number = int(file.read() or 0)
            os.pwrite(file.fileno(), record(number + 1)[:16], 0)
            os.fsync(file.fileno())
        yield number


def covet(path):
    """Another client holds this lock all the time."""
    with open(path, 'r+b', 0) as file:
        while not try_lock(file):
            yield None
    raise RuntimeError('the lock is held twice')


def work(steps, state):
    try:
        for value in steps:
            state['done'].append(value)
            state['pause'], state['at'] = max(state['pause'], time.monotonic() - state['at']), time.monotonic()
            if resting.is_set():
                state['rests'] = True
                while resting.is_set():
                    time.sleep(STEP_S)
                state['rests'], state['at'] = False, time.monotonic()
            if stopping.wait(STEP_S):
                return steps.close()
    except Exception:
        state['error'] = traceback.format_exc()


def start(kind, path):
    state = {'done': [], 'pause': 0, 'at': time.monotonic(), 'error': '', 'rests': False}
    workers[kind] = threading.Thread(target=work, args=(globals()[kind](path), state)), state
    workers[kind][0].start()


def progress():
    """Of each kind: its steps, its error, and its longest pause since the last call."""
    if resting.is_set():
        return {}
    found = {kind: (len(state['done']), state['error'], state['pause']) for kind, (_, state) in workers.items()}
    for _, state in workers.values():
        state['pause'] = 0
    return found


def rest():
    resting.set()
    while not all(state['rests'] or state['error'] for _, state in workers.values()):
        time.sleep(STEP_S)


def resume():
    resting.clear()


def finish():
    stopping.set()
    resume()
    for thread, _ in workers.values():
        thread.join()
    return {kind: state for kind, (_, state) in workers.items()}


def wrong_records(log, appended, directory, created):
    with open(log, 'rb') as file:
        wrong = [f'{log}:{number}' for number in appended if file.read(BLOCK) != record(number)]
    for number in created:
        with open(f'{directory}/{number}', 'rb') as file:
            wrong += [file.name] * (file.read() != record(number))
    return wrong


def hold(path):
    held.append(os.open(path, os.O_RDWR))
    fcntl.lockf(held[-1], fcntl.LOCK_EX)


def write_held():
    """Fails if the lock was lost. It needs no new space."""
    for file in held:
        os.pwrite(file, record(0), 0)
        os.fsync(file)


def fill(path):
    """Takes all space, in ever smaller pieces, until not even a directory fits."""
    def until_full(step):
        try:
            for number in itertools.count():
                step(number)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise

    with open(path, 'wb', 0) as file:
        for size in (64 << 20, 1 << 20, BLOCK):
            until_full(lambda _: os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size))
    until_full(lambda number: os.mkdir(f'{path}.{number}'))


def main():
    os.environ['PATH'] = '/usr/sbin:/usr/bin'
    if os.fork():
        while True:  # Daemons become its children.
            os.wait()
    while not (ports := glob.glob('/dev/vport*')):
        time.sleep(0.1)
    port = os.open(ports[0], os.O_RDWR)
    with open(port, closefd=False) as calls, open(port, 'w', 1) as answers:
        answers.write('{"value": null}\n')
        for line in calls:
            name, *arguments = json.loads(line)
            try:
                answer = {'value': globals()[name](*arguments)}
            except Exception:
                answer = {'error': traceback.format_exc()}
            answers.write(json.dumps(answer) + '\n')


if __name__ == '__main__':
    main()
