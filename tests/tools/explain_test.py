#!/usr/bin/env tests/python
"""A failed condition shows what it saw, and the rewrite for that changes nothing that a test evaluates."""
import os
import shutil
import subprocess
import tempfile
import textwrap
import traceback
from pathlib import Path

from testkit import observed, rewrite
from testkit.cloud import TOP, Report, check, until


def run(body, compiler=rewrite.compile_source, **names):
    """The exception that ends the code, or None."""
    code = compiler(textwrap.dedent(body).encode(), '<case>')
    try:
        exec(code, {'check': check, 'until': until, **names})
    except Exception as error:
        return error


def shown(body):
    error = run(body)
    check(isinstance(error, AssertionError))
    return [line.strip() for line in ''.join(traceback.format_exception_only(error)).splitlines()[1:]]


def test_receivers():
    """a method or match that gives only False or None shows its operands"""
    check(shown("a = 'xy'; check(a.upper().startswith('y'))") ==
          ["a.upper() = 'XY'", "a.upper().startswith('y') = False"])
    check(shown("import re; a = 'xy'; check(re.search('z', a))") == ["a = 'xy'", "re.search('z', a) = None"])
    check(shown('a = [5]; check(len(a) == 2)') == ['a = [5]', 'len(a) = 1'])


def test_items():
    """all() and any() show the items that they took, and the operands for the last"""
    check(shown('check(all(n < 2 or -n > 0 for n in range(9)))')[:-1] ==
          ['each n = 0, 1, 2 (item 3 was the last)', 'n = 2', '-n = -2'])
    check(shown('check(all(n and -n for n in (1, 0)))')[:-1] == ['each n = 1, 0 (item 2 was the last)', 'n = 0'])
    check(shown('check(any(n for n in []))')[0] == 'each n = (no items)')
    check(shown('check(any(b for a, b in [(1, 2)] if a > 1))')[0] == 'each a, b = (1, 2) (item 1 was the last)')
    check(shown('check(all(map(abs, [-1, 0, 2])))')[0] == 'map(abs, [-1, 0, 2]) = 1, 0 (item 2 was the last)')
    check(shown('a = [1, 0]; check(all(a))')[0] == 'a = [1, 0]')


def test_assert():
    """an assert shows its values, unless it has a message"""
    check(shown('a = 3\nassert a + 1 == 5') == ['a + 1 = 4'])
    check(str(run("a = 3\nassert a == 5, 'text'")) == 'text')


def test_until():
    """until() shows what its last look saw, and nothing of earlier looks"""
    check(shown("n = iter([0, 1]); until('x', lambda: next(n) == 0 and abs(0), 0, 2, 0)") == ['next(n) = 1'])
    check(shown("until('x', list, 0)") == ['the last look = []'])
    check(shown('''
        def is_big(size):
            until('inner', lambda: size + 1)
            if size < 0:
                return True
            return size * 2 > 9
        until('x', lambda: is_big(3), 0)''') == ['size = 3', 'size * 2 = 6', 'is_big(3) = False'])


def test_exceptions():
    """until() shows the exception that its condition caught"""
    for body in 'try: return {}[1]\n    except KeyError: return False', 'with suppress(KeyError): return {}[1]':
        check(shown(f"from contextlib import suppress\ndef look():\n    {body}\nuntil('x', look, 0)") ==
              ['the last exception = KeyError(1)'])


def test_bounds():
    """long values, many items and many values are cut, and a broken repr hides nothing else"""
    line, = shown("a = 'x' * 10 ** 6 + 'end'; check(not a)")
    check(len(line) < observed.VALUE_CHARS + 50 and line.endswith("end' (length 1000003)"))
    check(shown('check(any(n < 0 for n in range(100)))')[0] ==
          'each n = ..., 92, 93, 94, 95, 96, 97, 98, 99 (item 100 was the last)')
    check(len(shown('a = 0; check(%s)' % ' or '.join(f'a * {n}' for n in range(50)))) == observed.VALUES_SHOWN + 1)
    check(shown('class A: __repr__ = None\na = 1; check(A() == a)')[1] == 'a = 1')


def test_secrets():
    """secrets and the arguments of other calls are not shown"""
    for condition in ('SECRET not in log', 'SECRET[:7].encode() not in log.encode()', 'log.startswith("x")',
                      'not any(word in log for word in [SECRET])', 'not answer', "not answer['adminPass']",
                      "not any(secret in 'hunter33' for secret in answer.values())",
                      "login(answer['adminPass'])"):
        for statement in 'check(%s)', 'assert %s', "until('x', lambda: %s, 0)":
            lines = shown("SECRET = 'hunter22'; log = 'a hunter22 b'; answer = {'adminPass': 'hunter33'}\n"
                          'def login(word): pass\n' + statement % condition)
            check(lines and not any('hunter' in line.rpartition(' = ')[2] for line in lines), (condition, lines))


def events(body, compiler):
    """What the code evaluates, tests, compares and closes, and the lines of its traceback."""
    log = []

    class Value:
        def __init__(self, number):
            log.append(('made', number))
            self.number = number

        def __bool__(self):
            log.append(('tested', self.number))
            return self.number > 0

        def __lt__(self, other):
            log.append(('compared', self.number, other.number))
            return Value(other.number - self.number)

    class File:
        def __del__(self):
            log.append('closed')

    error = run(body, compiler, v=Value, File=File, log=log)
    frames = traceback.extract_tb(error.__traceback__) if error else []
    return log, type(error), [frame.lineno for frame in frames if frame.filename == '<case>']


def test_same_evaluation():
    """order, short circuits, tests of truth, generators and line numbers are as without the rewrite"""
    conditions = ('v(1) and v(0) and v(2)', '(v(0) or v(1)) and not v(0)', 'v(1) < v(3) < v(2) < v(4)',
                  '(v(0) and v(1)) or v(2)', 'v(1) if v(0) or v(2) else v(3)', '(a := v(1)) and a < v(0)',
                  'all(v(n) for n in numbers) or log.append(list(numbers))', 'File() and v(1)',
                  'any(map(v, numbers)) and log.append(list(numbers))', 'all(*[[v(1), v(0)]])',
                  'any(v(a) < v(b) for a in numbers if v(a) for b, *_ in [[a], [2]])',
                  'v(1) and\n v(1 // 0)', 'all(v(1 // n)\n for n in\n numbers)', 'all(n for n in\n v(1))',
                  '(str(1)\n .startswith(\n 2))', 'len(\n v(1))')
    for condition in conditions:
        for statement in ('check(%s)', 'assert (%s)', "until('x', lambda: (%s), 0, 2, 0)",
                          "def look():\n if (%s):\n  return v(5)\nuntil('x', look, 0)",
                          "def look():\n with suppress(TypeError):\n  return (%s)\nuntil('x', look, 0)"):
            body = 'from contextlib import suppress\nnumbers = iter([1, 0, 2])\n' + statement % condition
            plain = events(body, lambda source, path: compile(source, path, 'exec'))
            check(events(body, rewrite.compile_source) == plain, body)


def test_imports():
    """an imported module shows its calls, from a cache that is never stale and that plain Python does not see"""
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as folder:
        kit = Path(folder, 'tests/lib/testkit')
        kit.mkdir(parents=True)
        Path(folder, 'build').mkdir()
        shutil.copy(f'{TOP}/tests/python', f'{folder}/tests')
        for name in '__init__', 'cloud', 'explain', 'observed', 'rewrite', 'undo':
            shutil.copyfile(f'{TOP}/tests/lib/testkit/{name}.py', f'{kit}/{name}.py')
        Path(folder, 'tests/a_test.py').write_text('import testkit.helper')

        def error(*arguments):
            return subprocess.run(['tests/python', *arguments], cwd=folder, env={'PATH': os.environ['PATH']},
                                  capture_output=True, text=True).stderr

        for number in 7, 8:
            (kit / 'helper.py').write_text(f'from testkit.cloud import check\ncheck(abs(-{number}) < 5)')
            os.utime(kit / 'helper.py', (1, 1))
            check(f'abs(-{number}) = {number}' in error('tests/a_test.py'))
        entries = {entry: entry.stat().st_ino for entry in Path(folder, 'build/explain').iterdir()}
        check('abs(-8) = 8' in error('tests/a_test.py'))
        check(entries and entries == {entry: entry.stat().st_ino for entry in entries})
        for entry in entries:
            entry.write_bytes(entry.read_bytes()[:-9])
        check('abs(-8) = 8' in error('tests/a_test.py'))
        (kit / 'rewrite.py').write_text('def compile_source(source, path):\n    raise SystemExit("new rewriter")')
        check('new rewriter' in error('tests/a_test.py'))
        check(not list(kit.glob('__pycache__/helper*')))
        check(error('-c', 'import testkit.helper').endswith('AssertionError\n'))


def main():
    report = Report()
    for test in [test for name, test in globals().items() if name.startswith('test_')]:
        with report.test('explain: ' + test.__doc__):
            test()
    report.exit()


main()
