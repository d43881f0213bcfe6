#!/usr/bin/env tests/python
"""The test of garbage collection, with one machine on release 0.2."""
import os

from testkit import older
from testkit.hosts import TOP

TEST = TOP + '/tests/cluster/garbage_test.py'
os.execv(TEST, [TEST, older.build('016bfd92')])
