#!/usr/bin/env tests/python
"""tools/test-release, with the real runner, in a repository of fake drills."""
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import TOP, Report, check

MAKEFILE = """list-long: ; @echo tests/long/*_test.py
test-long: ; @echo $(T) >>build/ran; tools/run-tests $(T)
conformance-swift: ; @echo '9 requests, seeds 1 to 2, 0 undocumented differences'
conformance-tempest build/guest/guest.qcow2: ; @true
"""
DRILLS = {'good': '[ -z "$CASES" ] && echo ok a', 'bad': '[ -e build/mended ] && echo ok a || echo not ok broken',
          'partly': 'echo ok a; echo "ok b # SKIP no pebble"', 'absent': 'echo "ok a # SKIP no MinIO"',
          'silent': 'true'}
report = Report()


def script(path, text):
    Path(path).write_text(f'#!/bin/sh\n{text}\n')
    Path(path).chmod(0o755)


def commit():
    for args in ['init'], ['add', '.'], ['-c', 'user.name=t', '-c', 'user.email=t@example.com', 'commit', '-m', 'x']:
        subprocess.run(['git', *args], check=True, capture_output=True)


def release(*args, status=1):
    Path('build/ran').write_text('')
    # A shell's background job inherits an ignored SIGINT, unlike a command in a terminal.
    done = subprocess.run(['env', '--default-signal=INT', 'tools/test-release', *args], capture_output=True,
                          text=True, env={'PATH': os.environ['PATH'], 'CI': '1', 'CASES': 'one'})
    check(done.returncode == status, done)
    return done.stdout + done.stderr


def rows(text):
    return dict(re.findall(r'^\w+/(\S+) +(passed|failed|skipped|not run) ', text, re.M))


def ran():
    return re.findall(r'(\w+)_test', Path('build/ran').read_text())


with report.test("the project's Makefile lists every drill"):
    listed = subprocess.check_output(['make', '-s', 'list-long'], cwd=TOP, text=True, env={'PATH': os.environ['PATH']})
    check({Path(TOP, path) for path in listed.split()} >= set(Path(TOP, 'tests/long').rglob('*_test.py')))
with tempfile.TemporaryDirectory() as top:
    os.chdir(top)
    for folder in 'tools', 'tests/long', 'build':
        os.makedirs(folder)
    for path in 'tools/test-release', 'tools/run-tests', 'tools/run_records.py', 'tests/slowest.txt':
        shutil.copy(Path(TOP, path), path)
    Path('Makefile').write_text(MAKEFILE)
    Path('.gitignore').write_text('build\n__pycache__\n')
    script('tools/install-deps', '[ $1 != acme ]')
    for name, text in DRILLS.items():
        script(f'tests/long/{name}_test.py', text)
    commit()
    with report.test('only what ran whole has passed, and the other rows say why'):
        text = release()
        expected = {'good': 'passed', 'bad': 'failed', 'partly': 'skipped', 'absent': 'skipped', 'silent': 'failed',
                    'swift': 'passed', 's3': 'not run', 'tempest-image': 'failed'}
        check(rows(text).items() >= expected.items(), text)
        check(all(why in text for why in ('no pebble', 'no MinIO', 'broken', 'S3TESTS', 'cannot install acme')), text)
        release('partly', '--table')
    with report.test('a second run repeats only what has not passed, and shows the earlier failure'):
        Path('build/mended').touch()
        check('failed before' in release('good', 'bad', status=0))
        check(ran() == ['bad'])
    with report.test('shards have every row once, and an empty selection is refused'):
        shards = [name for number in (1, 2) for name in rows(release('--table', f'--shard={number}/2'))]
        check(sorted(shards) == sorted(rows(text)))
        release('nothing', status=2)
        release('--shard=0/2', status=2)
    with report.test('results belong to a commit'):
        script('tests/long/edits_test.py', 'touch edited; echo ok a')
        check('edits_test.py' in release('good'))
        commit()
        check('edited' in release('edits'))
        os.unlink('edited')
        check(set(rows(release('--table')).values()) == {'not run'})
    with report.test('a row that was interrupted waits for the others'):
        script('tests/long/a_hang_test.py', '[ -e build/hung ] || { touch build/hung; kill -INT $(cat build/pid); }')
        script('tools/install-deps', 'echo $PPID >build/pid')
        commit()
        check(rows(release('a_hang', 'good')) == {'a_hang': 'not run', 'good': 'not run'})
        release('a_hang', 'good')
        check(ran() == ['good', 'a_hang'])
report.exit()
