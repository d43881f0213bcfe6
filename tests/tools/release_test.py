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
long-programs: ; @echo >>build/built; [ ! -e build/broken ]
test-long: ; @echo $(T) >>build/ran; tools/run-tests $(T)
conformance-swift: ; @echo '9 requests, seeds 1 to 2, 0 undocumented differences'
conformance-tempest: ; @true
"""
ROWS = """* 60 0.5
long/pool_alone 6000 2
long/pool_long 1800 0.5
long/pool_first 600 0.5
long/pool_second 300 0.5
long/turn_hang 60 2
long/turn_other 60 2
"""
DRILLS = {'good': '[ -z "$CASES" ] && echo ok a', 'bad': '[ -e build/mended ] && echo ok a || echo not ok broken',
          'partly': 'echo ok a; echo "ok b # SKIP no pebble"', 'absent': 'echo "ok a # SKIP no MinIO"',
          'silent': 'true'}
report = Report()
CORE = str(min(os.sched_getaffinity(0)))   # On one core, a row's cores are its share of the machine.


def script(path, text):
    Path(path).write_text(f'#!/bin/sh\n{text}\n')
    Path(path).chmod(0o755)


def commit():
    for args in ['init'], ['add', '.'], ['-c', 'user.name=t', '-c', 'user.email=t@example.com', 'commit', '-m', 'x']:
        subprocess.run(['git', *args], check=True, capture_output=True)


def release(*args, status=1):
    Path('build/ran').write_text('')
    # A shell's background job inherits an ignored SIGINT, unlike a command in a terminal.
    done = subprocess.run(['taskset', '-c', CORE, 'env', '--default-signal=INT', 'tools/test-release', *args],
                          capture_output=True, text=True, env={'PATH': os.environ['PATH'], 'CI': '1', 'CASES': 'one'})
    check(done.returncode == status, done)
    return done.stdout + done.stderr


def rows(text):
    return dict(re.findall(r'^\w+/(\S+) +(passed|failed|skipped|not run) ', text, re.M))


def ran():
    return re.findall(r'(\w+)_test', Path('build/ran').read_text())


def drill(name, after='', meets=''):
    """A drill that fails unless those of 'after' have ended, and that runs until those of 'meets' have begun."""
    script(f'tests/long/{name}_test.py', f'''for other in {after}; do [ -e build/ended-$other ] || exit 1; done
        touch build/began-{name}
        for other in {meets}; do timeout 60 sh -c "until [ -e build/began-$other ]; do sleep 0.1; done" || exit 1; done
        touch build/ended-{name}; echo ok a''')


with report.test("the project's Makefile lists every drill, and its table of rows only those"):
    listed = subprocess.check_output(['make', '-s', 'list-long'], cwd=TOP, text=True, env={'PATH': os.environ['PATH']})
    check({Path(TOP, path) for path in listed.split()} >= set(Path(TOP, 'tests/long').rglob('*_test.py')))
    named = re.findall(r'^long/\S+', Path(TOP, 'tests/long/rows.txt').read_text(), re.M)
    check([name for name in named if f'tests/{name}_test.py' not in listed.split()] == [])
with tempfile.TemporaryDirectory() as top:
    os.chdir(top)
    for folder in 'tools', 'tests/long', 'build':
        os.makedirs(folder)
    for path in 'tools/test-release', 'tools/run-tests', 'tools/run_records.py', 'tools/pool.py', 'tests/slowest.txt':
        shutil.copy(Path(TOP, path), path)
    Path('Makefile').write_text(MAKEFILE)
    Path('tests/long/rows.txt').write_text(ROWS)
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
        check(Path('build/built').read_text() == '\n')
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
    with report.test('a row that runs alone and was interrupted waits for the others'):
        script('tests/long/turn_hang_test.py',
               '[ -e build/hung ] || { touch build/hung; kill -INT $(cat build/pid); exec sleep 600; }')
        drill('turn_other')
        script('tools/install-deps', 'echo $PPID >build/pid')
        commit()
        check(rows(release('turn_')) == {'turn_hang': 'not run', 'turn_other': 'not run'})
        release('turn_')
        check(ran() == ['turn_other', 'turn_hang'])
    with report.test('rows share the machine, the largest first, and a row that measures has it alone'):
        drill('pool_long', meets='pool_first pool_second')
        drill('pool_first', meets='pool_long')
        drill('pool_second', after='pool_first')
        drill('pool_alone', after='pool_long pool_second')
        commit()
        check('4 rows remain: about 130 minutes after the build; 0 times are' in release('pool_', '--table'))
        release('pool_', status=0)
    with report.test('the next commit expects the times of that run'):
        script('tests/long/busy_test.py', """python3 -c 'import time
while time.process_time() < 1: pass'; echo ok a""")
        commit()
        check(re.search(r'4 rows remain: about \d minutes after the build; 4 times are', release('pool_', '--table')))
        check(re.search(r'busy +passed +\d+ +[1-9] ', release('busy', status=0)))
    with report.test('no row runs after a failed build'):
        Path('build/broken').touch()
        check('the build has failed' in release('good') and ran() == [])
report.exit()
