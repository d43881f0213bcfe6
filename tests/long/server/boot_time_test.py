#!/usr/bin/env tests/python
"""A guest boots from a clone of a volume nearly as fast as from a local file."""
import os

from testkit.cloud import TOP

TEST = TOP + '/tests/clients/clients_test.py'
os.execv(TEST, [TEST, 'boot-time'])
