#!/usr/bin/env tests/python
"""The stopped upgrade, for the archives that tests/compat/stopped_upgrade_test.py leaves out by default."""
import os

from testkit.hosts import TOP

TEST = TOP + '/tests/compat/stopped_upgrade_test.py'
os.execv(TEST, [TEST, '0.2', '0.3', '0.4', '0.5', '0.1-static', '0.2-embedded'])
