#!/usr/bin/env tests/python
"""Runs tests/web/undo_drill.py, which lies beside the browser's harness, but is too slow for `make test-web`."""
import os

from testkit.cloud import TOP

DRILL = os.path.join(TOP, 'tests/web/undo_drill.py')
os.execv(DRILL, [DRILL])
