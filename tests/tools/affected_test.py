#!/usr/bin/env tests/python
"""tools/affected picks the tests of a change by what tools/run-tests has recorded, and says what it left out."""
import re
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import TOP, Report, check

ROW, RING, S3 = 'build/tests/storage/row/a_test', 'build/tests/ring/b_test', 'build/tests/proxy/s3/c_test'
CRASH, KMS = 'tests/api/storage/crash_test.py', 'tests/api/kms/kms_test.py'
VOTE = 'build/tests/cluster/members/d_test'
PROGRAMS = ROW, RING, S3, CRASH, KMS
report = Report()


class Tree:
    """A repository in which a test program is a shell script."""

    def __init__(self, folder):
        self.folder = folder
        self.write('.gitignore', 'build\n')
        self.write('storage/row/row.c', '')
        self.write('tests/ring/b_test.c', 'open("tests/compat/sample")')
        for program in PROGRAMS:
            self.program(program, 'echo ok')
        for words in 'init -b main', 'add .', '-c user.name=a -c user.email=a@localhost commit -m a', 'switch -c work':
            self.run('git', *words.split())

    def write(self, name, text):
        path = Path(self.folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def program(self, name, script):
        self.write(name, '#!/bin/sh\n' + script).chmod(0o755)

    def run(self, *command, status=0):
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True)
        check(done.returncode == status, done)
        return done

    def test(self, *programs, status=0):
        """The programs' names in the order in which they ran."""
        done = self.run(TOP + '/tools/run-tests', '--jobs', '1', '--log', 'build/logs', *programs, status=status)
        return re.findall(r'^(?:ok|FAIL) +(\S+)', done.stdout, re.M)

    def picked(self, *options):
        done = self.run(TOP + '/tools/affected', '--log', 'build/logs', *options, *PROGRAMS)
        self.said = done.stderr
        return set(done.stdout.split())


with tempfile.TemporaryDirectory(prefix='ringstack-test-') as top:
    tree = Tree(top)
    with report.test('affected: the unit tests that have never passed, and then none'):
        check(tree.picked() == {ROW, RING, S3})
        check('api/kms (1), api/storage (1)' in tree.said)
        tree.test(*PROGRAMS)
        check(tree.picked() == set())
    with report.test('affected: a unit test whose input has changed'):
        tree.write('tests/compat/sample', 'new')
        check(tree.picked() == {RING})
        tree.test(RING)
    with report.test('affected: the tests of a changed folder run even without time, and the others are named'):
        tree.write('storage/row/row.c', 'changed')
        tree.write('bin/ringstack', 'changed')
        tree.program(ROW, 'echo not ok')
        tree.program(S3, 'sleep 0.5; echo ok')
        check(tree.picked() == {ROW, S3, CRASH})
        check(tree.picked('--seconds', '-1') == {ROW, CRASH})
        check(re.search(r'over the time.*: proxy/s3 \(1\)', tree.said), tree.said)
        check(tree.run(TOP + '/tools/affected').stdout.split() ==
              ['bin/ringstack', 'storage/row/row.c', 'tests/compat/sample'])
    with report.test('affected: a unit test that the table names for a file runs even without time'):
        tree.write('cluster/public_vote.c', '')
        tree.program(VOTE, 'echo ok')
        check(VOTE in tree.run(TOP + '/tools/affected', '--seconds', '-1', VOTE).stdout)
    with report.test('affected: a test that failed runs again'):
        tree.test(ROW, S3, CRASH, status=1)
        check(tree.picked() == {ROW})
    with report.test('affected: the slowest program starts first'):
        check(tree.test(RING, S3) == ['proxy/s3/c_test', 'ring/b_test'])
    with report.test('affected: an unknown base is refused'):
        check('no merge base with nowhere' in tree.run(TOP + '/tools/affected', '--from', 'nowhere', status=1).stderr)

with report.test('affected: the tables name files and tests that exist'):
    for line in Path(TOP, 'tests/affected.txt').read_text().splitlines():
        if not line.startswith('#'):
            source, *prefixes = line.split()
            check(any(Path(TOP).glob(source + '*')), source)
            for prefix in prefixes:
                check(any(Path(TOP).glob(f'tests/{prefix}*')), prefix)
    for line in Path(TOP, 'tests/slowest.txt').read_text().splitlines():
        check(line[0] == '#' or any(Path(TOP).glob('tests/' + line.split()[0].removeprefix('san/') + '*')), line)
with report.test('affected: some change picks each Python test of make test'):
    rows = [line.split() for line in Path(TOP, 'tests/affected.txt').read_text().splitlines() if line[0] != '#']
    prefixes = tuple(prefix for row in rows for prefix in row[1:])
    scripts = [line for line in Path(TOP, 'tests/main.txt').read_text().splitlines() if line[0] != '#']
    check([script for script in scripts if not script.startswith(prefixes)] == [])
report.exit()
