#!/usr/bin/env tests/python
"""The README's commands up to its first server, a Debian guest."""
import os

from testkit.cloud import TOP

TEST = TOP + '/tests/docs/readme_test.py'
os.execv(TEST, [TEST, '--server'])
