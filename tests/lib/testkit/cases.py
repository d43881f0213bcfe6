"""How a test program skips or runs its cases."""
import os


def require(report, name, missing):
    """Ends the program with a skip of 'name' if 'missing' says what this machine lacks."""
    if missing:
        report.skip(name, missing)
        report.exit()


def run_each(report, tests, *args):
    """Runs each function with these arguments, as a case that is named by its docstring."""
    for test in tests:
        with report.test(test.__doc__):
            test(*args)


def run_named(report, tests, *args):
    """As run_each() for functions test_NAME, given as a list or as a module's globals(). ONLY='NAME ...' picks some."""
    named = tests.items() if isinstance(tests, dict) else [(test.__name__, test) for test in tests]
    cases = {name.removeprefix('test_'): test for name, test in named if name.startswith('test_')}
    for name in os.environ.get('ONLY', '').split() or cases:
        with report.test(name):
            cases[name](*args)
