#!/usr/bin/env tests/python
"""tools/run-tests shows its progress and counts honestly, and a failed case does not fail the next."""
import fcntl
import os
import re
import subprocess
import tempfile
import textwrap
from pathlib import Path

from testkit.cloud import TOP, Report, check, until

PRELUDE = '''#!/usr/bin/env tests/python
import os, signal
from testkit.cloud import Cloud, Nodes, Report, check, until
from testkit.undo import on_failure
report = Report()
'''


def program(folder, name, body):
    path = Path(folder, 'tests', name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(PRELUDE + textwrap.dedent(body) + '\nreport.exit()\n')
    path.chmod(0o755)
    return path


def runner(folder, *args):
    return subprocess.Popen(['tools/run-tests', *args], cwd=TOP, env=os.environ | {'TMPDIR': folder},
                            stdout=subprocess.PIPE, text=True)


def fails(folder, body, summary):
    """The runner's output for one program, which must fail the run."""
    with runner(folder, program(folder, 'cases', body)) as run:
        text = run.stdout.read()
    check(run.returncode == 1 and text.splitlines()[-1] == summary, text)
    return text


def test_progress(folder):
    """a program is shown as soon as it ends, and one that takes long while it runs"""
    slow = program(folder, 'slow', f'''
        with report.test('slow'):
            until('it is released', lambda: os.path.exists('{folder}/go'), 60)''')
    quick = program(folder, 'quick', "with report.test('quick'): pass")
    with runner(folder, '--progress', '0.1', slow, quick) as run:
        lines = []
        for line in run.stdout:
            lines.append(line)
            if re.fullmatch(r'\.\.\.  running: slow  \[1 of 2, \d+:\d\d\]\n', line):
                Path(folder, 'go').touch()
    ended = re.findall(r'^ok +(\w+) +1 passed .* s  \[(\d) of 2, \d+:\d\d\]$', ''.join(lines), re.M)
    check(ended == [('quick', '1'), ('slow', '2')], lines)
    check(run.returncode == 0 and lines[-1] == '2 passed, 0 failed, 0 skipped\n', lines)


def marks(folder, name, after=(), meets=None):
    """A program that must start after those of 'after' have ended, and runs until 'meets' has begun."""
    Path(folder, 'tests').mkdir(exist_ok=True)
    stem = Path(name).stem
    return program(folder, name, f'''
        with report.test('in its turn'):
            check(all(os.path.exists('{folder}/ended-' + other) for other in {after}))
            open('{folder}/began-{stem}', 'w').close()
            until('the other runs', lambda: os.path.exists('{folder}/began-{meets or stem}'), 60)
            open('{folder}/ended-{stem}', 'w').close()''')


def test_cluster_order(folder):
    """ten hosts run alone, small clusters two at a time, and other programs as soon as one of those has ended"""
    programs = [marks(folder, 'plain', ['cluster_test', 'a']), marks(folder, 'cluster/a.py', ['cluster_test'], 'b'),
                marks(folder, 'cluster/b.py', ['cluster_test'], 'plain'), marks(folder, 'cluster/cluster_test.py')]
    with runner(folder, '--jobs', '4', *programs) as run:
        text = run.stdout.read()
    check(text.endswith('4 passed, 0 failed, 0 skipped\n'), text)


def test_web_gate(folder):
    """the gate of the browser tests waits for them, and other programs do not"""
    programs = [marks(folder, 'web/gate.py', ['page_test']), marks(folder, 'web/page_test.py', meets='second'),
                marks(folder, 'first'), marks(folder, 'second')]
    with runner(folder, '--jobs', '4', *programs) as run:
        text = run.stdout.read()
    check(text.endswith('4 passed, 0 failed, 0 skipped\n'), text)


def test_sanitized(folder):
    """a sanitized run waits for its build and gets the sanitized server, and the plain run does not"""
    both = program(folder, 'both', f'''
        with report.test('a'):
            check(os.path.exists('{folder}/built') == (os.environ.get('RINGSTACK') == '{folder}/asan/ringstack'))''')
    lines = []
    with open(folder + '/asan.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with runner(folder, '--progress', '0.1', '--sanitized', folder + '/asan', f'san:{both}', both) as run:
            for line in run.stdout:
                lines.append(line)
                if 'running: the sanitizer build' in line:
                    Path(folder, 'built').touch()
                    lock.close()
    check(re.findall(r'^ok +(\S+)', ''.join(lines), re.M) == ['both', 'san/both'], lines)
    check(Path(folder, 'built').exists() and lines[-1] == '2 passed, 0 failed, 0 skipped\n', lines)


def test_silent_failure(folder):
    """a program that dies after its last case fails the run"""
    text = fails(folder, "with report.test('a'): pass\nos._exit(3)", '1 passed, 1 failed, 0 skipped')
    check('failed: cases: exit status 3' in text, text)


def test_values(folder):
    """a failed check shows the values that it compared, each evaluated once"""
    path = program(folder, 'values_test.py', '''
        numbers = iter(range(40, 50))
        with report.test('a'):
            check((first := next(numbers)) == 40 and
                  next(numbers) in [first], 'text')
        with report.test('b'):
            check(__name__ == '__main__' and next(numbers) == 42 and os.path.exists(__file__))
        with report.test('c'):
            from helper import small
            small(7)''')
    path.with_name('helper.py').write_text('from testkit.cloud import check\ndef small(size):\n    check(size < 5)\n')
    with runner(folder, path) as run:
        text = run.stdout.read()
    check(text.endswith('1 passed, 2 failed, 0 skipped\n'), text)
    for shown in 'AssertionError: text', 'next(numbers) = 41', '[first] = [40]', 'size = 7':
        check(shown in text, text)


def test_needs(folder):
    """cases that build on a failed one are not run, and the others are"""
    text = fails(folder, '''
        with report.test('a'):
            check(False)
        with report.test('b'):
            report.needs('a')
            print('b has run')
        with report.test('c'):
            report.needs('b')
        with report.test('d'):
            pass
        with report.test('e'):
            report.needs('d')''', '2 passed, 1 failed, 0 skipped, 2 not run')
    check('not run: cases: b: it builds on "a"\nnot run: cases: c: it builds on "b"\nfailed: cases: a\n' in text, text)
    check('b has run' not in text, text)


def test_mistakes(folder):
    """a misspelt case or variable is a failure of its own"""
    fails(folder, '''
        with report.test('a'):
            print(misspelt)
        with report.test('b'):
            report.needs('A')''', '0 passed, 2 failed, 0 skipped')


def test_unset_variable(folder):
    """a case that lacks a variable of the failed one is not run"""
    text = fails(folder, '''
        with report.test('a'):
            token = 1 / 0
        with report.test('b'):
            print(token)''', '0 passed, 1 failed, 0 skipped, 1 not run')
    check('b: it uses a variable that is unset after "a"' in text, text)


def test_essential(folder):
    """the failure of an essential case ends the program, which still cleans up"""
    text = fails(folder, '''
        try:
            with report.test('a', essential=True):
                pass
            with report.test('b', essential=True):
                check(False)
            with report.test('c'):
                pass
        finally:
            print('cleaned up')''', '1 passed, 1 failed, 0 skipped, 1 not run')
    check('any later cases: they build on "b"' in text and 'cleaned up' in text, text)


def test_faults(folder):
    """only the faults of a failed case are ended, the last first"""
    fails(folder, '''
        ended = []
        with report.test('a'):
            on_failure(lambda: ended.append('a'))
        with report.test('b'):
            on_failure(lambda: ended.append('first'))
            on_failure(lambda: ended.append('second'))
            check(False)
        with report.test('c'):
            check(ended == ['second', 'first'], ended)''', '2 passed, 1 failed, 0 skipped')


def test_beyond_repair(folder):
    """no case runs after a node could not be started again"""
    text = fails(folder, '''
        with Cloud('--no-compute') as cloud:
            with report.test('a'):
                cloud.process.kill()
                cloud.process.args.append('--no-such-option')
                check(False)
            with report.test('b'):
                pass''', '0 passed, 1 failed, 0 skipped, 1 not run')
    check('what "a" left could not be put right' in text and 'no-such-option' in text, text)


def test_nodes(folder):
    """nodes that a failed case killed or paused serve the next"""
    fails(folder, '''
        with Nodes() as nodes:
            proxy, paused, killed, down = nodes.processes.values()
            down.kill()
            with report.test('a'):
                proxy.kill()
                killed.kill()
                paused.process.send_signal(signal.SIGSTOP)
                check(False)
            with report.test('they serve'):
                client = nodes.client()
                until('a write', lambda: client.call('PUT', '/c')[0] in (201, 202), 60)
            with report.test('what was down before stays down'):
                check(not down.running())
            with report.test('a case that expects a node to be down can start it'):
                revived = killed.process
                killed.start()
                check(revived.poll() is not None and killed.running())''', '3 passed, 1 failed, 0 skipped')


def test_hidden_failures(folder):
    """a check fails the run also in a thread, and so does one of a generator"""
    fails(folder, '''
        import threading
        with report.test('a'):
            thread = threading.Thread(target=lambda: check(1 == 5))
            thread.start()
            thread.join()
        with report.test('b'):
            check(n == 9 for n in [1])''', '1 passed, 2 failed, 0 skipped')


def test_cannot_start(folder):
    """a program that cannot start fails, and the others run"""
    good, bad = program(folder, 'good', "print('ok')"), program(folder, 'bad', '')
    bad.chmod(0o644)
    with runner(folder, bad, good) as run:
        text = run.stdout.read()
    check('bad: cannot start' in text and text.splitlines()[-1] == '1 passed, 1 failed, 0 skipped', text)


def test_interrupt(folder):
    """a run that is told to end ends its programs"""
    started = Path(folder, 'pid')
    waiting = program(folder, 'waiting', f'''
        open('{started}', 'w').write(str(os.getpid()))
        signal.pause()''')
    with runner(folder, waiting) as run:
        pid = until('it has started', lambda: started.exists() and started.read_text(), 60)
        run.terminate()
        run.wait(60)
    check(run.returncode == 143 and not os.path.exists('/proc/' + pid))


def test_no_leftover(folder):
    """a node that was started again ends with the program"""
    text = fails(folder, '''
        cloud = Cloud('--no-compute').start()
        with report.test('a'):
            cloud.process.kill()
            check(False)
        print('running', cloud.process.running(), cloud.process.process.pid)''', '0 passed, 1 failed, 0 skipped')
    check(not os.path.exists('/proc/' + re.search(r'running True (\d+)', text)[1]), text)


def main():
    report = Report()
    for test in [test for name, test in globals().items() if name.startswith('test_')]:
        with report.test('runner: ' + test.__doc__), tempfile.TemporaryDirectory(prefix='ringstack-test-') as folder:
            test(folder)
    report.exit()


main()
