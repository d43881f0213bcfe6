#!/usr/bin/env tests/python
"""The verdict of `make bench` on rounds against the previous release, from given rates."""
import runpy

from testkit.cloud import TOP, Report, check

ROUNDS = runpy.run_path(f'{TOP}/tests/bench/rounds.py')
complaint = ROUNDS['complaint']


def judge(*pairs, row='a row'):
    return ROUNDS['judge'](row, [{'ringstack': ours, 'previous': theirs} for ours, theirs in pairs])


def test_limit():
    """a row fails when it is more than 10% slower, however little more"""
    for rate, slower in (200, False), (100, False), (90, False), (89.99, True), (0, True):
        check(judge(*[(rate, 100)] * 3)['slower'] == slower, rate)


def test_median():
    """one round decides nothing, and two do"""
    check(not judge((10, 100), (95, 100), (95, 100))['slower'])
    check(judge((85, 100), (500, 100), (85, 100))['slower'])


def test_drift():
    """each rate is compared with that of its own round"""
    check(not judge((50, 50), (60, 100), (200, 200))['slower'])
    check(judge((40, 50), (100, 100), (160, 200))['slower'])


def test_complaint():
    """any slower row fails the run, and only those are named"""
    results = [judge((300, 100), row='fast'), judge((80, 100), row='PUT'), judge((50, 100), row='GET')]
    check(complaint(results[:1]) is None)
    check(complaint(results).splitlines() == ['2 of 3 rows are more than 10% slower than the previous release:',
                                              '  PUT: 0.8 of its rate', '  GET: 0.5 of its rate'])


def test_nothing_measured():
    """a run without rows, a row without rounds and a previous release that did nothing do not pass"""
    check(complaint([]) == 'no row was measured')
    for pairs in [], [(100, 100), (100, 0), (100, 100)]:
        try:
            result = judge(*pairs)
        except AssertionError as error:
            result = str(error)
        check('no rate of the previous release' in result, pairs)


def main():
    report = Report()
    for test in [test for name, test in globals().items() if name.startswith('test_')]:
        with report.test('bench: ' + test.__doc__):
            test()
    report.exit()


main()
