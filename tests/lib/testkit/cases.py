"""How a test program skips or runs its cases."""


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
