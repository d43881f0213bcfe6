#!/usr/bin/env tests/python
"""The commands of the README and the quickstart up to the first server, a Debian guest."""
import os

from testkit.cloud import TOP

TEST = TOP + '/tests/docs/readme_test.py'
os.execv(TEST, [TEST, '--server'])
