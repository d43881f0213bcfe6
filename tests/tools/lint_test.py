#!/usr/bin/env tests/python
"""Each check of `make lint` fails on an error planted in a new file."""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import Report, check

TOP = Path(__file__).resolve().parents[2]

# Checker, file name, contents, and what the checker must say.
PLANTED = [
    ('clang-format', 'a.c', 'int  a ;\n', 'clang-format-violations'),
    ('clang-tidy', 'b.c', 'int b(void)\n{\n    int *p = 0;\n    return *p;\n}\n', 'NullDereference'),
    ('shellcheck', 'c.sh', '#!/bin/sh\nrm $1\n', 'SC2086'),
    ('flake8', 'd.py', 'import os\n', 'F401'),
    ('mypy', 'e.py', "count: int = ''\n", '[assignment]'),
    ('eslint', 'f.ts', 'const unused = 1;\n', 'no-unused-vars'),
    ('eslint on any', 'g.ts', 'export let value: any\n', 'no-explicit-any'),
    ('eslint on an untyped call', 'h.ts', "export { get } from '../base/api'\n", 'Use api/client'),
    ('eslint on an untyped body', 'i.ts', "export const body = await (await fetch('')).json()\n", 'json() gives'),
    ('eslint on untyped JSON', 'j.ts', "export const value = JSON.parse('1')\n", 'JSON.parse() gives'),
]
# A file, its contents, and what tools/tidy must say of it.
UNTIDY = [
    ('tests/long/s3/a.py', 'import sys\nsys.path.insert(0, "..")\n', 'uses sys.path'),
    ('tests/long/s3/b.py', 'from sys import path\n', 'uses sys.path'),
    ('tests/long/s3/c.py', 'import other_test\n', 'imports a test'),
    ('tests/long/s3/d', '#!/usr/bin/env tests/python\nfrom other_test import Api\n', 'imports a test'),
    ('tests/long/s3/e_test.py', '#!/usr/bin/python3\n', 'the first line'),
    ('tests/api/f_test.py', '#!/usr/bin/env tests/python\n', "its service's folder"),
]


def run(*command, cwd=TOP):
    return subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def test_linters(report, folder):
    for _, name, text, _ in PLANTED:
        Path(folder, name).write_text(text)
    result = run('tools/lint', *(os.path.relpath(Path(folder, row[1]), TOP) for row in PLANTED))
    for checker, _, _, finding in PLANTED:
        with report.test(f'lint: {checker} fails the run'):
            check(result.returncode == 1 and finding in result.stdout, result.stdout)


def test_cache(report, folder):
    with report.test('lint: a file that has passed is checked again when its header changes'):
        header, source = Path(folder, 'k.h'), Path(folder, 'k.c')
        source.write_text('#include "k.h"\n\nint k(void)\n{\n    int *p = TARGET;\n    return *p;\n}\n')
        command = 'env', f'XDG_CACHE_HOME={folder}', 'tools/lint', os.path.relpath(source, TOP)
        header.write_text('extern int target;\n#define TARGET (&target)\n')
        result = run(*command)
        check(result.returncode == 0 and len(list(Path(folder, 'ringstack/lint').iterdir())) == 1, result.stdout)
        header.write_text('#define TARGET 0\n')
        for _ in range(2):
            result = run(*command)
            check(result.returncode == 1 and 'NullDereference' in result.stdout, result.stdout)


def test_history(report, folder):
    """In a repository of its own, with a record that wrongly vouches for k.c, so that a skip shows as a pass."""
    top = Path(folder, 'repository')
    for name in 'tools/lint', 'tools/tidy_cache.py', 'tools/tidy_history.py', '.clang-tidy', '.clang-format':
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / name, top / name)
    files = {'Makefile': 'print-cflags:\n\t@echo -I.\n', '.gitignore': '__pycache__\n', 'k.h': '#define TARGET 0\n',
             'k.c': '#include "k.h"\n\nint k(void)\n{\n    int *p = TARGET;\n    return *p;\n}\n'}
    for name, text in files.items():
        (top / name).write_text(text)

    def lint(*args):
        return run('env', f'XDG_CACHE_HOME={folder}', 'tools/lint', *args, cwd=top)

    def commit(exempt):
        (top / 'tools/lint-exempt.txt').write_text('\n'.join(['tools/lint', 'tools/tidy_cache.py',
                                                              'tools/tidy_history.py', *exempt]))
        for command in ['init'], ['add', '.'], ['-c', 'user.name=test', '-c', 'user.email=', 'commit', '-m', 'test']:
            check(run('git', *command, cwd=top).returncode == 0)
        return run('git', 'rev-parse', 'HEAD', cwd=top).stdout.strip()

    record = top / 'tools/lint-passed.txt'
    with report.test('lint: only a commit that passes is recorded, and not for the files that were exempt'):
        faulty = commit([])
        check(lint('--record').returncode == 1 and not record.exists())
        passing = commit(['k.c'])
        check(lint('--record').returncode == 0 and passing in record.read_text())
        (top / 'tools/lint-exempt.txt').write_text('')
        check('NullDereference' in lint('k.c').stdout)
        check(lint('--record').returncode == 2)
    with report.test('lint: a file is skipped only while all that it reads is as at the recorded commit'):
        record.write_text(record.read_text().replace(passing, faulty))
        check(lint('k.c').returncode == 0)
        for name, old, new in (('k.h', '\n', '\n\n'), ('k.c', 'int k', 'long k'), ('.clang-tidy', '# ', '#  '),
                               ('Makefile', '-I.', '-I. -DX'), (record, faulty, '0' * 40), (record, 'version', 'v')):
            text = (top / name).read_text()
            (top / name).write_text(text.replace(old, new))
            check('NullDereference' in lint('k.c').stdout, name)
            (top / name).write_text(text)


def test_folder_order(report, folder):
    with report.test('lint: an include of a higher folder fails the run'):
        Path(folder, 'storage/row').mkdir(parents=True)
        Path(folder, 'storage/row/a.c').write_text('/* a */\n#include "storage/blob/blob.h"\n')
        result = run(TOP / 'tools/tidy', 'storage/row/a.c', cwd=folder)
        check(result.returncode == 1 and 'may not include' in result.stdout, result.stdout)
    with report.test('lint: a call into a higher folder fails the run'):
        for name, text in ('base/low', 'void up(void);\nvoid low(void) { up(); }\n'), ('ring/up', 'void up(void) {}\n'):
            root = Path(folder, 'calls')
            for parent in root, root / 'obj':
                (parent / name).parent.mkdir(parents=True)
            (root / f'{name}.c').write_text(text)
            subprocess.run(['gcc', '-c', f'{name}.c', '-o', f'obj/{name}.o'], cwd=root, check=True)
        result = run(TOP / 'tools/layers.py', '.', cwd=root)
        check(result.returncode == 1 and 'up is in ring/up.c' in result.stdout, result.stdout)
    with report.test('lint: a writable static variable in cluster/ fails the run'):
        root = Path(folder, 'state')
        for parent in root, root / 'obj':
            (parent / 'cluster').mkdir(parents=True)
        (root / 'cluster/a.c').write_text('static int seen;\nstatic const int step = 2;\n'
                                          'int next(void) { return seen += step; }\n')
        subprocess.run(['gcc', '-c', 'cluster/a.c', '-o', 'obj/cluster/a.o'], cwd=root, check=True)
        result = run(TOP / 'tools/layers.py', '.', cwd=root)
        check(result.returncode == 1 and 'seen is static' in result.stdout, result.stdout)
        check('step is static' not in result.stdout, result.stdout)


def test_python_rules(report, folder):
    for name, text, finding in UNTIDY:
        with report.test(f'lint: {name} is refused: {finding}'):
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
            result = run(TOP / 'tools/tidy', name, cwd=folder)
            check(result.returncode == 1 and finding in result.stdout, result.stdout)


def main():
    report = Report()
    (TOP / 'build').mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TOP / 'build') as folder:   # In the tree, where the linters' settings apply.
        test_linters(report, folder)
        test_cache(report, folder)
        test_history(report, folder)
        test_folder_order(report, folder)
        test_python_rules(report, folder)
    report.exit()


main()
