#!/usr/bin/env tests/python
"""The rolling upgrade, with the package installed on all machines at the same time."""
import os

from testkit.hosts import TOP

TEST = TOP + '/tests/long/upgrade/rolling_upgrade_test.py'
os.execv(TEST, [TEST, 'together'])
